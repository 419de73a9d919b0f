//! Operators that sign other builder registrations or proposer preferences than we do: who, and what differs.
//!
//! A registration says where a validator's fees go and which gas limit it wishes. It needs a quorum over one and the same message, so
//! operators that read the contract differently, or are configured differently, leave the validator without one, and nobody is told why.
//! All that a peer shows is the root it signed. What a peer may have put in the place of ours is little, though: another of the usual
//! gas limits, the owner's address instead of the recipient (or the other way round), another epoch's time. Each is tried, one change
//! first and two then, and at last other round gas limits, until the root is met.
//!
//! **Bound**: [`KEPT`] entries of an operator and what differs; with more of them the oldest leaves. The search tries some hundred
//! messages, once for each operator of a duty.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use types::beacon::ValidatorRegistration;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::signing::signing_root;
use types::{Address, BeaconDomain, OperatorId, PublicKeyBytes, Root, Slot, TreeHash};

/// Gas limits that nodes register with, or have registered with.
pub(crate) const GAS_LIMITS: [u64; 7] =
    [30_000_000, 36_000_000, 45_000_000, 60_000_000, 100_000_000, 150_000_000, 200_000_000];
/// Where nothing else differs, the multiples of half a million up to 200 million are tried too.
const ROUND: (u64, u64) = (500_000, 400);
/// Epochs before and after ours whose time is tried.
const EPOCHS: u64 = 3;
/// Entries that are held.
const KEPT: usize = 256;

/// What differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Difference {
    /// Their gas limit, where it is another one.
    pub gas_limit: Option<u64>,
    /// Their fee recipient.
    pub fee_recipient: Option<Address>,
    /// Their time, in seconds since 1970.
    pub timestamp: Option<u64>,
}

impl Difference {
    /// Something that nobody thought of.
    const UNKNOWN: Self = Self { gas_limit: None, fee_recipient: None, timestamp: None };

    fn parts(&self) -> usize {
        let changed = [self.gas_limit.is_some(), self.fee_recipient.is_some(), self.timestamp.is_some()];
        changed.into_iter().filter(|changed| *changed).count()
    }

    /// A word for metrics.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match (self.fee_recipient.is_some(), self.gas_limit.is_some(), self.timestamp.is_some()) {
            (false, false, false) => "unknown",
            (true, false, false) => "fee_recipient",
            (false, true, false) => "gas_limit",
            (false, false, true) => "timestamp",
            (true, true, _) | (true, _, true) | (_, true, true) => "several",
        }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            self.fee_recipient.map(|theirs| format!("fee recipient {theirs}")),
            self.gas_limit.map(|theirs| format!("gas limit {theirs}")),
            self.timestamp.map(|theirs| format!("timestamp {theirs}")),
        ];
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        if parts.is_empty() { f.write_str("something else") } else { f.write_str(&parts.join(" and ")) }
    }
}

/// What a registration could have said instead.
#[derive(Debug, Clone)]
pub(crate) struct MismatchSearch {
    /// Addresses that fees could go to: the owner's, and recipients of before.
    pub recipients: Vec<Address>,
    /// How long an epoch is, in seconds.
    pub epoch_seconds: u64,
    /// The domain of what is signed.
    pub domain: BeaconDomain,
}

impl MismatchSearch {
    /// What differs between our registration and the one with the signing root `theirs`.
    pub(crate) fn difference(&self, ours: &ValidatorRegistration, theirs: Root) -> Difference {
        let times: Vec<_> = alternatives(self.times(ours.timestamp), ours.timestamp).collect();
        self.search((ours.gas_limit, ours.fee_recipient), &times, |difference| {
            self.root(&instead(ours, difference)) == theirs
        })
    }

    /// The same for preferences. Those that depend on another block differ in something unknown.
    pub(crate) fn difference_of_preferences(&self, ours: &ProposerPreferences, theirs: Root) -> Difference {
        self.search((ours.target_gas_limit, ours.fee_recipient), &[None], |difference| {
            let other = ProposerPreferences {
                target_gas_limit: difference.gas_limit.unwrap_or(ours.target_gas_limit),
                fee_recipient: difference.fee_recipient.unwrap_or(ours.fee_recipient),
                ..*ours
            };
            signing_root(other.tree_hash_root(), self.domain) == theirs
        })
    }

    fn search(
        &self,
        ours: (u64, Address),
        times: &[Option<u64>],
        meets: impl Fn(&Difference) -> bool,
    ) -> Difference {
        let mut all: Vec<Difference> = Vec::new();
        for gas_limit in alternatives(GAS_LIMITS, ours.0) {
            for fee_recipient in alternatives(self.recipients.iter().copied(), ours.1) {
                all.extend(times.iter().map(|&timestamp| Difference { gas_limit, fee_recipient, timestamp }));
            }
        }
        all.sort_by_key(Difference::parts);
        let round =
            (1..=ROUND.1).map(|steps| Difference { gas_limit: Some(steps * ROUND.0), ..Difference::UNKNOWN });
        all.into_iter().chain(round).find(meets).unwrap_or(Difference::UNKNOWN)
    }

    fn root(&self, registration: &ValidatorRegistration) -> Root {
        signing_root(registration.tree_hash_root(), self.domain)
    }

    fn times(&self, ours: u64) -> impl Iterator<Item = u64> {
        let seconds = self.epoch_seconds;
        (1..=EPOCHS).flat_map(move |epochs| {
            let apart = epochs.saturating_mul(seconds);
            [ours.saturating_sub(apart), ours.saturating_add(apart)]
        })
    }
}

/// Nothing else, and then each value that is not ours.
fn alternatives<T: PartialEq + Copy>(
    values: impl IntoIterator<Item = T>,
    ours: T,
) -> impl Iterator<Item = Option<T>> {
    std::iter::once(None).chain(values.into_iter().filter(move |value| *value != ours).map(Some))
}

fn instead(ours: &ValidatorRegistration, difference: &Difference) -> ValidatorRegistration {
    ValidatorRegistration {
        fee_recipient: difference.fee_recipient.unwrap_or(ours.fee_recipient),
        gas_limit: difference.gas_limit.unwrap_or(ours.gas_limit),
        timestamp: difference.timestamp.unwrap_or(ours.timestamp),
        pubkey: ours.pubkey,
    }
}

/// An operator's registrations differ from ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Disagreement {
    /// Who.
    pub operator: OperatorId,
    /// In what, the last time.
    pub difference: Difference,
    /// For which validator, the last time.
    pub validator: PublicKeyBytes,
    /// In which slot, the last time.
    pub slot: Slot,
    /// How often.
    pub count: u64,
}

/// The disagreements of this run of the node.
#[derive(Debug, Default)]
pub(crate) struct Disagreements(Mutex<BTreeMap<(OperatorId, &'static str), Disagreement>>);

impl Disagreements {
    /// Counts one.
    pub(crate) fn note(
        &self,
        operator: OperatorId,
        slot: Slot,
        validator: PublicKeyBytes,
        difference: Difference,
    ) {
        let mut held = self.lock();
        let key = (operator, difference.name());
        let count = held.get(&key).map_or(0, |known| known.count).saturating_add(1);
        held.insert(key, Disagreement { operator, difference, validator, slot, count });
        if held.len() > KEPT
            && let Some(oldest) = held.iter().min_by_key(|(_, known)| known.slot).map(|(key, _)| *key)
        {
            held.remove(&oldest);
        }
    }

    /// All that are held, by operator.
    pub(crate) fn all(&self) -> Vec<Disagreement> {
        self.lock().values().copied().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(OperatorId, &'static str), Disagreement>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::signing::compute_domain;
    use types::{BeaconDomainType, ForkVersion};

    fn ours() -> ValidatorRegistration {
        ValidatorRegistration {
            fee_recipient: Address::repeat_byte(1),
            gas_limit: 36_000_000,
            timestamp: 1_700_000_000,
            pubkey: PublicKeyBytes([7; 48]),
        }
    }

    fn guess() -> MismatchSearch {
        MismatchSearch {
            recipients: vec![Address::repeat_byte(1), Address::repeat_byte(2), Address::ZERO],
            epoch_seconds: 384,
            domain: compute_domain(BeaconDomainType::ApplicationBuilder, ForkVersion::default(), Root::ZERO),
        }
    }

    fn found(change: impl Fn(&mut ValidatorRegistration)) -> Difference {
        let mut theirs = ours();
        change(&mut theirs);
        guess().difference(&ours(), guess().root(&theirs))
    }

    #[test]
    fn one_change_is_found_and_named() {
        let difference = found(|theirs| theirs.gas_limit = 30_000_000);
        assert_eq!(difference, Difference { gas_limit: Some(30_000_000), ..Difference::UNKNOWN });
        assert_eq!((difference.name(), difference.to_string().as_str()), ("gas_limit", "gas limit 30000000"));
        assert_eq!(found(|theirs| theirs.gas_limit = 42_500_000).gas_limit, Some(42_500_000));
        let difference = found(|theirs| theirs.fee_recipient = Address::repeat_byte(2));
        assert_eq!(difference.fee_recipient, Some(Address::repeat_byte(2)));
        assert!(difference.to_string().contains("0x0202"), "{difference}");
        for timestamp in [1_700_000_000 - 384, 1_700_000_000 + 3 * 384] {
            let difference = found(|theirs| theirs.timestamp = timestamp);
            assert_eq!((difference.timestamp, difference.name()), (Some(timestamp), "timestamp"));
        }
    }

    #[test]
    fn two_changes_are_found_too_and_anything_else_is_unknown() {
        let difference = found(|theirs| {
            theirs.gas_limit = 60_000_000;
            theirs.fee_recipient = Address::ZERO;
        });
        assert_eq!((difference.parts(), difference.name()), (2, "several"));
        assert!(difference.to_string().contains(" and gas limit 60000000"), "{difference}");
        let difference = found(|theirs| theirs.gas_limit = 31_415_926);
        assert_eq!((difference, difference.name()), (Difference::UNKNOWN, "unknown"));
        assert_eq!(difference.to_string(), "something else");
    }

    #[test]
    fn disagreements_are_counted_by_operator_and_kind() {
        let held = Disagreements::default();
        let gas = |gas_limit| Difference { gas_limit: Some(gas_limit), ..Difference::UNKNOWN };
        let key = PublicKeyBytes([7; 48]);
        held.note(OperatorId(3), Slot(10), key, gas(1));
        held.note(OperatorId(3), Slot(20), key, gas(2));
        held.note(OperatorId(3), Slot(20), key, Difference::UNKNOWN);
        held.note(OperatorId(2), Slot(20), key, gas(1));
        let all: Vec<_> =
            held.all().iter().map(|one| (one.operator.get(), one.slot.get(), one.count)).collect();
        assert_eq!(all, [(2, 20, 1), (3, 20, 2), (3, 20, 1)]);
        assert_eq!(held.all()[1].difference, gas(2), "the last one is shown");
    }

    #[test]
    fn the_oldest_leaves_at_the_bound() {
        let held = Disagreements::default();
        for number in 0..(KEPT as u64 + 5) {
            held.note(OperatorId(number), Slot(1_000 - number), PublicKeyBytes([7; 48]), Difference::UNKNOWN);
        }
        assert_eq!(held.all().len(), KEPT);
        assert!(held.all().iter().all(|one| one.slot > Slot(1_000 - KEPT as u64)));
    }
}
