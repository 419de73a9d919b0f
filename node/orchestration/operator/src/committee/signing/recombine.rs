//! Decides in which batches a runner's partial signatures are recombined, and starts that work.

use std::collections::BTreeSet;
use std::sync::Arc;

use duty::{Input, RecombineTask, Stage};
use types::{RunnerRole, Slot, ValidatorIndex};

use crate::batching::group_by;
use crate::committee::signing::recombiner::{MAX_SEPARATE_ROOTS, RecombineJob};
use crate::committee::{CommitteeEvent, DutyRun, EffectExecutor};
use crate::state::ranks::PriorityTier;
use crate::state::urgency::{Urgency, Work};

/// After an invalid signature, a committee's signatures are verified apart from other committees' for this
/// many epochs. A validator attests every epoch, so one that keeps producing invalid signatures keeps its
/// committee isolated.
const ISOLATION_EPOCHS: u64 = 64;

impl EffectExecutor {
    /// If `input` reports a bad signature, excludes this committee from shared batch verification for
    /// [`ISOLATION_EPOCHS`]. In a shared batch, the search for the bad partial signature would delay every
    /// committee. Bad signatures of low-priority validators do not count, because they are never in the
    /// shared batch.
    pub(crate) fn unbatch_on_bad_signature(
        &mut self,
        slot: Slot,
        input: &Input,
        lower_ranked: &BTreeSet<ValidatorIndex>,
    ) {
        let counts =
            |one: &duty::RecombineResult| one.result.is_err() && !lower_ranked.contains(&one.id.validator);
        if matches!(input, Input::Recombined { results, .. } if results.iter().any(counts)) {
            let slots = self.context.clock.rules().network.slots_per_epoch().saturating_mul(ISOLATION_EPOCHS);
            self.isolated_until = self.isolated_until.max(slot.saturating_add(slots));
        }
    }

    /// Recombines partial signatures and verifies the results in the background. In a committee duty,
    /// low-priority validators (of new or failing clusters, for example) get their own batch. Their owner may
    /// have registered invalid shares, and finding the bad signatures would delay the other validators.
    pub(crate) fn recombine(&self, run: &mut DutyRun, stage: Stage, mut tasks: Vec<RecombineTask>) {
        let is_lower = |task: &mut RecombineTask| {
            run.id.role() == RunnerRole::Committee && run.duty.lower_ranked.contains(&task.id.validator)
        };
        let lower_ranked: Vec<_> = tasks.extract_if(.., is_lower).collect();
        if lower_ranked.is_empty() || !tasks.is_empty() {
            self.recombine_at_priority(run.duty.rank, run, stage, tasks);
        }
        if !lower_ranked.is_empty() {
            self.recombine_at_priority(run.duty.rank.max(PriorityTier::Unproven), run, stage, lower_ranked);
        }
    }

    /// Starts recombining `tasks` in one or more background jobs, at the scheduling priority `rank`. Only
    /// top-priority validators share a batch with other duties.
    ///
    /// Pre-consensus signatures are never split into several jobs. The runner determines the aggregators from
    /// the first result that it receives, so that result must contain all selection proofs.
    fn recombine_at_priority(
        &self,
        rank: PriorityTier,
        run: &mut DutyRun,
        stage: Stage,
        tasks: Vec<RecombineTask>,
    ) {
        let batches = if stage == Stage::Pre { vec![tasks] } else { split_by_root(tasks) };
        let id = run.id;
        let urgency = Urgency::of(id.role(), Work::Signatures(stage), rank);
        let reservation = run.reservations.recombining.take_if(|_| !urgency.is_throttled());
        let is_shared =
            !urgency.is_throttled() && id.role() == RunnerRole::Committee && id.slot >= self.isolated_until;
        for tasks in batches {
            let job = RecombineJob { committee: self.committee, keys: Arc::clone(&run.duty.keys), tasks };
            if !is_shared {
                self.spawn_input_task(id, |context| async move {
                    let results = context.recombiner.recombine(job, urgency).await?;
                    Some(Input::Recombined { stage, results })
                });
                continue;
            }
            let context = Arc::clone(&self.context);
            let mailbox = self.mailbox.clone();
            let reservation = reservation.clone();
            tokio::spawn(async move {
                let answer = context.batches.recombining.request(id.slot, (id.slot, job), reservation).await;
                if let Some((results, reservation)) = answer {
                    let input = Input::Recombined { stage, results };
                    mailbox.send(CommitteeEvent::BatchRecombined { id, input, reservation }).await;
                }
            });
        }
    }
}

/// Splits recombination tasks into one batch per signing root, so that attestations (one root from Electra
/// on) need not wait for sync committee messages. With more than [`MAX_SEPARATE_ROOTS`] roots, all stay in
/// one batch.
fn split_by_root(tasks: Vec<RecombineTask>) -> Vec<Vec<RecombineTask>> {
    let roots: BTreeSet<_> = tasks.iter().map(|task| task.id.root).collect();
    if roots.len() > MAX_SEPARATE_ROOTS { vec![tasks] } else { group_by(tasks, |task| task.id.root) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use duty::collector::SignatureId;
    use types::{Root, ValidatorIndex};

    fn task(validator: u64, root: u8) -> RecombineTask {
        let id = SignatureId { validator: ValidatorIndex(validator), root: Root::repeat_byte(root) };
        RecombineTask { id, parts: Vec::new() }
    }

    #[test]
    fn few_roots_are_apart_and_many_together() {
        let lengths = |roots: &[u8]| {
            let tasks = roots.iter().zip(0..).map(|(root, validator)| task(validator, *root)).collect();
            split_by_root(tasks).iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(lengths(&[1, 1, 2, 1]), [3, 1]);
        assert_eq!(lengths(&[1, 2, 3, 1]), [4]);
        assert!(lengths(&[]).is_empty());
    }
}
