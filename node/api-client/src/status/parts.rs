//! What the status tells of beacon nodes, forks, health, guards, the signer and the standby group.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One of `beacon.urls`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BeaconNode {
    /// Scheme, host and port.
    pub name: String,
    /// Why it cannot serve duties; none if it can.
    pub not_ready_because: Option<String>,
    /// Whether its execution client is offline or has not verified its head; none until it has told.
    pub optimistic: Option<bool>,
    /// How far the `Date` of its answers is behind this machine's clock while blocks show that clock to be right, in milliseconds;
    /// negative when it is ahead. None if the date is right.
    pub wrong_date_millis: Option<i64>,
    /// Whether it lacks a fork that the others follow, and is not asked from that fork on.
    pub is_left_out_at_fork: bool,
}

/// A fork that the node cannot follow: nothing is signed from its first epoch on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Fork {
    /// Its name.
    pub fork: String,
    /// Its first epoch.
    pub epoch: u64,
    /// When that begins, in Unix seconds.
    pub begins_at: u64,
    /// The same as a date.
    pub date: String,
    /// `unknown` to this version, `nodes_differ` about it, or `changed` since the node started.
    pub problem: String,
    /// What is wrong and what to do, in words.
    pub detail: String,
    /// Whether the node is not ready because of it.
    pub is_urgent: bool,
}

/// How the latest votes went. A vote is the attestations and sync committee messages of one committee in one slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Results {
    /// The votes of the last eight slots that had any, within two epochs.
    pub judged: u64,
    /// Of those, failed or late for a cause of this node: its clients, its machine or its marks.
    pub failed_here: u64,
    /// Of those, failed or late through other operators.
    pub failed_elsewhere: u64,
    /// The commonest reason of its own failures while it is failing, as `/v1/reasons` names it.
    pub reason: Option<String>,
    /// Whether so many fail here that the node is not ready.
    pub is_failing: bool,
}

/// Whether the process gets the processor when it needs it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Lag {
    /// How late its work has begun of late, in milliseconds.
    pub millis: u64,
    /// Whether that is so late that duties suffer.
    pub is_starved: bool,
}

/// What the guards have found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Safety {
    /// Our clock against that of the beacon nodes.
    pub clock: Clock,
    /// The registry's age.
    #[serde(default)]
    pub registry: RegistryAge,
    /// Doppelganger protection; none when it is off.
    pub doppelganger: Option<Doppelganger>,
    /// Operators that register our validators with builders in another way than we do.
    pub registrations_differ: Vec<RegistrationDifference>,
    /// Blocks that our beacon node made and whose fees go to another address than the owner's.
    #[serde(default)]
    pub blocks_with_other_fee_recipient: u64,
}

/// Our clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Clock {
    /// How far it is ahead of the beacon nodes' clocks, in milliseconds; negative when it is behind. None while too little is known.
    pub ahead_millis: Option<i64>,
    /// How far off that may be.
    pub error_millis: u64,
    /// Whether it is so far off that duties suffer.
    pub is_off: bool,
}

/// How old the registry is: a validator may have moved to other operators since.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegistryAge {
    /// Seconds since the last block that was read; none until the contract was read to its head.
    pub seconds: Option<u64>,
    /// Beyond this no vote and no block is signed.
    pub limit_seconds: u64,
    /// Whether that is so.
    pub is_too_old: bool,
}

/// Doppelganger protection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Doppelganger {
    /// Validators that sign nothing slashable yet.
    pub under_observation: usize,
    /// Of those, seen alive in the last epoch that was asked about.
    pub alive: usize,
}

/// An operator whose registrations have another root than ours.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegistrationDifference {
    /// Who.
    pub operator: u64,
    /// `fee_recipient`, `gas_limit`, `timestamp`, `several` or `unknown`.
    pub differs: String,
    /// Theirs, in words, the last time.
    pub theirs: String,
    /// The validator's key the last time, 0x-hex.
    pub validator: String,
    /// The slot the last time.
    pub slot: u64,
    /// How often since the node started.
    pub count: u64,
}

/// The remote signer, as this node sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Signer {
    /// `capstan` or `web3signer`.
    pub kind: String,
    /// Where it is.
    pub address: String,
    /// Its version, if it has told one.
    pub version: Option<String>,
    /// Whether it answers and can be used.
    pub is_up: bool,
    /// Why it is not up.
    pub problem: Option<String>,
    /// A scheduled fork whose duties it cannot sign.
    pub warning: Option<String>,
    /// How long its last answer to a check took.
    pub round_trip_micros: Option<u64>,
    /// Shares that it holds for this node.
    pub shares_loaded: usize,
    /// Shares that it should hold and does not.
    pub shares_missing: usize,
    /// Validator signatures that it has made since the node's start.
    pub signed: u64,
    /// Those that it has refused.
    pub refused: u64,
    /// Those that got no answer.
    pub unanswered: u64,
}

/// This machine in its standby group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Standby {
    /// This machine's name.
    pub name: String,
    /// Whether it is the one that signs.
    pub is_active: bool,
    /// Whether it is fit to be active. `not_ready_because` says why not.
    pub is_eligible: bool,
    /// Raised by each takeover; none while the group cannot be read.
    pub fencing_number: Option<u64>,
    /// The running machines, this one included; empty while etcd does not answer.
    pub machines: Vec<StandbyMachine>,
    /// How often this machine has become active since its start.
    pub takeovers: u64,
    /// Records and slots that the fence has refused to this machine since its start.
    pub fenced: u64,
}

impl Standby {
    /// Machines that could take over from the active one.
    #[must_use]
    pub fn spare(&self) -> usize {
        self.machines.iter().filter(|one| !one.is_active && one.not_eligible_because.is_empty()).count()
    }
}

/// A running machine of a standby group, as it reports to etcd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StandbyMachine {
    /// Its name.
    pub name: String,
    /// Its version of Capstan.
    pub version: String,
    /// Whether it holds the lease.
    pub is_active: bool,
    /// Empty if it is fit to be active.
    pub not_eligible_because: Vec<String>,
}
