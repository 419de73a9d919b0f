//! Aggregates are of the attestations that the committee decided.

use duty::Stage;
use duty::runner::ShareSignRequest;
use types::TreeHash;
use types::beacon::{AnyContribution, AttestationData};

use super::promise::run;
use super::*;
use crate::committee::aggregates::AggregatesToFetch;
use crate::committee::attestations::decided::DecidedAttestations;
use crate::state::duty_fetcher::tests::{DUTY_DATA, beacon_node};

/// A block that comes close to the attestations is the head for some beacon nodes, and not yet for others.
#[tokio::test(flavor = "multi_thread")]
async fn aggregates_are_of_the_decided_data_whatever_our_beacon_node_sees() {
    let node = beacon_node(public(50)).await;
    let mut world = World::beside(&node.url, DoppelgangerHandle::default()).await;
    world.context.beacon.chain().await.unwrap();
    run(&mut world).await;
    let (slot, vote) = (world.slot, world.beacon_vote());
    let decided = world.committee.interpreter.decided.get(slot);
    let before = node.seen("/").len();
    let questions = || -> Vec<String> {
        let seen =
            node.seen("/").into_iter().skip(before).filter(|seen| DUTY_DATA.contains(&seen.path.as_str()));
        seen.map(|seen| format!("{}?{}", seen.path, seen.query)).collect()
    };

    let wanted = AggregatesToFetch { slot, committees: vec![CommitteeIndex(3)], subcommittees: vec![2] };
    let found = wanted.fetch_for_decided_vote(&world.context, decided, &|_| ()).await;
    assert!(found.is_none(), "the node has none: {found:?}");
    let data = AttestationData::of_vote(&vote, slot, CommitteeIndex(0));
    let mut asked = questions();
    asked.retain(|question| !question.contains("/attestation_data"));
    assert_eq!(asked.len(), 2, "{asked:?}");
    asked.sort();
    assert!(
        asked[0].contains("sync_committee_contribution") && asked[0].contains(&vote.block_root.to_string())
    );
    assert!(
        asked[1].contains("aggregate_attestation") && asked[1].contains(&data.tree_hash_root().to_string())
    );
    assert_eq!(DecidedAttestations::default().get(slot), None);
}

/// What another committee was given before these attestations were submitted cannot contain them.
#[tokio::test(flavor = "multi_thread")]
async fn an_answer_from_before_our_attestations_is_not_shared() {
    let node = beacon_node(public(50)).await;
    let mut world = World::beside(&node.url, DoppelgangerHandle::default()).await;
    world.context.beacon.chain().await.unwrap();
    let (context, slot, head) = (Arc::clone(&world.context), world.slot, world.beacon_vote().block_root);
    let given = async |subcommittee| {
        let contribution = AnyContribution::Minimal(ssz::Decode::from_ssz_bytes(&[0; 145]).unwrap());
        context
            .contribution_requests
            .get_or_fetch((slot, head, subcommittee), async { Ok(contribution) })
            .await
            .unwrap();
    };
    given(1).await;
    run(&mut world).await;
    world.committee.interpreter.decided.mark_finished(slot);
    given(2).await;

    let decided = world.committee.interpreter.decided.get(slot);
    let wanted = AggregatesToFetch { slot, committees: Vec::new(), subcommittees: vec![1, 2] };
    let found = wanted.fetch_for_decided_vote(&context, decided, &|_| ()).await;
    let Some(duty::runner::FetchedData::Aggregates { contributions, .. }) = found else {
        panic!("{found:?}")
    };
    assert_eq!(contributions.len(), 1, "the later answer is shared, and the node itself has none");
    let asked = node.seen("/").into_iter().filter(|seen| seen.path.ends_with("sync_committee_contribution"));
    let asked: Vec<_> = asked.map(|seen| seen.query).collect();
    assert!(
        !asked.is_empty() && asked.iter().all(|query| query.contains("subcommittee_index=1")),
        "{asked:?}"
    );
}

/// The three others can complete an aggregate before our signer answers, and the score counts our signature.
#[tokio::test(flavor = "multi_thread")]
async fn an_ended_duty_is_kept_for_our_post_consensus_signature() {
    for (stage, is_kept) in [(Stage::Post, true), (Stage::Pre, false)] {
        let mut world = World::new().await;
        let (id, prepare) = (world.id(), world.assignment());
        world.committee.open(prepare).await;
        let CommitteeTask { interpreter, runs, .. } = &mut world.committee;
        let run = runs.get_mut(&id).unwrap();
        let request = ShareSignRequest { stage, slot: id.slot, tasks: Vec::new() };
        interpreter.run_effect(run, Effect::Sign(request), InputOrigin::default()).await;
        drop(run.duty.runner.step(Input::GiveUp));

        world.committee.drive_runner(id, None, InputOrigin::default()).await;
        assert_eq!(world.committee.runs.contains_key(&id), is_kept, "{stage:?}");
        while !matches!(world.open_answer().await, Input::Signed { .. }) {}
        assert!(!world.committee.runs.contains_key(&id), "{stage:?}");
    }
}
