//! A runway that is about to fall is reported once for each cause.

use types::{Address, OperatorId};

use super::schemas::schema_problem;
use super::*;
use crate::sources::{ClusterOutlook, FeeRaise};

/// A cluster that is paid for 32,000 ether-days.
fn weighing(charged: u64, expected: Option<u64>) -> ClusterOutlook {
    ClusterOutlook {
        operators: [1, 2, 3, 4].map(OperatorId).into(),
        effective_balance: Some(charged),
        expected_effective_balance: expected,
        contract_runway_days: Some(32_000 / charged),
        runway_days: Some(32_000 / charged.max(expected.unwrap_or(0))),
        ..ClusterOutlook::default()
    }
}

fn told(journal: &Journal, field: &str) -> Vec<u64> {
    journal.all().iter().map(|event| event.data[field].as_u64().unwrap()).collect()
}

#[test]
fn a_runway_that_is_an_upper_bound_says_so_and_older_events_still_fit() {
    let journal = Journal::new();
    journal
        .log
        .report_outlooks(&[ClusterOutlook { is_upper_bound: true, ..weighing(100, Some(2_000)) }])
        .unwrap();
    let low = crate::sources::ClusterRunway {
        owner: Address::ZERO,
        operators: vec![],
        days: Some(3),
        is_upper_bound: true,
    };
    journal.log.report_runways(vec![low]).unwrap();
    let mut events = journal.all();
    for event in &mut events {
        assert_eq!(event.data.as_object_mut().unwrap().remove("is_upper_bound"), Some(true.into()));
    }
    assert_eq!((events.len(), super::schemas::schema_problem(&events).as_str()), (2, ""));
}

#[test]
fn a_coming_balance_is_reported_in_steps_and_not_again_after_a_restart() {
    let mut journal = Journal::new();
    for (charged, expected) in [
        (100, Some(100)),
        (100, Some(105)),
        (100, Some(106)),
        (100, None),
        (100, Some(111)),
        (100, Some(2_000)),
        (100, Some(2_001)),
        (2_001, Some(2_001)),
        (100, Some(100)),
        (100, Some(200)),
    ] {
        journal.log.report_outlooks(&[weighing(charged, expected)]).unwrap();
        journal = journal.restarted();
    }
    assert_eq!(told(&journal, "expected_effective_balance"), [106, 2_000, 200]);
    assert_eq!(told(&journal, "runway_days"), [301, 16, 160]);
    assert_eq!(schema_problem(&journal.all()), "");
}

#[test]
fn a_balance_that_costs_nothing_more_is_not_reported() {
    let journal = Journal::new();
    let by_count = ClusterOutlook { runway_days: Some(320), ..weighing(100, Some(2_000)) };
    journal.log.report_outlooks(&[by_count]).unwrap();
    assert!(journal.all().is_empty());
}

#[test]
fn each_declared_increase_is_reported_once() {
    let journal = Journal::new();
    for raises in [&[(2, 7)][..], &[], &[(2, 7)], &[(2, 7), (3, 7)], &[(2, 8), (3, 7)]] {
        let raise =
            |&(id, fee): &(u64, u64)| FeeRaise { operator: OperatorId(id), fee: fee.to_string(), until: 9 };
        let outlook = ClusterOutlook {
            raises: raises.iter().map(raise).collect(),
            runway_days_at_declared_fees: raises.first().map(|_| 300),
            ..weighing(100, None)
        };
        journal.log.report_outlooks(&[outlook]).unwrap();
    }
    assert_eq!((told(&journal, "operator"), told(&journal, "runway_days")), (vec![2, 3, 2], vec![300; 3]));
    assert_eq!(journal.all()[0].data["cause"], "declared_fee");
}
