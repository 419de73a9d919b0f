//! One beacon node: its connections and health.

pub(crate) mod agreement;
pub(crate) mod chain;
mod exchange;
pub(crate) mod forks;
pub(crate) mod heads;
pub(crate) mod health;
pub(crate) mod informed;
pub(crate) mod lookup;
pub(crate) mod optimism;
mod redial;
pub(crate) mod relay;
pub(crate) mod requests;
pub(crate) mod routes;
pub(crate) mod score;
pub(crate) mod set;
pub(crate) mod settings;
pub(crate) mod sightings;
pub(crate) mod slashing_stream;
pub(crate) mod splits;
pub(crate) mod state;
pub(crate) mod status;
pub(crate) mod stream;
pub(crate) mod supervise;
pub(crate) mod timekeeper;
pub(crate) mod verdicts;

use crate::http::call::{Budgets, Call};
use crate::http::error::{CallError, NodeName};
use crate::http::event::NodeId;
use crate::http::{Http, Reply, Request};
use crate::node::exchange::Recorder;
use crate::node::health::{Health, Identity};
use crate::node::requests::{RequestKind, Requests};
use crate::node::routes::{Routes, Unanswered};
use crate::node::score::Score;
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use types::Slot;

/// One beacon node.
#[derive(Debug)]
pub(crate) struct Node {
    pub id: NodeId,
    pub name: NodeName,
    /// A hash of its address, by which a reload recognises it.
    pub place: u64,
    pub http: Http,
    pub requests: Requests,
    budgets: Budgets,
    health: Mutex<Health>,
    routes: Arc<Mutex<Routes>>,
    usable: watch::Sender<bool>,
    /// Notified when a call fails through the node's fault, so that its supervisor probes it at once.
    pub trouble: Notify,
    /// Notified when the node may have lost fee recipients.
    pub forgot: Notify,
    /// Notified if fee recipients fail.
    pub refused: Notify,
    /// Notified when the head event stream went silent; the other streams probably did too.
    pub went_silent: Notify,
    /// Notified when the event streams may lead to a machine that the node's name has left.
    pub redialled: Notify,
    /// Slot of the last head event from this beacon node.
    pub told: watch::Sender<Option<Slot>>,
}

impl Node {
    pub fn new(id: NodeId, name: NodeName, place: u64, http: Http, budgets: Budgets) -> Self {
        // Two epochs, since a node with one validator makes a duty's calls only once in an epoch.
        let routes = Arc::new(Mutex::new(Routes::new(budgets.keep_up.saturating_mul(2))));
        let health = Mutex::new(Health::default());
        Self {
            id,
            name,
            place,
            http,
            requests: Requests::default(),
            budgets,
            health,
            routes,
            usable: watch::Sender::new(false),
            trouble: Notify::new(),
            forgot: Notify::new(),
            refused: Notify::new(),
            went_silent: Notify::new(),
            redialled: Notify::new(),
            told: watch::Sender::new(None),
        }
    }

    /// Locks the health state. Hold it only briefly, never across an await.
    pub fn health(&self) -> MutexGuard<'_, Health> {
        self.health.lock()
    }

    /// Locks the results of recent calls. Hold them only briefly, never across an await.
    pub fn routes(&self) -> MutexGuard<'_, Routes> {
        self.routes.lock()
    }

    /// Whether the node counts as down for `call`. One that gives no attestation data does so for every call.
    pub fn is_failing(&self, call: Call) -> bool {
        let routes = self.routes();
        routes.fails(call) || routes.fails(Call::AttestationData)
    }

    /// The calls that the node leaves unanswered although its sync report looks well.
    pub fn unanswered(&self) -> Vec<Unanswered> {
        let looks_well = self.health().verified_head().is_some();
        if looks_well { self.routes().unanswered() } else { Vec::new() }
    }

    /// The penalty score; lower is better.
    pub fn score(&self, best_head: Option<Slot>) -> Score {
        Score::of(&self.health(), best_head, self.id.0)
    }

    /// Records whether the beacon node is on our chain, and wakes waiting tasks.
    pub fn set_identity(&self, identity: Identity) {
        let usable = identity == Identity::Verified;
        self.health().identity = identity;
        self.usable.send_replace(usable);
    }

    /// Treats the beacon node as optimistic until a later sync report says otherwise, and triggers an
    /// immediate probe.
    pub fn set_optimistic(&self) {
        if self.health().optimistic_at.replace(std::time::Instant::now()).is_none() {
            self.trouble.notify_one();
        }
    }

    /// Waits until the node has been found to be on our chain.
    pub async fn until_usable(&self) {
        // The sender lives as long as the node, so the wait cannot fail.
        let _ = self.usable.subscribe().wait_for(|usable| *usable).await;
    }

    /// Sends one request, parses the response with `read`, and records the result.
    pub async fn ask<T>(
        &self,
        call: Call,
        request: &Request,
        deadline: Instant,
        read: impl FnOnce(&Reply) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        let started = Instant::now();
        let recorder = Recorder {
            routes: Arc::clone(&self.routes),
            call,
            is_optional: request.is_optional,
            started,
            max_wait: self.budgets.max_wait(call),
        };
        let result = match exchange::send(&self.http, request, deadline, &recorder).await {
            // Parse errors may quote secrets.
            Ok(reply) => match read(&reply) {
                Err(CallError::Malformed(why)) => Err(CallError::Malformed(self.http.hide(&why))),
                read => read,
            },
            Err(error) => Err(error),
        };
        recorder.record(result.as_ref().err(), Routes::note_answer);
        let status =
            |error: &CallError| if let CallError::Status { status, .. } = error { *status } else { 0 };
        let kind = RequestKind {
            call: call.name(),
            method: request.method(),
            failure: result.as_ref().err().map(status),
        };
        self.requests.note(kind, started.elapsed());
        match &result {
            Ok(_) => self.health().note_answer(call.tells_latency().then(|| started.elapsed())),
            Err(error) if request.is_optional => {
                tracing::debug!(node = %self.name, %call, %error, "optional beacon node call failed");
            }
            Err(error) => self.note_failure(call, error),
        }
        result
    }

    /// Records a failure, if it is the node's fault, and wakes its supervisor.
    pub fn note_failure(&self, call: Call, error: &CallError) {
        let is_answer = matches!(error, CallError::Status { .. });
        if call.is_needed() && error.blames_node() && !(is_answer && call.is_refused_with_any_status()) {
            self.health().note_failure(format!("{call}: {error}"));
            self.trouble.notify_one();
        }
        tracing::debug!(node = %self.name, %call, %error, "beacon node call failed");
    }
}
