//! Three laws, each checked on the histories of a seed. `LAWS.md` states them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Result, ensure};
use parking_lot::Mutex;

use crate::history::History;
use crate::injection::{self, Injection};
use crate::invariants::Invariant;
use crate::scenario::{BeaconNode, Kind, SLOT_MS, Scenario, VALIDATORS, epoch_of};
use crate::search::Search;
use crate::world::beacon_nodes::OWN_BLOCK_LEAD_MS;
use crate::world::results::Outcome;
use crate::{fixture, history};

/// What two histories differ by through their noise alone, in milliseconds.
const JITTER_MS: i64 = 100;
/// The longest wait for a better block, in milliseconds.
const BEST_BLOCK_WAIT_MS: i64 = 1_250;
/// The rule of the defects that only a law can find.
pub const RULE: &str = "laws";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Law {
    Rewards,
    Safety,
    Neighbour,
}

/// Why a law says nothing about a duty: its own words leave it out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outside {
    TwoChains,
    NoCurrentNode,
    BestBlockAwaited,
    NoOwnBlock,
}

/// What became of a duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Held,
    Better,
    Outside(Outside),
    Violated,
}

#[derive(Default)]
pub struct Findings {
    duties: BTreeMap<(Law, Verdict), u64>,
    /// The first of each seed and law that has one, with its scenario.
    violations: BTreeMap<(u64, Law), (String, Scenario)>,
}

/// The verdicts on one seed's duties, and the first violation.
#[derive(Default)]
struct Judgement {
    verdicts: Vec<Verdict>,
    violation: Option<String>,
}

impl Judgement {
    /// The other invariants know neither several beacon nodes nor a neighbour.
    fn run(&mut self, scenario: &Scenario, injection: Injection) -> History {
        let history = history::run(scenario, injection.checking_only(Invariant::NoSlashing));
        self.violation = self.violation.take().or(history.violation.as_ref().map(ToString::to_string));
        history
    }

    fn add(&mut self, verdict: Verdict, duty: impl FnOnce() -> String) {
        self.verdicts.push(verdict);
        if verdict == Verdict::Violated {
            self.violation.get_or_insert_with(duty);
        }
    }
}

/// Whether `after` is worth less than `before`, or is late where that was clearly in time.
fn is_worse(before: Option<&Outcome>, after: Option<&Outcome>) -> bool {
    let Some(before) = before else { return false };
    let was_in_time = before.margin_ms >= JITTER_MS;
    after.is_none_or(|after| after.worth < before.worth || (was_in_time && after.margin_ms < 0))
}

/// Whether any of these milliseconds is in one of these slots.
fn touches(ms: &Range<u64>, slots: Range<i64>) -> bool {
    let start = |slot: i64| slot.max(0).cast_unsigned() * SLOT_MS;
    !ms.is_empty() && ms.start < start(slots.end) && start(slots.start) < ms.end
}

/// Whether a node is up throughout a slot, and gets its block in time.
fn is_current(node: &BeaconNode, slot: i64) -> bool {
    node.lag_ms < 1_000
        && node.stalled_after.is_none_or(|last| last >= slot)
        && !touches(&node.down_ms, slot..slot + 1)
}

/// Whether the block of a slot in which the committee proposes reaches a node only after the attestations are due.
fn lacks_own_block(day: &Scenario, node: &BeaconNode, slot: i64) -> bool {
    node.lag_ms > OWN_BLOCK_LEAD_MS
        && day.duties.iter().any(|duty| duty.kind == Kind::Block && duty.slot.cast_signed() == slot)
}

/// `place` is that of the added node. `results` are those without and with it, if the duty has both.
fn outside_rewards(
    more: &Scenario,
    place: usize,
    kind: Kind,
    slot: i64,
    results: Option<(&Outcome, &Outcome)>,
) -> Option<Outside> {
    let added = &more.beacon_nodes[place];
    let all = || more.beacon_nodes.iter().filter(|node| node.operators == added.operators);
    let is_slower = || all().any(|node| is_current(node, slot - 1) && node.block_ms < added.block_ms);
    let is_only_delayed = results.is_some_and(|(before, after)| {
        before.worth == after.worth && before.margin_ms - after.margin_ms <= BEST_BLOCK_WAIT_MS + JITTER_MS
    });
    let is_unfit = |node: &BeaconNode| {
        if kind == Kind::Block { node.pays_stranger } else { lacks_own_block(more, node, slot) }
    };
    // An orphan is a node's head until the next slot's block comes.
    if all().filter_map(|node| node.orphan_at).any(|orphan| (orphan..=orphan + 1).contains(&slot)) {
        Some(Outside::TwoChains)
    } else if !all().any(|node| is_current(node, slot) && !is_unfit(node)) {
        Some(Outside::NoCurrentNode)
    } else {
        (kind == Kind::Block && is_only_delayed && is_slower()).then_some(Outside::BestBlockAwaited)
    }
}

/// Compares the duties of a day with those of the same day with `more`. `added` is the place of the added beacon node, if that is what it has.
fn judge_pair(day: &Scenario, more: &Scenario, added: Option<usize>, injection: Injection) -> Judgement {
    let mut judgement = Judgement::default();
    let [before, after] = [day, more].map(|it| judgement.run(it, injection).results);
    let duties = BTreeSet::from_iter(before.keys().chain(after.keys()));
    for duty @ &(kind, validator, slot) in
        duties.into_iter().filter(|(_, validator, _)| *validator < VALIDATORS)
    {
        let [before, after] = [&before, &after].map(|results| results.get(duty));
        let verdict = if is_worse(before, after) {
            let outside = added.and_then(|place| outside_rewards(more, place, kind, slot, before.zip(after)));
            outside.map_or(Verdict::Violated, Verdict::Outside)
        } else if is_worse(after, before) {
            Verdict::Better
        } else {
            Verdict::Held
        };
        judgement.add(verdict, || {
            format!("{kind:?} of validator {validator} in slot {slot}: {before:?}, then {after:?}")
        });
    }
    judgement
}

/// Whether the first node had shown a branch of its own when the source of an attestation in `slot` became the source. It takes two blocks,
/// at a time when node and operators were up; or one that leaves out a block of the other branch, while the node stays up.
fn has_own_branch(day: &Scenario, from: i64, slot: i64) -> bool {
    let first = &day.beacon_nodes[0];
    let began = (0..=slot).find(|earlier| epoch_of(*earlier) == epoch_of(slot)).unwrap_or(slot);
    let own_before = |until: i64| Vec::from_iter((from..until).filter(|slot| day.chain.has_block(*slot)));
    // A node without events is read once a slot.
    let is_watched = |slot: i64| {
        let outages = day.incidents.iter().map(|incident| &incident.ms).chain([&first.down_ms]);
        !outages.into_iter().any(|ms| touches(ms, slot..slot + 2))
    };
    let was_seen = (0..=(began - 2).max(0)).any(|slot| is_watched(slot) && own_before(slot).len() >= 2);
    let skips = own_before(began - 1).iter().any(|own| *own > from);
    was_seen || (skips && !touches(&first.down_ms, began - 1..i64::from(u32::MAX)))
}

fn judge_split(day: &Scenario, injection: Injection) -> Judgement {
    let mut judgement = Judgement::default();
    let history = judgement.run(day, injection);
    let spare = day.beacon_nodes.last().expect("a split has a spare");
    let from = spare.forked_from.expect("it is on the other branch");
    let attested = history.results.keys().filter(|(kind, ..)| *kind == Kind::Attestation);
    judgement.verdicts.extend(attested.map(|_| Verdict::Held));
    let events = if spare.has_no_events { "no events" } else { "events" };
    for slot in BTreeSet::from_iter(history.other_sources) {
        let verdict = if has_own_branch(day, from, slot) {
            Verdict::Violated
        } else {
            Verdict::Outside(Outside::NoOwnBlock)
        };
        judgement.add(verdict, || {
            format!("an attestation of slot {slot} has the source of a spare that sends {events}")
        });
    }
    judgement
}

fn check(law: Law, seed: u64, injection: Injection, findings: &Mutex<Findings>) {
    let (judgement, scenario) = match law {
        Law::Rewards => {
            let (day, more, place) = Scenario::with_and_without_a_spare(seed);
            (judge_pair(&day, &more, Some(place), injection), more)
        }
        Law::Safety => {
            let day = Scenario::with_a_spare_on_another_branch(seed);
            (judge_split(&day, injection), day)
        }
        Law::Neighbour => {
            let (day, more) = Scenario::with_and_without_a_neighbour(seed);
            (judge_pair(&day, &more, None, injection), more)
        }
    };
    let mut findings = findings.lock();
    for verdict in judgement.verdicts {
        *findings.duties.entry((law, verdict)).or_default() += 1;
    }
    findings.violations.extend(judgement.violation.map(|violation| ((seed, law), (violation, scenario))));
}

fn search(search: Search, seeds: Range<u64>) -> Findings {
    let (seeds, findings) = (Mutex::new(seeds), Mutex::<Findings>::default());
    let goes_on = || search.keep_going || findings.lock().violations.is_empty();
    let next = || seeds.lock().next().filter(|_| goes_on());
    let work = || {
        while let Some(seed) = next() {
            [Law::Rewards, Law::Safety, Law::Neighbour]
                .into_iter()
                .for_each(|law| check(law, seed, search.injection, &findings));
        }
    };
    std::thread::scope(|scope| (0..search.threads).for_each(|_| drop(scope.spawn(work))));
    findings.into_inner()
}

/// Checks all laws on these seeds, and prints what became of the duties.
pub fn run(how: Search, seeds: Range<u64>) -> Result<()> {
    let Findings { duties, violations } = search(Search { keep_going: true, ..how }, seeds.clone());
    println!("{} seeds for each law\n| Law | Result | Duties |\n|---|---|---|", seeds.end - seeds.start);
    duties.iter().for_each(|((law, verdict), count)| println!("| {law:?} | {verdict:?} | {count} |"));
    violations.iter().for_each(|((seed, law), (what, _))| println!("seed {seed}, {law:?}: {what}"));
    println!("{} violations", violations.len());
    if let Some(((seed, _), (_, scenario))) = violations.first_key_value() {
        let path = fixture::write(&std::env::temp_dir(), &format!("law-{seed}"), scenario)?;
        anyhow::bail!(
            "a law is violated; to see the first history run: scripts/simulate --replay {}",
            path.display()
        );
    }
    Ok(())
}

/// Each of the rules that the laws forbid violates one within `seeds`.
pub fn find_defects(how: Search, seeds: Range<u64>) -> Result<()> {
    for name in injection::defects().filter(|defect| defect.rule == RULE).map(|defect| defect.name) {
        let injection = Injection::of(&[name]);
        let found = search(Search { injection, keep_going: false, ..how }, seeds.clone()).violations;
        ensure!(!found.is_empty(), "{name} is not found");
        for ((seed, law), (what, _)) in found.iter().take(1) {
            ensure!(
                search(how, *seed..seed + 1).violations.is_empty(),
                "seed {seed} fails without {name} too"
            );
            println!("{name}: seed {seed}, {law:?}: {what}");
        }
    }
    Ok(())
}
