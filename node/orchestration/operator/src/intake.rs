//! The path of a gossip message from the network to a committee's mailbox. A message is relayed and processed
//! only after it has passed validation and its signatures have been verified.
//!
//! 1. It waits in [`ValidationQueues`], served fairly by peer and duty. Our own duties are queued apart from
//!    relayed ones.
//! 2. The crypto pool applies the validation rules, verifies the RSA signatures and records it as seen.
//! 3. The verdict goes to the network, and an accepted message to the mailbox of its committee.
//!
//! **Bound**: each validation queue is limited ([`queue::BOUNDS`], [`queue::RELAY_BOUNDS`]); messages over
//! the limit are ignored and counted by reason. Each thread of the pool validates one message at a time.

pub(crate) mod duplicate_search;
pub(crate) mod last_seen;
pub(crate) mod probe;
pub(crate) mod verdicts;

mod early_message;
mod gate;
mod queue;
#[cfg(test)]
mod tests;
mod validate;

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use arc_swap::ArcSwap;
use futures::future::{BoxFuture, FutureExt};
use network::{InboundMessage, NetworkEvent, NetworkHandle, Verdict};
use parking_lot::Mutex;
use qbft::CommitteeKeys;
use tokio::sync::mpsc;
use types::{CommitteeId, MessageId, OperatorId, RunnerRole, Thresholds};
use validation::{Candidate, Inbound, PeerKey, Refusal, SeenState};

pub use self::gate::{MessageHandler, ValidationQueues};
pub use self::queue::ExceededLimit;
pub use self::validate::{OperatorKeyLookup, validate_gossip};
use crate::clock::SlotClock;
use crate::committee::context::Context;
use crate::committee::duties::run::DutyId;
use crate::committee::routes::Mailboxes;
use crate::drops::DropReason;
use crate::intake::probe::{DuplicateProbe, ProbeKind};
use crate::intake::verdicts::VerdictCounters;
use crate::pool::CryptoPool;
use crate::safety::duplicate_instance::{SearchStage, earliest_send_slot};
use crate::state::costs::DutyCost;
use crate::state::directory::RegistrySnapshot;
use crate::state::duty_cache::DutyCache;
use crate::state::duty_view::DutyCacheView;
use crate::state::ranks::PriorityTier;
use crate::state::registry_view::GossipRegistryView;

/// The task that validates incoming gossip messages and delivers them to committees.
pub(crate) struct GossipProcessor {
    pub context: Arc<Context>,
    pub duty_cache: Arc<DutyCache>,
    pub registry_view: Arc<ArcSwap<GossipRegistryView>>,
    pub routes: Arc<Mailboxes>,
    pub seen: Arc<Mutex<SeenState>>,
    pub verdicts: VerdictCounters,
}

impl GossipProcessor {
    /// Validates and delivers incoming gossip messages until the network stops.
    pub(crate) async fn run(self, events: mpsc::Receiver<NetworkEvent>) {
        let (pool, network) = (self.context.pool.clone(), self.context.network.clone());
        handle_gossip(self, pool, network, events).await;
    }

    /// Returns a clone with an empty cache of seen messages. The search for a duplicate instance uses the
    /// clone to validate the gossip that it receives under a temporary peer id.
    pub(crate) fn with_empty_seen_cache(&self) -> Self {
        let slots_per_epoch = self.context.clock.slots_per_epoch();
        Self {
            context: Arc::clone(&self.context),
            duty_cache: Arc::clone(&self.duty_cache),
            registry_view: Arc::clone(&self.registry_view),
            routes: Arc::clone(&self.routes),
            seen: Arc::new(Mutex::new(SeenState::new(slots_per_epoch))),
            verdicts: VerdictCounters::default(),
        }
    }

    /// Applies all gossip validation rules to a message and verifies its signatures.
    pub(crate) fn validate_and_verify(&self, message: &InboundMessage) -> Result<Candidate, Refusal> {
        let (clock, exits) = (&self.context.clock, Some(&*self.context.exits));
        let duties = DutyCacheView { duty_cache: &self.duty_cache, exits, rules: &clock.rules().network };
        let directory = self.context.directory.load();
        validate(message, clock, (&directory, &self.registry_view.load()), &duties, &self.seen)
    }

    /// Detects a duplicate instance: returns `true`, and reports it, if another process signed this gossip
    /// message with our operator key.
    ///
    /// There is one exception. If we already perform duties and the message is a probe from an instance that
    /// is still starting, we return `false` and keep running. We answer the probe, which makes the other
    /// instance shut down.
    pub(crate) fn detect_duplicate_instance(&self, candidate: &Candidate, from: &network::PeerId) -> bool {
        let (identity, message) = (&self.context.identity, &candidate.message);
        if message.operator_ids.as_slice() != [identity.id] {
            return false;
        }
        let (slot, role, detector) =
            (candidate.slot(), message.ssv_message.msg_id.role(), identity.duplicate_detector());
        let request =
            DuplicateProbe::parse(&message.ssv_message).filter(|probe| probe.kind == ProbeKind::Question);
        if let Some(own) = identity.claimed_slots().filter(|own| !own.is_sole_sender(role, slot)) {
            if request.is_some() {
                own.record_duplicate_probe(slot);
            }
            return false;
        }
        let rules = self.context.clock.rules();
        // If our clock has jumped forward, messages that we sent before the restart can look newer than our
        // start, and so seem to come from a duplicate instance. Subtract the jump to prevent this. Instances
        // in a standby group skip this step, because each records the slots in which it may send.
        let gained = if identity.claimed_slots().is_some() { 0 } else { detector.clock_jump_slots(rules) };
        let since = (slot, earliest_send_slot(rules, role, slot).saturating_sub(gained));
        if let Some(request) = request
            && *detector.subscribe_to_stage().borrow() == SearchStage::Active
        {
            if detector.is_from_duplicate(&message.ssv_message, since) {
                self.answer_duplicate_probe(request, candidate.committee, from);
            }
            return false;
        }
        detector.detect_duplicate(&message.ssv_message, since, || {
            if let Some(own) = identity.claimed_slots() {
                own.lease.on_duplicate_instance();
            }
            (identity.id, from.to_string())
        })
    }

    /// Replies to the probe of a duplicate instance that is starting, so that the duplicate shuts down.
    /// Replies need no rate limit: a probe must be signed with our operator key, and gossip validation
    /// accepts only one per QBFT round.
    fn answer_duplicate_probe(&self, probe: DuplicateProbe, committee: CommitteeId, from: &network::PeerId) {
        tracing::warn!(slot = %probe.slot, %from, "duplicate instance of this operator started: signalling the duplicate to shut down");
        let context = Arc::clone(&self.context);
        self.context.runtime.spawn(async move {
            probe.to_reply().publish(&context, &context.network, committee).await;
        });
    }

    /// Delivers an accepted gossip message to its committee's task, which is started if necessary.
    /// `validation_time` is added to the recorded cost of serving the committee.
    fn deliver_to_committee(&self, candidate: Candidate, validation_time: Duration) {
        let (slot, committee) = (candidate.slot(), candidate.committee);
        let directory = &self.context.directory;
        let size = directory.load().committee(committee).filter(|own| own.ours).map(|own| own.members.len());
        let Some(size) = size else {
            tracing::debug!(%slot, %committee, "the message is for none of this node's committees");
            return;
        };
        // Record the signer as online in the message's slot, but cap that at the next slot. Proposer
        // preferences are for a slot far in the future, and do not show that their signer will be online
        // then.
        let spoken = slot.min(self.context.clock.slot().next());
        self.context.monitors.quorums.record_message(&candidate, spoken);
        let id = DutyId { slot, message_id: candidate.message.ssv_message.msg_id };
        let (now, cost) = (self.context.clock.slot(), DutyCost::of_received_message(validation_time));
        self.context.costs.add_message_cost(now, &self.context.directory.load(), &id.message_id, cost);
        if let Some(own) = self.context.identity.claimed_slots() {
            if id.role() == RunnerRole::Committee {
                let signers = &candidate.message.operator_ids;
                let others = signers.iter().copied().filter(|id| *id != self.context.identity.id);
                own.record_committee_message(committee, Thresholds::of_size(size), others, slot);
            }
            if !own.needs_messages_for(slot) {
                return;
            }
        }
        if !self.routes.get_or_spawn(committee, &self.context).try_send_message(id, candidate.message) {
            self.context.drops.add(DropReason::MailboxFull, 1);
        }
    }
}

impl MessageHandler for GossipProcessor {
    type Message = InboundMessage;

    /// Returns `true` if the message id belongs to one of our committees or validators.
    fn is_own(&self, id: &MessageId) -> bool {
        self.context.directory.load().is_own_message(id)
    }

    /// Returns the priority tier of the cluster or committee that the message id belongs to.
    fn priority_tier(&self, id: &MessageId) -> PriorityTier {
        self.context.ranks.table().message_priority(&self.context.directory.load(), id)
    }

    fn own_attestations(&self) -> Option<BoxFuture<'static, ()>> {
        self.context.precedence.attestations_in_progress().map(FutureExt::boxed)
    }

    /// Validates a gossip message, reports the verdict to the network and delivers it to its committee.
    fn handle(&self, message: InboundMessage) {
        let context = &self.context;
        let is_own = |candidate: &Candidate| {
            context.directory.load().committee(candidate.committee).is_some_and(|committee| committee.ours)
        };
        let validate = |message: &InboundMessage| {
            let judged = self.validate_and_verify(message);
            if matches!(judged, Err(Refusal::EarlySlot)) {
                early_message::record_future_slot_sender(context, &message.data);
            }
            judged
        };
        let began = std::time::Instant::now();
        let accepted =
            self.verdicts.validate_and_report(&context.network, &context.clock, message, is_own, validate);
        if let Some((candidate, from)) = accepted
            && !self.detect_duplicate_instance(&candidate, &from)
        {
            if DuplicateProbe::parse(&candidate.message.ssv_message).is_some() {
                context.monitors.quorums.record_duplicate_probe(candidate.committee, candidate.slot());
            } else {
                self.deliver_to_committee(candidate, began.elapsed());
            }
        }
    }

    /// Called when a full validation queue has dropped `message`. Counts the drop and reports it to the
    /// network layer.
    fn dropped(&self, message: InboundMessage, bound: ExceededLimit) {
        self.context.drops.add(bound.into(), 1);
        // If the dropped message is for one of our duties, allow the network to deliver it again when another
        // peer forwards it. Otherwise mark it as ignored, since receiving it again would only add to the
        // load.
        if validation::claimed_id(&message.data).is_some_and(|id| self.is_own(&id)) {
            self.context.network.turn_away(message.receipt);
        } else {
            self.context.network.verdict(message.receipt, Verdict::Ignore);
        }
    }
}

impl From<ExceededLimit> for DropReason {
    fn from(bound: ExceededLimit) -> Self {
        match bound {
            ExceededLimit::Peer => Self::PeerShareFull,
            ExceededLimit::All => Self::IntakeFull,
        }
    }
}

/// Queues every incoming gossip message for validation by `handler`, until the network stops.
pub(crate) async fn handle_gossip(
    handler: impl MessageHandler<Message = InboundMessage>,
    pool: CryptoPool,
    network: NetworkHandle,
    events: mpsc::Receiver<NetworkEvent>,
) {
    // Create the validation queues before moving to the network's Tokio runtime, so that tasks
    // spawned by the handler run on the caller's runtime.
    network.host(queue_gossip(ValidationQueues::new(handler, pool), events)).await;
}

/// Adds every gossip message from `events` to the validation queues, and logs peer events.
async fn queue_gossip(
    gate: ValidationQueues<impl MessageHandler<Message = InboundMessage>>,
    mut events: mpsc::Receiver<NetworkEvent>,
) {
    while let Some(event) = events.recv().await {
        match event {
            NetworkEvent::Message(message) => {
                let (peer, data) = (message.from.to_bytes(), message.data.clone());
                gate.enqueue(&peer, &data, message);
            }
            NetworkEvent::PeerConnected { peer } => {
                tracing::debug!(target: "network", %peer, "peer connected");
            }
            NetworkEvent::PeerDisconnected { peer, reason } => {
                tracing::debug!(target: "network", %peer, ?reason, "peer disconnected");
            }
            NetworkEvent::PeerRefused { peer, reason } => tracing::debug!(%peer, ?reason, "peer refused"),
            NetworkEvent::PeerSubscribed { .. } | NetworkEvent::PeerUnsubscribed { .. } => {}
        }
    }
}

/// Applies all gossip validation rules to a message and verifies its signatures.
pub(crate) fn validate(
    message: &InboundMessage,
    clock: &SlotClock,
    (directory, registry): (&RegistrySnapshot, &GossipRegistryView),
    duties: &DutyCacheView<'_>,
    seen: &Mutex<SeenState>,
) -> Result<Candidate, Refusal> {
    let forwarder = PeerKey::new(&message.from.to_bytes());
    let since = message.received_at.duration_since(UNIX_EPOCH).unwrap_or_default();
    let inbound = Inbound {
        data: &message.data,
        topic: message.topic,
        forwarder: &forwarder,
        received_at_millis: u64::try_from(since.as_millis()).unwrap_or(u64::MAX),
    };
    let rules = validation::Context { rules: clock.rules(), registry, duties };
    validate_gossip(&rules, seen, directory, &inbound, clock.slot())
}

impl OperatorKeyLookup for RegistrySnapshot {
    /// Returns the committee's operator keys, provided that all `signers` are still registered.
    fn keys_of(&self, committee: CommitteeId, signers: &[OperatorId]) -> Result<Arc<CommitteeKeys>, Refusal> {
        let committee = self.committee(committee).ok_or(Refusal::NonExistentCommittee)?;
        if signers.iter().any(|signer| !self.operators.contains(signer)) {
            return Err(Refusal::UnknownOperator);
        }
        Ok(Arc::clone(&committee.keys))
    }
}

/// Maps a validation failure to the gossip verdict (ignore or reject), which affects the forwarding peer's
/// score. `id` is `None` if the message id could not be decoded.
fn gossip_verdict(refusal: Refusal, id: Option<MessageId>) -> Verdict {
    match refusal.verdict(id.map_or(RunnerRole::UNKNOWN, |id| id.role())) {
        validation::Verdict::Accept => Verdict::Accept,
        validation::Verdict::Ignore => Verdict::Ignore,
        validation::Verdict::Reject => Verdict::Reject(refusal.name()),
    }
}
