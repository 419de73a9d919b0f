//! All configuration keys, in file order: their type, default, flag and meaning.

use super::observer::Observed;

/// A value's type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Any text.
    Text,
    /// One of these words.
    Word(&'static [&'static str]),
    /// A path.
    Path,
    /// An integer in this inclusive range.
    Number(u64, u64),
    /// An IP address.
    Ip,
    /// An IP address or a host name.
    Host,
    /// A list of addresses with one of these schemes; in variables separated by commas.
    Urls(&'static [&'static str]),
    /// A list of files and `http(s)` addresses; in variables separated by commas.
    Sources,
    /// A list of node records; in variables separated by commas.
    Records,
    /// A list of peers' multiaddresses; in variables separated by commas.
    Peers,
    /// A list of host names; in variables separated by commas.
    Hosts,
    /// A list of owners, operators, clusters or committees; in variables separated by commas.
    Observed(Observed),
    /// A list of builders, each a table; in variables as TOML on one line.
    Builders,
    /// A list of tables, each with an owner and its builder settings; in variables as TOML on one line.
    OwnerRules,
}

impl Kind {
    /// Whether the value is a list.
    #[must_use]
    pub const fn is_list(self) -> bool {
        match self {
            Self::Urls(_)
            | Self::Sources
            | Self::Records
            | Self::Peers
            | Self::Hosts
            | Self::Observed(_)
            | Self::Builders
            | Self::OwnerRules => true,
            Self::Text | Self::Word(_) | Self::Path | Self::Number(..) | Self::Ip | Self::Host => false,
        }
    }
}

/// One key.
#[derive(Debug, Clone, Copy)]
pub struct Key {
    /// Section and name, as in `api.port`.
    pub path: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// Its default value.
    pub default: Option<&'static str>,
    /// Whether the node cannot run without it.
    pub required: bool,
    /// The flag of `capstan run` that sets it, without the dashes.
    pub flag: Option<&'static str>,
    /// Whether text is taken literally, even if empty or quoted.
    pub free_text: bool,
}

impl Key {
    const fn new(path: &'static str, kind: Kind) -> Self {
        Self { path, kind, default: None, required: false, flag: None, free_text: false }
    }

    const fn required(mut self) -> Self {
        self.required = true;
        self
    }

    const fn or(mut self, default: &'static str) -> Self {
        self.default = Some(default);
        self
    }

    const fn flag(mut self, flag: &'static str) -> Self {
        self.flag = Some(flag);
        self
    }

    const fn free_text(mut self) -> Self {
        self.free_text = true;
        self
    }

    /// The environment variable that sets it.
    #[must_use]
    pub fn variable(&self) -> String {
        format!("{PREFIX}{}", self.path.replace('.', "__").to_uppercase())
    }

    /// The key with this path.
    #[must_use]
    pub fn find(path: &str) -> Option<&'static Self> {
        KEYS.iter().find(|key| key.path == path)
    }
}

/// The prefix of configuration environment variables.
pub const PREFIX: &str = "CAPSTAN__";

const YES_NO: Kind = Kind::Word(&["true", "false"]);
/// Longest delay before a block is requested: half the time from slot start to attestations on the public
/// networks. Shorter slots limit it further.
const MAX_DELAY_MS: u64 = 2_000;

/// A week: for private chains that stand still for days.
const MAX_REGISTRY_AGE_S: u64 = 604_800;

const PORT: Kind = Kind::Number(1, 65_535);

/// Every key, in the order of the file.
pub const KEYS: &[Key] = &[
    Key::new("data_dir", Kind::Path).or("data").flag("data-dir"),
    Key::new("ca_file", Kind::Path),
    Key::new("network.name", Kind::Text).flag("network"),
    Key::new("network.file", Kind::Path).flag("network"),
    Key::new("execution.urls", Kind::Urls(&["http", "https", "ws", "wss"])).required().flag("execution-url"),
    Key::new("execution.history_urls", Kind::Urls(&["http", "https", "ws", "wss"]))
        .or("")
        .flag("history-url"),
    Key::new("execution.audit_requests_per_s", Kind::Number(0, 1_000_000)),
    Key::new("checkpoint.sources", Kind::Sources).or("").flag("checkpoint"),
    Key::new("checkpoint.digest", Kind::Text).flag("checkpoint-digest"),
    Key::new("checkpoint.agreement", Kind::Number(2, 16)).or("2"),
    Key::new("checkpoint.trust_shares", YES_NO).or("false"),
    Key::new("checkpoint.serve", YES_NO).or("false"),
    Key::new("checkpoint.serve_mb_per_s", Kind::Number(1, 1_000)).or("16"),
    Key::new("beacon.urls", Kind::Urls(&["http", "https"])).required().flag("beacon-url"),
    Key::new("beacon.agreement", Kind::Number(1, 16)).or("1"),
    Key::new("beacon.read_queues", YES_NO).or("true"),
    Key::new("beacon.read_rewards", YES_NO).or("true"),
    Key::new("operator.key_file", Kind::Path).required().flag("operator-key-file"),
    Key::new("operator.password_file", Kind::Path).flag("operator-password-file"),
    Key::new("operator.public_key", Kind::Text),
    Key::new("operator.serve_last", Kind::Observed(Observed::Owners)).or(""),
    Key::new("observer.owners", Kind::Observed(Observed::Owners)).or("").flag("observe-owner"),
    Key::new("observer.operators", Kind::Observed(Observed::Operators)).or("").flag("observe-operator"),
    Key::new("observer.clusters", Kind::Observed(Observed::Clusters)).or("").flag("observe-cluster"),
    Key::new("committees.acknowledged", Kind::Observed(Observed::Committees)).or(""),
    Key::new("proposals.graffiti", Kind::Text).or("capstan").free_text(),
    Key::new("proposals.gas_limit", Kind::Number(1, u64::MAX)),
    Key::new("proposals.gloas_gas_limit", Kind::Number(1, u64::MAX)),
    Key::new("proposals.builder", YES_NO).or("true"),
    Key::new("proposals.builder_boost_factor", Kind::Number(0, u64::MAX)).or("100"),
    Key::new("proposals.delay_ms", Kind::Number(0, MAX_DELAY_MS)).or("0"),
    Key::new("proposals.gloas_delay_ms", Kind::Number(0, MAX_DELAY_MS / 2)).or("0"),
    Key::new("proposals.min_bid_gwei", Kind::Number(0, u64::MAX)).or("0"),
    Key::new("proposals.builders", Kind::Builders).or(""),
    Key::new("proposals.owners", Kind::OwnerRules).or(""),
    Key::new("consensus.skip_silent_leaders", YES_NO).or("true"),
    Key::new("safety.doppelganger", YES_NO).or("false"),
    Key::new("safety.detect_duplicate_instance", YES_NO).or("true"),
    Key::new("safety.slashing_brake_release", Kind::Word(&["automatic", "manual"])).or("automatic"),
    Key::new("safety.registry_max_age_s", Kind::Number(1, MAX_REGISTRY_AGE_S)),
    Key::new("safety.fast_arithmetic", YES_NO).or("false"),
    Key::new("standby.name", Kind::Text),
    Key::new("standby.etcd_urls", Kind::Urls(&["http", "https"])),
    Key::new("standby.lease_s", Kind::Number(2, 60)),
    Key::new("standby.ca_file", Kind::Path),
    Key::new("standby.cert_file", Kind::Path),
    Key::new("standby.key_file", Kind::Path),
    Key::new("signer.address", Kind::Text),
    Key::new("signer.socket", Kind::Path),
    Key::new("signer.web3signer_url", Kind::Text),
    Key::new("signer.ca_file", Kind::Path),
    Key::new("signer.cert_file", Kind::Path),
    Key::new("signer.key_file", Kind::Path),
    Key::new("signer.timeout_ms", Kind::Number(100, 10_000)).or("2000"),
    Key::new("p2p.key_file", Kind::Path).or("network.key"),
    Key::new("p2p.listen", Kind::Ip).or("0.0.0.0").flag("p2p-listen"),
    Key::new("p2p.listen_ipv6", Kind::Ip),
    Key::new("p2p.tcp_port", PORT).or("13001").flag("p2p-tcp-port"),
    Key::new("p2p.udp_port", PORT).or("12001").flag("p2p-udp-port"),
    Key::new("p2p.external_address", Kind::Host).flag("p2p-external-address"),
    Key::new("p2p.external_address_ipv6", Kind::Host),
    Key::new("p2p.external_tcp_port", PORT),
    Key::new("p2p.external_udp_port", PORT),
    Key::new("p2p.upnp", YES_NO).or("false"),
    Key::new("p2p.trusted_peers", Kind::Peers).or(""),
    Key::new("p2p.bootnodes", Kind::Records).or(""),
    Key::new("p2p.max_peers", Kind::Number(4, 500)).or("60"),
    Key::new("api.listen", Kind::Ip).or("127.0.0.1"),
    Key::new("api.port", PORT).or("16000").flag("api-port"),
    Key::new("api.allowed_hosts", Kind::Hosts).or(""),
    Key::new("api.token_file", Kind::Path),
    Key::new("api.require_token", YES_NO),
    Key::new("api.tls_cert_file", Kind::Path),
    Key::new("api.tls_key_file", Kind::Path),
    Key::new("api.operator_names_file", Kind::Path),
    Key::new("metrics.listen", Kind::Ip).or("127.0.0.1"),
    Key::new("metrics.port", PORT),
    Key::new("traces.urls", Kind::Urls(&["http", "https"])).or(""),
    Key::new("traces.headers_file", Kind::Path),
    Key::new("traces.service_name", Kind::Text).or("capstan"),
    Key::new("events.subscribers_file", Kind::Path),
    Key::new("events.keep_days", Kind::Number(1, 3_650)).or("21"),
    Key::new("events.keep_mb", Kind::Number(16, 65_536)).or("256"),
    Key::new("dkg.enabled", YES_NO).or("false"),
    Key::new("dkg.listen", Kind::Ip).or("0.0.0.0"),
    Key::new("dkg.port", PORT).or("3030"),
    Key::new("dkg.tls_cert_file", Kind::Path),
    Key::new("dkg.tls_key_file", Kind::Path),
    Key::new("dkg.results_dir", Kind::Path).or("ceremonies"),
    Key::new("dkg.protocol_version", Kind::Text),
    Key::new("log.level", Kind::Text).or("info").flag("log-level"),
    Key::new("log.format", Kind::Word(&["text", "json"])).or("text").flag("log-format"),
];
