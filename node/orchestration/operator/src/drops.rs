//! Counters of the messages and work that were dropped at a capacity limit, by reason.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

types::named_enum! {
    /// The reason why a message or a piece of work was dropped.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) enum DropReason {
        /// The mailbox of the message's committee is full.
        MailboxFull => "mailbox_full",
        /// Too many messages arrived before this node had set up their duties, and the buffer for them is
        /// full.
        TooManyEarly => "too_many_early",
        /// A running duty has buffered too many messages that it cannot process yet.
        TooManyWaiting => "too_many_waiting",
        /// The peer that forwarded the message has too many messages waiting for validation.
        PeerShareFull => "peer_share_full",
        /// Too many gossip messages are waiting for validation.
        IntakeFull => "intake_full",
        /// A block was not checked for the inclusion of our duties. Either the inclusion tracker fell too far
        /// behind, or the beacon node did not return the block.
        BlockNotSeen => "block_not_seen",
        /// Too many outgoing messages are waiting to be signed.
        OutboxFull => "outbox_full",
        /// An outgoing message was still waiting to be signed when its round or duty ended.
        OutboxLate => "outbox_late",
    }
}

/// Shared counters of dropped messages and work, one for each [`DropReason`].
#[derive(Clone, Default)]
pub(crate) struct DropCounters(Arc<[AtomicU64; DropReason::ALL.len()]>);

impl DropCounters {
    /// Adds `times` to the counter of `reason`.
    pub(crate) fn add(&self, reason: DropReason, times: u64) {
        self.counter(reason).fetch_add(times, Ordering::Relaxed);
    }

    /// Returns the name of each drop reason with its count.
    pub(crate) fn counts(&self) -> Vec<(&'static str, u64)> {
        DropReason::ALL
            .iter()
            .map(|reason| (reason.name(), self.counter(*reason).load(Ordering::Relaxed)))
            .collect()
    }

    /// Returns the counter of `reason`.
    fn counter(&self, reason: DropReason) -> &AtomicU64 {
        &self.0[reason as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operators_page_has_every_reason() {
        let page = include_str!("../../../../deploy/manual/DROPS.md");
        for reason in DropReason::ALL.map(DropReason::name) {
            assert!(page.contains(&format!("`operator_{reason}`")), "{reason} is missing");
        }
    }
}
