//! Reads the logs of any range of blocks from clients that limit the range or the number of results.

use std::ops::RangeInclusive;

use super::error::ChainError;
use super::eth::Log;

/// The largest range asked for at once. Many providers take no more.
const MAX_BLOCKS: u64 = 10_000;
/// After so many answers a size that was refused is tried again: what is too much also depends on how many logs there are.
const GROW_AFTER: u32 = 64;

/// All logs of a range, oldest first. `fetch` asks for the logs of some blocks, both ends included. When the client
/// refuses a range or is too slow for it, half of it is asked for, and for a while no more than that. What is refused for a
/// single block is an error. `progress` is told how many blocks are done.
pub async fn all(
    fetch: impl AsyncFn(u64, u64) -> Result<Vec<Log>, ChainError>,
    blocks: RangeInclusive<u64>,
    mut progress: impl FnMut(u64),
) -> Result<Vec<Log>, ChainError> {
    let mut found = Vec::new();
    let take = |done, logs| {
        found.extend(logs);
        progress(done);
    };
    each(|from, to| fetch(from, to), blocks, take).await?;
    Ok(found)
}

/// As [`all`], but keeps nothing: `take` gets the number of blocks done and the logs of each answer.
pub async fn each<F: Future<Output = Result<Vec<Log>, ChainError>>>(
    fetch: impl Fn(u64, u64) -> F,
    blocks: RangeInclusive<u64>,
    mut take: impl FnMut(u64, Vec<Log>),
) -> Result<(), ChainError> {
    let (first, last) = blocks.into_inner();
    let mut from = first;
    let (mut size, mut answers) = (MAX_BLOCKS, 0);
    while from <= last {
        let to = from.saturating_add(size.saturating_sub(1)).min(last);
        match fetch(from, to).await {
            Ok(logs) => {
                take(to.saturating_sub(first), logs.into_iter().filter(|log| !log.removed).collect());
                from = to.saturating_add(1);
                answers += 1;
                if answers == GROW_AFTER {
                    (size, answers) = (size.saturating_mul(2).min(MAX_BLOCKS), 0);
                }
            }
            Err(error) if from < to && error.is_too_much() => {
                (size, answers) = ((to - from).div_ceil(2), 0);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use alloy_primitives::{B256, Bytes, U64};

    use super::*;

    fn log(block: u64) -> Log {
        Log {
            block_number: U64::from(block),
            log_index: U64::ZERO,
            topics: vec![B256::from(alloy_primitives::U256::from(block))],
            data: Bytes::new(),
            removed: false,
        }
    }

    fn refused() -> ChainError {
        ChainError::Refused { method: "eth_getLogs", code: -32005, message: "too much".into() }
    }

    /// A client that has a log in every third block, and gives at most `limit` blocks or logs at once.
    async fn read(blocks: RangeInclusive<u64>, limit: usize) -> (Result<Vec<Log>, ChainError>, usize) {
        let asked = RefCell::new(0);
        let fetch = async |from: u64, to: u64| {
            *asked.borrow_mut() += 1;
            assert!(from <= to && blocks.contains(&from) && blocks.contains(&to), "{from}..={to}");
            let logs: Vec<_> = (from..=to).filter(|block| block.is_multiple_of(3)).map(log).collect();
            if logs.len() > limit { Err(refused()) } else { Ok(logs) }
        };
        let found = all(fetch, blocks.clone(), |_| {}).await;
        let asked = *asked.borrow();
        (found, asked)
    }

    #[tokio::test]
    async fn a_limited_client_gives_the_same_logs_as_one_without_limit() {
        let (whole, asked) = read(5..=1000, usize::MAX).await;
        let topics = |logs: Vec<Log>| logs.into_iter().map(|log| log.topics).collect::<Vec<_>>();
        let whole = topics(whole.unwrap());
        assert_eq!((whole.len(), asked), (332, 1));
        for limit in [1, 2, 7, 100, 331] {
            let (parts, _) = read(5..=1000, limit).await;
            assert_eq!(topics(parts.unwrap()), whole, "{limit}");
        }
    }

    /// Providers say "too much" in every way there is.
    #[tokio::test]
    async fn a_range_is_halved_however_it_is_refused() {
        use jsonrpsee::core::ClientError;
        use jsonrpsee::core::http_helpers::HttpError;
        use jsonrpsee::http_client::transport::Error as TransportError;

        use crate::chain::rpc::explained;
        let status = |status_code| ClientError::Transport(TransportError::Rejected { status_code }.into());
        let read = async |error: &dyn Fn() -> ClientError| {
            let fetch = async |from: u64, to: u64| {
                if to - from < 300 {
                    return Ok(vec![log(from)]);
                }
                Err(explained("http://a:1", "eth_getLogs", error()))
            };
            all(fetch, 0..=999, |_| {}).await
        };
        for status in [400, 413, 422, 500, 502, 504].map(status) {
            let text = status.to_string();
            let status = RefCell::new(Some(status));
            let error = || status.take().unwrap_or(ClientError::RequestTimeout);
            assert!(read(&error).await.is_ok(), "{text}");
        }
        let too_large = || ClientError::Transport(TransportError::Http(HttpError::TooLarge).into());
        assert!(read(&too_large).await.is_ok());
        for status_code in [401, 403, 404] {
            assert!(read(&|| status(status_code)).await.is_err(), "{status_code}: less does not help");
        }
    }

    #[tokio::test]
    async fn what_is_refused_for_one_block_is_an_error() {
        let (found, asked) = read(3..=1000, 0).await;
        assert!(matches!(found, Err(ChainError::Refused { .. })));
        assert!(asked <= 12, "halving is quick: {asked}");
    }

    #[tokio::test]
    async fn a_limit_is_remembered() {
        let asked = RefCell::new(0);
        let fetch = async |from, to| {
            *asked.borrow_mut() += 1;
            if to - from < 100 { Ok(Vec::new()) } else { Err(refused()) }
        };
        all(fetch, 0..=99_999, |_| {}).await.unwrap();
        let asked = *asked.borrow();
        assert!(asked < 1400, "{asked} questions for what 1,000 would do");
    }

    #[tokio::test]
    async fn an_empty_range_asks_nothing() {
        #[expect(clippy::reversed_empty_ranges, reason = "a chain that is behind the deploy block")]
        let (found, asked) = read(8..=7, 1).await;
        assert_eq!((found.unwrap().len(), asked), (0, 0));
    }

    #[tokio::test]
    async fn logs_that_a_reorganisation_took_back_do_not_count() {
        let fetch = async |_, _| Ok(vec![log(1), Log { removed: true, ..log(2) }]);
        assert_eq!(all(fetch, 0..=9, |_| {}).await.unwrap().len(), 1);
    }
}
