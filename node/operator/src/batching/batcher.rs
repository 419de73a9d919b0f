//! What many duties ask for at one moment, answered together.
//!
//! Until Boole each validator has duties of its own to aggregate, so that an operator has as many selection proofs to make at one moment, and
//! as many objects to submit, as it has attesters in the slot. Together they cost a fraction.
//!
//! **Bound**: [`QUEUE_CAPACITY`] requests wait; who comes then waits for a place. At most [`super::MAX_BATCH_SIZE`] of them are answered together.

use std::time::Duration;

use tokio::sync::{mpsc, oneshot};

use super::slot_batcher::answer_in_order;
use super::{QUEUE_CAPACITY, next_batch};

/// A handle to the task that gathers requests of type `Q`, each answered by an `A`.
pub(crate) struct Batcher<Q, A>(mpsc::Sender<(Q, oneshot::Sender<A>)>);

impl<Q: Send + 'static, A: Send + 'static> Batcher<Q, A> {
    /// Starts the task, which hands what comes within `pause` to one call of `work`; it ends with the returned handle. `work` answers in the order of
    /// the requests; the next ones do not wait for it.
    pub(crate) fn start<F>(pause: Duration, work: impl Fn(Vec<Q>) -> F + Clone + Send + 'static) -> Self
    where
        F: Future<Output = Vec<A>> + Send + 'static,
    {
        let (sender, mut asked) = mpsc::channel::<(Q, oneshot::Sender<A>)>(QUEUE_CAPACITY);
        tokio::spawn(async move {
            while let Some(batch) = next_batch(&mut asked, pause).await {
                tokio::spawn(answer_in_order(batch, work.clone()));
            }
        });
        Self(sender)
    }

    /// Asks; `None` while the node stops, or where `work` had no answer.
    pub(crate) async fn ask(&self, request: Q) -> Option<A> {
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
        let answers = tokio::join!(gathered.ask(1), gathered.ask(2), gathered.ask(3));
        assert_eq!(answers, (Some((1, 3)), Some((2, 3)), Some((3, 3))));
        assert_eq!(gathered.ask(4).await, Some((4, 1)));
    }

    #[tokio::test]
    async fn who_gets_no_answer_does_not_wait_for_ever() {
        let silent: Batcher<u8, u8> = Batcher::start(Duration::ZERO, |_| async { Vec::new() });
        assert_eq!(silent.ask(1).await, None);
    }
}
