//! The configured beacon nodes, with the tasks that supervise them.

use crate::belief::{Belief, Report};
use crate::http::error::{ChainError, SettingsError};
use crate::node::Node;
use crate::node::chain::slot_now;
use crate::node::health::Identity;
use crate::node::informed::keep_recipients_current;
use crate::node::optimism::recheck_optimistic;
use crate::node::relay::watch_relay;
use crate::node::settings::{Settings, build_nodes};
use crate::node::status::OTHER_BRANCH;
use crate::node::supervise::{Supervision, supervise};
use crate::node::timekeeper::watch_clock;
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
    pub(crate) nodes: Arc<[Arc<Node>]>,
    /// Nodes that must agree on checkpoints.
    pub(crate) agreement: usize,
    _tasks: JoinSet<()>,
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
        Self { nodes: nodes.into(), agreement: settings.agreement, _tasks: tasks }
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
        if set.nodes.len().saturating_sub(problems.len()) < set.agreement {
            return Err(ReplaceError::NotReady(problems.join("; ")));
        }
        Ok(set)
    }

    /// Computes the chosen head and each node's standing. Heads after `horizon`, or in the future, are
    /// ignored.
    pub(crate) fn belief(&self, supervision: &Supervision, horizon: Option<Slot>) -> Belief {
        let (spec, now) = (supervision.agreement.spec(), std::time::Instant::now());
        let report = |node: &Arc<Node>| {
            let may_ask = supervision.may_ask(node);
            if may_ask { node.health().report(now, supervision.budgets.keep_up) } else { Report::default() }
        };
        let horizon = horizon.or_else(|| Some(slot_now(spec.as_ref()?).next())).unwrap_or_default();
        let slots_per_epoch = spec.map_or(1, |spec| spec.preset.slots_per_epoch());
        let reports = self.nodes.iter().map(report).collect();
        let belief = Belief::new(reports, self.agreement, slots_per_epoch, horizon);
        for node in self.nodes.iter() {
            let is_apart = belief.is_other_branch(node.id);
            let was_apart = std::mem::replace(&mut node.health().was_on_other_branch, is_apart);
            match (was_apart, is_apart) {
                (false, true) => tracing::warn!(node = %node.name, "{OTHER_BRANCH}"),
                (true, false) => {
                    tracing::info!(node = %node.name, "beacon node is on the chosen branch again");
                }
                (true, true) | (false, false) => {}
            }
        }
        belief
    }

    fn problems(&self, supervision: &Supervision) -> Result<Vec<String>, ChainError> {
        let mut problems = Vec::new();
        for node in self.nodes.iter() {
            if let Identity::Refused(error) = &node.health().identity {
                return Err(error.clone());
            }
            problems.extend(supervision.why_not_ready(node).map(|why| format!("{}: {why}", node.name)));
        }
        Ok(problems)
    }
}
