//! A client's failures since it last worked, and how long they keep it from being preferred to another.

use std::time::{Duration, Instant};

/// The longest rest is `max_wait` doubled so often: about a minute by default. A client that has mended
/// must be back long before the registry is too old to sign with.
const MAX_DOUBLINGS: u32 = 5;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Failures {
    count: u32,
    last: Option<Instant>,
}

impl Failures {
    pub(crate) fn add(&mut self) {
        self.count = self.count.saturating_add(1);
        self.last = Some(Instant::now());
    }

    /// `None`, which sorts first, if there is no failure.
    pub(crate) const fn last(self) -> Option<Instant> {
        self.last
    }

    /// Whether a second try has failed too.
    pub(crate) const fn are_repeated(self) -> bool {
        self.count > 1
    }

    /// What is left of the client's rest.
    pub(crate) fn rest_left(self, max_wait: Duration) -> Duration {
        self.last.map_or(Duration::ZERO, |last| self.rest(max_wait).saturating_sub(last.elapsed()))
    }

    /// A single failure earns no rest: that client must be able to take over from a spare that is worse.
    fn rest(self, max_wait: Duration) -> Duration {
        match self.count.saturating_sub(1).min(MAX_DOUBLINGS) {
            0 => Duration::ZERO,
            doublings => max_wait.saturating_mul(1 << doublings),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rest_doubles_from_the_second_failure_up_to_a_bound() {
        let mut failures = Failures::default();
        let rests = [(); 8].map(|()| {
            failures.add();
            failures.rest(Duration::from_secs(2)).as_secs()
        });
        assert_eq!(rests, [0, 4, 8, 16, 32, 64, 64, 64]);
    }
}
