//! In every slot, the scheduler sends each of our SSV committees its duties. Proposals, selection proofs,
//! registrations and exits start at the beginning of the slot. Committee duties (attestations and sync
//! committee messages) start on the slot's head event, or a third into the slot.
//!
//! [`crate::schedule::plan`] determines the duties. A duty counts as scheduled once it has a record in the
//! duty ledger, which tracks the outcome of every duty.

pub(crate) mod assign;
pub(crate) mod begun_preferences;
pub(crate) mod exits;
pub(crate) mod fee_recipient_changes;
pub(crate) mod head_events;
mod in_group;
mod late_duties;
pub(crate) mod plan;
pub(crate) mod ranking;
pub(crate) mod reminders;
pub(crate) mod repeated_registrations;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use duty::FailureReason;
use journal::StartCause;
use tokio::sync::watch;
use types::{BeaconRole, CommitteeId, Epoch, RunnerRole, Slot, ValidatorDuty};

use crate::committee::blocks::settings::REGISTRATION_EPOCHS;
use crate::committee::consensus::starts::record_consensus_starts;
use crate::committee::context::Context;
use crate::committee::duties::deadlines;
use crate::committee::duties::run::{DutyId, ScheduledDuty};
use crate::committee::duties::staggered_start;
use crate::committee::routes::Mailboxes;
use crate::committee::signing::signer::ShareWatermarks;
use crate::committee::{CommitteeEvent, Mailbox, StartTrigger};
use crate::intake::duplicate_search::{DuplicateSearcher, MAX_MESH_WAIT_SLOTS, SearchOutcome};
use crate::safety::used_slots::SentSlots;
use crate::schedule::assign::{RunnerFactory, SlotRunners};
use crate::schedule::begun_preferences::StartedPreferences;
use crate::schedule::fee_recipient_changes::FeeRecipientChanges;
use crate::schedule::plan::{DutyPlan, PlanInputs, PreferencePlans};
use crate::state::directory::{OwnValidator, RegistrySnapshot};
use crate::state::duty_cache::{self, DutyCache};
use crate::state::exits::ExitDuty;
use crate::state::heads::SeenHead;
use crate::state::ranks::PriorityTier;
use crate::state::registrations::is_current;
use crate::state::validator_statuses::Statuses;

/// The scheduler task: in every slot, it plans the duties and sends them to the task of each SSV committee.
pub(crate) struct DutyScheduler {
    pub context: Arc<Context>,
    pub duty_cache: Arc<DutyCache>,
    pub routes: Arc<Mailboxes>,
    pub heads: watch::Receiver<Option<SeenHead>>,
    pub changes: FeeRecipientChanges,
    /// The proposer preferences duties that have already been started for future proposals.
    pub preferences: StartedPreferences,
    /// Searches for a duplicate instance of this operator. `None` if that check is disabled.
    pub searcher: Option<Arc<DuplicateSearcher>>,
    pub used: SentSlots,
}

/// The registry and the validator statuses at the start of a slot, so that the whole slot is planned from
/// consistent data.
struct SlotSnapshot {
    directory: Arc<RegistrySnapshot>,
    statuses: Statuses,
}

/// A committee duty (attestations and sync committee messages) that its committee's task has received. It
/// starts on the slot's head event, or when attestations are due.
pub(crate) struct PreparedCommitteeDuty {
    mailbox: Mailbox,
    id: DutyId,
    rank: PriorityTier,
}

/// After being suspended or without peers for this many slots, the node repeats its check for a duplicate
/// instance (a second node with our operator key). The administrator may have started a replacement node in
/// the meantime.
const MAX_ABSENCE_SLOTS: u64 = 3;
/// The reason recorded for duties that are skipped during the search for a duplicate instance.
const SEARCHING: &str = "the duplicate instance check had not passed yet";

/// The reason recorded for proposer preferences whose fee recipient the registry could not tell in time.
const RECIPIENT_UNKNOWN: &str =
    "the registry did not know the fee recipient as of the start of the previous epoch";

/// The reason recorded for aggregates and contributions that are skipped under load.
const OVERLOADED: &str = "the machine was overloaded, and attestations and blocks have priority";

/// The outcome recorded for every duty that the scheduler skips.
const NEVER_STARTED: duty::DutyEnd = duty::DutyEnd::Failed(FailureReason::NeverStarted);

/// Tracks the signs that a duplicate instance (a second node with our operator key) may have started since
/// this node last searched for one.
#[derive(Debug, Default)]
struct DuplicateSearchTrigger {
    /// `true` if the last search for a duplicate instance sent no probe message, because this operator had no
    /// committee to send it to.
    probe_skipped: bool,
    /// The number of consecutive slots without any peer.
    slots_without_peers: u64,
}

impl DuplicateSearchTrigger {
    /// Returns `true` if the search for a duplicate instance must be repeated. Called once per slot; `slept`
    /// is the number of slots that the node has just missed.
    fn needs_search(&mut self, slept: u64, peers: usize, has_committee: bool) -> bool {
        self.slots_without_peers = if peers == 0 { self.slots_without_peers.saturating_add(1) } else { 0 };
        slept >= MAX_ABSENCE_SLOTS
            || self.slots_without_peers > MAX_ABSENCE_SLOTS
            || (self.probe_skipped && has_committee)
    }

    /// Names the event after which the search is repeated, for the log.
    const fn occasion(&self, slept: u64) -> &'static str {
        if slept >= MAX_ABSENCE_SLOTS {
            "a pause of the process"
        } else if self.probe_skipped {
            "the first validator"
        } else {
            "slots without peers"
        }
    }
}

/// The scheduler's next step: to wait for a slot to begin, or to run a slot's duties.
#[derive(Debug, PartialEq, Eq)]
enum NextStep {
    /// Wait for this slot to begin. After our clock was set back, this can be an earlier slot than the one
    /// that the scheduler was waiting for.
    Wait(Slot),
    /// Run the duties of `slot`. The slots `missed..slot` passed while the node was suspended.
    Run { missed: Slot, slot: Slot },
}

/// Returns the scheduler's next step: to run the current slot `now` if the awaited slot `next` has begun, and
/// otherwise to wait. At most `kept` past slots are reported as missed, because the duty cache no longer
/// holds the duties of older slots, so they cannot be recorded as failed.
fn next_step(next: Slot, now: Option<Slot>, kept: u64) -> NextStep {
    match now {
        Some(slot) if slot >= next => NextStep::Run { missed: next.max(slot.saturating_sub(kept)), slot },
        Some(slot) => NextStep::Wait(next.min(slot.next())),
        None => NextStep::Wait(Slot(0)),
    }
}

/// Waits for a head event of `slot` or later. If the channel is closed, this never returns, and the caller
/// starts the duties on its timer instead.
pub(crate) async fn wait_for_head(heads: &mut watch::Receiver<Option<SeenHead>>, slot: Slot) -> SeenHead {
    if let Ok(head) = heads.wait_for(|head| head.is_some_and(|head| head.slot >= slot)).await
        && let Some(head) = *head
    {
        return head;
    }
    std::future::pending().await
}

impl DutyScheduler {
    /// Runs the task forever, one iteration per slot.
    pub(crate) async fn run(mut self) {
        if let Some(own) = self.context.identity.claimed_slots().cloned() {
            return Box::pin(self.run_in_standby_group(&own)).await;
        }
        let clock = Arc::clone(&self.context.clock);
        let (mut first, mut risk) = self.wait_for_first_slot().await;
        let mut next = first;
        let kept = clock.slots_per_epoch().saturating_mul(duty_cache::KEPT_EPOCHS);
        loop {
            let (mut missed, slot) = match next_step(next, clock.now(), kept) {
                NextStep::Run { missed, slot } => (missed, slot),
                NextStep::Wait(slot) => {
                    // Our clock was set back by several slots, so it was ahead during our search for a
                    // duplicate instance. Our probe message then named a future slot, and peers ignored it.
                    // Repeat the search.
                    if next.saturating_sub(slot.get()).get() >= MAX_ABSENCE_SLOTS && self.searcher.is_some() {
                        (first, risk) = self.wait_for_first_slot().await;
                        next = first;
                        continue;
                    }
                    // Our clock may have been set back by a slot or two. Do not run duties before `first`,
                    // the first slot after the search for a duplicate instance: we may already have sent a
                    // probe message in an earlier slot.
                    next = if self.searcher.is_some() { slot.max(first) } else { slot };
                    clock.try_sleep_until(clock.slot_start_ms(next)).await;
                    continue;
                }
            };
            let slept = slot.saturating_sub(missed.get()).get();
            while missed < slot {
                self.fail_slot_duties(missed, None).await;
                missed = missed.next();
            }
            let peers = *self.context.network.connected().borrow();
            let has_committee = self.context.directory.load().own_committees().next().is_some();
            if self.searcher.is_some() && risk.needs_search(slept, peers, has_committee) {
                let after = risk.occasion(slept);
                tracing::info!(%slot, after, "checking for a duplicate instance before duties resume");
                self.fail_slot_duties(slot, Some(SEARCHING)).await;
                (first, risk) = self.wait_for_first_slot().await;
                next = first;
                continue;
            }
            if !self.used.may_have_sent_in(slot) {
                self.run_slot(slot).await;
            } else {
                self.routes.send_slot_tick(slot).await;
            }
            next = slot.next();
        }
    }

    /// Prepares and starts all duties of `slot`.
    async fn run_slot(&mut self, slot: Slot) {
        self.wait_for_first_duties(slot).await;
        // Read before planning: duties that arrive in between must not be taken for planned.
        let had_ptc_duties = self.duty_cache.knows_ptc_duties(self.epoch_of(slot));
        let prepared = self.prepare_slot_duties(slot).await;
        self.send_registrations(slot);
        self.begin_committee_duties(slot, prepared).await;
        self.routes.send_slot_tick(slot).await;
        self.send_late_duties(slot, had_ptc_duties).await;
    }

    /// Waits until the node may perform duties, and returns the first slot in which it does. That is never
    /// the current slot, whose QBFT instances have already started without us.
    ///
    /// If enabled, the search for a duplicate instance (a second node with our operator key) runs first, for
    /// a whole slot. Without peers the search is inconclusive, and is repeated in the next slot. After
    /// [`MAX_MESH_WAIT_SLOTS`] such slots, the duties of each further slot are recorded as failed.
    async fn wait_for_first_slot(&self) -> (Slot, DuplicateSearchTrigger) {
        let Some(start) = self.context.clock.now() else {
            return (Slot(0), DuplicateSearchTrigger::default());
        };
        let Some(searcher) = &self.searcher else { return (start.next(), DuplicateSearchTrigger::default()) };
        let (mut search, mut slots) = (searcher.start_search().await, 0_u64);
        loop {
            let (slot, found) = search.search_next_slot().await;
            let is_in_vain = found == SearchOutcome::Inconclusive && slots >= MAX_MESH_WAIT_SLOTS;
            self.context.identity.duplicate_detector().set_search_overdue(is_in_vain);
            if found != SearchOutcome::Inconclusive {
                search.end();
                let probe_skipped = found == SearchOutcome::NoCommittee;
                return (slot.next(), DuplicateSearchTrigger { probe_skipped, slots_without_peers: 0 });
            }
            slots = slots.saturating_add(1);
            if slots > MAX_MESH_WAIT_SLOTS {
                self.fail_slot_duties(slot, Some(SEARCHING)).await;
            }
        }
    }

    /// Records the duties of `slot` as scheduled and failed. `why` gives the reason, or is `None` if the node
    /// was suspended during the slot.
    async fn fail_slot_duties(&self, slot: Slot, why: Option<&str>) {
        // Our clock may be ahead, so record failed duties only if the beacon nodes confirm that `slot` has
        // begun or is near. Otherwise we could mark duties as failed before their slot has really begun.
        if !self.context.signer.is_slot_near_chain_time(slot) {
            return;
        }
        let snapshot = self.snapshot();
        let watermarks = self.share_watermarks(slot, &snapshot).await;
        for (committee, mut plan) in self.plan_duties(slot, &snapshot, &watermarks) {
            plan.remove_followed();
            self.fail_duties(slot, committee, &plan.duties().cloned().collect::<Vec<_>>(), why);
            // If the process was suspended (`why` is `None`), count the missed committee duty as a failure in
            // the node's health status. Other reasons for skipping a slot are reported there separately.
            if why.is_none() && !plan.committee_duties.is_empty() {
                self.context.record_committee_duty_result(slot, committee, NEVER_STARTED);
            }
        }
    }

    /// Records a committee's duties as failed without starting them.
    fn fail_duties(&self, slot: Slot, committee: CommitteeId, duties: &[ValidatorDuty], why: Option<&str>) {
        let ledger = &self.context.ledger;
        ledger.schedule(self.epoch_of(slot), committee, duties);
        for duty in duties {
            if let Some(why) = why {
                let name = (duty.validator_index, duty.role);
                ledger.update_record(slot, name, |record| record.note_answer(why));
            }
            ledger.end_duty(slot, duty.validator_index, duty.role, NEVER_STARTED);
        }
        self.context.journal.queue_write(slot, committee);
    }

    /// Records the proposer preferences for `slot` as failed, if they have waited for the registry until now.
    fn fail_missed_preferences(&self, slot: Slot) {
        for (committee, duty) in self.preferences.missed_in(slot) {
            tracing::warn!(%slot, validator = %duty.validator_index, "proposer preferences not signed: {RECIPIENT_UNKNOWN}; check the execution client");
            self.fail_duties(slot, *committee, std::slice::from_ref(duty), Some(RECIPIENT_UNKNOWN));
        }
    }

    /// Sheds load by removing aggregates and sync contributions from `plans`, if the node is short of CPU
    /// time and has recently failed attestations or sync committee messages.
    fn shed_load(&self, slot: Slot, plans: &mut BTreeMap<CommitteeId, DutyPlan>) {
        let (monitors, network) = (&self.context.monitors, &self.context.clock.rules().network);
        if monitors.cpu_lag().is_starved
            && monitors.results.summarise(slot, network.slots_per_epoch()).failed_here > 0
        {
            for (committee, plan) in plans.iter_mut().filter(|(_, plan)| !plan.candidates.is_empty()) {
                let shed: Vec<_> = plan.followed.owed(&plan.candidates).cloned().collect();
                plan.candidates.clear();
                self.fail_duties(slot, *committee, &shed, Some(OVERLOADED));
            }
        }
    }

    /// Plans the duties of `slot`, sends them to the committees' tasks, and starts all but the committee
    /// duties (attestations and sync committee messages). Those are returned, to start on the head event.
    ///
    /// No duty runs in a fork that this node does not support, because our signatures would be invalid or
    /// harmful. No duty runs either if our clock is far ahead of the beacon nodes. Peers would ignore
    /// messages for a future slot. We would also record on disk that we sent messages in that slot, and could
    /// then send nothing until it really arrived.
    pub(crate) async fn prepare_slot_duties(&mut self, slot: Slot) -> Vec<PreparedCommitteeDuty> {
        if self.is_ahead_of_chain(slot) {
            return Vec::new();
        }
        let forks = self.context.beacon.fork_notices();
        if let Some(fork) = forks.iter().find(|fork| fork.forbids(self.epoch_of(slot))) {
            self.fail_slot_duties(slot, Some(&fork.to_string())).await;
            return Vec::new();
        }
        let snapshot = self.snapshot();
        let watermarks = self.share_watermarks(slot, &snapshot).await;
        let mut plans = self.plan_duties(slot, &snapshot, &watermarks);
        self.shed_load(slot, &mut plans);
        self.fail_missed_preferences(slot);
        let changes = self.plan_recipient_changes(slot, &snapshot);
        for (committee, plan) in changes.into_iter().chain(self.plan_preferences(slot, &snapshot)) {
            plans.entry(committee).or_default().merge(plan);
        }
        exits::end_finished_exits(&self.context, &self.routes).await;
        self.add_exits(slot, &snapshot, &mut plans);
        self.dispatch_duties(slot, plans, (&snapshot, &watermarks)).await
    }

    /// Returns `true` if our clock appears to be far ahead of the beacon chain, so that `slot` has not really
    /// begun.
    fn is_ahead_of_chain(&self, slot: Slot) -> bool {
        let signer = &self.context.signer;
        // A beacon node on our host shares our clock, so comparing clocks cannot show that ours is ahead.
        // Instead, assume that it is ahead if both the newest beacon block and our copy of the registry look
        // too old. A wrong guess loses no attestation or block, because an outdated registry already stops us
        // from signing those.
        let is_clock_fast =
            !signer.is_slot_near_chain_time(slot) && self.context.freshness.age().is_too_old();
        is_clock_fast || !signer.max_signable_slots().allows_slot(slot)
    }

    /// Builds the duty runners for `plans` and sends them to the committees' tasks. Starts all of them except
    /// the committee duties (attestations and sync committee messages), which it returns.
    async fn dispatch_duties(
        &self,
        slot: Slot,
        plans: BTreeMap<CommitteeId, DutyPlan>,
        (snapshot, watermarks): (&SlotSnapshot, &ShareWatermarks),
    ) -> Vec<PreparedCommitteeDuty> {
        let mut prepared = Vec::new();
        let assign = |(id, plan)| (id, self.build_runners(slot, (id, &plan), snapshot, watermarks));
        let mut assigned: Vec<_> = plans.into_iter().map(assign).collect();
        self.apply_priorities(&mut assigned, &snapshot.directory);
        self.persist_slot_start(slot, &mut assigned).await;
        self.wait_for_peers_clocks(slot).await;
        for (id, SlotRunners { at_once, committee_duty, refused }) in assigned {
            for (duty, refusal) in refused {
                tracing::error!(%slot, committee = %id, validator = %duty.validator_index, role = ?duty.role, %refusal, "duty refused");
            }
            let begin: Vec<_> = at_once.iter().map(ScheduledDuty::id).collect();
            let waits = committee_duty.as_ref().map(|duty| (duty.id(), duty.rank));
            let duties: Vec<_> = at_once.into_iter().chain(committee_duty).collect();
            let entries: Vec<_> = duties.iter().flat_map(ScheduledDuty::owed).cloned().collect();
            if duties.is_empty() {
                continue;
            }
            self.record_scheduled(id, &entries);
            let mailbox = self.routes.get_or_spawn(id, &self.context);
            mailbox.send(CommitteeEvent::Prepare { slot, duties }).await;
            if !begin.is_empty() {
                staggered_start::begin_duties(&mailbox, begin, self.context.clock.times().stagger_pause())
                    .await;
            }
            prepared.extend(waits.map(|(id, rank)| PreparedCommitteeDuty { mailbox, id, rank }));
        }
        prepared
    }

    /// Gives each duty the scheduling priority of its cluster, and sorts the committees so that the highest
    /// priority comes first.
    fn apply_priorities(&self, assigned: &mut [(CommitteeId, SlotRunners)], directory: &RegistrySnapshot) {
        let order = self.context.ranks.table();
        for (_, SlotRunners { at_once, committee_duty, .. }) in assigned.iter_mut() {
            at_once.iter_mut().chain(committee_duty).for_each(|duty| duty.set_priority(&order, directory));
        }
        assigned.sort_by_key(|(id, _)| order.committee_priority(*id));
    }

    /// Waits for our peers' clocks to reach `slot`, if our clock is ahead of theirs. Peers drop messages that
    /// arrive before their slot, and we do not resend a slot's first messages.
    async fn wait_for_peers_clocks(&self, slot: Slot) {
        let delay = self.context.monitors.clock_state().send_delay_ms();
        self.context.clock.sleep_until_slot_offset(slot, delay).await;
    }

    /// Persists, before the slot's first message, that this node sends messages in `slot` and which QBFT
    /// instances it starts. Both go to disk in one write. A node in a standby group (several nodes that run
    /// one operator) stores only the QBFT instances, because the group already records that it uses the slot.
    async fn persist_slot_start(&self, slot: Slot, assigned: &mut [(CommitteeId, SlotRunners)]) {
        let is_used = !assigned.is_empty() && self.context.identity.claimed_slots().is_none();
        let mut duties = Vec::new();
        for (id, SlotRunners { at_once, committee_duty, .. }) in assigned {
            duties.extend(at_once.iter_mut().chain(committee_duty).map(|duty| (*id, duty)));
        }
        record_consensus_starts(&self.context.signer, slot, is_used.then_some(self.used.reach), duties).await;
    }

    /// Records `duties` as scheduled in the duty ledger, each under its own slot. That slot can be in the
    /// past for a voluntary exit or a fee recipient change, where it is derived from the contract event's
    /// block.
    fn record_scheduled(&self, committee: CommitteeId, duties: &[ValidatorDuty]) {
        let slots: BTreeSet<_> = duties.iter().map(|duty| duty.slot).collect();
        for slot in slots {
            let of_slot: Vec<_> = duties.iter().filter(|duty| duty.slot == slot).cloned().collect();
            self.context.ledger.schedule(self.epoch_of(slot), committee, &of_slot);
            self.context.journal.queue_write(slot, committee);
            // Track the operators' participation only for attestations and sync committee messages, because
            // only in these duties is every operator expected to send a message.
            if of_slot
                .iter()
                .any(|duty| matches!(duty.role, BeaconRole::Attester | BeaconRole::SyncCommittee))
            {
                self.context.monitors.quorums.record_duty(committee, slot);
            }
        }
    }

    /// Plans validator registrations for the owners that have changed their fee recipient.
    fn plan_recipient_changes(
        &mut self,
        slot: Slot,
        snapshot: &SlotSnapshot,
    ) -> BTreeMap<CommitteeId, DutyPlan> {
        let (rules, applied_secs) = (self.context.clock.rules(), self.context.freshness.applied_block_time());
        let due = self.changes.take_due_clusters(rules, &snapshot.directory, applied_secs, slot);
        plan::plan_recipient_changes(&self.plan_inputs(snapshot), &due, slot)
    }

    /// Plans the signing of proposer preferences for our proposals after `slot`. Each proposal is planned
    /// once its fee recipient is known, and again if its dependent root changes. Skips proposals in a fork
    /// that this node does not support.
    fn plan_preferences(&mut self, slot: Slot, snapshot: &SlotSnapshot) -> BTreeMap<CommitteeId, DutyPlan> {
        let forks = self.context.beacon.fork_notices();
        let mut proposals = self.preferences.filter_unstarted(slot, self.duty_cache.proposals_after(slot));
        proposals.retain(|(_, duty)| !forks.iter().any(|fork| fork.forbids(self.epoch_of(duty.slot))));
        let recipients = self.context.freshness.proposal_recipients();
        let recipient = |own: &OwnValidator, epoch| recipients.at_cutoff(own, epoch);
        let PreferencePlans { ready: plans, waiting } =
            plan::plan_preferences(&self.plan_inputs(snapshot), &proposals, recipient);
        let count = waiting.len();
        if self.preferences.set_waiting(waiting) && count > 0 {
            tracing::info!(%slot, count, "proposer preferences wait for the registry to tell their fee recipient");
        }
        for (duty, preferences) in plans.values().flat_map(|plan| &plan.preferences) {
            // Log the gas limit and fee recipient. A quorum of operators must sign the same two values, so
            // operators need to compare them if the duty fails.
            tracing::info!(
                proposal = %duty.slot, validator = %duty.validator_index, gas_limit = preferences.target_gas_limit,
                fee_recipient = %preferences.fee_recipient,
                "proposer preferences scheduled for builders"
            );
            self.preferences.mark_started(duty.slot, duty.validator_index, preferences.dependent_root);
        }
        plans
    }

    /// Adds the voluntary exits that are due to `plans`. An exit is postponed while the beacon chain does not
    /// know its validator.
    fn add_exits(&self, slot: Slot, snapshot: &SlotSnapshot, plans: &mut BTreeMap<CommitteeId, DutyPlan>) {
        let due = self.context.exits.take_due_exits(slot);
        for (exit, planned) in plan::plan_exits(&self.plan_inputs(snapshot), &due) {
            match planned {
                Some((committee, plan)) => {
                    for (duty, _) in &plan.exits {
                        self.context
                            .exits
                            .set_duty(exit, ExitDuty { committee, validator: duty.validator_index });
                    }
                    plans.entry(committee).or_default().merge(plan);
                }
                None => self.context.exits.mark_unstarted(exit),
            }
        }
    }

    /// Builds the duty runners for the plan of committee `id`. Returns none if the committee is not in the
    /// snapshot.
    fn build_runners(
        &self,
        slot: Slot,
        (id, plan): (CommitteeId, &DutyPlan),
        snapshot: &SlotSnapshot,
        watermarks: &ShareWatermarks,
    ) -> SlotRunners {
        let Some(committee) = snapshot.directory.committee(id) else { return SlotRunners::default() };
        let recipients = self.context.freshness.proposal_recipients();
        let factory = RunnerFactory {
            rules: self.context.clock.rules(),
            own: self.context.identity.id,
            committee,
            slot,
            highest_block: &|share| watermarks.block_watermark(share),
            bid_recipient: &|own| recipients.at_cutoff(own, self.epoch_of(slot)),
        };
        factory.build_runners(plan)
    }

    /// Resends, in the background, the validator registrations that are due in this slot, because builders
    /// expire them. Registrations are not used from Gloas on.
    fn send_registrations(&self, slot: Slot) {
        if self.context.clock.rules().forks_at(slot).beacon.is_gloas() {
            return;
        }
        let (context, known) = (Arc::clone(&self.context), self.context.statuses.snapshot());
        let network = &context.clock.rules().network;
        let ahead = self.epoch_of(slot).saturating_add(REGISTRATION_EPOCHS);
        let directory = context.directory.load_full();
        let mut due = context.registrations.due_for_resend(slot, network.slots_per_epoch(), |message| {
            is_current(&directory, message)
                && known.get(&message.pubkey).is_some_and(|validator| validator.attests_in(ahead))
        });
        due.retain(|registration| directory.operates_validator(&registration.message.pubkey));
        // A reload may have turned builders off for an owner.
        due.retain(|registration| {
            let own = directory.own_validator(&registration.message.pubkey);
            own.is_some_and(|own| context.proposals.for_owner(own.owner).builder)
        });
        if !due.is_empty() {
            tokio::spawn(async move {
                let failure = match context.beacon.register_validators(&due).await {
                    Ok(refused) => refused.first().map(|first| (refused.len(), first.message.clone())),
                    Err(error) => (!error.is_without_relay()).then(|| (due.len(), error.to_string())),
                };
                if let Some((count, error)) = failure {
                    tracing::warn!(%slot, count, %error, "cannot resend validator registrations to builders");
                }
            });
        }
    }

    /// Starts the committee duties on the slot's head event, or when attestations are due, whichever comes
    /// first.
    async fn begin_committee_duties(&mut self, slot: Slot, prepared: Vec<PreparedCommitteeDuty>) {
        let clock = &self.context.clock;
        let due = deadlines::due_offset_millis(clock.rules(), RunnerRole::Committee, slot);
        let mut clock_says =
            std::pin::pin!(clock.try_sleep_until(clock.slot_start_ms(slot).saturating_add(due)));
        let first = tokio::select! {
            biased;
            head = wait_for_head(&mut self.heads, slot) => Some(head),
            _ = &mut clock_says => None,
        };
        // A head event for a later slot means that our clock is behind. Start the duties at once, but treat
        // them as started by the attestation deadline, not by that head event.
        let head = first.filter(|head| head.slot == slot);
        let start = head.map_or(StartTrigger::CLOCK, |head| StartTrigger {
            cause: StartCause::HeadEvent,
            head_event_unix_micros: Some(head.first_byte_unix_micros),
            head_source: head.head_source,
        });
        self.begin_by_priority(slot, prepared, start).await;
        // Even after an early head event, wait until attestations are due before moving on to the next slot.
        if first.is_some() {
            clock_says.await;
        }
    }

    /// Starts the committee duties in order of priority. Duties with the highest priority
    /// ([`PriorityTier::Established`]) start at once. The others start when those have finished, or after a
    /// twelfth of a slot at the latest.
    pub(crate) async fn begin_by_priority(
        &self,
        slot: Slot,
        mut prepared: Vec<PreparedCommitteeDuty>,
        start: StartTrigger,
    ) {
        let precedence = &self.context.precedence;
        prepared.sort_by_key(|duty| duty.rank);
        let established = prepared.iter().filter(|duty| duty.rank == PriorityTier::Established);
        let committees = established.map(|duty| duty.id.message_id.committee_id()).collect();
        precedence.mark_attesting(slot, committees, self.context.clock.times().low_priority_wait());
        for PreparedCommitteeDuty { mailbox, id, rank } in prepared {
            if rank != PriorityTier::Established {
                precedence.yield_to_attestations().await;
            }
            mailbox.send(CommitteeEvent::Begin(vec![id], start)).await;
        }
    }

    /// Returns the epoch that contains `slot`.
    fn epoch_of(&self, slot: Slot) -> Epoch {
        self.context.clock.epoch_of(slot)
    }

    /// Returns the current registry snapshot and validator statuses.
    fn snapshot(&self) -> SlotSnapshot {
        let directory = self.context.directory.load_full();
        SlotSnapshot { directory, statuses: self.context.statuses.snapshot() }
    }

    /// Reads the slashing protection watermarks of the key shares that attest or propose in `slot`.
    async fn share_watermarks(&self, slot: Slot, snapshot: &SlotSnapshot) -> ShareWatermarks {
        let epoch = self.epoch_of(slot);
        let shares = plan::signing_shares(&snapshot.directory, &self.duty_cache, epoch, slot);
        self.context.signer.share_watermarks(shares).await
    }

    /// Plans the duties of `slot` by committee. Also records in the duty ledger which duties are skipped
    /// because slashing protection does not let their key shares sign yet.
    fn plan_duties(
        &self,
        slot: Slot,
        snapshot: &SlotSnapshot,
        watermarks: &ShareWatermarks,
    ) -> BTreeMap<CommitteeId, DutyPlan> {
        self.plan_with_watermarks(snapshot, watermarks, |inputs| {
            self.context.ledger.record_skipped_duties(slot, plan::skipped_duties(inputs, slot));
            plan::plan_slot(inputs, slot)
        })
    }

    /// Calls `plan` with the inputs for duties that depend on slashing protection.
    fn plan_with_watermarks<T>(
        &self,
        snapshot: &SlotSnapshot,
        watermarks: &ShareWatermarks,
        plan: impl FnOnce(&PlanInputs<'_>) -> T,
    ) -> T {
        plan(&PlanInputs {
            may_attest: &|share, epoch| watermarks.may_attest(share, epoch),
            may_propose: &|share, slot| watermarks.block_watermark(share) < slot,
            ..self.plan_inputs(snapshot)
        })
    }

    /// Returns the inputs for planning duties that are not slashable. The slashing protection callbacks
    /// `may_attest` and `may_propose` always return `false` here.
    fn plan_inputs<'a>(&'a self, SlotSnapshot { directory, statuses }: &'a SlotSnapshot) -> PlanInputs<'a> {
        let rules = self.context.clock.rules();
        PlanInputs {
            rules,
            directory,
            statuses,
            duty_cache: &self.duty_cache,
            proposals: &self.context.proposals,
            may_attest: &|_, _| false,
            may_propose: &|_, _| false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    fn head(slot: u64) -> Option<SeenHead> {
        Some(SeenHead { slot: Slot(slot), first_byte_unix_micros: 5, ..SeenHead::default() })
    }

    #[test]
    fn a_node_that_was_away_looks_for_another_copy_again() {
        let risk = |slept, peers, has_committee| {
            DuplicateSearchTrigger::default().needs_search(slept, peers, has_committee)
        };
        assert!(
            !risk(0, 3, true) && !risk(MAX_ABSENCE_SLOTS - 1, 3, true),
            "nobody has taken its place in so short a time"
        );
        assert!(risk(MAX_ABSENCE_SLOTS, 3, true), "asleep, stopped, or its clock has jumped");
        let mut risk = DuplicateSearchTrigger::default();
        let slots = [0, 0, 1, 0, 0, 0, 0].map(|peers| risk.needs_search(0, peers, true));
        assert_eq!(
            slots,
            [false, false, false, false, false, false, true],
            "cut off for longer than three slots"
        );
    }

    #[test]
    fn who_gets_its_first_committee_asks_there() {
        let mut risk = DuplicateSearchTrigger { probe_skipped: true, slots_without_peers: 0 };
        assert!(!risk.needs_search(0, 3, false) && risk.needs_search(0, 3, true));
        assert!(!DuplicateSearchTrigger::default().needs_search(0, 3, true));
    }

    #[test]
    fn slots_run_one_after_the_other() {
        assert_eq!(next_step(Slot(9), Some(Slot(8)), 24), NextStep::Wait(Slot(9)));
        assert_eq!(next_step(Slot(9), Some(Slot(9)), 24), NextStep::Run { missed: Slot(9), slot: Slot(9) });
        assert_eq!(next_step(Slot(0), None, 24), NextStep::Wait(Slot(0)));
    }

    #[test]
    fn a_clock_that_jumps_ahead_costs_the_slots_between_and_no_more_than_the_book_holds() {
        assert_eq!(next_step(Slot(9), Some(Slot(12)), 24), NextStep::Run { missed: Slot(9), slot: Slot(12) });
        let now = Slot(12_000_000);
        assert_eq!(next_step(Slot(0), Some(now), 24), NextStep::Run { missed: Slot(11_999_976), slot: now });
    }

    #[test]
    fn a_clock_that_is_set_back_does_not_silence_the_node_until_it_catches_up() {
        assert_eq!(next_step(Slot(300), Some(Slot(8)), 24), NextStep::Wait(Slot(9)));
        assert_eq!(next_step(Slot(300), None, 24), NextStep::Wait(Slot(0)));
    }

    #[test]
    fn duties_wait_for_the_head_of_their_slot() {
        let (tell, mut heads) = watch::channel(None);
        assert_eq!(wait_for_head(&mut heads, Slot(0)).now_or_never(), None, "no head is no head of slot 0");
        tell.send_replace(head(8));
        assert_eq!(wait_for_head(&mut heads, Slot(9)).now_or_never(), None);
        tell.send_replace(head(9));
        assert_eq!(wait_for_head(&mut heads, Slot(9)).now_or_never(), head(9), "told before anyone waited");
    }

    #[test]
    fn the_end_of_the_event_streams_starts_no_duty() {
        let (tell, mut heads) = watch::channel(None);
        drop(tell);
        assert_eq!(wait_for_head(&mut heads, Slot(9)).now_or_never(), None);
    }
}
