//! Operator 1 and the other members of its committees, at work in a scripted world.

use std::io::Write;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use tempfile::TempDir;
use types::Slot;

use super::options::Options;
use super::past::{self, Past};
use crate::commands::committee::beacon_chain::{BeaconChain, SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use crate::commands::committee::beacon_node::World;
use crate::commands::committee::cluster::Cluster;
use crate::commands::committee::node::{Node, Site};
use crate::commands::registry::chain::{Chain, Shape};
use crate::commands::registry::client::{self, Pace};
use crate::commands::support::unix_seconds;

/// The first slot with votes: new shares sign from the next epoch on. It is not measured, as all is done for
/// the first time in it.
pub const FIRST_VOTES: Slot = Slot(1_001 * SLOTS_PER_EPOCH);
/// The first slot that is measured.
pub const FIRST_SLOT: Slot = Slot(FIRST_VOTES.0 + 1);
/// Own registrations in an execution block.
const IN_A_BLOCK: usize = 100;
/// Execution blocks after the last of them: a new validator waits for two epochs.
const SINCE: u64 = 5 * SLOTS_PER_EPOCH;
/// Between two looks at a node's status.
pub const LOOK: Duration = Duration::from_millis(500);

/// Who runs.
pub struct Cast {
    pub cluster: Cluster,
    pub past: Past,
    /// The first so many operators of the cluster have a node.
    pub nodes: usize,
    /// Of all nodes but operator 1's.
    pub niceness: u8,
    /// Slots from the start of the nodes to the first votes, unless the command line names another number.
    pub warm_up: u64,
}

/// The chains are served until the runtime ends.
pub struct Stage {
    pub world: Arc<World>,
    pub execution: Arc<Chain>,
    /// Validators whose votes are measured: the first of the beacon chain's own, without those that come
    /// later.
    pub watched: u64,
    /// Operator 1.
    pub node: Node,
    pub others: Vec<Node>,
    pub started: Instant,
    /// Validators that operator 1 must know at least.
    registered: usize,
    log: PathBuf,
    _folder: TempDir,
}

impl Stage {
    /// Starts the world and the nodes.
    pub async fn start(cast: Cast, options: &Options, out: &mut impl Write) -> Result<Self> {
        Self::start_at(SECONDS_PER_SLOT, cast, options, out).await
    }

    /// The same with slots, and execution blocks, of so many seconds.
    pub async fn start_at(seconds: u64, cast: Cast, options: &Options, out: &mut impl Write) -> Result<Self> {
        // The HTTP client asks for it, though nothing here is encrypted. It fails where there is one already.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let Cast { cluster, mut past, nodes, niceness, warm_up } = cast;
        let warm_up = options.warm_up.unwrap_or(warm_up);
        ensure!(warm_up <= SLOTS_PER_EPOCH, "the warm-up cannot be longer than an epoch");
        let parent = options.folder.clone().unwrap_or_else(std::env::temp_dir);
        std::fs::create_dir_all(&parent)?;
        let folder = tempfile::Builder::new()
            .prefix("wide-")
            .disable_cleanup(options.folder.is_some())
            .tempdir_in(parent)?;
        let own_folder = folder.path().join("operator-1");
        if let Some(data) = &past.data {
            past::copy(data, &own_folder.join("data"))?;
            writeln!(
                out,
                "the strangers' rows are written into operator 1's registry, not read from the chain"
            )?;
        }
        let first = past.end();
        for (place, log) in cluster.logs.into_iter().enumerate() {
            past.logs.entry(first + u64::try_from(place / IN_A_BLOCK)?).or_default().push(log);
        }
        let (watched, coming) = (u64::try_from(cluster.validators.len())?, past.coming.len());
        let mut beacon = BeaconChain::new(0, [cluster.validators, std::mem::take(&mut past.coming)].concat());
        beacon.slot_seconds = seconds;
        beacon.indices.extend(past.validators.iter().copied().zip(0..));
        let (registered, now) = (beacon.indices.len() - coming, unix_seconds()?);
        beacon.genesis = now - (FIRST_VOTES.0 - warm_up) * seconds;
        beacon.propose(Slot(FIRST_VOTES.0 - warm_up - 1))?;
        let world = World::new(beacon);
        tokio::spawn(Arc::clone(&world).produce_blocks());
        let shape = Shape { first: 1, head: past.end() + SINCE, full: 0, grows: true };
        let execution = Arc::new(Chain::of(shape, past.logs, now).with_block_seconds(seconds));
        let url = client::serve(Arc::clone(&execution), Pace::default()).await?;

        let mut site = Site { fork: options.fork, slot_seconds: seconds, ..Site::new(folder.path(), url)? };
        site.program = options.program.clone().unwrap_or(site.program);
        site.write_network()?;
        let (started, mut all) = (Instant::now(), Vec::<Node>::new());
        for (place, key) in cluster.operators.iter().take(nodes).enumerate() {
            let beacon = world.serve(place).await?;
            let known: Vec<&str> = all.iter().map(|node| node.record.as_str()).collect();
            all.push(Node::start(&site, &format!("operator-{}", place + 1), key, &beacon, &known)?);
            site.niceness = niceness;
        }
        let mut all = all.into_iter();
        let (node, others) = (all.next().context("no node")?, all.collect());
        let log = own_folder.join("log");
        let (program, pid) = (site.program.display(), node.pid());
        writeln!(out, "operator 1 is process {pid} of {program}, and logs to {}", log.display())?;
        Ok(Self { world, execution, watched, node, others, started, registered, log, _folder: folder })
    }

    /// Operator 1's status; `None` while it does not answer.
    pub async fn status(&self) -> Result<Option<Value>> {
        if self.node.has_ended() {
            let log = std::fs::read_to_string(&self.log)?;
            bail!("operator 1 has ended: {}", log.lines().last().unwrap_or_default());
        }
        Ok(self.node.get("/v1/status").await.ok())
    }

    /// Fails if another node has exited: operator 1 would have less to do than the yardstick counts.
    pub fn ensure_others_run(&self) -> Result<()> {
        for (operator, node) in (2..).zip(&self.others) {
            ensure!(!node.has_ended(), "operator {operator} has ended: --folder keeps its log");
        }
        Ok(())
    }

    /// Confines this process and the other nodes to the last core, and operator 1 to the rest. What still
    /// delays operator 1 is then its own work.
    pub fn move_peers_to_last_core(&self) -> Result<()> {
        let last = std::thread::available_parallelism()?.get() - 1;
        ensure!(last > 0, "--apart needs two cores");
        let peers = self.others.iter().map(Node::pid).chain([std::process::id()]);
        let own = (self.node.pid(), format!("0-{}", last - 1));
        for (pid, cores) in peers.map(|pid| (pid, last.to_string())).chain([own]) {
            let arguments = ["--all-tasks", "--cpu-list", "--pid", &cores, &pid.to_string()];
            let output = Command::new("taskset").args(arguments).output();
            let output = output.context("cannot run taskset: apt-get install util-linux")?;
            ensure!(output.status.success(), "taskset: {}", String::from_utf8_lossy(&output.stderr).trim());
        }
        Ok(())
    }

    /// Whether every registration is in the registry of which this is the status.
    pub fn knows_all(&self, status: &Value) -> bool {
        reaches(&status["validators"]["known"], self.registered)
    }

    /// Waits until every node is ready and operator 1 is connected to all. That must be before the first
    /// votes: a node that arms its shares later is silent for an epoch, and the others lose the rounds that
    /// it leads.
    pub async fn ready(&self, out: &mut impl Write) -> Result<()> {
        loop {
            let status = self.status().await?.unwrap_or_default();
            let peers = &status["peers"]["connected"];
            if is_ready(&status) && self.knows_all(&status) && reaches(peers, self.others.len()) {
                break;
            }
            self.wait_for(1, &status).await?;
        }
        let (seconds, millis) = (self.started.elapsed().as_secs(), self.node.processor_millis()?);
        let memory = self.node.memory_kib()? / 1_024;
        writeln!(out, "ready after {seconds} s, with {millis} ms of processor time and {memory} MiB")?;
        for (operator, node) in (2..).zip(&self.others) {
            loop {
                let status = node.get("/v1/status").await.unwrap_or_default();
                if is_ready(&status) {
                    break;
                }
                self.wait_for(operator, &status).await?;
            }
        }
        Ok(writeln!(out, "all nodes are ready after {} s", self.started.elapsed().as_secs())?)
    }

    /// Gives an operator that is not ready a little more time, if there is any.
    async fn wait_for(&self, operator: usize, status: &Value) -> Result<()> {
        tokio::time::sleep(LOOK).await;
        ensure!(
            self.world.now()?.0 < FIRST_VOTES,
            "operator {operator} is not ready, with {} validators and {} peers ({}): give a longer --warm-up",
            status["validators"]["known"],
            status["peers"]["connected"],
            status["not_ready_because"]
        );
        Ok(())
    }

    /// When a slot begins.
    pub fn start_of(&self, slot: Slot) -> Result<Instant> {
        let ((now, into), at) = (self.world.now()?, Instant::now());
        let ahead = slot.0.checked_sub(now.0).context("the measurement has fallen behind the slots")?;
        Ok(at + Duration::from_secs(ahead * self.world.chain.slot_seconds) - into)
    }
}

/// A new node sits out the epoch of the warm-up, and says so once it has looked at its duties. Nothing else
/// may be in its way.
fn is_ready(status: &Value) -> bool {
    if let Some(codes) = status["not_ready_codes"].as_array() {
        return codes.iter().all(|code| code == health::Code::SittingOut.name());
    }
    // The baseline of `relay` reports its reasons only as sentences.
    let sits_out =
        |why: &Value| why.as_str().is_some_and(|why| why.starts_with("the shares were reactivated"));
    status["not_ready_because"].as_array().is_some_and(|reasons| reasons.iter().all(sits_out))
}

fn reaches(count: &Value, least: usize) -> bool {
    count.as_u64() >= u64::try_from(least).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_may_only_sit_out_whether_or_not_it_reports_codes() {
        let sits_out = "the shares were reactivated and attest from the next epoch";
        assert!(is_ready(&json!({"not_ready_codes": ["sitting_out"]})));
        assert!(is_ready(&json!({"not_ready_because": [sits_out]})));
        assert!(!is_ready(&json!({"not_ready_codes": ["disk_full"], "not_ready_because": [sits_out]})));
        assert!(!is_ready(&json!({"not_ready_because": [sits_out, "no peers"]})));
        assert!(!is_ready(&Value::Null));
    }
}
