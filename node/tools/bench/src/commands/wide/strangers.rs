//! `wide strangers`: 500 committees of strangers arrive, by contract events, at an operator with 1,000
//! validators.
//!
//! A new validator waits for the end of the next epoch, so the run spans three epochs. Its slots are short
//! unless the command line says otherwise.

use std::io::Write;

use anyhow::{Context, Result, ensure};
use bench::goal::Judged;
use bench::goals;
use types::Slot;

use super::arrival::{Arrival, COMMITTEES, OLD, ONE_A_SLOT};
use super::options::{Client, Options};
use super::past::Past;
use super::slots::{Slots, Watch};
use super::stage::{Cast, FIRST_SLOT, FIRST_VOTES, Stage};
use crate::commands::committee::beacon_chain::{FIRST_INDEX, SLOTS_PER_EPOCH};
use crate::commands::committee::cluster::Cluster;

const SLOT_SECONDS: u64 = 4;
const WARM_UP: u64 = 9;
/// Slots before the arrival, and at most: all must be registered within the first epoch.
const BEFORE: u64 = 20;
const MOST_BEFORE: u64 = 22;
/// Slots in which the strangers have duties: each has one in an epoch, and it runs for another.
const AT_WORK: u64 = SLOTS_PER_EPOCH;
/// The first of those.
const THEIR_FIRST: Slot = Slot(FIRST_VOTES.0 + 2 * SLOTS_PER_EPOCH);
/// Slots at work after which the ledger forgets as much as it learns. Only a run with `--slots` has more.
const FILLING: usize = 256;

struct Measured {
    before: Slots,
    /// While they register, and wait for their first duties.
    arriving: Slots,
    at_work: Slots,
    /// Attestations of the honest newcomer that operator 1 did not submit.
    newcomer_missing: usize,
    /// Why operator 1 was not ready in the end.
    obstacles: usize,
}

pub fn run(options: &Options, out: &mut impl Write) -> Result<Vec<Judged>> {
    let (before, at_work) = (options.quiet.unwrap_or(BEFORE), options.slots.unwrap_or(AT_WORK));
    ensure!(before <= MOST_BEFORE, "--quiet cannot be more than {MOST_BEFORE} here");
    let (validators, arriving) = (options.validators.unwrap_or(1_000), THEIR_FIRST.0 - FIRST_SLOT.0 - before);
    let cluster = Cluster::of(&OLD.iter().cycle().take(validators).map(Vec::from).collect::<Vec<_>>())?;
    let Arrival { validators: coming, blocks, subnets } =
        Arrival::of(&cluster, options.fork, usize::try_from(arriving + at_work)?)?;
    let seconds = options.slot_seconds.unwrap_or(SLOT_SECONDS);
    writeln!(
        out,
        "{validators} validators; {COMMITTEES} committees of strangers on {subnets} subnets; slots of {seconds} s"
    )?;
    let past = Past { coming, ..Past::default() };
    let nodes = cluster.operators.len();
    let cast =
        Cast { client: &Client::Capstan, nodes, cluster: &cluster, past, niceness: 0, warm_up: WARM_UP };
    let measured = tokio::runtime::Runtime::new()?.block_on(async {
        let stage = Stage::start_at(seconds, cast, options, out).await?;
        stage.ready(out).await?;
        let mut watch = Watch::begin(&stage, out).await?;
        let before = watch.slots(before, out).await?;
        writeln!(out, "the strangers arrive")?;
        stage.execution.add_each(blocks);
        let arriving = watch.slots(arriving, out).await?;
        writeln!(out, "their duties begin")?;
        let at_work = watch.slots(at_work, out).await?;
        let obstacles = describe(&stage, out).await?;
        let newcomer_missing = newcomer_missing(&stage, &at_work)?;
        anyhow::Ok(Measured { before, arriving, at_work, newcomer_missing, obstacles })
    })?;
    measured.before.summarise("before", out)?;
    measured.arriving.summarise("arriving", out)?;
    measured.at_work.summarise("at work", out)?;
    Ok(measured.judge())
}

/// Prints what operator 1 says of the strangers; returns how many obstacles it names. Fails unless they have
/// really come.
async fn describe(stage: &Stage, out: &mut impl Write) -> Result<usize> {
    let status = stage.status().await?.context("operator 1 does not tell its status")?;
    let obstacles = status["not_ready_because"].as_array().context("a status without its obstacles")?;
    let (states, duties) = (&status["validators"]["by_state"], &status["duties"]);
    writeln!(out, "\nvalidators {states}\nduties {duties}\ndropped {}", status["dropped"])?;
    writeln!(out, "not ready because {}\nnotes {}", status["not_ready_because"], status["notes"])?;
    let clusters = stage.node.get("/v1/clusters").await?;
    for owner in clusters["owners"].as_array().into_iter().flatten().take(4) {
        writeln!(out, "{owner}")?;
    }
    // Half of those that loop are away at any time.
    let count = clusters["clusters"].as_array().map_or(0, Vec::len);
    ensure!(count >= COMMITTEES * 19 / 20, "operator 1 knows only {count} clusters");
    ensure!(states["share_unusable"].as_u64() > Some(0), "every share decrypts");
    ensure!(!status["causes"].to_string().contains("out_of_date"), "strangers have made it seem out of date");
    ensure!(states["removed"].as_u64() > Some(0), "nobody was removed");
    Ok(obstacles.len())
}

fn newcomer_missing(stage: &Stage, slots: &Slots) -> Result<usize> {
    let (numbers, records) =
        (stage.watched..stage.watched + u64::try_from(ONE_A_SLOT)?, stage.world.records());
    let missing = |slot: Slot| {
        let votes = records.votes.get(&(0, slot));
        let due = stage.world.chain.seats(slot).filter(|(number, _)| numbers.contains(number));
        due.filter(|(number, _)| votes.is_none_or(|votes| !votes.contains_key(&(FIRST_INDEX + number))))
            .count()
    };
    Ok(slots.0.iter().map(|row| missing(row.slot)).sum())
}

impl Measured {
    fn judge(&self) -> Vec<Judged> {
        let Self { before, arriving, at_work, .. } = self;
        let judged = [
            goals::STRANGERS_VOTES_MISSING
                .judge_count(before.missing() + arriving.missing() + at_work.missing()),
            goals::STRANGERS_NEWCOMER.judge_count(self.newcomer_missing),
            goals::STRANGERS_OBSTACLES.judge_count(self.obstacles),
        ];
        let growth = at_work.growth_after(FILLING).map(|growth| goals::STRANGERS_GROWTH.judge(growth));
        judged.into_iter().chain(growth).collect()
    }
}

#[cfg(test)]
mod tests {
    use bench::measure::number;

    use super::super::slots::Row;
    use super::*;

    #[test]
    fn memory_may_grow_until_the_ledger_is_full() {
        assert_eq!(u64::try_from(FILLING), Ok(operator::Ledger::SLOTS));
        let fails = |slots: usize, grows_until: usize| {
            let row = |slot: usize| Row { memory: 2.0 * number(slot.min(grows_until)), ..Row::default() };
            let (before, arriving) = Default::default();
            let at_work = Slots((1..=slots).map(row).collect());
            let measured = Measured { before, arriving, at_work, newcomer_missing: 0, obstacles: 0 };
            measured.judge().iter().any(Judged::fails)
        };
        assert_eq!([fails(32, 32), fails(320, 256), fails(320, 320)], [false, false, true]);
    }
}
