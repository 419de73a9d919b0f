//! The network task: one loop that owns the swarm and discovery.
//!
//! In order of priority: publications, timers, verdicts and other commands; then, in turns, swarm events and
//! discovery events. Incoming gossip bypasses this loop: each connection's reader passes it to the router.

mod commands;
mod gossip;
mod handshake;
mod known;
mod peers;
mod reach;
mod reception;
mod search;
mod streams;
mod trusted;
mod upkeep;

pub(crate) use reach::ExternalAddresses;
pub(crate) use upkeep::limits;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::{Duration, Instant};

use enr::NodeId;
use futures::StreamExt;
use libp2p::identity::Keypair;
use libp2p::swarm::SwarmEvent;
use libp2p::{Multiaddr, PeerId, Swarm};
use lru::LruCache;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::MissedTickBehavior;
use types::DomainType;

use self::search::Search;
use crate::address::Family;
use crate::behaviour::{Behaviour, BehaviourEvent};
use crate::discovery::{Discovered, Discovery};
use crate::drops::{DropReason, Drops};
use crate::event::{NetworkEvent, Receipt, Urgency};
use crate::gossip::id_switch::IdSwitch;
use crate::gossip::params::HEARTBEAT;
use crate::gossip::rate::CommitteeLoad;
use crate::gossip::router::SharedRouter;
use crate::gossip::unsent::Unsent;
use crate::handle::{Command, EVENT_QUEUE, Publication};
use crate::peers::candidates::{Candidates, Sighting};
use crate::peers::file::PeersFile;
use crate::peers::kept::KeptPeers;
use crate::peers::reception::Reception;
use crate::peers::relapses::RedialBackoffs;
use crate::peers::table::PeerTable;
use crate::peers::trusted::Trusted;
use crate::reach::Reach;
use crate::reach::names::Names;
use crate::record::{self, RecordDomains};
use crate::rules::WireRules;
use crate::subnets::SubnetBits;
use crate::topic::Topic;
use crate::traffic::Traffic;

/// Cache size: twice mainnet's operators.
const MAX_PEER_IDS: NonZeroUsize = NonZeroUsize::new(4096).unwrap();

/// The network task's ends of its channels.
pub(crate) struct Channels {
    pub publications: mpsc::Receiver<Publication>,
    pub commands: mpsc::Receiver<Command>,
    pub accepted: mpsc::Receiver<(Receipt, Urgency)>,
    pub events: mpsc::Sender<NetworkEvent>,
    pub record: watch::Sender<String>,
    pub connected: watch::Sender<usize>,
    pub reach: watch::Sender<Reach>,
}

/// Our identity and version.
pub(crate) struct Identity {
    pub key: Keypair,
    pub peer_id: PeerId,
    pub version: String,
    /// Domains of the fork we announce.
    pub domains: RecordDomains,
}

pub(crate) struct Service {
    swarm: Swarm<Behaviour>,
    router: SharedRouter,
    discovery: Discovery,
    rules: WireRules,
    id_switch: IdSwitch,
    identity: Identity,
    ports: Channels,
    drops: Arc<Drops>,
    peers: PeerTable,
    candidates: Candidates,
    /// Cached: discovery reports a node repeatedly, and parsing its key takes two square roots.
    peer_ids: LruCache<NodeId, Option<PeerId>>,
    kept: KeptPeers,
    file: Option<PeersFile>,
    trusted: Trusted,
    names: Names,
    outside: ExternalAddresses,
    /// The IP family that is dialled first, if a peer has both.
    family: Family,
    is_temporary: bool,
    dialing: BTreeSet<PeerId>,
    topics: BTreeSet<Topic>,
    /// Whether our topics are set. Until then we dial nobody: other nodes refuse a handshake without subnets.
    topics_known: bool,
    /// Set while we refuse all peers.
    is_withdrawn: bool,
    load: BTreeMap<Topic, Vec<CommitteeLoad>>,
    /// Peer target, before the extra for subnets.
    max_peers: u32,
    /// Ban duration for peers that we disconnect.
    barred_for: Duration,
    /// How long a connection may lack a gossip stream.
    stream_wait: Duration,
    relapses: RedialBackoffs,
    reception: Reception,
    search: Option<Search>,
    /// Our messages whose topic had no peer yet.
    unsent: Unsent,
    traffic: Traffic,
    upkeeps: u64,
    last_upkeep: Instant,
    /// When the queue of accepted messages is read next.
    next_step: Instant,
    /// When to flush our own non-urgent messages.
    flush_at: Option<Instant>,
    stopping: Option<oneshot::Sender<()>>,
}

/// Inputs to build the task.
pub(crate) struct Parts {
    pub swarm: Swarm<Behaviour>,
    pub router: SharedRouter,
    pub discovery: Discovery,
    pub rules: WireRules,
    pub id_switch: IdSwitch,
    pub identity: Identity,
    pub ports: Channels,
    pub drops: Arc<Drops>,
    pub kept: KeptPeers,
    pub file: Option<PeersFile>,
    pub trusted: Trusted,
    pub names: Names,
    pub outside: ExternalAddresses,
    pub family: Family,
    pub is_temporary: bool,
    pub max_peers: u32,
    pub barred_for: Duration,
    pub stream_wait: Duration,
}

/// An event for the main loop.
#[allow(clippy::large_enum_variant, reason = "it lives for one turn of the loop")]
enum Input {
    Swarm(SwarmEvent<BehaviourEvent>),
    Discovered(Discovered),
    /// Peers have joined or left topics.
    Subscriptions,
}

/// Waits for the next event of any source, fairly. Cancel-safe.
async fn next_input(swarm: &mut Swarm<Behaviour>, discovery: &mut Discovery, has_changes: &Notify) -> Input {
    tokio::select! {
        event = swarm.select_next_some() => Input::Swarm(event),
        discovered = discovery.next() => Input::Discovered(discovered),
        () = has_changes.notified() => Input::Subscriptions,
    }
}

impl Service {
    pub(crate) fn new(parts: Parts) -> Self {
        let Parts {
            swarm,
            router,
            discovery,
            rules,
            id_switch,
            identity,
            ports,
            drops,
            kept,
            file,
            trusted,
            names,
            outside,
            family,
            is_temporary,
            max_peers,
            barred_for,
            stream_wait,
        } = parts;
        Self {
            reception: Reception::new(rules.inbound_capacity.is_none()),
            swarm,
            router,
            discovery,
            rules,
            id_switch,
            identity,
            ports,
            drops,
            peers: PeerTable::new(),
            candidates: Candidates::new(),
            peer_ids: LruCache::sparse(MAX_PEER_IDS),
            kept,
            file,
            trusted,
            names,
            outside,
            family,
            is_temporary,
            dialing: BTreeSet::new(),
            topics: BTreeSet::new(),
            topics_known: false,
            is_withdrawn: false,
            load: BTreeMap::new(),
            max_peers,
            barred_for,
            stream_wait,
            relapses: RedialBackoffs::new(),
            search: None,
            unsent: Unsent::default(),
            traffic: Traffic::default(),
            upkeeps: 0,
            last_upkeep: Instant::now(),
            next_step: Instant::now(),
            flush_at: None,
            stopping: None,
        }
    }

    /// Runs until told to stop, or until every handle is gone.
    pub(crate) async fn run(mut self) {
        let mut heartbeat = tokio::time::interval(HEARTBEAT);
        heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let has_changes = self.router.lock().has_changes();
        let mut relay = Box::pin(tokio::time::sleep(Duration::ZERO));
        while self.stopping.is_none() {
            let now = Instant::now();
            let pause = Some(self.next_step).filter(|until| *until > now);
            let due = self.send_due(now, pause).map(tokio::time::Instant::from_std);
            if let Some(due) = due.filter(|due| *due != relay.deadline()) {
                relay.as_mut().reset(due);
            }
            tokio::select! {
                biased;
                publication = self.ports.publications.recv() => match publication {
                    Some(publication) => self.publish(publication),
                    None => break,
                },
                _ = heartbeat.tick() => {
                    self.upkeep();
                    self.gossip_heartbeat();
                }
                () = &mut relay, if due.is_some() => {}
                command = self.ports.commands.recv() => match command {
                    Some(command) => self.command(command),
                    None => break,
                },
                Some(first) = self.ports.accepted.recv(), if pause.is_none() => self.relay_accepted(first),
                input = next_input(&mut self.swarm, &mut self.discovery, &has_changes) => match input {
                    Input::Swarm(event) => self.swarm_event(event),
                    Input::Discovered(discovered) => self.discovered(discovered),
                    Input::Subscriptions => self.apply_subscription_changes(),
                },
            }
        }
        Box::pin(self.stop()).await;
    }

    fn swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        if let SwarmEvent::Behaviour(event) = event {
            match event {
                BehaviourEvent::Gossip((peer, why)) => self.on_send_failure(peer, why),
                BehaviourEvent::Handshake(event) => self.handshake_event(event),
                BehaviourEvent::Identify(event) => self.identify_event(event),
                BehaviourEvent::Gate(never)
                | BehaviourEvent::Limits(never)
                | BehaviourEvent::PerPeer(never) => match never {},
            }
        } else {
            self.connection_event(event);
        }
    }

    fn discovered(&mut self, discovered: Discovered) {
        match discovered {
            Discovered::Node(enr) => self.node_found(&enr, Sighting::Reported),
            Discovered::Live(enr, ip) => {
                self.note_session(&enr, ip);
                self.node_found(&enr, Sighting::Live);
            }
            Discovered::OwnAddress => self.refresh_record(),
        }
    }

    /// Emits an event. Peer events may fill only half of the queue; the rest is for messages.
    fn report(&self, event: NetworkEvent) {
        let has_room = self.ports.events.capacity() > EVENT_QUEUE / 2;
        if !has_room || self.ports.events.try_send(event).is_err() {
            self.drops.count(DropReason::EventQueueFull);
        }
    }

    /// The subnets we are on, over all forks.
    fn subnets(&self) -> SubnetBits {
        self.topics.iter().map(|topic| topic.subnet).collect()
    }

    const fn domain(&self) -> DomainType {
        self.identity.domains.current
    }

    fn refresh_record(&mut self) {
        let record = self.discovery.record();
        // Addresses for identify.
        let stated = record::tcp_addresses(&record, self.family);
        let told: Vec<Multiaddr> = self.swarm.external_addresses().cloned().collect();
        for address in told.iter().filter(|address| !stated.contains(address)) {
            self.swarm.remove_external_address(address);
        }
        for address in stated.into_iter().filter(|address| !told.contains(address)) {
            self.swarm.add_external_address(address);
        }
        let record = record.to_base64();
        self.ports.record.send_if_modified(|known| {
            let changed = *known != record;
            *known = record;
            changed
        });
    }
}
