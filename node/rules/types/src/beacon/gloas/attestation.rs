//! Attestations and their aggregation. The data's index says whether the attested block's payload was
//! present.

use ssz::BitVector;

use crate::beacon::{AttestationData, container, progressive_container};
use crate::ids::{SignatureBytes, ValidatorIndex};
use crate::preset::{ByPreset, Mainnet, Minimal, Preset};
use crate::progressive::{ProgressiveBits, ProgressiveList};

progressive_container! {
    /// An attestation of one or more committees.
    pub struct AttestationGloas<P: Preset> {
        /// Members of the committees that signed, one committee after the other.
        pub aggregation_bits: ProgressiveBits<P::MaxValidatorsPerSlot>,
        /// The signed data.
        pub data: AttestationData,
        /// Their aggregate signature.
        pub signature: SignatureBytes,
        /// The committees.
        pub committee_bits: BitVector<P::MaxCommitteesPerSlot>,
    }
}

progressive_container! {
    /// An attestation with its attesters' indices.
    pub struct IndexedAttestationGloas {
        /// Who.
        #[serde(with = "crate::beacon::block::bytes::quoted_indices")]
        pub attesting_indices: ProgressiveList<ValidatorIndex>,
        /// Data.
        pub data: AttestationData,
        /// Their aggregate signature.
        pub signature: SignatureBytes,
    }
}

container! {
    /// Two contradicting attestations.
    pub struct AttesterSlashingGloas {
        /// One.
        pub attestation_1: IndexedAttestationGloas,
        /// The other.
        pub attestation_2: IndexedAttestationGloas,
    }
}

container! {
    /// What an aggregator signs.
    pub struct AggregateAndProofGloas<P: Preset> {
        /// The aggregator.
        #[serde(with = "serde_utils::quoted_u64")]
        pub aggregator_index: ValidatorIndex,
        /// The aggregate.
        pub aggregate: AttestationGloas<P>,
        /// The slot signature that selected the aggregator.
        pub selection_proof: SignatureBytes,
    }
}

container! {
    /// A signed aggregate.
    pub struct SignedAggregateAndProofGloas<P: Preset> {
        /// The aggregate.
        pub message: AggregateAndProofGloas<P>,
        /// The aggregator's signature.
        pub signature: SignatureBytes,
    }
}

/// An aggregate in the layout of the node's preset.
pub type AnyAggregateAndProofGloas =
    ByPreset<AggregateAndProofGloas<Mainnet>, AggregateAndProofGloas<Minimal>>;

/// A signed aggregate in the layout of the node's preset.
pub type AnySignedAggregateAndProofGloas =
    ByPreset<SignedAggregateAndProofGloas<Mainnet>, SignedAggregateAndProofGloas<Minimal>>;
