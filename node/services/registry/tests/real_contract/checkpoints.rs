//! Checkpoints, true and false, against the contract's own answers, behind a client that has dropped old
//! blocks.

#[path = "checkpoints/odd.rs"]
mod odd;
#[path = "checkpoints/receipts.rs"]
mod receipts;
#[path = "checkpoints/world.rs"]
mod world;

use std::sync::atomic::Ordering::SeqCst;

use alloy_primitives::U256;
use checkpoint::{Head, Registration, Row, Standing};
use contracts_abi::call::{cluster, operator, validator};
use contracts_abi::{Generation, operator_key};
use registry::UnprovenShares::{Hold, Sign};
use registry::{Finding, Problem, ShareFault};
use test_support::execution::events::key;
use types::{Address, Root};

use self::world::{File, HIGH, LOW, Node, World, shares};
use crate::support::{account, key_text};

fn registration(rows: &mut [Row], validator: u8) -> &mut Registration {
    let mut found =
        rows.iter_mut().filter_map(|row| if let Row::Registration(row) = row { Some(row) } else { None });
    found.find(|row| row.key == key(validator) && row.standing != Standing::Removed).unwrap()
}

fn remove(rows: &mut Vec<Row>, validator: u8) {
    rows.retain(|row| !matches!(row, Row::Registration(row) if row.key == key(validator)));
}

/// Changes how many validators the tuple of the first owner's cluster has.
fn count(rows: &mut [Row], operators: [u64; 4], by: i32) {
    for row in rows {
        if let Row::Cluster(row) = row
            && (row.owner, &row.operators[..]) == (account(1).address(), &operators[..])
        {
            row.tuple.validator_count = row.tuple.validator_count.checked_add_signed(by).unwrap();
        }
    }
}

fn first_owner(rows: &mut [Row]) -> &mut checkpoint::Owner {
    let mut owners =
        rows.iter_mut().filter_map(|row| if let Row::Owner(row) = row { Some(row) } else { None });
    owners.find(|row| row.owner == account(1).address()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_start_has_the_registry_of_a_full_reading_and_signs_when_it_may() {
    let world = World::new();
    let file = world.checkpoint().await;
    world.register(1, 14, LOW);
    let registered = world.time();
    world.remove(1, 11, LOW);
    world.prune_before(&file);

    let node = Node::from(&world, 1, &file, Hold).await;
    assert_eq!(node.digest(&world).await, world.full.digest(&world).await);
    assert_eq!((node.active(), node.armed()), (vec![], vec![]));
    let faults = [10, 14].map(|validator| node.fault(validator).unwrap());
    assert_eq!(faults, [ShareFault::Unproven, ShareFault::RecipientUnproven]);
    assert_eq!(node.checkpoint(), world.full.checkpoint(), "it writes what a full reading does");
    assert_eq!(node.offered().await, world.full.offered().await);

    // The operator's choice changes with a restart, either way.
    let node = node.restart(&world, Some((&file, Sign))).await;
    assert_eq!((node.active(), node.armed()), (vec![10, 14], vec![10, 14]));
    let node = node.restart(&world, Some((&file, Hold))).await;
    assert_eq!((node.active(), node.armed()), (vec![], vec![]));
    assert_eq!(node.fetched.load(SeqCst), 0);

    // No floor is by the checkpoint's word on when a validator came.
    let trusting = Node::from(&world, 2, &file, Sign).await;
    assert_eq!([10, 14].map(|validator| trusting.since(validator)), [Some(file.time), Some(registered)]);

    world.unprune();
    node.audited(&world, Finding::Same).await;
    assert_eq!((node.active(), node.armed()), (vec![10, 14], vec![10, 14]));
    assert_eq!(node.checkpoint(), world.full.checkpoint());
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_chain_contradicts_is_refused_and_leaves_nothing() {
    let world = World::new();
    let old = world.checkpoint().await;
    world.chain.send(&account(2), validator::set_fee_recipient(Address::repeat_byte(2)));
    let file = world.checkpoint().await;
    world.remove(1, 11, LOW);
    world.prune_before(&file);

    type Lie = fn(&mut Head, &mut Vec<Row>);
    let added: Lie = |_, rows| {
        let row = Registration { key: key(99), ..registration(rows, 12).clone() };
        rows.push(Row::Registration(row));
    };
    let lies: [(&str, Lie); 16] = [
        ("belongs to another network", |head, _| head.chain_id = 1),
        ("belongs to another network", |head, _| head.contract = Address::repeat_byte(1)),
        ("is not in the chain", |head, _| head.block_hash = Root::repeat_byte(1)),
        ("has 2 validators, not 3", added),
        ("differs from the contract", |_, rows| {
            let row = Registration { key: key(99), ..registration(rows, 12).clone() };
            rows.push(Row::Registration(row));
            count(rows, HIGH, 1);
        }),
        ("has 2 validators, not 1", |_, rows| remove(rows, 12)),
        // One that is removed later, so that the contract no longer knows it.
        ("a later event", |_, rows| remove(rows, 11)),
        ("has different validators in the contract", |_, rows| registration(rows, 12).key = key(99)),
        // Two change places, and every count stays.
        ("has different validators in the contract", |_, rows| {
            registration(rows, 10).operators = HIGH.to_vec();
            registration(rows, 12).operators = LOW.to_vec();
        }),
        ("operator 4 has 3 validators in the contract, not 1", |_, rows| {
            rows.retain(|row| match row {
                Row::Cluster(row) => row.operators != HIGH,
                Row::Registration(row) => row.operators != HIGH,
                Row::Operator(_) | Row::Owner(_) => true,
            });
        }),
        ("have different liquidation states", |_, rows| registration(rows, 20).standing = Standing::Active),
        ("has no valid signature for its owner and nonce", |_, rows| registration(rows, 10).nonce += 1),
        ("operator 2 differs", |_, rows| drop(rows.remove(1))),
        ("operator 3 differs", |_, rows| {
            let Row::Operator(row) = &mut rows[2] else { panic!("operators come first") };
            row.owner = Address::repeat_byte(1);
        }),
        ("key belongs to operator 1 in the contract, not to 2", |_, rows| {
            let [Row::Operator(one), Row::Operator(two), ..] = &mut rows[..] else {
                panic!("operators come first")
            };
            std::mem::swap(&mut one.public_text, &mut two.public_text);
        }),
        ("has no operator 8", |_, rows| {
            let (owner, public_text) = (account(0).address(), b"new".to_vec());
            rows.push(Row::Operator(checkpoint::Operator { id: 8, owner, public_text }));
        }),
    ];
    let cut = File { bytes: file.bytes[..file.bytes.len() - 1].to_vec(), ..file.clone() };
    let unvouched = File { head: file.head, ..file.with(added) };
    let others = [("too old", old), ("truncated", cut), ("its digest is", unvouched)];
    for (words, false_one) in lies.map(|(words, lie)| (words, file.with(lie))).into_iter().chain(others) {
        println!("expected: {words}");
        let node = Node::start(&world, 1, Some((&false_one, Sign)));
        let reason = node.refusal().await;
        assert!(reason.contains(words), "{words}: {reason}");
        assert!(node.registry.set().validators().is_empty() && node.armed().is_empty(), "{words}");
        assert_eq!(node.registry.completeness().borrow().checkpoint, None);
        node.kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_chain_cannot_contradict_holds_until_the_audit() {
    let world = World::new();
    let file = world.checkpoint().await.with(|_, rows| {
        let owner = first_owner(rows);
        (owner.fee_recipient, owner.next_nonce) = (Address::repeat_byte(0xbd), owner.next_nonce + 1);
        // An old sharing of the same key, and share keys that are none of it.
        let row = registration(rows, 10);
        row.shares = shares(10, row.owner, row.nonce.into(), LOW, 77);
        registration(rows, 11).shares.copy_within(96 + 48..96 + 96, 96 + 96);
    });
    world.register(1, 14, LOW);
    world.prune_before(&file);

    let node = Node::from(&world, 1, &file, Sign).await;
    let false_share = node.registry.set().own_share(&key(10)).unwrap().key;
    assert_eq!(node.registry.set().fee_recipient_of(account(1).address()), Address::repeat_byte(0xbd));
    assert_eq!(node.active(), [10], "14 is judged by the false nonce");
    let node = node.restart(&world, None).await;
    assert_eq!((node.active(), node.fault(11)), (vec![10], Some(ShareFault::NotCombining)));

    world.unprune();
    node.audited(&world, Finding::OtherState).await;
    assert_eq!(node.digest(&world).await, world.full.digest(&world).await);
    assert_eq!((node.active(), node.armed()), (vec![10, 11, 14], vec![10, 11, 14]));
    assert!(!node.vault.armed.lock().unwrap().keys().any(|place| place.share == false_share));
    assert_eq!(node.checkpoint(), world.full.checkpoint(), "the false one is not handed on");
    assert!(node.registry.activity().borrow().as_ref().unwrap().repair.is_some());
}

/// Validator 13 was with operator 1, and has moved. A stranger registers validators with that share, and
/// share keys that combine.
#[tokio::test(flavor = "multi_thread")]
async fn the_share_of_a_validator_that_has_left_signs_for_no_other() {
    let world = World::new();
    world.register_copy(3, 30, 13);
    let file = world.checkpoint().await;
    world.register_copy(3, 31, 13);
    world.prune_before(&file);

    let node = Node::from(&world, 1, &file, Sign).await;
    assert_eq!(node.active(), [10, 11]);
    assert_eq!(node.fault(30), Some(ShareFault::OtherValidator));
    assert!(node.registry.set().validator(&key(31)).is_none(), "30 has these share keys");

    // Nothing on the chain shows that this checkpoint hides whose share it was.
    let hiding = file.with(|_, rows| {
        rows.retain(|row| !matches!(row, Row::Registration(row) if row.standing == Standing::Removed));
    });
    let holding = Node::from(&world, 1, &hiding, Hold).await;
    assert!(holding.armed().is_empty());
    assert_eq!(Node::from(&world, 1, &hiding, Sign).await.active(), [10, 11, 30], "the price of trust");

    // Trust that comes later has the same order to go by.
    let later = Node::from(&world, 1, &file, Hold).await.restart(&world, Some((&file, Sign))).await;
    assert_eq!(later.armed(), [10, 11]);

    // Without trust, the lie does not outlast the audit.
    world.unprune();
    holding.audited(&world, Finding::OtherState).await;
    assert_eq!(holding.armed(), [10, 11]);
    assert_eq!(holding.fault(30), Some(ShareFault::OtherValidator));
}

/// The registry of local networks answers `getBurnRate` for every cluster, and that of the public ones only
/// for those that pay in ether.
#[tokio::test(flavor = "multi_thread")]
async fn clusters_that_pay_in_tokens_are_confirmed() {
    let world = World::new();
    let file = world.checkpoint().await;
    world.prune_before(&file);
    // `migrateClusterToETH` checks the tuple too, and then refuses these clusters with the same error.
    world.calls.get_or_init(|| {
        |params| {
            let data = params[0]["data"].as_str().unwrap().to_owned();
            let Some(words) = data.strip_prefix("0xca162e5e") else { return };
            params[0]["from"] = format!("0x{}", &words[24..64]).into();
            params[0]["data"] = format!("0x36e87b12{:064x}{}", 6 * 32, &words[128..]).into();
        }
    });
    let false_one = file.with(|_, rows| {
        remove(rows, 12);
        count(rows, HIGH, -1);
    });
    let reason = Node::start(&world, 1, Some((&false_one, Sign))).refusal().await;
    assert!(reason.contains("differs from the contract") && !reason.contains("migrate"), "{reason}");
    assert_eq!(Node::from(&world, 1, &file, Sign).await.armed(), [10, 11]);
}

/// Clients word a revert in many ways, and this one is asked for only to warn.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_does_not_tell_of_operators_keys_refuses_nothing() {
    let world = World::new();
    let file = world.checkpoint().await;
    world.prune_before(&file);
    world.calls.get_or_init(|| {
        |params| {
            if params[0]["data"].as_str().unwrap().starts_with("0xc9bbc9fa") {
                params[1] = "0xffffff".into();
            }
        }
    });
    let node = Node::start(&world, 1, Some((&file, Sign)));
    world::until(|| {
        let status = node.registry.status();
        assert!(!matches!(status.problem, Some(Problem::Checkpoint { .. })), "{status:?}");
        status.block_time.is_some()
    })
    .await;
    assert_eq!(node.armed(), [10, 11]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_registration_with_a_broken_share_stops_no_other_owner() {
    let world = World::new();
    let file = world.checkpoint().await;
    let mut broken = shares(15, account(3).address(), 0, LOW, 1);
    broken[96 + 4 * 48 + 32] = 9;
    world.register_with(3, 15, LOW, broken);
    world.remove(3, 15, LOW);
    world.register(1, 15, LOW);
    world.prune_before(&file);
    assert_eq!(Node::from(&world, 1, &file, Sign).await.armed(), [10, 11, 15]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_with_two_owners_is_not_signed_for_until_one_has_removed_it() {
    let world = World::new();
    world.register(3, 12, LOW);
    let file = world.checkpoint().await.with(|_, rows| {
        for row in rows {
            if let Row::Registration(row) = row
                && row.key == key(12)
            {
                row.standing = if row.operators == LOW { Standing::Active } else { Standing::Ignored };
            }
        }
    });
    world.prune_before(&file);
    let node = Node::from(&world, 1, &file, Sign).await.restart(&world, None).await;
    assert_eq!((node.armed(), node.fault(12)), (vec![10, 11], Some(ShareFault::RegisteredTwice)));

    // Only who has the key can stop a validator that runs.
    world.register(3, 10, HIGH);
    world.register_with(3, 11, HIGH, shares(99, account(3).address(), 0, HIGH, 0));
    world.remove(1, 12, HIGH);
    let removed = world.time();
    node.digest(&world).await;
    assert_eq!((node.armed(), node.fault(10)), (vec![11, 12], Some(ShareFault::RegisteredTwice)));
    assert_eq!(node.since(12), Some(removed));

    world.chain.rpc.call("anvil_reorg", &serde_json::json!([3, []]));
    world.mine(1);
    node.digest(&world).await;
    assert_eq!(node.armed(), [10, 11]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_is_younger_than_the_checkpoint_signs_without_trust() {
    let world = World::new();
    let file = world.checkpoint().await;
    let register = |call| world.chain.send(&account(0), call);
    register(operator::register(&key_text(8), U256::ZERO, false));
    world.register(1, 15, [5, 6, 7, 8]);
    // The same key in another encoding: for all that the contract tells, it was registered before.
    let mut call = operator::register(&key_text(10), U256::ZERO, false);
    let length = operator_key::wrap(&key_text(10)).len();
    call.calldata[4 + 4 * 32 - 1] = u8::try_from(length + 32).unwrap();
    call.calldata.extend([0; 32]);
    register(call);
    world.prune_before(&file);

    let is_new = |node: &Node| node.registry.completeness().borrow().checkpoint.unwrap().is_operator_new;
    let (registered, unregistered) =
        (Node::from(&world, 8, &file, Hold).await, Node::from(&world, 11, &file, Hold).await);
    assert_eq!(registered.armed(), [15]);
    assert!(is_new(&registered) && is_new(&unregistered));
    let again = Node::from(&world, 10, &file, Hold).await;
    assert!(again.registry.set().own_operator.is_some() && !is_new(&again));
    let without_us = file.with(|_, rows| {
        let Row::Operator(row) = &mut rows[0] else { panic!("operators come first") };
        row.public_text = b"another".to_vec();
    });
    assert!(!is_new(&Node::from(&world, 1, &without_us, Hold).await));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_away_for_too_long_catches_up() {
    let world = World::new();
    let old = world.checkpoint().await;
    let node = Node::start(&world, 1, None);
    node.digest(&world).await;
    let (dir, vault) = node.kill().await;

    world.remove(1, 11, LOW);
    world.register(1, 11, HIGH);
    world.register(1, 14, LOW);
    let liquidated = world.chain.cluster(account(2).address(), &LOW);
    world.chain.send(&account(2), cluster::reactivate(Generation::V2, liquidated, U256::ZERO));
    let file = world.checkpoint().await;
    world.chain.send(&account(1), validator::exit(key(10).0.to_vec(), LOW.to_vec()));
    world.prune_before(&file);

    let node = Node::open(&world, 1, Some((&old, Hold)), dir, vault);
    assert!(node.refusal().await.contains("too old"));
    assert_eq!(node.active(), [10, 11], "the old state stays");

    // A vault that fails in the middle leaves the old state too.
    let (dir, vault) = node.kill().await;
    vault.refusals.store(1, SeqCst);
    let node = Node::open(&world, 1, Some((&file, Hold)), dir, vault);
    assert_eq!(node.digest(&world).await, world.full.digest(&world).await);
    assert_eq!(node.fetched.load(SeqCst), 2);
    assert_eq!((node.armed(), node.fault(14)), (vec![10, 20], Some(ShareFault::Unproven)));
    assert_eq!([10, 20].map(|validator| node.since(validator)), [Some(file.time); 2]);
    assert!(node.vault.cancelled.lock().unwrap().contains(&key(10)));
    assert_eq!(*node.vault.exits.lock().unwrap(), [key(10)]);
    let activity = node.registry.activity().borrow().clone().unwrap();
    assert_eq!((activity.first_block, activity.entries.len()), (file.head.block + 1, 1));
    assert_eq!(activity.repair.unwrap().validators, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_of_an_earlier_version_reads_again_before_it_serves() {
    let world = World::new();
    let node = Node::start(&world, 1, None);
    node.digest(&world).await;
    let (dir, vault) = node.kill().await;
    std::fs::remove_dir_all(dir.path().join("checkpoints")).unwrap();
    world.register(1, 14, LOW);

    let node = Node::open(&world, 1, None, dir, vault);
    node.digest(&world).await;
    assert!(!node.registry.checkpoints().is_whole());
    let (dir, vault) = node.kill().await;
    let node = Node::open_with(&world, 1, dir, vault, registry::Follower::completing_checkpoints);
    let expected = world.checkpoint().await;
    world::until(|| node.registry.checkpoints().newest() == Some(expected.head.block)).await;
    assert_eq!((node.checkpoint(), node.armed()), (expected.bytes, vec![10, 11, 14]));
}
