//! The newest events are those of the present branch, whatever happened on the way.

use std::time::Duration;

use super::following::Node;
use super::keeping::{at, events, one_validator, setup, with_one_validator};
use super::*;
use crate::keeper::{Keeper, ResyncedState};
use crate::storage::activity::{Action, Activity, KEPT, RefusalReason};
use crate::storage::db::LogPlace;

/// The places after the four operators.
fn places(activity: &Activity) -> Vec<(u64, u64)> {
    activity.entries.keys().skip(4).map(|place| (place.block, place.index)).collect()
}

#[test]
fn events_are_committed_and_undone_with_their_blocks() {
    let (dir, spy, mut keeper) = one_validator();
    let third = vec![
        registration(owner(1), 9, &FOUR, 51),
        with_bad_ciphertext(registration(owner(1), 2, &FOUR, 52), 0),
        registration(owner(1), 3, &FOUR, 53),
        redirection(owner(1), 7),
        redirection(owner(1), 7),
    ];
    spy.fail(true);
    keeper.apply(&events(3, third.clone())).unwrap_err();
    assert_eq!(places(keeper.activity()), [(2, 0)]);
    spy.fail(false);
    keeper.apply(&events(3, third)).unwrap();
    let before = keeper.activity().clone();
    assert_eq!(places(&before), [(2, 0), (3, 0), (3, 1), (3, 2), (3, 3)], "not the same recipient again");
    drop(keeper);

    let mut keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(*keeper.activity(), before);
    keeper.roll_back(at(2)).unwrap();
    drop(keeper);
    let keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!((places(keeper.activity()), keeper.activity().highest_block), (vec![(2, 0)], 3));
}

#[test]
fn refusals_and_declared_fees_are_kept_and_undone_also_where_they_are_stored_apart() {
    let (dir, spy, mut keeper) = one_validator();
    let fee = alloy_primitives::U256::from(7);
    let third = vec![
        registration(owner(2), 0, &FOUR, 50),
        registration(owner(2), 9, &FOUR, 51),
        RegistryEvent::OperatorFeeDeclared { operator_id: 2, owner: owner(3), fee },
        removal(owner(2), &FOUR, 50),
    ];
    keeper.apply(&events(3, third)).unwrap();
    let actions: Vec<_> = keeper.activity().entries.values().skip(5).map(|entry| &entry.action).collect();
    let [Action::ValidatorRefused(taken), Action::ValidatorRefused(unsigned), declared] = actions[..] else {
        panic!("{actions:?}")
    };
    assert_eq!((taken.owner, taken.reason), (owner(2), RefusalReason::OtherOwner));
    assert_eq!(unsigned.reason, RefusalReason::Signature);
    assert_eq!(*declared, Action::OperatorFeeDeclared { operator: OperatorId(2), owner: owner(3), fee });
    let before = keeper.activity().clone();
    drop(keeper);

    let db = store::RegistryDb::open(dir.path()).unwrap();
    let mut batch = store::Batch::new();
    let rows = db.rows(store::RegistryTable::Activity, &[]).unwrap();
    for ((key, value), prefix) in rows.into_iter().skip(6).zip(["refusal/", "event/"]) {
        batch.put(store::RegistryTable::Cursor, [prefix.as_bytes(), &key].concat(), value);
        batch.remove(store::RegistryTable::Activity, key);
    }
    db.commit(batch).unwrap();
    drop(db);
    let mut keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(*keeper.activity(), before);
    keeper.roll_back(keeper.known_blocks()[1]).unwrap();
    drop(keeper);
    assert_eq!(Keeper::open(&setup(dir.path(), 1, &spy)).unwrap().activity().entries.len(), 5);
}

#[test]
fn an_unknown_event_is_kept_until_its_block_is_undone_or_it_is_known() {
    let (dir, spy, mut keeper) = one_validator();
    let topic = types::Root::repeat_byte(7);
    let mut range = events(3, vec![RegistryEvent::Ignored { name: "Upgraded" }]);
    range.blocks[0].unknown = Some(topic);
    keeper.apply(&range).unwrap();
    keeper.apply(&events(4, Vec::new())).unwrap();
    drop(keeper);
    let mut keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(keeper.activity().unknown_event(), Some((topic, 3)));
    let unknown = contracts_abi::topic("Upgraded").map(|topic| (topic, 3));
    assert_eq!(crate::Activity { unknown, ..keeper.activity().clone() }.unknown_event(), None);
    keeper.roll_back(keeper.known_blocks()[2]).unwrap();
    drop(keeper);
    assert_eq!(Keeper::open(&setup(dir.path(), 1, &spy)).unwrap().activity().unknown_event(), None);
}

#[test]
fn a_validator_has_moved_if_other_operators_had_it() {
    const OTHERS: [u64; 4] = [1, 2, 3, 5];
    let (dir, spy, mut keeper) = one_validator();
    let removed_in = |keeper: &Keeper| {
        Vec::from_iter(keeper.activity().moves().into_iter().map(|(key, moved)| (key, moved.removed_block)))
    };
    let again = vec![operator_added(5), removal(owner(1), &FOUR, 50), registration(owner(1), 1, &FOUR, 50)];
    keeper.apply(&events(3, again)).unwrap();
    keeper
        .apply(&events(4, vec![removal(owner(1), &FOUR, 50), registration(owner(1), 2, &OTHERS, 51)]))
        .unwrap();
    assert_eq!(removed_in(&keeper), [], "the same operators, and a new validator");
    keeper.apply(&events(5, vec![registration(owner(1), 3, &OTHERS, 50)])).unwrap();
    assert_eq!(removed_in(&keeper), [(key(50), 4)]);
    keeper.apply(&events(6, vec![removal(owner(1), &OTHERS, 50)])).unwrap();
    assert_eq!(removed_in(&keeper), []);
    keeper.apply(&events(7, vec![registration(owner(1), 4, &OTHERS, 50)])).unwrap();
    drop(keeper);
    let keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(removed_in(&keeper), [(key(50), 4)], "neither a second registration nor a restart hides it");
}

#[test]
fn no_flood_of_events_hides_a_recent_move() {
    const OTHERS: [u64; 4] = [1, 2, 3, 5];
    let (dir, spy, mut keeper) = one_validator();
    let flood = || Vec::from_iter([7, 8].into_iter().cycle().take(KEPT).map(|to| redirection(owner(2), to)));
    let reopened = |keeper: Keeper| {
        let before = keeper.activity().clone();
        drop(keeper);
        let keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
        assert_eq!(*keeper.activity(), before);
        keeper
    };
    keeper.apply(&events(3, vec![operator_added(5), removal(owner(1), &FOUR, 50)])).unwrap();
    keeper.apply(&events(4, vec![registration(owner(1), 1, &OTHERS, 50)])).unwrap();
    keeper.apply(&events(5, flood())).unwrap();
    let mut keeper = reopened(keeper);
    assert_eq!(keeper.activity().first_block, 5);
    assert_eq!(keeper.activity().moves().get(&key(50)).map(|moved| moved.removed_block), Some(3));

    keeper.roll_back(at(3)).unwrap();
    assert!(keeper.activity().moves().is_empty(), "the registration is undone");
    keeper.apply(&events(3 + 256 * 32, vec![registration(owner(1), 1, &OTHERS, 50)])).unwrap();
    assert!(keeper.activity().moves().contains_key(&key(50)));
    keeper.apply(&events(3 + 2 * 256 * 32, vec![])).unwrap();
    assert!(reopened(keeper).activity().moves().is_empty(), "the removal is not kept for ever");
}

#[test]
fn a_repaired_hole_brings_its_events() {
    let (dirs, spy) = ([(); 2].map(|()| tempfile::tempdir().unwrap()), Spy::new());
    let [mut keeper, mut whole] = [0, 1].map(|one| with_one_validator(dirs[one].path(), &spy));
    keeper.apply(&events(3, vec![])).unwrap();
    whole.apply(&events(3, vec![removal(owner(1), &FOUR, 50)])).unwrap();
    keeper
        .change_over(ResyncedState { keeper: &whole, since: [].into(), again: [].into(), exact_from: None })
        .unwrap();
    drop(keeper);
    let keeper = Keeper::open(&setup(dirs[0].path(), 1, &spy)).unwrap();
    assert_eq!(places(keeper.activity()), [(2, 0), (3, 0)]);
    assert_eq!(keeper.activity().repair.as_ref().map(|repair| repair.validators), Some(1));
}

#[test]
fn the_oldest_blocks_leave_whole() {
    let action = Action::OperatorRemoved { operator: OperatorId(1) };
    let entry = Arc::new(crate::Entry { block_hash: at(1).hash, time: 1, action });
    let block = |block, count| {
        (0..).take(count).map(|index| (LogPlace { block, index }, Arc::clone(&entry))).collect()
    };
    let mut activity = Activity::default();
    activity.move_to(5, block(5, 3));
    activity.move_to(8, block(8, KEPT - 3));
    assert_eq!((activity.first_block, activity.entries.len()), (0, KEPT));
    activity.move_to(9, block(9, 1));
    assert_eq!((activity.first_block, activity.entries.len()), (6, KEPT - 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_published_events_follow_branch_and_finality() {
    let mut chain = Chain::new();
    chain.mine(&operators(4));
    chain.mine(&[operator_added(5)]);
    let backend = Backend::new(chain);
    let (server, dir) = (Running::start(&backend).await, tempfile::tempdir().unwrap());
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    let mut activity = node.registry.activity();
    node.at_head(&backend).await;
    assert_eq!(places(activity.borrow().as_ref().unwrap()), [(2, 0)]);
    backend.change(|chain| {
        chain.fork(1);
        chain.mine_empty(1);
        chain.mine(&[operator_added(5)]);
        chain.mine_empty(64);
    });
    let finalized = activity.wait_for(|now| now.as_ref().unwrap().finalized.is_some_and(|to| to.block == 3));
    let found = tokio::time::timeout(Duration::from_secs(120), finalized).await.unwrap().unwrap();
    assert_eq!(places(found.as_ref().unwrap()), [(3, 0)]);
}
