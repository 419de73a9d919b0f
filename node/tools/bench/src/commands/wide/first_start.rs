//! `wide first-start`: how long operator 1 takes from an empty data directory until it has read the main
//! network's registry. What it has read is kept for `wide public`.

use std::fs;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bench::goal::Judged;
use bench::goals;
use bench::main_network::{Strangers, cache};
use bench::memory::peak_kib;
use types::rules::ShareLayout;

use super::options::{Client, Options};
use super::past::{self, Past};
use super::stage::{Cast, LOOK, Stage};
use crate::commands::committee::anchor::VARIABLE;
use crate::commands::committee::cluster::Cluster;

/// Between two lines.
const TELL: Duration = Duration::from_secs(15);
/// The node is watched for so long in the end: two slots, in which it takes the result over.
const AFTERWARDS: Duration = Duration::from_secs(24);
/// Several times what it takes on two cores.
const PATIENCE: Duration = Duration::from_secs(3_600);

pub fn run(options: &Options, out: &mut impl Write) -> Result<Vec<Judged>> {
    let strangers = Strangers::new(options.strangers)?;
    let ours = measure(&Client::Capstan, &strangers, options, out)?;
    let anchor =
        options.anchor.as_ref().with_context(|| format!("no Anchor to compare with: set {VARIABLE}"))?;
    Ok(vec![goals::FIRST_SYNC.judge(ours / measure(anchor, &strangers, options, out)?)])
}

/// Where the registry is kept that this client has read.
pub fn kept(client: &Client, strangers: &Strangers, count: usize) -> Result<PathBuf> {
    let own = past::own_operators()?.first().map(|key| key.public_key().fingerprint()).unwrap_or_default();
    let own = alloy_primitives::hex::encode(&own[..4]);
    Ok(cache::folder()?.join(format!("read-by-{client}-{count}-{}-{own}", past::fingerprint(strangers))))
}

/// Returns the seconds until the registry was read.
pub fn measure(
    client: &Client,
    strangers: &Strangers,
    options: &Options,
    out: &mut impl Write,
) -> Result<f64> {
    writeln!(out, "\n{client} reads {} validators of strangers", options.strangers)?;
    let cluster = Cluster::with(past::own_operators()?, &[], ShareLayout::Plain)?;
    let past = Past::to_be_read(strangers, options.strangers)?;
    let cast = Cast { client, cluster: &cluster, past, nodes: 1, niceness: 0, warm_up: 1 };
    tokio::runtime::Runtime::new()?.block_on(async {
        let mut stage = Stage::start(cast, options, out).await?;
        until(&stage, "read", async || stage.has_synced().await, out).await?;
        let seconds = stage.started.elapsed().as_secs_f64();
        until(&stage, "complete", async || is_complete(&stage, client, options.strangers).await, out).await?;
        tokio::time::sleep(AFTERWARDS).await;
        tell(&stage, "at rest", out)?;
        stage.node.stop("-TERM")?;
        keep(&stage, client, kept(client, strangers, options.strangers)?)?;
        Ok(seconds)
    })
}

/// After its reading, Capstan proves that no event was left out, and Anchor looks up every validator's index.
async fn is_complete(stage: &Stage, client: &Client, validators: usize) -> Result<bool> {
    Ok(match client {
        Client::Capstan => {
            stage.status().await?.unwrap_or_default()["registry"]["completeness"]["is_proven"] == true
        }
        Client::Anchor(_) => {
            stage.world.records().traffic.get(&0).is_some_and(|asked| asked.lookups >= validators)
        }
    })
}

/// Of Capstan only the registry: its other databases are of slots that the next chain has not reached.
fn keep(stage: &Stage, client: &Client, folder: PathBuf) -> Result<()> {
    let partial = tempfile::tempdir_in(cache::folder()?)?;
    let part = if *client == Client::Capstan { "registry" } else { "" };
    past::copy(&stage.data().join(part), &partial.path().join(part))?;
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    Ok(fs::rename(partial.path(), folder)?)
}

async fn until(
    stage: &Stage,
    state: &str,
    is_reached: impl AsyncFn() -> Result<bool>,
    out: &mut impl Write,
) -> Result<()> {
    let mut told = stage.started.elapsed();
    while !is_reached().await? {
        let elapsed = stage.started.elapsed();
        ensure!(elapsed < PATIENCE, "the registry is not {state} after {} s", elapsed.as_secs());
        if elapsed >= told + TELL {
            told = elapsed;
            tell(stage, &format!("not yet {state}"), out)?;
        }
        tokio::time::sleep(LOOK).await;
    }
    tell(stage, state, out)
}

fn tell(stage: &Stage, state: &str, out: &mut impl Write) -> Result<()> {
    let seconds = stage.started.elapsed().as_secs();
    let processor = stage.node.processor_millis()? / 1_000;
    let memory = stage.node.memory_kib()? / 1_024;
    let peak = peak_kib(stage.node.pid())? / 1_024;
    Ok(writeln!(
        out,
        "{seconds:>5} s: {processor:>4} s of processor time, {memory:>5} MiB, peak {peak:>5} MiB: {state}"
    )?)
}
