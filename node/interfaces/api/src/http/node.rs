//! The node as handlers see it.
//!
//! **Bound**: only one task at a time reads the journal or writes a long response; the others wait. So the
//! API cannot take CPU time from the duties.

use std::sync::Arc;

use tokio::sync::{Mutex, Semaphore};
use types::Slot;

use crate::checkpoints::CheckpointLimits;
use crate::committees::{self, Committees, ParticipationCounts};
use crate::go_metrics::Submissions;
use crate::http::answer::{Refusal, Result};
use crate::proposals::MissedProposals;
use crate::view::{NodeView, ViewError};

/// Maximum concurrent requests to the beacon nodes.
pub(crate) const MAX_BEACON_REQUESTS: usize = 2;

pub(crate) struct Node<V> {
    pub view: Arc<V>,
    /// Permits for requests forwarded to the beacon nodes.
    pub beacon_turns: Arc<Semaphore>,
    /// Separate limits for checkpoints, which would block other work.
    pub serving: Arc<CheckpointLimits>,
    turn: Arc<Mutex<()>>,
    recent: Arc<Mutex<Option<Arc<RecentStats>>>>,
}

/// Statistics from recent slots' duty records.
#[derive(Default)]
pub(crate) struct RecentStats {
    /// Without their health, which may change within a slot.
    pub committees: Committees,
    pub submissions: Submissions,
    pub proposals: MissedProposals,
}

impl<V> Clone for Node<V> {
    fn clone(&self) -> Self {
        Self {
            view: Arc::clone(&self.view),
            beacon_turns: Arc::clone(&self.beacon_turns),
            serving: Arc::clone(&self.serving),
            turn: Arc::clone(&self.turn),
            recent: Arc::clone(&self.recent),
        }
    }
}

impl<V: NodeView> Node<V> {
    pub(crate) fn new(view: Arc<V>) -> Self {
        let beacon_turns = Arc::new(Semaphore::new(MAX_BEACON_REQUESTS));
        Self { view, beacon_turns, serving: Arc::default(), turn: Arc::default(), recent: Arc::default() }
    }

    /// Does `work` off the I/O threads.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&V) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (view, turn) = (Arc::clone(&self.view), Arc::clone(&self.turn).lock_owned().await);
        let done = tokio::task::spawn_blocking(move || {
            // Held here, since the work goes on when the client hangs up.
            let _turn = turn;
            work(&view)
        });
        done.await.map_err(|_| Refusal::stopping())?
    }

    /// Statistics up to `slot`. They read thousands of records, so they are computed once per slot and
    /// cached.
    pub(crate) async fn recent(&self, slot: u64) -> Result<Arc<RecentStats>> {
        let mut last = self.recent.lock().await;
        if let Some(recent) = last.as_ref().filter(|recent| recent.committees.to_slot == slot) {
            return Ok(Arc::clone(recent));
        }
        let recent = self.read(move |view| Ok(collect_recent_stats(view, Slot(slot))?)).await?;
        Ok(Arc::clone(last.insert(Arc::new(recent))))
    }

    /// Committee statistics, with their current health.
    pub(crate) async fn committees(&self) -> Result<Committees> {
        let status = self.view.status().await;
        let recent = self.recent(status.slot).await?;
        Ok(recent.committees.with_health(&self.view.committees(), status.operator.id))
    }
}

fn collect_recent_stats(view: &impl NodeView, to: Slot) -> Result<RecentStats, ViewError> {
    let from = to.saturating_sub(committees::SLOTS.saturating_sub(1));
    let (mut tallies, mut submissions) = (ParticipationCounts::default(), Submissions::default());
    let (mut proposals, verdicts) = (MissedProposals::default(), view.committees());
    for slot in (from.get()..=to.get()).map(Slot) {
        view.visit_duties(slot, &mut |record, heard| {
            tallies.add_record(record, heard);
            submissions.add_record(record);
            proposals.add_record(record, &verdicts);
        })?;
    }
    Ok(RecentStats { committees: tallies.summarize(from, to), submissions, proposals })
}
