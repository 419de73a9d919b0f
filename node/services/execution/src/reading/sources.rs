//! Chooses the client for a range: the active one; for blocks that it lacks, the other clients; for blocks
//! that all lack, the history clients.
//!
//! Only the active client defines the chain. Blocks from another client must link up with it, and end before
//! its oldest block.
//!
//! A spare that is unreachable, or fails again, is taken to lack the blocks. Waiting for it would keep the
//! caller from its other way to them, a checkpoint.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering::Relaxed;

use super::{Found, ReadError, inconsistent, indexed, pruning, read_proven};
use crate::clients::Fallback;
use crate::limits::SizeKind;
use crate::{BlockRef, CallError, Client, Header, Query};

/// An index-only read covers this many times as many blocks as a verified read.
const INDEX_RANGE_FACTOR: u64 = 10;
/// Size multiplier for index-only reads while none fails. Each read makes four sequential requests besides
/// those for logs, which would take most of a first start if reads were short.
const MAX_INDEX_RANGE_FACTOR: u64 = 48;

/// How logs are read.
#[derive(Clone, Copy)]
pub(super) enum ReadMode<'a> {
    Proven,
    /// Proven only for matching logs.
    Narrow(&'a Query),
    Indexed,
}

/// The parameters of a read, for any client.
#[derive(Clone, Copy)]
pub(super) struct ReadRequest<'a> {
    pub manner: ReadMode<'a>,
    pub query: &'a Query,
    /// The block before the range, if it was read.
    pub parent: Option<BlockRef>,
    /// The active client's head.
    pub head: &'a Header,
}

/// Reads a prefix of the range from any client having it.
pub(super) async fn read(
    client: &Client,
    asked: ReadRequest<'_>,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let (first, mut last) = numbers.into_inner();
    let block = match read_from(client, asked, first..=last).await {
        Err(ReadError::Pruned(block)) if !client.fallbacks.is_empty() => block,
        answer => return answer,
    };
    last = last.min(last_missing_block(client, block, asked.head).await?);
    let mut outcome = ReadError::Pruned(block);
    for other in client.fallbacks_in_order() {
        let answer = match other.client(client).await {
            // An unreachable fallback client is skipped.
            Err(_) if !other.is_for_history => continue,
            Err(error) => Err(error.into()),
            Ok(source) => match read_from(&source, asked, first..=last).await {
                Err(ReadError::Pruned(_)) if other.is_for_history => continue,
                Err(ReadError::Pruned(block)) => {
                    last = last.min(last_missing_block(&source, block, asked.head).await.unwrap_or(last));
                    continue;
                }
                answer => check_same_chain(client, asked.parent, answer).await,
            },
        };
        match answer {
            Ok(_) | Err(ReadError::Reorganised) => {
                other.worked();
                return answer;
            }
            Err(error) => outcome = fallback_error(other, block, &error).map_or(outcome, ReadError::from),
        }
    }
    Err(outcome)
}

/// Reads from one client, and adapts its limit on the range size.
async fn read_from(
    client: &Client,
    asked: ReadRequest<'_>,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let (first, last) = numbers.into_inner();
    if first < client.oldest.load(Relaxed) {
        return Err(ReadError::Pruned(first));
    }
    let now = client.limits.current(SizeKind::Range);
    let (wider, size) = match asked.manner {
        ReadMode::Proven | ReadMode::Narrow(_) => (1, now),
        ReadMode::Indexed => (
            INDEX_RANGE_FACTOR,
            now.saturating_mul(if now < super::WINDOW { INDEX_RANGE_FACTOR } else { MAX_INDEX_RANGE_FACTOR }),
        ),
    };
    let last = last.min(first.saturating_add(size.saturating_sub(1)));
    let answer = match asked.manner {
        ReadMode::Proven | ReadMode::Narrow(_) => Box::pin(read_proven(client, asked, first..=last)).await,
        ReadMode::Indexed => Box::pin(indexed::read(client, asked, first..=last)).await,
    };
    let size = last.saturating_sub(first).saturating_add(1).div_ceil(wider).min(now);
    let error = match answer {
        Ok(found) => {
            client.limits.record_success(SizeKind::Range, size);
            return Ok(found);
        }
        Err(error) => Box::pin(pruning::classify_error(client, error, first..=last, asked.head)).await,
    };
    if matches!(error, ReadError::Call(_)) {
        client.limits.record_rejection(SizeKind::Range, size);
    }
    Err(error)
}

/// Finds the newest block that a client lacks, given that it lacks `block`. Cached per connection until more
/// is pruned.
pub(super) async fn last_missing_block(client: &Client, block: u64, head: &Header) -> Result<u64, CallError> {
    if client.oldest.load(Relaxed) <= block {
        let oldest = Box::pin(pruning::oldest_block(client, block.saturating_add(1), head)).await?;
        tracing::info!(client = %client.name, oldest, "the execution client lacks older blocks: fetching them from the other clients");
        client.oldest.store(oldest, Relaxed);
    }
    Ok(client.oldest.load(Relaxed).saturating_sub(1))
}

/// Verifies a fallback client's result against the headers that the active client kept.
async fn check_same_chain(
    client: &Client,
    parent: Option<BlockRef>,
    answer: Result<Found, ReadError>,
) -> Result<Found, ReadError> {
    let (block, must_be_ours) = match (&answer, parent) {
        (Ok(found), _) => (found.end.block(), true),
        (Err(ReadError::Reorganised), Some(parent)) => (parent, false),
        (Err(_), _) => return answer,
    };
    let child = client.kept_header(block.number.saturating_add(1)).await?;
    if child.is_some_and(|child| (child.parent_hash == block.hash) != must_be_ours) {
        return Err(inconsistent(format!("its block {} belongs to a different chain", block.number)));
    }
    answer
}

/// Whether any client has the logs from this block on.
///
/// # Errors
/// A client fails, so it is unknown.
pub async fn can_read(client: &Client, number: u64, head: &Header) -> Result<bool, ReadError> {
    let is_recent = head.number().saturating_sub(number) < pruning::RECENT;
    Ok(is_recent || Box::pin(header_from_any_client(client, number, Some(head))).await?.is_some())
}

/// Fetches the header of block `number` from the first client that has it; `None` beyond `head`.
///
/// # Errors
/// The active client or a history client fails, or a spare for the first time.
pub async fn old_header(client: &Client, number: u64, head: &Header) -> Result<Option<Header>, CallError> {
    if head.number().saturating_sub(number) < pruning::RECENT {
        return if number > head.number() {
            Ok(None)
        } else {
            client.existing_header(number).await.map(Some)
        };
    }
    Box::pin(header_from_any_client(client, number, None)).await
}

/// The header of `block`, if the client has it. With `head`, it must also have the logs.
async fn header_if_kept(
    client: &Client,
    block: u64,
    head: Option<&Header>,
) -> Result<Option<Header>, CallError> {
    if let Some(head) = head {
        let last = head.number().saturating_sub(pruning::RECENT);
        if pruning::lacks_block(client, block..=last, head).await? {
            return Ok(None);
        }
    }
    client.kept_header(block).await
}

/// Tries `header_if_kept` on each client.
async fn header_from_any_client(
    client: &Client,
    block: u64,
    head: Option<&Header>,
) -> Result<Option<Header>, CallError> {
    let mut outcome = Ok(header_if_kept(client, block, head).await?);
    for other in client.fallbacks_in_order() {
        if matches!(outcome, Ok(Some(_))) {
            break;
        }
        let answer = match other.client(client).await {
            Err(_) if !other.is_for_history => continue,
            Err(error) => Err(error),
            Ok(source) => header_if_kept(&source, block, head).await,
        };
        outcome = match answer {
            Ok(None) => outcome,
            Ok(header) => Ok(header),
            Err(error) => fallback_error(other, block, &error.into()).map_or(outcome, Err),
        };
    }
    outcome
}

/// Disconnects a failed fallback; returns the error, unless that client now counts as down.
fn fallback_error(other: &Fallback, block: u64, error: &ReadError) -> Option<CallError> {
    other.failed();
    if other.counts_as_down() {
        return None;
    }
    let name = other.name();
    Some(CallError::Lost(format!("it lacks block {block}, and {name} failed to return it: {error}")))
}
