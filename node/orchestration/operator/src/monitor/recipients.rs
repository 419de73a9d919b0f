//! The fee recipients that owners have set since this node started. Recent ones stay relevant, because
//! operators see a change at different times, and beacon nodes and relays later still.
//!
//! **Bound**: the last [`KEPT`] fee recipients of each owner of our validators; other owners are dropped.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use types::{Address, Slot};

use crate::state::directory::RegistrySnapshot;

/// Number of fee recipients that are remembered per owner.
const KEPT: usize = 4;

/// Maps each owner to its recent fee recipients, with the current one last. Each is paired with the last slot
/// in which it was in effect or pending (set in a block that the registry had not applied yet).
type Seen = BTreeMap<Address, Vec<(Address, Slot)>>;

/// The current and recent fee recipients of our validators' owners.
#[derive(Debug, Default)]
pub(crate) struct FeeRecipientHistory(Mutex<Seen>);

impl FeeRecipientHistory {
    /// Records each owner's current fee recipient. `pending` adds the (owner, fee recipient) changes from
    /// execution blocks that the registry has not applied yet.
    pub(crate) fn update(&self, directory: &RegistrySnapshot, pending: &[(Address, Address)], now: Slot) {
        let present: BTreeMap<_, _> =
            directory.own_validators().map(|own| (own.owner, own.fee_recipient)).collect();
        let mut seen = self.0.lock();
        for (owner, recipient) in
            pending.iter().copied().chain(present.iter().map(|(owner, recipient)| (*owner, *recipient)))
        {
            let recipients = seen.entry(owner).or_default();
            recipients.retain(|(known, _)| *known != recipient);
            recipients.push((recipient, now));
            if recipients.len() > KEPT {
                recipients.remove(0);
            }
        }
        seen.retain(|owner, _| present.contains_key(owner));
    }

    /// Returns the owner's fee recipients that were in effect, or about to take effect, in the slot `first`
    /// or later.
    pub(crate) fn recipients_since(&self, owner: Address, first: Slot) -> Vec<Address> {
        let seen = self.0.lock();
        let recent = seen.get(&owner).into_iter().flatten().filter(|(_, last)| *last >= first);
        recent.map(|(recipient, _)| *recipient).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_recipients_of_an_owner_are_remembered_while_it_has_a_validator_of_ours() {
        let recipients = FeeRecipientHistory::default();
        for (slot, recipient) in (0..).zip([5, 6, 7, 7, 8, 6, 9]) {
            recipients.update(
                &RegistrySnapshot::with_fee_recipient(Address::repeat_byte(recipient)),
                &[],
                Slot(slot),
            );
        }
        let owner = RegistrySnapshot::PAYING_OWNER;
        assert_eq!(recipients.recipients_since(owner, Slot(0)), [7, 8, 6, 9].map(Address::repeat_byte));
        assert_eq!(recipients.recipients_since(owner, Slot(5)), [6, 9].map(Address::repeat_byte));
        recipients.update(&RegistrySnapshot::default(), &[], Slot(7));
        assert!(recipients.recipients_since(owner, Slot(0)).is_empty());
    }

    #[test]
    fn a_recipient_counts_before_it_is_applied() {
        let (recipients, owner) = (FeeRecipientHistory::default(), RegistrySnapshot::PAYING_OWNER);
        let [present, pending] = [1, 2].map(Address::repeat_byte);
        recipients.update(&RegistrySnapshot::with_fee_recipient(present), &[(owner, pending)], Slot(3));
        assert_eq!(recipients.recipients_since(owner, Slot(3)), [pending, present]);
    }
}
