//! A node has a router of the test's forward its ports. It has no peers, so nobody dials the addresses that
//! the router makes up.

use network::{NetworkConfig, Reach};
use types::SsvFork;

use crate::support::Node;
use crate::support::gateway::{Gateway, State};

async fn router(outer_address: &'static str) -> Gateway {
    Gateway::start(State { outer_address, ..State::default() }).await
}

fn behind(gateway: &Gateway) -> NetworkConfig {
    NetworkConfig {
        external_address: None,
        external_tcp_port: Some(23001),
        upnp: Some(gateway.upnp()),
        ..NetworkConfig::loopback()
    }
}

fn is_at(start: &str) -> impl Fn(&Reach) -> bool {
    move |reach| reach.addresses.iter().any(|address| address.to_string().starts_with(start))
}

#[tokio::test(flavor = "multi_thread")]
async fn ports_are_forwarded_again_after_the_routers_restart_and_closed_at_the_stop() {
    let gateway = router("203.0.113.7").await;
    assert_eq!(behind(&gateway).under_another_name(SsvFork::Alan).upnp, None);
    let node = Node::with(behind(&gateway)).await;
    node.until_reach(is_at("/ip4/203.0.113.7/tcp/23001/")).await;
    let listening = node.handle.address().to_string();
    let (tcp, udp) = (listening.rsplit('/').next().unwrap(), node.enr().udp4().unwrap());
    let forwarded = [
        ("TCP 23001".to_owned(), format!("127.0.0.1:{tcp} for 3600")),
        (format!("UDP {udp}"), format!("127.0.0.1:{udp} for 3600")),
    ];
    assert_eq!(Vec::from_iter(gateway.table()), forwarded);

    gateway.state.send_modify(|state| *state = State { outer_address: "203.0.113.8", ..State::default() });
    node.until_reach(is_at("/ip4/203.0.113.8/tcp/23001/")).await;
    gateway.until_entries(2).await;
    node.handle.shutdown().await;
    gateway.until_entries(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_port_of_another_machine_is_named_and_left_to_it() {
    let table = [("TCP 23001".to_owned(), "another machine".to_owned())].into();
    let gateway = Gateway::start(State { outer_address: "203.0.113.7", table, only_permanent: true }).await;
    let node = Node::with(behind(&gateway)).await;
    let reach = node.until_reach(|reach| !reach.problems.is_empty()).await;
    assert!(reach.problems[0].contains("does not forward TCP port 23001"), "{reach:?}");
    assert!(gateway.table().values().any(|to| to.ends_with(" for 0")), "UDP is forwarded without a lease");
    node.handle.shutdown().await;
    gateway.until_entries(1).await;
    assert_eq!(gateway.table()["TCP 23001"], "another machine");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_address_of_a_router_behind_the_providers_nat_is_told_to_the_operator_alone() {
    let gateway = router("100.64.0.7").await;
    let node = Node::with(behind(&gateway)).await;
    let reach = node.until_reach(|reach| !reach.problems.is_empty()).await;
    assert!(reach.problems[0].contains("100.64.0.7 is private"), "{reach:?}");
    assert_eq!(node.enr().ip4(), None);
}

/// As miniupnpd answers behind a provider's NAT.
#[tokio::test(flavor = "multi_thread")]
async fn a_router_that_has_no_public_address_and_refuses_ports_is_not_blamed_for_its_settings() {
    let table = [("TCP 23001".to_owned(), "refused".to_owned())].into();
    let gateway = Gateway::start(State { outer_address: "", table, only_permanent: false }).await;
    let node = Node::with(behind(&gateway)).await;
    let reach = node.until_reach(|reach| !reach.problems.is_empty()).await;
    let probed = gateway.upnp().probe([127, 0, 0, 1].into()).await.unwrap_err();
    for said in [&reach.problems[0], &probed] {
        assert!(
            said.contains("provider's NAT") && !said.contains('<') && !said.contains("by hand"),
            "{said}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_probe_forwards_nothing() {
    let gateway = router("203.0.113.7").await;
    let outer = gateway.upnp().probe([127, 0, 0, 1].into()).await.unwrap();
    assert_eq!((outer.to_string().as_str(), gateway.table().len()), ("203.0.113.7", 0));
}
