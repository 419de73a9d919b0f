//! A registry that is too old: the node follows its committee, and signs nothing that a validator's next
//! operators may sign too.

use duty::runner::{ShareSignRequest, SignTask, Signable};
use duty::{Stage, WithholdReason};
use types::beacon::BeaconBlockHeader;

use super::observed::assert_withheld;
use super::promise::run;
use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn nothing_slashable_is_signed_and_the_books_say_why() {
    let world = World::new().await;
    let epoch = world.context.clock.rules().network.slots_per_epoch();
    let read = world.context.clock.slot_start_ms(Slot(world.slot.get() - epoch - 1)) / 1_000;
    world.registry.send_modify(|status| status.block_time = Some(read));
    assert_withheld(world, WithholdReason::RegistryTooOld, "registry_too_old", "registry_lag").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn it_signs_again_when_the_contract_is_read() {
    let mut world = World::new().await;
    world.registry.send_modify(|status| status.block_time = None);
    assert!(!world.context.freshness.is_fresh_at(world.slot));
    world.registry.send_modify(|status| status.block_time = Some(unix_millis() / 1_000));
    assert!(run(&mut world).await[0].signature.is_ok());
}

/// The value of a proposal names the slot of its duty; the block in it may be of a later one, and is a block
/// of that slot for the chain.
#[tokio::test(flavor = "multi_thread")]
async fn a_block_is_of_its_own_slot_whatever_the_duty() {
    let world = World::new().await;
    let (clock, before) = (&world.context.clock, Slot(world.slot.get() - 1));
    let read = clock.slot_start_ms(Slot(before.get() - clock.rules().network.slots_per_epoch())) / 1_000;
    world.registry.send_modify(|status| status.block_time = Some(read));
    assert!(world.context.freshness.is_fresh_at(before) && !world.context.freshness.is_fresh_at(world.slot));
    let [parent_root, state_root, body_root] = [1, 2, 3].map(Root::repeat_byte);
    let header =
        BeaconBlockHeader { slot: world.slot, proposer_index: VALIDATOR, parent_root, state_root, body_root };
    let task = SignTask { public_key: public(50), validator: VALIDATOR, object: Signable::Block(header) };
    let request = ShareSignRequest { stage: Stage::Post, slot: before, tasks: vec![task] };
    let signers = Arc::new(HashMap::from([(VALIDATOR, share(world.own))]));
    let signed = world.context.signer.sign_urgent_job((signers, request)).await;
    assert_eq!(signed, [Err(WithholdReason::RegistryTooOld)]);
}
