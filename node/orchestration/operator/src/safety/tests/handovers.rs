//! The waits of moved validators, over a registry.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use registry::{BlockRef, Move, RegistryStatus};
use tokio::sync::watch;
use types::{Epoch, PublicKeyBytes, Root, Slot};
use vault::SignerId;

use super::log::Log;
use crate::clock::SlotClock;
use crate::safety::freshness::RegistryFreshness;
use crate::safety::handover::HandoverTracker;
use crate::schedule::plan::tests::chain;

const MOVED_IN: u64 = 100;
const EPOCH: Duration = Duration::from_secs(384);

/// Validators 1 and 2 came to us in the first slot of [`MOVED_IN`]. Blocks have the numbers of their slots,
/// less the empty ones.
struct Node {
    registry: watch::Sender<RegistryStatus>,
    handovers: HandoverTracker,
    /// The last target of each share, as the history has it.
    targets: RefCell<BTreeMap<PublicKeyBytes, Epoch>>,
}

fn time(epoch: u64) -> u64 {
    chain().slot_start_millis(Slot(epoch * 32)) / 1_000
}

fn signer(number: u8) -> SignerId {
    SignerId { validator: PublicKeyBytes([number; 48]), share: PublicKeyBytes([number + 100; 48]) }
}

impl Node {
    fn new(limit: Duration) -> Self {
        let (registry, status) = watch::channel(RegistryStatus::default());
        let clock = Arc::new(SlotClock::new(Arc::new(chain())));
        let handovers = RegistryFreshness::new(clock, status, Some(limit)).handover_tracker();
        let node = Self { registry, handovers, targets: RefCell::default() };
        node.moves(&[(1, MOVED_IN), (2, MOVED_IN)]);
        node
    }

    fn moves(&self, moves: &[(u8, u64)]) {
        let entry = |&(number, epoch): &(u8, u64)| {
            let moved =
                Move { removed_block: epoch * 32, removed_time: time(epoch), registered_time: time(epoch) };
            (signer(number).validator, moved)
        };
        let moves: BTreeMap<_, _> = moves.iter().map(entry).collect();
        self.registry.send_modify(|status| status.moves = Arc::new(moves));
    }

    fn read(&self, epoch: u64) {
        self.registry.send_modify(|status| {
            status.block = Some(BlockRef { number: epoch * 32, hash: Root::ZERO });
            status.block_time = Some(time(epoch));
        });
    }

    /// With every block up to the first slot of this epoch. Without a `source` it is a block that is to be
    /// signed.
    fn signs(&self, number: u8, epoch: u64, source: Option<u64>) -> bool {
        self.read(epoch);
        let signer = signer(number);
        let last_target = |share: &PublicKeyBytes| self.targets.borrow().get(share).copied();
        let signs = self.handovers.may_sign(&signer, Slot(epoch * 32), source.map(Epoch), last_target);
        if signs && source.is_some() {
            self.targets.borrow_mut().insert(signer.share, Epoch(epoch));
        }
        signs
    }
}

#[test]
fn only_a_moved_validator_waits_and_none_if_the_operator_has_accepted_an_overlap() {
    let node = Node::new(EPOCH);
    let unread = |number| node.handovers.may_sign(&signer(number), Slot(102 * 32), None, |_| None);
    assert_eq!([unread(1), unread(3)], [false, true]);
    assert_eq!([node.signs(1, 102, Some(90)), node.signs(3, 102, Some(90))], [false, true]);
    assert!(Node::new(EPOCH + Duration::from_secs(1)).signs(1, 102, Some(90)));
}

#[test]
fn the_first_attestation_ends_the_wait_for_good_and_a_block_does_not() {
    let node = Node::new(EPOCH);
    assert!(node.signs(1, 102, Some(101)) && node.signs(2, 102, None));
    assert_eq!([1, 2].map(|number| node.signs(number, 105, Some(101))), [true, false]);
}

#[test]
fn a_restart_knows_by_the_last_attestation_whether_the_wait_was_over() {
    let signs = [None, Some(101), Some(102)].map(|last_target| {
        let node = Node::new(EPOCH);
        node.read(105);
        node.handovers.may_sign(&signer(1), Slot(105 * 32), Some(Epoch(101)), |_| last_target.map(Epoch))
    });
    assert_eq!(signs, [false, false, true]);
}

#[test]
fn a_validator_that_moves_again_waits_again_and_the_others_do_not() {
    let node = Node::new(EPOCH);
    assert!(node.signs(1, 102, Some(101)) && node.signs(2, 102, Some(101)));
    node.moves(&[(1, 103), (2, MOVED_IN)]);
    assert_eq!([1, 2].map(|number| node.signs(number, 105, Some(101))), [false, true]);
    assert_eq!(node.handovers.waiting_count(), 1);
    node.moves(&[]);
    assert_eq!(node.handovers.waiting_count(), 0);
}

#[test]
fn a_wait_beyond_the_usual_is_told_once_and_so_is_its_end_when_the_last_validator_signs() {
    let (node, log) = (Node::new(EPOCH), Log::start());
    let after = |number, epoch, source| {
        let signs = node.signs(number, epoch, Some(source));
        (signs, node.handovers.waiting_count(), log.count("wait for the chain:"), log.count("no longer wait"))
    };
    assert_eq!(after(1, 101, 100), (false, 0, 0, 0));
    assert_eq!(after(1, 102, 99), (false, 1, 1, 0));
    assert_eq!(after(2, 102, 99), (false, 2, 1, 0));
    assert_eq!(after(1, 104, 103), (true, 1, 1, 0));
    assert_eq!(after(2, 104, 103), (true, 0, 1, 1));
}

#[test]
fn at_the_end_of_the_watch_the_source_must_be_later_than_the_removal() {
    assert_eq!([100, 101].map(|source| Node::new(EPOCH).signs(1, 400, Some(source))), [false, true]);
}
