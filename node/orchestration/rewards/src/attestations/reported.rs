//! Fallback without balances: requests every validator's attestation rewards, and stores plausible amounts as
//! `unchecked`.

use std::collections::BTreeMap;

use beacon::{AttestationRewards, RewardSource, VoteRewards};
use types::ValidatorIndex;

use super::{Earned, MAX_CLASSES, REWARD_KIND, TransitionCheck};
use crate::entry::Figure;
use crate::findings::impossible_reason;
use crate::pace::RequestKind;

/// Validators in the first request. Each later batch is eight times larger, so a beacon node that slows down
/// with the list is detected early.
const FIRST_BATCH: usize = 128;
const BATCH: usize = 8_192;

impl TransitionCheck<'_> {
    pub(super) async fn record_reported_rewards(&mut self, voters: &[ValidatorIndex]) {
        let nodes = self.nodes;
        for source in &nodes.sources {
            let mut open = voters.to_vec();
            open.retain(|index| self.found.get(index).is_none_or(Figure::is_unknown));
            if open.is_empty() {
                return;
            }
            let answer = self.fetch_reported(source, &open).await;
            // Equal rewards imply equal effective balances, so few balances are needed even if all validators
            // are down.
            let alike = |row: &VoteRewards| (row.source, row.target);
            let mut samples = BTreeMap::new();
            for (index, row) in &answer.earned {
                samples.entry(alike(row)).or_insert(*index);
            }
            let asked: Vec<_> = samples.values().copied().take(MAX_CLASSES).collect();
            let ethers = nodes.effective_balances(self.before, &asked).await;
            self.rates.learn_table(&answer.ideal);
            let refused = Figure::Unknown(impossible_reason(REWARD_KIND, source.name()));
            for (index, row) in &answer.earned {
                let ether = samples.get(&alike(row)).and_then(|sample| ethers.get(sample)).copied();
                let can_be =
                    self.rates.allows(row, ether) && ether.is_none_or(|it| self.rates.fits_table(row, it));
                if let Some(ether) = ether.filter(|_| can_be) {
                    self.rates.learn(row, ether);
                }
                if open.binary_search(index).is_ok() {
                    let told = Figure::Unchecked(Earned { gwei: row.total(), row: Some(*row), ether });
                    self.set_figure(*index, if can_be { &told } else { &refused });
                }
            }
            if open.iter().any(|index| !answer.earned.contains_key(index)) {
                self.failures.note(source, &"validator not in the response");
            }
        }
    }

    /// Stops at the first error.
    async fn fetch_reported(
        &mut self,
        source: &RewardSource,
        voters: &[ValidatorIndex],
    ) -> AttestationRewards {
        let (all, mut told) = (self.with_online_proposers(voters), AttestationRewards::default());
        let (mut rest, mut size) = (all.as_slice(), FIRST_BATCH);
        while !rest.is_empty() {
            let (batch, later) = rest.split_at(size.min(rest.len()));
            let question = source.attestation_rewards(self.epoch, batch);
            match self.nodes.pace.ask(source, RequestKind::Attestations, question).await {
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
