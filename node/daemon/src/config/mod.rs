//! The configuration of a node: one documented struct per component, read from a file, the environment and flags.
//!
//! Later layers win: built-in defaults, the TOML file of `--config`, variables `CAPSTAN__SECTION__KEY`, flags. Every value
//! remembers where it came from, so that an error can name the place and `run --check` can show it. Relative paths in the file
//! (and in the defaults) start at the file's folder, those in variables and flags at the working folder. Each value is held
//! against its kind and all against each other once, here; every problem is told at once.

mod builders;
mod checkpoint;
mod effective;
pub mod go_node;
mod keys;
mod layers;
mod observer;
mod p2p;
mod problem;
mod relations;
mod signer;
mod spelling;
mod standby;

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use network::{Host, TrustedPeer};
use serde::Deserialize;

pub use self::builders::BuilderSection;
pub use self::checkpoint::CheckpointSection;
pub use self::signer::SignerSection;
pub use self::standby::StandbySection;
pub use effective::Row;
pub use keys::{KEYS, Key, Kind};
pub use layers::{Flag, Layers, Loaded, load};
pub use observer::{Observed, ObserverSection};
pub use relations::MAX_GRAFFITI;

/// Everything `capstan run` can be told.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// Folder of the databases; created when absent. One node, one folder.
    pub data_dir: PathBuf,
    /// Which network.
    #[serde(default)]
    pub network: NetworkSection,
    /// Execution clients.
    pub execution: ExecutionSection,
    /// What stands in for history that they have dropped.
    pub checkpoint: CheckpointSection,
    /// Beacon nodes.
    pub beacon: BeaconSection,
    /// Who the operator is.
    #[serde(default)]
    pub operator: OperatorSection,
    /// Whose validators a node without an operator follows.
    #[serde(default)]
    pub observer: ObserverSection,
    /// What own blocks are like.
    pub proposals: ProposalsSection,
    /// How the operators of a committee come to agree.
    pub consensus: ConsensusSection,
    /// What protects the validators beside the signing history.
    pub safety: SafetySection,
    /// The other machines of this operator.
    #[serde(default)]
    pub standby: StandbySection,
    /// Where the shares are, if not in this process.
    pub signer: SignerSection,
    /// How other operators are reached.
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
    /// A built-in network.
    pub name: Option<String>,
    /// A network file.
    pub file: Option<PathBuf>,
}

/// `[execution]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExecutionSection {
    /// JSON-RPC addresses (http, https, ws, wss); the first that answers is used.
    pub urls: Vec<String>,
    /// Clients that are asked only for old blocks which those have dropped.
    pub history_urls: Vec<String>,
}

/// `[beacon]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BeaconSection {
    /// Beacon API addresses (http, https). The best one is read from; among equals the order here holds.
    pub urls: Vec<String>,
    /// So many beacon nodes must have the same checkpoints before their attestation data are voted for.
    pub agreement: u8,
    /// Whether the queues of deposits, consolidations and withdrawals are read for the runway.
    pub read_queues: bool,
    /// Whether they are asked what the validators earned.
    pub read_rewards: bool,
}

/// `[operator]`
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorSection {
    /// The operator key file; an observer has none.
    pub key_file: Option<PathBuf>,
    /// File with its password; asked for at the terminal when absent.
    pub password_file: Option<PathBuf>,
    /// Instead of both, where `capstan signer` has the key: its public half, as registered.
    pub public_key: Option<String>,
}

/// `[proposals]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProposalsSection {
    /// Text that own blocks carry, up to 32 bytes.
    pub graffiti: String,
    /// Gas limit of builder registrations and proposer preferences; the committee's when absent.
    pub gas_limit: Option<u64>,
    /// Whether builders are registered with and asked.
    pub builder: bool,
    /// 0 local blocks, 100 whichever pays more, 2^64-1 builders' blocks.
    pub builder_boost_factor: u64,
    /// How long after the start of a slot a block is asked for, in milliseconds.
    pub delay_ms: u64,
    /// The same from Gloas on; `delay_ms`, up to 1,000, when absent.
    pub gloas_delay_ms: Option<u64>,
    /// The least that a bid must pay from Gloas on.
    pub min_bid_gwei: u64,
    /// The builders that the beacon nodes ask directly from Gloas on.
    pub builders: Vec<BuilderSection>,
}

/// `[consensus]`
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConsensusSection {
    /// Whether a round is left at once if its leader has long been silent.
    pub skip_silent_leaders: bool,
}

/// `[safety]`
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SafetySection {
    /// After each start a validator signs no vote, block or aggregate until it was silent for two epochs (the one before the
    /// start counts), or a quorum of its own committee was seen at work.
    pub doppelganger: bool,
    /// The node stops, with exit code 3, when it hears another live copy of this operator.
    pub second_copy: bool,
    /// No vote and no block is signed while the last block that was read of the contract's chain is older, in seconds. An epoch when
    /// absent: the operators that a validator moves to wait for that long.
    pub registry_max_age_s: Option<u64>,
    /// Signatures are made by `blst` alone, without our own faster arithmetic.
    pub plain_blst: bool,
}

/// `[p2p]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct P2pSection {
    /// The network key file; created at the first start. An observer's is in its data folder by default.
    pub key_file: PathBuf,
    /// Address to listen on.
    pub listen: IpAddr,
    /// A second one with the same ports, beside an IPv4 address.
    pub listen_ipv6: Option<Ipv6Addr>,
    /// Port for connections among operators (TCP).
    pub tcp_port: u16,
    /// Port for discovery (UDP).
    pub udp_port: u16,
    /// Address or host name at which others reach `listen`; found out by discovery when this and the next are absent.
    pub external_address: Option<Host>,
    /// The same for `listen_ipv6`.
    pub external_address_ipv6: Option<Host>,
    /// TCP port at which others reach `listen`, if it is another one.
    pub external_tcp_port: Option<u16>,
    /// The same for UDP.
    pub external_udp_port: Option<u16>,
    /// Whether the router is asked to forward the ports.
    pub upnp: bool,
    /// Peers that are always dialled and never trimmed.
    pub trusted_peers: Vec<TrustedPeer>,
    /// Node records to start from, besides those of the network.
    pub bootnodes: Vec<String>,
    /// Peers to aim for; three more for each subnet of this operator, up to 150 in all.
    pub max_peers: u32,
}

/// `[api]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiSection {
    /// Address to listen on.
    pub listen: IpAddr,
    /// Port.
    pub port: u16,
    /// Host names to answer under, besides `localhost` and addresses; any if there is none.
    pub allowed_hosts: Vec<String>,
    /// File with the bearer token of the routes that change something; they are off without it.
    pub token_file: Option<PathBuf>,
}

/// `[metrics]`: `/metrics`, `/livez` and `/readyz` on an address of their own, besides that of the API.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MetricsSection {
    /// Address to listen on.
    pub listen: IpAddr,
    /// Port; off when absent.
    pub port: Option<u16>,
}

impl MetricsSection {
    /// Where to listen, if anywhere.
    #[must_use]
    pub fn address(&self) -> Option<SocketAddr> {
        Some((self.listen, self.port?).into())
    }
}

/// `[traces]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TracesSection {
    /// Receivers of OTLP over HTTP; the first that answers is used. Traces are off without one.
    pub urls: Vec<String>,
    /// File with HTTP headers to send, one `Name: value` a line.
    pub headers_file: Option<PathBuf>,
    /// The `service.name` of the traces.
    pub service_name: String,
}

/// `[events]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EventsSection {
    /// File that lists webhooks and NATS streams.
    pub subscribers_file: Option<PathBuf>,
    /// Events older than this many days expire.
    pub keep_days: u64,
    /// The oldest events expire beyond this many MiB.
    pub keep_mb: u64,
}

/// `[dkg]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DkgSection {
    /// Whether this operator takes part in key ceremonies.
    pub enabled: bool,
    /// Address to listen on.
    pub listen: IpAddr,
    /// Port.
    pub port: u16,
    /// Certificate (chain) for HTTPS, PEM.
    pub tls_cert_file: Option<PathBuf>,
    /// Its secret key, PEM.
    pub tls_key_file: Option<PathBuf>,
    /// Folder for the files of finished ceremonies.
    pub results_dir: PathBuf,
    /// The version to announce; initiators with another are refused.
    pub protocol_version: String,
}

/// `[log]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogSection {
    /// A `tracing` filter: a level, or `crate=level` pairs.
    pub level: String,
    /// How lines look.
    pub format: LogFormat,
}

/// How log lines look.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// For people.
    Text,
    /// One JSON object a line.
    Json,
}

#[cfg(test)]
mod tests;
