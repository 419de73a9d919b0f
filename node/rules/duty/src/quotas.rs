//! Per-operator limits on the number and size of buffered messages, so that an operator who floods a buffer
//! cannot displace the messages of other operators.
//!
//! **Bound**: at most [`MAX_QUOTA_OWNERS`] quotas are tracked. The caller counts the messages that exceed
//! their quota.

use std::collections::BTreeMap;

use types::{OperatorId, SignedSsvMessage};

/// Maximum number of quotas that one message buffer tracks. The largest committee has 13 operators, each with
/// its own quota. A 14th quota is shared by all QBFT decided messages, which have several signers.
pub const MAX_QUOTA_OWNERS: usize = 14;

/// An amount of buffer space, in messages and bytes: an operator's limit, or its current usage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Quota {
    /// Number of messages.
    pub messages: usize,
    /// Total size in bytes of the messages' `data` and `full_data` fields.
    pub bytes: usize,
}

/// Per-operator quotas for a message buffer: tracks the space that each operator's messages occupy, and
/// enforces a limit on it.
#[derive(Debug)]
pub struct BufferQuotas {
    quota: Quota,
    taken: BTreeMap<Option<OperatorId>, Quota>,
}

impl BufferQuotas {
    /// Creates the quotas of an empty message buffer, with `quota` as the limit for each operator.
    #[must_use]
    pub const fn per_operator(quota: Quota) -> Self {
        Self { quota, taken: BTreeMap::new() }
    }

    /// Reserves space for a message in its signer's buffer quota. Returns `false`, and changes nothing, if
    /// the message does not fit in the quota.
    pub fn try_reserve(&mut self, message: &SignedSsvMessage) -> bool {
        let account = quota_owner(message);
        if !self.taken.contains_key(&account) && self.taken.len() >= MAX_QUOTA_OWNERS {
            return false;
        }
        let taken = self.taken.get(&account).copied().unwrap_or_default();
        let messages = taken.messages.saturating_add(1);
        let bytes = taken.bytes.saturating_add(size_in_bytes(message));
        if messages > self.quota.messages || bytes > self.quota.bytes {
            return false;
        }
        self.taken.insert(account, Quota { messages, bytes });
        true
    }

    /// Releases a message's space in its signer's buffer quota, after the message has left the buffer.
    pub fn release(&mut self, message: &SignedSsvMessage) {
        let account = quota_owner(message);
        let Some(taken) = self.taken.get_mut(&account) else { return };
        taken.messages = taken.messages.saturating_sub(1);
        taken.bytes = taken.bytes.saturating_sub(size_in_bytes(message));
        if taken.messages == 0 {
            self.taken.remove(&account);
        }
    }
}

/// Returns the operator whose buffer quota a message counts against: its signer. Returns `None` for a message
/// with several signers, since those share one quota.
fn quota_owner(message: &SignedSsvMessage) -> Option<OperatorId> {
    match message.operator_ids.as_slice() {
        [signer] => Some(*signer),
        _ => None,
    }
}

/// Returns the number of bytes that a message counts against a buffer quota.
fn size_in_bytes(message: &SignedSsvMessage) -> usize {
    message.ssv_message.data.len().saturating_add(message.full_data.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{ByteList, List, MessageId, MsgType, SsvMessage};

    fn message(signers: &[u64], full_data: usize) -> SignedSsvMessage {
        let data = ByteList::new(vec![1]).unwrap();
        SignedSsvMessage {
            signatures: List::empty(),
            operator_ids: List::new(signers.iter().copied().map(OperatorId).collect()).unwrap(),
            ssv_message: SsvMessage { msg_type: MsgType::Consensus, msg_id: MessageId([0; 56]), data },
            full_data: ByteList::new(vec![0; full_data]).unwrap(),
        }
    }

    #[test]
    fn who_fills_its_share_keeps_nobody_else_out() {
        let mut quotas = BufferQuotas::per_operator(Quota { messages: 2, bytes: 100 });
        // Each message has one byte of payload in addition to its full data.
        let large = message(&[1], 98);
        assert!(quotas.try_reserve(&large));
        assert!(!quotas.try_reserve(&message(&[1], 1)), "one byte too many");
        assert!(quotas.try_reserve(&message(&[1], 0)));
        assert!(!quotas.try_reserve(&message(&[1], 0)), "one message too many");
        assert!(quotas.try_reserve(&message(&[2], 99)));
        assert!(quotas.try_reserve(&message(&[1, 2, 3], 99)), "what a quorum signed has a quota of its own");
        quotas.release(&large);
        assert!(quotas.try_reserve(&large));
    }

    #[test]
    fn there_are_no_more_shares_than_the_largest_committee_needs() {
        let mut quotas = BufferQuotas::per_operator(Quota { messages: 2, bytes: 100 });
        let taken = (1..=100).filter(|signer| quotas.try_reserve(&message(&[*signer], 0))).count();
        assert_eq!(taken, MAX_QUOTA_OWNERS);
        quotas.release(&message(&[1], 0));
        assert!(quotas.try_reserve(&message(&[100], 0)), "who has nothing there has no account");
    }
}
