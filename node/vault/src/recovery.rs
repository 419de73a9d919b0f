//! The way back after a failed write.
//!
//! A failed transaction gave no permit, so it does not matter whether it reached the disk. What matters is that the file still has every
//! transaction that was acknowledged, and the store proves that before it takes another.

use store::HistoryDb;

use crate::error::HistoryError;
use crate::keys::KeyRing;
use crate::vault::Vault;

pub(crate) fn recover(history: &HistoryDb, keys: &KeyRing) -> Result<(), HistoryError> {
    let (has_failed, stopped) = (history.failure().is_some(), keys.stopped().len());
    if has_failed || stopped > 0 {
        history.recover()?;
        keys.resume();
        tracing::info!(shares = stopped, "the slashing protection database is writable again");
    }
    Ok(())
}

impl Vault {
    /// Why the history takes no writes at the moment.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.history.failure()
    }

    /// After a failed write, opens and verifies the history anew, and lets the stopped shares sign again. Does nothing otherwise.
    ///
    /// # Errors
    /// The history still fails; see [`HistoryError::may_pass`].
    pub fn recover(&self) -> Result<(), HistoryError> {
        recover(&self.history, &self.keys)
    }
}
