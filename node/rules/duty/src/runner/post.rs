//! The post-consensus stage of a [`Runner`]: signs the decided value, and submits the recombined signatures.

use types::beacon::gloas::payload::BlindedEnvelope;
use types::beacon::gloas::proposal::OwnPayload;
use types::consensus_data::{AggregatorCommitteeConsensusData, ProposerConsensusData};
use types::{
    BeaconRole, Decode, Mainnet, Minimal, OperatorId, PartialSignatureMessages, PresetName, RefusalCode,
    Signable, SignatureBytes,
};

use super::decided::Decision;
use super::expected::ExpectedSignatures;
use super::own_block::OwnBlock;
use super::request::{ShareSignRequest, SignTask, SignedDutyMessage, Submission};
use super::{DutySpec, Runner, duty_key};
use crate::bundle;
use crate::collector::SignatureId;
use crate::recombine::RecombineResult;
use crate::refusal::{Refusal, Result};
use crate::step::{Effect, Stage};

impl Runner {
    /// Checks that a decided value decodes as the consensus data type of this duty.
    pub(super) fn check_value_decodes(&self, bytes: &[u8]) -> Result<()> {
        let decodes = match (self.is_aggregator_committee(), self.setup.preset) {
            (false, _) => ProposerConsensusData::from_ssz_bytes(bytes).is_ok(),
            (true, PresetName::Mainnet) => {
                AggregatorCommitteeConsensusData::<Mainnet>::from_ssz_bytes(bytes).is_ok()
            }
            (true, PresetName::Minimal) => {
                AggregatorCommitteeConsensusData::<Minimal>::from_ssz_bytes(bytes).is_ok()
            }
        };
        if decodes { Ok(()) } else { Err(Refusal::Undecodable) }
    }

    /// Requests our partial signatures over the contents of the decided value, and stores that value. We sign
    /// only for the validators in our own duty. The leader may have included others: for those we only
    /// collect the other operators' partial signatures.
    pub(super) fn sign_decided_value(&mut self, decision: Decision, out: &mut Vec<Effect>) {
        self.own_block.take_if(|own| decision.block.as_ref() != Some(own.block_to_propose()));
        self.store_decision(decision);
        let own = self.own_post_consensus_tasks();
        if !own.is_empty() {
            let tasks = own.into_iter().map(|(task, _)| task).collect();
            out.push(Effect::Sign(ShareSignRequest { stage: Stage::Post, slot: self.plan.slot(), tasks }));
        }
        self.end_duties_missing_from_decision(out);
    }

    /// Stores the QBFT decision. Also records which post-consensus signatures to expect, and which signed
    /// messages each validator's duty must submit before it is complete.
    pub(super) fn store_decision(&mut self, decision: Decision) {
        let tasks = decision.items.iter().map(|(task, _)| task.clone()).collect();
        self.post_expected = ExpectedSignatures::new(tasks, &self.setup.domains);
        let roles = decision.items.iter().map(|(_, role)| *role);
        let post = &self.post_expected;
        let payload = self.own_payload.as_ref();
        for ((task, id), role) in post.iter().zip(roles).filter(|((task, _), _)| can_submit(task, payload)) {
            if let Some(state) = self.pending.get_mut(&(task.validator, role)) {
                state.expect_submission(id);
            }
        }
        self.decision = Some(decision);
    }

    /// Returns the tasks that this node signs after consensus: the entries of the decided value whose
    /// validator and role are in our own duty, in their decided order.
    pub(super) fn own_post_consensus_tasks(&self) -> Vec<(SignTask, SignatureId)> {
        let Some(decision) = &self.decision else { return Vec::new() };
        let roles = decision.items.iter().map(|(_, role)| *role);
        let is_own = |task: &SignTask, role: BeaconRole| {
            self.plan.validator_duties().iter().any(|duty| duty_key(duty) == (task.validator, role))
        };
        let own = self.post_expected.iter().zip(roles).filter(|((task, _), role)| is_own(task, *role));
        own.map(|((task, id), _)| (task.clone(), id)).collect()
    }

    /// Validates and stores one operator's message of post-consensus partial signatures. The checks
    /// run in the same order as in ssv-spec, so that an invalid message gets the same error code.
    pub(super) fn on_post_consensus_partials(
        &mut self,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        match self.plan {
            DutySpec::Registration(..) => {
                return Err(RefusalCode::ValidatorRegistrationNoPostConsensusPhase.into());
            }
            DutySpec::Exit(..) => return Err(RefusalCode::ValidatorExitNoPostConsensusPhase.into()),
            DutySpec::Proposal(_)
            | DutySpec::Aggregation(_)
            | DutySpec::Contribution(_)
            | DutySpec::AggregatorCommittee(_) => {}
        }
        if !self.is_running() {
            return Err(RefusalCode::NoRunningDuty.into());
        }
        let Some(decision) = &self.decision else { return Err(RefusalCode::NoDecidedValue.into()) };
        // The next two checks can fail only for a runner that a test has restored from a snapshot. In normal
        // operation a decided value is stored only after the QBFT instance has decided.
        if !self.consensus.is_started() && !self.consensus.is_decided() {
            return Err(RefusalCode::NoRunningConsensusInstance.into());
        }
        if !self.consensus.is_decided() {
            return Err(RefusalCode::ConsensusInstanceNotDecided.into());
        }
        let validator = self.plan.single_duty().map(|duty| duty.validator_index);
        bundle::validate_partials(bundle, signer, &self.setup.common.committee, decision.slot, validator)?;
        if self.is_proposal_post_consensus(Stage::Post) {
            self.post_expected.check_block_signatures(&bundle.messages)?;
        } else if validator.is_some() {
            self.post_expected.check_roots_match(&bundle.messages)?;
        }
        let mut quorate = self.post.insert_partials(signer, bundle, out);
        quorate.retain(|id| self.post_expected.contains(*id));
        self.post.request_recombination(quorate, out);
        Ok(())
    }

    /// Handles post-consensus recombination results: submits each block, aggregate or contribution whose
    /// recombined signature is valid. Retries a failed recombination if a quorum remains after the invalid
    /// partial signatures are dropped.
    ///
    /// # Errors
    /// If any signature failed verification, [`RefusalCode::PostConsensusQuorumWithInvalidSignatures`] in an
    /// aggregator committee duty and [`RefusalCode::ReconstructSignature`] otherwise. The objects with valid
    /// signatures are still submitted.
    pub(super) fn on_post_consensus_recombined(
        &mut self,
        results: Vec<RecombineResult>,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        let (mut verified, all_verified) = self.process_recombination_results(Stage::Post, results, out);
        if self.is_proposal_post_consensus(Stage::Post) {
            self.put_envelope_after_block(&mut verified);
        }
        self.submit_recombined(&verified, out);
        if all_verified {
            return Ok(());
        }
        Err(if self.is_aggregator_committee() {
            RefusalCode::PostConsensusQuorumWithInvalidSignatures.into()
        } else {
            RefusalCode::ReconstructSignature.into()
        })
    }

    /// Holds back the envelope's signature until the block's is there, since a beacon node drops an envelope
    /// whose block it does not know.
    fn put_envelope_after_block(&mut self, verified: &mut Vec<(SignatureId, SignatureBytes)>) {
        let is_envelope = |id: SignatureId| self.post_expected.signing_order_index(id) != Some(0);
        if let Some(place) = verified.iter().position(|(id, _)| is_envelope(*id)) {
            self.early_envelope = Some(verified.remove(place));
        }
        self.has_block_signature |= !verified.is_empty();
        if self.has_block_signature {
            verified.extend(self.early_envelope.take());
        }
    }

    /// Submits each decided block, payload envelope, aggregate or sync contribution whose recombined
    /// signature is in `verified`, unless it was already submitted. Aggregates go before sync contributions.
    fn submit_recombined(&mut self, verified: &[(SignatureId, SignatureBytes)], out: &mut Vec<Effect>) {
        let Some(decision) = &self.decision else { return };
        let mut aggregates = Vec::new();
        let mut contributions = Vec::new();
        for &(id, signature) in verified {
            let mut expected = self.post_expected.iter().zip(&decision.items);
            let found = expected.find_map(|((task, at), (_, role))| (at == id).then_some((task, *role)));
            let Some((task, role)) = found else { continue };
            if !can_submit(task, self.own_payload.as_ref()) {
                continue;
            }
            // The decided value may include a validator that is not in our own duty. Submit its message
            // anyway, since a quorum of operators has signed it.
            let wanted =
                self.pending.get_mut(&(task.validator, role)).is_none_or(|state| state.mark_submitted(id));
            if !wanted {
                continue;
            }
            if let (Signable::Envelope(_), Some((payload, _))) = (&task.object, &self.own_payload) {
                let contents = Box::new(payload.clone().sign(signature));
                out.push(Effect::Submit(Submission::Envelope { id, contents }));
                continue;
            }
            if let Some(block) = &decision.block {
                let own = self.own_block.as_ref().filter(|own| own.block_to_propose() == block);
                let proposal = Box::new(own.map_or(block, OwnBlock::fetched_block).clone().sign(signature));
                let decided = Box::new(block.clone());
                out.push(Effect::Submit(Submission::Block { id, proposal, decided }));
                continue;
            }
            let object = SignedDutyMessage { id, object: task.object.clone(), signature };
            if role == BeaconRole::Aggregator { &mut aggregates } else { &mut contributions }.push(object);
        }
        for objects in [aggregates, contributions] {
            if !objects.is_empty() {
                out.push(Effect::Submit(Submission::Objects(objects)));
            }
        }
    }
}

/// Returns `true` if we have all the data needed to submit the message that `task` signs. We lack it only for
/// a payload envelope whose execution payload was built by another operator's beacon node.
fn can_submit(task: &SignTask, payload: Option<&(OwnPayload, BlindedEnvelope)>) -> bool {
    let Signable::Envelope(envelope) = &task.object else { return true };
    payload.is_some_and(|(_, own)| own == envelope)
}
