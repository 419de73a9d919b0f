//! `scripts/bench checkpoint`: an operator with 1,000 old validators moves over, from an empty directory to
//! its first attestation.
//!
//! A registry in this process reads the whole history from a client that has it, and `capstan checkpoint
//! write` makes the file, with its proofs. Two nodes begin from that file and serve it. The measured node
//! knows no digest: it asks both, and downloads at their default pace. All three have one client, with the
//! receipts of its last 1,000 blocks, and none trusts shares. The fourth operator is down, so no attestation
//! comes without the measured node.
//!
//! The wait that safety demands lasts from the moment the node is ready, with every share proven, until the
//! next epoch: a share with no signing history signs nothing in the epoch in which it is armed.

pub mod client;
pub mod history;

use std::fs;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bench::goals;
use bench::measure::number;
use bench::memory::peak_kib;
use bench::verdict::Verdict;
use registry::{Nobody, Registry, RegistryConfig, Timing};
use serde_json::Value;
use tokio::time::sleep;
use types::{NetworkRules, Slot, SsvFork};
use url::Url;

use self::history::{History, KEPT, Others};
use super::committee::beacon_chain::{BeaconChain, SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use super::committee::beacon_node::World;
use super::committee::cluster::Cluster;
use super::committee::node::{Node, Site, network_text};
use super::registry::chain::OPERATORS;
use super::registry::corpus;
use super::support::{count_argument, unix_seconds};

const VALIDATORS: usize = 130_000;
/// Beside those: the measured operator's.
const OWN: usize = 1_000;
const LAST_OPERATOR: u64 = 2_000;
/// What the execution client takes for each.
const REQUEST: Duration = Duration::from_millis(30);
/// From the start of the first two nodes to the next epoch. A slower run is right too, and takes an epoch
/// longer.
const SLOTS_TO_THE_EPOCH: u64 = 20;
/// Memory is watched for so long after the first attestation.
const AFTERWARDS: Duration = Duration::from_secs(2 * SECONDS_PER_SLOT);
/// For any step.
const PATIENCE: Duration = Duration::from_secs(900);
const POLL: Duration = Duration::from_millis(250);

/// A second argument is another number of validators, of which a tenth at most are added as the operator's.
pub fn run(out: &mut impl Write) -> Result<Verdict> {
    // The HTTP client asks for it, though nothing here is encrypted. It fails where there is one already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let count = count_argument(VALIDATORS)?;
    // A validator attests in each slot.
    let mut cluster = Cluster::new((count / 10).clamp(usize::try_from(SLOTS_PER_EPOCH)?, OWN))?;
    let committees = vec![OPERATORS; cluster.validators.len()];
    // A small run is for finding faults, with a build that is slow to read full blocks.
    let full = if count < 10_000 { 1 } else { 6 };
    let others = Others { strangers: corpus::open(count)?, last_operator: LAST_OPERATOR, full };
    let history = Arc::new(History::new(&mut cluster, &committees, &others)?);
    let differs = tokio::runtime::Runtime::new()?.block_on(measure(cluster, history, out))?;
    Ok(Verdict::of(goals::CHECKPOINT_DIGEST.judge_count(differs), []).if_default(count == VALIDATORS))
}

/// Returns whether the digest differs from that of the full reading.
async fn measure(cluster: Cluster, history: Arc<History>, out: &mut impl Write) -> Result<bool> {
    let folder = tempfile::tempdir()?;
    let mut site = Site::new(folder.path(), client::serve(Arc::clone(&history), KEPT, REQUEST).await?)?;
    site.write_network()?;
    let (whole, digest) = write_file(&site, client::serve(history, u64::MAX, REQUEST).await?, out).await?;

    let now = Slot(1_001 * SLOTS_PER_EPOCH - SLOTS_TO_THE_EPOCH);
    let (own, known) = (cluster.validators.len(), whole.set().validators().len());
    let world = World::new(BeaconChain::new(unix_seconds()? - now.0 * SECONDS_PER_SLOT, cluster.validators));
    world.chain.propose(Slot(now.0 - 1))?;
    tokio::spawn(Arc::clone(&world).produce_blocks());
    let has_proven = |status: &Value| {
        let basis = &status["registry"]["completeness"]["checkpoint"];
        status["validators"]["known"] == known
            && basis["proven_shares"] == own
            && basis["waiting_shares"] == 0
    };
    let [one, two, three, _down] = cluster.operators.as_slice() else { bail!("not four operators") };
    site.settings = format!("[checkpoint]\nsources = [\"../checkpoint\"]\ndigest = {digest}\nserve = true\n");
    let (began, one) = (Instant::now(), Node::start(&site, "one", one, &world.serve(0).await?, &[])?);
    let two = Node::start(&site, "two", two, &world.serve(1).await?, &[&one.record])?;
    for node in [&one, &two] {
        until(node, has_proven).await?;
    }
    writeln!(out, "two nodes began from that file in {:.0} s", began.elapsed().as_secs_f64())?;

    site.settings = format!("[checkpoint]\nsources = [\"{}\", \"{}\"]\n", one.api, two.api);
    let beacon = world.serve(2).await?;
    let (began, node) =
        (Instant::now(), Node::start(&site, "measured", three, &beacon, &[&one.record, &two.record])?);
    until(&node, |status| status["ready"] == true && has_proven(status)).await?;
    let (ready, (slot, into)) = (began.elapsed(), world.now()?);
    writeln!(out, "the third was ready after {:.0} s, with {own} shares proven", ready.as_secs_f64())?;
    let first_vote = || world.records().votes.keys().find(|(operator, _)| *operator == 2).map(|key| key.1);
    until(&node, |_| first_vote().is_some()).await?;
    let (voted, next_epoch) = (began.elapsed(), (slot.0 / SLOTS_PER_EPOCH + 1) * SLOTS_PER_EPOCH);
    let to_the_epoch = Duration::from_secs((next_epoch - slot.0) * SECONDS_PER_SLOT).saturating_sub(into);
    let wait = if first_vote() >= Some(Slot(next_epoch)) { to_the_epoch } else { Duration::ZERO };
    writeln!(
        out,
        "its first attestation came after {:.0} s, of which it waited {:.0} s for the next epoch",
        voted.as_secs_f64(),
        wait.as_secs_f64()
    )?;

    sleep(AFTERWARDS).await;
    for (name, node) in [("first", &one), ("second", &two), ("third", &node)] {
        let [peak, now] = [peak_kib(node.pid())?, node.memory_kib()?].map(|kib| number(kib) / 1_024.0);
        writeln!(out, "the {name} node had {peak:.0} MiB at its peak, and has {now:.0} MiB at work")?;
    }
    differs(&node, &whole, out).await
}

/// Writes the file `checkpoint`. Returns the registry that it is of, and its digest.
async fn write_file(site: &Site, client: Url, out: &mut impl Write) -> Result<(Registry, Value)> {
    let (began, config) = (Instant::now(), site.folder.join("whole.toml"));
    let whole = read_all(&site.folder.join("whole"), client.clone()).await?;
    let validators = whole.set().validators().len();
    writeln!(out, "a full reading of {validators} validators took {:.0} s", began.elapsed().as_secs_f64())?;
    let settings = format!(
        "data_dir = \"whole\"\n[network]\nfile = \"network.toml\"\n[execution]\nurls = [\"{client}\"]\n\
         [beacon]\nurls = [\"{client}\"]\n[operator]\nkey_file = \"one/operator.pem\"\n"
    );
    fs::write(&config, settings)?;
    let (began, file) = (Instant::now(), site.folder.join("checkpoint"));
    let arguments =
        ["checkpoint", "write", "--config", &config.to_string_lossy(), "--out", &file.to_string_lossy()];
    let mut written = tokio::task::block_in_place(|| site.ask(&arguments))?;
    writeln!(
        out,
        "its checkpoint of block {} has {} MB with its proofs, written in {:.0} s",
        written["block"],
        file.metadata()?.len() / 1_000_000,
        began.elapsed().as_secs_f64()
    )?;
    writeln!(out, "its proofs: {}", written["proofs"])?;
    Ok((whole, written["digest"].take()))
}

/// Reads and proves everything, and follows the chain from then on.
async fn read_all(folder: &Path, client: Url) -> Result<Registry> {
    fs::create_dir(folder)?;
    let rules = Arc::new(NetworkRules::from_toml(&network_text(SsvFork::Alan))?);
    let config = RegistryConfig {
        folder: folder.to_owned(),
        timing: Timing::of(&rules),
        rules,
        urls: vec![client],
        operator_key_text: "nobody".to_owned(),
    };
    let (registry, follower) = Registry::open(config, Arc::new(Nobody), Arc::new(Nobody))?;
    tokio::spawn(follower.completing_checkpoints().run());
    let began = Instant::now();
    while !registry.status().is_healthy() || registry.checkpoints().offered().is_empty() {
        ensure!(began.elapsed() < PATIENCE, "the full reading does not end: {:?}", registry.status().problem);
        sleep(POLL).await;
    }
    Ok(registry)
}

/// Whether a node's registry, which must rest on the checkpoint, has another digest than the full reading.
async fn differs(node: &Node, whole: &Registry, out: &mut impl Write) -> Result<bool> {
    let mut digest = None;
    let is_at_one_block = |status: &Value| {
        let full = whole.status();
        digest = full.digest.map(|digest| digest.to_string());
        status["registry"]["block"].as_u64() == full.block.map(|block| block.number)
    };
    let registry = until(node, is_at_one_block).await?["registry"].take();
    ensure!(
        registry["completeness"]["checkpoint"]["finding"] == "unread",
        "it rests on no checkpoint: {registry}"
    );
    let digest = digest.context("the full reading has no digest")?;
    writeln!(
        out,
        "at block {} its digest is {}, and that of the full reading {digest}",
        registry["block"], registry["digest"]
    )?;
    Ok(registry["digest"] != digest)
}

/// The first status that fits.
async fn until(node: &Node, mut fits: impl FnMut(&Value) -> bool) -> Result<Value> {
    let began = Instant::now();
    loop {
        let status = node.get("/v1/status").await.unwrap_or_default();
        if fits(&status) {
            return Ok(status);
        }
        let why = &status["not_ready_because"];
        let is_lost = (status["not_ready_codes"].as_array().into_iter().flatten())
            .any(|code| code == health::Code::CheckpointMissing.name());
        ensure!(
            began.elapsed() < PATIENCE && !is_lost,
            "a node does not get on: {why} {}",
            status["registry"]
        );
        sleep(POLL).await;
    }
}
