//! One peer's send queue: control messages first, then our own, then relayed ones. Frames are shared with all
//! other recipients, and are batched into one write.
//!
//! **Bound**: a count and an age for either kind of message, [`MAX_CONTROL`] bytes for the rest.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use super::message_id::Id;
use super::params::{FOLLOW_UP, IDONTWANT_HEARTBEATS};
use super::wire::Frame;

/// Bytes per write, so that our own messages never wait behind more. It is the size of a yamux frame.
const MAX_WRITE_BYTES: usize = 16 * 1024;
const MAX_CONTROL: usize = 1024 * 1024;
/// Max IDONTWANT IDs kept per peer: a few seconds of mainnet's large messages.
const MAX_UNWANTED: usize = 8192;

/// A send queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    Own,
    Relayed,
}

impl Lane {
    /// Max queue length and max age.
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
    /// The control queue overflowed, so the peer missed a subscription or mesh change.
    is_broken: bool,
    lanes: [VecDeque<(Instant, Id, Frame)>; 2],
    /// IDs from the peer's IDONTWANTs, with their heartbeat of arrival.
    unwanted: HashMap<Id, u64>,
    dropped: u64,
    waker: Arc<Notify>,
}

impl Outbox {
    /// The signal that wakes the stream's writer.
    pub(super) fn waker(&self) -> Arc<Notify> {
        Arc::clone(&self.waker)
    }

    pub(super) fn wake(&self) {
        self.waker.notify_one();
    }

    /// Queues a control message that the peer must get.
    pub(super) fn send_control(&mut self, frame: &[u8]) {
        self.is_broken |= self.control.len() > MAX_CONTROL;
        if !self.is_broken {
            self.control.extend_from_slice(frame);
            self.wake();
        }
    }

    pub(super) const fn has_room_for_hints(&self) -> bool {
        self.control.len() < MAX_CONTROL / 4
    }

    /// Queues an optional control message for the next write; `false` if the peer is too slow.
    pub(super) fn queue_hint(&mut self, frame: &[u8]) -> bool {
        let has_room = self.has_room_for_hints();
        if has_room {
            self.control.extend_from_slice(frame);
        }
        has_room
    }

    /// Queues a message; false if there is no room.
    pub(super) fn send(&mut self, lane: Lane, id: Id, frame: &Frame, now: Instant) -> bool {
        self.wake();
        self.enqueue(lane, id, frame, now)
    }

    /// Like [`Self::send`], but waits for the next write or [`Self::flush`].
    pub(super) fn enqueue(&mut self, lane: Lane, id: Id, frame: &Frame, now: Instant) -> bool {
        let queue = &mut self.lanes[lane as usize];
        if queue.len() >= lane.bounds().0 {
            self.dropped += 1;
            return false;
        }
        queue.push_back((now, id, frame.clone()));
        true
    }

    /// Wakes the writer for own messages.
    pub(super) fn flush(&self) {
        if !self.lanes[Lane::Own as usize].is_empty() {
            self.wake();
        }
    }

    pub(super) fn note_unwanted(&mut self, id: Id, heartbeat: u64) {
        if self.unwanted.len() < MAX_UNWANTED {
            self.unwanted.insert(id, heartbeat);
        }
    }

    /// Cancels an IDONTWANT: the peer had no room for its copy, and asks again.
    pub(super) fn clear_unwanted(&mut self, id: Id) {
        self.unwanted.remove(&id);
    }

    /// Moves the next write's bytes into `out`.
    pub(super) fn take_next_write(&mut self, out: &mut Vec<u8>) {
        out.append(&mut self.control);
        for queue in &mut self.lanes {
            while let Some((_, id, frame)) =
                queue.pop_front_if(|(.., frame)| out.is_empty() || out.len() + frame.len() <= MAX_WRITE_BYTES)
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

    /// Drops expired entries. Returns how many messages were lost since last time.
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
        outbox.send(lane, Id::v1(data), &Frame::copy_from_slice(data), now)
    }

    fn taken(outbox: &mut Outbox) -> Vec<u8> {
        let mut out = Vec::new();
        outbox.take_next_write(&mut out);
        out
    }

    #[test]
    fn own_messages_overtake_relayed_ones_and_unwanted_ones_stay_behind() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        for (lane, data) in [(Lane::Relayed, b"r"), (Lane::Relayed, b"x"), (Lane::Own, b"o")] {
            send(&mut outbox, lane, data, now);
        }
        outbox.send_control(b"c");
        outbox.note_unwanted(Id::v1(b"x"), 0);
        assert_eq!(taken(&mut outbox), b"cor");
        outbox.heartbeat(IDONTWANT_HEARTBEATS, now);
        send(&mut outbox, Lane::Relayed, b"x", now);
        assert_eq!(taken(&mut outbox), b"x");
    }

    #[test]
    fn a_write_is_short_unless_one_message_is_longer() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        for size in [MAX_WRITE_BYTES / 2, MAX_WRITE_BYTES / 2, 1, 3 * MAX_WRITE_BYTES] {
            send(&mut outbox, Lane::Relayed, &vec![0; size], now);
        }
        assert_eq!([(); 4].map(|()| taken(&mut outbox).len()), [MAX_WRITE_BYTES, 1, 3 * MAX_WRITE_BYTES, 0]);
    }

    #[test]
    fn a_peer_that_reads_nothing_holds_a_bounded_amount() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        assert_eq!((0..2050).filter(|_| send(&mut outbox, Lane::Own, b"o", now)).count(), 2048);
        assert_eq!(outbox.heartbeat(1, now), 2);
        assert_eq!(outbox.heartbeat(2, now + Duration::from_secs(6)), 2048);
        assert_eq!((0..1024).filter(|_| outbox.queue_hint(&[0; 1024])).count(), 256);
        assert!(!outbox.is_broken());
        (0..1024).for_each(|_| outbox.send_control(&[0; 1024]));
        assert!(outbox.is_broken() && outbox.control.len() <= MAX_CONTROL + 1024);
    }
}
