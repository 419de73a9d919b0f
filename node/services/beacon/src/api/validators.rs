//! Validator statuses and balances, and the duties that each status allows.

use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::{CallError, Result};
use crate::http::json::{Data, read_json};
use crate::http::quoted::Quoted;
use crate::node::Node;
use crate::node::lookup::{KEYS_PER_POST, Lookup};
use crate::nodes::BeaconNodes;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use tokio::time::Instant;
use types::{Epoch, PublicKeyBytes, Root, ValidatorIndex};

pub use types::status::ValidatorStatus;

const PATH: &str = "/eth/v1/beacon/states/head/validators";

/// One validator at the head state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validator {
    /// Its key.
    pub public_key: PublicKeyBytes,
    /// Its index, fixed for life.
    pub index: ValidatorIndex,
    /// Its status.
    pub status: ValidatorStatus,
    /// First active epoch; the far future if not scheduled.
    pub activation_epoch: Epoch,
    /// First inactive epoch; the far future if not scheduled.
    pub exit_epoch: Epoch,
}

impl Validator {
    /// Whether it attests in `epoch` (`ssv protocol/v2/types/ssvshare.go`, `IsAttesting`).
    #[must_use]
    pub fn attests_in(&self, epoch: Epoch) -> bool {
        match self.status {
            ValidatorStatus::ActiveOngoing | ValidatorStatus::ActiveExiting => true,
            ValidatorStatus::PendingQueued => self.activation_epoch <= epoch,
            ValidatorStatus::PendingInitialized
            | ValidatorStatus::ActiveSlashed
            | ValidatorStatus::ExitedUnslashed
            | ValidatorStatus::ExitedSlashed
            | ValidatorStatus::WithdrawalPossible
            | ValidatorStatus::WithdrawalDone
            | ValidatorStatus::Unrecognised => false,
        }
    }

    /// Whether the validator may be in a sync committee in `epoch`: it attests, or it exited in this or the
    /// previous sync committee period of `epochs_per_period` epochs (`ssv protocol/v2/types/ssvshare.go`,
    /// `IsParticipating`).
    #[must_use]
    pub fn syncs_in(&self, epoch: Epoch, epochs_per_period: u64) -> bool {
        let left = match self.status {
            ValidatorStatus::ExitedUnslashed
            | ValidatorStatus::ExitedSlashed
            | ValidatorStatus::WithdrawalPossible
            | ValidatorStatus::ActiveSlashed => true,
            ValidatorStatus::PendingInitialized
            | ValidatorStatus::PendingQueued
            | ValidatorStatus::ActiveOngoing
            | ValidatorStatus::ActiveExiting
            | ValidatorStatus::WithdrawalDone
            | ValidatorStatus::Unrecognised => false,
        };
        let period = |epoch: Epoch| epoch.0.checked_div(epochs_per_period).unwrap_or(0);
        let recently = epoch >= self.exit_epoch && period(epoch).saturating_sub(period(self.exit_epoch)) <= 1;
        self.attests_in(epoch) || (left && recently)
    }
}

/// A validator with its stake, in gwei.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Balance {
    /// The record.
    pub validator: Validator,
    /// Withdrawal credentials.
    pub withdrawal_credentials: Root,
    /// Effective balance.
    pub effective: u64,
    /// Full balance.
    pub actual: u64,
}

impl BeaconNodes {
    /// Fetches validators at the head, omitting keys that the chain does not know. Uses batches of 512, or
    /// smaller ones and GET if a beacon node refuses that. Results are in the order that the nodes return.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError); a batch that fails fails the call.
    pub async fn validators(&self, keys: &[PublicKeyBytes]) -> Result<Vec<Validator>> {
        Ok(self
            .entries::<ValidatorJson>(Call::Validators, keys)
            .await?
            .into_iter()
            .map(Validator::from)
            .collect())
    }

    /// Fetches validator balances, by key or by index.
    ///
    /// # Errors
    /// As [`Self::validators`].
    pub async fn balances(&self, ids: &[impl ToString + Sync]) -> Result<Vec<Balance>> {
        Ok(self.entries::<BalanceJson>(Call::Stakes, ids).await?.into_iter().map(Balance::from).collect())
    }

    async fn entries<T: DeserializeOwned>(
        &self,
        call: Call,
        keys: &[impl ToString + Sync],
    ) -> Result<Vec<T>> {
        let mut found = Vec::with_capacity(keys.len());
        for batch in keys.chunks(KEYS_PER_POST) {
            let ask =
                |node: Arc<Node>, deadline| async move { self.look_up(&node, call, batch, deadline).await };
            found.extend(self.read_with(call, ask).await?);
        }
        Ok(found)
    }

    /// Queries one node, adapting the request.
    pub(super) async fn look_up<T: DeserializeOwned>(
        &self,
        node: &Node,
        call: Call,
        mut keys: &[impl ToString + Sync],
        deadline: Instant,
    ) -> Result<Vec<T>, CallError> {
        let mut form = node.health().lookup;
        let mut found = Vec::new();
        while !keys.is_empty() {
            let (part, rest) = keys.split_at(form.keys().min(keys.len()));
            let (request, read) = (request(form, part), read_json::<Data<Vec<T>>>);
            match self.supervision().ask(node, call, &request, deadline, read).await {
                Ok(answer) => {
                    found.extend(answer.data);
                    node.health().lookup = form;
                    keys = rest;
                }
                Err(error) => {
                    let Some(next) = form.after(part.len(), &error) else {
                        // The node may have changed, so the next lookup tries every form again.
                        node.health().lookup = Lookup::default();
                        return Err(error);
                    };
                    form = next;
                }
            }
        }
        Ok(found)
    }
}

fn request(form: Lookup, keys: &[impl ToString]) -> Request {
    let ids: Vec<String> = keys.iter().map(ToString::to_string).collect();
    match form {
        Lookup::Post(_) => Request::post(PATH.into(), serde_json::json!({ "ids": ids }).to_string().into()),
        Lookup::Get(_) => Request::get(format!("{PATH}?id={}", ids.join(","))),
    }
}

/// One response item.
#[derive(Deserialize)]
struct ValidatorJson {
    index: Quoted,
    status: String,
    validator: ValidatorInnerJson,
}

#[derive(Deserialize)]
struct ValidatorInnerJson {
    pubkey: PublicKeyBytes,
    activation_epoch: Quoted,
    exit_epoch: Quoted,
}

/// Separate from [`ValidatorJson`], so no duty depends on these fields.
#[derive(Deserialize)]
struct BalanceJson {
    index: Quoted,
    status: String,
    balance: Quoted,
    validator: StakeJson,
}

#[derive(Deserialize)]
struct StakeJson {
    #[serde(flatten)]
    inner: ValidatorInnerJson,
    withdrawal_credentials: Root,
    effective_balance: Quoted,
}

impl From<BalanceJson> for Balance {
    fn from(BalanceJson { index, status, balance, validator }: BalanceJson) -> Self {
        Self {
            validator: ValidatorJson { index, status, validator: validator.inner }.into(),
            withdrawal_credentials: validator.withdrawal_credentials,
            effective: validator.effective_balance.0,
            actual: balance.0,
        }
    }
}

impl From<ValidatorJson> for Validator {
    fn from(json: ValidatorJson) -> Self {
        Self {
            public_key: json.validator.pubkey,
            index: ValidatorIndex(json.index.0),
            status: ValidatorStatus::read(&json.status),
            activation_epoch: Epoch(json.validator.activation_epoch.0),
            exit_epoch: Epoch(json.validator.exit_epoch.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn validator(status: ValidatorStatus, activation: u64, exit: u64) -> Validator {
        Validator {
            public_key: PublicKeyBytes([0; 48]),
            index: ValidatorIndex(1),
            status,
            activation_epoch: Epoch(activation),
            exit_epoch: Epoch(exit),
        }
    }

    #[test]
    fn a_queued_validator_attests_from_its_activation_epoch() {
        let queued = validator(ValidatorStatus::PendingQueued, 10, u64::MAX);
        assert!(!queued.attests_in(Epoch(9)));
        assert!(queued.attests_in(Epoch(10)));
    }

    #[test]
    fn a_slashed_validator_attests_no_more_and_syncs_only_after_its_exit_epoch() {
        let slashed = validator(ValidatorStatus::ActiveSlashed, 0, 20);
        assert!(!slashed.attests_in(Epoch(5)));
        assert!(!slashed.syncs_in(Epoch(19), 8));
        assert!(slashed.syncs_in(Epoch(20), 8));
    }

    #[test]
    fn an_exited_validator_syncs_until_the_end_of_the_next_period() {
        let exited = validator(ValidatorStatus::ExitedUnslashed, 0, 20);
        assert!(exited.syncs_in(Epoch(31), 8), "exit in period 2, epoch 31 is in period 3");
        assert!(!exited.syncs_in(Epoch(32), 8));
        let withdrawn = validator(ValidatorStatus::WithdrawalDone, 0, 20);
        assert!(!withdrawn.syncs_in(Epoch(21), 8));
    }

    #[test]
    fn a_word_of_the_future_takes_part_in_nothing() {
        assert_eq!(ValidatorStatus::read("active_resting"), ValidatorStatus::Unrecognised);
        assert!(!validator(ValidatorStatus::Unrecognised, 0, u64::MAX).syncs_in(Epoch(1), 8));
    }
}
