//! Nothing that the contract said is missing, whatever an execution client leaves out now or left out before.

use std::sync::atomic::Ordering;

use execution::BlockRef;

use super::following::{Node, served, timing};
use super::keeping::setup;
use super::*;
use crate::follower::status::Problem;
use crate::keeper::{Keeper, Range};
use execution::{ContractLogs, LogsError};

/// Two validators, the second in a block far below the head.
pub(super) fn chain() -> Chain {
    let mut chain = Chain::new();
    chain.mine(&operators(4));
    chain.mine(&[registration(owner(1), 0, &FOUR, 50)]);
    chain.mine_empty(40);
    chain.mine(&[registration(owner(1), 1, &FOUR, 51)]);
    chain.mine_empty(200);
    chain
}

pub(super) const LOST: u64 = 43;

#[tokio::test(flavor = "multi_thread")]
async fn a_block_that_is_missing_from_the_index_is_found_in_the_history() {
    for receipts in [false, true] {
        let (backend, server, dir) = served(chain()).await;
        (backend.script().omitted, backend.script().receipts) = (Some(LOST), receipts);
        let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
        node.at_head(&backend).await;
        assert_eq!(node.registry.set().own_active().count(), 2, "with receipts: {receipts}");
        let known = *node.registry.completeness().borrow();
        assert_eq!((known.holes, known.proven), (1, Some(backend.chain().head())));
    }
}

/// As Reth and Erigon did: no logs, and no error.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_old_receipts_is_recognised_and_another_one_is_asked() {
    let (pruned, whole) = (Backend::new(chain()), Backend::new(chain()));
    (pruned.script().pruned_below, pruned.script().receipts) = (100, true);
    whole.script().receipts = true;
    let (first, second) = (Running::start(&pruned).await, Running::start(&whole).await);
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(dir.path(), 1, vec![first.http()], &Spy::new());
    let status = node.until(|status| matches!(status.problem, Some(Problem::NotUsable { .. }))).await;
    assert!(status.problem.unwrap().to_string().contains(&first.address.to_string()), "it is named");
    assert!(node.registry.set().operators().is_empty(), "it is not believed");
    node.kill().await;
    let node = Node::start(dir.path(), 1, vec![first.http(), second.ws()], &Spy::new());
    node.at_head(&whole).await;
    assert_eq!(node.registry.set().own_active().count(), 2);
}

/// Writes a registry as an older version did that missed a block.
fn with_a_hole(dir: &std::path::Path, chain: &Chain, removed: bool) {
    let mut keeper = Keeper::open(&setup(dir, 1, &Spy::new())).unwrap();
    let at = |number| BlockRef { number, hash: chain.hash(number) };
    let range = |number, all: Vec<contracts_abi::RegistryEvent>| {
        let mut range: Range = super::keeping::events(number, all);
        range.end = at(number);
        range.blocks.iter_mut().for_each(|block| block.block = at(number));
        range
    };
    keeper.apply(&range(1, operators(4))).unwrap();
    let mut known = vec![registration(owner(1), 0, &FOUR, 50)];
    if removed {
        known.push(registration(owner(1), 1, &FOUR, 52));
    }
    keeper.apply(&range(2, known)).unwrap();
    keeper.apply(&range(100, vec![])).unwrap();
    keeper.finish_sync().unwrap();
    drop(keeper);
    super::forget_the_proof(dir);
}

/// Waits until something that was stored is put right.
pub(super) async fn repaired(node: &Node) {
    let mut completeness = node.registry.completeness();
    let repaired = completeness.wait_for(|known| known.repaired == 1);
    assert!(tokio::time::timeout(std::time::Duration::from_secs(120), repaired).await.unwrap().is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hole_that_an_older_version_left_is_found_and_duties_go_on_meanwhile() {
    let chain = chain();
    let dir = tempfile::tempdir().unwrap();
    with_a_hole(dir.path(), &chain, false);
    let backend = Backend::new(chain);
    let server = Running::start(&backend).await;
    let spy = Spy::new();
    let node = Node::start(dir.path(), 1, vec![server.http()], &spy);
    assert_eq!(node.registry.set().own_active().count(), 1);
    repaired(&node).await;
    node.at_head(&backend).await;
    assert_eq!(node.registry.set().own_active().count(), 2);
    let (old, found) = (vec![place(50, 1)], vec![place(51, 1)]);
    assert_eq!(spy.asked(), [Asked::Arm(old, Arming::Resume), Asked::Arm(found, Arming::Anew)]);
    let digest = node.registry.status().digest;
    node.kill().await;
    assert!(!dir.path().join("registry.check").exists());

    // It is done once.
    let node = Node::start(dir.path(), 1, vec![server.http()], &spy);
    node.at_head(&backend).await;
    backend.change(|chain| chain.mine(&[]));
    node.at_head(&backend).await;
    let known = *node.registry.completeness().borrow();
    assert_eq!((known.repaired, known.proven), (0, Some(backend.chain().head())));
    let fresh = tempfile::tempdir().unwrap();
    backend.change(|chain| chain.fork(1));
    backend.change(|chain| chain.mine_empty(1));
    let other = Node::start(fresh.path(), 2, vec![server.http()], &Spy::new());
    assert_eq!(other.at_head(&backend).await.digest, node.at_head(&backend).await.digest);
    assert!(digest.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_validator_that_turns_out_to_be_gone_stops() {
    let chain = chain();
    let dir = tempfile::tempdir().unwrap();
    // It knows validator 52, which nobody registered on this chain.
    with_a_hole(dir.path(), &chain, true);
    let backend = Backend::new(chain);
    let server = Running::start(&backend).await;
    let spy = Spy::new();
    let node = Node::start(dir.path(), 1, vec![server.ws()], &spy);
    repaired(&node).await;
    node.at_head(&backend).await;
    assert!(node.registry.set().validator(&key(52)).is_none());
    assert!(spy.asked().contains(&Asked::Disarm(vec![place(52, 1)])));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_is_learnt_once_and_not_with_each_question() {
    let (backend, server, dir) = served(chain()).await;
    backend.script().most_blocks = 10;
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.at_head(&backend).await;
    let asked = backend.log_calls.load(Ordering::SeqCst);
    assert!(asked < 60, "{asked} questions for 244 blocks");
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_are_read_without_a_registry_completely_or_not_at_all() {
    let backend = Backend::new(chain());
    (backend.script().omitted, backend.script().receipts) = (Some(LOST), true);
    let server = Running::start(&backend).await;
    let read = async |urls: Vec<url::Url>| {
        let mut logs = ContractLogs::new(&urls, rules(), timing().request)?;
        let mut last = 0;
        let found = logs.of_owner(owner(1), |progress| last = progress.block).await;
        found.inspect(|found| assert_eq!(found.end.unwrap().number, last))
    };
    let found = read(vec![server.http()]).await.unwrap();
    assert_eq!(found.logs.iter().map(|log| log.block.number).collect::<Vec<_>>(), [2, LOST]);
    assert_eq!(found.holes, [LOST]);
    backend.script().pruned_below = 100;
    let refused = read(vec![server.http()]).await.unwrap_err();
    assert!(
        matches!(&refused, LogsError::Pruned { block: 1 }) && refused.to_string().contains("receipts"),
        "{refused}"
    );
    assert!(matches!(read(vec![]).await, Err(LogsError::Urls(_))));
}
