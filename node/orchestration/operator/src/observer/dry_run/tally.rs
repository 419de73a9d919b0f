//! The results of a dry run.
//!
//! **Bound**: roles, outcomes, reasons and request kinds are finite sets, and one example of each is kept.

use std::collections::BTreeMap;
use std::time::Duration;

use duty::FailureReason;
use journal::DutyRole;
use types::text::printable;
use types::{Slot, ValidatorIndex};

/// Maximum length, in characters, of an error or failure description kept in the dry run's results.
const MAX_DETAIL_CHARS: usize = 400;

types::named_enum! {
    /// The outcome that a duty would have had if the dry run had signed.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Outcome {
        /// The duty would have been signed in time.
        Done => "done",
        /// The duty would have been signed, but this node got the data only after a QBFT round had ended.
        Late => "late",
        /// A check of the decided value, or one of the signer's safety checks, would have prevented signing.
        Refused => "refused",
        /// The other operators performed the duty, but this node lacked data for it.
        Missed => "missed",
        /// The duty does not count against this node: no operator could have performed it, or it is skipped
        /// on purpose, for example for a newly registered validator.
        Excused => "excused",
    }
}

/// A kind of request that a dry run sends to the beacon nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum BeaconQuery {
    /// The attestation data of a slot.
    AttestationData,
    /// The aggregate attestation of a beacon committee.
    Aggregate,
    /// The contribution of a sync subcommittee.
    Contribution,
    /// Payload attestation data (from Gloas on).
    Payload,
    /// Production of an unsigned block.
    Block,
}

impl BeaconQuery {
    /// Returns the name under which this kind of beacon node request appears in a dry run's report.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::AttestationData => "attestation data",
            Self::Aggregate => "aggregate",
            Self::Contribution => "contribution",
            Self::Payload => "payload vote data",
            Self::Block => "block",
        }
    }
}

/// Statistics of the beacon nodes' responses to one kind of request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResponseStats {
    /// The number of requests sent.
    pub asked: u64,
    /// The number of requests to which no beacon node responded successfully.
    pub failed: u64,
    /// The longest response time of a successful request.
    pub slowest: Duration,
    /// The error of the last failed request.
    pub last_failure: Option<String>,
}

/// One cause of failure in a dry run: how many duties of a role it affected, with the first as an example.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureStats {
    /// The number of simulated duties that failed for this cause.
    pub count: u64,
    /// The slot of the first duty that failed for this cause.
    pub slot: Slot,
    /// The validator of the first duty that failed for this cause, if known.
    pub validator: Option<ValidatorIndex>,
    /// A description of what happened to the first duty that failed for this cause.
    pub detail: String,
}

/// The results of a dry run: counts of duty outcomes, causes of failure and beacon node response times.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DryRunResults {
    /// The number of slots that have been simulated completely.
    pub slots: u64,
    /// The number of duties, by role and outcome.
    pub duties: BTreeMap<(DutyRole, Outcome), u64>,
    /// The duties whose outcome is not [`Outcome::Done`], grouped by role, outcome and reason.
    pub causes: BTreeMap<(DutyRole, Outcome, &'static str), FailureStats>,
    /// Statistics of the beacon nodes' responses, by kind of request.
    pub questions: BTreeMap<BeaconQuery, ResponseStats>,
    /// The number of validators with an attestation or sync committee duty, summed over all slots.
    pub voters: usize,
    /// The number of validators with an attestation or sync committee duty for which we saw a signature from
    /// the operator's live node, summed over all slots.
    pub voters_signed: usize,
    /// The number of proposed values, decisions and signing roots that the dry run dropped unchecked because
    /// a buffer was full.
    pub dropped: u64,
}

/// The reason why a simulated duty would not have been performed in time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Failure {
    pub outcome: Outcome,
    pub reason: &'static str,
    pub detail: String,
}

pub(super) type DutyResult = Result<(), Failure>;

impl Failure {
    pub(super) fn new(outcome: Outcome, reason: &'static str, detail: impl Into<String>) -> Self {
        Self { outcome, reason, detail: detail.into() }
    }

    /// Returns the failure of a duty that one of the signer's safety checks would have refused for `reason`.
    pub(super) fn safety_refusal(reason: FailureReason) -> Self {
        Self::new(Outcome::Refused, reason.name(), reason.description())
    }

    /// Returns the failure of a duty whose decided value breaks the validity rule `rule`.
    pub(super) fn value_refused(rule: impl Into<String>) -> Self {
        Self::new(Outcome::Refused, FailureReason::DecidedValueRefused.name(), rule)
    }

    /// Returns the failure of a duty that the committee worked on but this node had not scheduled.
    pub(super) fn not_scheduled() -> Self {
        let detail = "the committee worked on a duty that this node did not know of";
        Self::new(Outcome::Missed, "not_scheduled", detail)
    }
}

impl DryRunResults {
    /// Returns the number of duties of `role` with this outcome.
    #[must_use]
    pub fn duty_count(&self, role: DutyRole, outcome: Outcome) -> u64 {
        self.duties.get(&(role, outcome)).copied().unwrap_or_default()
    }

    /// Counts the outcome of one duty, and keeps the first failure of each kind as an example.
    pub(super) fn record_outcome(
        &mut self,
        slot: Slot,
        validator: Option<ValidatorIndex>,
        role: DutyRole,
        result: DutyResult,
    ) {
        let outcome = result.as_ref().err().map_or(Outcome::Done, |why| why.outcome);
        let count = self.duties.entry((role, outcome)).or_default();
        *count = count.saturating_add(1);
        if let Err(Failure { reason, detail, .. }) = result {
            let printable_detail = || printable(&detail, " ", MAX_DETAIL_CHARS);
            let first = || FailureStats { count: 0, slot, validator, detail: printable_detail() };
            let cause = self.causes.entry((role, outcome, reason)).or_insert_with(first);
            cause.count = cause.count.saturating_add(1);
        }
    }

    /// Records the response time or the error of one beacon node request.
    pub(super) fn record_response(&mut self, kind: BeaconQuery, response: Result<Duration, &str>) {
        let answers = self.questions.entry(kind).or_default();
        answers.asked = answers.asked.saturating_add(1);
        match response {
            Ok(took) => answers.slowest = answers.slowest.max(took),
            Err(failure) => {
                answers.failed = answers.failed.saturating_add(1);
                answers.last_failure = Some(printable(failure, " ", MAX_DETAIL_CHARS));
            }
        }
    }
}
