//! `capstan cluster`: an owner's validators with one set of operators, and the balance that pays them.

pub(crate) mod calls;
pub(crate) mod check;
pub(crate) mod list;

use clap::Subcommand;

use super::staking_help as help;
use crate::output::Output;

/// `capstan cluster ...`
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Check whether an owner can use these operators, and at what cost
    #[command(after_long_help = help::CLUSTER_CHECK)]
    Check(Box<check::CheckArgs>),
    /// List the clusters of the given owners, with balance and runway
    #[command(after_long_help = help::CLUSTER_LIST)]
    List(Box<list::ListArgs>),
    /// Deposit into a cluster of any owner
    #[command(after_long_help = help::CLUSTER_DEPOSIT)]
    Deposit(Box<calls::DepositArgs>),
    /// The other commands that call the contract.
    #[command(flatten)]
    Call(Box<calls::CallCommand>),
}

/// Runs the command.
///
/// # Errors
/// Wrong network, contract or signer; the contract refuses; the transaction does not get into a block.
pub async fn run(command: &ClusterCommand, out: Output) -> anyhow::Result<()> {
    match command {
        ClusterCommand::Check(args) => check::run(args, out).await,
        ClusterCommand::List(args) => list::run(args, out).await,
        ClusterCommand::Deposit(args) => calls::deposit(args, out).await,
        ClusterCommand::Call(command) => calls::run(command, out).await,
    }
}
