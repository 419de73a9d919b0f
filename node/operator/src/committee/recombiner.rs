//! From partial signatures to whole ones, on the crypto pool.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crypto::threshold::CoefficientCache;
use duty::{CommitteeKeys, RecombineTask, Recombined, recombine_each};

use crate::batching::gathered::Gathered;
use crate::pool::{CryptoPool, Priority};

/// Signatures of one duty to be put together, with the keys of its committee.
pub(crate) type Parts = (Arc<CommitteeKeys>, Vec<RecombineTask>);

/// Recombines and verifies, at once or together with what else comes soon: many signatures of one root are verified for little more than one.
pub(crate) struct Recombiner {
    worker: Worker,
    gathered: Gathered<Parts, Vec<Recombined>>,
}

impl Recombiner {
    /// `pause` is how long duties that can wait are batched.
    pub(crate) fn start(pool: CryptoPool, pause: Duration) -> Self {
        let worker = Worker { pool, coefficients: Arc::default() };
        let patient = worker.clone();
        let gathered = Gathered::start(pause, move |all| {
            let worker = patient.clone();
            async move { worker.recombine(all, Priority::Later).await.unwrap_or_default() }
        });
        Self { worker, gathered }
    }

    /// The whole signatures of one duty; `None` while the node stops.
    pub(crate) async fn recombine(
        &self,
        parts: Parts,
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

#[derive(Clone)]
struct Worker {
    pool: CryptoPool,
    coefficients: Arc<Coefficients>,
}

impl Worker {
    /// The signatures of each duty, in their order; `None` while the node stops.
    async fn recombine(&self, all: Vec<Parts>, priority: Priority) -> Option<Vec<Vec<Recombined>>> {
        let mut cache = self.coefficients.take();
        let work = move || {
            let tasks: Vec<_> =
                all.iter().flat_map(|(keys, tasks)| tasks.iter().map(|task| (keys.as_ref(), task))).collect();
            let mut made = recombine_each(&tasks, &mut cache, &mut rand::rng()).into_iter();
            let results = all.iter().map(|(_, tasks)| made.by_ref().take(tasks.len()).collect()).collect();
            (results, cache)
        };
        let (results, cache) = self.pool.run_at(priority, work).await.ok()?;
        self.coefficients.give_back(cache);
        Some(results)
    }
}

/// Caches of Lagrange coefficients, lent to whoever recombines, so that no lock is held over mathematics.
///
/// **Bound**: [`Self::KEPT`] caches are kept; each is bounded itself.
#[derive(Default)]
struct Coefficients(Mutex<Vec<CoefficientCache>>);

impl Coefficients {
    const KEPT: usize = 8;

    fn take(&self) -> CoefficientCache {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).pop().unwrap_or_default()
    }

    fn give_back(&self, cache: CoefficientCache) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if kept.len() < Self::KEPT {
            kept.push(cache);
        }
    }
}
