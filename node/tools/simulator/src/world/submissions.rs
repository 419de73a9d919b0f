//! What operators hand to the chain. Each signature is verified under the validator's key, over a root that is computed here.

use std::hash::Hash;

use types::beacon::gloas::payload_attestation::PayloadAttestationMessage;
use types::beacon::gloas::preferences::SignedProposerPreferences;
use types::beacon::{
    AnySignedProposal, SignedAggregate, SignedContribution, SignedProposal, SignedValidatorRegistration,
    SignedVoluntaryExit, SingleAttestation, SyncCommitteeMessage,
};
use types::preset::ByPreset;
use types::{BeaconDomainType as Domain, Root, SignatureBytes, Slot, TreeHash, ValidatorIndex};

use super::{World, now_ms};
use crate::invariants::{Invariant, require, violate};
use crate::keys::Key;
use crate::scenario::Kind;

/// Stands for the slot of exits and registrations, which name none.
pub const NO_SLOT: Slot = Slot(0);

/// Who is said to have signed which object root in which slot.
type Claim = (ValidatorIndex, Slot, Root, SignatureBytes);

pub trait Submitted {
    const KIND: Kind;
    const DOMAIN: Domain;

    /// `None` for a layout that the simulated chain does not have.
    fn claim(&self) -> Option<Claim>;
}

macro_rules! submitted {
    ($type:ty, $kind:ident, $domain:ident, |$it:ident| $claim:expr) => {
        impl Submitted for $type {
            const KIND: Kind = Kind::$kind;
            const DOMAIN: Domain = Domain::$domain;

            fn claim(&self) -> Option<Claim> {
                let $it = self;
                Some($claim)
            }
        }
    };
}

submitted!(SingleAttestation, Attestation, Attester, |it| {
    (it.attester_index, it.data.slot, it.data.tree_hash_root(), it.signature)
});
submitted!(SyncCommitteeMessage, SyncMessage, SyncCommittee, |it| {
    (it.validator_index, it.slot, it.beacon_block_root, it.signature)
});
submitted!(PayloadAttestationMessage, PayloadVote, PtcAttester, |it| {
    (it.validator_index, it.data.slot, it.data.tree_hash_root(), it.signature)
});
submitted!(SignedProposerPreferences, Preferences, ProposerPreferences, |it| {
    (it.message.validator_index, it.message.proposal_slot, it.message.tree_hash_root(), it.signature)
});
submitted!(SignedVoluntaryExit, Exit, VoluntaryExit, |it| {
    (it.message.validator_index, NO_SLOT, it.message.tree_hash_root(), it.signature)
});
submitted!(SignedValidatorRegistration, Registration, ApplicationBuilder, |it| {
    let validator = ValidatorIndex(Key::find(&it.message.pubkey)?.validator);
    (validator, NO_SLOT, it.message.tree_hash_root(), it.signature)
});
submitted!(SignedContribution, Contribution, ContributionAndProof, |it| {
    let ByPreset::Minimal(it) = it else { return None };
    (it.message.aggregator_index, it.message.contribution.slot, it.message.tree_hash_root(), it.signature)
});
submitted!(SignedAggregate, Aggregate, AggregateAndProof, |it| match it {
    SignedAggregate::Electra(it) => {
        let ByPreset::Minimal(it) = &**it else { return None };
        (
            it.message.aggregator_index,
            it.message.aggregate.data.slot,
            it.message.tree_hash_root(),
            it.signature,
        )
    }
    SignedAggregate::Gloas(it) => {
        let ByPreset::Minimal(it) = &**it else { return None };
        (
            it.message.aggregator_index,
            it.message.aggregate.data.slot,
            it.message.tree_hash_root(),
            it.signature,
        )
    }
    SignedAggregate::Phase0(_) => return None,
});
submitted!(AnySignedProposal, Block, Proposer, |it| match it {
    ByPreset::Minimal(SignedProposal::BlindedFulu(block)) =>
        (block.message.proposer_index, block.message.slot, it.block_root(), block.signature),
    ByPreset::Minimal(SignedProposal::Fulu(contents)) => {
        let block = &contents.signed_block;
        (block.message.proposer_index, block.message.slot, it.block_root(), block.signature)
    }
    ByPreset::Minimal(SignedProposal::Gloas(block)) =>
        (block.message.proposer_index, block.message.slot, it.block_root(), block.signature),
    ByPreset::Minimal(_) | ByPreset::Mainnet(_) => return None,
});

impl World {
    pub fn signing_root(&self, object: Root, domain: Domain, slot: Slot) -> Root {
        types::signing::signing_root(
            object,
            self.rules.beacon.domain(domain, self.rules.network.epoch_of(slot)),
        )
    }

    /// A traitor's submissions do not count: it could as well keep them to itself.
    pub fn submit<T: Submitted>(&mut self, object: &T) {
        if self.here().conduct.is_some() {
            return;
        }
        let kind = T::KIND;
        let Some((ValidatorIndex(validator), slot, root, signature)) = object.claim() else {
            return violate(
                Invariant::ValidSignature,
                format!("{kind:?} submitted in the layout of another chain"),
            );
        };
        let is_valid =
            Key::of_validator(validator).verifies(self.signing_root(root, T::DOMAIN, slot), &signature);
        require!(
            is_valid,
            Invariant::ValidSignature,
            "{kind:?} of validator {validator} submitted with a bad signature"
        );
        tracing::info!(?kind, validator, %slot, "submitted");
        (kind as u8, validator, slot).hash(&mut self.trace);
        self.here().submitted.insert((kind, validator, slot));
        self.on_chain.entry((kind, validator, slot)).or_insert_with(now_ms);
    }
}
