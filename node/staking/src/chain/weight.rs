//! The effective balance that a cluster will be charged for.
//!
//! The contract learns it from the oracles, after the beacon chain. A report that the cluster cannot pay for liquidates it, and whoever
//! brings the report takes its whole balance. So costs are reckoned by the largest figure that any source gives.

use std::collections::BTreeMap;
use std::path::PathBuf;

use alloy_primitives::U256;
use api_client::{GWEI_PER_ETHER, MAX_ETHER, MIN_ETHER, QueuedDeposit, Stake, ether_of_each};
use common::words::{listed, plural};
use contracts_abi::ClusterRef;
use contracts_abi::view::accounting::Books;
use types::{OperatorId, PublicKeyBytes};

use super::beacon::Beacon;
use super::error::ChainError;
use super::funds::{Asset, Funds};
use super::history::History;
use super::quote::Quote;
use super::registry::Registry;
use crate::{Result, deposit_data};

/// The contract weighs 32 ether as so many units, and rounds a cluster's up.
const UNITS_PER_FEE: u64 = 10_000;

/// Where effective balances come from, beside the contract.
#[derive(Default)]
pub(crate) struct Sources {
    beacon: Option<Beacon>,
    /// They are taken as still to be made.
    deposits: BTreeMap<PublicKeyBytes, Vec<QueuedDeposit>>,
    /// Ether of each validator, as the user states it.
    each: Option<u64>,
}

/// The effective balance of some validators.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Weight {
    /// In ether.
    pub ether: u64,
    /// Validators that count as 32 ether because no source tells of them.
    pub assumed: usize,
    /// The ether of the largest one.
    pub largest: u64,
}

impl Weight {
    /// The ether if the validators that nothing is known of are as large as this.
    fn presuming(self, each: u64) -> u64 {
        self.ether + each.saturating_sub(MIN_ETHER) * u64::try_from(self.assumed).unwrap_or(0)
    }
}

/// Validators that are to join a cluster.
#[derive(Debug, Clone, Copy)]
pub enum Added<'a> {
    /// These.
    Keys(&'a [PublicKeyBytes]),
    /// So many, whose keys are not known.
    Count(u32),
}

/// What so many ether pay in a block, at this fee for 32.
pub(super) fn burn_rate(fee: U256, ether: u64) -> U256 {
    let units = ether.saturating_mul(UNITS_PER_FEE).div_ceil(MIN_ETHER);
    fee.saturating_mul(U256::from(units)).div_ceil(U256::from(UNITS_PER_FEE))
}

impl Registry {
    /// The same, asking this beacon node.
    ///
    /// # Errors
    /// It cannot be used.
    pub async fn with_beacon_node(mut self, url: &str) -> Result<Self> {
        self.sources.beacon = Some(Beacon::connect(url, &self.rules).await?);
        Ok(self)
    }

    /// The same, counting the stake in these `deposit_data` files.
    ///
    /// # Errors
    /// One cannot be read.
    pub fn with_deposit_data(mut self, files: &[PathBuf]) -> Result<Self> {
        for entry in deposit_data::read(files)? {
            self.sources
                .deposits
                .entry(entry.key)
                .or_default()
                .push(QueuedDeposit { withdrawal_credentials: entry.credentials, amount: entry.gwei });
        }
        Ok(self)
    }

    /// The same, counting at least so many ether for each validator.
    #[must_use]
    pub fn with_effective_balance(mut self, ether: u32) -> Self {
        self.sources.each = Some(MIN_ETHER.max(ether.into()));
        self
    }

    /// The keys in its deposit data.
    pub fn deposited_keys(&self) -> impl Iterator<Item = PublicKeyBytes> {
        self.sources.deposits.keys().copied()
    }

    /// Its beacon node, if it was given one.
    #[must_use]
    pub const fn beacon(&self) -> Option<&Beacon> {
        self.sources.beacon.as_ref()
    }

    /// Whether any source tells one validator from another.
    pub(super) fn weighs_by_key(&self) -> bool {
        self.beacon().is_some() || !self.sources.deposits.is_empty()
    }

    /// Weighs validators by all sources.
    ///
    /// # Errors
    /// The beacon node fails.
    pub async fn weigh(&self, keys: &[PublicKeyBytes]) -> Result<Weight> {
        Ok(self.weight(&self.stakes(keys).await?, self.sources.each))
    }

    async fn stakes(&self, keys: &[PublicKeyBytes]) -> Result<Vec<Stake>> {
        Ok(match self.beacon().filter(|_| !keys.is_empty()) {
            Some(beacon) => beacon.stakes(keys).await?,
            None => keys.iter().copied().map(Stake::none).collect(),
        })
    }

    /// Weighs what somebody else has seen of the beacon chain, with the other sources.
    pub(crate) fn weigh_seen(&self, stakes: &[Stake]) -> Weight {
        self.weight(stakes, self.sources.each)
    }

    fn weight(&self, stakes: &[Stake], each: Option<u64>) -> Weight {
        let (mut stakes, mut weight) = (stakes.to_vec(), Weight::default());
        for stake in &mut stakes {
            let mut queued = stake.pending_deposits.clone();
            for deposit in self.sources.deposits.get(&stake.public_key).into_iter().flatten() {
                match queued.iter().position(|other| other == deposit) {
                    Some(made) => drop(queued.swap_remove(made)),
                    None => stake.pending_deposits.push(deposit.clone()),
                }
            }
        }
        for (stake, mut seen) in stakes.iter().zip(ether_of_each(&stakes)) {
            if self.beacon().is_none() && self.sources.deposits.contains_key(&stake.public_key) {
                // The credentials in a top-up are not those that count.
                seen = seen.max(MAX_ETHER.min(stake.deposited() / GWEI_PER_ETHER));
            }
            let known = stake.credentials().map(|_| seen).max(each);
            weight.ether += known.unwrap_or(MIN_ETHER);
            weight.assumed += usize::from(known.is_none());
            weight.largest = weight.largest.max(known.unwrap_or(MIN_ETHER));
        }
        weight
    }

    /// The ether of a cluster's registered validators, beside new ones of up to `beside` ether. Says what it assumes.
    async fn ether_of(
        &self,
        history: &History,
        ids: &[OperatorId],
        each: Option<u64>,
        beside: u64,
    ) -> Result<u64> {
        let (keys, cluster) = (history.validators_of(ids), history.cluster(ids));
        let weight = self.weight(&self.stakes(&keys).await?, each);
        if self.beacon().is_some() {
            // They wait for their deposits, and would use up what is paid for the others.
            let presumed = weight.largest.max(beside);
            if weight.assumed > 0 {
                let assumed = format!(
                    "{presumed} ETH for {} without a deposit",
                    plural(weight.assumed, "registered validator")
                );
                self.tell(ids, &assumed, &self.remedy(&[], true));
            }
            return Ok(weight.presuming(presumed));
        }
        if weight.assumed > 0 {
            let assumed = format!(
                "the effective balance recorded in the contract for {}",
                plural(weight.assumed, "registered validator")
            );
            self.tell(ids, &assumed, &self.remedy(&["give --beacon-url"], beside == 0));
        }
        let deposits = keys.iter().filter_map(|key| self.sources.deposits.get(key)).flatten();
        let added = deposits.map(|deposit| deposit.amount / GWEI_PER_ETHER).fold(0, u64::saturating_add);
        let count = u64::from(cluster.cluster.validator_count);
        if added == 0 || self.asset() != Asset::Eth || !cluster.cluster.active {
            return Ok(weight.ether);
        }
        // Once the oracles have reported more than the least, deposits may be top-ups of that.
        let reported = self.effective_balance(history.owner, &cluster).await?;
        let topped_up = reported.saturating_add(added).min(MAX_ETHER * count);
        Ok(if reported > MIN_ETHER * count { weight.ether.max(topped_up) } else { weight.ether })
    }

    /// A cluster's funds at the larger of the contract's effective balance and this one.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn at_stake(
        &self,
        cluster: &ClusterRef,
        funds: Funds,
        ether: u64,
    ) -> Result<Funds, ChainError> {
        let count = cluster.cluster.validator_count;
        if funds.asset != Asset::Eth || ether <= MIN_ETHER * u64::from(count) {
            return Ok(funds);
        }
        let burn_rate = burn_rate(self.fee_of(cluster).await?, ether).max(funds.burn_rate);
        Ok(Funds { burn_rate, collateral: self.collateral(Books::Current, burn_rate, count).await?, ..funds })
    }

    /// An existing cluster's funds once the oracles have reported. Says what it assumes.
    ///
    /// # Errors
    /// The contract or the beacon node cannot be asked.
    pub async fn outlook(&self, history: &History, ids: &[OperatorId]) -> Result<Funds> {
        let cluster = history.cluster(ids);
        let now = self.funds(history.owner, &cluster).await?;
        if now.asset != Asset::Eth {
            return Ok(now);
        }
        let ether = self.ether_of(history, ids, self.sources.each, 0).await?;
        let later = self.at_stake(&cluster, now, ether).await?;
        if later.burn_rate > now.burn_rate {
            self.out.warn(format_args!(
                "cluster {}: the oracles have not reported its effective balance of {ether} ETH yet; the figures assume this balance",
                listed(ids)
            ));
        }
        Ok(later)
    }

    /// Quotes a new or existing cluster with more validators, once the oracles have reported. Says what it assumes.
    ///
    /// # Errors
    /// As [`Self::outlook`].
    pub async fn quote_cluster(
        &self,
        history: &History,
        ids: &[OperatorId],
        added: Added<'_>,
    ) -> Result<Quote> {
        let each = self.sources.each;
        let (count, new) = match added {
            Added::Keys(keys) => (u32::try_from(keys.len()).unwrap_or(u32::MAX), self.weigh(keys).await?),
            Added::Count(count) => {
                let assumed = if each.is_some() { 0 } else { usize::try_from(count).unwrap_or(usize::MAX) };
                (
                    count,
                    Weight {
                        ether: each.unwrap_or(MIN_ETHER) * u64::from(count),
                        assumed,
                        largest: each.unwrap_or(MIN_ETHER),
                    },
                )
            }
        };
        if new.assumed > 0 {
            self.tell(
                ids,
                &format!("32 ETH of effective balance for {}", plural(new.assumed, "new validator")),
                &self.remedy(&[], true),
            );
        }
        // A stated balance is about the new validators, if there are any.
        let (each, beside) = if count == 0 { (each, 0) } else { (None, new.largest) };
        let old = self.ether_of(history, ids, each, beside).await?;
        Ok(self.quote_at(history.owner, &history.cluster(ids), old, (count, new.ether)).await?)
    }

    /// How to tell the stake of validators, beside these `ways`. It advises no option that was given, or that does not count for them.
    fn remedy(&self, ways: &[&str], may_state: bool) -> String {
        let deposits = if self.sources.deposits.is_empty() {
            "give --deposit-data"
        } else {
            "add the files of their deposits"
        };
        let stated = (may_state && self.sources.each.is_none()).then_some("give --effective-balance");
        ways.iter().copied().chain([deposits]).chain(stated).collect::<Vec<_>>().join(", or ")
    }

    fn tell(&self, ids: &[OperatorId], assumed: &str, remedy: &str) {
        if self.asset() == Asset::Eth {
            self.out.note(format_args!(
                "cluster {}: assuming {assumed}. If the real balance is higher, the oracle report can liquidate the cluster, \
                 which then loses all its funds: {remedy}",
                listed(ids)
            ));
        }
    }
}
