//! A node without a gas limit of its own, among operators that have one.

use types::beacon::ValidatorRegistration;
use types::{
    Address, PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType, SignatureBytes,
};

use super::registered::begin_signing;
use super::*;
use crate::DEFAULT_GAS_LIMIT;
use crate::schedule::plan::DutyPlan;

/// The registration of so many slots ago, begun.
async fn register(world: &mut World, slots_ago: u64) -> DutyId {
    let ours = ValidatorRegistration {
        fee_recipient: Address::repeat_byte(1),
        gas_limit: DEFAULT_GAS_LIMIT,
        timestamp: slots_ago,
        pubkey: public(50),
    };
    let plan = |duty| DutyPlan {
        registrations: vec![(duty, ours)],
        follows_gas_limit: [VALIDATOR].into(),
        ..DutyPlan::default()
    };
    let slot = world.slot.saturating_sub(slots_ago);
    begin_signing(world, BeaconRole::ValidatorRegistration, slot, plan).await
}

fn others(world: &World) -> Vec<OperatorId> {
    members().into_iter().filter(|member| *member != world.own).collect()
}

/// These operators sign what we would, but with this gas limit.
async fn hear(world: &mut World, run: DutyId, signers: &[OperatorId], gas_limit: u64) {
    let signing_root = world.committee.runs[&run]
        .duty
        .gas_limit_votes
        .as_ref()
        .unwrap()
        .unsigned_message()
        .root_with_gas_limit(gas_limit);
    let msg_type = PartialSignatureType::ValidatorRegistration;
    for &signer in signers {
        let partial_signature = SignatureBytes([1; 96]);
        let entry =
            PartialSignatureMessage { partial_signature, signing_root, signer, validator_index: VALIDATOR };
        let bundle =
            PartialSignatureMessages { msg_type, slot: run.slot, messages: List::new(vec![entry]).unwrap() };
        let event = world.signed(run, MsgType::PartialSignature, bundle.as_ssz_bytes(), [signer], Vec::new());
        world.committee.open(event).await;
    }
}

/// The gas limit that this duty has when our share signs next.
async fn signed(world: &mut World, run: DutyId) -> u64 {
    let signing = async { while !matches!(world.open_answer().await, Input::Signed { .. }) {} };
    tokio::time::timeout(Duration::from_secs(120), signing).await.unwrap();
    world.committee.runs[&run].duty.runner.registration().unwrap().gas_limit
}

/// Otherwise a liar and the nodes that once followed would keep a value alive that no honest operator has any
/// more.
#[tokio::test(flavor = "multi_thread")]
async fn what_was_followed_in_one_duty_does_not_help_a_liar_in_the_next() {
    let mut world = World::new().await;
    let others = others(&world);
    let run = register(&mut world, 0).await;
    hear(&mut world, run, &others[..2], 60_000_000).await;
    assert_eq!(signed(&mut world, run).await, 60_000_000);

    // Half of its epoch is over, so it does not wait long.
    let half = world.context.clock.rules().network.slots_per_epoch() / 2;
    let run = register(&mut world, half).await;
    hear(&mut world, run, &others[..1], 60_000_000).await;
    assert_eq!(signed(&mut world, run).await, DEFAULT_GAS_LIMIT);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unusual_gas_limit_is_found_and_a_search_in_vain_is_not_repeated_at_once() {
    let mut world = World::new().await;
    let run = register(&mut world, 0).await;
    let draft = world.committee.runs[&run].duty.gas_limit_votes.as_ref().unwrap().unsigned_message();
    let search = crate::committee::gas_limit::search::GasLimitSearch::default();
    let find = |gas_limit| {
        search.find_gas_limit(&world.context, draft, draft.root_with_gas_limit(gas_limit), Default::default())
    };
    for gas_limit in [1 << 25, 1_000_000_000, 42_500_000, 12_340_000] {
        assert_eq!(find(gas_limit).await, Some(gas_limit));
    }
    assert_eq!(find(12_345_678).await, None);
    assert_eq!(find(43_000_000).await, None);
    assert_eq!([find(12_340_000).await, find(45_000_000).await], [Some(12_340_000), Some(45_000_000)]);
}

/// Two operators have set a gas limit, and one of them is dead: the default can have no quorum.
#[tokio::test(flavor = "multi_thread")]
async fn a_registration_follows_one_operator_while_another_is_dead() {
    let mut world = World::new().await;
    let others = others(&world);
    // After following, a registration waits long enough for a busy machine.
    let run = register(&mut world, 1).await;
    hear(&mut world, run, &others[..2], 60_000_000).await;
    assert_eq!(signed(&mut world, run).await, 60_000_000);

    world.decide_without(others[1]);
    let run = register(&mut world, 0).await;
    hear(&mut world, run, &others[..1], 60_000_000).await;
    assert_eq!(signed(&mut world, run).await, 60_000_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_nobody_joins_does_not_shorten_the_next_wait() {
    let mut world = World::new().await;
    let others = others(&world);
    let run = register(&mut world, 0).await;
    hear(&mut world, run, &others[..2], 60_000_000).await;
    signed(&mut world, run).await;
    let next = DutyId { slot: run.slot.saturating_add(100), ..run };
    let slot = Duration::from_millis(world.context.clock.slot_millis());

    let half = world.context.clock.slots_per_epoch() / 2;
    let alone = register(&mut world, half).await;
    signed(&mut world, alone).await;
    assert!(world.committee.max_gas_limit_wait(next) > slot);
    hear(&mut world, alone, &others[..2], DEFAULT_GAS_LIMIT).await;
    assert!(world.committee.max_gas_limit_wait(next) < slot);
}
