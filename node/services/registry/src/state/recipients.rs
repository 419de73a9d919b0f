//! Which fee recipient an owner had a few epochs ago. All operators sign a proposal's preferences with the
//! recipient as of one cutoff, whenever they do it (SIP 94, section 5).

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use types::Address;

use crate::state::rows::OwnerRow;

/// Anybody can set a fee recipient. Beyond so many changes, only those of our validators' owners are kept.
const MAX_CHANGES: usize = 1024;

/// A fee recipient that an event has replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Replaced {
    pub block: u64,
    /// The block's time in Unix seconds. It may be an upper limit if `recipient` is `None`.
    pub time: u64,
    pub owner: Address,
    /// `None` if it is not known.
    pub recipient: Option<Address>,
}

/// The recent changes of fee recipients. **Bound**: [`MAX_CHANGES`], and one for each recent block and owner
/// of our validators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecentChanges {
    /// No change after this Unix time is missing.
    known_from: u64,
    /// Owners for whom that holds from an earlier time.
    spared: BTreeMap<Address, u64>,
    /// In the order of the chain.
    replaced: Vec<Replaced>,
}

impl Default for RecentChanges {
    fn default() -> Self {
        Self::since(u64::MAX, Vec::new())
    }
}

impl RecentChanges {
    /// `replaced` are all changes after the Unix time `known_from`.
    pub(crate) const fn since(known_from: u64, replaced: Vec<Replaced>) -> Self {
        Self { known_from, spared: BTreeMap::new(), replaced }
    }

    fn known_from(&self, owner: &Address) -> u64 {
        self.spared.get(owner).copied().unwrap_or(self.known_from)
    }

    /// Moves to block `end`, forwards with `new` changes or backwards.
    pub(crate) fn move_to(&mut self, end: u64, mut new: Vec<Replaced>) {
        self.replaced.retain(|change| change.block <= end);
        // Of an owner's changes in one block, the first says what was before.
        new.sort_by_key(|change| (change.block, change.owner));
        new.dedup_by_key(|change| (change.block, change.owner));
        self.replaced.extend(new);
    }

    /// Forgets the changes over `kept` seconds before `now`, the last block's time. If too many remain, also
    /// those of all but `own_owners`.
    pub(crate) fn prune(&mut self, now: u64, kept: u64, own_owners: impl Iterator<Item = Address>) {
        self.known_from = self.known_from.min(now);
        let oldest = now.saturating_sub(kept);
        if let Some(last) =
            self.replaced.extract_if(.., |change| change.time < oldest).map(|it| it.time).max()
        {
            self.known_from = self.known_from.max(last);
            self.spared.values_mut().for_each(|since| *since = last.max(*since));
        }
        if self.known_from < oldest {
            self.spared.clear();
        }
        if self.replaced.len() > MAX_CHANGES {
            self.spared = own_owners.map(|owner| (owner, self.known_from(&owner))).collect();
            self.replaced.retain(|change| self.spared.contains_key(&change.owner));
            self.known_from = now;
        }
    }
}

/// Every owner's fee recipient over the last epochs. The default knows nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecipientHistory {
    present: Arc<BTreeMap<Address, OwnerRow>>,
    changes: RecentChanges,
}

impl RecipientHistory {
    pub(crate) const fn new(present: Arc<BTreeMap<Address, OwnerRow>>, changes: RecentChanges) -> Self {
        Self { present, changes }
    }

    /// The recipient after all blocks up to this Unix time, if these were read; `None` if it is not known.
    pub(crate) fn at(&self, owner: Address, time: u64) -> Option<Address> {
        if time < self.changes.known_from(&owner) {
            return None;
        }
        match self.changes.replaced.iter().find(|change| change.owner == owner && change.time > time) {
            Some(next) => next.recipient,
            None => Some(self.present.get(&owner).map_or(owner, |row| row.fee_recipient)),
        }
    }
}

/// A whole history from owner, Unix time and new recipient of each event, in the order of the chain.
impl FromIterator<(Address, u64, Address)> for RecipientHistory {
    fn from_iter<I: IntoIterator<Item = (Address, u64, Address)>>(events: I) -> Self {
        let mut present = BTreeMap::new();
        let mut replaced = Vec::new();
        for (owner, time, fee_recipient) in events {
            let before = present.insert(owner, OwnerRow { owner, fee_recipient, next_nonce: 0 });
            let recipient = Some(before.map_or(owner, |row| row.fee_recipient));
            replaced.push(Replaced { block: 0, time, owner, recipient });
        }
        Self::new(Arc::new(present), RecentChanges::since(0, replaced))
    }
}
