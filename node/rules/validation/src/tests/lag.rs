//! Two honest nodes that read the registry at different blocks do not blame each other for what it explains.

use types::{OperatorId, PartialSignatureType, QbftMessageType as Kind, RunnerRole, SsvFork};

use super::world::*;
use crate::{Refusal, Verdict};

/// What becomes of a message that is right in one state of the registry, where it is judged in another.
fn judged(reader: &World, draft: &Draft) -> Option<(Refusal, Verdict)> {
    let refusal = reader.refusal(draft)?;
    Some((refusal, refusal.verdict(draft.id.role())))
}

/// The world a block later: the validator is run by the first `staying` operators of before and another one,
/// who is given too. The subnet is the same, so that the topic does not tell.
fn with_another_committee(staying: u64) -> (World, OperatorId) {
    let mut world = World::new();
    let subnet = topic(SsvFork::Alan, &ids(1..=4));
    let members = (staying + 1..).map(|last| [ids(1..=staying), ids(last..=last)].concat());
    let members = members.skip(4).find(|members| topic(SsvFork::Alan, members) == subnet).unwrap();
    let newcomer = *members.last().unwrap();
    let (_, liquidated, standing) = world.registry.validators[&KEY];
    world.committee = world.registry.add_committee(members, 1);
    world.registry.validators.insert(KEY, (world.committee, liquidated, standing));
    (world, newcomer)
}

#[test]
fn a_validator_that_changed_its_committee_costs_nobody_his_standing() {
    let (mut before, (after, newcomer)) = (World::new(), with_another_committee(3));
    before.registry.operators.insert(newcomer);
    let step = |world: &World| world.consensus(RunnerRole::Aggregator, SLOT, Kind::Prepare);
    let of_newcomer = step(&after).signed_by(&[newcomer.get()]);
    assert_eq!(judged(&after, &of_newcomer), None);
    assert_eq!(judged(&before, &of_newcomer), Some((Refusal::SignerNotInCommittee, Verdict::Ignore)));
    let of_leaver = step(&before).signed_by(&[4]);
    assert_eq!(judged(&before, &of_leaver), None);
    assert_eq!(judged(&after, &of_leaver), Some((Refusal::SignerNotInCommittee, Verdict::Ignore)));
}

#[test]
fn a_committee_that_grew_has_another_quorum_and_another_leader() {
    let (before, (after, _)) = (World::new(), with_another_committee(6));
    let decided = before.consensus(RunnerRole::Aggregator, SLOT, Kind::Commit).signed_by(&[1, 2, 3]);
    assert_eq!(judged(&before, &decided), None);
    assert_eq!(judged(&after, &decided), Some((Refusal::DecidedNotEnoughSigners, Verdict::Ignore)));

    let proposal =
        |leader| before.consensus(RunnerRole::Aggregator, SLOT, Kind::Proposal).signed_by(&[leader]);
    let led = (1..=4).map(proposal).find(|draft| judged(&before, draft).is_none()).unwrap();
    assert_eq!(judged(&after, &led), Some((Refusal::SignerNotLeader, Verdict::Ignore)));
}

#[test]
fn a_committee_gets_and_loses_validators() {
    let (before, mut after) = (World::new(), World::new());
    after.committee = after.registry.add_committee(ids(1..=4), 0);
    assert_eq!(judged(&after, &before.prepare()), Some((Refusal::NoValidators, Verdict::Ignore)));

    after.committee = after.registry.add_committee(ids(1..=4), 2);
    let post = before.bundle(RunnerRole::Committee, SLOT, PartialSignatureType::PostConsensus);
    let of_all = post.of_validators(0..10);
    assert_eq!(judged(&before, &of_all), None);
    assert_eq!(judged(&after, &of_all), Some((Refusal::TooManyPartialSignatures, Verdict::Ignore)));
}

/// The operators of a committee are what its id is made of: no block makes another one its member.
#[test]
fn a_stranger_in_a_committee_is_a_liar_in_every_state_of_the_registry() {
    let world = World::new();
    let stranger = world.prepare().signed_by(&[5]);
    assert_eq!(judged(&world, &stranger), Some((Refusal::SignerNotInCommittee, Verdict::Reject)));
}
