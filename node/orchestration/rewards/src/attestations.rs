//! Determines an epoch's attestation rewards from the balance changes across the epoch transition that pays
//! them.
//!
//! Validators with the same change and a similar balance form a class, and only one of each is requested:
//! Teku and Lodestar scan the request's list for every validator of the chain. The rates in the first
//! response explain most remaining classes.
//!
//! **Bound**: [`MAX_REQUESTS`] of [`SAMPLES`] validators per beacon node; transfers are looked up for
//! [`MAX_CLASSES`] classes.

mod opening;
mod reported;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use beacon::{BlockHeader, NodeName, RewardSource, VoteRewards};
use types::{Epoch, ValidatorIndex};

use self::opening::FirstBlockEffect;
use crate::balances::Changes;
use crate::entry::Figure;
use crate::findings::{AttestationPay, impossible_reason, mismatch_reason};
use crate::nodes::{Failures, Nodes};
use crate::pace::RequestKind;
use crate::rates::{ETHER, ROUNDING, Rates};

const REWARD_KIND: &str = "attestation rewards";
const MAX_REQUESTS: usize = 4;
const SAMPLES: usize = 32;
const MAX_CLASSES: usize = 8_192;
/// Recent proposers to request too. Being online, they show the ideal reward when ours are offline and the
/// ideal table ends at 32 ETH.
const RECENT_PROPOSERS: usize = 4;
/// `MIN_EPOCHS_TO_INACTIVITY_PENALTY`.
const LEAK_AFTER: u64 = 4;

/// An attestation reward before its ideal is estimated.
#[derive(Clone, Copy)]
struct Earned {
    gwei: i64,
    row: Option<VoteRewards>,
    ether: Option<i64>,
}

/// Validators with equal balance changes.
struct Class {
    sample: ValidatorIndex,
    members: Vec<ValidatorIndex>,
    /// Gwei, excluding the first block's effect.
    net: i64,
    balance: i64,
    /// Whether `net` relies on a beacon node's unconfirmed report on the first block.
    is_claimed: bool,
}

/// An epoch transition check.
struct TransitionCheck<'a> {
    nodes: &'a Nodes<'a>,
    epoch: Epoch,
    /// Blocks on either side.
    before: &'a BlockHeader,
    after: &'a BlockHeader,
    online_proposers: Vec<ValidatorIndex>,
    rates: Rates,
    found: BTreeMap<ValidatorIndex, Figure<Earned>>,
    failures: Failures,
}

impl Nodes<'_> {
    /// Returns the attestation rewards of `epoch`, paid between two blocks.
    pub(crate) async fn attestations(
        &self,
        epoch: Epoch,
        voters: &[ValidatorIndex],
        around: [&BlockHeader; 2],
    ) -> BTreeMap<ValidatorIndex, Figure<AttestationPay>> {
        if voters.is_empty() {
            return BTreeMap::new();
        }
        let (mut check, mut uncompared) = (self.start_check(epoch, voters, around).await, voters.to_vec());
        if let Some((node, mut opening)) = check.changes(voters).await {
            for source in &self.sources {
                opening.ask(self, source).await;
                check.ask(source, &node, &mut opening, voters).await;
            }
            if let Some(gwei) = opening.confirmed_reward() {
                self.first_blocks.note(check.after, gwei);
            }
            check.take_from_balances(&opening, voters).await;
            uncompared.retain(|index| opening.net_change(*index).is_none());
        }
        check.record_reported_rewards(&uncompared).await;

        let missing = check.failures.reason(REWARD_KIND);
        let mut votes = BTreeMap::new();
        for index in voters {
            let figure = check.found.remove(index).unwrap_or_else(|| Figure::Unknown(missing.clone()));
            let paid =
                figure.as_ref().map_or(AttestationPay { earned: 0, ideal: None }, |it| AttestationPay {
                    earned: it.gwei,
                    ideal: check.rates.ideal(it.gwei, it.row.as_ref(), it.ether),
                });
            votes.insert(*index, figure.with(paid));
        }
        votes
    }

    /// Returns what the second block paid each validator, where the attestation rewards of `epoch` confirm or
    /// contradict the amount.
    pub(crate) async fn first_block_rewards(
        &self,
        epoch: Epoch,
        validators: &[ValidatorIndex],
        around: [&BlockHeader; 2],
    ) -> BTreeMap<ValidatorIndex, Figure<i64>> {
        let mut check = self.start_check(epoch, validators, around).await;
        let Some((node, mut opening)) = check.changes(validators).await else { return BTreeMap::new() };
        for source in &self.sources {
            opening.ask(self, source).await;
            // That state is an epoch old, and usually other balances have confirmed all claims.
            if validators.iter().any(|index| opening.is_unconfirmed(*index)) {
                check.ask(source, &node, &mut opening, validators).await;
            }
        }
        opening.paid_by_validator(&check.found)
    }

    async fn start_check<'a>(
        &'a self,
        epoch: Epoch,
        voters: &[ValidatorIndex],
        [before, after]: [&'a BlockHeader; 2],
    ) -> TransitionCheck<'a> {
        let finalized = self.any(RequestKind::Committee, |source| source.finalized(after)).await;
        let is_leak = finalized.is_ok_and(|finalized| finalized.saturating_add(LEAK_AFTER) < epoch);
        let (online_proposers, rates) =
            (self.recent_proposers(before).await, Rates::new(is_leak, voters.len()));
        let (found, failures) = (BTreeMap::new(), Failures::default());
        TransitionCheck { nodes: self, epoch, before, after, online_proposers, rates, found, failures }
    }

    async fn recent_proposers(&self, last: &BlockHeader) -> Vec<ValidatorIndex> {
        let (mut block, mut proposers) = (*last, vec![last.proposer]);
        while proposers.len() < RECENT_PROPOSERS {
            let parent = block.parent;
            let found = self.any(RequestKind::Body, |source| source.header(parent.to_string())).await;
            let Ok(Some(found)) = found else { break };
            proposers.push(found.proposer);
            block = found;
        }
        proposers
    }
}

impl TransitionCheck<'_> {
    /// Returns the beacon node and its balance changes, minus the first block.
    async fn changes(&self, voters: &[ValidatorIndex]) -> Option<(NodeName, FirstBlockEffect)> {
        let nodes = self.nodes;
        // With an empty epoch, one change would span two transitions.
        if [self.before, self.after].map(|block| nodes.epoch_of(block))
            != [1, 2].map(|later| self.epoch.saturating_add(later))
        {
            return None;
        }
        let Changes { node, of } =
            nodes.changes(self.before, self.after, &self.with_online_proposers(voters)).await.ok()?;
        Some((node, FirstBlockEffect::read(nodes, self.after, of, voters).await))
    }

    /// Groups unresolved validators, largest class first.
    fn classes(&self, opening: &FirstBlockEffect, voters: &[ValidatorIndex]) -> Vec<Class> {
        let mut classes = BTreeMap::new();
        for index in
            voters.iter().copied().filter(|index| self.found.get(index).is_none_or(Figure::is_unknown))
        {
            let Some(change) = opening.net_change(index) else { continue };
            let (net, balance, is_claimed) = (change.by, change.from, opening.is_unconfirmed(index));
            let class = Class { sample: index, members: Vec::new(), net, balance, is_claimed };
            classes
                .entry((net, balance / ETHER, is_claimed.then_some(index)))
                .or_insert(class)
                .members
                .push(index);
        }
        let mut classes: Vec<Class> = classes.into_values().collect();
        classes.sort_by_key(|class| (!class.is_claimed, Reverse(class.members.len())));
        classes
    }

    /// Compares the rewards from `source` with `node`'s balances.
    async fn ask(
        &mut self,
        source: &RewardSource,
        node: &NodeName,
        opening: &mut FirstBlockEffect,
        voters: &[ValidatorIndex],
    ) {
        let (mut waiting, mut differing) = (self.classes(opening, voters), Vec::<(Class, Earned)>::new());
        // A beacon node can confirm its own report on the first block only if it is exact for all others.
        let mut is_exact = true;
        for _ in 0..MAX_REQUESTS {
            if waiting.is_empty() {
                break;
            }
            let asked: Vec<Class> = waiting.drain(..SAMPLES.min(waiting.len())).collect();
            let samples = self.with_online_proposers(&samples_of(&asked));
            let question = source.attestation_rewards(self.epoch, &samples);
            let answer = match self.nodes.pace.ask(source, RequestKind::Attestations, question).await {
                Ok(answer) => answer,
                Err(error) => {
                    self.failures.note(source, &error);
                    break;
                }
            };
            let ethers = self.nodes.effective_balances(self.before, &samples).await;
            for index in samples.iter().filter(|index| !opening.is_unconfirmed(**index)) {
                let Some((row, change)) = answer.earned.get(index).zip(opening.net_change(*index)) else {
                    continue;
                };
                let (ether, off) = (ethers.get(index).copied(), (row.total() - change.by).abs());
                is_exact &= !(1..=ROUNDING).contains(&off);
                if let Some(ether) = ether.filter(|_| off <= ROUNDING && self.rates.allows(row, ether)) {
                    self.rates.learn(row, ether);
                }
            }
            self.rates.learn_table(&answer.ideal);
            for class in asked {
                let ether = ethers.get(&class.sample).copied();
                match answer.earned.get(&class.sample) {
                    None => self.failures.note(source, &"validator not in the response"),
                    Some(row) if !self.rates.allows(row, ether) => {
                        self.set_class_figure(
                            &class,
                            &Figure::Unknown(impossible_reason(REWARD_KIND, source.name())),
                        );
                    }
                    Some(row) => {
                        let told = Earned { gwei: row.total(), row: Some(*row), ether };
                        if class.is_claimed || !self.accept_reported(&class, told, &[0], ROUNDING) {
                            differing.push((class, told));
                        }
                    }
                }
            }
            waiting.retain(|class| !self.infer_from_rates(class));
        }
        if !waiting.is_empty() {
            self.failures.note(source, &"too many different changes of balances to ask for each");
        }
        let mut samples = Vec::new();
        for (class, told) in &differing {
            samples.extend((class.net != told.gwei).then_some(class.sample));
        }
        let mut transfers = BTreeMap::new();
        if !samples.is_empty() {
            transfers = self.nodes.transfers(self.before, self.after, &samples).await.unwrap_or_default();
        }
        // If so, the report may be right.
        let is_unread = !opening.is_complete() || transfers.len() < samples.len();
        let differs = |what| {
            let note =
                if is_unread { " (withdrawals, queues or the sync committee could not be read)" } else { "" };
            Figure::Contradicted(mismatch_reason(what, source.name(), node) + note)
        };
        differing.sort_by_key(|(class, _)| class.is_claimed);
        for (class, told) in differing {
            let sums = transfers.get(&class.sample).map_or(&[0][..], |it| it.sums.as_slice());
            if !class.is_claimed && !self.accept_reported(&class, told, sums, ROUNDING) {
                self.set_class_figure(&class, &differs(REWARD_KIND));
                is_exact = false;
            } else if class.is_claimed && is_exact && self.accept_reported(&class, told, sums, 0) {
                opening.confirm(class.sample);
            } else if class.is_claimed {
                self.set_class_figure(&class, &differs("attestation and block rewards"));
            }
        }
    }

    /// Accepts the balance change minus one of `transfers` if it is within `slack` gwei of the reported
    /// reward. The balance decides rounding.
    fn accept_reported(&mut self, class: &Class, told: Earned, transfers: &[i64], slack: i64) -> bool {
        let mut can_be = transfers.iter().map(|transfer| class.net - transfer);
        let Some(gwei) = can_be.find(|gwei| (gwei - told.gwei).abs() <= slack) else { return false };
        self.set_class_figure(class, &Figure::Known(Earned { gwei, ..told }));
        true
    }

    /// Accepts a change that the rates explain, unless a report disagrees.
    fn infer_from_rates(&mut self, class: &Class) -> bool {
        let is_free = !class.is_claimed && !self.found.contains_key(&class.sample);
        let Some(ether) = self.rates.explaining_balance(class.net, class.balance).filter(|_| is_free) else {
            return false;
        };
        self.set_class_figure(
            class,
            &Figure::Known(Earned { gwei: class.net, row: None, ether: Some(ether) }),
        );
        true
    }

    /// For validators without a report, accepts the balance change if others got the same or it can contain
    /// nothing else.
    async fn take_from_balances(&mut self, opening: &FirstBlockEffect, voters: &[ValidatorIndex]) {
        let mut classes = self.classes(opening, voters);
        classes.retain(|class| !class.is_claimed && !self.found.contains_key(&class.sample));
        if classes.is_empty() {
            return;
        }
        let ethers = self.nodes.effective_balances(self.before, &self.with_online_proposers(&[])).await;
        for (index, ether) in ethers {
            // Our own validators are no evidence.
            let is_witness = voters.binary_search(&index).is_err()
                && opening.is_complete()
                && !opening.is_unconfirmed(index);
            if let Some(change) = opening.net_change(index).filter(|_| is_witness) {
                self.rates.learn_total(change.by, ether);
            }
        }
        classes.retain(|class| !self.infer_from_rates(class));
        classes.truncate(MAX_CLASSES);
        if classes.is_empty() || !opening.is_complete() {
            return;
        }
        let samples = samples_of(&classes);
        let Ok(transfers) = self.nodes.transfers(self.before, self.after, &samples).await else { return };
        let ethers = self.nodes.effective_balances(self.before, &samples).await;
        for class in classes {
            let Some(transfers) = transfers.get(&class.sample).filter(|it| !it.is_open) else { continue };
            let ether = ethers.get(&class.sample).copied();
            let mut can_be: Vec<_> = transfers.sums.iter().map(|transfer| class.net - transfer).collect();
            can_be.retain(|gwei| self.rates.allows_total(*gwei, ether));
            if can_be.len() > 1 {
                can_be.retain(|gwei| self.rates.explaining_balance(*gwei, class.balance).is_some());
            }
            if let [gwei] = can_be[..] {
                self.set_class_figure(&class, &Figure::Known(Earned { gwei, row: None, ether }));
                if let Some(ether) = ether {
                    self.rates.learn_total(gwei, ether);
                }
            }
        }
    }

    fn set_class_figure(&mut self, class: &Class, figure: &Figure<Earned>) {
        for index in &class.members {
            self.set_figure(*index, figure);
        }
    }

    fn set_figure(&mut self, index: ValidatorIndex, figure: &Figure<Earned>) {
        self.found
            .entry(index)
            .and_modify(|old| old.improve(figure.clone()))
            .or_insert_with(|| figure.clone());
    }

    /// Sorted and unique, as Lodestar requires.
    fn with_online_proposers(&self, validators: &[ValidatorIndex]) -> Vec<ValidatorIndex> {
        validators
            .iter()
            .chain(&self.online_proposers)
            .copied()
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect()
    }
}

fn samples_of(classes: &[Class]) -> Vec<ValidatorIndex> {
    classes.iter().map(|class| class.sample).collect()
}
