//! The effective balance that a cluster will be charged for.
//!
//! Oracles report it to the contract with a delay. A report that the cluster cannot afford liquidates it, and
//! the submitter takes its whole balance. So costs are computed from the largest figure that any source
//! gives.

use std::collections::BTreeMap;
use std::path::PathBuf;

use alloy_primitives::U256;
use api_client::{COMPOUNDING, GWEI_PER_ETHER, MAX_ETHER, MIN_ETHER, QueuedDeposit, Stake, ether_of_each};
use common::words::{listed, plural};
use contracts_abi::ClusterRef;
use contracts_abi::view::accounting::Books;
use types::{Epoch, OperatorId, PublicKeyBytes};

use super::beacon::{Beacon, BeaconFailure};
use super::error::ChainError;
use super::funds::{Asset, Funds};
use super::history::History;
use super::quote::Quote;
use super::registry::Registry;
use super::runway::Outlook;
use crate::{Error, Result, deposit_data};

/// The contract's units per 32 ether. It rounds a cluster's total up.
const UNITS_PER_FEE: u64 = 10_000;

/// Sources of effective balances, other than the contract.
#[derive(Default)]
pub(crate) struct Sources {
    beacon: Option<Beacon>,
    /// Why the given beacon node could not be opened.
    failure: Option<BeaconFailure>,
    /// Deposits counted as not yet made.
    deposits: BTreeMap<PublicKeyBytes, Vec<QueuedDeposit>>,
    /// User-stated balance per validator, in ether.
    each: Option<u64>,
}

/// The effective balance of some validators.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Weight {
    /// In ether.
    pub ether: u64,
    /// Number of validators of unknown balance, counted as 32 ether each.
    pub assumed: usize,
    /// Largest balance, in ether.
    pub largest: u64,
    /// Some validator [awaits its deposit](awaits_deposit), so `ether` is only the least that it will be.
    pub may_grow: bool,
}

impl Weight {
    /// Of validators whose keys are not known, with `each` ether if that is stated.
    fn of_count(count: u32, each: Option<u64>) -> Self {
        let largest = each.unwrap_or(MIN_ETHER);
        let assumed = if each.is_some() { 0 } else { usize::try_from(count).unwrap_or(usize::MAX) };
        Self { ether: largest * u64::from(count), assumed, largest, may_grow: assumed > 0 }
    }

    /// Total ether if each validator of unknown balance has `each` ether.
    fn ether_assuming(self, each: u64) -> u64 {
        self.ether + each.saturating_sub(MIN_ETHER) * u64::try_from(self.assumed).unwrap_or(0)
    }
}

/// Whether a validator's stake is still to come, and may be more than 32 ether: it has no deposit, or
/// compounds and has too little to be activated.
#[must_use]
pub fn awaits_deposit(stake: &Stake) -> bool {
    let Some(credentials) = stake.credentials() else { return true };
    let is_activated =
        stake.validator.as_ref().is_some_and(|one| one.activation_epoch != Epoch::FAR_FUTURE.get());
    credentials.0[0] == COMPOUNDING && !is_activated && stake.deposited() < MIN_ETHER * GWEI_PER_ETHER
}

/// What a cluster's registered validators will be charged for.
struct Registered {
    ether: u64,
    /// As in [`Outlook`].
    unknown: Option<Error>,
    /// As in [`Outlook`].
    may_grow: bool,
}

/// Validators that are to join a cluster.
#[derive(Debug, Clone, Copy)]
pub enum Added<'a> {
    /// Keys.
    Keys(&'a [PublicKeyBytes]),
    /// Only their number is known.
    Count(u32),
}

/// Cost per block of `ether`, given the fee per 32 ether.
pub(super) fn burn_rate(fee: U256, ether: u64) -> U256 {
    let units = ether.saturating_mul(UNITS_PER_FEE).div_ceil(MIN_ETHER);
    fee.saturating_mul(U256::from(units)).div_ceil(U256::from(UNITS_PER_FEE))
}

impl Registry {
    /// Connects to this beacon node.
    ///
    /// # Errors
    /// It cannot be used.
    pub async fn with_beacon_node(mut self, url: &str) -> Result<Self> {
        self.sources.beacon = Some(Beacon::connect(url, &self.rules).await?);
        Ok(self)
    }

    /// Connects to this beacon node. If it cannot be used, that fails only the checks that need it, which
    /// the user may have waived.
    pub async fn trying_beacon_node(mut self, url: &str) -> Self {
        match Beacon::connect(url, &self.rules).await {
            Ok(beacon) => self.sources.beacon = Some(beacon),
            Err(failure) => self.sources.failure = Some(failure),
        }
        self
    }

    /// Also counts the stake in these `deposit_data` files.
    ///
    /// # Errors
    /// One is unreadable.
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

    /// Counts at least this many ether for each validator.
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

    /// Why the beacon node that it was given could not be opened.
    pub(super) const fn beacon_failure(&self) -> Option<&BeaconFailure> {
        self.sources.failure.as_ref()
    }

    /// Its beacon node.
    ///
    /// # Errors
    /// Why there is none.
    pub fn usable_beacon(&self) -> Result<&Beacon> {
        self.beacon().ok_or_else(|| self.sources.failure.clone().map_or(Error::NoBeacon, Error::Beacon))
    }

    /// Whether any source has per-validator balances.
    pub(super) fn weighs_by_key(&self) -> bool {
        self.beacon().is_some() || !self.sources.deposits.is_empty()
    }

    /// Sums effective balances as far as they are known. Also returns why the sum may be too low.
    async fn weigh(&self, keys: &[PublicKeyBytes], each: Option<u64>) -> (Weight, Option<Error>) {
        if keys.is_empty() {
            return (Weight::default(), None);
        }
        let unseen = || keys.iter().copied().map(Stake::none).collect();
        let (stakes, failure) = match self.beacon() {
            Some(beacon) => beacon.known_stakes(keys).await.unwrap_or_else(|why| (unseen(), Some(why))),
            None => (unseen(), self.sources.failure.clone()),
        };
        let weight = self.weight(&stakes, each);
        let lacks_source = self.beacon().is_none() && weight.assumed > 0;
        (weight, failure.map(Error::Beacon).or(lacks_source.then_some(Error::NoBeacon)))
    }

    /// Sums the effective balances of already fetched stakes and the other sources.
    pub(crate) fn weigh_stakes(&self, stakes: &[Stake]) -> Weight {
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
                // A top-up's credentials do not count.
                seen = seen.max(MAX_ETHER.min(stake.deposited() / GWEI_PER_ETHER));
            }
            let known = stake.credentials().map(|_| seen).max(each);
            weight.ether += known.unwrap_or(MIN_ETHER);
            weight.assumed += usize::from(known.is_none());
            weight.may_grow |= each.is_none() && awaits_deposit(stake);
            weight.largest = weight.largest.max(known.unwrap_or(MIN_ETHER));
        }
        weight
    }

    /// Weighs a cluster's registered validators. `beside` is the largest new one's ether. Logs assumptions.
    async fn registered_ether(
        &self,
        history: &History,
        ids: &[OperatorId],
        each: Option<u64>,
        beside: u64,
    ) -> Result<Registered> {
        let (keys, cluster) = (history.validators_of(ids), history.cluster(ids));
        let (weight, unknown) = self.weigh(&keys, each).await;
        let may_grow = weight.may_grow;
        // Deposits are only a lower bound for validators that have been running.
        let lacks_balances = self.beacon().is_none() && each.is_none() && !keys.is_empty();
        let unknown = unknown.or(lacks_balances.then_some(Error::NoBeacon));
        if self.beacon().is_some() && unknown.is_none() {
            // Their deposits are still to come, and would shorten the cluster's runway.
            let presumed = weight.largest.max(beside);
            if weight.assumed > 0 {
                let assumed = format!(
                    "{presumed} ETH for {} without a deposit",
                    plural(weight.assumed, "registered validator")
                );
                self.note_assumption(ids, &assumed, &self.remedy(&[], true));
            }
            return Ok(Registered { ether: weight.ether_assuming(presumed), unknown, may_grow });
        }
        if matches!(unknown, Some(Error::NoBeacon)) && weight.assumed > 0 {
            let assumed = format!(
                "the effective balance recorded in the contract for {}",
                plural(weight.assumed, "registered validator")
            );
            self.note_assumption(ids, &assumed, &self.remedy(&["give --beacon-url"], beside == 0));
        }
        let deposits = keys.iter().filter_map(|key| self.sources.deposits.get(key)).flatten();
        let added = deposits.map(|deposit| deposit.amount / GWEI_PER_ETHER).fold(0, u64::saturating_add);
        let count = u64::from(cluster.cluster.validator_count);
        if added == 0 || self.asset() != Asset::Eth || !cluster.cluster.active {
            return Ok(Registered { ether: weight.ether, unknown, may_grow });
        }
        // If the oracles reported more than the minimum, deposits may be top-ups of that.
        let reported = self.effective_balance(history.owner, &cluster).await?;
        let topped_up = reported.saturating_add(added).min(MAX_ETHER * count);
        let ether = if reported > MIN_ETHER * count { weight.ether.max(topped_up) } else { weight.ether };
        Ok(Registered { ether, unknown, may_grow })
    }

    /// Recomputes `funds` for `ether` of effective balance, if that costs more.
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

    /// An existing cluster's funds once the oracles have reported. Logs its assumptions.
    ///
    /// # Errors
    /// The contract cannot be asked.
    pub async fn outlook(&self, history: &History, ids: &[OperatorId]) -> Result<Outlook> {
        let now = self.funds(history.owner, &history.cluster(ids)).await?;
        self.outlook_from(history, ids, now).await
    }

    /// As [`Self::outlook`], for a cluster that has these funds now.
    pub(crate) async fn outlook_from(
        &self,
        history: &History,
        ids: &[OperatorId],
        now: Funds,
    ) -> Result<Outlook> {
        let cluster = history.cluster(ids);
        if now.asset != Asset::Eth {
            return Ok(Outlook::new(now, None));
        }
        let Registered { ether, unknown, may_grow } =
            self.registered_ether(history, ids, self.sources.each, 0).await?;
        let later = self.at_stake(&cluster, now, ether).await?;
        if later.burn_rate > now.burn_rate {
            self.out.warn(format_args!(
                "cluster {}: the oracles have not reported its effective balance of {ether} ETH yet; the figures assume this balance",
                listed(ids)
            ));
        }
        Ok(Outlook { funds: later, unknown, may_grow })
    }

    /// Quotes a new or existing cluster with more validators, once the oracles have reported. Logs its
    /// assumptions.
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
        let count = match added {
            Added::Keys(keys) => u32::try_from(keys.len()).unwrap_or(u32::MAX),
            Added::Count(count) => count,
        };
        let (new, new_unknown) = match added {
            Added::Keys(keys) => self.weigh(keys, each).await,
            Added::Count(_) => (Weight::of_count(count, each), None),
        };
        // Keys that a beacon node does not know have no stake yet; `validator ready` weighs their deposits.
        let is_seen = matches!(added, Added::Keys(_)) && new_unknown.is_none();
        if new.assumed > 0 && !is_seen {
            self.note_assumption(
                ids,
                &format!("32 ETH of effective balance for {}", plural(new.assumed, "new validator")),
                &self.remedy(&[], true),
            );
        }
        // A stated balance applies to the new validators, if any.
        let (each, beside) = if count == 0 { (each, 0) } else { (None, new.largest) };
        let old = self.registered_ether(history, ids, each, beside).await?;
        let unknown = new_unknown.or(old.unknown);
        let mut quote = self
            .quote_at(history.owner, &history.cluster(ids), old.ether, (count, new.ether), unknown)
            .await?;
        quote.outlook.may_grow = new.may_grow || old.may_grow;
        Ok(quote)
    }

    /// Lists `ways` and the other options for supplying validators' stake, except those already given or not
    /// applicable.
    fn remedy(&self, ways: &[&str], may_state: bool) -> String {
        let deposits = if self.sources.deposits.is_empty() {
            "give --deposit-data"
        } else {
            "add the files of their deposits"
        };
        let stated = (may_state && self.sources.each.is_none()).then_some("give --effective-balance");
        ways.iter().copied().chain([deposits]).chain(stated).collect::<Vec<_>>().join(", or ")
    }

    fn note_assumption(&self, ids: &[OperatorId], assumed: &str, remedy: &str) {
        if self.asset() == Asset::Eth {
            self.out.note(format_args!(
                "cluster {}: assuming {assumed}. If the real balance is higher, the oracle report can liquidate the cluster, \
                 which then loses all its funds: {remedy}",
                listed(ids)
            ));
        }
    }
}
