//! Signs a committee's outgoing SSV messages with the operator key, and publishes them.

use std::sync::Arc;
use std::time::Instant;

use duty::Warning;
use journal::Party;
use network::{PublishError, Topic};
use parking_lot::Mutex;
use types::{CommitteeId, Decode, MsgType, QbftMessage, Round, RunnerRole, SignedSsvMessage, Slot, Wire};

use crate::committee::{Context, DutyId, DutyRun};
use crate::ledger::scope::DutyScope;
use crate::monitor::waits::CallTimer;
use crate::state::costs::DutyCost;
use crate::state::urgency::{Pace, Urgency, Work};

/// Number of messages signed in one job of the crypto pool. Jobs are kept short, so that an attestation waits
/// only a few milliseconds when all threads are busy.
pub(crate) const MESSAGES_PER_JOB: usize = 8;

/// An outgoing SSV message that is not signed yet, and the duty that it belongs to.
#[derive(Clone)]
pub(crate) struct OutgoingMsg {
    pub id: DutyId,
    scope: DutyScope,
    message: qbft::UnsignedMessage,
    pub urgency: Urgency,
    /// An earlier attempt to publish it failed.
    pub is_repeat: bool,
}

impl OutgoingMsg {
    /// Creates an outgoing message for that `work` of the duty `run`.
    pub(crate) fn new(run: &DutyRun, message: qbft::UnsignedMessage, work: Work) -> Self {
        Self {
            id: run.id,
            scope: run.scope,
            message,
            urgency: Urgency::of(run.id.role(), work, run.duty.rank),
            is_repeat: false,
        }
    }

    /// Adds a warning to the duty's record that this node dropped the message without sending it. Without
    /// that warning, a failure of the duty would be blamed on the other operators.
    pub(crate) fn record_dropped(&self, context: &Context) {
        context.record_warning(self.scope, Warning::NotPublished);
    }

    /// Returns the round of a QBFT message, or `None` for partial signatures.
    pub(crate) fn round(&self) -> Option<Round> {
        let message = Some(&self.message.message).filter(|message| message.msg_type == MsgType::Consensus)?;
        Some(QbftMessage::from_ssz_bytes(&message.data).ok()?.round)
    }
}

/// How messages are handed to the network.
#[derive(Clone, Copy)]
pub(crate) enum Publishing {
    Now,
    /// They may wait a few milliseconds, to share a write.
    Soon,
    /// The same, and also if they were published before.
    Again,
}

/// Our signed messages, to be fed back to their runners, which count them like any other operator's.
pub(crate) type SignedMessages = Vec<(DutyId, SignedSsvMessage)>;

/// Signs and publishes the SSV messages of one committee.
#[derive(Clone)]
pub(crate) struct Broadcaster {
    committee: CommitteeId,
    context: Arc<Context>,
    /// The messages of proposer preferences duties that failed to be signed or published, now or in an
    /// earlier slot. They are taken in every slot.
    unpublished: Arc<Mutex<Vec<OutgoingMsg>>>,
}

impl Broadcaster {
    pub(crate) fn new(committee: CommitteeId, context: Arc<Context>) -> Self {
        Self { committee, context, unpublished: Arc::default() }
    }

    /// Takes the messages of proposer preferences duties that are to be repeated.
    pub(crate) fn take_unpublished(&self) -> Vec<OutgoingMsg> {
        std::mem::take(&mut self.unpublished.lock())
    }

    /// Signs messages of one pace and publishes them with one request to the network. Returns all messages
    /// that were signed, even if publishing failed. Only the published ones are recorded as sent.
    pub(crate) async fn broadcast(&self, all: Vec<OutgoingMsg>) -> SignedMessages {
        let pace = all.first().map_or(Pace::Soon, |one| one.urgency.pace);
        let (can_wait, ledger) = (pace == Pace::Deferrable, &self.context.ledger);
        let has_repeat = all.iter().any(|one| one.is_repeat);
        let mut unpublished: Vec<_> =
            all.iter().filter(|one| one.id.role() == RunnerRole::ProposerPreferences).cloned().collect();
        let (mut all, mut sent) = (all.into_iter().peekable(), Vec::new());
        while all.peek().is_some() {
            sent.extend(self.sign(all.by_ref().take(MESSAGES_PER_JOB).collect(), pace).await);
        }
        let messages: Vec<_> = sent.iter().map(|(id, _, message)| (id.slot, message)).collect();
        let mode = match (has_repeat, can_wait) {
            (true, _) => Publishing::Again,
            (false, true) => Publishing::Soon,
            (false, false) => Publishing::Now,
        };
        for ((id, scope, message), is_published) in sent.iter().zip(self.publish(messages, mode).await) {
            if is_published {
                let micros = self.context.micros_into_slot(id.slot);
                ledger.record_message(id.slot, self.committee, message, micros);
                unpublished.retain(|one| one.is_repeat || one.message.message != message.ssv_message);
            } else {
                self.context.record_warning(*scope, Warning::NotPublished);
            }
        }
        self.unpublished.lock().append(&mut unpublished);
        sent.into_iter().map(|(id, _, message)| (id, message)).collect()
    }

    /// Signs SSV messages with the operator key. A committee may serve several owners with different
    /// scheduling priorities. The job runs at the highest one, so that it cannot hold up a high-priority
    /// message queued behind it.
    async fn sign(&self, all: Vec<OutgoingMsg>, pace: Pace) -> Vec<(DutyId, DutyScope, SignedSsvMessage)> {
        let of_committee = self.context.ranks.table().committee_priority(self.committee);
        let urgency =
            Urgency { pace, rank: all.iter().map(|one| one.urgency.rank).fold(of_committee, Ord::min) };
        let _turn = self.context.precedence.acquire_permit(urgency).await;
        let identity = self.context.identity.clone();
        let remote = (!identity.is_local()).then(|| self.context.signer.times.remote_signer.clone());
        let sign = move |one: OutgoingMsg| {
            let (began, _wait) = (Instant::now(), remote.as_ref().map(CallTimer::start_call));
            (one.id, one.scope, identity.sign(one.message), began.elapsed())
        };
        let sign_all = move || all.into_iter().map(sign).collect::<Vec<_>>();
        let answers =
            self.context.identity.run_signing_job(&self.context.pool, urgency.priority(), sign_all).await;
        let answers = answers.inspect_err(|closed| tracing::debug!(%closed, "cannot sign outgoing messages"));
        let mut signed = Vec::new();
        let (now, directory) = (self.context.clock.slot(), self.context.directory.load());
        for (id, scope, message, took) in answers.unwrap_or_default() {
            let cost = DutyCost::of_sent_message(took);
            self.context.costs.add_message_cost(now, &directory, &id.message_id, cost);
            if !self.context.identity.is_local() && id.role() != RunnerRole::ValidatorRegistration {
                self.context.record_latency(scope, Party::RemoteSigner, took);
            }
            match message {
                Ok(message) => signed.push((id, scope, message)),
                Err(error) => {
                    tracing::warn!(slot = %id.slot, committee = %self.committee, %error, "cannot sign outgoing message");
                    self.context.record_warning(scope, Warning::NotPublished);
                }
            }
        }
        signed
    }

    /// Publishes signed messages with one request to the network, and returns for each whether it was
    /// published.
    pub(crate) async fn publish(
        &self,
        messages: Vec<(Slot, &SignedSsvMessage)>,
        mode: Publishing,
    ) -> Vec<bool> {
        let (mut slots, mut encoded) = (Vec::new(), Vec::new());
        for (slot, message) in messages {
            let wire = self.encode(slot, message);
            slots.push(wire.is_some().then_some(slot));
            encoded.extend(wire.map(|(topic, bytes)| (topic, bytes.into())));
        }
        let outcomes = match mode {
            Publishing::Now => self.context.network.publish_all(encoded, false).await,
            Publishing::Soon => self.context.network.publish_all(encoded, true).await,
            Publishing::Again => self.context.network.publish_again(encoded).await,
        };
        let mut outcomes = outcomes.into_iter();
        let committee = self.committee;
        let mut is_published = |slot: Slot| match outcomes.next().unwrap_or(Err(PublishError::Stopped)) {
            Ok(_) => true,
            // If gossipsub rejects our message as a duplicate, count it as published. Two operators can build
            // identical decided messages, and a duplicate means that a peer has already published ours.
            Err(PublishError::Duplicate) => {
                tracing::debug!(%slot, %committee, "published by a peer");
                true
            }
            Err(error) => {
                if self.context.may_log_warning(committee) {
                    tracing::warn!(%slot, %committee, %error, "message not published");
                }
                false
            }
        };
        slots.into_iter().map(|slot| slot.is_some_and(&mut is_published)).collect()
    }

    /// Returns the gossip topic and the wire encoding of an outgoing message, or logs why it has none.
    fn encode(&self, slot: Slot, message: &SignedSsvMessage) -> Option<(Topic, Vec<u8>)> {
        let committee = self.committee;
        let Some(topic) = self.context.topic(slot, committee) else {
            tracing::warn!(%slot, %committee, "message not published: the committee is no longer in the registry");
            return None;
        };
        let bytes = message.to_wire(self.context.clock.rules().forks_at(slot).sizes());
        let bytes = bytes.inspect_err(
            |error| tracing::error!(%slot, %committee, %error, "outgoing message not published"),
        );
        Some((topic, bytes.ok()?))
    }
}
