//! Sends one request to the usable beacon nodes as [`crate::belief`] directs, and builds errors.

use crate::belief::Standing;
use crate::belief::choose::{Outcome, choose};
use crate::belief::question::{Basis, Grade, Question};
use crate::http::call::{Budget, Call};
use crate::http::error::{BeaconError, CallError, NodeName};
use crate::http::event::NodeId;
use crate::node::Node;
use crate::node::supervise::Supervision;
use std::sync::Arc;
use tokio::time::{Instant, timeout};
use types::Slot;

/// A request, and the beacon nodes to send it to, best score first.
#[derive(Debug)]
pub(crate) struct Panel {
    pub call: Call,
    pub budget: Budget,
    pub nodes: Vec<Arc<Node>>,
    pub question: Question,
    pub supervision: Arc<Supervision>,
}

/// The accepted responses, by rank. `best` is never empty.
#[derive(Debug)]
pub(crate) struct Chosen<T> {
    /// Tied for best, in `beacon.urls` order.
    pub best: Vec<(Arc<Node>, T)>,
    pub worse: Vec<(Arc<Node>, T)>,
}

/// A failed request.
#[derive(Debug)]
pub(crate) struct Failed<T> {
    call: Call,
    budget: Budget,
    pub attempts: Vec<(NodeName, CallError)>,
    /// Valid responses that too few nodes share, each with its count.
    pub outvoted: Vec<(NodeName, T, usize)>,
}

impl<T> From<Failed<T>> for BeaconError {
    fn from(Failed { call, budget, attempts, .. }: Failed<T>) -> Self {
        Self::AllFailed { call, budget: budget.total, attempts }
    }
}

impl Panel {
    /// Fetches responses that name no block, grading each by its node's head. Beside a node that works, one
    /// that fails this call gets only the hedge: it would hold back the other's "not found", or a retry.
    pub async fn read<T, F>(&self, ask: impl Fn(Arc<Node>, Instant) -> F) -> Result<Vec<T>, Failed<T>>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let basis = |node: &Node, _: &T| Basis::new(None, node.health().head_slot);
        let has_working = self.nodes.iter().any(|node| self.is_working(node));
        let ask = |node: Arc<Node>, deadline| {
            let is_cut_short = has_working && node.routes().fails(self.call);
            let answer = Box::pin(ask(node, deadline));
            async move {
                if is_cut_short {
                    return timeout(self.budget.hedge_delay, answer).await.unwrap_or(Err(CallError::Timeout));
                }
                answer.await
            }
        };
        let chosen = self.choose(ask, basis, |_, _| false).await?;
        Ok(chosen.best.into_iter().map(|(_, value)| value).collect())
    }

    fn standing(&self, node: NodeId) -> Standing {
        self.question.belief.standing(node, Slot(0))
    }

    fn is_working(&self, node: &Node) -> bool {
        self.standing(node.id) == Standing::InStep
    }

    /// Ranks responses. `ask` must obey its deadline.
    pub async fn choose<T, F>(
        &self,
        ask: impl Fn(Arc<Node>, Instant) -> F,
        basis: impl Fn(&Node, &T) -> Basis,
        is_same: impl Fn(&T, &T) -> bool,
    ) -> Result<Chosen<T>, Failed<T>>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let (began, basis) = (Instant::now(), &basis);
        let node = |id: NodeId| self.nodes.iter().find(|node| node.id == id);
        let ask = |id| {
            let asking = node(id).map(|node| (node, ask(Arc::clone(node), began + self.budget.total)));
            async move {
                let (node, answer) = asking.ok_or(CallError::AnotherChain)?;
                answer.await.map(|value| (basis(node, &value), value))
            }
        };
        let until_head = |id, slot| async move {
            if let Some(node) = node(id) {
                self.supervision.until_head(node, slot).await;
            }
        };
        let ids = self.nodes.iter().map(|node| node.id).collect();
        let Outcome { accepted, equals, refused, failures, slow } =
            choose(&self.question, ids, self.budget.hedge_delay, ask, until_head, is_same).await;
        for node in slow.into_iter().filter_map(node).filter(|_| self.call.tells_latency()) {
            node.health().note_slow(began.elapsed());
        }
        if equals > 0 {
            let mut all =
                accepted.into_iter().filter_map(|one| Some((Arc::clone(node(one.node)?), one.value)));
            return Ok(Chosen { best: all.by_ref().take(equals).collect(), worse: all.collect() });
        }
        let name = |id| node(id).map(|node| node.name.clone());
        let attempts = failures.into_iter().filter_map(|(id, error)| Some((name(id)?, error))).collect();
        let mut failed = Failed { call: self.call, budget: self.budget, attempts, outvoted: Vec::new() };
        for (name, answer) in refused.into_iter().filter_map(|answer| Some((name(answer.node)?, answer))) {
            match answer.grade {
                Grade::LeftOut if self.standing(answer.node) == Standing::Unconfirmed => {
                    failed.attempts.push((name, CallError::Unconfirmed));
                }
                Grade::LeftOut => failed.attempts.push((name, CallError::OtherBranch)),
                Grade::Behind => failed.attempts.push((name, CallError::Behind)),
                Grade::Stale(_) | Grade::PaysAnother(_) | Grade::Doubtful(_) | Grade::Current(_) => {
                    failed.outvoted.push((name, answer.value, answer.voices));
                }
            }
        }
        Err(failed)
    }
}
