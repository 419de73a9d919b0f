//! `GET /v1/peers`: the connected and recently seen peers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /v1/peers`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Peers {
    /// Connected and recently seen ones.
    pub peers: Vec<Peer>,
}

/// One peer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Peer {
    /// Its libp2p id.
    pub id: String,
    /// Where it is.
    pub address: Option<String>,
    /// What it says it is.
    pub agent: Option<String>,
    /// What it told of itself in the handshake.
    #[serde(default)]
    pub node_version: Option<String>,
    /// `inbound` if it dialled us, else `outbound`.
    #[serde(default)]
    pub direction: Option<String>,
    /// `connecting`, `connected`, or `disconnected: ` and the reason.
    pub state: String,
    /// Its gossip score; at -16000 it is disconnected. The last one if it is gone.
    pub score: Option<f64>,
    /// Messages that it was the first to forward to us, and that broke a rule for which the forwarder answers.
    #[serde(default)]
    pub rejected: u64,
    /// The rule that the last of them broke, by the name it has in `refused` of `/v1/status`.
    #[serde(default)]
    pub last_rejection: Option<String>,
    /// The subnets it is on.
    #[serde(default)]
    pub subnets: Vec<u8>,
    /// Those of them in whose mesh it is with us.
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
