//! `scripts/bench commands`: every command and route whose work depends on a size, as users call them, at the
//! usual size and at ten times it.

mod choice;
mod inputs;
mod meter;
mod operator;
mod pool;
mod rewards;
mod stage;
mod table;

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use bench::goals;
use bench::verdict::Verdict;

use self::stage::{Size, Stage};
use self::table::Table;
use super::support::capstan;

const USAGE: &str = "usage: scripts/bench commands [--validators N] [--program CAPSTAN] [--only operators]";
/// The operator's own, at the large size.
const VALIDATORS: usize = 3_000;

struct Options {
    validators: usize,
    program: Option<PathBuf>,
    /// Only the rows of [`choice`].
    only_operators: bool,
}

impl Options {
    fn read(mut arguments: impl Iterator<Item = String>) -> Result<Self> {
        let mut options = Self { validators: VALIDATORS, program: None, only_operators: false };
        while let Some(name) = arguments.next() {
            let value = arguments.next().context(USAGE)?;
            match name.as_str() {
                "--validators" => options.validators = value.parse().context(USAGE)?,
                "--program" => options.program = Some(std::path::absolute(value)?),
                "--only" if value == "operators" => options.only_operators = true,
                _ => bail!(USAGE),
            }
        }
        let is_whole = options.validators > 0 && options.validators.is_multiple_of(300);
        ensure!(is_whole, "--validators must be a multiple of 300, so that every input has a tenth");
        Ok(options)
    }

    const fn is_default(&self) -> bool {
        self.validators == VALIDATORS && self.program.is_none() && !self.only_operators
    }
}

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    // The HTTP client asks for it, though nothing here is encrypted. It fails where there is one already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let options = Options::read(std::env::args().skip(2))?;
    let program = options.program.clone().map_or_else(capstan, Ok)?;
    ensure!(program.is_file(), "{} is no program", program.display());
    let mut table = Table::default();
    let mut scrypt = f64::NAN;
    for (column, validators) in [options.validators / 10, options.validators].into_iter().enumerate() {
        let size = choice::size(validators);
        writeln!(out, "{}, main network: {size}", table::SIZES[column])?;
        choice::run(&program, size, table.column(column))?;
        if options.only_operators {
            continue;
        }
        let size = Size::of(validators);
        writeln!(out, "{}: {size}", table::SIZES[column])?;
        let mut stage = Stage::new(&program, size, table.column(column))?;
        pool::run(&mut stage)?;
        if column == 0 {
            scrypt = pool::scrypt(&mut stage)?;
        }
        operator::run(&mut stage)?;
    }
    write!(out, "\n{table}")?;
    if options.only_operators {
        let growth = goals::COMMANDS_GROWTH.judge(table.worst_growth());
        return Ok(
            Verdict::of(goals::COMMANDS_FAILED.judge_count(table.failed()), [growth]).if_default(false)
        );
    }
    let [short, long] = operator::ONE_VALIDATOR.map(|name| table.large_mib(name));
    let others = [
        goals::COMMANDS_GROWTH.judge(table.worst_growth()),
        goals::COMMANDS_DUTIES_MEMORY.judge(long / short),
        goals::COMMANDS_SCRYPT.judge(scrypt),
    ];
    Ok(Verdict::of(goals::COMMANDS_FAILED.judge_count(table.failed()), others)
        .if_default(options.is_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Options> {
        Options::read(line.split_whitespace().map(str::to_owned))
    }

    #[test]
    fn only_this_build_at_its_default_size_is_recorded() {
        assert!(read("").unwrap().is_default());
        for line in ["--validators 300", "--program capstan", "--only operators"] {
            assert!(!read(line).unwrap().is_default(), "{line}");
        }
        for line in ["--validators 0", "--validators 310", "--program", "--slots 9"] {
            assert!(read(line).is_err(), "{line}");
        }
    }
}
