//! Why an input changed nothing, or not everything it asked for.
//!
//! Most refusals are rules of the protocol and carry its number. A few have no number in the reference; they are named
//! here, so that a duty that failed in consensus can still say why.

use types::{OverLimit, RefusalCode};

/// Why an input was refused. `protocol` numbers are the Boole ones.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// A numbered rule of the protocol (ssv-spec `types/error.go`).
    #[error("{0}")]
    Rule(RefusalCode),
    /// The proposed value was refused by the value check of the duty.
    #[error("the proposed value is invalid: {0}")]
    Value(#[from] ValueRefusal),
    /// The inner message is not an SSZ encoded QBFT message.
    #[error("the inner message is not a QBFT message")]
    Undecodable,
    /// A justification is not a signed QBFT message.
    #[error("a justification is not a signed QBFT message")]
    JustificationUndecodable,
    /// A justification that should be a prepare is of another type.
    #[error("wrong message type in a justification: expected PREPARE")]
    NotPrepare,
    /// A justification that should be a round change is of another type.
    #[error("wrong message type in a justification: expected ROUND-CHANGE")]
    NotRoundChange,
    /// A round change claims to have prepared in a round above its own.
    #[error("invalid round change: the prepared round exceeds the message's round")]
    PreparedAboveRound,
    /// A proposal of a prepared value comes without a quorum of prepares.
    #[error("the proposal's prepares do not form a quorum")]
    PreparesNoQuorum,
    /// A proposal does not carry the value of the highest prepared round change.
    #[error("the proposed value is not the highest prepared one")]
    NotHighestPrepared,
    /// The height was never started here, or is no longer kept.
    #[error("no consensus instance at this height")]
    NoInstance,
    /// The message keeps to the rules, but no later message that must prove something by it has room for it.
    #[error("the message is too large to embed in another message")]
    TooLargeToCarry,
    /// A message of ours would exceed a limit of its container; nothing was sent.
    #[error("the outgoing message exceeds its size limit")]
    TooLarge,
}

impl Refusal {
    /// The protocol number, if the reference gives this refusal one.
    #[must_use]
    pub fn code(&self) -> Option<RefusalCode> {
        match self {
            Self::Rule(code) => Some(*code),
            Self::Value(refusal) => refusal.code,
            Self::Undecodable
            | Self::JustificationUndecodable
            | Self::NotPrepare
            | Self::NotRoundChange
            | Self::PreparedAboveRound
            | Self::PreparesNoQuorum
            | Self::NotHighestPrepared
            | Self::NoInstance
            | Self::TooLargeToCarry
            | Self::TooLarge => None,
        }
    }
}

impl From<OverLimit> for Refusal {
    fn from(_: OverLimit) -> Self {
        Self::TooLarge
    }
}

impl From<RefusalCode> for Refusal {
    fn from(code: RefusalCode) -> Self {
        Self::Rule(code)
    }
}

/// What a [`ValueCheck`](crate::ValueCheck) answers when it refuses.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct ValueRefusal {
    /// The protocol number, if the rule has one.
    pub code: Option<RefusalCode>,
    /// The rule in words.
    pub reason: &'static str,
}

impl ValueRefusal {
    /// A refusal by a numbered rule.
    #[must_use]
    pub const fn rule(code: RefusalCode, reason: &'static str) -> Self {
        Self { code: Some(code), reason }
    }
}
