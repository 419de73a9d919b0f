//! The peers to try again after a restart, so that the bootnodes are not the only way into the network.
//!
//! A node is kept once it has finished a handshake and its ENR is known. Age is counted from the latest
//! contact with any peer, not from today: an outage, however long, removes nobody.
//!
//! **Bound**: [`MAX_KEPT`] peers, evicting the longest unseen first and connected ones last, and the ENRs of
//! [`MAX_HEARD`] nodes that may become peers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use discv5::Enr;
use libp2p::PeerId;
use lru::LruCache;

use crate::record;

/// Max saved peers: above the usual peer count, and below [`crate::MAX_KNOWN`] to leave room for discovery's
/// nodes.
pub(crate) const MAX_KEPT: usize = 160;
const MAX_HEARD: NonZeroUsize = NonZeroUsize::new(2048).unwrap();
/// Seconds without contact after which a peer is forgotten.
const LIFETIME: u64 = 14 * 24 * 3600;
/// Precision of the last contact time, in seconds; coarse so that steady peers cause few writes.
const PRECISION: u64 = 3600;

/// A saved peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Kept {
    pub record: Enr,
    /// When it was last connected, in seconds since 1970.
    pub seen: u64,
}

/// Saved peers.
#[derive(Debug)]
pub(crate) struct KeptPeers {
    peers: BTreeMap<PeerId, Kept>,
    heard: LruCache<PeerId, Enr>,
    /// Counts the changes.
    version: u64,
}

impl KeptPeers {
    pub(crate) fn new(earlier: Vec<Kept>) -> Self {
        let peers = earlier.into_iter().filter_map(|kept| Some((record::peer_id(&kept.record)?, kept)));
        Self { peers: peers.take(MAX_KEPT).collect(), heard: LruCache::new(MAX_HEARD), version: 0 }
    }

    /// Records the ENR of a dialable node that discovery has found.
    pub(crate) fn note_record(&mut self, peer: PeerId, record: &Enr) {
        if record::is_temporary(record) {
            return;
        }
        if let Some(kept) = self.peers.get_mut(&peer) {
            if kept.record.seq() < record.seq() {
                kept.record = record.clone();
                self.version = self.version.wrapping_add(1);
            }
        } else if self.heard.get(&peer).is_none_or(|known| known.seq() < record.seq()) {
            self.heard.put(peer, record.clone());
        }
    }

    /// Notes the connected peers.
    pub(crate) fn connected(&mut self, peers: impl IntoIterator<Item = PeerId>, now: u64) {
        let present: BTreeSet<PeerId> = peers.into_iter().collect();
        let mut is_changed = false;
        for &peer in &present {
            if let Some(kept) = self.peers.get_mut(&peer) {
                if kept.seen.abs_diff(now) >= PRECISION {
                    (kept.seen, is_changed) = (now, true);
                }
            } else if let Some(record) = self.heard.pop(&peer) {
                self.peers.insert(peer, Kept { record, seen: now });
                is_changed = true;
            }
        }
        if is_changed {
            self.version = self.version.wrapping_add(1);
            self.evict(now, &present);
        }
    }

    fn evict(&mut self, now: u64, present: &BTreeSet<PeerId>) {
        self.peers.retain(|_, kept| {
            // A clock that was ahead must not make a peer the newest for ever.
            kept.seen = kept.seen.min(now);
            now.saturating_sub(kept.seen) <= LIFETIME
        });
        while self.peers.len() > MAX_KEPT {
            // A connected peer's time may be older than that of many short-lived peers.
            let oldest = self.peers.iter().min_by_key(|(peer, kept)| (present.contains(*peer), kept.seen));
            let Some(oldest) = oldest.map(|(peer, _)| *peer) else { break };
            self.peers.remove(&oldest);
        }
    }

    pub(crate) fn contains(&self, peer: &PeerId) -> bool {
        self.peers.contains_key(peer)
    }

    /// All peers, latest seen first.
    pub(crate) fn all(&self) -> Vec<Kept> {
        let mut all: Vec<Kept> = self.peers.values().cloned().collect();
        all.sort_by_key(|kept| Reverse(kept.seen));
        all
    }

    /// A counter of changes.
    pub(crate) const fn version(&self) -> u64 {
        self.version
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::net::Ipv4Addr;

    use enr::CombinedKey;

    use super::*;

    const NOW: u64 = 1_800_000_000;

    pub(crate) fn node(key: &CombinedKey, sequence: u64) -> (PeerId, Enr) {
        let record = Enr::builder().seq(sequence).ip4(Ipv4Addr::LOCALHOST).tcp4(1).build(key).unwrap();
        (record::peer_id(&record).unwrap(), record)
    }

    fn connect(kept: &mut KeptPeers, now: u64) -> PeerId {
        let (peer, record) = node(&CombinedKey::generate_secp256k1(), 1);
        kept.note_record(peer, &record);
        kept.connected([peer], now);
        peer
    }

    #[test]
    fn only_who_was_connected_is_kept_and_with_its_newest_record() {
        let (mut kept, key) = (KeptPeers::new(Vec::new()), CombinedKey::generate_secp256k1());
        let [(peer, old), (_, new), (_, newest)] = [1, 2, 3].map(|sequence| node(&key, sequence));
        kept.note_record(peer, &new);
        kept.note_record(peer, &old);
        kept.connected([PeerId::random()], NOW);
        assert_eq!((kept.all(), kept.version()), (Vec::new(), 0));
        kept.connected([peer], NOW);
        assert_eq!(kept.all(), [Kept { record: new, seen: NOW }]);
        kept.note_record(peer, &newest);
        kept.note_record(peer, &old);
        kept.connected([peer], NOW + 1);
        assert_eq!((kept.all(), kept.version()), (vec![Kept { record: newest, seen: NOW }], 2));
    }

    #[test]
    fn peers_age_only_while_others_are_there() {
        let mut kept = KeptPeers::new(Vec::new());
        let (stays, leaves) = (connect(&mut kept, NOW), connect(&mut kept, NOW));
        kept.connected([], NOW + 10 * LIFETIME);
        kept.connected([stays], NOW + LIFETIME);
        assert!(kept.contains(&stays) && kept.contains(&leaves));
        kept.connected([stays], NOW + LIFETIME + PRECISION);
        assert!(kept.contains(&stays) && !kept.contains(&leaves));
    }

    #[test]
    fn those_who_come_and_go_do_not_push_out_a_connected_peer() {
        let mut kept = KeptPeers::new(Vec::new());
        let steady = connect(&mut kept, NOW);
        for now in (NOW + 1..).take(MAX_KEPT) {
            let (visitor, record) = node(&CombinedKey::generate_secp256k1(), 1);
            kept.note_record(visitor, &record);
            kept.connected([steady, visitor], now);
        }
        assert_eq!(kept.all().len(), MAX_KEPT);
        assert!(kept.contains(&steady));
    }

    #[test]
    fn the_longest_unseen_falls_out_though_its_time_is_of_a_clock_that_was_ahead() {
        let mut kept = KeptPeers::new(Vec::new());
        let first = connect(&mut kept, NOW + 100 * LIFETIME);
        let others: Vec<_> = (NOW..).take(MAX_KEPT).map(|now| connect(&mut kept, now)).collect();
        connect(&mut kept, NOW + PRECISION);
        assert_eq!(kept.all().len(), MAX_KEPT);
        assert!(!kept.contains(&first) && others[1..].iter().all(|peer| kept.contains(peer)));
    }
}
