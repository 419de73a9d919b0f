//! Caches messages that await their verdict, and accepted ones that peers may still request.
//!
//! **Bound**: six heartbeats for either, and [`MAX_BYTES`] in all.

use std::collections::{BTreeMap, HashMap, VecDeque};

use libp2p::PeerId;

use super::FastMap;
use super::message_id::{Id, Key};
use super::params::{HISTORY_GOSSIP, HISTORY_LENGTH};
use super::wire::Frame;
use crate::event::Urgency;
use crate::topic::Topic;

/// Cache size: 20 slots of mainnet gossip.
const MAX_BYTES: usize = 256 * 1024 * 1024;
/// Bytes per entry beside its frame.
const OVERHEAD: usize = 512;
/// A message is cached only if this many of its size would fit, so large ones cannot crowd out normal ones.
const HEADROOM: usize = 16;
/// Peers that usually send us a message before it is relayed.
const USUAL_COPIES: usize = 4;

/// Whether a message has an author, to relay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Authorship {
    Named,
    /// No copy has had an author yet.
    Nameless,
    /// Accepted, but held until a copy has an author.
    Withheld(Urgency),
}

pub(super) struct Entry {
    pub id: Id,
    pub topic: Topic,
    pub frame: Frame,
    /// Claimed author; `None` for our own messages.
    pub author: Option<PeerId>,
    pub naming: Authorship,
    /// Peers that sent it to us, until it is relayed.
    pub forwarders: Vec<PeerId>,
    /// Peers that got it on request, once per transmission.
    pub answered: Vec<PeerId>,
    is_accepted: bool,
}

impl Entry {
    pub(super) const fn is_accepted(&self) -> bool {
        self.is_accepted
    }
}

/// The messages of one heartbeat.
#[derive(Default)]
struct Window {
    came: Vec<Key>,
    accepted: Vec<(Topic, Id, Key)>,
}

#[derive(Default)]
pub(super) struct Cache {
    entries: FastMap<Key, Entry>,
    /// For IWANTs (no topic).
    accepted: HashMap<Id, Key>,
    present: Window,
    /// The newest first.
    past: VecDeque<Window>,
    bytes: usize,
}

impl Cache {
    pub(super) const fn has_room(&self, bytes: usize) -> bool {
        self.bytes + HEADROOM * (bytes + OVERHEAD) <= MAX_BYTES
    }

    /// Caches a message until its verdict. `came` is a received message's author, if any, and forwarder.
    pub(super) fn insert(
        &mut self,
        key: Key,
        id: Id,
        topic: Topic,
        frame: Frame,
        came: Option<(Option<PeerId>, PeerId)>,
    ) {
        let (author, from) = came.unzip();
        let naming = if author == Some(None) { Authorship::Nameless } else { Authorship::Named };
        let author = author.flatten();
        let mut forwarders = Vec::with_capacity(USUAL_COPIES);
        forwarders.extend(from);
        self.remove(key);
        self.bytes += frame.len() + OVERHEAD;
        self.entries.insert(
            key,
            Entry { id, topic, frame, author, naming, forwarders, answered: Vec::new(), is_accepted: false },
        );
        self.present.came.push(key);
    }

    pub(super) fn get_mut(&mut self, key: Key) -> Option<&mut Entry> {
        self.entries.get_mut(&key)
    }

    /// Replaces an authorless copy with this one; returns the previous state.
    pub(super) fn set_author(&mut self, key: Key, author: PeerId, frame: Frame) -> Option<Authorship> {
        let entry = self.entries.get_mut(&key)?;
        self.bytes = self.bytes - entry.frame.len() + frame.len();
        (entry.author, entry.frame) = (Some(author), frame);
        Some(std::mem::replace(&mut entry.naming, Authorship::Named))
    }

    /// An accepted message.
    pub(super) fn by_id(&mut self, id: Id) -> Option<&mut Entry> {
        self.entries.get_mut(self.accepted.get(&id)?).filter(|entry| entry.is_accepted)
    }

    /// Accepts; `false` if evicted.
    pub(super) fn accept(&mut self, key: Key) -> bool {
        let Some(entry) = self.entries.get_mut(&key) else { return false };
        entry.is_accepted = true;
        self.accepted.insert(entry.id, key);
        self.present.accepted.push((entry.topic, entry.id, key));
        true
    }

    pub(super) fn remove(&mut self, key: Key) -> Option<Entry> {
        let entry = self.entries.remove(&key)?;
        self.bytes -= entry.frame.len() + OVERHEAD;
        Some(entry)
    }

    /// The messages to announce, the newest first.
    pub(super) fn recent(&self) -> BTreeMap<Topic, Vec<Id>> {
        let mut recent = BTreeMap::<_, Vec<_>>::new();
        for window in std::iter::once(&self.present).chain(&self.past).take(HISTORY_GOSSIP) {
            window
                .accepted
                .iter()
                .rev()
                .for_each(|(topic, id, _)| recent.entry(*topic).or_default().push(*id));
        }
        recent
    }

    pub(super) fn heartbeat(&mut self) {
        self.past.push_front(std::mem::take(&mut self.present));
        for oldest in self.past.split_off(self.past.len().min(HISTORY_LENGTH - 1)) {
            for key in oldest.came {
                if self.entries.get(&key).is_some_and(|entry| !entry.is_accepted) {
                    self.remove(key);
                }
            }
            for (_, id, key) in oldest.accepted {
                self.accepted.remove(&id);
                self.remove(key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gossip::params::MAX_MESSAGE_BYTES;
    use types::{SsvFork, SubnetId};

    fn topic() -> Topic {
        Topic { fork: SsvFork::Alan, subnet: SubnetId::new(1).unwrap() }
    }

    #[test]
    fn a_message_stays_six_heartbeats_for_its_verdict_and_six_more_after_it() {
        let (mut cache, [late, judged]) = (Cache::default(), [Id::v1(b"a"), Id::v1(b"b")]);
        [late, judged]
            .iter()
            .for_each(|id| cache.insert(id.key_for(topic()), *id, topic(), Frame::new(), None));
        (0..5).for_each(|_| cache.heartbeat());
        assert!(cache.by_id(judged).is_none() && cache.accept(judged.key_for(topic())));
        cache.heartbeat();
        assert!(!cache.accept(late.key_for(topic())));
        for beat in 1..=6 {
            assert_eq!(
                (!cache.recent().is_empty(), cache.by_id(judged).is_some()),
                (beat < 4, beat < 6),
                "{beat}"
            );
            cache.heartbeat();
        }
        assert_eq!((cache.bytes, cache.entries.len(), cache.accepted.len()), (0, 0, 0));
    }

    #[test]
    fn large_messages_leave_room_for_small_ones() {
        let (mut cache, large) = (Cache::default(), Frame::from(vec![0; MAX_MESSAGE_BYTES]));
        let mut number = 0_u8;
        while cache.has_room(large.len()) {
            cache.insert(Key(number.into()), Id::v1(&[number]), topic(), large.clone(), None);
            number += 1;
        }
        assert!(number > 8 && cache.bytes < MAX_BYTES / 2 && cache.has_room(1 << 20));
    }
}
