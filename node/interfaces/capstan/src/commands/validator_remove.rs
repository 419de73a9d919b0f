//! `capstan validator remove` and `exit`: the two ways in which validators leave.

use clap::Args;
pub use staking::ValidatorsLeft;
use staking::chain::Registry;
use staking::chain::bulk::Work;
use staking::{Leaving, Staking};
use types::OperatorId;

use crate::chain::args::{ChainArgs, RoundsArgs, SendArgs, account_of, committee};
use crate::chain::stake_args::StakeArgs;
use crate::output::Output;
use crate::selection::{Selection, SelectionArgs};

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
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', conflicts_with_all = ["keyshares", "cluster"])]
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
    /// Remove validators without checking that they have exited: active ones go offline and are penalised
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
    let selection = args.of.selection.read()?;
    let registry = StakeArgs::default().open_for_call(&args.of.chain, out).await?;
    let done = args.of.leave(leaving, selection, registry, out).await?;
    out.result(&done, &done)?;
    args.rounds.conclude(&done.bulk, out)
}

/// Runs `validator exit`.
///
/// # Errors
/// As [`remove`], without the check of the beacon node; nodes ignore a registration.
pub async fn exit(args: &ExitArgs, out: Output) -> anyhow::Result<()> {
    let leaving = Leaving { allow_ignored: args.allow_ignored, ..args.of.leaving(Work::Exit)? };
    let selection = args.of.selection.read()?;
    let registry = StakeArgs::default().open_with_fork_date(&args.of.chain, out).await?;
    let done = args.of.leave(leaving, selection, registry, out).await?;
    out.result(&done, &done)
}

impl ValidatorRemoveArgs {
    async fn leave(
        &self,
        leaving: Leaving,
        selection: Selection,
        registry: Registry,
        out: Output,
    ) -> anyhow::Result<ValidatorsLeft> {
        let signing = self.send.signing(&self.chain, out)?;
        let named = selection.find(&registry, &self.chain, account_of(&signing)).await?;
        Ok(Staking::from(registry).leave_as(leaving, &named, signing).await?)
    }

    fn leaving(&self, work: Work) -> anyhow::Result<Leaving> {
        let operators = (!self.operators.is_empty()).then(|| committee(&self.operators)).transpose()?;
        Ok(Leaving { work, operators, allow_live: false, allow_ignored: false })
    }
}
