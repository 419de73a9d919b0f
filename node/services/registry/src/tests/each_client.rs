//! Following with the habits of each real execution client.

use test_support::execution::habits::Habits;

use super::completeness::chain;
use super::following::{Node, short_chain, timing};
use super::*;
use crate::follower::probe::Probe;
use crate::follower::status::Problem;

test_support::with_each_execution_client!(
    history_new_blocks_and_a_reorganisation_are_followed,
    its_pruned_blocks_come_from_a_history_client,
    it_is_waited_for_while_it_syncs_anew,
);

async fn history_new_blocks_and_a_reorganisation_are_followed(habits: Habits) {
    for url in [Running::http, Running::ws] {
        let (backend, dir) = (Backend::of(habits, chain()), tempfile::tempdir().unwrap());
        let server = Running::start(&backend).await;
        let node = Node::start(dir.path(), 1, vec![url(&server)], &Spy::new());
        node.at_head(&backend).await;
        backend.change(|chain| chain.mine(&[removal(owner(1), &FOUR, 51)]));
        node.at_head(&backend).await;
        assert_eq!(node.registry.set().own_active().count(), 1);
        backend.change(|chain| {
            chain.fork(1);
            chain.mine_empty(2);
        });
        node.at_head(&backend).await;
        assert_eq!(node.registry.set().own_active().count(), 2);
        node.kill().await;
    }
}

async fn its_pruned_blocks_come_from_a_history_client(habits: Habits) {
    let (backend, dir) = (Backend::of(habits, chain()), tempfile::tempdir().unwrap());
    backend.script().keeps = Some(100);
    let server = Running::start(&backend).await;
    let history = Running::start(&Backend::of(habits, chain())).await;
    let with_history = |follower: crate::follower::Follower| follower.with_history_urls(&[history.http()]);
    let node = Node::start_as(dir.path(), vec![server.http()], timing(), with_history);
    node.at_head(&backend).await;
    assert_eq!(node.registry.set().own_active().count(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_at_block_0_is_syncing_whatever_it_says() {
    let backend = Backend::new(short_chain(5));
    let hidden = backend.chain().head();
    backend.script().hidden = hidden;
    backend.script().code = false;
    let server = Running::start(&backend).await;
    let probe = Probe::connect(&server.http(), &rules(), timing().request).await.unwrap();
    assert_eq!((probe.head, probe.lags, probe.syncing.to_string().as_str()), (0, true, "syncing"));
    let history = Probe::history(&server.http(), &rules(), timing().request).await.unwrap_err();
    assert!(history.to_string().contains("still syncing"), "{history}");
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.until(|status| matches!(status.problem, Some(Problem::ClientSyncing { .. }))).await;
}

/// With an empty database it has block 0, no contract, and no distance to tell.
async fn it_is_waited_for_while_it_syncs_anew(habits: Habits) {
    let (backend, dir) = (Backend::of(habits, short_chain(5)), tempfile::tempdir().unwrap());
    let wipe = |is_empty: bool| {
        let hidden = if is_empty { backend.chain().head() } else { 0 };
        let mut script = backend.script();
        (script.hidden, script.is_syncing, script.code) = (hidden, is_empty, !is_empty);
    };
    let waits = async |node: &Node| {
        let status = node.until(|status| matches!(status.problem, Some(Problem::ClientSyncing { .. }))).await;
        assert!(status.problem.unwrap().to_string().ends_with("is syncing"));
    };
    wipe(true);
    let server = Running::start(&backend).await;
    assert!(Probe::connect(&server.http(), &rules(), timing().request).await.unwrap().lags);
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    waits(&node).await;
    wipe(false);
    let before = node.at_head(&backend).await;

    let address = server.stop().await;
    node.until(|status| matches!(status.problem, Some(Problem::Unreachable { .. }))).await;
    wipe(true);
    let _server = Running::start_at(&backend, address).await;
    waits(&node).await;
    wipe(false);
    assert_eq!(node.at_head(&backend).await.digest, before.digest);
}
