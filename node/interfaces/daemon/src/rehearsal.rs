//! A dry run of a first start from the configured checkpoint, for commands that warn in advance. The data
//! directory is untouched.

use std::sync::Arc;
use std::time::Duration;

use common::time::unix_time;
use crypto::rsa::OperatorPublicKey;
pub use registry::NotTaken;
use registry::{RegistryConfig, Rehearsed, ShareOpener, Timing};
use types::NetworkRules;
use url::Url;

use crate::checkpoints::{Fetcher, unproven_shares};
use crate::config::NodeConfig;
use crate::setup::key_text;

/// The operator whose shares are tried.
pub struct Operator {
    /// Its key.
    pub key: OperatorPublicKey,
    /// The private key, or the remote signer. Without one no share is decrypted.
    pub opener: Option<Arc<dyn ShareOpener>>,
}

/// Result of a checkpoint dry run.
#[derive(Debug)]
pub struct Rehearsal {
    /// The checkpoint, and our shares.
    pub taken: Rehearsed,
    /// Sources that offer it.
    pub sources: usize,
    /// Problems with other sources.
    pub warnings: Vec<String>,
    /// The longest time from now to the epoch in which all of `taken.signing` attest, without the
    /// doppelganger check.
    pub wait: Duration,
}

/// A share attests from the next epoch, and no earlier than the second epoch after its registration. Only a
/// beacon node knows where epochs begin.
fn longest_wait(epoch: Duration, since_block: Duration) -> Duration {
    epoch.saturating_mul(2).saturating_sub(since_block).max(epoch)
}

fn parse_urls(urls: &[String]) -> Result<Vec<Url>, NotTaken> {
    let urls: Result<_, url::ParseError> = urls.iter().map(|url| url.parse()).collect();
    urls.map_err(|error| NotTaken::Unconfirmed(format!("invalid URL of an execution client: {error}")))
}

/// Does all that a first start does with a checkpoint, in a temporary directory; `None` without
/// `checkpoint.sources`. On a public network this takes minutes.
pub async fn rehearse(
    config: &NodeConfig,
    rules: &NetworkRules,
    operator: Option<Operator>,
) -> Option<Result<Rehearsal, NotTaken>> {
    config.checkpoint.sources()?;
    Some(run(config, Arc::new(rules.clone()), operator).await)
}

async fn run(
    config: &NodeConfig,
    rules: Arc<NetworkRules>,
    operator: Option<Operator>,
) -> Result<Rehearsal, NotTaken> {
    let fetcher = Arc::new(Fetcher::of(config, &rules));
    let epoch = Duration::from_millis(rules.slot_millis().saturating_mul(rules.slots_per_epoch()));
    let registry = RegistryConfig {
        folder: std::env::temp_dir(),
        timing: Timing::of(&rules),
        rules,
        urls: parse_urls(&config.execution.urls)?,
        operator_key_text: key_text(operator.as_ref().map(|operator| &operator.key)),
    };
    let (history, opener) = (parse_urls(&config.execution.history_urls)?, operator.and_then(|it| it.opener));
    let source = Arc::<Fetcher>::clone(&fetcher);
    let taken =
        Box::pin(registry::rehearse(registry, &history, opener, source, unproven_shares(config))).await?;
    let wait = longest_wait(epoch, unix_time().saturating_sub(Duration::from_secs(taken.since)));
    let (sources, warnings) = fetcher.last();
    Ok(Rehearsal { taken, sources, warnings, wait })
}

#[cfg(test)]
mod tests {
    use types::Slot;
    use vault::WatermarkFloor;

    use super::*;

    #[test]
    fn no_floor_makes_a_share_wait_longer_than_is_told() {
        let rules = NetworkRules::from_toml(include_str!("../../../rules/types/samples/local.toml")).unwrap();
        let slots = rules.slots_per_epoch();
        let mut is_reached = false;
        for (block, now) in (0..slots).flat_map(|block| (block..4 * slots).map(move |now| (block, now))) {
            let floor = WatermarkFloor::for_new_share(&rules, rules.epoch_of(Slot(block)), Slot(now), None);
            let waits = rules.first_slot(floor.target.next()).get() - now;
            let told = longest_wait(Duration::from_secs(slots), Duration::from_secs(now - block)).as_secs();
            assert!(waits <= told, "block {block}, now {now}");
            is_reached |= waits == told;
        }
        assert!(is_reached);
    }
}
