//! Gossip outside the mesh: we announce what we have (IHAVE), and ask for what others announce (IWANT).
//!
//! A peer keeps a message for six heartbeats, and loses score for what it announces and then does not deliver. After a stall (the network
//! was cut, or one side was suspended) old announcements arrive, of messages that the peer no longer has. So it is held to its word only
//! after a recent, timely pong, which shows that what follows it on the connection is recent.
//!
//! An id is easy to forge. If we refused what came under one, each peer that announces it is still asked, once.
//!
//! An answer costs nothing if we have rejected the message by the time it comes: it may be the peer's second copy, since an announcement
//! overtakes the messages that wait for us.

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

/// Control bytes in an RPC of ours, and such RPCs for one peer in a heartbeat: what libp2p takes by default.
const RPC_BYTES: usize = 15_000;
const MAX_RPCS: usize = 10;
/// Ids of one peer's announcements, or requests, that are looked at in a heartbeat: a slot of the main network, and as much again.
const MAX_LOOKED_AT: usize = 50_000;
/// Peers that are asked for one message at first. They may be lying: from the next heartbeat on, all who announce it are asked.
const ASKED_OF: u8 = 2;
/// Heartbeats for which it is remembered that a peer was asked for an id: longer than it announces one, or takes to answer.
const ANSWER_HEARTBEATS: u64 = 8;

/// What passed between us and a peer, in this heartbeat.
#[derive(Default)]
pub(super) struct Requests {
    announced: usize,
    requested: usize,
    /// The messages that we asked it for.
    asked: HashSet<Key>,
    /// It is not held to them.
    is_forgiven: bool,
    /// The same over the last [`ANSWER_HEARTBEATS`], each with the heartbeat.
    asked_of_late: HashMap<Key, u64>,
}

impl Requests {
    /// Whether a message with this id may be its answer to a request of ours.
    pub(super) fn was_asked(&self, key: Key) -> bool {
        self.asked_of_late.contains_key(&key)
    }

    pub(super) const fn forgive(&mut self) {
        self.is_forgiven = true;
    }
}

/// What we have asked for.
#[derive(Default)]
pub(super) struct Asking {
    /// How many peers were asked for a message in this heartbeat, and in the one before.
    times: HashMap<Key, u8>,
    before: HashMap<Key, u8>,
    /// One message, drawn at random, of all that a peer was asked for in a heartbeat; with the time when it is overdue.
    promises: VecDeque<(Instant, PeerId, Key)>,
    /// Nobody is held to what was asked for in this heartbeat.
    is_forgiven: bool,
}

impl Asking {
    /// We have turned a message away, so a missing one is not its peer's fault.
    pub(super) fn forgive_all(&mut self) {
        self.promises.clear();
        self.is_forgiven = true;
    }

    pub(super) fn forgive(&mut self, peer: &PeerId) {
        self.promises.retain(|(_, of, _)| of != peer);
    }

    /// Whether one more peer is asked for a message; it is counted then.
    fn takes_one_more(&mut self, key: Key) -> bool {
        let times = self.times.entry(key).or_default();
        *times = times.saturating_add(1);
        *times <= ASKED_OF || self.before.contains_key(&key)
    }
}

/// The frame of a message, with another author.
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
    /// A peer has messages.
    pub(super) fn announced(&mut self, from: &PeerId, name: &[u8], ids: Ids<'_>, now: Instant) {
        let Some(peer) = self.peers.get_mut(from) else { return };
        peer.announced_in = Some(self.heartbeats);
        if !self.pongs.is_current(from, now) {
            self.drops.count(DropReason::StaleAnnouncement);
            peer.requests.forgive();
        }
        let Some(topic) = self.names.topic(name).filter(|topic| self.meshes.contains_key(topic)) else {
            return;
        };
        // A peer that reads nothing cannot be asked, and must not count as one that was.
        if peer.score < GOSSIP || !peer.outbox.takes_hints() {
            return;
        }
        let (requests, mut wanted) = (&mut peer.requests, Vec::new());
        for id in ids.iter().take(MAX_LOOKED_AT - requests.announced) {
            requests.announced += 1;
            let key = id.on(topic);
            let is_wanted = !self.seen.contains(key)
                || (self.seen.is_rejected(key) && !requests.was_asked(key) && self.cache.by_id(id).is_none());
            if is_wanted
                && requests.asked.len() < MAX_IDS
                && !requests.asked.contains(&key)
                && self.asking.takes_one_more(key)
            {
                requests.asked.insert(key);
                requests.asked_of_late.insert(key, self.heartbeats);
                wanted.push(id);
            }
        }
        if !wanted.is_empty() && peer.outbox.hint(&Control::iwant(&wanted).frame()) {
            peer.outbox.wake();
        }
    }

    /// A peer asks for messages.
    pub(super) fn requested(&mut self, from: &PeerId, ids: Ids<'_>, now: Instant) {
        let Some(peer) = self.peers.get_mut(from).filter(|peer| peer.score >= GOSSIP) else { return };
        for id in ids.iter().take(MAX_LOOKED_AT - peer.requests.requested) {
            peer.requests.requested += 1;
            if let Some(entry) = self.cache.by_id(id)
                && entry.answered.iter().filter(|asker| *asker == from).count() < RETRANSMISSIONS
            {
                // The Go node penalises a message in its own name, and a broken promise too. Who asks has not written it, or has restarted.
                let is_author = entry.author == Some(*from);
                let renamed = is_author.then(|| with_author(&entry.frame, &self.own_id)).flatten();
                // A renamed frame is not shared with the cache, so it is made only once.
                entry
                    .answered
                    .extend(std::iter::repeat_n(*from, if is_author { RETRANSMISSIONS } else { 1 }));
                peer.outbox.want(id);
                peer.outbox.send(Lane::Relayed, id, renamed.as_ref().unwrap_or(&entry.frame), now);
            }
        }
    }

    /// Penalises those who did not deliver, and notes what the others have to.
    pub(super) fn judge_promises(&mut self, now: Instant) {
        while let Some((_, id, key)) = self.asking.promises.pop_front_if(|(due, ..)| *due <= now) {
            // Behind a stall, of ours or of the line, the message may be waiting unread.
            if !self.seen.contains(key)
                && self.pongs.is_current(&id, now)
                && let Some(peer) = self.peers.get_mut(&id)
            {
                peer.conduct.misbehaved();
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

    /// Tells some subscribers outside each mesh, and its newcomers, of the last heartbeats' messages. All topics of a peer share RPCs,
    /// as the Go node reads only 32 of them in a heartbeat.
    pub(super) fn announce(&mut self) {
        let mut topics: Vec<_> = self.cache.recent().into_iter().collect();
        topics.shuffle(&mut rand::rng());
        let mut rpcs = HashMap::<PeerId, Vec<Control>>::new();
        for (topic, ids) in topics {
            let others = self.outside_mesh(topic, |_, peer| peer.score >= GOSSIP);
            let newcomers = self.meshes.get(&topic).map_or(&[][..], |mesh| &mesh.newcomers);
            if others.is_empty() && newcomers.is_empty() {
                continue;
            }
            let newest: &[Id] = ids.get(..MAX_IDS).unwrap_or(&ids);
            let control = Control::ihave(self.names.name(topic), newest);
            for id in others.choose_multiple(&mut rand::rng(), LAZY.max(others.len() / 4)).chain(newcomers) {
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
                    peer.outbox.hint(&rpc.frame());
                }
            }
        }
    }
}
