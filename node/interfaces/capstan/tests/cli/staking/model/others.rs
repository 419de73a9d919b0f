//! What strangers and the oracle do. Some strangers have the validators' keys, as a former operator or owner
//! would.

use alloy_primitives::{Address, U256};
use contracts_abi::call::validator::Assignment;
use contracts_abi::{Generation, RegistryEvent, call};
use keyshares::split::Committee;
use staking::ShareLayout;
use test_support::beacon_chain::{Deposit, ETHER, credentials};
use test_support::seeded::Rng;

use super::judge::reported;
use super::nodes::{COMMITTEES, OPERATORS};
use super::world::{STRANGER, World};
use crate::staking::{FEE, OWNER, secret};

impl World {
    fn one_of(&self, lot: usize, rng: &mut Rng) -> u64 {
        let numbers = &self.lots[lot].numbers;
        numbers[rng.below(numbers.len())]
    }

    /// Ahead of the owner's deposit it sets the credentials, if it is signed; after it, it is a gift that
    /// raises the fees.
    pub fn stranger_deposits_stake(&self, lot: usize, rng: &mut Rng) {
        let secret = secret(self.one_of(lot, rng));
        let (kind, to) = [(1, STRANGER), (2, STRANGER), (1, OWNER)][rng.below(3)];
        let (is_signed, ether) = (!rng.one_in(3), [1, 1, 33, 500][rng.below(4)]);
        println!("a stranger deposits {ether} ETH for lot {lot}, to {kind} {to}, signed: {is_signed}");
        let deposit = Deposit::signed(&secret, credentials(kind, to), ether * ETHER);
        let unsigned = Deposit::unsigned(deposit.key, deposit.credentials, deposit.amount);
        self.beacon.queue_deposit(if is_signed { deposit } else { unsigned });
    }

    pub fn stranger_registers(&self, lot: usize, rng: &mut Rng) {
        let (number, operators, is_real) = (self.one_of(lot, rng), COMMITTEES[rng.below(2)], !rng.one_in(3));
        let mut validator = self.assignment(STRANGER, number, &operators, 0);
        if !is_real {
            validator.shares.fill_with(|| rng.byte());
        }
        let (to, ether) = (self.cluster(STRANGER, &operators).0, U256::from(10u64.pow(18)));
        let what =
            format!("a stranger registers a key of lot {lot} with {operators:?}, real shares: {is_real}");
        self.send(STRANGER, &what, &call::validator::register(Generation::V2, validator, to, ether));
    }

    /// Shares for the nonce that is so far beyond the account's next.
    pub fn assignment(&self, account: Address, number: u64, ids: &[u64], beyond: u64) -> Assignment {
        let is_its =
            |event: &&_| matches!(event, RegistryEvent::ValidatorAdded { owner, .. } if *owner == account);
        let nonce = self.chain.events().iter().filter(is_its).count() as u64 + beyond;
        let chosen = OPERATORS.iter().filter(|(_, one)| ids.contains(&one.id.get()));
        let operators: Vec<_> = chosen.map(|(_, one)| one.clone()).collect();
        let committee = Committee { owner: account, operators: &operators, layout: ShareLayout::Plain };
        let payload = committee.split(&secret(number), nonce, &mut rand::rng()).unwrap().payload;
        Assignment { public_key: payload.public_key.0.to_vec(), shares: payload.shares_data.to_vec() }
    }

    pub fn stranger_removes(&self, lot: usize) {
        for operators in COMMITTEES {
            let (cluster, keys) = self.cluster(STRANGER, &operators);
            let held = self.lots[lot].keys().into_iter().filter(|key| keys.contains(key));
            let held: Vec<_> = held.map(|key| key.0.to_vec()).collect();
            if !held.is_empty() {
                let what = format!("a stranger removes the keys of lot {lot} from {operators:?}");
                self.send(STRANGER, &what, &call::validator::bulk_remove(held, cluster));
            }
        }
    }

    pub fn stranger_liquidates(&self, lot: usize) {
        let (cluster, _) = self.cluster(OWNER, &self.lots[lot].operators);
        let what = format!("a stranger liquidates {:?}", cluster.operator_ids);
        self.send(STRANGER, &what, &call::cluster::liquidate(OWNER, cluster));
    }

    pub fn stranger_pays(&self, lot: usize, rng: &mut Rng) {
        let (cluster, _) = self.cluster(OWNER, &self.lots[lot].operators);
        let wei = U256::from(rng.next() % (1000 * FEE));
        let what = format!("a stranger pays {wei} wei into {:?}", cluster.operator_ids);
        self.send(STRANGER, &what, &call::cluster::deposit(Generation::V2, OWNER, cluster, wei));
    }

    pub fn oracle_reports(&self, lot: usize) {
        let (cluster, keys) = self.cluster(OWNER, &self.lots[lot].operators);
        let ether = reported(&self.beacon.state(), &keys);
        let what = format!("the oracle reports {ether} ETH of {:?}", cluster.operator_ids);
        self.send(
            STRANGER,
            &what,
            &call::cluster::update_balance(OWNER, cluster, self.chain.block(), ether, &[]),
        );
    }
}
