//! The search for a duplicate instance of this operator, which a node runs before it takes on duties.
//!
//! Gossip never delivers a message to the peer id that published it. Instances with copies of one data
//! directory have the same peer id, so they would never receive each other's messages, and they would evict
//! each other from their peers' connections. A starting node therefore joins the network under a temporary
//! peer id. For a whole slot it listens on its committees' topics and sends probes
//! ([`crate::intake::probe`]). An active duplicate performs duties and answers the probes; one that is
//! starting sends probes too. If no other message signed by this operator arrives, the node switches to its
//! own peer id and starts duties in the next slot.
//!
//! **Bound**: the network's event queue. Signatures are verified only for probes and for messages signed by
//! this operator alone.

use std::cmp::Reverse;
use std::sync::Arc;

use network::{InboundMessage, Network, NetworkConfig, NetworkEvent, NetworkHandle, PeerState, Verdict};
use tokio::sync::mpsc;
use types::rules::ForkLifecycle;
use types::{CommitteeId, Round, SignedSsvMessage, Slot, Wire};

use crate::committee::context::Context;
use crate::intake::Intake;
use crate::intake::probe::{Probe, ProbeKind};
use crate::safety::duplicate_instance::SearchStage;
use crate::safety::used_slots::UsedSlots;
use crate::state::subscriptions::Subscriptions;

/// Times within a slot are given in twelfths of the slot, which are seconds on the public networks.
const TWELFTHS_PER_SLOT: u64 = 12;
/// The time by which the search must have a peer: before the slot's attestations are due.
const PEERS_DEADLINE_TWELFTHS: u64 = 3;
/// For each probe: the start and end of the window in which it is sent, and its QBFT round.
///
/// The time is random, because peers forward only one of two probes that arrive together. The windows come
/// after the slot's consensus, in which an answer would make peers refuse the answering node's regular
/// messages. Each round leaves the next one free for the answer.
const QUESTION_WINDOWS_TWELFTHS: [(u64, u64, Round); 2] = [(6, 7, Round(1)), (7, 8, Round(3))];
/// Maximum number of slots to wait for a peer to add us to its gossip mesh.
pub(crate) const MAX_MESH_WAIT_SLOTS: u64 = 3;
/// When the node switches to its own peer id, early enough to find peers by the next slot. A duplicate that
/// answered before this time has lost no connection to us.
const OWN_PEER_ID_AT_TWELFTHS: u64 = 9;

/// The state needed to search for a duplicate instance of this operator.
pub(crate) struct DuplicateSearcher {
    pub context: Arc<Context>,
    /// Validates messages like the main intake, but with its own record of seen messages.
    pub intake: Intake,
    /// Configuration for a temporary peer id. If `None`, the node searches under its own peer id.
    pub stranger: Option<NetworkConfig>,
    /// The latest slot in which an earlier run of this node took part in consensus.
    pub spoken: Slot,
    pub used: UsedSlots,
}

/// The result of searching for a duplicate instance during one slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SearchOutcome {
    /// No other process sent messages as this operator.
    NoDuplicate,
    /// This operator is not in any committee yet, so it could not send a probe.
    NoCommittee,
    /// The search proved nothing, for example because there was no peer or the clock was set back.
    Inconclusive,
}

/// A running search for a duplicate instance.
pub(crate) struct Search<'a> {
    searcher: &'a DuplicateSearcher,
    network: NetworkHandle,
    /// Events of the temporary peer. `None` under our own peer id, where the main intake receives the
    /// messages.
    events: Option<mpsc::Receiver<NetworkEvent>>,
    /// The number of slots searched so far.
    slots: u64,
}

impl DuplicateSearcher {
    pub(crate) async fn search(&self) -> Search<'_> {
        let context = &self.context;
        if let Some(config) = &self.stranger {
            let rules = Arc::clone(&context.clock.rules().network);
            let mut config = config.under_another_name(rules.fork_at(context.clock.slot()));
            // Add the peers that the node already knows, because the bootnodes may be down.
            config.bootnodes.extend(context.network.known().await.unwrap_or_default());
            match Box::pin(Network::start(config, rules)).await {
                Ok((network, events)) => {
                    context.identity.duplicate_detector().set_stage(SearchStage::Hidden { peers: 0 });
                    let search = Search { searcher: self, network, events: Some(events), slots: 0 };
                    search.join_topics().await;
                    return search;
                }
                Err(error) => {
                    tracing::error!(%error, "duplicate instance check: cannot start a temporary peer; falling back to this node's peer id");
                }
            }
        }
        context.identity.duplicate_detector().set_stage(SearchStage::Silent);
        Search { searcher: self, network: context.network.clone(), events: None, slots: 0 }
    }

    /// Checks incoming messages for ones that were signed as this operator. Never returns.
    async fn listen(&self, network: &NetworkHandle, events: &mut mpsc::Receiver<NetworkEvent>) {
        while let Some(event) = events.recv().await {
            if let NetworkEvent::Message(message) = event {
                let verdict = self.validate(&message);
                network.verdict(message.receipt, verdict);
            }
        }
        std::future::pending::<()>().await;
    }

    /// Returns the temporary peer's gossip verdict. It leaves other operators' messages to the main network
    /// instance, but forwards probes: when a whole network starts at once, there are only temporary peers.
    fn validate(&self, message: &InboundMessage) -> Verdict {
        let (clock, own) = (&self.context.clock, self.context.identity.id);
        let sizes = clock.rules().forks_at(clock.slot()).sizes();
        let Ok(signed) = SignedSsvMessage::from_wire(&message.data, sizes) else { return Verdict::Ignore };
        let is_probe = Probe::parse(&signed.ssv_message).is_some();
        if !is_probe && signed.operator_ids.as_slice() != [own] {
            return Verdict::Ignore;
        }
        match self.intake.validate_signed(message) {
            Ok(candidate) => {
                self.intake.is_duplicate_instance(&candidate, &message.from);
                if is_probe { Verdict::Accept } else { Verdict::Ignore }
            }
            Err(_) => Verdict::Ignore,
        }
    }

    /// Returns our committees, those with the most validators first: gossip validation limits the slots in
    /// which an operator may send messages to two per validator.
    fn committees(&self) -> Vec<CommitteeId> {
        let directory = self.context.directory.load();
        let mut own: Vec<_> =
            directory.own_committees().map(|own| (Reverse(own.validators), own.id)).collect();
        own.sort_unstable_by_key(|(validators, id)| (*validators, id.0));
        own.into_iter().map(|(_, id)| id).collect()
    }

    /// Returns a committee in which no earlier run has started consensus for `slot`, as one with a fast clock
    /// may have. The probe is not recorded as a consensus start: if our clock is ahead, that record would
    /// keep us out of the committee until the slot really arrives, even after the clock is corrected.
    async fn committee_to_probe(&self, slot: Slot) -> Option<CommitteeId> {
        let committees = self.committees();
        let last = self.context.signer.last_committee_duty_slots(committees.clone()).await;
        committees
            .into_iter()
            .zip(last)
            .find(|(_, last)| last.is_none_or(|last| last < slot))
            .map(|(id, _)| id)
    }
}

impl Search<'_> {
    /// Searches during the next slot. Never returns if a duplicate instance is found, because the node then
    /// stops.
    pub(crate) async fn search_next_slot(&mut self) -> (Slot, SearchOutcome) {
        let searcher = self.searcher;
        let (context, clock) = (&searcher.context, &searcher.context.clock);
        let used = searcher.used.last(clock.slot()).unwrap_or_default();
        let spoken = Some(searcher.spoken).filter(|spoken| *spoken <= context.signer.latest_plausible_slot());
        context
            .identity
            .duplicate_detector()
            .detect_after(clock.slot().max(spoken.unwrap_or_default().max(used)));
        let next = clock.slot().next();
        let is_due = self.listen_until(clock.start_of(next)).await;
        let slot = clock.slot();
        self.slots = self.slots.saturating_add(1);
        let detector = context.identity.duplicate_detector();
        // An answer would be disregarded in a slot that we have used before, or right after a clock jump.
        let is_deaf = || context.identity.own_slots().is_none() && detector.slots_jumped(clock.rules()) > 0;
        let counts = is_due && !searcher.used.contains(slot) && !is_deaf();
        let found = if counts { self.search_slot(slot).await } else { SearchOutcome::Inconclusive };
        let found = if is_deaf() { SearchOutcome::Inconclusive } else { found };
        if detector.has_detected() {
            std::future::pending::<()>().await;
        }
        if found != SearchOutcome::Inconclusive {
            detector.set_stage(SearchStage::Active);
        }
        (slot, found)
    }

    async fn search_slot(&mut self, slot: Slot) -> SearchOutcome {
        let searcher = self.searcher;
        self.join_topics().await;
        if !self.listen_until_twelfth(slot, PEERS_DEADLINE_TWELFTHS, 0).await {
            return SearchOutcome::Inconclusive;
        }
        if !self.has_peer().await {
            self.share_known_peers().await;
            return SearchOutcome::Inconclusive;
        }
        let has_committee = !searcher.committees().is_empty();
        if has_committee && !self.send_questions(slot).await {
            return SearchOutcome::Inconclusive;
        }
        if !self.listen_until_twelfth(slot, OWN_PEER_ID_AT_TWELFTHS, 0).await {
            return SearchOutcome::Inconclusive;
        }
        self.switch_to_own_peer_id().await;
        if !self.listen_until_twelfth(slot, TWELFTHS_PER_SLOT, 0).await {
            return SearchOutcome::Inconclusive;
        }
        if has_committee { SearchOutcome::NoDuplicate } else { SearchOutcome::NoCommittee }
    }

    /// Sends the probes of `slot`. Returns `true` if at least one was published.
    async fn send_questions(&mut self, slot: Slot) -> bool {
        let searcher = self.searcher;
        // After the process was suspended, the slot may belong to the standby instance that took over.
        if searcher.context.identity.own_slots().is_some_and(|own| !own.contains(slot)) {
            return false;
        }
        let Some(committee) = searcher.committee_to_probe(slot).await else { return false };
        searcher.used.add(slot);
        // Record the slot first, or the next run would mistake a replay of this probe for a duplicate
        // instance.
        if !searcher.context.record_slot(slot, &searcher.used).await {
            return false;
        }
        let mut is_out = false;
        for (from, to, round) in QUESTION_WINDOWS_TWELFTHS {
            let twelfth = searcher.context.clock.slot_millis() / TWELFTHS_PER_SLOT;
            let delay = rand::random_range(0..=to.saturating_sub(from).saturating_mul(twelfth));
            if !self.listen_until_twelfth(slot, from, delay).await {
                return false;
            }
            let question = Probe { kind: ProbeKind::Question, slot, round };
            is_out |= question.publish(&searcher.context, &self.network, committee).await;
        }
        is_out
    }

    /// Returns `true` if some peer will forward our committees' messages to us. After `MAX_MESH_WAIT_SLOTS`
    /// without a mesh peer a subscribed peer is enough, since messages also spread outside the mesh.
    async fn has_peer(&self) -> bool {
        let peers = self.network.peers().await.unwrap_or_default();
        // Discovery also connects the temporary peer to this node itself, which does not count as a peer.
        let own = self.searcher.context.network.peer_id();
        let connected = peers.iter().filter(|peer| peer.state == PeerState::Connected && peer.peer != own);
        if self.events.is_some() {
            let peers = connected.clone().count();
            self.searcher.context.identity.duplicate_detector().set_stage(SearchStage::Hidden { peers });
        }
        let is_long = self.slots > MAX_MESH_WAIT_SLOTS;
        connected.into_iter().any(|peer| !peer.meshed.is_empty() || (is_long && !peer.subscribed.is_empty()))
    }

    /// Subscribes the temporary peer to the same topics as the node.
    async fn join_topics(&self) {
        if self.events.is_none() {
            return;
        }
        let context = &self.searcher.context;
        let forks = ForkLifecycle::new(Arc::clone(&context.clock.rules().network), context.clock.slot());
        let topics = Subscriptions::now(&forks.watch()).topics(&context.directory.load());
        if let Err(error) = self.network.subscribe(topics.keys().copied().collect::<Vec<_>>()).await {
            tracing::error!(%error, "duplicate instance check: cannot subscribe to topics");
        }
        if let Err(error) = self.network.set_load(topics).await {
            tracing::debug!(%error, "duplicate instance check: cannot set topic weights");
        }
    }

    /// Passes the node's known peers to the temporary peer. No peer dials a temporary id, but some may have
    /// found the node's own id since the search began.
    async fn share_known_peers(&self) {
        if self.events.is_some()
            && let Ok(known) = self.searcher.context.network.known().await
            && let Err(error) = self.network.meet(known).await
        {
            tracing::debug!(%error, "duplicate instance check: cannot pass known peers to the temporary peer");
        }
    }

    /// Rejoins the network under our own peer id, with the peers that the temporary peer has found.
    async fn switch_to_own_peer_id(&self) {
        let context = &self.searcher.context;
        if self.events.is_some()
            && let Ok(known) = self.network.known().await
            && let Err(error) = context.network.meet(known).await
        {
            tracing::debug!(%error, "duplicate instance check: cannot import the peers that were found");
        }
        context.identity.duplicate_detector().set_stage(SearchStage::Silent);
    }

    /// Listens until `twelfths` of `slot` plus `more` milliseconds. Returns `false` if the clock was set
    /// back.
    async fn listen_until_twelfth(&mut self, slot: Slot, twelfths: u64, more: u64) -> bool {
        let clock = &self.searcher.context.clock;
        let since = clock.slot_millis().saturating_mul(twelfths) / TWELFTHS_PER_SLOT;
        self.listen_until(clock.start_of(slot).saturating_add(since).saturating_add(more)).await
    }

    async fn listen_until(&mut self, unix_millis: u64) -> bool {
        let Self { searcher, network, events, .. } = self;
        let listening = async {
            match events {
                Some(events) => searcher.listen(network, events).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            is_reached = searcher.context.clock.try_sleep_until(unix_millis) => is_reached,
            () = listening => false,
        }
    }

    /// Ends the search. The temporary peer shuts down in the background, since notifying its peers takes
    /// time.
    pub(crate) fn end(self) {
        if self.events.is_some() {
            tokio::spawn(async move { self.network.shutdown().await });
        }
    }
}

#[cfg(test)]
mod tests {
    use types::rules::SlotForks;
    use types::{BeaconFork, NetworkRules, RunnerRole, SsvFork};

    use super::*;

    /// Peers refuse what is more than a round ahead of the clock.
    #[test]
    fn there_is_a_round_left_for_each_answer() {
        let local = NetworkRules::from_toml(include_str!("../../../types/samples/local.toml")).unwrap();
        for rules in [NetworkRules::builtin("mainnet").unwrap(), local] {
            for beacon in [BeaconFork::Fulu, BeaconFork::Gloas] {
                for (from, to, round) in QUESTION_WINDOWS_TWELFTHS {
                    let forks = SlotForks { ssv: SsvFork::Alan, beacon };
                    let since = rules.slot_millis() * from / TWELFTHS_PER_SLOT;
                    let clock = rules.estimated_round(forks, RunnerRole::Committee, since).unwrap();
                    assert!(round.next() <= clock.next(), "{round} at {since} ms");
                    assert!(from < to && to < OWN_PEER_ID_AT_TWELFTHS);
                }
            }
        }
    }
}
