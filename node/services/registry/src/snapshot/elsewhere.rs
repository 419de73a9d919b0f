//! Builds a snapshot from other execution clients, by syncing from them, as a node would, into a temporary
//! directory.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use types::rules::NetworkRules;
use url::Url;

use super::copy::temporary_dir;
use super::{Result, Snapshot, SnapshotError};
use crate::error::RegistryError;
use crate::follower::handle::{Registry, RegistryConfig, Timing};
use crate::follower::status::RegistryStatus;
use crate::state::nobody::Nobody;

/// Give up if no new block is read for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval between checks while idle.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Snapshot {
    /// Syncs the contract's whole history from execution clients, up to `block`. `progress` gets the last
    /// block read.
    ///
    /// If the chain advances so far meanwhile that `block` is out of reach, a later block's state is
    /// returned.
    ///
    /// # Errors
    /// No client responds, serves this chain, or has that block; or no temporary disk space.
    pub async fn of_clients(
        urls: &[Url],
        rules: &NetworkRules,
        block: u64,
        mut progress: impl FnMut(u64),
    ) -> Result<Self> {
        let dir = temporary_dir()?;
        // A huge follow distance reads no blocks, but finds the head.
        let head = read(&dir.path().join("head"), urls, rules, u64::MAX, &mut |_| {}).await?.head_block;
        let head = head.unwrap_or_default();
        let Some(distance) = head.checked_sub(block) else {
            let reason = format!("the execution client's head is block {head}, before block {block}");
            return Err(SnapshotError::Clients { reason });
        };
        let data = dir.path().join("data");
        read(&data, urls, rules, distance, &mut progress).await?;
        match Self::of_data_folder(&data, Some(block)) {
            Err(SnapshotError::Block { .. }) => Self::of_data_folder(&data, None),
            answer => answer,
        }
    }
}

/// Syncs from the clients up to `follow_distance` blocks below the head.
async fn read(
    dir: &Path,
    urls: &[Url],
    rules: &NetworkRules,
    follow_distance: u64,
    progress: &mut impl FnMut(u64),
) -> Result<RegistryStatus> {
    // Verify every block, however long it takes.
    let (timing, mut rules) = (Timing { proven_first: u64::MAX, ..Timing::of(rules) }, rules.clone());
    rules.follow_distance = follow_distance;
    let config = RegistryConfig {
        folder: dir.to_owned(),
        rules: Arc::new(rules),
        urls: urls.to_vec(),
        // The contract accepts any text as a key, so use a random one that nobody has.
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
        if since.elapsed() > STALL_TIMEOUT {
            let reason = status.problem.map_or_else(String::new, |problem| problem.to_string());
            return Err(SnapshotError::Clients { reason });
        }
        tokio::select! {
            ended = &mut following => return Err(ended.err().unwrap_or(RegistryError::Worker).into()),
            _ = statuses.changed() => {}
            () = tokio::time::sleep(POLL_INTERVAL) => {}
        }
    }
}
