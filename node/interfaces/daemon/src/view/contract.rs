//! Validators, clusters and operators of the contract, in the API's form.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api::{Cluster, DeclaredFee, OnChain, Operator, RegisteredValidator, Validator};
use api_client::GWEI_PER_ETHER;
use operator::Overview;
use registry::{Problem, RegistryStatus, ValidatorRow};
use staking::chain::Money;
use types::{Address, CommitteeId, NetworkRules, OperatorId, PublicKeyBytes};

use super::{exits, hex};
use crate::node::Known;
use crate::node::clusters::ClusterState;
use crate::tasks::accounting::operator_ids;

impl Known {
    pub(super) fn registered(
        &self,
        overview: Option<&Overview>,
    ) -> impl Iterator<Item = RegisteredValidator> + use<> {
        let (set, graffiti) = (self.registry.set(), self.graffiti.clone());
        let statuses = overview.map(Overview::beacon_statuses).unwrap_or_default();
        let rows: Vec<Arc<ValidatorRow>> = set.validators().values().cloned().collect();
        rows.into_iter().map(move |row| RegisteredValidator {
            public_key: row.key,
            owner: row.owner,
            operators: operator_ids(&row),
            liquidated: row.liquidated,
            graffiti: set.own_share(&row.key).map(|_| graffiti.clone()).unwrap_or_default(),
            on_chain: statuses.get(&row.key).map(|known| OnChain {
                index: known.index.get(),
                status: known.status.name(),
                activation_epoch: known.activation_epoch.get(),
                exit_epoch: known.exit_epoch.get(),
            }),
        })
    }

    /// Adds each validator's last read stake, and exits that are not on the beacon chain yet.
    pub(super) fn add_stakes_and_exits(&self, validators: &mut [Validator]) {
        let activity = self.registry.activity().borrow().clone();
        let (stakes, requests) =
            (self.accounting.stakes(), activity.as_ref().map(exits::requested).unwrap_or_default());
        let now = self.clock.rules().network.epoch_of(self.clock.slot());
        for one in validators {
            let Ok(key) = one.public_key.parse::<PublicKeyBytes>() else { continue };
            let stake = stakes.get(&key);
            let on_chain = stake.and_then(|stake| stake.validator.as_ref());
            one.effective_balance = on_chain.map(|known| known.effective_balance / GWEI_PER_ETHER);
            one.withdrawal_credentials = on_chain.map(|known| hex(known.withdrawal_credentials.as_slice()));
            if let Some(block) = requests.get(&key) {
                exits::note_request(one, *block, stake, now);
            }
        }
    }

    pub(super) fn clusters(&self, overview: Option<&Overview>) -> Vec<Cluster> {
        let set = self.registry.set();
        let not_included = overview.map(|overview| self.count_not_included(overview)).unwrap_or_default();
        let describe = |state: ClusterState| {
            let ClusterState { owner, membership, account, .. } = state;
            let (block, funds) = account.funds.unzip();
            let outlook = account.outlook.as_ref();
            let raises =
                outlook.iter().flat_map(|outlook| &outlook.raises).map(|(id, declared)| DeclaredFee {
                    operator: id.get(),
                    fee: declared.fee.to_string(),
                    from: declared.from,
                    until: declared.until,
                });
            let operators: Vec<_> = state.operators.iter().copied().map(OperatorId::get).collect();
            let committee = CommitteeId::of(&state.operators);
            let rank = overview.and_then(|overview| overview.cluster_priority(committee, owner));
            Cluster {
                cluster_id: contracts_abi::cluster_id(owner, &operators).to_string(),
                owner: hex(owner.as_slice()),
                operators,
                committee_id: committee.to_string(),
                rank: rank.map(Into::into),
                validators: membership.validators,
                not_included: not_included.get(&(owner, committee)).copied().unwrap_or_default(),
                liquidated: membership.liquidated,
                asset: funds.map(|funds| funds.asset.name().to_owned()),
                balance: funds.map(|funds| funds.balance.to_string()),
                effective_balance: outlook.and_then(|outlook| outlook.ether),
                expected_effective_balance: outlook.and_then(|outlook| outlook.expected),
                burn_rate: outlook.map(|outlook| outlook.at_stake.burn_rate.to_string()),
                runway_days: state.runway_days,
                is_upper_bound: state.is_upper_bound,
                contract_runway_days: state.contract_runway_days,
                declared_fees: raises.collect(),
                runway_days_at_declared_fees: state.runway_days_at_declared_fees,
                fee_recipient: hex(set.fee_recipient_of(owner).as_slice()),
                block,
                problem: account.problem,
                stake_problem: state.stake_problem,
                ..Cluster::default()
            }
        };
        self.cluster_states(&set).map(describe).collect()
    }

    /// For each cluster, its validators whose submitted duties keep missing the chain.
    fn count_not_included(&self, overview: &Overview) -> BTreeMap<(Address, CommitteeId), usize> {
        let roles = overview.recent_inclusion();
        let indices: BTreeSet<_> = roles.iter().flat_map(|role| &role.validators).collect();
        let mut counts = BTreeMap::<_, usize>::new();
        if indices.is_empty() {
            return counts;
        }
        let validators = overview.validators().into_iter();
        let failing = validators.filter(|one| one.index.is_some_and(|index| indices.contains(&index)));
        let committees: BTreeMap<_, _> = failing.map(|one| (one.public_key, one.committee)).collect();
        for row in self.accounting.rows(&self.registry.set(), &self.selection) {
            if let Some(committee) = committees.get(&row.key) {
                let count = counts.entry((row.owner, *committee)).or_default();
                *count = count.saturating_add(1);
            }
        }
        counts
    }

    pub(super) fn earnings(&self) -> Option<api::Earnings> {
        let (block, amounts) = self.accounting.earnings(self.operator()?)?;
        let earned = |money: Money| api::Earned {
            asset: money.asset.name().to_owned(),
            amount: money.units.to_string(),
        };
        Some(api::Earnings { block, amounts: amounts.into_iter().map(earned).collect() })
    }

    pub(super) fn operators(&self, overview: Option<&Overview>) -> Vec<Operator> {
        let (set, gossip) = (self.registry.set(), overview.map(Overview::gossip_counts).unwrap_or_default());
        let mut validators = BTreeMap::<OperatorId, usize>::new();
        for member in set.validators().values().filter(|row| !row.liquidated).flat_map(|row| &row.committee) {
            let count = validators.entry(member.operator).or_default();
            *count = count.saturating_add(1);
        }
        let operators = set.operators().values().map(|row| {
            let (block, terms) = self.accounting.terms(row.id).unzip();
            Operator {
                id: row.id.get(),
                owner: hex(row.owner.as_slice()),
                validators: validators.get(&row.id).copied().unwrap_or(0),
                fee: terms.as_ref().map(|terms| terms.fee.to_string()),
                asset: terms.as_ref().map(|terms| terms.asset.name().to_owned()),
                is_private: terms.map(|terms| terms.is_private),
                block,
                last_heard_slot: gossip.last_heard.get(&row.id).map(|slot| slot.get()),
                ..Operator::default()
            }
        });
        operators.collect()
    }
}

/// Blocks that should be synced at `now` (Unix seconds) but are not. If the client is down, the head is
/// unknown, so this goes by the time since the newest synced block, as earlier blocks may be many slots
/// apart.
pub(super) fn blocks_behind(status: &RegistryStatus, rules: &NetworkRules, now: u64) -> u64 {
    let read = status.block.map_or(rules.deploy_block, |block| block.number);
    let by_head = status.head_block.unwrap_or(0).saturating_sub(read);
    let newest = status.tip.as_ref().map(|tip| tip.block_time).or(status.block_time);
    let age = newest.filter(|_| !status.is_healthy()).map_or(0, |time| now.saturating_sub(time));
    let in_tip = status.tip_block.unwrap_or(0).saturating_sub(read);
    let by_time = age.checked_div(rules.seconds_per_slot).unwrap_or(0).saturating_add(in_tip);
    let syncing = if let Some(Problem::ClientSyncing { behind, .. }) = status.problem { behind } else { 0 };
    by_head.max(by_time).saturating_sub(rules.follow_distance).max(syncing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_follow_distance_is_no_lag_and_an_outage_is_one() {
        let rules = common::networks::by_name_or_file("mainnet").unwrap();
        let mut status = RegistryStatus {
            block: Some(registry::BlockRef { number: 100, hash: types::Root::ZERO }),
            head_block: Some(100 + rules.follow_distance),
            block_time: Some(0),
            ..RegistryStatus::default()
        };
        assert_eq!(blocks_behind(&status, &rules, 96), 0);
        status.problem = Some(Problem::Unreachable { url: String::new(), reason: String::new() });
        assert_eq!(blocks_behind(&status, &rules, (rules.follow_distance + 10) * 12), 10);
    }

    #[test]
    fn empty_slots_before_the_head_are_no_lag() {
        let rules = common::networks::by_name_or_file("mainnet").unwrap();
        let (head, head_time) = (100 + rules.follow_distance, 60 * 12);
        let status = RegistryStatus {
            block: Some(registry::BlockRef { number: 100, hash: types::Root::ZERO }),
            block_time: Some(0),
            tip: Some(Arc::new(registry::Tip { block_time: head_time, ..registry::Tip::default() })),
            tip_block: Some(head),
            head_block: Some(head),
            problem: Some(Problem::Unreachable { url: String::new(), reason: String::new() }),
            ..RegistryStatus::default()
        };
        assert_eq!(blocks_behind(&status, &rules, head_time + 2 * 12), 2);
    }
}
