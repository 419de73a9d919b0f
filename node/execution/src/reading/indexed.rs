//! Old blocks as a client's index has them: for a first start on a long history, whose headers take hours to read.
//!
//! Nothing proves that these logs are complete, so the same blocks are read once more afterwards. What is found out here already is
//! a client that pruned its receipts or its index: it would answer as if the contract had never said anything.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::sources::Asked;
use super::{
    Found, FoundBlock, ReadError, WINDOW, by_block, check_links, inconsistent, pruning, read_proven, whole,
};
use crate::portion::Portion;
use crate::{Client, Header, Query, RawLog};

/// Reads from one client. Its [`ReadError::Pruned`] is a suspicion.
pub(super) async fn read(
    client: &Client,
    asked @ Asked { query, parent, head, .. }: Asked<'_>,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let first = header(client, *numbers.start()).await?;
    check_links(parent, std::slice::from_ref(&first))?;
    let (logs, mut last) = client.first_logs(query, numbers.clone()).await?;
    let given = by_block(query, logs)?;
    if let Some(outside) = given.keys().find(|number| !(first.number()..=last).contains(number)) {
        return Err(inconsistent(format!("unrequested log from block {outside}")));
    }
    // After the logs: a client prunes while it runs.
    let sample = pruning::try_receipts(client, first, last, head).await?;
    // Some keep old receipts and drop their index.
    if let Some(log) = sample.first()
        && client.logs(&Query::all(log.address), log.block().number, log.block().number).await?.is_empty()
    {
        drop(given);
        let first = *numbers.start();
        return Box::pin(read_proven(client, asked, first..=last.min(first.saturating_add(WINDOW - 1))))
            .await;
    }
    let (mut blocks, mut portion) = (Vec::new(), Portion::of(client));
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
    number_by_block(client, query, &mut blocks, head).await?;
    let end = header(client, last).await?;
    // None of them is younger than the last one, and all are old: nobody asks for more.
    blocks.iter_mut().for_each(|block| block.timestamp = end.timestamp());
    Ok(Found { blocks, end, holes: Vec::new(), client: Arc::clone(&client.name) })
}

async fn header(client: &Client, number: u64) -> Result<Header, ReadError> {
    client.headers(number..=number).await?.pop().ok_or_else(|| inconsistent("no headers"))
}

/// Where logs are numbered by receipt, only the whole block tells their numbers in it. So blocks are read whole from the newest on, until one shows
/// that the numbers run through it: a chain does not change back to that.
async fn number_by_block(
    client: &Client,
    query: &Query,
    blocks: &mut [FoundBlock],
    head: &Header,
) -> Result<(), ReadError> {
    for found in blocks.iter_mut().rev() {
        // In the first transaction both numbers are the same.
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
