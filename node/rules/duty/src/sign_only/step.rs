//! Signs, recombines and submits a payload attestation or proposer preferences.

use types::failure::FailureReason;
use types::{
    BeaconRole, MsgType, PartialSignatureType, RefusalCode, Signable, SignatureBytes, SignedSsvMessage,
};

use super::{MAX_AUTHORISATIONS, MAX_PREFERENCES, MessageToSign, SignOnlyRunner};
use crate::acceptance::validate_message;
use crate::answer::{SubmitError, WithholdReason};
use crate::bundle;
use crate::collector::SignatureId;
use crate::recombine::RecombineResult;
use crate::refusal::{Refusal, Result};
use crate::runner::{ShareSignRequest, SignTask, SignedDutyMessage, Submission};
use crate::signature_exchange::{BatchResults, quorum_size};
use crate::step::{DutyEnd, Effect, Input, Outcome, Stage, Step};

/// The partial signature types of payload attestation and proposer preferences duties, in the order in which
/// their messages are sent.
const SIGNATURE_TYPES: [PartialSignatureType; 3] = [
    PartialSignatureType::PayloadAttestation,
    PartialSignatureType::ProposerPreferences,
    PartialSignatureType::BuilderRequestAuth,
];

impl SignOnlyRunner {
    /// Advances the runner's state machine by one input, and returns the effects that the caller must
    /// perform.
    pub fn step(&mut self, input: Input) -> Step {
        let mut effects = Vec::new();
        let refusal = self.dispatch(input, &mut effects).err();
        Step { effects, refusal }
    }

    /// Passes the input to its handler. Inputs that apply only to other duty types are ignored.
    fn dispatch(&mut self, input: Input, out: &mut Vec<Effect>) -> Result<()> {
        match input {
            Input::Begin if self.objects.is_empty() => {
                self.fetching = true;
                out.push(Effect::FetchPayloadAttestationData);
            }
            Input::Begin => self.start_duty(self.objects.clone(), out)?,
            Input::PayloadAttestationData(Some(data)) => {
                self.start_duty(vec![Signable::PayloadAttestation(data)], out)?;
            }
            Input::PayloadAttestationData(None) => self.end_duty(DutyEnd::NotSelected, out),
            Input::ObjectsSigned(results) => self.on_signed(&results, out)?,
            Input::Message(message) => self.on_message(&message, out)?,
            Input::Recombined { results, .. } => self.on_recombined(results, out)?,
            Input::Submitted { ids, result } => self.on_submitted(&ids, result, out),
            Input::GiveUp => {
                if !std::mem::replace(&mut self.is_over, true) {
                    self.report_disagreements(out);
                }
                self.end_duty(DutyEnd::Failed(self.failure_reason()), out);
            }
            Input::ConsensusPermitted(_)
            | Input::Timeout { .. }
            | Input::SkipFirstRound
            | Input::EarlierAttestationData(_)
            | Input::AttestationData(_)
            | Input::CommitteeDutySigned(_)
            | Input::CommitteeDutySubmitted { .. }
            | Input::Fetched(_)
            | Input::Signed { .. } => {}
        }
        Ok(())
    }

    /// Begins or restarts the duty with the messages to sign (`objects`), and requests our partial signature
    /// for each one that we have not signed yet. At most [`MAX_PREFERENCES`] different proposer preferences
    /// are signed.
    fn start_duty(&mut self, objects: Vec<Signable>, out: &mut Vec<Effect>) -> Result<()> {
        let is_payload_attestation = self.duty.role == BeaconRole::PayloadAttester;
        if is_payload_attestation && (self.begun || self.ended) {
            return Err(RefusalCode::DutyAlreadyPassed.into());
        }
        let validator = self.duty.validator_index;
        let asked = objects.into_iter().map(|object| {
            let kind = self.signature_type_for(&object).ok_or(Refusal::WrongPhase)?;
            let root = self.setup.domains.signing_root(&object);
            Ok(MessageToSign { object, kind, id: SignatureId { validator, root } })
        });
        self.asked = asked.collect::<Result<_>>()?;
        self.begun = true;
        out.extend(self.request_signatures().map(Effect::Sign));
        let quorate = self.asked.iter().map(|asked| asked.id).collect::<Vec<_>>();
        self.request_recombination(quorate, out);
        Ok(())
    }

    /// Returns a request for the partial signatures that the duty needs and that are neither made nor
    /// requested, or `None` if there are none. After the duty's start, these are the proposer preferences and
    /// authorisations that our key share did not sign, as while a remote signer was down.
    pub fn request_signatures(&mut self) -> Option<ShareSignRequest> {
        let is_preferences = |kind: &PartialSignatureType| *kind == PartialSignatureType::ProposerPreferences;
        let is_at_limit = self.signed.values().filter(|kind| is_preferences(kind)).count() >= MAX_PREFERENCES;
        let is_left_out = |asked: &MessageToSign| {
            self.signed.contains_key(&asked.id) || (is_at_limit && is_preferences(&asked.kind))
        };
        let fresh: Vec<_> = self.asked.iter().filter(|asked| !is_left_out(asked)).collect();
        let task = |asked: &&MessageToSign| SignTask::new(&self.duty, asked.object.clone());
        let tasks: Vec<_> = fresh.iter().map(task).collect();
        let ids: Vec<_> = fresh.iter().map(|asked| (asked.id, asked.kind)).collect();
        self.signed.extend(ids);
        (!tasks.is_empty()).then_some(ShareSignRequest { stage: Stage::Pre, slot: self.duty.slot, tasks })
    }

    /// Called when our key share has signed. Broadcasts its partial signatures, in one message per partial
    /// signature type.
    fn on_signed(
        &mut self,
        results: &[(Signable, Result<SignatureBytes, WithholdReason>)],
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        let signer = self.setup.committee.own_id();
        let mut entries = Vec::new();
        for (object, signature) in results {
            let Some(asked) = self.asked.iter().find(|asked| asked.object == *object) else {
                // While our key share was signing this message, the duty restarted with different messages
                // (for example, after a reorg). We discard the signature and forget that we signed, so that
                // we sign the message again if a later restart needs it.
                let root = self.setup.domains.signing_root(object);
                self.signed.remove(&SignatureId { validator: self.duty.validator_index, root });
                continue;
            };
            match signature {
                Ok(signature) => {
                    entries.push((asked.kind, bundle::new_partial(signer, asked.id, *signature)));
                }
                Err(withheld) => {
                    self.parts.withheld = Some(*withheld);
                    if self.duty.role == BeaconRole::ProposerPreferences {
                        self.signed.remove(&asked.id);
                    }
                }
            }
        }
        for kind in SIGNATURE_TYPES {
            let of_kind: Vec<_> =
                entries.iter().filter(|(other, _)| *other == kind).map(|(_, entry)| *entry).collect();
            if !of_kind.is_empty() {
                let message =
                    bundle::encode_partials(self.setup.fork, self.id, kind, self.duty.slot, of_kind)?;
                out.push(Effect::Broadcast(message));
            }
        }
        Ok(())
    }

    /// Validates and stores an operator's partial signatures, and requests recombination of each signature
    /// that reaches a quorum.
    fn on_message(&mut self, message: &SignedSsvMessage, out: &mut Vec<Effect>) -> Result<()> {
        validate_message(message, self.id)?;
        if message.ssv_message.msg_type != MsgType::PartialSignature {
            return Err(Refusal::UnknownType);
        }
        let (signer, bundle) = bundle::decode_partials(message)?;
        let is_attester = self.duty.role == BeaconRole::PayloadAttester;
        let is_known = match bundle.msg_type {
            PartialSignatureType::PayloadAttestation => is_attester,
            PartialSignatureType::ProposerPreferences | PartialSignatureType::BuilderRequestAuth => {
                !is_attester
            }
            PartialSignatureType::PostConsensus
            | PartialSignatureType::Randao
            | PartialSignatureType::SelectionProof
            | PartialSignatureType::ContributionProofs
            | PartialSignatureType::ValidatorRegistration
            | PartialSignatureType::VoluntaryExit
            | PartialSignatureType::AggregatorCommittee
            | PartialSignatureType::Other(_) => false,
        };
        if !is_known {
            return Err(Refusal::WrongPhase);
        }
        let validator = Some(self.duty.validator_index);
        bundle::validate_partials(&bundle, signer, &self.setup.committee, self.duty.slot, validator)?;
        let is_builder_auth = bundle.msg_type == PartialSignatureType::BuilderRequestAuth;
        if bundle.messages.len() > if is_builder_auth { MAX_AUTHORISATIONS } else { 1 } {
            return Err(RefusalCode::WrongRootsCount.into());
        }
        if !is_builder_auth {
            self.last_signed
                .extend(bundle.messages.last().map(|entry| (signer, bundle::signature_id(entry))));
        }
        let quorate = self.parts.insert_partials(signer, &bundle, out);
        self.request_recombination(quorate, out);
        Ok(())
    }

    /// Requests recombination of each signature in `ids` that the duty still needs, that has a quorum of
    /// partial signatures, and that is not submitted yet.
    fn request_recombination(&mut self, mut ids: Vec<SignatureId>, out: &mut Vec<Effect>) {
        ids.retain(|id| {
            self.asked.iter().any(|asked| asked.id == *id)
                && self.parts.collector().has_quorum(*id)
                && !self.submitted.contains(id)
        });
        if !ids.is_empty() {
            out.push(Effect::Recombine { stage: Stage::Pre, tasks: self.parts.build_recombine_tasks(ids) });
        }
    }

    /// Handles the results of signature recombination: submits each message whose signature is valid to the
    /// beacon nodes. If a signature failed verification, drops the invalid partial signatures, and recombines
    /// again if a quorum remains.
    ///
    /// # Errors
    /// [`RefusalCode::ReconstructSignature`] if any signature failed verification. The valid signatures are
    /// still submitted.
    fn on_recombined(&mut self, results: Vec<RecombineResult>, out: &mut Vec<Effect>) -> Result<()> {
        let BatchResults { verified, failed, retry } = self.parts.split_results(results, out);

        for kind in SIGNATURE_TYPES {
            let objects: Vec<_> = verified
                .iter()
                .filter_map(|(id, signature)| self.take_for_submission(kind, *id, *signature))
                .collect();
            if !objects.is_empty() {
                out.push(Effect::Submit(Submission::Objects(objects)));
            }
        }
        self.request_recombination(retry, out);
        if failed.is_empty() { Ok(()) } else { Err(RefusalCode::ReconstructSignature.into()) }
    }

    /// Marks the message to sign that has this `id` as submitted, and returns it with its signature. Returns
    /// `None` if its partial signature type is not `kind`, or if it was already submitted.
    fn take_for_submission(
        &mut self,
        kind: PartialSignatureType,
        id: SignatureId,
        signature: SignatureBytes,
    ) -> Option<SignedDutyMessage> {
        let asked = self.asked.iter().find(|asked| asked.id == id && asked.kind == kind)?;
        if !self.submitted.insert(id) {
            return None;
        }
        Some(SignedDutyMessage { id, object: asked.object.clone(), signature })
    }

    /// Handles the beacon nodes' response to a submission. The response for a payload attestation or proposer
    /// preferences ends the duty. The response for a builder request authorisation does not, since those are
    /// optional.
    fn on_submitted(&mut self, ids: &[SignatureId], result: Result<(), SubmitError>, out: &mut Vec<Effect>) {
        let answered: Vec<_> = ids.iter().filter(|id| self.submitted.contains(id)).collect();
        let is_builder_auth = |id: &SignatureId| {
            let mut asked = self.asked.iter();
            asked.any(|a| a.id == *id && a.kind == PartialSignatureType::BuilderRequestAuth)
        };
        if answered.iter().all(|id| is_builder_auth(id)) {
            return;
        }
        let end =
            result.map_or_else(|error| DutyEnd::Failed(error.failure_reason()), |()| DutyEnd::Submitted);
        self.end_duty(end, out);
    }

    /// Ends the duty and emits its outcome. Does nothing if the duty has already ended.
    fn end_duty(&mut self, end: DutyEnd, out: &mut Vec<Effect>) {
        if !std::mem::replace(&mut self.ended, true) {
            let validator = self.duty.validator_index;
            let role = self.duty.role;
            out.push(Effect::Ended(Outcome { validator, role, end }));
        }
    }

    /// Reports each operator who disagrees with our proposer preferences: it signed different ones, and never
    /// our current ones. If its latest preferences are ones that we also signed earlier (for example, before
    /// a reorg), it has merely not caught up, and is not reported.
    fn report_disagreements(&self, out: &mut Vec<Effect>) {
        let ours = self.asked.iter().find(|asked| asked.kind == PartialSignatureType::ProposerPreferences);
        let Some(ours) = ours else { return };
        for (&operator, &id) in &self.last_signed {
            let agrees = id == ours.id || self.parts.collector().signature(ours.id, operator).is_some();
            if !agrees && !self.signed.contains_key(&id) {
                out.push(Effect::Disagrees { operator, id });
            }
        }
    }

    /// Returns the failure reason to record if the duty were to expire now.
    fn failure_reason(&self) -> FailureReason {
        let main = self.asked.iter().find(|asked| asked.kind != PartialSignatureType::BuilderRequestAuth);
        let Some(main) = main else {
            return if self.fetching {
                FailureReason::NoAttestationData
            } else {
                FailureReason::NeverStarted
            };
        };
        if self.submitted.contains(&main.id) {
            return FailureReason::SubmissionUnanswered;
        }
        if self.parts.saw_invalid {
            FailureReason::PreSignaturesInvalid
        } else if self.last_signed.len() >= quorum_size(&self.setup.committee) {
            FailureReason::PreSignaturesDisagree
        } else {
            self.parts.withheld.map_or(FailureReason::PreSignaturesMissing, WithholdReason::failure_reason)
        }
    }
}
