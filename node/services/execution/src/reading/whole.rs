//! Fetches and verifies all logs of one block.
//!
//! They come from its receipts, or from `eth_getLogs` by hash without an address (with one, some clients use
//! the suspect index). They are complete if each transaction has a receipt, the log indices have no gap, and
//! they rebuild the bloom filter, as far as the header allows these checks.

use alloy_primitives::Bloom;

use super::{ReadError, inconsistent};
use crate::{CallError, Client, Has, Header, RawLog, Receipt};

/// Returns the logs in order, with block-wide indices. [`ReadError::Pruned`] means that they were withheld,
/// for any reason.
pub(super) async fn logs(client: &Client, header: &Header, head: &Header) -> Result<Vec<RawLog>, ReadError> {
    let withheld = |error: CallError| {
        tracing::debug!(client = %client.name, block = header.number(), %error, "the logs of a block were refused");
        ReadError::Pruned(header.number())
    };
    if client.limits.receipts() != Has::No {
        match client.receipts(header.number()).await {
            Ok(receipts) => {
                client.limits.note_receipts(true);
                return logs_of_receipts(client, header, receipts.unwrap_or_default()).await;
            }
            Err(error) if error.is_unknown_method() => client.limits.note_receipts(false),
            Err(error) if !error.is_refusal() => return Err(error.into()),
            Err(error) if has_receipts_method(client, head).await? => return Err(withheld(error)),
            Err(_) => {}
        }
    }
    let answer = client.logs_by_block_hash(header.hash).await;
    let logs = answer.map_err(|error| if error.is_refusal() { withheld(error) } else { error.into() })?;
    // A pruned client also returns no logs. So the bloom filter must be empty, and the receipts must not have
    // been refused for their age.
    let lacks_method = !client.is_for_history || client.limits.receipts() == Has::No;
    if logs.is_empty() && header.has_receipts() && !(header.bloom().is_zero() && lacks_method) {
        return Err(ReadError::Pruned(header.number()));
    }
    verify_and_number(header, logs)
}

/// Probes `eth_getBlockReceipts` at the head, which is never pruned. Returns `false` for a history client.
async fn has_receipts_method(client: &Client, head: &Header) -> Result<bool, CallError> {
    if client.is_for_history {
        return Ok(false);
    }
    match client.receipts(head.number()).await {
        Err(error) if error.is_refusal() => Ok(false),
        answer => answer.map(|_| true),
    }
}

async fn logs_of_receipts(
    client: &Client,
    header: &Header,
    receipts: Vec<Receipt>,
) -> Result<Vec<RawLog>, ReadError> {
    let number = header.number();
    if receipts.iter().any(|receipt| receipt.block_hash.is_some_and(|hash| hash != header.hash)) {
        return Err(mismatch_error(header));
    }
    let mut transactions = header.transactions();
    // Without a filter, nothing else would show that the last receipts are missing.
    if transactions.is_none() && header.lacks_filter() && !receipts.is_empty() {
        let block = client.header(number).await?.filter(|block| block.hash == header.hash);
        transactions = block.ok_or_else(|| mismatch_error(header))?.transactions();
    }
    if receipts.len() < transactions.unwrap_or_default().max(header.has_receipts().into()) {
        return Err(ReadError::Pruned(number));
    }
    verify_and_number(header, receipts.into_iter().flat_map(|receipt| receipt.logs).collect())
}

/// Sorts and numbers all logs of a block, if they fit its header.
fn verify_and_number(header: &Header, mut logs: Vec<RawLog>) -> Result<Vec<RawLog>, ReadError> {
    logs.sort_by_key(RawLog::place);
    logs.dedup_by_key(|log| log.place());
    let has_no_gap = |logs: &[RawLog]| (0..).zip(logs).all(|(index, log)| log.place().1 == index);
    let is_numbered =
        has_no_gap(&logs) || logs.chunk_by(|one, next| one.place().0 == next.place().0).all(has_no_gap);
    let makes_filter = || {
        let mut filter = Bloom::ZERO;
        logs.iter().for_each(|log| filter.accrue_raw_log(log.address, &log.topics));
        filter == *header.bloom()
    };
    let is_of_block = logs.iter().all(|log| log.block() == header.block() && !log.removed);
    if !(is_numbered && is_of_block && (header.lacks_filter() || makes_filter())) {
        return Err(mismatch_error(header));
    }
    (0..).zip(&mut logs).for_each(|(index, log)| log.counted = Some(index));
    Ok(logs)
}

fn mismatch_error(header: &Header) -> ReadError {
    inconsistent(format!("the receipts of block {} do not match its header", header.number()))
}
