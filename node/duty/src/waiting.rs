//! Messages that came a little too early: kept, and offered again when the state has changed.
//!
//! Gossip does not order messages: a prepare often overtakes its proposal, and a fast peer finishes consensus before this
//! node began. The reference refuses such messages with a code that means "not yet" (57, 55, 2, 43, 44, 47); here
//! they wait inside the machine.
//!
//! **Bound**: each operator has a quota ([`Quotas`]) of [`MAX_MESSAGES`], and of [`MAX_COMMITTEE_DUTY_BYTES`] in a committee's vote or [`MAX_OTHER_DUTY_BYTES`] in a
//! duty whose value may be a block. Beyond it its newest message is dropped and counted. Full data that mean nothing do not wait.

use std::collections::VecDeque;

use types::SignedSsvMessage;

use crate::quotas::{Quota, Quotas};

/// How many messages of one operator wait for one duty: an honest one sends at most four in each of twelve rounds.
const MAX_MESSAGES: usize = 48;
/// How many bytes of one operator wait for a committee's vote: the largest bundle (5,048 signatures are 727 kB) and small messages.
const MAX_COMMITTEE_DUTY_BYTES: usize = 1 << 20;
/// How many bytes of one operator wait for any other duty: a block with its blobs, and the messages about it.
const MAX_OTHER_DUTY_BYTES: usize = 4 << 20;

/// The waiting messages of one duty, in arrival order.
#[derive(Debug)]
pub(crate) struct EarlyMessages {
    messages: VecDeque<SignedSsvMessage>,
    quotas: Quotas,
    dropped: u64,
}

impl EarlyMessages {
    /// For a committee's vote.
    pub(crate) const fn for_committee_duty() -> Self {
        Self::with_quota(MAX_COMMITTEE_DUTY_BYTES)
    }

    /// For a duty whose value may be large.
    pub(crate) const fn for_other_duty() -> Self {
        Self::with_quota(MAX_OTHER_DUTY_BYTES)
    }

    const fn with_quota(bytes: usize) -> Self {
        let quotas = Quotas::of(Quota { messages: MAX_MESSAGES, bytes });
        Self { messages: VecDeque::new(), quotas, dropped: 0 }
    }

    /// Keeps a message; false if there is no place.
    pub(crate) fn push(&mut self, message: SignedSsvMessage) -> bool {
        let has_capacity = self.quotas.take(&message);
        if has_capacity {
            self.messages.push_back(message);
        } else {
            self.dropped = self.dropped.saturating_add(1);
        }
        has_capacity
    }

    /// Takes everything out, in arrival order.
    pub(crate) fn take(&mut self) -> VecDeque<SignedSsvMessage> {
        self.messages.iter().for_each(|message| self.quotas.give_back(message));
        std::mem::take(&mut self.messages)
    }

    /// Messages dropped for want of a place.
    pub(crate) const fn dropped(&self) -> u64 {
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
        assert_eq!((waiting.take().len(), waiting.dropped()), (MAX_MESSAGES + 1, 1));
        assert!(waiting.push(message(1, 0)), "what was taken out has left its place");
    }

    #[test]
    fn large_messages_do_not_fill_the_memory() {
        for (mut waiting, bytes) in [
            (EarlyMessages::for_committee_duty(), MAX_COMMITTEE_DUTY_BYTES),
            (EarlyMessages::for_other_duty(), MAX_OTHER_DUTY_BYTES),
        ] {
            // Each carries one byte beside its full data.
            assert!(waiting.push(message(1, bytes - 1)));
            assert!(!waiting.push(message(1, 0)));
            assert!(waiting.push(message(2, bytes - 1)));
        }
    }
}
