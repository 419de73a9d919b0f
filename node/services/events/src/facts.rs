//! Every type of event, with its data. The comments here are the descriptions in the schemas.

use journal::{DutyRole, Flaw, Origin, PayloadLoss, Wei};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde_json::Value;
use types::{Address, CommitteeId, Epoch, OperatorId, PublicKeyBytes, Root, Slot, ValidatorIndex};

macro_rules! facts {
    ($($(#[$attribute:meta])* $kind:literal $variant:ident($data:ty) $meaning:literal)+) => {
        /// A typed event; serializes as its data.
        #[derive(Serialize)]
        #[serde(untagged)]
        pub(crate) enum Fact {
            $($(#[$attribute])* $variant($data),)+
        }

        /// The types of events.
        pub const TYPES: &[&str] = &[$($kind),+];

        impl Fact {
            pub(crate) const fn kind(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => $kind,)+
                }
            }

            /// Each type with its meaning and the schema of its data.
            pub(crate) fn describe(generator: &mut SchemaGenerator) -> Vec<(&'static str, &'static str, Schema)> {
                vec![$(($kind, $meaning, <$data>::json_schema(generator))),+]
            }
        }
    };
}

facts! {
    "operator.registered" OperatorRegistered(OperatorFee) "An operator was registered in the contract."
    "operator.removed" OperatorRemoved(OperatorRemoval) "An operator was removed from the contract."
    "operator.fee_declared" OperatorFeeDeclared(OperatorFee) "An operator announced a new fee, as it must before an increase."
    "operator.fee_changed" OperatorFeeChanged(OperatorFee) "An operator's new fee took effect."
    "validator.assigned" ValidatorAssigned(Assignment) "A validator was registered with these operators."
    "validator.refused" ValidatorRefused(Refusal) "The contract accepted a registration and charges for it, but no operator runs the validator."
    "validator.removed" ValidatorRemoved(Assignment) "A validator was removed from these operators."
    "validator.exit_requested" ValidatorExitRequested(Assignment) "The owner asked the operators for a voluntary exit."
    "cluster.liquidated" ClusterLiquidated(ClusterChange) "A cluster was liquidated; its duties stop."
    "cluster.reactivated" ClusterReactivated(ClusterChange) "A liquidated cluster was reactivated."
    "fee_recipient.changed" FeeRecipientChanged(FeeRecipient) "An owner set a new fee recipient."
    "validator.ready" ValidatorReady(ValidatorChange) "A validator is active and this node's share can sign."
    "validator.share_unusable" ValidatorShareUnusable(ValidatorChange) "This node's share of a validator cannot sign."
    "validator.exiting" ValidatorExiting(ValidatorChange) "The beacon chain has scheduled a validator's exit."
    "validator.exited" ValidatorExited(ValidatorChange) "A validator has exited the beacon chain, or was slashed."
    "validator.slashed" ValidatorSlashed(ValidatorChange) "A validator was slashed, or has signed a slashable pair. Act immediately."
    "brake.engaged" BrakeEngaged(BrakeChange) "After a slashing or a double vote, this operator stopped signing attestations and blocks for the owner's validators."
    "brake.released" BrakeReleased(BrakeChange) "The pause after a slashing or a double vote is over, or a person has released it. After a pause, validators that are live elsewhere stay held."
    "cluster.runway_low" ClusterRunwayLow(LowRunway) "A cluster's runway fell below 30 days, 7 days or 1 day."
    "cluster.runway_falling" ClusterRunwayFalling(FallingRunway) "A cluster will soon pay more: for a larger effective balance, or a declared fee."
    "duty.missed" DutyMissed(MissedDuty) "A duty failed at this node, or its result did not reach the chain."
    "duty.gap" DutyGap(Interruption) "This node resumed duties after an interruption. Duties missed in these slots may have no event."
    "proposal.made" ProposalMade(Proposal) "A beacon node accepted a validator's block."
    #[expect(dead_code, reason = "it is made from the stored duty.missed")]
    "proposal.missed" ProposalMissed(MissedDuty) "A proposal failed at this node, or its block is not in the chain. A duty.missed event accompanies it."
    "proposal.payload_lost" ProposalPayloadLost(LostPayload) "A validator's block is in the chain, but its payload is not."
    "proposal.wrong" ProposalWrong(WrongBlock) "A leader proposed a block on a wrong parent, or one that does not pay the owner."
    "operator.silent" OperatorSilent(Attendance) "An operator missed its committee's latest attestations: at least two, over 8 slots or more."
    "operator.back" OperatorBack(Attendance) "A silent operator is participating again."
    "quorum.at_risk" QuorumAtRisk(Quorum) "A committee has no operator to spare, has lost quorum, or never decides; repeated whenever the number of active operators changes."
    "quorum.restored" QuorumRestored(Quorum) "A committee has an operator to spare again, or decides again with one to spare."
    "fork.ahead" ForkAhead(Fork) "An Ethereum or SSV fork is scheduled; repeated if this node cannot follow it."
    "node.not_ready" NodeNotReady(Readiness) "This node cannot perform its duties; also sent at every restart."
    "node.ready" NodeReady(Readiness) "This node can perform its duties."
    "journal.outage" JournalOutage(Outage) "The journal is writable again after an outage. Events from the outage arrive late."
    "event.reverted" EventReverted(Revision) "An earlier event is no longer in the chain."
    "event.restored" EventRestored(Revision) "A reverted event is in the chain again."
    "registry.repaired" RegistryRepaired(Repair) "A resync of the contract's history corrected the registry: compare your state with the API's."
    "log.gap" LogGap(Gap) "Events are missing at this point: compare your state with the API's."
    "log.test" LogTest(Test) "A test event was requested."
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Account(#[schemars(pattern("^0x[0-9a-f]{40}$"))] String);

impl From<Address> for Account {
    fn from(address: Address) -> Self {
        Self(format!("{address:#x}"))
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ContractLog {
    /// The execution block.
    pub block: u64,
    #[schemars(with = "String", pattern("^0x[0-9a-f]{64}$"))]
    pub block_hash: Root,
    pub log_index: u64,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct OperatorFee {
    pub operator: OperatorId,
    pub owner: Account,
    /// Per block and validator, in the smallest unit of the contract's currency.
    #[schemars(pattern("^[0-9]+$"))]
    pub fee: String,
    #[serde(flatten)]
    pub log: ContractLog,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct OperatorRemoval {
    pub operator: OperatorId,
    #[serde(flatten)]
    pub log: ContractLog,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Assignment {
    pub validator: PublicKeyBytes,
    #[serde(flatten)]
    pub cluster: ClusterChange,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Refusal {
    /// Null if the registered bytes are not the length of a public key.
    pub validator: Option<PublicKeyBytes>,
    /// `other_owner`, `signature`, `shares_length`, `committee`, `share_keys`, `share_key_taken` or `proof`.
    pub reason: &'static str,
    /// The cause and the remedy, as human-readable text.
    pub because: &'static str,
    #[serde(flatten)]
    pub cluster: ClusterChange,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ClusterChange {
    pub owner: Account,
    pub operators: Vec<OperatorId>,
    #[serde(flatten)]
    pub log: ContractLog,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct FeeRecipient {
    pub owner: Account,
    pub recipient: Account,
    /// The operators of the owner's validators when the node wrote the event.
    pub operators: Vec<OperatorId>,
    #[serde(flatten)]
    pub log: ContractLog,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ValidatorChange {
    pub validator: PublicKeyBytes,
    /// Null until the beacon chain knows the validator.
    pub validator_index: Option<ValidatorIndex>,
    pub owner: Account,
    pub operators: Vec<OperatorId>,
    /// The cause, as human-readable text.
    pub because: String,
    /// Whether the beacon chain has slashed it. Absent in events that an older version wrote.
    #[schemars(skip_serializing_if = "std::ops::Not::not")]
    pub slashed: bool,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct BrakeChange {
    /// The operator whose brake it is.
    pub operator: OperatorId,
    pub owner: Account,
    /// The validator that was slashed, or has attested twice.
    pub validator: PublicKeyBytes,
    /// The epoch in which it has attested twice. Absent if it was slashed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub double_vote_epoch: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct LowRunway {
    pub owner: Account,
    pub operators: Vec<OperatorId>,
    /// Whole days until the cluster can be liquidated.
    pub runway_days: u64,
    /// Some stake of the cluster is not known or not deposited yet, so the runway may be shorter. Absent in
    /// events that an older version wrote.
    #[schemars(skip_serializing_if = "std::ops::Not::not")]
    pub is_upper_bound: bool,
    /// The threshold that was crossed.
    pub below_days: u64,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct FallingRunway {
    pub owner: Account,
    pub operators: Vec<OperatorId>,
    /// `effective_balance` or `declared_fee`.
    pub cause: &'static str,
    /// The operator that declared the fee; null for another cause.
    pub operator: Option<OperatorId>,
    /// Whole days until the cluster can be liquidated, if it paid more from now on.
    pub runway_days: u64,
    /// Some stake of the cluster is not known or not deposited yet, so the runway may be shorter. Absent in
    /// events that an older version wrote.
    #[schemars(skip_serializing_if = "std::ops::Not::not")]
    pub is_upper_bound: bool,
    /// The runway in days at the current cost; null if the cluster pays nothing.
    pub contract_runway_days: Option<u64>,
    /// The effective balance that the contract charges for, in ETH; null if the contract does not report it.
    pub effective_balance: Option<u64>,
    /// The effective balance once the beacon chain's queues are processed, in ETH; null if unknown.
    pub expected_effective_balance: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Duty {
    pub slot: Slot,
    pub validator: PublicKeyBytes,
    pub validator_index: ValidatorIndex,
    /// Null if the validator is no longer registered.
    pub owner: Option<Account>,
    pub committee_id: CommitteeId,
    pub operators: Vec<OperatorId>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Proposal {
    #[serde(flatten)]
    pub duty: Duty,
    /// The payload's value to the proposer; from Gloas on it includes payments that a builder only promises
    /// (`/v1/rewards` lists them separately). Null if this node does not know it, though another operator of
    /// the committee may.
    pub value_wei: Option<Wei>,
    /// Who built the payload; null where this node does not know it.
    pub origin: Option<Origin>,
    /// The block's fee recipient: before Gloas a builder usually sets its own address. Null on an observer.
    pub fee_recipient: Option<Account>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct LostPayload {
    #[serde(flatten)]
    pub duty: Duty,
    #[serde(flatten)]
    pub loss: PayloadLoss,
    /// The operator that reports it; null on an observer.
    pub operator: Option<OperatorId>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct WrongBlock {
    #[serde(flatten)]
    pub duty: Duty,
    /// The operator that proposed the block to the committee.
    pub leader: OperatorId,
    pub flaw: Flaw,
    /// Whether the committee decided on the block all the same.
    pub was_signed: bool,
    /// The fee recipient that the block names, if any.
    pub fee_recipient: Option<Account>,
    /// The owner's fee recipient; null if this node does not know it.
    pub owed_to: Option<Account>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct MissedDuty {
    #[serde(flatten)]
    pub duty: Duty,
    pub role: DutyRole,
    /// A reason or warning from REASONS.md.
    pub reason: String,
    /// The operator that reports it. The rest of the committee may have done the duty.
    pub operator: Option<OperatorId>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Interruption {
    /// This node's operator; null on an observer.
    pub operator: Option<OperatorId>,
    /// The slot after this node's last attestation before the interruption.
    pub from_slot: Slot,
    /// The slot before this node's first attestation after the interruption.
    pub to_slot: Slot,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Attendance {
    pub operator: OperatorId,
    pub committee_id: CommitteeId,
    pub operators: Vec<OperatorId>,
    /// The slot of the first attestation that the operator missed, or took part in again.
    pub slot: Slot,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Quorum {
    pub committee_id: CommitteeId,
    pub operators: Vec<OperatorId>,
    pub silent: Vec<OperatorId>,
    /// Operators that take part beyond the quorum. Below 0 no duty succeeds.
    pub spare: i64,
    pub slot: Slot,
    /// The committee's `state`, as in `/v1/committees`.
    pub state: &'static str,
    /// Whether `committees.acknowledged` names the committee.
    pub acknowledged: bool,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Fork {
    pub fork: String,
    pub epoch: Epoch,
    #[schemars(extend("format" = "date-time"))]
    pub begins_at: String,
    /// Why this node cannot follow it, and what to do; null if it can.
    pub problem: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Readiness {
    /// This node's operator; null while it has none.
    pub operator: Option<OperatorId>,
    /// Why the node is not ready, as human-readable text.
    pub because: Vec<String>,
    /// The stable code of each entry of `because`, as listed in TROUBLESHOOTING.md. Absent in events that an
    /// older version wrote.
    #[schemars(skip_serializing_if = "Vec::is_empty")]
    pub not_ready_codes: Vec<&'static str>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Outage {
    /// This node's operator; null while it has none.
    pub operator: Option<OperatorId>,
    /// When the node noticed that the journal was not writable.
    #[schemars(extend("format" = "date-time"))]
    pub from: String,
    /// When the journal became writable again.
    #[schemars(extend("format" = "date-time"))]
    pub to: String,
    /// The first failure, as human-readable text.
    pub because: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Revision {
    /// The id of the earlier event.
    pub id: String,
    /// The earlier event's type.
    #[serde(rename = "type")]
    pub kind: String,
    /// The earlier event's data.
    #[schemars(with = "serde_json::Map<String, Value>")]
    pub data: Value,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Repair {
    /// The execution block at which the registry was corrected.
    pub block: u64,
    pub validators_changed: usize,
    pub operators_changed: usize,
    pub owners_changed: usize,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Gap {
    /// The number of missing events of any type; null if unknown.
    pub left_out: Option<u64>,
    /// The cause, as human-readable text.
    pub because: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Test {
    /// The only webhook or NATS subscriber that gets it; null if all do.
    pub subscriber: Option<String>,
}
