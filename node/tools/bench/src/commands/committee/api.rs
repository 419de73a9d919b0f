//! `scripts/bench api`: how soon a node with 3,000 validators and 64 slots of duties answers on every route,
//! and its memory over 10,000 requests.

use std::io::Write;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bench::goals;
use bench::measure::{Figure, number};
use bench::verdict::Verdict;
use bench::yardstick::SignatureTimer;
use types::Slot;

use super::cluster::Cluster;
use super::node::{API_TIMEOUT, Node};
use super::running::Running;
use crate::commands::support::capstan;

const VALIDATORS: usize = 3_000;
/// As many as one question may span.
const SLOTS: u64 = 64;
/// Half the usual length: nearly all of the run is the wait for [`SLOTS`] slots of duties.
const SLOT_SECONDS: u64 = 6;
/// The time into a slot at which the nodes are idle: after the attestations, and 2 s before the aggregates.
const IDLE_AT: Duration = Duration::from_secs(2);
const REQUESTS: usize = 10_000;
/// Each in a slot of its own, so that no sum of the one before is used again.
const ROUNDS: u64 = 5;
const ROUTES: [&str; 20] = [
    "/metrics",
    "/livez",
    "/readyz",
    "/openapi.json",
    "/v1/status",
    "/v1/validators",
    "/v1/validators?limit=1000",
    "/v1/clusters",
    "/v1/operators",
    "/v1/committees",
    "/v1/reasons",
    "/v1/events",
    "/v1/events/schemas",
    "/v1/events/subscribers",
    "/v1/events/dead-letters",
    "/v1/peers",
    "/v1/node/identity",
    "/v1/node/peers",
    "/v1/node/topics",
    "/v1/node/health",
];

pub fn run(out: &mut impl Write) -> Result<Verdict> {
    let cluster = Cluster::new(VALIDATORS)?;
    tokio::runtime::Runtime::new()?.block_on(measure(cluster, out))
}

/// Every route; those about slots span so many, up to `last`.
pub fn paths(last: u64, slots: u64) -> Vec<String> {
    let first = last + 1 - slots;
    let spans = [
        format!("/v1/duties?from_slot={first}&to_slot={last}"),
        format!("/v1/exporter/decideds?from={first}&to={last}&roles=ATTESTER"),
        format!("/v1/slots?from_slot={first}&to_slot={last}"),
    ];
    ROUTES.map(str::to_owned).into_iter().chain(spans).collect()
}

struct Answer {
    /// Until it was whole, or began to stream.
    took: Duration,
    is_streamed: bool,
    bytes: usize,
}

async fn ask(client: &reqwest::Client, node: &Node, path: &str) -> Result<Answer> {
    let began = Instant::now();
    let response = client.get(node.api.join(path)?).timeout(API_TIMEOUT).send().await?.error_for_status()?;
    let (first_byte, is_streamed) = (began.elapsed(), response.content_length().is_none());
    let bytes = response.bytes().await?.len();
    Ok(Answer { took: if is_streamed { first_byte } else { began.elapsed() }, is_streamed, bytes })
}

async fn measure(cluster: Cluster, out: &mut impl Write) -> Result<Verdict> {
    let running = Running::start_with(cluster, capstan()?, SLOT_SECONDS).await?;
    let (client, last) = (reqwest::Client::new(), running.first.0 + SLOTS - 1);
    let [asked, idle, ..] = running.nodes.as_slice() else { anyhow::bail!("too few nodes") };
    let mut routes: Vec<_> = paths(last, SLOTS).into_iter().map(|path| (path, Vec::new())).collect();
    let mut signature = SignatureTimer::new()?;
    for round in 0..ROUNDS {
        running.world.until(Slot(last + round)).await?;
        tokio::time::sleep(IDLE_AT).await;
        signature.sample(100);
        for (path, answers) in &mut routes {
            answers.push(ask(&client, asked, path).await?);
        }
    }
    writeln!(
        out,
        "{VALIDATORS} validators; ms until the answer is whole or streams, median (greatest) of {ROUNDS}\n"
    )?;
    let mut slowest = 0.0_f64;
    for (path, answers) in &routes {
        let took = Figure::of(answers.iter().map(|answer| answer.took.as_secs_f64() * 1e3).collect());
        let Answer { bytes, is_streamed, .. } = answers.last().context("no answer")?;
        let streams = if *is_streamed { "streams" } else { "" };
        writeln!(out, "{:>6.1} ({:>5.1}) {bytes:>9} bytes {streams:>7}  {path}", took.median, took.greatest)?;
        slowest = slowest.max(took.greatest);
    }
    let signature_ms = signature.time_ms();
    writeln!(out, "\na signature takes {signature_ms:.3} ms\n")?;
    let surplus_mib = || anyhow::Ok((number(asked.memory_kib()?) - number(idle.memory_kib()?)) / 1_024.0);
    let surplus_before = surplus_mib()?;
    for (count, path) in paths(last, 2).iter().cycle().take(REQUESTS + 1).enumerate() {
        if count.is_multiple_of(REQUESTS / 5) {
            let (asked, idle) = (asked.memory_kib()? / 1_024, idle.memory_kib()? / 1_024);
            writeln!(out, "after {count:>5} requests: {asked} MiB; a node that nobody asks: {idle} MiB")?;
        }
        ask(&client, asked, path).await?;
    }
    let memory = goals::API_MEMORY.judge(surplus_mib()? - surplus_before);
    Ok(Verdict::of(goals::API_ANSWER.judge(slowest / signature_ms), [memory]))
}
