//! The beacon nodes that are on the trusted branch, and the questions that any of them may answer.

use std::collections::BTreeMap;

use anyhow::anyhow;
use beacon::{BlockHeader, CallError, NodeName, RewardSource};
use types::{Epoch, ValidatorIndex};

use crate::findings::{FirstBlocks, reason};
use crate::pace::{Pace, Question};
use crate::rates::ether_of;

/// Who is asked about an epoch.
pub(crate) struct Nodes<'a> {
    /// The one that duties need least is first.
    pub sources: Vec<RewardSource>,
    pub pace: &'a Pace<'a>,
    pub first_blocks: &'a FirstBlocks,
    pub slots_per_epoch: u64,
}

/// Why each node gave no answer.
#[derive(Debug, Default)]
pub(crate) struct Failures(BTreeMap<NodeName, String>);

impl Failures {
    pub(crate) fn note(&mut self, source: &RewardSource, why: &impl std::fmt::Display) {
        self.0.entry(source.name().clone()).or_insert_with(|| format!("{why:#}"));
    }

    /// The reason for what is missing.
    pub(crate) fn reason(&self, what: &str) -> String {
        reason(&format!("{what}: {}", self.error()))
    }

    pub(crate) fn error(&self) -> anyhow::Error {
        let each: Vec<_> = self.0.iter().map(|(name, why)| format!("{name}: {why}")).collect();
        anyhow!("no beacon node has the data: {}", each.join("; "))
    }
}

impl Nodes<'_> {
    /// The answer of the first node that has one.
    pub(crate) async fn any<'s, T, F: Future<Output = Result<T, CallError>>>(
        &'s self,
        question: Question,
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

    /// The effective balances after a block in whole ether, as far as they are told. The head's will do, as they only go into estimates.
    pub(crate) async fn ethers(
        &self,
        block: &BlockHeader,
        validators: &[ValidatorIndex],
    ) -> BTreeMap<ValidatorIndex, i64> {
        let mut stakes = self.any(Question::Stakes, |source| source.stakes(block, validators)).await;
        if stakes.is_err() {
            stakes = self.any(Question::Stakes, |source| source.stakes_at_head(validators)).await;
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
