//! Supervises one node in the background: is it reachable, on our chain, synced, and are its connections open?
//!
//! A node is verified (genesis and configuration) when it is first reached, when it comes back after having been lost, and every
//! few minutes, as another chain may have been started at the same address. Whoever asks a lost node something before its supervisor has
//! seen it again asks first who it is. Between these it is probed once a slot, or at once
//! after a call failed through its fault. Every second probe, and each after trouble, also opens the spare connections that the next duty will want. A node that was
//! lost, or is reached for the first time, is told the fee recipients that the others know already: it may build a block before they
//! are told anew.
//!
//! A node that has just turned optimistic is probed sooner, as that often passes in a moment. One that is syncing is spared: no spare
//! connections, no probe for each failed call, and a pause before a call that it refused is made again.

use crate::http::call::{Budgets, Call};
use crate::http::error::CallError;
use crate::http::slashing::Slashing;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::node::agreement::{Agreement, Expectations};
use crate::node::chain::{self, Reported};
use crate::node::forks::{self, Lack};
use crate::node::heads::Heads;
use crate::node::health::{Identity, SyncState};
use crate::node::informed::Preparations;
use crate::node::settings::Settings;
use crate::node::slashing_stream::BLOCK_SLASHINGS;
use crate::node::state;
use crate::node::verdicts::Verdicts;
use common::Backoff;
use common::sync::Mutex;
use std::sync::Arc;
use tokio::sync::{broadcast, watch};
use tokio::time::{Instant, sleep};

/// What the supervisors of all nodes share.
#[derive(Debug)]
pub(crate) struct Supervision {
    pub budgets: Budgets,
    pub agreement: Agreement,
    pub heads: Arc<Heads>,
    pub verdicts: Verdicts,
    /// Connections that lie open at each node after a probe.
    pub spare_connections: usize,
    /// What every node was told last of the fee recipients.
    pub preparations: Mutex<Preparations>,
    /// Counts the nodes that may not know what all are to know: they came back, or did not take it.
    pub uninformed: watch::Sender<u64>,
    /// The slashings in the blocks that are read.
    pub block_slashings: broadcast::Sender<Arc<Slashing>>,
}

impl Supervision {
    /// For `nodes` nodes whose chain is not settled yet.
    pub fn new(settings: &Settings, expected: Expectations, nodes: usize) -> Arc<Self> {
        Arc::new(Self {
            budgets: settings.budgets.clone(),
            agreement: Agreement::new(expected, nodes),
            heads: Arc::default(),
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

    /// Asks a node, and before that who it is if it was lost: another chain may have been started at its address, and what it says of
    /// that one would be voted for. Its supervisor finds out too, but looks only from time to time.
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
            self.judge(node, &reported(node, |_| deadline).await?);
            if !self.may_ask(node) {
                return Err(CallError::AnotherChain);
            }
        }
        let refusal = node.health().refusal(call, std::time::Instant::now());
        if let Some(refusal) = refusal {
            return Err(refusal);
        }
        let answer = node.ask(call, request, deadline, read).await;
        if let Err(error) = &answer {
            node.health().rest(call, error, std::time::Instant::now() + self.budgets.retry);
        }
        answer
    }

    /// Asks for a sync report, and remembers it.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn probe(&self, node: &Node, deadline: Instant) -> Result<SyncState, CallError> {
        let asked = std::time::Instant::now();
        let sync = node.ask(Call::Syncing, &state::syncing_request(), deadline, state::read_syncing).await?;
        let mut sync = self.agreement.spec().map_or(sync, |spec| sync.at(chain::slot_now(&spec)));
        if sync.optimistic && sync.is_synced() && self.is_gloas() && self.may_ask(node) {
            sync.optimistic = !Box::pin(self.examine(node, "head")).await;
        }
        node.health().note_sync(sync, asked, std::time::Instant::now());
        Ok(sync)
    }

    /// The first fork that this process follows and the node has not scheduled.
    pub fn lack(&self, node: &Node) -> Option<Lack> {
        let theirs = {
            let health = node.health();
            health.forks.clone().filter(|_| health.is_usable())
        };
        forks::lack(&self.agreement.settled()?, &*theirs?)
    }

    /// Why a node of our chain is not asked any more.
    pub fn left_out(&self, node: &Node) -> Option<Lack> {
        self.lack(node).filter(|lack| lack.is_left_out)
    }

    /// Whether calls may go to this node: it is on our chain, and not left out at a fork.
    pub fn may_ask(&self, node: &Node) -> bool {
        let is_usable = node.health().is_usable();
        is_usable && self.left_out(node).is_none()
    }

    /// Why the node is not ready, in one line; `None` when it is.
    pub fn why_not_ready(&self, node: &Node) -> Option<String> {
        self.left_out(node).map(|lack| lack.to_string()).or_else(|| node.health().why_not_ready())
    }

    /// Holds what a node reports against our chain.
    fn judge(&self, node: &Node, reported: &Reported) {
        node.health().forks = Some(Arc::clone(&reported.forks));
        node.set_identity(match self.agreement.judge(&node.name, reported) {
            Ok(()) => Identity::Verified,
            Err(error) => Identity::Refused(error),
        });
    }
}

/// A request, and its older form for nodes that do not know the newer one.
#[derive(Debug, Clone)]
pub(crate) struct Query {
    request: Request,
    fallback: Option<Request>,
}

impl From<Request> for Query {
    fn from(request: Request) -> Self {
        Self { request, fallback: None }
    }
}

impl Query {
    pub const fn with_fallback(request: Request, fallback: Request) -> Self {
        Self { request, fallback: Some(fallback) }
    }
}

impl Supervision {
    /// As [`Self::ask`], in the older form where the node refuses the newer one: clients differ in the status for a form that they do not know.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn ask_either<T>(
        &self,
        node: &Node,
        call: Call,
        query: &Query,
        deadline: Instant,
        read: impl Fn(&Reply) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        let answer = self.ask(node, call, &query.request, deadline, &read).await;
        match (&answer, &query.fallback) {
            (Err(error), Some(fallback)) if error.is_final() => {
                match self.ask(node, call, fallback, deadline, read).await {
                    // Then the first refusal was about the question, and names the cause.
                    Err(second)
                        if second.is_unknown_call() && (error.is_not_found() || !error.is_unknown_call()) =>
                    {
                        answer
                    }
                    second => second,
                }
            }
            (Ok(_) | Err(_), _) => answer,
        }
    }
}

/// What the last round said, to tell changes from repetitions in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Seen {
    Nothing,
    Ready,
    NotReady,
}

/// Looks after `node` for ever.
pub(crate) async fn supervise(supervision: Arc<Supervision>, node: Arc<Node>) {
    let mut seen = Seen::Nothing;
    let mut verified_at: Option<Instant> = None;
    let budgets = &supervision.budgets;
    let mut recheck = Backoff::new(budgets.events_pause, budgets.probe);
    let mut is_warm = false;
    loop {
        // A node that is left out is back as soon as it is upgraded.
        let stale = verified_at.is_none_or(|at| at.elapsed() >= budgets.reverify)
            || supervision.left_out(&node).is_some();
        let round = look(&supervision, &node, stale, &mut is_warm).await;
        supervision.agreement.note_attempt(node.id);
        if round == Round::Verified && verified_at.is_none() && node.health().is_usable() {
            // It may have been restarted in order to get one.
            node.health().relay.refusal = None;
            supervision.prepare(&node).await;
            supervision.note_uninformed();
        }
        supervision.tell_if_owed(&node);
        verified_at = match round {
            Round::Verified => Some(Instant::now()),
            Round::Answered => verified_at,
            // The next contact may be with another chain.
            Round::Lost => None,
        };
        seen = report(&supervision, &node, seen);
        if round == Round::Lost {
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
enum Round {
    /// Answered, and found to be on our chain or not.
    Verified,
    /// Answered the probe.
    Answered,
    /// Did not answer.
    Lost,
}

/// `is_warm` tells whether the last look opened the spare connections. Servers leave idle ones open for half a minute or more.
async fn look(supervision: &Supervision, node: &Node, verify: bool, is_warm: &mut bool) -> Round {
    let was_warm = std::mem::take(is_warm);
    let verified = if verify { introduce(supervision, node).await } else { Ok(()) };
    let probed = match verified {
        Ok(()) => supervision.probe(node, Instant::now() + supervision.budgets.of(Call::Syncing).total).await,
        Err(error) => Err(error),
    };
    if let Err(error) = &probed {
        let mut health = node.health();
        health.sync = None;
        // Who has never answered as a beacon node may be something else.
        let is_stranger = !health.is_usable()
            && matches!(error, CallError::Status { status: 501, .. } | CallError::Malformed(_));
        if !error.blames_node() || is_stranger {
            health.note_refusal(error);
        }
        return Round::Lost;
    }
    let round = if verify { Round::Verified } else { Round::Answered };
    let sync = match probed {
        Ok(sync) if sync.is_synced() && supervision.may_ask(node) => sync,
        Ok(_) | Err(_) => return round,
    };
    if !sync.optimistic {
        supervision.verdicts.news.send_replace(());
    } else if !supervision.is_gloas() {
        // It may have no event stream. From Gloas on, the probe has asked.
        supervision.examine(node, "head").await;
    }
    if !was_warm {
        let deadline = Instant::now() + supervision.budgets.of(Call::Version).total;
        node.http.warm(&state::version_request(), supervision.spare_connections, deadline).await;
        *is_warm = true;
    }
    round
}

/// Asks a node who it is and judges whether it is on our chain.
async fn introduce(supervision: &Supervision, node: &Node) -> Result<(), CallError> {
    let deadline = |call| Instant::now() + supervision.budgets.of(call).total;
    let reported = reported(node, deadline).await?;
    let ask_version = state::version_request();
    let version =
        match node.ask(Call::Version, &ask_version, deadline(Call::Version), state::read_version).await {
            // Some gateways hide it, and no duty needs it.
            Err(error) if error.is_final() => None,
            version => Some(node.http.hide(&version?)),
        };
    node.health().version = version;
    supervision.judge(node, &reported);
    Ok(())
}

/// The chain that a node is on, by its own word.
async fn reported(node: &Node, deadline: impl Fn(Call) -> Instant) -> Result<Reported, CallError> {
    let ask_genesis = chain::genesis_request();
    let genesis = node.ask(Call::Genesis, &ask_genesis, deadline(Call::Genesis), chain::read_genesis).await?;
    let read = |reply: &_| Reported::new(&chain::read_config(reply)?, genesis);
    node.ask(Call::Spec, &chain::spec_request(), deadline(Call::Spec), read).await
}

/// Logs what changed since the last round. The figures of a syncing node change every time; its state does not.
fn report(supervision: &Supervision, node: &Node, before: Seen) -> Seen {
    let why = supervision.why_not_ready(node);
    let version = node.health().version.clone();
    match why {
        None => {
            if before != Seen::Ready {
                tracing::info!(node = %node.name, version, "beacon node is ready");
            }
            Seen::Ready
        }
        Some(why) => {
            if before != Seen::NotReady {
                tracing::warn!(name: common::NEVER_FOLDED, node = %node.name, why, "beacon node is not ready; retrying");
            }
            Seen::NotReady
        }
    }
}
