//! An owner's fee recipient as of a cutoff.

use store::{Batch, RegistryDb, RegistryTable};

use super::following::{followed, short_chain};
use super::keeping::{at, one_validator, setup};
use super::moving::block_at;
use super::*;
use crate::keeper::{Keeper, Range};

/// The first byte of an owner's recipient at each time.
fn recipients<const N: usize>(keeper: &Keeper, of: u8, times: [u64; N]) -> [Option<u8>; N] {
    times.map(|time| keeper.recipients().at(owner(of), time).map(|recipient| recipient[0]))
}

#[test]
fn the_last_event_up_to_the_cutoff_counts_also_after_a_restart_and_a_reorg() {
    let (dir, spy, mut keeper) = one_validator();
    keeper.apply(&block_at(3, 100, vec![redirection(owner(1), 6), redirection(owner(1), 7)])).unwrap();
    keeper.apply(&block_at(4, 110, vec![redirection(owner(1), 8), redirection(owner(2), 9)])).unwrap();
    drop(keeper);
    let mut keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(recipients(&keeper, 1, [99, 100, 109, 110]), [1, 7, 7, 8].map(Some));
    assert_eq!(recipients(&keeper, 2, [109, 110]), [2, 9].map(Some));
    keeper.roll_back(at(3)).unwrap();
    keeper.apply(&block_at(4, 105, vec![redirection(owner(1), 5)])).unwrap();
    assert_eq!(recipients(&keeper, 1, [99, 104, 105, 110]), [1, 7, 5, 5].map(Some));

    keeper.apply(&block_at(5, 10_000, vec![])).unwrap();
    assert_eq!(recipients(&keeper, 1, [104, 105]), [None, Some(5)], "old changes are forgotten");
}

#[test]
fn what_the_index_or_an_older_version_has_read_is_not_guessed() {
    let (dir, spy, mut keeper) = one_validator();
    keeper.apply(&block_at(3, 100, vec![redirection(owner(1), 7)])).unwrap();
    keeper.apply(&Range { is_proven: false, ..block_at(4, 110, vec![redirection(owner(2), 9)]) }).unwrap();
    assert_eq!(recipients(&keeper, 2, [109, 110]), [None, Some(9)]);
    drop(keeper);
    let mut batch = Batch::new();
    batch.remove(RegistryTable::Cursor, b"reading");
    RegistryDb::open(dir.path()).unwrap().commit(batch).unwrap();
    let keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(recipients(&keeper, 1, [99, 100]), [None, Some(7)]);
    assert_eq!(recipients(&keeper, 3, [99]), [Some(3)]);
}

#[test]
fn a_flood_of_strangers_does_not_hide_the_recipients_of_our_owners() {
    let (_dir, _spy, mut keeper) = one_validator();
    keeper.apply(&block_at(3, 100, vec![redirection(owner(1), 7)])).unwrap();
    for block in [4, 5] {
        let stranger = |number: u16| redirection(Address::left_padding_from(&number.to_be_bytes()), block);
        let flood = (0..1100).map(stranger).collect();
        keeper.apply(&block_at(block.into(), 100 + u64::from(block), flood)).unwrap();
    }
    assert_eq!(recipients(&keeper, 1, [99, 100]), [1, 7].map(Some));
    assert_eq!(recipients(&keeper, 2, [104, 105]), [None, Some(2)]);
    assert!(serde_json::to_vec(keeper.reading()).unwrap().len() < 1000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_is_given_once_a_later_block_is_applied() {
    let mut chain = short_chain(5);
    chain.mine(&[redirection(owner(1), 7)]);
    let cutoff = chain.time(chain.head());
    let (backend, _server, _dir, node) = followed(chain).await;
    let status = node.registry.status();
    assert_eq!(
        [cutoff - 1, cutoff].map(|time| status.fee_recipient_at(owner(1), time)),
        [Some(owner(1)), None]
    );
    backend.change(|chain| chain.mine(&[redirection(owner(1), 8)]));
    assert_eq!(node.at_head(&backend).await.fee_recipient_at(owner(1), cutoff), Some(owner(7)));
}
