//! The probes by which copies of one operator find each other: a newcomer asks whether anybody else speaks for its operator, and whoever does says so.
//!
//! Both are round changes of an operator that has prepared nothing. Nobody looks at the root of such a message: not the rules of gossip, not consensus, not the
//! proposal that carries it. So there is place for a tag, and for a random number that no other process draws: copies that start at once
//! say everything else in the same words. Every implementation passes them on, and to a consensus that is over they mean nothing.

use network::{NetworkHandle, PublishError};
use qbft::Unsigned;
use types::{
    ByteList, CommitteeId, Decode, Encode, List, MessageId, MsgType, QbftMessage, QbftMessageType, Root,
    Round, RunnerRole, Slot, SsvMessage, Wire,
};

use crate::committee::context::Context;
use crate::pool::Priority;

/// How the root of a question begins; the rest is random.
const QUESTION_TAG: [u8; 8] = *b"whoelse?";
/// How the root of an answer begins.
const ANSWER_TAG: [u8; 8] = *b"at-work!";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Is anybody else at work for this operator?
    Question,
    /// Yes.
    Answer,
}

/// A question or an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Probe {
    pub kind: Kind,
    pub slot: Slot,
    pub round: Round,
}

impl Probe {
    /// `None` for everything else that operators say.
    pub(crate) fn parse(message: &SsvMessage) -> Option<Self> {
        if message.msg_type != MsgType::Consensus {
            return None;
        }
        let inner = QbftMessage::from_ssz_bytes(&message.data).ok()?;
        let is_idle = inner.msg_type == QbftMessageType::RoundChange && inner.data_round == Round::NONE;
        let kind = match inner.root.0.first_chunk() {
            Some(&QUESTION_TAG) => Kind::Question,
            Some(&ANSWER_TAG) => Kind::Answer,
            Some(_) | None => return None,
        };
        is_idle.then_some(Self { kind, slot: inner.height, round: inner.round })
    }

    /// What whoever is at work says to a question. One round later, because an operator says one such message in a round.
    pub(crate) const fn answer(self) -> Self {
        Self { kind: Kind::Answer, round: self.round.next(), ..self }
    }

    /// The probe with a committee's message id; `None` cannot be, since everything in it has its size.
    fn message(self, id: MessageId) -> Option<Unsigned> {
        let mut root = Root::from(rand::random::<[u8; 32]>());
        let tag = match self.kind {
            Kind::Question => QUESTION_TAG,
            Kind::Answer => ANSWER_TAG,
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
        Some(Unsigned { message, full_data: ByteList::empty() })
    }

    /// Says it to a committee, on the network under either of our names; whether it is out.
    pub(crate) async fn publish(
        self,
        context: &Context,
        network: &NetworkHandle,
        committee: CommitteeId,
    ) -> bool {
        let rules = context.clock.rules();
        let id = MessageId::committee(rules.network.domain_at(self.slot), RunnerRole::Committee, &committee);
        let (Some(topic), Some(message)) = (context.topic(self.slot, committee), self.message(id)) else {
            return false;
        };
        let (identity, sizes) = (context.identity.clone(), rules.forks_at(self.slot).sizes());
        let Ok(Ok(signed)) =
            context.identity.run(&context.pool, Priority::First, move || identity.sign(message)).await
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

    /// What a process of the operator asks under this name.
    pub(crate) fn question(id: MessageId, slot: Slot, round: Round) -> Unsigned {
        Probe { kind: Kind::Question, slot, round }.message(id).unwrap()
    }

    impl Probe {
        /// The same in other words, as another process would say it.
        pub(crate) fn again(self, id: MessageId) -> Unsigned {
            self.message(id).unwrap()
        }
    }

    #[test]
    fn no_two_processes_ask_in_the_same_words() {
        let [one, other] = [(); 2].map(|()| question(id(), Slot(9), Round(1)).message);
        assert_ne!(one, other);
        assert_eq!(Probe::parse(&one), Probe::parse(&other));
        let answer = Probe::parse(&one).unwrap().answer();
        assert_eq!(answer, Probe { kind: Kind::Answer, slot: Slot(9), round: Round(2) });
        assert_eq!(Probe::parse(&answer.message(id()).unwrap().message), Some(answer));
    }

    #[test]
    fn a_round_change_is_no_question() {
        let change = |edit: fn(&mut QbftMessage)| {
            let mut message = question(id(), Slot(9), Round(1)).message;
            let mut inner = QbftMessage::from_ssz_bytes(&message.data).unwrap();
            edit(&mut inner);
            message.data = ByteList::new(inner.as_ssz_bytes()).unwrap();
            message
        };
        assert!(Probe::parse(&change(|_| ())).is_some());
        assert_eq!(Probe::parse(&change(|inner| inner.root = Root::ZERO)), None);
        assert_eq!(Probe::parse(&change(|inner| inner.data_round = Round(1))), None);
        assert_eq!(Probe::parse(&change(|inner| inner.msg_type = QbftMessageType::Prepare)), None);
    }
}
