//! Why a duty runner refused an input.

use qbft::ValueRefusal;
use types::RefusalCode;

/// Why a duty runner refused an input. Errors that ssv-spec numbers carry its error code, as of the Boole
/// fork. Each other error has its own variant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// An error that has a code in ssv-spec (`types/error.go`).
    #[error("{0}")]
    Rule(RefusalCode),
    /// The QBFT controller refused the input.
    #[error(transparent)]
    Consensus(#[from] qbft::Refusal),
    /// A single-validator duty was set up with the keys of no validator, or of several.
    #[error("a single-validator duty must have one share, found {held}")]
    NotOneShare {
        /// The number of validators whose keys were given.
        held: usize,
    },
    /// The message has no payload.
    #[error("the message is empty")]
    Empty,
    /// The message is neither a QBFT message nor a partial signature message.
    #[error("the message is neither a consensus nor a partial signature message")]
    UnknownType,
    /// The message is for another role.
    #[error("the message is for another role")]
    WrongRole,
    /// The message is for another validator.
    #[error("the message is for another validator")]
    ForeignValidator,
    /// The payload does not decode as the type that the message declares.
    #[error("cannot decode the payload")]
    Undecodable,
    /// A partial signature message does not have exactly one signer.
    #[error("partial signatures with more than one signer")]
    NotOneSigner,
    /// The partial signatures are of a type that this duty does not use.
    #[error("wrong type of partial signature for this duty")]
    WrongPhase,
    /// The signer is not in the committee.
    #[error("the signer is not in the committee")]
    ForeignSigner,
    /// Our partial signatures exceed the size limit of one message.
    #[error("too many partial signatures for one message")]
    TooManySignatures,
}

impl Refusal {
    /// Returns the ssv-spec error code, if this refusal has one.
    #[must_use]
    pub fn code(&self) -> Option<RefusalCode> {
        match self {
            Self::Rule(code) => Some(*code),
            Self::Consensus(refusal) => refusal.code(),
            Self::NotOneShare { .. }
            | Self::Empty
            | Self::UnknownType
            | Self::WrongRole
            | Self::ForeignValidator
            | Self::Undecodable
            | Self::NotOneSigner
            | Self::WrongPhase
            | Self::ForeignSigner
            | Self::TooManySignatures => None,
        }
    }

    /// Returns `true` if the refused message may just have arrived too early, so that a retry could succeed.
    /// Call it only for a duty that has not ended, because it takes `NoRunningDuty` to mean "not begun yet".
    #[must_use]
    pub(crate) fn is_retryable(&self) -> bool {
        if matches!(self, Self::Consensus(qbft::Refusal::NoInstance)) {
            return true;
        }
        matches!(
            self.code(),
            Some(
                RefusalCode::NoProposalForCurrentRound
                    | RefusalCode::WrongMessageRound
                    | RefusalCode::FutureMessage
                    | RefusalCode::NoRunningDuty
                    | RefusalCode::NoDecidedValue
                    | RefusalCode::NoRunningConsensusInstance
                    | RefusalCode::PartialSigMessageFutureSlot
            )
        )
    }
}

impl From<RefusalCode> for Refusal {
    fn from(code: RefusalCode) -> Self {
        Self::Rule(code)
    }
}

/// Returns the error with which a QBFT value check refuses a value, carrying an ssv-spec error code.
pub(crate) const fn refuse(code: RefusalCode, reason: &'static str) -> Result<(), ValueRefusal> {
    Err(ValueRefusal::rule(code, reason))
}

/// Returns the error with which a QBFT value check refuses a value, for a rule that has no ssv-spec error
/// code.
pub(crate) const fn refuse_without_code(reason: &'static str) -> Result<(), ValueRefusal> {
    Err(ValueRefusal { code: None, reason })
}
