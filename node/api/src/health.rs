//! What readiness rests on beside the clients: the results of duties, the processor and the databases. In the status and as metrics.

use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::series::{by, count, gauge, gauges};
use crate::status::Status;

/// How the latest votes went. A vote is the attestations and sync committee messages of one committee in one slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Results {
    /// The votes of the last eight slots that had any, within two epochs.
    pub judged: u64,
    /// Of those, failed or late for a cause of this node: its clients, its machine or its marks.
    pub failed_here: u64,
    /// Of those, failed or late through other operators.
    pub failed_elsewhere: u64,
    /// The commonest reason of its own failures while it is failing, as `/v1/reasons` names it.
    pub reason: Option<String>,
    /// Whether so many fail here that the node is not ready.
    pub is_failing: bool,
}

/// Whether the process gets the processor when it needs it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Lag {
    /// How late its work has begun of late, in milliseconds.
    pub millis: u64,
    /// Whether that is so late that duties suffer.
    pub is_starved: bool,
}

/// The same as metrics. Each is there from the start, so that an alert sees its first change.
pub(crate) fn register(registry: &mut Registry, status: &Status) {
    let Status { results, lag, validators, .. } = status;
    let rows = [
        ("judged", results.judged),
        ("failed_here", results.failed_here),
        ("failed_elsewhere", results.failed_elsewhere),
    ];
    let help = "The latest votes, and of those the ones that failed through this node or through others";
    gauges(registry, "recent_duties", help, by("result", rows));
    for (name, help, value) in [
        (
            "duties_failing",
            "Whether so many duties fail through this node that it is not ready",
            results.is_failing.into(),
        ),
        ("lag_milliseconds", "How late the work of the process has begun of late", lag.millis),
        (
            "starved",
            "Whether the process gets so little of the processor that duties suffer",
            lag.is_starved.into(),
        ),
        ("shares_waiting", "Shares that cannot be armed yet", count(validators.waiting_shares)),
        ("shares_blocked", "Shares whose marks are above the chain", count(validators.blocked_shares)),
        ("validators_unknown", "Validators that no beacon node has told about", count(validators.unknown)),
        ("validators_slashed", "Validators that the beacon chain has slashed", count(validators.slashed)),
        (
            "history_failed",
            "Whether the signing history takes no writes",
            status.history_failure.is_some().into(),
        ),
        ("journal_failed", "Whether the journal takes no writes", status.journal_failure.is_some().into()),
    ] {
        gauge(registry, name, help, value);
    }
}
