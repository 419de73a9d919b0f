//! Compares the gas limit sent to builders with the chain's.

use operator::DEFAULT_GAS_LIMIT;
use registry::Probe;
use types::NetworkRules;
use url::Url;

use super::report::{Finding, Grade};
use crate::commands::CLIENT_TIMEOUT;

/// Compares `set` (`proposals.gas_limit`) with the first synced execution client's.
pub(crate) async fn check(set: Option<u64>, urls: &[Url], rules: &NetworkRules) -> Finding {
    for url in urls {
        if let Ok(Probe { gas_limit: Some(chain), lags: false, .. }) =
            Probe::connect(url, rules, CLIENT_TIMEOUT).await
        {
            return compare(set, chain);
        }
    }
    Grade::Skipped.of(
        "gas limit",
        "cannot read the chain's gas limit from any execution client",
        "fix the execution client connection, and let the client sync",
    )
}

/// Warns if our gas limit is over 25% off the chain's.
fn compare(set: Option<u64>, chain: u64) -> Finding {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_far_from_the_chains_warns_either_way() {
        let grades = [None, Some(45_000_000), Some(75_000_000), Some(75_000_001)]
            .map(|set| compare(set, 60_000_000).grade);
        assert_eq!(grades, [Grade::Warning, Grade::Ok, Grade::Ok, Grade::Warning]);
    }
}
