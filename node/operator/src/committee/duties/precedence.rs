//! Keeps the work of lower [ranks](crate::state::ranks) out of the moment in which established committees vote. Priorities alone would not: the
//! disk, a remote signer and the network's thread know none.
//!
//! **Bound**: [`MAX_CONCURRENT_JOBS`] jobs of each lower rank sign at a time, and as many messages of its votes. The others wait in their duties.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::time::{Instant, timeout_at};
use types::{CommitteeId, Slot};

use crate::state::ranks::Rank;

/// The part of a slot for which lower ranks give way: 1 s at 12 s. A vote that begins by the clock then has half of its first round left.
const YIELD_SLOT_DIVISOR: u32 = 12;
const MAX_CONCURRENT_JOBS: usize = 2;

/// The established committees whose votes of a slot are under way.
struct Attesting {
    slot: Slot,
    committees: BTreeSet<CommitteeId>,
    /// Votes that take longer wait for something else than the processor.
    until: Instant,
}

/// Who may go on, and when.
#[derive(Default)]
pub(crate) struct Precedence {
    attesting: watch::Sender<Option<Attesting>>,
    for_attestations: RankPermits,
    for_other_duties: RankPermits,
}

/// The jobs of lower ranks that may sign now.
struct RankPermits {
    unproven: Semaphore,
    last: Semaphore,
}

impl Default for RankPermits {
    fn default() -> Self {
        Self { unproven: Semaphore::new(MAX_CONCURRENT_JOBS), last: Semaphore::new(MAX_CONCURRENT_JOBS) }
    }
}

impl Precedence {
    /// The votes of these established committees begin.
    pub(crate) fn begin(&self, slot: Slot, committees: BTreeSet<CommitteeId>, slot_millis: u64) {
        let until = Instant::now() + Duration::from_millis(slot_millis) / YIELD_SLOT_DIVISOR;
        self.attesting.send_replace(Some(Attesting { slot, committees, until }));
    }

    /// A committee's vote is submitted, or has failed.
    pub(crate) fn end(&self, slot: Slot, committee: CommitteeId) {
        self.attesting.send_if_modified(|attesting| {
            let attesting = attesting.as_mut().filter(|attesting| attesting.slot == slot);
            attesting.is_some_and(|attesting| {
                attesting.committees.remove(&committee) && attesting.committees.is_empty()
            })
        });
    }

    /// Waits while established votes are under way.
    pub(crate) async fn yield_to_attestations(&self) {
        let end = |attesting: &Option<Attesting>| {
            attesting
                .as_ref()
                .filter(|attesting| !attesting.committees.is_empty())
                .map(|attesting| attesting.until)
        };
        let until = end(&self.attesting.borrow());
        if let Some(until) = until {
            let mut attesting = self.attesting.subscribe();
            let _ = timeout_at(until, attesting.wait_for(|attesting| end(attesting).is_none())).await;
        }
    }

    /// Waits until a job of this rank may sign; it does so while it holds the answer. An established one never waits.
    pub(crate) async fn acquire(&self, rank: Rank) -> Option<SemaphorePermit<'_>> {
        self.acquire_from(&self.for_other_duties, rank).await
    }

    /// The same for a message of a vote. Its round would be over before a remote signer is through with hundreds of selection proofs or exits,
    /// and its committee's task, which may have a block too, waits with it.
    pub(crate) async fn acquire_for_attestation(&self, rank: Rank) -> Option<SemaphorePermit<'_>> {
        self.acquire_from(&self.for_attestations, rank).await
    }

    async fn acquire_from<'a>(&self, permits: &'a RankPermits, rank: Rank) -> Option<SemaphorePermit<'a>> {
        let permits = match rank {
            Rank::Established => return None,
            Rank::Unproven => &permits.unproven,
            Rank::Last => &permits.last,
        };
        let permit = permits.acquire().await.ok();
        self.yield_to_attestations().await;
        permit
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::state::ranks::tests::committee;

    fn while_two_vote() -> Precedence {
        let precedence = Precedence::default();
        precedence.begin(Slot(5), [committee(1), committee(2)].into(), 12_000);
        precedence
    }

    #[tokio::test(start_paused = true)]
    async fn lower_ranks_go_on_with_the_last_established_vote() {
        let precedence = while_two_vote();
        let mut waiting = Box::pin(precedence.acquire(Rank::Unproven));
        assert!(precedence.acquire(Rank::Established).now_or_never().is_some());
        for (slot, number) in [(5, 1), (4, 2), (5, 2)] {
            assert!(futures::poll!(&mut waiting).is_pending());
            precedence.end(Slot(slot), committee(number));
        }
        assert!(futures::poll!(&mut waiting).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn a_vote_that_hangs_holds_them_for_a_second() {
        let (precedence, began) = (while_two_vote(), Instant::now());
        precedence.acquire(Rank::Last).await;
        precedence.acquire(Rank::Last).await;
        assert_eq!(began.elapsed(), Duration::from_secs(1));
    }

    #[tokio::test]
    async fn those_served_last_take_no_place_from_a_newcomer() {
        let precedence = Precedence::default();
        let _signing = [precedence.acquire(Rank::Last).await, precedence.acquire(Rank::Last).await];
        assert!(precedence.acquire(Rank::Last).now_or_never().is_none());
        assert!(precedence.acquire(Rank::Unproven).now_or_never().is_some());
    }
}
