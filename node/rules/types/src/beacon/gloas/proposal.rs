//! A Gloas proposal's consensus value, and the block contents exchanged with a beacon node.

use tree_hash::TreeHash;

use super::body::BodyGloas;
use super::payload::{BlindedEnvelope, ExecutionPayloadEnvelope, SignedExecutionPayloadEnvelope};
use crate::beacon::block::bytes::{Blob, KzgProof};
use crate::beacon::block::contents::{BeaconBlock, CELL_PROOFS};
use crate::beacon::container;
use crate::ids::{Root, SignatureBytes};
use crate::list::List;
use crate::preset::Preset;

container! {
    /// The block of a proposal with the root of its payload: the object inside consensus data. Payload and
    /// blobs stay with the operator whose beacon node built them.
    pub struct GloasProposalData<P: Preset> {
        /// The block.
        pub block: BeaconBlock<BodyGloas<P>>,
        /// Root of the payload when the proposer's own beacon node built it; zero under a builder's bid.
        pub payload_root: Root,
    }
}

impl<P: Preset> GloasProposalData<P> {
    /// Whether the payload is the proposer's own, so that its envelope needs the proposer's signature.
    #[must_use]
    pub const fn is_self_built(&self) -> bool {
        self.block.body.signed_execution_payload_bid.message.is_self_built()
    }

    /// The envelope that the proposer signs beside the block; `None` under a builder's bid.
    #[must_use]
    pub fn envelope(&self) -> Option<BlindedEnvelope> {
        let bid = &self.block.body.signed_execution_payload_bid.message;
        self.is_self_built().then(|| BlindedEnvelope {
            payload_root: self.payload_root,
            execution_requests_root: bid.execution_requests_root,
            builder_index: bid.builder_index,
            beacon_block_root: self.block.tree_hash_root(),
            parent_beacon_block_root: self.block.parent_root,
        })
    }
}

container! {
    /// A self-built block with its payload and blobs, from a beacon node. With a builder's bid, only the
    /// block is returned.
    pub struct BlockContentsGloas<P: Preset> {
        /// The block.
        pub block: BeaconBlock<BodyGloas<P>>,
        /// Its payload.
        pub execution_payload_envelope: ExecutionPayloadEnvelope,
        /// Proofs of the cells of the blobs.
        pub kzg_proofs: List<KzgProof, CELL_PROOFS>,
        /// The blobs.
        pub blobs: List<Blob, 4_096>,
    }
}

container! {
    /// A signed envelope with its blobs, as sent to a beacon node.
    pub struct SignedEnvelopeContents {
        /// The envelope.
        pub signed_execution_payload_envelope: SignedExecutionPayloadEnvelope,
        /// Proofs of the cells of the blobs.
        pub kzg_proofs: List<KzgProof, CELL_PROOFS>,
        /// The blobs.
        pub blobs: List<Blob, 4_096>,
    }
}

/// The payload of a self-built block, kept until it is signed or the slot ends.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OwnPayload {
    /// The payload.
    pub envelope: ExecutionPayloadEnvelope,
    /// Proofs of the cells of the blobs.
    pub kzg_proofs: List<KzgProof, CELL_PROOFS>,
    /// The blobs.
    pub blobs: List<Blob, 4_096>,
}

impl<P: Preset> BlockContentsGloas<P> {
    /// Splits off the payload, which stays local.
    #[must_use]
    pub fn split(self) -> (GloasProposalData<P>, OwnPayload) {
        let payload_root = self.execution_payload_envelope.payload.tree_hash_root();
        let data = GloasProposalData { block: self.block, payload_root };
        let (envelope, kzg_proofs, blobs) = (self.execution_payload_envelope, self.kzg_proofs, self.blobs);
        (data, OwnPayload { envelope, kzg_proofs, blobs })
    }
}

impl OwnPayload {
    /// Attaches the proposer's signature to the envelope.
    #[must_use]
    pub fn sign(self, signature: SignatureBytes) -> SignedEnvelopeContents {
        SignedEnvelopeContents {
            signed_execution_payload_envelope: self.envelope.sign(signature),
            kzg_proofs: self.kzg_proofs,
            blobs: self.blobs,
        }
    }
}
