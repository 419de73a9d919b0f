//! Backup and restore of the slashing protection database.
//!
//! A new host cannot know what was signed after the backup was taken, so a restored database is never assumed
//! to be complete. Its shares are flagged as not loaded for signing, so the next start raises their
//! watermarks to the current epoch. The node then keeps raising them to the current slot until it has checked
//! that no duplicate instance of the operator is running.

use serde::{Deserialize, Serialize};
use store::{HistoryDb, HistoryTable};
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::brake::{self, SlashingPause};
use crate::error::{HistoryError, Result};
use crate::history::{self, ChainClock, SlashingDbTxn, Watermarks, WatermarksRow, decode_slot, read_rows};
use crate::interchange::Interchange;
use crate::vault::Vault;
use crate::watch::{self, WatchRow};

pub(crate) const RESTORED: &[u8] = b"restored";

/// A backup of the slashing protection database ("history"), with everything that decides what may be signed.
/// Individual attestations and blocks are left out, as the watermarks prevent conflicts with them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryBackup {
    genesis_validators_root: Option<Root>,
    clock: ChainClock,
    shares: Vec<Share>,
    started: Vec<(Vec<u8>, u64)>,
    exits: Vec<(Vec<u8>, u64)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    brakes: Vec<SlashingPause>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    watches: Vec<WatchRow>,
}

/// A key share's validator and watermarks in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Share {
    share: PublicKeyBytes,
    validator: PublicKeyBytes,
    source: Epoch,
    target: Epoch,
    slot: Slot,
}

impl Share {
    /// Returns the share's backed-up source, target and slot watermarks.
    const fn watermarks(&self) -> Watermarks {
        Watermarks { source: self.source, target: self.target, slot: self.slot }
    }
}

impl HistoryBackup {
    /// Creates a backup of the slashing protection database `db`. The node may keep signing meanwhile.
    ///
    /// # Errors
    /// The database failed.
    pub fn from_db(db: &HistoryDb) -> Result<Self> {
        let share = |(share, WatermarksRow { validator, watermarks, .. })| Share {
            share,
            validator,
            source: watermarks.source,
            target: watermarks.target,
            slot: watermarks.slot,
        };
        Ok(Self {
            genesis_validators_root: history::read_genesis_root(db)?,
            clock: history::read_chain_clock(db)?,
            shares: history::read_shares(db)?.into_iter().map(share).collect(),
            started: read_slot_rows(db, HistoryTable::Started)?,
            exits: read_slot_rows(db, HistoryTable::Exits)?,
            brakes: brake::read_pauses(db)?,
            watches: watch::read_watches(db)?,
        })
    }

    /// Returns the number of key shares in the backup.
    #[must_use]
    pub const fn share_count(&self) -> usize {
        self.shares.len()
    }

    /// Returns the watermarks as an EIP-3076 interchange document, or `None` if the backup has no genesis
    /// validators root.
    #[must_use]
    pub fn to_interchange(&self) -> Option<Interchange> {
        let shares = self.shares.iter().map(|saved| (saved.share, saved.watermarks()));
        Some(Interchange::from_watermarks(self.genesis_validators_root?, shares))
    }

    /// Counts the key shares that are newer in the database `db` than in this backup: they are missing from
    /// the backup, or have higher watermarks in `db`. Returns zero if any share has a higher watermark in the
    /// backup, because `db` is then not a later state of the backup.
    ///
    /// # Errors
    /// [`HistoryError::OtherChain`], or a database failure.
    pub fn count_newer_shares(&self, db: &HistoryDb) -> Result<usize> {
        if let Some((found, expected)) = history::read_genesis_root(db)?.zip(self.genesis_validators_root)
            && found != expected
        {
            return Err(HistoryError::OtherChain { found, expected });
        }
        let saved: std::collections::BTreeMap<_, _> =
            self.shares.iter().map(|one| (one.share, one.watermarks())).collect();
        let is_ahead = |(share, row): &&(PublicKeyBytes, WatermarksRow)| {
            saved.get(share).is_none_or(|saved| saved.fieldwise_max(row.watermarks) != *saved)
        };
        let is_behind = |(share, row): &(PublicKeyBytes, WatermarksRow)| {
            saved.get(share).is_some_and(|saved| saved.fieldwise_max(row.watermarks) != row.watermarks)
        };
        let shares = history::read_shares(db)?;
        Ok(if shares.iter().any(is_behind) { 0 } else { shares.iter().filter(is_ahead).count() })
    }

    /// Merges the backup into `db` in one transaction. No watermark is lowered, and the database is flagged
    /// as restored.
    ///
    /// # Errors
    /// [`HistoryError::OtherChain`], or a database failure. Nothing is changed then.
    pub fn restore(&self, db: &HistoryDb) -> Result<()> {
        SlashingDbTxn::transact(db, |tables| {
            if let Some(root) = self.genesis_validators_root {
                tables.store_or_check_genesis(root)?;
                tables.set_chain_clock(self.clock)?;
            }
            for saved in &self.shares {
                let old = tables.watermarks(&saved.share)?.unwrap_or_default();
                let merged = old.merged_with(saved.validator, saved.watermarks());
                tables.set_watermarks(&saved.share, &WatermarksRow { armed: false, ..merged })?;
            }
            for (table, rows) in [(HistoryTable::Started, &self.started), (HistoryTable::Exits, &self.exits)]
            {
                for (key, slot) in rows {
                    tables.store_slot_if_later(table, key, Slot(*slot))?;
                }
            }
            self.brakes.iter().try_for_each(|brake| tables.merge_pause(brake).map(drop))?;
            self.watches.iter().try_for_each(|row| tables.merge_watch(*row).map(drop))?;
            Ok(tables.0.put(HistoryTable::Binding, RESTORED, &[])?)
        })
    }
}

/// Reads all rows of a table whose values are slots.
fn read_slot_rows(db: &HistoryDb, table: HistoryTable) -> Result<Vec<(Vec<u8>, u64)>> {
    read_rows(db, table, &[], |key, value| Ok((key.to_vec(), decode_slot(value, table)?.get())))
}

impl Vault {
    /// Returns `true` if this operator may have been running on another host until now. That is the case if
    /// the slashing protection database was restored from a backup, or has never recorded a consensus
    /// instance.
    ///
    /// # Errors
    /// The database failed.
    pub fn may_have_run_elsewhere(&self) -> Result<bool> {
        Ok(self.is_restored()? || self.last_consensus_slot()?.is_none())
    }

    /// Returns `true` if the database was restored from a backup and [`Vault::confirm_restore`] has not been
    /// called since.
    ///
    /// # Errors
    /// The database failed.
    pub fn is_restored(&self) -> Result<bool> {
        Ok(self.history.get(HistoryTable::Binding, RESTORED)?.is_some())
    }

    /// Clears the database's "restored from a backup" flag. Call it after checking that no duplicate instance
    /// of this operator is running.
    ///
    /// # Errors
    /// The database failed.
    pub fn confirm_restore(&self) -> Result<()> {
        self.history.transact(|transaction| Ok(transaction.remove(HistoryTable::Binding, RESTORED)?))
    }
}
