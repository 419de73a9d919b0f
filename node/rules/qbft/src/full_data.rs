//! Avoids storing needless or duplicate copies of a QBFT value (full data).

use std::sync::Arc;

use types::{Decode, QbftMessage, QbftMessageType, Round, SignedSsvMessage};

use crate::{Instance, ProcessingMessage, Value};

/// Strips the full data from a round change that has no prepared value. QBFT never uses the full data of such
/// a message, and a sender could attach megabytes of it.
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
    /// Deduplicates the message's full data (the QBFT value): if a stored message has the same value, both
    /// share one buffer. A round change without a prepared value has its unused full data removed. Otherwise
    /// we could store the value, which may be a whole block, once per operator and round.
    pub(crate) fn deduplicate_full_data(&self, message: Arc<ProcessingMessage>) -> Arc<ProcessingMessage> {
        if message.full_data().is_empty() {
            return message;
        }
        if message.kind() == QbftMessageType::RoundChange && message.prepared_round().is_none() {
            return Arc::new(message.with_full_data(Value::empty()));
        }
        match self.stored_value_for_root(&message) {
            Some(value) => Arc::new(message.with_full_data(value)),
            None => message,
        }
    }

    /// Returns the full data of a stored message that has the same root as `message`. The data is not hashed
    /// again, because it was checked against that root before it was stored.
    fn stored_value_for_root(&self, message: &ProcessingMessage) -> Option<Value> {
        let containers = [&self.state.proposals, &self.state.round_changes, &self.state.commits];
        let mut kept = containers.into_iter().flat_map(|all| all.rounds()).flat_map(|(_, messages)| messages);
        let same =
            |other: &&Arc<ProcessingMessage>| other.root() == message.root() && !other.full_data().is_empty();
        kept.find(same).map(|other| other.full_data().clone())
    }
}
