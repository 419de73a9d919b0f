//! The search for other peers, among nodes that subscribe and forward nothing: they give no verdicts.

use std::net::UdpSocket;
use std::time::Duration;

use network::{
    DisconnectReason, NetworkConfig, NetworkEvent, NetworkKey, PeerId, RecordContent, TopicPeers,
    TrustedPeer, Verdict,
};
use types::DomainType;

use crate::support::{Node, topic, within};

/// So many peers of the node, the oldest first.
async fn silent_peers(node: &mut Node, number: usize) -> Vec<Node> {
    let mut peers = Vec::new();
    for count in 1..=number {
        let peer = Node::join(None).await;
        node.handle.dial(peer.id(), peer.handle.address()).await.unwrap();
        node.until_subscribed(peer.id(), topic(114)).await;
        node.until_peers(count).await;
        peers.push(peer);
    }
    peers
}

/// A node, and a record of it whose UDP port is this socket's: it never hears of whoever has the record, and
/// so does not dial.
async fn unaware(socket: &UdpSocket) -> (Node, String) {
    let key = NetworkKey::generate();
    let same = NetworkKey::from_bytes(*key.to_bytes()).unwrap();
    let node = Node::with(NetworkConfig { key: same, ..NetworkConfig::loopback() }).await;
    let content = RecordContent {
        address: Some([127, 0, 0, 1].into()),
        tcp_port: node.enr().tcp4().unwrap(),
        udp_port: socket.local_addr().unwrap().port(),
        domains: DomainType([0, 0, 4, 2]).into(),
        subnets: node.handle.subnets(),
        sequence: 1,
    };
    (node, content.sign(&key).unwrap())
}

async fn mesh(node: &Node) -> Vec<PeerId> {
    let peers = node.handle.peers().await.unwrap();
    peers.into_iter().filter(|peer| !peer.meshed.is_empty()).map(|peer| peer.peer).collect()
}

/// Has a peer bring a valid message.
async fn deliver(peer: &Node, node: &mut Node) {
    within(async {
        while peer.handle.topics().await.unwrap()[&topic(114)].meshed == 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    peer.handle.publish(topic(114), peer.id().to_bytes()).await.unwrap();
    let message = node.message().await;
    assert_eq!(message.from, peer.id());
    node.handle.verdict(message.receipt, Verdict::Accept);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_node_takes_a_new_peer_for_the_oldest_that_is_neither_trusted_nor_of_use() {
    let trusted = Node::join(None).await;
    let trusted_peers = vec![TrustedPeer { peer: trusted.id(), place: None }];
    // It aims for three peers, and the trusted one.
    let mut node =
        Node::with(NetworkConfig { max_peers: 0, trusted_peers, ..NetworkConfig::loopback() }).await;
    let mut peers = vec![trusted, Node::join(None).await, Node::join(None).await, Node::join(None).await];
    for (count, peer) in (1..).zip(&peers) {
        node.handle.dial(peer.id(), peer.handle.address()).await.unwrap();
        node.until_peers(count).await;
    }
    deliver(&peers[1], &mut node).await;
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let (speaker, record) = unaware(&socket).await;
    node.handle.meet(vec![record]).await.unwrap();
    assert_eq!(node.handle.traffic().await.unwrap().requests_sent, 4, "there is no room");

    node.handle.seek([topic(114)]).await.unwrap();
    let gone = node
        .until(|event| match event {
            NetworkEvent::PeerDisconnected { peer, reason } => Some((peer, reason)),
            _ => None,
        })
        .await;
    assert_eq!(gone, (peers.remove(2).id(), DisconnectReason::Silent));
    deliver(&speaker, &mut node).await;
    assert!(mesh(&node).await.contains(&speaker.id()));
    assert_eq!(node.handle.topics().await.unwrap()[&topic(114)], TopicPeers { serving: 4, meshed: 4 });
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_goes_for_the_record_of_a_node_that_is_not_there() {
    let mut node = Node::with(NetworkConfig { max_peers: 0, ..NetworkConfig::loopback() }).await;
    let _peers = silent_peers(&mut node, 3).await;
    let (socket, door) = (
        UdpSocket::bind("127.0.0.1:0").unwrap(),
        tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap(),
    );
    let content = RecordContent {
        address: Some([127, 0, 0, 1].into()),
        tcp_port: door.local_addr().unwrap().port(),
        udp_port: socket.local_addr().unwrap().port(),
        domains: DomainType([0, 0, 4, 2]).into(),
        subnets: node.handle.subnets(),
        sequence: 1,
    };
    node.handle.meet(vec![content.sign(&NetworkKey::generate()).unwrap()]).await.unwrap();
    node.handle.seek([topic(114)]).await.unwrap();
    drop(within(door.accept()).await.unwrap());
    assert_eq!(node.handle.topics().await.unwrap()[&topic(114)], TopicPeers { serving: 3, meshed: 3 });
}
