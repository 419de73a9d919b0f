//! The commands and routes of an operator, whose node has a year of rewards and a bad night behind it.

use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bench::measure::number;
use events::Retention;
use serde_json::Value;
use types::{NetworkRules, SsvFork};

use super::meter::{self, Cost, Done};
use super::stage::{EPOCH, Stage};
use super::{inputs, rewards};
use crate::commands::aged::diary::Diary;
use crate::commands::committee::api;
use crate::commands::committee::beacon_chain::{FIRST_INDEX, SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use crate::commands::committee::cluster::OWNER;
use crate::commands::committee::node::{API_TIMEOUT, Node, network_text};

/// The rows whose memory is compared.
pub const ONE_VALIDATOR: [&str; 2] = ["duties --validator, 240 slots", "duties --validator, 2,400 slots"];
/// Slots in the journal: eight hours.
const NIGHT: u64 = 2_400;
const FIRST: u64 = LAST + 1 - NIGHT;
const LAST: u64 = EPOCH * SLOTS_PER_EPOCH - 1;
/// Each missed vote is an event, so these fill the event log too.
const MISSED_ONE_IN: u64 = 4;
const CONFIG: &str = "--config node/capstan.toml";
/// A node is at rest when it takes less than a fifth of a core for this long.
const REST: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(300);

pub fn run(stage: &mut Stage<'_>) -> Result<()> {
    slashing_protection(stage)?;
    let mut node = Node::start(&stage.site, "node", &stage.cluster.operators[0], &stage.beacon, &[])?;
    if !has_started(stage, &node, "run, first start") {
        return Ok(());
    }
    node.stop("-TERM")?;
    let data = stage.site.folder.join("node/data");
    write_journal(&data, stage.size.validators.try_into()?)?;
    rewards::write(&data, stage.genesis, stage.size)?;
    node.process = stage.site.launch("node")?;
    if !has_started(stage, &node, "run, restart") {
        return Ok(());
    }
    stage.node = Some(node.pid());
    stage.column.add("the node at rest, a slot", meter::with_node(node.pid(), rest));
    routes(stage, &node);
    questions(stage)?;
    files(stage);
    backup(stage);
    node.stop("-TERM")?;
    stage.node = None;
    serving(stage, &mut node)?;
    stopped(stage)
}

/// It comes after `checkpoint write`: a node that serves would collect the proofs beside the other rows.
fn serving(stage: &mut Stage<'_>, node: &mut Node) -> Result<()> {
    let config = stage.site.folder.join("node/capstan.toml");
    fs::write(&config, fs::read_to_string(&config)? + "[checkpoint]\nserve = true\n")?;
    node.process = stage.site.launch("node")?;
    if has_started(stage, node, "run, restart that serves checkpoints") {
        for path in ["/v1/checkpoints", "/v1/checkpoint"] {
            route(stage, node, path, path);
        }
    }
    node.stop("-TERM")
}

fn slashing_protection(stage: &mut Stage<'_>) -> Result<()> {
    inputs::interchange(&stage.site.folder.join("interchange.json"), &stage.cluster.validators)?;
    stage.command(
        "history import",
        "history import --data-dir imported --new interchange.json",
        "watermarks",
    );
    stage.command("history show", "history show --data-dir imported", "0x");
    stage.command(
        "history export",
        "history export --data-dir imported --out exported.json",
        "exported.json",
    );
    Ok(())
}

/// Shows how much of the other rows may be the node's own work.
fn rest() -> Result<Cost> {
    sleep(Duration::from_secs(SECONDS_PER_SLOT));
    Ok(Cost::default())
}

/// Adds the row of a start.
fn has_started(stage: &mut Stage<'_>, node: &Node, name: &str) -> bool {
    let log = stage.site.folder.join("node/log");
    let cost = start(stage, node)
        .with_context(|| meter::end_of(&fs::read_to_string(log).unwrap_or_default()).to_owned());
    let is_up = cost.is_ok();
    stage.column.add(name, cost);
    is_up
}

/// It lasts until the node knows every validator, has proven its registry and is at rest.
fn start(stage: &Stage<'_>, node: &Node) -> Result<Cost> {
    let get = |path| stage.runtime.block_on(node.get(path)).unwrap_or(Value::Null);
    let known = stage.size.validators + stage.size.strangers;
    let has_read = |status: &Value| {
        status["validators"]["known"] == known && status["registry"]["completeness"]["is_proven"] == true
    };
    let began = Instant::now();
    loop {
        ensure!(!node.has_ended(), "the node has ended");
        ensure!(
            began.elapsed() < PATIENCE,
            "the node does not come to rest: {}",
            get("/v1/status")["not_ready_because"]
        );
        let before = meter::seconds_of(node.pid())?;
        sleep(REST);
        let cost = meter::so_far(node.pid())?;
        if cost.seconds - before < REST.as_secs_f64() / 5.0 && has_read(&get("/v1/status")) {
            return Ok(cost);
        }
    }
}

fn write_journal(data: &Path, validators: u64) -> Result<()> {
    let rules = NetworkRules::from_toml(&network_text(SsvFork::Alan))?;
    let retention = Retention { age: Duration::MAX, bytes: u64::MAX };
    let diary = Diary::open(data, &rules, validators, retention)?.missing_one_in(MISSED_ONE_IN);
    let epochs = FIRST / SLOTS_PER_EPOCH..EPOCH;
    epochs
        .map(|epoch| epoch * SLOTS_PER_EPOCH)
        .try_for_each(|first| diary.end(first..first + SLOTS_PER_EPOCH))
}

fn routes(stage: &mut Stage<'_>, node: &Node) {
    let named = |path: String| {
        let name = path.split_once("?from").map_or(path.clone(), |(route, _)| format!("{route}, 64 slots"));
        (name, path)
    };
    let epochs = format!("from_epoch={}&to_epoch={}", rewards::NEWEST + 1 - rewards::SINGLE, rewards::NEWEST);
    let key = stage.cluster.validators[0];
    let more = [
        ("/v1/validators, one key", format!("/v1/validators?pubkeys={key}")),
        ("/v1/validators, one owner", format!("/v1/validators?owners={OWNER}")),
        ("/v1/stakes, one key", format!("/v1/stakes?pubkeys={key}")),
        (
            "/v1/duties, one validator",
            format!("/v1/duties?from_slot={}&to_slot={LAST}&validator=5", LAST - 63),
        ),
        (
            "/v1/exporter/decideds, one validator's night",
            format!("/v1/exporter/decideds?from={FIRST}&to={LAST}&roles=ATTESTER&indices=5"),
        ),
        ("/v1/events, no match", "/v1/events?type=proposal".to_owned()),
        ("/v1/rewards, 256 epochs", format!("/v1/rewards?{epochs}")),
        (
            "/v1/rewards, each validator",
            format!("/v1/rewards?to_epoch={}&each_validator=true", rewards::NEWEST),
        ),
    ];
    let more = more.map(|(name, path)| (name.to_owned(), path));
    for (name, path) in api::paths(LAST, 64).into_iter().map(named).chain(more) {
        route(stage, node, &name, &path);
    }
}

fn route(stage: &mut Stage<'_>, node: &Node, name: &str, path: &str) {
    let cost = meter::with_node(node.pid(), || stage.runtime.block_on(answer(node, path)));
    stage.column.add(name, cost);
}

async fn answer(node: &Node, path: &str) -> Result<Cost> {
    let response = reqwest::Client::new().get(node.api.join(path)?).timeout(API_TIMEOUT).send().await?;
    let status = response.status();
    let body = response.bytes().await?;
    // Without peers the node is not ready, and says so.
    let is_probe = ["/readyz", "/v1/node/health"].contains(&path);
    ensure!(status.is_success() || is_probe, "{status}: {}", meter::end_of(&String::from_utf8_lossy(&body)));
    Ok(Cost { output_kib: Some(number(body.len()) / 1_024.0), ..Cost::default() })
}

fn last_slots(count: u64) -> String {
    format!("--from-slot {} --to-slot {LAST}", LAST + 1 - count)
}

fn questions(stage: &mut Stage<'_>) -> Result<()> {
    let night = last_slots(NIGHT);
    let year = format!("--from-day {}", rewards::day_of(stage.genesis, rewards::OLDEST)?);
    let rows = [
        ("status", "status".to_owned(), "operator"),
        ("validators", "validators".to_owned(), "0x"),
        ("duty", format!("duty {}", LAST + 1 - SLOTS_PER_EPOCH), "submitted"),
        ("duties, 64 slots", format!("duties {}", last_slots(64)), "submitted"),
        ("duties --failed, 2,400 slots", format!("duties --failed {night}"), "failed"),
        (ONE_VALIDATOR[0], format!("duties --validator 5 {}", last_slots(NIGHT / 10)), "submitted"),
        (ONE_VALIDATOR[1], format!("duties --validator 5 {night}"), "submitted"),
        ("rewards", "rewards".to_owned(), "earned"),
        ("rewards --by month", "rewards --by month".to_owned(), "earned"),
        (
            "rewards --by month, one validator",
            format!("rewards --by month --validator {FIRST_INDEX}"),
            "earned",
        ),
        ("rewards --by validator, a year", format!("rewards --by validator --csv {year}"), "2000000"),
        ("rewards --by block, a year", format!("rewards --by block --csv {year}"), "0.045"),
        ("events", "events".to_owned(), "missed"),
        ("events --type, no match", "events --type proposal".to_owned(), ""),
        ("registry digest", "registry digest".to_owned(), "0x"),
    ];
    for (name, line, expected) in rows {
        stage.command(name, &format!("{line} {CONFIG}"), expected);
    }
    stage.row("doctor", &format!("doctor {CONFIG}"), Done::Judges("operator"));
    Ok(())
}

fn files(stage: &mut Stage<'_>) {
    stage.command("report", &format!("report {CONFIG} --to-slot {LAST} --out report.tar"), "validators.json");
    stage.command("registry snapshot", &format!("registry snapshot {CONFIG} --out snapshot"), "0x");
    stage.command("checkpoint write", &format!("checkpoint write {CONFIG} --out checkpoint"), "0x");
    stage.command("checkpoint show", "checkpoint show checkpoint", "0x");
}

/// The yardstick is of what was restored, since the file's size depends on its compression.
fn backup(stage: &mut Stage<'_>) {
    let saved = stage.cost(&format!("backup {CONFIG} --out backup.tar"), Done::Prints("backup.tar"));
    let line = format!("restore backup.tar {CONFIG} --data-dir restored");
    let restored = meter::command(&stage.site.program, &line, &stage.site.folder, Done::Prints("journal"));
    let line = "restored -type f -exec openssl dgst -sha256 {} +";
    let hashing = meter::command("find", line, &stage.site.folder, Done::Prints("journal"));
    for (name, cost) in [("backup", saved), ("restore", restored)] {
        let against =
            |cost: Cost| hashing.as_ref().ok().map(|hashing| ("SHA-256", cost.seconds / hashing.seconds));
        stage.column.add(name, cost.map(|cost| Cost { yardstick: against(cost), ..cost }));
    }
}

/// With the node stopped.
fn stopped(stage: &mut Stage<'_>) -> Result<()> {
    let one = format!("duties --data-dir node/data --validator 5 {}", last_slots(NIGHT));
    stage.command("duties --validator, 2,400 slots, stopped", &one, "submitted");
    let verify = format!("--network network.toml --execution-url {}", stage.site.execution);
    stage.command("registry verify", &format!("registry verify --snapshot snapshot {verify}"), "identical");
    fs::remove_dir_all(stage.site.folder.join("node/data"))?;
    stage.command("registry restore", &format!("registry restore {CONFIG} snapshot"), "restored");
    Ok(())
}
