//! Processes that are killed while they read, and disks that lose what was not synced.
//!
//! The test starts itself as a child that follows the chain. For a power cut the child runs under `strace`, which stops it at each `fdatasync`
//! before the call is made: two such moments in a row give an image that is durable, and one with the writes of the next commit. A disk that loses power holds
//! any mixture of the two.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use test_support::execution::chain::Chain;
use test_support::execution::client::{Backend, Running, Script, Shared};
use test_support::{Process, until};

use super::{setting, sound};
use crate::node::Node;
use crate::script::{self, Expected};

const FOLDER: &str = "CAPSTAN_REGISTRY_CHILD_FOLDER";
const CLIENT: &str = "CAPSTAN_REGISTRY_CHILD_CLIENT";
/// Most of the history is proven while the node follows already, in a second database.
const PROVEN_FIRST: u64 = 100;
/// Blocks that are there before the first start.
const HISTORY: u64 = 600;
/// What a disk writes as one.
const SECTOR: usize = 512;

/// Follows the chain until it is killed. Does nothing unless the tests below started it.
#[tokio::test(flavor = "multi_thread")]
async fn child() {
    let (Ok(folder), Ok(client)) = (std::env::var(FOLDER), std::env::var(CLIENT)) else { return };
    let _node = Node::start(Path::new(&folder), vec![client.parse().unwrap()], PROVEN_FIRST).await;
    std::future::pending::<()>().await;
}

/// A process that follows.
fn follow(mut command: Command, folder: &Path, client: &Running) -> Process {
    let arguments = ["--exact", "crashes::child", "--nocapture"];
    let command = command.args(arguments).env(FOLDER, folder).env(CLIENT, client.http().as_str());
    Process(command.stdout(Stdio::null()).spawn().unwrap())
}

fn this_program() -> std::path::PathBuf {
    std::env::current_exe().unwrap()
}

/// A chain that goes on by itself, so that there is always something to write.
struct World {
    chain: Shared,
    client: Running,
    goes_on: Arc<AtomicBool>,
}

impl World {
    async fn new(seed: u64) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut chain = Chain::new();
        script::begin(&mut chain);
        script::go_on(&mut chain, HISTORY, false, &mut random);
        let chain = Arc::new(Mutex::new(chain));
        let backend = Backend::with(Arc::clone(&chain), Script { delays: 300, ..sound() }, seed);
        let (client, goes_on) = (Running::start(&backend).await, Arc::new(AtomicBool::new(true)));
        let (miner, more) = (Arc::clone(&chain), Arc::clone(&goes_on));
        tokio::spawn(async move {
            let mut state = Expected::of(&miner.lock().unwrap());
            while more.load(Ordering::SeqCst) {
                tokio::time::sleep(Duration::from_millis(10)).await;
                let mut chain = miner.lock().unwrap();
                if random.random_ratio(1, 20) {
                    chain.fork(random.random_range(1..=7));
                    state = Expected::of(&chain);
                }
                script::go_on_from(&mut state, &mut chain, 1, false, &mut random);
            }
        });
        Self { chain, client, goes_on }
    }

    /// The chain stands still, and a node with this folder reads it to its end.
    async fn settle(&self, folder: &Path) {
        self.goes_on.store(false, Ordering::SeqCst);
        tokio::time::sleep(Duration::from_millis(50)).await;
        let (number, hash, expected) = {
            let chain = self.chain.lock().unwrap();
            let head = chain.head();
            (head, chain.hash(head), Expected::of(&chain).digest(head))
        };
        let node = Node::start(folder, vec![self.client.http()], PROVEN_FIRST).await;
        let digest = node.at(number, hash).await.unwrap();
        assert_eq!(digest, expected, "at block {number}");
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_is_killed_again_and_again_ends_where_the_chain_is() {
    let (count, seed) = (setting("CAPSTAN_REGISTRY_CRASHES", 10), setting("CAPSTAN_REGISTRY_SEED", 1));
    let (start, mut random) = (Instant::now(), ChaCha8Rng::seed_from_u64(seed));
    let (world, folder) = (World::new(seed).await, tempfile::tempdir().unwrap());
    for _ in 0..count {
        let follower = follow(Command::new(this_program()), folder.path(), &world.client);
        tokio::time::sleep(Duration::from_millis(random.random_range(20..600))).await;
        drop(follower);
    }
    world.settle(folder.path()).await;
    println!("{count} processes killed, seed {seed}: the digest is right; {:?}", start.elapsed());
}

fn signal(process: u32, name: &str) {
    let sent = Command::new("kill").args([format!("-{name}"), process.to_string()]).status();
    assert!(sent.unwrap().success());
}

/// The process that strace runs. It has others for a moment, in which it tries what the system can do.
fn traced(strace: &Child) -> Option<u32> {
    let list = fs::read_to_string(format!("/proc/{0}/task/{0}/children", strace.id())).ok()?;
    let is_child = |process: &&str| {
        let command = fs::read_to_string(format!("/proc/{process}/cmdline")).unwrap_or_default();
        command.starts_with(&*this_program().to_string_lossy())
    };
    list.split_whitespace().find(is_child)?.parse().ok()
}

/// Whether every thread of a process stands still.
fn is_stopped(process: u32) -> bool {
    let Ok(tasks) = fs::read_dir(format!("/proc/{process}/task")) else { return false };
    let states = tasks.filter_map(|task| fs::read_to_string(task.ok()?.path().join("stat")).ok());
    // The state stands behind the name, which is in brackets. Under a tracer a stopped thread shows `t`.
    let mut states =
        states.filter_map(|stat| stat.rsplit_once(") ").map(|(_, rest)| rest.starts_with(['T', 't'])));
    states.all(|stopped| stopped)
}

/// The files of a folder as they are now.
fn image(folder: &Path) -> Vec<(std::path::PathBuf, Vec<u8>)> {
    let mut files = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(next).unwrap().map(Result::unwrap) {
            if entry.file_type().unwrap().is_dir() {
                folders.push(entry.path());
            } else {
                let name = entry.path().strip_prefix(folder).unwrap().to_owned();
                files.push((name, fs::read(entry.path()).unwrap()));
            }
        }
    }
    files
}

/// What is on the disk when the power fails between two images.
fn lose_power(
    durable: &[(std::path::PathBuf, Vec<u8>)],
    written: &[(std::path::PathBuf, Vec<u8>)],
    target: &Path,
    random: &mut ChaCha8Rng,
) {
    // Nothing of it, all, or any part.
    let chance = [0, 10, 50, 90, 100][random.random_range(0..5)];
    for (name, new) in written {
        let old = durable.iter().find(|(other, _)| other == name).map(|(_, old)| old.as_slice());
        let old = old.unwrap_or_default();
        let mut bytes = new.clone();
        for (index, sector) in bytes.chunks_mut(SECTOR).enumerate() {
            if !random.random_ratio(chance, 100) {
                let before = old.get(index * SECTOR..).unwrap_or_default();
                let known = before.len().min(sector.len());
                sector[..known].copy_from_slice(&before[..known]);
                sector[known..].fill(0);
            }
        }
        let path = target.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_that_loses_power_holds_a_state_that_can_go_on() {
    assert!(Command::new("strace").arg("-V").output().is_ok(), "strace is missing: run scripts/setup");
    let (count, seed) = (setting("CAPSTAN_REGISTRY_CRASHES", 10), setting("CAPSTAN_REGISTRY_SEED", 1));
    let (start, mut random) = (Instant::now(), ChaCha8Rng::seed_from_u64(seed));
    let world = World::new(seed).await;
    let mut folder = tempfile::tempdir().unwrap();
    for _ in 0..count {
        // Each thread counts its own.
        let first = random.random_range(1..8);
        let trace = tempfile::NamedTempFile::new().unwrap();
        let stops = || fs::read_to_string(&trace).unwrap().matches("--- SIGSTOP").count();
        let mut command = Command::new("strace");
        command.args(["-f", "-qq", "-e", "trace=fdatasync", "-o"]).arg(trace.path()).arg("-e");
        command.arg(format!("inject=fdatasync:signal=SIGSTOP:when={first}+")).arg(this_program());
        let follower = follow(command, folder.path(), &world.client);
        until("the process", async || traced(&follower.0).is_some()).await;
        let process = traced(&follower.0).unwrap();
        until("the first sync", async || stops() > 0 && is_stopped(process)).await;
        let durable = image(folder.path());
        let before = stops();
        signal(process, "CONT");
        until("the second sync", async || stops() > before && is_stopped(process)).await;
        let written = image(folder.path());
        signal(process, "KILL");
        drop(follower);
        let after = tempfile::tempdir().unwrap();
        lose_power(&durable, &written, after.path(), &mut random);
        folder = after;
    }
    world.settle(folder.path()).await;
    println!("{count} power cuts, seed {seed}: the digest is right; {:?}", start.elapsed());
}
