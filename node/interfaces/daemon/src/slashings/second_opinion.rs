//! Rechecks a slashing that was proven with keys from the only beacon node, once other nodes are configured.
//! If they refute it, its brake is released: an effect must not outlast its evidence.
//!
//! **Bound**: [`KEPT`] slashings, in memory. Other brakes, and all after a restart, hold until someone
//! releases them.

use std::collections::BTreeSet;
use std::sync::Arc;

use beacon::{BeaconNodes, NodeName, Slashing};
use parking_lot::Mutex;
use tokio::task::spawn_blocking;
use types::{ChainRules, PublicKeyBytes};

use super::Slashings;
use super::proof::{self, Verdict};
use super::watch::OwnByIndex;

/// One slashing can take 2 MB.
const KEPT: usize = 8;

/// A slashing that one beacon node could have made up.
#[derive(Clone)]
struct PendingRecheck {
    slashing: Arc<Slashing>,
    /// Our validators among its signers, as they were known then.
    ours: Arc<OwnByIndex>,
    accused: BTreeSet<PublicKeyBytes>,
    witnesses: BTreeSet<NodeName>,
}

/// The slashings that wait for another beacon node.
#[derive(Default)]
pub(super) struct SecondOpinion(Mutex<Vec<PendingRecheck>>);

fn beacon_node_names(beacon: &BeaconNodes) -> BTreeSet<NodeName> {
    beacon.status().nodes.into_iter().map(|node| node.name).collect()
}

impl SecondOpinion {
    pub(super) fn keep(
        &self,
        slashing: Arc<Slashing>,
        ours: &OwnByIndex,
        accused: BTreeSet<PublicKeyBytes>,
        beacon: &BeaconNodes,
    ) {
        let signers = slashing.messages().iter().flat_map(|one| &one.signers);
        let ours = Arc::new(signers.filter_map(|index| Some((*index, *ours.get(index)?))).collect());
        let case = PendingRecheck { slashing, ours, accused, witnesses: beacon_node_names(beacon) };
        let mut cases = self.0.lock();
        if cases.len() < KEPT {
            cases.push(case);
        }
    }

    /// Rechecks the slashings if the beacon nodes have changed. If the nodes disagree on one, its brake
    /// stays.
    pub(super) async fn recheck(&self, beacon: &BeaconNodes, chain: &Arc<ChainRules>, slashings: &Slashings) {
        let (witnesses, cases) = (beacon_node_names(beacon), self.0.lock().clone());
        for PendingRecheck { slashing, ours, accused, .. } in
            cases.into_iter().filter(|case| case.witnesses != witnesses)
        {
            let key = |index| ours.get(&index).map(|one| one.key);
            let is_settled = match proof::judge(slashing.messages(), key, beacon, Arc::clone(chain)).await {
                Verdict::Proven => true,
                Verdict::Forged => release_brakes(accused, slashings).await,
                Verdict::Open | Verdict::UnknownSigner => false,
            };
            self.0.lock().retain(|case| !(is_settled && Arc::ptr_eq(&case.slashing, &slashing)));
        }
    }
}

/// Releases these validators' brakes. Returns whether that was saved.
async fn release_brakes(accused: BTreeSet<PublicKeyBytes>, slashings: &Slashings) -> bool {
    slashings.found.lock().proven.retain(|key, _| !accused.contains(key));
    let Some(vault) = slashings.vault.get().cloned() else { return true };
    let now = slashings.epoch();
    let release = move || vault.release_pauses_if(now, |brake| accused.contains(&brake.validator));
    let Ok(Ok(released)) = spawn_blocking(release).await else { return false };
    tracing::warn!(
        brakes = released.len(),
        "forged slashing withdrawn: other beacon nodes refute it, so its brakes are released; do not use the former beacon node again"
    );
    slashings.news.notify_one();
    true
}
