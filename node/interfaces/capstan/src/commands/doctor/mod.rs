//! `capstan doctor`: tests the machine and the external services that duties need.

pub(super) mod beacon_node;
mod committees;
pub(crate) mod diagnosis;
pub(super) mod execution;
mod forks;
pub(super) mod gas_limit;
mod habits;
pub(super) mod machine;
mod node;
pub(super) mod peers;
mod processor;
mod registration;
pub(super) mod report;
mod setup;
pub(super) mod shares;
mod signer;
mod standby;
pub(super) mod start;
mod traces;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::Args;
use crypto::rsa::OperatorPublicKey;
use daemon::config::NodeConfig;
use daemon::control::Request;
use daemon::control::client::Control;
use daemon::inspection::{self, Keys};
use daemon::setup::{execution_urls, rules};
use futures::future::join_all;
use health::Role;

use self::diagnosis::Diagnosis;
use self::report::{Finding, Grade, Topic};
use crate::commands::node_args::{default_config, load_config};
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
and its registry checkpoint as a start would, and says how many shares would sign, and when. If it
is running, checks its readiness, lag, peers, committees and inbound reachability; a node that is
not ready fails the check. Ends with the first cause, the same that `capstan status` names. Run this
command as the node's user; it changes nothing.

Example:
  capstan doctor

Exit codes:
  0 nothing failed, though there may be warnings   1 something failed   2 configuration")]
pub struct DoctorArgs {
    /// Configuration file of the node [default: the file that `init` wrote]
    #[arg(long, value_name = "FILE", default_value = default_config(), hide_default_value = true)]
    pub config: Option<PathBuf>,
}

/// Runs the command.
///
/// # Errors
/// The configuration cannot be used, or a check failed.
pub async fn run(args: &DoctorArgs, out: Output) -> anyhow::Result<()> {
    let diagnosis = Box::pin(examine_file(args.config.as_deref(), out)).await?;
    out.result(&diagnosis, &diagnosis)?;
    if diagnosis.report.grade == Grade::Failed {
        Err(reported(Exit::Failed, "checks failed, see above"))
    } else {
        Ok(())
    }
}

/// How much is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// What bears on a start, for `run --check`.
    Start,
    /// Also what takes some slots to measure, and the running node.
    Everything,
}

/// Loads the configuration, and runs all checks.
pub(super) async fn examine_file(file: Option<&Path>, out: Output) -> anyhow::Result<Diagnosis> {
    let loaded = load_config(file)?;
    let warnings = daemon::config::Layers::of_process(None, Vec::new()).warnings(&loaded);
    warnings.iter().for_each(|warning| out.note(format_args!("warning: {warning}")));
    Box::pin(examine(&loaded.config, Scope::Everything, out)).await
}

/// The one list of checks, for `doctor`, `init` and `run --check`.
pub(super) async fn examine(config: &NodeConfig, scope: Scope, out: Output) -> anyhow::Result<Diagnosis> {
    let rules = rules(config)?;
    let urls = execution_urls(config)?;
    let is_everything = scope == Scope::Everything;
    let is_running = inspection::is_running(&config.data_dir);
    let mut checks = if is_everything {
        let process = Control::connect(&config.data_dir).and_then(|mut node| node.ask(&Request::Process));
        machine::check(&config.data_dir, process.ok())
    } else {
        vec![setup::data_folder(&config.data_dir)]
    };

    let keys = Keys::open(config, out);
    let role = if matches!(keys, Ok(None)) { Role::Observer } else { Role::Operator };
    checks.extend(setup::keys(config, &keys));
    checks.extend(setup::files(config));
    checks.extend(setup::settings(config, &rules));
    if role == Role::Operator {
        checks.extend(setup::history(&config.data_dir));
    }
    let key_opens = keys.is_ok();
    let keys = keys.ok().flatten();
    let key = keys.as_ref().map(|keys| &keys.public);

    let node = is_everything.then(|| Source::configured(config)).transpose()?;
    if is_everything {
        out.note("testing the clients; this takes a few slots");
    }
    let clients = async {
        let (status, _) = ask_status(node.as_ref(), key).await;
        let outlook = match status.is_none() && !is_running && key_opens {
            true => Some(Box::pin(start::check(config, &rules, keys.as_ref(), out)).await),
            false => None,
        };
        // A synced node needs old logs again only if it loses its registry.
        let can_do_without = match &outlook {
            Some(outlook) => outlook.history.as_ref().is_none_or(|found| found.grade != Grade::Failed),
            None => status.as_ref().is_some_and(|status| status.operator.id.is_some()),
        };
        let history = &config.execution.history_urls;
        let if_pruned = if can_do_without { Grade::Warning } else { Grade::Failed }
            .when(history.is_empty() && config.checkpoint.sources.is_empty());
        let empty_slots = status.as_ref().map_or(0, execution::empty_slots);
        let mut findings = execution::check(&urls, &rules, empty_slots, if_pruned, scope).await;
        let mut outlook = outlook.unwrap_or_default();
        let archives =
            history.iter().filter_map(|url| Some(execution::check_history(url.parse().ok()?, &rules)));
        // A start needs only some client to have the logs.
        findings.push(if is_everything {
            join_all(archives).await
        } else {
            Vec::from_iter(outlook.history.take())
        });
        (findings, outlook)
    };
    let ((clients, outlook), beacon_nodes) =
        tokio::join!(Box::pin(clients), beacon_node::check(config, &rules, scope));
    checks.extend(outlook.databases);
    checks.extend(clients.into_iter().flatten().chain(beacon_nodes));

    let (status, denial) = ask_status(node.as_ref(), key).await;
    if let Some(key) = key {
        checks.extend(standby::check(&config.standby, &rules, key, status.as_ref()).await);
    }
    if role == Role::Operator {
        checks.extend(signer::check(config, &rules, status.as_ref()).await);
    }
    if let Some(key) = key.filter(|_| is_everything) {
        checks.push(gas_limit::check(config, &urls, &rules).await);
        let running_as = status.as_ref().and_then(|status| status.operator.id);
        checks.push(match (running_as, outlook.registration) {
            (Some(id), _) => Grade::Ok.of(Topic::Registration.name(), format!("operator {id}"), ""),
            (None, Some(found)) => found,
            (None, None) => registration::look_up(config, &rules, key, None, out).await.finding(),
        });
    }
    // A running node has this among its causes.
    if is_everything && status.is_none() {
        checks.push(Box::pin(forks::check_up_to_date(config, &rules)).await);
    }
    checks.extend(outlook.findings);
    checks.extend(traces::check(&config.traces).await);
    checks.extend(status.iter().flat_map(node::check));
    // A running node makes these probes itself, and reports failures in its notes.
    if status.is_none() {
        checks.extend(setup::probe_reachability(config).await.into_iter().map(peers::probe_finding));
    }
    checks.extend(match node.as_ref().zip(status.as_ref()) {
        Some((node, status)) => peers::check(node, status, &config.p2p)
            .await
            .unwrap_or_else(|error| vec![Grade::Failed.of("peers", error, "see the node's log")]),
        None if is_running && is_everything => findings_without_api(config, denial),
        None if is_running => findings_beside_node(config),
        None => findings_without_node(config, role, scope),
    });

    Ok(Diagnosis::new(checks, status.as_ref(), role))
}

/// The status of this operator's running node, or else why its API denies access, if it does.
async fn ask_status(
    node: Option<&Source>,
    key: Option<&OperatorPublicKey>,
) -> (Option<api::Status>, Option<anyhow::Error>) {
    let Some(node) = node else { return (None, None) };
    // Another operator's node may have this port.
    let is_ours = |status: &api::Status| {
        key.is_none_or(|key| status.operator.public_key_sha256.ends_with(&hex::encode(key.fingerprint())))
    };
    match node.status().await {
        Ok(status) => (Some(status).filter(is_ours), None),
        Err(error) => (None, Some(error).filter(is_about_access)),
    }
}

/// What a start would meet while the node runs.
fn findings_beside_node(config: &NodeConfig) -> Vec<Finding> {
    let advice = "`capstan doctor` asks it for its registry and shares";
    let databases = Grade::Skipped.of("databases", "a running node has them open", advice);
    std::iter::once(databases.with_exit(Exit::Failed)).chain(setup::check_ports(config)).collect()
}

fn findings_without_api(config: &NodeConfig, denial: Option<anyhow::Error>) -> Vec<Finding> {
    let address = SocketAddr::new(config.api.listen, config.api.port);
    let silent = Grade::Failed.of(
        Topic::Node.name(),
        format!("the node is running, but no API for this operator responds at {address}"),
        "restart the node if [api] or the key has changed since it started; otherwise it may be starved of CPU: see \
         `processor` above, and the node's log",
    );
    let skipped =
        |what| Grade::Skipped.of(what, "requires the node's API", "run this again when the API responds");
    let denied =
        |why| Grade::Failed.of(Topic::Node.name(), why, "restart the node if [api] or its token has changed");
    std::iter::once(denial.map_or(silent, denied)).chain(NEED_THE_NODE.map(skipped)).collect()
}

fn findings_without_node(config: &NodeConfig, role: Role, scope: Scope) -> Vec<Finding> {
    let mut findings = setup::check_ports(config);
    findings.extend(setup::shared_network_key(config, role));
    if scope == Scope::Everything {
        let advice = "start the node and run this again";
        findings.extend(NEED_THE_NODE.map(|what| Grade::Skipped.of(what, "the node is not running", advice)));
    }
    findings
}
