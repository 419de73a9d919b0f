//! `validator ready` says yes only when everything was checked, and names each fault. The nodes here are made
//! up; the scenario `pool` of the local network asks real ones.

use std::sync::{Arc, Mutex};

use api_client::Stake;
use axum::extract::Path;
use contracts_abi::call::validator::{Assignment, register};
use contracts_abi::{Cluster, ClusterRef, Generation};
use dkg::terms::{Deposit, Terms};
use types::ForkVersion;

use super::*;

const READY: &str = "validator ready --keyshares keys --effective-balance 32 --waive withdrawal";

/// The command ends with this code, and a check that is not a yes has this reason.
#[track_caller]
pub(super) fn expect(chain: &Chain, code: i32, words: &str, reason: &str) {
    let told = chain.ends(code, words);
    let answer = if code == 1 { "no" } else { "unknown" };
    let fits = |check: &Value| check["answer"] == answer && check["because"].to_string().contains(reason);
    assert!(
        told["ready"] == answer && told["checks"].as_array().unwrap().iter().any(fits),
        "{reason}: {told}"
    );
}

fn registered() -> Chain {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR]);
    expect(&chain, 1, READY, "not registered");
    chain.ok("validator register --keyshares keys --days 40 --signer-key-file owner");
    chain
}

#[test]
fn faults_on_chain_are_named() {
    let chain = registered();
    expect(&chain, 3, READY, "--operator-api 4=URL");
    expect(&chain, 1, &format!("{READY} --days 41"), "has a runway of 40 days");
    chain.keyshares("other", &[[1, 2, 3, 5]; 3]);
    expect(&chain, 1, "validator ready --keyshares other", "shares or operators differ");

    // Another tool registers the shares for nonce 2 as the owner's second.
    let early = Keyshares::read(&chain.place.path("other")).unwrap().shares.remove(2).payload;
    let validator =
        Assignment { public_key: early.public_key.0.to_vec(), shares: early.shares_data.to_vec() };
    let to = ClusterRef { operator_ids: vec![1, 2, 3, 5], cluster: Cluster::NEW };
    let call = register(Generation::V2, validator, to, U256::from(10u64.pow(18)));
    assert!(chain.transact(json!({ "from": OWNER, "to": CONTRACT, "data": hex::encode_prefixed(call.calldata), "value": call.value })));
    expect(
        &chain,
        1,
        &format!("validator ready --owner {OWNER} --public-key {}", early.public_key),
        "registered at the wrong nonce",
    );

    chain.ok("cluster liquidate --operators 1,2,3,4 --signer-key-file owner");
    expect(&chain, 1, READY, "is liquidated");
    chain.ok("operator remove --id 4 --signer-key-file operator");
    expect(&chain, 1, READY, "operator 4 was removed");
}

fn deposit(validator: u64, signer: u64, fork: u8, to: Address) -> Deposit {
    let terms = Terms {
        fork: ForkVersion([0, 0, 0, fork]),
        withdrawal_credentials: Terms::credentials(to, false),
        owner: OWNER,
        nonce: 0,
        amount: 32_000_000_000,
    };
    let key = secret(validator).public_key().to_bytes();
    terms.deposit(key, crypto::bls::sign(&secret(signer), terms.deposit_signing_root(key)), "local")
}

#[test]
fn deposit_data_must_fit_the_validators_the_chain_and_the_withdrawal_address() {
    let chain = registered();
    let good = deposit(0, 0, 1, OWNER);
    for (deposits, code, reason) in [
        (json!([good]), 3, "an earlier deposit"),
        (json!([]), 1, "0 deposits"),
        (json!([good, good]), 1, "2 deposits"),
        (json!([good, deposit(1, 1, 1, OWNER)]), 1, "not among the validators"),
        (json!([deposit(0, 1, 1, OWNER)]), 1, "the deposit signature is invalid"),
        (json!([deposit(0, 0, 2, OWNER)]), 1, "another chain"),
        (json!([deposit(0, 0, 1, OPERATOR)]), 1, "withdraws to 0xf39F"),
    ] {
        chain.place.write("deposits", &deposits.to_string(), 0o600);
        expect(
            &chain,
            code,
            &format!("{READY} --deposit-data deposits --withdrawal {OWNER} --fork-version 0x00000001"),
            reason,
        );
    }
}

/// The answers of a healthy node, by route.
pub(super) fn node(id: u64, block: u64) -> Value {
    let mut status = api::Status { network: "local".to_owned(), ready: true, ..api::Status::default() };
    (status.operator.id, status.registry.block, status.peers.connected) = (Some(id), Some(block), 3);
    status.validators.by_state.insert("ready".into(), 1);
    let operators = FOUR.map(|id| api::Operator {
        id: id.try_into().unwrap(),
        last_heard_slot: Some(92),
        duties: 4,
        took_part: 3,
        ..Default::default()
    });
    let (public_key, owner) = (secret(0).public_key().to_bytes().to_string(), Some(format!("{OWNER:#x}")));
    let validator =
        api::Validator { public_key, owner, state: "not_yet_active".into(), ..Default::default() };
    json!({
        "status": status,
        "operators": { "slot": 100, "slots_per_epoch": 8, "operators": operators },
        "validators": { "validators": [validator], "total": 1 },
        "stakes": { "stakes": [Stake::none(secret(0).public_key().to_bytes())] },
    })
}

/// Serves a healthy observer (0) and four operators. Returns their URL, the command that asks them all, and
/// their answers.
async fn serve_nodes(chain: &Chain) -> (String, String, Arc<Mutex<Value>>) {
    let answers = Arc::new(Mutex::new((0..=4).map(|id| node(id, chain.block())).collect::<Value>()));
    let served = Arc::clone(&answers);
    let answer = move |Path((id, route)): Path<(usize, String)>| {
        std::future::ready(served.lock().unwrap()[id][route].to_string())
    };
    let routes = axum::Router::new().route("/{id}/v1/{route}", axum::routing::get(answer));
    let url = test_support::http::serve(routes).await;
    let words = format!(
        "{READY} --api-url {url}/0 {}",
        FOUR.map(|id| format!("--operator-api {id}={url}/{id}")).join(" ")
    );
    (url, words, answers)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_node_is_sent_its_own_token_alone() {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    let chain = registered();
    let (block, token) = (chain.block(), |id| format!("secret%41/:@of-node-{id}"));
    let answer = move |Path((id, route)): Path<(u64, String)>, headers: axum::http::HeaderMap| {
        let login =
            (id < 3).then(|| format!("Basic {}", BASE64_STANDARD.encode(format!("capstan:{}", token(id)))));
        let fits = headers.get("authorization").map(|value| value.to_str().unwrap()) == login.as_deref();
        std::future::ready(
            fits.then(|| node(id, block)[route].to_string()).ok_or(axum::http::StatusCode::UNAUTHORIZED),
        )
    };
    let url =
        test_support::http::serve(axum::Router::new().route("/{id}/v1/{route}", axum::routing::get(answer)))
            .await;
    (0..3).for_each(|id| chain.place.write(&format!("{id}.token"), &token(id), 0o600));
    let apis = FOUR.map(|id| format!("--operator-api {id}={url}/{id}")).join(" ");
    let words =
        format!("{READY} --api-url {url}/0 --token-file 0.token {apis} --operator-token-file 1=1.token");
    expect(&chain, 3, &words, "401");
    let told = chain.ends(0, &format!("{words} --operator-token-file 2=2.token"));
    assert!(!told.to_string().contains("of-node"), "{told}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_claims_to_be_idle_does_not_overrule_the_observer() {
    let chain = registered();
    let (_, words, answers) = serve_nodes(&chain).await;
    let set = |field, value| *answers.lock().unwrap().pointer_mut(field).unwrap() = value;
    set("/1/status/validators/by_state", json!({}));
    set("/0/operators/operators/0", json!(api::Operator { id: 1, ..Default::default() }));
    chain.ok(&words);
    set("/0/operators/operators/0/duties", json!(50));
    expect(&chain, 1, &words, "operator 1: silent in all of 50 duties");
    set("/0/status/peers/connected", json!(0));
    expect(&chain, 3, &words, "operator 1: the node at --api-url has no peers");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deposit_is_the_first_only_if_the_listener_or_a_quorum_says_so() {
    let chain = registered();
    let (_, words, answers) = serve_nodes(&chain).await;
    chain.place.write("deposits", &json!([deposit(0, 0, 1, OWNER)]).to_string(), 0o600);
    let words = format!("{words} --deposit-data deposits --withdrawal {OWNER} --fork-version 0x00000001");
    // No node tells of the deposit queue.
    (0..=4).for_each(|id| answers.lock().unwrap()[id]["stakes"] = Value::Null);
    expect(&chain, 3, &words, "may be waiting in the queue");
    let words = format!("{words} --waive deposit_queue");
    let set = |id: usize, field: &str, value| {
        answers.lock().unwrap()[id]["validators"]["validators"][0][field] = value;
    };
    expect(&chain, 3, &words, "an earlier deposit");
    set(1, "on_beacon_chain", json!(false));
    expect(&chain, 3, &words, "an earlier deposit");
    set(0, "on_beacon_chain", json!(false));
    chain.ok(&words);
    answers.lock().unwrap()[0]["validators"]["validators"] = json!([]);
    for id in [2, 3] {
        expect(&chain, 3, &words, "an earlier deposit");
        set(id, "on_beacon_chain", json!(false));
    }
    chain.ok(&words);
    answers.lock().unwrap()[0]["validators"] = json!("broken");
    expect(&chain, 3, &words, "an earlier deposit is not ruled out: the node at --api-url failed");
    set(2, "index", json!(7));
    expect(&chain, 1, &words, "already on the beacon chain");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_source_of_ones_own_the_queue_takes_a_quorum_and_the_worst_answer() {
    let chain = registered();
    let (url, words, answers) = serve_nodes(&chain).await;
    chain.place.write("deposits", &json!([deposit(0, 0, 1, OWNER)]).to_string(), 0o600);
    let words = words.replace(&format!("--api-url {url}/0"), "--waive operator_heard");
    let words = format!("{words} --deposit-data deposits --withdrawal {OWNER} --fork-version 0x00000001");
    let set = |field, value| *answers.lock().unwrap().pointer_mut(field).unwrap() = value;
    set("/1/stakes", Value::Null);
    chain.ok(&words);
    set("/2/stakes/stakes", json!([]));
    expect(&chain, 3, &words, "may be waiting in the queue");
    let credentials = Terms::credentials(OPERATOR, false);
    set(
        "/3/stakes/stakes/0/pending_deposits",
        json!([{ "withdrawal_credentials": credentials, "amount": 1 }]),
    );
    expect(&chain, 1, &words, "withdraws to 0xf39F");
}

#[test]
fn a_rejected_url_is_not_echoed() {
    let host = crate::support::nowhere().trim_start_matches("http://");
    for words in [
        "validator ready --operator-api http://u:SECRET@HOST",
        "validator ready --operator-api 1 http://u:SECRET@HOST",
        "validator ready --api-url HOST/SECRET",
        "validator ready http://u:SECRET@HOST",
        "operators --api-url ftp://u:SECRET@HOST",
        "operators --network hoodi --execution-url ftp://u:SECRET/x@HOST",
        "status --api-url ftp://u:SECRET@HOST",
        "status --api-url http://u:SECRET@HOST",
        "dkg init --operator-url https://u:SECRET@HOST/?a=b",
        "dkg init --operator-url 1=ftp://u:SECRET@HOST",
        "http://u:SECRET@HOST",
    ] {
        let ended = Place::new().run(&words.replace("HOST", host).split(' ').collect::<Vec<_>>());
        assert!(ended.code != 0 && !ended.stderr.contains("SECRET"), "{words}: {}", ended.stderr);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_operator_must_be_heard_synced_and_able_to_sign() {
    let chain = registered();
    chain.rpc.call("anvil_mine", &json!([5]));
    let (url, words, answers) = serve_nodes(&chain).await;
    let healthy = answers.lock().unwrap().clone();
    assert_eq!(chain.ok(&words)["ready"], "yes");
    let listed = |percent| {
        chain.ok(&format!("operators --api-url {url}/0 --min-participation {percent}"))["operators"]
            .as_array()
            .unwrap()
            .len()
    };
    assert_eq!((listed(75), listed(76)), (4, 0));
    for (field, value, code, reason) in [
        ("/0/operators/operators/1/last_heard_slot", json!(91), 1, "operator 2: silent since slot 91"),
        (
            "/0/operators/operators/1",
            json!(api::Operator {
                id: 2,
                last_heard_slot: Some(91),
                duties: 4,
                took_part: 4,
                ..Default::default()
            }),
            3,
            "no known missed duty",
        ),
        ("/0/operators/operators/1/last_heard_slot", Value::Null, 3, "since the node started"),
        ("/0/status/peers/connected", json!(0), 3, "cannot see any operator"),
        ("/0/status/network", json!("hoodi"), 3, "hoodi"),
        ("/3/status/registry/block", json!(1), 1, "operator 3: its node has synced the registry to block 1"),
        ("/3/status/ready", json!(false), 1, "not ready"),
        ("/3/status/operator/id", json!(4), 3, "belongs to a different operator"),
        ("/3/validators/validators", json!([]), 1, "has no share"),
        ("/3/validators/validators/0/state", json!("share_unusable"), 1, "share_unusable"),
        ("/3/validators/validators/0/owner", json!(OPERATOR), 1, "registered it first"),
        ("/3/validators", json!("x".repeat(5 << 20)), 3, "too large"),
    ] {
        let mut faulty = healthy.clone();
        *faulty.pointer_mut(field).unwrap() = value;
        *answers.lock().unwrap() = faulty;
        expect(&chain, code, &words, reason);
    }
}
