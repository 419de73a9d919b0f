//! `wide first-start`: the memory of operator 1 from an empty data folder until the main network's registry
//! is read and proven.

use std::io::Write;
use std::time::Duration;

use anyhow::{Result, ensure};
use bench::goal::Judged;
use bench::goals;
use bench::main_network::Strangers;
use bench::measure::number;
use bench::memory::peak_kib;

use super::options::Options;
use super::own;
use super::past::Past;
use super::stage::{Cast, LOOK, Stage};

/// Between two lines.
const TELL: Duration = Duration::from_secs(15);
/// The node is watched for so long after the proof: two slots, in which it takes the result over.
const AFTERWARDS: Duration = Duration::from_secs(24);
/// Several times what it takes on two cores.
const PATIENCE: Duration = Duration::from_secs(1_800);

pub fn run(options: &Options, out: &mut impl Write) -> Result<Vec<Judged>> {
    let strangers = Strangers::new(options.strangers)?;
    let (validators, subnets) = (options.validators.unwrap_or(1_000), options.subnets);
    writeln!(out, "{} validators of strangers, {validators} own, {subnets} subnets", options.strangers)?;
    let (cluster, _) = own::on_subnets(validators, subnets, options.fork, &strangers)?;
    let past = Past::to_be_read(&strangers, options.strangers)?;
    let cast = Cast { cluster, past, nodes: 1, niceness: 0, warm_up: 1 };
    let peak = tokio::runtime::Runtime::new()?.block_on(async {
        let stage = Stage::start(cast, options, out).await?;
        until(&stage, "read", |_| true, out).await?;
        until(&stage, "proven", |status| status["registry"]["completeness"]["is_proven"] == true, out)
            .await?;
        tokio::time::sleep(AFTERWARDS).await;
        tell(&stage, "at work", out)?;
        peak_kib(stage.node.pid())
    })?;
    Ok(vec![goals::FIRST_START_MEMORY.judge(number(peak) / 1_024.0)])
}

/// Waits until the node knows every validator, and its status is as wanted.
async fn until(
    stage: &Stage,
    state: &str,
    is_reached: impl Fn(&serde_json::Value) -> bool,
    out: &mut impl Write,
) -> Result<()> {
    let mut told = stage.started.elapsed();
    while !stage.status().await?.is_some_and(|status| stage.knows_all(&status) && is_reached(&status)) {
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
    let (node, seconds) = (&stage.node, stage.started.elapsed().as_secs());
    let (processor, memory, peak) =
        (node.processor_millis()? / 1_000, node.memory_kib()?, peak_kib(node.pid())?);
    let (memory, peak) = (memory / 1_024, peak / 1_024);
    Ok(writeln!(
        out,
        "{seconds:>5} s: {processor:>4} s of processor time, {memory:>5} MiB, peak {peak:>5} MiB: {state}"
    )?)
}
