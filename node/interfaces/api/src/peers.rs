//! `GET /v1/peers`: the connected and recently seen peers.

use api_client::{PeersStatus, SubnetProblem};
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::counters::Counts;
use crate::series::{by, count, counters, gauges};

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
    pub node_version: Option<String>,
    /// `inbound` if the peer dialled this node, else `outbound`.
    pub direction: Option<String>,
    /// `connecting`, `connected`, or `disconnected: ` and the reason.
    pub state: String,
    /// The gossip score; a peer is disconnected at -16000. For a disconnected peer, the last score.
    pub score: Option<f64>,
    /// Messages first delivered by this peer that broke a validation rule for which the forwarder is
    /// penalised.
    pub rejected: u64,
    /// The rule that the last rejected message broke, as named in `refused` of `/v1/status`.
    pub last_rejection: Option<String>,
    /// The peer's subnets.
    pub subnets: Vec<u8>,
    /// The subnets in which the peer is in this node's mesh.
    pub mesh: Vec<u8>,
}

/// Each series exists from startup, so that an alert sees its first change.
pub(crate) fn register(registry: &mut Registry, status: &PeersStatus, parted: &Counts) {
    let with = |problem| count(status.troubled_subnets.iter().filter(|one| one.problem == problem).count());
    let rows = SubnetProblem::ALL.map(|problem| (problem.name(), with(problem)));
    let help =
        "Subnets of this node's committees that have peers, but no mesh or none of the messages that are due";
    gauges(registry, "subnets_troubled", help, by("problem", rows));
    counters(
        registry,
        "peers_left",
        "Peers that left or were sent away, by reason",
        by("reason", parted.clone()),
    );
}

impl Peer {
    pub(crate) fn is_connected(&self) -> bool {
        self.state == "connected"
    }

    pub(crate) fn is_inbound(&self) -> bool {
        self.direction.as_deref() == Some("inbound")
    }
}
