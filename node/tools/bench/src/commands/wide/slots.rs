//! Measures operator 1 slot by slot.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use anyhow::{Result, ensure};
use bench::measure::{number, percentile};
use types::Slot;

use super::sample::{Sample, Times};
use super::stage::{FIRST_SLOT, Stage};
use crate::commands::committee::beacon_chain::{FIRST_INDEX, SLOTS_PER_EPOCH};

/// A slot is measured from so long before it begins, as its first moments are its busiest.
const EARLY: Duration = Duration::from_millis(250);
pub const MIB: f64 = 1_048_576.0;
/// The fewest slots with full caches by which memory is called flat.
pub const FULL: usize = 6;

/// What operator 1 did in one slot.
#[derive(Clone, Default)]
pub struct Row {
    pub slot: Slot,
    /// Milliseconds.
    pub processor: f64,
    /// MiB at its end.
    pub memory: f64,
    /// MiB at most.
    pub peak: f64,
    /// Bytes to peers; not a number if a connection has taken its count with it.
    pub sent: f64,
    /// Milliseconds from the head to each vote that came in the slot.
    pub delays: Vec<f64>,
    /// Votes that did not.
    pub missing: usize,
    pub threads: Vec<(String, Times)>,
}

impl Row {
    pub const fn begins_an_epoch(&self) -> bool {
        self.slot.0.is_multiple_of(SLOTS_PER_EPOCH)
    }
}

/// Goes through the slots, from the first that is measured.
pub struct Watch<'a> {
    stage: &'a Stage,
    next: Slot,
    last: Sample,
}

impl<'a> Watch<'a> {
    /// Returns when that slot is about to begin.
    pub async fn begin(stage: &'a Stage, out: &mut impl Write) -> Result<Self> {
        ensure!(
            stage.world.now()?.0 < FIRST_SLOT,
            "the first slot has begun already: the machine is too busy"
        );
        let last = sample_before(stage, FIRST_SLOT).await?;
        writeln!(
            out,
            "\n{:>6} {:>12} {:>10} {:>8} {:>9} {:>12} {:>17} {:>15} {:>10} {:>8} {:>6}",
            "slot",
            "processor ms",
            "memory MiB",
            "peak MiB",
            "sent KiB",
            "attestations",
            "head to submit ms",
            "beacon requests",
            "beacon KiB",
            "steal ms",
            "load"
        )?;
        Ok(Self { stage, next: FIRST_SLOT, last })
    }

    /// Measures and prints so many slots.
    pub async fn slots(&mut self, count: u64, out: &mut impl Write) -> Result<Slots> {
        let mut rows = Vec::new();
        for _ in 0..count {
            rows.push(self.slot(out).await?);
        }
        Ok(Slots(rows))
    }

    async fn slot(&mut self, out: &mut impl Write) -> Result<Row> {
        let (slot, world) = (self.next, &self.stage.world);
        self.next = Slot(slot.0 + 1);
        let before = std::mem::replace(&mut self.last, sample_before(self.stage, self.next).await?);
        let watched = self.stage.watched;
        let (now, due) =
            (&self.last, world.chain.seats(slot).filter(|(number, _)| *number < watched).count());
        let mut votes = world.records().votes.get(&(0, slot)).cloned().unwrap_or_default();
        votes.retain(|index, _| *index < FIRST_INDEX + watched);
        let row = Row {
            slot,
            processor: number(now.processor_millis - before.processor_millis),
            memory: number(now.memory_kib) / 1_024.0,
            peak: number(now.peak_kib) / 1_024.0,
            sent: now.sent.checked_sub(before.sent).map_or(f64::NAN, number),
            delays: votes.values().map(|delay| delay.as_secs_f64() * 1e3).collect(),
            missing: due.saturating_sub(votes.len()),
            threads: now.threads_since(&before),
        };
        writeln!(
            out,
            "{:>6} {:>12.0} {:>10.0} {:>8.0} {:>9.0} {:>12} {:>17} {:>15} {:>10} {:>8} {:>6}{}",
            slot.0 - FIRST_SLOT.0 + 1,
            row.processor,
            row.memory,
            row.peak,
            row.sent / 1_024.0,
            format!("{}/{due}", votes.len()),
            format!("{:.0}..{:.0}", percentile(&row.delays, 0), percentile(&row.delays, 100)),
            now.beacon.requests - before.beacon.requests,
            (now.beacon.bytes - before.beacon.bytes) / 1_024,
            (now.steal_ticks - before.steal_ticks) * 10,
            now.load,
            if row.begins_an_epoch() { "  new epoch" } else { "" }
        )?;
        Ok(row)
    }
}

async fn sample_before(stage: &Stage, slot: Slot) -> Result<Sample> {
    tokio::time::sleep_until((stage.start_of(slot)? - EARLY).into()).await;
    stage.ensure_others_run()?;
    Sample::of(stage)
}

/// Slots of one kind, in their order.
#[derive(Clone, Default)]
pub struct Slots(pub Vec<Row>);

impl Slots {
    pub fn count(&self) -> f64 {
        number(self.0.len())
    }

    pub fn mean(&self, of: impl Fn(&Row) -> f64) -> f64 {
        self.0.iter().map(of).sum::<f64>() / self.count()
    }

    pub fn percentile(&self, percent: usize, of: impl Fn(&Row) -> f64) -> f64 {
        percentile(&self.0.iter().map(of).collect::<Vec<_>>(), percent)
    }

    /// From the head to a vote, over all votes.
    pub fn delay(&self, percent: usize) -> f64 {
        percentile(&self.0.iter().flat_map(|row| row.delays.iter().copied()).collect::<Vec<_>>(), percent)
    }

    pub fn missing(&self) -> usize {
        self.0.iter().map(|row| row.missing).sum()
    }

    /// MiB a slot, from the end of the first `filling` slots to the last, if at least [`FULL`] follow those.
    pub fn growth_after(&self, filling: usize) -> Option<f64> {
        let (filled, later) = self.0.get(filling - 1..)?.split_first()?;
        let last = later.last().filter(|_| later.len() >= FULL)?;
        Some((last.memory - filled.memory) / number(later.len()))
    }

    /// Two lines: the figures, and the threads.
    pub fn summarise(&self, name: &str, out: &mut impl Write) -> Result<()> {
        writeln!(
            out,
            "{name}: {:.0} ms of processor time and {:.0} KiB sent a slot; head to attestations {:.0} ms, p99 {:.0} ms; at most {:.0} MiB",
            self.mean(|row| row.processor),
            self.mean(|row| row.sent) / 1_024.0,
            self.delay(50),
            self.delay(99),
            self.percentile(100, |row| row.peak)
        )?;
        let mut by_name: BTreeMap<&str, Times> = BTreeMap::new();
        for (name, times) in self.0.iter().flat_map(|row| &row.threads) {
            let sum = by_name.entry(name).or_default();
            *sum = Times { ran: sum.ran + times.ran, waited: sum.waited + times.waited };
        }
        let mut threads: Vec<_> = by_name.into_iter().collect();
        threads.sort_by_key(|(_, times)| std::cmp::Reverse(times.ran));
        let millis = |nanos: u64| number(nanos) / 1e6 / self.count();
        let busy = threads.iter().filter(|(_, times)| millis(times.ran) >= 0.5);
        let texts: Vec<_> = busy
            .map(|(name, times)| format!("{name} {:.0} ({:.0})", millis(times.ran), millis(times.waited)))
            .collect();
        Ok(writeln!(out, "  threads, ms a slot (and waiting for a core): {}", texts.join(", "))?)
    }
}
