//! Why our own share of a validator cannot be used.

use std::sync::Arc;

use crypto::rsa::ShareError;
use types::OperatorId;

use crate::state::State;
use crate::state::ports::ShareOpener;

/// The check that our own share of a validator does not pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareFault {
    /// It does not decrypt.
    #[error("it does not decrypt with this operator's key: it is damaged, or encrypted for another operator")]
    Decrypt,
    /// It decrypts to something that is no key.
    #[error("it decrypts to something that is no BLS secret key")]
    NoKey,
    /// It decrypts to the key of another share.
    #[error("it decrypts to another key than the registration names")]
    OtherKey,
    /// One of the three above. A remote signer does not tell which, as that would help to decrypt other shares.
    #[error("the signer finds that it does not decrypt to the key that the registration names")]
    Rejected,
    /// It was registered for another validator before.
    #[error("it belongs to another validator, which was registered with it first")]
    OtherValidator,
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

/// Finds out again what the rows on disk do not say: why a share is not usable.
pub(crate) fn explain(state: &mut State, own: Option<OperatorId>, decryptor: &dyn ShareOpener) {
    let Some(own) = own else { return };
    let is_open = |(_, row): &(_, &Arc<crate::state::rows::ShareRow>)| !row.usable && row.fault.is_none();
    let open: Vec<_> = state.shares.iter().filter(is_open).map(|(key, _)| *key).collect();
    for validator in open {
        let Some(key) = state.validators.get(&validator).and_then(|row| row.share_of(own)) else { continue };
        if let Some(row) = Arc::make_mut(&mut state.shares).get_mut(&validator) {
            // A remote signer that is down is asked again with the next blocks.
            let Ok(opened) = decryptor.check(&row.ciphertext, &key) else { return };
            let fault = opened.err().unwrap_or(ShareFault::OtherValidator);
            Arc::make_mut(row).fault = Some(fault);
        }
    }
}
