//! From the decided vote to the signatures the beacon nodes get.

use types::{BeaconRole, PartialSignatureType, RefusalCode, SignedSsvMessage};

use super::CommitteeRunner;
use super::request::{CommitteeSubmission, Signed, SignedObject};
use crate::answer::Withheld;
use crate::bundle;
use crate::collector::SignatureId;
use crate::recombine::Recombined;
use crate::refusal::Refusal;
use crate::signature_exchange::SortedResults;
use crate::step::{Effect, Milestone, Stage};

impl CommitteeRunner {
    /// Bundles the own partial signatures, in duty order.
    pub(super) fn on_signed(&mut self, signed: &[Signed], out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let Some(decision) = &self.decision else { return Err(RefusalCode::NoDecidedValue.into()) };
        let signer = self.setup.committee.own();
        let mut messages = Vec::with_capacity(signed.len());
        for entry in &self.duty.validator_duties {
            let answer = signed.iter().find(|s| s.validator == entry.validator_index && s.role == entry.role);
            let partial_signature = match answer.map_or(Err(Withheld::Refused), |s| s.signature) {
                Ok(signature) => signature,
                Err(withheld) => {
                    if let Some(open) = self.pending.get_mut(&super::duty_key(entry)) {
                        open.withheld = Some(withheld);
                    }
                    continue;
                }
            };
            let root = self.signing_root_of(&self.signing_object(entry, &decision.vote));
            let id = SignatureId { validator: entry.validator_index, root };
            messages.push(bundle::entry(signer, id, partial_signature));
        }
        if messages.is_empty() {
            return Ok(());
        }
        let head = bundle::Head {
            fork: self.setup.fork,
            id: self.setup.message_id(),
            kind: PartialSignatureType::PostConsensus,
            slot: self.duty.slot,
        };
        out.push(Effect::Broadcast(bundle::close(&head, messages)?));
        Ok(())
    }

    /// The rules of a bundle, in the order that decides the code, and its entries into the collector.
    pub(super) fn on_partial_signatures(
        &mut self,
        message: &SignedSsvMessage,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let (signer, bundle) = bundle::open(message)?;
        // The committee has one runner for each slot and looks it up first, so the runner's own 46 and 47 are never reached.
        if bundle.slot != self.duty.slot {
            return Err(RefusalCode::NoRunnerForSlot.into());
        }
        if bundle.msg_type != PartialSignatureType::PostConsensus {
            return Err(Refusal::WrongPhase);
        }
        if !self.begun || self.is_finished() {
            return Err(RefusalCode::NoRunningDuty.into());
        }
        let Some(decision) = &self.decision else { return Err(RefusalCode::NoDecidedValue.into()) };
        // Only a restored duty can have a decided value without these two.
        if !self.consensus.is_started() {
            return Err(RefusalCode::NoRunningConsensusInstance.into());
        }
        if !self.consensus.is_decided() {
            return Err(RefusalCode::ConsensusInstanceNotDecided.into());
        }
        if !self.setup.committee.contains(signer) {
            return Err(Refusal::ForeignSigner);
        }
        let mut quorate = self.post.count(signer, &bundle.messages, &self.setup.keys, out);
        quorate.retain(|id| decision.expected.contains_key(id));
        self.recombine(quorate, out);
        Ok(())
    }

    fn recombine(&mut self, ids: Vec<SignatureId>, out: &mut Vec<Effect>) {
        if ids.is_empty() {
            return;
        }
        if !self.saw_post_quorum {
            self.saw_post_quorum = true;
            out.push(Effect::Reached(Milestone::Quorum(Stage::Post)));
        }
        out.push(Effect::Recombine { stage: Stage::Post, tasks: self.post.tasks(ids) });
    }

    /// Whole signatures go to the beacon nodes; bad parts are dropped, and what is still a quorum is tried again.
    ///
    /// # Errors
    /// 32 if any did not verify, whatever became of the others.
    pub(super) fn on_recombined(
        &mut self,
        results: Vec<Recombined>,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let SortedResults { whole, failed, retry } = self.post.sort(results, out);
        failed.iter().for_each(|id| self.mark_invalid(*id));
        let objects = whole.into_iter().filter_map(|(id, signature)| self.take_for_submission(id, signature));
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
        self.recombine(retry, out);
        if failed.is_empty() { Ok(()) } else { Err(RefusalCode::ReconstructSignature.into()) }
    }

    /// The object with its whole signature, once.
    fn take_for_submission(
        &mut self,
        id: SignatureId,
        signature: types::SignatureBytes,
    ) -> Option<SignedObject> {
        let decision = self.decision.as_ref()?;
        let duty = self.duty.validator_duties.get(*decision.expected.get(&id)?)?.clone();
        let object = self.signing_object(&duty, &decision.vote);
        let open = self.pending.get_mut(&super::duty_key(&duty))?;
        if open.submitting {
            return None;
        }
        open.submitting = true;
        Some(SignedObject { duty, object, signature })
    }

    fn mark_invalid(&mut self, id: SignatureId) {
        let place = self.decision.as_ref().and_then(|d| d.expected.get(&id).copied());
        if let Some(entry) = place.and_then(|place| self.duty.validator_duties.get(place))
            && let Some(open) = self.pending.get_mut(&super::duty_key(entry))
        {
            open.saw_invalid = true;
        }
    }
}
