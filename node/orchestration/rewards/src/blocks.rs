//! Checks an epoch's sync committee and proposer rewards against the balance changes from its first block to
//! its last.
//!
//! The first block itself is checked with the epoch transition before it.

use std::collections::{BTreeMap, BTreeSet};

use beacon::{BlockHeader, NodeName, RewardSource};
use types::{Epoch, Slot, ValidatorIndex};

use crate::REWARDS_DELAY;
use crate::balances::{Changes, Transfers};
use crate::branch;
use crate::entry::Figure;
use crate::findings::{SyncReward, impossible_reason, mismatch_reason};
use crate::nodes::{Failures, Nodes};
use crate::pace::RequestKind;

const SYNC: &str = "sync committee rewards";
const BLOCK: &str = "block rewards";
/// Block reward limit in gwei: 1/8 of two epochs' rewards with all ETH staked, plus slashings.
pub(crate) const MAX_BLOCK_REWARD: i64 = 8_000_000_000;
/// Limit on other validators whose balance change is examined: a sync committee plus an epoch's withdrawals.
const MAX_SUSPECTS: usize = 1_024;
/// Own attesters compared with a validator that the first block paid.
const COMPARED_ATTESTERS: usize = 16;

/// Gwei, by the slot of the block that paid.
type BySlot = BTreeMap<Slot, i64>;

/// Our sync and block rewards.
pub(crate) struct BlockPay {
    pub sync: BTreeMap<ValidatorIndex, Figure<SyncReward>>,
    pub not_in_sync: Figure<()>,
    pub rewards: BTreeMap<Slot, Figure<i64>>,
}

/// Checks one epoch.
struct BlockCheck<'a> {
    nodes: &'a Nodes<'a>,
    own: &'a BTreeSet<ValidatorIndex>,
    voters: &'a [ValidatorIndex],
    blocks: &'a [BlockHeader],
    first: &'a BlockHeader,
    last: &'a BlockHeader,
    changes: Option<Changes>,
    /// Our sync committee seats, if available.
    seats: Option<BTreeMap<ValidatorIndex, i64>>,
    /// Known and, by their balance, possible sync members.
    suspects: BTreeSet<ValidatorIndex>,
    proposers: BTreeSet<ValidatorIndex>,
    /// This and the next two fields are read lazily.
    withdrawn: Option<anyhow::Result<BTreeMap<ValidatorIndex, i64>>>,
    transfers: Option<BTreeMap<ValidatorIndex, Transfers>>,
    openings: Option<BTreeMap<ValidatorIndex, Figure<i64>>>,
    pay: BlockPay,
    sync_failures: Failures,
    block_failures: Failures,
}

impl Nodes<'_> {
    /// Returns what one epoch's `blocks` paid to `own`.
    pub(crate) async fn block_pay(
        &self,
        blocks: &[BlockHeader],
        own: &BTreeSet<ValidatorIndex>,
        voters: &[ValidatorIndex],
    ) -> BlockPay {
        let mut pay =
            BlockPay { sync: BTreeMap::new(), not_in_sync: Figure::Known(()), rewards: BTreeMap::new() };
        let Some((first, last)) = blocks.first().zip(blocks.last()) else { return pay };
        let confirmed = self.first_blocks.reward(first).filter(|_| own.contains(&first.proposer));
        pay.rewards.extend(confirmed.map(|gwei| (first.slot, Figure::Known(gwei))));
        let everybody: Vec<_> = own.iter().copied().collect();
        let changes = self.changes(first, last, &everybody).await.ok();
        let committee = self.committee(last).await;
        let seats = committee.as_ref().map(|it| it.seats(|index| own.contains(index)));
        let mut proposers: BTreeSet<_> = blocks.iter().map(|block| block.proposer).collect();
        proposers.retain(|index| own.contains(index));
        // Withdrawals lower a balance too. Only rewards raise it.
        let mut changed = Vec::new();
        for (index, change) in changes.iter().flat_map(|it| &it.of) {
            let is_odd = change.by > 0 || (change.by < 0 && seats.is_none());
            changed.extend((is_odd && !proposers.contains(index)).then_some(*index));
        }
        let is_checked =
            changes.as_ref().is_some_and(|it| it.of.len() == own.len()) && changed.len() <= MAX_SUSPECTS;
        changed.truncate(MAX_SUSPECTS);
        let suspects = seats.iter().flat_map(BTreeMap::keys).copied().chain(changed).collect();
        let mut check = BlockCheck {
            nodes: self,
            own,
            voters,
            blocks,
            first,
            last,
            changes,
            seats,
            suspects,
            proposers,
            withdrawn: None,
            transfers: None,
            openings: None,
            pay,
            sync_failures: Failures::default(),
            block_failures: Failures::default(),
        };
        let has_members = check.seats.as_ref().is_some_and(|seats| !seats.is_empty());
        if let (Some(committee), [.., one, next]) = (&committee, blocks)
            && has_members
            && check.changes.is_some()
            && let Some(computed) = self.computed_sync(committee, [one, next], blocks).await
        {
            check.take_computed(computed).await;
        }
        let mut is_listed = committee.is_some();
        for source in &self.sources {
            is_listed |= check.query_source(source, is_listed).await;
        }
        check.take_from_balances().await;
        check.pay.not_in_sync = match (is_listed, is_checked && committee.is_some()) {
            (true, true) => Figure::Known(()),
            (true, false) => Figure::Unchecked(()),
            (false, _) => Figure::Unknown(check.sync_failures.reason(SYNC)),
        };
        check.finish()
    }
}

impl BlockCheck<'_> {
    /// Accepts computed sync rewards. They use no rewards endpoint, so if a proposer's balance differs, the
    /// block reward is what is wrong.
    async fn take_computed(&mut self, computed: BTreeMap<ValidatorIndex, SyncReward>) {
        for (index, synced) in computed {
            if self.own.contains(&index)
                && (self.proposers.contains(&index)
                    || self.matches_balance(index, &synced.by_slot, false).await == Some(true))
            {
                self.pay.sync.insert(index, Figure::Known(synced));
            }
        }
    }

    /// Requests the missing figures from `source`. Returns whether it reported sync rewards.
    async fn query_source(&mut self, source: &RewardSource, is_listed: bool) -> bool {
        let (nodes, own, blocks) = (self.nodes, self.own, self.blocks);
        let mut members: Vec<_> = self.suspects.iter().copied().collect();
        members.retain(|index| self.is_unresolved(self.pay.sync.get(index)));
        let mut told = None;
        if !members.is_empty() || !is_listed {
            let named = if self.seats.is_some() { members.as_slice() } else { &[] };
            match nodes.reported_sync(source, blocks, named, |index| own.contains(index)).await {
                Ok(paid) => told = Some(paid),
                Err(error) => self.sync_failures.note(source, &error),
            }
        }
        let has_told = told.is_some();
        let mut told = told.unwrap_or_default();
        self.suspects.extend(told.keys());
        let everybody: Vec<_> = self.suspects.union(&self.proposers).copied().collect();
        for index in everybody {
            let is_open = self.suspects.contains(&index) && self.is_unresolved(self.pay.sync.get(&index));
            let sync = if is_open && has_told {
                self.claimed_sync(source, index, told.remove(&index))
            } else {
                None
            };
            let rewards = self.claimed_rewards(source, index).await;
            if sync.is_some() || !rewards.is_empty() {
                self.check_reported(source.name(), index, sync, &rewards).await;
            }
        }
        has_told
    }

    /// Whether to try another beacon node. With balances, `Unchecked` means that a part is missing, which
    /// that node may have.
    fn is_unresolved<T>(&self, figure: Option<&Figure<T>>) -> bool {
        figure.is_none_or(|it| it.is_unknown() || (it.known().is_none() && self.changes.is_some()))
    }

    /// Returns the reported sync rewards if complete and plausible.
    fn claimed_sync(
        &mut self,
        source: &RewardSource,
        index: ValidatorIndex,
        told: Option<BySlot>,
    ) -> Option<SyncReward> {
        let seats = self.seats.as_ref().and_then(|seats| seats.get(&index)).copied();
        match told {
            None if seats.is_none() => Some(SyncReward::default()),
            Some(by_slot) if by_slot.len() == self.blocks.len() => {
                let synced = self.nodes.plausible_sync_reward(&by_slot, seats);
                if synced.is_none() {
                    keep_best(
                        &mut self.pay.sync,
                        index,
                        Figure::Unknown(impossible_reason(SYNC, source.name())),
                    );
                }
                synced
            }
            Some(_) | None => {
                self.sync_failures.note(source, &"a member is not in the response");
                None
            }
        }
    }

    /// Requests the rewards of a validator's unresolved blocks.
    async fn claimed_rewards(&mut self, source: &RewardSource, index: ValidatorIndex) -> BySlot {
        let (mut blocks, mut rewards) = (self.blocks_of(index), BySlot::new());
        blocks.retain(|block| self.is_unresolved(self.pay.rewards.get(&block.slot)));
        for block in blocks {
            match self.nodes.pace.ask(source, RequestKind::Block, source.block_reward(&block)).await {
                Ok(gwei) => rewards.extend([(block.slot, gwei)]),
                Err(error) => self.block_failures.note(source, &error),
            }
        }
        rewards
    }

    /// Checks and stores a validator's reported rewards.
    async fn check_reported(
        &mut self,
        reporter: &NodeName,
        index: ValidatorIndex,
        sync: Option<SyncReward>,
        rewards: &BySlot,
    ) {
        let settled = self.pay.sync.get(&index).and_then(Figure::known);
        let mut paid = match sync.as_ref().or(settled) {
            Some(synced) => Some(synced.by_slot.clone()),
            None => (!self.suspects.contains(&index)).then(BySlot::new),
        };
        for block in self.blocks_of(index) {
            let known = self.pay.rewards.get(&block.slot).and_then(Figure::known).copied();
            paid = paid.zip(rewards.get(&block.slot).copied().or(known)).map(|(mut paid, gwei)| {
                *paid.entry(block.slot).or_default() += gwei;
                paid
            });
        }
        let claims_sync = sync.as_ref().is_some_and(|it| !it.by_slot.is_empty());
        let what = match (sync.is_some(), rewards.is_empty()) {
            (true, true) => SYNC,
            (true, false) => "sync committee and block rewards",
            (false, _) => BLOCK,
        };
        // The balance is comparable only if all parts are known.
        let (mut later, mut opening) = (Figure::Unchecked(()), Figure::Unchecked(()));
        if let Some(paid) = paid {
            let is_doubtful = claims_sync || rewards.values().any(|gwei| *gwei == 0);
            let agrees = self.matches_balance(index, &paid, is_doubtful).await;
            later = self.verdict(agrees, what, reporter);
            if claims_sync || rewards.contains_key(&self.first.slot) {
                opening = match self.first_block_pay(index).await {
                    Some(Figure::Known(gwei)) => {
                        self.verdict(Some(paid.get(&self.first.slot) == Some(&gwei)), what, reporter)
                    }
                    Some(other) => other.with(()),
                    None => Figure::Unchecked(()),
                };
            }
        }
        for (slot, gwei) in rewards {
            let verdict = if *slot == self.first.slot { &opening } else { &later };
            // Some beacon nodes report 0 if not computed.
            let figure = if *verdict == Figure::Unchecked(()) && !(1..=MAX_BLOCK_REWARD).contains(gwei) {
                Figure::Unknown(impossible_reason(BLOCK, reporter))
            } else {
                verdict.with(*gwei)
            };
            keep_best(&mut self.pay.rewards, *slot, figure);
        }
        if let Some(synced) = sync {
            let is_worse = claims_sync && opening.state() > later.state();
            keep_best(&mut self.pay.sync, index, if is_worse { opening } else { later }.with(synced));
        }
    }

    fn verdict(&self, agrees: Option<bool>, what: &str, reporter: &NodeName) -> Figure<()> {
        match agrees.zip(self.changes.as_ref()) {
            Some((true, _)) => Figure::Known(()),
            Some((false, changes)) => Figure::Contradicted(mismatch_reason(what, reporter, &changes.node)),
            None => Figure::Unchecked(()),
        }
    }

    /// Whether the balance change matches what the blocks after the first `paid`; `None` if unknown. Blocks
    /// are large, so withdrawals are read only on a mismatch, or if the report `is_doubtful`: a withdrawal
    /// sweep can leave the balance unchanged and hide an error.
    async fn matches_balance(
        &mut self,
        index: ValidatorIndex,
        paid: &BySlot,
        is_doubtful: bool,
    ) -> Option<bool> {
        let later: i64 = paid.range(self.first.slot.next()..).map(|(_, gwei)| gwei).sum();
        let rest = self.changes.as_ref()?.of.get(&index)?.by - later;
        if rest == 0 && !is_doubtful {
            return Some(true);
        }
        let Some(withdrawn) = self.withdrawn(index).await else { return (rest != 0).then_some(false) };
        let rest = rest + withdrawn;
        Some(rest == 0 || self.transfers(index).await.is_some_and(|it| it.sums.contains(&rest)))
    }

    /// Derives an unreported block reward from the balance, if the proposer has one block after the first.
    async fn take_from_balances(&mut self) {
        for index in self.proposers.clone() {
            let mut blocks = self.blocks_of(index);
            blocks.retain(|block| block.slot != self.first.slot);
            let [block] = blocks[..] else { continue };
            let sync: i64 = match self.pay.sync.get(&index) {
                Some(Figure::Known(it)) => {
                    it.by_slot.range(self.first.slot.next()..).map(|(_, gwei)| gwei).sum()
                }
                None if self.seats.is_some() && !self.suspects.contains(&index) => 0,
                Some(_) | None => continue,
            };
            let change = self.changes.as_ref().and_then(|it| it.of.get(&index)).copied();
            if let Some(change) =
                change.filter(|it| it.by != 0 && !self.pay.rewards.contains_key(&block.slot))
                && let Some(withdrawn) = self.withdrawn(index).await
                && let Some(Transfers { sums, is_open: false }) = self.transfers(index).await
                && let [transfer] = sums[..]
            {
                let gwei = change.by + withdrawn - transfer - sync;
                if (1..=MAX_BLOCK_REWARD).contains(&gwei) {
                    self.pay.rewards.insert(block.slot, Figure::Known(gwei));
                }
            }
        }
    }

    fn finish(mut self) -> BlockPay {
        for index in &self.suspects {
            self.pay.sync.entry(*index).or_insert_with(|| Figure::Unknown(self.sync_failures.reason(SYNC)));
        }
        self.pay.sync.retain(|_, figure| figure.as_ref().is_none_or(|it| !it.by_slot.is_empty()));
        for block in self.blocks.iter().filter(|block| self.own.contains(&block.proposer)) {
            self.pay
                .rewards
                .entry(block.slot)
                .or_insert_with(|| Figure::Unknown(self.block_failures.reason(BLOCK)));
        }
        self.pay
    }

    fn blocks_of(&self, index: ValidatorIndex) -> Vec<BlockHeader> {
        self.blocks.iter().filter(|block| block.proposer == index).copied().collect()
    }

    async fn withdrawn(&mut self, index: ValidatorIndex) -> Option<i64> {
        if self.withdrawn.is_none() {
            self.withdrawn = Some(self.nodes.withdrawn(self.blocks.get(1..)?).await);
        }
        Some(self.withdrawn.as_ref()?.as_ref().ok()?.get(&index).copied().unwrap_or(0))
    }

    async fn transfers(&mut self, index: ValidatorIndex) -> Option<Transfers> {
        if self.transfers.is_none() {
            let all: Vec<_> = self.suspects.union(&self.proposers).copied().collect();
            self.transfers =
                Some(self.nodes.transfers(self.first, self.last, &all).await.unwrap_or_default());
        }
        self.transfers.as_ref()?.get(&index).cloned()
    }

    /// Returns the first block's pay to a validator, if the transition shows it.
    async fn first_block_pay(&mut self, index: ValidatorIndex) -> Option<Figure<i64>> {
        if self.openings.is_none() {
            self.openings = Some(self.read_first_block_pay().await.unwrap_or_default());
        }
        self.openings.as_ref()?.get(&index).cloned()
    }

    async fn read_first_block_pay(&self) -> Option<BTreeMap<ValidatorIndex, Figure<i64>>> {
        let (nodes, first) = (self.nodes, self.first);
        self.changes.as_ref()?;
        let mut all = self.suspects.clone();
        all.extend(self.proposers.get(&first.proposer));
        all.extend(self.voters.iter().take(COMPARED_ATTESTERS));
        let all: Vec<_> = all.into_iter().collect();
        nodes.pace.wait_for_window().await;
        let parent = branch::parent_of(nodes.sources.last()?, first).await.ok()?;
        if let Some(epoch) = nodes.epoch_of(first).get().checked_sub(REWARDS_DELAY) {
            return Some(Box::pin(nodes.first_block_rewards(Epoch(epoch), &all, [&parent, first])).await);
        }
        // No attestation rewards yet.
        let changes = nodes.changes(&parent, first, &all).await.ok()?.of;
        let withdrawn = nodes.withdrawn(std::slice::from_ref(first)).await.ok()?;
        let paid =
            |index: ValidatorIndex, by: i64| (index, Figure::Known(by + withdrawn.get(&index).unwrap_or(&0)));
        Some(changes.into_iter().map(|(index, change)| paid(index, change.by)).collect())
    }
}

fn keep_best<K: Ord, T>(figures: &mut BTreeMap<K, Figure<T>>, key: K, figure: Figure<T>) {
    match figures.get_mut(&key) {
        Some(old) => old.improve(figure),
        None => drop(figures.insert(key, figure)),
    }
}
