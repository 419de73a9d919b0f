//! Contract calls by an operator's owner: fee, earnings, privacy, whitelists, removal.

use alloy_primitives::Address;
use anyhow::ensure;
use api_client::ErrorCode;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use common::address;
use common::words::{listed, plural};
use contracts_abi::call::operator;
use contracts_abi::view::accounting::Books;
use staking::chain::{Action, Amount, Asset, Caller, OperatorTerms, Registry};
use types::OperatorId;

use super::staking_help as help;
use crate::chain::amounts::{Fee, payment};
use crate::chain::args::{CallArgs, call_and_print};
use crate::exit::{coded, usage};
use crate::output::Output;

/// The calls of `capstan operator ...`
#[derive(Debug, Subcommand)]
pub enum ManageCommand {
    /// Change the operator's fee
    #[command(subcommand)]
    Fee(FeeCommand),
    /// Withdraw the operator's earnings
    #[command(after_long_help = help::OPERATOR_WITHDRAW)]
    Withdraw(WithdrawArgs),
    /// Accept new validators from whitelisted accounts only
    #[command(after_long_help = help::OPERATOR_PRIVACY)]
    Private(Several),
    /// Accept validators from any account
    #[command(after_long_help = help::OPERATOR_PRIVACY)]
    Public(Several),
    /// Manage the whitelist of private operators
    #[command(subcommand)]
    Whitelist(WhitelistCommand),
    /// Remove the operator from the registry permanently
    #[command(after_long_help = help::OPERATOR_REMOVE)]
    Remove(RemoveArgs),
}

/// `capstan operator fee ...`
#[derive(Debug, Subcommand)]
pub enum FeeCommand {
    /// Announce a new fee, to be executed after the waiting period
    #[command(after_long_help = help::OPERATOR_FEE)]
    Declare(FeeArgs),
    /// Put the declared fee into effect
    #[command(after_long_help = help::OPERATOR_FEE)]
    Execute(One),
    /// Cancel the declared fee
    #[command(after_long_help = help::OPERATOR_FEE)]
    Cancel(One),
    /// Lower the fee immediately
    #[command(after_long_help = help::OPERATOR_FEE)]
    Reduce(FeeArgs),
}

/// `capstan operator whitelist ...`
#[derive(Debug, Subcommand)]
pub enum WhitelistCommand {
    /// Add accounts to the whitelist
    #[command(after_long_help = help::OPERATOR_WHITELIST)]
    Add(AccountsArgs),
    /// Remove accounts from the whitelist
    #[command(after_long_help = help::OPERATOR_WHITELIST)]
    Remove(AccountsArgs),
    /// Set a whitelisting contract that allows further accounts
    #[command(after_long_help = help::OPERATOR_WHITELIST)]
    SetContract(ContractArgs),
    /// Remove the whitelisting contract
    #[command(after_long_help = help::OPERATOR_WHITELIST)]
    RemoveContract(Several),
}

/// A call for one operator.
#[derive(Debug, Args)]
pub struct One {
    /// The operator's id [default: that of the configuration's key]
    #[arg(long, value_name = "ID")]
    id: Option<OperatorId>,
    #[command(flatten)]
    call: CallArgs,
}

/// An operator to remove.
#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// Remove an operator that still has validators. Those left without a quorum go offline
    #[arg(long)]
    allow_live: bool,
    #[command(flatten)]
    of: One,
}

/// A call for operators of one owner.
#[derive(Debug, Args)]
pub struct Several {
    /// Operator ids, all with the same owner [default: that of the configuration's key]
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',')]
    id: Vec<OperatorId>,
    #[command(flatten)]
    call: CallArgs,
}

/// A new fee.
#[derive(Debug, Args)]
pub struct FeeArgs {
    /// Fee for each validator of 32 ETH: like 0.005eth/year, or for a block like 1.9gwei or in base units
    #[arg(long, value_name = "AMOUNT[/year]")]
    fee: Fee,
    #[command(flatten)]
    of: One,
}

/// Earnings to withdraw.
#[derive(Debug, Args)]
pub struct WithdrawArgs {
    /// The amount, such as 0.5eth or 20ssv; everything by default
    #[arg(long, value_name = "AMOUNT", value_parser = payment)]
    amount: Option<Amount>,
    /// Only the earnings in this asset
    #[arg(long, ignore_case = true, value_parser = asset_parser())]
    asset: Option<Asset>,
    #[command(flatten)]
    of: One,
}

fn asset_parser() -> impl TypedValueParser<Value = Asset> {
    let values = [PossibleValue::new("eth").help("Ether"), PossibleValue::new("ssv").help("The SSV token")];
    PossibleValuesParser::new(values).try_map(|name| name.parse())
}

/// Accounts on a whitelist.
#[derive(Debug, Args)]
pub struct AccountsArgs {
    /// The accounts
    #[arg(long, value_name = "ADDRESS,..", value_delimiter = ',', required = true, value_parser = address::parse)]
    accounts: Vec<Address>,
    #[command(flatten)]
    of: Several,
}

/// A whitelisting contract.
#[derive(Debug, Args)]
pub struct ContractArgs {
    /// A contract that implements ISSVWhitelistingContract
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    contract: Address,
    #[command(flatten)]
    of: Several,
}

impl ManageCommand {
    /// The operator ids that were given, and the call options.
    fn target(&self) -> (&[OperatorId], &CallArgs) {
        match self {
            Self::Fee(
                FeeCommand::Declare(FeeArgs { of, .. })
                | FeeCommand::Reduce(FeeArgs { of, .. })
                | FeeCommand::Execute(of)
                | FeeCommand::Cancel(of),
            )
            | Self::Withdraw(WithdrawArgs { of, .. })
            | Self::Remove(RemoveArgs { of, .. }) => (of.id.as_slice(), &of.call),
            Self::Private(of)
            | Self::Public(of)
            | Self::Whitelist(
                WhitelistCommand::Add(AccountsArgs { of, .. })
                | WhitelistCommand::Remove(AccountsArgs { of, .. })
                | WhitelistCommand::SetContract(ContractArgs { of, .. })
                | WhitelistCommand::RemoveContract(of),
            ) => (&of.id, &of.call),
        }
    }
}

/// Runs the command.
///
/// # Errors
/// Wrong network, contract or signer; the contract refuses; the transaction does not get into a block.
pub async fn run(command: &ManageCommand, out: Output) -> anyhow::Result<()> {
    let (named, call) = command.target();
    let registry = call.chain.registry(out).await?;
    let id = call.chain.operator(named.first().copied(), &registry, out).await?;
    let mut ids: Vec<_> = named.iter().chain([&id]).map(|id| id.get()).collect();
    ids.sort_unstable();
    ids.dedup();
    let first = registry.operator_terms(id).await?;
    let caller = Caller::open(&registry, call.send.signing(&call.chain, out)?, Some(first.owner)).await?;
    let whose = format!("operator {}", listed(&ids));
    let mut action = match command {
        ManageCommand::Fee(command) => fee(command, id, &registry, &caller, out).await?,
        ManageCommand::Withdraw(args) => withdraw(args, id, &registry, &caller).await?,
        ManageCommand::Private(_) => Action::new("make private", operator::set_privacy(ids, true)),
        ManageCommand::Public(_) => Action::new("make public", operator::set_privacy(ids, false)),
        ManageCommand::Whitelist(command) => whitelist(command, ids),
        ManageCommand::Remove(args) => remove(args, &first, &caller)?,
    };
    action.what = format!("{whose}: {}", action.what);
    call_and_print(caller, action, None, out).await
}

fn remove(args: &RemoveArgs, terms: &OperatorTerms, caller: &Caller<'_>) -> anyhow::Result<Action> {
    let validators = terms.validators.saturating_add(terms.legacy_validators);
    ensure!(
        validators == 0 || args.allow_live,
        coded(
            ErrorCode::OperatorInUse,
            format!(
                "the operator still has {}, whose committees may be left without a quorum: have the owners move or remove them, or \
         pass --allow-live",
                plural(validators, "validator")
            )
        )
    );
    caller.confirm(&format!("the key of operator {} can never be registered again", terms.id))?;
    Ok(Action::new("remove", operator::remove(terms.id.get())))
}

async fn fee(
    command: &FeeCommand,
    id: OperatorId,
    registry: &Registry,
    caller: &Caller<'_>,
    out: Output,
) -> anyhow::Result<Action> {
    let change = |args: &FeeArgs, verb: &str, encode: fn(_, _) -> _| {
        let fee = args.fee.per_block(registry, out)?;
        if fee.units.is_zero() {
            caller.confirm("a fee of 0 can never be raised again")?;
        }
        Ok(Action::new(format!("{verb} {} a year", registry.per_year(fee)), encode(id.get(), fee.units)))
    };
    match command {
        FeeCommand::Declare(args) => change(args, "declare a fee of", operator::declare_fee),
        FeeCommand::Reduce(args) => change(args, "reduce the fee to", operator::reduce_fee),
        FeeCommand::Execute(_) => {
            let declared = registry.declared_fee(id).await?;
            let yearly = declared.map(|declared| registry.per_year(registry.asset().money(declared.fee)));
            let amount = yearly.map(|fee| format!(" of {fee} a year")).unwrap_or_default();
            Ok(Action::new(format!("execute the declared fee{amount}"), operator::execute_fee(id.get())))
        }
        FeeCommand::Cancel(_) => Ok(Action::new("cancel the declared fee", operator::cancel_fee(id.get()))),
    }
}

async fn withdraw(
    args: &WithdrawArgs,
    id: OperatorId,
    registry: &Registry,
    caller: &Caller<'_>,
) -> anyhow::Result<Action> {
    let named = args.asset.or(args.amount.and_then(|amount| amount.asset));
    let asset = named.unwrap_or(registry.asset());
    if !registry.assets().contains(&asset) {
        return Err(usage("this registry (v1) pays operators in SSV only"));
    }
    if named.is_none() && args.amount.is_none() && asset == Asset::Eth {
        // This call succeeds even if there is nothing to pay out.
        let (ether, tokens) =
            (registry.earnings(id, Asset::Eth).await?, registry.earnings(id, Asset::Ssv).await?);
        ensure!(
            !ether.units.is_zero() || !tokens.units.is_zero(),
            coded(ErrorCode::NothingToWithdraw, format!("operator {id} has no earnings to withdraw"))
        );
        return Ok(Action::new("withdraw all earnings", operator::withdraw_both_earnings(id.get())));
    }
    let amount = args.amount.map(|amount| amount.of(asset)).transpose()?;
    let what = match amount {
        Some(amount) if amount.units.is_zero() => {
            return Err(usage(
                "the contract treats an amount of 0 as all earnings: omit --amount to withdraw everything",
            ));
        }
        Some(amount) => {
            caller.must_not_repeat()?;
            format!("withdraw {amount}")
        }
        None => format!("withdraw all earnings in {}", asset.name()),
    };
    let encode = match registry.books(asset) {
        Books::Current => operator::withdraw_earnings,
        Books::Legacy => operator::withdraw_legacy_earnings,
    };
    Ok(Action::new(what, encode(id.get(), amount.map(|amount| amount.units))))
}

fn whitelist(command: &WhitelistCommand, ids: Vec<u64>) -> Action {
    match command {
        WhitelistCommand::Add(AccountsArgs { accounts, .. }) => {
            Action::new(format!("admit {}", listed(accounts)), operator::set_whitelists(ids, accounts))
        }
        WhitelistCommand::Remove(AccountsArgs { accounts, .. }) => Action::new(
            format!("stop admitting {}", listed(accounts)),
            operator::remove_whitelists(ids, accounts),
        ),
        WhitelistCommand::SetContract(ContractArgs { contract, .. }) => Action::new(
            format!("set the whitelisting contract {contract}"),
            operator::set_whitelisting_contract(ids, Some(*contract)),
        ),
        WhitelistCommand::RemoveContract(_) => {
            Action::new("remove the whitelisting contract", operator::set_whitelisting_contract(ids, None))
        }
    }
}
