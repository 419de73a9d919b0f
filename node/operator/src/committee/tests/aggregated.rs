//! Aggregates are of the votes that the committee cast.

use test_support::until;
use types::TreeHash;
use types::beacon::AttestationData;

use super::promise::run;
use super::*;
use crate::committee::cast_votes::CastVotes;
use crate::committee::fetch::aggregates;
use crate::state::duty_fetcher::tests::{VOTES, beacon_node};

/// A block that comes close to the votes is the head for some beacon nodes, and not yet for others.
#[tokio::test(flavor = "multi_thread")]
async fn aggregates_are_of_the_decided_vote_whatever_the_own_beacon_node_sees() {
    let node = beacon_node(public(50)).await;
    let mut world = World::beside(&node.url, Watch::default()).await;
    world.context.beacon.chain().await.unwrap();
    run(&mut world).await;
    let (slot, vote) = (world.slot, world.vote());
    let cast = world.committee.interpreter.cast_votes().of(slot);
    let before = node.seen("/").len();
    let questions = || -> Vec<String> {
        let seen = node.seen("/").into_iter().skip(before).filter(|seen| VOTES.contains(&seen.path.as_str()));
        seen.map(|seen| format!("{}?{}", seen.path, seen.query)).collect()
    };

    let wanted = (&[CommitteeIndex(3)][..], &[2][..]);
    let asked = until("three questions", async || questions().len() >= 3);
    tokio::select! {
        found = aggregates(&world.context, slot, wanted, cast, &|_| ()) => panic!("the node has none: {found:?}"),
        () = asked => {}
    }
    let data = AttestationData::of_vote(&vote, slot, CommitteeIndex(0));
    let mut asked = questions();
    // Only then the node is asked for its own view: the committee may have decided on a head that nobody else knows.
    assert!(asked.remove(2).contains("attestation_data"));
    asked.sort();
    assert!(
        asked[0].contains("sync_committee_contribution") && asked[0].contains(&vote.block_root.to_string())
    );
    assert!(
        asked[1].contains("aggregate_attestation") && asked[1].contains(&data.tree_hash_root().to_string())
    );
    assert_eq!(CastVotes::default().of(slot), None);
}
