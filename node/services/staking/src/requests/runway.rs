//! Checks a consolidation's effect on its target and the target's cluster.

use std::collections::BTreeMap;

use alloy_primitives::Address;
use api_client::{GWEI_PER_ETHER, MAX_ETHER, Stake, cluster_ether};
use common::words::listed;
use types::PublicKeyBytes;

use super::fit::BeaconState;
use super::{Request, RequestLimits, ether};
use crate::chain::history::History;
use crate::chain::{ChainError, Outlook, Proof, Registry, Runway, awaits_deposit};
use crate::{Result, grouped};

const MAX_EFFECTIVE_BALANCE: u64 = MAX_ETHER * GWEI_PER_ETHER;

/// Returns the history of the target's owner, or of `account` if it has none. The logs are verified, since
/// nothing on chain stops a consolidation based on a missing log.
pub(super) async fn payer_history(
    registry: &Registry,
    account: Address,
    target: PublicKeyBytes,
    limits: RequestLimits,
) -> Result<History, ChainError> {
    let (keys, proof) = ([target], Proof::unless_trusted(limits.trust_logs));
    let read = |owner, proof| Box::pin(History::about(registry, owner, &keys, proof));
    let holder = |history: &History| history.claim(&target).holder.unwrap_or(history.owner);
    // The withdrawal address is rarely the owner. Find the owner quickly in the client's index, so that the
    // blocks are verified only once.
    let mut history = read(account, Proof::None).await?;
    if !limits.trust_logs && history.unchecked_blocks > 0 {
        registry.out.note(format_args!(
            "verifying all registrations against the blocks, to find the target's cluster. A registry checkpoint (--node-url, --checkpoint) \
             makes that quick, and --trust-logs skips it"
        ));
        let owner = holder(&read(holder(&history), proof).await?);
        // For the same owner this adds only the blocks that have come meanwhile.
        history = read(owner, proof).await?;
    }
    while holder(&history) != history.owner {
        history = read(holder(&history), proof).await?;
    }
    Ok(history)
}

/// Fetches these validators' stakes. If the response lacks one that `state` has, the earlier data is used.
async fn stakes_of(registry: &Registry, state: &BeaconState, keys: &[PublicKeyBytes]) -> Result<Vec<Stake>> {
    let mut stakes = registry.required_beacon()?.stakes(keys).await?;
    for stake in stakes.iter_mut().filter(|stake| stake.validator.is_none()) {
        if let Some(shown) = state.stakes.get(&stake.public_key) {
            stake.clone_from(shown);
        }
    }
    Ok(stakes)
}

/// Returns the runway of the target's cluster, if it has one; fails if that gets too short. `history`: see
/// [`payer_history`].
pub(super) async fn check(
    registry: &Registry,
    state: &BeaconState,
    wanted: &[PublicKeyBytes],
    target: PublicKeyBytes,
    history: &History,
) -> Result<Option<Runway>> {
    let out = &registry.out;
    let (stake, validator) =
        state.validator(target).map_err(|why| ChainError::UnfitRequest { validator: target, why })?;
    // Add consolidations still in the system contract, to any target: the beacon chain lacks them.
    let mut targets: BTreeMap<_, _> = wanted.iter().map(|source| (*source, target)).collect();
    for (source, requests) in &state.queued {
        for request in requests {
            if let Request::Consolidation { target } = request {
                targets.entry(*source).or_insert(*target);
            }
        }
    }
    let sources = stakes_of(registry, state, &targets.keys().copied().collect::<Vec<_>>()).await?;
    let by_target = grouped(sources, |source| targets.get(&source.public_key).copied());
    // A source also passes on its own incoming stake.
    let arriving = |key: PublicKeyBytes| {
        let its_sources = by_target.get(&Some(key)).into_iter().flatten();
        its_sources.map(Stake::expected_ether).sum::<u64>() * GWEI_PER_ETHER
    };
    let coming = stake
        .pending_deposits
        .iter()
        .map(|deposit| deposit.amount)
        .chain([stake.consolidating_in, arriving(target)]);
    let total = coming.fold(validator.effective_balance, u64::saturating_add);
    if total > MAX_EFFECTIVE_BALANCE {
        out.warn(format_args!(
            "the target would hold {}. Any balance above 2048 ETH is paid out to its withdrawal address, and no longer staked",
            ether(total)
        ));
    }

    let Some(ids) = history.registrations().get(&target).map(|registration| registration.operators.clone())
    else {
        if state.limits.trust_logs && history.unchecked_blocks > 0 {
            out.warn("the execution client's unverified logs have no registration of the target, so no runway was checked");
        } else {
            out.note(format_args!("the target does not run on SSV, so no runway was checked"));
        }
        return Ok(None);
    };
    let (cluster, mut stakes) =
        (history.cluster(&ids), stakes_of(registry, state, &history.validators_of(&ids)).await?);
    let funds = registry.funds(history.owner, &cluster).await?;
    let before = registry.at_stake(&cluster, funds, cluster_ether(&stakes)).await?;
    let indices: BTreeMap<_, _> =
        stakes.iter().filter_map(|stake| Some((stake.public_key, stake.validator.as_ref()?.index))).collect();
    for stake in &mut stakes {
        stake.consolidating_in = stake.consolidating_in.saturating_add(arriving(stake.public_key));
        let into = targets.get(&stake.public_key).and_then(|target| indices.get(target));
        stake.consolidating_into = stake.consolidating_into.or(into.copied());
    }
    let after = registry.at_stake(&cluster, funds, cluster_ether(&stakes)).await?;
    let is_waived = state.limits.allow_short_runway;
    if after.is_liquidated && !is_waived {
        return Err(ChainError::ShortRunway(format!(
            "cluster {} is liquidated, so the target validator is offline: reactivate the cluster first",
            listed(&ids)
        ))
        .into());
    }
    let outlook = Outlook { funds: after, unknown: None, may_grow: stakes.iter().any(awaits_deposit) };
    Ok(Some(if after.burn_rate > before.burn_rate {
        registry.must_leave_runway(&ids, outlook, is_waived).await?
    } else {
        registry.report_runway(&ids, &outlook)
    }))
}
