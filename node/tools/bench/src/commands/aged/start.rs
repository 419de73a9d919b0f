//! Restarts two real nodes of one committee in turns: one as young as the committee, one with a full journal
//! and a full signing history.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use alloy_primitives::keccak256;
use anyhow::{Context, Result, bail, ensure};
use bench::goal::Judged;
use bench::goals;
use bench::measure::Figure;
use events::Retention;
use journal::DutyLog;
use store::{HistoryDb, HistoryTable, StoreError};
use test_support::Process;
use tokio::time::sleep;
use types::NetworkRules;

use super::diary::{Diary, SLOTS_PER_EPOCH};
use super::{bytes, mib};
use crate::commands::committee::cluster::Cluster;
use crate::commands::committee::node::Node;
use crate::commands::committee::running::Running;
use crate::commands::support::capstan;

const VALIDATORS: u16 = 1_000;
/// Validators whose duties fill the journal: a few more, since the chain is only four days and a half old.
const RECORDED: u64 = 1_152;
/// The epochs before the nodes' first one.
const EPOCHS: u64 = 1_000;
/// As many as a history keeps.
const KEPT_EPOCHS: u64 = 256;
/// The defaults of a node.
const RETENTION: Retention = Retention { age: Duration::from_secs(21 * 24 * 3600), bytes: 256 * 1024 * 1024 };
/// Starts of each kind.
const ROUNDS: usize = 3;
/// After the votes of a slot, so that little but the start is counted.
const INTO_SLOT: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_secs(120);

/// One start, until the node is ready.
struct Start {
    processor_millis: f64,
    memory_mib: f64,
    /// Until `/livez` has answered and the log has a line.
    answer_millis: f64,
    ready_millis: f64,
}

pub async fn run(folder: &Path, out: &mut impl Write) -> Result<Vec<Judged>> {
    let aged = folder.to_owned();
    let ageing = tokio::task::spawn_blocking(move || fill_journal(&aged));
    let mut running = Running::start(Cluster::new(VALIDATORS.into())?).await?;
    let events = ageing.await??;
    let home = |place: usize| running.folder.path().join(format!("operator-{}", place + 1));
    // The first node is the others' bootnode.
    let [_, young, aged, _] = &mut running.nodes[..] else { bail!("not four nodes") };
    let mut nodes = [Restarted { node: young, folder: home(1) }, Restarted { node: aged, folder: home(2) }];

    let data = home(2).join("data");
    nodes[1].node.stop("-TERM")?;
    fs::remove_dir_all(data.join("journal"))?;
    std::os::unix::fs::symlink(folder.join("journal"), data.join("journal"))?;
    fill_history(&data)?;
    // In this start the journal learns of the contract, which an aged one knows.
    nodes[1].start().await?;
    writeln!(
        out,
        "starts of a node with {VALIDATORS} validators: median (least..greatest) of {ROUNDS}\naged: {:.0} MiB of journal, with {events} events; \
         {:.0} MiB of history, {KEPT_EPOCHS} epochs\n\n{:<20}{:>24}{:>20}{:>24}{:>24}",
        mib(bytes(&data.join("journal"))),
        mib(bytes(&data.join("history.redb"))),
        "",
        "processor ms",
        "memory MiB",
        "port and log line ms",
        "ready ms"
    )?;
    let mut ratios = Vec::new();
    for (signal, after) in [("-TERM", "a stop"), ("-KILL", "kill -9")] {
        let mut starts = [Vec::new(), Vec::new()];
        for _ in 0..ROUNDS {
            for (restarted, starts) in nodes.iter_mut().zip(&mut starts) {
                let (slot, into) = running.world.now()?;
                if into > INTO_SLOT {
                    running.world.until(slot.next()).await?;
                }
                sleep(INTO_SLOT.saturating_sub(running.world.now()?.1)).await;
                restarted.node.stop(signal)?;
                starts.push(restarted.start().await?);
            }
        }
        let of = |part: fn(&Start) -> f64| {
            starts.each_ref().map(|starts| Figure::of(starts.iter().map(part).collect()))
        };
        let (processor, memory) = (of(|start| start.processor_millis), of(|start| start.memory_mib));
        let columns = [
            (processor, 24),
            (memory, 20),
            (of(|start| start.answer_millis), 24),
            (of(|start| start.ready_millis), 24),
        ];
        for (row, age) in ["young", "aged"].into_iter().enumerate() {
            let cells = columns.map(|(figures, width)| format!("{:>width$}", format!("{:.0}", figures[row])));
            writeln!(out, "{:<20}{}", format!("{age}, after {after}"), cells.concat())?;
        }
        ratios.push(processor[1].median / processor[0].median);
    }
    let goals = [goals::AGED_START, goals::AGED_START_KILLED];
    Ok(goals.into_iter().zip(ratios).map(|(goal, ratio)| goal.judge(ratio)).collect())
}

/// Returns the number of its events. Each record is written once, as it has ended.
fn fill_journal(folder: &Path) -> Result<u64> {
    let rules = NetworkRules::from_toml(include_str!("../../../../../rules/types/samples/local.toml"))?;
    let diary = Diary::open(folder, &rules, RECORDED, RETENTION)?;
    for epoch in 0..EPOCHS {
        diary.end(epoch * SLOTS_PER_EPOCH..(epoch + 1) * SLOTS_PER_EPOCH)?;
    }
    let size = bytes(&folder.join("journal/duties"));
    ensure!(size >= DutyLog::KEEP_BYTES, "the journal is not full: {:.0} MiB", mib(size));
    Ok(diary.events().written)
}

/// Gives each share the votes of the epochs before its first one (layout: `migrations/history`). The vault
/// records none below a share's marks.
fn fill_history(data: &Path) -> Result<()> {
    let history = HistoryDb::open_existing(data)?;
    let shares = history.rows(HistoryTable::Marks, &[])?;
    ensure!(shares.len() == usize::from(VALIDATORS), "{} shares are armed", shares.len());
    for epoch in EPOCHS - KEPT_EPOCHS..EPOCHS {
        let (target, source) = (epoch.to_be_bytes(), (epoch - 1).to_le_bytes());
        let root = keccak256(target);
        history.transact::<_, StoreError>(|transaction| {
            let key = |share: &[u8]| [share, &target, root.as_slice()].concat();
            shares
                .iter()
                .try_for_each(|(share, _)| transaction.put(HistoryTable::Attestations, &key(share), &source))
        })?;
    }
    Ok(())
}

struct Restarted<'a> {
    node: &'a mut Node,
    folder: PathBuf,
}

impl Restarted<'_> {
    async fn start(&mut self) -> Result<Start> {
        let (path, mut command) = (self.folder.join("log"), Command::new(capstan()?));
        let log = File::create(&path)?;
        command.args(["run", "--config", "capstan.toml"]).current_dir(&self.folder).stdin(Stdio::null());
        let began = Instant::now();
        self.node.process = Process(command.stdout(log.try_clone()?).stderr(log).spawn()?);
        let millis = || began.elapsed().as_secs_f64() * 1e3;
        let waited = async {
            while !(self.says("/livez", "alive").await && bytes(&path) > 0) {
                sleep(Duration::from_millis(5)).await;
            }
            let answer_millis = millis();
            // Seldom, since each answer costs the node time.
            while !self.says("/readyz", "ready").await {
                sleep(Duration::from_millis(100)).await;
            }
            answer_millis
        };
        let said = || format!("a node did not get ready:\n{}", fs::read_to_string(&path).unwrap_or_default());
        let answer_millis = tokio::time::timeout(PATIENCE, waited).await.with_context(said)?;
        Ok(Start {
            ready_millis: millis(),
            processor_millis: u32::try_from(self.node.processor_millis()?)?.into(),
            memory_mib: mib(self.node.memory_kib()? * 1024),
            answer_millis,
        })
    }

    async fn says(&self, path: &str, field: &str) -> bool {
        self.node.get(path).await.is_ok_and(|answer| answer[field] == true)
    }
}
