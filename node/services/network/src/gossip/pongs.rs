//! Tracks each peer's last pong, which shows that it is alive and that its connection has no backlog.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use libp2p::PeerId;

use super::params::{HEARTBEAT_MILLIS, HISTORY_LENGTH};

/// A timely pong is valid as long as messages are cached.
const VALID_FOR: Duration = Duration::from_millis(HISTORY_LENGTH as u64 * HEARTBEAT_MILLIS);
/// A slower pong is not timely: our IWANT would arrive too late as well.
const SLOWEST: Duration = Duration::from_millis(2 * HEARTBEAT_MILLIS);
/// A peer that used to answer pings is considered dead after this long without a pong. A TCP connection to a
/// dead machine can last a quarter of an hour.
const DEAD_AFTER: Duration = Duration::from_secs(30);

/// The ping and pong times of one peer.
#[derive(Debug, Clone, Copy)]
struct PingTimes {
    /// Time of the unanswered ping.
    owed: Option<Instant>,
    timely: Option<Instant>,
}

/// The connected peers that answered a ping.
#[derive(Debug, Default)]
pub(crate) struct Pongs(HashMap<PeerId, PingTimes>);

impl Pongs {
    /// Records a pong.
    pub(crate) fn note(&mut self, peer: PeerId, took: Duration, now: Instant) {
        let before = self.0.get(&peer).and_then(|known| known.timely);
        let timely = if took <= SLOWEST { Some(now) } else { before };
        self.0.insert(peer, PingTimes { owed: None, timely });
    }

    /// Notes a ping.
    pub(crate) fn note_ping(&mut self, peer: &PeerId, now: Instant) {
        if let Some(known) = self.0.get_mut(peer) {
            known.owed.get_or_insert(now);
        }
    }

    /// Whether the peer sent a timely pong recently.
    pub(crate) fn is_current(&self, peer: &PeerId, now: Instant) -> bool {
        let timely = self.0.get(peer).and_then(|known| known.timely);
        timely.is_some_and(|pong| now.saturating_duration_since(pong) <= VALID_FOR)
    }

    /// Whether a peer that supports pings has yet to answer the last one.
    pub(crate) fn awaits_pong(&self, peer: &PeerId) -> bool {
        self.0.get(peer).is_some_and(|known| known.owed.is_some())
    }

    /// The peers that have stopped answering pings.
    pub(crate) fn dead(&self, now: Instant) -> Vec<PeerId> {
        let is_dead = |known: &PingTimes| {
            known.owed.is_some_and(|since| now.saturating_duration_since(since) > DEAD_AFTER)
        };
        self.0.iter().filter(|(_, known)| is_dead(known)).map(|(peer, _)| *peer).collect()
    }

    /// Restarts the pong timeouts after our own task stalled, since pongs may be waiting unread.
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
        pongs.note_ping(&peer, now);
        pongs.note_ping(&peer, now + DEAD_AFTER);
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
