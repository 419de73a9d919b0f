//! `capstan validator request`: beacon chain requests by a withdrawal address, without the operators.

use alloy_primitives::U256;
use clap::{Args, Subcommand};
use common::words::plural;
use staking::{Amount, Asset, Request, RequestLimits, Staking};

use super::staking_help as help;
use crate::chain::amounts::{payment, request_fee};
use crate::chain::args::{ChainArgs, SendArgs, account_of};
use crate::chain::stake_args::StakeArgs;
use crate::exit::{Exit, reported, usage};
use crate::output::Output;
use crate::selection::{Name, SelectionArgs, key_of};

/// `capstan validator request ...`
#[derive(Debug, Subcommand)]
pub enum RequestCommand {
    /// Exit validators, even if their operators are offline
    #[command(after_long_help = help::REQUEST_EXIT)]
    Exit(RequestArgs),
    /// Withdraw a part of the balance of 0x02 validators
    #[command(after_long_help = help::REQUEST_WITHDRAWAL)]
    Withdrawal {
        /// Amount per validator, such as 8eth
        #[arg(long, value_name = "AMOUNT", value_parser = payment)]
        amount: Amount,
        /// Withdraw even if a validator has a pending withdrawal
        #[arg(long)]
        allow_repeat: bool,
        /// Validators and signing options.
        #[command(flatten)]
        args: RequestArgs,
    },
    /// Switch validators from 0x01 to 0x02 credentials
    #[command(after_long_help = help::REQUEST_COMPOUNDING)]
    Compounding(RequestArgs),
    /// Consolidate validators: move their whole stake to a target validator
    #[command(after_long_help = help::REQUEST_CONSOLIDATION)]
    Consolidation {
        /// The 0x02 validator that gets the stake
        #[arg(long, value_name = "KEY|INDEX")]
        target: Name,
        /// Accept a target with another withdrawal address, which then owns the stake
        #[arg(long)]
        allow_other_address: bool,
        /// Continue even if the target's cluster is left with a runway of less than 30 days
        #[arg(long)]
        allow_short_runway: bool,
        /// Do not verify the registration logs against the blocks. If the execution client omits the
        /// target's, no runway is checked, and its cluster may be liquidated
        #[arg(long)]
        trust_logs: bool,
        /// Validators and signing options.
        #[command(flatten)]
        args: RequestArgs,
    },
}

/// Shared request arguments.
#[derive(Debug, Args)]
pub struct RequestArgs {
    #[command(flatten)]
    chain: ChainArgs,
    #[command(flatten)]
    selection: SelectionArgs,
    /// Maximum system contract fee per request; 0.0001eth by default
    #[arg(long, value_name = "AMOUNT", value_parser = request_fee)]
    max_fee: Option<Amount>,
    /// Skip ineligible validators and continue with the rest; the exit code is then 1
    #[arg(long)]
    skip_unfit: bool,
    #[command(flatten)]
    send: SendArgs,
}

/// Runs the command.
///
/// # Errors
/// The beacon chain would ignore a request; its fee is too high; a transaction does not get into a block.
pub async fn run(command: &RequestCommand, out: Output) -> anyhow::Result<()> {
    let (RequestCommand::Exit(args)
    | RequestCommand::Compounding(args)
    | RequestCommand::Withdrawal { args, .. }
    | RequestCommand::Consolidation { args, .. }) = command;
    let mut limits = RequestLimits::default();
    limits.skip_unfit = args.skip_unfit;
    if let Some(fee) = args.max_fee {
        limits.max_fee = fee.of(Asset::Eth)?.units;
    }
    let selection = args.selection.read()?;
    let registry = StakeArgs::default().open_with_beacon(&args.chain, out).await?;
    let request = match command {
        RequestCommand::Exit(_) => Request::Exit,
        RequestCommand::Withdrawal { amount, allow_repeat, .. } => {
            limits.allow_repeat = *allow_repeat;
            Request::Withdrawal { gwei: whole_gwei(*amount)? }
        }
        RequestCommand::Compounding(_) => Request::Compounding,
        RequestCommand::Consolidation {
            target, allow_other_address, allow_short_runway, trust_logs, ..
        } => {
            limits.trust_logs = *trust_logs;
            limits.allow_other_address = *allow_other_address;
            limits.allow_short_runway = *allow_short_runway;
            Request::Consolidation { target: key_of(*target, &registry, &args.chain).await? }
        }
    };
    let signing = args.send.signing(&args.chain, out)?;
    let named = selection.find(&registry, &args.chain, account_of(&signing)).await?;
    let keys: Vec<_> = named.iter().map(|one| one.key).collect();
    let done = Staking::from(registry).request(request, &keys, limits, signing).await?;
    out.result(&done, &done)?;
    match done.unfit.len() {
        0 => Ok(()),
        count => {
            Err(reported(Exit::Failed, format!("no request was made for {}", plural(count, "validator"))))
        }
    }
}

fn whole_gwei(amount: Amount) -> anyhow::Result<u64> {
    let amount = amount.of(Asset::Eth)?;
    let (gwei, rest) = amount.units.div_rem(U256::from(1_000_000_000_u64));
    if !rest.is_zero() {
        return Err(usage(format!(
            "{amount} is not a whole number of gwei: pass --amount with a unit, such as 8eth"
        )));
    }
    Ok(gwei.saturating_to())
}
