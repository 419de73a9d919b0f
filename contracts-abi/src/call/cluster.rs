//! Stakers' calls that manage a whole cluster.

use alloy_primitives::{Address, B256, U256};

use super::{Call, ClusterRef, Generation};
use crate::abi::{SHARED, V1, V2};

/// Pays into a cluster of any owner.
#[must_use]
pub fn deposit(generation: Generation, owner: Address, into: ClusterRef, amount: U256) -> Call {
    let ClusterRef { operator_ids, cluster } = into;
    match generation {
        Generation::V1 => Call::unpaid(V1.calldata("deposit", &[&owner, &operator_ids, &amount, &cluster])),
        Generation::V2 => Call::paying(amount, V2.calldata("deposit", &[&owner, &operator_ids, &cluster])),
    }
}

/// Withdraws from one's own cluster.
#[must_use]
pub fn withdraw(from: ClusterRef, amount: U256) -> Call {
    let ClusterRef { operator_ids, cluster } = from;
    Call::unpaid(SHARED.calldata("withdraw", &[&operator_ids, &amount, &cluster]))
}

/// Liquidates the caller's own cluster, or any that cannot pay; its balance goes to the caller.
#[must_use]
pub fn liquidate(owner: Address, what: ClusterRef) -> Call {
    let ClusterRef { operator_ids, cluster } = what;
    Call::unpaid(SHARED.calldata("liquidate", &[&owner, &operator_ids, &cluster]))
}

/// Reactivates the caller's liquidated cluster and pays `amount` into it.
#[must_use]
pub fn reactivate(generation: Generation, what: ClusterRef, amount: U256) -> Call {
    let ClusterRef { operator_ids, cluster } = what;
    match generation {
        Generation::V1 => Call::unpaid(V1.calldata("reactivate", &[&operator_ids, &amount, &cluster])),
        Generation::V2 => Call::paying(amount, V2.calldata("reactivate", &[&operator_ids, &cluster])),
    }
}

/// v2 only: [`liquidate`] for a cluster that still pays in SSV.
#[must_use]
pub fn liquidate_legacy(owner: Address, what: ClusterRef) -> Call {
    let ClusterRef { operator_ids, cluster } = what;
    Call::unpaid(V2.calldata("liquidateSSV", &[&owner, &operator_ids, &cluster]))
}

/// v2 only: the caller's cluster pays in ether from now on, starting with `amount`. Its SSV balance is
/// refunded.
#[must_use]
pub fn migrate(what: ClusterRef, amount: U256) -> Call {
    let ClusterRef { operator_ids, cluster } = what;
    Call::paying(amount, V2.calldata("migrateClusterToETH", &[&operator_ids, &cluster]))
}

/// v2 only: sets the effective balance (whole ether) that a cluster is charged for, by a proof against the
/// oracles' root of `block`.
#[must_use]
pub fn update_balance(
    owner: Address,
    of: ClusterRef,
    block: u64,
    effective_balance: u32,
    proof: &[B256],
) -> Call {
    let ClusterRef { operator_ids, cluster } = of;
    Call::unpaid(V2.calldata(
        "updateClusterBalance",
        &[&block, &owner, &operator_ids, &cluster, &u64::from(effective_balance), &proof.to_vec()],
    ))
}
