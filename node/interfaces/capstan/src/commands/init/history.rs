//! Advice for when the execution clients have pruned the contract's old logs.

use daemon::config::NodeConfig;
use daemon::setup::execution_urls;
use registry::Probe;
use types::NetworkRules;

use crate::commands::CLIENT_TIMEOUT;
use crate::commands::doctor::start::{Logs, logs_from};

/// Blocks whose receipts a client must keep to continue from a checkpoint that nodes serve.
const BLOCKS_FOR_A_CHECKPOINT: u64 = 1_000;

/// Lists the ways to get the contract's history, with feasibility and duration. Empty if not needed.
pub(super) async fn list_options(config: &NodeConfig, rules: &NetworkRules) -> Vec<String> {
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
        (false, _) => format!("A registry checkpoint may not work: the client keeps {kept} blocks, and one needs up to {BLOCKS_FOR_A_CHECKPOINT}."),
        (true, false) => "A registry checkpoint works only for a key that is registered after it, as the client has no old headers. It takes minutes, and two epochs until shares sign.".to_owned(),
        (true, true) => "A registry checkpoint works, and takes minutes, and two epochs until shares sign.".to_owned(),
    };
    vec![
        "Another client works now, and takes minutes; a hosted one will do. Under [execution] in the configuration, add history_urls = [\"URL\"]."
            .to_owned(),
        format!("{checkpoint} Nobody publishes one yet: see CHECKPOINTS.md in the manual."),
        format!("A new sync of the client that keeps the receipts from block {} on works, and takes hours to days. CLIENTS.md has the flags.", rules.deploy_block),
    ]
}
