//! Counts dropped messages and connections. Each bound of this crate has a reason (promise 5).

use tokio::sync::watch;

types::named_enum! {
    /// Why something was dropped. Each is a metric label.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum DropReason {
        /// An incoming message carried a signature; the forwarder was penalised.
        SignaturePresent => "signature_present",
        /// An incoming message had no author that ssv 2.5 can parse, before Glamsterdam: it was used, but
        /// this copy is not relayed.
        AuthorMissing => "author_missing",
        /// The consumer's event queue was full: the message was ignored and is not relayed.
        EventQueueFull => "event_queue_full",
        /// The publish queue was full: nothing was sent, the caller got an error.
        PublishQueueFull => "publish_queue_full",
        /// No peer is subscribed to the topic: the message waits for one, the caller got an error.
        NoPeerOnTopic => "no_peer_on_topic",
        /// The verdict queue was full: the message ages out of the cache as if ignored.
        VerdictQueueFull => "verdict_queue_full",
        /// The verdict came after the message left the cache (six heartbeats): it can no longer be relayed.
        VerdictTooLate => "verdict_too_late",
        /// An incoming connection was refused: its address opened too many.
        InboundRate => "inbound_rate",
        /// A connection was refused at a limit (total, inbound, per peer or pending), or was closed because a
        /// newer one of the same peer replaced it.
        ConnectionLimit => "connection_limit",
        /// A connection was refused: the peer is banned for a while (such as trimmed or bad score).
        PeerBarred => "peer_barred",
        /// A peer's send queue was full: the message went to the others and not to it.
        PeerQueueFull => "peer_queue_full",
        /// A peer announced messages without a recent, timely pong: we requested them, but do not penalise a
        /// miss.
        StaleAnnouncement => "stale_announcement",
        /// A message came on a topic that we have not joined: it was dropped without a penalty.
        TopicNotJoined => "topic_not_joined",
        /// A peer sent more messages than the whole network carries: the excess was dropped.
        MessageRate => "message_rate",
        /// An RPC had malformed parts, or too many: they were skipped, and the stream stays open.
        RpcUnreadable => "rpc_unreadable",
        /// A long RPC was abandoned, because all peers' incomplete RPCs used too much memory; its stream
        /// stays open.
        RpcAbandoned => "rpc_abandoned",
        /// A handshake did not parse, or its signature was invalid.
        HandshakeInvalid => "handshake_invalid",
        /// A peer started too many handshakes in a minute; it was disconnected.
        HandshakeTooOften => "handshake_too_often",
    }
}

impl DropReason {
    /// The metric label.
    #[must_use]
    pub const fn label(self) -> &'static str {
        self.name()
    }
}

/// Snapshot of drop counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DropCounts([u64; DropReason::ALL.len()]);

impl DropCounts {
    /// Drops for this reason since startup.
    #[must_use]
    pub const fn get(&self, reason: DropReason) -> u64 {
        self.0[reason as usize]
    }
}

/// The drop counters, in a watch channel so that a reader can wait instead of poll.
#[derive(Debug, Default)]
pub(crate) struct Drops {
    counts: watch::Sender<DropCounts>,
}

impl Drops {
    pub(crate) fn count(&self, reason: DropReason) {
        self.count_many(reason, 1);
    }

    pub(crate) fn count_many(&self, reason: DropReason, number: u64) {
        self.counts.send_modify(|counts| {
            let slot = &mut counts.0[reason as usize];
            *slot = slot.saturating_add(number);
        });
    }

    #[cfg(test)]
    pub(crate) fn get(&self, reason: DropReason) -> u64 {
        self.counts.borrow().get(reason)
    }

    pub(crate) fn watch(&self) -> watch::Receiver<DropCounts> {
        self.counts.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_has_its_own_slot_and_label() {
        let drops = Drops::default();
        for (index, reason) in DropReason::ALL.into_iter().enumerate() {
            assert_eq!(reason as usize, index);
            drops.count(reason);
        }
        assert!(DropReason::ALL.iter().all(|reason| drops.get(*reason) == 1));
        let labels: std::collections::HashSet<_> = DropReason::ALL.iter().map(|r| r.label()).collect();
        assert_eq!(labels.len(), DropReason::ALL.len());
    }
}
