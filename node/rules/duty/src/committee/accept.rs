//! How the committee duty handles QBFT messages, partial signatures and the decided beacon vote.

use qbft::ProcessingMessage;
use types::failure::FailureReason;
use types::{MessageId, OperatorId, PartialSignatureMessages, PartialSignatureType, RefusalCode, Slot};

use super::CommitteeRunner;
use crate::acceptance::ConsensusRunner;
use crate::bundle;
use crate::consensus::QbftDecision;
use crate::refusal::{Refusal, Result};
use crate::step::{Effect, Milestone};
use crate::waiting::EarlyMessages;

impl ConsensusRunner for CommitteeRunner {
    /// Returns the SSV message id and the slot of this runner's duty.
    fn message_id_and_slot(&self) -> (MessageId, Slot) {
        (self.setup.message_id(), self.duty.slot)
    }

    /// Returns the buffer of messages that arrived too early, or `None` once the duty has ended.
    fn early_messages(&mut self) -> Option<&mut EarlyMessages> {
        (!self.is_finished()).then_some(&mut self.waiting)
    }

    /// Passes a QBFT message to the committee duty's QBFT controller, and handles the effects that it
    /// returns.
    fn on_qbft_message(&mut self, message: ProcessingMessage, out: &mut Vec<Effect>) -> Result<()> {
        // If a QBFT decided message (a quorum of commits) arrives before our own instance starts, it is
        // buffered. We cannot check the decided beacon vote until we have our beacon node's attestation data.
        let step = self.consensus.on_message(message, !self.is_finished(), false)?;
        self.apply_qbft_step(step, out)
    }

    /// Validates and stores an operator's post-consensus partial signatures, and requests recombination of
    /// the signatures that reach a quorum.
    fn on_partial_signatures(
        &mut self,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        if bundle.msg_type != PartialSignatureType::PostConsensus {
            return Err(Refusal::WrongPhase);
        }
        if !self.begun || self.is_finished() {
            return Err(RefusalCode::NoRunningDuty.into());
        }
        let Some(decision) = &self.decision else { return Err(RefusalCode::NoDecidedValue.into()) };
        // We have a decided value, so in a running node the QBFT instance has started and decided. The next
        // two checks can therefore fail only in tests, which restore a duty from an arbitrary snapshot.
        if !self.consensus.is_started() {
            return Err(RefusalCode::NoRunningConsensusInstance.into());
        }
        if !self.consensus.is_decided() {
            return Err(RefusalCode::ConsensusInstanceNotDecided.into());
        }
        bundle::validate_partials(bundle, signer, &self.setup.common.committee, self.duty.slot, None)?;
        let mut quorate = self.post.insert_partials(signer, bundle, out);
        quorate.retain(|id| decision.expected.contains_key(id));
        self.post.request_recombination(quorate, out);
        Ok(())
    }

    /// Handles a QBFT decision: runs our value check on the decided beacon vote and, if it passes, requests
    /// our partial signatures. The check is needed because the other operators can decide, without us, a vote
    /// that we must not sign. We do not store such a vote, so partial signatures for it are refused with
    /// [`RefusalCode::NoDecidedValue`], as in ssv-spec.
    fn on_decided(&mut self, decided: &QbftDecision, out: &mut Vec<Effect>) -> Result<()> {
        let vote = self.decode_beacon_vote(&decided.message.full_data)?;
        out.push(Effect::Reached(Milestone::Decided { round: decided.round }));
        if let Some(Err(refusal)) = self.check.as_ref().map(|check| check.check_vote(&vote)) {
            self.blocked_by = Some(FailureReason::DecidedValueRefused);
            return Err(qbft::Refusal::Value(refusal).into());
        }
        let request = self.store_decision(vote);
        self.blocked_by = None;
        out.push(Effect::SignCommitteeDuty(request));
        Ok(())
    }
}
