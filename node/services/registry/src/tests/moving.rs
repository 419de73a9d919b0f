//! Shares that come, go and return: what the vault is asked, in which order, and again after a failure.

use contracts_abi::RegistryEvent;

use super::keeping::{at, events, one_validator, setup, with_operators};
use super::*;
use crate::keeper::{Keeper, KeeperError, Range};

/// Of the blocks in [`events`].
const BLOCK_TIME: u64 = 77;

fn ours() -> Vec<SharePlace> {
    vec![place(50, 1)]
}

/// The validator of [`ours`] with another share for us, as a new split of its key gives.
fn split_anew(nonce: u64) -> (RegistryEvent, SharePlace) {
    (
        registration_with_copy(owner(1), nonce, 50, 60),
        SharePlace { validator: key(50), share: place(60, 1).share },
    )
}

pub(super) fn block_at(number: u64, timestamp: u64, all: Vec<RegistryEvent>) -> Range {
    let mut range = events(number, all);
    range.blocks.iter_mut().for_each(|block| block.timestamp = timestamp);
    Range { end_time: timestamp, ..range }
}

#[test]
fn a_share_is_armed_with_the_time_of_the_block_that_gave_it() {
    let (dir, spy, mut keeper) = one_validator();
    assert_eq!(spy.since(), [Some(BLOCK_TIME)]);
    // Two moves in one range: the later one counts.
    let mut range =
        block_at(3, 100, vec![removal(owner(1), &FOUR, 50), registration(owner(1), 1, &FOUR, 50)]);
    let again = block_at(4, 200, vec![liquidation(owner(1), &FOUR), reactivation(owner(1), &FOUR)]);
    range.blocks.extend(again.blocks);
    range.end = again.end;
    keeper.apply(&range).unwrap();
    assert_eq!(spy.since(), [Some(200)]);
    keeper.apply(&block_at(5, 0, vec![registration(owner(1), 2, &FOUR, 51)])).unwrap();
    assert_eq!(spy.since(), [Some(0)], "far below the head");
    // No block gives back what a lost one took away.
    keeper.apply(&events(6, vec![removal(owner(1), &FOUR, 51)])).unwrap();
    keeper.roll_back(at(5)).unwrap();
    assert_eq!(spy.since(), [None]);
    drop(keeper);
    Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(spy.since(), [None, None]);
}

#[test]
fn a_share_that_could_not_be_let_go_is_tried_again_with_any_block() {
    let (_dir, spy, mut keeper) = one_validator();
    spy.asked();
    // The owner's removal needs the vault as well, for exits; a liquidation does not.
    spy.fail(true);
    keeper.apply(&events(3, vec![liquidation(owner(1), &FOUR)])).unwrap();
    assert_eq!(keeper.set().own_active().count(), 0, "the set does not wait for it");
    keeper.apply(&events(4, vec![])).unwrap();
    spy.fail(false);
    keeper.apply(&events(5, vec![])).unwrap();
    assert_eq!(spy.asked(), [Asked::Disarm(ours())], "though nothing has changed");
    keeper.apply(&events(6, vec![])).unwrap();
    assert_eq!(spy.asked(), [], "it is done once");
}

#[test]
fn what_was_armed_for_blocks_that_are_not_applied_is_let_go() {
    let (_dir, spy, mut keeper) = one_validator();
    spy.asked();
    keeper.break_disk();
    let failed = keeper.apply(&events(3, vec![registration(owner(1), 1, &FOUR, 51)]));
    assert!(matches!(failed, Err(KeeperError::Registry(_))));
    let came = vec![place(51, 1)];
    assert_eq!(spy.asked(), [Asked::Arm(came.clone(), Arming::Anew), Asked::Disarm(came)]);
}

/// A new split of the key: the old share is let go after the new one is armed, which the wait of the new one
/// makes harmless.
#[test]
fn of_two_shares_of_a_validator_the_old_one_is_let_go_last() {
    let (_dir, spy, mut keeper) = one_validator();
    keeper.finish_sync().unwrap();
    spy.asked();
    spy.since();
    let (registered, new) = split_anew(1);
    keeper.apply(&events(3, vec![removal(owner(1), &FOUR, 50), registered])).unwrap();
    let cancelled = Asked::RemoveExits(vec![key(50)]);
    assert_eq!(spy.asked(), [Asked::Arm(vec![new], Arming::Anew), cancelled, Asked::Disarm(ours())]);
    assert_eq!(spy.since(), [Some(BLOCK_TIME)], "it waits as in any other committee");
}

#[test]
fn an_exit_ends_with_the_registration_it_was_asked_for_under() {
    let (_dir, spy, mut keeper) = one_validator();
    keeper.finish_sync().unwrap();
    spy.asked();
    let void = Asked::RemoveExits(vec![key(50)]);
    // Asked for, and void in the same block.
    let gone = vec![exit(owner(1), &FOUR, 50), removal(owner(1), &FOUR, 50)];
    keeper.apply(&events(3, gone)).unwrap();
    assert_eq!(spy.asked(), [void.clone(), Asked::Disarm(ours())]);
    // Removed, registered and asked to leave once more: the new request stands.
    keeper.apply(&events(4, vec![registration(owner(1), 1, &FOUR, 50)])).unwrap();
    spy.asked();
    let again = registration(owner(1), 2, &FOUR, 50);
    let moved = vec![removal(owner(1), &FOUR, 50), again, exit(owner(1), &FOUR, 50)];
    keeper.apply(&events(5, moved)).unwrap();
    let request = ExitRequest { validator: key(50), own: true, block: at(5), timestamp: BLOCK_TIME };
    assert_eq!(spy.asked(), [Asked::Arm(ours(), Arming::Anew), void, Asked::KeepExits(vec![request])]);
    // The blocks wait for it.
    spy.fail(true);
    let failed = keeper.apply(&events(6, vec![removal(owner(1), &FOUR, 50)]));
    assert!(matches!(failed, Err(KeeperError::Exits(_))));
    assert_eq!(keeper.cursor(), Some(at(5)));
}

/// A chain that is read for the first time, beside a history that is not new, tells of removals that happened
/// before the exit was asked for.
#[test]
fn removals_of_long_ago_cancel_no_exit() {
    let (_dir, spy, mut keeper) = one_validator();
    spy.asked();
    keeper.apply(&events(3, vec![removal(owner(1), &FOUR, 50)])).unwrap();
    assert_eq!(spy.asked(), [Asked::Disarm(ours())]);
}

/// The commit of a removal failed and is on disk all the same.
#[test]
fn a_share_that_the_reopened_registry_does_not_know_is_let_go() {
    let (dir, spy, mut keeper) = one_validator();
    keeper.apply(&events(3, vec![removal(owner(1), &FOUR, 50)])).unwrap();
    drop(keeper);
    spy.asked();
    let keeper = Keeper::reopen(&setup(dir.path(), 1, &spy), ours().into_iter().collect()).unwrap();
    assert_eq!(spy.asked(), [Asked::Disarm(ours())]);
    assert!(keeper.close().is_empty());
}

/// Anybody can read the shares of a validator on the chain, and register one of his own with one or two of
/// them, and others that he computed around them. A vote does not name its validator, so what is
/// signed for his is signed for the real one too.
#[test]
fn the_share_of_another_validator_is_not_armed() {
    let (dir, spy, mut keeper) = one_validator();
    spy.asked();
    let armed = |keeper: &Keeper| keeper.set().own_active().map(|(row, _)| row.key).collect::<Vec<_>>();
    keeper.apply(&events(3, vec![registration_with_copy(owner(2), 0, 51, 50)])).unwrap();
    assert_eq!((spy.asked(), armed(&keeper)), (vec![], vec![key(50)]), "beside its validator");
    assert_eq!(keeper.set().validators().len(), 1, "every node skips the copy");

    // Its validator moves to other operators, with a new split of its key. The old one stays readable for
    // ever.
    keeper.apply(&events(4, vec![removal(owner(1), &FOUR, 50)])).unwrap();
    spy.asked();
    keeper.apply(&events(5, vec![registration_with_copy(owner(2), 1, 52, 50)])).unwrap();
    let again = vec![liquidation(owner(2), &FOUR), reactivation(owner(2), &FOUR)];
    keeper.apply(&events(6, again)).unwrap();
    assert_eq!((spy.asked(), armed(&keeper)), (vec![], vec![]), "after it left");
    drop(keeper);
    let mut keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!((spy.asked(), armed(&keeper)), (vec![], vec![]), "after a restart");
    keeper
        .apply(&events(7, vec![removal(owner(2), &FOUR, 52), registration(owner(1), 1, &FOUR, 50)]))
        .unwrap();
    assert_eq!(armed(&keeper), [key(50)], "it comes back");
}

/// A node that reads the history in one range has never armed the share of a validator that left long ago.
#[test]
fn a_share_that_came_and_went_in_one_range_is_remembered() {
    let (_dir, spy, mut keeper) = with_operators(4);
    let real = registration(owner(1), 0, &FOUR, 50);
    let copy = registration_with_copy(owner(2), 0, 40, 50);
    keeper.apply(&events(2, vec![real, removal(owner(1), &FOUR, 50), copy])).unwrap();
    assert_eq!(spy.asked(), []);
    assert_eq!(keeper.set().own_active().count(), 0);
}
