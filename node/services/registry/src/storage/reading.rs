//! The rules under which the stored blocks were read, and the recent changes of fee recipients in them
//! (`node/decisions/0168`).

use std::ops::Range;

use execution::BlockRef;
use serde::{Deserialize, Serialize};
use store::{Batch, RegistryDb, RegistryTable};
use types::Root;

use crate::error::RegistryError;
use crate::state::recipients::{RecentChanges, Replaced};
use crate::storage::activity::{Action, Activity};

/// Key in the cursor table: the cursor's hash and a [`Reading`], as JSON. Older versions do not update it, so
/// it counts only with that hash.
const READING: &[u8] = b"reading";
const LAYOUT: RegistryError = RegistryError::Layout { table: "cursor" };

/// Blocks whose registrations may have been held to the wrong layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Disputed {
    /// The earlier of two times of the fork, in Unix seconds.
    pub from: u64,
    /// The later one.
    pub until: u64,
    /// The last block that was read under the other time.
    pub last_block: u64,
}

impl Disputed {
    pub(crate) const fn times(&self) -> Range<u64> {
        self.from..self.until
    }
}

/// How the blocks up to the cursor were read. The default is a version from before Glamsterdam.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reading {
    /// From when registrations need proofs, in Unix seconds.
    pub proofs_from: Option<u64>,
    /// No block that was read is later than this Unix time.
    pub newest_time: Option<u64>,
    /// The share keys of the stored validators are known to interpolate.
    pub has_checked_keys: bool,
    /// Outside `disputed`, today's rules would have made the same of every event.
    pub is_exact: bool,
    pub disputed: Option<Disputed>,
    pub recipients: RecentChanges,
}

impl Reading {
    pub(crate) fn load(
        db: &RegistryDb,
        cursor: Option<BlockRef>,
        activity: &Activity,
    ) -> Result<Self, RegistryError> {
        let Some(cursor) = cursor else {
            let recipients = RecentChanges::since(0, Vec::new());
            return Ok(Self { has_checked_keys: true, is_exact: true, recipients, ..Self::default() });
        };
        let of_older_version = || Self { recipients: changes_in(activity), ..Self::default() };
        Ok(Self::stored(db, cursor)?.unwrap_or_else(of_older_version))
    }

    /// `None` if an older version has read the last block.
    pub(crate) fn stored(db: &RegistryDb, cursor: BlockRef) -> Result<Option<Self>, RegistryError> {
        let Some(bytes) = db.get(RegistryTable::Cursor, READING)? else { return Ok(None) };
        let (hash, stored): (Root, Self) = serde_json::from_slice(&bytes).map_err(|_| LAYOUT)?;
        Ok((hash == cursor.hash).then_some(stored))
    }

    pub(crate) fn put(
        &self,
        cursor: BlockRef,
        batch: &mut Batch<RegistryTable>,
    ) -> Result<(), RegistryError> {
        batch.put(
            RegistryTable::Cursor,
            READING,
            serde_json::to_vec(&(cursor.hash, self)).map_err(|_| LAYOUT)?,
        );
        Ok(())
    }

    /// Changes to this time of the fork, and disputes the blocks that it may judge otherwise.
    pub(crate) fn adopt(&mut self, proofs_from: Option<u64>, cursor: Option<BlockRef>) {
        let before = std::mem::replace(&mut self.proofs_from, proofs_from).unwrap_or(u64::MAX);
        let now = proofs_from.unwrap_or(u64::MAX);
        let Some(cursor) = cursor else { return };
        let mut disputed =
            Disputed { from: before.min(now), until: before.max(now), last_block: cursor.number };
        if before == now || self.newest_time.is_some_and(|time| time < disputed.from) {
            return;
        }
        if let Some(earlier) = self.disputed {
            disputed.from = disputed.from.min(earlier.from);
            disputed.until = disputed.until.max(earlier.until);
        }
        self.disputed = Some(disputed);
    }
}

/// What the events of an older version say: who has changed the fee recipient, but not from which.
fn changes_in(activity: &Activity) -> RecentChanges {
    let oldest = activity.entries.values().next().map_or(u64::MAX, |entry| entry.time);
    let mut replaced = Vec::new();
    for (place, entry) in activity.entries.iter() {
        if let Action::FeeRecipientUpdated { owner, .. } = entry.action {
            replaced.push(Replaced { block: place.block, time: entry.time, owner, recipient: None });
        }
    }
    RecentChanges::since(if activity.first_block == 0 { 0 } else { oldest }, replaced)
}
