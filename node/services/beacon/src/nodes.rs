//! All configured beacon nodes behind one type, which the operator uses.

use crate::ask::bids::Bids;
use crate::ask::broadcast::{Outgoing, Submission, submit_to_all};
use crate::ask::panel::Panel;
use crate::ask::parts::Batch;
use crate::belief::Belief;
use crate::belief::question::Question;
use crate::http::call::{Budget, Budgets, Call};
use crate::http::error::{BeaconError, CallError, ChainError, NodeName, Result, SettingsError};
use crate::http::event::BeaconEvent;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::node::agreement::Expectations;
use crate::node::chain::{epoch_of, slot_now};
use crate::node::forks::{self, ForkNotice, watch_forks};
use crate::node::heads::Heads;
use crate::node::health::Identity;
use crate::node::optimism::{NamedBlock, Vouches};
use crate::node::requests::RequestKind;
use crate::node::set::{Members, NodeSet, ReplaceError};
use crate::node::settings::{Settings, build_nodes};
use crate::node::slashing_stream::{self, Slashings};
use crate::node::splits::{self, watch_branches};
use crate::node::status::{NodeStatus, Status};
use crate::node::stream::{Sink, follow, follow_each};
use crate::node::supervise::Supervision;
use crate::node::timekeeper;
use crate::node::verdicts::Validity;
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;
use types::rules::BeaconSpec;
use types::timings::Timings;
use types::{BeaconFork, Epoch, PresetName, Root, Slot};

/// Why [`BeaconNodes::connect`] gave up.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The configuration cannot be used.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// A node's chain is wrong.
    #[error(transparent)]
    Chain(#[from] ChainError),
}

/// The configured beacon nodes. Clones share everything; the background work ends with the last clone.
#[derive(Debug, Clone)]
pub struct BeaconNodes {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    set: watch::Sender<NodeSet>,
    supervision: Arc<Supervision>,
    bids: Bids,
    /// Has one receiver for each task that is publishing a block or payload.
    publications: watch::Sender<()>,
    events_dropped: Arc<AtomicU64>,
    forks: AbortHandle,
    branches: AbortHandle,
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.forks.abort();
        self.branches.abort();
    }
}

impl BeaconNodes {
    /// Starts supervising the beacon nodes and returns at once; none needs to be up. Call inside a tokio
    /// runtime.
    ///
    /// # Errors
    /// The addresses cannot be used, or the process has no TLS provider installed.
    pub fn start(settings: &Settings, expected: Expectations) -> Result<Self, SettingsError> {
        let nodes = build_nodes(settings)?;
        let supervision = Supervision::new(settings, expected, nodes.len());
        let set = NodeSet::start(nodes, settings, &supervision);
        let split = settings.split_file.as_deref().and_then(splits::load);
        set.resume(split);
        let set = watch::Sender::new(set);
        let branches =
            watch_branches(Arc::clone(&supervision), set.subscribe(), settings.split_file.clone(), split);
        let forks = tokio::spawn(watch_forks(Arc::clone(&supervision), set.subscribe())).abort_handle();
        let events_dropped = Arc::new(AtomicU64::new(0));
        let inner = Inner {
            set,
            supervision,
            bids: Bids::default(),
            publications: watch::Sender::new(()),
            events_dropped,
            forks,
            branches: tokio::spawn(branches).abort_handle(),
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// [`Self::start`], then [`Self::wait_for_chain`].
    ///
    /// # Errors
    /// The settings cannot be used, or the nodes are on another chain than expected. Nodes that are down or
    /// syncing are no error: they are waited for.
    pub async fn connect(
        settings: &Settings,
        expected: Expectations,
    ) -> Result<(Self, Arc<BeaconSpec>), ConnectError> {
        let nodes = Self::start(settings, expected)?;
        let chain = nodes.wait_for_chain().await?;
        Ok((nodes, chain))
    }

    /// Returns the chain's spec. Waits until every beacon node was probed once and one is on the expected
    /// chain; indefinitely if none is reachable.
    ///
    /// # Errors
    /// Every node that responds is on the wrong chain, or two contradict each other. This ends the process.
    pub async fn chain(&self) -> Result<Arc<BeaconSpec>, ChainError> {
        self.supervision().agreement.wait(|| true).await
    }

    /// As [`Self::chain`], but keeps waiting for unreachable nodes when the others are on another chain. A
    /// service is not restarted after this error, so an outage of the right node must not cause it.
    ///
    /// # Errors
    /// Every configured node is on another chain than expected, or two contradict each other.
    pub async fn wait_for_chain(&self) -> Result<Arc<BeaconSpec>, ChainError> {
        let is_refused = |node: &Arc<Node>| matches!(node.health().identity, Identity::Refused(_));
        self.supervision().agreement.wait(|| self.all().iter().all(is_refused)).await
    }

    /// Connects to new beacon nodes, for [`Self::replace`], while the old ones serve.
    ///
    /// # Errors
    /// One is on another chain, or fewer than must agree are ready after `max_wait`.
    pub async fn try_others(&self, settings: &Settings, max_wait: Duration) -> Result<NodeSet, ReplaceError> {
        let agreement = &self.supervision().agreement;
        if agreement.spec().is_none() {
            // Until our chain is known, a node on the wrong one would end the process. So try them in
            // isolation first.
            let apart = Supervision::new(settings, agreement.expected, settings.urls.len());
            NodeSet::ready(settings, &apart, max_wait).await?;
        }
        NodeSet::ready(settings, self.supervision(), max_wait).await
    }

    /// Switches to new beacon nodes. Pending calls finish on the old ones.
    pub fn replace(&self, set: NodeSet) {
        set.succeed(&self.members());
        self.inner.set.send_replace(set);
        self.supervision().heads_changed.notify_one();
        self.tell_again();
    }

    /// Opens the event streams. They close when the receiver is dropped. The queue holds
    /// [`crate::node::stream::EVENT_QUEUE`] events; at the bound the newest is dropped and counted
    /// ([`Status::events_dropped`]).
    #[must_use]
    pub fn subscribe(&self) -> mpsc::Receiver<BeaconEvent> {
        let (sink, events) = Sink::new(Arc::clone(&self.inner.events_dropped));
        tokio::spawn(follow(self.inner.set.subscribe(), Arc::clone(self.supervision()), sink));
        events
    }

    /// Subscribes to slashings from every beacon node's events and from every block that
    /// [`Self::block_votes`] reads. The streams close when the result is dropped. Slashings may repeat, and
    /// are not verified.
    #[must_use]
    pub fn slashings(&self) -> Slashings {
        let (sets, supervision) = (self.inner.set.subscribe(), Arc::clone(self.supervision()));
        let ((out, of_events), of_blocks) = (mpsc::channel(1), supervision.block_slashings.subscribe());
        tokio::spawn(async move {
            let stream = |node: Arc<Node>| {
                let (supervision, out) = (Arc::clone(&supervision), out.clone());
                async move { slashing_stream::keep_open(&node, &supervision, &out).await }
            };
            follow_each(sets, out.closed(), stream).await;
        });
        Slashings { of_events, of_blocks }
    }

    /// The status of every node, for readiness, status pages and metrics.
    #[must_use]
    pub fn status(&self) -> Status {
        let belief = self.members().belief(self.supervision());
        let nodes: Vec<NodeStatus> = self
            .ordered(Call::AttestationData, &belief)
            .into_iter()
            .chain(self.all().iter().filter(|node| !self.supervision().may_ask(node)).cloned())
            .map(|node| NodeStatus::of(&node, &belief, self.supervision()))
            .collect();
        let events_dropped = self.inner.events_dropped.load(Ordering::Relaxed);
        Status { nodes, agreement: self.agreement(), slot: self.slot_now(Call::Syncing).ok(), events_dropped }
    }

    /// Samples each usable beacon node's clock until [`NodeStatus::clock`] has an estimate, for callers that
    /// cannot wait for duties to do that.
    pub async fn complete_clocks(&self) {
        let nodes = self.usable(Call::Version).unwrap_or_default();
        futures::future::join_all(
            nodes.iter().map(|node| timekeeper::sample_until_known(self.budgets(), node)),
        )
        .await;
    }

    /// Request timings since startup, by beacon node and kind.
    #[must_use]
    pub fn requests(&self) -> Vec<(NodeName, RequestKind, Timings)> {
        let mut all = Vec::new();
        for node in self.all().iter() {
            all.extend(node.requests.all().into_iter().map(|(kind, took)| (node.name.clone(), kind, took)));
        }
        all
    }

    /// Requests that duty preparations be resent to all beacon nodes.
    pub fn tell_again(&self) {
        self.supervision().request_resend();
    }

    pub(crate) async fn submit(&self, call: Call, request: impl Into<Outgoing>) -> Result<Submission> {
        submit_to_all(self.supervision(), self.usable(call)?, call, request.into()).await
    }

    /// Submits a batch in JSON to every node; `fork` is for the calls that name one.
    pub(crate) async fn submit_batch<T: Serialize>(
        &self,
        call: Call,
        path: &str,
        fork: Option<BeaconFork>,
        items: &[T],
    ) -> Result<Submission> {
        if items.is_empty() {
            return Err(BeaconError::Unsendable { call, why: "an empty batch" });
        }
        self.submit(call, Batch::new(call, path, fork.map(BeaconFork::name), items)?).await
    }

    /// A counter that is incremented whenever duty preparations (fee recipients, preferences, subscriptions)
    /// must be resent: a beacon node came back, perhaps from a restart, its event stream was reopened, or it
    /// did not accept them.
    #[must_use]
    pub fn uninformed(&self) -> watch::Receiver<u64> {
        self.supervision().uninformed.subscribe()
    }

    /// The usable nodes, best first; at least one.
    pub(crate) fn usable(&self, call: Call) -> Result<Vec<Arc<Node>>> {
        let nodes = self.ordered(call, &self.belief(call, None));
        if nodes.is_empty() { Err(self.no_usable_node(call)) } else { Ok(nodes) }
    }

    /// Lists the forks that this node cannot follow now, or not with all beacon nodes; none before the chain
    /// is known.
    #[must_use]
    pub fn fork_notices(&self) -> Vec<ForkNotice> {
        forks::notices(self.supervision(), &self.inner.set.borrow())
    }

    /// Every configured node, in the order of the configuration.
    pub(crate) fn all(&self) -> Arc<[Arc<Node>]> {
        Arc::clone(&self.inner.set.borrow().members.nodes)
    }

    pub(crate) fn members(&self) -> Arc<Members> {
        Arc::clone(&self.inner.set.borrow().members)
    }

    /// The slot of a recent block, if a beacon node reported it.
    #[must_use]
    pub fn slot_of(&self, block: Root) -> Option<Slot> {
        self.heads().slot_of(block)
    }

    /// Whether a beacon node announced this block as optimistic, and none has verified it. An unknown block
    /// also counts while all nodes with a head are optimistic, since a syncing node sends no events.
    #[must_use]
    pub fn is_unverified(&self, root: Root) -> bool {
        match self.supervision().verdicts.of(root) {
            Validity::Verified | Validity::AwaitsPayload(_) => false,
            Validity::Optimistic(_) => true,
            Validity::Unknown => {
                let nodes = self.all();
                nodes.iter().any(|node| node.health().is_optimistic())
                    && nodes.iter().all(|node| node.health().verified_head().is_none())
            }
        }
    }

    /// Like [`Self::is_unverified`], for a signature that also vouches for the payload, which from Gloas on
    /// follows the block.
    #[must_use]
    pub fn is_payload_unverified(&self, root: Root) -> bool {
        matches!(self.supervision().verdicts.of(root), Validity::AwaitsPayload(_)) || self.is_unverified(root)
    }

    pub(crate) fn heads(&self) -> &Arc<Heads> {
        &self.inner.supervision.heads
    }

    pub(crate) fn bids(&self) -> &Bids {
        &self.inner.bids
    }

    pub(crate) fn publications(&self) -> &watch::Sender<()> {
        &self.inner.publications
    }

    pub(crate) fn agreement(&self) -> usize {
        self.inner.set.borrow().members.agreement
    }

    pub(crate) fn supervision(&self) -> &Arc<Supervision> {
        &self.inner.supervision
    }

    pub(crate) fn budgets(&self) -> &Budgets {
        &self.inner.supervision.budgets
    }

    pub(crate) fn budget(&self, call: Call) -> Budget {
        self.budgets().of(call)
    }

    /// The chain's spec, once it is known.
    pub(crate) fn spec(&self, call: Call) -> Result<Arc<BeaconSpec>> {
        self.supervision().agreement.spec().ok_or_else(|| self.no_usable_node(call))
    }

    /// The preset of the chain.
    pub(crate) fn preset(&self, call: Call) -> Result<PresetName> {
        Ok(self.spec(call)?.preset)
    }

    /// The current slot by our clock.
    pub(crate) fn slot_now(&self, call: Call) -> Result<Slot> {
        Ok(slot_now(&*self.spec(call)?))
    }

    /// The fork of a slot on the chain.
    pub(crate) fn fork_of(&self, call: Call, slot: Slot) -> Result<BeaconFork> {
        let epoch = self.epoch_of(call, slot)?;
        let spec = self.spec(call)?;
        Ok(spec.forks.at(epoch))
    }

    /// The epoch of a slot by the preset of the chain.
    pub(crate) fn epoch_of(&self, call: Call, slot: Slot) -> Result<Epoch> {
        Ok(epoch_of(&*self.spec(call)?, slot))
    }

    fn belief(&self, call: Call, horizon: Option<Slot>) -> Belief {
        self.inner.set.borrow().members.belief_for(self.supervision(), call, horizon)
    }

    /// Prepares a request to the usable beacon nodes. Heads after `horizon` are ignored.
    pub(crate) fn panel(
        &self,
        call: Call,
        horizon: Option<Slot>,
        question: impl FnOnce(Belief) -> Question,
    ) -> Result<Panel> {
        let belief = self.belief(call, horizon);
        let nodes = self.ordered(call, &belief);
        if nodes.is_empty() {
            return Err(self.no_usable_node(call));
        }
        let supervision = Arc::clone(self.supervision());
        Ok(Panel { call, budget: self.budget(call), nodes, question: question(belief), supervision })
    }

    /// Returns the first response, trying the best beacon node first, and the next after a failure or delay.
    pub(crate) async fn read_with<T, F>(
        &self,
        call: Call,
        ask: impl Fn(Arc<Node>, tokio::time::Instant) -> F,
    ) -> Result<T>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let answers = self.panel(call, None, Question::read)?.read(ask).await?;
        answers.into_iter().next().ok_or_else(|| self.no_usable_node(call))
    }

    /// Collects the responses of all beacon nodes, waiting briefly for slow ones. Returns at least one.
    pub(crate) async fn survey<T, F>(
        &self,
        call: Call,
        ask: impl Fn(Arc<Node>, tokio::time::Instant) -> F,
    ) -> Result<Vec<T>>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let question = |belief| Question::survey(belief, self.budget(call).hedge_delay);
        Ok(self.panel(call, None, question)?.read(ask).await?)
    }

    pub(crate) async fn read<T>(
        &self,
        call: Call,
        request: Request,
        read: impl Fn(&Reply) -> Result<T, CallError> + Copy,
    ) -> Result<T> {
        let request = &request;
        let supervision = self.supervision();
        let ask = |node: Arc<Node>, deadline| async move {
            supervision.ask(&node, call, request, deadline, read).await
        };
        self.read_with(call, ask).await
    }

    /// Like [`Self::read`], for a response to be signed: the block that `named` finds in it must be verified.
    pub(crate) async fn read_verified<T>(
        &self,
        call: Call,
        request: Request,
        read: impl Fn(&Reply) -> Result<T, CallError> + Copy,
        named: impl Fn(&T) -> (NamedBlock, Vouches) + Copy,
    ) -> Result<T> {
        let request = &request;
        let supervision = self.supervision();
        let ask = |node: Arc<Node>, deadline| async move {
            supervision.ask_verified(&node, call, request, deadline, read, named).await
        };
        self.read_with(call, ask).await
    }

    /// Like [`Self::read_verified`], but asks all nodes, and returns the response with the most `signers`.
    pub(crate) async fn read_fullest<T>(
        &self,
        call: Call,
        request: Request,
        read: impl Fn(&Reply) -> Result<T, CallError> + Copy,
        named: impl Fn(&T) -> (NamedBlock, Vouches) + Copy,
        signers: impl Fn(&T) -> usize,
    ) -> Result<T> {
        let request = &request;
        let supervision = self.supervision();
        let ask = |node: Arc<Node>, deadline| async move {
            supervision.ask_verified(&node, call, request, deadline, read, named).await
        };
        let answers = self.survey(call, ask).await?;
        answers.into_iter().max_by_key(signers).ok_or_else(|| self.no_usable_node(call))
    }

    /// The usable nodes by their score. Last come those that fail `call` or are late for it, and then those
    /// that are left out.
    fn ordered(&self, call: Call, belief: &Belief) -> Vec<Arc<Node>> {
        let mut nodes: Vec<_> =
            self.all().iter().filter(|node| self.supervision().may_ask(node)).cloned().collect();
        nodes.sort_by_cached_key(|node| {
            let is_late = node.routes().is_late(call);
            (belief.is_left_out(node.id), node.is_failing(call), is_late, node.score(belief.head()))
        });
        nodes
    }

    pub(crate) fn no_usable_node(&self, call: Call) -> BeaconError {
        let reason = |node: &Arc<Node>| {
            (node.name.clone(), self.supervision().why_not_ready(node).unwrap_or_default())
        };
        BeaconError::NoUsableNode { call, nodes: self.all().iter().map(reason).collect() }
    }
}
