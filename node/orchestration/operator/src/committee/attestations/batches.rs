//! Batches the attestation work of all committees in a slot. Committees that are ready at the same time share
//! one write to the slashing protection database, one signature verification and one request to the beacon
//! nodes (`decisions/0121-committees-share-their-steps.md`).

use std::sync::Arc;
use std::time::Duration;

use beacon::BeaconNodes;
use duty::{RecombineResult, SigningResult, Watermark};
use futures::future::join_all;
use tokio::time::Instant;
use types::rules::Timetable;
use types::{PublicKeyBytes, Slot};

use crate::batching::group_by;
use crate::batching::slot_batcher::{
    MaxBatchDelay, PendingRequest, Reservation, SlotBatcher, run_batch_and_reply,
};
use crate::clock::{SlotClock, unix_millis};
use crate::committee::attestations::submit::{SubmissionBatcher, submit_batch};
use crate::committee::signing::recombiner::{MAX_SEPARATE_ROOTS, RecombineJob, RecombineWorker};
use crate::committee::signing::signer::{AttestationJob, DutySigner};
use crate::committee::{DutyRun, EffectExecutor};
use crate::pool::Priority;
use crate::state::ranks::PriorityTier;

/// Maximum time for which a batch of attestations waits for further committees before it is signed,
/// recombined or submitted.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BatchDelays {
    pub signing: MaxBatchDelay,
    pub recombining: MaxBatchDelay,
    /// How long a batch waits for more committees before its attestations are submitted. This is shorter than
    /// the waits before signing and recombining, because the awaited committees already have their full
    /// signatures and will join almost at once.
    pub submitting: MaxBatchDelay,
}

impl BatchDelays {
    /// Takes from the timetable how long each attestation batch may wait for more committees.
    pub(crate) fn new(times: Timetable) -> Self {
        let at_most = |total| MaxBatchDelay { per_missing: times.batch_wait_per_committee(), total };
        Self {
            signing: at_most(times.signing_batch()),
            recombining: at_most(times.recombining_batch()),
            submitting: at_most(times.submitting_batch()),
        }
    }
}

/// A committee duty's reserved places in the signing and recombination batches that all committees share.
/// Each batch waits for the duty until it uses or drops its reservation.
#[derive(Default)]
pub(crate) struct BatchReservations {
    pub signing: Option<Reservation>,
    pub recombining: Option<Reservation>,
}

/// A committee's recombination job with its slot, and the channel for the result.
type RecombineRequest = PendingRequest<(Slot, RecombineJob), (Vec<RecombineResult>, Reservation)>;

/// The batchers that all committees share for attestations and sync committee messages: reading watermarks,
/// signing, recombining and submitting.
pub(crate) struct AttestationBatchers {
    /// Reads the highest source and target epochs that shares have signed (their watermarks). This batcher
    /// never waits for further committees.
    pub watermarks: SlotBatcher<Vec<PublicKeyBytes>, Vec<Watermark>>,
    pub signing: SlotBatcher<AttestationJob, Vec<SigningResult>>,
    /// Recombines partial signatures into full signatures and verifies them. Also tells the submission
    /// batcher to wait for the resulting attestations.
    pub recombining: SlotBatcher<(Slot, RecombineJob), (Vec<RecombineResult>, Reservation)>,
    pub submitting: SubmissionBatcher,
    clock: Arc<SlotClock>,
}

impl AttestationBatchers {
    /// Starts the four batching tasks: for watermarks, signing, recombining and submitting. The tasks end
    /// when the returned value is dropped.
    pub(crate) fn start(
        batch_waits: BatchDelays,
        clock: Arc<SlotClock>,
        signer: &DutySigner,
        worker: RecombineWorker,
        beacon: BeaconNodes,
    ) -> Self {
        let reader = signer.clone();
        let watermarks = SlotBatcher::start(batch_waits.submitting, move |batch| {
            let reader = reader.clone();
            run_batch_and_reply(batch, move |shares| async move { reader.read_watermarks(shares).await })
        });
        let signer = signer.clone();
        let signing = SlotBatcher::start(batch_waits.signing, move |batch| {
            let signer = signer.clone();
            run_batch_and_reply(batch, move |jobs| async move { signer.sign_committee_duties(jobs).await })
        });
        let rules = Arc::clone(clock.rules());
        let submitting = SlotBatcher::start(batch_waits.submitting, move |batch| {
            submit_batch(&beacon, &rules, batch);
            std::future::ready(())
        });
        let submitters = submitting.reservations().clone();
        let recombining = SlotBatcher::start(batch_waits.recombining, move |batch| {
            let (worker, submitters) = (worker.clone(), submitters.clone());
            async move {
                let recombine = async |all: Vec<(Slot, RecombineJob)>| {
                    let (slots, jobs): (Vec<_>, _) = all.into_iter().unzip();
                    let results = worker.recombine(jobs, Priority::First).await.unwrap_or_default();
                    let until = Instant::now() + batch_waits.submitting.total;
                    let reservations = slots.into_iter().map(|slot| submitters.reserve(slot, until));
                    results.into_iter().zip(reservations).collect()
                };
                join_all(split_by_root(batch).into_iter().map(|group| run_batch_and_reply(group, recombine)))
                    .await;
            }
        });
        Self { watermarks, signing, recombining, submitting, clock }
    }

    /// Reserves room for a starting committee duty in the signing and recombination batches of `slot`, so
    /// that they wait for it. The reservations expire halfway between the attestation deadline and the
    /// aggregation deadline.
    pub(crate) fn reserve(&self, slot: Slot) -> BatchReservations {
        let fork = self.clock.rules().forks_at(slot).beacon;
        let last = self.clock.at(slot, self.clock.times().batches_until(fork));
        let until = Instant::now() + Duration::from_millis(last.saturating_sub(unix_millis()));
        BatchReservations {
            signing: Some(self.signing.reservations().reserve(slot, until)),
            recombining: Some(self.recombining.reservations().reserve(slot, until)),
        }
    }
}

/// Splits a batch of recombination requests by signing root, so that attestations need not wait for sync
/// committee messages. A batch with more than [`MAX_SEPARATE_ROOTS`] roots is not split.
fn split_by_root(batch: Vec<RecombineRequest>) -> Vec<Vec<RecombineRequest>> {
    let groups = group_by(batch, |((_, job), _)| job.tasks.first().map(|task| task.id.root));
    if groups.len() > MAX_SEPARATE_ROOTS { vec![groups.into_iter().flatten().collect()] } else { groups }
}

impl EffectExecutor {
    /// Marks a committee's attestations as in progress, so that its aggregation duties and queued outgoing
    /// messages wait for them. If the duty has the highest scheduling priority, also makes the signing and
    /// recombination batches, which all committees share, wait for it.
    pub(crate) fn mark_attestations_in_progress(&self, run: &mut DutyRun) {
        self.decided.mark_in_progress(run.id.slot);
        if run.duty.rank == PriorityTier::Established {
            run.reservations = self.context.batches.reserve(run.id.slot);
        }
        run.reservations.recombining.take_if(|_| run.id.slot < self.isolated_until);
    }
}
