//! The contract's version, which its owner can change without an event that says so.

use staking::chain::{self, ChainError};

use super::Accounting;

/// The last reading, and the round in which the next is due.
#[derive(Default)]
pub(super) struct Version {
    due: u64,
    read: Option<String>,
}

impl Accounting {
    /// What the contract said last.
    pub(crate) fn contract_version(&self) -> Option<String> {
        self.version.lock().read.clone()
    }

    /// Reads the version once an epoch.
    pub(super) async fn read_version(&self, client: &chain::Registry, round: u64) {
        if round < self.version.lock().due {
            return;
        }
        self.version.lock().due = round.saturating_add(client.rules.slots_per_epoch());
        if let Ok(version) = client.present_version().await {
            self.version.lock().read = Some(version).filter(|version| !version.is_empty());
        }
    }

    /// A contract of another generation cannot be opened at all.
    pub(super) fn note_other_contract(&self, error: &ChainError) {
        if let ChainError::OtherContract { version, .. } = error
            && !version.is_empty()
        {
            self.version.lock().read = Some(version.clone());
        }
    }
}
