//! Limits on concurrent ceremonies, and diagnosis of failures caused by overload.
//!
//! An `ssv-dkg` 3.1 operator complains about every deal that it has not seen ten seconds after it got the
//! keys. So a slow machine makes honest operators accuse each other.

use std::collections::BTreeMap;
use std::time::Duration;

use dkg::fault::{Failure, Fault};
use dkg::refusal::Refusal;
use types::OperatorId;

/// Default number of concurrent ceremonies, the same as for an `ssv-dkg` 3.1 initiator.
pub const AT_ONCE: u8 = 20;
/// Max ceremonies in the deal round at once. The others wait before any operator's timer starts, so a slow
/// machine only delays them.
pub(crate) const DEALING_AT_ONCE: usize = 4;
/// Max attempts to generate a new key.
pub(crate) const TRIES: u32 = 3;
/// One in this many concurrent ceremonies may be a retry: overload may have caused the failure.
pub(crate) const CEREMONIES_PER_RETRY: usize = 4;
/// How long `ssv-dkg` 3.1 waits for deals.
const DEAL_TIMEOUT: Duration = Duration::from_secs(10);
/// Errors of `ssv-dkg` 3.1 for an abandoned ceremony.
const GIVEN_UP: [&str; 2] = ["timed out", "instance that I don't have"];

/// Timings of a ceremony's rounds, measured from when the keys were sent.
pub(crate) struct DealTimings {
    /// Time to each operator's deal.
    pub answered: BTreeMap<OperatorId, Duration>,
    /// Time to forwarding the deals.
    pub passed_on: Duration,
    /// Time from `passed_on` to each operator's response.
    pub finished: BTreeMap<OperatorId, Duration>,
    /// Number of faulty operators that the ceremony tolerates: less than a third.
    pub tolerated: usize,
}

impl DealTimings {
    /// Rewrites `failure` to blame the slow operators where complaints are due to late deals.
    pub fn explain(&self, mut failure: Failure) -> Failure {
        let complaint = |(id, fault): &(OperatorId, Fault)| {
            if let Fault::Complaint(about) = fault { Some((*id, about.len())) } else { None }
        };
        let complaints: Vec<_> = failure.faults.iter().filter_map(complaint).collect();
        // A complaint before the timeout means that a deal really was bad.
        let is_early =
            |id| self.passed_on + self.finished.get(id).copied().unwrap_or_default() < DEAL_TIMEOUT;
        if complaints.is_empty() || complaints.iter().any(|(id, _)| is_early(id)) {
            return failure;
        }
        let (after, timeout_s) = (self.passed_on.as_secs(), DEAL_TIMEOUT.as_secs());
        let slow = self.answered.iter().filter(|(_, took)| **took >= DEAL_TIMEOUT / 2);
        let slow = slow.map(|(id, took)| (*id, Fault::Slow(took.as_secs())));
        if self.passed_on >= DEAL_TIMEOUT {
            failure.faults.retain(|(_, fault)| !is_accusation(fault));
            failure.faults.extend(slow);
            failure.was_late = true;
            failure.other = Some(format!(
                "too slow: the deals were forwarded after {after} s, but ssv-dkg waits only {timeout_s} s"
            ));
            return failure;
        }
        // An operator that accuses more than `tolerated` dealers is just behind.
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
        // A very slow dealer leaves the others no time to process the deals.
        if complaints.iter().any(|(id, _)| is_behind(id)) {
            failure.faults.extend(slow);
        }
        if failure.faults.iter().any(|(_, fault)| is_accusation(fault)) {
            failure.was_late = true;
            failure.other = Some(format!(
                "too slow, or a bad deal: ssv-dkg also reports a deal as bad if it has not processed it within {timeout_s} s"
            ));
        }
        failure
    }
}

fn is_accusation(fault: &Fault) -> bool {
    matches!(fault, Fault::Complaint(_) | Fault::BadDeal(_))
}

/// Whether a retry may succeed: the cause can be load, or a brief outage of an operator that `was_there`.
/// Invalid messages are never retried.
pub(crate) fn is_retryable(failure: &Failure, was_there: impl Fn(OperatorId) -> bool) -> bool {
    let is_forgotten = |text: &str| {
        GIVEN_UP.iter().any(|words| text.contains(words)) || text == Refusal::Unknown.to_string()
    };
    let is_sign = |(id, fault): &(OperatorId, Fault)| {
        matches!(fault, Fault::Slow(_) | Fault::Behind | Fault::Failed)
            || matches!(fault, Fault::Silent(_) if was_there(*id))
            || matches!(fault, Fault::Refused(text) if is_forgotten(text))
    };
    let was_late = failure.was_late;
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
            ..Failure::default()
        }
    }

    fn complaint() -> Failure {
        failure(&[(2, Fault::BadDeal(vec![OperatorId(1)])), (1, Fault::Complaint(vec![OperatorId(2)]))])
    }

    /// Each operator answers to the deals within a second.
    fn dealing(answered: [u64; 4], passed_on: u64) -> DealTimings {
        let each = |seconds: [u64; 4]| (1..).map(OperatorId).zip(seconds.map(Duration::from_secs)).collect();
        let passed_on = Duration::from_secs(passed_on);
        DealTimings { answered: each(answered), passed_on, finished: each([1; 4]), tolerated: 1 }
    }

    fn may_be_load(failure: &Failure) -> bool {
        is_retryable(failure, |_| false)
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
        assert!(explained == complaint() && !is_retryable(&explained, |_| true));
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
        assert!(is_retryable(&silent, |id| id.0 == 3) && !is_retryable(&silent, |id| id.0 != 3));
        let refused = |text: &str| may_be_load(&failure(&[(1, Fault::Refused(text.to_owned()))]));
        assert!(refused("operator 1, err: process message: timed out waiting for response"));
        assert!(refused(&Refusal::Unknown.to_string()) && !refused("no"));
    }
}
