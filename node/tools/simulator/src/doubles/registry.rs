//! What the registry hands to the operator. [`crate::world::contract`] fills it.

use std::collections::BTreeMap;
use std::sync::Arc;

pub use ::registry::*;
use types::{Address, OperatorId, PublicKeyBytes};

/// The private names that [`crate::product::word`] and [`crate::product::receipts`] take from their crate.
pub mod inside {
    pub mod state {
        pub use ::registry as faults;
        pub use ::registry as ports;
    }
}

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
    fn rebind(&self, firsts: &[SharePlace]) -> Result<(), ArmFailed>;
    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed>;
    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed>;
    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed>;
    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed>;
    #[allow(dead_code, reason = "the product implements it")]
    fn history_version(&self) -> HistoryVersion;
}

pub struct ValidatorSet {
    pub block: BlockRef,
    /// That of every owner.
    pub fee_recipient: Address,
    pub own_operator: Option<OperatorId>,
    pub operators: BTreeMap<OperatorId, Arc<OperatorRow>>,
    pub validators: SharedMap<PublicKeyBytes, Arc<ValidatorRow>>,
    pub faults: BTreeMap<PublicKeyBytes, ShareFault>,
}

impl ValidatorSet {
    pub const fn operators(&self) -> &BTreeMap<OperatorId, Arc<OperatorRow>> {
        &self.operators
    }

    pub const fn validators(&self) -> &SharedMap<PublicKeyBytes, Arc<ValidatorRow>> {
        &self.validators
    }

    pub const fn fee_recipient(&self, _: &ValidatorRow) -> Address {
        self.fee_recipient
    }

    pub fn own_share(&self, validator: &PublicKeyBytes) -> Option<OwnShare> {
        let key = self.validators.get(validator)?.share_of(self.own_operator?)?;
        Some(OwnShare { key, usable: !self.faults.contains_key(validator) })
    }

    pub fn share_fault(&self, validator: &PublicKeyBytes) -> Option<ShareFault> {
        self.faults.get(validator).copied()
    }
}
