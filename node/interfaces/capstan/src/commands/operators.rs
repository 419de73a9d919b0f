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
use serde::Serialize;
use staking::chain::nodes::{Activity, Answer};
use staking::chain::{Amount, Asset, Money, OperatorTerms, Registry};
use types::OperatorId;

use crate::chain::args::{ChainArgs, ListenerArgs};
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
    #[arg(long, value_name = "AMOUNT", help_heading = "Filters")]
    max_yearly_fee: Option<Amount>,
    /// Only operators with capacity for this many more validators
    #[arg(long, value_name = "N", help_heading = "Filters")]
    room: Option<u32>,
    /// Only operators seen on the network within the last epoch
    #[arg(long, requires = "api_url", help_heading = "Filters")]
    heard: bool,
    /// Only operators with at least this participation in their recent duties
    #[arg(long, value_name = "PERCENT", requires = "api_url", help_heading = "Filters", value_parser = clap::value_parser!(u64).range(..=100))]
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
#[derive(Debug, Serialize)]
pub struct OperatorList {
    asset: Asset,
    validator_limit: u32,
    /// The rows, in list order.
    pub operators: Vec<ListedOperator>,
}

/// A listed operator.
#[derive(Debug, Serialize)]
pub struct ListedOperator {
    /// Its id.
    pub id: OperatorId,
    owner: Address,
    fee: Money,
    fee_per_year: Money,
    declared_fee: Option<FeeIncrease>,
    is_private: bool,
    whitelisting_contract: Option<Address>,
    validators: u32,
    legacy_validators: u32,
    is_removed: bool,
    /// Activity seen by a node.
    #[serde(flatten)]
    pub activity: Activity,
}

/// A higher fee that an operator has declared and can still execute.
#[derive(Debug, Serialize)]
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
    /// Builds the list, with activity from the listener node.
    pub(super) async fn of(
        registry: &Registry,
        listener: &ListenerArgs,
        terms: &[OperatorTerms],
    ) -> anyhow::Result<Self> {
        let ids: Vec<_> = terms.iter().map(|terms| terms.id).collect();
        let line = |((terms, increase), activity): ((&OperatorTerms, Option<_>), _)| ListedOperator {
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
            activity,
        };
        let increases = registry.fee_increases(terms).await?;
        let operators =
            terms.iter().zip(increases).zip(listener.activity(registry, &ids).await?).map(line).collect();
        Ok(Self { asset: registry.asset(), validator_limit: registry.validator_limit().await?, operators })
    }

    fn row(&self, one: &ListedOperator, has_fees: bool) -> Vec<String> {
        let access = match (one.is_removed, one.is_private) {
            (true, _) => "removed",
            (false, true) => "private",
            (false, false) => "public",
        };
        let Activity { heard, heard_because, participation_percent, .. } = &one.activity;
        vec![
            one.id.to_string(),
            if has_fees { one.fee_per_year.to_string() } else { String::new() },
            access.to_owned(),
            format!("{} of {}", one.validators, self.validator_limit),
            participation_percent.map_or_else(|| "unknown".to_owned(), |percent| format!("{percent}%")),
            if *heard == Answer::Unknown { "unknown" } else { heard_because }.to_owned(),
        ]
    }

    /// The distinct reasons why operators' activity is unknown.
    fn unknown_because(&self) -> BTreeSet<&str> {
        let unknown = self.operators.iter().filter(|one| one.activity.heard == Answer::Unknown);
        unknown.map(|one| one.activity.heard_because.as_str()).collect()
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
        self.unknown_because()
            .iter()
            .try_for_each(|why| writeln!(f, "{}", wrap(&format!("unknown: {why}"), WIDTH).join("\n")))
    }
}

/// Runs the command.
///
/// # Errors
/// Wrong network or contract; an unknown operator id.
pub async fn run(args: &OperatorsArgs, out: Output) -> anyhow::Result<()> {
    let registry = args.chain.registry(out).await?;
    let mut list = OperatorList::of(&registry, &args.listener, &matching(args, &registry).await?).await?;
    if args.heard || args.min_participation.is_some() {
        list.unknown_because().iter().for_each(|why| {
            out.note(format_args!("warning: operators with unknown participation are omitted: {why}"));
        });
    }
    list.operators.retain(|ListedOperator { activity, .. }| {
        (!args.heard || activity.heard == Answer::Yes)
            && activity.participation_percent >= args.min_participation
    });
    match args.sort {
        Order::Id => list.operators.sort_by_key(|one| one.id),
        Order::Fee => list.operators.sort_by_key(|one| one.fee.units),
        Order::Validators => list.operators.sort_by_key(|one| Reverse(one.validators)),
        Order::Participation => list.operators.sort_by_key(|one| Reverse(one.activity.participation_percent)),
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
