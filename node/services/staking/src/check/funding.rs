//! Whether a cluster is funded for the effective balance that the oracles will report.

use std::collections::BTreeSet;

use alloy_primitives::Address;
use api_client::Stake;
use common::words::{listed, plural};
use contracts_abi::ClusterRef;
use types::{OperatorId, PublicKeyBytes};

use super::deposits::Deposits;
use super::report::{Candidate, Verdict};
use super::stakes::StakeViews;
use crate::chain::history::History;
use crate::chain::nodes::Answer;
use crate::chain::{Asset, ChainError, Funds, Registry, Weight};

/// A cluster whose funding is checked.
pub struct Cluster {
    pub owner: Address,
    pub operators: Vec<OperatorId>,
    /// All its validators, since each one adds to the fees.
    pub keys: Vec<PublicKeyBytes>,
    tuple: ClusterRef,
    funds: Funds,
}

/// The clusters in which an owner has these validators.
pub async fn clusters(
    registry: &Registry,
    history: &History,
    keys: &[PublicKeyBytes],
) -> Result<Vec<Cluster>, ChainError> {
    let (registrations, mut found) = (history.registrations(), Vec::new());
    let committees: BTreeSet<_> =
        keys.iter().filter_map(|key| registrations.get(key)).map(|one| &one.operators).collect();
    let mut step = registry.out.steps("reading the clusters' balances", committees.len());
    for ids in committees {
        step();
        let tuple = history.cluster(ids);
        let funds = registry.funds(history.owner, &tuple).await?;
        found.push(Cluster {
            owner: history.owner,
            operators: ids.clone(),
            keys: history.validators_of(ids),
            tuple,
            funds,
        });
    }
    Ok(found)
}

/// Adds the findings to the cluster's validators.
pub async fn check(
    registry: &Registry,
    cluster: &Cluster,
    views: &StakeViews,
    deposits: Option<&Deposits>,
    days: u32,
    validators: Vec<&mut Candidate>,
) -> Result<(), ChainError> {
    let weigh = |mut stakes: Vec<Stake>| {
        deposits.into_iter().for_each(|deposits| deposits.add_to(&mut stakes));
        registry.weigh_stakes(&stakes)
    };
    let unseen = || weigh(cluster.keys.iter().copied().map(Stake::none).collect());
    let weight = views
        .of_all(&cluster.operators, &cluster.keys)
        .map(weigh)
        .max_by_key(|weight| weight.ether)
        .unwrap_or_else(unseen);
    let funds = registry.at_stake(&cluster.tuple, cluster.funds, weight.ether).await?;
    let named = |(answer, words): Verdict| {
        (answer, format!("cluster {} of {} {words}", listed(&cluster.operators), cluster.owner))
    };
    let mut funded = named(judge_runway(registry, &funds, days, weight.may_grow));
    if funds.burn_rate > cluster.funds.burn_rate {
        funded.1 = format!("once the oracles report {} ETH, {}", weight.ether, funded.1);
    }
    let stake = named(judge_stake(weight, views.doubt(&cluster.operators)));
    for one in validators {
        one.record("funded", funded.clone());
        if funds.asset == Asset::Eth {
            one.record("stake", stake.clone());
        }
    }
    Ok(())
}

fn judge_runway(registry: &Registry, funds: &Funds, days: u32, may_grow: bool) -> Verdict {
    let bound = if may_grow && funds.asset == Asset::Eth { "at most " } else { "" };
    let missing = funds.asset.money(funds.deposit_for(registry.blocks_in(days)));
    match registry.runway_days(funds) {
        _ if funds.is_liquidated => (Answer::No, "is liquidated: reactivate it".to_owned()),
        _ if funds.is_liquidatable() => (
            Answer::No,
            format!(
                "can be liquidated, and would lose its whole balance: {missing} more needed for {}",
                plural(days, "day")
            ),
        ),
        Some(left) if !missing.units.is_zero() => (
            Answer::No,
            format!("has a runway of {bound}{}: {missing} more needed for {days}", plural(left, "day")),
        ),
        Some(left) => (Answer::Yes, format!("has a runway of {bound}{}", plural(left, "day"))),
        None => (Answer::Yes, "pays no fees".to_owned()),
    }
}

fn judge_stake(Weight { ether, assumed, may_grow, .. }: Weight, doubt: Option<String>) -> Verdict {
    let validators = plural(assumed, "validator");
    // The first of two deposits activates nothing, and the second is checked before it is made.
    let bound = if may_grow { "at least " } else { "" };
    match doubt {
        _ if assumed == 0 => (Answer::Yes, format!("has {bound}{ether} ETH of effective balance")),
        Some(why) => (Answer::Unknown, format!("has {validators} of unknown effective balance: {why}")),
        None => (
            Answer::Unknown,
            format!(
                "has {validators} without a deposit: give all keyshares and deposit data together, or --effective-balance"
            ),
        ),
    }
}
