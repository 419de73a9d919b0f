//! How a [`Runner`] handles incoming messages, starts or joins QBFT, and handles the decided value.

use qbft::ProcessingMessage;
use types::failure::FailureReason;
use types::{
    MessageId, OperatorId, PartialSignatureMessages, PartialSignatureType, QbftMessageType, RefusalCode,
    Round, RunnerRole, Slot,
};

use super::{DutySpec, Runner, decided};
use crate::acceptance::ConsensusRunner;
use crate::consensus::{QbftDecision, value_from_bytes};
use crate::refusal::{Refusal, Result};
use crate::step::{Effect, Milestone};
use crate::waiting::EarlyMessages;

impl ConsensusRunner for Runner {
    /// Returns the SSV message id and the slot of this runner's duty.
    fn message_id_and_slot(&self) -> (MessageId, Slot) {
        (self.id, self.plan.slot())
    }

    /// Returns the buffer of messages that arrived too early, or `None` once the duty has ended.
    fn early_messages(&mut self) -> Option<&mut EarlyMessages> {
        (!self.has_ended()).then_some(&mut self.waiting)
    }

    /// Passes a QBFT message to the duty's QBFT controller. If the message proves that other operators have
    /// started QBFT and we have not, we first join the instance without an input value of our own.
    fn on_qbft_message(&mut self, message: ProcessingMessage, out: &mut Vec<Effect>) -> Result<()> {
        match self.plan {
            DutySpec::Registration(..) => {
                return Err(RefusalCode::ValidatorRegistrationNoConsensusPhase.into());
            }
            DutySpec::Exit(..) => return Err(RefusalCode::ValidatorExitNoConsensusPhase.into()),
            DutySpec::Proposal(_)
            | DutySpec::Aggregation(_)
            | DutySpec::Contribution(_)
            | DutySpec::AggregatorCommittee(_) => {}
        }
        // In a block proposal we may join QBFT before the RANDAO reveal is recombined: we need the reveal
        // only to fetch our own block, not to vote on the leader's. But if a recombined reveal has failed
        // verification, we do not join until we have a valid one, as in ssv-spec.
        let takes_part = self.fetch_started
            || (self.begun && self.plan.role() == RunnerRole::Proposer && !self.pre.saw_invalid);
        if takes_part && self.consensus.may_start() && self.proves_consensus_started(&message) {
            self.join_without_value(out)?;
        }
        let step = self.consensus.on_message(message, self.is_running(), self.begun)?;
        self.apply_qbft_step(step, out)
    }

    /// Passes an operator's partial signatures to the pre-consensus or post-consensus handler, by their type.
    fn on_partial_signatures(
        &mut self,
        signer: OperatorId,
        bundle: &PartialSignatureMessages,
        out: &mut Vec<Effect>,
    ) -> Result<()> {
        if bundle.msg_type == PartialSignatureType::PostConsensus {
            return self.on_post_consensus_partials(signer, bundle, out);
        }
        // Only an aggregator committee duty checks the partial signature type here. In a single-validator
        // duty, a message of the wrong type has unexpected signing roots, so the later check of the roots
        // refuses it.
        if self.is_aggregator_committee() && bundle.msg_type != self.plan.pre_consensus_type() {
            return Err(Refusal::WrongPhase);
        }
        self.on_pre_consensus_partials(signer, bundle, out)
    }

    /// Handles the decided value: runs our QBFT value check on it and, if it passes, requests our partial
    /// signatures. The other operators can decide, without our vote, a value that we must not sign. We
    /// discard such a value, and refuse their partial signatures for it with [`RefusalCode::NoDecidedValue`].
    fn on_decided(&mut self, decided: &QbftDecision, out: &mut Vec<Effect>) -> Result<()> {
        if !self.is_running() {
            return Ok(());
        }
        if decided.height != self.plan.slot() {
            return Err(RefusalCode::DecidedWrongInstance.into());
        }
        out.push(Effect::Reached(Milestone::Decided { round: decided.round }));
        let bytes = decided.message.full_data.as_slice();
        self.blocked_by = Some(FailureReason::DecidedValueRefused);
        // Follow the order of ssv-spec: decode the value, run the value check, then extract the messages to
        // sign.
        self.check_value_decodes(bytes)?;
        self.setup.value_check(&self.plan).check(bytes).map_err(qbft::Refusal::Value)?;
        let decision = decided::decode_decision(&self.plan, &self.setup, bytes)?;
        self.blocked_by = None;
        self.sign_decided_value(decision, out);
        Ok(())
    }
}

impl Runner {
    /// Joins the QBFT instance without an input value of our own.
    fn join_without_value(&mut self, out: &mut Vec<Effect>) -> Result<()> {
        let step = self.consensus.join_without_value(self.setup.value_check(&self.plan));
        self.fetching = true;
        self.blocked_by = None;
        self.apply_qbft_step(step, out)
    }

    /// Skips QBFT round 1 of a block proposal: moves to round 2 now, as if the timer of round 1 had expired.
    pub(super) fn skip_first_round(&mut self, out: &mut Vec<Effect>) -> Result<()> {
        if self.plan.role() != RunnerRole::Proposer {
            return Ok(());
        }
        if self.consensus.may_start() {
            self.join_without_value(out)?;
        }
        let step = self.consensus.on_timeout(Round::FIRST);
        self.apply_qbft_step(step, out)
    }

    /// Returns `true` if the message proves that other operators have started QBFT for this duty, so that we
    /// may join. The proof is either a valid proposal from a round's leader, or round changes from f + 1
    /// operators, of whom at least one is honest. Records the sender of each round change in order to count
    /// them.
    ///
    /// Joining starts our round timer. If any message sufficed, one faulty operator could make us join early,
    /// and our rounds would expire before those of the other operators.
    fn proves_consensus_started(&mut self, message: &ProcessingMessage) -> bool {
        let &[signer] = message.signers() else { return false };
        let committee = &self.setup.common.committee;
        if message.qbft_message().height != self.plan.slot() || !committee.contains(signer) {
            return false;
        }
        match message.kind() {
            QbftMessageType::Proposal => {
                self.consensus.would_accept_proposal(message.signed(), self.setup.value_check(&self.plan))
            }
            QbftMessageType::RoundChange => {
                self.round_change_senders.insert(signer);
                committee.has_partial_quorum(self.round_change_senders.len())
            }
            QbftMessageType::Prepare | QbftMessageType::Commit | QbftMessageType::Other(_) => false,
        }
    }

    /// Sets or replaces our input value in a QBFT instance that is already running.
    pub(super) fn replace_own_value(&mut self, value: Vec<u8>, out: &mut Vec<Effect>) -> Result<()> {
        let step = self.consensus.replace_value(value_from_bytes(value)?);
        self.apply_qbft_step(step, out)
    }

    /// Starts QBFT if it is ready: we have an input value, and our participation in the instance is recorded
    /// on disk. An aggregator committee duty also waits for its pending beacon node requests and selection
    /// proof recombinations, because they may add aggregates to the input value.
    pub(super) fn start_consensus_if_ready(&mut self, out: &mut Vec<Effect>) -> Result<()> {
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
        self.apply_qbft_step(step, out)
    }
}
