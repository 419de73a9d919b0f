//! Registers validators again if relays cannot have taken their new fee recipient.
//!
//! A relay replaces a registration only by one with a later timestamp, and the timestamp is the start of the
//! duty's epoch. Peers accept registrations only in slot order. So a validator keeps its old recipient if its
//! periodic registration fell between the start of the change's epoch and the time that nodes applied the
//! change.
//!
//! * A repeat needs a quorum, so its duty slot and validators depend on the changes' slots alone, never on
//!   when this node learned of them.
//! * A repeat must not block the owner's next change, or share its slot: ssv 2.3 penalises a second
//!   signature. So it has the last slot of an epoch, and waits until the registry has reported all changes up
//!   to that slot. Any later change then has a later slot and timestamp, even after a restart.
//!
//! **Bound**: the newest change of each owner, until its repeat starts.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use types::rules::NetworkRules;
use types::{Address, Slot};

/// Epochs from a change to its repeat: one in which the change can still be applied, and another for a later
/// timestamp.
const DELAY_EPOCHS: u64 = 2;

/// The registrations that announce an owner's fee recipient in one duty slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RegistrationBatch {
    /// The duty slot.
    pub slot: Slot,
    /// If set, only validators whose latest periodic registration was due in these slots register.
    pub turns: Option<RangeInclusive<Slot>>,
}

/// The second round of registrations after one fee recipient change.
#[derive(Debug)]
struct Repeat {
    /// The slot of the change's own registrations.
    changed: Slot,
    /// The number of the change's execution block.
    block: u64,
    batch: RegistrationBatch,
}

/// The repeats of recent fee recipient changes, by owner.
#[derive(Debug, Default)]
pub(crate) struct RepeatedRegistrations(BTreeMap<Address, Repeat>);

impl RepeatedRegistrations {
    /// Schedules the repeat of a change whose registration duty has the slot `changed`. It replaces the
    /// repeat of an earlier change.
    pub(crate) fn schedule(&mut self, network: &NetworkRules, owner: Address, changed: Slot, block: u64) {
        let earlier = self.0.get(&owner).map(|repeat| repeat.changed);
        // A reorg reports changes again.
        if earlier >= Some(changed) {
            return;
        }
        let epoch = network.epoch_of(changed);
        let epoch_start = network.first_slot(epoch);
        // Empty slots and slow execution clients can delay a change until its duty expires.
        let expiry = changed.saturating_add(network.slots_per_epoch()).next();
        // Two changes of one epoch have one timestamp, so relays take the second for no validator.
        let turns = (earlier < Some(epoch_start)).then_some(epoch_start..=expiry);
        let slot = network.last_slot(epoch.saturating_add(DELAY_EPOCHS));
        self.0.insert(owner, Repeat { changed, block, batch: RegistrationBatch { slot, turns } });
    }

    /// Removes and returns the repeats with a duty slot up to `slot`, if the registry snapshot of `block`
    /// includes their change. All changes up to that slot must have been scheduled.
    pub(crate) fn take_up_to(
        &mut self,
        slot: Slot,
        block: u64,
    ) -> impl Iterator<Item = (Address, RegistrationBatch)> {
        let due = self.0.extract_if(.., move |_, repeat| repeat.batch.slot <= slot && repeat.block <= block);
        due.map(|(owner, repeat)| (owner, repeat.batch))
    }
}
