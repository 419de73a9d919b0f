//! The folders of the repository, for the tests that read sources.

use std::fs;
use std::path::{Path, PathBuf};

/// The folders of `node/` that hold the crates of the program, lowest first. `tools` is never shipped.
pub const SHIPPED: [&str; 4] = ["rules", "services", "orchestration", "interfaces"];

/// The top of the repository.
#[must_use]
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).unwrap()
}

/// The folders of the crates of these layers.
#[must_use]
pub fn crates(layers: &[&str]) -> Vec<PathBuf> {
    let entries =
        layers.iter().flat_map(|layer| fs::read_dir(repository().join("node").join(layer)).unwrap());
    entries.map(|entry| entry.unwrap().path()).filter(|path| path.join("Cargo.toml").exists()).collect()
}
