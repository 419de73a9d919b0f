//! The binary `capstan` as a person or a script meets it.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod backup;
mod calls;
mod doctor;
mod duty;
mod errors;
mod generated_clients;
mod habits;
mod help;
mod history;
mod import;
mod init;
mod inputs;
mod keys;
mod migration;
mod naming;
mod node;
mod registry;
mod rewards;
mod run;
mod schemas;
mod staking;
mod standby;
mod start;
mod support;
mod text;
mod trial;
