//! Tracks the finalized block of our branch. Only the event log needs it, so a client without one is left
//! only for a spare that has it.

use execution::BlockRef;
use execution::{CallError, Client};

use super::{Follower, Result};
use crate::storage::activity::Finalized;

/// Blocks between finality requests; it changes once an epoch.
const ASK_EVERY: u64 = 8;
/// A finalized block further below the cursor is compared with those of the spares. Four epochs: a chain that
/// finalizes needs three at most.
const USUAL_DEPTH: u64 = 128;

impl Follower {
    /// Polls every [`ASK_EVERY`] blocks, if subscribed to.
    pub(super) async fn follow_finality(&mut self, client: &Client) -> Result<()> {
        let Some(cursor) = self.cursor() else { return Ok(()) };
        let is_due = self.finality_asked_at.is_none_or(|at| at.number.abs_diff(cursor.number) >= ASK_EVERY);
        if self.senders.activity.is_closed() || !is_due {
            return Ok(());
        }
        self.finality_asked_at = Some(cursor);
        let known = self.senders.activity.borrow().as_ref().and_then(|activity| activity.finalized);
        // Keep the next block from waiting.
        let answer = tokio::time::timeout(self.timing.request / 5, finalized(client, cursor, known)).await;
        let has_failed = !matches!(answer, Ok(Ok(_)));
        let finalized = answer.ok().and_then(|answer| answer.ok()).flatten();
        if let Some(why) = outdone(client, cursor, finalized).await {
            return Err(self.leave(client, why));
        }
        let is_logged = std::mem::replace(&mut self.lacks_finality, has_failed);
        if has_failed && !is_logged {
            tracing::warn!(client = %client.name, "the execution client reports no finalized block: events cannot become final until it does");
        }
        // A lower answer replaces a higher one, which may have been wrong.
        if finalized.is_some() && finalized != known {
            self.senders.activity.send_modify(|published| {
                published.iter_mut().for_each(|activity| activity.finalized = finalized);
            });
        }
        Ok(())
    }
}

/// Says so if the client's finalized block is missing or old, and a spare on our branch has a newer one.
async fn outdone(client: &Client, cursor: BlockRef, finalized: Option<Finalized>) -> Option<String> {
    let block = finalized.map_or(0, |finalized| finalized.block);
    if finalized.is_some() && cursor.number.saturating_sub(block) <= USUAL_DEPTH {
        return None;
    }
    let spares = client.spare_finalized(cursor).await;
    let theirs = spares.into_iter().find(|theirs| theirs.header.number() > block)?;
    Some(format!(
        "it does not report block {} as finalized, while {} does",
        theirs.header.number(),
        theirs.spare
    ))
}

/// The client's finalized block, at most the cursor; `None` if it has none, or has left the cursor's branch.
async fn finalized(
    client: &Client,
    cursor: BlockRef,
    known: Option<Finalized>,
) -> Result<Option<Finalized>, CallError> {
    let Some(header) = client.finalized().await? else { return Ok(None) };
    let block = header.number().min(cursor.number);
    if known.is_some_and(|known| known.block == block) {
        return Ok(known);
    }
    // The client may have changed branches since the cursor was read.
    let ours = client.header(cursor.number).await?.filter(|found| found.hash == cursor.hash);
    Ok(ours.map(|ours| Finalized { block, time: header.timestamp().min(ours.timestamp()) }))
}
