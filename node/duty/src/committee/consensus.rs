//! From the own data to the decided vote.

use std::collections::BTreeMap;
use std::sync::Arc;

use qbft::ValueCheck;
use types::beacon::AttestationData;
use types::signing::signing_root;
use types::{BeaconRole, Root, Round, TreeHash, ValidatorDuty};

use super::attestation_data::LocalAttestationData;
use super::beacon_vote::AnyBeaconVote;
use super::beacon_vote_check::BeaconVoteCheck;
use super::request::{SignRequest, SigningObject, SigningTask};
use super::{CommitteeRunner, Decision};
use crate::acceptance::ConsensusRunner;
use crate::collector::SignatureId;
use crate::consensus::value_from_bytes;
use crate::reason::FailureReason;
use crate::refusal::Refusal;
use crate::step::{Effect, Milestone};

impl CommitteeRunner {
    /// Until the own data comes, its checkpoints are taken for those of an earlier slot.
    pub(super) fn on_earlier_attestation_data(
        &mut self,
        data: LocalAttestationData,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if self.local_data.is_some() {
            return Ok(());
        }
        self.check_fork(&data)?;
        self.check = Some(Arc::new(BeaconVoteCheck::new(&data)));
        self.earlier_data = Some(data);
        self.start_if_ready(out)
    }

    pub(super) fn on_attestation_data(
        &mut self,
        data: Option<LocalAttestationData>,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let Some(data) = data else {
            if !self.consensus.is_started() {
                self.blocked_by.get_or_insert(FailureReason::NoAttestationData);
            }
            return Ok(());
        };
        self.check_fork(&data)?;
        out.push(Effect::Reached(Milestone::Value));
        let mut check = BeaconVoteCheck::new(&data);
        if self.consensus.is_started() {
            check = check.keep_slot_block_of(self.check.as_deref());
        }
        self.check = Some(Arc::new(check));
        let value = value_from_bytes(data.vote.as_ssz_bytes())?;
        self.local_data = Some(data);
        if self.consensus.is_started() {
            let step = self.consensus.replace_value(value);
            return self.apply(step, out);
        }
        self.blocked_by = None;
        self.start_if_ready(out)
    }

    /// A data has the vote of its slot, or is of no use.
    fn check_fork(&self, data: &LocalAttestationData) -> Result<(), Refusal> {
        let is_gloas = self.setup.attestation_index.is_decided();
        if data.vote.index.is_some() == is_gloas { Ok(()) } else { Err(Refusal::Undecodable) }
    }

    /// Consensus starts when the own data is there, or for who does not lead its first round a earlier_data one, and the start is on disk.
    pub(super) fn start_if_ready(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let earlier_data = self.earlier_data.as_ref().filter(|_| !self.leads_first_round());
        let data = self.local_data.as_ref().or(earlier_data);
        let (Some(data), Some(check), true) = (data, &self.check, self.consensus.may_start()) else {
            return Ok(());
        };
        if check.judge(&data.vote).is_err() {
            self.blocked_by = Some(FailureReason::OwnValueRefused);
        }
        let check: Arc<dyn ValueCheck> = Arc::<BeaconVoteCheck>::clone(check);
        let may_propose = self.local_data.is_some() || !self.setup.attestation_index.is_decided();
        let step = if may_propose {
            self.consensus.start(value_from_bytes(data.vote.as_ssz_bytes())?, check)
        } else {
            self.consensus.join(check)
        };
        self.apply(step, out)
    }

    fn leads_first_round(&self) -> bool {
        self.setup.common.leader.leader(self.duty.slot, Round::FIRST) == self.setup.common.committee.own()
    }

    pub(super) fn on_timeout(&mut self, round: Round, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let step = self.consensus.on_timeout(round);
        self.apply(step, out)
    }

    pub(super) fn decode_beacon_vote(&self, bytes: &[u8]) -> Result<AnyBeaconVote, Refusal> {
        AnyBeaconVote::decode(bytes, self.setup.attestation_index.is_decided()).ok_or(Refusal::Undecodable)
    }

    /// From here on it is known which signatures belong to the duty.
    pub(super) fn store_decision(&mut self, vote: AnyBeaconVote) -> SignRequest {
        let request = self.sign_request(&vote);
        let expected = self.expected_signatures(&request);
        self.decision = Some(Decision { vote, expected });
        request
    }

    fn sign_request(&self, vote: &AnyBeaconVote) -> SignRequest {
        let task = |entry: &ValidatorDuty| SigningTask {
            public_key: entry.public_key,
            validator: entry.validator_index,
            object: self.signing_object(entry, vote),
        };
        SignRequest { slot: self.duty.slot, tasks: self.duty.validator_duties.iter().map(task).collect() }
    }

    /// What this entry of the duty signs under the decided vote.
    pub(super) fn signing_object(&self, entry: &ValidatorDuty, vote: &AnyBeaconVote) -> SigningObject {
        if entry.role == BeaconRole::SyncCommittee {
            return SigningObject::SyncMessage(vote.beacon.block_root);
        }
        let index = self.setup.attestation_index.of(entry, vote);
        SigningObject::Attestation(AttestationData::of_vote(&vote.beacon, self.duty.slot, index))
    }

    /// The signing root of an object, domain included.
    pub(super) fn signing_root_of(&self, object: &SigningObject) -> Root {
        match object {
            SigningObject::Attestation(data) => {
                signing_root(data.tree_hash_root(), self.setup.attester_domain)
            }
            SigningObject::SyncMessage(root) => signing_root(*root, self.setup.sync_domain),
        }
    }

    fn expected_signatures(&self, request: &SignRequest) -> BTreeMap<SignatureId, usize> {
        let id = |task: &SigningTask| SignatureId {
            validator: task.validator,
            root: self.signing_root_of(&task.object),
        };
        request.tasks.iter().enumerate().map(|(position, task)| (id(task), position)).collect()
    }
}
