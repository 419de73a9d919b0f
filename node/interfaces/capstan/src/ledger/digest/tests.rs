//! Sums and lists.

use super::super::samples::{failed, proposed, scheduled, submitted};
use super::*;
use journal::{DutyRole, Selection};
use types::{BeaconRole, ValidatorIndex};

fn records() -> Vec<DutyRecord> {
    let mut idle = scheduled(9, BeaconRole::Aggregator);
    idle.outcome = Outcome::NotSelected;
    let mut warned = submitted(8);
    warned.warnings = vec!["wrong_head".to_owned()];
    vec![
        submitted(6),
        failed(proposed(7), FailureReason::NotDecided),
        failed(proposed(8), FailureReason::NotDecided),
        failed(scheduled(8, BeaconRole::SyncCommittee), FailureReason::NeverStarted),
        warned,
        idle,
        scheduled(10, BeaconRole::Attester),
    ]
}

const ALL: Listing = Listing { failed: false, warned: false, limit: 40 };

fn digest(selection: &Selection, listing: Listing) -> Digest {
    let mut builder = DigestBuilder::new(listing);
    records().into_iter().filter(|record| selection.admits(record)).for_each(|record| builder.add(record));
    builder.finish((Slot(30), Slot(40)), "the journal in data".to_owned())
}

#[test]
fn the_sums_balance_and_the_most_frequent_reason_comes_first() {
    let digest = digest(&Selection::default(), ALL);
    assert_eq!(digest.scheduled, digest.submitted + digest.failed + digest.running);
    assert_eq!((digest.scheduled, digest.submitted, digest.failed), (6, 2, 3));
    assert_eq!((digest.running, digest.not_selected, digest.included), (1, 1, 0));
    let names: Vec<_> = digest.reasons.iter().map(|row| (row.name.as_str(), row.count)).collect();
    assert_eq!(names, [("not_decided", 2), ("never_started", 1)]);
    assert_eq!(digest.warnings[0].name, "wrong_head");
    let text = digest.to_string();
    assert!(
        text.starts_with(
            "slots 30 to 40, from the journal in data\n6 duties: 2 submitted, 3 failed, 1 running\n"
        ),
        "{text}"
    );
    assert!(text.contains("       2  not_decided: There was a proposal"), "{text}");
    assert!(text.contains("40    attester        6          submitted     0.945 s  0.960 s\n"), "{text}");
}

#[test]
fn filters_choose_what_is_summed_and_what_is_listed() {
    let failed = digest(&Selection::default(), Listing { failed: true, limit: 2, ..ALL });
    assert_eq!((failed.duties.len(), failed.left_out, failed.submitted), (2, 1, 2));
    assert!(failed.to_string().contains("1 older duties are not shown"));
    let warned = digest(&Selection::default(), Listing { warned: true, ..ALL });
    assert_eq!(warned.duties.len(), 1);
    let attester = Selection { roles: [DutyRole::Attester].into(), ..Selection::default() };
    let one = digest(&Selection { indices: [ValidatorIndex(8)].into(), ..attester }, ALL);
    assert_eq!((one.scheduled, one.failed), (2, 1));
    let key = format!("0x{}", "07".repeat(48)).parse().unwrap();
    assert_eq!(digest(&Selection { keys: [key].into(), ..Selection::default() }, ALL).scheduled, 6);
}

#[test]
fn only_the_latest_records_are_held_in_whichever_order_slots_come() {
    let mut builder = DigestBuilder::new(Listing { limit: 2, ..ALL });
    for slot in [5, 6, 3, 4, 1, 2] {
        builder.add(DutyRecord { slot: Slot(slot), ..submitted(6) });
        assert!(builder.listed.len() <= 2);
    }
    let digest = builder.finish((Slot(1), Slot(6)), String::new());
    assert!(digest.duties.iter().map(|record| record.slot.get()).eq([5, 6]));
    assert_eq!((digest.submitted, digest.left_out), (6, 4));
}
