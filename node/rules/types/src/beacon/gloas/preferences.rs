//! What a proposer tells builders before its slot.

use crate::beacon::block::bytes::hex_bytes;
use crate::beacon::container;
use crate::ids::{Address, Root, SignatureBytes, Slot, ValidatorIndex};
use crate::list::ByteList;

container! {
    /// A proposer's preferences for the payload of one slot; 76 bytes.
    #[derive(Copy)]
    pub struct ProposerPreferences {
        /// The block that determines the epoch's proposers.
        pub dependent_root: Root,
        /// The slot of the proposal.
        #[serde(with = "serde_utils::quoted_u64")]
        pub proposal_slot: Slot,
        /// The proposer.
        #[serde(with = "serde_utils::quoted_u64")]
        pub validator_index: ValidatorIndex,
        /// Who receives the payment.
        pub fee_recipient: Address,
        /// The preferred gas limit.
        #[serde(with = "serde_utils::quoted_u64")]
        pub target_gas_limit: u64,
    }
}

container! {
    /// Signed preferences.
    #[derive(Copy)]
    pub struct SignedProposerPreferences {
        /// The preferences.
        pub message: ProposerPreferences,
        /// The proposer's signature.
        pub signature: SignatureBytes,
    }
}

container! {
    /// A proposer's authorisation to ask one builder for a bid (builder-specs).
    pub struct BuilderRequestAuth {
        /// Identifies the builder: its host name, unless agreed otherwise.
        #[serde(with = "hex_bytes")]
        pub data: ByteList<4_096>,
        /// The slot of the proposal.
        #[serde(with = "serde_utils::quoted_u64")]
        pub slot: Slot,
    }
}

container! {
    /// A signed request authorisation.
    pub struct SignedBuilderRequestAuth {
        /// The authorisation.
        pub message: BuilderRequestAuth,
        /// The proposer's signature.
        pub signature: SignatureBytes,
    }
}

impl ProposerPreferences {
    /// Attaches the proposer's signature.
    #[must_use]
    pub const fn sign(self, signature: SignatureBytes) -> SignedProposerPreferences {
        SignedProposerPreferences { message: self, signature }
    }
}

impl BuilderRequestAuth {
    /// Attaches the proposer's signature.
    #[must_use]
    pub const fn sign(self, signature: SignatureBytes) -> SignedBuilderRequestAuth {
        SignedBuilderRequestAuth { message: self, signature }
    }
}
