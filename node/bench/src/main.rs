//! `scripts/bench`: speeds as ratios. Each measurement prints its ratio as its last line.

mod commands;

use anyhow::{Result, bail};
use bench::main_network::{Corpus, MainNetwork};
use std::io::stdout;

fn main() -> Result<()> {
    let mut out = stdout().lock();
    match std::env::args().nth(1).as_deref() {
        Some("api") => commands::committee::api::run(&mut out),
        Some("bls") => commands::bls::run(&mut out),
        Some("burst") => commands::committee::burst::run(&mut out),
        Some("committee") => commands::committee::run(&mut out),
        // A process of its own, so that the memory it takes is not counted with the measurement's.
        Some("corpus") => Corpus::open(&MainNetwork::new()?).map(drop),
        Some("dkg") => commands::dkg::run(&mut out),
        Some("first-start") => commands::registry::first_start::run(&mut out),
        Some("flood") => commands::flood::run(&mut out),
        Some("registry") => commands::registry::run(&mut out),
        Some("signer") => commands::signer::run(&mut out),
        Some("transport") => commands::transport::run(&mut out),
        Some("validation") => commands::validation::run(&mut out),
        _ => bail!(
            "usage: scripts/bench bls | validation | flood | transport | registry | first-start | committee | burst | api | dkg | signer"
        ),
    }
}
