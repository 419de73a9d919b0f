//! Operator 1's committees and validators.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use anyhow::{Context, Result, ensure};
use bench::main_network::Strangers;
use rand::seq::{IteratorRandom, SliceRandom};
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng;
use types::{Address, OperatorId, SsvFork, SubnetId, Topic};

use crate::commands::committee::cluster::{Cluster, register};
use crate::commands::registry::chain::OPERATORS;

/// Of the validators that only bring operator 1 on a subnet.
const IDLE_OWNER: Address = Address::repeat_byte(0x16);
/// Committees that are drawn before it is said that there are not enough.
pub const DRAWS: usize = 100_000;

/// Operator 1 and others of these, ascending.
pub fn draw(size: usize, others: RangeInclusive<u64>, rng: &mut ChaCha20Rng) -> Vec<u64> {
    let mut members = others.sample(rng, size.saturating_sub(1));
    members.push(1);
    members.sort_unstable();
    members
}

pub fn topic(fork: SsvFork, members: &[u64]) -> Topic {
    let ids: Vec<_> = members.iter().copied().map(OperatorId).collect();
    Topic { fork, subnet: SubnetId::of(fork, &ids) }
}

/// The committee of each validator: `count` different ones, with these sizes in turn, of operator 1 and
/// others of the first `operators`. The same each time.
pub fn committees(validators: usize, count: usize, sizes: &[usize], operators: u64) -> Result<Vec<Vec<u64>>> {
    let (mut rng, mut all) = (ChaCha20Rng::seed_from_u64(1), BTreeSet::new());
    for size in sizes.iter().cycle().take(count) {
        let is_new = (0..DRAWS).any(|_| all.insert(draw(*size, 2..=operators, &mut rng)));
        ensure!(is_new, "{operators} operators do not make {count} committees");
    }
    let mut of_each: Vec<_> = all.iter().cycle().take(validators).cloned().collect();
    of_each.shuffle(&mut rng);
    Ok(of_each)
}

/// One committee of four with so many validators, and the topics that its operator 1 is on.
///
/// For every further subnet it has a committee with strangers, whose one validator the beacon chain does not
/// know. So it relays as an operator with many committees does, and what that costs is not mixed with their
/// duties.
pub fn on_subnets(
    validators: usize,
    subnets: usize,
    fork: SsvFork,
    strangers: &Strangers,
) -> Result<(Cluster, BTreeSet<Topic>)> {
    let mut cluster = Cluster::new(validators)?;
    let key = cluster.operators.first().context("no operator")?.public_key().clone();
    let ids = || strangers.operators().map(|(id, _)| id.get());
    let (first, last) = ids().min().zip(ids().max()).context("no strangers")?;
    let (mut rng, mut topics) = (ChaCha20Rng::seed_from_u64(2), BTreeSet::from([topic(fork, &OPERATORS)]));
    for _ in 0..DRAWS {
        if topics.len() == subnets {
            break;
        }
        let (members, nonce) = (draw(OPERATORS.len(), first..=last, &mut rng), topics.len() - 1);
        if topics.insert(topic(fork, &members)) {
            // No stranger opens its share.
            cluster.logs.push(register(IDLE_OWNER, nonce, &members, |_| Some(&key))?.1);
        }
    }
    ensure!(topics.len() == subnets, "operator 1 cannot be on more than {} subnets", topics.len());
    Ok((cluster, topics))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn committees_differ_and_all_have_operator_1() {
        let of_each = committees(1_000, 300, &[4, 13], 16).unwrap();
        let all: BTreeSet<_> = of_each.iter().collect();
        assert_eq!((of_each.len(), all.len()), (1_000, 300));
        assert_eq!(all.iter().filter(|members| members.len() == 13).count(), 150);
        assert!(all.iter().all(|members| members[0] == 1 && members.is_sorted()));
        assert!(committees(2, 2, &[4], 4).is_err());
    }
}
