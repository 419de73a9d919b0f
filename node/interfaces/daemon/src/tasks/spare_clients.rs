//! Checks whether the unused execution clients could take over. The registry does not call them until it
//! needs one, and then it is too late to learn that they are down.
//!
//! **Bound**: one entry for each of `execution.urls`. Each spare gets two small calls in [`PAUSE_SLOTS`], and
//! a few more, one of them for a block's receipts, in every [`THOROUGH_EVERY`]th round and while it is in
//! doubt.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use execution::{CallError, Clients, reading};
use futures::future::join_all;
use health::Reason;
use registry::{Registry, RegistryStatus};
use tokio::sync::watch;
use types::NetworkRules;
use url::Url;

/// A minute on the main network.
const PAUSE_SLOTS: u64 = 5;
/// Rounds between two checks of all that the registry needs. Providers charge much for receipts.
const THOROUGH_EVERY: u64 = 10;
/// For one call.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Blocks that a spare may be behind the client in use.
const MAX_BLOCKS_BEHIND: u64 = 4;

/// What a round of checks found.
#[derive(Default)]
struct Findings {
    /// When the round began. It supersedes the registry's earlier failures.
    began: Option<Instant>,
    /// By client name.
    problems: BTreeMap<String, String>,
}

impl Findings {
    /// The unused clients that have failed, in this round or since in use, each with its problem.
    fn with_failures_of(&self, registry: &RegistryStatus) -> BTreeMap<String, String> {
        let mut problems = self.problems.clone();
        for (name, failure) in &registry.failures {
            if self.began.is_none_or(|began| failure.at >= began) {
                problems.insert(name.clone(), failure.why.clone());
            }
        }
        problems.retain(|name, _| registry.endpoint.as_ref().is_some_and(|in_use| in_use != name));
        problems
    }
}

/// The latest check's results.
#[derive(Clone, Default)]
pub struct SpareClients(Arc<ArcSwap<Findings>>);

impl SpareClients {
    /// A reason per unusable spare client.
    pub(crate) fn reasons(&self, registry: &RegistryStatus) -> Vec<Reason> {
        let problems = self.0.load().with_failures_of(registry);
        problems.into_iter().map(|(name, why)| Reason::SpareExecutionClientDown { name, why }).collect()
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
        for round in 0..u64::MAX {
            tokio::time::sleep(Duration::from_millis(rules.slot_millis().saturating_mul(PAUSE_SLOTS))).await;
            clients.update();
            let began = Instant::now();
            let status = registry.status();
            let check = Check {
                clients: &clients,
                chain: rules.chain_id,
                registry: &status,
                has_finality: has_finality(&registry),
                is_thorough: round.is_multiple_of(THOROUGH_EVERY),
                in_doubt: self.0.load().with_failures_of(&status),
            };
            let problems = check.spares().await;
            for (client, why) in problems.iter().filter(|(name, _)| !check.in_doubt.contains_key(*name)) {
                tracing::warn!(%client, %why, "fallback execution client could not take over: see its log");
            }
            self.0.store(Arc::new(Findings { began: Some(began), problems }));
        }
    }
}

fn has_finality(registry: &Registry) -> bool {
    registry.activity().borrow().as_ref().is_some_and(|activity| activity.finalized.is_some())
}

/// One round of checks.
struct Check<'a> {
    clients: &'a Clients,
    chain: u64,
    registry: &'a RegistryStatus,
    /// The client in use reports a finalized block.
    has_finality: bool,
    is_thorough: bool,
    /// These get the thorough check in any round.
    in_doubt: BTreeMap<String, String>,
}

impl Check<'_> {
    async fn spares(&self) -> BTreeMap<String, String> {
        // While no client is in use, the registry tries and reports each.
        let Some(in_use) = self.registry.endpoint.as_deref() else { return BTreeMap::new() };
        let count = self.clients.count();
        let spares = (0..count).filter(|place| count > 1 && *self.clients.name(*place) != *in_use);
        let flaws = spares.map(|place| async move {
            let flaw = Box::pin(self.client(place)).await.unwrap_or_else(|error| Some(error.to_string()));
            Some((self.clients.name(place).to_string(), flaw?))
        });
        join_all(flaws).await.into_iter().flatten().collect()
    }

    async fn client(&self, place: usize) -> Result<Option<String>, CallError> {
        let client = self.clients.connect_raced(place, self.chain).await?;
        let chain = client.chain_id().await?;
        if chain != self.chain {
            return Ok(Some(format!("it serves chain {chain}, not {}", self.chain)));
        }
        let head = client.head().await?;
        let behind = self.registry.head_block.unwrap_or_default().saturating_sub(head.number());
        if behind > MAX_BLOCKS_BEHIND {
            return Ok(Some(format!("it is {behind} blocks behind")));
        }
        if !self.is_thorough && !self.in_doubt.contains_key(&*client.name) {
            return Ok(None);
        }
        reading::check_serves_blocks(&client, &head).await?;
        let lacks_finality = self.has_finality && client.finalized().await?.is_none();
        Ok(lacks_finality.then(|| "it reports no finalized block".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use registry::ClientFailure;
    use test_support::execution::chain::Chain;
    use test_support::execution::client::{Backend, Running, Script};
    use test_support::execution::illness::{Illness, Question, Symptom};

    use super::*;

    async fn client(blocks: u64, script: Script) -> Running {
        let mut chain = Chain::new();
        (0..blocks).for_each(|_| chain.mine_among(&[], 1));
        let backend = Backend::new(chain);
        *backend.script() = Script { receipts: true, ..script };
        Running::start(&backend).await
    }

    fn using(name: &str) -> RegistryStatus {
        RegistryStatus { endpoint: Some(name.to_owned()), head_block: Some(100), ..RegistryStatus::default() }
    }

    /// What a thorough check finds of a spare, and what a quick one does.
    async fn flaws(spare: &Running) -> [Option<String>; 2] {
        let in_use = client(0, Script::plain()).await;
        let clients = Clients::new(&[in_use.http(), spare.http()], TIMEOUT);
        let registry = using(&clients.name(0));
        let find = async |is_thorough| {
            let check = Check {
                clients: &clients,
                chain: Script::plain().chain_id,
                registry: &registry,
                has_finality: true,
                is_thorough,
                in_doubt: BTreeMap::new(),
            };
            let mut problems = check.spares().await;
            assert!(!problems.contains_key(&*clients.name(0)), "the client in use is not checked");
            problems.remove(&*clients.name(1))
        };
        [find(true).await, find(false).await]
    }

    #[tokio::test]
    async fn a_spare_that_is_down_behind_or_on_another_chain_is_named_in_every_round() {
        assert_eq!(flaws(&client(100, Script::plain()).await).await, [None, None]);
        for (blocks, script, words) in [
            (95, Script::plain(), "5 blocks behind"),
            (100, Script { chain_id: 5, ..Script::plain() }, "it serves chain 5"),
            (100, Script { status: Some(503), ..Script::plain() }, "503"),
        ] {
            let found = flaws(&client(blocks, script).await).await;
            assert!(found.iter().all(|flaw| flaw.as_ref().unwrap().contains(words)), "{found:?}");
        }
    }

    #[tokio::test]
    async fn a_spare_that_gives_only_its_head_is_named_by_the_thorough_check() {
        let kinds: [&[Question]; 4] = [
            &[Question::Header],
            &[Question::Logs],
            &[Question::Receipts, Question::Logs],
            &[Question::Finalized],
        ];
        for questions in kinds {
            for symptom in [Symptom::Error, Symptom::Null, Symptom::Garbage] {
                let illness = Some(Illness { questions, symptom });
                let found = flaws(&client(100, Script { illness, ..Script::plain() }).await).await;
                assert_eq!(found.map(|flaw| flaw.is_some()), [true, false], "{illness:?}");
            }
        }
    }

    #[test]
    fn a_client_that_the_registry_has_left_is_named_until_it_passes_a_later_check() {
        let at = Instant::now();
        let named = |in_use: &str, began: Option<Instant>| {
            let mut registry = using(in_use);
            registry.failures.insert("first".to_owned(), ClientFailure { at, why: "no logs".to_owned() });
            let findings = Findings { began, problems: BTreeMap::new() };
            SpareClients(Arc::new(ArcSwap::from_pointee(findings))).reasons(&registry).len()
        };
        let later = at + Duration::from_secs(1);
        assert_eq!([None, Some(at), Some(later)].map(|began| named("second", began)), [1, 1, 0]);
        assert_eq!(named("first", None), 0);
    }
}
