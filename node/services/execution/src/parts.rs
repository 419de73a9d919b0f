//! Splits a range of blocks into requests of the size that a client accepts, and sends several at a time.

use std::ops::RangeInclusive;

use alloy_primitives::U64;
use futures::{StreamExt as _, TryStreamExt as _, future, stream};
use jsonrpsee::rpc_params;

use crate::BlockRef;
use crate::client::Client;
use crate::error::CallError;
use crate::limits::{Has, SizeKind};
use crate::portion::{self, ReadProgress};
use crate::query::Query;
use crate::reading::RECENT;
use crate::wire::{Header, RawLog};

/// Maximum concurrent requests.
pub(crate) const MAX_CONCURRENT: usize = 4;

/// Rate-limit retries before a block range is suspected of being too wide.
const RANGE_THROTTLE_RETRIES: u32 = 2;
/// HTTP status for a range that is too wide.
const RANGE_TOO_LARGE: u16 = 413;

const WITHOUT_TRANSACTIONS: &str = "eth_getHeaderByNumber";
const WITH_TRANSACTIONS: &str = "eth_getBlockByNumber";

/// Splits a range into chunks.
fn parts(numbers: RangeInclusive<u64>, size: u64) -> impl Iterator<Item = RangeInclusive<u64>> {
    let (first, last) = numbers.into_inner();
    let starts = std::iter::successors(Some(first), move |from| from.checked_add(size.max(1)));
    starts.take_while(move |from| *from <= last).map(move |from| from..=chunk_end(from, last, size))
}

fn chunk_end(from: u64, last: u64, size: u64) -> u64 {
    last.min(from.saturating_add(size.saturating_sub(1)))
}

const fn length(from: u64, to: u64) -> u64 {
    to.saturating_sub(from).saturating_add(1)
}

impl Client {
    /// Fetches a range of headers, in order.
    pub async fn headers(&self, numbers: RangeInclusive<u64>) -> Result<Vec<Header>, CallError> {
        if numbers.start() < numbers.end() && self.limits.headers() == Has::Unknown {
            self.probe_header_method(*numbers.start()).await?;
        }
        let parts: Vec<_> = parts(numbers, self.limits.current(SizeKind::Calls)).collect();
        let asked = parts.into_iter().map(|part| self.headers_of(part));
        let found: Vec<Vec<Header>> = stream::iter(asked).buffered(MAX_CONCURRENT).try_collect().await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Probes for `eth_getHeaderByNumber`, which omits the transaction hashes: nine tenths of the bytes.
    async fn probe_header_method(&self, number: u64) -> Result<(), CallError> {
        let question = vec![rpc_params![U64::from(number)]];
        match self.batch::<Option<Header>>(WITHOUT_TRANSACTIONS, question).await {
            Err(
                error @ (CallError::Lost(_)
                | CallError::NotServed(_)
                | CallError::Throttled
                | CallError::Timeout),
            ) => Err(error),
            // The client may have pruned this block.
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
            let to = chunk_end(from, last, self.limits.current(SizeKind::Calls));
            let answer = self.batch_of_headers(from..=to).await;
            if self.adapt_size(SizeKind::Calls, length(from, to), &answer) {
                for (number, header) in (from..=to).zip(answer?) {
                    headers.push(validate_header(number, header)?);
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
            // The client behind this URL may have been replaced, or a provider's plan changed.
            Err(error) if error.is_refusal() => {
                let answer = self.batch(WITH_TRANSACTIONS, blocks).await?;
                self.limits.forget_headers();
                Ok(answer)
            }
            answer => answer,
        }
    }

    /// Fetches the header of a block that may be pruned. Some clients keep it, some reject the call, some
    /// have none.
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

    /// The header of a block that the client must have: one that is recent, and not beyond its head.
    pub async fn existing_header(&self, number: u64) -> Result<Header, CallError> {
        validate_header(number, self.header(number).await?)
    }

    /// Fails if one of these blocks, whose headers were not given, is neither beyond the head nor old enough
    /// to be pruned. Its absence would pass for a reorg.
    async fn check_may_lack(&self, missing: &[u64]) -> Result<(), CallError> {
        if missing.is_empty() {
            return Ok(());
        }
        let head = self.head().await?.number();
        let is_recent = |number: &&u64| head.checked_sub(**number).is_some_and(|depth| depth < RECENT);
        missing.iter().find(is_recent).map_or(Ok(()), |number| Err(missing_header(*number)))
    }

    /// Finds the first of `blocks` (newest first) in the client's chain.
    pub async fn newest_of(&self, blocks: &[BlockRef]) -> Result<Option<Header>, CallError> {
        let mut left = blocks;
        while !left.is_empty() {
            let size =
                usize::try_from(self.limits.current(SizeKind::Calls)).unwrap_or(usize::MAX).min(left.len());
            let (now, later) = left.split_at(size);
            let numbers: Vec<u64> = now.iter().map(|block| block.number).collect();
            let answer = self.batch_of_headers(numbers.into_iter()).await;
            if self.adapt_size(SizeKind::Calls, u64::try_from(size).unwrap_or(u64::MAX), &answer) {
                let mut found = None;
                let mut missing = Vec::new();
                for (block, header) in now.iter().zip(answer?) {
                    match header.filter(|header| header.number() == block.number) {
                        Some(header) if header.hash == block.hash => {
                            found = Some(header);
                            break;
                        }
                        Some(_) => {}
                        None => missing.push(block.number),
                    }
                }
                self.check_may_lack(&missing).await?;
                if found.is_some() {
                    return Ok(found);
                }
                left = later;
            }
        }
        Ok(None)
    }

    /// Fetches logs, unordered, for a prefix of the range; also returns its last block.
    pub(crate) async fn first_logs(
        &self,
        query: &Query,
        numbers: RangeInclusive<u64>,
    ) -> Result<(Vec<RawLog>, u64), CallError> {
        let (mut from, last) = numbers.into_inner();
        let (mut logs, mut portion) = (Vec::new(), ReadProgress::of(self));
        loop {
            let parts: Vec<_> =
                parts(from..=last, self.limits.current(SizeKind::Blocks)).take(MAX_CONCURRENT).collect();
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

    /// Sequential form of `first_logs`.
    async fn first_logs_of(
        &self,
        query: &Query,
        numbers: RangeInclusive<u64>,
    ) -> Result<(Vec<RawLog>, u64), CallError> {
        let (mut from, last) = numbers.into_inner();
        let (mut logs, mut portion) = (Vec::new(), ReadProgress::of(self));
        loop {
            let to = chunk_end(from, last, self.limits.current(SizeKind::Blocks));
            let (size, answer) = (length(from, to), Box::pin(self.logs_of_part(query, from, to)).await);
            let weight = answer.as_ref().map_or(0, portion::weight);
            if weight > portion::TARGET_RESPONSE_BYTES / 2 {
                self.limits.shrink_to(
                    SizeKind::Blocks,
                    size.saturating_mul(portion::TARGET_RESPONSE_BYTES) / weight,
                );
            } else if !self.adapt_size(SizeKind::Blocks, size, &answer) {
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

    /// Fetches the logs of a range. Some providers report too wide a range as a rate limit, which shows if a
    /// one-block request then succeeds.
    async fn logs_of_part(&self, query: &Query, from: u64, to: u64) -> Result<Vec<RawLog>, CallError> {
        if from < to {
            match self.logs_with_retries(query, from, to, RANGE_THROTTLE_RETRIES).await {
                Err(CallError::Throttled) => {}
                answer => return answer,
            }
            if self.logs_with_retries(query, from, from, 0).await.is_ok() {
                return Err(CallError::Status(RANGE_TOO_LARGE));
            }
        }
        self.logs(query, from, to).await
    }

    /// Fetches the logs of the whole range from the client's log index, unordered, one request at a time.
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

    /// Adapts the size limit; `false` means retry with less.
    fn adapt_size<R>(&self, kind: SizeKind, size: u64, answer: &Result<R, CallError>) -> bool {
        match answer {
            Ok(_) => {
                self.limits.record_success(kind, size);
                true
            }
            Err(error) if error.is_too_much() && self.limits.record_rejection(kind, size) => {
                tracing::debug!(client = %self.name, %error, ?kind, size, "request too large: retrying with a smaller one");
                false
            }
            // A response too large for a proxy may close the connection, so request less on the next one.
            Err(CallError::Lost(_) | CallError::NotServed(_)) => {
                self.limits.record_rejection(kind, size);
                true
            }
            // A batch or range may by itself exceed a provider's per-second quota.
            Err(CallError::Throttled) => {
                self.limits.record_rejection(kind, size);
                true
            }
            Err(_) => true,
        }
    }
}

fn missing_header(number: u64) -> CallError {
    CallError::Contradiction(format!("block {number} is missing although it is below the client's head"))
}

/// Validates a fetched header.
fn validate_header(number: u64, header: Option<Header>) -> Result<Header, CallError> {
    let header = header.ok_or_else(|| missing_header(number))?;
    if header.number() != number {
        let found = header.number();
        return Err(CallError::Contradiction(format!("requested block {number}, got block {found}")));
    }
    Ok(header)
}
