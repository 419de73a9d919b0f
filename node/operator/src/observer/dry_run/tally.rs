//! What a dry run has found.
//!
//! **Bound**: roles, outcomes, reasons and questions are closed sets, and of each one example is kept.

use std::collections::BTreeMap;
use std::time::Duration;

use duty::FailureReason;
use journal::DutyRole;
use types::text::printable;
use types::{Slot, ValidatorIndex};

/// Characters of an example.
const MAX_DETAIL_CHARS: usize = 400;

/// What would have become of a duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// It would have been signed in time.
    Done,
    /// It would have been signed, but a round of consensus was over before this node had what it needs.
    Late,
    /// A check of the value or a guard would have kept it from being signed.
    Refused,
    /// The others did it, and this node lacked something for it.
    Missed,
    /// Nobody could have done it, or it is left out by design.
    Excused,
}

impl Outcome {
    /// All of them, the best first.
    pub const ALL: [Self; 5] = [Self::Done, Self::Late, Self::Refused, Self::Missed, Self::Excused];

    /// Its name in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Late => "late",
            Self::Refused => "refused",
            Self::Missed => "missed",
            Self::Excused => "excused",
        }
    }
}

/// What the beacon nodes are asked for a duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Question {
    /// The vote of a slot.
    AttestationData,
    /// The aggregate of a beacon committee.
    Aggregate,
    /// That of a sync subcommittee.
    Contribution,
    /// Whether the payload of a slot came, from Gloas on.
    Payload,
    /// A block.
    Block,
}

impl Question {
    /// Its name in reports.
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

/// How one kind of question was answered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answers {
    /// How often it was asked.
    pub asked: u64,
    /// How often no beacon node gave it.
    pub failed: u64,
    /// The longest that an answer took.
    pub slowest: Duration,
    /// What they said the last time that they failed.
    pub last_failure: Option<String>,
}

/// The duties of one role that were not done for one reason, and the first of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// How many.
    pub count: u64,
    /// The slot of the first.
    pub slot: Slot,
    /// Its validator, where that is known.
    pub validator: Option<ValidatorIndex>,
    /// What happened to it.
    pub detail: String,
}

/// What a dry run has found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    /// Slots that are judged to their end.
    pub slots: u64,
    /// Duties by role and outcome.
    pub duties: BTreeMap<(DutyRole, Outcome), u64>,
    /// Those that are not [`Outcome::Done`], by the name of the reason.
    pub causes: BTreeMap<(DutyRole, Outcome, &'static str), Cause>,
    /// What the beacon nodes answered.
    pub questions: BTreeMap<Question, Answers>,
    /// Validators with an attestation or a sync committee message, summed over the slots.
    pub voters: usize,
    /// Of those, how many the running node was heard to sign for.
    pub voters_signed: usize,
    /// Values and decisions that were not looked at for lack of room.
    pub dropped: u64,
}

/// Why a duty would not have been done in time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DutyFailure {
    pub outcome: Outcome,
    pub reason: &'static str,
    pub detail: String,
}

pub(super) type DutyResult = Result<(), DutyFailure>;

impl DutyFailure {
    pub(super) fn new(outcome: Outcome, reason: &'static str, detail: impl Into<String>) -> Self {
        Self { outcome, reason, detail: detail.into() }
    }

    /// A guard, in the words of the ledger.
    pub(super) fn guard(reason: FailureReason) -> Self {
        Self::new(Outcome::Refused, reason.name(), reason.meaning())
    }

    pub(super) fn value_refused(rule: impl Into<String>) -> Self {
        Self::new(Outcome::Refused, FailureReason::DecidedValueRefused.name(), rule)
    }

    pub(super) fn not_scheduled() -> Self {
        Self::new(
            Outcome::Missed,
            "not_scheduled",
            "the committee worked on a duty that this node did not know of",
        )
    }
}

impl Tally {
    /// How many duties of a role had this outcome.
    #[must_use]
    pub fn count(&self, role: DutyRole, outcome: Outcome) -> u64 {
        self.duties.get(&(role, outcome)).copied().unwrap_or_default()
    }

    pub(super) fn end(
        &mut self,
        slot: Slot,
        validator: Option<ValidatorIndex>,
        role: DutyRole,
        ending: DutyResult,
    ) {
        let outcome = ending.as_ref().err().map_or(Outcome::Done, |why| why.outcome);
        let count = self.duties.entry((role, outcome)).or_default();
        *count = count.saturating_add(1);
        if let Err(DutyFailure { reason, detail, .. }) = ending {
            let first =
                || Cause { count: 0, slot, validator, detail: printable(&detail, " ", MAX_DETAIL_CHARS) };
            let cause = self.causes.entry((role, outcome, reason)).or_insert_with(first);
            cause.count = cause.count.saturating_add(1);
        }
    }

    pub(super) fn record_response(&mut self, question: Question, answer: Result<Duration, &str>) {
        let answers = self.questions.entry(question).or_default();
        answers.asked = answers.asked.saturating_add(1);
        match answer {
            Ok(took) => answers.slowest = answers.slowest.max(took),
            Err(failure) => {
                answers.failed = answers.failed.saturating_add(1);
                answers.last_failure = Some(printable(failure, " ", MAX_DETAIL_CHARS));
            }
        }
    }
}
