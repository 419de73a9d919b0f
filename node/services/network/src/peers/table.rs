//! The peer table: one record per connected peer, and the last 256 that left with the reason.

use std::collections::{BTreeSet, HashMap};
use std::num::NonZeroUsize;
use std::time::{Duration, Instant, SystemTime};

use libp2p::swarm::ConnectionId;
use libp2p::{Multiaddr, PeerId};
use lru::LruCache;

pub use super::parting::DisconnectReason;
use super::relevance::SubnetCounts;
use crate::handshake::info::NodeInfo;
use crate::subnets::SubnetBits;
use crate::topic::Topic;

pub use types::status::Direction;

/// Max disconnected peers remembered.
const REMEMBERED: NonZeroUsize = NonZeroUsize::new(256).unwrap();

/// A peer's connection state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerState {
    /// Connected, the handshake is not done yet.
    Connecting,
    /// Connected and part of our network.
    Connected,
    /// Gone.
    Disconnected {
        /// Why.
        reason: DisconnectReason,
        /// When.
        at: SystemTime,
    },
}

/// What we know of a peer at one moment.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerRecord {
    /// Its identity.
    pub peer: PeerId,
    /// The address of its last connection.
    pub address: Multiaddr,
    /// Who opened that connection.
    pub direction: Direction,
    /// Its status.
    pub state: PeerState,
    /// Since when it is, or was, connected.
    pub connected_at: SystemTime,
    /// Its agent string (identify); at most 128 characters.
    pub agent: Option<String>,
    /// Its version from the handshake; at most 128 characters.
    pub node_version: Option<String>,
    /// Subnets it announced in the handshake.
    pub announced: SubnetBits,
    /// Subnets whose topics it is subscribed to, as observed.
    pub subscribed: SubnetBits,
    /// Subnets where it is in our mesh; empty if it has disconnected.
    pub meshed: SubnetBits,
    /// Count of rejected messages that it was the first to forward to us.
    pub rejected: u64,
    /// The rule of the last such rejection.
    pub last_rejection: Option<&'static str>,
    /// Its gossip score; the last one for a peer that is gone.
    pub score: f64,
}

/// The peers on a topic of ours.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TopicPeers {
    /// Connected peers that subscribe to or just claim its subnet; the dialler counts on these.
    pub serving: usize,
    /// Those in our mesh.
    pub meshed: usize,
}

/// A peer's meshes and score.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct GossipView {
    pub meshed: SubnetBits,
    pub score: f64,
}

/// Max handshakes that a peer may start per minute; each costs us a signature and a verification, and one is
/// enough.
pub(crate) const HANDSHAKES_A_MINUTE: u32 = 8;

/// An established connection.
#[derive(Debug, Clone)]
pub(crate) struct Connection {
    pub id: ConnectionId,
    pub address: Multiaddr,
    pub direction: Direction,
}

#[derive(Debug)]
pub(crate) struct Peer {
    /// Its connections, the oldest first; those that we are closing are in `surplus`.
    connections: Vec<ConnectionId>,
    surplus: Vec<ConnectionId>,
    pub address: Multiaddr,
    pub direction: Direction,
    pub connected_at: SystemTime,
    /// The peer must have finished a handshake by then.
    pub handshake_by: Instant,
    pub info: Option<NodeInfo>,
    pub agent: Option<String>,
    /// The TCP port that it says it listens on.
    pub listen_port: Option<u16>,
    /// Heartbeats for which a gossip stream has been missing.
    pub streamless: u32,
    /// Its subscriptions; bounded by the network's topics.
    pub topics: BTreeSet<Topic>,
    /// Count of rejected messages that it was the first to forward to us.
    pub rejected: u64,
    /// The rule of the last such rejection.
    pub last_rejection: Option<&'static str>,
    /// Handshakes it may still begin before the next minute.
    pub handshakes_left: u32,
    /// Set when we decide to disconnect; reported once the last connection is closed.
    pub leaving: Option<DisconnectReason>,
    /// Its score when we disconnected.
    pub last_score: Option<f64>,
    /// A delayed disconnect, which gives the peer time to read our handshake response first.
    pub disconnect_at: Option<(Instant, DisconnectReason)>,
}

impl Peer {
    /// Whether it finished the handshake and is not leaving.
    pub(crate) const fn is_settled(&self) -> bool {
        self.info.is_some() && self.leaving.is_none() && self.disconnect_at.is_none()
    }

    pub(crate) fn announced(&self) -> SubnetBits {
        self.info.as_ref().map_or(SubnetBits::default(), NodeInfo::subnets)
    }

    /// Subnets it is on, over all forks.
    fn subscribed(&self) -> SubnetBits {
        self.topics.iter().map(|topic| topic.subnet).collect()
    }

    /// Its subnets: observed subscriptions, or the announced ones until the first is seen.
    pub(crate) fn serves(&self) -> SubnetBits {
        if self.topics.is_empty() { self.announced() } else { self.subscribed() }
    }

    fn record(&self, peer: PeerId, state: PeerState, gossip: GossipView) -> PeerRecord {
        let metadata = self.info.as_ref().and_then(|info| info.metadata.as_ref());
        PeerRecord {
            peer,
            address: self.address.clone(),
            direction: self.direction,
            state,
            connected_at: self.connected_at,
            agent: self.agent.as_deref().map(truncated),
            node_version: metadata.map(|metadata| truncated(&metadata.node_version)),
            announced: self.announced(),
            subscribed: self.subscribed(),
            meshed: gossip.meshed,
            rejected: self.rejected,
            last_rejection: self.last_rejection,
            score: gossip.score,
        }
    }
}

/// Truncates to 128 characters, so that a peer's text cannot fill our memory or logs.
pub(crate) fn truncated(text: &str) -> String {
    text.chars().take(128).collect()
}

/// Connected peers (bounded by connection limits) and recently departed ones.
#[derive(Debug)]
pub(crate) struct PeerTable {
    connected: HashMap<PeerId, Peer>,
    past: LruCache<PeerId, PeerRecord>,
    /// Subnets whose peers we prefer.
    pub preferred: SubnetBits,
}

impl PeerTable {
    pub(crate) fn new() -> Self {
        Self { connected: HashMap::new(), past: LruCache::new(REMEMBERED), preferred: SubnetBits::default() }
    }

    /// Notes a connection, whose handshake has to be done within `timeout`. False if the peer was connected
    /// already.
    pub(crate) fn connected(
        &mut self,
        peer: PeerId,
        connection: Connection,
        now: Instant,
        timeout: Duration,
    ) -> bool {
        let Connection { id, address, direction } = connection;
        self.past.pop(&peer);
        if let Some(known) = self.connected.get_mut(&peer) {
            known.connections.push(id);
            known.address = address;
            known.direction = direction;
            known.streamless = 0;
            return false;
        }
        let fresh = Peer {
            connections: vec![id],
            surplus: Vec::new(),
            address,
            direction,
            connected_at: common::time::now(),
            handshake_by: now + timeout,
            info: None,
            agent: None,
            listen_port: None,
            streamless: 0,
            topics: BTreeSet::new(),
            rejected: 0,
            last_rejection: None,
            handshakes_left: HANDSHAKES_A_MINUTE,
            leaving: None,
            last_score: None,
            disconnect_at: None,
        };
        self.connected.insert(peer, fresh);
        true
    }

    /// Removes one of a peer's connections. Returns whether it had been replaced.
    pub(crate) fn closed(&mut self, peer: &PeerId, id: ConnectionId) -> bool {
        let Some(known) = self.connected.get_mut(peer) else { return false };
        known.connections.retain(|other| *other != id);
        let before = known.surplus.len();
        known.surplus.retain(|other| *other != id);
        known.surplus.len() < before
    }

    /// Notes that a replaced connection is being closed, and forgets the peer's subscriptions.
    pub(crate) fn replaced(&mut self, peer: &PeerId, id: ConnectionId) {
        if let Some(known) = self.connected.get_mut(peer) {
            known.connections.retain(|other| *other != id);
            known.surplus.push(id);
            known.topics.clear();
        }
    }

    /// Removes a peer whose last connection closed, saving its score. Returns the reason, and whether the
    /// handshake was done.
    pub(crate) fn disconnected(&mut self, peer: &PeerId, score: f64) -> Option<(DisconnectReason, bool)> {
        let gone = self.connected.remove(peer)?;
        let put_off = gone.disconnect_at.map(|(_, reason)| reason);
        let reason = gone.leaving.or(put_off).unwrap_or(DisconnectReason::Remote);
        let state = PeerState::Disconnected { reason, at: common::time::now() };
        let gossip = GossipView { score: gone.last_score.unwrap_or(score), ..GossipView::default() };
        self.past.push(*peer, gone.record(*peer, state, gossip));
        Some((reason, gone.info.is_some()))
    }

    pub(crate) fn get(&self, peer: &PeerId) -> Option<&Peer> {
        self.connected.get(peer)
    }

    pub(crate) fn get_mut(&mut self, peer: &PeerId) -> Option<&mut Peer> {
        self.connected.get_mut(peer)
    }

    pub(crate) fn contains(&self, peer: &PeerId) -> bool {
        self.connected.contains_key(peer)
    }

    /// The connected peer count.
    pub(crate) fn len(&self) -> usize {
        self.connected.len()
    }

    /// Extends the handshake deadlines after our own task stalled for `late`.
    pub(crate) fn extend_deadlines(&mut self, late: Duration) {
        self.connected.values_mut().for_each(|peer| peer.handshake_by += late);
    }

    /// Resets every peer's handshake quota.
    pub(crate) fn renew_handshakes(&mut self) {
        self.connected.values_mut().for_each(|peer| peer.handshakes_left = HANDSHAKES_A_MINUTE);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&PeerId, &Peer)> {
        self.connected.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&PeerId, &mut Peer)> {
        self.connected.iter_mut()
    }

    /// The peers that finished the handshake and are not leaving.
    pub(crate) fn settled(&self) -> impl Iterator<Item = (&PeerId, &Peer)> {
        self.iter().filter(|(_, peer)| peer.is_settled())
    }

    pub(crate) fn subnet_counts(&self) -> SubnetCounts {
        SubnetCounts::of(self.settled().map(|(_, peer)| peer.serves())).preferring(self.preferred)
    }

    /// All records, the connected first.
    pub(crate) fn records(&self, gossip: impl Fn(&PeerId) -> GossipView) -> Vec<PeerRecord> {
        let here = self.connected.iter().map(|(id, peer)| {
            let state = if peer.info.is_some() { PeerState::Connected } else { PeerState::Connecting };
            peer.record(*id, state, gossip(id))
        });
        here.chain(self.past.iter().map(|(_, record)| record.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connection(number: usize, direction: Direction) -> Connection {
        let (id, address) = (ConnectionId::new_unchecked(number), "/ip4/127.0.0.1/tcp/1".parse().unwrap());
        Connection { id, address, direction }
    }

    fn connect(
        table: &mut PeerTable,
        peer: PeerId,
        number: usize,
        direction: Direction,
        now: Instant,
    ) -> bool {
        table.connected(peer, connection(number, direction), now, Duration::ZERO)
    }

    #[test]
    fn a_peer_that_leaves_is_remembered_with_its_reason() {
        let (mut table, peer) = (PeerTable::new(), PeerId::random());
        assert!(connect(&mut table, peer, 1, Direction::Inbound, Instant::now()));
        assert!(!connect(&mut table, peer, 2, Direction::Outbound, Instant::now()));
        table.get_mut(&peer).unwrap().leaving = Some(DisconnectReason::OtherNetwork);
        assert_eq!(table.disconnected(&peer, -7.0), Some((DisconnectReason::OtherNetwork, false)));
        assert_eq!(table.disconnected(&peer, 0.0), None);
        let records = table.records(|_| GossipView::default());
        let [record] = records.as_slice() else { panic!("one record") };
        assert!(matches!(
            record.state,
            PeerState::Disconnected { reason: DisconnectReason::OtherNetwork, .. }
        ));
        assert_eq!(record.score, -7.0);
    }

    #[test]
    fn the_past_is_bounded_and_what_peers_say_is_cut() {
        let mut table = PeerTable::new();
        for _ in 0..300 {
            let peer = PeerId::random();
            connect(&mut table, peer, 1, Direction::Inbound, Instant::now());
            table.get_mut(&peer).unwrap().agent = Some("x".repeat(10_000));
            table.disconnected(&peer, 0.0);
        }
        let records = table.records(|_| GossipView::default());
        assert_eq!(records.len(), 256);
        assert!(records.iter().all(|record| record.agent.as_ref().unwrap().len() == 128));
    }
}
