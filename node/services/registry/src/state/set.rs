//! What the rest of the node sees of the registry: one immutable set per change, shared by everyone.

use std::collections::BTreeMap;
use std::sync::Arc;

use execution::BlockRef;
use types::{Address, OperatorId, PublicKeyBytes, Root};

use crate::state::State;
use crate::state::faults::ShareFault;
use crate::state::oddities::Oddities;
use crate::state::ports::SharePlace;
use crate::state::rows::{OperatorRow, OwnerRow, ValidatorRow};
use crate::state::shared_map::SharedMap;

/// Our share of a validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OwnShare {
    /// Its public key.
    pub key: PublicKeyBytes,
    /// It decrypts to the registered key. Otherwise we do no duties for it.
    pub usable: bool,
}

/// Proof status of our shares of validators that are not liquidated, until the registry's checkpoint is
/// audited.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareProofs {
    /// Shares that are proven and sign.
    pub proven: usize,
    /// Shares waiting for a proof.
    pub waiting: usize,
    /// Owners whose fee recipient only the checkpoint names.
    pub unproven_recipients: Vec<Address>,
}

/// Operators, validators and owners at a block. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ValidatorSet {
    /// The block of the set's last change.
    pub block: BlockRef,
    /// Our operator id; `None` before our registration and after our removal.
    pub own_operator: Option<OperatorId>,
    /// Our operator was registered and removed: the contract never takes its key again.
    pub was_removed: bool,
    /// All zero unless a checkpoint awaits its audit.
    pub proofs: ShareProofs,
    /// Tolerated mismatches between the unaudited checkpoint and the contract.
    pub unconfirmed: Oddities,
    operators: Arc<BTreeMap<OperatorId, Arc<OperatorRow>>>,
    validators: SharedMap<PublicKeyBytes, Arc<ValidatorRow>>,
    owners: Arc<BTreeMap<Address, OwnerRow>>,
    own: Arc<BTreeMap<PublicKeyBytes, OwnShare>>,
    faults: Arc<BTreeMap<PublicKeyBytes, ShareFault>>,
}

impl ValidatorSet {
    /// The set before anything was read.
    #[must_use]
    pub fn empty() -> Self {
        Self::of(&State::default(), BlockRef { number: 0, hash: Root::ZERO }, &[])
    }

    /// Replaces the validators and nothing else. For tests of code that subscribes to sets.
    #[must_use]
    pub fn with_validators(self, validators: SharedMap<PublicKeyBytes, Arc<ValidatorRow>>) -> Self {
        Self { validators, ..self }
    }

    pub(crate) fn of(state: &State, block: BlockRef, own_text: &[u8]) -> Self {
        let own_operator = state.operator_with(own_text);
        Self {
            block,
            own_operator,
            was_removed: false,
            proofs: ShareProofs::default(),
            unconfirmed: Oddities::default(),
            operators: Arc::clone(&state.operators),
            validators: state.validators.clone(),
            owners: Arc::clone(&state.owners),
            own: Arc::new(own_shares(state, own_operator)),
            faults: Arc::new(faults(state)),
        }
    }

    /// Disables our share of a validator.
    pub(crate) fn hold(&mut self, validator: PublicKeyBytes, why: ShareFault) {
        Arc::make_mut(&mut self.own).entry(validator).and_modify(|share| share.usable = false);
        Arc::make_mut(&mut self.faults).insert(validator, why);
    }

    /// Every registered operator.
    #[must_use]
    pub fn operators(&self) -> &BTreeMap<OperatorId, Arc<OperatorRow>> {
        &self.operators
    }

    /// Every registered validator, liquidated ones included.
    #[must_use]
    pub const fn validators(&self) -> &SharedMap<PublicKeyBytes, Arc<ValidatorRow>> {
        &self.validators
    }

    /// One validator.
    #[must_use]
    pub fn validator(&self, key: &PublicKeyBytes) -> Option<&Arc<ValidatorRow>> {
        self.validators.get(key)
    }

    /// Where a validator's rewards go: its owner's choice, or the owner.
    #[must_use]
    pub fn fee_recipient(&self, validator: &ValidatorRow) -> Address {
        self.fee_recipient_of(validator.owner)
    }

    /// Fee recipient of an owner's validators.
    #[must_use]
    pub fn fee_recipient_of(&self, owner: Address) -> Address {
        self.owners.get(&owner).map_or(owner, |row| row.fee_recipient)
    }

    /// Our share of a validator, if we are in its committee.
    #[must_use]
    pub fn own_share(&self, validator: &PublicKeyBytes) -> Option<OwnShare> {
        self.own.get(validator).copied()
    }

    /// Whether any validator is registered with our operator, also a liquidated one or one with an unusable
    /// share.
    #[must_use]
    pub fn has_own_share(&self) -> bool {
        !self.own.is_empty()
    }

    /// Why our share of a validator cannot be used; `None` if it can, or if there is none.
    #[must_use]
    pub fn share_fault(&self, validator: &PublicKeyBytes) -> Option<ShareFault> {
        self.faults.get(validator).copied()
    }

    /// The validators we have duties for: ours, share usable, not liquidated. With the key of our share.
    pub fn own_active(&self) -> impl Iterator<Item = (&Arc<ValidatorRow>, PublicKeyBytes)> {
        self.own.iter().filter(|(_, share)| share.usable).filter_map(|(key, share)| {
            self.validators.get(key).filter(|row| !row.liquidated).map(|row| (row, share.key))
        })
    }
}

fn own_shares(state: &State, own: Option<OperatorId>) -> BTreeMap<PublicKeyBytes, OwnShare> {
    let Some(own) = own else { return BTreeMap::new() };
    let share = |(validator, row): (&PublicKeyBytes, &Arc<crate::state::rows::ShareRow>)| {
        let key = state.validators.get(validator)?.share_of(own)?;
        Some((*validator, OwnShare { key, usable: row.usable }))
    };
    state.shares.iter().filter_map(share).collect()
}

fn faults(state: &State) -> BTreeMap<PublicKeyBytes, ShareFault> {
    state.shares.iter().filter_map(|(validator, row)| Some((*validator, row.fault?))).collect()
}

/// The shares that should be able to sign.
pub(crate) fn places(set: &ValidatorSet) -> impl Iterator<Item = SharePlace> {
    set.own_active().map(|(row, share)| SharePlace { validator: row.key, share })
}

/// A fee recipient change by an owner of our validators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecipientChange {
    /// Who.
    pub owner: Address,
    /// The block of the event; a set of this block or of a later one has the new recipient.
    pub block: BlockRef,
    /// The block's time in Unix seconds; it sets the builder registrations' slot.
    pub timestamp: u64,
}

/// An owner asks for the voluntary exit of a validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExitRequest {
    /// The validator.
    pub validator: PublicKeyBytes,
    /// Whether we have duties for it.
    pub own: bool,
    /// The block of the event.
    pub block: BlockRef,
    /// The block's time in Unix seconds; it sets the exit duty's slot.
    pub timestamp: u64,
}
