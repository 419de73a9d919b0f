//! A histogram of durations, for metrics.

use std::time::Duration;

/// Upper bounds of the buckets, in microseconds. As in ssv 2.5, so that one dashboard serves both.
pub const BUCKETS_MICROS: [u64; 16] = [
    0, 1_000, 5_000, 10_000, 25_000, 50_000, 75_000, 100_000, 250_000, 500_000, 750_000, 1_000_000,
    2_500_000, 5_000_000, 7_500_000, 10_000_000,
];

/// A histogram of durations.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Timings {
    /// Count per bucket, not cumulative; the last entry counts durations above all bounds.
    pub counts: [u64; BUCKETS_MICROS.len() + 1],
    /// Total time in microseconds.
    pub sum_micros: u64,
}

impl Timings {
    /// Counts one duration.
    pub fn observe(&mut self, took: Duration) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let place = BUCKETS_MICROS.partition_point(|bound| *bound < micros);
        if let Some(count) = self.counts.get_mut(place) {
            *count = count.saturating_add(1);
        }
        self.sum_micros = self.sum_micros.saturating_add(micros);
    }

    /// Number of samples.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.counts.iter().fold(0, |sum, count| sum.saturating_add(*count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_beyond_all_bounds_has_a_bucket() {
        let mut slow = Timings::default();
        slow.observe(Duration::MAX);
        assert_eq!((slow.counts[BUCKETS_MICROS.len()], slow.count()), (1, 1));
    }
}
