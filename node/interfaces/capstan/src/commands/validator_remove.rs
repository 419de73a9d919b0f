//! `capstan validator remove` and `exit`: the two ways in which validators leave.

use clap::Args;
pub use staking::ValidatorsLeft;
use staking::chain::bulk::Work;
use staking::{Leaving, Staking};
use types::OperatorId;

use crate::chain::args::{ChainArgs, RoundsArgs, SelectionArgs, SendArgs, committee};
use crate::chain::stake_args::StakeArgs;
use crate::output::Output;

/// Validators to remove or to exit
#[derive(Debug, Args)]
pub struct ValidatorRemoveArgs {
    /// Network and execution client.
    #[command(flatten)]
    pub chain: ChainArgs,
    /// Which validators.
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// Ids of the validators' operators; read from the chain by default
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', conflicts_with = "keyshares")]
    pub operators: Vec<OperatorId>,
    /// How to send the calls.
    #[command(flatten)]
    pub send: SendArgs,
}

/// Validators to remove
#[derive(Debug, Args)]
pub struct RemoveArgs {
    #[command(flatten)]
    of: ValidatorRemoveArgs,
    /// HTTP API of a beacon node, to check that the validators have exited
    #[arg(long, value_name = "URL", help_heading = None)]
    beacon_url: Option<String>,
    /// Remove validators without that check: active ones go offline and are penalised
    #[arg(long, help_heading = None)]
    allow_live: bool,
    #[command(flatten, next_help_heading = None)]
    rounds: RoundsArgs,
}

/// Validators to exit
#[derive(Debug, Args)]
pub struct ExitArgs {
    #[command(flatten)]
    of: ValidatorRemoveArgs,
    /// HTTP API of a beacon node, to read when the fork Glamsterdam begins
    #[arg(long, value_name = "URL", help_heading = None)]
    beacon_url: Option<String>,
    /// Do not check that nodes accept the registrations. Operators sign no exit for one that they ignore
    #[arg(long, help_heading = None)]
    allow_ignored: bool,
}

/// Runs `validator remove`.
///
/// # Errors
/// Wrong network or contract; validators that the account has not registered with these operators; the beacon
/// node shows one that has not exited, or none can tell; the contract refuses; a transaction does not get
/// into a block.
pub async fn remove(args: &RemoveArgs, out: Output) -> anyhow::Result<()> {
    let leaving = Leaving { allow_live: args.allow_live, ..args.of.leaving(Work::Remove)? };
    let named = args.of.selection.read()?;
    let registry =
        StakeArgs::of_beacon(args.beacon_url.as_deref()).open_for_call(&args.of.chain, out).await?;
    let done =
        Staking::from(registry).leave_as(leaving, &named, args.of.send.signing(&args.of.chain, out)?).await?;
    out.result(&done, &done)?;
    args.rounds.conclude(&done.bulk, out)
}

/// Runs `validator exit`.
///
/// # Errors
/// As [`remove`], without the check of the beacon node; nodes ignore a registration.
pub async fn exit(args: &ExitArgs, out: Output) -> anyhow::Result<()> {
    let leaving = Leaving { allow_ignored: args.allow_ignored, ..args.of.leaving(Work::Exit)? };
    let named = args.of.selection.read()?;
    let beacon = StakeArgs::of_beacon(args.beacon_url.as_deref());
    let staking = Staking::from(beacon.open_with_fork_date(&args.of.chain, out).await?);
    let done = staking.leave_as(leaving, &named, args.of.send.signing(&args.of.chain, out)?).await?;
    out.result(&done, &done)
}

impl ValidatorRemoveArgs {
    fn leaving(&self, work: Work) -> anyhow::Result<Leaving> {
        let operators = (!self.operators.is_empty()).then(|| committee(&self.operators)).transpose()?;
        Ok(Leaving { work, operators, allow_live: false, allow_ignored: false })
    }
}
