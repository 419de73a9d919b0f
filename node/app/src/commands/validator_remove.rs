//! `capstan validator remove` and `exit`: the two ways in which validators leave.

use clap::Args;
pub use staking::ValidatorsLeft;
use types::OperatorId;

use crate::chain::args::{ChainArgs, SelectionArgs, SendArgs, committee};
use crate::chain::bulk::Work;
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
    /// Ids of the operators they are assigned to; read from the chain if left out
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', conflicts_with = "keyshares")]
    pub operators: Vec<OperatorId>,
    /// How to send the calls.
    #[command(flatten)]
    pub send: SendArgs,
}

/// Runs the command; `work` is [`Work::Remove`] or [`Work::Exit`].
///
/// # Errors
/// Wrong network or contract; validators that the account has not registered with these operators; the contract refuses;
/// a transaction does not get into a block.
pub async fn run(work: Work, args: &ValidatorRemoveArgs, out: Output) -> anyhow::Result<()> {
    let done = leave(work, args, out).await?;
    out.result(&done, &done)
}

/// As [`run`], but returns the result instead of printing it.
///
/// # Errors
/// As [`run`].
pub async fn leave(work: Work, args: &ValidatorRemoveArgs, out: Output) -> anyhow::Result<ValidatorsLeft> {
    let operators = (!args.operators.is_empty()).then(|| committee(&args.operators)).transpose()?;
    let named = args.selection.read()?;
    Ok(args.chain.staking(out).await?.leave(work, &named, operators, args.send.signing(out)?).await?)
}
