//! `capstan cluster list`: the clusters of some owners, with balance and runway.

use std::collections::BTreeSet;
use std::fmt;

use alloy_primitives::Address;
use clap::Args;
use common::address;
use common::table::WIDTH;
use common::words::{listed, plural};
use schemars::JsonSchema;
use serde::Serialize;
use staking::{ClusterStatus, OwnerState, Staking};

use crate::chain::args::ChainArgs;
use crate::chain::stake_args::StakeArgs;
use crate::exit::usage;
use crate::output::Output;

#[derive(Debug, Args)]
pub struct ListArgs {
    /// The owners [default: those that the configuration observes]
    #[arg(long, value_name = "ADDRESS,..", value_delimiter = ',', value_parser = address::parse)]
    owner: Vec<Address>,
    /// With --json, trust the execution client's logs for the owners' nonces, without verifying them against
    /// the blocks
    #[arg(long)]
    trust_logs: bool,
    #[command(flatten)]
    chain: ChainArgs,
    #[command(flatten)]
    stake: StakeArgs,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Listing<'a> {
    owners: &'a [OwnerState],
    clusters: Vec<&'a ClusterStatus>,
}

impl fmt::Display for Listing<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&plural(self.clusters.len(), "cluster"))?;
        for owner in self.owners.iter().filter(|owner| !owner.clusters.is_empty()) {
            write!(f, "\nowner {}  fee recipient {}", owner.owner, owner.fee_recipient)?;
            for one in &owner.clusters {
                let name = format!(
                    "  operators {}  {}",
                    listed(&one.operators),
                    plural(one.validators, "validator")
                );
                let funds = format!("  {}  {}", one.balance, runway(one));
                let gap = if name.len() + funds.len() > WIDTH { "\n  " } else { "" };
                write!(f, "\n{name}{gap}{funds}")?;
            }
        }
        Ok(())
    }
}

fn runway(cluster: &ClusterStatus) -> String {
    let (bound, more) = if cluster.is_upper_bound { ("at most ", " or more") } else { ("", "") };
    match cluster.runway_days {
        _ if cluster.is_liquidated => "LIQUIDATED".to_owned(),
        _ if cluster.is_liquidatable => "LIQUIDATABLE".to_owned(),
        _ if cluster.is_liquidatable_after_report => "LIQUIDATABLE at the next oracle report".to_owned(),
        Some(days) => {
            format!("runway {bound}{} at {}{more} a year", plural(days, "day"), cluster.cost_per_year)
        }
        None => "pays no fees".to_owned(),
    }
}

pub async fn run(args: &ListArgs, out: Output) -> anyhow::Result<()> {
    let given = BTreeSet::from_iter(args.owner.iter().copied());
    let named = if given.is_empty() { args.chain.observed_owners()? } else { given };
    if named.is_empty() {
        return Err(usage("no owner specified: pass --owner, or the --config of an observer of owners"));
    }
    let staking = Staking::from(args.stake.open(&args.chain, out).await?);
    // Only the nonce needs verified logs, and the text does not show it.
    let trust_logs = args.trust_logs || !out.is_json();
    let mut owners = Vec::new();
    for owner in named {
        owners.push(Box::pin(staking.clusters(owner, trust_logs)).await?);
    }
    let found = Listing { owners: &owners, clusters: owners.iter().flat_map(|one| &one.clusters).collect() };
    out.result(&found, &found)
}
