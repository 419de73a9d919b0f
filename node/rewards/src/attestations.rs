//! What the attestations of an epoch earned: the change of the balances across the transition that pays them, once that is accounted for.
//!
//! Validators with the same change and about the same balance are one class, of which one is asked for: Teku and Lodestar search the list of the
//! request for each validator of the chain. The rates of the first answer explain most classes that had no room in it.
//!
//! **Bound**: [`QUESTIONS`] of [`SAMPLES`] validators for each node, and [`EXPLAINED`] classes whose transfers are looked up.

mod opening;
mod reported;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use beacon::{BlockHeader, NodeName, RewardSource, VoteRewards};
use types::{Epoch, ValidatorIndex};

use self::opening::Opening;
use crate::balances::Changes;
use crate::entry::Figure;
use crate::findings::{Paid, impossible, mismatch};
use crate::nodes::{Failures, Nodes};
use crate::pace::Question;
use crate::rates::{ETHER, ROUNDING, Rates};

const WHAT: &str = "attestation rewards";
const QUESTIONS: usize = 4;
const SAMPLES: usize = 32;
const EXPLAINED: usize = 8_192;
/// Recent proposers that are asked for too. They are online, so they show the ideal where ours are not and the node's table ends at 32 ETH.
const YARDSTICKS: usize = 4;
/// `MIN_EPOCHS_TO_INACTIVITY_PENALTY`.
const LEAK_AFTER: u64 = 4;

/// An attestation reward before its ideal is estimated.
#[derive(Clone, Copy)]
struct Earned {
    gwei: i64,
    row: Option<VoteRewards>,
    ether: Option<i64>,
}

/// Validators whose balances did the same.
struct Class {
    sample: ValidatorIndex,
    members: Vec<ValidatorIndex>,
    /// The change, less what the first block did.
    net: i64,
    balance: i64,
    /// Whether that rests on a node's word about the first block, which nothing confirms so far.
    is_claimed: bool,
}

/// The work on one transition.
struct Check<'a> {
    nodes: &'a Nodes<'a>,
    epoch: Epoch,
    /// The blocks on either side.
    before: &'a BlockHeader,
    after: &'a BlockHeader,
    yardsticks: Vec<ValidatorIndex>,
    rates: Rates,
    found: BTreeMap<ValidatorIndex, Figure<Earned>>,
    failures: Failures,
}

impl Nodes<'_> {
    /// The attestation rewards of `epoch`, which are paid between two blocks.
    pub(crate) async fn attestations(
        &self,
        epoch: Epoch,
        voters: &[ValidatorIndex],
        around: [&BlockHeader; 2],
    ) -> BTreeMap<ValidatorIndex, Figure<Paid>> {
        if voters.is_empty() {
            return BTreeMap::new();
        }
        let (mut check, mut uncompared) = (self.check(epoch, voters, around).await, voters.to_vec());
        if let Some((node, mut opening)) = check.changes(voters).await {
            for source in &self.sources {
                opening.ask(self, source).await;
                check.ask(source, &node, &mut opening, voters).await;
            }
            if let Some(gwei) = opening.confirmed_reward() {
                self.first_blocks.note(check.after, gwei);
            }
            check.take_from_balances(&opening, voters).await;
            uncompared.retain(|index| opening.net(*index).is_none());
        }
        check.take_reported(&uncompared).await;

        let missing = check.failures.reason(WHAT);
        let mut votes = BTreeMap::new();
        for index in voters {
            let figure = check.found.remove(index).unwrap_or_else(|| Figure::Unknown(missing.clone()));
            let paid = figure.as_ref().map_or(Paid { earned: 0, ideal: None }, |it| Paid {
                earned: it.gwei,
                ideal: check.rates.ideal(it.gwei, it.row.as_ref(), it.ether),
            });
            votes.insert(*index, figure.with(paid));
        }
        votes
    }

    /// What the second of these two blocks paid to each of `validators`, where the attestation rewards of `epoch` confirm or contradict that.
    pub(crate) async fn openings(
        &self,
        epoch: Epoch,
        validators: &[ValidatorIndex],
        around: [&BlockHeader; 2],
    ) -> BTreeMap<ValidatorIndex, Figure<i64>> {
        let mut check = self.check(epoch, validators, around).await;
        let Some((node, mut opening)) = check.changes(validators).await else { return BTreeMap::new() };
        for source in &self.sources {
            opening.ask(self, source).await;
            // That state is an epoch old by now, and mostly the other balances have confirmed it all.
            if validators.iter().any(|index| opening.is_claimed(*index)) {
                check.ask(source, &node, &mut opening, validators).await;
            }
        }
        opening.paid(&check.found)
    }

    async fn check<'a>(
        &'a self,
        epoch: Epoch,
        voters: &[ValidatorIndex],
        [before, after]: [&'a BlockHeader; 2],
    ) -> Check<'a> {
        let finalized = self.any(Question::Committee, |source| source.finalized(after)).await;
        let is_leak = finalized.is_ok_and(|finalized| finalized.saturating_add(LEAK_AFTER) < epoch);
        let (yardsticks, rates) = (self.recent_proposers(before).await, Rates::new(is_leak, voters.len()));
        let (found, failures) = (BTreeMap::new(), Failures::default());
        Check { nodes: self, epoch, before, after, yardsticks, rates, found, failures }
    }

    async fn recent_proposers(&self, last: &BlockHeader) -> Vec<ValidatorIndex> {
        let (mut block, mut proposers) = (*last, vec![last.proposer]);
        while proposers.len() < YARDSTICKS {
            let parent = block.parent;
            let found = self.any(Question::Body, |source| source.header(parent.to_string())).await;
            let Ok(Some(found)) = found else { break };
            proposers.push(found.proposer);
            block = found;
        }
        proposers
    }
}

impl Check<'_> {
    /// The changes of the balances with the first block taken out, and who told them.
    async fn changes(&self, voters: &[ValidatorIndex]) -> Option<(NodeName, Opening)> {
        let nodes = self.nodes;
        // Around an epoch without blocks, two transitions would be in one change.
        if [self.before, self.after].map(|block| nodes.epoch_of(block))
            != [1, 2].map(|later| self.epoch.saturating_add(later))
        {
            return None;
        }
        let Changes { node, of } =
            nodes.changes(self.before, self.after, &self.with_yardsticks(voters)).await.ok()?;
        Some((node, Opening::read(nodes, self.after, of, voters).await))
    }

    /// Those without a figure, by classes: the largest first.
    fn classes(&self, opening: &Opening, voters: &[ValidatorIndex]) -> Vec<Class> {
        let mut classes = BTreeMap::new();
        for index in
            voters.iter().copied().filter(|index| self.found.get(index).is_none_or(Figure::is_unknown))
        {
            let Some(change) = opening.net(index) else { continue };
            let (net, balance, is_claimed) = (change.by, change.from, opening.is_claimed(index));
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

    /// Compares what one node reports with the changes that `node` told.
    async fn ask(
        &mut self,
        source: &RewardSource,
        node: &NodeName,
        opening: &mut Opening,
        voters: &[ValidatorIndex],
    ) {
        let (mut waiting, mut differing) = (self.classes(opening, voters), Vec::<(Class, Earned)>::new());
        // Only a node that is right to the gwei about all others can confirm its own claim about the first block.
        let mut is_exact = true;
        for _ in 0..QUESTIONS {
            if waiting.is_empty() {
                break;
            }
            let asked: Vec<Class> = waiting.drain(..SAMPLES.min(waiting.len())).collect();
            let samples = self.with_yardsticks(&samples_of(&asked));
            let question = source.attestation_rewards(self.epoch, &samples);
            let answer = match self.nodes.pace.ask(source, Question::Attestations, question).await {
                Ok(answer) => answer,
                Err(error) => {
                    self.failures.note(source, &error);
                    break;
                }
            };
            let ethers = self.nodes.ethers(self.before, &samples).await;
            for index in samples.iter().filter(|index| !opening.is_claimed(**index)) {
                let Some((row, change)) = answer.earned.get(index).zip(opening.net(*index)) else { continue };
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
                        self.put(&class, &Figure::Unknown(impossible(WHAT, source.name())));
                    }
                    Some(row) => {
                        let told = Earned { gwei: row.total(), row: Some(*row), ether };
                        if class.is_claimed || !self.settle(&class, told, &[0], ROUNDING) {
                            differing.push((class, told));
                        }
                    }
                }
            }
            waiting.retain(|class| !self.infer(class));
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
        // Then the node may well be right.
        let is_unread = !opening.is_whole() || transfers.len() < samples.len();
        let differs = |what| {
            let note =
                if is_unread { " (withdrawals, queues or the sync committee could not be read)" } else { "" };
            Figure::Contradicted(mismatch(what, source.name(), node) + note)
        };
        differing.sort_by_key(|(class, _)| class.is_claimed);
        for (class, told) in differing {
            let sums = transfers.get(&class.sample).map_or(&[0][..], |it| it.sums.as_slice());
            if !class.is_claimed && !self.settle(&class, told, sums, ROUNDING) {
                self.put(&class, &differs(WHAT));
                is_exact = false;
            } else if class.is_claimed && is_exact && self.settle(&class, told, sums, 0) {
                opening.confirm(class.sample);
            } else if class.is_claimed {
                self.put(&class, &differs("attestation and block rewards"));
            }
        }
    }

    /// Takes the change less one of the `transfers`, if that is within `slack` of what the node told: the balance has the last word on rounding.
    fn settle(&mut self, class: &Class, told: Earned, transfers: &[i64], slack: i64) -> bool {
        let mut can_be = transfers.iter().map(|transfer| class.net - transfer);
        let Some(gwei) = can_be.find(|gwei| (gwei - told.gwei).abs() <= slack) else { return false };
        self.put(class, &Figure::Known(Earned { gwei, ..told }));
        true
    }

    /// Takes a change that the rates explain, unless a node has said otherwise.
    fn infer(&mut self, class: &Class) -> bool {
        let is_free = !class.is_claimed && !self.found.contains_key(&class.sample);
        let Some(ether) = self.rates.explains(class.net, class.balance).filter(|_| is_free) else {
            return false;
        };
        self.put(class, &Figure::Known(Earned { gwei: class.net, row: None, ether: Some(ether) }));
        true
    }

    /// For those of which no node has said anything: takes the change if others got the same, or if nothing else can be in it.
    async fn take_from_balances(&mut self, opening: &Opening, voters: &[ValidatorIndex]) {
        let mut classes = self.classes(opening, voters);
        classes.retain(|class| !class.is_claimed && !self.found.contains_key(&class.sample));
        if classes.is_empty() {
            return;
        }
        let ethers = self.nodes.ethers(self.before, &self.with_yardsticks(&[])).await;
        for (index, ether) in ethers {
            // One of ours must not vouch for itself.
            let is_witness =
                voters.binary_search(&index).is_err() && opening.is_whole() && !opening.is_claimed(index);
            if let Some(change) = opening.net(index).filter(|_| is_witness) {
                self.rates.learn_total(change.by, ether);
            }
        }
        classes.retain(|class| !self.infer(class));
        classes.truncate(EXPLAINED);
        if classes.is_empty() || !opening.is_whole() {
            return;
        }
        let samples = samples_of(&classes);
        let Ok(transfers) = self.nodes.transfers(self.before, self.after, &samples).await else { return };
        let ethers = self.nodes.ethers(self.before, &samples).await;
        for class in classes {
            let Some(transfers) = transfers.get(&class.sample).filter(|it| !it.is_open) else { continue };
            let ether = ethers.get(&class.sample).copied();
            let mut can_be: Vec<_> = transfers.sums.iter().map(|transfer| class.net - transfer).collect();
            can_be.retain(|gwei| self.rates.allows_total(*gwei, ether));
            if can_be.len() > 1 {
                can_be.retain(|gwei| self.rates.explains(*gwei, class.balance).is_some());
            }
            if let [gwei] = can_be[..] {
                self.put(&class, &Figure::Known(Earned { gwei, row: None, ether }));
                if let Some(ether) = ether {
                    self.rates.learn_total(gwei, ether);
                }
            }
        }
    }

    fn put(&mut self, class: &Class, figure: &Figure<Earned>) {
        for index in &class.members {
            self.put_one(*index, figure);
        }
    }

    fn put_one(&mut self, index: ValidatorIndex, figure: &Figure<Earned>) {
        self.found
            .entry(index)
            .and_modify(|old| old.improve(figure.clone()))
            .or_insert_with(|| figure.clone());
    }

    /// In order and each once, as Lodestar demands.
    fn with_yardsticks(&self, validators: &[ValidatorIndex]) -> Vec<ValidatorIndex> {
        validators.iter().chain(&self.yardsticks).copied().collect::<BTreeSet<_>>().into_iter().collect()
    }
}

fn samples_of(classes: &[Class]) -> Vec<ValidatorIndex> {
    classes.iter().map(|class| class.sample).collect()
}
