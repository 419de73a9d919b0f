//! Shares and fee recipients that receipts prove, and proofs that prove nothing.

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use alloy_primitives::Bytes;
use checkpoint::{Row, Standing, claimed_events};
use contracts_abi::RegistryEvent;
use contracts_abi::call::validator;
use execution::{Clients, Query, reading};
use registry::UnprovenShares::{Hold, Sign};
use registry::{Finding, NotTaken, ShareFault, ShareProofs};
use serde_json::{Value, json};
use store::{Batch, RegistryDb, RegistryTable};
use test_support::execution::events::key;
use test_support::execution::proxy;
use test_support::execution::pruning::Pruning;
use types::receipts::{Log, Receipt, ReceiptProof, ReceiptTrie};
use types::{Address, PublicKeyBytes};

use super::world::{File, HIGH, LOW, Node, World, shares, until};
use super::{first_owner, registration};
use crate::head;
use crate::support::account;

/// Those of every receipt of the chain with a log of this contract.
async fn proofs_of(world: &World, contract: Address) -> Vec<ReceiptProof> {
    let clients = Clients::new(&[world.chain.anvil.url.parse().unwrap()], Duration::from_secs(30));
    let client = clients.connect(0).await.unwrap();
    let (head, mut proofs) = (client.head().await.unwrap(), Vec::new());
    for block in 1..=head.number() {
        proofs.extend(reading::prove(&client, &Query::all(contract), block, &head).await.unwrap().1);
    }
    proofs
}

async fn proofs(world: &World) -> Vec<ReceiptProof> {
    proofs_of(world, world.chain.address).await
}

fn registers(world: &World, proof: &ReceiptProof, validator: u8) -> bool {
    claimed_events(proof, world.chain.address).iter().any(
        |event| matches!(event, RegistryEvent::ValidatorAdded { public_key, .. } if *public_key == key(validator).0),
    )
}

fn without(world: &World, proofs: &[ReceiptProof], validator: u8) -> Vec<ReceiptProof> {
    proofs.iter().filter(|proof| !registers(world, proof, validator)).cloned().collect()
}

fn replaced(bytes: &[u8], old: &[u8], new: &[u8]) -> Vec<u8> {
    let Some(at) = bytes.windows(old.len()).position(|part| part == old) else { return bytes.to_vec() };
    [&bytes[..at], new, &bytes[at + old.len()..]].concat()
}

/// The logs of a true proof with other bytes in them.
fn edited(proof: &ReceiptProof, old: &[u8], new: &[u8]) -> Vec<Log> {
    let logs = proof.verify(proof.root()).unwrap().into_iter();
    logs.map(|log| Log { data: replaced(&log.data, old, new), ..log }).collect()
}

/// A sound proof of a receipt that no block has.
fn forged(block: u64, logs: Vec<Log>) -> ReceiptProof {
    ReceiptTrie::new(&[Receipt { kind: 2, succeeded: true, cumulative_gas: 1, logs }])
        .prove(block, 0)
        .unwrap()
}

fn counts(node: &Node) -> (usize, usize) {
    let ShareProofs { proven, waiting, .. } = node.registry.set().proofs;
    (proven, waiting)
}

fn missing(node: &Node) -> String {
    node.registry.status().proofs_missing.unwrap_or_default()
}

/// The validator that the signing history has for operator 1's share in these bytes.
fn bound(node: &Node, shares: &[u8]) -> Option<PublicKeyBytes> {
    node.vault.claimed.lock().unwrap().get(&PublicKeyBytes::try_from(&shares[96..96 + 48]).unwrap()).copied()
}

fn first_sharing(validator: u8) -> Vec<u8> {
    shares(validator, account(1).address(), 0, LOW, 0)
}

async fn signs(node: &Node, validators: &[u8]) {
    until(|| node.active() == validators && node.armed() == validators).await;
}

/// A checkpoint in which the copy 30 counts, as it did for older versions.
async fn accepting_the_copy(world: &World) -> File {
    world.checkpoint().await.with(|_, rows| registration(rows, 30).standing = Standing::Active)
}

fn without_removed(file: &File) -> File {
    file.with(|_, rows| {
        rows.retain(|row| !matches!(row, Row::Registration(row) if row.standing == Standing::Removed));
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn shares_sign_by_their_receipts_without_trust_on_a_pruned_client() {
    let world = World::new();
    world.register(1, 15, LOW);
    let file = world.checkpoint().await.proven_by(&[&proofs(&world).await]);
    world.register(1, 14, LOW);
    let registered = world.time();
    world.remove(1, 15, LOW);
    world.prune_before(&file);

    for manner in Pruning::ALL {
        println!("{manner:?}");
        *world.faults.pruned_below.lock().unwrap() = Some((manner, file.head.block));
        *world.headers_by.lock().unwrap() =
            if manner == Pruning::Geth { "eth_getHeaderByNumber" } else { "debug_getRawHeader" };
        let node = Node::from(&world, 1, &file, Hold).await;
        assert_eq!((node.active(), node.armed()), (vec![10, 11, 14], vec![10, 11, 14]));
        assert_eq!([10, 14].map(|validator| node.since(validator)), [Some(file.time), Some(registered)]);
        assert_eq!((counts(&node), missing(&node)), ((3, 0), String::new()));
        assert_eq!(bound(&node, &first_sharing(10)), Some(key(10)));
        assert_eq!(node.restart(&world, None).await.armed(), [10, 11, 14], "no source is needed again");
    }

    *world.faults.pruned_below.lock().unwrap() = Some((Pruning::Headless, file.head.block));
    *world.headers_by.lock().unwrap() = "";
    let node = Node::from(&world, 1, &file, Hold).await;
    assert_eq!((node.armed(), counts(&node)), (vec![], (0, 3)));
    assert!(
        missing(&node).starts_with("the execution client lacks the header of block"),
        "{}",
        missing(&node)
    );

    // It has the headers and no logs, so only the checkpoint's proofs can make the shares sign.
    let spare = test_support::execution::serve({
        let rpc = world.chain.rpc;
        move |method, params| match method {
            "eth_getLogs" | "eth_getBlockReceipts" | "eth_getTransactionReceipt" => {
                Err(test_support::rpc::RpcError::new(4444, "pruned history unavailable"))
            }
            _ => rpc.ask(method, params),
        }
    });
    let node = Node::with_spare(&world, &file, &spare);
    signs(&node, &[10, 11, 14]).await;
    assert_eq!(counts(&node), (3, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn checkpoints_from_both_sides_of_the_fork_start_a_node_and_pass_the_audit() {
    let mut world = World::new();
    let before = world.checkpoint().await;
    world.fork();
    world.register_with_proofs(1, 14, LOW);
    world.register(1, 15, LOW);
    let after = world.checkpoint().await;
    world.chain.send(&account(1), validator::set_fee_recipient(Address::repeat_byte(0xfd)));
    world.register_with_proofs(1, 16, LOW);
    let all = proofs(&world).await;
    for file in [before, after] {
        world.prune_before(&file);
        let node = Node::from(&world, 1, &file.proven_by(&[&all]), Hold).await;
        assert_eq!(node.armed(), [10, 11, 14, 16]);
        let recipient = |time| node.registry.status().fee_recipient_at(account(1).address(), time);
        assert_eq!([file.time - 1, file.time].map(recipient), [None, Some(Address::repeat_byte(0xfe))]);
        world.unprune();
        node.audited(&world, Finding::Same).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_false_proof_arms_nothing_and_costs_nothing_but_itself() {
    let world = World::new();
    let (rpc, owner) = (world.chain.rpc, account(1).address());
    // The share that validator 13 had here before it moved, under validator 10.
    let (real, lie) = (first_sharing(10), World::copy(10, owner, 0, 13));
    let of_ten = proofs(&world).await.into_iter().find(|proof| registers(&world, proof, 10)).unwrap();
    let logs = edited(&of_ten, &real, &lie);

    let before = rpc.call("evm_snapshot", &json!([]));
    world.remove(1, 10, LOW);
    world.register_with(1, 10, LOW, lie.clone());
    let orphaned = proofs(&world).await.pop().unwrap();
    assert!(registers(&world, &orphaned, 10));
    rpc.call("evm_revert", &json!([before]));
    world.mine(3);

    // Its code makes a log of its input: two topics, then the data.
    let other = Address::repeat_byte(0xec);
    rpc.call("anvil_setCode", &json!([other, "0x366000600037602051600051604036036040a200"]));
    let log = logs.iter().find(|log| log.data.len() > lie.len()).unwrap();
    let data = Bytes::from([log.topics[0].as_slice(), log.topics[1].as_slice(), &log.data].concat());
    rpc.call("eth_sendTransaction", &json!([{ "from": account(4).address(), "to": other, "data": data }]));
    world.mine(1);
    let foreign = proofs_of(&world, other).await.pop().unwrap();
    assert!(
        matches!(&claimed_events(&foreign, other)[..], [RegistryEvent::ValidatorAdded { shares, .. }] if *shares == lie)
    );

    let file = without_removed(&world.checkpoint().await)
        .with(|_, rows| registration(rows, 10).shares = lie.clone());
    let all = proofs(&world).await;
    let (rest, of_another): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|proof| !registers(&world, proof, 13));
    let nodes = of_ten.nodes.iter().map(|node| replaced(node, &real, &lie)).collect();
    world.prune_before(&file);

    for (name, false_one, is_named) in [
        ("forged", forged(of_ten.block, logs), true),
        ("edited", ReceiptProof { nodes, ..of_ten }, true),
        ("of an orphaned block", orphaned, true),
        ("of another validator", of_another[0].clone(), false),
        ("of another contract", foreign, false),
    ] {
        println!("{name}");
        let given = [std::slice::from_ref(&false_one), &rest].concat();
        let node = Node::from(&world, 1, &file.proven_by(&[&given]), Hold).await;
        assert_eq!((node.active(), node.armed(), counts(&node)), (vec![11], vec![11], (1, 1)));
        assert_eq!((node.fault(10), bound(&node, &lie)), (Some(ShareFault::Unproven), None));
        assert_eq!(
            missing(&node).contains("source 0: 1 of its proofs do not match"),
            is_named,
            "{}",
            missing(&node)
        );
    }
    assert_eq!(Node::from(&world, 1, &file, Sign).await.armed(), [10, 11], "nothing else stops that lie");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_false_fee_recipient_arms_nothing() {
    let world = World::new();
    let [earlier, chosen, thief] = [0xfe, 0xfd, 0xbd].map(Address::repeat_byte);
    world.chain.send(&account(1), validator::set_fee_recipient(chosen));
    let (file, mut all) = (world.checkpoint().await, proofs(&world).await);
    let newest = all.last().unwrap();
    all.push(forged(newest.block, edited(newest, chosen.as_slice(), thief.as_slice())));
    all.reverse();
    let naming =
        |recipient| file.with(|_, rows| first_owner(rows).fee_recipient = recipient).proven_by(&[&all]);
    world.prune_before(&file);

    assert_eq!(Node::from(&world, 1, &naming(chosen), Hold).await.armed(), [10, 11]);
    assert!(Node::from(&world, 1, &naming(earlier), Hold).await.armed().is_empty(), "the newest proof holds");
    let node = Node::from(&world, 1, &naming(thief), Hold).await;
    assert_eq!((node.armed(), node.fault(10)), (vec![], Some(ShareFault::RecipientUnproven)));
    let trusting = Node::from(&world, 1, &naming(thief), Sign).await;
    assert_eq!(trusting.armed(), [10, 11]);
    assert_eq!(trusting.registry.set().proofs.unproven_recipients, [account(1).address()]);

    world.chain.send(&account(1), validator::set_fee_recipient(chosen));
    signs(&node, &[10, 11]).await;
    assert_eq!(node.registry.set().fee_recipient_of(account(1).address()), chosen);
}

/// A stranger has registered validator 30 with our share of validator 10, and does the same with 31 after the
/// checkpoint.
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_share_is_later_by_its_receipt_whatever_the_checkpoint_says() {
    let world = World::new();
    world.register_copy(3, 30, 10);
    let file = accepting_the_copy(&world).await;
    let all = proofs(&world).await;
    world.register_copy(3, 31, 10);
    // A whole sharing, of which we have never heard.
    let signed = shares(32, account(3).address(), 2, LOW, 0);
    world.register_with(3, 32, LOW, [&signed[..96], &first_sharing(33)[96..]].concat());
    let reversed = file.with(|_, rows| registration(rows, 30).block = 1);
    world.prune_before(&file);

    let node = Node::from(&world, 1, &reversed.proven_by(&[&all]), Hold).await;
    assert_eq!((node.armed(), bound(&node, &first_sharing(10))), (vec![10, 11], Some(key(10))));
    assert_eq!(node.fault(30), Some(ShareFault::OtherValidator));
    assert!([31, 32].iter().all(|validator| node.registry.set().validator(&key(*validator)).is_none()));

    // One source withholds the first proof, until another has it.
    let withheld = reversed.proven_by(&[&without(&world, &all, 10), &[]]);
    let node = Node::from(&world, 1, &withheld, Hold).await;
    assert_eq!((node.armed(), bound(&node, &first_sharing(10))), (vec![11], None));
    withheld.proofs.lock().unwrap()[1] = all;
    signs(&node, &[10, 11]).await;
    assert_eq!(node.since(10), Some(world.time()), "its floor is that of a registration in the newest block");
    until(|| missing(&node).is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_stops_when_the_validator_whose_share_is_hidden_leaves() {
    let world = World::new();
    world.register_copy(3, 30, 10);
    let file = accepting_the_copy(&world).await;
    let all = proofs(&world).await;
    let invented =
        file.with(|_, rows| registration(rows, 10).shares = shares(10, account(1).address(), 0, LOW, 77));
    let ignored = file.with(|_, rows| registration(rows, 10).standing = Standing::Ignored);
    world.prune_before(&file);

    let mut nodes = Vec::new();
    for hiding in [invented, ignored] {
        // The true receipt shows the copy for what it is.
        let told = Node::from(&world, 1, &hiding.proven_by(&[&all]), Hold).await;
        assert_eq!((told.armed(), told.fault(30)), (vec![11], Some(ShareFault::OtherValidator)));
        let node = Node::from(&world, 1, &hiding.proven_by(&[&without(&world, &all, 10)]), Hold).await;
        assert_eq!(node.armed(), [11, 30], "the share has one history, whoever it signs for");
        nodes.push(node);
    }
    world.remove(1, 10, LOW);
    world.register(1, 10, HIGH);
    for node in nodes {
        node.digest(&world).await;
        assert_eq!((node.armed(), node.fault(30)), (vec![11], Some(ShareFault::UnprovenRemoved)));
    }
}

/// Validator 13 was with operator 1, and has moved. A stranger has really registered validator 30 with that
/// share.
#[tokio::test(flavor = "multi_thread")]
async fn the_audit_ends_a_copy_whose_first_registration_was_left_out() {
    let world = World::new();
    world.register_copy(3, 30, 13);
    let file = world.checkpoint().await.proven_by(&[&without(&world, &proofs(&world).await, 13)]);
    let (hiding, share) = (without_removed(&file), first_sharing(13));
    world.prune_before(&file);

    assert_eq!(Node::from(&world, 1, &file, Hold).await.armed(), [10, 11]);
    // A signing history that knows the share is not fooled.
    let knowing = super::world::Vault::default();
    knowing.claimed.lock().unwrap().insert(PublicKeyBytes::try_from(&share[96..96 + 48]).unwrap(), key(13));
    let node = Node::open(&world, 1, Some((&hiding, Hold)), tempfile::tempdir().unwrap(), knowing.into());
    node.digest(&world).await;
    assert_eq!((node.armed(), node.fault(30)), (vec![10, 11], Some(ShareFault::OtherValidator)));

    let nodes = [Node::from(&world, 1, &hiding, Hold).await, Node::from(&world, 1, &hiding, Sign).await];
    for node in &nodes {
        assert_eq!((node.armed(), bound(node, &share)), (vec![10, 11, 30], Some(key(30))));
    }
    world.unprune();
    for node in &nodes {
        node.audited(&world, Finding::OtherState).await;
        assert_eq!((node.armed(), bound(node, &share)), (vec![10, 11], Some(key(13))));
    }
    world.remove(3, 30, LOW);
    world.register_copy(3, 30, 13);
    for node in nodes {
        let node = node.restart(&world, None).await;
        assert_eq!((node.armed(), node.fault(30)), (vec![10, 11], Some(ShareFault::OtherValidator)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_that_comes_after_the_checkpoint_has_its_fee_recipient_proven() {
    let world = World::new();
    let known = proofs(&world).await;
    world.chain.send(&account(3), validator::set_fee_recipient(Address::repeat_byte(3)));
    let (file, all) = (world.checkpoint().await.proven_by(&[&known]), proofs(&world).await);
    world.prune_before(&file);
    let node = Node::from(&world, 1, &file, Hold).await;

    world.register(3, 30, LOW);
    world.register(4, 31, LOW);
    node.digest(&world).await;
    assert_eq!((node.armed(), node.fault(30)), (vec![10, 11, 31], Some(ShareFault::RecipientUnproven)));
    // A vault that fails loses no more than that search.
    node.vault.refusals.store(1, SeqCst);
    file.proofs.lock().unwrap()[0] = all;
    signs(&node, &[10, 11, 30, 31]).await;
    assert_eq!(node.vault.refusals.load(SeqCst), 0);
}

/// The row is as the released version wrote it, and the audit never ends.
#[tokio::test(flavor = "multi_thread")]
async fn a_directory_of_the_released_version_gets_its_proofs_from_a_history_client() {
    let world = World::new();
    let file = world.checkpoint().await;
    world.register(1, 14, LOW);
    world.register_copy(3, 30, 13);
    world.prune_before(&file);
    let node = Node::from(&world, 1, &file, Hold).await;
    assert!(missing(&node).contains("no execution client has the receipts"), "{}", missing(&node));
    let (dir, vault) = node.kill().await;
    vault.claimed.lock().unwrap().clear();

    let db = RegistryDb::open(dir.path()).unwrap();
    let row = db.get(RegistryTable::Binding, b"checkpoint").unwrap().unwrap();
    let mut row: Value = serde_json::from_slice(&row).unwrap();
    let keep = |object: &mut Value, names: &[&str]| {
        object.as_object_mut().unwrap().retain(|name, _| names.contains(&name.as_str()));
    };
    keep(&mut row, &["block", "block_hash", "digest", "finding", "word", "unclaimed"]);
    keep(&mut row["word"], &["unproven", "is_operator_new", "proven", "rivals"]);
    let mut batch = Batch::new();
    batch.put(RegistryTable::Binding, &b"checkpoint"[..], serde_json::to_vec(&row).unwrap());
    db.commit(batch).unwrap();
    drop(db);

    let (history, (_pace, off)) =
        ([world.chain.anvil.url.parse().unwrap()], tokio::sync::watch::channel(Some(0)));
    let node = Node::open_with(&world, 1, dir, vault, |follower| {
        follower.with_history_urls(&history).with_audit_pace(off, std::sync::Arc::new(|| false))
    });
    signs(&node, &[10, 11, 14]).await;
    assert_eq!(node.fault(30), Some(ShareFault::OtherValidator));
    assert_eq!(node.registry.completeness().borrow().checkpoint.unwrap().finding, Finding::Unread);
}

#[tokio::test(flavor = "multi_thread")]
async fn proofs_outlast_a_gap_but_not_a_reorg_past_their_block() {
    let world = World::new();
    let before = world.chain.rpc.call("evm_snapshot", &json!([]));
    world.register(1, 14, LOW);
    let first = world.checkpoint().await.proven_by(&[&proofs(&world).await]);
    world.prune_before(&first);
    let (dir, vault) = Node::from(&world, 1, &first, Hold).await.kill().await;

    world.register(4, 31, HIGH);
    let second = world.checkpoint().await;
    world.prune_before(&second);
    let node = Node::open(&world, 1, Some((&second, Hold)), dir, vault);
    node.digest(&world).await;
    assert_eq!((node.fetched.load(SeqCst), node.armed()), (1, vec![10, 11, 14]));

    let (dir, vault) = node.kill().await;
    let height = head(&world.chain).0;
    world.chain.rpc.call("evm_revert", &json!([before]));
    world.mine(height + 1 - head(&world.chain).0);
    world.unprune();
    let node = Node::open(&world, 1, Some((&second, Hold)), dir, vault);
    node.digest(&world).await;
    assert_eq!(node.armed(), [10, 11]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rehearsal_tells_what_a_start_does_and_leaves_nothing() {
    let world = World::new();
    world.chain.send(&account(3), validator::set_fee_recipient(Address::repeat_byte(3)));
    let (file, all) = (world.checkpoint().await, proofs(&world).await);
    world.register(3, 30, LOW);
    world.prune_before(&file);
    let below = tempfile::tempdir().unwrap();

    for (given, expected) in
        [(without(&world, &all, 11), vec![10, 30]), (all, vec![10, 11, 30]), (vec![], vec![])]
    {
        let file = file.proven_by(&[&given]);
        let told = world.rehearse(&file, below.path()).await.unwrap();
        let node = Node::from(&world, 1, &file, Hold).await;
        signs(&node, &expected).await;
        let set = node.registry.set();
        assert_eq!(told.signing, set.own_active().map(|(row, _)| row.key).collect::<Vec<_>>());
        assert!(told.not_signing.iter().all(|(validator, why)| set.share_fault(validator) == Some(*why)));
        assert_eq!(
            (told.proven, told.not_signing.len(), told.liquidated),
            (expected.len(), 3 - expected.len(), 1)
        );
        assert_eq!((told.time, told.lacking.is_some()), (file.time, expected.len() < 3));
    }
    let false_one = file.with(|_, rows| super::remove(rows, 10));
    let refused = world.rehearse(&false_one, below.path()).await.unwrap_err();
    assert!(matches!(refused, NotTaken::Refused(_)));
    assert_eq!(refused.to_string(), Node::start(&world, 1, Some((&false_one, Hold))).refusal().await);
    assert_eq!(below.path().read_dir().unwrap().count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_that_never_ends_does_not_hold_up_the_next() {
    let world = World::new();
    let file = world.checkpoint().await.proven_by(&[&[], &proofs(&world).await]);
    world.prune_before(&file);
    let node = Node::from(&world, 1, &File { endless: Some(0), ..file }, Hold).await;
    assert_eq!(node.armed(), [10, 11]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_owners_fee_recipient_is_proven_after_the_source_is_gone() {
    let world = World::new();
    world.chain.send(&account(3), validator::set_fee_recipient(Address::repeat_byte(3)));
    let file = world.checkpoint().await.proven_by(&[&proofs(&world).await]);
    world.prune_before(&file);
    let node = Node::from(&world, 1, &file, Hold).await.restart(&world, None).await;
    world.register(3, 30, LOW);
    signs(&node, &[10, 11, 30]).await;
}

/// A stranger can make a block's receipts larger than a provider gives.
#[tokio::test(flavor = "multi_thread")]
async fn a_block_that_no_client_gives_costs_only_its_own_proofs() {
    let world = World::new();
    world.register(3, 30, LOW);
    let huge = format!("{:#x}", head(&world.chain).0);
    let file = world.checkpoint().await;
    world.prune_before(&file);
    let (history, _) = proxy::before(world.chain.rpc, move |method, params| {
        (method == "eth_getBlockReceipts" && params[0] == huge).then_some(Value::Null)
    });
    let (_pace, off) = tokio::sync::watch::channel(Some(0));
    let (dir, vault) = Node::from(&world, 1, &file, Hold).await.kill().await;
    let node = Node::open_with(&world, 1, dir, vault, |follower| {
        let follower = follower.with_history_urls(&[history.parse().unwrap()]);
        follower.with_audit_pace(off, std::sync::Arc::new(|| false))
    });
    signs(&node, &[10, 11]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_an_owners_choices_after_the_checkpoint_the_last_two_are_kept() {
    let world = World::new();
    let file = world.checkpoint().await.proven_by(&[&proofs(&world).await]);
    world.prune_before(&file);
    let node = Node::from(&world, 1, &file, Hold).await;
    for recipient in 1..=4 {
        world.chain.send(&account(3), validator::set_fee_recipient(Address::repeat_byte(recipient)));
    }
    node.digest(&world).await;
    let (dir, _) = node.kill().await;
    let row = RegistryDb::open(dir.path()).unwrap().get(RegistryTable::Binding, b"checkpoint");
    let mut row: Value = serde_json::from_slice(&row.unwrap().unwrap()).unwrap();
    let mut kept: Vec<(Address, Address)> = serde_json::from_value(row["word"]["recipients"].take()).unwrap();
    kept.sort_by_key(|(_, recipient)| *recipient);
    let expected = [(3, 3), (3, 4), (1, 0xfe)];
    assert_eq!(
        kept,
        expected.map(|(by, recipient)| (account(by).address(), Address::repeat_byte(recipient)))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checkpoint_that_one_client_cannot_confirm_is_confirmed_by_the_next() {
    let world = World::new();
    let file = world.checkpoint().await;
    // Every call of the contract is refused.
    world.calls.set(|parameters| parameters[1] = json!("0xffffff")).unwrap();
    let node = Node::with_spare(&world, &file, &world.chain.anvil.url);
    until(|| node.registry.status().block_time.is_some()).await;
    assert!(node.registry.completeness().borrow().checkpoint.is_some(), "the history was read instead");
}
