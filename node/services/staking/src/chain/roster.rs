//! Which validators each committee has, under any owner.
//!
//! Anyone can register any key, so a registration counts only with that key's signature. Checking 130,000 of
//! them takes minutes. So each keeps its signature, and only those that become evidence are checked.

use std::collections::{BTreeMap, HashMap};

use alloy_primitives::Address;
use checkpoint::{Row, Standing};
use contracts_abi::{RegistryEvent, topic, topics_with_cluster};
use crypto::owner_nonce;
use execution::ContractLog;
use keyshares::{ShareBlob, nonce};
use types::{COMMITTEE_SIZES, OperatorId, PublicKeyBytes, SignatureBytes};

use super::error::ChainError;
use super::eth::event;
use super::history::operator_topics;
use super::known_operators::KnownOperators;
use super::registry::Registry;

/// A registration, without its shares.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entry {
    pub key: PublicKeyBytes,
    pub owner: Address,
    /// The block of the registration.
    pub block: u64,
    /// Whether its shares have proofs; `None` if a checkpoint says that nodes accepted it.
    pub has_proofs: Option<bool>,
    nonce: u64,
    signature: SignatureBytes,
    /// Its place in [`Roster::clusters`].
    cluster: usize,
}

impl Entry {
    /// Whether the holder of the validator's key made this registration.
    pub fn is_signed(&self) -> bool {
        self.has_proofs.is_none() || owner_nonce::verify(&self.key, &self.signature, &self.owner, self.nonce)
    }
}

/// One owner's validators with one committee.
#[derive(Debug)]
pub(super) struct Cluster {
    /// Ascending.
    pub operators: Vec<OperatorId>,
    /// The block of its last reactivation, or 0; `None` while it is liquidated.
    pub active_since: Option<u64>,
    /// By key, and so in no order of age or state.
    pub validators: Vec<Entry>,
}

/// The registrations that stand.
#[derive(Default)]
pub(super) struct Roster {
    pub operators: KnownOperators,
    /// The last block that was read.
    pub last_block: u64,
    /// Their validators are filled in at the end.
    clusters: Vec<Cluster>,
    places: HashMap<(Address, Vec<u64>), usize>,
    validators: BTreeMap<PublicKeyBytes, Entry>,
    nonces: HashMap<Address, u64>,
}

impl Registry {
    /// Reads the checkpoint, if there is one, and the logs. These are not verified against the blocks.
    pub(super) async fn roster(&self) -> Result<Roster, ChainError> {
        let mut roster = self.fold_checkpoint(Roster::default(), Roster::apply_row).await?;
        let topics = vec![[topics_with_cluster(), operator_topics()].concat()];
        let added = topic("ValidatorAdded");
        let apply = |log: ContractLog| {
            // A registration that cannot be decoded uses up a nonce too.
            let owner = log.topics.get(1).filter(|_| log.topics.first() == added.as_ref());
            let nonce = owner.map_or(0, |owner| roster.use_nonce(Address::from_word(*owner)));
            if let Some(event) = event(&log) {
                roster.apply(log.block.number, nonce, &event);
            }
        };
        let last_block = self.each_log_since_checkpoint(topics, apply).await?;
        Ok(Roster { last_block, ..roster })
    }
}

impl Roster {
    /// Takes out the active clusters that have validators and one of these operators, which are ascending.
    pub fn take_clusters_of(&mut self, ids: &[OperatorId]) -> Vec<Cluster> {
        let mut clusters = std::mem::take(&mut self.clusters);
        let is_wanted = |cluster: &Cluster| {
            cluster.active_since.is_some() && cluster.operators.iter().any(|id| ids.binary_search(id).is_ok())
        };
        for entry in std::mem::take(&mut self.validators).into_values() {
            if let Some(cluster) = clusters.get_mut(entry.cluster).filter(|cluster| is_wanted(cluster)) {
                cluster.validators.push(entry);
            }
        }
        clusters.retain(|cluster| !cluster.validators.is_empty());
        clusters
    }

    fn use_nonce(&mut self, owner: Address) -> u64 {
        let next = self.nonces.entry(owner).or_default();
        std::mem::replace(next, nonce::later(*next, 1))
    }

    fn place_of(&mut self, owner: Address, ids: &[u64]) -> usize {
        let mut ids = ids.to_vec();
        ids.sort_unstable();
        *self.places.entry((owner, ids)).or_insert_with_key(|(_, ids)| {
            let operators = ids.iter().copied().map(OperatorId).collect();
            self.clusters.push(Cluster { operators, active_since: Some(0), validators: Vec::new() });
            self.clusters.len() - 1
        })
    }

    fn set_active(&mut self, owner: Address, ids: &[u64], is_active: bool, block: u64) {
        let place = self.place_of(owner, ids);
        let since = &mut self.clusters[place].active_since;
        *since = is_active.then(|| since.unwrap_or(block));
    }

    fn apply_row(&mut self, row: Row) {
        match row {
            Row::Operator(row) => self.operators.accept(row.id, &row.public_text),
            Row::Owner(row) => _ = self.nonces.insert(row.owner, row.next_nonce.into()),
            Row::Cluster(row) => self.set_active(row.owner, &row.operators, row.tuple.active, 0),
            Row::Registration(row) if matches!(row.standing, Standing::Active | Standing::Liquidated) => {
                let entry = Entry {
                    key: row.key,
                    owner: row.owner,
                    block: row.block,
                    has_proofs: None,
                    nonce: row.nonce.into(),
                    signature: SignatureBytes([0; 96]),
                    cluster: self.place_of(row.owner, &row.operators),
                };
                self.validators.insert(row.key, entry);
            }
            Row::Registration(_) => {}
        }
    }

    fn apply(&mut self, block: u64, nonce: u64, event: &RegistryEvent) {
        self.operators.apply(event);
        if let Some((owner, ids, tuple)) = event.cluster() {
            let is_active = tuple.active && !matches!(event, RegistryEvent::ClusterLiquidated { .. });
            self.set_active(owner, ids, is_active, block);
        }
        if let RegistryEvent::ValidatorAdded { owner, operator_ids: ids, public_key, shares, .. } = event
            && COMMITTEE_SIZES.contains(&ids.len())
            && ids.iter().all(|id| self.operators.is_accepted(*id))
            && let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice())
            && let Some(blob) = ShareBlob::split(shares, ids.len())
            // Nodes run the first valid registration of a key, and ignore later ones for good.
            && !self.validators.get(&key).is_some_and(Entry::is_signed)
        {
            let entry = Entry {
                key,
                owner: *owner,
                block,
                has_proofs: Some(blob.has_proofs()),
                nonce,
                signature: blob.signature,
                cluster: self.place_of(*owner, ids),
            };
            self.validators.insert(key, entry);
        } else if let RegistryEvent::ValidatorRemoved { owner, public_key, .. } = event
            && let Ok(key) = PublicKeyBytes::try_from(public_key.as_slice())
            && self.validators.get(&key).is_some_and(|entry| entry.owner == *owner)
        {
            self.validators.remove(&key);
        }
    }
}
