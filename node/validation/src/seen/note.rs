//! What is remembered of one accepted message.

use std::hash::{BuildHasher, Hash, RandomState};

use types::QbftMessageType;

use super::{BuilderMessage, Phase};

/// What a signer did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Proposal,
    Prepare,
    Commit,
    RoundChange,
    /// A commit of several signers.
    Decided,
    Signatures(Phase),
    /// One root of a bundle.
    Builder(BuilderMessage),
}

impl Step {
    /// Of one signer. Rule 36 lets no other kind come here.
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
    /// Of its duty.
    pub slot: u32,
    /// The slot of the wall clock at its commit.
    pub at: u32,
    /// A fingerprint.
    pub forwarder: u32,
    /// The operator; of a decided message, one bit for each place in the committee.
    pub signer: u32,
    /// The fingerprint of a proposal's value, or of a builder's root.
    pub root: u32,
    /// 0 outside consensus.
    pub round: u8,
    pub step: Step,
}

/// Slots and operators are counted up from 0, and none that is accepted comes near the end of 32 bits.
pub(super) fn short(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

pub(super) fn fingerprint(key: &RandomState, of: impl Hash) -> u32 {
    short(key.hash_one(of) >> 32)
}
