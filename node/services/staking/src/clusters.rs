//! An owner's nonce, clusters and validators: what its contract calls are built from.

use alloy_primitives::{Address, U256};
use contracts_abi::Cluster;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use types::{OperatorId, PublicKeyBytes};

use crate::chain::history::History;
use crate::chain::{Asset, Funds, Money, Proof, Registry};
use crate::{Result, Selected, Staking};

/// What the registry holds for an owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct OwnerState {
    /// The account.
    #[schemars(with = "api_client::schema::Address")]
    pub owner: Address,
    /// The nonce that the shares of its next registration must be signed for.
    pub nonce: u64,
    /// The last block whose events were read.
    pub block: u64,
    /// Blocks that were not checked for registrations that the execution client omitted. With such a
    /// registration, the nonce is too low.
    pub unchecked_blocks: u64,
    /// Where its validators' block rewards go.
    #[schemars(with = "api_client::schema::Address")]
    pub fee_recipient: Address,
    /// Every cluster that it has ever had, ordered by operators.
    #[serde(skip)]
    pub clusters: Vec<ClusterStatus>,
}

/// A cluster, its validators and its runway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ClusterStatus {
    /// Its owner.
    #[schemars(with = "api_client::schema::Address")]
    pub owner: Address,
    /// Its operators, as a contract call needs them.
    pub operators: Vec<OperatorId>,
    /// The argument `cluster` of its next contract call.
    pub state: ClusterState,
    /// The number of its validators.
    pub validators: u32,
    /// Their keys, in ascending order.
    pub public_keys: Vec<PublicKeyBytes>,
    /// Its operators have stopped.
    pub is_liquidated: bool,
    /// Can be liquidated now.
    pub is_liquidatable: bool,
    /// Liquidatable once the oracles report its effective balance.
    pub is_liquidatable_after_report: bool,
    /// The owner's fee recipient.
    #[schemars(with = "api_client::schema::Address")]
    pub fee_recipient: Address,
    /// What it pays in.
    pub asset: Asset,
    /// Net of fees up to now.
    pub balance: Money,
    /// The balance below which anyone may liquidate it.
    pub collateral: Money,
    /// Its fees for a block.
    pub burn_rate: Money,
    /// Its fees for a year.
    pub cost_per_year: Money,
    /// Blocks until it can be liquidated; `None` if it pays no fees.
    pub runway_blocks: Option<u64>,
    /// The same in whole days.
    pub runway_days: Option<u64>,
    /// The effective balance is not known, or not all deposited yet. So the runway may be shorter, and the
    /// collateral and the fees higher.
    pub is_upper_bound: bool,
}

/// The contract's struct `Cluster`. In JSON it has the contract's names, so that ABI encoders take it as it
/// is, and numbers that JavaScript would round are text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterState {
    /// Validators in the cluster.
    pub validator_count: u32,
    /// The network fee index at the last settlement.
    #[serde(serialize_with = "as_text")]
    #[schemars(with = "api_client::schema::Decimal")]
    pub network_fee_index: u64,
    /// The sum of the operators' fee indices at the last settlement.
    #[serde(serialize_with = "as_text")]
    #[schemars(with = "api_client::schema::Decimal")]
    pub index: u64,
    /// `false` if the cluster is liquidated.
    pub active: bool,
    /// The balance at the last settlement, in base units.
    #[serde(serialize_with = "as_text")]
    #[schemars(with = "api_client::schema::Decimal")]
    pub balance: U256,
}

fn as_text<S: Serializer>(number: &impl std::fmt::Display, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(number)
}

impl Staking {
    /// Returns an owner's nonce and clusters. The contract confirms each cluster's state. The nonce is
    /// counted from logs, which are checked against the blocks for up to a minute, as for [`Self::split`],
    /// unless `trust_logs` is set.
    ///
    /// # Errors
    /// The execution client lacks old events or does not answer; a beacon node was given, and fails.
    pub async fn clusters(&self, owner: Address, trust_logs: bool) -> Result<OwnerState> {
        let registry = &self.registry;
        let history = if trust_logs {
            History::read(registry, owner, &[], Proof::None).await?
        } else {
            History::read_for_shares(registry, owner, &[]).await?
        };
        let history = history.with_all_validators(registry, &[], None).await?;
        let committees = history.clusters();
        let tuples: Vec<_> = committees.iter().map(|ids| history.cluster(ids)).collect();
        let views: Vec<_> = tuples.iter().map(|tuple| registry.funds(owner, tuple)).collect();
        let funds = registry.ask_all("reading the clusters' balances", views).await?;
        let mut step = registry.out.steps("reading the clusters' stake", committees.len());
        let mut clusters = Vec::with_capacity(committees.len());
        for (operators, charged) in committees.into_iter().zip(funds) {
            clusters.push(status(registry, &history, operators, charged).await?);
            step();
        }
        Ok(OwnerState {
            owner,
            nonce: history.next_nonce(),
            block: history.last_block,
            unchecked_blocks: history.unchecked_blocks,
            fee_recipient: history.fee_recipient(),
            clusters,
        })
    }

    /// Returns the validators that an owner has registered now, ordered by key, as for [`Self::status`].
    ///
    /// # Errors
    /// The execution client lacks old events or does not answer.
    pub async fn validators_of(&self, owner: Address) -> Result<Vec<Selected>> {
        let history = History::read_for_validators(&self.registry, owner, &[], None).await?;
        let keys = history.registrations().keys();
        Ok(keys.map(|key| Selected { key: *key, owner: Some(owner), item: None }).collect())
    }
}

/// `charged` is what the contract says now.
async fn status(
    registry: &Registry,
    history: &History,
    operators: Vec<OperatorId>,
    charged: Funds,
) -> Result<ClusterStatus> {
    let outlook = registry.outlook_from(history, &operators, charged).await?;
    let is_upper_bound = outlook.is_doubtful();
    let funds = outlook.unless_failed()?;
    let money = |units| funds.asset.money(units);
    let Cluster { validator_count, network_fee_index, index, active, balance } =
        history.cluster(&operators).cluster;
    Ok(ClusterStatus {
        owner: history.owner,
        state: ClusterState { validator_count, network_fee_index, index, active, balance },
        validators: validator_count,
        public_keys: history.validators_of(&operators),
        operators,
        is_liquidated: funds.is_liquidated,
        is_liquidatable: charged.is_liquidatable(),
        is_liquidatable_after_report: funds.is_liquidatable(),
        fee_recipient: history.fee_recipient(),
        asset: funds.asset,
        balance: money(funds.balance),
        collateral: money(funds.collateral),
        burn_rate: money(funds.burn_rate),
        cost_per_year: registry.per_year(money(funds.burn_rate)),
        runway_blocks: funds.runway_blocks(),
        runway_days: registry.runway_days(&funds),
        is_upper_bound,
    })
}
