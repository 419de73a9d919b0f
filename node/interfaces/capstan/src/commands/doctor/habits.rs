//! Checks for quirks of working clients that can affect duties.

use std::collections::BTreeMap;

use registry::Probe;
use types::NetworkRules;
use types::rules::whole_millis;
use url::Url;

use super::report::{Finding, Grade};
use crate::commands::CLIENT_TIMEOUT;

/// The default of Geth's `--history.logs`.
const GETH_INDEXED_BLOCKS: u64 = 2_350_000;
/// A beacon node's deadlines are rounded to a ten-thousandth of a slot.
const ROUNDING_MILLIS: u64 = 10;

/// Compares the deadlines of a beacon node's configuration with those that are built in.
pub(super) fn check_deadlines(
    name: &str,
    theirs: &BTreeMap<String, u64>,
    rules: &NetworkRules,
) -> Option<Finding> {
    let differs = |(key, basis_points): (&String, &u64)| {
        let ours = whole_millis(rules.times().due_of_key(key)?);
        let theirs = whole_millis(rules.times().of_basis_points(*basis_points));
        (ours.abs_diff(theirs) > ROUNDING_MILLIS)
            .then(|| format!("{key} is {theirs} ms, and {ours} ms in Capstan"))
    };
    let differences: Vec<_> = theirs.iter().filter_map(differs).collect();
    let advice =
        "these duties would be early or late: upgrade the beacon node or Capstan, whichever is older";
    (!differences.is_empty())
        .then(|| Grade::Warning.of("beacon deadlines", format!("{name}: {}", differences.join("; ")), advice))
}

/// Notes if a first sync of `blocks` exceeds Geth's default log index. Geth does not report its real extent.
pub(super) async fn check_log_index(url: &Url, blocks: u64) -> Option<Finding> {
    let unindexed = blocks.checked_sub(GETH_INDEXED_BLOCKS)?;
    let version = Probe::version(url, CLIENT_TIMEOUT).await.ok()?;
    version.to_lowercase().starts_with("geth").then(|| {
        Grade::Skipped.of(
            "execution log index",
            format!("by default Geth has no index for the contract's first {unindexed} blocks, and searches them one by one"),
            "for a faster first start, run Geth with --history.logs 0 and let it build the index",
        )
    })
}

/// Warns if the contract's first block header is pruned.
pub(super) async fn check_old_headers(client: &Probe, rules: &NetworkRules) -> Option<Finding> {
    (client.has_header(rules.deploy_block).await == Some(false)).then(|| {
        Grade::Warning.of(
            "execution headers",
            format!("{}: has no old headers, so it cannot check the receipt proofs of a registry checkpoint", client.name),
            "to start from a registry checkpoint, have a client with all headers in execution.urls; Reth needs its debug API for that",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_deadline_that_differs_from_the_built_in_one_is_named() {
        let rules = NetworkRules::builtin("hoodi").unwrap();
        let published = [
            ("ATTESTATION_DUE_BPS", 3_333),
            ("AGGREGATE_DUE_BPS", 6_667),
            ("SYNC_MESSAGE_DUE_BPS_GLOAS", 2_500),
            ("CONTRIBUTION_DUE_BPS_GLOAS", 5_000),
            ("PAYLOAD_DUE_BPS", 5_000),
            ("PAYLOAD_ATTESTATION_DUE_BPS", 7_500),
            ("INCLUSION_LIST_DUE_BPS", 6_667),
        ];
        let mut theirs = BTreeMap::from(published.map(|(key, value)| (key.to_owned(), value)));
        assert!(check_deadlines("a", &theirs, &rules).is_none());
        theirs.insert("ATTESTATION_DUE_BPS_GLOAS".to_owned(), 2_000);
        let found = check_deadlines("a", &theirs, &rules).unwrap();
        assert_eq!(found.detail, "a: ATTESTATION_DUE_BPS_GLOAS is 2400 ms, and 3000 ms in Capstan");
    }
}
