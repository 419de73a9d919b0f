//! Execution clients.

use common::SafeUrl;
use common::time::unix_seconds;
use futures::future::join_all;
use health::Reason;
use registry::{Probe, ProbeError, Timing};
use types::NetworkRules;
use url::Url;

use super::report::{Finding, Grade, Topic, millis};
use super::{Scope, habits};
use crate::commands::CLIENT_TIMEOUT;
use crate::exit::Exit;

/// Slots since the last block, according to the running node's beacon nodes; 0 if none of them is ready.
pub(super) fn empty_slots(status: &api::Status) -> u64 {
    let is_told = status.beacon.nodes.iter().any(|node| node.not_ready_because.is_none());
    status.beacon.head_slot.filter(|_| is_told).map_or(0, |head| status.slot.saturating_sub(head))
}

/// Returns each execution client's findings. Lag due to `empty_slots` (slots without a block) only warns: an
/// isolated beacon node stalls its client too. `if_pruned` is the grade of a client that lacks the contract's
/// first block.
pub(crate) async fn check(
    urls: &[Url],
    rules: &NetworkRules,
    empty_slots: u64,
    if_pruned: Grade,
    scope: Scope,
) -> Vec<Vec<Finding>> {
    let each = join_all(urls.iter().map(|url| check_one(url, rules, empty_slots, if_pruned, scope))).await;
    if each.iter().all(|findings| findings.iter().any(|found| found.reason.is_some())) {
        return each;
    }
    // The node fails over to a working client.
    let as_spare = |found: Finding, url: &Url| {
        let (name, why) = (SafeUrl::from(url.clone()).to_string(), found.detail.clone());
        let reason = found.reason.is_some().then_some(Reason::SpareExecutionClientDown { name, why });
        found.because(reason)
    };
    let spares = each.into_iter().zip(urls);
    spares.map(|(findings, url)| findings.into_iter().map(|found| as_spare(found, url)).collect()).collect()
}

fn unavailable_reason(detail: &str) -> Reason {
    Reason::ExecutionUnavailable { detail: format!("execution client {detail}") }
}

async fn check_one(
    url: &Url,
    rules: &NetworkRules,
    empty_slots: u64,
    if_pruned: Grade,
    scope: Scope,
) -> Vec<Finding> {
    let client = match Probe::connect(url, rules, CLIENT_TIMEOUT).await {
        Ok(client) => client,
        Err(error) => {
            let advice = "check that the execution client is on this network, and that execution.urls has its JSON-RPC port";
            let exit = if matches!(error, ProbeError::Unfit(_)) { Exit::Decide } else { Exit::Failed };
            let found = Grade::Failed.of("execution client", error, advice);
            return vec![found.failed_because(unavailable_reason).with_exit(exit)];
        }
    };
    let Probe { name, syncing, lags, head, head_time, latency, .. } = &client;
    let (age, timing) = (unix_seconds().saturating_sub(*head_time), Timing::of(rules));
    let late = age.saturating_sub(empty_slots.saturating_mul(rules.seconds_per_slot));
    let sync = Grade::at_most(late, timing.leave_after.as_secs(), timing.stale_after.as_secs())
        .max(Grade::Warning.when(*lags || age > timing.leave_after.as_secs()));
    let sync = sync.of(
        "execution client",
        format!("{name}: block {head}, {age} s old, {syncing}"),
        "unless the chain itself has stalled, let the execution client sync, and check its beacon node",
    );
    if scope == Scope::Start {
        // A node starts at an old head too.
        return vec![sync.with_exit(Exit::Ok)];
    }
    let detail = format!("execution client {}", sync.detail);
    if *lags {
        return vec![
            sync.because(Reason::ExecutionBehind { detail }),
            Grade::Skipped.of(Topic::ExecutionHistory.name(), name, "let the client sync"),
        ];
    }
    let history = history(&client, rules, if_pruned).await;
    let has_receipts = client.has_receipts().await;
    let mut findings = vec![
        sync.because((age > timing.stale_after.as_secs()).then_some(Reason::NoNewBlocks { detail })),
        Grade::at_most(latency.as_millis(), 500, 5_000).of(
            "execution latency",
            format!("{name}: {}", millis(*latency)),
            "use a closer or less busy execution client",
        ),
        history,
        Grade::Warning.when(!has_receipts).of(
            "execution receipts",
            format!(
                "{name}: {} eth_getBlockReceipts",
                if has_receipts { "answers" } else { "does not respond" }
            ),
            "upgrade the client or allow this method: it is required on chains without bloom filters",
        ),
    ];
    findings.extend(Box::pin(habits::check_old_headers(&client, rules)).await);
    findings
}

async fn history(client: &Probe, rules: &NetworkRules, if_pruned: Grade) -> Finding {
    let (what, name, first) = (Topic::ExecutionHistory.name(), &client.name, rules.deploy_block);
    let read = match client.oldest_block(rules).await {
        Ok(oldest) if oldest > first => {
            let detail = format!(
                "{name}: has logs only from block {oldest} on, but the contract's first block is {first}"
            );
            return if_pruned
                .of(what, detail, client.advice_on_history().await)
                .failed_because(unavailable_reason);
        }
        Ok(_) => client.read_first_block(rules).await,
        Err(error) => Err(error),
    };
    let read = read.map(|()| format!("{name}: has the contract's first block, {first}"));
    Grade::Failed
        .on_error(what, read, "check that the client serves eth_getLogs and eth_getBlockReceipts")
        .failed_because(unavailable_reason)
}

/// Checks one history client's URL.
pub(crate) async fn check_history(url: Url, rules: &NetworkRules) -> Finding {
    let name = Probe::history(&url, rules, CLIENT_TIMEOUT).await;
    let detail = name.map(|name| format!("{name}: has the contract's first block, {}", rules.deploy_block));
    Grade::Failed.on_error(
        "history client",
        detail,
        "add a client that keeps all receipts to execution.history_urls",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_beacon_node_that_is_ready_excuses_an_old_head() {
        let with = |not_ready_because| {
            let nodes = vec![api::BeaconNode { not_ready_because, ..api::BeaconNode::default() }];
            let beacon = api::BeaconStatus { head_slot: Some(80), nodes, ..api::BeaconStatus::default() };
            empty_slots(&api::Status { slot: 100, beacon, ..api::Status::default() })
        };
        assert_eq!([with(None), with(Some("syncing".to_owned()))], [20, 0]);
    }
}
