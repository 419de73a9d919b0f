//! Why a ceremony failed, and because of whom.

use std::fmt;

use types::{Address, OperatorId, PublicKeyBytes};

/// What an operator did, or did not do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// No answer in time, or no connection.
    #[error("did not answer: {0}")]
    Silent(String),
    /// It says no.
    #[error("refused the request: \"{}\"", .0.replace('"', "'"))]
    Refused(String),
    /// Its part failed, and it does not say why: its log does.
    #[error("reported a ceremony failure; the reason is in that operator's log")]
    Failed,
    /// Not a message of the protocol.
    #[error("sent a malformed ceremony message: {0}")]
    Malformed(String),
    /// A message of another kind.
    #[error("sent an unexpected message of type {0}")]
    Kind(u64),
    /// A message of another ceremony.
    #[error("answered for a different ceremony")]
    OtherCeremony,
    /// Signed with a key that is not the operator's.
    #[error("signed with a key other than its known operator key")]
    Signer,
    /// The signature of a message is wrong.
    #[error("sent a message with an invalid signature")]
    Signature,
    /// It calls itself somebody else.
    #[error("identified itself as operator {0}")]
    OtherOperator(OperatorId),
    /// Its key for the ceremony is no point.
    #[error("sent an invalid exchange key")]
    ExchangeKey,
    /// Its commitments to the old shares do not agree with the proofs.
    #[error("sent commitments that do not match the proofs of the old shares")]
    OldShares,
    /// Its deals are not for the others, or not as many commitments as there must be.
    #[error("sent invalid deals: {0}")]
    Deals(&'static str),
    /// It says that others dealt badly.
    #[error("complained about the deals from operator {}", names(.0))]
    Complaint(Vec<OperatorId>),
    /// Others say that it dealt badly.
    #[error("sent bad deals, according to operator {}", names(.0))]
    BadDeal(Vec<OperatorId>),
    /// Its deals took so many seconds that others complained of not having them.
    #[error("took {0} s to send its deals")]
    Slow(u64),
    /// Its time ran out before it had read the deals, which were sent on in time.
    #[error("was too slow to process the deals")]
    Behind,
    /// It has another validator in mind.
    #[error("signed for a different validator, {0}")]
    ValidatorKey(PublicKeyBytes),
    /// Not the share that it was dealt.
    #[error("reported a share that does not match the deals: {0}")]
    ShareKey(PublicKeyBytes),
    /// It has another owner in mind.
    #[error("signed for a different owner, {0}")]
    Owner(Address),
    /// Not the length of an encrypted share.
    #[error("sent an encrypted share of the wrong length")]
    EncryptedShare,
    /// The signature of its proof is wrong.
    #[error("sent a proof with an invalid signature")]
    ProofSignature,
    /// A signature with its share is wrong.
    #[error("sent an invalid partial signature")]
    PartialSignature,
}

/// The ids as a list for people.
pub(crate) fn names(operators: &[OperatorId]) -> String {
    operators.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// A failed ceremony.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Failure {
    /// Who, and what of it.
    pub faults: Vec<(OperatorId, Fault)>,
    /// What nobody can be blamed for.
    pub other: Option<String>,
}

impl Failure {
    pub(crate) fn of_nobody(why: impl Into<String>) -> Self {
        Self { faults: Vec::new(), other: Some(why.into()) }
    }

    pub(crate) fn blame(&mut self, operator: OperatorId, fault: Fault) {
        if !self.faults.contains(&(operator, fault.clone())) {
            self.faults.push((operator, fault));
        }
    }

    /// The value, if nothing failed.
    pub(crate) fn or<T>(self, value: T) -> Result<T, Self> {
        if self.faults.is_empty() && self.other.is_none() { Ok(value) } else { Err(self) }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults = self.faults.iter().map(|(operator, fault)| format!("operator {operator} {fault}"));
        f.write_str(&faults.chain(self.other.clone()).collect::<Vec<_>>().join("; "))
    }
}

impl std::error::Error for Failure {}
