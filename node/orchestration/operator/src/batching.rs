//! Generic helpers that combine concurrent requests into batches, let them share one response, or repeat
//! them. They contain no duty logic.

pub(crate) mod batcher;
pub(crate) mod retry;
pub(crate) mod single_flight;
pub(crate) mod slot_batcher;
pub(crate) mod submissions;

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::mpsc;

/// Maximum number of requests queued for a batching task. Further callers wait for room.
const QUEUE_CAPACITY: usize = 1024;
/// Maximum number of requests in a batch. A full batch is processed without further waiting.
const MAX_BATCH_SIZE: usize = 256;

/// Collects the next batch: waits for a first request, then adds the requests that arrive within `window`.
/// Returns `None` when all senders are dropped.
async fn collect_batch<T>(requests: &mut mpsc::Receiver<T>, window: Duration) -> Option<Vec<T>> {
    let mut batch = vec![requests.recv().await?];
    tokio::time::sleep(window).await;
    while batch.len() < MAX_BATCH_SIZE
        && let Ok(request) = requests.try_recv()
    {
        batch.push(request);
    }
    Some(batch)
}

/// Groups items by their key. Groups, and the items within them, keep the order of their first appearance.
pub(crate) fn group_by<T, K: Ord>(items: Vec<T>, key: impl Fn(&T) -> K) -> Vec<Vec<T>> {
    let mut positions = BTreeMap::new();
    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        let position = *positions.entry(key(&item)).or_insert(groups.len());
        match groups.get_mut(position) {
            Some(group) => group.push(item),
            None => groups.push(vec![item]),
        }
    }
    groups
}
