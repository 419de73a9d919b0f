//! Checks settings against each other.

use tracing::level_filters::LevelFilter;
use tracing_subscriber::EnvFilter;

use super::problem::{Fault, Problem};
use super::{NodeConfig, Row, builder_refusals};

/// Maximum graffiti size in bytes.
pub const MAX_GRAFFITI: usize = 32;
/// Maximum URLs per setting.
const MAX_URLS: usize = 16;

/// The node's crates, as named in the log.
pub(super) const PARTS: [&str; 28] = [
    "api",
    "api-client",
    "beacon",
    "capstan",
    "ceremony",
    "checkpoint",
    "common",
    "crypto",
    "daemon",
    "dkg",
    "duty",
    "events",
    "execution",
    "health",
    "journal",
    "keyshares",
    "network",
    "operator",
    "qbft",
    "registry",
    "rewards",
    "signer",
    "staking",
    "standby",
    "store",
    "types",
    "validation",
    "vault",
];

/// Finds a misspelled log level. The filter would treat it as a crate name, and the node would then log only
/// warnings.
fn misspelled_level(filter: &str) -> Option<&str> {
    let words = || filter.split(',').map(str::trim).filter(|word| !word.is_empty());
    let is_level = |word: &str| word.parse::<LevelFilter>().is_ok();
    // Crate names have no other characters; span filters do.
    let is_name =
        |word: &str| word.chars().all(|letter| letter.is_ascii_alphanumeric() || "_:-".contains(letter));
    let part = |word: &str| word.split('=').next().unwrap_or_default().trim().to_owned();
    if !filter.contains('[')
        && let Some(word) = words().find(|word| !is_name(&part(word)))
    {
        return Some(word);
    }
    if words().any(is_level) {
        return None;
    }
    words().find(|word| word.chars().all(char::is_alphabetic) && !PARTS.contains(word))
}

fn source_of(rows: &[Row], key: &str) -> String {
    rows.iter().find(|row| row.key == key).map_or_else(String::new, |row| row.source.to_string())
}

/// Gives each key's fault its source.
pub(super) fn with_sources(
    faults: Vec<(&'static str, Fault)>,
    rows: &[Row],
) -> impl Iterator<Item = Problem> {
    faults.into_iter().map(|(key, fault)| Problem::Value { key, source_name: source_of(rows, key), fault })
}

/// The builders' entries, of all owners, that a node does not start with.
pub(super) fn refused_builders(config: &NodeConfig, rows: &[Row]) -> Vec<Problem> {
    let value = |key, fault| Problem::Value { key, source_name: source_of(rows, key), fault };
    let faults = |entries| {
        builder_refusals::of(entries).into_iter().map(|(position, why)| Fault::Table { position, why })
    };
    let mut problems: Vec<_> =
        faults(&config.proposals.builders).map(|fault| value("proposals.builders", fault)).collect();
    for (position, owner) in config.proposals.owners.iter().enumerate() {
        let whys = faults(&owner.builders).map(|fault| format!("builders {fault}"));
        problems.extend(whys.map(|why| value("proposals.owners", Fault::Table { position, why })));
    }
    problems
}

/// Every conflict between settings.
pub(super) fn conflicts(config: &NodeConfig, rows: &[Row]) -> Vec<Problem> {
    let source = |key: &str| source_of(rows, key);
    let value = |key, fault| Problem::Value { key, source_name: source(key), fault };
    let mut problems = Vec::new();
    match (&config.network.name, &config.network.file) {
        (Some(_), None) | (None, Some(_)) => {}
        (None, None) => problems.push(Problem::NoNetwork),
        (Some(_), Some(_)) => {
            let (name, file) = (source("network.name"), source("network.file"));
            problems.push(Problem::TwoNetworks { name, file });
        }
    }
    for (key, urls) in url_lists(config) {
        if urls.len() > MAX_URLS {
            problems.push(value(key, Fault::TooMany { given: urls.len(), limit: MAX_URLS }));
        }
    }
    let (needed, nodes) =
        (usize::from(config.beacon.agreement), beacon::different_nodes(&config.beacon.urls));
    if needed > nodes {
        problems.push(value("beacon.agreement", Fault::Agreement { needed, nodes }));
    }
    if config.p2p.tcp_port == config.api.port {
        let (tcp, api) = (source("p2p.tcp_port"), source("api.port"));
        problems.push(Problem::OnePort { tcp, api, port: config.api.port });
    }
    problems.extend(super::p2p::faults(&config.p2p).into_iter().map(|(key, fault)| value(key, fault)));
    if config.dkg.enabled && (config.dkg.tls_cert_file.is_none() || config.dkg.tls_key_file.is_none()) {
        problems.push(value("dkg.enabled", Fault::NoCertificate));
    }
    let api = &config.api;
    for (key, is_set, needs, needed) in [
        ("api.require_token", api.require_token == Some(true), "api.token_file", &api.token_file),
        ("api.tls_cert_file", api.tls_cert_file.is_some(), "api.tls_key_file", &api.tls_key_file),
        ("api.tls_key_file", api.tls_key_file.is_some(), "api.tls_cert_file", &api.tls_cert_file),
    ] {
        if is_set && needed.is_none() {
            problems.push(value(key, Fault::Needs(needs)));
        }
    }
    let mut taken = vec![("p2p.tcp_port", config.p2p.tcp_port), ("api.port", config.api.port)];
    for (key, user, port) in [
        ("dkg.port", "key ceremonies", config.dkg.enabled.then_some(config.dkg.port)),
        ("metrics.port", "metrics", config.metrics.port),
    ] {
        let Some(port) = port else { continue };
        for (other, _) in taken.iter().filter(|(_, taken)| *taken == port) {
            problems.push(value(key, Fault::SharedPort { port, other, user }));
        }
        taken.push((key, port));
    }
    for (key, is_set) in [
        ("operator.key_file", config.operator.key_file.is_some()),
        ("dkg.enabled", config.dkg.enabled),
        ("standby.etcd_urls", config.standby.is_on()),
    ] {
        if is_set && config.observer.selection().is_observer() {
            problems.push(value(key, Fault::NotForObservers));
        }
    }
    problems.extend(config.checkpoint.checked().err().map(|(key, fault)| value(key, fault)));
    problems.extend(config.standby.unmet().map(|(key, needs)| value(key, Fault::Needs(needs))));
    problems.extend(super::signer::faults(config).into_iter().map(|(key, fault)| value(key, fault)));
    if !config.proposals.builder && !config.proposals.builders.is_empty() {
        problems.push(value("proposals.builders", Fault::Needs("proposals.builder = true")));
    }
    for (position, entry) in config.proposals.owners.iter().enumerate() {
        let has_builders = entry.rules.builders.as_ref().is_some_and(|all| !all.is_empty());
        if has_builders && !entry.rules.builder.unwrap_or(config.proposals.builder) {
            problems.push(value(
                "proposals.owners",
                Fault::Source { position, why: "builders needs builder = true" },
            ));
        }
    }
    let graffiti = config.proposals.graffiti.len();
    if graffiti > MAX_GRAFFITI {
        problems.push(value("proposals.graffiti", Fault::TooLong { given: graffiti, limit: MAX_GRAFFITI }));
    }
    if let Err(error) = EnvFilter::try_new(&config.log.level) {
        problems.push(value("log.level", Fault::Filter { why: error.to_string() }));
    } else if let Some(word) = misspelled_level(&config.log.level) {
        let text = config.log.level.clone();
        problems.push(value("log.level", Fault::Level { text, word: word.to_owned() }));
    }
    problems
}

/// The settings that list the URLs of a service, each with its key.
pub(super) fn url_lists(config: &NodeConfig) -> [(&'static str, &Vec<String>); 5] {
    [
        ("execution.urls", &config.execution.urls),
        ("execution.history_urls", &config.execution.history_urls),
        ("beacon.urls", &config.beacon.urls),
        ("standby.etcd_urls", &config.standby.etcd_urls),
        ("traces.urls", &config.traces.urls),
    ]
}
