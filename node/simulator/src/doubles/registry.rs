//! What the registry hands to the operator. [`crate::world::contract`] fills it.

use std::collections::BTreeMap;
use std::sync::Arc;

pub use ::registry::*;
use types::{Address, OperatorId, PublicKeyBytes};

pub enum ShareKey {
    Plain(super::crypto::bls::SecretKey),
    Encrypted(Vec<u8>),
}

pub struct ShareToArm {
    pub place: SharePlace,
    pub secret: ShareKey,
    pub since: Option<u64>,
}

pub trait Armer {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed>;
    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed>;
    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed>;
    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed>;
    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed>;
    #[allow(dead_code, reason = "the product implements it")]
    fn mark(&self) -> HistoryMark;
}

pub struct ValidatorSet {
    pub block: BlockRef,
    pub own_operator: Option<OperatorId>,
    pub operators: BTreeMap<OperatorId, Arc<OperatorRow>>,
    pub validators: BTreeMap<PublicKeyBytes, Arc<ValidatorRow>>,
}

impl ValidatorSet {
    pub const fn operators(&self) -> &BTreeMap<OperatorId, Arc<OperatorRow>> {
        &self.operators
    }

    pub const fn validators(&self) -> &BTreeMap<PublicKeyBytes, Arc<ValidatorRow>> {
        &self.validators
    }

    pub const fn fee_recipient(&self, validator: &ValidatorRow) -> Address {
        validator.owner
    }

    pub fn own_share(&self, validator: &PublicKeyBytes) -> Option<OwnShare> {
        Some(OwnShare { key: self.validators.get(validator)?.share_of(self.own_operator?)?, usable: true })
    }

    pub const fn share_fault(&self, _: &PublicKeyBytes) -> Option<ShareFault> {
        None
    }
}
