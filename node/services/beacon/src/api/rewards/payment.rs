//! Reads who built a block's payload and what it pays. Uses JSON, where these fields are the same in every
//! fork.

use super::bodies::BlockJson;
use super::{BlockHeader, CALL, RewardSource};
use crate::http::Request;
use crate::http::error::CallError;
use crate::http::json::Signed;
use crate::http::quoted::Quoted;
use serde::Deserialize;
use types::beacon::gloas::SELF_BUILT;
use types::{Address, Root, Slot};

/// A block's fee recipient, builder and bid, as far as it shows them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Payment {
    /// The fee recipient that the block names. A self-built bid pays nothing, and need not name one.
    pub fee_recipient: Option<Address>,
    /// The payload's builder.
    pub builder: Builder,
    /// The payload's execution block hash.
    pub block_hash: Option<Root>,
    /// The hash of the parent execution block.
    pub parent_hash: Option<Root>,
}

/// Who built a payload, as far as its block shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Builder {
    /// Unknown: the block predates Gloas.
    Untold,
    /// Self-built. The block does not show the fees.
    Own,
    /// A builder with a bid.
    Bidder {
        /// The builder's index.
        index: u64,
        /// Amount paid from the builder's stake, in gwei.
        value: u64,
        /// Further payment that is only promised, in gwei.
        promised: u64,
    },
}

impl RewardSource {
    /// Whether the block of this slot has a bid in place of a payload.
    #[must_use]
    pub fn has_bid(&self, slot: Slot) -> bool {
        self.nodes.fork_of(CALL, slot).is_ok_and(types::BeaconFork::is_gloas)
    }

    /// Fetches a block's payment details. Needs no state.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn payment(&self, block: &BlockHeader) -> Result<Payment, CallError> {
        let form = if self.has_bid(block.slot) { "v2/beacon/blocks" } else { "v1/beacon/blinded_blocks" };
        let request = Request::get(format!("/eth/{form}/{}", block.root));
        let body =
            self.ask_stateless::<Signed<BlockJson<BodyJson>>>(request).await?.message.body_of(block)?;
        match (body.signed_execution_payload_bid, body.execution_payload_header) {
            (Some(Signed { message: bid }), _) => {
                let bidder = Builder::Bidder {
                    index: bid.builder_index.0,
                    value: bid.value.0,
                    promised: bid.execution_payment.0,
                };
                let builder = if bid.builder_index.0 == SELF_BUILT { Builder::Own } else { bidder };
                let is_named = builder != Builder::Own || bid.fee_recipient != Address::ZERO;
                let (block_hash, parent_hash) = (bid.block_hash, bid.parent_block_hash);
                Ok(Payment {
                    fee_recipient: is_named.then_some(bid.fee_recipient),
                    builder,
                    block_hash,
                    parent_hash,
                })
            }
            (None, Some(PayloadJson { fee_recipient, block_hash, parent_hash })) => Ok(Payment {
                fee_recipient: Some(fee_recipient),
                builder: Builder::Untold,
                block_hash,
                parent_hash,
            }),
            (None, None) => Err(CallError::malformed("a block without payload or bid")),
        }
    }
}

#[derive(Deserialize)]
struct BodyJson {
    execution_payload_header: Option<PayloadJson>,
    signed_execution_payload_bid: Option<Signed<BidJson>>,
}

#[derive(Deserialize)]
struct PayloadJson {
    block_hash: Option<Root>,
    parent_hash: Option<Root>,
    fee_recipient: Address,
}

#[derive(Deserialize)]
struct BidJson {
    block_hash: Option<Root>,
    parent_block_hash: Option<Root>,
    fee_recipient: Address,
    builder_index: Quoted,
    value: Quoted,
    execution_payment: Quoted,
}
