//! Keeps signed proposer preferences until their proposal's slot. From Gloas on they are some beacon nodes'
//! only source of the fee recipient, and a restart loses them. The committee signs them only once, so they
//! are kept here for [`crate::schedule::reminders`] to resend. The duty records preserve them across a
//! restart of this node, and a standby group passes them to its other nodes.
//!
//! **Bound**: the proposals of two epochs. Peers accept only a few versions of the preferences for each.

use std::sync::atomic::{AtomicBool, Ordering};

use journal::DutyRecord;
use parking_lot::Mutex;
use tokio::sync::Notify;
use types::Slot;
use types::beacon::gloas::preferences::SignedProposerPreferences;

/// The signed proposer preferences of our validators' upcoming proposals.
#[derive(Debug, Default)]
pub(crate) struct PreferencesCache {
    held: Mutex<Vec<SignedProposerPreferences>>,
    /// Set when preferences were submitted and no beacon node accepted them.
    needs_resubmit: AtomicBool,
    /// Notified when new preferences are stored.
    pub inserted: Notify,
}

impl PreferencesCache {
    /// Restores the signed proposer preferences from the duty records written before a restart. They are
    /// flagged for resending, since the beacon nodes may have restarted too.
    pub(crate) fn from_records(records: &[DutyRecord]) -> Self {
        let held: Vec<_> =
            records.iter().flat_map(|record| record.signed_preferences.iter().copied()).collect();
        Self { needs_resubmit: AtomicBool::new(!held.is_empty()), held: Mutex::new(held), ..Self::default() }
    }

    /// Stores signed proposer preferences, and returns `true` if they are new. Preferences signed earlier for
    /// the same proposal are kept too. After a reorg they differ in their dependent root, and only the beacon
    /// nodes know which root is canonical.
    pub(crate) fn insert(&self, preferences: SignedProposerPreferences) -> bool {
        let mut held = self.held.lock();
        let is_new = !held.contains(&preferences);
        if is_new {
            held.push(preferences);
            self.inserted.notify_one();
        }
        is_new
    }

    /// Returns the signed proposer preferences for `slot` and later slots. Drops those for earlier slots.
    pub(crate) fn upcoming_preferences(&self, slot: Slot) -> Vec<SignedProposerPreferences> {
        let mut held = self.held.lock();
        held.retain(|one| one.message.proposal_slot >= slot);
        held.clone()
    }

    /// Flags the preferences to be submitted to the beacon nodes again.
    pub(crate) fn mark_for_resubmission(&self) {
        self.needs_resubmit.store(true, Ordering::Relaxed);
    }

    /// Returns `true` if the preferences were flagged by [`Self::mark_for_resubmission`], and clears the
    /// flag.
    pub(crate) fn take_resubmit_flag(&self) -> bool {
        self.needs_resubmit.swap(false, Ordering::Relaxed)
    }
}
