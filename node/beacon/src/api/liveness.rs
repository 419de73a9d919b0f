//! Which validators were seen at work (`POST /eth/v1/validator/liveness/{epoch}`).
//!
//! Best effort at the node: it knows what it saw itself, and only of the current and the previous epoch. So every node is asked, and one
//! that saw a validator outweighs all that did not. A node that does not answer in time is not waited for; one must.

use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::Result;
use crate::http::json::{Data, encode, read_json};
use crate::http::quoted::Quoted;
use crate::node::Node;
use crate::nodes::BeaconNodes;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use types::{Epoch, ValidatorIndex};

#[derive(Deserialize)]
struct LivenessJson {
    index: Quoted,
    is_live: bool,
}

#[derive(Deserialize)]
struct RewardsJson {
    total_rewards: Vec<RewardJson>,
}

/// Signed numbers in quotation marks. A missed vote costs something even in an inactivity leak, where a timely one earns nothing.
#[derive(Deserialize)]
struct RewardJson {
    validator_index: Quoted,
    source: String,
    target: String,
}

impl BeaconNodes {
    /// Whether a block has a timely attestation of these validators for an epoch that is too old for [`Self::liveness`].
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn attested(
        &self,
        epoch: Epoch,
        validators: &[ValidatorIndex],
    ) -> Result<Vec<(ValidatorIndex, bool)>> {
        let (call, path) = (Call::Rewards, format!("/eth/v1/beacon/rewards/attestations/{}", epoch.0));
        let indices: Vec<Quoted> = validators.iter().map(|index| Quoted(index.0)).collect();
        let answer = self
            .read(call, Request::post(path, encode(call, &indices)?), read_json::<Data<RewardsJson>>)
            .await?;
        let attested = |one: RewardJson| {
            (
                ValidatorIndex(one.validator_index.0),
                !(one.source.starts_with('-') && one.target.starts_with('-')),
            )
        };
        Ok(answer.data.total_rewards.into_iter().map(attested).collect())
    }

    /// Whether these validators were seen at work in `epoch`, by any node; in the order of their indices. A validator of which no node
    /// said anything is missing in the answer. No validators, no call.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn liveness(
        &self,
        epoch: Epoch,
        validators: &[ValidatorIndex],
    ) -> Result<Vec<(ValidatorIndex, bool)>> {
        if validators.is_empty() {
            return Ok(Vec::new());
        }
        let call = Call::Liveness;
        let indices: Vec<Quoted> = validators.iter().map(|index| Quoted(index.0)).collect();
        let path = format!("/eth/v1/validator/liveness/{}", epoch.0);
        let request = &Request::post(path, encode(call, &indices)?);
        let supervision = self.supervision();
        let ask = |node: Arc<Node>, deadline| async move {
            supervision.ask(&node, call, request, deadline, read_json::<Data<Vec<LivenessJson>>>).await
        };
        let answers = self.survey(call, ask).await?;
        let mut seen: BTreeMap<ValidatorIndex, bool> = BTreeMap::new();
        for item in answers.into_iter().flat_map(|answer| answer.data) {
            *seen.entry(ValidatorIndex(item.index.0)).or_default() |= item.is_live;
        }
        let asked: BTreeSet<ValidatorIndex> = validators.iter().copied().collect();
        seen.retain(|index, _| asked.contains(index));
        Ok(seen.into_iter().collect())
    }
}
