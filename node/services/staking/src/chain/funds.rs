//! A cluster's balance and fees, from contract views.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use alloy_primitives::{Address, U256};
use contracts_abi::view::accounting::{self, Books};
use contracts_abi::{ClusterRef, Generation, topics_with_cluster};
use execution::{ContractLog, Query};
use schemars::JsonSchema;
use serde::Serialize;

use super::error::ChainError;
use super::eth::event;
use super::registry::Registry;

/// Owners in one log filter. Geth takes 1,000 values for a topic.
const OWNERS_AT_ONCE: usize = 500;

/// A fee currency. Both have 18 decimals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "UPPERCASE")]
pub enum Asset {
    /// Ether
    Eth,
    /// The SSV token
    Ssv,
}

impl std::str::FromStr for Asset {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        [Self::Eth, Self::Ssv]
            .into_iter()
            .find(|asset| asset.name().eq_ignore_ascii_case(text))
            .ok_or("expected eth or ssv")
    }
}

impl Asset {
    /// `ETH` or `SSV`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Eth => "ETH",
            Self::Ssv => "SSV",
        }
    }
}

/// A cluster's money at the latest block, in base units of its asset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Funds {
    /// The currency.
    pub asset: Asset,
    /// Net of fees up to now.
    pub balance: U256,
    /// The whole cluster's fee per block while it is active.
    pub burn_rate: U256,
    /// The balance below which anyone may liquidate it.
    pub collateral: U256,
    /// If set, operators stop and nothing is charged.
    pub is_liquidated: bool,
}

impl Funds {
    /// Blocks until liquidatable: 0 if already so or liquidated; else `None` if the cluster pays no fees.
    #[must_use]
    pub fn runway_blocks(&self) -> Option<u64> {
        match self.balance.checked_sub(self.collateral) {
            Some(spare) if !self.is_liquidated => {
                spare.checked_div(self.burn_rate).map(|blocks| blocks.saturating_to())
            }
            _ => Some(0),
        }
    }

    /// Whether it is liquidatable now.
    #[must_use]
    pub fn is_liquidatable(&self) -> bool {
        !self.is_liquidated && self.balance < self.collateral
    }

    /// The deposit needed for a runway of this many blocks.
    #[must_use]
    pub fn deposit_for(&self, blocks: u64) -> U256 {
        let fees = self.burn_rate.saturating_mul(U256::from(blocks));
        self.collateral.saturating_add(fees).saturating_sub(self.balance)
    }

    /// Returns the revert reason if `deposit` does not cover the collateral.
    #[must_use]
    pub fn shortfall(&self, deposit: U256) -> Option<String> {
        let (smallest, deposit) = (self.asset.money(self.deposit_for(0)), self.asset.money(deposit));
        (deposit.units < smallest.units).then(|| {
            format!("InsufficientBalance: the smallest deposit is {smallest}, not {deposit}, and that leaves no runway. --days N pays for N days")
        })
    }
}

impl Registry {
    /// New clusters' currency.
    #[must_use]
    pub const fn asset(&self) -> Asset {
        match self.generation {
            Generation::V1 => Asset::Ssv,
            Generation::V2 => Asset::Eth,
        }
    }

    /// The currencies clusters can use.
    #[must_use]
    pub const fn assets(&self) -> &'static [Asset] {
        match self.generation {
            Generation::V1 => &[Asset::Ssv],
            Generation::V2 => &[Asset::Eth, Asset::Ssv],
        }
    }

    /// The accounting views for this asset.
    #[must_use]
    pub fn books(&self, asset: Asset) -> Books {
        if asset == self.asset() { Books::Current } else { Books::Legacy }
    }

    /// The funds of an existing cluster.
    ///
    /// # Errors
    /// [`ChainError::Reverted`] if the tuple is not the cluster's latest; any other [`ChainError`].
    pub async fn funds(&self, owner: Address, cluster: &ClusterRef) -> Result<Funds, ChainError> {
        let pays_ether = self.generation == Generation::V2
            && !self
                .number(accounting::asset_type_call(owner, cluster.operator_ids.clone()))
                .await?
                .is_zero();
        let asset = if pays_ether { Asset::Eth } else { Asset::Ssv };
        let (books, tuple) = (self.books(asset), cluster.cluster);
        let burn_rate = self.number(books.burn_rate_call(owner, cluster)).await?;
        let balance =
            if tuple.active { self.number(books.balance_call(owner, cluster)).await? } else { tuple.balance };
        let collateral = self.collateral(books, burn_rate, tuple.validator_count).await?;
        Ok(Funds { asset, balance, burn_rate, collateral, is_liquidated: !tuple.active })
    }

    /// The cluster's effective balance in registry v2, in ether.
    ///
    /// # Errors
    /// [`ChainError::Reverted`] if the cluster is liquidated or the tuple is not its latest; any other
    /// [`ChainError`].
    pub async fn effective_balance(&self, owner: Address, cluster: &ClusterRef) -> Result<u64, ChainError> {
        Ok(self.number(accounting::effective_balance_call(owner, cluster)).await?.saturating_to())
    }

    /// The balance below which a cluster of this burn rate and size can be liquidated.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn collateral(
        &self,
        books: Books,
        burn_rate: U256,
        validators: u32,
    ) -> Result<U256, ChainError> {
        if validators == 0 {
            return Ok(U256::ZERO);
        }
        let blocks = self.number(books.threshold_period_call()).await?;
        Ok(self.number(books.minimum_collateral_call()).await?.max(burn_rate.saturating_mul(blocks)))
    }

    /// Returns the latest tuple in these blocks for each cluster of these owners. The logs are unverified:
    /// [`Self::funds`] rejects a stale tuple.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn cluster_changes(
        &self,
        owners: &[Address],
        blocks: RangeInclusive<u64>,
    ) -> Result<Vec<(Address, ClusterRef)>, ChainError> {
        let mut latest = BTreeMap::new();
        for owners in owners.chunks(OWNERS_AT_ONCE) {
            let topics = vec![topics_with_cluster(), owners.iter().map(Address::into_word).collect()];
            let keep = |_, logs: Vec<ContractLog>| {
                for event in logs.iter().filter_map(event) {
                    latest.extend(
                        event.cluster().map(|(owner, ids, cluster)| ((owner, ids.to_vec()), cluster)),
                    );
                }
            };
            self.rpc.each_log(&Query { contract: self.address, topics }, blocks.clone(), keep).await?;
        }
        let named = |((owner, operator_ids), cluster)| (owner, ClusterRef { operator_ids, cluster });
        Ok(latest.into_iter().map(named).collect())
    }
}
