//! ssv 2.5's `/v1/node/...` routes, with its names and formats, so that existing tools work with both
//! clients.

use journal::DutyRole;
use schemars::JsonSchema;
use serde::Serialize;

use crate::peers::{Peer, Peers};

/// Minimum for a healthy node, as in ssv 2.5.
const ENOUGH_PEERS: usize = 20;
/// Fewer inbound connections usually mean that the port is unreachable.
const ENOUGH_INBOUND: usize = 4;

/// The node's p2p identity.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Identity {
    /// Its libp2p id.
    pub peer_id: String,
    /// Listen addresses.
    pub addresses: Vec<String>,
    /// The subnets it is on: 32 hex characters.
    pub subnets: String,
    /// The version of the node.
    pub version: String,
}

/// Current errors of the node's dependencies, as text; `None` where all is well.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Problems {
    /// Beacon node error.
    pub beacon: Option<String>,
    /// Execution client error.
    pub execution: Option<String>,
    /// Registry sync error.
    pub registry: Option<String>,
}

/// `GET /v1/node/identity`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct IdentityAnswer {
    peer_id: String,
    addresses: Vec<String>,
    subnets: String,
    version: String,
}

impl From<Identity> for IdentityAnswer {
    fn from(identity: Identity) -> Self {
        let Identity { peer_id, addresses, subnets, version } = identity;
        Self { peer_id, addresses, subnets, version }
    }
}

#[derive(Debug, Serialize, JsonSchema)]
struct Connection {
    address: String,
    direction: &'static str,
}

/// One of `GET /v1/node/peers`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct PeerAnswer {
    id: String,
    addresses: Vec<String>,
    connections: Vec<Connection>,
    connectedness: &'static str,
    subnets: String,
    version: String,
}

/// ssv 2.5's name of a beacon role.
pub(crate) fn role_name(role: DutyRole) -> String {
    role.name().to_uppercase()
}

/// The connected peers.
pub(crate) fn peers(all: Peers) -> Vec<PeerAnswer> {
    let answer = |peer: Peer| {
        let direction = if peer.is_inbound() { "Inbound" } else { "Outbound" };
        let address = peer.address.unwrap_or_default();
        PeerAnswer {
            id: peer.id,
            addresses: vec![address.clone()],
            connections: vec![Connection { address, direction }],
            connectedness: "Connected",
            subnets: subnet_bitmap(&peer.subnets),
            version: peer.node_version.unwrap_or_default(),
        }
    };
    all.peers.into_iter().filter(Peer::is_connected).map(answer).collect()
}

/// Hex bitmap as in the handshake: bit `n % 8` of byte `n / 8`.
fn subnet_bitmap(subnets: &[u8]) -> String {
    let mut bytes = [0_u8; 16];
    for subnet in subnets {
        if let Some(byte) = bytes.get_mut(usize::from(subnet / 8)) {
            *byte |= 1 << (subnet % 8);
        }
    }
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[derive(Debug, Serialize, JsonSchema)]
struct TopicPeers {
    topic: String,
    peers: Vec<String>,
}

/// `GET /v1/node/topics`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct TopicsAnswer {
    all_peers: Vec<String>,
    peers_by_topic: Vec<TopicPeers>,
}

/// The subnets that the node shares with peers.
pub(crate) fn topics(all: &Peers) -> TopicsAnswer {
    let connected = || all.peers.iter().filter(|peer| peer.is_connected());
    let on = |subnet: u8| {
        let peers = connected().filter(|peer| peer.mesh.contains(&subnet)).map(|peer| peer.id.clone());
        TopicPeers { topic: subnet.to_string(), peers: peers.collect() }
    };
    let by_topic = (0..128).map(on).filter(|topic| !topic.peers.is_empty());
    TopicsAnswer {
        all_peers: connected().map(|peer| peer.id.clone()).collect(),
        peers_by_topic: by_topic.collect(),
    }
}

#[derive(Debug, Serialize, JsonSchema)]
struct Advanced {
    peers: usize,
    inbound_conns: usize,
    outbound_conns: usize,
    p2p_listen_addresses: Vec<String>,
}

/// `GET /v1/node/health`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct HealthAnswer {
    p2p: String,
    beacon_node: String,
    execution_node: String,
    event_syncer: String,
    advanced: Advanced,
}

/// `good`, or `bad: REASON`.
pub(crate) fn health(problems: Problems, all: &Peers, identity: Identity) -> HealthAnswer {
    let word = |problem: Option<String>| problem.map_or("good".to_owned(), |why| format!("bad: {why}"));
    let peers = all.peers.iter().filter(|peer| peer.is_connected()).count();
    let inbound = all.peers.iter().filter(|peer| peer.is_connected() && peer.is_inbound()).count();
    let p2p = match (peers, inbound) {
        (0, _) => Some("no peers are connected"),
        (1..ENOUGH_PEERS, _) => Some("not enough connected peers"),
        (_, 0..ENOUGH_INBOUND) => Some("not enough inbound connections, port is likely not reachable"),
        (_, _) => None,
    };
    HealthAnswer {
        p2p: word(p2p.map(str::to_owned)),
        beacon_node: word(problems.beacon),
        execution_node: word(problems.execution),
        event_syncer: word(problems.registry),
        advanced: Advanced {
            peers,
            inbound_conns: inbound,
            outbound_conns: peers.saturating_sub(inbound),
            p2p_listen_addresses: identity.addresses,
        },
    }
}
