//! The duty ledger: a record of every scheduled duty, with the time of each step and the outcome.
//!
//! A record is created when its duty is scheduled and ends exactly once, so
//! `scheduled = submitted + failed + running` always holds. A validator that is not selected as aggregator
//! leaves these totals and is counted separately. Records hold what the runner reported; nothing is inferred
//! later. Message arrival times are kept per runner in [`MessageTimes`] and merged into records when those
//! are read. [`crate::ledger::inclusion`] adds whether the duty was included on chain.
//!
//! [`crate::ledger::journal_writer`] copies each record to the on-disk journal.
//!
//! **Bounds**: memory holds [`Ledger::SLOTS`] slots, [`Ledger::CAPACITY`] records and the message times of
//! [`Ledger::TIMED_MACHINES`] runners. Beyond that, the oldest slots are evicted (the journal keeps them
//! longer) and new runners get no message times. A slot with a running duty, such as an exit that is retried
//! for days, stays while there is capacity.

pub(crate) mod canonical_chain;
pub(crate) mod committee_votes;
pub(crate) mod inclusion;
pub(crate) mod inclusion_tracker;
pub(crate) mod journal_writer;
pub(crate) mod message_times;
pub(crate) mod recent_inclusion;
pub(crate) mod scope;
mod written_off;
mod wrong_blocks;

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use arc_swap::ArcSwap;
use duty::{DutyEnd, FailureReason};
use journal::{DutyLog, DutyRecord, DutyRole, Figures, Heard, LogError, Outcome, RoundSpan, Selection};
use parking_lot::Mutex;
use serde::Serialize;
use types::{
    BeaconRole, CommitteeId, Epoch, MessageId, OperatorId, Round, SignedSsvMessage, Slot, ValidatorDuty,
    ValidatorIndex,
};

use crate::clock::{SlotClock, unix_micros};
use crate::ledger::message_times::{MessageTimes, MessageTimesKey};
use crate::ledger::scope::DutyScope;
use crate::state::directory::RegistrySnapshot;

/// Duty counts since the node started: how many were scheduled, and how many of those were submitted, failed
/// or are still running.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct DutyCounts {
    /// Duties that were scheduled, excluding aggregation duties whose validator was not selected as
    /// aggregator.
    pub scheduled: u64,
    /// Scheduled duties that were submitted.
    pub submitted: u64,
    /// Scheduled duties that failed.
    pub failed: u64,
    /// Scheduled duties that are still running.
    pub running: u64,
    /// Aggregation duties for which the validator was not selected as aggregator.
    pub not_selected: u64,
}

/// The duty ledger: in-memory records of this node's scheduled duties, their timings and their outcomes.
#[derive(Debug, Default)]
pub struct Ledger {
    inner: Mutex<LedgerState>,
    own: Option<OperatorId>,
    directory: Arc<ArcSwap<RegistrySnapshot>>,
    clock: Option<Arc<SlotClock>>,
}

/// The duty records and totals that the [`Ledger`] keeps behind its mutex.
#[derive(Debug, Default)]
struct LedgerState {
    slots: BTreeMap<Slot, Vec<LedgerEntry>>,
    message_times: BTreeMap<MessageTimesKey, RunnerArrivalTimes>,
    /// Duties that were skipped because their key shares were not yet allowed to sign, for the last
    /// [`Ledger::SLOTS`] slots.
    waiting: BTreeMap<Slot, Vec<(ValidatorIndex, DutyRole)>>,
    records: usize,
    /// The oldest slot whose duty records are kept in memory. An older slot is kept only if it still has a
    /// running duty.
    first_kept: Slot,
    /// The first slot from which the in-memory records are complete, so that the on-disk journal need not be
    /// read. `None` if unknown.
    complete_from: Option<Slot>,
    balance: DutyCounts,
    figures: Figures,
    failed_proposals: u64,
    inclusion: Arc<[recent_inclusion::RoleInclusion]>,
    alert_exemptions: written_off::AlertExemptions,
    wrong_blocks: BTreeMap<(OperatorId, journal::Flaw), u64>,
    /// What our committees have signed in duties of which this node has no record.
    followed_votes: BTreeMap<Slot, Vec<committee_votes::CommitteeVote>>,
    /// Suspected double votes that wait for their proof, the newest first.
    double_votes: VecDeque<committee_votes::DoubleVote>,
    /// Slots and committees whose records have changed since they were last written to the journal.
    unwritten: BTreeSet<(Slot, CommitteeId)>,
}

/// One duty in the in-memory duty ledger: its record (timings and outcome) and its assignment from the beacon
/// node.
#[derive(Debug)]
pub(crate) struct LedgerEntry {
    pub record: DutyRecord,
    /// The duty as the beacon node assigned it.
    pub duty: ValidatorDuty,
}

/// The arrival times of one duty runner's messages.
#[derive(Debug, Default)]
struct RunnerArrivalTimes {
    times: MessageTimes,
    /// Whether these message arrival times have already been added to the latency metrics.
    measured: bool,
}

impl Ledger {
    /// Maximum number of recent slots whose duty records are kept in memory.
    pub const SLOTS: u64 = 256;
    /// Maximum number of duty records kept in memory.
    pub const CAPACITY: usize = 200_000;
    /// Maximum number of duty runners whose message times are kept in memory.
    pub const TIMED_MACHINES: usize = 200_000;

    /// Creates an empty set of duty records for operator `own`, or for an observer if `own` is `None`.
    #[must_use]
    pub fn new(
        own: Option<OperatorId>,
        directory: Arc<ArcSwap<RegistrySnapshot>>,
        clock: Arc<SlotClock>,
    ) -> Self {
        Self { inner: Mutex::default(), own, directory, clock: Some(clock) }
    }

    /// Finds and remembers the last slot for which the on-disk journal may hold duty records from before the
    /// restart. The records of later slots can then be read from memory alone.
    pub(crate) fn load_last_journal_slot(&self, log: &DutyLog) {
        let Some(clock) = &self.clock else { return };
        // The journal may have records up to two epochs in the future, because proposer preferences are
        // signed that early.
        let (now, ahead) = (clock.slot(), clock.slots_per_epoch().saturating_mul(2));
        let mut last = now.saturating_add(ahead);
        while last > now && log.of_slot(last).is_ok_and(|records| records.is_empty()) {
            last = last.saturating_sub(1);
        }
        self.inner.lock().complete_from = Some(last.next());
    }

    /// Creates a record, marked as running, for each of a committee's duties. Skips duties that already have
    /// a record, so that a clock change or a repeated beacon node response does not count a duty twice. Also
    /// skips roles that the journal does not record.
    pub fn schedule(&self, epoch: Epoch, committee: CommitteeId, duties: &[ValidatorDuty]) {
        let members = self.directory.load().committee(committee).map(|found| found.members.clone());
        let (members, now) = (members.unwrap_or_default(), unix_micros());
        let mut inner = self.inner.lock();
        let slots: BTreeSet<_> = duties.iter().map(|duty| duty.slot).collect();
        let standing = slots.iter().filter_map(|slot| inner.slots.get(slot)).flatten();
        let name = |record: &DutyRecord| (record.slot, record.validator_index, record.role);
        let mut known: HashSet<_> = standing.map(|entry| name(&entry.record)).collect();
        for duty in duties {
            let Some(mut record) = DutyRecord::open(epoch, committee, duty) else { continue };
            if !known.insert(name(&record)) {
                continue;
            }
            record.operators.clone_from(&members);
            record.own_operator = self.own;
            record.micros.scheduled =
                self.clock.as_ref().map(|clock| clock.micros_into_slot(record.slot, now));
            inner.balance.scheduled = inner.balance.scheduled.saturating_add(1);
            inner.balance.running = inner.balance.running.saturating_add(1);
            inner.insert(LedgerEntry { record, duty: duty.clone() });
        }
        inner.prune();
    }

    /// Takes back the records of proposals that ended before a restart, so that the chain can still judge
    /// them. They are in none of the counts of duties.
    pub(crate) fn restore_proposals(&self, records: Vec<DutyRecord>) {
        let mut inner = self.inner.lock();
        for record in records {
            let DutyRecord { public_key, validator_index, slot, .. } = record;
            if inner.entry(slot, validator_index, BeaconRole::Proposer).is_none() {
                let duty =
                    ValidatorDuty::without_committee(BeaconRole::Proposer, public_key, validator_index, slot);
                inner.insert(LedgerEntry { record, duty });
            }
        }
    }

    /// Applies `change` to every duty record that `scope` selects. To set a duty's outcome, use
    /// [`Self::end_duty`] instead, which also updates the counts of submitted and failed duties.
    pub(crate) fn update_records(&self, scope: DutyScope, change: impl Fn(&mut DutyRecord)) {
        let mut inner = self.inner.lock();
        let entries = inner.slots.get_mut(&scope.slot).into_iter().flatten();
        entries.map(|entry| &mut entry.record).filter(|record| scope.matches_record(record)).for_each(change);
    }

    /// Applies `change` to the record of one validator's duty.
    pub(crate) fn update_record(
        &self,
        slot: Slot,
        (validator, role): (ValidatorIndex, BeaconRole),
        change: impl FnOnce(&mut DutyRecord),
    ) {
        if let Some(entry) = self.inner.lock().entry(slot, validator, role) {
            change(&mut entry.record);
        }
    }

    /// Records the arrival of a message, ours or a peer's, `micros` after the start of `slot`.
    pub(crate) fn record_message(
        &self,
        slot: Slot,
        committee: CommitteeId,
        message: &SignedSsvMessage,
        micros: u64,
    ) {
        let key = message_times::runner_key(slot, &message.ssv_message.msg_id);
        let mut inner = self.inner.lock();
        if inner.arrival_times_mut(key).is_some_and(|noted| noted.times.record_message(message, micros)) {
            inner.unwritten.insert((slot, committee));
        }
    }

    /// Records that this node entered a QBFT round of the duty with this message id.
    pub(crate) fn record_round_start(&self, slot: Slot, id: &MessageId, round: Round, span: RoundSpan) {
        if let Some(noted) = self.inner.lock().arrival_times_mut(message_times::runner_key(slot, id)) {
            noted.times.record_round_start(round, span);
        }
    }

    /// Ends one validator's duty by setting its outcome. Does nothing if the duty has already ended.
    pub fn end_duty(&self, slot: Slot, validator: ValidatorIndex, role: BeaconRole, end: impl Into<DutyEnd>) {
        self.inner.lock().end_duty(slot, validator, role, end.into());
    }

    /// Marks all running duties of a committee as failed, and returns their slots.
    pub(crate) fn fail_duties(&self, committee: CommitteeId, reason: FailureReason) -> BTreeSet<Slot> {
        let mut inner = self.inner.lock();
        let running = |entry: &&LedgerEntry| {
            entry.record.committee_id == committee && entry.record.outcome == Outcome::Running
        };
        let entries = inner.slots.values().flatten().filter(running);
        let names: Vec<_> =
            entries.map(|entry| (entry.duty.slot, entry.duty.validator_index, entry.duty.role)).collect();
        for (slot, validator, role) in &names {
            inner.end_duty(*slot, *validator, *role, DutyEnd::Failed(reason));
        }
        names.into_iter().map(|(slot, ..)| slot).collect()
    }

    /// Returns the duty records of `slot`, if they are still in memory.
    #[must_use]
    pub fn slot_records(&self, slot: Slot) -> Option<Vec<DutyRecord>> {
        self.selected_records(slot, &Selection::default())
    }

    fn selected_records(&self, slot: Slot, selection: &Selection) -> Option<Vec<DutyRecord>> {
        let inner = self.inner.lock();
        let entries = inner.slots.get(&slot)?.iter().filter(|entry| selection.admits(&entry.record));
        Some(entries.map(|entry| self.with_round_leaders(inner.to_timed_record(entry))).collect())
    }

    /// Returns the selected duty records of `slot` from memory. Adds those that only the on-disk journal has,
    /// because they were evicted or predate the last restart.
    ///
    /// # Errors
    /// [`LogError`] if the journal is not readable.
    pub(crate) fn records_from_memory_or_journal(
        &self,
        slot: Slot,
        selection: &Selection,
        log: &DutyLog,
    ) -> Result<Vec<DutyRecord>, LogError> {
        let in_memory = self.selected_records(slot, selection);
        let is_complete =
            in_memory.is_some() && self.inner.lock().complete_from.is_some_and(|first| slot >= first);
        let mut records = in_memory.unwrap_or_default();
        if is_complete {
            return Ok(records);
        }
        let name = |record: &DutyRecord| (record.validator_index, record.role);
        let known: HashSet<_> = records.iter().map(name).collect();
        let older = log.select(slot, selection)?;
        records.extend(older.into_iter().filter(|record| !known.contains(&name(record))));
        Ok(records)
    }

    /// Calls `visitor` with each duty record of `slot` and its arrival times, without copying the records in
    /// memory. Their own `heard` and `rounds` may be empty.
    ///
    /// # Errors
    /// [`LogError`] if the journal is not readable.
    pub(crate) fn visit_records(
        &self,
        slot: Slot,
        log: &DutyLog,
        visitor: &mut dyn FnMut(&DutyRecord, &Heard),
    ) -> Result<(), LogError> {
        if !self.inner.lock().visit_complete_slot(slot, visitor) {
            let records = self.records_from_memory_or_journal(slot, &Selection::default(), log)?;
            records.iter().for_each(|record| visitor(record, &record.heard));
        }
        Ok(())
    }

    /// Returns a committee's duty records of `slot` so that they can be written to the journal, and marks
    /// them as written.
    #[must_use]
    pub fn records_to_persist(&self, slot: Slot, committee: CommitteeId) -> Vec<DutyRecord> {
        let mut inner = self.inner.lock();
        inner.unwritten.remove(&(slot, committee));
        let entries = inner.slots.get(&slot).into_iter().flatten();
        let ours = entries.filter(|entry| entry.record.committee_id == committee);
        ours.map(|entry| self.with_round_leaders(inner.to_timed_record(entry))).collect()
    }

    /// Returns the (slot, committee) pairs, up to slot `up_to`, whose duty records have changed since they
    /// were last written to the journal.
    pub(crate) fn unwritten_slots(&self, up_to: Slot) -> Vec<(Slot, CommitteeId)> {
        let inner = self.inner.lock();
        inner.unwritten.iter().take_while(|(slot, _)| *slot <= up_to).copied().collect()
    }

    /// Returns `true` if one of our attestations of `slot` has not been seen in a block yet.
    pub(crate) fn has_unincluded_attestation(&self, slot: Slot) -> bool {
        let inner = self.inner.lock();
        let records = inner.slots.get(&slot).into_iter().flatten().map(|entry| &entry.record);
        records.into_iter().any(|record| record.role == DutyRole::Attester && record.included.is_none())
    }

    /// Returns those of `slots` that have a proposal, ascending.
    pub(crate) fn proposal_slots(&self, slots: Range<Slot>) -> Vec<Slot> {
        let has_proposal =
            |entries: &[LedgerEntry]| entries.iter().any(|entry| entry.record.role == DutyRole::Proposer);
        let inner = self.inner.lock();
        inner.slots.range(slots).filter(|(_, entries)| has_proposal(entries)).map(|(slot, _)| *slot).collect()
    }

    /// Calls `change` on every duty record of `slot`. Records for which it returns `true` are marked to be
    /// written to the journal again.
    pub(crate) fn update_slot_records(
        &self,
        slot: Slot,
        mut change: impl FnMut(&mut LedgerEntry, &mut Figures) -> bool,
    ) {
        let inner = &mut *self.inner.lock();
        for entry in inner.slots.get_mut(&slot).into_iter().flatten() {
            if change(entry, &mut inner.figures) {
                inner.unwritten.insert((slot, entry.record.committee_id));
            }
        }
    }

    /// Returns the record of any one attestation or sync committee message of this committee in `slot`. They
    /// all share one QBFT instance, so any of them shows how consensus went.
    pub(crate) fn committee_duty_record(&self, slot: Slot, committee: CommitteeId) -> Option<DutyRecord> {
        let inner = self.inner.lock();
        let is_committee_duty = |entry: &&LedgerEntry| {
            entry.record.committee_id == committee
                && matches!(entry.record.role, DutyRole::Attester | DutyRole::SyncCommittee)
        };
        inner.slots.get(&slot)?.iter().find(is_committee_duty).map(|entry| inner.to_timed_record(entry))
    }

    /// Records the duties of `slot` that were skipped because their key shares are not yet allowed to sign.
    /// They are listed apart from the duty records, so that they do not count as failed.
    pub(crate) fn record_skipped_duties(&self, slot: Slot, duties: Vec<(ValidatorIndex, DutyRole)>) {
        let waiting = &mut self.inner.lock().waiting;
        waiting.retain(|known, _| (slot.saturating_sub(Self::SLOTS)..slot).contains(known));
        if !duties.is_empty() {
            waiting.insert(slot, duties);
        }
    }

    /// Returns the duties that were skipped in `slot` because their key shares were still waiting to be
    /// allowed to sign.
    #[must_use]
    pub fn skipped_duties(&self, slot: Slot) -> Vec<(ValidatorIndex, DutyRole)> {
        self.inner.lock().waiting.get(&slot).cloned().unwrap_or_default()
    }

    /// Returns the number of this operator's block proposals that failed since the node started.
    pub(crate) fn failed_proposals(&self) -> u64 {
        self.inner.lock().failed_proposals
    }

    /// Returns the numbers of scheduled, submitted, failed and running duties since the node started.
    #[must_use]
    pub fn duty_counts(&self) -> DutyCounts {
        self.inner.lock().balance
    }

    /// Returns the metrics on duty outcomes and latencies since the node started.
    #[must_use]
    pub fn duty_metrics(&self) -> Figures {
        self.inner.lock().figures.clone()
    }

    /// Returns the duty record with the leader of each QBFT round filled in.
    fn with_round_leaders(&self, mut record: DutyRecord) -> DutyRecord {
        if let Some(clock) = &self.clock {
            let fork = clock.rules().network.fork_at(record.slot);
            for (round, span) in &mut record.rounds {
                span.leader = types::leader(fork, &record.operators, record.slot, *round);
            }
        }
        record
    }
}

impl LedgerState {
    /// Returns the entry of one validator's duty in `slot`.
    fn entry(&mut self, slot: Slot, validator: ValidatorIndex, role: BeaconRole) -> Option<&mut LedgerEntry> {
        let role = DutyRole::of(role)?;
        let mut entries = self.slots.get_mut(&slot)?.iter_mut();
        entries.find(|entry| entry.record.validator_index == validator && entry.record.role == role)
    }

    /// Returns the message arrival times of a duty runner, creating an empty set if needed. Returns `None`
    /// for a new runner if the times of [`Ledger::TIMED_MACHINES`] runners are already kept.
    fn arrival_times_mut(&mut self, key: MessageTimesKey) -> Option<&mut RunnerArrivalTimes> {
        let has_room =
            self.message_times.len() < Ledger::TIMED_MACHINES || self.message_times.contains_key(&key);
        has_room.then(|| self.message_times.entry(key).or_default())
    }

    /// Returns a copy of the entry's duty record, with the arrival times of the duty's messages filled in.
    fn to_timed_record(&self, entry: &LedgerEntry) -> DutyRecord {
        let mut record = entry.record.clone();
        if let Some(noted) = message_times::runner_keys(&record).find_map(|key| self.message_times.get(&key))
        {
            noted.times.write_to_record(&mut record);
        }
        record
    }

    /// Calls `visitor` with each record of `slot` and its arrival times. Returns `false`, without a call, if
    /// the journal may have records that memory lacks.
    fn visit_complete_slot(&self, slot: Slot, visitor: &mut dyn FnMut(&DutyRecord, &Heard)) -> bool {
        let is_complete = self.complete_from.is_some_and(|first| slot >= first);
        let Some(entries) = self.slots.get(&slot).filter(|_| is_complete) else { return false };
        // The records of a committee duty share their times.
        let mut by_runner = BTreeMap::new();
        for LedgerEntry { record, .. } in entries {
            let noted =
                message_times::runner_keys(record).find_map(|key| self.message_times.get_key_value(&key));
            let heard = noted.map_or(&record.heard, |(key, noted)| {
                by_runner.entry((key, record.round)).or_insert_with(|| noted.times.heard(record.round))
            });
            visitor(record, heard);
        }
        true
    }

    /// Ends one validator's running duty: sets its outcome, and updates the duty counts and metrics.
    fn end_duty(&mut self, slot: Slot, validator: ValidatorIndex, role: BeaconRole, end: DutyEnd) {
        let Some(entry) = self.entry(slot, validator, role) else { return };
        if entry.record.outcome != Outcome::Running {
            return;
        }
        set_outcome(&mut entry.record, end);
        let record = entry.record.clone();
        let balance = &mut self.balance;
        balance.running = balance.running.saturating_sub(1);
        match end {
            DutyEnd::Submitted => balance.submitted = balance.submitted.saturating_add(1),
            DutyEnd::Failed(_) => balance.failed = balance.failed.saturating_add(1),
            DutyEnd::NotSelected => {
                balance.scheduled = balance.scheduled.saturating_sub(1);
                balance.not_selected = balance.not_selected.saturating_add(1);
            }
        }
        let exemption = self.alert_exemptions.for_duty(&record);
        if let (DutyEnd::Failed(reason), DutyRole::Proposer, Some(_)) =
            (end, record.role, record.own_operator)
            && reason != FailureReason::CommitteeLeft
            && exemption.is_none_or(|one| !one.is_acknowledged)
        {
            self.failed_proposals = self.failed_proposals.saturating_add(1);
            tracing::error!(%slot, %validator, %reason, "proposal failed: `capstan duty {slot}` shows why");
        }
        self.figures.end_in(&record, exemption.is_some());
        if !matches!(end, DutyEnd::NotSelected) {
            self.add_to_latency_metrics(record);
        }
    }

    /// Adds a duty runner's message arrival times to the latency metrics. A runner can serve many validators,
    /// so this is done only for the first of their duties that ends.
    fn add_to_latency_metrics(&mut self, mut record: DutyRecord) {
        let found = message_times::runner_keys(&record).find(|key| self.message_times.contains_key(key));
        let Some(key) = found else { return };
        if let Some(noted) = self.message_times.get_mut(&key)
            && !noted.measured
        {
            noted.measured = true;
            noted.times.write_to_record(&mut record);
            self.figures.measure(key.1.role(), &record);
        }
    }

    /// Adds a duty's entry to the records of its slot.
    fn insert(&mut self, entry: LedgerEntry) {
        self.records = self.records.saturating_add(1);
        self.slots.entry(entry.record.slot).or_default().push(entry);
    }

    /// Evicts the duty records of old slots from memory. Then evicts more slots until at most
    /// [`Ledger::CAPACITY`] records remain.
    fn prune(&mut self) {
        let Some((newest, _)) = self.slots.last_key_value() else { return };
        let first_kept = newest.saturating_sub(Ledger::SLOTS);
        if first_kept > self.first_kept {
            self.first_kept = first_kept;
            let ended = self.slots.range(..first_kept).filter(|(_, entries)| !has_running_duty(entries));
            for slot in ended.map(|(slot, _)| *slot).collect::<Vec<_>>() {
                self.evict_slot(slot);
            }
            // Also drop the message times of old slots in which we had no duty.
            let stays = |slot: &Slot| *slot >= first_kept || self.slots.contains_key(slot);
            self.message_times.retain(|(slot, _), _| stays(slot));
            self.unwritten.retain(|(slot, _)| stays(slot));
        }
        while self.records > Ledger::CAPACITY
            && let Some(slot) = self.next_slot_to_evict()
        {
            self.evict_slot(slot);
        }
    }

    /// Returns the slot whose duty records are evicted next: the oldest without running duties, or else the
    /// oldest of all.
    fn next_slot_to_evict(&self) -> Option<Slot> {
        let ended = self.slots.iter().find(|(_, entries)| !has_running_duty(entries));
        ended.or_else(|| self.slots.first_key_value()).map(|(slot, _)| *slot)
    }

    /// Evicts a slot's duty records from memory. Duties that are still running are subtracted from the counts
    /// of scheduled and running duties, because their outcome can no longer be recorded.
    fn evict_slot(&mut self, slot: Slot) {
        self.complete_from = self.complete_from.map(|first| first.max(slot.next()));
        let entries = self.slots.remove(&slot).unwrap_or_default();
        self.records = self.records.saturating_sub(entries.len());
        let running = entries.iter().filter(|entry| entry.record.outcome == Outcome::Running).count();
        let running = u64::try_from(running).unwrap_or(u64::MAX);
        self.balance.scheduled = self.balance.scheduled.saturating_sub(running);
        self.balance.running = self.balance.running.saturating_sub(running);
        let keys = (slot, MessageId([0; 56]))..=(slot, MessageId([u8::MAX; 56]));
        self.message_times.extract_if(keys, |_, _| true).for_each(drop);
        let unwritten = (slot, CommitteeId([0; 32]))..=(slot, CommitteeId([u8::MAX; 32]));
        self.unwritten.extract_if(unwritten, |_| true).for_each(drop);
    }
}

/// Returns `true` if any of these duties has no outcome yet.
fn has_running_duty(entries: &[LedgerEntry]) -> bool {
    entries.iter().any(|entry| entry.record.outcome == Outcome::Running)
}

/// Writes the outcome, and the failure reason if any, into a duty record.
pub(crate) fn set_outcome(record: &mut DutyRecord, end: impl Into<DutyEnd>) {
    let (outcome, reason) = match end.into() {
        DutyEnd::Submitted => (Outcome::Submitted, None),
        DutyEnd::NotSelected => (Outcome::NotSelected, None),
        DutyEnd::Failed(reason) => (Outcome::Failed, Some(reason)),
    };
    record.outcome = outcome;
    record.reason = reason.map(|reason| reason.name().to_owned());
    record.room = reason.map(|reason| reason.phase().name().to_owned());
}

#[cfg(test)]
pub(crate) mod tests;
