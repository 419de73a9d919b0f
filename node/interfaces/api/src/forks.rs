//! Forks of the beacon chain that the node cannot follow, in the status and as a metric.

use api_client::Fork;
use prometheus_client::registry::Registry;

use crate::series::{signed, signed_gauges};

/// Registers the metric. `capstan_fork_problem_begins_seconds - time()` is time left.
pub(crate) fn register(registry: &mut Registry, forks: &[Fork]) {
    let rows = forks.iter().map(|fork| {
        (vec![("fork", fork.fork.clone()), ("problem", fork.problem.to_string())], signed(fork.begins_at))
    });
    let help = "Start time of a beacon chain fork that this node cannot currently follow, in Unix seconds";
    signed_gauges(registry, "fork_problem_begins_seconds", help, rows);
}
