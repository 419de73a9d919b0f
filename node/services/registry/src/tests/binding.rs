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
    let blocks = vec![EventBlock { block, timestamp: 0, events, unknown: None }];
    keeper.apply(&Range { blocks, end: block, end_time: 0, is_proven: true, holes: 0 }).unwrap();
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

#[test]
fn a_retired_contract_is_recognised_only_with_its_network_key_and_history() {
    use crate::state::ports::{Armer, HistoryVersion};
    use crate::storage::binding::is_of_retired_contract;

    let dir = tempfile::tempdir().unwrap();
    let spy = Spy::new();
    written(dir.path(), &spy);
    let old = setup(dir.path(), 1, &spy);
    let own = str::from_utf8(&old.own_text).unwrap();
    let db = store::RegistryDb::open_existing(dir.path()).unwrap();
    let rules = rules_with(Address::repeat_byte(0xc1), 0);
    let retired = old.rules.contract;
    let history = spy.history_version();

    assert!(is_of_retired_contract(&db, &rules, retired, own, history).unwrap());
    assert!(!is_of_retired_contract(&db, &rules, Address::repeat_byte(0xc2), own, history).unwrap());
    let mut renamed = (*rules).clone();
    renamed.name = "other".to_owned();
    let mut other_chain = (*rules).clone();
    other_chain.chain_id = 77;
    for other in [renamed, other_chain] {
        assert!(!is_of_retired_contract(&db, &other, retired, own, history).unwrap());
    }
    let with_other_key = is_of_retired_contract(&db, &rules, retired, "other", history);
    assert!(matches!(with_other_key, Err(RegistryError::OtherOperator)));
    let replaced = HistoryVersion { id: store::FileId([0xee; 16]), ..history };
    let with_other_history = is_of_retired_contract(&db, &rules, retired, own, replaced);
    assert!(matches!(with_other_history, Err(RegistryError::HistoryMissing)));
}
