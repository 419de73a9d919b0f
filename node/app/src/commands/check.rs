//! `capstan run --check`: prints the effective configuration, and tests what it points to.
//!
//! It does not change the data directory or wait for clients. The worst finding sets the exit code: wrong
//! network or key (3), unusable configuration (2), or a service that is down (1), which a node would wait
//! for.

use std::fmt::{self, Display, Write as _};
use std::fs;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::Path;

use beacon::{BeaconNodes, ForkNotice};
use daemon::api_access::{self, ApiAccess};
use daemon::config::{Loaded, NodeConfig, Row};
use daemon::databases::look_for_history;
use daemon::events::EventSettings;
use daemon::inspection::{self, Keys};
use daemon::keys::network_key::{self, KeyLock};
use daemon::operator_names::NamesFile;
use daemon::setup::{beacon_settings, check_registry_max_age, rules};
use daemon::tasks::ceremonies::certificate;
use daemon::tasks::remote_signer::ConfiguredSigner;
use daemon::tasks::standby_group;
use daemon::traces::Receivers;
use rustix::fs::{Access, access};
use serde::Serialize;
use tokio::time::timeout;
use types::NetworkRules;
use types::text::printable;

use super::CLIENT_TIMEOUT;
use super::doctor::report::{self as graded, Grade};
use super::doctor::start;
use crate::chain::Registry;
use crate::exit::{Exit, reported, usage};
use crate::output::Output;

/// The result of one check.
#[derive(Debug, Serialize)]
pub(super) struct Finding {
    pub what: &'static str,
    pub ok: bool,
    pub detail: String,
    #[serde(skip)]
    exit: Exit,
}

impl Finding {
    fn good(what: &'static str, detail: impl Into<String>) -> Self {
        Self { what, ok: true, detail: detail.into(), exit: Exit::Ok }
    }

    fn bad(what: &'static str, exit: Exit, detail: impl Into<String>) -> Self {
        Self { what, ok: false, detail: detail.into(), exit }
    }

    fn of(what: &'static str, result: anyhow::Result<String>) -> Self {
        match result {
            Ok(detail) => Self::good(what, detail),
            Err(error) => Self::bad(what, Exit::of(&error), format!("{error:#}")),
        }
    }

    /// Converts a `doctor` finding. A skipped check is not ok.
    fn from_doctor(graded::Finding { grade, what, detail, advice, .. }: graded::Finding, exit: Exit) -> Self {
        let detail = advice.map_or_else(|| detail.clone(), |advice| format!("{detail}; {advice}"));
        // Servers control parts of this text, so remove terminal escapes.
        let detail = printable(&detail, " ", usize::MAX);
        match grade {
            Grade::Ok => Self::good(what, detail),
            Grade::Warning => Self::good(what, format!("warning: {detail}")),
            Grade::Skipped => {
                // Startup needs no share count. A cause that blocks it has its own finding.
                let exit = if what == "shares" { Exit::Ok } else { exit };
                Self::bad(what, exit, format!("not known: {detail}"))
            }
            Grade::Failed => Self::bad(what, exit, detail),
        }
    }
}

/// The whole report.
#[derive(Debug, Serialize)]
struct Report {
    ok: bool,
    config: Vec<Row>,
    checks: Vec<Finding>,
}

/// Runs and prints all checks.
///
/// # Errors
/// A check failed.
pub async fn run(loaded: Loaded, out: Output) -> anyhow::Result<()> {
    let config = &loaded.config;
    let mut checks = Vec::new();
    let (rules, keys) = (rules(config), Keys::open(config, out));
    let is_running = inspection::is_running(&config.data_dir);
    match &rules {
        Ok(rules) => {
            checks.push(Finding::good(
                "network",
                format!("{} (chain {}, {} preset)", rules.name, rules.chain_id, rules.preset),
            ));
            checks.extend(rules.warning().map(|why| Finding::good("network", format!("warning: {why}"))));
            checks.extend(check_settings(config, rules));
            let start = async {
                let keys = keys.as_ref().ok().filter(|_| !is_running)?;
                Some(Box::pin(start::check(config, rules, keys.as_ref(), out)).await)
            };
            let (clients, outlook, nodes) = tokio::join!(
                Box::pin(check_execution_clients(config, rules)),
                start,
                Box::pin(check_beacon_nodes(config, rules))
            );
            let start::StartupForecast { databases, history, findings, .. } = outlook.unwrap_or_default();
            checks.extend(clients);
            checks.extend(databases.map(|(found, exit)| Finding::from_doctor(found, exit)));
            checks.extend(
                history.into_iter().chain(findings).map(|found| Finding::from_doctor(found, Exit::Failed)),
            );
            checks.extend(nodes);
            if let Some(signer) = ConfiguredSigner::read(config, rules).transpose() {
                checks.push(Finding::of("signer", async { Ok(signer?.probe().await?.0) }.await));
            }
        }
        Err(error) => checks.push(Finding::bad("network", Exit::of(error), format!("{error:#}"))),
    }
    let signs = !matches!(keys, Ok(None));
    if config.standby.is_on()
        && let (Ok(Some(keys)), Ok(rules)) = (&keys, &rules)
    {
        checks.push(Finding::of(
            "standby group",
            standby_group::probe(&config.standby, rules, &keys.public).await,
        ));
    }
    checks.push(Finding::of("operator key", keys.map(|keys| describe_operator_key(keys.as_ref()))));
    checks.push(Finding::of("network key", check_network_key(&config.p2p.key_file)));
    match certificate(&config.dkg) {
        Ok(None) => {}
        usable => {
            checks.push(Finding::of("key ceremonies", usable.map(|_| "certificate and key match".into())));
        }
    }
    if config.events.subscribers_file.is_some() || config.api.token_file.is_some() {
        checks.push(Finding::of("events", EventSettings::read(config).map(|settings| settings.summary())));
    }
    if let Some(path) = &config.api.operator_names_file {
        checks.push(Finding::good(
            "operator names",
            NamesFile::read(Some(path), &NamesFile::default()).summary(),
        ));
    }
    if let Some(receivers) = Receivers::read(&config.traces).transpose() {
        checks.push(Finding::of("traces", receivers.map(|_| "the settings are valid".into())));
    }
    checks.push(Finding::of("data folder", check_data_dir(&config.data_dir)));
    checks.extend(match is_running {
        true => {
            let why = "not known: a running node has them open; `capstan doctor` asks it for its registry and shares";
            Some(Finding::bad("databases", Exit::Failed, why))
        }
        false => shared_network_key(config, !signs),
    });
    if signs && let Some(found) = look_for_history(&config.data_dir).transpose() {
        checks.push(Finding::of("slashing protection", found.map(|why| format!("warning: {why}"))));
    }
    checks.extend(check_ports(config));
    for (what, found) in probe_reachability(config).await {
        checks.push(Finding::good(what, found.unwrap_or_else(|why| format!("warning: {why}"))));
    }
    let worst = checks.iter().map(|finding| finding.exit).max_by_key(|exit| exit.code()).unwrap_or(Exit::Ok);
    let report = Report { ok: worst == Exit::Ok, config: loaded.rows, checks };
    out.result(&report, &report)?;
    if worst == Exit::Ok {
        return Ok(());
    }
    Err(reported(worst, "the check found problems, see above"))
}

/// Checks the settings that loading cannot validate. Valid ones give no finding.
pub(super) fn check_settings(config: &NodeConfig, rules: &NetworkRules) -> Vec<Finding> {
    let age = check_registry_max_age(config.safety.registry_max_age_s, rules).transpose();
    let age = age.map(|age| Finding::of("registry age", age.map(|warning| format!("dangerous: {warning}"))));
    let bootnodes = network::count_bootnodes(&config.p2p.bootnodes, &rules.bootnodes).err();
    let unusable = [
        ("bootnodes", bootnodes.map(anyhow::Error::from)),
        ("CA file", common::tls::check_ca_file().err().map(anyhow::Error::from)),
        ("API access", ApiAccess::read(&config.api).err()),
    ];
    let unusable = unusable.into_iter().filter_map(|(what, error)| Some(Finding::of(what, Err(error?))));
    let open = api_access::warnings(config)
        .into_iter()
        .map(|why| Finding::good("API access", format!("warning: {why}")));
    let ending = daemon::certificates::reasons().into_iter();
    let ending = ending.map(|why| Finding::good("certificate", format!("warning: {why}")));
    age.into_iter().chain(unusable).chain(open).chain(ending).collect()
}

/// Reports a network key in use; fatal for an observer.
pub(super) fn shared_network_key(config: &NodeConfig, is_observer: bool) -> Option<Finding> {
    let (what, why) = ("network key", KeyLock::in_use(&config.p2p.key_file)?);
    Some(if is_observer {
        Finding::bad(what, Exit::Decide, why)
    } else {
        Finding::good(what, format!("warning: {why}"))
    })
}

pub(super) const fn operator_key_state(keys: Option<&Keys>) -> &'static str {
    match keys {
        None => "none: this is an observer",
        Some(Keys { secret: Some(_), .. }) => "opens",
        Some(_) => "not on this node",
    }
}

fn describe_operator_key(keys: Option<&Keys>) -> String {
    let fingerprint = keys.map(|keys| format!("; fingerprint 0x{}", hex::encode(keys.public.fingerprint())));
    format!("{}{}", operator_key_state(keys), fingerprint.unwrap_or_default())
}

/// `path` or its nearest ancestor that is a directory.
pub(super) fn nearest_dir(path: &Path) -> &Path {
    path.ancestors().find(|dir| dir.is_dir()).unwrap_or_else(|| Path::new("."))
}

pub(super) fn check_network_key(path: &Path) -> anyhow::Result<String> {
    if path.symlink_metadata().is_err() && !common::credentials::holds(path) {
        let dir = nearest_dir(path);
        access(dir, Access::WRITE_OK).map_err(|error| {
            usage(format!(
                "the file does not exist, and the current user cannot create it in {}: {error}; {}",
                dir.display(),
                network_key::ELSEWHERE
            ))
        })?;
        return Ok("absent; will be created at the first start".into());
    }
    Ok(format!("peer id {}", network_key::read(path, Output::new(false))?.peer_id()?.to_base58()))
}

pub(super) fn check_data_dir(path: &Path) -> anyhow::Result<String> {
    let there = nearest_dir(path);
    if path.exists() && !path.is_dir() {
        return Err(usage(format!("{} is not a directory: check data_dir", path.display())));
    }
    // Check the entries too: after a start as root, they may have another owner.
    let inside = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    for place in std::iter::once(there.to_owned()).chain(inside) {
        let wanted = if place.is_dir() { Access::WRITE_OK | Access::EXEC_OK } else { Access::WRITE_OK };
        if let Err(error) = access(&place, wanted) {
            let place = place.display();
            return Err(usage(format!(
                "the current user cannot write to {place}: {error}; chown it to the node's user, or change data_dir"
            )));
        }
    }
    Ok(if path.is_dir() { "exists".into() } else { "absent; will be created at the first start".into() })
}

/// Probes hosts, trusted peers, the router.
pub(super) async fn probe_reachability(config: &NodeConfig) -> Vec<daemon::reach::Probed> {
    let p2p = &config.p2p;
    let own = || network_key::read(&p2p.key_file, Output::new(false)).ok()?.peer_id().ok();
    daemon::reach::probe(p2p, if p2p.trusted_peers.is_empty() { None } else { own() }).await
}

pub(super) fn check_ports(config: &NodeConfig) -> Vec<Finding> {
    let taken = |what, key: &str, address: SocketAddr, result: std::io::Result<()>| match result {
        Ok(()) => Finding::good(what, format!("{address} is free")),
        Err(error) => Finding::bad(
            what,
            Exit::Failed,
            format!(
                "cannot listen on {address}: {error}; change {key}, or stop the process that uses the port (possibly this node)"
            ),
        ),
    };
    let tcp = SocketAddr::new(config.p2p.listen, config.p2p.tcp_port);
    let udp = SocketAddr::new(config.p2p.listen, config.p2p.udp_port);
    let api = SocketAddr::new(config.api.listen, config.api.port);
    let mut findings = vec![
        taken("p2p tcp port", "p2p.tcp_port", tcp, TcpListener::bind(tcp).map(drop)),
        taken("p2p udp port", "p2p.udp_port", udp, UdpSocket::bind(udp).map(drop)),
        taken("api port", "api.port", api, TcpListener::bind(api).map(drop)),
    ];
    if let Some(ip) = config.p2p.listen_ipv6 {
        let (tcp, udp) = (SocketAddr::from((ip, tcp.port())), SocketAddr::from((ip, udp.port())));
        findings.push(taken("p2p IPv6 tcp", "p2p.listen_ipv6", tcp, TcpListener::bind(tcp).map(drop)));
        findings.push(taken("p2p IPv6 udp", "p2p.listen_ipv6", udp, UdpSocket::bind(udp).map(drop)));
    }
    if let Some(metrics) = config.metrics.address() {
        findings.push(taken("metrics port", "metrics.port", metrics, TcpListener::bind(metrics).map(drop)));
    }
    if config.dkg.enabled {
        let dkg = SocketAddr::new(config.dkg.listen, config.dkg.port);
        findings.push(taken("key ceremonies port", "dkg.port", dkg, TcpListener::bind(dkg).map(drop)));
    }
    findings
}

async fn check_execution_clients(config: &NodeConfig, rules: &NetworkRules) -> Vec<Finding> {
    let mut findings = Vec::new();
    for url in &config.execution.urls {
        let answer = match timeout(CLIENT_TIMEOUT, Registry::open(url, rules)).await {
            Ok(Ok(_)) => Ok(format!("chain {}, registry {}", rules.chain_id, rules.contract)),
            Ok(Err(error)) => Err(error.into()),
            Err(_) => Err(anyhow::anyhow!("no answer within {CLIENT_TIMEOUT:?}")),
        };
        findings.push(Finding::of("execution client", answer));
    }
    findings
}

async fn check_beacon_nodes(config: &NodeConfig, rules: &NetworkRules) -> Vec<Finding> {
    let what = "beacon node";
    let expected = beacon::Expectations::of(rules, None);
    let nodes = match BeaconNodes::start(&beacon_settings(config, rules), expected) {
        Ok(nodes) => nodes,
        Err(error) => return vec![Finding::of(what, Err(error.into()))],
    };
    // Only a wrong chain is an error here; timeouts show in the status.
    if let Ok(Err(error)) = timeout(CLIENT_TIMEOUT, nodes.chain()).await {
        return vec![Finding::of(what, Err(error.into()))];
    }
    let finding = |node: beacon::NodeStatus| match node.not_ready_because {
        None => Finding::good(what, format!("{} {} is ready", node.name, node.version.unwrap_or_default())),
        Some(why) => Finding::bad(
            what,
            Exit::Failed,
            format!(
                "{}: {why}; check that the beacon node is running, reachable and synced (beacon.urls)",
                node.name
            ),
        ),
    };
    let findings = nodes.status().nodes.into_iter().map(finding);
    findings.chain(nodes.fork_notices().iter().map(fork_finding)).collect()
}

/// Reports an unsupported fork; it fails the check from a day before the fork.
fn fork_finding(notice: &ForkNotice) -> Finding {
    let what = "fork";
    match notice.is_urgent() {
        true => Finding::bad(what, Exit::Failed, notice.to_string()),
        false => Finding::good(what, format!("action needed: {notice}")),
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.config.iter().map(|row| row.key.len()).max().unwrap_or_default();
        for row in &self.config {
            writeln!(f, "{:width$}  {}  ({})", row.key, row.value, row.source)?;
        }
        f.write_char('\n')?;
        for finding in &self.checks {
            let label = match (finding.ok, finding.exit == Exit::Ok) {
                (true, _) => "ok    ",
                (false, true) => "?     ",
                (false, false) => "FAILED",
            };
            writeln!(f, "{label}  {:16}  {}", finding.what, finding.detail)?;
        }
        Ok(())
    }
}
