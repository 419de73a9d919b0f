//! Messages: taking them in, the verdict, relaying, publishing.
//!
//! **Author and signature.** The Go node penalises whoever forwards a message with a signature. So do we, before it counts as seen.
//! It takes any author or none, but knows all messages without a readable one by one and the same id. With an author of our making such a
//! message would be new to it, and rejected as its forwarder's duplicate one hop later. So we use it, and relay only a copy that has an author.
//!
//! **Pace.** A peer that has sent us a message, or declined it, needs no copy. So what we only relay waits for as long as its [`Urgency`] allows.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use libp2p::PeerId;
use rand::seq::SliceRandom;

use super::Router;
use crate::drops::DropReason;
use crate::event::{InboundMessage, NetworkEvent, Receipt, Urgency, Verdict};
use crate::gossip::cache::Naming;
use crate::gossip::message_id::{Author, Id, Key};
use crate::gossip::outbox::Lane;
use crate::gossip::params::{IDONTWANT_FROM, MAX_PUBLISH_BYTES, MESH_TARGET};
use crate::gossip::score::PUBLISH;
use crate::gossip::wire::{Control, Frame, Message};
use crate::handle::PublishError;
use crate::topic::Topic;
use crate::traffic::count;

/// How long messages of [`Urgency::Medium`] and [`Urgency::Low`] wait.
pub(super) const HOLDS: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(500)];
/// How much longer each may wait, so that several leave in one write.
const SLACKS: [Duration; 2] = [Duration::from_millis(10), Duration::from_millis(50)];
/// A message of this size takes long enough to send that its IDONTWANT is worth a write of its own.
const LARGE: usize = 16 * 1024;
/// Peers that are noted for one message: twice the largest mesh.
const MAX_BROUGHT: usize = 24;

/// Accepted messages that are held, for each of [`HOLDS`], by the time when they may leave. Each is in the cache, so they are as bounded.
pub(super) type Held = [BTreeMap<Instant, Vec<Key>>; 2];

/// A message's author, its frame as it is relayed, and the data within that. An author proves nothing, so one that Go reads and
/// libp2p would penalise is replaced by the forwarder.
fn framed(message: &Message<'_>, from: &PeerId) -> (Option<PeerId>, (Frame, Bytes)) {
    match Author::read(message.author) {
        Author::Peer(author) => (Some(author), message.frame()),
        Author::GoOnly => (Some(*from), Message { author: &from.to_bytes(), ..*message }.frame()),
        Author::Nameless => (None, Message { author: &[], ..*message }.frame()),
    }
}

impl Router {
    pub(super) fn message(&mut self, from: &PeerId, message: &Message<'_>, now: Instant) {
        let Some(topic) = self.names.topic(message.topic).filter(|topic| self.meshes.contains_key(topic))
        else {
            return self.drops.count(DropReason::TopicNotJoined);
        };
        if !self.admission.admits(from, self.meshes.len(), now) {
            return self.drops.count(DropReason::MessageRate);
        }
        if message.signature.is_some() {
            self.penalise(from, topic, now);
            return self.drops.count(DropReason::SignaturePresent);
        }
        let key = self.keys.of(topic, message.data);
        if let Some(entry) = self.cache.get_mut(key) {
            if !entry.brought.is_empty() && entry.brought.len() < MAX_BROUGHT && !entry.brought.contains(from)
            {
                entry.brought.push(*from);
            }
            if entry.naming != Naming::Named
                && let (Some(author), (frame, _)) = framed(message, from)
                && let Some(Naming::Withheld(urgency)) = self.cache.name(key, author, frame)
            {
                self.pass_on(key, message.data.len(), urgency, now, now);
            }
        } else if !self.seen.contains(key) {
            self.hand_up(from, topic, key, message, now);
        } else if self.seen.is_rejected(key) {
            let id = Id::of(message.data).on(topic);
            if !self.peers.get(from).is_some_and(|peer| peer.requests.was_asked(id)) {
                self.penalise(from, topic, now);
            }
        }
    }

    /// Takes in a new message. One that finds no room does not count as seen, so another copy can still come.
    fn hand_up(&mut self, from: &PeerId, topic: Topic, key: Key, message: &Message<'_>, now: Instant) {
        count(&mut self.messages_in);
        let size = message.data.len();
        let has_room = size <= MAX_PUBLISH_BYTES && self.cache.has_room(size);
        let Some(place) = self.events.try_reserve().ok().filter(|_| has_room) else {
            self.asking.forgive_all();
            return self.drops.count(DropReason::EventQueueFull);
        };
        let (author, (frame, data)) = framed(message, from);
        if author.is_none() {
            self.drops.count(DropReason::AuthorMissing);
        }
        let id = Id::of(message.data);
        let receipt = Receipt { id: id.to_bytes(), key, size, from: *from, topic, arrived: now };
        self.seen.insert(key);
        self.seen.insert(id.on(topic));
        self.cache.insert(key, id, topic, frame, Some((author, *from)));
        let received_at = common::time::now();
        place.send(NetworkEvent::Message(InboundMessage {
            receipt,
            topic,
            data,
            from: *from,
            author: author.unwrap_or(*from),
            received_at,
        }));
    }

    /// A message was not judged, for lack of room: another copy is taken, and asked for.
    pub(crate) fn turn_away(&mut self, receipt: &Receipt) {
        if let Some(entry) = self.cache.remove(receipt.key) {
            self.seen.remove(receipt.key);
            self.seen.remove(entry.id.on(entry.topic));
            self.asking.forgive_all();
        }
    }

    /// Tells the mesh that we need no copy of a large message. It must be valid: an id names no topic and can be forged, so
    /// a stranger could otherwise have us decline an honest message.
    fn decline_copies(&mut self, key: Key) {
        let Some(entry) = self.cache.get_mut(key) else { return };
        let frame = Control::idontwant(entry.id).frame();
        let mesh = self.meshes.get(&entry.topic).into_iter().flat_map(|mesh| &mesh.peers);
        for other in mesh.filter(|peer| !entry.brought.contains(peer)) {
            if let Some(peer) = self.peers.get_mut(other).filter(|peer| peer.takes_idontwant)
                && peer.outbox.hint(&frame)
                && entry.frame.len() >= LARGE
            {
                peer.outbox.wake();
            }
        }
    }

    /// A peer brought an invalid message. It pays for that even if it has left since.
    fn penalise(&mut self, id: &PeerId, topic: Topic, now: Instant) {
        if let Some(peer) = self.peers.get_mut(id) {
            peer.conduct.delivered_invalid(topic);
            peer.rescore(now);
        } else {
            self.departed.get_or_insert_mut(*id, Default::default).delivered_invalid(topic);
        }
    }

    /// Acts on a verdict; `urgency` is that of an accepted message.
    pub(crate) fn judged(&mut self, receipt: &Receipt, verdict: Verdict, urgency: Urgency, now: Instant) {
        let Receipt { key, from, topic, .. } = *receipt;
        let Some(entry) = self.cache.get_mut(key).filter(|entry| !entry.is_accepted()) else {
            return self.drops.count(DropReason::VerdictTooLate);
        };
        let (id, is_named) = (entry.id, entry.naming == Naming::Named);
        match verdict {
            Verdict::Accept => {
                self.admission.note_accepted();
                if let Some((peer, mesh)) = self.peers.get_mut(&from).zip(self.meshes.get(&topic)) {
                    peer.conduct.delivered_first(topic, mesh.first_deliveries_cap);
                }
                if is_named {
                    return self.pass_on(key, receipt.size, urgency, receipt.arrived, now);
                }
                entry.naming = Naming::Withheld(urgency);
            }
            Verdict::Ignore => drop(self.cache.remove(key)),
            Verdict::Reject(_) => {
                self.seen.reject(key);
                for peer in self.cache.remove(key).into_iter().flat_map(|entry| entry.brought) {
                    self.penalise(&peer, topic, now);
                }
            }
        }
        // It may have been a forgery with the id of a message that is still to come.
        self.seen.reject(id.on(topic));
    }

    /// Relays a valid message, now or after its hold, and has it announced.
    fn pass_on(&mut self, key: Key, size: usize, urgency: Urgency, arrived: Instant, now: Instant) {
        self.cache.accept(key);
        if size >= IDONTWANT_FROM {
            self.decline_copies(key);
        }
        match urgency {
            Urgency::Now | Urgency::High => self.forward(key, now),
            Urgency::Medium => self.held[0].entry(now + HOLDS[0]).or_default().push(key),
            // These come in bursts and queue for validation. Copies arrive during that wait too, so it counts.
            Urgency::Low => self.held[1].entry(arrived + HOLDS[1]).or_default().push(key),
        }
    }

    /// When [`Self::release`] is due; none if nothing is held.
    pub(crate) fn next_release(&self) -> Option<Instant> {
        self.held.iter().zip(SLACKS).filter_map(|(held, slack)| Some(*held.keys().next()? + slack)).min()
    }

    /// Passes on what has been held long enough.
    pub(crate) fn release(&mut self, now: Instant) {
        for class in 0..HOLDS.len() {
            while let Some(due) = self.held[class].first_entry().filter(|first| *first.key() <= now) {
                due.remove().into_iter().for_each(|key| self.forward(key, now));
            }
        }
    }

    /// Sends a message to the mesh peers that have not brought it. Not to its author: the Go node penalises that.
    fn forward(&mut self, key: Key, now: Instant) {
        let Some(entry) = self.cache.get_mut(key) else { return };
        let brought = std::mem::take(&mut entry.brought);
        let mesh = self.meshes.get(&entry.topic).into_iter().flat_map(|mesh| &mesh.peers);
        for id in mesh.filter(|id| !brought.contains(id) && Some(**id) != entry.author) {
            if let Some(peer) = self.peers.get_mut(id) {
                peer.outbox.send(Lane::Relayed, entry.id, &entry.frame, now);
            }
        }
    }

    /// Has all own messages written that wait.
    pub(crate) fn flush(&self) {
        self.peers.values().for_each(|peer| peer.outbox.flush());
    }

    /// Queues an own message for the mesh, filled up with other subscribers while it is thin. It leaves at the next [`Self::flush`] at the latest.
    pub(crate) fn publish(
        &mut self,
        topic: Topic,
        data: &[u8],
        now: Instant,
    ) -> Result<[u8; 12], PublishError> {
        let name = self.names.wire(topic).ok_or(PublishError::UnknownTopic)?;
        let (id, key) = (Id::of(data), self.keys.of(topic, data));
        if self.seen.contains(key) {
            return Err(PublishError::Duplicate);
        }
        let mut recipients = self.meshes.get(&topic).map(|mesh| mesh.peers.clone()).unwrap_or_default();
        if recipients.len() < MESH_TARGET.into() {
            let mut others = self.outside_mesh(topic, |_, peer| peer.score >= PUBLISH);
            others.shuffle(&mut rand::rng());
            recipients.extend(others.into_iter().take(usize::from(MESH_TARGET) - recipients.len()));
        }
        for id in &self.trusted {
            let is_there =
                self.peers.get(id).is_some_and(|peer| peer.topics.contains(&topic) && peer.score >= PUBLISH);
            if is_there && !recipients.contains(id) {
                recipients.push(*id);
            }
        }
        if recipients.is_empty() {
            return Err(PublishError::NoPeers);
        }
        self.sequence = self.sequence.wrapping_add(1);
        let (author, sequence) = (&self.own_id, &self.sequence.to_be_bytes());
        let (frame, _) = Message { author, data, sequence, topic: name.as_bytes(), signature: None }.frame();
        let mut is_sent = false;
        for recipient in &recipients {
            is_sent |=
                self.peers.get_mut(recipient).is_some_and(|peer| peer.outbox.put(Lane::Own, id, &frame, now));
        }
        if !is_sent {
            return Err(PublishError::PeersBusy);
        }
        self.seen.insert(key);
        self.seen.insert(id.on(topic));
        self.cache.insert(key, id, topic, frame, None);
        self.cache.accept(key);
        count(&mut self.messages_out);
        Ok(id.to_bytes())
    }
}
