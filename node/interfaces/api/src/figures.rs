//! The duty ledger's statistics as metrics.
//!
//! Metrics that ssv 2.3 also exports keep its names, labels and buckets (`ssv_runner_*`,
//! `ssv_validator_stage_*`), so dashboards serve both. Our own begin with `capstan_`. Every label comes from
//! a closed set.

use journal::figures::{Interval, Station};
use journal::{DutyRole, Figures};
use prometheus_client::registry::Registry;
use types::RunnerRole;
use types::failure::{DutyPhase, FailureReason};

use crate::go_node::role_name;
use crate::series::{by, counters, histograms};

type Label = (&'static str, String);

/// Duty phases with a metric of their own.
const RUNNER: &[(&str, &str, Interval)] = &[
    (
        "ssv_runner_pre_consensus_duration",
        "Time from the start of a duty to a quorum of pre-consensus partial signatures",
        Interval::PreConsensus,
    ),
    (
        "ssv_runner_consensus_duration",
        "Time from the start of consensus to the decision",
        Interval::Consensus,
    ),
    (
        "ssv_runner_post_consensus_duration",
        "Time from the decision to a quorum of post-consensus partial signatures",
        Interval::PostConsensus,
    ),
    ("ssv_runner_duty_duration", "Time from the start of a duty to its submission", Interval::Duty),
];

/// Consensus phases that share a metric.
const STAGES: [(&str, Interval); 3] =
    [("proposal", Interval::Proposal), ("prepare", Interval::Prepare), ("commit", Interval::Commit)];

pub(crate) fn register(registry: &mut Registry, figures: &Figures) {
    register_outcomes(registry, figures);
    register_as_the_go_node_counts(registry, figures);
    register_times(registry, figures);
}

fn register_outcomes(registry: &mut Registry, figures: &Figures) {
    let ended = figures.ended.iter().map(|(end, count)| {
        let role = ("role", end.role.name().to_owned());
        let mut labels = vec![role, ("outcome", end.outcome.to_owned()), ("reason", end.reason.clone())];
        labels.extend(end.in_dead_committee.then(|| ("dead_committee", true.to_string())));
        (labels, *count)
    });
    counters(
        registry,
        "capstan_duties_ended",
        "Finished duties, by role, outcome and reason; failures of dead or acknowledged committees also have the label dead_committee",
        ended,
    );
    let included = by("role", figures.included.iter().map(|(role, count)| (role.name(), *count)));
    counters(
        registry,
        "capstan_duties_included",
        "Duties included in a block, counted an epoch later",
        included,
    );
    let warned = figures.warned.iter().map(|((role, warning), count)| {
        (vec![("role", role.name().to_owned()), ("warning", warning.clone())], *count)
    });
    counters(registry, "capstan_duty_warnings", "Duties with a warning, counted an epoch later", warned);
}

/// Duties that were started, and those whose submission failed.
fn register_as_the_go_node_counts(registry: &mut Registry, figures: &Figures) {
    let started = figures.stations.iter().filter(|((station, _), _)| *station == Station::Start);
    let started = started.map(|((_, runner), times)| (vec![role(*runner)], times.count()));
    // The published alert rules use this older label. It counts every attester's selection, under either
    // fork's rules.
    let selections = figures.ended.iter().filter(|(end, _)| end.role == DutyRole::Aggregator);
    let selections = by("ssv_runner_role", selections.map(|(_, count)| ("AGGREGATOR_RUNNER", *count)));
    let help = "Duties started, by runner";
    counters(registry, "ssv_duty_scheduler_executions", help, started.chain(selections));
    let failed = figures.ended.iter().map(|(end, count)| {
        // Like ssv 2.3, skip builder registrations: its alert rules would otherwise fire on a relay
        // outage.
        let phase = FailureReason::from_name(&end.reason).map(FailureReason::phase);
        let is_counted = phase == Some(DutyPhase::Submission) && end.role != DutyRole::ValidatorRegistration;
        (role_name(end.role), if is_counted { *count } else { 0 })
    });
    let help = "Submissions that no beacon node accepted, except builder registrations";
    counters(registry, "ssv_runner_submissions_failed", help, by("ssv_beacon_role", failed));
}

fn register_times(registry: &mut Registry, figures: &Figures) {
    let rows = figures.stations.iter().map(|((station, runner), times)| {
        (vec![("station", station.name().to_owned()), role(*runner)], times)
    });
    histograms(
        registry,
        "capstan_duty_station",
        "Time into the slot at which a duty reached each step (station)",
        rows,
    );
    let rows = figures.stations.iter().filter(|((station, _), _)| *station == Station::Scheduled);
    let rows = rows.map(|((_, runner), times)| (vec![role(*runner)], times));
    let help = "Time from the start of a slot until its duty was scheduled";
    histograms(registry, "ssv_duty_scheduler_slot_ticker_delay_duration", help, rows);
    let of = |wanted: Interval| {
        let rows = figures.intervals.iter().filter(move |((interval, ..), _)| *interval == wanted);
        rows.map(|((_, runner, round), times)| (vec![role(*runner), round_label(*round)], times))
    };
    for (name, help, interval) in RUNNER {
        histograms(registry, name, help, of(*interval));
    }
    let rows = STAGES.into_iter().flat_map(|(name, interval)| {
        of(interval).map(move |(labels, times)| {
            ([vec![("ssv_validator_stage", name.to_owned())], labels].concat(), times)
        })
    });
    histograms(registry, "ssv_validator_stage_duration", "Duration of each consensus phase", rows);
}

/// ssv 2.3's role label: the role's name without `_RUNNER`.
pub(crate) fn role(runner: RunnerRole) -> Label {
    ("ssv_runner_role", runner.name().trim_end_matches("_RUNNER").to_owned())
}

fn round_label(round: u64) -> Label {
    ("ssv_validator_duty_round", round.to_string())
}
