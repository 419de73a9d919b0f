//! A long history: the work for an event does not grow with what is there already.

use std::time::Instant;

use contracts_abi::{Cluster, RegistryEvent};
use execution::BlockRef;
use types::rules::ShareLayout;

use super::*;
use crate::state::State;
use crate::state::apply::{EventContext, Outcome, apply};
use crate::state::set::ValidatorSet;

const HISTORY: u32 = 50_000;

/// Validator `number` of an owner of its own, so that there are as many clusters; no signature or share in it
/// is real.
fn synthetic(number: u32) -> (Address, PublicKeyBytes) {
    let (mut owner, mut key) = ([0; 20], [0xab; 48]);
    owner[..4].copy_from_slice(&number.to_be_bytes());
    key[..4].copy_from_slice(&number.to_be_bytes());
    (Address::from(owner), PublicKeyBytes(key))
}

fn added(number: u32) -> RegistryEvent {
    let (owner, key) = synthetic(number);
    let public_key = key.0.to_vec();
    let shares = number.to_be_bytes().repeat((96 + 4 * (48 + 256)) / 4);
    RegistryEvent::ValidatorAdded {
        owner,
        operator_ids: FOUR.to_vec(),
        public_key,
        shares,
        cluster: Cluster::NEW,
    }
}

fn removed(number: u32) -> RegistryEvent {
    let (owner, key) = synthetic(number);
    let public_key = key.0.to_vec();
    RegistryEvent::ValidatorRemoved { owner, operator_ids: FOUR.to_vec(), public_key, cluster: Cluster::NEW }
}

fn tell(state: &mut State, event: &RegistryEvent) {
    let judge = EventContext {
        own_text: None,
        decryptor: &Opener(OperatorId(99)),
        layout: ShareLayout::Plain,
        verify: &|_| Ok(()),
    };
    let applied = apply(state, event, &judge);
    assert_eq!(applied.outcome, Outcome::Applied);
    applied.changes.iter().for_each(|change| state.apply_change(change));
}

fn with_operators() -> State {
    let mut state = State::default();
    operators(4).iter().for_each(|event| tell(&mut state, event));
    state
}

/// Prints what it takes (`--nocapture`); a step per event that grows with the number of clusters makes it
/// take minutes.
#[test]
fn a_long_history_is_replayed_and_taken_back() {
    let mut state = with_operators();
    let start = Instant::now();
    (0..HISTORY).for_each(|number| tell(&mut state, &added(number)));
    let (replayed, start) = (start.elapsed(), Instant::now());
    assert_eq!(state.validators.len(), usize::try_from(HISTORY).unwrap());
    (0..HISTORY).for_each(|number| tell(&mut state, &removed(number)));
    println!("{HISTORY} added in {replayed:?}, removed in {:?}", start.elapsed());
    assert!(state.validators.is_empty());
    assert_eq!(state.clusters(), 0, "an empty cluster is forgotten");
}

#[test]
fn a_published_set_stays_as_it_is_and_an_event_copies_few_of_its_rows() {
    let mut state = with_operators();
    (0..1_000).for_each(|number| tell(&mut state, &added(number)));
    let published = ValidatorSet::of(&state, BlockRef { number: 1, hash: types::Root::ZERO }, b"");
    tell(&mut state, &added(1_000));
    let copied = published.validators().values().filter(|row| Arc::strong_count(row) > 1).count();
    assert!(copied <= 32, "{copied}");
    assert_eq!((published.validators().len(), state.validators.len()), (1_000, 1_001));
}
