//! Aggregator selection: whether a validator's selection proof makes it an aggregator (consensus-specs
//! `specs/phase0/validator.md`, `specs/altair/validator.md`).

use std::fmt;

use sha2::{Digest, Sha256};
use types::{CommitteeIndex, PresetName, SignatureBytes, ValidatorDuty};

/// The beacon committee or sync subcommittee for which a validator may be selected as aggregator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SelectionScope {
    /// The validator would aggregate the attestations of this beacon committee.
    Committee(CommitteeIndex),
    /// The validator would aggregate the sync committee messages of this subcommittee.
    Subcommittee(u64),
}

/// A candidate for the role of aggregator. Holds the inputs of the spec's `is_aggregator` test: the selection
/// proof, the committee or subcommittee, and the modulo.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AggregatorCandidate {
    /// The beacon committee or sync subcommittee to aggregate for.
    pub subject: SelectionScope,
    /// The selection proof: the validator's signature over the slot, or over the slot and subcommittee.
    pub proof: SignatureBytes,
    /// On average, one in `modulo` validators is selected.
    pub modulo: u64,
}

/// Decides whether a selection proof makes its validator an aggregator. Tests substitute their own rule.
pub trait AggregatorSelector: Send + Sync {
    /// Returns `true` if the candidate's selection proof makes it an aggregator.
    fn selects(&self, candidate: &AggregatorCandidate) -> bool;
}

impl fmt::Debug for dyn AggregatorSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Selection")
    }
}

/// The beacon chain's `is_aggregator` rule: the first eight bytes of the selection proof's SHA-256, read as a
/// little-endian integer, are divisible by the modulo.
#[derive(Debug, Clone, Copy)]
pub struct SpecAggregatorSelector;

impl AggregatorSelector for SpecAggregatorSelector {
    /// Returns `true` if the selection proof passes the beacon chain's `is_aggregator` test.
    fn selects(&self, candidate: &AggregatorCandidate) -> bool {
        let digest: [u8; 32] = Sha256::digest(candidate.proof).into();
        let [a, b, c, d, e, f, g, h, ..] = digest;
        u64::from_le_bytes([a, b, c, d, e, f, g, h]).checked_rem(candidate.modulo) == Some(0)
    }
}

/// Returns the modulo of the spec's `is_aggregator` test for the duty's beacon committee. About one in that
/// many attesters is selected as aggregator.
pub(super) fn aggregator_modulo(duty: &ValidatorDuty) -> u64 {
    duty.committee_length.checked_div(PresetName::TARGET_AGGREGATORS_PER_COMMITTEE).unwrap_or(1).max(1)
}

/// Returns the modulo of the spec's `is_sync_committee_aggregator` test. About one in that many sync
/// subcommittee members is selected as aggregator.
pub(super) fn sync_aggregator_modulo(preset: PresetName) -> u64 {
    let size = preset.sync_subcommittee_size();
    size.checked_div(PresetName::TARGET_AGGREGATORS_PER_SYNC_SUBCOMMITTEE).unwrap_or(1).max(1)
}

/// Converts a position in the sync committee to the index of the subcommittee that contains it.
pub(super) fn subcommittee_index(preset: PresetName, position: u64) -> u64 {
    position.checked_div(preset.sync_subcommittee_size()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_in_so_many() {
        assert_eq!(sync_aggregator_modulo(PresetName::Mainnet), 8);
        assert_eq!(sync_aggregator_modulo(PresetName::Minimal), 1);
        let claim = |n, modulo| AggregatorCandidate {
            subject: SelectionScope::Subcommittee(0),
            proof: SignatureBytes([n; 96]),
            modulo,
        };
        let selected =
            |modulo| (0..200).filter(|n| SpecAggregatorSelector.selects(&claim(*n, modulo))).count();
        assert_eq!(selected(1), 200);
        assert!((10..50).contains(&selected(8)));
        // SHA-256 of 96 zero bytes begins 2ea9ab9198d1638007400cd2.
        assert!(SpecAggregatorSelector.selects(&claim(0, 0x8063_d198_91ab_a92e)));
        assert!(!SpecAggregatorSelector.selects(&claim(0, 0)));
    }

    #[test]
    fn positions_fall_into_four_subcommittees() {
        let of = |position| subcommittee_index(PresetName::Mainnet, position);
        assert_eq!([of(0), of(127), of(128), of(511)], [0, 0, 1, 3]);
        assert_eq!(subcommittee_index(PresetName::Minimal, 31), 3);
    }
}
