//! After Boole each client writes its node record in its own way, and has its own rule for whom it dials.

use std::net::Ipv4Addr;
use std::sync::Arc;

use discv5::{ConfigBuilder, Discv5, Enr, ListenConfig, ProtocolIdentity};
use enr::{CombinedKey, NodeId};
use libp2p::multiaddr::Protocol;
use network::{NetworkConfig, NetworkKey, SubnetBits, Topic};
use tokio::net::UdpSocket;
use types::SsvFork;

use crate::support::{Node, rules, topic};

const ALAN: [u8; 4] = [0, 0, 4, 2];
const BOOLE: [u8; 4] = [0, 0, 4, 3];

/// Plain discv5 with a record of these entries.
async fn discovery(key: CombinedKey, entries: impl FnOnce(&mut enr::Builder<CombinedKey>)) -> Discv5 {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let mut record = Enr::builder();
    entries(record.ip4(Ipv4Addr::LOCALHOST).udp4(socket.local_addr().unwrap().port()));
    let mut config =
        ConfigBuilder::new(ListenConfig::FromSockets { ipv4: Some(Arc::new(socket)), ipv6: None });
    let protocol_id = rules().discovery_protocol_id;
    config.protocol_identity(ProtocolIdentity { protocol_id, ..ProtocolIdentity::default() });
    let mut discv5 = Discv5::new(record.build(&key).unwrap(), key, config.build()).unwrap();
    discv5.start().await.unwrap();
    discv5
}

async fn after_boole(config: NetworkConfig) -> Node {
    let node = Node::start(NetworkConfig { fork: SsvFork::Boole, ..config }, rules()).await;
    node.handle.subscribe([Topic { fork: SsvFork::Boole, ..topic(114) }]).await.unwrap();
    node
}

/// A peer that only the bootnode knows, by a record with these domains. It knows nobody, so it dials nobody.
async fn peer(bootnode: &Discv5, domain: [u8; 4], next: Option<[u8; 4]>) -> (Node, Discv5) {
    // In the bootnode's farthest bucket, which nearly every query asks for.
    let is_far = |id: [u8; 32]| (id[0] ^ NodeId::raw(&bootnode.local_enr().node_id())[0]) >= 0x80;
    let key =
        std::iter::repeat_with(NetworkKey::generate).find(|key| is_far(key.node_id().unwrap())).unwrap();
    let record_key = CombinedKey::secp256k1_from_bytes(&mut *key.to_bytes()).unwrap();
    let node = after_boole(NetworkConfig { key, ..NetworkConfig::loopback() }).await;
    let Some(Protocol::Tcp(port)) = node.handle.address().pop() else { panic!("it listens on TCP") };
    let subnets: SubnetBits = [topic(114).subnet].into_iter().collect();
    let discv5 = discovery(record_key, |record| {
        record.tcp4(port).add_value("ssv", &true).add_value("subnets", &subnets.to_wire());
        record.add_value("domaintype", &domain);
        if let Some(next) = next {
            record.add_value("next_domaintype", &next);
        }
    })
    .await;
    bootnode.add_enr(discv5.local_enr()).unwrap();
    (node, discv5)
}

#[tokio::test(flavor = "multi_thread")]
async fn after_boole_a_restarted_node_finds_and_dials_go_nodes_and_anchor() {
    let bootnode = discovery(CombinedKey::generate_secp256k1(), |_| {}).await;
    let mut peers = Vec::new();
    for (domain, next) in [(ALAN, Some(BOOLE)), (ALAN, Some(BOOLE)), (BOOLE, None)] {
        peers.push(peer(&bootnode, domain, next).await);
    }
    let (dir, key) = (tempfile::tempdir().unwrap(), NetworkKey::generate());
    // The second start has lost its kept peers.
    for kept in ["first", "second"] {
        let node = after_boole(NetworkConfig {
            key: NetworkKey::from_bytes(*key.to_bytes()).unwrap(),
            bootnodes: vec![bootnode.local_enr().to_base64()],
            peers_file: Some(dir.path().join(kept)),
            ..NetworkConfig::loopback()
        })
        .await;
        node.until_peers(peers.len()).await;
        assert_eq!(node.handle.traffic().await.unwrap().connected.inbound, 0);
        node.handle.shutdown().await;
        for (peer, _) in &peers {
            peer.until_peers(0).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_boole_a_node_that_knows_only_alan_is_not_dialled() {
    let bootnode = discovery(CombinedKey::generate_secp256k1(), |_| {}).await;
    let (_old, record) = peer(&bootnode, ALAN, Some(ALAN)).await;
    let node = after_boole(NetworkConfig::loopback()).await;
    node.handle.meet(vec![record.local_enr().to_base64()]).await.unwrap();
    let traffic = node.handle.traffic().await.unwrap();
    assert!(traffic.records_accepted == 0 && traffic.records_of_other_networks > 0, "{traffic:?}");
}

/// ssv 2.5 wants Alan's or Boole's domain in the first entry, Anchor 1.5 the one in force in either.
#[tokio::test(flavor = "multi_thread")]
async fn our_record_has_the_domain_in_force_where_the_others_look_for_it() {
    let domains = |node: &Node| {
        let record: Enr = node.handle.local_enr().parse().unwrap();
        ["domaintype", "next_domaintype"].map(|name| record.get_decodable::<[u8; 4]>(name).unwrap().unwrap())
    };
    assert_eq!(domains(&Node::join(None).await)[0], ALAN);
    assert_eq!(domains(&after_boole(NetworkConfig::loopback()).await), [BOOLE; 2]);
}
