//! Reads old logs from a client's log index alone, for the first start: a long history's headers take hours
//! to fetch.
//!
//! Nothing proves that these logs are complete, so the same blocks are read again later. Only a client that
//! pruned its receipts or its index is detected here: it would respond as if the contract had no logs.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::sources::ReadRequest;
use super::{
    Found, FoundBlock, ReadError, WINDOW, check_links, group_by_block, inconsistent, pruning, read_proven,
    whole,
};
use crate::portion::ReadProgress;
use crate::{Client, Header, Query, RawLog};

/// Reads from one client. [`ReadError::Pruned`] is unconfirmed.
pub(super) async fn read(
    client: &Client,
    asked @ ReadRequest { query, parent, head, .. }: ReadRequest<'_>,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let first = header(client, *numbers.start()).await?;
    check_links(parent, std::slice::from_ref(&first))?;
    let (logs, mut last) = client.first_logs(query, numbers.clone()).await?;
    let given = group_by_block(query, logs)?;
    if let Some(outside) = given.keys().find(|number| !(first.number()..=last).contains(number)) {
        return Err(inconsistent(format!("unrequested log from block {outside}")));
    }
    // Checked last: clients prune while running.
    let sample = pruning::probe_receipts(client, first, last, head).await?;
    // Some clients keep receipts but no index.
    if let Some(log) = sample.first()
        && client.logs(&Query::all(log.address), log.block().number, log.block().number).await?.is_empty()
    {
        drop(given);
        let first = *numbers.start();
        return Box::pin(read_proven(client, asked, first..=last.min(first.saturating_add(WINDOW - 1))))
            .await;
    }
    let (mut blocks, mut portion) = (Vec::new(), ReadProgress::of(client));
    for (number, logs) in given {
        let logs: Vec<RawLog> = logs.into_values().collect();
        let Some(block) = logs.first().map(RawLog::block) else { continue };
        if logs.iter().any(|log| log.block() != block) {
            return Err(inconsistent(format!("the logs of block {number} have different block hashes")));
        }
        portion.add(&logs);
        blocks.push(FoundBlock { block, timestamp: 0, logs });
        if portion.is_full() {
            last = number;
            break;
        }
    }
    renumber_logs_by_block(client, query, &mut blocks, head).await?;
    let end = header(client, last).await?;
    // An upper bound is precise enough as a timestamp, as all these blocks are old.
    blocks.iter_mut().for_each(|block| block.timestamp = end.timestamp());
    Ok(Found { blocks, end, holes: Vec::new(), client: Arc::clone(&client.name) })
}

async fn header(client: &Client, number: u64) -> Result<Header, ReadError> {
    client.headers(number..=number).await?.pop().ok_or_else(|| inconsistent("no headers"))
}

/// Makes log indices block-wide, which takes the full block if they are per receipt. Reads blocks from the
/// newest back, until one has block-wide indices: a chain never switches back to those, so earlier ones do
/// too.
async fn renumber_logs_by_block(
    client: &Client,
    query: &Query,
    blocks: &mut [FoundBlock],
    head: &Header,
) -> Result<(), ReadError> {
    for found in blocks.iter_mut().rev() {
        // In the first transaction both numberings agree.
        if found.logs.iter().all(|log| log.place().0 == 0) {
            continue;
        }
        let header = header(client, found.block.number).await?;
        if header.hash != found.block.hash {
            return Err(inconsistent(format!(
                "a log of block {} has hash {}",
                header.number(),
                found.block.hash
            )));
        }
        let logs = whole::logs(client, &header, head).await?;
        let transaction = |log: &RawLog| log.place().0;
        let has_several = logs.first().map(transaction) != logs.last().map(transaction);
        if has_several && logs.iter().all(|log| log.place().1 == log.index()) {
            break;
        }
        found.logs = logs.into_iter().filter(|log| query.takes(log)).collect();
    }
    Ok(())
}
