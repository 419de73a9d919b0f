//! Buffers messages that arrive too early, so that they can be retried when the runner's state has changed.
//!
//! Gossip does not order messages: a prepare often overtakes its proposal, and a fast peer can finish
//! consensus before this node has started. ssv-spec refuses such messages (see `Refusal::is_retryable`); here
//! they are buffered in the runner.
//!
//! **Bound**: each operator has a quota ([`BufferQuotas`]) of [`MAX_MESSAGES`], and of
//! [`MAX_COMMITTEE_DUTY_BYTES`] or [`MAX_OTHER_DUTY_BYTES`]. Its further messages are dropped and counted.
//! Unused full data is stripped before a message is buffered.

use std::collections::VecDeque;

use types::SignedSsvMessage;

use crate::quotas::{BufferQuotas, Quota};

/// Maximum number of early messages buffered per operator and duty. An honest operator sends at most 4 QBFT
/// messages per round (proposal, prepare, commit, round change) in up to 12 rounds, which makes 48.
const MAX_MESSAGES: usize = 48;
/// Maximum bytes buffered per operator for a committee duty: enough for the largest partial signature message
/// (5,048 signatures, 727 kB) and the small QBFT messages.
const MAX_COMMITTEE_DUTY_BYTES: usize = 1 << 20;
/// Maximum bytes buffered per operator for duties other than attestations and sync committee messages: enough
/// for a proposal of a block with its blobs, plus the other QBFT messages.
const MAX_OTHER_DUTY_BYTES: usize = 4 << 20;

/// The messages that arrived too early for one duty, in arrival order.
#[derive(Debug)]
pub(crate) struct EarlyMessages {
    messages: VecDeque<SignedSsvMessage>,
    quotas: BufferQuotas,
    dropped: u64,
}

impl EarlyMessages {
    /// Creates the early-message buffer of a committee duty (attestations and sync committee messages).
    pub(crate) const fn for_committee_duty() -> Self {
        Self::with_byte_quota(MAX_COMMITTEE_DUTY_BYTES)
    }

    /// Creates the early-message buffer for any duty other than attestations and sync committee messages. It
    /// has a larger byte quota per operator, because a QBFT proposal may contain a whole block.
    pub(crate) const fn for_non_committee_duty() -> Self {
        Self::with_byte_quota(MAX_OTHER_DUTY_BYTES)
    }

    /// Creates a buffer for early messages that holds up to `bytes` bytes from each operator.
    const fn with_byte_quota(bytes: usize) -> Self {
        let quotas = BufferQuotas::per_operator(Quota { messages: MAX_MESSAGES, bytes });
        Self { messages: VecDeque::new(), quotas, dropped: 0 }
    }

    /// Buffers a message that arrived too early. Returns `false`, and drops the message, if it does not fit
    /// in its signer's share of the buffer (quota).
    pub(crate) fn push(&mut self, message: SignedSsvMessage) -> bool {
        let has_capacity = self.quotas.try_reserve(&message);
        if has_capacity {
            self.messages.push_back(message);
        } else {
            self.dropped = self.dropped.saturating_add(1);
        }
        has_capacity
    }

    /// Removes and returns all buffered messages, in arrival order.
    pub(crate) fn take_all(&mut self) -> VecDeque<SignedSsvMessage> {
        self.messages.iter().for_each(|message| self.quotas.release(message));
        std::mem::take(&mut self.messages)
    }

    /// Returns the number of early messages that were dropped because they did not fit in their signer's
    /// buffer quota.
    pub(crate) const fn dropped_count(&self) -> u64 {
        self.dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{ByteList, List, MessageId, MsgType, OperatorId, SsvMessage};

    fn message(signer: u64, full_data: usize) -> SignedSsvMessage {
        let data = ByteList::new(vec![1]).unwrap();
        SignedSsvMessage {
            signatures: List::empty(),
            operator_ids: List::new(vec![OperatorId(signer)]).unwrap(),
            ssv_message: SsvMessage { msg_type: MsgType::Consensus, msg_id: MessageId([0; 56]), data },
            full_data: ByteList::new(vec![0; full_data]).unwrap(),
        }
    }

    #[test]
    fn the_newest_of_an_operator_is_dropped_and_counted() {
        let mut waiting = EarlyMessages::for_committee_duty();
        assert!((0..MAX_MESSAGES).all(|_| waiting.push(message(1, 0))));
        assert!(!waiting.push(message(1, 0)));
        assert!(waiting.push(message(2, 0)));
        assert_eq!((waiting.take_all().len(), waiting.dropped_count()), (MAX_MESSAGES + 1, 1));
        assert!(waiting.push(message(1, 0)), "what was taken out has left its place");
    }

    #[test]
    fn large_messages_do_not_fill_the_memory() {
        for (mut waiting, bytes) in [
            (EarlyMessages::for_committee_duty(), MAX_COMMITTEE_DUTY_BYTES),
            (EarlyMessages::for_non_committee_duty(), MAX_OTHER_DUTY_BYTES),
        ] {
            // Each message has one byte of payload in addition to its full data.
            assert!(waiting.push(message(1, bytes - 1)));
            assert!(!waiting.push(message(1, 0)));
            assert!(waiting.push(message(2, bytes - 1)));
        }
    }
}
