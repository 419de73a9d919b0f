//! The QBFT consensus of one duty: a QBFT controller, and the rules for when it may start and send messages.
//!
//! * Consensus starts once, when our input value is available and the start is recorded on disk. Some duties
//!   can also join without an input value when other operators have started ([`Consensus::join`]).
//! * A node that may have sent QBFT messages in this slot before a restart sends none, but still processes
//!   those of other operators. It still sends its partial signatures.
//! * As in ssv-spec, messages before the start are refused with [`RefusalCode::FutureMessage`], and messages
//!   after the decision with [`RefusalCode::SkipConsensusMessageAsConsensusHasFinished`].
//!
//! # Deviation
//! A decided message for this slot that arrives before our start is accepted if the duty can check its value
//! (`follow`), and is buffered otherwise. ssv-spec accepts it at once, and can then neither start nor sign.

use std::sync::Arc;

use qbft::{Controller, ProcessingMessage, Value, ValueCheck};
use types::{QbftMessage, QbftMessageType, RefusalCode, Round, SignedSsvMessage, Slot};

use crate::refusal::Refusal;
use crate::step::{Effect, Milestone};

/// One output of a QBFT step: an effect to perform, or a decision for the runner to handle.
#[derive(Debug)]
enum Output {
    /// An effect to pass on to the runner's caller.
    Effect(Effect),
    /// QBFT decided a value, possibly for another slot than the duty's.
    Decided(Box<Decided>),
}

/// A QBFT decision: its height, its round, and the decided message that holds the value.
#[derive(Debug)]
pub(crate) struct Decided {
    pub height: Slot,
    pub round: Round,
    pub message: SignedSsvMessage,
}

/// The result of one QBFT input. The outputs must be handled even if the input was refused.
#[derive(Debug, Default)]
pub(crate) struct ConsensusStep {
    /// Effects and decisions, in the order in which they must be handled.
    outputs: Vec<Output>,
    refusal: Option<Refusal>,
}

impl ConsensusStep {
    /// Appends the effects to `out`, and calls `on_decided` for each decision at its position among them.
    ///
    /// # Errors
    /// The refusal of the QBFT step if there is one, otherwise the first error of `on_decided`.
    pub(crate) fn apply(
        self,
        out: &mut Vec<Effect>,
        mut on_decided: impl FnMut(&Decided, &mut Vec<Effect>) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let mut refusal = self.refusal;
        for output in self.outputs {
            match output {
                Output::Effect(effect) => out.push(effect),
                Output::Decided(decided) => refusal = refusal.or(on_decided(&decided, out).err()),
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
pub(crate) fn decode(message: &SignedSsvMessage) -> Result<ProcessingMessage, Refusal> {
    let message = ProcessingMessage::new(message.clone()).map_err(|_| Refusal::Undecodable)?;
    message.qbft().validate()?;
    Ok(message)
}

/// Wraps encoded bytes as a QBFT value, or refuses them if they exceed the limit of a message's full data.
pub(crate) fn value_from_bytes(bytes: Vec<u8>) -> Result<Value, Refusal> {
    Ok(Value::new(bytes).map_err(|_| qbft::Refusal::TooLarge)?)
}

impl Consensus {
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

    pub(crate) const fn controller(&self) -> &Controller {
        &self.controller
    }

    #[cfg(feature = "restore")]
    pub(crate) fn into_controller(self) -> Controller {
        self.controller
    }

    /// Returns `true` if the QBFT controller has reached the duty's slot or a later one (ssv-spec
    /// `ssv/runner.go` `ShouldProcessDuty`). Height 0 means that the controller has not started or decided
    /// any instance.
    pub(crate) fn has_reached_duty_slot(&self) -> bool {
        let height = self.controller.height();
        height >= self.slot && height != Slot(0)
    }

    /// Notes that the start of consensus is recorded on disk, and whether this node may send QBFT messages.
    pub(crate) const fn on_start_recorded(&mut self, may_send: bool) {
        self.permitted = Some(may_send);
    }

    /// Returns `true` if the start of consensus is recorded on disk, and QBFT has neither started nor
    /// decided.
    pub(crate) const fn may_start(&self) -> bool {
        self.permitted.is_some() && !self.started && !self.decided
    }

    pub(crate) const fn is_started(&self) -> bool {
        self.started
    }

    pub(crate) const fn is_decided(&self) -> bool {
        self.decided
    }

    /// Returns `true` if a QBFT proposal has been accepted in any round.
    pub(crate) const fn saw_proposal(&self) -> bool {
        self.saw_proposal
    }

    /// Starts the QBFT instance with our input value.
    pub(crate) fn start(&mut self, value: Value, check: Arc<dyn ValueCheck>) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Start { height: self.slot, value, check });
        self.started = step.refusal.is_none();
        self.convert_qbft_step(step)
    }

    /// Starts the QBFT instance without an input value of our own.
    pub(crate) fn join(&mut self, check: Arc<dyn ValueCheck>) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Join { height: self.slot, check });
        self.started = step.refusal.is_none();
        self.convert_qbft_step(step)
    }

    /// Returns `true` if QBFT would accept this proposal if we joined the instance now. Changes no state.
    pub(crate) fn would_accept(&self, proposal: &SignedSsvMessage, check: Arc<dyn ValueCheck>) -> bool {
        let mut trial = self.controller.clone();
        let begun = trial.step(qbft::Input::Join { height: self.slot, check });
        begun.refusal.is_none() && trial.step(qbft::Input::Message(proposal.clone())).refusal.is_none()
    }

    /// Sets the value that we propose in future rounds, after joining without one or on getting a better one.
    pub(crate) fn replace_value(&mut self, value: Value) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Value { height: self.slot, value });
        self.convert_qbft_step(step)
    }

    /// Passes a QBFT message to the controller.
    ///
    /// While `duty_is_running`, messages after the decision are refused here. Afterwards the controller
    /// refuses them, and ignores decided messages. If `follow` is set, a decided message is accepted before
    /// our start.
    pub(crate) fn on_message(
        &mut self,
        message: ProcessingMessage,
        duty_is_running: bool,
        follow: bool,
    ) -> Result<ConsensusStep, Refusal> {
        if self.decided && duty_is_running {
            return Err(RefusalCode::SkipConsensusMessageAsConsensusHasFinished.into());
        }
        let (kind, round) = (message.kind(), message.round());
        let by_many = kind == QbftMessageType::Commit && message.signers().len() > 1;
        let unknown = message.qbft().height == self.slot && self.controller.instance(self.slot).is_none();
        if !self.started && unknown && !(by_many && follow) {
            return Err(self.refusal_before_start(message.qbft()).into());
        }
        let leader = message.signers().first().copied();
        let step = self.controller.step(qbft::Input::Decoded(message));
        let accepted = step.refusal.is_none() && kind == QbftMessageType::Proposal;
        let mut result = self.convert_qbft_step(step);
        if accepted && let Some(leader) = leader {
            self.saw_proposal = true;
            result.outputs.insert(0, Output::Effect(Effect::Reached(Milestone::Proposal { round, leader })));
        }
        Ok(result)
    }

    /// Returns the refusal for a QBFT message that arrives before our start. As in the controller, a wrong
    /// identifier takes precedence.
    fn refusal_before_start(&self, inner: &QbftMessage) -> RefusalCode {
        if inner.identifier.as_slice() == self.controller.id().as_ref() {
            RefusalCode::FutureMessage
        } else {
            RefusalCode::MessageIdentifierInvalid
        }
    }

    pub(crate) fn on_timeout(&mut self, round: Round) -> ConsensusStep {
        if self.decided || !self.started {
            return ConsensusStep::default();
        }
        let step = self.controller.step(qbft::Input::Timeout { height: self.slot, round });
        self.convert_qbft_step(step)
    }

    /// Converts the effects of a QBFT step to those of the duty. A decided message is published even if we
    /// refuse to sign its value, because other operators may have missed the commits.
    fn convert_qbft_step(&mut self, step: qbft::Step) -> ConsensusStep {
        let may_send = self.permitted == Some(true);
        let mut result = ConsensusStep { outputs: Vec::new(), refusal: step.refusal.map(Refusal::from) };
        for effect in step.effects {
            match effect {
                qbft::Effect::ArmTimer { round, .. } => {
                    result.outputs.push(Output::Effect(Effect::ArmTimer { round }));
                }
                qbft::Effect::Broadcast(message) if may_send => {
                    result.outputs.push(Output::Effect(Effect::Broadcast(message)));
                }
                qbft::Effect::PublishDecided(message) if may_send => {
                    result.outputs.push(Output::Effect(Effect::PublishDecided(message)));
                }
                qbft::Effect::Broadcast(_) | qbft::Effect::PublishDecided(_) => {}
                qbft::Effect::Decided(message) => match decode(&message) {
                    Ok(opened) => {
                        let height = opened.qbft().height;
                        self.decided |= height == self.slot;
                        let decided = Decided { height, round: opened.round(), message };
                        result.outputs.push(Output::Decided(Box::new(decided)));
                    }
                    Err(refusal) => result.refusal = result.refusal.or(Some(refusal)),
                },
            }
        }
        result
    }
}
