//! Fatal registry errors: those an operator must resolve, or a database that cannot be opened.

use store::{Generation, StoreError};
use types::Address;
use types::rules::UndatedFork;

use crate::state::ports::ArmFailed;

/// Why the registry cannot start or go on.
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// The database failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A row passed its checksum but does not match the schema's layout.
    #[error(
        "malformed row in the registry database (table `{table}`): move the directory `registry` away and start again; it is rebuilt \
         from the chain"
    )]
    Layout {
        /// The table.
        table: &'static str,
    },
    /// The data directory is for another network, chain or contract.
    #[error(
        "registry mismatch: this data directory has {what} {found}, but the configuration says {expected}: correct the \
         configuration, or use another data directory"
    )]
    OtherRegistry {
        /// What differs.
        what: &'static str,
        /// The stored value.
        found: String,
        /// In the configuration.
        expected: String,
    },
    /// The data directory is another operator's.
    #[error(
        "this data directory belongs to another operator key: use the key it was created with, or another data directory (never run two \
         instances of one operator)"
    )]
    OtherOperator,
    /// A share that this operator decrypted before no longer decrypts.
    #[error(
        "cannot decrypt a share that decrypted before: the private key does not match the public key; check the operator key file"
    )]
    OperatorKey,
    /// The slashing protection database was lost or replaced after arming shares.
    #[error(
        "the slashing protection database is missing or was replaced after the shares were activated. \
         Replace only `history.redb` with its newest copy. Only if there is none, and no other instance of this operator is \
         running, move the directory `registry` away as well: \
         every share is then reactivated at the current epoch"
    )]
    HistoryMissing,
    /// The signing history is old.
    #[error(
        "the slashing protection database is an outdated copy (revision {found}, but the shares were activated at revision {expected}): replace \
         `history.redb` with a newer copy. Only if there is none, and no other instance of this operator is running, move the directory \
         `registry` away: every share is then reactivated at the current epoch"
    )]
    HistoryOlder {
        /// Its generation.
        found: u64,
        /// The generation the registry expects.
        expected: u64,
    },
    /// Shares could not be armed at startup.
    #[error("shares could not be activated: {0}")]
    Arm(ArmFailed),
    /// The execution client serves another chain.
    #[error(
        "the execution client {url} is on chain {found}, expected chain {expected}: check `execution.urls` and \
         the network"
    )]
    OtherChain {
        /// Credential-free URL.
        url: String,
        /// Its chain id.
        found: u64,
        /// The network's chain id.
        expected: u64,
    },
    /// No contract at the configured address.
    #[error(
        "no contract at {contract} on execution client {url}: check `contract` in the network file, and that the client is on the \
         right chain"
    )]
    NoContract {
        /// Credential-free URL.
        url: String,
        /// The address.
        contract: Address,
    },
    /// No registration can be judged without the time of the fork.
    #[error(transparent)]
    UndatedFork(#[from] UndatedFork),
    /// The URLs are unusable.
    #[error("`execution.urls`: {0}")]
    Urls(&'static str),
    /// A worker thread died.
    #[error("registry worker exited unexpectedly: this is a bug, please report it with the log")]
    Worker,
}

impl RegistryError {
    /// True when trying again cannot help and a person must choose (exit code 3 of the commands).
    #[must_use]
    pub const fn operator_must_decide(&self) -> bool {
        match self {
            Self::Store(error) => error.operator_must_decide(),
            Self::Layout { .. }
            | Self::OtherRegistry { .. }
            | Self::OtherOperator
            | Self::OperatorKey
            | Self::HistoryMissing
            | Self::HistoryOlder { .. }
            | Self::OtherChain { .. }
            | Self::NoContract { .. }
            | Self::UndatedFork(_)
            | Self::Urls(_) => true,
            Self::Arm(_) | Self::Worker => false,
        }
    }

    pub(crate) const fn older(found: Generation, expected: Generation) -> Self {
        Self::HistoryOlder { found: found.0, expected: expected.0 }
    }
}
