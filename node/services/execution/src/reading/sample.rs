//! Estimates the cost of reading a long range from a few short samples.

use std::ops::RangeInclusive;

use alloy_primitives::U64;
use jsonrpsee::rpc_params;
use serde_json::json;
use serde_json::value::RawValue;

use super::{ReadError, WINDOW, inconsistent, may_have_logs, pruning, sources};
use crate::{CallError, Client, Has, Header, Query};

/// Number of separately estimated parts, since blocks grow over the years.
const PARTS: u64 = 16;
/// Headers sampled per part, plus the receipts of one of the blocks.
const STRETCH: u64 = 32;

/// Estimated cost of reading a range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// Calls, batched ones included.
    pub requests: u64,
    /// Uncompressed response size.
    pub bytes: u64,
}

/// Measurements from a short run of sampled blocks.
#[derive(Clone, Copy, Debug)]
struct Stretch {
    blocks: u64,
    /// Blocks whose receipts must be read: for all of the contract's logs, and for only the needed logs.
    chosen: (u64, u64),
    header_bytes: u64,
    receipt_bytes: u64,
}

/// The parts of a block range, each with its measurements.
#[derive(Clone, Debug)]
pub struct Sample(Vec<(RangeInclusive<u64>, Stretch)>);

impl Sample {
    /// Estimates the cost from block `first` on, with blocks up to `narrow_until` read by
    /// [`super::read_narrowly`]. The contract's logs themselves are not counted: a sample would miss them.
    #[must_use]
    pub fn cost(&self, first: u64, narrow_until: Option<u64>) -> Cost {
        let mut cost = Cost::default();
        for (part, stretch) in &self.0 {
            let blocks = part.end().saturating_add(1).saturating_sub(first.max(*part.start()));
            let is_narrow = narrow_until >= Some(*part.end());
            let chosen = if is_narrow { stretch.chosen.1 } else { stretch.chosen.0 };
            let receipts = blocks.saturating_mul(chosen) / stretch.blocks.max(1);
            let requests = [blocks, receipts, blocks.div_ceil(WINDOW)];
            let bytes =
                [blocks.saturating_mul(stretch.header_bytes), receipts.saturating_mul(stretch.receipt_bytes)];
            cost.requests = requests.into_iter().fold(cost.requests, u64::saturating_add);
            cost.bytes = bytes.into_iter().fold(cost.bytes, u64::saturating_add);
        }
        cost
    }
}

/// Samples a block range from any client that has it. A part whose sample fails reuses that of its neighbour.
///
/// # Errors
/// All clients pruned a sample, or none could be read.
pub async fn sample(
    client: &Client,
    needed: &Query,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Sample, ReadError> {
    let (first, last) = numbers.into_inner();
    let size = last.saturating_sub(first).saturating_add(1).div_ceil(PARTS).max(STRETCH);
    let (mut parts, mut failure) = (Vec::<(RangeInclusive<u64>, Stretch)>::new(), None);
    let (mut from, mut uncovered) = (first, first);
    while from <= last {
        let to = last.min(from.saturating_add(size - 1));
        let middle = from.saturating_add((to - from).saturating_sub(STRETCH - 1) / 2);
        let stretch = middle..=to.min(middle.saturating_add(STRETCH - 1));
        let stretch = match Box::pin(sample_any_client(client, needed, stretch, head)).await {
            Ok(stretch) => Some(stretch),
            Err(error @ ReadError::Pruned(_)) => return Err(error),
            Err(error) => {
                failure = Some(error);
                parts.last().map(|(_, stretch)| *stretch)
            }
        };
        from = to.saturating_add(1);
        parts.extend(stretch.map(|stretch| (std::mem::replace(&mut uncovered, from)..=to, stretch)));
    }
    failure.filter(|_| parts.is_empty()).map_or(Ok(Sample(parts)), Err)
}

async fn sample_any_client(
    client: &Client,
    needed: &Query,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Stretch, ReadError> {
    let error = match sample_client(client, needed, numbers.clone()).await {
        Err(error) => pruning::classify_error(client, error, numbers.clone(), head).await,
        found => return found,
    };
    let (ReadError::Pruned(block), false) = (&error, client.fallbacks.is_empty()) else { return Err(error) };
    let last = sources::last_missing_block(client, *block, head).await?.min(*numbers.end());
    let mut outcome = error;
    for other in &client.fallbacks {
        let found = match other.client(client).await {
            Ok(source) => match sample_client(&source, needed, *numbers.start()..=last).await {
                Err(error) => {
                    Err(pruning::classify_error(&source, error, *numbers.start()..=last, head).await)
                }
                found => found,
            },
            Err(_) if !other.is_for_history => continue,
            Err(error) => Err(error.into()),
        };
        match found {
            Ok(_) => return found,
            Err(ReadError::Pruned(_)) => {}
            Err(error) => outcome = error,
        }
    }
    Err(outcome)
}

/// Samples a client; [`ReadError::Pruned`] is tentative.
async fn sample_client(
    client: &Client,
    needed: &Query,
    numbers: RangeInclusive<u64>,
) -> Result<Stretch, ReadError> {
    let (headers, all) = (client.headers(numbers).await?, Query::all(needed.contract));
    let count = |query| headers.iter().filter(|header| may_have_logs(header, query)).count() as u64;
    let chosen = headers.iter().find(|header| may_have_logs(header, &all));
    // Probe even with no candidate: a client may keep headers but not receipts.
    let one = chosen.or_else(|| headers.iter().find(|header| header.has_receipts())).or(headers.first());
    let one = one.ok_or_else(|| inconsistent("no headers"))?;
    let number = U64::from(one.number());
    let header: Box<RawValue> = match client.limits.headers() {
        Has::Yes => client.call("eth_getHeaderByNumber", rpc_params![number]).await?,
        Has::No | Has::Unknown => client.call("eth_getBlockByNumber", rpc_params![number, false]).await?,
    };
    let receipts: Result<Box<RawValue>, CallError> =
        match client.call("eth_getBlockReceipts", rpc_params![number]).await {
            Err(error) if error.is_refusal() => {
                client.call("eth_getLogs", rpc_params![json!({ "blockHash": one.hash })]).await
            }
            answer => answer,
        };
    let receipts = receipts?;
    if matches!(receipts.get(), "null" | "[]") && !one.lacks_filter() {
        return Err(ReadError::Pruned(one.number()));
    }
    Ok(Stretch {
        blocks: headers.len() as u64,
        chosen: (count(&all), count(needed)),
        header_bytes: header.get().len() as u64,
        receipt_bytes: receipts.get().len() as u64,
    })
}
