//! Peer discovery: runs discv5 with the network's protocol ID, starting from bootnodes.
//!
//! Yields every node record (ENR) that it learns, from a query's response or from a node that opens a session
//! with us. The dialler decides what to do with it. Queries go to random targets, at a [`Pace`] that depends
//! on the peer count. Source: ssv `network/discovery`.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::Duration;

use discv5::{ConfigBuilder, Discv5, Enr, Event, ListenConfig, ProtocolIdentity};
use enr::{CombinedKey, NodeId};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;
use tracing::{debug, error, warn};

use crate::reach::sockets;
use crate::record::{self, RecordDomains};
use crate::subnets::SubnetBits;

mod bootnodes;
mod pace;

use bootnodes::Bootnodes;
pub(crate) use pace::Need;
use pace::Pace;

/// Max nodes pinged, one by one, when our ENR changes.
const ANNOUNCED_TO: usize = 64;
const SOCKET_WAIT: Duration = Duration::from_secs(1);
const SOCKET_POLL: Duration = Duration::from_millis(2);

/// Why discovery did not start.
#[derive(Debug, thiserror::Error)]
pub enum DiscoveryError {
    /// The UDP port is taken, or the address is not ours.
    #[error("cannot listen on udp {address}: {source}; change `p2p.udp_port` or the address in [p2p]")]
    Bind {
        /// The address tried.
        address: SocketAddr,
        /// The OS error.
        source: std::io::Error,
    },
    /// discv5 refused its own configuration.
    #[error("invalid discovery configuration: {0}")]
    Configuration(&'static str),
    /// discv5 could not be started.
    #[error("discovery did not start: {0}")]
    Start(discv5::Error),
}

/// How to run discovery.
pub(crate) struct DiscoveryOptions {
    pub key: CombinedKey,
    pub record: Enr,
    /// At most one per IP family.
    pub sockets: Vec<UdpSocket>,
    pub protocol_id: [u8; 6],
    pub bootnodes: Vec<Enr>,
    /// Enables the packet filter and per-IP limits; off on one-host networks.
    pub limits: bool,
    /// Whether peers' votes may change our address.
    pub learn_address: bool,
}

pub(crate) struct Discovery {
    discv5: Discv5,
    events: mpsc::Receiver<Event>,
    /// discv5 has closed its event stream.
    ended: bool,
    /// At most one query runs at a time.
    query: JoinSet<Vec<Enr>>,
    found: VecDeque<Enr>,
    bootnodes: Bootnodes,
    /// Whether we may contact nodes.
    begun: bool,
    next_query: Instant,
    pace: Pace,
    announcement: Option<AbortHandle>,
    /// Only discv5 (its tasks and config) keeps them open.
    sockets: Vec<Weak<UdpSocket>>,
}

/// An event from discovery.
pub(crate) enum Discovered {
    /// Another node reported this ENR.
    Node(Box<Enr>),
    /// A discv5 session with this node opened at this address, so it is online.
    Live(Box<Enr>, IpAddr),
    /// Peers' votes changed our external address.
    OwnAddress,
}

/// Binds a UDP socket (port 0: any); returns its port.
pub(crate) fn bind(address: IpAddr, port: u16) -> Result<(UdpSocket, u16), DiscoveryError> {
    let address = SocketAddr::new(address, port);
    let bound =
        sockets::bind_udp(address).and_then(|socket| socket.local_addr().map(|at| (socket, at.port())));
    bound.map_err(|source| DiscoveryError::Bind { address, source })
}

impl Discovery {
    pub(crate) async fn start(options: DiscoveryOptions) -> Result<Self, DiscoveryError> {
        let DiscoveryOptions { key, record, sockets, protocol_id, mut bootnodes, limits, learn_address } =
            options;
        bootnodes.retain(|enr| enr.node_id() != record.node_id());
        let (mut ipv4, mut ipv6, mut watched) = (None, None, Vec::new());
        for socket in sockets.into_iter().map(Arc::new) {
            watched.push(Arc::downgrade(&socket));
            match socket.local_addr() {
                Ok(SocketAddr::V6(_)) => ipv6 = Some(socket),
                Ok(SocketAddr::V4(_)) | Err(_) => ipv4 = Some(socket),
            }
        }
        let mut builder = ConfigBuilder::new(ListenConfig::FromSockets { ipv4, ipv6 });
        // Any node with our protocol ID may enter the routing table: bootnodes need not be operators, and
        // then lack the `ssv` entry. The ENR decides whom we dial.
        builder.protocol_identity(ProtocolIdentity { protocol_id, ..ProtocolIdentity::default() });
        if limits {
            builder.enable_packet_filter().ip_limit();
        }
        if !learn_address {
            builder.disable_enr_update();
        }
        let mut discv5 = Discv5::new(record, key, builder.build()).map_err(DiscoveryError::Configuration)?;
        discv5.start().await.map_err(DiscoveryError::Start)?;
        let events = discv5.event_stream().await.map_err(DiscoveryError::Start)?;
        let had_some = !bootnodes.is_empty();
        bootnodes.retain(|enr| is_contactable(&discv5, enr));
        if had_some && bootnodes.is_empty() && !record::is_temporary(&discv5.local_enr()) {
            warn!(
                "no bootnode matches this node's IP version; listen on IPv4 too, or add an IPv6 node to \
                 p2p.bootnodes or p2p.trusted_peers"
            );
        }
        let bootnodes = Bootnodes::new(bootnodes);
        Ok(Self {
            discv5,
            events,
            ended: false,
            query: JoinSet::new(),
            found: VecDeque::new(),
            bootnodes,
            begun: false,
            next_query: Instant::now(),
            pace: Pace::new(),
            announcement: None,
            sockets: watched,
        })
    }

    /// Waits for the next event. Never ends, and is cancel-safe.
    pub(crate) async fn next(&mut self) -> Discovered {
        loop {
            if let Some(enr) = self.found.pop_front() {
                return Discovered::Node(Box::new(enr));
            }
            tokio::select! {
                event = self.events.recv(), if !self.ended => match event {
                    Some(event) => {
                        if let Some(discovered) = to_discovered(event) {
                            return discovered;
                        }
                    }
                    None => {
                        self.ended = true;
                        error!("discovery stopped; restart the node. Until then only known peers are dialled");
                    }
                },
                Some(answer) = self.query.join_next() => self.finish_query(answer.unwrap_or_default()),
                Some(Ok(one_answers)) = self.bootnodes.check.join_next() => self.bootnodes.on_checked(one_answers),
                () = tokio::time::sleep_until(self.next_query), if self.begun && self.query.is_empty() => self.start_query(),
                else => std::future::pending().await,
            }
        }
    }

    /// Starts querying other nodes, which reveals us to them. Until then we only respond, because a duplicate
    /// instance of this node may be using our identity.
    pub(crate) const fn start_queries(&mut self) {
        self.begun = true;
    }

    /// Stops sending queries.
    pub(crate) const fn stop_queries(&mut self) {
        self.begun = false;
    }

    /// The routing table's ENRs, connected nodes first.
    pub(crate) fn known(&self) -> impl Iterator<Item = Enr> + use<> {
        let mut entries = self.discv5.table_entries();
        entries.sort_by_key(|(_, _, status)| !status.is_connected());
        entries.into_iter().map(|(_, enr, _)| enr)
    }

    /// Adds a node to the routing table and returns its newest ENR. An entry that is as new is kept: discv5
    /// would replace it and treat the node as disconnected.
    pub(crate) fn add(&self, enr: &Enr) -> Enr {
        if let Some(known) = self.discv5.find_enr(&enr.node_id()).filter(|known| known.seq() >= enr.seq()) {
            return known;
        }
        if is_contactable(&self.discv5, enr)
            && let Err(reason) = self.discv5.add_enr(enr.clone())
        {
            debug!(%enr, reason, "ENR not added to the routing table");
        }
        enr.clone()
    }

    /// Reports the peer count and our subnets' need for peers, which may speed up queries.
    pub(crate) fn set_peers(&mut self, need: Need, peers: usize) {
        if self.pace.set(need, peers) {
            self.reschedule_query();
        }
    }

    /// Speeds up queries, after finding a new node or changing our subnets.
    pub(crate) fn hurry(&mut self) {
        if self.pace.hurry() {
            self.reschedule_query();
        }
    }

    fn reschedule_query(&mut self) {
        self.next_query = self.next_query.min(Instant::now() + self.pace.pause());
    }

    fn start_query(&mut self) {
        // Re-adds the bootnodes, which the table drops if they were down for a while.
        for bootnode in &self.bootnodes.records {
            self.add(bootnode);
        }
        let walk = self.discv5.find_node(NodeId::random());
        self.query.spawn(async move { walk.await.unwrap_or_default() });
    }

    fn finish_query(&mut self, nodes: Vec<Enr>) {
        debug!(nodes = nodes.len(), "discovery query finished");
        self.next_query = Instant::now() + self.pace.next();
        // A short-lived temporary identity has all known peers as bootnodes, so it pings them only if queries
        // find nothing.
        if self.begun && (nodes.is_empty() || !record::is_temporary(&self.record())) {
            self.bootnodes.check_if_due(&self.discv5);
        }
        self.found.extend(nodes);
    }

    pub(crate) fn record(&self) -> Enr {
        self.discv5.local_enr()
    }

    /// Writes domains and subnets into our ENR. If it changed, notifies known nodes one by one in the
    /// background.
    pub(crate) fn update(&mut self, domains: RecordDomains, subnets: SubnetBits) {
        let now = record::entries(&self.discv5.local_enr());
        if now.domain == Some(domains.current) && now.subnets == Some(subnets) {
            return;
        }
        let written = self
            .discv5
            .enr_insert(record::SUBNETS, &subnets.to_wire())
            .and_then(|_| self.discv5.enr_insert(record::DOMAIN, &domains.current.0))
            .and_then(|_| self.discv5.enr_insert(record::NEXT_DOMAIN, &domains.next.0));
        if let Err(error) = written {
            warn!(%error, "cannot update the local ENR");
        }
        self.announce();
        self.hurry();
    }

    /// Writes a new external address into our ENR, and notifies known nodes if queries have started.
    pub(crate) fn set_external_address(&mut self, udp: SocketAddr) {
        if self.discv5.update_local_enr_socket(udp, false) && self.begun {
            self.announce();
        }
    }

    /// Pings known nodes: the ping carries the new sequence number, and they fetch the record.
    fn announce(&mut self) {
        if let Some(earlier) = self.announcement.take() {
            earlier.abort();
        }
        let pings: Vec<_> = self
            .discv5
            .table_entries_enr()
            .into_iter()
            .take(ANNOUNCED_TO)
            .map(|enr| self.discv5.send_ping(enr))
            .collect();
        let task = tokio::spawn(async move {
            for ping in pings {
                if let Err(error) = ping.await {
                    debug!(%error, "cannot notify a node of the updated ENR");
                }
            }
        });
        self.announcement = Some(task.abort_handle());
    }

    /// Stops discovery and waits up to a second for its sockets to close. Returns whether they did.
    pub(crate) async fn shutdown(self) -> bool {
        let Self { mut discv5, mut query, mut bootnodes, announcement, sockets, .. } = self;
        if let Some(announcement) = announcement {
            announcement.abort();
        }
        // A query keeps the discv5 service alive, whose configuration holds the socket.
        query.shutdown().await;
        bootnodes.check.shutdown().await;
        discv5.shutdown();
        drop(discv5);
        // discv5 does not report when its tasks end, so watch the socket.
        let closed = async {
            while sockets.iter().any(|socket| socket.strong_count() > 0) {
                tokio::time::sleep(SOCKET_POLL).await;
            }
        };
        let is_closed = tokio::time::timeout(SOCKET_WAIT, closed).await.is_ok();
        if !is_closed {
            warn!("discovery did not release its socket in time");
        }
        is_closed
    }
}

/// Whether the node has a UDP address in an IP family of ours. If not, discv5 logs an error at each attempt
/// to contact it.
fn is_contactable(discv5: &Discv5, enr: &Enr) -> bool {
    discv5.ip_mode().get_contactable_addr(enr).is_some()
}

fn to_discovered(event: Event) -> Option<Discovered> {
    // discv5's enum is non-exhaustive; only nodes and our own address matter here.
    if let Event::Discovered(enr) = event {
        Some(Discovered::Node(Box::new(enr)))
    } else if let Event::SessionEstablished(enr, address) = event {
        Some(Discovered::Live(Box::new(enr), address.ip()))
    } else if let Event::SocketUpdated(address) = event {
        debug!(%address, "peers report a new external address for this node");
        Some(Discovered::OwnAddress)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use types::DomainType;

    use crate::key::NetworkKey;
    use crate::record::RecordContent;

    const LOCALHOST: Ipv4Addr = Ipv4Addr::LOCALHOST;

    async fn start(bootnodes: Vec<Enr>) -> Discovery {
        start_as(bootnodes, |udp_port, key| {
            let content = RecordContent {
                address: Some(LOCALHOST.into()),
                tcp_port: 1,
                udp_port,
                domains: DomainType([0, 0, 4, 2]).into(),
                subnets: SubnetBits::default(),
                sequence: 1,
            };
            content.build(key).unwrap()
        })
        .await
    }

    async fn start_as(bootnodes: Vec<Enr>, record: impl FnOnce(u16, &CombinedKey) -> Enr) -> Discovery {
        let (socket, port) = bind(LOCALHOST.into(), 0).unwrap();
        let key = NetworkKey::generate().enr_key().unwrap();
        let record = record(port, &key);
        let options = DiscoveryOptions {
            key,
            record,
            sockets: vec![socket],
            protocol_id: *b"ssvdv5",
            bootnodes,
            limits: false,
            learn_address: false,
        };
        let mut discovery = Discovery::start(options).await.unwrap();
        discovery.start_queries();
        discovery
    }

    #[tokio::test]
    async fn discovery_that_stops_while_it_rests_does_not_panic() {
        let mut discovery = start(Vec::new()).await;
        discovery.stop_queries();
        discovery.events.close();
        assert!(tokio::time::timeout(SOCKET_POLL, discovery.next()).await.is_err());
        assert!(discovery.ended);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_socket_is_given_back_in_the_middle_of_a_query_and_an_announcement() {
        let first = start(Vec::new()).await;
        let mut second = start(vec![first.record()]).await;
        let (Discovered::Node(found) | Discovered::Live(found, _)) = second.next().await else {
            panic!("a node is found")
        };
        assert_eq!(found.node_id(), first.record().node_id());
        second.start_query();
        second.update(DomainType([0, 0, 4, 3]).into(), SubnetBits::default());
        assert!(first.shutdown().await);
        assert!(second.shutdown().await);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn bootnodes_are_silent_only_if_none_answers() {
        let (up, (_mute, port)) = (start(Vec::new()).await, bind(LOCALHOST.into(), 0).unwrap());
        let key = CombinedKey::generate_secp256k1();
        let down = Enr::builder().ip4(LOCALHOST).udp4(port).build(&key).unwrap();
        for (bootnodes, are_silent) in [(vec![down.clone()], true), (vec![down, up.record()], false)] {
            let mut discovery = start(bootnodes).await;
            discovery.finish_query(Vec::new());
            let one_answers = discovery.bootnodes.check.join_next().await.unwrap().unwrap();
            discovery.bootnodes.on_checked(one_answers);
            assert_eq!(discovery.bootnodes.are_silent, are_silent);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_old_record_does_not_replace_a_new_one() {
        let (discovery, key) = (start(Vec::new()).await, CombinedKey::generate_secp256k1());
        let record = |sequence| Enr::builder().seq(sequence).ip4(LOCALHOST).udp4(1).build(&key).unwrap();
        let newest = [2, 1, 3].map(|sequence| discovery.add(&record(sequence)).seq());
        assert_eq!(newest, [2, 2, 3]);
    }

    /// Two of the four bootnodes of the main network have records of Ethereum's own discovery, without `ssv`.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_bootnode_that_is_no_operator_leads_to_operators() {
        let mut bootnode = start_as(Vec::new(), |udp_port, key| {
            Enr::builder().ip4(LOCALHOST).udp4(udp_port).build(key).unwrap()
        })
        .await;
        let mut first = start(vec![bootnode.record()]).await;
        let mut second = start(vec![bootnode.record()]).await;
        let sought = first.record().node_id();
        let found = async {
            loop {
                tokio::select! {
                    _ = bootnode.next() => {}
                    _ = first.next() => {}
                    found = second.next() => match found {
                        Discovered::Node(enr) | Discovered::Live(enr, _) if enr.node_id() == sought => return,
                        Discovered::Node(_) | Discovered::Live(..) | Discovered::OwnAddress => {}
                    },
                }
            }
        };
        tokio::time::timeout(Duration::from_secs(60), found)
            .await
            .expect("the bootnode tells of the other one");
    }
}
