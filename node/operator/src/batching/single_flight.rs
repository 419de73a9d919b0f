//! Answers that several duties ask for at the same moment, asked for once.
//!
//! **Bound**: the newest [`CAPACITY`] requests; a request that failed is forgotten, so that a later one asks again.

use std::collections::VecDeque;
use std::sync::Arc;

use common::sync::Mutex;
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// Questions remembered: the beacon committees and subcommittees of two slots.
const CAPACITY: usize = 136;

type SharedResult<V, E> = Arc<OnceCell<Result<V, E>>>;

/// Questions, oldest first, each with the time at which it was first asked.
type Entries<K, V, E> = VecDeque<(K, Instant, SharedResult<V, E>)>;

/// Answers by request.
pub(crate) struct SingleFlight<K, V, E>(Mutex<Entries<K, V, E>>);

impl<K, V, E> Default for SingleFlight<K, V, E> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: PartialEq, V: Clone, E: Clone> SingleFlight<K, V, E> {
    /// The answer; `ask` is polled by the first who asks, and the others wait for it.
    ///
    /// # Errors
    /// That of `ask`, shared by all who waited for it.
    pub(crate) async fn get(&self, request: K, ask: impl Future<Output = Result<V, E>>) -> Result<V, E> {
        self.get_since(request, None, ask).await
    }

    /// As [`Self::get`], but an answer that was asked for before `since` is outdated.
    ///
    /// # Errors
    /// That of `ask`, shared by all who waited for it.
    pub(crate) async fn get_since(
        &self,
        request: K,
        since: Option<Instant>,
        ask: impl Future<Output = Result<V, E>>,
    ) -> Result<V, E> {
        let cell = self.cell(request, since);
        let answer = cell.get_or_init(|| ask).await.clone();
        if answer.is_err() {
            self.0.lock().retain(|(_, _, other)| !Arc::ptr_eq(other, &cell));
        }
        answer
    }

    fn cell(&self, request: K, since: Option<Instant>) -> SharedResult<V, E> {
        let mut kept = self.0.lock();
        let newest = kept.iter().rfind(|(known, ..)| *known == request);
        if let Some((.., cell)) = newest.filter(|(_, asked, _)| Some(*asked) >= since) {
            return Arc::clone(cell);
        }
        if kept.len() >= CAPACITY {
            kept.pop_front();
        }
        let cell = SharedResult::default();
        kept.push_back((request, Instant::now(), Arc::clone(&cell)));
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
        let (a, b) = tokio::join!(memo.get(1, ask(Err("no"))), memo.get(1, ask(Ok(7))));
        assert_eq!((a, b, asked.load(Ordering::Relaxed)), (Err("no"), Err("no"), 1));
        assert_eq!(memo.get(1, ask(Ok(7))).await, Ok(7));
        assert_eq!(memo.get(1, ask(Ok(8))).await, Ok(7));
        assert_eq!(asked.load(Ordering::Relaxed), 2);
        for other in 2..2 + CAPACITY as u64 {
            assert_eq!(memo.get(other, ask(Ok(other))).await, Ok(other));
        }
        assert_eq!((memo.get(1, ask(Ok(9))).await, memo.0.lock().len()), (Ok(9), CAPACITY));
    }
}
