//! Why our own share of a validator cannot be used.

use std::sync::Arc;

use crypto::rsa::ShareError;
use types::OperatorId;

use crate::state::ports::ShareOpener;
use crate::state::rows::ValidatorRow;
use crate::state::{State, share_keys};

/// Why our own key share of a validator cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareFault {
    /// It does not decrypt.
    #[error(
        "the share does not decrypt with this operator's key: it is damaged, or encrypted for another operator"
    )]
    Decrypt,
    /// It decrypts, but not to a secret key.
    #[error("the decrypted share is not a BLS secret key")]
    NoKey,
    /// It decrypts to the key of another share.
    #[error("the decrypted share does not match its registered public key")]
    OtherKey,
    /// The remote signer cannot open it. It does not say why, as that would help to decrypt other shares.
    #[error("the remote signer reports that the share does not decrypt to its registered public key")]
    Rejected,
    /// It was registered for another validator before.
    #[error("the share belongs to another validator (registered earlier)")]
    OtherValidator,
    /// The checkpoint's share keys for the validator do not combine to its public key.
    #[error("this validator's share public keys in the checkpoint do not combine to its public key")]
    NotCombining,
    /// The checkpoint is unaudited, and another owner has registered the same key.
    #[error(
        "another account has registered the same validator key, and a checkpoint cannot prove which registration is valid: remove the \
         other registration, or wait for the audit (CHECKPOINTS.md)"
    )]
    RegisteredTwice,
    /// Only a checkpoint says that the share was not another validator's first.
    #[error(
        "the share is known only from an unaudited checkpoint, without a proof of its registration: add a source with proofs to \
         checkpoint.sources, or set execution.history_urls (CHECKPOINTS.md)"
    )]
    Unproven,
    /// Only a checkpoint names the fee recipient of the validator's owner.
    #[error(
        "the owner's fee recipient is known only from an unaudited checkpoint: add a source with proofs to checkpoint.sources, set \
         execution.history_urls, or have the owner set the fee recipient again (CHECKPOINTS.md)"
    )]
    RecipientUnproven,
    /// An unproven registration was removed. This share may really be that validator's, which may now run
    /// with other operators.
    #[error(
        "a removed validator of this operator was never proven, and this share could be a copy of its share: add a source with proofs to \
         checkpoint.sources, or set execution.history_urls (CHECKPOINTS.md)"
    )]
    UnprovenRemoved,
    /// Its registration was read under another time of the fork Glamsterdam, so other nodes may skip it.
    #[error(
        "the registration was read under other rules of the fork Glamsterdam, and is being read again: if this lasts, add a client \
         with the logs since the fork to execution.history_urls (REGISTRY.md)"
    )]
    OtherRules,
}

impl ShareFault {
    /// Whether a proof can fix it.
    #[must_use]
    pub const fn awaits_proof(self) -> bool {
        matches!(self, Self::Unproven | Self::RecipientUnproven | Self::UnprovenRemoved)
    }

    /// Whether the fault is a doubt about a checkpoint or an earlier reading; the audit always ends it.
    #[must_use]
    pub const fn waits(self) -> bool {
        self.awaits_proof() || matches!(self, Self::RegisteredTwice | Self::OtherRules)
    }
}

impl From<ShareError> for ShareFault {
    fn from(error: ShareError) -> Self {
        match error {
            ShareError::Decrypt => Self::Decrypt,
            ShareError::Plaintext => Self::NoKey,
            ShareError::PublicKey { .. } => Self::OtherKey,
        }
    }
}

/// Whether a validator's share keys combine to its public key.
pub(crate) fn share_keys_combine(row: &ValidatorRow) -> bool {
    share_keys::interpolate(&[row]) == [true]
}

/// Recomputes why shares are unusable, which is not stored on disk. A checkpoint's shares `must_combine`.
pub(crate) fn recompute(
    state: &mut State,
    own: Option<OperatorId>,
    decryptor: &dyn ShareOpener,
    must_combine: bool,
) {
    let Some(own) = own else { return };
    let is_open = |(_, row): &(_, &Arc<crate::state::rows::ShareRow>)| !row.usable && row.fault.is_none();
    let open: Vec<_> = state.shares.iter().filter(is_open).map(|(key, _)| *key).collect();
    for validator in open {
        let Some(key) = state.validators.get(&validator).and_then(|row| row.share_of(own)) else { continue };
        if let Some(row) = Arc::make_mut(&mut state.shares).get_mut(&validator) {
            // A remote signer that is down is asked again with the next blocks.
            let Ok(opened) = decryptor.check(&row.ciphertext, &key) else { return };
            let is_apart =
                must_combine && state.validators.get(&validator).is_some_and(|row| !share_keys_combine(row));
            let fault = opened.err().unwrap_or(if is_apart {
                ShareFault::NotCombining
            } else {
                ShareFault::OtherValidator
            });
            Arc::make_mut(row).fault = Some(fault);
        }
    }
}
