//! What the machines of a vector are told, and who answers them: the committee, the shares, the stubs of the beacon node and of
//! the vault.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Result;
use crypto::bls::sign;
use duty::runner::{
    AggregatorCandidate, AggregatorSelector, DutySpec, ProposalForm, RunnerSetup, SelectionScope,
    ShareSignRequest, SignTask, ValueCheckContext,
};
use duty::sign_only::SignOnlySetup;
use duty::{CommitteeSetup, CommonSetup, SignRequest, SigningResult, WithholdReason};
use qbft::Committee;
use types::beacon::{ValidatorRegistration, VoluntaryExit};
use types::{
    BeaconRole, CommitteeMember, Domains, Epoch, PresetName, Signable, SignatureBytes, Slot, ValidatorDuty,
};

use super::alan;
use super::beacon::{self, SLOTS_PER_EPOCH};
use super::model::Duty;
use super::shares::Shares;
use super::stubs::Stubs;
use crate::keys::LOCAL;
use crate::qbft::world::{CUT_OFF, FixedLeader};
use crate::suite::Archive;

/// The aggregators that a vector names. If it names none, every validator is selected.
#[derive(Clone, Default)]
pub(super) struct Aggregators {
    /// By beacon committee.
    pub(super) committees: BTreeMap<u64, bool>,
    /// By proof over a subcommittee; what is not there is not selected.
    pub(super) proofs: Option<BTreeMap<SignatureBytes, bool>>,
}

impl AggregatorSelector for Aggregators {
    fn selects(&self, claim: &AggregatorCandidate) -> bool {
        match claim.subject {
            SelectionScope::Committee(index) => self.committees.get(&index.get()).copied().unwrap_or(true),
            SelectionScope::Subcommittee(_) => {
                self.proofs.as_ref().is_none_or(|proofs| proofs.get(&claim.proof) == Some(&true))
            }
        }
    }
}

/// An epoch after every one of the vectors but the one that must lie in the future.
pub(super) const CURRENT_EPOCH: Epoch = Epoch(400_000);
const GENESIS_TIME: u64 = 1_616_508_000;
const SECONDS_PER_SLOT: u64 = 12;
const GAS_LIMIT: u64 = 30_000_000;

/// The surroundings of the machines.
pub(super) struct Env<'a> {
    /// Where the vector is from.
    pub(super) archive: &'a Archive,
    /// The committee, seen by the local operator.
    pub(super) member: CommitteeMember,
    /// The validators' shares.
    pub(super) shares: Shares,
    /// Verifies RSA signatures.
    pub(super) verifier: Arc<qbft::CommitteeKeys>,
    /// Who aggregates.
    pub(super) aggregators: Aggregators,
    /// Slots whose attestations the vault refuses.
    pub(super) slashable: BTreeSet<Slot>,
    /// How the stubs behave.
    pub(super) stubs: Stubs,
}

impl<'a> Env<'a> {
    pub(super) fn new(archive: &'a Archive, member: CommitteeMember, shares: Shares) -> Result<Self> {
        let verifier = Arc::new(qbft::CommitteeKeys::try_from(&member)?);
        Ok(Self {
            archive,
            member,
            shares,
            verifier,
            aggregators: Aggregators::default(),
            slashable: BTreeSet::new(),
            stubs: Stubs::default(),
        })
    }

    fn domains(&self, slot: Slot) -> Domains {
        beacon::domains(self.archive.edition, slot)
    }

    /// What the machine of a duty without consensus is told.
    pub(super) fn sign_only_setup(&self, slot: Slot) -> SignOnlySetup {
        let CommonSetup { fork, domain, committee, keys, .. } = self.common_setup();
        SignOnlySetup { fork, domain, committee, keys, domains: self.domains(slot) }
    }

    fn common_setup(&self) -> CommonSetup {
        CommonSetup {
            fork: self.archive.edition.fork(),
            domain: self.member.domain,
            committee_id: self.member.committee_id,
            committee: Committee::from(&self.member),
            leader: Arc::new(FixedLeader(LOCAL)),
            verifier: Arc::<qbft::CommitteeKeys>::clone(&self.verifier),
            cut_off: CUT_OFF,
            keys: self.shares.keys(),
        }
    }

    /// What the machine of a committee's votes is told.
    pub(super) fn committee_setup(&self, slot: Slot) -> CommitteeSetup {
        CommitteeSetup {
            common: self.common_setup(),
            domains: self.domains(slot),
            attestation_index: beacon::attestation_index(self.archive.edition, slot),
        }
    }

    /// What every other machine is told.
    pub(super) fn runner_setup(&self, slot: Slot) -> RunnerSetup {
        RunnerSetup {
            common: self.common_setup(),
            domains: self.domains(slot),
            preset: PresetName::Mainnet,
            beacon_fork: beacon::fork_at(self.archive.edition, slot),
            proposal_form: ProposalForm::AsFetched,
            selection: Arc::new(self.aggregators.clone()),
            facts: ValueCheckContext {
                current_epoch: CURRENT_EPOCH,
                highest_block: None,
                fee_recipient: beacon::fee_recipient().ok(),
            },
        }
    }

    /// The plan of a duty that is not a committee's votes.
    pub(super) fn plan(&self, duty: &Duty) -> Result<DutySpec> {
        let duty = match duty {
            Duty::Aggregators(duty) => return Ok(DutySpec::AggregatorCommittee(duty.clone())),
            Duty::Committee(_) => anyhow::bail!("votes have a machine of their own"),
            Duty::Validator(duty) => duty.clone(),
        };
        Ok(match duty.role {
            BeaconRole::Proposer => DutySpec::Proposal(duty),
            BeaconRole::Aggregator => DutySpec::Aggregation(duty),
            BeaconRole::SyncCommitteeContribution => DutySpec::Contribution(alan::with_real_positions(
                duty,
                &self.stubs.beacon_node.sync_committee_subnets,
            )?),
            BeaconRole::ValidatorRegistration => {
                let registration = self.registration(&duty);
                DutySpec::Registration(duty, registration)
            }
            BeaconRole::VoluntaryExit => {
                let epoch = Epoch(duty.slot.get() / SLOTS_PER_EPOCH);
                let exit = VoluntaryExit { epoch, validator_index: duty.validator_index };
                DutySpec::Exit(duty, exit)
            }
            BeaconRole::Attester
            | BeaconRole::SyncCommittee
            | BeaconRole::PayloadAttester
            | BeaconRole::ProposerPreferences
            | BeaconRole::Other(_) => anyhow::bail!("one validator has no duty of role {:?}", duty.role),
        })
    }

    fn registration(&self, duty: &ValidatorDuty) -> ValidatorRegistration {
        let first_slot = duty.slot.get() / SLOTS_PER_EPOCH * SLOTS_PER_EPOCH;
        ValidatorRegistration {
            fee_recipient: self.shares.fee_recipient(duty.validator_index).unwrap_or_default(),
            gas_limit: GAS_LIMIT,
            timestamp: GENESIS_TIME + first_slot * SECONDS_PER_SLOT,
            pubkey: duty.public_key,
        }
    }

    /// The vault's answer about votes; it refuses an attestation that it would be slashed for.
    pub(super) fn sign_votes(&self, request: &SignRequest) -> Result<Vec<SigningResult>> {
        let refuses = self.slashable.contains(&request.slot);
        let one = |task: &SignTask| -> Result<SigningResult> {
            let is_attestation = task.object.is_slashable();
            let role = if is_attestation { BeaconRole::Attester } else { BeaconRole::SyncCommittee };
            let secret = self.shares.secret(&self.archive.keys, task.validator)?;
            let signature = if is_attestation && refuses {
                Err(WithholdReason::Refused)
            } else {
                Ok(sign(secret, self.domains(request.slot).signing_root(&task.object)))
            };
            Ok(SigningResult { validator: task.validator, role, signature })
        };
        request.tasks.iter().map(one).collect()
    }

    /// The vault's answer about everything else.
    pub(super) fn sign_objects(
        &self,
        request: &ShareSignRequest,
    ) -> Result<Vec<std::result::Result<SignatureBytes, WithholdReason>>> {
        let one = |task: &SignTask| {
            let secret = self.shares.secret(&self.archive.keys, task.validator)?;
            if self.stubs.signer.fail_envelope_signing && matches!(task.object, Signable::Envelope(_)) {
                return Ok(Err(WithholdReason::Refused));
            }
            Ok(Ok(sign(secret, self.domains(request.slot).signing_root(&task.object))))
        };
        request.tasks.iter().map(one).collect()
    }
}
