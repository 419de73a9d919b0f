//! Detects pruned blocks.
//!
//! For a pruned block, clients return any error code and message, `null`, or an empty list; only some keep
//! the header. So errors are not interpreted: a block is pruned if two requests for it fail while the head is
//! served. A client that has a block has all later ones.

use std::ops::RangeInclusive;

use types::Address;

use super::{ReadError, WINDOW, inconsistent, whole};
use crate::{CallError, Client, Header, Query, RawLog};

/// Depth below the head where receipts may not be there yet, as behind a load balancer.
pub(crate) const RECENT: u64 = 64;
/// Depth of the block by which a client is checked. The very newest may be announced before it is served.
const CHECKED_DEPTH: u64 = 2;
/// Headers per request in the search for a block with transactions.
const SAMPLE: u64 = 100;

/// Classifies a read error. Returns [`ReadError::Pruned`] only if the client really lacks the block.
pub(super) async fn classify_error(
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
    if head.number().saturating_sub(block) >= RECENT
        && lacks_block(client, numbers, head).await.unwrap_or(false)
    {
        return ReadError::Pruned(block);
    }
    otherwise
}

/// A rejection, or a missing header.
const fn is_withheld(error: &CallError) -> bool {
    error.is_refusal() || matches!(error, CallError::Contradiction(_))
}

/// Whether the range's first block is pruned, and the client is not just failing.
pub(super) async fn lacks_block(
    client: &Client,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<bool, CallError> {
    if has_block(client, numbers.clone(), head).await? {
        return Ok(false);
    }
    if !client.is_for_history && !has_block(client, head.number()..=head.number(), head).await? {
        return Err(CallError::Contradiction("it does not return the logs of its newest block".to_owned()));
    }
    Ok(!has_block(client, numbers, head).await?)
}

/// Whether the client serves the range's first block.
async fn has_block(client: &Client, numbers: RangeInclusive<u64>, head: &Header) -> Result<bool, CallError> {
    let (first, last) = numbers.into_inner();
    let Some(header) = client.kept_header(first).await? else { return Ok(false) };
    let tried = async {
        // Only success or rejection matters.
        client.logs(&Query::all(Address::ZERO), first, first).await?;
        probe_receipts(client, header, last, head).await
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

/// Fetches the logs of the first block from `first` to `last` with receipts: an empty block looks the same
/// pruned or not.
pub(super) async fn probe_receipts(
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

/// Finds the oldest block, `from` or later, whose logs the client has.
///
/// # Errors
/// A call fails, even for the head.
pub async fn oldest_block(client: &Client, from: u64, head: &Header) -> Result<u64, CallError> {
    if from >= head.number() || !lacks_block(client, from..=head.number(), head).await? {
        return Ok(from);
    }
    let (mut lacking, mut kept) = (from, head.number());
    while kept.saturating_sub(lacking) > 1 {
        let middle = lacking.midpoint(kept);
        if has_block(client, middle..=kept, head).await? {
            kept = middle;
        } else {
            lacking = middle;
        }
    }
    Ok(kept)
}

/// Whether a history client has the logs of `block`, asking for no other.
///
/// # Errors
/// A call fails.
pub async fn has_history(mut client: Client, block: u64) -> Result<bool, CallError> {
    client.is_for_history = true;
    let Some(header) = client.kept_header(block).await? else { return Ok(false) };
    has_block(&client, block..=block, &header).await
}

/// Asks the client for one recent block in each way that a read needs: its header, a range of logs, and all
/// of its logs.
///
/// # Errors
/// One of them is not given.
pub async fn check_serves_blocks(client: &Client, head: &Header) -> Result<(), CallError> {
    let number = head.number().saturating_sub(CHECKED_DEPTH);
    if Box::pin(has_block(client, number..=number, head)).await? {
        return Ok(());
    }
    Err(CallError::Contradiction(format!(
        "it does not return the header, logs or receipts of block {number}"
    )))
}
