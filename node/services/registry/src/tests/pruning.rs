//! Clients that have dropped old blocks, each in its manner, and those that are asked for these.

use std::sync::atomic::Ordering::SeqCst;

use execution::reading::ReadError;
use execution::{Clients, ContractLogs, LogsError, Query, reading};
use test_support::execution::illness::{Illness, Question, Symptom};
use test_support::execution::pruning::Pruning;
use url::Url;

use super::completeness::{LOST, chain};
use super::following::{Node, followed, served, timing};
use super::*;
use crate::follower::handle::Timing;
use crate::follower::status::Problem;

/// Of the 244 blocks of the chain.
const KEPT: u64 = 100;

fn prune(backend: &Backend, pruning: Pruning) {
    let mut script = backend.script();
    (script.keeps, script.pruning, script.receipts) = (Some(KEPT), pruning, true);
}

/// Each manner, with all blocks proven at once or the last 20 only.
fn cases() -> impl Iterator<Item = (Pruning, u64)> {
    Pruning::ALL.into_iter().flat_map(|pruning| [(pruning, u64::MAX), (pruning, 20)])
}

fn start(dir: &std::path::Path, urls: Vec<Url>, history: &[Url], proven_first: u64) -> Node {
    let timing = Timing { proven_first, ..timing() };
    Node::start_as(dir, urls, timing, |follower| follower.with_history_urls(history))
}

async fn refuses_its_client(node: &Node) {
    node.until(|status| matches!(status.problem, Some(Problem::NotUsable { .. }))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_manner_of_pruning_is_believed_at_a_first_start() {
    for ((pruning, proven_first), bare_headers) in cases().flat_map(|case| [(case, false), (case, true)]) {
        let (backend, server, dir) = served(chain()).await;
        prune(&backend, pruning);
        backend.script().bare_headers = bare_headers;
        let node = start(dir.path(), vec![server.http()], &[], proven_first);
        refuses_its_client(&node).await;
        let proven = node.registry.completeness().borrow().proven;
        assert_eq!((node.registry.status().block, proven), (None, None), "{pruning:?}");
        node.kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_the_method_for_receipts_is_found_to_be_pruned_too() {
    for proven_first in [u64::MAX, 20] {
        let (backend, server, dir) = served(chain()).await;
        backend.script().keeps = Some(KEPT);
        refuses_its_client(&start(dir.path(), vec![server.http()], &[], proven_first)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_long_pause_the_gap_is_noticed_and_a_history_client_fills_it() {
    for pruning in Pruning::ALL {
        let (backend, server, dir, node) = followed(chain()).await;
        let before = node.registry.status().block;
        node.kill().await;
        let (whole, history, _) = served(chain()).await;
        for backend in [&backend, &whole] {
            backend.change(|chain| chain.mine(&[removal(owner(1), &FOUR, 51)]));
            backend.change(|chain| chain.mine_empty(2 * KEPT));
        }
        prune(&backend, pruning);
        let node = start(dir.path(), vec![server.http()], &[], u64::MAX);
        refuses_its_client(&node).await;
        assert_eq!(node.registry.status().block, before, "{pruning:?}");
        node.kill().await;
        let node = start(dir.path(), vec![server.http()], &[history.http()], u64::MAX);
        node.at_head(&backend).await;
        assert_eq!(node.registry.set().own_active().count(), 1, "{pruning:?}");
        node.kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_history_client_is_asked_for_old_blocks_only_and_checked_as_any() {
    let digest = followed(chain()).await.3.registry.status().digest;
    for (pruning, proven_first) in cases() {
        let (backend, server, dir) = served(chain()).await;
        prune(&backend, pruning);
        let (whole, history, _) = served(chain()).await;
        whole.script().omitted = Some(LOST);
        let node = start(dir.path(), vec![server.http()], &[history.http()], proven_first);
        node.proven().await;
        node.until(|status| status.digest == digest).await;
        assert_eq!(node.registry.completeness().borrow().holes, 1, "{pruning:?}");
        let highest = whole.highest_asked.load(SeqCst);
        assert!((LOST..=backend.chain().head() - KEPT).contains(&highest), "{pruning:?}: {highest}");
        node.kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_history_client_is_left_alone_while_an_ordinary_one_has_the_blocks() {
    let (backend, server, dir) = served(chain()).await;
    prune(&backend, Pruning::Geth);
    let ((_, spare, _), (whole, history, _)) = (served(chain()).await, served(chain()).await);
    let node = start(dir.path(), vec![server.http(), spare.http()], &[history.http()], u64::MAX);
    node.at_head(&backend).await;
    assert_eq!((node.registry.set().own_active().count(), whole.highest_asked.load(SeqCst)), (2, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_history_client_that_fails_is_named_without_its_secrets() {
    let mut fork = chain();
    fork.fork(fork.head() - 1);
    fork.mine_empty(300);
    let ((_, forked, _), (other, of_other_chain, _)) = (served(fork).await, served(chain()).await);
    other.script().chain_id = 5;
    let (_socket, nowhere) = test_support::http::silent_port();
    let cases = [
        (forked.http(), "a different chain"),
        (of_other_chain.http(), "chain 5"),
        (nowhere.parse().unwrap(), "failed"),
    ];
    for ((mut url, words), proven_first) in
        cases.into_iter().flat_map(|case| [(case.clone(), u64::MAX), (case, 20)])
    {
        let (backend, server, dir) = served(chain()).await;
        prune(&backend, Pruning::Besu);
        url.set_username("user").and(url.set_password(Some("secret"))).unwrap();
        url.set_query(Some("key=secret"));
        let node = start(dir.path(), vec![server.http()], &[url.clone()], proven_first);
        let status = node.until(|status| matches!(status.problem, Some(Problem::Unreachable { .. }))).await;
        let problem = status.problem.unwrap().to_string();
        assert!(
            problem.contains(words) && problem.contains(&format!(":{}", url.port().unwrap())),
            "{problem}"
        );
        assert!(!problem.contains("secret") && status.block.is_none(), "{problem}");
        node.kill().await;
    }
}

/// As Erigon does, which answers a question by hash from its index.
#[tokio::test(flavor = "multi_thread")]
async fn an_index_that_is_asked_twice_proves_nothing() {
    for receipts in [false, true] {
        let mut chain = chain();
        chain.mine_among(&[removal(owner(1), &FOUR, 51)], 200);
        let lost = chain.head();
        chain.mine_empty(10);
        let (backend, server, dir) = served(chain).await;
        (backend.script().omitted, backend.script().index_alone) = (Some(lost), true);
        backend.script().receipts = receipts;
        let node = start(dir.path(), vec![server.http()], &[], u64::MAX);
        node.at_head(&backend).await;
        assert_eq!(node.registry.set().own_active().count(), 1, "with receipts: {receipts}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_start_does_not_go_by_an_index_that_was_dropped() {
    let (backend, server, dir) = served(chain()).await;
    (backend.script().holes, backend.script().receipts) = (1, true);
    let node = start(dir.path(), vec![server.http()], &[], 20);
    node.proven().await;
    assert_eq!(
        (node.registry.set().own_active().count(), node.registry.completeness().borrow().repaired),
        (2, 0)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_oldest_block_is_found_and_a_failing_client_is_not_called_pruned() {
    let mut busy = Chain::new();
    (0..300).for_each(|_| busy.mine_among(&[], 1));
    let (backend, server, _) = served(busy).await;
    let client = Clients::new(&[server.http()], timing().request).connect(0).await.unwrap();
    let head = client.head().await.unwrap();
    backend.script().receipts = true;
    assert_eq!(reading::oldest_block(&client, 1, &head).await.unwrap(), 1);
    for pruning in Pruning::ALL {
        prune(&backend, pruning);
        assert_eq!(reading::oldest_block(&client, 1, &head).await.unwrap(), 201, "{pruning:?}");
        assert!(!reading::can_read(&client, 200, &head).await.unwrap(), "{pruning:?}");
        assert!(reading::can_read(&client, 201, &head).await.unwrap(), "{pruning:?}");
        let has_headers =
            matches!(pruning, Pruning::Silent | Pruning::Erigon | Pruning::Nethermind | Pruning::Reth);
        assert_eq!(reading::old_header(&client, 200, &head).await.unwrap().is_some(), has_headers);
    }
    backend.script().refuses_logs = true;
    assert!(reading::oldest_block(&client, 1, &head).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_read_past_a_pruned_client_or_not_at_all() {
    for pruning in Pruning::ALL {
        let ((backend, server, _), (_, history, _)) = (served(chain()).await, served(chain()).await);
        prune(&backend, pruning);
        let mut logs = ContractLogs::new(&[server.http()], rules(), timing().request).unwrap();
        let refused = logs.of_owner(owner(1), drop).await;
        assert!(matches!(refused, Err(LogsError::Pruned { .. })), "{pruning:?}: {refused:?}");
        let found = logs.with_history(&[history.http()]).of_owner(owner(1), drop).await.unwrap();
        assert_eq!(found.logs.iter().map(|log| log.block.number).collect::<Vec<_>>(), [2, LOST]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spare_counts_as_down_from_its_second_failure_in_a_row() {
    let (backend, server, _) = served(chain()).await;
    prune(&backend, Pruning::Besu);
    let (whole, spare, _) = served(chain()).await;
    let urls = [server.http(), spare.http()];
    let client = Clients::new(&urls, timing().request).connect(0).await.unwrap();
    let head = client.head().await.unwrap();
    let query = Query::all(contract());
    let read = async || reading::read(&client, &query, None, 1..=LOST, &head).await;
    let illness = Some(Illness { questions: &[Question::Header], symptom: Symptom::Garbage });

    for _ in 0..2 {
        whole.script().illness = None;
        read().await.unwrap();
        whole.script().illness = illness;
        let failed = read().await;
        assert!(matches!(failed, Err(ReadError::Call(_))), "{failed:?}");
    }
    let failed = read().await;
    assert!(matches!(failed, Err(ReadError::Pruned(1))), "{failed:?}");
    assert!(reading::old_header(&client, 1, &head).await.unwrap().is_none());

    let mut logs = ContractLogs::new(&urls, rules(), timing().request).unwrap();
    let refused = logs.of_owner(owner(1), drop).await;
    assert!(matches!(refused, Err(LogsError::Pruned { .. })), "{refused:?}");
}
