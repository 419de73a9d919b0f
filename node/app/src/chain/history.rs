//! What the commands read from the registry's events.

use alloy_primitives::{Address, B256};
use contracts_abi::{Cluster, ClusterRef, RegistryEvent, cluster_id, decode, topic, topics_with_cluster};
use crypto::rsa::OperatorPublicKey;
use std::collections::BTreeMap;
use types::OperatorId;

use super::error::ChainError;
use super::nonce;
use super::registry::{Found, Proof, Registry};
use crate::output::Output;

/// What the registry's events say of an owner and of some operators, oldest first. It is read in one go: each reading goes over the
/// whole chain.
pub struct History {
    owner: Address,
    events: Vec<RegistryEvent>,
    /// Blocks in which the execution client may have left something out.
    pub unchecked_blocks: u64,
}

impl History {
    /// Reads it from the chain.
    ///
    /// # Errors
    /// [`ChainError`]; also when the execution client does not have all of it.
    pub async fn read(
        registry: &Registry,
        owner: Address,
        operators: &[OperatorId],
        proof: Proof,
        out: Output,
    ) -> Result<Self, ChainError> {
        let mut kinds = topics_with_cluster();
        let mut about = vec![owner.into_word()];
        if !operators.is_empty() {
            kinds.extend(["OperatorAdded", "OperatorRemoved"].iter().filter_map(|name| topic(name)));
            about.extend(operators.iter().map(|id| B256::left_padding_from(&id.get().to_be_bytes())));
        }
        let Found { logs, unchecked } = registry.logs(&vec![kinds, about], proof, out).await?;
        // What does not decode has no effect anywhere, so it does not count here either.
        let events = logs.iter().filter_map(|log| decode(&log.topics, &log.data).ok().flatten()).collect();
        Ok(Self { owner, events, unchecked_blocks: unchecked })
    }

    /// The nonce that the owner's next registration must be signed for: the number of ValidatorAdded events so far,
    /// over all clusters, whatever nodes thought of them.
    #[must_use]
    pub fn next_nonce(&self) -> u64 {
        let is_registration = |event: &&RegistryEvent| matches!(event, RegistryEvent::ValidatorAdded { owner, .. } if *owner == self.owner);
        nonce::later(0, u64::try_from(self.events.iter().filter(is_registration).count()).unwrap_or(u64::MAX))
    }

    /// A cluster of the owner as its latest event left it; new if it has none.
    #[must_use]
    pub fn cluster(&self, operator_ids: &[OperatorId]) -> ClusterRef {
        let operator_ids: Vec<u64> = operator_ids.iter().map(|id| id.get()).collect();
        let wanted = cluster_id(self.owner, &operator_ids);
        let latest = self.events.iter().rev().filter_map(RegistryEvent::cluster);
        let latest = latest.into_iter().find(|(owner, ids, _)| cluster_id(*owner, ids) == wanted);
        ClusterRef { operator_ids, cluster: latest.map_or(Cluster::NEW, |(_, _, cluster)| cluster) }
    }

    /// The operators with these ids, in the order asked for. They must be among those that were read.
    ///
    /// # Errors
    /// [`ChainError`]: an operator is unknown or removed, or registered something that is no key.
    pub fn operators(&self, ids: &[OperatorId]) -> Result<Vec<RegisteredOperator>, ChainError> {
        let mut keys = BTreeMap::new();
        self.events.iter().for_each(|event| apply(&mut keys, event));
        ids.iter().map(|id| registered(&keys, *id)).collect()
    }
}

/// An operator as the chain knows it.
#[derive(Debug, Clone)]
pub struct RegisteredOperator {
    /// Its id.
    pub id: OperatorId,
    /// Its public key.
    pub key: OperatorPublicKey,
    /// The key as it was registered: base64 of PEM. Other tools compare operators by this text.
    pub text: String,
}

/// The first registration of an id counts; a removal ends it for good.
fn apply<'e>(keys: &mut BTreeMap<u64, Option<&'e [u8]>>, event: &'e RegistryEvent) {
    match event {
        RegistryEvent::OperatorAdded { operator_id, public_key, .. } => {
            keys.entry(*operator_id).or_insert(Some(public_key));
        }
        RegistryEvent::OperatorRemoved { operator_id } => {
            keys.insert(*operator_id, None);
        }
        RegistryEvent::ValidatorAdded { .. }
        | RegistryEvent::ValidatorRemoved { .. }
        | RegistryEvent::ValidatorExited { .. }
        | RegistryEvent::ClusterLiquidated { .. }
        | RegistryEvent::ClusterReactivated { .. }
        | RegistryEvent::FeeRecipientAddressUpdated { .. }
        | RegistryEvent::ClusterDeposited { .. }
        | RegistryEvent::ClusterWithdrawn { .. }
        | RegistryEvent::ClusterMigratedToEth { .. }
        | RegistryEvent::ClusterBalanceUpdated { .. }
        | RegistryEvent::OperatorFeeExecuted { .. }
        | RegistryEvent::Ignored { .. } => {}
    }
}

fn registered(keys: &BTreeMap<u64, Option<&[u8]>>, id: OperatorId) -> Result<RegisteredOperator, ChainError> {
    let text = keys.get(&id.get()).ok_or(ChainError::UnknownOperator { id })?;
    let text = text.ok_or(ChainError::RemovedOperator { id })?;
    let text = std::str::from_utf8(text).map_err(|_| ChainError::OperatorKey { id })?.to_owned();
    let key = OperatorPublicKey::from_base64(&text).map_err(|_| ChainError::OperatorKey { id })?;
    Ok(RegisteredOperator { id, key, text })
}
