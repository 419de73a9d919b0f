//! May this vote be decided? (ssv-spec `ssv/value_check.go` `BeaconVoteValueCheckF`; the order decides the code.)
//!
//! 1. it decodes as the vote of its slot, which is longer from Gloas on (23);
//! 2. Gloas: the index is 0 or 1;
//! 3. source epoch < target epoch (26);
//! 4. Gloas: the payload of a block of the vote's own slot cannot be there already. Only who knows that block says so;
//! 5. source and target epochs are those of the own beacon node (27): a majority of operators on another fork must not
//!    carry this one along. Roots are not compared;
//! 6. no attesting share would sign something slashable (33). The same data signed before counts as slashable here, as in the
//!    reference, which asks with an impossible committee index before Gloas.

use qbft::{ValueCheck, ValueRefusal};
use types::{CommitteeIndex, RefusalCode, Root};

use super::attestation_data::{LocalAttestationData, Watermark};
use super::beacon_vote::AnyBeaconVote;
use crate::refusal::{refuse, refuse_without_code};

impl LocalAttestationData {
    /// The view of a committee whose shares have these marks. A share that may not sign this vote is left out, so that it keeps none of the others from
    /// voting; the vault refuses it by itself. Where no share may sign, all stay, and the vote is refused.
    #[must_use]
    pub fn new(vote: impl Into<AnyBeaconVote>, watermarks: Vec<Watermark>) -> Self {
        let vote = vote.into();
        let (blocked, able): (Vec<_>, Vec<_>) =
            watermarks.into_iter().partition(|watermark| is_slashable(&vote, *watermark));
        Self::with_all_watermarks(vote, if able.is_empty() { blocked } else { able })
    }

    /// The view with all of these marks.
    #[must_use]
    pub fn with_all_watermarks(vote: impl Into<AnyBeaconVote>, watermarks: Vec<Watermark>) -> Self {
        Self { vote: vote.into(), watermarks, slot_block: None }
    }
}

/// The payload of an earlier head is there.
const PAYLOAD_PRESENT: CommitteeIndex = CommitteeIndex(1);

/// The value check of one slot, with everything it needs inside.
#[derive(Debug, Clone)]
pub struct BeaconVoteCheck {
    own: AnyBeaconVote,
    slot_block: Option<Root>,
    watermarks: Vec<Watermark>,
}

impl BeaconVoteCheck {
    /// A check against the own view.
    #[must_use]
    pub fn new(data: &LocalAttestationData) -> Self {
        Self { own: data.vote, slot_block: data.slot_block, watermarks: data.watermarks.clone() }
    }

    /// The same for a consensus that goes on: whether a block is of the slot is looked at once, when it begins. An operator must not refuse to
    /// sign what it agreed to.
    pub(super) fn keep_slot_block_of(mut self, started_with: Option<&Self>) -> Self {
        self.slot_block = started_with.and_then(|earlier| earlier.slot_block);
        self
    }

    /// Judges a decoded vote.
    ///
    /// # Errors
    /// The first rule that refuses it.
    pub fn judge(&self, vote: &AnyBeaconVote) -> Result<(), ValueRefusal> {
        if vote.index.is_some_and(|index| index > PAYLOAD_PRESENT) {
            return refuse_without_code("invalid payload status in the attestation index");
        }
        let (beacon, own) = (&vote.beacon, &self.own.beacon);
        if beacon.source.epoch >= beacon.target.epoch {
            return refuse(
                RefusalCode::AttestationSourceNotLessThanTarget,
                "source epoch not before target epoch",
            );
        }
        if vote.index == Some(PAYLOAD_PRESENT) && self.slot_block == Some(beacon.block_root) {
            return refuse_without_code("the payload is marked present for a block from the same slot");
        }
        if beacon.source.epoch != own.source.epoch {
            return refuse(
                RefusalCode::CheckpointMismatch,
                "source epoch differs from the local beacon node's",
            );
        }
        if beacon.target.epoch != own.target.epoch {
            return refuse(
                RefusalCode::CheckpointMismatch,
                "target epoch differs from the local beacon node's",
            );
        }
        if self.watermarks.iter().any(|watermark| is_slashable(vote, *watermark)) {
            return refuse(
                RefusalCode::SlashableAttestation,
                "a local share has already signed an attestation at or beyond these epochs",
            );
        }
        Ok(())
    }
}

impl ValueCheck for BeaconVoteCheck {
    fn check(&self, full_data: &[u8]) -> Result<(), ValueRefusal> {
        match AnyBeaconVote::decode(full_data, self.own.index.is_some()) {
            Some(vote) => self.judge(&vote),
            None => refuse(RefusalCode::DecodeBeaconVote, "not valid attestation data for this slot"),
        }
    }
}

/// Double vote, surrounding or surrounded vote against everything below the watermark (EIP-3076, minimal form).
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

    fn check(own: (u64, u64), watermark: (u64, u64), judged: (u64, u64)) -> Option<RefusalCode> {
        let watermarks = vec![Watermark { source: Epoch(watermark.0), target: Epoch(watermark.1) }];
        let check =
            BeaconVoteCheck::new(&LocalAttestationData::with_all_watermarks(vote(own.0, own.1), watermarks));
        check.check(&vote(judged.0, judged.1).as_ssz_bytes()).err().and_then(|refusal| refusal.code)
    }

    #[test]
    fn rules_in_their_order() {
        assert_eq!(check((4, 5), (4, 4), (4, 5)), None);
        assert_eq!(check((4, 5), (4, 4), (5, 5)), Some(RefusalCode::AttestationSourceNotLessThanTarget));
        assert_eq!(check((4, 5), (4, 4), (3, 5)), Some(RefusalCode::CheckpointMismatch));
        assert_eq!(check((4, 5), (4, 4), (4, 6)), Some(RefusalCode::CheckpointMismatch));
        assert_eq!(check((4, 5), (4, 5), (4, 5)), Some(RefusalCode::SlashableAttestation));
        assert_eq!(check((4, 6), (5, 5), (4, 6)), Some(RefusalCode::SlashableAttestation));
    }

    #[test]
    fn a_share_that_may_not_attest_keeps_no_other_from_attesting() {
        let watermark = |source, target| Watermark { source: Epoch(source), target: Epoch(target) };
        let judge = |watermarks: &[Watermark]| {
            BeaconVoteCheck::new(&LocalAttestationData::new(vote(5, 11), watermarks.to_vec()))
                .judge(&vote(5, 11).into())
                .map_err(|refusal| refusal.code)
        };
        let (able, source_too_high, has_attested) = (watermark(5, 10), watermark(9, 10), watermark(5, 11));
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
        // What the payload status is, the leader says; without a view of the slot's block nobody contradicts.
        assert_eq!([judge(None, gloas(4, 5, 0)), judge(None, gloas(4, 5, 1))], [Ok(()); 2]);
        assert_eq!(judge(None, gloas(5, 5, 2)), Err(None), "the index comes first");
        let order = Err(Some(RefusalCode::AttestationSourceNotLessThanTarget));
        assert_eq!(judge(own_block, gloas(5, 5, 1)), order);
        assert_eq!(judge(own_block, gloas(3, 5, 1)), Err(None), "before the checkpoints");
        assert_eq!(judge(own_block, gloas(4, 5, 0)), Ok(()));
        assert_eq!(judge(Some(Root::repeat_byte(1)), gloas(4, 5, 1)), Ok(()), "another block");
        assert_eq!(judge(None, gloas(3, 5, 1)), Err(Some(RefusalCode::CheckpointMismatch)));
        // A vote of the other length is none, on either side of the fork.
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
        assert!(BeaconVoteCheck::new(&late).judge(&full).is_err());
        assert!(BeaconVoteCheck::new(&late).keep_slot_block_of(Some(&begun)).judge(&full).is_ok());
    }
}
