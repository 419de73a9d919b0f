//! A node that comes to a busy topic asks for what it missed, and holds nothing against the one it asks.

use std::time::Duration;

use crate::support::{Node, rules, topic, within};
use network::{NetworkConfig, NetworkEvent, Verdict};

/// Several times what the queue for one peer took, and the most that ssv 2.5 asks for.
const MISSED: u32 = 1_400;
/// What was asked for and does not come is held against a peer after 3 s, at the next heartbeat.
const JUDGED: Duration = Duration::from_secs(5);

async fn connect(node: &mut Node, to: &mut Node) {
    node.handle.dial(to.id(), to.handle.address()).await.unwrap();
    node.until_subscribed(to.id(), topic(114)).await;
    to.until_subscribed(node.id(), topic(114)).await;
}

async fn lonely() -> Node {
    let node = Node::start(NetworkConfig::loopback(), rules()).await;
    node.handle.subscribe([topic(114)]).await.unwrap();
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_has_more_than_a_newcomer_can_take_keeps_its_score() {
    let [mut relay, mut writer, mut late] = [lonely().await, lonely().await, lonely().await];
    connect(&mut writer, &mut relay).await;
    connect(&mut late, &mut relay).await;
    // Whoever leaves a topic is not taken into its mesh for ten seconds: it hears of messages, and has to
    // ask.
    late.handle.subscribe([]).await.unwrap();
    relay.until(|event| matches!(event, NetworkEvent::PeerUnsubscribed { .. }).then_some(())).await;
    late.handle.subscribe([topic(114)]).await.unwrap();
    relay.until_subscribed(late.id(), topic(114)).await;

    for number in 0..MISSED {
        let data = [&number.to_be_bytes()[..], &[9; 400]].concat();
        writer.handle.publish(topic(114), data).await.unwrap();
        let message = relay.message().await;
        relay.handle.verdict(message.receipt, Verdict::Accept);
    }
    let asked_for = async {
        for _ in 0..250 {
            let message = late.message().await;
            late.handle.verdict(message.receipt, Verdict::Accept);
        }
    };
    within(asked_for).await;
    let _ = tokio::time::timeout(JUDGED, async {
        loop {
            let message = late.message().await;
            late.handle.verdict(message.receipt, Verdict::Accept);
        }
    })
    .await;
    let score = late.record_of(relay.id()).await.score;
    assert!(score >= 0.0, "{score}");
}
