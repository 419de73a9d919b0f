//! Translates the settings of the Go node, as of 2.5.2 and 3.0.0-unstable.1.

use toml::{Table, Value};

use super::BEACON;
use super::builders::Unstated;
use super::source::{GoSettings, Name};
use crate::config::spelling;
use crate::errors::usage;

/// Converts a value; `None` if the Go node rejects it too.
type Convert = fn(&str) -> Option<Value>;

pub(super) const SETTINGS: [(Name, &str, Convert); 20] = [
    (BEACON, "beacon.urls", addresses),
    (("eth1.ETH1Addr", "ETH_1_ADDR"), "execution.urls", addresses),
    (("global.LogLevel", "LOG_LEVEL"), "log.level", log_level),
    (("global.LogFormat", "LOG_FORMAT"), "log.format", |format| {
        text(if format.eq_ignore_ascii_case("json") { "json" } else { "text" })
    }),
    (("p2p.TcpPort", "TCP_PORT"), "p2p.tcp_port", number),
    (("p2p.UdpPort", "UDP_PORT"), "p2p.udp_port", number),
    (("p2p.HostAddress", "HOST_ADDRESS"), "p2p.external_address", text),
    // After the address: the Go node prefers the name.
    (("p2p.HostDNS", "HOST_DNS"), "p2p.external_address", text),
    (("p2p.TrustedPeers", "TRUSTED_PEERS"), "p2p.trusted_peers", list),
    (("p2p.MaxPeers", "P2P_MAX_PEERS"), "p2p.max_peers", number),
    (("p2p.Bootnodes", "BOOTNODES"), "p2p.bootnodes", list),
    (("ssv.CustomNetwork.Bootnodes", ""), "p2p.bootnodes", list),
    (("Graffiti", "GRAFFITI"), "proposals.graffiti", text),
    (("ProposerDelay", "PROPOSER_DELAY"), "proposals.delay_ms", millis),
    (("ProposerDelayEPBS", "PROPOSER_DELAY_EPBS"), "proposals.gloas_delay_ms", millis),
    (("ssv.ValidatorOptions.ExperimentalGasLimit", "EXPERIMENTAL_GAS_LIMIT"), "proposals.gas_limit", number),
    (
        ("ssv.ValidatorOptions.ExperimentalGasLimitEPBS", "EXPERIMENTAL_GAS_LIMIT_EPBS"),
        "proposals.gloas_gas_limit",
        number,
    ),
    (("EnableDoppelgangerProtection", "ENABLE_DOPPELGANGER_PROTECTION"), "safety.doppelganger", boolean),
    (("MetricsAPIPort", "METRICS_API_PORT"), "metrics.port", number),
    (("SSVAPIPort", "SSV_API_PORT"), "api.port", number),
];

pub(in crate::config) const NO_EQUIVALENT: &str = "no equivalent setting";
pub(in crate::config) const ALWAYS_ON: &str = "always on";
pub(in crate::config) const NO_LEGACY_ROUNDS: &str =
    "Capstan cannot go back to rounds of 2 s for a block: tell the other operators, who must agree on this";

/// The variables that bear on duties, and that the file for ssv-stack cannot carry over.
pub(in crate::config) const VARIABLES_LEFT_OUT: [&str; 13] = [
    "LEGACY_PROPOSER_ROUND_TIMEOUT",
    "WITH_PROPOSAL_SOFT_TIMEOUT",
    "WITH_COMMON_TIMEOUT",
    "WITH_LONG_TIMEOUT",
    "BEACON_SYNC_DISTANCE_TOLERANCE",
    "ETH_1_SYNC_DISTANCE_TOLERANCE",
    "SSV_SIGNER_ENDPOINT",
    "OPERATOR_KEY",
    "NETWORK_PRIVATE_KEY",
    "CUSTOM_NETWORK",
    "CUSTOM_DOMAIN_TYPE",
    "EVENTS_PATH",
    "EXPORTER",
];

/// The starts of YAML settings whose loss changes no duty. The Go node itself ignores some of them.
const HARMLESS: [&str; 8] = [
    "db.",
    "global.Log",
    "SSVAPIAddress",
    "EnableProfile",
    "AllowDangerousProposerDelay",
    "eth2.With",
    "p2p.DiscoveryType",
    "ssv.ValidatorOptions.BuilderProposals",
];

/// Advice for Go node settings that are not imported, by the prefix of their names.
const ADVICE: [(&[&str], &str); 15] = [
    (&["LegacyProposerRoundTimeout", "LEGACY_PROPOSER_ROUND_TIMEOUT"], NO_LEGACY_ROUNDS),
    (
        &["eth2.ProposalSoftTimeout", "WITH_PROPOSAL_SOFT_TIMEOUT"],
        "the wait for a better block follows from the slot: see MEV.md#several-beacon-nodes",
    ),
    (
        &["eth2.SyncDistance", "eth1.ETH1SyncDistance", "BEACON_SYNC_DISTANCE", "ETH_1_SYNC_DISTANCE"],
        "Capstan judges by itself whether a client lags: see BEACON-NODES.md and safety.registry_max_age_s",
    ),
    (
        &["AllowDangerousProposerDelay", "ALLOW_DANGEROUS_"],
        "not needed: a delay that risks the block is warned of",
    ),
    (&["ssv.ValidatorOptions.BuilderProposals"], "proposals.builder is on by default"),
    (&["EnableTraces", "ENABLE_TRACES"], "set traces.urls"),
    (&["OperatorPrivateKey", "OPERATOR_KEY"], "the key is read from operator.key_file"),
    (&["NetworkPrivateKey", "NETWORK_PRIVATE_KEY"], "to keep the peer id, write it into p2p.key_file"),
    (&["db.", "DB_"], "the Go node's database is not read; the state is rebuilt from the chain"),
    (&["global.Log", "LOG_"], "logs go to standard error"),
    (&["ssv.Custom", "CUSTOM_"], "use a network file with --network instead"),
    (&["SSVSigner.", "SSV_SIGNER_"], "ssv-signer is not supported; see SIGNER.md for `capstan signer`"),
    (&["exporter.", "EXPORTER", "WebSocketAPIPort", "WS_API_PORT"], "see the observer and the event log"),
    (&["SSVAPIAddress", "SSV_API_ADDRESS"], "set api.listen to listen on an address other than 127.0.0.1"),
    (&["eth2.With", "WITH_WEIGHTED", "WITH_PARALLEL"], ALWAYS_ON),
];

/// Imports the settings with an equivalent.
///
/// # Errors
/// A value is invalid, for the Go node too, or a builder's entry lacks what only the operator can choose.
pub fn settings(go: &mut GoSettings) -> anyhow::Result<Table> {
    translate(go, Unstated::Refused)
}

/// As [`settings`], but a builder's payment that the file does not state counts nothing, with a warning.
pub(in crate::config) fn settings_with_its_defaults(go: &mut GoSettings) -> anyhow::Result<Table> {
    translate(go, Unstated::Zero)
}

/// What `text` means in the Go node's setting for our `key`; `None` if that is "not set". An invalid value
/// stays text, to be refused with the other settings.
pub(in crate::config) fn value_for(key: &str, text: &str) -> Option<Value> {
    let convert = SETTINGS.iter().find(|(_, ours, _)| *ours == key).map(|(.., convert)| convert);
    let value = convert.and_then(|convert| convert(text)).unwrap_or_else(|| text.into());
    (value != Value::Integer(0)).then_some(value)
}

/// Whether leaving out this YAML setting may change how duties are done. An unknown one may.
pub(in crate::config) fn may_bear_on_duties(name: &str) -> bool {
    !HARMLESS.iter().any(|start| name.starts_with(start))
}

fn translate(go: &mut GoSettings, unstated: Unstated) -> anyhow::Result<Table> {
    let mut config = Table::new();
    for (name, key, convert) in SETTINGS {
        let Some(value) = go.take(name) else { continue };
        let is_octal =
            value.starts_with('0') && value.parse::<u64>().is_ok_and(|seen| integer(&value) != Some(seen));
        let value = convert(&value)
            .ok_or_else(|| usage(format!("the value of {} is not valid for {key}: correct it", name.0)))?;
        if is_octal && value.is_integer() {
            go.warnings
                .push(format!("{} has a leading zero, which makes it octal: imported as {value}", name.0));
        }
        // The Go node takes 0 for "not set".
        if value != Value::Integer(0) {
            set(&mut config, key, value);
        }
    }
    super::builders::take(go, &mut config, unstated)?;
    Ok(config)
}

/// Sets `section.name`; a list is added to the one that is there.
pub fn set(table: &mut Table, key: &str, value: impl Into<Value>) {
    match (key.split_once('.'), table.get_mut(key), value.into()) {
        (Some((section, name)), _, value) => {
            if let Value::Table(section) = table.entry(section).or_insert_with(|| Table::new().into()) {
                set(section, name, value);
            }
        }
        (None, Some(Value::Array(list)), Value::Array(more)) => list.extend(more),
        (None, _, value) => drop(table.insert(key.to_owned(), value)),
    }
}

/// Advice for a Go node setting that is not imported.
#[must_use]
pub fn instead(name: &str) -> &'static str {
    match advice(&ADVICE, name) {
        NO_EQUIVALENT if super::key_named(name).is_some() => {
            "not read in this spelling or place: check its letter case and indentation"
        }
        words => words,
    }
}

/// Looks up `name` in a table of advice by the starts of names.
pub(in crate::config) fn advice(table: &[(&[&str], &'static str)], name: &str) -> &'static str {
    let found = table.iter().find(|(starts, _)| starts.iter().any(|start| name.starts_with(start)));
    found.map_or(NO_EQUIVALENT, |(_, words)| words)
}

fn text(value: &str) -> Option<Value> {
    Some(value.into())
}

fn addresses(value: &str) -> Option<Value> {
    Some(common::urls::split_if_list(value).into())
}

fn list(value: &str) -> Option<Value> {
    Some(value.split([';', ',']).map(str::trim).filter(|item| !item.is_empty()).collect::<Vec<_>>().into())
}

fn number(value: &str) -> Option<Value> {
    integer(value)?.try_into().ok().map(Value::Integer)
}

/// Parses like the Go node: a leading zero means octal.
pub(super) fn integer(value: &str) -> Option<u64> {
    let text = value.trim().replace('_', "").to_lowercase();
    let in_base = |(prefix, base): (&str, u32)| u64::from_str_radix(text.strip_prefix(prefix)?, base).ok();
    let whole = [("0x", 16), ("0o", 8), ("0", 8), ("", 10)].into_iter().find_map(in_base);
    whole.or_else(|| spelling::scientific(&text))
}

fn boolean(value: &str) -> Option<Value> {
    spelling::word(value).parse().ok().map(Value::Boolean)
}

fn log_level(value: &str) -> Option<Value> {
    text(&spelling::log_level(value).to_lowercase().replace("warning", "warn"))
}

/// A duration as Go reads it: only 0 needs no unit, and `.5s` needs no digit before its point.
fn millis(value: &str) -> Option<Value> {
    let text = match value.trim().trim_start_matches('+') {
        "0" | "-0" => "0s".to_owned(),
        fraction if fraction.starts_with('.') => format!("0{fraction}"),
        text => text.to_owned(),
    };
    spelling::millis(&text)?.try_into().ok().map(Value::Integer)
}
