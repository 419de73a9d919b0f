//! The commands, one module each.
//!
//! Every module has its arguments (`clap`) and `run(args, out)`, which does the work and prints through
//! [`crate::output::Output`]. `crate::cli` holds the tree. `causes`, `examples`, `node_args` and
//! `staking_help` are shared by several commands.

pub mod account;
pub mod backup;
mod causes;
pub mod check;
pub mod checkpoint;
pub mod cluster;
pub mod control;
pub mod dkg;
pub mod doctor;
pub mod duty;
pub mod events;
pub(crate) mod examples;
pub mod history;
pub mod import;
pub mod init;
pub mod manual;
pub mod network_key;
mod new_key_file;
pub mod node_args;
pub mod operator_key;
pub mod operator_manage;
pub mod operator_register;
pub mod operator_show;
pub mod operators;
mod pseudonyms;
pub mod registry;
pub mod report;
pub mod rewards;
pub mod run;
pub mod signer;
pub(crate) mod staking_help;
pub mod standby;
pub mod status;
pub mod trial;
pub mod validator_move;
pub mod validator_ready;
pub mod validator_register;
pub mod validator_remove;
pub mod validator_request;
pub mod validator_split;
pub mod validator_status;
pub mod validators;

use std::time::Duration;

/// Timeout for testing a beacon node or an execution client.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
