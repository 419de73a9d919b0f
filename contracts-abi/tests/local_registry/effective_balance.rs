//! Clusters that pay in ether are charged and liquidated by their effective balance. The figures are worked
//! out by hand.

use alloy_primitives::U256;
use contracts_abi::call::{cluster, operator, validator};
use contracts_abi::view::accounting::{Books, effective_balance_call, read_number};
use contracts_abi::{Call, ClusterRef, Generation, RegistryEvent, view};
use ethers_core::abi::Token;
use serde_json::json;

use crate::calls::{FOUR, NOTHING, assignment, error, key};
use crate::dev_tools::dev_call;
use crate::support::{Receipt, Registry, account};

const OWNER: usize = 1;
const STRANGER: usize = 2;
/// The contract counts in so many wei.
const UNIT: u64 = 100_000;
/// Units that 32 ether pay in a block: 7 to each of four operators, and 3 to the network.
const RATE: u64 = 31;
/// The blocks of collateral.
const PERIOD: u64 = 100;

fn wei(units: u64) -> U256 {
    U256::from(units * UNIT)
}

/// One owner's cluster on a registry that charges fees.
struct Pool(Registry);

impl Pool {
    fn with(validators: u8, units: u64) -> Self {
        Self::of(Generation::V2, validators, units)
    }

    fn of(generation: Generation, validators: u8, units: u64) -> Self {
        let pool = Self(Registry::deploy());
        for id in FOUR {
            pool.send(operator::register(&format!("key {id}"), wei(7), false));
        }
        pool.send(dev_call("setAccounting", &[Token::Bool(true)]));
        pool.send(dev_call("updateNetworkFee", &[Token::Uint((3 * UNIT).into())]));
        pool.send(dev_call("updateLiquidationThresholdPeriod", &[Token::Uint(PERIOD.into())]));
        if generation == Generation::V1 {
            pool.send(dev_call("setFirstGeneration", &[Token::Bool(true)]));
            let spender = Token::Address(pool.0.address.into_array().into());
            pool.send(dev_call("approve", &[spender, Token::Uint(u64::MAX.into())]));
        }
        let all = (1..=validators).map(assignment).collect();
        pool.send(validator::bulk_register(generation, all, pool.at(), wei(units)));
        pool
    }

    fn at(&self) -> ClusterRef {
        self.0.cluster(account(OWNER).address(), &FOUR)
    }

    fn send(&self, call: Call) -> Receipt {
        self.0.send(&account(OWNER), call)
    }

    #[track_caller]
    fn refuses(&self, from: usize, call: &Call, name: &str) {
        assert_eq!(self.0.refusal(&account(from), call), error(&format!("{name}()"), &[]), "{name}");
    }

    fn update(&self, block: u64, ether: u32) -> Call {
        cluster::update_balance(account(OWNER).address(), self.at(), block, ether, &[])
    }

    fn report(&self, block: u64, ether: u32) -> Receipt {
        self.0.send(&account(STRANGER), self.update(block, ether))
    }

    fn mine(&self, blocks: u64) {
        self.0.rpc.call("anvil_mine", &json!([blocks]));
    }

    fn ether(&self) -> u64 {
        self.number(effective_balance_call(account(OWNER).address(), &self.at())).to()
    }

    fn balance(&self, books: Books) -> U256 {
        self.number(books.balance_call(account(OWNER).address(), &self.at()))
    }

    fn burn_rate(&self, books: Books) -> U256 {
        self.number(books.burn_rate_call(account(OWNER).address(), &self.at()))
    }

    fn number(&self, calldata: Vec<u8>) -> U256 {
        read_number(&self.0.view(calldata)).unwrap()
    }
}

#[test]
fn a_report_settles_at_the_old_balance_and_charges_the_new_one_from_then_on() {
    let pool = Pool::with(2, 1_000_000);
    assert_eq!((pool.ether(), pool.burn_rate(Books::Current)), (64, wei(2 * RATE)));
    pool.mine(9);
    let settled = pool.report(1, 95).cluster().balance;
    assert_eq!(settled, wei(1_000_000 - 10 * 2 * RATE));
    // 95 / 32 is 2.96875, and is rounded up to 2.9688.
    assert_eq!((pool.ether(), pool.burn_rate(Books::Current)), (95, U256::from(9_203_280)));
    // Operators and network are each rounded down: 831.264 and 89.064 after ten blocks, 914.390 and 97.970
    // after eleven.
    pool.mine(10);
    assert_eq!(pool.balance(Books::Current), settled - wei(831 + 89));
    pool.mine(1);
    assert_eq!(pool.balance(Books::Current), settled - wei(914 + 97));
}

#[test]
fn a_report_is_within_bounds_and_newer_than_the_last() {
    let pool = Pool::with(2, 1_000_000);
    pool.refuses(STRANGER, &pool.update(5, 63), "EBBelowMinimum");
    pool.refuses(STRANGER, &pool.update(5, 4097), "EBExceedsMaximum");
    let before = pool.update(6, 64);
    pool.report(5, 4096);
    pool.refuses(STRANGER, &before, "IncorrectClusterState");
    for block in [4, 5] {
        pool.refuses(STRANGER, &pool.update(block, 64), "StaleUpdate");
    }
    pool.report(6, 64);
    assert_eq!(pool.ether(), 64);
}

#[test]
fn a_report_that_leaves_too_little_collateral_liquidates_and_pays_the_caller() {
    let collateral = PERIOD * RATE * 64;
    let just_enough = Pool::with(1, collateral + RATE);
    assert!(just_enough.report(1, 2048).cluster().active);
    let liquidate = cluster::liquidate(account(OWNER).address(), just_enough.at());
    just_enough.refuses(STRANGER, &liquidate, "ClusterNotLiquidatable");
    just_enough.refuses(OWNER, &cluster::withdraw(just_enough.at(), U256::from(1)), "InsufficientBalance");
    just_enough.0.send(&account(STRANGER), liquidate);

    let pool = Pool::with(1, collateral + RATE - 1);
    let stranger = account(STRANGER);
    let (before, hash) = (
        pool.0.balance(stranger.address()),
        pool.0.submit(&stranger, Some(pool.0.address), pool.update(1, 2048), pool.0.nonce(&stranger)),
    );
    pool.0.mine();
    let events = pool.0.receipt(hash).events();
    let [
        RegistryEvent::ClusterLiquidated { cluster, .. },
        RegistryEvent::ClusterBalanceUpdated { cluster: same, .. },
    ] = &events[..]
    else {
        panic!("{events:?}");
    };
    assert_eq!((cluster, cluster.active, cluster.balance, cluster.index), (same, false, NOTHING, 0));
    let receipt = pool.0.rpc.call("eth_getTransactionReceipt", &json!([hash]));
    let [gas, price] = ["gasUsed", "effectiveGasPrice"].map(|name| test_support::rpc::number(&receipt[name]));
    assert_eq!(pool.0.balance(stranger.address()) + U256::from(gas * price) - before, wei(collateral - 1));
    assert_eq!(view::read_operator(&pool.0.view(view::operator_call(1))).unwrap().validator_count, 0);
}

#[test]
fn the_balance_on_record_outlives_a_liquidation_and_can_be_corrected_meanwhile() {
    let pool = Pool::with(1, 10_000);
    assert!(!pool.report(1, 2048).cluster().active);
    assert_eq!(pool.burn_rate(Books::Current), wei(64 * RATE));
    let reactivate = |units| cluster::reactivate(Generation::V2, pool.at(), wei(units));
    pool.refuses(OWNER, &reactivate(PERIOD * RATE * 64 - 1), "InsufficientBalance");
    let liquidated = pool.at();
    assert_eq!(pool.report(2, 320).cluster(), liquidated.cluster);
    pool.refuses(OWNER, &reactivate(PERIOD * RATE * 10 - 1), "InsufficientBalance");
    pool.send(reactivate(PERIOD * RATE * 10));
    assert_eq!(pool.ether(), 320);
}

#[test]
fn validators_come_and_go_with_32_ether_each_until_the_cluster_is_empty() {
    let pool = Pool::with(1, PERIOD * RATE * 64 + RATE);
    pool.report(1, 2048);
    let register = |units| validator::register(Generation::V2, assignment(2), pool.at(), wei(units));
    pool.refuses(OWNER, &register(PERIOD * RATE - 1), "InsufficientBalance");
    pool.send(register(1_000_000));
    assert_eq!(pool.ether(), 2080);
    pool.send(validator::remove(key(1), pool.at()));
    assert_eq!(pool.ether(), 2048, "the contract does not know which one was the large one");
    pool.send(validator::remove(key(2), pool.at()));
    assert_eq!((pool.ether(), pool.burn_rate(Books::Current)), (0, NOTHING));
    pool.send(register(0));
    assert_eq!(pool.ether(), 32);
}

#[test]
fn a_cluster_that_pays_in_tokens_is_charged_by_the_head_until_it_migrates() {
    let pool = Pool::of(Generation::V1, 1, 10_000);
    pool.send(dev_call("setFirstGeneration", &[Token::Bool(false)]));
    let before = pool.at();
    assert_eq!(pool.report(1, 2048).cluster(), before.cluster);
    assert_eq!((pool.ether(), pool.burn_rate(Books::Legacy)), (2048, wei(RATE)));
    assert_eq!(pool.balance(Books::Legacy), wei(10_000 - 2 * RATE));

    let migrate = |units| cluster::migrate(pool.at(), wei(units));
    pool.refuses(OWNER, &migrate(PERIOD * RATE * 64 - 1), "InsufficientBalance");
    let receipt = pool.send(migrate(1_000_000));
    let word = |place: usize| U256::from_be_slice(&receipt.logs[0].data[place * 32..][..32]);
    assert_eq!([1, 2, 3].map(word), [wei(1_000_000), wei(10_000 - 3 * RATE), U256::from(2048)]);
    pool.mine(1);
    assert_eq!(pool.balance(Books::Current), wei(1_000_000 - 64 * RATE));
    pool.refuses(OWNER, &migrate(1_000_000), "IncorrectClusterVersion");
}
