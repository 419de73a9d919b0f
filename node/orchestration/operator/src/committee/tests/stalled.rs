//! A leader whose beacon node has stalled leaves the attestations to the next leader.

use duty::SignRequest;
use duty::runner::SignTask;
use test_support::until;
use types::{Decode, Signable};

use super::*;
use crate::safety::clock_check::BeaconTimes;
use crate::state::duty_fetcher::tests::beacon_node;

/// Whether this operator proposes in its first round, after `unknown_heads` slots in which the committee
/// attested to blocks that its beacon node lacks. The next leader last spoke so many slots ago.
async fn proposes(unknown_heads: u8, next_leader_heard: Option<u64>) -> bool {
    let node = beacon_node(public(50)).await;
    let mut world = World::beside(&node.url, DoppelgangerHandle::default()).await;
    let mut peer = Witness::of(&mut world).await;
    let newest = || BeaconTimes::from_status(&world.context.beacon.status()).newest_block;
    until("the beacon node has told its head", async || newest().is_some()).await;
    assert!(newest() < Some(world.slot.saturating_sub(2)));
    for age in 1..=unknown_heads {
        let object = Signable::SyncMessage(Root::repeat_byte(age));
        let tasks = vec![SignTask { public_key: public(50), validator: VALIDATOR, object }];
        let slot = world.slot.saturating_sub(age.into());
        world.committee.interpreter.decided.record(&SignRequest { slot, tasks });
    }
    let next_leader = types::leader(SsvFork::Alan, &members(), world.slot, Round(2)).unwrap();
    world.decide_without(next_leader);
    if let Some(age) = next_leader_heard {
        world.context.monitors.quorums.mark_seen(id(), &[next_leader], world.slot.saturating_sub(age));
    }
    let events = [
        world.assignment(),
        world.begin(),
        CommitteeEvent::Answer { id: world.id(), input: Input::ConsensusPermitted(true) },
        world.attestation_data().await,
        CommitteeEvent::Answer { id: world.id(), input: Input::Timeout { round: Round(1) } },
    ];
    world.committee.handle_events(events).await;
    let kind = |one: &SignedSsvMessage| QbftMessage::from_ssz_bytes(&one.ssv_message.data).unwrap().msg_type;
    let published: Vec<_> = peer.before_sentinels(&world).await.iter().map(kind).collect();
    assert!(published.contains(&QbftMessageType::RoundChange), "it stays in consensus: {published:?}");
    published.contains(&QbftMessageType::Proposal)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_stalled_beacon_node_proposes_no_old_head() {
    assert!(!proposes(2, Some(1)).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_leader_cannot_make_a_beacon_node_look_stalled() {
    assert!(proposes(1, Some(1)).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_head_is_proposed_if_the_next_leader_is_dead() {
    assert!(proposes(2, None).await);
}

/// It does not count as silent yet, but the third round would come after the aggregates.
#[tokio::test(flavor = "multi_thread")]
async fn an_old_head_is_proposed_if_the_next_leader_missed_the_last_duty() {
    assert!(proposes(2, Some(2)).await);
}
