//! Operator 1 and the other members of its committees, at work in a scripted world.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use tempfile::TempDir;
use types::Slot;

use super::options::{Client, Options};
use super::past::{self, Past};
use crate::commands::committee::anchor::{Anchor, Clients};
use crate::commands::committee::beacon_chain::{BeaconChain, SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use crate::commands::committee::beacon_node::World;
use crate::commands::committee::cluster::Cluster;
use crate::commands::committee::node::{Node, Site};
use crate::commands::registry::chain::{Chain, Log, Shape};
use crate::commands::registry::client;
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
const OWN_FOLDER: &str = "operator-1";
/// Between two looks at a node's status.
pub const LOOK: Duration = Duration::from_millis(500);

/// Who runs.
pub struct Cast<'a> {
    /// Of operator 1.
    pub client: &'a Client,
    pub cluster: &'a Cluster,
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
    site: Site,
    anchor: Option<Anchor>,
    _folder: TempDir,
}

impl Stage {
    /// Starts the world and the nodes.
    pub async fn start(cast: Cast<'_>, options: &Options, out: &mut impl Write) -> Result<Self> {
        Self::start_at(SECONDS_PER_SLOT, cast, options, out).await
    }

    /// The same with slots, and execution blocks, of so many seconds.
    pub async fn start_at(
        seconds: u64,
        cast: Cast<'_>,
        options: &Options,
        out: &mut impl Write,
    ) -> Result<Self> {
        // The HTTP client asks for it, though nothing here is encrypted. It fails where there is one already.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let Cast { client, cluster, mut past, nodes, niceness, warm_up } = cast;
        let warm_up = options.warm_up.unwrap_or(warm_up);
        ensure!(warm_up <= SLOTS_PER_EPOCH, "the warm-up cannot be longer than an epoch");
        let parent = options.folder.clone().unwrap_or_else(std::env::temp_dir);
        std::fs::create_dir_all(&parent)?;
        let folder = tempfile::Builder::new()
            .prefix("wide-")
            .disable_cleanup(options.folder.is_some())
            .tempdir_in(parent)?;
        let own_folder = folder.path().join(OWN_FOLDER);
        if let Some(data) = &past.data {
            past::copy(data, &own_folder.join("data"))?;
        }
        let watched = u64::try_from(cluster.validators.len())?;
        let mut beacon = BeaconChain::new(0, [cluster.validators.as_slice(), &past.coming].concat());
        beacon.slot_seconds = seconds;
        if past.is_forked {
            beacon.has_gloas = true;
            // Anchor would work on them in vain, while the other nodes sit out their first epoch.
            beacon.first_duties = FIRST_VOTES;
        }
        beacon.indices.extend(past.validators.iter().copied().zip(0..));
        let registered = beacon.indices.len() - past.coming.len();
        let now = unix_seconds()?;
        beacon.genesis = now - (FIRST_VOTES.0 - warm_up) * seconds;
        beacon.propose(Slot(FIRST_VOTES.0 - warm_up - 1))?;
        let world = World::new(beacon);
        tokio::spawn(Arc::clone(&world).produce_blocks());
        let known_operators = if past.is_forked { cluster.operators.len() } else { 0 };
        let execution = chain(std::mem::take(&mut past.logs), &cluster.logs[known_operators..], now, seconds);
        let url = client::serve(Arc::clone(&execution)).await?;

        let mut site = Site::new(folder.path(), url)?;
        site.fork = options.fork;
        site.has_glamsterdam = past.is_forked;
        site.slot_seconds = seconds;
        site.program = options.program.clone().unwrap_or(site.program);
        site.write_network()?;
        let (own_key, other_keys) = cluster.operators[..nodes].split_first().context("no node")?;
        let beacon = world.serve(0).await?;
        let started = Instant::now();
        let (anchor, node) = match client {
            Client::Capstan => (None, Node::start(&site, OWN_FOLDER, own_key, &beacon, &[])?),
            Client::Anchor(program) => {
                let execution = Arc::clone(&execution);
                let clients = Clients { beacon: &beacon, beacon_chain: &world.chain, execution };
                let (anchor, node) = Anchor::start(program, &site, OWN_FOLDER, own_key, clients).await?;
                (Some(anchor), node)
            }
        };
        site.niceness = niceness;
        if past.is_forked {
            let own_logs = chain(BTreeMap::new(), &cluster.logs, now, seconds);
            site.execution = client::serve(own_logs).await?;
            // That check takes a second peer id, and Anchor 1.5 distrusts more than ten on one address.
            "[safety]\ndetect_duplicate_instance = false\n".clone_into(&mut site.settings);
        }
        let mut others = Vec::<Node>::new();
        for (place, key) in (1..).zip(other_keys) {
            let beacon = world.serve(place).await?;
            let known: Vec<&str> =
                [&node].into_iter().chain(&others).map(|one| one.record.as_str()).collect();
            others.push(Node::start(&site, &format!("operator-{}", place + 1), key, &beacon, &known)?);
        }
        site.niceness = 0;
        writeln!(
            out,
            "operator 1 is {client}, process {}, and logs in {}",
            node.pid(),
            own_folder.display()
        )?;
        Ok(Self {
            world,
            execution,
            watched,
            node,
            others,
            started,
            registered,
            site,
            anchor,
            _folder: folder,
        })
    }

    /// Operator 1's data directory.
    pub fn data(&self) -> PathBuf {
        self.site.folder.join(OWN_FOLDER).join("data")
    }

    fn ensure_it_runs(&self) -> Result<()> {
        if self.node.has_ended() {
            let log = std::fs::read_to_string(self.site.folder.join(OWN_FOLDER).join("log"))?;
            bail!("operator 1 has ended: {}", log.lines().last().unwrap_or_default());
        }
        Ok(())
    }

    /// Operator 1's status; `None` while it does not answer.
    pub async fn status(&self) -> Result<Option<Value>> {
        self.ensure_it_runs()?;
        Ok(self.node.get("/v1/status").await.ok())
    }

    /// Whether operator 1 says that it has read the whole registry, and can begin its duties.
    pub async fn has_synced(&self) -> Result<bool> {
        self.ensure_it_runs()?;
        match &self.anchor {
            Some(anchor) => anchor.has_synced(),
            None => {
                Ok(self.status().await?.is_some_and(|status| self.knows_all(&status) && has_started(&status)))
            }
        }
    }

    /// Stops operator 1, and starts it again.
    pub fn restart(&mut self) -> Result<()> {
        self.node.stop("-TERM")?;
        let folder = self.site.folder.join(OWN_FOLDER);
        std::fs::rename(folder.join("log"), folder.join("log.before-restart"))?;
        self.started = Instant::now();
        self.node.process =
            self.anchor.as_ref().map_or_else(|| self.site.launch(OWN_FOLDER), Anchor::launch)?;
        Ok(())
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
    fn knows_all(&self, status: &Value) -> bool {
        reaches(&status["validators"]["known"], self.registered)
    }

    /// Waits until every node is ready and operator 1 is connected to all. That must be before the first
    /// votes: a node that arms its shares later is silent for an epoch, and the others lose the rounds that
    /// it leads.
    pub async fn ready(&self, out: &mut impl Write) -> Result<()> {
        loop {
            let status = self.status().await?.unwrap_or_default();
            let peers = &status["peers"]["connected"];
            // Anchor tells only the first. If it lacks peers, attestations are missing.
            let is_connected = is_ready(&status) && reaches(peers, self.others.len());
            if self.has_synced().await? && (self.anchor.is_some() || is_connected) {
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

/// An execution chain on which `own` logs follow the `earlier` ones. `now` are the Unix seconds of its head.
fn chain(mut earlier: BTreeMap<u64, Vec<Log>>, own: &[Log], now: u64, block_seconds: u64) -> Arc<Chain> {
    let first = past::end_of(&earlier);
    earlier.extend((first..).zip(own.chunks(IN_A_BLOCK).map(<[Log]>::to_vec)));
    let shape = Shape { first: 1, head: past::end_of(&earlier) + SINCE, full: 0, grows: true };
    Arc::new(Chain::of(shape, earlier, now).with_block_seconds(block_seconds))
}

/// Whether a node has its clients, its registry and its shares.
fn has_started(status: &Value) -> bool {
    use health::Code::{Connecting, Preparing, RegistrySyncing, Starting};
    let is_of_a_start = |code: &Value| {
        [Connecting, Starting, RegistrySyncing, Preparing].iter().any(|one| code == one.name())
    };
    status["not_ready_codes"].as_array().is_some_and(|codes| !codes.iter().any(is_of_a_start))
}

/// A new node sits out the epoch of the warm-up, and says so once it has looked at its duties. Nothing else
/// may be in its way.
fn is_ready(status: &Value) -> bool {
    let sits_out = |code: &Value| code == health::Code::SittingOut.name();
    status["not_ready_codes"].as_array().is_some_and(|codes| codes.iter().all(sits_out))
}

fn reaches(count: &Value, least: usize) -> bool {
    count.as_u64() >= u64::try_from(least).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_that_only_sits_out_is_ready_and_one_without_peers_has_started() {
        let judged = |codes: &[&str]| {
            let status = json!({ "not_ready_codes": codes });
            (has_started(&status), is_ready(&status))
        };
        assert_eq!(judged(&["sitting_out"]), (true, true));
        assert_eq!(judged(&["sitting_out", "no_peers"]), (true, false));
        assert_eq!(judged(&["preparing"]), (false, false));
        assert!(!has_started(&Value::Null) && !is_ready(&Value::Null));
    }
}
