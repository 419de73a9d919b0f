//! Attestation rewards where there are no balances to compare with: each validator is asked for, and what the protocol can pay is `unchecked`.

use std::collections::BTreeMap;

use beacon::{AttestationRewards, RewardSource, VoteRewards};
use types::ValidatorIndex;

use super::{Check, EXPLAINED, Earned, WHAT};
use crate::entry::Figure;
use crate::findings::impossible;
use crate::pace::Question;

/// Validators of the first question. Each next has eight times as many, so that a node whose work grows with the list is found out by a short one.
const FIRST_BATCH: usize = 128;
const BATCH: usize = 8_192;

impl Check<'_> {
    pub(super) async fn take_reported(&mut self, voters: &[ValidatorIndex]) {
        let nodes = self.nodes;
        for source in &nodes.sources {
            let mut open = voters.to_vec();
            open.retain(|index| self.found.get(index).is_none_or(Figure::is_unknown));
            if open.is_empty() {
                return;
            }
            let answer = self.reported(source, &open).await;
            // The same rewards mean the same effective balance, so an outage of all validators takes the balances of few.
            let alike = |row: &VoteRewards| (row.source, row.target);
            let mut samples = BTreeMap::new();
            for (index, row) in &answer.earned {
                samples.entry(alike(row)).or_insert(*index);
            }
            let asked: Vec<_> = samples.values().copied().take(EXPLAINED).collect();
            let ethers = nodes.ethers(self.before, &asked).await;
            self.rates.learn_table(&answer.ideal);
            let refused = Figure::Unknown(impossible(WHAT, source.name()));
            for (index, row) in &answer.earned {
                let ether = samples.get(&alike(row)).and_then(|sample| ethers.get(sample)).copied();
                let can_be =
                    self.rates.allows(row, ether) && ether.is_none_or(|it| self.rates.fits_table(row, it));
                if let Some(ether) = ether.filter(|_| can_be) {
                    self.rates.learn(row, ether);
                }
                if open.binary_search(index).is_ok() {
                    let told = Figure::Unchecked(Earned { gwei: row.total(), row: Some(*row), ether });
                    self.put_one(*index, if can_be { &told } else { &refused });
                }
            }
            if open.iter().any(|index| !answer.earned.contains_key(index)) {
                self.failures.note(source, &"validator not in the response");
            }
        }
    }

    /// As much as the node tells.
    async fn reported(&mut self, source: &RewardSource, voters: &[ValidatorIndex]) -> AttestationRewards {
        let (all, mut told) = (self.with_yardsticks(voters), AttestationRewards::default());
        let (mut rest, mut size) = (all.as_slice(), FIRST_BATCH);
        while !rest.is_empty() {
            let (batch, later) = rest.split_at(size.min(rest.len()));
            let question = source.attestation_rewards(self.epoch, batch);
            match self.nodes.pace.ask(source, Question::Attestations, question).await {
                Ok(mut answer) => {
                    told.ideal.append(&mut answer.ideal);
                    told.earned.extend(batch.iter().filter_map(|index| answer.earned.remove_entry(index)));
                }
                Err(error) => {
                    self.failures.note(source, &error);
                    break;
                }
            }
            (rest, size) = (later, BATCH.min(8 * size));
        }
        told
    }
}
