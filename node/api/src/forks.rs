//! Forks of the beacon chain that the node cannot follow, in the status and as a metric.

use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::series::{signed, signed_gauges};

/// A fork that the node cannot follow: nothing is signed from its first epoch on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Fork {
    /// Its name.
    pub fork: String,
    /// Its first epoch.
    pub epoch: u64,
    /// When that begins, in Unix seconds.
    pub begins_at: u64,
    /// The same as a date.
    pub date: String,
    /// `unknown` to this version, `nodes_differ` about it, or `changed` since the node started.
    pub problem: String,
    /// What is wrong and what to do, in words.
    pub detail: String,
    /// Whether the node is not ready because of it.
    pub is_urgent: bool,
}

/// The same as a metric: `capstan_fork_problem_begins_seconds - time()` is what is left.
pub(crate) fn register(registry: &mut Registry, forks: &[Fork]) {
    let rows = forks.iter().map(|fork| {
        (vec![("fork", fork.fork.clone()), ("problem", fork.problem.clone())], signed(fork.begins_at))
    });
    let help =
        "When a fork of the beacon chain begins that this node cannot follow as things are, in Unix seconds";
    signed_gauges(registry, "fork_problem_begins_seconds", help, rows);
}
