//! The signing history in a backup, and what makes an outdated one safe.
//!
//! Nobody can tell on an empty machine what was signed after a backup was taken. So a restored history is never trusted to be complete: its shares
//! are disarmed, which puts them under the floor at the next start, and it is *provisional*: the floor follows the present until the node has
//! made sure that no other copy of the operator runs.

use serde::{Deserialize, Serialize};
use store::{HistoryDb, HistoryTable};
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::brake::{self, Brake};
use crate::error::HistoryError;
use crate::floor::Floor;
use crate::history::{self, ChainClock, Tables, Watermarks, WatermarksRow, read_slot};
use crate::interchange::Interchange;
use crate::vault::Vault;

pub(crate) const RESTORED: &[u8] = b"restored";

/// Everything in a history that decides what may be signed. Single votes are left out: the watermarks cover them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryBackup {
    genesis_validators_root: Option<Root>,
    clock: ChainClock,
    shares: Vec<Share>,
    started: Vec<(Vec<u8>, u64)>,
    exits: Vec<(Vec<u8>, u64)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    brakes: Vec<Brake>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Share {
    share: PublicKeyBytes,
    validator: PublicKeyBytes,
    source: Epoch,
    target: Epoch,
    slot: Slot,
}

impl Share {
    const fn floor(&self) -> Floor {
        Floor::known(self.source, self.target, self.slot)
    }
}

impl HistoryBackup {
    /// Reads a history, also while it signs.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn of(db: &HistoryDb) -> Result<Self, HistoryError> {
        let share = |(share, WatermarksRow { validator, watermarks, .. })| Share {
            share,
            validator,
            source: watermarks.source,
            target: watermarks.target,
            slot: watermarks.slot,
        };
        Ok(Self {
            genesis_validators_root: history::bound_chain(db)?,
            clock: history::chain_clock(db)?,
            shares: history::shares(db)?.into_iter().map(share).collect(),
            started: slots(db, HistoryTable::Started)?,
            exits: slots(db, HistoryTable::Exits)?,
            brakes: brake::stored(db)?,
        })
    }

    /// Number of shares.
    #[must_use]
    pub const fn shares(&self) -> usize {
        self.shares.len()
    }

    /// The watermarks as [`crate::interchange::export`] writes them; `None` before the history is bound to a chain.
    #[must_use]
    pub fn interchange(&self) -> Option<Interchange> {
        let watermarks =
            |one: &Share| (one.share, Watermarks { source: one.source, target: one.target, slot: one.slot });
        Some(Interchange::of_watermarks(self.genesis_validators_root?, self.shares.iter().map(watermarks)))
    }

    /// How many shares of `db` are missing here, or have signed since. Zero if this is ahead for any share: then each has what the other lacks,
    /// and only their merger is safe.
    ///
    /// # Errors
    /// [`HistoryError::OtherChain`]; a failure of the history.
    pub fn shares_ahead(&self, db: &HistoryDb) -> Result<usize, HistoryError> {
        if let Some((found, expected)) = history::bound_chain(db)?.zip(self.genesis_validators_root)
            && found != expected
        {
            return Err(HistoryError::OtherChain { found, expected });
        }
        let saved: std::collections::BTreeMap<_, _> =
            self.shares.iter().map(|one| (one.share, one.floor())).collect();
        let is_ahead = |(share, row): &&(PublicKeyBytes, WatermarksRow)| {
            saved.get(share).is_none_or(|floor| floor.raise(Some(row.watermarks)) != floor.raise(None))
        };
        let is_behind = |(share, row): &(PublicKeyBytes, WatermarksRow)| {
            saved.get(share).is_some_and(|floor| floor.raise(Some(row.watermarks)) != row.watermarks)
        };
        let shares = history::shares(db)?;
        Ok(if shares.iter().any(is_behind) { 0 } else { shares.iter().filter(is_ahead).count() })
    }

    /// Merges this into a history, in one transaction. No watermark is lowered, and the history is provisional afterwards.
    ///
    /// # Errors
    /// [`HistoryError::OtherChain`]; a failure of the history. Nothing is changed then.
    pub fn restore(&self, db: &HistoryDb) -> Result<(), HistoryError> {
        db.transact(|transaction| {
            let mut tables = Tables(transaction);
            if let Some(root) = self.genesis_validators_root {
                tables.bind(root)?;
                tables.set_clock(self.clock)?;
            }
            for saved in &self.shares {
                let old = tables.watermarks(&saved.share)?;
                let first = old.and_then(|row| row.known_validator());
                let watermarks = saved.floor().raise(old.map(|row| row.watermarks));
                let row =
                    WatermarksRow { armed: false, validator: first.unwrap_or(saved.validator), watermarks };
                tables.set_watermarks(&saved.share, &row)?;
            }
            for (table, rows) in [(HistoryTable::Started, &self.started), (HistoryTable::Exits, &self.exits)]
            {
                for (key, slot) in rows {
                    tables.raise_slot(table, key, Slot(*slot))?;
                }
            }
            self.brakes.iter().try_for_each(|brake| tables.raise_brake(brake).map(drop))?;
            Ok(tables.0.put(HistoryTable::Binding, RESTORED, &[])?)
        })
    }
}

fn slots(db: &HistoryDb, table: HistoryTable) -> Result<Vec<(Vec<u8>, u64)>, HistoryError> {
    let mut rows = Vec::new();
    db.visit(table, &[], |key, value| {
        read_slot(value, table).map(|slot| rows.push((key.to_vec(), slot.get())))
    })?;
    Ok(rows)
}

impl Vault {
    /// Whether the operator may have been working elsewhere until now: the history is restored, or has never taken part in a consensus.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn is_provisional(&self) -> Result<bool, HistoryError> {
        Ok(self.is_restored()? || self.last_consensus()?.is_none())
    }

    /// Whether the history is restored and the node has not worked with it yet.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn is_restored(&self) -> Result<bool, HistoryError> {
        Ok(self.history.get(HistoryTable::Binding, RESTORED)?.is_some())
    }

    /// Notes that no other copy of the operator runs: from now on a restored history is complete.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn confirm_restore(&self) -> Result<(), HistoryError> {
        self.history.transact(|transaction| Ok(transaction.remove(HistoryTable::Binding, RESTORED)?))
    }
}
