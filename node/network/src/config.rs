//! What the network is started with, and why it may not start.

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

/// The `[p2p]` section, ready to use. Everything that is the network's own is in the rules.
#[derive(Debug)]
pub struct NetworkConfig {
    /// Our identity.
    pub key: NetworkKey,
    /// Address to listen on, TCP and UDP.
    pub listen: IpAddr,
    /// A second one with the same ports, if the first is IPv4.
    pub listen_ipv6: Option<Ipv6Addr>,
    /// libp2p port; 0 takes any free one.
    pub tcp_port: u16,
    /// discv5 port; 0 takes any free one.
    pub udp_port: u16,
    /// Where others reach `listen`. Without this and the next, peers vote on our addresses.
    pub external_address: Option<Host>,
    /// Where others reach `listen_ipv6`.
    pub external_address_ipv6: Option<Host>,
    /// The TCP port at which others reach `listen`, if it is another one.
    pub external_tcp_port: Option<u16>,
    /// The same for UDP.
    pub external_udp_port: Option<u16>,
    /// Has the router forward the ports of `listen`.
    pub upnp: Option<Upnp>,
    /// Peers that are always dialled and never trimmed; [`MAX_TRUSTED`](crate::MAX_TRUSTED) at most.
    pub trusted_peers: Vec<TrustedPeer>,
    /// Looks up the host names among all these.
    pub resolver: Resolver,
    /// Node records to start from, besides those of the rules.
    pub bootnodes: Vec<String>,
    /// Where peers are kept for the next start, with their backoffs in a file beside it; none keeps them in memory alone.
    pub peers_file: Option<PathBuf>,
    /// Whether the key is used this once. Our record says so, and peers do not keep it.
    pub is_temporary: bool,
    /// Peers to aim for; raised by three for each subnet of ours, up to 150.
    pub max_peers: u32,
    /// The fork that is active at the start.
    pub fork: SsvFork,
    /// Our version, as told to peers.
    pub version: String,
    /// How long a peer is refused that we trimmed, whose score is bad, or that flooded us: [`BARRED`] but in tests.
    pub barred_for: Duration,
    /// How long a connection may lack a gossip stream: [`STREAM_WAIT`] but in tests.
    pub stream_wait: Duration,
}

/// How long a peer is refused that we sent away for its conduct or for want of room.
pub const BARRED: Duration = Duration::from_secs(30 * 60);

/// How long a connection may lack a gossip stream. The Go node opens one again within a second, or never.
pub const STREAM_WAIT: Duration = Duration::from_secs(10);

/// Peers that a node aims for under its second identity, besides those for each subnet.
const SECOND_IDENTITY_PEERS: u32 = 20;

impl NetworkConfig {
    /// The same network with a fresh key and any free ports: a second identity, which peers cannot link to the first by its id.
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

    /// A node on this machine alone: 127.0.0.1, free ports, a fresh key, Alan. The start of every test.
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

/// Why the network did not start. All of it is for the operator to mend.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The key is unusable.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// Our own record cannot be made.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// Discovery did not start.
    #[error(transparent)]
    Discovery(#[from] DiscoveryError),
    /// A bootnode's record does not parse.
    #[error(
        "bootnode {position} is not an ENR (`enr:...`): {reason}; check `p2p.bootnodes` and the network file"
    )]
    Bootnode {
        /// Position in the list, from 1, the configured ones first.
        position: usize,
        /// What is wrong with it.
        reason: String,
    },
    /// The TCP port is taken, or the address is not ours.
    #[error("cannot listen on tcp {address}: {source}; change `p2p.tcp_port` or the address in [p2p]")]
    Listen {
        /// The address tried.
        address: SocketAddr,
        /// The system's answer.
        source: std::io::Error,
    },
    /// The address cannot be listened on at all.
    #[error("cannot listen on tcp {address}: {reason}; change the address in [p2p]")]
    Unsupported {
        /// The address tried.
        address: SocketAddr,
        /// The library's answer.
        reason: TransportError<std::io::Error>,
    },
    /// The noise identity cannot be made of the key.
    #[error("the network key cannot be used for encryption: {0}")]
    Noise(noise::Error),
    /// The system gives no thread for the network.
    #[error("cannot start the P2P thread: {0}; raise the limits on threads and open files")]
    Thread(std::io::Error),
    /// The swarm refused its configuration.
    #[error("invalid P2P configuration: {0}")]
    Behaviour(String),
    /// The network has no such fork.
    #[error("no domain type for fork {0}; add it under [domains] in the network file")]
    Fork(SsvFork),
}
