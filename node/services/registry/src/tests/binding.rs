//! A data directory has one registry, one operator and one signing history.

use std::path::Path;

use execution::BlockRef;
use types::Root;

use super::keeping::setup;
use super::*;
use crate::error::RegistryError;
use crate::keeper::{EventAt, EventBlock, Keeper, KeeperSetup, Range};

/// Writes operators and one validator with our share.
fn written(dir: &Path, spy: &Arc<Spy>) {
    let mut keeper = Keeper::open(&setup(dir, 1, spy)).unwrap();
    let block = BlockRef { number: 1, hash: Root::repeat_byte(1) };
    let all = operators(4).into_iter().chain([registration(owner(1), 0, &FOUR, 50)]);
    let event_at = |(index, event)| EventAt { index, topic: Root::ZERO, event: Some(event) };
    let events = (0..).zip(all).map(event_at).collect();
    let blocks = vec![EventBlock { block, timestamp: 0, events }];
    keeper.apply(&Range { blocks, end: block, is_proven: true, holes: 0 }).unwrap();
}

fn refused(setup: &KeeperSetup) -> RegistryError {
    let error = Keeper::open(setup).err().unwrap();
    assert!(error.operator_must_decide(), "{error}");
    error
}

#[test]
fn another_contract_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let spy = Spy::new();
    written(dir.path(), &spy);
    let rules = rules_with(Address::repeat_byte(0xc1), 0);
    let error = refused(&KeeperSetup { rules, ..setup(dir.path(), 1, &spy) });
    assert!(matches!(error, RegistryError::OtherRegistry { what: "contract", .. }));
    assert!(error.to_string().contains("0xc0c0c0c0"), "{error}");
    assert!(error.to_string().contains("another data directory"), "{error}");
}

#[test]
fn another_operator_key_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let spy = Spy::new();
    written(dir.path(), &spy);
    assert!(matches!(refused(&setup(dir.path(), 2, &spy)), RegistryError::OtherOperator));
}

#[test]
fn a_private_key_that_does_not_fit_the_public_one_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let spy = Spy::new();
    written(dir.path(), &spy);
    let decryptor = Arc::new(Opener(OperatorId(3)));
    let error = refused(&KeeperSetup { decryptor, ..setup(dir.path(), 1, &spy) });
    assert!(matches!(error, RegistryError::OperatorKey));
}

#[test]
fn a_lost_or_older_history_is_refused_and_a_newer_one_is_fine() {
    let dir = tempfile::tempdir().unwrap();
    let spy = Spy::new();
    written(dir.path(), &spy);
    let set_history_version = |id, generation| {
        *spy.history_version.lock().unwrap() =
            HistoryVersion { id: FileId([id; 16]), generation: Generation(generation) };
    };
    set_history_version(1, 4);
    let older = refused(&setup(dir.path(), 1, &spy));
    assert!(matches!(older, RegistryError::HistoryOlder { found: 4, expected: 5 }));
    set_history_version(2, 9);
    assert!(matches!(refused(&setup(dir.path(), 1, &spy)), RegistryError::HistoryMissing));
    spy.asked();
    set_history_version(1, 9);
    Keeper::open(&setup(dir.path(), 1, &spy)).unwrap();
    assert_eq!(spy.asked(), [Asked::Arm(vec![place(50, 1)], Arming::Resume)]);
}

#[test]
fn a_new_registry_beside_an_old_history_begins_anew() {
    let dir = tempfile::tempdir().unwrap();
    let spy = Spy::new();
    written(dir.path(), &spy);
    std::fs::remove_dir_all(dir.path().join("registry")).unwrap();
    spy.asked();
    written(dir.path(), &spy);
    assert_eq!(spy.asked(), [Asked::Arm(vec![place(50, 1)], Arming::Anew)]);
}
