//! A queue that serves peers round-robin and, within each peer's messages, duties round-robin.
//!
//! A flood from one peer therefore delays another peer's message by one message. A flood for one of our
//! committees delays the other committees' messages by one message per peer. The duty is read from the
//! message's unverified bytes: a peer that forges it only changes the order of its own messages, and which of
//! them are dropped.
//!
//! **Bound**: a message weighs its length plus [`QueueLimits::base`]. The total weight is at most
//! [`QueueLimits::total`], and one peer's at most [`QueueLimits::per_peer`]. At a limit, the newest message
//! of the heaviest duty is dropped, from the peer that exceeds its limit or else from the heaviest peer. So a
//! flood loses its own messages.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::hash::Hash;

/// A validation queue counts as short below about this many messages. Threads that validate relayed messages
/// yield the CPU while their queue is short.
const SHORT_QUEUE_MESSAGES: usize = 16;

/// Capacity limits of a [`FairQueue`], in bytes. Each message counts as its length plus a fixed overhead.
#[derive(Debug, Clone, Copy)]
pub struct QueueLimits {
    /// Maximum size of all queued messages, in bytes including overhead.
    pub total: usize,
    /// Maximum size of one peer's queued messages, in bytes including overhead.
    pub per_peer: usize,
    /// Overhead in bytes that is added to each message's length, so that the number of small messages is
    /// limited too.
    pub base: usize,
}

/// Limits of a validation queue for our own duties: about 2,000 typical messages, 1,000 per peer. The largest
/// gossip message still fits.
pub const BOUNDS: QueueLimits =
    QueueLimits { total: 32 * 1024 * 1024, per_peer: 16 * 1024 * 1024, base: 16 * 1024 };

/// Size limits of a validation queue for messages that we only relay: about 60,000 messages, and 15,000 per
/// peer. Such messages come in bursts, so the queue can hold all selection proofs of a mainnet slot four
/// times over.
pub const RELAY_BOUNDS: QueueLimits =
    QueueLimits { total: 64 * 1024 * 1024, per_peer: 16 * 1024 * 1024, base: 512 };

/// The queue limit that caused a message to be dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExceededLimit {
    /// The limit on the queued messages of one peer.
    Peer,
    /// The limit on the queued messages of all peers together.
    All,
}

/// A set of queues, one per key, that are served in round-robin order.
struct RoundRobinQueues<K, L> {
    lanes: HashMap<K, L>,
    order: VecDeque<K>,
}

impl<K: Eq + Hash + Clone, L: Default> RoundRobinQueues<K, L> {
    fn new() -> Self {
        Self { lanes: HashMap::new(), order: VecDeque::new() }
    }

    /// Returns the queue of `key`. If there is none, creates one at the end of the round-robin order.
    fn queue_for(&mut self, key: &K) -> &mut L {
        self.lanes.entry(key.clone()).or_insert_with(|| {
            self.order.push_back(key.clone());
            L::default()
        })
    }

    /// Takes an item from the next queue in round-robin order. `take` returns the item and whether the queue
    /// is now empty. An empty queue is removed, and any other moves to the end of the order.
    fn take_next<T>(&mut self, take: impl FnOnce(&mut L) -> (Option<T>, bool)) -> Option<T> {
        let Entry::Occupied(mut lane) = self.lanes.entry(self.order.pop_front()?) else { return None };
        let (taken, is_empty) = take(lane.get_mut());
        if is_empty {
            lane.remove();
        } else {
            self.order.push_back(lane.key().clone());
        }
        taken
    }

    /// Returns the key of the largest queue, as measured by `weight`. Of equally large queues, picks the one
    /// that would be served last.
    fn largest_queue_key(&self, weight: impl Fn(&L) -> usize) -> Option<K> {
        let lanes = self.order.iter().filter_map(|key| Some((weight(self.lanes.get(key)?), key)));
        lanes.max_by_key(|(weight, _)| *weight).map(|(_, key)| key.clone())
    }

    /// Removes the queue of `key`.
    fn remove(&mut self, key: &K) {
        self.lanes.remove(key);
        self.order.retain(|other| other != key);
    }
}

/// One peer's queued messages for one duty, each with its weight (length plus a fixed overhead).
struct DutyQueue<T> {
    items: VecDeque<(T, usize)>,
    weight: usize,
}

impl<T> Default for DutyQueue<T> {
    fn default() -> Self {
        Self { items: VecDeque::new(), weight: 0 }
    }
}

/// One peer's queued messages, grouped by duty.
struct PeerQueue<D, T> {
    duties: RoundRobinQueues<D, DutyQueue<T>>,
    weight: usize,
}

impl<D: Eq + Hash + Clone, T> Default for PeerQueue<D, T> {
    fn default() -> Self {
        Self { duties: RoundRobinQueues::new(), weight: 0 }
    }
}

impl<D: Eq + Hash + Clone, T> PeerQueue<D, T> {
    /// Removes this peer's next message, taking its duties in turn, and returns it with its weight in bytes.
    fn pop(&mut self) -> Option<(T, usize)> {
        let popped = self.duties.take_next(|lane| {
            let item = lane.items.pop_front();
            lane.weight = lane.weight.saturating_sub(item.as_ref().map_or(0, |(_, weight)| *weight));
            (item, lane.items.is_empty())
        });
        self.weight = self.weight.saturating_sub(popped.as_ref().map_or(0, |(_, weight)| *weight));
        popped
    }

    /// Evicts the newest message of the duty that has the most bytes queued. Returns it with its weight in
    /// bytes.
    fn evict_newest(&mut self) -> Option<(T, usize)> {
        let duty = self.duties.largest_queue_key(|lane| lane.weight)?;
        let lane = self.duties.lanes.get_mut(&duty)?;
        let (item, weight) = lane.items.pop_back()?;
        lane.weight = lane.weight.saturating_sub(weight);
        self.weight = self.weight.saturating_sub(weight);
        if lane.items.is_empty() {
            self.duties.remove(&duty);
        }
        Some((item, weight))
    }
}

/// A bounded queue that serves peers round-robin, and each peer's duties round-robin.
pub struct FairQueue<P, D, T> {
    bounds: QueueLimits,
    peers: RoundRobinQueues<P, PeerQueue<D, T>>,
    weight: usize,
}

impl<P: Eq + Hash + Clone, D: Eq + Hash + Clone, T> FairQueue<P, D, T> {
    /// An empty queue.
    #[must_use]
    pub fn new(bounds: QueueLimits) -> Self {
        Self { bounds, peers: RoundRobinQueues::new(), weight: 0 }
    }

    /// Queues a message of `len` bytes. Returns the messages evicted to make room, which may include this
    /// one.
    pub fn push(&mut self, peer: &P, duty: &D, len: usize, item: T) -> Vec<(T, ExceededLimit)> {
        let weight = len.saturating_add(self.bounds.base);
        let lane = self.peers.queue_for(peer);
        let of_duty = lane.duties.queue_for(duty);
        of_duty.items.push_back((item, weight));
        of_duty.weight = of_duty.weight.saturating_add(weight);
        lane.weight = lane.weight.saturating_add(weight);
        self.weight = self.weight.saturating_add(weight);
        let mut gone = Vec::new();
        while self.peers.lanes.get(peer).is_some_and(|lane| lane.weight > self.bounds.per_peer) {
            let Some(item) = self.evict_newest(peer) else { break };
            gone.push((item, ExceededLimit::Peer));
        }
        while self.weight > self.bounds.total {
            let Some(heaviest) = self.peers.largest_queue_key(|lane| lane.weight) else { break };
            let Some(item) = self.evict_newest(&heaviest) else { break };
            gone.push((item, ExceededLimit::All));
        }
        gone
    }

    /// Removes and returns the next message in round-robin order.
    pub fn pop(&mut self) -> Option<T> {
        let (item, weight) = self.peers.take_next(|lane| (lane.pop(), lane.weight == 0))?;
        self.weight = self.weight.saturating_sub(weight);
        Some(item)
    }

    /// Returns `true` if no message is queued.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.weight == 0
    }

    /// Returns `true` if the queue holds fewer than about `SHORT_QUEUE_MESSAGES` messages.
    #[must_use]
    pub fn has_small_backlog(&self) -> bool {
        self.weight < SHORT_QUEUE_MESSAGES * self.bounds.base
    }

    /// Removes the newest message of the duty for which `peer` has the most bytes queued.
    fn evict_newest(&mut self, peer: &P) -> Option<T> {
        let lane = self.peers.lanes.get_mut(peer)?;
        let (item, weight) = lane.evict_newest()?;
        if lane.weight == 0 {
            self.peers.remove(peer);
        }
        self.weight = self.weight.saturating_sub(weight);
        Some(item)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE: usize = BOUNDS.base;

    type Queue = FairQueue<&'static str, u32, u32>;

    /// Room for so many empty messages.
    fn queue(total: usize, per_peer: usize) -> Queue {
        FairQueue::new(QueueLimits { total: total * BASE, per_peer: per_peer * BASE, base: BASE })
    }

    fn drain(queue: &mut Queue) -> Vec<u32> {
        std::iter::from_fn(|| queue.pop()).collect()
    }

    #[test]
    fn a_flood_of_one_peer_delays_another_by_one_message() {
        let mut queue = queue(100, 50);
        (0..40).for_each(|n| assert!(queue.push(&"flood", &0, 0, n).is_empty()));
        queue.push(&"honest", &0, 0, 100);
        queue.push(&"honest", &0, 0, 101);
        let order = drain(&mut queue);
        assert_eq!(order[..5], [0, 100, 1, 101, 2]);
        assert_eq!(order.len(), 42);
        assert!(queue.is_empty());
    }

    #[test]
    fn fifty_flooding_peers_delay_an_honest_one_by_one_message_each() {
        const PEERS: [&str; 50] = {
            let mut names = [""; 50];
            let text = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWX";
            let mut i = 0;
            while i < 50 {
                names[i] = text.split_at(i).1.split_at(1).0;
                i += 1;
            }
            names
        };
        let mut queue = queue(10_000, 200);
        for n in 0..100 {
            PEERS.iter().for_each(|peer| drop(queue.push(peer, &n, 0, n)));
        }
        queue.push(&"honest", &0, 0, 1_000);
        assert_eq!(drain(&mut queue).iter().position(|item| *item == 1_000), Some(50));
    }

    #[test]
    fn a_flood_about_one_committee_delays_another_by_one_message() {
        let mut queue = queue(100, 50);
        (0..40).for_each(|n| drop(queue.push(&"relay", &7, 0, n)));
        queue.push(&"relay", &8, 0, 100);
        queue.push(&"relay", &8, 0, 101);
        assert_eq!(drain(&mut queue)[..5], [0, 100, 1, 101, 2]);
    }

    #[test]
    fn messages_about_one_duty_keep_their_order() {
        let mut queue = queue(100, 50);
        (0..9).for_each(|n| drop(queue.push(&"peer", &(n % 2), 0, n)));
        let order = drain(&mut queue);
        let of = |rest: u32| order.iter().copied().filter(move |n| n % 2 == rest).collect::<Vec<_>>();
        assert!(of(0).is_sorted() && of(1).is_sorted());
    }

    #[test]
    fn who_is_over_its_share_loses_its_newest_about_the_duty_with_the_most() {
        let mut queue = queue(100, 4);
        queue.push(&"peer", &8, 0, 80);
        (0..3).for_each(|n| assert!(queue.push(&"peer", &7, 0, n).is_empty()));
        // The share is full: the flood about duty 7 pays for what comes, whatever it is about.
        assert_eq!(queue.push(&"peer", &7, 0, 3), [(3, ExceededLimit::Peer)]);
        assert_eq!(queue.push(&"peer", &8, 0, 81), [(2, ExceededLimit::Peer)]);
        assert!(queue.push(&"other", &7, 0, 200).is_empty(), "another peer's share is untouched");
        assert_eq!(drain(&mut queue), [80, 200, 0, 81, 1]);
    }

    #[test]
    fn when_all_is_full_the_peer_with_the_most_pays() {
        let mut queue = queue(6, 5);
        (0..4).for_each(|n| drop(queue.push(&"flood", &7, 0, n)));
        queue.push(&"honest", &7, 0, 100);
        queue.push(&"honest", &8, 0, 101);
        assert_eq!(queue.push(&"honest", &9, 0, 102), [(3, ExceededLimit::All)]);
        assert_eq!(
            queue.push(&"third", &9, 0, 103),
            [(102, ExceededLimit::All)],
            "among equals, whose turn is latest"
        );
        assert_eq!(drain(&mut queue).len(), 6);
    }

    #[test]
    fn many_messages_or_a_large_one_are_no_short_queue() {
        let mut queue = queue(100, 50);
        (0..15).for_each(|n| drop(queue.push(&"peer", &n, 0, n)));
        assert!(queue.has_small_backlog());
        queue.push(&"other", &0, 0, 15);
        assert!(!queue.has_small_backlog());
        drain(&mut queue);
        queue.push(&"peer", &0, SHORT_QUEUE_MESSAGES * BASE, 0);
        assert!(!queue.has_small_backlog());
    }

    #[test]
    fn large_messages_weigh_more() {
        let mut queue = queue(4, 3);
        assert!(queue.push(&"peer", &1, BASE, 0).is_empty());
        assert!(queue.push(&"peer", &2, 0, 1).is_empty());
        assert_eq!(queue.push(&"peer", &3, 0, 2), [(0, ExceededLimit::Peer)]);
        assert_eq!(queue.push(&"peer", &3, 4 * BASE, 3), [(3, ExceededLimit::Peer)], "larger than any share");
        assert_eq!(drain(&mut queue), [1, 2]);
        assert!(queue.is_empty());
        assert!(
            queue.peers.lanes.is_empty() && queue.peers.order.is_empty(),
            "nothing is kept of who is gone"
        );
    }
}
