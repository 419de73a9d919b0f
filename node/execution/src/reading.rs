//! The contract's logs of a range of blocks, complete or not at all.
//!
//! `eth_getLogs` answers from an index, and an index can have holes: one that is still built, a provider that cuts its answers, receipts
//! that were pruned. So every answer is held against the chain itself. The header of each block is read and is the child of the one
//! before. A block whose bloom filter does not exclude the contract is read whole, and never through an index (`whole`). Where filters
//! say nothing, that is every block with transactions.
//!
//! A client that lacks old blocks is found out by what it answers, not by its words (`pruning`). They are then asked of the other clients, and
//! last of those for history (`sources`). If nobody has them, that is [`ReadError::Pruned`].
//!
//! Old blocks can be read without the proof for a start ([`read_index`]), and must be read again. Who has another proof of most events reads
//! fewer blocks whole ([`read_narrowly`]).

mod indexed;
mod proofs;
mod pruning;
mod sample;
mod sources;
mod whole;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use futures::{StreamExt as _, future, stream};

use self::sources::{Asked, Manner};
use crate::BlockRef;
use crate::parts::AT_ONCE;
use crate::portion::Portion;
use crate::{CallError, Client, Header, Query, RawLog};

pub use proofs::prove;
pub use pruning::{has_history, oldest_block};
pub use sample::{Cost, Sample, sample};
pub use sources::{can_read, old_header};

/// Blocks that are proven together, at most.
pub const WINDOW: u64 = 2000;

/// Why nothing was read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// A call failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The block before the first is not in this chain any more.
    #[error("chain reorg detected")]
    Reorganised,
    /// Answers do not fit each other; asked again they usually do.
    #[error("{0}")]
    Inconsistent(String),
    /// No configured client that answers has the receipts of this block.
    #[error("no execution client has the receipts of block {0}")]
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
    /// The client that they were read from.
    pub client: Arc<str>,
}

/// The logs of one block, by their place in it.
type Logs = BTreeMap<(u64, u64), RawLog>;

/// Reads the first blocks of a range: as many as the client was seen to answer for, up to 4,096 logs or 16 MiB of them, and for about ten
/// seconds. `parent` is the block before the first, if it was read; `head` is the newest block as it was seen a moment ago.
pub async fn read(
    client: &Client,
    query: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Found, ReadError> {
    Box::pin(sources::read(client, Asked { manner: Manner::Proven, query, parent, head }, numbers)).await
}

/// Reads every log of a contract as [`read`] does, but proves only that none of those is missing which `needed` takes. Others are as the index has them.
pub async fn read_narrowly(
    client: &Client,
    needed: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Found, ReadError> {
    let (manner, query) = (Manner::Narrow(needed), &Query::all(needed.contract));
    Box::pin(sources::read(client, Asked { manner, query, parent, head }, numbers)).await
}

/// Reads as [`read`] does from the client's index, without a proof that nothing is missing.
pub async fn read_index(
    client: &Client,
    query: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Found, ReadError> {
    Box::pin(sources::read(client, Asked { manner: Manner::Indexed, query, parent, head }, numbers)).await
}

/// Reads from one client. Its [`ReadError::Pruned`] is a suspicion.
async fn read_proven(
    client: &Client,
    Asked { manner, query, parent, head }: Asked<'_>,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let (first, last) = numbers.clone().into_inner();
    // A new block is asked for by itself at once.
    let is_single = first == last && last == head.number();
    let (mut headers, (logs, reached)) = if is_single {
        (vec![head.clone()], (Vec::new(), last))
    } else {
        future::try_join(headers(client, numbers.clone(), head), client.first_logs(query, numbers)).await?
    };
    check_links(parent, &headers)?;
    headers.retain(|header| header.number() <= reached);
    let mut given = by_block(query, logs)?;
    let needed = if let Manner::Narrow(needed) = manner { needed } else { query };
    let mut doubtful = Vec::new();
    for header in &headers {
        let logs = given.remove(&header.number()).unwrap_or_default();
        if let Some(stray) = logs.values().find(|log| log.block_hash != header.hash) {
            let (number, hash) = (header.number(), stray.block_hash);
            return Err(inconsistent(format!("a log of block {number} has hash {hash}")));
        }
        if is_chosen(header, needed) || (is_single && header.lacks_filter()) || !logs.is_empty() {
            doubtful.push((header, logs.into_keys().collect::<Vec<_>>()));
        }
    }
    if let Some(outside) = given.keys().next() {
        return Err(inconsistent(format!("unrequested log from block {outside}")));
    }
    let end = headers.last().cloned().ok_or_else(|| inconsistent("no headers"))?;
    let mut found = settle(client, query, &doubtful, end, head).await?;
    if is_single {
        found.holes.clear();
    }
    Ok(found)
}

/// Whether a header does not exclude these logs.
fn is_chosen(header: &Header, query: &Query) -> bool {
    if header.lacks_filter() { header.has_receipts() } else { query.may_be_in(header.bloom()) }
}

/// A block that may hold logs, and the places of those that the index gave.
type Doubtful<'a> = (&'a Header, Vec<(u64, u64)>);

/// Reads these blocks whole. The reading ends before `end` when it has enough, or fails after its first block.
async fn settle(
    client: &Client,
    query: &Query,
    doubtful: &[Doubtful<'_>],
    end: Header,
    head: &Header,
) -> Result<Found, ReadError> {
    let asked: Vec<_> = doubtful.iter().map(|(header, _)| whole::logs(client, header, head)).collect();
    let mut answers = stream::iter(asked).buffered(AT_ONCE);
    let mut found = Found { blocks: Vec::new(), end, holes: Vec::new(), client: Arc::clone(&client.name) };
    let (mut portion, mut settled) = (Portion::of(client), None::<&Header>);
    for (header, given) in doubtful {
        let has_room = settled.is_none() || !(portion.is_full() || portion.is_late());
        let answer = if has_room { answers.next().await } else { None };
        let mut logs = match (answer, settled) {
            (Some(Ok(logs)), _) => logs,
            (Some(Err(error)), None) => return Err(error),
            (None, None) => return Err(inconsistent("no answer")),
            // The next reading begins with what failed.
            (Some(Err(_)) | None, Some(settled)) => return Ok(Found { end: settled.clone(), ..found }),
        };
        logs.retain(|log| query.takes(log));
        logs.shrink_to_fit();
        if header.lacks_filter() && logs.len() < given.len() {
            return Err(inconsistent(format!(
                "the receipts of block {} lack logs that the client's log index has",
                header.number()
            )));
        }
        if logs.iter().any(|log| given.binary_search(&log.place()).is_err()) {
            found.holes.push(header.number());
        }
        portion.add(&logs);
        if !logs.is_empty() {
            found.blocks.push(FoundBlock { block: header.block(), timestamp: header.timestamp(), logs });
        }
        settled = Some(header);
    }
    Ok(found)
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
            Err(inconsistent(format!("block {} is not a child of the previous block", child.number())))
        }
        None => Ok(()),
    }
}

/// The wanted logs by block, each once, without those that a client marks as removed.
fn by_block(query: &Query, logs: Vec<RawLog>) -> Result<BTreeMap<u64, Logs>, ReadError> {
    let mut blocks: BTreeMap<u64, Logs> = BTreeMap::new();
    for log in logs.into_iter().filter(|log| !log.removed) {
        if !query.takes(&log) {
            return Err(inconsistent(format!("unrequested log from {}", log.address)));
        }
        blocks.entry(log.block().number).or_default().insert(log.place(), log);
    }
    Ok(blocks)
}
