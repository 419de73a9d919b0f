//! Metrics for the status's causes, and for other inputs of readiness: duty results, CPU lag, the databases
//! and their disks.

use api_client::{Cause, Disk, Status};
use prometheus_client::registry::Registry;

use crate::series::{Labels, by, count, gauge, gauges, signed_gauges};

/// Registers the metrics. All but `cause` exist from startup, so alerts see the first change.
pub(crate) fn register(registry: &mut Registry, status: &Status) {
    let Status { results, lag, validators, .. } = status;
    let help = "Present obstacles and notes, by code (TROUBLESHOOTING.md); is_root is false for one that only follows from another";
    signed_gauges(
        registry,
        "cause",
        help,
        status.causes.iter().map(|cause| (labels(cause, &status.causes), 1)),
    );
    let of_disks = |bytes: fn(&Disk) -> Option<u64>| {
        by("holds", status.disks.iter().filter_map(|disk| Some((&disk.holds, bytes(disk)?))))
    };
    let help = "Free space on the file system of the data directory, and on that of the slashing protection database if it is another";
    gauges(registry, "disk_free_bytes", help, of_disks(|disk| disk.free_bytes));
    gauges(registry, "disk_size_bytes", "Size of these file systems", of_disks(|disk| disk.total_bytes));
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
            "shares_awaiting_proof",
            "Shares from a registry checkpoint that wait for a proof; their state is share_unusable",
            count(validators.awaiting_proof),
        ),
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

/// A cause's labels; causes with the same code share one series.
fn labels(cause: &Cause, all: &[Cause]) -> Labels {
    let is_root = all.iter().any(|other| other.code == cause.code && other.explained_by.is_none());
    vec![
        ("code", cause.code.to_string()),
        ("fault", cause.fault.to_string()),
        ("stops", cause.stops.to_string()),
        ("urgency", cause.urgency.to_string()),
        ("is_obstacle", cause.is_obstacle.to_string()),
        ("is_root", is_root.to_string()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_one_series_and_a_root_if_any_of_its_causes_is() {
        let cause = |code: &str, root: Option<&str>| Cause {
            code: code.into(),
            explained_by: root.map(Into::into),
            ..Cause::default()
        };
        let status = Status {
            causes: vec![cause("a", None), cause("b", Some("a")), cause("b", None), cause("c", Some("a"))],
            disks: vec![
                Disk { holds: "data".to_owned(), free_bytes: Some(7), ..Disk::default() },
                Disk { holds: "history".to_owned(), ..Disk::default() },
            ],
            ..Status::default()
        };
        let (mut registry, mut text) = (Registry::default(), String::new());
        register(&mut registry, &status);
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        let series = |name: &str| text.lines().filter(|line| line.starts_with(name)).collect::<Vec<_>>();
        let roots: Vec<_> =
            series("cause{").iter().map(|line| line.ends_with("is_root=\"true\"} 1")).collect();
        assert_eq!(roots, [true, true, false], "{text}");
        assert_eq!(series("disk_free_bytes"), ["disk_free_bytes{holds=\"data\"} 7"], "not known is not 0");
    }
}
