//! Every duty completes that the protocol can complete: after the faults, and during those of a minority.

use std::ops::Range;

use types::{OperatorId, Round};

use super::{Invariant, require};
use crate::scenario::{
    Choice, Client, Committee, Duty, EQUIPPED, Fault, Incident, Kind, SLOT_MS, SLOTS_PER_EPOCH, SPARE,
    Scenario, TAKEOVER,
};
use crate::world::World;
use crate::world::submissions::NO_SLOT;

const ROUND_MS: u64 = 2_000;
const PROPOSER_ROUND_MS: u64 = 1_500;
/// The later rounds last minutes.
const QUICK_ROUNDS: u64 = 8;
/// Rounds of votes count from 4 s into the slot, and from 3 s with Gloas.
const VOTES_DUE_MS: u64 = 3_000;
/// The longest pause before a failed question for attestation data is asked again.
const BEACON_RETRY_MS: u64 = 1_000;
/// For disks, beacon nodes and clocks.
const MARGIN_MS: u64 = 100;
/// The quick rounds of a duty, and what follows them, end within so many slots.
pub const DUTY_SLOTS: u64 = 3;

pub fn check(world: &World) {
    let scenario = &world.scenario;
    let sync = [Kind::SyncMessage, Kind::Contribution].map(|kind| Duty {
        slot: scenario.healed(),
        validator: 0,
        kind,
    });
    for duty in scenario.duties.iter().chain(sync.iter().filter(|_| scenario.has(Choice::SyncCommittee))) {
        require!(
            is_completed(world, duty) || !must_complete(world, duty),
            Invariant::Liveness,
            "{duty:?} did not complete"
        );
    }
}

/// Whether an honest operator handed it to the chain.
pub fn is_completed(world: &World, duty: &Duty) -> bool {
    let slot = if duty.kind == Kind::Exit { NO_SLOT } else { world.scenario.slot(duty.slot) };
    world.on_chain.contains_key(&(duty.kind, duty.validator, slot))
}

fn leader(world: &World, duty: &Duty, round: u64) -> u64 {
    let slot = world.scenario.slot(duty.slot);
    let members: Vec<_> = (1..=world.scenario.size).map(OperatorId).collect();
    types::leader(world.rules.network.fork_at(slot), &members, slot, Round(round))
        .expect("it has members")
        .get()
}

pub fn has_honest_leader(world: &World, duty: &Duty, round: u64) -> bool {
    world.scenario.conduct(leader(world, duty, round)).is_none()
}

pub fn must_complete(world: &World, duty: &Duty) -> bool {
    let scenario = &world.scenario;
    if scenario.last_change(duty.validator, duty.slot).is_some_and(|change| change.to.is_none())
        || world.may_be_held(duty)
    {
        return false;
    }
    let is_honest = |operator| scenario.conduct(operator).is_none();
    let is_spared = |operator| is_honest(operator) && is_unhurt(scenario, operator, duty);
    let is_lossless = duty.slot >= scenario.links.lossless_from();
    let is_undisturbed =
        duty.slot >= scenario.healed() || (is_lossless && duty.slot + DUTY_SLOTS <= scenario.first_trouble());
    // Faults of up to f operators must not stop the others, even while they last; nor must changes of another validator.
    let is_quorum_spared = scenario.registry.iter().all(|change| change.validator != duty.validator)
        && scenario.chain.upsets().next().is_none()
        && is_lossless
        && (1..=scenario.size).filter(|operator| is_spared(*operator)).count()
            >= Committee::first(scenario.size).quorum();
    can_complete(world, duty, is_undisturbed, is_honest)
        || (is_quorum_spared && can_complete(world, duty, true, is_spared))
}

/// Whether an operator has no fault that may cost it this duty. A standby group must get over the loss of either machine.
fn is_unhurt(scenario: &Scenario, operator: u64, duty: &Duty) -> bool {
    // The value check does not refuse an unverified head, so such a vote is decided and then not signed.
    let may_withhold = scenario.any_incident(|fault| fault == Fault::BeaconMisled);
    let is_mild =
        |fault: Fault| fault.spares_known_validators() && !(may_withhold && fault == Fault::SpareOptimistic);
    let of = |name| {
        let hurts = move |one: &&Incident| one.operators.contains(&name) && !is_mild(one.fault);
        scenario.incidents.iter().filter(hurts)
    };
    if operator != EQUIPPED || !scenario.has(Choice::Standby) {
        return of(operator).next().is_none();
    }
    let is_taken_over = |incident: &Incident| {
        let slot = incident.ms.start / SLOT_MS;
        matches!(incident.fault, Fault::Frozen | Fault::Crash { events: 0 } | Fault::EtcdDown)
            && (slot + TAKEOVER <= duty.slot || duty.slot + DUTY_SLOTS <= slot)
    };
    [(EQUIPPED, SPARE), (SPARE, EQUIPPED)]
        .into_iter()
        .any(|(sound, failing)| of(sound).next().is_none() && of(failing).all(is_taken_over))
}

/// `is_healed`: the operators that are `reliable` have no fault from the duty's slot on.
pub fn can_complete(world: &World, duty: &Duty, is_healed: bool, reliable: impl Fn(u64) -> bool) -> bool {
    let scenario = &world.scenario;
    // A round needs a reliable leader and time for proposal, prepare and commit; later ones for the round change too.
    let succeeds = |round: u64, length_ms: u64, more_hops: u64| {
        let hops = 3 + u64::from(round > 1) + more_hops;
        hops * scenario.links.latency_ms + MARGIN_MS + scenario.clock_skew_ms() <= length_ms
            && reliable(leader(world, duty, round))
    };
    let any_of = |first: u64, last: u64| (first..=last).any(|round| succeeds(round, ROUND_MS, 0));
    match duty.kind {
        Kind::Attestation | Kind::Aggregate if !is_only_vote(scenario, duty) => false,
        Kind::Attestation | Kind::Aggregate if is_overtaken(world, duty) => false,
        Kind::Attestation | Kind::SyncMessage if is_healed => any_of(1, QUICK_ROUNDS),
        Kind::Attestation => outages_end(world, duty).is_some_and(|end| {
            let late = (end + scenario.links.latency_ms).saturating_sub(duty.slot * SLOT_MS + VOTES_DUE_MS);
            // The first round may begin early, at the head.
            any_of(late.div_ceil(ROUND_MS).max(1) + 1, QUICK_ROUNDS)
        }),
        // Selection proofs are sent once, as the slot begins, and ssv 2.3.7 drops those that are early by its clock.
        Kind::Aggregate | Kind::Contribution
            if scenario.clock_skew_ms() > 0
                && scenario.setups.iter().any(|it| it.client == Client::OldGo) =>
        {
            false
        }
        // Aggregators wait for the committee's votes first.
        Kind::Aggregate => is_healed && any_of(3, QUICK_ROUNDS - 1),
        Kind::Contribution => is_healed && succeeds(2, ROUND_MS, 0),
        // Who enters its rounds when is worked out in `possible`, which also asks for more than a signature.
        Kind::Block if !scenario.has_uniform_timing() => false,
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

/// Whether the validator's vote of the next slot was decided while this one was in flight. EIP-3076 forbids the older target after the newer.
fn is_overtaken(world: &World, duty: &Duty) -> bool {
    let scenario = &world.scenario;
    let decided = |slot| world.consensus.vote_decided_ms(scenario.slot(slot));
    let delay = outages_end(world, duty).unwrap_or(0);
    let signed = decided(duty.slot).map(|ms| ms.max(delay) + scenario.links.latency_ms + MARGIN_MS);
    scenario.duties.contains(&Duty { slot: duty.slot + 1, kind: Kind::Attestation, ..*duty })
        && decided(duty.slot + 1).is_some_and(|next| signed.is_none_or(|signed| next <= signed))
}

/// When the last outage of links or beacon nodes ends, if an attestation in flight must survive them. It need not if messages are lost
/// after a decision, because decisions and partial signatures are sent once.
fn outages_end(world: &World, duty: &Duty) -> Option<u64> {
    let scenario = &world.scenario;
    let (mut losses_end, mut delays_end) = (scenario.links.lossless_from() * SLOT_MS, 0);
    // An outage that outlasts the duties that were fetched ahead leaves no attestation in flight.
    let into_epoch = scenario.slot(duty.slot).0 % SLOTS_PER_EPOCH;
    let fetched_ms = duty.slot.saturating_sub(into_epoch + SLOTS_PER_EPOCH / 2 - 1) * SLOT_MS;
    let hides_duty = |ms: &Range<u64>| ms.start < fetched_ms && ms.end + SLOT_MS > duty.slot * SLOT_MS;
    for Incident { fault, ms, .. } in &scenario.incidents {
        if matches!(fault, Fault::Partition | Fault::Mute | Fault::Deaf | Fault::CommitsLost) {
            losses_end = losses_end.max(ms.end);
        } else if *fault == Fault::Stall {
            delays_end = delays_end.max(ms.end);
        } else if *fault == Fault::BeaconFailing && !hides_duty(ms) {
            delays_end = delays_end.max(ms.end + BEACON_RETRY_MS);
        } else {
            return None;
        }
    }
    let decided = world.consensus.vote_decided_ms(scenario.slot(duty.slot));
    (scenario.registry.is_empty()
        && scenario.chain.upsets().next().is_none()
        && decided.is_none_or(|ms| ms >= losses_end))
    .then_some(losses_end.max(delays_end))
}

/// Whether the history must go on until operators have repeated their partial signatures of an exit.
pub fn awaits_exit(world: &World) -> bool {
    let is_open =
        |duty: &Duty| duty.kind == Kind::Exit && must_complete(world, duty) && !is_completed(world, duty);
    world.scenario.duties.iter().any(is_open)
}
