//! Recovery of the slashing protection database after a failed write.
//!
//! Nothing was signed on the basis of a failed transaction, so it does not matter whether it reached the
//! disk. But the file must still hold every transaction that succeeded. The `store` crate verifies that
//! before it accepts further writes.

use store::HistoryDb;

use crate::error::HistoryError;
use crate::keys::KeyRing;
use crate::vault::Vault;

/// Reopens and verifies the slashing protection database after a failed write. Then re-enables the key shares
/// that were disabled because of the failure.
pub(crate) fn recover(history: &HistoryDb, keys: &KeyRing) -> Result<(), HistoryError> {
    let has_failed = history.failure().is_some();
    let stopped = keys.disabled_shares().len();
    if has_failed || stopped > 0 {
        history.recover()?;
        keys.reenable_shares();
        tracing::info!(shares = stopped, "the slashing protection database is writable again");
    }
    Ok(())
}

impl Vault {
    /// Returns why the slashing protection database accepts no writes, if it has failed.
    #[must_use]
    pub fn database_failure(&self) -> Option<String> {
        self.history.failure()
    }

    /// After a failed write, reopens and verifies the slashing protection database, and re-enables the key
    /// shares that were disabled because of the failure. Does nothing if no write has failed.
    ///
    /// # Errors
    /// The database still fails. [`HistoryError::is_transient`] tells whether a retry can help.
    pub fn recover(&self) -> Result<(), HistoryError> {
        recover(&self.history, &self.keys)
    }
}
