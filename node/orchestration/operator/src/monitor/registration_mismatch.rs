//! Finds out which operators sign different builder registrations or proposer preferences than we do, and
//! which field differs.
//!
//! A registration contains a validator's fee recipient and preferred gas limit. It needs a quorum of
//! signatures over the same message, so operators with a different registry state or configuration silently
//! leave the validator without one. A peer's message shows only the signing root, but there are few likely
//! differences: another common gas limit, the owner's address or an earlier fee recipient, or another epoch's
//! timestamp. The search tries these, fewest changes first, and then other round gas limits, until the root
//! matches.
//!
//! **Bound**: [`MAX_DISAGREEMENTS`] entries, one per operator and kind of difference; beyond that the oldest
//! is dropped. The search hashes a few hundred messages, once for each operator of a duty.

use std::collections::BTreeMap;
use std::fmt;

use parking_lot::Mutex;
use types::beacon::ValidatorRegistration;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::signing::signing_root;
use types::{Address, BeaconDomain, OperatorId, PublicKeyBytes, Root, Slot, TreeHash};

/// Gas limits that are or were common in builder registrations.
pub(crate) const GAS_LIMITS: [u64; 7] =
    [30_000_000, 36_000_000, 45_000_000, 60_000_000, 100_000_000, 150_000_000, 200_000_000];
/// Fallback guesses for the gas limit that another operator signed, as (step, count): the multiples of
/// 500,000 up to 200 million. They are tried if no common gas limit reproduces its signing root.
const ROUND_GAS_LIMITS: (u64, u64) = (500_000, 400);
/// When searching for the timestamp of another operator's builder registration, this many epochs before and
/// after our own timestamp are tried.
const TIMESTAMP_EPOCHS: u64 = 3;
/// Maximum number of registration mismatches that are kept.
const MAX_DISAGREEMENTS: usize = 256;

/// The fields in which another operator's builder registration or proposer preferences differ from ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FieldDiff {
    /// The other operator's gas limit, if it differs.
    pub gas_limit: Option<u64>,
    /// The other operator's fee recipient, if it differs.
    pub fee_recipient: Option<Address>,
    /// The other operator's timestamp in Unix seconds, if it differs.
    pub timestamp: Option<u64>,
}

impl FieldDiff {
    /// The result when none of the tried values reproduces the other operator's signing root.
    const UNKNOWN: Self = Self { gas_limit: None, fee_recipient: None, timestamp: None };

    /// Returns the number of fields that differ.
    fn changed_field_count(&self) -> usize {
        let changed = [self.gas_limit.is_some(), self.fee_recipient.is_some(), self.timestamp.is_some()];
        changed.into_iter().filter(|changed| *changed).count()
    }

    /// Returns the name of the differing field (such as `gas_limit`), or `several` or `unknown`, for use as a
    /// metric label.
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

impl fmt::Display for FieldDiff {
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

/// Finds the fields in which another operator's builder registration or proposer preferences differ from
/// ours, by hashing likely alternatives.
#[derive(Debug, Clone)]
pub(crate) struct FieldDiffSearch {
    /// The fee recipients to try: earlier ones of the owner, the owner's address, and the zero address.
    pub recipients: Vec<Address>,
    /// The length of an epoch in seconds.
    pub epoch_seconds: u64,
    /// The signature domain of the builder registration or proposer preferences.
    pub domain: BeaconDomain,
}

impl FieldDiffSearch {
    /// Returns how the builder registration with the signing root `theirs` differs from ours.
    pub(crate) fn registration_diff(&self, ours: &ValidatorRegistration, theirs: Root) -> FieldDiff {
        let times: Vec<_> =
            candidate_values(self.nearby_timestamps(ours.timestamp), ours.timestamp).collect();
        self.brute_force_diff((ours.gas_limit, ours.fee_recipient), &times, |difference| {
            self.signing_root(&apply_diff(ours, difference)) == theirs
        })
    }

    /// Returns how the proposer preferences with the signing root `theirs` differ from ours. A different
    /// dependent root is reported as an unknown difference.
    pub(crate) fn preferences_diff(&self, ours: &ProposerPreferences, theirs: Root) -> FieldDiff {
        self.brute_force_diff((ours.target_gas_limit, ours.fee_recipient), &[None], |difference| {
            let other = ProposerPreferences {
                target_gas_limit: difference.gas_limit.unwrap_or(ours.target_gas_limit),
                fee_recipient: difference.fee_recipient.unwrap_or(ours.fee_recipient),
                ..*ours
            };
            signing_root(other.tree_hash_root(), self.domain) == theirs
        })
    }

    /// Guesses the values that another operator signed: returns the first combination of gas limit, fee
    /// recipient and timestamp that `is_match` accepts. Those closest to `ours` are tried first.
    fn brute_force_diff(
        &self,
        ours: (u64, Address),
        times: &[Option<u64>],
        is_match: impl Fn(&FieldDiff) -> bool,
    ) -> FieldDiff {
        let mut all: Vec<FieldDiff> = Vec::new();
        for gas_limit in candidate_values(GAS_LIMITS, ours.0) {
            for fee_recipient in candidate_values(self.recipients.iter().copied(), ours.1) {
                all.extend(times.iter().map(|&timestamp| FieldDiff { gas_limit, fee_recipient, timestamp }));
            }
        }
        all.sort_by_key(FieldDiff::changed_field_count);
        let round = (1..=ROUND_GAS_LIMITS.1)
            .map(|steps| FieldDiff { gas_limit: Some(steps * ROUND_GAS_LIMITS.0), ..FieldDiff::UNKNOWN });
        all.into_iter().chain(round).find(is_match).unwrap_or(FieldDiff::UNKNOWN)
    }

    /// Returns the signing root of a builder registration.
    fn signing_root(&self, registration: &ValidatorRegistration) -> Root {
        signing_root(registration.tree_hash_root(), self.domain)
    }

    /// Returns the timestamps up to [`TIMESTAMP_EPOCHS`] whole epochs before and after our builder
    /// registration's timestamp, `ours`.
    fn nearby_timestamps(&self, ours: u64) -> impl Iterator<Item = u64> {
        let seconds = self.epoch_seconds;
        (1..=TIMESTAMP_EPOCHS).flat_map(move |epochs| {
            let apart = epochs.saturating_mul(seconds);
            [ours.saturating_sub(apart), ours.saturating_add(apart)]
        })
    }
}

/// Returns the alternative values to try for one field of a builder registration: first `None` (the same as
/// ours), then each of `values` that differs from `ours`.
fn candidate_values<T: PartialEq + Copy>(
    values: impl IntoIterator<Item = T>,
    ours: T,
) -> impl Iterator<Item = Option<T>> {
    std::iter::once(None).chain(values.into_iter().filter(move |value| *value != ours).map(Some))
}

/// Returns our builder registration with the fields of `difference` replaced.
fn apply_diff(ours: &ValidatorRegistration, difference: &FieldDiff) -> ValidatorRegistration {
    ValidatorRegistration {
        fee_recipient: difference.fee_recipient.unwrap_or(ours.fee_recipient),
        gas_limit: difference.gas_limit.unwrap_or(ours.gas_limit),
        timestamp: difference.timestamp.unwrap_or(ours.timestamp),
        pubkey: ours.pubkey,
    }
}

/// A record of an operator that signed different builder registrations or proposer preferences than this
/// node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RegistrationMismatch {
    /// The operator.
    pub operator: OperatorId,
    /// The fields in which the other operator's latest mismatching message differed from ours.
    pub difference: FieldDiff,
    /// The validator for which the other operator most recently signed different values than we did.
    pub validator: PublicKeyBytes,
    /// The slot in which the other operator most recently signed different values than we did.
    pub slot: Slot,
    /// How many times the other operator signed values with this kind of difference from ours.
    pub count: u64,
}

/// The mismatches of builder registrations and proposer preferences since this node started.
#[derive(Debug, Default)]
pub(crate) struct RegistrationMismatches(Mutex<BTreeMap<(OperatorId, &'static str), RegistrationMismatch>>);

impl RegistrationMismatches {
    /// Records that `operator` signed a different builder registration or proposer preferences than we did.
    /// For each kind of difference, a count and the latest details are kept.
    pub(crate) fn record(
        &self,
        operator: OperatorId,
        slot: Slot,
        validator: PublicKeyBytes,
        difference: FieldDiff,
    ) {
        let mut held = self.0.lock();
        let key = (operator, difference.name());
        let count = held.get(&key).map_or(0, |known| known.count).saturating_add(1);
        held.insert(key, RegistrationMismatch { operator, difference, validator, slot, count });
        if held.len() > MAX_DISAGREEMENTS
            && let Some(oldest) = held.iter().min_by_key(|(_, known)| known.slot).map(|(key, _)| *key)
        {
            held.remove(&oldest);
        }
    }

    /// Returns all recorded mismatches of builder registrations and proposer preferences, sorted by operator.
    pub(crate) fn all(&self) -> Vec<RegistrationMismatch> {
        self.0.lock().values().copied().collect()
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

    fn new_search() -> FieldDiffSearch {
        FieldDiffSearch {
            recipients: vec![Address::repeat_byte(1), Address::repeat_byte(2), Address::ZERO],
            epoch_seconds: 384,
            domain: compute_domain(BeaconDomainType::ApplicationBuilder, ForkVersion::default(), Root::ZERO),
        }
    }

    fn found(change: impl Fn(&mut ValidatorRegistration)) -> FieldDiff {
        let mut theirs = ours();
        change(&mut theirs);
        new_search().registration_diff(&ours(), new_search().signing_root(&theirs))
    }

    #[test]
    fn one_change_is_found_and_named() {
        let difference = found(|theirs| theirs.gas_limit = 30_000_000);
        assert_eq!(difference, FieldDiff { gas_limit: Some(30_000_000), ..FieldDiff::UNKNOWN });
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
        assert_eq!((difference.changed_field_count(), difference.name()), (2, "several"));
        assert!(difference.to_string().contains(" and gas limit 60000000"), "{difference}");
        let difference = found(|theirs| theirs.gas_limit = 31_415_926);
        assert_eq!((difference, difference.name()), (FieldDiff::UNKNOWN, "unknown"));
        assert_eq!(difference.to_string(), "something else");
    }

    #[test]
    fn disagreements_are_counted_by_operator_and_kind() {
        let held = RegistrationMismatches::default();
        let gas = |gas_limit| FieldDiff { gas_limit: Some(gas_limit), ..FieldDiff::UNKNOWN };
        let key = PublicKeyBytes([7; 48]);
        held.record(OperatorId(3), Slot(10), key, gas(1));
        held.record(OperatorId(3), Slot(20), key, gas(2));
        held.record(OperatorId(3), Slot(20), key, FieldDiff::UNKNOWN);
        held.record(OperatorId(2), Slot(20), key, gas(1));
        let all: Vec<_> =
            held.all().iter().map(|one| (one.operator.get(), one.slot.get(), one.count)).collect();
        assert_eq!(all, [(2, 20, 1), (3, 20, 2), (3, 20, 1)]);
        assert_eq!(held.all()[1].difference, gas(2), "the last one is shown");
    }

    #[test]
    fn the_oldest_leaves_at_the_bound() {
        let held = RegistrationMismatches::default();
        for number in 0..(MAX_DISAGREEMENTS as u64 + 5) {
            held.record(
                OperatorId(number),
                Slot(1_000 - number),
                PublicKeyBytes([7; 48]),
                FieldDiff::UNKNOWN,
            );
        }
        assert_eq!(held.all().len(), MAX_DISAGREEMENTS);
        assert!(held.all().iter().all(|one| one.slot > Slot(1_000 - MAX_DISAGREEMENTS as u64)));
    }
}
