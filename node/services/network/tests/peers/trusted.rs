//! Trusted peers, among nodes that have no bootnode: whatever connects them is the list.

use network::{NetworkConfig, NetworkKey, PeerId, Reach, TrustedPeer};
use types::SsvFork;

use crate::support::dns::Dns;
use crate::support::{Node, restarting, rules, rules_with, topic};

fn address_of(node: &Node) -> TrustedPeer {
    node.handle.reach().borrow().addresses[0].clone()
}

fn trusting(trusted_peers: Vec<TrustedPeer>) -> NetworkConfig {
    NetworkConfig { trusted_peers, ..NetworkConfig::loopback() }
}

fn says(words: &str) -> impl Fn(&Reach) -> bool {
    move |reach| reach.trusted[0].problem.as_ref().is_some_and(|problem| problem.contains(words))
}

fn is_connected(reach: &Reach) -> bool {
    reach.trusted[0].is_connected
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trusted_peer_that_restarts_is_dialled_until_it_is_back() {
    let with_ports = restarting(81);
    let peer = Node::with(with_ports(0, 0)).await;
    let mut node = Node::with(trusting(vec![address_of(&peer)])).await;
    node.until_subscribed(peer.id(), topic(114)).await;
    peer.handle.shutdown().await;
    node.until_reach(says("refused")).await;

    let mut peer = Node::with(with_ports(peer.enr().tcp4().unwrap(), 0)).await;
    node.until_subscribed(peer.id(), topic(114)).await;
    node.handle.publish(topic(114), &b"again"[..]).await.unwrap();
    assert_eq!(&peer.message().await.data[..], b"again");
    assert_eq!(node.until_reach(is_connected).await.trusted[0].problem, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_fails_at_first_and_then_moves_is_followed() {
    let (with_ports, dns) = (restarting(82), Dns::default());
    let peer = Node::with(with_ports(0, 0)).await;
    let port = peer.enr().tcp4().unwrap();
    let named = format!("/dns4/peer.example/tcp/{port}/p2p/{}", peer.id()).parse().unwrap();
    let node = Node::with(NetworkConfig { resolver: dns.resolver(), ..trusting(vec![named]) }).await;
    node.until_reach(says("peer.example does not resolve")).await;
    dns.answer(&["127.0.0.82"]);
    node.until_reach(is_connected).await;

    peer.handle.shutdown().await;
    node.until_reach(says("127.0.0.82")).await;
    let _moved = Node::with(NetworkConfig { listen: [127, 0, 0, 83].into(), ..with_ports(port, 0) }).await;
    dns.answer(&["127.0.0.83"]);
    node.until_reach(is_connected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_peer_id_is_named_and_the_next_address_is_tried() {
    let (peer, other) = (Node::join(None).await, Node::join(None).await);
    let wrong = TrustedPeer { peer: peer.id(), ..address_of(&other) };
    Node::with(trusting(vec![wrong])).await.until_reach(says(&other.id().to_string())).await;

    let gone = Node::with(restarting(84)(0, 0)).await;
    gone.handle.shutdown().await;
    let closed = TrustedPeer { peer: peer.id(), ..address_of(&gone) };
    Node::with(trusting(vec![closed, address_of(&peer)])).await.until_reach(is_connected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_node_takes_a_trusted_peer_that_shares_no_subnet() {
    let guest = Node::start(NetworkConfig::loopback(), rules()).await;
    guest.handle.subscribe([topic(7)]).await.unwrap();
    // It aims for four peers, the trusted one among them, and two may have dialled it.
    let config =
        NetworkConfig { max_peers: 0, ..trusting(vec![TrustedPeer { peer: guest.id(), place: None }]) };
    let node = Node::start(config, rules_with("inbound_rate_limit = 0", "inbound_rate_limit = 100")).await;
    node.handle.subscribe([topic(114)]).await.unwrap();
    let mut others = Vec::new();
    for is_inbound in [true, true, false, false] {
        let other = Node::join(None).await;
        let (from, to) = if is_inbound { (&other, &node) } else { (&node, &other) };
        from.handle.dial(to.id(), to.handle.address()).await.unwrap();
        others.push(other);
        node.until_peers(others.len()).await;
    }
    guest.handle.dial(node.id(), node.handle.address()).await.unwrap();
    node.until_reach(is_connected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_search_dials_while_the_node_has_no_topics_and_neither_dials_the_node_itself() {
    let (peer, key) = (Node::join(None).await, NetworkKey::generate());
    let own = TrustedPeer { peer: key.peer_id().unwrap(), place: None };
    let config = NetworkConfig { key, ..trusting(vec![own, address_of(&peer)]) };
    let search = config.under_another_name(SsvFork::Alan);
    let node = Node::start(config, rules()).await;
    let search = Node::with(search).await;
    let listed = |reach: Reach| -> Vec<PeerId> { reach.trusted.iter().map(|one| one.peer).collect() };
    assert_eq!(listed(search.until_reach(is_connected).await), [peer.id()]);
    assert_eq!(node.handle.peers().await.unwrap(), []);

    node.handle.subscribe([topic(114)]).await.unwrap();
    assert_eq!(listed(node.until_reach(is_connected).await), [peer.id()]);
}
