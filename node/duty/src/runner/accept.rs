//! The rules of a message before it goes to consensus or to partial signatures, and what consensus wants.

use qbft::{ProcessingMessage, Value};
use types::{
    MsgType, PartialSignatureType, QbftMessageType, RefusalCode, Round, RunnerRole, SignedSsvMessage,
};

use super::{Runner, decided};
use crate::bundle;
use crate::consensus::{self, ConsensusStep, Decided};
use crate::reason::FailureReason;
use crate::refusal::Refusal;
use crate::step::{Effect, Milestone};

impl Runner {
    pub(super) fn on_message(
        &mut self,
        message: SignedSsvMessage,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let result = self.accept(&message, out);
        if let Err(refusal) = &result
            && !self.has_ended()
        {
            self.waiting.keep_if_early(message, refusal, self.begun);
        }
        result
    }

    /// Offers what waits as long as that moves something.
    pub(super) fn offer_waiting(&mut self, out: &mut Vec<Effect>) {
        let mut moved = true;
        while moved && !self.waiting.is_empty() && !self.has_ended() {
            moved = false;
            for message in self.waiting.take() {
                moved |= self.on_message(message, out).is_ok();
            }
        }
    }

    fn accept(&mut self, message: &SignedSsvMessage, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        message.validate()?;
        self.is_addressed(message)?;
        if message.ssv_message.data.is_empty() {
            return Err(Refusal::Empty);
        }
        match message.ssv_message.msg_type {
            MsgType::Consensus => self.on_consensus(message, out),
            MsgType::PartialSignature => self.on_partial_signatures(message, out),
            MsgType::Dkg | MsgType::Other(_) => Err(Refusal::UnknownType),
        }
    }

    /// A committee looks at its id first and then at the role (28, 85), a validator the other way round.
    fn is_addressed(&self, message: &SignedSsvMessage) -> Result<(), Refusal> {
        let id = message.ssv_message.msg_id;
        let right_role = id.role() == self.plan.role();
        match self.plan.validator() {
            None if id.committee_id() != self.setup.committee_id => {
                Err(RefusalCode::MessageIdCommitteeIdMismatch.into())
            }
            None if !right_role => Err(RefusalCode::CommitteeWrongRole.into()),
            Some(_) if !right_role => Err(Refusal::WrongRole),
            Some(duty) if id.validator_key() != duty.public_key => Err(Refusal::ForeignValidator),
            None | Some(_) => Ok(()),
        }
    }

    fn on_partial_signatures(
        &mut self,
        message: &SignedSsvMessage,
        out: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let (signer, bundle) = bundle::open(message)?;
        let post = bundle.msg_type == PartialSignatureType::PostConsensus;
        if self.is_aggregator_committee() {
            // The committee has one runner for each slot and looks it up first: 46 and 47 are never reached.
            if bundle.slot != self.plan.slot() {
                return Err(RefusalCode::NoRunnerForSlot.into());
            }
            if !post && bundle.msg_type != self.plan.pre_type() {
                return Err(Refusal::WrongPhase);
            }
        }
        // One validator's bundle before consensus is not judged by its type: another one's roots differ.
        if post {
            self.on_post_consensus_bundle(signer, &bundle, out)
        } else {
            self.on_pre_consensus_bundle(signer, &bundle, out)
        }
    }

    fn on_consensus(&mut self, message: &SignedSsvMessage, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let message = consensus::open(message)?;
        match self.plan.role() {
            RunnerRole::ValidatorRegistration => {
                return Err(RefusalCode::ValidatorRegistrationNoConsensusPhase.into());
            }
            RunnerRole::VoluntaryExit => return Err(RefusalCode::ValidatorExitNoConsensusPhase.into()),
            RunnerRole::AggregatorCommittee if message.qbft().height != self.plan.slot() => {
                return Err(RefusalCode::NoRunnerForSlot.into());
            }
            RunnerRole::Committee
            | RunnerRole::Aggregator
            | RunnerRole::Proposer
            | RunnerRole::SyncCommitteeContribution
            | RunnerRole::AggregatorCommittee
            | RunnerRole::PayloadAttester
            | RunnerRole::ProposerPreferences
            | RunnerRole::Other(_) => {}
        }
        // A block needs the RANDAO reveal only where it is built. After a quorum that did not verify, the reference waits for one that does.
        let takes_part =
            self.asked || (self.begun && self.plan.role() == RunnerRole::Proposer && !self.pre.saw_invalid);
        if takes_part && self.consensus.may_start() && self.proves_consensus_started(&message) {
            self.join(out)?;
        }
        let step = self.consensus.on_message(message, self.is_running(), self.begun)?;
        self.apply(step, out)
    }

    /// Takes part without an own value.
    fn join(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let step = self.consensus.join(self.setup.value_check(&self.plan));
        (self.fetching, self.blocked_by) = (true, None);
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
        let committee = &self.setup.committee;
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
        let value = Value::new(value).map_err(|_| qbft::Refusal::TooLarge)?;
        let step = self.consensus.replace_value(value);
        self.apply(step, out)
    }

    /// Consensus starts when the own value is there and the start is on disk. A committee's value may still grow.
    pub(super) fn start_if_ready(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        if self.is_aggregator_committee() && (self.pending_fetches > 0 || self.pre.recombining > 0) {
            return Ok(());
        }
        let (Some(value), true) = (&self.own_value, self.consensus.may_start()) else { return Ok(()) };
        let value = Value::new(value.clone()).map_err(|_| qbft::Refusal::TooLarge)?;
        let check = self.setup.value_check(&self.plan);
        let acceptable = check.check(&value).is_ok();
        let step = self.consensus.start(value, check);
        self.own_value = None;
        self.blocked_by = (!acceptable).then_some(FailureReason::OwnValueRefused);
        self.apply(step, out)
    }

    pub(super) fn apply(&mut self, step: ConsensusStep, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        step.apply(out, |decided, out| self.on_decided(decided, out))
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
