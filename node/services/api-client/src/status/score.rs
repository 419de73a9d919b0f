//! The estimate of the operator's performance score in SSV's Explorer.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A percentage, or a number of percentage points.
#[derive(Debug, Clone, Copy, Default, PartialEq, PartialOrd, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Percent(pub f64);

/// JSON has no NaN.
impl Eq for Percent {}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.2}", self.0)
    }
}

/// An estimate of the operator's performance score, by SSV's published method (SCORE.md).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Score {
    /// The last 24 hours.
    pub day: ScoreWindow,
    /// The last 30 days.
    pub month: ScoreWindow,
}

/// The estimate for a span of time, as far as the node has run in it. Each list of losses has the costliest
/// first, and five at most.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ScoreWindow {
    /// The mean of the validators' scores.
    pub percent: Percent,
    /// Whether it is below 98.5 %. A verified operator needs more than 98 %.
    pub is_low: bool,
    /// The validators in the mean.
    pub validators: u64,
    /// The first epoch that is counted.
    pub first_epoch: u64,
    /// The last epoch that is counted.
    pub last_epoch: u64,
    /// The losses by step of a duty.
    pub steps: Vec<StepLoss>,
    /// The losses by committee.
    pub committees: Vec<CommitteeLoss>,
    /// The losses by hour; in the window of 30 days, by day.
    pub periods: Vec<PeriodLoss>,
}

/// What one step of duties cost.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StepLoss {
    /// `pre_consensus`, `lead`, `prepare`, `commit`, `post_consensus`, or `absent` for duties in which this
    /// node took no part.
    pub step: String,
    /// Percentage points of the score.
    pub lost: Percent,
}

/// What the duties in one committee cost.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CommitteeLoss {
    /// Its operators.
    pub operators: Vec<u64>,
    /// Percentage points of the score.
    pub lost: Percent,
}

/// What the duties of one hour or day cost.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeriodLoss {
    /// Its start, in Unix seconds.
    pub time: u64,
    /// Percentage points of the score.
    pub lost: Percent,
}
