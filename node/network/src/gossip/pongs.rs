//! When peers last answered a ping: this shows that a connection has no backlog and that the peer is alive.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use libp2p::PeerId;

use super::params::{HEARTBEAT_MILLIS, HISTORY_LENGTH};

/// How long a timely pong counts: as long as messages are kept.
const VALID_FOR: Duration = Duration::from_millis(HISTORY_LENGTH as u64 * HEARTBEAT_MILLIS);
/// A ping that took longer says nothing: our request would come too late as well.
const SLOWEST: Duration = Duration::from_millis(2 * HEARTBEAT_MILLIS);
/// A peer that answered pings and then owes an answer for so long is gone, whatever its connection says: one to a dead machine lives for a
/// quarter of an hour.
const DEAD_AFTER: Duration = Duration::from_secs(30);

/// When the last pings of a peer came back.
#[derive(Debug, Clone, Copy)]
struct Answers {
    /// Since when it owes an answer.
    owed: Option<Instant>,
    timely: Option<Instant>,
}

/// The connected peers that answered a ping.
#[derive(Debug, Default)]
pub(crate) struct Pongs(HashMap<PeerId, Answers>);

impl Pongs {
    /// A ping came back.
    pub(crate) fn note(&mut self, peer: PeerId, took: Duration, now: Instant) {
        let before = self.0.get(&peer).and_then(|known| known.timely);
        let timely = if took <= SLOWEST { Some(now) } else { before };
        self.0.insert(peer, Answers { owed: None, timely });
    }

    /// A ping is due.
    pub(crate) fn asked(&mut self, peer: &PeerId, now: Instant) {
        if let Some(known) = self.0.get_mut(peer) {
            known.owed.get_or_insert(now);
        }
    }

    /// Whether what comes from the peer now is young.
    pub(crate) fn is_current(&self, peer: &PeerId, now: Instant) -> bool {
        let timely = self.0.get(peer).and_then(|known| known.timely);
        timely.is_some_and(|pong| now.saturating_duration_since(pong) <= VALID_FOR)
    }

    /// Whether a peer that answers pings has not answered the last one yet.
    pub(crate) fn owes(&self, peer: &PeerId) -> bool {
        self.0.get(peer).is_some_and(|known| known.owed.is_some())
    }

    /// Peers that answered pings and do so no more.
    pub(crate) fn dead(&self, now: Instant) -> Vec<PeerId> {
        let is_dead = |known: &Answers| {
            known.owed.is_some_and(|since| now.saturating_duration_since(since) > DEAD_AFTER)
        };
        self.0.iter().filter(|(_, known)| is_dead(known)).map(|(peer, _)| *peer).collect()
    }

    /// Our own task stalled: what peers answered meanwhile has not been read yet, so their time begins now.
    pub(crate) fn extend_deadlines(&mut self, now: Instant) {
        self.0.values_mut().for_each(|known| known.owed = known.owed.and(Some(now)));
    }

    pub(super) fn forget(&mut self, peer: &PeerId) {
        self.0.remove(peer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_current_for_as_long_as_messages_are_kept() {
        let (mut pongs, peer, now) = (Pongs::default(), PeerId::random(), Instant::now());
        assert!(!pongs.is_current(&peer, now));
        pongs.note(peer, SLOWEST, now);
        assert!(pongs.is_current(&peer, now + VALID_FOR));
        assert!(!pongs.is_current(&peer, now + VALID_FOR + Duration::from_millis(1)));
        // The answer to a ping from before the line stood still.
        let later = now + Duration::from_secs(40);
        pongs.note(peer, Duration::from_secs(40), later);
        assert!(!pongs.is_current(&peer, later));
        pongs.note(peer, Duration::from_millis(600), later);
        assert!(pongs.is_current(&peer, later));
    }

    #[test]
    fn a_peer_is_dead_after_half_a_minute_unless_it_was_us_who_stood_still() {
        let (mut pongs, peer, now) = (Pongs::default(), PeerId::random(), Instant::now());
        pongs.note(peer, Duration::from_secs(40), now);
        assert_eq!(pongs.dead(now + 2 * DEAD_AFTER), [], "it was not asked");
        pongs.asked(&peer, now);
        pongs.asked(&peer, now + DEAD_AFTER);
        assert_eq!(pongs.dead(now + DEAD_AFTER), []);
        let late = now + DEAD_AFTER + Duration::from_millis(1);
        assert_eq!(pongs.dead(late), [peer]);
        pongs.extend_deadlines(late);
        assert_eq!(pongs.dead(late + DEAD_AFTER), []);
        assert_eq!(pongs.dead(late + 2 * DEAD_AFTER), [peer]);
        pongs.note(peer, Duration::ZERO, late);
        assert_eq!(pongs.dead(late + 2 * DEAD_AFTER), []);
    }
}
