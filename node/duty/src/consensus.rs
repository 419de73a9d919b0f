//! The consensus of one duty: a QBFT controller, with what the duty owes the rest of the node around it.
//!
//! * It starts once, when the own value is there and the start is on disk; or, for duties that can do so, without an own value when the
//!   others are at it ([`Consensus::join`]).
//! * A node that may have sent consensus messages in this slot before a restart sends none, and still processes those of others. Its
//!   partial signatures are not affected.
//! * What comes before the start, and what comes after the decision, is refused with the reference's numbers (2, 22).
//!
//! # Deviation
//! A decided message for this slot that comes before the own start is followed if the duty can judge it (`follow`), and waits
//! otherwise. The reference takes it over at once and can then neither start nor sign.

use std::sync::Arc;

use qbft::{Controller, ProcessingMessage, Value, ValueCheck};
use types::{QbftMessage, QbftMessageType, RefusalCode, Round, SignedSsvMessage, Slot};

use crate::refusal::Refusal;
use crate::step::{Effect, Milestone};

/// One result of a step of consensus.
#[derive(Debug)]
enum Output {
    /// Something to do.
    Effect(Effect),
    /// A decision; not necessarily of the duty's own slot.
    Decided(Box<Decided>),
}

/// A decision.
#[derive(Debug)]
pub(crate) struct Decided {
    pub height: Slot,
    pub round: Round,
    pub message: SignedSsvMessage,
}

/// What one input led to; both parts count.
#[derive(Debug, Default)]
pub(crate) struct ConsensusStep {
    /// In the order in which they must happen.
    outputs: Vec<Output>,
    refusal: Option<Refusal>,
}

impl ConsensusStep {
    /// Appends the effects to `out`, with those that `on_decided` makes of a decision in its place.
    ///
    /// # Errors
    /// The refusal of consensus, or else the first of `on_decided`.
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

/// The consensus of one duty.
#[derive(Debug)]
pub(crate) struct Consensus {
    controller: Controller,
    slot: Slot,
    permitted: Option<bool>,
    started: bool,
    /// Over, also if this operator does not sign what was decided.
    decided: bool,
    saw_proposal: bool,
}

/// Opens a message of consensus by the rules that need no state.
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

    /// In the midst of a duty: `running` if it was started here.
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

    /// Whether the controller has seen this slot or a later one (ssv-spec `ssv/runner.go` `ShouldProcessDuty`). Height 0 is that of a
    /// controller which has seen nothing.
    pub(crate) fn has_passed(&self) -> bool {
        let height = self.controller.height();
        height >= self.slot && height != Slot(0)
    }

    /// The start is on disk; whether the node may speak.
    pub(crate) const fn permit(&mut self, may_send: bool) {
        self.permitted = Some(may_send);
    }

    /// Whether an own value would start it.
    pub(crate) const fn may_start(&self) -> bool {
        self.permitted.is_some() && !self.started && !self.decided
    }

    pub(crate) const fn is_started(&self) -> bool {
        self.started
    }

    pub(crate) const fn is_decided(&self) -> bool {
        self.decided
    }

    pub(crate) const fn saw_proposal(&self) -> bool {
        self.saw_proposal
    }

    pub(crate) fn start(&mut self, value: Value, check: Arc<dyn ValueCheck>) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Start { height: self.slot, value, check });
        self.started = step.refusal.is_none();
        self.translate(step)
    }

    /// Starts without an own value.
    pub(crate) fn join(&mut self, check: Arc<dyn ValueCheck>) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Join { height: self.slot, check });
        self.started = step.refusal.is_none();
        self.translate(step)
    }

    /// Whether this proposal would be accepted if consensus were joined now. Nothing changes.
    pub(crate) fn would_accept(&self, proposal: &SignedSsvMessage, check: Arc<dyn ValueCheck>) -> bool {
        let mut trial = self.controller.clone();
        let begun = trial.step(qbft::Input::Join { height: self.slot, check });
        begun.refusal.is_none() && trial.step(qbft::Input::Message(proposal.clone())).refusal.is_none()
    }

    /// The own value after a start without one, or a better one, for proposals to come.
    pub(crate) fn replace_value(&mut self, value: Value) -> ConsensusStep {
        let step = self.controller.step(qbft::Input::Value { height: self.slot, value });
        self.translate(step)
    }

    /// `duty_is_running`: the duty has not ended. After that it is the controller that refuses (21), and a decided message is
    /// ignored. `follow`: the duty can do with a decision that it had no part in.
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
        let mut result = self.translate(step);
        if accepted && let Some(leader) = leader {
            self.saw_proposal = true;
            result.outputs.insert(0, Output::Effect(Effect::Reached(Milestone::Proposal { round, leader })));
        }
        Ok(result)
    }

    /// The controller looks at the identifier first (31).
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
        self.translate(step)
    }

    /// A decided value that this operator does not sign is still published: others may have missed the commits.
    fn translate(&mut self, step: qbft::Step) -> ConsensusStep {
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
