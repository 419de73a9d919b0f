//! A whole committee in one thread on a virtual clock, from one seed. See `README.md` beside this crate.

#![allow(clippy::print_stdout, reason = "a command prints its report")]
#![allow(clippy::expect_used, reason = "a panic in a history is reported as a violation")]

mod check;
mod dice;
mod doubles;
#[allow(dead_code, reason = "the rest is for build.rs")]
mod edits;
mod executor;
mod fixture;
mod history;
mod injection;
mod invariants;
mod keys;
mod laws;
mod mixer;
mod probes;
mod report;
mod scenario;
mod search;
mod theory;
mod world;

/// `qbft`, `duty`, `vault` and `operator`, from their own sources.
#[allow(warnings, unused, clippy::all, reason = "they are linted as crates")]
mod product {
    include!(concat!(env!("OUT_DIR"), "/product.rs"));
}

use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Result, bail, ensure};
use clap::builder::PossibleValuesParser;
use clap::{ArgGroup, Parser};
use tracing_subscriber::fmt::format::Writer;

use crate::injection::Injection;
use crate::scenario::Scenario;
use crate::search::{Search, seeds_with};

/// Runs whole committees on a virtual clock, with faults and traitors, and checks safety and liveness.
#[derive(Parser)]
#[command(name = "simulate", group(ArgGroup::new("mode").required(true)))]
struct Arguments {
    /// Run the seeds from A up to, but not including, B; or one seed. The first failure is shrunk and saved as a fixture
    #[arg(long, group = "mode", value_name = "A..B", value_parser = seeds)]
    seeds: Option<Range<u64>>,
    /// Run the scenario in a file, and print the log of all nodes
    #[arg(long, group = "mode", value_name = "FILE")]
    replay: Option<PathBuf>,
    /// Print the scenario of a seed, as a fixture has it
    #[arg(long, group = "mode", value_name = "SEED")]
    scenario: Option<u64>,
    /// Inject each defect in turn, and print the first seed that finds it; fails if one is not found
    #[arg(long, group = "mode")]
    defects: bool,
    /// Check the four laws on the histories of these seeds
    #[arg(long, group = "mode", value_name = "A..B", value_parser = seeds)]
    laws: Option<Range<u64>>,
    /// Run the bounded set of CI
    #[arg(long, group = "mode")]
    check: bool,
    /// Run only those of its tests, or those laws, that have this text in their name
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["seeds", "replay", "scenario", "defects"])]
    only: Option<String>,
    /// Run the seeds or the file with this defect; may be repeated
    #[arg(long, value_name = "DEFECT", conflicts_with_all = ["scenario", "defects", "check"])]
    #[arg(value_parser = PossibleValuesParser::new(injection::defects().map(|defect| defect.name)))]
    inject: Vec<String>,
    /// Run only the seeds whose scenario has this word, such as Standby; may be repeated
    #[arg(long, value_name = "WORD", conflicts_with_all = ["replay", "scenario", "defects", "check"])]
    with: Vec<String>,
    /// Run all seeds, and list every one that fails
    #[arg(long, conflicts_with_all = ["replay", "scenario", "defects", "check"])]
    keep_going: bool,
    /// [default: one for each core]
    #[arg(long)]
    threads: Option<NonZeroUsize>,
    /// Where fixtures are kept
    #[arg(long, value_name = "FOLDER", default_value = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures"))]
    fixtures: PathBuf,
}

fn seeds(text: &str) -> Result<Range<u64>, &'static str> {
    let number = |text: &str| {
        text.replace('_', "").parse::<u64>().map_err(|_| "expected a range such as 0..1000, or one seed")
    };
    let range = match text.split_once("..") {
        Some((first, end)) => number(first)?..number(end)?,
        None => number(text)?..number(text)?.saturating_add(1),
    };
    if range.is_empty() { Err("the range is empty: its end is not included") } else { Ok(range) }
}

fn main() -> ExitCode {
    let Err(error) = run(Arguments::parse()) else { return ExitCode::SUCCESS };
    eprintln!("{error:#}");
    ExitCode::FAILURE
}

fn run(arguments: Arguments) -> Result<()> {
    if let Some(seed) = arguments.scenario {
        print!("{}", fixture::text(&Scenario::of_seed(seed))?);
        return Ok(());
    }
    history::record_panics();
    let defects: Vec<_> = arguments.inject.iter().map(String::as_str).collect();
    let search = Search {
        threads: arguments
            .threads
            .or_else(|| std::thread::available_parallelism().ok())
            .map_or(1, NonZeroUsize::get),
        injection: Injection::of(&defects),
        keep_going: arguments.keep_going,
    };
    if let Some(seeds) = arguments.laws {
        return laws::run(search, seeds, arguments.only.as_deref().unwrap_or_default());
    }
    match (arguments.seeds, arguments.replay) {
        (Some(seeds), _) => {
            let words: Vec<_> = arguments.with.iter().map(String::as_str).collect();
            run_seeds(search, seeds_with(seeds, &words), &arguments.fixtures, &defects)
        }
        (_, Some(file)) => replay(&file, search.injection),
        _ if arguments.defects => check::defects(search),
        _ => check::all(search, &arguments.fixtures, arguments.only.as_deref().unwrap_or_default()),
    }
}

fn run_seeds(
    search: Search,
    seeds: impl Iterator<Item = u64> + Send,
    fixtures: &Path,
    defects: &[&str],
) -> Result<()> {
    let began = Instant::now();
    let found = search.run(seeds);
    ensure!(found.totals.histories > 0, "no scenario of these seeds has the words of --with");
    found.totals.print(began.elapsed());
    println!("{} violations", found.violations.len());
    found.violations.iter().for_each(|(seed, violation)| println!("seed {seed}: {violation}"));
    let Some((seed, violation)) = found.violations.first_key_value() else {
        found.totals.print_liveness();
        return found.totals.check_exemptions();
    };
    let path = fixture::write(fixtures, &format!("seed-{seed}"), &search.shrink(*seed, violation.invariant))?;
    let inject = defects.iter().flat_map(|name| [" --inject ", name]).collect::<String>();
    bail!(
        "seed {seed} fails; to see its shrunk scenario run: scripts/simulate --replay {}{inject}",
        path.display()
    )
}

fn replay(file: &Path, injection: Injection) -> Result<()> {
    let scenario = fixture::read(file)?;
    let stamp: fn(&mut Writer<'_>) -> std::fmt::Result =
        |line| write!(line, "{:>7} ms host {:<2}", world::now_ms(), executor::host() + 1);
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::DEBUG)
        .with_timer(stamp)
        .with_target(false)
        .with_ansi(false)
        .log_internal_errors(false)
        .init();
    let is_of_a_law = !scenario.beacon_nodes.is_empty() || scenario.neighbour.is_some();
    let injection =
        if is_of_a_law { injection.checking_only(invariants::Invariant::NoSlashing) } else { injection };
    let history = history::run(&scenario, injection);
    if let Some(violation) = history.violation {
        bail!("{violation}; trace {:016x}", history.totals.trace);
    }
    for (premise, _) in history.totals.outside.iter().filter(|(_, outside)| outside.slashed > 0) {
        println!("a validator can be slashed: the scenario breaks the premise {premise:?}");
    }
    println!("no violation; trace {:016x}", history.totals.trace);
    Ok(())
}
