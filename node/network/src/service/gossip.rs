//! What the gossip router has to tell.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use libp2p::PeerId;

use super::Service;
use crate::event::{NetworkEvent, Receipt, Urgency, Verdict};
use crate::gossip::protocol::Silenced;
use crate::peers::table::{DisconnectReason, GossipView};
use crate::subnets::SubnetBits;
use crate::topic::Topic;

/// A write to a socket costs as much as half a signature check, so relayed messages leave together, in steps. The first after a pause leaves at once.
const STEP: Duration = Duration::from_millis(10);

impl Service {
    /// Takes all accepted messages that wait, and then none for a [`STEP`].
    pub(super) fn step(&mut self, first: (Receipt, Urgency)) {
        let (mut router, now) = (self.router.lock(), Instant::now());
        let waiting = self.ports.accepted.len();
        let more = std::iter::from_fn(|| self.ports.accepted.try_recv().ok()).take(waiting);
        for (receipt, urgency) in std::iter::once(first).chain(more) {
            router.judged(&receipt, Verdict::Accept, urgency, now);
        }
        self.next_step = now + STEP;
    }

    /// Has own messages written a [`STEP`] after the first of them, with all that follow until then.
    pub(super) fn flush_soon(&mut self, now: Instant) {
        self.flush_at.get_or_insert(now + STEP);
    }

    /// Writes and relays what is due, and gives the time when more is.
    pub(super) fn send_due(&mut self, now: Instant, pause: Option<Instant>) -> Option<Instant> {
        if self.flush_at.take_if(|due| *due <= now).is_some() {
            self.router.lock().flush();
        }
        pause.or_else(|| self.release(now)).into_iter().chain(self.flush_at).min()
    }

    /// Relays what has been held long enough, and gives the time when more has.
    fn release(&self, now: Instant) -> Option<Instant> {
        let mut router = self.router.lock();
        if router.next_release()? <= now {
            router.release(now);
        }
        router.next_release()
    }

    pub(super) fn silenced(&mut self, peer: PeerId, why: Silenced) {
        match why {
            Silenced::StreamsUsedUp => self.disconnect(peer, DisconnectReason::NoGossip),
            // A verdict of the handshake says more.
            Silenced::NotSupported => {
                if self.peers.get(&peer).is_some_and(|known| known.disconnect_at.is_none()) {
                    self.disconnect_soon(peer, DisconnectReason::NoGossip);
                }
            }
        }
    }

    pub(super) fn subscriptions(&mut self) {
        let changes = self.router.lock().changes();
        for (peer, topic, joined) in changes {
            self.subscription(peer, topic, joined);
        }
    }

    fn subscription(&mut self, peer: PeerId, topic: Topic, joined: bool) {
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

    /// What gossip knows of its peers now.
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
