//! Tracks the finalized block of our branch. Only the event log needs it, so no failure here counts against a
//! client.

use execution::BlockRef;
use execution::{CallError, Client};

use super::Follower;
use crate::storage::activity::Finalized;

/// Blocks between finality requests; it changes once an epoch.
const ASK_EVERY: u64 = 8;

impl Follower {
    /// Polls every [`ASK_EVERY`] blocks, if subscribed to.
    pub(super) async fn follow_finality(&mut self, client: &Client) {
        let Some(cursor) = self.cursor() else { return };
        let is_due = self.finality_asked_at.is_none_or(|at| at.number.abs_diff(cursor.number) >= ASK_EVERY);
        if self.senders.activity.is_closed() || !is_due {
            return;
        }
        self.finality_asked_at = Some(cursor);
        let known = self.senders.activity.borrow().as_ref().and_then(|activity| activity.finalized);
        // Keep the next block from waiting.
        let answer =
            tokio::time::timeout(self.timing.request / 5, newly_finalized(client, cursor, known)).await;
        let is_logged = std::mem::replace(&mut self.lacks_finality, !matches!(answer, Ok(Ok(_))));
        match answer {
            Ok(Ok(None)) => {}
            Ok(Ok(finalized)) => self.senders.activity.send_modify(|published| {
                published.iter_mut().for_each(|activity| activity.finalized = finalized);
            }),
            _ if is_logged => {}
            _ => {
                tracing::warn!(client = %client.name, "the execution client reports no finalized block: events cannot become final until it does");
            }
        }
    }
}

async fn newly_finalized(
    client: &Client,
    cursor: BlockRef,
    known: Option<Finalized>,
) -> Result<Option<Finalized>, CallError> {
    let Some(header) = client.finalized().await? else { return Ok(None) };
    let block = header.number().min(cursor.number);
    // A lower answer replaces a higher one, which may have been wrong.
    if known.is_some_and(|known| known.block == block) {
        return Ok(None);
    }
    // The client may have changed branches since the cursor was read.
    let ours = client.header(cursor.number).await?.filter(|found| found.hash == cursor.hash);
    Ok(ours.map(|ours| Finalized { block, time: header.timestamp().min(ours.timestamp()) }))
}
