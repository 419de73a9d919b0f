//! The beacon nodes on the trusted branch, and requests that any of them can serve.

use std::collections::BTreeMap;

use anyhow::anyhow;
use beacon::{BlockHeader, CallError, NodeName, RewardSource};
use types::{Epoch, ValidatorIndex};

use crate::findings::{FirstBlocks, reason};
use crate::pace::{Pace, RequestKind};
use crate::rates::ether_of;

/// Beacon nodes to query.
pub(crate) struct Nodes<'a> {
    /// Least needed for duties first.
    pub sources: Vec<RewardSource>,
    pub pace: &'a Pace<'a>,
    pub first_blocks: &'a FirstBlocks,
    pub slots_per_epoch: u64,
}

/// Each beacon node's error.
#[derive(Debug, Default)]
pub(crate) struct Failures(BTreeMap<NodeName, String>);

impl Failures {
    pub(crate) fn note(&mut self, source: &RewardSource, why: &impl std::fmt::Display) {
        self.0.entry(source.name().clone()).or_insert_with(|| format!("{why:#}"));
    }

    /// Explains why `what` is missing.
    pub(crate) fn reason(&self, what: &str) -> String {
        reason(&format!("{what}: {}", self.error()))
    }

    pub(crate) fn error(&self) -> anyhow::Error {
        let each: Vec<_> = self.0.iter().map(|(name, why)| format!("{name}: {why}")).collect();
        anyhow!("no beacon node has the data: {}", each.join("; "))
    }
}

impl Nodes<'_> {
    /// Returns the first successful response.
    pub(crate) async fn any<'s, T, F: Future<Output = Result<T, CallError>>>(
        &'s self,
        question: RequestKind,
        ask: impl Fn(&'s RewardSource) -> F,
    ) -> anyhow::Result<T> {
        let mut failures = Failures::default();
        for source in &self.sources {
            match self.pace.ask(source, question, ask(source)).await {
                Ok(answer) => return Ok(answer),
                Err(error) => failures.note(source, &error),
            }
        }
        Err(failures.error())
    }

    /// Returns the available effective balances after a block, in whole ETH. Falls back to the head's, as
    /// they only feed estimates.
    pub(crate) async fn effective_balances(
        &self,
        block: &BlockHeader,
        validators: &[ValidatorIndex],
    ) -> BTreeMap<ValidatorIndex, i64> {
        let mut stakes = self.any(RequestKind::Stakes, |source| source.stakes(block, validators)).await;
        if stakes.is_err() {
            stakes = self.any(RequestKind::Stakes, |source| source.stakes_at_head(validators)).await;
        }
        let all = stakes.unwrap_or_default().into_iter();
        all.filter_map(|(index, stake)| Some((index, ether_of(stake.effective_balance)?))).collect()
    }

    pub(crate) fn epoch_of(&self, block: &BlockHeader) -> Epoch {
        Epoch(block.slot.get() / self.slots_per_epoch)
    }

    /// The minimal preset has 8 slots in an epoch, and shorter vectors and committees.
    pub(crate) const fn is_minimal(&self) -> bool {
        self.slots_per_epoch == 8
    }
}
