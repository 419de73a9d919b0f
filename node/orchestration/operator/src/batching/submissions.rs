//! Collects the signed objects that separate duties submit, and sends them to the beacon nodes in one
//! request. Before the Boole fork each validator aggregates in its own duty, so an operator has as many
//! aggregates to submit at once as it has aggregators.
//!
//! **Bound**: at most [`QUEUE_CAPACITY`] submissions are queued; further callers wait for room. A batch has
//! at most [`super::MAX_BATCH_SIZE`] submissions.

use std::collections::BTreeMap;
use std::time::Duration;

use beacon::{BeaconError, Call, ItemFailure};
use tokio::sync::{mpsc, oneshot};
use types::BeaconFork;

use super::slot_batcher::PendingRequest;
use super::{QUEUE_CAPACITY, collect_batch};

/// The submitted items that no beacon node accepted, each with
/// its index in the submission.
pub(crate) type Refused = Vec<ItemFailure>;

/// One duty's submission: its signed objects, their fork, and the channel
/// for the beacon node's response.
type Request<T> = PendingRequest<(BeaconFork, Vec<T>), Result<Refused, BeaconError>>;

/// A handle to a task that submits signed objects of one kind (`T`) to the
/// beacon nodes in batches.
pub(crate) struct BatchSubmitter<T> {
    call: Call,
    sender: mpsc::Sender<Request<T>>,
}

impl<T: Send + 'static> BatchSubmitter<T> {
    /// Starts the task that batches submissions to the beacon nodes. It collects them for the duration of
    /// `window`, and then calls `send` once for each fork. The task ends when the handle is dropped.
    pub(crate) fn start<F>(
        call: Call,
        window: Duration,
        send: impl Fn(BeaconFork, Vec<T>) -> F + Send + 'static,
    ) -> Self
    where
        F: Future<Output = Result<Refused, BeaconError>> + Send + 'static,
    {
        let (sender, mut requests) = mpsc::channel::<Request<T>>(QUEUE_CAPACITY);
        tokio::spawn(async move {
            while let Some(batch) = collect_batch(&mut requests, window).await {
                let mut by_fork = BTreeMap::<_, (Vec<T>, Vec<Responder>)>::new();
                for ((fork, objects), responder) in batch {
                    let (all, responders) = by_fork.entry(fork).or_default();
                    responders.push((objects.len(), responder));
                    all.extend(objects);
                }
                for (fork, (objects, responders)) in by_fork {
                    let sent = send(fork, objects);
                    tokio::spawn(async move { distribute_result(responders, &sent.await) });
                }
            }
        });
        Self { call, sender }
    }

    /// Submits `objects` with the next batch. Returns the refused ones, with their indices in `objects`.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub(crate) async fn submit(&self, fork: BeaconFork, objects: Vec<T>) -> Result<Refused, BeaconError> {
        let (answer, answered) = oneshot::channel();
        let stopping = BeaconError::Unsendable { call: self.call, why: "the node is stopping" };
        if self.sender.send(((fork, objects), answer)).await.is_err() {
            return Err(stopping);
        }
        answered.await.unwrap_or(Err(stopping))
    }
}

/// The number of items that one caller added to a batched submission, and the channel for that caller's
/// result.
pub(crate) type Responder = (usize, oneshot::Sender<Result<Refused, BeaconError>>);

/// Sends each caller its part of a batch's result. The indices of refused objects are converted from
/// positions in the batch to positions in that caller's own list.
pub(crate) fn distribute_result(responders: Vec<Responder>, result: &Result<Refused, BeaconError>) {
    let mut start = 0_usize;
    for (count, responder) in responders {
        let end = start.saturating_add(count);
        let own_part = |refused: &Refused| {
            let own = refused.iter().filter(|failure| (start..end).contains(&failure.index)).cloned();
            own.map(|failure| ItemFailure { index: failure.index.saturating_sub(start), ..failure }).collect()
        };
        // The duty may have ended and dropped its receiver.
        let _ = responder.send(result.as_ref().map(own_part).map_err(Clone::clone));
        start = end;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(index: usize) -> ItemFailure {
        ItemFailure { index, message: "no".to_owned() }
    }

    #[tokio::test]
    async fn what_comes_together_is_sent_together_and_each_is_told_of_its_own() {
        let (sent, mut calls) = mpsc::channel(8);
        let together = BatchSubmitter::start(
            Call::SubmitAggregates,
            Duration::from_millis(5),
            move |fork, all: Vec<u8>| {
                let sent = sent.clone();
                async move {
                    sent.send((fork, all)).await.unwrap();
                    Ok(vec![failure(1), failure(2)])
                }
            },
        );
        let fork = BeaconFork::Electra;
        let (a, b, c) = tokio::join!(
            together.submit(fork, vec![1, 2]),
            together.submit(fork, vec![3]),
            together.submit(BeaconFork::Fulu, vec![4])
        );
        assert_eq!(a.unwrap(), [failure(1)]);
        assert_eq!(b.unwrap(), [failure(0)]);
        assert!(c.unwrap().is_empty());
        assert_eq!(calls.recv().await, Some((fork, vec![1, 2, 3])));
        assert_eq!(calls.recv().await, Some((BeaconFork::Fulu, vec![4])));
    }

    #[tokio::test]
    async fn a_failure_is_everyones() {
        let error = BeaconError::Unsendable { call: Call::SubmitAggregates, why: "test" };
        let told = error.clone();
        let together = BatchSubmitter::start(Call::SubmitAggregates, Duration::ZERO, move |_, _: Vec<u8>| {
            let told = told.clone();
            async move { Err(told) }
        });
        let fork = BeaconFork::Electra;
        let (a, b) = tokio::join!(together.submit(fork, vec![1]), together.submit(fork, vec![2]));
        assert_eq!((a.unwrap_err(), b.unwrap_err()), (error.clone(), error));
    }
}
