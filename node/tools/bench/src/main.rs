//! `scripts/bench`: runs one benchmark, and records its figures. Its last line and exit code give the verdict.

mod commands;

use anyhow::{Context, Result, bail};
use bench::figures::{FILE, Figures, processor};
use bench::main_network::{Corpus, MainNetwork};
use bench::verdict::{Verdict, conclude};
use std::fs;
use std::io::{Write, stderr, stdout};
use std::process::ExitCode;

fn main() -> ExitCode {
    let (name, mut out) = (std::env::args().nth(1), stdout().lock());
    let result = if name.as_deref() == Some("corpus") {
        // A process of its own, so that the memory it takes is not counted with the measurement's.
        match MainNetwork::new().and_then(|network| Corpus::open(&network)) {
            Ok(_) => return ExitCode::SUCCESS,
            Err(error) => Err(error),
        }
    } else {
        run_and_record(name.as_deref(), &mut out)
    };
    conclude(result, &mut out, &mut stderr()).into()
}

fn run_and_record(name: Option<&str>, out: &mut impl Write) -> Result<Verdict> {
    // Before the run, which may take an hour.
    let text = fs::read_to_string(FILE).with_context(|| format!("cannot read {FILE}: use scripts/bench"))?;
    let mut figures = Figures::parse(&text, &processor(&fs::read_to_string("/proc/cpuinfo")?))?;
    let verdict = run(name, out)?.against(&mut figures);
    // An error here would hide the verdict.
    if let Err(error) = fs::write(FILE, figures.to_string()) {
        writeln!(out, "the figures are not recorded in {FILE}: {error}")?;
    }
    Ok(verdict)
}

fn run(name: Option<&str>, out: &mut impl Write) -> Result<Verdict> {
    match name {
        Some("aged") => commands::aged::run(out),
        Some("api") => commands::committee::api::run(out),
        Some("bls") => commands::bls::run(out),
        Some("burst") => commands::committee::burst::run(out),
        Some("checkpoint") => commands::checkpoint::run(out),
        Some("commands") => commands::growth::run(out),
        Some("committee") => commands::committee::run(out),
        Some("flood") => commands::flood::run(out),
        Some("registry") => commands::registry::run(out),
        Some("validation") => commands::validation::run(out),
        Some("wide") => commands::wide::run(out),
        _ => bail!(
            "usage: scripts/bench bls | validation | flood | registry | checkpoint | committee | burst | api | aged | commands | wide"
        ),
    }
}
