//! Detects stale execution client responses. Behind a load balancer, each response may come from another
//! head.
//!
//! The contract refuses an outdated cluster tuple, but it accepts and charges for shares with an outdated
//! owner nonce.

use std::time::Duration;

use alloy_primitives::Address;
use common::time::unix_seconds;
use contracts_abi::topic;
use execution::Query;
use types::OperatorId;

use super::beacon::Beacon;
use super::caller::Caller;
use super::error::ChainError;
use super::history::History;
use super::registry::{Proof, Registry};

/// Head age that triggers a warning: ten missed mainnet slots.
const OLD_HEAD_MINUTES: u64 = 2;
const ATTEMPTS: u32 = 4;
const PAUSE: Duration = Duration::from_millis(250);

impl Registry {
    /// Reads the caller's history, and checks that it includes all of the account's transactions.
    ///
    /// # Errors
    /// As [`History::read`]; [`ChainError::Outdated`], unless calls are only shown.
    pub async fn current_history(
        &self,
        caller: &Caller<'_>,
        operators: &[OperatorId],
        proof: Proof,
    ) -> crate::Result<History> {
        self.read_current(caller, History::read(self, caller.account, operators, proof)).await
    }

    /// Fails if `reading` is stale, unless calls are only shown: the contract refuses an outdated tuple.
    pub(crate) async fn read_current(
        &self,
        caller: &Caller<'_>,
        reading: impl Future<Output = Result<History, ChainError>>,
    ) -> crate::Result<History> {
        let (history, outdated) = self.read_dated(caller, reading).await?;
        outdated.map_or(Ok(()), |error| caller.refuse(error.into()))?;
        Ok(history)
    }

    /// Fails if `reading` is stale, however calls are signed: nothing refuses an outdated nonce.
    pub(crate) async fn read_for_nonce(
        &self,
        caller: &Caller<'_>,
        reading: impl Future<Output = Result<History, ChainError>>,
    ) -> crate::Result<History> {
        let (history, outdated) = self.read_dated(caller, reading).await?;
        outdated.map_or(Ok(history), |error| Err(error.into()))
    }

    /// Returns the history, and [`ChainError::Outdated`] if it is stale.
    async fn read_dated(
        &self,
        caller: &Caller<'_>,
        reading: impl Future<Output = Result<History, ChainError>>,
    ) -> Result<(History, Option<ChainError>), ChainError> {
        let account = caller.account;
        let sent = match caller.next_nonce() {
            Some(nonce) => nonce,
            None => self.rpc.next_nonce(account).await?,
        };
        // Check this first: reading logs may take hours, and clients keep only recent state.
        let head = self.head_with_nonce(account, sent).await?;
        let history = Box::pin(reading).await?;
        let block = history.last_block;
        let is_stale =
            head.is_none_or(|head| block < head) || self.has_registered_after(account, block).await?;
        Ok((history, is_stale.then_some(ChainError::Outdated { account, block })))
    }

    /// Returns the head block once it includes this many of the account's transactions. Retries, as responses
    /// may briefly lag a new block.
    async fn head_with_nonce(&self, account: Address, transactions: u64) -> Result<Option<u64>, ChainError> {
        for left in (0..ATTEMPTS).rev() {
            let head = self.rpc.block_number().await?;
            match self.rpc.nonce_at(account, head).await {
                Ok(count) if count >= transactions => return Ok(Some(head)),
                // A client without the block's state refuses.
                Err(error) if left == 0 || !error.is_refusal() => return Err(error),
                Ok(_) | Err(_) => {}
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(None)
    }

    /// Rechecks the logs, since a Safe's calls do not raise its transaction count.
    async fn has_registered_after(&self, owner: Address, block: u64) -> Result<bool, ChainError> {
        let topics = vec![topic("ValidatorAdded").into_iter().collect(), vec![owner.into_word()]];
        let (query, head) = (Query { contract: self.address, topics }, self.rpc.block_number().await?);
        let mut is_found = false;
        self.rpc
            .each_log(&query, block.saturating_add(1)..=head, |_, logs| is_found |= !logs.is_empty())
            .await?;
        let newest = self.rpc.logs_from(&query, head).await?;
        Ok(is_found || newest.iter().any(|log| !log.removed && log.block().number > block))
    }

    /// Fails if the execution client is far behind the beacon node, so it lacks recent requests and
    /// registrations. `flag` names the override.
    pub(crate) async fn must_keep_up(&self, beacon: &Beacon, flag: &'static str) -> crate::Result<()> {
        let minutes = beacon.head_time().await?.saturating_sub(self.rpc.head_time().await?) / 60;
        if minutes < OLD_HEAD_MINUTES { Ok(()) } else { Err(ChainError::Behind { minutes, flag }.into()) }
    }

    /// Compares the head's time with the clock. An old head is only a warning, as test chains may idle,
    /// unless the client reports syncing.
    pub(super) async fn check_head(&self) -> Result<(), ChainError> {
        let minutes = unix_seconds().saturating_sub(self.rpc.head_time().await?) / 60;
        if minutes >= OLD_HEAD_MINUTES {
            if let Some(syncing) = Box::pin(self.rpc.lag(&self.rules)).await {
                return Err(ChainError::Syncing(syncing));
            }
            self.out.warn(format_args!(
                "the execution client's latest block is {minutes} minutes old. If the client is not in sync, do not use this result"
            ));
        }
        Ok(())
    }
}
