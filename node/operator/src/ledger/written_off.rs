//! The committees whose failed duties are expected and raise no alert: dead committees, which have their own
//! alert, and committees that the operator has acknowledged as dead.
//!
//! **Bound**: one entry for each of our committees that was in that state during the slots that the ledger
//! keeps.

use std::collections::HashMap;

use journal::DutyRecord;
use types::{CommitteeId, Slot};

use super::Ledger;

/// Notes that a committee's failed duties are expected and raise no alert.
#[derive(Debug, Clone, Copy)]
pub(super) struct WriteOff {
    /// The slot in which the committee recovered. The entry outlives it, because a duty can fail up to an
    /// epoch after its slot.
    until: Option<Slot>,
    pub is_acknowledged: bool,
}

/// The committees whose failed duties are expected, because they are dead or acknowledged.
#[derive(Debug, Default)]
pub(super) struct WrittenOff(HashMap<CommitteeId, WriteOff>);

impl WrittenOff {
    /// Returns the write-off of the duty's committee, unless the committee had recovered by the duty's slot.
    pub(super) fn of(&self, record: &DutyRecord) -> Option<WriteOff> {
        self.0
            .get(&record.committee_id)
            .copied()
            .filter(|one| one.until.is_none_or(|back| record.slot < back))
    }
}

impl Ledger {
    /// Sets the committees whose failed duties are currently expected, each with whether the operator has
    /// acknowledged it as dead.
    pub(crate) fn write_off(&self, committees: impl Iterator<Item = (CommitteeId, bool)>, now: Slot) {
        let WrittenOff(all) = &mut self.inner.lock().written_off;
        all.retain(|_, one| one.until.get_or_insert(now).saturating_add(Self::SLOTS) >= now);
        all.extend(committees.map(|(id, is_acknowledged)| (id, WriteOff { until: None, is_acknowledged })));
    }
}

#[cfg(test)]
mod tests {
    use duty::{End, FailureReason};
    use types::{BeaconRole, Epoch, OperatorId, PublicKeyBytes, ValidatorDuty, ValidatorIndex};

    use super::*;

    #[test]
    fn failures_of_a_dead_committee_are_counted_apart_also_when_they_end_after_its_return() {
        for (is_acknowledged, failed_proposals) in [(false, 2), (true, 1)] {
            let (ledger, id) =
                (Ledger { own: Some(OperatorId(1)), ..Ledger::default() }, CommitteeId([1; 32]));
            ledger.write_off([(id, is_acknowledged)].into_iter(), Slot(9));
            ledger.write_off(std::iter::empty(), Slot(20));
            let (role, validator) = (BeaconRole::Proposer, ValidatorIndex(7));
            for slot in [19, 20].map(Slot) {
                let duty = ValidatorDuty::without_committee(role, PublicKeyBytes([1; 48]), validator, slot);
                ledger.schedule(Epoch(0), id, &[duty]);
                ledger.end(slot, validator, role, End::Failed(FailureReason::NoProposal));
            }
            let ended = ledger.figures().ended.into_iter().map(|(end, count)| (end.in_dead_committee, count));
            assert_eq!(ended.collect::<Vec<_>>(), [(false, 1), (true, 1)]);
            assert_eq!((ledger.failed_proposals(), ledger.balance().failed), (failed_proposals, 2));
            ledger.write_off(std::iter::empty(), Slot(21 + Ledger::SLOTS));
            assert!(ledger.inner.lock().written_off.0.is_empty());
        }
    }
}
