//! Creates and reads the file of the secp256k1 key that identifies the node among peers.

use std::path::Path;

use anyhow::Context;
use common::files::{read_secret, write_new_secret};
use common::hex_key;
use network::NetworkKey;
use zeroize::Zeroizing;

use crate::exit::usage;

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
/// It cannot be read, is readable by others, or holds no key.
pub fn read(path: &Path) -> anyhow::Result<NetworkKey> {
    let file = read_secret(path)?;
    if file.is_exposed() {
        let (path, mode) = (path.display(), file.mode);
        return Err(usage(format!(
            "network key file {path} can be used by others (mode {mode:o}): chmod 600 {path}"
        )));
    }
    let bytes = hex_key::parse(&file.text).map_err(|why| {
        anyhow::anyhow!(
            "network key file {}: {why}. Without the file, the next start makes a new key",
            path.display()
        )
    })?;
    NetworkKey::from_bytes(*bytes).with_context(|| format!("network key file {}", path.display()))
}
