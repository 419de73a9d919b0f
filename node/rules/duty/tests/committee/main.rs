//! Whole committees of runners, from the start of a duty to its outcomes, under faults; every run follows
//! from its seed.

#[path = "../common/mod.rs"]
mod common;

mod gloas;
mod one_bad;

use common::{Bundle, Conduct, SLOT, Sim, vote};
use duty::{DutyEnd, FailureReason, Input, LocalAttestationData, SubmitError, Watermark};
use qbft::Controller;
use types::{
    BeaconRole, CommitteeId, Epoch, List, MsgType, PartialSignatureType, RefusalCode, RunnerRole,
    SignedSsvMessage, Slot, ValidatorIndex,
};

const VALIDATORS: u64 = 3;
/// Three attestations and one sync committee message.
const ENTRIES: usize = 4;

fn run(seed: u64, conducts: &[Conduct], rounds: usize) -> Sim {
    Sim::new(seed, VALIDATORS, conducts).run(rounds)
}

fn assert_all_submitted(sim: &Sim, place: usize) {
    let node = &sim.nodes[place];
    assert_eq!(node.outcomes.len(), ENTRIES, "operator {}", node.id);
    assert!(node.outcomes.iter().all(|outcome| outcome.end == DutyEnd::Submitted), "{:?}", node.outcomes);
    assert_eq!(node.submitted.len(), ENTRIES);
    assert_eq!(node.submitted.iter().filter(|o| o.duty.role == BeaconRole::SyncCommittee).count(), 1);
    assert!(node.machine.is_finished());
    sim.check_submitted(place);
}

#[test]
fn an_honest_committee_submits_in_any_order_of_messages() {
    for seed in 0..8 {
        let sim = run(seed, &[Conduct::Honest; 4], 1);
        (0..4).for_each(|place| assert_all_submitted(&sim, place));
    }
}

#[test]
fn one_silent_operator_costs_nothing_but_a_round() {
    for silent in 0..4 {
        let mut conducts = [Conduct::Honest; 4];
        conducts[silent] = Conduct::Silent;
        let sim = run(90 + silent as u64, &conducts, 2);
        (0..4).filter(|place| *place != silent).for_each(|place| assert_all_submitted(&sim, place));
        assert!(sim.nodes[silent].outcomes.is_empty());
    }
}

/// Two of four, so that nothing is decided without one of them.
#[test]
fn operators_whose_beacon_nodes_are_slow_take_part_by_what_they_foresee() {
    let mut led_by_the_slow = 0;
    for seed in 0..4 {
        for slow in [[0, 1], [1, 2], [2, 3], [3, 0]] {
            let mut conducts = [Conduct::Honest; 4];
            slow.iter().for_each(|place| conducts[*place] = Conduct::Slow);
            let sim = run(seed, &conducts, 3);
            // The leader of round 1 waits for current attestation data. If it gets none, the next round
            // decides.
            let done = sim.nodes.iter().filter(|node| node.machine.is_finished()).count();
            assert!(done >= 3, "seed {seed}, slow {slow:?}: {done} done");
            led_by_the_slow += usize::from(done == 3);
            for place in (0..4).filter(|place| sim.nodes[*place].machine.is_finished()) {
                assert_all_submitted(&sim, place);
            }
        }
    }
    assert!(led_by_the_slow > 0, "some of them lead the first round");
}

#[test]
fn late_attestation_data_is_proposed_from_then_on() {
    let mut sim = Sim::new(7, VALIDATORS, &[Conduct::Slow; 4]);
    sim.begin_all();
    sim.deliver_all();
    assert!(sim.published.is_empty(), "nobody proposes what it only foresees, in the first round");
    let watermarks = vec![Watermark { source: Epoch(3), target: Epoch(4) }];
    for place in 0..4 {
        let view = LocalAttestationData::with_all_watermarks(vote(), watermarks.clone());
        sim.feed(place, Input::AttestationData(Some(view)));
    }
    sim.deliver_all();
    (0..4).for_each(|place| assert_all_submitted(&sim, place));
}

#[test]
fn bad_partial_signatures_are_dropped_and_their_sender_is_named() {
    let mut blamed = 0;
    for seed in 0..6 {
        let conducts = [Conduct::Honest, Conduct::BadShares, Conduct::Honest, Conduct::Honest];
        let sim = run(seed, &conducts, 1);
        for place in [0, 2, 3] {
            assert_all_submitted(&sim, place);
            let liar = sim.nodes[1].id;
            assert!(sim.nodes[place].blamed.iter().all(|operator| *operator == liar));
            blamed += sim.nodes[place].blamed.len();
        }
    }
    // Only where the bad part is among the first three is it looked at; over some seeds that happens.
    assert!(blamed > 0);
}

#[test]
fn a_node_that_may_have_sent_messages_before_sends_none_and_signs() {
    let conducts = [Conduct::Honest, Conduct::Honest, Conduct::Honest, Conduct::Muted];
    for seed in 0..4 {
        let sim = run(seed, &conducts, 4);
        (0..4).for_each(|place| assert_all_submitted(&sim, place));
        assert!(!sim.nodes[3].spoke);
    }
}

#[test]
fn without_attestation_data_a_node_does_not_sign_and_reports_why() {
    let mut sim = run(5, &[Conduct::Honest, Conduct::Honest, Conduct::Blind, Conduct::Honest], 2);
    [0, 1, 3].into_iter().for_each(|place| assert_all_submitted(&sim, place));
    sim.feed(2, Input::GiveUp);
    let outcomes = &sim.nodes[2].outcomes;
    assert_eq!(outcomes.len(), ENTRIES);
    assert!(outcomes.iter().all(|outcome| outcome.end == DutyEnd::Failed(FailureReason::NoAttestationData)));
}

#[test]
fn half_a_committee_ends_every_entry_once_with_the_reason() {
    let mut sim = run(7, &[Conduct::Honest, Conduct::Silent, Conduct::Silent, Conduct::Honest], 3);
    for place in [0, 3] {
        assert!(sim.nodes[place].outcomes.is_empty());
        sim.feed(place, Input::GiveUp);
        let outcomes = &sim.nodes[place].outcomes;
        assert_eq!(outcomes.len(), ENTRIES);
        let consensus = [FailureReason::NotDecided, FailureReason::NoProposal].map(DutyEnd::Failed);
        assert!(outcomes.iter().all(|o| consensus.contains(&o.end)), "{outcomes:?}");
        sim.feed(place, Input::GiveUp);
        assert_eq!(sim.nodes[place].outcomes.len(), ENTRIES);
    }
}

#[test]
fn a_committee_of_seven_with_two_faults() {
    let mut conducts = [Conduct::Honest; 7];
    conducts[2] = Conduct::Silent;
    conducts[5] = Conduct::BadShares;
    let sim = run(11, &conducts, 3);
    [0, 1, 3, 4, 6].into_iter().for_each(|place| assert_all_submitted(&sim, place));
}

#[test]
fn a_late_joiner_learns_the_decision_and_the_signatures() {
    let conducts = [Conduct::Honest, Conduct::Late, Conduct::Honest, Conduct::Honest];
    for seed in 0..4 {
        // The late one leads a round or not; after one more round the others are through in any case.
        let mut sim = run(seed, &conducts, 2);
        [0, 2, 3].into_iter().for_each(|place| assert_all_submitted(&sim, place));
        assert!(sim.nodes[1].outcomes.is_empty());
        // Proposals, prepares and single commits are lost to it.
        sim.release(|message| {
            message.operator_ids.len() > 1 || message.ssv_message.msg_type == MsgType::PartialSignature
        });
        sim.deliver_all();
        assert_all_submitted(&sim, 1);
    }
}

#[test]
fn a_node_killed_at_any_moment_follows_after_its_restart() {
    for moment in (0..40).step_by(5) {
        let mut sim = Sim::new(20 + moment, VALIDATORS, &[Conduct::Honest; 4]);
        sim.begin_all();
        sim.deliver(usize::try_from(moment).unwrap());
        sim.restart(2);
        sim.deliver_all();
        sim.time_out_all();
        sim.deliver_all();
        [0, 1, 3].into_iter().for_each(|place| assert_all_submitted(&sim, place));
        assert!(!sim.nodes[2].spoke, "moment {moment}");
        // The messages received before the restart are lost, but each validator duty still has one outcome.
        sim.feed(2, Input::GiveUp);
        assert_eq!(sim.nodes[2].outcomes.len(), ENTRIES, "moment {moment}");
    }
}

#[test]
fn a_slot_that_consensus_has_reached_or_passed_does_not_begin() {
    let sim = run(31, &[Conduct::Honest; 4], 1);
    let begin = |earlier: Controller, slot: u64| {
        let step = sim.after(0, earlier, Slot(slot)).step(Input::Begin);
        let code = step.refusal.and_then(|refusal| refusal.code());
        assert_eq!(step.effects.is_empty(), code.is_some());
        code
    };
    let passed = Some(RefusalCode::DutyAlreadyPassed);
    let decided = sim.nodes[0].machine.controller();
    assert_eq!(begin(decided.clone(), SLOT.get() - 1), passed);
    assert_eq!(begin(decided.clone(), SLOT.get()), passed);
    assert_eq!(begin(decided.clone(), SLOT.get() + 1), None);
    assert_eq!(begin(sim.earlier(0, Slot(0)), 1), None);
}

#[test]
fn a_duty_after_others_goes_its_way() {
    let mut sim = Sim::new(32, VALIDATORS, &[Conduct::Honest; 4]);
    for place in 0..4 {
        sim.nodes[place].machine = sim.after(place, sim.earlier(place, Slot(SLOT.get() - 1)), SLOT);
    }
    sim.begin_all();
    sim.deliver_all();
    (0..4).for_each(|place| assert_all_submitted(&sim, place));
}

/// Put together again between a few messages, a duty goes on as if nothing had happened. Its later entries
/// may be submitted a second time, because what was submitted is not part of its progress.
#[test]
fn a_duty_can_be_taken_apart_and_put_together() {
    for every in [3, 7] {
        let mut sim = Sim::new(60 + every, VALIDATORS, &[Conduct::Honest; 4]);
        sim.begin_all();
        while sim.is_busy() {
            sim.deliver(usize::try_from(every).unwrap());
            if sim.nodes[0].outcomes.is_empty() {
                sim.put_together(0);
            }
        }
        assert_all_submitted(&sim, 0);
    }
}

#[test]
fn a_decision_of_another_epoch_is_not_signed() {
    let mut conducts = [Conduct::Honest; 4];
    conducts[1] = Conduct::Elsewhere;
    let mut sim = run(31, &conducts, 2);
    [0, 2, 3].into_iter().for_each(|place| assert_all_submitted(&sim, place));
    sim.feed(1, Input::GiveUp);
    let node = &sim.nodes[1];
    assert!(node.refused.contains(&RefusalCode::CheckpointMismatch));
    assert!(node.submitted.is_empty());
    assert!(node.outcomes.iter().all(|o| o.end == DutyEnd::Failed(FailureReason::DecidedValueRefused)));
}

#[test]
fn what_one_vault_refuses_the_others_still_sign() {
    let mut conducts = [Conduct::Honest; 4];
    conducts[0] = Conduct::Refusing;
    let sim = run(32, &conducts, 1);
    (0..4).for_each(|place| assert_all_submitted(&sim, place));

    // Two such vaults leave that one validator without a quorum, and only it.
    conducts[3] = Conduct::Watching;
    let mut sim = run(33, &conducts, 1);
    for (place, reason) in [
        (0, FailureReason::SigningRefused),
        (1, FailureReason::PartialSignaturesMissing),
        (3, FailureReason::Doppelganger),
    ] {
        sim.feed(place, Input::GiveUp);
        let failed: Vec<_> =
            sim.nodes[place].outcomes.iter().filter(|o| o.end != DutyEnd::Submitted).collect();
        assert_eq!(sim.nodes[place].outcomes.len(), ENTRIES);
        assert_eq!(failed.len(), 1);
        assert_eq!((failed[0].validator, failed[0].role), (ValidatorIndex(100), BeaconRole::Attester));
        assert_eq!(failed[0].end, DutyEnd::Failed(reason));
    }
}

#[test]
fn two_operators_with_bad_shares_are_the_reason_why_nothing_is_submitted() {
    let conducts = [Conduct::Honest, Conduct::BadShares, Conduct::BadShares, Conduct::Honest];
    let mut sim = run(35, &conducts, 1);
    for place in [0, 3] {
        sim.feed(place, Input::GiveUp);
        let outcomes = &sim.nodes[place].outcomes;
        assert_eq!(outcomes.len(), ENTRIES);
        let invalid = DutyEnd::Failed(FailureReason::PartialSignaturesInvalid);
        assert!(outcomes.iter().all(|outcome| outcome.end == invalid), "{outcomes:?}");
        assert_eq!(sim.nodes[place].blamed, [1, 2].map(|liar| sim.nodes[liar].id).into());
    }
}

#[test]
fn a_slashable_local_beacon_vote_is_the_reason_if_nobody_proposes_another() {
    let conducts = [Conduct::Voted, Conduct::Silent, Conduct::Silent, Conduct::Silent];
    let mut sim = run(36, &conducts, 1);
    sim.feed(0, Input::GiveUp);
    let outcomes = &sim.nodes[0].outcomes;
    assert_eq!(outcomes.len(), ENTRIES);
    assert!(outcomes.iter().all(|outcome| outcome.end == DutyEnd::Failed(FailureReason::OwnValueRefused)));
}

#[test]
fn a_submission_that_fails_says_how() {
    for (answer, reason) in [
        (SubmitError::Refused, FailureReason::SubmissionRefused),
        (SubmitError::Unanswered, FailureReason::SubmissionUnanswered),
    ] {
        let mut sim = Sim::new(34, VALIDATORS, &[Conduct::Honest; 4]);
        sim.beacon = Err(answer);
        sim.begin_all();
        sim.deliver_all();
        assert_eq!(sim.nodes[0].outcomes.len(), ENTRIES);
        assert!(sim.nodes[0].outcomes.iter().all(|outcome| outcome.end == DutyEnd::Failed(reason)));
    }
}

/// Whichever of its two bundles comes first: the good signature is the one that stays.
#[test]
fn an_operator_with_two_bundles_is_judged_by_the_good_one() {
    for seed in 0..6 {
        // One is silent, so that the two-faced one is needed.
        let conducts = [Conduct::Honest, Conduct::Equivocating, Conduct::Silent, Conduct::Honest];
        let sim = run(seed, &conducts, 3);
        [0, 3].into_iter().for_each(|place| {
            assert_all_submitted(&sim, place);
            assert!(sim.nodes[place].blamed.iter().all(|operator| *operator == sim.nodes[1].id));
        });
    }
}

#[test]
fn a_failed_reconstruction_is_refused_with_its_number() {
    let conducts = [Conduct::Honest, Conduct::BadShares, Conduct::Honest, Conduct::Honest];
    let mut seen = false;
    for seed in 0..6 {
        let sim = run(seed, &conducts, 1);
        let node = &sim.nodes[0];
        assert_eq!(node.refused.contains(&RefusalCode::ReconstructSignature), !node.blamed.is_empty());
        seen |= !node.blamed.is_empty();
    }
    assert!(seen);
}

fn feed_and_code(sim: &mut Sim, place: usize, message: SignedSsvMessage) -> Option<RefusalCode> {
    sim.nodes[place].refused.clear();
    sim.feed(place, Input::Message(message));
    sim.nodes[place].refused.first().copied()
}

/// The first broken rule names the refusal (`ssv-spec ssv/committee.go`).
#[test]
fn refusals_in_the_order_of_the_rules() {
    let mut sim = Sim::new(40, VALIDATORS, &[Conduct::Honest; 4]);
    sim.feed(0, Input::Begin);
    let own = |sim: &Sim| Bundle {
        signer: sim.nodes[1].id,
        slot: common::SLOT,
        kind: PartialSignatureType::PostConsensus,
    };
    let good = own(&sim).of(&sim, 1);

    let mut message = good.clone();
    message.operator_ids = List::empty();
    message.ssv_message.msg_id = types::MessageId([9; 56]);
    assert_eq!(feed_and_code(&mut sim, 0, message), Some(RefusalCode::NoSigners));

    let mut message = good.clone();
    let foreign = CommitteeId([9; 32]);
    let domain = types::DomainType([0, 0, 4, 2]);
    message.ssv_message.msg_id = types::MessageId::committee(domain, RunnerRole::Proposer, &foreign);
    assert_eq!(feed_and_code(&mut sim, 0, message), Some(RefusalCode::MessageIdCommitteeIdMismatch));

    let mut message = good.clone();
    let ours = sim.message_id().committee_id();
    message.ssv_message.msg_id = types::MessageId::committee(domain, RunnerRole::Proposer, &ours);
    assert_eq!(feed_and_code(&mut sim, 0, message), Some(RefusalCode::CommitteeWrongRole));

    let foreign_signer = Bundle { signer: sim.nodes[2].id, ..own(&sim) };
    let message = Bundle { slot: Slot(1), ..foreign_signer }.of(&sim, 1);
    assert_eq!(feed_and_code(&mut sim, 0, message), Some(RefusalCode::PartialSigInconsistentSigner));

    let message = Bundle { slot: Slot(1), kind: PartialSignatureType::Randao, ..own(&sim) }.of(&sim, 1);
    assert_eq!(feed_and_code(&mut sim, 0, message), Some(RefusalCode::NoRunnerForSlot));

    assert_eq!(feed_and_code(&mut sim, 0, good), Some(RefusalCode::NoDecidedValue));
}

/// After the decision (22), after the end of the duty (21 and 4).
#[test]
fn late_messages_are_refused_by_the_state_of_the_duty() {
    let conducts = [Conduct::Honest, Conduct::Late, Conduct::Honest, Conduct::Honest];
    let mut sim = run(2, &conducts, 2);
    sim.release(|message| message.operator_ids.len() > 1);
    sim.deliver_all();
    let proposal = sim.published.iter().find(|m| is_single_consensus(m)).unwrap().clone();
    let bundle =
        sim.published.iter().find(|m| m.ssv_message.msg_type == MsgType::PartialSignature).unwrap().clone();
    assert!(!sim.nodes[1].machine.is_finished() && sim.nodes[0].machine.is_finished());
    let finished = RefusalCode::SkipConsensusMessageAsConsensusHasFinished;
    assert_eq!(feed_and_code(&mut sim, 1, proposal.clone()), Some(finished));
    let decided = RefusalCode::SkipConsensusMessageAsInstanceIsDecided;
    assert_eq!(feed_and_code(&mut sim, 0, proposal), Some(decided));
    assert_eq!(feed_and_code(&mut sim, 0, bundle), Some(RefusalCode::NoRunningDuty));
}

fn is_single_consensus(message: &SignedSsvMessage) -> bool {
    message.ssv_message.msg_type == MsgType::Consensus && message.operator_ids.len() == 1
}
