//! Infers the outcome of an observed duty: from the chain if it is included, otherwise from the operators'
//! gossip messages.

use duty::{DutyEnd, FailureReason};
use journal::{DutyRecord, DutyRole, quorum_time};
use types::Slot;

/// Number of slots after which an observed proposal or sync committee message counts as failed, if no quorum
/// signed it and no block includes it. This includes one slot for fetching and checking the block.
const INCLUSION_TIMEOUT_SLOTS: u64 = 3;

/// Fills in when each step of the duty (proposal, decision, signature quorums) happened, from the observed
/// messages. `signers` is the number of operators that signed for this validator.
pub(super) fn fill_step_times(record: &mut DutyRecord, signers: usize) {
    let Some(quorum) = record.quorum() else { return };
    let (heard, micros) = (&record.heard, &mut record.micros);
    let proposal = heard.proposals.first_key_value();
    (record.round, record.leader) = (heard.round, proposal.map(|(leader, _)| *leader));
    micros.start = micros.scheduled;
    micros.pre_quorum = quorum_time(&heard.pre_signatures, quorum);
    micros.proposal = proposal.map(|(_, time)| *time);
    micros.decided = quorum_time(&heard.commits, quorum);
    micros.post_quorum = quorum_time(&heard.post_signatures, quorum).filter(|_| signers >= quorum);
}

/// Infers an observed duty's outcome, or returns `None` while a block may still include it. A duty that a
/// quorum signed counts as submitted even if no block includes it. It then gets a warning that it was not
/// included, as on an operator's node.
pub(super) fn infer_outcome(record: &DutyRecord, now: Slot, slots_per_epoch: u64) -> Option<DutyEnd> {
    let micros = &record.micros;
    if record.included.is_some() || micros.post_quorum.is_some() {
        return Some(DutyEnd::Submitted);
    }
    let is_attester = record.role == DutyRole::Attester;
    let timeout_slots = if is_attester { slots_per_epoch.saturating_add(1) } else { INCLUSION_TIMEOUT_SLOTS };
    let reason = if micros.decided.is_some() {
        FailureReason::PartialSignaturesMissing
    } else if micros.proposal.is_some() {
        FailureReason::NotDecided
    } else if record.role == DutyRole::Proposer && micros.pre_quorum.is_none() {
        FailureReason::PreSignaturesMissing
    } else {
        FailureReason::NoProposal
    };
    (now >= record.slot.saturating_add(timeout_slots)).then_some(DutyEnd::Failed(reason))
}

#[cfg(test)]
mod tests {
    use journal::{Inclusion, Times};
    use types::{
        BeaconRole, CommitteeId, Epoch, OperatorId, PublicKeyBytes, Root, ValidatorDuty, ValidatorIndex,
    };

    use super::*;

    fn heard(count: u64) -> Times {
        (1..=count).map(|id| (OperatorId(id), id)).collect()
    }

    fn vote() -> DutyRecord {
        let duty = ValidatorDuty::without_committee(
            BeaconRole::Attester,
            PublicKeyBytes([1; 48]),
            ValidatorIndex(7),
            Slot(8),
        );
        let record = DutyRecord::open(Epoch(1), CommitteeId([2; 32]), &duty).unwrap();
        DutyRecord { operators: heard(4).into_keys().collect(), ..record }
    }

    #[test]
    fn a_duty_fails_at_the_step_that_no_quorum_passed_and_only_when_it_is_too_late() {
        for (proposals, commits, signers, reason) in [
            (0, 0, 0, FailureReason::NoProposal),
            (1, 2, 0, FailureReason::NotDecided),
            (1, 3, 2, FailureReason::PartialSignaturesMissing),
        ] {
            let mut record = vote();
            (record.heard.proposals, record.heard.commits) = (heard(proposals), heard(commits));
            // For other validators of the committee.
            record.heard.post_signatures = heard(commits);
            fill_step_times(&mut record, signers);
            assert_eq!(infer_outcome(&record, Slot(16), 8), None);
            assert_eq!(infer_outcome(&record, Slot(17), 8), Some(DutyEnd::Failed(reason)));
        }
    }

    #[test]
    fn a_block_or_a_quorum_of_signatures_shows_that_it_was_done() {
        let included =
            Some(Inclusion { slot: Slot(9), block_root: Root::ZERO, head: None, target: None, source: None });
        assert_eq!(infer_outcome(&DutyRecord { included, ..vote() }, Slot(10), 8), Some(DutyEnd::Submitted));
        let mut record = vote();
        record.heard.post_signatures = heard(3);
        fill_step_times(&mut record, 3);
        assert_eq!(infer_outcome(&record, Slot(9), 8), Some(DutyEnd::Submitted));
    }
}
