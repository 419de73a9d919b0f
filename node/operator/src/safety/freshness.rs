//! Whether the registry is recent enough to sign by.
//!
//! A validator can move to other operators in any block of the execution chain. An operator that does not hear of it would go on signing
//! for it beside the new ones, and two whole signatures for one duty are evidence for a slashing. So a vote or a block is signed only
//! while its slot begins at most a limit after the last block of the contract that was read. The operators that a validator moves to
//! wait longer than that before their first signature (`vault::floor`): a limit of one epoch keeps the two apart.
//!
//! What counts is the time of blocks and slots, never this machine's clock: a clock that is wrong shifts the slots that are signed for as
//! it shifts the age.

use std::sync::Arc;
use std::time::Duration;

use registry::RegistryStatus;
use tokio::sync::watch;
use types::{PublicKeyBytes, Slot};

use crate::clock::SlotClock;

/// How old the registry is, and how old it may be.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RegistryAge {
    /// Seconds from the last block that was read to the start of the current slot; `None` until the contract was read to its head.
    pub seconds: Option<u64>,
    /// Beyond this no vote and no block is signed.
    pub limit_seconds: u64,
}

impl RegistryAge {
    /// Whether no vote and no block is signed.
    #[must_use]
    pub fn is_too_old(&self) -> bool {
        self.seconds.is_none_or(|seconds| seconds > self.limit_seconds)
    }

    /// What to do about it, where it is too old.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let limit = self.limit_seconds;
        let age = match self.seconds {
            _ if !self.is_too_old() => return None,
            Some(seconds) => {
                format!("the last block that was read of the contract's chain is {seconds} s old")
            }
            None => "the contract is not read to its head".to_owned(),
        };
        Some(format!(
            "{age}, and a validator may have other operators by now: no vote and no block is signed until one of execution.urls has \
             told of a block that is not older than {limit} s (safety.registry_max_age_s)"
        ))
    }
}

/// Tells whether the registry is recent enough for a slot.
#[derive(Clone)]
pub struct Freshness {
    clock: Arc<SlotClock>,
    registry: watch::Receiver<RegistryStatus>,
    limit: Duration,
}

impl Freshness {
    /// Over this registry. The limit is an epoch when none is given.
    #[must_use]
    pub fn new(
        clock: Arc<SlotClock>,
        registry: watch::Receiver<RegistryStatus>,
        limit: Option<Duration>,
    ) -> Self {
        let network = &clock.rules().network;
        let epoch = Duration::from_millis(network.slot_millis().saturating_mul(network.slots_per_epoch()));
        Self { registry, limit: limit.unwrap_or(epoch), clock }
    }

    /// Whether votes and blocks of this slot may be signed.
    #[must_use]
    pub fn covers(&self, slot: Slot) -> bool {
        !self.age_at(slot).is_too_old()
    }

    /// Whether a vote or block of this validator in this slot may be signed.
    #[must_use]
    pub fn covers_validator(&self, slot: Slot, _validator: &PublicKeyBytes) -> bool {
        self.covers(slot)
    }

    /// How old the registry is in the current slot.
    #[must_use]
    pub fn age(&self) -> RegistryAge {
        self.age_at(self.clock.slot())
    }

    fn age_at(&self, slot: Slot) -> RegistryAge {
        let read = self.registry.borrow().block_time;
        // Rounded up, so that a part of a second is not overlooked.
        let start = self.clock.start_of(slot).div_ceil(1_000);
        RegistryAge {
            seconds: read.map(|read| start.saturating_sub(read)),
            limit_seconds: self.limit.as_secs(),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    use types::ChainRules;

    /// A registry that was read up to this time, and the way to change it.
    pub(crate) fn read_until(
        rules: &Arc<ChainRules>,
        block_time: Option<u64>,
    ) -> (watch::Sender<RegistryStatus>, Freshness) {
        let status = RegistryStatus {
            block: None,
            block_time,
            tip: None,
            head_block: None,
            digest: None,
            endpoint: None,
            skipped: 0,
            problem: None,
        };
        let (sender, registry) = watch::channel(status);
        (sender, Freshness::new(Arc::new(SlotClock::new(Arc::clone(rules))), registry, None))
    }

    /// Whatever the slot of a removal that was not read, who signs last signs before the new operators' first epoch.
    #[test]
    fn nothing_is_signed_for_the_epochs_of_a_validators_next_operators() {
        let rules = crate::committee::tests::chain();
        let per_epoch = rules.network.slots_per_epoch();
        let clock = SlotClock::new(Arc::clone(&rules));
        for removed in 10 * per_epoch..11 * per_epoch {
            // The last block that was read is the one before.
            let read = clock.start_of(Slot(removed - 1)) / 1_000;
            let (_registry, freshness) = read_until(&rules, Some(read));
            let signed = (removed..removed + 3 * per_epoch).filter(|slot| freshness.covers(Slot(*slot)));
            let last = signed.max().unwrap();
            assert_eq!(last, removed - 1 + per_epoch, "an epoch is used in full");
            assert!(last / per_epoch < removed / per_epoch + 2, "the new operators begin two epochs later");
        }
    }

    #[test]
    fn nothing_is_signed_before_the_contract_was_read_and_again_once_it_is() {
        let rules = crate::committee::tests::chain();
        let (registry, freshness) = read_until(&rules, None);
        let slot = SlotClock::new(Arc::clone(&rules)).slot();
        assert!(!freshness.covers(slot) && freshness.age().is_too_old());
        registry.send_modify(|status| status.block_time = Some(crate::clock::unix_millis() / 1_000));
        assert!(freshness.covers(slot) && !freshness.age().is_too_old());
    }

    #[test]
    fn the_limit_can_be_set() {
        let rules = crate::committee::tests::chain();
        let (_registry, freshness) = read_until(&rules, Some(crate::clock::unix_millis() / 1_000 - 300));
        assert!(freshness.age().is_too_old(), "an epoch of the minimal preset has 24 s");
        let longer = Freshness { limit: Duration::from_secs(400), ..freshness };
        assert!(!longer.age().is_too_old());
    }
}
