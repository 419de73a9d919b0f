//! Which validators were seen live (`POST /eth/v1/validator/liveness/{epoch}`).
//!
//! Best effort: a beacon node knows only what it saw in the current and previous epoch. So every beacon node
//! is asked, and one sighting outweighs all that saw nothing. Slow nodes are not waited for, but one must
//! respond.

use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::Result;
use crate::http::json::{Data, encode, read_json};
use crate::http::quoted::Quoted;
use crate::node::Node;
use crate::node::health::Health;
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

/// Rewards as signed decimal strings. A missed attestation is penalised even in an inactivity leak, where a
/// timely one earns 0.
#[derive(Deserialize)]
struct RewardJson {
    validator_index: Quoted,
    source: String,
    target: String,
}

/// Nimbus 26.12.1 counts only the attestations on its own subnets, by default 2 of 64, and none in aggregates
/// or blocks. So it calls nearly every validator that attests elsewhere "not live".
fn hears_all_attesters(health: &Health) -> bool {
    !health.is_client("Nimbus")
}

impl BeaconNodes {
    /// Whether each validator has a timely attestation on chain, for an epoch too old for [`Self::liveness`].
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

    /// Whether any beacon node saw each validator live in `epoch`, ordered by index. Validators that no node
    /// reported on are omitted, and "not live" is no report from a node that is behind, or lately was, or
    /// that hears few attesters. An empty list makes no request.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn liveness(
        &self,
        epoch: Epoch,
        validators: &[ValidatorIndex],
    ) -> Result<Vec<(ValidatorIndex, bool)>> {
        self.ask_liveness(epoch, validators, hears_all_attesters).await
    }

    /// Like [`Self::liveness`], but with the "not live" of nodes that hear few attesters. For a caller who
    /// also asks about other validators, and so measures how many the nodes hear.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn liveness_of_sample(
        &self,
        epoch: Epoch,
        validators: &[ValidatorIndex],
    ) -> Result<Vec<(ValidatorIndex, bool)>> {
        self.ask_liveness(epoch, validators, |_| true).await
    }

    async fn ask_liveness(
        &self,
        epoch: Epoch,
        validators: &[ValidatorIndex],
        hears_enough: fn(&Health) -> bool,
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
            let read = read_json::<Data<Vec<LivenessJson>>>;
            let mut answer = supervision.ask(&node, call, request, deadline, read).await?;
            let report = node.health().report(std::time::Instant::now(), self.budgets().keep_up);
            let would_know = report.is_serving && report.has_kept_up && hears_enough(&node.health());
            answer.data.retain(|one| one.is_live || would_know);
            Ok(answer)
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
