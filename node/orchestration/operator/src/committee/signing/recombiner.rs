//! Recombines partial signatures into full signatures and verifies them, on the crypto pool.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crypto::threshold::CoefficientCache;
use duty::{CommitteeKeys, RecombineResult, RecombineTask, recombine_with_keys};
use parking_lot::Mutex;
use types::CommitteeId;

use crate::batching::batcher::Batcher;
use crate::pool::{CryptoPool, Priority};
use crate::state::urgency::Urgency;

/// A duty with at most this many signing roots recombines each root's signatures in a separate batch, so that
/// the first results are ready sooner. A duty with more roots uses one batch, which needs less CPU in total.
pub(crate) const MAX_SEPARATE_ROOTS: usize = 2;

/// The partial signatures of one duty that are to be recombined, with the keys to verify them.
pub(crate) struct RecombineJob {
    pub committee: CommitteeId,
    pub keys: Arc<CommitteeKeys>,
    pub tasks: Vec<RecombineTask>,
}

/// Recombines and verifies signatures, either at once or in a batch with those of other non-urgent duties.
/// Verifying many signatures of one root costs little more than verifying one.
pub(crate) struct Recombiner {
    worker: RecombineWorker,
    batcher: Batcher<RecombineJob, Vec<RecombineResult>>,
}

impl Recombiner {
    /// Starts the batching task. `window` is how long it collects the jobs that can be deferred.
    pub(crate) fn start(worker: RecombineWorker, window: Duration) -> Self {
        let batching = worker.clone();
        let batcher = Batcher::start(window, move |all| {
            let worker = batching.clone();
            async move { worker.recombine(all, Priority::Later).await.unwrap_or_default() }
        });
        Self { worker, batcher }
    }

    /// Returns the recombined signatures of one duty, or `None` during shutdown.
    pub(crate) async fn recombine(
        &self,
        parts: RecombineJob,
        urgency: Urgency,
    ) -> Option<Vec<RecombineResult>> {
        if urgency.is_batched() {
            self.batcher.request(parts).await
        } else {
            self.worker.recombine(vec![parts], urgency.priority()).await?.pop()
        }
    }
}

/// Runs the BLS recombination and verification of a batch on the crypto pool.
#[derive(Clone)]
pub(crate) struct RecombineWorker {
    pool: CryptoPool,
    coefficients: Arc<CoefficientCaches>,
    /// The number of signatures in each batch so far, for tests.
    #[cfg(test)]
    pub batches: Arc<Mutex<Vec<usize>>>,
}

impl RecombineWorker {
    pub(crate) fn new(pool: CryptoPool) -> Self {
        Self {
            pool,
            coefficients: Arc::default(),
            #[cfg(test)]
            batches: Arc::default(),
        }
    }

    /// Returns the recombined signatures of each job, in order, or `None` during shutdown.
    pub(crate) async fn recombine(
        &self,
        all: Vec<RecombineJob>,
        priority: Priority,
    ) -> Option<Vec<Vec<RecombineResult>>> {
        let worker = self.clone();
        self.pool.run_at_priority(priority, move || worker.recombine_isolating_failures(&all)).await.ok()
    }

    /// Recombines all jobs in one batch, then isolates failures: if several committees had any, each retries
    /// its failed jobs in a batch of its own.
    ///
    /// A batch stops using an operator's partial signatures once many of them are invalid. So bad signatures
    /// in one committee can exclude that operator's valid ones in another, which without the retry could miss
    /// its quorum.
    fn recombine_isolating_failures(&self, all: &[RecombineJob]) -> Vec<Vec<RecombineResult>> {
        let mut results = self.recombine_batch(&all.iter().collect::<Vec<_>>());
        let failed = all.iter().zip(&results).filter(|(_, results)| has_failure(results));
        let failed: BTreeSet<_> = failed.map(|(parts, _)| parts.committee).collect();
        if failed.len() > 1 {
            for committee in failed {
                let (own, places): (Vec<_>, Vec<_>) = all
                    .iter()
                    .zip(&mut results)
                    .filter(|(parts, results)| parts.committee == committee && has_failure(results))
                    .unzip();
                let retried = self.recombine_batch(&own);
                places.into_iter().zip(retried).for_each(|(place, results)| *place = results);
            }
        }
        results
    }

    /// Recombines and verifies the signatures of all these jobs together, blocking the thread.
    fn recombine_batch(&self, all: &[&RecombineJob]) -> Vec<Vec<RecombineResult>> {
        let tasks: Vec<_> =
            all.iter().flat_map(|parts| parts.tasks.iter().map(|task| (parts.keys.as_ref(), task))).collect();
        #[cfg(test)]
        self.batches.lock().push(tasks.len());
        let mut cache = self.coefficients.take_or_create();
        let mut made = recombine_with_keys(&tasks, &mut cache, &mut rand::rng()).into_iter();
        self.coefficients.return_to_pool(cache);
        all.iter().map(|parts| made.by_ref().take(parts.tasks.len()).collect()).collect()
    }
}

/// Returns `true` if any recombined signature failed to verify.
fn has_failure(results: &[RecombineResult]) -> bool {
    results.iter().any(|one| one.result.is_err())
}

/// A pool of Lagrange coefficient caches. Each batch borrows one, so that no lock is held during BLS
/// arithmetic.
///
/// **Bound**: at most [`Self::CAPACITY`] caches are kept, and each cache is bounded itself.
#[derive(Default)]
struct CoefficientCaches(Mutex<Vec<CoefficientCache>>);

impl CoefficientCaches {
    /// Maximum number of caches kept in the pool.
    const CAPACITY: usize = 8;

    /// Takes a Lagrange coefficient cache from the pool, or creates an empty one.
    fn take_or_create(&self) -> CoefficientCache {
        self.0.lock().pop().unwrap_or_default()
    }

    /// Puts a Lagrange coefficient cache back into the pool, or drops it if the pool is full.
    fn return_to_pool(&self, cache: CoefficientCache) {
        let mut kept = self.0.lock();
        if kept.len() < Self::CAPACITY {
            kept.push(cache);
        }
    }
}
