//! The threads for cryptography. Nothing that takes more than some microseconds runs on the I/O threads.
//!
//! **Bound**: [`CryptoPool::QUEUE`] jobs of each [`Priority`] wait or run at once. A further caller waits for a place, which delays only its own
//! committee.

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Semaphore, oneshot};
use types::RunnerRole;

/// Which work a free thread takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    /// Votes and blocks, and whatever holds up a committee's task.
    First,
    /// Only when nothing of that waits.
    Later,
    /// Everything but blocks of clusters that are new or failing.
    Unproven,
    /// The same of owners that the operator serves last.
    Last,
}

/// How many priorities there are.
const PRIORITIES: usize = 4;

impl Priority {
    /// Votes and blocks earn the income; an aggregate that is left out costs its validator nothing.
    pub(crate) const fn of(role: RunnerRole) -> Self {
        match role {
            RunnerRole::Committee | RunnerRole::Proposer | RunnerRole::PayloadAttester => Self::First,
            RunnerRole::Aggregator
            | RunnerRole::SyncCommitteeContribution
            | RunnerRole::AggregatorCommittee
            | RunnerRole::ValidatorRegistration
            | RunnerRole::VoluntaryExit
            | RunnerRole::ProposerPreferences
            | RunnerRole::Other(_) => Self::Later,
        }
    }
}

/// The work was lost: the node is stopping, or the work failed by a defect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a crypto worker returned no result")]
pub struct PoolClosed;

/// Why the pool did not start.
#[derive(Debug, thiserror::Error)]
#[error("cannot start the crypto worker threads: {0}")]
pub struct PoolError(#[from] std::io::Error);

/// Threads for the operator's duties, and others for gossip that the node only relays.
#[derive(Debug, Clone)]
pub struct CryptoPool {
    pub(crate) duties: Arc<Threads>,
    pub(crate) relay: Arc<Threads>,
    /// By priority.
    permits: [Arc<Semaphore>; PRIORITIES],
}

type Job = Box<dyn FnOnce() + Send>;

/// The jobs that wait for a thread, by priority.
#[derive(Default)]
struct JobQueues([VecDeque<Job>; PRIORITIES]);

impl std::fmt::Debug for JobQueues {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.0.iter().map(VecDeque::len)).finish()
    }
}

// The lock is held for plain queue operations that do not panic half-way.
fn lock(waiting: &Mutex<JobQueues>) -> MutexGuard<'_, JobQueues> {
    waiting.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A fixed set of threads, which take jobs by priority and then in order: the blocking threads of a runtime that does nothing else. They sleep when idle.
/// Those of a pool for parallel loops would spin, as jobs come one by one here, thousands a minute.
#[derive(Debug)]
pub(crate) struct Threads {
    runtime: Option<Runtime>,
    count: usize,
    waiting: Arc<Mutex<JobQueues>>,
}

/// Idle threads stay.
const IDLE_KEEP_ALIVE: Duration = Duration::from_secs(1 << 30);

impl Threads {
    fn start(name: &str, count: usize) -> Result<Arc<Self>, PoolError> {
        let runtime = Builder::new_current_thread()
            .max_blocking_threads(count)
            .thread_keep_alive(IDLE_KEEP_ALIVE)
            .thread_name(name)
            .build()?;
        Ok(Arc::new(Self { runtime: Some(runtime), count, waiting: Arc::default() }))
    }

    /// Starts a job; the caller bounds their number. A panic is logged: one message of a peer must not end the node.
    pub(crate) fn spawn(&self, priority: Priority, work: impl FnOnce() + Send + 'static) {
        lock(&self.waiting).0[priority as usize].push_back(Box::new(work));
        // One turn for each job; which job gets it is chosen when a thread is free.
        let waiting = Arc::clone(&self.waiting);
        let guarded = move || {
            let mut jobs = lock(&waiting);
            let Some(work) = jobs.0.iter_mut().find_map(VecDeque::pop_front) else { return };
            drop(jobs);
            if catch_unwind(AssertUnwindSafe(work)).is_err() {
                tracing::error!("crypto worker failed: this is a bug, please report it with the log");
            }
        };
        if let Some(runtime) = &self.runtime {
            runtime.spawn_blocking(guarded);
        }
    }

    /// How many jobs run at once.
    pub(crate) const fn count(&self) -> usize {
        self.count
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        // Waiting for the threads is not possible where tasks run.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl CryptoPool {
    /// Jobs that wait or run at once.
    pub const QUEUE: usize = 1024;

    /// A pool with a thread on each core for duties, and on every second core for relaying: a flood leaves half of the machine free.
    ///
    /// # Errors
    /// [`PoolError`] if the system gives no threads.
    pub fn start() -> Result<Self, PoolError> {
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Ok(Self {
            duties: Threads::start("crypto", cores)?,
            relay: Threads::start("crypto-relay", (cores / 2).max(1))?,
            permits: std::array::from_fn(|_| Arc::new(Semaphore::new(Self::QUEUE))),
        })
    }

    /// Runs one job of a duty and gives back what it returns.
    ///
    /// # Errors
    /// [`PoolClosed`] if the work was lost, which only happens while the node stops, or by a defect.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PoolClosed> {
        self.run_at(Priority::First, work).await
    }

    /// As [`Self::run`], with a priority.
    pub(crate) async fn run_at<T: Send + 'static>(
        &self,
        priority: Priority,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PoolClosed> {
        let permits = &self.permits[priority as usize];
        let place = Arc::clone(permits).acquire_owned().await.map_err(|_| PoolClosed)?;
        let (answer, answered) = oneshot::channel();
        self.duties.spawn(priority, move || {
            let result = work();
            drop(place);
            // Nobody waits for the answer any more when the asking task was stopped.
            let _ = answer.send(result);
        });
        answered.await.map_err(|_| PoolClosed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vote_overtakes_everything_that_can_wait() {
        let threads = Threads::start("test", 1).unwrap();
        let ((stall, stalled), (done, order)) =
            (std::sync::mpsc::sync_channel::<()>(0), std::sync::mpsc::sync_channel(3));
        threads.spawn(Priority::First, move || stalled.recv().unwrap_or_default());
        for role in [RunnerRole::Aggregator, RunnerRole::SyncCommitteeContribution, RunnerRole::Committee] {
            let done = done.clone();
            threads.spawn(Priority::of(role), move || done.send(role).unwrap());
        }
        drop((stall, done));
        let expected = [RunnerRole::Committee, RunnerRole::Aggregator, RunnerRole::SyncCommitteeContribution];
        assert_eq!(order.iter().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn lower_ranks_get_a_thread_when_nothing_else_waits() {
        let threads = Threads::start("test", 1).unwrap();
        let ((stall, stalled), (done, order)) =
            (std::sync::mpsc::sync_channel::<()>(0), std::sync::mpsc::sync_channel(4));
        threads.spawn(Priority::First, move || stalled.recv().unwrap_or_default());
        let all = [Priority::First, Priority::Later, Priority::Unproven, Priority::Last];
        for priority in all.into_iter().rev() {
            let done = done.clone();
            threads.spawn(priority, move || done.send(priority).unwrap());
        }
        drop((stall, done));
        assert_eq!(order.iter().collect::<Vec<_>>(), all);
    }

    #[tokio::test]
    async fn work_runs_on_the_pool_and_comes_back() {
        let pool = CryptoPool::start().unwrap();
        let name = pool.run(|| std::thread::current().name().map(str::to_owned)).await.unwrap();
        assert_eq!(name.as_deref(), Some("crypto"));
        assert_eq!(pool.permits[0].available_permits(), CryptoPool::QUEUE);
    }

    #[tokio::test]
    async fn work_that_panics_is_lost_and_the_pool_goes_on() {
        let pool = CryptoPool::start().unwrap();
        let lost: Result<(), _> = pool.run(|| panic!("a defect")).await;
        assert_eq!(lost, Err(PoolClosed));
        assert_eq!(pool.run(|| 7).await, Ok(7));
    }

    #[tokio::test]
    async fn who_finds_the_pool_full_waits_for_a_place() {
        let pool = CryptoPool::start().unwrap();
        let all = u32::try_from(CryptoPool::QUEUE).unwrap();
        let permits = Arc::clone(&pool.permits[0]).acquire_many_owned(all).await.unwrap();
        let mut waiting = Box::pin(pool.run(|| 7));
        assert!(futures::poll!(&mut waiting).is_pending());
        drop(permits);
        assert_eq!(waiting.await, Ok(7));
    }
}
