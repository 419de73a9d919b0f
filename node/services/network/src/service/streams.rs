//! Closes and redials connections that answer pings but lack a gossip stream.
//!
//! The timeout is counted in heartbeats, and only in those in which the peer has no unanswered ping. So
//! neither a slow peer nor a stall of our own task uses it up.

use std::time::Instant;

use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};
use tracing::info;

use super::Service;
use super::peers::TRUSTED_BARRED;
use crate::gossip::params::HEARTBEAT;
use crate::peers::candidates::{Found, Sighting};
use crate::peers::table::{Direction, DisconnectReason, Peer};
use crate::record::tcp_multiaddr;

impl Service {
    /// Runs each heartbeat.
    pub(super) fn close_streamless(&mut self) {
        let (ours, mut overdue) = (self.subnets(), Vec::new());
        let router = self.router.lock();
        for (id, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.is_settled()) {
            let open = router.open_streams(id);
            // libp2p's gossipsub opens its stream only when it has something to say, such as a subscription.
            let must_speak = open.has_had_inbound || !ours.shared_with(peer.serves()).is_empty();
            if open.outbound && (open.inbound || !must_speak) {
                peer.streamless = 0;
            } else if !router.pongs.awaits_pong(id) {
                peer.streamless = peer.streamless.saturating_add(1);
                if HEARTBEAT.saturating_mul(peer.streamless) > self.stream_wait {
                    overdue.push((*id, if open.outbound { Direction::Inbound } else { Direction::Outbound }));
                }
            }
        }
        drop(router);
        for (peer, missing) in overdue {
            info!(%peer, missing = missing.name(), "peer has no gossip stream: closing the connection to dial again");
            self.disconnect(peer, DisconnectReason::NoStream);
        }
    }

    /// Schedules a redial of a peer dropped for lack of gossip. It gets no priority, so withholding a stream
    /// wins it nothing.
    pub(super) fn dial_again(&mut self, peer: PeerId, known_as: Option<Found>) {
        let now = Instant::now();
        let longest =
            if self.trusted.contains(&peer) { self.barred_for.min(TRUSTED_BARRED) } else { self.barred_for };
        let until = now + self.relapses.pause(peer, longest, now);
        if let Some(found) = known_as.filter(|_| !self.candidates.contains(&peer)) {
            self.candidates.note_found(found, now);
        }
        self.swarm.behaviour_mut().gate.bar(peer, until);
        self.candidates.postpone(&peer, until);
    }
}

/// Builds a dial candidate for a peer that discovery may not know. An inbound peer is dialled only at the IP
/// it came from, never at one that it claims.
pub(super) fn as_candidate(id: PeerId, peer: &Peer) -> Option<Found> {
    let address = match peer.direction {
        Direction::Outbound => peer.address.clone(),
        // Without a handshake its network is unknown.
        Direction::Inbound => tcp_multiaddr(ip_of(&peer.address)?, peer.info.as_ref().and(peer.listen_port)?),
    };
    Some(Found { peer: id, addresses: vec![address], subnets: peer.serves(), how: Sighting::Reported })
}

/// The TCP port that a peer says it listens on; of several, the one at the address of its connection.
pub(super) fn listen_port(stated: &[Multiaddr], connection: &Multiaddr) -> Option<u16> {
    let port = |address: &Multiaddr| {
        address.iter().find_map(|part| if let Protocol::Tcp(port) = part { Some(port) } else { None })
    };
    let same_host = stated.iter().filter(|address| ip_of(address) == ip_of(connection));
    same_host.chain(stated).find_map(port)
}

fn ip_of(address: &Multiaddr) -> Option<std::net::IpAddr> {
    let first = address.iter().next()?;
    if let Protocol::Ip4(ip) = first {
        Some(ip.into())
    } else if let Protocol::Ip6(ip) = first {
        Some(ip.into())
    } else {
        None
    }
}
