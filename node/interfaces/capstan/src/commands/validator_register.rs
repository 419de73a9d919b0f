//! `capstan validator register`: registers the validators of a keyshares file, several in one transaction.

use std::path::PathBuf;

use clap::Args;
use keyshares::Keyshares;
pub use staking::ValidatorsRegistered;
use staking::{Error, Register, Staking};

use crate::chain::args::{ChainArgs, FundingArgs, ListenerArgs, RoundsArgs, RunwayArgs, SendArgs};
use crate::chain::stake_args::StakeArgs;
use crate::output::Output;

/// Register the validators of a keyshares file
#[derive(Debug, Args)]
pub struct ValidatorRegisterArgs {
    /// Network and execution client.
    #[command(flatten)]
    pub chain: ChainArgs,
    /// The keyshares file
    #[arg(long, value_name = "FILE")]
    pub keyshares: PathBuf,
    /// The deposit for each cluster.
    #[command(flatten)]
    pub funding: FundingArgs,
    /// The effective balance to pay for.
    #[command(flatten)]
    pub stake: StakeArgs,
    /// The node that hears the operators.
    #[command(flatten)]
    pub listener: ListenerArgs,
    /// Safety checks to override.
    #[command(flatten)]
    pub overrides: Overrides,
    /// Do not verify the owner's registration logs against the blocks. If the execution client omits one,
    /// nodes reject the new validators, and you still pay for them
    #[arg(long)]
    pub trust_logs: bool,
    /// Also write Safe files that cannot check that the previous file was executed. If one file fails, reject
    /// all later files
    #[arg(long, requires = "safe_batch")]
    pub trust_order: bool,
    /// Whether calls may be left for later runs.
    #[command(flatten)]
    pub rounds: RoundsArgs,
    /// How to send the calls.
    #[command(flatten)]
    pub send: SendArgs,
}

/// Flags that turn safety checks off.
#[derive(Debug, Default, Args)]
pub struct Overrides {
    /// Register validators without checking that they are silent. If another client still signs for them,
    /// they will be slashed
    #[arg(long)]
    pub allow_live: bool,
    /// The check of the runway.
    #[command(flatten)]
    pub runway: RunwayArgs,
    /// Register validators that another owner has registered. Nodes ignore them, and you still pay for them
    #[arg(long)]
    pub ignore_other_owner: bool,
}

/// Runs the command. It can be rerun after a failure: registered validators are skipped.
///
/// # Errors
/// Wrong network or contract; a file that does not pass its check or is for another owner or nonce; the
/// contract refuses; a transaction does not get into a block.
pub async fn run(args: &ValidatorRegisterArgs, out: Output) -> anyhow::Result<()> {
    let done = register_all(args, out).await?;
    out.result(&done, &done)?;
    args.rounds.conclude(&done.bulk, out)
}

/// As [`run`], but returns the result instead of printing it.
///
/// # Errors
/// As [`run`].
pub async fn register_all(args: &ValidatorRegisterArgs, out: Output) -> anyhow::Result<ValidatorsRegistered> {
    let file = Keyshares::read(&args.keyshares)?;
    let mut how = Register::new(args.funding.funding());
    (how.trust_logs, how.trust_order) = (args.trust_logs, args.trust_order);
    (how.allow_live, how.ignore_other_owner) = (args.overrides.allow_live, args.overrides.ignore_other_owner);
    how.allow_short_runway = args.overrides.runway.allow_short_runway;
    let registry = args.stake.open_for_call(&args.chain, out).await?;
    let staking = Staking::from(args.listener.add_to(registry, &args.chain, out)?);
    match staking.register(&file, how, args.send.signing(&args.chain, out)?).await {
        Err(error @ (Error::Keyshares(_) | Error::WrongNonce { .. } | Error::WrongAccount { .. })) => {
            Err(anyhow::Error::new(error).context(format!("keyshares file {}", args.keyshares.display())))
        }
        other => Ok(other?),
    }
}
