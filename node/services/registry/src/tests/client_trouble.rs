//! Execution clients that are ill: the node degrades and says why; it ends only for what an operator must
//! decide.

use super::following::{Node, followed, served, short_chain, timing};
use super::*;
use crate::error::RegistryError;
use crate::follower::handle::{Registry, RegistryConfig};
use crate::follower::status::Problem;

#[tokio::test(flavor = "multi_thread")]
async fn a_client_of_another_chain_is_for_the_operator_to_decide() {
    let (backend, server, dir) = served(short_chain(5)).await;
    backend.script().chain_id = 5;
    let error = Node::start(dir.path(), 1, vec![server.http()], &Spy::new()).ended().await;
    assert!(matches!(error, RegistryError::OtherChain { found: 5, expected: 31337, .. }));
    assert!(error.operator_must_decide());
    assert!(error.to_string().contains("`execution.urls`"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_without_code_is_for_the_operator_to_decide() {
    let (backend, server, dir) = served(short_chain(5)).await;
    backend.script().code = false;
    let error = Node::start(dir.path(), 1, vec![server.ws()], &Spy::new()).ended().await;
    assert!(matches!(error, RegistryError::NoContract { .. }) && error.operator_must_decide());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_of_another_chain_ends_the_start_only_if_all_are() {
    let (wrong, wrong_server, dir) = served(short_chain(5)).await;
    wrong.script().chain_id = 5;
    let both = vec![wrong_server.http(), wrong_server.ws()];
    assert!(Node::start(dir.path(), 1, both, &Spy::new()).ended().await.operator_must_decide());

    let (right, server, _) = served(short_chain(5)).await;
    right.script().status = Some(503);
    let node = Node::start(dir.path(), 1, vec![server.http(), wrong_server.http()], &Spy::new());
    node.until(|status| status.problem.as_ref().is_some_and(|problem| *problem != Problem::Starting)).await;
    right.script().status = None;
    node.at_head(&right).await;
    node.kill().await;

    let node = Node::start(dir.path(), 1, vec![wrong_server.http(), server.http()], &Spy::new());
    right.change(|chain| chain.mine(&[]));
    node.at_head(&right).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_the_state_of_a_contract_that_was_read_before_is_waited_for() {
    let (backend, server, dir, node) = followed(short_chain(5)).await;
    node.kill().await;
    backend.script().code = false;
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.until(|status| matches!(status.problem, Some(Problem::NotUsable { .. }))).await;
    backend.script().code = true;
    node.at_head(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_the_state_in_the_last_blocks_of_its_sync_is_waited_for() {
    let (backend, server, dir) = served(short_chain(5)).await;
    backend.script().code = false;
    backend.script().behind = 3;
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.until(|status| matches!(status.problem, Some(Problem::NotUsable { .. }))).await;
    backend.script().code = true;
    backend.script().behind = 0;
    node.at_head(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_changes_its_chain_later_is_passed_over() {
    let (backend, server, _dir, node) = followed(short_chain(5)).await;
    let address = server.stop().await;
    node.until(|status| matches!(status.problem, Some(Problem::Unreachable { .. }))).await;
    backend.script().chain_id = 5;
    let server = Running::start_at(&backend, address).await;
    node.until(|status| matches!(status.problem, Some(Problem::NotUsable { .. }))).await;
    backend.script().chain_id = 31337;
    backend.change(|chain| chain.mine(&[]));
    node.at_head(&backend).await;
    drop(server);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_is_down_at_the_start_is_waited_for() {
    let backend = Backend::new(short_chain(5));
    let address = Running::start(&backend).await.stop().await;
    let dir = tempfile::tempdir().unwrap();
    let url = format!("http://{address}").parse().unwrap();
    let node = Node::start(dir.path(), 1, vec![url], &Spy::new());
    node.until(|status| matches!(status.problem, Some(Problem::Unreachable { .. }))).await;
    let _server = Running::start_at(&backend, address).await;
    node.at_head(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_client_that_can_be_used_is_used() {
    let (ahead, behind) = (Backend::new(short_chain(5)), Backend::new(short_chain(5)));
    behind.script().behind = 100;
    let (first, second) = (Running::start(&behind).await, Running::start(&ahead).await);
    let dir = tempfile::tempdir().unwrap();
    let (_socket, nowhere) = test_support::http::silent_port();
    let nowhere = nowhere.parse().unwrap();
    let urls = vec![nowhere, first.http(), second.http()];
    let node = Node::start(dir.path(), 1, urls, &Spy::new());
    let status = node.at_head(&ahead).await;
    assert_eq!(status.endpoint, Some(format!("http://{}", second.address)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_client_that_is_syncing_is_waited_for() {
    let (backend, server, dir) = served(short_chain(5)).await;
    backend.script().behind = 100;
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.until(|status| matches!(status.problem, Some(Problem::ClientSyncing { behind: 100, .. }))).await;
    backend.script().behind = 0;
    node.at_head(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_falls_behind_what_was_read_is_waited_for() {
    let (backend, server, dir) = served(short_chain(5)).await;
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    let before = node.at_head(&backend).await;
    backend.script().hidden = 3;
    let behind = node.until(|status| matches!(status.problem, Some(Problem::ClientBehind { .. }))).await;
    assert_eq!((behind.block, behind.digest), (before.block, before.digest), "nothing is taken back");
    backend.script().hidden = 0;
    node.at_head(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_stands_still_is_left_for_one_that_goes_on() {
    let (halted, alive) = (Backend::new(short_chain(5)), Backend::new(short_chain(5)));
    let (first, second) = (Running::start(&halted).await, Running::start(&alive).await);
    let dir = tempfile::tempdir().unwrap();
    let timing =
        crate::follower::handle::Timing { late_after: std::time::Duration::from_secs(600), ..timing() };
    let urls = vec![first.http(), second.http()];
    let node = Node::start_with(dir.path(), 1, urls, &Spy::new(), rules(), timing);
    assert_eq!(node.at_head(&halted).await.endpoint, Some(format!("http://{}", first.address)));
    // It answers as before, and its newest block is of an hour ago.
    halted.change(|chain| chain.shift(-3600));
    alive.change(|chain| chain.mine_empty(2));
    assert_eq!(node.at_head(&alive).await.endpoint, Some(format!("http://{}", second.address)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_client_of_no_use_is_left_when_its_name_points_elsewhere() {
    for (is_socket, is_behind) in [(false, false), (false, true), (true, false), (true, true)] {
        let (old, old_server, dir) = served(short_chain(5)).await;
        let (new, new_server, _) = served(short_chain(5)).await;
        let url = |server: &Running| if is_socket { server.ws() } else { server.http() };
        let address = |server: &Running| url(server).origin().ascii_serialization();
        let name = test_support::http::Name::of(&address(&old_server)).await;
        let pause = std::time::Duration::from_millis(200);
        let timing =
            crate::follower::handle::Timing { leave_after: pause, poll_with_subscription: pause, ..timing() };
        let urls = vec![name.url.parse().unwrap()];
        let node = Node::start_with(dir.path(), 1, urls, &Spy::new(), rules(), timing);
        node.at_head(&old).await;
        name.point_at(&address(&new_server));
        if is_behind {
            old.script().hidden = 3;
        } else {
            old.change(|chain| chain.shift(-3600));
        }
        new.change(|chain| chain.mine(&[]));
        let followed = tokio::time::timeout(std::time::Duration::from_secs(30), node.at_head(&new)).await;
        assert!(followed.is_ok(), "socket: {is_socket}, behind: {is_behind}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_head_is_no_healthy_one() {
    let (backend, server, dir) = served(short_chain(5)).await;
    let mut timing = timing();
    timing.stale_after = std::time::Duration::ZERO;
    // The blocks of the test chain are from the future by their number of seconds; an hour ago is older than
    // that.
    backend.change(|chain| chain.shift(-3600));
    let node = Node::start_with(dir.path(), 1, vec![server.http()], &Spy::new(), rules(), timing);
    let stale = node.until(|status| matches!(status.problem, Some(Problem::HeadStale { .. }))).await;
    assert!(stale.digest.is_some(), "what it has is read all the same");
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_that_a_range_left_out_are_found_by_the_bloom_filter() {
    let (backend, server, dir) = served(short_chain(5)).await;
    backend.script().omitted = Some(2);
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.at_head(&backend).await;
    assert!(node.registry.set().validator(&key(50)).is_some());

    // Without a filter, every block with transactions is read.
    backend.change(|chain| chain.blind_blooms = true);
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.at_head(&backend).await;
    assert!(node.registry.set().validator(&key(50)).is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_that_contradict_each_other_are_asked_for_again() {
    // Near the head every header tells, deep in the past the last one of each range does.
    for (depth, most_blocks) in [(5, 2), (100, 1)] {
        let mut chain = short_chain(5);
        chain.mine_empty(depth);
        let (backend, server, dir) = served(chain).await;
        backend.script().renamed = Some(2);
        backend.script().most_blocks = most_blocks;
        let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
        node.until(|status| matches!(status.problem, Some(Problem::Inconsistent { .. }))).await;
        assert!(node.registry.set().validators().is_empty());
        backend.script().renamed = None;
        node.at_head(&backend).await;
        assert!(node.registry.set().validator(&key(50)).is_some());
    }
}

#[test]
fn urls_are_checked_before_anything_else() {
    let dir = tempfile::tempdir().unwrap();
    let open = |urls: &[&str]| {
        let config = RegistryConfig {
            folder: dir.path().to_owned(),
            rules: rules(),
            urls: urls.iter().map(|url| url.parse().unwrap()).collect(),
            operator_key_text: operator_text(1),
            timing: timing(),
        };
        Registry::open(config, Arc::new(Opener(OperatorId(1))), Spy::new()).err()
    };
    assert!(matches!(open(&[]), Some(RegistryError::Urls(_))));
    assert!(matches!(open(&["ftp://127.0.0.1"]), Some(RegistryError::Urls(_))));
    assert!(open(&["http://127.0.0.1:8545"]).is_none());
}

/// It answers every question that a connection begins with, so it is the first that can be used, again and
/// again.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_has_headers_and_no_logs_is_left_for_one_that_has_both() {
    let (ill, well) = (Backend::new(short_chain(5)), Backend::new(short_chain(5)));
    let (first, second) = (Running::start(&ill).await, Running::start(&well).await);
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(dir.path(), 1, vec![first.http(), second.http()], &Spy::new());
    node.at_head(&ill).await;
    ill.script().refuses_logs = true;
    for backend in [&ill, &well] {
        backend.change(|chain| chain.mine(&[removal(owner(1), &FOUR, 50)]));
    }
    let reached = tokio::time::timeout(std::time::Duration::from_secs(10), node.at_head(&well)).await;
    assert!(reached.is_ok(), "the second client was never asked: {:?}", node.registry.status());
}

/// The same with a client whose answers contradict each other.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_contradicts_itself_is_left_for_one_that_does_not() {
    let (ill, well) = (Backend::new(short_chain(5)), Backend::new(short_chain(5)));
    ill.script().renamed = Some(2);
    let (first, second) = (Running::start(&ill).await, Running::start(&well).await);
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(dir.path(), 1, vec![first.http(), second.http()], &Spy::new());
    let reached = tokio::time::timeout(std::time::Duration::from_secs(10), node.at_head(&well)).await;
    assert!(reached.is_ok(), "the second client was never asked: {:?}", node.registry.status());
}
