//! An owner's state, from the registry's events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alloy_primitives::{Address, B256};
use common::words::{listed, plural};
use contracts_abi::{Cluster, ClusterRef, Generation, RegistryEvent, cluster_id, topic, topics_with_cluster};
use crypto::rsa::OperatorPublicKey;
use execution::ContractLog;
use keyshares::acceptance::{self, Malformed};
pub use keyshares::split::RegisteredOperator;
use keyshares::{Item, nonce};
use types::{OperatorId, PublicKeyBytes};

use super::basis::CheckpointState;
use super::claims::{self, Claim};
use super::error::ChainError;
use super::eth::event;
use super::registry::{Found, Proof, Registry};

/// Time limit for checking blocks for omitted registrations before a split, when nothing is paid yet.
const CHECK_BEFORE_SHARES: Duration = Duration::from_secs(60);

/// Topics of the events about an owner's clusters or fee recipient. Their second topic is the owner.
pub(super) fn owner_topics() -> Vec<B256> {
    topics_with_cluster().into_iter().chain(topic("FeeRecipientAddressUpdated")).collect()
}

pub(super) fn operator_topics() -> Vec<B256> {
    ["OperatorAdded", "OperatorRemoved"].into_iter().filter_map(topic).collect()
}

/// The registry events of an owner and of operators, oldest first. Each read scans the whole chain, or all
/// blocks since the checkpoint.
pub struct History {
    /// The owner.
    pub owner: Address,
    /// State from the checkpoint.
    pub(super) before: CheckpointState,
    events: Vec<RegistryEvent>,
    /// The block of each event.
    blocks: Vec<u64>,
    claims: BTreeMap<PublicKeyBytes, Claim>,
    /// Number of blocks whose logs are unverified and may be incomplete.
    pub unchecked_blocks: u64,
    /// The last block that was read.
    pub(crate) last_block: u64,
}

impl History {
    /// Reads the history.
    ///
    /// # Errors
    /// [`ChainError`]; also if the execution client lacks some of the events.
    pub async fn read(
        registry: &Registry,
        owner: Address,
        operators: &[OperatorId],
        proof: Proof,
    ) -> Result<Self, ChainError> {
        if registry.basis.is_some() || (!operators.is_empty() && proof == Proof::Whole) {
            // More logs in one pass cost less than a second pass over every header.
            return Self::about(registry, owner, &[], proof).await;
        }
        registry.check_head().await?;
        let mut found = registry.logs(&vec![owner_topics(), vec![owner.into_word()]], proof).await?;
        if !operators.is_empty() {
            // Nodes ignore an operator whose key another one has, so all are needed.
            found.logs.append(&mut registry.logs(&vec![operator_topics()], proof).await?.logs);
            found.logs.sort_by_key(ContractLog::place);
        }
        Ok(Self::of(owner, CheckpointState::default(), &found, &[]))
    }

    /// Reads the history, including all operators and any owner's use of `keys`.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn about(
        registry: &Registry,
        owner: Address,
        keys: &[PublicKeyBytes],
        proof: Proof,
    ) -> Result<Self, ChainError> {
        registry.check_head().await?;
        let before = registry.read_checkpoint(owner, keys).await?;
        let history =
            Self::of(owner, before, &Box::pin(registry.logs_about(owner, keys, proof)).await?, keys);
        if history.before.block.is_some() {
            Box::pin(registry.verify_checkpoint(&history, keys)).await?;
        }
        Ok(history)
    }

    fn of(owner: Address, before: CheckpointState, found: &Found, keys: &[PublicKeyBytes]) -> Self {
        let decoded = |log: &ContractLog| Some((log.block.number, event(log)?));
        let (blocks, events) = found.logs.iter().filter_map(decoded).unzip();
        let claims =
            if keys.is_empty() { BTreeMap::new() } else { claims::replay(&before, &found.logs, owner, keys) };
        Self {
            owner,
            before,
            events,
            blocks,
            claims,
            unchecked_blocks: found.unchecked,
            last_block: found.last_block,
        }
    }

    /// Reads the history for the costs of one or all clusters. A validator with a missing log would count as
    /// 32 ETH. So validators are checked against the contract, which is quick, and on a mismatch the logs are
    /// verified against the blocks.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn read_for_costs(
        registry: &Registry,
        owner: Address,
        operators: &[OperatorId],
        cluster: Option<&[OperatorId]>,
    ) -> Result<Self, ChainError> {
        // Registry v1 charges by the count in the tuple.
        if registry.generation == Generation::V1 {
            return Box::pin(Self::read(registry, owner, operators, Proof::None)).await;
        }
        Self::read_for_validators(registry, owner, operators, cluster).await
    }

    /// Reads the history with all validators of one or all clusters, as the contract confirms.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn read_for_validators(
        registry: &Registry,
        owner: Address,
        operators: &[OperatorId],
        cluster: Option<&[OperatorId]>,
    ) -> Result<Self, ChainError> {
        let history = Box::pin(Self::read(registry, owner, operators, Proof::None)).await?;
        // The logs since a checkpoint are verified.
        if registry.basis.is_some() {
            return Ok(history);
        }
        for ids in cluster.map_or_else(|| history.clusters(), |ids| vec![ids.to_vec()]) {
            let keys = history.validators_of(&ids);
            // Missing both a removal and a registration leaves the count unchanged.
            if u32::try_from(keys.len()) != Ok(history.cluster(&ids).cluster.validator_count)
                || (registry.weighs_by_key() && registry.has_validators(owner, &keys).await?.contains(&false))
            {
                registry.out.warn(format_args!(
                    "the execution client's logs do not match the validators of cluster {}: verifying them against the \
                     blocks. A checkpoint (--node-url, --checkpoint) makes that quick",
                    listed(&ids)
                ));
                return Box::pin(Self::read(registry, owner, operators, Proof::Whole)).await;
            }
        }
        Ok(history)
    }

    /// Reads the history for new shares' nonces; warns if some blocks stay unchecked.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn read_for_shares(
        registry: &Registry,
        owner: Address,
        operators: &[OperatorId],
    ) -> Result<Self, ChainError> {
        let history = Self::read(registry, owner, operators, Proof::Within(CHECK_BEFORE_SHARES)).await?;
        if history.unchecked_blocks > 0 {
            registry.out.warn(format_args!(
                "the owner's nonce is derived from the execution client's logs, and {} could not be checked for \
                 omitted registrations within {} s. `capstan validator register` checks all blocks before it sends or shows a \
                 call; other tools do not",
                plural(history.unchecked_blocks, "block"),
                CHECK_BEFORE_SHARES.as_secs()
            ));
        }
        Ok(history)
    }

    /// Appends the events of a newly mined transaction.
    pub(super) fn extend(&mut self, block: u64, events: Vec<RegistryEvent>) {
        self.events.extend(events);
        self.blocks.resize(self.events.len(), block);
    }

    /// The owner's registrations in the checkpoint.
    fn checkpoint_rows(&self) -> impl Iterator<Item = &checkpoint::Registration> {
        self.before.registrations.iter().filter(|row| row.owner == self.owner)
    }

    /// The owner's validators that are registered now.
    #[must_use]
    pub fn registrations(&self) -> BTreeMap<PublicKeyBytes, Registration<'_>> {
        let (mut found, mut nonce) = (BTreeMap::new(), self.before.next_nonce(self.owner));
        for row in self.checkpoint_rows().filter(|row| row.standing != checkpoint::Standing::Removed) {
            let (block, shares) = (row.block, row.shares.as_slice());
            let operators = row.operators.iter().copied().map(OperatorId).collect();
            found.insert(
                row.key.0.as_slice(),
                Registration { block, nonce: row.nonce.into(), operators, shares },
            );
        }
        for (event, &block) in self.events.iter().zip(&self.blocks) {
            if let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = event
                && *owner == self.owner
            {
                let operators = operator_ids.iter().copied().map(OperatorId).collect();
                found.insert(public_key.as_slice(), Registration { block, nonce, operators, shares });
                nonce = nonce::later(nonce, 1);
            } else if let Some(key) = self.removed_key(event) {
                found.remove(key);
            }
        }
        found
            .into_iter()
            .filter_map(|(key, registration)| Some((key.try_into().ok()?, registration)))
            .collect()
    }

    /// Returns the claim on one of the queried keys.
    pub(crate) fn claim(&self, key: &PublicKeyBytes) -> Claim {
        self.claims.get(key).cloned().unwrap_or_default()
    }

    /// The current validators of one of the owner's clusters.
    #[must_use]
    pub fn validators_of(&self, ids: &[OperatorId]) -> Vec<PublicKeyBytes> {
        let all = self.registrations().into_iter();
        all.filter(|(_, registration)| registration.operators == ids).map(|(key, _)| key).collect()
    }

    /// The operators of each cluster that the owner has ever had.
    #[must_use]
    pub fn clusters(&self) -> Vec<Vec<OperatorId>> {
        let own =
            self.events.iter().filter_map(RegistryEvent::cluster).filter(|(owner, ..)| *owner == self.owner);
        let all: BTreeSet<_> = own
            .map(|(_, ids, _)| ids)
            .chain(self.before.clusters.iter().map(|row| row.operators.as_slice()))
            .collect();
        all.into_iter().map(|ids| ids.iter().copied().map(OperatorId).collect()).collect()
    }

    /// The owner's current fee recipient.
    #[must_use]
    pub fn fee_recipient(&self) -> Address {
        let named = |event: &RegistryEvent| {
            let RegistryEvent::FeeRecipientAddressUpdated { owner, recipient } = event else { return None };
            (*owner == self.owner).then_some(*recipient)
        };
        self.events.iter().rev().find_map(named).or(self.before.fee_recipient).unwrap_or(self.owner)
    }

    /// The keys that the owner has removed at some time.
    #[must_use]
    pub fn removed(&self) -> BTreeSet<&[u8]> {
        let before = self.checkpoint_rows().filter(|row| row.standing == checkpoint::Standing::Removed);
        self.events
            .iter()
            .filter_map(|event| self.removed_key(event))
            .chain(before.map(|row| row.key.0.as_slice()))
            .collect()
    }

    fn removed_key<'e>(&self, event: &'e RegistryEvent) -> Option<&'e [u8]> {
        let RegistryEvent::ValidatorRemoved { owner, public_key, .. } = event else { return None };
        (*owner == self.owner).then_some(public_key)
    }

    /// The nonce that the owner's next registration must be signed for: the number of `ValidatorAdded` events
    /// so far, over all clusters, valid or not.
    #[must_use]
    pub fn next_nonce(&self) -> u64 {
        let is_registration = |event: &&RegistryEvent| matches!(event, RegistryEvent::ValidatorAdded { owner, .. } if *owner == self.owner);
        nonce::later(
            self.before.next_nonce(self.owner),
            u64::try_from(self.events.iter().filter(is_registration).count()).unwrap_or(u64::MAX),
        )
    }

    /// The latest state of one of the owner's clusters; new if unknown.
    #[must_use]
    pub fn cluster(&self, operator_ids: &[OperatorId]) -> ClusterRef {
        let operator_ids: Vec<u64> = operator_ids.iter().map(|id| id.get()).collect();
        let wanted = cluster_id(self.owner, &operator_ids);
        let mut newest_first = self.events.iter().rev().filter_map(RegistryEvent::cluster);
        let latest = newest_first.find(|(owner, ids, _)| cluster_id(*owner, ids) == wanted);
        let before = self.before.clusters.iter().find(|row| row.operators == operator_ids);
        let cluster = latest.map(|(_, _, cluster)| cluster).or(before.map(|row| row.tuple));
        ClusterRef { operator_ids, cluster: cluster.unwrap_or(Cluster::NEW) }
    }

    /// The operators with these ids, in the order asked for. The history must have been read with operators.
    /// Shares are encrypted to these keys, so the contract must confirm each that is from a checkpoint.
    ///
    /// # Errors
    /// [`ChainError`]: an operator is unknown or removed, registered something that is no key, or has
    /// another key in the contract.
    pub async fn operators(
        &self,
        registry: &Registry,
        ids: &[OperatorId],
    ) -> Result<Vec<RegisteredOperator>, ChainError> {
        let operators = self.unverified_operators(ids)?;
        for operator in &operators {
            if self.before.operators.iter().any(|row| row.id == operator.id.get()) {
                Box::pin(registry.verify_operator(operator)).await?;
            }
        }
        Ok(operators)
    }

    fn unverified_operators(&self, ids: &[OperatorId]) -> Result<Vec<RegisteredOperator>, ChainError> {
        let mut known = checkpoint_operators(&self.before);
        self.events.iter().for_each(|event| apply_operator_event(&mut known, event));
        if let Some(&id) = ids.iter().find(|id| self.before.block.is_some() && !known.contains_key(&id.get()))
        {
            return Err(ChainError::UnlistedOperator { id });
        }
        ids.iter().map(|id| registered_operator(&known, *id)).collect()
    }
}

/// A validator as it was registered.
#[derive(Debug, Clone)]
pub struct Registration<'a> {
    /// The block of the registration.
    pub block: u64,
    /// The owner's nonce that nodes check its signature with.
    pub nonce: u64,
    /// The committee.
    pub operators: Vec<OperatorId>,
    /// Signature, share keys and encrypted shares.
    pub shares: &'a [u8],
}

impl Registration<'_> {
    /// Whether it matches this entry of a keyshares file.
    #[must_use]
    pub fn is_of(&self, item: &Item) -> bool {
        self.operators == item.payload.operator_ids && self.shares == &item.payload.shares_data[..]
    }
}

/// An operator's validity.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing<'e> {
    /// Holds its key, as text.
    Accepted(&'e [u8]),
    Ignored(Malformed),
    Removed,
}

pub(super) fn checkpoint_operators(before: &CheckpointState) -> BTreeMap<u64, Standing<'_>> {
    // An accepted registration's operators all existed then, so an operator that is not listed was removed
    // since.
    let accepted = before.registrations.iter().filter(|row| row.standing != checkpoint::Standing::Ignored);
    let mut known: BTreeMap<_, _> =
        accepted.flat_map(|row| &row.operators).map(|id| (*id, Standing::Removed)).collect();
    known.extend(before.operators.iter().map(|row| (row.id, Standing::Accepted(&row.public_text))));
    known
}

pub(super) fn apply_operator_event<'e>(known: &mut BTreeMap<u64, Standing<'e>>, event: &'e RegistryEvent) {
    if let RegistryEvent::OperatorAdded { operator_id, public_key, .. } = event {
        let is_id_taken = matches!(known.get(operator_id), Some(Standing::Accepted(_)));
        let accepted = Standing::Accepted(public_key);
        match acceptance::operator(is_id_taken, known.values().any(|other| *other == accepted)) {
            Ok(()) => _ = known.insert(*operator_id, accepted),
            Err(why) => _ = known.entry(*operator_id).or_insert(Standing::Ignored(why)),
        }
    } else if let RegistryEvent::OperatorRemoved { operator_id } = event {
        known.insert(*operator_id, Standing::Removed);
    }
}

fn registered_operator(
    known: &BTreeMap<u64, Standing<'_>>,
    id: OperatorId,
) -> Result<RegisteredOperator, ChainError> {
    let text = match *known.get(&id.get()).ok_or(ChainError::UnknownOperator { id })? {
        Standing::Accepted(text) => text,
        Standing::Ignored(why) => return Err(ChainError::IgnoredOperator { id, why }),
        Standing::Removed => return Err(ChainError::RemovedOperator { id }),
    };
    let text = std::str::from_utf8(text).map_err(|_| ChainError::OperatorKey { id })?.to_owned();
    let key =
        OperatorPublicKey::from_registered(text.as_bytes()).map_err(|_| ChainError::OperatorKey { id })?;
    Ok(RegisteredOperator { id, key, text })
}
