//! The files that users bring: keystores and slashing protection.

use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;

use alloy_primitives::{hex, keccak256};
use anyhow::Result;
use aws_lc_rs::cipher::{AES_128, EncryptingKey, UnboundCipherKey};
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::pbkdf2::{self, PBKDF2_HMAC_SHA256};
use crypto::bls::SecretKey;
use crypto::field::Scalar;
use crypto::keystore::{Kdf, Password, ValidatorKeystore};
use rayon::prelude::*;
use serde_json::{Value, json};
use types::{PublicKeyBytes, Root};

pub const PASSWORD: &str = "a long password";
/// Attestations of each key in an interchange file: as many as a history keeps.
const VOTES: u64 = 256;

fn secret() -> Result<SecretKey> {
    Ok(SecretKey::from_scalar(Scalar::random(&mut rand::rng()))?)
}

/// Writes so many keystores into a new folder. They open at once, so that the rest of the work shows.
pub fn quick_keystores(folder: &Path, count: usize) -> Result<()> {
    fs::create_dir(folder)?;
    let path = |number| folder.join(format!("keystore-{number:05}.json"));
    (0..count)
        .into_par_iter()
        .try_for_each(|number| Ok(fs::write(path(number), quick_keystore()?.to_string())?))
}

/// EIP-2335 with one round of PBKDF2, which `crypto` reads but does not write.
fn quick_keystore() -> Result<Value> {
    let secret = secret()?;
    let salt: [u8; 32] = rand::random();
    let mut key = [0; 32];
    pbkdf2::derive(PBKDF2_HMAC_SHA256, 1.try_into()?, &salt, PASSWORD.as_bytes(), &mut key);
    let mut sealed = secret.to_be_bytes().to_vec();
    let context = EncryptingKey::ctr(UnboundCipherKey::new(&AES_128, &key[..16])?)?.encrypt(&mut sealed)?;
    let iv: &[u8] = (&context).try_into()?;
    let checksum = digest(&SHA256, &[&key[16..], &sealed].concat());
    let rounds = json!({"dklen": 32, "c": 1, "prf": "hmac-sha256", "salt": hex::encode(salt)});
    Ok(json!({
        "version": 4,
        "pubkey": hex::encode(secret.public_key().to_bytes().0),
        "crypto": {
            "kdf": {"function": "pbkdf2", "params": rounds, "message": ""},
            "checksum": {"function": "sha256", "params": {}, "message": hex::encode(checksum)},
            "cipher": {
                "function": "aes-128-ctr", "params": {"iv": hex::encode(iv)}, "message": hex::encode(sealed)
            }
        }
    }))
}

/// Writes a keystore as the deposit tools do.
pub fn scrypt_keystore(path: &Path) -> Result<()> {
    let password = Password::new(PASSWORD)?;
    let keystore = ValidatorKeystore::encrypt(&secret()?, &password, Kdf::Scrypt, "", &mut rand::rng())?;
    Ok(fs::write(path, keystore.to_json()?)?)
}

/// Writes an EIP-3076 file of these keys.
pub fn interchange(path: &Path, keys: &[PublicKeyBytes]) -> Result<()> {
    let vote = |epoch: u64| {
        let root = keccak256(epoch.to_le_bytes());
        json!({
            "source_epoch": epoch.to_string(), "target_epoch": (epoch + 1).to_string(), "signing_root": root
        })
    };
    let votes = (0..VOTES).map(vote).collect::<Value>().to_string();
    let metadata =
        json!({"interchange_format_version": "5", "genesis_validators_root": Root::repeat_byte(0x42)});
    let mut file = BufWriter::new(File::create(path)?);
    write!(file, r#"{{"metadata":{metadata},"data":["#)?;
    for (place, key) in keys.iter().enumerate() {
        let comma = if place == 0 { "" } else { "," };
        write!(
            file,
            r#"{comma}{{"pubkey":{},"signed_blocks":[],"signed_attestations":{votes}}}"#,
            json!(key)
        )?;
    }
    write!(file, "]}}")?;
    Ok(file.flush()?)
}
