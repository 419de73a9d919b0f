//! The calls that change a cluster's balance or state.

use alloy_primitives::{Address, B256, U256};
use anyhow::{bail, ensure};
use clap::{ArgGroup, Args, Subcommand};
use common::address;
use common::words::{by_count, listed, plural};
use contracts_abi::call::cluster;
use contracts_abi::view::accounting::Books;
use contracts_abi::{ClusterRef, Generation};
use serde_json::json;
use staking::{Staking, TopUp};
use types::OperatorId;

use super::help;
use crate::chain::args::{CallArgs, FundingArgs, call_and_print, committee, warn_if_unitless};
use crate::chain::history::History;
use crate::chain::stake_args::StakeArgs;
use crate::chain::{
    Action, Added, Amount, Caller, ChainError, Funds, Money, NOT_MIGRATED, Proof, Registry, SHORT_RUNWAY_DAYS,
};
use crate::exit::{Exit, reported};
use crate::output::Output;

#[derive(Debug, Subcommand)]
pub enum CallCommand {
    /// Withdraw from a cluster's balance
    #[command(after_long_help = help::CLUSTER_WITHDRAW)]
    Withdraw(WithdrawArgs),
    /// Liquidate a cluster and collect its balance
    #[command(after_long_help = help::CLUSTER_LIQUIDATE)]
    Liquidate(Target),
    /// Reactivate a liquidated cluster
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
    /// The cluster's owner; the calling account by default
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
    stake: StakeArgs,
    #[command(flatten)]
    of: Target,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("payment").args(["amount", "days"]).required(true))]
pub struct DepositArgs {
    /// Deposit only if the runway is shorter than this; 90% of --days by default
    #[arg(long, value_name = "N", conflicts_with = "amount", value_parser = clap::value_parser!(u32).range(1..))]
    below_days: Option<u32>,
    /// With --days, deposit even into a liquidated cluster; this does not reactivate it
    #[arg(long)]
    allow_liquidated: bool,
    #[command(flatten)]
    pay: PayArgs,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("how_much").required(true))]
pub struct WithdrawArgs {
    /// The amount, in base units or like 0.5eth
    #[arg(long, value_name = "AMOUNT", group = "how_much")]
    amount: Option<Amount>,
    /// Withdraw everything above a runway of this many days
    #[arg(long, value_name = "N", group = "how_much", value_parser = clap::value_parser!(u32).range(1..))]
    keep_days: Option<u32>,
    /// Withdraw the whole balance of a cluster without validators
    #[arg(long, group = "how_much")]
    all: bool,
    /// Withdraw --amount even if the next oracle report would liquidate the cluster
    #[arg(long)]
    allow_short_runway: bool,
    #[command(flatten)]
    stake: StakeArgs,
    #[command(flatten)]
    of: Target,
}

#[derive(Debug, Args)]
pub struct UpdateArgs {
    /// The block of the oracles' Merkle root
    #[arg(long, value_name = "NUMBER")]
    block: u64,
    /// Total effective balance of the cluster's validators, in whole ETH
    #[arg(long, value_name = "ETHER")]
    effective_balance: u32,
    /// The Merkle proof from an oracle
    #[arg(long, value_name = "HASH,..", value_delimiter = ',')]
    proof: Vec<B256>,
    #[command(flatten)]
    of: Target,
}

pub async fn deposit(args: &DepositArgs, out: Output) -> anyhow::Result<()> {
    let PayArgs { funding, stake, of } = &args.pay;
    let ids = committee(&of.operators)?;
    let without_beacon = StakeArgs { beacon_url: None, ..stake.clone() };
    let open =
        async || anyhow::Ok(Staking::from(without_beacon.apply(of.call.chain.registry(out).await?).await?));
    let (mut staking, mut stake_problem) = (open().await?, None);
    // A fixed amount needs no beacon node, and a scheduled top-up must work when it is down.
    let beacon_url = of.call.chain.beacon_url(stake.beacon_url.as_deref())?;
    if let Some(url) = beacon_url.as_ref().filter(|_| funding.days.is_some()) {
        staking = match staking.with_beacon_node(url).await {
            Ok(staking) => staking,
            Err(why) => {
                stake_problem = Some(why.to_string());
                open().await?
            }
        };
    }
    let mut how = TopUp::new(funding.funding());
    (how.owner, how.below_days, how.allow_liquidated) = (of.owner, args.below_days, args.allow_liquidated);
    match staking.top_up(&ids, how, of.call.send.signing(out)?).await {
        Ok(mut done) => {
            done.stake_problem = done.stake_problem.or(stake_problem);
            out.result(&done, &done)?;
            let short =
                |why| reported(Exit::Failed, format!("the runway may be shorter than calculated: {why}"));
            done.stake_problem.map(short).map_or(Ok(()), Err)
        }
        Err(staking::Error::Chain(error @ ChainError::Liquidated)) => {
            let because = error.to_string();
            out.result(
                &json!({ "action": null, "is_liquidated": true, "because": because }),
                "nothing was sent",
            )?;
            Err(reported(Exit::Decide, because))
        }
        Err(error) => Err(error.into()),
    }
}

pub async fn run(command: &CallCommand, out: Output) -> anyhow::Result<()> {
    let (of, stake) = match command {
        CallCommand::Reactivate(PayArgs { of, stake, .. })
        | CallCommand::Migrate(PayArgs { of, stake, .. })
        | CallCommand::Withdraw(WithdrawArgs { of, stake, .. }) => (of, Some(stake)),
        CallCommand::UpdateBalance(UpdateArgs { of, .. }) | CallCommand::Liquidate(of) => (of, None),
    };
    let ids = committee(&of.operators)?;
    let mut registry = of.call.chain.registry(out).await?;
    if registry.generation == Generation::V1
        && matches!(command, CallCommand::Migrate(_) | CallCommand::UpdateBalance(_))
    {
        bail!("not supported by this network's registry contract (v1): the function requires v2");
    }
    if let Some(stake) = stake {
        let beacon_url = of.call.chain.beacon_url(stake.beacon_url.as_deref())?;
        registry = StakeArgs { beacon_url, ..stake.clone() }.apply(registry).await?;
    }
    let caller = Caller::open(&registry, of.call.send.signing(out)?, of.owner).await?;
    if let CallCommand::Withdraw(WithdrawArgs { amount: Some(_), .. }) = command {
        caller.must_not_repeat()?;
    }
    let owner = of.owner.unwrap_or(caller.account);
    let counts_stake = match command {
        CallCommand::Withdraw(args) => args.keep_days.is_some() || !args.allow_short_runway,
        CallCommand::Reactivate(_) | CallCommand::Migrate(_) => true,
        CallCommand::UpdateBalance(_) | CallCommand::Liquidate(_) => false,
    };
    let history = if counts_stake {
        registry.await_beacon().await?;
        History::read_for_costs(&registry, owner, &[], Some(&ids)).await?
    } else {
        History::read(&registry, owner, &[], Proof::None).await?
    };
    let cluster = history.cluster(&ids);
    let funds = registry.funds(owner, &cluster).await?;
    let subject = ClusterCall {
        registry: &registry,
        caller: &caller,
        history: &history,
        ids: &ids,
        owner,
        cluster,
        funds,
    };
    let mut action = match command {
        CallCommand::Withdraw(args) => match subject.withdraw(args, out).await? {
            Some(action) => action,
            None => {
                let nothing = json!({ "action": null, "from": caller.account });
                return out.result(&nothing, "nothing to withdraw, so nothing was sent");
            }
        },
        CallCommand::Liquidate(_) => subject.liquidate()?,
        CallCommand::Reactivate(args) => subject.reactivate(&args.funding).await?,
        CallCommand::Migrate(args) => subject.migrate(&args.funding).await?,
        CallCommand::UpdateBalance(args) => subject.update_balance(args).await?,
    };
    action.what = format!("cluster {} of {owner}: {}", listed(&ids), action.what);
    call_and_print(caller, action, out).await
}

/// An existing cluster and the caller changing it.
struct ClusterCall<'a> {
    registry: &'a Registry,
    caller: &'a Caller<'a>,
    history: &'a History,
    ids: &'a [OperatorId],
    owner: Address,
    cluster: ClusterRef,
    /// At current on-chain charges.
    funds: Funds,
}

impl ClusterCall<'_> {
    fn is_legacy(&self) -> bool {
        self.registry.books(self.funds.asset) == Books::Legacy
    }

    /// Builds the call. `None` if `--keep-days` or `--all` finds nothing to take.
    async fn withdraw(self, args: &WithdrawArgs, out: Output) -> anyhow::Result<Option<Action>> {
        self.caller.must_be(self.owner)?;
        let funds = self.registry.outlook(self.history, self.ids).await?;
        let Funds { asset, balance, .. } = funds;
        let needed = |days| Funds { balance: U256::ZERO, ..funds }.deposit_for(self.registry.blocks_in(days));
        let amount = match args.amount {
            Some(amount) => warn_if_unitless(amount).of(asset)?,
            None => asset.money(balance.saturating_sub(args.keep_days.map_or(U256::ZERO, needed))),
        };
        if amount.units.is_zero() && args.amount.is_none() {
            return Ok(None);
        }
        ensure!(
            !amount.units.is_zero(),
            "nothing left to withdraw: the cluster holds {}",
            asset.money(balance)
        );
        let left = Funds { balance: balance.saturating_sub(amount.units), ..funds };
        // Below the on-chain collateral, the contract itself reverts.
        if !funds.is_liquidated && left.balance >= self.funds.collateral {
            if left.is_liquidatable() && !args.allow_short_runway {
                let why = format!(
                    "only {} would remain, but the cluster's effective balance needs a collateral of {}. The next oracle \
                     report would liquidate the cluster",
                    asset.money(left.balance),
                    asset.money(left.collateral)
                );
                return Err(ChainError::ShortRunway(why).into());
            }
            let is_short = |days: &u64| *days < SHORT_RUNWAY_DAYS.into();
            if let Some(days) = self.registry.runway_days(&left).filter(is_short) {
                out.note(format_args!(
                    "warning: the remaining runway is {}. After that, anyone can liquidate the cluster",
                    plural(days, "day")
                ));
            }
        }
        Ok(Some(Action::new(format!("withdraw {amount}"), cluster::withdraw(self.cluster, amount.units))))
    }

    async fn update_balance(self, args: &UpdateArgs) -> anyhow::Result<Action> {
        let ether = args.effective_balance;
        let then = self.registry.at_stake(&self.cluster, self.funds, ether.into()).await?;
        if !self.is_legacy() && then.is_liquidatable() {
            self.caller.confirm(&format!(
                "this may liquidate the cluster: it holds {}, and needs a collateral of {}",
                then.asset.money(then.balance),
                then.asset.money(then.collateral)
            ))?;
        }
        let call = cluster::update_balance(self.owner, self.cluster, args.block, ether, &args.proof);
        Ok(Action::new(format!("set the effective balance to {ether} ETH"), call))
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
        ensure!(!self.is_legacy(), NOT_MIGRATED);
        let amount = self.opening_deposit(funding).await?;
        let call = cluster::reactivate(self.registry.generation, self.cluster, amount.units);
        Ok(Action::new(format!("reactivate with {amount}"), call).paying(amount.units))
    }

    async fn migrate(self, funding: &FundingArgs) -> anyhow::Result<Action> {
        ensure!(self.is_legacy(), "IncorrectClusterVersion: the cluster already pays in ETH");
        let amount = self.opening_deposit(funding).await?;
        Ok(Action::new(format!("migrate to ETH with {amount}"), cluster::migrate(self.cluster, amount.units))
            .paying(amount.units))
    }

    /// The deposit for reactivating or migrating a cluster.
    async fn opening_deposit(&self, funding: &FundingArgs) -> anyhow::Result<Money> {
        self.caller.must_be(self.owner)?;
        let funds = self.registry.quote_cluster(self.history, self.ids, Added::Count(0)).await?.funds;
        let amount = funding.deposit(self.registry, &funds)?;
        if let Some(shortfall) = funds.shortfall(amount.units) {
            self.caller.refuse(staking::Error::WouldRevert(shortfall))?;
        }
        Ok(amount)
    }
}
