//! When a watched operator cannot tell its own committee from a second signer.
//!
//! It sees a live validator, and fewer partial signatures than a quorum. Beside Go nodes and a second signer
//! it sees just the same, and there its signature would complete a slashable pair. So no safe rule signs
//! before the validator has been silent.

use types::ValidatorIndex;

use super::liveness::is_completed;
use super::second_signer::START;
use crate::scenario::{Client, Committee, Duty, Fault, Incident, Kind, Occasion, SLOT_MS, Scenario};
use crate::world::World;

impl World {
    /// Whether a guard that protects against other signers may hold a duty.
    pub fn may_be_held(&self, duty: &Duty) -> bool {
        self.scenario.may_be_held(duty) || too_few_have_heard(self, duty)
    }
}

/// Whether an earlier duty, if it was signed, leaves fewer than two silent epochs before this one.
pub fn breaks_silence(scenario: &Scenario, earlier: &Duty, duty: &Duty) -> bool {
    let known_until = scenario.epoch_of(duty.slot.saturating_sub(scenario.lag()));
    known_until < scenario.epoch_of(earlier.slot).saturating_add(3)
}

/// Whether the honest operators are no quorum without those that could not hear their committee.
fn too_few_have_heard(world: &World, duty: &Duty) -> bool {
    let scenario = &world.scenario;
    let committee = Committee::first(scenario.size);
    if scenario.last_change(duty.validator, duty.slot).is_some_and(|change| change.to != Some(committee)) {
        return false;
    }
    let honest = committee.operators().filter(|operator| scenario.conduct(*operator).is_none());
    let (held, free): (Vec<_>, Vec<_>) = honest.partition(|operator| could_not_hear(world, *operator, duty));
    !held.is_empty() && free.len() < committee.quorum()
}

/// Whether an operator has seen no quorum in its watch, and could not see the validator's latest: its node
/// had not begun, or a traitor kept its partial signature from it.
fn could_not_hear(world: &World, operator: u64, duty: &Duty) -> bool {
    let scenario = &world.scenario;
    let Some(watched) = watched_since(scenario, operator, duty) else { return false };
    let is_signed = |earlier: &&Duty| {
        earlier.validator == duty.validator
            && earlier.slot < duty.slot
            && matches!(earlier.kind, Kind::Attestation | Kind::Block)
            && is_completed(world, earlier)
    };
    let signed = || scenario.duties.iter().filter(is_signed);
    let Some(latest) = signed().max_by_key(|earlier| earlier.slot) else { return false };
    let hosts = || world.machines.iter().enumerate().filter(|(_, machine)| machine.operator == operator);
    let is_heard = |earlier: &Duty| {
        let object = (earlier.kind, earlier.validator, scenario.slot(earlier.slot));
        // In the slot of a quick restart it was the old process that heard it.
        earlier.slot > watched && hosts().any(|(_, machine)| machine.submitted.contains(&object))
    };
    if !breaks_silence(scenario, latest, duty) || signed().any(is_heard) {
        return false;
    }
    let validator = ValidatorIndex(duty.validator);
    new_database(scenario, operator, duty).is_some_and(|start| latest.slot < start + START)
        || hosts().any(|(host, _)| world.gossip.hides_signature(scenario.slot(latest.slot), validator, host))
}

/// The slot in which an operator's last watch before this duty opened. The Go node has none.
fn watched_since(scenario: &Scenario, operator: u64, duty: &Duty) -> Option<u64> {
    let registered = scenario.last_change(duty.validator, duty.slot).map(|change| change.slot);
    let slashing = scenario.second_signer.as_ref().filter(|it| it.occasion == Occasion::Slashing);
    let slashed = slashing.map(|it| it.slot).filter(|slot| *slot <= duty.slot);
    let opened = [registered, slashed, new_database(scenario, operator, duty)].into_iter().flatten().max();
    opened.filter(|_| scenario.setup(operator).client == Client::Capstan)
}

/// The slot in which an operator starts with a new database, if its old one is gone by this duty.
fn new_database(scenario: &Scenario, operator: u64, duty: &Duty) -> Option<u64> {
    let is_meant = |one: &&Incident| {
        one.fault == Fault::Reinstall
            && one.operators.contains(&operator)
            && one.ms.start / SLOT_MS <= duty.slot
    };
    scenario.incidents.iter().filter(is_meant).map(|one| one.ms.end / SLOT_MS).max()
}
