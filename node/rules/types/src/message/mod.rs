//! Gossip messages, and the messages inside them.
//!
//! ```text
//! SignedSsvMessage  signatures, operator ids, full data
//!   SsvMessage      kind, message id, data = one of
//!     QbftMessage                consensus; justifications are SignedSsvMessages again
//!     PartialSignatureMessages   one operator's BLS signatures
//! ```
//!
//! Decoding is strict and canonical: a decoded message encodes to the same bytes, except for an empty list
//! inside consensus data (`lenient`). The two forks share every layout but differ in two list limits. The
//! types hold the larger limit, and [`Wire`] applies that of the fork.

mod lenient;
mod partial;
mod qbft;
mod signed;
mod ssv;
#[cfg(test)]
mod tests;

use ssz::{Decode, Encode};

use crate::role::SsvFork;

pub use partial::{PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType};
pub use qbft::{Justification, QbftMessage, QbftMessageType};
pub use signed::{MAX_FULL_DATA_LEN, RsaSignature, SignedSsvMessage, full_data_root};
pub use ssv::{MsgType, SsvMessage};

/// Bytes that do not decode, or a message that exceeds its fork's limits.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The bytes do not decode.
    #[error("{what} is not valid SSZ: {reason}")]
    Undecodable {
        /// The type that was expected.
        what: &'static str,
        /// The decoder's error.
        reason: String,
    },
    /// A list above the limit of its fork.
    #[error("{field} has length {len}, but {fork} allows {limit}")]
    OverLimit {
        /// The field.
        field: &'static str,
        /// Its length in items or bytes.
        len: usize,
        /// The fork's limit.
        limit: usize,
        /// The fork.
        fork: SsvFork,
    },
}

/// A message with limits that depend on the fork.
pub trait Wire: Encode + Decode {
    /// The type's name for errors.
    const NAME: &'static str;

    /// Checks the limits that the type itself cannot express.
    ///
    /// # Errors
    /// [`WireError::OverLimit`] with the field.
    fn check_limits(&self, fork: SsvFork) -> Result<(), WireError>;

    /// Encodes for `fork`.
    ///
    /// # Errors
    /// [`WireError::OverLimit`] above the fork's limits.
    fn to_wire(&self, fork: SsvFork) -> Result<Vec<u8>, WireError> {
        self.check_limits(fork)?;
        Ok(self.as_ssz_bytes())
    }

    /// Decodes under the limits of `fork`.
    ///
    /// # Errors
    /// [`WireError`].
    fn from_wire(bytes: &[u8], fork: SsvFork) -> Result<Self, WireError> {
        let message = Self::from_ssz_bytes(bytes)
            .map_err(|error| WireError::Undecodable { what: Self::NAME, reason: format!("{error:?}") })?;
        message.check_limits(fork)?;
        Ok(message)
    }
}

fn check_limit(field: &'static str, len: usize, limit: usize, fork: SsvFork) -> Result<(), WireError> {
    if len > limit {
        return Err(WireError::OverLimit { field, len, limit, fork });
    }
    Ok(())
}
