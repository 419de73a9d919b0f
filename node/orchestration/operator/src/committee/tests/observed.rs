//! A validator under observation: the node follows its committee, withholds its own signature, and believes
//! the committee's quorum.

use duty::collector::SignatureId;
use duty::{RecombineResult, Stage, WithholdReason};
use types::beacon::AttestationData;
use types::{SignatureBytes, TreeHash, signing};

use super::promise::{run, run_from};
use super::*;
use crate::safety::doppelganger::Candidate;

pub(super) fn watching() -> DoppelgangerHandle {
    let watch = DoppelgangerHandle::new(true);
    watch.lock().update(Epoch(1_000), &[Candidate { index: VALIDATOR, ..Candidate::default() }]);
    watch
}

/// Runs a duty in which this node withholds its signature: it takes part in consensus and signs nothing, and
/// the ledger says why.
pub(super) async fn assert_withheld(mut world: World, why: WithholdReason, reason: &str, warning: &str) {
    let mut witness = Witness::of(&mut world).await;
    let signed = run(&mut world).await;
    assert_eq!(signed.len(), 1);
    assert_eq!(signed[0].signature, Err(why));
    let kinds: Vec<_> =
        witness.before_sentinels(&world).await.iter().map(|message| message.ssv_message.msg_type).collect();
    assert!(kinds.contains(&MsgType::Consensus), "the node takes part in consensus");
    assert!(!kinds.contains(&MsgType::PartialSignature), "and signs nothing");
    assert_eq!(
        (world.context.signer.disabled_shares().len(), world.context.signer.ready_share_count()),
        (0, 1)
    );

    let slot = world.slot;
    world.give_up().await;
    let record = world.context.ledger.slot_records(slot).unwrap().remove(0);
    assert_eq!((record.room.as_deref(), record.reason.as_deref()), (Some("vault"), Some(reason)));
    assert_eq!(record.warnings, [warning]);
}

#[tokio::test(flavor = "multi_thread")]
async fn it_is_not_signed_for_and_the_books_say_why() {
    let world = World::with(watching()).await;
    assert_withheld(world, WithholdReason::Doppelganger, "doppelganger", "under_observation").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_quorum_of_its_committee_clears_it() {
    let watch = watching();
    let mut world = World::with(watch.clone()).await;
    assert!(run(&mut world).await[0].signature.is_err());
    assert!(!watch.lock().may_sign(VALIDATOR, None, Epoch(1_000)));

    recombine(&mut world).await;
    assert!(watch.lock().may_sign(VALIDATOR, None, Epoch(1_000)));
}

/// The other operators' signatures make a whole one.
async fn recombine(world: &mut World) {
    let data = AttestationData::of_vote(&world.beacon_vote(), world.slot, CommitteeIndex(0));
    let rules = world.context.clock.rules();
    let domain = rules.beacon.domain(BeaconDomainType::Attester, rules.network.epoch_of(world.slot));
    let root = signing::signing_root(data.tree_hash_root(), domain);
    let slot = SignatureId { validator: VALIDATOR, root };
    let results = vec![RecombineResult { id: slot, result: Ok(SignatureBytes([1; 96])) }];
    let input = Input::Recombined { stage: Stage::Post, results };
    let id = world.id();
    world.committee.open(CommitteeEvent::Answer { id, input }).await;
}

/// Runs the committee duty as a followed one, up to the decision.
async fn follow(world: &mut World) {
    let CommitteeEvent::Prepare { slot, mut duties } = world.assignment() else { panic!("no assignment") };
    let attestation = duties[0].runner.duties()[0].clone();
    duties[0].followed.insert(&attestation);
    assert_eq!(duties[0].attesting_shares(), [], "its watermarks refuse no vote");
    let signed = run_from(world, CommitteeEvent::Prepare { slot, duties }).await;
    assert_eq!(
        signed.iter().map(|one| one.signature).collect::<Vec<_>>(),
        [Err(WithholdReason::Doppelganger)]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_in_its_wait_takes_part_in_consensus_signs_nothing_and_does_not_fail() {
    let mut world = World::new().await;
    let mut witness = Witness::of(&mut world).await;
    follow(&mut world).await;
    let sent = witness.before_sentinels(&world).await;
    assert!(
        !sent.is_empty() && sent.iter().all(|message| message.ssv_message.msg_type == MsgType::Consensus)
    );

    let slot = world.slot;
    world.give_up().await;
    assert_eq!(world.context.ledger.duty_counts().failed, 0);
    assert_eq!(world.context.monitors.results.summarise(slot.next(), 32).failed_here, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_in_its_wait_hears_its_committee() {
    let mut world = World::new().await;
    follow(&mut world).await;
    recombine(&mut world).await;
    let heard = world.context.doppelganger.lock().last_quorum(VALIDATOR);
    assert_eq!(heard, world.context.clock.epoch_of(world.slot));
}
