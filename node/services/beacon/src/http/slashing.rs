//! Parses slashings from beacon node events and from blocks of every fork. Their signatures are not checked
//! here.

use crate::http::json::Data;
use crate::http::sse::Frame;
use types::beacon::block::operations::{AttesterSlashingElectra, ProposerSlashing};
use types::beacon::{AttestationData, BeaconBlockHeader};
use types::{Mainnet, SignatureBytes, ValidatorIndex};

/// Event topics, as written in the request.
pub(crate) const SLASHING_TOPICS: &str = "attester_slashing,proposer_slashing";
/// Maximum event size, in bytes. Each of two attestations may list 131,072 validators, at 11 bytes each.
pub(crate) const MAX_SLASHING_FRAME: usize = 4 << 20;

/// A message that can be slashable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Slashable {
    /// An attestation.
    Attestation(AttestationData),
    /// A block.
    Block(BeaconBlockHeader),
}

/// One of the two messages of a slashing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedMessage {
    /// The claimed signers, in ascending order.
    pub signers: Vec<ValidatorIndex>,
    /// What was signed.
    pub message: Slashable,
    /// The aggregate signature.
    pub signature: SignatureBytes,
}

/// Two messages that no validator may both sign (consensus-specs, `process_attester_slashing` and
/// `process_proposer_slashing`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Slashing([SignedMessage; 2]);

impl Slashing {
    /// `None` unless the pair is slashable.
    #[must_use]
    pub fn new(messages: [SignedMessage; 2]) -> Option<Self> {
        let surrounds = |outer: &AttestationData, inner: &AttestationData| {
            outer.source.epoch < inner.source.epoch && inner.target.epoch < outer.target.epoch
        };
        let [first, second] = &messages;
        let contradict = match (&first.message, &second.message) {
            (Slashable::Attestation(a), Slashable::Attestation(b)) => {
                (a != b && a.target.epoch == b.target.epoch) || surrounds(a, b) || surrounds(b, a)
            }
            (Slashable::Block(a), Slashable::Block(b)) => {
                a != b && a.slot == b.slot && a.proposer_index == b.proposer_index
            }
            (Slashable::Attestation(_) | Slashable::Block(_), _) => false,
        };
        let ascend = messages.iter().all(|one| one.signers.is_sorted_by(|a, b| a < b));
        (contradict && ascend).then_some(Self(messages))
    }

    /// The two messages.
    #[must_use]
    pub const fn messages(&self) -> &[SignedMessage; 2] {
        &self.0
    }

    /// The validators that signed both messages. One that signed only one has done nothing wrong.
    pub fn offenders(&self) -> impl Iterator<Item = ValidatorIndex> {
        let [first, second] = &self.0;
        first.signers.iter().copied().filter(|index| second.signers.binary_search(index).is_ok())
    }

    pub(crate) fn of_blocks(pair: &ProposerSlashing) -> Option<Self> {
        Self::new([pair.signed_header_1, pair.signed_header_2].map(|signed| SignedMessage {
            signers: vec![signed.message.proposer_index],
            message: Slashable::Block(signed.message),
            signature: signed.signature,
        }))
    }

    /// Parses an event; `None` for another topic, or a pair that is not slashable.
    ///
    /// # Errors
    /// The data violates the Beacon API.
    pub(crate) fn read(frame: &Frame) -> Result<Option<Self>, serde_json::Error> {
        Ok(match frame.event.as_str() {
            // The JSON is the same in every fork and preset, and this type has the widest bounds.
            "attester_slashing" => {
                let pair: AttesterSlashingElectra<Mainnet> = bare_or_versioned(&frame.data)?;
                of_attestations!(pair)
            }
            "proposer_slashing" => Self::of_blocks(&bare_or_versioned(&frame.data)?),
            _ => None,
        })
    }
}

/// The [`Slashing`] of an attester slashing, whose type differs from fork to fork.
macro_rules! of_attestations {
    ($pair:expr) => {
        Slashing::new([&$pair.attestation_1, &$pair.attestation_2].map(|one| SignedMessage {
            signers: one.attesting_indices.iter().copied().collect(),
            message: Slashable::Attestation(one.data),
            signature: one.signature,
        }))
    };
}
pub(crate) use of_attestations;

/// Parses an event that is bare, or wrapped in `data`.
fn bare_or_versioned<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, serde_json::Error> {
    serde_json::from_str(text)
        .or_else(|bare| serde_json::from_str::<Data<T>>(text).map(|wrapped| wrapped.data).map_err(|_| bare))
}
