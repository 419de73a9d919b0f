//! Checks what the configuration names on this machine: settings, keys, files and ports.

use std::fs;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::Path;

use daemon::api_access::{self, ApiAccess};
use daemon::config::NodeConfig;
use daemon::databases::look_for_history;
use daemon::events::EventSettings;
use daemon::inspection::Keys;
use daemon::keys::network_key::{self, KeyLock};
use daemon::operator_names::NamesFile;
use daemon::setup::{check_registry_max_age, delay_warnings};
use daemon::tasks::ceremonies::certificate;
use health::Role;
use rustix::fs::{Access, access};
use types::NetworkRules;

use super::report::{Finding, Grade};
use crate::exit::{Exit, usage};
use crate::output::Output;

const CORRECT_IT: &str = "correct the setting";

/// Checks the settings that loading cannot validate. Valid ones give no finding, except the network.
pub(super) fn settings(config: &NodeConfig, rules: &NetworkRules) -> Vec<Finding> {
    let warning = |what, why: String| Grade::Warning.of(what, why, CORRECT_IT);
    let network = format!("{} (chain {}, {} preset)", rules.name, rules.chain_id, rules.preset);
    let mut findings = vec![Grade::Ok.of("network", network, "")];
    let age = check_registry_max_age(config.safety.registry_max_age_s, rules);
    findings.extend(age.iter().flatten().map(|why| warning("registry age", format!("dangerous: {why}"))));
    findings.extend(delay_warnings(&config.proposals, rules).into_iter().map(|why| warning("delay", why)));
    let bootnodes = network::count_bootnodes(&config.p2p.bootnodes, &rules.bootnodes).err();
    let unusable = [
        ("registry age", age.err()),
        ("bootnodes", bootnodes.map(anyhow::Error::from)),
        ("CA file", common::tls::check_ca_file().err().map(anyhow::Error::from)),
        ("API access", ApiAccess::read(&config.api).err()),
    ];
    let advice = "the node will not start: correct the setting";
    let unusable =
        unusable.into_iter().filter_map(|(what, error)| Some(Finding::failed(what, &error?, advice)));
    findings.extend(unusable);
    findings.extend(api_access::warnings(config).into_iter().map(|why| warning("API access", why)));
    findings.extend(
        daemon::certificates::reasons().into_iter().map(|why| warning("certificate", why.to_string())),
    );
    findings
}

/// Checks the operator key, which is `None` for an observer, and the network key.
pub(super) fn keys(config: &NodeConfig, keys: &anyhow::Result<Option<Keys>>) -> Vec<Finding> {
    let what = "operator key";
    let mut findings = vec![match keys {
        Ok(None) => Grade::Ok.of(what, "none: this is an observer", ""),
        Ok(Some(Keys { secret: Some(_), .. })) => Grade::Ok.of(what, "opens", ""),
        Ok(Some(_)) => Grade::Ok.of(what, "not on this node", ""),
        Err(error) => Finding::failed(what, error, "check operator.key_file and operator.password_file"),
    }];
    let fingerprint =
        keys.iter().flatten().map(|keys| format!("0x{}", hex::encode(keys.public.fingerprint())));
    findings.extend(fingerprint.map(|hash| Grade::Ok.of("key fingerprint", hash, "")));
    findings.push(Finding::required(
        "network key",
        check_network_key(&config.p2p.key_file),
        "check p2p.key_file",
    ));
    findings
}

/// Checks the optional files that are configured.
pub(super) fn files(config: &NodeConfig) -> Vec<Finding> {
    let advice = "the node will not start: fix the file, or remove the setting that names it";
    let mut findings = Vec::new();
    if let Some(found) = certificate(&config.dkg).transpose() {
        findings.push(Finding::required(
            "key ceremonies",
            found.map(|_| "certificate and key match"),
            advice,
        ));
    }
    if config.events.subscribers_file.is_some() || config.api.token_file.is_some() {
        let summary = EventSettings::read(config).map(|settings| settings.summary());
        findings.push(Finding::required("events", summary, advice));
    }
    if let Some(path) = &config.api.operator_names_file {
        let names = NamesFile::read(Some(path), &NamesFile::default());
        findings.push(match names.problem() {
            Some(why) => Grade::Warning.of("operator names", why, "the node starts without these names"),
            None => Grade::Ok.of("operator names", names.summary(), ""),
        });
    }
    findings
}

pub(super) fn data_folder(path: &Path) -> Finding {
    Finding::required(
        "data folder",
        check_data_dir(path),
        "run this as the node's user, who must own data_dir",
    )
}

/// Reports a slashing protection database that seems lost.
pub(super) fn history(data_dir: &Path) -> Option<Finding> {
    let what = "slashing protection";
    let advice = "see BACKUP.md in the manual";
    Some(match look_for_history(data_dir).transpose()? {
        Ok(why) => Grade::Warning.of(what, why, advice),
        Err(error) => Finding::failed(what, &error, advice),
    })
}

/// Reports a network key in use; fatal for an observer.
pub(super) fn shared_network_key(config: &NodeConfig, role: Role) -> Option<Finding> {
    let why = KeyLock::in_use(&config.p2p.key_file)?;
    let found = |grade: Grade| grade.of("network key", &why, "check p2p.key_file");
    Some(if role == Role::Observer {
        found(Grade::Failed).with_exit(Exit::Decide)
    } else {
        found(Grade::Warning)
    })
}

/// `path` or its nearest ancestor that is a directory.
pub(super) fn nearest_dir(path: &Path) -> &Path {
    path.ancestors().find(|dir| dir.is_dir()).unwrap_or_else(|| Path::new("."))
}

fn check_network_key(path: &Path) -> anyhow::Result<String> {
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

fn check_data_dir(path: &Path) -> anyhow::Result<String> {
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
    let taken = |what, key: &str, address: SocketAddr, result: std::io::Result<()>| {
        let is_port_taken = result.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::AddrInUse);
        let found = result.map(|()| format!("{address} is free"));
        let found = found.map_err(|error| format!("cannot listen on {address}: {error}"));
        let mut finding = Grade::Failed.on_error(what, found, "");
        let advice = format!("change {key}, or stop the process that uses the port (possibly this node)");
        finding.advice = finding.advice.map(|_| advice.into());
        Finding { is_port_taken, ..finding }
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
