//! The thread pool for cryptography. Work that takes more than a few microseconds must not run on the I/O
//! threads.
//!
//! **Bound**: [`CryptoPool::QUEUE`] jobs per [`Priority`] are queued or running. Further callers wait, which
//! delays only their own committee.

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Semaphore, oneshot};

/// The priority of a crypto pool job. Free threads take jobs in the order of these variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    /// Work for attestations and blocks, and any work that a committee's task must wait for.
    First,
    /// Work for the other duties, such as aggregation. It runs only when no `First` job is queued.
    Later,
    /// Work for clusters that are new or whose attestations have been failing.
    Unproven,
    /// Work for the validator owners that the operator has configured to be served last.
    Last,
}

/// The number of variants of [`Priority`].
const PRIORITIES: usize = 4;

/// The error returned when a crypto pool job gives no result, because the node is shutting down or the job
/// panicked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a crypto worker returned no result")]
pub struct PoolClosed;

/// The error returned when the threads of the crypto pool cannot be started.
#[derive(Debug, thiserror::Error)]
#[error("cannot start the crypto worker threads: {0}")]
pub struct PoolError(#[from] std::io::Error);

/// The thread pool for cryptography. It has one set of threads for our own duties, and another for validating
/// gossip that we only relay.
#[derive(Debug, Clone)]
pub struct CryptoPool {
    pub(crate) duties: Arc<PriorityThreads>,
    pub(crate) relay: Arc<PriorityThreads>,
    /// Limits the queued and running jobs of each priority.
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

/// A fixed set of threads that run jobs by priority, then in arrival order.
///
/// They are the blocking threads of a dedicated Tokio runtime, and sleep when idle. A work-stealing pool
/// would waste CPU time spinning between jobs, because jobs arrive one at a time, thousands per minute.
#[derive(Debug)]
pub(crate) struct PriorityThreads {
    runtime: Option<Runtime>,
    count: usize,
    waiting: Arc<Mutex<JobQueues>>,
}

/// How long an idle pool thread is kept alive: in effect forever.
const IDLE_KEEP_ALIVE: Duration = Duration::from_secs(1 << 30);

impl PriorityThreads {
    /// Creates a set of up to `count` threads with this name.
    fn start(name: &str, count: usize) -> Result<Arc<Self>, PoolError> {
        let runtime = Builder::new_current_thread()
            .max_blocking_threads(count)
            .thread_keep_alive(IDLE_KEEP_ALIVE)
            .thread_name(name)
            .build()?;
        Ok(Arc::new(Self { runtime: Some(runtime), count, waiting: Arc::default() }))
    }

    /// Queues a job to run at `priority`. The queue is unbounded, so the caller must limit its jobs. A panic
    /// in the job is caught and logged, so that a peer's message cannot crash the node.
    pub(crate) fn spawn(&self, priority: Priority, work: impl FnOnce() + Send + 'static) {
        self.waiting.lock().0[priority as usize].push_back(Box::new(work));
        // Spawn one blocking Tokio task per job. When that task gets a thread, it runs the most urgent queued
        // job, which need not be this one.
        let waiting = Arc::clone(&self.waiting);
        let guarded = move || {
            let mut jobs = waiting.lock();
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

    /// Returns the number of threads in this set of the crypto pool.
    pub(crate) const fn thread_count(&self) -> usize {
        self.count
    }
}

impl Drop for PriorityThreads {
    fn drop(&mut self) {
        // Shut down in the background, because blocking is not allowed inside an async task.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl CryptoPool {
    /// Maximum number of queued and running jobs per priority.
    pub const QUEUE: usize = 1024;

    /// Starts one thread per core for our own duties, and half as many for validating relayed gossip. A
    /// gossip flood can therefore occupy only half of the cores.
    ///
    /// # Errors
    /// [`PoolError`] if the threads cannot be started.
    pub fn start() -> Result<Self, PoolError> {
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Ok(Self {
            duties: PriorityThreads::start("crypto", cores)?,
            relay: PriorityThreads::start("crypto-relay", (cores / 2).max(1))?,
            permits: std::array::from_fn(|_| Arc::new(Semaphore::new(Self::QUEUE))),
        })
    }

    /// Runs `work` on the threads for our own duties at the highest priority, and returns its result.
    ///
    /// # Errors
    /// [`PoolClosed`] if the node is shutting down or the work panicked.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PoolClosed> {
        self.run_at_priority(Priority::First, work).await
    }

    /// Runs `work` on the threads for our own duties at the given priority, and returns its result.
    pub(crate) async fn run_at_priority<T: Send + 'static>(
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
            // The receiver is gone if the calling task was cancelled.
            let _ = answer.send(result);
        });
        answered.await.map_err(|_| PoolClosed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_run_by_priority_and_then_in_order_of_arrival() {
        let threads = PriorityThreads::start("test", 1).unwrap();
        let ((stall, stalled), (done, order)) =
            (std::sync::mpsc::sync_channel::<()>(0), std::sync::mpsc::sync_channel(5));
        threads.spawn(Priority::First, move || stalled.recv().unwrap_or_default());
        let jobs = [Priority::Last, Priority::Unproven, Priority::Later, Priority::Later, Priority::First];
        for (job, priority) in jobs.into_iter().enumerate() {
            let done = done.clone();
            threads.spawn(priority, move || done.send(job).unwrap());
        }
        drop((stall, done));
        assert_eq!(order.iter().collect::<Vec<_>>(), [4, 2, 3, 1, 0]);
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
