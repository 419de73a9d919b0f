//! Balance changes between two blocks, and their causes other than rewards.

use std::collections::BTreeMap;

use anyhow::ensure;
use beacon::{BlockHeader, NodeName, RewardSource, Stake};
use types::{Root, ValidatorIndex};

use crate::nodes::{Failures, Nodes};
use crate::pace::RequestKind;

/// Balances per request: the most that Nimbus accepts.
const BATCH: usize = 16_384;
/// `MAX_PENDING_DEPOSITS_PER_EPOCH`.
const DEPOSITS_PER_EPOCH: usize = 16;
/// More than the churn limit lets through in an epoch.
const CONSOLIDATIONS_PER_EPOCH: usize = 32;
/// `MIN_SLASHING_PENALTY_QUOTIENT_ELECTRA`.
const SLASHING_QUOTIENT: i64 = 4_096;

/// A balance and its change, in gwei.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Change {
    pub from: i64,
    pub by: i64,
}

/// Changes read from a beacon node.
pub(crate) struct Changes {
    pub node: NodeName,
    pub of: BTreeMap<ValidatorIndex, Change>,
}

/// Effect of deposits, consolidations and slashing on a balance.
#[derive(Debug, Clone)]
pub(crate) struct Transfers {
    /// Possible totals, in gwei: a queue shows who is next, but not how far the chain got.
    pub sums: Vec<i64>,
    /// Whether there may be another transfer, of unknown size.
    pub is_open: bool,
}

impl Nodes<'_> {
    /// Returns the balance changes between two blocks. The beacon node that is preferred for rewards is tried
    /// last.
    pub(crate) async fn changes(
        &self,
        from: &BlockHeader,
        to: &BlockHeader,
        validators: &[ValidatorIndex],
    ) -> anyhow::Result<Changes> {
        // A state root shared by two blocks is unusable.
        let is_shared = from.state == to.state && from.slot != to.slot;
        let ends =
            [*from, *to].map(|it| BlockHeader { state: if is_shared { Root::ZERO } else { it.state }, ..it });
        let (mut failures, mut best) = (Failures::default(), None::<Changes>);
        for source in self.sources.iter().skip(1).chain(self.sources.first()) {
            match self.changes_at(source, &ends, validators).await {
                Ok(told) if told.of.len() == validators.len() => return Ok(told),
                Ok(told) => best = best.filter(|best| best.of.len() >= told.of.len()).or(Some(told)),
                Err(error) => failures.note(source, &error),
            }
        }
        best.ok_or_else(|| failures.error())
    }

    async fn changes_at(
        &self,
        source: &RewardSource,
        [from, to]: &[BlockHeader; 2],
        validators: &[ValidatorIndex],
    ) -> anyhow::Result<Changes> {
        // Read the states in turn: a beacon node caches the last it rebuilt.
        let before = self.balances(source, from, validators).await?;
        let after = self.balances(source, to, validators).await?;
        let mut of = BTreeMap::new();
        for index in validators {
            if let (Some(from), Some(to)) = (before.get(index), after.get(index)) {
                of.insert(*index, Change { from: *from, by: to - from });
            }
        }
        ensure!(of.values().any(|change| change.from != 0), "no balances in the response");
        // A beacon node that always serves the same state would confirm zeros and turn withdrawals into
        // rewards. In a leak balances may stay equal, but a proposer still earns.
        if self.epoch_of(from) != self.epoch_of(to) && of.values().all(|change| change.by == 0) {
            let after = self.balances(source, to, &[to.proposer]).await?;
            let before = self.balances(source, from, &[to.proposer]).await?;
            ensure!(before != after, "the same balances for different states");
        }
        Ok(Changes { node: source.name().clone(), of })
    }

    async fn balances(
        &self,
        source: &RewardSource,
        block: &BlockHeader,
        validators: &[ValidatorIndex],
    ) -> anyhow::Result<BTreeMap<ValidatorIndex, i64>> {
        let mut all = BTreeMap::new();
        for batch in validators.chunks(BATCH) {
            all.extend(self.pace.ask(source, RequestKind::Balances, source.balances(block, batch)).await?);
        }
        Ok(all)
    }

    /// Sums the withdrawals, in gwei.
    pub(crate) async fn withdrawn(
        &self,
        blocks: &[BlockHeader],
    ) -> anyhow::Result<BTreeMap<ValidatorIndex, i64>> {
        let mut all = BTreeMap::<_, i64>::new();
        for block in blocks {
            for (index, gwei) in self.any(RequestKind::Body, |source| source.withdrawals(block)).await? {
                let sum = all.entry(index).or_default();
                // Capped so that later sums cannot overflow.
                *sum = (*sum + gwei).min(1 << 58);
            }
        }
        Ok(all)
    }

    /// Returns non-reward transfers between two blocks at most one epoch transition apart. It downloads whole
    /// queues, so use it only for unexplained changes.
    pub(crate) async fn transfers(
        &self,
        from: &BlockHeader,
        to: &BlockHeader,
        validators: &[ValidatorIndex],
    ) -> anyhow::Result<BTreeMap<ValidatorIndex, Transfers>> {
        let before = self.any(RequestKind::Stakes, |source| source.stakes(from, validators)).await?;
        let after = self.any(RequestKind::Stakes, |source| source.stakes(to, validators)).await?;
        let epoch = self.epoch_of(from);
        let has_transition = epoch != self.epoch_of(to);
        let (mut deposits, mut consolidations) = (Vec::new(), Vec::new());
        if has_transition {
            deposits = self.any(RequestKind::Queue, |source| source.pending_deposits(from)).await?;
            deposits.truncate(DEPOSITS_PER_EPOCH);
            consolidations = self.consolidations(from, &before).await?;
        }
        // The correlated slashing penalty is applied halfway to the withdrawable epoch.
        let halfway = epoch.saturating_add(if self.is_minimal() { 32 } else { 4_096 });
        let mut all = BTreeMap::new();
        for (index, before) in &before {
            let Some(after) = after.get(index) else { continue };
            let is_slashed = after.slashed && !before.slashed;
            let penalty = if is_slashed { after.effective_balance / SLASHING_QUOTIENT } else { 0 };
            let own = deposits.iter().filter(|deposit| deposit.pubkey == before.pubkey);
            let topped_up = running_sums(own.map(|it| i64::try_from(it.amount.min(1 << 57)).unwrap_or(0)));
            let merged = running_sums(consolidations.iter().filter(|it| it.0 == *index).map(|it| it.1));
            let sums = topped_up.iter().flat_map(|one| merged.iter().map(move |other| one + other - penalty));
            // A switch to compounding moves all above 32 ETH to the deposit queue.
            let has_switched = after.withdrawal_credentials[0] == 2 && before.withdrawal_credentials[0] != 2;
            let is_due = has_transition && before.slashed && before.withdrawable_epoch == Some(halfway);
            all.insert(*index, Transfers { sums: sums.collect(), is_open: has_switched || is_due });
        }
        Ok(all)
    }

    /// Lists the consolidations into `targets` that the next epoch transition may apply, in order, in gwei.
    async fn consolidations(
        &self,
        block: &BlockHeader,
        targets: &BTreeMap<ValidatorIndex, Stake>,
    ) -> anyhow::Result<Vec<(ValidatorIndex, i64)>> {
        let mut next = self.any(RequestKind::Queue, |source| source.pending_consolidations(block)).await?;
        next.retain(|one| targets.contains_key(&ValidatorIndex(one.target_index)));
        next.truncate(CONSOLIDATIONS_PER_EPOCH);
        let mut givers: Vec<_> = next.iter().map(|one| ValidatorIndex(one.source_index)).collect();
        givers.sort_unstable();
        givers.dedup();
        let stakes = self.any(RequestKind::Stakes, |source| source.stakes(block, &givers)).await?;
        let balances = self.any(RequestKind::Balances, |source| source.balances(block, &givers)).await?;
        let mut amounts = Vec::new();
        for one in next {
            let giver = ValidatorIndex(one.source_index);
            let Some((stake, balance)) = stakes.get(&giver).zip(balances.get(&giver)) else {
                anyhow::bail!("the source of a consolidation is not found");
            };
            if !stake.slashed {
                amounts.push((ValidatorIndex(one.target_index), stake.effective_balance.min(*balance)));
            }
        }
        Ok(amounts)
    }
}

/// Returns prefix sums, starting with 0.
fn running_sums(amounts: impl Iterator<Item = i64>) -> Vec<i64> {
    let (mut sums, mut sum) = (vec![0], 0);
    for gwei in amounts {
        sum += gwei;
        sums.push(sum);
    }
    sums
}
