//! Objects of the beacon chain that validators sign and operators fetch or submit.
//!
//! JSON is that of the beacon API (numbers quoted). Source: consensus-specs `specs/{phase0,altair,electra}`,
//! builder-specs for the registration.

mod attestation;
pub mod block;
mod fork;
pub mod gloas;
mod misc;
mod signed;
mod sync_committee;

pub use attestation::{
    AggregateAndProof, AggregateAndProofElectra, AnyAggregateAndProof, AnyAttestation, Attestation,
    AttestationData, AttestationElectra, SingleAttestation,
};
pub use block::any_proposal::{AnyProposedBlock, AnySignedProposal};
pub use block::operations::{BeaconBlockHeader, SignedVoluntaryExit};
pub use block::proposal::{BlockError, ProposedBlock, SignedProposal, UnsupportedFork};
pub use fork::{BeaconFork, DataVersion, ForkVersion};
pub use misc::{ValidatorRegistration, VoluntaryExit};
pub use signed::{
    AnySignedAggregateAndProof, SignedAggregate, SignedAggregateAndProof, SignedAggregateAndProofElectra,
    SignedContribution, SignedContributionAndProof, SignedValidatorRegistration,
};
pub use sync_committee::{
    AnyContribution, AnyContributionAndProof, ContributionAndProof, SyncAggregatorSelectionData,
    SyncCommitteeContribution, SyncCommitteeMessage,
};

/// Defines a beacon chain SSZ container.
macro_rules! container {
    ($(#[$meta:meta])* pub struct $name:ident { $($body:tt)* }) => {
        $(#[$meta])*
        #[derive(
            Clone, Debug, PartialEq, Eq, Hash, ssz_derive::Encode, ssz_derive::Decode, tree_hash_derive::TreeHash,
            serde::Serialize, serde::Deserialize,
        )]
        pub struct $name { $($body)* }
    };
    ($(#[$meta:meta])* pub struct $name:ident<P: Preset> { $($body:tt)* }) => {
        $(#[$meta])*
        #[derive(
            Clone, Debug, PartialEq, Eq, Hash, ssz_derive::Encode, ssz_derive::Decode, tree_hash_derive::TreeHash,
            serde::Serialize, serde::Deserialize,
        )]
        #[serde(bound = "P: Preset")]
        pub struct $name<P: Preset> { $($body)* }
    };
}

/// As [`container`], but hashed as a progressive container of exactly the listed fields, in their order.
macro_rules! progressive_container {
    ($(#[$meta:meta])* pub struct $name:ident { $($(#[$about:meta])* pub $field:ident: $type:ty,)+ }) => {
        $(#[$meta])*
        #[derive(
            Clone, Debug, PartialEq, Eq, Hash, ssz_derive::Encode, ssz_derive::Decode,
            serde::Serialize, serde::Deserialize,
        )]
        pub struct $name { $($(#[$about])* pub $field: $type,)+ }

        impl tree_hash::TreeHash for $name {
            $crate::beacon::progressive_container!(@root $($field)+);
        }
    };
    ($(#[$meta:meta])* pub struct $name:ident<P: Preset> { $($(#[$about:meta])* pub $field:ident: $type:ty,)+ }) => {
        $(#[$meta])*
        #[derive(
            Clone, Debug, PartialEq, Eq, Hash, ssz_derive::Encode, ssz_derive::Decode,
            serde::Serialize, serde::Deserialize,
        )]
        #[serde(bound = "P: Preset")]
        pub struct $name<P: Preset> { $($(#[$about])* pub $field: $type,)+ }

        impl<P: Preset> tree_hash::TreeHash for $name<P> {
            $crate::beacon::progressive_container!(@root $($field)+);
        }
    };
    (@root $($field:ident)+) => {
        $crate::hashing::unpacked!(Container);
        fn tree_hash_root(&self) -> tree_hash::Hash256 {
            $crate::progressive::root_of_container([$(tree_hash::TreeHash::tree_hash_root(&self.$field)),+])
        }
    };
}

pub(crate) use {container, progressive_container};
