//! The inputs of a QBFT controller and of a single instance.

use std::sync::Arc;

use types::{Round, SignedSsvMessage, Slot};

use crate::{ProcessingMessage, Value, ValueCheck};

/// An event that drives a QBFT [`Controller`](crate::Controller).
#[derive(Debug, Clone)]
pub enum Input {
    /// Starts the instance of this height with the value that we would propose as leader.
    Start {
        /// The slot of the duty.
        height: Slot,
        /// The value that we would propose as leader, encoded as full data.
        value: Value,
        /// The check that our own value, and the value of every proposal, must pass.
        check: Arc<dyn ValueCheck>,
    },
    /// Starts the instance of this height before we have a value to propose. We prepare and commit other
    /// operators' proposals, but propose no value of our own until [`Input::Value`] supplies one.
    Join {
        /// The slot of the duty.
        height: Slot,
        /// The check that the value of every proposal must pass, as must our own value once it is supplied.
        check: Arc<dyn ValueCheck>,
    },
    /// Sets or replaces the value that we would propose, after the instance has started. Proposals that we
    /// have already sent are not affected.
    Value {
        /// The slot of the duty.
        height: Slot,
        /// The value that we would propose, encoded as full data. It must pass the instance's value check.
        value: Value,
    },
    /// A QBFT message from a peer, or one that we broadcast ourselves. The caller has already verified the
    /// message's own RSA signatures, but not those in its justifications.
    Message(SignedSsvMessage),
    /// A QBFT message that the caller has already decoded. It is handled like [`Input::Message`].
    Decoded(ProcessingMessage),
    /// A round timer started by [`Effect::ArmTimer`](crate::Effect::ArmTimer) has expired.
    Timeout {
        /// The height for which the timer was started.
        height: Slot,
        /// The round for which the timer was started.
        round: Round,
    },
}

/// An event that drives a single QBFT [`Instance`](crate::Instance).
#[derive(Debug, Clone)]
pub enum InstanceInput {
    /// Starts round 1 with the value that we would propose as leader.
    Start {
        /// The value that we would propose as leader, encoded as full data.
        value: Value,
    },
    /// Starts round 1 before we have a value to propose.
    Join,
    /// Sets or replaces the value that we would propose, after the instance has started.
    Value(Value),
    /// A QBFT message for this instance.
    Message(Arc<ProcessingMessage>),
    /// The timer of the current round has expired.
    Timeout,
}
