//! Validator rewards (`/eth/v1/beacon/rewards`), and the headers that identify their branch.
//!
//! Responses about one epoch are consistent only within one branch, and a lagging beacon node counts unseen
//! attestations as missed. So there is no failover here: a [`RewardSource`] is one beacon node, and a caller
//! that uses several must check that they are on one branch.

mod bodies;
pub(crate) mod payment;
mod rounding;
pub(crate) mod states;

use crate::http::call::Call;
use crate::http::error::{CallError, NodeName, Result};
use crate::http::json::{encode, read_json};
use crate::http::quoted::Quoted;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::nodes::BeaconNodes;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use types::{Epoch, Root, Slot, ValidatorIndex};

const CALL: Call = Call::Earnings;
/// Limit on one duty's reward or penalty: 4,398 ETH. An epoch's sum over all validators then cannot overflow.
const MAX_GWEI: u64 = 1 << 42;

/// The rewards for one attestation in gwei; a penalty is negative.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub struct VoteRewards {
    /// Source reward.
    #[serde(deserialize_with = "gwei")]
    pub source: i64,
    /// Target reward.
    #[serde(deserialize_with = "gwei")]
    pub target: i64,
    /// Head reward.
    #[serde(deserialize_with = "gwei")]
    pub head: i64,
    /// The inactivity penalty.
    #[serde(default, deserialize_with = "gwei")]
    pub inactivity: i64,
}

impl VoteRewards {
    /// Sum of all four.
    #[must_use]
    pub const fn total(self) -> i64 {
        self.source.saturating_add(self.target).saturating_add(self.head).saturating_add(self.inactivity)
    }
}

/// The attestation rewards of one epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AttestationRewards {
    /// Rewards of a perfect attestation, by effective balance in gwei. Grandine, Nimbus and Prysm give only
    /// the balances of the validators in the request.
    pub ideal: BTreeMap<u64, VoteRewards>,
    /// Actual rewards by validator, omitting validators reported with conflicting values.
    pub earned: BTreeMap<ValidatorIndex, VoteRewards>,
}

/// A block's place in the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlockHeader {
    /// Its root.
    pub root: Root,
    /// Its slot.
    pub slot: Slot,
    /// Parent block root.
    pub parent: Root,
    /// The proposer.
    pub proposer: ValidatorIndex,
    /// The post-state root; zero if it must not be used.
    pub state: Root,
}

/// One beacon node to query for rewards. Failures here do not count against its health, since no duty needs
/// rewards.
#[derive(Debug, Clone)]
pub struct RewardSource {
    nodes: BeaconNodes,
    node: Arc<Node>,
    is_spare: bool,
}

impl BeaconNodes {
    /// Lists the synced, non-optimistic beacon nodes, with the one that duties prefer last: a rewards query
    /// can take a node seconds.
    ///
    /// # Errors
    /// There is none.
    pub fn reward_sources(&self) -> Result<Vec<RewardSource>> {
        let (mut nodes, needed) = (self.usable(CALL)?, self.agreement());
        nodes.retain(|node| node.health().verified_head().is_some());
        if nodes.is_empty() {
            return Err(self.no_usable_node(CALL));
        }
        let source = |(place, node)| RewardSource { nodes: self.clone(), node, is_spare: place >= needed };
        Ok(nodes.into_iter().enumerate().rev().map(source).collect())
    }
}

impl RewardSource {
    /// Whether duties had enough better beacon nodes at the time.
    #[must_use]
    pub const fn is_spare(&self) -> bool {
        self.is_spare
    }

    /// Number of beacon nodes that must share a branch (`beacon.agreement`).
    #[must_use]
    pub fn agreement(&self) -> usize {
        self.nodes.agreement()
    }

    /// The node's name, without secrets.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.node.name
    }

    /// Fetches the header of `block`: `head`, a slot or a root. `None` if the beacon node has no such block.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn header(&self, block: String) -> Result<Option<BlockHeader>, CallError> {
        match self.ask_stateless::<HeaderJson>(Request::get(format!("/eth/v1/beacon/headers/{block}"))).await
        {
            Ok(HeaderJson { root, header: SignedJson { message } }) => Ok(Some(BlockHeader {
                root,
                slot: Slot(message.slot.0),
                parent: message.parent_root,
                proposer: ValidatorIndex(message.proposer_index.0),
                state: message.state_root,
            })),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Fetches an epoch's attestation rewards, known once the next epoch has ended. An empty list makes no
    /// request.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn attestation_rewards(
        &self,
        epoch: Epoch,
        validators: &[ValidatorIndex],
    ) -> Result<AttestationRewards, CallError> {
        let path = format!("/eth/v1/beacon/rewards/attestations/{epoch}");
        let parts: Vec<AttestationsJson> =
            self.ask_in_batches(validators, usize::MAX, |some| post(path.clone(), some)).await?;
        let (mut rewards, mut ambiguous) = (AttestationRewards::default(), BTreeSet::new());
        for part in parts {
            let ideal = part.ideal_rewards.into_iter().flatten();
            rewards.ideal.extend(ideal.map(|one| (one.effective_balance.0, one.rewards)));
            for one in part.total_rewards {
                let index = ValidatorIndex(one.validator_index.0);
                if rewards.earned.insert(index, one.rewards).is_some_and(|other| other != one.rewards) {
                    ambiguous.insert(index);
                }
            }
        }
        rewards.earned.retain(|index, _| !ambiguous.contains(index));
        rounding::round_down(&mut rewards);
        Ok(rewards)
    }

    /// Fetches a block's sync committee rewards and penalties, in gwei. Empty `members` means all, for which
    /// Prysm compares every validator of the chain with every seat.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn sync_rewards(
        &self,
        block: Root,
        members: &[ValidatorIndex],
    ) -> Result<BTreeMap<ValidatorIndex, i64>, CallError> {
        let path = format!("/eth/v1/beacon/rewards/sync_committee/{block}");
        let parts: Vec<Vec<MemberJson>> = if members.is_empty() {
            vec![self.ask(post(path, &[])?).await?]
        } else {
            self.ask_in_batches(members, usize::MAX, |some| post(path.clone(), some)).await?
        };
        let mut paid = BTreeMap::new();
        for part in parts {
            // Nimbus before 26.12.1 returns a row per seat. A node that ignores the list returns all members
            // each time.
            let mut sums = BTreeMap::<_, i64>::new();
            for one in part {
                let sum = sums.entry(ValidatorIndex(one.validator_index.0)).or_default();
                *sum = sum.saturating_add(one.reward);
            }
            paid.append(&mut sums);
        }
        if paid.is_empty() || paid.values().any(|gwei| gwei.unsigned_abs() >= MAX_GWEI) {
            return Err(CallError::malformed("not the rewards of a sync committee"));
        }
        Ok(paid)
    }

    /// Fetches a block's consensus reward, in gwei.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn block_reward(&self, block: &BlockHeader) -> Result<i64, CallError> {
        let path = format!("/eth/v1/beacon/rewards/blocks/{}", block.root);
        let answer: BlockJson = self.ask(Request::get(path)).await?;
        if answer.proposer_index.0 != block.proposer.0 || answer.total < 0 {
            return Err(CallError::Malformed(format!("not the reward for block {}", block.root)));
        }
        Ok(answer.total)
    }

    /// Fetches an epoch's proposers by slot. Not every client serves past epochs.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn proposers(&self, epoch: Epoch) -> Result<BTreeMap<Slot, ValidatorIndex>, CallError> {
        let duties: Vec<ProposerJson> =
            self.ask(Request::get(format!("/eth/v1/validator/duties/proposer/{epoch}"))).await?;
        Ok(duties.into_iter().map(|one| (Slot(one.slot.0), ValidatorIndex(one.validator_index.0))).collect())
    }

    /// Requests `at_once` validators at a time, or fewer if the beacon node rejects that many. An empty list
    /// makes no request, since it would mean every validator of the chain.
    async fn ask_in_batches<T: DeserializeOwned>(
        &self,
        mut validators: &[ValidatorIndex],
        mut at_once: usize,
        request: impl Fn(&[ValidatorIndex]) -> Result<Request, CallError>,
    ) -> Result<Vec<T>, CallError> {
        let (mut parts, deadline) = (Vec::new(), Instant::now() + self.nodes.budget(CALL).total);
        while !validators.is_empty() {
            let (some, rest) = validators.split_at(at_once.min(validators.len()));
            let (request, left) = (request(some)?, deadline.saturating_duration_since(Instant::now()));
            match self.ask_within(left, request).await {
                Ok(part) => {
                    parts.push(part);
                    validators = rest;
                }
                Err(CallError::Status { status: 400 | 413 | 414 | 422 | 431, .. }) if some.len() > 1 => {
                    at_once = some.len().div_ceil(4);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(parts)
    }

    async fn ask<T: DeserializeOwned>(&self, request: Request) -> Result<T, CallError> {
        self.ask_within(self.nodes.budget(CALL).total, request).await
    }

    /// For stateless requests.
    async fn ask_stateless<T: DeserializeOwned>(&self, request: Request) -> Result<T, CallError> {
        self.ask_within(self.nodes.budgets().common.total, request).await
    }

    async fn ask_within<T: DeserializeOwned>(
        &self,
        time: Duration,
        request: Request,
    ) -> Result<T, CallError> {
        let deadline = Instant::now() + time;
        let read = |reply: &Reply| match read_json::<AnswerJson<T>>(reply)? {
            AnswerJson { execution_optimistic: Some(true), .. } => Err(CallError::Optimistic),
            AnswerJson { data, .. } => Ok(data),
        };
        self.nodes.supervision().ask(&self.node, CALL, &request, deadline, read).await
    }
}

fn post(path: String, validators: &[ValidatorIndex]) -> Result<Request, CallError> {
    Ok(Request::post(path, encode(CALL, &indices(validators)).map_err(CallError::malformed)?))
}

fn indices(validators: &[ValidatorIndex]) -> Vec<Quoted> {
    validators.iter().map(|index| Quoted(index.0)).collect()
}

fn gwei<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Signed {
        Text(String),
        Number(i64),
    }
    let amount = match Signed::deserialize(deserializer)? {
        Signed::Text(text) => text.parse().ok(),
        Signed::Number(number) => Some(number),
    };
    amount
        .filter(|gwei: &i64| gwei.unsigned_abs() < MAX_GWEI)
        .ok_or_else(|| D::Error::custom("invalid reward"))
}

#[derive(Deserialize)]
struct AnswerJson<T> {
    execution_optimistic: Option<bool>,
    data: T,
}

#[derive(Deserialize)]
struct HeaderJson {
    root: Root,
    header: SignedJson,
}

#[derive(Deserialize)]
struct SignedJson {
    message: MessageJson,
}

#[derive(Deserialize)]
struct MessageJson {
    slot: Quoted,
    proposer_index: Quoted,
    parent_root: Root,
    #[serde(default)]
    state_root: Root,
}

#[derive(Deserialize)]
struct AttestationsJson {
    ideal_rewards: Option<Vec<IdealJson>>,
    total_rewards: Vec<EarnedJson>,
}

#[derive(Deserialize)]
struct IdealJson {
    effective_balance: Quoted,
    #[serde(flatten)]
    rewards: VoteRewards,
}

#[derive(Deserialize)]
struct EarnedJson {
    validator_index: Quoted,
    #[serde(flatten)]
    rewards: VoteRewards,
}

#[derive(Deserialize)]
struct MemberJson {
    validator_index: Quoted,
    #[serde(deserialize_with = "gwei")]
    reward: i64,
}

#[derive(Deserialize)]
struct BlockJson {
    proposer_index: Quoted,
    #[serde(deserialize_with = "gwei")]
    total: i64,
}

#[derive(Deserialize)]
struct ProposerJson {
    validator_index: Quoted,
    slot: Quoted,
}
