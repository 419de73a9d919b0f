//! Estimates a cluster's cost, and checks that validators can be added.

use std::collections::BTreeMap;

use alloy_primitives::{Address, U256};
use api_client::MIN_ETHER;
use common::words::plural;
use contracts_abi::view::accounting::{self, Books};
use contracts_abi::{Cluster, ClusterRef};
use types::OperatorId;

use super::amount::Money;
use super::error::ChainError;
use super::funds::{Asset, Funds};
use super::registry::Registry;
use super::runway::Outlook;
use super::weight::burn_rate;

/// The error for paying into a cluster from before registry v2.
pub const NOT_MIGRATED: &str =
    "IncorrectClusterVersion: the cluster still pays in SSV; run `capstan cluster migrate` first";

const SECONDS_PER_DAY: u64 = 86_400;

/// A cluster's projected state: active, paying in the registry's asset, with added validators.
#[derive(Debug)]
pub struct Quote {
    /// Projected funds, before any deposit.
    pub outlook: Outlook,
    /// Why validators cannot be added now, with the contract's error name.
    pub obstacle: Option<&'static str>,
}

impl Registry {
    /// Converts days to blocks. Assumes no missed slots, so costs are upper bounds.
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

    /// Converts a per-block fee to per year.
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

    /// Network plus operator fees, per block and 32 ether.
    pub(super) async fn fee_of(&self, cluster: &ClusterRef) -> Result<U256, ChainError> {
        let mut fee = self.network_fee().await?.units;
        for id in &cluster.operator_ids {
            fee = fee.saturating_add(self.operator_terms(OperatorId(*id)).await?.fee);
        }
        Ok(fee)
    }

    /// Quotes a cluster whose validators have at least `ether`, and the added ones `added_ether`, in total.
    pub(super) async fn quote_at(
        &self,
        owner: Address,
        cluster: &ClusterRef,
        ether: u64,
        (added, added_ether): (u32, u64),
        unknown: Option<crate::Error>,
    ) -> Result<Quote, ChainError> {
        let fee = self.fee_of(cluster).await?;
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
                // The contract has no effective balance for a liquidated cluster.
                let ether = if legacy.is_liquidated {
                    u64::from(count) * MIN_ETHER
                } else {
                    self.effective_balance(owner, cluster).await?
                };
                (U256::ZERO, burn_rate(fee, ether), Some(NOT_MIGRATED))
            }
        };
        // SSV fees are per validator, whatever its balance.
        let is_weighed = asset == Asset::Eth;
        let rate = if is_weighed && ether > MIN_ETHER * u64::from(count) {
            rate.max(burn_rate(fee, ether))
        } else {
            rate
        };
        let added_ether = if is_weighed { added_ether } else { MIN_ETHER * u64::from(added) };
        let burn_rate = rate.saturating_add(burn_rate(fee, added_ether));
        let collateral = self.collateral(Books::Current, burn_rate, count.saturating_add(added)).await?;
        let funds = Funds { asset, balance, burn_rate, collateral, is_liquidated: false };
        Ok(Quote { outlook: Outlook::new(funds, unknown), obstacle })
    }

    /// Returns why any operator would reject its `added` validators of this owner, with the contract's error
    /// names.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn objections(
        &self,
        owner: Address,
        added: &BTreeMap<OperatorId, u32>,
    ) -> Result<Vec<String>, ChainError> {
        let (limit, mut found) = (self.validator_limit().await?, Vec::new());
        let all = self.terms_of(&added.keys().copied().collect::<Vec<_>>()).await?;
        for ((&id, &added), terms) in added.iter().zip(all) {
            let room = limit.saturating_sub(terms.validators);
            if terms.is_removed {
                found.push(format!("OperatorDoesNotExist: operator {id} was removed"));
            } else if !self.admits(&terms, owner).await? {
                found.push(format!(
                    "CallerNotWhitelistedWithData({id}): operator {id} is private and has not whitelisted {owner}"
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
