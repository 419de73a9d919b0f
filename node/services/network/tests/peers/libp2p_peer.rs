//! Our router between peers that run libp2p's gossipsub, with its scoring on.

use std::time::Duration;

use crate::support::other::{BehaviourEvent, Other};
use crate::support::{Node, topic, within};
use libp2p::identity::Keypair;
use libp2p::swarm::SwarmEvent;
use libp2p_gossipsub::{Event, IdentTopic, PeerScoreParams, PeerScoreThresholds, TopicScoreParams};
use network::{Urgency, Verdict};

fn wire() -> IdentTopic {
    IdentTopic::new("ssv.v2.114")
}

/// A peer of the node that credits first deliveries, and punishes the first broken promise or early GRAFT.
async fn scoring_peer(node: &mut Node) -> Other {
    let mut other = Other::new(&Keypair::generate_secp256k1());
    let on_topic = TopicScoreParams {
        mesh_message_deliveries_weight: 0.0,
        mesh_failure_penalty_weight: 0.0,
        ..TopicScoreParams::default()
    };
    let params = PeerScoreParams {
        topics: [(wire().hash(), on_topic)].into(),
        behaviour_penalty_weight: -1e9,
        ..PeerScoreParams::default()
    };
    other.swarm.behaviour_mut().gossip.with_peer_score(params, PeerScoreThresholds::default()).unwrap();
    other.swarm.dial(node.handle.address()).unwrap();
    within(other.told_of_topics()).await;
    let id = *other.swarm.local_peer_id();
    tokio::select! {
        () = node.until_subscribed(id, topic(114)) => {}
        () = serve(&mut other) => {}
    }
    other
}

async fn serve(other: &mut Other) {
    loop {
        other.next().await;
    }
}

async fn message(other: &mut Other) -> Vec<u8> {
    loop {
        if let SwarmEvent::Behaviour(BehaviourEvent::Gossip(Event::Message { message, .. })) =
            other.next().await
        {
            return message.data;
        }
    }
}

fn score(other: &Other, node: &Node) -> f64 {
    other.swarm.behaviour().gossip.peer_score(&node.id()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_every_size_and_urgency_pass_through_us_and_earn_score() {
    let mut node = Node::join(None).await;
    let (mut writer, mut reader) = (scoring_peer(&mut node).await, scoring_peer(&mut node).await);
    let urgencies = [Urgency::Now, Urgency::High, Urgency::Medium, Urgency::Low].into_iter().cycle();
    for (size, urgency) in [1, 500, 1024, 20_000, 70_000, 3 << 20].into_iter().zip(urgencies) {
        let data = vec![7; size];
        writer.swarm.behaviour_mut().gossip.publish(wire(), data.clone()).unwrap();
        let passing = async {
            let came = node.message().await;
            node.handle.accept(came.receipt, urgency);
            within(message(&mut reader)).await
        };
        tokio::select! {
            got = passing => assert_eq!(got, data),
            () = serve(&mut writer) => {}
        }
    }
    assert_eq!(reader.swarm.behaviour().gossip.mesh_peers(&wire().hash()).collect::<Vec<_>>(), [&node.id()]);
    assert!(score(&reader, &node) > 0.0 && score(&writer, &node) >= 0.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn outside_the_mesh_it_gets_what_we_announce() {
    let mut node = Node::join(None).await;
    let (mut outside, mut inside) = (scoring_peer(&mut node).await, scoring_peer(&mut node).await);
    // Leaving a topic keeps the two out of each other's mesh for ten seconds.
    outside.swarm.behaviour_mut().gossip.unsubscribe(&wire());
    outside.swarm.behaviour_mut().gossip.subscribe(&wire()).unwrap();
    let id = *outside.swarm.local_peer_id();
    let apart = async {
        while !node.record_of(id).await.meshed.is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        () = within(apart) => {}
        () = serve(&mut outside) => {}
    }
    // The node relays this to its mesh, which is empty but for the writer, and so can only announce it.
    inside.swarm.behaviour_mut().gossip.publish(wire(), b"announced".to_vec()).unwrap();
    let passing = async {
        let came = node.message().await;
        node.handle.verdict(came.receipt, Verdict::Accept);
        within(message(&mut outside)).await
    };
    tokio::select! {
        got = passing => assert_eq!(got, b"announced"),
        () = serve(&mut inside) => {}
    }
    assert!(score(&outside, &node) >= 0.0, "{}", score(&outside, &node));
}
