//! The messages seen in the last 385 s. Each has two keys of about 25 bytes: for its data and for its ID.
//! Around Glamsterdam it has a third, for its other ID.
//!
//! **Bound**: [`MAX_SEEN`]; beyond it the oldest keys are evicted early. A late duplicate is then validated
//! again.

use std::collections::{HashSet, VecDeque};

use super::message_id::Key;
use super::params::SEEN_HEARTBEATS;

/// Max keys: three times what all of mainnet produces in 385 s.
const MAX_SEEN: usize = 1 << 22;
/// Sharded, since rehashing one large table would stall gossip for milliseconds.
const SHARDS: usize = 256;

pub(super) struct Seen {
    shards: Box<[HashSet<Key>; SHARDS]>,
    rejected: HashSet<Key>,
    /// Keys of past heartbeats, the oldest first.
    past: VecDeque<Box<[Key]>>,
    present: Vec<Key>,
    count: usize,
    most: usize,
}

fn shard(key: Key) -> usize {
    key.0.to_le_bytes()[0].into()
}

impl Seen {
    pub(super) fn new() -> Self {
        Self {
            shards: Box::new(std::array::from_fn(|_| HashSet::new())),
            rejected: HashSet::new(),
            past: VecDeque::new(),
            present: Vec::new(),
            count: 0,
            most: MAX_SEEN,
        }
    }

    pub(super) fn contains(&self, key: Key) -> bool {
        self.shards[shard(key)].contains(&key)
    }

    pub(super) fn insert(&mut self, key: Key) {
        if self.shards[shard(key)].insert(key) {
            self.present.push(key);
            self.count += 1;
        }
    }

    pub(super) fn remove(&mut self, key: Key) {
        self.shards[shard(key)].remove(&key);
    }

    /// Marks a seen message as invalid; or, given an ID's key, notes that its message was not relayed.
    pub(super) fn reject(&mut self, key: Key) {
        if self.contains(key) {
            self.rejected.insert(key);
        }
    }

    pub(super) fn is_rejected(&self, key: Key) -> bool {
        self.rejected.contains(&key)
    }

    pub(super) fn heartbeat(&mut self) {
        self.past.push_back(std::mem::take(&mut self.present).into());
        while (self.past.len() > SEEN_HEARTBEATS || self.count > self.most)
            && let Some(oldest) = self.past.pop_front()
        {
            self.count -= oldest.len();
            for key in oldest {
                self.shards[shard(key)].remove(&key);
                self.rejected.remove(&key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_remembered_for_550_heartbeats_with_its_rejection() {
        let mut seen = Seen::new();
        seen.insert(Key(1));
        seen.reject(Key(1));
        seen.reject(Key(2));
        (0..550).for_each(|_| seen.heartbeat());
        assert!(seen.contains(Key(1)) && seen.is_rejected(Key(1)) && !seen.is_rejected(Key(2)));
        seen.heartbeat();
        assert!(!seen.contains(Key(1)) && !seen.is_rejected(Key(1)));
        assert_eq!(seen.count, 0);
    }

    #[test]
    fn the_oldest_leave_at_the_bound() {
        let mut seen = Seen { most: 4, ..Seen::new() };
        for beat in 0..3 {
            seen.insert(Key(2 * beat));
            seen.insert(Key(2 * beat + 1));
            seen.heartbeat();
        }
        assert_eq!([0, 1, 2, 5].map(|key| seen.contains(Key(key))), [false, false, true, true]);
    }
}
