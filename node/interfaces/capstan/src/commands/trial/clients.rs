//! Before a trial: the doctor's checks of the machine and the clients.

use daemon::config::NodeConfig;
use daemon::setup::execution_urls;
use futures::future::join_all;
use registry::Timing;
use types::NetworkRules;

use crate::commands::doctor::report::{Finding, Grade, Topic};
use crate::commands::doctor::start::{self, Logs};
use crate::commands::doctor::{Scope, beacon_node, execution, gas_limit, machine};

/// Returns the findings, and whether the execution clients and beacon nodes allow a trial.
pub(super) async fn check(config: &NodeConfig, rules: &NetworkRules) -> anyhow::Result<(Vec<Finding>, bool)> {
    let mut findings = machine::check(&config.data_dir, None);
    // Drop skipped checks: the trial measures the load itself.
    findings.retain(|finding| finding.grade != Grade::Skipped);

    let (urls, history) = (execution_urls(config)?, &config.execution.history_urls);
    let if_pruned = Grade::Failed.when(history.is_empty() && config.checkpoint.sources.is_empty());
    let mut quiet = config.clone();
    // The relay test would send a registration.
    quiet.proposals.builder = false;
    let (clients, archives, beacon_nodes, gas_limit) = tokio::join!(
        execution::check(&urls, rules, 0, if_pruned, Scope::Everything),
        join_all(history.iter().filter_map(|url| Some(execution::check_history(url.parse().ok()?, rules)))),
        beacon_node::check(&quiet, rules, Scope::Everything),
        gas_limit::check(config, &urls, rules),
    );
    let has_client = clients.iter().any(|one| one.iter().all(|finding| finding.grade != Grade::Failed));
    let has_beacon_node =
        beacon_nodes.iter().any(|finding| finding.is_about(Topic::BeaconNode) && finding.grade == Grade::Ok);
    findings.extend(clients.into_iter().flatten().chain(archives).chain(beacon_nodes).chain([gas_limit]));
    for found in findings
        .iter_mut()
        .filter(|found| found.is_about(Topic::ExecutionHistory) && found.grade == Grade::Failed)
    {
        let flags = |advice| format!("{advice} (a trial takes --history-url and --checkpoint)").into();
        found.advice = found.advice.take().map(flags);
    }
    if !has_client || !has_beacon_node {
        return Ok((findings, false));
    }
    let has_sources = !config.checkpoint.sources.is_empty();
    let is_audited = match start::logs_from(rules.deploy_block, config, rules).await {
        _ if has_sources => true,
        Logs::Kept { head } => head.saturating_sub(rules.deploy_block) > Timing::of(rules).proven_first,
        // The history clients' check failed.
        Logs::Pruned(_) => return Ok((findings, false)),
        Logs::NotKnown(_) => false,
    };
    if is_audited {
        findings.push(start::audit(config, rules, has_sources).await);
    }
    Ok((findings, true))
}
