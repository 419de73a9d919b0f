//! Keeps our partial signatures of voluntary exits that lack a quorum, in order to send them again. An exit
//! never expires, and a peer that missed our signature in a partition or a restart would otherwise never get
//! it.
//!
//! Other clients penalise a repeated message for as long as they remember the first. Every message for the
//! exit that we send or relay restarts that period. So we repeat ours only after [`PEER_MEMORY`] without any
//! such message, or when it is [`OVERDUE`].
//!
//! **Bound**: one message for each running exit duty.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use qbft::UnsignedMessage;
use tokio::time::Instant;
use types::RunnerRole;

use crate::committee::messages::broadcast::OutgoingMsg;
use crate::committee::{CommitteeTask, DutyId};
use crate::state::urgency::Work;

/// Time after which peers have forgotten a voluntary exit's messages, and so no longer penalise a repeat as a
/// duplicate. This is 100 slots of 12 s; ssv 2.5 remembers messages for 34 slots, and Anchor 1.5 for 67.
const PEER_MEMORY: Duration = Duration::from_mins(20);
/// Idle time after which we resend our partial signature for a voluntary exit. It exceeds [`PEER_MEMORY`], so
/// other Capstan nodes can respond by resending theirs without a gossip penalty.
const PAUSE: Duration = Duration::from_mins(21);
/// Maximum time between two sends of our exit message, even if peers may penalise the repetition. Without
/// this limit, one peer that keeps replaying a message could stop us from ever resending.
const OVERDUE: Duration = Duration::from_hours(1);

/// Our partial signature messages for the voluntary exits of one committee that have no quorum yet.
#[derive(Default)]
pub(crate) struct UnfinishedExits {
    waiting: BTreeMap<DutyId, UnfinishedExit>,
    /// The exits that have a quorum of partial signatures. The other operators may reach that quorum before
    /// we have sent our own partial signature.
    complete: BTreeSet<DutyId>,
}

/// Our partial signature message for one exit, and the times that decide when it is repeated.
struct UnfinishedExit {
    message: UnsignedMessage,
    sent: Instant,
    /// When any operator's message for this exit was last sent or received.
    last: Instant,
    /// Whether another operator's message for this exit arrived after a silence of at least [`PEER_MEMORY`].
    /// Peers have then forgotten our message, so we can resend it without a penalty.
    is_silence_broken: bool,
}

impl UnfinishedExits {
    /// Records that we sent our partial signature for a voluntary exit, and stores the message for resending.
    pub(crate) fn on_partial_sent(&mut self, id: DutyId, message: UnsignedMessage) {
        let now = Instant::now();
        self.waiting.insert(id, UnfinishedExit { message, sent: now, last: now, is_silence_broken: false });
    }

    /// Records that another operator's message for a voluntary exit was received. We relay that message,
    /// which restarts the period in which peers would penalise a repeat of our own.
    pub(crate) fn on_partial_received(&mut self, id: &DutyId) {
        if let Some(exit) = self.waiting.get_mut(id) {
            let now = Instant::now();
            exit.is_silence_broken |= exit.last + PEER_MEMORY <= now;
            exit.last = now;
        }
    }

    /// Records that an exit's signature is recombined, so that our message is not repeated. Ignores other
    /// duties.
    pub(crate) fn on_exit_signed(&mut self, id: &DutyId) {
        if id.role() == RunnerRole::VoluntaryExit {
            self.complete.insert(*id);
        }
    }

    /// Returns our partial signature message for the voluntary exit that is next due for resending, if any.
    /// Also removes the exits that are complete, or for which `is_wanted` returns `false`. An exit that
    /// `must_wait` is kept, and holds back no other.
    pub(crate) fn next_due_for_resend(
        &mut self,
        is_wanted: impl Fn(&DutyId) -> bool,
        must_wait: impl Fn(&DutyId) -> bool,
    ) -> Option<(DutyId, UnsignedMessage)> {
        self.waiting.retain(|id, _| is_wanted(id) && !self.complete.contains(id));
        self.complete.retain(is_wanted);
        let due_at = |exit: &UnfinishedExit| Instant::min(exit.last + PAUSE, exit.sent + OVERDUE);
        let candidates = self.waiting.iter().filter(|(id, _)| !must_wait(id));
        let (id, exit) = candidates.min_by_key(|(_, exit)| (!exit.is_silence_broken, due_at(exit)))?;
        (exit.is_silence_broken || due_at(exit) <= Instant::now()).then(|| (*id, exit.message.clone()))
    }
}

impl CommitteeTask {
    /// Sends the partial signature of one unfinished exit again, if one is due and the node-wide rate limit
    /// on such resends allows it.
    pub(crate) fn resend_due_exit(&mut self) {
        let is_wanted = |id: &DutyId| {
            let request = vault::PendingExit { slot: id.slot, validator: id.message_id.validator_key() };
            self.runs.contains_key(id) && self.context.exits.is_pending(request)
        };
        let must_wait = |id: &DutyId| self.context.may_seem_liquidated(&id.message_id.validator_key());
        if let Some((id, message)) = self.interpreter.exits.next_due_for_resend(is_wanted, must_wait)
            && self.context.exits.try_take_resend_permit()
        {
            self.interpreter.exits.on_partial_sent(id, message.clone());
            if let Some(run) = self.runs.get(&id) {
                self.interpreter.outbox.push(OutgoingMsg::new(run, message, Work::Resend));
            }
        }
    }
}
