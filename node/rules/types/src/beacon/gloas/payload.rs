//! The payload and the envelope in which it follows its block.

use alloy_primitives::U256;
use tree_hash::TreeHash;

use crate::beacon::block::bytes::{LogsBloom, hex_bytes};
use crate::beacon::block::operations::{ConsolidationRequest, DepositRequest, WithdrawalRequest};
use crate::beacon::block::payload::Withdrawal;
use crate::beacon::{container, progressive_container};
use crate::ids::{Address, PublicKeyBytes, Root, SignatureBytes, Slot};
use crate::list::ByteList;
use crate::progressive::{ProgressiveBytes, ProgressiveList};

progressive_container! {
    /// An execution block.
    pub struct ExecutionPayloadGloas {
        /// Hash of the parent.
        pub parent_hash: Root,
        /// Who receives the fees.
        pub fee_recipient: Address,
        /// Root of the execution state.
        pub state_root: Root,
        /// Root of the receipts.
        pub receipts_root: Root,
        /// Logs' bloom filter.
        pub logs_bloom: LogsBloom,
        /// Randomness of the beacon chain.
        pub prev_randao: Root,
        /// Height.
        #[serde(with = "serde_utils::quoted_u64")]
        pub block_number: u64,
        /// Gas allowed.
        #[serde(with = "serde_utils::quoted_u64")]
        pub gas_limit: u64,
        /// Gas used.
        #[serde(with = "serde_utils::quoted_u64")]
        pub gas_used: u64,
        /// Unix seconds.
        #[serde(with = "serde_utils::quoted_u64")]
        pub timestamp: u64,
        /// Free-form data of the builder.
        #[serde(with = "hex_bytes")]
        pub extra_data: ByteList<32>,
        /// Wei.
        #[serde(with = "serde_utils::quoted_u256")]
        pub base_fee_per_gas: U256,
        /// Hash of this block.
        pub block_hash: Root,
        /// The transactions, opaque.
        pub transactions: ProgressiveList<ProgressiveBytes>,
        /// The withdrawals.
        pub withdrawals: ProgressiveList<Withdrawal>,
        /// Blob gas used.
        #[serde(with = "serde_utils::quoted_u64")]
        pub blob_gas_used: u64,
        /// Accumulated blob gas above target.
        #[serde(with = "serde_utils::quoted_u64")]
        pub excess_blob_gas: u64,
        /// Which state the transactions touch, opaque.
        pub block_access_list: ProgressiveBytes,
        /// The slot of its beacon block.
        #[serde(with = "serde_utils::quoted_u64")]
        pub slot_number: Slot,
    }
}

container! {
    /// A deposit of a builder.
    #[derive(Copy)]
    pub struct BuilderDepositRequest {
        /// The builder.
        pub pubkey: PublicKeyBytes,
        /// Withdrawal target.
        pub withdrawal_credentials: Root,
        /// Gwei.
        #[serde(with = "serde_utils::quoted_u64")]
        pub amount: u64,
        /// The builder's signature.
        pub signature: SignatureBytes,
    }
}

container! {
    /// A builder's request to exit, made by an execution account.
    #[derive(Copy)]
    pub struct BuilderExitRequest {
        /// The account.
        pub source_address: Address,
        /// The builder.
        pub pubkey: PublicKeyBytes,
    }
}

progressive_container! {
    /// Execution layer requests to the beacon chain.
    #[derive(Default)]
    pub struct ExecutionRequestsGloas {
        /// Deposits.
        pub deposits: ProgressiveList<DepositRequest>,
        /// Withdrawals.
        pub withdrawals: ProgressiveList<WithdrawalRequest>,
        /// Consolidations.
        pub consolidations: ProgressiveList<ConsolidationRequest>,
        /// Deposits of builders.
        pub builder_deposits: ProgressiveList<BuilderDepositRequest>,
        /// Exits of builders.
        pub builder_exits: ProgressiveList<BuilderExitRequest>,
    }
}

progressive_container! {
    /// Delivers a block's payload.
    pub struct ExecutionPayloadEnvelope {
        /// The payload.
        pub payload: ExecutionPayloadGloas,
        /// The payload's execution requests.
        pub execution_requests: ExecutionRequestsGloas,
        /// The builder; [`super::SELF_BUILT`] for the proposer's own beacon node.
        #[serde(with = "serde_utils::quoted_u64")]
        pub builder_index: u64,
        /// Root of its block.
        pub beacon_block_root: Root,
        /// Root of that block's parent.
        pub parent_beacon_block_root: Root,
    }
}

container! {
    /// A signed envelope.
    pub struct SignedExecutionPayloadEnvelope {
        /// The envelope.
        pub message: ExecutionPayloadEnvelope,
        /// The builder's signature, or the proposer's if self-built.
        pub signature: SignatureBytes,
    }
}

progressive_container! {
    /// An envelope with roots in place of payload and requests. Its root is the same, so operators need
    /// neither.
    #[derive(Copy)]
    pub struct BlindedEnvelope {
        /// Root of the payload.
        pub payload_root: Root,
        /// Root of the execution requests.
        pub execution_requests_root: Root,
        /// The builder.
        #[serde(with = "serde_utils::quoted_u64")]
        pub builder_index: u64,
        /// Root of its block.
        pub beacon_block_root: Root,
        /// Root of that block's parent.
        pub parent_beacon_block_root: Root,
    }
}

impl ExecutionPayloadEnvelope {
    /// The blinded form, which has the same hash tree root.
    #[must_use]
    pub fn blinded(&self) -> BlindedEnvelope {
        self.blinded_with(self.payload.tree_hash_root())
    }

    /// [`Self::blinded`] for a caller that has hashed the payload already.
    #[must_use]
    pub fn blinded_with(&self, payload_root: Root) -> BlindedEnvelope {
        BlindedEnvelope {
            payload_root,
            execution_requests_root: self.execution_requests.tree_hash_root(),
            builder_index: self.builder_index,
            beacon_block_root: self.beacon_block_root,
            parent_beacon_block_root: self.parent_beacon_block_root,
        }
    }

    /// Attaches the proposer's signature.
    #[must_use]
    pub const fn sign(self, signature: SignatureBytes) -> SignedExecutionPayloadEnvelope {
        SignedExecutionPayloadEnvelope { message: self, signature }
    }
}
