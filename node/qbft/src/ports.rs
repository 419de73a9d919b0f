//! The traits that the caller implements: value check, signature verification and leader selection. All are
//! synchronous and have no side effects.

use std::fmt;

use types::{OperatorId, Round, Slot};

use crate::ValueRefusal;

/// Decides whether a proposed QBFT value is acceptable. The check is created when an instance starts, with
/// all the data that it needs (slashing protection watermarks, the current epoch, our attestation data). So
/// it reads no clock and no disk.
pub trait ValueCheck: Send + Sync {
    /// Checks the encoded full data of a proposal.
    ///
    /// # Errors
    /// The first rule that the value breaks.
    fn check(&self, full_data: &[u8]) -> Result<(), ValueRefusal>;
}

/// Verifies the RSA signature of one committee member.
///
/// The caller verifies the outer signatures of received messages. Justifications and decided messages are
/// verified through this trait, as in ssv-spec.
pub trait VerifySigner: Send + Sync {
    /// Returns `true` if `signature` is the operator's PKCS#1 v1.5 signature over `digest`, the SHA-256 of an
    /// SSZ encoded `SSVMessage`. Returns `false` for an operator whose key is unknown.
    fn verify(&self, signer: OperatorId, digest: &[u8; 32], signature: &[u8]) -> bool;
}

/// Selects the leader of each QBFT round.
pub trait Leader: Send + Sync {
    /// Returns the operator who proposes in `round` at `height`.
    fn leader(&self, height: Slot, round: Round) -> OperatorId;
}

impl fmt::Debug for dyn ValueCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ValueCheck")
    }
}

impl fmt::Debug for dyn VerifySigner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("VerifySigner")
    }
}

impl fmt::Debug for dyn Leader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Leader")
    }
}

/// A value check that always fails, for an instance that only holds a decided message and was never started
/// here.
pub(crate) struct RefuseAllValues;

impl ValueCheck for RefuseAllValues {
    fn check(&self, _: &[u8]) -> Result<(), ValueRefusal> {
        Err(ValueRefusal { code: None, reason: "the instance was not started here" })
    }
}
