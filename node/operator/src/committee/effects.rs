//! Carries out the effects of a duty's machine, in the order in which the machine gave them.
//!
//! The messages of votes and blocks are signed with the operator's key and published in place; those of other duties go through the
//! [`Outbox`]. What takes time or waits for others runs as a task of its own and answers through the mailbox, so that a committee hears its
//! messages while its beacon node is slow.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use duty::runner::{Fetch, ShareRequest};
use duty::{
    AnyBeaconVote, Effect, End, FailureReason, Input, LocalAttestationData, Milestone, RecombineTask,
    SignRequest, Stage, Withheld,
};
use journal::RoundSpan;
use tokio::sync::mpsc::WeakSender;
use tokio::time::{Instant, timeout};
use types::rules::RoundEnd;
use types::{
    BeaconRole, CommitteeId, OperatorId, PublicKeyBytes, Root, Round, RunnerRole, Slot, ValidatorIndex,
};

use crate::batching::slot_batcher::Reservation;
use crate::clock::{unix_micros, unix_millis};
use crate::committee::CommitteeEvent;
use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::blocks::watch::WatchAction;
use crate::committee::consensus::silent_leaders::{Skip, SlotLeaders, is_before_first_timeout};
use crate::committee::context::Context;
use crate::committee::duties::deferrable::can_wait;
use crate::committee::duties::run::{Run, RunId, warn};
use crate::committee::fetch::{Asking, fetch, observe};
use crate::committee::messages::broadcast::{Broadcaster, Outgoing};
use crate::committee::messages::outbox::Outbox;
use crate::committee::signing::recombiner::{MAX_SEPARATE_ROOTS, RecombineJob};
use crate::committee::signing::signer::{SignJob, SignResult};
use crate::committee::submit::{submit, submit_votes};
use crate::pool::Priority;
use crate::safety::doppelganger::withheld_role;
use crate::state::ranks::Rank;

/// Carries out the effects of one committee's machines.
pub(crate) struct Interpreter {
    committee: CommitteeId,
    context: Arc<Context>,
    mailbox: WeakSender<CommitteeEvent>,
    decided: Arc<DecidedAttestations>,
    broadcaster: Broadcaster,
    pub outbox: Outbox,
    /// Before this slot the committee's votes are recombined by themselves.
    isolated_until: Slot,
    /// The place among those who submit, while the machine is told of whole signatures.
    pub submitting: Option<Reservation>,
}

impl Interpreter {
    pub(crate) fn new(
        committee: CommitteeId,
        context: Arc<Context>,
        mailbox: WeakSender<CommitteeEvent>,
    ) -> Self {
        let decided = Arc::default();
        let broadcaster = Broadcaster::new(committee, Arc::clone(&context));
        let outbox = Outbox::new(Arc::clone(&context), broadcaster.clone(), Arc::clone(&decided));
        Self {
            committee,
            context,
            outbox,
            broadcaster,
            mailbox,
            decided,
            isolated_until: Slot(0),
            submitting: None,
        }
    }

    /// The search for bad partial signatures delays their whole batch, so a committee that had some stays out of the others' for a while.
    /// Riders are in no batch of others.
    pub(crate) fn note_bad_signatures(
        &mut self,
        slot: Slot,
        input: &Input,
        lower_ranked: &BTreeSet<ValidatorIndex>,
    ) {
        let counts =
            |one: &duty::Recombined| one.result.is_err() && !lower_ranked.contains(&one.id.validator);
        if matches!(input, Input::Recombined { results, .. } if results.iter().any(counts)) {
            let slots = self.context.clock.rules().network.slots_per_epoch().saturating_mul(APART_EPOCHS);
            self.isolated_until = self.isolated_until.max(slot.saturating_add(slots));
        }
    }

    /// What the committee votes for.
    pub(crate) fn decided(&self) -> &DecidedAttestations {
        &self.decided
    }

    /// Carries out one effect; what it answers at once comes back.
    pub(crate) async fn carry_out(&mut self, run: &mut Run, effect: Effect) -> Option<Input> {
        let id = run.id;
        match effect {
            Effect::BeginConsensus => {
                if id.role() == RunnerRole::Committee {
                    self.decided.begin(id.slot);
                    if run.rank == Rank::Established {
                        run.reservations = self.context.batches.reserve(id.slot);
                    }
                    run.reservations.recombining.take_if(|_| id.slot < self.isolated_until);
                }
                if std::mem::take(&mut run.is_start_recorded) {
                    return Some(Input::ConsensusPermitted(true));
                }
                self.begin_consensus(run);
            }
            Effect::FetchAttestationData => self.fetch_view(run),
            Effect::Fetch(question) => self.fetch(run, question),
            Effect::FetchPayloadAttestationData => self.observe(run),
            Effect::ArmTimer { round } => {
                self.outbox.drop_rounds_before(id, round);
                self.arm_timer(run, round);
            }
            Effect::Broadcast(message) if Priority::of(id.role()) == Priority::Later => {
                self.outbox.push(Outgoing::of(run, message, false));
            }
            Effect::Broadcast(message) => {
                let message = vec![Outgoing::of(run, message, false)];
                let sent = self.broadcaster.broadcast(message, Priority::First).await.pop();
                return sent.map(|(_, message)| Input::Message(message));
            }
            Effect::PublishDecided(message) => {
                // Peers have their own.
                let _is_out = self.broadcaster.publish(vec![(id.slot, &message)], false).await;
            }
            Effect::SignCommitteeDuty(request) => {
                self.decided.note(&request);
                self.sign_vote(run, request);
            }
            Effect::Sign(request) => self.sign(run, request),
            Effect::Recombine { stage, tasks } => self.recombine(run, stage, tasks),
            Effect::SubmitCommitteeDuty(submission) => {
                self.context.guards.watch.saw_attestations(&submission);
                self.submit_votes(id, submission);
            }
            Effect::Submit(submission) => {
                self.context.guards.watch.saw_block(&submission);
                self.submit(run, submission);
            }
            Effect::Disagrees { operator, id: slot } => self.name_difference(run, operator, slot.root),
            Effect::Reached(Milestone::Decided { round }) => {
                run.is_decided.store(true, Ordering::Relaxed);
                run.report_blocks();
                if id.role() == RunnerRole::Committee {
                    self.note_decision(run, round);
                }
            }
            Effect::Reached(_) | Effect::BadPartialSignature { .. } | Effect::Ended(_) => {}
        }
        None
    }

    /// A decided vote tells who is silent, and whether the others skip them too.
    fn note_decision(&self, run: &Run, round: Round) {
        let (clock, quorums, slot) = (&self.context.clock, &self.context.guards.quorums, run.id.slot);
        quorums.record_decision(self.committee, slot);
        if run.skipped >= Round::FIRST {
            let millis = unix_millis().saturating_sub(clock.start_of(slot));
            let together = round > Round::FIRST && is_before_first_timeout(clock.rules(), slot, millis);
            quorums.record_leader_skip(self.committee, slot, together);
        }
    }

    /// The next input of a machine: what is queued and not held back, and then what follows from the state of its rounds.
    pub(crate) fn next_input(&self, run: &mut Run, queued: &mut VecDeque<Input>) -> Option<Input> {
        while let Some(input) = queued.pop_front() {
            let Some(watch) = &mut run.block_watch else { return Some(input) };
            if let Some(input) = watch.filter_input(input, &self.decided) {
                return Some(input);
            }
        }
        self.skip_round(run).or_else(|| self.next_block_input(run))
    }

    fn next_block_input(&self, run: &mut Run) -> Option<Input> {
        // Messages may come before the duty begins. A round could not be left then, and the held block would be prepared after all.
        if !run.is_permit_known {
            return None;
        }
        let round = run.round();
        match run.block_watch.as_mut()?.next_action(round) {
            WatchAction::Feed(input) => return Some(input),
            WatchAction::RecheckBlock(millis) if !run.is_recheck_pending => {
                run.is_recheck_pending = true;
                self.tell_after(millis, CommitteeEvent::RecheckBlock(run.id));
            }
            WatchAction::RecheckBlock(_) | WatchAction::Nothing => {}
        }
        None
    }

    /// Brings an event after so many milliseconds, whatever becomes of the wall clock.
    pub(crate) fn tell_after(&self, millis: u64, event: CommitteeEvent) {
        let mailbox = self.mailbox.clone();
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(millis)).await;
            if let Some(mailbox) = mailbox.upgrade() {
                let _ = mailbox.send(event).await;
            }
        });
    }

    fn tell_at(&self, unix_millis: u64, event: CommitteeEvent) {
        let (clock, mailbox) = (self.context.clock.clone(), self.mailbox.clone());
        tokio::spawn(async move {
            clock.sleep_until(unix_millis).await;
            if let Some(mailbox) = mailbox.upgrade() {
                let _ = mailbox.send(event).await;
            }
        });
    }

    /// The round of this duty, if its leader is silent.
    pub(crate) fn skippable(&self, run: &Run) -> Option<Skip> {
        let instance = run.awaiting_proposal()?;
        let leaders = SlotLeaders::with_silent(&self.context, self.committee, run.id.slot)?;
        leaders.skip(self.context.clock.rules(), run.id.role(), instance)
    }

    /// What ends the round of a silent leader, if that may be done at once. If it may be done later, the mailbox is told then.
    fn skip_round(&self, run: &mut Run) -> Option<Input> {
        let Skip { round, leader, from } = self.skippable(run).filter(|skip| skip.round > run.skipped)?;
        run.skipped = round;
        let id = run.id;
        tracing::debug!(slot = %id.slot, role = ?id.role(), committee = %self.committee, %round, %leader, "skipping a silent leader");
        let Some(millis) = from else { return Some(Input::Timeout { round }) };
        self.tell_at(
            self.context.clock.start_of(id.slot).saturating_add(millis),
            CommitteeEvent::MaySkip { id, round },
        );
        None
    }

    /// Runs `work` as a task of its own and brings its answer to the machine of the duty.
    fn answer_later(&self, id: RunId, work: impl Future<Output = Option<Input>> + Send + 'static) {
        let mailbox = self.mailbox.clone();
        tokio::spawn(async move {
            if let Some(input) = work.await {
                answer(&mailbox, id, input).await;
            }
        });
    }

    fn begin_consensus(&self, run: &Run) {
        let (context, key, committee) = (Arc::clone(&self.context), run.consensus_key(), self.committee);
        self.answer_later(run.id, async move {
            let may_participate = context.starts.may_participate(key).await;
            if !may_participate && key.role == RunnerRole::Committee {
                context.record_committee_duty_result(
                    key.slot,
                    committee,
                    End::Failed(FailureReason::SigningRefused),
                );
            }
            Some(Input::ConsensusPermitted(may_participate))
        });
    }

    /// Asks until an answer comes, or the duty has expired. When that takes long, what the node said earlier in the epoch is
    /// answered first.
    fn fetch_view(&self, run: &Run) {
        let (context, id, head_source, shares) =
            (Arc::clone(&self.context), run.id, run.head_source, run.attesting_shares());
        let (mailbox, scope, is_late) = (self.mailbox.clone(), run.scope, Arc::clone(&run.is_data_late));
        // Whoever stands in for a silent leader would propose an earlier head at once, where there is time to wait for the right one.
        let leaders = SlotLeaders::with_silent(&context, self.committee, id.slot);
        let turn =
            leaders.and_then(|leaders| leaders.own_round_start_millis(context.clock.rules(), id.role()));
        let until_turn = turn.map_or(0, |millis| {
            context.clock.start_of(id.slot).saturating_add(millis).saturating_sub(unix_millis()).min(millis)
        });
        tokio::spawn(async move {
            let note = |said: &str| context.ledger.update_records(scope, |record| record.note_answer(said));
            let (began, asking) =
                (Instant::now(), Box::pin(context.attestation_data.beacon_vote(id.slot, head_source, &note)));
            let mut asking = std::pin::pin!(context.time_beacon_request(scope, asking));
            let patience = context.clock.rules().network.slot_millis() / VIEW_PATIENCE;
            let answered = timeout(Duration::from_millis(patience.max(until_turn)), &mut asking).await;
            if answered.is_err()
                && let Some(vote) = context.attestation_data.earlier_beacon_vote(id.slot)
            {
                let view = own_view(&context, &shares, id.slot, vote).await;
                answer(&mailbox, id, Input::EarlierAttestationData(view)).await;
            }
            let vote = match answered {
                Ok(vote) => vote,
                Err(_) => asking.await,
            };
            let half_a_slot = Duration::from_millis(context.clock.rules().network.slot_millis() / 2);
            is_late.store(began.elapsed() > half_a_slot && context.clock.slot() > id.slot, Ordering::Relaxed);
            let view = match vote {
                Some(vote) => Some(own_view(&context, &shares, id.slot, vote).await),
                None => None,
            };
            answer(&mailbox, id, Input::AttestationData(view)).await;
        });
    }

    fn fetch(&self, run: &Run, question: Fetch) {
        let (context, id, scope) = (Arc::clone(&self.context), run.id, run.scope);
        let (decided, is_decided) = (Arc::clone(&self.decided), Arc::clone(&run.is_decided));
        let is_only_leader =
            run.block_watch.as_ref().map(|watch| watch.only_leader_flag()).unwrap_or_default();
        let mailbox = self.mailbox.clone();
        let own = run
            .signers
            .values()
            .find_map(|signer| self.context.directory.load().own(&signer.validator).cloned());
        self.answer_later(id, async move {
            let note = |said: &str| context.ledger.update_records(scope, |record| record.note_answer(said));
            // Without it the first block is taken to have come with the second.
            let on_again = || {
                if let Some(mailbox) = mailbox.upgrade() {
                    let _ = mailbox.try_send(CommitteeEvent::BlockRequestedAgain(id));
                }
            };
            let asking =
                Asking { is_decided: &is_decided, is_only_leader: &is_only_leader, on_again: &on_again };
            let fetched =
                fetch(&context, id.role(), (scope, own.as_deref()), question, &decided, asking, &note).await;
            Some(Input::Fetched(fetched))
        });
    }

    fn observe(&self, run: &Run) {
        let (context, id, scope) = (Arc::clone(&self.context), run.id, run.scope);
        self.answer_later(id, async move {
            let note = |said: &str| context.ledger.update_records(scope, |record| record.note_answer(said));
            Some(Input::PayloadAttestationData(observe(&context, scope, &note).await?))
        });
    }

    fn arm_timer(&self, run: &mut Run, round: Round) {
        let id = run.id;
        let Some(end) = self.context.clock.rules().round_end(id.slot, id.role(), round) else { return };
        let at = match end {
            RoundEnd::SinceSlotStart(millis) => self.context.clock.start_of(id.slot).saturating_add(millis),
            RoundEnd::SinceRoundEntry(millis) => unix_millis().saturating_add(millis),
        };
        let micros = |unix_micros| self.context.clock.micros_into(id.slot, unix_micros);
        let span = RoundSpan::new(micros(unix_micros()), micros(at.saturating_mul(1_000)));
        self.context.ledger.enter_round(id.slot, &id.message_id, round, span);
        let (clock, mailbox) = (self.context.clock.clone(), self.mailbox.clone());
        let timer = tokio::spawn(async move {
            match end {
                RoundEnd::SinceSlotStart(_) => clock.sleep_until(at).await,
                // A length of time, whatever becomes of the wall clock.
                RoundEnd::SinceRoundEntry(millis) => tokio::time::sleep(Duration::from_millis(millis)).await,
            }
            if let Some(mailbox) = mailbox.upgrade() {
                let _ = mailbox.send(CommitteeEvent::Timeout { id, round }).await;
            }
        });
        run.set_timer(timer.abort_handle());
    }

    /// What differs can be told of registrations and preferences alone.
    fn name_difference(&self, run: &Run, operator: OperatorId, theirs: Root) {
        let (directory, rules) = (self.context.directory.load(), self.context.clock.rules());
        if let Some(ours) = run.registration() {
            self.context.guards.note_registration(rules, &directory, run.id.slot, (operator, theirs), ours);
        } else if let Some(ours) = run.preferences() {
            let validator = run.id.message_id.validator_key();
            self.context.guards.note_preferences(rules, &directory, validator, (operator, theirs), ours);
        }
    }

    fn sign_vote(&self, run: &mut Run, request: SignRequest) {
        let (context, signers, slot) = (Arc::clone(&self.context), Arc::clone(&run.signers), run.id.slot);
        let (committee, rank, mut place) = (self.committee, run.rank, run.reservations.signing.take());
        let scope = run.scope;
        run.is_signing = true;
        self.answer_later(run.id, async move {
            if context.signer.has_unverified(&request) {
                place = None;
                context.signer.wait_until_verified(&request).await;
            }
            let began = Instant::now();
            let signed =
                context.batches.signing.ask(slot, (signers, request), place).await.unwrap_or_default();
            context.note_signing_times(scope, began.elapsed());
            // The others may complete the vote, but then they have no operator to spare.
            let mut withheld = signed.iter().filter_map(|one| one.signature.err());
            if let Some(withheld) = withheld.find(|why| *why != Withheld::SlashingBrake)
                && context.counts_as_node_failure(rank, slot)
            {
                context.record_committee_duty_result(slot, committee, End::Failed(withheld.reason()));
            }
            for one in &signed {
                if let Some(warning) = one.signature.err().and_then(Withheld::warning) {
                    context
                        .ledger
                        .update_record(slot, (one.validator, one.role), |record| warn(record, warning));
                }
            }
            Some(Input::CommitteeDutySigned(signed))
        });
    }

    fn sign(&self, run: &Run, request: ShareRequest) {
        let (context, signers, slot) = (Arc::clone(&self.context), Arc::clone(&run.signers), run.id.slot);
        let (is_sign_only, can_wait) = (run.is_sign_only(), can_wait(run.id.role(), request.stage));
        let exit = (run.id.role() == RunnerRole::VoluntaryExit)
            .then(|| vault::PendingExit { slot, validator: run.id.message_id.validator_key() });
        let (mailbox, rank, scope) = (self.mailbox.clone(), run.rank, run.scope);
        self.answer_later(run.id, async move {
            let stage = request.stage;
            let duties: Vec<_> =
                request.tasks.iter().map(|task| (task.validator, withheld_role(&task.object))).collect();
            let objects = if is_sign_only {
                request.tasks.iter().map(|task| task.object.clone()).collect()
            } else {
                Vec::new()
            };
            let (job, began) = ((signers, request), Instant::now());
            let signatures = match exit {
                Some(exit) => sign_exit(&context, &mailbox, exit, job, can_wait, rank).await,
                None => context.sign(job, can_wait, rank).await,
            };
            if scope.role != RunnerRole::ValidatorRegistration {
                context.note_signing_times(scope, began.elapsed());
            }
            for ((validator, role), signature) in duties.into_iter().zip(&signatures) {
                if let (Some(warning), Some(role)) = (signature.err().and_then(Withheld::warning), role) {
                    context.ledger.update_record(slot, (validator, role), |record| warn(record, warning));
                }
            }
            Some(if is_sign_only {
                Input::ObjectsSigned(objects.into_iter().zip(signatures).collect())
            } else {
                Input::Signed { stage, signatures }
            })
        });
    }

    /// Each of few roots is worked on by itself, so that the attestations (one root from Electra on) go out before the sync
    /// committee messages are whole. Many roots share one batch. What comes before consensus is one batch: which validators are
    /// selected is decided with the first whole signatures.
    ///
    /// Lower ranks share no batch, as their owners can register shares that never recombine.
    fn recombine(&self, run: &mut Run, stage: Stage, mut tasks: Vec<RecombineTask>) {
        let is_riding = |task: &mut RecombineTask| run.lower_ranked.contains(&task.id.validator);
        let is_vote = run.id.role() == RunnerRole::Committee;
        let riding: Vec<_> = tasks.extract_if(.., |task| is_vote && is_riding(task)).collect();
        if riding.is_empty() || !tasks.is_empty() {
            self.recombine_as(run.rank, run, stage, tasks);
        }
        if !riding.is_empty() {
            self.recombine_as(run.rank.max(Rank::Unproven), run, stage, riding);
        }
    }

    fn recombine_as(&self, rank: Rank, run: &mut Run, stage: Stage, tasks: Vec<RecombineTask>) {
        let batches = match stage {
            Stage::Pre => vec![tasks],
            Stage::Post => by_root(tasks),
        };
        let (id, is_established) = (run.id, rank == Rank::Established);
        let (can_wait, priority) =
            (is_established && can_wait(id.role(), stage), rank.priority(Priority::of(id.role())));
        let place = run.reservations.recombining.take_if(|_| is_established);
        let is_shared =
            is_established && id.role() == RunnerRole::Committee && id.slot >= self.isolated_until;
        for tasks in batches {
            let context = Arc::clone(&self.context);
            let parts = RecombineJob { committee: self.committee, keys: Arc::clone(&run.keys), tasks };
            if !is_shared {
                self.answer_later(id, async move {
                    let results = context.recombiner.recombine(parts, can_wait, priority).await?;
                    Some(Input::Recombined { stage, results })
                });
                continue;
            }
            let (mailbox, place) = (self.mailbox.clone(), place.clone());
            tokio::spawn(async move {
                let answer = context.batches.recombining.ask(id.slot, (id.slot, parts), place).await;
                if let Some(((results, place), mailbox)) = answer.zip(mailbox.upgrade()) {
                    let input = Input::Recombined { stage, results };
                    let _ = mailbox.send(CommitteeEvent::AttestationsRecombined { id, input, place }).await;
                }
            });
        }
    }

    fn submit_votes(&self, id: RunId, submission: duty::CommitteeSubmission) {
        let (context, place) = (Arc::clone(&self.context), self.submitting.clone());
        let (mailbox, decided) = (self.mailbox.clone(), Arc::clone(&self.decided));
        tokio::spawn(async move {
            let answers = submit_votes(&context, submission, place).await;
            if answers.iter().flat_map(|(objects, _)| objects).any(|(_, role)| *role == BeaconRole::Attester)
            {
                decided.end(id.slot);
            }
            for (objects, result) in answers {
                answer(&mailbox, id, Input::CommitteeDutySubmitted { objects, result }).await;
            }
        });
    }

    fn submit(&self, run: &Run, submission: duty::runner::Submission) {
        let (context, id, scope) = (Arc::clone(&self.context), run.id, run.scope);
        let mailbox = self.mailbox.clone();
        tokio::spawn(async move {
            for (slots, result) in submit(&context, scope, submission).await {
                answer(&mailbox, id, Input::Submitted { ids: slots, result }).await;
            }
        });
    }
}

/// A vote, with what these shares have signed so far, and whether its head is the block of the vote's own slot.
async fn own_view(
    context: &Context,
    shares: &[PublicKeyBytes],
    slot: Slot,
    vote: AnyBeaconVote,
) -> LocalAttestationData {
    let head = vote.beacon.block_root;
    let slot_block = (context.beacon.slot_of(head) == Some(slot)).then_some(head);
    // Without an answer the node stops, and the history has the last word in any case.
    let watermarks = context.batches.watermarks.ask(slot, shares.to_vec(), None).await.unwrap_or_default();
    LocalAttestationData { slot_block, ..LocalAttestationData::new(vote, watermarks) }
}

/// An exit never expires, and a share that waits, a failed history and a remote signer's outage all pass. So a refused one is tried again in every
/// epoch, while it is requested and the committee's task runs.
async fn sign_exit(
    context: &Context,
    mailbox: &WeakSender<CommitteeEvent>,
    exit: vault::PendingExit,
    job: SignJob,
    can_wait: bool,
    rank: Rank,
) -> Vec<SignResult> {
    let network = &context.clock.rules().network;
    let epoch = Duration::from_millis(network.slot_millis().saturating_mul(network.slots_per_epoch()));
    loop {
        let signatures = context.sign(job.clone(), can_wait, rank).await;
        let is_wanted = context.exits.is_pending(exit) && mailbox.strong_count() > 0;
        if !is_wanted || signatures.iter().all(Result::is_ok) {
            return signatures;
        }
        tokio::time::sleep(epoch).await;
    }
}

/// Brings an answer to the machine of a duty. The committee's task is gone when the node stops.
async fn answer(mailbox: &WeakSender<CommitteeEvent>, id: RunId, input: Input) {
    if let Some(mailbox) = mailbox.upgrade() {
        let _ = mailbox.send(CommitteeEvent::Answer { id, input }).await;
    }
}

/// The part of a slot for which the own view is waited for before consensus begins without it; what a healthy node takes is a tenth of it.
const VIEW_PATIENCE: u64 = 48;

/// Epochs for which a committee is recombined by itself after a signature that did not verify. Each validator votes once in each.
const APART_EPOCHS: u64 = 64;

/// The tasks of each root, in the order in which roots appear; all in one if there are many roots.
fn by_root(tasks: Vec<RecombineTask>) -> Vec<Vec<RecombineTask>> {
    let mut groups: Vec<Vec<RecombineTask>> = Vec::new();
    for task in &tasks {
        let same = |group: &Vec<RecombineTask>| group.iter().any(|other| other.id.root == task.id.root);
        match groups.iter().position(same).and_then(|place| groups.get_mut(place)) {
            Some(group) => group.push(task.clone()),
            None => groups.push(vec![task.clone()]),
        }
        if groups.len() > MAX_SEPARATE_ROOTS {
            return vec![tasks];
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use duty::collector::SignatureId;
    use types::{Root, ValidatorIndex};

    fn task(validator: u64, root: u8) -> RecombineTask {
        let slot = SignatureId { validator: ValidatorIndex(validator), root: Root::repeat_byte(root) };
        RecombineTask { id: slot, parts: Vec::new() }
    }

    #[test]
    fn few_roots_are_apart_and_many_together() {
        let lengths = |roots: &[u8]| {
            let tasks = roots.iter().zip(0..).map(|(root, validator)| task(validator, *root)).collect();
            by_root(tasks).iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(lengths(&[1, 1, 2, 1]), [3, 1]);
        assert_eq!(lengths(&[1, 2, 3, 1]), [4]);
        assert!(lengths(&[]).is_empty());
    }
}
