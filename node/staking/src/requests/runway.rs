//! What a consolidation does to its target, and to the cluster that pays for it.

use std::collections::BTreeMap;

use api_client::{GWEI_PER_ETHER, MAX_ETHER, Stake, cluster_ether};
use common::words::{listed, plural};
use types::PublicKeyBytes;

use super::fit::BeaconState;
use super::{Request, ether};
use crate::Result;
use crate::chain::history::History;
use crate::chain::{ChainError, Proof, Registry, SHORT_RUNWAY_DAYS};

const MAX_EFFECTIVE_BALANCE: u64 = MAX_ETHER * GWEI_PER_ETHER;

/// Tells what comes of it, and refuses to leave the target's cluster short.
pub(super) async fn check(
    registry: &Registry,
    state: &BeaconState,
    wanted: &[PublicKeyBytes],
    target: PublicKeyBytes,
) -> Result<()> {
    let (out, beacon) = (&registry.out, registry.required_beacon()?);
    let (stake, validator) =
        state.validator(target).map_err(|why| ChainError::UnfitRequest { validator: target, why })?;
    // The beacon chain does not know yet of those that wait in the system contract, whatever their target.
    let mut targets: BTreeMap<_, _> = wanted.iter().map(|source| (*source, target)).collect();
    for (source, request) in &state.queued {
        if let Request::Consolidation { target } = request {
            targets.entry(*source).or_insert(*target);
        }
    }
    let sources = beacon.stakes(&targets.keys().copied().collect::<Vec<_>>()).await?;
    // A source passes on what is still on its way into it.
    let arriving = |key: PublicKeyBytes| {
        let its_sources = sources.iter().filter(|source| targets.get(&source.public_key) == Some(&key));
        its_sources.map(Stake::expected_ether).sum::<u64>() * GWEI_PER_ETHER
    };
    let coming = stake
        .pending_deposits
        .iter()
        .map(|deposit| deposit.amount)
        .chain([stake.consolidating_in, arriving(target)]);
    let total = coming.fold(validator.effective_balance, u64::saturating_add);
    if total > MAX_EFFECTIVE_BALANCE {
        out.note(format_args!(
            "warning: the target would hold {}. Any balance above 2048 ETH is paid out to its withdrawal address, and no longer staked",
            ether(total)
        ));
    }

    // Seldom is the withdrawal address the owner too.
    let claim = History::about(registry, state.account, &[target], Proof::None).await?.claim(&target);
    let (Some(owner), ids) = (claim.holder, claim.operators) else {
        out.note(format_args!("the target does not run on SSV, so no runway was checked"));
        return Ok(());
    };
    let history = History::read(registry, owner, &[], Proof::None).await?;
    let (cluster, mut stakes) = (history.cluster(&ids), beacon.stakes(&history.validators_of(&ids)).await?);
    let funds = registry.funds(owner, &cluster).await?;
    let before = registry.at_stake(&cluster, funds, cluster_ether(&stakes)).await?;
    let indices: BTreeMap<_, _> =
        stakes.iter().filter_map(|stake| Some((stake.public_key, stake.validator.as_ref()?.index))).collect();
    for stake in &mut stakes {
        stake.consolidating_in = stake.consolidating_in.saturating_add(arriving(stake.public_key));
        let into = targets.get(&stake.public_key).and_then(|target| indices.get(target));
        stake.consolidating_into = stake.consolidating_into.or(into.copied());
    }
    let after = registry.at_stake(&cluster, funds, cluster_ether(&stakes)).await?;
    let (Some(now), Some(then)) = (registry.runway_days(&before), registry.runway_days(&after)) else {
        return Ok(());
    };
    let change = format!("the runway of cluster {} goes from {now} to {}", listed(&ids), plural(then, "day"));
    let lacking = after.asset.money(after.deposit_for(registry.blocks_in(SHORT_RUNWAY_DAYS)));
    if state.limits.allow_short_runway || (lacking.units.is_zero() && !after.is_liquidated) {
        out.note(format_args!("warning: {change} once the oracles have reported the consolidation"));
        return Ok(());
    }
    Err(ChainError::ShortRunway(if after.is_liquidated {
        format!(
            "cluster {} is liquidated, so the target validator is offline: reactivate the cluster first",
            listed(&ids)
        )
    } else {
        format!("{change}. Deposit at least {lacking} first, for a runway of {SHORT_RUNWAY_DAYS} days")
    })
    .into())
}
