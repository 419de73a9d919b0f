//! Detects subnets on which gossip fails, by checking received messages and peers once per slot. Problems are
//! logged, kept for the status, and start a search for other peers. None makes the node unready: anybody can
//! register a committee whose other operators are dead. Rationale: `node/decisions/0150-deafness.md`.

#[cfg(test)]
mod tests;
mod trouble;
mod watch;

use std::collections::BTreeSet;
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use health::Reason;
use network::{NetworkHandle, Topic};
use operator::{Overview, SlotClock};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use self::trouble::Trouble;
use self::watch::{SubnetMonitor, SubnetSample};

/// The latest subnet problems, the worst first.
#[derive(Debug, Clone, Default)]
pub struct Deafness(Arc<ArcSwap<Vec<Trouble>>>);

impl Deafness {
    /// The API's subnet list.
    pub(crate) fn troubled(&self) -> Vec<api::TroubledSubnet> {
        self.0.load().iter().map(Trouble::status).collect()
    }

    /// A reason per troubled subnet.
    pub(crate) fn reasons(&self) -> Vec<Reason> {
        self.0.load().iter().map(Trouble::reason).collect()
    }

    /// Runs until the node stops. Also tells the operator which silence to discount: on deaf subnets, and of
    /// `acknowledged` committees.
    pub(crate) async fn run(
        self,
        clock: SlotClock,
        network: NetworkHandle,
        overview: Arc<ArcSwapOption<Overview>>,
        acknowledged: Arc<ArcSwap<BTreeSet<types::CommitteeId>>>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let mut watch = SubnetMonitor::new(Arc::clone(&clock.rules().network));
        while stop.run_until_cancelled(clock.sleep_to_mid_next_slot()).await.is_some() {
            let now = clock.slot();
            let (fork, overview) = (clock.rules().network.fork_at(now), overview.load_full());
            overview.iter().for_each(|overview| overview.set_muted_committees(acknowledged.load_full()));
            let asked = overview.clone();
            let hearing =
                spawn_blocking(move || asked.map(|overview| overview.subnet_activity(fork))).await?;
            // A stopped network reports no topics.
            let peers = network.topics().await.unwrap_or_default();
            let facts = hearing.into_iter().flatten().map(|(subnet, hearing)| {
                let topic = Topic { fork, subnet };
                SubnetSample { topic, hearing, peers: peers.get(&topic).copied().unwrap_or_default() }
            });
            let look = watch.check(now, facts);
            let deaf = look.troubles.iter().filter(|one| one.code() == api::SubnetProblem::Deaf);
            let deaf: BTreeSet<_> = deaf.map(|one| one.topic.subnet).collect();
            if let Some(overview) = overview {
                overview.record_isolated_subnets(fork, |subnet| deaf.contains(&subnet));
                if *network.connected().borrow() == 0 {
                    overview.record_no_peers();
                }
            }
            self.replace(look.troubles);
            if !look.seek.is_empty() {
                let subnets: Vec<_> = look.seek.iter().map(|topic| topic.subnet.get()).collect();
                tracing::info!(
                    ?subnets,
                    "searching for other peers: these subnets lack a mesh or their committees' messages"
                );
                // Fails once stopped.
                let _ = network.seek(look.seek).await;
            }
        }
        Ok(())
    }

    /// Stores `troubles` and logs changes.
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
