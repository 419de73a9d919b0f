//! The node's clusters with their runways, for the API and for the event log.

use registry::ValidatorSet;
use staking::chain::{Asset, Funds};
use types::{Address, OperatorId};

use super::Known;
use crate::tasks::accounting::{ClusterAccount, Membership};

const SECONDS_PER_DAY: u64 = 86_400;

/// One of the node's clusters. A runway is `None` if the cluster is liquidated or its funds are unknown.
pub(crate) struct ClusterState {
    pub owner: Address,
    pub operators: Vec<OperatorId>,
    pub membership: Membership,
    pub account: ClusterAccount,
    /// The runway at the contract's current rate.
    pub contract_runway_days: Option<u64>,
    /// The runway at the effective balance that the contract or the beacon chain has, whichever is larger.
    pub runway_days: Option<u64>,
    /// Some stake of the cluster is not known or not deposited yet, so the runway may be shorter.
    pub is_upper_bound: bool,
    /// The runway if the declared fees apply too.
    pub runway_days_at_declared_fees: Option<u64>,
    /// Why the stakes of the cluster's validators could not be read.
    pub stake_problem: Option<String>,
}

impl Known {
    /// The clusters of the node's validators in `set`. Takes a pass over these validators.
    pub(crate) fn cluster_states(&self, set: &ValidatorSet) -> impl Iterator<Item = ClusterState> {
        let seconds_per_block = self.clock.rules().network.seconds_per_slot;
        let head = self.registry.status().head_block.unwrap_or(0);
        let stake_problem = self.accounting.stake_problem();
        self.accounting.clusters_of(set, &self.selection).into_iter().map(move |(key, membership)| {
            let account = self.accounting.cluster(&key);
            let (block, funds) = account.funds.unzip();
            let outlook = account.outlook.as_ref();
            // The runway keeps shrinking while the funds cannot be read.
            let passed = block.map_or(0, |block| head.saturating_sub(block));
            let days = |funds: Option<Funds>| {
                let blocks =
                    funds.filter(|funds| !funds.is_liquidated && !membership.liquidated)?.runway_blocks()?;
                Some(blocks.saturating_sub(passed).saturating_mul(seconds_per_block) / SECONDS_PER_DAY)
            };
            let runway_days = days(outlook.map(|outlook| outlook.at_stake));
            let expected = outlook.and_then(|outlook| outlook.expected);
            let is_exact = expected.is_some() && expected == self.accounting.exact_ether(&key);
            let pays_by_stake = funds.is_some_and(|funds| funds.asset == Asset::Eth);
            ClusterState {
                owner: key.0,
                operators: key.1.into_iter().map(OperatorId).collect(),
                membership,
                contract_runway_days: days(funds),
                runway_days,
                is_upper_bound: runway_days.is_some() && pays_by_stake && !is_exact,
                runway_days_at_declared_fees: days(outlook.and_then(|outlook| outlook.at_declared_fees)),
                stake_problem: stake_problem.clone().filter(|_| !membership.liquidated),
                account,
            }
        })
    }
}
