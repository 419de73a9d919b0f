//! A node that begins from a snapshot: it follows at once, and signs by nothing but what it has read itself.

use super::first_start::start;
use super::following::Node;
use super::keeping::with_one_validator;
use super::*;
use crate::follower::status::{Problem, RegistryStatus};
use crate::snapshot::{Snapshot, SnapshotError};
use crate::storage::origin::Finding;

/// Three validators of the first owner, the last of which has left, far below the head.
fn chain() -> Chain {
    chain_with(&[registration(owner(1), 1, &FOUR, 51)])
}

/// The same with other events in one block.
fn chain_with(events: &[RegistryEvent]) -> Chain {
    let mut chain = Chain::new();
    chain.mine(&operators(5));
    chain.mine(&[registration(owner(1), 0, &FOUR, 50)]);
    chain.mine_empty(40);
    chain.mine(events);
    chain.mine_empty(20);
    chain.mine(&[registration(owner(2), 0, &FOUR, 60)]);
    chain.mine(&[removal(owner(2), &FOUR, 60)]);
    chain.mine_empty(300);
    chain
}

/// What another operator's node knows at the head of a chain.
async fn snapshot_of(chain: Chain) -> Snapshot {
    let backend = Backend::new(chain);
    let server = Running::start(&backend).await;
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(dir.path(), 2, vec![server.http()], &Spy::new());
    node.at_head(&backend).await;
    let snapshot = Snapshot::of_data_folder(dir.path(), None).unwrap();
    node.kill().await;
    let mut file = Vec::new();
    snapshot.write(&mut file).unwrap();
    Snapshot::read(&mut file.as_slice()).unwrap()
}

async fn found(node: &Node, wanted: Finding) {
    let mut completeness = node.registry.completeness();
    let found = completeness.wait_for(|known| known.origin.is_some_and(|origin| origin.finding == wanted));
    let waited = tokio::time::timeout(std::time::Duration::from_secs(120), found).await;
    assert!(waited.is_ok(), "{wanted:?}: {:?}", node.registry.completeness().borrow());
}

async fn proven(node: &Node, backend: &Backend) {
    let (head, mut completeness) = (backend.chain().head(), node.registry.completeness());
    let proven = completeness.wait_for(|known| known.proven == Some(head));
    assert!(tokio::time::timeout(std::time::Duration::from_secs(120), proven).await.is_ok());
}

fn is_from_snapshot(status: &RegistryStatus) -> bool {
    status.problem == Some(Problem::FromSnapshot)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_follows_a_snapshot_at_once_and_signs_when_it_has_read_the_history_itself() {
    let backend = Backend::new(chain());
    backend.script().receipts = true;
    let server = Running::start(&backend).await;
    let (theirs, ours) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let first = Node::start(theirs.path(), 2, vec![server.http()], &Spy::new());
    let known = first.at_head(&backend).await;
    let snapshot = Snapshot::of_data_folder(theirs.path(), None).unwrap();
    snapshot.restore(ours.path(), &rules(), &operator_text(1)).unwrap();
    assert_eq!(Some(Snapshot::of_data_folder(ours.path(), None).unwrap().digest()), known.digest);
    let again = snapshot.restore(ours.path(), &rules(), &operator_text(1));
    assert!(matches!(again, Err(SnapshotError::Present { .. })));

    // Its client has the last blocks only: the history cannot be read yet.
    backend.script().pruned_below = 200;
    let spy = Spy::new();
    let node = start(ours.path(), &server, &spy);
    assert_eq!(node.registry.set().validators().len(), 2, "before anything is read");
    backend.change(|chain| chain.mine(&[registration(owner(1), 2, &FOUR, 52)]));
    let digest = first.at_head(&backend).await.digest;
    node.until(|status| status.digest == digest && is_from_snapshot(status)).await;
    let set = node.registry.set();
    assert_eq!((set.own_operator, set.own_active().count()), (Some(OperatorId(1)), 0));
    node.kill().await;
    assert_eq!((spy.asked(), spy.claimed.lock().unwrap().len()), (vec![], 0));

    backend.script().pruned_below = 0;
    let node = start(ours.path(), &server, &spy);
    assert_eq!(node.at_head(&backend).await.digest, digest);
    assert_eq!(node.registry.set().own_active().count(), 3);
    let asked = spy.asked();
    assert!(matches!(&asked[..], [Asked::Arm(places, Arming::Anew)] if places.len() == 3), "{asked:?}");
    assert_eq!(spy.claimed.lock().unwrap().len(), 4, "also the share of the validator that has left");
    proven(&node, &backend).await;
    found(&node, Finding::Same).await;
    node.at_head(&backend).await;
    node.kill().await;
    let node = start(ours.path(), &server, &spy);
    found(&node, Finding::Same).await;
    assert_eq!(node.registry.set().own_active().count(), 3, "it is a registry like any other now");
}

/// Whatever the snapshot says, the node ends where the chain is, and never arms a share that is not its own
/// there.
#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_lies_is_found_out_and_nothing_is_signed_by_it() {
    let five = [1, 2, 3, 5];
    let lies: [(&str, Vec<RegistryEvent>); 5] = [
        ("a validator is missing", vec![]),
        (
            "a validator that is none",
            vec![registration(owner(1), 1, &FOUR, 51), registration(owner(1), 2, &FOUR, 53)],
        ),
        ("other operators", vec![registration(owner(1), 1, &five, 51)]),
        ("another nonce", vec![registration(owner(1), 1, &FOUR, 51), registration(owner(1), 7, &FOUR, 52)]),
        (
            "we are none",
            vec![registration(owner(1), 1, &FOUR, 51), RegistryEvent::OperatorRemoved { operator_id: 1 }],
        ),
    ];
    for (what, events) in lies {
        let backend = Backend::new(chain());
        let mut snapshot = snapshot_of(chain_with(&events)).await;
        snapshot.block_hash = Some(backend.chain().hash(snapshot.block));
        let (dir, spy) = (tempfile::tempdir().unwrap(), Spy::new());
        snapshot.restore(dir.path(), &rules(), &operator_text(1)).unwrap();
        // What follows is judged by the wrong state at first.
        backend.change(|chain| chain.mine(&[registration(owner(1), 2, &FOUR, 52)]));
        let server = Running::start(&backend).await;
        let node = start(dir.path(), &server, &spy);
        found(&node, Finding::OtherState).await;
        proven(&node, &backend).await;
        let status = node.at_head(&backend).await;
        let fresh = tempfile::tempdir().unwrap();
        let other = Node::start(fresh.path(), 3, vec![server.http()], &Spy::new());
        assert_eq!(status.digest, other.at_head(&backend).await.digest, "{what}");
        let (asked, ours) = (spy.asked(), [50, 51, 52].map(|validator| place(validator, 1)));
        let [Asked::Arm(places, Arming::Anew)] = &asked[..] else { panic!("{what}: {asked:?}") };
        assert!(places.len() == 3 && ours.iter().all(|place| places.contains(place)), "{what}: {places:?}");
    }
}

/// One that was reorganised, and one of a future that may never come.
#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_of_a_block_that_is_not_in_the_chain_is_left() {
    for ahead in [0, 1_000_000] {
        let backend = Backend::new(chain());
        let mut snapshot = snapshot_of(chain()).await;
        snapshot.block += ahead;
        snapshot.block_hash = Some(types::Root::repeat_byte(9));
        let (dir, spy) = (tempfile::tempdir().unwrap(), Spy::new());
        snapshot.restore(dir.path(), &rules(), &operator_text(1)).unwrap();
        let server = Running::start(&backend).await;
        let node = start(dir.path(), &server, &spy);
        found(&node, Finding::OtherBlock).await;
        node.at_head(&backend).await;
        assert_eq!(node.registry.set().own_active().count(), 2, "{ahead} ahead");
        proven(&node, &backend).await;
    }
}

#[test]
fn a_snapshot_of_another_network_is_refused() {
    let (theirs, ours) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    drop(with_one_validator(theirs.path(), &Spy::new()));
    let snapshot = Snapshot::of_data_folder(theirs.path(), None).unwrap();
    let other = rules_with(Address::repeat_byte(0xc1), 0);
    let refused = snapshot.restore(ours.path(), &other, &operator_text(1));
    assert!(matches!(refused, Err(SnapshotError::OtherRegistry { .. })));
    assert_eq!(std::fs::read_dir(ours.path()).unwrap().count(), 0, "nothing is left behind");
}
