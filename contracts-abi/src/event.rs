//! The events of the registry, typed.

use alloy_primitives::{Address, U256};

use crate::cluster::Cluster;

/// A registry event. A node acts on or reports the first ten; it ignores the next four, but tools read the
/// cluster's state from them.
///
/// Fields are as in the log: lengths, order and uniqueness are not checked, because that is up to the code
/// that applies the event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RegistryEvent {
    /// A new operator.
    OperatorAdded {
        /// Assigned by the contract from 1; never reused.
        operator_id: u64,
        /// The account that registered it.
        owner: Address,
        /// The text of the public key, unwrapped; any bytes.
        public_key: Vec<u8>,
        /// Per block and validator.
        fee: U256,
    },
    /// An operator was removed.
    OperatorRemoved {
        /// Its id.
        operator_id: u64,
    },
    /// An operator announced a new fee, which it may execute after a waiting period.
    OperatorFeeDeclared {
        /// Which operator.
        operator_id: u64,
        /// Its owner.
        owner: Address,
        /// Per block and validator.
        fee: U256,
    },
    /// An operator's new fee took effect.
    OperatorFeeExecuted {
        /// Which operator.
        operator_id: u64,
        /// Its owner.
        owner: Address,
        /// Per block and validator.
        fee: U256,
    },
    /// A validator was assigned to operators; one event each, also in bulk calls.
    ValidatorAdded {
        /// The account that registered it.
        owner: Address,
        /// The committee, in the order of the shares.
        operator_ids: Vec<u64>,
        /// The validator's key.
        public_key: Vec<u8>,
        /// Owner-nonce signature, share public keys and encrypted shares.
        shares: Vec<u8>,
        /// State of the cluster afterwards.
        cluster: Cluster,
    },
    /// A validator was taken from its operators.
    ValidatorRemoved {
        /// The account that registered it.
        owner: Address,
        /// The committee.
        operator_ids: Vec<u64>,
        /// The validator's key.
        public_key: Vec<u8>,
        /// State of the cluster afterwards.
        cluster: Cluster,
    },
    /// The owner asks for a voluntary exit.
    ValidatorExited {
        /// The account that registered it.
        owner: Address,
        /// The committee.
        operator_ids: Vec<u64>,
        /// The validator's key.
        public_key: Vec<u8>,
    },
    /// A cluster was liquidated.
    ClusterLiquidated {
        /// The cluster's owner.
        owner: Address,
        /// The committee.
        operator_ids: Vec<u64>,
        /// State of the cluster afterwards.
        cluster: Cluster,
    },
    /// A liquidated cluster was reactivated.
    ClusterReactivated {
        /// The cluster's owner.
        owner: Address,
        /// The committee.
        operator_ids: Vec<u64>,
        /// State of the cluster afterwards.
        cluster: Cluster,
    },
    /// An owner set the fee recipient of its validators.
    FeeRecipientAddressUpdated {
        /// Whose validators.
        owner: Address,
        /// The new recipient.
        recipient: Address,
    },
    /// Someone paid into a cluster.
    ClusterDeposited {
        /// The cluster's owner, not the payer.
        owner: Address,
        /// The committee.
        operator_ids: Vec<u64>,
        /// State of the cluster afterwards.
        cluster: Cluster,
    },
    /// The owner withdrew funds.
    ClusterWithdrawn {
        /// The cluster's owner.
        owner: Address,
        /// The committee.
        operator_ids: Vec<u64>,
        /// State of the cluster afterwards.
        cluster: Cluster,
    },
    /// A cluster pays in ether from now on (v2.0.0).
    ClusterMigratedToEth {
        /// The cluster's owner.
        owner: Address,
        /// The committee.
        operator_ids: Vec<u64>,
        /// State of the cluster afterwards.
        cluster: Cluster,
    },
    /// The effective balance of a cluster was set (v2.0.0).
    ClusterBalanceUpdated {
        /// The cluster's owner.
        owner: Address,
        /// The committee.
        operator_ids: Vec<u64>,
        /// State of the cluster afterwards.
        cluster: Cluster,
    },
    /// Any other event, such as whitelists or administration. Not decoded.
    Ignored {
        /// Its name.
        name: &'static str,
    },
}

impl RegistryEvent {
    /// The state of a cluster that the event reports: owner, operator ids in registered order, tuple.
    #[must_use]
    pub fn cluster(&self) -> Option<(Address, &[u64], Cluster)> {
        match self {
            Self::ValidatorAdded { owner, operator_ids, cluster, .. }
            | Self::ValidatorRemoved { owner, operator_ids, cluster, .. }
            | Self::ClusterLiquidated { owner, operator_ids, cluster }
            | Self::ClusterReactivated { owner, operator_ids, cluster }
            | Self::ClusterDeposited { owner, operator_ids, cluster }
            | Self::ClusterWithdrawn { owner, operator_ids, cluster }
            | Self::ClusterMigratedToEth { owner, operator_ids, cluster }
            | Self::ClusterBalanceUpdated { owner, operator_ids, cluster } => {
                Some((*owner, operator_ids, *cluster))
            }
            Self::OperatorAdded { .. }
            | Self::OperatorRemoved { .. }
            | Self::OperatorFeeDeclared { .. }
            | Self::OperatorFeeExecuted { .. }
            | Self::ValidatorExited { .. }
            | Self::FeeRecipientAddressUpdated { .. }
            | Self::Ignored { .. } => None,
        }
    }
}
