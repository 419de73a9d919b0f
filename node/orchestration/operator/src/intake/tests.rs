//! Whose messages are accepted, and how the gate keeps its turns and bounds.

mod lanes;
mod validate;

use super::*;
use crate::pool::CryptoPool;
use crate::state::directory::Committee;
use types::{DomainType, PublicKeyBytes, RunnerRole};

/// Operators 1 to 4 run a validator together; those of `registered` are still there.
fn directory(registered: &[u64]) -> (RegistrySnapshot, CommitteeId) {
    let members: Vec<_> = (1..=4).map(OperatorId).collect();
    let id = CommitteeId::of(&members);
    let keys = Arc::new(CommitteeKeys::new(Vec::new()));
    let committee = Committee { id, members, keys, validators: 1, ours: true };
    let mut directory = RegistrySnapshot::default();
    directory.committees.insert(id, Arc::new(committee));
    directory.operators = registered.iter().copied().map(OperatorId).collect();
    (directory, id)
}

#[test]
fn who_left_the_registry_a_moment_ago_costs_no_peer_its_standing() {
    let signer = [OperatorId(2)];
    let (directory, id) = directory(&[1, 3, 4]);
    let refusal = |answer: Result<_, Refusal>| answer.map(|_: Arc<CommitteeKeys>| ()).unwrap_err();
    let removed = refusal(directory.keys_of(id, &signer));
    assert_eq!((removed, gossip_verdict(removed, None)), (Refusal::UnknownOperator, Verdict::Ignore));
    let gone = refusal(RegistrySnapshot::default().keys_of(id, &signer));
    assert_eq!((gone, gossip_verdict(gone, None)), (Refusal::NonExistentCommittee, Verdict::Ignore));
    assert!(directory.keys_of(id, &[OperatorId(3)]).is_ok());
}

#[test]
fn own_duties_are_known_by_the_name_of_their_messages() {
    let (mut directory, id) = directory(&[1, 2, 3, 4]);
    let domain = DomainType([0, 0, 3, 1]);
    let of_committee = |id| MessageId::committee(domain, RunnerRole::Committee, id);
    let other = CommitteeId::of(&[OperatorId(9)]);
    assert!(directory.is_own_message(&of_committee(&id)));
    assert!(!directory.is_own_message(&of_committee(&other)));
    // Known, and not ours.
    let foreign = Committee { ours: false, ..Committee::clone(directory.committee(id).unwrap()) };
    directory.committees.insert(id, Arc::new(foreign));
    assert!(!directory.is_own_message(&of_committee(&id)));
    let proposal = MessageId::validator(domain, RunnerRole::Proposer, &PublicKeyBytes([3; 48]));
    assert!(!directory.is_own_message(&proposal));
}

/// Starts a task for each message, as the first message of a committee does.
struct Starter(tokio::sync::mpsc::Sender<u32>);

impl MessageHandler for Starter {
    type Message = u32;

    fn is_own(&self, _: &MessageId) -> bool {
        false
    }

    fn handle(&self, message: u32) {
        let told = self.0.clone();
        tokio::spawn(async move { told.send(message).await.unwrap() });
    }

    fn dropped(&self, message: u32, _: ExceededLimit) {
        panic!("{message} finds a place");
    }
}

#[tokio::test]
async fn what_takes_messages_in_may_start_tasks() {
    let (told, mut started) = tokio::sync::mpsc::channel(1);
    let gate = ValidationQueues::new(Starter(told), CryptoPool::start().unwrap());
    gate.enqueue(b"peer", &[], 7);
    assert_eq!(started.recv().await, Some(7));
}

/// Notes what it is given. A message that is `None` fails by a defect.
struct Notes {
    taken: tokio::sync::mpsc::Sender<u32>,
}

impl MessageHandler for Notes {
    type Message = Option<u32>;

    fn is_own(&self, _: &MessageId) -> bool {
        false
    }

    fn handle(&self, message: Option<u32>) {
        let number = message.expect("a defect");
        self.taken.blocking_send(number).unwrap();
    }

    fn dropped(&self, message: Option<u32>, _: ExceededLimit) {
        panic!("{message:?} finds a place");
    }
}

#[tokio::test]
async fn everything_that_is_let_in_is_taken_once_though_some_of_it_fails() {
    let (taken, mut notes) = tokio::sync::mpsc::channel(4_096);
    let gate = ValidationQueues::new(Notes { taken }, CryptoPool::start().unwrap());
    for number in 0..1_000 {
        if number % 100 == 0 {
            gate.enqueue(b"liar", &[], None);
        }
        gate.enqueue(&[u8::try_from(number % 7).unwrap()], &[0; 80], Some(number));
    }
    let mut all = Vec::new();
    while all.len() < 1_000 {
        all.push(notes.recv().await.unwrap());
    }
    all.sort_unstable();
    assert!(all.into_iter().eq(0..1_000));
    assert!(notes.try_recv().is_err());
}
