//! The QBFT consensus of one duty: a QBFT controller, and the rules for when it may start and send messages.
//!
//! * Consensus starts once, when our input value is available and the start is recorded on disk. Some duties
//!   can also join without an input value when other operators have started
//!   ([`Consensus::join_without_value`]).
//! * A node that may have sent QBFT messages in this slot before a restart sends none, but still processes
//!   those of other operators. It still sends its partial signatures.
//! * As in ssv-spec, messages before the start are refused with [`RefusalCode::FutureMessage`], and messages
//!   after the decision with [`RefusalCode::SkipConsensusMessageAsConsensusHasFinished`].
//!
//! # Deviation
//! A decided message for this slot may arrive before our QBFT instance has started. We accept it if the
//! runner is ready to run its value check (`can_check_value`), and buffer it otherwise. ssv-spec accepts it
//! at once, after which its runner can neither start the instance nor sign the decided value.

use std::sync::Arc;

use qbft::{Controller, ProcessingMessage, Value, ValueCheck};
use types::{QbftMessage, QbftMessageType, RefusalCode, Round, SignedSsvMessage, Slot};

use crate::refusal::{Refusal, Result};
use crate::step::{Effect, Milestone};

/// One output of a QBFT step: an effect to perform, or a decision for the runner to handle.
#[derive(Debug)]
enum QbftOutput {
    /// An effect to pass on to the runner's caller.
    Effect(Effect),
    /// QBFT decided a value. The decision's height may differ from this duty's slot.
    Decided(Box<QbftDecision>),
}

/// A QBFT decision: its height, its round, and the decided message that holds the value.
#[derive(Debug)]
pub(crate) struct QbftDecision {
    pub height: Slot,
    pub round: Round,
    pub message: SignedSsvMessage,
}

/// The effects and decisions that QBFT produced for one input. The runner must handle them even if QBFT
/// refused the input.
#[derive(Debug, Default)]
pub(crate) struct ConsensusStep {
    /// QBFT's effects and decisions, in the order in which the runner must handle them.
    outputs: Vec<QbftOutput>,
    refusal: Option<Refusal>,
}

impl ConsensusStep {
    /// Applies the outputs of a QBFT step in order: appends each effect to `out`, and calls `on_decided` for
    /// each decision.
    ///
    /// # Errors
    /// Returns QBFT's refusal of the input if there is one, otherwise the first error of `on_decided`.
    pub(crate) fn apply_outputs(
        self,
        out: &mut Vec<Effect>,
        mut on_decided: impl FnMut(&QbftDecision, &mut Vec<Effect>) -> Result<()>,
    ) -> Result<()> {
        let mut refusal = self.refusal;
        for output in self.outputs {
            match output {
                QbftOutput::Effect(effect) => out.push(effect),
                QbftOutput::Decided(decided) => refusal = refusal.or(on_decided(&decided, out).err()),
            }
        }
        refusal.map_or(Ok(()), Err)
    }
}

/// The QBFT controller of one duty, and whether its instance has started or decided.
#[derive(Debug)]
pub(crate) struct Consensus {
    controller: Controller,
    slot: Slot,
    permitted: Option<bool>,
    started: bool,
    /// Whether QBFT has decided for the duty's slot, even on a value that we refuse to sign.
    decided: bool,
    saw_proposal: bool,
}

/// Decodes a QBFT message and applies the checks that need no state.
pub(crate) fn decode(message: &SignedSsvMessage) -> Result<ProcessingMessage> {
    let message = ProcessingMessage::new(message.clone()).map_err(|_| Refusal::Undecodable)?;
    message.qbft_message().validate()?;
    Ok(message)
}

/// Wraps encoded bytes as a QBFT value. Fails if they are too large for the `full_data` field of an SSV
/// message.
pub(crate) fn value_from_bytes(bytes: Vec<u8>) -> Result<Value> {
    Ok(Value::new(bytes).map_err(|_| qbft::Refusal::TooLarge)?)
}

impl Consensus {
    /// Creates the consensus state of a duty at `slot`, whose QBFT instance has not started yet.
    pub(crate) const fn new(controller: Controller, slot: Slot) -> Self {
        Self { controller, slot, permitted: None, started: false, decided: false, saw_proposal: false }
    }

    /// Restores the consensus state of a duty in progress. `running` says whether this node started the
    /// instance.
    #[cfg(feature = "restore")]
    pub(crate) fn restore(controller: Controller, slot: Slot, running: bool) -> Self {
        let decided = controller.instance(slot).is_some_and(|instance| instance.state().decided);
        Self { permitted: Some(true), started: running, decided, ..Self::new(controller, slot) }
    }

    /// Returns the duty's QBFT controller.
    pub(crate) const fn controller(&self) -> &Controller {
        &self.controller
    }

    /// Returns the QBFT controller, so that a later duty can reuse it.
    #[cfg(feature = "restore")]
    pub(crate) fn into_controller(self) -> Controller {
        self.controller
    }

    /// Returns `true` if the QBFT controller's height has reached or passed the duty's slot, in which case
    /// the duty must not begin (ssv-spec `ssv/runner.go` `ShouldProcessDuty`). Height 0 does not count,
    /// because it is also the height of a controller that has not run any instance.
    pub(crate) fn has_reached_duty_slot(&self) -> bool {
        let height = self.controller.height();
        height >= self.slot && height != Slot(0)
    }

    /// Allows QBFT to start, once the caller has recorded on disk that we take part in this instance.
    /// `may_send` is `false` if we may already have sent QBFT messages for this duty before a restart. In
    /// that case we only follow the instance and send nothing, since a new vote could contradict an earlier
    /// one.
    pub(crate) const fn on_start_persisted(&mut self, may_send: bool) {
        self.permitted = Some(may_send);
    }

    /// Returns `true` if we may start the QBFT instance: our participation in it is recorded on disk, and it
    /// has neither started nor decided yet.
    pub(crate) const fn may_start(&self) -> bool {
        self.permitted.is_some() && !self.started && !self.decided
    }

    /// Returns `true` if this node has started or joined the duty's QBFT instance.
    pub(crate) const fn is_started(&self) -> bool {
        self.started
    }

    /// Returns `true` if QBFT has decided a value for the duty's slot.
    pub(crate) const fn is_decided(&self) -> bool {
        self.decided
    }

    /// Returns `true` if our QBFT controller has accepted a leader's proposal in any round.
    pub(crate) const fn saw_proposal(&self) -> bool {
        self.saw_proposal
    }

    /// Starts the QBFT instance with our input value.
    pub(crate) fn start(&mut self, value: Value, check: Arc<dyn ValueCheck>) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Start { height: self.slot, value, check });
        self.started = step.refusal.is_none();
        self.convert_qbft_step(step)
    }

    /// Starts our QBFT instance without an input value, so that we can vote on other operators' proposals.
    pub(crate) fn join_without_value(&mut self, check: Arc<dyn ValueCheck>) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Join { height: self.slot, check });
        self.started = step.refusal.is_none();
        self.convert_qbft_step(step)
    }

    /// Returns `true` if QBFT would accept this proposal if we joined the instance now. Changes no state.
    pub(crate) fn would_accept_proposal(
        &self,
        proposal: &SignedSsvMessage,
        check: Arc<dyn ValueCheck>,
    ) -> bool {
        let mut trial = self.controller.clone();
        let begun = trial.step(qbft::Input::Join { height: self.slot, check });
        begun.refusal.is_none() && trial.step(qbft::Input::Message(proposal.clone())).refusal.is_none()
    }

    /// Replaces our QBFT input value, which we propose when we lead a round. Used when our beacon node
    /// answers after the instance has started.
    pub(crate) fn replace_value(&mut self, value: Value) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Value { height: self.slot, value });
        self.convert_qbft_step(step)
    }

    /// Passes a QBFT message to the controller.
    ///
    /// A message that arrives after the decision is refused here if `duty_is_running`. Otherwise it goes to
    /// the controller, which ignores a decided message and refuses any other. A message that arrives before
    /// our instance has started is refused, unless it is a decided message and `can_check_value` is set.
    pub(crate) fn on_message(
        &mut self,
        message: ProcessingMessage,
        duty_is_running: bool,
        can_check_value: bool,
    ) -> Result<ConsensusStep> {
        if self.decided && duty_is_running {
            return Err(RefusalCode::SkipConsensusMessageAsConsensusHasFinished.into());
        }
        let kind = message.kind();
        let round = message.round();
        let by_many = kind == QbftMessageType::Commit && message.signers().len() > 1;
        let unknown =
            message.qbft_message().height == self.slot && self.controller.instance(self.slot).is_none();
        if !self.started && unknown && !(by_many && can_check_value) {
            return Err(self.early_message_refusal_code(message.qbft_message()).into());
        }
        let leader = message.signers().first().copied();
        let step = self.controller.step(qbft::Input::Decoded(message));
        let accepted = step.refusal.is_none() && kind == QbftMessageType::Proposal;
        let mut result = self.convert_qbft_step(step);
        if accepted && let Some(leader) = leader {
            self.saw_proposal = true;
            let reached = Effect::Reached(Milestone::Proposal { round, leader });
            result.outputs.insert(0, QbftOutput::Effect(reached));
        }
        Ok(result)
    }

    /// Returns the error code for a QBFT message that arrives before our instance has started:
    /// `MessageIdentifierInvalid` if its identifier is wrong, as in the controller, otherwise
    /// `FutureMessage`.
    fn early_message_refusal_code(&self, message: &QbftMessage) -> RefusalCode {
        let has_our_id = message.identifier.as_slice() == self.controller.id().as_ref();
        if has_our_id { RefusalCode::FutureMessage } else { RefusalCode::MessageIdentifierInvalid }
    }

    /// Passes the expiry of a round timer to QBFT. Does nothing before the start or after the decision.
    pub(crate) fn on_timeout(&mut self, round: Round) -> ConsensusStep {
        if self.decided || !self.started {
            return ConsensusStep::default();
        }
        let step = self.controller.step(qbft::Input::Timeout { height: self.slot, round });
        self.convert_qbft_step(step)
    }

    /// Converts a step of the QBFT controller into effects and decisions for the duty runner. The decided
    /// message is published even if we refuse to sign the decided value, because operators who missed the
    /// commits need it to learn the decision.
    fn convert_qbft_step(&mut self, step: qbft::Step) -> ConsensusStep {
        let may_send = self.permitted == Some(true);
        let mut result = ConsensusStep { outputs: Vec::new(), refusal: step.refusal.map(Refusal::from) };
        for effect in step.effects {
            match effect {
                qbft::Effect::ArmTimer { round, .. } => {
                    result.outputs.push(QbftOutput::Effect(Effect::ArmTimer { round }));
                }
                qbft::Effect::Broadcast(message) if may_send => {
                    result.outputs.push(QbftOutput::Effect(Effect::Broadcast(message)));
                }
                qbft::Effect::PublishDecided(message) if may_send => {
                    result.outputs.push(QbftOutput::Effect(Effect::PublishDecided(message)));
                }
                qbft::Effect::Broadcast(_) | qbft::Effect::PublishDecided(_) => {}
                qbft::Effect::Decided(message) => match decode(&message) {
                    Ok(opened) => {
                        let height = opened.qbft_message().height;
                        self.decided |= height == self.slot;
                        let decided = QbftDecision { height, round: opened.round(), message };
                        result.outputs.push(QbftOutput::Decided(Box::new(decided)));
                    }
                    Err(refusal) => result.refusal = result.refusal.or(Some(refusal)),
                },
            }
        }
        result
    }
}
