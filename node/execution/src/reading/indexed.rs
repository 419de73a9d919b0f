//! Old blocks as a client's index has them: for a first start on a long history, whose headers take an hour or more to read.
//!
//! Nothing proves that these logs are complete, so the same blocks are read once more afterwards. What is found out here already is
//! a client that pruned its receipts: it would answer as if the contract had never said anything.

use std::ops::RangeInclusive;

use futures::future;

use super::{Found, FoundBlock, ReadError, by_block, inconsistent, learn, prove_receipts};
use crate::limits::Kind;
use crate::{Client, Query, RawLog};

/// As many times the blocks that are read as one with their headers.
const WIDER: u64 = 10;
/// Of so many blocks in a row, one has a log of somebody.
const SAMPLE: u64 = 16;

/// Reads the first blocks of a range, as many as this client was seen to answer for.
pub async fn read_index(
    client: &Client,
    query: &Query,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let (first, last) = numbers.into_inner();
    let size = client.limits.now(Kind::Range).saturating_mul(WIDER);
    let last = last.min(first.saturating_add(size.saturating_sub(1)));
    let answer = read_all(client, query, first, last).await;
    learn(client, last.saturating_sub(first).saturating_add(1).div_ceil(WIDER), &answer);
    answer
}

async fn read_all(client: &Client, query: &Query, first: u64, last: u64) -> Result<Found, ReadError> {
    let sample = first..=last.min(first.saturating_add(SAMPLE));
    let (sample, logs, end) = future::try_join3(
        client.headers(sample),
        client.all_logs(query, first..=last),
        client.headers(last..=last),
    )
    .await?;
    // Receipts are pruned from the oldest on.
    if let Some(header) = sample.iter().find(|header| !header.bloom().is_zero()) {
        prove_receipts(client, header).await?;
    }
    let end = end.into_iter().next().ok_or_else(|| inconsistent("no headers"))?;
    let mut blocks = Vec::new();
    for (number, logs) in by_block(query, logs)? {
        let logs: Vec<RawLog> = logs.into_values().collect();
        let Some(block) = logs.first().map(RawLog::block) else { continue };
        if !(first..=last).contains(&number) {
            return Err(inconsistent(format!("a log of block {number} was not asked for")));
        }
        if logs.iter().any(|log| log.block() != block) {
            return Err(inconsistent(format!("the logs of block {number} have several hashes")));
        }
        // None of them is younger than the last one, and all are old: nobody asks for more.
        blocks.push(FoundBlock { block, timestamp: end.timestamp(), logs });
    }
    Ok(Found { blocks, end, holes: Vec::new() })
}
