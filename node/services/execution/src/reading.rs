//! Reads the contract's logs in a block range: all of them, or an error.
//!
//! `eth_getLogs` uses an index, which can have gaps: it is still being built, a provider truncates responses,
//! or receipts were pruned. So every response is verified against the chain. Each block's header is fetched
//! and must be the child of the previous one. A block whose bloom filter does not exclude the contract is
//! read in full, never through an index (`whole`). Without usable filters, that is every block with
//! transactions.
//!
//! Pruned blocks are detected by probing the client, not from its error text (`pruning`). They are then
//! requested from the other clients, and last from the history clients (`sources`). If none has them, the
//! error is [`ReadError::Pruned`].
//!
//! Old blocks can first be read unverified ([`read_index`]), and must then be read again. A caller with
//! another proof of most events reads fewer blocks in full ([`read_narrowly`]).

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

use self::sources::{ReadMode, ReadRequest};
use crate::BlockRef;
use crate::parts::MAX_CONCURRENT;
use crate::portion::ReadProgress;
use crate::{CallError, Client, Header, Query, RawLog};

pub use proofs::prove;
pub(crate) use pruning::RECENT;
pub use pruning::{check_serves_blocks, has_history, oldest_block};
pub use sample::{Cost, Sample, sample};
pub use sources::{can_read, old_header};

/// Maximum blocks verified in one read.
pub const WINDOW: u64 = 2000;

/// Why a read failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// A call failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// A reorg removed the block before the requested range.
    #[error("chain reorg detected")]
    Reorganised,
    /// Responses contradict each other. A retry usually succeeds.
    #[error("{0}")]
    Inconsistent(String),
    /// No reachable execution client has the receipts of this block.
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

/// Logs found in a block range.
#[derive(Debug)]
pub struct Found {
    /// The blocks with logs.
    pub blocks: Vec<FoundBlock>,
    /// The last block.
    pub end: Header,
    /// Blocks with logs that the client's range query had omitted.
    pub holes: Vec<u64>,
    /// Name of the client that served them.
    pub client: Arc<str>,
}

/// One block's logs, keyed by position.
type Logs = BTreeMap<(u64, u64), RawLog>;

/// Reads verified logs from a prefix of the range, bounded by the client's learnt limit, 4,096 logs or 16
/// MiB, and about ten seconds. `parent` is the block before the range, if it was read; `head` is the latest
/// block, recently fetched.
pub async fn read(
    client: &Client,
    query: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Found, ReadError> {
    Box::pin(sources::read(client, ReadRequest { manner: ReadMode::Proven, query, parent, head }, numbers))
        .await
}

/// Reads all of a contract's logs like [`read`], but proves completeness only for those matching `needed`.
/// The rest rely on the log index.
pub async fn read_narrowly(
    client: &Client,
    needed: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Found, ReadError> {
    let (manner, query) = (ReadMode::Narrow(needed), &Query::all(needed.contract));
    Box::pin(sources::read(client, ReadRequest { manner, query, parent, head }, numbers)).await
}

/// Like [`read`], but trusts the client's log index, with no proof of completeness.
pub async fn read_index(
    client: &Client,
    query: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Found, ReadError> {
    Box::pin(sources::read(client, ReadRequest { manner: ReadMode::Indexed, query, parent, head }, numbers))
        .await
}

/// Reads from one client. [`ReadError::Pruned`] is unconfirmed.
async fn read_proven(
    client: &Client,
    ReadRequest { manner, query, parent, head }: ReadRequest<'_>,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let (first, last) = numbers.clone().into_inner();
    // A new head block skips the range query.
    let is_single = first == last && last == head.number();
    let (mut headers, (logs, reached)) = if is_single {
        (vec![head.clone()], (Vec::new(), last))
    } else {
        future::try_join(headers(client, numbers.clone(), head), client.first_logs(query, numbers)).await?
    };
    check_links(parent, &headers)?;
    headers.retain(|header| header.number() <= reached);
    let mut given = group_by_block(query, logs)?;
    let needed = if let ReadMode::Narrow(needed) = manner { needed } else { query };
    let mut candidates = Vec::new();
    for header in &headers {
        let logs = given.remove(&header.number()).unwrap_or_default();
        if let Some(stray) = logs.values().find(|log| log.block_hash != header.hash) {
            let (number, hash) = (header.number(), stray.block_hash);
            return Err(inconsistent(format!("a log of block {number} has hash {hash}")));
        }
        if may_have_logs(header, needed) || (is_single && header.lacks_filter()) || !logs.is_empty() {
            candidates.push((header, logs.into_keys().collect::<Vec<_>>()));
        }
    }
    if let Some(outside) = given.keys().next() {
        return Err(inconsistent(format!("unrequested log from block {outside}")));
    }
    let end = headers.last().cloned().ok_or_else(|| inconsistent("no headers"))?;
    let mut found = read_candidates(client, query, &candidates, end, head).await?;
    if is_single {
        found.holes.clear();
    }
    Ok(found)
}

/// Whether the block may have matching logs.
fn may_have_logs(header: &Header, query: &Query) -> bool {
    if header.lacks_filter() { header.has_receipts() } else { query.may_be_in(header.bloom()) }
}

/// A block that may hold logs, and the log positions from the range query.
type Candidate<'a> = (&'a Header, Vec<(u64, u64)>);

/// Reads the candidate blocks in full. Stops before `end` at a limit, or if a block after the first fails.
async fn read_candidates(
    client: &Client,
    query: &Query,
    candidates: &[Candidate<'_>],
    end: Header,
    head: &Header,
) -> Result<Found, ReadError> {
    let asked: Vec<_> = candidates.iter().map(|(header, _)| whole::logs(client, header, head)).collect();
    let mut answers = stream::iter(asked).buffered(MAX_CONCURRENT);
    let mut found = Found { blocks: Vec::new(), end, holes: Vec::new(), client: Arc::clone(&client.name) };
    let (mut portion, mut settled) = (ReadProgress::of(client), None::<&Header>);
    for (header, given) in candidates {
        let has_room = settled.is_none() || !(portion.is_full() || portion.is_late());
        let answer = if has_room { answers.next().await } else { None };
        let mut logs = match (answer, settled) {
            (Some(Ok(logs)), _) => logs,
            (Some(Err(error)), None) => return Err(error),
            (None, None) => return Err(inconsistent("no response")),
            // The next read starts at the failed block.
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

/// Fetches a range of headers, reusing `head`.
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

/// Checks that the headers form a chain.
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

/// Groups matching logs by block, dropping duplicates and those flagged as removed.
fn group_by_block(query: &Query, logs: Vec<RawLog>) -> Result<BTreeMap<u64, Logs>, ReadError> {
    let mut blocks: BTreeMap<u64, Logs> = BTreeMap::new();
    for log in logs.into_iter().filter(|log| !log.removed) {
        if !query.takes(&log) {
            return Err(inconsistent(format!("unrequested log from {}", log.address)));
        }
        blocks.entry(log.block().number).or_default().insert(log.place(), log);
    }
    Ok(blocks)
}
