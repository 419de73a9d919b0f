//! `wide committees` and `wide large`: operator 1 in hundreds of committees, whose other members are real
//! nodes. Nobody else is heard.

use std::collections::BTreeSet;
use std::io::Write;

use anyhow::Result;
use bench::goal::Judged;
use bench::goals;

use super::options::{Client, Options};
use super::own;
use super::past::Past;
use super::slots::{Row, Watch};
use super::stage::{Cast, Stage};
use crate::commands::committee::beacon_chain::SLOTS_PER_EPOCH;
use crate::commands::committee::cluster::Cluster;
use crate::commands::committee::cryptography;

const COMMITTEES: usize = 300;
/// The fewest operators that make so many committees of four with operator 1.
const NODES: u8 = 15;
const SLOTS: u64 = 12;
/// Of the committees of `large`, in turn. As on the main network, most are small.
const SIZES: [usize; 10] = [4, 4, 7, 4, 10, 4, 4, 7, 4, 13];
/// Of the other nodes in `large`. They stand for other machines, and together have several times the work of
/// operator 1.
const NICENESS: u8 = 10;

fn cluster(committees: &[Vec<u64>], out: &mut impl Write) -> Result<Cluster> {
    let cluster = Cluster::of(committees)?;
    let count = committees.iter().collect::<BTreeSet<_>>().len();
    writeln!(
        out,
        "{} validators in {count} committees of {} nodes",
        committees.len(),
        cluster.operators.len()
    )?;
    Ok(cluster)
}

fn cast(cluster: &Cluster, niceness: u8, warm_up: u64) -> Cast<'_> {
    let nodes = cluster.operators.len();
    Cast { client: &Client::Capstan, cluster, past: Past::default(), nodes, niceness, warm_up }
}

/// Committees of four: what they cost beyond their cryptography.
pub fn run(options: &Options, out: &mut impl Write) -> Result<Vec<Judged>> {
    let committees = own::committees(options.validators.unwrap_or(1_000), COMMITTEES, &[4], NODES.into())?;
    let cluster = cluster(&committees, out)?;
    let cast = cast(&cluster, 0, 5);
    let slots = tokio::runtime::Runtime::new()?.block_on(async {
        let stage = Stage::start(cast, options, out).await?;
        stage.ready(out).await?;
        Watch::begin(&stage, out).await?.slots(options.slots.unwrap_or(SLOTS), out).await
    })?;
    // The nodes have ended, so nothing disturbs this.
    let mut least = 0.0;
    for row in &slots.0 {
        let (attesters, voting) = at_work(&committees, row)?;
        least +=
            cryptography::of_a_slot(attesters, voting, options.fork)?.as_secs_f64() * 1e3 / slots.count();
    }
    slots.summarise("\noperator 1", out)?;
    writeln!(out, "unavoidable cryptography: {least:.0} ms a slot")?;
    Ok(vec![
        goals::COMMITTEES_PROCESSOR.judge(slots.mean(|row| row.processor) / least),
        goals::COMMITTEES_VOTES_MISSING.judge_count(slots.missing()),
    ])
}

/// How many validators attest in a slot, and in how many committees.
fn at_work(committees: &[Vec<u64>], row: &Row) -> Result<(u32, u32)> {
    let (first, step) = (usize::try_from(row.slot.0 % SLOTS_PER_EPOCH)?, usize::try_from(SLOTS_PER_EPOCH)?);
    let of_attesters = committees.iter().skip(first).step_by(step);
    Ok((of_attesters.len().try_into()?, of_attesters.collect::<BTreeSet<_>>().len().try_into()?))
}

/// Three times the validators, in committees of all sizes: every vote is made.
pub fn run_large(options: &Options, out: &mut impl Write) -> Result<Vec<Judged>> {
    let committees = own::committees(options.validators.unwrap_or(3_000), COMMITTEES, &SIZES, NODES.into())?;
    let cluster = cluster(&committees, out)?;
    let cast = cast(&cluster, NICENESS, 14);
    let slots = tokio::runtime::Runtime::new()?.block_on(async {
        let stage = Stage::start(cast, options, out).await?;
        stage.ready(out).await?;
        Watch::begin(&stage, out).await?.slots(options.slots.unwrap_or(SLOTS), out).await
    })?;
    slots.summarise("\noperator 1", out)?;
    Ok(vec![goals::LARGE_VOTES_MISSING.judge_count(slots.missing())])
}

#[cfg(test)]
mod tests {
    use types::Slot;

    use super::*;

    #[test]
    fn a_committee_counts_once_however_many_of_its_validators_attest() {
        let committees: Vec<_> = (0..97).map(|number| vec![number % 64]).collect();
        let at = |slot| at_work(&committees, &Row { slot: Slot(slot), ..Row::default() }).unwrap();
        assert_eq!([at(64), at(65)], [(4, 2), (3, 2)]);
    }
}
