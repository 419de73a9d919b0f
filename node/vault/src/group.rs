//! The signing history of a machine in a standby group. `decisions/0095-standby-groups.md` argues why it is safe.

use std::collections::BTreeMap;

use store::{HistoryDb, HistoryTable};
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::backup::{HistoryBackup, RESTORED};
use crate::brake::{self, Brake};
use crate::error::HistoryError;
use crate::floor::Floor;
use crate::history::{self, Tables, WatermarksRow, read_triple, started_slot};
use crate::vault::Vault;

const MEMBERSHIP: &[u8] = b"group";
/// The first byte of a shared key names the table of the row.
const WATERMARKS: u8 = b'm';
const STARTED: u8 = b's';

/// A row that the machines of a group share: the watermarks of a share, the last slot of a consensus, or a slashing brake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedRow {
    /// The table and the key in it.
    pub key: Vec<u8>,
    /// As in the history.
    pub value: Vec<u8>,
}

impl SharedRow {
    pub(crate) fn watermarks(share: &PublicKeyBytes, row: &WatermarksRow) -> Self {
        Self { key: [&[WATERMARKS], &share.0[..]].concat(), value: row.encode() }
    }

    pub(crate) fn started(key: &[u8], slot: Slot) -> Self {
        Self { key: [&[STARTED], key].concat(), value: slot.get().to_le_bytes().to_vec() }
    }
}

/// A state of a group's shared history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Position {
    /// The random number that the group was founded with.
    pub group: u64,
    /// The fencing number: each takeover raises it.
    pub term: u64,
    /// Each write raises it.
    pub sequence: u64,
}

impl Position {
    fn decode(bytes: &[u8]) -> Result<Self, HistoryError> {
        let [group, term, sequence] = read_triple(bytes)?;
        Ok(Self { group, term, sequence })
    }
}

/// The shared history, as the vault writes to it.
pub trait Fence: Send + Sync {
    /// Stores rows durably, provided that this process holds the term of `position` and no later term has begun. Blocks.
    /// `None` unless that is confirmed; no further write of that term may succeed then.
    fn record(&self, position: Position, rows: Vec<SharedRow>) -> Option<Position>;
}

impl Vault {
    /// Opens the source floors that an earlier holder had open in its memory: it has shared those rows as disarmed. Call after [`merge`] with the
    /// same rows, and before this machine signs.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn inherit_open_floors(&self, rows: &[SharedRow]) -> Result<(), HistoryError> {
        let floors = &self.keys.floors;
        self.history.transact(|transaction| {
            let mut tables = Tables(transaction);
            for row in rows {
                let Some((&WATERMARKS, share)) = row.key.split_first() else { continue };
                let (share, shared) = read_watermarks(share, &row.value)?;
                if shared.armed {
                    continue;
                }
                let (floor, open) =
                    (Floor::now(shared.watermarks.target, shared.watermarks.slot, None), floors.get(&share));
                let is_below = |own: &WatermarksRow| {
                    (own.armed || open.is_some()) && own.watermarks.source < floor.source
                };
                if let Some(own) = tables.watermarks(&share)?.filter(is_below) {
                    let certainty = open.map_or(floor.certainty, |open| open.certainty);
                    floors.open(share, Floor { certainty, ..floor });
                    tables.set_watermarks(&share, &WatermarksRow { armed: false, ..own })?;
                }
            }
            Ok(())
        })
    }

    /// Whether a share that [`Vault::raise_all`] would raise has its target watermark below this epoch.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn has_share_below(&self, target: Epoch) -> Result<bool, HistoryError> {
        let is_below = |(share, row): &(PublicKeyBytes, WatermarksRow)| {
            row.watermarks.target < target && (row.armed || self.keys.floors.get(share).is_some())
        };
        Ok(history::shares(&self.history)?.iter().any(is_below))
    }
}

fn read_watermarks(share: &[u8], value: &[u8]) -> Result<(PublicKeyBytes, WatermarksRow), HistoryError> {
    PublicKeyBytes::try_from(share)
        .ok()
        .zip(WatermarksRow::decode(value).ok())
        .ok_or(HistoryError::SharedLayout)
}

impl Tables<'_, '_> {
    pub(crate) fn position(&mut self) -> Result<Option<Position>, HistoryError> {
        self.0.get(HistoryTable::Binding, MEMBERSHIP)?.map(|bytes| Position::decode(&bytes)).transpose()
    }

    fn set_position(&mut self, Position { group, term, sequence }: Position) -> Result<(), HistoryError> {
        Ok(self.0.put(
            HistoryTable::Binding,
            MEMBERSHIP,
            &[group, term, sequence].map(u64::to_le_bytes).concat(),
        )?)
    }

    /// Writes rows of this transaction to the shared history. The transaction must not commit after an error.
    pub(crate) fn replicate(&mut self, fence: &dyn Fence, rows: Vec<SharedRow>) -> Result<(), HistoryError> {
        if rows.is_empty() {
            return Ok(());
        }
        let next = self.position()?.and_then(|position| fence.record(position, rows));
        self.set_position(next.ok_or(HistoryError::Fenced)?)
    }

    fn merge(&mut self, row: &SharedRow) -> Result<(), HistoryError> {
        match row.key.split_first() {
            Some((&WATERMARKS, share)) => {
                let (share, shared) = read_watermarks(share, &row.value)?;
                let old = self.watermarks(&share)?;
                let first = old.and_then(|old| old.known_validator());
                let merged = WatermarksRow {
                    // Each machine arms by its own registry, with its own floor.
                    armed: old.is_some_and(|old| old.armed),
                    validator: first.unwrap_or(shared.validator),
                    watermarks: old
                        .map_or(shared.watermarks, |old| old.watermarks.raised_to(shared.watermarks)),
                };
                if old != Some(merged) {
                    self.set_watermarks(&share, &merged)?;
                }
            }
            Some((&STARTED, key)) => {
                let shared = started_slot(&row.value).map_err(|_| HistoryError::SharedLayout)?;
                self.raise_slot(HistoryTable::Started, key, shared)?;
            }
            Some((&brake::SHARED, name)) => {
                self.raise_brake(&Brake::decode(name, &row.value).ok_or(HistoryError::SharedLayout)?)?;
            }
            // A later version may protect something with it.
            Some(_) | None => return Err(HistoryError::SharedLayout),
        }
        Ok(())
    }
}

/// The state of the shared history that this one covers; `None` outside a group.
///
/// # Errors
/// A failure of the history.
pub fn position(db: &HistoryDb) -> Result<Option<Position>, HistoryError> {
    db.get(HistoryTable::Binding, MEMBERSHIP)?.map(|bytes| Position::decode(&bytes)).transpose()
}

/// All rows that a group founded on this history begins with.
///
/// # Errors
/// A failure of the history.
pub fn rows(db: &HistoryDb) -> Result<Vec<SharedRow>, HistoryError> {
    let mut rows: Vec<_> =
        history::shares(db)?.iter().map(|(share, row)| SharedRow::watermarks(share, row)).collect();
    db.visit(HistoryTable::Started, &[], |key, value| {
        started_slot(value).map(|slot| rows.push(SharedRow::started(key, slot)))
    })?;
    rows.extend(brake::stored(db)?.iter().map(Brake::shared));
    Ok(rows)
}

/// The latest slot of a consensus in these rows.
#[must_use]
pub fn last_consensus(rows: &[SharedRow]) -> Option<Slot> {
    rows.iter()
        .filter(|row| row.key.first() == Some(&STARTED))
        .filter_map(|row| started_slot(&row.value).ok())
        .max()
}

/// Whether the shares may have signed more than this history knows: it is restored, or has shares and has never been at work.
///
/// # Errors
/// A failure of the history.
pub fn may_be_incomplete(db: &HistoryDb) -> Result<bool, HistoryError> {
    let rows = rows(db)?;
    Ok(db.get(HistoryTable::Binding, RESTORED)?.is_some()
        || (!rows.is_empty() && last_consensus(&rows).is_none()))
}

/// Raises the history to these rows and notes their position, in one transaction. It belongs to that group afterwards.
///
/// # Errors
/// The rows are of another chain or layout; a failure of the history. Nothing is changed then.
pub fn merge(
    db: &HistoryDb,
    chain: Root,
    position: Position,
    rows: &[SharedRow],
) -> Result<(), HistoryError> {
    db.transact(|transaction| {
        let mut tables = Tables(transaction);
        tables.bind(chain)?;
        rows.iter().try_for_each(|row| tables.merge(row))?;
        tables.set_position(position)
    })
}

/// Disarms the shares whose watermarks lack a floor of the group, so that the next start gives them a new one: a source floor that a holder had open,
/// or the floor of the epoch in which the group `resumed` after a pause. For the history of a stopped node, after [`merge`] with the same rows.
///
/// # Errors
/// The rows are of another layout; a failure of the history. Nothing is changed then.
pub fn disarm_uncovered(
    db: &HistoryDb,
    rows: &[SharedRow],
    resumed: Option<Epoch>,
) -> Result<(), HistoryError> {
    let mut open = BTreeMap::new();
    for row in rows {
        let Some((&WATERMARKS, share)) = row.key.split_first() else { continue };
        let (share, WatermarksRow { armed, watermarks, .. }) = read_watermarks(share, &row.value)?;
        if !armed {
            open.insert(share, Floor::now(watermarks.target, watermarks.slot, None).source);
        }
    }
    let shares = history::shares(db)?;
    db.transact(|transaction| {
        let mut tables = Tables(transaction);
        for (share, row) in shares {
            if Some(row.watermarks.target) < resumed || Some(&row.watermarks.source) < open.get(&share) {
                tables.set_watermarks(&share, &WatermarksRow { armed: false, ..row })?;
            }
        }
        Ok(())
    })
}

/// Takes a history that covers everything its group has signed out of that group.
///
/// # Errors
/// A failure of the history.
pub fn leave(db: &HistoryDb) -> Result<(), HistoryError> {
    db.transact(|transaction| Ok(transaction.remove(HistoryTable::Binding, MEMBERSHIP)?))
}

/// Takes a history out of a group that may have signed more. It counts as restored from a backup afterwards.
///
/// # Errors
/// A failure of the history.
pub fn abandon(db: &HistoryDb) -> Result<(), HistoryError> {
    HistoryBackup::of(db)?.restore(db)?;
    leave(db)
}
