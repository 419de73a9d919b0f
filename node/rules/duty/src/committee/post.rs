//! The post-consensus stage of the committee duty: broadcasts our partial signatures, and submits
//! attestations and sync committee messages once their signatures are recombined.

use types::{BeaconRole, PartialSignatureType, RefusalCode};

use super::CommitteeRunner;
use super::request::{CommitteeSubmission, SignedObject, SigningResult};
use crate::answer::WithholdReason;
use crate::bundle;
use crate::collector::SignatureId;
use crate::recombine::RecombineResult;
use crate::refusal::Result;
use crate::signature_exchange::BatchResults;
use crate::step::{Effect, Milestone, Stage};

impl CommitteeRunner {
    /// Called when our key shares have signed the decided beacon vote. Broadcasts their partial signatures in
    /// one message, in the order of the validator duties.
    pub(super) fn on_signed(&mut self, signed: &[SigningResult], out: &mut Vec<Effect>) -> Result<()> {
        let Some(decision) = &self.decision else { return Err(RefusalCode::NoDecidedValue.into()) };
        let signer = self.setup.common.committee.own_id();
        let mut messages = Vec::with_capacity(signed.len());
        for entry in &self.duty.validator_duties {
            let answer = signed.iter().find(|s| s.validator == entry.validator_index && s.role == entry.role);
            let partial_signature = match answer.map_or(Err(WithholdReason::Refused), |s| s.signature) {
                Ok(signature) => signature,
                Err(withheld) => {
                    if let Some(state) = self.pending.get_mut(&super::duty_key(entry)) {
                        state.withheld = Some(withheld);
                    }
                    continue;
                }
            };
            let root = self.setup.domains.signing_root(&self.signing_object(entry, &decision.vote));
            let id = SignatureId { validator: entry.validator_index, root };
            messages.push(bundle::new_partial(signer, id, partial_signature));
        }
        if messages.is_empty() {
            return Ok(());
        }
        let kind = PartialSignatureType::PostConsensus;
        let fork = self.setup.common.fork;
        let message = bundle::encode_partials(fork, self.setup.message_id(), kind, self.duty.slot, messages)?;
        out.push(Effect::Broadcast(message));
        Ok(())
    }

    /// Handles the results of signature recombination: submits the attestations and sync committee messages
    /// whose signatures are valid. For each signature that failed verification, drops the invalid partial
    /// signatures, and recombines again if a quorum remains.
    ///
    /// # Errors
    /// [`RefusalCode::ReconstructSignature`] if any signature failed verification. The valid signatures are
    /// still submitted.
    pub(super) fn on_recombined(
        &mut self,
        results: Vec<RecombineResult>,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        let BatchResults { verified, failed, retry } = self.post.split_results(results, out);
        failed.iter().for_each(|id| self.mark_signature_invalid(*id));
        let objects =
            verified.into_iter().filter_map(|(id, signature)| self.take_for_submission(id, signature));
        let (sync_messages, attestations): (Vec<_>, Vec<_>) =
            objects.partition(|object| object.duty.role == BeaconRole::SyncCommittee);
        if !attestations.is_empty() || !sync_messages.is_empty() {
            out.push(Effect::Reached(Milestone::Recombined(Stage::Post)));
        }
        for objects in [attestations, sync_messages] {
            if !objects.is_empty() {
                out.push(Effect::SubmitCommitteeDuty(CommitteeSubmission { slot: self.duty.slot, objects }));
            }
        }
        self.post.request_recombination(retry, out);
        if failed.is_empty() { Ok(()) } else { Err(RefusalCode::ReconstructSignature.into()) }
    }

    /// Marks the attestation or sync committee message for `id` as being submitted, and returns it with its
    /// signature. Returns `None` if it was already submitted.
    fn take_for_submission(
        &mut self,
        id: SignatureId,
        signature: types::SignatureBytes,
    ) -> Option<SignedObject> {
        let decision = self.decision.as_ref()?;
        let duty = self.duty.validator_duties.get(*decision.expected.get(&id)?)?.clone();
        let object = self.signing_object(&duty, &decision.vote);
        let state = self.pending.get_mut(&super::duty_key(&duty))?;
        if state.submitting {
            return None;
        }
        state.submitting = true;
        Some(SignedObject { duty, object, signature })
    }

    /// Records that a validator duty's recombined signature failed verification.
    fn mark_signature_invalid(&mut self, id: SignatureId) {
        let position = self.decision.as_ref().and_then(|d| d.expected.get(&id).copied());
        if let Some(entry) = position.and_then(|position| self.duty.validator_duties.get(position))
            && let Some(state) = self.pending.get_mut(&super::duty_key(entry))
        {
            state.saw_invalid = true;
        }
    }
}
