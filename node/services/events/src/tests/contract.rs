//! The log follows the registry through crashes, reorganisations and repairs.

use common::time::unix_seconds;
use registry::{Action, Activity, Entry, Finalized, LogPlace, Repair, ValidatorSet};
use types::{Address, OperatorId, PublicKeyBytes, Root};

use super::*;

/// A registry that has read up to block 100, with one registration of one validator in each of these blocks:
/// number and hash.
pub(super) fn activity(blocks: &[(u64, u8)]) -> Activity {
    let entry = |&(block, hash): &(u64, u8)| {
        let operators = [1, 2, 3, 4].map(OperatorId).into();
        let action = Action::ValidatorAdded {
            validator: PublicKeyBytes([2; 48]),
            owner: Address::repeat_byte(0xab),
            operators,
        };
        // Block 1 is years old.
        let time = if block == 1 { 1 } else { unix_seconds() };
        (LogPlace { block, index: 0 }, Arc::new(Entry { block_hash: Root::repeat_byte(hash), time, action }))
    };
    Activity {
        highest_block: 100,
        is_proven: true,
        entries: Arc::new(blocks.iter().map(entry).collect()),
        ..Activity::default()
    }
}

fn report(journal: &Journal, activity: &Activity) {
    journal.log.report_contract(activity, None, &ValidatorSet::empty()).unwrap();
}

/// Ids with the hash cut to its last byte.
fn short(events: &[Event]) -> Vec<&str> {
    events.iter().map(|event| &event.id["31337:0x".len() + 62..]).collect()
}

#[test]
fn what_the_registry_committed_before_a_crash_is_reported_once() {
    let journal = Journal::new();
    report(&journal, &activity(&[(1, 0xa1), (2, 0xa2)]));
    let journal = journal.restarted();
    let later = activity(&[(1, 0xa1), (2, 0xa2), (3, 0xa3)]);
    report(&journal, &later);
    report(&journal, &later);
    assert_eq!(short(&journal.all()), ["a2:0", "a3:0"], "without the distant past");
    let other = Journal::new();
    report(&other, &later);
    assert_eq!(other.ids(), journal.ids());
}

#[test]
fn a_reorganisation_reverts_newest_first_and_final_readers_see_only_the_winner() {
    let journal = Journal::new();
    let (first, second) = (activity(&[(2, 0xa2), (3, 0xa3)]), activity(&[(2, 0xb2)]));
    let (third, mut last) = (activity(&[(2, 0xa2)]), None);
    for branch in [&first, &second, &third, &second] {
        journal.log.report_contract(branch, last.replace(branch), &ValidatorSet::empty()).unwrap();
    }
    let all = [
        "a2:0",
        "a3:0",
        "a3:0:reverted",
        "a2:0:reverted",
        "b2:0",
        "b2:0:reverted",
        "a2:0:restored",
        "a2:0:reverted:2",
        "b2:0:restored",
    ];
    let ours = FilterText {
        types: "validator".into(),
        operators: "9,4".into(),
        owners: "AB".repeat(20),
        ..FilterText::default()
    };
    assert_eq!(short(&journal.matching(&ours)), all);
    assert_eq!(journal.matching(&FilterText { operators: "9".into(), ..ours.clone() }), []);
    assert!(journal.all().iter().all(|event| !event.is_final));

    let final_only = FilterText { final_only: true, ..ours };
    assert_eq!(journal.matching(&final_only), []);
    let finalized = Finalized { block: 3, time: 0 };
    report(&journal, &Activity { finalized: Some(finalized), ..second });
    assert_eq!(journal.matching(&final_only), [], "the execution client's word is not enough");
    journal.log.report_finality(finalized, &[]).unwrap();
    let journal = journal.restarted();
    let winners = journal.matching(&final_only);
    assert_eq!((short(&winners), winners[0].is_final), (vec!["b2:0"], true));
    report(&journal, &Activity { is_proven: false, ..activity(&[]) });
    assert_eq!(journal.matching(&final_only), winners);
    // Whoever acted on a final event must hear that it was wrong.
    report(&journal, &activity(&[]));
    assert_eq!(short(&journal.matching(&final_only)), ["b2:0:reverted:2"]);
}

#[test]
fn a_repaired_hole_is_reported_and_the_distant_past_is_no_news() {
    let journal = Journal::new();
    report(&journal, &activity(&[(5, 0xa5)]));
    let repair = Repair { block: 100, block_hash: Root::ZERO, validators: 1, operators: 0, owners: 1 };
    let repaired = Activity { repair: Some(Arc::new(repair)), ..activity(&[(1, 0xa1), (5, 0xa5)]) };
    report(&journal, &repaired);
    report(&journal, &repaired);
    assert_eq!(journal.kinds(), ["validator.assigned", "registry.repaired"]);
    // A hole that left the state as it was.
    report(&journal, &activity(&[(1, 0xa1), (4, 0xa4), (5, 0xa5)]));
    assert_eq!(journal.kinds()[2..], ["validator.assigned", "registry.repaired"]);
}

#[test]
fn blocks_that_the_registry_does_not_cover_revert_nothing() {
    let journal = Journal::new();
    report(&journal, &Activity { first_block: 40, ..activity(&[(50, 0xa5)]) });
    // Rebuilt, behind a client that is not up to date.
    report(&journal, &Activity { highest_block: 45, ..activity(&[(1, 0xa1)]) });
    report(&journal, &activity(&[(1, 0xa1), (50, 0xa5)]));
    report(&journal, &Activity { first_block: 101, ..activity(&[]) });
    assert_eq!(journal.kinds(), ["validator.assigned"]);
    report(&journal, &Activity { first_block: 150, highest_block: 200, ..activity(&[]) });
    assert!(journal.all()[1].data["because"].as_str().unwrap().ends_with("blocks 101 to 149"));
}

#[test]
fn a_burst_is_committed_in_parts_and_an_empty_block_not_at_all() {
    let (journal, one) = (Journal::new(), activity(&[(2, 2)]));
    let entry = one.entries.values().next().unwrap();
    let entries = (0..300).map(|index| (LogPlace { block: 2, index }, Arc::clone(entry))).collect();
    let (burst, before) = (Activity { entries: Arc::new(entries), ..one }, journal.db.generation().0);
    report(&journal, &burst);
    let commits = journal.db.generation().0 - before;
    assert_eq!(journal.all().len(), 300);
    assert!((3..10).contains(&commits), "{commits}");
    let next =
        Activity { highest_block: 101, finalized: Some(Finalized { block: 9, time: 9 }), ..burst.clone() };
    journal.log.report_contract(&next, Some(&burst), &ValidatorSet::empty()).unwrap();
    assert_eq!(journal.db.generation().0 - before, commits);
}

#[test]
fn an_owner_hears_of_the_operators_that_it_uses_and_of_no_others() {
    let key = PublicKeyBytes([2; 48]);
    let operator = OperatorId(1);
    let committee = vec![registry::Member { operator, share: key }];
    let row = registry::ValidatorRow { key, owner: Address::repeat_byte(0xab), committee, liquidated: false };
    let set = ValidatorSet::empty().with_validators([(key, Arc::new(row))].into_iter().collect());
    let owner = Address::ZERO;
    let fee = "7".parse().unwrap();
    let actions = [
        Action::OperatorFeeDeclared { operator, owner, fee },
        Action::OperatorFeeExecuted { operator, owner, fee },
        Action::OperatorRemoved { operator: OperatorId(2) },
        Action::OperatorRemoved { operator },
    ];
    let mut all = activity(&[(2, 2), (3, 3), (4, 4), (5, 5)]);
    for (entry, action) in Arc::make_mut(&mut all.entries).values_mut().zip(actions) {
        Arc::make_mut(entry).action = action;
    }
    let journal = Journal::new();
    for step in [all, activity(&[])] {
        journal.log.report_contract(&step, None, &set).unwrap();
    }
    let found = journal.matching(&FilterText { owners: "ab".repeat(20), ..FilterText::default() });
    let kinds: Vec<_> = found.iter().map(|event| event.kind.as_str()).collect();
    assert_eq!(kinds[..3], ["operator.fee_declared", "operator.fee_changed", "operator.removed"]);
    assert_eq!(kinds[3..], ["event.reverted"; 3]);
}

#[test]
fn the_events_of_a_replaced_contract_stand_and_those_of_the_new_one_follow() {
    let journal = Journal::new();
    report(&journal, &activity(&[(2, 0xa2), (50, 0xa5)]));
    let before = journal.ids();
    let contract = Address::repeat_byte(2);
    assert!(journal.log.has_events_of_this_network().unwrap() && !journal.log.follows(contract).unwrap());
    journal.log.report_replaced_contract(Address::repeat_byte(1), contract).unwrap();

    let journal = journal.restarted();
    assert!(journal.log.follows(contract).unwrap());
    // Both contracts were in use for a while.
    report(&journal, &Activity { first_block: 30, ..activity(&[(40, 0xb4)]) });
    assert_eq!(journal.ids()[..2], before);
    assert_eq!(journal.kinds()[2..], ["log.gap", "validator.assigned"]);
}
