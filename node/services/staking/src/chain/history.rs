//! An owner's state, from the registry's events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alloy_primitives::{Address, B256};
use common::words::{listed, plural};
use contracts_abi::{Cluster, ClusterRef, Generation, RegistryEvent, topic, topics_with_cluster};
use execution::ContractLog;
pub use keyshares::split::RegisteredOperator;
use keyshares::{Item, nonce};
use types::{OperatorId, PublicKeyBytes};

use super::basis::CheckpointState;
use super::claims::{Claim, Claims};
use super::error::ChainError;
use super::eth::event;
use super::known_operators::KnownOperators;
use super::registry::{Found, Proof, Registry};
use super::share_keys::ShareKey;

/// Time limit for checking blocks for omitted registrations before a split, when nothing is paid yet.
const CHECK_BEFORE_SHARES: Duration = Duration::from_secs(60);

/// Topics of the events about an owner's clusters or fee recipient. Their second topic is the owner.
pub(super) fn owner_topics() -> Vec<B256> {
    topics_with_cluster().into_iter().chain(topic("FeeRecipientAddressUpdated")).collect()
}

pub(super) fn operator_topics() -> Vec<B256> {
    ["OperatorAdded", "OperatorRemoved"].into_iter().filter_map(topic).collect()
}

/// The state that the registry events of an owner and of operators lead to. Each read scans the whole chain,
/// or all blocks since the checkpoint.
pub struct History {
    /// The owner.
    pub owner: Address,
    /// State from the checkpoint.
    pub(super) before: CheckpointState,
    operators: KnownOperators,
    clusters: BTreeMap<Vec<OperatorId>, OwnCluster>,
    registrations: BTreeMap<PublicKeyBytes, Registration>,
    removed: BTreeSet<PublicKeyBytes>,
    next_nonce: u64,
    fee_recipient: Address,
    claims: Claims,
    /// Number of blocks whose logs are unverified and may be incomplete.
    pub unchecked_blocks: u64,
    /// The last block that was read.
    pub(crate) last_block: u64,
}

/// One of the owner's clusters.
#[derive(Default)]
struct OwnCluster {
    /// `None` if only a false checkpoint's registrations name the cluster.
    tuple: Option<Cluster>,
    validators: BTreeSet<PublicKeyBytes>,
}

fn to_ids(numbers: &[u64]) -> Vec<OperatorId> {
    numbers.iter().copied().map(OperatorId).collect()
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
        Ok(Self::of(owner, CheckpointState::default(), found, Claims::default()))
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
        Self::with_claims(registry, owner, keys, &[], proof).await
    }

    /// As [`Self::about`] the validators of these entries, and with any validator's use of their share keys.
    pub(crate) async fn about_shares(
        registry: &Registry,
        owner: Address,
        items: &[Item],
        proof: Proof,
    ) -> Result<Self, ChainError> {
        let keys: Vec<_> = items.iter().map(|item| item.data.public_key).collect();
        Self::with_claims(registry, owner, &keys, items, proof).await
    }

    async fn with_claims(
        registry: &Registry,
        owner: Address,
        keys: &[PublicKeyBytes],
        planned: &[Item],
        proof: Proof,
    ) -> Result<Self, ChainError> {
        registry.check_head().await?;
        let (before, found, claims) = Box::pin(registry.read_claims(owner, keys, planned, proof)).await?;
        let history = Self::of(owner, before, found, claims);
        if history.before.block.is_some() {
            Box::pin(registry.verify_checkpoint(&history, keys)).await?;
        }
        Ok(history)
    }

    fn of(owner: Address, mut before: CheckpointState, found: Found, claims: Claims) -> Self {
        let mut history = Self {
            owner,
            before: CheckpointState::default(),
            operators: KnownOperators::of_checkpoint(&before),
            clusters: BTreeMap::new(),
            registrations: BTreeMap::new(),
            removed: BTreeSet::new(),
            next_nonce: before.next_nonce(owner),
            fee_recipient: before.fee_recipient.unwrap_or(owner),
            claims,
            unchecked_blocks: found.unchecked,
            last_block: found.last_block,
        };
        for row in &before.clusters {
            history.clusters.entry(to_ids(&row.operators)).or_default().tuple = Some(row.tuple);
        }
        for row in before.registrations.iter_mut().filter(|row| row.owner == owner) {
            if row.standing == checkpoint::Standing::Removed {
                history.removed.insert(row.key);
            } else {
                let operators = to_ids(&row.operators);
                let shares = std::mem::take(&mut row.shares);
                history.add(
                    row.key,
                    Registration { block: row.block, nonce: row.nonce.into(), operators, shares },
                );
            }
        }
        history.before = before;
        for log in found.logs {
            history.extend(log.block.number, event(&log));
        }
        history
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
        history.with_all_validators(registry, operators, cluster).await
    }

    /// Returns this history if the contract confirms the validators of one or all clusters, and otherwise
    /// reads a verified one.
    pub(crate) async fn with_all_validators(
        self,
        registry: &Registry,
        operators: &[OperatorId],
        cluster: Option<&[OperatorId]>,
    ) -> Result<Self, ChainError> {
        // The logs since a checkpoint are verified.
        if registry.basis.is_some() {
            return Ok(self);
        }
        let clusters = cluster.map_or_else(|| self.clusters(), |ids| vec![ids.to_vec()]);
        let Some(ids) = self.first_mismatch(registry, &clusters).await? else { return Ok(self) };
        registry.out.warn(format_args!(
            "the execution client's logs do not match the validators of cluster {}: verifying them against the \
             blocks. A registry checkpoint (--node-url, --checkpoint) makes that quick",
            listed(&ids)
        ));
        Box::pin(Self::read(registry, self.owner, operators, Proof::Whole)).await
    }

    /// One of these clusters that has other validators in the contract.
    async fn first_mismatch(
        &self,
        registry: &Registry,
        clusters: &[Vec<OperatorId>],
    ) -> Result<Option<Vec<OperatorId>>, ChainError> {
        let mut keys = Vec::new();
        for ids in clusters {
            let own = self.validators_of(ids);
            if u32::try_from(own.len()) != Ok(self.cluster(ids).cluster.validator_count) {
                return Ok(Some(ids.clone()));
            }
            keys.extend(own);
        }
        if !registry.weighs_by_key() {
            return Ok(None);
        }
        // Missing both a removal and a registration leaves the count unchanged.
        let known = registry.has_validators(self.owner, &keys).await?;
        let gone = keys.iter().zip(known).find(|(_, is_known)| !is_known);
        Ok(gone.and_then(|(key, _)| Some(self.registrations.get(key)?.operators.clone())))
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

    /// Applies the next events, which are in `block`.
    pub(super) fn extend(&mut self, block: u64, events: impl IntoIterator<Item = RegistryEvent>) {
        for event in events {
            self.apply(block, event);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others change at most an operator or a tuple")]
    fn apply(&mut self, block: u64, event: RegistryEvent) {
        self.operators.apply(&event);
        if let Some((_, ids, tuple)) = event.cluster().filter(|(owner, ..)| *owner == self.owner) {
            self.clusters.entry(to_ids(ids)).or_default().tuple = Some(tuple);
        }
        match event {
            RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. }
                if owner == self.owner =>
            {
                let nonce = self.next_nonce;
                self.next_nonce = nonce::later(nonce, 1);
                if let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice()) {
                    self.add(key, Registration { block, nonce, operators: to_ids(&operator_ids), shares });
                }
            }
            RegistryEvent::ValidatorRemoved { owner, public_key, .. } if owner == self.owner => {
                if let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice()) {
                    self.forget(&key);
                    self.removed.insert(key);
                }
            }
            RegistryEvent::FeeRecipientAddressUpdated { owner, recipient } if owner == self.owner => {
                self.fee_recipient = recipient;
            }
            _ => {}
        }
    }

    fn add(&mut self, key: PublicKeyBytes, registration: Registration) {
        // The log of its removal may be missing.
        self.forget(&key);
        self.clusters.entry(registration.operators.clone()).or_default().validators.insert(key);
        self.registrations.insert(key, registration);
    }

    fn forget(&mut self, key: &PublicKeyBytes) {
        if let Some(registration) = self.registrations.remove(key)
            && let Some(cluster) = self.clusters.get_mut(&registration.operators)
        {
            cluster.validators.remove(key);
        }
    }

    /// The owner's validators that are registered now.
    #[must_use]
    pub const fn registrations(&self) -> &BTreeMap<PublicKeyBytes, Registration> {
        &self.registrations
    }

    /// Returns the claim on one of the queried keys.
    pub(crate) fn claim(&self, key: &PublicKeyBytes) -> Claim {
        self.claims.of(key)
    }

    /// The stored validator that has one of the queried share keys.
    pub(crate) fn user_of(&self, share_key: &ShareKey) -> Option<PublicKeyBytes> {
        self.claims.user_of(share_key)
    }

    /// Why nodes skip the owner's registration of a queried key, unless the reason is another owner.
    pub(crate) fn why_skipped(&self, key: &PublicKeyBytes) -> Option<String> {
        let claim = self.claim(key);
        let is_explained = claim.holder == Some(self.owner) || claim.ignored_for.is_some();
        if is_explained || !self.registrations.contains_key(key) {
            return None;
        }
        Some(
            claim
                .skipped
                .map_or_else(|| "the checkpoint lists it as ignored".to_owned(), |why| why.to_string()),
        )
    }

    /// The current validators of one of the owner's clusters.
    #[must_use]
    pub fn validators_of(&self, ids: &[OperatorId]) -> Vec<PublicKeyBytes> {
        self.clusters.get(ids).map(|cluster| cluster.validators.iter().copied().collect()).unwrap_or_default()
    }

    /// The operators of each cluster that the owner has ever had.
    #[must_use]
    pub fn clusters(&self) -> Vec<Vec<OperatorId>> {
        self.clusters
            .iter()
            .filter(|(_, cluster)| cluster.tuple.is_some())
            .map(|(ids, _)| ids.clone())
            .collect()
    }

    /// The owner's current fee recipient.
    #[must_use]
    pub const fn fee_recipient(&self) -> Address {
        self.fee_recipient
    }

    /// The keys that the owner has removed at some time.
    #[must_use]
    pub const fn removed(&self) -> &BTreeSet<PublicKeyBytes> {
        &self.removed
    }

    /// The nonce that the owner's next registration must be signed for: the number of `ValidatorAdded` events
    /// so far, over all clusters, valid or not.
    #[must_use]
    pub const fn next_nonce(&self) -> u64 {
        self.next_nonce
    }

    /// The latest state of one of the owner's clusters; new if unknown.
    #[must_use]
    pub fn cluster(&self, ids: &[OperatorId]) -> ClusterRef {
        ClusterRef {
            operator_ids: ids.iter().map(|id| id.get()).collect(),
            cluster: self.clusters.get(ids).and_then(|cluster| cluster.tuple).unwrap_or(Cluster::NEW),
        }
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
            if self.before.has_operator(operator.id) {
                Box::pin(registry.verify_operator(operator)).await?;
            }
        }
        Ok(operators)
    }

    fn unverified_operators(&self, ids: &[OperatorId]) -> Result<Vec<RegisteredOperator>, ChainError> {
        if let Some(&id) = ids.iter().find(|id| self.before.block.is_some() && !self.operators.has(**id)) {
            return Err(ChainError::UnlistedOperator { id });
        }
        ids.iter().map(|id| self.operators.usable(*id)).collect()
    }
}

/// A validator as it was registered.
#[derive(Debug, Clone)]
pub struct Registration {
    /// The block of the registration.
    pub block: u64,
    /// The owner's nonce that nodes check its signature with.
    pub nonce: u64,
    /// The committee.
    pub operators: Vec<OperatorId>,
    /// Signature, share keys and encrypted shares.
    pub shares: Vec<u8>,
}

impl Registration {
    /// Whether it matches this entry of a keyshares file.
    #[must_use]
    pub fn is_of(&self, item: &Item) -> bool {
        self.operators == item.payload.operator_ids && self.shares == item.payload.shares_data[..]
    }
}
