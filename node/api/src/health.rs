//! What readiness rests on beside the clients: the results of duties, the processor and the databases. In the status and as metrics.

use api_client::Status;
use prometheus_client::registry::Registry;

use crate::series::{by, count, gauge, gauges};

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
