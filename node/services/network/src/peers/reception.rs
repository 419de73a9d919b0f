//! How other nodes receive this one: whether most are on another domain, or keep dropping it.
//!
//! Identities cost nothing, so nodes count by the network of an address from which they have really answered.
//! Records that are only reported do not count.
//!
//! **Bound**: [`MAX_ORIGINS`] origins; the least recent is evicted.

use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use libp2p::PeerId;
use lru::LruCache;
use types::DomainType;

const MAX_ORIGINS: NonZeroUsize = NonZeroUsize::new(1024).unwrap();
/// Longer than any pause between two dials of a node.
const MEMORY: Duration = Duration::from_mins(30);
/// A connection that lasts this long was wanted.
pub(crate) const LASTING: Duration = Duration::from_mins(1);
/// A full node drops a newcomer too, so one drop says nothing.
const DROPS: u8 = 3;
/// With this many lasting peers, drops only show that the others are full.
const WELL_CONNECTED: usize = 12;
/// The fewest origins that count as most peers, and the same on a network of one machine.
const MIN_ORIGINS: usize = 8;
const MIN_LOCAL_PEERS: usize = 3;

/// Most of the nodes that were met lately turn this one away.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TurnedAway {
    /// How many of them do.
    pub peers: usize,
    /// How many were met.
    pub of: usize,
    /// The domain of the one met last, if most are on other domains. Otherwise they keep dropping this node.
    pub domain: Option<DomainType>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Origin {
    Network(IpAddr),
    Peer(PeerId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rebuff {
    Domain(DomainType),
    Drops(u8),
}

/// The latest rebuff from each origin.
#[derive(Debug)]
pub(crate) struct Reception {
    rebuffs: LruCache<Origin, (Rebuff, Instant)>,
    /// All nodes share one address.
    is_local: bool,
}

impl Reception {
    pub(crate) fn new(is_local: bool) -> Self {
        Self { rebuffs: LruCache::sparse(MAX_ORIGINS), is_local }
    }

    /// An IPv4 /24, or the IPv6 /32 that one provider gets.
    fn origin(&self, peer: PeerId, ip: IpAddr) -> Origin {
        match ip.to_canonical() {
            _ if self.is_local => Origin::Peer(peer),
            IpAddr::V4(ip) => Origin::Network(Ipv4Addr::from_bits(ip.to_bits() & (u32::MAX << 8)).into()),
            IpAddr::V6(ip) => Origin::Network(Ipv6Addr::from_bits(ip.to_bits() & (u128::MAX << 96)).into()),
        }
    }

    pub(crate) fn other_domain(&mut self, peer: PeerId, ip: IpAddr, domain: DomainType, now: Instant) {
        self.rebuffs.put(self.origin(peer, ip), (Rebuff::Domain(domain), now));
    }

    /// Notes that a node which we had dialled has closed the connection after this long.
    pub(crate) fn closed(&mut self, peer: PeerId, ip: IpAddr, lasted: Duration, now: Instant) {
        let origin = self.origin(peer, ip);
        let before = self.rebuffs.pop(&origin).filter(|(_, at)| now.saturating_duration_since(*at) < MEMORY);
        let rebuff = match before {
            _ if lasted >= LASTING => return,
            Some((Rebuff::Domain(domain), _)) => Rebuff::Domain(domain),
            Some((Rebuff::Drops(count), _)) => Rebuff::Drops(count.saturating_add(1)),
            None => Rebuff::Drops(1),
        };
        self.rebuffs.put(origin, (rebuff, now));
    }

    /// Judges the rebuffs against the peers whose connections last.
    pub(crate) fn judge(
        &self,
        lasting: impl Iterator<Item = (PeerId, IpAddr)>,
        now: Instant,
    ) -> Option<TurnedAway> {
        let fewest = if self.is_local { MIN_LOCAL_PEERS } else { MIN_ORIGINS };
        if self.rebuffs.len() < fewest {
            return None;
        }
        let lasting: HashSet<_> = lasting.map(|(peer, ip)| self.origin(peer, ip)).collect();
        let mut domains = Vec::new();
        let mut dropping = 0_usize;
        for (origin, (rebuff, at)) in &self.rebuffs {
            match *rebuff {
                _ if lasting.contains(origin) || now.saturating_duration_since(*at) >= MEMORY => {}
                Rebuff::Domain(domain) => domains.push(domain),
                Rebuff::Drops(count) => {
                    dropping += usize::from(count >= DROPS && lasting.len() < WELL_CONNECTED);
                }
            }
        }
        let against = domains.len() + dropping;
        let found = TurnedAway {
            peers: domains.len().max(dropping),
            of: against + lasting.len(),
            domain: domains.first().copied().filter(|_| domains.len() >= dropping),
        };
        (found.peers >= fewest && against > lasting.len()).then_some(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEXT: DomainType = DomainType([0, 0, 0, 2]);

    fn node(network: u8, host: u8) -> (PeerId, IpAddr) {
        (PeerId::random(), Ipv4Addr::new(203, 0, network, host).into())
    }

    fn lasting(count: u8) -> impl Iterator<Item = (PeerId, IpAddr)> {
        (200..200 + count).map(|network| node(network, 1))
    }

    #[test]
    fn another_domain_counts_while_most_networks_have_it() {
        let mut reception = Reception::new(false);
        let now = Instant::now();
        for (peer, ip) in (0..9).map(|network| node(network, 1)) {
            reception.other_domain(peer, ip, NEXT, now);
            reception.closed(peer, ip, Duration::ZERO, now);
        }
        assert_eq!(
            reception.judge(lasting(8), now),
            Some(TurnedAway { peers: 9, of: 17, domain: Some(NEXT) })
        );
        assert_eq!(reception.judge(lasting(9), now), None);
        assert_eq!(reception.judge(lasting(0), now + MEMORY), None);
    }

    #[test]
    fn many_identities_in_a_few_networks_count_for_little() {
        let mut reception = Reception::new(false);
        let now = Instant::now();
        for host in 0..=u8::MAX {
            let in_one_provider = Ipv6Addr::new(0x2001, 0xdb8, host.into(), 0, 0, 0, 0, 1).into();
            for (peer, ip) in
                (0..6).map(|network| node(network, host)).chain([(PeerId::random(), in_one_provider)])
            {
                reception.other_domain(peer, ip, NEXT, now);
            }
        }
        assert_eq!(reception.judge(lasting(0), now), None);
    }

    #[test]
    fn drops_count_if_they_recur_and_few_peers_stay() {
        let mut reception = Reception::new(false);
        let now = Instant::now();
        let nodes: Vec<_> = (0..40).map(|network| node(network, 1)).collect();
        let mut after_a_round = |lasted, staying| {
            nodes.iter().for_each(|(peer, ip)| reception.closed(*peer, *ip, lasted, now));
            reception.judge(lasting(staying), now)
        };
        assert_eq!([(); 2].map(|()| after_a_round(Duration::ZERO, 2)), [None; 2]);
        assert_eq!(after_a_round(Duration::ZERO, 2), Some(TurnedAway { peers: 40, of: 42, domain: None }));
        assert_eq!(after_a_round(Duration::ZERO, 12), None);
        assert_eq!(after_a_round(LASTING, 2), None);
    }
}
