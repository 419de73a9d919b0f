//! A committee's vote as consensus carries it: 112 bytes before Gloas, 120 from then on.

use types::{BeaconVote, CommitteeIndex, Decode, Encode, GloasBeaconVote};

/// What a committee votes for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AnyBeaconVote {
    /// Head and checkpoints.
    pub beacon: BeaconVote,
    /// From Gloas on, the index of the attestation's data: whether the payload of the head is there.
    pub index: Option<CommitteeIndex>,
}

impl From<BeaconVote> for AnyBeaconVote {
    fn from(beacon: BeaconVote) -> Self {
        Self { beacon, index: None }
    }
}

impl From<GloasBeaconVote> for AnyBeaconVote {
    fn from(vote: GloasBeaconVote) -> Self {
        Self { beacon: vote.without_payload(), index: Some(vote.attestation_data_index) }
    }
}

impl AnyBeaconVote {
    /// Reads the one layout that the slot has; the other is refused by its length.
    #[must_use]
    pub fn decode(bytes: &[u8], is_gloas: bool) -> Option<Self> {
        if is_gloas {
            GloasBeaconVote::from_ssz_bytes(bytes).ok().map(Self::from)
        } else {
            BeaconVote::from_ssz_bytes(bytes).ok().map(Self::from)
        }
    }

    /// The value of consensus.
    #[must_use]
    pub fn as_ssz_bytes(&self) -> Vec<u8> {
        let BeaconVote { block_root, source, target } = self.beacon;
        match self.index {
            Some(attestation_data_index) => {
                GloasBeaconVote { block_root, source, target, attestation_data_index }.as_ssz_bytes()
            }
            None => self.beacon.as_ssz_bytes(),
        }
    }
}
