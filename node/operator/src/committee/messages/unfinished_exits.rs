//! Keeps our partial signatures of voluntary exits that lack a quorum, in order to send them again. An exit
//! never expires, and a peer that missed our signature in a partition or a restart would otherwise never get
//! it.
//!
//! Other clients penalise a repeated message while they remember the first, and every message of the exit
//! that we send or relay renews that memory. So we repeat ours only after a silence of [`PEER_MEMORY`], or
//! when it is [`OVERDUE`].
//!
//! **Bound**: one message for each running exit duty.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use qbft::Unsigned;
use tokio::time::Instant;
use types::RunnerRole;

use crate::committee::messages::broadcast::Outgoing;
use crate::committee::{Committee, RunId};

/// Time after which peers have forgotten an exit's messages: 100 slots of 12 s. The Go node remembers 34
/// slots, and Anchor 64.
const PEER_MEMORY: Duration = Duration::from_mins(20);
/// Silence after which we repeat our message first. It exceeds [`PEER_MEMORY`], so the other operators then
/// repeat theirs too.
const PAUSE: Duration = Duration::from_mins(21);
/// Time after our last message at which we repeat it despite a penalty. Otherwise a single peer that replays
/// a message could prevent every silence.
const OVERDUE: Duration = Duration::from_hours(1);

/// Our partial signature messages for the voluntary exits of one committee that have no quorum yet.
#[derive(Default)]
pub(crate) struct UnfinishedExits {
    waiting: BTreeMap<RunId, UnfinishedExit>,
    /// Exits that have a quorum. The other operators may reach it before our message is sent.
    complete: BTreeSet<RunId>,
}

/// Our partial signature message for one exit, and the times that decide when it is repeated.
struct UnfinishedExit {
    message: Unsigned,
    sent: Instant,
    /// When any operator's message for this exit was last sent or received.
    last: Instant,
    /// Whether another operator's message ended a silence long enough for peers to forget ours.
    is_silence_broken: bool,
}

impl UnfinishedExits {
    /// Records that our message for an exit was sent, and keeps it for repetition.
    pub(crate) fn note_sent(&mut self, id: RunId, message: Unsigned) {
        let now = Instant::now();
        self.waiting.insert(id, UnfinishedExit { message, sent: now, last: now, is_silence_broken: false });
    }

    /// Records that a message for this duty was received, and so relayed to peers.
    pub(crate) fn note_received(&mut self, id: &RunId) {
        if let Some(exit) = self.waiting.get_mut(id) {
            let now = Instant::now();
            exit.is_silence_broken |= exit.last + PEER_MEMORY <= now;
            exit.last = now;
        }
    }

    /// Records that an exit's signature is recombined, so that our message is not repeated. Ignores other
    /// duties.
    pub(crate) fn note_finished(&mut self, id: &RunId) {
        if id.role() == RunnerRole::VoluntaryExit {
            self.complete.insert(*id);
        }
    }

    /// Returns the most overdue message, if any is due. Forgets exits that are complete or no longer wanted.
    pub(crate) fn next_due(&mut self, is_wanted: impl Fn(&RunId) -> bool) -> Option<(RunId, Unsigned)> {
        self.waiting.retain(|id, _| is_wanted(id) && !self.complete.contains(id));
        self.complete.retain(is_wanted);
        let due_at = |exit: &UnfinishedExit| Instant::min(exit.last + PAUSE, exit.sent + OVERDUE);
        let (id, exit) =
            self.waiting.iter().min_by_key(|(_, exit)| (!exit.is_silence_broken, due_at(exit)))?;
        (exit.is_silence_broken || due_at(exit) <= Instant::now()).then(|| (*id, exit.message.clone()))
    }
}

impl Committee {
    /// Sends the partial signature of one unfinished exit again, if one is due and the node-wide limit allows
    /// it.
    pub(crate) fn resend_due_exit(&mut self) {
        let is_wanted = |id: &RunId| {
            let request = vault::PendingExit { slot: id.slot, validator: id.message_id.validator_key() };
            self.runs.contains_key(id) && self.context.exits.is_pending(request)
        };
        if let Some((id, message)) = self.interpreter.exits.next_due(is_wanted)
            && self.context.exits.try_claim_resend()
        {
            self.interpreter.exits.note_sent(id, message.clone());
            if let Some(run) = self.runs.get(&id) {
                self.interpreter.outbox.push(Outgoing::of(run, message, true));
            }
        }
    }
}
