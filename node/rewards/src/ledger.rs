//! What is kept of an epoch's duty records, and which cause a loss gets from them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use journal::{BlockRecord, DutyRecord, DutyRole, Outcome};
use types::{Slot, SsvFork, ValidatorIndex};

use crate::causes::{Absence, Cause};
use crate::roster::Subject;

/// The duties of one epoch.
pub(crate) struct Ledger {
    slots: Range<Slot>,
    votes: BTreeMap<ValidatorIndex, Noted>,
    sync: BTreeMap<(ValidatorIndex, Slot), Noted>,
    proposals: BTreeMap<(Slot, ValidatorIndex), (Noted, BlockRecord)>,
    /// The validators with a record in the epoch.
    served: BTreeSet<ValidatorIndex>,
}

struct Noted {
    cause: Cause,
    /// Its slot, if nothing came of it.
    failed_in: Option<Slot>,
}

impl Noted {
    fn of(record: &DutyRecord, fork: SsvFork) -> Self {
        let has_failed = record.outcome == Outcome::Failed && record.included.is_none();
        Self { cause: Cause::of(record, fork), failed_in: has_failed.then_some(record.slot) }
    }

    fn waiting() -> Self {
        Self { cause: Cause::absent(Some(Absence::Waiting)), failed_in: None }
    }
}

impl Ledger {
    /// An empty one for the epoch of these slots.
    pub(crate) const fn of(slots: Range<Slot>) -> Self {
        Self {
            slots,
            votes: BTreeMap::new(),
            sync: BTreeMap::new(),
            proposals: BTreeMap::new(),
            served: BTreeSet::new(),
        }
    }

    /// Takes the records of a slot. Of the one before the epoch only sync messages count: the epoch's first block pays for them.
    pub(crate) fn take(&mut self, records: &[DutyRecord], fork: SsvFork) {
        for record in records {
            let (index, slot) = (record.validator_index, record.slot);
            let is_of_epoch = self.slots.contains(&slot);
            self.served.extend(is_of_epoch.then_some(index));
            if record.role == DutyRole::SyncCommittee {
                self.sync.insert((index, slot.next()), Noted::of(record, fork));
            } else if is_of_epoch && record.role == DutyRole::Proposer {
                let block = record.block.as_deref().cloned().unwrap_or_default();
                self.proposals.insert((slot, index), (Noted::of(record, fork), block));
            // After a reorg a validator may have two; the one that a block holds counts.
            } else if is_of_epoch
                && record.role == DutyRole::Attester
                && (record.included.is_some() || !self.votes.contains_key(&index))
            {
                self.votes.insert(index, Noted::of(record, fork));
            }
        }
    }

    /// Takes the duties of a slot that have no record because their shares waited. Records say more, so they are taken first.
    pub(crate) fn take_waiting(&mut self, slot: Slot, duties: &[(ValidatorIndex, DutyRole)]) {
        for (index, role) in duties {
            if *role == DutyRole::Proposer {
                self.proposals
                    .entry((slot, *index))
                    .or_insert_with(|| (Noted::waiting(), BlockRecord::default()));
            } else {
                self.votes.entry(*index).or_insert_with(Noted::waiting);
            }
        }
    }

    /// Whether this node had a duty of the validator in the epoch.
    pub(crate) fn has_served(&self, index: ValidatorIndex) -> bool {
        self.served.contains(&index)
    }

    pub(crate) fn proposers(&self) -> impl Iterator<Item = (Slot, Option<ValidatorIndex>)> {
        self.proposals.keys().map(|(slot, index)| (*slot, Some(*index)))
    }

    pub(crate) fn block(&self, slot: Slot, index: ValidatorIndex) -> Option<&BlockRecord> {
        self.proposals.get(&(slot, index)).map(|(_, block)| block)
    }

    /// Without a record, the slot of an attestation is not known.
    pub(crate) fn of_attestation(&self, index: ValidatorIndex, subject: &Subject) -> Cause {
        cause(self.votes.get(&index), subject, &self.slots)
    }

    /// Of the sync message that the block of this slot pays for.
    pub(crate) fn of_sync(&self, slot: Slot, index: ValidatorIndex, subject: &Subject) -> Cause {
        cause(self.sync.get(&(index, slot)), subject, &(slot.saturating_sub(1)..slot))
    }

    pub(crate) fn of_proposal(&self, slot: Slot, index: ValidatorIndex, subject: &Subject) -> Cause {
        cause(self.proposals.get(&(slot, index)).map(|(noted, _)| noted), subject, &(slot..slot.next()))
    }
}

fn cause(noted: Option<&Noted>, subject: &Subject, slots: &Range<Slot>) -> Cause {
    let Some(Noted { cause, failed_in }) = noted else { return Cause::absent(subject.absence(slots)) };
    // Operators learn of an event at different times, and the last one finds the others absent.
    let stopped =
        failed_in.and_then(|slot| subject.absence(&(slot..slot.next()))).filter(|why| why.stops_all());
    if stopped.is_some() { Cause::absent(stopped) } else { cause.clone() }
}
