//! A node's remote signer, in the status and as metrics.

use std::time::Duration;

use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::series::{by, count, counters, gauge, gauges};

/// The remote signer, as this node sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Signer {
    /// `capstan` or `web3signer`.
    pub kind: String,
    /// Where it is.
    pub address: String,
    /// Its version, if it has told one.
    pub version: Option<String>,
    /// Whether it answers and can be used.
    pub is_up: bool,
    /// Why it is not up.
    pub problem: Option<String>,
    /// A scheduled fork whose duties it cannot sign.
    pub warning: Option<String>,
    /// How long its last answer to a check took.
    pub round_trip_micros: Option<u64>,
    /// Shares that it holds for this node.
    pub shares_loaded: usize,
    /// Shares that it should hold and does not.
    pub shares_missing: usize,
    /// Validator signatures that it has made since the node's start.
    pub signed: u64,
    /// Those that it has refused.
    pub refused: u64,
    /// Those that got no answer.
    pub unanswered: u64,
}

/// A node that signs by itself has none of these metrics.
pub(crate) fn register(registry: &mut Registry, signer: Option<&Signer>) {
    let Some(signer) = signer else { return };
    gauge(registry, "signer_up", "Whether the remote signer answers and can be used", signer.is_up.into());
    let help = "Whether a fork is scheduled whose duties the remote signer cannot sign";
    gauge(registry, "signer_fork_unsupported", help, signer.warning.is_some().into());
    let shares = [("loaded", count(signer.shares_loaded)), ("missing", count(signer.shares_missing))];
    gauges(registry, "signer_shares", "Shares that the remote signer should hold", by("state", shares));
    let requests =
        [("signed", signer.signed), ("refused", signer.refused), ("unanswered", signer.unanswered)];
    counters(
        registry,
        "signer_requests",
        "Validator signatures asked of the remote signer",
        by("outcome", requests),
    );
    if let Some(micros) = signer.round_trip_micros.filter(|_| signer.is_up) {
        let seconds = ConstGauge::new(Duration::from_micros(micros).as_secs_f64());
        registry.register_with_unit(
            "signer_round_trip",
            "The last check of the remote signer",
            Unit::Seconds,
            seconds,
        );
    }
}
