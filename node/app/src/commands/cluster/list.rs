//! `capstan cluster list`: the clusters of some owners, with balance and runway.

use std::collections::BTreeSet;
use std::fmt;

use alloy_primitives::Address;
use clap::Args;
use common::address;
use common::words::{listed, plural};
use serde::Serialize;

use crate::chain::args::ChainArgs;
use crate::chain::history::History;
use crate::chain::stake_args::StakeArgs;
use crate::chain::{Asset, Money};
use crate::output::Output;

#[derive(Debug, Args)]
pub struct ListArgs {
    /// The owners
    #[arg(long, value_name = "ADDRESS,..", value_delimiter = ',', required = true, value_parser = address::parse)]
    owner: Vec<Address>,
    #[command(flatten)]
    chain: ChainArgs,
    #[command(flatten)]
    stake: StakeArgs,
}

#[derive(Serialize)]
struct Clusters {
    clusters: Vec<ListedCluster>,
}

#[derive(Serialize)]
struct ListedCluster {
    owner: Address,
    operators: Vec<u64>,
    validators: u32,
    is_liquidated: bool,
    /// Can be liquidated now.
    is_liquidatable: bool,
    /// Liquidatable once the oracles report its effective balance.
    is_liquidatable_after_report: bool,
    fee_recipient: Address,
    asset: Asset,
    balance: Money,
    collateral: Money,
    burn_rate: Money,
    cost_per_year: Money,
    runway_blocks: Option<u64>,
    runway_days: Option<u64>,
    /// The effective balance is not known, so the runway may be shorter.
    is_upper_bound: bool,
}

impl fmt::Display for Clusters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&plural(self.clusters.len(), "cluster"))?;
        for one in &self.clusters {
            write!(
                f,
                "\n{}  operators {}  {}  {}  ",
                one.owner,
                listed(&one.operators),
                plural(one.validators, "validator"),
                one.balance
            )?;
            match one.runway_days {
                _ if one.is_liquidated => f.write_str("LIQUIDATED"),
                _ if one.is_liquidatable => f.write_str("LIQUIDATABLE"),
                _ if one.is_liquidatable_after_report => {
                    f.write_str("LIQUIDATABLE at the next oracle report")
                }
                Some(days) if one.is_upper_bound => {
                    write!(f, "runway at most {} at {} a year", plural(days, "day"), one.cost_per_year)
                }
                Some(days) => write!(f, "runway {} at {} a year", plural(days, "day"), one.cost_per_year),
                None => f.write_str("pays no fees"),
            }?;
            write!(f, "  fee recipient {}", one.fee_recipient)?;
        }
        Ok(())
    }
}

pub async fn run(args: &ListArgs, out: Output) -> anyhow::Result<()> {
    let registry = args.stake.open(&args.chain, out).await?;
    let mut clusters = Vec::new();
    for owner in args.owner.iter().copied().collect::<BTreeSet<_>>() {
        let history = History::read_for_costs(&registry, owner, &[], None).await?;
        for ids in history.clusters() {
            let cluster = history.cluster(&ids);
            let charged = registry.funds(owner, &cluster).await?;
            let outlook = registry.outlook(&history, &ids).await?;
            let is_upper_bound = outlook.is_doubtful();
            let funds = outlook.unless_failed()?;
            let money = |units| funds.asset.money(units);
            clusters.push(ListedCluster {
                owner,
                operators: cluster.operator_ids,
                validators: cluster.cluster.validator_count,
                is_liquidated: funds.is_liquidated,
                is_liquidatable: charged.is_liquidatable(),
                is_liquidatable_after_report: funds.is_liquidatable(),
                fee_recipient: history.fee_recipient(),
                asset: funds.asset,
                balance: money(funds.balance),
                collateral: money(funds.collateral),
                burn_rate: money(funds.burn_rate),
                cost_per_year: registry.per_year(money(funds.burn_rate)),
                runway_blocks: funds.runway_blocks(),
                runway_days: registry.runway_days(&funds),
                is_upper_bound,
            });
        }
    }
    let found = Clusters { clusters };
    out.result(&found, &found)
}

#[cfg(test)]
mod tests {
    use alloy_primitives::U256;

    use super::*;

    #[test]
    fn one_is_singular_and_a_cluster_below_its_collateral_stands_out() {
        let money = Asset::Eth.money(U256::ZERO);
        let one = || ListedCluster {
            owner: Address::ZERO,
            operators: vec![1, 2, 3, 4],
            validators: 1,
            is_liquidated: false,
            is_liquidatable: false,
            is_liquidatable_after_report: false,
            fee_recipient: Address::ZERO,
            asset: Asset::Eth,
            balance: money,
            collateral: money,
            burn_rate: money,
            cost_per_year: money,
            runway_blocks: Some(7_200),
            runway_days: Some(1),
            is_upper_bound: false,
        };
        let text = Clusters { clusters: vec![one()] }.to_string();
        assert!(text.starts_with("1 cluster\n"), "{text}");
        assert!(text.contains(" 1 validator ") && text.contains("runway 1 day at"), "{text}");
        let text = Clusters { clusters: vec![ListedCluster { is_liquidatable: true, ..one() }] }.to_string();
        assert!(text.contains("LIQUIDATABLE") && !text.contains("runway"), "{text}");
    }
}
