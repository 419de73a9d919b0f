//! Explanations of the contract's errors, with remedies. Errors that no operator's or staker's call raises
//! are shown by name only.

pub(super) fn explain_error(name: &str) -> Option<&'static str> {
    TABLE.iter().find(|(known, _)| *known == name).map(|(_, words)| *words)
}

pub(super) const TABLE: &[(&str, &str)] = &[
    ("AddressIsWhitelistingContract", "this is a whitelisting contract; set it as such, not as an account"),
    (
        "ApprovalNotWithinTimeframe",
        "a declared fee can be executed only within its window; wait for it, or declare the fee again if it has passed",
    ),
    ("CallerNotOwner", "the signing account does not own this"),
    (
        "CallerNotOwnerWithData",
        "the first account signed, but the second owns the operator; use the owner's key",
    ),
    ("CallerNotWhitelisted", "a private operator does not admit this account"),
    (
        "CallerNotWhitelistedWithData",
        "this operator is private and does not admit the signing account; ask its owner, or choose another operator",
    ),
    ("ClusterAlreadyEnabled", "the cluster is active, there is nothing to reactivate"),
    ("ClusterDoesNotExist", "this account has no cluster with these operators"),
    ("ClusterDoesNotExists", "this account has no cluster with these operators"),
    ("ClusterIsLiquidated", "the cluster is liquidated; reactivate it first"),
    ("ClusterNotLiquidatable", "only the owner may liquidate a cluster that can still pay"),
    ("EBBelowMinimum", "the effective balance is below 32 ETH a validator; give that of the whole cluster"),
    ("EBExceedsMaximum", "the effective balance is above 2048 ETH a validator; give it in whole ether"),
    ("EmptyPublicKeysList", "the list of validators is empty"),
    ("ETHTransferFailed", "the receiving account refused the ether"),
    ("ExceedValidatorLimit", "this operator has no room for the validators; choose another operator"),
    ("ExceedValidatorLimitWithData", "this operator has no room for the validators; choose another operator"),
    ("FeeExceedsIncreaseLimit", "the fee may not grow this much at once"),
    ("FeeIncreaseNotAllowed", "the fee may only be lowered here"),
    ("FeeTooHigh", "the operator fee is above the network's maximum"),
    ("FeeTooLow", "the operator fee is below the network's minimum; it may also be 0"),
    (
        "IncorrectClusterState",
        "the cluster has changed meanwhile; run the command again, it reads the latest state",
    ),
    ("IncorrectClusterVersion", "the cluster still pays in SSV tokens; migrate it to ether first"),
    ("IncorrectValidatorState", "the validator is not registered by this account with these operators"),
    (
        "IncorrectValidatorStateWithData",
        "this validator is not registered by the signing account with these operators",
    ),
    ("InsufficientBalance", "the balance is too small for this; pay in more, or take out less"),
    ("InvalidOperatorIdsLength", "a committee has 4, 7, 10 or 13 operators"),
    ("InvalidProof", "the proof does not lead from this cluster and balance to the oracles' root"),
    ("InvalidPublicKeyLength", "a validator's public key has 48 bytes"),
    ("InvalidWhitelistingContract", "this address does not implement ISSVWhitelistingContract"),
    (
        "LegacyOperatorFeeDeclarationInvalid",
        "the fee was declared before the upgrade to v2; declare it again",
    ),
    (
        "MaxPrecisionExceeded",
        "the amount must be a multiple of the contract's unit: 100000 wei, or 10000000 base units of SSV",
    ),
    ("MaxValueExceeded", "the amount is too big"),
    ("MustUseLatestRoot", "the oracles have committed a newer root; take block, balance and proof from that"),
    ("NoFeeDeclared", "there is no declared fee to execute or cancel"),
    (
        "OperatorAlreadyExists",
        "an operator with this public key was registered before; a key registers only once",
    ),
    ("OperatorDoesNotExist", "one of the operators is unknown or was removed; check the ids"),
    ("OperatorsListNotUnique", "an operator stands twice in the list"),
    ("PublicKeysSharesLengthMismatch", "there must be as many shares as public keys"),
    ("RootNotFound", "the oracles have committed no root for this block"),
    ("SameFeeChangeNotAllowed", "this fee is already the operator's fee"),
    ("StaleUpdate", "the cluster has this report already, or a newer one; wait for the oracles' next root"),
    ("TokenTransferFailed", "the token transfer failed; approve the amount for the registry first"),
    ("UnsortedOperatorsList", "the operator ids must be in ascending order"),
    ("UpdateTooFrequent", "the cluster's effective balance was set a short while ago; try again later"),
    ("ValidatorAlreadyExists", "the validator is already registered by this account"),
    ("ValidatorAlreadyExistsWithData", "this validator is already registered by the signing account"),
    ("ValidatorAlreadyRegistered", "this validator is already registered"),
    ("ValidatorDoesNotExist", "the validator is not registered by this account"),
    ("ZeroAddressNotAllowed", "the zero address is not allowed"),
];
