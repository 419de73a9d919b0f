//! Anchor has no configuration file. Its flags are read from any text that holds its command line: a unit, a
//! script, a compose file, or `/proc/PID/cmdline`.

use std::path::{Path, PathBuf};

use common::files;
use toml::Table;

use super::running::set_network;
use crate::config::anchor::words;
use crate::config::go_node::set;
use crate::errors::usage;

/// Anchor's flag, our key, its default.
const SETTINGS: [(&str, &str, Option<&str>); 8] = [
    ("--beacon-nodes", "beacon.urls", Some("http://localhost:5052")),
    ("--execution-rpc", "execution.urls", Some("http://localhost:8545")),
    ("--enr-address", "p2p.external_address", None),
    ("--port", "p2p.tcp_port", None),
    ("--discovery-port", "p2p.udp_port", None),
    ("--metrics-port", "metrics.port", None),
    ("--gas-limit", "proposals.gas_limit", None),
    ("--gas-limit-epbs", "proposals.gloas_gas_limit", None),
];
const API_PORT: &str = "5062";

pub(super) fn is_anchor_command(text: &str) -> bool {
    let words = words(text);
    let starts = |pair: &[&str]| matches!(pair, [program, "node"] if program.ends_with("anchor"));
    words.contains(&"--execution-rpc") || words.contains(&"--beacon-nodes") || words.windows(2).any(starts)
}

/// The flags whose value is an unexpanded shell, unit or compose variable, each with the prefix of the keys
/// that replace it.
pub(super) fn variables(text: &str) -> Vec<(&'static str, &'static str)> {
    // From `/proc`: expanded, but a password may hold a `$`.
    if text.contains('\0') {
        return Vec::new();
    }
    let begins_name = |letter: char| "{(@".contains(letter) || letter.is_ascii_uppercase();
    let words = words(text);
    let precedes_one = |flag: &str| {
        let mut values = words.iter().zip(words.iter().skip(1)).filter(|(word, _)| **word == flag);
        values.any(|(_, value)| value.split('$').skip(1).any(|rest| rest.starts_with(begins_name)))
    };
    let taken = SETTINGS.into_iter().filter(|(_, key, _)| !key.ends_with("port"));
    let taken = taken.map(|(flag, key, _)| (flag, key)).chain([("--network", "network.")]);
    let mut found: Vec<_> = taken.filter(|(flag, _)| precedes_one(flag)).collect();
    // With all flags in a variable, the defaults would be tried in their place.
    if precedes_one("node") && !words.contains(&"--beacon-nodes") {
        found.push(("anchor node", "beacon.urls"));
    }
    found
}

/// Its settings as our keys, and its paths.
///
/// # Errors
/// A flag has two values: the text holds other programs too.
pub(super) fn settings(text: &str) -> anyhow::Result<(Table, Vec<PathBuf>)> {
    let words = words(text);
    let value = |flag: &str| {
        let mut values = words.iter().zip(words.iter().skip(1)).filter(|(word, _)| **word == flag);
        let first = values.next().map(|(_, value)| *value);
        if values.any(|(_, value)| Some(*value) != first) {
            return Err(usage(format!(
                "{flag} is given twice: the file must contain only Anchor's command line"
            )));
        }
        Ok(first)
    };
    let mut settings = Table::new();
    for (flag, key, default) in SETTINGS {
        match value(flag)?.or(default) {
            Some(urls) if key.ends_with(".urls") => {
                set(&mut settings, key, common::urls::split_if_list(urls));
            }
            // Anchor takes a gas limit of 0 for "not set".
            Some("0") if key.ends_with("gas_limit") => {}
            Some(value) => set(&mut settings, key, value),
            None => {}
        }
    }
    set_network(&mut settings, value("--network")?.unwrap_or("mainnet"));
    if let Some(nodes) = value("--boot-nodes")? {
        let records: Vec<_> = nodes.split(',').filter(|node| node.starts_with("enr:")).collect();
        set(&mut settings, "p2p.bootnodes", records);
    }
    if words.contains(&"--http") {
        set(&mut settings, "api.port", value("--http-port")?.unwrap_or(API_PORT));
    }
    let mut dirs = Vec::from_iter(std::env::home_dir().map(|home| home.join(".anchor")));
    for flag in ["--data-dir", "--datadir"] {
        dirs.extend(value(flag)?.map(PathBuf::from));
    }
    for flag in ["--key-file", "--password-file"] {
        dirs.extend(value(flag)?.map(|file| files::folder_of(Path::new(file))));
    }
    Ok((settings, dirs))
}
