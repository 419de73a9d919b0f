//! Why a ceremony failed, and because of whom.

use std::fmt;

use types::{Address, OperatorId, PublicKeyBytes};

/// An operator's fault in a ceremony.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// No answer in time, or no connection.
    #[error("did not respond: {0}")]
    Silent(String),
    /// A refusal.
    #[error("refused the request: \"{}\"", .0.replace('"', "'"))]
    Refused(String),
    /// It reported a failure; the reason is only in its log.
    #[error("reported a ceremony failure; the reason is in that operator's log")]
    Failed,
    /// Not a message of the protocol.
    #[error("sent a malformed ceremony message: {0}")]
    Malformed(String),
    /// A message of another kind.
    #[error("sent an unexpected message of type {0}")]
    Kind(u64),
    /// A message of another ceremony.
    #[error("responded for a different ceremony")]
    OtherCeremony,
    /// Signed with a key that is not the operator's.
    #[error("signed with a key other than its known operator key")]
    Signer,
    /// The signature of a message is wrong.
    #[error("sent a message with an invalid signature")]
    Signature,
    /// It claims a different id.
    #[error("identified itself as operator {0}")]
    OtherOperator(OperatorId),
    /// Its ceremony key is invalid.
    #[error("sent an invalid exchange key")]
    ExchangeKey,
    /// Its commitments to the old shares do not agree with the proofs.
    #[error("sent commitments that do not match the proofs of the old shares")]
    OldShares,
    /// Its deals have the wrong receivers, or invalid commitments.
    #[error("sent invalid deals: {0}")]
    Deals(&'static str),
    /// It complained of others' deals.
    #[error("complained about the deals from operator {}", join_ids(.0))]
    Complaint(Vec<OperatorId>),
    /// Others complained of its deals.
    #[error("sent bad deals, according to operator {}", join_ids(.0))]
    BadDeal(Vec<OperatorId>),
    /// Its deals came late, after this many seconds, so that others complained.
    #[error("took {0} s to send its deals")]
    Slow(u64),
    /// It timed out before reading the deals, although they were relayed in time.
    #[error("was too slow to process the deals")]
    Behind,
    /// It signed for another validator.
    #[error("signed for a different validator, {0}")]
    ValidatorKey(PublicKeyBytes),
    /// Its share does not match deals.
    #[error("reported a share that does not match the deals: {0}")]
    ShareKey(PublicKeyBytes),
    /// It signed for another owner.
    #[error("signed for a different owner, {0}")]
    Owner(Address),
    /// Its encrypted share has a bad length.
    #[error("sent an encrypted share of the wrong length")]
    EncryptedShare,
    /// The signature of its proof is wrong.
    #[error("sent a proof with an invalid signature")]
    ProofSignature,
    /// A signature with its share is wrong.
    #[error("sent an invalid partial signature")]
    PartialSignature,
    /// Its share's proof of possession is missing or wrong.
    #[error("sent no valid proof of possession of its share")]
    ShareProof,
}

/// Joins the ids with commas.
pub(crate) fn join_ids(operators: &[OperatorId]) -> String {
    operators.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// A failed ceremony.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Failure {
    /// Faults, by operator.
    pub faults: Vec<(OperatorId, Fault)>,
    /// A cause with no one to blame.
    pub other: Option<String>,
    /// Whether deals came too late, so that the complaints may be unfounded.
    pub was_late: bool,
}

impl Failure {
    pub(crate) fn without_blame(why: impl Into<String>) -> Self {
        Self { other: Some(why.into()), ..Self::default() }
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
