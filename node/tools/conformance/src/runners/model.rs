//! The JSON of runners and their duties, and of what a vector expects.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use duty::collector::{PartialsCollector, SignatureId};
use serde::Deserialize;
use serde_json::{Value, json};
use types::{
    AggregatorCommitteeDuty, BeaconRole, CommitteeDuty, CommitteeIndex, List, OperatorId,
    PartialSignatureMessages, PublicKeyBytes, Root, RunnerRole, SignatureBytes, Slot, ValidatorDuty,
    ValidatorIndex,
};

use super::output::Output;
use super::sign_only::SignOnlyJson;
use crate::bundle::BundleJson;
use crate::compare;
use crate::duties::ValidatorDutyJson;
use crate::json::{Base64, Hex, list};
use crate::model::MemberJson;
use crate::qbft::state::InstanceIn;

/// The slot of the vectors that do not state their duty.
pub(super) const SLOT: Slot = Slot(12);

/// `CommitteeDuty`, `AggregatorCommitteeDuty`.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct DutyJson {
    slot: String,
    #[serde(deserialize_with = "list")]
    validator_duties: Vec<ValidatorDutyJson>,
}

/// A duty, under whichever name it is written down.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct AnyDutyJson {
    validator_duty: Option<ValidatorDutyJson>,
    committee_duty: Option<DutyJson>,
    aggregator_committee_duty: Option<DutyJson>,
}

/// A duty of the reference.
#[derive(Debug, Clone)]
pub(super) enum Duty {
    /// Of one validator.
    Validator(ValidatorDuty),
    /// Votes of a committee.
    Committee(CommitteeDuty),
    /// Aggregation by a committee.
    Aggregators(AggregatorCommitteeDuty),
}

impl AnyDutyJson {
    pub(super) fn decode(&self) -> Result<Duty> {
        if let Some(duty) = &self.validator_duty {
            return Ok(Duty::Validator(duty.decode()?));
        }
        if let Some(duty) = &self.committee_duty {
            return Ok(Duty::Committee(duty.committee()?));
        }
        let duty = self.aggregator_committee_duty.as_ref().context("no duty")?;
        Ok(Duty::Aggregators(duty.aggregators()?))
    }
}

impl DutyJson {
    fn entries(&self) -> Result<Vec<ValidatorDuty>> {
        self.validator_duties.iter().map(ValidatorDutyJson::decode).collect()
    }

    fn committee(&self) -> Result<CommitteeDuty> {
        Ok(CommitteeDuty { slot: Slot(self.slot.parse()?), validator_duties: self.entries()? })
    }

    fn aggregators(&self) -> Result<AggregatorCommitteeDuty> {
        Ok(AggregatorCommitteeDuty { slot: Slot(self.slot.parse()?), validator_duties: self.entries()? })
    }

    /// Which of the two it is, its first entry says.
    pub(super) fn decode(&self) -> Result<Duty> {
        match self.validator_duties.first().map(ValidatorDutyJson::role) {
            Some(BeaconRole::Aggregator | BeaconRole::SyncCommitteeContribution) => {
                Ok(Duty::Aggregators(self.aggregators()?))
            }
            _ => Ok(Duty::Committee(self.committee()?)),
        }
    }
}

/// A validator's duty with the beacon committee that all vectors use.
pub(super) fn test_duty(
    role: BeaconRole,
    public_key: PublicKeyBytes,
    validator_index: ValidatorIndex,
) -> ValidatorDuty {
    ValidatorDuty {
        role,
        public_key,
        slot: SLOT,
        validator_index,
        committee_index: CommitteeIndex(3),
        committee_length: 128,
        committees_at_slot: 36,
        validator_committee_index: 11,
        validator_sync_committee_indices: List::empty(),
    }
}

/// A duty as the reference writes it.
pub(super) fn duty_json(duty: &ValidatorDuty) -> Value {
    json!({
        "Type": duty.role.number(),
        "PubKey": format!("0x{}", hex::encode(duty.public_key)),
        "Slot": duty.slot.to_string(),
        "ValidatorIndex": duty.validator_index.to_string(),
        "CommitteeIndex": duty.committee_index.get(),
        "CommitteeLength": duty.committee_length,
        "CommitteesAtSlot": duty.committees_at_slot,
        "ValidatorCommitteeIndex": duty.validator_committee_index,
        "ValidatorSyncCommitteeIndices": duty.validator_sync_committee_indices.as_slice(),
    })
}

impl BaseRunnerJson {
    /// Whether its duty has no consensus and belongs to Gloas.
    pub(super) fn is_sign_only(&self) -> bool {
        let role = RunnerRole::from_number(self.runner_role_type);
        matches!(role, RunnerRole::PayloadAttester | RunnerRole::ProposerPreferences)
    }
}

/// A runner.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct RunnerJson {
    pub(super) base_runner: BaseRunnerJson,
    #[serde(flatten)]
    pub(super) sign_only: SignOnlyJson,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct BaseRunnerJson {
    pub(super) state: Option<StateJson>,
    pub(super) share: BTreeMap<String, Value>,
    #[serde(rename = "QBFTController")]
    pub(super) controller: Option<ControllerJson>,
    pub(super) runner_role_type: i32,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ControllerJson {
    pub(super) height: u64,
    #[serde(deserialize_with = "list", default)]
    pub(super) stored_instances: Vec<InstanceIn>,
    pub(super) committee_member: MemberJson,
}

/// What a runner did so far.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct StateJson {
    pub(super) pre_consensus_container: ContainerJson,
    pub(super) post_consensus_container: ContainerJson,
    pub(super) running_instance: Option<InstanceIn>,
    pub(super) decided_value: Base64,
    pub(super) finished: bool,
    #[serde(flatten)]
    pub(super) duty: AnyDutyJson,
}

/// Signatures by validator, root and operator.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ContainerJson {
    #[serde(default)]
    signatures: BTreeMap<String, BTreeMap<String, BTreeMap<String, Base64>>>,
}

impl ContainerJson {
    pub(super) fn decode(&self) -> Result<Vec<(SignatureId, OperatorId, SignatureBytes)>> {
        let mut held = Vec::new();
        for (validator, roots) in &self.signatures {
            for (root, signatures) in roots {
                let root = Root::try_from(hex::decode(root)?.as_slice())?;
                let slot = SignatureId { validator: ValidatorIndex(validator.parse()?), root };
                for (operator, signature) in signatures {
                    held.push((slot, operator.parse()?, SignatureBytes::try_from(signature.bytes())?));
                }
            }
        }
        Ok(held)
    }
}

/// A collector as the reference writes its container.
pub(super) fn container_json(collector: Option<&PartialsCollector>, quorum: u64) -> Result<Value> {
    let mut signatures: BTreeMap<String, BTreeMap<String, BTreeMap<String, Base64>>> = BTreeMap::new();
    for (slot, operator, signature) in collector.into_iter().flat_map(PartialsCollector::entries) {
        let of_validator = signatures.entry(slot.validator.to_string()).or_default();
        let of_root = of_validator.entry(hex::encode(slot.root)).or_default();
        of_root.insert(operator.to_string(), Base64::from(&signature.0[..]));
    }
    Ok(json!({ "Signatures": serde_json::to_value(signatures)?, "Quorum": quorum }))
}

/// What a vector expects to have happened.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Expected {
    #[serde(deserialize_with = "list", default)]
    output_messages: Vec<BundleJson>,
    #[serde(deserialize_with = "list", default)]
    beacon_broadcasted_roots: Vec<Hex>,
    #[serde(default)]
    ordered_beacon_broadcasted_roots: bool,
    #[serde(rename = "QBFTProposals", deserialize_with = "list", default)]
    qbft_proposals: Vec<Base64>,
    #[serde(default)]
    expected_error_code: u64,
}

impl Expected {
    fn bundles(&self) -> Result<Vec<PartialSignatureMessages>> {
        self.output_messages.iter().map(BundleJson::decode).collect()
    }

    /// `ordered` tells whether the order of the bundles counts.
    pub(super) fn check(&self, output: &Output, ordered: bool) -> Result<()> {
        let roots = self.beacon_broadcasted_roots.iter().map(|Hex(root)| Root::try_from(root.as_slice()));
        let roots = roots.collect::<Result<Vec<_>, _>>()?;
        compare::all([
            output.check_refusal(self.expected_error_code),
            output.check_bundles(&self.bundles()?, ordered),
            output.check_beacon_roots(&roots, self.ordered_beacon_broadcasted_roots),
            output.check_proposed(&self.qbft_proposals),
        ])
    }

    /// Checks the start of a duty. The listed bundles are compared only if something was published.
    pub(super) fn check_start(&self, output: &Output) -> Result<()> {
        output.check_refusal(self.expected_error_code)?;
        if output.published_anything { output.check_entries(&self.bundles()?) } else { Ok(()) }
    }
}
