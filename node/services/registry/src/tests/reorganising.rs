//! The chain goes another way.

use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use futures::future::BoxFuture;

use super::following::{Node, followed, served, short_chain, timing};
use super::*;
use crate::follower::status::Problem;

/// The digest of a node that only ever saw the present branch.
async fn digest_of_this_branch(backend: &Arc<Backend>, server: &Running) -> Option<types::Root> {
    let dir = tempfile::tempdir().unwrap();
    Node::start(dir.path(), 3, vec![server.http()], &Spy::new()).at_head(backend).await.digest
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reorganised_registration_is_taken_back() {
    for websocket in [false, true] {
        let (backend, server, dir) = served(short_chain(10)).await;
        backend.change(|chain| chain.mine(&[registration(owner(1), 1, &FOUR, 51)]));
        backend.change(|chain| chain.mine(&[liquidation(owner(1), &FOUR)]));
        let url = if websocket { server.ws() } else { server.http() };
        let node = Node::start(dir.path(), 1, vec![url], &Spy::new());
        node.at_head(&backend).await;
        assert_eq!(node.registry.set().own_active().count(), 0);

        backend.change(|chain| {
            chain.fork(2);
            chain.mine(&[]);
            chain.mine(&[registration(owner(1), 1, &FOUR, 52)]);
            chain.mine_empty(1);
        });
        let status = node.at_head(&backend).await;
        let active: Vec<_> = node.registry.set().own_active().map(|(row, _)| row.key).collect();
        assert_eq!(active.len(), 2);
        assert!(active.contains(&key(50)) && active.contains(&key(52)));
        assert_eq!(status.digest, digest_of_this_branch(&backend, &server).await, "websocket: {websocket}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_branch_of_the_same_length_is_noticed() {
    let (backend, server, dir) = served(short_chain(10)).await;
    backend.change(|chain| chain.mine(&[registration(owner(1), 1, &FOUR, 51)]));
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.at_head(&backend).await;
    backend.change(|chain| {
        chain.fork(1);
        chain.mine(&[registration(owner(1), 1, &FOUR, 52)]);
    });
    node.at_head(&backend).await;
    assert!(node.registry.set().validator(&key(51)).is_none());
    assert!(node.registry.set().validator(&key(52)).is_some());
}

/// A branch wins by its votes, and may have fewer blocks. To wait until it has as many would take as long as
/// the other one lasted.
#[tokio::test(flavor = "multi_thread")]
async fn a_shorter_branch_is_followed_at_once() {
    for (is_away, depth) in [(false, 3), (true, 3), (false, 390), (true, 390)] {
        let (backend, server, dir) = served(short_chain(10)).await;
        backend.change(|chain| chain.mine_empty(400));
        let start = || Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
        let node = start();
        node.at_head(&backend).await;
        for _ in 0..3 {
            backend.change(|chain| chain.mine(&[]));
            node.at_head(&backend).await;
        }
        let change = |chain: &mut Chain| {
            chain.fork(depth);
            chain.mine(&[registration(owner(1), 1, &FOUR, 52)]);
        };
        let node = if is_away {
            node.kill().await;
            backend.change(change);
            start()
        } else {
            backend.change(change);
            node
        };
        node.at_head(&backend).await;
        assert!(node.registry.set().validator(&key(52)).is_some(), "away: {is_away}, {depth} blocks");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reorganisation_while_the_node_was_away_is_noticed_at_its_return() {
    let (backend, server, dir) = served(short_chain(10)).await;
    backend.change(|chain| chain.mine(&[removal(owner(1), &FOUR, 50)]));
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    node.at_head(&backend).await;
    node.kill().await;
    backend.change(|chain| {
        chain.fork(1);
        chain.mine_empty(400);
    });
    let spy = Spy::new();
    let node = Node::start(dir.path(), 1, vec![server.http()], &spy);
    let status = node.at_head(&backend).await;
    assert_eq!(spy.asked(), [Asked::Arm(vec![place(50, 1)], Arming::Anew)]);
    assert_eq!(status.digest, digest_of_this_branch(&backend, &server).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_without_any_known_block_is_read_from_the_start() {
    let (backend, server, _dir, node) = followed(short_chain(10)).await;
    backend.change(|chain| {
        chain.fork(chain.head() + 1);
        chain.mine_empty(2);
        chain.mine(&operators(5));
        chain.mine(&[registration(owner(2), 0, &[1, 2, 3, 5], 60)]);
        chain.mine_empty(20);
    });
    let status = node.at_head(&backend).await;
    let keys: Vec<_> = node.registry.set().validators().keys().copied().collect();
    assert_eq!(keys, [key(60)]);
    assert_eq!(status.digest, digest_of_this_branch(&backend, &server).await);
}

/// The registrations are in both branches, so nothing changes for our validator but the blocks.
#[tokio::test(flavor = "multi_thread")]
async fn duties_go_on_while_another_branch_is_read_from_the_start() {
    let (backend, server, dir) = served(short_chain(10)).await;
    let spy = Spy::new();
    let node = Node::start(dir.path(), 1, vec![server.http()], &spy);
    node.at_head(&backend).await;
    spy.asked();
    backend.change(|chain| {
        chain.fork(chain.head() + 1);
        chain.mine_empty(2);
        chain.mine(&operators(4));
        chain.mine_empty(3000);
        chain.mine(&[registration(owner(1), 0, &FOUR, 50)]);
        chain.mine_empty(100);
    });
    let mut sets = node.registry.sets();
    let watched = tokio::spawn(async move {
        while sets.changed().await.is_ok() {
            assert_eq!(sets.borrow_and_update().own_active().count(), 1);
        }
    });
    let status = node.at_head(&backend).await;
    // It may have come from other operators a moment ago, on this branch.
    assert_eq!(spy.asked(), [Asked::Arm(vec![place(50, 1)], Arming::Anew)]);
    assert_eq!(status.digest, digest_of_this_branch(&backend, &server).await);
    node.kill().await;
    watched.await.unwrap();
}

/// A client that lost its data, or follows another fork, is no reason to read everything again.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_knows_none_of_our_blocks_is_left_for_one_that_does() {
    let (strange, sound) = (Backend::new(short_chain(10)), Backend::new(short_chain(10)));
    let (first, second) = (Running::start(&strange).await, Running::start(&sound).await);
    let dir = tempfile::tempdir().unwrap();
    let spy = Spy::new();
    let node = Node::start(dir.path(), 1, vec![first.http(), second.http()], &spy);
    assert_eq!(node.at_head(&strange).await.endpoint, Some(format!("http://{}", first.address)));
    spy.asked();
    strange.change(|chain| {
        chain.fork(chain.head() + 1);
        chain.mine_empty(20);
    });
    for _ in 0..3 {
        sound.change(|chain| chain.mine(&[]));
        assert_eq!(node.at_head(&sound).await.endpoint, Some(format!("http://{}", second.address)));
    }
    assert_eq!(spy.asked(), [], "our validator stays armed and is not armed anew");

    // The other one is away for a moment only.
    let address = second.stop().await;
    node.until(|status| matches!(status.problem, Some(Problem::Inconsistent { .. }))).await;
    let _second = Running::start_at(&sound, address).await;
    sound.change(|chain| chain.mine(&[]));
    node.at_head(&sound).await;
    assert_eq!(node.registry.set().own_active().count(), 1);
    assert_eq!(spy.asked(), []);
}

/// A source without checkpoints, and how often it was asked.
#[derive(Default)]
pub(super) struct Empty(pub AtomicU32);

impl crate::CheckpointSource for Empty {
    fn fetch<'a>(
        &'a self,
        _: Option<u64>,
        _: &'a std::path::Path,
    ) -> BoxFuture<'a, Result<types::Root, String>> {
        self.0.fetch_add(1, SeqCst);
        Box::pin(std::future::ready(Err("it has none".to_owned())))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checkpoint_is_asked_for_only_while_our_blocks_are_lost() {
    let (strange, sound) = (Backend::new(short_chain(200)), Backend::new(short_chain(200)));
    let (first, second) = (Running::start(&strange).await, Running::start(&sound).await);
    let (dir, source) = (tempfile::tempdir().unwrap(), Arc::new(Empty::default()));
    let timing = crate::Timing { stale_after: Duration::from_secs(3), ..timing() };
    let node = Node::start_as(dir.path(), vec![first.http(), second.http()], timing, |follower| {
        follower.with_checkpoints(Arc::<Empty>::clone(&source), crate::UnprovenShares::Hold)
    });
    node.at_head(&strange).await;

    // One client loses our blocks, both are away for long, and the one that has them comes back.
    let second = second.stop().await;
    strange.change(|chain| {
        chain.fork(chain.head() + 1);
        chain.mine_empty(210);
    });
    node.until(|status| matches!(status.problem, Some(Problem::Inconsistent { .. }))).await;
    let first = first.stop().await;
    tokio::time::sleep(timing.stale_after).await;
    let (asked, second) = (source.0.load(SeqCst), Running::start_at(&sound, second).await);
    sound.change(|chain| chain.mine(&[]));
    node.at_head(&sound).await;
    assert_eq!(source.0.load(SeqCst), asked);

    second.stop().await;
    let _first = Running::start_at(&strange, first).await;
    node.at_head(&strange).await;
    assert!(source.0.load(SeqCst) > asked);
}
