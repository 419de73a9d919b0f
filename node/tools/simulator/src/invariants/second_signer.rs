//! The committee signs nothing beside a client outside SSV that the chain has shown, and a silent validator is not held for it.
//!
//! That its duties complete once all faults are over is a part of [`super::liveness`]. Here is what must hold before that.

use types::Epoch;

use super::hearing::breaks_silence;
use super::liveness::{DUTY_SLOTS, can_complete, is_completed, must_complete};
use super::slashing::Slashable;
use super::{Invariant, require};
use crate::scenario::{
    Choice, Client, Committee, Conduct, Duty, EQUIPPED, Fault, Incident, Kind, Occasion, SLOT_MS,
    SLOTS_PER_EPOCH, SPARE, Scenario, TAKEOVER,
};
use crate::world::World;

/// Slots in which a node that has started, or has read a registration, learns the duties.
pub(super) const START: u64 = 3;

impl World {
    /// Judges an object that a quorum has signed, if the traitors join it.
    pub fn check_second_signer(&mut self, validator: u64, object: Slashable) {
        let epoch = Epoch(match object {
            Slashable::Vote { target, .. } => target,
            Slashable::Block { slot } => slot / SLOTS_PER_EPOCH,
        });
        if self.scenario.is_run_elsewhere(validator, epoch) {
            require!(
                Some(epoch) < self.scenario.shown_from(),
                Invariant::NoSlashing,
                "validator {validator} signed {object:?} beside a second signer that the chain had shown"
            );
            self.signatures.is_slashed_unseen |= Some(epoch) < self.scenario.shown_from();
        }
    }
}

pub fn check(world: &World) {
    if let Some(it) = &world.scenario.second_signer {
        check_that_all_sign(world);
        if it.occasion != Occasion::Slashing {
            check_that_none_is_lost(world);
        }
    }
}

/// Where nodes only start and stop, an attestation must complete as soon as a quorum may sign it, and each of them must sign.
fn check_that_none_is_lost(world: &World) {
    let scenario = &world.scenario;
    if scenario.any_incident(|fault| !matches!(fault, Fault::Reinstall | Fault::Crash { events: 0 }))
        || scenario.traitors.iter().any(|traitor| traitor.conduct != Conduct::Silent)
    {
        return;
    }
    for duty in attestations(scenario) {
        let signs = |operator| is_at_work(scenario, operator, duty) && may_sign(world, operator, duty);
        let signers = Vec::from_iter(scenario.operators().filter(|operator| signs(*operator)));
        if signers.len() < Committee::first(scenario.size).quorum() || !can_complete(world, duty, true, signs)
        {
            continue;
        }
        require!(
            is_completed(world, duty),
            Invariant::Liveness,
            "{duty:?} is lost, and {signers:?} may sign"
        );
        let vote = (duty.validator, scenario.epoch_of(duty.slot).0);
        for operator in signers {
            // A process takes the record of its votes with it.
            let is_killed_later =
                incidents_of(scenario, operator).any(|one| one.ms.start > duty.slot * SLOT_MS);
            let mut machines = world.machines.iter().filter(|machine| machine.operator == operator);
            require!(
                is_killed_later || machines.any(|machine| machine.readiness.voted.contains(&vote)),
                Invariant::Liveness,
                "operator {operator} may sign {duty:?}, and did not"
            );
        }
    }
}

/// Those of which no message is lost at random.
fn attestations(scenario: &Scenario) -> impl Iterator<Item = &Duty> {
    let is_meant =
        |duty: &&Duty| duty.kind == Kind::Attestation && duty.slot >= scenario.links.lossless_from();
    scenario.duties.iter().filter(is_meant)
}

fn is_group(scenario: &Scenario, operator: u64) -> bool {
    operator == EQUIPPED && scenario.has(Choice::Standby)
}

/// Those of both machines, for a standby group.
fn incidents_of(scenario: &Scenario, operator: u64) -> impl Iterator<Item = &Incident> {
    let spare = is_group(scenario, operator).then_some(SPARE);
    let hits =
        move |one: &&Incident| one.operators.iter().any(|name| *name == operator || Some(*name) == spare);
    scenario.incidents.iter().filter(hits)
}

/// Whether an operator runs throughout a duty, knows of it, and has not crashed before. A standby group must get over one crash.
fn is_at_work(scenario: &Scenario, operator: u64, duty: &Duty) -> bool {
    let is_group = is_group(scenario, operator);
    let settling = if is_group { TAKEOVER + 1 } else { START };
    let is_past = |ms: u64| ms / SLOT_MS + settling <= duty.slot;
    let begun =
        incidents_of(scenario, operator).filter(|one| one.ms.start < (duty.slot + DUTY_SLOTS) * SLOT_MS);
    let (new, crashes): (Vec<&Incident>, Vec<_>) = begun.partition(|one| one.fault == Fault::Reinstall);
    let is_known = scenario
        .last_change(duty.validator, duty.slot)
        .is_none_or(|change| change.to.is_some() && scenario.chain.applied(change.slot) + START <= duty.slot);
    scenario.conduct(operator).is_none()
        && is_known
        && new.iter().all(|one| is_past(one.ms.end))
        && crashes.len() <= usize::from(is_group)
        && crashes.iter().all(|one| is_past(one.ms.start))
}

/// The first epoch after an operator's wait, if it has one before this duty.
fn end_of_wait(scenario: &Scenario, operator: u64, duty: &Duty) -> Option<Epoch> {
    let registered = scenario.last_change(duty.validator, duty.slot).map(|change| {
        if scenario.setup(operator).client == Client::Capstan {
            scenario.epoch_of(change.slot).saturating_add(2)
        } else {
            scenario.epoch_of(scenario.chain.applied(change.slot)).next()
        }
    });
    let takeover = if is_group(scenario, operator) { TAKEOVER } else { 0 };
    let is_new = |one: &&Incident| one.fault == Fault::Reinstall && one.ms.start < duty.slot * SLOT_MS;
    let started = incidents_of(scenario, operator).filter(is_new).map(|one| one.ms.end / SLOT_MS + takeover);
    started.map(|slot| scenario.epoch_of(slot).next()).chain(registered).max()
}

/// Whether an operator's wait is over, and it has heard its committee or the validator was silent. The Go node needs neither.
fn may_sign(world: &World, operator: u64, duty: &Duty) -> bool {
    let scenario = &world.scenario;
    let Some(first) = end_of_wait(scenario, operator, duty) else { return true };
    let is_heard = |earlier: &Duty| {
        earlier.validator == duty.validator
            && earlier.slot + DUTY_SLOTS <= duty.slot
            && scenario.epoch_of(earlier.slot).next() >= first
            && end_of_wait(scenario, operator, earlier) == Some(first)
            && is_at_work(scenario, operator, earlier)
            && is_completed(world, earlier)
    };
    let has_heard = !is_group(scenario, operator) && attestations(scenario).any(is_heard);
    // An attestation of its own committee that it has not heard looks like anybody's.
    let is_recent = |earlier: &Duty| {
        earlier.validator == duty.validator
            && earlier.slot < duty.slot
            && breaks_silence(scenario, earlier, duty)
            && is_completed(world, earlier)
    };
    let is_silent = !scenario.may_be_held(duty) && !scenario.duties.iter().any(is_recent);
    // The group's other machine has heard the committee.
    let is_told = scenario.second_signer.as_ref().is_some_and(|it| it.occasion == Occasion::LateStandby);
    scenario.epoch_of(duty.slot) >= first
        && (scenario.setup(operator).client != Client::Capstan || is_silent || has_heard || is_told)
}

/// A quorum would hide an operator that stays held. So where nothing fails, each must sign the attestations that are due.
fn check_that_all_sign(world: &World) {
    let scenario = &world.scenario;
    if !scenario.incidents.is_empty() || !scenario.traitors.is_empty() {
        return;
    }
    let due = scenario.duties.iter().filter(|duty| {
        duty.kind == Kind::Attestation
            && duty.slot >= scenario.healed()
            && !scenario.may_be_held(duty)
            && must_complete(world, duty)
    });
    for duty in due {
        let vote = (duty.validator, scenario.epoch_of(duty.slot).0);
        for machine in &world.machines {
            let operator = machine.operator;
            require!(
                machine.readiness.voted.contains(&vote),
                Invariant::Liveness,
                "operator {operator} did not sign {duty:?}"
            );
        }
    }
}
