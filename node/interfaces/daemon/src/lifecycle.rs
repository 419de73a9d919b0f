//! The life of a running node: its tasks are started in the order in which they need each other, and stopped
//! in the opposite order.
//!
//! Each task has a token of its own. The node stops on SIGINT or SIGTERM, or when a task ends by itself,
//! which is always an error. Tasks then stop from last to first, each within its timeout: consumers stop
//! before producers, and the databases, opened first, see every write. A second signal ends the process at
//! once.

use std::future::Future;
use std::time::Duration;

use anyhow::{Context, anyhow};
use futures::FutureExt;
use futures::future::select_all;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::{JoinError, JoinHandle};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// How long a task may take to stop.
pub(crate) const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Cancels the returned token at the first SIGINT or SIGTERM; the second one ends the process. Call inside a
/// tokio runtime.
///
/// # Errors
/// Signal handlers cannot be installed.
pub fn stop_on_signals() -> anyhow::Result<CancellationToken> {
    let catch = |kind| signal(kind).context("cannot install signal handlers");
    let (mut interrupt, mut terminate) = (catch(SignalKind::interrupt())?, catch(SignalKind::terminate())?);
    let stop = CancellationToken::new();
    let token = stop.clone();
    tokio::spawn(async move {
        let name = next_signal(&mut interrupt, &mut terminate).await;
        tracing::info!(signal = name, "stopping; send the signal again to stop immediately");
        token.cancel();
        let name = next_signal(&mut interrupt, &mut terminate).await;
        tracing::warn!(signal = name, "stopped immediately");
        crate::logging::finish();
        std::process::exit(1);
    });
    Ok(stop)
}

async fn next_signal(interrupt: &mut Signal, terminate: &mut Signal) -> &'static str {
    tokio::select! {
        _ = interrupt.recv() => "SIGINT",
        _ = terminate.recv() => "SIGTERM",
    }
}

/// The running tasks of a node.
#[derive(Debug)]
pub struct Tasks {
    stop: CancellationToken,
    tasks: Vec<RunningTask>,
}

#[derive(Debug)]
struct RunningTask {
    name: &'static str,
    closing: Duration,
    stop: CancellationToken,
    task: JoinHandle<anyhow::Result<()>>,
}

impl Tasks {
    /// No tasks yet; all are stopped when `stop` is cancelled.
    #[must_use]
    pub const fn new(stop: CancellationToken) -> Self {
        Self { stop, tasks: Vec::new() }
    }

    /// Starts a task that runs until its token is cancelled, and must then stop within `closing`.
    pub fn open<F>(
        &mut self,
        name: &'static str,
        closing: Duration,
        work: impl FnOnce(CancellationToken) -> F,
    ) where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        let stop = CancellationToken::new();
        let task = tokio::spawn(work(stop.clone()));
        tracing::debug!(task = name, "started");
        self.tasks.push(RunningTask { name, closing, stop, task });
    }

    /// Starts a task that must stop within [`STOP_TIMEOUT`].
    pub(crate) fn start<F>(&mut self, name: &'static str, work: impl FnOnce(CancellationToken) -> F)
    where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        self.open(name, STOP_TIMEOUT, work);
    }

    /// Starts a task that has nothing to clean up: it is stopped by dropping `work`.
    pub(crate) fn start_cancellable<F>(&mut self, name: &'static str, work: F)
    where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        let work = Box::pin(work);
        self.start(name, |stop| stop.run_until_cancelled_owned(work).map(|ended| ended.unwrap_or(Ok(()))));
    }

    /// Waits until the node is to stop, or a task ends by itself, and stops every task.
    ///
    /// # Errors
    /// The first failure: of the task that ended by itself, or of one that failed to stop.
    pub async fn run(mut self) -> anyhow::Result<()> {
        let ended = self.wait().await;
        self.close(ended).await
    }

    /// Stops every task, for the reason that `ended` gives. The token given to [`Self::new`] is cancelled
    /// first.
    ///
    /// # Errors
    /// `ended`, or else the first failure to stop a task.
    pub async fn close(mut self, ended: anyhow::Result<()>) -> anyhow::Result<()> {
        self.stop.cancel();
        let mut first = ended.err();
        while let Some(task) = self.tasks.pop() {
            let name = task.name;
            if let Err(error) = task.close().await {
                tracing::error!(task = name, "{error:#}");
                first.get_or_insert(error);
            }
        }
        first.map_or(Ok(()), Err)
    }

    /// # Errors
    /// A task ended by itself; it is removed.
    async fn wait(&mut self) -> anyhow::Result<()> {
        if self.tasks.is_empty() {
            self.stop.cancelled().await;
            return Ok(());
        }
        let any = select_all(self.tasks.iter_mut().map(|task| &mut task.task));
        let (outcome, position) = tokio::select! {
            () = self.stop.cancelled() => return Ok(()),
            (outcome, position, _) = any => (outcome, position),
        };
        let task = self.tasks.remove(position);
        match task_result(task.name, outcome) {
            Ok(()) => Err(anyhow!("{} exited unexpectedly", task.name)),
            Err(error) => Err(error),
        }
    }
}

impl RunningTask {
    async fn close(mut self) -> anyhow::Result<()> {
        self.stop.cancel();
        match timeout(self.closing, &mut self.task).await {
            Ok(outcome) => {
                tracing::debug!(task = self.name, "stopped");
                task_result(self.name, outcome)
            }
            Err(_) => {
                self.task.abort();
                Err(anyhow!("{} did not stop within {:?} and was aborted", self.name, self.closing))
            }
        }
    }
}

fn task_result(name: &'static str, outcome: Result<anyhow::Result<()>, JoinError>) -> anyhow::Result<()> {
    match outcome {
        Ok(result) => result.with_context(|| format!("{name} failed")),
        Err(error) => Err(anyhow!("{name} crashed: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, Mutex};

    const BUDGET: Duration = Duration::from_secs(60);

    type Story = Arc<Mutex<Vec<&'static str>>>;

    fn teller(
        story: &Story,
        name: &'static str,
    ) -> impl FnOnce(CancellationToken) -> futures::future::BoxFuture<'static, anyhow::Result<()>> {
        let story = Arc::clone(story);
        move |stop| {
            Box::pin(async move {
                stop.cancelled().await;
                story.lock().unwrap().push(name);
                Ok(())
            })
        }
    }

    #[tokio::test]
    async fn tasks_are_stopped_in_the_opposite_order() {
        let (story, stop) = (Story::default(), CancellationToken::new());
        let mut tasks = Tasks::new(stop.clone());
        for name in ["store", "network", "conductor"] {
            tasks.open(name, BUDGET, teller(&story, name));
        }
        stop.cancel();
        tasks.run().await.unwrap();
        assert_eq!(*story.lock().unwrap(), ["conductor", "network", "store"]);
    }

    #[tokio::test]
    async fn a_task_that_ends_by_itself_stops_the_others() {
        let story = Story::default();
        let mut tasks = Tasks::new(CancellationToken::new());
        tasks.open("store", BUDGET, teller(&story, "store"));
        tasks.open("network", BUDGET, |_| async { Err(crate::errors::decide("wrong network")) });
        let error = tasks.run().await.unwrap_err();
        assert_eq!(format!("{error:#}"), "network failed: wrong network");
        assert!(error.is::<crate::errors::Decision>());
        assert_eq!(*story.lock().unwrap(), ["store"]);
    }

    #[tokio::test]
    async fn a_start_that_fails_stops_what_was_started_and_gives_its_reason() {
        let (story, stop) = (Story::default(), CancellationToken::new());
        let mut tasks = Tasks::new(stop.clone());
        tasks.open("api", BUDGET, teller(&story, "api"));
        let error = tasks.close(Err(crate::errors::decide("wrong network"))).await.unwrap_err();
        assert!(error.is::<crate::errors::Decision>() && stop.is_cancelled());
        assert_eq!(*story.lock().unwrap(), ["api"]);
    }

    #[tokio::test]
    async fn a_crash_and_a_quiet_end_are_errors_too() {
        let mut tasks = Tasks::new(CancellationToken::new());
        tasks.open("api", BUDGET, |_| async { Ok(()) });
        assert_eq!(tasks.run().await.unwrap_err().to_string(), "api exited unexpectedly");
        let mut tasks = Tasks::new(CancellationToken::new());
        tasks.open("api", BUDGET, |_| async { panic!("bug") });
        assert!(tasks.run().await.unwrap_err().to_string().starts_with("api crashed"));
    }

    #[tokio::test]
    async fn a_task_that_does_not_stop_is_cut_off_and_the_others_are_stopped() {
        let (story, stop) = (Story::default(), CancellationToken::new());
        let mut tasks = Tasks::new(stop.clone());
        tasks.open("store", BUDGET, teller(&story, "store"));
        tasks.open("network", Duration::ZERO, |_| std::future::pending());
        stop.cancel();
        let error = tasks.run().await.unwrap_err();
        assert!(error.to_string().contains("was aborted"), "{error}");
        assert_eq!(*story.lock().unwrap(), ["store"]);
    }
}
