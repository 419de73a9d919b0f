//! Creates and reads the file of the secp256k1 key that identifies the node among peers.

use std::path::Path;

use anyhow::Context;
use common::files::{Secret, read_secret, write_new_secret};
use common::hex_key;
use network::NetworkKey;
use zeroize::Zeroizing;

/// Makes a key and writes it to a new file.
///
/// # Errors
/// The name is taken, or the file cannot be written.
pub fn create(path: &Path) -> anyhow::Result<NetworkKey> {
    let key = NetworkKey::generate();
    let text = Zeroizing::new(format!("{}\n", hex::encode(key.to_bytes().as_slice())));
    write_new_secret(path, text.as_bytes())?;
    Ok(key)
}

/// Reads a key file.
///
/// # Errors
/// It cannot be read, is open to every user, or holds no key.
pub fn read(path: &Path) -> anyhow::Result<NetworkKey> {
    let file = read_secret(path)?;
    file.check_mode(path, Secret::NetworkKey)?.inspect(|warning| tracing::warn!("{warning}"));
    let bytes = hex_key::parse(&file.text).map_err(|why| {
        anyhow::anyhow!(
            "network key file {}: {why}. Without the file, the next start makes a new key",
            path.display()
        )
    })?;
    NetworkKey::from_bytes(*bytes).with_context(|| format!("network key file {}", path.display()))
}
