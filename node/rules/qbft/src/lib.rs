//! QBFT consensus as a state machine without I/O: one instance per height, and their controller.
//!
//! QBFT lets the operators of a committee agree on one value for one identifier and height; the height is the
//! slot of the duty. Each round has a leader, who proposes a value. An operator that accepts the value sends
//! a prepare, an operator that sees a quorum of prepares sends a commit, and a quorum of commits decides.
//! When a round times out, operators send round changes. These include the value they have prepared, so that
//! a value that may have been decided cannot be replaced.
//!
//! ```text
//!  Input                         Instance                                     Effect
//!  Start, Message, Timeout  ->   rules of the type -> handler of the type ->  Broadcast, ArmTimer, Decided
//!                                proposal, prepare, commit, round_change, timeout
//! ```
//!
//! [`Controller`] keeps the instances of one duty runner, routes inputs to them, and processes decided
//! messages from other operators. This crate has no access to a clock, the network, private keys or
//! randomness. [`Controller::step`] returns the effects to perform, in order, and the [`Refusal`] of the
//! input if there is one.
//!
//! # What the caller must do
//! * Loop our own messages back as inputs once they are published. They do not count before that.
//! * Verify the outer RSA signatures of each message. Justifications and decided messages are verified here,
//!   through [`SignatureVerifier`].
//! * Buffer and retry messages that arrive too early: those refused with `FutureMessage`,
//!   `WrongMessageRound`, `NoProposalForCurrentRound` or [`Refusal::NoInstance`].
//! * Choose how long each round lasts, by turning [`Effect::ArmTimer`] into a deadline.
//!
//! # Rules
//! Source: ssv-spec `qbft/*.go`. The first check that fails gives the refusal code, which the spec's test
//! vectors compare, so the order of checks matters. Each module holds the checks of one message type in that
//! order.
//!
//! Every message that counts, received or in a justification at any depth, must have the instance's
//! identifier. As in ssv-spec, a justification that the proposal does not need is not read, and so counts for
//! nothing: any in round 1, and the prepares when no round change has a prepared value.
//!
//! # Deviations
//! * A commit must be byte for byte the one that we would sign, as in ssv 2.5.2.
//! * A round change to a round past the cut-off is not stored. ssv-spec stores it, and f + 1 of them would
//!   move it to a round in which it does nothing. No honest operator sends one, and the limit on rounds
//!   bounds the container.
//! * A container stops storing at [`container::MAX_MESSAGES`].
//! * [`Effect::Decided`] comes once per instance, and before the decided message is published, because
//!   signing the decided value is more urgent.

#![deny(clippy::arithmetic_side_effects)]

mod commit;
mod config;
pub mod container;
mod controller;
mod create;
mod effect;
mod full_data;
mod input;
mod instance;
mod justification;
mod keys;
mod leader;
mod message;
mod ports;
mod prepare;
mod proposal;
mod refusal;
mod round_change;
mod state;
mod timeout;

pub use config::{CUT_OFF_ROUND, Committee, Config, INSTANCE_CAPACITY};
pub use container::MessageContainer;
pub use controller::Controller;
pub use effect::{Effect, Step};
pub use full_data::without_unused_full_data;
pub use input::{Input, InstanceInput};
pub use instance::Instance;
pub use keys::CommitteeKeys;
pub use leader::RoundRobin;
pub use message::{ProcessingMessage, UnsignedMessage, Value};
pub use ports::{LeaderSelector, SignatureVerifier, ValueCheck};
pub use refusal::{Refusal, ValueRefusal};
pub use state::State;
