//! Starts the committee duty's consensus from attestation data, and derives what to sign from the decided
//! value.

use std::collections::BTreeMap;
use std::sync::Arc;

use qbft::ValueCheck;
use types::failure::FailureReason;
use types::{Round, Signable, ValidatorDuty};

use super::attestation_data::LocalAttestationData;
use super::beacon_vote::AnyBeaconVote;
use super::beacon_vote_check::BeaconVoteCheck;
use super::request::SignRequest;
use super::{CommitteeRunner, DecidedBeaconVote};
use crate::acceptance::ConsensusRunner;
use crate::collector::SignatureId;
use crate::consensus::value_from_bytes;
use crate::refusal::{Refusal, Result};
use crate::runner::SignTask;
use crate::step::{Effect, Milestone};

impl CommitteeRunner {
    /// Stores an earlier slot's attestation data, so that we can take part in QBFT even if our beacon node is
    /// slow to return this slot's data. Until it does, we check the source and target epochs of proposed
    /// beacon votes against the earlier data.
    pub(super) fn on_fallback_attestation_data(
        &mut self,
        data: LocalAttestationData,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        if self.local_data.is_some() {
            return Ok(());
        }
        self.check_vote_matches_fork(&data)?;
        self.check = Some(Arc::new(BeaconVoteCheck::new(&data)));
        self.earlier_data = Some(data);
        self.start_consensus_if_ready(out)
    }

    /// Handles our beacon node's attestation data: starts QBFT with it or, if QBFT is already running, makes
    /// it the value that we propose as leader.
    pub(super) fn on_attestation_data(
        &mut self,
        data: Option<LocalAttestationData>,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        let Some(data) = data else {
            if !self.consensus.is_started() {
                self.blocked_by.get_or_insert(FailureReason::NoAttestationData);
            }
            return Ok(());
        };
        self.check_vote_matches_fork(&data)?;
        out.push(Effect::Reached(Milestone::Value));
        let mut check = BeaconVoteCheck::new(&data);
        if self.consensus.is_started() {
            check = check.inherit_block_root(self.check.as_deref());
        }
        self.check = Some(Arc::new(check));
        let value = value_from_bytes(data.vote.as_ssz_bytes())?;
        self.local_data = Some(data);
        if self.consensus.is_started() {
            let step = self.consensus.replace_value(value);
            return self.apply_qbft_step(step, out);
        }
        self.blocked_by = None;
        self.start_consensus_if_ready(out)
    }

    /// Checks that our beacon vote has the form of the slot's fork: with a payload status `index` from Gloas
    /// on, and without one before Gloas.
    fn check_vote_matches_fork(&self, data: &LocalAttestationData) -> Result<()> {
        let is_gloas = self.setup.attestation_index.is_in_beacon_vote();
        if data.vote.index.is_some() == is_gloas { Ok(()) } else { Err(Refusal::Undecodable) }
    }

    /// Starts QBFT consensus once we have attestation data, and have recorded on disk that we take part in
    /// this slot (so that we send no conflicting messages after a restart). An earlier slot's attestation
    /// data is enough to check the leader's proposal. If we lead round 1, we wait for this slot's data,
    /// because we must propose it.
    pub(super) fn start_consensus_if_ready(&mut self, out: &mut Vec<Effect>) -> Result<()> {
        let earlier_data = self.earlier_data.as_ref().filter(|_| !self.leads_first_round());
        let data = self.local_data.as_ref().or(earlier_data);
        let (Some(data), Some(check), true) = (data, &self.check, self.consensus.may_start()) else {
            return Ok(());
        };
        if check.check_vote(&data.vote).is_err() {
            self.blocked_by = Some(FailureReason::OwnValueRefused);
        }
        let check: Arc<dyn ValueCheck> = Arc::<BeaconVoteCheck>::clone(check);
        let may_propose = self.local_data.is_some() || !self.setup.attestation_index.is_in_beacon_vote();
        let step = if may_propose {
            self.consensus.start(value_from_bytes(data.vote.as_ssz_bytes())?, check)
        } else {
            self.consensus.join_without_value(check)
        };
        self.apply_qbft_step(step, out)
    }

    /// Returns `true` if this operator is the QBFT leader of round 1.
    fn leads_first_round(&self) -> bool {
        self.setup.common.leader.leader(self.duty.slot, Round::FIRST) == self.setup.common.committee.own_id()
    }

    /// Handles the expiry of the QBFT timer of `round`.
    pub(super) fn on_timeout(&mut self, round: Round, out: &mut Vec<Effect>) -> Result<()> {
        let step = self.consensus.on_timeout(round);
        self.apply_qbft_step(step, out)
    }

    /// Decodes a QBFT value as a beacon vote, in the SSZ layout of the duty's beacon fork.
    pub(super) fn decode_beacon_vote(&self, bytes: &[u8]) -> Result<AnyBeaconVote> {
        AnyBeaconVote::decode(bytes, self.setup.attestation_index.is_in_beacon_vote())
            .ok_or(Refusal::Undecodable)
    }

    /// Stores the decided beacon vote, and the signing root for which we expect each validator's partial
    /// signatures. Returns the request to create our own partial signatures for that vote.
    pub(super) fn store_decision(&mut self, vote: AnyBeaconVote) -> SignRequest {
        let request = self.build_sign_request(&vote);
        let expected = self.expected_signatures(&request);
        self.decision = Some(DecidedBeaconVote { vote, expected });
        request
    }

    /// Builds the request to sign the attestation or sync committee message of every validator in the duty.
    fn build_sign_request(&self, vote: &AnyBeaconVote) -> SignRequest {
        let task = |entry| SignTask::new(entry, self.signing_object(entry, vote));
        SignRequest { slot: self.duty.slot, tasks: self.duty.validator_duties.iter().map(task).collect() }
    }

    /// Returns the attestation data or the block root that a validator signs for the decided beacon vote.
    pub(super) fn signing_object(&self, entry: &ValidatorDuty, vote: &AnyBeaconVote) -> Signable {
        self.setup.attestation_index.object_for(entry, self.duty.slot, vote)
    }

    /// Returns the ids (validator and signing root) of the signatures in `request`, each mapped to the index
    /// of its entry in `duty.validator_duties`.
    fn expected_signatures(&self, request: &SignRequest) -> BTreeMap<SignatureId, usize> {
        let id = |task: &SignTask| SignatureId {
            validator: task.validator,
            root: self.setup.domains.signing_root(&task.object),
        };
        request.tasks.iter().enumerate().map(|(position, task)| (id(task), position)).collect()
    }
}
