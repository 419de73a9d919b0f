//! The QBFT value check of a committee duty (ssv-spec `ssv/value_check.go` `BeaconVoteValueCheckF`). The
//! first rule that fails gives the refusal code:
//!
//! 1. The value decodes as a beacon vote of the slot's fork (`DecodeBeaconVote`).
//! 2. From Gloas on, the index is 0 or 1.
//! 3. The source epoch is before the target epoch (`AttestationSourceNotLessThanTarget`).
//! 4. From Gloas on, the payload is not marked present for a block of the duty's own slot. This is checked
//!    only if our beacon node has reported that block.
//! 5. The source and target epochs equal our beacon node's (`CheckpointMismatch`), so that a majority of
//!    operators on another fork cannot make us attest to it. The roots are not compared.
//! 6. No attesting share would sign a slashable attestation (`SlashableAttestation`). As in ssv-spec,
//!    repeating an attestation counts as slashable.

use qbft::{ValueCheck, ValueRefusal};
use types::{CommitteeIndex, RefusalCode, Root};

use super::attestation_data::{LocalAttestationData, Watermark};
use super::beacon_vote::AnyBeaconVote;
use crate::refusal::{refuse_value, refuse_without_code};

impl LocalAttestationData {
    /// Combines our beacon vote with the slashing protection watermarks of the attesting shares.
    ///
    /// The QBFT value check refuses a vote that is slashable under any one watermark, which would stop all of
    /// the committee's validators from attesting. So if our vote is slashable for only some shares, their
    /// watermarks are left out here. The slashing protection database still refuses those shares at signing
    /// time. If the vote is slashable for every share, all watermarks are kept, and the value check fails.
    #[must_use]
    pub fn new(vote: impl Into<AnyBeaconVote>, mut watermarks: Vec<Watermark>) -> Self {
        let vote = vote.into();
        let may_attest = |watermark: &Watermark| !is_slashable(&vote, *watermark);
        if watermarks.iter().any(may_attest) {
            watermarks.retain(may_attest);
        }
        Self::with_all_watermarks(vote, watermarks)
    }

    /// Pairs a beacon vote with the given slashing protection watermarks. Unlike [`Self::new`], it keeps the
    /// watermarks of shares for which the vote is slashable.
    #[must_use]
    pub fn with_all_watermarks(vote: impl Into<AnyBeaconVote>, watermarks: Vec<Watermark>) -> Self {
        Self { vote: vote.into(), watermarks, slot_block: None }
    }
}

/// The attestation data `index` that, from Gloas on, marks the head block's payload as present.
const PAYLOAD_PRESENT: CommitteeIndex = CommitteeIndex(1);

/// The QBFT value check for proposed beacon votes. It compares them with in-memory copies of our attestation
/// data and slashing protection watermarks, so it needs no I/O.
#[derive(Debug, Clone)]
pub struct BeaconVoteCheck {
    own_vote: AnyBeaconVote,
    slot_block: Option<Root>,
    watermarks: Vec<Watermark>,
}

impl BeaconVoteCheck {
    /// Creates a check that compares beacon votes with our attestation data and watermarks.
    #[must_use]
    pub fn new(data: &LocalAttestationData) -> Self {
        Self { own_vote: data.vote, slot_block: data.slot_block, watermarks: data.watermarks.clone() }
    }

    /// Takes `slot_block` (the root of this slot's block, if known) from `started_with`, the value check with
    /// which QBFT started. The check must not become stricter during consensus, or we could refuse to sign a
    /// beacon vote for which we have already sent a prepare.
    pub(super) fn inherit_block_root(mut self, started_with: Option<&Self>) -> Self {
        self.slot_block = started_with.and_then(|earlier| earlier.slot_block);
        self
    }

    /// Checks whether we may sign a beacon vote: it must be well formed, have our beacon node's source and
    /// target epochs, and not be slashable. This is the QBFT value check without the decoding step.
    ///
    /// # Errors
    /// Returns the refusal for the first rule that the value breaks.
    pub fn check_vote(&self, vote: &AnyBeaconVote) -> Result<(), ValueRefusal> {
        if vote.index.is_some_and(|index| index > PAYLOAD_PRESENT) {
            return refuse_without_code("invalid payload status in the attestation index");
        }
        let beacon_vote = &vote.beacon;
        let own_vote = &self.own_vote.beacon;
        if beacon_vote.source.epoch >= beacon_vote.target.epoch {
            return refuse_value(
                RefusalCode::AttestationSourceNotLessThanTarget,
                "source epoch not before target epoch",
            );
        }
        let is_payload_present = vote.index == Some(PAYLOAD_PRESENT);
        let is_block_of_this_slot = self.slot_block == Some(beacon_vote.block_root);
        if is_payload_present && is_block_of_this_slot {
            return refuse_without_code("the payload is marked present for a block from the same slot");
        }
        if beacon_vote.source.epoch != own_vote.source.epoch {
            return refuse_value(
                RefusalCode::CheckpointMismatch,
                "source epoch differs from the local beacon node's",
            );
        }
        if beacon_vote.target.epoch != own_vote.target.epoch {
            return refuse_value(
                RefusalCode::CheckpointMismatch,
                "target epoch differs from the local beacon node's",
            );
        }
        if self.watermarks.iter().any(|watermark| is_slashable(vote, *watermark)) {
            return refuse_value(
                RefusalCode::SlashableAttestation,
                "a local share has already signed an attestation at or beyond these epochs",
            );
        }
        Ok(())
    }
}

impl ValueCheck for BeaconVoteCheck {
    /// Decodes a proposed QBFT value as a beacon vote, and runs the value check on it.
    fn check(&self, full_data: &[u8]) -> Result<(), ValueRefusal> {
        let is_gloas = self.own_vote.index.is_some();
        match AnyBeaconVote::decode(full_data, is_gloas) {
            Some(vote) => self.check_vote(&vote),
            None => refuse_value(RefusalCode::DecodeBeaconVote, "not valid attestation data for this slot"),
        }
    }
}

/// Returns `true` if attesting could be a double or surround vote, given only the share's highest signed
/// source and target epochs (EIP-3076, minimal strategy).
fn is_slashable(vote: &AnyBeaconVote, watermark: Watermark) -> bool {
    vote.beacon.source.epoch < watermark.source || vote.beacon.target.epoch <= watermark.target
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{BeaconVote, Checkpoint, Encode, Epoch, GloasBeaconVote};

    fn vote(source: u64, target: u64) -> BeaconVote {
        let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: Root::repeat_byte(1) };
        BeaconVote {
            block_root: Root::repeat_byte(9),
            source: checkpoint(source),
            target: checkpoint(target),
        }
    }

    fn watermark(source: u64, target: u64) -> Watermark {
        Watermark { source: Epoch(source), target: Epoch(target) }
    }

    fn check(own: BeaconVote, watermark: Watermark, judged: BeaconVote) -> Option<RefusalCode> {
        let check = BeaconVoteCheck::new(&LocalAttestationData::with_all_watermarks(own, vec![watermark]));
        check.check(&judged.as_ssz_bytes()).err().and_then(|refusal| refusal.code)
    }

    #[test]
    fn rules_in_their_order() {
        let disordered = Some(RefusalCode::AttestationSourceNotLessThanTarget);
        let mismatch = Some(RefusalCode::CheckpointMismatch);
        let slashable = Some(RefusalCode::SlashableAttestation);
        assert_eq!(check(vote(4, 5), watermark(4, 4), vote(4, 5)), None);
        assert_eq!(check(vote(4, 5), watermark(4, 4), vote(5, 5)), disordered);
        assert_eq!(check(vote(4, 5), watermark(4, 4), vote(3, 5)), mismatch);
        assert_eq!(check(vote(4, 5), watermark(4, 4), vote(4, 6)), mismatch);
        assert_eq!(check(vote(4, 5), watermark(4, 5), vote(4, 5)), slashable);
        assert_eq!(check(vote(4, 6), watermark(5, 5), vote(4, 6)), slashable);
    }

    #[test]
    fn a_share_that_may_not_attest_keeps_no_other_from_attesting() {
        let judge = |watermarks: &[Watermark]| {
            BeaconVoteCheck::new(&LocalAttestationData::new(vote(5, 11), watermarks.to_vec()))
                .check_vote(&vote(5, 11).into())
                .map_err(|refusal| refusal.code)
        };
        let able = watermark(5, 10);
        let source_too_high = watermark(9, 10);
        let has_attested = watermark(5, 11);
        assert_eq!(judge(&[able, able]), Ok(()));
        assert_eq!(judge(&[able, source_too_high, able, has_attested]), Ok(()));
        let refused = Err(Some(RefusalCode::SlashableAttestation));
        assert_eq!(judge(&[source_too_high, has_attested]), refused, "nobody is left to attest");
    }

    #[test]
    fn what_is_no_beacon_vote_is_refused() {
        let check = BeaconVoteCheck::new(&LocalAttestationData::with_all_watermarks(vote(1, 2), vec![]));
        for bytes in [vec![], vec![0; 111], vec![0; 113], vec![0; 120]] {
            assert_eq!(check.check(&bytes).unwrap_err().code, Some(RefusalCode::DecodeBeaconVote));
        }
    }

    fn gloas(source: u64, target: u64, index: u64) -> GloasBeaconVote {
        let BeaconVote { block_root, source, target } = vote(source, target);
        GloasBeaconVote { block_root, source, target, attestation_data_index: CommitteeIndex(index) }
    }

    #[test]
    fn rules_of_gloas_in_their_order() {
        let watermarks = vec![Watermark { source: Epoch(4), target: Epoch(4) }];
        let data = LocalAttestationData::with_all_watermarks(gloas(4, 5, 0), watermarks);
        let own_block = Some(data.vote.beacon.block_root);
        let judge = |slot_block, vote: GloasBeaconVote| {
            let check = BeaconVoteCheck::new(&LocalAttestationData { slot_block, ..data.clone() });
            check.check(&vote.as_ssz_bytes()).map_err(|refusal| refusal.code)
        };
        // The leader's payload status is accepted unless we know that the block is of the duty's slot.
        assert_eq!([judge(None, gloas(4, 5, 0)), judge(None, gloas(4, 5, 1))], [Ok(()); 2]);
        assert_eq!(judge(None, gloas(5, 5, 2)), Err(None), "the index comes first");
        let order = Err(Some(RefusalCode::AttestationSourceNotLessThanTarget));
        assert_eq!(judge(own_block, gloas(5, 5, 1)), order);
        assert_eq!(judge(own_block, gloas(3, 5, 1)), Err(None), "before the checkpoints");
        assert_eq!(judge(own_block, gloas(4, 5, 0)), Ok(()));
        assert_eq!(judge(Some(Root::repeat_byte(1)), gloas(4, 5, 1)), Ok(()), "another block");
        assert_eq!(judge(None, gloas(3, 5, 1)), Err(Some(RefusalCode::CheckpointMismatch)));
        // A beacon vote of the other fork's length is refused, on either side of the fork.
        let check = BeaconVoteCheck::new(&data);
        for bytes in [vote(4, 5).as_ssz_bytes(), vec![0; 119], vec![0; 121]] {
            assert_eq!(check.check(&bytes).unwrap_err().code, Some(RefusalCode::DecodeBeaconVote));
        }
    }

    #[test]
    fn whose_block_it_is_does_not_change_while_consensus_runs() {
        let early = LocalAttestationData::with_all_watermarks(gloas(4, 5, 0), vec![]);
        let late = LocalAttestationData { slot_block: Some(early.vote.beacon.block_root), ..early.clone() };
        let begun = BeaconVoteCheck::new(&early);
        let full = AnyBeaconVote::from(gloas(4, 5, 1));
        assert!(BeaconVoteCheck::new(&late).check_vote(&full).is_err());
        assert!(BeaconVoteCheck::new(&late).inherit_block_root(Some(&begun)).check_vote(&full).is_ok());
    }
}
