//! Own partial signatures of exits, sent again while their duties run. An exit never expires, and a signature that a peer missed in a
//! partition or a restart would otherwise be missing for ever.
//!
//! **Bound**: one message for each exit duty that runs, or that ended less than [`PAUSE`] ago.

use std::collections::VecDeque;
use std::time::Duration;

use qbft::Unsigned;
use tokio::time::Instant;

use crate::committee::run::RunId;

/// Gossip drops the same bytes for 385 s, and the Go node penalises a repetition for 408 s.
const PAUSE: Duration = Duration::from_secs(480);
/// Messages repeated in one slot: enough for the largest committee within a pause, and few enough not to delay the slot's votes.
const PER_SLOT: usize = 80;

/// In the order in which they are due.
#[derive(Default)]
pub(crate) struct UnfinishedExits(VecDeque<(Instant, RunId, Unsigned)>);

impl UnfinishedExits {
    /// The message is sent now.
    pub(crate) fn sent(&mut self, id: RunId, message: Unsigned) {
        self.0.push_back((Instant::now() + PAUSE, id, message));
    }

    /// What to send again in this slot. Messages that are due and not `is_wanted` are forgotten.
    pub(crate) fn due(&mut self, is_wanted: impl Fn(&RunId) -> bool) -> Vec<(RunId, Unsigned)> {
        let (now, mut due) = (Instant::now(), Vec::new());
        while due.len() < PER_SLOT
            && let Some((_, id, message)) = self.0.pop_front_if(|(at, ..)| *at <= now)
        {
            if is_wanted(&id) {
                self.sent(id, message.clone());
                due.push((id, message));
            }
        }
        due
    }
}
