//! The terms in which every reason is described.

use serde::{Deserialize, Serialize};

/// What a node is there for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// It does an operator's duties.
    Operator,
    /// It watches other operators, and signs nothing.
    Observer,
}

/// Whether a reason makes the node unready.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    Obstacle,
    /// To an observer it is a note: that is what it is there to tell.
    ObstacleOfOperator,
    Note,
}

/// Who has to act.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The machine, or the node's configuration or version.
    ThisMachine,
    /// A beacon node of `beacon.urls`.
    BeaconNode,
    /// An execution client, this node's or a beacon node's.
    ExecutionClient,
    /// The remote signer.
    Signer,
    /// mev-boost or a relay behind it.
    Relay,
    /// The way to the other operators.
    Network,
    /// Operators that the cause names.
    OtherOperators,
    /// A validator's owner.
    Owner,
    /// The standby group's etcd.
    Etcd,
    /// The chain itself.
    Chain,
    /// It is how things should be.
    Nobody,
    /// No measurement tells.
    NotKnown,
}

impl Fault {
    /// The name in the status and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::ThisMachine => "this_machine",
            Self::BeaconNode => "beacon_node",
            Self::ExecutionClient => "execution_client",
            Self::Signer => "signer",
            Self::Relay => "relay",
            Self::Network => "network",
            Self::OtherOperators => "other_operators",
            Self::Owner => "owner",
            Self::Etcd => "etcd",
            Self::Chain => "chain",
            Self::Nobody => "nobody",
            Self::NotKnown => "not_known",
        }
    }
}

/// What a reason stops, at worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stops {
    /// Nothing yet.
    Nothing,
    /// Duty records and events.
    Records,
    /// The duties of some validators, or some of the time.
    SomeDuties,
    /// Attestations and blocks.
    Signing,
    /// Every duty.
    AllDuties,
    /// This machine's taking over in its standby group.
    Failover,
}

impl Stops {
    /// The name in the status and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Records => "records",
            Self::SomeDuties => "some_duties",
            Self::Signing => "signing",
            Self::AllDuties => "all_duties",
            Self::Failover => "failover",
        }
    }
}

/// How soon a person has to look, if the reason lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// It passes by itself, or may be intended.
    None,
    /// Within a day.
    Ticket,
    /// Now: money is being lost, or soon will be.
    Page,
}

impl Urgency {
    /// The name in the status and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Ticket => "ticket",
            Self::Page => "page",
        }
    }
}

/// How fit a machine is to be the active one of a standby group, from best to worst. The lease goes to the best machine. The names are stored
/// in etcd.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fitness {
    /// No other machine would do better.
    #[default]
    Eligible,
    /// It would miss some duties.
    Impaired,
    /// It has not heard what another machine has: it is cut off, or has just started.
    Unproven,
    /// It would miss most duties.
    Unable,
    /// It must not be active, even as the last machine.
    Barred,
}

impl Fitness {
    /// Of a reason that may or may not stop most duties.
    pub(crate) const fn unable_if(stops_most: bool) -> Self {
        if stops_most { Self::Unable } else { Self::Impaired }
    }
}
