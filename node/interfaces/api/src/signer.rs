//! A node's remote signer, in the status and as metrics.

use std::time::Duration;

use api_client::Signer;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};

use crate::series::{by, count, counters, gauge, gauges};

/// Registers no metrics unless there is a remote signer.
pub(crate) fn register(registry: &mut Registry, signer: Option<&Signer>) {
    let Some(signer) = signer else { return };
    gauge(registry, "signer_up", "Whether the remote signer is reachable and usable", signer.is_up.into());
    let help = "Whether the remote signer lacks support for a scheduled fork";
    gauge(registry, "signer_fork_unsupported", help, signer.warning.is_some().into());
    let shares = [("loaded", count(signer.shares_loaded)), ("missing", count(signer.shares_missing))];
    gauges(registry, "signer_shares", "Shares that the remote signer should hold", by("state", shares));
    let requests =
        [("signed", signer.signed), ("refused", signer.refused), ("unanswered", signer.unanswered)];
    counters(
        registry,
        "signer_requests",
        "Validator signatures requested from the remote signer",
        by("outcome", requests),
    );
    if let Some(micros) = signer.round_trip_micros.filter(|_| signer.is_up) {
        let seconds = ConstGauge::new(Duration::from_micros(micros).as_secs_f64());
        registry.register_with_unit(
            "signer_round_trip",
            "Round-trip time of the last remote signer check",
            Unit::Seconds,
            seconds,
        );
    }
}
