//! Checks the gas limit that builders are told: in registrations, and from Gloas on in proposer preferences.

use std::sync::Arc;

use beacon::{BeaconNodes, Expectations};
use common::time::unix_seconds;
use daemon::config::{NodeConfig, ProposalsSection};
use daemon::setup::beacon_settings;
use operator::DEFAULT_GAS_LIMIT;
use registry::Probe;
use tokio::time::timeout;
use types::{ChainRules, NetworkRules};
use url::Url;

use super::report::{Finding, Grade};
use crate::commands::CLIENT_TIMEOUT;

/// Checks the setting that counts in the current fork.
pub(crate) async fn check(config: &NodeConfig, urls: &[Url], rules: &NetworkRules) -> Finding {
    let Some(of_chain) = head_gas_limit(urls, rules).await else {
        return Grade::Skipped.of(
            "gas limit",
            "cannot read the chain's gas limit from any execution client",
            "fix the execution client connection, and let the client sync",
        );
    };
    let Some(chain) = chain_rules(config, rules).await else {
        return Grade::Skipped.of(
            "gas limit",
            "no beacon node tells whether Gloas has begun",
            "fix the beacon node connection",
        );
    };
    let epoch = chain.epoch_at(unix_seconds().saturating_mul(1_000)).unwrap_or_default();
    if chain.beacon.fork_at(epoch).is_gloas() {
        of_preferences(&config.proposals, chain.scheduled_gas_limit(epoch), of_chain)
    } else {
        of_registrations(config.proposals.gas_limit, of_chain)
    }
}

/// Returns the gas limit of the first synced execution client's head.
async fn head_gas_limit(urls: &[Url], rules: &NetworkRules) -> Option<u64> {
    for url in urls {
        if let Ok(Probe { gas_limit: Some(gas_limit), lags: false, .. }) =
            Probe::connect(url, rules, CLIENT_TIMEOUT).await
        {
            return Some(gas_limit);
        }
    }
    None
}

/// Returns the network's rules with the beacon nodes' forks and schedule.
async fn chain_rules(config: &NodeConfig, rules: &NetworkRules) -> Option<ChainRules> {
    let nodes = BeaconNodes::start(&beacon_settings(config, rules), Expectations::of(rules, None)).ok()?;
    let spec = timeout(CLIENT_TIMEOUT, nodes.chain()).await.ok()?.ok()?;
    ChainRules::new(Arc::new(rules.clone()), spec).ok()
}

/// Warns if our gas limit is over 25% off the chain's.
fn of_registrations(set: Option<u64>, chain: u64) -> Finding {
    let (ours, source) = set
        .map_or((DEFAULT_GAS_LIMIT, "by default, unless the committee signs another value"), |set| {
            (set, "as configured")
        });
    Grade::Warning.when(ours.abs_diff(chain) > chain / 4).of(
        "gas limit",
        format!("{ours} {source}; the chain's gas limit is {chain}"),
        "your blocks move the chain's gas limit towards your value: agree on proposals.gas_limit with the other operators in your committees",
    )
}

/// Warns if our gas limit is not what operators without a setting sign. The chain's is no measure here: it
/// takes time to reach a scheduled value.
fn of_preferences(proposals: &ProposalsSection, scheduled: Option<u64>, chain: u64) -> Finding {
    let usual = scheduled.unwrap_or(DEFAULT_GAS_LIMIT);
    let ours = match proposals.gloas_gas_limit {
        Some(set) => format!("{set} as configured, and {usual} for operators without the setting"),
        None if scheduled.is_some() => format!("{usual} as scheduled"),
        None => format!("{usual} by default"),
    };
    let unused = proposals.gas_limit.map_or("", |_| " (proposals.gas_limit has no effect from Gloas on)");
    Grade::Warning.when(proposals.gloas_gas_limit.is_some_and(|set| set != usual)).of(
        "gas limit",
        format!("{ours}{unused}; the chain's gas limit is {chain}"),
        "proposer preferences need a quorum for one value: remove proposals.gloas_gas_limit, unless the other operators in your committees set the same",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_far_from_the_chains_warns_either_way() {
        let grades = [None, Some(45_000_000), Some(75_000_000), Some(75_000_001)]
            .map(|set| of_registrations(set, 60_000_000).grade);
        assert_eq!(grades, [Grade::Warning, Grade::Ok, Grade::Ok, Grade::Warning]);
    }
}
