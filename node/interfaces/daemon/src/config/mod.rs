//! The configuration of a node: one documented struct per component, read from a file, the environment and
//! flags.
//!
//! Later layers win: built-in defaults, an installer's settings, the TOML file of `--config`, variables
//! `CAPSTAN__SECTION__KEY`, flags. Every value records its source, for errors and for `run --check`.
//! Relative paths in the file (and in the defaults) start at the file's directory, those in variables and
//! flags at the working directory. Values are validated once, here, alone and against each other; all
//! problems are reported together.

pub mod anchor;
mod builder_refusals;
mod builders;
mod checkpoint;
mod doubts;
mod effective;
pub mod go_node;
mod installers;
mod keys;
mod layers;
mod mistakes;
mod observer;
mod old_node;
mod owners;
mod p2p;
mod paths;
mod problem;
mod relations;
mod renamed;
mod signer;
pub(crate) mod source;
pub(crate) mod spelling;
mod standby;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use api::BrakeRelease;
use network::{Host, TrustedPeer};
use serde::Deserialize;
use types::{Address, CommitteeId};

pub use self::builders::BuilderSection;
pub use self::checkpoint::CheckpointSection;
pub use self::owners::OwnerSection;
pub use self::signer::SignerSection;
pub use self::standby::StandbySection;
pub use effective::Row;
pub use installers::eth_docker;
pub use keys::{KEYS, Key, Kind};
pub use layers::{Flag, Layers, Loaded, MAX_FILE, load, load_for_data, load_partial};
pub use mistakes::PUT_BACK;
pub(crate) use mistakes::placeholder;
pub use observer::{Observed, ObserverSection};
pub use old_node::OldNode;
pub use paths::path_argument;
pub use relations::MAX_GRAFFITI;
pub use source::{Layer, Source};

/// All settings of `capstan run`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// Data directory, one per node; created if missing.
    pub data_dir: PathBuf,
    /// Certificates (PEM) that outgoing TLS trusts besides the public and the machine's authorities.
    pub ca_file: Option<PathBuf>,
    /// Which network.
    #[serde(default)]
    pub network: NetworkSection,
    /// Execution clients.
    pub execution: ExecutionSection,
    /// Registry checkpoints, for pruned history.
    pub checkpoint: CheckpointSection,
    /// Beacon nodes.
    pub beacon: BeaconSection,
    /// Operator identity.
    #[serde(default)]
    pub operator: OperatorSection,
    /// The validators that an observer node follows.
    #[serde(default)]
    pub observer: ObserverSection,
    /// Committees acknowledged as dead.
    #[serde(default)]
    pub committees: CommitteesSection,
    /// Block proposals.
    pub proposals: ProposalsSection,
    /// QBFT consensus settings.
    pub consensus: ConsensusSection,
    /// Safety checks besides slashing protection.
    pub safety: SafetySection,
    /// This operator's standby group.
    #[serde(default)]
    pub standby: StandbySection,
    /// The remote signer, if one holds the shares.
    pub signer: SignerSection,
    /// Peer-to-peer networking.
    pub p2p: P2pSection,
    /// The HTTP interface.
    pub api: ApiSection,
    /// A second address for the metrics.
    pub metrics: MetricsSection,
    /// Duties as OpenTelemetry traces.
    pub traces: TracesSection,
    /// The event log and its subscribers.
    pub events: EventsSection,
    /// Key ceremonies.
    pub dkg: DkgSection,
    /// What is logged.
    pub log: LogSection,
}

/// `[network]`: exactly one of the two. Where different layers set one each, the higher layer wins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NetworkSection {
    /// `mainnet`, `hoodi` or `sepolia`.
    pub name: Option<String>,
    /// A file that describes another network.
    pub file: Option<PathBuf>,
}

/// `[execution]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExecutionSection {
    /// Execution clients (http, https, ws, wss), in order of preference.
    pub urls: Vec<String>,
    /// Execution clients only for the contract history that `urls` have pruned.
    pub history_urls: Vec<String>,
    /// Pace of the registry audit; 0 is off. If unset: 200, and no hosted client is asked.
    pub audit_requests_per_s: Option<u32>,
}

/// `[beacon]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BeaconSection {
    /// Beacon nodes. The best is used; ties go by this order.
    pub urls: Vec<String>,
    /// Beacon nodes that must agree on source and target before the node attests.
    pub agreement: u8,
    /// Read the deposit, consolidation and withdrawal queues, for the runway.
    pub read_queues: bool,
    /// Read the validators' rewards.
    pub read_rewards: bool,
}

/// `[operator]`
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorSection {
    /// Operator key; an observer has none.
    pub key_file: Option<PathBuf>,
    /// Its password; prompted for if unset.
    pub password_file: Option<PathBuf>,
    /// The operator's public key, if `capstan signer` holds the secret one.
    pub public_key: Option<String>,
    /// Owners whose duties go after all others.
    #[serde(default)]
    pub serve_last: Vec<String>,
}

impl OperatorSection {
    /// The owners that are served last. The entries were checked when the configuration was loaded.
    #[must_use]
    pub fn served_last(&self) -> BTreeSet<Address> {
        self.serve_last.iter().flat_map(|text| observer::owner(text)).collect()
    }
}

/// `[committees]`
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CommitteesSection {
    /// Committees known to be dead, each as `1-2-3-4`: shown, but no cause for an alert.
    pub acknowledged: Vec<String>,
}

impl CommitteesSection {
    /// The acknowledged committees. Entries were validated when the configuration was loaded.
    #[must_use]
    pub fn acknowledged(&self) -> BTreeSet<CommitteeId> {
        self.acknowledged.iter().flat_map(|text| observer::committee(text)).collect()
    }
}

/// `[proposals]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProposalsSection {
    /// Up to 32 bytes.
    pub graffiti: String,
    /// For builder registrations, which end with Gloas; follows the committee if unset.
    pub gas_limit: Option<u64>,
    /// For proposer preferences, from Gloas on; the network's scheduled one if unset.
    pub gloas_gas_limit: Option<u64>,
    /// Use builders (MEV).
    pub builder: bool,
    /// 0 prefers local blocks, 100 the higher value, 2^64-1 builders.
    pub builder_boost_factor: u64,
    /// Time into the slot at which the block is requested, before Gloas.
    pub delay_ms: u64,
    /// The same from Gloas on, when any delay risks the block.
    pub gloas_delay_ms: u64,
    /// Minimum bid, from Gloas on.
    pub min_bid_gwei: u64,
    /// Builders to ask directly from Gloas on, each with how far its payment is trusted.
    pub builders: Vec<BuilderSection>,
    /// Builder settings that differ for single owners.
    pub owners: Vec<OwnerSection>,
}

impl ProposalsSection {
    /// Per-owner builder settings.
    #[must_use]
    pub fn by_owner(&self) -> BTreeMap<Address, operator::OwnerRules> {
        self.owners.iter().map(|entry| (entry.owner, entry.rules.clone())).collect()
    }

    /// The direct builders of all owners.
    pub(crate) fn all_builders(&self) -> impl Iterator<Item = &operator::DirectBuilder> {
        let of_owners = self.owners.iter().flat_map(|entry| entry.rules.builders.iter().flatten());
        self.builders.iter().map(|entry| &entry.builder).chain(of_owners)
    }
}

/// `[consensus]`
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConsensusSection {
    /// Skip the round of a leader that has long been silent.
    pub skip_silent_leaders: bool,
}

/// `[safety]`
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SafetySection {
    /// After every start too, sign nothing slashable until a validator was silent for two epochs or its
    /// committee is seen active. New validators are always checked.
    pub doppelganger: bool,
    /// Exit with code 3 on detecting a duplicate instance of this operator.
    pub detect_duplicate_instance: bool,
    /// How the slashing brake ends; it engages with either value. `automatic`: the owner's validators pause
    /// for two epochs, and the silent ones resume. `manual`: they stop until `capstan release-brake`.
    pub slashing_brake_release: BrakeRelease,
    /// Stop attesting and proposing while the registry is older; one epoch if unset.
    pub registry_max_age_s: Option<u64>,
    /// Sign with Capstan's faster, unaudited arithmetic instead of `blst` alone, if it passes a self-test at
    /// the start.
    pub fast_arithmetic: bool,
}

/// `[p2p]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct P2pSection {
    /// Network key; created at the first start. An observer's is in its data directory by default.
    pub key_file: PathBuf,
    /// Listen address.
    pub listen: IpAddr,
    /// Additional IPv6 listen address, with the same ports.
    pub listen_ipv6: Option<Ipv6Addr>,
    /// Gossip port.
    pub tcp_port: u16,
    /// Discovery port.
    pub udp_port: u16,
    /// Advertised address or host name; discovered if this and the next are unset.
    pub external_address: Option<Host>,
    /// The same for `listen_ipv6`.
    pub external_address_ipv6: Option<Host>,
    /// Advertised TCP port, if it differs.
    pub external_tcp_port: Option<u16>,
    /// Advertised UDP port, if it differs.
    pub external_udp_port: Option<u16>,
    /// Ask the router to forward the ports.
    pub upnp: bool,
    /// Peers that are always dialled and never trimmed.
    pub trusted_peers: Vec<TrustedPeer>,
    /// ENRs to start from, besides the network's.
    pub bootnodes: Vec<String>,
    /// Target peer count; three more for each subnet, up to 150.
    pub max_peers: u32,
}

/// `[api]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiSection {
    /// Listen address.
    pub listen: IpAddr,
    /// Port.
    pub port: u16,
    /// Host names to accept, besides `localhost`, IP addresses and the node's own names; for
    /// `metrics.port` too.
    pub allowed_hosts: Vec<String>,
    /// Bearer token. Other machines need it for everything but the probes; routes that change something are
    /// off without it.
    pub token_file: Option<PathBuf>,
    /// `true`: the API demands that token on loopback too. `false`: reading is open everywhere.
    pub require_token: Option<bool>,
    /// Certificate chain (PEM); with it the API speaks HTTPS only.
    pub tls_cert_file: Option<PathBuf>,
    /// Its key (PEM).
    pub tls_key_file: Option<PathBuf>,
    /// Names of operators for the web UI and the status, one `7 = Alice` a line.
    pub operator_names_file: Option<PathBuf>,
}

/// `[metrics]`: `/metrics`, `/livez` and `/readyz` on an address of their own, besides that of the API.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MetricsSection {
    /// Listen address.
    pub listen: IpAddr,
    /// Separate port for metrics and probes, without TLS; off if unset.
    pub port: Option<u16>,
}

impl MetricsSection {
    /// The listen address, if set.
    #[must_use]
    pub fn address(&self) -> Option<SocketAddr> {
        Some((self.listen, self.port?).into())
    }
}

/// `[traces]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TracesSection {
    /// OTLP/HTTP receivers, used one at a time; off if empty.
    pub urls: Vec<String>,
    /// HTTP headers to send, one `Name: value` a line.
    pub headers_file: Option<PathBuf>,
    /// The traces' `service.name`.
    pub service_name: String,
}

/// `[events]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EventsSection {
    /// Webhooks and NATS streams.
    pub subscribers_file: Option<PathBuf>,
    /// Older events expire.
    pub keep_days: u64,
    /// The oldest events expire beyond this size.
    pub keep_mb: u64,
}

/// `[dkg]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DkgSection {
    /// Take part in key ceremonies.
    pub enabled: bool,
    /// Listen address.
    pub listen: IpAddr,
    /// Port.
    pub port: u16,
    /// HTTPS certificate chain (PEM).
    pub tls_cert_file: Option<PathBuf>,
    /// Its key (PEM).
    pub tls_key_file: Option<PathBuf>,
    /// Where finished ceremonies are stored.
    pub results_dir: PathBuf,
    /// The version to announce in place of ours of the same major version.
    pub protocol_version: Option<String>,
}

/// `[log]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogSection {
    /// A `tracing` filter: a level, or `crate=level` pairs.
    pub level: String,
    /// Text, or one JSON object a line.
    pub format: LogFormat,
}

/// How log lines look.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Plain text.
    Text,
    /// One JSON object a line.
    Json,
}

#[cfg(test)]
mod tests;
