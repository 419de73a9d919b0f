//! Distributed key generation, without I/O: the future committee makes a validator's key, which never exists
//! whole.
//!
//! Every operator draws a polynomial and deals its values to the others; the validator's key is the sum of
//! all constant terms, which nobody knows ([`polynomial`], after Pedersen). Operators never talk directly:
//! the [`initiator`] relays their signed and partly encrypted messages, and combines the [`output`]s.
//!
//! * [`message`]: the wire format, with size limits that are checked before parsing; [`bundle`]: messages
//!   between members;
//! * [`committee`], [`terms`]: who gets shares, and of what; [`proof`]: how an operator finds its share
//!   again;
//! * [`operator`]: the operator's side, [`requests`]: its request validation; [`initiator`]: the other side;
//! * [`refusal`]: why an operator rejects a request; [`fault`]: what an operator did wrong.
//!
//! The [`protocol`] is that of `ssv-dkg` 3.1 or 4, byte for byte; an operator's [`network`] says which. The
//! crate reads no clock and no file, and the caller supplies all randomness except the padding that
//! `aws-lc-rs` draws.
#![deny(clippy::arithmetic_side_effects)]
#![cfg_attr(test, allow(clippy::arithmetic_side_effects))]

pub mod bundle;
mod ceremonies;
mod ceremony;
mod cipher;
pub mod committee;
pub mod envelope;
mod extended;
pub mod fault;
pub mod initiator;
pub mod message;
pub mod network;
pub mod operator;
pub mod output;
pub mod polynomial;
pub mod proof;
pub mod protocol;
pub mod refusal;
pub mod requests;
pub mod terms;

#[cfg(test)]
mod tests;
