//! Bad input gets an error that names the fix, and changes nothing on chain.

use ::staking::chain::history::History;
use ::staking::chain::{ChainError, Proof};

use super::*;
use crate::exit::Exit;

/// The whole message and the exit code.
fn told<T>(result: anyhow::Result<T>) -> (String, Exit) {
    let Err(error) = result else { panic!("must be refused") };
    (format!("{error:#}"), Exit::of(&error))
}

#[track_caller]
fn expect<T>(result: anyhow::Result<T>, words: &str, exit: Exit) {
    let (message, code) = told(result);
    assert!(message.contains(words), "{message}");
    assert_eq!(code, exit, "{message}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wrong_chain_or_contract_is_for_a_person_to_decide() {
    let world = World::start(&[]).await;
    world.write("network.toml", &network_file(1, 3), 0o644);
    expect(world.chain().open().await, "is on chain 31337, but network local is on chain 1", Exit::Decide);
    world.write("network.toml", &network_file(31337, 3), 0o644);
    world.anvil.place(&[]);
    expect(world.chain().open().await, &format!("no contract at {CONTRACT}"), Exit::Decide);
    // One that answers nothing, and one that reverts.
    for code in [&[0x00][..], &[0x5f, 0x5f, 0xfd]] {
        world.anvil.place(code);
        expect(world.chain().open().await, "is not a supported SSV registry", Exit::Decide);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_execution_client_that_is_not_there_is_named_without_its_secrets() {
    let mut world = World::start(&[]).await;
    // Bound and never listened on: a connection is refused.
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    drop(taken);
    for scheme in ["http", "ws"] {
        world.url = format!("{scheme}://127.0.0.1:{port}/v3/secret");
        let (message, exit) = told(world.chain().open().await);
        assert!(
            message.contains(&format!("{scheme}://127.0.0.1:{port} ")) && !message.contains("secret"),
            "{message}"
        );
        assert_eq!(exit, Exit::Failed);
    }
    world.url = "geth.ipc".into();
    expect(world.chain().open().await, "must start with http://", Exit::Usage);
}

#[tokio::test(flavor = "multi_thread")]
async fn key_files_that_do_not_open_are_named() {
    let world = World::start(&[]).await;
    let right = Password::new("another password").unwrap();
    let file = crypto::keystore::encrypt_operator_key(&OPERATORS[0], &right, &mut rand::rng()).unwrap();
    let mut args = world.operator_args(0);
    world.write("operator-0", &file, 0o600);
    args.password_file = Some(world.path("password"));
    expect(operator_register::register(&args, OUT).await, "operator-0: wrong password", Exit::Usage);
    world.write("operator-0", &file[..200], 0o600);
    expect(
        operator_register::register(&args, OUT).await,
        "operator-0 is not an operator key file, or is damaged",
        Exit::Usage,
    );
    world.write("signer-0", KEYS[0], 0o644);
    expect(operator_register::register(&world.operator_args(0), OUT).await, "chmod 600", Exit::Usage);
    assert_eq!(world.rpc().await.block_number().await.unwrap(), 0, "nothing was sent");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_contract_s_own_refusal_is_told_in_words_before_anything_is_sent() {
    let world = World::with_operators(1).await;
    let before = world.rpc().await.block_number().await.unwrap();
    expect(
        world.register_operator(0).await,
        "OperatorAlreadyExists(): an operator with this public key",
        Exit::Failed,
    );
    assert_eq!(world.rpc().await.block_number().await.unwrap(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn keystores_and_operators_that_cannot_be_used_are_named() {
    let world = World::with_operators(4).await;
    let four = [1, 2, 3, 4];
    world.keystore("1.json", 1);
    world.keystore("copy.json", 1);
    world.write("broken.json", "{}", 0o600);
    std::fs::create_dir(world.path("empty")).unwrap();
    let split =
        |keystores: &'static [&'static str], ids: &'static [u64]| world.split(keystores, ids, "out.json");
    expect(split(&["1.json"], &[1, 2, 3, 9]).await, "operator 9 is not registered", Exit::Failed);
    expect(split(&["1.json"], &[1, 2, 3]).await, "4, 7, 10 or 13 operators, not 3", Exit::Usage);
    expect(split(&["1.json", "copy.json"], &[1, 2, 3, 4]).await, "duplicate key in", Exit::Failed);
    expect(split(&["broken.json"], &[1, 2, 3, 4]).await, "broken.json", Exit::Usage);
    expect(split(&["empty"], &[1, 2, 3, 4]).await, "no keystore (EIP-2335) found in directory", Exit::Usage);
    world.write("password", "wrong", 0o600);
    expect(split(&["1.json"], &[1, 2, 3, 4]).await, "1.json: wrong password", Exit::Usage);
    assert!(!world.path("out.json").exists());

    world.write("password", PASSWORD, 0o600);
    world.split(&["1.json"], &four, "out.json").await.unwrap();
    expect(world.split(&["1.json"], &four, "out.json").await, "out.json already exists", Exit::Usage);
    world.register("out.json").await.unwrap();
    expect(world.split(&["1.json"], &four, "new.json").await, "is already registered by", Exit::Failed);
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_that_left_or_never_had_a_key_are_named() {
    use contracts_abi::call::operator;
    let world = World::with_operators(4).await;
    let registry = world.registry().await;
    let wait = std::time::Duration::from_secs(60);
    let mut owner = world.sender(&registry, 0, wait).await;
    owner.send(CONTRACT, operator::register("no key", alloy_primitives::U256::ZERO, false)).await.unwrap();
    owner.send(CONTRACT, operator::remove(2)).await.unwrap();
    world.keystore("1.json", 1);
    let split = |ids: &'static [u64]| world.split(&["1.json"], ids, "out.json");
    expect(split(&[1, 2, 3, 4]).await, "operator 2 was removed", Exit::Failed);
    expect(split(&[1, 3, 4, 5]).await, "the registered key of operator 5 is not an RSA-2048", Exit::Failed);
}

#[tokio::test(flavor = "multi_thread")]
async fn shares_of_another_owner_or_nonce_are_not_registered() {
    let world = World::with_operators(4).await;
    let four = [1, 2, 3, 4];
    world.keystore("1.json", 1);
    world.keystore("2.json", 2);
    world.split(&["1.json"], &four, "one.json").await.unwrap();
    world.split(&["2.json"], &four, "two.json").await.unwrap();
    let mut stranger = world.register_args("one.json");
    stranger.send = world.signed_by(2);
    expect(
        validator_register::register_all(&stranger, OUT).await,
        "but the signer key belongs to",
        Exit::Failed,
    );
    world.register("one.json").await.unwrap();
    expect(world.register("two.json").await, "signed for nonce 0", Exit::Failed);
    let text = std::fs::read_to_string(world.path("two.json")).unwrap();
    world.write("forged.json", &text.replace("\"ownerNonce\": 0", "\"ownerNonce\": 1"), 0o600);
    expect(world.register("forged.json").await, "invalid validator signature", Exit::Failed);
}

/// Whoever signs elsewhere learns before it is paid for that the registry would refuse.
#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_is_only_shown_was_tried() {
    let world = World::with_operators(1).await;
    let mut args = world.operator_args(0);
    args.send = SendArgs { calldata: true, ..SendArgs::default() };
    let OperatorRegistered::Shown(again) = operator_register::register(&args, OUT).await.unwrap().outcome
    else {
        panic!("nothing is to be sent")
    };
    assert!(again.refused_now.is_some_and(|why| why.starts_with("OperatorAlreadyExists")));
    args.key = world.operator_args(1).key;
    let OperatorRegistered::Shown(fresh) = operator_register::register(&args, OUT).await.unwrap().outcome
    else {
        panic!("nothing is to be sent")
    };
    assert_eq!(fresh.refused_now, None);
}

/// Its shares would be lost, and the registration paid for.
#[tokio::test(flavor = "multi_thread")]
async fn key_shares_for_another_key_than_an_operators_own_are_not_registered() {
    let world = World::with_operators(4).await;
    world.keystore("1.json", 1);
    world.split(&["1.json"], &[1, 2, 3, 4], "keyshares.json").await.unwrap();
    let text = std::fs::read_to_string(world.path("keyshares.json")).unwrap();
    let mut file: serde_json::Value = serde_json::from_str(&text).unwrap();
    let other = crypto::rsa::OperatorPrivateKey::generate().unwrap().public_key().to_base64();
    file["shares"][0]["data"]["operators"][2]["operatorKey"] = other.into();
    world.write("keyshares.json", &file.to_string(), 0o644);
    let before = world.rpc().await.block_number().await.unwrap();
    let refused = world.register("keyshares.json").await;
    expect(refused, "has a key for operator 3 that differs from the registered key", Exit::Failed);
    assert_eq!(world.rpc().await.block_number().await.unwrap(), before, "nothing was sent");
}

/// The contract compares the bytes of the call, and nodes the text that is wrapped in them.
#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_nodes_ignore_gets_no_shares() {
    use alloy_primitives::U256;
    let mut world = World::with_operators(4).await;
    let text = OPERATORS[0].public_key().to_base64();
    let mut call = contracts_abi::call::operator::register(&text, U256::ZERO, false);
    // Selector and three words, then the wrapped key as a length and its bytes. It gets one word more.
    let (start, length) = (4 + 3 * 32, call.calldata.len() - (4 + 3 * 32));
    call.calldata[start..start + 32].copy_from_slice(&U256::from(length).to_be_bytes::<32>());
    call.calldata.extend([0; 32]);
    let registry = world.registry().await;
    world.sender(&registry, 0, std::time::Duration::from_secs(60)).await.send(CONTRACT, call).await.unwrap();
    world.keystore("key", 1);
    expect(world.split(&["key"], &[2, 3, 4, 5], "out").await, "nodes ignore operator 5", Exit::Failed);

    // The client's index has lost the operator that was there first.
    world.behind_a_faulty_client().omitted.store(1, std::sync::atomic::Ordering::SeqCst);
    let (registry, ids) = (world.registry().await, [OperatorId(5)]);
    for proof in [Proof::Whole, Proof::Within(std::time::Duration::MAX)] {
        let history = History::read(&registry, account(1), &ids, proof).await.unwrap();
        let found = history.operators(&registry, &ids).await;
        assert!(matches!(found, Err(ChainError::IgnoredOperator { .. })), "{proof:?}");
    }
}

/// The contract accepts a nonce that is too low, and operators then ignore the validator.
#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_comes_while_old_blocks_are_checked_is_counted() {
    use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    let mut world = World::with_operators(4).await;
    world.keystore("1.json", 1);
    world.split(&["1.json"], &[1, 2, 3, 4], "keyshares.json").await.unwrap();
    let owner = world.split_args(&["1.json"], &[1, 2, 3, 4], "unused").owner;
    let before = world.rpc().await.block_number().await.unwrap();
    world.register("keyshares.json").await.unwrap();
    let is_listed = AtomicBool::new(false);
    let hide_until_listed = move |method: &str, params: &mut serde_json::Value| {
        is_listed.fetch_or(params.to_string().contains(&owner.into_word().to_string()), SeqCst);
        (method == "eth_blockNumber" && !is_listed.load(SeqCst)).then(|| format!("{before:#x}").into())
    };
    world.url = proxy::before(world.anvil.rpc, hide_until_listed).0;
    let proof = Proof::Within(std::time::Duration::ZERO);
    let history = History::read(&world.registry().await, owner, &[], proof).await.unwrap();
    assert_eq!(history.next_nonce(), 1);
}
