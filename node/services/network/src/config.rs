//! The network's configuration and startup errors.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use libp2p::{TransportError, noise};
use types::SsvFork;

use crate::address::{Host, TrustedPeer};
use crate::discovery::DiscoveryError;
use crate::key::{KeyError, NetworkKey};
use crate::reach::names::Resolver;
use crate::reach::upnp::Upnp;
use crate::record::RecordError;

/// The parsed `[p2p]` section. Parameters of the SSV network itself are in the rules.
#[derive(Debug)]
pub struct NetworkConfig {
    /// Our identity.
    pub key: NetworkKey,
    /// Address to listen on, TCP and UDP.
    pub listen: IpAddr,
    /// An IPv6 address too (same ports), if `listen` is IPv4.
    pub listen_ipv6: Option<Ipv6Addr>,
    /// libp2p port; 0 takes any free one.
    pub tcp_port: u16,
    /// discv5 port; 0 takes any free one.
    pub udp_port: u16,
    /// Public address of `listen`. If no external address is set, peers vote on ours.
    pub external_address: Option<Host>,
    /// Public address of `listen_ipv6`.
    pub external_address_ipv6: Option<Host>,
    /// The public TCP port of `listen`, if it differs from `tcp_port`.
    pub external_tcp_port: Option<u16>,
    /// Public UDP port.
    pub external_udp_port: Option<u16>,
    /// Forwards the ports of `listen` by UPnP.
    pub upnp: Option<Upnp>,
    /// Peers that are always dialled and never trimmed; [`MAX_TRUSTED`](crate::MAX_TRUSTED) at most.
    pub trusted_peers: Vec<TrustedPeer>,
    /// Resolves the configured host names.
    pub resolver: Resolver,
    /// Bootnode ENRs, in addition to those of the rules.
    pub bootnodes: Vec<String>,
    /// File that saves peers across restarts; their gossip backoffs go in a file beside it. `None` saves
    /// nothing.
    pub peers_file: Option<PathBuf>,
    /// Whether the key is used only once. Our ENR says so, and peers do not save it.
    pub is_temporary: bool,
    /// Target peer count; raised by three per subnet of ours, up to 150.
    pub max_peers: u32,
    /// The fork that is active at startup.
    pub fork: SsvFork,
    /// Our version, as told to peers.
    pub version: String,
    /// Ban duration for a peer that was trimmed, scored badly or flooded us: [`BARRED`], except in tests.
    pub barred_for: Duration,
    /// Max time without a gossip stream: [`STREAM_WAIT`], except in tests.
    pub stream_wait: Duration,
}

/// Ban duration for a peer that we disconnected for misbehaviour or lack of room.
pub const BARRED: Duration = Duration::from_secs(30 * 60);

/// How long a connection may lack a gossip stream. ssv 2.5 opens one again within a second, or never.
pub const STREAM_WAIT: Duration = Duration::from_secs(10);

/// Target peer count of a temporary identity, before the extra peers for each subnet.
const SECOND_IDENTITY_PEERS: u32 = 20;

impl NetworkConfig {
    /// Copies the config with a fresh key and any free ports: a temporary identity, which peers cannot link
    /// to ours by its ID.
    #[must_use]
    pub fn under_another_name(&self, fork: SsvFork) -> Self {
        let own = self.key.peer_id().ok();
        Self {
            key: NetworkKey::generate(),
            listen: self.listen,
            listen_ipv6: self.listen_ipv6,
            tcp_port: 0,
            udp_port: 0,
            external_address: self.external_address.clone(),
            external_address_ipv6: self.external_address_ipv6.clone(),
            external_tcp_port: None,
            external_udp_port: None,
            upnp: None,
            trusted_peers: self.trusted_peers.iter().filter(|one| Some(one.peer) != own).cloned().collect(),
            resolver: self.resolver.clone(),
            bootnodes: self.bootnodes.clone(),
            peers_file: None,
            is_temporary: true,
            max_peers: self.max_peers.min(SECOND_IDENTITY_PEERS),
            fork,
            version: self.version.clone(),
            barred_for: self.barred_for,
            stream_wait: self.stream_wait,
        }
    }

    /// The base config of tests: 127.0.0.1 only, free ports, a fresh key, the Alan fork.
    #[must_use]
    pub fn loopback() -> Self {
        let localhost = IpAddr::from([127, 0, 0, 1]);
        Self {
            key: NetworkKey::generate(),
            listen: localhost,
            listen_ipv6: None,
            tcp_port: 0,
            udp_port: 0,
            external_address: Some(localhost.into()),
            external_address_ipv6: None,
            external_tcp_port: None,
            external_udp_port: None,
            upnp: None,
            trusted_peers: Vec::new(),
            resolver: Resolver::system(),
            bootnodes: Vec::new(),
            peers_file: None,
            is_temporary: false,
            max_peers: 60,
            fork: SsvFork::Alan,
            version: concat!("capstan/v", env!("CARGO_PKG_VERSION")).into(),
            barred_for: BARRED,
            stream_wait: STREAM_WAIT,
        }
    }
}

/// Why the network did not start. The operator must fix the cause.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The key is unusable.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// It is not known when message IDs change.
    #[error(transparent)]
    Undated(#[from] types::rules::UndatedFork),
    /// Our ENR cannot be built.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// Discovery did not start.
    #[error(transparent)]
    Discovery(#[from] DiscoveryError),
    /// A bootnode's ENR does not parse.
    #[error(
        "bootnode {position} is not an ENR (`enr:...`): {reason}; check `p2p.bootnodes` and the network file"
    )]
    Bootnode {
        /// Position in the list, from 1, the configured ones first.
        position: usize,
        /// The parse error.
        reason: String,
    },
    /// The TCP port is taken, or the address is not ours.
    #[error("cannot listen on tcp {address}: {source}; change `p2p.tcp_port` or the address in [p2p]")]
    Listen {
        /// The address tried.
        address: SocketAddr,
        /// The OS error.
        source: std::io::Error,
    },
    /// The address cannot be listened on at all.
    #[error("cannot listen on tcp {address}: {reason}; change the address in [p2p]")]
    Unsupported {
        /// The address tried.
        address: SocketAddr,
        /// The libp2p error.
        reason: TransportError<std::io::Error>,
    },
    /// The key is unusable for noise encryption.
    #[error("the network key cannot be used for encryption: {0}")]
    Noise(noise::Error),
    /// The network's thread cannot be spawned.
    #[error("cannot start the P2P thread: {0}; raise the limits on threads and open files")]
    Thread(std::io::Error),
    /// The swarm refused its configuration.
    #[error("invalid P2P configuration: {0}")]
    Behaviour(String),
    /// The network has no such fork.
    #[error("no domain type for fork {0}; add it under [domains] in the network file")]
    Fork(SsvFork),
}
