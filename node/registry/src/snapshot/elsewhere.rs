//! The state according to other execution clients: they are followed as a node follows its own, into a temporary folder.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use types::rules::NetworkRules;
use url::Url;

use super::copy::temporary_folder;
use super::{Result, Snapshot, SnapshotError};
use crate::error::RegistryError;
use crate::follower::handle::{Registry, RegistryConfig, Timing};
use crate::follower::status::RegistryStatus;
use crate::state::nobody::Nobody;

/// Clients that tell nothing new for so long are given up.
const PATIENCE: Duration = Duration::from_secs(60);
/// Between two looks, where nothing happens.
const LOOK: Duration = Duration::from_secs(1);

impl Snapshot {
    /// Reads the contract's whole history from execution clients, up to `block`. `progress` is told the last block that was read.
    ///
    /// When so many blocks are made meanwhile that `block` is out of reach, the state is that of a later one.
    ///
    /// # Errors
    /// No client answers, serves this chain, or has that block; no space for the time being.
    pub async fn of_clients(
        urls: &[Url],
        rules: &NetworkRules,
        block: u64,
        mut progress: impl FnMut(u64),
    ) -> Result<Self> {
        let folder = temporary_folder()?;
        // So far behind the head there is nothing to read: this tells where the head is.
        let head = read(&folder.path().join("head"), urls, rules, u64::MAX, &mut |_| {}).await?.head_block;
        let head = head.unwrap_or_default();
        let Some(distance) = head.checked_sub(block) else {
            let reason = format!("the execution client's head is block {head}, before block {block}");
            return Err(SnapshotError::Clients { reason });
        };
        let data = folder.path().join("data");
        read(&data, urls, rules, distance, &mut progress).await?;
        match Self::of_data_folder(&data, Some(block)) {
            Err(SnapshotError::Block { .. }) => Self::of_data_folder(&data, None),
            answer => answer,
        }
    }
}

/// Follows the clients until everything is read up to so many blocks below the head.
async fn read(
    folder: &Path,
    urls: &[Url],
    rules: &NetworkRules,
    follow_distance: u64,
    progress: &mut impl FnMut(u64),
) -> Result<RegistryStatus> {
    // Who compares wants to know, however long it takes.
    let (timing, mut rules) = (Timing { proven_first: u64::MAX, ..Timing::of(rules) }, rules.clone());
    rules.follow_distance = follow_distance;
    let config = RegistryConfig {
        folder: folder.to_owned(),
        rules: Arc::new(rules),
        urls: urls.to_vec(),
        // The contract takes any text for a key, so this one is nobody's by chance alone.
        operator_key_text: format!("nobody {:032x}", rand::random::<u128>()),
        timing,
    };
    let (registry, follower) = Registry::open(config, Arc::new(Nobody), Arc::new(Nobody))?;
    let mut following = Box::pin(follower.run());
    let mut statuses = registry.statuses();
    let (mut last, mut since) = (None, Instant::now());
    loop {
        let status = statuses.borrow_and_update().clone();
        if status.block_time.is_some() {
            return Ok(status);
        }
        if let Some(block) = status.block.filter(|block| Some(*block) != last) {
            (last, since) = (Some(block), Instant::now());
            progress(block.number);
        }
        if since.elapsed() > PATIENCE {
            let reason = status.problem.map_or_else(String::new, |problem| problem.to_string());
            return Err(SnapshotError::Clients { reason });
        }
        tokio::select! {
            ended = &mut following => return Err(ended.err().unwrap_or(RegistryError::Worker).into()),
            _ = statuses.changed() => {}
            () = tokio::time::sleep(LOOK) => {}
        }
    }
}
