//! `scripts/bench committee`: what each of four nodes does in a slot for the validators of their committee.
//!
//! The nodes are processes of this build, all on this machine and each connected to the others. The chains
//! are scripted and in this process, so that they cost the nodes what real ones do, and nothing is counted
//! but the nodes themselves: slots of 12 s, a million validators, blocks with everybody's votes, public round
//! timeouts. As on the main network, the committee's validators hardly ever propose or sit in the sync
//! committee: here never.

pub mod anchor;
pub mod api;
pub mod beacon_chain;
pub mod beacon_node;
mod blocks;
pub mod burst;
pub mod cluster;
pub mod cryptography;
pub mod node;
pub mod running;

use std::collections::HashMap;
use std::io::Write;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use bench::goals;
use bench::measure::Figure;
use bench::verdict::Verdict;
use types::{Slot, SsvFork};

use self::beacon_chain::{SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use self::beacon_node::World;
use self::cluster::Cluster;
use self::node::Node;
use self::running::Running;
use super::support::capstan;

/// Validators of the committee, one measurement after the other.
const SIZES: [usize; 3] = [100, 1_000, 3_000];
/// Slots that are measured; the first begins an epoch.
const SLOTS: u64 = 12;

struct Options {
    sizes: Vec<usize>,
    slots: u64,
    /// Instead of the `capstan` of this build.
    program: Option<PathBuf>,
}

impl Options {
    fn read(mut arguments: impl Iterator<Item = String>) -> Result<Self> {
        let mut options = Self { sizes: SIZES.to_vec(), slots: SLOTS, program: None };
        while let Some(name) = arguments.next() {
            let value = arguments.next().with_context(|| format!("{name} needs a value"))?;
            match name.as_str() {
                "--validators" => {
                    options.sizes = value.split(',').map(str::parse).collect::<Result<_, _>>()?;
                }
                "--slots" => options.slots = value.parse::<NonZeroU64>()?.get(),
                "--program" => options.program = Some(std::path::absolute(value)?),
                _ => bail!(
                    "usage: scripts/bench committee [--validators 100,1000,3000] [--slots 12] [--program CAPSTAN]"
                ),
            }
        }
        Ok(options)
    }
}

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let options = Options::read(std::env::args().skip(2))?;
    writeln!(
        out,
        "each of four nodes, mean of {} slots: median (least..greatest) of the nodes\n\n\
         {:>10} {:>12} {:>24} {:>13} {:>22} {:>22} {:>24} {:>12}",
        options.slots,
        "validators",
        "attestations",
        "processor ms",
        "cryptography",
        "memory MiB",
        "sent KiB",
        "head to submit ms",
        "missing"
    )?;
    let is_default = options.sizes == SIZES && options.slots == SLOTS && options.program.is_none();
    let runtime = tokio::runtime::Runtime::new()?;
    let mut sizes = Vec::new();
    for &size in &options.sizes {
        let cluster = Cluster::new(size)?;
        let measured = runtime.block_on(measure(cluster, &options))?;
        let votes = u32::try_from(size)? / u32::try_from(SLOTS_PER_EPOCH)?;
        let least = cryptography::of_a_slot(votes, 1, SsvFork::Alan)?.as_secs_f64() * 1e3;
        let show = |figure: Figure| format!("{figure:.0}");
        writeln!(
            out,
            "{size:>10} {votes:>12} {:>24} {least:>13.0} {:>22} {:>22} {:>24} {:>12}",
            show(measured.processor),
            show(measured.memory),
            show(measured.sent),
            show(measured.delay),
            measured.silent
        )?;
        sizes.push((size, measured));
    }
    Ok(verdict(&sizes).if_default(is_default))
}

/// Judges every measurement, given with its number of validators.
fn verdict(sizes: &[(usize, Measured)]) -> Verdict {
    let processor =
        |wanted| sizes.iter().find(|(size, _)| *size == wanted).map(|(_, one)| one.processor.median);
    let growth = processor(3_000).zip(processor(1_000)).map(|(large, small)| large / small);
    let missing: usize = sizes.iter().map(|(_, measured)| measured.silent).sum();
    Verdict::of(
        goals::VOTES_MISSING.judge_count(missing),
        growth.map(|growth| goals::PROCESSOR_GROWTH.judge(growth)),
    )
}

/// What the nodes did in a slot.
struct Measured {
    processor: Figure,
    memory: Figure,
    sent: Figure,
    delay: Figure,
    /// Attestations that a node did not submit, summed over the nodes.
    silent: usize,
}

async fn measure(cluster: Cluster, options: &Options) -> Result<Measured> {
    let program = options.program.clone().map_or_else(capstan, Ok)?;
    let running = Running::start_with(cluster, program, SECONDS_PER_SLOT).await?;
    watch(&running.world, &running.nodes, running.first, options.slots).await
}

async fn watch(world: &World, nodes: &[Node], first: Slot, slots: u64) -> Result<Measured> {
    let ports: Vec<u16> = nodes.iter().map(Node::port).collect();
    let read = || -> Result<Vec<(u64, u64)>> {
        nodes.iter().map(|node| Ok((node.processor_millis()?, node.sent(&ports)?))).collect()
    };
    let before = read()?;
    let mut memory = vec![0; nodes.len()];
    for slot in 1..=slots {
        world.until(Slot(first.0 + slot)).await?;
        for (sum, node) in memory.iter_mut().zip(nodes) {
            *sum += node.memory_kib()?;
        }
    }
    let after = read()?;
    // The last votes of the last slot are on their way for a while.
    tokio::time::sleep(Duration::from_millis(200)).await;

    let count = f64::from(u32::try_from(slots)?);
    let mean = |sum: u64| Ok::<_, std::num::TryFromIntError>(f64::from(u32::try_from(sum)?) / count);
    let differences = before.iter().zip(&after);
    let processor = differences.clone().map(|(before, after)| mean(after.0.saturating_sub(before.0)));
    let sent = differences.map(|(before, after)| {
        let bytes = after.1.checked_sub(before.1).context("a connection between the nodes was lost")?;
        Ok(mean(bytes)? / 1_024.0)
    });
    let window = first..Slot(first.0 + slots);
    let delays = world
        .records()
        .votes
        .iter()
        .filter(|((_, slot), _)| window.contains(slot))
        .filter_map(|(_, delays)| Some(delays.values().min()?.as_secs_f64() * 1e3))
        .collect();
    let submitted = |node, slot| world.records().votes.get(&(node, slot)).map_or(0, HashMap::len);
    let silent = (window.start.0..window.end.0).map(Slot).map(|slot| -> usize {
        let due = world.chain.seats(slot).count();
        (0..nodes.len()).map(|node| due.saturating_sub(submitted(node, slot))).sum()
    });
    Ok(Measured {
        processor: Figure::of(processor.collect::<Result<_, _>>()?),
        memory: Figure::of(memory.into_iter().map(|sum| Ok(mean(sum)? / 1_024.0)).collect::<Result<_>>()?),
        sent: Figure::of(sent.collect::<Result<_>>()?),
        delay: Figure::of(delays),
        silent: silent.sum(),
    })
}
