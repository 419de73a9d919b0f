//! Collects the partial signatures of one duty until a quorum has signed the same root for the same
//! validator.
//!
//! Partial signatures are not verified on arrival. When a validator and signing root reach a quorum, the
//! signatures are recombined and only the result is verified, which costs one verification instead of one per
//! operator. If that fails, the invalid partial signatures are identified and dropped with
//! [`PartialsCollector::remove`], and later ones can complete the quorum again.
//!
//! Source: ssv-spec `ssv/partial_sig_container.go`, `ssv/runner.go` (`basePartialSigMsgProcessing`).
//!
//! **Bound**: at most `per_signer` signatures ([`PartialsCollector::with_limits`]) are stored per operator;
//! more are refused with [`InsertOutcome::Full`]. An honest operator sends one bundle per stage, which fits
//! this limit.

use std::collections::{BTreeMap, BTreeSet};

use types::{OperatorId, Root, SignatureBytes, ValidatorIndex};

/// Identifies a validator's signature, and the partial signatures that it is recombined from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SignatureId {
    /// The validator that signs.
    pub validator: ValidatorIndex,
    /// The signing root: the hash of the signed message's hash tree root and its signing domain.
    pub root: Root,
}

/// The result of [`PartialsCollector::insert`]: whether the partial signature was stored, and whether it
/// completed a quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InsertOutcome {
    /// The partial signature was stored, and the caller need not recombine: either the quorum is still
    /// incomplete, or it was complete before this signature.
    Held,
    /// The partial signature was stored, and the caller should now recombine. Either this partial signature
    /// completes the quorum, or it is the first to arrive since a failed recombination
    /// ([`PartialsCollector::require_another_partial`]).
    NewlyQuorate,
    /// This exact partial signature from this operator is already stored.
    Same,
    /// A different partial signature from this operator is already stored for this validator and signing
    /// root. The caller must verify both to find out which one to keep.
    Conflict,
    /// The partial signature was not stored, because this operator has reached the collector's `per_signer`
    /// limit of stored signatures.
    Full,
}

/// Stores partial signatures by validator, signing root and operator.
#[derive(Debug, Clone)]
pub struct PartialsCollector {
    quorum: usize,
    per_signer: usize,
    held: BTreeMap<SignatureId, BTreeMap<OperatorId, SignatureBytes>>,
    counts: BTreeMap<OperatorId, usize>,
    /// Signatures whose recombination failed with no partial signature identified as invalid. Each is
    /// recombined again when its next partial signature arrives.
    awaiting_more: BTreeSet<SignatureId>,
}

impl PartialsCollector {
    /// Creates an empty collector. `quorum` is the number of partial signatures needed for recombination, and
    /// `per_signer` the maximum number stored per operator.
    #[must_use]
    pub const fn with_limits(quorum: usize, per_signer: usize) -> Self {
        Self {
            quorum,
            per_signer,
            held: BTreeMap::new(),
            counts: BTreeMap::new(),
            awaiting_more: BTreeSet::new(),
        }
    }

    /// Stores one operator's partial signature. An earlier one from that operator for the same `id` is never
    /// overwritten.
    pub fn insert(
        &mut self,
        signer: OperatorId,
        id: SignatureId,
        signature: SignatureBytes,
    ) -> InsertOutcome {
        if let Some(known) = self.signature(id, signer) {
            return if known == signature { InsertOutcome::Same } else { InsertOutcome::Conflict };
        }
        let count = self.counts.entry(signer).or_default();
        if *count >= self.per_signer {
            return InsertOutcome::Full;
        }
        *count = count.saturating_add(1);
        let signatures = self.held.entry(id).or_default();
        signatures.insert(signer, signature);
        let is_more = signatures.len() > self.quorum && self.awaiting_more.remove(&id);
        let is_newly_quorate = signatures.len() == self.quorum || is_more;
        if is_newly_quorate { InsertOutcome::NewlyQuorate } else { InsertOutcome::Held }
    }

    /// Postpones the recombination of `id` until one more partial signature arrives. Call it when
    /// recombination failed but no partial signature was found to be invalid.
    pub fn require_another_partial(&mut self, id: SignatureId) {
        if self.has_quorum(id) {
            self.awaiting_more.insert(id);
        }
    }

    /// Removes an operator's partial signature that failed verification.
    pub fn remove(&mut self, id: SignatureId, signer: OperatorId) {
        let Some(signatures) = self.held.get_mut(&id) else { return };
        if signatures.remove(&signer).is_some()
            && let Some(count) = self.counts.get_mut(&signer)
        {
            *count = count.saturating_sub(1);
        }
        if signatures.is_empty() {
            self.held.remove(&id);
        }
    }

    /// Returns the partial signature stored for this validator, signing root and operator.
    #[must_use]
    pub fn signature(&self, id: SignatureId, signer: OperatorId) -> Option<SignatureBytes> {
        self.held.get(&id)?.get(&signer).copied()
    }

    /// Returns all partial signatures stored for this validator and signing root, sorted by operator.
    #[must_use]
    pub fn signatures(&self, id: SignatureId) -> Vec<(OperatorId, SignatureBytes)> {
        self.held.get(&id).into_iter().flatten().map(|(signer, signature)| (*signer, *signature)).collect()
    }

    /// Iterates over all stored partial signatures, sorted by validator, signing root and operator.
    pub fn entries(&self) -> impl Iterator<Item = (SignatureId, OperatorId, SignatureBytes)> {
        self.held.iter().flat_map(|(id, signatures)| {
            signatures.iter().map(|(signer, signature)| (*id, *signer, *signature))
        })
    }

    /// Returns `true` if a quorum of partial signatures is stored for this validator and signing root.
    #[must_use]
    pub fn has_quorum(&self, id: SignatureId) -> bool {
        self.held.get(&id).is_some_and(|signatures| signatures.len() >= self.quorum)
    }

    /// Returns the number of operators whose partial signature is stored for this validator and signing root.
    #[must_use]
    pub fn signer_count(&self, id: SignatureId) -> usize {
        self.held.get(&id).map_or(0, BTreeMap::len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(validator: u64) -> SignatureId {
        SignatureId { validator: ValidatorIndex(validator), root: Root::repeat_byte(7) }
    }

    fn signature(byte: u8) -> SignatureBytes {
        SignatureBytes::from([byte; 96])
    }

    #[test]
    fn the_quorum_is_reported_once() {
        let mut collector = PartialsCollector::with_limits(3, 8);
        assert_eq!(collector.insert(OperatorId(1), id(5), signature(1)), InsertOutcome::Held);
        assert_eq!(collector.insert(OperatorId(2), id(5), signature(2)), InsertOutcome::Held);
        assert_eq!(collector.insert(OperatorId(2), id(5), signature(2)), InsertOutcome::Same);
        assert!(!collector.has_quorum(id(5)));
        assert_eq!(collector.insert(OperatorId(3), id(5), signature(3)), InsertOutcome::NewlyQuorate);
        assert_eq!(collector.insert(OperatorId(4), id(5), signature(4)), InsertOutcome::Held);
        assert!(collector.has_quorum(id(5)));
        assert_eq!(collector.signer_count(id(6)), 0);
    }

    #[test]
    fn a_removed_signature_lets_the_quorum_come_again() {
        let mut collector = PartialsCollector::with_limits(3, 8);
        for operator in 1..=3 {
            collector.insert(OperatorId(operator), id(5), signature(1));
        }
        collector.remove(id(5), OperatorId(2));
        assert!(!collector.has_quorum(id(5)));
        assert_eq!(collector.insert(OperatorId(2), id(5), signature(9)), InsertOutcome::NewlyQuorate);
    }

    #[test]
    fn a_quorum_that_failed_without_a_culprit_is_tried_again_with_the_next_part() {
        let mut collector = PartialsCollector::with_limits(3, 8);
        let answers = [1, 2, 3].map(|operator| collector.insert(OperatorId(operator), id(5), signature(1)));
        assert_eq!(answers[2], InsertOutcome::NewlyQuorate);
        collector.require_another_partial(id(5));
        collector.require_another_partial(id(6));
        assert_eq!(collector.insert(OperatorId(4), id(5), signature(4)), InsertOutcome::NewlyQuorate);
        assert_eq!(collector.insert(OperatorId(5), id(5), signature(5)), InsertOutcome::Held);
        assert_eq!(collector.insert(OperatorId(5), id(6), signature(5)), InsertOutcome::Held);
    }

    #[test]
    fn a_second_signature_of_the_same_operator_is_a_conflict() {
        let mut collector = PartialsCollector::with_limits(3, 8);
        collector.insert(OperatorId(1), id(5), signature(1));
        assert_eq!(collector.insert(OperatorId(1), id(5), signature(2)), InsertOutcome::Conflict);
        assert_eq!(collector.signature(id(5), OperatorId(1)), Some(signature(1)));
    }

    #[test]
    fn one_operator_cannot_fill_it() {
        let mut collector = PartialsCollector::with_limits(3, 2);
        assert_eq!(collector.insert(OperatorId(1), id(1), signature(1)), InsertOutcome::Held);
        assert_eq!(collector.insert(OperatorId(1), id(2), signature(1)), InsertOutcome::Held);
        assert_eq!(collector.insert(OperatorId(1), id(3), signature(1)), InsertOutcome::Full);
        assert_eq!(collector.insert(OperatorId(2), id(3), signature(1)), InsertOutcome::Held);
        collector.remove(id(1), OperatorId(1));
        assert_eq!(collector.insert(OperatorId(1), id(3), signature(1)), InsertOutcome::Held);
    }
}
