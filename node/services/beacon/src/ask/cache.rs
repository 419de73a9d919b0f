//! Caches attestation data, so a slot's callers share a fetch.
//!
//! The first caller starts the fetch, and all callers with the same slot and index share it, so all of this
//! operator's committees attest to the same head. A failure reaches the callers waiting for it, but is not
//! cached. The newest [`KEPT`] fetches are cached (one per slot from Electra on, up to 64 before).

use crate::http::error::{BeaconError, NodeName};
use futures::future::{BoxFuture, FutureExt, Shared};
use parking_lot::Mutex;
use std::collections::VecDeque;
use types::beacon::AttestationData;
use types::{CommitteeIndex, Slot};

/// Cache capacity.
const KEPT: usize = 128;

/// Attestation data and its beacon node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataAnswer {
    /// The data.
    pub data: AttestationData,
    /// Source beacon node.
    pub node: NodeName,
}

pub(crate) type CacheKey = (Slot, CommitteeIndex);
type Fetch = Shared<BoxFuture<'static, Result<DataAnswer, BeaconError>>>;

/// Recent slots' shared fetches.
#[derive(Default)]
pub(crate) struct DataCache {
    fetches: Mutex<VecDeque<(CacheKey, Fetch)>>,
}

impl DataCache {
    /// Returns the shared result for `key`, calling `fetch` only if none was started.
    pub async fn get<F>(&self, key: CacheKey, fetch: impl FnOnce() -> F) -> Result<DataAnswer, BeaconError>
    where
        F: Future<Output = Result<DataAnswer, BeaconError>> + Send + 'static,
    {
        let shared = self.find_or_insert(key, || fetch().boxed().shared());
        let answer = shared.clone().await;
        if answer.is_err() {
            self.forget(&shared);
        }
        answer
    }

    fn find_or_insert(&self, key: CacheKey, make: impl FnOnce() -> Fetch) -> Fetch {
        let mut fetches = self.fetches.lock();
        if let Some((_, fetch)) = fetches.iter().find(|(known, _)| *known == key) {
            return fetch.clone();
        }
        if fetches.len() >= KEPT {
            fetches.pop_front();
        }
        let fetch = make();
        fetches.push_back((key, fetch.clone()));
        fetch
    }

    fn forget(&self, failed: &Fetch) {
        let mut fetches = self.fetches.lock();
        fetches.retain(|(_, fetch)| !fetch.ptr_eq(failed));
    }
}

impl std::fmt::Debug for DataCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DataCache").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::call::Call;
    use std::sync::atomic::{AtomicU64, Ordering};

    fn answer() -> DataAnswer {
        DataAnswer { data: AttestationData::default(), node: NodeName::of(&"http://a:1".parse().unwrap()) }
    }

    #[tokio::test]
    async fn callers_of_one_slot_share_one_fetch_and_a_failure_is_forgotten() {
        let cache = DataCache::default();
        let fetches = AtomicU64::new(0);
        let key = (Slot(1), CommitteeIndex(0));
        let ask = |outcome: Result<DataAnswer, BeaconError>| {
            fetches.fetch_add(1, Ordering::Relaxed);
            async move {
                tokio::task::yield_now().await;
                outcome
            }
        };
        let failure = BeaconError::Unsendable { call: Call::AttestationData, why: "test" };
        let (a, b) = tokio::join!(
            cache.get(key, || ask(Err(failure.clone()))),
            cache.get(key, || ask(Err(failure.clone())))
        );
        assert_eq!((a.unwrap_err(), b.unwrap_err()), (failure.clone(), failure.clone()));
        assert_eq!(fetches.load(Ordering::Relaxed), 1);
        assert_eq!(cache.get(key, || ask(Ok(answer()))).await.unwrap(), answer());
        assert_eq!(cache.get(key, || ask(Err(failure))).await.unwrap(), answer());
        assert_eq!(fetches.load(Ordering::Relaxed), 2);
    }
}
