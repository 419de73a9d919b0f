//! Runs every reference vector and prints what came of it. The last line is the sum.
//!
//! Exit code 0: nothing failed, and nothing was absent. 1: a vector failed. 2: none failed, but some were absent.

use std::io::Write;
use std::process::ExitCode;

use conformance::run;
use test_support::vectors;

fn main() -> anyhow::Result<ExitCode> {
    let report = run(&vectors::root())?;
    writeln!(std::io::stdout(), "{report}")?;
    if !report.is_complete() {
        eprintln!("reference vectors missing: run scripts/vectors");
    }
    Ok(match (report.failed(), report.is_complete()) {
        (0, true) => ExitCode::SUCCESS,
        (0, false) => ExitCode::from(2),
        _ => ExitCode::FAILURE,
    })
}
