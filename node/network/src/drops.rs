//! What was dropped, counted by reason. Every bound of this crate has its line here (promise 5).

use tokio::sync::watch;

types::named_enum! {
    /// Why something was dropped. Each is a metric label.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum DropReason {
        /// An incoming message carried a signature; the forwarder was penalised.
        SignaturePresent => "signature_present",
        /// An incoming message named no author that the Go node can read: it was taken, but this copy is not relayed.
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
        /// A connection was refused: there are as many as there may be, in all, inbound, of this peer or under way. Or one of a peer's was
        /// closed, that another has replaced.
        ConnectionLimit => "connection_limit",
        /// A connection was refused: the peer is barred for a while (trimmed, bad score, other network).
        PeerBarred => "peer_barred",
        /// A peer's send queue was full: the message went to the others and not to it.
        PeerQueueFull => "peer_queue_full",
        /// A peer announced messages without a recent, timely pong: they were asked for, but it is not held to them.
        StaleAnnouncement => "stale_announcement",
        /// A message came on a topic that we are not on: it was not taken note of, nobody is punished.
        TopicNotJoined => "topic_not_joined",
        /// A peer brought more messages than the whole network carries: the surplus was not taken note of.
        MessageRate => "message_rate",
        /// Parts of an RPC could not be read, or it had too many: they were skipped, and the stream goes on.
        RpcUnreadable => "rpc_unreadable",
        /// A long RPC was given up, since the unfinished ones of all peers took too much memory; its stream goes on.
        RpcAbandoned => "rpc_abandoned",
        /// A handshake did not parse, or its signature did not hold.
        HandshakeInvalid => "handshake_invalid",
        /// A peer began more handshakes in a minute than it has any use for; it was disconnected.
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

/// The counts at one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DropCounts([u64; DropReason::ALL.len()]);

impl DropCounts {
    /// How often this happened since the start.
    #[must_use]
    pub const fn get(&self, reason: DropReason) -> u64 {
        self.0[reason as usize]
    }
}

/// The counters, watchable: a reader can wait for a count instead of polling for it.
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
