//! The configured beacon nodes, with the tasks that supervise them.

use crate::belief::branches::Branches;
use crate::belief::history::Block;
use crate::belief::{Belief, Report};
use crate::http::call::Call;
use crate::http::error::{ChainError, SettingsError};
use crate::node::Node;
use crate::node::chain::slot_now;
use crate::node::health::Identity;
use crate::node::informed::keep_recipients_current;
use crate::node::optimism::recheck_optimistic;
use crate::node::relay::watch_relay;
use crate::node::settings::{Settings, build_nodes};
use crate::node::status::why_left_out;
use crate::node::supervise::{Supervision, supervise};
use crate::node::timekeeper::watch_clock;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use types::Slot;

const POLL: Duration = Duration::from_millis(20);

/// Why new beacon nodes cannot be put to use.
#[derive(Debug, thiserror::Error)]
pub enum ReplaceError {
    /// Their URLs are invalid.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// A node's chain is wrong.
    #[error(transparent)]
    Chain(#[from] ChainError),
    /// Too few can serve duties; holds the reasons.
    #[error("too few of the new beacon nodes are ready ({0})")]
    NotReady(String),
}

/// Supervised beacon nodes. Their supervision ends when this is dropped.
#[derive(Debug)]
pub struct NodeSet {
    pub(crate) members: Arc<Members>,
    _tasks: JoinSet<()>,
}

/// The nodes of one configuration, and how their chains compare.
#[derive(Debug)]
pub(crate) struct Members {
    pub nodes: Arc<[Arc<Node>]>,
    /// Nodes that must agree on checkpoints.
    pub agreement: usize,
    pub branches: Mutex<Branches>,
}

impl NodeSet {
    pub(crate) fn start(nodes: Vec<Arc<Node>>, settings: &Settings, supervision: &Arc<Supervision>) -> Self {
        let mut tasks = JoinSet::new();
        for node in &nodes {
            tasks.spawn(supervise(Arc::clone(supervision), Arc::clone(node)));
            tasks.spawn(recheck_optimistic(Arc::clone(supervision), Arc::clone(node)));
            tasks.spawn(keep_recipients_current(Arc::clone(supervision), Arc::clone(node)));
            if settings.watches_relays {
                tasks.spawn(watch_relay(Arc::clone(supervision), Arc::clone(node)));
            }
            tasks.spawn(watch_clock(supervision.budgets.clone(), Arc::clone(node)));
        }
        let members =
            Members { nodes: nodes.into(), agreement: settings.agreement, branches: Mutex::default() };
        Self { members: Arc::new(members), _tasks: tasks }
    }

    /// Goes on with a split that was confirmed before this set began.
    pub(crate) fn resume(&self, split: Option<Block>) {
        *self.members.branches.lock() = Branches::new(self.members.nodes.len(), split);
    }

    /// Takes over a split from the set that this one replaces, and the heads of the nodes that stay: the
    /// first may be down, and a new spare is still held to its blocks.
    pub(crate) fn succeed(&self, former: &Members) {
        let split = former.branches.lock().split();
        self.resume(split);
        for node in self.members.nodes.iter() {
            if let Some(same) = former.nodes.iter().find(|other| other.place == node.place) {
                let history = same.health().history.clone();
                node.health().history = history;
            }
        }
    }

    /// Starts a set and waits until all its nodes are ready. After `max_wait`, `beacon.agreement` nodes are
    /// enough.
    pub(crate) async fn ready(
        settings: &Settings,
        supervision: &Arc<Supervision>,
        max_wait: Duration,
    ) -> Result<Self, ReplaceError> {
        let set = Self::start(build_nodes(settings)?, settings, supervision);
        let began = Instant::now();
        while !set.problems(supervision)?.is_empty() && began.elapsed() < max_wait {
            sleep(POLL).await;
        }
        let problems = set.problems(supervision)?;
        if set.members.nodes.len().saturating_sub(problems.len()) < set.members.agreement {
            return Err(ReplaceError::NotReady(problems.join("; ")));
        }
        Ok(set)
    }

    fn problems(&self, supervision: &Supervision) -> Result<Vec<String>, ChainError> {
        let mut problems = Vec::new();
        for node in self.members.nodes.iter() {
            if let Identity::Refused(error) = &node.health().identity {
                return Err(error.clone());
            }
            problems.extend(supervision.why_not_ready(node).map(|why| format!("{}: {why}", node.name)));
        }
        Ok(problems)
    }
}

impl Members {
    /// Computes the chosen head and each node's standing for a kind of call. Heads after `horizon`, or in the
    /// future, are ignored.
    pub fn belief_for(&self, supervision: &Supervision, call: Call, horizon: Option<Slot>) -> Belief {
        let spec = supervision.agreement.spec();
        let horizon = horizon.or_else(|| Some(slot_now(spec.as_ref()?).next())).unwrap_or_default();
        let slots_per_epoch = spec.map_or(1, |spec| spec.preset.slots_per_epoch());
        let reports = self.nodes.iter().map(|node| report(supervision, node, call)).collect();
        Belief::new(reports, &self.branches.lock(), self.agreement, slots_per_epoch, horizon)
    }

    /// The belief that attestations follow, and that the status shows. Logs who is left out.
    pub fn belief(&self, supervision: &Supervision) -> Belief {
        let belief = self.belief_for(supervision, Call::AttestationData, None);
        for node in self.nodes.iter() {
            let why = why_left_out(&belief, node.id);
            let before = std::mem::replace(&mut node.health().left_out_because, why);
            match why {
                _ if why == before => {}
                Some(why) => tracing::warn!(node = %node.name, "{why}"),
                None => tracing::info!(node = %node.name, "beacon node is on the chosen branch again"),
            }
        }
        belief
    }
}

/// A node that is not on our chain has no say. One that was not reached since a reload has its former heads.
fn report(supervision: &Supervision, node: &Node, call: Call) -> Report {
    let may_ask = supervision.may_ask(node);
    let is_failing = node.is_failing(call);
    let is_late = node.routes().is_late(call);
    let health = node.health();
    if !may_ask && health.identity != Identity::Unverified {
        return Report::default();
    }
    let report = health.report(std::time::Instant::now(), supervision.budgets.keep_up);
    Report { is_failing, is_reliable: report.is_reliable && !is_late, ..report }
}
