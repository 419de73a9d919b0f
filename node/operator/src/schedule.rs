//! The schedule: at each slot every committee of ours gets its duties. Proposals, selection proofs, registrations and exits begin with
//! the slot; votes get the word to start when the head of the slot is known, or when a third of the slot is over.
//!
//! A duty is scheduled when it stands in the ledger. Who has which duty is [`crate::schedule::plan`]'s.

pub(crate) mod assign;
pub(crate) mod begun_preferences;
pub(crate) mod exits;
pub(crate) mod fee_recipient_changes;
pub(crate) mod head_events;
mod in_group;
pub(crate) mod plan;
pub(crate) mod ranking;
pub(crate) mod reminders;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use duty::FailureReason;
use journal::StartCause;
use tokio::sync::watch;
use types::{BeaconRole, CommitteeId, Epoch, RunnerRole, Slot, ValidatorDuty};

use crate::committee::blocks::settings::REGISTRATION_EPOCHS;
use crate::committee::consensus::starts::record_starts_ahead;
use crate::committee::context::Context;
use crate::committee::duties::deadlines;
use crate::committee::duties::run::RunId;
use crate::committee::duties::staggered_start;
use crate::committee::routes::Routes;
use crate::committee::signing::signer::ShareWatermarks;
use crate::committee::{CommitteeEvent, Mailbox, Start};
use crate::intake::duplicate_search::{DuplicateSearcher, MAX_MESH_WAIT_SLOTS, SearchOutcome};
use crate::safety::used_slots::UsedSlots;
use crate::schedule::assign::{RunnerFactory, SlotAssignments};
use crate::schedule::begun_preferences::BegunPreferences;
use crate::schedule::fee_recipient_changes::FeeRecipientChanges;
use crate::schedule::plan::{Plan, PlanInputs};
use crate::state::directory::Directory;
use crate::state::duty_cache::{self, DutyCache};
use crate::state::exits::ExitDuty;
use crate::state::heads::SeenHead;
use crate::state::ranks::Rank;
use crate::state::registrations::is_current;
use crate::state::validator_statuses::Statuses;

/// The task that schedules.
pub(crate) struct Schedule {
    pub context: Arc<Context>,
    pub duty_cache: Arc<DutyCache>,
    pub routes: Arc<Routes>,
    pub heads: watch::Receiver<Option<SeenHead>>,
    pub changes: FeeRecipientChanges,
    /// The preferences for proposals to come that were begun.
    pub preferences: BegunPreferences,
    /// How another copy of this operator is searched for; `None` if the search is turned off.
    pub searcher: Option<Arc<DuplicateSearcher>>,
    pub used: UsedSlots,
}

/// Who has validators, and what the chain says of them, as one slot begins: everything about that slot is planned by the same.
struct Snapshot {
    directory: Arc<Directory>,
    statuses: Statuses,
}

/// A vote that is prepared, and waits for the word to start.
pub(crate) struct PreparedCommitteeDuty {
    mailbox: Mailbox,
    id: RunId,
    rank: Rank,
}

/// Slots that a node sleeps through, or is without any peer, after which another copy may have taken its place.
const MAX_ABSENCE_SLOTS: u64 = 3;
/// When new proposals are looked for in an epoch's last slot, in twelfths of it.
const LAST_SLOT_POLLS_TWELFTHS: [u64; 2] = [6, 10];
/// Why nothing is done in a slot.
const SEARCHING: &str = "the duplicate instance check had not passed yet";

/// Why aggregates and contributions are left out.
const OVERLOADED: &str = "the machine was overloaded, and attestations and blocks have priority";

/// What speaks against our being the only copy still.
#[derive(Debug, Default)]
struct DuplicateRisk {
    /// The search had no committee to ask in.
    has_not_asked: bool,
    /// Slots without any peer.
    slots_without_peers: u64,
}

impl DuplicateRisk {
    /// Whether to search again, as a slot begins before which `slept` others were slept through.
    fn needs_search(&mut self, slept: u64, peers: usize, has_committee: bool) -> bool {
        self.slots_without_peers = if peers == 0 { self.slots_without_peers.saturating_add(1) } else { 0 };
        slept >= MAX_ABSENCE_SLOTS
            || self.slots_without_peers > MAX_ABSENCE_SLOTS
            || (self.has_not_asked && has_committee)
    }
}

/// What the clock says to a schedule that waits for a slot.
#[derive(Debug, PartialEq, Eq)]
enum NextStep {
    /// Wait for this slot; an earlier one than before if the clock was set back.
    Wait(Slot),
    /// It is this slot; those from `missed` up to it were slept through.
    Run { missed: Slot, slot: Slot },
}

/// Duties of slots further back than `kept` are not in the duty cache any more, so there is nothing to record of them, however far the clock
/// has jumped.
fn next_step(next: Slot, now: Option<Slot>, kept: u64) -> NextStep {
    match now {
        Some(slot) if slot >= next => NextStep::Run { missed: next.max(slot.saturating_sub(kept)), slot },
        Some(slot) => NextStep::Wait(next.min(slot.next())),
        None => NextStep::Wait(Slot(0)),
    }
}

/// The head of this slot or of a later one. CallTimer for ever when nobody tells of heads any more: then the clock starts duties.
pub(crate) async fn wait_for_head(heads: &mut watch::Receiver<Option<SeenHead>>, slot: Slot) -> SeenHead {
    if let Ok(head) = heads.wait_for(|head| head.is_some_and(|head| head.slot >= slot)).await
        && let Some(head) = *head
    {
        return head;
    }
    std::future::pending().await
}

impl Schedule {
    /// Runs for ever, slot by slot.
    pub(crate) async fn run(mut self) {
        if let Some(own) = self.context.identity.own_slots().cloned() {
            return Box::pin(self.run_in_group(&own)).await;
        }
        let clock = Arc::clone(&self.context.clock);
        let (mut first, mut risk) = self.first_slot().await;
        let mut next = first;
        let kept = clock.rules().network.slots_per_epoch().saturating_mul(duty_cache::KEPT_EPOCHS);
        loop {
            let (mut missed, slot) = match next_step(next, clock.now(), kept) {
                NextStep::Run { missed, slot } => (missed, slot),
                NextStep::Wait(slot) => {
                    // With a clock that was ahead nobody has heard our question: it was about a slot to come.
                    if next.saturating_sub(slot.get()).get() >= MAX_ABSENCE_SLOTS && self.searcher.is_some() {
                        (first, risk) = self.first_slot().await;
                        next = first;
                        continue;
                    }
                    // With a clock that was set back by less, the consensus in which we asked is not joined.
                    next = if self.searcher.is_some() { slot.max(first) } else { slot };
                    clock.try_sleep_until(clock.start_of(next)).await;
                    continue;
                }
            };
            let slept = slot.saturating_sub(missed.get()).get();
            while missed < slot {
                self.fail_slot(missed, None).await;
                missed = missed.next();
            }
            let peers = *self.context.network.connected().borrow();
            let has_committee = self.context.directory.load().own_committees().next().is_some();
            if self.searcher.is_some() && risk.needs_search(slept, peers, has_committee) {
                tracing::warn!(%slot, slept, peers, "a duplicate instance of this operator may have started: checking before duties resume");
                self.fail_slot(slot, Some(SEARCHING)).await;
                (first, risk) = self.first_slot().await;
                next = first;
                continue;
            }
            if !self.used.contains(slot) {
                self.run_slot(slot).await;
            } else {
                self.routes.tick(slot).await;
            }
            next = slot.next();
        }
    }

    /// A slot whose duties are taken on.
    async fn run_slot(&mut self, slot: Slot) {
        let prepared = self.prepare(slot).await;
        self.send_registrations(slot);
        self.begin_committee_duties(slot, prepared).await;
        self.routes.tick(slot).await;
        self.add_last_preferences(slot).await;
    }

    /// The block of an epoch's last slot may bring a reorg that gives us the very next one. Its preferences cannot wait for the next slot.
    async fn add_last_preferences(&mut self, slot: Slot) {
        let (clock, next) = (Arc::clone(&self.context.clock), slot.next());
        if self.epoch_of(next) == self.epoch_of(slot) || !clock.rules().forks_at(next).beacon.is_gloas() {
            return;
        }
        for twelfths in LAST_SLOT_POLLS_TWELFTHS {
            clock
                .sleep_until_slot_offset(
                    slot,
                    (clock.rules().network.slot_millis() / 12).saturating_mul(twelfths),
                )
                .await;
            if clock.slot() != slot || self.is_ahead_of_chain(slot) {
                return;
            }
            let snapshot = self.snapshot();
            let plans = self.plan_preferences(slot, &snapshot);
            if !plans.is_empty() {
                let share_watermarks = self.share_watermarks(slot, &snapshot).await;
                self.dispatch(slot, plans, (&snapshot, &share_watermarks)).await;
            }
        }
    }

    /// The first slot whose duties are taken on. A node that starts in the middle of a slot begins with the next one: this slot's
    /// consensus is under way. One that may not be the only copy of its operator first searches through a whole slot. Without any peer it searches on: it could
    /// do nothing, and after a few slots its duties fail in its ledger.
    async fn first_slot(&self) -> (Slot, DuplicateRisk) {
        let Some(start) = self.context.clock.now() else { return (Slot(0), DuplicateRisk::default()) };
        let Some(searcher) = &self.newcomer else { return (start.next(), DuplicateRisk::default()) };
        let (mut search, mut slots) = (searcher.search().await, 0_u64);
        loop {
            let (slot, found) = search.search_next_slot().await;
            let is_in_vain = found == SearchOutcome::Inconclusive && slots >= MAX_MESH_WAIT_SLOTS;
            self.context.identity.duplicate_detector().set_search_overdue(is_in_vain);
            if found != SearchOutcome::Inconclusive {
                search.end();
                return (
                    slot.next(),
                    DuplicateRisk {
                        has_not_asked: found == SearchOutcome::NoCommittee,
                        slots_without_peers: 0,
                    },
                );
            }
            slots = slots.saturating_add(1);
            if slots > MAX_MESH_WAIT_SLOTS {
                self.fail_slot(slot, Some(SEARCHING)).await;
            }
        }
    }

    /// A slot whose duties are not taken on, because the node slept through it or for what `why` says: they are scheduled, and have failed.
    async fn fail_slot(&self, slot: Slot, why: Option<&str>) {
        // A slot that our clock has invented would stand in the ledger as failed when it really comes.
        if !self.context.signer.is_witnessed(slot) {
            return;
        }
        let snapshot = self.snapshot();
        let share_watermarks = self.share_watermarks(slot, &snapshot).await;
        for (committee, plan) in self.plan(slot, &snapshot, &share_watermarks) {
            self.fail_duties(slot, committee, &plan.duties().cloned().collect::<Vec<_>>(), why);
            // A cause that has a name stands in the status for as long as it lasts.
            if why.is_none() && !plan.committee_duties.is_empty() {
                self.context.record_committee_duty_result(
                    slot,
                    committee,
                    duty::End::Failed(FailureReason::NeverStarted),
                );
            }
        }
    }

    /// Records duties that are not taken on.
    fn fail_duties(&self, slot: Slot, committee: CommitteeId, duties: &[ValidatorDuty], why: Option<&str>) {
        let ledger = &self.context.ledger;
        ledger.schedule(self.epoch_of(slot), committee, duties);
        for duty in duties {
            if let Some(why) = why {
                let name = (duty.validator_index, duty.role);
                ledger.update_record(slot, name, |record| record.note_answer(why));
            }
            let end = duty::End::Failed(FailureReason::NeverStarted);
            ledger.end(slot, duty.validator_index, duty.role, end);
        }
        self.context.journal.write(slot, committee);
    }

    /// Leaves out aggregates and contributions while votes fail for want of processor time.
    fn shed_load(&self, slot: Slot, plans: &mut BTreeMap<CommitteeId, Plan>) {
        let (guards, network) = (&self.context.guards, &self.context.clock.rules().network);
        if guards.lag().is_starved && guards.results.at(slot, network.slots_per_epoch()).failed_here > 0 {
            for (committee, plan) in plans.iter_mut().filter(|(_, plan)| !plan.candidates.is_empty()) {
                self.fail_duties(slot, *committee, &std::mem::take(&mut plan.candidates), Some(OVERLOADED));
            }
        }
    }

    /// Gives every committee its duties, and the word to start to those that begin with the slot; returns the prepared, which wait.
    /// In a fork that this node cannot follow nobody gets any: what it signed would be invalid, or worse. Nor in a slot that the beacon nodes know to be
    /// far ahead: nobody would listen, and the record of it would keep this node silent until then.
    pub(crate) async fn prepare(&mut self, slot: Slot) -> Vec<PreparedCommitteeDuty> {
        if self.is_ahead_of_chain(slot) {
            return Vec::new();
        }
        let forks = self.context.beacon.fork_notices();
        if let Some(fork) = forks.iter().find(|fork| fork.forbids(self.epoch_of(slot))) {
            self.fail_slot(slot, Some(&fork.to_string())).await;
            return Vec::new();
        }
        let snapshot = self.snapshot();
        let share_watermarks = self.share_watermarks(slot, &snapshot).await;
        let mut plans = self.plan(slot, &snapshot, &share_watermarks);
        self.shed_load(slot, &mut plans);
        let changes = self.plan_recipient_changes(slot, &snapshot);
        for (committee, plan) in changes.into_iter().chain(self.plan_preferences(slot, &snapshot)) {
            plans.entry(committee).or_default().add(plan);
        }
        exits::end_finished(&self.context, &self.routes).await;
        self.add_exits(slot, &snapshot, &mut plans);
        self.dispatch(slot, plans, (&snapshot, &share_watermarks)).await
    }

    /// Whether only our clock has reached this slot.
    fn is_ahead_of_chain(&self, slot: Slot) -> bool {
        let signer = &self.context.signer;
        // Beacon nodes on this machine share its clock. Then only the lack of blocks shows it, and nothing slashable may be signed anyway.
        let is_invented = !signer.is_witnessed(slot) && self.context.freshness.age().is_too_old();
        is_invented || !signer.horizon().includes(slot)
    }

    /// Gives these plans to their committees; returns the prepared, which wait.
    async fn dispatch(
        &self,
        slot: Slot,
        plans: BTreeMap<CommitteeId, Plan>,
        (snapshot, share_watermarks): (&Snapshot, &ShareWatermarks),
    ) -> Vec<PreparedCommitteeDuty> {
        let mut prepared = Vec::new();
        let assign = |(id, plan)| (id, self.assign(slot, (id, &plan), snapshot, share_watermarks));
        let mut assigned: Vec<_> = plans.into_iter().map(assign).collect();
        self.apply_ranks(&mut assigned, &snapshot.directory);
        self.persist_slot_start(slot, &mut assigned).await;
        self.wait_for_peers_clocks(slot).await;
        for (id, SlotAssignments { at_once, committee_duty, refused }) in assigned {
            for (duty, refusal) in refused {
                tracing::error!(%slot, committee = %id, validator = %duty.validator_index, role = ?duty.role, %refusal, "duty refused");
            }
            let name = |assignment: &crate::committee::duties::run::Assignment| assignment.id();
            let begin: Vec<_> = at_once.iter().map(name).collect();
            let waits = committee_duty.as_ref().map(|duty| (duty.id(), duty.rank));
            let duties: Vec<_> = at_once.into_iter().chain(committee_duty).collect();
            let entries: Vec<_> = duties.iter().flat_map(|duty| duty.runner.entries()).cloned().collect();
            if duties.is_empty() {
                continue;
            }
            self.open_records(id, &entries);
            let mailbox = self.routes.mailbox(id, &self.context);
            mailbox.send(CommitteeEvent::Prepare { slot, duties }).await;
            if !begin.is_empty() {
                staggered_start::begin(&mailbox, begin, self.context.clock.rules().network.slot_millis())
                    .await;
            }
            prepared.extend(waits.map(|(id, rank)| PreparedCommitteeDuty { mailbox, id, rank }));
        }
        prepared
    }

    /// Gives each duty its rank, and puts the committees in the order of theirs.
    fn apply_ranks(&self, assigned: &mut [(CommitteeId, SlotAssignments)], directory: &Directory) {
        let order = self.context.ranks.now();
        for (_, SlotAssignments { at_once, committee_duty, .. }) in assigned.iter_mut() {
            at_once.iter_mut().chain(committee_duty).for_each(|duty| duty.take_rank(&order, directory));
        }
        assigned.sort_by_key(|(id, _)| order.of_committee(*id));
    }

    /// What begins with a slot is sent once, and peers drop it if it comes too early by their clocks.
    async fn wait_for_peers_clocks(&self, slot: Slot) {
        self.context.clock.sleep_until_slot_offset(slot, self.context.guards.clock().lead_millis()).await;
    }

    /// One write before the first message of a slot: that the slot is used, and the start of each consensus in it. A standby group has its claims
    /// for the former.
    async fn persist_slot_start(&self, slot: Slot, assigned: &mut [(CommitteeId, SlotAssignments)]) {
        let is_used = !assigned.is_empty() && self.context.identity.own_slots().is_none();
        let mut duties = Vec::new();
        for (id, SlotAssignments { at_once, committee_duty, .. }) in assigned {
            duties.extend(at_once.iter_mut().chain(committee_duty).map(|duty| (*id, duty)));
        }
        record_starts_ahead(&self.context.signer, slot, is_used.then_some(self.used.reach), duties).await;
    }

    /// Opens the records of duties; those that follow from an event of the contract may be of an earlier slot.
    fn open_records(&self, committee: CommitteeId, duties: &[ValidatorDuty]) {
        let slots: BTreeSet<_> = duties.iter().map(|duty| duty.slot).collect();
        for slot in slots {
            let of_slot: Vec<_> = duties.iter().filter(|duty| duty.slot == slot).cloned().collect();
            self.context.ledger.schedule(self.epoch_of(slot), committee, &of_slot);
            self.context.journal.write(slot, committee);
            // Every operator of a committee has a word in its prepared, and not in everything else.
            if of_slot
                .iter()
                .any(|duty| matches!(duty.role, BeaconRole::Attester | BeaconRole::SyncCommittee))
            {
                self.context.guards.quorums.record_duty(committee, slot);
            }
        }
    }

    /// The registrations of validators whose owners have a new fee recipient.
    fn plan_recipient_changes(&mut self, slot: Slot, snapshot: &Snapshot) -> BTreeMap<CommitteeId, Plan> {
        let due = self.changes.due(self.context.clock.rules(), snapshot.directory.block, slot);
        plan::plan_recipient_changes(&self.plan_inputs(snapshot), &due, slot)
    }

    /// The preferences for proposals after this slot: begun once, and anew when the chain has changed under them. None for proposals of a fork that this
    /// node cannot follow.
    fn plan_preferences(&mut self, slot: Slot, snapshot: &Snapshot) -> BTreeMap<CommitteeId, Plan> {
        let forks = self.context.beacon.fork_notices();
        let mut proposals = self.preferences.due(slot, self.duty_cache.preferences_after(slot));
        proposals.retain(|(_, duty)| !forks.iter().any(|fork| fork.forbids(self.epoch_of(duty.slot))));
        let plans = plan::plan_preferences(&self.plan_inputs(snapshot), &proposals);
        for (duty, preferences) in plans.values().flat_map(|plan| &plan.preferences) {
            // What a quorum must agree on, for whoever compares operators.
            tracing::info!(
                proposal = %duty.slot, validator = %duty.validator_index, gas_limit = preferences.target_gas_limit,
                fee_recipient = %preferences.fee_recipient, follows_committee = self.context.proposals.gas_limit.is_none(),
                "proposer preferences scheduled for builders"
            );
            self.preferences.begun(duty.slot, duty.validator_index, preferences.dependent_root);
        }
        plans
    }

    /// Exits whose time has come; one of a validator that the chain does not know yet has to wait.
    fn add_exits(&self, slot: Slot, snapshot: &Snapshot, plans: &mut BTreeMap<CommitteeId, Plan>) {
        let due = self.context.exits.due(slot);
        for (exit, planned) in plan::plan_exits(&self.plan_inputs(snapshot), &due) {
            match planned {
                Some((committee, plan)) => {
                    for (duty, _) in &plan.exits {
                        self.context
                            .exits
                            .begun(exit, ExitDuty { committee, validator: duty.validator_index });
                    }
                    plans.entry(committee).or_default().add(plan);
                }
                None => self.context.exits.not_begun(exit),
            }
        }
    }

    fn assign(
        &self,
        slot: Slot,
        (id, plan): (CommitteeId, &Plan),
        snapshot: &Snapshot,
        share_watermarks: &ShareWatermarks,
    ) -> SlotAssignments {
        let Some(committee) = snapshot.directory.committee(id) else { return SlotAssignments::default() };
        let factory = RunnerFactory {
            rules: self.context.clock.rules(),
            own: self.context.identity.id,
            committee,
            slot,
            highest_block: &|share| share_watermarks.highest_block(share),
        };
        factory.assign(plan)
    }

    /// Builders forget: the registrations whose turn it is go out again, off the path of duties. From Gloas on nobody reads them.
    fn send_registrations(&self, slot: Slot) {
        if self.context.clock.rules().forks_at(slot).beacon.is_gloas() {
            return;
        }
        let (context, known) = (Arc::clone(&self.context), self.context.statuses.all());
        let network = &context.clock.rules().network;
        let ahead = self.epoch_of(slot).saturating_add(REGISTRATION_EPOCHS);
        let directory = context.directory.load_full();
        let due = context.registrations.due(slot, network.slots_per_epoch(), |message| {
            is_current(&directory, message)
                && known.get(&message.pubkey).is_some_and(|validator| validator.attests_in(ahead))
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

    /// Gives votes the word to start, on the head of the slot or on the clock.
    async fn begin(&mut self, slot: Slot, prepared: Vec<PreparedCommitteeDuty>) {
        let clock = &self.context.clock;
        let due = deadlines::due_millis(clock.rules(), RunnerRole::Committee, slot);
        let mut clock_says = std::pin::pin!(clock.try_sleep_until(clock.start_of(slot).saturating_add(due)));
        let first = tokio::select! {
            biased;
            head = wait_for_head(&mut self.heads, slot) => Some(head),
            _ = &mut clock_says => None,
        };
        // A head of a later slot: our clock is behind, and there is no time to lose.
        let head = first.filter(|head| head.slot == slot);
        let start = head.map_or(Start::CLOCK, |head| Start {
            cause: StartCause::HeadEvent,
            head_event_unix_micros: Some(head.first_byte_unix_micros),
            head_source: head.head_source,
        });
        self.begin_by_rank(slot, prepared, start).await;
        // The next slot must not begin before this one has run a third, whatever heads say.
        if first.is_some() {
            clock_says.await;
        }
    }

    /// Established votes begin at once, and the others when those are through.
    pub(crate) async fn begin_by_rank(
        &self,
        slot: Slot,
        mut prepared: Vec<PreparedCommitteeDuty>,
        start: Start,
    ) {
        let (precedence, network) = (&self.context.precedence, &self.context.clock.rules().network);
        prepared.sort_by_key(|duty| duty.rank);
        let established = prepared.iter().filter(|duty| duty.rank == Rank::Established);
        let committees = established.map(|duty| duty.id.message_id.committee_id()).collect();
        precedence.begin(slot, committees, network.slot_millis());
        for PreparedCommitteeDuty { mailbox, id, rank } in prepared {
            if rank != Rank::Established {
                precedence.give_way().await;
            }
            mailbox.send(CommitteeEvent::Begin(vec![id], start)).await;
        }
    }

    fn epoch_of(&self, slot: Slot) -> Epoch {
        self.context.clock.rules().network.epoch_of(slot)
    }

    fn snapshot(&self) -> Snapshot {
        Snapshot { directory: self.context.directory.load_full(), statuses: self.context.statuses.all() }
    }

    /// What those have signed that vote or propose in a slot.
    async fn share_watermarks(&self, slot: Slot, snapshot: &Snapshot) -> ShareWatermarks {
        let epoch = self.epoch_of(slot);
        let shares = plan::signing_shares(&snapshot.directory, &self.duty_cache, epoch, slot);
        self.context.signer.share_watermarks(shares).await
    }

    /// Who has what to do in a slot, by committee. The ledger learns whose share still waits.
    fn plan(
        &self,
        slot: Slot,
        snapshot: &Snapshot,
        share_watermarks: &ShareWatermarks,
    ) -> BTreeMap<CommitteeId, Plan> {
        let known = PlanInputs {
            may_vote: &|share, epoch| share_watermarks.may_attest(share, epoch),
            may_propose: &|share, slot| share_watermarks.highest_block(share) < slot,
            ..self.plan_inputs(snapshot)
        };
        self.context.ledger.note_waiting(slot, plan::waiting(&known, slot));
        plan::plan(&known, slot)
    }

    /// Without the signing history, which only votes and aggregates depend on.
    fn plan_inputs<'a>(&'a self, Snapshot { directory, statuses }: &'a Snapshot) -> PlanInputs<'a> {
        let rules = self.context.clock.rules();
        PlanInputs {
            rules,
            directory,
            statuses,
            duty_cache: &self.duty_cache,
            proposals: &self.context.proposals,
            may_vote: &|_, _| false,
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
        let risk =
            |slept, peers, has_committee| DuplicateRisk::default().needs_search(slept, peers, has_committee);
        assert!(
            !risk(0, 3, true) && !risk(MAX_ABSENCE_SLOTS - 1, 3, true),
            "nobody has taken its place in so short a time"
        );
        assert!(risk(MAX_ABSENCE_SLOTS, 3, true), "asleep, stopped, or its clock has jumped");
        let mut risk = DuplicateRisk::default();
        let slots = [0, 0, 1, 0, 0, 0, 0].map(|peers| risk.needs_search(0, peers, true));
        assert_eq!(
            slots,
            [false, false, false, false, false, false, true],
            "cut off for longer than three slots"
        );
    }

    #[test]
    fn who_gets_its_first_committee_asks_there() {
        let mut risk = DuplicateRisk { has_not_asked: true, slots_without_peers: 0 };
        assert!(!risk.needs_search(0, 3, false) && risk.needs_search(0, 3, true));
        assert!(!DuplicateRisk::default().needs_search(0, 3, true));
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
