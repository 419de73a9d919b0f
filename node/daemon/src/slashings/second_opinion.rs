//! Checks a slashing again that was proven under the keys of the only beacon node, once other nodes are configured. If they refute it,
//! its brake ends: an effect lasts no longer than its evidence.
//!
//! **Bound**: [`KEPT`] slashings, in memory. The brakes of others, and of all after a restart, hold until a person releases them.

use std::collections::BTreeSet;
use std::sync::Arc;

use beacon::{BeaconNodes, NodeName, Slashing};
use common::sync::Mutex;
use tokio::task::spawn_blocking;
use types::{ChainRules, PublicKeyBytes};

use super::Slashings;
use super::proof::{self, Verdict};
use super::watch::Ours;

/// One slashing can take 2 MB.
const KEPT: usize = 8;

/// A slashing that one beacon node could have made up.
#[derive(Clone)]
struct Case {
    slashing: Arc<Slashing>,
    /// Our validators among its signers, as they were known then.
    ours: Arc<Ours>,
    accused: BTreeSet<PublicKeyBytes>,
    witnesses: BTreeSet<NodeName>,
}

/// The slashings that wait for another beacon node.
#[derive(Default)]
pub(super) struct SecondOpinion(Mutex<Vec<Case>>);

fn names(beacon: &BeaconNodes) -> BTreeSet<NodeName> {
    beacon.status().nodes.into_iter().map(|node| node.name).collect()
}

impl SecondOpinion {
    pub(super) fn keep(
        &self,
        slashing: Arc<Slashing>,
        ours: &Ours,
        accused: BTreeSet<PublicKeyBytes>,
        beacon: &BeaconNodes,
    ) {
        let signers = slashing.messages().iter().flat_map(|one| &one.signers);
        let ours = Arc::new(signers.filter_map(|index| Some((*index, *ours.get(index)?))).collect());
        let case = Case { slashing, ours, accused, witnesses: names(beacon) };
        let mut cases = self.0.lock();
        if cases.len() < KEPT {
            cases.push(case);
        }
    }

    /// Has the beacon nodes judge the slashings that others have proven. One on which they do not agree keeps its brake.
    pub(super) async fn ask(&self, beacon: &BeaconNodes, chain: &Arc<ChainRules>, slashings: &Slashings) {
        let (witnesses, cases) = (names(beacon), self.0.lock().clone());
        for Case { slashing, ours, accused, .. } in
            cases.into_iter().filter(|case| case.witnesses != witnesses)
        {
            let key = |index| ours.get(&index).map(|one| one.key);
            let is_settled = match proof::judge(Arc::clone(&slashing), key, beacon, Arc::clone(chain)).await {
                Verdict::Proven => true,
                Verdict::Forged => withdraw(accused, slashings).await,
                Verdict::Open | Verdict::UnknownSigner => false,
            };
            self.0.lock().retain(|case| !(is_settled && Arc::ptr_eq(&case.slashing, &slashing)));
        }
    }
}

/// Ends the brakes for these validators. Returns whether that is stored.
async fn withdraw(accused: BTreeSet<PublicKeyBytes>, slashings: &Slashings) -> bool {
    slashings.found.lock().proven.retain(|key, _| !accused.contains(key));
    let Some(vault) = slashings.vault.get().cloned() else { return true };
    let release = move || vault.release_pauses_if(|brake| accused.contains(&brake.validator));
    let Ok(Ok(released)) = spawn_blocking(release).await else { return false };
    tracing::warn!(
        brakes = released.len(),
        "forged slashing withdrawn: other beacon nodes refute it, so its brakes are released; do not use the former beacon node again"
    );
    slashings.news.notify_one();
    true
}
