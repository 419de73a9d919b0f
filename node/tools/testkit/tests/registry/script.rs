//! What happens on the contract, at random, and the state that follows from it by the published rules.

use std::collections::BTreeMap;

use contracts_abi::RegistryEvent;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use registry::{Member, OperatorRow, OwnerRow, ShareBlob, ValidatorRow};
use sha2::{Digest as _, Sha256};
use test_support::execution::chain::Chain;
use test_support::execution::events::{
    FOUR, exit, key, liquidation, operator_added, owner, reactivation, registration, removal,
};
use types::{Address, Encode as _, OperatorId, PublicKeyBytes, Root};

/// Validators of the first owner: they are registered at the beginning and stay for ever.
pub const STAYING: [u8; 2] = [50, 51];
/// Validators that come and go, each of one owner.
const MOVING: [(u8, u8); 6] = [(60, 2), (61, 2), (62, 2), (63, 3), (64, 3), (65, 4)];
/// Logs that fill a bloom filter, so that it says "maybe" of everything.
const CROWD: u64 = 150;

/// A registration that has the nonce it was signed for as its cluster's index, which no node reads.
fn registered(owner: Address, nonce: u16, validator: u8) -> RegistryEvent {
    let mut event = registration(owner, nonce.into(), &FOUR, validator);
    if let RegistryEvent::ValidatorAdded { cluster, .. } = &mut event {
        cluster.index = nonce.into();
    }
    event
}

/// The state that the events of a chain lead to.
#[derive(Default)]
pub struct Expected {
    operators: BTreeMap<OperatorId, OperatorRow>,
    validators: BTreeMap<PublicKeyBytes, ValidatorRow>,
    owners: BTreeMap<Address, OwnerRow>,
}

impl Expected {
    pub fn of(chain: &Chain) -> Self {
        let mut expected = Self::default();
        (0..=chain.head()).flat_map(|number| chain.events(number)).for_each(|event| expected.follow(event));
        expected
    }

    fn nonce(&self, owner: &Address) -> u16 {
        self.owners.get(owner).map_or(0, |row| row.next_nonce)
    }

    fn follow(&mut self, event: &RegistryEvent) {
        match event {
            RegistryEvent::OperatorAdded { operator_id, owner, public_key, .. } => {
                let id = OperatorId(*operator_id);
                self.operators.insert(id, OperatorRow { id, owner: *owner, public_text: public_key.clone() });
            }
            RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, cluster } => {
                let nonce = self.nonce(owner);
                let row = OwnerRow { owner: *owner, fee_recipient: *owner, next_nonce: 0 };
                self.owners.entry(*owner).or_insert(row).next_nonce += 1;
                let key = PublicKeyBytes::try_from(public_key.as_slice()).unwrap();
                if cluster.index == u64::from(nonce) {
                    let blob = ShareBlob::split(shares, operator_ids.len()).unwrap();
                    let members = operator_ids.iter().zip(blob.keys());
                    let committee =
                        members.map(|(id, share)| Member { operator: OperatorId(*id), share }).collect();
                    let row = ValidatorRow { key, owner: *owner, committee, liquidated: false };
                    self.validators.entry(key).or_insert(row);
                }
            }
            RegistryEvent::ValidatorRemoved { public_key, .. } => {
                self.validators.remove(&PublicKeyBytes::try_from(public_key.as_slice()).unwrap());
            }
            RegistryEvent::ClusterLiquidated { owner, .. } => self.liquidate(owner, true),
            RegistryEvent::ClusterReactivated { owner, .. } => self.liquidate(owner, false),
            RegistryEvent::FeeRecipientAddressUpdated { owner, recipient } => {
                let row = OwnerRow { owner: *owner, fee_recipient: *recipient, next_nonce: 0 };
                self.owners.entry(*owner).or_insert(row).fee_recipient = *recipient;
            }
            RegistryEvent::ValidatorExited { .. } => {}
            other => panic!("{other:?} is not in the script"),
        }
    }

    fn liquidate(&mut self, owner: &Address, liquidated: bool) {
        let rows = self.validators.values_mut().filter(|row| row.owner == *owner);
        rows.for_each(|row| row.liquidated = liquidated);
    }

    /// The digest as its definition says, from rows made here.
    pub fn digest(&self, block: u64) -> Root {
        let mut hasher = Sha256::new();
        let mut table = |rows: Vec<Vec<u8>>| {
            hasher.update((rows.len() as u64).to_le_bytes());
            rows.iter().for_each(|row| hasher.update(row));
        };
        table(self.operators.values().map(|row| row.as_ssz_bytes()).collect());
        table(self.validators.values().map(|row| row.as_ssz_bytes()).collect());
        table(self.owners.values().map(|row| row.as_ssz_bytes()).collect());
        hasher.update(block.to_le_bytes());
        Root::from(<[u8; 32]>::from(hasher.finalize()))
    }
}

/// The first blocks: operators, and the validators that stay.
pub fn begin(chain: &mut Chain) {
    chain.mine_among(&FOUR.map(operator_added), 1);
    let staying = (0..).zip(STAYING).map(|(nonce, validator)| registered(owner(1), nonce, validator));
    chain.mine(&staying.collect::<Vec<_>>());
}

/// Blocks at random. In `crowded` chains some blocks are so full that their filters say nothing.
pub fn go_on(chain: &mut Chain, count: u64, crowded: bool, random: &mut ChaCha8Rng) {
    let mut state = Expected::of(chain);
    go_on_from(&mut state, chain, count, crowded, random);
}

/// The same where the state of the chain is known.
pub fn go_on_from(
    state: &mut Expected,
    chain: &mut Chain,
    count: u64,
    crowded: bool,
    random: &mut ChaCha8Rng,
) {
    for _ in 0..count {
        let events = if random.random_ratio(1, 4) { random.random_range(1..4) } else { 0 };
        let mut block = Vec::new();
        for _ in 0..events {
            let event = any(state, random);
            state.follow(&event);
            block.push(event);
        }
        let neighbours = match random.random_range(0..40) {
            0 if crowded => CROWD,
            0..20 => 0,
            number => number % 4,
        };
        chain.mine_among(&block, neighbours);
    }
}

/// Anything that may happen in this state.
fn any(state: &Expected, random: &mut ChaCha8Rng) -> RegistryEvent {
    let (validator, number) = MOVING[random.random_range(0..MOVING.len())];
    let of = owner(number);
    match random.random_range(0..10) {
        0 => operator_added(state.operators.len() as u64 + 1),
        1 => RegistryEvent::FeeRecipientAddressUpdated { owner: of, recipient: owner(random.random()) },
        2 => liquidation(of, &FOUR),
        3 => reactivation(of, &FOUR),
        4 => registered(of, state.nonce(&of).wrapping_add(1), validator),
        _ if !state.validators.contains_key(&key(validator)) => registered(of, state.nonce(&of), validator),
        5 => exit(of, &FOUR, validator),
        _ => removal(of, &FOUR, validator),
    }
}
