//! Estimates a move's cost: missed rewards, penalties and gas.

use std::fmt;
use std::time::Duration;

use alloy_primitives::U256;
use beacon::Balance;
use common::words::plural;
use schemars::JsonSchema;
use serde::Serialize;
use types::{Epoch, NetworkRules, PublicKeyBytes, Slot, ValidatorIndex};

use super::Mover;
use super::duties::Schedule;
use crate::{Asset, Money};

/// Time limit for fetching rewards: some beacon nodes replay a state to compute them.
const REWARDS_TIMEOUT: Duration = Duration::from_secs(20);
const WEI_PER_GWEI: u64 = 1_000_000_000;

// The protocol's constants since Altair. Weights are parts of a validator's base reward for an epoch.
const BASE_REWARD_FACTOR: u128 = 64;
const WEIGHTS: u128 = 64;
const SOURCE_WEIGHT: u128 = 14;
const TARGET_WEIGHT: u128 = 26;
const HEAD_WEIGHT: u128 = 14;
const SYNC_WEIGHT: u128 = 2;
const PROPOSER_WEIGHT: u128 = 8;

/// An estimate of what a move costs if the validators go off duty now. An amount is `None` where it is not
/// known.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct MoveCost {
    /// Estimate's slot.
    pub slot: Slot,
    /// Always true: no amount here is exact.
    pub is_estimate: bool,
    /// The assumed downtime, in epochs.
    pub epochs: u64,
    /// Missed rewards and penalties for attestations, sync committees and the known proposals. Gas and the
    /// blocks' fees are not in it.
    pub total: Option<Money>,
    /// The part for attestations.
    pub attestations: Option<Money>,
    /// The validators' known upcoming proposals.
    pub proposals: Vec<Proposal>,
    /// The last slot whose proposer is known.
    pub proposals_known_until: Option<Slot>,
    /// Seats in the current and next sync committee; `None` if neither is known.
    pub sync_committee: Option<Vec<SyncMember>>,
    /// The most that the remaining transactions cost at the current gas price.
    pub max_gas: Option<Money>,
    /// What is not known, and why.
    pub unknown: Vec<String>,
}

/// A block proposal, lost if its validator is offline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Proposal {
    /// The validator.
    pub public_key: PublicKeyBytes,
    /// Its index.
    pub index: ValidatorIndex,
    /// Slot.
    pub slot: Slot,
    /// The consensus reward for a block, without fees and MEV.
    pub loss: Option<Money>,
}

/// A validator in one sync committee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct SyncMember {
    /// The validator.
    pub public_key: PublicKeyBytes,
    /// Its index.
    pub index: ValidatorIndex,
    /// How many seats it has.
    pub seats: u64,
    /// The committee's first epoch.
    pub first_epoch: Epoch,
    /// Its last one.
    pub last_epoch: Epoch,
    /// Sync committee slots missed during the move.
    pub missed_slots: u64,
    /// Missed rewards and penalties of these slots.
    pub loss: Option<Money>,
    /// The loss per whole epoch offline.
    pub loss_per_epoch: Option<Money>,
}

/// The target reward of a perfect attestation. All other rewards are derived from it, as all are parts of the
/// base reward. It falls by the share of stake that missed the target, and so do the estimates.
#[derive(Debug, Clone, Copy)]
struct RewardRate {
    /// Gwei; > 0.
    target: u128,
    /// Balance that earned `target`; > 0.
    stake: u128,
}

impl RewardRate {
    /// Attestation loss of `stake` per epoch. A missed source or target also costs its reward; a head does
    /// not.
    const fn attestation_loss(self, stake: u128) -> u128 {
        let weight = 2 * (SOURCE_WEIGHT + TARGET_WEIGHT) + HEAD_WEIGHT;
        stake.saturating_mul(self.target * weight) / (self.stake * TARGET_WEIGHT)
    }

    /// All validators' base rewards for one slot. One gwei earns `factor / sqrt(all stake)` per epoch, so the
    /// total is `factor²` divided by that.
    fn total_base_reward(self, rules: &NetworkRules) -> u128 {
        let epoch = BASE_REWARD_FACTOR.pow(2) * self.stake * TARGET_WEIGHT / (self.target * WEIGHTS);
        epoch / u128::from(rules.slots_per_epoch())
    }

    /// Lost reward plus an equal penalty.
    fn sync_loss(self, count: u64, rules: &NetworkRules) -> u128 {
        let reward = self.total_base_reward(rules) * SYNC_WEIGHT
            / WEIGHTS
            / u128::from(rules.preset.sync_committee_size());
        reward.saturating_mul(2 * u128::from(count))
    }

    fn block_reward(self, rules: &NetworkRules) -> u128 {
        self.total_base_reward(rules) * PROPOSER_WEIGHT / WEIGHTS
    }
}

/// Rounds to three significant digits: an estimate is no more accurate than that.
fn round_estimate(wei: U256) -> Money {
    let ten = U256::from(10);
    let step = ten.pow(U256::from(wei.to_string().len().saturating_sub(3)));
    Asset::Eth.money(wei.saturating_add(step / U256::from(2)) / step * step)
}

fn round_gwei(gwei: u128) -> Money {
    round_estimate(U256::from(gwei) * U256::from(WEI_PER_GWEI))
}

impl Mover<'_> {
    /// Estimates the cost of this downtime and gas; also returns the proposals. Failed lookups never stop a
    /// move.
    pub(super) async fn cost(&self, keys: &[PublicKeyBytes], epochs: u64, gas: U256) -> (MoveCost, Schedule) {
        let (rules, now) = (&self.registry.rules, self.beacon.epoch(&self.registry.rules));
        let mut cost = MoveCost { epochs, is_estimate: true, ..MoveCost::default() };
        let validators = self.beacon.nodes().balances(keys).await;
        let mut validators =
            cost.ok_or_record(validators.map_err(|error| format!("the stake is not known: {error}")));
        validators.iter_mut().for_each(|all| all.retain(|one| one.validator.activation_epoch <= now));
        let rate = match &validators {
            Some(all) if !all.is_empty() => cost.ok_or_record(
                self.rate(all, now).await.map_err(|why| format!("the rewards are not known: {why}")),
            ),
            _ => None,
        };
        // After the slow request.
        cost.slot = self.beacon.slot();
        if let Some(all) = &validators {
            let attesting = all.iter().filter(|one| now < one.validator.exit_epoch);
            let stake: u128 = attesting.map(|one| u128::from(one.effective)).sum();
            let gwei = rate.map(|rate| rate.attestation_loss(stake.saturating_mul(epochs.into())));
            cost.attestations = gwei.or((stake == 0).then_some(0)).map(round_gwei);
            self.add_sync_members(&mut cost, all, rate).await;
        }
        let has_all_seats = cost.unknown.is_empty();
        let schedule = self.schedule(keys, cost.slot).await;
        let loss = rate.map(|rate| round_gwei(rate.block_reward(rules)));
        let proposal = |duty: &beacon::ProposerDuty| Proposal {
            public_key: duty.public_key,
            index: duty.validator_index,
            slot: duty.slot,
            loss,
        };
        cost.proposals = schedule.proposals.iter().map(proposal).collect();
        cost.proposals_known_until = schedule.known_until;
        cost.unknown.extend(schedule.unknown.clone());
        cost.total = cost.sum().filter(|_| has_all_seats && schedule.known_until.is_some());
        let price = self.registry.balance_and_gas_price(self.owner).await;
        let price = cost.ok_or_record(price.map_err(|error| format!("the gas price is not known: {error}")));
        cost.max_gas = price.map(|(_, price)| round_estimate(gas.saturating_mul(price)));
        (cost, schedule)
    }

    async fn rate(&self, validators: &[Balance], now: Epoch) -> Result<RewardRate, String> {
        let epoch = Epoch(now.get().checked_sub(2).ok_or("the chain has paid none yet")?);
        // Prysm returns ideal rewards only for the requested validators' balances, and none above 32 ETH.
        let sample = validators.iter().min_by_key(|one| (!one.validator.attests_in(epoch), one.effective));
        let sample = Vec::from_iter(sample.map(|one| one.validator.index));
        let sources = self.beacon.nodes().reward_sources().map_err(|error| error.to_string())?;
        let source = sources.first().ok_or("no beacon node is synced")?;
        let name = source.name();
        let rewards = tokio::time::timeout(REWARDS_TIMEOUT, source.attestation_rewards(epoch, &sample)).await;
        let rewards = rewards
            .map_err(|_| format!("{name}: no response within {} s", REWARDS_TIMEOUT.as_secs()))?
            .map_err(|error| format!("{name}: {error}"))?;
        let ideal = rewards.ideal.iter().rev().map(|(stake, ideal)| (*stake, ideal.target));
        // Without ideal rewards, use the actual reward of an attestation with the correct target.
        let earned = validators
            .iter()
            .filter_map(|one| Some((one.effective, rewards.earned.get(&one.validator.index)?.target)));
        let rate = ideal.chain(earned).find_map(|(stake, target)| {
            let rate = RewardRate { target: u128::try_from(target).ok()?, stake: stake.into() };
            (rate.target > 0 && rate.stake > 0).then_some(rate)
        });
        rate.ok_or_else(|| format!("{name} tells of none in epoch {epoch}, as in an inactivity leak"))
    }

    async fn add_sync_members(&self, cost: &mut MoveCost, validators: &[Balance], rate: Option<RewardRate>) {
        let rules = &self.registry.rules;
        let (length, slots) = (rules.preset.epochs_per_sync_committee_period(), rules.slots_per_epoch());
        let indices: Vec<_> = validators.iter().map(|one| one.validator.index).collect();
        let (now, back) = (rules.epoch_of(cost.slot), cost.slot.saturating_add(cost.epochs * slots));
        let period = rules.sync_period_of(now);
        for first_epoch in [period, period + 1].map(|period| Epoch(period * length)) {
            let Some(duties) = cost.ok_or_record(self.seats(first_epoch.max(now), &indices).await) else {
                continue;
            };
            let last_epoch = first_epoch.saturating_add(length - 1);
            let (from, to) =
                (rules.first_slot(first_epoch).max(cost.slot), rules.last_slot(last_epoch).next());
            let missed_slots = to.min(back).checked_since(from).unwrap_or(0);
            cost.sync_committee.get_or_insert_default().extend(duties.iter().map(|duty| {
                let seats = duty.seats.len() as u64;
                let loss = |slots: u64| rate.map(|rate| round_gwei(rate.sync_loss(seats * slots, rules)));
                SyncMember {
                    public_key: duty.public_key,
                    index: duty.validator_index,
                    seats,
                    first_epoch,
                    last_epoch,
                    missed_slots,
                    loss: loss(missed_slots),
                    loss_per_epoch: loss(slots),
                }
            }));
        }
    }
}

impl MoveCost {
    fn ok_or_record<T>(&mut self, answer: Result<T, String>) -> Option<T> {
        answer.map_err(|why| self.unknown.push(why)).ok()
    }

    fn sum(&self) -> Option<Money> {
        let members = self.sync_committee.iter().flatten().map(|one| one.loss);
        let mut parts = members.chain(self.proposals.iter().map(|one| one.loss)).chain([self.attestations]);
        parts.try_fold(U256::ZERO, |sum, part| Some(sum.saturating_add(part?.units))).map(round_estimate)
    }
}

fn describe_amount(amount: Option<Money>) -> String {
    amount.map_or_else(|| "an unknown amount".to_owned(), |amount| format!("about {amount}"))
}

/// A line of the report on a move's cost.
pub(super) enum Line {
    Note(String),
    Warning(String),
}

impl MoveCost {
    /// The report: a line for the total, one per duty, and one per unknown.
    pub(super) fn lines(&self) -> Vec<Line> {
        let gas = self.max_gas.filter(|gas| !gas.units.is_zero());
        let mut lines = vec![Line::Note(format!(
            "cost of moving in slot {}: {} in missed rewards and penalties over {} off duty ({} for attestations){}",
            self.slot,
            describe_amount(self.total),
            plural(self.epochs, "epoch"),
            describe_amount(self.attestations),
            gas.map(|gas| format!(", and up to {gas} for gas")).unwrap_or_default()
        ))];
        for Proposal { public_key, index, slot, loss } in &self.proposals {
            lines.push(Line::Warning(format!(
                "proposal ahead: validator {index} ({public_key}) proposes in slot {slot}. Off duty then, it loses {} and the \
                 block's fees",
                describe_amount(*loss)
            )));
        }
        if let Some(last) = self.proposals_known_until {
            let other = if self.proposals.is_empty() { "" } else { " other" };
            lines.push(Line::Note(format!(
                "no{other} block of theirs is due up to slot {last}; later ones are not known yet"
            )));
        }
        lines.extend(self.sync_committee.iter().flatten().map(|member| Line::Warning(member.to_string())));
        lines.extend(self.unknown.iter().cloned().map(Line::Warning));
        lines
    }
}

impl fmt::Display for MoveCost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |line| match line {
            Line::Note(text) => text,
            Line::Warning(text) => format!("warning: {text}"),
        };
        f.write_str(&self.lines().into_iter().map(text).collect::<Vec<_>>().join("\n"))
    }
}

impl fmt::Display for SyncMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { public_key, index, first_epoch, last_epoch, .. } = self;
        write!(
            f,
            "sync committee member: validator {index} ({public_key}) has {} in epochs {first_epoch} to {last_epoch}. ",
            plural(self.seats, "seat")
        )?;
        if self.missed_slots == 0 {
            write!(
                f,
                "If the move is not complete by then, it loses {} an epoch",
                describe_amount(self.loss_per_epoch)
            )
        } else {
            write!(
                f,
                "It loses {} in {}, which a move after epoch {last_epoch} would avoid",
                describe_amount(self.loss),
                plural(self.missed_slots, "slot")
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values follow the specification's own order, from the total stake: `get_base_reward`,
    /// `get_flag_index_deltas`, `process_sync_aggregate` and `process_attestation`.
    #[test]
    fn the_estimates_are_within_a_percent_of_the_specification() {
        let rules = NetworkRules::builtin("mainnet").unwrap();
        for ether in [1_000_000_u128, 35_000_000, 100_000_000] {
            let per_ether = 64_000_000_000 / (ether * 1_000_000_000).isqrt();
            let [source, target, head] = [14, 26, 14].map(|weight| 32 * per_ether * weight / 64);
            let seat = per_ether * ether * 2 / 64 / 32 / 512;
            let block = ether / 32 * per_ether * 54 / (56 * 64 / 8) + 512 * (seat * 8 / 56);
            let rate = RewardRate { target, stake: 32_000_000_000 };
            for (estimate, exact) in [
                (rate.attestation_loss(64_000_000_000), 2 * (2 * source + 2 * target + head)),
                (rate.sync_loss(3, &rules), 3 * 2 * seat),
                (rate.block_reward(&rules), block),
            ] {
                assert!(estimate.abs_diff(exact) * 100 < exact, "{ether} ETH: {estimate}, not {exact}");
            }
        }
    }

    #[test]
    fn an_estimate_has_three_digits() {
        let rounded = [0, 7, 64_349, 46_785_156, 999_600_000].map(|gwei| round_gwei(gwei).to_string());
        assert_eq!(rounded, ["0 ETH", "0.000000007 ETH", "0.0000643 ETH", "0.0468 ETH", "1 ETH"]);
    }
}
