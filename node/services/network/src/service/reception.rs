//! Tells [`Reception`](crate::peers::reception::Reception) what happens to connections and sessions.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use discv5::Enr;
use libp2p::PeerId;
use types::DomainType;

use super::Service;
use crate::peers::gate::origin_of;
use crate::peers::reception::{LASTING, TurnedAway};
use crate::peers::table::{Direction, Peer};
use crate::record;

fn connected_for(peer: &Peer) -> Duration {
    common::time::now().duration_since(peer.connected_at).unwrap_or_default()
}

impl Service {
    /// Notes a node that has opened a discovery session from `ip`.
    pub(super) fn note_session(&mut self, enr: &Enr, ip: IpAddr) {
        let entries = record::entries(enr);
        if entries.ssv
            && !entries.is_on(self.domain())
            && let Some(domain) = entries.next_domain.or(entries.domain)
            && let Some(peer) = *self.peer_ids.get_or_insert(enr.node_id(), || record::peer_id(enr))
        {
            self.note_domain(peer, ip, domain);
        }
    }

    /// Notes a peer whose handshake has another network id.
    pub(super) fn note_handshake(&mut self, peer: PeerId, network_id: &str) {
        let mut domain = DomainType([0; 4]);
        if let Some(digits) = network_id.strip_prefix("0x")
            && hex::decode_to_slice(digits, &mut domain.0).is_ok()
            && let Some(ip) = self.peers.get(&peer).and_then(|known| origin_of(&known.address))
        {
            self.note_domain(peer, ip, domain);
        }
    }

    fn note_domain(&mut self, peer: PeerId, ip: IpAddr, domain: DomainType) {
        if self.rules.may_succeed(domain, self.domain()) {
            self.reception.other_domain(peer, ip, domain, Instant::now());
        }
    }

    /// Notes a connection that is closing, if the peer has ended it. Nodes rightly drop one without subnets.
    pub(super) fn note_closing(&mut self, peer: PeerId) {
        if let Some(known) = self.peers.get(&peer)
            && known.direction == Direction::Outbound
            && known.leaving.is_none()
            && !self.topics.is_empty()
            && let Some(ip) = origin_of(&known.address)
        {
            self.reception.closed(peer, ip, connected_for(known), Instant::now());
        }
    }

    pub(super) fn turned_away(&self) -> Option<TurnedAway> {
        let lasting =
            self.peers.settled().filter(|(_, known)| connected_for(known) >= LASTING.min(self.rules.epoch));
        let addresses = lasting.filter_map(|(peer, known)| Some((*peer, origin_of(&known.address)?)));
        self.reception.judge(addresses, Instant::now())
    }
}
