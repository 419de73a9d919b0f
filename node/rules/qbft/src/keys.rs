//! The RSA public keys of a committee's operators. Each key is parsed only once, because parsing a key takes
//! longer than verifying a signature with it.

use crypto::rsa::{OperatorPublicKey, RsaError};
use types::{CommitteeMember, OperatorId};

use crate::SignatureVerifier;

/// The RSA public keys of a committee's operators. A signature by any other operator fails verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitteeKeys {
    keys: Vec<(OperatorId, OperatorPublicKey)>,
}

impl CommitteeKeys {
    /// Creates the committee's key set from parsed RSA public keys. If an operator is listed twice, its first
    /// key is used.
    #[must_use]
    pub fn new(keys: Vec<(OperatorId, OperatorPublicKey)>) -> Self {
        Self { keys }
    }
}

impl TryFrom<&CommitteeMember> for CommitteeKeys {
    type Error = RsaError;

    /// Parses the PEM-encoded RSA public keys of all operators in the member's committee.
    fn try_from(member: &CommitteeMember) -> Result<Self, RsaError> {
        let keys = member.committee.iter().map(|operator| {
            OperatorPublicKey::try_from(&operator.public_key).map(|key| (operator.operator_id, key))
        });
        Ok(Self { keys: keys.collect::<Result<_, _>>()? })
    }
}

impl SignatureVerifier for CommitteeKeys {
    /// Returns `true` if `signer` is in the committee and `signature` is its RSA signature over `digest`.
    fn verify(&self, signer: OperatorId, digest: &[u8; 32], signature: &[u8]) -> bool {
        let entry = self.keys.iter().find(|(operator, _)| *operator == signer);
        entry.is_some_and(|(_, key)| key.verify_digest(digest, signature))
    }
}
