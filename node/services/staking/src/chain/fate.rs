//! Tracks a submitted transaction: it is mined, pending, replaced, dropped, or removed by a reorg.
//!
//! A missing receipt alone says nothing, so the account's nonce is watched too: only one transaction can ever
//! use it.

use std::time::Duration;

use alloy_primitives::{Address, B256, U256};
use common::Backoff;
use contracts_abi::Call;
use tokio::time::{Instant, sleep};

use super::error::ChainError;
use super::eth::{Receipt, Seen};
use super::registry::Registry;

/// Interval between receipt requests. Backs off up to the maximum while they fail.
pub(super) const POLL: Duration = Duration::from_millis(250);
const MAX_POLL: Duration = Duration::from_secs(4);
/// How long a receipt that was seen before may be missing: another client behind a load balancer may get the
/// block later.
const RECHECK: Duration = Duration::from_secs(5);
/// Interval between polls of the account's nonce.
const NONCE_POLL: Duration = Duration::from_secs(1);
/// How far back to search for the transaction that used a nonce. Clients keep the state of 128 blocks.
const SEARCH_BLOCKS: u64 = 64;

/// A transaction that the execution client has, or may have.
pub struct Sent {
    pub(super) from: Address,
    pub(super) nonce: u64,
    pub(super) to: Address,
    pub(super) call: Call,
    pub(super) hash: B256,
    /// The raw transaction, if submitting it got no response. It is resubmitted until the client has it.
    pub(super) unanswered: Option<Vec<u8>>,
}

impl Registry {
    /// Waits until the transaction is mined with `confirmations` blocks after it, or is replaced.
    ///
    /// RPC errors do not end the wait: clients throttle, restart, or fail while indexing, and the transaction
    /// is already sent.
    pub(super) async fn wait_for_receipt(
        &self,
        sent: &Sent,
        wait: Duration,
        confirmations: u64,
    ) -> Result<Receipt, ChainError> {
        let wait = wait
            .saturating_add(Duration::from_secs(confirmations.saturating_mul(self.rules.seconds_per_slot)));
        let (hash, began, mut pause) = (sent.hash, Instant::now(), Backoff::new(POLL, MAX_POLL));
        let (mut unanswered, mut next_look) = (sent.unanswered.as_deref(), NONCE_POLL);
        // The receipt's latest block, and whether one was ever seen.
        let (mut place, mut was_mined) = (None::<(B256, u64)>, false);
        let mut is_receipt_late = false;
        loop {
            // Fetch the head first, so the receipt is not older.
            let head = if confirmations > 0 { self.rpc.block_number().await.ok() } else { None };
            let last = match self.rpc.receipt(hash).await {
                Ok(receipt) => {
                    pause.reset();
                    let now = receipt.as_ref().map(|receipt| (receipt.block_hash, receipt.block_number.to()));
                    if let Some((_, block)) = place.filter(|_| place != now) {
                        self.out.warn(format_args!("a reorg removed transaction {hash} from block {block}"));
                    }
                    (place, was_mined) = (now, was_mined || now.is_some());
                    let depth = head.zip(now).map_or(0, |(head, (_, block))| head.saturating_sub(block));
                    if let Some(receipt) = receipt.filter(|_| depth >= confirmations) {
                        return Ok(receipt);
                    }
                    None
                }
                Err(error) => {
                    pause.failed();
                    Some(Box::new(error))
                }
            };
            let left = wait.saturating_sub(began.elapsed());
            if place.is_none() && (left.is_zero() || began.elapsed() >= next_look) {
                next_look = began.elapsed().saturating_add(NONCE_POLL);
                match self.find_by_nonce(sent).await {
                    // A reorganisation can undo a replacement too.
                    Ok(Some((other, depth)))
                        if other.hash != hash && depth >= confirmations.min(SEARCH_BLOCKS / 2) =>
                    {
                        return Err(self.replacement_error(sent, &other).await);
                    }
                    Ok(found) => is_receipt_late = found.is_some_and(|(one, _)| one.hash == hash),
                    Err(_) => {}
                }
            }
            if left.is_zero() {
                return Err(match (place, last) {
                    (Some((_, block)), _) => ChainError::Unconfirmed { hash, block },
                    (None, last) if was_mined => ChainError::Reorganised { hash, last },
                    (None, None) if !is_receipt_late => self.timeout_error(sent, wait.as_secs()).await,
                    (None, last) => ChainError::NotMined { hash, seconds: wait.as_secs(), last },
                });
            }
            if let Some(raw) = unanswered
                && self.rpc.send_raw(raw).await.map_or_else(|error| is_known(&error), |_| true)
            {
                unanswered = None;
            }
            sleep(pause.pause().min(left)).await;
        }
    }

    /// Checks that a transaction is still in the block in which it was seen.
    pub(super) async fn check_still_in_block(&self, hash: B256, block_hash: B256) -> Result<(), ChainError> {
        let (began, mut pause) = (Instant::now(), Backoff::new(POLL, MAX_POLL));
        loop {
            let last = match self.rpc.receipt(hash).await {
                Ok(Some(receipt)) if receipt.block_hash == block_hash => return Ok(()),
                Ok(Some(_)) => return Err(ChainError::Reorganised { hash, last: None }),
                Ok(None) => None,
                Err(error) => {
                    pause.failed();
                    Some(Box::new(error))
                }
            };
            let left = RECHECK.saturating_sub(began.elapsed());
            if left.is_zero() {
                return Err(ChainError::Reorganised { hash, last });
            }
            sleep(pause.pause().min(left)).await;
        }
    }

    /// Finds the mined transaction that used the nonce, and the number of blocks after it. It may be ours,
    /// with a late receipt.
    async fn find_by_nonce(&self, sent: &Sent) -> Result<Option<(Seen, u64)>, ChainError> {
        if self.rpc.mined_nonce(sent.from).await? <= sent.nonce {
            return Ok(None);
        }
        let head = self.rpc.block_number().await?;
        for before in (head.saturating_sub(SEARCH_BLOCKS)..head).rev() {
            if self.rpc.nonce_at(sent.from, before).await? <= sent.nonce {
                let is_it = |one: &Seen| one.from == sent.from && one.nonce == U256::from(sent.nonce);
                let found = self.rpc.transactions_of(before + 1).await?.into_iter().find(is_it);
                return Ok(found.map(|one| (one, head - before - 1)));
            }
        }
        Ok(None)
    }

    /// Builds the error for a replaced transaction.
    async fn replacement_error(&self, sent: &Sent, other: &Seen) -> ChainError {
        let (hash, by) = (sent.hash, other.hash);
        let is_reverted = matches!(self.rpc.receipt(by).await, Ok(Some(receipt)) if receipt.status.is_zero());
        // A wallet cancels with a transfer. Any other call may reach the same contract by another way.
        if is_reverted || other.input.is_empty() {
            return ChainError::Cancelled { hash, by };
        }
        let is_same_call = other.to == Some(sent.to)
            && other.value == sent.call.value
            && other.input[..] == sent.call.calldata[..];
        ChainError::Replaced { hash, by, is_same_call }
    }

    /// Builds the error for a missing receipt.
    async fn timeout_error(&self, sent: &Sent, seconds: u64) -> ChainError {
        let hash = sent.hash;
        let has_it = self.rpc.has_transaction(hash).await;
        match (has_it, self.rpc.next_nonce(sent.from).await) {
            (Ok(true), _) => ChainError::NotMined { hash, seconds, last: None },
            (Ok(false), Ok(next)) if next > sent.nonce => ChainError::NonceTaken { hash, nonce: sent.nonce },
            (Ok(false), Ok(_)) => ChainError::Dropped { hash, nonce: sent.nonce },
            (Err(error), _) | (_, Err(error)) => {
                ChainError::NotMined { hash, seconds, last: Some(Box::new(error)) }
            }
        }
    }
}

/// Whether the error says "transaction already known".
pub(super) fn is_known(error: &ChainError) -> bool {
    message_contains(error, &["already known", "alreadyknown", "known transaction", "already imported"])
}

/// Whether the error says that a pending transaction with this nonce offers as much.
pub(super) fn is_outbid(error: &ChainError) -> bool {
    is_known(error) || message_contains(error, &["underpriced", "replace", "feetoolow", "fee too low"])
}

/// Whether the error says that a mined transaction already used the nonce.
pub(super) fn is_spent(error: &ChainError) -> bool {
    message_contains(error, &["nonce too low", "oldnonce"])
}

/// Whether the error is one that a gateway gives when its client has not answered, and so may have the
/// transaction: "internal error" or "resource unavailable" (EIP-1474).
pub(super) const fn may_be_forwarded(error: &ChainError) -> bool {
    matches!(error, ChainError::Refused { code: -32603 | -32002, .. })
}

fn message_contains(error: &ChainError, phrases: &[&str]) -> bool {
    let ChainError::Refused { message, .. } = error else { return false };
    let message = message.to_lowercase();
    phrases.iter().any(|words| message.contains(words))
}
