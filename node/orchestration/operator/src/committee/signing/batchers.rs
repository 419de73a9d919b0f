//! The tasks that sign what can be deferred, in batches across committees.
//!
//! Registrations have a task of their own. A batch is answered only when all of it is signed, and a remote
//! signer may need a minute for thousands of them.

use std::sync::Arc;

use tokio::sync::Semaphore;
use types::Signable;
use types::rules::Timetable;

use crate::batching::batcher::Batcher;
use crate::committee::signing::signer::{DutySigner, SignJob, SignResult};
use crate::pool::Priority;

/// Maximum number of batches of registrations that are being signed. With a remote signer each one occupies a
/// blocking thread, which blocks and attestations need too.
const MAX_REGISTRATION_BATCHES: usize = 16;

/// Handles to the two batching tasks. They end when this is dropped.
pub(crate) struct SigningBatchers {
    in_slot: Batcher<SignJob, Vec<SignResult>>,
    registrations: Batcher<SignJob, Vec<SignResult>>,
}

impl SigningBatchers {
    pub(crate) fn start(signer: &DutySigner, times: Timetable) -> Self {
        let own = signer.clone();
        let in_slot = Batcher::start(times.in_slot_signing_batch(), move |jobs| {
            let signer = own.clone();
            async move { signer.sign_batch(jobs, Priority::Later).await }
        });
        let own = signer.clone();
        let turns = Arc::new(Semaphore::new(MAX_REGISTRATION_BATCHES));
        let registrations = Batcher::start(times.deferred_batch(), move |jobs| {
            sign_in_turn(own.clone(), Arc::clone(&turns), jobs)
        });
        Self { in_slot, registrations }
    }

    /// Signs `job` with the next batch of its kind. Returns nothing during shutdown.
    pub(crate) async fn sign(&self, job: SignJob) -> Vec<SignResult> {
        let (_, request) = &job;
        let registers = request.tasks.iter().any(|task| matches!(task.object, Signable::Registration(_)));
        let batcher = if registers { &self.registrations } else { &self.in_slot };
        batcher.request(job).await.unwrap_or_default()
    }
}

async fn sign_in_turn(signer: DutySigner, turns: Arc<Semaphore>, jobs: Vec<SignJob>) -> Vec<Vec<SignResult>> {
    let _turn = turns.acquire().await;
    signer.sign_batch(jobs, Priority::Later).await
}
