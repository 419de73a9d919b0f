//! Delays the signing work of low-priority clusters, such as new or failing ones, until the attestations of
//! working clusters are done (see [ranks](crate::state::ranks)). The crypto pool's priorities are not enough,
//! because the disk, a remote signer and the network thread have no priorities.
//!
//! **Bound**: each of the two low priority levels signs at most [`MAX_CONCURRENT_JOBS`] jobs at a time, plus
//! as many messages of its committee duties. Further jobs wait in their duties' tasks.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::time::{Instant, timeout_at};
use types::{CommitteeId, Slot};

use crate::state::ranks::PriorityTier;
use crate::state::urgency::{Pace, Urgency};

/// Maximum number of concurrent signing jobs for each of the two low priority levels
/// (`PriorityTier::Unproven` and `PriorityTier::Last`).
const MAX_CONCURRENT_JOBS: usize = 2;

/// The top-priority committees (`PriorityTier::Established`) whose attestations of one slot are still in
/// progress.
struct AttestingCommittees {
    slot: Slot,
    committees: BTreeSet<CommitteeId>,
    /// The time at which low-priority signing jobs stop waiting for these attestations. An attestation that
    /// is still unfinished by then is delayed by something other than our CPU, so waiting longer would not
    /// help it.
    until: Instant,
}

/// Gives the attestations of working clusters precedence in signing: it delays and limits the signing jobs of
/// low-priority validators, such as those of new or failing clusters.
#[derive(Default)]
pub(crate) struct SigningThrottle {
    attesting: watch::Sender<Option<AttestingCommittees>>,
    for_attestations: JobSemaphores,
    for_other_duties: JobSemaphores,
}

/// Semaphores that limit the concurrent signing jobs of low-priority validators. There is one for new or
/// failing clusters, and one for owners that are configured to be served last.
struct JobSemaphores {
    unproven: Semaphore,
    last: Semaphore,
}

impl Default for JobSemaphores {
    fn default() -> Self {
        Self { unproven: Semaphore::new(MAX_CONCURRENT_JOBS), last: Semaphore::new(MAX_CONCURRENT_JOBS) }
    }
}

impl SigningThrottle {
    /// Records that these top-priority committees begin to attest, so that low-priority signing jobs wait for
    /// them, for at most `max_wait`.
    pub(crate) fn mark_attesting(&self, slot: Slot, committees: BTreeSet<CommitteeId>, max_wait: Duration) {
        let until = Instant::now() + max_wait;
        self.attesting.send_replace(Some(AttestingCommittees { slot, committees, until }));
    }

    /// Records that a committee's attestations were submitted or have failed, so that low-priority signing
    /// jobs stop waiting for them.
    pub(crate) fn mark_attesting_ended(&self, slot: Slot, committee: CommitteeId) {
        self.attesting.send_if_modified(|attesting| {
            let attesting = attesting.as_mut().filter(|attesting| attesting.slot == slot);
            attesting.is_some_and(|attesting| {
                attesting.committees.remove(&committee) && attesting.committees.is_empty()
            })
        });
    }

    /// If top-priority committees are attesting, returns a future that ends when they are done, at the latest
    /// 1/12 of a slot after they began.
    pub(crate) fn attestations_in_progress(&self) -> Option<impl Future<Output = ()> + use<>> {
        let end = |attesting: &Option<AttestingCommittees>| {
            let attesting = attesting.as_ref()?;
            (!attesting.committees.is_empty()).then_some(attesting.until)
        };
        let until = end(&self.attesting.borrow()).filter(|until| Instant::now() < *until)?;
        let mut attesting = self.attesting.subscribe();
        Some(async move {
            let _ = timeout_at(until, attesting.wait_for(|attesting| end(attesting).is_none())).await;
        })
    }

    /// Waits while top-priority committees are attesting, for at most 1/12 of a slot.
    pub(crate) async fn yield_to_attestations(&self) {
        if let Some(attestations) = self.attestations_in_progress() {
            attestations.await;
        }
    }

    /// Waits until a signing job may run, and returns the semaphore permit to keep while it runs.
    /// Top-priority jobs never wait, and get `None`.
    ///
    /// Attestations have their own semaphores, because hundreds of selection proofs or exits may be queued.
    /// Waiting behind them would block the committee's task until the QBFT round might have expired.
    pub(crate) async fn acquire_permit(&self, urgency: Urgency) -> Option<SemaphorePermit<'_>> {
        let permits = if urgency.pace == Pace::Now { &self.for_attestations } else { &self.for_other_duties };
        let permits = match urgency.rank {
            PriorityTier::Established => return None,
            PriorityTier::Unproven => &permits.unproven,
            PriorityTier::Last => &permits.last,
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

    const ESTABLISHED: Urgency = Urgency { pace: Pace::Soon, rank: PriorityTier::Established };
    const UNPROVEN: Urgency = Urgency { rank: PriorityTier::Unproven, ..ESTABLISHED };
    const LAST: Urgency = Urgency { rank: PriorityTier::Last, ..ESTABLISHED };

    fn while_two_attest() -> SigningThrottle {
        let precedence = SigningThrottle::default();
        precedence.mark_attesting(Slot(5), [committee(1), committee(2)].into(), Duration::from_secs(1));
        precedence
    }

    #[tokio::test(start_paused = true)]
    async fn lower_ranks_go_on_with_the_last_established_attestation() {
        let precedence = while_two_attest();
        let mut waiting = Box::pin(precedence.acquire_permit(UNPROVEN));
        assert!(precedence.acquire_permit(ESTABLISHED).now_or_never().is_some());
        for (slot, number) in [(5, 1), (4, 2), (5, 2)] {
            assert!(futures::poll!(&mut waiting).is_pending());
            precedence.mark_attesting_ended(Slot(slot), committee(number));
        }
        assert!(futures::poll!(&mut waiting).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn an_attestation_that_hangs_holds_them_for_a_second() {
        let (precedence, began) = (while_two_attest(), Instant::now());
        precedence.acquire_permit(LAST).await;
        precedence.acquire_permit(LAST).await;
        assert_eq!(began.elapsed(), Duration::from_secs(1));
        assert!(precedence.attestations_in_progress().is_none(), "a paused relay lane would spin");
    }

    #[tokio::test]
    async fn those_served_last_take_no_place_from_a_newcomer() {
        let precedence = SigningThrottle::default();
        let _signing = [precedence.acquire_permit(LAST).await, precedence.acquire_permit(LAST).await];
        assert!(precedence.acquire_permit(LAST).now_or_never().is_none());
        assert!(precedence.acquire_permit(UNPROVEN).now_or_never().is_some());
    }
}
