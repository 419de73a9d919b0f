//! Limits the size of messages that may later be embedded in a justification, and avoids storing duplicate
//! copies of a QBFT value (full data).
//!
//! A proposal embeds the round changes that justify it. Both round changes and proposals embed prepares. The
//! protocol limits the size of an embedded message, but does not apply that limit when the message is first
//! received. If we stored a message above the limit, we could later be unable to build our proposal or round
//! change. So we refuse such a message on arrival.

use std::sync::Arc;

use types::{Decode, Encode, QbftMessage, QbftMessageType, Round, SignedSsvMessage};

use crate::{Instance, ProcessingMessage, Refusal, Value};

/// Returns the size in bytes of a message when it is embedded in a justification, without its full data.
fn embedded_len(message: &ProcessingMessage) -> usize {
    message.signed().without_full_data().ssz_bytes_len()
}

/// Refuses a message that takes more than `limit` bytes when embedded in a justification.
fn check_embedded_len(message: &ProcessingMessage, limit: usize) -> Result<(), Refusal> {
    if embedded_len(message) > limit { Err(Refusal::TooLargeToCarry) } else { Ok(()) }
}

/// Refuses a prepare that is too large to embed in the justification of a round change or a proposal.
pub(crate) fn check_prepare_size(prepare: &ProcessingMessage) -> Result<(), Refusal> {
    check_embedded_len(prepare, QbftMessage::MAX_PREPARE_LEN)
}

/// Refuses a round change if it, or one of the prepares that justify it, is too large to embed in a proposal.
pub(crate) fn check_round_change_size(round_change: &ProcessingMessage) -> Result<(), Refusal> {
    check_embedded_len(round_change, QbftMessage::MAX_ROUND_CHANGE_LEN)?;
    round_change.prepared_value_proof()?.iter().try_for_each(check_prepare_size)
}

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
