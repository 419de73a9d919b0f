//! Supervises one node in the background: is it reachable, on our chain, synced, and are its connections
//! open?
//!
//! A node's genesis and configuration are verified when it is first reached, when it comes back after being
//! lost, and every few minutes, as another chain may have been started at the same URL. A request to a lost
//! node verifies it first, if its supervisor has not yet. In between, the node is probed once per slot, or at
//! once after a call failed through its fault. Every second probe, and each after a failure, also opens the
//! spare connections for the next duty. A node that comes back, or is reached for the first time, is sent the
//! current fee recipients: it may build a block before the next regular update.
//!
//! A node that has just turned optimistic is probed sooner, as that often passes in a moment. A syncing node
//! gets less load: no spare connections, no probe for each failed call, and a delay before a rejected call is
//! retried.

use crate::http::call::{Budgets, Call};
use crate::http::error::CallError;
use crate::http::slashing::Slashing;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::node::agreement::{Agreement, Expectations};
use crate::node::chain::{self, ReportedChain};
use crate::node::forks::{self, MissingFork};
use crate::node::heads::Heads;
use crate::node::health::{Identity, SyncState};
use crate::node::informed::Preparations;
use crate::node::redial::Redial;
use crate::node::settings::Settings;
use crate::node::slashing_stream::BLOCK_SLASHINGS;
use crate::node::state;
use crate::node::status::describe_unanswered;
use crate::node::verdicts::Verdicts;
use common::Backoff;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::{Notify, broadcast, watch};
use tokio::time::{Instant, sleep, timeout};
use types::Slot;

/// State shared by all node supervisors.
#[derive(Debug)]
pub(crate) struct Supervision {
    pub budgets: Budgets,
    pub agreement: Agreement,
    pub heads: Arc<Heads>,
    /// Notified when a node has announced or reported its head, so that the chains are compared.
    pub heads_changed: Notify,
    pub verdicts: Verdicts,
    /// Connections left open to each node after a probe.
    pub spare_connections: usize,
    /// The fee recipients last sent to all beacon nodes.
    pub preparations: Mutex<Preparations>,
    /// Incremented when a beacon node may lack duty preparations: it came back, or rejected them.
    pub uninformed: watch::Sender<u64>,
    /// Sender of slashings in fetched blocks.
    pub block_slashings: broadcast::Sender<Arc<Slashing>>,
}

impl Supervision {
    /// Creates the state for `nodes` unverified nodes.
    pub fn new(settings: &Settings, expected: Expectations, nodes: usize) -> Arc<Self> {
        Arc::new(Self {
            budgets: settings.budgets.clone(),
            agreement: Agreement::new(expected, nodes),
            heads: Arc::default(),
            heads_changed: Notify::new(),
            verdicts: Verdicts::default(),
            spare_connections: settings.spare_connections,
            preparations: Mutex::default(),
            uninformed: watch::Sender::new(0),
            block_slashings: broadcast::Sender::new(BLOCK_SLASHINGS),
        })
    }

    /// Whether the chain is in Gloas by our clock.
    pub fn is_gloas(&self) -> bool {
        self.agreement.spec().is_some_and(|spec| chain::is_gloas_at(&spec, chain::slot_now(&spec)))
    }

    /// Sends a request to a beacon node. A lost node's chain is verified first: another chain may now run at
    /// its URL, and we would attest to it. Its supervisor checks that too, but only periodically.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn ask<T>(
        &self,
        node: &Node,
        call: Call,
        request: &Request,
        deadline: Instant,
        read: impl FnOnce(&Reply) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        if node.health().is_lost() {
            self.check_chain(node, &fetch_chain(node, |_| deadline).await?);
            if !self.may_ask(node) {
                return Err(CallError::AnotherChain);
            }
        }
        let refusal = node.health().paused_call_error(call, std::time::Instant::now());
        if let Some(refusal) = refusal {
            return Err(refusal);
        }
        let answer = node.ask(call, request, deadline, read).await;
        if let Err(error) = &answer {
            node.health().pause_call(call, error, std::time::Instant::now() + self.budgets.retry);
        }
        answer
    }

    /// Fetches and records the sync state.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn probe(&self, node: &Node, deadline: Instant) -> Result<SyncState, CallError> {
        let asked = std::time::Instant::now();
        let sync = node.ask(Call::Syncing, &state::syncing_request(), deadline, state::read_syncing).await?;
        let mut sync = self.agreement.spec().map_or(sync, |spec| sync.at(chain::slot_now(&spec)));
        if sync.optimistic && sync.is_synced() && self.is_gloas() && self.may_ask(node) {
            sync.optimistic = !Box::pin(self.inspect_optimistic(node, "head")).await;
        }
        // What it failed while it was down, syncing or optimistic says nothing of it now.
        if node.health().verified_head().is_none() {
            node.routes().clear();
        }
        node.health().note_sync(sync, asked, std::time::Instant::now());
        self.heads_changed.notify_one();
        Ok(sync)
    }

    /// Waits until a node announces or reports a head in or after `slot`.
    pub async fn until_head(&self, node: &Node, slot: Slot) {
        let mut told = node.told.subscribe();
        tokio::select! {
            () = self.poll_head(node, slot) => {}
            _ = told.wait_for(|head| *head >= Some(slot)) => {}
        }
    }

    /// The same by probes alone, for a node whose event may not come.
    pub async fn poll_head(&self, node: &Node, slot: Slot) {
        while node.health().head_slot < Some(slot) {
            sleep(self.budgets.data.hedge_delay).await;
            let _failed = self.probe(node, Instant::now() + self.budgets.of(Call::Syncing).total).await;
        }
    }

    /// The first fork that this process follows and the node has not scheduled.
    pub fn missing_fork(&self, node: &Node) -> Option<MissingFork> {
        let theirs = {
            let health = node.health();
            health.forks.clone().filter(|_| health.is_usable())
        };
        forks::missing_fork(&self.agreement.settled()?, &*theirs?)
    }

    /// The missing fork that excludes a node, if any.
    pub fn left_out(&self, node: &Node) -> Option<MissingFork> {
        self.missing_fork(node).filter(|lack| lack.is_left_out)
    }

    /// Whether calls may go to this node: it is on our chain, and not excluded at a fork.
    pub fn may_ask(&self, node: &Node) -> bool {
        let is_usable = node.health().is_usable();
        is_usable && self.left_out(node).is_none()
    }

    /// Why the node is not ready, in one line; `None` when it is.
    pub fn why_not_ready(&self, node: &Node) -> Option<String> {
        self.left_out(node).map(|lack| lack.to_string()).or_else(|| node.health().why_not_ready())
    }

    /// Checks a node's reported chain against ours.
    fn check_chain(&self, node: &Node, reported: &ReportedChain) {
        node.health().forks = Some(Arc::clone(&reported.forks));
        node.set_identity(match self.agreement.check_chain(&node.name, reported) {
            Ok(()) => Identity::Verified,
            Err(error) => Identity::Refused(error),
        });
    }
}

/// The last logged readiness of a node, so that only changes are logged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LoggedState {
    Nothing,
    Ready,
    NotReady,
}

/// Supervises `node` forever.
pub(crate) async fn supervise(supervision: Arc<Supervision>, node: Arc<Node>) {
    let mut seen = LoggedState::Nothing;
    let mut verified_at: Option<Instant> = None;
    let budgets = &supervision.budgets;
    let mut recheck = Backoff::new(budgets.events_pause, budgets.probe);
    let mut is_warm = false;
    let mut redial = Redial::default();
    let mut unanswered = Vec::new();
    loop {
        let is_redialled = redial.before_check(&supervision, &node);
        is_warm &= !is_redialled;
        // Recheck an excluded node every time, to notice an upgrade.
        let stale = is_redialled
            || verified_at.is_none_or(|at| at.elapsed() >= budgets.reverify)
            || supervision.left_out(&node).is_some();
        let check = run_health_check(&supervision, &node, stale, &mut is_warm);
        let round = counting_attempt(&supervision, &node, check).await;
        redial.after_check(&supervision, &node);
        supervision.agreement.note_attempt(node.id);
        if round == CheckResult::Verified && verified_at.is_none() && node.health().is_usable() {
            // A restart may have added a relay.
            node.health().relay.refusal = None;
            supervision.send_recipients(&node).await;
            supervision.request_resend();
        }
        supervision.resend_if_due(&node);
        verified_at = match round {
            CheckResult::Verified => Some(Instant::now()),
            CheckResult::Answered => verified_at,
            // The next contact may be with another chain.
            CheckResult::Lost => None,
        };
        seen = log_readiness(&supervision, &node, seen);
        unanswered = log_unanswered(&node, &unanswered);
        if round == CheckResult::Lost {
            sleep(budgets.retry).await;
            continue;
        }
        let (is_syncing, is_optimistic) = {
            let health = node.health();
            (health.is_syncing(), health.is_optimistic())
        };
        if !is_optimistic {
            recheck.reset();
        }
        let pause = if is_optimistic && !is_syncing { recheck.failed() } else { budgets.probe };
        let trouble = async {
            if is_syncing {
                sleep(budgets.retry).await;
            }
            node.trouble.notified().await;
        };
        tokio::select! {
            () = sleep(pause) => {}
            () = trouble => is_warm = false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CheckResult {
    /// Responded, and its chain was checked.
    Verified,
    /// Answered the probe.
    Answered,
    /// Did not answer.
    Lost,
}

/// Awaits a health check. The start waits no longer for a node that is slow on several routes than for one
/// that is silent.
async fn counting_attempt(
    supervision: &Supervision,
    node: &Node,
    check: impl Future<Output = CheckResult>,
) -> CheckResult {
    let mut check = Box::pin(check);
    if let Ok(result) = timeout(supervision.budgets.of(Call::Genesis).total, &mut check).await {
        return result;
    }
    supervision.agreement.note_attempt(node.id);
    check.await
}

/// Runs one health check. `is_warm` says whether the last one opened spare connections, which servers keep
/// for 30 s or more.
async fn run_health_check(
    supervision: &Supervision,
    node: &Node,
    verify: bool,
    is_warm: &mut bool,
) -> CheckResult {
    let was_warm = std::mem::take(is_warm);
    let verified = if verify { verify_chain(supervision, node).await } else { Ok(()) };
    let probed = match verified {
        Ok(()) => supervision.probe(node, Instant::now() + supervision.budgets.of(Call::Syncing).total).await,
        Err(error) => Err(error),
    };
    if let Err(error) = &probed {
        let mut health = node.health();
        health.sync = None;
        // A server that never passed as a beacon node may not be one.
        let is_stranger = !health.is_usable()
            && matches!(error, CallError::Status { status: 501, .. } | CallError::Malformed(_));
        if !error.blames_node() || is_stranger {
            health.note_refusal(error);
        }
        return CheckResult::Lost;
    }
    let round = if verify { CheckResult::Verified } else { CheckResult::Answered };
    let sync = match probed {
        Ok(sync) if sync.is_synced() && supervision.may_ask(node) => sync,
        Ok(_) | Err(_) => return round,
    };
    if !sync.optimistic {
        supervision.verdicts.news.send_replace(());
    } else if !supervision.is_gloas() {
        // It may have no event stream. From Gloas on, the probe did this.
        supervision.inspect_optimistic(node, "head").await;
    }
    if !was_warm {
        let deadline = Instant::now() + supervision.budgets.of(Call::Version).total;
        node.http.warm(&state::version_request(), supervision.spare_connections, deadline).await;
        *is_warm = true;
    }
    round
}

/// Fetches a node's chain and version, and checks the chain.
async fn verify_chain(supervision: &Supervision, node: &Node) -> Result<(), CallError> {
    let deadline = |call| Instant::now() + supervision.budgets.of(call).total;
    let reported = fetch_chain(node, deadline).await?;
    let ask_version = state::version_request();
    let version =
        match node.ask(Call::Version, &ask_version, deadline(Call::Version), state::read_version).await {
            // Some gateways hide the optional version.
            Err(error) if error.is_final() => None,
            version => Some(node.http.hide(&version?)),
        };
    node.health().version = version;
    supervision.check_chain(node, &reported);
    Ok(())
}

/// Fetches a node's genesis and configuration.
async fn fetch_chain(node: &Node, deadline: impl Fn(Call) -> Instant) -> Result<ReportedChain, CallError> {
    let ask_genesis = chain::genesis_request();
    let genesis = node.ask(Call::Genesis, &ask_genesis, deadline(Call::Genesis), chain::read_genesis).await?;
    let read = |reply: &_| ReportedChain::new(&chain::read_config(reply)?, genesis);
    node.ask(Call::Spec, &chain::spec_request(), deadline(Call::Spec), read).await
}

/// Logs when a node leaves a further call unanswered, or none any more. Returns those calls.
fn log_unanswered(node: &Node, before: &[Call]) -> Vec<Call> {
    let unanswered = node.unanswered();
    let is_ready = node.health().why_not_ready().is_none();
    if unanswered.iter().any(|one| !before.contains(&one.call)) {
        tracing::warn!(name: common::NEVER_FOLDED, node = %node.name, "beacon node {}", describe_unanswered(&unanswered));
    } else if unanswered.is_empty() && !before.is_empty() && is_ready {
        tracing::info!(node = %node.name, "beacon node no longer fails requests");
    }
    unanswered.iter().map(|one| one.call).collect()
}

/// Logs a change in readiness, but not in the reason, whose figures change every round while a node syncs.
fn log_readiness(supervision: &Supervision, node: &Node, before: LoggedState) -> LoggedState {
    let why = supervision.why_not_ready(node);
    let version = node.health().version.clone();
    match why {
        None => {
            if before != LoggedState::Ready {
                tracing::info!(node = %node.name, version, "beacon node is ready");
            }
            LoggedState::Ready
        }
        Some(why) => {
            if before != LoggedState::NotReady {
                tracing::warn!(name: common::NEVER_FOLDED, node = %node.name, why, "beacon node is not ready; retrying");
            }
            LoggedState::NotReady
        }
    }
}
