//! `GET /v1/peers`: the connected and recently seen peers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /v1/peers`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Peers {
    /// Connected and recently seen peers.
    pub peers: Vec<Peer>,
}

/// One peer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Peer {
    /// The libp2p peer id.
    pub id: String,
    /// The peer's address.
    pub address: Option<String>,
    /// The peer's agent string.
    pub agent: Option<String>,
    /// The node version from the peer's handshake.
    #[serde(default)]
    pub node_version: Option<String>,
    /// `inbound` if the peer dialled this node, else `outbound`.
    #[serde(default)]
    pub direction: Option<String>,
    /// `connecting`, `connected`, or `disconnected: ` and the reason.
    pub state: String,
    /// The gossip score; a peer is disconnected at -16000. For a disconnected peer, the last score.
    pub score: Option<f64>,
    /// Messages first delivered by this peer that broke a validation rule for which the forwarder is penalised.
    #[serde(default)]
    pub rejected: u64,
    /// The rule that the last rejected message broke, as named in `refused` of `/v1/status`.
    #[serde(default)]
    pub last_rejection: Option<String>,
    /// The peer's subnets.
    #[serde(default)]
    pub subnets: Vec<u8>,
    /// The subnets in which the peer is in this node's mesh.
    #[serde(default)]
    pub mesh: Vec<u8>,
}

impl Peer {
    pub(crate) fn is_connected(&self) -> bool {
        self.state == "connected"
    }

    pub(crate) fn is_inbound(&self) -> bool {
        self.direction.as_deref() == Some("inbound")
    }
}
