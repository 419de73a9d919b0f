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
    let help = "Recent attestation and sync committee duties: the total, and failures caused by this node or by other operators";
    gauges(registry, "recent_duties", help, by("result", rows));
    for (name, help, value) in [
        (
            "duties_failing",
            "Whether the node is not ready because too many duties fail locally",
            results.is_failing.into(),
        ),
        ("lag_milliseconds", "Recent scheduling delay of the process", lag.millis),
        ("starved", "Whether CPU starvation is affecting duties", lag.is_starved.into()),
        ("shares_waiting", "Shares that cannot be activated yet", count(validators.waiting_shares)),
        (
            "shares_blocked",
            "Shares whose slashing protection watermarks are ahead of the chain",
            count(validators.blocked_shares),
        ),
        (
            "validators_unknown",
            "Validators whose status no beacon node has reported",
            count(validators.unknown),
        ),
        ("validators_slashed", "Slashed validators", count(validators.slashed)),
        (
            "history_failed",
            "Whether writes to the slashing protection database are failing",
            status.history_failure.is_some().into(),
        ),
        (
            "journal_failed",
            "Whether writes to the journal are failing",
            status.journal_failure.is_some().into(),
        ),
    ] {
        gauge(registry, name, help, value);
    }
}
