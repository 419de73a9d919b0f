//! The bounded set for CI: the tests of the simulator itself, the fixtures, and the first seeds.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};

use crate::edits::DEFECTS;
use crate::scenario::{Choice, Scenario};
use crate::search::Search;
use crate::{fixture, history, theory};

const SEEDS: u64 = 1_500;
/// Each injected defect must be found within so many seeds.
const DEFECT_SEEDS: u64 = 10_000;

pub fn all(search: Search, fixtures: &Path) -> Result<()> {
    let tests: [(&str, &dyn Fn() -> Result<()>); 7] = [
        ("the same seed gives the same trace", &|| same_trace(search)),
        ("real and ideal signatures give the same trace", &ideal_signatures),
        ("the lower bound matches a case computed on paper", &lower_bound),
        ("a failing scenario shrinks, and fails again from its file", &|| shrinking(search)),
        ("the fixtures pass", &|| fixtures_pass(fixtures)),
        ("every injected defect is found", &|| defects(search)),
        ("the first seeds pass, with every kind of duty", &|| first_seeds(search)),
    ];
    let mut failed = 0;
    for (name, test) in tests {
        match test() {
            Ok(()) => println!("ok: {name}"),
            Err(error) => {
                println!("FAILED: {name}: {error:#}");
                failed += 1;
            }
        }
    }
    println!("{} passed, {failed} failed", tests.len() - failed);
    ensure!(failed == 0, "the check failed");
    Ok(())
}

fn trace(scenario: &Scenario) -> u64 {
    history::run(scenario, None).totals.trace
}

/// On other threads and in another order, so that nothing is carried from one history to the next.
fn same_trace(search: Search) -> Result<()> {
    let backwards = (0..150).rev().map(|seed| trace(&Scenario::of_seed(seed))).fold(0, u64::wrapping_add);
    let forwards = Search { threads: 3, keep_going: true, ..search }.run(0..150).totals.trace;
    ensure!(forwards == backwards, "the traces differ");
    let scenario = Scenario::of_seed(0);
    ensure!(
        trace(&scenario) != trace(&Scenario { noise: scenario.noise + 1, ..scenario }),
        "the trace does not show the schedule"
    );
    Ok(())
}

fn ideal_signatures() -> Result<()> {
    for (seed, mut scenario) in
        (0..40).map(|seed| (seed, Scenario::of_seed(seed))).filter(|(_, it)| it.size <= 7)
    {
        scenario.options.retain(|choice| *choice != Choice::RealCryptography);
        let ideal = trace(&scenario);
        scenario.options.push(Choice::RealCryptography);
        ensure!(trace(&scenario) == ideal, "seed {seed} differs");
    }
    Ok(())
}

/// Three honest operators of four need 2 proposals, 6 prepares and 6 commits, and one of them the other two partial signatures.
fn lower_bound() -> Result<()> {
    let (found, expected) = (theory::first_round(3, 3, 0.1), 0.9_f64.powi(14) * (1.0 - 0.19_f64.powi(3)));
    ensure!((found - expected).abs() < 1e-9, "{found} in place of {expected}");
    Ok(())
}

/// This defect needs one duty and one failing disk.
fn shrinking(search: Search) -> Result<()> {
    let search = Search {
        defect: DEFECTS.iter().position(|defect| defect.name == "speaks-after-failed-write"),
        ..search
    };
    let (seed, violation) = search.run(0..DEFECT_SEEDS).violations.pop_first().context("nothing fails")?;
    let small = fixture::parse(&fixture::text(&search.shrink(seed, violation.invariant))?)?;
    ensure!(
        small.duties.len() == 1 && small.incidents.len() == 1 && small.traitors.is_empty(),
        "not minimal: {small:?}"
    );
    ensure!(history::run(&small, search.defect).violation.is_some(), "it does not fail again");
    Ok(())
}

/// Any change of the product shifts the schedule, so each fixture runs with other noise too.
fn fixtures_pass(folder: &Path) -> Result<()> {
    for path in fixture::all(folder)? {
        let scenario = fixture::read(&path)?;
        for noise in std::iter::once(scenario.noise).chain(0..10) {
            if let Some(violation) = history::run(&Scenario { noise, ..scenario.clone() }, None).violation {
                bail!("{} with noise {noise}: {violation}", path.display());
            }
        }
    }
    Ok(())
}

pub fn defects(search: Search) -> Result<()> {
    let mut missed = Vec::new();
    println!("| Defect | Rule | First seed | Invariant |\n|---|---|---|---|");
    for (number, defect) in DEFECTS.iter().enumerate() {
        let mut found = Search { defect: Some(number), keep_going: false, ..search }.run(0..DEFECT_SEEDS);
        let Some((seed, violation)) = found.violations.pop_first() else {
            missed.push(defect.name);
            continue;
        };
        ensure!(
            history::run(&Scenario::of_seed(seed), None).violation.is_none(),
            "seed {seed} fails without a defect too"
        );
        println!("| `{}` | {} | {seed} | {:?} |", defect.name, defect.rule, violation.invariant);
    }
    ensure!(missed.is_empty(), "not found within {DEFECT_SEEDS} seeds: {missed:?}");
    Ok(())
}

fn first_seeds(search: Search) -> Result<()> {
    let began = Instant::now();
    let mut found = search.run(0..SEEDS);
    found.totals.print(began.elapsed());
    if let Some((seed, violation)) = found.violations.pop_first() {
        bail!("{violation}; shrink it with: scripts/simulate --seeds {seed}");
    }
    ensure!(found.totals.submitted.len() == 9, "one of the nine kinds of duty never reached the chain");
    Ok(())
}
