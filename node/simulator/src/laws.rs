//! Two laws, each checked on pairs of histories with the same seed. `LAWS.md` states them, and why each exception must be.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use anyhow::{Result, ensure};

use crate::injection::{self, Injection};
use crate::invariants::Invariant;
use crate::scenario::{BeaconNode, Kind, NEXT_EPOCH, SLOT_MS, SLOTS_PER_EPOCH, Scenario, VALIDATORS};
use crate::search::Search;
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
    Spare,
    Neighbour,
}

/// Why a beacon node that was added may make a result worse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Exception {
    FirstNodeForks,
    SplitNotShown,
    NoCurrentNode,
    BetterBlockAwaited,
}

/// How a duty's result changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Same,
    Better,
    Excepted(Exception),
    Worse,
}

#[derive(Default)]
pub struct Findings {
    duties: BTreeMap<(Law, Change), u64>,
    /// The first of each pair that has one, with the scenario that has more.
    violations: BTreeMap<(u64, Law), (String, Scenario)>,
}

/// Whether `after` is worth less than `before`, or is late where that was clearly in time.
fn is_worse(before: Option<&Outcome>, after: Option<&Outcome>) -> bool {
    let Some(before) = before else { return false };
    let was_in_time = before.margin_ms >= JITTER_MS;
    after.is_none_or(|after| after.worth < before.worth || (was_in_time && after.margin_ms < 0))
}

/// Whether a node is up when a slot's attestations are due, and has the blocks by then.
fn is_current(node: &BeaconNode, slot: i64) -> bool {
    let due = slot.cast_unsigned() * SLOT_MS + SLOT_MS / 3;
    node.lag_ms < 1_000 && node.stalled_after.is_none_or(|last| last >= slot) && !node.down_ms.contains(&due)
}

/// The last slot that a split from slot `from` on may spoil. The branches take turns, so the third block shows it. If a node is down
/// by then, that takes until it is back, and the duties of that epoch may be those of the other branch.
fn split_hidden_until<'a>(from: i64, nodes: impl Iterator<Item = &'a BeaconNode>) -> i64 {
    let third_block = from.cast_unsigned() + 2;
    let outages = nodes
        .map(|node| &node.down_ms)
        .filter(|down| !down.is_empty() && down.start / SLOT_MS <= third_block);
    let shown = outages.map(|down| down.end / SLOT_MS).filter(|back| *back >= from.cast_unsigned()).max();
    let epoch_end = |slot: u64| {
        (slot + SLOTS_PER_EPOCH - NEXT_EPOCH + 1).next_multiple_of(SLOTS_PER_EPOCH) + NEXT_EPOCH
            - SLOTS_PER_EPOCH
            - 1
    };
    shown.map_or(third_block, |back| epoch_end(back + 2)).cast_signed()
}

/// `place` is that of the added node. `results` are those without and with it, if the duty has both.
fn exception(
    more: &Scenario,
    place: usize,
    (kind, slot): (Kind, i64),
    results: Option<(&Outcome, &Outcome)>,
) -> Option<Exception> {
    let added = &more.beacon_nodes[place];
    let all = || more.beacon_nodes.iter().filter(|node| node.operators == added.operators);
    let is_slower = || all().any(|node| is_current(node, slot - 1) && node.block_ms < added.block_ms);
    let is_only_delayed = results.is_some_and(|(before, after)| {
        before.worth == after.worth && before.margin_ms - after.margin_ms <= BEST_BLOCK_WAIT_MS + JITTER_MS
    });
    match added.forked_from {
        Some(_) if place == 0 => Some(Exception::FirstNodeForks),
        Some(from) if slot <= split_hidden_until(from, all()) => Some(Exception::SplitNotShown),
        _ if !all().any(|node| is_current(node, slot) && node.forked_from.is_none()) => {
            Some(Exception::NoCurrentNode)
        }
        _ if kind == Kind::Block && is_only_delayed && is_slower() => Some(Exception::BetterBlockAwaited),
        _ => None,
    }
}

fn check(law: Law, seed: u64, injection: Injection, findings: &Mutex<Findings>) {
    let (day, more, place) = match law {
        Law::Spare => Scenario::with_and_without_a_spare(seed),
        Law::Neighbour => {
            let (day, more) = Scenario::with_and_without_a_neighbour(seed);
            (day, more, 0)
        }
    };
    // The other invariants know neither several beacon nodes nor a neighbour.
    let [before, after] =
        [&day, &more].map(|it| history::run(it, injection.checking_only(Invariant::NoSlashing)));
    let mut violation = before.violation.or(after.violation).map(|violation| violation.to_string());
    let mut findings = findings.lock().unwrap_or_else(PoisonError::into_inner);
    let mut duties = before.results.clone();
    duties.extend(&after.results);
    for duty @ &(kind, validator, slot) in duties.keys().filter(|(_, validator, _)| *validator < VALIDATORS) {
        let (before, after) = (before.results.get(duty), after.results.get(duty));
        let change = if is_worse(before, after) {
            let exception = (law == Law::Spare)
                .then(|| exception(&more, place, (kind, slot), before.zip(after)))
                .flatten();
            exception.map_or(Change::Worse, Change::Excepted)
        } else if is_worse(after, before) {
            Change::Better
        } else {
            Change::Same
        };
        *findings.duties.entry((law, change)).or_default() += 1;
        if change == Change::Worse {
            violation.get_or_insert_with(|| {
                format!("{kind:?} of validator {validator} in slot {slot}: {before:?}, then {after:?}")
            });
        }
    }
    findings.violations.extend(violation.map(|violation| ((seed, law), (violation, more))));
}

fn search(search: Search, seeds: Range<u64>) -> Findings {
    let (seeds, findings) = (Mutex::new(seeds), Mutex::<Findings>::default());
    let goes_on =
        || search.keep_going || findings.lock().is_ok_and(|findings| findings.violations.is_empty());
    let next = || seeds.lock().ok()?.next().filter(|_| goes_on());
    let work = || {
        while let Some(seed) = next() {
            [Law::Spare, Law::Neighbour]
                .into_iter()
                .for_each(|law| check(law, seed, search.injection, &findings));
        }
    };
    std::thread::scope(|scope| (0..search.threads).for_each(|_| drop(scope.spawn(work))));
    findings.into_inner().unwrap_or_else(PoisonError::into_inner)
}

/// Checks both laws on these seeds, and prints how the results changed.
pub fn run(how: Search, seeds: Range<u64>) -> Result<()> {
    let Findings { duties, violations } = search(Search { keep_going: true, ..how }, seeds.clone());
    println!("{} pairs for each law\n| Law | Result | Duties |\n|---|---|---|", seeds.end - seeds.start);
    duties.iter().for_each(|((law, change), count)| println!("| {law:?} | {change:?} | {count} |"));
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
    for defect in injection::defects().filter(|defect| defect.rule == RULE) {
        let injection = Injection::of(&[defect.name]);
        let found = search(Search { injection, keep_going: false, ..how }, seeds.clone()).violations;
        ensure!(!found.is_empty(), "{} is not found", defect.name);
        for ((seed, law), (what, _)) in found.iter().take(1) {
            ensure!(
                search(how, *seed..seed + 1).violations.is_empty(),
                "seed {seed} fails without {} too",
                defect.name
            );
            println!("{}: seed {seed}, {law:?}: {what}", defect.name);
        }
    }
    Ok(())
}
