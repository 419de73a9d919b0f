//! Who comes to operator 1 in `wide strangers`, and what the contract logs of them, block by block.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use bench::main_network::Strangers;
use contracts_abi::{Cluster as Tuple, RegistryEvent};
use crypto::bls::SecretKey;
use crypto::field::Scalar;
use crypto::rsa::OperatorPublicKey;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng;
use rayon::prelude::*;
use types::rules::ShareLayout;
use types::{Address, PublicKeyBytes, SsvFork, SubnetId};

use super::own::{DRAWS, draw, topic};
use crate::commands::committee::cluster::{Cluster, register_key};
use crate::commands::registry::chain::{Log, log, operator};

/// Strangers' committees of one validator each, by kind.
const DEAD: usize = 400;
const UNDECRYPTABLE: usize = 50;
const LOOPING: usize = 50;
pub const COMMITTEES: usize = DEAD + UNDECRYPTABLE + LOOPING;
/// The dead committees have so many owners.
const OWNERS: usize = 20;
/// Operators without a node.
const FELLOWS: usize = 200;
/// Validators of the honest newcomer, and of the stranger who joins an old committee: one for each slot.
pub const ONE_A_SLOT: usize = 32;
/// Registrations in a block: about what its gas allows.
const IN_A_BLOCK: usize = 100;

/// The committees that ran before, of the five nodes, and the one that is left for an honest newcomer.
pub const OLD: [[u64; 4]; 3] = [[1, 2, 3, 4], [1, 2, 3, 5], [1, 2, 4, 5]];
const NEW: [u64; 4] = [1, 3, 4, 5];

const NEWCOMER: Address = Address::repeat_byte(0x20);
const JOINER: Address = Address::repeat_byte(0x21);
const GARBLER: Address = Address::repeat_byte(0x22);
const LOOPER: Address = Address::repeat_byte(0x23);

/// A validator that is to come.
struct Guest {
    owner: Address,
    nonce: usize,
    members: Vec<u64>,
    secret: SecretKey,
}

/// All that comes.
pub struct Arrival {
    /// Active on the beacon chain from the start. The honest newcomer's are the first.
    pub validators: Vec<PublicKeyBytes>,
    /// The logs of one block after the other.
    pub blocks: Vec<Vec<Log>>,
    /// That the strangers' committees are on.
    pub subnets: usize,
}

impl Arrival {
    /// Over so many blocks. The operators of `cluster` have nodes.
    pub fn of(cluster: &Cluster, fork: SsvFork, blocks: usize) -> Result<Self> {
        let strangers = Strangers::new(0)?;
        let fellows: Vec<_> = strangers.operators().take(FELLOWS).collect();
        let ((first, wrong_key), (last, _)) = (fellows[0], fellows[FELLOWS - 1]);
        let committees = committees(first.get()..=last.get(), fork);
        let subnets = committees.iter().map(|members| topic(fork, members)).collect::<BTreeSet<_>>().len();
        let (staying, looping) = guests(committees)?;
        let registration = |guest: &Guest, nonce: usize| {
            // The joiner's shares decrypt at operator 1 alone, and the garbler's nowhere.
            let key_of = |id: u64| -> Option<&OperatorPublicKey> {
                let is_right = guest.owner != GARBLER && (guest.owner != JOINER || id == 1);
                let node = cluster.operators.get(usize::try_from(id - 1).ok()?).filter(|_| is_right);
                Some(node.map_or(wrong_key, |key| key.public_key()))
            };
            register_key(ShareLayout::Plain, &guest.secret, guest.owner, nonce, &guest.members, key_of)
        };
        // In each block one half registers, with new shares, and the other is removed.
        let turn = |block: usize| {
            let (coming, going) = looping.split_at(LOOPING / 2);
            let (coming, going) = if block.is_multiple_of(2) { (coming, going) } else { (going, coming) };
            let added =
                coming.iter().zip(block * coming.len()..).map(|(guest, nonce)| registration(guest, nonce));
            added.chain(going.iter().filter(|_| block > 0).map(|guest| Ok(removal(guest)))).collect()
        };
        let mut all: Vec<Vec<Log>> = (0..blocks).into_par_iter().map(turn).collect::<Result<_>>()?;
        let added: Vec<_> =
            staying.par_iter().map(|guest| registration(guest, guest.nonce)).collect::<Result<_>>()?;
        for (place, log) in added.into_iter().enumerate() {
            all.get_mut(place / IN_A_BLOCK).context("too few blocks")?.push(log);
        }
        let operators = fellows.iter().map(|(id, key)| operator(id.get(), &key.to_base64()));
        all.first_mut().context("too few blocks")?.splice(..0, operators);
        let validators = staying.iter().chain(&looping).map(Guest::key).collect();
        Ok(Self { validators, blocks: all, subnets })
    }
}

impl Guest {
    fn key(&self) -> PublicKeyBytes {
        self.secret.public_key().to_bytes()
    }
}

/// Different committees of operator 1 and three of these. The first are on a subnet each, as far as the fork
/// lets operator 1 reach them.
fn committees(fellows: std::ops::RangeInclusive<u64>, fork: SsvFork) -> Vec<Vec<u64>> {
    let (mut rng, mut topics, mut taken, mut all) =
        (ChaCha20Rng::seed_from_u64(4), BTreeSet::new(), BTreeSet::new(), Vec::new());
    for tries in 0.. {
        let members = draw(4, fellows.clone(), &mut rng);
        let is_any_welcome = topics.len() == usize::from(SubnetId::COUNT) || tries >= DRAWS;
        if (topics.insert(topic(fork, &members)) || is_any_welcome) && taken.insert(members.clone()) {
            all.push(members);
        }
        if all.len() == COMMITTEES {
            break;
        }
    }
    all
}

/// Those that stay, and those that come and go.
fn guests(committees: Vec<Vec<u64>>) -> Result<(Vec<Guest>, Vec<Guest>)> {
    let of_dead = (0x30..).take(OWNERS).flat_map(|byte| [Address::repeat_byte(byte); DEAD / OWNERS]);
    let owners = of_dead.chain([GARBLER; UNDECRYPTABLE]).chain([LOOPER; LOOPING]);
    let in_one = |owner, members: [u64; 4]| vec![(owner, members.to_vec()); ONE_A_SLOT];
    let mut all = Vec::<Guest>::new();
    for (owner, members) in
        in_one(NEWCOMER, NEW).into_iter().chain(in_one(JOINER, OLD[0])).chain(owners.zip(committees))
    {
        let nonce = all.last().filter(|before| before.owner == owner).map_or(0, |before| before.nonce + 1);
        let secret = SecretKey::from_scalar(Scalar::random(&mut rand::rng()))?;
        all.push(Guest { owner, nonce, members, secret });
    }
    Ok(all.into_iter().partition(|guest| guest.owner != LOOPER))
}

fn removal(guest: &Guest) -> Log {
    let (owner, operator_ids, public_key) = (guest.owner, guest.members.clone(), guest.key().0.into());
    log(&RegistryEvent::ValidatorRemoved { owner, operator_ids, public_key, cluster: Tuple::NEW })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_dead_committees_differ_and_are_on_every_subnet() {
        let all = committees(21..=220, SsvFork::Alan);
        assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), 500);
        let topics: BTreeSet<_> = all[..DEAD].iter().map(|members| topic(SsvFork::Alan, members)).collect();
        assert_eq!(topics.len(), 128);
    }
}
