//! Promise 2: nothing is published before what it commits us to is on disk, and a failed write stops the
//! signer.

use std::sync::atomic::Ordering;

use duty::SigningResult;

use super::*;

/// Runs the duty of a slot that the others decide, up to our partial signature or its refusal.
pub(super) async fn run(world: &mut World) -> Vec<SigningResult> {
    let prepare = world.assignment();
    run_from(world, prepare).await
}

pub(super) async fn run_from(world: &mut World, prepare: CommitteeEvent) -> Vec<SigningResult> {
    let begin = world.begin();
    world.committee.open(prepare).await;
    world.committee.open(begin).await;
    let permitted = answer_other_than_data(world).await;
    let sound = !world.broken.load(Ordering::SeqCst);
    assert!(matches!(permitted, Input::ConsensusPermitted(permitted) if permitted == sound));
    let (view, decided) = (world.attestation_data().await, world.decided());
    world.committee.open(view).await;
    world.committee.open(decided).await;
    let Input::CommitteeDutySigned(signed) = answer_other_than_data(world).await else {
        panic!("the decided vote is to be signed")
    };
    signed
}

/// A beacon node's attestation data may come at any time.
async fn answer_other_than_data(world: &mut World) -> Input {
    loop {
        let answer = world.open_answer().await;
        if !matches!(answer, Input::AttestationData(_) | Input::EarlierAttestationData(_)) {
            return answer;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn on_a_sound_disk_the_node_speaks_and_signs() {
    let mut world = World::new().await;
    let mut witness = Witness::of(&mut world).await;
    let signed = run(&mut world).await;
    assert!(signed.iter().all(|signed| signed.signature.is_ok()));
    let mut kinds = Vec::new();
    while !(kinds.contains(&MsgType::Consensus) && kinds.contains(&MsgType::PartialSignature)) {
        kinds.push(witness.next().await.unwrap().ssv_message.msg_type);
    }
    assert_eq!(world.context.signer.ready_share_count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn on_a_failed_disk_the_node_publishes_nothing_signs_nothing_and_stops_the_share() {
    let mut world = World::new().await;
    let mut witness = Witness::of(&mut world).await;
    world.broken.store(true, Ordering::SeqCst);
    let signed = run(&mut world).await;
    assert_eq!(signed.len(), 1);
    assert!(signed.iter().all(|signed| signed.signature.is_err()));
    assert!(witness.before_sentinels(&world).await.is_empty(), "a word without a record");
    assert_eq!(
        (world.context.signer.disabled_shares().len(), world.context.signer.ready_share_count()),
        (1, 0)
    );

    // The duty ends in the vault, and is on the ledger.
    let slot = world.slot;
    world.give_up().await;
    let record = world.context.ledger.slot_records(slot).unwrap().remove(0);
    assert_eq!((record.room.as_deref(), record.reason.as_deref()), (Some("vault"), Some("signing_refused")));
    assert_eq!(world.context.ledger.duty_counts().running, 0);
}
