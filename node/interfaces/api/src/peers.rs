//! `GET /v1/peers`: the connected and recently seen peers.

use api_client::{PeersStatus, SubnetProblem};
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Open;
use types::status::Direction;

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
    pub direction: Option<Open<Direction>>,
    /// `connecting`, `connected`, or `disconnected: ` and the reason.
    #[schemars(with = "String")]
    pub state: PeerState,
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

/// A peer's connection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum PeerState {
    /// The handshake is not done yet.
    #[default]
    Connecting,
    /// The handshake is done.
    Connected,
    /// Gone, for the reason with this name.
    Disconnected(String),
    /// A state that only a newer node knows.
    Other(String),
}

impl From<PeerState> for String {
    fn from(state: PeerState) -> Self {
        match state {
            PeerState::Connecting => "connecting".to_owned(),
            PeerState::Connected => "connected".to_owned(),
            PeerState::Disconnected(reason) => format!("disconnected: {reason}"),
            PeerState::Other(name) => name,
        }
    }
}

impl From<String> for PeerState {
    fn from(text: String) -> Self {
        match text.as_str() {
            "connecting" => Self::Connecting,
            "connected" => Self::Connected,
            other => match other.strip_prefix("disconnected: ") {
                Some(reason) => Self::Disconnected(reason.to_owned()),
                None => Self::Other(text),
            },
        }
    }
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
    /// Whether the handshake is done, and the connection open.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.state == PeerState::Connected
    }

    /// Whether the peer dialled this node.
    #[must_use]
    pub fn is_inbound(&self) -> bool {
        self.direction == Some(Direction::Inbound.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peers_state_is_read_as_it_is_written() {
        for (text, state) in [
            ("connecting", PeerState::Connecting),
            ("connected", PeerState::Connected),
            ("disconnected: bad_score", PeerState::Disconnected("bad_score".to_owned())),
            ("connected twice", PeerState::Other("connected twice".to_owned())),
        ] {
            assert_eq!(serde_json::to_value(&state).unwrap(), text);
            assert_eq!(serde_json::from_value::<PeerState>(text.into()).unwrap(), state);
        }
    }
}
