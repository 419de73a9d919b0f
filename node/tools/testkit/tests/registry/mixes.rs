//! Mixes of faults, by seed.

use std::sync::{Arc, Mutex};
use std::time::Instant;

use futures::{StreamExt as _, stream};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use test_support::execution::chain::Chain;
use test_support::execution::client::{Backend, Order, Refusal, Running, Script, Shared};
use test_support::execution::pruning::Pruning;

use super::{setting, sound};
use crate::node::Node;
use crate::script::{self, Expected};

/// Mixes that run at once.
const AT_ONCE: usize = 8;

fn faults(random: &mut ChaCha8Rng) -> Script {
    let refusals = [Refusal::BadRequest, Refusal::TooLarge, Refusal::TooManyResults, Refusal::CutSilently];
    let mut chance = |most: u32| if random.random() { random.random_range(0..=most) } else { 0 };
    let (omits, repeats, cuts, breaks) = (chance(300), chance(500), chance(40), chance(40));
    let (delays, lies, throttles) = (chance(100), chance(200), chance(10));
    let receipts = random.random_ratio(4, 5);
    Script {
        holes: random.random_range(0..5),
        omits,
        repeats,
        order: if random.random() { Order::Shuffled } else { Order::FirstToLast },
        cuts,
        breaks,
        delays,
        lies,
        throttles,
        most_blocks: if random.random() { random.random_range(1..80) } else { u64::MAX },
        refusal: refusals[random.random_range(0..refusals.len())],
        most_calls: if random.random() { random.random_range(1..100) } else { usize::MAX },
        bare_headers: random.random(),
        receipts,
        index_alone: random.random(),
        ..sound()
    }
}

/// What a mix came to.
#[derive(Default)]
struct Sum {
    blocks: u64,
    reorganised: u64,
    holes: u64,
    noticed: u64,
}

async fn check(node: &Node, chain: &Shared, what: &str) -> Result<(), String> {
    let (number, hash, expected) = {
        let chain = chain.lock().unwrap();
        let head = chain.head();
        (head, chain.hash(head), Expected::of(&chain).digest(head))
    };
    let digest = node.at(number, hash).await.map_err(|error| format!("{what}: {error}"))?;
    if digest != expected {
        return Err(format!("{what}: the digest at block {number} is {digest} and not {expected}"));
    }
    if node.paused() {
        return Err(format!("{what}: duties paused"));
    }
    Ok(())
}

async fn mix(seed: u64) -> Result<Sum, String> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let crowded = random.random_ratio(1, 4);
    let mut chain = Chain::new();
    script::begin(&mut chain);
    let history = random.random_range(20..180);
    script::go_on(&mut chain, history, crowded, &mut random);
    // The newest block is not looked for in the index.
    chain.mine(&[]);
    let faults = faults(&mut random);
    let chain = Arc::new(Mutex::new(chain));
    let client = Backend::with(Arc::clone(&chain), faults, random.random());
    let first = Running::start(&client).await;
    let (mut urls, mut second) = (vec![first.http()], None);
    if random.random_ratio(1, 3) {
        // Before it stands one over WebSocket that has pruned its receipts, or answers as badly in other ways.
        let pruned_below = if random.random() { random.random_range(0..history) } else { 0 };
        let pruning = Pruning::ALL[random.random_range(0..Pruning::ALL.len())];
        let others = Script { pruned_below, pruning, ..self::faults(&mut random) };
        let server = Running::start(&Backend::with(Arc::clone(&chain), others, random.random())).await;
        urls.insert(0, server.ws());
        second = Some(server);
    }
    let folder = tempfile::tempdir().unwrap();
    // Some begin before the whole history is proven.
    let proven_first = if random.random_ratio(1, 3) { random.random_range(0..60) } else { u64::MAX };
    let mut node = Node::start(folder.path(), urls.clone(), proven_first).await;
    check(&node, &chain, "history").await?;
    let (holes, noticed) = (client.holes(), node.registry.completeness().borrow().holes);
    if second.is_none() && noticed < holes {
        return Err(format!("the index has {holes} holes, {noticed} were noticed: {faults:?}"));
    }
    let mut sum = Sum { holes, noticed, ..Sum::default() };
    for round in 0..random.random_range(3..8) {
        {
            let mut chain = chain.lock().unwrap();
            if random.random() {
                let depth = random.random_range(1..=7).min(chain.head() - 2);
                chain.fork(depth);
                script::go_on(&mut chain, depth, crowded, &mut random);
                sum.reorganised += depth;
            }
            let more = random.random_range(0..12);
            script::go_on(&mut chain, more, crowded, &mut random);
            // A branch must be longer to be believed.
            chain.mine(&[]);
        }
        if random.random_ratio(1, 5) {
            node.stop().await;
            node = Node::start(folder.path(), urls.clone(), proven_first).await;
        }
        // Often the chain goes on before everything is read.
        if random.random() {
            check(&node, &chain, &format!("round {round}")).await?;
        }
    }
    check(&node, &chain, "end").await?;
    sum.blocks = chain.lock().unwrap().head();
    node.stop().await;
    drop(second);
    Ok(sum)
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_a_client_does_to_its_answers_the_registry_is_what_the_chain_says() {
    let (count, first) = (setting("CAPSTAN_REGISTRY_MIXES", 50), setting("CAPSTAN_REGISTRY_SEED", 1));
    let start = Instant::now();
    let mixes = (first..first + count).map(|seed| async move { (seed, mix(seed).await) });
    let mut sums = stream::iter(mixes).buffer_unordered(AT_ONCE);
    let (mut sum, mut failed) = (Sum::default(), Vec::new());
    while let Some((seed, outcome)) = sums.next().await {
        match outcome {
            Ok(one) => {
                sum.blocks += one.blocks;
                sum.reorganised += one.reorganised;
                sum.holes += one.holes;
                sum.noticed += one.noticed;
            }
            Err(why) => {
                println!("seed {seed}: {why}");
                failed.push(seed);
            }
        }
    }
    println!(
        "{count} mixes from seed {first}: {} failed; {} blocks, {} reorganised; {} holes in the indexes, events of {} blocks found missing; {:?}",
        failed.len(),
        sum.blocks,
        sum.reorganised,
        sum.holes,
        sum.noticed,
        start.elapsed()
    );
    assert!(
        failed.is_empty(),
        "run again with CAPSTAN_REGISTRY_MIXES=1 and CAPSTAN_REGISTRY_SEED one of {failed:?}"
    );
}
