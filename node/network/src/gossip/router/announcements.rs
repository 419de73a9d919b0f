//! Gossip outside the mesh: we announce what we have (IHAVE), and ask for what others announce (IWANT).
//!
//! Announcements are taken only from peers with a recent, timely pong. A peer keeps a message for six heartbeats, and loses score for
//! what it announces and then does not deliver. After a stall (the network was cut, or one side was suspended) old announcements
//! arrive, of messages that the peer no longer has. A timely pong shows that what follows it on the connection is recent.

use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Instant;

use libp2p::PeerId;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};

use super::{Peer, Router};
use crate::drops::DropReason;
use crate::gossip::message_id::{Id, Key};
use crate::gossip::outbox::Lane;
use crate::gossip::params::{FOLLOW_UP, LAZY, MAX_IDS, RETRANSMISSIONS};
use crate::gossip::score::GOSSIP;
use crate::gossip::wire::{Control, Ids};

/// Control bytes in an RPC of ours, and such RPCs for one peer in a heartbeat: what libp2p takes by default.
const RPC_BYTES: usize = 15_000;
const MAX_RPCS: usize = 10;
/// Ids of one peer's announcements, or requests, that are looked at in a heartbeat: a slot of the main network, and as much again.
const MAX_LOOKED_AT: usize = 50_000;
/// Peers that are asked for one message in a heartbeat: one of them may be lying.
const ASKED_OF: u8 = 2;

/// What passed between us and a peer in this heartbeat.
#[derive(Default)]
pub(super) struct Requests {
    announced: usize,
    requested: usize,
    /// The messages that we asked it for.
    asked: HashSet<Key>,
}

/// What we have asked for.
#[derive(Default)]
pub(super) struct Asking {
    /// How many peers were asked for a message in this heartbeat.
    times: HashMap<Key, u8>,
    /// One message, drawn at random, of all that a peer was asked for in a heartbeat; with the time when it is overdue.
    promises: VecDeque<(Instant, PeerId, Key)>,
}

impl Asking {
    /// We have turned a message away, so a missing one is not its peer's fault.
    pub(super) fn forgive(&mut self) {
        self.promises.clear();
    }
}

impl Router {
    /// A peer has messages.
    pub(super) fn announced(&mut self, from: &PeerId, name: &[u8], ids: Ids<'_>, now: Instant) {
        if let Some(peer) = self.peers.get_mut(from) {
            peer.announced_in = Some(self.heartbeats);
        }
        if !self.pongs.is_current(from, now) {
            return self.drops.count(DropReason::StaleAnnouncement);
        }
        let Some(topic) = self.names.topic(name).filter(|topic| self.meshes.contains_key(topic)) else {
            return;
        };
        // A peer that reads nothing cannot be asked, and must not count as one that was.
        let can_ask = |peer: &Peer| peer.score >= GOSSIP && peer.outbox.takes_hints();
        let Some(peer) = self.peers.get_mut(from).filter(|peer| can_ask(peer)) else { return };
        let (requests, mut wanted) = (&mut peer.requests, Vec::new());
        for id in ids.iter().take(MAX_LOOKED_AT - requests.announced) {
            requests.announced += 1;
            let key = id.on(topic);
            if requests.asked.len() < MAX_IDS && !self.seen.contains(key) {
                let times = self.asking.times.entry(key).or_default();
                if *times < ASKED_OF && requests.asked.insert(key) {
                    *times += 1;
                    wanted.push(id);
                }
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
                && entry.author != Some(*from)
                && entry.answered.iter().filter(|asker| *asker == from).count() < RETRANSMISSIONS
            {
                entry.answered.push(*from);
                peer.outbox.send(Lane::Relayed, id, &entry.frame, now);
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
        for (id, peer) in &mut self.peers {
            let asked = std::mem::take(&mut peer.requests).asked;
            self.asking
                .promises
                .extend(asked.iter().choose(&mut rand::rng()).map(|key| (now + FOLLOW_UP, *id, *key)));
        }
        self.asking.times = HashMap::new();
    }

    /// Tells some subscribers outside each mesh of the last heartbeats' messages. All topics of a peer share RPCs, as the Go node
    /// reads only 32 of them in a heartbeat.
    pub(super) fn announce(&mut self) {
        let mut topics: Vec<_> = self.cache.recent().into_iter().collect();
        topics.shuffle(&mut rand::rng());
        let mut rpcs = HashMap::<PeerId, Vec<Control>>::new();
        for (topic, ids) in topics {
            let others = self.outside_mesh(topic, |_, peer| peer.score >= GOSSIP);
            if others.is_empty() {
                continue;
            }
            let newest: &[Id] = ids.get(..MAX_IDS).unwrap_or(&ids);
            let control = Control::ihave(self.names.name(topic), newest);
            for id in others.choose_multiple(&mut rand::rng(), LAZY.max(others.len() / 4)) {
                let rpcs = rpcs.entry(*id).or_default();
                match rpcs.last_mut() {
                    Some(last) if last.len() + control.len() <= RPC_BYTES => last.append(&control),
                    Some(_) | None => rpcs.push(control.clone()),
                }
            }
        }
        for (id, rpcs) in rpcs {
            if let Some(peer) = self.peers.get_mut(&id) {
                for rpc in rpcs.iter().take(MAX_RPCS) {
                    peer.outbox.hint(&rpc.frame());
                }
            }
        }
    }
}
