//! Why an operator rejects an initiator's request.

use types::rules::Deployment;
use types::{Address, ByteList, Encode, ForkVersion, OperatorId};

use crate::committee::CommitteeError;
use crate::message::{ErrorText, Malformed};
use crate::protocol::Protocol;
use crate::terms::TermsError;

/// The error text for initiators when the real reason is withheld: it may concern a secret.
pub const FAILED: &str = "CEREMONY_FAILED";

/// A refusal.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Not a message of the protocol.
    #[error("malformed request or version mismatch: {0}")]
    Malformed(#[from] Malformed),
    /// A message of the wrong kind for this endpoint.
    #[error("unexpected message of type {0}")]
    Kind(u64),
    /// The versions are not [compatible](crate::protocol::is_compatible).
    #[error(
        "wrong version: remote {theirs} local {ours}; in Capstan, set the version with --protocol-version or dkg.protocol_version"
    )]
    Version {
        /// Their version.
        theirs: String,
        /// Our version.
        ours: String,
    },
    /// The network needs the other major version at this time.
    #[error("wrong version: this network needs {} of the protocol {}", .0, .0.period())]
    Protocol(Protocol),
    /// The request has the fields of another major version than it announces.
    #[error("malformed request or version mismatch: the request does not have the fields of {0}")]
    Fields(Protocol),
    /// The initiator's key or signature is invalid.
    #[error("invalid initiator signature")]
    Signature,
    /// An invalid committee.
    #[error(transparent)]
    Committee(#[from] CommitteeError),
    /// Invalid terms.
    #[error(transparent)]
    Terms(#[from] TermsError),
    /// The threshold is wrong for the committee's size.
    #[error("threshold {0} is wrong for this number of operators")]
    Threshold(u64),
    /// The request is for another chain.
    #[error("wrong network: the request has fork version {theirs}, this operator has {ours}")]
    Chain {
        /// The request's.
        theirs: ForkVersion,
        /// The operator's.
        ours: ForkVersion,
    },
    /// The request is for another contract or execution chain.
    #[error(
        "wrong network: the request is for contract {} on chain {}, this operator serves {} on chain {}",
        .theirs.contract, .theirs.chain_id, .ours.contract, .ours.chain_id
    )]
    Deployment {
        /// The request's.
        theirs: Deployment,
        /// The operator's.
        ours: Deployment,
    },
    /// Requests for several contracts at once.
    #[error("the request has validators of multiple networks: send one request per network")]
    Networks,
    /// The operator's execution client is on another chain, where the owner may be somebody else.
    #[error(
        "wrong network: the request is for chain {theirs}, this operator's execution client is on chain {ours}"
    )]
    ChainId {
        /// The request's.
        theirs: u64,
        /// The execution client's.
        ours: u64,
    },
    /// The committee does not have this operator, or with another id or key.
    #[error("operator {0} is not listed in the request, or is listed with a different key")]
    NotAMember(OperatorId),
    /// Identical committees.
    #[error("the old and new operators are the same: use resign instead of reshare")]
    SameCommittee,
    /// No validators.
    #[error("the request contains no validators")]
    Empty,
    /// Not one proof for each operator.
    #[error("the request needs one proof for each of its operators")]
    ProofCount,
    /// A proof of another validator or owner.
    #[error("a proof is for a different validator or owner")]
    OtherProof,
    /// A proof not signed by its operator.
    #[error("the proof of operator {0} has an invalid signature")]
    ForeignProof(OperatorId),
    /// Share keys that are not of this validator.
    #[error("inconsistent proofs: their shares do not combine to the validator key")]
    ProofsDisagree,
    /// Requests of several owners at once.
    #[error("the request has validators from multiple owners, including {0}: send one request per owner")]
    Owners(Address),
    /// The owner did not sign.
    #[error("the owner {0} did not sign this request")]
    NotTheOwner(Address),
    /// The owner's signature cannot be checked now.
    #[error("this operator cannot check the owner's signature: its execution client is not responding")]
    NoChain,
    /// A new operator has another key in the registry contract, or none.
    #[error("unverified operator key: the contract does not have the request's key for operator {0}")]
    UnverifiedKey(OperatorId),
    /// The new operators' keys cannot be checked now.
    #[error("this operator cannot verify the new operators' keys: its execution client is not responding")]
    KeysUnchecked,
    /// Duplicate ceremony id.
    #[error("duplicate ceremony id: start a new ceremony")]
    Known,
    /// Too many at once.
    #[error("too many ceremonies at once: try again in a minute")]
    Full,
    /// No such ceremony.
    #[error("unknown or finished ceremony")]
    Unknown,
    /// A message that is repeated or out of order.
    #[error("ceremony message out of order: a message was repeated or skipped")]
    Order,
    /// Not every operator's message is there.
    #[error("the ceremony message from operator {0} is missing")]
    Missing(OperatorId),
    /// Too few of the old operators.
    #[error("too few old operators: {found} participating, {needed} required")]
    TooFew {
        /// Present.
        found: usize,
        /// Required.
        needed: usize,
    },
    /// A message that its operator did not sign for this ceremony.
    #[error("round message rejected: wrong ceremony, bad signature or duplicate")]
    Round,
    /// Reason withheld.
    #[error("{FAILED}")]
    Failed,
}

impl Refusal {
    /// The body of the answer.
    #[must_use]
    pub fn to_body(&self) -> Vec<u8> {
        body(&self.to_string())
    }
}

/// Encodes an error response, cut to 512 bytes.
#[must_use]
pub fn body(text: &str) -> Vec<u8> {
    let bytes = text.as_bytes();
    let error = ByteList::try_from(bytes.get(..512).unwrap_or(bytes)).unwrap_or_default();
    ErrorText { error }.as_ssz_bytes()
}
