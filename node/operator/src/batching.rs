//! Requests that come at the same moment, handled together. Nothing here knows of duties.

pub(crate) mod batcher;
pub(crate) mod single_flight;
pub(crate) mod slot_batcher;
pub(crate) mod submissions;

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::mpsc;

/// Requests that wait for a batch; whoever comes then waits for a place.
const QUEUE: usize = 1024;
/// Requests in one batch.
const BATCH: usize = 256;

/// The next request, and those that have come `pause` after it. `None` when all senders are gone.
async fn next_batch<T>(requests: &mut mpsc::Receiver<T>, pause: Duration) -> Option<Vec<T>> {
    let mut batch = vec![requests.recv().await?];
    tokio::time::sleep(pause).await;
    while batch.len() < BATCH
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
