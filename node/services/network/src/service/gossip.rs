//! Drives the gossip router.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use libp2p::PeerId;

use super::Service;
use crate::event::{NetworkEvent, Receipt, Urgency, Verdict};
use crate::gossip::protocol::SendFailure;
use crate::peers::table::{DisconnectReason, GossipView};
use crate::subnets::SubnetBits;
use crate::topic::Topic;

/// Batching interval of relayed messages, since a socket write costs half a signature check. The first
/// message after an idle time is sent at once.
const STEP: Duration = Duration::from_millis(10);

impl Service {
    /// A heartbeat lasts less than a second, so the message IDs change within the fork's first.
    pub(super) fn gossip_heartbeat(&self) {
        let mut router = self.router.lock();
        router.ids = self.id_switch.at(common::time::unix_time());
        router.heartbeat(Instant::now());
    }

    /// Applies all queued acceptances, then pauses for a [`STEP`].
    pub(super) fn relay_accepted(&mut self, first: (Receipt, Urgency)) {
        let (mut router, now) = (self.router.lock(), Instant::now());
        let waiting = self.ports.accepted.len();
        let more = std::iter::from_fn(|| self.ports.accepted.try_recv().ok()).take(waiting);
        for (receipt, urgency) in std::iter::once(first).chain(more) {
            router.apply_verdict(&receipt, Verdict::Accept, urgency, now);
        }
        self.next_step = now + STEP;
    }

    /// Schedules a flush one [`STEP`] after our first queued message, batching any that follow.
    pub(super) fn flush_soon(&mut self, now: Instant) {
        self.flush_at.get_or_insert(now + STEP);
    }

    /// Flushes and relays the messages due; returns the next due time.
    pub(super) fn send_due(&mut self, now: Instant, pause: Option<Instant>) -> Option<Instant> {
        if self.flush_at.take_if(|due| *due <= now).is_some() {
            self.router.lock().flush();
        }
        pause.or_else(|| self.release(now)).into_iter().chain(self.flush_at).min()
    }

    /// Relays the held messages that are due; returns the next due time.
    fn release(&self, now: Instant) -> Option<Instant> {
        let mut router = self.router.lock();
        if router.next_release()? <= now {
            router.release(now);
        }
        router.next_release()
    }

    pub(super) fn on_send_failure(&mut self, peer: PeerId, why: SendFailure) {
        match why {
            SendFailure::StreamsUsedUp => self.disconnect(peer, DisconnectReason::NoGossip),
            // Keep the handshake's reason, if any.
            SendFailure::NotSupported => {
                if self.peers.get(&peer).is_some_and(|known| known.disconnect_at.is_none()) {
                    self.disconnect_soon(peer, DisconnectReason::NoGossip);
                }
            }
        }
    }

    pub(super) fn apply_subscription_changes(&mut self) {
        let changes = self.router.lock().take_changes();
        for (peer, topic, joined) in changes {
            self.on_subscription(peer, topic, joined);
        }
    }

    fn on_subscription(&mut self, peer: PeerId, topic: Topic, joined: bool) {
        if let Some(known) = self.peers.get_mut(&peer) {
            if joined {
                known.topics.insert(topic);
            } else {
                known.topics.remove(&topic);
            }
        }
        if joined {
            self.send_unsent(topic);
        }
        self.report(if joined {
            NetworkEvent::PeerSubscribed { peer, topic }
        } else {
            NetworkEvent::PeerUnsubscribed { peer, topic }
        });
    }

    /// Looks up peers' meshes and scores.
    pub(super) fn gossip_view(&self) -> impl Fn(&PeerId) -> GossipView {
        let router = self.router.lock();
        let mut meshed = HashMap::<PeerId, SubnetBits>::new();
        for topic in &self.topics {
            for peer in router.mesh(*topic) {
                meshed.entry(*peer).or_default().insert(topic.subnet);
            }
        }
        move |peer| GossipView {
            meshed: meshed.get(peer).copied().unwrap_or_default(),
            score: router.score(peer).unwrap_or(0.0),
        }
    }
}
