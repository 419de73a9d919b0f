//! The calls that change a cluster's balance or state.

use alloy_primitives::{Address, B256, U256};
use anyhow::{bail, ensure};
use api_client::ErrorCode;
use clap::{ArgGroup, Args, Subcommand};
use common::address;
use common::words::{by_count, listed, plural};
use contracts_abi::call::cluster;
use contracts_abi::view::accounting::Books;
use contracts_abi::{ClusterRef, Generation};
use schemars::JsonSchema;
use serde::Serialize;
use staking::chain::history::History;
use staking::chain::{
    Action, Added, Amount, Asset, Caller, ChainError, Funds, Money, NOT_MIGRATED, Outlook, Proof, Registry,
    Runway,
};
use staking::{Risk, Staking, TopUp};
use types::OperatorId;

use super::help;
use crate::chain::amounts::payment;
use crate::chain::args::{CallArgs, FundingArgs, RunwayArgs, call_and_print, committee};
use crate::chain::stake_args::StakeArgs;
use crate::exit::{Exit, coded, reported};
use crate::output::Output;

const IF_LIVE: &str = "stop every other validator client that has their keys, and try again in two epochs";

#[derive(Debug, Subcommand)]
pub enum CallCommand {
    /// Withdraw from a cluster's balance
    #[command(after_long_help = help::CLUSTER_WITHDRAW)]
    Withdraw(WithdrawArgs),
    /// Liquidate a cluster and collect its balance
    #[command(after_long_help = help::CLUSTER_LIQUIDATE)]
    Liquidate(LiquidateArgs),
    /// Reactivate a liquidated cluster
    #[command(after_long_help = help::CLUSTER_REACTIVATE)]
    Reactivate(OpenArgs),
    /// Move a cluster from paying in SSV to paying in ETH
    #[command(after_long_help = help::CLUSTER_MIGRATE)]
    Migrate(OpenArgs),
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

/// A call that starts to charge a cluster.
#[derive(Debug, Args)]
pub struct OpenArgs {
    /// Restart a liquidated cluster without checking that its validators are silent. If another client signs
    /// for them, they will be slashed
    #[arg(long)]
    allow_live: bool,
    #[command(flatten)]
    runway: RunwayArgs,
    #[command(flatten)]
    pay: PayArgs,
}

#[derive(Debug, Args)]
pub struct LiquidateArgs {
    /// Liquidate your own cluster without checking that its validators have exited: active ones go offline
    /// and are penalised
    #[arg(long)]
    allow_live: bool,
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
    /// The amount, like 0.5eth or in base units
    #[arg(long, value_name = "AMOUNT", value_parser = payment, group = "how_much")]
    amount: Option<Amount>,
    /// Withdraw everything above a runway of this many days
    #[arg(long, value_name = "N", group = "how_much", value_parser = clap::value_parser!(u32).range(1..))]
    keep_days: Option<u32>,
    /// Withdraw the whole balance of a cluster without validators
    #[arg(long, group = "how_much")]
    all: bool,
    #[command(flatten)]
    runway: RunwayArgs,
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
    runway: RunwayArgs,
    #[command(flatten)]
    of: Target,
}

/// Nothing was sent, since the cluster is liquidated.
#[derive(Serialize, JsonSchema)]
pub(crate) struct NotDeposited {
    action: (),
    is_liquidated: bool,
    because: String,
}

/// Nothing was sent, since there is nothing to withdraw.
#[derive(Serialize, JsonSchema)]
pub(crate) struct NotWithdrawn {
    action: (),
    #[schemars(with = "api_client::schema::Address")]
    from: Address,
}

pub async fn deposit(args: &DepositArgs, out: Output) -> anyhow::Result<()> {
    let PayArgs { funding, stake, of } = &args.pay;
    let ids = committee(&of.operators)?;
    let staking = Staking::from(stake.open_for_call(&of.call.chain, out).await?);
    let mut how = TopUp::new(funding.funding());
    (how.owner, how.below_days, how.allow_liquidated) = (of.owner, args.below_days, args.allow_liquidated);
    match staking.top_up(&ids, how, of.call.send.signing(&of.call.chain, out)?).await {
        Ok(done) => {
            out.result(&done, &done)?;
            let short =
                |why| reported(Exit::Failed, format!("the runway may be shorter than calculated: {why}"));
            done.stake_problem.map(short).map_or(Ok(()), Err)
        }
        Err(staking::Error::Chain(error @ ChainError::Liquidated)) => {
            let because = error.to_string();
            out.result(
                &NotDeposited { action: (), is_liquidated: true, because: because.clone() },
                "nothing was sent",
            )?;
            Err(reported(Exit::Decide, because))
        }
        Err(error) => Err(error.into()),
    }
}

impl CallCommand {
    const fn target(&self) -> &Target {
        match self {
            Self::Reactivate(args) | Self::Migrate(args) => &args.pay.of,
            Self::Withdraw(WithdrawArgs { of, .. })
            | Self::UpdateBalance(UpdateArgs { of, .. })
            | Self::Liquidate(LiquidateArgs { of, .. }) => of,
        }
    }

    /// Opens the registry, with the sources that this call's checks need.
    async fn open(&self, out: Output) -> anyhow::Result<Registry> {
        let chain = &self.target().call.chain;
        match self {
            Self::Reactivate(args) | Self::Migrate(args) => args.pay.stake.open_for_call(chain, out).await,
            Self::Withdraw(args) => args.stake.open_for_call(chain, out).await,
            Self::Liquidate(args) if !args.allow_live => StakeArgs::default().open_for_call(chain, out).await,
            Self::Liquidate(_) | Self::UpdateBalance(_) => chain.registry(out).await,
        }
    }
}

pub async fn run(command: &CallCommand, out: Output) -> anyhow::Result<()> {
    let of = command.target();
    let ids = committee(&of.operators)?;
    let registry = command.open(out).await?;
    if registry.generation == Generation::V1
        && matches!(command, CallCommand::Migrate(_) | CallCommand::UpdateBalance(_))
    {
        bail!(coded(
            ErrorCode::ContractRefuses,
            "not supported by this network's registry contract (v1): the function requires v2"
        ));
    }
    let caller = Caller::open(&registry, of.call.send.signing(&of.call.chain, out)?, of.owner).await?;
    if let CallCommand::Withdraw(WithdrawArgs { amount: Some(_), .. }) = command {
        caller.must_not_repeat()?;
    }
    let owner = of.owner.unwrap_or(caller.account);
    let history = match command {
        CallCommand::Withdraw(args) if args.keep_days.is_some() || !args.runway.allow_short_runway => {
            History::read_for_costs(&registry, owner, &[], Some(&ids)).await?
        }
        CallCommand::Liquidate(args) if owner == caller.account && !args.allow_live => {
            History::read_for_validators(&registry, owner, &[], Some(&ids)).await?
        }
        CallCommand::Reactivate(_) | CallCommand::Migrate(_) => {
            History::read_for_validators(&registry, owner, &[], Some(&ids)).await?
        }
        CallCommand::Withdraw(_) | CallCommand::Liquidate(_) | CallCommand::UpdateBalance(_) => {
            History::read(&registry, owner, &[], Proof::None).await?
        }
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
    let (mut action, runway) = match command {
        CallCommand::Withdraw(args) => match subject.withdraw(args).await? {
            Some(checked) => checked,
            None => {
                let nothing = NotWithdrawn { action: (), from: caller.account };
                return out.result(&nothing, "nothing to withdraw, so nothing was sent");
            }
        },
        CallCommand::Liquidate(args) => (subject.liquidate(args).await?, None),
        CallCommand::Reactivate(args) => subject.reactivate(args).await?,
        CallCommand::Migrate(args) => subject.migrate(args).await?,
        CallCommand::UpdateBalance(args) => subject.update_balance(args).await?,
    };
    action.what = format!("cluster {} of {owner}: {}", listed(&ids), action.what);
    call_and_print(caller, action, runway, out).await
}

/// A call that has passed its checks, and the runway that it leaves.
type Checked = (Action, Option<Runway>);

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
    async fn withdraw(self, args: &WithdrawArgs) -> anyhow::Result<Option<Checked>> {
        self.caller.must_be(self.owner)?;
        let is_waived = args.runway.allow_short_runway;
        // Otherwise the fees depend on no balance.
        let is_weighed = self.funds.asset == Asset::Eth && self.cluster.cluster.validator_count > 0;
        Risk::ShortRunway.rule_out(is_waived || !is_weighed, self.registry.await_beacon()).await?;
        let outlook = self.registry.outlook(self.history, self.ids).await?;
        let funds = outlook.funds;
        let Funds { asset, balance, .. } = funds;
        let needed = |days| Funds { balance: U256::ZERO, ..funds }.deposit_for(self.registry.blocks_in(days));
        let amount = match args.amount {
            Some(amount) => amount.of(asset)?,
            None => asset.money(balance.saturating_sub(args.keep_days.map_or(U256::ZERO, needed))),
        };
        if amount.units.is_zero() && args.amount.is_none() {
            return Ok(None);
        }
        ensure!(
            !amount.units.is_zero(),
            coded(
                ErrorCode::NothingToWithdraw,
                format!("nothing left to withdraw: the cluster holds {}", asset.money(balance))
            )
        );
        ensure!(
            amount.units <= balance,
            coded(
                ErrorCode::InsufficientFunds,
                format!("insufficient balance: the cluster holds {}", asset.money(balance))
            )
        );
        let action = Action::new(format!("withdraw {amount}"), cluster::withdraw(self.cluster, amount.units));
        if funds.is_liquidated {
            return Ok(Some((action, None)));
        }
        let funds = Funds { balance: balance.saturating_sub(amount.units), ..funds };
        let runway =
            self.registry.must_keep_runway(self.ids, Outlook { funds, ..outlook }, is_waived).await?;
        Ok(Some((action, Some(runway))))
    }

    async fn update_balance(self, args: &UpdateArgs) -> anyhow::Result<Checked> {
        let ether = args.effective_balance;
        let funds = self.registry.at_stake(&self.cluster, self.funds, ether.into()).await?;
        // The contract liquidates a cluster that lacks its collateral after any report.
        let is_risky = funds.burn_rate > self.funds.burn_rate || funds.is_liquidatable();
        let mut runway = None;
        if is_risky && !funds.is_liquidated && !self.is_legacy() {
            // A report is of the past.
            let after = Outlook { funds, unknown: None, may_grow: true };
            runway =
                Some(self.registry.must_leave_runway(self.ids, after, args.runway.allow_short_runway).await?);
        }
        let call = cluster::update_balance(self.owner, self.cluster, args.block, ether, &args.proof);
        Ok((Action::new(format!("set the effective balance to {ether} ETH"), call), runway))
    }

    async fn liquidate(self, args: &LiquidateArgs) -> anyhow::Result<Action> {
        if self.caller.account != self.owner {
            let count = self.cluster.cluster.validator_count;
            self.caller.confirm(&format!(
                "the operators stop signing for {} of another owner, which {} penalised while active",
                plural(count, "validator"),
                by_count(count, "is", "are")
            ))?;
        } else if !self.funds.is_liquidated {
            self.registry.must_have_exited(&self.history.validators_of(self.ids), args.allow_live).await?;
        }
        let encode = if self.is_legacy() { cluster::liquidate_legacy } else { cluster::liquidate };
        Ok(Action::new("liquidate", encode(self.owner, self.cluster)))
    }

    async fn reactivate(self, args: &OpenArgs) -> anyhow::Result<Checked> {
        ensure!(!self.is_legacy(), coded(ErrorCode::ContractRefuses, NOT_MIGRATED));
        let (amount, runway) = self.check_opening(args).await?;
        let call = cluster::reactivate(self.registry.generation, self.cluster, amount.units);
        Ok((Action::new(format!("reactivate with {amount}"), call).paying(amount.units), Some(runway)))
    }

    async fn migrate(self, args: &OpenArgs) -> anyhow::Result<Checked> {
        ensure!(
            self.is_legacy(),
            coded(ErrorCode::ContractRefuses, "IncorrectClusterVersion: the cluster already pays in ETH")
        );
        let (amount, runway) = self.check_opening(args).await?;
        let call = cluster::migrate(self.cluster, amount.units);
        Ok((Action::new(format!("migrate to ETH with {amount}"), call).paying(amount.units), Some(runway)))
    }

    /// Checks a reactivation or a migration. Returns its deposit, and the runway that this buys.
    async fn check_opening(&self, args: &OpenArgs) -> anyhow::Result<(Money, Runway)> {
        let registry = self.registry;
        self.caller.must_be(self.owner)?;
        if self.funds.is_liquidated {
            let keys = self.history.validators_of(self.ids);
            registry.must_be_silent(self.history, &keys, IF_LIVE, args.allow_live).await?;
        }
        let is_waived = args.runway.allow_short_runway;
        Risk::ShortRunway.rule_out(is_waived, registry.await_beacon()).await?;
        let outlook = registry.quote_cluster(self.history, self.ids, Added::Count(0)).await?.outlook;
        let amount = args.pay.funding.deposit(registry, &outlook.funds)?;
        if let Some(shortfall) = outlook.funds.shortfall(amount.units) {
            self.caller.refuse(staking::Error::WouldRevert(shortfall))?;
        }
        let after = outlook.after_deposit(amount.units);
        Ok((amount, registry.must_leave_runway(self.ids, after, is_waived).await?))
    }
}
