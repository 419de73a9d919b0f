//! The rules of EIP-3076, "minimal" strategy, as predicates over plain data.
//!
//! Both QBFT value checks and signing use these functions. A value check only evaluates the rules, while
//! signing also records the message.

use types::{Epoch, Slot};

use crate::history::Watermarks;

/// The result of a passed slashing check: the attestation or block is either new, or identical to one signed
/// before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Safe {
    /// The message is new, and the share's watermarks allow it.
    New,
    /// The same message is recorded already, so signing it again yields the same signature.
    SameData,
}

/// The EIP-3076 rule that signing an attestation or block would violate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RuleViolation {
    /// The attestation's source epoch is after its target epoch.
    #[error("source epoch {source_epoch} is after target epoch {target}")]
    SourceAfterTarget {
        /// The attestation's source epoch.
        source_epoch: Epoch,
        /// The attestation's target epoch.
        target: Epoch,
    },
    /// The attestation's source epoch is below the source watermark, so it could surround an earlier one.
    #[error("source epoch {source_epoch} is below the highest signed source {highest}")]
    SourceBelow {
        /// The attestation's source epoch.
        source_epoch: Epoch,
        /// The share's watermark.
        highest: Epoch,
    },
    /// The attestation's target epoch is not above the target watermark, so it could be a double vote, or be
    /// surrounded by an earlier one.
    #[error("target epoch {target} is not above the highest signed target {highest}")]
    TargetNotAbove {
        /// The attestation's target epoch.
        target: Epoch,
        /// The share's watermark.
        highest: Epoch,
    },
    /// The block's slot is not above the slot watermark, so it could be a double proposal.
    #[error("slot {slot} is not above the highest signed slot {highest}")]
    SlotNotAbove {
        /// The block's slot.
        slot: Slot,
        /// The share's watermark.
        highest: Slot,
    },
}

/// Runs the EIP-3076 slashing check of an attestation against a key share's watermarks. `is_recorded` is
/// `true` if the database already holds an attestation with the same signing root.
///
/// # Errors
/// The rule that the attestation violates.
pub fn check_attestation(
    watermarks: &Watermarks,
    source: Epoch,
    target: Epoch,
    is_recorded: bool,
) -> Result<Safe, RuleViolation> {
    if source > target {
        return Err(RuleViolation::SourceAfterTarget { source_epoch: source, target });
    }
    if is_recorded {
        return Ok(Safe::SameData);
    }
    if source < watermarks.source {
        return Err(RuleViolation::SourceBelow { source_epoch: source, highest: watermarks.source });
    }
    if target <= watermarks.target {
        return Err(RuleViolation::TargetNotAbove { target, highest: watermarks.target });
    }
    Ok(Safe::New)
}

/// Runs the EIP-3076 slashing check of a block against a key share's watermarks. `is_recorded` is `true` if
/// the database already holds a block with the same signing root.
///
/// # Errors
/// The rule that the block violates. A new block for slot 0 is always refused.
pub fn check_block(watermarks: &Watermarks, slot: Slot, is_recorded: bool) -> Result<Safe, RuleViolation> {
    if is_recorded {
        return Ok(Safe::SameData);
    }
    if slot <= watermarks.slot {
        return Err(RuleViolation::SlotNotAbove { slot, highest: watermarks.slot });
    }
    Ok(Safe::New)
}

/// The source and target epoch of an attestation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteEpochs {
    source: Epoch,
    target: Epoch,
}

impl VoteEpochs {
    /// The epochs of an attestation from `source` to `target`.
    #[must_use]
    pub const fn new(source: Epoch, target: Epoch) -> Self {
        Self { source, target }
    }

    fn surrounds(self, inner: Self) -> bool {
        self.source < inner.source && inner.target < self.target
    }
}

/// Returns `true` if two different attestations are a double vote or a surround vote
/// (`is_slashable_attestation_data` in consensus-specs).
#[must_use]
pub fn is_slashable_pair(one: VoteEpochs, other: VoteEpochs) -> bool {
    one.target == other.target || one.surrounds(other) || other.surrounds(one)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watermarks(source: u64, target: u64) -> Watermarks {
        Watermarks { source: Epoch(source), target: Epoch(target), slot: Slot(100) }
    }

    #[test]
    fn an_attestation_needs_its_source_at_and_its_target_above_the_watermarks() {
        let judge =
            |source, target| check_attestation(&watermarks(5, 10), Epoch(source), Epoch(target), false);
        assert_eq!(judge(5, 11), Ok(Safe::New));
        assert_eq!(
            judge(4, 11),
            Err(RuleViolation::SourceBelow { source_epoch: Epoch(4), highest: Epoch(5) })
        );
        assert_eq!(
            judge(5, 10),
            Err(RuleViolation::TargetNotAbove { target: Epoch(10), highest: Epoch(10) })
        );
        assert_eq!(
            judge(12, 11),
            Err(RuleViolation::SourceAfterTarget { source_epoch: Epoch(12), target: Epoch(11) })
        );
    }

    #[test]
    fn the_same_attestation_may_be_signed_again_whatever_the_watermarks() {
        assert_eq!(check_attestation(&watermarks(5, 10), Epoch(3), Epoch(4), true), Ok(Safe::SameData));
    }

    #[test]
    fn a_block_needs_a_slot_above_the_watermark() {
        assert_eq!(check_block(&watermarks(0, 0), Slot(101), false), Ok(Safe::New));
        assert_eq!(
            check_block(&watermarks(0, 0), Slot(100), false),
            Err(RuleViolation::SlotNotAbove { slot: Slot(100), highest: Slot(100) })
        );
        assert_eq!(check_block(&watermarks(0, 0), Slot(100), true), Ok(Safe::SameData));
        assert!(check_block(&Watermarks::default(), Slot(0), false).is_err());
    }

    #[test]
    fn double_and_surround_votes_are_slashable_in_either_order() {
        let vote = |source, target| VoteEpochs::new(Epoch(source), Epoch(target));
        for (other, is_slashable) in [
            (vote(3, 6), true),
            (vote(3, 5), true),
            (vote(2, 5), false),
            (vote(3, 7), false),
            (vote(6, 7), false),
        ] {
            assert_eq!(is_slashable_pair(vote(2, 6), other), is_slashable, "{other:?}");
            assert_eq!(is_slashable_pair(other, vote(2, 6)), is_slashable, "{other:?}");
        }
    }

    /// For any requests in any order, the granted attestations contain no slashable pair.
    #[test]
    fn granted_attestations_are_never_slashable() {
        let votes: Vec<_> = (0..4)
            .flat_map(|source| (0..4).map(move |target| VoteEpochs::new(Epoch(source), Epoch(target))))
            .collect();
        let mut granted_pairs = 0;
        for number in 0..votes.len().pow(4) {
            // The digits of the number in base 16 are four votes.
            let asked = (0..4).map(|place| votes[number >> (4 * place) & 15]);
            let mut watermarks = Watermarks::default();
            let mut granted: Vec<VoteEpochs> = Vec::new();
            for vote in asked {
                if check_attestation(&watermarks, vote.source, vote.target, granted.contains(&vote))
                    == Ok(Safe::New)
                {
                    assert!(
                        !granted.iter().any(|earlier| is_slashable_pair(*earlier, vote)),
                        "{granted:?} {vote:?}"
                    );
                    granted_pairs += granted.len();
                    granted.push(vote);
                    watermarks.source = watermarks.source.max(vote.source);
                    watermarks.target = watermarks.target.max(vote.target);
                }
            }
        }
        assert!(granted_pairs > 1000);
    }
}
