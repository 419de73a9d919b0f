//! Whole committees of runners, role by role, from the start of a duty to its outcomes, under faults; every
//! run follows from its seed.

#![allow(clippy::unwrap_used, clippy::panic)]

#[path = "../common/deal.rs"]
mod deal;
#[path = "../common/duties.rs"]
mod duties;
#[path = "../common/tag.rs"]
mod tag;

mod aggregation_check;
mod gloas;
mod refusals;
mod value_checks;
mod world;

use duty::runner::{DutySpec, PreviousDuty, Runner, Submission};
use duty::{DutyEnd, FailureReason, Input, SubmitError};
use types::beacon::{ValidatorRegistration, VoluntaryExit};
use types::message::full_data_root;
use types::{
    Address, BeaconFork, BeaconRole, ByteList, Encode, Epoch, List, MsgType, PublicKeyBytes, QbftMessage,
    QbftMessageType, RefusalCode, Round, SsvFork, ValidatorIndex,
};

use world::{Conduct, Recipe, Weather, World, committee_plan, entry};

fn registration(keys: &[PublicKeyBytes]) -> DutySpec {
    let registration = ValidatorRegistration {
        fee_recipient: Address::repeat_byte(1),
        gas_limit: 30_000_000,
        timestamp: 1_616_508_000,
        pubkey: keys[0],
    };
    DutySpec::Registration(entry(BeaconRole::ValidatorRegistration, 100, keys[0]), registration)
}

fn exit(keys: &[PublicKeyBytes]) -> DutySpec {
    let exit = VoluntaryExit { epoch: Epoch(1), validator_index: ValidatorIndex(100) };
    DutySpec::Exit(entry(BeaconRole::VoluntaryExit, 100, keys[0]), exit)
}

fn proposal(keys: &[PublicKeyBytes]) -> DutySpec {
    DutySpec::Proposal(entry(BeaconRole::Proposer, 100, keys[0]))
}

fn aggregation(keys: &[PublicKeyBytes]) -> DutySpec {
    DutySpec::Aggregation(entry(BeaconRole::Aggregator, 100, keys[0]))
}

fn contribution(keys: &[PublicKeyBytes]) -> DutySpec {
    DutySpec::Contribution(entry(BeaconRole::SyncCommitteeContribution, 100, keys[0]))
}

const fn recipe(plan: fn(&[PublicKeyBytes]) -> DutySpec, fork: SsvFork, beacon_fork: BeaconFork) -> Recipe {
    Recipe { plan, fork, beacon_fork, selected: true }
}

const REGISTRATION: Recipe = recipe(registration, SsvFork::Alan, BeaconFork::Fulu);
const EXIT: Recipe = recipe(exit, SsvFork::Boole, BeaconFork::Fulu);
const PROPOSAL: Recipe = recipe(proposal, SsvFork::Boole, BeaconFork::Capella);
const OLD_PROPOSAL: Recipe = recipe(proposal, SsvFork::Alan, BeaconFork::Capella);
const AGGREGATION: Recipe = recipe(aggregation, SsvFork::Alan, BeaconFork::Deneb);
const NEW_AGGREGATION: Recipe = recipe(aggregation, SsvFork::Alan, BeaconFork::Fulu);
const CONTRIBUTION: Recipe = recipe(contribution, SsvFork::Alan, BeaconFork::Fulu);
const COMMITTEE: Recipe = recipe(committee_plan, SsvFork::Boole, BeaconFork::Fulu);
const OLD_COMMITTEE: Recipe = recipe(committee_plan, SsvFork::Boole, BeaconFork::Deneb);

const GLOAS_PROPOSAL: Recipe = recipe(proposal, SsvFork::Alan, BeaconFork::Gloas);
const BOOLE_GLOAS_PROPOSAL: Recipe = recipe(proposal, SsvFork::Boole, BeaconFork::Gloas);
const GLOAS_AGGREGATION: Recipe = recipe(aggregation, SsvFork::Alan, BeaconFork::Gloas);
const GLOAS_COMMITTEE: Recipe = recipe(committee_plan, SsvFork::Boole, BeaconFork::Gloas);

const ALL: [&Recipe; 13] = [
    &REGISTRATION,
    &EXIT,
    &PROPOSAL,
    &OLD_PROPOSAL,
    &AGGREGATION,
    &NEW_AGGREGATION,
    &CONTRIBUTION,
    &COMMITTEE,
    &OLD_COMMITTEE,
    &GLOAS_PROPOSAL,
    &BOOLE_GLOAS_PROPOSAL,
    &GLOAS_AGGREGATION,
    &GLOAS_COMMITTEE,
];
/// Those with consensus.
const DECIDING: [&Recipe; 5] = [&PROPOSAL, &AGGREGATION, &CONTRIBUTION, &COMMITTEE, &GLOAS_PROPOSAL];

fn run(seed: u64, recipe: &Recipe, conducts: &[Conduct], rounds: usize) -> World {
    let mut world = World::new(seed, recipe, conducts);
    world.run(rounds);
    world
}

fn assert_submitted(world: &World, place: usize) {
    let node = &world.nodes[place];
    let entries = world.plan.validator_duties().len();
    assert_eq!(node.outcomes.len(), entries, "{:?} {:?} {:?}", node.id, node.outcomes, node.refused);
    assert!(node.outcomes.iter().all(|outcome| outcome.end == DutyEnd::Submitted), "{:?}", node.outcomes);
    assert!(node.machine.is_finished() && node.machine.has_ended());
    world.check_submitted(place);
}

fn assert_failed(world: &mut World, place: usize, reason: FailureReason) {
    world.feed(place, Input::GiveUp);
    world.feed(place, Input::GiveUp);
    let node = &world.nodes[place];
    assert_eq!(node.outcomes.len(), world.plan.validator_duties().len());
    assert!(node.outcomes.iter().all(|o| o.end == DutyEnd::Failed(reason)), "{:?}", node.outcomes);
}

#[test]
fn every_role_ends_submitted_in_any_order_of_messages() {
    for recipe in ALL {
        for seed in 0..4 {
            let world = run(seed, recipe, &[Conduct::Honest; 4], 1);
            (0..4).for_each(|place| assert_submitted(&world, place));
        }
    }
}

#[test]
fn one_silent_operator_costs_nothing_but_a_round() {
    for recipe in ALL {
        for silent in 0..4 {
            let mut conducts = [Conduct::Honest; 4];
            conducts[silent] = Conduct::Silent;
            let world = run(90 + silent as u64, recipe, &conducts, 2);
            (0..4).filter(|place| *place != silent).for_each(|place| assert_submitted(&world, place));
        }
    }
}

#[test]
fn bad_partial_signatures_are_dropped_and_their_sender_is_named() {
    for recipe in ALL {
        let (mut blamed, mut code_seen) = (0, false);
        for seed in 0..6 {
            let conducts = [Conduct::Honest, Conduct::BadShares, Conduct::Honest, Conduct::Honest];
            let world = run(seed, recipe, &conducts, 2);
            for place in [0, 2, 3] {
                assert_submitted(&world, place);
                let node = &world.nodes[place];
                assert!(node.blamed.iter().all(|operator| *operator == world.nodes[1].id));
                blamed += node.blamed.len();
                let codes = [
                    RefusalCode::ReconstructSignature,
                    RefusalCode::PostConsensusQuorumWithInvalidSignatures,
                ];
                code_seen |= node.refused.iter().any(|code| codes.contains(code));
            }
        }
        assert!(blamed > 0 && code_seen);
    }
}

#[test]
fn a_node_that_may_have_sent_messages_before_sends_none_and_signs() {
    let conducts = [Conduct::Honest, Conduct::Honest, Conduct::Honest, Conduct::Muted];
    for recipe in DECIDING {
        let world = run(4, recipe, &conducts, 3);
        (0..4).for_each(|place| assert_submitted(&world, place));
    }
}

/// Their beacon nodes gave nothing, but what others propose needs none to be judged.
#[test]
fn without_own_values_a_duty_is_decided_all_the_same() {
    use Conduct::{Blind, Honest};
    for recipe in DECIDING {
        let two = [[Blind, Honest, Blind, Honest], [Honest, Blind, Honest, Blind]];
        for conducts in [[Honest, Honest, Blind, Honest], two[0], two[1]] {
            // The leader of one round or two may have nothing to propose.
            let world = run(5, recipe, &conducts, 3);
            (0..4).for_each(|place| assert_submitted(&world, place));
        }
    }
}

/// The first leader is dead, and the second one's beacon node answers when everybody waits for its proposal.
#[test]
fn a_leader_whose_value_is_late_proposes_when_it_comes() {
    for recipe in DECIDING {
        let leader = |round| World::new(5, recipe, &[Conduct::Honest; 4]).leader(Round(round));
        let mut conducts = [Conduct::Honest; 4];
        conducts[leader(1)] = Conduct::Silent;
        conducts[leader(2)] = Conduct::Late;
        let mut world = run(5, recipe, &conducts, 2);
        let living = || (0..4).filter(|place| *place != leader(1));
        assert!(living().all(|place| world.nodes[place].machine.decided_value().is_none()));
        world.answer_late();
        living().for_each(|place| assert_submitted(&world, place));
    }
}

/// Who leads the second round proposes while everybody asks a beacon node, as if the first one were over.
/// Timers that ran from there on would end the first round before its leader has a block.
#[test]
fn a_proposal_of_a_round_that_nobody_asked_for_starts_no_timer() {
    for recipe in DECIDING {
        let decided = run(5, recipe, &[Conduct::Honest; 4], 1);
        let value = decided.nodes[0].machine.decided_value().unwrap();
        let mut world = World::new(5, recipe, &[Conduct::Late; 4]);
        world.begin_all();
        world.deliver_all();
        let liar = world.leader(Round(2));
        let proposal = QbftMessage {
            msg_type: QbftMessageType::Proposal,
            height: world::SLOT,
            round: Round(2),
            identifier: ByteList::try_from(world.setups[0].message_id(&world.plan).as_ref()).unwrap(),
            root: full_data_root(value),
            data_round: Round::NONE,
            round_change_justification: List::empty(),
            prepare_justification: List::empty(),
        };
        let mut message = world.message(liar, MsgType::Consensus, proposal.as_ssz_bytes());
        message.full_data = ByteList::try_from(value).unwrap();
        (0..4).for_each(|place| world.feed(place, Input::Message(message.clone())));
        assert!(!world.is_timed());
        world.answer_late();
        (0..4).for_each(|place| assert_submitted(&world, place));
    }
}

/// An invalid partial signature delays one selection proof. The valid ones arrive while the request to the
/// beacon node is still pending.
#[test]
fn a_selection_proof_that_is_recombined_after_the_first_still_counts() {
    for (seed, is_reversed) in (0..6).flat_map(|seed| [(seed, false), (seed, true)]) {
        let leader = World::new(seed, &COMMITTEE, &[Conduct::Honest; 4]).leader(Round(1));
        let bad = (leader + 1) % 4;
        let mut conducts = [Conduct::Late; 4];
        conducts[bad] = Conduct::BadForOne;
        let mut world = run(seed, &COMMITTEE, &conducts, 1);
        if is_reversed {
            world.nodes[leader].asked.reverse();
        }
        world.answer_late();
        (0..4).filter(|place| *place != bad).for_each(|place| assert_submitted(&world, place));
    }
}

#[test]
fn without_own_values_anywhere_a_duty_says_so() {
    for recipe in DECIDING {
        let mut world = run(5, recipe, &[Conduct::Blind; 4], 2);
        (0..4).for_each(|place| assert_failed(&mut world, place, FailureReason::NoOwnValue));
    }
}

#[test]
fn half_a_committee_does_not_come_to_a_quorum() {
    for recipe in ALL {
        let conducts = [Conduct::Honest, Conduct::Silent, Conduct::Silent, Conduct::Honest];
        let mut world = run(7, recipe, &conducts, 2);
        for place in [0, 3] {
            assert_failed(&mut world, place, FailureReason::PreSignaturesMissing);
        }
    }
}

#[test]
fn two_refusing_vaults_leave_the_decision_unsigned() {
    let conducts = [Conduct::Refusing, Conduct::Honest, Conduct::Honest, Conduct::Refusing];
    for recipe in DECIDING {
        let mut world = run(8, recipe, &conducts, 1);
        assert_failed(&mut world, 0, FailureReason::SigningRefused);
        assert_failed(&mut world, 1, FailureReason::PartialSignaturesMissing);
    }
}

/// An operator whose signatures are withheld still sees its committee's duties through, where it is no
/// consensus' only quorum.
#[test]
fn who_withholds_its_signatures_follows_the_others() {
    let conducts = [Conduct::Watching, Conduct::Honest, Conduct::Honest, Conduct::Honest];
    for recipe in ALL {
        let world = run(10, recipe, &conducts, 1);
        (0..4).for_each(|place| assert_submitted(&world, place));
    }
    let conducts = [Conduct::Watching, Conduct::Honest, Conduct::Honest, Conduct::Silent];
    for recipe in ALL {
        let mut world = run(11, recipe, &conducts, 1);
        assert_failed(&mut world, 0, FailureReason::Doppelganger);
    }
}

#[test]
fn registrations_that_differ_name_the_operators_and_fail_for_it() {
    let conducts = [Conduct::Honest, Conduct::Disagreeing, Conduct::Honest, Conduct::Disagreeing];
    let mut world = run(12, &REGISTRATION, &conducts, 1);
    let [ours, theirs] = [0, 1].map(|place| world.nodes[place].id);
    let named = |world: &World, place: usize| {
        let mut named: Vec<_> = world.nodes[place].disagreed.iter().map(|(operator, _)| *operator).collect();
        named.sort();
        named
    };
    assert_eq!(named(&world, 0), [world.nodes[1].id, world.nodes[3].id]);
    assert_eq!(named(&world, 1), [ours, world.nodes[2].id]);
    let roots: Vec<_> = world.nodes[0].disagreed.iter().map(|(_, root)| *root).collect();
    assert_eq!(roots[0], roots[1], "the two agree with each other");
    for place in 0..4 {
        assert_failed(&mut world, place, FailureReason::PreSignaturesDisagree);
    }

    // One that differs is named, and costs nobody anything.
    let conducts = [Conduct::Honest, Conduct::Disagreeing, Conduct::Honest, Conduct::Honest];
    let world = run(13, &REGISTRATION, &conducts, 1);
    [0, 2, 3].into_iter().for_each(|place| assert_submitted(&world, place));
    assert_eq!(named(&world, 0), [theirs]);

    // Nor is it the reason when the others are too few in any case.
    let conducts = [Conduct::Honest, Conduct::Disagreeing, Conduct::Silent, Conduct::Silent];
    let mut world = run(14, &REGISTRATION, &conducts, 1);
    assert_failed(&mut world, 0, FailureReason::PreSignaturesMissing);
    assert_eq!(named(&world, 0).len(), 1);
}

#[test]
fn who_is_not_selected_has_nothing_to_do() {
    for recipe in [&AGGREGATION, &CONTRIBUTION, &COMMITTEE] {
        let recipe = Recipe { selected: false, ..*recipe };
        let world = run(9, &recipe, &[Conduct::Honest; 4], 1);
        for node in &world.nodes {
            assert_eq!(node.outcomes.len(), world.plan.validator_duties().len());
            assert!(node.outcomes.iter().all(|outcome| outcome.end == DutyEnd::NotSelected));
            assert!(node.objects.is_empty() && node.machine.is_finished());
        }
    }
}

#[test]
fn two_operators_with_bad_shares_are_the_reason_before_consensus_too() {
    let conducts = [Conduct::Honest, Conduct::BadShares, Conduct::BadShares, Conduct::Honest];
    for recipe in ALL {
        let mut world = run(11, recipe, &conducts, 1);
        [0, 3].into_iter().for_each(|place| {
            assert_failed(&mut world, place, FailureReason::PreSignaturesInvalid);
        });
    }
}

#[test]
fn who_was_selected_and_is_not_in_the_decided_data_ends_with_that_reason() {
    let world = run(12, &COMMITTEE, &[Conduct::Partial; 4], 1);
    for node in &world.nodes {
        let end_of = |index, role| {
            let is_meant = |o: &&duty::Outcome| (o.validator, o.role) == (ValidatorIndex(index), role);
            node.outcomes.iter().find(is_meant).unwrap().end
        };
        assert_eq!(node.outcomes.len(), 3);
        assert_eq!(end_of(100, BeaconRole::Aggregator), DutyEnd::Submitted);
        assert_eq!(end_of(100, BeaconRole::SyncCommitteeContribution), DutyEnd::Submitted);
        assert_eq!(end_of(101, BeaconRole::Aggregator), DutyEnd::Failed(FailureReason::NotInDecidedValue));
    }
}

#[test]
fn a_submission_that_fails_says_how() {
    for recipe in ALL {
        for (answer, reason) in [
            (SubmitError::Refused, FailureReason::SubmissionRefused),
            (SubmitError::Unanswered, FailureReason::SubmissionUnanswered),
        ] {
            let mut world = World::new(10, recipe, &[Conduct::Honest; 4]);
            world.beacon = Err(answer);
            world.run(1);
            let node = &world.nodes[0];
            assert_eq!(node.outcomes.len(), world.plan.validator_duties().len());
            assert!(node.outcomes.iter().all(|outcome| outcome.end == DutyEnd::Failed(reason)));
            assert!(!node.machine.is_finished());
        }
    }
}

/// Here every beacon node that answers builds the same block. Who led the deciding round does not matter: the
/// second round may decide the block of the first, which its own leader has only in blinded form.
#[test]
fn whoever_has_the_full_block_submits_it() {
    for recipe in [&PROPOSAL, &OLD_PROPOSAL] {
        let blind = World::new(11, recipe, &[Conduct::Honest; 4]).leader(Round(2));
        let mut conducts = [Conduct::Honest; 4];
        conducts[blind] = Conduct::Blind;
        for (place, node) in run(11, recipe, &conducts, 1).nodes.iter().enumerate() {
            let [Submission::Block { proposal, .. }] = node.objects.as_slice() else { panic!() };
            assert_eq!((proposal.is_blinded(), proposal.fork()), (place == blind, BeaconFork::Capella));
        }
    }
}

/// Partial signatures are sent once. One operator is dead, and another has missed the RANDAO signatures of
/// the rest.
#[test]
fn a_block_is_agreed_on_without_the_randao_quorum() {
    for recipe in [&PROPOSAL, &OLD_PROPOSAL, &GLOAS_PROPOSAL] {
        let leader = World::new(5, recipe, &[Conduct::Honest; 4]).leader(Round(1));
        let mut conducts = [Conduct::Honest; 4];
        conducts[(leader + 1) % 4] = Conduct::Silent;
        conducts[(leader + 2) % 4] = Conduct::MissesPreConsensus;
        let world = run(5, recipe, &conducts, 1);
        [0, 2, 3].into_iter().for_each(|after| assert_submitted(&world, (leader + after) % 4));
    }
}

/// The first leader has no block that it would propose, and the second one has not got its own yet either.
#[test]
fn two_that_pass_bring_a_block_into_its_second_round() {
    let mut world = World::new(5, &PROPOSAL, &[Conduct::Late; 4]);
    world.begin_all();
    world.deliver_all();
    [1, 2]
        .map(|round| world.leader(Round(round)))
        .into_iter()
        .for_each(|place| world.feed(place, Input::SkipFirstRound));
    world.deliver_all();
    world.answer_late();
    for place in 0..4 {
        assert_submitted(&world, place);
        let instance = world.nodes[place].machine.controller().instance(world::SLOT).unwrap();
        assert_eq!(instance.state().round, Round(2));
    }
}

/// Two of its three positions lie in one subcommittee: three proofs are exchanged, two contributions are
/// made.
#[test]
fn a_contribution_is_made_once_for_each_subcommittee() {
    let world = run(12, &CONTRIBUTION, &[Conduct::Honest; 4], 1);
    for node in &world.nodes {
        let made: usize = node
            .objects
            .iter()
            .map(|submission| match submission {
                Submission::Objects(objects) => objects.len(),
                Submission::Block { .. } | Submission::Envelope { .. } => 0,
            })
            .sum();
        assert_eq!(made, 2);
    }
}

#[test]
fn a_duty_begins_once_and_after_the_one_before() {
    for recipe in ALL {
        let mut world = run(13, recipe, &[Conduct::Honest; 4], 1);
        world.feed(0, Input::Begin);
        assert_eq!(world.nodes[0].refused.last(), Some(&RefusalCode::DutyAlreadyPassed));
        let node = world.nodes.swap_remove(0);
        let past = node.machine.into_previous_duty();
        let mut again = Runner::new(world.setups[0].clone(), world.plan.clone(), past).unwrap();
        let refusal = again.step(Input::Begin).refusal.and_then(|refusal| refusal.code());
        assert_eq!(refusal, Some(RefusalCode::DutyAlreadyPassed));
        let mut fresh =
            Runner::new(world.setups[0].clone(), world.plan.clone(), PreviousDuty::default()).unwrap();
        assert!(fresh.step(Input::Begin).refusal.is_none());
    }
}

/// Put together again after every few messages, a duty goes on as if nothing had happened.
#[test]
fn a_duty_can_be_taken_apart_and_put_together() {
    for recipe in ALL {
        for every in [1, 3, 7] {
            let mut world = World::new(60 + every, recipe, &[Conduct::Honest; 4]);
            world.begin_all();
            while world.deliver(usize::try_from(every).unwrap()) {
                world.put_together(0);
            }
            let (node, entries) = (&world.nodes[0], world.plan.validator_duties().len());
            assert!(node.machine.is_finished(), "{:?} {every}", node.refused);
            assert_eq!(node.outcomes.len(), entries);
            assert!(node.outcomes.iter().all(|outcome| outcome.end == DutyEnd::Submitted));
            world.check_submitted(0);
        }
    }
}

/// Whatever the network does: nobody signs two different decisions, and every entry ends once.
#[test]
fn loss_and_repetition_never_make_two_decisions() {
    for recipe in ALL {
        for seed in 0..12 {
            let mut conducts = [Conduct::Honest; 4];
            if seed % 3 == 0 {
                conducts[usize::try_from(seed % 4).unwrap()] = Conduct::BadShares;
            }
            let mut world = World::new(1_000 + seed, recipe, &conducts);
            world.weather = Weather { lost: 5 * (seed % 5), twice: 30 };
            world.run(4);
            for place in 0..4 {
                world.feed(place, Input::GiveUp);
                let node = &world.nodes[place];
                assert!(node.post_requests.len() <= 1, "seed {seed}");
                assert_eq!(node.outcomes.len(), world.plan.validator_duties().len(), "seed {seed}");
                world.check_submitted(place);
            }
            let decisions = world.nodes.iter().filter_map(|node| node.machine.decided_value());
            let distinct: std::collections::BTreeSet<_> = decisions.collect();
            assert!(distinct.len() <= 1, "seed {seed}");
        }
    }
}
