//! Own duties and relayed messages do not wait for each other.

use std::sync::Mutex;
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use types::{
    ByteList, CommitteeId, DomainType, Encode, List, MessageId, MsgType, OperatorId, PublicKeyBytes,
    RunnerRole, SignedSsvMessage, SsvMessage,
};

use crate::intake::{ExceededLimit, MessageHandler, ValidationQueues};
use crate::pool::CryptoPool;
use crate::state::ranks::PriorityTier;

/// Only a broken gate makes a test wait this long.
const TIMEOUT: Duration = Duration::from_secs(30);

fn id(is_own: bool) -> MessageId {
    let committee = CommitteeId::of(&[OperatorId(u64::from(is_own))]);
    MessageId::committee(DomainType([0; 4]), RunnerRole::Committee, &committee)
}

/// Of an own committee that is not established.
fn unproven() -> MessageId {
    MessageId::committee(DomainType([0; 4]), RunnerRole::Committee, &CommitteeId([7; 32]))
}

/// Of a block in that committee.
fn unproven_block() -> MessageId {
    MessageId::validator(DomainType([0; 4]), RunnerRole::Proposer, &PublicKeyBytes([7; 48]))
}

/// An unsigned message with so many bytes of data.
fn message(msg_id: MessageId, len: usize) -> Vec<u8> {
    let data = ByteList::new(vec![0; len]).unwrap();
    SignedSsvMessage {
        signatures: List::empty(),
        operator_ids: List::empty(),
        ssv_message: SsvMessage { msg_type: MsgType::Consensus, msg_id, data },
        full_data: ByteList::empty(),
    }
    .as_ssz_bytes()
}

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    Handled { is_own: bool },
    Dropped { is_own: bool },
}

/// Every thread of one lane stalls at its first message, until the test ends.
struct Stalling {
    stalls_own: bool,
    until: Mutex<std::sync::mpsc::Receiver<()>>,
    outcomes: mpsc::Sender<Outcome>,
}

impl MessageHandler for Stalling {
    type Message = bool;

    fn is_own(&self, msg_id: &MessageId) -> bool {
        [id(true), unproven(), unproven_block()].contains(msg_id)
    }

    fn priority_tier(&self, msg_id: &MessageId) -> PriorityTier {
        if *msg_id == id(true) { PriorityTier::Established } else { PriorityTier::Unproven }
    }

    fn handle(&self, is_own: bool) {
        let is_duty_thread = std::thread::current().name() == Some("crypto");
        let stalls = if self.stalls_own { is_duty_thread } else { !is_own };
        if stalls {
            let _ = self.until.lock().unwrap().recv();
        } else {
            self.outcomes.try_send(Outcome::Handled { is_own }).unwrap();
        }
    }

    fn dropped(&self, is_own: bool, _: ExceededLimit) {
        self.outcomes.try_send(Outcome::Dropped { is_own }).unwrap();
    }
}

/// A gate with a flood of one kind that occupies every thread it can get.
struct Flooded {
    gate: ValidationQueues<Stalling>,
    pool: CryptoPool,
    outcomes: mpsc::Receiver<Outcome>,
    _stall: std::sync::mpsc::SyncSender<()>,
}

impl Flooded {
    fn by(is_own: bool) -> Self {
        let ((stall, until), (sender, outcomes)) = (std::sync::mpsc::sync_channel(0), mpsc::channel(1_024));
        let pool = CryptoPool::start().unwrap();
        let handler = Stalling { stalls_own: is_own, until: Mutex::new(until), outcomes: sender };
        let flooded =
            Self { gate: ValidationQueues::new(handler, pool.clone()), pool, outcomes, _stall: stall };
        for _ in 0..500 {
            flooded.admit(is_own, 0);
        }
        flooded
    }

    fn admit(&self, is_own: bool, len: usize) {
        self.gate.enqueue(b"peer", &message(id(is_own), len), is_own);
    }

    async fn next(&mut self) -> Outcome {
        timeout(TIMEOUT, self.outcomes.recv()).await.expect("a thread is free").unwrap()
    }
}

#[tokio::test]
async fn an_own_duty_is_next_however_much_else_waits() {
    let mut flooded = Flooded::by(false);
    flooded.admit(true, 0);
    assert_eq!(flooded.next().await, Outcome::Handled { is_own: true });
}

#[tokio::test]
async fn a_flood_about_others_takes_no_thread_from_signing() {
    let flooded = Flooded::by(false);
    assert_eq!(timeout(TIMEOUT, flooded.pool.run(|| 7)).await, Ok(Ok(7)));
}

#[tokio::test]
async fn many_about_own_duties_do_not_end_the_passing_on() {
    let mut flooded = Flooded::by(true);
    flooded.admit(false, 0);
    assert_eq!(flooded.next().await, Outcome::Handled { is_own: true }, "the relay thread helps");
    assert_eq!(flooded.next().await, Outcome::Handled { is_own: false });
}

#[tokio::test]
async fn a_flood_about_others_takes_no_place_from_an_own_duty() {
    const LARGE: usize = 512 * 1024;
    let mut flooded = Flooded::by(false);
    for _ in 0..128 {
        flooded.admit(false, LARGE);
    }
    assert_eq!(flooded.next().await, Outcome::Dropped { is_own: false }, "the peer's share is full");
    while flooded.outcomes.try_recv().is_ok() {}
    flooded.admit(true, LARGE);
    assert_eq!(flooded.next().await, Outcome::Handled { is_own: true });
}

#[tokio::test]
async fn a_flood_about_unproven_committees_takes_no_place_from_an_established_one() {
    let mut flooded = Flooded::by(true);
    // In one lane each of the two would be left half of the peer's share.
    for _ in 0..1_100 {
        flooded.gate.enqueue(b"peer", &message(unproven(), 0), false);
    }
    for _ in 0..400 {
        flooded.admit(true, 0);
    }
    let dropped: Vec<_> = std::iter::from_fn(|| flooded.outcomes.try_recv().ok()).collect();
    assert!(!dropped.is_empty() && !dropped.contains(&Outcome::Dropped { is_own: true }));
}

#[tokio::test]
async fn a_newcomers_block_does_not_share_its_lane() {
    let mut flooded = Flooded::by(true);
    for (id, count, is_block) in [(unproven(), 1_100, false), (unproven_block(), 900, true)] {
        (0..count).for_each(|_| flooded.gate.enqueue(b"other peer", &message(id, 0), is_block));
    }
    let dropped: Vec<_> = std::iter::from_fn(|| flooded.outcomes.try_recv().ok()).collect();
    assert!(!dropped.is_empty() && !dropped.contains(&Outcome::Dropped { is_own: true }));
}

#[tokio::test]
async fn a_burst_of_relayed_attestations_pushes_no_block_out_of_the_queue() {
    let mut flooded = Flooded::by(false);
    // Both wait for the stalled threads; the flag only tells them apart when they are dropped.
    let admit = |role, number: u16, len, is_block| {
        let mut key = [0; 48];
        key[..2].copy_from_slice(&number.to_be_bytes());
        let id = MessageId::validator(DomainType([0; 4]), role, &PublicKeyBytes(key));
        flooded.gate.enqueue(b"other peer", &message(id, len), is_block);
    };
    for number in 0..1_100 {
        admit(RunnerRole::Committee, number, 16_000, false);
    }
    admit(RunnerRole::Proposer, 0, 100_000, true);
    let dropped: Vec<_> = std::iter::from_fn(|| flooded.outcomes.try_recv().ok()).collect();
    assert!(!dropped.is_empty(), "the peer's share is full");
    assert!(!dropped.contains(&Outcome::Dropped { is_own: true }));
}

#[tokio::test]
async fn the_selection_proofs_and_attestations_of_all_subnets_fit() {
    let mut flooded = Flooded::by(false);
    for number in 0..16_000_u16 {
        let mut key = [0; 48];
        key[..2].copy_from_slice(&number.to_be_bytes());
        for role in [RunnerRole::Aggregator, RunnerRole::Committee] {
            let id = MessageId::validator(DomainType([0; 4]), role, &PublicKeyBytes(key));
            flooded.gate.enqueue(&[u8::from(number % 2 == 0)], &message(id, 450), false);
        }
    }
    assert!(flooded.outcomes.try_recv().is_err(), "none is dropped");
}

/// Looking for the heaviest of 30,000 duties would take the network's thread milliseconds for each message.
#[tokio::test]
async fn a_peer_with_too_many_selection_proofs_loses_its_newest_without_a_search() {
    let mut flooded = Flooded::by(false);
    for (number, len) in (0..).zip([500_000].into_iter().chain([400_000; 45])) {
        let id =
            MessageId::validator(DomainType([0; 4]), RunnerRole::Aggregator, &PublicKeyBytes([number; 48]));
        // The flag is set on the heaviest.
        flooded.gate.enqueue(b"other peer", &message(id, len), number == 0);
    }
    let dropped: Vec<_> = std::iter::from_fn(|| flooded.outcomes.try_recv().ok()).collect();
    assert!(!dropped.is_empty() && !dropped.contains(&Outcome::Dropped { is_own: true }));
}

/// Attests until told otherwise. Reports each message that it handles, and each pause as `None`.
struct Attesting {
    attests: watch::Receiver<bool>,
    told: mpsc::Sender<Option<RunnerRole>>,
}

impl MessageHandler for Attesting {
    type Message = RunnerRole;

    fn is_own(&self, _: &MessageId) -> bool {
        false
    }

    fn own_attestations(&self) -> Option<BoxFuture<'static, ()>> {
        let mut attests = Some(self.attests.clone()).filter(|attests| *attests.borrow())?;
        self.told.try_send(None).unwrap();
        Some(async move { drop(attests.wait_for(|attests| !attests).await) }.boxed())
    }

    fn handle(&self, role: RunnerRole) {
        self.told.try_send(Some(role)).unwrap();
    }

    fn dropped(&self, _: RunnerRole, _: ExceededLimit) {
        panic!("the queue has room");
    }
}

#[tokio::test]
async fn relayed_selection_proofs_wait_for_our_attestations_and_relayed_blocks_do_not() {
    let ((end, attests), (told, mut handled)) = (watch::channel(true), mpsc::channel(8));
    let gate = ValidationQueues::new(Attesting { attests, told }, CryptoPool::start().unwrap());
    let mut next = async || timeout(TIMEOUT, handled.recv()).await.unwrap().unwrap();
    for role in [RunnerRole::Aggregator, RunnerRole::Proposer, RunnerRole::Committee] {
        let id = MessageId::validator(DomainType([0; 4]), role, &PublicKeyBytes([1; 48]));
        gate.enqueue(b"peer", &message(id, 0), role);
        assert_eq!(next().await, Some(role).filter(|role| *role != RunnerRole::Aggregator));
    }
    end.send(false).unwrap();
    assert_eq!(next().await, Some(RunnerRole::Aggregator));
}
