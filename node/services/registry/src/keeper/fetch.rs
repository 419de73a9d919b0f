//! Fetches a range of blocks and decodes its logs for the keeper.

use std::ops::RangeInclusive;

use execution::BlockRef;
use execution::reading::{self, Found, FoundBlock, ReadError, WINDOW};
use execution::{Client, Header, Query, RawLog};
use types::rules::NetworkRules;

use crate::keeper::{EventAt, EventBlock, Range};

/// Reads the first blocks of a range, or all of them. `parent` is the block before the first, if it was read;
/// `head` is a recently seen head. Blocks up to `unproven` are read from the client's log index, without
/// proof that nothing is missing.
pub(crate) async fn range(
    client: &Client,
    rules: &NetworkRules,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    unproven: Option<u64>,
    head: &Header,
) -> Result<Range, ReadError> {
    let (query, (first, last)) = (Query::all(rules.contract), numbers.into_inner());
    let unproven = unproven.filter(|unproven| first <= *unproven);
    let found = match unproven {
        Some(unproven) => {
            let mut found =
                reading::read_index(client, &query, parent, first..=last.min(unproven), head).await?;
            if let Some(fork) = rules.layouts().ok().and_then(|layouts| layouts.proofs_from) {
                date_around_fork(client, &mut found.blocks, fork, head).await?;
            }
            found
        }
        None => {
            let last = last.min(first.saturating_add(WINDOW.saturating_sub(1)));
            reading::read(client, &query, parent, first..=last, head).await?
        }
    };
    Ok(decode_range(client, found, last, unproven.is_none()))
}

/// The index gives only an upper limit for the times of blocks. Lowers it for those that are before `fork`.
async fn date_around_fork(
    client: &Client,
    blocks: &mut [FoundBlock],
    fork: u64,
    head: &Header,
) -> Result<(), ReadError> {
    let mut open = blocks.partition_point(|found| found.timestamp < fork)..blocks.len();
    // Mostly the first is after the fork, and then all are.
    let mut middle = open.start;
    while !open.is_empty() {
        let block = blocks[middle].block;
        let header = reading::old_header(client, block.number, head).await?;
        let header = header.ok_or(ReadError::Pruned(block.number))?;
        if header.hash != block.hash {
            return Err(ReadError::Inconsistent(format!(
                "a log of block {} has hash {}",
                block.number, block.hash
            )));
        }
        if header.timestamp() < fork {
            blocks[open.start..=middle].iter_mut().for_each(|found| found.timestamp = header.timestamp());
            open.start = middle + 1;
        } else {
            open.end = middle;
        }
        middle = open.start.midpoint(open.end);
    }
    Ok(())
}

/// Reads a range, proving only the `needed` logs. It counts as proven: the caller must prove the other logs.
pub(crate) async fn range_with_partial_proof(
    client: &Client,
    needed: &Query,
    parent: Option<BlockRef>,
    numbers: RangeInclusive<u64>,
    head: &Header,
) -> Result<Range, ReadError> {
    let last = *numbers.end();
    Ok(decode_range(client, reading::read_narrowly(client, needed, parent, numbers, head).await?, last, true))
}

fn decode_range(client: &Client, found: Found, last: u64, is_proven: bool) -> Range {
    for block in &found.holes {
        tracing::warn!(client = %found.client, block, "execution client omitted logs; recovered them from the block");
    }
    if found.end.number() < last && client.is_report_due() {
        let block = found.end.number();
        tracing::info!(client = %found.client, block, last, is_proven, "syncing contract history");
    }
    let blocks = found.blocks.into_iter().map(|found| decode_block(&found)).collect();
    Range {
        blocks,
        end: found.end.block(),
        end_time: found.end.timestamp(),
        is_proven,
        holes: found.holes.len(),
    }
}

/// Decodes the logs of a block.
fn decode_block(found: &FoundBlock) -> EventBlock {
    let at = found.block;
    let decoded = |log: &RawLog| {
        let event = match contracts_abi::decode(&log.topics, &log.data) {
            Ok(None) => return None,
            Ok(Some(event)) => Some(event),
            Err(error) => {
                tracing::warn!(block = at.number, %error, "cannot decode a registry event");
                None
            }
        };
        let topic = log.topics.first().copied().unwrap_or_default();
        Some(EventAt { index: log.index(), topic, event })
    };
    let events = found.logs.iter().filter_map(decoded).collect();
    let mut topics = found.logs.iter().filter_map(|log| log.topics.first().copied());
    let unknown = topics.find(|topic| !contracts_abi::is_known_topic(topic));
    EventBlock { block: at, timestamp: found.timestamp, events, unknown }
}
