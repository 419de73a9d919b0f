//! Subnets on which gossip does not work: one look in each slot at what the operator has heard and at the network's peers. What is found is
//! logged and kept for the status, and has the network search for other peers. None of it makes the node unready: anybody can register a
//! committee whose other operators are dead. Why these rules: `node/decisions/0150-deafness.md`.

#[cfg(test)]
mod tests;
mod trouble;
mod watch;

use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use network::{NetworkHandle, Topic};
use operator::{Overview, SlotClock};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use self::trouble::Trouble;
use self::watch::{Facts, Watch};

/// Subnets that have a note of their own.
const NAMED: usize = 3;

/// What the last look has found, the gravest first.
#[derive(Debug, Clone, Default)]
pub struct Deafness(Arc<ArcSwap<Vec<Trouble>>>);

impl Deafness {
    /// The part of the status.
    pub(crate) fn troubled(&self) -> Vec<api::TroubledSubnet> {
        self.0.load().iter().map(Trouble::status).collect()
    }

    /// Runs until the node stops.
    pub(crate) async fn run(
        self,
        clock: SlotClock,
        network: NetworkHandle,
        overview: Arc<ArcSwapOption<Overview>>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let mut watch = Watch::new(Arc::clone(&clock.rules().network));
        while stop.run_until_cancelled(clock.sleep_into_next_slot()).await.is_some() {
            let now = clock.slot();
            let (fork, overview) = (clock.rules().network.fork_at(now), overview.load_full());
            let hearing = spawn_blocking(move || overview.map(|overview| overview.hearing(fork))).await?;
            // A network that has stopped is on no topic.
            let peers = network.topics().await.unwrap_or_default();
            let facts = hearing.into_iter().flatten().map(|(subnet, hearing)| {
                let topic = Topic { fork, subnet };
                Facts { topic, hearing, peers: peers.get(&topic).copied().unwrap_or_default() }
            });
            let look = watch.look(now, facts);
            self.replace(look.troubles);
            if !look.seek.is_empty() {
                let subnets: Vec<_> = look.seek.iter().map(|topic| topic.subnet.get()).collect();
                tracing::info!(
                    ?subnets,
                    "searching for other peers: these subnets lack a mesh or their committees' messages"
                );
                // Nor does it search.
                let _ = network.seek(look.seek).await;
            }
        }
        Ok(())
    }

    /// Tells what begins, changes and ends.
    fn replace(&self, troubles: Vec<Trouble>) {
        let now = Arc::new(troubles);
        let before = self.0.swap(Arc::clone(&now));
        let code_in = |all: &[Trouble], topic| all.iter().find(|one| one.topic == topic).map(Trouble::code);
        for one in now.iter().filter(|one| code_in(&before, one.topic) != Some(one.code())) {
            tracing::warn!(subnet = %one.topic.subnet, problem = one.code().name(), "{one}");
        }
        for one in before.iter().filter(|one| code_in(&now, one.topic).is_none()) {
            tracing::info!(
                subnet = %one.topic.subnet, problem = one.code().name(),
                "subnet problem is over: it has messages and a mesh again, or no peers or duties left"
            );
        }
    }
}

/// What the status notes.
pub(crate) fn notes(troubled: &[api::TroubledSubnet]) -> Vec<String> {
    let unnamed = troubled.len().saturating_sub(NAMED);
    let more = (unnamed > 0).then(|| {
        format!("troubled subnets not named here: {unnamed}; see peers.troubled_subnets in /v1/status")
    });
    troubled.iter().take(NAMED).map(|one| one.detail.clone()).chain(more).collect()
}
