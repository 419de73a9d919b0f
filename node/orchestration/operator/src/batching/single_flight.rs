//! Shares one request, and its response, among all duties that need the same data.
//!
//! **Bound**: the newest [`CAPACITY`] requests are kept. A failed request is forgotten, so that the next
//! caller repeats it.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// Number of responses cached. That is enough for the aggregates of all beacon committees and sync
/// subcommittees of two slots.
const CAPACITY: usize = 136;

/// The result of one request, set by its first caller and awaited by the others.
type SharedResult<V, E> = Arc<OnceCell<Result<V, E>>>;

/// The cached requests, oldest first, each with the time at which it was first made.
type Entries<K, V, E> = VecDeque<(K, Instant, SharedResult<V, E>)>;

/// A cache of responses by request key, in which concurrent callers share one request.
pub(crate) struct SingleFlight<K, V, E>(Mutex<Entries<K, V, E>>);

impl<K, V, E> Default for SingleFlight<K, V, E> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: PartialEq, V: Clone, E: Clone> SingleFlight<K, V, E> {
    /// Returns the cached response for `key`, or else awaits `fetch` and caches its response. Concurrent
    /// callers with the same key wait for the first caller's `fetch`.
    ///
    /// # Errors
    /// The error of `fetch`, which all callers that waited for it receive.
    pub(crate) async fn get_or_fetch(
        &self,
        key: K,
        fetch: impl Future<Output = Result<V, E>>,
    ) -> Result<V, E> {
        self.get_fresh_or_fetch(key, None, fetch).await
    }

    /// Like [`Self::get_or_fetch`], but does not reuse a response that was requested before `since`.
    ///
    /// # Errors
    /// The error of `fetch`, which all callers that waited for it receive.
    pub(crate) async fn get_fresh_or_fetch(
        &self,
        key: K,
        since: Option<Instant>,
        fetch: impl Future<Output = Result<V, E>>,
    ) -> Result<V, E> {
        let cell = self.result_cell(key, since);
        let answer = cell.get_or_init(|| fetch).await.clone();
        if answer.is_err() {
            self.0.lock().retain(|(_, _, other)| !Arc::ptr_eq(other, &cell));
        }
        answer
    }

    /// Returns the response for `key`, if one has arrived.
    pub(crate) fn cached(&self, key: &K) -> Option<V> {
        let kept = self.0.lock();
        let (.., cell) = kept.iter().rfind(|(known, ..)| known == key)?;
        cell.get()?.clone().ok()
    }

    /// Returns the `OnceCell` in which all callers with this key receive the result. Creates a new cell if
    /// there is none, or if the cached request was made before `since`.
    fn result_cell(&self, key: K, since: Option<Instant>) -> SharedResult<V, E> {
        let mut kept = self.0.lock();
        let newest = kept.iter().rfind(|(known, ..)| *known == key);
        if let Some((.., cell)) = newest.filter(|(_, asked, _)| Some(*asked) >= since) {
            return Arc::clone(cell);
        }
        if kept.len() >= CAPACITY {
            kept.pop_front();
        }
        let cell = SharedResult::default();
        kept.push_back((key, Instant::now(), Arc::clone(&cell)));
        cell
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[tokio::test]
    async fn one_asks_for_all_and_a_failure_is_forgotten() {
        let (memo, asked) = (SingleFlight::<u64, u64, &str>::default(), AtomicUsize::new(0));
        let ask = |answer| {
            let asked = &asked;
            async move {
                asked.fetch_add(1, Ordering::Relaxed);
                tokio::task::yield_now().await;
                answer
            }
        };
        let (a, b) = tokio::join!(memo.get_or_fetch(1, ask(Err("no"))), memo.get_or_fetch(1, ask(Ok(7))));
        assert_eq!((a, b, asked.load(Ordering::Relaxed)), (Err("no"), Err("no"), 1));
        assert_eq!(memo.get_or_fetch(1, ask(Ok(7))).await, Ok(7));
        assert_eq!(memo.get_or_fetch(1, ask(Ok(8))).await, Ok(7));
        assert_eq!(asked.load(Ordering::Relaxed), 2);
        for other in 2..2 + CAPACITY as u64 {
            assert_eq!(memo.get_or_fetch(other, ask(Ok(other))).await, Ok(other));
        }
        assert_eq!((memo.get_or_fetch(1, ask(Ok(9))).await, memo.0.lock().len()), (Ok(9), CAPACITY));
    }
}
