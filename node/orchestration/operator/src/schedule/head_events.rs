//! Handles the beacon nodes' event streams: a head event starts duties, and a reorg triggers a refetch of
//! duties.

use std::sync::Arc;
use std::time::Duration;

use beacon::{BeaconEvent, EventKind};
use tokio::sync::{Notify, mpsc, watch};
use types::Slot;

use crate::clock::SlotClock;
use crate::monitor::state::MonitorState;
use crate::state::duty_cache::DutyCache;
use crate::state::heads::SeenHead;
use crate::state::recent_heads::RecentHead;

/// The task that handles the head, reorg and finality events of the beacon nodes.
pub(crate) struct HeadListener {
    pub clock: Arc<SlotClock>,
    pub duty_cache: Arc<DutyCache>,
    pub wake_fetcher: Arc<Notify>,
    pub monitors: Arc<MonitorState>,
    pub heads: watch::Sender<Option<SeenHead>>,
}

impl HeadListener {
    /// Handles the beacon nodes' events until the channel closes.
    pub(crate) async fn run(self, mut events: mpsc::Receiver<BeaconEvent>) {
        while let Some(event) = events.recv().await {
            match event.kind {
                EventKind::Head(head) => {
                    if head.execution_optimistic {
                        tracing::debug!(slot = %head.slot, "the head is not verified by an execution client");
                        continue;
                    }
                    let now = self.clock.slot();
                    if is_in_future(head.slot, now) {
                        tracing::warn!(slot = %head.slot, %now, node = ?event.node, "head event for a future slot: check the local and beacon node clocks");
                        continue;
                    }
                    let seen = SeenHead {
                        slot: head.slot,
                        block: head.block,
                        first_byte_unix_micros: event.first_byte_unix_micros,
                        head_source: Some(event.node),
                    };
                    let is_timely = self.is_timely(&seen);
                    self.monitors.heads.insert(RecentHead { slot: seen.slot, root: seen.block, is_timely });
                    // Only the first head event of a slot starts its duties.
                    self.heads.send_if_modified(|newest| {
                        let news = is_newer_head(newest.map(|head| head.slot), seen.slot, now);
                        if news {
                            *newest = Some(seen);
                        }
                        news
                    });
                    let stale = self.duty_cache.invalidate(self.clock.epoch_of(head.slot), &head);
                    if !stale.is_empty() {
                        tracing::info!(epochs = ?stale, "duties changed after a reorg; refetching");
                        self.wake_fetcher.notify_one();
                    }
                }
                EventKind::Reorg(reorg) => {
                    tracing::info!(slot = %reorg.slot, depth = reorg.depth, "chain reorg");
                    self.monitors.heads.rewind_to(reorg.new_head_block);
                }
                EventKind::Finalized(finalized) => tracing::info!(epoch = %finalized.epoch, "finalized"),
            }
        }
    }

    /// Returns `true` if the head event arrived well before its slot's attestations were due.
    fn is_timely(&self, head: &SeenHead) -> bool {
        let times = self.clock.times();
        let due = times.votes_due(self.clock.rules().forks_at(head.slot).beacon);
        let came = Duration::from_micros(self.clock.micros_into_slot(head.slot, head.first_byte_unix_micros));
        came.saturating_add(times.timely_block_margin()) <= due
    }
}

/// Returns `true` if `head` is more than one slot ahead of our clock. One slot is tolerated, since peers'
/// clocks may be slightly ahead.
fn is_in_future(head: Slot, now: Slot) -> bool {
    head > now.next()
}

/// Returns `true` if a head event of slot `head` is newer than the stored head event of slot `newest`. Also
/// returns `true` if `newest` is in the future, which happens after our clock was set back.
fn is_newer_head(newest: Option<Slot>, head: Slot, now: Slot) -> bool {
    newest.is_none_or(|newest| head > newest || is_in_future(newest, now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_of_the_future_is_not_believed() {
        assert!(!is_in_future(Slot(8), Slot(9)));
        assert!(!is_in_future(Slot(10), Slot(9)));
        assert!(is_in_future(Slot(11), Slot(9)));
        assert!(is_in_future(Slot(u64::MAX), Slot(9)));
    }

    #[test]
    fn late_and_repeated_heads_are_no_news() {
        assert!(is_newer_head(None, Slot(0), Slot(0)));
        assert!(is_newer_head(Some(Slot(8)), Slot(9), Slot(9)));
        assert!(
            !is_newer_head(Some(Slot(9)), Slot(9), Slot(9)),
            "the same slot again, after a reorganisation"
        );
        assert!(!is_newer_head(Some(Slot(9)), Slot(8), Slot(9)), "a node that is late");
        assert!(is_newer_head(Some(Slot(300)), Slot(9), Slot(9)), "the clock was set back");
    }
}
