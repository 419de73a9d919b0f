//! Keeps the seats in the next sync committee known, so that maintenance can be planned. No duty depends on
//! it.

use std::sync::Arc;
use std::time::Duration;

use types::NetworkRules;

use crate::node::RunningNode;

/// Runs until it is dropped. The beacon nodes are asked once a period, and when validators are added.
pub(crate) async fn run(node: Arc<RunningNode>, rules: Arc<NetworkRules>) -> anyhow::Result<()> {
    let slot = Duration::from_millis(rules.slot_millis());
    let epoch = Duration::from_millis(rules.slot_millis().saturating_mul(rules.slots_per_epoch()));
    loop {
        tokio::time::sleep(slot).await;
        let Some(overview) = node.overview.load_full() else { continue };
        if let Err(error) = overview.foresee_sync_committee(&node.beacon).await {
            tracing::debug!(%error, "the next sync committee is not known yet");
            tokio::time::sleep(epoch).await;
        }
    }
}
