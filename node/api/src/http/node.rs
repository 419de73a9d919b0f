//! The node as handlers see it.
//!
//! **Bound**: one piece of work at a time reads the journal or writes a long answer; further ones wait their turn. So the API cannot take
//! the processors from the duties.

use std::sync::Arc;

use axum::http::StatusCode;
use tokio::sync::{Mutex, Semaphore};
use types::Slot;

use crate::checkpoints::Serving;
use crate::committees::{self, Committees, Tallies};
use crate::go_metrics::Submissions;
use crate::http::answer::{Refusal, Result};
use crate::proposals::MissedProposals;
use crate::view::{NodeView, ViewError};

/// Questions that are with the beacon nodes at a time.
pub(crate) const BEACON_TURNS: usize = 2;

pub(crate) struct Node<V> {
    pub view: Arc<V>,
    /// For questions that are passed on to the beacon nodes.
    pub beacon_turns: Arc<Semaphore>,
    /// For checkpoints, which take too long for the turn of all other work.
    pub serving: Arc<Serving>,
    turn: Arc<Mutex<()>>,
    recent: Arc<Mutex<Option<Arc<Recent>>>>,
}

/// What the records of the last slots say together.
#[derive(Default)]
pub(crate) struct Recent {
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
        let beacon_turns = Arc::new(Semaphore::new(BEACON_TURNS));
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
        done.await.map_err(|_| Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "the node is stopping"))?
    }

    /// The sums up to `slot`. They take thousands of records, so they are made once a slot, whoever asks how often.
    pub(crate) async fn recent(&self, slot: u64) -> Result<Arc<Recent>> {
        let mut last = self.recent.lock().await;
        if let Some(recent) = last.as_ref().filter(|recent| recent.committees.to_slot == slot) {
            return Ok(Arc::clone(recent));
        }
        let recent = self.read(move |view| Ok(recent_until(view, Slot(slot))?)).await?;
        Ok(Arc::clone(last.insert(Arc::new(recent))))
    }

    /// The committees, as the status of this moment judges them.
    pub(crate) async fn committees(&self) -> Result<Committees> {
        let status = self.view.status().await;
        let recent = self.recent(status.slot).await?;
        Ok(recent.committees.with_health(&self.view.committees(), status.operator.id))
    }
}

fn recent_until(view: &impl NodeView, to: Slot) -> Result<Recent, ViewError> {
    let from = to.saturating_sub(committees::SLOTS.saturating_sub(1));
    let (mut tallies, mut submissions) = (Tallies::default(), Submissions::default());
    let (mut proposals, verdicts) = (MissedProposals::default(), view.committees());
    for slot in (from.get()..=to.get()).map(Slot) {
        let records = view.duties(slot)?;
        tallies.take(slot, &records);
        submissions.take(&records);
        proposals.take(&records, &verdicts);
    }
    Ok(Recent { committees: tallies.answer(from, to), submissions, proposals })
}
