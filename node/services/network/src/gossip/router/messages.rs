//! Receives, relays and publishes messages, and applies verdicts.
//!
//! **Author and signature.** ssv 2.5 penalises whoever forwards a message with a signature. So do we,
//! before it counts as seen. It accepts any author or none, but before Glamsterdam gives all messages
//! without a valid author the same ID. If we added an author, the message would be new to it, and rejected as
//! its forwarder's duplicate one hop later. So until then we process it, but relay only a copy that has an
//! author.
//!
//! **Pace.** A peer that has sent us a message, or an IDONTWANT, needs no copy. So relaying is delayed as
//! long as the message's [`Urgency`] allows.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use libp2p::PeerId;
use rand::seq::SliceRandom;

use super::Router;
use crate::drops::DropReason;
use crate::event::{InboundMessage, NetworkEvent, Receipt, Urgency, Verdict};
use crate::gossip::cache::Authorship;
use crate::gossip::message_id::{Author, Id, Key, KnownAs, Version};
use crate::gossip::outbox::Lane;
use crate::gossip::params::{IDONTWANT_FROM, MAX_PUBLISH_BYTES, MESH_TARGET};
use crate::gossip::score::PUBLISH;
use crate::gossip::wire::{Control, Frame, Message};
use crate::handle::PublishError;
use crate::topic::Topic;
use crate::traffic::count;

/// How long messages of [`Urgency::Medium`] and [`Urgency::Low`] wait.
pub(super) const HOLDS: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(500)];
/// Extra delay allowed per hold, to batch messages into one write.
const SLACKS: [Duration; 2] = [Duration::from_millis(10), Duration::from_millis(50)];
/// A message of this size takes long enough to send that its IDONTWANT is worth a write of its own.
const LARGE: usize = 16 * 1024;
/// Max forwarders noted per message: twice the largest mesh.
const MAX_FORWARDERS: usize = 24;

/// Accepted messages that wait to be relayed, by due time, for each of [`HOLDS`]. All are in the cache, which
/// bounds them.
pub(super) type Held = [BTreeMap<Instant, Vec<Key>>; 2];

/// Returns a message's author, its frame for relaying, and the data in it. An author proves nothing, so one
/// that only Go accepts is replaced by the forwarder.
fn reframe(message: &Message<'_>, from: &PeerId) -> (Option<PeerId>, (Frame, Bytes)) {
    match Author::read(message.author) {
        Author::Peer(author) => (Some(author), message.frame()),
        Author::GoOnly => (Some(*from), Message { author: &from.to_bytes(), ..*message }.frame()),
        Author::Nameless => (None, Message { author: &[], ..*message }.frame()),
    }
}

impl Router {
    pub(super) fn on_message(&mut self, from: &PeerId, message: &Message<'_>, now: Instant) {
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
            if !entry.forwarders.is_empty()
                && entry.forwarders.len() < MAX_FORWARDERS
                && !entry.forwarders.contains(from)
            {
                entry.forwarders.push(*from);
            }
            if entry.naming != Authorship::Named
                && let (Some(author), (frame, _)) = reframe(message, from)
                && let Some(Authorship::Withheld(urgency)) = self.cache.set_author(key, author, frame)
            {
                self.relay(key, message.data.len(), urgency, now, now);
            }
        } else if !self.seen.contains(key) {
            self.deliver(from, topic, key, message, now);
        } else if self.seen.is_rejected(key) {
            let mut ids = self.ids.of(self.names.name(topic), message.data).iter();
            let peer = self.peers.get(from);
            if !peer.is_some_and(|peer| ids.any(|id| peer.requests.was_asked(id.key_for(topic)))) {
                self.penalise(from, topic, now);
            }
        }
    }

    /// Whether some peers may give a message without an author another ID than we do.
    fn needs_author(&self) -> bool {
        !self.ids.is_agreed(Version::V2)
    }

    /// Remembers a new message by its data and by its IDs.
    fn note_seen(&mut self, key: Key, topic: Topic, known_as: KnownAs) {
        self.seen.insert(key);
        known_as.iter().for_each(|id| self.seen.insert(id.key_for(topic)));
    }

    /// Queues a new message for validation. Without room it does not count as seen, so a copy can follow.
    fn deliver(&mut self, from: &PeerId, topic: Topic, key: Key, message: &Message<'_>, now: Instant) {
        count(&mut self.messages_in);
        let size = message.data.len();
        let has_room = size <= MAX_PUBLISH_BYTES && self.cache.has_room(size);
        let Some(place) = self.events.try_reserve().ok().filter(|_| has_room) else {
            self.asking.forgive_all();
            return self.drops.count(DropReason::EventQueueFull);
        };
        let (author, (frame, data)) = reframe(message, from);
        if author.is_none() && self.needs_author() {
            self.drops.count(DropReason::AuthorMissing);
        }
        let known_as = self.ids.of(self.names.name(topic), message.data);
        let receipt = Receipt { known_as, key, size, from: *from, topic, arrived: now };
        self.cache.insert(key, known_as.id, topic, frame, Some((author, *from)));
        let received_at = common::time::now();
        place.send(NetworkEvent::Message(InboundMessage {
            receipt,
            topic,
            data,
            from: *from,
            author: author.unwrap_or(*from),
            received_at,
        }));
        self.note_seen(key, topic, known_as);
    }

    /// Forgets a message dropped for lack of room, so that we can fetch another copy.
    pub(crate) fn turn_away(&mut self, receipt: &Receipt) {
        if self.cache.remove(receipt.key).is_some() {
            self.seen.remove(receipt.key);
            receipt.known_as.iter().for_each(|id| self.seen.remove(id.key_for(receipt.topic)));
            self.asking.forgive_all();
        }
    }

    /// Sends the mesh an IDONTWANT for a large message. It must be valid: before Glamsterdam an ID names no
    /// topic and can be forged, so an attacker could otherwise make us decline an honest message.
    fn send_idontwant(&mut self, key: Key) {
        let Some(entry) = self.cache.get_mut(key) else { return };
        let frame = Control::idontwant(entry.id).frame();
        let mesh = self.meshes.get(&entry.topic).into_iter().flat_map(|mesh| &mesh.peers);
        for other in mesh.filter(|peer| !entry.forwarders.contains(peer)) {
            if let Some(peer) = self.peers.get_mut(other).filter(|peer| peer.takes_idontwant)
                && peer.outbox.queue_hint(&frame)
                && entry.frame.len() >= LARGE
            {
                peer.outbox.wake();
            }
        }
    }

    /// Penalises a peer for an invalid message, even if it has since disconnected.
    fn penalise(&mut self, id: &PeerId, topic: Topic, now: Instant) {
        if let Some(peer) = self.peers.get_mut(id) {
            peer.conduct.delivered_invalid(topic);
            peer.rescore(now);
        } else {
            self.departed.get_or_insert_mut(*id, Default::default).delivered_invalid(topic);
        }
    }

    /// Applies a verdict. `urgency` matters only for an acceptance.
    pub(crate) fn apply_verdict(
        &mut self,
        receipt: &Receipt,
        verdict: Verdict,
        urgency: Urgency,
        now: Instant,
    ) {
        let Receipt { known_as, key, from, topic, .. } = *receipt;
        let needs_author = self.needs_author();
        let Some(entry) = self.cache.get_mut(key).filter(|entry| !entry.is_accepted()) else {
            return self.drops.count(DropReason::VerdictTooLate);
        };
        match verdict {
            Verdict::Accept => {
                self.admission.note_accepted();
                if let Some((peer, mesh)) = self.peers.get_mut(&from).zip(self.meshes.get(&topic)) {
                    peer.conduct.delivered_first(topic, mesh.first_deliveries_cap);
                }
                if entry.naming == Authorship::Named || !needs_author {
                    return self.relay(key, receipt.size, urgency, receipt.arrived, now);
                }
                entry.naming = Authorship::Withheld(urgency);
            }
            Verdict::Ignore => drop(self.cache.remove(key)),
            Verdict::Reject(_) => {
                self.seen.reject(key);
                for peer in self.cache.remove(key).into_iter().flat_map(|entry| entry.forwarders) {
                    self.penalise(&peer, topic, now);
                }
            }
        }
        // It may have been a forgery with the id of a message that is still to come.
        for id in known_as.iter().filter(|id| id.version() == Version::V1) {
            self.seen.reject(id.key_for(topic));
        }
    }

    /// Relays a valid message, now or after its hold, and announces it.
    fn relay(&mut self, key: Key, size: usize, urgency: Urgency, arrived: Instant, now: Instant) {
        self.cache.accept(key);
        if size >= IDONTWANT_FROM {
            self.send_idontwant(key);
        }
        match urgency {
            Urgency::Now | Urgency::High => self.forward(key, now),
            Urgency::Medium => self.held[0].entry(now + HOLDS[0]).or_default().push(key),
            // These come in bursts and queue for validation. Copies arrive during that wait too, so it
            // counts.
            Urgency::Low => self.held[1].entry(arrived + HOLDS[1]).or_default().push(key),
        }
    }

    /// When [`Self::release`] is due; none if nothing is held.
    pub(crate) fn next_release(&self) -> Option<Instant> {
        self.held.iter().zip(SLACKS).filter_map(|(held, slack)| Some(*held.keys().next()? + slack)).min()
    }

    /// Relays the held messages that are due.
    pub(crate) fn release(&mut self, now: Instant) {
        for class in 0..HOLDS.len() {
            while let Some(due) = self.held[class].first_entry().filter(|first| *first.key() <= now) {
                due.remove().into_iter().for_each(|key| self.forward(key, now));
            }
        }
    }

    /// Sends a message to the mesh peers that did not send it. Not to its author: ssv 2.5 penalises that.
    fn forward(&mut self, key: Key, now: Instant) {
        let Some(entry) = self.cache.get_mut(key) else { return };
        let forwarders = std::mem::take(&mut entry.forwarders);
        let mesh = self.meshes.get(&entry.topic).into_iter().flat_map(|mesh| &mesh.peers);
        for id in mesh.filter(|id| !forwarders.contains(id) && Some(**id) != entry.author) {
            if let Some(peer) = self.peers.get_mut(id) {
                peer.outbox.send(Lane::Relayed, entry.id, &entry.frame, now);
            }
        }
    }

    /// Flushes all our own queued messages.
    pub(crate) fn flush(&self) {
        self.peers.values().for_each(|peer| peer.outbox.flush());
    }

    /// Lets a message be published again.
    pub(crate) fn forget(&mut self, topic: Topic, data: &[u8]) {
        self.seen.remove(self.keys.of(topic, data));
    }

    /// Queues our message for the mesh, topped up with other subscribers if the mesh is small. It is sent by
    /// the next [`Self::flush`] at latest.
    pub(crate) fn publish(&mut self, topic: Topic, data: &[u8], now: Instant) -> Result<Id, PublishError> {
        let name = self.names.wire(topic).ok_or(PublishError::UnknownTopic)?;
        let key = self.keys.of(topic, data);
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
        let known_as = self.ids.of(name, data);
        let id = known_as.id;
        let mut is_sent = false;
        for recipient in &recipients {
            is_sent |= self
                .peers
                .get_mut(recipient)
                .is_some_and(|peer| peer.outbox.enqueue(Lane::Own, id, &frame, now));
        }
        if !is_sent {
            return Err(PublishError::PeersBusy);
        }
        self.note_seen(key, topic, known_as);
        self.cache.insert(key, id, topic, frame, None);
        self.cache.accept(key);
        count(&mut self.messages_out);
        Ok(id)
    }
}
