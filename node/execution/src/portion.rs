//! How much is read at once. Blocks say little of it: one has no event, the next has hundreds.

use std::time::{Duration, Instant};

use crate::Client;
use crate::wire::RawLog;

/// The least that a log weighs, in bytes: it costs time and memory whatever its size.
const LOG: u64 = 4096;
/// A reading ends with the block that brings it to this weight: 4,096 logs at most.
const FULL: u64 = 16 * 1024 * 1024;
/// What one answer should weigh: several are on their way at once, each as text and decoded.
pub(crate) const ANSWER: u64 = FULL / 8;
/// After this long a reading ends with what it has, so that it is kept and shown.
const PATIENCE: Duration = Duration::from_secs(10);

/// The weight of logs, in bytes.
pub(crate) fn weight<'a>(logs: impl IntoIterator<Item = &'a RawLog>) -> u64 {
    let weight = |log: &RawLog| u64::try_from(log.data.len()).unwrap_or(u64::MAX).max(LOG);
    logs.into_iter().map(weight).fold(0, u64::saturating_add)
}

/// What a reading has gathered so far.
pub(crate) struct Portion {
    weight: u64,
    began: Option<Instant>,
}

impl Portion {
    /// A paced reading is never late: it would drop headers that it has waited for, and ask for them again.
    pub(crate) fn of(client: &Client) -> Self {
        Self { weight: 0, began: client.pacer.is_none().then(Instant::now) }
    }

    pub(crate) fn add<'a>(&mut self, logs: impl IntoIterator<Item = &'a RawLog>) {
        self.weight = self.weight.saturating_add(weight(logs));
    }

    /// No further block is taken.
    pub(crate) const fn is_full(&self) -> bool {
        self.weight >= FULL
    }

    pub(crate) fn is_late(&self) -> bool {
        self.began.is_some_and(|began| began.elapsed() >= PATIENCE)
    }

    /// No further range is asked for: its answers might not fit any more.
    pub(crate) fn is_enough(&self) -> bool {
        self.weight >= FULL / 2 || self.is_late()
    }
}
