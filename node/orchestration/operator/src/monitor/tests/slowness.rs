//! Where exactly a dependency counts as slow.

use duty::FailureReason;
use journal::{Party, Waited};
use types::rules::Timetable;

use crate::monitor::lag::CpuLag;
use crate::monitor::slowness::SlowDependency;

#[test]
fn a_call_is_slow_only_beyond_a_twelfth_of_a_slot() {
    let named = [1_000_000, 1_001_000].map(|micros| {
        let waited = Waited { disk: Some(micros), ..Waited::default() };
        SlowDependency::find_for_failure(
            FailureReason::NotDecided,
            waited,
            CpuLag::default(),
            Timetable::PUBLIC,
        )
    });
    assert_eq!(named, [None, Some(SlowDependency { party: Party::Disk, millis: 1_001 })]);
}
