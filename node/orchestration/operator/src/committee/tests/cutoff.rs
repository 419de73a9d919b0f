//! From Gloas on, a proposal pays the fee recipient as of the start of the epoch before. Here the owner has
//! changed it at that very second, and again a second later.

use std::sync::atomic::Ordering;

use beacon::{ProposerDuties, ProposerDuty};
use duty::runner::FetchedData;
use journal::Outcome;
use test_support::beacon_node::{Answer, FakeNode, PATH_SPEC, SPEC, Seen, changed};
use types::beacon::block::contents::BeaconBlock;
use types::beacon::gloas::body::BodyGloas;
use types::{Address, Decode, Minimal, SignatureBytes};

use super::redirected::{read, scheduler};
use super::registered::own_validator;
use super::*;
use crate::committee::blocks::fetch::BlockFetcher;
use crate::ledger::scope::DutyScope;
use crate::schedule::DutyScheduler;
use crate::state::duty_fetcher::tests::beacon_node;

const AT_CUTOFF: Address = Address::repeat_byte(0xa1);
const BLOCKS: &str = "/eth/v4/validator/blocks/";

/// Lets the registry apply the blocks up to so many seconds after the cutoff of a proposal in `slot`.
fn apply_until(world: &World, slot: Slot, at_cutoff: Address, seconds: u64) {
    let clock = &world.context.clock;
    let epoch = Epoch(clock.epoch_of(slot).get() - 1);
    let cutoff = clock.slot_start_ms(clock.rules().network.first_slot(epoch)) / 1_000;
    let own = own_validator(world);
    let changes = [(own.owner, cutoff, at_cutoff), (own.owner, cutoff + 1, own.fee_recipient)];
    world.registry.send_modify(|status| {
        status.block_time = Some(cutoff + seconds);
        status.recipients = Arc::new(changes.into_iter().collect());
    });
}

/// Gives the world's validator the proposal of the world's slot.
fn assign(world: &World, schedule: &DutyScheduler, dependent_root: Root) {
    let duties = vec![ProposerDuty { public_key: public(50), validator_index: VALIDATOR, slot: world.slot }];
    let duties = ProposerDuties { dependent_root, execution_optimistic: false, duties };
    schedule.duty_cache.put_preference_duties(world.context.clock.epoch_of(world.slot), duties);
}

/// The fee recipients of the preferences that are started so many slots before the proposal.
async fn preferred(world: &mut World, schedule: &mut DutyScheduler, slots_before: u64) -> Vec<Address> {
    schedule.prepare_slot_duties(world.slot.saturating_sub(slots_before)).await;
    let mut recipients = Vec::new();
    while let Ok(event) = world.inbox.try_recv() {
        if let CommitteeEvent::Prepare { duties, .. } = event {
            recipients.extend(duties.iter().map(|duty| duty.runner.preferences().unwrap().fee_recipient));
        }
    }
    recipients
}

#[tokio::test(flavor = "multi_thread")]
async fn preferences_wait_until_the_registry_has_passed_the_cutoff_and_are_repeated_alike() {
    let mut world = World::in_gloas().await;
    let mut schedule = scheduler(&world);
    read(&world, 1);
    assign(&world, &schedule, Root::ZERO);
    apply_until(&world, world.slot, AT_CUTOFF, 0);
    assert!(preferred(&mut world, &mut schedule, 4).await.is_empty());
    apply_until(&world, world.slot, AT_CUTOFF, 1);
    assert_eq!(preferred(&mut world, &mut schedule, 3).await, [AT_CUTOFF]);
    assert!(preferred(&mut world, &mut schedule, 2).await.is_empty());
    assign(&world, &schedule, Root::repeat_byte(1));
    assert_eq!(preferred(&mut world, &mut schedule, 1).await, [AT_CUTOFF]);
}

#[tokio::test(flavor = "multi_thread")]
async fn preferences_that_wait_in_vain_are_a_failed_duty() {
    let mut world = World::in_gloas().await;
    let mut schedule = scheduler(&world);
    read(&world, 1);
    assign(&world, &schedule, Root::ZERO);
    for slots_before in [1, 0] {
        assert_eq!(world.context.ledger.duty_counts().scheduled, 0);
        assert!(preferred(&mut world, &mut schedule, slots_before).await.is_empty());
    }
    let [record] = world.context.ledger.slot_records(world.slot).unwrap().try_into().unwrap();
    assert_eq!(record.outcome, Outcome::Failed);
    assert!(record.beacon_answer.unwrap().contains("fee recipient"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_block_may_pay_the_recipient_of_the_cutoff_or_the_current_one_and_only_from_gloas_on() {
    for (world, of_cutoff) in [(World::in_gloas().await, Some(AT_CUTOFF)), (World::new().await, None)] {
        let own = own_validator(&world);
        apply_until(&world, world.slot, AT_CUTOFF, 600);
        let owed_to: Vec<_> = of_cutoff.into_iter().chain([own.fee_recipient]).collect();
        assert_eq!(world.context.enforceable_fee_recipients(&own, world.slot), owed_to);
        assert_eq!(world.context.wanted_fee_recipient(&own, world.slot), owed_to[0]);
    }
}

/// A recorded block, changed to one of this slot with a builder's bid.
fn under_a_bid(slot: Slot) -> Vec<u8> {
    let mut bytes =
        include_bytes!("../../../../../services/beacon/tests/answers/block_gloas_bare.ssz").to_vec();
    bytes[..8].copy_from_slice(&slot.get().to_le_bytes());
    let builder = bytes.windows(8).position(|window| window == [0xff; 8]).unwrap();
    bytes[builder..builder + 8].copy_from_slice(&5_u64.to_le_bytes());
    bytes
}

fn is_for_a_local_block(request: &Seen) -> bool {
    String::from_utf8_lossy(&request.body).contains(r#""builder_boost_factor":"0""#)
}

/// Fetches a block from a node that has only a bid, and returns it with the kinds of request that were made.
/// `at_cutoff` is what the registry knows.
async fn fetch(
    world: &World,
    node: &FakeNode,
    at_cutoff: Option<Address>,
) -> (Option<FetchedData>, Vec<bool>) {
    let mut randao = SignatureBytes([0; 96]);
    randao.0[0] = 0xc0;
    let slot = world.context.clock.slot().next();
    apply_until(world, slot, at_cutoff.unwrap_or_default(), at_cutoff.map_or(0, |_| 1));
    let headers = &[("eth-consensus-version", "gloas"), ("eth-execution-payload-included", "false")];
    node.on(BLOCKS, Answer::SszWith(under_a_bid(slot), headers));
    let earlier = node.seen(BLOCKS).len();
    let is_decided = &AtomicBool::new(false);
    let note = &|_: &str| is_decided.store(true, Ordering::Relaxed);
    let scope = DutyScope { slot, committee: id(), role: RunnerRole::Proposer, validator: Some(VALIDATOR) };
    let fetcher = BlockFetcher { context: &world.context, scope, slot, randao, is_decided, note };
    let block = fetcher.fetch_best_block(Some(&own_validator(world))).await;
    (block, node.seen(BLOCKS)[earlier..].iter().map(is_for_a_local_block).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_block_is_requested_in_place_of_a_bid_that_the_value_check_would_refuse() {
    let node = beacon_node(public(50)).await;
    node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", "1"));
    let world = World::on(chain_of(&TO_GLOAS), &node.url, DoppelgangerHandle::default()).await;
    world.context.beacon.chain().await.unwrap();
    let block = BeaconBlock::<BodyGloas<Minimal>>::from_ssz_bytes(&under_a_bid(Slot(0))).unwrap();
    let paid = block.body.signed_execution_payload_bid.message.fee_recipient;

    let cases = [(Some(paid), vec![false]), (Some(AT_CUTOFF), vec![false, true]), (None, vec![true])];
    for (at_cutoff, are_local) in cases {
        let mut fetched = fetch(&world, &node, at_cutoff).await;
        // On a busy machine, a slot may pass before its requests are made.
        for _ in 0..20 {
            if fetched.1 != are_local {
                fetched = fetch(&world, &node, at_cutoff).await;
            }
        }
        assert_eq!((fetched.0.is_some(), fetched.1), (at_cutoff == Some(paid), are_local));
    }
}
