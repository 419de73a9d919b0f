//! The traits that the caller implements: value check, signature verification and leader selection. All are
//! synchronous and have no side effects.

use std::fmt;

use types::{OperatorId, Round, Slot};

use crate::ValueRefusal;

/// Checks whether a proposed QBFT value is acceptable. The caller creates the check when an instance starts,
/// with all the data that it needs (slashing protection watermarks, the current epoch, our attestation data).
/// The check therefore reads neither the clock nor the disk.
pub trait ValueCheck: Send + Sync {
    /// Checks the encoded full data of a proposal.
    ///
    /// # Errors
    /// The first rule that the value breaks.
    fn check(&self, full_data: &[u8]) -> Result<(), ValueRefusal>;
}

/// Verifies the RSA signature of one committee member.
///
/// The caller verifies the signatures of each received message itself. The QBFT instance uses this trait to
/// verify decided messages and the messages embedded in justifications, as in ssv-spec.
pub trait SignatureVerifier: Send + Sync {
    /// Returns `true` if `signature` is the operator's PKCS#1 v1.5 signature over `digest`, the SHA-256 of an
    /// SSZ encoded `SSVMessage`. Returns `false` for an operator whose key is unknown.
    fn verify(&self, signer: OperatorId, digest: &[u8; 32], signature: &[u8]) -> bool;
}

/// Selects the leader of each QBFT round.
pub trait LeaderSelector: Send + Sync {
    /// Returns the operator who proposes in `round` at `height`.
    fn leader(&self, height: Slot, round: Round) -> OperatorId;
}

impl fmt::Debug for dyn ValueCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ValueCheck")
    }
}

impl fmt::Debug for dyn SignatureVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SignatureVerifier")
    }
}

impl fmt::Debug for dyn LeaderSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LeaderSelector")
    }
}

/// A value check that refuses every value. It is used for an instance that this node never started, and that
/// only stores a decided message.
pub(crate) struct RefuseAllValues;

impl ValueCheck for RefuseAllValues {
    /// Refuses every value, because this node never started the QBFT instance.
    fn check(&self, _: &[u8]) -> Result<(), ValueRefusal> {
        Err(ValueRefusal { code: None, reason: "the instance was not started here" })
    }
}
