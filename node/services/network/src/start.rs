//! Startup: listens, builds our ENR, starts discovery, spawns the task.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use discv5::Enr;
use futures::StreamExt;
use igd_next::PortMappingProtocol;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::SwarmEvent;
use libp2p::{Multiaddr, Swarm, TransportError};
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, oneshot, watch};
use tracing::info;
use types::NetworkRules;

use crate::address::{Family, Host};
use crate::behaviour::{self, Behaviour};
use crate::config::{NetworkConfig, StartError};
use crate::discovery::{self, Discovery, DiscoveryOptions};
use crate::drops::Drops;
use crate::event::NetworkEvent;
use crate::gossip::id_switch::IdSwitch;
use crate::gossip::router::{Router, SharedRouter};
use crate::handle::{COMMAND_QUEUE, EVENT_QUEUE, NetworkHandle, PUBLISH_QUEUE};
use crate::peers::file::PeersFile;
use crate::peers::kept::KeptPeers;
use crate::peers::trusted::Trusted;
use crate::reach::names::Names;
use crate::reach::upnp::{Forwarding, Mapping};
use crate::reach::{Reach, sockets};
use crate::record::{self, Endpoint, RecordDomains, RecordError, tcp_multiaddr};
use crate::rules::WireRules;
use crate::service::{Channels, ExternalAddresses, Identity, Parts, Service, limits};
use crate::subnets::SubnetBits;

/// Starts the P2P network.
#[derive(Debug)]
pub struct Network;

impl Network {
    /// Starts the network task. It runs until [`NetworkHandle::shutdown`], or until all handles are dropped.
    /// A node passes the network of its [`ChainRules`](types::ChainRules), which dates Glamsterdam by the
    /// beacon nodes.
    ///
    /// # Errors
    /// [`StartError`]: a port in use, an invalid bootnode, an unusable key.
    pub async fn start(
        config: NetworkConfig,
        rules: Arc<NetworkRules>,
    ) -> Result<(NetworkHandle, mpsc::Receiver<NetworkEvent>), StartError> {
        let id_switch = IdSwitch::of(&rules)?;
        let rules = WireRules::new(&rules);
        let domains = rules.domains(config.fork).ok_or(StartError::Fork(config.fork))?;
        let key = config.key.keypair()?;
        let peer_id = key.public().to_peer_id();
        let drops = Arc::<Drops>::default();
        let bootnodes = parse_bootnodes(&config.bootnodes, &rules.bootnodes)?;
        let (events, event_queue) = mpsc::channel(EVENT_QUEUE);
        let router = SharedRouter::new(Router::new(peer_id, &rules, events.clone(), drops.clone()));
        let (file, kept) = kept_peers(&config, &rules, &router).await;
        let trusted = Trusted::new(&config.trusted_peers, peer_id, Instant::now());
        router.lock().trusted = trusted.ids().collect();
        router.lock().ids = id_switch.at(common::time::unix_time());

        let mut swarm = behaviour::swarm(
            key.clone(),
            &behaviour::Parts {
                rules: &rules,
                agent: agent_string(&config.version),
                limits: limits(config.max_peers, rules.inbound_capacity.is_some()),
                drops: drops.clone(),
                router: router.clone(),
                trusted: &trusted,
            },
        )?;
        let first = Listening::on(config.listen, &config, &mut swarm).await?;
        let endpoint = first_endpoint(&config, &first);
        let (tcp_port, wanted) = (first.tcp_port, mappings(&endpoint, &first));
        let (mut endpoints, mut sockets) = (vec![endpoint], vec![first.socket]);
        if let Some(ip) = config.listen_ipv6 {
            let second = Listening::on(ip.into(), &config, &mut swarm).await?;
            endpoints.push(second_endpoint(&config, &second));
            sockets.push(second.socket);
        }
        let discovery = start_discovery(&config, &rules, domains, &endpoints, sockets, &bootnodes).await?;
        // On the caller's runtime: parsing UPnP responses must not delay gossip.
        let forwarding = config.upnp.map(|upnp| Forwarding::start(upnp, config.listen, wanted));

        let record = discovery.record().to_base64();
        info!(%peer_id, %tcp_port, enr = %record, "P2P network started");
        let (publications, publication_queue) = mpsc::channel(PUBLISH_QUEUE);
        let (commands, command_queue) = mpsc::channel(COMMAND_QUEUE);
        let (accepted, accepted_queue) = mpsc::channel(COMMAND_QUEUE);
        let (record, known_record) = watch::channel(record);
        let (connected, known_connected) = watch::channel(0);
        let (reach, known_reach) = watch::channel(Reach::default());
        let mut service = Service::new(Parts {
            swarm,
            router,
            discovery,
            rules,
            id_switch,
            identity: Identity { key, peer_id, version: config.version, domains },
            ports: Channels {
                publications: publication_queue,
                commands: command_queue,
                accepted: accepted_queue,
                events,
                record,
                connected,
                reach,
            },
            drops: drops.clone(),
            kept,
            file,
            trusted,
            names: Names::new(config.resolver),
            outside: ExternalAddresses::new(endpoints, forwarding),
            family: Family::of(config.listen),
            is_temporary: config.is_temporary,
            max_peers: config.max_peers,
            barred_for: config.barred_for,
            stream_wait: config.stream_wait,
        });
        service.dial_bootnodes(&bootnodes);
        service.meet_kept();
        service.report_reach();
        let runtime = spawn_on_own_thread(Box::new(service)).await.map_err(StartError::Thread)?;
        let handle = NetworkHandle {
            peer_id,
            address: tcp_multiaddr(config.listen, tcp_port),
            publications,
            commands,
            accepted,
            runtime,
            record: known_record,
            connected: known_connected,
            reach: known_reach,
            drops,
        };
        Ok((handle, event_queue))
    }
}

/// Runs the task and all connections on a dedicated thread. Gossip and the caller's tasks then never queue
/// behind each other, and a message passes from socket to socket without waking another core.
async fn spawn_on_own_thread(service: Box<Service>) -> std::io::Result<tokio::runtime::Handle> {
    let (started, outcome) = oneshot::channel();
    let run = move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => {
            let _ = started.send(Ok(runtime.handle().clone()));
            runtime.block_on(Box::pin(service.run()));
        }
        Err(error) => drop(started.send(Err(error))),
    };
    std::thread::Builder::new().name("network".into()).spawn(run)?;
    outcome.await.map_err(std::io::Error::other)?
}

/// Our identify agent string, in the form of ssv 2.5's `SSV-Node:<version>`.
fn agent_string(version: &str) -> String {
    version.replace('/', ":")
}

/// Parses the bootnodes as at startup; returns how many.
///
/// # Errors
/// [`StartError::Bootnode`]
pub fn count_bootnodes(configured: &[String], of_rules: &[String]) -> Result<usize, StartError> {
    parse_bootnodes(configured, of_rules).map(|records| records.len())
}

fn parse_bootnodes(configured: &[String], of_rules: &[String]) -> Result<Vec<Enr>, StartError> {
    configured
        .iter()
        .chain(of_rules)
        .enumerate()
        .map(|(index, text)| {
            text.trim()
                .parse::<Enr>()
                .map_err(|reason| StartError::Bootnode { position: index.saturating_add(1), reason })
        })
        .collect()
}

/// Loads the saved peers, even those on another fork: discovery fetches their new ENRs.
async fn kept_peers(
    config: &NetworkConfig,
    rules: &WireRules,
    router: &SharedRouter,
) -> (Option<PeersFile>, KeptPeers) {
    let Some(path) = config.peers_file.clone() else { return (None, KeptPeers::new(Vec::new())) };
    let is_ours = |enr: &Enr| record::entries(enr).domain.is_some_and(|domain| rules.has_domain(domain));
    let (file, kept) = PeersFile::open(path, router.clone(), is_ours).await;
    (Some(file), KeptPeers::new(kept))
}

/// The sockets of one address.
struct Listening {
    ip: IpAddr,
    tcp_port: u16,
    udp_port: u16,
    socket: UdpSocket,
}

impl Listening {
    async fn on(
        ip: IpAddr,
        config: &NetworkConfig,
        swarm: &mut Swarm<Behaviour>,
    ) -> Result<Self, StartError> {
        let tcp_port = listen(swarm, SocketAddr::new(ip, config.tcp_port)).await?;
        let (socket, udp_port) = discovery::bind(ip, config.udp_port)?;
        Ok(Self { ip, tcp_port, udp_port, socket })
    }
}

/// Listens on TCP; returns the port.
async fn listen(swarm: &mut Swarm<Behaviour>, address: SocketAddr) -> Result<u16, StartError> {
    sockets::probe_tcp(address).map_err(|source| StartError::Listen { address, source })?;
    let listener =
        swarm.listen_on(tcp_multiaddr(address.ip(), address.port())).map_err(|error| match error {
            TransportError::Other(source) => StartError::Listen { address, source },
            reason @ TransportError::MultiaddrNotSupported(_) => StartError::Unsupported { address, reason },
        })?;
    // Do not await an event: none comes while no interface has an IP of this family, and waiting would lose
    // inbound peers' events.
    if address.port() != 0 {
        return Ok(address.port());
    }
    loop {
        let event = swarm.select_next_some().await;
        if let SwarmEvent::NewListenAddr { listener_id, address } = &event
            && *listener_id == listener
            && let Some(port) = tcp_port(address)
        {
            return Ok(port);
        }
        if let SwarmEvent::ListenerClosed { reason: Err(source), .. } = event {
            return Err(StartError::Listen { address, source });
        }
    }
}

fn tcp_port(address: &Multiaddr) -> Option<u16> {
    address.iter().find_map(|part| if let Protocol::Tcp(port) = part { Some(port) } else { None })
}

/// Whether we learn our address from peers' votes. discv5 counts both IP families or none.
const fn learns_address(config: &NetworkConfig) -> bool {
    config.external_address.is_none() && config.external_address_ipv6.is_none()
}

/// Our ENR's endpoint for `config.listen`.
fn first_endpoint(config: &NetworkConfig, listening: &Listening) -> Endpoint {
    let host = config.external_address.clone();
    Endpoint {
        family: Family::of(host.as_ref().and_then(Host::ip).unwrap_or(listening.ip)),
        host,
        tcp_port: config.external_tcp_port.unwrap_or(listening.tcp_port),
        udp_port: config.external_udp_port.unwrap_or(listening.udp_port),
    }
}

/// Our ENR's endpoint for `listen_ipv6`. IPv6 rarely has NAT, so that is the default.
fn second_endpoint(config: &NetworkConfig, listening: &Listening) -> Endpoint {
    let own = Some(listening.ip).filter(|ip| !ip.is_unspecified()).map(Host::Ip);
    Endpoint {
        family: Family::V6,
        host: config.external_address_ipv6.clone().or(own),
        tcp_port: listening.tcp_port,
        udp_port: listening.udp_port,
    }
}

fn mappings(outer: &Endpoint, inner: &Listening) -> [Mapping; 2] {
    [
        Mapping { protocol: PortMappingProtocol::TCP, outer: outer.tcp_port, inner: inner.tcp_port },
        Mapping { protocol: PortMappingProtocol::UDP, outer: outer.udp_port, inner: inner.udp_port },
    ]
}

async fn start_discovery(
    config: &NetworkConfig,
    rules: &WireRules,
    domains: RecordDomains,
    endpoints: &[Endpoint],
    sockets: Vec<UdpSocket>,
    bootnodes: &[Enr],
) -> Result<Discovery, StartError> {
    let key = config.key.enr_key()?;
    let mut record = record::build(&key, endpoints, domains, SubnetBits::default(), enr_sequence())?;
    if config.is_temporary {
        record.insert(record::TEMPORARY, &true, &key).map_err(RecordError::Build)?;
    }
    let options = DiscoveryOptions {
        key,
        record,
        sockets,
        protocol_id: rules.protocol_id,
        bootnodes: bootnodes.to_vec(),
        limits: rules.inbound_capacity.is_some(),
        learn_address: learns_address(config),
    };
    Ok(Discovery::start(options).await?)
}

/// The ENR sequence number: Unix milliseconds, so it grows across restarts without needing a file.
fn enr_sequence() -> u64 {
    common::time::unix_millis()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_bootnode_is_named_by_its_place() {
        let good = record::RecordContent {
            address: None,
            tcp_port: 1,
            udp_port: 2,
            domains: types::DomainType([0, 0, 4, 2]).into(),
            subnets: SubnetBits::default(),
            sequence: 1,
        }
        .sign(&crate::key::NetworkKey::generate())
        .unwrap();
        let error = parse_bootnodes(&[good], &["enr:nonsense".into()]).unwrap_err();
        assert!(error.to_string().starts_with("bootnode 2 is not an ENR"), "{error}");
    }

    #[test]
    fn the_agent_has_the_form_of_the_network() {
        assert_eq!(agent_string("capstan/v0.1.0"), "capstan:v0.1.0");
    }
}
