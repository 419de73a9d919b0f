//! A node comes back although its bootnodes are down.

use std::fs;
use std::path::Path;
use std::time::Duration;

use network::NetworkConfig;
use types::SsvFork;

use crate::support::{Node, other_rules, restarting, rules, topic, within};

fn keeping(file: &Path) -> NetworkConfig {
    NetworkConfig { peers_file: Some(file.to_owned()), ..NetworkConfig::loopback() }
}

async fn join(config: NetworkConfig) -> Node {
    let node = Node::start(config, rules()).await;
    node.handle.subscribe([topic(114)]).await.unwrap();
    node
}

async fn until(mut holds: impl AsyncFnMut() -> bool) {
    within(async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
}

/// A running node that has saved this peer.
async fn saving(file: &Path, peer: &Node) -> Node {
    let record = peer.handle.local_enr();
    let node = join(NetworkConfig { bootnodes: vec![record.clone()], ..keeping(file) }).await;
    until(async || fs::read_to_string(file).is_ok_and(|text| text.contains(&record))).await;
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_node_and_its_search_find_the_peers_without_a_bootnode() {
    let dir = tempfile::tempdir().unwrap();
    let (file, peer) = (dir.path().join("peers"), Node::join(None).await);
    saving(&file, &peer).await.handle.shutdown().await;

    let config = keeping(&file);
    let mut search = config.under_another_name(SsvFork::Alan);
    let mut again = Node::start(config, rules()).await;
    search.bootnodes = again.handle.known().await.unwrap();
    assert_eq!(search.peers_file, None);
    join(search).await.until_connected(peer.id()).await;
    let dialled = again.handle.traffic().await.unwrap().connected.outbound;
    assert_eq!(dialled, 0, "nobody is sought under the own name meanwhile");

    again.handle.subscribe([topic(114)]).await.unwrap();
    again.until_connected(peer.id()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_saves_the_peers_but_no_temporary_name() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("peers");
    let node = join(keeping(&file)).await;
    let (search, peer) = (keeping(&file).under_another_name(SsvFork::Alan), NetworkConfig::loopback());
    let (search, peer) = (join(search).await, join(peer).await);
    node.handle.meet(vec![search.handle.local_enr(), peer.handle.local_enr()]).await.unwrap();
    node.until_peers(2).await;
    node.handle.shutdown().await;
    until(async || file.exists()).await;
    let known = Node::start(keeping(&file), rules()).await.handle.known().await.unwrap();
    assert_eq!(known, [peer.handle.local_enr()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_without_peers_leaves_the_file_and_another_network_takes_nothing_from_it() {
    let dir = tempfile::tempdir().unwrap();
    let (file, peer) = (dir.path().join("peers"), Node::join(None).await);
    saving(&file, &peer).await.handle.shutdown().await;
    peer.handle.shutdown().await;
    let before = fs::read(&file).unwrap();
    for (rules, known) in [(rules(), 1), (other_rules(), 0)] {
        let alone = Node::start(keeping(&file), rules).await;
        assert_eq!(alone.handle.known().await.unwrap().len(), known);
        alone.handle.shutdown().await;
        assert_eq!(fs::read(&file).unwrap(), before);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_cannot_be_written_stops_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let peer = Node::join(None).await;
    let config = keeping(&dir.path().join("missing/peers"));
    let node = join(NetworkConfig { bootnodes: vec![peer.handle.local_enr()], ..config }).await;
    node.until_peers(1).await;
    node.handle.shutdown().await;
}

/// The first start after an upgrade.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_file_the_search_learns_of_peers_that_ask_the_own_name() {
    let with_ports = restarting(78);
    let (before, peer) = (join(with_ports(0, 0)).await, Node::join(None).await);
    let record: enr::Enr<enr::CombinedKey> = before.handle.local_enr().parse().unwrap();
    peer.handle.meet(vec![before.handle.local_enr()]).await.unwrap();
    peer.until_peers(1).await;
    before.handle.shutdown().await;

    let own = Node::start(with_ports(record.tcp4().unwrap(), record.udp4().unwrap()), rules()).await;
    own.handle.withdraw().await.unwrap();
    let mut search = join(NetworkConfig::loopback().under_another_name(SsvFork::Alan)).await;
    until(async || !own.handle.known().await.unwrap().is_empty()).await;
    search.handle.meet(own.handle.known().await.unwrap()).await.unwrap();
    search.until_connected(peer.id()).await;
    assert_eq!(*own.handle.connected().borrow(), 0);
}
