//! The vote of the payload timeliness committee: was the payload there, and were its blobs?

use ssz::BitVector;

use crate::beacon::{container, progressive_container};
use crate::ids::{Root, SignatureBytes, Slot, ValidatorIndex};
use crate::preset::Preset;

container! {
    /// What a member signs; 42 bytes.
    #[derive(Copy)]
    pub struct PayloadAttestationData {
        /// The block of the slot.
        pub beacon_block_root: Root,
        /// The slot.
        #[serde(with = "serde_utils::quoted_u64")]
        pub slot: Slot,
        /// Whether its payload was seen in time.
        pub payload_present: bool,
        /// Whether its blobs were.
        pub blob_data_available: bool,
    }
}

container! {
    /// One member's vote; 146 bytes.
    #[derive(Copy)]
    pub struct PayloadAttestationMessage {
        /// The member.
        #[serde(with = "serde_utils::quoted_u64")]
        pub validator_index: ValidatorIndex,
        /// What it signed.
        pub data: PayloadAttestationData,
        /// Its signature.
        pub signature: SignatureBytes,
    }
}

progressive_container! {
    /// The votes of members that saw the same, as a block carries them.
    pub struct PayloadAttestation<P: Preset> {
        /// Members that signed.
        pub aggregation_bits: BitVector<P::PayloadCommitteeSize>,
        /// What they signed.
        pub data: PayloadAttestationData,
        /// Their aggregate signature.
        pub signature: SignatureBytes,
    }
}
