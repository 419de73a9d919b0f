//! The code of every error. No match here has a wildcard, so a new error does not compile without one.

use alloy_primitives::B256;
use api_client::ErrorCode;
use common::files::FileError;
use execution::{CallError, LogsError};

use crate::{ChainError, Error, LayoutError};

/// The JSON-RPC errors "internal error", "resource unavailable" and "limit exceeded" (EIP-1474).
const PASSING_RPC_ERRORS: [i32; 3] = [-32603, -32002, -32005];

impl Error {
    /// The code that `capstan --json` prints for this error. It tells whether a retry can help.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Chain(error) | Self::Approval(error) => error.code(),
            Self::Beacon(failure) => failure.code(),
            Self::Stopped { source, .. } => source.code(),
            Self::PartlyWithdrawn { .. } => ErrorCode::MaybeDone,
            Self::Unchecked { cause, .. } | Self::NoQuorum { cause, .. } => *cause,
            Self::NoBeacon => ErrorCode::BeaconNodeRequired,
            Self::File(FileError::Io { .. }) => ErrorCode::StorageFailed,
            Self::File(FileError::Unusable(_)) | Self::Argument(_) => ErrorCode::InvalidArgument,
            Self::Declined => ErrorCode::Declined,
            Self::WrongAccount { .. } => ErrorCode::WrongAccount,
            Self::InsufficientFunds { .. } => ErrorCode::InsufficientFunds,
            Self::WouldRevert(_) => ErrorCode::ContractRefuses,
            Self::Key { source, .. } => source.downcast_ref().map_or(ErrorCode::InvalidArgument, of_keystore),
            Self::Keyshares(_) | Self::DuplicateKey { .. } => ErrorCode::InvalidKeyshares,
            Self::WrongNonce { .. } | Self::UsedNonce { .. } => ErrorCode::WrongOwnerNonce,
            Self::AlreadyRegistered { .. } => ErrorCode::AlreadyRegistered,
            Self::NotRegistered { .. } | Self::NeverRegistered(_) => ErrorCode::NotRegistered,
            Self::OtherOwner { .. } => ErrorCode::OtherOwner,
            Self::Ignored { .. } => ErrorCode::RegistrationIgnored,
            Self::Live(_) => ErrorCode::ValidatorLive,
        }
    }

    /// The transaction that was sent, if the error is about one.
    #[must_use]
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others come before anything is sent")]
    pub fn transaction(&self) -> Option<B256> {
        match self {
            Self::Chain(error) | Self::Approval(error) => error.transaction(),
            Self::Stopped { source, .. } | Self::PartlyWithdrawn { source, .. } => source.transaction(),
            _ => None,
        }
    }
}

impl ChainError {
    /// As [`Error::code`].
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Url { .. } => ErrorCode::InvalidArgument,
            Self::Unreachable { cause, .. } => of_call(cause),
            Self::NotServed { .. } | Self::Answer { .. } | Self::MissingRegistration(_) => {
                ErrorCode::ExecutionClientUnusable
            }
            Self::Refused { code, .. } => of_refusal(*code),
            Self::OtherChain { .. } | Self::NoContract { .. } | Self::OtherContract { .. } => {
                ErrorCode::WrongNetwork
            }
            Self::Syncing(_)
            | Self::Behind { .. }
            | Self::Outdated { .. }
            | Self::Contradiction(_)
            | Self::CheckpointNotInChain { .. } => ErrorCode::ExecutionClientBehind,
            Self::Reverted(_) | Self::NoToken | Self::NoSystemContract(_) => ErrorCode::ContractRefuses,
            // Its nonce is known to be unused, so a retry repeats nothing.
            Self::NotTaken { source, .. } if source.code().is_retryable() => source.code(),
            Self::NotTaken { .. } => ErrorCode::TransactionRejected,
            Self::Failed { .. } => ErrorCode::TransactionReverted,
            Self::Cancelled { .. } => ErrorCode::TransactionCancelled,
            Self::MaybeTaken { .. }
            | Self::NotMined { .. }
            | Self::Dropped { .. }
            | Self::Unconfirmed { .. }
            | Self::Reorganised { .. } => ErrorCode::TransactionUnconfirmed,
            Self::OtherNonce { .. }
            | Self::Replaced { .. }
            | Self::NonceTaken { .. }
            | Self::NothingToReplace(_)
            | Self::MaybeRepeated(_) => ErrorCode::MaybeDone,
            Self::Pending { .. } | Self::SeveralPending { .. } | Self::NotOutbid { .. } => {
                ErrorCode::EarlierTransactionPending
            }
            Self::AccountInUse(_) => ErrorCode::AccountInUse,
            Self::Liquidated => ErrorCode::ClusterLiquidated,
            Self::ShortRunway(_) => ErrorCode::ShortRunway,
            Self::UnfitRequest { .. } => ErrorCode::UnfitRequest,
            Self::RequestFee { .. } | Self::RequestFeeRose(_) | Self::TooExpensive { .. } => {
                ErrorCode::FeeTooHigh
            }
            Self::Signer(_) => ErrorCode::SignerFailed,
            Self::SignerUnavailable(_) => ErrorCode::SignerUnavailable,
            Self::Logs(LogsError::Urls(_)) => ErrorCode::InvalidArgument,
            Self::Logs(LogsError::Client { .. }) => ErrorCode::ExecutionClientUnavailable,
            Self::Logs(LogsError::Pruned { .. }) | Self::Pruned { .. } => ErrorCode::HistoryPruned,
            Self::NoCheckpoint(error) => error.code(),
            Self::OldCheckpoint { .. } | Self::FalseCheckpoint { .. } | Self::UnverifiedKey { .. } => {
                ErrorCode::CheckpointUnusable
            }
            Self::Layout(error) => error.code(),
            Self::OutOfDate(_) => ErrorCode::OutOfDate,
            Self::MaybeOutOfDate { cause, .. } => *cause,
            Self::UnknownOperator { .. }
            | Self::UnlistedOperator { .. }
            | Self::RemovedOperator { .. }
            | Self::IgnoredOperator { .. }
            | Self::OperatorKey { .. } => ErrorCode::UnusableOperator,
        }
    }

    /// As [`Error::transaction`].
    #[must_use]
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others name no transaction")]
    pub const fn transaction(&self) -> Option<B256> {
        match self {
            Self::NotTaken { hash, .. }
            | Self::MaybeTaken { hash, .. }
            | Self::Failed { hash, .. }
            | Self::NotMined { hash, .. }
            | Self::Dropped { hash, .. }
            | Self::Replaced { hash, .. }
            | Self::Cancelled { hash, .. }
            | Self::NonceTaken { hash, .. }
            | Self::Unconfirmed { hash, .. }
            | Self::Reorganised { hash, .. }
            | Self::Layout(LayoutError::LandedLate { hash }) => Some(*hash),
            _ => None,
        }
    }
}

impl LayoutError {
    /// As [`Error::code`].
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Undated | Self::Unconfirmed { .. } => ErrorCode::ForkDateUnknown,
            Self::OtherNetwork { .. } => ErrorCode::WrongNetwork,
            Self::Near { .. } | Self::WithoutProofs { .. } | Self::Early { .. } | Self::LandedLate { .. } => {
                ErrorCode::WrongSideOfFork
            }
        }
    }
}

fn of_call(error: &CallError) -> ErrorCode {
    match error {
        CallError::Refused { code, .. } => of_refusal(*code),
        CallError::Status(_) if error.is_passing() => ErrorCode::ExecutionClientUnavailable,
        CallError::Throttled | CallError::Timeout | CallError::Lost(_) => {
            ErrorCode::ExecutionClientUnavailable
        }
        CallError::Contradiction(_) => ErrorCode::ExecutionClientBehind,
        CallError::Status(_) | CallError::Unreadable(_) | CallError::NotServed(_) => {
            ErrorCode::ExecutionClientUnusable
        }
    }
}

fn of_refusal(rpc_code: i32) -> ErrorCode {
    if PASSING_RPC_ERRORS.contains(&rpc_code) {
        ErrorCode::ExecutionClientUnavailable
    } else {
        ErrorCode::ExecutionClientRefused
    }
}

/// The code for a keystore that does not open.
#[must_use]
pub const fn of_keystore(error: &crypto::keystore::KeystoreError) -> ErrorCode {
    use crypto::keystore::KeystoreError::{EmptyPassword, PasswordNeeded, WrongPassword};
    if matches!(error, WrongPassword | EmptyPassword | PasswordNeeded) {
        ErrorCode::WrongPassword
    } else {
        ErrorCode::InvalidArgument
    }
}
