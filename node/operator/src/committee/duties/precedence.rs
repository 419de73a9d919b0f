//! Delays the work of lower [ranks](crate::state::ranks) while established committees attest. The crypto
//! pool's priorities are not enough, because the disk, a remote signer and the network thread have no
//! priorities.
//!
//! **Bound**: each lower rank signs at most [`MAX_CONCURRENT_JOBS`] jobs at a time, plus as many messages of
//! its committee duties. Further jobs wait in their duties' tasks.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::time::{Instant, timeout_at};
use types::{CommitteeId, Slot};

use crate::state::ranks::Rank;

/// Lower ranks yield for at most 1/12 of a slot (1 s of 12 s). A committee duty that starts by the clock then
/// has half of its first round left.
const YIELD_SLOT_DIVISOR: u32 = 12;
/// Maximum number of signing jobs that one lower rank runs at a time.
const MAX_CONCURRENT_JOBS: usize = 2;

/// The established committees whose attestations of one slot are in progress.
struct AttestingCommittees {
    slot: Slot,
    committees: BTreeSet<CommitteeId>,
    /// When lower ranks stop yielding. Attestations that take longer are not waiting for the CPU.
    until: Instant,
}

/// Decides when the signing jobs of lower-ranked validators may run.
#[derive(Default)]
pub(crate) struct SigningPrecedence {
    attesting: watch::Sender<Option<AttestingCommittees>>,
    for_attestations: RankPermits,
    for_other_duties: RankPermits,
}

/// Limits the concurrent signing jobs of each of the two lower ranks.
struct RankPermits {
    unproven: Semaphore,
    last: Semaphore,
}

impl Default for RankPermits {
    fn default() -> Self {
        Self { unproven: Semaphore::new(MAX_CONCURRENT_JOBS), last: Semaphore::new(MAX_CONCURRENT_JOBS) }
    }
}

impl SigningPrecedence {
    /// Records that these established committees begin to attest, so that lower ranks yield to them.
    pub(crate) fn begin(&self, slot: Slot, committees: BTreeSet<CommitteeId>, slot_millis: u64) {
        let until = Instant::now() + Duration::from_millis(slot_millis) / YIELD_SLOT_DIVISOR;
        self.attesting.send_replace(Some(AttestingCommittees { slot, committees, until }));
    }

    /// Records that a committee's attestations were submitted or have failed.
    pub(crate) fn end(&self, slot: Slot, committee: CommitteeId) {
        self.attesting.send_if_modified(|attesting| {
            let attesting = attesting.as_mut().filter(|attesting| attesting.slot == slot);
            attesting.is_some_and(|attesting| {
                attesting.committees.remove(&committee) && attesting.committees.is_empty()
            })
        });
    }

    /// Waits while established committees are attesting, for at most 1/12 of a slot.
    pub(crate) async fn yield_to_attestations(&self) {
        let end = |attesting: &Option<AttestingCommittees>| {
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

    /// Waits until a job of this rank may sign, and returns the permit to hold meanwhile. Established
    /// validators never wait, and need no permit.
    pub(crate) async fn acquire(&self, rank: Rank) -> Option<SemaphorePermit<'_>> {
        self.acquire_from(&self.for_other_duties, rank).await
    }

    /// Like [`Self::acquire`], but with separate permits for the messages of attestations and blocks. Their
    /// QBFT round would expire behind hundreds of selection proofs or exits at a remote signer, and their
    /// committee's task waits for them inline.
    pub(crate) async fn acquire_for_attestation(&self, rank: Rank) -> Option<SemaphorePermit<'_>> {
        self.acquire_from(&self.for_attestations, rank).await
    }

    /// Takes the rank's permit from `permits`, then waits for the attestations of established committees.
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

    fn while_two_attest() -> SigningPrecedence {
        let precedence = SigningPrecedence::default();
        precedence.begin(Slot(5), [committee(1), committee(2)].into(), 12_000);
        precedence
    }

    #[tokio::test(start_paused = true)]
    async fn lower_ranks_go_on_with_the_last_established_attestation() {
        let precedence = while_two_attest();
        let mut waiting = Box::pin(precedence.acquire(Rank::Unproven));
        assert!(precedence.acquire(Rank::Established).now_or_never().is_some());
        for (slot, number) in [(5, 1), (4, 2), (5, 2)] {
            assert!(futures::poll!(&mut waiting).is_pending());
            precedence.end(Slot(slot), committee(number));
        }
        assert!(futures::poll!(&mut waiting).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn an_attestation_that_hangs_holds_them_for_a_second() {
        let (precedence, began) = (while_two_attest(), Instant::now());
        precedence.acquire(Rank::Last).await;
        precedence.acquire(Rank::Last).await;
        assert_eq!(began.elapsed(), Duration::from_secs(1));
    }

    #[tokio::test]
    async fn those_served_last_take_no_place_from_a_newcomer() {
        let precedence = SigningPrecedence::default();
        let _signing = [precedence.acquire(Rank::Last).await, precedence.acquire(Rank::Last).await];
        assert!(precedence.acquire(Rank::Last).now_or_never().is_none());
        assert!(precedence.acquire(Rank::Unproven).now_or_never().is_some());
    }
}
