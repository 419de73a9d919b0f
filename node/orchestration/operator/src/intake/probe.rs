//! Probes are the gossip messages by which two instances of one operator detect each other. A starting
//! instance publishes a request ([`ProbeKind::Question`]), and an active instance answers it.
//!
//! Both are QBFT round changes without a prepared value. Gossip validation, consensus and proposal
//! justification all ignore the root of such a message, so it can carry a tag and a random nonce. Without the
//! nonce, instances that start together would send identical messages. Every SSV client forwards probes, and
//! they have no effect on a decided consensus instance.

use network::{NetworkHandle, PublishError};
use qbft::UnsignedMessage;
use types::{
    ByteList, CommitteeId, Decode, Encode, List, MessageId, MsgType, QbftMessage, QbftMessageType, Root,
    Round, RunnerRole, Slot, SsvMessage, Wire,
};

use crate::committee::context::Context;
use crate::pool::Priority;

/// A QBFT round change whose `root` starts with these bytes is a probe that asks a duplicate instance to
/// answer. The rest of the root is random.
const REQUEST_TAG: [u8; 8] = *b"whoelse?";
/// A QBFT round change whose `root` starts with these bytes answers a probe for a duplicate instance.
const ANSWER_TAG: [u8; 8] = *b"at-work!";

/// Whether a duplicate instance probe is the request of a starting instance or the answer of an active one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProbeKind {
    /// Sent by a starting instance to ask whether another instance of this operator is active.
    Question,
    /// Sent by an active instance in reply to a starting instance's probe, so that the starting one shuts
    /// down.
    Answer,
}

/// A gossip message by which two instances of the same operator detect each other: a request or its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DuplicateProbe {
    pub kind: ProbeKind,
    pub slot: Slot,
    pub round: Round,
}

impl DuplicateProbe {
    /// Returns the duplicate instance probe that `message` carries, or `None` for any other message.
    pub(crate) fn parse(message: &SsvMessage) -> Option<Self> {
        if message.msg_type != MsgType::Consensus {
            return None;
        }
        let inner = QbftMessage::from_ssz_bytes(&message.data).ok()?;
        let is_idle = inner.msg_type == QbftMessageType::RoundChange && inner.data_round == Round::NONE;
        let kind = match inner.root.0.first_chunk() {
            Some(&REQUEST_TAG) => ProbeKind::Question,
            Some(&ANSWER_TAG) => ProbeKind::Answer,
            Some(_) | None => return None,
        };
        is_idle.then_some(Self { kind, slot: inner.height, round: inner.round })
    }

    /// Returns the answer to this probe for a duplicate instance. The answer uses the next QBFT round,
    /// because probe and answer are both round changes signed by our operator, and peers accept only one
    /// round change per operator and round.
    pub(crate) const fn to_reply(self) -> Self {
        Self { kind: ProbeKind::Answer, round: self.round.next(), ..self }
    }

    /// Encodes the probe as a QBFT round change with message id `id`. Never returns `None`, since all fields
    /// fit their limits.
    fn to_message(self, id: MessageId) -> Option<UnsignedMessage> {
        let mut root = Root::from(rand::random::<[u8; 32]>());
        let tag = match self.kind {
            ProbeKind::Question => REQUEST_TAG,
            ProbeKind::Answer => ANSWER_TAG,
        };
        *root.0.first_chunk_mut()? = tag;
        let inner = QbftMessage {
            msg_type: QbftMessageType::RoundChange,
            height: self.slot,
            round: self.round,
            identifier: ByteList::try_from(id.as_ref()).ok()?,
            root,
            data_round: Round::NONE,
            round_change_justification: List::empty(),
            prepare_justification: List::empty(),
        };
        let data = ByteList::try_from(inner.as_ssz_bytes()).ok()?;
        let message = SsvMessage { msg_type: MsgType::Consensus, msg_id: id, data };
        Some(UnsignedMessage { message, full_data: ByteList::empty() })
    }

    /// Signs this duplicate instance probe and publishes it on the committee's topic. Returns `true` if it
    /// was published.
    pub(crate) async fn publish(
        self,
        context: &Context,
        network: &NetworkHandle,
        committee: CommitteeId,
    ) -> bool {
        let rules = context.clock.rules();
        let id = MessageId::committee(rules.network.domain_at(self.slot), RunnerRole::Committee, &committee);
        let (Some(topic), Some(message)) = (context.topic(self.slot, committee), self.to_message(id)) else {
            return false;
        };
        let (identity, sizes) = (context.identity.clone(), rules.forks_at(self.slot).sizes());
        let job = move || identity.sign(message);
        let Ok(Ok(signed)) = context.identity.run_signing_job(&context.pool, Priority::First, job).await
        else {
            return false;
        };
        let Ok(bytes) = signed.to_wire(sizes) else { return false };
        match network.publish(topic, bytes).await {
            Ok(_) | Err(PublishError::Duplicate) => true,
            Err(error) => {
                tracing::debug!(slot = %self.slot, %committee, %error, kind = ?self.kind, "duplicate instance probe not published");
                false
            }
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use types::DomainType;

    use super::*;

    fn id() -> MessageId {
        MessageId::committee(DomainType([0, 0, 4, 2]), RunnerRole::Committee, &CommitteeId([7; 32]))
    }

    /// Builds the probe that a starting instance of this operator would send under this message id.
    pub(crate) fn probe_request(id: MessageId, slot: Slot, round: Round) -> UnsignedMessage {
        DuplicateProbe { kind: ProbeKind::Question, slot, round }.to_message(id).unwrap()
    }

    impl DuplicateProbe {
        /// Builds this probe again with a new nonce, as another process would send it.
        pub(crate) fn with_new_nonce(self, id: MessageId) -> UnsignedMessage {
            self.to_message(id).unwrap()
        }
    }

    #[test]
    fn probes_of_two_processes_differ() {
        let [one, other] = [(); 2].map(|()| probe_request(id(), Slot(9), Round(1)).message);
        assert_ne!(one, other);
        assert_eq!(DuplicateProbe::parse(&one), DuplicateProbe::parse(&other));
        let answer = DuplicateProbe::parse(&one).unwrap().to_reply();
        assert_eq!(answer, DuplicateProbe { kind: ProbeKind::Answer, slot: Slot(9), round: Round(2) });
        assert_eq!(DuplicateProbe::parse(&answer.to_message(id()).unwrap().message), Some(answer));
    }

    #[test]
    fn an_ordinary_round_change_is_not_a_probe() {
        let change = |edit: fn(&mut QbftMessage)| {
            let mut message = probe_request(id(), Slot(9), Round(1)).message;
            let mut inner = QbftMessage::from_ssz_bytes(&message.data).unwrap();
            edit(&mut inner);
            message.data = ByteList::new(inner.as_ssz_bytes()).unwrap();
            message
        };
        assert!(DuplicateProbe::parse(&change(|_| ())).is_some());
        assert_eq!(DuplicateProbe::parse(&change(|inner| inner.root = Root::ZERO)), None);
        assert_eq!(DuplicateProbe::parse(&change(|inner| inner.data_round = Round(1))), None);
        assert_eq!(DuplicateProbe::parse(&change(|inner| inner.msg_type = QbftMessageType::Prepare)), None);
    }
}
