//! Two versions of one message: an operator says one thing here and another there, or somebody on the way
//! changes what no signature covers. Nobody who passes on in good faith what it heard may pay for it.

use types::{PartialSignatureType as Type, QbftMessageType as Kind, Root, Round, RunnerRole};

use super::world::*;
use crate::{Refusal, Verdict};

/// Each step of operator 2, who leads the first round, in two versions.
fn contradictions(world: &World) -> Vec<[Draft; 2]> {
    let step = |kind| world.consensus(RunnerRole::Committee, SLOT, kind).signed_by(&[2]);
    let other = |draft: &Draft| draft.clone().qbft(|message| message.root = Root::repeat_byte(8));
    let mut all: Vec<_> =
        [Kind::Prepare, Kind::Commit, Kind::RoundChange].map(|kind| [step(kind), other(&step(kind))]).into();
    all.push([b"one", b"two"].map(|value| step(Kind::Proposal).full_data(value)));
    let bundle = world.bundle(RunnerRole::Committee, SLOT, Type::PostConsensus);
    let other = bundle
        .clone()
        .partial(|bundle| bundle.messages.as_mut_slice()[0].signing_root = Root::repeat_byte(8));
    all.push([bundle, other]);
    all
}

#[test]
fn of_two_versions_a_node_passes_on_the_first() {
    let count = contradictions(&World::new()).len();
    for place in 0..count {
        let mut world = World::new();
        let [one, other] = contradictions(&world).swap_remove(place);
        world.accept(&one.forwarded_by(b"liar")).unwrap();
        let refusal =
            world.refusal(&other.clone().forwarded_by(b"honest")).expect("it would be passed on as well");
        assert_eq!(refusal.verdict(other.id.role()), Verdict::Ignore, "{place}");
    }
}

/// Other implementations pass on both.
#[test]
fn who_passes_on_both_versions_is_not_punished() {
    let count = contradictions(&World::new()).len();
    for place in 0..count {
        let mut world = World::new();
        let [one, other] = contradictions(&world).swap_remove(place);
        world.accept(&one).unwrap();
        let refusal = world.refusal(&other).expect("a repetition");
        assert_eq!(refusal.verdict(other.id.role()), Verdict::Ignore, "{place}: {refusal}");
    }
}

#[test]
fn rounds_that_come_in_another_order_by_other_peers_are_no_repetition() {
    let mut world = World::new();
    let in_round = |world: &World, kind, round| {
        let draft =
            world.consensus(RunnerRole::Committee, SLOT, kind).qbft(|message| message.round = Round(round));
        draft.received_at(world.start(SLOT) + 400_000)
    };
    for (peer, round) in [(b"a", 12), (b"b", 2), (b"c", 1), (b"d", 3)] {
        for kind in [Kind::RoundChange, Kind::Prepare, Kind::Commit] {
            assert_eq!(world.accept(&in_round(&world, kind, round).forwarded_by(peer)), Ok(()), "{round}");
            let again = in_round(&world, kind, round).forwarded_by(b"e");
            assert_eq!(world.refusal(&again), Some(Refusal::DuplicatedMessage), "{round}");
        }
    }
}

/// No signature covers the full data, so everybody on the way can leave them out.
#[test]
fn a_message_that_lost_its_value_on_the_way_does_not_stand_for_the_whole_one() {
    let mut world = World::new();
    let step = |kind| world.consensus(RunnerRole::Committee, SLOT, kind).full_data(b"value");
    let whole = [
        step(Kind::Proposal).signed_by(&[2]),
        step(Kind::Commit).signed_by(&[1, 2, 3]),
        step(Kind::RoundChange).signed_by(&[3]).qbft(|message| message.data_round = Round(1)),
    ];
    for whole in whole {
        let stripped = whole.clone().with(|draft| draft.full_data.clear());
        let refusal = world.accept(&stripped).expect_err("nobody has a use for it");
        assert_eq!(refusal.verdict(whole.id.role()), Verdict::Ignore, "others pass it on in good faith");
        assert_eq!(world.accept(&whole), Ok(()));
    }
}
