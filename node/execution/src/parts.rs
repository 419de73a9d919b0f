//! Splits a range of blocks into requests of the size that a client accepts, and sends several at a time.

use std::ops::RangeInclusive;

use alloy_primitives::U64;
use futures::{StreamExt as _, TryStreamExt as _, future, stream};
use jsonrpsee::rpc_params;

use crate::BlockRef;
use crate::client::Client;
use crate::error::CallError;
use crate::limits::{Has, Kind};
use crate::portion::{self, Portion};
use crate::query::Query;
use crate::wire::{Header, RawLog};

/// Questions on their way at once.
pub(crate) const AT_ONCE: usize = 4;

/// Rate limits that are waited out before the size of a range is suspected.
const WAITS_BEFORE_DOUBT: u32 = 2;
/// The HTTP status of what such a provider means.
const RANGE_TOO_LARGE: u16 = 413;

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
            // The block may be one that it has dropped.
            Ok(headers) if headers.iter().all(Option::is_none) => Ok(()),
            answer => {
                self.limits.note_headers(answer.is_ok());
                Ok(())
            }
        }
    }

    async fn headers_of(&self, numbers: RangeInclusive<u64>) -> Result<Vec<Header>, CallError> {
        let (mut from, last) = numbers.into_inner();
        let mut headers = Vec::new();
        while from <= last {
            let to = end(from, last, self.limits.now(Kind::Calls));
            let answer = self.batch_of_headers(from..=to).await;
            if self.took(Kind::Calls, length(from, to), &answer) {
                for (number, header) in (from..=to).zip(answer?) {
                    headers.push(fitting(number, header)?);
                }
                from = to.saturating_add(1);
            }
        }
        Ok(headers)
    }

    async fn batch_of_headers(
        &self,
        numbers: impl Iterator<Item = u64> + Clone,
    ) -> Result<Vec<Option<Header>>, CallError> {
        let blocks = numbers.clone().map(|number| rpc_params![U64::from(number), false]).collect();
        if self.limits.headers() != Has::Yes {
            return self.batch(WITH_TRANSACTIONS, blocks).await;
        }
        let headers = numbers.map(|number| rpc_params![U64::from(number)]).collect();
        match self.batch(WITHOUT_TRANSACTIONS, headers).await {
            // Another client may stand at this address by now, or a provider has changed its plan.
            Err(error) if error.is_refusal() => {
                let answer = self.batch(WITH_TRANSACTIONS, blocks).await?;
                self.limits.forget_headers();
                Ok(answer)
            }
            answer => answer,
        }
    }

    /// The header of a block that may be pruned: some clients keep it without the block, some refuse it, some have none.
    pub async fn kept_header(&self, number: u64) -> Result<Option<Header>, CallError> {
        let kept = |answer: Result<Option<Header>, CallError>| match answer {
            Err(error) if error.is_refusal() => Ok(None),
            answer => Ok(answer?.filter(|header| header.number() == number)),
        };
        match kept(self.header(number).await)? {
            None => kept(self.call(WITHOUT_TRANSACTIONS, rpc_params![U64::from(number)]).await),
            header => Ok(header),
        }
    }

    /// The newest of these blocks, newest first, that is in the client's chain.
    pub async fn newest_of(&self, blocks: &[BlockRef]) -> Result<Option<Header>, CallError> {
        let mut left = blocks;
        while !left.is_empty() {
            let size = usize::try_from(self.limits.now(Kind::Calls)).unwrap_or(usize::MAX).min(left.len());
            let (now, later) = left.split_at(size);
            let numbers: Vec<u64> = now.iter().map(|block| block.number).collect();
            let answer = self.batch_of_headers(numbers.into_iter()).await;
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

    /// The logs of the first of these blocks, in no order, and the last block that they are of.
    pub(crate) async fn first_logs(
        &self,
        query: &Query,
        numbers: RangeInclusive<u64>,
    ) -> Result<(Vec<RawLog>, u64), CallError> {
        let (mut from, last) = numbers.into_inner();
        let (mut logs, mut portion) = (Vec::new(), Portion::of(self));
        loop {
            let parts: Vec<_> = parts(from..=last, self.limits.now(Kind::Blocks)).take(AT_ONCE).collect();
            let asked: Vec<_> = parts.iter().map(|part| self.first_logs_of(query, part.clone())).collect();
            for (part, (more, reached)) in parts.iter().zip(future::try_join_all(asked).await?) {
                portion.add(&more);
                logs.extend(more);
                if reached < *part.end() {
                    return Ok((logs, reached));
                }
                from = reached.saturating_add(1);
            }
            if from > last || portion.is_enough() {
                return Ok((logs, from.saturating_sub(1)));
            }
        }
    }

    /// The same, one request after the other.
    async fn first_logs_of(
        &self,
        query: &Query,
        numbers: RangeInclusive<u64>,
    ) -> Result<(Vec<RawLog>, u64), CallError> {
        let (mut from, last) = numbers.into_inner();
        let (mut logs, mut portion) = (Vec::new(), Portion::of(self));
        loop {
            let to = end(from, last, self.limits.now(Kind::Blocks));
            let (size, answer) = (length(from, to), Box::pin(self.logs_of_part(query, from, to)).await);
            let weight = answer.as_ref().map_or(0, portion::weight);
            if weight > portion::ANSWER / 2 {
                self.limits.shrink_to(Kind::Blocks, size.saturating_mul(portion::ANSWER) / weight);
            } else if !self.took(Kind::Blocks, size, &answer) {
                continue;
            }
            let more = answer?;
            portion.add(&more);
            logs.extend(more);
            if to >= last || portion.is_enough() {
                return Ok((logs, to));
            }
            from = to.saturating_add(1);
        }
    }

    /// The logs of these blocks. Some providers call a range that is too wide a rate limit: that is so if they answer for one block right after it.
    async fn logs_of_part(&self, query: &Query, from: u64, to: u64) -> Result<Vec<RawLog>, CallError> {
        if from < to {
            match self.logs_within(query, from, to, WAITS_BEFORE_DOUBT).await {
                Err(CallError::Throttled) => {}
                answer => return answer,
            }
            if self.logs_within(query, from, from, 0).await.is_ok() {
                return Err(CallError::Status(RANGE_TOO_LARGE));
            }
        }
        self.logs(query, from, to).await
    }

    /// The logs of all these blocks as the client's index has them, in no order. One request follows the other.
    pub async fn logs_of(
        &self,
        query: &Query,
        numbers: RangeInclusive<u64>,
    ) -> Result<Vec<RawLog>, CallError> {
        let (mut from, last) = numbers.into_inner();
        let mut logs = Vec::new();
        while from <= last {
            let (more, reached) = self.first_logs_of(query, from..=last).await?;
            logs.extend(more);
            from = reached.saturating_add(1);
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
                tracing::debug!(client = %self.name, %error, ?kind, size, "request too large: retrying with a smaller one");
                false
            }
            // An answer that was too much for a server in between may end the connection: over the next one less is asked for.
            Err(CallError::Lost(_) | CallError::NotServed(_)) => {
                self.limits.refused(kind, size);
                true
            }
            // A batch or a range may be more than a provider allows in any second.
            Err(CallError::Throttled) => {
                self.limits.refused(kind, size);
                true
            }
            Err(_) => true,
        }
    }
}

/// The header that was asked for.
fn fitting(number: u64, header: Option<Header>) -> Result<Header, CallError> {
    let header = header.ok_or_else(|| {
        CallError::Contradiction(format!("block {number} is missing although it is below the client's head"))
    })?;
    if header.number() != number {
        let found = header.number();
        return Err(CallError::Contradiction(format!("requested block {number}, got block {found}")));
    }
    Ok(header)
}
