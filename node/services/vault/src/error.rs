//! The reasons for refusing a signature, and the errors of the slashing protection database.

use store::StoreError;
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::rules::RuleViolation;

/// A result whose error is a [`HistoryError`], unless another type is named.
pub(crate) type Result<T, E = HistoryError> = std::result::Result<T, E>;

/// Why the vault refuses to sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignRefusal {
    /// The key share is not loaded for signing, or its slashing protection watermarks cannot be set yet
    /// because the node is not sure of the current slot.
    #[error("the share is not activated")]
    NotArmed,
    /// The database has no watermarks for the share, so a slashable conflict cannot be ruled out.
    #[error("the slashing protection database has no record of the share")]
    NoRecord,
    /// A write to the slashing protection database failed for this key share. The share signs nothing until
    /// the database has recovered.
    #[error(
        "slashing protection database failure: this share cannot sign until the database is writable again"
    )]
    Stopped,
    /// The etcd database that the operator's active and standby nodes share did not confirm a write. This
    /// node might no longer be the active one, so it must not sign.
    #[error("fenced: this machine is not the active member of its standby group")]
    Fenced,
    /// The attestation or block is for a future slot.
    #[error("cannot sign for future slot {slot}: the current slot is {now}")]
    Future {
        /// The message's slot.
        slot: Slot,
        /// The current slot.
        now: Slot,
    },
    /// The attestation's target epoch is not the epoch of its slot.
    #[error("the attestation's target epoch {target} is not the epoch of slot {slot}")]
    TargetNotOfSlot {
        /// As in the attestation.
        target: Epoch,
        /// As in the attestation.
        slot: Slot,
    },
    /// The voluntary exit is refused, because the database has no record that the validator's owner requested
    /// it.
    #[error(
        "voluntary exit not signed: the slashing protection database has no record that the owner requested it"
    )]
    NotRequested,
    /// The remote signer is unreachable, or its response is invalid.
    #[error("the remote signer is not available: see `capstan status`")]
    SignerDown,
    /// The remote signer refused the request.
    #[error("the remote signer refused")]
    SignerRefused,
    /// The signature could be slashable.
    #[error("slashable: {0}")]
    Slashable(#[from] RuleViolation),
}

/// Why the slashing protection database (the signing "history") cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The database failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A database row has a valid checksum, but its bytes do not have the format that its table requires.
    #[error(
        "malformed row in the slashing protection database (table `{table}`): replace only `history.redb` with its newest copy"
    )]
    Layout {
        /// The table.
        table: &'static str,
    },
    /// The etcd database that the operator's active and standby nodes share did not confirm a write. This
    /// node might no longer be the active one, so it must not sign.
    #[error("{}", SignRefusal::Fenced)]
    Fenced,
    /// The database was used in a group of active and standby nodes, but this node is now configured to run
    /// alone. Another node of the group may have signed more than this database records.
    #[error(
        "this slashing protection database belongs to a standby group, whose other machines may have signed more: set standby.etcd_urls \
         again. To leave the group, stop every machine and run `capstan standby dissolve` before you remove the setting"
    )]
    InGroup,
    /// A row of the standby group's shared database cannot be decoded.
    #[error(
        "the shared slashing protection database has a row in an unsupported format: upgrade this machine"
    )]
    SharedLayout,
    /// A node connected to the remote signer with a genesis time, slot length or epoch length that differs
    /// from the one in the signer's database.
    #[error(
        "the slashing protection database was created with a different genesis time or slot length: check the network and the data directory"
    )]
    OtherClock,
    /// The database belongs to another beacon chain.
    #[error(
        "the slashing protection database belongs to the chain with genesis validators root {found}, the beacon node serves {expected}: \
         check the network and the data directory"
    )]
    OtherChain {
        /// The database's root.
        found: Root,
        /// The beacon node's root.
        expected: Root,
    },
}

impl HistoryError {
    /// Returns `true` if the error may be transient, so that a retry can succeed.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        if let Self::Store(error) = self { error.may_pass() } else { !self.needs_manual_action() }
    }

    /// Returns `true` if no retry can fix the error, so the person who runs the node must intervene. CLI
    /// commands then exit with code 3.
    #[must_use]
    pub const fn needs_manual_action(&self) -> bool {
        match self {
            Self::Store(error) => error.operator_must_decide(),
            Self::Layout { .. }
            | Self::OtherChain { .. }
            | Self::InGroup
            | Self::OtherClock
            | Self::SharedLayout => true,
            Self::Fenced => false,
        }
    }
}

/// Why key shares could not be loaded for signing.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The secret key does not match the share's public key.
    #[error("the secret key does not match share {share}")]
    KeyMismatch {
        /// Public key of the share.
        share: PublicKeyBytes,
    },
    /// The shares are encrypted, and no remote signer is configured to decrypt them.
    #[error("encrypted shares need a remote signer")]
    NoRemote,
    /// The database failed, and no share was loaded.
    #[error(transparent)]
    History(#[from] HistoryError),
}
