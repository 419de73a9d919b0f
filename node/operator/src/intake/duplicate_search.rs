//! How a node finds out, before it takes on duties, whether another copy of its operator is at work.
//!
//! Gossip brings nobody what he has said himself, and knows him by his network key. Copies of one data folder have the same key, so they would
//! never hear each other; two with one name also push each other out of their peers' connections. So a node that starts goes among the others as a
//! stranger, under a name made for this search alone. For a whole slot it listens on the topics of its committees, and it asks ([`crate::intake::probe`]). A copy
//! that is at work does its duties, and answers; one that has just started asks, too. If nothing is heard in the operator's name, the node takes its own
//! name, and does the duties of the next slot.
//!
//! **Bound**: the network's event queue; a signature is verified only for what this operator alone has signed, and for questions and answers.

use std::cmp::Reverse;
use std::sync::Arc;

use network::{InboundMessage, Network, NetworkConfig, NetworkEvent, NetworkHandle, PeerState, Verdict};
use tokio::sync::mpsc;
use types::rules::ForkLifecycle;
use types::{CommitteeId, Round, SignedSsvMessage, Slot, Wire};

use crate::committee::context::Context;
use crate::intake::Intake;
use crate::intake::probe::{Kind, Probe};
use crate::safety::duplicate_instance::Presence;
use crate::safety::used_slots::UsedSlots;
use crate::state::subscriptions::Subscriptions;

/// Moments of a slot are told in its twelfths: the seconds of the public networks.
const TWELFTHS_PER_SLOT: u64 = 12;
/// When there must be somebody to hear another copy from: before the votes of the slot.
const PEERS_DEADLINE_TWELFTHS: u64 = 3;
/// From when to when a question is asked, and in which round. Random moments, since peers pass on one of two that they hear at once; after the consensus of
/// the slot, in which whoever answers would lose its voice; each with room for an answer in the round after it.
const QUESTION_WINDOWS_TWELFTHS: [(u64, u64, Round); 2] = [(6, 7, Round(1)), (7, 8, Round(3))];
/// Slots for which a node waits for a place in a mesh.
pub(crate) const MAX_MESH_WAIT_SLOTS: u64 = 3;
/// When the node takes its own name, to have found its peers by the next slot. Whoever was heard to answer by then has not lost a connection to it.
const OWN_PEER_ID_AT_TWELFTHS: u64 = 9;

/// What a node searches with.
pub(crate) struct DuplicateSearcher {
    pub context: Arc<Context>,
    /// The rules of the intake, with a memory of their own.
    pub intake: Intake,
    /// How to be on the network under another name; without it the node listens under its own.
    pub stranger: Option<NetworkConfig>,
    /// The latest slot in whose consensus an earlier process of this operator has spoken.
    pub spoken: Slot,
    pub used: UsedSlots,
}

/// What one slot has told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SearchOutcome {
    /// Nobody else speaks for this operator.
    NoDuplicate,
    /// There is no committee yet in which this operator has a voice.
    NoCommittee,
    /// There is nobody to hear another copy from, or the clock was set back.
    Inconclusive,
}

/// A search under way.
pub(crate) struct Search<'a> {
    searcher: &'a DuplicateSearcher,
    network: NetworkHandle,
    /// What is heard there; under its own name the node hears by its intake.
    events: Option<mpsc::Receiver<NetworkEvent>>,
    /// Slots that were searched through.
    slots: u64,
}

impl DuplicateSearcher {
    pub(crate) async fn search(&self) -> Search<'_> {
        let context = &self.context;
        if let Some(config) = &self.stranger {
            let rules = Arc::clone(&context.clock.rules().network);
            let mut config = config.under_another_name(rules.fork_at(context.clock.slot()));
            // A node that was at work knows more of the network than its bootnodes, which may be down.
            config.bootnodes.extend(context.network.known().await.unwrap_or_default());
            match Box::pin(Network::start(config, rules)).await {
                Ok((network, events)) => {
                    context.identity.duplicate_detector().set_presence(Presence::Hidden { peers: 0 });
                    let search = Search { searcher: self, network, events: Some(events), slots: 0 };
                    search.join_topics().await;
                    return search;
                }
                Err(error) => {
                    tracing::error!(%error, "duplicate instance check: cannot start a temporary peer; falling back to this node's peer id");
                }
            }
        }
        context.identity.duplicate_detector().set_presence(Presence::Silent);
        Search { searcher: self, network: context.network.clone(), events: None, slots: 0 }
    }

    /// Hears what is said in this operator's name, for ever.
    async fn listen(&self, network: &NetworkHandle, events: &mut mpsc::Receiver<NetworkEvent>) {
        while let Some(event) = events.recv().await {
            if let NetworkEvent::Message(message) = event {
                let verdict = self.validate(&message);
                network.verdict(message.receipt, verdict);
            }
        }
        std::future::pending::<()>().await;
    }

    /// What others say is for the node under its own name to judge and to pass on. But questions and answers are passed on here too: when a whole
    /// network starts at once there are none but strangers.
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

    /// Our committees, those with the most validators first: peers count the slots in which an operator speaks, and let it have two for each validator.
    fn committees(&self) -> Vec<CommitteeId> {
        let directory = self.context.directory.load();
        let mut own: Vec<_> =
            directory.own_committees().map(|own| (Reverse(own.validators), own.id)).collect();
        own.sort_unstable_by_key(|(validators, id)| (*validators, id.0));
        own.into_iter().map(|(_, id)| id).collect()
    }

    /// The committee to ask in. An earlier process of this operator may have spoken in this slot, if its clock was ahead. Our question is not recorded
    /// as a start of consensus: if it is our clock that is ahead, the committee would be without our voice until that slot has come, whatever the clock says by then.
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
    /// Searches through the next slot. It does not return if there is another copy: then this node ends.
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
        // In a used slot no answer would count, nor right after the clock has leapt.
        let is_deaf = || context.identity.own_slots().is_none() && detector.slots_gained(clock.rules()) > 0;
        let counts = is_due && !searcher.used.contains(slot) && !is_deaf();
        let found = if counts { self.search_slot(slot).await } else { SearchOutcome::Inconclusive };
        let found = if is_deaf() { SearchOutcome::Inconclusive } else { found };
        if detector.has_detected() {
            std::future::pending::<()>().await;
        }
        if found != SearchOutcome::Inconclusive {
            detector.set_presence(Presence::Active);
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

    /// Whether a question is out.
    async fn send_questions(&mut self, slot: Slot) -> bool {
        let searcher = self.searcher;
        // A machine that was frozen may be in a slot of its successor by now.
        if searcher.context.identity.own_slots().is_some_and(|own| !own.contains(slot)) {
            return false;
        }
        let Some(committee) = searcher.committee_to_probe(slot).await else { return false };
        searcher.used.add(slot);
        // The next run would take a replay of an unrecorded question for a duplicate instance.
        if !searcher.context.record_slot(slot, &searcher.used).await {
            return false;
        }
        let mut is_out = false;
        for (from, to, round) in QUESTION_WINDOWS_TWELFTHS {
            let twelfth = searcher.context.clock.rules().network.slot_millis() / TWELFTHS_PER_SLOT;
            let delay = rand::random_range(0..=to.saturating_sub(from).saturating_mul(twelfth));
            if !self.listen_until_twelfth(slot, from, delay).await {
                return false;
            }
            let question = Probe { kind: Kind::Question, slot, round };
            is_out |= question.publish(&searcher.context, &self.network, committee).await;
        }
        is_out
    }

    /// Whether somebody passes on to us what our committees say. Whom no mesh takes in for a while is still told what there is, and heard.
    async fn has_peer(&self) -> bool {
        let peers = self.network.peers().await.unwrap_or_default();
        // Discovery leads the temporary peer to this very node too, which proves no way to anybody else.
        let own = self.searcher.context.network.peer_id();
        let connected = peers.iter().filter(|peer| peer.state == PeerState::Connected && peer.peer != own);
        if self.events.is_some() {
            let peers = connected.clone().count();
            self.searcher.context.identity.duplicate_detector().set_presence(Presence::Hidden { peers });
        }
        let is_long = self.slots > MAX_MESH_WAIT_SLOTS;
        connected.into_iter().any(|peer| !peer.meshed.is_empty() || (is_long && !peer.subscribed.is_empty()))
    }

    /// The stranger hears what the node would.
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

    /// Nobody dials a stranger, but peers may have found the node under its own name since the search began.
    async fn share_known_peers(&self) {
        if self.events.is_some()
            && let Ok(known) = self.searcher.context.network.known().await
            && let Err(error) = self.network.meet(known).await
        {
            tracing::debug!(%error, "duplicate instance check: cannot pass known peers to the temporary peer");
        }
    }

    /// Whoever the stranger has met need not be sought again.
    async fn switch_to_own_peer_id(&self) {
        let context = &self.searcher.context;
        if self.events.is_some()
            && let Ok(known) = self.network.known().await
            && let Err(error) = context.network.meet(known).await
        {
            tracing::debug!(%error, "duplicate instance check: cannot import the peers that were found");
        }
        context.identity.duplicate_detector().set_presence(Presence::Silent);
    }

    /// Listens until a moment of a slot, and `more` milliseconds; false if the clock was set back meanwhile.
    async fn listen_until_twelfth(&mut self, slot: Slot, twelfths: u64, more: u64) -> bool {
        let clock = &self.searcher.context.clock;
        let since = clock.rules().network.slot_millis().saturating_mul(twelfths) / TWELFTHS_PER_SLOT;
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

    /// The stranger leaves; its peers are told, which takes a moment.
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
