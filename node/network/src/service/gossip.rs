//! What the gossip router has to tell.

use std::collections::HashMap;
use std::time::Instant;

use libp2p::PeerId;

use super::Service;
use crate::event::NetworkEvent;
use crate::gossip::protocol::Silenced;
use crate::peers::table::{DisconnectReason, GossipView};
use crate::subnets::SubnetBits;
use crate::topic::Topic;

impl Service {
    /// Relays what is due, and gives the time when more is.
    pub(super) fn relay_due(&self) -> Option<Instant> {
        let (mut router, now) = (self.router.lock(), Instant::now());
        if router.next_relay(now)? <= now {
            router.relay(now);
        }
        router.next_relay(now)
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
