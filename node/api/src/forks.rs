//! Forks of the beacon chain that the node cannot follow, as they are written.

use std::sync::atomic::AtomicU64;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    fork: String,
    problem: String,
}

/// The same as a metric: `capstan_fork_problem_begins_seconds - time()` is what is left.
pub(crate) fn register(registry: &mut Registry, forks: &[Fork]) {
    let begins = Family::<Labels, Gauge<u64, AtomicU64>>::default();
    for fork in forks {
        let labels = Labels { fork: fork.fork.clone(), problem: fork.problem.clone() };
        begins.get_or_create(&labels).set(fork.begins_at);
    }
    let help =
        "When a fork of the beacon chain begins that this node cannot follow as things are, in Unix seconds";
    registry.register("fork_problem_begins_seconds", help, begins);
}
