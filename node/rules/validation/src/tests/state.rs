//! The memory: nothing without a commit, a second look at the commit, and its bounds.

use types::{PartialSignatureType as Type, QbftMessageType as Kind, Root, RunnerRole, Slot};

use super::world::*;
use crate::{PeerKey, Refusal, SeenState, Update};

#[test]
fn judging_leaves_no_trace() {
    let world = World::new();
    let draft = world.prepare();
    // Two identical messages wait for their signatures at once.
    let first = world.judge(&draft);
    let second = world.judge(&draft);
    assert!(first.is_ok() && second.is_ok());
    assert!(world.seen.is_empty());
}

#[test]
fn the_commit_looks_once_more() {
    let mut world = World::new();
    let draft = world.prepare();
    let first = world.judge(&draft).unwrap();
    let second = world.judge(&draft).unwrap();
    assert_eq!(world.seen.commit(&first.update, SLOT), Ok(()));
    assert_eq!(world.seen.commit(&second.update, SLOT), Err(Refusal::DuplicatedMessage));
    assert_eq!(world.seen.slot_states(), 1);
}

#[test]
fn a_message_is_known_for_as_long_as_it_is_in_time_and_forgotten_after_68_slots() {
    let mut world = World::new();
    world.committee = world.registry.add_committee(ids(1..=4), 100);
    let first = Slot(3_210);
    for passed in 0..100 {
        let slot = first.saturating_add(passed);
        world.accept(&world.prepare_at(slot)).unwrap();
        assert_eq!(world.seen.slot_states() as u64, passed.min(68) + 1);
        let oldest = world.prepare_at(first.max(slot.saturating_sub(34))).received_at(world.start(slot));
        assert_eq!(world.refusal(&oldest.forwarded_by(b"other")), Some(Refusal::DuplicatedMessage));
    }
}

#[test]
fn a_late_duty_counts_against_those_of_its_whole_epoch() {
    let mut world = World::new();
    world.committee = world.registry.add_committee(ids(1..=4), 1);
    let (last, now) = (Slot(3_231), Slot(3_265));
    for slot in [Slot(3_200), Slot(3_201), now] {
        world.accept(&world.prepare_at(slot)).unwrap();
    }
    let third = world.prepare_at(last).received_at(world.start(now));
    assert_eq!(world.refusal(&third), Some(Refusal::TooManyDuties));
}

#[test]
fn a_late_message_does_not_make_room_for_a_second_version() {
    let mut world = World::new();
    world.committee = world.registry.add_committee(ids(1..=4), 100);
    let (late, present) = (Slot(3_210), Slot(3_244));
    let first = world.prepare_at(present).forwarded_by(b"a");
    world.accept(&first).unwrap();
    world.accept(&world.prepare_at(late).received_at(first.received_at).forwarded_by(b"b")).unwrap();
    let second = world.prepare_at(present).qbft(|m| m.root = Root::repeat_byte(8)).forwarded_by(b"c");
    assert_eq!(world.refusal(&second), Some(Refusal::DuplicatedMessage));
}

#[test]
fn unused_entries_expire() {
    let mut world = World::new();
    world.accept(&world.consensus(RunnerRole::Aggregator, SLOT, Kind::Prepare)).unwrap();
    world.accept(&world.prepare_at(SLOT.saturating_add(68))).unwrap();
    assert_eq!(world.seen.len(), 2);
    world.accept(&world.prepare_at(SLOT.saturating_add(69))).unwrap();
    assert_eq!(world.seen.len(), 1);
    assert_eq!(world.seen.slot_states(), 2);
}

#[test]
fn slots_to_come_are_forgotten_when_the_clock_is_set_back() {
    let mut world = World::new();
    let ahead = SLOT.saturating_add(15);
    let aggregator = |world: &World, slot| world.consensus(RunnerRole::Aggregator, slot, Kind::Prepare);
    let present = world.judge(&world.prepare_at(SLOT)).unwrap();
    world.seen.commit(&present.update, ahead).unwrap();
    world.accept(&aggregator(&world, ahead)).unwrap();
    assert_eq!(world.refusal(&aggregator(&world, SLOT)), Some(Refusal::SlotAlreadyAdvanced));

    world.accept(&world.prepare_at(SLOT).signed_by(&[4])).unwrap();
    assert_eq!(world.refusal(&aggregator(&world, SLOT)), None);
    assert_eq!(world.refusal(&world.prepare_at(SLOT)), Some(Refusal::DuplicatedMessage));
    assert_eq!(world.seen.recount(), world.seen.slot_states());
}

#[test]
fn the_oldest_message_makes_room() {
    let mut world = World::new();
    world.seen = SeenState::bounded(32, 2);
    let slots = [0, 1, 2].map(|passed| SLOT.saturating_add(passed));
    for slot in slots {
        world.accept(&world.prepare_at(slot)).unwrap();
    }
    let known = Some(Refusal::DuplicatedMessage);
    assert_eq!(slots.map(|slot| world.refusal(&world.prepare_at(slot))), [None, known, known]);
}

#[test]
fn a_crowd_of_forwarders_does_not_make_one_message_id_grow_without_end() {
    let mut world = World::new();
    let decided = world.consensus(RunnerRole::Committee, SLOT, Kind::Commit).full_data(b"value");
    let mut update = world.judge(&decided.signed_by(&[1, 2, 3])).unwrap().update;
    for peer in 0..17_000_u32 {
        update.forwarder = PeerKey::new(&peer.to_le_bytes());
        // Two fingerprints in so many may be the same.
        let _ = world.seen.commit(&update, SLOT);
    }
    assert!((14_000..=1 << 14).contains(&world.seen.slot_states()));
    assert_eq!(world.seen.recount(), world.seen.slot_states());
}

/// A tenth of a node on all subnets, for three epochs: 130,000 validators send selection proofs from five
/// signers each, and 800 committees say ten things a slot, all by way of any of 60 peers.
#[test]
fn all_subnets_of_the_main_network_fit_in_100_mib_and_stay_below_the_bound() {
    let mut world = World::new();
    let proof = world.bundle(RunnerRole::Aggregator, SLOT, Type::SelectionProof);
    let [proof, step] = [proof, world.prepare()].map(|draft| world.judge(&draft).unwrap().update);
    let peers: Vec<_> = (0..60).map(|peer| PeerKey::new(&[peer])).collect();
    let (mut peers, mut sizes) = (peers.iter().cycle(), Vec::new());
    for slot in (3_200..3_296).map(Slot) {
        let epoch = world.rules.network.epoch_of(slot);
        let attests = |number: &u64| (number / 7 + number * epoch.get()) % 32 == slot.get() % 32;
        let proofs = (0..13_000).filter(attests).map(|number| (&proof, number, 5));
        for (model, number, signers) in proofs.chain((13_000..13_080).map(|number| (&step, number, 10))) {
            let mut update = Update { slot, epoch, duty_limit: None, ..model.clone() };
            update.id.0[8..16].copy_from_slice(&number.to_le_bytes());
            for signer in 1..=signers {
                (update.signers, update.forwarder) = (ids(signer..=signer), peers.next().unwrap().clone());
                world.seen.commit(&update, slot).unwrap();
            }
        }
        sizes.push(world.seen.bytes());
    }
    let (messages, bytes) = (world.seen.slot_states(), world.seen.bytes());
    assert!(messages > 180_000 && messages * 10 < SeenState::MAX_SLOT_STATES, "{messages}");
    assert!(bytes <= messages * 40 && bytes * 10 <= 80 << 20, "{bytes}; the rest is the allocator's");
    assert!(bytes <= sizes[72] * 21 / 20, "it is flat: {sizes:?}");
}

#[test]
fn whatever_comes_the_memory_stays_within_its_bound_and_knows_its_size() {
    const BOUND: usize = 60;
    let mut world = World::new();
    world.seen = SeenState::bounded(32, BOUND);
    world.committee = world.registry.add_committee(ids(1..=13), 100);
    let mut number = 1_u64;
    let mut below = |end: u64| {
        number = number.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (number >> 33) % end
    };
    let mut believed = 0;
    for step in 0..4_000_u64 {
        // Slots go on by one in forty messages; messages come for the last few.
        let slot = Slot(SLOT.get() + step / 40 - below(8));
        let kind = [Kind::Prepare, Kind::Commit, Kind::RoundChange][usize::try_from(below(3)).unwrap()];
        let peer = [u8::try_from(below(5)).unwrap()];
        let draft = world.consensus(RunnerRole::Committee, slot, kind).forwarded_by(&peer);
        let draft = if kind == Kind::Commit && below(4) == 0 {
            draft.signed_by(&(1..=9 + below(5)).collect::<Vec<_>>())
        } else {
            draft.signed_by(&[1 + below(13)])
        };
        let at = world.start(Slot(SLOT.get() + step / 40)) + 1_000;
        believed += u32::from(world.accept(&draft.received_at(at)).is_ok());
        assert_eq!(world.seen.recount(), world.seen.slot_states(), "step {step}");
        assert!(world.seen.slot_states() <= BOUND, "step {step}");
    }
    assert!(believed > 1_000, "{believed}");
}
