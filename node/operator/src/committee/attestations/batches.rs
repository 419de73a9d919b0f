//! The steps that the votes of all committees of a slot share: one commit of the signing history, one verification and one request for those
//! that are ready together (`decisions/0121-committees-share-their-steps.md`).

use std::sync::Arc;
use std::time::Duration;

use beacon::BeaconNodes;
use duty::{Recombined, Signed, Watermark};
use futures::future::join_all;
use tokio::time::Instant;
use types::{PublicKeyBytes, RunnerRole, Slot};

use crate::batching::group_by;
use crate::batching::slot_batcher::{MaxWait, PendingRequest, Reservation, SlotBatcher, answer_in_order};
use crate::clock::{SlotClock, unix_millis};
use crate::committee::attestations::submit::{SubmissionBatcher, submit_batch};
use crate::committee::duties::deadlines;
use crate::committee::signing::recombiner::{MAX_SEPARATE_ROOTS, RecombineJob, RecombineWorker};
use crate::committee::signing::signer::{AttestationJob, Signer};
use crate::committee::{Interpreter, Run};
use crate::pool::Priority;
use crate::state::ranks::Rank;

/// How long votes wait for each other at each step.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BatchWaits {
    pub signing: MaxWait,
    pub recombining: MaxWait,
    /// For committees that only have to open their mailbox.
    pub submitting: MaxWait,
}

impl BatchWaits {
    /// At 12 s: 40 ms for each committee that is missing, and 150, 250 and 50 ms at most. Peers wait for partial signatures, so those wait less.
    pub(crate) fn of(slot_millis: u64) -> Self {
        let part = |part: u32| Duration::from_millis(slot_millis) / part;
        let at_most = |longest| MaxWait { per_missing: part(300), total: part(longest) };
        Self { signing: at_most(80), recombining: at_most(48), submitting: at_most(240) }
    }
}

/// The steps at which a vote is still expected.
#[derive(Default)]
pub(crate) struct BatchReservations {
    pub signing: Option<Reservation>,
    pub recombining: Option<Reservation>,
}

/// The shared steps.
pub(crate) struct AttestationBatches {
    /// What shares have signed so far. Nobody is waited for here.
    pub watermarks: SlotBatcher<Vec<PublicKeyBytes>, Vec<Watermark>>,
    pub signing: SlotBatcher<AttestationJob, Vec<Signed>>,
    /// With whole signatures comes a place among those who submit.
    pub recombining: SlotBatcher<(Slot, RecombineJob), (Vec<Recombined>, Reservation)>,
    pub submitting: SubmissionBatcher,
    clock: Arc<SlotClock>,
}

impl AttestationBatches {
    /// Starts the tasks; they end with the returned handle.
    pub(crate) fn start(
        batch_waits: BatchWaits,
        clock: Arc<SlotClock>,
        signer: &Signer,
        worker: RecombineWorker,
        beacon: BeaconNodes,
    ) -> Self {
        let reader = signer.clone();
        let watermarks = SlotBatcher::start(batch_waits.submitting, move |batch| {
            let reader = reader.clone();
            answer_in_order(batch, move |shares| async move { reader.watermarks(shares).await })
        });
        let signer = signer.clone();
        let signing = SlotBatcher::start(batch_waits.signing, move |batch| {
            let signer = signer.clone();
            answer_in_order(batch, move |jobs| async move { signer.sign_committee_duties(jobs).await })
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
                    let (slots, parts): (Vec<_>, _) = all.into_iter().unzip();
                    let results = worker.recombine(parts, Priority::First).await.unwrap_or_default();
                    let until = Instant::now() + batch_waits.submitting.total;
                    let places = slots.into_iter().map(|slot| submitters.reserve(slot, until));
                    results.into_iter().zip(places).collect()
                };
                join_all(split_by_root(batch).into_iter().map(|group| answer_in_order(group, recombine)))
                    .await;
            }
        });
        Self { watermarks, signing, recombining, submitting, clock }
    }

    /// Announces a vote that begins. Nobody waits for it once half of the time from the slot's votes to its aggregates is over.
    pub(crate) fn reserve(&self, slot: Slot) -> BatchReservations {
        let due = deadlines::due_millis(self.clock.rules(), RunnerRole::Committee, slot);
        let last = self.clock.start_of(slot).saturating_add(due).saturating_add(due / 2);
        let until = Instant::now() + Duration::from_millis(last.saturating_sub(unix_millis()));
        BatchReservations {
            signing: Some(self.signing.reservations().reserve(slot, until)),
            recombining: Some(self.recombining.reservations().reserve(slot, until)),
        }
    }
}

/// Each of few roots is worked on by itself, so that attestations do not wait for sync committee messages. Many roots share one batch.
fn split_by_root<A>(
    batch: Vec<PendingRequest<(Slot, RecombineJob), A>>,
) -> Vec<Vec<PendingRequest<(Slot, RecombineJob), A>>> {
    let groups = group_by(batch, |((_, job), _)| job.tasks.first().map(|task| task.id.root));
    if groups.len() > MAX_SEPARATE_ROOTS { vec![groups.into_iter().flatten().collect()] } else { groups }
}

impl Interpreter {
    /// Announces a committee duty that begins, so that aggregators, the outbox and the shared batches wait for it.
    pub(crate) fn announce_committee_duty(&self, run: &mut Run) {
        self.decided.begin(run.id.slot);
        if run.duty.rank == Rank::Established {
            run.reservations = self.context.batches.reserve(run.id.slot);
        }
        run.reservations.recombining.take_if(|_| run.id.slot < self.isolated_until);
    }
}
