//! Summarizes an epoch's duty records, to find the cause of each loss.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use journal::{BlockRecord, DutyRecord, DutyRole, Outcome, PayloadCause, PayloadLoss};
use types::{Slot, SsvFork, ValidatorIndex};

use crate::causes::{Absence, Cause};
use crate::roster::CountedValidator;

/// The duties of one epoch.
pub(crate) struct Ledger {
    slots: Range<Slot>,
    votes: BTreeMap<ValidatorIndex, DutySummary>,
    sync: BTreeMap<(ValidatorIndex, Slot), DutySummary>,
    proposals: BTreeMap<(Slot, ValidatorIndex), (DutySummary, BlockRecord)>,
    /// For each proposal, why its payload was lost, should it be self-built and not on the chain.
    payload_losses: BTreeMap<(Slot, ValidatorIndex), PayloadLoss>,
    /// The validators with a record in the epoch.
    served: BTreeSet<ValidatorIndex>,
}

struct DutySummary {
    cause: Cause,
    /// The duty's slot, if it failed.
    failed_in: Option<Slot>,
}

impl DutySummary {
    fn of(record: &DutyRecord, fork: SsvFork) -> Self {
        let has_failed = record.outcome == Outcome::Failed && record.included.is_none();
        Self { cause: Cause::of(record, fork), failed_in: has_failed.then_some(record.slot) }
    }

    fn waiting() -> Self {
        Self { cause: Cause::absent(Some(Absence::Waiting)), failed_in: None }
    }
}

impl Ledger {
    /// Creates an empty ledger for an epoch.
    pub(crate) const fn of(slots: Range<Slot>) -> Self {
        Self {
            slots,
            votes: BTreeMap::new(),
            sync: BTreeMap::new(),
            proposals: BTreeMap::new(),
            payload_losses: BTreeMap::new(),
            served: BTreeSet::new(),
        }
    }

    /// Adds a slot's duty records. From the slot before the epoch only sync messages count: the epoch's first
    /// block pays them.
    pub(crate) fn add_records(&mut self, records: &[DutyRecord], fork: SsvFork) {
        for record in records {
            let (index, slot) = (record.validator_index, record.slot);
            let is_of_epoch = self.slots.contains(&slot);
            self.served.extend(is_of_epoch.then_some(index));
            if record.role == DutyRole::SyncCommittee {
                self.sync.insert((index, slot.next()), DutySummary::of(record, fork));
            } else if is_of_epoch && record.role == DutyRole::Proposer {
                let block = record.block.as_deref().cloned().unwrap_or_default();
                self.proposals.insert((slot, index), (DutySummary::of(record, fork), block));
                self.payload_losses.insert((slot, index), PayloadLoss::of_self_built(record));
            // After a reorg there may be two attestations; the included one counts.
            } else if is_of_epoch
                && record.role == DutyRole::Attester
                && (record.included.is_some() || !self.votes.contains_key(&index))
            {
                self.votes.insert(index, DutySummary::of(record, fork));
            }
        }
    }

    /// Adds duties that have no record because their shares could not sign yet. Call it after adding the
    /// records.
    pub(crate) fn add_waiting(&mut self, slot: Slot, duties: &[(ValidatorIndex, DutyRole)]) {
        for (index, role) in duties {
            if *role == DutyRole::Proposer {
                self.proposals
                    .entry((slot, *index))
                    .or_insert_with(|| (DutySummary::waiting(), BlockRecord::default()));
            } else {
                self.votes.entry(*index).or_insert_with(DutySummary::waiting);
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

    /// Explains the loss of a self-built payload. A node without a record of the duty did not lead it.
    pub(crate) fn payload_loss(&self, slot: Slot, index: ValidatorIndex) -> PayloadLoss {
        let of_another = PayloadLoss { cause: PayloadCause::OfLeader, leader: None };
        self.payload_losses.get(&(slot, index)).copied().unwrap_or(of_another)
    }

    /// Cause of a loss; without a record the slot is unknown.
    pub(crate) fn attestation_cause(&self, index: ValidatorIndex, subject: &CountedValidator) -> Cause {
        cause(self.votes.get(&index), subject, &self.slots)
    }

    /// Cause of a sync reward loss in this slot's block.
    pub(crate) fn sync_cause(&self, slot: Slot, index: ValidatorIndex, subject: &CountedValidator) -> Cause {
        cause(self.sync.get(&(index, slot)), subject, &(slot.saturating_sub(1)..slot))
    }

    pub(crate) fn proposal_cause(
        &self,
        slot: Slot,
        index: ValidatorIndex,
        subject: &CountedValidator,
    ) -> Cause {
        cause(self.proposals.get(&(slot, index)).map(|(noted, _)| noted), subject, &(slot..slot.next()))
    }
}

fn cause(noted: Option<&DutySummary>, subject: &CountedValidator, slots: &Range<Slot>) -> Cause {
    let Some(DutySummary { cause, failed_in }) = noted else { return Cause::absent(subject.absence(slots)) };
    // Operators see an event at different times, so the last finds the others absent.
    let stopped =
        failed_in.and_then(|slot| subject.absence(&(slot..slot.next()))).filter(|why| why.stops_all());
    if stopped.is_some() { Cause::absent(stopped) } else { cause.clone() }
}
