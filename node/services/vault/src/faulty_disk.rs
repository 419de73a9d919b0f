//! A vault whose disk can be made to fail, for tests in crates that do not depend on `store` (feature
//! `faulty-disk`).

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use store::HistoryDb;
use store::faulty_disk::FaultyDisk;
use types::rules::ChainRules;

use crate::{HistoryError, Vault};

impl Vault {
    /// Returns a vault on a new in-memory database, and a flag that makes its disk fail when set.
    ///
    /// # Errors
    /// As [`Vault::open`].
    pub fn on_faulty_disk(chain: Arc<ChainRules>) -> Result<(Self, Arc<AtomicBool>), HistoryError> {
        let (disk, broken) = FaultyDisk::new();
        Ok((Self::open(HistoryDb::open_on(disk)?, chain)?, broken))
    }
}
