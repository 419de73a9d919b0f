//! Refusals of the vault and failures of its history.

use store::StoreError;
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::rules::RuleViolation;

/// Why the vault does not sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The share is not armed in this process.
    #[error("the share is not activated")]
    NotArmed,
    /// The history knows nothing of the share, so nothing can be excluded.
    #[error("the slashing protection database has no record of the share")]
    NoRecord,
    /// The history failed for this share: it signs nothing until the history takes writes again.
    #[error(
        "slashing protection database failure: this share cannot sign until the database is writable again"
    )]
    Stopped,
    /// The standby group has not confirmed the record.
    #[error("fenced: this machine is not the active member of its standby group")]
    Fenced,
    /// The object is for a time that has not come.
    #[error("cannot sign for future slot {slot}: the current slot is {now}")]
    Future {
        /// Of the object.
        slot: Slot,
        /// The current one.
        now: Slot,
    },
    /// The target of a vote is not the epoch of its slot.
    #[error("the attestation's target epoch {target} is not the epoch of slot {slot}")]
    TargetNotOfSlot {
        /// Of the vote.
        target: Epoch,
        /// Of the vote.
        slot: Slot,
    },
    /// Nobody asked for this exit, as far as the history knows.
    #[error(
        "voluntary exit not signed: the slashing protection database has no record that the owner requested it"
    )]
    NotRequested,
    /// The remote signer gave no usable answer.
    #[error("the remote signer is not available: see `capstan status`")]
    SignerDown,
    /// The remote signer answered with a refusal.
    #[error("the remote signer refused")]
    SignerRefused,
    /// Signing it could be slashed for.
    #[error("slashable: {0}")]
    Slashable(#[from] RuleViolation),
}

/// The signing history cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The database failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A row passed its checksum and is not laid out as the schema says.
    #[error(
        "malformed row in the slashing protection database (table `{table}`): replace only `history.redb` with its newest copy"
    )]
    Layout {
        /// The table.
        table: &'static str,
    },
    /// The standby group has not confirmed the record.
    #[error("{}", Refused::Fenced)]
    Fenced,
    /// The history belongs to a standby group, and the node is to run alone.
    #[error(
        "this slashing protection database belongs to a standby group, whose other machines may have signed more: set standby.etcd_urls \
         again. To leave the group, stop every machine and run `capstan standby dissolve` before you remove the setting"
    )]
    InGroup,
    /// A row of the standby group is not understood.
    #[error(
        "the shared slashing protection database has a row in an unsupported format: upgrade this machine"
    )]
    SharedLayout,
    /// A node counts slots otherwise than the history of its signer.
    #[error(
        "the slashing protection database was created with a different genesis time or slot length: check the network and the data directory"
    )]
    OtherClock,
    /// The history belongs to another beacon chain.
    #[error(
        "the slashing protection database belongs to the chain with genesis validators root {found}, the beacon node serves {expected}: \
         check the network and the data directory"
    )]
    OtherChain {
        /// Of the history.
        found: Root,
        /// Of the beacon node.
        expected: Root,
    },
}

impl HistoryError {
    /// True when trying again later may help.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        if let Self::Store(error) = self { error.may_pass() } else { !self.operator_must_decide() }
    }

    /// True when trying again cannot help and a person must choose (exit code 3 of the commands).
    #[must_use]
    pub const fn operator_must_decide(&self) -> bool {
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

/// Why shares cannot be armed.
#[derive(Debug, thiserror::Error)]
pub enum ArmError {
    /// The secret is not that of the share's public key.
    #[error("the secret key does not match share {share}")]
    KeyMismatch {
        /// Public key of the share.
        share: PublicKeyBytes,
    },
    /// Nobody here can decrypt the shares.
    #[error("encrypted shares need a remote signer")]
    NoRemote,
    /// The history failed; nothing was armed.
    #[error(transparent)]
    History(#[from] HistoryError),
}
