//! Fuzz targets for every decoder that a stranger reaches, and for the state machines behind them.
//!
//! A target is a function of bytes that panics when it finds a defect. Each has seeds, valid inputs to start
//! from. `scripts/fuzz` runs them under libFuzzer, guided by coverage, on the toolchain of the workspace
//! (`node/decisions/0030-fuzzing.md`); the tests of this crate run the seeds and some thousand seeded mutations of them, the same each
//! time. `scripts/properties` complements it with generated inputs with a known result.
//!
//! | Target | Where the bytes come from |
//! |---|---|
//! | `gossip_message` | a topic: envelope, rules and memory, as far as the signatures |
//! | `signed_message`, `ssv_message`, `qbft_message`, `partial_signatures` | the parts of that envelope, justifications with them |
//! | `consensus_value` | the full data of a proposal or a decided message |
//! | `gossip_author` | the fields of a gossip message: author, signature, data |
//! | `gossip_rpcs` | a gossip stream, through the router |
//! | `handshake` | the handshake stream, before its signature is checked |
//! | `node_info` | the signed part of a handshake |
//! | `record` | a node record of discovery, as text |
//! | `record_entries` | the protocol's entries of a signed node record |
//! | `ceremony_message`, `ceremony_round` | bodies that an initiator and an operator of a key ceremony send each other |
//! | `ceremony_request` | what a request asks for, behind its signature |
//! | `ceremony_text` | the JSON in those messages: deals, complaints, proofs, deposits |
//! | `qbft` | choices: the schedule of a committee's consensus, and what its traitor forges |
//! | `runners` | choices: the same for every duty's machine, with restarts and failing answers |
//! | `collector` | choices: partial signatures that come and go, against a plain list |
//! | `contract_events` | choices: events of the contract, applied and taken back |
//! | `interchange` | an EIP-3076 document to import |
//! | `receipt_proof` | a source of checkpoints |

#![allow(clippy::panic, clippy::expect_used, reason = "a target reports a defect by panicking")]

pub mod mutate;
mod seeds;
mod tape;
mod targets;

pub use seeds::write_all;
pub use targets::{TARGETS, Target, by_name, reaches_the_signatures};
