//! Keeps an overloaded node from changing QBFT rounds in vain
//! (`decisions/0163-no-round-changes-in-vain.md`).
//!
//! A node is *congested* while it sends its messages too slowly to finish a quick round. It then postpones
//! its timeouts and skips rounds that are over. To QBFT these are late timers and lost messages, which do
//! not affect safety.
//!
//! **Bound**: one time for each [`PriorityTier`].

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use types::rules::RoundEnd;
use types::{Decode, MsgType, QbftMessage, QbftMessageType, Round, RunnerRole};

use crate::clock::unix_millis;
use crate::committee::{Context, DutyId, DutyRun};
use crate::state::ranks::PriorityTier;

/// Congestion ends after this many quick rounds without a slow message.
const CALM_ROUNDS: u32 = 2;
/// ssv 2.5 neither takes nor relays a round that is further behind the clock than this.
const RELAYED_ROUNDS_BEHIND: u64 = 2;

/// When a message was last sent slowly. Tiers are kept apart, so that strangers' clusters cannot delay the
/// round changes of working ones.
#[derive(Default)]
pub(crate) struct Congestion(Mutex<BTreeMap<PriorityTier, Instant>>);

impl Context {
    /// Records how long it took to sign and publish a message of `run`.
    pub(crate) fn record_send_time(&self, run: &DutyRun, took: Duration) {
        let mut limit = self.clock.rules().network.timeouts.step();
        if run.duty.rank != PriorityTier::Established {
            // These wait for the working clusters on purpose, also on an idle machine.
            limit += self.clock.times().low_priority_wait();
        }
        if run.id.role() != RunnerRole::Committee || took <= limit {
            return;
        }
        let before = self.congestion.0.lock().insert(run.duty.rank, Instant::now());
        let is_new = before.is_none_or(|at| at.elapsed() > self.all_quick_rounds());
        if is_new && self.may_log_warning(run.scope.committee) {
            tracing::warn!(slot = %run.id.slot, ?took, "consensus messages are sent slowly: rounds last longer meanwhile; add cores, or check the remote signer");
        }
    }

    /// Returns when to look again at a round's timeout that has to wait, or `None` if the round ends now.
    pub(crate) fn timeout_delay(&self, run: &DutyRun, round: Round) -> Option<Duration> {
        let timeouts = &self.clock.rules().network.timeouts;
        // Faster operators wait in the first slow round. If they need this node, half of it is still left.
        let left = self.time_left(run.id, Round(timeouts.quick_rounds).next())?;
        let may_wait = round > run.missed_round && left > Duration::from_millis(timeouts.slow_ms / 2);
        let may_wait = may_wait && self.is_relayed(run.id, round);
        (may_wait && self.is_congested(run)).then(|| timeouts.step())
    }

    /// Returns the quick round that `message` asks for, if this node is too slow for it. The second round is
    /// tried while the first is still relayed, because other slow operators wait in it when the first leader
    /// is dead. After that, a congested node joins none: peers would drop the round before it is finished.
    pub(crate) fn missed_round(&self, run: &DutyRun, message: &qbft::UnsignedMessage) -> Option<Round> {
        if message.message.msg_type != MsgType::Consensus || !self.was_slow(run, self.all_quick_rounds()) {
            return None;
        }
        let QbftMessage { msg_type, round, .. } = QbftMessage::from_ssz_bytes(&message.message.data).ok()?;
        let is_early = self.is_relayed(run.id, Round::FIRST);
        let later_quick_rounds =
            if is_early { 3 } else { 2 }..=self.clock.rules().network.timeouts.quick_rounds;
        let is_missed = msg_type == QbftMessageType::RoundChange
            && later_quick_rounds.contains(&round.get())
            && (self.time_left(run.id, round)?.is_zero() || (!is_early && self.is_congested(run)));
        is_missed.then_some(round)
    }

    /// Returns `true` while all peers still pass on the messages of `round`.
    fn is_relayed(&self, id: DutyId, round: Round) -> bool {
        let last = Round(round.get().saturating_add(RELAYED_ROUNDS_BEHIND));
        self.time_left(id, last).is_none_or(|left| !left.is_zero())
    }

    fn is_congested(&self, run: &DutyRun) -> bool {
        self.was_slow(run, self.quick_round() * CALM_ROUNDS)
    }

    fn was_slow(&self, run: &DutyRun, within: Duration) -> bool {
        self.congestion.0.lock().get(&run.duty.rank).is_some_and(|at| at.elapsed() <= within)
    }

    /// Returns `None` for a block, whose rounds are not timed from the start of the slot.
    fn time_left(&self, id: DutyId, round: Round) -> Option<Duration> {
        let RoundEnd::SinceSlotStart(end) = self.clock.rules().round_end(id.slot, id.role(), round)? else {
            return None;
        };
        let end = self.clock.slot_start_ms(id.slot).saturating_add(end);
        Some(Duration::from_millis(end.saturating_sub(unix_millis())))
    }

    fn quick_round(&self) -> Duration {
        Duration::from_millis(self.clock.rules().network.timeouts.quick_ms)
    }

    fn all_quick_rounds(&self) -> Duration {
        let timeouts = &self.clock.rules().network.timeouts;
        Duration::from_millis(timeouts.total_millis(Round(timeouts.quick_rounds)))
    }
}
