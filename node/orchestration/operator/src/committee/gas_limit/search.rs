//! Finds the gas limit that produces a given signing root, by trying candidates. Other operators send only
//! the root, not the message that they signed.
//!
//! **Bound**: a committee runs one search at a time, over about 110,000 candidates, in small jobs that run
//! after attestations and after the work of higher-priority committees. After a failed search (as when the
//! fee recipient differs), only the likely values are tried for an epoch.

use std::sync::Arc;

use tokio::sync::Mutex;
use types::{Root, Slot};

use crate::committee::Context;
use crate::committee::gas_limit::poll::RegistrationDraft;
use crate::monitor::registration_mismatch::GAS_LIMITS;
use crate::pool::Priority;
use crate::state::ranks::PriorityTier;
use crate::state::urgency::{Pace, Urgency};

/// The highest gas limit that the search tries.
const MAX_GAS_LIMIT: u64 = 1_000_000_000;
/// The search tries the gas limits that are multiples of these numbers, largest number first.
const STEPS: [u64; 3] = [1_000_000, 100_000, 10_000];
/// Number of gas limits tried in one job of the crypto pool. Such a job takes a few milliseconds.
const VALUES_PER_JOB: u64 = 1_000;

/// Finds the gas limit that other operators signed, by trying values until the signing root matches. Each
/// committee runs one search at a time.
#[derive(Clone, Default)]
pub(crate) struct GasLimitSearch(Arc<Mutex<GasLimitSearchCache>>);

/// The results of a committee's earlier gas limit searches.
#[derive(Default)]
struct GasLimitSearchCache {
    found: Option<u64>,
    /// The slot in which all candidate gas limits were last tried, if none of them matched.
    failed: Option<Slot>,
}

impl GasLimitSearch {
    /// Searches for the gas limit that gives our unsigned registration (`draft`) the signing root `root`.
    /// Returns `None` if no candidate matches. `rank` is the committee's scheduling priority.
    pub(crate) async fn find_gas_limit(
        &self,
        context: &Context,
        draft: RegistrationDraft,
        root: Root,
        rank: PriorityTier,
    ) -> Option<u64> {
        let mut history = self.0.lock().await;
        let (rules, now) = (context.clock.rules(), context.clock.slot());
        let fits = move |gas_limit: &u64| draft.root_with_gas_limit(*gas_limit) == root;
        let powers = (24..30).map(|bits| 1 << bits);
        let mut found = history.found.into_iter().chain(GAS_LIMITS).chain(powers).find(fits);
        let rests = history
            .failed
            .is_some_and(|slot| now.get().abs_diff(slot.get()) < rules.network.slots_per_epoch());
        if found.is_none() && !rests {
            found = brute_force_gas_limit(context, Urgency { pace: Pace::Soon, rank }.priority(), fits).await;
            history.failed = found.is_none().then_some(now);
        }
        history.found = found.or(history.found);
        found
    }
}

/// Tries round-number gas limits (multiples of the [`STEPS`], up to [`MAX_GAS_LIMIT`]), and returns the first
/// for which `fits` returns `true`.
async fn brute_force_gas_limit(
    context: &Context,
    priority: Priority,
    fits: impl Fn(&u64) -> bool + Copy + Send + 'static,
) -> Option<u64> {
    for step in STEPS {
        for job in 0..MAX_GAS_LIMIT / step / VALUES_PER_JOB {
            let work =
                move || (1..=VALUES_PER_JOB).map(|place| (job * VALUES_PER_JOB + place) * step).find(fits);
            if let Some(found) = context.pool.run_at_priority(priority, work).await.ok()? {
                return Some(found);
            }
        }
    }
    None
}
