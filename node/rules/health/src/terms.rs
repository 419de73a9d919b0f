//! The properties that classify every reason.

use serde::{Deserialize, Serialize};

/// The mode a node runs in.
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
    /// Makes an operator unready; an observer only reports it.
    ObstacleOfOperator,
    Note,
}

types::named_enum! {
    /// Who has to act.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Fault {
        /// The machine, or the node's configuration or version.
        ThisMachine => "this_machine",
        /// A beacon node of `beacon.urls`.
        BeaconNode => "beacon_node",
        /// An execution client, this node's or a beacon node's.
        ExecutionClient => "execution_client",
        /// The remote signer.
        Signer => "signer",
        /// mev-boost or a relay behind it.
        Relay => "relay",
        /// The peer-to-peer network.
        Network => "network",
        /// Operators that the cause names.
        OtherOperators => "other_operators",
        /// A validator's owner.
        Owner => "owner",
        /// The standby group's etcd.
        Etcd => "etcd",
        /// The chain itself.
        Chain => "chain",
        /// This is expected behavior.
        Nobody => "nobody",
        /// Cannot be determined.
        NotKnown => "not_known",
    }
}

types::named_enum! {
    /// What a reason stops, at worst.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Stops {
        /// Nothing yet.
        Nothing => "nothing",
        /// Duty records and events.
        Records => "records",
        /// The duties of some validators, or some of the time.
        SomeDuties => "some_duties",
        /// Attestations and blocks.
        Signing => "signing",
        /// Every duty.
        AllDuties => "all_duties",
        /// This machine's ability to take over as standby.
        Failover => "failover",
    }
}

types::named_enum! {
    /// How soon a person has to look, if the reason lasts.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Urgency {
        /// It passes by itself, or may be intended.
        None => "none",
        /// Within a day.
        Ticket => "ticket",
        /// Now: money is being lost, or soon will be.
        Page => "page",
    }
}

/// How fit a machine is to be the active one of a standby group, from best to worst. The lease goes to the
/// best machine. The names are stored in etcd.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fitness {
    /// No other machine would do better.
    #[default]
    Eligible,
    /// It would miss some duties.
    Impaired,
    /// It lacks messages that another machine has: it is cut off, or just started.
    Unproven,
    /// It would miss most duties.
    Unable,
    /// It must not be active, even as the last machine.
    Barred,
}

impl Fitness {
    /// `Unable` if most duties stop, else `Impaired`.
    pub(crate) const fn unable_if(stops_most: bool) -> Self {
        if stops_most { Self::Unable } else { Self::Impaired }
    }
}
