//! Registrations that are signed once and kept on disk.

use anyhow::{Context, Result, ensure};
use bench::main_network::cache;
use crypto::bls::SecretKey;
use crypto::owner_nonce;
use rayon::prelude::*;
use types::{Address, PublicKeyBytes, SignatureBytes};

/// Registrations of one owner.
pub const PER_OWNER: usize = 100;
const KEY: usize = 48;
const SIGNATURE: usize = 96;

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

fn sign(number: usize) -> Result<Vec<u8>> {
    let mut secret = [7; 32];
    secret[..8].copy_from_slice(&u64::try_from(number)?.to_be_bytes());
    let secret = SecretKey::from_be_bytes(&secret).ok().context("no secret key")?;
    let signature = owner_nonce::sign(&secret, &owner(number), nonce(number));
    Ok([secret.public_key().to_bytes().0.as_slice(), &signature.0].concat())
}
