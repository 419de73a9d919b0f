//! The size of messages from others: whether they fit into a justification, and how they are stored.
//!
//! A round change travels on in the proposal that it justifies, a prepare in a round change and then in a proposal. Both have limits
//! that no rule of the protocol holds a live message to. One that is larger would keep the leader from proposing, or an operator from
//! asking for a round with what it prepared; so it is refused when it comes.

use std::sync::Arc;

use types::{Decode, Encode, QbftMessage, QbftMessageType, Round, SignedSsvMessage};

use crate::{Instance, ProcessingMessage, Refusal, Value};

/// The size of a message inside another one: its full data stay behind.
fn embedded_len(message: &ProcessingMessage) -> usize {
    message.signed().without_full_data().ssz_bytes_len()
}

fn check_embedded_len(message: &ProcessingMessage, limit: usize) -> Result<(), Refusal> {
    if embedded_len(message) > limit { Err(Refusal::TooLargeToCarry) } else { Ok(()) }
}

/// Can a round change and a proposal carry this prepare?
pub(crate) fn check_prepare(prepare: &ProcessingMessage) -> Result<(), Refusal> {
    check_embedded_len(prepare, QbftMessage::MAX_PREPARE_LEN)
}

/// Can a proposal carry this round change, and the prepares that prove its value beside it?
pub(crate) fn check_round_change(round_change: &ProcessingMessage) -> Result<(), Refusal> {
    check_embedded_len(round_change, QbftMessage::MAX_ROUND_CHANGE_LEN)?;
    round_change.prepared_value_proof()?.iter().try_for_each(check_prepare)
}

/// The message as it is worth keeping: a round change that has prepared nothing has no use for full data, and could bring megabytes.
#[must_use]
pub fn without_unused_full_data(message: SignedSsvMessage) -> SignedSsvMessage {
    if message.full_data.is_empty() {
        return message;
    }
    match QbftMessage::from_ssz_bytes(&message.ssv_message.data) {
        Ok(inner) if inner.msg_type == QbftMessageType::RoundChange && inner.data_round == Round::NONE => {
            message.without_full_data()
        }
        Ok(_) | Err(_) => message,
    }
}

impl Instance {
    /// The message as it is kept. Full data that mean nothing are left out, and a value that is known is held once: each message comes
    /// with a copy of its own, and an operator may send one for each round.
    pub(crate) fn deduplicate_full_data(&self, message: Arc<ProcessingMessage>) -> Arc<ProcessingMessage> {
        if message.full_data().is_empty() {
            return message;
        }
        if message.kind() == QbftMessageType::RoundChange && message.prepared_round().is_none() {
            return Arc::new(message.with_full_data(Value::empty()));
        }
        match self.known_value(&message) {
            Some(value) => Arc::new(message.with_full_data(value)),
            None => message,
        }
    }

    /// The full data of another message with the same root. All that are kept were held against it.
    fn known_value(&self, message: &ProcessingMessage) -> Option<Value> {
        let containers = [&self.state.proposals, &self.state.round_changes, &self.state.commits];
        let mut kept = containers.into_iter().flat_map(|all| all.rounds()).flat_map(|(_, messages)| messages);
        let same =
            |other: &&Arc<ProcessingMessage>| other.root() == message.root() && !other.full_data().is_empty();
        kept.find(same).map(|other| other.full_data().clone())
    }
}
