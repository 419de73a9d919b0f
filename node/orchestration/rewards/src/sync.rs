//! Computes sync committee rewards.
//!
//! Each block pays a fixed amount to every seat whose bit is set, and takes as much from the others. The
//! amount is constant within an epoch, so bits and balances suffice. The rewards endpoint would replay a
//! state for each block.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use beacon::{BlockHeader, RewardSource};
use types::{Slot, ValidatorIndex};

use crate::findings::SyncReward;
use crate::nodes::Nodes;
use crate::pace::RequestKind;

/// Members sampled to find the reward per seat.
const WITNESSES: usize = 16;
/// Limit of an epoch's sync rewards in gwei, with all ETH staked: 1/32 of 64 times the square root of 140
/// million ETH.
const MAX_SYNC_REWARDS_PER_EPOCH: u64 = 750_000_000;
/// Assumed maximum seats per validator if the sync committee cannot be read.
const MAX_SEATS: i64 = 32;

/// Validator by seat.
pub(crate) struct Committee(Vec<ValidatorIndex>);

impl Committee {
    /// Counts seats per validator that matches `is_own`.
    pub(crate) fn seats(&self, is_own: impl Fn(&ValidatorIndex) -> bool) -> BTreeMap<ValidatorIndex, i64> {
        let mut seats = BTreeMap::new();
        for index in self.0.iter().filter(|index| is_own(index)) {
            *seats.entry(*index).or_default() += 1;
        }
        seats
    }
}

impl Nodes<'_> {
    /// A block's sync committee.
    pub(crate) async fn committee(&self, block: &BlockHeader) -> Option<Committee> {
        self.any(RequestKind::Committee, |source| source.sync_committee(block)).await.ok().map(Committee)
    }

    /// Computes each member's rewards in `blocks` from the sync bits and the reward per seat, measured from
    /// `one` to `next`.
    pub(crate) async fn computed_sync(
        &self,
        committee: &Committee,
        [one, next]: [&BlockHeader; 2],
        blocks: &[BlockHeader],
    ) -> Option<BTreeMap<ValidatorIndex, SyncReward>> {
        let seat = self.seat_reward(committee, one, next).await?;
        let mut all = BTreeMap::new();
        for (index, seats) in committee.seats(|_| true) {
            all.insert(index, SyncReward { by_slot: BTreeMap::new(), ideal: seats * seat });
        }
        for block in blocks {
            for (index, signed) in self.net_signed_seats(committee, block).await? {
                all.get_mut(&index)?.by_slot.insert(block.slot, signed * seat);
            }
        }
        Some(all)
    }

    /// Gwei per seat, by majority of a sample. The others had a withdrawal.
    async fn seat_reward(&self, committee: &Committee, one: &BlockHeader, next: &BlockHeader) -> Option<i64> {
        let mut signed = self.net_signed_seats(committee, next).await?;
        signed.retain(|index, signed| *signed != 0 && *index != next.proposer);
        // Sample in seat order, as withdrawals go by index.
        let mut witnesses = BTreeSet::new();
        for index in &committee.0 {
            if witnesses.len() < WITNESSES && signed.contains_key(index) {
                witnesses.insert(*index);
            }
        }
        let witnesses: Vec<_> = witnesses.into_iter().collect();
        let mut counts = BTreeMap::<i64, usize>::new();
        for (index, change) in self.changes(one, next, &witnesses).await.ok()?.of {
            let signed = signed.get(&index)?;
            if change.by % signed == 0 && (1..=self.max_seat_reward()).contains(&(change.by / signed)) {
                *counts.entry(change.by / signed).or_default() += 1;
            }
        }
        counts.into_iter().find(|(_, count)| *count >= 2 && 2 * count > witnesses.len()).map(|(gwei, _)| gwei)
    }

    /// For each member, its seats that signed in `block` minus those that did not.
    async fn net_signed_seats(
        &self,
        committee: &Committee,
        block: &BlockHeader,
    ) -> Option<BTreeMap<ValidatorIndex, i64>> {
        let bits = self.any(RequestKind::Body, |source| source.sync_bits(block)).await.ok()?;
        let mut signed = BTreeMap::new();
        for (index, bit) in committee.0.iter().zip(&bits) {
            *signed.entry(*index).or_default() += if *bit { 1 } else { -1 };
        }
        (bits.len() == committee.0.len()).then_some(signed)
    }

    /// Requests the sync rewards of `members` in `blocks`. If `members` is empty, the first block's full
    /// response shows ours.
    pub(crate) async fn reported_sync(
        &self,
        source: &RewardSource,
        blocks: &[BlockHeader],
        members: &[ValidatorIndex],
        is_own: impl Fn(&ValidatorIndex) -> bool,
    ) -> anyhow::Result<BTreeMap<ValidatorIndex, BTreeMap<Slot, i64>>> {
        let (mut all, mut members) = (BTreeMap::<_, BTreeMap<_, _>>::new(), members.to_vec());
        for block in blocks {
            let question = source.sync_rewards(block.root, &members);
            let mut paid = self.pace.ask(source, RequestKind::SyncCommittee, question).await?;
            ensure!(paid.len() <= 512, "more members than a sync committee has seats");
            if members.is_empty() {
                members.extend(paid.keys().copied().filter(&is_own));
            }
            for index in &members {
                if let Some(gwei) = paid.remove(index) {
                    all.entry(*index).or_default().insert(block.slot, gwei);
                }
            }
            if members.is_empty() {
                break;
            }
        }
        Ok(all)
    }

    /// Accepts a member's amounts if one reward per seat explains them all. All zeros means that the beacon
    /// node did not compute them.
    pub(crate) fn plausible_sync_reward(
        &self,
        by_slot: &BTreeMap<Slot, i64>,
        seats: Option<i64>,
    ) -> Option<SyncReward> {
        let largest = by_slot.values().map(|gwei| gwei.abs()).max().filter(|gwei| *gwei > 0)?;
        for seats in seats.map_or(1..=MAX_SEATS, |seats| seats..=seats) {
            for signed in (1..=seats).rev().step_by(2).filter(|signed| largest % signed == 0) {
                let seat = largest / signed;
                let fits = |gwei: &i64| gwei % seat == 0 && (gwei / seat - seats) % 2 == 0;
                if seat <= self.max_seat_reward() && by_slot.values().all(fits) {
                    return Some(SyncReward { by_slot: by_slot.clone(), ideal: seats * seat });
                }
            }
        }
        None
    }

    fn max_seat_reward(&self) -> i64 {
        let seats = if self.is_minimal() { 32 } else { 512 };
        i64::try_from(MAX_SYNC_REWARDS_PER_EPOCH / self.slots_per_epoch / seats).unwrap_or(0)
    }
}
