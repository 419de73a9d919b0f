//! Four operators and the validators of one owner, with the registrations that the contract tells of them.

use anyhow::Result;
use crypto::bls::SecretKey;
use crypto::field::Scalar;
use crypto::owner_nonce;
use crypto::rsa::{OperatorPrivateKey, OperatorPublicKey, encrypt_share};
use crypto::shamir::split;
use rayon::prelude::*;
use types::{Address, OperatorId, PublicKeyBytes};

use crate::commands::registry::chain::{Log, OPERATORS, operator, validator};

pub const OWNER: Address = Address::repeat_byte(0x15);
/// The quorum of four.
const THRESHOLD: usize = 3;

pub struct Cluster {
    /// In the order of their ids.
    pub operators: Vec<OperatorPrivateKey>,
    pub validators: Vec<PublicKeyBytes>,
    /// What the contract logged.
    pub logs: Vec<Log>,
}

impl Cluster {
    /// With new keys.
    pub fn new(validators: usize) -> Result<Self> {
        let operators =
            OPERATORS.into_iter().map(|_| OperatorPrivateKey::generate()).collect::<Result<Vec<_>, _>>()?;
        let keys: Vec<_> = operators.iter().map(|operator| operator.public_key().clone()).collect();
        let mut logs = Vec::new();
        for (id, key) in OPERATORS.into_iter().zip(&keys) {
            logs.push(operator(id, &key.to_base64()));
        }
        let registered: Vec<_> =
            (0..validators).into_par_iter().map(|nonce| register(nonce, &keys)).collect::<Result<_>>()?;
        let (validators, added): (Vec<_>, Vec<_>) = registered.into_iter().unzip();
        logs.extend(added);
        Ok(Self { operators, validators, logs })
    }
}

fn register(nonce: usize, operators: &[OperatorPublicKey]) -> Result<(PublicKeyBytes, Log)> {
    let mut rng = rand::rng();
    let secret = SecretKey::from_scalar(Scalar::random(&mut rng))?;
    let shares = split(&secret, &OPERATORS.map(OperatorId), THRESHOLD, &mut rng)?;
    let mut shares_data = owner_nonce::sign(&secret, &OWNER, u64::try_from(nonce)?).0.to_vec();
    shares.iter().for_each(|share| shares_data.extend(share.secret.public_key().to_bytes().0));
    for (share, operator) in shares.iter().zip(operators) {
        shares_data.extend(encrypt_share(operator, &share.secret)?);
    }
    let key = secret.public_key().to_bytes();
    Ok((key, validator(OWNER, &key, shares_data)))
}
