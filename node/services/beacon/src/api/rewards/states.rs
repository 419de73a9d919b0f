//! Reads a block's post-state: the balances that rewards are checked against, and what else can change them.
//!
//! A state is requested by root, which ties it to the branch whatever the beacon node's head is. The block's
//! slot is the fallback if the root is not found, as with Prysm's head. An empty slot is never requested:
//! clients differ on whether its state is before or after the transition.

use super::{BlockHeader, CALL, RewardSource, indices, post};
use crate::api::queues::{self, PendingConsolidation, PendingDeposit};
use crate::http::error::CallError;
use crate::http::json::encode;
use crate::http::quoted::Quoted;
use crate::http::{Reply, Request};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use tokio::time::Instant;
use types::{Epoch, PublicKeyBytes, Root, ValidatorIndex};

/// Indices per GET request: a 2 kB URL.
const PER_GET: usize = 256;
/// Exceeds the ether supply.
const ALL_GWEI: i64 = 1 << 57;

/// A validator's record in a state, without its balance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct Stake {
    /// Its key.
    pub pubkey: PublicKeyBytes,
    /// Withdrawal credentials.
    pub withdrawal_credentials: Root,
    /// The effective balance, in gwei.
    #[serde(deserialize_with = "amount")]
    pub effective_balance: i64,
    /// Whether it is slashed.
    #[serde(default)]
    pub slashed: bool,
    /// First withdrawable epoch.
    #[serde(default, deserialize_with = "epoch")]
    pub withdrawable_epoch: Option<Epoch>,
}

impl RewardSource {
    /// Fetches balances after a block, in gwei. Validators that the node omits are missing.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn balances(
        &self,
        block: &BlockHeader,
        validators: &[ValidatorIndex],
    ) -> Result<BTreeMap<ValidatorIndex, i64>, CallError> {
        let rows: Vec<BalanceJson> = by_root_or_slot(block, |state| {
            self.rows(format!("{state}/validator_balances"), validators, post)
        })
        .await?;
        let mut balances = BTreeMap::new();
        for BalanceJson { index, balance } in rows {
            if balances.insert(ValidatorIndex(index.0), balance).is_some_and(|other| other != balance) {
                return Err(CallError::malformed("two balances of one validator"));
            }
        }
        Ok(balances)
    }

    /// Post-state validator records.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn stakes(
        &self,
        block: &BlockHeader,
        validators: &[ValidatorIndex],
    ) -> Result<BTreeMap<ValidatorIndex, Stake>, CallError> {
        let rows =
            by_root_or_slot(block, |state| self.rows(format!("{state}/validators"), validators, post_ids));
        Ok(by_index(rows.await?))
    }

    /// Validators at the head.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn stakes_at_head(
        &self,
        validators: &[ValidatorIndex],
    ) -> Result<BTreeMap<ValidatorIndex, Stake>, CallError> {
        let deadline = Instant::now() + self.nodes.budget(CALL).total;
        Ok(by_index(self.nodes.look_up(&self.node, CALL, validators, deadline).await?))
    }

    /// Fetches the sync committee of a block's state, by seat.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn sync_committee(&self, block: &BlockHeader) -> Result<Vec<ValidatorIndex>, CallError> {
        let ask = |state| self.ask::<CommitteeJson>(Request::get(format!("{state}/sync_committees")));
        let seats = by_root_or_slot(block, ask).await?.validators;
        if !(1..=512).contains(&seats.len()) {
            return Err(CallError::malformed("not a sync committee"));
        }
        Ok(seats.into_iter().map(|index| ValidatorIndex(index.0)).collect())
    }

    /// Fetches the finalized epoch after a block, or at the head if the node refuses that.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn finalized(&self, block: &BlockHeader) -> Result<Epoch, CallError> {
        let ask = |state| self.ask::<FinalityJson>(Request::get(format!("{state}/finality_checkpoints")));
        let told = match by_root_or_slot(block, ask).await {
            Err(CallError::Status { .. }) => ask(state_path(&"head")).await,
            told => told,
        };
        Ok(Epoch(told?.finalized.epoch.0))
    }

    /// Fetches the deposit queue after a block, in order.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn pending_deposits(&self, block: &BlockHeader) -> Result<Vec<PendingDeposit>, CallError> {
        let ask = |state| async move {
            let request = Request::get(format!("{state}/pending_deposits"));
            let request = request.up_to(queues::MAX_QUEUE_BYTES).prefer_ssz();
            let deadline = Instant::now() + self.nodes.budget(CALL).total;
            self.nodes.supervision().ask(&self.node, CALL, &request, deadline, clone_reply).await
        };
        let reply = by_root_or_slot(block, ask).await?;
        // Parse tens of megabytes off the threads that duties depend on.
        let read = tokio::task::spawn_blocking(move || queues::read_deposits(&reply)).await;
        read.map_err(CallError::malformed)?
    }

    /// Fetches the consolidation queue after a block, in order.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn pending_consolidations(
        &self,
        block: &BlockHeader,
    ) -> Result<Vec<PendingConsolidation>, CallError> {
        by_root_or_slot(block, |state| self.ask(Request::get(format!("{state}/pending_consolidations"))))
            .await
    }

    /// Fetches validator rows, by GET if POST is refused.
    async fn rows<T: DeserializeOwned>(
        &self,
        path: String,
        validators: &[ValidatorIndex],
        post: fn(String, &[ValidatorIndex]) -> Result<Request, CallError>,
    ) -> Result<Vec<T>, CallError> {
        let get = |some: &[ValidatorIndex]| {
            let ids: Vec<_> = some.iter().map(ToString::to_string).collect();
            Ok(Request::get(format!("{path}?id={}", ids.join(","))))
        };
        let parts = match self
            .ask_in_batches::<Vec<T>>(validators, usize::MAX, |some| post(path.clone(), some))
            .await
        {
            Err(CallError::Status { .. }) => None,
            parts => Some(parts?),
        };
        let parts = match parts {
            Some(parts) => parts,
            None => self.ask_in_batches(validators, PER_GET, get).await?,
        };
        Ok(parts.into_iter().flatten().collect())
    }
}

/// Calls `ask` with the path of the block's state: by root, or by slot if that is refused.
async fn by_root_or_slot<T, F: Future<Output = Result<T, CallError>>>(
    block: &BlockHeader,
    ask: impl Fn(String) -> F,
) -> Result<T, CallError> {
    if block.state != Root::ZERO {
        match ask(state_path(&block.state)).await {
            Err(CallError::Status { .. }) => {}
            answer => return answer,
        }
    }
    ask(state_path(&block.slot)).await
}

fn state_path(name: &impl std::fmt::Display) -> String {
    format!("/eth/v1/beacon/states/{name}")
}

fn clone_reply(reply: &Reply) -> Result<Reply, CallError> {
    Ok(reply.clone())
}

fn post_ids(path: String, validators: &[ValidatorIndex]) -> Result<Request, CallError> {
    #[derive(Serialize)]
    struct Ids {
        ids: Vec<Quoted>,
    }
    Ok(Request::post(path, encode(CALL, &Ids { ids: indices(validators) }).map_err(CallError::malformed)?))
}

fn by_index(rows: Vec<ValidatorJson>) -> BTreeMap<ValidatorIndex, Stake> {
    rows.into_iter().map(|one| (ValidatorIndex(one.index.0), one.validator)).collect()
}

pub(super) fn amount<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    let gwei = i64::try_from(Quoted::deserialize(deserializer)?.0).ok();
    gwei.filter(|gwei| *gwei < ALL_GWEI).ok_or_else(|| D::Error::custom("invalid amount"))
}

fn epoch<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Epoch>, D::Error> {
    Ok(Some(Epoch(Quoted::deserialize(deserializer)?.0)))
}

#[derive(Deserialize)]
struct BalanceJson {
    index: Quoted,
    #[serde(deserialize_with = "amount")]
    balance: i64,
}

#[derive(Deserialize)]
struct ValidatorJson {
    index: Quoted,
    validator: Stake,
}

#[derive(Deserialize)]
struct CommitteeJson {
    validators: Vec<Quoted>,
}

#[derive(Deserialize)]
struct FinalityJson {
    finalized: CheckpointJson,
}

#[derive(Deserialize)]
struct CheckpointJson {
    epoch: Quoted,
}
