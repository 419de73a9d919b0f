//! Bounds one read by the size of its logs: a block may have none, or hundreds.

use std::time::{Duration, Instant};

use crate::Client;
use crate::wire::RawLog;

/// Minimum size counted per log, in bytes: even a small log costs time and memory.
const MIN_LOG_BYTES: u64 = 4096;
/// A read ends with the block that takes it to this many bytes: 4,096 logs at most.
const MAX_READ_BYTES: u64 = 16 * 1024 * 1024;
/// Target response size, in bytes. Several are in memory at once, as text and decoded.
pub(crate) const TARGET_RESPONSE_BYTES: u64 = MAX_READ_BYTES / 8;
/// A read returns early after this long, so that its progress is saved and shown.
const MAX_READ_TIME: Duration = Duration::from_secs(10);

/// Counted log size, in bytes.
pub(crate) fn weight<'a>(logs: impl IntoIterator<Item = &'a RawLog>) -> u64 {
    let weight = |log: &RawLog| u64::try_from(log.data.len()).unwrap_or(u64::MAX).max(MIN_LOG_BYTES);
    logs.into_iter().map(weight).fold(0, u64::saturating_add)
}

/// Size and start time of one read.
pub(crate) struct ReadProgress {
    weight: u64,
    began: Option<Instant>,
}

impl ReadProgress {
    /// A paced read has no time limit: it would drop headers that it waited for, and refetch them.
    pub(crate) fn of(client: &Client) -> Self {
        Self { weight: 0, began: client.pacer.is_none().then(Instant::now) }
    }

    pub(crate) fn add<'a>(&mut self, logs: impl IntoIterator<Item = &'a RawLog>) {
        self.weight = self.weight.saturating_add(weight(logs));
    }

    /// Whether the read is full.
    pub(crate) const fn is_full(&self) -> bool {
        self.weight >= MAX_READ_BYTES
    }

    pub(crate) fn is_late(&self) -> bool {
        self.began.is_some_and(|began| began.elapsed() >= MAX_READ_TIME)
    }

    /// Whether to stop requesting ranges, whose logs might not fit.
    pub(crate) fn is_enough(&self) -> bool {
        self.weight >= MAX_READ_BYTES / 2 || self.is_late()
    }
}
