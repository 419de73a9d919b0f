//! Collects requests for a fixed time, and handles them in one batch.
//!
//! Before the Boole fork each validator has its own aggregation duty, so an operator must make as many
//! selection proofs at once as it has attesters in the slot. Making them in one batch costs far less than
//! making each alone.
//!
//! **Bound**: at most [`QUEUE_CAPACITY`] requests are queued; further callers wait for room. A batch has at
//! most [`super::MAX_BATCH_SIZE`] requests.

use std::time::Duration;

use tokio::sync::{mpsc, oneshot};

use super::slot_batcher::run_batch_and_reply;
use super::{QUEUE_CAPACITY, collect_batch};

/// A handle to a task that batches requests of type `Q`, and answers each with an `A`.
pub(crate) struct Batcher<Q, A>(mpsc::Sender<(Q, oneshot::Sender<A>)>);

impl<Q: Send + 'static, A: Send + 'static> Batcher<Q, A> {
    /// Starts the batching task. It collects requests for the duration of `window`, and passes them to one
    /// call of `work`. `work` must answer in the order of the requests; the next batch does not wait for it.
    /// The task ends when the handle is dropped.
    pub(crate) fn start<F>(window: Duration, work: impl Fn(Vec<Q>) -> F + Clone + Send + 'static) -> Self
    where
        F: Future<Output = Vec<A>> + Send + 'static,
    {
        let (sender, mut asked) = mpsc::channel::<(Q, oneshot::Sender<A>)>(QUEUE_CAPACITY);
        tokio::spawn(async move {
            while let Some(batch) = collect_batch(&mut asked, window).await {
                tokio::spawn(run_batch_and_reply(batch, work.clone()));
            }
        });
        Self(sender)
    }

    /// Adds a request to the next batch and awaits its answer. Returns `None` during shutdown, or if the
    /// batch produced no answer for it.
    pub(crate) async fn request(&self, request: Q) -> Option<A> {
        let (responder, answered) = oneshot::channel();
        self.0.send((request, responder)).await.ok()?;
        answered.await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers each request with itself and the number of those that it came with.
    fn start() -> Batcher<u8, (u8, usize)> {
        let answer = |requests: Vec<u8>| {
            let count = requests.len();
            async move { requests.into_iter().map(|request| (request, count)).collect() }
        };
        Batcher::start(Duration::from_millis(5), answer)
    }

    #[tokio::test]
    async fn what_is_asked_together_is_answered_together() {
        let gathered = start();
        let answers = tokio::join!(gathered.request(1), gathered.request(2), gathered.request(3));
        assert_eq!(answers, (Some((1, 3)), Some((2, 3)), Some((3, 3))));
        assert_eq!(gathered.request(4).await, Some((4, 1)));
    }

    #[tokio::test]
    async fn who_gets_no_answer_does_not_wait_for_ever() {
        let silent: Batcher<u8, u8> = Batcher::start(Duration::ZERO, |_| async { Vec::new() });
        assert_eq!(silent.request(1).await, None);
    }
}
