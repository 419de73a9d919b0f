//! Anchor's settings, as of 1.5.0-rc.1 and the flag `--gas-limit-epbs` that follows it: its command line, and
//! the file `builder_definitions.yml` in its data directory.

use std::collections::BTreeMap;
use std::net::IpAddr;

use toml::{Table, Value};

use super::go_node::{self, GoSettings, set};
use super::old_node::{OldNode, number};
use super::spelling::uncommented;
use crate::errors::usage;

/// The name of the file with Anchor's builders.
pub const BUILDERS_FILE: &str = "builder_definitions.yml";

/// Flags whose value is that of one of our keys.
const SETTINGS: [(&str, &str); 17] = [
    ("--beacon-nodes", "beacon.urls"),
    ("--execution-rpc", "execution.urls"),
    ("--port", "p2p.tcp_port"),
    ("--discovery-port", "p2p.udp_port"),
    ("--enr-address", "p2p.external_address"),
    ("--enr-address6", "p2p.external_address_ipv6"),
    ("--enr-tcp-port", "p2p.external_tcp_port"),
    ("--enr-udp-port", "p2p.external_udp_port"),
    ("--target-peers", "p2p.max_peers"),
    ("--gas-limit", "proposals.gas_limit"),
    ("--gas-limit-epbs", "proposals.gloas_gas_limit"),
    ("--builder-boost-factor", "proposals.builder_boost_factor"),
    ("--proposer-delay-ms", "proposals.delay_ms"),
    ("--proposer-delay-epbs-ms", "proposals.gloas_delay_ms"),
    ("--metrics-address", "metrics.listen"),
    ("--metrics-port", "metrics.port"),
    ("--http-port", "api.port"),
];
/// What Anchor uses without the flag, where Capstan has another default.
const DEFAULTS: [(&str, &str); 2] =
    [("beacon.urls", "http://localhost:5052"), ("execution.urls", "http://localhost:8545")];
const METRICS_PORT: i64 = 5164;

/// Advice for flags that are not carried over, by the start of their names.
const ADVICE: [(&[&str], &str); 11] = [
    (&["--legacy-proposer-round-timeout"], go_node::NO_LEGACY_ROUNDS),
    (
        &["--strict-mfp"],
        "Capstan has its own rules for a chain split: see beacon.agreement and BEACON-NODES.md",
    ),
    (&["--operator-dg"], "safety.detect_duplicate_instance is on by default"),
    (&["--disable-slashing-protection"], "slashing protection cannot be turned off"),
    (&["--broadcast", "--with-weighted-attestation-data"], go_node::ALWAYS_ON),
    (&["--beacon-nodes-tls-certs", "--execution-nodes-tls-certs"], "put the certificates into ca_file"),
    (&["--testnet-dir", "--glamsterdam-epoch"], "use a network file instead"),
    (&["--execution-ws"], "execution.urls needs no WebSocket URL"),
    (&["--quic-port", "--enr-quic"], "Capstan has no QUIC"),
    (&["--http-address"], "set api.listen to listen on an address other than 127.0.0.1"),
    (
        &["--logfile", "--debug-level", "--discv5-log", "--libp2p-log"],
        "logs go to standard error; see log.level",
    ),
];

/// Splits a text that holds a command line into words, dropping comments, quotes, list syntax and `\`.
#[must_use]
pub fn words(text: &str) -> Vec<&str> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let lines = lines.map(|line| if text.contains('\0') { line } else { uncommented(line) });
    let lines = lines.flat_map(|line| line.split("\",\""));
    let words = lines.flat_map(|line| line.split(|letter: char| letter.is_whitespace() || letter == '\0'));
    let words = words.map(|word| word.trim_matches(['"', '\'', '[', ']', ',', '\\']));
    let apart = words.flat_map(|word| match word.split_once('=').filter(|_| word.starts_with("--")) {
        Some((flag, value)) => [flag, value.trim_matches(['"', '\''])],
        None => [word, ""],
    });
    apart.filter(|word| !matches!(*word, "" | "-")).collect()
}

/// The flags that are not carried over yet, each with the words that follow it.
pub struct Flags<'a>(BTreeMap<&'a str, Vec<&'a str>>);

impl<'a> Flags<'a> {
    /// Reads any text that holds Anchor's command line: a unit, a script, a compose file, or
    /// `/proc/PID/cmdline`.
    ///
    /// # Errors
    /// A flag has two values: the text holds other programs too.
    pub fn parse(text: &'a str) -> anyhow::Result<Self> {
        let mut flags = BTreeMap::<_, Vec<_>>::new();
        let words = words(text);
        // Before `node`, a `-d` or `-t` may be Docker's.
        let own = words.iter().position(|word| *word == "node").unwrap_or(0);
        let long = |(at, word): (usize, &&'a str)| match *word {
            "-d" if at >= own => "--data-dir",
            "-t" if at >= own => "--testnet-dir",
            "--datadir" => "--data-dir",
            word => word,
        };
        let words: Vec<&'a str> = words.iter().enumerate().map(long).collect();
        for group in words.chunk_by(|_, next| !next.starts_with("--")) {
            let [flag, values @ ..] = group else { continue };
            if !flag.starts_with("--") {
                continue;
            }
            let known = flags.entry(*flag).or_default();
            let is_carried = *flag == "--network" || SETTINGS.iter().any(|(name, _)| name == flag);
            if is_carried && !known.is_empty() && known.first() != values.first() {
                return Err(usage(format!(
                    "{flag} is given twice: keep only Anchor's command line, and one value"
                )));
            }
            known.extend(values);
        }
        Ok(Self(flags))
    }

    /// Removes a flag, and returns its value.
    pub fn take(&mut self, flag: &str) -> Option<&'a str> {
        self.0.remove(flag)?.first().copied()
    }

    fn take_switch(&mut self, flag: &str) -> bool {
        self.0.remove(flag).is_some()
    }

    /// Whether the flag is there.
    #[must_use]
    pub fn has(&self, flag: &str) -> bool {
        self.0.contains_key(flag)
    }

    /// Carries over a whole command line: the flags, and what Anchor does without them.
    #[must_use]
    pub fn carry_with_defaults(mut self) -> OldNode {
        let mut defaults = OldNode::default();
        DEFAULTS.into_iter().for_each(|(key, url)| set(&mut defaults.settings, key, vec![url]));
        set(&mut defaults.settings, "p2p.upnp", !self.take_switch("--disable-upnp"));
        if self.has("--metrics") {
            set(&mut defaults.settings, "metrics.port", METRICS_PORT);
        }
        // Discovery follows `--port`.
        if let Some(port) = self.0.get("--port").and_then(|values| values.first()) {
            set(&mut defaults.settings, "p2p.udp_port", number(port));
        }
        self.carry().over(defaults)
    }

    /// Carries over the flags that are there.
    pub(super) fn carry(mut self) -> OldNode {
        let mut old = OldNode::default();
        if self.has("--gas-limit") && !self.has("--gas-limit-epbs") {
            old.warnings.push(
                "--gas-limit counts only until Gloas in Capstan, while Anchor 1.5.0-rc.1 signs it afterwards too: if your committees have agreed on it, set proposals.gloas_gas_limit".to_owned(),
            );
        }
        for (flag, key) in SETTINGS {
            match self.take(flag) {
                Some(urls) if key.ends_with(".urls") => {
                    set(&mut old.settings, key, common::urls::split_if_list(urls));
                }
                // Anchor takes a gas limit of 0 for "not set".
                Some("0") if key.ends_with("gas_limit") => {}
                Some(value) => set(&mut old.settings, key, number(value)),
                None => {}
            }
        }
        if self.take_switch("--prefer-builder-proposals") {
            set(&mut old.settings, "proposals.builder_boost_factor", u64::MAX.to_string());
        }
        self.carry_addresses(&mut old);
        // These turn on what is on in Capstan anyway.
        for flag in ["--http", "--metrics", "--builder-proposals", "--allow-dangerous-proposer-delay"] {
            self.take_switch(flag);
        }
        old.left_out.extend(self.0.into_keys().map(|flag| (flag.to_owned(), go_node::advice(&ADVICE, flag))));
        old
    }

    fn carry_addresses(&mut self, old: &mut OldNode) {
        let given = self.0.remove("--listen-addresses").unwrap_or_default();
        let addresses: Vec<IpAddr> = given.iter().flat_map(|word| word.parse()).collect();
        let has_ipv4 = addresses.iter().any(IpAddr::is_ipv4);
        for address in addresses {
            let key = if address.is_ipv6() && has_ipv4 { "p2p.listen_ipv6" } else { "p2p.listen" };
            set(&mut old.settings, key, address.to_string());
        }
        let Some(nodes) = self.take("--boot-nodes") else { return };
        let (records, others): (Vec<_>, Vec<_>) = nodes.split(',').partition(|node| node.starts_with("enr:"));
        set(&mut old.settings, "p2p.bootnodes", records);
        if !others.is_empty() {
            old.left_out.insert("--boot-nodes".to_owned(), "only its ENRs are taken, and no multiaddress");
        }
    }
}

/// Carries over `builder_definitions.yml`.
///
/// # Errors
/// It is no YAML.
pub fn builders(text: &str) -> anyhow::Result<OldNode> {
    let mut file = GoSettings::parse(text)?;
    let mut old = OldNode::default();
    // Anchor's template states the defaults, which nobody has chosen.
    if let Some(bid) = file.take_path("min_bid").filter(|bid| **bid != "0") {
        set(&mut old.settings, "proposals.min_bid_gwei", number(&bid));
    }
    if let Some(factor) = file.take_path("builder_boost_factor").filter(|factor| **factor != "100") {
        set(&mut old.settings, "proposals.builder_boost_factor", number(&factor));
        old.warnings.push(format!(
            "builder_boost_factor of {BUILDERS_FILE} gives way to Anchor's flag for it: Capstan has one proposals.builder_boost_factor, for before and after Gloas"
        ));
    }
    let mut entries = Vec::new();
    for place in 1.. {
        let is_enabled = file.take_path(&format!("builders.{place}.enabled"));
        let entry = take_entry(&mut file, place);
        if entry.is_empty() {
            break;
        }
        entries.extend(is_enabled.is_none_or(|word| !word.eq_ignore_ascii_case("false")).then_some(entry));
    }
    if !entries.is_empty() {
        set(&mut old.settings, "proposals.builders", entries);
    }
    for name in file.names() {
        let (name, advice) = match name.split_once('.') {
            Some((name @ "validator_configs", _)) => {
                (name, "Capstan has settings by owner: see proposals.owners")
            }
            _ => (name, go_node::NO_EQUIVALENT),
        };
        old.left_out.insert(name.to_owned(), advice);
    }
    Ok(old)
}

fn take_entry(file: &mut GoSettings, place: usize) -> Table {
    let mut entry = Table::new();
    let mut take = |theirs: &str, ours: &str, convert: fn(&str) -> Value| {
        let text = file.take_path(&format!("builders.{place}.{theirs}"));
        entry.extend(text.map(|text| (ours.to_owned(), convert(&text))));
    };
    take("url", "url", |text| text.into());
    take("auth_data", "auth_data", |text| text.into());
    take("builder_pubkeys", "public_keys", |text| text.split(';').collect::<Vec<_>>().into());
    take("max_execution_payment", "max_execution_payment_gwei", number);
    take("min_bid", "min_bid_gwei", number);
    take("builder_boost_factor", "builder_boost_factor", number);
    entry
}
