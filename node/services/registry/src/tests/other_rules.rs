//! A registry that an older version has read, or that was read under another time of the fork.

use std::path::Path;
use std::time::Duration;

use checkpoint::Archive;
use store::{Batch, RegistryDb, RegistryTable, StoreError};
use tempfile::TempDir;
use types::Encode;

use super::following::{Node, served, short_chain, timing};
use super::fork::{FORK, forked_chain, forking_at, proven, signing};
use super::keeping::{at, fresh, one_validator, setup};
use super::moving::block_at;
use super::*;
use crate::keeper::candidate::Candidate;
use crate::keeper::{Confirmed, Keeper, KeeperSetup};
use crate::state::oddities::Oddities;
use crate::storage::db::load_cursor;
use crate::storage::reading::Reading;
use crate::{Action, Completeness, Member, ShareFault, UnprovenShares, ValidatorRow};

/// Operator 1 at the head of the chain.
async fn node_at_head(
    dir: &Path,
    backend: &Backend,
    server: &Running,
    rules: Arc<NetworkRules>,
    spy: &Arc<Spy>,
) -> Node {
    let node = Node::start_with(dir, 1, vec![server.http()], spy, rules, timing());
    node.at_head(backend).await;
    node
}

/// Makes the registry that of a version which did not record its rules, and had accepted these validators
/// too.
fn make_older(dir: &Path, accepted: &[ValidatorRow]) {
    let db = loop {
        match RegistryDb::open(dir) {
            Err(StoreError::InUse { .. }) => std::thread::sleep(Duration::from_millis(2)),
            opened => break opened.unwrap(),
        }
    };
    let mut batch = Batch::new();
    batch.remove(RegistryTable::Cursor, b"reading");
    accepted.iter().for_each(|row| batch.put(RegistryTable::Validators, row.key.0, row.as_ssz_bytes()));
    db.commit(batch).unwrap();
}

async fn until(mut is_done: impl FnMut() -> bool) {
    let waiting = async {
        while !is_done() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), waiting).await.expect("it never happened");
}

fn known(node: &Node) -> Completeness {
    *node.registry.completeness().borrow()
}

/// Whether `capstan checkpoint write` would find checkpoints.
fn has_checkpoints(dir: &Path) -> bool {
    Archive::read_only(dir, &rules()).is_ok()
}

/// The digest of a node that reads the chain anew.
async fn true_digest(backend: &Backend, server: &Running, rules: Arc<NetworkRules>) -> Option<types::Root> {
    backend.script().pruned_below = 0;
    let dir = tempfile::tempdir().unwrap();
    let fresh = node_at_head(dir.path(), backend, server, rules, &Spy::new()).await;
    let digest = fresh.registry.status().digest;
    fresh.kill().await;
    digest
}

/// The shares that were armed anew or disarmed.
fn touched(spy: &Spy) -> Vec<PublicKeyBytes> {
    let places = spy.asked().into_iter().flat_map(|asked| match asked {
        Asked::Arm(places, Arming::Anew) | Asked::Disarm(places) => places,
        Asked::Arm(..) | Asked::RemoveExits(_) | Asked::KeepExits(_) => Vec::new(),
    });
    places.map(|place| place.validator).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_after_the_fork_needs_only_the_logs_since_and_stops_no_certain_validator() {
    let mut chain = forked_chain();
    chain.mine(&[proven(owner(2), 0, &FOUR, 53), proven(owner(2), 1, &FOUR, 51)]);
    chain.mine(&[
        proven(owner(3), 0, &FOUR, 55),
        proven(owner(3), 1, &[2, 3, 4, 5], 56),
        removal(owner(3), &FOUR, 55),
    ]);
    chain.mine(&[RegistryEvent::OperatorRemoved { operator_id: 5 }, removal(owner(1), &FOUR, 51)]);
    let (backend, server, dir) = served(chain).await;
    let spy = Spy::new();
    let old = node_at_head(dir.path(), &backend, &server, rules(), &spy).await;
    assert_eq!(signing(&old.registry.set()), [50, 53]);
    old.kill().await;
    make_older(dir.path(), &[]);
    spy.asked();

    let rules = forking_at(backend.chain().time(FORK));
    backend.script().pruned_below = FORK + 10;
    let node = node_at_head(dir.path(), &backend, &server, Arc::clone(&rules), &spy).await;
    until(|| known(&node).lacks_fork_blocks).await;
    assert_eq!(signing(&node.registry.set()), [50]);
    assert_eq!(node.registry.set().share_fault(&key(53)), Some(ShareFault::OtherRules));
    node.kill().await;

    backend.change(|chain| chain.mine(&[proven(owner(2), 2, &FOUR, 57)]));
    let digest = true_digest(&backend, &server, Arc::clone(&rules)).await;
    backend.script().pruned_below = FORK - 10;
    let node = node_at_head(dir.path(), &backend, &server, Arc::clone(&rules), &spy).await;
    node.until(|status| status.digest == digest).await;
    let set = node.registry.set();
    assert_eq!(signing(&set), [50, 53, 54, 57]);
    assert_eq!(set.validator(&key(53)).unwrap().owner, owner(2));
    assert!(!touched(&spy).contains(&key(50)));
    let activity = node.registry.activity().borrow().clone().unwrap();
    let at_fork = activity.entries.iter().filter(|(place, _)| place.block == FORK);
    let added: Vec<_> =
        at_fork.map(|(_, entry)| matches!(entry.action, Action::ValidatorAdded { .. })).collect();
    assert_eq!((added, activity.repair.is_some()), (vec![false, true], true));

    // The history is read as soon as a client has it.
    until(|| known(&node).has_other_rules && !known(&node).lacks_fork_blocks).await;
    backend.script().pruned_below = 0;
    until(|| !known(&node).has_other_rules && has_checkpoints(dir.path())).await;
    assert_eq!((known(&node).repaired, touched(&spy)), (0, vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fork_that_has_moved_either_way_is_read_again() {
    for seconds in [-1, 1] {
        let (backend, server, dir) = served(forked_chain()).await;
        let fork = backend.chain().time(FORK);
        let spy = Spy::new();
        let wrong = forking_at(fork.saturating_add_signed(seconds));
        node_at_head(dir.path(), &backend, &server, wrong, &spy).await.kill().await;
        spy.asked();
        let digest = true_digest(&backend, &server, forking_at(fork)).await;
        backend.script().pruned_below = FORK - 10;
        let node = node_at_head(dir.path(), &backend, &server, forking_at(fork), &spy).await;
        node.until(|status| status.digest == digest).await;
        assert_eq!(signing(&node.registry.set()), [50, 51, 54]);
        assert!(!touched(&spy).contains(&key(50)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_resynced_where_the_rules_have_made_no_difference() {
    // An upgrade before the fork; one after it, without a registration since; a fork that was not scheduled.
    for (is_older, fork) in [(true, 1_000), (true, 50), (false, 1_000), (false, 50)] {
        let (backend, server, dir) = served(short_chain(100)).await;
        let spy = Spy::new();
        node_at_head(dir.path(), &backend, &server, rules(), &spy).await.kill().await;
        if is_older {
            make_older(dir.path(), &[]);
        }
        spy.asked();
        backend.script().pruned_below = 40;
        let rules = forking_at(backend.chain().time(0) + fork);
        let node = node_at_head(dir.path(), &backend, &server, rules, &spy).await;
        until(|| stored_reading(dir.path()).is_some_and(|it| it.is_exact && it.disputed.is_none())).await;
        assert_eq!((known(&node).audit, known(&node).has_other_rules), (None, false));
        until(|| has_checkpoints(dir.path())).await;
        assert_eq!((signing(&node.registry.set()), touched(&spy)), (vec![50], vec![]));
    }
}

/// From a copy of a running node's database.
fn stored_reading(dir: &Path) -> Option<Reading> {
    let copy = tempfile::tempdir().unwrap();
    let db = RegistryDb::open_copy(dir, copy.path()).ok()?;
    Reading::stored(&db, load_cursor(&db).ok()??).ok()?
}

#[tokio::test(flavor = "multi_thread")]
async fn share_keys_of_an_older_version_are_checked_without_logs_and_the_rest_by_a_resync() {
    let mut chain = short_chain(0);
    chain.mine(&[registration_with_copy(owner(2), 0, 52, 50)]);
    chain.mine_empty(100);
    let (backend, server, dir) = served(chain).await;
    let spy = Spy::new();
    node_at_head(dir.path(), &backend, &server, rules(), &spy).await.kill().await;
    let row = |validator, shares_of| {
        let committee =
            FOUR.map(|id| Member { operator: OperatorId(id), share: place(shares_of, id).share }).into();
        ValidatorRow { key: key(validator), owner: owner(2), committee, liquidated: false }
    };
    // The second stands for whatever only the order of old events shows to be invalid.
    make_older(dir.path(), &[row(51, 60), row(52, 52)]);
    spy.asked();

    backend.script().pruned_below = 40;
    let node = node_at_head(dir.path(), &backend, &server, rules(), &spy).await;
    until(|| node.registry.set().validator(&key(51)).is_none() && known(&node).has_other_rules).await;
    assert!(node.registry.set().validator(&key(52)).is_some() && !has_checkpoints(dir.path()));
    assert!(!node.registry.checkpoints().clusters().unwrap().is_empty(), "balances need the tuples");
    node.kill().await;

    let digest = true_digest(&backend, &server, rules()).await;
    let node = node_at_head(dir.path(), &backend, &server, rules(), &spy).await;
    node.until(|status| status.digest == digest).await;
    assert_eq!((signing(&node.registry.set()), touched(&spy)), (vec![50], vec![]));
}

/// Restarts the keeper with the fork at Unix time 90.
fn upgrade(keeper: Keeper, dir: &Path, spy: &Arc<Spy>) -> Keeper {
    drop(keeper);
    Keeper::open(&KeeperSetup { rules: forking_at(90), ..setup(dir, 1, spy) }).unwrap()
}

/// Its rows would have the verdicts of both versions, and a taker could not tell.
#[test]
fn no_checkpoint_is_written_while_blocks_are_disputed() {
    let (dir, spy, mut keeper) = one_validator();
    let after_fork = block_at(3, 100, vec![redirection(owner(1), 7)]);
    keeper.apply(&after_fork).unwrap();
    let mut keeper = upgrade(keeper, dir.path(), &spy);
    keeper.apply(&block_at(4, 110, vec![])).unwrap();
    assert!(keeper.archive.write(4, &mut std::io::sink()).is_err() && !has_checkpoints(dir.path()));

    keeper.judge_again(&after_fork.blocks, 110).unwrap();
    assert!(keeper.archive.write(4, &mut std::io::sink()).is_ok() && has_checkpoints(dir.path()));
}

/// A registry from a checkpoint of block 2. It has skipped validator 51 in block 3, gone on to block 5, and
/// been upgraded and corrected.
fn corrected_after_a_checkpoint() -> (TempDir, Keeper) {
    let (source, _, writer) = one_validator();
    let file = source.path().join("file");
    let head = writer.archive.write(2, &mut std::fs::File::create(&file).unwrap()).unwrap();
    let (candidate, _) = Candidate::load(&file, head.digest, &rules(), operator_text(1).as_bytes()).unwrap();
    let confirmed = Confirmed { candidate, time: 77, is_operator_new: false, odd: Oddities::default() };
    let (dir, spy, mut keeper) = fresh();
    let taken = keeper.record_without_proofs(&confirmed, UnprovenShares::Hold);
    keeper.take_checkpoint(confirmed, taken, &file).unwrap();

    let after_fork = block_at(3, 100, vec![proven(owner(2), 0, &FOUR, 51)]);
    keeper.apply(&after_fork).unwrap();
    keeper.apply(&block_at(4, 110, vec![])).unwrap();
    keeper.apply(&block_at(5, 120, vec![])).unwrap();
    let mut keeper = upgrade(keeper, dir.path(), &spy);
    keeper.judge_again(&after_fork.blocks, 120).unwrap();
    assert_eq!(signing(&keeper.set()), [51]);
    (dir, keeper)
}

/// A client that prunes has no other source for them, and allows no audit.
#[test]
fn a_correction_ends_checkpoints_and_keeps_the_tuples_of_clusters() {
    let (dir, mut keeper) = corrected_after_a_checkpoint();
    keeper.apply(&block_at(6, 130, vec![])).unwrap();
    assert!(!has_checkpoints(dir.path()));
    assert_eq!(keeper.archive.clusters().unwrap().len(), 2);

    keeper.drop_unsound(&[], true).unwrap();
    assert!(!keeper.reading().is_exact);
}

#[test]
fn a_registration_that_now_counts_does_not_hold_up_the_next_owner() {
    let (_dir, mut keeper) = corrected_after_a_checkpoint();
    keeper.apply(&block_at(6, 130, vec![removal(owner(2), &FOUR, 51)])).unwrap();
    keeper.apply(&block_at(7, 140, vec![proven(owner(3), 0, &FOUR, 51)])).unwrap();
    assert_eq!(keeper.set().share_fault(&key(51)), None);
    assert_eq!(signing(&keeper.set()), [51]);
}

#[test]
fn a_reorg_after_a_correction_goes_back_as_far_as_the_last_event() {
    let (_dir, mut keeper) = corrected_after_a_checkpoint();
    assert_eq!(keeper.known_blocks(), [at(5), at(4), at(3)]);
    keeper.roll_back(at(3)).unwrap();
    assert_eq!(signing(&keeper.set()), [51]);
}

#[test]
fn a_registration_that_a_reorg_takes_across_the_fork_is_judged_anew() {
    let (dir, spy, keeper) = one_validator();
    let mut keeper = upgrade(keeper, dir.path(), &spy);
    let both = || vec![registration(owner(1), 1, &FOUR, 51), proven(owner(1), 2, &FOUR, 52)];
    for (time, valid) in [(89, 51), (90, 52), (89, 51)] {
        keeper.apply(&block_at(3, time, both())).unwrap();
        assert_eq!(signing(&keeper.set()), [50, valid]);
        keeper.roll_back(at(2)).unwrap();
    }
}
