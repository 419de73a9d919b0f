//! What the sync committee is paid.
//!
//! Each block pays one amount to every seat whose bit it has, and takes as much from every other. That amount is the same all through an epoch. So
//! bits and balances tell everything, where the route for these rewards has a node replay a state for each block.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use beacon::{BlockHeader, RewardSource};
use types::{Slot, ValidatorIndex};

use crate::findings::Synced;
use crate::nodes::Nodes;
use crate::pace::Question;

/// Members whose balances are asked what a seat is paid.
const WITNESSES: usize = 16;
/// What all sync committees get in an epoch with all ether staked, in gwei: a 32nd of 64 times the root of 140 million ETH.
const MOST_PER_EPOCH: u64 = 750_000_000;
/// The seats that a validator is thought to have at most, where no node tells the committee.
const MOST_SEATS: i64 = 32;

/// Who has each seat.
pub(crate) struct Committee(Vec<ValidatorIndex>);

impl Committee {
    /// How many seats each has of those for whom `is_own`.
    pub(crate) fn seats(&self, is_own: impl Fn(&ValidatorIndex) -> bool) -> BTreeMap<ValidatorIndex, i64> {
        let mut seats = BTreeMap::new();
        for index in self.0.iter().filter(|index| is_own(index)) {
            *seats.entry(*index).or_default() += 1;
        }
        seats
    }
}

impl Nodes<'_> {
    /// The committee that a block pays.
    pub(crate) async fn committee(&self, block: &BlockHeader) -> Option<Committee> {
        self.any(Question::Committee, |source| source.sync_committee(block)).await.ok().map(Committee)
    }

    /// What `blocks` of an epoch paid to each member, by their bits and by what a seat got from one block of that epoch to the next.
    pub(crate) async fn computed_sync(
        &self,
        committee: &Committee,
        [one, next]: [&BlockHeader; 2],
        blocks: &[BlockHeader],
    ) -> Option<BTreeMap<ValidatorIndex, Synced>> {
        let seat = self.seat(committee, one, next).await?;
        let mut all = BTreeMap::new();
        for (index, seats) in committee.seats(|_| true) {
            all.insert(index, Synced { by_slot: BTreeMap::new(), ideal: seats * seat });
        }
        for block in blocks {
            for (index, signed) in self.signed(committee, block).await? {
                all.get_mut(&index)?.by_slot.insert(block.slot, signed * seat);
            }
        }
        Some(all)
    }

    /// What most of some members got for a seat. The others had a withdrawal.
    async fn seat(&self, committee: &Committee, one: &BlockHeader, next: &BlockHeader) -> Option<i64> {
        let mut signed = self.signed(committee, next).await?;
        signed.retain(|index, signed| *signed != 0 && *index != next.proposer);
        // In the order of the seats, as withdrawals go by index.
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
            if change.by % signed == 0 && (1..=self.most_per_seat()).contains(&(change.by / signed)) {
                *counts.entry(change.by / signed).or_default() += 1;
            }
        }
        counts.into_iter().find(|(_, count)| *count >= 2 && 2 * count > witnesses.len()).map(|(gwei, _)| gwei)
    }

    /// For each member, the seats whose bit a block has less those whose bit it lacks.
    async fn signed(
        &self,
        committee: &Committee,
        block: &BlockHeader,
    ) -> Option<BTreeMap<ValidatorIndex, i64>> {
        let bits = self.any(Question::Body, |source| source.sync_bits(block)).await.ok()?;
        let mut signed = BTreeMap::new();
        for (index, bit) in committee.0.iter().zip(&bits) {
            *signed.entry(*index).or_default() += if *bit { 1 } else { -1 };
        }
        (bits.len() == committee.0.len()).then_some(signed)
    }

    /// What one node says that these blocks paid to `members`. Without any, it is asked for all until the first block has shown ours.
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
            let mut paid = self.pace.ask(source, Question::SyncCommittee, question).await?;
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

    /// These amounts of one member, if some pay for a seat gives them all. Nothing but zeros is what a node says that has not computed them.
    pub(crate) fn payable(&self, by_slot: &BTreeMap<Slot, i64>, seats: Option<i64>) -> Option<Synced> {
        let largest = by_slot.values().map(|gwei| gwei.abs()).max().filter(|gwei| *gwei > 0)?;
        for seats in seats.map_or(1..=MOST_SEATS, |seats| seats..=seats) {
            for signed in (1..=seats).rev().step_by(2).filter(|signed| largest % signed == 0) {
                let seat = largest / signed;
                let fits = |gwei: &i64| gwei % seat == 0 && (gwei / seat - seats) % 2 == 0;
                if seat <= self.most_per_seat() && by_slot.values().all(fits) {
                    return Some(Synced { by_slot: by_slot.clone(), ideal: seats * seat });
                }
            }
        }
        None
    }

    fn most_per_seat(&self) -> i64 {
        let seats = if self.is_minimal() { 32 } else { 512 };
        i64::try_from(MOST_PER_EPOCH / self.slots_per_epoch / seats).unwrap_or(0)
    }
}
