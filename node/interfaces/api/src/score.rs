//! The estimate of the operator's score as metrics.

use api_client::Score;
use common::words::listed;
use prometheus_client::registry::Registry;

use crate::series::{Labels, fractional_gauges};

/// Registers no series until there is an estimate.
pub(crate) fn register(registry: &mut Registry, score: Option<&Score>) {
    let (mut scores, mut steps, mut committees) = (Vec::new(), Vec::new(), Vec::new());
    for (name, window) in score.iter().flat_map(|score| [("day", &score.day), ("month", &score.month)]) {
        let labels =
            |more: Option<_>| Labels::from_iter([("window", name.to_owned())].into_iter().chain(more));
        scores.push((labels(None), window.percent.0));
        steps.extend(window.steps.iter().map(|one| (labels(Some(("step", one.step.clone()))), one.lost.0)));
        let of_committees = window.committees.iter();
        committees.extend(
            of_committees.map(|one| (labels(Some(("operators", listed(&one.operators)))), one.lost.0)),
        );
    }
    let help = "Estimate of the operator's score in SSV's Explorer, for the last day and the last 30 days (SCORE.md)";
    fractional_gauges(registry, "score_estimate_percent", help, scores);
    fractional_gauges(registry, "score_lost_percent", "Percentage points of the score lost, by step", steps);
    let help = "Percentage points of the score lost in the five costliest committees";
    fractional_gauges(registry, "score_lost_by_committee_percent", help, committees);
}
