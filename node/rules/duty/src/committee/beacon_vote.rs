//! The beacon vote, which is the QBFT value of a committee duty: 112 bytes before Gloas, 120 from then on.

use types::{BeaconVote, CommitteeIndex, Decode, Encode, GloasBeaconVote};

/// A beacon vote in either its pre-Gloas or its Gloas form. It is the value that QBFT decides for
/// attestations and sync committee messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AnyBeaconVote {
    /// The head block root, and the source and target checkpoints.
    pub beacon: BeaconVote,
    /// From Gloas on, the attestation data's `index`: 1 if the head block's payload is present, otherwise 0.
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
    /// Decodes a beacon vote from its Gloas or pre-Gloas SSZ encoding, as `is_gloas` selects. Returns `None`
    /// for the wrong encoding, since the two differ in length.
    #[must_use]
    pub fn decode(bytes: &[u8], is_gloas: bool) -> Option<Self> {
        if is_gloas {
            GloasBeaconVote::from_ssz_bytes(bytes).ok().map(Self::from)
        } else {
            BeaconVote::from_ssz_bytes(bytes).ok().map(Self::from)
        }
    }

    /// Encodes the beacon vote as a QBFT value.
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
