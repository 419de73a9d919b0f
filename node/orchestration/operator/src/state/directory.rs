//! A snapshot of the SSV contract's operators, committees and validators, with all keys parsed.
//!
//! Parsing and checking a key costs more than using it, so each snapshot reuses the unchanged keys of the
//! previous one.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use duty::ValidatorKeys;
use registry::SharedMap;
use types::{Address, CommitteeId, MessageId, OperatorId, PublicKeyBytes, SsvFork, SubnetId};

use crate::state::condition::UnusableShare;
use crate::state::ranks::Cluster;

/// Number of slots by which the other operators may apply a reactivation later than this node. With thousands
/// of shares to decrypt, applying one can take more than a slot.
const REACTIVATION_WAIT_SLOTS: u64 = 2;

/// An SSV committee (a set of operators), whether or not this operator is a member.
#[derive(Debug, Clone)]
pub struct Committee {
    /// The committee's id.
    pub id: CommitteeId,
    /// The committee's operators, in ascending order.
    pub members: Vec<OperatorId>,
    /// The operators' keys.
    pub keys: Arc<qbft::CommitteeKeys>,
    /// The number of validators that the committee operates.
    pub validators: u32,
    /// Whether this node is a member of the committee, or observes it.
    pub ours: bool,
}

/// A validator of which this operator holds a key share.
#[derive(Debug, Clone)]
pub struct OwnValidator {
    /// The validator's public key.
    pub public_key: PublicKeyBytes,
    /// The owner's address on the SSV contract.
    pub owner: Address,
    /// The fee recipient that the owner has set, or else the owner's address.
    pub fee_recipient: Address,
    /// The committee that operates the validator.
    pub committee: CommitteeId,
    /// The public key of our key share. An observer node has no shares, and stores the validator's public key
    /// here.
    pub share: PublicKeyBytes,
    /// The parsed public keys of the validator and of all its shares.
    pub keys: Arc<ValidatorKeys>,
    /// Whether the validator's cluster is liquidated, in which case it has no duties.
    pub liquidated: bool,
    /// When the validator was registered or its cluster reactivated, in Unix milliseconds, if this process
    /// saw it happen.
    pub joined: Option<u64>,
}

/// The committee and liquidation state of a validator registered on the SSV contract, ours or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RegistryEntry {
    /// The committee that operates the validator.
    pub committee: CommitteeId,
    /// Whether the validator's cluster is liquidated.
    pub liquidated: bool,
}

/// A snapshot of the SSV contract's operators, committees and validators at one execution block.
#[derive(Debug, Clone, Default)]
pub struct RegistrySnapshot {
    /// The number of the last execution block applied to this snapshot.
    pub block: u64,
    /// This node's operator id, once it is registered.
    pub(crate) operator: Option<OperatorId>,
    /// Whether this node is an observer. Its "own" validators and committees are then those that it observes.
    pub(crate) is_observer: bool,
    /// Whether our validators belong to more than one owner. Validators with an unusable key share count too.
    pub(crate) has_several_owners: bool,
    pub(crate) committees: HashMap<CommitteeId, Arc<Committee>>,
    pub(crate) own: HashMap<PublicKeyBytes, Arc<OwnValidator>>,
    /// Validators assigned to this operator whose share cannot sign.
    pub(crate) unusable: HashMap<PublicKeyBytes, (CommitteeId, UnusableShare)>,
    /// Every validator on the network.
    pub(crate) validators: SharedMap<PublicKeyBytes, RegistryEntry>,
    /// Every operator on the network.
    pub(crate) operators: HashSet<OperatorId>,
    /// When this process last saw each of our clusters reactivated, in Unix milliseconds.
    pub(crate) reactivated_ms: HashMap<Cluster, u64>,
}

impl RegistrySnapshot {
    /// Returns the committee with this id.
    #[must_use]
    pub fn committee(&self, id: CommitteeId) -> Option<&Arc<Committee>> {
        self.committees.get(&id)
    }

    /// Returns the validator with this key, if we hold a share of it.
    #[must_use]
    pub fn own_validator(&self, key: &PublicKeyBytes) -> Option<&Arc<OwnValidator>> {
        self.own.get(key)
    }

    /// Returns the validator with this key if we hold a share of it and its cluster is not liquidated.
    pub(crate) fn operated_validator(&self, key: &PublicKeyBytes) -> Option<&Arc<OwnValidator>> {
        self.own_validator(key).filter(|own| !own.liquidated)
    }

    /// Returns `true` if we hold a share of the validator and its cluster is not liquidated.
    pub(crate) fn operates_validator(&self, key: &PublicKeyBytes) -> bool {
        self.operated_validator(key).is_some()
    }

    /// Records `now_ms` for the clusters that were reactivated since the previous snapshot, `before`, and
    /// keeps the earlier times of those that we still have.
    pub(crate) fn record_reactivations(&mut self, before: &Self, now_ms: u64) {
        let reactivation = |own: &Arc<OwnValidator>| {
            let cluster = (own.committee, own.owner);
            let was_liquidated = before.own_validator(&own.public_key)?.liquidated;
            Some((cluster, if was_liquidated { now_ms } else { *before.reactivated_ms.get(&cluster)? }))
        };
        self.reactivated_ms = self.operated_validators().filter_map(reactivation).collect();
    }

    /// Returns `true` if peers may ignore the validator's messages: its cluster is liquidated, or they may
    /// not have applied its reactivation yet.
    pub(crate) fn may_seem_liquidated(&self, own: &OwnValidator, now_ms: u64, slot_ms: u64) -> bool {
        // The absolute difference, so that a clock that is set back does not prolong the wait.
        let is_recent = |at: &u64| now_ms.abs_diff(*at) < slot_ms.saturating_mul(REACTIVATION_WAIT_SLOTS);
        own.liquidated || self.reactivated_ms.get(&(own.committee, own.owner)).is_some_and(is_recent)
    }

    /// Iterates over our validators whose clusters are not liquidated.
    pub(crate) fn operated_validators(&self) -> impl Iterator<Item = &Arc<OwnValidator>> {
        self.own.values().filter(|own| !own.liquidated)
    }

    /// Iterates over the validators of which we hold a share.
    pub fn own_validators(&self) -> impl Iterator<Item = &Arc<OwnValidator>> {
        self.own.values()
    }

    /// Iterates over the committees of which this operator is a member.
    pub fn own_committees(&self) -> impl Iterator<Item = &Arc<Committee>> {
        self.committees.values().filter(|committee| committee.ours)
    }

    /// Returns the gossip subnets of our committees in `fork`. A node without committees still joins one
    /// subnet, so that it has peers and relays messages from the start. ssv 2.3 picks that subnet at
    /// random (`operator/node.go`). We derive it from our operator id, so that it stays the same across
    /// restarts.
    pub(crate) fn subnets(&self, fork: SsvFork) -> BTreeSet<SubnetId> {
        let own: BTreeSet<_> =
            self.own_committees().map(|committee| SubnetId::of(fork, &committee.members)).collect();
        if own.is_empty() {
            self.operator.iter().map(|operator| SubnetId::of(fork, &[*operator])).collect()
        } else {
            own
        }
    }

    /// Returns all committees that use one of our subnets in these forks. Gossip validation needs the
    /// statuses of their validators to check their messages.
    pub(crate) fn committees_on_our_subnets(&self, forks: &[SsvFork]) -> HashSet<CommitteeId> {
        let mut on_our_subnets = HashSet::new();
        for fork in forks {
            let subnets = self.subnets(*fork);
            let is_heard = |committee: &Committee| subnets.contains(&SubnetId::of(*fork, &committee.members));
            let heard = self.committees.values().filter(|committee| is_heard(committee));
            on_our_subnets.extend(heard.map(|committee| committee.id));
        }
        on_our_subnets
    }

    /// Returns `true` if the message id belongs to one of our committees or, for single-validator roles, to
    /// one of our validators.
    pub(crate) fn is_own_message(&self, id: &MessageId) -> bool {
        if id.role().is_committee_role() {
            self.committee(id.committee_id()).is_some_and(|committee| committee.ours)
        } else {
            self.own.contains_key(&id.validator_key())
        }
    }

    /// Returns the number of validators registered on the SSV network.
    #[must_use]
    pub const fn validator_count(&self) -> usize {
        self.validators.len()
    }
}

#[cfg(test)]
impl RegistrySnapshot {
    /// Returns a registry snapshot for tests, with one validator of ours that has this fee recipient and is
    /// owned by [`Self::PAYING_OWNER`].
    pub(crate) fn with_fee_recipient(fee_recipient: Address) -> Self {
        let key = crypto::bls::SecretKey::from_be_bytes(&[1; 32]).unwrap().public_key().to_bytes();
        let own = OwnValidator {
            public_key: key,
            owner: Self::PAYING_OWNER,
            fee_recipient,
            committee: CommitteeId([3; 32]),
            share: key,
            keys: Arc::new(ValidatorKeys::parse(&key, Vec::new()).unwrap()),
            liquidated: false,
            joined: None,
        };
        Self { own: HashMap::from([(key, Arc::new(own))]), ..Self::default() }
    }

    pub(crate) const PAYING_OWNER: Address = Address::repeat_byte(2);
}
