//! Trusted peers: dialled regardless of peer limits, with the reason if one is down.
//!
//! A missing peer is redialled after 1 s, doubling up to 10 s: a peer's gate admits one connection per
//! address every 7.5 s. Each attempt resolves its host names again, and changed addresses are dialled at
//! once.
//!
//! **Bound**: [`MAX_TRUSTED`] peers, and [`MAX_DIALLED`] addresses in a dial.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use common::Backoff;
use libp2p::{Multiaddr, PeerId};

use crate::address::{Host, MAX_TRUSTED, Place, TrustedPeer};
use crate::reach::TrustedStatus;
use crate::reach::names::Names;
use crate::record::tcp_multiaddr;

const PAUSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10));
/// A connection that ends sooner counts as a failed dial: the peer accepts us only to drop us.
const STEADY: Duration = Duration::from_secs(30);
const MAX_DIALLED: usize = 8;

struct Entry {
    places: Vec<Place>,
    /// The sequence number and the addresses of its newest record.
    discovered: (u64, Vec<Multiaddr>),
    tried: Vec<Multiaddr>,
    pauses: Backoff,
    not_before: Instant,
    connected_since: Option<Instant>,
    problem: Option<String>,
}

impl Entry {
    /// Configured ones first.
    fn addresses(&self, names: &Names) -> Vec<Multiaddr> {
        let configured = self.places.iter().flat_map(|place| {
            let ips = match &place.host {
                Host::Ip(ip) => vec![*ip],
                Host::Name(name) => names.addresses(name, place.family),
            };
            ips.into_iter().map(move |ip| tcp_multiaddr(ip, place.port))
        });
        let mut all = Vec::new();
        for address in configured.chain(self.discovered.1.iter().cloned()) {
            if !all.contains(&address) && all.len() < MAX_DIALLED {
                all.push(address);
            }
        }
        all
    }

    fn problem(&self, names: &Names) -> Option<String> {
        let of_name = self.places.iter().find_map(|place| names.problem(place.host.name()?, place.family));
        let all: Vec<String> = of_name.into_iter().chain(self.problem.clone()).collect();
        (self.connected_since.is_none() && !all.is_empty()).then(|| all.join("; "))
    }
}

/// Trusted set.
pub(crate) struct Trusted(BTreeMap<PeerId, Entry>);

impl Trusted {
    /// Skips our own ID, so that a committee's operators can share one list.
    pub(crate) fn new(configured: &[TrustedPeer], own: PeerId, now: Instant) -> Self {
        let mut all = BTreeMap::new();
        for TrustedPeer { peer, place } in configured.iter().take(MAX_TRUSTED).filter(|one| one.peer != own) {
            let entry = all.entry(*peer).or_insert_with(|| Entry {
                places: Vec::new(),
                discovered: (0, Vec::new()),
                tried: Vec::new(),
                pauses: PAUSES,
                not_before: now,
                connected_since: None,
                problem: None,
            });
            entry.places.extend(place.clone());
        }
        Self(all)
    }

    pub(crate) fn contains(&self, peer: &PeerId) -> bool {
        self.0.contains_key(peer)
    }

    pub(crate) fn ids(&self) -> impl ExactSizeIterator<Item = PeerId> {
        self.0.keys().copied()
    }

    /// Records addresses from a newer ENR.
    pub(crate) fn note_found(&mut self, peer: &PeerId, sequence: u64, addresses: &[Multiaddr]) {
        if let Some(entry) = self.0.get_mut(peer).filter(|entry| entry.discovered.0 < sequence) {
            entry.discovered = (sequence, addresses.to_vec());
        }
    }

    /// The peers to dial now, with addresses. `busy`: connected, being dialled or banned.
    pub(crate) fn due(
        &mut self,
        now: Instant,
        names: &mut Names,
        busy: impl Fn(&PeerId) -> bool,
    ) -> Vec<(PeerId, Vec<Multiaddr>)> {
        let mut due = Vec::new();
        for (peer, entry) in self.0.iter_mut().filter(|(peer, _)| !busy(peer)) {
            let addresses = entry.addresses(names);
            if entry.not_before <= now {
                entry.not_before = now + entry.pauses.failed();
                entry
                    .places
                    .iter()
                    .filter_map(|place| place.host.name())
                    .for_each(|name| names.start_lookup(name, now));
            } else if addresses == entry.tried {
                continue;
            }
            entry.tried.clone_from(&addresses);
            if !addresses.is_empty() {
                due.push((*peer, addresses));
            } else if entry.places.is_empty() {
                entry.problem = Some("no address is given, and discovery has not found it".to_owned());
            }
        }
        due
    }

    /// Records a finished handshake.
    pub(crate) fn connected(&mut self, peer: &PeerId, now: Instant) {
        if let Some(entry) = self.0.get_mut(peer) {
            (entry.connected_since, entry.problem) = (Some(now), None);
        }
    }

    /// Records a failed dial or a disconnection. `problem` is `None` if we left on purpose.
    pub(crate) fn lost(&mut self, peer: &PeerId, problem: Option<String>, now: Instant) {
        let Some(entry) = self.0.get_mut(peer) else { return };
        if entry.connected_since.take().is_some_and(|since| since + STEADY <= now) || problem.is_none() {
            entry.pauses.reset();
            entry.not_before = now;
        }
        entry.problem = problem;
    }

    /// Postpones dials to the peer.
    pub(crate) fn postpone(&mut self, peer: &PeerId, until: Instant) {
        if let Some(entry) = self.0.get_mut(peer) {
            entry.not_before = entry.not_before.max(until);
        }
    }

    pub(crate) fn status(&self, names: &Names) -> Vec<TrustedStatus> {
        let status = |(peer, entry): (&PeerId, &Entry)| TrustedStatus {
            peer: *peer,
            is_connected: entry.connected_since.is_some(),
            problem: entry.problem(names),
        };
        self.0.iter().map(status).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reach::names::Resolver;

    struct World {
        trusted: Trusted,
        names: Names,
        peer: PeerId,
        now: Instant,
    }

    impl World {
        /// One peer at 127.0.0.1 with these ports, and ourselves.
        fn new(ports: impl IntoIterator<Item = u16>) -> Self {
            let (peer, own, now) = (PeerId::random(), PeerId::random(), Instant::now());
            let at = |peer, port| TrustedPeer {
                peer,
                place: Some(Place { host: Host::Ip([127, 0, 0, 1].into()), family: None, port }),
            };
            let list: Vec<_> = ports.into_iter().map(|port| at(peer, port)).chain([at(own, 9)]).collect();
            let names = Names::new(Resolver::new(Duration::ZERO, |_| Ok(Vec::new())));
            Self { trusted: Trusted::new(&list, own, now), names, peer, now }
        }

        fn due(&mut self) -> Vec<(PeerId, Vec<Multiaddr>)> {
            self.trusted.due(self.now, &mut self.names, |_| false)
        }

        fn seconds_to_next_dial(&mut self) -> u64 {
            let start = self.now;
            while self.due().is_empty() {
                self.now += Duration::from_secs(1);
            }
            (self.now - start).as_secs()
        }

        fn stays(&mut self, time: Duration) {
            self.trusted.connected(&self.peer, self.now);
            self.now += time;
            self.trusted.lost(&self.peer, Some("gone".into()), self.now);
        }
    }

    fn local(port: u16) -> Multiaddr {
        tcp_multiaddr([127, 0, 0, 1].into(), port)
    }

    #[test]
    fn it_is_dialled_for_ever_and_only_a_steady_connection_shortens_the_pauses() {
        let mut world = World::new([1]);
        assert_eq!([(); 7].map(|()| world.seconds_to_next_dial()), [0, 1, 2, 4, 8, 10, 10]);
        world.stays(Duration::ZERO);
        assert_eq!(world.seconds_to_next_dial(), 10);
        world.stays(STEADY);
        assert_eq!([(); 2].map(|()| world.seconds_to_next_dial()), [0, 1]);
    }

    #[test]
    fn the_address_of_a_newer_record_is_dialled_at_once_after_the_configured_ones() {
        let mut world = World::new([1, 2, 1]);
        let peer = world.peer;
        assert_eq!(world.due(), [(peer, vec![local(1), local(2)])]);
        world.trusted.note_found(&peer, 5, &[local(3)]);
        assert_eq!(world.due(), [(peer, vec![local(1), local(2), local(3)])]);
        world.trusted.note_found(&peer, 4, &[local(4)]);
        assert_eq!(world.due(), []);
        assert_eq!(World::new(1..50).due()[0].1.len(), MAX_DIALLED);
    }
}
