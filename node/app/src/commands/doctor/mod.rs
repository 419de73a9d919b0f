//! `capstan doctor`: tests the machine and the external services that duties need.

pub(super) mod beacon_node;
mod committees;
pub(super) mod diagnosis;
pub(super) mod execution;
pub(super) mod gas_limit;
mod habits;
pub(super) mod machine;
mod node;
pub(super) mod peers;
mod processor;
mod registration;
pub(super) mod report;
pub(super) mod shares;
mod signer;
mod standby;
pub(super) mod start;
mod traces;

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use daemon::config::NodeConfig;
use daemon::control::Request;
use daemon::control::client::Control;
use daemon::databases::look_for_history;
use daemon::events::EventSettings;
use daemon::inspection::Keys;
use daemon::setup::{execution_urls, rules};
use daemon::tasks::ceremonies;
use futures::future::join_all;
use health::Role;
use types::NetworkRules;

use self::diagnosis::Diagnosis;
use self::report::{Finding, Grade};
use super::check;
use crate::commands::node_args::load_config;
use crate::exit::{Exit, reported};
use crate::ledger::endpoint::is_about_access;
use crate::ledger::source::Source;
use crate::output::Output;

/// The checks that only a running node can answer.
const NEED_THE_NODE: [&str; 4] = ["lag", "peers", "committees", "reachable"];

/// `capstan doctor`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Checks disk, memory, CPU, open files, keys, execution clients, beacon nodes, forks, clock and the
registration, and says what to do about each problem. If the node is stopped, tries its databases
and its checkpoint as a start would, and says how many shares would sign, and when. If it is
running, checks its readiness, lag, peers, committees and inbound reachability; a node that is not
ready fails the check. Ends with the first cause, the same that `capstan status` names. Run this
command as the node's user; it changes nothing.

Example:
  capstan doctor --config capstan.toml

Exit codes:
  0 nothing failed, though there may be warnings   1 something failed   2 configuration")]
pub struct DoctorArgs {
    /// Configuration file of the node; environment variables apply as for `capstan run`
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
}

/// Runs the command.
///
/// # Errors
/// The configuration cannot be used, or a check failed.
pub async fn run(args: &DoctorArgs, out: Output) -> anyhow::Result<()> {
    let diagnosis = Box::pin(examine(args, out)).await?;
    out.result(&diagnosis, &diagnosis)?;
    if diagnosis.report.grade == Grade::Failed {
        Err(reported(Exit::Failed, "checks failed, see above"))
    } else {
        Ok(())
    }
}

/// Runs all checks.
pub(super) async fn examine(args: &DoctorArgs, out: Output) -> anyhow::Result<Diagnosis> {
    let loaded = load_config(args.config.as_deref())?;
    let warnings = daemon::config::Layers::of_process(None, Vec::new()).warnings(&loaded);
    warnings.iter().for_each(|warning| out.note(format_args!("warning: {warning}")));
    let config = loaded.config;
    let (rules, urls) = (rules(&config)?, execution_urls(&config)?);
    let control = Control::connect(&config.data_dir);
    let is_running = control.is_ok();
    let process = control.and_then(|mut node| node.ask(&Request::Process));
    let mut checks = machine::check(&config.data_dir, process.ok());

    let keys = Keys::open(&config, out);
    let opens = keys.as_ref().map(|keys| check::operator_key_state(keys.as_ref()));
    checks.push(Grade::Failed.on_error(
        "operator key",
        opens,
        "check operator.key_file and operator.password_file",
    ));
    checks.push(Grade::Failed.on_error(
        "network key",
        check::check_network_key(&config.p2p.key_file),
        "check p2p.key_file",
    ));
    checks.push(
        Grade::Failed.on_error(
            "other files",
            EventSettings::read(&config)
                .and_then(|_| ceremonies::certificate(&config.dkg))
                .map(|_| "the files named in [api], [events] and [dkg] are usable"),
            "the node will not start: fix the file, or remove the setting that names it",
        ),
    );
    checks.extend(refused_settings(&config, &rules));
    let role = if matches!(keys, Ok(None)) { Role::Observer } else { Role::Operator };
    if role == Role::Operator {
        let (what, advice) = ("slashing protection", "see BACKUP.md in the manual");
        checks.extend(look_for_history(&config.data_dir).transpose().map(|found| match found {
            Ok(why) => Grade::Warning.of(what, why, advice),
            Err(error) => Grade::Failed.of(what, error, advice),
        }));
    }
    let (key_opens, keys) = (keys.is_ok(), keys.ok().flatten());
    let key = keys.as_ref().map(|keys| &keys.public);

    let node = Source::configured(&config)?;
    // Another operator's node may have this port.
    let is_ours = |status: &api::Status| {
        key.is_none_or(|key| status.operator.public_key_sha256.ends_with(&hex::encode(key.fingerprint())))
    };

    out.note("testing the clients; this takes a few slots");
    let clients = async {
        let status = node.status().await.ok().filter(is_ours);
        let empty_slots = status.as_ref().map_or(0, execution::empty_slots);
        let outlook = match status.is_none() && !is_running && key_opens {
            true => Some(Box::pin(start::check(&config, &rules, keys.as_ref(), out)).await),
            false => None,
        };
        // A synced node needs old logs again only if it loses its registry.
        let can_do_without = match &outlook {
            Some(outlook) => outlook.history.as_ref().is_none_or(|found| found.grade != Grade::Failed),
            None => status.is_some_and(|status| status.operator.id.is_some()),
        };
        let history = &config.execution.history_urls;
        let if_pruned = if can_do_without { Grade::Warning } else { Grade::Failed }
            .when(history.is_empty() && config.checkpoint.sources.is_empty());
        let mut findings = execution::check(&urls, &rules, empty_slots, if_pruned).await;
        findings.push(
            join_all(
                history.iter().filter_map(|url| Some(execution::check_history(url.parse().ok()?, &rules))),
            )
            .await,
        );
        (findings, outlook.unwrap_or_default())
    };
    let ((clients, outlook), beacon_nodes) =
        tokio::join!(Box::pin(clients), beacon_node::check(&config, &rules));
    checks.extend(outlook.databases.map(|(found, _)| found));
    checks.extend(clients.into_iter().flatten().chain(beacon_nodes));

    let (status, denial) = match node.status().await {
        Ok(status) => (Some(status).filter(is_ours), None),
        Err(error) => (None, Some(error).filter(is_about_access)),
    };
    if let Some(key) = key {
        checks.push(gas_limit::check(config.proposals.gas_limit, &urls, &rules).await);
        checks.extend(standby::check(&config.standby, &rules, key, status.as_ref()).await);
        checks.extend(signer::check(&config, &rules, status.as_ref()).await);
        let running_as = status.as_ref().and_then(|status| status.operator.id);
        checks.push(match (running_as, outlook.registration) {
            (Some(id), _) => Grade::Ok.of("registration", format!("operator {id}"), ""),
            (None, Some(found)) => found,
            (None, None) => registration::look_up(&config, &rules, key, None, out).await.finding(),
        });
    }
    checks.extend(outlook.findings);
    checks.extend(traces::check(&config.traces).await);
    checks.extend(status.iter().flat_map(node::check));
    // A running node makes these probes itself, and reports failures in its notes.
    if status.is_none() {
        checks.extend(check::probe_reachability(&config).await.into_iter().map(peers::probe_finding));
    }
    checks.extend(match &status {
        Some(status) => peers::check(&node, status, &config.p2p)
            .await
            .unwrap_or_else(|error| vec![Grade::Failed.of("peers", error, "see the node's log")]),
        None if is_running => findings_without_api(&config, denial),
        None => findings_without_node(&config, role),
    });

    Ok(Diagnosis::new(checks, status.as_ref(), role))
}

/// Checks settings that only startup would reject.
fn refused_settings(config: &NodeConfig, rules: &NetworkRules) -> Vec<Finding> {
    let found = |found: check::Finding| {
        let (grade, advice) = if found.ok {
            (Grade::Warning, "correct the setting")
        } else {
            (Grade::Failed, "the node will not start: correct the setting")
        };
        grade.of(found.what, found.detail.trim_start_matches("warning: "), advice)
    };
    check::check_settings(config, rules).into_iter().map(found).collect()
}

fn findings_without_api(config: &NodeConfig, denial: Option<anyhow::Error>) -> Vec<Finding> {
    let address = SocketAddr::new(config.api.listen, config.api.port);
    let silent = Grade::Failed.of(
        "node",
        format!("the node is running, but no API for this operator answers at {address}"),
        "restart the node if [api] or the key has changed since it started; otherwise it may be starved of CPU: see \
         `processor` above, and the node's log",
    );
    let skipped =
        |what| Grade::Skipped.of(what, "requires the node's API", "run this again when the API answers");
    let denied = |why| Grade::Failed.of("node", why, "restart the node if [api] or its token has changed");
    std::iter::once(denial.map_or(silent, denied)).chain(NEED_THE_NODE.map(skipped)).collect()
}

fn findings_without_node(config: &NodeConfig, role: Role) -> Vec<Finding> {
    let ports = check::check_ports(config).into_iter().map(|port| {
        Grade::Failed.when(!port.ok).of(port.what, port.detail, "free the port before starting the node")
    });
    let skipped =
        |what| Grade::Skipped.of(what, "the node is not running", "start the node and run this again");
    let key = check::shared_network_key(config, role == Role::Observer).map(|key| {
        let grade = if key.ok { Grade::Warning } else { Grade::Failed };
        grade.of(key.what, key.detail, "check p2p.key_file")
    });
    ports.chain(key).chain(NEED_THE_NODE.map(skipped)).collect()
}
