//! Keystores of Ethereum accounts (Web3 Secret Storage, version 3), as geth, Foundry and wallets write them.
//!
//! They differ from EIP-2335 in layout and in the checksum, which is Keccak-256.

use alloy_primitives::Keccak256;
use aws_lc_rs::constant_time::verify_slices_are_equal;
use serde::Deserialize;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::module::{CipherParams, HexBytes, apply_cipher, derive, require_supported};
use super::{KeystoreError, Password};

#[derive(Deserialize)]
struct File {
    version: u64,
    #[serde(alias = "Crypto")]
    crypto: Value,
}

#[derive(Deserialize)]
struct Sealed {
    cipher: String,
    cipherparams: CipherParams,
    ciphertext: HexBytes,
    kdf: String,
    kdfparams: Value,
    mac: HexBytes,
}

/// Decrypts an account keystore's key.
///
/// # Errors
/// [`KeystoreError::WrongPassword`], or an error for a malformed file.
pub fn decrypt_account_key(text: &str, password: &Password) -> Result<Zeroizing<[u8; 32]>, KeystoreError> {
    let file: File = serde_json::from_str(text)?;
    require_supported(
        "version (account keystores have 3, validator keystores 4)",
        &file.version.to_string(),
        "3",
    )?;
    let sealed: Sealed = serde_json::from_value(file.crypto)?;
    require_supported("cipher function", &sealed.cipher, "aes-128-ctr")?;
    let kdf = serde_json::from_value(json!({ "function": sealed.kdf, "params": sealed.kdfparams }))?;
    let iv = sealed.cipherparams.iv.0.as_slice().try_into().map_err(|_| KeystoreError::Limits("iv"))?;
    // Early versions of geth left out a key's leading zeros.
    let zeros = 32usize.checked_sub(sealed.ciphertext.0.len()).ok_or(KeystoreError::Limits("ciphertext"))?;
    for spelling in password.spellings() {
        let key = derive(&kdf, spelling)?;
        let mut mac = Keccak256::new();
        mac.update(&key[16..]);
        mac.update(&sealed.ciphertext.0);
        if verify_slices_are_equal(mac.finalize().as_slice(), &sealed.mac.0).is_ok() {
            let mut secret = Zeroizing::new([0; 32]);
            secret[zeros..].copy_from_slice(&apply_cipher(&key, iv, &sealed.ciphertext.0)?);
            return Ok(secret);
        }
    }
    Err(KeystoreError::WrongPassword)
}
