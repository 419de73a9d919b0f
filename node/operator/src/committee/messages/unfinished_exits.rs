//! Own partial signatures of exits that have no quorum, kept to be sent again. An exit never expires, and a signature that a peer missed in a
//! partition or a restart would otherwise be missing for ever.
//!
//! Other clients penalise a repetition while they remember the first message, and every message of the exit that we send or relay renews that
//! memory. So ours is repeated only after a silence of [`PEER_MEMORY`], or when it is [`OVERDUE`].
//!
//! **Bound**: one message for each exit duty that runs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use qbft::Unsigned;
use tokio::time::Instant;
use types::RunnerRole;

use crate::committee::messages::broadcast::Outgoing;
use crate::committee::{Committee, RunId};

/// 100 slots of 12 s. The Go node remembers 34, Anchor 64.
const PEER_MEMORY: Duration = Duration::from_mins(20);
/// When we end the silence ourselves. By then it has been long enough for the other members too, and they follow.
const PAUSE: Duration = Duration::from_mins(21);
/// One peer that replays a message can prevent every silence. So long after our own last message, the exit is worth a penalty.
const OVERDUE: Duration = Duration::from_hours(1);

#[derive(Default)]
pub(crate) struct UnfinishedExits {
    waiting: BTreeMap<RunId, Unfinished>,
    /// The others may have made a quorum before our own message is sent.
    complete: BTreeSet<RunId>,
}

struct Unfinished {
    message: Unsigned,
    sent: Instant,
    /// When a message of this exit was last sent or heard.
    last: Instant,
    /// Another member has ended a silence in which peers forgot our message.
    is_prompted: bool,
}

impl UnfinishedExits {
    pub(crate) fn sent(&mut self, id: RunId, message: Unsigned) {
        let now = Instant::now();
        self.waiting.insert(id, Unfinished { message, sent: now, last: now, is_prompted: false });
    }

    /// A message of a duty was accepted, and so relayed.
    pub(crate) fn note_received(&mut self, id: &RunId) {
        if let Some(exit) = self.waiting.get_mut(id) {
            let now = Instant::now();
            exit.is_prompted |= exit.last + PEER_MEMORY <= now;
            exit.last = now;
        }
    }

    /// The validator's signature is complete.
    pub(crate) fn finished(&mut self, id: &RunId) {
        if id.role() == RunnerRole::VoluntaryExit {
            self.complete.insert(*id);
        }
    }

    /// The message that is most due, if any is. Those that are not `is_wanted` are forgotten.
    pub(crate) fn next_due(&mut self, is_wanted: impl Fn(&RunId) -> bool) -> Option<(RunId, Unsigned)> {
        self.waiting.retain(|id, _| is_wanted(id) && !self.complete.contains(id));
        self.complete.retain(is_wanted);
        let due_at = |exit: &Unfinished| Instant::min(exit.last + PAUSE, exit.sent + OVERDUE);
        let (id, exit) = self.waiting.iter().min_by_key(|(_, exit)| (!exit.is_prompted, due_at(exit)))?;
        (exit.is_prompted || due_at(exit) <= Instant::now()).then(|| (*id, exit.message.clone()))
    }
}

impl Committee {
    /// Sends the partial signature of one unfinished exit again, if one is due and the node-wide limit allows it.
    pub(crate) fn repeat_exits(&mut self) {
        let is_wanted = |id: &RunId| {
            let request = vault::PendingExit { slot: id.slot, validator: id.message_id.validator_key() };
            self.runs.contains_key(id) && self.context.exits.is_pending(request)
        };
        if let Some((id, message)) = self.interpreter.exits.next_due(is_wanted)
            && self.context.exits.claim_repetition()
        {
            self.interpreter.exits.sent(id, message.clone());
            if let Some(run) = self.runs.get(&id) {
                self.interpreter.outbox.push(Outgoing::of(run, message, true));
            }
        }
    }
}
