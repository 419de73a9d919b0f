//! A node on its first start, as an operator that none of the validators has.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use registry::{Nobody, Registry, RegistryConfig, RegistryError, RegistryStatus, Timing};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use types::rules::NetworkRules;
use url::Url;

use super::chain::CONTRACT;

/// A node that follows, in a folder that goes away with it.
pub struct Node {
    registry: Registry,
    task: JoinHandle<Result<(), RegistryError>>,
    pub folder: TempDir,
}

impl Node {
    /// Starts one at the block in which the contract was deployed.
    pub fn start(client: &Url, first: u64) -> Result<Self> {
        Self::polling(client, first, None)
    }

    /// The same, and it asks for the head this often.
    pub fn polling(client: &Url, first: u64, poll: Option<Duration>) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut rules =
            NetworkRules::from_toml(include_str!("../../../../../rules/types/samples/local.toml"))?;
        (rules.contract, rules.follow_distance, rules.deploy_block) = (CONTRACT, 0, first);
        let timing = Timing::of(&rules);
        let poll = poll.unwrap_or(timing.poll);
        let config = RegistryConfig {
            folder: folder.path().to_owned(),
            // Chains of a measurement stand still.
            timing: Timing { poll, stale_after: Duration::MAX, leave_after: Duration::MAX, ..timing },
            rules: Arc::new(rules),
            urls: vec![client.clone()],
            operator_key_text: "nobody of these".to_owned(),
        };
        let (registry, follower) = Registry::open(config, Arc::new(Nobody), Arc::new(Nobody))?;
        Ok(Self { registry, task: tokio::spawn(follower.run()), folder })
    }

    /// Waits until duties can begin at this block; returns how many validators there are.
    pub async fn ready(&self, head: u64) -> Result<usize> {
        let mut statuses = self.registry.statuses();
        let at_head = |status: &RegistryStatus| {
            status.is_healthy() && status.block.is_some_and(|block| block.number == head)
        };
        drop(statuses.wait_for(at_head).await?);
        Ok(self.registry.set().validators().len())
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.task.abort();
    }
}
