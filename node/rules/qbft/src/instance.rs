//! One QBFT instance: dispatches its inputs, and holds the checks common to all message types.

use std::sync::Arc;

use sha2::{Digest, Sha256};
use types::{MessageId, OperatorId, QbftMessageType, RefusalCode, Round, Slot};

use crate::config::{Committee, Config};
use crate::ports::RefuseAllValues;
use crate::{
    Effect, InstanceInput, ProcessingMessage, Refusal, State, Step, UnsignedMessage, Value, ValueCheck,
};

/// The effects collected so far while one input is processed.
pub(crate) type Effects = Vec<Effect>;

/// A QBFT instance: one run of the protocol, which decides one value for one message id and height (slot).
/// See the [crate](crate) documentation.
#[derive(Debug, Clone)]
pub struct Instance {
    pub(crate) config: Arc<Config>,
    pub(crate) state: State,
    pub(crate) start_value: Option<Value>,
    pub(crate) value_check: Arc<dyn ValueCheck>,
    /// Whether the instance was started before we had a value to propose.
    joined: bool,
    stopped: bool,
    /// Whether we have sent our proposal in the latest round that we lead and that has a quorum of round
    /// changes.
    pub(crate) leader_status: Option<LeaderProposalStatus>,
}

/// Tracks whether this node, as the leader of a round with a quorum of round changes, has sent its proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaderProposalStatus {
    /// We have proposed in this round, and must not propose again.
    Proposed(Round),
    /// We lead this round and have a quorum of round changes, but they do not yet justify any value that we
    /// could propose. We try again when another round change arrives.
    ProposalDue(Round),
}

impl Instance {
    /// Creates an instance that has not started yet.
    #[must_use]
    pub fn new(config: Arc<Config>, id: MessageId, height: Slot, value_check: Arc<dyn ValueCheck>) -> Self {
        Self {
            config,
            state: State::new(id, height),
            start_value: None,
            value_check,
            joined: false,
            stopped: false,
            leader_status: None,
        }
    }

    /// Creates an instance to hold a decided message for a height that we never started. It sends no
    /// messages.
    pub(crate) fn for_decided_message(config: Arc<Config>, id: MessageId, height: Slot) -> Self {
        Self::new(config, id, height, Arc::new(RefuseAllValues))
    }

    /// Rebuilds an instance from `state`, as if it had processed the inputs that lead to that state.
    #[must_use]
    pub fn restore(
        config: Arc<Config>,
        state: State,
        start_value: Option<Value>,
        value_check: Arc<dyn ValueCheck>,
    ) -> Self {
        let fresh = Self::new(config, state.id, state.height, value_check);
        Self { state, start_value, ..fresh }
    }

    /// Returns the state of the instance.
    #[must_use]
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Returns the start value, which is the value that this node would propose as leader, if it has one yet.
    #[must_use]
    pub fn start_value(&self) -> Option<&Value> {
        self.start_value.as_ref()
    }

    /// Returns `true` if this node has started the instance, with or without a value to propose.
    pub(crate) const fn has_started(&self) -> bool {
        self.joined || self.start_value.is_some()
    }

    /// Returns `true` if this node started the instance without a value to propose, and still has none.
    pub(crate) const fn is_waiting_for_value(&self) -> bool {
        self.joined && self.start_value.is_none()
    }

    /// Returns `true` if the instance was stopped, which happens when a later height starts.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.stopped
    }

    /// Stops the instance, so that it refuses all further messages and timeouts.
    pub fn stop(&mut self) {
        self.stopped = true;
    }

    /// Advances the QBFT instance by one input (a start, a value, a message or a timeout). The caller must
    /// perform the returned effects in order, even if the input was refused.
    pub fn step(&mut self, input: InstanceInput) -> Step {
        let mut effects = Effects::new();
        let result = match input {
            InstanceInput::Start { value } => self.start_with_value(value, &mut effects),
            InstanceInput::Join => self.start_first_round(&mut effects).map(|()| self.joined = true),
            InstanceInput::Value(value) => self.set_start_value(value, &mut effects),
            InstanceInput::Message(message) => self.on_message(message, &mut effects),
            InstanceInput::Timeout => self.on_timeout(&mut effects),
        };
        Step::from_result(effects, result)
    }

    /// Starts round 1 with `value` as our own value, and proposes it if we are the leader.
    fn start_with_value(&mut self, value: Value, effects: &mut Effects) -> Result<(), Refusal> {
        self.start_first_round(effects)?;
        let proposal = self.is_leader(Round::FIRST).then(|| self.create_proposal(&value, [], [])).transpose();
        self.start_value = Some(value);
        match proposal? {
            Some(proposal) => self.broadcast(proposal, effects),
            None => Ok(()),
        }
    }

    /// Starts round 1 and its timer, unless the instance is already running.
    fn start_first_round(&mut self, effects: &mut Effects) -> Result<(), Refusal> {
        if self.has_started() {
            return Err(RefusalCode::InstanceAlreadyRunning.into());
        }
        self.state.round = Round::FIRST;
        self.start_round_timer(Round::FIRST, effects);
        Ok(())
    }

    /// Sets the value that we propose when we are the leader. If we lead the current round and were waiting
    /// for a value, we propose it now.
    fn set_start_value(&mut self, value: Value, effects: &mut Effects) -> Result<(), Refusal> {
        let was_waiting = self.is_waiting_for_value();
        let value = self.start_value.insert(value).clone();
        let round = self.state.round;
        let is_our_turn = self.is_leader(round) && self.state.accepted_proposal.is_none();
        if !was_waiting || !is_our_turn || self.state.decided || !self.can_process_messages() {
            return Ok(());
        }
        if round == Round::FIRST {
            let proposal = self.create_proposal(&value, [], [])?;
            return self.broadcast(proposal, effects);
        }
        self.propose_if_justified(effects)
    }

    /// Validates a QBFT message, and passes it to the handler of its type.
    fn on_message(&mut self, message: Arc<ProcessingMessage>, effects: &mut Effects) -> Result<(), Refusal> {
        if !self.can_process_messages() {
            return Err(RefusalCode::InstanceStoppedProcessingMessages.into());
        }
        message.validate()?;
        if message.round() < self.state.round {
            return Err(RefusalCode::PastRound.into());
        }
        match message.kind() {
            QbftMessageType::Proposal => {
                self.check_proposal(&message)?;
                self.accept_proposal(message, effects)
            }
            QbftMessageType::Prepare => {
                self.check_received_prepare(&message)?;
                self.accept_prepare(message, effects)
            }
            QbftMessageType::Commit => {
                self.check_received_commit(&message)?;
                self.accept_commit(&message, effects)
            }
            QbftMessageType::RoundChange => {
                self.check_round_change(&message, message.round(), message.full_data())?;
                self.accept_round_change(message, effects)
            }
            QbftMessageType::Other(_) => Err(RefusalCode::MessageTypeInvalid.into()),
        }
    }

    /// Returns `true` unless the instance is stopped or has reached the cut-off round, at which it gives up.
    /// In those cases it neither accepts nor sends messages.
    pub(crate) fn can_process_messages(&self) -> bool {
        !self.stopped && self.state.round < self.config.cut_off
    }

    /// Asks the caller to broadcast a message. Returns an error instead if the instance is stopped or has
    /// reached the cut-off round, at which it gives up.
    pub(crate) fn broadcast(&self, message: UnsignedMessage, effects: &mut Effects) -> Result<(), Refusal> {
        if !self.can_process_messages() {
            return Err(RefusalCode::InstanceStoppedProcessingMessages.into());
        }
        effects.push(Effect::Broadcast(message));
        Ok(())
    }

    /// Asks the caller to start the timer of `round`.
    pub(crate) fn start_round_timer(&self, round: Round, effects: &mut Effects) {
        effects.push(Effect::ArmTimer { height: self.state.height, round });
    }

    /// Moves to `round`, clears the accepted proposal, and restarts the round timer.
    pub(crate) fn move_to_round(&mut self, round: Round, effects: &mut Effects) {
        self.state.round = round;
        self.state.accepted_proposal = None;
        self.start_round_timer(round, effects);
    }

    /// Returns the committee of operators that runs this instance.
    pub(crate) fn committee(&self) -> &Committee {
        &self.config.committee
    }

    /// Returns the operator who proposes in `round` of this instance.
    pub(crate) fn leader(&self, round: Round) -> OperatorId {
        self.config.leader_selector.leader(self.state.height, round)
    }

    /// Returns `true` if this operator is the leader of the round.
    pub(crate) fn is_leader(&self, round: Round) -> bool {
        self.leader(round) == self.committee().own_id()
    }

    /// Refuses a message whose height is not that of this instance.
    pub(crate) fn check_height(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        if message.qbft_message().height == self.state.height {
            return Ok(());
        }
        Err(RefusalCode::WrongMessageHeight.into())
    }

    /// Refuses a message that was signed for another instance. The other duties of a slot have the same
    /// height, operators and leaders, so nothing else tells their messages from ours. The controller sees
    /// only the outermost message, not those in its justifications.
    ///
    /// [`ProcessingMessage::validate`] has checked that the message id outside equals the identifier inside.
    pub(crate) fn check_identifier(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        if message.qbft_message().message_id() == Some(self.state.id) {
            return Ok(());
        }
        Err(RefusalCode::MessageIdentifierInvalid.into())
    }

    /// Checks that a message has exactly one signer and that this signer is a committee member. Returns the
    /// signer.
    pub(crate) fn check_signer_is_member(&self, message: &ProcessingMessage) -> Result<OperatorId, Refusal> {
        let signer = message.single_signer()?;
        if self.committee().contains(signer) {
            return Ok(signer);
        }
        Err(RefusalCode::SignerIsNotInCommittee.into())
    }

    /// Verifies every RSA signature of the message.
    pub(crate) fn check_signatures(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        let signed = message.signed();
        let digest = Sha256::digest(signed.ssv_message.signed_bytes()).into();
        let mut pairs = signed.operator_ids.iter().zip(&signed.signatures);
        if pairs.all(|(signer, signature)| self.config.verifier.verify(*signer, &digest, signature)) {
            return Ok(());
        }
        Err(RefusalCode::MessageSignatureInvalid.into())
    }
}
