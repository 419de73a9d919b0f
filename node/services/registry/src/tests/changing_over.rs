//! From one state to another in one commit: what is ours in both stays armed, what is gone stops at once.

use contracts_abi::RegistryEvent;

use super::keeping::{at, events, setup};
use super::*;
use crate::keeper::{Keeper, KeeperError, ResyncedState};

/// A keeper that has read these events, one block each.
fn reading(dir: &std::path::Path, spy: &Arc<Spy>, all: &[Vec<RegistryEvent>]) -> Keeper {
    let mut keeper = Keeper::open(&setup(dir, 1, spy)).unwrap();
    for (number, block) in (1..).zip(all) {
        keeper.apply(&events(number, block.clone())).unwrap();
    }
    keeper.finish_sync().unwrap();
    keeper
}

fn other(keeper: &Keeper) -> ResyncedState<'_> {
    ResyncedState {
        keeper,
        since: BTreeMap::from([(key(51), 77)]),
        again: Default::default(),
        exact_from: None,
    }
}

/// The node missed the block in which one validator left and another one came.
#[test]
fn what_was_missed_is_put_right_and_the_rest_goes_on() {
    let (dir, second) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let spy = Spy::new();
    let both = vec![registration(owner(1), 0, &FOUR, 50), registration(owner(1), 1, &FOUR, 52)];
    let missed = vec![removal(owner(1), &FOUR, 50), registration(owner(1), 2, &FOUR, 51), operator_added(5)];
    let mut keeper = reading(dir.path(), &spy, &[operators(4), both.clone(), vec![], vec![]]);
    let whole = reading(second.path(), &Spy::new(), &[operators(4), both, missed, vec![]]);
    spy.asked();
    spy.since();

    spy.fail(true);
    assert!(matches!(keeper.change_over(other(&whole)), Err(KeeperError::Arm(_))));
    assert!(keeper.set().validator(&key(50)).is_some(), "nothing of it stays");
    spy.fail(false);
    spy.since();
    let (report, difference) = keeper.change_over(other(&whole)).unwrap();
    assert!(report.changed);
    assert_eq!(
        (difference.added, difference.removed, difference.changed),
        (vec![key(51)], vec![key(50)], vec![])
    );
    assert_eq!((difference.operators, difference.shares, difference.owners), (1, 2, 1));
    let asked = [
        Asked::Arm(vec![place(51, 1)], Arming::Anew),
        Asked::RemoveExits(vec![key(50)]),
        Asked::Disarm(vec![place(50, 1)]),
    ];
    assert_eq!(spy.asked(), asked);
    assert_eq!(spy.since(), [Some(77)], "since its own block");
    let digest = keeper.digest();
    drop((keeper, whole));
    let mut keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    let mut whole = Keeper::open(&setup(second.path(), 1, &Spy::new())).unwrap();
    assert_eq!((keeper.digest(), keeper.cursor()), (digest, Some(at(4))));
    assert_eq!(whole.digest(), digest);
    // Blocks can be taken back as if they had been read here.
    keeper.roll_back(at(2)).unwrap();
    whole.roll_back(at(2)).unwrap();
    assert_eq!(keeper.digest(), whole.digest());
}

/// Keys of operators belong to others on the other branch.
#[test]
fn operators_can_change_places() {
    let (dir, second) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let swapped = |id: u64, of: u64| RegistryEvent::OperatorAdded {
        operator_id: id,
        owner: owner(0xee),
        public_key: operator_text(of).into_bytes(),
        fee: U256::ZERO,
    };
    let mut keeper = reading(dir.path(), &Spy::new(), &[vec![swapped(1, 1), swapped(2, 2)]]);
    let other_branch = reading(second.path(), &Spy::new(), &[vec![swapped(1, 2), swapped(2, 1)], vec![]]);
    keeper.change_over(other(&other_branch)).unwrap();
    assert_eq!(keeper.set().own_operator, Some(OperatorId(2)));
    assert_eq!(keeper.cursor(), Some(at(2)));
}

#[test]
fn a_registry_of_an_older_version_is_not_proven_and_one_read_now_is() {
    let dir = tempfile::tempdir().unwrap();
    let spy = Spy::new();
    let keeper = reading(dir.path(), &spy, &[operators(4), vec![]]);
    assert!(keeper.is_proven());
    drop(keeper);
    super::forget_the_proof(dir.path());
    let mut keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert!(!keeper.is_proven());
    keeper.apply(&events(3, vec![])).unwrap();
    drop(keeper);
    assert!(
        !Keeper::open(&setup(dir.path(), 1, &spy)).unwrap().is_proven(),
        "new blocks prove nothing of old ones"
    );
}
