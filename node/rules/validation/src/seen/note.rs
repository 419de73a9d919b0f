//! A compact record of one accepted message.

use std::hash::{BuildHasher, Hash, RandomState};

use types::QbftMessageType;

use super::{BuilderMessage, Phase};

/// A message's type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Proposal,
    Prepare,
    Commit,
    RoundChange,
    /// A commit of several signers.
    Decided,
    Signatures(Phase),
    /// One builder root.
    Builder(BuilderMessage),
}

impl Step {
    /// Maps a one-signer type. Rule 36 excludes `Other`.
    pub(super) const fn of(kind: QbftMessageType) -> Self {
        match kind {
            QbftMessageType::Proposal => Self::Proposal,
            QbftMessageType::Prepare => Self::Prepare,
            QbftMessageType::Commit => Self::Commit,
            QbftMessageType::RoundChange | QbftMessageType::Other(_) => Self::RoundChange,
        }
    }
}

/// One accepted message, in 24 bytes: a node on all subnets holds two million.
#[derive(Clone, Copy, Debug)]
pub(super) struct Note {
    /// Duty's slot.
    pub slot: u32,
    /// The wall-clock slot of its commit.
    pub at: u32,
    /// Peer ID hash.
    pub forwarder: u32,
    /// The operator ID; for a decided message, a bit mask of its signers.
    pub signer: u32,
    /// The fingerprint of a proposal's value, or of a builder's root.
    pub root: u32,
    /// QBFT round, or 0.
    pub round: u8,
    pub step: Step,
}

/// Narrows a slot or operator ID to 32 bits, saturating. Accepted values are far below that limit.
pub(super) fn saturate_u32(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

pub(super) fn fingerprint(key: &RandomState, of: impl Hash) -> u32 {
    saturate_u32(key.hash_one(of) >> 32)
}
