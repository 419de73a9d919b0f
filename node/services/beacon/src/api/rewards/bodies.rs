//! Reads balance changes from a block body, without a state: sync committee participation and withdrawals.

use super::states::amount;
use super::{BlockHeader, RewardSource};
use crate::http::error::CallError;
use crate::http::json::Signed;
use crate::http::quoted::Quoted;
use crate::http::{MAX_BODY, Request};
use alloy_primitives::Bytes;
use serde::Deserialize;
use types::{Root, ValidatorIndex};

/// Slots searched for the next payload after a withheld one.
const SEARCHED_SLOTS: u64 = 8;
/// Above any preset's limit per payload.
const MAX_WITHDRAWALS: usize = 32;

impl RewardSource {
    /// Fetches the block's participation bit for each sync committee seat.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn sync_bits(&self, block: &BlockHeader) -> Result<Vec<bool>, CallError> {
        let bytes =
            self.body_without_payload(block).await?.body_of(block)?.sync_aggregate.sync_committee_bits;
        if bytes.len() > 64 {
            return Err(CallError::malformed("too many sync committee bits"));
        }
        Ok(bytes.iter().flat_map(|byte| (0..8).map(move |bit| (byte >> bit) & 1 == 1)).collect())
    }

    /// Fetches a block's withdrawals, in gwei. A validator can appear twice.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn withdrawals(&self, block: &BlockHeader) -> Result<Vec<(ValidatorIndex, i64)>, CallError> {
        let body = self.body("v2/beacon/blocks", block.root).await?.body_of(block)?;
        let withdrawals = match (body.execution_payload, body.signed_execution_payload_bid) {
            (Some(payload), _) => payload.withdrawals,
            (None, Some(bid)) => self.withdrawals_of_bid(block, bid.message.parent_block_hash).await?,
            (None, None) => return Err(CallError::malformed("a block without payload or bid")),
        };
        if withdrawals.len() > MAX_WITHDRAWALS {
            return Err(CallError::malformed("too many withdrawals"));
        }
        Ok(withdrawals.into_iter().map(|one| (ValidatorIndex(one.validator_index.0), one.amount)).collect())
    }

    /// From Gloas on a block withdraws only if it builds on its parent's payload. The list is in the first
    /// payload revealed: its own, or a later block's with the same execution parent.
    async fn withdrawals_of_bid(
        &self,
        block: &BlockHeader,
        builds_on: Root,
    ) -> Result<Vec<WithdrawalJson>, CallError> {
        let parent = self.body("v2/beacon/blocks", block.parent).await?.body.signed_execution_payload_bid;
        if parent.is_some_and(|bid| bid.message.block_hash != builds_on) {
            return Ok(Vec::new());
        }
        let mut tip = block.root;
        for later in 0..=SEARCHED_SLOTS {
            if later > 0 {
                let next = self.header(block.slot.saturating_add(later).to_string()).await?;
                let Some(next) = next.filter(|next| next.parent == tip) else { continue };
                tip = next.root;
            }
            let request = Request::get(format!("/eth/v1/beacon/execution_payload_envelopes/{tip}"));
            match self.ask_stateless::<Signed<EnvelopeJson>>(request.up_to(2 * MAX_BODY)).await {
                Ok(Signed { message }) if message.payload.parent_hash == builds_on => {
                    return Ok(message.payload.withdrawals);
                }
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Err(CallError::Malformed(format!("no payload has the withdrawals of slot {}", block.slot)))
    }

    /// Prefers the blinded block: a tenth of the size, and most nodes need the execution client otherwise.
    /// From Gloas on there is none.
    async fn body_without_payload(&self, block: &BlockHeader) -> Result<BlockJson<BodyJson>, CallError> {
        if !self.has_bid(block.slot) {
            match self.body("v1/beacon/blinded_blocks", block.root).await {
                Err(CallError::Status { .. }) => {}
                blinded => return blinded,
            }
        }
        self.body("v2/beacon/blocks", block.root).await
    }

    async fn body(&self, form: &str, root: Root) -> Result<BlockJson<BodyJson>, CallError> {
        // In hexadecimal a payload is twice as long.
        let request = Request::get(format!("/eth/{form}/{root}")).up_to(2 * MAX_BODY);
        Ok(self.ask_stateless::<Signed<_>>(request).await?.message)
    }
}

/// A block with those fields of its body that the caller reads.
#[derive(Deserialize)]
pub(super) struct BlockJson<B> {
    slot: Quoted,
    parent_root: Root,
    body: B,
}

impl<B> BlockJson<B> {
    /// Returns the body if slot and parent match `block`.
    pub(super) fn body_of(self, block: &BlockHeader) -> Result<B, CallError> {
        let is_it = (self.slot.0, self.parent_root) == (block.slot.get(), block.parent);
        is_it
            .then_some(self.body)
            .ok_or_else(|| CallError::Malformed(format!("a block other than {}", block.root)))
    }
}

#[derive(Deserialize)]
struct BodyJson {
    sync_aggregate: AggregateJson,
    execution_payload: Option<PayloadJson>,
    signed_execution_payload_bid: Option<Signed<BidJson>>,
}

#[derive(Deserialize)]
struct AggregateJson {
    sync_committee_bits: Bytes,
}

#[derive(Deserialize)]
struct BidJson {
    parent_block_hash: Root,
    block_hash: Root,
}

#[derive(Deserialize)]
struct EnvelopeJson {
    payload: PayloadJson,
}

#[derive(Deserialize)]
struct PayloadJson {
    parent_hash: Root,
    withdrawals: Vec<WithdrawalJson>,
}

#[derive(Deserialize)]
struct WithdrawalJson {
    validator_index: Quoted,
    #[serde(deserialize_with = "amount")]
    amount: i64,
}
