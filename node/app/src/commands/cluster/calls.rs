//! The calls that change a cluster's balance or state.

use alloy_primitives::{Address, B256, U256};
use anyhow::{bail, ensure};
use clap::{ArgGroup, Args, Subcommand};
use common::address;
use common::words::{by_count, listed, plural};
use contracts_abi::call::cluster;
use contracts_abi::view::accounting::Books;
use contracts_abi::{ClusterRef, Generation};
use types::OperatorId;

use super::help;
use crate::chain::args::{CallArgs, FundingArgs, committee, conclude};
use crate::chain::history::History;
use crate::chain::{Action, Amount, Caller, Funds, Money, Proof, Registry};
use crate::output::Output;

#[derive(Debug, Subcommand)]
pub enum CallCommand {
    /// Pay into a cluster of any owner
    #[command(after_long_help = help::CLUSTER_DEPOSIT, group = ArgGroup::new("payment").args(["amount", "days"]).required(true))]
    Deposit(PayArgs),
    /// Take from a cluster's balance
    #[command(after_long_help = help::CLUSTER_WITHDRAW)]
    Withdraw(WithdrawArgs),
    /// Stop a cluster and take its balance
    #[command(after_long_help = help::CLUSTER_LIQUIDATE)]
    Liquidate(Target),
    /// Start a liquidated cluster again
    #[command(after_long_help = help::CLUSTER_REACTIVATE)]
    Reactivate(PayArgs),
    /// Move a cluster from paying in SSV to paying in ETH
    #[command(after_long_help = help::CLUSTER_MIGRATE)]
    Migrate(PayArgs),
    /// Set the effective balance that a cluster is charged for
    #[command(after_long_help = help::CLUSTER_UPDATE_BALANCE)]
    UpdateBalance(UpdateArgs),
}

#[derive(Debug, Args)]
pub struct Target {
    /// Ids of the cluster's operators
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', required = true)]
    operators: Vec<OperatorId>,
    /// The cluster's owner; the calling account if left out
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    owner: Option<Address>,
    #[command(flatten)]
    call: CallArgs,
}

#[derive(Debug, Args)]
pub struct PayArgs {
    #[command(flatten)]
    funding: FundingArgs,
    #[command(flatten)]
    of: Target,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("how_much").required(true))]
pub struct WithdrawArgs {
    /// How much, in base units or such as 0.5eth
    #[arg(long, value_name = "AMOUNT", group = "how_much")]
    amount: Option<Amount>,
    /// Everything beyond a runway of so many days
    #[arg(long, value_name = "N", group = "how_much", value_parser = clap::value_parser!(u32).range(1..))]
    keep_days: Option<u32>,
    /// The whole balance, of a cluster without validators
    #[arg(long, group = "how_much")]
    all: bool,
    #[command(flatten)]
    of: Target,
}

#[derive(Debug, Args)]
pub struct UpdateArgs {
    /// The block of the oracles' root
    #[arg(long, value_name = "NUMBER")]
    block: u64,
    /// The effective balance of all of the cluster's validators, in whole ether
    #[arg(long, value_name = "ETHER")]
    effective_balance: u32,
    /// The Merkle proof, as an oracle gives it
    #[arg(long, value_name = "HASH,..", value_delimiter = ',')]
    proof: Vec<B256>,
    #[command(flatten)]
    of: Target,
}

pub async fn run(command: &CallCommand, out: Output) -> anyhow::Result<()> {
    let (CallCommand::Deposit(PayArgs { of, .. })
    | CallCommand::Reactivate(PayArgs { of, .. })
    | CallCommand::Migrate(PayArgs { of, .. })
    | CallCommand::Withdraw(WithdrawArgs { of, .. })
    | CallCommand::UpdateBalance(UpdateArgs { of, .. })
    | CallCommand::Liquidate(of)) = command;
    let ids = committee(&of.operators)?;
    let registry = of.call.chain.registry(out).await?;
    if registry.generation == Generation::V1
        && matches!(command, CallCommand::Migrate(_) | CallCommand::UpdateBalance(_))
    {
        bail!("this network's registry is v1, which has no such function: it came with v2");
    }
    let caller = Caller::open(&registry, of.call.send.signing(out)?, of.owner).await?;
    if let CallCommand::Deposit(PayArgs { funding: FundingArgs { amount: Some(_), .. }, .. })
    | CallCommand::Withdraw(WithdrawArgs { amount: Some(_), .. }) = command
    {
        caller.must_not_repeat()?;
    }
    let owner = of.owner.unwrap_or(caller.account);
    let cluster = History::read(&registry, owner, &[], Proof::None).await?.cluster(&ids);
    let funds = registry.funds(owner, &cluster).await?;
    let subject = Subject { registry: &registry, caller: &caller, owner, cluster, funds };
    let mut action = match command {
        CallCommand::Deposit(args) => match subject.deposit(&args.funding, out)? {
            Some(action) => action,
            None => {
                return out.result(
                    &serde_json::json!({ "action": null, "from": caller.account }),
                    "nothing to pay, so nothing was sent",
                );
            }
        },
        CallCommand::Withdraw(args) => subject.withdraw(args)?,
        CallCommand::Liquidate(_) => subject.liquidate()?,
        CallCommand::Reactivate(args) => subject.reactivate(&args.funding).await?,
        CallCommand::Migrate(args) => subject.migrate(&args.funding).await?,
        CallCommand::UpdateBalance(UpdateArgs { block, effective_balance, proof, .. }) => Action::new(
            format!("set the effective balance to {effective_balance} ETH"),
            cluster::update_balance(owner, subject.cluster, *block, *effective_balance, proof),
        ),
    };
    action.what = format!("cluster {} of {owner}: {}", listed(&ids), action.what);
    conclude(caller, action, out).await
}

/// An existing cluster, and who is about to change it.
struct Subject<'a> {
    registry: &'a Registry,
    caller: &'a Caller<'a>,
    owner: Address,
    cluster: ClusterRef,
    funds: Funds,
}

impl Subject<'_> {
    fn is_legacy(&self) -> bool {
        self.registry.books(self.funds.asset) == Books::Legacy
    }

    /// `None` if there is nothing to pay, so that `--days` can run on a timer.
    fn deposit(self, funding: &FundingArgs, out: Output) -> anyhow::Result<Option<Action>> {
        ensure!(!self.is_legacy(), crate::chain::NOT_MIGRATED);
        if self.funds.is_liquidated {
            out.note("warning: the cluster is liquidated, and a deposit does not start it: `capstan cluster reactivate` does");
        }
        let amount = funding.deposit(self.registry, &self.funds)?;
        let call = cluster::deposit(self.registry.generation, self.owner, self.cluster, amount.units);
        Ok((!amount.units.is_zero())
            .then(|| Action::new(format!("deposit {amount}"), call).paying(amount.units)))
    }

    fn withdraw(self, args: &WithdrawArgs) -> anyhow::Result<Action> {
        self.caller.must_be(self.owner)?;
        let Funds { asset, balance, .. } = self.funds;
        let needed =
            |days| Funds { balance: U256::ZERO, ..self.funds }.deposit_for(self.registry.blocks_in(days));
        let amount = match args.amount {
            Some(amount) => amount.of(asset)?,
            None => asset.money(balance.saturating_sub(args.keep_days.map_or(U256::ZERO, needed))),
        };
        ensure!(
            !amount.units.is_zero(),
            "that leaves nothing to withdraw: the cluster holds {}",
            asset.money(balance)
        );
        Ok(Action::new(format!("withdraw {amount}"), cluster::withdraw(self.cluster, amount.units)))
    }

    fn liquidate(self) -> anyhow::Result<Action> {
        let count = self.cluster.cluster.validator_count;
        self.caller.confirm(&format!(
            "the operators stop signing for {}, which {} penalised while active",
            plural(count, "validator"),
            by_count(count, "is", "are")
        ))?;
        let encode = if self.is_legacy() { cluster::liquidate_legacy } else { cluster::liquidate };
        Ok(Action::new("liquidate", encode(self.owner, self.cluster)))
    }

    async fn reactivate(self, funding: &FundingArgs) -> anyhow::Result<Action> {
        ensure!(!self.is_legacy(), crate::chain::NOT_MIGRATED);
        let amount = self.opening_deposit(funding).await?;
        let call = cluster::reactivate(self.registry.generation, self.cluster, amount.units);
        Ok(Action::new(format!("reactivate with {amount}"), call).paying(amount.units))
    }

    async fn migrate(self, funding: &FundingArgs) -> anyhow::Result<Action> {
        ensure!(self.is_legacy(), "IncorrectClusterVersion: the cluster pays in ETH already");
        let amount = self.opening_deposit(funding).await?;
        Ok(Action::new(format!("migrate to ETH with {amount}"), cluster::migrate(self.cluster, amount.units))
            .paying(amount.units))
    }

    /// What the owner pays into a cluster that starts anew.
    async fn opening_deposit(&self, funding: &FundingArgs) -> anyhow::Result<Money> {
        self.caller.must_be(self.owner)?;
        let funds = self.registry.quote(self.owner, &self.cluster, 0).await?.funds;
        let amount = funding.deposit(self.registry, &funds)?;
        if let Some(shortfall) = funds.shortfall(amount.units) {
            self.caller.refuse(staking::Error::WouldRevert(shortfall))?;
        }
        Ok(amount)
    }
}
