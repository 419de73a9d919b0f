//! The gossip router: tracks subscriptions and meshes, and decides what each peer is sent. It does no I/O;
//! callers pass the time.
//!
//! This file has the peers and the heartbeat; `messages` receives and relays, `mesh` grafts and prunes,
//! `announcements` does IHAVE and IWANT, `caution` handles new streams, `backoffs` delays grafts, `pings`
//! schedules pings.

mod announcements;
mod backoffs;
mod caution;
mod mesh;
mod messages;
mod pings;
#[cfg(any(test, feature = "strangers"))]
pub(crate) mod probe;
mod renewal;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::{Duration, Instant};

use libp2p::PeerId;
use libp2p::swarm::ConnectionId;
use lru::LruCache;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, mpsc};

use self::announcements::{PendingRequests, Requests};
use self::backoffs::Backoffs;
use self::caution::GraftThrottle;
use self::mesh::Mesh;
use self::messages::Held;
use super::FastMap;
use super::admission::Admission;
use super::assembly::UnfinishedRpcs;
use super::cache::Cache;
use super::id_switch::IdsInUse;
use super::links::LinkTable;
use super::message_id::{KeyHasher, Version};
use super::outbox::Outbox;
use super::params::{MAX_HEARD_TOPICS, MAX_TOLD_TOPICS};
use super::pongs::Pongs;
use super::score::{GRAYLIST, ScoreCounters};
use super::seen::Seen;
use super::wire::{self, Malformed, Part};
use crate::drops::{DropReason, Drops};
use crate::event::NetworkEvent;
use crate::rules::WireRules;
use crate::topic::{Topic, TopicNames};
use crate::traffic::Traffic;

/// Max disconnected peers whose penalties are kept.
const MAX_DEPARTED: NonZeroUsize = NonZeroUsize::new(4096).unwrap();

/// The router, shared by the network's tasks. They run on one thread, so the lock is uncontended.
#[derive(Clone)]
pub(crate) struct SharedRouter(Arc<Mutex<Router>>);

impl SharedRouter {
    pub(crate) fn new(router: Router) -> Self {
        Self(Arc::new(Mutex::new(router)))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Router> {
        self.0.lock()
    }
}

/// A connected peer.
struct Peer {
    /// We dialled it.
    is_outbound: bool,
    address: Option<IpAddr>,
    /// Excess peers at its IP.
    surplus: u32,
    takes_idontwant: bool,
    /// We have opened a stream to it.
    was_spoken_to: bool,
    caution: GraftThrottle,
    topics: BTreeSet<Topic>,
    conduct: ScoreCounters,
    /// As of the last heartbeat or penalty.
    score: f64,
    /// Whether its score outlives its connections.
    is_remembered: bool,
    /// It has been penalised in this heartbeat for grafting too early.
    grafted_early: bool,
    /// The heartbeat in which it last announced messages.
    announced_in: Option<u64>,
    ping_due: Arc<Notify>,
    requests: Requests,
    outbox: Outbox,
}

impl Peer {
    fn rescore(&mut self, now: Instant) {
        self.score = self.conduct.score(self.surplus, now);
    }
}

pub(crate) struct Router {
    own_id: Vec<u8>,
    sequence: u64,
    names: TopicNames,
    epoch: Duration,
    ip_limit: Option<u32>,
    /// These peers get our own messages even outside the mesh.
    pub(crate) trusted: Vec<PeerId>,
    events: mpsc::Sender<NetworkEvent>,
    drops: Arc<Drops>,

    pub(super) links: LinkTable,
    pub(crate) pongs: Pongs,
    pub(super) unfinished: UnfinishedRpcs,
    peers: FastMap<PeerId, Peer>,
    departed: LruCache<PeerId, ScoreCounters>,
    /// Subscriptions that changed and are not reported yet.
    changed: BTreeSet<(PeerId, Topic)>,
    has_changes: Arc<Notify>,
    /// One per topic that we joined.
    meshes: BTreeMap<Topic, Mesh>,
    backoffs: Backoffs,

    admission: Admission,
    /// The caller keeps it up to date with the wall clock.
    pub(crate) ids: IdsInUse,
    keys: KeyHasher,
    seen: Seen,
    cache: Cache,
    held: Held,
    asking: PendingRequests,
    heartbeats: u64,
    last_decay: Instant,
    messages_in: u64,
    messages_out: u64,
}

impl Router {
    /// New messages go to `events`.
    pub(crate) fn new(
        own: PeerId,
        rules: &WireRules,
        events: mpsc::Sender<NetworkEvent>,
        drops: Arc<Drops>,
    ) -> Self {
        Self {
            own_id: own.to_bytes(),
            sequence: rand::random(),
            names: rules.topics.clone(),
            epoch: rules.epoch,
            ip_limit: rules.ip_limit,
            trusted: Vec::new(),
            events,
            admission: Admission::new(rules.inbound_capacity.is_some()),
            drops,
            links: LinkTable::default(),
            pongs: Pongs::default(),
            unfinished: UnfinishedRpcs::default(),
            peers: FastMap::default(),
            departed: LruCache::new(MAX_DEPARTED),
            changed: BTreeSet::new(),
            has_changes: Arc::default(),
            meshes: BTreeMap::new(),
            backoffs: Backoffs::new(),
            ids: IdsInUse::only(Version::V1),
            keys: KeyHasher::default(),
            seen: Seen::new(),
            cache: Cache::default(),
            held: Held::default(),
            asking: PendingRequests::default(),
            heartbeats: 0,
            last_decay: Instant::now(),
            messages_in: 0,
            messages_out: 0,
        }
    }

    /// Adds a newly connected peer.
    pub(crate) fn add_peer(&mut self, id: PeerId, is_outbound: bool, address: Option<IpAddr>, now: Instant) {
        let conduct = self.departed.pop(&id).unwrap_or_default();
        let peer = Peer {
            is_outbound,
            address,
            surplus: 0,
            takes_idontwant: false,
            was_spoken_to: false,
            caution: GraftThrottle::default(),
            topics: BTreeSet::new(),
            score: conduct.score(0, now),
            conduct,
            is_remembered: true,
            grafted_early: false,
            announced_in: None,
            ping_due: Arc::default(),
            requests: Requests::default(),
            outbox: Outbox::default(),
        };
        self.peers.insert(id, peer);
    }

    /// Removes a disconnected peer.
    pub(super) fn remove_peer(&mut self, id: &PeerId) {
        self.pongs.forget(id);
        self.changed.retain(|(peer, _)| peer != id);
        self.meshes.values_mut().for_each(|mesh| mesh.peers.retain(|peer| peer != id));
        if let Some(mut peer) = self.peers.remove(id)
            && peer.is_remembered
            && peer.conduct.keep_faults()
        {
            self.departed.put(*id, peer.conduct);
        }
    }

    /// Notes that we are disconnecting a peer, so its next connection counts as its first. `forget_score`
    /// resets its score: a ban is punishment enough.
    pub(crate) fn disconnecting(&mut self, id: &PeerId, forget_score: bool) {
        self.links.leave(id);
        if let Some(peer) = self.peers.get_mut(id) {
            peer.is_remembered &= !forget_score;
        }
    }

    /// Handles our new stream to a peer: writes our topics to `out`, and returns the writer's waker.
    pub(super) fn on_outbound_stream(
        &mut self,
        id: &PeerId,
        link: ConnectionId,
        takes_idontwant: bool,
        out: &mut Vec<u8>,
        now: Instant,
    ) -> Option<Arc<Notify>> {
        let peer = self.peers.get_mut(id).filter(|_| self.links.has(id, link))?;
        peer.takes_idontwant = takes_idontwant;
        let waker = peer.outbox.waker();
        if std::mem::replace(&mut peer.was_spoken_to, true) {
            self.restart_graft_throttle(id, now);
        }
        out.extend(self.all_subscriptions());
        Some(waker)
    }

    /// Encodes all our subscriptions.
    fn all_subscriptions(&self) -> Vec<u8> {
        let names: Vec<_> = self.meshes.keys().map(|topic| self.names.name(*topic)).collect();
        let rpcs = names.chunks(MAX_TOLD_TOPICS).map(|names| wire::subscribe(names.iter().copied(), true));
        rpcs.collect::<Vec<_>>().concat()
    }

    /// Moves the bytes of a peer's next write into `out`; `false` if that connection has been replaced.
    pub(super) fn take_next_write(&mut self, id: &PeerId, link: ConnectionId, out: &mut Vec<u8>) -> bool {
        let peer = self.peers.get_mut(id).filter(|_| self.links.has(id, link));
        peer.map(|peer| peer.outbox.take_next_write(out)).is_some()
    }

    /// Processes the complete RPCs at the start of `stream`, and returns the rest. Only a bad length is an
    /// error: an RPC's content may be a stranger's, relayed by an honest peer.
    pub(crate) fn receive<'a>(
        &mut self,
        from: &PeerId,
        mut stream: &'a [u8],
        now: Instant,
    ) -> Result<&'a [u8], Malformed> {
        while let Some((rpc, rest)) = wire::split(stream)? {
            stream = rest;
            let is_heard = self.peers.get(from).is_some_and(|peer| peer.score > GRAYLIST);
            if is_heard
                && (wire::subscriptions(rpc) > MAX_HEARD_TOPICS
                    || wire::read(rpc, |part| self.on_rpc_part(from, part, now)).is_err())
            {
                self.drops.count(DropReason::RpcUnreadable);
            }
        }
        Ok(stream)
    }

    fn on_rpc_part(&mut self, from: &PeerId, part: Part<'_>, now: Instant) {
        match part {
            Part::Message(message) => self.on_message(from, &message, now),
            Part::Subscription { topic, joins } => self.on_subscription(from, topic, joins, now),
            Part::Graft { topic } => self.on_graft(from, topic, now),
            Part::Prune { topic, backoff_seconds } => self.on_prune(from, topic, backoff_seconds, now),
            Part::IHave { topic, ids } => self.on_ihave(from, topic, ids, now),
            Part::IWant(ids) => self.on_iwant(from, ids, now),
            Part::IDontWant(ids) => {
                if let Some(peer) = self.peers.get_mut(from) {
                    ids.iter().for_each(|id| peer.outbox.note_unwanted(id, self.heartbeats));
                }
            }
        }
    }

    pub(crate) fn heartbeat(&mut self, now: Instant) {
        self.heartbeats += 1;
        let abandoned = self.unfinished.take_abandoned();
        if abandoned > 0 {
            self.drops.count_many(DropReason::RpcAbandoned, abandoned);
            self.asking.forgive_all();
        }
        self.check_promises(now);
        self.rescore(now);
        self.maintain_meshes(now);
        self.announce();
        self.ping(now);
        self.cache.heartbeat();
        self.seen.heartbeat();
        let mut dropped = 0;
        for peer in self.peers.values_mut() {
            peer.grafted_early = false;
            dropped += peer.outbox.heartbeat(self.heartbeats, now);
        }
        if dropped > 0 {
            self.drops.count_many(DropReason::PeerQueueFull, dropped);
        }
    }

    fn rescore(&mut self, now: Instant) {
        if now.saturating_duration_since(self.last_decay) >= self.epoch {
            self.last_decay = now;
            self.peers.values_mut().for_each(|peer| peer.conduct.decay());
            self.departed.retain(|_, conduct| {
                conduct.decay();
                conduct.keep_faults()
            });
        }
        let mut at_address = HashMap::<_, u32>::new();
        for address in self.peers.values().filter_map(|peer| peer.address) {
            *at_address.entry(address).or_default() += 1;
        }
        for peer in self.peers.values_mut() {
            let count = peer.address.and_then(|address| at_address.get(&address));
            peer.surplus = count.zip(self.ip_limit).map_or(0, |(count, limit)| count.saturating_sub(limit));
            peer.rescore(now);
        }
    }

    /// A peer's score, even if it left with penalties.
    pub(crate) fn score(&self, id: &PeerId) -> Option<f64> {
        let connected = self.peers.get(id).map(|peer| (&peer.conduct, peer.surplus));
        let (conduct, surplus) = connected.or_else(|| Some((self.departed.peek(id)?, 0)))?;
        Some(conduct.score(surplus, Instant::now()))
    }

    /// Wakes when [`Self::take_changes`] has news.
    pub(crate) fn has_changes(&self) -> Arc<Notify> {
        Arc::clone(&self.has_changes)
    }

    /// Takes the subscriptions changed since the last call; `true` means joined.
    pub(crate) fn take_changes(&mut self) -> Vec<(PeerId, Topic, bool)> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        changed
            .filter_map(|(id, topic)| Some((id, topic, self.peers.get(&id)?.topics.contains(&topic))))
            .collect()
    }

    /// The peers that flooded us since the last call.
    pub(crate) fn take_flooding(&mut self) -> HashSet<PeerId> {
        self.admission.take_flooding()
    }

    /// The peers that read so slowly that our control messages to them have been lost.
    pub(crate) fn stalled_readers(&self) -> Vec<PeerId> {
        self.peers.iter().filter(|(_, peer)| peer.outbox.is_broken()).map(|(id, _)| *id).collect()
    }

    /// Adds message counts to `traffic`.
    pub(crate) const fn with_message_counts(&self, traffic: Traffic) -> Traffic {
        Traffic { messages_in: self.messages_in, messages_out: self.messages_out, ..traffic }
    }
}
