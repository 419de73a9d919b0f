//! The QBFT controller: the instances of one duty runner, by height (ssv-spec `qbft/controller.go`).
//!
//! The controller keeps at most [`Config::capacity`] instances. Beyond that, it evicts the instance with the
//! lowest height.
//!
//! Messages are not buffered. The caller must retry those that arrive too early: see the [crate](crate)
//! documentation.

use std::sync::Arc;

use types::{MessageId, QbftMessageType, RefusalCode, Round, Slot};

use crate::config::Config;
use crate::{Effect, Input, Instance, InstanceInput, ProcessingMessage, Refusal, Step, Value, ValueCheck};

/// The QBFT controller of one duty runner. It routes each input to the QBFT instance of its height (slot),
/// and processes decided messages from other operators.
#[derive(Debug, Clone)]
pub struct Controller {
    config: Arc<Config>,
    id: MessageId,
    height: Slot,
    instances: Vec<Instance>,
}

impl Controller {
    /// Creates a controller without any instance.
    #[must_use]
    pub fn new(config: Config, id: MessageId) -> Self {
        Self::restore(Arc::new(config), id, Slot(0), Vec::new())
    }

    /// Rebuilds a controller from its current height and its instances. `instances` must be sorted by
    /// descending height.
    #[must_use]
    pub fn restore(config: Arc<Config>, id: MessageId, height: Slot, instances: Vec<Instance>) -> Self {
        Self { config, id, height, instances }
    }

    /// Returns the message id that every QBFT message for this controller must have.
    #[must_use]
    pub fn id(&self) -> MessageId {
        self.id
    }

    /// Returns the highest height (slot) at which a QBFT instance has started or decided, or 0 if there is
    /// none.
    #[must_use]
    pub fn height(&self) -> Slot {
        self.height
    }

    /// Returns the stored instances, sorted by descending height.
    #[must_use]
    pub fn instances(&self) -> &[Instance] {
        &self.instances
    }

    /// Returns the instance of a height, if it is still stored.
    #[must_use]
    pub fn instance(&self, height: Slot) -> Option<&Instance> {
        self.instances.iter().find(|instance| instance.state.height == height)
    }

    /// Advances the QBFT controller by one input (a start, a value, a message or a timeout). The caller must
    /// perform the returned effects in order, even if the input was refused.
    pub fn step(&mut self, input: Input) -> Step {
        match input {
            Input::Start { height, value, check } => self.start_with_value(height, value, check),
            Input::Join { height, check } => self.start_instance(height, check, InstanceInput::Join),
            Input::Value { height, value } => self.replace_value(height, value),
            Input::Message(signed) => match ProcessingMessage::new(signed) {
                Ok(message) => self.on_message(message),
                Err(refusal) => Step::refused(refusal),
            },
            Input::Decoded(message) => self.on_message(message),
            Input::Timeout { height, round } => self.on_timeout(height, round),
        }
    }

    /// Starts the QBFT instance of `height`, if `value` (the value that we would propose) passes the value
    /// check.
    fn start_with_value(&mut self, height: Slot, value: Value, check: Arc<dyn ValueCheck>) -> Step {
        if let Err(refusal) = check.check(&value) {
            return Step::refused(refusal.into());
        }
        self.start_instance(height, check, InstanceInput::Start { value })
    }

    /// Creates and starts the instance of a new height, and stops all other instances.
    fn start_instance(&mut self, height: Slot, check: Arc<dyn ValueCheck>, input: InstanceInput) -> Step {
        if height < self.height {
            return Step::refused(RefusalCode::StartInstance.into());
        }
        if self.instance(height).is_some() {
            return Step::refused(RefusalCode::InstanceAlreadyRunning.into());
        }
        self.height = height;
        let mut instance = Instance::new(Arc::clone(&self.config), self.id, height, check);
        let step = instance.step(input);
        self.instances.iter_mut().for_each(Instance::stop);
        self.insert_instance(instance);
        step
    }

    /// Replaces the value that this node would propose at `height`. Refused if this node has not started that
    /// instance, or if the value fails the value check.
    fn replace_value(&mut self, height: Slot, value: Value) -> Step {
        let Some(instance) = self.instance_mut(height).filter(|instance| instance.has_started()) else {
            return Step::refused(Refusal::NoInstance);
        };
        if let Err(refusal) = instance.value_check.check(&value) {
            return Step::refused(refusal.into());
        }
        instance.step(InstanceInput::Value(value))
    }

    /// Routes a QBFT message to the instance of its height.
    fn on_message(&mut self, message: ProcessingMessage) -> Step {
        if message.qbft_message().identifier.as_slice() != self.id.as_ref() {
            return Step::refused(RefusalCode::MessageIdentifierInvalid.into());
        }
        if self.is_decided_message(&message) {
            return self.on_decided_message(message);
        }
        let height = message.qbft_message().height;
        let nothing_started = self.height == Slot(0) && self.instance(Slot(0)).is_none();
        if nothing_started || height > self.height {
            return Step::refused(RefusalCode::FutureMessage.into());
        }
        let Some(instance) = self.instance_mut(height) else {
            return Step::refused(Refusal::NoInstance);
        };
        if instance.state.decided {
            return Step::refused(RefusalCode::SkipConsensusMessageAsInstanceIsDecided.into());
        }
        add_publish_decided_effect(instance.step(InstanceInput::Message(Arc::new(message))))
    }

    /// Returns `true` if the message is a decided message, that is, a commit that lists a quorum of signers.
    /// This only counts the list: a message that repeats a signer is refused later, during validation.
    fn is_decided_message(&self, message: &ProcessingMessage) -> bool {
        message.kind() == QbftMessageType::Commit && self.config.committee.has_quorum(message.signers().len())
    }

    /// Processes a decided message from other operators. It is accepted for any height and round, even after
    /// the cut-off round or when the instance has been stopped.
    fn on_decided_message(&mut self, message: ProcessingMessage) -> Step {
        let height = message.qbft_message().height;
        let mut placeholder = Instance::for_decided_message(Arc::clone(&self.config), self.id, height);
        if let Err(refusal) = placeholder.check_decided_message(&message) {
            return Step::refused(refusal);
        }
        let message = Arc::new(message);
        let decided = Effect::Decided(message.signed().clone());
        let decided_now = match self.instance_mut(height) {
            Some(instance) => instance.accept_decided_message(message),
            None => {
                placeholder.accept_decided_message(message);
                self.insert_instance(placeholder);
                true
            }
        };
        self.height = self.height.max(height);
        let effects = if decided_now { vec![decided] } else { Vec::new() };
        Step { effects, refusal: None }
    }

    /// Handles a round timeout. It is ignored if the instance is unknown, decided, or already in a later
    /// round.
    fn on_timeout(&mut self, height: Slot, round: Round) -> Step {
        match self.instance_mut(height) {
            Some(instance) if !instance.state.decided && round >= instance.state.round => {
                instance.step(InstanceInput::Timeout)
            }
            _ => Step::default(),
        }
    }

    /// Returns the stored instance of `height` for modification, if there is one.
    fn instance_mut(&mut self, height: Slot) -> Option<&mut Instance> {
        self.instances.iter_mut().find(|instance| instance.state.height == height)
    }

    /// Inserts an instance into the list, which is sorted by height. If the list then exceeds its capacity,
    /// the instance with the lowest height is evicted.
    fn insert_instance(&mut self, instance: Instance) {
        let at = self.instances.partition_point(|other| other.state.height > instance.state.height);
        self.instances.insert(at, instance);
        self.instances.truncate(self.config.capacity);
    }
}

/// If the QBFT instance decided in this `step`, adds an effect that publishes the decided message. Operators
/// who missed the commits can then decide too.
fn add_publish_decided_effect(mut step: Step) -> Step {
    let decided = step.effects.iter().find_map(|effect| match effect {
        Effect::Decided(message) => Some(message.clone()),
        Effect::ArmTimer { .. } | Effect::Broadcast(_) | Effect::PublishDecided(_) => None,
    });
    step.effects.extend(decided.map(Effect::PublishDecided));
    step
}
