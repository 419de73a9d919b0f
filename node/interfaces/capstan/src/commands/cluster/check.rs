//! `capstan cluster check`: whether an owner can use some operators, and what it costs.

use std::fmt;

use alloy_primitives::Address;
use clap::Args;
use common::address;
use common::table::{WIDTH, wrap};
use common::words::plural;
use schemars::JsonSchema;
use serde::Serialize;
use staking::Quorum;
use staking::chain::history::History;
use staking::chain::nodes::Answer;
use staking::chain::{Added, Money, Quote};
use types::OperatorId;

use crate::chain::args::{ChainArgs, ListenerArgs, committee};
use crate::chain::stake_args::StakeArgs;
use crate::commands::operators::OperatorList;
use crate::exit::{Exit, reported, usage};
use crate::output::Output;

/// The width of the labels.
const INDENT: &str = "                  ";

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// Ids of 4, 7, 10 or 13 operators
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', required = true)]
    operators: Vec<OperatorId>,
    /// The account that will register the validators
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    owner: Address,
    /// Number of validators to add; by default the number in --deposit-data, or 1
    #[arg(long, value_name = "N")]
    validators: Option<u32>,
    /// The runway to quote a deposit for
    #[arg(long, value_name = "N", default_value_t = 365)]
    days: u32,
    #[command(flatten)]
    chain: ChainArgs,
    #[command(flatten)]
    listener: ListenerArgs,
    #[command(flatten)]
    stake: StakeArgs,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct CheckResult {
    /// The contract takes the validators, and the committee is not known to be dead.
    usable: bool,
    obstacles: Vec<String>,
    /// Whether enough of the operators run.
    quorum: Quorum,
    /// The operators that do not run.
    silent: Vec<OperatorId>,
    /// Validator count, including the new ones.
    validators: u32,
    network_fee_per_year: Money,
    cost_per_year: Money,
    balance: Money,
    collateral: Money,
    smallest_deposit: Money,
    days: u32,
    deposit_for_days: Money,
    /// Some validators' stake is not known, so the cost, the collateral and the deposits may be higher.
    is_lower_bound: bool,
    #[serde(flatten)]
    list: OperatorList,
}

impl fmt::Display for CheckResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.list)?;
        let usable = match (self.usable, self.quorum.answer) {
            (false, _) => "NO",
            (true, Answer::Yes) => "yes",
            (true, _) => "by the contract only",
        };
        writeln!(f, "usable            {usable}")?;
        self.obstacles.iter().try_for_each(|why| writeln!(f, "{INDENT}{why}"))?;
        let because = wrap(&self.quorum.because, WIDTH - INDENT.len());
        writeln!(f, "operators         {}", because.join(&format!("\n{INDENT}")))?;
        let bound = if self.is_lower_bound { "at least " } else { "" };
        writeln!(f, "network fee       {} a year for each validator of 32 ETH", self.network_fee_per_year)?;
        writeln!(
            f,
            "total cost        {bound}{} a year for {}",
            self.cost_per_year,
            plural(self.validators, "validator")
        )?;
        writeln!(f, "balance           {}", self.balance)?;
        writeln!(
            f,
            "smallest deposit  {bound}{} (covers the collateral, but no runway)",
            self.smallest_deposit
        )?;
        write!(f, "deposit           {bound}{} for {}", self.deposit_for_days, plural(self.days, "day"))
    }
}

pub async fn run(args: &CheckArgs, out: Output) -> anyhow::Result<()> {
    let ids = committee(&args.operators)?;
    let registry = args.stake.open(&args.chain, out).await?;
    let registry = args.listener.add_to(registry, &args.chain, out)?;
    let terms = registry.terms_of(&ids).await?;
    let history = History::read_for_costs(&registry, args.owner, &ids, Some(&ids)).await?;
    let cluster = history.cluster(&ids);
    let registered = history.registrations();
    let keys: Vec<_> = registry.deposited_keys().filter(|key| !registered.contains_key(key)).collect();
    let (count, added) = if args.stake.deposit_data.is_empty() {
        let count = args.validators.unwrap_or(1);
        (count, Added::Count(count))
    } else {
        (u32::try_from(keys.len()).unwrap_or(u32::MAX), Added::Keys(&keys))
    };
    if args.validators.is_some_and(|given| given != count) {
        return Err(usage(format!(
            "--validators does not match --deposit-data, which contains {}: omit --validators",
            plural(count, "new validator")
        )));
    }
    let Quote { outlook, obstacle } = registry.quote_cluster(&history, &ids, added).await?;
    let is_lower_bound = outlook.is_doubtful();
    let funds = outlook.unless_failed()?;
    let mut obstacles = registry.objections(args.owner, &ids.iter().map(|id| (*id, count)).collect()).await?;
    obstacles.extend(obstacle.map(str::to_owned));
    for one in terms.iter().filter(|one| !one.is_removed) {
        obstacles.extend(history.operators(&registry, &[one.id]).await.err().map(|error| error.to_string()));
    }
    let judgement = registry.judge_operators(ids.clone()).await;
    let quorum = judgement.quorum(&ids);
    obstacles.extend((quorum.answer == Answer::No).then(|| "too few of the operators run".to_owned()));
    let list = OperatorList::of(&registry, &judgement, &terms).await?;
    let money = |units| funds.asset.money(units);
    let checked = CheckResult {
        usable: obstacles.is_empty(),
        obstacles,
        quorum,
        silent: list
            .operators
            .iter()
            .filter(|one| one.record.running == Answer::No)
            .map(|one| one.id)
            .collect(),
        validators: cluster.cluster.validator_count.saturating_add(count),
        network_fee_per_year: registry.per_year(registry.network_fee().await?),
        cost_per_year: registry.per_year(money(funds.burn_rate)),
        balance: money(funds.balance),
        collateral: money(funds.collateral),
        smallest_deposit: money(funds.deposit_for(0)),
        days: args.days,
        deposit_for_days: money(funds.deposit_for(registry.blocks_in(args.days))),
        is_lower_bound,
        list,
    };
    out.result(&checked, &checked)?;
    if checked.usable { Ok(()) } else { Err(reported(Exit::Failed, "this owner cannot use these operators")) }
}
