//! Slashing protection in a standby group: several nodes of one operator, of which only one signs at a time.
//! They share their watermarks through etcd. `decisions/0095-standby-groups.md` shows why this is safe.

use std::collections::BTreeMap;

use store::{HistoryDb, HistoryTable};
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::backup::{HistoryBackup, RESTORED};
use crate::brake::{self, SlashingPause};
use crate::error::{HistoryError, Result};
use crate::floor::WatermarkFloor;
use crate::history::{self, SlashingDbTxn, WatermarksRow, decode_last_slot, decode_three_u64};
use crate::vault::Vault;
use crate::watch::{self, WatchRow};

const MEMBERSHIP: &[u8] = b"group";
/// The first byte of a key in the standby group's shared database identifies the kind of row.
const WATERMARKS: u8 = b'm';
const STARTED: u8 = b's';

/// A row of the etcd database that an operator's active and standby nodes share. It holds a share's
/// watermarks, a committee's last consensus slot, a signing pause after a slashing, or a watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicatedRow {
    /// The row's key. Its first byte gives the kind of row. The rest identifies the key share, the committee
    /// and role, the owner and slashed validator, or the watched validator.
    pub key: Vec<u8>,
    /// The row's value, encoded as in the local slashing protection database.
    pub value: Vec<u8>,
}

impl ReplicatedRow {
    /// Encodes a key share's watermarks as a row of the standby group's shared database.
    pub(crate) fn from_watermarks(share: &PublicKeyBytes, row: &WatermarksRow) -> Self {
        Self { key: [&[WATERMARKS], &share.0[..]].concat(), value: row.encode() }
    }

    /// Encodes the last slot in which a committee started consensus for a role, as a row of the standby
    /// group's shared database.
    pub(crate) fn from_consensus_start(key: &[u8], slot: Slot) -> Self {
        Self { key: [&[STARTED], key].concat(), value: slot.get().to_le_bytes().to_vec() }
    }
}

/// A position in the sequence of writes to the etcd slashing protection database that an operator's active
/// and standby nodes share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Position {
    /// Random identifier of the group of active and standby nodes, chosen when the group was created.
    pub group: u64,
    /// The fencing token. It increases each time a node of the standby group takes over as the active one.
    pub term: u64,
    /// The sequence number, which increases with each write to the shared database.
    pub sequence: u64,
}

impl Position {
    /// Decodes a stored position in the sequence of writes to the standby group's etcd database: group id,
    /// fencing token (`term`) and sequence number.
    fn decode(bytes: &[u8]) -> Result<Self> {
        let [group, term, sequence] = decode_three_u64(bytes)?;
        Ok(Self { group, term, sequence })
    }
}

/// Writes to the slashing protection database that active and standby nodes share. Each write carries a
/// fencing token, so a node that is no longer the active one is "fenced" off: its writes fail.
pub trait FencedWriter: Send + Sync {
    /// Records `rows` durably in the database that active and standby nodes share, if this node is still the
    /// active one (its fencing token `position.term` is current). Blocks until done, and returns the position
    /// of this write. Returns `None` if the write is not confirmed; all later writes with that token must
    /// then fail too.
    fn record(&self, position: Position, rows: Vec<ReplicatedRow>) -> Option<Position>;
}

impl Vault {
    /// On failover, takes over the previous active node's temporary minimum source epochs for attestations.
    /// That node enforced them from memory while it waited to learn the justified epoch, so etcd does not
    /// have them. They are recomputed here from the target watermarks in `rows`. Call this after
    /// [`merge_replicated_rows`] with the same rows, and before this node signs.
    ///
    /// That node may also have signed with another share of the same validator, if its registry differed. So
    /// each loaded share is raised to the highest watermarks of its validator.
    ///
    /// # Errors
    /// The database failed.
    pub fn inherit_temporary_floors(&self, rows: &[ReplicatedRow]) -> Result<()> {
        let floors = &self.keys.floors;
        let shares = history::read_shares(&self.history)?;
        SlashingDbTxn::transact(&self.history, |tables| {
            let by_validator = tables.watermarks_by_validator()?;
            for (share, _) in &shares {
                if let Some(own) =
                    tables.watermarks(share)?.filter(|own| own.armed || floors.get(share).is_some())
                {
                    let watermarks = by_validator.get(&own.validator).copied().unwrap_or(own.watermarks);
                    tables.update_watermarks(share, Some(own), WatermarksRow { watermarks, ..own })?;
                }
            }
            for shared in infer_temporary_floor(rows) {
                let (share, floor) = shared?;
                let open = floors.get(&share);
                let is_below = |own: &WatermarksRow| {
                    (own.armed || open.is_some()) && own.watermarks.source < floor.source
                };
                if let Some(own) = tables.watermarks(&share)?.filter(is_below) {
                    let status = open.map_or(floor.status, |open| open.status);
                    floors.insert_or_raise(share, WatermarkFloor { status, ..floor });
                    tables.set_watermarks(&share, &WatermarksRow { armed: false, ..own })?;
                }
            }
            Ok(())
        })
    }

    /// Returns `true` if any share that is loaded for signing has a target watermark below `target`.
    ///
    /// # Errors
    /// The database failed.
    pub fn has_target_watermark_below(&self, target: Epoch) -> Result<bool> {
        let is_below = |(share, row): &(PublicKeyBytes, WatermarksRow)| {
            row.watermarks.target < target && (row.armed || self.keys.floors.get(share).is_some())
        };
        Ok(history::read_shares(&self.history)?.iter().any(is_below))
    }
}

/// Recomputes the temporary minimum watermarks that a standby group's active node may have held only in
/// memory. They concern the shares in `rows` whose `armed` flag (final watermarks stored) is unset.
fn infer_temporary_floor(
    rows: &[ReplicatedRow],
) -> impl Iterator<Item = Result<(PublicKeyBytes, WatermarkFloor)>> {
    rows.iter().filter_map(|row| {
        let open = |(share, WatermarksRow { armed, watermarks, .. })| {
            (!armed)
                .then(|| (share, WatermarkFloor::at_current_slot(watermarks.target, watermarks.slot, None)))
        };
        decode_watermarks(row.key.strip_prefix(&[WATERMARKS])?, &row.value).map(open).transpose()
    })
}

/// Decodes a share's public key and watermarks from a row of the standby group's shared database.
fn decode_watermarks(share: &[u8], value: &[u8]) -> Result<(PublicKeyBytes, WatermarksRow)> {
    let share = PublicKeyBytes::try_from(share).ok();
    share.zip(WatermarksRow::decode(value).ok()).ok_or(HistoryError::SharedLayout)
}

impl SlashingDbTxn<'_, '_> {
    /// Returns the position of the last write to the standby group's etcd database that is merged into the
    /// local database, or `None` if the local database is in no standby group.
    pub(crate) fn replication_position(&mut self) -> Result<Option<Position>> {
        self.0.get(HistoryTable::Binding, MEMBERSHIP)?.map(|bytes| Position::decode(&bytes)).transpose()
    }

    /// Stores the position of the last write to the standby group's etcd database that the local database
    /// includes.
    fn set_replication_position(&mut self, Position { group, term, sequence }: Position) -> Result<()> {
        let bytes = [group, term, sequence].map(u64::to_le_bytes).concat();
        Ok(self.0.put(HistoryTable::Binding, MEMBERSHIP, &bytes)?)
    }

    /// Replicates this transaction's `rows` to the database that active and standby nodes share, through the
    /// writer `fence`. If that fails, the caller must not commit the local transaction.
    pub(crate) fn replicate(&mut self, fence: &dyn FencedWriter, rows: Vec<ReplicatedRow>) -> Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let next = self.replication_position()?.and_then(|position| fence.record(position, rows));
        self.set_replication_position(next.ok_or(HistoryError::Fenced)?)
    }

    /// Merges one row of the standby group's shared database into the local one. No stored value is lowered.
    fn merge_replicated_row(&mut self, row: &ReplicatedRow) -> Result<()> {
        match row.key.split_first() {
            Some((&WATERMARKS, share)) => {
                let (share, shared) = decode_watermarks(share, &row.value)?;
                let old = self.watermarks(&share)?;
                // A row's `armed` flag says that the node which wrote it has loaded the share for signing.
                // Each node of the standby group loads its shares separately, so keep our flag and ignore the
                // other's.
                let merged = old.unwrap_or_default().merged_with(shared.validator, shared.watermarks);
                self.update_watermarks(&share, old, merged)?;
            }
            Some((&STARTED, key)) => {
                let shared = decode_last_slot(&row.value).map_err(|_| HistoryError::SharedLayout)?;
                self.store_slot_if_later(HistoryTable::Started, key, shared)?;
            }
            Some((&brake::SHARED, key)) => {
                self.merge_pause(&SlashingPause::decode(key, &row.value).ok_or(HistoryError::SharedLayout)?)?;
            }
            Some((&watch::SHARED, key)) => {
                self.merge_watch(WatchRow::decode(key, &row.value).ok_or(HistoryError::SharedLayout)?)?;
            }
            // Fail on an unknown kind of row. A newer release may have written it to forbid some signatures,
            // so skipping it would be unsafe.
            Some(_) | None => return Err(HistoryError::SharedLayout),
        }
        Ok(())
    }
}

/// Returns the position of the last write to the standby group's etcd database that the local `db` includes,
/// or `None` if `db` is in no standby group.
///
/// # Errors
/// The database failed.
pub fn replication_position(db: &HistoryDb) -> Result<Option<Position>> {
    db.get(HistoryTable::Binding, MEMBERSHIP)?.map(|bytes| Position::decode(&bytes)).transpose()
}

/// Returns the rows of `db` that a standby group's nodes share: watermarks, last consensus slots, signing
/// pauses after slashings, and watches.
///
/// # Errors
/// The database failed.
pub fn replicated_rows(db: &HistoryDb) -> Result<Vec<ReplicatedRow>> {
    let shares = history::read_shares(db)?;
    let mut rows: Vec<_> =
        shares.iter().map(|(share, row)| ReplicatedRow::from_watermarks(share, row)).collect();
    db.visit(HistoryTable::Started, &[], |key, value| {
        decode_last_slot(value).map(|slot| rows.push(ReplicatedRow::from_consensus_start(key, slot)))
    })?;
    rows.extend(brake::read_pauses(db)?.into_iter().map(SlashingPause::to_etcd_row));
    rows.extend(watch::read_watches(db)?.into_iter().map(WatchRow::to_etcd_row));
    Ok(rows)
}

/// Returns the latest slot in which any committee started consensus, according to these rows of a standby
/// group's shared database.
#[must_use]
pub fn last_consensus_slot(rows: &[ReplicatedRow]) -> Option<Slot> {
    let started = rows.iter().filter(|row| row.key.first() == Some(&STARTED));
    started.filter_map(|row| decode_last_slot(&row.value).ok()).max()
}

/// Returns `true` if the slashing protection database `db` may be incomplete, so that its key shares may have
/// signed more than it records. That is so if it was restored from a backup, or has rows but has never
/// recorded a consensus instance.
///
/// # Errors
/// The database failed.
pub fn may_lack_history(db: &HistoryDb) -> Result<bool> {
    let rows = replicated_rows(db)?;
    Ok(db.get(HistoryTable::Binding, RESTORED)?.is_some()
        || (!rows.is_empty() && last_consensus_slot(&rows).is_none()))
}

/// Merges the rows of a standby group's shared etcd database into the local `db`, in one transaction. Also
/// stores `position`, which identifies the last etcd write that the rows include. Afterwards `db` belongs to
/// that group.
///
/// # Errors
/// The rows belong to another chain or cannot be decoded, or the database failed. Nothing is changed then.
pub fn merge_replicated_rows(
    db: &HistoryDb,
    chain: Root,
    position: Position,
    rows: &[ReplicatedRow],
) -> Result<()> {
    SlashingDbTxn::transact(db, |tables| {
        tables.store_or_check_genesis(chain)?;
        rows.iter().try_for_each(|row| tables.merge_replicated_row(row))?;
        tables.set_replication_position(position)
    })
}

/// Flags as not loaded each key share whose local watermarks are lower than its standby group requires. The
/// next start then raises the watermarks of these shares.
///
/// A share is flagged in two cases. Its source watermark is below the minimum source epoch that the group's
/// active node enforced without storing it. Or its target watermark is below `resumed`, the epoch in which
/// the group resumed signing after a pause. Call this on a stopped node's database, after
/// [`merge_replicated_rows`] with the same rows.
///
/// # Errors
/// The rows cannot be decoded, or the database failed. Nothing is changed then.
pub fn unload_shares_below_floor(
    db: &HistoryDb,
    rows: &[ReplicatedRow],
    resumed: Option<Epoch>,
) -> Result<()> {
    let open: BTreeMap<_, _> = infer_temporary_floor(rows).collect::<Result<_, _>>()?;
    let shares = history::read_shares(db)?;
    SlashingDbTxn::transact(db, |tables| {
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
pub fn leave_group(db: &HistoryDb) -> Result<()> {
    db.transact(|transaction| Ok(transaction.remove(HistoryTable::Binding, MEMBERSHIP)?))
}

/// Removes `db` from its standby group, even though `db` may lack some of what the group has signed. To stay
/// safe, `db` is then treated as restored from a backup, so the next start raises its watermarks.
///
/// # Errors
/// The database failed.
pub fn force_leave_group(db: &HistoryDb) -> Result<()> {
    HistoryBackup::from_db(db)?.restore(db)?;
    leave_group(db)
}
