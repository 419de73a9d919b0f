//! One share in one vault: its row on the disk, its open floor and its key.
//!
//! The arithmetic of floors and the slashing rules are the product's. The transactions around them are restated here, and [`super::replay`]
//! holds them against the vault. A step that returns `None` cannot happen.

use std::fmt;

use types::{Epoch, Slot};
use vault::{FloorStatus, LoadReason, WatermarkFloor, Watermarks, rules};

use super::{Floors, Rule};

pub fn epoch(number: u8) -> Epoch {
    Epoch(number.into())
}

pub fn number(epoch: Epoch) -> u8 {
    epoch.get().try_into().unwrap()
}

/// How a commit ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commit {
    Done,
    /// It fails, and the disk lacks it.
    Lost,
    /// It fails, and the disk has it all the same.
    Landed,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Row {
    pub armed: bool,
    pub source: u8,
    pub target: u8,
}

impl Row {
    fn watermarks(self) -> Watermarks {
        Watermarks { source: epoch(self.source), target: epoch(self.target), slot: Slot(0) }
    }

    fn open_floor(self) -> WatermarkFloor {
        WatermarkFloor::at_current_slot(epoch(self.target), Slot(0), None)
    }
}

/// A floor in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Open {
    pub is_waiting: bool,
    pub source: u8,
    pub target: u8,
}

impl Open {
    fn of(floor: WatermarkFloor) -> Self {
        let is_waiting = floor.status == FloorStatus::OpenTime;
        Self { is_waiting, source: number(floor.source), target: number(floor.target) }
    }

    pub const fn status(self) -> FloorStatus {
        if self.is_waiting { FloorStatus::OpenTime } else { FloorStatus::OpenSource }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Key {
    #[default]
    Absent,
    Held,
    Stopped,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Share {
    pub disk: Option<Row>,
    pub open: Option<Open>,
    pub key: Key,
    /// The history takes no transaction until it has recovered.
    pub has_failed: bool,
    /// Until then, reads show the row from before the failure.
    pub before_failure: Option<Row>,
}

/// The row that is stored for a floor.
fn raised(model: &Floors, old: Option<Row>, floor: WatermarkFloor, is_closed: bool) -> Row {
    let floor = if model.has(Rule::OpenIsNotStored) {
        floor
    } else {
        WatermarkFloor { status: FloorStatus::Known, ..floor }
    };
    let watermarks = floor.raise_watermarks(old.map(Row::watermarks));
    let armed = is_closed || !model.has(Rule::OpenIsDisarmed);
    Row { armed, source: number(watermarks.source), target: number(watermarks.target) }
}

impl Share {
    pub fn is_ready(self) -> bool {
        self.key == Key::Held && !self.open.is_some_and(|open| open.is_waiting)
    }

    /// The row as a read shows it.
    pub const fn read(self) -> Option<Row> {
        if self.has_failed { self.before_failure } else { self.disk }
    }

    /// The row, if it is armed or its floor is open.
    fn in_use(self) -> Option<Row> {
        self.read().filter(|row| row.armed || self.open.is_some())
    }

    /// `Vault::has_target_watermark_below`.
    pub fn is_below(self, target: u8) -> bool {
        self.in_use().is_some_and(|row| row.target < target)
    }

    /// Ends a transaction that has written. True if that is acknowledged.
    pub fn commit(&mut self, row: Option<Row>, commit: Commit) -> bool {
        self.before_failure = self.disk.filter(|_| commit != Commit::Done);
        if commit != Commit::Lost {
            self.disk = row;
        }
        self.has_failed = commit != Commit::Done;
        !self.has_failed
    }

    /// The same for one that writes only if the row has changed, and cannot fail otherwise.
    fn commit_change(&mut self, row: Option<Row>, commit: Commit) -> Option<bool> {
        (!self.has_failed && (row != self.disk || commit == Commit::Done)).then(|| self.commit(row, commit))
    }

    /// `OpenFloors::insert_or_raise`.
    fn open(&mut self, floor: WatermarkFloor) {
        let new = Open::of(floor);
        let old = self.open.unwrap_or(new);
        self.open =
            Some(Open { source: old.source.max(new.source), target: old.target.max(new.target), ..new });
    }

    /// `Vault::load_shares`.
    pub fn arm(
        &mut self,
        model: &Floors,
        floor: WatermarkFloor,
        arming: LoadReason,
        commit: Commit,
    ) -> Option<()> {
        let kept = self.disk.filter(|row| row.armed && arming == LoadReason::Resume);
        let is_closed = kept.is_some() || floor.status == FloorStatus::Known;
        let row = kept.unwrap_or_else(|| raised(model, self.disk, floor, is_closed));
        if !is_closed {
            self.open(floor.with_min_target(epoch(row.target)));
        }
        if self.commit_change(Some(row), commit)? {
            self.open = self.open.filter(|_| !is_closed);
            self.key = Key::Held;
        }
        Some(())
    }

    /// `Vault::finalize_watermark_floors`, in epoch `now`.
    pub fn settle(
        &mut self,
        model: &Floors,
        now: u8,
        justified: Option<Epoch>,
        commit: Commit,
    ) -> Option<()> {
        let (open, row) = self.open.zip(self.disk)?;
        let target = if open.is_waiting { open.target.max(now) } else { open.target };
        let mut floor = WatermarkFloor::at_current_slot(epoch(target), Slot(0), justified);
        if epoch(row.source) >= floor.source {
            floor.status = FloorStatus::Known;
        }
        let is_closed = floor.status == FloorStatus::Known;
        if self.commit_change(Some(raised(model, self.disk, floor, is_closed)), commit)? {
            self.open = (!is_closed).then(|| Open::of(floor));
        }
        Some(())
    }

    /// `Vault::raise_all_watermarks`.
    pub fn raise_all(&mut self, model: &Floors, floor: WatermarkFloor, commit: Commit) -> Option<()> {
        let mut row = self.disk;
        if self.in_use().is_some() {
            let status = self.open.map_or(floor.status, Open::status);
            if status != FloorStatus::Known {
                self.open(WatermarkFloor { status, ..floor });
            }
            row = Some(raised(model, row, floor, status == FloorStatus::Known));
        }
        self.commit_change(row, commit).map(drop)
    }

    pub fn merged(self, shared: Option<Row>) -> Option<Row> {
        let (Some(shared), own) = (shared, self.read().unwrap_or_default()) else { return self.read() };
        Some(Row { source: own.source.max(shared.source), target: own.target.max(shared.target), ..own })
    }

    /// `group::merge_replicated_rows`, which always writes its position.
    pub fn merge(&mut self, shared: Option<Row>, commit: Commit) -> Option<()> {
        (!self.has_failed).then(|| self.commit(self.merged(shared), commit)).map(drop)
    }

    /// `Vault::inherit_temporary_floors`, for a shared row that is disarmed.
    pub fn inherit(&mut self, shared: Option<Row>, commit: Commit) -> Option<()> {
        let below = shared.map(Row::open_floor).zip(self.in_use());
        match below.filter(|(floor, own)| epoch(own.source) < floor.source) {
            Some(_) if self.has_failed => None,
            Some((floor, own)) => {
                self.open(WatermarkFloor { status: self.open.map_or(floor.status, Open::status), ..floor });
                self.commit(Some(Row { armed: false, ..own }), commit);
                Some(())
            }
            None => self.commit_change(self.disk, commit).map(drop),
        }
    }

    /// `group::unload_shares_below_floor`.
    pub fn disarm_shares_below_floor(&mut self, shared: Option<Row>, resumed: Option<u8>) {
        let open = shared.filter(|row| !row.armed).map(|row| number(row.open_floor().source));
        if let Some(row) = &mut self.disk {
            row.armed &= Some(row.target) >= resumed && Some(row.source) >= open;
        }
    }

    /// The checks of `Vault::permit_attestations`, and the row that it would record. A share that asks a failed history is stopped.
    pub fn check(&mut self, model: &Floors, (source, target): (u8, u8)) -> Option<Row> {
        let may_sign =
            if model.has(Rule::WaitingSignsNothing) { self.is_ready() } else { self.key == Key::Held };
        if !may_sign || self.open.is_some_and(|open| source < open.source) {
            return None;
        }
        if self.has_failed {
            self.key = Key::Stopped;
            return None;
        }
        let row = self.disk?;
        rules::check_attestation(&row.watermarks(), epoch(source), epoch(target), false).ok()?;
        Some(Row { source, target, ..row })
    }

    /// `Vault::recover`.
    pub fn recover(&mut self) {
        (self.has_failed, self.before_failure) = (false, None);
        if self.key == Key::Stopped {
            self.key = Key::Held;
        }
    }
}

impl fmt::Display for Row {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "({}, {}) {}", self.source, self.target, if self.armed { "armed" } else { "disarmed" })
    }
}

impl fmt::Display for Share {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "disk {}", self.disk.map_or_else(|| "empty".to_owned(), |row| row.to_string()))?;
        if let Some(open) = self.open {
            write!(out, ", {:?} ({}, {})", open.status(), open.source, open.target)?;
        }
        if self.key == Key::Stopped { write!(out, ", stopped") } else { Ok(()) }
    }
}
