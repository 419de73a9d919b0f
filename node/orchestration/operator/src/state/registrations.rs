//! Keeps fully signed validator registrations and resends each in every epoch, because builders and beacon
//! nodes expire them.
//!
//! **Bound**: the newest registration of each of our validators. A registration is dropped when its validator
//! is removed or the owner changes the fee recipient. The new recipient is registered four slots after the
//! event ([`crate::schedule::fee_recipient_changes`]).

use std::collections::BTreeMap;

use parking_lot::Mutex;
use types::beacon::{SignedValidatorRegistration, ValidatorRegistration};
use types::{PublicKeyBytes, Slot};

use crate::state::directory::RegistrySnapshot;

/// The newest signed builder registration of each of our validators.
#[derive(Debug, Default)]
pub(crate) struct RegistrationCache(Mutex<BTreeMap<PublicKeyBytes, SignedValidatorRegistration>>);

impl RegistrationCache {
    /// Stores a signed builder registration, unless a newer one of the same validator is stored.
    pub(crate) fn insert(&self, registration: SignedValidatorRegistration) {
        let key = registration.message.pubkey;
        let mut held = self.0.lock();
        let newer = held.get(&key).is_none_or(|old| old.message.timestamp <= registration.message.timestamp);
        if newer {
            held.insert(key, registration);
        }
    }

    /// Returns the builder registrations to resend in `slot`, so that each is sent once per epoch. Drops
    /// those that are no longer `wanted`.
    pub(crate) fn due_for_resend(
        &self,
        slot: Slot,
        slots_per_epoch: u64,
        wanted: impl Fn(&ValidatorRegistration) -> bool,
    ) -> Vec<SignedValidatorRegistration> {
        let mut held = self.0.lock();
        held.retain(|_, held| wanted(&held.message));
        let turn = slot.get().checked_rem(slots_per_epoch);
        let due = held.iter().filter(|(key, _)| slot_offset_for(key, slots_per_epoch) == turn);
        due.map(|(_, held)| *held).collect()
    }
}

/// Returns `true` if the builder registration is up to date: its validator is ours and still has the same fee
/// recipient. That holds during a liquidation too, so that it can be resent right after the reactivation.
pub(crate) fn is_current(directory: &RegistrySnapshot, registration: &ValidatorRegistration) -> bool {
    directory
        .own_validator(&registration.pubkey)
        .is_some_and(|own| own.fee_recipient == registration.fee_recipient)
}

/// Maps a validator's public key to a slot offset within the epoch. Keys are effectively random, so this
/// spreads work for many validators evenly over the slots.
pub(super) fn slot_offset_for(key: &PublicKeyBytes, slots_per_epoch: u64) -> Option<u64> {
    let [.., a, b] = key.0;
    u64::from(u16::from_be_bytes([a, b])).checked_rem(slots_per_epoch)
}

#[cfg(test)]
mod tests {
    use super::*;

    use types::{Address, SignatureBytes};

    fn registration(key: u8, timestamp: u64) -> SignedValidatorRegistration {
        let message = ValidatorRegistration {
            fee_recipient: Address::ZERO,
            gas_limit: 1,
            timestamp,
            pubkey: PublicKeyBytes([key; 48]),
        };
        message.sign(SignatureBytes([1; 96]))
    }

    #[test]
    fn the_newest_of_each_validator_is_sent_once_in_an_epoch() {
        let held = RegistrationCache::default();
        held.insert(registration(1, 20));
        held.insert(registration(1, 10));
        held.insert(registration(2, 10));
        let sent = |wanted: fn(&ValidatorRegistration) -> bool| {
            (0..8).flat_map(|slot| held.due_for_resend(Slot(slot), 8, wanted)).collect::<Vec<_>>()
        };
        let all = sent(|_| true);
        assert_eq!(all.len(), 2);
        assert!(all.contains(&registration(1, 20)) && all.contains(&registration(2, 10)));
        assert_eq!(sent(|message| message.pubkey.0[0] == 2), [registration(2, 10)]);
        assert_eq!(sent(|_| true).len(), 1, "what was not wanted is gone");
    }

    #[test]
    fn what_pays_another_than_the_owner_wishes_now_is_not_sent_again() {
        let paying = RegistrySnapshot::with_fee_recipient;
        let key = *paying(Address::ZERO).own.keys().next().unwrap();
        let message = ValidatorRegistration { pubkey: key, ..registration(1, 10).message };
        let held = RegistrationCache::default();
        held.insert(message.sign(SignatureBytes([1; 96])));
        let sent = |directory: &RegistrySnapshot| {
            let wanted = |message: &ValidatorRegistration| is_current(directory, message);
            (0..8).flat_map(|slot| held.due_for_resend(Slot(slot), 8, wanted)).count()
        };
        assert_eq!(sent(&paying(Address::ZERO)), 1);
        let mut liquidated = paying(Address::ZERO);
        let own =
            crate::state::directory::OwnValidator { liquidated: true, ..(*liquidated.own[&key]).clone() };
        liquidated.own.insert(key, own.into());
        sent(&liquidated);
        assert_eq!(sent(&paying(Address::ZERO)), 1, "it outlasts a liquidation");
        assert_eq!(sent(&paying(Address::repeat_byte(9))), 0, "the owner has changed the recipient");
        assert_eq!(sent(&paying(Address::ZERO)), 0, "the old one is gone");
    }
}
