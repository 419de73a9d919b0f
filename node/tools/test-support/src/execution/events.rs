//! Validators, operators and shares by number, and what the contract says of them.

#![allow(missing_docs, reason = "each is named as what it makes")]

use alloy_primitives::U256;
use contracts_abi::{Cluster, RegistryEvent};
use crypto::bls::SecretKey;
use crypto::owner_nonce;
use types::{Address, PublicKeyBytes};

pub const FOUR: [u64; 4] = [1, 2, 3, 4];

pub fn contract() -> Address {
    Address::repeat_byte(0xc0)
}

pub fn owner(number: u8) -> Address {
    Address::repeat_byte(number)
}

pub fn operator_text(id: u64) -> String {
    format!("key of operator {id}")
}

pub fn secret(number: u8) -> SecretKey {
    SecretKey::from_be_bytes(&[number; 32]).unwrap()
}

/// The key of validator `number`.
pub fn key(number: u8) -> PublicKeyBytes {
    secret(number).public_key().to_bytes()
}

pub fn share_bytes(validator: u8, operator: u64) -> [u8; 32] {
    let mut bytes = [validator; 32];
    bytes[31] = u8::try_from(operator).unwrap();
    bytes
}

/// The share of validator `validator` that operator `operator` holds.
pub fn share_secret(validator: u8, operator: u64) -> SecretKey {
    SecretKey::from_be_bytes(&share_bytes(validator, operator)).unwrap()
}

pub fn operator_added(id: u64) -> RegistryEvent {
    let public_key = operator_text(id).into_bytes();
    RegistryEvent::OperatorAdded { operator_id: id, owner: owner(0xee), public_key, fee: U256::ZERO }
}

/// A registration that is in order, for `owner` at `nonce`.
pub fn registration(owner: Address, nonce: u64, ids: &[u64], validator: u8) -> RegistryEvent {
    let mut shares = owner_nonce::sign(&secret(validator), &owner, nonce).0.to_vec();
    for id in ids {
        shares.extend(share_secret(validator, *id).public_key().to_bytes().0);
    }
    for id in ids {
        let mut ciphertext = [0; 256];
        ciphertext[..32].copy_from_slice(&share_bytes(validator, *id));
        ciphertext[32] = u8::try_from(*id).unwrap();
        shares.extend(ciphertext);
    }
    let public_key = key(validator).0.to_vec();
    RegistryEvent::ValidatorAdded {
        owner,
        operator_ids: ids.to_vec(),
        public_key,
        shares,
        cluster: Cluster::NEW,
    }
}

pub fn removal(owner: Address, ids: &[u64], validator: u8) -> RegistryEvent {
    let public_key = key(validator).0.to_vec();
    RegistryEvent::ValidatorRemoved { owner, operator_ids: ids.to_vec(), public_key, cluster: Cluster::NEW }
}

pub fn exit(owner: Address, ids: &[u64], validator: u8) -> RegistryEvent {
    let public_key = key(validator).0.to_vec();
    RegistryEvent::ValidatorExited { owner, operator_ids: ids.to_vec(), public_key }
}

pub fn liquidation(owner: Address, ids: &[u64]) -> RegistryEvent {
    RegistryEvent::ClusterLiquidated { owner, operator_ids: ids.to_vec(), cluster: Cluster::NEW }
}

pub fn reactivation(owner: Address, ids: &[u64]) -> RegistryEvent {
    RegistryEvent::ClusterReactivated { owner, operator_ids: ids.to_vec(), cluster: Cluster::NEW }
}
