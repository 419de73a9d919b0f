//! The rules of a message before it goes to consensus or to partial signatures, and what consensus wants.

use qbft::ProcessingMessage;
use types::{
    MessageId, OperatorId, PartialSignatureMessages, PartialSignatureType, QbftMessageType, RefusalCode,
    Round, RunnerRole, Slot,
};

use super::{Plan, Runner, decided};
use crate::acceptance::ConsensusRunner;
use crate::consensus::{Decided, value_from_bytes};
use crate::reason::FailureReason;
use crate::refusal::Refusal;
use crate::step::{Effect, Milestone};
use crate::waiting::EarlyMessages;

impl ConsensusRunner for Runner {
    fn message_id_and_slot(&self) -> (MessageId, Slot) {
        (self.id, self.plan.slot())
    }

    fn early_messages(&mut self) -> Option<&mut EarlyMessages> {
        (!self.has_ended()).then_some(&mut self.waiting)
    }

    fn on_consensus(&mut self, message: ProcessingMessage, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        match self.plan {
            Plan::Registration(..) => return Err(RefusalCode::ValidatorRegistrationNoConsensusPhase.into()),
            Plan::Exit(..) => return Err(RefusalCode::ValidatorExitNoConsensusPhase.into()),
            Plan::Proposal(_)
            | Plan::Aggregation(_)
            | Plan::Contribution(_)
            | Plan::AggregatorCommittee(_) => {}
        }
        // A block needs the RANDAO reveal only where it is built. After a quorum that did not verify, the reference waits for one that does.
        let takes_part = self.fetch_started
            || (self.begun && self.plan.role() == RunnerRole::Proposer && !self.pre.saw_invalid);
        if takes_part && self.consensus.may_start() && self.proves_consensus_started(&message) {
            self.join(out)?;
        }
        let step = self.consensus.on_message(message, self.is_running(), self.begun)?;
        self.apply(step, out)
    }

    fn on_partial_signatures(
        &mut self,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if bundle.msg_type == PartialSignatureType::PostConsensus {
            return self.on_post_consensus_bundle(signer, bundle, out);
        }
        // A single-validator duty does not check the type: a bundle of another type has other signing roots.
        if self.is_aggregator_committee() && bundle.msg_type != self.plan.pre_type() {
            return Err(Refusal::WrongPhase);
        }
        self.on_pre_consensus_bundle(signer, bundle, out)
    }

    /// The decided value is judged once more: a quorum may have decided what this operator must not sign. Such a decision is
    /// not kept, so partial signatures of it are refused with 43.
    fn on_decided(&mut self, decided: &Decided, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        if !self.is_running() {
            return Ok(());
        }
        if decided.height != self.plan.slot() {
            return Err(RefusalCode::DecidedWrongInstance.into());
        }
        out.push(Effect::Reached(Milestone::Decided { round: decided.round }));
        let bytes = decided.message.full_data.as_slice();
        self.blocked_by = Some(FailureReason::DecidedValueRefused);
        // In the order of the reference: it decodes as the role's type, it passes the check, its objects can be made.
        self.check_decodes(bytes)?;
        self.setup.value_check(&self.plan).check(bytes).map_err(qbft::Refusal::Value)?;
        let decision = decided::read(&self.plan, &self.setup, bytes)?;
        self.blocked_by = None;
        self.sign_decided(decision, out);
        Ok(())
    }
}

impl Runner {
    /// Takes part without an own value.
    fn join(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let step = self.consensus.join(self.setup.value_check(&self.plan));
        self.fetching = true;
        self.blocked_by = None;
        self.apply(step, out)
    }

    /// To consensus this is a first round's timer that runs out early.
    pub(super) fn skip_first_round(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        if self.plan.role() != RunnerRole::Proposer {
            return Ok(());
        }
        if self.consensus.may_start() {
            self.join(out)?;
        }
        let step = self.consensus.on_timeout(Round::FIRST);
        self.apply(step, out)
    }

    /// Whether others are at consensus for certain: the leader of a round proposes what can be accepted, which after the first round a quorum has asked
    /// for, or f + 1 operators, one of whom is honest, have seen a round pass. Less must not start our timer.
    fn proves_consensus_started(&mut self, message: &ProcessingMessage) -> bool {
        let &[signer] = message.signers() else { return false };
        let committee = &self.setup.common.committee;
        if message.qbft().height != self.plan.slot() || !committee.contains(signer) {
            return false;
        }
        match message.kind() {
            QbftMessageType::Proposal => {
                self.consensus.would_accept(message.signed(), self.setup.value_check(&self.plan))
            }
            QbftMessageType::RoundChange => {
                self.round_change_senders.insert(signer);
                committee.has_partial_quorum(self.round_change_senders.len())
            }
            QbftMessageType::Prepare | QbftMessageType::Commit | QbftMessageType::Other(_) => false,
        }
    }

    /// Into a consensus that was joined without an own value.
    pub(super) fn replace_own_value(&mut self, value: Vec<u8>, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let step = self.consensus.replace_value(value_from_bytes(value)?);
        self.apply(step, out)
    }

    /// Consensus starts when the own value is there and the start is on disk. A committee's value may still grow.
    pub(super) fn start_if_ready(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        if self.is_aggregator_committee() && (self.pending_fetches > 0 || self.pre.recombining > 0) {
            return Ok(());
        }
        let (Some(value), true) = (&self.own_value, self.consensus.may_start()) else { return Ok(()) };
        let value = value_from_bytes(value.clone())?;
        let check = self.setup.value_check(&self.plan);
        let acceptable = check.check(&value).is_ok();
        let step = self.consensus.start(value, check);
        self.own_value = None;
        self.blocked_by = (!acceptable).then_some(FailureReason::OwnValueRefused);
        self.apply(step, out)
    }
}
