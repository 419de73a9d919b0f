//! Status sections for beacon nodes, forks, health, guards, the signer and the standby group.

use health::Code;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Open;
use types::failure::FailureReason;
use types::status::{ForkProblemKind, SignerKind};

pub use types::status::Standing;

/// One of `beacon.urls`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BeaconNode {
    /// Scheme, host and port.
    pub name: String,
    /// Why the beacon node cannot serve duties; null if it can.
    pub not_ready_because: Option<String>,
    /// Whether the beacon node is optimistic, or its execution client is offline; null until reported.
    pub optimistic: Option<bool>,
    /// How far the beacon node's `Date` header is behind the local clock, in milliseconds, when block times
    /// confirm the local clock; negative if ahead. Null if the header is correct.
    pub wrong_date_millis: Option<i64>,
    /// Whether the beacon node lacks a fork that the others follow, and is excluded from that fork on.
    pub is_left_out_at_fork: bool,
    /// Whether the beacon node passes builder registrations on to a relay.
    pub relay: Relay,
    /// What the beacon node said while `relay` is `failing`; otherwise null.
    pub relay_problem: Option<String>,
    /// Why the beacon node did not take the fee recipients when it was last told them; null if it has refused
    /// none since it last took them.
    pub fee_recipients_refused: Option<String>,
    /// The version that the beacon node reports; null until it has responded.
    pub version: Option<String>,
    /// The newest head seen at the beacon node.
    pub head_slot: Option<u64>,
    /// How the beacon node's chain compares with the one that duties follow.
    pub standing: Standing,
    /// The requests that the beacon node keeps failing although it reports that it is synced, such as
    /// `attestation_data`; `events` if it announces no blocks.
    pub unanswered: Vec<String>,
    /// The smoothed response time of small requests, in microseconds.
    pub latency_micros: Option<u64>,
}

types::named_enum! {
    /// The state of a beacon node's relay.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Relay {
        /// A relay has responded through the beacon node.
        Working => "working",
        /// The beacon node says that it has no relay.
        None => "none",
        /// No registration gets through to a relay.
        Failing => "failing",
        /// No recent response tells, the beacon node is down, or the chain is in Gloas and uses no relay.
        #[default]
        #[serde(other)]
        Unknown => "unknown",
    }
}

/// A fork that the node cannot follow: nothing is signed from its first epoch on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Fork {
    /// The fork's name.
    pub fork: String,
    /// The fork epoch.
    pub epoch: u64,
    /// The fork's start time, in Unix seconds.
    pub begins_at: u64,
    /// The fork's start time, as a date.
    pub date: String,
    /// `unknown` to this version, `node_left_out` (some beacon nodes lack it), `nodes_differ` (the beacon
    /// nodes disagree), or `changed` since the node started.
    pub problem: Open<ForkProblemKind>,
    /// What is wrong and what to do, as text.
    pub detail: String,
    /// Whether this fork makes the node not ready.
    pub is_urgent: bool,
}

/// Results of recent committee duties. One such duty covers a committee's attestations and sync committee
/// messages in one slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Results {
    /// Committee duties in the last eight slots that had any, within two epochs.
    pub judged: u64,
    /// Duties that failed or were late for a local cause: this node's clients, machine or watermarks.
    pub failed_here: u64,
    /// Duties that failed or were late because of other operators.
    pub failed_elsewhere: u64,
    /// The most common reason for local failures while the node is failing, as named in `/v1/reasons`.
    pub reason: Option<Open<FailureReason>>,
    /// Whether the node is not ready because too many duties fail locally.
    pub is_failing: bool,
}

/// Whether the process gets enough CPU time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Lag {
    /// The recent scheduling delay, in milliseconds.
    pub millis: u64,
    /// Whether the delay is large enough to affect duties.
    pub is_starved: bool,
}

/// Results of the safety checks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Safety {
    /// The local clock compared with the beacon nodes' clocks.
    pub clock: Clock,
    /// The registry's age.
    pub registry: RegistryAge,
    /// The doppelganger check; none while it withholds nothing and `safety.doppelganger` is off.
    pub doppelganger: Option<Doppelganger>,
    /// Operators whose builder registrations differ from this node's.
    pub registrations_differ: Vec<RegistrationDifference>,
    /// Blocks from this node's beacon node whose fee recipient is not the owner's.
    pub blocks_with_other_fee_recipient: u64,
    /// Wrong blocks that leaders proposed since the node started, by leader and flaw.
    pub wrong_blocks: Vec<WrongBlocks>,
    /// The slashing brake.
    pub brake: SlashingBrake,
}

impl Safety {
    /// Validators whose attestations and blocks are withheld because their keys may sign elsewhere.
    #[must_use]
    pub fn held(&self) -> usize {
        let paused: usize = self.brake.stopped.iter().map(|owner| owner.validators).sum();
        paused.saturating_add(self.doppelganger.as_ref().map_or(0, |check| check.under_observation))
    }
}

/// The slashing brake.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SlashingBrake {
    /// How a new brake ends (`safety.slashing_brake_release`): `automatic` after a pause, or `manual` by
    /// `capstan release-brake`.
    pub release: Open<BrakeRelease>,
    /// The owners for whom this node signs no attestations or blocks.
    pub stopped: Vec<StoppedOwner>,
    /// Validators whose slashing or double vote a beacon node reports, without proof. They engage no brake.
    pub unconfirmed: Vec<String>,
}

types::named_enum! {
    /// How the slashing brake ends.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum BrakeRelease {
        /// The owner's validators pause for two epochs, and the silent ones resume by themselves.
        Automatic => "automatic",
        /// The owner's validators stop until `capstan release-brake`.
        Manual => "manual",
    }
}

/// An owner whose brake is engaged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StoppedOwner {
    /// The owner's address.
    pub owner: String,
    /// The public keys of the validators whose slashing engaged the brake.
    pub slashed: Vec<String>,
    /// The public keys of the validators whose double vote engaged the brake. They were not slashed.
    pub double_voted: Vec<String>,
    /// How many validators the owner has on this node.
    pub validators: usize,
    /// The epoch in which the silent ones resume; null if the brake holds until `capstan release-brake`.
    pub until_epoch: Option<u64>,
}

/// One leader's blocks with one flaw.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct WrongBlocks {
    /// The operator that proposed them to the committee.
    pub leader: u64,
    /// `parent`, `fee_recipient` or `unpaid`, as in the `faults` of a duty's block.
    pub flaw: String,
    /// How many there were, signed or not.
    pub count: u64,
}

/// The local clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Clock {
    /// The offset ahead of the beacon nodes' clocks, in milliseconds; negative if behind. Null until there
    /// are enough samples.
    pub ahead_millis: Option<i64>,
    /// The uncertainty of the offset, in milliseconds.
    pub error_millis: u64,
    /// Whether the offset is large enough to affect duties.
    pub is_off: bool,
}

/// The registry's age. With a stale registry, a validator may have moved to other operators unnoticed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegistryAge {
    /// Seconds since the last synced block; null until the first sync is complete.
    pub seconds: Option<u64>,
    /// The age above which no attestation or block is signed.
    pub limit_seconds: u64,
    /// Whether the age exceeds the limit.
    pub is_too_old: bool,
}

/// Doppelganger protection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Doppelganger {
    /// Validators in the doppelganger check, which sign nothing slashable yet.
    pub under_observation: usize,
    /// Validators in the check that were seen live, and not by their committee's signatures.
    pub alive: usize,
}

/// An operator whose builder registrations differ from this node's.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegistrationDifference {
    /// The operator id.
    pub operator: u64,
    /// `fee_recipient`, `gas_limit`, `timestamp`, `several` or `unknown`.
    pub differs: String,
    /// The other operator's latest value, as text.
    pub theirs: String,
    /// The validator's public key in the latest mismatch, 0x-hex.
    pub validator: String,
    /// The slot of the latest mismatch.
    pub slot: u64,
    /// Mismatches since the node started.
    pub count: u64,
}

/// The remote signer, as this node sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Signer {
    /// `capstan` or `web3signer`.
    pub kind: Open<SignerKind>,
    /// The signer's address.
    pub address: String,
    /// The signer's version, if reported.
    pub version: Option<String>,
    /// Whether the signer is reachable and usable.
    pub is_up: bool,
    /// Why the signer is down.
    pub problem: Option<String>,
    /// A scheduled fork that the signer does not support.
    pub warning: Option<String>,
    /// The round-trip time of the last check, in microseconds.
    pub round_trip_micros: Option<u64>,
    /// Shares that the signer has loaded for this node.
    pub shares_loaded: usize,
    /// Shares that are missing from the signer.
    pub shares_missing: usize,
    /// Validator signatures made since the node started.
    pub signed: u64,
    /// Signing requests that the signer refused.
    pub refused: u64,
    /// Signing requests without a response.
    pub unanswered: u64,
}

/// This machine in its standby group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Standby {
    /// This machine's name.
    pub name: String,
    /// Whether this machine is the active signer.
    pub is_active: bool,
    /// Whether this machine is eligible to become active; if not, see `not_ready_because`.
    pub is_eligible: bool,
    /// Incremented by each failover; null while the group cannot be read.
    pub fencing_number: Option<u64>,
    /// The running machines, this one included; empty while etcd does not respond.
    pub machines: Vec<StandbyMachine>,
    /// How often this machine has become active since its start.
    pub takeovers: u64,
    /// Slashing protection records and slots that fencing has denied to this machine since its start.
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
    /// The machine's name.
    pub name: String,
    /// The machine's Capstan version.
    pub version: String,
    /// Whether the machine holds the lease.
    pub is_active: bool,
    /// Why the machine cannot become active; empty if it is eligible.
    pub not_eligible_because: Vec<String>,
    /// The code of each entry of `not_eligible_because`, in the same order.
    pub not_eligible_codes: Vec<Open<Code>>,
}
