//! `scripts/bench wide`: operator 1 as on the main network, with a large registry, many subnets and peers,
//! and many committees.
//!
//! It is a process of this build, or of Anchor. The other members of its committees are of this build. The
//! chains and all strangers are scripted and in this process. Only operator 1 is measured, by what the system
//! knows of its process and by what reaches the beacon node and the peers.

mod arrival;
mod committees;
mod crowd;
mod first_start;
mod options;
mod own;
mod past;
mod public;
mod relay;
mod sample;
mod scale;
mod slots;
mod stage;
mod strangers;

use std::io::Write;

use anyhow::{Context, Result, ensure};
use bench::goal::Judged;
use bench::verdict::Verdict;
use bench::yardstick::SignatureTimer;

use self::options::{Options, Part};

/// The slowest core for `large` and `scale`, by the time of a signature. A Zen 3 takes 0.41 ms and does all
/// their work; a Skylake Xeon takes 0.57 or more, and has lost some.
const SLOWEST_SIGNATURE_MS: f64 = 0.55;

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let options = Options::read(std::env::args().skip(2))?;
    if options.needs_fast_cores() {
        ensure_fast_cores()?;
    }
    let mut all: Vec<Judged> = Vec::new();
    for part in &options.parts {
        writeln!(out, "\n== {}, under {:?} ==", part.name(), options.fork)?;
        let result = match part {
            Part::Relay => relay::run(&options, out),
            Part::FirstStart => first_start::run(&options, out),
            Part::Public => public::run(&options, out),
            Part::Committees => committees::run(&options, out),
            Part::Large => committees::run_large(&options, out),
            Part::Strangers => strangers::run(&options, out),
            Part::Scale => scale::run(&options, out),
        }
        .context(part.name());
        // "Not measured" must not hide that an earlier part has failed.
        if let Err(error) = &result
            && all.iter().any(Judged::fails)
        {
            writeln!(out, "not measured: {error:#}")?;
            break;
        }
        let judged = result?;
        writeln!(out)?;
        judged.iter().try_for_each(|judged| writeln!(out, "{judged}"))?;
        all.extend(judged);
    }
    let (first, others) = all.split_first().context("nothing was judged")?;
    Ok(Verdict::of(*first, others.iter().copied()).if_default(options.is_default()))
}

/// Asked before any part runs, so that no miss can be put down to the machine afterwards.
fn ensure_fast_cores() -> Result<()> {
    let mut signature = SignatureTimer::new()?;
    signature.sample(2_000);
    let took = signature.time_ms();
    ensure!(
        took <= SLOWEST_SIGNATURE_MS,
        "a signature takes {took:.3} ms here, and `large` and `scale` need at most {SLOWEST_SIGNATURE_MS}: name the other parts"
    );
    Ok(())
}
