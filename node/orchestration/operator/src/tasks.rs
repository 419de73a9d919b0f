//! Supervises the node's long-running tasks. If one of them ended unnoticed, the node would look healthy but
//! stop doing its work.

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// A set of supervised tasks, which are aborted when it is dropped.
#[derive(Default)]
pub(crate) struct Tasks {
    running: Vec<AbortOnDropHandle<()>>,
    stop: CancellationToken,
    ended: watch::Sender<Option<&'static str>>,
}

impl Tasks {
    /// Spawns a task that is expected to run until [`Self::stop`] is called.
    pub(crate) fn start(&mut self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        let (stop, ended) = (self.stop.clone(), self.ended.clone());
        let watched = async move {
            let work = AbortOnDropHandle::new(tokio::spawn(work));
            let Some(outcome) = stop.run_until_cancelled(work).await else { return };
            if let Err(error) = outcome {
                tracing::error!(task = name, %error, "operator task failed: this is a bug, please report it with the log");
            }
            ended.send_if_modified(|first| first.is_none() && first.replace(name).is_none());
        };
        self.running.push(AbortOnDropHandle::new(tokio::spawn(watched)));
    }

    /// Waits until a task ends unexpectedly, and returns the name of the first one that did.
    pub(crate) async fn wait_for_failure(&self) -> &'static str {
        let mut ended = self.ended.subscribe();
        if let Ok(name) = ended.wait_for(Option::is_some).await
            && let Some(name) = *name
        {
            return name;
        }
        std::future::pending().await
    }

    /// Stops all tasks.
    pub(crate) fn stop(&self) {
        self.stop.cancel();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[tokio::test]
    async fn a_task_that_fails_or_ends_is_told() {
        let mut tasks = Tasks::default();
        tasks.start("lives", std::future::pending());
        assert!(tasks.wait_for_failure().now_or_never().is_none());
        tasks.start("fails", async { panic!("a defect") });
        assert_eq!(tasks.wait_for_failure().await, "fails");
        tasks.start("ends", async {});
        assert_eq!(tasks.wait_for_failure().await, "fails", "the first is told");
    }

    #[tokio::test]
    async fn a_task_that_is_stopped_is_not_one_that_ended() {
        let mut tasks = Tasks::default();
        let (alive, mut dropped) = tokio::sync::oneshot::channel::<()>();
        tasks.start("lives", async move {
            std::future::pending::<()>().await;
            drop(alive);
        });
        tasks.stop();
        assert!((&mut dropped).await.is_err(), "it is gone");
        assert!(tasks.wait_for_failure().now_or_never().is_none());
    }
}
