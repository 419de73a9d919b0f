//! What the set says of shares that cannot be used, and of an operator that was removed.

use contracts_abi::RegistryEvent;

use super::keeping::{at, events, fresh, one_validator, setup};
use super::*;
use crate::keeper::Keeper;
use crate::state::faults::ShareFault;

/// Shares of our operator that do not open, are the key of another share, or belong to another validator.
#[test]
fn an_unusable_share_says_which_check_failed_also_after_a_restart_and_a_reorganisation() {
    let (dir, spy, mut keeper) = one_validator();
    let damaged = with_bad_ciphertext(registration(owner(1), 1, &FOUR, 51), 0);
    let swapped = with_shares(registration(owner(1), 2, &FOUR, 52), |shares| {
        shares[96 + 4 * 48..][..32].copy_from_slice(&share_bytes(53, 1));
    });
    let came_and_went = [registration(owner(1), 3, &FOUR, 55), removal(owner(1), &FOUR, 55)];
    let copied = registration_with_copy(owner(2), 0, 54, 55);
    keeper.apply(&events(3, [&[damaged, swapped], &came_and_went[..], &[copied]].concat())).unwrap();
    let faults = |keeper: &Keeper| [50, 51, 52, 54].map(|number| keeper.set().share_fault(&key(number)));
    let expected =
        [None, Some(ShareFault::Decrypt), Some(ShareFault::OtherKey), Some(ShareFault::OtherValidator)];
    assert_eq!(faults(&keeper), expected);

    drop(keeper);
    let mut keeper = Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(faults(&keeper), expected);

    keeper.apply(&events(4, vec![removal(owner(1), &FOUR, 51)])).unwrap();
    assert_eq!(faults(&keeper)[1], None);
    keeper.roll_back(at(3)).unwrap();
    assert_eq!(faults(&keeper), expected);
}

#[test]
fn an_operator_that_was_removed_is_known_as_such_also_after_a_restart() {
    let removed = RegistryEvent::OperatorRemoved { operator_id: 1 };
    let (dir, _spy, mut keeper) = fresh();
    keeper.apply(&events(1, vec![])).unwrap();
    assert!(!keeper.set().was_removed, "not registered yet");
    keeper.apply(&events(2, operators(4))).unwrap();
    keeper.roll_back(at(1)).unwrap();
    assert!(!keeper.set().was_removed, "the registration went with its block");
    keeper.apply(&events(2, operators(4))).unwrap();
    keeper.apply(&events(3, vec![removed])).unwrap();
    assert!(keeper.set().was_removed);
    drop(keeper);

    let mut keeper = Keeper::open(&setup(dir.path(), 1, &Spy::new())).unwrap();
    assert!(keeper.set().was_removed);
    keeper.roll_back(at(2)).unwrap();
    assert!(
        !keeper.set().was_removed && keeper.set().own_operator.is_some(),
        "the removal went with its block"
    );
    keeper.roll_back(at(1)).unwrap();
    assert!(!keeper.set().was_removed, "the registration, too");
}
