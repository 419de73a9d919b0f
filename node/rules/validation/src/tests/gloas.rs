//! Slots of the beacon chain's fork Gloas, under Alan and under Boole: each rule that differs there, just
//! inside and just outside.

use types::{
    List, PartialSignatureMessage, PartialSignatureType as Type, QbftMessageType as Kind, Root, Round,
    RunnerRole, Slot,
};

use super::page;
use super::world::*;
use crate::{DutyKnowledge, Refusal};

use RunnerRole::{PayloadAttester, Proposer, ProposerPreferences};

/// A slot of Gloas in each SSV fork, in the midst of an epoch.
const ALAN_SLOT: Slot = Slot(GLOAS.get() + 5);
const BOOLE_SLOT: Slot = Slot(FORK.get() + 5);
const SLOTS: [Slot; 2] = [ALAN_SLOT, BOOLE_SLOT];

/// The one validator has every duty in these slots and in those after them.
fn world() -> World {
    let mut world = World::gloas();
    for slot in SLOTS.into_iter().flat_map(|slot| (0..70).map(move |ahead| Slot(slot.get() + ahead))) {
        world.duties.proposals.insert(slot, DutyKnowledge::Yes);
        world.duties.payload_votes.insert(slot, DutyKnowledge::Yes);
    }
    world.duties.exits = 1;
    world
}

/// A bundle whose entries sign these roots.
fn roots(world: &World, slot: Slot, kind: Type, roots: &[u8]) -> Draft {
    world.bundle(ProposerPreferences, slot, kind).partial(|bundle| {
        let entry = bundle.messages[0];
        let of = |byte: &u8| PartialSignatureMessage { signing_root: Root::repeat_byte(*byte), ..entry };
        bundle.messages = List::collect(roots.iter().map(of)).unwrap();
    })
}

#[test]
fn rule_3_bundles_are_as_large_as_booles() {
    let mut world = world();
    world.committee = world.registry.add_committee(ids(1..=4), 3_000);
    for slot in SLOTS {
        let of = |count| {
            let draft = world.bundle(RunnerRole::Committee, slot, Type::PostConsensus);
            world.refusal(&draft.of_validators(0..count))
        };
        assert_eq!(of(3_512), None);
        assert_eq!(of(3_513), Some(Refusal::TooManyPartialSignatures));
        assert_eq!(of(5_048), Some(Refusal::TooManyPartialSignatures));
    }
}

#[test]
fn rule_20_roles_of_the_slot() {
    let mut world = world();
    let before = Slot(GLOAS.get() - 1);
    world.duties.proposals.insert(before, DutyKnowledge::Yes);
    for (role, kind) in
        [(PayloadAttester, Type::PayloadAttestation), (ProposerPreferences, Type::ProposerPreferences)]
    {
        assert_eq!(world.refusal(&world.bundle(role, before, kind)), Some(Refusal::InvalidRole));
        for slot in SLOTS {
            assert_eq!(world.refusal(&world.bundle(role, slot, kind)), None, "{role}");
        }
    }
    let registration = |slot| {
        let draft = world.bundle(RunnerRole::ValidatorRegistration, slot, Type::ValidatorRegistration);
        world.refusal(&draft)
    };
    assert_eq!(registration(before), None);
    for slot in SLOTS {
        assert_eq!(registration(slot), Some(Refusal::InvalidRole));
        let ninth = world.bundle(RunnerRole::Other(9), slot, Type::PostConsensus);
        assert_eq!(world.refusal(&ninth), Some(Refusal::InvalidRole));
    }
}

#[test]
fn rules_38_and_39_consensus_of_each_role() {
    let world = world();
    for slot in SLOTS {
        for role in [RunnerRole::VoluntaryExit, PayloadAttester, ProposerPreferences] {
            let prepare = world.consensus(role, slot, Kind::Prepare);
            assert_eq!(world.refusal(&prepare), Some(Refusal::UnexpectedConsensus), "{role}");
        }
        // Two rounds, whatever the clock says.
        let round = |round| {
            let draft = world.consensus(Proposer, slot, Kind::Prepare).qbft(|m| m.round = Round(round));
            world.refusal(&draft.received_at(world.start(slot)))
        };
        assert_eq!([round(2), round(3)], [None, Some(Refusal::RoundTooHigh)]);
    }
}

#[test]
fn rule_50_the_clock_counts_from_the_first_round() {
    let world = world();
    for slot in SLOTS {
        let at = |millis, round| {
            let draft = world.prepare_at(slot).qbft(|m| m.round = Round(round));
            world.refusal(&draft.received_at(world.start(slot) + millis))
        };
        for (millis, highest) in [(0, 2), (4_999, 2), (5_000, 3), (17_000, 9), (19_000, 10)] {
            assert_eq!(at(millis, highest), None, "{millis}");
            assert_eq!(at(millis, highest + 1), Some(Refusal::EstimatedRoundTooFar), "{millis}");
        }
    }
}

#[test]
fn rules_61_and_62_kinds_of_each_role() {
    let world = world();
    for (slot, of_ssv) in [(ALAN_SLOT, [2, 3]), (BOOLE_SLOT, [6, 6])] {
        let table: [(RunnerRole, &[u64]); 5] = [
            (RunnerRole::Committee, &[0]),
            (Proposer, &[0, 1]),
            (RunnerRole::VoluntaryExit, &[5]),
            (PayloadAttester, &[7]),
            (ProposerPreferences, &[8, 9]),
        ];
        for (role, allowed) in table {
            for number in 0..=10 {
                let exists = [0, 1, 5, 7, 8, 9].contains(&number) || of_ssv.contains(&number);
                let expected = match number {
                    _ if allowed.contains(&number) => None,
                    _ if exists => Some(Refusal::PartialSignatureTypeRoleMismatch),
                    _ => Some(Refusal::InvalidPartialSignatureType),
                };
                let draft = world.bundle(role, slot, Type::from_number(number));
                assert_eq!(world.refusal(&draft), expected, "{role} {number}");
            }
        }
    }
}

#[test]
fn rules_59_60_and_63_of_the_new_roles() {
    let world = world();
    for slot in SLOTS {
        for (role, kind) in [
            (PayloadAttester, Type::PayloadAttestation),
            (ProposerPreferences, Type::ProposerPreferences),
            (ProposerPreferences, Type::BuilderRequestAuth),
        ] {
            let bundle = || world.bundle(role, slot, kind);
            let two = bundle().signed_by(&[1, 2]);
            assert_eq!(world.refusal(&two), Some(Refusal::PartialSignatureOneSigner));
            let with_data = bundle().with(|draft| draft.full_data = vec![1]);
            assert_eq!(world.refusal(&with_data), Some(Refusal::FullDataNotInConsensus));
            let empty = bundle().of_validators([]);
            assert_eq!(world.refusal(&empty), Some(Refusal::NoPartialSignatures));
        }
    }
}

#[test]
fn rule_75_entries_of_one_validator() {
    let world = world();
    for slot in SLOTS {
        let table = [
            (Proposer, Type::PostConsensus, 2),
            (Proposer, Type::Randao, 1),
            (RunnerRole::VoluntaryExit, Type::VoluntaryExit, 1),
            (PayloadAttester, Type::PayloadAttestation, 1),
            (ProposerPreferences, Type::ProposerPreferences, 1),
            (ProposerPreferences, Type::BuilderRequestAuth, 8),
        ];
        for (role, kind, most) in table {
            let of = |count| world.bundle(role, slot, kind).of_validators(vec![INDEX.get(); count]);
            assert_eq!(world.refusal(&of(most)), None, "{role} {kind:?}");
            let more = of(most + 1);
            assert_eq!(world.refusal(&more), Some(Refusal::TooManyPartialSignatures), "{role} {kind:?}");
            // Before whatever would only be ignored.
            let late = more.received_at(world.start(slot) + 600_000);
            assert_eq!(world.refusal(&late), Some(Refusal::TooManyPartialSignatures));
        }
    }
    let before = world.bundle(Proposer, Slot(GLOAS.get() - 1), Type::PostConsensus);
    let before = before.of_validators([INDEX.get(); 2]);
    assert_eq!(world.refusal(&before), Some(Refusal::NoDuty), "the old order: duties first");
}

#[test]
fn rules_64_and_65_entries_agree_first_and_are_known_then() {
    let world = world();
    for slot in SLOTS {
        let of = |indices: [u64; 2]| {
            let draft = world.bundle(Proposer, slot, Type::PostConsensus);
            world.refusal(&draft.of_validators(indices))
        };
        assert_eq!(of([INDEX.get(); 2]), None);
        assert_eq!(of([INDEX.get(), 6]), Some(Refusal::InconsistentValidators));
        assert_eq!(of([6, 6]), Some(Refusal::ValidatorIndexMismatch));
        let foreign = world.bundle(PayloadAttester, slot, Type::PayloadAttestation).signed_by(&[2]);
        assert_eq!(world.refusal(&foreign), Some(Refusal::InconsistentSigners));
    }
}

#[test]
fn rule_66_preferences_come_in_any_order() {
    for slot in SLOTS {
        let mut world = world();
        let later = Slot(slot.get() + 1);
        let at = world.start(later);
        let vote = |world: &World, slot| {
            world.bundle(PayloadAttester, slot, Type::PayloadAttestation).received_at(at)
        };
        world.accept(&vote(&world, later)).unwrap();
        assert_eq!(world.refusal(&vote(&world, slot)), Some(Refusal::SlotAlreadyAdvanced));
        let wish = |world: &World, slot| roots(world, slot, Type::ProposerPreferences, &[1]).received_at(at);
        world.accept(&wish(&world, later)).unwrap();
        assert_eq!(world.accept(&wish(&world, slot)), Ok(()));
    }
}

#[test]
fn rule_67_who_has_no_duty_is_ignored_once_that_is_known() {
    for slot in SLOTS {
        for (knowledge, expected) in [
            (DutyKnowledge::Yes, None),
            (DutyKnowledge::NotFetched, None),
            (DutyKnowledge::No, Some(Refusal::NoDuty)),
        ] {
            let mut world = world();
            world.duties.proposals.insert(slot, knowledge);
            world.duties.payload_votes.insert(slot, knowledge);
            let vote = world.bundle(PayloadAttester, slot, Type::PayloadAttestation);
            assert_eq!(world.refusal(&vote), expected);
            assert_eq!(world.refusal(&roots(&world, slot, Type::ProposerPreferences, &[1])), expected);
        }
    }
}

#[test]
fn rule_68_how_often_a_signer_speaks_of_a_slot() {
    for slot in SLOTS {
        let mut world = world();
        let again = Some(Refusal::InvalidPartialSignatureTypeCount);
        let vote = world.bundle(PayloadAttester, slot, Type::PayloadAttestation);
        world.accept(&vote).unwrap();
        assert_eq!(world.refusal(&vote), again);
        assert_eq!(world.refusal(&vote.forwarded_by(b"another")), again, "whoever forwards it");

        let preferences = |world: &World, root| roots(world, slot, Type::ProposerPreferences, &[root]);
        for root in 1..=4 {
            assert_eq!(world.accept(&preferences(&world, root)), Ok(()), "{root}");
            assert_eq!(world.refusal(&preferences(&world, root)), again, "the same again");
        }
        assert_eq!(world.refusal(&preferences(&world, 5)), again, "a fifth root");

        let leave = |world: &World, of: &[u8]| roots(world, slot, Type::BuilderRequestAuth, of);
        assert_eq!(world.accept(&leave(&world, &[1, 2, 3, 3])), Ok(()), "another kind has roots of its own");
        assert_eq!(world.refusal(&leave(&world, &[3, 1])), Some(Refusal::KnownAuthorisations));
        assert_eq!(world.refusal(&leave(&world, &[4, 5, 6, 7, 8, 9])), again);
        assert_eq!(world.accept(&leave(&world, &[1, 4, 5, 6, 7, 8])), Ok(()));
        assert_eq!(world.refusal(&leave(&world, &[9])), again);
    }
}

#[test]
fn rules_69_and_70_when_a_message_is_of_use() {
    let world = world();
    for slot in SLOTS {
        let start = |slot| world.start(slot);
        let epoch_before = Slot(slot.get() - 5 - 32);
        let vote = world.bundle(PayloadAttester, slot, Type::PayloadAttestation);
        let wish = world.bundle(ProposerPreferences, slot, Type::ProposerPreferences);
        let windows = [
            (world.prepare_at(slot), start(slot) - 1_050, start(slot) + 411_050),
            (vote, start(slot) - 1_050, start(slot) + 39_050),
            (wish, start(epoch_before) - 1_050, start(slot) + 27_050),
        ];
        for (draft, earliest, latest) in windows {
            let at = |millis| world.refusal(&draft.clone().received_at(millis));
            assert_eq!([at(earliest), at(latest)], [None, None]);
            assert_eq!(at(earliest - 1), Some(Refusal::EarlySlot));
            assert_eq!(at(latest + 1), Some(Refusal::LateSlot));
        }
    }
}

#[test]
fn rule_70_registrations_end_an_epoch_after_the_fork() {
    let world = world();
    let before = Slot(GLOAS.get() - 1);
    let registration = world.bundle(RunnerRole::ValidatorRegistration, before, Type::ValidatorRegistration);
    let at = |slot| world.refusal(&registration.clone().received_at(world.start(slot)));
    let last = Slot(GLOAS.get() + 31);
    assert_eq!([at(last), at(Slot(last.get() + 1))], [None, Some(Refusal::LateSlot)]);
}

#[test]
fn rule_71_duties_in_an_epoch() {
    for slot in SLOTS {
        let mut world = world();
        let vote = |world: &World, ahead| {
            world.bundle(PayloadAttester, Slot(slot.get() + ahead), Type::PayloadAttestation)
        };
        assert_eq!(world.accept(&vote(&world, 0)), Ok(()));
        assert_eq!(world.accept(&vote(&world, 1)), Ok(()));
        assert_eq!(world.refusal(&vote(&world, 2)), Some(Refusal::TooManyDuties));
        assert_eq!(world.refusal(&vote(&world, 32)), None, "another epoch");
        // Every slot of two epochs may be a proposal, and all of them are remembered.
        let now = world.start(slot);
        let wish = |world: &World, ahead| {
            let slot = Slot(slot.get() + ahead);
            roots(world, slot, Type::ProposerPreferences, &[1]).received_at(now)
        };
        for ahead in 0..59 {
            assert_eq!(world.accept(&wish(&world, ahead)), Ok(()), "{ahead}");
        }
        for ahead in 0..59 {
            let again = Some(Refusal::InvalidPartialSignatureTypeCount);
            assert_eq!(world.refusal(&wish(&world, ahead)), again, "{ahead}");
        }
    }
}

#[test]
fn rule_72_bundles_of_an_aggregator_committee() {
    let mut world = world();
    let of = |world: &World, indices: Vec<u64>| {
        let draft = world.bundle(RunnerRole::AggregatorCommittee, BOOLE_SLOT, Type::PostConsensus);
        world.refusal(&draft.of_validators(indices))
    };
    world.committee = world.registry.add_committee(ids(1..=4), 2);
    assert_eq!(of(&world, vec![0, 0, 0, 0, 0, 1, 1, 1, 1, 1]), None);
    assert_eq!(of(&world, (0..11).collect()), Some(Refusal::TooManyPartialSignatures));
    assert_eq!(of(&world, vec![0; 6]), Some(Refusal::SextupleValidatorIndex));
    world.committee = world.registry.add_committee(ids(1..=4), 600);
    let many = |count: u64| (0..count).map(|place| place % 600).collect();
    assert_eq!(of(&world, many(2_648)), None);
    assert_eq!(of(&world, many(2_649)), Some(Refusal::TooManyPartialSignatures));
}

#[test]
fn the_slot_of_the_message_decides_and_not_the_clock() {
    let mut world = world();
    let last = Slot(GLOAS.get() - 1);
    // Received after the fork, about the slot before it: the old estimate of the round.
    let old = world.prepare_at(last).qbft(|m| m.round = Round(8)).received_at(world.start(last) + 12_500);
    assert_eq!(world.refusal(&old), None);
    let new = world.prepare_at(GLOAS).qbft(|m| m.round = Round(8)).received_at(world.start(GLOAS) + 12_500);
    assert_eq!(world.refusal(&new), Some(Refusal::EstimatedRoundTooFar));
    // Preferences for the first proposals of Gloas come before it.
    world.duties.proposals.insert(GLOAS, DutyKnowledge::NotFetched);
    let first = roots(&world, GLOAS, Type::ProposerPreferences, &[1]);
    assert_eq!(world.refusal(&first.received_at(world.start(last))), None);
}

/// The rules whose content Gloas changes, each with the test that has its number.
#[test]
fn no_rule_of_gloas_is_without_a_test() {
    let tested = [3, 20, 38, 50, 57, 61, 62, 65, 66, 67, 68, 69, 70, 71, 75];
    let mut changed: Vec<u8> = page::rules()
        .into_iter()
        .filter(|(rule, _)| rule.gloas.is_some())
        .map(|(rule, _)| rule.number)
        .collect();
    changed.dedup();
    assert_eq!(changed, tested);
}
