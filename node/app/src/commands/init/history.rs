//! The ways to the contract's history, for execution clients that have pruned it.

use daemon::config::NodeConfig;
use daemon::setup::execution_urls;
use registry::Probe;
use types::NetworkRules;

use crate::commands::CLIENT_TIMEOUT;
use crate::commands::doctor::start::{Logs, logs_from};

/// A client needs the receipts of so many blocks to go on from the checkpoints that nodes offer.
const BLOCKS_FOR_A_CHECKPOINT: u64 = 1_000;

/// Each way, whether it works with these clients, and how long it takes. Empty if the node needs none.
pub(super) async fn ways(config: &NodeConfig, rules: &NetworkRules) -> Vec<String> {
    let has_another = !config.checkpoint.sources.is_empty() || config.data_dir.join("registry").exists();
    if has_another || !matches!(logs_from(rules.deploy_block, config, rules).await, Logs::Pruned(_)) {
        return Vec::new();
    }
    let (mut kept, mut has_headers) = (0, false);
    for url in execution_urls(config).unwrap_or_default() {
        let Ok(client) = Probe::connect(&url, rules, CLIENT_TIMEOUT).await else { continue };
        kept =
            client.oldest_block(rules).await.map_or(0, |oldest| client.head.saturating_sub(oldest)).max(kept);
        has_headers |= client.has_header(rules.deploy_block).await == Some(true);
    }
    let checkpoint = match (kept >= BLOCKS_FOR_A_CHECKPOINT, has_headers) {
        (false, _) => format!("A checkpoint may not work: the client keeps {kept} blocks, and one needs up to {BLOCKS_FOR_A_CHECKPOINT}."),
        (true, false) => "A checkpoint works only for a key that is registered after it, as the client has no old headers. It takes minutes, and two epochs until shares sign.".to_owned(),
        (true, true) => "A checkpoint works, and takes minutes, and two epochs until shares sign.".to_owned(),
    };
    vec![
        "Another client works now, and takes minutes; a hosted one will do. Under [execution] in the configuration, add history_urls = [\"URL\"]."
            .to_owned(),
        format!("{checkpoint} Nobody publishes one yet: see CHECKPOINTS.md in the manual."),
        format!("A new sync of the client that keeps the receipts from block {} on works, and takes hours to days. CLIENTS.md has the flags.", rules.deploy_block),
    ]
}
