//! Operators that send too slowly for a quick round, among Go nodes that drop rounds which are long over.

use anyhow::{Result, ensure};

use crate::history;
use crate::injection::Injection;
use crate::invariants::Invariant;
use crate::scenario::{Activation, Choice, Duty, Fault, Incident, Kind, SLOT_MS, Scenario};

/// The rule of the defect that only this check finds.
pub const RULE: &str = "overload";
const SLOT: u64 = 3;

/// How long after the start of its slot an attestation is on the chain, if every message takes `ms` until the history ends.
fn attested_after(ms: u64, noise: u64, options: &[Choice], defects: &[&str]) -> Option<u64> {
    let overload =
        Incident { fault: Fault::Overloaded { ms }, operators: vec![1, 2, 3, 4], ms: 1..14 * SLOT_MS };
    let scenario = Scenario {
        noise,
        options: options.to_vec(),
        duties: vec![Duty { slot: SLOT, validator: 0, kind: Kind::Attestation }],
        incidents: vec![overload],
        ..super::leaders::scenario(4, Activation::Never)
    };
    let history = history::run(&scenario, Injection::of(defects).checking_only(Invariant::NoSlashing));
    history.on_chain.get(&(Kind::Attestation, 0, scenario.slot(SLOT))).map(|ms| ms - SLOT * SLOT_MS)
}

/// A slow attestation is made in time for its source reward, which ends after five slots.
pub fn recovery() -> Result<()> {
    let is_in_time = |ms: Option<u64>| ms.is_some_and(|ms| ms < 5 * SLOT_MS);
    for ms in [600, 1_500, 2_000, 3_000, 3_500] {
        let after = attested_after(ms, 0, &[Choice::Relay], &[]);
        ensure!(is_in_time(after), "with {ms} ms for each message, attested after {after:?} ms");
    }
    // With a duty in every slot the congestion never pauses, so nothing else ends the wait.
    // Waiting is sometimes lucky, by the order of the tasks, so the worst of three orders counts.
    let busy = |ms, defects| {
        let after = |noise| attested_after(ms, noise, &[Choice::SyncCommittee, Choice::Relay], defects);
        (0..3).map(|noise| after(noise).unwrap_or(u64::MAX)).max()
    };
    for ms in [3_000, 4_000] {
        let (leaving, waiting) = (busy(ms, &[]), busy(ms, &["dropped-round-waited-in"]));
        ensure!(leaving < waiting, "with {ms} ms for each message, leaving a dropped round gains nothing");
    }
    Ok(())
}
