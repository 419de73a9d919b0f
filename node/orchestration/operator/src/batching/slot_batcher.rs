//! Batches the requests of one slot that arrive spread over some time.
//!
//! A caller that will send a request soon makes a reservation ([`Reservations::reserve`]). A batch waits only
//! while reservations are outstanding, and for a bounded time ([`MaxBatchDelay`]). Requests also accumulate
//! while the previous batch is processed, for a bounded time too.
//!
//! **Bound**: at most [`QUEUE_CAPACITY`] requests are queued; further callers wait for room. A batch of
//! [`MAX_BATCH_SIZE`] requests waits for no more.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::{Instant, timeout, timeout_at};
use types::Slot;

use super::{MAX_BATCH_SIZE, QUEUE_CAPACITY};

/// Limits how long a batch waits for requests that were announced (by a [`Reservation`]) but not sent yet.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MaxBatchDelay {
    /// Idle timeout per announced request: with `n` of them outstanding, the batch starts once nothing has
    /// arrived for `n` times this duration.
    pub per_missing: Duration,
    /// Maximum time that the batch waits after its first request, however many reserved requests are missing.
    pub total: Duration,
}

/// A request, and the channel on which its answer is sent.
pub(crate) type PendingRequest<Q, A> = (Q, oneshot::Sender<A>);

/// A handle to a task that batches requests of type `Q` by slot, and answers each with an `A`.
pub(crate) struct SlotBatcher<Q, A> {
    requests: mpsc::Sender<(Slot, PendingRequest<Q, A>)>,
    list: Reservations,
}

/// Counts, per slot, the reservations: requests that callers have announced but not sent yet. The slot's
/// batch waits for those requests.
#[derive(Clone, Default)]
pub(crate) struct Reservations(Arc<ReservationCounts>);

/// For each slot, the number of requests that callers have reserved but not sent yet. Shared between the
/// callers and the batching task.
#[derive(Default)]
struct ReservationCounts {
    by_slot: Mutex<BTreeMap<Slot, SlotReservations>>,
    /// Wakes the batching task when a reservation is dropped.
    released: Notify,
}

/// The number of outstanding (reserved but not yet sent) requests that a slot's batch waits for, and the
/// deadline of that wait.
#[derive(Clone, Copy)]
struct SlotReservations {
    count: u32,
    /// The time after which the batch no longer waits for these reservations.
    until: Instant,
}

/// Makes a slot's batch wait for a request that the holder will send soon. The wait ends when this value is
/// dropped or its deadline passes.
pub(crate) struct Reservation {
    list: Reservations,
    slot: Slot,
    until: Instant,
}

impl Reservations {
    /// Makes the batch of `slot` wait for one more request, which the caller will send soon. `until` is the
    /// deadline of that wait.
    pub(crate) fn reserve(&self, slot: Slot, until: Instant) -> Reservation {
        let mut all = self.0.by_slot.lock();
        let outstanding = all.entry(slot).or_insert(SlotReservations { count: 0, until });
        *outstanding = SlotReservations {
            count: outstanding.count.saturating_add(1),
            until: outstanding.until.max(until),
        };
        Reservation { list: self.clone(), slot, until }
    }
}

impl Clone for Reservation {
    fn clone(&self) -> Self {
        self.list.reserve(self.slot, self.until)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut all = self.list.0.by_slot.lock();
        if let Some(outstanding) = all.get_mut(&self.slot) {
            outstanding.count = outstanding.count.saturating_sub(1);
            if outstanding.count == 0 {
                all.remove(&self.slot);
            }
        }
        self.list.0.released.notify_one();
    }
}

impl<Q: Send + 'static, A: Send + 'static> SlotBatcher<Q, A> {
    /// Starts the batching task, which passes each slot's batch to `work`. The task ends when the handle is
    /// dropped.
    pub(crate) fn start<F>(
        max_wait: MaxBatchDelay,
        work: impl Fn(Vec<PendingRequest<Q, A>>) -> F + Send + 'static,
    ) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let ((requests, asked), list) = (mpsc::channel(QUEUE_CAPACITY), Reservations::default());
        tokio::spawn(run_batches(asked, list.clone(), max_wait, work));
        Self { requests, list }
    }

    /// Returns the reservations of this batcher, with which a caller makes a batch wait for its request.
    pub(crate) const fn reservations(&self) -> &Reservations {
        &self.list
    }

    /// Adds a request to its slot's batch, releases its `reservation`, and awaits the answer. Returns `None`
    /// during shutdown, or if the batch produced no answer for it.
    pub(crate) async fn request(
        &self,
        slot: Slot,
        request: Q,
        reservation: Option<Reservation>,
    ) -> Option<A> {
        let (responder, answered) = oneshot::channel();
        self.requests.send((slot, (request, responder))).await.ok()?;
        // Release the reservation only after queueing the request, or the batch could start without it.
        drop(reservation);
        answered.await.ok()
    }
}

/// Runs `work` on a batch, and answers each request with the result at the same index.
pub(crate) async fn run_batch_and_reply<Q, A, F: Future<Output = Vec<A>>>(
    batch: Vec<PendingRequest<Q, A>>,
    work: impl FnOnce(Vec<Q>) -> F,
) {
    let (requests, responders): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
    for (responder, answer) in responders.into_iter().zip(work(requests).await) {
        // The duty may have ended and dropped its receiver.
        let _ = responder.send(answer);
    }
}

/// The requests of one slot that wait for their batch to start.
struct PendingBatch<T> {
    requests: Vec<T>,
    oldest: Instant,
    newest: Instant,
}

impl<T> PendingBatch<T> {
    /// Returns when this batch should be processed, given the requests that it is still waiting for.
    fn flush_deadline(&self, outstanding: Option<&SlotReservations>, max_wait: MaxBatchDelay) -> Instant {
        let Some(outstanding) = outstanding.filter(|_| self.requests.len() < MAX_BATCH_SIZE) else {
            return self.oldest;
        };
        let quiet = max_wait.per_missing.saturating_mul(outstanding.count);
        (self.newest + quiet).min(self.oldest + max_wait.total).min(outstanding.until)
    }
}

/// Collects requests by slot, and starts `work` on each batch when it is due, until all senders are dropped.
async fn run_batches<T, F: Future<Output = ()> + Send + 'static>(
    mut asked: mpsc::Receiver<(Slot, T)>,
    list: Reservations,
    max_wait: MaxBatchDelay,
    work: impl Fn(Vec<T>) -> F,
) {
    let (mut slots, mut first) = (BTreeMap::<Slot, PendingBatch<T>>::new(), None);
    loop {
        // Read the reservations first, then the request queue. A caller queues its request before it releases
        // its reservation. So if we see a reservation as released, its request is already in the queue.
        let (outstanding, now) = (list.0.by_slot.lock().clone(), Instant::now());
        let more = std::iter::from_fn(|| asked.try_recv().ok()).take(QUEUE_CAPACITY);
        for (slot, request) in first.take().into_iter().chain(more) {
            let waiting =
                slots.entry(slot).or_insert(PendingBatch { requests: Vec::new(), oldest: now, newest: now });
            waiting.requests.push(request);
            waiting.newest = now;
        }
        let next = slots
            .iter()
            .map(|(slot, open)| (open.flush_deadline(outstanding.get(slot), max_wait), *slot))
            .min();
        match next {
            Some((due, slot)) if due <= now => {
                let batch = slots.remove(&slot).map(|waiting| waiting.requests).unwrap_or_default();
                // Wait for this batch to finish, but at most `max_wait.total`. After that it continues in its
                // own task, and the next batch may start.
                let _ = timeout(max_wait.total, tokio::spawn(work(batch))).await;
            }
            Some((due, _)) => tokio::select! {
                biased;
                Some(request) = asked.recv() => first = Some(request),
                _ = timeout_at(due, list.0.released.notified()) => {}
            },
            None => match asked.recv().await {
                Some(request) => first = Some(request),
                None => return,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::sleep;

    use super::*;

    const SLOT: Slot = Slot(9);
    const MAX_WAIT: MaxBatchDelay = MaxBatchDelay { per_missing: millis(40), total: millis(250) };
    const FAR: u64 = 60_000;

    const fn millis(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    /// On a paused clock: requests come at these times, `absent` more are expected and never come, nobody is
    /// waited for after `until`, and a batch takes `work`. Returns the beginning and the size of each batch.
    async fn batches(times: &[u64], absent: usize, until: u64, work: u64) -> Vec<(u128, usize)> {
        let (start, begun) = (Instant::now(), Arc::new(Mutex::new(Vec::new())));
        let noted = Arc::clone(&begun);
        let batcher = SlotBatcher::start(MAX_WAIT, move |batch: Vec<PendingRequest<u64, u64>>| {
            noted.lock().push((start.elapsed().as_millis(), batch.len()));
            run_batch_and_reply(batch, move |requests| async move {
                sleep(millis(work)).await;
                requests
            })
        });
        let expect = || batcher.reservations().reserve(SLOT, start + millis(until));
        let _absent: Vec<_> = (0..absent).map(|_| expect()).collect();
        let ask = |time: &u64| {
            let (batcher, expected, time) = (&batcher, expect(), *time);
            async move {
                sleep(millis(time)).await;
                assert_eq!(batcher.request(SLOT, time, Some(expected)).await, Some(time));
            }
        };
        join_all(times.iter().map(ask)).await;
        begun.lock().clone()
    }

    #[tokio::test(start_paused = true)]
    async fn one_alone_does_not_wait_and_nobody_waits_after_the_last_has_come() {
        assert_eq!(batches(&[7], 0, FAR, 0).await, [(7, 1)]);
        assert_eq!(batches(&[7, 20, 50], 0, FAR, 0).await, [(50, 3)]);
    }

    #[tokio::test(start_paused = true)]
    async fn thirty_one_that_come_within_400_ms_are_two_batches() {
        let times: Vec<_> = (0..31).map(|number| number * 13).collect();
        assert_eq!(batches(&times, 0, FAR, 2).await, [(250, 20), (390, 11)]);
    }

    #[tokio::test(start_paused = true)]
    async fn who_never_comes_holds_the_others_for_a_bounded_time() {
        assert_eq!(batches(&[0, 10], 1, FAR, 0).await, [(50, 2)]);
        assert_eq!(batches(&[0, 10], 100, FAR, 0).await, [(250, 2)]);
    }

    #[tokio::test(start_paused = true)]
    async fn near_the_deadline_nobody_is_waited_for() {
        assert_eq!(batches(&[0, 10, 30], 100, 20, 0).await, [(20, 2), (30, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn questions_gather_behind_slow_work_and_pass_work_that_hangs() {
        assert_eq!(batches(&[0, 10, 20], 0, 0, 100).await, [(0, 1), (100, 2)]);
        assert_eq!(batches(&[0, 10, 20], 0, 0, FAR).await, [(0, 1), (250, 2)]);
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_waits_for_another_slot_or_for_one_who_has_left() {
        let batcher =
            SlotBatcher::start(MAX_WAIT, |batch| run_batch_and_reply(batch, std::future::ready::<Vec<u8>>));
        let start = Instant::now();
        let expected = batcher.reservations().reserve(SLOT, start + millis(FAR));
        assert_eq!((batcher.request(SLOT.next(), 1, None).await, start.elapsed()), (Some(1), millis(0)));
        let leave = async {
            sleep(millis(5)).await;
            drop(expected);
        };
        let (answer, ()) = tokio::join!(batcher.request(SLOT, 2, None), leave);
        assert_eq!((answer, start.elapsed()), (Some(2), millis(5)));
        assert!(batcher.reservations().0.by_slot.lock().is_empty());
    }
}
