//! Gossip outside the mesh: we announce our messages (IHAVE), and request those of others (IWANT).
//!
//! A peer keeps a message for six heartbeats, and loses score if it announces one and then does not deliver
//! it. After a stall (a network outage, or a suspended process) old IHAVEs arrive for messages that the peer
//! no longer has. So it is penalised only after a recent, timely pong, which shows that its connection has no
//! backlog.
//!
//! Before Glamsterdam an ID is easy to forge. If we refused a message, each peer that announces such an ID of
//! it is still asked, once.
//!
//! A response is not penalised if we have rejected the message by the time it arrives: it may be the peer's
//! duplicate, since an IHAVE overtakes the messages queued for us.

use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Instant;

use libp2p::PeerId;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};

use super::Router;
use crate::drops::DropReason;
use crate::gossip::message_id::{Id, Key};
use crate::gossip::outbox::Lane;
use crate::gossip::params::{FOLLOW_UP, LAZY, MAX_IDS, RETRANSMISSIONS};
use crate::gossip::score::GOSSIP;
use crate::gossip::wire::{self, Control, Frame, Ids, Message, Part};

/// Max control bytes per RPC, and such RPCs per peer and heartbeat: libp2p's default limits.
const RPC_BYTES: usize = 15_000;
const MAX_RPCS: usize = 10;
/// Max IHAVE IDs, and IWANT IDs, processed per peer and heartbeat: twice the messages of a mainnet slot.
const MAX_LOOKED_AT: usize = 50_000;
/// Peers first asked for one message. They may be lying, so from the next heartbeat on, all that announce it
/// are asked.
const ASKED_OF: u8 = 2;
/// Heartbeats for which we remember an IWANT to a peer: longer than it announces an ID, or takes to respond.
const ANSWER_HEARTBEATS: u64 = 8;

/// A peer's IHAVE and IWANT state in this heartbeat.
#[derive(Default)]
pub(super) struct Requests {
    announced: usize,
    requested: usize,
    /// The messages that we asked it for.
    asked: HashSet<Key>,
    /// No penalty for missing.
    is_forgiven: bool,
    /// Requests of the last [`ANSWER_HEARTBEATS`], each with its heartbeat.
    asked_of_late: HashMap<Key, u64>,
}

impl Requests {
    /// Whether we recently requested this message ID from the peer.
    pub(super) fn was_asked(&self, key: Key) -> bool {
        self.asked_of_late.contains_key(&key)
    }

    pub(super) const fn forgive(&mut self) {
        self.is_forgiven = true;
    }
}

/// Our pending IWANTs.
#[derive(Default)]
pub(super) struct PendingRequests {
    /// How many peers were asked for a message in this heartbeat, and in the one before.
    times: HashMap<Key, u8>,
    before: HashMap<Key, u8>,
    /// (Deadline, peer, message): one random sample of each peer's requests per heartbeat, which it must
    /// deliver.
    promises: VecDeque<(Instant, PeerId, Key)>,
    /// No peer is penalised for this heartbeat's requests.
    is_forgiven: bool,
}

impl PendingRequests {
    /// Cancels all promises: we dropped a message, so its peer is not at fault.
    pub(super) fn forgive_all(&mut self) {
        self.promises.clear();
        self.is_forgiven = true;
    }

    pub(super) fn forgive(&mut self, peer: &PeerId) {
        self.promises.retain(|(_, of, _)| of != peer);
    }

    /// Counts a request for a message; `false` if enough were made.
    fn count_request(&mut self, key: Key) -> bool {
        let times = self.times.entry(key).or_default();
        *times = times.saturating_add(1);
        *times <= ASKED_OF || self.before.contains_key(&key)
    }
}

/// Re-encodes a frame with another author.
fn with_author(frame: &[u8], author: &[u8]) -> Option<Frame> {
    let (rpc, mut renamed) = (wire::split(frame).ok()??.0, None);
    let rename = |part| {
        if let Part::Message(message) = part {
            renamed = Some(Message { author, ..message }.frame().0);
        }
    };
    wire::read(rpc, rename).ok()?;
    renamed
}

impl Router {
    /// Handles an IHAVE.
    pub(super) fn on_ihave(&mut self, from: &PeerId, name: &[u8], ids: Ids<'_>, now: Instant) {
        let Some(peer) = self.peers.get_mut(from) else { return };
        peer.announced_in = Some(self.heartbeats);
        if !self.pongs.is_current(from, now) {
            self.drops.count(DropReason::StaleAnnouncement);
            peer.requests.forgive();
        }
        let Some(topic) = self.names.topic(name).filter(|topic| self.meshes.contains_key(topic)) else {
            return;
        };
        // A peer that is not reading cannot be asked, so it must not count as asked.
        if peer.score < GOSSIP || !peer.outbox.has_room_for_hints() {
            return;
        }
        let (requests, mut wanted) = (&mut peer.requests, Vec::new());
        for id in ids.iter().take(MAX_LOOKED_AT - requests.announced) {
            requests.announced += 1;
            if !self.ids.is_understood(id.version()) {
                continue;
            }
            // Its clock is on the other side of the fork. We may stop understanding it before it answers.
            if !self.ids.is_own(id.version()) {
                requests.forgive();
            }
            let key = id.key_for(topic);
            let is_wanted = !self.seen.contains(key)
                || (self.seen.is_rejected(key) && !requests.was_asked(key) && self.cache.by_id(id).is_none());
            if is_wanted
                && requests.asked.len() < MAX_IDS
                && !requests.asked.contains(&key)
                && self.asking.count_request(key)
            {
                requests.asked.insert(key);
                requests.asked_of_late.insert(key, self.heartbeats);
                wanted.push(id);
            }
        }
        if !wanted.is_empty() && peer.outbox.queue_hint(&Control::iwant(&wanted).frame()) {
            peer.outbox.wake();
        }
    }

    /// Serves a peer's IWANT.
    pub(super) fn on_iwant(&mut self, from: &PeerId, ids: Ids<'_>, now: Instant) {
        let Some(peer) = self.peers.get_mut(from).filter(|peer| peer.score >= GOSSIP) else { return };
        for id in ids.iter().take(MAX_LOOKED_AT - peer.requests.requested) {
            peer.requests.requested += 1;
            if let Some(entry) = self.cache.by_id(id)
                && entry.answered.iter().filter(|asker| *asker == from).count() < RETRANSMISSIONS
            {
                // ssv 2.5 penalises a message in its own name, and a broken promise too. A requester is
                // not the author, or restarted.
                let is_author = entry.author == Some(*from);
                let renamed = is_author.then(|| with_author(&entry.frame, &self.own_id)).flatten();
                // A renamed frame is not shared with the cache, so it is made only once.
                entry
                    .answered
                    .extend(std::iter::repeat_n(*from, if is_author { RETRANSMISSIONS } else { 1 }));
                peer.outbox.clear_unwanted(id);
                peer.outbox.send(Lane::Relayed, id, renamed.as_ref().unwrap_or(&entry.frame), now);
            }
        }
    }

    /// Penalises peers that missed an IWANT deadline, and sets new deadlines.
    pub(super) fn check_promises(&mut self, now: Instant) {
        while let Some((_, id, key)) = self.asking.promises.pop_front_if(|(due, ..)| *due <= now) {
            // After a stall, ours or the link's, the message may be waiting unread.
            if !self.seen.contains(key)
                && self.pongs.is_current(&id, now)
                && let Some(peer) = self.peers.get_mut(&id)
            {
                peer.conduct.add_behaviour_penalty();
            }
        }
        let are_forgiven = std::mem::take(&mut self.asking.is_forgiven);
        for (id, peer) in &mut self.peers {
            let Requests { asked, is_forgiven, mut asked_of_late, .. } = std::mem::take(&mut peer.requests);
            asked_of_late.retain(|_, since| *since + ANSWER_HEARTBEATS > self.heartbeats);
            peer.requests.asked_of_late = asked_of_late;
            let drawn = asked.iter().choose(&mut rand::rng()).filter(|_| !is_forgiven && !are_forgiven);
            self.asking.promises.extend(drawn.map(|key| (now + FOLLOW_UP, *id, *key)));
        }
        self.asking.before = std::mem::take(&mut self.asking.times);
    }

    /// Sends IHAVEs for recent messages to some subscribers outside each mesh, and to its new members. A
    /// peer's topics share RPCs, as ssv 2.5 reads only 32 RPCs per heartbeat.
    pub(super) fn announce(&mut self) {
        let mut topics: Vec<_> = self.cache.recent().into_iter().collect();
        topics.shuffle(&mut rand::rng());
        let mut rpcs = HashMap::<PeerId, Vec<Control>>::new();
        for (topic, mut ids) in topics {
            ids.retain(|id| self.ids.is_agreed(id.version()));
            let others = self.outside_mesh(topic, |_, peer| peer.score >= GOSSIP);
            let newcomers = self.meshes.get(&topic).map_or(&[][..], |mesh| &mesh.newcomers);
            if ids.is_empty() || (others.is_empty() && newcomers.is_empty()) {
                continue;
            }
            let newest: &[Id] = ids.get(..MAX_IDS).unwrap_or(&ids);
            let control = Control::ihave(self.names.name(topic), newest);
            for id in others.sample(&mut rand::rng(), LAZY.max(others.len() / 4)).chain(newcomers) {
                let rpcs = rpcs.entry(*id).or_default();
                match rpcs.last_mut() {
                    Some(last) if last.len() + control.len() <= RPC_BYTES => last.append(&control),
                    Some(_) | None => rpcs.push(control.clone()),
                }
            }
        }
        self.meshes.values_mut().for_each(|mesh| mesh.newcomers.clear());
        for (id, rpcs) in rpcs {
            if let Some(peer) = self.peers.get_mut(&id) {
                for rpc in rpcs.iter().take(MAX_RPCS) {
                    peer.outbox.queue_hint(&rpc.frame());
                }
            }
        }
    }
}
