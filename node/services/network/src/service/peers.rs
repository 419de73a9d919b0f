//! Connection events.

use std::time::{Duration, Instant};

use libp2p::swarm::{ListenError, SwarmEvent};
use libp2p::{PeerId, connection_limits, identify};
use tracing::{debug, warn};

use super::Service;
use super::streams::{as_candidate, listen_port};
use super::trusted::{describe_dial_error, describe_disconnect};
use crate::behaviour::BehaviourEvent;
use crate::drops::DropReason;
use crate::event::NetworkEvent;
use crate::peers::relevance::relevance;
use crate::peers::table::{Connection, Direction, DisconnectReason};

/// Timeout for a new connection's handshake.
const HANDSHAKE_WAIT: Duration = Duration::from_secs(20);
const ANSWER_GRACE: Duration = Duration::from_secs(1);
/// Max ban of a trusted peer: it is scored like others, but a committee may depend on it.
pub(super) const TRUSTED_BARRED: Duration = Duration::from_secs(60);

impl Service {
    pub(super) fn connection_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        if let SwarmEvent::ConnectionEstablished { peer_id, connection_id: id, endpoint, .. } = event {
            let direction = if endpoint.is_dialer() { Direction::Outbound } else { Direction::Inbound };
            let address = endpoint.get_remote_address().clone();
            self.dialing.remove(&peer_id);
            let connection = Connection { id, address, direction };
            self.peers.connected(peer_id, connection, Instant::now(), HANDSHAKE_WAIT);
            self.close_replaced();
            if let Some(known) = self.peers.get_mut(&peer_id) {
                // It seemed dead, but reconnected before its old connections closed.
                known.leaving.take_if(|reason| reason.is_cleared_by_reconnect());
            }
            match self.peers.get(&peer_id).and_then(|known| known.leaving) {
                // This dial was in progress when we disconnected the peer, so close it too.
                Some(reason) => self.disconnect(peer_id, reason),
                None if self.is_withdrawn => self.disconnect(peer_id, DisconnectReason::Shutdown),
                None if self.is_bad(&peer_id) => self.disconnect(peer_id, DisconnectReason::BadScore),
                None if direction == Direction::Outbound => self.send_handshake(peer_id),
                None => {}
            }
        } else if let SwarmEvent::ConnectionClosed { peer_id, num_established: 0, cause, .. } = event {
            debug!(peer = %peer_id, ?cause, "connection closed");
            self.on_disconnected(peer_id);
        } else if let SwarmEvent::ConnectionClosed { peer_id, connection_id, .. } = event {
            if self.peers.closed(&peer_id, connection_id) {
                self.drops.count(DropReason::ConnectionLimit);
            }
        } else if let SwarmEvent::OutgoingConnectionError { peer_id: Some(peer), error, .. } = event {
            debug!(%peer, %error, "dial failed");
            self.dialing.remove(&peer);
            if !self.peers.contains(&peer) {
                self.delay_redial(&peer);
                if self.trusted.contains(&peer) {
                    self.trusted.lost(&peer, Some(describe_dial_error(&error)), Instant::now());
                }
            }
        } else if let SwarmEvent::IncomingConnectionError { error, send_back_addr, .. } = event {
            if let ListenError::Denied { cause } = &error
                && cause.downcast_ref::<connection_limits::Exceeded>().is_some()
            {
                self.drops.count(DropReason::ConnectionLimit);
            }
            debug!(%error, from = %send_back_addr, "incoming connection failed");
        } else if let SwarmEvent::ListenerClosed { reason: Err(error), .. } = event {
            warn!(%error, "the TCP listener is closed; restart the node to be reachable again");
        }
    }

    /// Closes the connections on which gossip does not run any more.
    pub(super) fn close_replaced(&mut self) {
        for (peer, old) in self.swarm.behaviour_mut().gossip.take_replaced() {
            self.peers.replaced(&peer, old);
            self.swarm.close_connection(old);
        }
    }

    /// Delays the next dial after a failed dial or a disconnection.
    fn delay_redial(&mut self, peer: &PeerId) {
        let (ours, counts) = (self.subnets(), self.peers.subnet_counts());
        let is_way_in = self.kept.contains(peer) && self.peers.settled().next().is_none();
        self.candidates
            .failed(peer, Instant::now(), |theirs| is_way_in || relevance(ours, theirs, &counts) > 0);
    }

    fn on_disconnected(&mut self, peer: PeerId) {
        self.note_closing(peer);
        let score = self.router.lock().score(&peer).unwrap_or(0.0);
        let Some(known) = self.peers.get(&peer) else { return };
        let (direction, known_as) = (known.direction, as_candidate(peer, known));
        let Some((reason, settled)) = self.peers.disconnected(&peer, score) else { return };
        let left = if settled { &mut self.traffic.disconnected } else { &mut self.traffic.refused };
        left.count(direction);
        self.traffic.count_parting(reason);
        self.trusted.lost(&peer, describe_disconnect(reason), Instant::now());
        if reason.bars() {
            let longest = if self.trusted.contains(&peer) { TRUSTED_BARRED } else { Duration::MAX };
            let until = Instant::now() + self.barred_for.min(longest);
            self.swarm.behaviour_mut().gate.bar(peer, until);
            self.candidates.postpone(&peer, until);
        } else if reason.is_gossip_failure() {
            self.dial_again(peer, known_as);
        } else {
            self.delay_redial(&peer);
        }
        self.report(if settled {
            NetworkEvent::PeerDisconnected { peer, reason }
        } else {
            NetworkEvent::PeerRefused { peer, reason }
        });
        self.count_connected();
    }

    /// Closes all connections to a peer; the reason is reported when they are closed. The first reason stays.
    pub(super) fn disconnect(&mut self, peer: PeerId, reason: DisconnectReason) {
        let score = self.router.lock().score(&peer);
        if let Some(known) = self.peers.get_mut(&peer) {
            let reason = *known.leaving.get_or_insert(reason);
            known.last_score = known.last_score.or(score);
            self.router.lock().disconnecting(&peer, reason.bars());
        }
        // An error means it is already gone.
        let _ = self.swarm.disconnect_peer_id(peer);
    }

    /// Disconnects a peer in a second, so that it can first read our handshake response. It then usually
    /// leaves by itself.
    pub(super) fn disconnect_soon(&mut self, peer: PeerId, reason: DisconnectReason) {
        if let Some(known) = self.peers.get_mut(&peer) {
            known.disconnect_at = Some((Instant::now() + ANSWER_GRACE, reason));
        }
        self.count_connected();
    }

    pub(super) fn count_connected(&mut self) {
        let settled = self.peers.settled().count();
        self.ports.connected.send_if_modified(|known| std::mem::replace(known, settled) != settled);
    }

    pub(super) fn identify_event(&mut self, event: identify::Event) {
        match event {
            identify::Event::Received { peer_id, info, .. } => {
                if let Some(known) = self.peers.get_mut(&peer_id) {
                    known.agent = Some(info.agent_version);
                    known.listen_port = listen_port(&info.listen_addrs, &known.address);
                }
            }
            identify::Event::Error { peer_id, error, .. } => {
                debug!(peer = %peer_id, %error, "the peer did not identify itself");
            }
            identify::Event::Sent { .. } | identify::Event::Pushed { .. } => {}
        }
    }
}
