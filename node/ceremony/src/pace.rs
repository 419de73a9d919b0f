//! How fast ceremonies are held, and what a failure means when they were held too fast.
//!
//! An operator of `ssv-dkg` complains of every deal that it has not seen ten seconds after it got the keys. So a slow machine
//! makes honest operators accuse each other.

use std::collections::BTreeMap;
use std::time::Duration;

use dkg::fault::{Failure, Fault};
use dkg::refusal::Refusal;
use types::OperatorId;

/// Ceremonies at once unless told otherwise: as many as an initiator of `ssv-dkg` asks of its operators.
pub const AT_ONCE: u8 = 20;
/// Ceremonies whose operators deal at once. The others wait where no operator's clock runs yet, so a slow machine slows them all down.
pub(crate) const DEALING_AT_ONCE: usize = 4;
/// How often a ceremony for a new key is tried.
pub(crate) const TRIES: u32 = 3;
/// Of so many ceremonies at once, one may be a repetition: the first try may have failed of the load.
pub(crate) const PER_REPETITION: usize = 4;
/// How long `ssv-dkg` waits for deals.
const PATIENCE: Duration = Duration::from_secs(10);
/// What `ssv-dkg` says when it has given a ceremony up.
const GIVEN_UP: [&str; 2] = ["timed out", "instance that I don't have"];
const TOO_SLOW: &str = "too slow";

/// How long the rounds of a ceremony took, from the moment at which the keys were sent.
pub(crate) struct Dealing {
    /// Until each operator had dealt.
    pub answered: BTreeMap<OperatorId, Duration>,
    /// Until all deals were sent on.
    pub passed_on: Duration,
    /// From then on, until each operator had answered to them.
    pub finished: BTreeMap<OperatorId, Duration>,
    /// How many bad operators a ceremony of this size is made to bear: less than a third.
    pub tolerated: usize,
}

impl Dealing {
    /// Complaints about deals that were late say nothing about their dealers: who was slow is named instead.
    pub fn explain(&self, mut failure: Failure) -> Failure {
        let complaint = |(id, fault): &(OperatorId, Fault)| {
            if let Fault::Complaint(about) = fault { Some((*id, about.len())) } else { None }
        };
        let complaints: Vec<_> = failure.faults.iter().filter_map(complaint).collect();
        // Nobody's time can have run out by then: it has read a deal and found it bad.
        let is_early = |id| self.passed_on + self.finished.get(id).copied().unwrap_or_default() < PATIENCE;
        if complaints.is_empty() || complaints.iter().any(|(id, _)| is_early(id)) {
            return failure;
        }
        let (after, patience) = (self.passed_on.as_secs(), PATIENCE.as_secs());
        let slow = self.answered.iter().filter(|(_, took)| **took >= PATIENCE / 2);
        let slow = slow.map(|(id, took)| (*id, Fault::Slow(took.as_secs())));
        if self.passed_on >= PATIENCE {
            failure.faults.retain(|(_, fault)| !is_accusation(fault));
            failure.faults.extend(slow);
            failure.other = Some(format!(
                "{TOO_SLOW}: the deals were forwarded after {after} s, but ssv-dkg waits only {patience} s"
            ));
            return failure;
        }
        // Whoever accuses more dealers than can be bad has not read their deals.
        let is_behind =
            |id: &OperatorId| complaints.iter().any(|(by, about)| by == id && *about > self.tolerated);
        failure.faults.retain_mut(|(id, fault)| {
            if matches!(fault, Fault::Complaint(_)) && is_behind(id) {
                *fault = Fault::Behind;
            }
            let Fault::BadDeal(by) = fault else { return true };
            by.retain(|by| !is_behind(by));
            !by.is_empty()
        });
        // A dealer that uses up nearly all the time leaves the others none for reading.
        if complaints.iter().any(|(id, _)| is_behind(id)) {
            failure.faults.extend(slow);
        }
        if failure.faults.iter().any(|(_, fault)| is_accusation(fault)) {
            failure.other = Some(format!(
                "{TOO_SLOW}, or a bad deal: ssv-dkg also reports a deal as bad if it has not processed it within {patience} s"
            ));
        }
        failure
    }
}

fn is_accusation(fault: &Fault) -> bool {
    matches!(fault, Fault::Complaint(_) | Fault::BadDeal(_))
}

/// Whether another try may succeed: load can be the cause, or an operator that `was_there` is gone for a moment. Whoever sends what
/// is wrong gets no second chance.
pub(crate) fn may_pass(failure: &Failure, was_there: impl Fn(OperatorId) -> bool) -> bool {
    let is_forgotten = |text: &str| {
        GIVEN_UP.iter().any(|words| text.contains(words)) || text == Refusal::Unknown.to_string()
    };
    let is_sign = |(id, fault): &(OperatorId, Fault)| {
        matches!(fault, Fault::Slow(_) | Fault::Behind | Fault::Failed)
            || matches!(fault, Fault::Silent(_) if was_there(*id))
            || matches!(fault, Fault::Refused(text) if is_forgotten(text))
    };
    let was_late = failure.other.as_ref().is_some_and(|why| why.starts_with(TOO_SLOW));
    let is_harmless = |fault: &Fault| matches!(fault, Fault::Silent(_)) || (was_late && is_accusation(fault));
    (was_late || failure.faults.iter().any(is_sign))
        && failure.faults.iter().all(|named| is_sign(named) || is_harmless(&named.1))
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

    /// Each operator answers to the deals within a second.
    fn dealing(answered: [u64; 4], passed_on: u64) -> Dealing {
        let each = |seconds: [u64; 4]| (1..).map(OperatorId).zip(seconds.map(Duration::from_secs)).collect();
        let passed_on = Duration::from_secs(passed_on);
        Dealing { answered: each(answered), passed_on, finished: each([1; 4]), tolerated: 1 }
    }

    fn may_be_load(failure: &Failure) -> bool {
        may_pass(failure, |_| false)
    }

    #[test]
    fn complaints_about_late_deals_name_who_was_slow() {
        let late = "too slow: the deals were forwarded after 27 s, but ssv-dkg waits only 10 s";
        let explained = dealing([1, 0, 27, 4], 27).explain(complaint());
        assert_eq!(explained.to_string(), format!("operator 3 took 27 s to send its deals; {late}"));
        let own = dealing([1, 0, 1, 1], 27).explain(complaint());
        assert_eq!(own.to_string(), late);
        assert!(may_be_load(&explained) && may_be_load(&own));
    }

    #[test]
    fn a_complaint_before_any_time_ran_out_is_misconduct() {
        let explained = dealing([1, 0, 8, 4], 8).explain(complaint());
        assert!(explained == complaint() && !may_pass(&explained, |_| true));
    }

    #[test]
    fn deals_that_were_sent_on_in_time_can_be_read_too_late() {
        let ids = |ids: &[u64]| ids.iter().copied().map(OperatorId).collect::<Vec<_>>();
        let of_two = [
            (2, Fault::BadDeal(ids(&[1]))),
            (3, Fault::BadDeal(ids(&[1]))),
            (1, Fault::Complaint(ids(&[2, 3]))),
        ];
        let behind = dealing([1, 0, 9, 4], 9).explain(failure(&of_two));
        assert_eq!(
            behind.to_string(),
            "operator 1 was too slow to process the deals; operator 3 took 9 s to send its deals"
        );
        let of_one = dealing([1, 0, 9, 4], 9).explain(complaint());
        assert!(
            of_one.faults == complaint().faults && of_one.to_string().contains("too slow, or a bad deal")
        );
        assert!(may_be_load(&behind) && may_be_load(&of_one));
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
    fn silence_passes_only_where_the_operator_was_there_and_a_refusal_only_where_it_forgot() {
        let silent = (3, Fault::Silent("no answer".to_owned()));
        assert!(may_be_load(&failure(&[(1, Fault::Failed), silent.clone()])));
        let silent = failure(&[silent]);
        assert!(may_pass(&silent, |id| id.0 == 3) && !may_pass(&silent, |id| id.0 != 3));
        let refused = |text: &str| may_be_load(&failure(&[(1, Fault::Refused(text.to_owned()))]));
        assert!(refused("operator 1, err: process message: timed out waiting for response"));
        assert!(refused(&Refusal::Unknown.to_string()) && !refused("no"));
    }
}
