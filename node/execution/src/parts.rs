//! Splits a range of blocks into requests of the size that a client accepts, and sends several at a time.

use std::ops::RangeInclusive;

use alloy_primitives::U64;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jsonrpsee::rpc_params;

use crate::BlockRef;
use crate::client::Client;
use crate::error::CallError;
use crate::limits::{Has, Kind};
use crate::query::Query;
use crate::wire::{Header, RawLog};

/// Questions on their way at once.
pub(crate) const AT_ONCE: usize = 4;

const WITHOUT_TRANSACTIONS: &str = "eth_getHeaderByNumber";
const WITH_TRANSACTIONS: &str = "eth_getBlockByNumber";

/// A range cut into parts of a size.
fn parts(numbers: RangeInclusive<u64>, size: u64) -> impl Iterator<Item = RangeInclusive<u64>> {
    let (first, last) = numbers.into_inner();
    let starts = std::iter::successors(Some(first), move |from| from.checked_add(size.max(1)));
    starts.take_while(move |from| *from <= last).map(move |from| from..=end(from, last, size))
}

fn end(from: u64, last: u64, size: u64) -> u64 {
    last.min(from.saturating_add(size.saturating_sub(1)))
}

const fn length(from: u64, to: u64) -> u64 {
    to.saturating_sub(from).saturating_add(1)
}

impl Client {
    /// The headers of these blocks, in their order.
    pub async fn headers(&self, numbers: RangeInclusive<u64>) -> Result<Vec<Header>, CallError> {
        if numbers.start() < numbers.end() && self.limits.headers() == Has::Unknown {
            self.try_bare_headers(*numbers.start()).await?;
        }
        let parts: Vec<_> = parts(numbers, self.limits.now(Kind::Calls)).collect();
        let asked = parts.into_iter().map(|part| self.headers_of(part));
        let found: Vec<Vec<Header>> = stream::iter(asked).buffered(AT_ONCE).try_collect().await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Some clients give headers without the hashes of their transactions, which are nine tenths of the bytes.
    async fn try_bare_headers(&self, number: u64) -> Result<(), CallError> {
        let question = vec![rpc_params![U64::from(number)]];
        match self.batch::<Option<Header>>(WITHOUT_TRANSACTIONS, question).await {
            Err(
                error @ (CallError::Lost(_)
                | CallError::NotServed(_)
                | CallError::Throttled
                | CallError::Timeout),
            ) => Err(error),
            answer => {
                let has = answer.is_ok_and(|headers| headers.into_iter().flatten().next().is_some());
                self.limits.note_headers(has);
                Ok(())
            }
        }
    }

    async fn headers_of(&self, numbers: RangeInclusive<u64>) -> Result<Vec<Header>, CallError> {
        let (mut from, last) = numbers.into_inner();
        let mut headers = Vec::new();
        while from <= last {
            let to = end(from, last, self.limits.now(Kind::Calls));
            let answer = if self.limits.headers() == Has::Yes {
                let questions = (from..=to).map(|number| rpc_params![U64::from(number)]).collect();
                self.batch::<Option<Header>>(WITHOUT_TRANSACTIONS, questions).await
            } else {
                let questions = (from..=to).map(|number| rpc_params![U64::from(number), false]).collect();
                self.batch::<Option<Header>>(WITH_TRANSACTIONS, questions).await
            };
            if self.took(Kind::Calls, length(from, to), &answer) {
                for (number, header) in (from..=to).zip(answer?) {
                    headers.push(fitting(number, header)?);
                }
                from = to.saturating_add(1);
            }
        }
        Ok(headers)
    }

    /// The newest of these blocks, newest first, that is in the client's chain.
    pub async fn newest_of(&self, blocks: &[BlockRef]) -> Result<Option<Header>, CallError> {
        let mut left = blocks;
        while !left.is_empty() {
            let size = usize::try_from(self.limits.now(Kind::Calls)).unwrap_or(usize::MAX).min(left.len());
            let (now, later) = left.split_at(size);
            let questions = now.iter().map(|block| rpc_params![U64::from(block.number), false]).collect();
            let answer = self.batch::<Option<Header>>(WITH_TRANSACTIONS, questions).await;
            if self.took(Kind::Calls, u64::try_from(size).unwrap_or(u64::MAX), &answer) {
                let known = |header: &Header| now.contains(&header.block());
                if let Some(found) = answer?.into_iter().flatten().find(known) {
                    return Ok(Some(found));
                }
                left = later;
            }
        }
        Ok(None)
    }

    /// The logs of these blocks, in no order.
    pub async fn all_logs(
        &self,
        query: &Query,
        numbers: RangeInclusive<u64>,
    ) -> Result<Vec<RawLog>, CallError> {
        let parts: Vec<_> = parts(numbers, self.limits.now(Kind::Blocks)).collect();
        let asked = parts.into_iter().map(|part| self.logs_of(query, part));
        let found: Vec<Vec<RawLog>> = stream::iter(asked).buffered(AT_ONCE).try_collect().await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// The same one request after the other, for as long as it takes.
    pub async fn logs_of(
        &self,
        query: &Query,
        numbers: RangeInclusive<u64>,
    ) -> Result<Vec<RawLog>, CallError> {
        let (mut from, last) = numbers.into_inner();
        let mut logs = Vec::new();
        while from <= last {
            let to = end(from, last, self.limits.now(Kind::Blocks));
            let answer = self.logs(query, from, to).await;
            if self.took(Kind::Blocks, length(from, to), &answer) {
                logs.extend(answer?);
                from = to.saturating_add(1);
            }
        }
        Ok(logs)
    }

    /// The logs of single blocks, in the order of their hashes.
    pub async fn logs_of_each(
        &self,
        query: &Query,
        mut blocks: &[types::Root],
    ) -> Result<Vec<Vec<RawLog>>, CallError> {
        let mut logs = Vec::new();
        while !blocks.is_empty() {
            let size = usize::try_from(self.limits.now(Kind::Calls)).unwrap_or(usize::MAX).min(blocks.len());
            let (now, later) = blocks.split_at(size);
            let answer = self.logs_at(query, now).await;
            if self.took(Kind::Calls, u64::try_from(size).unwrap_or(u64::MAX), &answer) {
                logs.extend(answer?);
                blocks = later;
            }
        }
        Ok(logs)
    }

    /// Learns from an answer. False when less is to be asked for.
    fn took<R>(&self, kind: Kind, size: u64, answer: &Result<R, CallError>) -> bool {
        match answer {
            Ok(_) => {
                self.limits.answered(kind, size);
                true
            }
            Err(error) if error.is_too_much() && self.limits.refused(kind, size) => {
                tracing::debug!(client = %self.name, %error, ?kind, size, "refused, asking for less");
                false
            }
            // An answer that was too much for a server in between may end the connection: over the next one less is asked for.
            Err(CallError::Lost(_) | CallError::NotServed(_)) => {
                self.limits.refused(kind, size);
                true
            }
            Err(_) => true,
        }
    }
}

/// The header that was asked for.
fn fitting(number: u64, header: Option<Header>) -> Result<Header, CallError> {
    let header = header
        .ok_or_else(|| CallError::Contradiction(format!("block {number} is below its head and absent")))?;
    if header.number() != number {
        let found = header.number();
        return Err(CallError::Contradiction(format!("asked for block {number} it gave block {found}")));
    }
    Ok(header)
}
