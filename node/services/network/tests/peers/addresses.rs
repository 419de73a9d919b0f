//! What a node tells others of where it is: both families, a host name, another port.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use network::{NetworkConfig, Reach, Verdict};
use tokio::net::{TcpListener, TcpStream};

use crate::support::dns::Dns;
use crate::support::{Node, restarting, topic, within};

fn dual() -> NetworkConfig {
    NetworkConfig { listen_ipv6: Some(Ipv6Addr::LOCALHOST), ..NetworkConfig::loopback() }
}

fn ipv6_only() -> NetworkConfig {
    let listen = IpAddr::from(Ipv6Addr::LOCALHOST);
    NetworkConfig { listen, external_address: Some(listen.into()), ..NetworkConfig::loopback() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_both_families_is_found_in_each_and_relays_between_them() {
    let mut both = Node::with(dual()).await;
    let bootnodes = vec![both.handle.local_enr()];
    let mut four =
        Node::with(NetworkConfig { bootnodes: bootnodes.clone(), ..NetworkConfig::loopback() }).await;
    both.until_subscribed(four.id(), topic(114)).await;
    let mut six = Node::with(NetworkConfig { bootnodes, ..ipv6_only() }).await;
    six.until_subscribed(both.id(), topic(114)).await;
    assert!(six.record_of(both.id()).await.address.to_string().starts_with("/ip6/::1/"));
    assert_eq!((six.enr().ip4(), six.enr().tcp4()), (None, None));

    // Only discovery hands over records.
    for record in [four.handle.local_enr(), six.handle.local_enr()] {
        within(async {
            while !both.handle.known().await.unwrap().contains(&record) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        })
        .await;
    }

    six.handle.publish(topic(114), &b"from IPv6"[..]).await.unwrap();
    let message = both.message().await;
    both.handle.verdict(message.receipt, Verdict::Accept);
    assert_eq!(&four.message().await.data[..], b"from IPv6");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_second_address_of_a_record_is_dialled_if_the_first_is_closed() {
    let closed = IpAddr::from([127, 0, 0, 85]);
    let peer = Node::with(NetworkConfig { external_address: Some(closed.into()), ..dual() }).await;
    // Without an address of its own it cannot be dialled.
    let bootnodes = vec![peer.handle.local_enr()];
    let node =
        Node::with(NetworkConfig { external_address: None, bootnodes, ..NetworkConfig::loopback() }).await;
    node.until_peers(1).await;
    assert!(node.record_of(peer.id()).await.address.to_string().starts_with("/ip6/::1/"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_will_learn_its_ipv6_address_has_the_ports_for_it() {
    let record = Node::with(NetworkConfig { external_address: None, ..ipv6_only() }).await.enr();
    assert!(record.ip6().is_none() && record.tcp6().is_some() && record.udp6().is_some(), "{record}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_record_follows_the_host_name_and_outlasts_a_failure_of_the_dns() {
    let dns = Dns::default();
    let name = Some("home.example".parse().unwrap());
    let config = NetworkConfig { external_address: name, resolver: dns.resolver(), ..restarting(86)(0, 0) };
    let node = Node::with(config).await;
    let says =
        |words: &'static str| move |reach: &Reach| reach.problems.iter().any(|one| one.contains(words));
    let reach = node.until_reach(says("home.example does not resolve")).await;
    assert!(reach.addresses[0].to_string().starts_with("/dns4/home.example/tcp/"));
    assert_eq!(node.enr().ip4(), None);

    dns.answer(&["::1"]);
    node.until_reach(says("has no IPv4 address")).await;
    dns.answer(&["::1", "127.0.0.87"]);
    node.until_reach(|reach| reach.problems.is_empty()).await;
    let before = node.enr();
    assert_eq!((before.ip4(), before.ip6()), (Some([127, 0, 0, 87].into()), None));
    dns.fail();
    node.until_reach(says("still advertising 127.0.0.87")).await;
    assert_eq!(node.enr(), before);

    dns.answer(&["127.0.0.86"]);
    node.until_reach(|reach| reach.addresses[1].to_string().contains("127.0.0.86")).await;
    assert!(node.enr().seq() > before.seq());
    Node::join(Some(&node)).await.until_peers(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn others_dial_the_outer_port() {
    let outer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = outer.local_addr().unwrap().port();
    let node = Node::with(NetworkConfig { external_tcp_port: Some(port), ..NetworkConfig::loopback() }).await;
    let inner = node.handle.address().to_string().rsplit('/').next().unwrap().parse::<u16>().unwrap();
    let _forwarder = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(async move {
        while let Ok((mut from, _)) = outer.accept().await {
            let mut to = TcpStream::connect(("127.0.0.1", inner)).await.unwrap();
            let _ = tokio::io::copy_bidirectional(&mut from, &mut to).await;
        }
    }));
    let bootnodes = vec![node.handle.local_enr()];
    let peer =
        Node::with(NetworkConfig { external_address: None, bootnodes, ..NetworkConfig::loopback() }).await;
    peer.until_peers(1).await;
    let address = peer.record_of(node.id()).await.address.to_string();
    assert!(address.starts_with(&format!("/ip4/127.0.0.1/tcp/{port}")), "{address}");
}
