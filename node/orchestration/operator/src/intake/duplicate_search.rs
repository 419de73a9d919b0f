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
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use network::{InboundMessage, Network, NetworkConfig, NetworkEvent, NetworkHandle, PeerState, Verdict};
use tokio::sync::mpsc;
use types::rules::{ForkLifecycle, whole_millis};
use types::{CommitteeId, Round, SignedSsvMessage, Slot, Wire};

use crate::committee::context::Context;
use crate::intake::GossipProcessor;
use crate::intake::probe::{DuplicateProbe, ProbeKind};
use crate::safety::duplicate_instance::SearchStage;
use crate::safety::used_slots::SentSlots;
use crate::state::subscriptions::GossipSubscriptions;

/// The QBFT round of each probe for a duplicate instance. The timetable gives each a time window.
///
/// The time within the window is random. If two instances probed at the same moment, peers would forward only
/// one of the probes.
///
/// The windows start after the slot's consensus has normally ended. An answer is a QBFT round change, so
/// peers then refuse the answering node's messages for earlier rounds, which would disturb a running
/// consensus. Probes use rounds 1 and 3, and their answers use rounds 2 and 4.
const PROBE_ROUNDS: [Round; 2] = [Round(1), Round(3)];
/// Maximum number of slots that the search for a duplicate instance waits for a peer to add us to its gossip
/// mesh.
pub(crate) const MAX_MESH_WAIT_SLOTS: u64 = 3;

/// Starts searches for a duplicate instance (another process that runs with this operator's key), and holds
/// the state that they need.
pub(crate) struct DuplicateSearcher {
    pub context: Arc<Context>,
    /// Validates the gossip received under the temporary peer id, with its own record of seen messages.
    pub intake: GossipProcessor,
    /// The network configuration for searching for a duplicate instance under a temporary peer id. If `None`,
    /// the node searches under its own peer id.
    pub stranger: Option<NetworkConfig>,
    /// The latest slot in which this node took part in consensus before it restarted.
    pub spoken: Slot,
    pub used: SentSlots,
}

/// The result of searching for a duplicate instance during one slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SearchOutcome {
    /// No other process sent messages as this operator.
    NoDuplicate,
    /// This operator is not in any committee yet, so it has no topic on which to probe for a duplicate
    /// instance.
    NoCommittee,
    /// The search could not rule out a duplicate instance, for example because there was no peer or the clock
    /// was set back.
    Inconclusive,
}

/// A running search for a duplicate instance.
pub(crate) struct DuplicateSearch<'a> {
    searcher: &'a DuplicateSearcher,
    network: NetworkHandle,
    /// Network events received under the temporary peer id. `None` if the search runs under our own peer id,
    /// in which case the node's regular gossip validation receives the messages.
    events: Option<mpsc::Receiver<NetworkEvent>>,
    /// The number of slots for which this search for a duplicate instance has run.
    slots: u64,
}

impl DuplicateSearcher {
    /// Starts a search for a duplicate instance, under a temporary peer id if one is configured and can be
    /// started.
    pub(crate) async fn start_search(&self) -> DuplicateSearch<'_> {
        let context = &self.context;
        if let Some(config) = &self.stranger {
            let rules = Arc::clone(&context.clock.rules().network);
            let mut config = config.under_another_name(rules.fork_at(context.clock.slot()));
            // Also bootstrap from the peers that the node already knows, because the bootnodes may be down.
            config.bootnodes.extend(context.network.known().await.unwrap_or_default());
            match Box::pin(Network::start(config, rules)).await {
                Ok((network, events)) => {
                    context.identity.duplicate_detector().set_stage(SearchStage::Hidden { peers: 0 });
                    let search = DuplicateSearch { searcher: self, network, events: Some(events), slots: 0 };
                    search.join_topics().await;
                    return search;
                }
                Err(error) => {
                    tracing::error!(%error, "duplicate instance check: cannot start a temporary peer; falling back to this node's peer id");
                }
            }
        }
        context.identity.duplicate_detector().set_stage(SearchStage::Silent);
        DuplicateSearch { searcher: self, network: context.network.clone(), events: None, slots: 0 }
    }

    /// Watches incoming gossip for messages that another process signed with our operator key. Never returns.
    async fn listen_for_duplicate(&self, network: &NetworkHandle, events: &mut mpsc::Receiver<NetworkEvent>) {
        while let Some(event) = events.recv().await {
            if let NetworkEvent::Message(message) = event {
                let verdict = self.check_for_duplicate(&message);
                network.verdict(message.receipt, verdict);
            }
        }
        std::future::pending::<()>().await;
    }

    /// Checks whether a duplicate instance sent this message, which arrived under our temporary peer id.
    /// Returns the gossip verdict.
    ///
    /// Only probes (the messages by which instances detect each other) are accepted and forwarded. If all
    /// nodes of a network start at once, they are all searching, so no probe would spread unless searching
    /// nodes forwarded it.
    fn check_for_duplicate(&self, message: &InboundMessage) -> Verdict {
        let (clock, own) = (&self.context.clock, self.context.identity.id);
        let sizes = clock.rules().forks_at(clock.slot()).sizes();
        let Ok(signed) = SignedSsvMessage::from_wire(&message.data, sizes) else { return Verdict::Ignore };
        let is_probe = DuplicateProbe::parse(&signed.ssv_message).is_some();
        if !is_probe && signed.operator_ids.as_slice() != [own] {
            return Verdict::Ignore;
        }
        match self.intake.validate_and_verify(message) {
            Ok(candidate) => {
                self.intake.detect_duplicate_instance(&candidate, &message.from);
                if is_probe { Verdict::Accept } else { Verdict::Ignore }
            }
            Err(_) => Verdict::Ignore,
        }
    }

    /// Returns our committees, those with the most active validators first. Peers relay a probe only for a
    /// committee that has one, so the others are left out unless none has. Peers also accept an operator's
    /// messages for only two slots per validator and epoch.
    pub(crate) fn committees_by_size(&self) -> Vec<CommitteeId> {
        let (directory, epoch) = (self.context.directory.load(), self.context.clock.epoch());
        let mut active = HashMap::<CommitteeId, usize>::new();
        for own in directory.operated_validators() {
            if self.context.statuses.get(&own.public_key).is_some_and(|status| status.attests_in(epoch)) {
                *active.entry(own.committee).or_default() += 1;
            }
        }
        let mut own: Vec<_> = directory.own_committees().collect();
        own.retain(|own| active.is_empty() || active.contains_key(&own.id));
        own.sort_unstable_by_key(|own| (Reverse((active.get(&own.id), own.validators)), own.id.0));
        own.into_iter().map(|own| own.id).collect()
    }

    /// Returns one committee for each topic on which we can probe for a duplicate instance in `slot`. Skips
    /// committees for which this node has already started consensus in that slot or a later one, as happens
    /// if its clock was ahead before the restart.
    ///
    /// Sending a probe does not update the committee's stored last consensus slot. If our clock is ahead now,
    /// that would store a future slot, and the committee's duties would be refused until that slot arrives.
    async fn committees_to_probe(&self, slot: Slot) -> Vec<CommitteeId> {
        let committees = self.committees_by_size();
        let last = self.context.signer.last_committee_duty_slots(committees.clone()).await;
        let unused = committees.into_iter().zip(last).filter(|(_, last)| last.is_none_or(|last| last < slot));
        let mut topics = BTreeSet::new();
        unused.map(|(id, _)| id).filter(|id| topics.insert(self.context.topic(slot, *id))).collect()
    }
}

impl DuplicateSearch<'_> {
    /// Searches for a duplicate instance during the next slot. Never returns if one is found, because the
    /// node then stops.
    pub(crate) async fn search_next_slot(&mut self) -> (Slot, SearchOutcome) {
        let searcher = self.searcher;
        let (context, clock) = (&searcher.context, &searcher.context.clock);
        let used = searcher.used.last_sent_slot(clock.slot()).unwrap_or_default();
        let spoken = Some(searcher.spoken).filter(|spoken| *spoken <= context.signer.latest_plausible_slot());
        let last_own_slot = clock.slot().max(spoken.unwrap_or_default().max(used));
        context.identity.duplicate_detector().enable_after_slot(last_own_slot);
        let next = clock.slot().next();
        let is_due = self.listen_until(clock.slot_start_ms(next)).await;
        let slot = clock.slot();
        self.slots = self.slots.saturating_add(1);
        let detector = context.identity.duplicate_detector();
        // The search for a duplicate instance is inconclusive if we have already sent messages for this slot,
        // or if our clock has jumped forward. In both cases, we could not tell a duplicate's reply from a
        // replay of one of our own old messages.
        let is_deaf =
            || context.identity.claimed_slots().is_none() && detector.clock_jump_slots(clock.rules()) > 0;
        let counts =
            is_due && !searcher.used.may_have_sent_in(slot) && !is_deaf() && !detector.is_search_held();
        let found = if counts { self.search_slot(slot).await } else { SearchOutcome::Inconclusive };
        let found = if is_deaf() || detector.is_search_held() { SearchOutcome::Inconclusive } else { found };
        if detector.has_found_duplicate() {
            std::future::pending::<()>().await;
        }
        if found != SearchOutcome::Inconclusive {
            detector.set_stage(SearchStage::Active);
        }
        (slot, found)
    }

    /// Searches for a duplicate instance during `slot`: waits for a peer, sends probes and listens until the
    /// slot ends.
    async fn search_slot(&mut self, slot: Slot) -> SearchOutcome {
        let searcher = self.searcher;
        let clock = &searcher.context.clock;
        self.join_topics().await;
        if !self.listen_until(clock.at(slot, clock.times().search_peers_due())).await {
            return SearchOutcome::Inconclusive;
        }
        if !self.has_forwarding_peer().await {
            self.copy_known_peers().await;
            return SearchOutcome::Inconclusive;
        }
        let has_committee = !searcher.committees_by_size().is_empty();
        if has_committee && !self.send_probes(slot).await {
            return SearchOutcome::Inconclusive;
        }
        if !self.listen_until(clock.at(slot, clock.times().own_peer_id_at())).await {
            return SearchOutcome::Inconclusive;
        }
        self.switch_to_own_peer_id().await;
        if !self.listen_until(clock.slot_start_ms(slot.next())).await {
            return SearchOutcome::Inconclusive;
        }
        if has_committee { SearchOutcome::NoDuplicate } else { SearchOutcome::NoCommittee }
    }

    /// Sends the probe messages that ask a duplicate instance to answer. Returns `true` if at least one was
    /// published.
    async fn send_probes(&mut self, slot: Slot) -> bool {
        let searcher = self.searcher;
        // Do not probe in a slot that this instance has not claimed in its standby group. If this process was
        // suspended, a standby instance may have taken the slot over.
        if searcher.context.identity.claimed_slots().is_some_and(|own| !own.contains(slot)) {
            return false;
        }
        let committees = searcher.committees_to_probe(slot).await;
        if committees.is_empty() {
            return false;
        }
        searcher.used.mark_sent(slot);
        // Before sending the probe, store on disk that we sent a message in this slot. Otherwise, after a
        // restart, we would mistake a replay of our probe for a duplicate instance.
        if !searcher.context.persist_send_slot(slot, &searcher.used).await {
            return false;
        }
        let mut is_out = false;
        let clock = &searcher.context.clock;
        for (from, round) in clock.times().search_probes_from().into_iter().zip(PROBE_ROUNDS) {
            let delay = rand::random_range(0..=whole_millis(clock.times().search_probe_window()));
            if !self.listen_until(clock.at(slot, from).saturating_add(delay)).await {
                return false;
            }
            let probe = DuplicateProbe { kind: ProbeKind::Question, slot, round };
            // An active duplicate listens on all our topics, so any that has a peer will do.
            for committee in &committees {
                if probe.publish(&searcher.context, &self.network, *committee).await {
                    is_out = true;
                    break;
                }
            }
        }
        is_out
    }

    /// Returns `true` if some peer will forward gossip to us. For the first `MAX_MESH_WAIT_SLOTS` slots, it
    /// must be a mesh peer. After that, any subscribed peer is enough, since messages also spread outside the
    /// mesh.
    async fn has_forwarding_peer(&self) -> bool {
        let peers = self.network.peers().await.unwrap_or_default();
        // While we search for a duplicate instance under a temporary peer id, discovery may connect us to
        // this node's regular peer id. That is not another node, so do not count it as a peer.
        let own = self.searcher.context.network.peer_id();
        let connected = peers.iter().filter(|peer| peer.state == PeerState::Connected && peer.peer != own);
        if self.events.is_some() {
            let peers = connected.clone().count();
            self.searcher.context.identity.duplicate_detector().set_stage(SearchStage::Hidden { peers });
        }
        let is_long = self.slots > MAX_MESH_WAIT_SLOTS;
        connected.into_iter().any(|peer| !peer.meshed.is_empty() || (is_long && !peer.subscribed.is_empty()))
    }

    /// Subscribes to the node's usual gossip topics under the temporary peer id.
    async fn join_topics(&self) {
        if self.events.is_none() {
            return;
        }
        let context = &self.searcher.context;
        let forks = ForkLifecycle::new(Arc::clone(&context.clock.rules().network), context.clock.slot());
        let topics = GossipSubscriptions::current(&forks.watch()).topics(&context.directory.load());
        if let Err(error) = self.network.subscribe(topics.keys().copied().collect::<Vec<_>>()).await {
            tracing::error!(%error, "duplicate instance check: cannot subscribe to topics");
        }
        if let Err(error) = self.network.set_load(topics).await {
            tracing::debug!(%error, "duplicate instance check: cannot set topic weights");
        }
    }

    /// Shares the peers known to our main network service with the temporary service that searches for a
    /// duplicate instance. The main service may have gained peers since the search began, because other nodes
    /// dial it. They never dial the temporary one.
    async fn copy_known_peers(&self) {
        if self.events.is_some()
            && let Ok(known) = self.searcher.context.network.known().await
            && let Err(error) = self.network.meet(known).await
        {
            tracing::debug!(%error, "duplicate instance check: cannot pass known peers to the temporary peer");
        }
    }

    /// Rejoins the network under our own peer id, near the end of the search for a duplicate instance. Keeps
    /// the peers that were found under the temporary peer id.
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

    /// Listens for a duplicate instance until `unix_millis`. Returns `false` if the clock was set back.
    async fn listen_until(&mut self, unix_millis: u64) -> bool {
        let Self { searcher, network, events, .. } = self;
        let listening = async {
            match events {
                Some(events) => searcher.listen_for_duplicate(network, events).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            is_reached = searcher.context.clock.try_sleep_until(unix_millis) => is_reached,
            () = listening => false,
        }
    }

    /// Ends the search for a duplicate instance. The network instance with the temporary peer id shuts down
    /// in the background, since notifying its peers takes time.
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
        let local =
            NetworkRules::from_toml(include_str!("../../../../rules/types/samples/local.toml")).unwrap();
        for rules in [NetworkRules::builtin("mainnet").unwrap(), local] {
            for beacon in [BeaconFork::Fulu, BeaconFork::Gloas] {
                for (from, round) in rules.times().search_probes_from().into_iter().zip(PROBE_ROUNDS) {
                    let forks = SlotForks { ssv: SsvFork::Alan, beacon };
                    let since = whole_millis(from);
                    let clock = rules.estimated_round(forks, RunnerRole::Committee, since).unwrap();
                    assert!(round.next() <= clock.next(), "{round} at {since} ms");
                    assert!(from + rules.times().search_probe_window() < rules.times().own_peer_id_at());
                }
            }
        }
    }
}
