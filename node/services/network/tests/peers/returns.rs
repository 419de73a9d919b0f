//! Who leaves comes back whole: after a bar, over a new line while the old one seems to live, after both
//! sides have dialled.

use std::time::Duration;

use crate::support::other::{BehaviourEvent, Other};
use crate::support::{Node, pair, rules, topic, within};
use libp2p::identity::Keypair;
use libp2p::swarm::SwarmEvent;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p_gossipsub::{self as gossipsub, IdentTopic};
use network::{DisconnectReason, NetworkConfig, NetworkEvent, PublishError, Verdict};

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_whose_bar_is_over_begins_anew() {
    let mut barred = Node::join(None).await;
    let bootnodes = vec![barred.handle.local_enr()];
    // The bar is over as soon as it begins.
    let config = NetworkConfig { bootnodes, barred_for: Duration::ZERO, ..NetworkConfig::loopback() };
    let mut judge = Node::start(config, rules()).await;
    judge.handle.subscribe([topic(114)]).await.unwrap();
    barred.until_subscribed(judge.id(), topic(114)).await;
    judge.until_subscribed(barred.id(), topic(114)).await;
    for number in 0_u32.. {
        let _ = barred.handle.publish(topic(114), number.to_be_bytes().to_vec()).await;
        let event = judge.message_or_parting().await;
        match event {
            Ok(message) => judge.handle.verdict(message.receipt, Verdict::Reject("SignatureVerification")),
            Err(reason) => {
                assert_eq!(reason, DisconnectReason::BadScore);
                break;
            }
        }
    }
    assert!(judge.record_of(barred.id()).await.score <= -16_000.0, "the last score is remembered");

    judge.until_connected(barred.id()).await;
    assert!(judge.record_of(barred.id()).await.score >= 0.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_is_back_before_its_old_line_has_ended_learns_our_topics() {
    let node = Node::join(None).await;
    let key = Keypair::generate_secp256k1();
    let mut before = Other::new(&key);
    before.swarm.dial(node.handle.address()).unwrap();
    within(before.told_of_topics()).await;
    // Its connection stays open and nobody serves it: what a machine that lost power leaves behind.
    let mut after = Other::new(&key);
    after.swarm.dial(node.handle.address()).unwrap();
    within(after.told_of_topics()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn who_withdraws_has_no_peers_until_it_has_topics_again() {
    let (first, mut second) = pair().await;
    let known = first.handle.known().await.unwrap();
    first.handle.withdraw().await.unwrap();
    first.until_peers(0).await;
    second
        .until(|event| match event {
            NetworkEvent::PeerDisconnected { peer, .. } if peer == first.id() => Some(()),
            _ => None,
        })
        .await;
    // Whom it has met it can hand on to another network of ours.
    let third = Node::join(None).await;
    third.handle.meet(known).await.unwrap();
    second.until_connected(third.id()).await;
    assert_eq!(*first.handle.connected().borrow(), 0);
    first.handle.subscribe([topic(114)]).await.unwrap();
    second.until_connected(first.id()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_that_dial_each_other_hear_each_other() {
    let mut node = Node::join(None).await;
    let mut other = Other::new(&Keypair::generate_secp256k1());
    other.swarm.listen_on("/ip4/127.0.0.1/tcp/0".parse().unwrap()).unwrap();
    let address = loop {
        if let SwarmEvent::NewListenAddr { address, .. } = other.next().await {
            break address;
        }
    };
    let id = *other.swarm.local_peer_id();
    // The node's dial cannot be done before the other one's has begun: nobody answers it yet.
    node.handle.dial(id, address).await.unwrap();
    node.handle.peers().await.unwrap();
    let options = DialOpts::peer_id(node.id()).addresses(vec![node.handle.address()]);
    other.swarm.dial(options.condition(PeerCondition::Always).allocate_new_port().build()).unwrap();

    within(async {
        loop {
            if let SwarmEvent::ConnectionEstablished { num_established, .. } = other.next().await
                && num_established.get() == 2
            {
                return;
            }
        }
    })
    .await;

    let serving = async {
        loop {
            if let SwarmEvent::Behaviour(BehaviourEvent::Gossip(gossipsub::Event::Message {
                message, ..
            })) = other.next().await
            {
                assert_eq!(message.data, b"from the node");
                let hash = IdentTopic::new("ssv.v2.114").hash();
                other.swarm.behaviour_mut().gossip.publish(hash, b"from the other".to_vec()).unwrap();
            }
        }
    };
    let talking = async {
        node.until_subscribed(id, topic(114)).await;
        node.handle.publish(topic(114), &b"from the node"[..]).await.unwrap();
        let message = node.message().await;
        assert_eq!(&message.data[..], b"from the other");
    };
    tokio::select! {
        () = serving => {}
        () = talking => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_published_before_anybody_is_there_reaches_the_first_who_comes() {
    let early = Node::join(None).await;
    let sent = early.handle.publish(topic(114), &b"too early"[..]).await;
    assert_eq!(sent, Err(PublishError::NoPeers));
    let mut late = Node::join(Some(&early)).await;
    assert_eq!(&late.message().await.data[..], b"too early");
}
