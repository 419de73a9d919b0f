//! The connections on which gossip runs.
//!
//! We write to a peer on one connection. If it reconnects before the old connection is found dead, we must
//! switch to the new one. No node dials a peer that it is connected to, so a new connection means that the
//! dialer has abandoned the older ones, unless both sides dialled at the same moment.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use libp2p::PeerId;
use libp2p::swarm::ConnectionId;

use super::FastMap;
use crate::peers::table::Direction;

/// Opposite dials within this time count as simultaneous. Longer than the dial timeout.
const BOTH_DIALLED: Duration = Duration::from_secs(15);

/// One connection of a peer.
#[derive(Debug, Clone)]
pub(super) struct Link {
    pub id: ConnectionId,
    /// We dialled.
    pub is_outbound: bool,
    pub since: Instant,
    /// We only receive on it: after simultaneous dials, each side sends on the connection that it had first.
    pub is_mute: bool,
    pub streams: Streams,
}

/// A connection's newest gossip stream in each direction. A stream is open while its task holds the `Arc`,
/// however that task ends.
#[derive(Debug, Clone, Default)]
pub(super) struct Streams {
    inbound: Option<Weak<()>>,
    outbound: Option<Weak<()>>,
}

/// A peer's open gossip streams.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OpenStreams {
    pub inbound: bool,
    pub outbound: bool,
    pub has_had_inbound: bool,
}

#[derive(Debug, Default)]
struct Links {
    /// The oldest first.
    all: Vec<Link>,
    /// We are disconnecting the peer, so its next connection replaces all others.
    is_leaving: bool,
}

/// The connections of all the router's peers; bounded by the connection limits.
#[derive(Debug, Default)]
pub(super) struct LinkTable(FastMap<PeerId, Links>);

impl LinkTable {
    /// Removes and returns the connections that a new one replaces.
    pub(super) fn take_replaced(&mut self, peer: &PeerId, is_outbound: bool, now: Instant) -> Vec<Link> {
        let is_replaced = |links: &Links| {
            let both_dialled = |link: &Link| {
                let is_young = now.saturating_duration_since(link.since) <= BOTH_DIALLED;
                is_young && link.is_outbound != is_outbound
            };
            links.is_leaving || !links.all.iter().any(both_dialled)
        };
        if self.0.get(peer).is_some_and(is_replaced) {
            return self.0.remove(peer).map_or_else(Vec::new, |links| links.all);
        }
        Vec::new()
    }

    pub(super) fn add(&mut self, peer: PeerId, link: Link) {
        self.0.entry(peer).or_default().all.push(link);
    }

    /// Removes one connection.
    pub(super) fn remove(&mut self, peer: &PeerId, id: ConnectionId) -> Option<Link> {
        let links = self.0.get_mut(peer)?;
        let place = links.all.iter().position(|link| link.id == id)?;
        let link = links.all.remove(place);
        if links.all.is_empty() {
            self.0.remove(peer);
        }
        Some(link)
    }

    pub(super) fn has(&self, peer: &PeerId, id: ConnectionId) -> bool {
        self.of(peer).iter().any(|link| link.id == id)
    }

    /// The peer's connections, the oldest first.
    pub(super) fn of(&self, peer: &PeerId) -> &[Link] {
        self.0.get(peer).map_or(&[], |links| &links.all)
    }

    /// Records a stream as open while the result is held.
    pub(super) fn stream_opened(&mut self, peer: &PeerId, id: ConnectionId, direction: Direction) -> Arc<()> {
        let held = Arc::new(());
        let link = self.0.get_mut(peer).and_then(|links| links.all.iter_mut().find(|link| link.id == id));
        if let Some(Link { streams, .. }) = link {
            let place = match direction {
                Direction::Inbound => &mut streams.inbound,
                Direction::Outbound => &mut streams.outbound,
            };
            *place = Some(Arc::downgrade(&held));
        }
        held
    }

    pub(super) fn open_streams(&self, peer: &PeerId) -> OpenStreams {
        let all = || self.of(peer).iter().map(|link| &link.streams);
        let is_open = |stream: &Weak<()>| stream.strong_count() > 0;
        OpenStreams {
            inbound: all().flat_map(|streams| &streams.inbound).any(is_open),
            outbound: all().flat_map(|streams| &streams.outbound).any(is_open),
            has_had_inbound: all().any(|streams| streams.inbound.is_some()),
        }
    }

    /// Flags a peer as disconnecting.
    pub(super) fn leave(&mut self, peer: &PeerId) {
        if let Some(links) = self.0.get_mut(peer) {
            links.is_leaving = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INBOUND: bool = false;
    const OUTBOUND: bool = true;

    fn link(number: usize, is_outbound: bool, since: Instant) -> Link {
        Link {
            id: ConnectionId::new_unchecked(number),
            is_outbound,
            since,
            is_mute: false,
            streams: Streams::default(),
        }
    }

    fn replaced(book: &mut LinkTable, peer: PeerId, is_outbound: bool, now: Instant) -> usize {
        book.take_replaced(&peer, is_outbound, now).len()
    }

    #[test]
    fn only_two_that_dial_each_other_at_the_same_moment_have_two_connections() {
        let (mut book, peer, now) = (LinkTable::default(), PeerId::random(), Instant::now());
        book.add(peer, link(1, OUTBOUND, now));
        assert_eq!(replaced(&mut book, peer, INBOUND, now + BOTH_DIALLED), 0);
        book.add(peer, link(2, INBOUND, now + BOTH_DIALLED));
        assert_eq!(book.of(&peer).len(), 2);
        let later = now + BOTH_DIALLED + Duration::from_millis(1);
        assert_eq!(replaced(&mut book, peer, INBOUND, later), 2);
        assert!(!book.has(&peer, ConnectionId::new_unchecked(2)));
        // Who dials twice has given up the first.
        book.add(peer, link(3, INBOUND, later));
        assert_eq!(replaced(&mut book, peer, INBOUND, later), 1);
    }

    #[test]
    fn whoever_is_back_while_we_part_begins_anew() {
        let (mut book, peer, now) = (LinkTable::default(), PeerId::random(), Instant::now());
        book.add(peer, link(1, OUTBOUND, now));
        book.leave(&peer);
        assert_eq!(replaced(&mut book, peer, INBOUND, now), 1);
        book.add(peer, link(2, INBOUND, now));
        assert_eq!(replaced(&mut book, peer, OUTBOUND, now), 0);
    }
}
