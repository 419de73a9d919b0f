//! Requests that come at the same moment, handled together. Nothing here knows of duties.

pub(crate) mod batcher;
pub(crate) mod single_flight;
pub(crate) mod slot_batcher;
pub(crate) mod submissions;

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
