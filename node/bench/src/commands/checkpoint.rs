//! `scripts/bench checkpoint`: from an empty folder to the first vote, with 130,000 validators and a client that has only its last 1,000 blocks.
//!
//! A registry in this process reads the whole history from a client that has it, and writes a checkpoint. Two nodes begin from that file and serve
//! it. The measured node knows no digest: it asks both, and downloads at their default pace. The fourth operator is down, so no vote comes without it.
//!
//! The wait that safety demands lasts from the moment the node is ready until the next epoch: a share with no signing history signs nothing in
//! the epoch in which it is armed. The execution client takes 30 ms for a request, and answers views without running a contract.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::{U256, hex};
use anyhow::{Context, Result, bail, ensure};
use axum::Router;
use axum::body::Bytes;
use axum::routing::post;
use bench::goals;
use bench::verdict::Verdict;
use contracts_abi::{RegistryEvent, view};
use registry::{Nobody, Registry, RegistryConfig, Timing};
use serde_json::Value;
use test_support::execution::{self, JSON};
use test_support::rpc::RpcError;
use tokio::time::sleep;
use types::{Address, NetworkRules, Slot, SsvFork};
use url::Url;

use super::committee::beacon_chain::{BeaconChain, SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use super::committee::beacon_node::World;
use super::committee::cluster::{Cluster, OWNER};
use super::committee::node::{Node, Site, network_text};
use super::registry::chain::{self, Chain, OPERATORS, Shape};
use super::registry::client::{self, Pace};
use super::registry::corpus::{self, Registration};
use super::support::{count_argument, unix_seconds};

const VALIDATORS: usize = 130_000;
/// Beside those: the measured operator's.
const OWN: usize = 1_000;
const LAST_OPERATOR: u64 = 2_000;
/// Blocks that the nodes' client has.
const KEPT: u64 = 1_000;
const REQUEST: Duration = Duration::from_millis(30);
/// From the start of the first two nodes to the next epoch. A slower run is right too, and takes an epoch longer.
const SLOTS_TO_THE_EPOCH: u64 = 10;
/// For any step.
const PATIENCE: Duration = Duration::from_secs(900);
const POLL: Duration = Duration::from_millis(250);

/// A second argument is another number of validators.
pub fn run(out: &mut impl Write) -> Result<Verdict> {
    // The HTTP client asks for it, though nothing here is encrypted. It fails where there is one already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let count = count_argument(VALIDATORS)?;
    let mut cluster = Cluster::new(OWN.min(count))?;
    let (chain, counts) = history(&mut cluster, &corpus::open(count)?)?;
    let (seconds, differs) =
        tokio::runtime::Runtime::new()?.block_on(measure(cluster, Arc::new(chain), counts, out))?;
    if count != VALIDATORS && !differs {
        return Ok(Verdict::no_goal(format!(
            "{seconds:.0} s with {count} validators; the goal is for {VALIDATORS}"
        )));
    }
    Ok(Verdict::of(goals::CHECKPOINT_START.judge(seconds), [goals::CHECKPOINT_DIGEST.judge_count(differs)]))
}

/// A chain with a block for each owner's cluster, and each operator's validators. The last owner comes after every checkpoint.
fn history(cluster: &mut Cluster, strangers: &[Registration]) -> Result<(Chain, BTreeMap<u64, u64>)> {
    let tuple = |validator_count| contracts_abi::Cluster { validator_count, ..contracts_abi::Cluster::NEW };
    let own = u32::try_from(cluster.validators.len())?;
    let (mut counts, mut first) =
        (BTreeMap::from(OPERATORS.map(|id| (id, u64::from(own)))), std::mem::take(&mut cluster.logs));
    // The cluster's own events do not count its validators.
    first.push(chain::log(&RegistryEvent::ClusterReactivated {
        owner: OWNER,
        operator_ids: OPERATORS.into(),
        cluster: tuple(own),
    }));
    first.extend((5..=LAST_OPERATOR).map(|id| chain::operator(id, &format!("{id:0612}"))));
    let mut events = BTreeMap::from([(2, first)]);
    for (block, of_owner) in (3..).zip(strangers.chunk_by(|a, b| a.owner() == b.owner())) {
        let operators = [0, 1, 2, 3].map(|place| 5 + (3 * block) % (LAST_OPERATOR - 7) + place);
        let added = |(count, one): (u32, &Registration)| {
            operators.iter().for_each(|id| *counts.entry(*id).or_default() += 1);
            // Of four shares nobody here opens any.
            let shares = [one.signature.0.to_vec(), vec![7; 4 * (48 + 256)]].concat();
            let (owner, operator_ids, public_key) = (one.owner(), operators.into(), one.key.0.into());
            chain::log(&RegistryEvent::ValidatorAdded {
                owner,
                operator_ids,
                public_key,
                shares,
                cluster: tuple(count),
            })
        };
        events.insert(block, (1..).zip(of_owner).map(added).collect());
    }
    let (last, late) = events.pop_last().context("no block")?;
    let head = last + KEPT + 100;
    events.insert(head - 50, late);
    Ok((Chain::of(Shape { first: 1, head, full: 6, grows: true }, events, unix_seconds()?), counts))
}

/// The seconds to the first vote without the wait, and whether the digest differs from that of the full reading.
async fn measure(
    cluster: Cluster,
    chain: Arc<Chain>,
    counts: BTreeMap<u64, u64>,
    out: &mut impl Write,
) -> Result<(f64, bool)> {
    let (folder, began) = (tempfile::tempdir()?, Instant::now());
    let whole = read_all(&folder.path().join("whole"), &chain).await?;
    let (archive, file) = (whole.checkpoints(), folder.path().join("checkpoint"));
    let (block, validators) =
        (*archive.offered().first().context("no checkpoint")?, whole.set().validators().len());
    writeln!(out, "a full reading of {validators} validators took {:.0} s", began.elapsed().as_secs_f64())?;
    let (began, mut to) = (Instant::now(), BufWriter::new(File::create(&file)?));
    let head = archive.write(block, &mut to)?;
    to.flush()?;
    writeln!(
        out,
        "its checkpoint of block {block} has {} MB, written in {:.1} s",
        head.length / 1_000_000,
        began.elapsed().as_secs_f64()
    )?;

    let now = Slot(1_001 * SLOTS_PER_EPOCH - SLOTS_TO_THE_EPOCH);
    let own = cluster.validators.len();
    let world = World::new(BeaconChain::new(unix_seconds()? - now.0 * SECONDS_PER_SLOT, cluster.validators));
    world.chain.propose(Slot(now.0 - 1))?;
    tokio::spawn(Arc::clone(&world).produce_blocks());
    let mut site = Site::new(folder.path(), serve_pruned(chain, counts).await?)?;
    site.write_network()?;
    let [one, two, three, _down] = cluster.operators.as_slice() else { bail!("not four operators") };
    site.settings = format!(
        "[checkpoint]\nsources = [{file:?}]\ndigest = \"{}\"\ntrust_shares = true\nserve = true\n",
        head.digest
    );
    let (began, one) = (Instant::now(), Node::start(&site, "one", one, &world.serve(0).await?, &[])?);
    let two = Node::start(&site, "two", two, &world.serve(1).await?, &[&one.record])?;
    for node in [&one, &two] {
        until(node, |status| {
            status["validators"]["mine"] == own && status["validators"]["known"] == validators
        })
        .await?;
    }
    writeln!(out, "two nodes began from that file in {:.0} s", began.elapsed().as_secs_f64())?;

    site.settings =
        format!("[checkpoint]\nsources = [\"{}\", \"{}\"]\ntrust_shares = true\n", one.api, two.api);
    let beacon = world.serve(2).await?;
    let (began, node) =
        (Instant::now(), Node::start(&site, "measured", three, &beacon, &[&one.record, &two.record])?);
    until(&node, |status| status["ready"] == true && status["validators"]["mine"] == own).await?;
    let (ready, (slot, into)) = (began.elapsed(), world.now()?);
    let to_the_epoch = Duration::from_secs((SLOTS_PER_EPOCH - slot.0 % SLOTS_PER_EPOCH) * SECONDS_PER_SLOT)
        .saturating_sub(into);
    writeln!(
        out,
        "the third was ready after {:.0} s, with {} MiB",
        ready.as_secs_f64(),
        node.memory_kib()? / 1_024
    )?;
    until(&node, |_| world.records().votes.keys().any(|(operator, _)| *operator == 2)).await?;
    let voted = began.elapsed();
    let wait = to_the_epoch.min(voted.saturating_sub(ready));
    writeln!(
        out,
        "its first attestation came after {:.0} s, of which it waited {:.0} s for the next epoch",
        voted.as_secs_f64(),
        wait.as_secs_f64()
    )?;

    let mut digest = None;
    let is_at_one_block = |status: &Value| {
        let full = whole.status();
        digest = full.digest.map(|digest| digest.to_string());
        status["registry"]["block"].as_u64() == full.block.map(|block| block.number)
    };
    let registry = until(&node, is_at_one_block).await?["registry"].take();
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
    Ok((voted.saturating_sub(wait).as_secs_f64(), registry["digest"] != digest))
}

/// Reads and proves everything, and follows the chain from then on.
async fn read_all(folder: &std::path::Path, chain: &Arc<Chain>) -> Result<Registry> {
    std::fs::create_dir(folder)?;
    let rules = Arc::new(NetworkRules::from_toml(&network_text(SsvFork::Alan))?);
    let urls = vec![client::serve(Arc::clone(chain), Pace::default()).await?];
    let config = RegistryConfig {
        folder: folder.to_owned(),
        timing: Timing::of(&rules),
        rules,
        urls,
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
        ensure!(began.elapsed() < PATIENCE && !is_lost, "a node does not get on: {why}");
        sleep(POLL).await;
    }
}

/// A client that has neither headers nor receipts of older blocks.
async fn serve_pruned(chain: Arc<Chain>, counts: BTreeMap<u64, u64>) -> Result<Url> {
    let counts = Arc::new(counts);
    let answer = async move |body: Bytes| {
        sleep(REQUEST).await;
        let text =
            execution::answer(&serde_json::from_slice(&body).unwrap_or_default(), |method, parameters| {
                let parameter = &parameters[0];
                let number =
                    |value: &Value| u64::from_str_radix(value.as_str()?.strip_prefix("0x")?, 16).ok();
                let by_hash = |value: &Value| value.as_str()?.parse().ok().map(chain::number_of);
                let block = by_hash(parameter)
                    .or(number(parameter))
                    .or(number(&parameter["fromBlock"]))
                    .or(by_hash(&parameter["blockHash"]));
                match (method, block.is_some_and(|block| block + KEPT <= chain.head())) {
                    ("eth_call", _) => Ok(call(&counts, parameter)),
                    ("eth_getBlockByNumber" | "eth_getHeaderByNumber", true) => Ok("null".to_owned()),
                    ("eth_getBlockReceipts" | "eth_getLogs", true) => {
                        Err(RpcError::new(4444, "pruned history unavailable"))
                    }
                    _ => client::one(&chain, method, parameter),
                }
            });
        (JSON, text)
    };
    Ok(test_support::http::serve(Router::new().route("/", post(answer))).await.parse()?)
}

/// What a registry of the first generation answers. Clusters and validators are all confirmed, as these checkpoints are true.
fn call(counts: &BTreeMap<u64, u64>, call: &Value) -> String {
    let data = call["data"]
        .as_str()
        .or(call["input"].as_str())
        .and_then(|text| hex::decode(text).ok())
        .unwrap_or_default();
    let id = data.last_chunk().copied().map_or(0, u64::from_be_bytes);
    let words = if data == view::version_call() {
        vec![U256::from(32), U256::from(6), U256::from_be_bytes(types::Root::right_padding_from(b"v1.2.0").0)]
    } else if data == view::operator_call(id) && (1..=LAST_OPERATOR).contains(&id) {
        let (owner, count) =
            (Address::repeat_byte(0xee).into_word(), counts.get(&id).copied().unwrap_or_default());
        [vec![owner.into()], [0, count, 0, 0, 1].map(U256::from).into()].concat()
    } else {
        vec![U256::ZERO; 6]
    };
    format!(
        "\"{}\"",
        hex::encode_prefixed(words.iter().flat_map(U256::to_be_bytes::<32>).collect::<Vec<_>>())
    )
}
