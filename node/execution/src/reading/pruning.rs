//! Which blocks one client has.
//!
//! Clients refuse pruned blocks with any code and any words, or answer `null`, or an empty list; some keep the headers and some do not. So no
//! answer is interpreted: a block is pruned when it is not given, twice, while the newest one is. What a client has of a block it has of those after it.

use std::ops::RangeInclusive;

use types::Address;

use super::{ReadError, WINDOW, inconsistent, whole};
use crate::{CallError, Client, Header, Query, RawLog};

/// Blocks below the head whose receipts may not be there yet, as behind a load balancer.
pub(super) const RECENT: u64 = 64;
/// Headers that are looked through at once for a block with transactions.
const SAMPLE: u64 = 100;

/// What the failure of a reading means. It is [`ReadError::Pruned`] only if the client lacks the block.
pub(super) async fn judge(
    client: &Client,
    error: ReadError,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> ReadError {
    let (numbers, otherwise) = match error {
        ReadError::Pruned(block) => {
            (block..=block, inconsistent(format!("it does not have the receipts of block {block} yet")))
        }
        ReadError::Call(error) if is_withheld(&error) => (numbers, error.into()),
        error @ (ReadError::Call(_) | ReadError::Reorganised | ReadError::Inconsistent(_)) => return error,
    };
    let block = *numbers.start();
    if head.number().saturating_sub(block) >= RECENT && lacks(client, numbers, head).await.unwrap_or(false) {
        return ReadError::Pruned(block);
    }
    otherwise
}

/// A refusal, or a header that is absent.
const fn is_withheld(error: &CallError) -> bool {
    error.is_refusal() || matches!(error, CallError::Contradiction(_))
}

/// Whether the first of these blocks is pruned, and the client is not just failing.
pub(super) async fn lacks(
    client: &Client,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<bool, CallError> {
    if has(client, numbers.clone(), head).await? {
        return Ok(false);
    }
    if !client.is_for_history && !has(client, head.number()..=head.number(), head).await? {
        return Err(CallError::Contradiction("it does not return the logs of its newest block".to_owned()));
    }
    Ok(!has(client, numbers, head).await?)
}

/// Whether the client answers for the first of these blocks.
async fn has(client: &Client, numbers: RangeInclusive<u64>, head: &Header) -> Result<bool, CallError> {
    let (first, last) = numbers.into_inner();
    let Some(header) = client.kept_header(first).await? else { return Ok(false) };
    let tried = async {
        // Only whether it is refused counts.
        client.logs(&Query::all(Address::ZERO), first, first).await?;
        try_receipts(client, header, last, head).await
    };
    match tried.await {
        Ok(_) => Ok(true),
        Err(ReadError::Pruned(_)) => Ok(false),
        Err(ReadError::Call(error)) if is_withheld(&error) => Ok(false),
        Err(ReadError::Call(error)) => Err(error),
        Err(error @ (ReadError::Reorganised | ReadError::Inconsistent(_))) => {
            Err(CallError::Contradiction(error.to_string()))
        }
    }
}

/// Reads the first block from `first` to `last` that has receipts: an empty one looks the same whether it is pruned or not.
pub(super) async fn try_receipts(
    client: &Client,
    first: Header,
    last: u64,
    head: &Header,
) -> Result<Vec<RawLog>, ReadError> {
    let last = last.min(first.number().saturating_add(WINDOW));
    let (mut from, mut sample) = (first.number().saturating_add(1), first);
    while !sample.has_receipts() && from <= last {
        let to = last.min(from.saturating_add(SAMPLE - 1));
        sample = client.headers(from..=to).await?.into_iter().find(Header::has_receipts).unwrap_or(sample);
        from = to.saturating_add(1);
    }
    whole::logs(client, &sample, head).await
}

/// The block from which on this client has all logs; `from` if it has all since that one.
///
/// # Errors
/// It fails, also for its newest block.
pub async fn oldest_block(client: &Client, from: u64, head: &Header) -> Result<u64, CallError> {
    if from >= head.number() || !lacks(client, from..=head.number(), head).await? {
        return Ok(from);
    }
    let (mut lacking, mut kept) = (from, head.number());
    while kept.saturating_sub(lacking) > 1 {
        let middle = lacking.midpoint(kept);
        if has(client, middle..=kept, head).await? {
            kept = middle;
        } else {
            lacking = middle;
        }
    }
    Ok(kept)
}

/// Whether a history client has the logs of a block. It is asked about no other.
///
/// # Errors
/// It fails.
pub async fn has_history(mut client: Client, block: u64) -> Result<bool, CallError> {
    client.is_for_history = true;
    let Some(header) = client.kept_header(block).await? else { return Ok(false) };
    has(&client, block..=block, &header).await
}
