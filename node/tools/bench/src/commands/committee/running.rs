//! Four nodes at work in a scripted world.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Result, ensure};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use types::Slot;

use super::beacon_chain::{BeaconChain, SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use super::beacon_node::World;
use super::cluster::Cluster;
use super::node::{Node, Site};
use crate::commands::registry::chain::{Chain, Shape};
use crate::commands::registry::client;
use crate::commands::support::{capstan, unix_seconds};

/// The chain is this old, and some slots.
const EPOCHS: u64 = 1_000;
/// From the start of the nodes to the first slot in which they are all at work.
const WARM_UP_SECONDS: u64 = 60;
/// Execution blocks before the nodes start, the registrations in one of the first.
const HISTORY: u64 = 500;

pub struct Running {
    pub world: Arc<World>,
    pub execution: Arc<Chain>,
    pub nodes: Vec<Node>,
    /// The slot that has just begun: the first of an epoch.
    pub first: Slot,
    producer: JoinHandle<Result<()>>,
    pub folder: TempDir,
}

impl Running {
    /// Starts the world and the nodes, and waits until all are ready and connected.
    pub async fn start(cluster: Cluster) -> Result<Self> {
        Self::start_with(cluster, capstan()?, SECONDS_PER_SLOT).await
    }

    /// As [`Self::start`], with another program and slot length.
    pub async fn start_with(cluster: Cluster, program: PathBuf, slot_seconds: u64) -> Result<Self> {
        // The HTTP client asks for it, though nothing here is encrypted. It fails where there is one already.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let folder = tempfile::tempdir()?;
        let now = unix_seconds()?;
        let first = Slot((EPOCHS + 1) * SLOTS_PER_EPOCH);
        let start_slot = first.0 - WARM_UP_SECONDS / slot_seconds;
        let mut beacon = BeaconChain::new(now.saturating_sub(start_slot * slot_seconds), cluster.validators);
        beacon.slot_seconds = slot_seconds;
        let world = World::new(beacon);
        world.chain.propose(Slot(start_slot - 1))?;
        let producer = tokio::spawn(Arc::clone(&world).produce_blocks());

        let shape = Shape { first: 1, head: HISTORY, full: 0, grows: true };
        let execution = Chain::of(shape, BTreeMap::from([(2, cluster.logs)]), now);
        let execution = Arc::new(execution.with_block_seconds(slot_seconds));
        let url = client::serve(Arc::clone(&execution)).await?;
        let site = Site { slot_seconds, ..Site::of(program, folder.path(), url) };
        site.write_network()?;
        let mut nodes: Vec<Node> = Vec::new();
        for (place, key) in cluster.operators.iter().enumerate() {
            let beacon = world.serve(place).await?;
            let known: Vec<&str> = nodes.first().map(|node| node.record.as_str()).into_iter().collect();
            let node = Node::start(&site, &format!("operator-{}", place + 1), key, &beacon, &known)?;
            nodes.push(node);
        }
        world.until(first).await?;
        let others = nodes.len().saturating_sub(1);
        for node in &nodes {
            let status = node.get("/v1/status").await?;
            let connected = &status["peers"]["connected"];
            ensure!(
                status["ready"] == true && *connected == others,
                "a node is not ready with all others: {connected} peers, {}",
                status["not_ready_because"]
            );
        }
        Ok(Self { world, execution, nodes, first, producer, folder })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.producer.abort();
    }
}
