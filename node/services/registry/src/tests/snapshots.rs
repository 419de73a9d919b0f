//! A state apart from its node: read while the node runs, written, and compared.

use std::path::Path;

use sha2::{Digest as _, Sha256};

use super::following::{Node, served};
use super::keeping::with_one_validator;
use super::*;
use crate::snapshot::{Difference, Snapshot, SnapshotError};

/// Five operators, and two validators of the first owner, far below the head.
fn chain() -> Chain {
    let mut chain = Chain::new();
    chain.mine(&operators(5));
    chain.mine(&[registration(owner(1), 0, &FOUR, 50)]);
    chain.mine_empty(40);
    chain.mine(&[registration(owner(1), 1, &FOUR, 51), redirection(owner(2), 9)]);
    chain.mine_empty(300);
    chain
}

fn file(snapshot: &Snapshot) -> Vec<u8> {
    let mut bytes = Vec::new();
    snapshot.write(&mut bytes).unwrap();
    bytes
}

fn of_dir(dir: &Path) -> Snapshot {
    Snapshot::of_data_folder(dir, None).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_node_is_read_at_any_of_its_last_blocks() {
    let (backend, server, dir) = served(chain()).await;
    let node = Node::start(dir.path(), 1, vec![server.http()], &Spy::new());
    let status = node.at_head(&backend).await;
    let before = of_dir(dir.path());
    assert_eq!((Some(before.digest()), before.block), (status.digest, status.block.unwrap().number));
    assert_eq!((before.operators(), before.validators(), before.owners()), (5, 2, 2));

    backend.change(|chain| chain.mine(&[removal(owner(1), &FOUR, 50), operator_added(6)]));
    let status = node.at_head(&backend).await;
    assert_eq!(Some(of_dir(dir.path()).digest()), status.digest);
    let again = Snapshot::of_data_folder(dir.path(), Some(before.block)).unwrap();
    assert_eq!(again.digest(), before.digest());
    // Going back takes an operator away, and brings a validator back.
    for snapshot in [again, of_dir(dir.path())] {
        let summary = crate::Summary::of_data_folder(dir.path(), Some(snapshot.block)).unwrap();
        assert_eq!(summary, snapshot.summary());
    }
    for out_of_reach in [1, before.block + 9] {
        let refused = Snapshot::of_data_folder(dir.path(), Some(out_of_reach));
        assert!(matches!(refused, Err(SnapshotError::Block { .. })), "{out_of_reach}");
    }
}

#[test]
fn a_file_gives_the_same_state_and_a_damaged_one_none() {
    let dir = tempfile::tempdir().unwrap();
    drop(with_one_validator(dir.path(), &Spy::new()));
    let snapshot = of_dir(dir.path());
    let bytes = file(&snapshot);
    let read = Snapshot::read(&mut bytes.as_slice()).unwrap();
    assert_eq!((read.digest(), read.block_hash), (snapshot.digest(), snapshot.block_hash));
    assert!(read.differences(&snapshot).is_none());

    for at in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[at] ^= 0x41;
        assert!(Snapshot::read(&mut damaged.as_slice()).is_err(), "byte {at}");
        assert!(Snapshot::read(&mut &bytes[..at]).is_err(), "cut at {at}");
    }
}

/// Whoever changes rows can mend the checksum, but not the digest that others have.
#[test]
fn rows_that_were_changed_do_not_fit_the_digest() {
    let dir = tempfile::tempdir().unwrap();
    drop(with_one_validator(dir.path(), &Spy::new()));
    let mut bytes = file(&of_dir(dir.path()));
    let text = operator_text(3).into_bytes();
    let at = bytes.windows(text.len()).position(|part| part == text).unwrap();
    bytes[at] ^= 1;
    let end = bytes.len() - 32;
    let sum = Sha256::digest(&bytes[..end]);
    bytes[end..].copy_from_slice(&sum);
    let refused = Snapshot::read(&mut bytes.as_slice()).unwrap_err();
    assert!(matches!(refused, SnapshotError::Digest { .. }), "{refused}");
}

/// The second client is on a branch where one validator was never registered, and another one was.
#[tokio::test(flavor = "multi_thread")]
async fn another_client_tells_what_a_node_knows_otherwise() {
    let (ours, theirs) = (Backend::new(chain()), Backend::new(chain()));
    theirs.change(|chain| {
        chain.fork(301);
        chain.mine(&[registration(owner(1), 1, &FOUR, 52), operator_added(6)]);
        chain.mine_empty(400);
    });
    let (first, second) = (Running::start(&ours).await, Running::start(&theirs).await);
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(dir.path(), 1, vec![first.http()], &Spy::new());
    let status = node.at_head(&ours).await;
    let known = of_dir(dir.path());
    let read = async |server: &Running, block| {
        let mut last = 0;
        let read = Snapshot::of_clients(&[server.http()], &rules(), block, |block| last = block).await;
        read.inspect(|_| assert!(last > 0))
    };
    let same = read(&first, known.block).await.unwrap();
    assert_eq!((Some(same.digest()), same.block_hash), (status.digest, known.block_hash));
    assert!(known.differences(&same).is_none());

    let truth = read(&second, known.block).await.unwrap();
    assert_eq!(truth.block, known.block);
    let found = known.differences(&truth);
    let one = |number, what| Difference { key: key(number), what: vec![what] };
    assert_eq!(found.operators, [Difference { key: OperatorId(6), what: vec!["missing"] }]);
    assert_eq!(found.validators.len(), 2);
    assert!(found.validators.contains(&one(52, "missing")) && found.validators.contains(&one(51, "surplus")));
    assert_eq!(found.owners, [Difference { key: owner(2), what: vec!["surplus"] }]);

    let beyond = read(&first, known.block + 1).await.unwrap_err();
    assert!(matches!(beyond, SnapshotError::Clients { .. }), "{beyond}");
}
