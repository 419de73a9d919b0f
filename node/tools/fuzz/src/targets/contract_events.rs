//! Events of the contract among few operators, owners and validators, so that they meet each other.
//!
//! An operator and an observer get the same digest; nobody changes another owner's validators; every registration uses up one nonce; and
//! after a reorganisation the state is that of a node that never saw the events taken back.

use contracts_abi::{Cluster, RegistryEvent};
use registry::strangers::Replay;
use registry::{Malformed, ShareBlob};
use types::Address;
use types::rules::{Deployment, ShareLayout};

use crate::tape::Tape;

pub fn run(bytes: &[u8]) {
    let tape = &mut Tape::of(bytes);
    let deployment = Deployment { chain_id: 1, contract: Address::ZERO };
    let layout = if tape.one_in(2) { ShareLayout::Proven(deployment) } else { ShareLayout::Plain };
    let mut node = Replay::new(Some(vec![1]));
    let mut chain = Vec::new();
    for number in 1..=13 {
        let event = operator_added(number.into(), number);
        chain.push((node.digest(), event.clone()));
        apply(&mut node, &event, layout);
    }
    while !tape.is_over() {
        if tape.one_in(8)
            && let Some((before, _)) = chain.pop()
        {
            node.take_back();
            assert_eq!(node.digest(), before, "an event that was taken back left a trace");
            continue;
        }
        let owner = Address::repeat_byte(tape.byte() % 3);
        let others =
            |node: &Replay| node.validators().filter(|row| row.owner != owner).cloned().collect::<Vec<_>>();
        let (before, theirs, nonce) = (node.digest(), others(&node), node.next_nonce(&owner));
        let event = event(tape, owner, nonce);
        apply(&mut node, &event, layout);
        assert_eq!(others(&node), theirs, "another owner's validator changed");
        assert_eq!(
            node.next_nonce(&owner),
            nonce + u16::from(matches!(event, RegistryEvent::ValidatorAdded { .. }))
        );
        assert!(node.validators().all(|row| [4, 7, 10, 13].contains(&row.committee.len())));
        let members: Vec<_> = node.validators().flat_map(|row| &row.committee).collect();
        assert!(
            members.iter().enumerate().all(|(at, member)| !members[..at].contains(member)),
            "a share key is used twice"
        );
        chain.push((before, event));
    }
    let mut observer = Replay::new(None);
    chain.iter().for_each(|(_, event)| apply(&mut observer, event, layout));
    assert_eq!(observer.digest(), node.digest());
}

/// Shares that begin with the nonce stand for valid ones.
fn apply(replay: &mut Replay, event: &RegistryEvent, layout: ShareLayout) {
    replay.apply(event, layout, &|registration| {
        let is_signed = registration.shares.starts_with(&registration.nonce.to_le_bytes()[..2]);
        if is_signed { Ok(()) } else { Err(Malformed::Signature) }
    });
}

fn operator_added(operator_id: u64, key: u8) -> RegistryEvent {
    RegistryEvent::OperatorAdded {
        operator_id,
        owner: Address::ZERO,
        public_key: vec![key],
        fee: Default::default(),
    }
}

fn event(tape: &mut Tape, owner: Address, nonce: u16) -> RegistryEvent {
    let operator_ids: Vec<u64> = match tape.below(8) {
        0 => (0..tape.below(16)).map(|_| tape.number(16)).collect(),
        1 => (1..=tape.number(15)).rev().collect(),
        _ => (1 + tape.number(2)..).take(4).collect(),
    };
    let public_key = vec![tape.byte() % 4; if tape.one_in(16) { tape.below(64) } else { 48 }];
    let cluster = Cluster::NEW;
    match tape.below(12) {
        0 => operator_added(tape.number(16), tape.byte() % 16),
        1 => RegistryEvent::OperatorRemoved { operator_id: tape.number(16) },
        2 | 3 => RegistryEvent::ValidatorRemoved { owner, operator_ids, public_key, cluster },
        4 => RegistryEvent::ValidatorExited { owner, operator_ids, public_key },
        5 => RegistryEvent::ClusterLiquidated { owner, operator_ids, cluster },
        6 => RegistryEvent::ClusterReactivated { owner, operator_ids, cluster },
        7 => RegistryEvent::FeeRecipientAddressUpdated {
            owner,
            recipient: Address::repeat_byte(tape.byte() % 3),
        },
        _ => {
            let mut shares = (nonce + u16::from(tape.one_in(8))).to_le_bytes().to_vec();
            let len = match tape.below(8) {
                0 => tape.below(5_500),
                1..4 => ShareBlob::proven_len_for(operator_ids.len()),
                _ => ShareBlob::len_for(operator_ids.len()),
            };
            shares.resize(len, tape.byte());
            RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, cluster }
        }
    }
}
