//! Submissions that come one by one, sent together: before Boole each validator aggregates by itself, so that an operator has as many
//! aggregates to submit at one moment as it has aggregators.
//!
//! **Bound**: [`QUEUE_CAPACITY`] submissions wait; who comes then waits for a place. A batch has at most [`super::MAX_BATCH_SIZE`] of them.

use std::collections::BTreeMap;
use std::time::Duration;

use beacon::{BeaconError, Call, ItemFailure};
use tokio::sync::{mpsc, oneshot};
use types::BeaconFork;

use super::{QUEUE_CAPACITY, next_batch};

const RETRIES: usize = 2;

/// The items that no beacon node accepted, by their place in what was given.
pub(crate) type Refused = Vec<ItemFailure>;

struct Request<T> {
    fork: BeaconFork,
    objects: Vec<T>,
    answer: oneshot::Sender<Result<Refused, BeaconError>>,
}

/// A handle to the task that sends.
pub(crate) struct SubmissionBatch<T> {
    call: Call,
    sender: mpsc::Sender<Request<T>>,
}

impl<T: Send + 'static> SubmissionBatch<T> {
    /// Starts the task, which sends what comes within `pause` by one call of `send`; it ends with the returned handle.
    pub(crate) fn start<F>(
        call: Call,
        pause: Duration,
        send: impl Fn(BeaconFork, Vec<T>) -> F + Send + 'static,
    ) -> Self
    where
        F: Future<Output = Result<Refused, BeaconError>> + Send + 'static,
    {
        let (sender, mut requests) = mpsc::channel::<Request<T>>(QUEUE_CAPACITY);
        tokio::spawn(async move {
            while let Some(batch) = next_batch(&mut requests, pause).await {
                for (fork, requests) in by_fork(batch) {
                    let (objects, responders) = unpack(requests);
                    let sent = send(fork, objects);
                    tokio::spawn(async move { answer(responders, &sent.await) });
                }
            }
        });
        Self { call, sender }
    }

    /// Submits; the places of what is refused are those in `objects`.
    ///
    /// # Errors
    /// See [`BeaconError`].
    pub(crate) async fn submit(&self, fork: BeaconFork, objects: Vec<T>) -> Result<Refused, BeaconError> {
        let (answer, answered) = oneshot::channel();
        let stopping = BeaconError::Unsendable { call: self.call, why: "the node is stopping" };
        if self.sender.send(Request { fork, objects, answer }).await.is_err() {
            return Err(stopping);
        }
        answered.await.unwrap_or(Err(stopping))
    }
}

/// Sends again after a pause, [`RETRIES`] times at most and while the failure `is_transient`: for a batch that nobody waits for, so that one bad
/// answer does not fail all its duties.
pub(crate) async fn with_retries<T, E, F: Future<Output = Result<T, E>>>(
    pause: Duration,
    is_transient: impl Fn(&E) -> bool,
    send: impl Fn() -> F,
) -> Result<T, E> {
    for _ in 0..RETRIES {
        match send().await {
            Err(error) if is_transient(&error) => {}
            answer => return answer,
        }
        tokio::time::sleep(pause).await;
    }
    send().await
}

fn by_fork<T>(requests: Vec<Request<T>>) -> BTreeMap<BeaconFork, Vec<Request<T>>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for request in requests {
        groups.entry(request.fork).or_default().push(request);
    }
    groups
}

/// Who waits for an answer, and for how many objects.
pub(crate) type Responder = (usize, oneshot::Sender<Result<Refused, BeaconError>>);

fn unpack<T>(requests: Vec<Request<T>>) -> (Vec<T>, Vec<Responder>) {
    let (mut objects, mut responders) = (Vec::new(), Vec::new());
    for request in requests {
        responders.push((request.objects.len(), request.answer));
        objects.extend(request.objects);
    }
    (objects, responders)
}

/// Tells each what became of its part.
pub(crate) fn answer(responders: Vec<Responder>, result: &Result<Refused, BeaconError>) {
    let mut start = 0_usize;
    for (count, responder) in responders {
        let end = start.saturating_add(count);
        let part = result.as_ref().map_err(Clone::clone).map(|refused| {
            let own = refused.iter().filter(|failure| (start..end).contains(&failure.index));
            own.map(|failure| ItemFailure {
                index: failure.index.saturating_sub(start),
                message: failure.message.clone(),
            })
            .collect()
        });
        // The duty may be over.
        let _ = responder.send(part);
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
    async fn a_batch_outlasts_two_bad_answers_and_no_more() {
        for (bad, expected) in [(0, (Ok(()), 1)), (2, (Ok(()), 3)), (9, (Err(()), 3))] {
            let sent = std::cell::Cell::new(0);
            let send =
                || std::future::ready(if sent.replace(sent.get() + 1) < bad { Err(()) } else { Ok(()) });
            assert_eq!((with_retries(Duration::ZERO, |()| true, send).await, sent.get()), expected);
        }
    }

    #[tokio::test]
    async fn what_comes_together_is_sent_together_and_each_is_told_of_its_own() {
        let (sent, mut calls) = mpsc::channel(8);
        let together = SubmissionBatch::start(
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
        let together =
            SubmissionBatch::start(Call::SubmitAggregates, Duration::ZERO, move |_, _: Vec<u8>| {
                let told = told.clone();
                async move { Err(told) }
            });
        let fork = BeaconFork::Electra;
        let (a, b) = tokio::join!(together.submit(fork, vec![1]), together.submit(fork, vec![2]));
        assert_eq!((a.unwrap_err(), b.unwrap_err()), (error.clone(), error));
    }
}
