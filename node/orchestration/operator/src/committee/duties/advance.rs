//! The loop that drives a duty's runner: it feeds inputs and carries out effects until the runner is idle.

use std::collections::VecDeque;
use std::time::Duration;

use duty::Input;

use crate::committee::blocks::watch::ProposalAction;
use crate::committee::effects::EffectResult;
use crate::committee::{CommitteeEvent, CommitteeTask, DutyId, DutyRun, EffectExecutor, InputOrigin};
use crate::state::urgency::Work;

impl CommitteeTask {
    /// Feeds one input to the runner of duty `id`. Executes the effects that the runner returns, and feeds
    /// their immediate results back to it.
    pub(crate) async fn feed_input(&mut self, id: DutyId, input: Input) {
        self.drive_runner(id, Some(input), InputOrigin::default()).await;
    }

    /// Drives the runner of duty `id`: feeds it inputs and executes its effects until none are left. Removes
    /// the duty if it has ended.
    ///
    /// If `input` is `None`, the runner may still get one of two inputs: an early timeout that skips the
    /// current QBFT round, or a leader's block proposal whose delivery we had delayed.
    pub(crate) async fn drive_runner(&mut self, id: DutyId, input: Option<Input>, origin: InputOrigin<'_>) {
        let Some(run) = self.runs.get_mut(&id) else { return };
        let mut inputs = VecDeque::from_iter(input);
        let mut has_outcome = false;
        while let Some(input) = self.interpreter.next_input(run, &mut inputs) {
            let work =
                if let Input::Signed { stage, .. } = input { Work::Signatures(stage) } else { Work::Other };
            self.interpreter.unbatch_on_bad_signature(id.slot, &input, &run.duty.lower_ranked);
            let step = run.step(input);
            if let Some(refusal) = &step.refusal {
                tracing::debug!(slot = %id.slot, role = ?id.role(), committee = %self.id, %refusal, "input refused");
            }
            let origin = InputOrigin { work, data: run.data_arrival(), ..origin };
            for effect in step.effects {
                match self.interpreter.run_effect(run, effect, origin).await {
                    EffectResult::Nothing => {}
                    EffectResult::Input(input) => inputs.push_back(input),
                    EffectResult::Outcome => has_outcome = true,
                }
            }
        }
        let runner = &run.duty.runner;
        if runner.has_ended() && !run.is_signing {
            self.remove_ended_duty(id);
        } else if runner.has_ended() || (has_outcome && runner.is_sign_only()) {
            self.context.journal.queue_write(id.slot, self.id);
        }
    }
}

impl EffectExecutor {
    /// Returns the next input for a duty's runner, or `None` if there is none. Queued inputs come first,
    /// except that a leader's block with a wrong parent or fee recipient is held back. With an empty queue,
    /// the input is an early round timeout if the leader is offline, or else the result of
    /// [`Self::next_block_input`].
    fn next_input(&self, run: &mut DutyRun, queued: &mut VecDeque<Input>) -> Option<Input> {
        while let Some(input) = queued.pop_front() {
            let Some(watch) = &mut run.block_watch else { return Some(input) };
            if let Some(input) = watch.pass_or_withhold(input, &self.decided) {
                return Some(input);
            }
        }
        self.skip_silent_leader(run).or_else(|| self.next_block_input(run))
    }

    /// Returns the next input for a block proposal's runner: a timeout that skips the first QBFT round, or
    /// the leader's proposal if we had delayed its delivery. If neither is due yet, it may set a timer to
    /// check again.
    fn next_block_input(&self, run: &mut DutyRun) -> Option<Input> {
        // The runner cannot skip a round until it is told whether it may join consensus. Hold the leader's
        // proposal until then, or we would prepare a block with a wrong parent or fee recipient.
        if !run.has_consensus_answer {
            return None;
        }
        let round = run.duty.runner.instance().map(|instance| instance.state().round);
        match run.block_watch.as_mut()?.next_action(round) {
            ProposalAction::Feed(input) => return Some(input),
            ProposalAction::RecheckBlock(millis) if !run.is_recheck_pending => {
                run.is_recheck_pending = true;
                self.send_after(Duration::from_millis(millis), CommitteeEvent::RecheckBlock(run.id));
            }
            ProposalAction::RecheckBlock(_) | ProposalAction::Nothing => {}
        }
        None
    }
}
