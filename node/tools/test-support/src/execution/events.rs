//! Validators, operators and shares by number, and what the contract says of them.

#![allow(missing_docs, reason = "each is named as what it makes")]

use alloy_primitives::U256;
use contracts_abi::{Cluster, RegistryEvent};
use crypto::bls::SecretKey;
use crypto::field::{Scalar, evaluate};
use crypto::owner_nonce;
use crypto::share_proof::ProofSubject;
use types::rules::Deployment;
use types::{Address, OperatorId, PublicKeyBytes, Thresholds};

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

/// The share of an operator in a committee of this size.
fn share_among(size: usize, validator: u8, operator: u64) -> SecretKey {
    let coefficient = |power: usize| {
        let mut bytes = [validator; 32];
        bytes[31] ^= u8::try_from(power).unwrap();
        Scalar::from_be_bytes(&bytes).unwrap()
    };
    let polynomial: Vec<_> = (0..Thresholds::of_size(size).quorum_len()).map(coefficient).collect();
    SecretKey::from_scalar(evaluate(&polynomial, Scalar::from(operator))).unwrap()
}

pub fn share_bytes(validator: u8, operator: u64) -> [u8; 32] {
    *share_secret(validator, operator).to_be_bytes()
}

/// The share of validator `validator` that operator `operator` holds in a committee of four.
pub fn share_secret(validator: u8, operator: u64) -> SecretKey {
    share_among(4, validator, operator)
}

pub fn operator_added(id: u64) -> RegistryEvent {
    let public_key = operator_text(id).into_bytes();
    RegistryEvent::OperatorAdded { operator_id: id, owner: owner(0xee), public_key, fee: U256::ZERO }
}

/// A registration that is in order before Glamsterdam, for `owner` at `nonce`.
pub fn registration(owner: Address, nonce: u64, ids: &[u64], validator: u8) -> RegistryEvent {
    let shares: Vec<_> = ids.iter().map(|id| share_among(ids.len(), validator, *id)).collect();
    registration_with(owner, nonce, ids, validator, &shares)
}

/// A registration of four operators whose first has the share that it has of validator `original`. Its share
/// keys interpolate all the same.
pub fn registration_with_copy(owner: Address, nonce: u64, validator: u8, original: u8) -> RegistryEvent {
    let scalar = |secret: SecretKey| Scalar::from_be_bytes(&secret.to_be_bytes()).unwrap();
    let gap = scalar(share_secret(original, 1)).minus(scalar(share_secret(validator, 1)));
    let share = |id| scalar(share_secret(validator, id)).plus(gap.times(Scalar::from(id)));
    let shares = FOUR.map(|id| SecretKey::from_scalar(share(id)).unwrap());
    registration_with(owner, nonce, &FOUR, validator, &shares)
}

/// The same registration in the layout of Glamsterdam.
pub fn with_proofs(mut event: RegistryEvent, nonce: u64, deployment: Deployment) -> RegistryEvent {
    let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = &mut event else {
        panic!("not a registration");
    };
    let validator = PublicKeyBytes::try_from(public_key.as_slice()).unwrap();
    let subject = ProofSubject { deployment, owner: *owner, nonce, validator };
    let ciphertexts = shares[96 + 48 * operator_ids.len()..].to_vec();
    for (id, ciphertext) in operator_ids.iter().zip(ciphertexts.as_chunks::<256>().0) {
        let share = SecretKey::from_be_bytes(ciphertext.first_chunk().unwrap()).unwrap();
        shares.extend(subject.prove(OperatorId(*id), &share, ciphertext).0);
    }
    event
}

/// A "ciphertext" is the secret in plain, and then the operator's id.
fn registration_with(
    owner: Address,
    nonce: u64,
    ids: &[u64],
    validator: u8,
    secrets: &[SecretKey],
) -> RegistryEvent {
    let mut shares = owner_nonce::sign(&secret(validator), &owner, nonce).0.to_vec();
    for share in secrets {
        shares.extend(share.public_key().to_bytes().0);
    }
    for (id, share) in ids.iter().zip(secrets) {
        let mut ciphertext = [0; 256];
        ciphertext[..32].copy_from_slice(share.to_be_bytes().as_slice());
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
