//! The findings and the final report.

use std::collections::BTreeMap;
use std::fmt;

use alloy_primitives::Address;
use common::table::{WIDTH, wrap};
use common::words::by_count;
use schemars::JsonSchema;
use serde::Serialize;
use types::text::printable;
use types::{OperatorId, PublicKeyBytes};

use crate::chain::nodes::Answer;

/// Validators listed per fault in the text. JSON has all.
const NAMED: usize = 3;
/// Length limit of a reason, which may quote an untrusted node.
const MAX_REASON: usize = 400;

/// An answer with its reason.
pub type Verdict = (Answer, String);

/// The outcome of one check.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Finding {
    /// Whether it passed.
    pub answer: Answer,
    /// Its name: one of [`Self::CHECKS`].
    pub check: &'static str,
    /// The reason, for people.
    pub because: String,
}

impl Finding {
    /// The names of all checks. More may come.
    pub const CHECKS: &[&str] = &[
        "registered",
        "shares",
        "funded",
        "stake",
        "fee_recipient",
        "operator_heard",
        "operator_synced",
        "operator_share",
        "deposit",
        "deposit_queue",
        "withdrawal",
    ];
}

/// A validator under examination.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Candidate {
    /// Its key.
    pub public_key: PublicKeyBytes,
    /// None if only the deposit data name it.
    #[schemars(with = "Option<api_client::schema::Address>")]
    pub owner: Option<Address>,
    /// Its operators, if registered.
    pub operators: Vec<OperatorId>,
    /// The block of its registration.
    pub block: Option<u64>,
    /// Its index on the beacon chain, if a node knows one.
    pub index: Option<u64>,
    /// How many operators report no such validator.
    #[serde(skip)]
    pub(super) absent_at: usize,
    /// Why an earlier deposit is not ruled out; `None` if it is.
    #[serde(skip)]
    pub(super) deposit_doubt: Option<String>,
    /// The worst of its findings.
    pub ready: Answer,
    /// In the report, only the findings that are not a yes.
    pub causes: Vec<Finding>,
}

impl Candidate {
    pub(super) fn new(public_key: PublicKeyBytes, owner: Option<Address>) -> Self {
        Self {
            public_key,
            owner,
            operators: Vec::new(),
            block: None,
            index: None,
            absent_at: 0,
            deposit_doubt: Some("no node was queried".to_owned()),
            ready: Answer::Yes,
            causes: Vec::new(),
        }
    }

    pub(super) fn record(&mut self, check: &'static str, (answer, because): Verdict) {
        let because = printable(&because, "", MAX_REASON);
        self.ready = self.ready.max(answer);
        self.causes.push(Finding { answer, check, because });
    }

    pub(super) fn waive(&mut self, checks: &[String]) {
        self.causes.retain(|finding| !checks.iter().any(|check| check == finding.check));
        self.ready = self.causes.iter().map(|finding| finding.answer).max().unwrap_or(Answer::Unknown);
    }
}

/// A finding, and how many validators share it.
#[derive(Debug, Serialize, JsonSchema)]
struct Shared {
    #[serde(flatten)]
    finding: Finding,
    validators: usize,
    #[serde(skip)]
    examples: Vec<PublicKeyBytes>,
}

/// The check's result.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Report {
    /// The worst result of all validators.
    pub ready: Answer,
    /// Sorted with the worst last.
    checks: Vec<Shared>,
    /// Each with its faults.
    pub validators: Vec<Candidate>,
}

impl Report {
    pub(super) fn of(mut validators: Vec<Candidate>) -> Self {
        let mut shared = BTreeMap::<_, Vec<_>>::new();
        for one in &mut validators {
            for finding in &one.causes {
                shared.entry(finding.clone()).or_default().push(one.public_key);
            }
            one.causes.retain(|finding| finding.answer != Answer::Yes);
        }
        let sum = |(finding, keys): (_, Vec<_>)| Shared {
            finding,
            validators: keys.len(),
            examples: keys.into_iter().take(NAMED).collect(),
        };
        let ready = validators.iter().map(|one| one.ready).max().unwrap_or(Answer::Unknown);
        Self { ready, checks: shared.into_iter().map(sum).collect(), validators }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Shared { finding: Finding { answer, check, because }, validators, examples } in &self.checks {
            let noun = by_count(*validators, "validator", "validators");
            let columns = format!("{:<8} {check:<15} {validators:>5} {noun:<10}  ", answer.name());
            let next_line = format!("\n{}", " ".repeat(columns.len()));
            writeln!(f, "{columns}{}", wrap(because, WIDTH.saturating_sub(columns.len())).join(&next_line))?;
            if *answer == Answer::No && *validators < self.validators.len() {
                examples.iter().try_for_each(|key| writeln!(f, "           {key}"))?;
                if *validators > NAMED {
                    writeln!(f, "           and {} more, which --json lists", validators - NAMED)?;
                }
            }
        }
        let [yes, unknown, no] = [Answer::Yes, Answer::Unknown, Answer::No]
            .map(|answer| self.validators.iter().filter(|one| one.ready == answer).count());
        write!(f, "ready: {} ({yes} yes, {unknown} unknown, {no} no)", self.ready.name())
    }
}
