//! Registers validators again if relays cannot have taken their new fee recipient.
//!
//! A relay replaces a registration only by one with a later timestamp, and the timestamp is the start of the
//! duty's epoch. Peers accept registrations only in slot order. So a validator keeps its old recipient if its
//! periodic registration fell between the start of the change's epoch and the time that nodes applied the
//! change. A repeat needs a quorum, so its slot and validators depend on the changes' slots alone, never on
//! when this node learned of them.
//!
//! **Bound**: the newest change of each owner, until two epochs after its repeat.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use types::rules::NetworkRules;
use types::{Address, Slot};

/// The second round of registrations after one fee recipient change.
#[derive(Debug)]
struct Repeat {
    /// The slot of the change's own registrations.
    changed: Slot,
    slot: Slot,
    /// Validators whose latest periodic registration was due in these slots register again.
    turns: RangeInclusive<Slot>,
}

/// The repeats of recent fee recipient changes, by owner.
#[derive(Debug, Default)]
pub(crate) struct RepeatedRegistrations(BTreeMap<Address, Repeat>);

impl RepeatedRegistrations {
    /// Schedules the repeat of a change whose registration duty has the slot `changed`.
    pub(crate) fn schedule(&mut self, network: &NetworkRules, owner: Address, changed: Slot) {
        // A reorg reports changes again.
        if self.0.get(&owner).is_some_and(|known| known.changed >= changed) {
            return;
        }
        // Empty slots and slow execution clients can delay a change until its duty expires.
        let applied = changed.saturating_add(network.slots_per_epoch()).next();
        let slot = changed.saturating_add(delay_slots(network));
        let epoch_start = network.first_slot(network.epoch_of(changed));
        let turns = match self.0.get(&owner).filter(|earlier| earlier.slot >= epoch_start) {
            None => epoch_start..=applied,
            // Both changes have one timestamp, so relays take the second for no validator.
            Some(earlier) if earlier.changed >= epoch_start => Slot(0)..=slot.saturating_sub(1),
            // The repeat of the earlier change can be in the way, too.
            Some(earlier) => *earlier.turns.start()..=slot.saturating_sub(1),
        };
        self.0.insert(owner, Repeat { changed, slot, turns });
    }

    /// Forgets the repeats that no new change can collide with.
    pub(crate) fn prune(&mut self, network: &NetworkRules, now: Slot) {
        self.0.retain(|_, repeat| now <= repeat.slot.saturating_add(delay_slots(network)));
    }

    /// Returns `true` if a validator of `owner`, whose periodic registration was last due in slot `turn`,
    /// registers again in slot `now`.
    pub(crate) fn is_due(&self, owner: Address, turn: Slot, now: Slot) -> bool {
        self.0.get(&owner).is_some_and(|repeat| repeat.slot == now && repeat.turns.contains(&turn))
    }

    /// Returns `true` if any owner's validators register again in slot `now`.
    pub(crate) fn is_any_due(&self, now: Slot) -> bool {
        self.0.values().any(|repeat| repeat.slot == now)
    }
}

/// Returns the slots from a change to its repeat: an epoch in which the change can be applied, and another
/// for a later timestamp.
const fn delay_slots(network: &NetworkRules) -> u64 {
    network.slots_per_epoch().saturating_mul(2)
}
