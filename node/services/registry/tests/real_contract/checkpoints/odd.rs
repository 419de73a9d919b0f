//! Histories that the real contracts have had, in which events and state differ; and what a forger might hide
//! behind one.

use alloy_primitives::{Bytes, U256, keccak256};
use checkpoint::{ClusterRow, Registration, Row, Standing};
use contracts_abi::call::{cluster, operator};
use contracts_abi::{Call, Cluster, Generation, view};
use registry::UnprovenShares::Sign;
use registry::{Action, Finding, ValidatorRow};
use serde_json::{Value, json};
use ssz::Encode;
use store::{Batch, RegistryDb, RegistryTable};
use test_support::anvil::without_event;
use test_support::execution::events::key;
use types::Address;

use super::world::{HIGH, LOW, Node, World};
use crate::support::{account, key_text};

/// Calls a function of the local registry with these words.
fn administer(world: &World, signature: &str, words: &[U256]) {
    let words = words.iter().flat_map(U256::to_be_bytes::<32>);
    let calldata = keccak256(signature)[..4].iter().copied().chain(words).collect();
    world.chain.send(&account(0), Call { calldata, value: U256::ZERO });
}

fn send_without(world: &World, event: &str, by: usize, call: Call) {
    without_event(world.chain.rpc, world.chain.address, event, || world.chain.send(&account(by), call));
}

fn liquidation(world: &World, by: usize, operators: [u64; 4]) -> Call {
    let owner = account(by).address();
    cluster::liquidate(owner, world.chain.cluster(owner, &operators))
}

fn deposit(world: &World, by: usize, operators: [u64; 4]) -> Call {
    let owner = account(by).address();
    cluster::deposit(Generation::V2, owner, world.chain.cluster(owner, &operators), U256::ONE)
}

/// Opens a cluster that pays in tokens and liquidates it. Returns its migration.
fn migration(world: &World, by: usize, validator: u8, operators: [u64; 4]) -> Call {
    administer(world, "setFirstGeneration(bool)", &[U256::ONE]);
    world.register(by, validator, operators);
    world.chain.send(&account(by), liquidation(world, by, operators));
    administer(world, "setFirstGeneration(bool)", &[U256::ZERO]);
    cluster::migrate(world.chain.cluster(account(by).address(), &operators), U256::ONE)
}

fn unconfirmed(node: &Node) -> Vec<String> {
    node.registry.set().unconfirmed.named.clone()
}

fn name(by: usize, operators: [u64; 4], what: &str) -> String {
    format!("the cluster of {} with operators {operators:?} ({what})", account(by).address())
}

const OTHER_STATE: &str = "another balance or state in the contract";

fn tuple(rows: &mut [Row], by: usize, operators: [u64; 4]) -> &mut Cluster {
    let mut all =
        rows.iter_mut().filter_map(|row| if let Row::Cluster(row) = row { Some(row) } else { None });
    &mut all.find(|row| row.owner == account(by).address() && row.operators == operators).unwrap().tuple
}

fn registrations(rows: &mut [Row]) -> impl Iterator<Item = &mut Registration> {
    rows.iter_mut().filter_map(|row| if let Row::Registration(row) = row { Some(row) } else { None })
}

/// Leaves a validator out, so that the file agrees with itself.
fn hide(rows: &mut Vec<Row>, by: usize, validator: u8, operators: [u64; 4]) {
    let hidden = (account(by).address(), key(validator));
    rows.retain(|row| !matches!(row, Row::Registration(row) if (row.owner, row.key) == hidden));
    tuple(rows, by, operators).validator_count -= 1;
}

/// Says that one of the clusters with [`LOW`] is active, or that it is not.
fn say_active(rows: &mut [Row], by: usize, active: bool) {
    tuple(rows, by, LOW).active = active;
    for row in registrations(rows) {
        if row.owner == account(by).address() && row.operators == LOW && row.is_accepted() {
            row.standing = if active { Standing::Active } else { Standing::Liquidated };
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_strangers_odd_cluster_costs_nothing_but_itself() {
    let world = World::new();
    send_without(&world, "ClusterReactivated", 3, migration(&world, 3, 30, HIGH));
    world.register(4, 31, HIGH);
    send_without(&world, "ClusterDeposited", 4, deposit(&world, 4, HIGH));
    let later = migration(&world, 2, 32, HIGH);
    let file = world.checkpoint().await;
    send_without(&world, "ClusterReactivated", 2, later);
    world.chain.send(&account(2), liquidation(&world, 2, HIGH));
    world.prune_before(&file);
    // As earlier versions write it, so that all agree on the digest.
    file.with(|_, rows| {
        assert_eq!(
            registrations(rows).find(|row| row.key == key(30)).unwrap().standing,
            Standing::Liquidated
        );
    });

    let node = Node::from(&world, 1, &file, Sign).await;
    assert_eq!((node.armed(), unconfirmed(&node)), (vec![10, 11], vec![name(4, HIGH, OTHER_STATE)]));
    assert_eq!(node.digest(&world).await, world.full.digest(&world).await);
    assert_eq!(node.checkpoint(), world.full.checkpoint());
    let node = node.restart(&world, Some((&file, Sign))).await;
    assert_eq!(unconfirmed(&node), [name(4, HIGH, OTHER_STATE)]);

    world.unprune();
    node.audited(&world, Finding::Same).await;
    assert!(unconfirmed(&node).is_empty());
    assert_eq!(node.registry.activity().borrow().as_ref().unwrap().repair, None);
}

/// No contract is known to have done the first two.
#[tokio::test(flavor = "multi_thread")]
async fn nor_does_a_strangers_liquidation_or_operator_that_differs() {
    let world = World::new();
    world.register(3, 30, HIGH);
    send_without(&world, "ClusterLiquidated", 3, liquidation(&world, 3, HIGH));
    world.register(4, 31, HIGH);
    world.register(4, 32, HIGH);
    world.chain.send(&account(4), liquidation(&world, 4, HIGH));
    let liquidated = world.chain.cluster(account(4).address(), &HIGH);
    send_without(
        &world,
        "ClusterReactivated",
        4,
        cluster::reactivate(Generation::V2, liquidated, U256::ZERO),
    );
    // By the logs operator 5 is removed, and the contract has it.
    let removed = U256::from_be_bytes(contracts_abi::topic("OperatorRemoved").unwrap().0);
    let [two, five] = [2_u64, 5].map(U256::from);
    let raw = [U256::from(64), U256::from(160), two, removed, five, U256::ZERO];
    administer(&world, "emitRaw(bytes32[],bytes)", &raw);
    let file = world.checkpoint().await;
    world.prune_before(&file);

    let node = Node::from(&world, 1, &file, Sign).await;
    let mut expected = vec![name(3, HIGH, OTHER_STATE), name(4, HIGH, OTHER_STATE)];
    expected.push("operator 5 (removed, but active in the contract)".to_owned());
    let mut found = unconfirmed(&node);
    found.sort();
    expected.sort();
    assert_eq!((node.armed(), found), (vec![10, 11], expected));
    assert_eq!(node.digest(&world).await, world.full.digest(&world).await);

    // With two operators gone a cluster cannot sign, so nothing that could hides behind a surplus at the
    // other two.
    for id in [5, 6] {
        world.chain.send(&account(0), operator::remove(id));
    }
    let short = file.with(|_, rows| hide(rows, 1, 12, HIGH));
    let found = unconfirmed(&Node::from(&world, 1, &short, Sign).await);
    assert!(found.contains(&"operator 7 (4 validators in the contract, not 1)".to_owned()), "{found:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn our_own_odd_clusters_are_served_as_the_contract_has_them() {
    let world = World::new();
    send_without(&world, "ClusterReactivated", 3, migration(&world, 3, 30, LOW));
    world.chain.send(&account(4), migration(&world, 4, 31, LOW));
    send_without(&world, "ClusterDeposited", 1, deposit(&world, 1, LOW));
    let file = world.checkpoint().await;

    let node = Node::start(&world, 1, None);
    let digest = node.digest(&world).await;
    assert_eq!((node.active(), node.armed()), (vec![10, 11, 30, 31], vec![10, 11, 30, 31]));
    let activity = node.registry.activity().borrow().clone().unwrap();
    let reactivated = |action: &Action| {
        if let Action::ClusterReactivated { owner, .. } = action { Some(*owner) } else { None }
    };
    let told: Vec<_> = activity.entries.values().filter_map(|entry| reactivated(&entry.action)).collect();
    assert_eq!(told, [3, 4].map(|by| account(by).address()), "subscribers hear of each once");

    // An earlier version has left the same files, and the validator liquidated.
    let row = ValidatorRow {
        liquidated: true,
        ..ValidatorRow::clone(node.registry.set().validator(&key(30)).unwrap())
    };
    let ((dir, vault), mut batch) = (node.kill().await, Batch::new());
    batch.put(RegistryTable::Validators, key(30).0, row.as_ssz_bytes());
    RegistryDb::open(dir.path()).unwrap().commit(batch).unwrap();
    let node = Node::open(&world, 1, None, dir, vault);
    assert_eq!(node.digest(&world).await, digest);
    assert_eq!((node.active(), node.since(30)), (vec![10, 11, 30, 31], Some(file.time)));
    assert_eq!(node.registry.activity().borrow().as_ref().unwrap().repair.as_ref().unwrap().validators, 1);
    assert_eq!(node.checkpoint(), file.bytes);

    world.prune_before(&file);
    let node = Node::from(&world, 1, &file, Sign).await;
    assert_eq!((node.armed(), unconfirmed(&node)), (vec![10, 11, 30, 31], vec![name(1, LOW, OTHER_STATE)]));
    world.chain.send(&account(3), liquidation(&world, 3, LOW));
    assert_eq!(node.digest(&world).await, world.full.digest(&world).await);
    assert_eq!(node.armed(), [10, 11, 31]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_of_ours_hides_behind_a_cluster_that_is_made_to_look_odd() {
    let world = World::new();
    // Two more accounts have keys of ours; the cluster of the second is liquidated.
    for (by, validator) in [(3, 30), (3, 10), (4, 31), (4, 11)] {
        world.register(by, validator, HIGH);
    }
    world.chain.send(&account(4), liquidation(&world, 4, HIGH));
    // A liquidated cluster of ours whose tuple cannot be guessed.
    world.register(3, 32, LOW);
    world.chain.send(&account(3), liquidation(&world, 3, LOW));
    world.chain.send(&account(0), deposit(&world, 3, LOW));
    let file = world.checkpoint().await;
    world.prune_before(&file);

    type Lie = fn(&mut Vec<Row>);
    let lies: [(&str, Lie); 9] = [
        ("operator 4 has 6 validators in the contract, not 5", |rows| hide(rows, 3, 10, HIGH)),
        // Three of its operators are said to be removed, so that their counts might not be looked at.
        ("operator 4 has 6 validators in the contract, not 5", |rows| {
            rows.retain(|row| !matches!(row, Row::Operator(row) if row.id > 4));
            hide(rows, 1, 12, HIGH);
        }),
        ("has registered validator", |rows| hide(rows, 4, 11, HIGH)),
        ("operator 1 has 2 validators in the contract, not 1", |rows| hide(rows, 1, 11, LOW)),
        ("has different validators in the contract", |rows| {
            let ours = registrations(rows).find(|row| row.key == key(32)).unwrap().clone();
            rows.push(Row::Registration(Registration { key: key(99), standing: Standing::Ignored, ..ours }));
            tuple(rows, 3, LOW).validator_count += 1;
        }),
        ("and it is liquidated", |rows| say_active(rows, 2, true)),
        ("operator 1 has 2 validators in the contract, not 3", |rows| say_active(rows, 3, true)),
        ("operator 1 has 2 validators in the contract, not 0", |rows| say_active(rows, 1, false)),
        ("more than 256 of its clusters", |rows| rows.extend(invented(257))),
    ];
    for (words, lie) in lies {
        let node = Node::start(&world, 1, Some((&file.with(|_, rows| lie(rows)), Sign)));
        let reason = node.refusal().await;
        assert!(reason.contains(words), "{words}: {reason}");
        assert!(node.armed().is_empty(), "{words}");
        node.kill().await;
    }

    // Of many only a few are named, ours first.
    let many = file.with(|_, rows| {
        rows.extend(invented(20));
        tuple(rows, 1, LOW).balance += U256::ONE;
    });
    let odd = Node::from(&world, 1, &many, Sign).await.registry.set().unconfirmed.clone();
    assert_eq!((&odd.named[0], odd.named.len(), odd.more), (&name(1, LOW, OTHER_STATE), 8, 13));

    // A later event brings the true tuple, so the contract confirms it. The lie before it must not stay.
    world.remove(2, 21, LOW);
    let node = Node::from(&world, 1, &file.with(|_, rows| say_active(rows, 2, true)), Sign).await;
    assert!(!node.armed().contains(&20) && !node.active().contains(&20));
    assert_eq!(unconfirmed(&node), [name(2, LOW, "liquidated or reactivated without an event")]);
}

/// As if a stranger had registered more operators than anybody can ask for, with keys that nodes ignore.
#[tokio::test(flavor = "multi_thread")]
async fn a_long_run_of_unlisted_operators_is_not_read_to_its_end() {
    let world = World::new();
    world.chain.send(&account(0), operator::register(&key_text(8), U256::ZERO, false));
    let file = world.checkpoint().await;
    world.prune_before(&file);
    let as_the_eighth: fn(&mut Value) = |params| {
        let data: Bytes = serde_json::from_value(params[0]["data"].clone()).unwrap();
        let id = data.last_chunk().map_or(0, |id| u64::from_be_bytes(*id));
        for call in [view::operator_call, view::legacy_operator_call] {
            if id > 8 && data == call(id) {
                params[0]["data"] = json!(Bytes::from(call(8)));
            }
        }
    };
    world.calls.set(as_the_eighth).unwrap();
    let node = Node::from(&world, 1, &file, Sign).await;
    assert_eq!(unconfirmed(&node), ["operators after 1032 (not checked: too many are unlisted)"]);
}

/// Empty clusters that the contract does not have.
fn invented(count: u64) -> impl Iterator<Item = Row> {
    let owner = |n: u64| Address::left_padding_from(&n.to_be_bytes());
    (1..=count).map(move |n| {
        Row::Cluster(ClusterRow { owner: owner(n), operators: HIGH.into(), tuple: Cluster::NEW })
    })
}
