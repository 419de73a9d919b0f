//! The handshake: the dialer sends first, the listener responds, both validate.

use std::time::{Duration, Instant};

use libp2p::PeerId;
use libp2p::request_response::{Event, InboundFailure, Message, OutboundFailure, ResponseChannel};
use tracing::{debug, info, warn};

use super::Service;
use crate::drops::DropReason;
use crate::event::NetworkEvent;
use crate::handshake::envelope;
use crate::handshake::info::{Metadata, NodeInfo, network_id};
use crate::peers::table::{Direction, DisconnectReason, truncated};
use crate::subnets::SubnetBits;
use crate::traffic::count;

/// Redial delay for a peer on another network.
const OTHER_NETWORK_BACKOFF: Duration = Duration::from_secs(5 * 60);
/// Redial delay for a peer on another fork of our network: nodes do not switch at the same moment.
const OTHER_FORK_BACKOFF: Duration = Duration::from_secs(10);

type HandshakeEvent = Event<Vec<u8>, Vec<u8>>;

impl Service {
    /// Builds and signs our handshake.
    fn signed_handshake(&self) -> Option<Vec<u8>> {
        let info = NodeInfo {
            network_id: network_id(self.domain()),
            metadata: Some(Metadata {
                node_version: self.identity.version.clone(),
                execution_node: String::new(),
                consensus_node: String::new(),
                subnets: self.subnets(),
            }),
        };
        envelope::seal(&self.identity.key, &info)
            .inspect_err(|error| warn!(%error, "cannot encode the local handshake"))
            .ok()
    }

    /// Repeats the handshake with each peer that shared no subnet with `before`, and shares one now.
    ///
    /// ssv 2.3 drops a peer whose last handshake has none of its subnets. Other peers get no repeat,
    /// since Capstan limits how many it answers.
    pub(super) fn repeat_handshakes(&mut self, before: SubnetBits) {
        let ours = self.subnets();
        let is_outdated =
            |theirs| before.shared_with(theirs).is_empty() && !ours.shared_with(theirs).is_empty();
        let outdated: Vec<PeerId> =
            self.peers.settled().filter(|(_, peer)| is_outdated(peer.serves())).map(|(id, _)| *id).collect();
        for peer in outdated {
            self.send_handshake(peer);
        }
    }

    /// Starts a handshake.
    pub(super) fn send_handshake(&mut self, peer: PeerId) {
        match self.signed_handshake() {
            Some(bytes) => {
                self.swarm.behaviour_mut().handshake.send_request(&peer, bytes);
                count(&mut self.traffic.requests_sent);
            }
            None => self.disconnect(peer, DisconnectReason::HandshakeFailed),
        }
    }

    pub(super) fn handshake_event(&mut self, event: HandshakeEvent) {
        match event {
            Event::Message { peer, message: Message::Request { request, channel, .. }, .. } => {
                count(&mut self.traffic.requests_received);
                self.answer_handshake(peer, &request, channel);
            }
            Event::Message { peer, message: Message::Response { response, .. }, .. } => {
                count(&mut self.traffic.responses_received);
                if response.is_empty() {
                    self.disconnect_unless_settled(peer, DisconnectReason::HandshakeFailed);
                } else if let Some(reason) = self.check_handshake(peer, &response) {
                    self.disconnect(peer, reason);
                }
            }
            Event::OutboundFailure { peer, error, .. } => {
                debug!(%peer, %error, "the peer did not respond to the handshake");
                match error {
                    OutboundFailure::Timeout | OutboundFailure::Io(_) => {
                        self.disconnect_unless_settled(peer, DisconnectReason::HandshakeTimeout);
                    }
                    OutboundFailure::UnsupportedProtocols => {
                        self.disconnect_unless_settled(peer, DisconnectReason::HandshakeFailed);
                    }
                    // The connection's close is handled elsewhere.
                    OutboundFailure::ConnectionClosed | OutboundFailure::DialFailure => {}
                }
            }
            Event::InboundFailure { peer, error, .. } => {
                debug!(%peer, %error, "the peer's handshake failed");
                match error {
                    InboundFailure::Timeout | InboundFailure::ResponseOmission | InboundFailure::Io(_) => {
                        self.disconnect_unless_settled(peer, DisconnectReason::HandshakeTimeout);
                    }
                    InboundFailure::UnsupportedProtocols => {
                        self.disconnect_unless_settled(peer, DisconnectReason::HandshakeFailed);
                    }
                    InboundFailure::ConnectionClosed => {}
                }
            }
            Event::ResponseSent { .. } => count(&mut self.traffic.responses_sent),
        }
    }

    /// Responds to a handshake. Any valid envelope gets ours, even if we then disconnect.
    fn answer_handshake(&mut self, peer: PeerId, request: &[u8], channel: ResponseChannel<Vec<u8>>) {
        let Some(known) = self.peers.get_mut(&peer) else { return };
        let Some(left) = known.handshakes_left.checked_sub(1) else {
            self.drops.count(DropReason::HandshakeTooOften);
            return self.disconnect(peer, DisconnectReason::HandshakeFailed);
        };
        known.handshakes_left = left;
        let verdict = self.check_handshake(peer, request);
        if verdict == Some(DisconnectReason::HandshakeFailed) {
            return self.disconnect(peer, DisconnectReason::HandshakeFailed);
        }
        let sent = self
            .signed_handshake()
            .is_some_and(|bytes| self.swarm.behaviour_mut().handshake.send_response(channel, bytes).is_ok());
        match (verdict, sent) {
            // If the response cannot be sent, this connection has ended; the peer may have another one.
            (None, _) => {}
            (Some(reason), true) => self.disconnect_soon(peer, reason),
            (Some(reason), false) => self.disconnect(peer, reason),
        }
    }

    /// Disconnects after a failed handshake stream, unless the peer has finished an earlier handshake. A
    /// broken link is not the peer's fault.
    fn disconnect_unless_settled(&mut self, peer: PeerId, reason: DisconnectReason) {
        if self.peers.get(&peer).is_some_and(|known| known.info.is_none() && known.disconnect_at.is_none()) {
            self.disconnect(peer, reason);
        }
    }

    /// Validates a handshake and admits the peer, or returns why not.
    fn check_handshake(&mut self, peer: PeerId, bytes: &[u8]) -> Option<DisconnectReason> {
        let info = match envelope::open(bytes) {
            Ok(info) => info,
            Err(error) => {
                self.drops.count(DropReason::HandshakeInvalid);
                debug!(%peer, %error, "the handshake is not valid");
                return Some(DisconnectReason::HandshakeFailed);
            }
        };
        let ours = network_id(self.domain());
        if info.network_id != ours {
            let is_other_fork = self.rules.is_of_another_fork(&info.network_id, self.domain());
            let is_settled = self.peers.get(&peer).is_some_and(|known| known.info.is_some());
            if is_other_fork && is_settled {
                // It matched a moment ago: one of us is switching forks while a second connection opens.
                return None;
            }
            self.note_handshake(peer, &info.network_id);
            let theirs = truncated(&info.network_id);
            info!(%peer, theirs = %theirs.escape_debug(), %ours, "the peer is on a different network or fork");
            let rest = if is_other_fork { OTHER_FORK_BACKOFF } else { OTHER_NETWORK_BACKOFF };
            self.candidates.postpone(&peer, Instant::now() + rest);
            self.trusted.postpone(&peer, Instant::now() + rest);
            return Some(DisconnectReason::OtherNetwork);
        }
        self.settle(peer, info)
    }

    /// Admits a peer of our network. If there is no room, refuses an untrusted inbound peer that shares no
    /// subnet with us.
    fn settle(&mut self, peer: PeerId, info: NodeInfo) -> Option<DisconnectReason> {
        let (subnets, target) = (self.subnets(), self.target());
        let full = self.peers.len() > target && !self.trusted.contains(&peer);
        let known = self.peers.get_mut(&peer).filter(|known| known.leaving.is_none())?;
        let useless = !subnets.is_empty() && subnets.shared_with(info.subnets()).is_empty();
        if full && useless && known.direction == Direction::Inbound {
            return Some(DisconnectReason::NoSharedSubnet);
        }
        let first = known.info.is_none();
        known.info = Some(info);
        self.candidates.connected(&peer);
        if first {
            self.trusted.connected(&peer, Instant::now());
            self.traffic.connected.count(known.direction);
            debug!(%peer, "handshake done");
            self.report(NetworkEvent::PeerConnected { peer });
            self.count_connected();
        }
        None
    }
}
