//! `capstan operator show`: everything that the registry keeps of one operator.

use std::collections::BTreeMap;
use std::fmt;

use alloy_primitives::Address;
use clap::Args;
use common::time::iso8601;
use common::words::by_count;
use schemars::JsonSchema;
use serde::Serialize;
use staking::chain::{Asset, Money};
use types::OperatorId;

use crate::chain::args::ChainArgs;
use crate::output::Output;

/// `capstan operator show`
#[derive(Debug, Args)]
pub struct OperatorShowArgs {
    /// The operator's id [default: that of the configuration's key]
    #[arg(long, value_name = "ID")]
    id: Option<OperatorId>,
    #[command(flatten)]
    chain: ChainArgs,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Shown {
    id: OperatorId,
    #[schemars(with = "api_client::schema::Address")]
    owner: Address,
    is_removed: bool,
    asset: Asset,
    fee: Money,
    fee_per_year: Money,
    declared_fee: Option<Declared>,
    earnings: BTreeMap<&'static str, Money>,
    validators: u32,
    legacy_validators: u32,
    is_private: bool,
    #[schemars(with = "Vec<api_client::schema::Address>")]
    whitelist: Vec<Address>,
    #[schemars(with = "Option<api_client::schema::Address>")]
    whitelisting_contract: Option<Address>,
}

#[derive(Serialize, JsonSchema)]
struct Declared {
    fee: Money,
    fee_per_year: Money,
    execute_from: String,
    execute_until: String,
}

impl fmt::Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "operator    {}{}", self.id, if self.is_removed { ", removed" } else { "" })?;
        writeln!(f, "owner       {}", self.owner)?;
        writeln!(f, "fee         {} per block, {} per year", self.fee, self.fee_per_year)?;
        if let Some(Declared { fee, fee_per_year, execute_from, execute_until }) = &self.declared_fee {
            writeln!(f, "declared    {fee} per block, {fee_per_year} per year")?;
            writeln!(f, "            to be executed between {execute_from} and {execute_until}")?;
        }
        self.earnings.values().try_for_each(|earned| writeln!(f, "earnings    {earned}"))?;
        writeln!(f, "validators  {}", self.validators)?;
        if self.legacy_validators > 0 {
            writeln!(
                f,
                "            and {} that still {} in SSV",
                self.legacy_validators,
                by_count(self.legacy_validators, "pays", "pay")
            )?;
        }
        writeln!(f, "access      {}", if self.is_private { "private" } else { "public" })?;
        self.whitelist.iter().try_for_each(|account| writeln!(f, "whitelist   {account}"))?;
        self.whitelisting_contract
            .iter()
            .try_for_each(|contract| writeln!(f, "whitelist   by contract {contract}"))
    }
}

/// Runs the command.
///
/// # Errors
/// Wrong network or contract; an unknown operator id.
pub async fn run(args: &OperatorShowArgs, out: Output) -> anyhow::Result<()> {
    let registry = args.chain.registry(out).await?;
    let id = args.chain.operator(args.id, &registry, out).await?;
    let terms = registry.operator_terms(id).await?;
    let fee = terms.asset.money(terms.fee);
    let mut earnings = BTreeMap::new();
    for asset in registry.assets() {
        earnings.insert(asset.name(), registry.earnings(id, *asset).await?);
    }
    let date = |seconds: u64| iso8601(seconds.min(u32::MAX.into()) * 1000);
    let shown = Shown {
        id,
        owner: terms.owner,
        is_removed: terms.is_removed,
        asset: terms.asset,
        fee,
        fee_per_year: registry.per_year(fee),
        declared_fee: registry.declared_fee(id).await?.map(|declared| Declared {
            fee: terms.asset.money(declared.fee),
            fee_per_year: registry.per_year(terms.asset.money(declared.fee)),
            execute_from: date(declared.from),
            execute_until: date(declared.until),
        }),
        earnings,
        validators: terms.validators,
        legacy_validators: terms.legacy_validators,
        is_private: terms.is_private,
        whitelist: registry.whitelist(id).await?,
        whitelisting_contract: terms.whitelisting_contract,
    };
    out.result(&shown, &shown)
}
