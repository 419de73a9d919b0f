//! What a cluster will cost, and what stands in the way of more validators.

use std::collections::BTreeMap;

use alloy_primitives::{Address, U256};
use common::words::plural;
use contracts_abi::view::accounting::{self, Books};
use contracts_abi::{Cluster, ClusterRef};
use types::OperatorId;

use super::amount::Money;
use super::error::ChainError;
use super::funds::Funds;
use super::registry::Registry;

/// Why v2 takes no payment for a cluster from before the upgrade.
pub const NOT_MIGRATED: &str =
    "IncorrectClusterVersion: the cluster still pays in SSV; run `capstan cluster migrate` first";

const SECONDS_PER_DAY: u64 = 86_400;
/// v2 charges one fee for each 32 ether of effective balance.
const ETHER_PER_FEE: u64 = 32;

/// A cluster as it would be: active, paying in the registry's asset, with some more validators.
#[derive(Debug, Clone, Copy)]
pub struct Quote {
    /// Its funds then, before anything is paid in.
    pub funds: Funds,
    /// Why it takes no validators as it is, with the contract's name for that.
    pub obstacle: Option<&'static str>,
}

impl Registry {
    /// The blocks of so many days. Missed slots are not counted off, so costs are upper bounds.
    #[must_use]
    pub fn blocks_in(&self, days: u32) -> u64 {
        u64::from(days).saturating_mul(SECONDS_PER_DAY) / self.rules.seconds_per_slot.max(1)
    }

    /// Whole days until a cluster can be liquidated; `None` if nothing is charged.
    #[must_use]
    pub fn runway_days(&self, funds: &Funds) -> Option<u64> {
        funds
            .runway_blocks()
            .map(|blocks| blocks.saturating_mul(self.rules.seconds_per_slot) / SECONDS_PER_DAY)
    }

    /// What a fee per block comes to in a year.
    #[must_use]
    pub fn per_year(&self, fee: Money) -> Money {
        fee.asset.money(fee.units.saturating_mul(U256::from(self.blocks_in(365))))
    }

    /// The network's own fee per block and validator.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn network_fee(&self) -> Result<Money, ChainError> {
        Ok(self.asset().money(self.number(accounting::network_fee_call()).await?))
    }

    /// Quotes a new or existing cluster with `added` more validators.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn quote(&self, owner: Address, cluster: &ClusterRef, added: u32) -> Result<Quote, ChainError> {
        let mut fee = self.network_fee().await?.units;
        for id in &cluster.operator_ids {
            fee = fee.saturating_add(self.operator_terms(OperatorId(*id)).await?.fee);
        }
        let (asset, count) = (self.asset(), cluster.cluster.validator_count);
        let now =
            if cluster.cluster == Cluster::NEW { None } else { Some(self.funds(owner, cluster).await?) };
        let (balance, rate, obstacle) = match now {
            None => (U256::ZERO, U256::ZERO, None),
            Some(now) if now.asset == asset => {
                let liquidated = "ClusterIsLiquidated: run `capstan cluster reactivate` first";
                (now.balance, now.burn_rate, now.is_liquidated.then_some(liquidated))
            }
            Some(legacy) => {
                // The registry tells no effective balance of a liquidated cluster.
                let ether = if legacy.is_liquidated {
                    U256::from(u64::from(count) * ETHER_PER_FEE)
                } else {
                    self.number(accounting::effective_balance_call(owner, cluster)).await?
                };
                let rate = fee.saturating_mul(ether).div_ceil(U256::from(ETHER_PER_FEE));
                (U256::ZERO, rate, Some(NOT_MIGRATED))
            }
        };
        let burn_rate = rate.saturating_add(fee.saturating_mul(U256::from(added)));
        let collateral = self.collateral(Books::Current, burn_rate, count.saturating_add(added)).await?;
        Ok(Quote { funds: Funds { asset, balance, burn_rate, collateral, is_liquidated: false }, obstacle })
    }

    /// Why operators would not take so many more validators of this owner each, with the contract's name for the reason.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn objections(
        &self,
        owner: Address,
        added: &BTreeMap<OperatorId, u32>,
    ) -> Result<Vec<String>, ChainError> {
        let (limit, mut found) = (self.validator_limit().await?, Vec::new());
        for (&id, &added) in added {
            let terms = self.operator_terms(id).await?;
            let room = limit.saturating_sub(terms.validators);
            if terms.is_removed {
                found.push(format!("OperatorDoesNotExist: operator {id} was removed"));
            } else if !self.admits(&terms, owner).await? {
                found.push(format!(
                    "CallerNotWhitelistedWithData({id}): operator {id} is private and does not admit {owner}"
                ));
            } else if room < added {
                found.push(format!(
                    "ExceedValidatorLimitWithData({id}): operator {id} has room for {}, not {added}",
                    plural(room, "validator")
                ));
            }
        }
        Ok(found)
    }
}
