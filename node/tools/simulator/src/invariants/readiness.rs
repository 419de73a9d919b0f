//! A node does not say "ready" while it cannot do its duties for a cause of its own, and says it again once it can.
//!
//! What a node can do is judged from its faults, its disk and its signatures. Each node is looked at late in every slot.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use health::{Reason, Report, Role, judge};
use store::HistoryTable;
use types::Epoch;

use super::{Invariant, require};
use crate::keys::Key;
use crate::scenario::{Choice, Duty, Fault, Incident, Kind, MOVED, SLOT_MS, SLOTS_PER_EPOCH, VALIDATORS};
use crate::world::{self, World, now_ms, now_slot};

/// When in its slot a node is looked at.
pub const LOOK_MS: u64 = 11_000;
/// Slots for which a node may still be ready.
const DELAY: u64 = 2;
/// So many votes in a row are no bad luck.
const MISSED_VOTES: u64 = 2;
/// Slots after it was started or frozen in which a node takes on no votes yet.
const START: u64 = 3;

/// Why a node cannot do its duties.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    HistoryFailed,
    ValidatorsUnknown,
    RegistryTooOld,
    ClockOff,
    TargetWatermarkAhead,
    SourceWatermarkAhead,
    VotesMissed,
}

impl Cause {
    const fn delay(self) -> u64 {
        // The source of an epoch's votes is known with the first of them.
        if matches!(self, Self::SourceWatermarkAhead) { SLOTS_PER_EPOCH + DELAY } else { DELAY }
    }
}

/// What is known of one process.
#[derive(Default)]
pub struct Record {
    /// A beacon node has answered its question for validators.
    pub knows_validators: bool,
    /// The validators and target epochs that it has voted for.
    pub voted: BTreeSet<(u64, u64)>,
    /// Votes that its watermarks allowed before their slots.
    due: Vec<Duty>,
    /// The latest slots with such votes that it has missed for a cause of its own, while it said "ready".
    missed: u64,
    /// Since which slot each cause has held.
    causes: BTreeMap<Cause, u64>,
    looks: u64,
}

/// Looks at the current host. At the last look of a history that has given it time, it must be ready.
pub fn look(must_be_ready: bool) {
    if !world::with(|world| world.here().conduct.is_none() && world.here().process.is_some()) {
        return;
    }
    let report = report();
    let is_ready = report.is_ready();
    let overdue = world::with(|world| world.overdue_cause(is_ready));
    require!(!is_ready || overdue.is_none(), Invariant::Readiness, "ready in spite of {overdue:?}");
    let obstacles: Vec<_> = report.obstacles().map(|cause| &cause.sentence).collect();
    require!(is_ready || !must_be_ready, Invariant::Readiness, "not ready again: {:?}", obstacles);
}

/// The product's verdict on what its conductor, the beacon node and the signer report.
fn report() -> Report {
    let (overview, signer, is_beacon_ready) = world::with(|world| {
        let is_ready = world.beacon_status().is_ready();
        let process = world.here().process.as_ref().expect("it runs");
        (process.conductor.overview(), process.remote_signer.as_ref().map(Arc::clone), is_ready)
    });
    let mut reasons = overview.status().readiness_problems(1);
    reasons.extend(
        (!is_beacon_ready).then(|| Reason::BeaconUnavailable { detail: "the beacon node".to_owned() }),
    );
    let is_signer_down = signer.is_some_and(|signer| !signer.is_ready());
    let down = || Reason::SignerDown { address: "its host".to_owned(), problem: "not ready".to_owned() };
    reasons.extend(is_signer_down.then(down));
    judge(reasons, Role::Operator)
}

impl World {
    /// A cause that has held for longer than its delay.
    fn overdue_cause(&mut self, is_ready: bool) -> Option<Cause> {
        self.count_missed_votes(is_ready);
        let found = if self.suffers(Fault::Frozen) { Vec::new() } else { self.causes() };
        let slot = now_slot();
        let causes = &mut self.here().readiness.causes;
        causes.retain(|cause, _| found.contains(cause));
        found.into_iter().filter(|cause| *causes.entry(*cause).or_insert(slot) + cause.delay() <= slot).min()
    }

    fn causes(&mut self) -> Vec<Cause> {
        let epoch = self.scenario.epoch_of(now_slot());
        let watermarks: Vec<_> = (0..VALIDATORS).filter_map(|validator| self.watermarks(validator)).collect();
        let read = self.here().registry_slot;
        let read = read.map(|read| self.followed_in(read).chain.head(read.cast_signed()));
        let is_off = |incident: &Incident| {
            // A shared step of less than the registry's age looks like a chain with few blocks.
            matches!(incident.fault, Fault::ClockStep { jump_ms, is_shared }
                if !is_shared || jump_ms.unsigned_abs() > 2 * SLOTS_PER_EPOCH * SLOT_MS)
        };
        // A node compares its watermarks with the chain of the time that its clock shows.
        let is_on_time = self.wall_clock().abs_diff(self.true_clock()) <= SLOT_MS * 1_000;
        let is_off = !is_on_time && self.incidents_at(now_ms()).any(is_off);
        // Nothing but a block tells the time to a node whose beacon node is behind with it.
        let step = self.shared_step().filter(|_| self.scenario.chain.empty.contains(&now_slot()));
        let behind_ms = step.map_or(0, |(jump_ms, _)| jump_ms.min(0));
        let known_slot = (now_ms().cast_signed() + behind_ms).div_euclid(SLOT_MS.cast_signed());
        let tells_source = !self.suffers(Fault::DataRefused)
            && self.scenario.has(Choice::EveryEpoch)
            && !self.is_equipped_with(Choice::Standby);
        let justified = self.justified();
        let machine = self.here();
        let all = [
            (Cause::HistoryFailed, machine.disk.has_failed()),
            (Cause::ValidatorsUnknown, !machine.readiness.knows_validators),
            (
                Cause::RegistryTooOld,
                read.is_some_and(|read| read + SLOTS_PER_EPOCH.cast_signed() < known_slot),
            ),
            (Cause::ClockOff, is_off),
            (
                Cause::TargetWatermarkAhead,
                is_on_time && watermarks.iter().any(|(_, target)| *target > epoch.saturating_add(2)),
            ),
            (
                Cause::SourceWatermarkAhead,
                is_on_time && tells_source && watermarks.iter().any(|(source, _)| *source > justified),
            ),
            (Cause::VotesMissed, machine.readiness.missed >= MISSED_VOTES),
        ];
        all.into_iter()
            .filter(|(_, holds)| *holds && !watermarks.is_empty())
            .map(|(cause, _)| cause)
            .collect()
    }

    /// The source and target watermarks of the share that the current host has by its registry (layout: `migrations/history`).
    fn watermarks(&mut self, validator: u64) -> Option<(Epoch, Epoch)> {
        let (operator, read) = (self.operator(), self.here().registry_slot?);
        let committee = self.scenario.committee_of(operator);
        let followed = self.followed_in(read);
        let cursor = followed.chain.cursor(read.cast_signed()).max(0).unsigned_abs();
        let change = followed.last_change_until(validator, cursor, read);
        change.map_or(operator <= self.scenario.size, |change| change.to == Some(committee)).then_some(())?;
        let row = self
            .here()
            .disk
            .get(HistoryTable::Marks, &Key::of_share(validator, committee, operator).bytes().0)?;
        let epoch = |at: usize| row.get(at..)?.first_chunk().copied().map(u64::from_le_bytes).map(Epoch);
        epoch(49).zip(epoch(57))
    }

    /// Judges the votes of the last slot, and notes those of the next. The machines of a group share their votes, so neither is judged.
    fn count_missed_votes(&mut self, is_ready: bool) {
        let (scenario, slot) = (std::rc::Rc::clone(&self.scenario), now_slot());
        let is_frozen = self.suffers(Fault::Frozen);
        let record = &mut self.here().readiness;
        record.looks = if is_frozen { 0 } else { record.looks + 1 };
        if !is_ready || record.looks <= START {
            (record.missed, record.due) = (0, Vec::new());
            return;
        }
        if self.is_equipped_with(Choice::Standby) {
            return;
        }
        let over: Vec<_> = self.here().readiness.due.extract_if(.., |duty| duty.slot < slot).collect();
        if !over.is_empty() {
            let is_missed = over.iter().all(|duty| self.has_missed(duty));
            let missed = &mut self.here().readiness.missed;
            *missed = if is_missed { *missed + 1 } else { 0 };
        }
        if self.incidents_at(now_ms()).all(|incident| incident.fault.is_harmless()) {
            self.here().readiness.missed = 0;
        }
        for duty in
            scenario.duties.iter().filter(|duty| (duty.kind, duty.slot) == (Kind::Attestation, slot + 1))
        {
            if self
                .watermarks(duty.validator)
                .is_some_and(|(_, target)| target < scenario.epoch_of(duty.slot))
            {
                self.here().readiness.due.push(*duty);
            }
        }
    }

    /// Whether the current host took no part in a vote, though it was refused what it needs, or the others completed it within its hearing.
    fn has_missed(&mut self, duty: &Duty) -> bool {
        let scenario = std::rc::Rc::clone(&self.scenario);
        let (name, start) = (self.here().name, duty.slot * SLOT_MS);
        let is_refused = scenario.incidents.iter().any(|one| {
            matches!(one.fault, Fault::DataRefused | Fault::SignerDown)
                && one.hits(name, start)
                && one.hits(name, now_ms())
        });
        let is_heard =
            duty.slot >= scenario.links.lossless_from() && !scenario.any_incident(Fault::is_of_links);
        // In a split, the vote of a validator that moves may be the other committee's.
        let is_apart = duty.validator == MOVED && scenario.has_move() && scenario.chain.split.is_some();
        let is_free = !is_apart && !self.may_be_held(duty);
        let is_completed =
            self.on_chain.contains_key(&(Kind::Attestation, duty.validator, scenario.slot(duty.slot)));
        let has_voted =
            self.here().readiness.voted.contains(&(duty.validator, scenario.epoch_of(duty.slot).0));
        !has_voted && (is_refused || (is_heard && is_completed && is_free))
    }
}
