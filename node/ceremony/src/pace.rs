//! How fast ceremonies are held, and what a failure means when they were held too fast.
//!
//! An operator of `ssv-dkg` complains of every deal that it has not seen ten seconds after it got the keys. So a slow machine
//! makes honest operators accuse each other.

use std::collections::BTreeMap;
use std::time::Duration;

use dkg::fault::{Failure, Fault};
use types::OperatorId;

/// Ceremonies at once unless told otherwise: as many as an initiator of `ssv-dkg` asks of its operators.
pub const AT_ONCE: u8 = 20;
/// How often a ceremony for a new key is tried.
pub(crate) const TRIES: u32 = 3;
/// Of so many ceremonies at once, one may be a repetition: the first try may have failed of the load.
pub(crate) const PER_REPETITION: usize = 4;
/// How long `ssv-dkg` waits for deals.
const PATIENCE: Duration = Duration::from_secs(10);

/// How long a round of deals took, from the moment at which the keys were sent.
pub(crate) struct Dealing {
    /// Until each operator had answered.
    pub answered: BTreeMap<OperatorId, Duration>,
    /// Until all deals were sent on.
    pub passed_on: Duration,
}

impl Dealing {
    /// Complaints about deals that were sent on too late say nothing about their dealers: who was slow is named instead.
    pub fn explain(&self, mut failure: Failure) -> Failure {
        let is_complaint =
            |(_, fault): &(OperatorId, Fault)| matches!(fault, Fault::Complaint(_) | Fault::BadDeal(_));
        if self.passed_on < PATIENCE || !failure.faults.iter().any(is_complaint) {
            return failure;
        }
        failure.faults.retain(|fault| !is_complaint(fault));
        let slow = self.answered.iter().filter(|(_, took)| **took >= PATIENCE / 2);
        failure.faults.extend(slow.map(|(id, took)| (*id, Fault::Slow(took.as_secs()))));
        failure.other = Some(format!(
            "{TOO_SLOW}: the deals were sent on after {} s, and ssv-dkg waits {} s for them",
            self.passed_on.as_secs(),
            PATIENCE.as_secs()
        ));
        failure
    }
}

const TOO_SLOW: &str = "too slow";

/// Whether load can be the cause, so that another try may succeed. Silence alone is no sign of it, and whoever sends what is wrong
/// gets no second chance.
#[must_use]
pub fn may_be_load(failure: &Failure) -> bool {
    let is_sign = |fault: &Fault| {
        matches!(fault, Fault::Complaint(_) | Fault::BadDeal(_) | Fault::Slow(_) | Fault::Failed)
    };
    let faults = || failure.faults.iter().map(|(_, fault)| fault);
    let was_late = failure.other.as_ref().is_some_and(|why| why.starts_with(TOO_SLOW));
    (was_late || faults().any(is_sign))
        && faults().all(|fault| is_sign(fault) || matches!(fault, Fault::Silent(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(faults: &[(u64, Fault)]) -> Failure {
        Failure {
            faults: faults.iter().map(|(id, fault)| (OperatorId(*id), fault.clone())).collect(),
            other: None,
        }
    }

    fn complaint() -> Failure {
        failure(&[(2, Fault::BadDeal(vec![OperatorId(1)])), (1, Fault::Complaint(vec![OperatorId(2)]))])
    }

    fn dealing(answered: [u64; 4], passed_on: u64) -> Dealing {
        let answered = (1..).map(OperatorId).zip(answered.map(Duration::from_secs)).collect();
        Dealing { answered, passed_on: Duration::from_secs(passed_on) }
    }

    #[test]
    fn complaints_about_late_deals_name_who_was_slow() {
        let late = "too slow: the deals were sent on after 27 s, and ssv-dkg waits 10 s for them";
        let explained = dealing([1, 0, 27, 4], 27).explain(complaint());
        assert_eq!(explained.to_string(), format!("operator 3 took 27 s to deal; {late}"));
        let own = dealing([1, 0, 1, 1], 27).explain(complaint());
        assert_eq!(own.to_string(), late);
        assert!(may_be_load(&explained) && may_be_load(&own));
        assert_eq!(dealing([1, 0, 9, 4], 9).explain(complaint()), complaint());
    }

    #[test]
    fn lateness_excuses_nothing_but_complaints() {
        let forged = (OperatorId(4), Fault::Signature);
        let mut both = complaint();
        both.faults.push(forged.clone());
        let explained = dealing([1, 0, 27, 4], 27).explain(both);
        assert!(explained.faults.contains(&forged) && !may_be_load(&explained));
        let alone = failure(&[(4, Fault::Signature)]);
        assert_eq!(dealing([1, 0, 27, 4], 27).explain(alone.clone()), alone);
    }

    #[test]
    fn silence_and_refusals_are_not_taken_for_load() {
        let silent = (3, Fault::Silent("no answer".to_owned()));
        assert!(may_be_load(&complaint()) && may_be_load(&failure(&[(1, Fault::Failed), silent.clone()])));
        assert!(!may_be_load(&failure(&[silent])));
        assert!(!may_be_load(&failure(&[(1, Fault::Refused("no".to_owned()))])));
    }
}
