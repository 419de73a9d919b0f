//! The pause before a retry.

use std::time::Duration;

/// A pause that doubles after each failure, up to a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    failures: u32,
}

impl Backoff {
    /// Creates a backoff.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, failures: 0 }
    }

    /// Sets the failure count, for callers that count failures themselves.
    #[must_use]
    pub const fn after(self, failures: u32) -> Self {
        Self { failures, ..self }
    }

    /// The failures since the start or the last reset.
    pub const fn failures(&self) -> u32 {
        self.failures
    }

    /// The current retry delay.
    pub fn pause(&self) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(self.failures)).min(self.longest)
    }

    /// Counts a failure, and returns the pause to take after it.
    pub fn failed(&mut self) -> Duration {
        let pause = self.pause();
        self.failures = self.failures.saturating_add(1);
        pause
    }

    /// Resets the failure count to zero.
    pub const fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_doubles_up_to_its_limit_and_begins_again() {
        let mut backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(9));
        assert_eq!([(); 5].map(|()| backoff.failed().as_secs()), [2, 4, 8, 9, 9]);
        assert_eq!(backoff.after(u32::MAX).failed().as_secs(), 9);
        backoff.reset();
        assert_eq!(backoff.pause().as_secs(), 2);
    }
}
