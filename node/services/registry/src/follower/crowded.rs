//! Delays a block with many events until the slot has been attested.
//!
//! The head that makes a block due is also the one the operator attests to. Anybody can fill every block with
//! registrations, whose signatures, shares and writes would compete for CPU and disk just then.

use std::time::Duration;

use common::time::unix_time;
use execution::Header;

use super::Follower;
use crate::keeper::Range;

/// With this many events, blocks take tens of milliseconds.
const CROWDED: usize = 8;
/// A node this many blocks behind is catching up, and does not wait.
pub(super) const BEHIND: u64 = 4;

impl Follower {
    /// Delays blocks with many events for `busy` into the slot, counted from the timestamp of the chain's
    /// head.
    #[must_use]
    pub fn giving_way_for(mut self, busy: Duration) -> Self {
        self.busy = busy;
        self
    }
}

/// Waits until `busy` after the head's time, if the range has many events.
pub(super) async fn delay_if_crowded(range: &Range, head: &Header, busy: Duration) {
    let into_slot = unix_time().saturating_sub(Duration::from_secs(head.timestamp()));
    if let Some(pause) = pause(range.blocks.iter().map(|block| block.events.len()).sum(), into_slot, busy) {
        tokio::time::sleep(pause).await;
    }
}

fn pause(events: usize, into_slot: Duration, busy: Duration) -> Option<Duration> {
    busy.checked_sub(into_slot).filter(|pause| events >= CROWDED && !pause.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_crowded_block_waits_and_only_in_the_busy_part_of_a_slot() {
        let pause = |events, into_slot, busy| {
            pause(events, Duration::from_secs(into_slot), Duration::from_secs(busy))
                .map(|pause| pause.as_secs())
        };
        assert_eq!([pause(8, 2, 5), pause(500, 0, 5)], [Some(3), Some(5)]);
        assert_eq!([pause(7, 2, 5), pause(8, 5, 5), pause(8, 60, 5), pause(8, 0, 0)], [None; 4]);
    }
}
