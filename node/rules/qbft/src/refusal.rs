//! Why the QBFT state machine refused an input, or processed only part of it.
//!
//! Most refusals have an error code in ssv-spec. Each refusal without a code has its own enum variant, so
//! that a duty that failed in consensus can still report why.

use types::{OverLimit, RefusalCode};

/// Why the QBFT state machine refused an input. Codes are those of ssv-spec for the Boole fork.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// An error that has a code in ssv-spec (`types/error.go`).
    #[error("{0}")]
    Rule(RefusalCode),
    /// The proposed value was refused by the value check of the duty.
    #[error("the proposed value is invalid: {0}")]
    Value(#[from] ValueRefusal),
    /// The data of the SSV message is not an SSZ encoded QBFT message.
    #[error("the inner message is not a QBFT message")]
    Undecodable,
    /// An entry in a justification cannot be decoded as a signed QBFT message.
    #[error("a justification is not a signed QBFT message")]
    JustificationUndecodable,
    /// A message in a justification should be a prepare, but has another type.
    #[error("wrong message type in a justification: expected PREPARE")]
    NotPrepare,
    /// A message in a justification should be a round change, but has another type.
    #[error("wrong message type in a justification: expected ROUND-CHANGE")]
    NotRoundChange,
    /// A round change's prepared round is higher than the round that it changes to.
    #[error("invalid round change: the prepared round exceeds the message's round")]
    PreparedAboveRound,
    /// A proposal of a prepared value comes without a quorum of prepares.
    #[error("the proposal's prepares do not form a quorum")]
    PreparesNoQuorum,
    /// A proposal's value is not that of the round change with the highest prepared round.
    #[error("the proposed value is not the highest prepared one")]
    NotHighestPrepared,
    /// This node has no instance for the height: it never started one, or has evicted it.
    #[error("no consensus instance at this height")]
    NoInstance,
    /// An outgoing message would exceed an SSZ size limit, so it was not sent.
    #[error("the outgoing message exceeds its size limit")]
    TooLarge,
}

impl Refusal {
    /// Returns the ssv-spec error code, if this refusal has one.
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

/// Why a [`ValueCheck`](crate::ValueCheck) refused a value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct ValueRefusal {
    /// The ssv-spec error code, if the rule has one.
    pub code: Option<RefusalCode>,
    /// A description of the broken rule.
    pub reason: &'static str,
}

impl ValueRefusal {
    /// Creates the error for a value that breaks an ssv-spec rule, from that rule's error code and a
    /// description.
    #[must_use]
    pub const fn rule(code: RefusalCode, reason: &'static str) -> Self {
        Self { code: Some(code), reason }
    }
}
