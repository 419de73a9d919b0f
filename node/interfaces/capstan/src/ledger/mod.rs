//! Duty ledger reports.
//!
//! * [`source`]: where the records come from: a running node, or the journal of a stopped one;
//! * [`account`]: what a record says about each operator: who was missing, who was late;
//! * [`common`]: what several failed duties have in common;
//! * [`waits`], [`rounds`]: what this node waited for, and who sent what in each round;
//! * [`report`]: the report on one slot's duties;
//! * [`digest`]: many slots' duties, summed up;
//! * [`reasons`]: the page of all reasons.

pub mod account;
mod common;
pub mod digest;
pub(crate) mod endpoint;
pub(crate) mod progress;
pub mod reasons;
pub mod report;
mod rounds;
pub mod source;
mod waits;
mod words;

#[cfg(test)]
mod samples;
