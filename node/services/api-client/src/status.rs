//! `GET /v1/status`: readiness, and a summary of each part of the node.

mod causes;
mod names;
mod next_forks;
mod owner_rules;
mod parts;
mod results;
mod score;
mod subnets;
mod upcoming;

use std::collections::BTreeMap;

use health::Code;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Open;
use types::status::{Finding, ValidatorCondition};

pub use self::causes::{Cause, Disk};
pub use self::names::OperatorNames;
pub use self::next_forks::{Lack, LackCode, NextFork, NextForks};
pub use self::owner_rules::OwnerRules;
pub use self::parts::*;
pub use self::results::{CommitteeGroup, Condition, Earned, Earnings, Inclusion};
pub use self::score::{CommitteeLoss, Percent, PeriodLoss, Score, ScoreWindow, StepLoss};
pub use self::subnets::{SubnetProblem, TroubledSubnet};
pub use self::upcoming::{SyncPeriod, Upcoming, UpcomingProposal};

/// `GET /v1/status`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Status {
    /// The version of the node.
    pub version: String,
    /// The network's name.
    pub network: String,
    /// Whether the node can do its duties now.
    pub ready: bool,
    /// Whether somebody has to look at the node.
    pub condition: Condition,
    /// Why the node is not ready, as text; empty if it is ready.
    pub not_ready_because: Vec<String>,
    /// The code of each entry of `not_ready_because`, in the same order.
    pub not_ready_codes: Vec<Open<Code>>,
    /// Every obstacle and note with its code and remedy. The first is the one to act on: a root cause stands
    /// before its consequences.
    pub causes: Vec<Cause>,
    /// Notices that do not affect readiness: single validators, other operators' failures, a fallback beacon
    /// node.
    pub notes: Vec<String>,
    /// Whether the node is an observer: it has no operator, and its validators are the ones it follows.
    pub is_observer: bool,
    /// This operator.
    pub operator: OperatorStatus,
    /// The sync state of the registry contract.
    pub registry: RegistryStatus,
    /// The beacon node currently in use.
    pub beacon: BeaconStatus,
    /// The other operators' nodes.
    pub peers: PeersStatus,
    /// Validators.
    pub validators: ValidatorsStatus,
    /// Committees with an active validator, counted by their `state` in `/v1/committees`. Those that are
    /// acknowledged and do not work count as `acknowledged`.
    pub committees: BTreeMap<Open<CommitteeGroup>, usize>,
    /// Duty totals since the node started.
    pub duties: Balance,
    /// Results of recent attestation and sync committee duties.
    pub results: Results,
    /// What the chain did with the duties of the last epochs, for each role that had any. A duty is judged an
    /// epoch after its slot, and a block after two more blocks.
    pub inclusion: Vec<Inclusion>,
    /// Proposals that failed at this node since it started.
    pub failed_proposals: u64,
    /// The estimate of the operator's score; null until an epoch of duties is over, and on an observer.
    pub score: Option<Score>,
    /// The builder settings in force that differ for single owners.
    pub owner_rules: Vec<OwnerRules>,
    /// Whether the process gets enough CPU time.
    pub lag: Lag,
    /// Why writes to the slashing protection database fail, which stops attestations and proposals; null if
    /// writes succeed.
    pub history_failure: Option<String>,
    /// Why writes to the journal fail, which delays duty records and events; null if writes succeed.
    pub journal_failure: Option<String>,
    /// Free space where the node writes.
    pub disks: Vec<Disk>,
    /// Gossip messages refused since the node started, by validation rule.
    pub refused: BTreeMap<String, u64>,
    /// Items dropped at a queue or cache limit since the node started, by component (room) and reason.
    pub dropped: BTreeMap<String, u64>,
    /// Safety checks in addition to slashing protection.
    pub safety: Safety,
    /// This machine in its standby group; absent if it runs alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby: Option<Standby>,
    /// The remote signer; absent if the node signs locally, and until a beacon node has responded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signer: Option<Signer>,
    /// Beacon chain forks that this node cannot currently follow.
    pub forks: Vec<Fork>,
    /// The next fork of Ethereum and of SSV, and what lacks for them; null until the chain is known.
    pub next_forks: Option<NextForks>,
    /// The current slot.
    pub slot: u64,
    /// Slots per epoch on this network.
    pub slots_per_epoch: u64,
    /// The length of a slot, in milliseconds; 0 until the chain is known.
    pub slot_millis: u64,
    /// The start of slot 0, in Unix seconds; 0 until the chain is known.
    pub genesis_time: u64,
    /// Coming proposals and sync committee duties.
    pub upcoming: Upcoming,
    /// What this node's operator calls the operators of its committees.
    pub operator_names: OperatorNames,
}

/// The node's operator identity.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperatorStatus {
    /// The operator id; null until registered.
    pub id: Option<u64>,
    /// SHA-256 of the operator's public key (DER), 0x-hex.
    pub public_key_sha256: String,
    /// The operator's fees that are not withdrawn yet, read once an epoch; null until they are read.
    pub earnings: Option<Earnings>,
}

/// Registry sync progress.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegistryStatus {
    /// The last synced block.
    pub block: Option<u64>,
    /// That block's hash, 0x-hex.
    pub block_hash: Option<String>,
    /// That block's timestamp, in Unix seconds; null until the first sync is complete.
    pub block_time: Option<u64>,
    /// The execution client's head. The registry trails the head by the network's follow distance.
    pub head_block: Option<u64>,
    /// Blocks that the sync is behind; estimated from the time if no client reports a head.
    pub blocks_behind: u64,
    /// The execution client in use.
    pub client: Option<String>,
    /// The digest of the registry state at the last synced block, 0x-hex.
    pub digest: Option<String>,
    /// Whether the synced events are verified to be complete.
    pub completeness: Completeness,
}

/// Whether the contract history is verified, and which gaps were found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Completeness {
    /// Whether no event that the registry depends on is missing, as verified against block headers and the
    /// contract.
    pub is_proven: bool,
    /// The last verified block; null before the first.
    pub proven_block: Option<u64>,
    /// Blocks whose events an execution client omitted since the node started. The events were recovered from
    /// the blocks.
    pub holes: u64,
    /// Repairs of missing events in the stored registry since the node started.
    pub repaired: u64,
    /// The snapshot that the registry started from, if any.
    pub snapshot: Option<Snapshot>,
    /// The registry checkpoint that the node started or caught up from, if any.
    pub checkpoint: Option<Basis>,
    /// The background reading of the contract history, while one is needed.
    pub audit: Option<crate::Audit>,
}

/// The registry checkpoint that a node started or caught up from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Basis {
    /// The checkpoint's block.
    pub block: u64,
    /// The checkpoint's digest, 0x-hex.
    pub digest: String,
    /// The audit result: `unread` (the registry still relies on the checkpoint), `same`, `other_block` or
    /// `other_state`.
    pub finding: Open<Finding>,
    /// The percentage of the contract history before the checkpoint that has been audited.
    pub audited_percent: u64,
    /// Whether the operator has chosen to sign with shares that only the checkpoint vouches for.
    pub trusts_shares: bool,
    /// This operator's shares that sign without trust in the checkpoint: a receipt or a log proves them. 0
    /// after the audit.
    pub proven_shares: u64,
    /// This operator's shares that wait for a proof.
    pub waiting_shares: u64,
    /// Owners of this operator's validators whose fee recipient only the checkpoint names.
    pub unproven_fee_recipients: u64,
    /// Why proofs are missing, and what to do.
    pub proofs_missing: Option<String>,
}

impl Basis {
    /// Whether the registry rests on it.
    #[must_use]
    pub fn is_in_use(&self) -> bool {
        self.finding == Finding::Unread
    }

    /// Whether the audit found it to be wrong.
    #[must_use]
    pub fn is_wrong(&self) -> bool {
        self.finding == Finding::OtherBlock || self.finding == Finding::OtherState
    }
}

impl std::fmt::Display for Basis {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { block, digest, audited_percent, .. } = self;
        let checkpoint = format!("the checkpoint of block {block} ({digest})");
        if self.is_in_use() {
            write!(
                f,
                "based on {checkpoint}; the audit has read {audited_percent} % of the earlier history"
            )?;
            match (self.proven_shares, self.waiting_shares) {
                (0, 0) => Ok(()),
                (proven, waiting) => write!(f, "; shares: {proven} proven, {waiting} waiting for a proof"),
            }
        } else if self.is_wrong() {
            write!(
                f,
                "based on the contract's history: {checkpoint} was WRONG and is not used. Remove the sources of that checkpoint"
            )
        } else if self.finding == Finding::Same {
            write!(f, "based on the contract's history, which confirms {checkpoint}")
        } else {
            write!(f, "began with {checkpoint}; this version does not know the audit's result")
        }
    }
}

/// The snapshot that a registry started from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Snapshot {
    /// The snapshot's block.
    pub block: u64,
    /// The snapshot's digest, 0x-hex.
    pub digest: String,
    /// The result of comparing with the contract's history: `unread` (nothing is signed yet), `same`,
    /// `other_block` or `other_state`.
    pub finding: Open<Finding>,
}

/// The beacon node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BeaconStatus {
    /// The latest head slot seen.
    pub head_slot: Option<u64>,
    /// Whether the beacon node reports that it is syncing.
    pub syncing: Option<bool>,
    /// Whether the beacon node is optimistic, or its execution client is offline.
    pub optimistic: Option<bool>,
    /// The genesis validators root, 0x-hex.
    pub genesis_validators_root: Option<String>,
    /// The beacon node in use.
    pub node: Option<String>,
    /// All configured beacon nodes, starting with the one in use.
    pub nodes: Vec<BeaconNode>,
}

/// The other operators' nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeersStatus {
    /// Peers that completed the handshake.
    pub connected: usize,
    /// This node's addresses for other nodes' `p2p.trusted_peers`: by host name, and by the addresses in its
    /// ENR.
    pub addresses: Vec<String>,
    /// This node's ENR, for other nodes' `p2p.bootnodes`.
    pub enr: Option<String>,
    /// The peers in this node's `p2p.trusted_peers`.
    pub trusted: Vec<TrustedPeer>,
    /// Subnets of this node's committees that have peers, but no mesh or none of the messages that are due;
    /// the gravest first.
    pub troubled_subnets: Vec<TroubledSubnet>,
}

/// A peer that is always dialled.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TrustedPeer {
    /// The libp2p peer id.
    pub id: String,
    /// Whether the peer completed the handshake.
    pub is_connected: bool,
    /// Why the peer is not connected; null until the first attempt has ended.
    pub problem: Option<String>,
}

/// Validators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ValidatorsStatus {
    /// Validators on the SSV network.
    pub known: usize,
    /// Validators assigned to this operator.
    pub mine: usize,
    /// Shares that can sign.
    pub ready: usize,
    /// Shares that cannot be activated yet.
    pub waiting_shares: usize,
    /// Shares that cannot attest because their slashing protection watermarks are ahead of the chain.
    pub blocked_shares: usize,
    /// Shares from a registry checkpoint that wait for a proof. Their state is `share_unusable`, though
    /// nothing is known to be wrong with them.
    pub awaiting_proof: usize,
    /// Validators whose status no beacon node has reported. Their state is `not_yet_active`, though they may
    /// be active.
    pub unknown: usize,
    /// Validators that the beacon chain has slashed.
    pub slashed: usize,
    /// Validator counts by state; `/v1/validators` lists the validators.
    pub by_state: BTreeMap<Open<ValidatorCondition>, usize>,
}

impl ValidatorsStatus {
    /// The number of validators in this state.
    #[must_use]
    pub fn count(&self, state: ValidatorCondition) -> usize {
        self.by_state.get(&Open::Known(state)).copied().unwrap_or_default()
    }
}

/// Duty totals: scheduled = submitted + failed + running.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Balance {
    /// Scheduled duties.
    pub scheduled: u64,
    /// Submitted duties.
    pub submitted: u64,
    /// Failed duties.
    pub failed: u64,
    /// Duties still running.
    pub running: u64,
    /// Duties with nothing to do: the validator was not selected to aggregate.
    pub not_selected: u64,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_values_of_a_newer_node_are_passed_on_and_prove_nothing() {
        let mut status = Status { causes: vec![Cause::default()], ..Status::default() };
        status.registry.completeness.checkpoint = Some(Basis::default());
        let mut sent = serde_json::to_value(status).unwrap();
        sent["causes"][0]["code"] = json!("newer");
        sent["causes"][0]["urgency"] = json!("newer");
        sent["committees"] = json!({ "acknowledged": 1, "newer": 2, "working": 3 });
        sent["validators"]["by_state"] = json!({ "newer": 1, "ready": 2 });
        sent["registry"]["completeness"]["checkpoint"]["finding"] = json!("newer");
        sent["safety"]["brake"]["release"] = json!("newer");
        let read: Status = serde_json::from_value(sent.clone()).unwrap();
        assert_eq!(serde_json::to_value(&read).unwrap(), sent);
        assert_eq!(read.validators.count(ValidatorCondition::Ready), 2);
        assert_eq!(read.committees[&Open::Known(CommitteeGroup::Acknowledged)], 1);
        let basis = read.registry.completeness.checkpoint.unwrap().to_string();
        assert!(!basis.contains("confirms"), "{basis}");

        sent["condition"] = json!("newer");
        assert_eq!(serde_json::from_value::<Status>(sent).unwrap().condition, Condition::NotKnown);
    }
}
