//! Transactions that do not go as foreseen.

use std::error::Error;
use std::sync::atomic::Ordering;
use std::time::Duration;

use alloy_primitives::{U64, U256};
use contracts_abi::call::operator;
use serde_json::json;
use staking::ChainError;
use staking::chain::rpc::Rpc;
use test_support::anvil::CONTRACT;
use test_support::execution::proxy;

use crate::world::{World, impatient_sender, signing};

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_is_not_mined_is_named() {
    let world = World::start(&["--no-mining"]);
    let registry = world.registry().await;
    let mut sender = impatient_sender(&registry, 0).await;
    let error = sender.send(CONTRACT, operator::register("key", U256::ZERO, false)).await.unwrap_err();
    let ChainError::NotMined { hash, seconds: 0, last: None } = error else { panic!("{error}") };
    world.anvil.rpc.call("evm_mine", &json!([]));
    let receipt = Rpc::connect(&world.url).await.unwrap().receipt(hash).await.unwrap();
    assert_eq!(receipt.unwrap().status, U64::from(1), "the message names the right transaction");
}

/// Geth answers so while it indexes, providers when they are asked too often. The transaction is out all the
/// same.
#[tokio::test(flavor = "multi_thread")]
async fn bad_answers_do_not_end_the_wait_for_a_block() {
    let mut world = World::start(&[]);
    let faults = world.behind_a_faulty_client();
    faults.receipts.store(2, Ordering::SeqCst);
    assert_eq!(world.register_operator(0, signing(0)).await.unwrap(), 1);
    assert_eq!(faults.receipts.load(Ordering::SeqCst), 0);

    faults.sent.store(1, Ordering::SeqCst);
    assert_eq!(world.register_operator(1, signing(0)).await.unwrap(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_only_answers_badly_is_named_with_the_transaction() {
    let mut world = World::start(&[]);
    let faults = world.behind_a_faulty_client();
    faults.receipts.store(u32::MAX, Ordering::SeqCst);
    let mut signing = signing(0);
    signing.wait = Duration::ZERO;
    let error = world.register_operator(0, signing).await.unwrap_err();
    let causes = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source());
    let told = causes.map(ToString::to_string).collect::<Vec<_>>().join(": ");
    assert!(told.contains("transaction 0x") && told.contains("indexing is in progress"), "{told}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_is_over_the_quota_is_not_called_sent() {
    let mut world = World::start(&[]);
    world.behind_a_faulty_client().over_quota.set("eth_sendRawTransaction").unwrap();
    let error = world.register_operator(0, signing(0)).await.unwrap_err();
    assert!(matches!(error, staking::Error::Chain(ChainError::NotTaken { .. })), "{error:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_was_taken_is_not_called_refused() {
    let mut world = World::start(&[]);
    let refusal = test_support::rpc::RpcError::new(-32000, "nonce too low");
    *world.behind_a_faulty_client().refuses_taken.lock().unwrap() = Some(refusal);
    assert_eq!(world.register_operator(0, signing(0)).await.unwrap(), 1);
}

/// Whoever is told that it was not taken runs the command again, and pays twice.
#[tokio::test(flavor = "multi_thread")]
async fn a_refused_transaction_whose_nonce_may_be_used_needs_a_decision() {
    for (code, words, is_count_old) in [
        (-32000, "internal error", false),
        (-32000, "nonce too low", true),
        (-32603, "upstream timed out", true),
    ] {
        let mut world = World::start(&[]);
        let (url, faults) = proxy::before(world.anvil.rpc, move |method, _| match method {
            "eth_getTransactionByHash" => Some(json!(null)),
            "eth_getTransactionCount" if is_count_old => Some(json!("0x0")),
            _ => None,
        });
        *faults.refuses_taken.lock().unwrap() = Some(test_support::rpc::RpcError::new(code, words));
        world.url = url;
        let registry = world.registry().await;
        let mut sender = impatient_sender(&registry, 0).await;
        let error = sender.send(CONTRACT, operator::register("key", U256::ZERO, false)).await.unwrap_err();
        assert!(error.needs_decision() && error.to_string().contains("--if-nonce 0"), "{words}: {error}");
    }
}

/// Two accounts register the same key in one block: both estimates succeed, one transaction is reverted in
/// the block.
///
/// The steps are taken in a fixed order, since the client estimates on top of what waits in its pool: an
/// estimate made after the other transaction was handed over fails, and there would never be two.
#[tokio::test(flavor = "multi_thread")]
async fn a_revert_in_the_block_is_told_in_words() {
    let world = World::start(&["--no-mining"]);
    let registry = world.registry().await;
    // One block is mined after both are handed over, so the receipts are there at the first look.
    let sender = |i| impatient_sender(&registry, i);
    let (mut one, mut two) = (sender(0).await, sender(1).await);
    let call = || operator::register("the same key", U256::ZERO, false);
    let (first, second) =
        (one.prepare(CONTRACT, call()).await.unwrap(), two.prepare(CONTRACT, call()).await.unwrap());
    let (first, second) = (one.hand_over(first).await.unwrap(), two.hand_over(second).await.unwrap());
    world.anvil.rpc.call("evm_mine", &json!([]));

    let (mined, reverted) = match (one.outcome(&first).await, two.outcome(&second).await) {
        (Ok(mined), Err(reverted)) | (Err(reverted), Ok(mined)) => (mined, reverted),
        both => panic!("one is mined and one reverted: {both:?}"),
    };
    assert_eq!(mined.block, 1);
    let words = reverted.to_string();
    assert!(words.contains("OperatorAlreadyExists()"), "{words}");
}

/// The cause of the order above, and what an operator sees who registers what another one is about to
/// register.
#[tokio::test(flavor = "multi_thread")]
async fn what_waits_in_the_pool_is_refused_before_it_is_sent() {
    let world = World::start(&["--no-mining"]);
    let registry = world.registry().await;
    let sender = |i| impatient_sender(&registry, i);
    let (mut one, mut two) = (sender(0).await, sender(1).await);
    let call = || operator::register("the same key", U256::ZERO, false);
    let prepared = one.prepare(CONTRACT, call()).await.unwrap();
    one.hand_over(prepared).await.map(drop).unwrap();
    let error = two.prepare(CONTRACT, call()).await.map(drop).unwrap_err();
    assert!(matches!(error, ChainError::Reverted(_)), "{error}");
    assert!(error.to_string().contains("OperatorAlreadyExists()"), "{error}");
}

/// Either could be a registration, after which the shares at hand would be signed for a used nonce.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_sent_behind_a_transaction_that_the_command_has_not_seen() {
    let world = World::start(&["--no-mining"]);
    let registry = world.registry().await;
    let sender = || impatient_sender(&registry, 0);
    let call = |key| operator::register(key, U256::ZERO, false);
    let (mut early, mut other) = (sender().await, sender().await);
    early.wait_for_pending().await.unwrap();
    let prepared = other.prepare(CONTRACT, call("one")).await.unwrap();
    other.hand_over(prepared).await.map(drop).unwrap();
    assert!(matches!(sender().await.wait_for_pending().await, Err(ChainError::Pending { nonce: 0, .. })));
    world.anvil.rpc.call("evm_mine", &json!([]));
    sender().await.wait_for_pending().await.unwrap();
    assert!(matches!(early.send(CONTRACT, call("two")).await, Err(ChainError::AccountInUse(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_websocket_serves_as_well() {
    let mut world = World::with_operators(1).await;
    world.url = world.url.replace("http", "ws");
    assert_eq!(world.register_operator(1, signing(0)).await.unwrap(), 2);
}
