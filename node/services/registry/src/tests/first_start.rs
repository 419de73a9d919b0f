//! A first start on a long history: duties begin when the logs are read, and the headers follow.

use super::completeness::{LOST, chain, repaired};
use super::following::{Node, followed, served, timing};
use super::keeping::{events, fresh, setup, with_operators};
use super::*;
use crate::follower::handle::Timing;
use crate::follower::status::Problem;
use crate::keeper::{Keeper, Range};

/// Only the last 20 blocks are proven before the duties begin. The rest is read from the client's index, as
/// on a public network.
pub(super) fn start(dir: &std::path::Path, server: &Running, spy: &Arc<Spy>) -> Node {
    let timing = Timing { proven_first: 20, ..timing() };
    Node::start_with(dir, 1, vec![server.http()], spy, rules(), timing)
}

#[tokio::test(flavor = "multi_thread")]
async fn duties_begin_before_a_long_history_is_proven_and_what_was_missing_is_found_then() {
    let (backend, server, dir) = served(chain()).await;
    (backend.script().omitted, backend.script().receipts) = (Some(LOST), true);
    let spy = Spy::new();
    let node = start(dir.path(), &server, &spy);
    repaired(&node).await;
    node.at_head(&backend).await;
    assert_eq!(node.registry.set().own_active().count(), 2);
    let (known, missing) = (vec![place(50, 1)], vec![place(51, 1)]);
    assert_eq!(spy.asked(), [Asked::Arm(known, Arming::Anew), Asked::Arm(missing, Arming::Anew)]);
    let known = *node.registry.completeness().borrow();
    assert_eq!((known.holes, known.proven), (1, Some(backend.chain().head())));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_that_is_missing_among_the_newest_is_found_before_the_duties_begin() {
    let mut chain = chain();
    chain.mine(&[removal(owner(1), &FOUR, 51)]);
    chain.mine_empty(10);
    let (backend, server, dir) = served(chain).await;
    (backend.script().omitted, backend.script().receipts) = (Some(244), true);
    let spy = Spy::new();
    let node = start(dir.path(), &server, &spy);
    node.at_head(&backend).await;
    assert_eq!(node.registry.set().own_active().count(), 1);
    assert_eq!(node.registry.completeness().borrow().holes, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_old_receipts_is_not_begun_with() {
    let (backend, server, dir) = served(chain()).await;
    (backend.script().pruned_below, backend.script().receipts) = (100, true);
    let node = start(dir.path(), &server, &Spy::new());
    node.until(|status| matches!(status.problem, Some(Problem::NotUsable { .. }))).await;
    assert!(node.registry.set().operators().is_empty(), "it is not believed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_follows_reads_headers_however_long_it_was_away() {
    let (backend, server, dir, node) = followed(chain()).await;
    node.kill().await;
    backend.change(|chain: &mut Chain| {
        chain.mine(&[removal(owner(1), &FOUR, 51)]);
        chain.mine_empty(100);
    });
    backend.script().omitted = Some(244);
    let node = start(dir.path(), &server, &Spy::new());
    node.at_head(&backend).await;
    assert_eq!(node.registry.set().own_active().count(), 1);
    let known = *node.registry.completeness().borrow();
    assert_eq!((known.holes, known.repaired), (1, 0));
}

#[test]
fn that_a_history_is_not_proven_is_remembered() {
    let (dir, _spy, mut keeper) = fresh();
    keeper.apply(&Range { is_proven: false, ..events(1, operators(4)) }).unwrap();
    keeper.apply(&events(2, vec![])).unwrap();
    assert!(!keeper.is_proven());
    drop(keeper);
    assert!(!Keeper::open(&setup(dir.path(), 1, &Spy::new())).unwrap().is_proven());
}

#[test]
fn a_range_that_is_not_applied_takes_no_proof_away() {
    let (_dir, _spy, mut keeper) = with_operators(4);
    keeper.break_disk();
    let unproven = Range { is_proven: false, ..events(2, vec![]) };
    assert!(keeper.apply(&unproven).is_err());
    assert!(keeper.is_proven());
}
