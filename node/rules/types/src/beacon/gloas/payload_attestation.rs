//! Attestations of the payload timeliness committee (PTC): were payload and blobs seen?

use ssz::BitVector;

use crate::beacon::{container, progressive_container};
use crate::ids::{Root, SignatureBytes, Slot, ValidatorIndex};
use crate::preset::Preset;

container! {
    /// Signed by the PTC; 42 bytes.
    #[derive(Copy)]
    pub struct PayloadAttestationData {
        /// The block of the slot.
        pub beacon_block_root: Root,
        /// The slot.
        #[serde(with = "serde_utils::quoted_u64")]
        pub slot: Slot,
        /// Whether its payload was seen in time.
        pub payload_present: bool,
        /// Blobs were available.
        pub blob_data_available: bool,
    }
}

container! {
    /// A PTC attestation; 146 bytes.
    #[derive(Copy)]
    pub struct PayloadAttestationMessage {
        /// The member.
        #[serde(with = "serde_utils::quoted_u64")]
        pub validator_index: ValidatorIndex,
        /// Signed data.
        pub data: PayloadAttestationData,
        /// Its signature.
        pub signature: SignatureBytes,
    }
}

progressive_container! {
    /// Aggregated payload attestations, as a block carries them.
    pub struct PayloadAttestation<P: Preset> {
        /// Members that signed.
        pub aggregation_bits: BitVector<P::PayloadCommitteeSize>,
        /// The signed data.
        pub data: PayloadAttestationData,
        /// Their aggregate signature.
        pub signature: SignatureBytes,
    }
}
