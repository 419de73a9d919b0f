//! The compiler and the execution client of `contracts-abi/solidity`, which `scripts/setup` installs from its lock file.

use std::fs;
use std::path::PathBuf;

use alloy_primitives::hex;
use sha2::{Digest, Sha256};

/// The folder with the contract and its npm packages.
///
/// # Panics
/// The packages that are installed are not those of the lock file.
pub fn solidity() -> PathBuf {
    let dir = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../contracts-abi/solidity");
    let wanted = hex::encode(Sha256::digest(fs::read(dir.join("package-lock.json")).unwrap()));
    let installed = fs::read_to_string(dir.join("node_modules/.installed")).unwrap_or_default();
    assert!(installed.trim() == wanted, "anvil and solc are missing or outdated: run scripts/setup");
    dir
}
