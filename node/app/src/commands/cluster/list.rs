//! `capstan cluster list`: the clusters of some owners, with balance and runway.

use std::fmt;

use alloy_primitives::Address;
use clap::Args;
use common::address;
use common::words::{listed, plural};
use serde::Serialize;

use crate::chain::args::ChainArgs;
use crate::chain::{Asset, Money};
use crate::output::Output;

#[derive(Debug, Args)]
pub struct ListArgs {
    /// The owners
    #[arg(long, value_name = "ADDRESS,..", value_delimiter = ',', required = true, value_parser = address::parse)]
    owner: Vec<Address>,
    #[command(flatten)]
    chain: ChainArgs,
}

#[derive(Serialize)]
struct Clusters {
    clusters: Vec<Listed>,
}

#[derive(Serialize)]
struct Listed {
    owner: Address,
    operators: Vec<u64>,
    validators: u32,
    is_liquidated: bool,
    asset: Asset,
    balance: Money,
    collateral: Money,
    burn_rate: Money,
    cost_per_year: Money,
    runway_blocks: Option<u64>,
    runway_days: Option<u64>,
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
                Some(days) => write!(f, "runway {} at {} a year", plural(days, "day"), one.cost_per_year),
                None => f.write_str("pays no fees"),
            }?;
        }
        Ok(())
    }
}

pub async fn run(args: &ListArgs, out: Output) -> anyhow::Result<()> {
    let registry = args.chain.registry(out).await?;
    let blocks = registry.rules.deploy_block..=registry.block_number().await?;
    let mut clusters = Vec::new();
    for (owner, cluster) in registry.cluster_changes(&args.owner, blocks).await? {
        let funds = registry.funds(owner, &cluster).await?;
        let money = |units| funds.asset.money(units);
        clusters.push(Listed {
            owner,
            operators: cluster.operator_ids,
            validators: cluster.cluster.validator_count,
            is_liquidated: funds.is_liquidated,
            asset: funds.asset,
            balance: money(funds.balance),
            collateral: money(funds.collateral),
            burn_rate: money(funds.burn_rate),
            cost_per_year: registry.per_year(money(funds.burn_rate)),
            runway_blocks: funds.runway_blocks(),
            runway_days: registry.runway_days(&funds),
        });
    }
    let found = Clusters { clusters };
    out.result(&found, &found)
}

#[cfg(test)]
mod tests {
    use alloy_primitives::U256;

    use super::*;

    #[test]
    fn one_cluster_validator_and_day_are_singular() {
        let money = Asset::Eth.money(U256::ZERO);
        let one = Listed {
            owner: Address::ZERO,
            operators: vec![1, 2, 3, 4],
            validators: 1,
            is_liquidated: false,
            asset: Asset::Eth,
            balance: money,
            collateral: money,
            burn_rate: money,
            cost_per_year: money,
            runway_blocks: Some(7_200),
            runway_days: Some(1),
        };
        let text = Clusters { clusters: vec![one] }.to_string();
        assert!(text.starts_with("1 cluster\n"), "{text}");
        assert!(text.contains(" 1 validator ") && text.contains("runway 1 day at"), "{text}");
    }
}
