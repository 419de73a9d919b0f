//! What has become of a transaction that was handed over: mined, waiting, replaced, dropped, or reorganised away.
//!
//! A missing receipt alone says nothing, so the account's nonce is watched too: only one transaction can ever use it.

use std::time::Duration;

use alloy_primitives::{Address, B256, U256};
use common::Backoff;
use contracts_abi::Call;
use tokio::time::{Instant, sleep};

use super::error::ChainError;
use super::eth::{Receipt, Seen};
use super::registry::Registry;

/// The pause between requests for a receipt. It grows up to the maximum while they fail.
pub(super) const POLL: Duration = Duration::from_millis(250);
const MAX_POLL: Duration = Duration::from_secs(4);
/// How long a receipt that was seen before may be missing: another client behind a load balancer may get the block later.
const RECHECK: Duration = Duration::from_secs(5);
/// The pause between two looks at the account's nonce.
const NONCE_POLL: Duration = Duration::from_secs(1);
/// How far back the transaction that used a nonce is looked for. Clients keep the state of 128 blocks.
const SEARCH_BLOCKS: u64 = 64;

/// A transaction that the execution client has, or may have.
pub struct Sent {
    pub(super) from: Address,
    pub(super) nonce: u64,
    pub(super) to: Address,
    pub(super) call: Call,
    pub(super) hash: B256,
    /// Without an answer it may have arrived all the same: it is handed over again until the client has it.
    pub(super) unanswered: Option<Vec<u8>>,
}

impl Registry {
    /// Waits until the transaction is in a block with so many after it, or another has taken its place.
    ///
    /// No bad answer ends this: clients throttle, restart, and answer with errors while they index, and the transaction is out.
    pub(super) async fn fate(
        &self,
        sent: &Sent,
        wait: Duration,
        confirmations: u64,
    ) -> Result<Receipt, ChainError> {
        let wait = wait
            .saturating_add(Duration::from_secs(confirmations.saturating_mul(self.rules.seconds_per_slot)));
        let (hash, began, mut pause) = (sent.hash, Instant::now(), Backoff::new(POLL, MAX_POLL));
        let (mut unanswered, mut next_look) = (sent.unanswered.as_deref(), NONCE_POLL);
        // Its block at the latest answer, and whether it has ever had one.
        let (mut place, mut was_mined) = (None::<(B256, u64)>, false);
        let mut is_receipt_late = false;
        loop {
            // Asked before the receipt, which then is the newer answer.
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
                match self.successor(sent).await {
                    // A reorganisation can undo a replacement too.
                    Ok(Some((other, depth)))
                        if other.hash != hash && depth >= confirmations.min(SEARCH_BLOCKS / 2) =>
                    {
                        return Err(self.replaced(sent, &other).await);
                    }
                    Ok(found) => is_receipt_late = found.is_some_and(|(one, _)| one.hash == hash),
                    Err(_) => {}
                }
            }
            if left.is_zero() {
                return Err(match (place, last) {
                    (Some((_, block)), _) => ChainError::Unconfirmed { hash, block },
                    (None, last) if was_mined => ChainError::Reorganised { hash, last },
                    (None, None) if !is_receipt_late => self.missing(sent, wait.as_secs()).await,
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
    pub(super) async fn still_in(&self, hash: B256, block_hash: B256) -> Result<(), ChainError> {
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

    /// The mined transaction that has used the nonce, if it can be found, and how many blocks follow it. It may be ours, whose receipt is late.
    async fn successor(&self, sent: &Sent) -> Result<Option<(Seen, u64)>, ChainError> {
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

    /// What a replacement has done in the transaction's place.
    async fn replaced(&self, sent: &Sent, other: &Seen) -> ChainError {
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

    /// Why there is no receipt at the end of the wait.
    async fn missing(&self, sent: &Sent, seconds: u64) -> ChainError {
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

/// Whether a client refuses a transaction because it has it.
pub(super) fn is_known(error: &ChainError) -> bool {
    says(error, &["already known", "alreadyknown", "known transaction", "already imported"])
}

/// Whether a client refuses a transaction because one with its nonce offers as much.
pub(super) fn is_outbid(error: &ChainError) -> bool {
    is_known(error) || says(error, &["underpriced", "replace", "feetoolow", "fee too low"])
}

/// Whether a client refuses a transaction because one with its nonce is in a block.
pub(super) fn is_spent(error: &ChainError) -> bool {
    says(error, &["nonce too low", "oldnonce"])
}

fn says(error: &ChainError, phrases: &[&str]) -> bool {
    let ChainError::Refused { message, .. } = error else { return false };
    let message = message.to_lowercase();
    phrases.iter().any(|words| message.contains(words))
}
