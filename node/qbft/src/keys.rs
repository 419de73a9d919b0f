//! The RSA public keys of a committee's operators. They are parsed once, because parsing costs more than
//! verifying.

use crypto::rsa::{OperatorPublicKey, RsaError};
use types::{CommitteeMember, OperatorId};

use crate::VerifySigner;

/// The RSA public keys of a committee's operators. A signature by any other operator fails verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitteeKeys {
    keys: Vec<(OperatorId, OperatorPublicKey)>,
}

impl CommitteeKeys {
    /// Creates the set from parsed keys. If an operator is listed twice, its first key is used.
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

impl VerifySigner for CommitteeKeys {
    fn verify(&self, signer: OperatorId, digest: &[u8; 32], signature: &[u8]) -> bool {
        self.keys
            .iter()
            .find(|(operator, _)| *operator == signer)
            .is_some_and(|(_, key)| key.verify_digest(digest, signature))
    }
}
