//! The node's accounts of clusters and operators.

#[expect(dead_code, reason = "the tests of `staking` use the rest")]
#[path = "../../../../../services/staking/tests/chain/world.rs"]
mod world;

use std::sync::atomic::Ordering;

use alloy_primitives::{Address, U256, hex, keccak256};
use contracts_abi::call;
use serde_json::json;
use staking::chain::beacon::Beacon;
use test_support::anvil::CONTRACT;
use test_support::beacon_chain::{BeaconChain, Config, Deposit, ETHER, PATH_DEPOSITS, credentials};
use test_support::beacon_node::Answer;
use types::OperatorId;

use self::world::{OPERATORS, World, account, secret};
use super::{Accounting, Members, Membership};

#[tokio::test(flavor = "multi_thread")]
async fn funds_follow_a_cluster_that_changes_and_what_cannot_be_read_holds_nothing_up() {
    let mut world = World::with_operators(4).await;
    let faults = world.behind_a_faulty_client();
    let register = async |number: u8| {
        world.register(&world.split(&[number]).await).await;
        world.registry().await.block_number().await.unwrap()
    };
    let client = world.registry().await;
    let (real, unknown) = ((account(1), vec![1, 2, 3, 4]), (Address::ZERO, vec![1, 2, 3, 4]));
    let accounts = Accounting::default();
    let read_at = || accounts.cluster(&real).funds.map(|(block, _)| block);

    let first = register(1).await;
    let clusters = [&real, &unknown].map(|key| (key.clone(), Membership::default()));
    accounts.keep(clusters.into(), [1, 99].map(OperatorId).into_iter());
    assert!(!accounts.read(&client, &client.rules, 1).await.unwrap(), "another client is to be tried");
    assert_eq!(read_at(), Some(first));
    assert!(accounts.cluster(&unknown).problem.is_some() && accounts.terms(OperatorId(1)).is_some());

    let second = register(2).await;
    for (round, omitted, expected) in [(100, second, first), (200, 0, second)] {
        faults.omitted.store(u32::try_from(omitted).unwrap(), Ordering::SeqCst);
        for round in round..round + 2 {
            accounts.read(&client, &client.rules, round).await.unwrap();
        }
        assert_eq!((read_at(), accounts.cluster(&real).problem.is_some()), (Some(expected), omitted > 0));
    }
}

/// Has account 0, which owns the registry and the operators, make a call.
async fn administer(world: &World, calldata: &[u8]) {
    // An estimate is made a block earlier, when other slots may be written.
    let call = json!({ "from": account(0), "to": CONTRACT, "data": hex::encode_prefixed(calldata), "gas": "0x100000" });
    let hash = world.anvil.rpc.call("eth_sendTransaction", &json!([call]));
    loop {
        if let Some(status) = world.anvil.rpc.call("eth_getTransactionReceipt", &json!([hash])).get("status")
        {
            return assert_eq!(status, "0x1", "{call}");
        }
        tokio::task::yield_now().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_top_up_and_a_declared_fee_are_counted_before_the_contract_charges_for_them() {
    const FEE: u64 = 1_000_000_000;
    let world = World::start(&[]);
    for operator in &OPERATORS[..4] {
        let key = operator.public_key().to_base64();
        administer(&world, &call::operator::register(&key, U256::from(FEE), false).calldata).await;
    }
    world.register(&world.split(&[1]).await).await;
    administer(&world, &[&keccak256("setAccounting(bool)")[..4], &U256::ONE.to_be_bytes::<32>()].concat())
        .await;

    let (client, key) = (world.registry().await, secret(1).public_key().to_bytes());
    let chain = BeaconChain::start(Config::new(31337, 3)).await;
    let beacon = Beacon::connect(chain.url(), &client.rules).await.unwrap();
    let (accounts, cluster) = (Accounting::default(), (account(1), vec![1, 2, 3, 4]));
    let members: Members = [(cluster.clone(), vec![key])].into();
    accounts.keep([(cluster.clone(), Membership::default())].into(), (1..=4).map(OperatorId));
    let outlook_in = async |round| {
        assert!(accounts.read(&client, &client.rules, round).await.unwrap());
        accounts.cluster(&cluster).outlook.unwrap()
    };
    let unweighed = outlook_in(1).await;
    let rate = unweighed.at_stake.burn_rate;
    assert!(rate >= U256::from(4 * FEE));
    assert_eq!((unweighed.ether, unweighed.expected), (Some(32), None));

    let reads = async |beacon: &Beacon, with_queues| {
        accounts.read_stakes(beacon, &members, with_queues, std::time::Duration::ZERO).await
    };
    let empty = BeaconChain::start(Config::new(31337, 3)).await;
    let other = Beacon::connect(empty.url(), &client.rules).await.unwrap();
    assert!(reads(&other, true).await);
    assert_eq!(accounts.exact_ether(&cluster), None, "nothing is deposited on that chain");
    let compounding = credentials(2, account(1));
    chain.activate(key, credentials(1, account(1)), 32 * ETHER);
    chain.queue_deposit(Deposit::unsigned(key, compounding, 288 * ETHER));
    assert!(reads(&beacon, true).await);
    chain.change(key, |validator| validator.credentials = compounding);
    assert!(reads(&beacon, false).await);
    assert_eq!(accounts.exact_ether(&cluster), None, "the queues may hold more");
    assert!(chain.node.seen(PATH_DEPOSITS).is_empty(), "its stake could not grow, then it was not wanted");
    assert!(reads(&beacon, true).await);
    assert_eq!(accounts.exact_ether(&cluster), Some(320));
    let topped_up = outlook_in(2).await;
    assert_eq!((topped_up.ether, topped_up.expected), (Some(32), Some(320)));
    assert_eq!((topped_up.at_stake.burn_rate, topped_up.at_declared_fees), (rate * U256::from(10), None));

    administer(&world, &call::operator::declare_fee(1, U256::from(2 * FEE)).calldata).await;
    // The operator's turn, and then at once the cluster's, which had just been read.
    outlook_in(100).await;
    let raised = outlook_in(101).await.at_declared_fees.unwrap();
    assert_eq!(raised.burn_rate, (rate + U256::from(FEE)) * U256::from(10));

    // Without the queue a balance is seen all the same, and a top-up that was seen is not forgotten.
    chain.node.on(PATH_DEPOSITS, Answer::Json(404, String::new()));
    let beacon = Beacon::connect(chain.url(), &client.rules).await.unwrap();
    for (round, balance, expected) in [(110, 32, 320), (120, 2_048, 2_048)] {
        chain.change(key, |validator| validator.effective_balance = balance * ETHER);
        assert!(!reads(&beacon, true).await && accounts.stake_problem().is_some());
        assert_eq!(outlook_in(round).await.expected, Some(expected));
    }

    chain.node.set_down(true);
    assert!(!reads(&beacon, true).await);
    assert!(accounts.stake_problem().is_some() && accounts.exact_ether(&cluster).is_none());
    assert_eq!(outlook_in(200).await.expected, Some(2_048), "the last reading stands");
}

#[tokio::test(flavor = "multi_thread")]
async fn earnings_are_read_once_an_epoch_and_outlast_a_failure() {
    // The local contract pays operators nothing, so code that answers every call alike takes its place.
    const RETURNS_7: &str = "0x600760005260206000f3";
    const REVERTS: &str = "0x60006000fd";
    let world = World::with_operators(4).await;
    let client = world.registry().await;
    let accounts = Accounting::default();
    let operator = OperatorId(1);
    assert_eq!(accounts.earnings(operator), None, "not read is not 0");
    let earned_in = async |round| {
        accounts.read_earnings(&client, operator, round).await;
        let (_, amounts) = accounts.earnings(operator).unwrap();
        amounts.iter().map(|money| (money.asset.name(), money.units.to::<u64>())).collect::<Vec<_>>()
    };
    assert_eq!(earned_in(1).await, [("ETH", 0), ("SSV", 0)]);
    world.anvil.rpc.call("anvil_setCode", &json!([CONTRACT, RETURNS_7]));
    assert_eq!(earned_in(2).await, [("ETH", 0), ("SSV", 0)]);
    assert_eq!(earned_in(100).await, [("ETH", 7), ("SSV", 7)]);
    world.anvil.rpc.call("anvil_setCode", &json!([CONTRACT, REVERTS]));
    assert_eq!(earned_in(200).await, [("ETH", 7), ("SSV", 7)]);
    assert_eq!(accounts.earnings(OperatorId(2)), None);
}
