//! Which directory holds the vectors.
//!
//! A test that reads them has `reference_vectors` in its name or its module's: `scripts/test` leaves those out where there are none, and says so.

use std::env;
use std::path::PathBuf;

/// The environment variable that names the directory.
pub const VARIABLE: &str = "CAPSTAN_VECTORS";

/// The directory to look in: `CAPSTAN_VECTORS`, else `.vectors` in the repository, else `shared/vectors` beside it, if that exists.
#[must_use]
pub fn root() -> PathBuf {
    let repository = crate::workspace::repository();
    if let Some(named) = env::var_os(VARIABLE).filter(|named| !named.is_empty()) {
        // Each crate's tests run in a directory of their own.
        return repository.join(named);
    }
    let (fetched, beside) = (repository.join(".vectors"), repository.join("../shared/vectors"));
    if !fetched.is_dir() && beside.is_dir() { beside } else { fetched }
}

/// A file or directory of the vectors, for a test.
///
/// # Panics
/// It is absent, or the test's name does not say that it reads them.
#[must_use]
pub fn find(name: &str) -> PathBuf {
    // Tests that run one at a time may all be on the main thread.
    if let Some(test) = std::thread::current().name().filter(|name| *name != "main") {
        assert!(test.contains("reference_vectors"), "{test} needs `reference_vectors` in its name");
    }
    let path = root().join(name);
    assert!(path.exists(), "reference vectors missing at {}: run scripts/vectors", path.display());
    path
}
