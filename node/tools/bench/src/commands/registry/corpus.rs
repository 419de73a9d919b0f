//! Registrations that are signed once and kept on disk.

use anyhow::{Context, Result, ensure};
use bench::main_network::cache;
use crypto::bls::{PublicKey, SecretKey};
use crypto::{owner_nonce, shamir};
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use rayon::prelude::*;
use types::{Address, OperatorId, PublicKeyBytes, SignatureBytes, Thresholds};

/// Registrations of one owner.
pub const PER_OWNER: usize = 100;
const KEY: usize = 48;
const SIGNATURE: usize = 96;
const CIPHERTEXT: usize = 256;

/// A validator key, signed for the owner and nonce that follow from its number.
pub struct Registration {
    number: usize,
    pub key: PublicKeyBytes,
    pub signature: SignatureBytes,
}

/// Of the registration with this number.
pub fn owner(number: usize) -> Address {
    Address::left_padding_from(&(number / PER_OWNER + 1).to_be_bytes())
}

fn nonce(number: usize) -> u64 {
    u64::try_from(number % PER_OWNER).unwrap_or_default()
}

impl Registration {
    pub fn owner(&self) -> Address {
        owner(self.number)
    }

    pub fn nonce(&self) -> u64 {
        nonce(self.number)
    }

    /// Its share keys with these operators; the same at every call.
    pub fn share_keys(&self, operators: &[u64]) -> Result<Vec<PublicKey>> {
        let ids: Vec<_> = operators.iter().copied().map(OperatorId).collect();
        let quorum = Thresholds::of_size(ids.len()).quorum_len();
        let shares = shamir::split(&secret(self.number)?, &ids, quorum, &mut self.rng()?)?;
        Ok(shares.iter().map(|share| share.secret.public_key()).collect())
    }

    /// Its `shares` bytes with these operators. Nobody here opens the ciphertexts, so they are random.
    pub fn shares(&self, operators: &[u64]) -> Result<Vec<u8>> {
        let mut ciphertexts = vec![0; operators.len() * CIPHERTEXT];
        self.rng()?.fill_bytes(&mut ciphertexts);
        let keys = self.share_keys(operators)?.into_iter().flat_map(|key| key.to_bytes().0);
        Ok(self.signature.0.into_iter().chain(keys).chain(ciphertexts).collect())
    }

    fn rng(&self) -> Result<ChaCha20Rng> {
        Ok(ChaCha20Rng::seed_from_u64(self.number.try_into()?))
    }
}

/// The first `count`, made at the first call.
pub fn open(count: usize) -> Result<Vec<Registration>> {
    let path = cache::folder()?.join(format!("registrations-{count}"));
    if !path.exists() {
        let signed = (0..count).into_par_iter().map(sign).collect::<Result<Vec<_>>>()?;
        cache::write(&path, &signed.concat())?;
    }
    let bytes = std::fs::read(&path)?;
    ensure!(bytes.len() == count.saturating_mul(KEY + SIGNATURE), cache::damaged(&path));
    let read = |(number, bytes): (usize, &[u8])| {
        let (key, signature) = bytes.split_at_checked(KEY).context("a short entry")?;
        let (key, signature) = (PublicKeyBytes::try_from(key)?, SignatureBytes::try_from(signature)?);
        Ok(Registration { number, key, signature })
    };
    bytes.chunks(KEY + SIGNATURE).enumerate().map(read).collect()
}

fn secret(number: usize) -> Result<SecretKey> {
    let mut secret = [7; 32];
    secret[..8].copy_from_slice(&u64::try_from(number)?.to_be_bytes());
    SecretKey::from_be_bytes(&secret).ok().context("no secret key")
}

fn sign(number: usize) -> Result<Vec<u8>> {
    let secret = secret(number)?;
    let signature = owner_nonce::sign(&secret, &owner(number), nonce(number));
    Ok([secret.public_key().to_bytes().0.as_slice(), &signature.0].concat())
}
