//! `GET /v1/status`: readiness, and a summary of each part of the node.

mod parts;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::parts::*;

/// `GET /v1/status`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Status {
    /// The version of the node.
    pub version: String,
    /// The network's name.
    pub network: String,
    /// Whether the node can do its duties now.
    pub ready: bool,
    /// Why it cannot, in words; empty if it can.
    pub not_ready_because: Vec<String>,
    /// What deserves a look and does not count against readiness: single validators, other operators' failures, a spare beacon node.
    #[serde(default)]
    pub notes: Vec<String>,
    /// Whether it is an observer: it has no operator, and its validators are those that it follows.
    #[serde(default)]
    pub is_observer: bool,
    /// This operator.
    pub operator: OperatorStatus,
    /// The registry contract as this node knows it.
    pub registry: RegistryStatus,
    /// The beacon node that would be asked now.
    pub beacon: BeaconStatus,
    /// The other operators' nodes.
    pub peers: PeersStatus,
    /// Validators.
    pub validators: ValidatorsStatus,
    /// The sums of the ledger since the node started.
    pub duties: Balance,
    /// How the latest votes went.
    #[serde(default)]
    pub results: Results,
    /// Proposals that failed at this node since it started.
    #[serde(default)]
    pub failed_proposals: u64,
    /// Whether the process gets the processor.
    #[serde(default)]
    pub lag: Lag,
    /// Why the signing history takes no writes, so that no vote and no block is signed; none if it takes them.
    #[serde(default)]
    pub history_failure: Option<String>,
    /// Why the journal takes no writes, so that duty records and events wait; none if it takes them.
    #[serde(default)]
    pub journal_failure: Option<String>,
    /// Gossip messages refused since the node started, by the name of the rule.
    #[serde(default)]
    pub refused: BTreeMap<String, u64>,
    /// What was dropped at a bound since the node started, by room and reason.
    #[serde(default)]
    pub dropped: BTreeMap<String, u64>,
    /// What protects the validators beside the signing history.
    #[serde(default)]
    pub safety: Safety,
    /// This machine in its standby group; absent if it runs alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby: Option<Standby>,
    /// The remote signer; absent if the node signs by itself, and until a beacon node has answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signer: Option<Signer>,
    /// Forks of the beacon chain that this node cannot follow as things are.
    #[serde(default)]
    pub forks: Vec<Fork>,
    /// The current slot.
    pub slot: u64,
    /// Slots of an epoch on this network.
    #[serde(default)]
    pub slots_per_epoch: u64,
}

/// Who the node is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperatorStatus {
    /// Its number; none before it is registered.
    pub id: Option<u64>,
    /// SHA-256 of its public key (DER), 0x-hex.
    pub public_key_sha256: String,
}

/// How far the contract is read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegistryStatus {
    /// The last block read.
    pub block: Option<u64>,
    /// Its hash, 0x-hex.
    pub block_hash: Option<String>,
    /// When it was made, in Unix seconds; none until the contract was read to its head.
    #[serde(default)]
    pub block_time: Option<u64>,
    /// The execution client's head. The registry stays the network's follow distance behind it.
    pub head_block: Option<u64>,
    /// Blocks that should have been read by now and are not; estimated by the time where no client tells.
    #[serde(default)]
    pub blocks_behind: u64,
    /// The execution client in use.
    #[serde(default)]
    pub client: Option<String>,
    /// The digest of the state after the last block read, 0x-hex.
    pub digest: Option<String>,
    /// How complete what was read is.
    #[serde(default)]
    pub completeness: Completeness,
}

/// Whether the registry's history is proven, and what was found missing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Completeness {
    /// Whether every block up to the last one read was held against its header: then nothing is missing.
    pub is_proven: bool,
    /// Up to this block it was; none before the first.
    pub proven_block: Option<u64>,
    /// Blocks since the node started whose events an execution client had left out of an answer. They were read from the block itself.
    pub holes: u64,
    /// Times since the node started that something was found missing in what had been stored, and put right.
    pub repaired: u64,
    /// The snapshot that the registry began from, if it did.
    #[serde(default)]
    pub snapshot: Option<Snapshot>,
    /// The checkpoint that the registry began or caught up from, if it did.
    #[serde(default)]
    pub checkpoint: Option<Basis>,
}

/// The checkpoint that a registry began or caught up from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Basis {
    /// Its block.
    pub block: u64,
    /// Its digest, 0x-hex.
    pub digest: String,
    /// What the audit of the contract's history says of it: `unread` (the registry rests on it), `same`, `other_block` or `other_state`.
    pub finding: String,
    /// How much of the history before it the audit has read.
    pub audited_percent: u64,
    /// Whether the operator has chosen to sign with shares that only the checkpoint vouches for.
    pub trusts_shares: bool,
}

impl Basis {
    /// Whether the registry rests on it.
    #[must_use]
    pub fn is_in_use(&self) -> bool {
        self.finding == "unread"
    }

    /// Whether the audit has found it to be false.
    #[must_use]
    pub fn is_wrong(&self) -> bool {
        self.finding.starts_with("other")
    }
}

impl std::fmt::Display for Basis {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { block, digest, audited_percent, .. } = self;
        let checkpoint = format!("the checkpoint of block {block} ({digest})");
        if self.is_in_use() {
            write!(
                f,
                "rests on {checkpoint}; the audit has read {audited_percent} % of the history before it"
            )
        } else if self.is_wrong() {
            write!(
                f,
                "rests on the contract's history: {checkpoint} was WRONG and is not used. Remove its sources"
            )
        } else {
            write!(f, "rests on the contract's history, which confirms {checkpoint}")
        }
    }
}

/// The snapshot that a registry began from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Snapshot {
    /// Its block.
    pub block: u64,
    /// Its digest, 0x-hex.
    pub digest: String,
    /// What the contract's history says of it: `unread` (nothing is signed yet), `same`, `other_block` or `other_state`.
    pub finding: String,
}

/// The beacon node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BeaconStatus {
    /// The newest head seen.
    pub head_slot: Option<u64>,
    /// Whether it says that it is syncing.
    pub syncing: Option<bool>,
    /// Whether its execution client is offline or has not verified its head.
    #[serde(default)]
    pub optimistic: Option<bool>,
    /// The chain, 0x-hex.
    pub genesis_validators_root: Option<String>,
    /// Which node it is.
    pub node: Option<String>,
    /// Every configured node, that one first.
    #[serde(default)]
    pub nodes: Vec<BeaconNode>,
}

/// The other operators' nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeersStatus {
    /// How many have finished the handshake.
    pub connected: usize,
    /// This node as others list it in `p2p.trusted_peers`: by its host names, and by the addresses in its record.
    #[serde(default)]
    pub addresses: Vec<String>,
    /// Its node record, as others list it in `p2p.bootnodes`.
    #[serde(default)]
    pub enr: Option<String>,
    /// Those of its own `p2p.trusted_peers`.
    #[serde(default)]
    pub trusted: Vec<TrustedPeer>,
}

/// A peer that is always dialled.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TrustedPeer {
    /// Its libp2p id.
    pub id: String,
    /// Whether it has finished the handshake.
    pub is_connected: bool,
    /// Why not; none before the first attempt has ended.
    pub problem: Option<String>,
}

/// Validators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ValidatorsStatus {
    /// On the network.
    pub known: usize,
    /// Of those, with a share of this operator.
    pub mine: usize,
    /// Shares that can sign.
    pub ready: usize,
    /// Shares that cannot be armed yet.
    #[serde(default)]
    pub waiting_shares: usize,
    /// Shares whose marks are above the chain, so that they refuse to vote.
    #[serde(default)]
    pub blocked_shares: usize,
    /// Validators that no beacon node has told about. Their state is `not_yet_active`, though they may be active.
    #[serde(default)]
    pub unknown: usize,
    /// Validators that the beacon chain has slashed.
    #[serde(default)]
    pub slashed: usize,
    /// How many are in each state; `/v1/validators` names them.
    #[serde(default)]
    pub by_state: BTreeMap<String, usize>,
}

/// The sums of the ledger: scheduled = submitted + failed + running, over the duties that were to be done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Balance {
    /// Duties that were to be done.
    pub scheduled: u64,
    /// Of those, submitted.
    pub submitted: u64,
    /// Of those, failed.
    pub failed: u64,
    /// Of those, not ended yet.
    pub running: u64,
    /// Duties of which nothing was to be done: the validator was not selected to aggregate.
    #[serde(default)]
    pub not_selected: u64,
}
