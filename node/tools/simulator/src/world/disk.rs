//! A host's signing history, by the promises of `store`: an acknowledged commit survives, a failed one survives whole or not at all, and
//! nothing is written after it until the file is opened anew.
//!
//! With [`Choice::RealDatabase`] the real database is held to these promises on a device that tears writes.

use std::collections::BTreeMap;
use std::rc::Rc;

use store::{HistoryDb, HistoryTable, Row, StoreError, Table};

use super::World;
use super::sectors::Device;
use crate::dice::Dice;
use crate::executor::draw;
use crate::invariants::{Invariant, require};
use crate::scenario::{Choice, Fault, Scenario};

/// Values by table and key.
pub type Rows<T = HistoryTable> = BTreeMap<(T, Rc<[u8]>), Rc<[u8]>>;

/// Whose disk.
#[derive(Clone, Copy)]
pub enum Owner {
    /// The current host's.
    Node,
    RemoteSigner,
}

pub struct Disk {
    durable: Rows,
    /// The rows after a commit that failed.
    in_doubt: Option<Rows>,
    backup: Rows,
    real: Option<(Device, HistoryDb)>,
}

impl Disk {
    pub fn new(scenario: &Scenario) -> Self {
        let real = scenario.has(Choice::RealDatabase).then(|| open(Device::default()));
        Self { durable: Rows::new(), in_doubt: None, backup: Rows::new(), real }
    }

    pub fn get(&self, table: HistoryTable, key: &[u8]) -> Option<&[u8]> {
        self.durable.get(&(table, key.into())).map(Rc::as_ref)
    }

    pub fn table(&self, table: HistoryTable) -> Vec<Row> {
        let rows = self.durable.iter().filter(|((of, _), _)| *of == table);
        rows.map(|((_, key), value)| (key.to_vec(), value.to_vec())).collect()
    }

    /// The rows for a transaction to work on; `None` after a failed commit.
    pub fn begin(&self) -> Option<Rows> {
        self.in_doubt.is_none().then(|| self.durable.clone())
    }

    pub const fn has_failed(&self) -> bool {
        self.in_doubt.is_some()
    }

    pub fn back_up(&mut self) {
        self.backup = self.durable.clone();
    }

    pub fn restore(&mut self) {
        self.write(self.backup.clone(), false);
    }

    /// Settles what a crash leaves.
    pub fn recover(&mut self) {
        let (in_doubt, mut dice) = (self.in_doubt.take(), Dice::new(draw(u64::MAX)));
        if let Some((device, _dead)) = self.real.take() {
            let found = read(&self.real.insert(open(device.cut_power(&mut dice))).1);
            self.take_whole(found, in_doubt.as_ref());
        } else if let Some(rows) = in_doubt.filter(|_| dice.one_in(2)) {
            self.durable = rows;
        }
    }

    /// Opens the history anew after a failed commit, within its process.
    fn reopen(&mut self, fails: bool) {
        if let Some((device, database)) = &self.real {
            device.fail_to_sync(fails);
            let opened = database.recover();
            require!(
                opened.as_ref().map_or_else(|error| fails && error.may_pass(), |()| !fails),
                Invariant::Durability,
                "a recovery ended with {opened:?}; the disk failed: {fails}"
            );
            if opened.is_ok() {
                let (found, in_doubt) = (read(database), self.in_doubt.take());
                self.take_whole(found, in_doubt.as_ref());
            }
        } else if !fails {
            self.recover();
        }
    }

    fn take_whole(&mut self, found: Rows, in_doubt: Option<&Rows>) {
        let is_whole = found == self.durable || in_doubt == Some(&found);
        require!(is_whole, Invariant::Durability, "the database lost a commit, or kept a part of one");
        self.durable = found;
    }

    fn write(&mut self, rows: Rows, fails: bool) {
        if let Some((device, database)) = &self.real {
            device.fail_to_sync(fails);
            let written = database.transact(|transaction| {
                for (table, key) in self.durable.keys().filter(|name| !rows.contains_key(name)) {
                    transaction.remove(*table, key)?;
                }
                for ((table, key), value) in
                    rows.iter().filter(|(name, value)| self.durable.get(name) != Some(value))
                {
                    transaction.put(*table, key, value)?;
                }
                Ok::<(), StoreError>(())
            });
            require!(
                written.is_err() == fails,
                Invariant::Durability,
                "a commit ended with {written:?}; the disk failed: {fails}"
            );
        }
        if fails {
            self.in_doubt = Some(rows);
        } else {
            self.durable = rows;
        }
    }
}

fn open(device: Device) -> (Device, HistoryDb) {
    let database = HistoryDb::open_on(device.clone()).expect("the signing history opens after any power cut");
    (device, database)
}

fn read(database: &HistoryDb) -> Rows {
    let of_table = |table: &HistoryTable| {
        let (table, rows) = (*table, database.rows(*table, &[]).expect("an open history is readable"));
        rows.into_iter().map(move |(key, value)| ((table, key.into()), value.into()))
    };
    HistoryTable::ALL.iter().flat_map(of_table).collect()
}

impl World {
    pub fn disk(&mut self, owner: Owner) -> &mut Disk {
        match owner {
            Owner::Node => &mut self.here().disk,
            Owner::RemoteSigner => &mut self.signer.as_mut().expect("the scenario has a remote signer").disk,
        }
    }

    fn fails_writes(&self, owner: Owner) -> bool {
        match owner {
            Owner::Node => self.suffers(Fault::PowerCut) || self.suffers(Fault::DiskFailing),
            Owner::RemoteSigner => self.signer_suffers(Fault::SignerDiskFailing),
        }
    }

    /// Whether the commit is acknowledged.
    pub fn commit(&mut self, owner: Owner, rows: Rows) -> bool {
        if rows == self.disk(owner).durable {
            return true;
        }
        let fails = self.fails_writes(owner);
        self.disk(owner).write(rows, fails);
        if matches!(owner, Owner::Node) && self.suffers(Fault::PowerCut) {
            self.here().events_left = Some(0);
        }
        !fails
    }

    /// Opens a history anew if it has failed; whether it takes writes now.
    pub fn reopen(&mut self, owner: Owner) -> bool {
        if self.disk(owner).has_failed() {
            let fails = self.fails_writes(owner);
            self.disk(owner).reopen(fails);
        }
        !self.disk(owner).has_failed()
    }

    /// How long the next access takes, in microseconds.
    pub fn disk_delay(&self) -> u64 {
        draw(if self.suffers(Fault::DiskSlow) { 3_000_000 } else { 4_000 })
    }
}
