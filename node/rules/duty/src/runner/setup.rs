//! The duty that a runner performs, and the parameters that stay fixed while it runs.

use std::sync::Arc;

use qbft::{Controller, ValueCheck};
use types::beacon::{ValidatorRegistration, VoluntaryExit};
use types::{
    Address, AggregatorCommitteeDuty, BeaconFork, BeaconRole, Domains, Epoch, MessageId,
    PartialSignatureType, PresetName, PublicKeyBytes, RunnerRole, Slot, ValidatorDuty,
};

use super::check::{AggregationCheck, DutyValueCheck};
use super::decided;
use super::request::SignTask;
use super::selection::AggregatorSelector;
use crate::refusal::Result;
use crate::setup::CommonSetup;

/// The duty that a runner is to perform: its kind, such as a block proposal or an exit, and its data. See
/// [`Runner`](super::Runner).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DutySpec {
    /// A block proposal.
    Proposal(ValidatorDuty),
    /// Aggregation of attestations by one validator (in SSV's Alan fork).
    Aggregation(ValidatorDuty),
    /// Aggregation of sync committee messages by one validator (in SSV's Alan fork).
    Contribution(ValidatorDuty),
    /// Aggregates and sync contributions for all validators of one SSV committee (from SSV's Boole fork on).
    AggregatorCommittee(AggregatorCommitteeDuty),
    /// A builder registration.
    Registration(ValidatorDuty, ValidatorRegistration),
    /// A voluntary exit.
    Exit(ValidatorDuty, VoluntaryExit),
}

impl DutySpec {
    /// Returns the slot of the duty.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        match self {
            Self::AggregatorCommittee(duty) => duty.slot,
            Self::Proposal(duty)
            | Self::Aggregation(duty)
            | Self::Contribution(duty)
            | Self::Registration(duty, _)
            | Self::Exit(duty, _) => duty.slot,
        }
    }

    /// Returns the runner role in the duty's SSV message id.
    #[must_use]
    pub const fn role(&self) -> RunnerRole {
        match self {
            Self::Proposal(_) => RunnerRole::Proposer,
            Self::Aggregation(_) => RunnerRole::Aggregator,
            Self::Contribution(_) => RunnerRole::SyncCommitteeContribution,
            Self::AggregatorCommittee(_) => RunnerRole::AggregatorCommittee,
            Self::Registration(..) => RunnerRole::ValidatorRegistration,
            Self::Exit(..) => RunnerRole::VoluntaryExit,
        }
    }

    /// Returns the partial signature type of the duty's pre-consensus messages.
    #[must_use]
    pub const fn pre_consensus_type(&self) -> PartialSignatureType {
        match self {
            Self::Proposal(_) => PartialSignatureType::Randao,
            Self::Aggregation(_) => PartialSignatureType::SelectionProof,
            Self::Contribution(_) => PartialSignatureType::ContributionProofs,
            Self::AggregatorCommittee(_) => PartialSignatureType::AggregatorCommittee,
            Self::Registration(..) => PartialSignatureType::ValidatorRegistration,
            Self::Exit(..) => PartialSignatureType::VoluntaryExit,
        }
    }

    /// Returns the `ValidatorDuty` entries of this duty: any number for an aggregator committee duty,
    /// otherwise exactly one.
    #[must_use]
    pub fn validator_duties(&self) -> &[ValidatorDuty] {
        match self {
            Self::AggregatorCommittee(duty) => &duty.validator_duties,
            Self::Proposal(duty)
            | Self::Aggregation(duty)
            | Self::Contribution(duty)
            | Self::Registration(duty, _)
            | Self::Exit(duty, _) => std::slice::from_ref(duty),
        }
    }

    /// Returns the one validator's duty, or `None` for an aggregator committee duty, which covers many.
    pub(super) const fn single_duty(&self) -> Option<&ValidatorDuty> {
        match self {
            Self::AggregatorCommittee(_) => None,
            Self::Proposal(duty)
            | Self::Aggregation(duty)
            | Self::Contribution(duty)
            | Self::Registration(duty, _)
            | Self::Exit(duty, _) => Some(duty),
        }
    }

    /// Returns `true` if the duty runs QBFT. Builder registrations and voluntary exits do not.
    pub(super) const fn uses_consensus(&self) -> bool {
        match self {
            Self::Proposal(_)
            | Self::Aggregation(_)
            | Self::Contribution(_)
            | Self::AggregatorCommittee(_) => true,
            Self::Registration(..) | Self::Exit(..) => false,
        }
    }

    /// Returns the beacon role of the duty, which is `Aggregator` for an aggregator committee duty.
    pub(super) const fn beacon_role(&self) -> BeaconRole {
        match self {
            Self::Proposal(_) => BeaconRole::Proposer,
            Self::Aggregation(_) | Self::AggregatorCommittee(_) => BeaconRole::Aggregator,
            Self::Contribution(_) => BeaconRole::SyncCommitteeContribution,
            Self::Registration(..) => BeaconRole::ValidatorRegistration,
            Self::Exit(..) => BeaconRole::VoluntaryExit,
        }
    }
}

/// The form in which we propose our beacon node's block in QBFT: always blinded, or as the beacon node
/// returned it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProposalForm {
    /// Always propose the block blinded, as ssv 2.5 does.
    Blinded,
    /// Propose the block as the beacon node returned it, full or blinded, as ssv-spec does.
    AsFetched,
}

/// Inputs of the QBFT value check, read when the duty starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValueCheckContext {
    /// The current epoch by the wall clock.
    pub current_epoch: Epoch,
    /// The highest slot for which our share has signed a block.
    pub highest_block: Option<Slot>,
    /// Whom a builder's bid must pay. If that is not known, every builder's bid is refused.
    pub fee_recipient: Option<Address>,
}

/// The fixed parameters of a [`Runner`](super::Runner): forks, operators, keys and signing domains.
#[derive(Debug, Clone)]
pub struct RunnerSetup {
    /// The SSV fork, the operator committee and the validators' keys.
    pub common: CommonSetup,
    /// The fork versions and genesis validators root for computing signing domains.
    pub domains: Domains,
    /// The beacon chain preset, which sets the sizes of SSZ containers.
    pub preset: PresetName,
    /// The beacon fork at the duty's epoch.
    pub beacon_fork: BeaconFork,
    /// Whether we always propose our blocks blinded.
    pub proposal_form: ProposalForm,
    /// The rule that selects aggregators.
    pub selection: Arc<dyn AggregatorSelector>,
    /// What the QBFT value check needs beyond the duty.
    pub facts: ValueCheckContext,
}

impl RunnerSetup {
    /// Returns the SSV message id of the duty.
    #[must_use]
    pub fn message_id(&self, plan: &DutySpec) -> MessageId {
        let executor: Option<&PublicKeyBytes> = plan.single_duty().map(|duty| &duty.public_key);
        match executor {
            Some(key) => MessageId::validator(self.common.domain, plan.role(), key),
            None => MessageId::committee(self.common.domain, plan.role(), &self.common.committee_id),
        }
    }

    /// Returns the QBFT value check of the duty.
    #[must_use]
    pub fn value_check(&self, plan: &DutySpec) -> Arc<dyn ValueCheck> {
        match plan.single_duty() {
            None => Arc::new(AggregationCheck { preset: self.preset, beacon_fork: self.beacon_fork }),
            Some(duty) => Arc::new(DutyValueCheck {
                fork: self.common.fork,
                beacon_fork: self.beacon_fork,
                preset: self.preset,
                role: plan.beacon_role(),
                public_key: duty.public_key,
                validator: duty.validator_index,
                slot: duty.slot,
                context: self.facts,
            }),
        }
    }

    /// Returns the signing tasks of a decided QBFT `value`: each block, aggregate or other message to sign,
    /// with its validator and beacon role.
    ///
    /// # Errors
    /// Fails if the value does not decode as the consensus data of this kind of duty.
    pub fn signing_tasks(&self, plan: &DutySpec, value: &[u8]) -> Result<Vec<(SignTask, BeaconRole)>> {
        Ok(decided::decode_decision(plan, self, value)?.items)
    }

    /// Returns the epoch that contains `slot`.
    pub(super) fn epoch_at(&self, slot: Slot) -> Epoch {
        Epoch(slot.get().checked_div(self.preset.slots_per_epoch()).unwrap_or(0))
    }
}

/// The QBFT controller and slot of a validator's previous duty of the same role. The next duty is refused
/// with `DutyAlreadyPassed` unless its slot is later.
#[derive(Debug, Default)]
pub struct PreviousDuty {
    /// The previous duty's QBFT controller, which knows the highest height reached.
    pub controller: Option<Controller>,
    /// The slot of the previous duty.
    pub slot: Option<Slot>,
}
