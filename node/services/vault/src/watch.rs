//! Which validators are watched for a second signer. The operator decides when such a validator signs; the
//! vault remembers the watch, so that no restart, restore or standby takeover ends it.
//!
//! A watch opens when a share gets a watermark floor, and with a [pause](crate::brake) after its owner's
//! slashing. It is closed if the validator's own committee was heard to sign after that wait. The epochs of a
//! row only rise, so copies merge by taking the later of each.
//!
//! **Bound**: one row for each validator that this operator has had, as for the watermarks.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use store::{HistoryDb, HistoryTable};
use types::{Address, Epoch, PublicKeyBytes};

use crate::error::{HistoryError, Result};
use crate::group::ReplicatedRow;
use crate::history::{SlashingDbTxn, read_rows};
use crate::vault::Vault;

/// Key prefix of the rows. The validator's public key follows it.
const PREFIX: &[u8] = b"watch/";
/// What stands for that prefix in the database of a standby group.
pub(crate) const SHARED: u8 = b'w';
/// A committee that keeps signing is stored again after so many epochs. A checkpoint or a registry that is
/// read anew dates a registration too late, and would otherwise leave a standby machine's watch open for
/// good.
const HEARD_EPOCHS: u64 = 16;

/// What the database knows of a validator's watch. Epoch 0 stands for "never".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WatchRow {
    validator: PublicKeyBytes,
    /// The first epoch after the wait of its last registration or reactivation.
    from: Epoch,
    /// An epoch in which its committee was heard to sign.
    closed: Epoch,
    /// The last epoch in which it was seen live while watched.
    live: Epoch,
}

impl WatchRow {
    pub(crate) fn decode(validator: &[u8], value: &[u8]) -> Option<Self> {
        let (&[from, closed, live], []) = value.as_chunks() else { return None };
        Some(Self {
            validator: validator.try_into().ok()?,
            from: Epoch(u64::from_le_bytes(from)),
            closed: Epoch(u64::from_le_bytes(closed)),
            live: Epoch(u64::from_le_bytes(live)),
        })
    }

    fn encode(&self) -> Vec<u8> {
        [self.from.get(), self.closed.get(), self.live.get()].map(u64::to_le_bytes).concat()
    }

    fn merged_with(self, other: Self) -> Self {
        Self {
            from: self.from.max(other.from),
            closed: self.closed.max(other.closed),
            live: self.live.max(other.live),
            ..self
        }
    }

    pub(crate) fn to_etcd_row(self) -> ReplicatedRow {
        ReplicatedRow { key: [&[SHARED], &self.validator.0[..]].concat(), value: self.encode() }
    }
}

fn decode_row(key: &[u8], value: &[u8]) -> Result<WatchRow> {
    let row = key.strip_prefix(PREFIX).and_then(|validator| WatchRow::decode(validator, value));
    row.ok_or(HistoryError::Layout { table: "binding" })
}

pub(crate) fn read_watches(db: &HistoryDb) -> Result<Vec<WatchRow>> {
    read_rows(db, HistoryTable::Binding, PREFIX, decode_row)
}

/// A copy of the rows, so that signing reads no disk for them.
#[derive(Default)]
pub(crate) struct Watches(Mutex<BTreeMap<PublicKeyBytes, WatchRow>>);

impl Watches {
    pub(crate) fn load(db: &HistoryDb) -> Result<Self> {
        let watches = Self::default();
        watches.reload(db)?;
        Ok(watches)
    }

    pub(crate) fn reload(&self, db: &HistoryDb) -> Result<()> {
        read_watches(db).map(|rows| self.merge(&rows))
    }

    fn merge(&self, rows: &[WatchRow]) {
        let mut known = self.lock();
        for row in rows {
            known.entry(row.validator).and_modify(|old| *old = old.merged_with(*row)).or_insert(*row);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<PublicKeyBytes, WatchRow>> {
        self.0.lock()
    }
}

impl SlashingDbTxn<'_, '_> {
    /// Raises a validator's stored row to `row`, and returns the result.
    pub(crate) fn merge_watch(&mut self, row: WatchRow) -> Result<WatchRow> {
        let key = [PREFIX, &row.validator.0[..]].concat();
        let stored = self.0.get(HistoryTable::Binding, &key)?.map(|value| decode_row(&key, &value));
        let stored = stored.transpose()?;
        let merged = row.merged_with(stored.unwrap_or_default());
        if stored != Some(merged) {
            self.0.put(HistoryTable::Binding, &key, &merged.encode())?;
        }
        Ok(merged)
    }
}

impl Vault {
    /// Returns the first epoch in which a watched validator of `owner` may sign, or `None` if it is not
    /// watched. Does no I/O.
    #[must_use]
    pub fn watched_from(&self, validator: &PublicKeyBytes, owner: Address) -> Option<Epoch> {
        let row = self.watches.lock().get(validator).copied().unwrap_or_default();
        let pauses = self.brakes.of_owner(owner);
        let from = pauses.iter().filter_map(|pause| pause.until).fold(row.from, Epoch::max);
        (row.closed < from).then_some(from)
    }

    /// Returns the last stored epoch in which the validator's committee was heard, or epoch 0. Does no I/O.
    #[must_use]
    pub fn last_heard(&self, validator: &PublicKeyBytes) -> Epoch {
        self.watches.lock().get(validator).map_or(Epoch(0), |row| row.closed)
    }

    /// Returns `true` if it is worth storing that the validator's committee signed in `quorum`. In a watch
    /// every epoch is, or a restart would take the committee for a second signer. Does no I/O.
    #[must_use]
    pub fn is_quorum_news(&self, validator: &PublicKeyBytes, owner: Address, quorum: Epoch) -> bool {
        let heard = self.last_heard(validator);
        let is_urgent = heard == Epoch(0) || self.watched_from(validator, owner).is_some();
        quorum >= heard.saturating_add(if is_urgent { 1 } else { HEARD_EPOCHS })
    }

    /// Opens a watch on each validator, which may sign from the given epoch at the earliest. Every machine of
    /// a standby group does so for itself, as it reads the contract.
    ///
    /// # Errors
    /// The database failed. Nothing is changed then.
    pub fn open_watches(&self, watches: &[(PublicKeyBytes, Epoch)]) -> Result<()> {
        let rows =
            watches.iter().map(|&(validator, from)| WatchRow { validator, from, ..WatchRow::default() });
        self.write_local_watches(rows)
    }

    /// Returns the last epoch in which a validator was seen live while it was watched. Does no I/O.
    #[must_use]
    pub fn last_seen_live(&self, validator: &PublicKeyBytes) -> Option<Epoch> {
        self.watches.lock().get(validator).map(|row| row.live).filter(|live| *live != Epoch(0))
    }

    /// Stores the epoch in which each validator was seen live. Every machine of a standby group looks for
    /// itself.
    ///
    /// # Errors
    /// The database failed. Nothing is changed then.
    pub fn record_seen_live(&self, seen: &[(PublicKeyBytes, Epoch)]) -> Result<()> {
        let rows = seen.iter().map(|&(validator, live)| WatchRow { validator, live, ..WatchRow::default() });
        self.write_local_watches(rows)
    }

    fn write_local_watches(&self, rows: impl Iterator<Item = WatchRow>) -> Result<()> {
        let stored = SlashingDbTxn::transact(&self.history, |tables| {
            rows.map(|row| tables.merge_watch(row)).collect::<Result<Vec<_>>>()
        })?;
        self.watches.merge(&stored);
        Ok(())
    }

    /// Closes the watch on each validator, whose committee signed for it in the given epoch. A watch that was
    /// opened for a later epoch meanwhile stays open.
    ///
    /// # Errors
    /// A database failure, or [`HistoryError::Fenced`]. Nothing is changed then.
    pub fn close_watches(&self, signed: &[(PublicKeyBytes, Epoch)]) -> Result<()> {
        let rows =
            signed.iter().map(|&(validator, closed)| WatchRow { validator, closed, ..WatchRow::default() });
        let stored = SlashingDbTxn::transact(&self.history, |tables| {
            let stored = rows.map(|row| tables.merge_watch(row)).collect::<Result<Vec<_>>>()?;
            if let Some(fence) = &self.fence {
                tables.replicate(&**fence, stored.iter().copied().map(WatchRow::to_etcd_row).collect())?;
            }
            Ok(stored)
        })?;
        self.watches.merge(&stored);
        Ok(())
    }
}
