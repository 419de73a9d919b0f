//! Four laws, each checked on the histories of a seed. `LAWS.md` states them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Result, ensure};
use beacon::Call;
use parking_lot::Mutex;

use crate::history::History;
use crate::injection::{self, Injection};
use crate::invariants::Invariant;
use crate::scenario::{BeaconNode, Kind, Route, SLOT_MS, Scenario, Symptom, VALIDATORS, epoch_of};
use crate::search::Search;
use crate::world::beacon_nodes::OWN_BLOCK_LEAD_MS;
use crate::world::results::{Outcome, Results};
use crate::world::submissions::NO_SLOT;
use crate::{fixture, history};

/// What two histories differ by through their noise alone, in milliseconds.
const JITTER_MS: i64 = 100;
/// The longest wait for a better block, in milliseconds.
const BEST_BLOCK_WAIT_MS: i64 = 1_250;
/// The longest wait for a silent node before a duty goes on without it, in milliseconds.
const HEDGE_MS: i64 = 1_000;
/// The rule of the defects that only a law can find.
pub const RULE: &str = "laws";
/// From so many seeds on, a request must have met an illness on every route.
const SEEDS_FOR_ALL_ROUTES: u64 = 100;
/// A run tells how far it is after every so many seeds.
const SEEDS_PER_PROGRESS: u64 = 50;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Law {
    Rewards,
    Safety,
    Neighbour,
    Partial,
}

impl Law {
    const ALL: [Self; 4] = [Self::Rewards, Self::Safety, Self::Neighbour, Self::Partial];
}

/// Why a law says nothing about a duty: its own words leave it out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outside {
    TwoChains,
    NoCurrentNode,
    BestBlockAwaited,
    Hedge,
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
    seeds_done: u64,
    duties: BTreeMap<(Law, Verdict), u64>,
    /// The first of each seed and law that has one, with its scenarios.
    violations: BTreeMap<(u64, Law), (String, Vec<Scenario>)>,
    routes: BTreeMap<&'static str, Coverage>,
}

/// How the law of partial failures has tried one route.
#[derive(Default, Clone, Copy)]
struct Coverage {
    /// Pairs in which no other route was ill.
    alone: u64,
    with_others: u64,
    /// Those that met the illness.
    requests: u64,
}

/// The verdicts on one seed's duties, and the first violation.
#[derive(Default)]
struct Judgement {
    verdicts: Vec<Verdict>,
    violation: Option<String>,
    ill_requests: BTreeMap<&'static str, u64>,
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

    /// `outside` is asked about each duty that is worse, with its kind, its slot, and both results if it has them.
    fn compare(
        &mut self,
        before: &Results,
        after: &Results,
        outside: impl Fn(Kind, i64, Option<(&Outcome, &Outcome)>) -> Option<Outside>,
    ) {
        let duties = BTreeSet::from_iter(before.keys().chain(after.keys()));
        for duty @ &(kind, validator, slot) in
            duties.into_iter().filter(|(_, validator, _)| *validator < VALIDATORS)
        {
            let [before, after] = [before, after].map(|results| results.get(duty));
            let verdict = if is_worse(before, after) {
                outside(kind, slot, before.zip(after)).map_or(Verdict::Violated, Verdict::Outside)
            } else if is_worse(after, before) {
                Verdict::Better
            } else {
                Verdict::Held
            };
            self.add(verdict, || {
                format!("{kind:?} of validator {validator} in slot {slot}: {before:?}, then {after:?}")
            });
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

/// Whether the second result is as good as the first, and later by no more than a wait.
fn is_only_delayed(results: Option<(&Outcome, &Outcome)>, wait_ms: i64) -> bool {
    results.is_some_and(|(before, after)| {
        before.worth == after.worth && before.margin_ms - after.margin_ms <= wait_ms + JITTER_MS
    })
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
    let is_unfit = |node: &BeaconNode| {
        if kind == Kind::Block { node.pays_stranger } else { lacks_own_block(more, node, slot) }
    };
    // An orphan is a node's head until the next slot's block comes.
    if all().filter_map(|node| node.orphan_at).any(|orphan| (orphan..=orphan + 1).contains(&slot)) {
        Some(Outside::TwoChains)
    } else if !all().any(|node| is_current(node, slot) && !is_unfit(node)) {
        Some(Outside::NoCurrentNode)
    } else {
        (kind == Kind::Block && is_only_delayed(results, BEST_BLOCK_WAIT_MS) && is_slower())
            .then_some(Outside::BestBlockAwaited)
    }
}

/// Compares the duties of a day with those of the same day with `more`. `added` is the place of the added beacon node, if that is what it has.
fn judge_addition(day: &Scenario, more: &Scenario, added: Option<usize>, injection: Injection) -> Judgement {
    let mut judgement = Judgement::default();
    let [before, after] = [day, more].map(|it| judgement.run(it, injection).results);
    judgement
        .compare(&before, &after, |kind, slot, results| outside_rewards(more, added?, kind, slot, results));
    judgement
}

/// The results of every kind of duty. A block without its payload is worth nothing. Aggregates, contributions and payload attestations
/// are due by the end of their slot, and the rest at any time.
fn all_results(day: &Scenario, history: &History) -> Results {
    let mut results = history.results.clone();
    let is_bare = |slot: i64| history.lost_payloads.contains(&slot.cast_unsigned());
    results.retain(|(kind, _, slot), _| *kind != Kind::Block || !is_bare(*slot));
    for (&(kind, validator, slot), ms) in &history.on_chain {
        let place = if slot == NO_SLOT { 0 } else { slot.0.cast_signed() - day.slot(0).0.cast_signed() };
        let margin_ms = match kind {
            Kind::Attestation | Kind::SyncMessage | Kind::Block => continue,
            Kind::Aggregate | Kind::Contribution | Kind::PayloadVote => {
                (place + 1) * SLOT_MS.cast_signed() - ms.cast_signed()
            }
            Kind::Exit | Kind::Registration | Kind::Preferences => JITTER_MS,
        };
        results.insert((kind, validator, place), Outcome { worth: 1, margin_ms });
    }
    results
}

/// `place` is that of the ill node. `results` are those with it down and with it ill, if the duty has both.
fn outside_partial(
    ill: &Scenario,
    place: usize,
    kind: Kind,
    slot: i64,
    results: Option<(&Outcome, &Outcome)>,
) -> Option<Outside> {
    let node = &ill.beacon_nodes[place];
    let others = || ill.beacon_nodes_of(node.operators[0]).filter(|other| other.illness.is_none());
    let delays = |symptom: Symptom| matches!(symptom, Symptom::Slow { .. } | Symptom::Hangs);
    let builds_slowly = node.illness.symptom(Call::ProduceBlock).is_some_and(delays)
        || others().any(|other| other.block_ms < node.block_ms);
    let is_slow = node.illness.routes.iter().any(|(_, symptom)| delays(*symptom));
    let is_fit = |other: &BeaconNode| kind == Kind::Block || !lacks_own_block(ill, other, slot);
    if kind == Kind::Block && builds_slowly && is_only_delayed(results, BEST_BLOCK_WAIT_MS) {
        Some(Outside::BestBlockAwaited)
    } else if kind != Kind::Block && is_slow && is_only_delayed(results, HEDGE_MS) {
        Some(Outside::Hedge)
    } else {
        (!others().any(|other| is_current(other, slot) && is_fit(other))).then_some(Outside::NoCurrentNode)
    }
}

/// Compares a day on which the beacon node of a place is down with the same day on which it is ill.
fn judge_illness(down: &Scenario, ill: &Scenario, place: usize, injection: Injection) -> Judgement {
    let mut judgement = Judgement::default();
    let before = all_results(down, &judgement.run(down, injection));
    let history = judgement.run(ill, injection);
    judgement.compare(&before, &all_results(ill, &history), |kind, slot, results| {
        outside_partial(ill, place, kind, slot, results)
    });
    Judgement { ill_requests: history.ill_requests, ..judgement }
}

/// Whether the first node had shown a branch of its own when the source of an attestation in `slot` became the source. It takes two blocks,
/// at a time when node and operators were up; or one that leaves out a block of the other branch, while the node stays up.
fn has_own_branch(day: &Scenario, from: i64, slot: i64) -> bool {
    let first = &day.beacon_nodes[0];
    // A node that gives attestation data shows its head, whatever else it fails.
    let gives_data = first.illness.symptom(Call::AttestationData).is_none();
    let away_ms = if gives_data { &first.down_ms } else { &first.illness.ms };
    let began = (0..=slot).find(|earlier| epoch_of(*earlier) == epoch_of(slot)).unwrap_or(slot);
    let own_before = |until: i64| Vec::from_iter((from..until).filter(|slot| day.chain.has_block(*slot)));
    // A node without events is read once a slot.
    let is_watched = |slot: i64| {
        let outages = day.incidents.iter().map(|incident| &incident.ms).chain([away_ms]);
        !outages.into_iter().any(|ms| touches(ms, slot..slot + 2))
    };
    let was_seen = (0..=(began - 2).max(0)).any(|slot| is_watched(slot) && own_before(slot).len() >= 2);
    // Without events and headers, a block that skips another looks like an orphan on which the node has
    // stalled.
    let has_events = !first.has_no_events && first.illness.symptom(Call::Events).is_none();
    let names_parent = has_events || first.illness.symptom(Call::Header).is_none();
    let skips = names_parent && own_before(began - 1).iter().any(|own| *own > from);
    was_seen || (skips && !touches(away_ms, began - 1..i64::from(u32::MAX)))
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
    let (judgement, scenarios) = match law {
        Law::Rewards => {
            let (day, more, place) = Scenario::with_and_without_a_spare(seed);
            (judge_addition(&day, &more, Some(place), injection), vec![day, more])
        }
        Law::Safety => {
            let day = Scenario::with_a_spare_on_another_branch(seed);
            (judge_split(&day, injection), vec![day])
        }
        Law::Neighbour => {
            let (day, more) = Scenario::with_and_without_a_neighbour(seed);
            (judge_addition(&day, &more, None, injection), vec![day, more])
        }
        Law::Partial => {
            let (down, ill, place) = Scenario::with_a_node_down_and_ill(seed);
            let judgement = judge_illness(&down, &ill, place, injection);
            findings.lock().note_routes(&ill.beacon_nodes[place], &judgement);
            (judgement, vec![down, ill])
        }
    };
    let mut findings = findings.lock();
    for verdict in judgement.verdicts {
        *findings.duties.entry((law, verdict)).or_default() += 1;
    }
    findings.violations.extend(judgement.violation.map(|violation| ((seed, law), (violation, scenarios))));
}

impl Findings {
    /// A long run prints its results only at the end.
    fn note_seed_done(&mut self, count: u64) {
        self.seeds_done += 1;
        if self.seeds_done.is_multiple_of(SEEDS_PER_PROGRESS) {
            eprintln!("{} of {count} seeds, {} violations so far", self.seeds_done, self.violations.len());
        }
    }

    fn note_routes(&mut self, node: &BeaconNode, judgement: &Judgement) {
        let routes = &node.illness.routes;
        for (Route(call), _) in routes {
            let coverage = self.routes.entry(call.name()).or_default();
            coverage.alone += u64::from(routes.len() == 1);
            coverage.with_others += u64::from(routes.len() > 1);
            coverage.requests += judgement.ill_requests.get(call.name()).unwrap_or(&0);
        }
    }

    /// Prints how each route was tried, and returns those on which no request met an illness.
    fn print_routes(&self) -> Vec<&'static str> {
        println!(
            "\n| Ill route | Pairs, alone | With other routes | Requests that met it |\n|---|---|---|---|"
        );
        let mut untried = Vec::new();
        for name in Route::all().into_iter().map(|route| route.0.name()) {
            let Coverage { alone, with_others, requests } =
                self.routes.get(name).copied().unwrap_or_default();
            println!("| `{name}` | {alone} | {with_others} | {requests} |");
            untried.extend((requests == 0).then_some(name));
        }
        println!();
        untried
    }
}

fn search(search: Search, seeds: Range<u64>, laws: &[Law]) -> Findings {
    let count = seeds.end - seeds.start;
    let seeds = Mutex::new(seeds);
    let findings = Mutex::<Findings>::default();
    let goes_on = || search.keep_going || findings.lock().violations.is_empty();
    let next = || seeds.lock().next().filter(|_| goes_on());
    let work = || {
        while let Some(seed) = next() {
            laws.iter().for_each(|law| check(*law, seed, search.injection, &findings));
            if search.keep_going {
                findings.lock().note_seed_done(count);
            }
        }
    };
    std::thread::scope(|scope| (0..search.threads).for_each(|_| drop(scope.spawn(work))));
    findings.into_inner()
}

/// Checks the laws that have the text `only` in their name on these seeds, and prints what became of the duties.
pub fn run(how: Search, seeds: Range<u64>, only: &str) -> Result<()> {
    let is_meant = |law: &Law| format!("{law:?}").to_lowercase().contains(&only.to_lowercase());
    let laws = Vec::from_iter(Law::ALL.into_iter().filter(is_meant));
    ensure!(!laws.is_empty(), "no law has the text of --only in its name: {:?}", Law::ALL);
    let count = seeds.end - seeds.start;
    let findings = search(Search { keep_going: true, ..how }, seeds, &laws);
    println!("{count} seeds for each law\n| Law | Result | Duties |\n|---|---|---|");
    findings
        .duties
        .iter()
        .for_each(|((law, verdict), count)| println!("| {law:?} | {verdict:?} | {count} |"));
    let untried = if laws.contains(&Law::Partial) { findings.print_routes() } else { Vec::new() };
    let violations = findings.violations;
    violations.iter().for_each(|((seed, law), (what, _))| println!("seed {seed}, {law:?}: {what}"));
    println!("{} violations", violations.len());
    if let Some(((seed, _), (_, scenarios))) = violations.first_key_value() {
        let mut commands = String::new();
        for (number, scenario) in (1..).zip(scenarios) {
            let path = fixture::write(&std::env::temp_dir(), &format!("law-{seed}-{number}"), scenario)?;
            commands += &format!("\n  scripts/simulate --replay {}", path.display());
        }
        anyhow::bail!("a law is violated; to see the histories of the first seed run:{commands}");
    }
    ensure!(untried.is_empty() || count < SEEDS_FOR_ALL_ROUTES, "no request met an illness on {untried:?}");
    Ok(())
}

/// Each of the rules that the laws forbid violates one within `seeds`.
pub fn find_defects(how: Search, seeds: Range<u64>) -> Result<()> {
    for name in injection::defects().filter(|defect| defect.rule == RULE).map(|defect| defect.name) {
        let injection = Injection::of(&[name]);
        let found =
            search(Search { injection, keep_going: false, ..how }, seeds.clone(), &Law::ALL).violations;
        ensure!(!found.is_empty(), "{name} is not found");
        for ((seed, law), (what, _)) in found.iter().take(1) {
            ensure!(
                search(how, *seed..seed + 1, &[*law]).violations.is_empty(),
                "seed {seed} fails without {name} too"
            );
            println!("{name}: seed {seed}, {law:?}: {what}");
        }
    }
    Ok(())
}
