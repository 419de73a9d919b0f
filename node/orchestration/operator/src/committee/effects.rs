//! Carries out the effects of the duty runners, in the order in which a runner emitted them.
//!
//! [`EffectExecutor::run_effect`] is the only place that matches on an [`Effect`]. The methods that it
//! calls are in the modules for blocks, attestations, signing and so on.
//!
//! Messages of attestations, payload attestations and blocks are signed with the operator key and published
//! inline; those of other duties go through the [`Outbox`]. Slow work runs in a background task and returns
//! its result through the mailbox, so that a committee keeps receiving messages while its beacon node is
//! slow.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use beacon::NodeId;
use duty::runner::FetchRequest;
use duty::{Effect, Input, Milestone, Warning};
use tokio::time::Instant;
use types::{CommitteeId, RunnerRole, Slot};

use crate::batching::slot_batcher::Reservation;
use crate::committee::aggregates::AggregatesToFetch;
use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::duties::outcomes::FailedDuties;
use crate::committee::duties::run::DataArrival;
use crate::committee::messages::broadcast::{Broadcaster, OutgoingMsg, Publishing};
use crate::committee::messages::outbox::Outbox;
use crate::committee::messages::unfinished_exits::UnfinishedExits;
use crate::committee::{Context, DutyId, DutyRun, WeakMailbox};
use crate::drops::DropReason;
use crate::state::urgency::{Pace, Work};

/// Executes one committee's effects: performs the I/O (sign, publish, set a timer, submit) that the duty
/// runners request.
pub(crate) struct EffectExecutor {
    pub committee: CommitteeId,
    pub context: Arc<Context>,
    pub mailbox: WeakMailbox,
    pub decided: Arc<DecidedAttestations>,
    pub broadcaster: Broadcaster,
    pub outbox: Outbox,
    pub exits: UnfinishedExits,
    pub failed: FailedDuties,
    /// Until this slot, the committee's signatures are left out of the verification batch that all committees
    /// share, because this committee recently had an invalid signature.
    pub isolated_until: Slot,
}

/// Details of the event behind a runner's input, such as which beacon node sent the head event. They are
/// needed to execute the resulting effects.
#[derive(Clone, Copy, Default)]
pub(crate) struct InputOrigin<'a> {
    /// The beacon node whose head event started the duty. It has that head, so it is asked for data first.
    pub head_source: Option<NodeId>,
    /// A reservation that makes the next batch of beacon node submissions wait for this duty. Present if the
    /// runner's input contains a committee duty's recombined signatures.
    pub submit_reservation: Option<&'a Reservation>,
    /// The part of the duty that the input belongs to, which decides how urgent its messages are.
    pub work: Work,
    /// Whether the duty's attestation data have arrived in time, have arrived late, or are still missing.
    pub data: DataArrival,
}

/// What the caller of [`EffectExecutor::run_effect`] has to handle after an effect.
pub(crate) enum EffectResult {
    Nothing,
    /// The effect has an immediate result, to be fed to the runner.
    Input(Input),
    /// A validator's duty has ended, and its record can be written to disk.
    Outcome,
}

impl EffectExecutor {
    pub(crate) fn new(committee: CommitteeId, context: Arc<Context>, mailbox: WeakMailbox) -> Self {
        let decided = Arc::default();
        let broadcaster = Broadcaster::new(committee, Arc::clone(&context));
        Self {
            outbox: Outbox::new(Arc::clone(&context), broadcaster.clone(), Arc::clone(&decided)),
            committee,
            context,
            mailbox,
            decided,
            broadcaster,
            exits: UnfinishedExits::default(),
            failed: FailedDuties::default(),
            isolated_until: Slot(0),
        }
    }

    /// Executes one effect that a duty's runner has requested, such as signing or publishing, and updates the
    /// duty's records.
    pub(crate) async fn run_effect(
        &mut self,
        run: &mut DutyRun,
        effect: Effect,
        origin: InputOrigin<'_>,
    ) -> EffectResult {
        let id = run.id;
        match effect {
            Effect::BeginConsensus => {
                if id.role() == RunnerRole::Committee {
                    self.mark_attestations_in_progress(run);
                }
                if std::mem::take(&mut run.duty.is_start_recorded) {
                    return EffectResult::Input(Input::ConsensusPermitted(true));
                }
                self.record_consensus_start(run);
            }
            Effect::FetchAttestationData => self.fetch_attestation_data(run, origin.head_source),
            Effect::FetchPayloadAttestationData => self.fetch_payload_attestation_data(run),
            Effect::Fetch(FetchRequest::Block { slot, randao_reveal }) => {
                self.fetch_block(run, slot, randao_reveal);
            }
            Effect::Fetch(FetchRequest::Aggregates { slot, committees, subcommittees }) => {
                self.fetch_aggregates(run, AggregatesToFetch { slot, committees, subcommittees });
            }
            Effect::ArmTimer { round } => {
                self.outbox.drop_rounds_before(id, round);
                self.start_round_timer(run, round);
            }
            Effect::Broadcast(message) => return self.send_message(run, message, origin.work).await,
            Effect::PublishDecided(message) => {
                // Ignore a failure to publish the QBFT decided message. The other operators do not depend on
                // it, because each builds its own from the commit messages.
                let _is_published =
                    self.broadcaster.publish(vec![(id.slot, &message)], Publishing::Now).await;
            }
            Effect::SignCommitteeDuty(request) => self.sign_committee_duty(run, request),
            Effect::Sign(request) => self.request_partials(run, request),
            Effect::Recombine { stage, tasks } => self.recombine(run, stage, tasks),
            Effect::SubmitCommitteeDuty(submission) => {
                self.submit_committee_duty(id, submission, origin.submit_reservation.cloned());
            }
            Effect::Submit(submission) => {
                self.exits.on_exit_signed(&id);
                self.submit(run, submission);
            }
            Effect::Reached(milestone) => {
                self.context.record_milestone(run.scope, milestone);
                if let Milestone::Decided { round } = milestone {
                    run.is_decided.store(true, Ordering::Relaxed);
                    run.record_proposed_blocks();
                    self.record_decided_round(run, round);
                }
            }
            Effect::BadPartialSignature { operator, validator } => {
                self.context.record_invalid_partial(run.scope, operator, validator);
            }
            Effect::Disagrees { operator, id } => self.context.record_root_mismatch(run, operator, id),
            Effect::Ended(outcome) => {
                self.record_outcome(run, outcome, origin.data);
                return EffectResult::Outcome;
            }
        }
        EffectResult::Nothing
    }

    /// Publishes a message of `run` and returns it as the runner's next input, or queues or withholds it.
    async fn send_message(
        &mut self,
        run: &mut DutyRun,
        message: qbft::UnsignedMessage,
        work: Work,
    ) -> EffectResult {
        let id = run.id;
        if let Some(head) = self.stalled_head(id, &message) {
            if self.context.may_log_warning(self.committee) {
                tracing::warn!(slot = %id.slot, %head, "beacon node stalled: leaving the attestations to the next leader; check its peers, or add another to beacon.urls");
            }
            return EffectResult::Nothing;
        }
        if let Some(round) = self.context.missed_round(run, &message) {
            run.missed_round = round;
            self.context.record_warning(run.scope, Warning::NotPublished);
            self.context.drops.add(DropReason::OutboxLate, 1);
            return EffectResult::Nothing;
        }
        if id.role() == RunnerRole::VoluntaryExit {
            self.exits.on_partial_sent(id, message.clone());
        }
        let message = OutgoingMsg::new(run, message, work);
        if message.urgency.pace != Pace::Now {
            self.outbox.push(message);
            return EffectResult::Nothing;
        }
        let began = Instant::now();
        let sent = self.broadcaster.broadcast(vec![message]).await.pop();
        self.context.record_send_time(run, began.elapsed());
        sent.map_or(EffectResult::Nothing, |(_, sent)| EffectResult::Input(Input::Message(sent)))
    }

    /// Spawns a background task that runs `work`, and sends its result, if any, as an input to the runner of
    /// duty `id`.
    pub(crate) fn spawn_input_task<F>(&self, id: DutyId, work: impl FnOnce(Arc<Context>) -> F)
    where
        F: Future<Output = Option<Input>> + Send + 'static,
    {
        let mailbox = self.mailbox.clone();
        let work = work(Arc::clone(&self.context));
        tokio::spawn(async move {
            if let Some(input) = work.await {
                mailbox.send_input(id, input).await;
            }
        });
    }
}
