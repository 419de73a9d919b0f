//! Signed proposer preferences, until their slot. From Gloas on a beacon node has the fee recipient from them alone, and keeps them in
//! memory. The committee signs them once, so they are kept here for [`crate::schedule::reminders`], and over a restart in their duties' records.
//!
//! **Bound**: the proposals of two epochs, each with the few versions that peers take.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use journal::DutyRecord;
use types::Slot;
use types::beacon::gloas::preferences::SignedProposerPreferences;

/// The preferences of this operator's validators.
#[derive(Debug, Default)]
pub(crate) struct Preferences {
    held: Mutex<Vec<SignedProposerPreferences>>,
    /// Some were offered, and no beacon node took them.
    are_untaken: AtomicBool,
}

impl Preferences {
    /// Those that an earlier process has left in these records. The beacon nodes may have restarted with it.
    pub(crate) fn of_records(records: &[DutyRecord]) -> Self {
        let held: Vec<_> =
            records.iter().flat_map(|record| record.signed_preferences.iter().copied()).collect();
        Self { are_untaken: AtomicBool::new(!held.is_empty()), held: Mutex::new(held) }
    }

    /// Keeps them beside other versions: after a reorg the beacon nodes know which of them hold. True if they are new.
    pub(crate) fn hold(&self, preferences: SignedProposerPreferences) -> bool {
        let mut held = self.lock();
        let is_new = held.iter().all(|known| known.message != preferences.message);
        if is_new {
            held.push(preferences);
        }
        is_new
    }

    /// Those for this slot and later ones; the others leave.
    pub(crate) fn from(&self, slot: Slot) -> Vec<SignedProposerPreferences> {
        let mut held = self.lock();
        held.retain(|one| one.message.proposal_slot >= slot);
        held.clone()
    }

    /// They are to be offered again.
    pub(crate) fn note_untaken(&self) {
        self.are_untaken.store(true, Ordering::Relaxed);
    }

    /// Whether [`Self::note_untaken`] was called since the last call of this.
    pub(crate) fn take_untaken(&self) -> bool {
        self.are_untaken.swap(false, Ordering::Relaxed)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<SignedProposerPreferences>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
