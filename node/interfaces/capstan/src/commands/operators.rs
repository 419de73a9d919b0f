//! `capstan operators`: the operators of a network, to choose from.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;

use alloy_primitives::Address;
use clap::{Args, ValueEnum};
use common::address;
use common::table::{Column, Table, WIDTH, wrap};
use common::time::iso8601;
use contracts_abi::view::accounting::DeclaredFee;
use schemars::JsonSchema;
use serde::Serialize;
use staking::chain::nodes::{Activity, Answer};
use staking::chain::{Amount, Asset, Judgement, Money, OperatorRecord, OperatorTerms, Registry};
use types::OperatorId;

use crate::chain::amounts::yearly_fee;
use crate::chain::args::{ChainArgs, ListenerArgs};
use crate::chain::stake_args::StakeArgs;
use crate::exit::usage;
use crate::output::Output;

/// `capstan operators`
#[derive(Debug, Args)]
pub struct OperatorsArgs {
    #[command(flatten)]
    chain: ChainArgs,
    #[command(flatten)]
    listener: ListenerArgs,
    /// Sort order
    #[arg(long, value_enum, default_value_t = Order::Id)]
    sort: Order,
    /// Only these operators, even if removed
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',', help_heading = "Filters")]
    ids: Vec<OperatorId>,
    /// Only operators that this account registered
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse, help_heading = "Filters")]
    owned_by: Option<Address>,
    /// Only public operators
    #[arg(long, help_heading = "Filters")]
    public: bool,
    /// Only public operators, and private operators that whitelist this account
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse, help_heading = "Filters")]
    usable_by: Option<Address>,
    /// Only operators that charge at most this per validator and year, such as 0.005eth
    #[arg(long, value_name = "AMOUNT", value_parser = yearly_fee, help_heading = "Filters")]
    max_yearly_fee: Option<Amount>,
    /// Only operators with capacity for this many more validators
    #[arg(long, value_name = "N", help_heading = "Filters")]
    room: Option<u32>,
    /// Only operators whose validators attest, or that the node hears
    #[arg(long, help_heading = "Filters")]
    running: bool,
    /// Only operators that the node heard within the last epoch
    #[arg(long, help_heading = "Filters")]
    heard: bool,
    /// Only operators with at least this participation in the duties that the node saw
    #[arg(long, value_name = "PERCENT", help_heading = "Filters", value_parser = clap::value_parser!(u64).range(..=100))]
    min_participation: Option<u64>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Order {
    Id,
    Fee,
    Validators,
    Participation,
}

/// Operators with their fees, limits and recent activity.
#[derive(Debug, Serialize, JsonSchema)]
pub struct OperatorList {
    asset: Asset,
    validator_limit: u32,
    /// The rows, in list order.
    pub operators: Vec<ListedOperator>,
}

/// A listed operator.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ListedOperator {
    /// Its id.
    pub id: OperatorId,
    #[schemars(with = "api_client::schema::Address")]
    owner: Address,
    fee: Money,
    fee_per_year: Money,
    declared_fee: Option<FeeIncrease>,
    is_private: bool,
    #[schemars(with = "Option<api_client::schema::Address>")]
    whitelisting_contract: Option<Address>,
    validators: u32,
    legacy_validators: u32,
    is_removed: bool,
    /// Whether it runs.
    #[serde(flatten)]
    pub record: OperatorRecord,
}

/// A higher fee that an operator has declared and can still execute.
#[derive(Debug, Serialize, JsonSchema)]
struct FeeIncrease {
    fee: Money,
    fee_per_year: Money,
    execute_from: String,
    execute_until: String,
}

impl FeeIncrease {
    fn of(registry: &Registry, declared: DeclaredFee) -> Self {
        let (fee, date) = (registry.asset().money(declared.fee), |seconds: u64| {
            iso8601(seconds.min(u32::MAX.into()) * 1000)
        });
        Self {
            fee,
            fee_per_year: registry.per_year(fee),
            execute_from: date(declared.from),
            execute_until: date(declared.until),
        }
    }
}

impl OperatorList {
    /// Builds the list of these operators, which are judged.
    pub(super) async fn of(
        registry: &Registry,
        judgement: &Judgement,
        terms: &[OperatorTerms],
    ) -> anyhow::Result<Self> {
        let line = |(terms, increase): (&OperatorTerms, Option<_>)| ListedOperator {
            id: terms.id,
            owner: terms.owner,
            fee: terms.asset.money(terms.fee),
            fee_per_year: registry.per_year(terms.asset.money(terms.fee)),
            declared_fee: increase.map(|declared| FeeIncrease::of(registry, declared)),
            is_private: terms.is_private,
            whitelisting_contract: terms.whitelisting_contract,
            validators: terms.validators,
            legacy_validators: terms.legacy_validators,
            is_removed: terms.is_removed,
            record: judgement.operator(terms.id),
        };
        let increases = registry.fee_increases(terms).await?;
        let operators = terms.iter().zip(increases).map(line).collect();
        Ok(Self { asset: registry.asset(), validator_limit: registry.validator_limit().await?, operators })
    }

    fn row(&self, one: &ListedOperator, has_fees: bool) -> Vec<String> {
        let access = match (one.is_removed, one.is_private) {
            (true, _) => "removed",
            (false, true) => "private",
            (false, false) => "public",
        };
        let OperatorRecord {
            running,
            committees_attesting: attesting,
            committees_silent: silent,
            activity,
            ..
        } = &one.record;
        let Activity { heard, heard_because, participation_percent, .. } = activity;
        vec![
            one.id.to_string(),
            if has_fees { one.fee_per_year.to_string() } else { String::new() },
            access.to_owned(),
            format!("{} of {}", one.validators, self.validator_limit),
            running.name().to_owned(),
            if attesting + silent == 0 {
                String::new()
            } else {
                format!("{attesting} of {}", attesting + silent)
            },
            participation_percent.map(|percent| format!("{percent}%")).unwrap_or_default(),
            if *heard == Answer::Unknown { String::new() } else { heard_because.clone() },
        ]
    }

    /// The distinct reasons why it is not known whether operators run.
    fn unknown_because(&self) -> BTreeSet<&str> {
        let unknown = self.operators.iter().filter(|one| one.record.running == Answer::Unknown);
        unknown.map(|one| one.record.running_because.as_str()).collect()
    }

    /// The distinct reasons why a node cannot tell of operators.
    fn unheard_because(&self) -> BTreeSet<&str> {
        let activities = self.operators.iter().map(|one| &one.record.activity);
        activities.filter(|one| one.heard == Answer::Unknown).map(|one| one.heard_because.as_str()).collect()
    }
}

impl fmt::Display for OperatorList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.operators.is_empty() {
            return writeln!(f, "no operator matches");
        }
        let columns = vec![
            Column::number("id"),
            Column::text("fee a year"),
            Column::text("access"),
            Column::number("validators"),
            Column::text("running"),
            Column::number("committees attest"),
            Column::number("took part"),
            Column::text("last heard"),
        ];
        let has_fees = self.operators.iter().any(|one| !one.fee.units.is_zero());
        let rows = self.operators.iter().map(|one| self.row(one, has_fees)).collect();
        write!(f, "{}", Table::new(1, columns, rows))?;
        if !has_fees {
            writeln!(f, "none of these operators charges a fee")?;
        }
        for one in &self.operators {
            if let Some(FeeIncrease { fee_per_year, execute_from, .. }) = &one.declared_fee {
                writeln!(
                    f,
                    "fee increase: operator {} has declared {fee_per_year} a year, from {execute_from} on",
                    one.id
                )?;
            }
        }
        self.unknown_because().iter().try_for_each(|why| writeln!(f, "{}", wrap(why, WIDTH).join("\n")))
    }
}

/// Runs the command.
///
/// # Errors
/// Wrong network or contract; an unknown operator id.
pub async fn run(args: &OperatorsArgs, out: Output) -> anyhow::Result<()> {
    let needs_node = args.heard || args.min_participation.is_some();
    if needs_node && args.listener.api_url.is_none() && args.chain.configuration()?.is_none() {
        return Err(usage("--heard and --min-participation need a node: pass --api-url or --config"));
    }
    let sources = StakeArgs::default();
    // With no source at all, an empty list would say that no operator runs.
    let registry = if args.running && args.listener.api_url.is_none() {
        sources.open_with_beacon(&args.chain, out).await?
    } else {
        sources.open_for_call(&args.chain, out).await?
    };
    let registry = args.listener.add_to(registry, &args.chain, out)?;
    let terms = matching(args, &registry).await?;
    let judgement = registry.judge_operators(terms.iter().map(|one| one.id)).await;
    let mut list = OperatorList::of(&registry, &judgement, &terms).await?;
    for why in list.unknown_because().iter().filter(|_| args.running) {
        out.note(format_args!("warning: operators are omitted that are {why}"));
    }
    for why in list.unheard_because().iter().filter(|_| needs_node) {
        out.note(format_args!("warning: operators with unknown participation are omitted: {why}"));
    }
    list.operators.retain(|ListedOperator { record, .. }| {
        (!args.running || record.running == Answer::Yes)
            && (!args.heard || record.activity.heard == Answer::Yes)
            && record.activity.participation_percent >= args.min_participation
    });
    match args.sort {
        Order::Id => list.operators.sort_by_key(|one| one.id),
        Order::Fee => list.operators.sort_by_key(|one| one.fee.units),
        Order::Validators => list.operators.sort_by_key(|one| Reverse(one.validators)),
        Order::Participation => {
            list.operators.sort_by_key(|one| Reverse(one.record.activity.participation_percent));
        }
    }
    out.result(&list, &list)
}

/// Returns the operators that pass the filters on on-chain data.
async fn matching(args: &OperatorsArgs, registry: &Registry) -> anyhow::Result<Vec<OperatorTerms>> {
    let max_fee = args.max_yearly_fee.map(|fee| fee.of(registry.asset())).transpose()?;
    let limit = registry.validator_limit().await?;
    let mut all =
        if args.ids.is_empty() { registry.operators().await? } else { registry.terms_of(&args.ids).await? };
    all.retain(|one| {
        args.owned_by.is_none_or(|owner| owner == one.owner)
            && !(args.public && one.is_private)
            && max_fee.is_none_or(|max| registry.per_year(one.asset.money(one.fee)).units <= max.units)
            && args.room.is_none_or(|room| room <= limit.saturating_sub(one.validators))
    });
    match args.usable_by {
        Some(account) => Ok(registry.admitting(all, account).await?),
        None => Ok(all),
    }
}
