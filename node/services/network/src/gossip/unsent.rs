//! Our messages that were published while their topic had no peer: they are sent when one subscribes.
//!
//! Operators send most messages only once, so a short outage or a fresh start would otherwise cost a duty.
//! Messages expire after [`MAX_AGE`].
//!
//! **Bound**: [`MAX_MESSAGES`] messages and [`MAX_BYTES`] bytes; the oldest are dropped.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::topic::Topic;

/// Longer than a committee needs to reconnect after an outage.
const MAX_AGE: Duration = Duration::from_secs(30);
const MAX_MESSAGES: usize = 1024;
const MAX_BYTES: usize = 16 * 1024 * 1024;

/// Unsent messages, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Unsent {
    messages: VecDeque<(Instant, Topic, Bytes)>,
    bytes: usize,
}

impl Unsent {
    /// Stores a message, evicting old ones.
    pub(crate) fn keep(&mut self, topic: Topic, data: Bytes, now: Instant) {
        self.bytes = self.bytes.saturating_add(data.len());
        self.messages.push_back((now, topic, data));
        let is_old = |since: Instant| now.saturating_duration_since(since) > MAX_AGE;
        while let Some((since, _, data)) = self.messages.front()
            && (self.messages.len() > MAX_MESSAGES || self.bytes > MAX_BYTES || is_old(*since))
        {
            self.bytes = self.bytes.saturating_sub(data.len());
            self.messages.pop_front();
        }
    }

    /// Removes and returns a topic's unexpired messages, each with its publication time.
    pub(crate) fn take(&mut self, topic: Topic, now: Instant) -> Vec<(Instant, Bytes)> {
        let (taken, left): (VecDeque<_>, _) =
            std::mem::take(&mut self.messages).into_iter().partition(|(_, of, _)| *of == topic);
        self.messages = left;
        self.bytes = self.messages.iter().map(|(_, _, data)| data.len()).sum();
        let is_fresh = |since: &Instant| now.saturating_duration_since(*since) <= MAX_AGE;
        taken.into_iter().map(|(since, _, data)| (since, data)).filter(|(since, _)| is_fresh(since)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{SsvFork, SubnetId};

    fn topic(subnet: u8) -> Topic {
        Topic { fork: SsvFork::Alan, subnet: SubnetId::new(subnet).unwrap() }
    }

    #[test]
    fn what_waits_goes_out_in_its_order_and_once_and_not_when_it_is_old() {
        let (mut unsent, now) = (Unsent::default(), Instant::now());
        let later = now + MAX_AGE;
        for (at, subnet, data) in [(now, 1, "a"), (later, 2, "b"), (later, 1, "c")] {
            unsent.keep(topic(subnet), Bytes::from(data), at);
        }
        assert_eq!(unsent.take(topic(1), later), [(now, "a".into()), (later, "c".into())]);
        assert_eq!(unsent.take(topic(1), later), []);
        assert_eq!(unsent.take(topic(2), later + MAX_AGE + Duration::from_millis(1)), []);
        assert_eq!(unsent.bytes, 0);
    }

    #[test]
    fn the_oldest_leave_at_either_bound() {
        let (mut unsent, now) = (Unsent::default(), Instant::now());
        for _ in 0..=MAX_MESSAGES {
            unsent.keep(topic(1), Bytes::from_static(b"x"), now);
        }
        assert_eq!((unsent.messages.len(), unsent.bytes), (MAX_MESSAGES, MAX_MESSAGES));
        unsent.keep(topic(2), vec![0; MAX_BYTES].into(), now);
        assert_eq!((unsent.messages.len(), unsent.bytes), (1, MAX_BYTES));
    }
}
