//! Checks whether the unused execution clients could take over. The registry does not call them until it
//! needs one, and then it is too late to learn that they are down.
//!
//! **Bound**: one entry for each of `execution.urls`, and two small calls to each spare in [`PAUSE_SLOTS`].

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use execution::{CallError, Clients};
use futures::future::join_all;
use health::Reason;
use registry::{Registry, RegistryStatus};
use tokio::sync::watch;
use types::NetworkRules;
use url::Url;

/// A minute on the main network.
const PAUSE_SLOTS: u64 = 5;
/// For one call.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Blocks that a spare may be behind the client in use.
const MAX_BLOCKS_BEHIND: u64 = 32;

/// Client names, each with its problem.
type ClientProblems = Vec<(Arc<str>, String)>;

/// The latest check's results.
#[derive(Clone, Default)]
pub struct SpareClients(Arc<ArcSwap<ClientProblems>>);

impl SpareClients {
    /// A reason per unusable spare client.
    pub(crate) fn reasons(&self, registry: &RegistryStatus) -> Vec<Reason> {
        let found = self.0.load();
        let spares = found.iter().filter(|(name, _)| registry.endpoint.as_deref() != Some(&**name));
        spares
            .map(|(name, why)| Reason::SpareExecutionClientDown { name: name.to_string(), why: why.clone() })
            .collect()
    }

    /// Checks forever.
    pub(crate) async fn watch(
        self,
        mut urls: watch::Receiver<Vec<Url>>,
        rules: Arc<NetworkRules>,
        registry: Registry,
    ) {
        let mut clients = Clients::new(&urls.borrow_and_update(), TIMEOUT);
        clients.changes = Some(urls);
        loop {
            tokio::time::sleep(Duration::from_millis(rules.slot_millis().saturating_mul(PAUSE_SLOTS))).await;
            clients.update();
            let status = registry.status();
            self.0.store(Arc::new(check_spares(&clients, rules.chain_id, &status).await));
        }
    }
}

async fn check_spares(clients: &Clients, chain: u64, registry: &RegistryStatus) -> ClientProblems {
    // While no client is in use, the registry tries and reports each.
    let Some(in_use) = registry.endpoint.as_deref() else { return Vec::new() };
    let spares = (0..clients.count()).filter(|place| clients.count() > 1 && *clients.name(*place) != *in_use);
    let flaws = spares.map(|place| async move {
        let flaw = check_client(clients, place, chain, registry.head_block.unwrap_or_default()).await;
        Some((clients.name(place), flaw.unwrap_or_else(|error| Some(error.to_string()))?))
    });
    join_all(flaws).await.into_iter().flatten().collect()
}

async fn check_client(
    clients: &Clients,
    place: usize,
    ours: u64,
    head: u64,
) -> Result<Option<String>, CallError> {
    let client = clients.connect(place).await?;
    let chain = client.chain_id().await?;
    if chain != ours {
        return Ok(Some(format!("it serves chain {chain}, not {ours}")));
    }
    let behind = head.saturating_sub(client.head().await?.number());
    Ok((behind > MAX_BLOCKS_BEHIND).then(|| format!("it is {behind} blocks behind")))
}

#[cfg(test)]
mod tests {
    use test_support::execution::chain::Chain;
    use test_support::execution::client::{Backend, Running};

    use super::*;

    async fn client(blocks: u64) -> Running {
        let mut chain = Chain::new();
        chain.mine_empty(blocks);
        Running::start(&Backend::new(chain)).await
    }

    #[tokio::test]
    async fn a_spare_that_is_down_behind_or_on_another_chain_is_named_and_the_client_in_use_never() {
        let (in_use, good, behind, down) =
            (client(0).await, client(100).await, client(1).await, client(0).await);
        let clients = Clients::new(&[&in_use, &good, &behind, &down].map(Running::http), TIMEOUT);
        down.stop().await;
        let chain = clients.connect(1).await.unwrap().chain_id().await.unwrap();
        let using = |place| RegistryStatus {
            endpoint: Some(clients.name(place).to_string()),
            head_block: Some(100),
            ..RegistryStatus::default()
        };
        let found = check_spares(&clients, chain, &using(0)).await;
        assert_eq!(
            found.iter().map(|(name, _)| Arc::clone(name)).collect::<Vec<_>>(),
            [clients.name(2), clients.name(3)]
        );
        assert!(found[0].1.ends_with("blocks behind"), "{found:?}");
        assert!(check_spares(&clients, chain + 1, &using(0)).await[0].1.starts_with("it serves chain"));

        let spares = SpareClients(Arc::new(ArcSwap::from_pointee(found)));
        assert_eq!([0, 3].map(|place| spares.reasons(&using(place)).len()), [2, 1]);
    }
}
