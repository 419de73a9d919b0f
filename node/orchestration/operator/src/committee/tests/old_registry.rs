//! A registry that is too old: the node follows its committee, and signs nothing that a validator's next
//! operators may sign too.

use duty::runner::{ShareSignRequest, SignTask};
use duty::{Stage, WithholdReason};
use types::Signable;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::{AttestationData, BeaconBlockHeader};

use super::observed::assert_withheld;
use super::promise::run;
use super::submitted::in_form_of_phase0;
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
    assert!(!world.context.freshness.is_fresh_for_validator(world.slot, &public(50)));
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
    let is_fresh = |slot| world.context.freshness.is_fresh_for_validator(slot, &public(50));
    assert!(is_fresh(before) && !is_fresh(world.slot));
    let [parent_root, state_root, body_root] = [1, 2, 3].map(Root::repeat_byte);
    let header =
        BeaconBlockHeader { slot: world.slot, proposer_index: VALIDATOR, parent_root, state_root, body_root };
    let task = SignTask { public_key: public(50), validator: VALIDATOR, object: Signable::Block(header) };
    let request = ShareSignRequest { stage: Stage::Post, slot: before, tasks: vec![task] };
    let signers = Arc::new(HashMap::from([(VALIDATOR, share(world.own))]));
    let signed = world.context.signer.sign_urgent_job((signers, request)).await;
    assert_eq!(signed, [Err(WithholdReason::RegistryTooOld)]);
}

/// The validator's next operators would take this committee for a second signer, and wait.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_signed_that_makes_the_validator_look_live() {
    let world = World::new().await;
    let slot = world.slot;
    let seen = PayloadAttestationData {
        beacon_block_root: Root::repeat_byte(1),
        slot,
        payload_present: true,
        blob_data_available: true,
    };
    let objects = [
        Signable::Aggregate(in_form_of_phase0(AttestationData { slot, ..AttestationData::default() })),
        Signable::PayloadAttestation(seen),
        Signable::Randao(world.context.clock.epoch_of(slot)),
        Signable::SlotSelection(slot),
    ];
    let tasks = objects.map(|object| SignTask { public_key: public(50), validator: VALIDATOR, object });
    let request = ShareSignRequest { stage: Stage::Post, slot, tasks: tasks.into() };
    let signers = Arc::new(HashMap::from([(VALIDATOR, share(world.own))]));
    let withheld = async || {
        let signed = world.context.signer.sign_urgent_job((Arc::clone(&signers), request.clone())).await;
        signed.iter().map(|one| *one == Err(WithholdReason::RegistryTooOld)).collect::<Vec<_>>()
    };

    assert_eq!(withheld().await, [false; 4]);
    world.registry.send_modify(|status| status.block_time = None);
    assert_eq!(withheld().await, [true, true, false, false]);
}
