//! Why a duty runner refused an input.

use qbft::ValueRefusal;
use types::RefusalCode;

/// A result whose error is a [`Refusal`], unless another type is named.
pub(crate) type Result<T, E = Refusal> = std::result::Result<T, E>;

/// Why a duty runner refused an input. [`Refusal::Rule`] holds the errors that have a code in ssv-spec (as of
/// the Boole fork). Errors without a code have variants of their own.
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
        /// The number of validators whose keys are in the runner's setup.
        held: usize,
    },
    /// The message has no payload.
    #[error("the message is empty")]
    Empty,
    /// The message is neither a QBFT message nor a partial signature message.
    #[error("the message is neither a consensus nor a partial signature message")]
    UnknownType,
    /// The role in the message id differs from the role of this runner's duty.
    #[error("the message is for another role")]
    WrongRole,
    /// The public key in the message id is not that of this duty's validator.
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
    /// The operator who signed the message is not in the duty's committee.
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
    /// Call it only for a duty that has not ended. `NoRunningDuty` is taken to mean "not started yet", but an
    /// ended duty returns it too.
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

/// Refuses a proposed value in a QBFT value check: returns an `Err` with the given ssv-spec error code.
pub(crate) const fn refuse_value(code: RefusalCode, reason: &'static str) -> Result<(), ValueRefusal> {
    Err(ValueRefusal::rule(code, reason))
}

/// Refuses a proposed value in a QBFT value check, under a rule for which ssv-spec has no error code.
pub(crate) const fn refuse_without_code(reason: &'static str) -> Result<(), ValueRefusal> {
    Err(ValueRefusal { code: None, reason })
}
