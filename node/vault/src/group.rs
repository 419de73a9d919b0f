//! The slashing protection database of a node in a standby group, whose members share their watermarks
//! through etcd. `decisions/0095-standby-groups.md` shows why this is safe.

use std::collections::BTreeMap;

use store::{HistoryDb, HistoryTable};
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::backup::{HistoryBackup, RESTORED};
use crate::brake::{self, Brake};
use crate::error::HistoryError;
use crate::floor::Floor;
use crate::history::{self, Tables, WatermarksRow, decode_last_slot, decode_three_u64};
use crate::vault::Vault;

const MEMBERSHIP: &[u8] = b"group";
/// The first byte of a key in the standby group's shared database identifies the kind of row.
const WATERMARKS: u8 = b'm';
const STARTED: u8 = b's';

/// A row of a standby group's shared database: a share's watermarks, a committee's last consensus slot, or a
/// slashing brake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedRow {
    /// One byte for the kind of row, then its key.
    pub key: Vec<u8>,
    /// The value, encoded as in the local database.
    pub value: Vec<u8>,
}

impl SharedRow {
    pub(crate) fn watermarks(share: &PublicKeyBytes, row: &WatermarksRow) -> Self {
        Self { key: [&[WATERMARKS], &share.0[..]].concat(), value: row.encode() }
    }

    /// Encodes the last consensus slot of a committee and role.
    pub(crate) fn from_start(key: &[u8], slot: Slot) -> Self {
        Self { key: [&[STARTED], key].concat(), value: slot.get().to_le_bytes().to_vec() }
    }
}

/// A version of a standby group's shared slashing protection database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Position {
    /// The group's identifier, chosen at random when it was created.
    pub group: u64,
    /// The fencing token, which increases with each takeover by a member.
    pub term: u64,
    /// The sequence number, which increases with each write.
    pub sequence: u64,
}

impl Position {
    fn decode(bytes: &[u8]) -> Result<Self, HistoryError> {
        let [group, term, sequence] = decode_three_u64(bytes)?;
        Ok(Self { group, term, sequence })
    }
}

/// Writes to a standby group's shared slashing protection database, guarded by a fencing token so that only
/// the active member succeeds.
pub trait Fence: Send + Sync {
    /// Stores rows durably if this process still holds the term of `position`, and returns the new position.
    /// Blocks. Returns `None` if the write is not confirmed; no later write of that term may then succeed.
    fn record(&self, position: Position, rows: Vec<SharedRow>) -> Option<Position>;
}

impl Vault {
    /// Adopts the source floors that the previously active member of the standby group held only in memory;
    /// it shared those rows as disarmed. Call it after [`merge`] with the same rows, and before this node
    /// signs.
    ///
    /// # Errors
    /// The database failed.
    pub fn inherit_open_floors(&self, rows: &[SharedRow]) -> Result<(), HistoryError> {
        let floors = &self.keys.floors;
        Tables::transact(&self.history, |tables| {
            for shared in incomplete_floors(rows) {
                let (share, floor) = shared?;
                let open = floors.get(&share);
                let is_below = |own: &WatermarksRow| {
                    (own.armed || open.is_some()) && own.watermarks.source < floor.source
                };
                if let Some(own) = tables.watermarks(&share)?.filter(is_below) {
                    let certainty = open.map_or(floor.certainty, |open| open.certainty);
                    floors.insert_or_raise(share, Floor { certainty, ..floor });
                    tables.set_watermarks(&share, &WatermarksRow { armed: false, ..own })?;
                }
            }
            Ok(())
        })
    }

    /// Returns `true` if any share that is armed for signing has a target watermark below `target`.
    ///
    /// # Errors
    /// The database failed.
    pub fn has_target_below(&self, target: Epoch) -> Result<bool, HistoryError> {
        let is_below = |(share, row): &(PublicKeyBytes, WatermarksRow)| {
            row.watermarks.target < target && (row.armed || self.keys.floors.get(share).is_some())
        };
        Ok(history::shares(&self.history)?.iter().any(is_below))
    }
}

/// Yields the shares that a standby group's rows list as disarmed, each with the watermark floor that the
/// active member may have enforced from memory.
fn incomplete_floors(
    rows: &[SharedRow],
) -> impl Iterator<Item = Result<(PublicKeyBytes, Floor), HistoryError>> {
    rows.iter().filter_map(|row| {
        let open = |(share, WatermarksRow { armed, watermarks, .. })| {
            (!armed).then(|| (share, Floor::now(watermarks.target, watermarks.slot, None)))
        };
        read_watermarks(row.key.strip_prefix(&[WATERMARKS])?, &row.value).map(open).transpose()
    })
}

/// Decodes a share's public key and watermarks from a row of the standby group's shared database.
fn read_watermarks(share: &[u8], value: &[u8]) -> Result<(PublicKeyBytes, WatermarksRow), HistoryError> {
    PublicKeyBytes::try_from(share)
        .ok()
        .zip(WatermarksRow::decode(value).ok())
        .ok_or(HistoryError::SharedLayout)
}

impl Tables<'_, '_> {
    /// Returns the version of the standby group's shared database that the local one includes.
    pub(crate) fn position(&mut self) -> Result<Option<Position>, HistoryError> {
        self.0.get(HistoryTable::Binding, MEMBERSHIP)?.map(|bytes| Position::decode(&bytes)).transpose()
    }

    /// Stores the version of the standby group's shared database that the local one includes.
    fn set_position(&mut self, Position { group, term, sequence }: Position) -> Result<(), HistoryError> {
        let bytes = [group, term, sequence].map(u64::to_le_bytes).concat();
        Ok(self.0.put(HistoryTable::Binding, MEMBERSHIP, &bytes)?)
    }

    /// Writes rows of this transaction to the standby group's shared database. After an error the transaction
    /// must not be committed.
    pub(crate) fn replicate(&mut self, fence: &dyn Fence, rows: Vec<SharedRow>) -> Result<(), HistoryError> {
        if rows.is_empty() {
            return Ok(());
        }
        let next = self.position()?.and_then(|position| fence.record(position, rows));
        self.set_position(next.ok_or(HistoryError::Fenced)?)
    }

    /// Merges one row of the standby group's shared database. Stored values are only raised.
    fn merge(&mut self, row: &SharedRow) -> Result<(), HistoryError> {
        match row.key.split_first() {
            Some((&WATERMARKS, share)) => {
                let (share, shared) = read_watermarks(share, &row.value)?;
                let old = self.watermarks(&share)?;
                // The `armed` flag stays local: each member arms shares from its own registry, with its own
                // watermark floor.
                let merged = old.unwrap_or_default().merged(shared.validator, shared.watermarks);
                self.update_watermarks(&share, old, merged)?;
            }
            Some((&STARTED, key)) => {
                let shared = decode_last_slot(&row.value).map_err(|_| HistoryError::SharedLayout)?;
                self.store_slot_if_later(HistoryTable::Started, key, shared)?;
            }
            Some((&brake::SHARED, name)) => {
                self.merge_brake(&Brake::decode(name, &row.value).ok_or(HistoryError::SharedLayout)?)?;
            }
            // An unknown row may be a safeguard of a later version, so it must not be ignored.
            Some(_) | None => return Err(HistoryError::SharedLayout),
        }
        Ok(())
    }
}

/// Returns the version of the standby group's shared database that `db` includes, or `None` if `db` is in no
/// group.
///
/// # Errors
/// The database failed.
pub fn position(db: &HistoryDb) -> Result<Option<Position>, HistoryError> {
    db.get(HistoryTable::Binding, MEMBERSHIP)?.map(|bytes| Position::decode(&bytes)).transpose()
}

/// Returns the rows of `db` that a standby group shares: watermarks, consensus slots and slashing brakes.
///
/// # Errors
/// The database failed.
pub fn rows(db: &HistoryDb) -> Result<Vec<SharedRow>, HistoryError> {
    let mut rows: Vec<_> =
        history::shares(db)?.iter().map(|(share, row)| SharedRow::watermarks(share, row)).collect();
    db.visit(HistoryTable::Started, &[], |key, value| {
        decode_last_slot(value).map(|slot| rows.push(SharedRow::from_start(key, slot)))
    })?;
    rows.extend(brake::read_brakes(db)?.iter().map(Brake::to_shared_row));
    Ok(rows)
}

/// Returns the latest slot for which these rows record the start of consensus.
#[must_use]
pub fn last_consensus(rows: &[SharedRow]) -> Option<Slot> {
    rows.iter()
        .filter(|row| row.key.first() == Some(&STARTED))
        .filter_map(|row| decode_last_slot(&row.value).ok())
        .max()
}

/// Returns `true` if the shares may have signed more than `db` records: it was restored from a backup, or it
/// has rows but has never recorded a consensus instance.
///
/// # Errors
/// The database failed.
pub fn may_be_incomplete(db: &HistoryDb) -> Result<bool, HistoryError> {
    let rows = rows(db)?;
    Ok(db.get(HistoryTable::Binding, RESTORED)?.is_some()
        || (!rows.is_empty() && last_consensus(&rows).is_none()))
}

/// Merges a standby group's rows into `db` and stores their version, in one transaction. Afterwards `db`
/// belongs to that group.
///
/// # Errors
/// The rows belong to another chain or cannot be decoded, or the database failed. Nothing is changed then.
pub fn merge(
    db: &HistoryDb,
    chain: Root,
    position: Position,
    rows: &[SharedRow],
) -> Result<(), HistoryError> {
    Tables::transact(db, |tables| {
        tables.bind_chain(chain)?;
        rows.iter().try_for_each(|row| tables.merge(row))?;
        tables.set_position(position)
    })
}

/// Stores shares as disarmed if their watermarks are below a floor that the standby group enforces, so that
/// the next start raises them. That is either a source floor that the active member held only in memory, or
/// the epoch in which the group `resumed` after a pause. Call it on a stopped node's database, after
/// [`merge`] with the same rows.
///
/// # Errors
/// The rows cannot be decoded, or the database failed. Nothing is changed then.
pub fn disarm_uncovered(
    db: &HistoryDb,
    rows: &[SharedRow],
    resumed: Option<Epoch>,
) -> Result<(), HistoryError> {
    let open: BTreeMap<_, _> = incomplete_floors(rows).collect::<Result<_, _>>()?;
    let shares = history::shares(db)?;
    Tables::transact(db, |tables| {
        for (share, row) in shares {
            let source_floor = open.get(&share).map(|floor| floor.source);
            if Some(row.watermarks.target) < resumed || Some(row.watermarks.source) < source_floor {
                tables.set_watermarks(&share, &WatermarksRow { armed: false, ..row })?;
            }
        }
        Ok(())
    })
}

/// Removes `db` from its standby group. `db` must already include everything that the group has signed.
///
/// # Errors
/// The database failed.
pub fn leave(db: &HistoryDb) -> Result<(), HistoryError> {
    db.transact(|transaction| Ok(transaction.remove(HistoryTable::Binding, MEMBERSHIP)?))
}

/// Removes `db` from a standby group that may have signed more than `db` records. Afterwards `db` is treated
/// as restored from a backup.
///
/// # Errors
/// The database failed.
pub fn abandon(db: &HistoryDb) -> Result<(), HistoryError> {
    HistoryBackup::of(db)?.restore(db)?;
    leave(db)
}
