//! The payload bid that a block carries.

use crate::beacon::block::bytes::KzgCommitment;
use crate::beacon::{container, progressive_container};
use crate::ids::{Address, Root, SignatureBytes, Slot};
use crate::progressive::ProgressiveList;

progressive_container! {
    /// A builder's offer for the payload of a slot.
    pub struct ExecutionPayloadBid {
        /// Hash of the execution block it builds on.
        pub parent_block_hash: Root,
        /// Root of the beacon block it builds on.
        pub parent_block_root: Root,
        /// Hash of the promised execution block.
        pub block_hash: Root,
        /// Randomness of the beacon chain.
        pub prev_randao: Root,
        /// Who receives the payment for the block.
        pub fee_recipient: Address,
        /// Gas allowed.
        #[serde(with = "serde_utils::quoted_u64")]
        pub gas_limit: u64,
        /// Builder; [`super::SELF_BUILT`] for the proposer's own beacon node.
        #[serde(with = "serde_utils::quoted_u64")]
        pub builder_index: u64,
        /// The slot.
        #[serde(with = "serde_utils::quoted_u64")]
        pub slot: Slot,
        /// Gwei that the builder pays on the beacon chain.
        #[serde(with = "serde_utils::quoted_u64")]
        pub value: u64,
        /// Gwei paid inside the payload.
        #[serde(with = "serde_utils::quoted_u64")]
        pub execution_payment: u64,
        /// Commitments to the blobs.
        pub blob_kzg_commitments: ProgressiveList<KzgCommitment>,
        /// Root of the payload's execution requests.
        pub execution_requests_root: Root,
    }
}

impl ExecutionPayloadBid {
    /// Whether the proposer's own beacon node built the payload.
    #[must_use]
    pub const fn is_self_built(&self) -> bool {
        self.builder_index == super::SELF_BUILT
    }
}

container! {
    /// A signed bid. The signature of a self-built one is the point at infinity.
    pub struct SignedExecutionPayloadBid {
        /// The bid.
        pub message: ExecutionPayloadBid,
        /// The builder's signature.
        pub signature: SignatureBytes,
    }
}
