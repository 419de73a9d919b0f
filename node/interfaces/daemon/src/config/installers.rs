//! The settings of eth-docker and ssv-stack, as the shipped Compose files hand them over. A Compose file can
//! neither translate a value nor read a file, so the node does both (`decisions/0177-installers.md`).
//!
//! * A value that begins with `eth-docker:` or `ssv-stack:` means what it does in that installer.
//! * `CAPSTAN__ETH_DOCKER__` and `CAPSTAN__SSV_STACK__` variables lead to the old node's own settings.
//!
//! All of these give way to `capstan.toml`, to other variables and to flags.

pub mod eth_docker;

use std::path::Path;

use common::text;
use toml::{Table, Value};

use super::anchor::{self, Flags};
use super::effective::Row;
use super::go_node::{self, GoSettings, set};
use super::keys::{KEYS, Key, PREFIX};
use super::layers::{MAX_FILE, NOT_UTF8};
use super::old_node::OldNode;
use super::spelling::word;
use crate::errors::usage;

const ETH_DOCKER: &str = "eth-docker:";
const SSV_STACK: &str = "ssv-stack:";

const CORE_FILES: &str = "CAPSTAN__ETH_DOCKER__CORE_FILES";
const MEV_BOOST: &str = "CAPSTAN__ETH_DOCKER__MEV_BOOST";
const SSV_CONFIG: &str = "CAPSTAN__ETH_DOCKER__SSV_CONFIG";
const DVT_EXTRAS: &str = "CAPSTAN__ETH_DOCKER__DVT_EXTRAS";
const ANCHOR_BUILDERS: &str = "CAPSTAN__ETH_DOCKER__ANCHOR_BUILDERS";
const SHARE_CONFIG: &str = "CAPSTAN__SSV_STACK__SHARE_CONFIG";
const POINTERS: [&str; 6] = [CORE_FILES, MEV_BOOST, SSV_CONFIG, DVT_EXTRAS, ANCHOR_BUILDERS, SHARE_CONFIG];

const BUILDERS: &str = "CAPSTAN__PROPOSALS__BUILDERS";
/// eth-docker's names for builders, each with the variable that carries it.
const EPBS: [(&str, &str); 4] = [
    ("EPBS_BUILDERS", "CAPSTAN__PROPOSALS__BUILDER"),
    ("EPBS_BUILD_FACTOR", "CAPSTAN__PROPOSALS__BUILDER_BOOST_FACTOR"),
    ("EPBS_MIN_BID", "CAPSTAN__PROPOSALS__MIN_BID_GWEI"),
    ("EPBS_BUILDER_URLS", BUILDERS),
];
/// What eth-docker's sample for the Go node says. Nobody has chosen these values, so `.env` counts.
const SAMPLE: [(&str, &str); 4] = [
    ("beacon.urls", "http://consensus:5052"),
    ("execution.urls", "ws://execution:8546"),
    ("proposals.graffiti", "ssv.network"),
    ("log.format", "json"),
];

/// Whether the variable is read here, and not as a setting.
pub(super) fn reads(name: &str, text: &str) -> bool {
    POINTERS.contains(&name) || [ETH_DOCKER, SSV_STACK].iter().any(|prefix| text.starts_with(prefix))
}

/// All that an installer says.
#[derive(Default)]
pub(super) struct Installed {
    /// Settings, each with the variable or file that they are from. Later ones win.
    pub layers: Vec<(String, Table)>,
    /// What a node does not start with.
    pub problems: Vec<String>,
    warnings: Vec<String>,
}

#[derive(Clone, Copy)]
struct Environment<'a>(&'a [(String, String)]);

impl<'a> Environment<'a> {
    fn get(self, name: &str) -> Option<&'a str> {
        let (_, text) = self.0.iter().find(|(known, text)| known == name && !text.contains(NOT_UTF8))?;
        Some(text)
    }

    fn filled(self, name: &str) -> Option<&'a str> {
        self.get(name).map(str::trim).filter(|text| !text.is_empty())
    }

    /// The keys that have a value with this prefix.
    fn prefixed(self, prefix: &'static str) -> impl Iterator<Item = (&'static Key, &'a str)> {
        let value = move |key: &'static Key| Some((key, self.get(&key.variable())?.strip_prefix(prefix)?));
        KEYS.iter().filter_map(value).filter(|(_, text)| !text.trim().is_empty())
    }

    /// A variable of eth-docker's, by its name in `.env`.
    fn of_eth_docker(self, name: &str) -> String {
        let text = match EPBS.iter().find(|(theirs, _)| *theirs == name) {
            Some((_, ours)) => self.get(ours).and_then(|text| text.strip_prefix(ETH_DOCKER)),
            None if name == "NETWORK" => self.get("CAPSTAN__NETWORK__NAME"),
            None => self.get(MEV_BOOST).filter(|_| name == "MEV_BOOST"),
        };
        text.unwrap_or_default().trim().to_owned()
    }
}

impl Installed {
    pub(super) fn read(variables: &[(String, String)]) -> Self {
        let mut installed = Self::default();
        installed.add_eth_docker(Environment(variables));
        installed.add_ssv_stack(Environment(variables));
        installed
    }

    /// Names what is not carried over into the settings of `rows`.
    pub(super) fn warnings(mut self, rows: &[Row]) -> Vec<String> {
        for (origin, settings) in &self.layers {
            let names = settings.get("proposals").and_then(Value::as_table).into_iter().flat_map(Table::keys);
            let rows =
                names.filter_map(|name| rows.iter().find(|row| row.key == format!("proposals.{name}")));
            for Row { key, source, .. } in rows {
                if source.name != *origin {
                    self.warnings.push(format!("{key} of {origin} is left out: {source} sets it too"));
                } else if origin == BUILDERS {
                    self.warnings.push(eth_docker::UNTRUSTED.to_owned());
                }
            }
        }
        self.warnings
    }

    /// The old node's own settings win over `.env`, most of which it never read.
    fn add_eth_docker(&mut self, environment: Environment<'_>) {
        for (key, text) in environment.prefixed(ETH_DOCKER) {
            match key.path {
                _ if EPBS.iter().any(|(_, ours)| *ours == key.variable()) => {}
                "p2p.listen_ipv6" if word(text) == "true" => self.add_variable(key, "::".into()),
                "p2p.listen_ipv6" => {}
                _ => self.add_variable(key, text.into()),
            }
        }
        match eth_docker::proposals(|name| environment.of_eth_docker(name)) {
            Ok(mut old) => {
                for key in KEYS {
                    old.remove(key.path).into_iter().for_each(|value| self.add_variable(key, value));
                }
                self.warnings.extend(old.warnings);
            }
            Err(error) => self.problems.push(error.to_string()),
        }
        let core_files = environment.get(CORE_FILES).unwrap_or_default();
        let has_run = |file: &str| core_files.split(':').any(|name| name.trim() == file);
        // `./ethd` makes the Go node's file for Anchor's users too.
        if let Some(path) = environment.filled(SSV_CONFIG).filter(|path| is_there(path))
            && (has_run("ssv.yml") || !has_run("anchor.yml"))
        {
            self.add(path, go_file(path, environment).map(without_sample));
        }
        if let Some(path) = environment.filled(ANCHOR_BUILDERS).filter(|path| is_there(path)) {
            self.add(path, read_file(path).and_then(|text| anchor::builders(&text)));
        }
        if let Some(flags) = environment.filled(DVT_EXTRAS) {
            self.add(DVT_EXTRAS, Flags::parse(flags).map(Flags::carry));
        }
    }

    /// As in the Go node, variables win over `SHARE_CONFIG`, and that over `CONFIG_PATH`.
    fn add_ssv_stack(&mut self, environment: Environment<'_>) {
        if environment.get(SHARE_CONFIG).is_some() {
            // By default it names a file in the Go node's image.
            let own_file = environment.filled("CONFIG_PATH").filter(|path| is_there(path));
            for path in own_file.into_iter().chain(environment.filled(SHARE_CONFIG)) {
                self.add(path, go_file(path, environment));
            }
            let is_in_use = |name: &&str| environment.filled(name).is_some_and(|text| word(text) != "false");
            for name in go_node::VARIABLES_LEFT_OUT.into_iter().filter(is_in_use) {
                self.warnings.push(format!("{name} of ssv-stack is left out: {}", go_node::instead(name)));
            }
        }
        for (key, text) in environment.prefixed(SSV_STACK) {
            go_node::value_for(key.path, text).into_iter().for_each(|value| self.add_variable(key, value));
        }
    }

    fn add_variable(&mut self, key: &Key, value: Value) {
        let mut settings = Table::new();
        set(&mut settings, key.path, value);
        self.layers.push((key.variable(), settings));
    }

    fn add(&mut self, origin: &str, old: anyhow::Result<OldNode>) {
        let shown = origin.rsplit("__").next().filter(|_| origin.starts_with(PREFIX)).unwrap_or(origin);
        let mut old = match old {
            Ok(old) => old,
            Err(error) => return self.problems.push(format!("{shown} cannot be carried over: {error}")),
        };
        // The Compose file publishes the default.
        old.remove("api.port");
        let left_out = old.left_out.iter().map(|(name, why)| format!("{name} of {shown} is left out: {why}"));
        self.warnings.extend(left_out.chain(old.warnings));
        self.layers.push((origin.to_owned(), old.settings));
    }
}

/// Whether ssv-stack has given a value for `key`, which may be one that leaves it unset.
pub(super) fn carries(variables: &[(String, String)], key: &Key) -> bool {
    Environment(variables).prefixed(SSV_STACK).any(|(carried, _)| carried.path == key.path)
}

/// A file that cannot be looked at counts as present, so that reading it tells why.
fn is_there(path: &str) -> bool {
    Path::new(path).try_exists().unwrap_or(true)
}

fn read_file(path: &str) -> anyhow::Result<zeroize::Zeroizing<String>> {
    text::read(Path::new(path), MAX_FILE).map_err(|error| usage(error.to_string()))
}

/// The Go node's YAML. Of the settings without a counterpart, it keeps those that may bear on duties.
fn go_file(path: &str, environment: Environment<'_>) -> anyhow::Result<OldNode> {
    let mut go = GoSettings::parse(&read_file(path)?)?;
    let settings = go_node::settings_with_its_defaults(&mut go)?;
    let mut old = OldNode { settings, ..OldNode::default() };
    for (name, variable) in [
        (go_node::NETWORK, "CAPSTAN__NETWORK__NAME"),
        (go_node::KEY_FILE, "CAPSTAN__OPERATOR__KEY_FILE"),
        (go_node::PASSWORD_FILE, "CAPSTAN__OPERATOR__PASSWORD_FILE"),
    ] {
        if let (Some(theirs), Some(ours)) = (go.take(name), environment.filled(variable))
            && !theirs.eq_ignore_ascii_case(ours)
        {
            old.left_out
                .insert(name.0.to_owned(), "the Compose file gives another value: check which is right");
        }
    }
    let left_out = go.names_in_use().filter(|name| go_node::may_bear_on_duties(name));
    old.left_out.extend(left_out.map(|name| (name.to_owned(), go_node::instead(name))));
    old.warnings = go.warnings;
    Ok(old)
}

fn without_sample(mut old: OldNode) -> OldNode {
    for (key, text) in SAMPLE {
        if old.get(key).is_some_and(|value| *value == Value::from(text) || *value == Value::from(vec![text]))
        {
            old.remove(key);
        }
    }
    old
}
