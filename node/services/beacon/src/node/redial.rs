//! Dials a troubled node afresh, since its name may have been pointed at another machine. Pooled connections
//! and event streams would stay with the old machine for as long as that is up.
//!
//! A single failure changes nothing: it may come in the middle of a duty, which needs the open connections.
//! The event streams are reopened only once the node is ready, so a node that syncs for hours keeps its own.

use crate::http::call::Call;
use crate::node::Node;
use crate::node::health::FAR_BEHIND;
use crate::node::supervise::Supervision;
use tokio::time::Instant;

/// Trouble is forgotten after this many probe intervals. That is two epochs, since a node with one validator
/// shows a failing duty call only once in an epoch.
const REMEMBERED_PROBES: u32 = 64;

/// A node that works, but has stalled or left our branch, is redialled after this many probe intervals. On a
/// thin chain every node looks stalled.
const WORKING_PROBES: u32 = 8;

/// What a node's supervisor remembers between health checks.
#[derive(Debug, Default)]
pub(crate) struct Redial {
    /// The first trouble, or the last redial.
    troubled_at: Option<Instant>,
    /// The event streams are older than the pool.
    has_old_streams: bool,
}

impl Redial {
    /// Gives up the pooled connections if trouble lasts or returns. Then it returns `true`, and the node's
    /// chain must be verified again.
    pub fn before_check(&mut self, supervision: &Supervision, node: &Node) -> bool {
        if !is_troubled(supervision, node) {
            return false;
        }
        let probe = supervision.budgets.probe;
        let recent = self.troubled_at.filter(|at| at.elapsed() < probe.saturating_mul(REMEMBERED_PROBES));
        let is_working = supervision.why_not_ready(node).is_none();
        let pause = if is_working { probe.saturating_mul(WORKING_PROBES) } else { probe };
        let is_redialled = recent.is_some_and(|at| at.elapsed() >= pause) && node.http.redial();
        self.troubled_at = recent.filter(|_| !is_redialled).or_else(|| Some(Instant::now()));
        self.has_old_streams |= is_redialled;
        is_redialled
    }

    /// Reopens the event streams of a redialled node that is ready.
    pub fn after_check(&mut self, supervision: &Supervision, node: &Node) {
        if self.has_old_streams && supervision.why_not_ready(node).is_none() {
            self.has_old_streams = false;
            node.redialled.notify_waiters();
        }
    }
}

fn is_troubled(supervision: &Supervision, node: &Node) -> bool {
    let is_unready = supervision.why_not_ready(node).is_some() || node.is_failing(Call::AttestationData);
    let health = node.health();
    let may_pass = health.is_awaited()
        || health.is_briefly_optimistic(std::time::Instant::now(), supervision.budgets.probe);
    let has_stalled = health.sync.is_some_and(|sync| sync.distance > FAR_BEHIND);
    (is_unready && !may_pass) || has_stalled || health.left_out_because.is_some()
}
