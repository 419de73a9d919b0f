//! Operators and the validators of one owner, with the registrations that the contract tells of them.

use anyhow::{Context, Result};
use crypto::bls::SecretKey;
use crypto::field::Scalar;
use crypto::owner_nonce;
use crypto::rsa::{OperatorPrivateKey, OperatorPublicKey, encrypt_share};
use crypto::shamir::split;
use crypto::share_proof::ProofSubject;
use rayon::prelude::*;
use types::rules::ShareLayout;
use types::{Address, OperatorId, PublicKeyBytes};

use crate::commands::registry::chain::{DEPLOYMENT, Log, OPERATORS, operator, validator};

pub const OWNER: Address = Address::repeat_byte(0x15);

pub struct Cluster {
    /// In the order of their ids, which begin at 1.
    pub operators: Vec<OperatorPrivateKey>,
    pub validators: Vec<PublicKeyBytes>,
    /// What the contract logged: each operator, and then each validator.
    pub logs: Vec<Log>,
}

impl Cluster {
    /// With new keys, of four operators.
    pub fn new(validators: usize) -> Result<Self> {
        Self::of(&vec![OPERATORS.into(); validators])
    }

    /// With new keys: a validator for each of these committees, and operators up to the highest id in them.
    pub fn of(committees: &[Vec<u64>]) -> Result<Self> {
        let highest = committees.iter().flatten().max().copied().unwrap_or_default();
        let operators = (0..highest)
            .into_par_iter()
            .map(|_| OperatorPrivateKey::generate())
            .collect::<Result<Vec<_>, _>>()?;
        Self::with(operators, committees, ShareLayout::Plain)
    }

    /// The same with these operators, and registrations in this layout.
    pub fn with(
        operators: Vec<OperatorPrivateKey>,
        committees: &[Vec<u64>],
        layout: ShareLayout,
    ) -> Result<Self> {
        let keys: Vec<_> = operators.iter().map(OperatorPrivateKey::public_key).collect();
        let mut logs: Vec<_> = (1..).zip(&keys).map(|(id, key)| operator(id, &key.to_base64())).collect();
        let key_of = |id: u64| keys.get(usize::try_from(id.checked_sub(1)?).ok()?).copied();
        let registered: Vec<_> = committees
            .par_iter()
            .enumerate()
            .map(|(nonce, members)| register_in(layout, OWNER, nonce, members, key_of))
            .collect::<Result<_>>()?;
        let (validators, added): (Vec<_>, Vec<_>) = registered.into_iter().unzip();
        logs.extend(added);
        Ok(Self { operators, validators, logs })
    }
}

/// A new validator of these operators, whose shares are encrypted to the keys that `key_of` gives for their
/// ids.
pub fn register<'a>(
    owner: Address,
    nonce: usize,
    members: &[u64],
    key_of: impl Fn(u64) -> Option<&'a OperatorPublicKey>,
) -> Result<(PublicKeyBytes, Log)> {
    register_in(ShareLayout::Plain, owner, nonce, members, key_of)
}

fn register_in<'a>(
    layout: ShareLayout,
    owner: Address,
    nonce: usize,
    members: &[u64],
    key_of: impl Fn(u64) -> Option<&'a OperatorPublicKey>,
) -> Result<(PublicKeyBytes, Log)> {
    let secret = SecretKey::from_scalar(Scalar::random(&mut rand::rng()))?;
    Ok((secret.public_key().to_bytes(), register_key(layout, &secret, owner, nonce, members, key_of)?))
}

/// The same for the validator with this key, which gets new shares.
pub fn register_key<'a>(
    layout: ShareLayout,
    secret: &SecretKey,
    owner: Address,
    nonce: usize,
    members: &[u64],
    key_of: impl Fn(u64) -> Option<&'a OperatorPublicKey>,
) -> Result<Log> {
    let ids: Vec<_> = members.iter().copied().map(OperatorId).collect();
    let quorum = ids.len() - ids.len().saturating_sub(1) / 3;
    let shares = split(secret, &ids, quorum, &mut rand::rng())?;
    let nonce = u64::try_from(nonce)?;
    let key = secret.public_key().to_bytes();
    let subject = ProofSubject { deployment: DEPLOYMENT, owner, nonce, validator: key };
    let mut shares_data = owner_nonce::sign(secret, &owner, nonce).0.to_vec();
    shares.iter().for_each(|share| shares_data.extend(share.secret.public_key().to_bytes().0));
    let mut proofs = Vec::new();
    for (share, id) in shares.iter().zip(ids) {
        let operator = key_of(id.get()).context("an operator without a key")?;
        let ciphertext = encrypt_share(operator, &share.secret)?;
        if layout != ShareLayout::Plain {
            proofs.extend(subject.prove(id, &share.secret, &ciphertext).0);
        }
        shares_data.extend(ciphertext);
    }
    shares_data.extend(proofs);
    Ok(validator(owner, members, &key, shares_data))
}
