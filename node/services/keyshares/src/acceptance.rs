//! The rules for which contract events nodes accept. The contract accepts, and charges for, much that they
//! ignore.
//!
//! The node validates events by these rules, and the staking commands do so before anything is paid. The
//! checks run in the published order.

/// Why an event was skipped. The database stores these codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[repr(u8)]
pub enum Malformed {
    /// Topics or data do not match the event. It has no effect.
    #[error("malformed event topics or data")]
    Undecodable = 1,
    /// An operator with this id exists.
    #[error("duplicate operator id")]
    OperatorExists = 2,
    /// Another operator has this key.
    #[error("the operator key is already registered to another operator")]
    OperatorKeyTaken = 3,
    /// No operator has this id.
    #[error("unknown operator id")]
    OperatorUnknown = 4,
    /// A registration without operators.
    #[error("the registration has no operators")]
    CommitteeEmpty = 5,
    /// More than 13 operators.
    #[error("the registration has more than 13 operators")]
    CommitteeTooLarge = 6,
    /// Not 4, 7, 10 or 13 operators.
    #[error("the registration must have 4, 7, 10 or 13 operators")]
    CommitteeSize = 7,
    /// A duplicate id.
    #[error("the registration has a duplicate operator")]
    CommitteeDuplicate = 8,
    /// An operator that does not exist.
    #[error("the registration has an unknown operator")]
    CommitteeUnknown = 9,
    /// The shares have the wrong length for the committee size.
    #[error("the shares have the wrong length for this committee")]
    SharesLength = 10,
    /// The signature or validator key is invalid, or another owner or nonce was signed.
    #[error("the owner-nonce signature does not verify")]
    Signature = 11,
    /// The validator belongs to another owner.
    #[error("the validator is registered by another owner")]
    OtherOwner = 12,
    /// Our own share does not decrypt to the registered share key. Affects only this operator.
    #[error("this operator's share is unusable")]
    OwnShare = 13,
    /// No validator has this key.
    #[error("unknown validator key")]
    ValidatorUnknown = 14,
    /// The layout from before Glamsterdam, in a block after it.
    #[error("the shares lack the proofs that the fork Glamsterdam requires")]
    ProofsMissing = 15,
    /// The layout of Glamsterdam, in a block before it.
    #[error("the shares have proofs, which are not valid before the fork Glamsterdam")]
    ProofsTooEarly = 16,
    /// A key, the signature or a proof is not a canonical point of its subgroup, or is the identity.
    #[error("a key or proof of the registration is not a valid point")]
    Encoding = 17,
    /// The share keys are invalid, or not those of a quorum's threshold for the validator's key.
    #[error("the share keys do not interpolate to the validator's key")]
    ShareKeys = 18,
    /// A share's proof of possession is not for this registration.
    #[error("a share's proof of possession does not verify")]
    Proof = 19,
    /// An operator has the same share key in another stored validator.
    #[error("a share key is already used by another validator")]
    ShareKeyTaken = 20,
}

impl Malformed {
    /// The number in the database.
    #[must_use]
    pub const fn code(self) -> u8 {
        self as u8
    }
}

/// Validates a new operator against the accepted, unremoved operators.
///
/// # Errors
/// Its id or key is already taken.
pub const fn operator(is_id_taken: bool, is_key_taken: bool) -> Result<(), Malformed> {
    match (is_id_taken, is_key_taken) {
        (true, _) => Err(Malformed::OperatorExists),
        (false, true) => Err(Malformed::OperatorKeyTaken),
        (false, false) => Ok(()),
    }
}
