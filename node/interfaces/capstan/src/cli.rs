//! The command tree.

mod groups;
mod inputs;
mod mistakes;

use anyhow::Context;
use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use common::escape;
use common::redact::{HIDDEN, may_hold_url};

use crate::commands::account::{self, AccountCommand};
use crate::commands::backup::restore::{self, RestoreArgs};
use crate::commands::backup::save::{self, BackupArgs};
use crate::commands::checkpoint::{self, CheckpointCommand};
use crate::commands::cluster::{self, ClusterCommand};
use crate::commands::control::{self, DrainArgs, ReleaseBrakeArgs, ReloadArgs};
use crate::commands::dkg::{self, DkgCommand};
use crate::commands::doctor::{self, DoctorArgs};
use crate::commands::duty::{self, DutiesArgs, DutyArgs};
use crate::commands::events::{self, EventsArgs};
use crate::commands::examples;
use crate::commands::history::{self, HistoryCommand};
use crate::commands::import::{self, ImportCommand};
use crate::commands::init::{self, InitArgs};
use crate::commands::manual::{self, CompletionsArgs, ManpagesArgs};
use crate::commands::network_key::{self, NetworkKeyCommand};
use crate::commands::operator_key::{self, OperatorKeyCommand};
use crate::commands::operator_manage::{self, ManageCommand};
use crate::commands::operator_register::{self, OperatorRegisterArgs};
use crate::commands::operator_show::{self, OperatorShowArgs};
use crate::commands::operators::{self, OperatorsArgs};
use crate::commands::registry::{self, RegistryCommand};
use crate::commands::report::{self, ReportArgs};
use crate::commands::rewards::{self, RewardsArgs};
use crate::commands::run::{self, RunArgs};
use crate::commands::signer::{self, SignerArgs};
use crate::commands::staking_help;
use crate::commands::standby::{self, StandbyCommand};
use crate::commands::status::{self, StatusArgs};
use crate::commands::trial::{self, TrialArgs};
use crate::commands::validator_move::{self, ValidatorMoveArgs};
use crate::commands::validator_ready::{self, ValidatorReadyArgs};
use crate::commands::validator_register::{self, ValidatorRegisterArgs};
use crate::commands::validator_remove::{self, ExitArgs, RemoveArgs};
use crate::commands::validator_request::{self, RequestCommand};
use crate::commands::validator_split::{self, ValidatorSplitArgs};
use crate::commands::validator_status::{self, ValidatorStatusArgs};
use crate::commands::validators::{self, ValidatorsArgs};
use crate::output::Output;

/// The program's version, and what it was built from.
pub(crate) const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("CAPSTAN_SOURCE"), ")");

/// An SSV operator node for distributed validators (DVT) on Ethereum.
#[derive(Debug, Parser)]
#[command(
    name = "capstan",
    bin_name = "capstan",
    version = VERSION,
    propagate_version = true,
    subcommand_required = true,
    arg_required_else_help = true,
    max_term_width = 100,
    help_template = groups::template()
)]
#[command(after_long_help = "\
Set up an operator:
  capstan init                                          key, configuration and a first check
  capstan operator register ...                         on chain, by transaction or calldata
  capstan run                                           the node

Exit codes: 0 done, 1 failed, 2 command line or configuration, 3 manual action required")]
pub struct Cli {
    /// Print results (and errors) as one JSON document on standard output
    #[arg(long, global = true)]
    pub json: bool,
    /// What to do
    #[command(subcommand)]
    pub command: Command,
}

/// The top-level commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Set up a new operator: key, configuration and a first check
    Init(Box<InitArgs>),
    /// Run the operator node
    Run(Box<RunArgs>),
    /// Check the machine, the clients, the registration and the peers
    Doctor(DoctorArgs),
    /// Try Capstan alongside a running SSV node, without its keys
    Trial(Box<TrialArgs>),
    /// Reload a running node's clients, log level, token and webhooks
    Reload(ReloadArgs),
    /// Stop a running node when no block proposal is due
    Drain(DrainArgs),
    /// Let an owner's validators sign again after a slashing or a double vote
    ReleaseBrake(ReleaseBrakeArgs),
    /// Back up a running or stopped node to one file
    Backup(BackupArgs),
    /// Restore a node from a backup
    Restore(RestoreArgs),
    /// Import the configuration and keys of another SSV client
    #[command(subcommand)]
    Import(ImportCommand),
    /// Manage an operator: key, registration, fee, earnings and whitelist
    #[command(subcommand)]
    Operator(OperatorCommand),
    /// List the network's operators: fee, privacy, load, participation
    #[command(after_long_help = staking_help::OPERATORS)]
    Operators(Box<OperatorsArgs>),
    /// Manage validators: split keys, register, check, exit and remove
    #[command(subcommand)]
    Validator(ValidatorCommand),
    /// Manage clusters: costs, balance, liquidation, migration
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Manage an owner's account: fee recipient, token approval
    #[command(subcommand)]
    Account(Box<AccountCommand>),
    /// Distributed key generation (DKG): validator keys that no single machine holds
    #[command(subcommand)]
    Dkg(DkgCommand),
    /// Manage the node's p2p identity
    #[command(subcommand)]
    Network(NetworkCommand),
    /// Show a running node's readiness and sync progress
    Status(Box<StatusArgs>),
    /// List a running node's validators and their states
    Validators(Box<ValidatorsArgs>),
    /// Explain what happened to the duties of a slot
    Duty(Box<DutyArgs>),
    /// Summarize the duties of a range of slots
    Duties(Box<DutiesArgs>),
    /// Show earned and ideal rewards, and what each failure cost
    Rewards(Box<RewardsArgs>),
    /// Read or follow the event log; manage webhook and NATS delivery
    Events(Box<EventsArgs>),
    /// Write one file for an incident or a bug report, without secrets
    Report(Box<ReportArgs>),
    /// Slashing protection database: show, export and import (EIP-3076)
    #[command(subcommand)]
    History(HistoryCommand),
    /// Hot standby with failover: create or dissolve a standby group
    #[command(subcommand)]
    Standby(StandbyCommand),
    /// Run a remote signer, so that the node holds no keys or shares
    Signer(Box<SignerArgs>),
    /// The node's copy of the SSV contract state: digest, verify, snapshot, restore
    #[command(subcommand)]
    Registry(RegistryCommand),
    /// Write or show a registry checkpoint, to sync without old contract logs
    #[command(subcommand)]
    Checkpoint(CheckpointCommand),
    /// Print the completion script for a shell
    Completions(CompletionsArgs),
    /// Write a man page for every command
    Manpages(ManpagesArgs),
}

/// `capstan operator ...`
#[derive(Debug, Subcommand)]
pub enum OperatorCommand {
    /// The operator's RSA key
    #[command(subcommand)]
    Key(OperatorKeyCommand),
    /// Register the operator on chain
    #[command(after_long_help = examples::OPERATOR_REGISTER)]
    Register(Box<OperatorRegisterArgs>),
    /// Show an operator's fee, earnings and whitelist
    #[command(after_long_help = staking_help::OPERATOR_SHOW)]
    Show(OperatorShowArgs),
    /// Other operator management.
    #[command(flatten)]
    Manage(Box<ManageCommand>),
}

/// `capstan validator ...`
#[derive(Debug, Subcommand)]
pub enum ValidatorCommand {
    /// Split validator keys into encrypted shares for operators
    #[command(after_long_help = examples::VALIDATOR_SPLIT)]
    Split(Box<ValidatorSplitArgs>),
    /// Register split validators on chain
    #[command(after_long_help = examples::VALIDATOR_REGISTER)]
    Register(Box<ValidatorRegisterArgs>),
    /// Check whether registered validators are ready for their deposit
    #[command(after_long_help = staking_help::VALIDATOR_READY)]
    Ready(Box<ValidatorReadyArgs>),
    /// Move running validators into SSV, to other operators or another owner, or out of SSV
    #[command(after_long_help = staking_help::VALIDATOR_MOVE)]
    Move(Box<ValidatorMoveArgs>),
    /// Show validators' beacon chain status and the progress of exits
    #[command(after_long_help = staking_help::VALIDATOR_STATUS)]
    Status(Box<ValidatorStatusArgs>),
    /// Exit, withdraw or consolidate as the withdrawal address, without the operators
    #[command(subcommand)]
    Request(Box<RequestCommand>),
    /// Ask the operators to exit validators from the beacon chain
    #[command(after_long_help = staking_help::VALIDATOR_EXIT)]
    Exit(Box<ExitArgs>),
    /// Remove validators from their operators on chain
    #[command(after_long_help = examples::VALIDATOR_REMOVE)]
    Remove(Box<RemoveArgs>),
}

/// `capstan network ...`
#[derive(Debug, Subcommand)]
pub enum NetworkCommand {
    /// The node's secp256k1 key
    #[command(subcommand)]
    Key(NetworkKeyCommand),
}

impl Cli {
    /// Parses the command line, or exits with clap's message. The result says whether its input files exist.
    pub(crate) fn of_process() -> (Self, anyhow::Result<()>) {
        let mut tree = Self::command();
        let parsed = tree.try_get_matches_from_mut(std::env::args_os()).and_then(|matches| {
            let cli = Self::from_arg_matches(&matches)?;
            Ok((cli, inputs::check(&tree, &matches)))
        });
        parsed.unwrap_or_else(|error| mistakes::exit(&usage_error(error)))
    }

    /// Runs the command.
    ///
    /// # Errors
    /// The command's own error.
    pub fn run(self) -> anyhow::Result<()> {
        let out = Output::new(self.json);
        match self.command {
            Command::Init(args) => block_on(Box::pin(init::run(&args, out))),
            Command::Run(args) => run::run(&args, out),
            Command::Doctor(args) => block_on(Box::pin(doctor::run(&args, out))),
            Command::Trial(args) => trial::run(&args, out),
            Command::Reload(args) => control::reload(&args, out),
            Command::Drain(args) => control::drain(&args, out),
            Command::ReleaseBrake(args) => control::release_brake(&args, out),
            Command::Backup(args) => save::run(&args, out),
            Command::Restore(args) => restore::run(&args, out),
            Command::Import(command) => import::run(&command, out),
            Command::Operator(OperatorCommand::Key(command)) => operator_key::run(command, out),
            Command::Operator(OperatorCommand::Register(args)) => {
                block_on(operator_register::run(&args, out))
            }
            Command::Operator(OperatorCommand::Show(args)) => block_on(operator_show::run(&args, out)),
            Command::Operator(OperatorCommand::Manage(command)) => {
                block_on(operator_manage::run(&command, out))
            }
            Command::Operators(args) => block_on(operators::run(&args, out)),
            Command::Validator(ValidatorCommand::Split(args)) => block_on(validator_split::run(&args, out)),
            Command::Validator(ValidatorCommand::Register(args)) => {
                block_on(validator_register::run(&args, out))
            }
            Command::Validator(ValidatorCommand::Remove(args)) => {
                block_on(validator_remove::remove(&args, out))
            }
            Command::Validator(ValidatorCommand::Exit(args)) => block_on(validator_remove::exit(&args, out)),
            Command::Validator(ValidatorCommand::Ready(args)) => block_on(validator_ready::run(&args, out)),
            Command::Validator(ValidatorCommand::Move(args)) => {
                block_on(Box::pin(validator_move::run(&args, out)))
            }
            Command::Validator(ValidatorCommand::Status(args)) => block_on(validator_status::run(&args, out)),
            Command::Validator(ValidatorCommand::Request(command)) => {
                block_on(validator_request::run(&command, out))
            }
            Command::Cluster(command) => block_on(cluster::run(&command, out)),
            Command::Account(command) => block_on(account::run(&command, out)),
            Command::Dkg(command) => block_on(Box::pin(dkg::run(command, out))),
            Command::Network(NetworkCommand::Key(command)) => network_key::run(command, out),
            Command::Standby(command) => block_on(standby::run(command, out)),
            Command::Signer(args) => block_on(signer::run(&args, out)),
            Command::Status(args) => block_on(status::run(&args, out)),
            Command::Validators(args) => block_on(validators::run(&args, out)),
            Command::Duty(args) => block_on(duty::run_slot(&args, out)),
            Command::Duties(args) => block_on(duty::run_range(&args, out)),
            Command::Rewards(args) => block_on(rewards::run(&args, out)),
            Command::Events(args) => block_on(events::run(&args, out)),
            Command::Report(args) => block_on(Box::pin(report::run(&args, out))),
            Command::History(command) => block_on(history::run(command, out)),
            Command::Checkpoint(command) => block_on(checkpoint::run(command, out)),
            Command::Registry(command) => block_on(registry::run(command, out)),
            Command::Completions(args) => manual::completions(&args, out),
            Command::Manpages(args) => manual::manpages(&args, out),
        }
    }
}

/// Redacts a rejected argument that may be a URL. It is malformed or misplaced, so any part of it could be a
/// secret. Control characters in what is quoted are escaped.
fn usage_error(mut error: clap::Error) -> clap::Error {
    let takes_url = error.get(ContextKind::InvalidArg).is_some_and(|flag| flag.to_string().contains("URL>"));
    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand] {
        let Some(ContextValue::String(text)) = error.get(kind) else { continue };
        let is_url_value = takes_url && kind == ContextKind::InvalidValue && !text.is_empty();
        let shown = if is_url_value || may_hold_url(text) { HIDDEN.into() } else { escape::line(text) };
        if shown != *text {
            error.insert(kind, ContextValue::String(shown.into_owned()));
            // Tips quote the argument as it was.
            error.remove(ContextKind::Suggested);
        }
    }
    // A value's parser may quote the value too.
    let why = std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default();
    if escape::line(&why) == why {
        return error;
    }
    let flag = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
    clap::Error::raw(error.kind(), format!("invalid value for '{flag}': {}\n", escape::line(&why)))
}

/// Runs an async command on a single-threaded runtime.
fn block_on(work: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.context("cannot start the async runtime")?.block_on(work)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tree_is_sound() {
        Cli::command().debug_assert();
    }
}
