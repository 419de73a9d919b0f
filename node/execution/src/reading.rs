//! The contract's logs of a range of blocks, complete or not at all.
//!
//! `eth_getLogs` answers from an index, and an index can have holes: one that is still built, a provider that cuts its answers, receipts
//! that were pruned. So every answer is held against the chain itself. The header of each block is read and is the child of the one
//! before. Its bloom filter says whether the block may hold logs of the contract, and a block that may is asked for by itself:
//!
//! * A filter with few bits set is hardly ever wrong, and few bits mean few logs: the receipts of the block are read. They
//!   are whole when their logs are numbered without a gap and make up the filter.
//! * A full filter says "maybe" of nearly everything. There the logs of the block are asked for by its hash, which clients answer from
//!   its receipts. That they have receipts as old as that is tried first.
//!
//! A client that pruned what is asked for is an error ([`ReadError::Pruned`]), however politely it answers.
//!
//! Old blocks can be read without all this for a start ([`read_index`]), and must be read again.

mod indexed;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use alloy_primitives::Bloom;
use futures::{StreamExt as _, TryStreamExt as _, future, stream};
use types::Root;

use crate::BlockRef;
use crate::limits::Kind;
use crate::parts::AT_ONCE;
use crate::query::is_sparse;
use crate::{CallError, Client, Has, Header, Query, RawLog};

pub use indexed::read_index;

/// Blocks that are proven together, at most.
pub const WINDOW: u64 = 2000;

/// In a range as short as this receipts are always read: near the head, an index may not have the newest blocks yet.
const SHORT: usize = 4;

/// Blocks below the head whose receipts may not be there yet, as behind a load balancer.
const RECENT: u64 = 64;

/// Why nothing was read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// A call failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The block before the first is not in this chain any more.
    #[error("the chain went another way")]
    Reorganised,
    /// Answers do not fit each other; asked again they usually do.
    #[error("{0}")]
    Inconsistent(String),
    /// The client does not have the receipts of this block.
    #[error("it does not have the receipts of block {0} (any more)")]
    Pruned(u64),
}

fn inconsistent(reason: impl Into<String>) -> ReadError {
    ReadError::Inconsistent(reason.into())
}

/// A block with logs.
#[derive(Debug)]
pub struct FoundBlock {
    /// The block.
    pub block: BlockRef,
    /// Unix seconds.
    pub timestamp: u64,
    /// In order.
    pub logs: Vec<RawLog>,
}

/// What a range of blocks holds.
#[derive(Debug)]
pub struct Found {
    /// The blocks with logs.
    pub blocks: Vec<FoundBlock>,
    /// The last block.
    pub end: Header,
    /// Blocks whose logs were not all in the client's answer for the range.
    pub holes: Vec<u64>,
}

/// The logs of one block, by their place in it.
type Logs = BTreeMap<(u64, u64), RawLog>;

/// Reads the first blocks of a range, as many as this client was seen to answer for. `parent` is the block before the first, if it was read;
/// `head` is the newest block as it was seen a moment ago.
pub async fn read(
    client: &Client,
    query: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Found, ReadError> {
    let (first, last) = numbers.into_inner();
    let last = last.min(first.saturating_add(client.limits.now(Kind::Range).saturating_sub(1)));
    let answer = read_all(client, query, parent, first..=last, head).await;
    learn(client, last.saturating_sub(first).saturating_add(1), &answer);
    answer
}

/// Remembers how many blocks can be read as one.
fn learn(client: &Client, size: u64, answer: &Result<Found, ReadError>) {
    match answer {
        Ok(_) => client.limits.answered(Kind::Range, size),
        Err(ReadError::Call(_)) => {
            client.limits.refused(Kind::Range, size);
        }
        Err(ReadError::Reorganised | ReadError::Inconsistent(_) | ReadError::Pruned(_)) => {}
    }
}

async fn read_all(
    client: &Client,
    query: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Found, ReadError> {
    // A new block is asked for by itself at once.
    let is_single = numbers.start() == numbers.end() && *numbers.end() == head.number();
    let (headers, logs) = if is_single {
        (headers(client, numbers, head).await?, Vec::new())
    } else {
        future::try_join(headers(client, numbers.clone(), head), client.all_logs(query, numbers)).await?
    };
    check_links(parent, &headers)?;
    let mut given = by_block(query, logs)?;
    let (mut certain, mut doubtful) = (Vec::new(), Vec::new());
    for header in &headers {
        let logs = given.remove(&header.number()).unwrap_or_default();
        if let Some(stray) = logs.values().find(|log| log.block_hash != header.hash) {
            return Err(inconsistent(format!(
                "a log of block {} has hash {}",
                header.number(),
                stray.block_hash
            )));
        }
        if query.may_be_in(header.bloom()) {
            doubtful.push((header, logs));
        } else if !logs.is_empty() {
            // No client of today leaves logs out of its filters; should one do so, its index is all there is.
            tracing::debug!(client = %client.name, block = header.number(), "the bloom filter does not have the contract's logs");
            certain.push((header, logs));
        }
    }
    if let Some(outside) = given.keys().next() {
        return Err(inconsistent(format!("a log of block {outside} was not asked for")));
    }
    // A filter without a single bit may be one that is not kept.
    let unkept = headers.iter().filter(|header| is_single && header.bloom().is_zero());
    for header in unkept {
        let logs = client.logs_of_each(query, &[header.hash]).await?.into_iter().flatten();
        let mut blocks = by_block(query, logs.collect())?;
        certain.push((header, blocks.remove(&header.number()).unwrap_or_default()));
    }
    let mut holes = Vec::new();
    let settled = settle(client, query, doubtful, headers.len() <= SHORT).await;
    for (header, given, logs) in settled.map_err(|error| of_age(error, head))? {
        if !is_single && logs.keys().any(|place| !given.contains_key(place)) {
            holes.push(header.number());
        }
        certain.push((header, logs));
    }
    certain.retain(|(_, logs)| !logs.is_empty());
    certain.sort_by_key(|(header, _)| header.number());
    let mut blocks = Vec::with_capacity(certain.len());
    for (header, logs) in certain {
        if let Some(stray) = logs.values().find(|log| log.block() != header.block()) {
            let (number, hash) = (header.number(), stray.block_hash);
            return Err(inconsistent(format!("a log of block {number} has hash {hash}")));
        }
        let logs = logs.into_values().collect();
        blocks.push(FoundBlock { block: header.block(), timestamp: header.timestamp(), logs });
    }
    let end = headers.last().cloned().ok_or_else(|| inconsistent("no headers"))?;
    Ok(Found { blocks, end, holes })
}

/// What is missing of the newest blocks was not pruned.
fn of_age(error: ReadError, head: &Header) -> ReadError {
    if let ReadError::Pruned(block) = error
        && head.number().saturating_sub(block) < RECENT
    {
        return inconsistent(format!("it does not have the receipts of block {block} yet"));
    }
    error
}

/// Headers of these blocks; that of the head is known.
async fn headers(
    client: &Client,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Vec<Header>, CallError> {
    let (first, last) = numbers.into_inner();
    if last != head.number() {
        return client.headers(first..=last).await;
    }
    let mut headers =
        if first < last { client.headers(first..=last.saturating_sub(1)).await? } else { Vec::new() };
    headers.push(head.clone());
    Ok(headers)
}

/// Each block is the child of the one before.
fn check_links(parent: Option<BlockRef>, headers: &[Header]) -> Result<(), ReadError> {
    if let (Some(parent), Some(first)) = (parent, headers.first())
        && parent.hash != first.parent_hash
    {
        return Err(ReadError::Reorganised);
    }
    let mut pairs = headers.iter().zip(headers.iter().skip(1));
    match pairs.find(|(parent, child)| parent.hash != child.parent_hash) {
        Some((_, child)) => {
            Err(inconsistent(format!("block {} is not the child of the one before", child.number())))
        }
        None => Ok(()),
    }
}

/// The wanted logs by block, each once, without those that a client marks as removed.
fn by_block(query: &Query, logs: Vec<RawLog>) -> Result<BTreeMap<u64, Logs>, ReadError> {
    let mut blocks: BTreeMap<u64, Logs> = BTreeMap::new();
    for log in logs.into_iter().filter(|log| !log.removed) {
        if !query.takes(&log) {
            return Err(inconsistent(format!("a log of {} was not asked for", log.address)));
        }
        blocks.entry(log.block().number).or_default().insert(log.place(), log);
    }
    Ok(blocks)
}

/// A block that may hold logs, what the range gave of it, and what it holds.
type Settled<'a> = (&'a Header, Logs, Logs);

/// Asks for each of these blocks by itself.
async fn settle<'a>(
    client: &Client,
    query: &Query,
    doubtful: Vec<(&'a Header, Logs)>,
    is_short: bool,
) -> Result<Vec<Settled<'a>>, ReadError> {
    let is_small = |header: &Header| is_short || is_sparse(header.bloom());
    let (small, mut large): (Vec<_>, Vec<_>) =
        doubtful.into_iter().partition(|(header, _)| is_small(header) && client.limits.receipts() != Has::No);
    let ask = |(header, given): (&'a Header, Logs)| async move {
        let receipts = receipts(client, header).await?;
        Ok::<_, ReadError>((header, given, receipts))
    };
    let asked: Vec<_> = small.into_iter().map(ask).collect();
    let answers: Vec<_> = stream::iter(asked).buffered(AT_ONCE).try_collect().await?;
    let mut settled = Vec::new();
    for (header, given, receipts) in answers {
        match receipts {
            Some(logs) => settled.push((header, given, wanted(query, logs))),
            None => large.push((header, given)),
        }
    }
    if let Some((oldest, _)) = large.iter().min_by_key(|(header, _)| header.number()) {
        prove_receipts(client, oldest).await?;
    }
    let hashes: Vec<Root> = large.iter().map(|(header, _)| header.hash).collect();
    let answers = client.logs_of_each(query, &hashes).await?;
    for ((header, given), answer) in large.into_iter().zip(answers) {
        let mut logs = by_block(query, answer)?.remove(&header.number()).unwrap_or_default();
        // What the range told and the block does not: two answers of one client, so neither is believed alone.
        if given.keys().any(|place| !logs.contains_key(place)) {
            match receipts(client, header).await? {
                Some(whole) => logs = wanted(query, whole),
                None => logs.extend(given.clone()),
            }
        }
        settled.push((header, given, logs));
    }
    Ok(settled)
}

fn wanted(query: &Query, logs: Vec<RawLog>) -> Logs {
    logs.into_iter().filter(|log| query.takes(log)).map(|log| (log.place(), log)).collect()
}

/// Every log of a block, read from its receipts; `None` from a client that cannot be asked for them.
async fn receipts(client: &Client, header: &Header) -> Result<Option<Vec<RawLog>>, ReadError> {
    if client.limits.receipts() == Has::No {
        return Ok(None);
    }
    let number = header.number();
    let receipts = match client.receipts(number).await {
        // Several are asked for at once: the first refusal may have told already.
        Err(error) if client.limits.receipts() != Has::Yes && error.is_unknown_method() => {
            tracing::warn!(client = %client.name, "without eth_getBlockReceipts it cannot be told whether this execution client has pruned its receipts");
            client.limits.note_receipts(false);
            return Ok(None);
        }
        Err(error @ CallError::Refused { .. }) => {
            tracing::warn!(client = %client.name, block = number, %error, "receipts were refused");
            return Err(ReadError::Pruned(number));
        }
        answer => answer?.unwrap_or_default(),
    };
    client.limits.note_receipts(true);
    // Where the filter has a bit there is a log, and a receipt around it.
    if receipts.is_empty() && !header.bloom().is_zero() {
        return Err(ReadError::Pruned(number));
    }
    let mut logs: Vec<RawLog> = receipts.into_iter().flat_map(|receipt| receipt.logs).collect();
    logs.sort_by_key(RawLog::place);
    let mut filter = Bloom::ZERO;
    logs.iter().for_each(|log| filter.accrue_raw_log(log.address, &log.topics));
    let is_counted = (0..).zip(&logs).all(|(index, log)| log.place().1 == index);
    if !is_counted || filter != *header.bloom() || logs.iter().any(|log| log.block() != header.block()) {
        return Err(inconsistent(format!("the receipts of block {number} do not fit its header")));
    }
    Ok(Some(logs))
}

/// A client without old receipts answers questions about their logs as if there had been none. What it has of a block it has of those
/// after it. It is tried with each range, as receipts are pruned while a client runs.
async fn prove_receipts(client: &Client, oldest: &Header) -> Result<(), ReadError> {
    receipts(client, oldest).await.map(drop)
}
