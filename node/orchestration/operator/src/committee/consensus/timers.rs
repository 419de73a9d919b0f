//! Timers that send an event to the committee's mailbox, and the QBFT round timer built on them.

use std::time::Duration;

use duty::Input;
use journal::RoundSpan;
use tokio::task::AbortHandle;
use types::Round;
use types::rules::RoundEnd;

use crate::clock::unix_millis;
use crate::committee::duties::deadlines;
use crate::committee::{CommitteeEvent, CommitteeTask, DutyId, DutyRun, EffectExecutor, InputOrigin};

/// A running timer, which is cancelled when this handle is dropped.
pub(crate) struct Timer(pub AbortHandle);

impl Drop for Timer {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl EffectExecutor {
    /// Sends `event` to the mailbox after `delay`. Jumps of the wall clock do not affect the delay.
    pub(crate) fn send_after(&self, delay: Duration, event: CommitteeEvent) -> AbortHandle {
        let mailbox = self.mailbox.clone();
        let task = tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            mailbox.send(event).await;
        });
        task.abort_handle()
    }

    /// Sends `event` to the mailbox when the wall clock reaches `unix_millis`.
    pub(crate) fn send_at(&self, unix_millis: u64, event: CommitteeEvent) -> AbortHandle {
        let (clock, mailbox) = (self.context.clock.clone(), self.mailbox.clone());
        let task = tokio::spawn(async move {
            clock.sleep_until(unix_millis).await;
            mailbox.send(event).await;
        });
        task.abort_handle()
    }

    /// Starts the timer of a QBFT round in place of the previous one, and adds the round to the duty's
    /// record.
    pub(crate) fn start_round_timer(&self, run: &mut DutyRun, round: Round) {
        let id = run.id;
        let Some(end) = self.context.clock.rules().round_end(id.slot, id.role(), round) else { return };
        let at = match end {
            RoundEnd::SinceSlotStart(millis) => {
                self.context.clock.slot_start_ms(id.slot).saturating_add(millis)
            }
            RoundEnd::SinceRoundEntry(millis) => unix_millis().saturating_add(millis),
        };
        let end_micros = self.context.clock.micros_into_slot(id.slot, at.saturating_mul(1_000));
        let span = RoundSpan::new(self.context.micros_into_slot(id.slot), end_micros);
        self.context.ledger.record_round_start(id.slot, &id.message_id, round, span);
        let timeout = CommitteeEvent::Timeout { id, round };
        run.timer = Some(Timer(match end {
            RoundEnd::SinceSlotStart(_) => self.send_at(at, timeout),
            RoundEnd::SinceRoundEntry(millis) => self.send_after(Duration::from_millis(millis), timeout),
        }));
    }
}

impl CommitteeTask {
    /// Ends the round whose timer has fired, or looks again later if this node is
    /// [congested](super::congestion).
    pub(crate) async fn handle_round_timer(&mut self, id: DutyId, round: Round) {
        if let Some(delay) = self.runs.get(&id).and_then(|run| self.context.timeout_delay(run, round)) {
            self.interpreter.send_after(delay, CommitteeEvent::Timeout { id, round });
        } else {
            self.handle_timeout(id, round).await;
        }
    }

    /// Handles the timeout of a QBFT round, normally by telling the duty's runner to change rounds.
    ///
    /// The timeout of a duty's last round is ignored, because peers accept no later round and the missing
    /// operators may still join this one. A duty that is past its deadline does not change rounds either, and
    /// ends at the next slot tick. This keeps a late sync committee contribution from using CPU time that the
    /// next slot's attestations need.
    pub(crate) async fn handle_timeout(&mut self, id: DutyId, round: Round) {
        let (clock, rules) = (&self.context.clock, self.context.clock.rules());
        let is_last = round.next() >= deadlines::cutoff_round(rules, id.role(), id.slot);
        let Some(run) = self.runs.get_mut(&id).filter(|_| !is_last) else { return };
        if deadlines::is_expired(&rules.network, id.role(), id.slot, clock.slot()) {
            // The duty has expired by the wall clock, but that clock may have jumped ahead by mistake. Check
            // again later, in case it is corrected.
            let delay = Duration::from_millis(rules.network.timeouts.quick_ms);
            self.interpreter.send_after(delay, CommitteeEvent::Timeout { id, round });
        } else if run.block_watch.as_mut().is_some_and(|watch| watch.try_defer_timeout()) {
            self.drive_runner(id, None, InputOrigin::default()).await;
        } else {
            self.feed_input(id, Input::Timeout { round }).await;
        }
    }
}
