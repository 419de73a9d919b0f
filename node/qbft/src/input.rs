//! The inputs of a QBFT controller and of a single instance.

use std::sync::Arc;

use types::{Round, SignedSsvMessage, Slot};

use crate::{ProcessingMessage, Value, ValueCheck};

/// An event that drives a QBFT [`Controller`](crate::Controller).
#[derive(Debug, Clone)]
pub enum Input {
    /// Starts the instance of this height with our input value.
    Start {
        /// The slot of the duty.
        height: Slot,
        /// Our input value, as encoded full data.
        value: Value,
        /// The value check for our input value and for every proposal.
        check: Arc<dyn ValueCheck>,
    },
    /// Starts the instance of this height before we have a value to propose. We prepare and commit other
    /// operators' proposals, but propose no value of our own until [`Input::Value`] supplies one.
    Join {
        /// The slot of the duty.
        height: Slot,
        /// The value check for every proposal, and for our input value when it arrives.
        check: Arc<dyn ValueCheck>,
    },
    /// Sets our input value after the start, or replaces it with a better one. It affects only future
    /// proposals.
    Value {
        /// The slot of the duty.
        height: Slot,
        /// The value that we would propose, encoded as full data. It must pass the instance's value check.
        value: Value,
    },
    /// A QBFT message from a peer, or our own looped back. Its outer RSA signatures are already verified.
    Message(SignedSsvMessage),
    /// A QBFT message like [`Input::Message`] that the caller has already decoded.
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
    /// Starts round 1 with our input value.
    Start {
        /// Our input value, as encoded full data.
        value: Value,
    },
    /// Starts round 1 without an input value.
    Join,
    /// Sets or replaces our input value after the start.
    Value(Value),
    /// A QBFT message for this instance.
    Message(Arc<ProcessingMessage>),
    /// The timer of the current round has expired.
    Timeout,
}
