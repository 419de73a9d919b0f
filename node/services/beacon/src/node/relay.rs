//! Tracks whether a beacon node has a working MEV relay. Many have none, and build all blocks locally.
//!
//! The API has no endpoint for that, so it is inferred from the responses to registrations, and to an empty
//! list. Both are ambiguous:
//!
//! * mev-boost returns the same error for dead relays and for an unknown validator. So a failure counts only
//!   if no registration was accepted for an epoch, in which each is sent once.
//! * Some clients accept an empty list without asking their relay, and some relays reject one. So its success
//!   clears only its own failure, and its failure is ignored once registrations were accepted despite it.
//! * A node that waits for its relay times out like one that hangs. So a timeout counts only if the node
//!   answers another request promptly.

use crate::http::Request;
use crate::http::call::{Budgets, Call};
use crate::http::error::CallError;
use crate::node::Node;
use crate::node::health::Health;
use crate::node::state::syncing_request;
use crate::node::supervise::Supervision;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

pub(crate) const PATH_REGISTER: &str = "/eth/v1/validator/register_validator";

/// Advice for a node without a relay.
const NO_RELAY: &str = "no relay: builder registrations are rejected, blocks are built locally. For MEV, connect it to mev-boost; either way leave \
 proposals.builder on, because the other operators need this node's signature";
/// Advice for a failing relay.
const ADVICE: &str = "its blocks are built locally, without MEV. Check mev-boost and its relays";

/// Relay check interval, in health probe intervals: a minute on mainnet.
const PROBES: u32 = 5;
/// Epochs after which an unconfirmed relay state becomes unknown.
const EPOCHS_VALID: u32 = 4;

/// Whether a beacon node can get builders' blocks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum RelayState {
    /// No recent evidence, the node is down, or the chain is in Gloas and needs no relay.
    #[default]
    Unknown,
    /// A relay responded through the node.
    Working,
    /// The node reports no relay.
    None,
    /// No relay can be reached; holds the beacon node's error.
    Failing(String),
}

impl RelayState {
    /// The problem, with advice.
    pub(crate) fn problem(&self) -> Option<String> {
        match self {
            Self::None => Some(NO_RELAY.to_owned()),
            Self::Failing(why) => Some(format!("relay failing ({why}): {ADVICE}")),
            Self::Unknown | Self::Working => None,
        }
    }
}

/// The tracked state of one node's relay.
#[derive(Debug, Clone, Default)]
pub(crate) struct Relay {
    /// The last state, and its time.
    found: Option<(Instant, RelayState)>,
    /// When the node last rejected registrations for lack of a relay, and how.
    pub refusal: Option<(Instant, CallError)>,
    /// When a registration last passed.
    taken_at: Option<Instant>,
    empty_list: EmptyList,
}

/// The last empty-list probe's result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum EmptyList {
    #[default]
    Fine,
    Failed,
    /// It failed, yet registrations were accepted.
    Misleads,
}

impl Relay {
    /// The relay state; `Unknown` once it is stale.
    pub fn state(&self, epoch: Duration) -> RelayState {
        let fresh = self.found.as_ref().filter(|(at, _)| at.elapsed() / EPOCHS_VALID < epoch);
        fresh.map(|(_, state)| state.clone()).unwrap_or_default()
    }

    /// Whether the last known state, however old, shows a relay.
    pub const fn was_present(&self) -> bool {
        matches!(self.found, Some((_, RelayState::Working | RelayState::Failing(_))))
    }

    fn is_failing(&self, epoch: Duration) -> bool {
        matches!(self.state(epoch), RelayState::Failing(_))
    }
}

impl Health {
    pub(crate) fn is_client(&self, name: &str) -> bool {
        self.version.as_ref().is_some_and(|version| version.starts_with(name))
    }

    /// Infers the relay state from a registration response.
    fn state_from_registrations(
        &mut self,
        outcome: &Result<(), CallError>,
        epoch: Duration,
    ) -> Option<RelayState> {
        match outcome {
            Err(error) if error.takes_no_registrations() => {
                self.relay.refusal = Some((Instant::now(), error.clone()));
                Some(RelayState::None)
            }
            Err(error) if !error.is_about_some_registrations() => {
                let takes_others = self.relay.taken_at.is_some_and(|at| at.elapsed() < epoch);
                let counts = !takes_others && self.verified_head().is_some() && error.blames_relay();
                counts.then(|| RelayState::Failing(error.to_string()))
            }
            Ok(()) | Err(_) => {
                (self.relay.refusal, self.relay.taken_at) = (None, Some(Instant::now()));
                if self.relay.empty_list == EmptyList::Failed {
                    self.relay.empty_list = EmptyList::Misleads;
                }
                // These clients accept them without a relay.
                if !self.is_client("Nimbus") && !self.is_client("Grandine") {
                    return Some(RelayState::Working);
                }
                (self.relay.state(epoch) != RelayState::Working).then_some(RelayState::Unknown)
            }
        }
    }

    /// Infers the relay state from an empty-list probe.
    fn state_from_empty_list(
        &mut self,
        outcome: &Result<(), CallError>,
        epoch: Duration,
    ) -> Option<RelayState> {
        match outcome {
            Ok(()) => {
                let has_failed = std::mem::take(&mut self.relay.empty_list) != EmptyList::Fine;
                self.relay.refusal = None;
                // Lodestar forwards an empty list, and so does any node where one has failed.
                if has_failed || self.is_client("Lodestar") && !self.relay.is_failing(epoch) {
                    return Some(RelayState::Working);
                }
                (self.relay.state(epoch) == RelayState::None).then_some(RelayState::Unknown)
            }
            Err(error) if error.says_no_relay() => Some(RelayState::None),
            Err(error) => {
                let counts = self.relay.empty_list != EmptyList::Misleads && self.verified_head().is_some();
                (counts && error.blames_relay()).then(|| {
                    (self.relay.refusal, self.relay.empty_list) = (None, EmptyList::Failed);
                    RelayState::Failing(error.to_string())
                })
            }
        }
    }
}

impl Node {
    /// Sends registrations and infers the relay state, unless the node reported no relay within an epoch.
    pub async fn register(
        &self,
        budgets: &Budgets,
        sending: impl Future<Output = Result<(), CallError>>,
    ) -> Result<(), CallError> {
        let epoch = budgets.keep_up;
        let said = self.health().relay.refusal.clone();
        if let Some((_, refusal)) = said.filter(|(at, _)| at.elapsed() < epoch) {
            return Err(refusal);
        }
        let outcome = sending.await;
        if self.is_own_timeout(&outcome, budgets).await {
            return outcome;
        }
        let found = self.health().state_from_registrations(&outcome, epoch);
        if let Some(state) = found {
            self.note_relay(state);
        }
        outcome
    }

    /// Whether a timeout is the beacon node's own, rather than its relay's.
    async fn is_own_timeout(&self, outcome: &Result<(), CallError>, budgets: &Budgets) -> bool {
        let deadline = tokio::time::Instant::now() + budgets.of(Call::Syncing).hedge_delay;
        matches!(outcome, Err(CallError::Timeout))
            && Box::pin(self.http.send(&syncing_request(), deadline)).await.is_err()
    }

    /// Records the node's relay state, and logs a change.
    pub fn note_relay(&self, state: RelayState) {
        let before = self.health().relay.found.replace((Instant::now(), state.clone()));
        match (before.map(|(_, state)| state), state) {
            (Some(RelayState::None), RelayState::None)
            | (Some(RelayState::Failing(_)), RelayState::Failing(_)) => {}
            (_, RelayState::None) => tracing::info!(node = %self.name, "the beacon node has {NO_RELAY}"),
            (_, RelayState::Failing(error)) => {
                tracing::warn!(node = %self.name, %error, "the beacon node's relay is failing: {ADVICE}");
            }
            (Some(RelayState::Failing(_)), RelayState::Working) => {
                tracing::info!(node = %self.name, "the beacon node's relay works again");
            }
            (_, RelayState::Working | RelayState::Unknown) => {}
        }
    }
}

impl Supervision {
    /// Probes the relay with an empty list of registrations. The result does not affect the node's health.
    pub async fn check_relay(&self, node: &Node) {
        if self.is_gloas() || !self.may_ask(node) || node.health().is_lost() {
            return;
        }
        let deadline = tokio::time::Instant::now() + self.budgets.of(Call::RegisterValidators).total;
        let outcome =
            node.http.send(&Request::post(PATH_REGISTER.into(), "[]".into()), deadline).await.map(drop);
        if node.is_own_timeout(&outcome, &self.budgets).await {
            return;
        }
        let found = node.health().state_from_empty_list(&outcome, self.budgets.keep_up);
        if let Some(state) = found {
            node.note_relay(state);
        }
    }
}

/// Checks the relay of `node` periodically.
pub(crate) async fn watch_relay(supervision: Arc<Supervision>, node: Arc<Node>) {
    loop {
        let is_at_work = node.health().verified_head().is_some();
        if is_at_work {
            supervision.check_relay(&node).await;
        }
        let budgets = &supervision.budgets;
        sleep(if is_at_work { budgets.probe.saturating_mul(PROBES) } else { budgets.retry }).await;
    }
}
