//! Stakers' calls for their validators.

use alloy_primitives::{Address, U256};

use super::{Call, ClusterRef, Generation};
use crate::abi::{SHARED, V1, V2};

/// A validator to register.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assignment {
    /// The validator's key, 48 bytes.
    pub public_key: Vec<u8>,
    /// Owner-nonce signature, share public keys, encrypted shares. The contract does not validate them.
    pub shares: Vec<u8>,
}

/// Registers a validator in a cluster and pays `amount` into it.
#[must_use]
pub fn register(generation: Generation, validator: Assignment, to: ClusterRef, amount: U256) -> Call {
    let Assignment { public_key, shares } = validator;
    let ClusterRef { operator_ids, cluster } = to;
    match generation {
        Generation::V1 => Call::unpaid(
            V1.calldata("registerValidator", &[&public_key, &operator_ids, &shares, &amount, &cluster]),
        ),
        Generation::V2 => Call::paying(
            amount,
            V2.calldata("registerValidator", &[&public_key, &operator_ids, &shares, &cluster]),
        ),
    }
}

/// Registers several validators in a cluster, in order (each takes the owner's next nonce), and pays `amount`
/// into it once.
#[must_use]
pub fn bulk_register(
    generation: Generation,
    validators: Vec<Assignment>,
    to: ClusterRef,
    amount: U256,
) -> Call {
    let (keys, shares): (Vec<_>, Vec<_>) = validators.into_iter().map(|v| (v.public_key, v.shares)).unzip();
    let ClusterRef { operator_ids, cluster } = to;
    match generation {
        Generation::V1 => Call::unpaid(
            V1.calldata("bulkRegisterValidator", &[&keys, &operator_ids, &shares, &amount, &cluster]),
        ),
        Generation::V2 => Call::paying(
            amount,
            V2.calldata("bulkRegisterValidator", &[&keys, &operator_ids, &shares, &cluster]),
        ),
    }
}

/// Removes one validator from its operators.
#[must_use]
pub fn remove(public_key: Vec<u8>, from: ClusterRef) -> Call {
    let ClusterRef { operator_ids, cluster } = from;
    Call::unpaid(SHARED.calldata("removeValidator", &[&public_key, &operator_ids, &cluster]))
}

/// Removes several validators of one cluster from its operators.
#[must_use]
pub fn bulk_remove(public_keys: Vec<Vec<u8>>, from: ClusterRef) -> Call {
    let ClusterRef { operator_ids, cluster } = from;
    Call::unpaid(SHARED.calldata("bulkRemoveValidator", &[&public_keys, &operator_ids, &cluster]))
}

/// Asks the operators to sign a voluntary exit. May be repeated.
#[must_use]
pub fn exit(public_key: Vec<u8>, operator_ids: Vec<u64>) -> Call {
    Call::unpaid(SHARED.calldata("exitValidator", &[&public_key, &operator_ids]))
}

/// Asks for the voluntary exit of several validators of one cluster.
#[must_use]
pub fn bulk_exit(public_keys: Vec<Vec<u8>>, operator_ids: Vec<u64>) -> Call {
    Call::unpaid(SHARED.calldata("bulkExitValidator", &[&public_keys, &operator_ids]))
}

/// Sets the fee recipient of the caller's validators.
#[must_use]
pub fn set_fee_recipient(recipient: Address) -> Call {
    Call::unpaid(SHARED.calldata("setFeeRecipientAddress", &[&recipient]))
}
