//! Names the next forks and what lacks for them, and checks that SSV has not changed since this version.

use api::{LackCode, NextFork};
use beacon::{BeaconNodes, RelayState};
use common::time::unix_seconds;
use daemon::config::NodeConfig;
use daemon::expected_fork::UnscheduledFork;
use daemon::next_forks::ForkFacts;
use daemon::setup::execution_urls;
use daemon::unlisted_relays::{lacks_builders, near_gloas};
use daemon::view::fork_reason;
use futures::future::join_all;
use health::{Outdated, Reason};
use registry::Probe;
use staking::chain::{ChainError, Registry, outdated};
use types::NetworkRules;
use url::Url;

use super::report::{Finding, Grade};
use crate::commands::CLIENT_TIMEOUT;

const WHAT: &str = "forks";
const LIST_RELAYS: &str = "list your relays in proposals.builders: see MEV.md, \"From Gloas on\"";

/// Reports unsupported forks; each fails from a day before it.
pub(super) fn unsupported(nodes: &BeaconNodes) -> Vec<Finding> {
    let finding = |notice: beacon::ForkNotice| {
        Grade::Warning
            .max(Grade::Failed.when(notice.is_urgent()))
            .of(WHAT, &notice, "upgrade the named software before that date")
            .because(fork_reason(&notice))
    };
    nodes.fork_notices().into_iter().map(finding).collect()
}

/// What lacks for the next forks, and then a line for each.
pub(super) async fn check(
    nodes: &BeaconNodes,
    config: &NodeConfig,
    rules: &NetworkRules,
) -> anyhow::Result<Vec<Finding>> {
    let chain = nodes.chain().await?;
    let now = unix_seconds();
    let mut findings = unsupported(nodes);
    if let Some(fork) = UnscheduledFork::of(rules.glamsterdam, &chain).filter(|_| findings.is_empty())
        && !fork.is_finalized_past(nodes).await
    {
        let grade = Grade::Warning.max(Grade::Failed.when(!fork.is_ahead()));
        findings.push(grade.of(WHAT, fork, "see FORKS.md, \"Before Gloas\"").because(fork.reason()));
    }
    let is_unlisted = lacks_builders(&config.proposals);
    let near = near_gloas(&chain, now);
    let has_begun = near.is_some_and(|start| start <= now);
    let relays = if is_unlisted && !has_begun { relays(nodes).await } else { Vec::new() };
    let facts = ForkFacts {
        network: rules,
        configured: rules.glamsterdam,
        chain: &chain,
        notices: &nodes.fork_notices(),
        unlisted_relays: &relays,
        // The signer has a check of its own.
        signer_warning: None,
    };
    let next = facts.next(now);
    findings.extend(next.describe(now).map(|(line, _)| Grade::Ok.of(WHAT, line, "")));
    if is_unlisted && has_begun {
        let detail = "none is listed, so bids come from the gossip network only";
        findings.push(Grade::Skipped.of("builders", detail, LIST_RELAYS));
    }
    let Some(fork) = &next.ethereum else { return Ok(findings) };
    for lack in fork.lacking.iter().filter(|lack| lack.code == LackCode::Builders) {
        let found = Grade::Warning.of("builders", format!("from Gloas on: {}", lack.sentence), LIST_RELAYS);
        findings.push(found.because(near.map(|_| Reason::BuildersMissing)));
    }
    let urls = execution_urls(config)?;
    findings.extend(
        join_all(urls.iter().map(|url| check_execution(url, fork, rules))).await.into_iter().flatten(),
    );
    Ok(findings)
}

async fn relays(nodes: &BeaconNodes) -> Vec<RelayState> {
    nodes.check_relays().await;
    nodes.status().nodes.into_iter().map(|node| node.relay).collect()
}

/// An execution client that lacks the fork stalls at it. One that does not answer has its own finding.
async fn check_execution(url: &Url, fork: &NextFork, rules: &NetworkRules) -> Option<Finding> {
    const WHAT: &str = "execution fork";
    let client = Probe::connect(url, rules, CLIENT_TIMEOUT).await.ok()?;
    let name = &client.name;
    let date = &fork.date;
    Some(match client.last_fork_time().await {
        Some(time) if time >= fork.begins_at => Grade::Ok.of(WHAT, format!("{name}: schedules the fork"), ""),
        Some(_) => {
            Grade::Warning.of(WHAT, format!("{name}: schedules no fork for {date}"), "upgrade it before then")
        }
        None => {
            let advice = "look in its release notes whether it has the fork";
            Grade::Skipped.of(WHAT, format!("{name}: does not respond to eth_config"), advice)
        }
    })
}

/// Looks in the contract for what a running node would have noticed.
pub(super) async fn check_up_to_date(config: &NodeConfig, rules: &NetworkRules) -> Finding {
    const WHAT: &str = "up to date";
    for url in &config.execution.urls {
        let signs = match Box::pin(must_be_up_to_date(url, config, rules)).await {
            Ok(first) => {
                return Grade::Ok.of(
                    WHAT,
                    format!("no sign of a change in the contract from block {first} on"),
                    "",
                );
            }
            Err(ChainError::OutOfDate(signs)) => signs,
            Err(ChainError::OtherContract { version, .. }) if !version.is_empty() => {
                Vec::from_iter(outdated::of_version(&version))
            }
            Err(_) => continue,
        };
        let found = Grade::Warning.of(
            WHAT,
            Outdated::sentence(&signs),
            "see FORKS.md, \"When Capstan is out of date\"",
        );
        return found.because(Reason::OutOfDate { signs });
    }
    Grade::Skipped.of(
        WHAT,
        "the contract's recent events could not be judged",
        "run this again while the node is running",
    )
}

async fn must_be_up_to_date(url: &str, config: &NodeConfig, rules: &NetworkRules) -> Result<u64, ChainError> {
    let mut registry = Registry::open(url, rules).await?;
    for beacon_url in &config.beacon.urls {
        if registry.beacon().is_none() {
            registry = registry.trying_beacon_node(beacon_url).await;
        }
    }
    registry.must_be_up_to_date().await
}
