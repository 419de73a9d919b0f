//! Plans over a small world: two validators of one committee, one of them not ours to run.

use std::collections::BTreeSet;

use beacon::{
    AttesterDuties, AttesterDuty, ProposerDuties, ProposerDuty, PtcDuties, PtcDuty, SyncDuty, ValidatorStatus,
};
use duty::ValidatorKeys;
use test_support::rules::{chain_rules, mainnet};
use types::{Address, CommitteeIndex, OperatorId, Root};

use super::*;

const COMMITTEE: CommitteeId = CommitteeId([3; 32]);
const CYCLE: u64 = 320;

pub(crate) fn chain() -> ChainRules {
    chain_with(&[])
}

/// The same in Gloas from an epoch on.
pub(crate) fn gloas_chain(epoch: u64) -> ChainRules {
    let versions = [("FULU_FORK_VERSION", "0x06000000"), ("GLOAS_FORK_VERSION", "0x07000000")];
    let (fulu, gloas) = (6.to_string(), epoch.to_string());
    let epochs = [("FULU_FORK_EPOCH", fulu.as_str()), ("GLOAS_FORK_EPOCH", gloas.as_str())];
    let gas_limits = [("GAS_LIMIT_SCHEDULE", r#"[{"EPOCH":"0","GAS_LIMIT":"60000000"}]"#)];
    chain_with(&[&epochs[..], &versions, &gas_limits].concat())
}

fn chain_with(more: &[(&str, &str)]) -> ChainRules {
    chain_rules(mainnet(), 1_000, Root::repeat_byte(9), &[1, 2, 3, 4, 5], more)
}

fn key(number: u8) -> PublicKeyBytes {
    let secret = crypto::bls::SecretKey::from_be_bytes(&[number; 32]).unwrap();
    secret.public_key().to_bytes()
}

fn index(number: u8) -> ValidatorIndex {
    ValidatorIndex(u64::from(number))
}

struct World {
    rules: ChainRules,
    directory: RegistrySnapshot,
    statuses: Statuses,
    duty_cache: DutyCache,
    proposals: ProposalConfig,
}

impl World {
    /// Validators of these numbers are ours and active; all attest, propose and sit in the sync committee in
    /// `slot`.
    fn new(slot: Slot, numbers: &[u8]) -> Self {
        let rules = chain();
        let (mut directory, mut statuses, duty_cache) =
            (RegistrySnapshot::default(), Statuses::default(), DutyCache::default());
        let epoch = rules.network.epoch_of(slot);
        let (mut attesters, mut proposers, mut seats) = (Vec::new(), Vec::new(), Vec::new());
        for number in numbers.iter().copied() {
            let public_key = key(number);
            let keys = ValidatorKeys::parse(&public_key, [(OperatorId(1), key(number))]).unwrap();
            let own = OwnValidator {
                public_key,
                owner: Address::repeat_byte(1),
                fee_recipient: Address::repeat_byte(number),
                committee: COMMITTEE,
                share: key(number),
                keys: Arc::new(keys),
                liquidated: false,
                joined: None,
            };
            directory.own.insert(public_key, Arc::new(own));
            let validator = Validator {
                public_key,
                index: index(number),
                status: ValidatorStatus::ActiveOngoing,
                activation_epoch: Epoch(0),
                exit_epoch: Epoch::FAR_FUTURE,
            };
            statuses.insert(public_key, validator);
            attesters.push(AttesterDuty {
                public_key,
                validator_index: index(number),
                slot,
                committee_index: CommitteeIndex(0),
                committee_length: 8,
                committees_at_slot: 1,
                validator_committee_index: 0,
            });
            proposers.push(ProposerDuty { public_key, validator_index: index(number), slot });
            seats.push(SyncDuty { public_key, validator_index: index(number), seats: vec![3, 200] });
        }
        let dependent_root = Root::ZERO;
        let execution_optimistic = false;
        duty_cache.put_attesters(
            epoch,
            BTreeSet::new(),
            AttesterDuties { dependent_root, execution_optimistic, duties: attesters },
        );
        duty_cache
            .put_proposers(epoch, ProposerDuties { dependent_root, execution_optimistic, duties: proposers });
        duty_cache.put_sync_duties(rules.network.sync_period_of(epoch), BTreeSet::new(), seats);
        Self { rules, directory, statuses, duty_cache, proposals: ProposalConfig::default() }
    }

    fn plan_inputs(&self) -> PlanInputs<'_> {
        PlanInputs {
            rules: &self.rules,
            directory: &self.directory,
            statuses: &self.statuses,
            duty_cache: &self.duty_cache,
            proposals: &self.proposals,
            may_attest: &|_, _| true,
            may_propose: &|_, _| true,
        }
    }

    fn plan(&self, slot: Slot) -> DutyPlan {
        plan_slot(&self.plan_inputs(), slot).remove(&COMMITTEE).unwrap_or_default()
    }
}

fn roles(duties: &[ValidatorDuty]) -> Vec<BeaconRole> {
    duties.iter().map(|duty| duty.role).collect()
}

#[test]
fn no_sync_duty_is_planned_where_no_committee_can_agree_on_a_beacon_vote() {
    let has_sync_duty = |slot| {
        let plan = World::new(slot, &[7]).plan(slot);
        let sync = [BeaconRole::SyncCommittee, BeaconRole::SyncCommitteeContribution];
        plan.duties().any(|duty| sync.contains(&duty.role))
    };
    assert_eq!([0, 31, 32].map(Slot).map(has_sync_duty), [false, false, true]);
}

#[test]
fn the_next_sync_committee_signs_in_the_last_slot_of_a_period() {
    let last = Slot(8_191);
    let world = World::new(last, &[7, 8]);
    for (period, number) in [(0, 7), (1, 8)] {
        let seat = SyncDuty { public_key: key(number), validator_index: index(number), seats: vec![3] };
        world.duty_cache.put_sync_duties(period, BTreeSet::from([index(7), index(8)]), vec![seat]);
    }
    for role in [BeaconRole::SyncCommittee, BeaconRole::SyncCommitteeContribution] {
        for (slot, number) in [(Slot(8_190), 7), (last, 8), (last.next(), 8)] {
            let plan = world.plan(slot);
            let signers: Vec<_> =
                plan.duties().filter(|duty| duty.role == role).map(|duty| duty.validator_index).collect();
            assert_eq!(signers, [index(number)], "{role:?} in slot {slot}");
        }
    }
}

#[test]
fn who_attests_may_be_selected_to_aggregate() {
    use BeaconRole::{Aggregator, Attester, Proposer, SyncCommittee, SyncCommitteeContribution};
    let slot = Slot(3_205);
    let plan = World::new(slot, &[7]).plan(slot);
    assert_eq!(roles(&plan.committee_duties), [Attester, SyncCommittee]);
    assert_eq!(roles(&plan.candidates), [Aggregator, SyncCommitteeContribution]);
    assert_eq!(roles(&plan.proposals), [Proposer]);
    assert_eq!(plan.candidates[1].validator_sync_committee_indices.as_slice(), [3, 200]);
    assert_eq!(plan.duties().count(), 5);
    assert!(World::new(slot, &[7]).plan(Slot(3_206)).proposals.is_empty());
}

/// Which of validators 7 and 8 owe an attestation and an aggregate, when the share of 8 may not attest and
/// has this watermark floor for blocks.
fn attesters_and_aggregators(slot: Slot, highest_block: Slot) -> [Vec<ValidatorIndex>; 2] {
    let (world, waiting) = (World::new(slot, &[7, 8]), key(8));
    let known = PlanInputs {
        may_attest: &|share, _| share != waiting,
        may_propose: &|share, slot| share != waiting || highest_block < slot,
        ..world.plan_inputs()
    };
    let mut plan = plan_slot(&known, slot).remove(&COMMITTEE).unwrap();
    for role in [BeaconRole::Attester, BeaconRole::Aggregator] {
        assert_eq!(plan.duties().filter(|duty| duty.role == role).count(), 2, "both are followed at least");
    }
    plan.remove_followed();
    [(plan.committee_duties, BeaconRole::Attester), (plan.candidates, BeaconRole::Aggregator)].map(
        |(duties, role)| {
            duties.iter().filter(|duty| duty.role == role).map(|duty| duty.validator_index).collect()
        },
    )
}

#[test]
fn a_new_share_follows_its_attestation_and_its_aggregate_and_owes_neither() {
    let assigned = vault::WatermarkFloor::for_new_share(&chain().network, Epoch(99), Slot(3_170), None).slot;
    for (slot, floor) in [(3_171, assigned), (3_231, assigned)] {
        assert_eq!(attesters_and_aggregators(Slot(slot), floor), [[index(7)], [index(7)]]);
    }
    assert!(World::new(Slot(5), &[7]).plan(Slot(5)).committee_duties.is_empty(), "nobody attests in epoch 0");
}

#[test]
fn the_attestations_that_are_left_out_for_a_waiting_share_are_known() {
    let slot = Slot(100);
    let world = World::new(slot, &[1, 2]);
    assert_eq!(skipped_duties(&world.plan_inputs(), slot), []);
    let left_out = skipped_duties(&PlanInputs { may_attest: &|_, _| false, ..world.plan_inputs() }, slot);
    assert_eq!(left_out, [1, 2].map(|number| (index(number), DutyRole::Attester)));
}

#[test]
fn a_share_that_alone_sits_an_epoch_out_still_aggregates() {
    let expected = [vec![index(7)], vec![index(7), index(8)]];
    assert_eq!(attesters_and_aggregators(Slot(3_205), Slot(3_204)), expected);
}

#[test]
fn a_validator_that_joins_sits_in_the_sync_committee_from_the_next_epoch_on() {
    let slot = Slot(3_205);
    let mut world = World::new(slot, &[7]);
    let start = |slot| world.rules.slot_start_millis(slot);
    for (joined, sits) in [(start(slot), false), (start(Slot(3_199)), true)] {
        let own = OwnValidator { joined: Some(joined), ..(*world.directory.own[&key(7)]).clone() };
        world.directory.own.insert(key(7), Arc::new(own));
        assert_eq!(roles(&world.plan(slot).committee_duties).contains(&BeaconRole::SyncCommittee), sits);
    }
}

#[test]
fn who_is_liquidated_unknown_or_slashed_has_no_duties() {
    let slot = Slot(3_205);
    let mut world = World::new(slot, &[7, 8, 9]);
    let own = OwnValidator { liquidated: true, ..(*world.directory.own[&key(7)]).clone() };
    world.directory.own.insert(key(7), Arc::new(own));
    world.statuses.remove(&key(8));
    let slashed =
        Validator { status: ValidatorStatus::ActiveSlashed, ..*world.statuses.get(&key(9)).unwrap() };
    world.statuses.insert(key(9), slashed);
    assert!(plan_slot(&world.plan_inputs(), slot).is_empty());
}

/// Seats and proposals of the whole chain: only our own validators' are planned.
#[test]
fn at_gloas_payloads_are_attested_and_builders_are_told_ahead() {
    let slot = Slot(3_205);
    let mut world = World::new(slot, &[7]);
    world.rules = gloas_chain(20);
    let (epoch, next) = (world.rules.network.epoch_of(slot), Slot(3_240));
    let seat = |number| PtcDuty { public_key: key(number), validator_index: index(number), slot };
    let (dependent_root, execution_optimistic) = (Root::repeat_byte(4), false);
    let duties = vec![seat(7), seat(9)];
    world.duty_cache.put_ptc_duties(
        epoch,
        BTreeSet::new(),
        PtcDuties { dependent_root, execution_optimistic, duties },
    );
    let attesters: Vec<_> =
        world.plan(slot).payload_attestations.iter().map(|duty| duty.validator_index).collect();
    assert_eq!((attesters, world.plan(Slot(3_206)).payload_attestations.len()), (vec![index(7)], 0));
    for (highest_block, planned) in [(slot, 1), (Slot(3_231), 0)] {
        let may_propose = &|_, slot| highest_block < slot;
        let inputs = PlanInputs { may_attest: &|_, _| false, may_propose, ..world.plan_inputs() };
        assert_eq!(
            plan_payload_attestations(&inputs, slot).len(),
            planned,
            "none in the wait of a new share"
        );
    }

    let proposal =
        |number, slot| ProposerDuty { public_key: key(number), validator_index: index(number), slot };
    let duties = vec![proposal(7, slot), proposal(7, next), proposal(9, next)];
    world
        .duty_cache
        .put_preference_duties(epoch, ProposerDuties { dependent_root, execution_optimistic, duties });
    let proposals = world.duty_cache.proposals_after(slot);
    let mut plans =
        plan_preferences(&world.plan_inputs(), &proposals, |own, _| Some(own.fee_recipient)).ready;
    let [(duty, preferences)] = &plans.remove(&COMMITTEE).unwrap().preferences[..] else {
        panic!("one proposal to come")
    };
    assert_eq!((duty.slot, duty.role), (next, BeaconRole::ProposerPreferences));
    assert_eq!((preferences.dependent_root, preferences.proposal_slot), (dependent_root, next));
    assert_eq!(
        (preferences.fee_recipient, preferences.target_gas_limit),
        (Address::repeat_byte(7), 200_000_000),
        "SSV's schedule, whatever the beacon nodes recommend"
    );
}

#[test]
fn preferences_have_their_own_setting_or_the_schedule_and_never_the_gas_limit_of_registrations() {
    let rules = gloas_chain(20);
    let for_registrations = ProposalConfig { gas_limit: Some(45_000_000), ..ProposalConfig::default() };
    assert_eq!(for_registrations.preferences_gas_limit(&rules, Epoch(20)), 200_000_000);
    assert_eq!(for_registrations.preferences_gas_limit(&chain(), Epoch(20)), 36_000_000, "no schedule");
    let for_preferences = ProposalConfig { gloas_gas_limit: Some(150_000_000), ..ProposalConfig::default() };
    assert_eq!(for_preferences.preferences_gas_limit(&rules, Epoch(20)), 150_000_000);
    assert_eq!(for_preferences.registration_gas_limit(&rules.network, Epoch(19)), 30_000_000);
}

#[test]
fn nobody_registers_at_gloas() {
    let mut world = World::new(Slot(0), &[7, 8]);
    world.rules = gloas_chain(20);
    let registered = |cycle: u64| {
        (cycle * CYCLE..(cycle + 1) * CYCLE).flat_map(|s| world.plan(Slot(s)).registrations).count()
    };
    assert_eq!([registered(1), registered(2)], [2, 0]);
}

#[test]
fn each_validator_registers_once_in_ten_epochs_with_the_start_of_the_epoch() {
    let world = World::new(Slot(0), &[7, 8]);
    let registered: Vec<_> = (CYCLE..2 * CYCLE)
        .flat_map(|slot| world.plan(Slot(slot)).registrations)
        .map(|(duty, registration)| (duty.slot, duty.validator_index, registration))
        .collect();
    assert_eq!(registered.len(), 2);
    let (slot, validator, registration) = &registered[0];
    assert_eq!((*slot, *validator), (Slot(CYCLE + 7), index(7)));
    assert_eq!(registration.fee_recipient, Address::repeat_byte(7));
    assert_eq!((registration.gas_limit, registration.timestamp), (30_000_000, 1_000 + CYCLE * 12));
    assert_eq!(registration.pubkey, key(7));
}

#[test]
fn without_builders_nobody_registers() {
    let mut world = World::new(Slot(0), &[7]);
    world.proposals.builder = false;
    assert!((0..CYCLE).all(|slot| world.plan(Slot(slot)).registrations.is_empty()));
}

#[test]
fn two_owners_in_one_committee_sign_by_their_own_rules() {
    use crate::{DirectBuilder, OwnerRules};

    let mut world = World::new(Slot(0), &[7, 8, 9]);
    for number in [8, 9] {
        let own = (*world.directory.own[&key(number)]).clone();
        let own = OwnValidator { owner: Address::repeat_byte(number), ..own };
        world.directory.own.insert(key(number), Arc::new(own));
    }
    let data = |byte| AuthData::new(vec![byte]).unwrap();
    let builders = |byte| vec![DirectBuilder { auth_data: data(byte), ..DirectBuilder::default() }];
    world.proposals.builders = builders(7);
    let strict = OwnerRules { gas_limit: Some(45), builders: Some(builders(8)), ..OwnerRules::default() };
    let local = OwnerRules { builder: Some(false), gloas_gas_limit: Some(46), ..OwnerRules::default() };
    world
        .proposals
        .owners
        .replace([(Address::repeat_byte(8), strict), (Address::repeat_byte(9), local)].into());

    let registered = (0..CYCLE).flat_map(|slot| world.plan(Slot(slot)).registrations);
    let limits: Vec<_> = registered.map(|(duty, one)| (duty.validator_index, one.gas_limit)).collect();
    assert_eq!(limits, [(index(7), 30_000_000), (index(8), 45)]);

    let duty = |n| ProposerDuty { public_key: key(n), validator_index: index(n), slot: Slot(n.into()) };
    let proposals = [7, 8, 9].map(|number| (Root::ZERO, duty(number)));
    let plans = plan_preferences(&world.plan_inputs(), &proposals, |own, _| Some(own.fee_recipient)).ready;
    let plan = &plans[&COMMITTEE];
    let limits: Vec<_> = plan.preferences.iter().map(|(_, one)| one.target_gas_limit).collect();
    assert_eq!(limits, [36_000_000, 36_000_000, 46]);
    let auth_data = [7, 8, 9].map(|number| plan.auth_data[&index(number)].clone());
    assert_eq!(auth_data, [vec![data(7)], vec![data(8)], vec![]]);
}

fn recipient_change(owner: u8, slot: u64, liquidated_in: &[u64]) -> BTreeMap<Cluster, ClusterChange> {
    let liquidated_in = liquidated_in.iter().copied().map(Slot).collect();
    let batch = RegistrationBatch { slot: Slot(slot), turns: None };
    [((COMMITTEE, Address::repeat_byte(owner)), ClusterChange { batch, liquidated_in })].into()
}

#[test]
fn a_new_recipient_is_registered_with_the_slot_that_all_operators_know() {
    let mut world = World::new(Slot(0), &[7, 8]);
    let own = OwnValidator {
        owner: Address::repeat_byte(2),
        fee_recipient: Address::repeat_byte(0xf7),
        ..(*world.directory.own[&key(7)]).clone()
    };
    world.directory.own.insert(key(7), Arc::new(own));
    let planned = |world: &World, owner, slot, now| {
        let changes = recipient_change(owner, slot, &[]);
        plan_recipient_changes(&world.plan_inputs(), &changes, Slot(now))
    };
    // The epoch after the duty's has begun.
    let slot = 2 * CYCLE - 1;
    let plans = planned(&world, 2, slot, slot + 4);
    let plan = &plans[&COMMITTEE];
    let [(duty, registration)] = &plan.registrations[..] else { panic!("one validator of the owner") };
    assert_eq!((duty.slot, duty.validator_index), (Slot(slot), index(7)));
    assert_eq!(duty.role, BeaconRole::ValidatorRegistration);
    let expected = ValidatorRegistration {
        fee_recipient: Address::repeat_byte(0xf7),
        gas_limit: 30_000_000,
        timestamp: 1_000 + (2 * CYCLE - 32) * 12,
        pubkey: key(7),
    };
    assert_eq!(*registration, expected);
    assert!(plan.own.contains_key(&index(7)) && plan.duties().count() == 1);
    assert!(planned(&world, 3, slot, slot).is_empty(), "no validator of this owner");
    world.proposals.builder = false;
    assert!(planned(&world, 2, slot, slot).is_empty(), "without builders");
}

#[test]
fn who_registers_in_its_turn_is_not_registered_for_an_earlier_slot_after_it() {
    let world = World::new(Slot(0), &[7]);
    let is_planned = |slot, now| {
        let changes = recipient_change(1, slot, &[]);
        !plan_recipient_changes(&world.plan_inputs(), &changes, Slot(now)).is_empty()
    };
    let turn = CYCLE + 7;
    assert!(is_planned(turn - 3, turn - 1), "the turn is still to come");
    assert!(!is_planned(turn - 3, turn), "both are of this slot");
    assert!(!is_planned(turn, turn) && !is_planned(turn, turn + 3) && !is_planned(turn - 3, turn + 3));
    assert!(is_planned(turn + 1, turn + 1) && is_planned(turn + 1, turn + 9));
}

#[test]
fn a_turn_that_fell_into_a_liquidation_does_not_replace_the_new_recipients_registration() {
    let (world, turn) = (World::new(Slot(0), &[7]), CYCLE + 7);
    let is_planned = |liquidated_in| {
        let changes = recipient_change(1, turn - 3, &[liquidated_in]);
        !plan_recipient_changes(&world.plan_inputs(), &changes, Slot(turn + 4)).is_empty()
    };
    assert_eq!([turn - 1, turn, turn + 1].map(is_planned), [false, true, false]);
}

#[test]
fn an_exit_keeps_the_slot_that_all_operators_know() {
    let world = World::new(Slot(0), &[7]);
    let exit = |number| PendingExit { validator: key(number), slot: Slot(70) };
    let plans = plan_exits(&world.plan_inputs(), &[exit(7), exit(8)]);
    let (committee, plan) = plans[0].1.as_ref().unwrap();
    let (duty, message) = &plan.exits[0];
    assert_eq!((*committee, duty.slot, duty.role), (COMMITTEE, Slot(70), BeaconRole::VoluntaryExit));
    assert_eq!((message.epoch, message.validator_index), (Epoch(2), index(7)));
    assert!(plans[1].0 == exit(8) && plans[1].1.is_none(), "nobody of ours has the other key");
}

#[test]
fn a_share_that_waits_follows_its_proposal_and_one_with_a_wrong_watermark_fails_it() {
    let is_owed = |highest_block: u64| {
        let world = World::new(Slot(320), &[7]);
        let known = PlanInputs { may_propose: &|_, slot| Slot(highest_block) < slot, ..world.plan_inputs() };
        let plan = plan_slot(&known, Slot(320)).remove(&COMMITTEE).unwrap();
        assert_eq!(plan.proposals.len(), 1);
        !plan.followed.contains(index(7), BeaconRole::Proposer)
    };
    assert_eq!([319, 320, 383, 384, u64::MAX].map(is_owed), [true, false, false, true, true]);
    assert!(World::new(Slot(0), &[7]).plan(Slot(0)).proposals.is_empty());
}

/// Counts the registrations of validator 7, whose liquidated cluster gets a new fee recipient in slot `event`
/// and is reactivated in slot `reactivation`. The registry applies each block at the follow distance.
fn registrations_after(event: u64, reactivation: u64) -> usize {
    let mut world = World::new(Slot(0), &[7]);
    let distance = world.rules.network.follow_distance;
    let (tell, told) = tokio::sync::broadcast::channel(1);
    let mut changes = crate::schedule::fee_recipient_changes::FeeRecipientChanges::new(told);
    let block = registry::BlockRef { number: event, hash: Root::ZERO };
    let timestamp = world.rules.slot_start_millis(Slot(event)) / 1_000;
    tell.send(registry::RecipientChange { owner: Address::repeat_byte(1), block, timestamp }).unwrap();
    let mut count = 0;
    for now in event..event + 64 {
        let before = world.directory.clone();
        world.directory.block = now - 1 - distance;
        let liquidated = world.directory.block < reactivation;
        let own = OwnValidator { liquidated, ..(*before.own[&key(7)]).clone() };
        world.directory.own.insert(key(7), Arc::new(own));
        world.directory.record_reactivations(&before, world.rules.slot_start_millis(Slot(now)) - 6_000);
        let due = changes.take_due_clusters(&world.rules, &world.directory, None, Slot(now));
        count += plan_recipient_changes(&world.plan_inputs(), &due, Slot(now)).len();
    }
    count
}

#[test]
fn a_turn_missed_within_the_follow_distance_does_not_replace_the_registration() {
    let turn = CYCLE + 7;
    assert_eq!(registrations_after(turn - 10, turn + 5), 1, "the change is known by its turn");
    assert_eq!(registrations_after(turn - 5, turn + 5), 1);
}

#[test]
fn a_new_recipient_waits_25_slots_for_a_reactivation_at_the_follow_distance() {
    assert_eq!(registrations_after(400, 425), 1);
    assert_eq!(registrations_after(400, 426), 0, "the duty has expired");
}

/// Plays the owner's changes in the slots `events` against a relay, which takes only a later timestamp.
/// The registry is `lag` slots later than the follow distance; after the last change, at most 27 slots.
/// Returns how many of the changes the relay has for the validator three epochs after the last one was
/// applied, and the duty slots of the registrations made.
fn changes_at_relay(world: &mut World, events: &[u64], lag: u64) -> (usize, Vec<u64>) {
    let (tell, told) = tokio::sync::broadcast::channel(events.len());
    let mut changes = crate::schedule::fee_recipient_changes::FeeRecipientChanges::new(told);
    for event in events {
        let block = registry::BlockRef { number: *event, hash: Root::ZERO };
        let timestamp = world.rules.slot_start_millis(Slot(*event)) / 1_000;
        tell.send(registry::RecipientChange { owner: Address::repeat_byte(1), block, timestamp }).unwrap();
    }
    let (mut newest_slot, mut newest_time, mut at_relay, mut slots) = (Slot(0), 0, 0, Vec::new());
    let applied = events[events.len() - 1] + 1 + lag + world.rules.network.follow_distance;
    for now in (events[0] - 64..applied + 96).map(Slot) {
        let lag = if now.get() > applied { lag.min(27) } else { lag };
        world.directory.block = now.get() - 1 - lag - world.rules.network.follow_distance;
        let time = world.rules.slot_start_millis(Slot(world.directory.block)) / 1_000;
        let due = changes.take_due_clusters(&world.rules, &world.directory, Some(time), now);
        let inputs = world.plan_inputs();
        let plans = [plan_recipient_changes(&inputs, &due, now), plan_slot(&inputs, now)];
        for (duty, registration) in
            plans.iter().flat_map(BTreeMap::values).flat_map(|plan| &plan.registrations)
        {
            slots.push(duty.slot.get());
            if duty.slot > newest_slot && registration.timestamp > newest_time {
                newest_time = registration.timestamp;
                at_relay = events.iter().filter(|event| **event <= world.directory.block).count();
            }
            newest_slot = newest_slot.max(duty.slot);
        }
    }
    (at_relay, slots)
}

#[test]
fn a_relay_has_the_new_recipient_within_three_epochs_whenever_it_is_set() {
    let world = &mut World::new(Slot(0), &[7]);
    for lag in [0, 6, 27] {
        let stale =
            Vec::from_iter((CYCLE..2 * CYCLE).filter(|event| changes_at_relay(world, &[*event], lag).0 != 1));
        assert_eq!(stale, [0; 0], "{lag} slots late");
    }
    assert_eq!(
        changes_at_relay(world, &[CYCLE + 160], 0),
        (1, vec![CYCLE + 164]),
        "far from its turn, a validator registers once"
    );
}

#[test]
fn a_relay_has_the_last_of_two_recipients() {
    let world = &mut World::new(Slot(0), &[7]);
    for first in (CYCLE - 50..CYCLE + 50).step_by(9) {
        for gap in 1..100 {
            assert_eq!(
                changes_at_relay(world, &[first, first + gap], 0).0,
                2,
                "slot {first}, and {gap} later"
            );
        }
    }
}

#[test]
fn a_relay_has_the_last_of_three_recipients() {
    let world = &mut World::new(Slot(0), &[31]);
    for first in (CYCLE - 104..CYCLE).step_by(12) {
        for (gap, lag) in (2..100).step_by(3).flat_map(|gap| [(gap, 0), (gap, 27)]) {
            let events = [first, first + 1, first + gap];
            assert_eq!(changes_at_relay(world, &events, lag).0, 3, "{events:?}, {lag} slots late");
        }
    }
}

#[test]
fn slow_and_fast_nodes_repeat_the_same_registrations() {
    let world = &mut World::new(Slot(0), &[7]);
    let mut repeats = 0;
    for last in CYCLE - 50..CYCLE + 50 {
        for events in [&[last][..], &[last - 10, last]] {
            let repeat = (last + 4) / 32 * 32 + 95;
            let is_repeated =
                [0, 12, 27, 50].map(|lag| changes_at_relay(world, events, lag).1.contains(&repeat));
            assert_eq!(is_repeated, [is_repeated[0]; 4], "{events:?}");
            repeats += usize::from(is_repeated[0]);
        }
    }
    assert!(repeats > 0);
}

/// ssv 2.3 rejects a second partial signature for one validator and slot, and disconnects its sender.
#[test]
fn a_validator_registers_once_per_slot_and_in_slot_order() {
    let world = &mut World::new(Slot(0), &[7]);
    for (gap, lag) in (1..140).flat_map(|gap| [(gap, 0), (gap, 27)]) {
        let (_, slots) = changes_at_relay(world, &[CYCLE, CYCLE + gap], lag);
        assert!(slots.is_sorted_by(|a, b| a < b), "{gap} slots apart, {lag} late: {slots:?}");
    }
}

/// The next change's own repeat cannot be relied on: other clients and restarted nodes do not join it.
#[test]
fn a_repeat_leaves_the_next_change_a_later_timestamp() {
    let world = &mut World::new(Slot(0), &[7]);
    for (next, lag) in (CYCLE + 32..CYCLE + 140).flat_map(|next| [(next, 0), (next, 27)]) {
        let (_, slots) = changes_at_relay(world, &[CYCLE, next], lag);
        let first = slots.iter().find(|slot| **slot / 32 >= (next + 4) / 32);
        assert_eq!(first, Some(&(next + 4)), "{lag} slots late: {slots:?}");
    }
}
