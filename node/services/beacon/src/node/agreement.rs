//! Determines our chain, and checks that each beacon node is on it.
//!
//! Every beacon node is checked against the configuration and the values stored by an earlier run. If nothing
//! is known, the first node to respond defines the chain, and the others must match its genesis, preset and
//! slot length. Forks are not compared here, as nodes are upgraded one at a time: `forks` reports those
//! problems. At startup, the fork schedule comes from a node that has scheduled a further fork, whichever
//! responded first.

use crate::http::error::{ChainError, NodeName};
use crate::http::event::NodeId;
use crate::node::chain::ReportedChain;
use crate::node::forks;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::watch;
use types::rules::BeaconSpec;
use types::{NetworkRules, PresetName, Root};

/// The chain that a beacon node must be on; `None` if unknown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Expectations {
    /// The configured network's preset.
    pub preset: Option<PresetName>,
    /// The configured network's slot length, in seconds.
    pub seconds_per_slot: Option<u64>,
    /// The network's execution chain ID, compared with `DEPOSIT_CHAIN_ID` if a beacon node reports it.
    pub chain_id: Option<u64>,
    /// The genesis validators root stored by an earlier run.
    pub genesis_validators_root: Option<Root>,
}

impl Expectations {
    /// Builds the expectations for a network, with the genesis validators root stored by an earlier run, if
    /// any.
    #[must_use]
    pub fn of(network: &NetworkRules, genesis_validators_root: Option<Root>) -> Self {
        Self {
            preset: Some(network.preset),
            seconds_per_slot: Some(network.seconds_per_slot),
            chain_id: Some(network.chain_id),
            genesis_validators_root,
        }
    }
}

/// Tracks which chain we are on.
#[derive(Debug)]
pub(crate) struct Agreement {
    pub expected: Expectations,
    nodes: usize,
    state: Mutex<State>,
    changed: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct State {
    settled: Option<(NodeName, ReportedChain)>,
    refused: Option<ChainError>,
    attempted: BTreeSet<NodeId>,
}

impl Agreement {
    pub fn new(expected: Expectations, nodes: usize) -> Self {
        Self { expected, nodes, state: Mutex::new(State::default()), changed: watch::Sender::new(0) }
    }

    /// Checks a beacon node's chain against ours. The first node that passes defines our chain.
    pub fn check_chain(&self, node: &NodeName, reported: &ReportedChain) -> Result<(), ChainError> {
        let mut state = self.state.lock();
        let verdict = self.meets_expectations(node, reported).and_then(|()| match &state.settled {
            Some((first, known)) => check_same_chain(first, known, node, reported),
            None => Ok(()),
        });
        match &verdict {
            Ok(()) => {
                let is_starting = state.attempted.len() < self.nodes;
                let knows_more = |(_, known): &(NodeName, ReportedChain)| {
                    is_starting && forks::missing_fork(reported, &known.forks).is_some()
                };
                if state.settled.as_ref().is_none_or(knows_more) {
                    state.settled = Some((node.clone(), reported.clone()));
                }
            }
            Err(error) => {
                tracing::error!(%node, "{error}");
                state.refused.get_or_insert_with(|| error.clone());
            }
        }
        verdict
    }

    /// The chain's spec, once it is known.
    pub fn spec(&self) -> Option<Arc<BeaconSpec>> {
        self.state.lock().settled.as_ref().map(|(_, reported)| Arc::clone(&reported.spec))
    }

    /// The report that defined our chain, which this process runs by.
    pub fn settled(&self) -> Option<ReportedChain> {
        self.state.lock().settled.as_ref().map(|(_, reported)| reported.clone())
    }

    /// Records a probe, successful or not.
    pub fn note_attempt(&self, node: NodeId) {
        let is_first = self.state.lock().attempted.insert(node);
        // Tasks still waiting for the chain are woken by later probes too.
        if is_first || self.changed.receiver_count() > 0 {
            self.changed.send_modify(|count| *count = count.wrapping_add(1));
        }
    }

    /// Waits until every beacon node was probed once and the chain is known; indefinitely if none is
    /// reachable.
    ///
    /// # Errors
    /// Every node that answered is on another chain and `may_give_up` returns `true`, or two of them
    /// contradict each other and nothing stored says which is right.
    pub async fn wait(&self, may_give_up: impl Fn() -> bool) -> Result<Arc<BeaconSpec>, ChainError> {
        let mut changed = self.changed.subscribe();
        loop {
            if let Some(verdict) = self.verdict(may_give_up()) {
                return verdict;
            }
            // The sender lives in `self`, so this ends only with a change.
            let _ = changed.changed().await;
        }
    }

    fn verdict(&self, may_give_up: bool) -> Option<Result<Arc<BeaconSpec>, ChainError>> {
        let state = self.state.lock();
        if state.attempted.len() < self.nodes {
            return None;
        }
        match (&state.settled, &state.refused) {
            (None, None) => None,
            (Some((_, reported)), None) => Some(Ok(Arc::clone(&reported.spec))),
            (Some(_), Some(error @ ChainError::NodesDisagree { .. })) if !self.root_is_known() => {
                Some(Err(error.clone()))
            }
            // The wrong node is excluded, but still shown in the status.
            (Some((_, reported)), Some(_)) => Some(Ok(Arc::clone(&reported.spec))),
            (None, Some(error)) => may_give_up.then(|| Err(error.clone())),
        }
    }

    fn root_is_known(&self) -> bool {
        self.expected.genesis_validators_root.is_some()
    }

    fn meets_expectations(&self, node: &NodeName, reported: &ReportedChain) -> Result<(), ChainError> {
        let node = node.clone();
        if let Some(expected) = self.expected.preset.filter(|preset| *preset != reported.spec.preset) {
            return Err(ChainError::AnotherPreset { node, found: reported.spec.preset, expected });
        }
        let seconds = reported.spec.seconds_per_slot;
        if let Some(expected) = self.expected.seconds_per_slot.filter(|expected| *expected != seconds) {
            return Err(ChainError::AnotherSlotLength { node, found: seconds, expected });
        }
        let chain_id = reported.spec.deposit_chain_id;
        if let (Some(expected), Some(found)) = (self.expected.chain_id, chain_id)
            && expected != found
        {
            return Err(ChainError::AnotherExecutionChain { node, found, expected });
        }
        let root = reported.spec.genesis.genesis_validators_root;
        if let Some(expected) = self.expected.genesis_validators_root.filter(|expected| *expected != root) {
            return Err(ChainError::AnotherGenesis { node, found: root, expected });
        }
        Ok(())
    }
}

/// Compares a beacon node's chain with ours.
fn check_same_chain(
    first: &NodeName,
    known: &ReportedChain,
    second: &NodeName,
    other: &ReportedChain,
) -> Result<(), ChainError> {
    let differ = |what, a: String, b: String| {
        if a == b {
            return Ok(());
        }
        if first == second {
            return Err(ChainError::ChangedChain { node: first.clone(), what, before: a, now: b });
        }
        let (first, second) = (first.clone(), second.clone());
        Err(ChainError::NodesDisagree { first, second, what, first_value: a, second_value: b })
    };
    let (a, b) = (&known.spec, &other.spec);
    let (at, bt) = (&a.genesis, &b.genesis);
    differ(
        "the genesis validators root",
        at.genesis_validators_root.to_string(),
        bt.genesis_validators_root.to_string(),
    )?;
    differ("the genesis time", at.genesis_time.to_string(), bt.genesis_time.to_string())?;
    differ(
        "the genesis fork version",
        at.genesis_fork_version.to_string(),
        bt.genesis_fork_version.to_string(),
    )?;
    differ("the preset", a.preset.to_string(), b.preset.to_string())?;
    differ("the slot length", a.seconds_per_slot.to_string(), b.seconds_per_slot.to_string())?;
    Ok(())
}
