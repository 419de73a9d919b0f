//! Reads the logs that the execution client has pruned from a history client.

use execution::{ContractLog, Query};
use url::Url;

use super::error::ChainError;
use super::registry::Registry;
use super::rpc::Rpc;

/// A client may go on pruning during a read, so a history client also gives this many of the blocks that the
/// client still has.
const MARGIN: u64 = 1_024;

/// Who has the logs from some block on.
pub(super) struct Coverage {
    /// The first block whose logs any client has.
    pub first: u64,
    /// The history client, if one is needed, and the last block to ask it for.
    history: Option<(Rpc, u64)>,
}

impl Registry {
    /// Adds execution clients that are asked for the blocks that the first one has pruned.
    #[must_use]
    pub fn with_history_urls(self, history_urls: Vec<Url>) -> Self {
        Self { history_urls, ..self }
    }

    /// Whether no client has the contract's first logs.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn is_pruned(&self) -> Result<bool, ChainError> {
        Ok(self.coverage(self.rules.deploy_block).await?.first > self.rules.deploy_block)
    }

    /// Finds the clients for the logs from block `from` on.
    pub(super) async fn coverage(&self, from: u64) -> Result<Coverage, ChainError> {
        let search = || Box::pin(self.rpc.oldest_block(from));
        let kept = if from == self.rules.deploy_block && self.history_urls.is_empty() {
            *self.oldest.get_or_try_init(search).await?
        } else {
            search().await?
        };
        if kept > from {
            for url in &self.history_urls {
                match Box::pin(self.history_client(url, from, kept)).await {
                    Ok(None) => {}
                    Ok(history) => return Ok(Coverage { first: from, history }),
                    Err(error) => self.out.warn(format_args!("a history client cannot be used: {error}")),
                }
            }
        }
        Ok(Coverage { first: kept, history: None })
    }

    /// Connects to a client, if it has the blocks from `from` to before `kept`.
    async fn history_client(
        &self,
        url: &Url,
        from: u64,
        kept: u64,
    ) -> Result<Option<(Rpc, u64)>, ChainError> {
        let rpc = Rpc::connect(url.as_str()).await?;
        let found = rpc.chain_id().await?;
        if found != self.chain_id {
            self.out.warn(format_args!(
                "the history client at {} is on chain {found}, not {}: correct execution.history_urls",
                rpc.url, self.chain_id
            ));
            return Ok(None);
        }
        let head = rpc.block_number().await?;
        let needed = kept.saturating_sub(1);
        if head < needed || rpc.oldest_block(from).await? > from {
            return Ok(None);
        }
        let margin = MARGIN.min(self.rpc.block_number().await?.saturating_sub(kept) / 2);
        Ok(Some((rpc, head.min(needed.saturating_add(margin)))))
    }

    /// The time of a block that the execution client may have pruned, header and all.
    pub(super) async fn old_block_time(&self, block: u64) -> Result<u64, ChainError> {
        let error = match self.rpc.block_time(block).await {
            Ok(time) => return Ok(time),
            Err(error) => error,
        };
        for url in &self.history_urls {
            if let Ok(rpc) = Rpc::connect(url.as_str()).await
                && rpc.chain_id().await.is_ok_and(|found| found == self.chain_id)
                && let Ok(time) = rpc.block_time(block).await
            {
                return Ok(time);
            }
        }
        Err(error)
    }

    /// As [`Rpc::each_log`], from the first block of `coverage` to `last`.
    pub(super) async fn each_log(
        &self,
        coverage: &Coverage,
        query: &Query,
        last: u64,
        mut take: impl FnMut(u64, Vec<ContractLog>),
    ) -> Result<(), ChainError> {
        let mut next = coverage.first;
        if let Some((history, until)) = &coverage.history {
            history.each_log(query, next..=last.min(*until), &mut take).await?;
            next = until.saturating_add(1);
        }
        let done = next.saturating_sub(coverage.first);
        self.rpc.each_log(query, next..=last, |more, logs| take(done.saturating_add(more), logs)).await
    }
}
