//! Who is asked for a range: the client in use; for the blocks that it lacks, the other clients; for those that all lack, the history clients.
//!
//! The client in use alone says what the chain is. What another one gives must join its blocks, and ends before the first that it has.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering::Relaxed;

use super::{Found, ReadError, inconsistent, indexed, pruning, read_proven};
use crate::clients::Other;
use crate::limits::Kind;
use crate::{BlockRef, CallError, Client, Header, Query};

/// An index is asked for so many times the blocks that are read as one with their headers.
const WIDER: u64 = 10;
/// And for so many while the client's readings do not break off. Each reading of an index asks four questions besides those for logs, one after
/// the other: with short ones, a first start spends most of its time on these.
const WIDEST: u64 = 48;

/// How logs are read.
#[derive(Clone, Copy)]
pub(super) enum Manner<'a> {
    Proven,
    /// Proven as far as these logs go.
    Narrow(&'a Query),
    Indexed,
}

/// What is asked of a range, whoever answers.
#[derive(Clone, Copy)]
pub(super) struct Asked<'a> {
    pub manner: Manner<'a>,
    pub query: &'a Query,
    /// The block before the first, if it was read.
    pub parent: Option<BlockRef>,
    /// That of the client in use.
    pub head: &'a Header,
}

/// Reads the first blocks of a range from whoever has them.
pub(super) async fn read(
    client: &Client,
    asked: Asked<'_>,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let (first, mut last) = numbers.into_inner();
    let block = match read_from(client, asked, first..=last).await {
        Err(ReadError::Pruned(block)) if !client.others.is_empty() => block,
        answer => return answer,
    };
    last = last.min(last_lacking(client, block, asked.head).await?);
    let mut outcome = ReadError::Pruned(block);
    for other in &client.others {
        let answer = match other.client(client).await {
            // A spare client that is switched off has no say.
            Err(_) if !other.is_for_history => continue,
            Err(error) => Err(error.into()),
            Ok(source) => match read_from(&source, asked, first..=last).await {
                Err(ReadError::Pruned(_)) if other.is_for_history => continue,
                Err(ReadError::Pruned(block)) => {
                    last = last.min(last_lacking(&source, block, asked.head).await.unwrap_or(last));
                    continue;
                }
                answer => joined(client, asked.parent, answer).await,
            },
        };
        match answer {
            Ok(_) | Err(ReadError::Reorganised) => return answer,
            Err(error) => outcome = failed(other, block, &error).into(),
        }
    }
    Err(outcome)
}

/// Reads from one client, and remembers how many blocks it answers for.
async fn read_from(
    client: &Client,
    asked: Asked<'_>,
    numbers: RangeInclusive<u64>,
) -> Result<Found, ReadError> {
    let (first, last) = numbers.into_inner();
    if first < client.oldest.load(Relaxed) {
        return Err(ReadError::Pruned(first));
    }
    let now = client.limits.now(Kind::Range);
    let (wider, size) = match asked.manner {
        Manner::Proven | Manner::Narrow(_) => (1, now),
        Manner::Indexed => (WIDER, now.saturating_mul(if now < super::WINDOW { WIDER } else { WIDEST })),
    };
    let last = last.min(first.saturating_add(size.saturating_sub(1)));
    let answer = match asked.manner {
        Manner::Proven | Manner::Narrow(_) => Box::pin(read_proven(client, asked, first..=last)).await,
        Manner::Indexed => Box::pin(indexed::read(client, asked, first..=last)).await,
    };
    let size = last.saturating_sub(first).saturating_add(1).div_ceil(wider).min(now);
    let error = match answer {
        Ok(found) => {
            client.limits.answered(Kind::Range, size);
            return Ok(found);
        }
        Err(error) => Box::pin(pruning::judge(client, error, first..=last, asked.head)).await,
    };
    if matches!(error, ReadError::Call(_)) {
        client.limits.refused(Kind::Range, size);
    }
    Err(error)
}

/// The newest block that a client lacks, which lacks this one. It is looked for once a connection, and again when more is pruned.
pub(super) async fn last_lacking(client: &Client, block: u64, head: &Header) -> Result<u64, CallError> {
    if client.oldest.load(Relaxed) <= block {
        let oldest = Box::pin(pruning::oldest_block(client, block.saturating_add(1), head)).await?;
        tracing::info!(client = %client.name, oldest, "the execution client lacks older blocks: fetching them from the other clients");
        client.oldest.store(oldest, Relaxed);
    }
    Ok(client.oldest.load(Relaxed).saturating_sub(1))
}

/// Holds the answer of another client against the headers that the client in use has kept.
async fn joined(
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

/// Whether any client has the logs of this block, and so of those after it.
///
/// # Errors
/// That cannot be told now.
pub async fn can_read(client: &Client, number: u64, head: &Header) -> Result<bool, ReadError> {
    let is_recent = head.number().saturating_sub(number) < pruning::RECENT;
    Ok(is_recent || Box::pin(first_that_has(client, number, Some(head))).await?.is_some())
}

/// The header of a block up to `head` from the first client that has kept it; `None` if none has.
///
/// # Errors
/// The client in use or a history client fails.
pub async fn old_header(client: &Client, number: u64, head: &Header) -> Result<Option<Header>, CallError> {
    if head.number().saturating_sub(number) < pruning::RECENT {
        return client.header(number).await;
    }
    Box::pin(first_that_has(client, number, None)).await
}

/// The header of a block, if this client has it. Given the head, it must have the block's logs too.
async fn kept(client: &Client, block: u64, head: Option<&Header>) -> Result<Option<Header>, CallError> {
    if let Some(head) = head {
        let last = head.number().saturating_sub(pruning::RECENT);
        if pruning::lacks(client, block..=last, head).await? {
            return Ok(None);
        }
    }
    client.kept_header(block).await
}

/// The same from the first client that has it.
async fn first_that_has(
    client: &Client,
    block: u64,
    head: Option<&Header>,
) -> Result<Option<Header>, CallError> {
    let mut outcome = Ok(kept(client, block, head).await?);
    for other in &client.others {
        if matches!(outcome, Ok(Some(_))) {
            break;
        }
        let answer = match other.client(client).await {
            Err(_) if !other.is_for_history => continue,
            Err(error) => Err(error),
            Ok(source) => kept(&source, block, head).await,
        };
        if !matches!(answer, Ok(None)) {
            outcome = answer.map_err(|error| failed(other, block, &error.into()));
        }
    }
    outcome
}

/// Another client may have the block, and did not give it.
fn failed(other: &Other, block: u64, error: &ReadError) -> CallError {
    other.disconnect();
    CallError::Lost(format!("it lacks block {block}, and {} failed to return it: {error}", other.name()))
}
