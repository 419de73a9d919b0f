//! Every duty completes that the protocol can still complete once the faults are over.

use types::{OperatorId, Round};

use super::{Invariant, require};
use crate::scenario::{Choice, Duty, Fault, Kind, SLOT_MS, Scenario};
use crate::world::World;
use crate::world::submissions::NO_SLOT;

const ROUND_MS: u64 = 2_000;
const PROPOSER_ROUND_MS: u64 = 1_500;
/// The later rounds last minutes.
const QUICK_ROUNDS: u64 = 8;
/// Rounds of votes count from 4 s into the slot, and from 3 s with Gloas.
const VOTES_DUE_MS: u64 = 3_000;
/// For disks, beacon nodes and clocks.
const MARGIN_MS: u64 = 100;

pub fn check(world: &World) {
    let scenario = &world.scenario;
    let sync = [Kind::SyncMessage, Kind::Contribution].map(|kind| Duty {
        slot: scenario.healed(),
        validator: 0,
        kind,
    });
    for duty in scenario.duties.iter().chain(sync.iter().filter(|_| scenario.has(Choice::SyncCommittee))) {
        require!(
            is_completed(world, duty) || !is_owed(world, duty),
            Invariant::Liveness,
            "{duty:?} did not complete"
        );
    }
}

/// Whether an honest operator handed it to the chain.
pub fn is_completed(world: &World, duty: &Duty) -> bool {
    let slot = if duty.kind == Kind::Exit { NO_SLOT } else { world.scenario.slot(duty.slot) };
    world.on_chain.contains(&(duty.kind, duty.validator, slot))
}

pub fn has_honest_leader(world: &World, duty: &Duty, round: u64) -> bool {
    let (scenario, slot) = (&world.scenario, world.scenario.slot(duty.slot));
    let members: Vec<_> = (1..=scenario.size).map(OperatorId).collect();
    let leader = types::leader(world.rules.network.fork_at(slot), &members, slot, Round(round));
    leader.is_some_and(|leader| scenario.conduct(leader.get()).is_none())
}

pub fn is_owed(world: &World, duty: &Duty) -> bool {
    let scenario = &world.scenario;
    if scenario.last_change(duty.validator, duty.slot).is_some_and(|change| change.to.is_none()) {
        return false;
    }
    // A round needs an honest leader and time for proposal, prepare and commit; later ones for the round change too.
    let succeeds = |round: u64, length_ms: u64, more_hops: u64| {
        let hops = 3 + u64::from(round > 1) + more_hops;
        hops * scenario.links.latency_ms + MARGIN_MS <= length_ms && has_honest_leader(world, duty, round)
    };
    let any_of = |first: u64, last: u64| (first..=last).any(|round| succeeds(round, ROUND_MS, 0));
    let is_healed = duty.slot >= scenario.healed();
    match duty.kind {
        Kind::Attestation | Kind::Aggregate if !is_only_vote(scenario, duty) => false,
        Kind::Attestation | Kind::SyncMessage if is_healed => any_of(1, QUICK_ROUNDS),
        Kind::Attestation => delayed_until(scenario).is_some_and(|end| {
            let late = (end + scenario.links.latency_ms).saturating_sub(duty.slot * SLOT_MS + VOTES_DUE_MS);
            any_of(late.div_ceil(ROUND_MS) + 1, QUICK_ROUNDS)
        }),
        // Aggregators wait for the committee's votes first.
        Kind::Aggregate => is_healed && any_of(3, QUICK_ROUNDS - 1),
        Kind::Contribution => is_healed && succeeds(2, ROUND_MS, 0),
        // Operators enter these rounds up to one hop apart.
        Kind::Block => is_healed && (1..=2).any(|round| succeeds(round, PROPOSER_ROUND_MS, 1)),
        Kind::PayloadVote => is_healed && world.rules.forks_at(scenario.slot(duty.slot)).beacon.is_gloas(),
        Kind::Exit => true,
        Kind::SyncMessage | Kind::Registration | Kind::Preferences => false,
    }
}

/// Of two attestations in an epoch, one must fail.
fn is_only_vote(scenario: &Scenario, duty: &Duty) -> bool {
    let votes = scenario
        .duties
        .iter()
        .filter(|vote| vote.kind == Kind::Attestation && vote.validator == duty.validator);
    let slots =
        votes.map(|vote| vote.slot).filter(|slot| scenario.epoch_of(*slot) == scenario.epoch_of(duty.slot));
    slots.eq([duty.slot])
}

/// When the last message is released, if delay is the only fault. Only exits are sent twice, so another duty in flight may not survive loss.
fn delayed_until(scenario: &Scenario) -> Option<u64> {
    let is_lossless = scenario.links.loss_percent == 0 && scenario.registry.is_empty();
    let only_stalls = scenario.incidents.iter().all(|incident| incident.fault == Fault::Stall);
    scenario.incidents.iter().map(|incident| incident.ms.end).max().filter(|_| is_lossless && only_stalls)
}

/// Whether the history must go on until operators have repeated their partial signatures of an exit.
pub fn awaits_exit(world: &World) -> bool {
    let is_open = |duty: &Duty| duty.kind == Kind::Exit && is_owed(world, duty) && !is_completed(world, duty);
    world.scenario.duties.iter().any(is_open)
}
