//! Removes the effect of an epoch's first block from the balance changes, since no state lies between the
//! transition and that block.
//!
//! Withdrawals and, usually, sync rewards are computed. The proposer reward is a beacon node's claim,
//! confirmed if the remainder equals what another validator of that size got, or the reported attestation
//! reward.

use std::collections::{BTreeMap, BTreeSet};

use beacon::{BlockHeader, RewardSource};
use types::ValidatorIndex;

use crate::balances::Change;
use crate::branch;
use crate::entry::Figure;
use crate::nodes::Nodes;
use crate::pace::RequestKind;
use crate::rates::ETHER;

pub(super) struct FirstBlockEffect {
    block: BlockHeader,
    /// Balance changes, excluding withdrawals and `computed` sync rewards.
    changes: BTreeMap<ValidatorIndex, Change>,
    computed: BTreeMap<ValidatorIndex, i64>,
    has_withdrawals: bool,
    has_committee: bool,
    /// Whether the proposer is in `voters`.
    is_own: bool,
    /// Sync committee members whose reward is not computed.
    members: BTreeSet<ValidatorIndex>,
    /// Last reported sync rewards, gwei.
    sync: BTreeMap<ValidatorIndex, i64>,
    reward: Option<i64>,
    /// Confirmed claims in gwei, summed per validator.
    confirmed: BTreeMap<ValidatorIndex, i64>,
}

impl FirstBlockEffect {
    pub(super) async fn read(
        nodes: &Nodes<'_>,
        block: &BlockHeader,
        mut changes: BTreeMap<ValidatorIndex, Change>,
        voters: &[ValidatorIndex],
    ) -> Self {
        let withdrawn = nodes.withdrawn(std::slice::from_ref(block)).await.ok();
        let committee = nodes.committee(block).await;
        let (mut members, mut computed) = (BTreeSet::new(), BTreeMap::new());
        if let Some(committee) = &committee {
            members.extend(committee.seats(|index| changes.contains_key(index)).into_keys());
            if members.iter().any(|index| voters.binary_search(index).is_ok())
                && let Some(next) = successor(nodes, block).await
                && let Some(paid) =
                    nodes.computed_sync(committee, [block, &next], std::slice::from_ref(block)).await
            {
                members.clear();
                computed
                    .extend(paid.into_iter().map(|(index, it)| (index, it.by_slot.values().sum::<i64>())));
            }
        }
        for (index, change) in &mut changes {
            change.by += withdrawn.as_ref().and_then(|all| all.get(index)).unwrap_or(&0);
            change.by -= computed.get(index).unwrap_or(&0);
        }
        // Recent proposers get no request.
        changes.retain(|index, _| !members.contains(index) || voters.binary_search(index).is_ok());
        members.retain(|index| changes.contains_key(index));
        Self {
            block: *block,
            changes,
            computed,
            has_withdrawals: withdrawn.is_some(),
            has_committee: committee.is_some(),
            is_own: voters.binary_search(&block.proposer).is_ok(),
            members,
            sync: BTreeMap::new(),
            reward: None,
            confirmed: BTreeMap::new(),
        }
    }

    /// Replaces unconfirmed claims with those of `source`.
    pub(super) async fn ask(&mut self, nodes: &Nodes<'_>, source: &RewardSource) {
        let block = self.block;
        if self.is_own
            && self.is_unconfirmed(block.proposer)
            && let Ok(reward) = nodes.pace.ask(source, RequestKind::Block, source.block_reward(&block)).await
        {
            self.reward = Some(reward);
        }
        let open: Vec<_> = self.members.iter().copied().filter(|index| self.is_unconfirmed(*index)).collect();
        if !open.is_empty() || !self.has_committee {
            let named = if self.has_committee { open.as_slice() } else { &[] };
            let is_own = |index: &ValidatorIndex| self.changes.contains_key(index);
            let told = nodes.reported_sync(source, std::slice::from_ref(&block), named, is_own).await;
            if told.is_ok() && !self.has_committee {
                // Membership was unconfirmed too.
                self.members.retain(|index| !open.contains(index));
            }
            for (index, paid) in told.unwrap_or_default() {
                self.members.insert(index);
                self.sync.insert(index, paid.values().sum());
            }
        }
        let plain = self.changes.iter().filter(|(index, _)| !self.has_claim(**index));
        let plain: BTreeSet<_> = plain.map(|(_, change)| (change.by, change.from / ETHER)).collect();
        let claimants: Vec<_> = self.members.iter().copied().chain([block.proposer]).collect();
        for index in claimants {
            if self.net_change(index).is_some_and(|net| plain.contains(&(net.by, net.from / ETHER))) {
                self.confirm(index);
            }
        }
    }

    /// Whether withdrawals and the sync committee were both read.
    pub(super) const fn is_complete(&self) -> bool {
        self.has_withdrawals && self.has_committee
    }

    /// The balance change due to the epoch transition; `None` if a balance or a needed claim is missing.
    pub(super) fn net_change(&self, index: ValidatorIndex) -> Option<Change> {
        let change = self.changes.get(&index)?;
        Some(Change { by: change.by - self.claimed_gwei(index)?, ..*change })
    }

    /// Whether the net change needs an unconfirmed claim.
    pub(super) fn is_unconfirmed(&self, index: ValidatorIndex) -> bool {
        self.has_claim(index) && !self.confirmed.contains_key(&index)
    }

    pub(super) fn confirm(&mut self, index: ValidatorIndex) {
        if let Some(claim) = self.claimed_gwei(index).filter(|_| self.has_claim(index)) {
            self.confirmed.insert(index, claim);
        }
    }

    /// Returns the block's pay by validator, where the attestation rewards in `found` confirm or contradict
    /// it.
    pub(super) fn paid_by_validator<T>(
        &self,
        found: &BTreeMap<ValidatorIndex, Figure<T>>,
    ) -> BTreeMap<ValidatorIndex, Figure<i64>> {
        let mut paid = BTreeMap::new();
        for (index, computed) in &self.computed {
            paid.extend((!self.has_claim(*index)).then_some((*index, Figure::Known(*computed))));
        }
        for index in self.members.iter().chain([&self.block.proposer]) {
            if let Some(claim) = self.confirmed.get(index) {
                paid.insert(*index, Figure::Known(claim + self.computed.get(index).unwrap_or(&0)));
            } else if let Some(vote @ Figure::Contradicted(_)) = found.get(index) {
                paid.insert(*index, vote.with(0));
            }
        }
        paid
    }

    /// The proposer reward, if it is the only claim and is confirmed.
    pub(super) fn confirmed_reward(&self) -> Option<i64> {
        let proposer = self.block.proposer;
        self.confirmed
            .get(&proposer)
            .copied()
            .filter(|_| self.has_committee && !self.members.contains(&proposer))
    }

    fn has_claim(&self, index: ValidatorIndex) -> bool {
        index == self.block.proposer || self.members.contains(&index)
    }

    fn claimed_gwei(&self, index: ValidatorIndex) -> Option<i64> {
        if let Some(confirmed) = self.confirmed.get(&index) {
            return Some(*confirmed);
        }
        let reward = if index == self.block.proposer { self.reward? } else { 0 };
        Some(reward + if self.members.contains(&index) { *self.sync.get(&index)? } else { 0 })
    }
}

/// The next block, if there is one in the same epoch.
async fn successor(nodes: &Nodes<'_>, block: &BlockHeader) -> Option<BlockHeader> {
    nodes.pace.wait_for_window().await;
    let next = branch::first_from(nodes.sources.last()?, block.slot.next()).await.ok()?;
    (next.parent == block.root && nodes.epoch_of(&next) == nodes.epoch_of(block)).then_some(next)
}
