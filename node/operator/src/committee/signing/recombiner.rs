//! From partial signatures to whole ones, on the crypto pool.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use common::sync::Mutex;
use crypto::threshold::CoefficientCache;
use duty::{CommitteeKeys, RecombineTask, Recombined, recombine_each};
use types::CommitteeId;

use crate::batching::batcher::Batcher;
use crate::pool::{CryptoPool, Priority};

/// Roots that are worked on one by one; with more of them the shared batch saves more than the order gains.
pub(crate) const MAX_SEPARATE_ROOTS: usize = 2;

/// Signatures of one duty to be put together.
pub(crate) struct RecombineJob {
    pub committee: CommitteeId,
    pub keys: Arc<CommitteeKeys>,
    pub tasks: Vec<RecombineTask>,
}

/// Recombines and verifies, at once or together with what else comes soon: many signatures of one root are verified for little more than one.
pub(crate) struct Recombiner {
    worker: RecombineWorker,
    gathered: Batcher<RecombineJob, Vec<Recombined>>,
}

impl Recombiner {
    /// `pause` is how long duties that can wait are batched.
    pub(crate) fn start(worker: RecombineWorker, pause: Duration) -> Self {
        let patient = worker.clone();
        let gathered = Batcher::start(pause, move |all| {
            let worker = patient.clone();
            async move { worker.recombine(all, Priority::Later).await.unwrap_or_default() }
        });
        Self { worker, gathered }
    }

    /// The whole signatures of one duty; `None` while the node stops.
    pub(crate) async fn recombine(
        &self,
        parts: RecombineJob,
        can_wait: bool,
        priority: Priority,
    ) -> Option<Vec<Recombined>> {
        if can_wait {
            self.gathered.ask(parts).await
        } else {
            self.worker.recombine(vec![parts], priority).await?.pop()
        }
    }
}

/// Does the mathematics.
#[derive(Clone)]
pub(crate) struct RecombineWorker {
    pool: CryptoPool,
    coefficients: Arc<CoefficientCaches>,
    /// How many signatures each batch had.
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

    /// The signatures of each duty, in their order; `None` while the node stops.
    pub(crate) async fn recombine(
        &self,
        all: Vec<RecombineJob>,
        priority: Priority,
    ) -> Option<Vec<Vec<Recombined>>> {
        let worker = self.clone();
        self.pool.run_at(priority, move || worker.recombine_isolating_failures(&all)).await.ok()
    }

    /// A batch stops looking for the good parts of an operator with many bad ones. That must not cost another committee its quorum, so a
    /// committee in which something fails is judged again by itself.
    fn recombine_isolating_failures(&self, all: &[RecombineJob]) -> Vec<Vec<Recombined>> {
        let mut results = self.batch(&all.iter().collect::<Vec<_>>());
        let failed = all.iter().zip(&results).filter(|(_, results)| has_failure(results));
        let failed: BTreeSet<_> = failed.map(|(parts, _)| parts.committee).collect();
        if failed.len() > 1 {
            for committee in failed {
                let (own, places): (Vec<_>, Vec<_>) = all
                    .iter()
                    .zip(&mut results)
                    .filter(|(parts, results)| parts.committee == committee && has_failure(results))
                    .unzip();
                places.into_iter().zip(self.batch(&own)).for_each(|(place, results)| *place = results);
            }
        }
        results
    }

    fn batch(&self, all: &[&RecombineJob]) -> Vec<Vec<Recombined>> {
        let tasks: Vec<_> =
            all.iter().flat_map(|parts| parts.tasks.iter().map(|task| (parts.keys.as_ref(), task))).collect();
        #[cfg(test)]
        self.batches.lock().push(tasks.len());
        let mut cache = self.coefficients.take();
        let mut made = recombine_each(&tasks, &mut cache, &mut rand::rng()).into_iter();
        self.coefficients.give_back(cache);
        all.iter().map(|parts| made.by_ref().take(parts.tasks.len()).collect()).collect()
    }
}

/// Whether a signature did not verify.
pub(crate) fn has_failure(results: &[Recombined]) -> bool {
    results.iter().any(|one| one.result.is_err())
}

/// Caches of Lagrange coefficients, lent to whoever recombines, so that no lock is held over mathematics.
///
/// **Bound**: [`Self::CAPACITY`] caches are kept; each is bounded itself.
#[derive(Default)]
struct CoefficientCaches(Mutex<Vec<CoefficientCache>>);

impl CoefficientCaches {
    const CAPACITY: usize = 8;

    fn take(&self) -> CoefficientCache {
        self.0.lock().pop().unwrap_or_default()
    }

    fn give_back(&self, cache: CoefficientCache) {
        let mut kept = self.0.lock();
        if kept.len() < Self::CAPACITY {
            kept.push(cache);
        }
    }
}
