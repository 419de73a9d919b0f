//! What waits for one peer: control messages, then our own messages, then those that we relay. Frames are shared with all
//! other recipients, and leave together in one write.
//!
//! **Bound**: a number and an age for either kind of message, [`MAX_CONTROL`] bytes for the rest.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use super::message_id::Id;
use super::params::{FOLLOW_UP, IDONTWANT_HEARTBEATS};
use super::wire::Frame;

/// Bytes taken for one write, so that an own message never waits behind more. It is the size of a frame of yamux.
const WRITE: usize = 16 * 1024;
const MAX_CONTROL: usize = 1024 * 1024;
/// Ids that a peer may say it has: what the main network has of large messages in seconds.
const MAX_UNWANTED: usize = 8192;

/// Whose message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    Own,
    Relayed,
}

impl Lane {
    /// How many may wait, and how long.
    const fn bounds(self) -> (usize, Duration) {
        match self {
            Self::Own => (2048, Duration::from_secs(5)),
            // The selection proofs of all subnets come at once.
            Self::Relayed => (32_768, FOLLOW_UP),
        }
    }
}

#[derive(Default)]
pub(super) struct Outbox {
    control: Vec<u8>,
    /// The peer has left so much unread that it missed a change of our topics or meshes.
    is_broken: bool,
    lanes: [VecDeque<(Instant, Id, Frame)>; 2],
    /// What the peer has said it has, with the heartbeat in which it did.
    unwanted: HashMap<Id, u64>,
    dropped: u64,
    waker: Arc<Notify>,
}

impl Outbox {
    /// What the writer of the peer's stream waits on.
    pub(super) fn waker(&self) -> Arc<Notify> {
        Arc::clone(&self.waker)
    }

    pub(super) fn wake(&self) {
        self.waker.notify_one();
    }

    /// Queues a control message that the peer must get.
    pub(super) fn tell(&mut self, frame: &[u8]) {
        self.is_broken |= self.control.len() > MAX_CONTROL;
        if !self.is_broken {
            self.control.extend_from_slice(frame);
            self.wake();
        }
    }

    pub(super) const fn takes_hints(&self) -> bool {
        self.control.len() < MAX_CONTROL / 4
    }

    /// Queues a control message that a slow peer can do without. It leaves with the next write.
    pub(super) fn hint(&mut self, frame: &[u8]) -> bool {
        let has_room = self.takes_hints();
        if has_room {
            self.control.extend_from_slice(frame);
        }
        has_room
    }

    /// Queues a message; false if there is no room.
    pub(super) fn send(&mut self, lane: Lane, id: Id, frame: &Frame, now: Instant) -> bool {
        self.wake();
        self.put(lane, id, frame, now)
    }

    /// As [`Self::send`], but it leaves with the next write, or at [`Self::flush`].
    pub(super) fn put(&mut self, lane: Lane, id: Id, frame: &Frame, now: Instant) -> bool {
        let queue = &mut self.lanes[lane as usize];
        if queue.len() >= lane.bounds().0 {
            self.dropped += 1;
            return false;
        }
        queue.push_back((now, id, frame.clone()));
        true
    }

    /// Has the own messages written that wait.
    pub(super) fn flush(&self) {
        if !self.lanes[Lane::Own as usize].is_empty() {
            self.wake();
        }
    }

    pub(super) fn unwant(&mut self, id: Id, heartbeat: u64) {
        if self.unwanted.len() < MAX_UNWANTED {
            self.unwanted.insert(id, heartbeat);
        }
    }

    /// The peer asks for what it may have declined: it had no room for its copy.
    pub(super) fn want(&mut self, id: Id) {
        self.unwanted.remove(&id);
    }

    /// Moves what is to be written next into `out`.
    pub(super) fn take(&mut self, out: &mut Vec<u8>) {
        out.append(&mut self.control);
        for queue in &mut self.lanes {
            while let Some((_, id, frame)) =
                queue.pop_front_if(|(.., frame)| out.is_empty() || out.len() + frame.len() <= WRITE)
            {
                if !self.unwanted.contains_key(&id) {
                    out.extend_from_slice(&frame);
                }
            }
            if !queue.is_empty() {
                return;
            }
        }
    }

    pub(super) const fn is_broken(&self) -> bool {
        self.is_broken
    }

    /// Drops what is too old. Gives the number of messages lost since the last call.
    pub(super) fn heartbeat(&mut self, heartbeat: u64, now: Instant) -> u64 {
        for lane in [Lane::Own, Lane::Relayed] {
            let queue = &mut self.lanes[lane as usize];
            while queue
                .pop_front_if(|(since, ..)| now.saturating_duration_since(*since) > lane.bounds().1)
                .is_some()
            {
                self.dropped += 1;
            }
        }
        self.unwanted.retain(|_, since| *since + IDONTWANT_HEARTBEATS > heartbeat);
        if !self.control.is_empty() {
            self.wake();
        }
        std::mem::take(&mut self.dropped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn send(outbox: &mut Outbox, lane: Lane, data: &[u8], now: Instant) -> bool {
        outbox.send(lane, Id::of(data), &Frame::copy_from_slice(data), now)
    }

    fn taken(outbox: &mut Outbox) -> Vec<u8> {
        let mut out = Vec::new();
        outbox.take(&mut out);
        out
    }

    #[test]
    fn own_messages_overtake_relayed_ones_and_unwanted_ones_stay_behind() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        for (lane, data) in [(Lane::Relayed, b"r"), (Lane::Relayed, b"x"), (Lane::Own, b"o")] {
            send(&mut outbox, lane, data, now);
        }
        outbox.tell(b"c");
        outbox.unwant(Id::of(b"x"), 0);
        assert_eq!(taken(&mut outbox), b"cor");
        outbox.heartbeat(IDONTWANT_HEARTBEATS, now);
        send(&mut outbox, Lane::Relayed, b"x", now);
        assert_eq!(taken(&mut outbox), b"x");
    }

    #[test]
    fn a_write_is_short_unless_one_message_is_longer() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        for size in [WRITE / 2, WRITE / 2, 1, 3 * WRITE] {
            send(&mut outbox, Lane::Relayed, &vec![0; size], now);
        }
        assert_eq!([(); 4].map(|()| taken(&mut outbox).len()), [WRITE, 1, 3 * WRITE, 0]);
    }

    #[test]
    fn a_peer_that_reads_nothing_holds_a_bounded_amount() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        assert_eq!((0..2050).filter(|_| send(&mut outbox, Lane::Own, b"o", now)).count(), 2048);
        assert_eq!(outbox.heartbeat(1, now), 2);
        assert_eq!(outbox.heartbeat(2, now + Duration::from_secs(6)), 2048);
        assert_eq!((0..1024).filter(|_| outbox.hint(&[0; 1024])).count(), 256);
        assert!(!outbox.is_broken());
        (0..1024).for_each(|_| outbox.tell(&[0; 1024]));
        assert!(outbox.is_broken() && outbox.control.len() <= MAX_CONTROL + 1024);
    }
}
