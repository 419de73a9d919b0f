//! A validator that came from other operators: nothing slashable is signed for it while they may be on
//! another branch.

use std::collections::BTreeMap;

use duty::WithholdReason;
use duty::runner::{ShareSignRequest, SignTask};
use registry::{BlockRef, Move};
use types::Signable;
use types::beacon::BeaconBlockHeader;

use super::observed::{assert_withheld, watching};
use super::promise::run;
use super::*;

/// The validator moved 40 slots ago, and so many of them are empty.
fn moved(world: &World, empty: u64) {
    let time = |slot| world.context.clock.slot_start_ms(Slot(slot)) / 1_000;
    let (then, now) = (time(world.slot.get() - 40), time(world.slot.get()));
    let moved = Move { removed_block: 1_000, removed_time: then, registered_time: then };
    world.registry.send_modify(|status| {
        status.moves = Arc::new(BTreeMap::from([(public(50), moved)]));
        status.block = Some(BlockRef { number: 1_040 - empty, hash: Root::repeat_byte(1) });
        status.block_time = Some(now);
    });
}

async fn propose(world: &World) -> Result<(), WithholdReason> {
    let [parent_root, state_root, body_root] = [1, 2, 3].map(Root::repeat_byte);
    let header =
        BeaconBlockHeader { slot: world.slot, proposer_index: VALIDATOR, parent_root, state_root, body_root };
    let task = SignTask { public_key: public(50), validator: VALIDATOR, object: Signable::Block(header) };
    let request = ShareSignRequest { stage: duty::Stage::Post, slot: world.slot, tasks: vec![task] };
    let signers = Arc::new(HashMap::from([(VALIDATOR, share(world.own))]));
    world.context.signer.sign_urgent_job((signers, request)).await.remove(0).map(|_| ())
}

#[tokio::test(flavor = "multi_thread")]
async fn it_signs_nothing_on_a_branch_that_lacks_a_fifth_of_the_blocks() {
    let world = World::new().await;
    moved(&world, 8);
    assert_eq!(propose(&world).await, Err(WithholdReason::HeldAfterMove));
    assert_eq!(world.context.signer.pending_handover_count(), 1);
    assert_withheld(world, WithholdReason::HeldAfterMove, "held_after_move", "after_move").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn once_it_has_attested_a_thin_chain_stops_nothing() {
    let mut world = World::new().await;
    moved(&world, 1);
    assert!(run(&mut world).await[0].signature.is_ok());
    // As after a restart, the wait is forgotten.
    world.registry.send_modify(|status| status.moves = Arc::default());
    assert_eq!(world.context.signer.pending_handover_count(), 0);
    moved(&world, 30);
    assert_eq!(propose(&world).await, Ok(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attestation_that_another_guard_withholds_ends_no_wait() {
    let mut world = World::with(watching()).await;
    moved(&world, 1);
    assert!(run(&mut world).await[0].signature.is_err());
    assert_eq!(world.context.signer.pending_handover_count(), 0);
    moved(&world, 8);
    assert_eq!(propose(&world).await, Err(WithholdReason::HeldAfterMove));
    assert_eq!(world.context.signer.pending_handover_count(), 1);
}
