//! The status section for subnets on which gossip does not work.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A subnet that has peers, but no mesh or none of the messages that are due.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TroubledSubnet {
    /// The subnet, in the current SSV fork.
    pub subnet: u8,
    /// What is wrong; of several problems, the gravest.
    pub problem: SubnetProblem,
    /// The last slot with a message or a mesh, or the first with peers.
    pub since_slot: u64,
    /// Connected peers that are on the subnet, or say so.
    pub peers: usize,
    /// Peers in this node's mesh.
    pub mesh: usize,
    /// What is known and what to do, as text.
    pub detail: String,
}

/// What is wrong with a subnet, the gravest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SubnetProblem {
    /// No message arrives, and there is evidence that some are sent.
    Deaf,
    /// No message arrives: either this node is deaf, or the other operators are down.
    Silent,
    /// No peer has been in the mesh for longer than backoffs last.
    NoMesh,
    /// A problem that this client does not know.
    #[serde(other)]
    Unknown,
}

impl SubnetProblem {
    /// Every problem that a node reports, for metrics.
    pub const ALL: [Self; 3] = [Self::Deaf, Self::Silent, Self::NoMesh];

    /// The name used in the status and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Deaf => "deaf",
            Self::Silent => "silent",
            Self::NoMesh => "no_mesh",
            Self::Unknown => "unknown",
        }
    }
}
