//! What a first start holds and verifies at once.

use std::sync::atomic::Ordering::SeqCst;

use execution::{Clients, Query, reading};
use types::Root;

use super::completeness::{LOST, chain};
use super::following::{Node, served, timing};
use super::*;
use crate::follower::handle::Timing;

#[tokio::test(flavor = "multi_thread")]
async fn a_reading_is_bounded_by_events_and_by_bytes() {
    // Blocks, logs in each, bytes in each log, and the most that a reading may hold: its bound and one block.
    for (blocks, logs, bytes, most) in [(50, 100, 0, 4096 + 100), (20, 1, 1 << 20, 16)] {
        let mut chain = Chain::new();
        (0..blocks).for_each(|_| chain.mine_logs(vec![(vec![Root::ZERO], vec![0; bytes]); logs]));
        let (backend, server, _) = served(chain).await;
        backend.script().receipts = true;
        for is_proven in [false, true] {
            let client = Clients::new(&[server.http()], timing().request).connect(0).await.unwrap();
            let (head, query) = (client.head().await.unwrap(), Query::all(contract()));
            let (mut parent, mut sizes) = (None::<execution::BlockRef>, Vec::new());
            while parent != Some(head.block()) {
                let numbers = parent.map_or(0, |parent| parent.number + 1)..=head.number();
                let found = match is_proven {
                    true => reading::read(&client, &query, parent, numbers, &head).await.unwrap(),
                    false => reading::read_index(&client, &query, parent, numbers, &head).await.unwrap(),
                };
                sizes.push(found.blocks.iter().map(|block| block.logs.len()).sum::<usize>());
                parent = Some(found.end.block());
            }
            assert!(sizes.iter().all(|size| *size <= most), "{sizes:?}");
            assert_eq!(sizes.iter().sum::<usize>(), blocks * logs);
        }
    }
}

/// Each reading asks four questions besides those for its logs.
#[tokio::test(flavor = "multi_thread")]
async fn a_long_stretch_without_events_is_one_reading_of_the_index() {
    let mut chain = Chain::new();
    chain.mine_logs(vec![(vec![Root::ZERO], Vec::new())]);
    chain.mine_empty(21_000);
    let (_backend, server, _) = served(chain).await;
    let client = Clients::new(&[server.http()], timing().request).connect(0).await.unwrap();
    let (head, query) = (client.head().await.unwrap(), Query::all(contract()));
    let found = reading::read_index(&client, &query, None, 0..=head.number(), &head).await.unwrap();
    assert_eq!(found.end.block(), head.block());
}

/// The hole gives the third registration another nonce in the first reading: that verdict is of no use to the
/// second.
#[tokio::test(flavor = "multi_thread")]
async fn the_second_reading_verifies_only_what_the_first_has_not() {
    for (omitted, expected) in [(None, 3), (Some(LOST), 4)] {
        let mut chain = chain();
        chain.mine(&[registration(owner(1), 2, &FOUR, 52)]);
        let (backend, server, dir) = served(chain).await;
        backend.script().omitted = omitted;
        let mut verdicts = None;
        let timing = Timing { proven_first: 20, ..timing() };
        let node = Node::start_as(dir.path(), vec![server.http()], timing, |follower| {
            verdicts = Some(follower.verdicts());
            follower
        });
        node.proven().await;
        node.at_head(&backend).await;
        assert_eq!(node.registry.set().own_active().count(), 3);
        assert_eq!(verdicts.unwrap().verified.load(SeqCst), expected);
    }
}
