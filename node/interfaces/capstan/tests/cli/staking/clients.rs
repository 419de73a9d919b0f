//! Execution clients that lag, ask for absurd fees or reorganise: no money is lost, and no failure passes for
//! a success.

use std::sync::atomic::{AtomicU32, Ordering};

use test_support::execution::proxy;

use super::*;

impl Chain {
    /// From now on, a proxy stands before the execution client. `hook` may change a request's parameters or
    /// answer it.
    fn proxy(&mut self, hook: impl Fn(&str, &mut Value) -> Option<Value> + Send + Sync + 'static) {
        self.url = proxy::before(self.rpc, hook).0;
    }

    /// A load balancer that answers these methods from a client whose head is `block`.
    fn lagging(&mut self, block: u64, methods: &'static [&str]) {
        let head = json!(U256::from(block));
        self.proxy(move |method, params| {
            if !methods.contains(&method) {
                return None;
            }
            *params = params.to_string().replace("\"latest\"", &head.to_string()).parse().unwrap();
            (method == "eth_blockNumber").then(|| head.clone())
        });
    }
}

#[test]
fn fees_above_the_ceilings_are_refused() {
    let mut chain = Chain::start(&[]);
    let call = "operator private --id 1 --signer-key-file operator";
    let gwei = |count: u64| json!(U256::from(count * 1_000_000_000));
    let rpc = chain.rpc;
    rpc.call("anvil_setNextBlockBaseFeePerGas", &json!([gwei(120)]));
    rpc.call("evm_mine", &json!([]));
    chain.refused(call, "--max-gas-price");
    let sent = chain.ok(&format!("{call} --max-gas-price 130gwei"));
    assert_eq!(
        rpc.call("eth_getTransactionByHash", &json!([sent["transaction_hash"]]))["maxFeePerGas"],
        gwei(130)
    );

    chain.proxy(move |method, _| (method == "eth_maxPriorityFeePerGas").then(|| gwei(11)));
    chain.refused(&format!("{call} --max-gas-price 200gwei"), "--max-tip");
    chain.ok(&format!("{call} --max-gas-price 200gwei --max-tip 11gwei"));

    chain.proxy(move |method, _| match method {
        "eth_getBlockByNumber" => Some(json!({ "gasLimit": "0x1000000", "timestamp": "0x0" })),
        "eth_gasPrice" => Some(gwei(5_000)),
        _ => None,
    });
    chain.refused(call, "5000 gwei");
}

#[test]
fn a_lagging_head_does_not_hide_a_used_nonce() {
    let mut chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR]);
    let committee = Committee { owner: OWNER, operators: &OPERATORS[1..], layout: ShareLayout::Plain };
    let item = committee.split(&secret(9), 0, &mut rand::rng()).unwrap();
    Keyshares::new(vec![item], 0).write(&chain.place.path("late")).unwrap();
    let before = chain.block();
    chain.ok(REGISTER);
    let late = "validator register --keyshares late --amount 1eth";
    for methods in [
        &["eth_blockNumber", "eth_getBlockByNumber"][..],
        &["eth_blockNumber", "eth_getBlockByNumber", "eth_getLogs"],
        &["eth_getBlockByNumber", "eth_getLogs"],
    ] {
        chain.lagging(before, methods);
        chain.refused(&format!("{late} --signer-key-file owner"), "out of date");
        chain.refused(&format!("{late} --safe-batch safe"), "out of date");
        chain.refused(&format!("{late} --calldata"), "out of date");
    }
    // A Safe's transaction count does not change with its calls.
    chain.rpc.call("anvil_setNonce", &json!([OWNER, "0x0"]));
    chain.lagging(before, &["eth_blockNumber", "eth_getBlockByNumber"]);
    chain.refused(&format!("{late} --safe-batch safe"), "out of date");
}

#[test]
fn an_old_head_is_warned_of() {
    let chain = Chain::start(&["--timestamp", "1700000000"]);
    chain.keyshares("keys", &[FOUR]);
    let notes = chain.notes("validator register --keyshares keys --days 9 --safe-batch safe");
    assert!(notes.contains("minutes old"), "{notes}");
}

#[test]
fn a_removal_skips_only_what_the_logs_confirm() {
    let mut chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR, OTHER]);
    let remove = "validator remove --keyshares keys --signer-key-file owner";
    chain.refused(remove, "has never registered");
    chain.ok(REGISTER);
    let direct = chain.url.clone();
    for behind in [1, 2] {
        chain.lagging(chain.block() - behind, &["eth_call"]);
        chain.refused(remove, "inconsistent execution client data");
    }
    chain.url = direct;
    assert_eq!(chain.ok(remove)["not_registered"], 0);
    assert_eq!(chain.ok(remove)["not_registered"], 2);
}

#[test]
fn a_registration_skips_only_what_the_logs_confirm() {
    let mut chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(REGISTER);
    chain.ok("validator remove --keyshares keys --signer-key-file owner");
    chain.lagging(chain.block() - 1, &["eth_call"]);
    chain.refused(REGISTER, "inconsistent execution client data");
}

/// Another transaction of the account replaces the first batch: before the second is signed, or too late to
/// hold it back.
#[test]
fn a_reorganisation_between_batches_stops_the_run() {
    for (moment, registered) in [("eth_estimateGas", 0), ("eth_sendRawTransaction", 1)] {
        let mut chain = Chain::start(&[]);
        chain.keyshares("keys", &[FOUR, OTHER]);
        let (rpc, seen) = (chain.rpc, AtomicU32::new(0));
        let snapshot = rpc.call("evm_snapshot", &json!([]));
        chain.proxy(move |method, _| {
            if method == moment && seen.fetch_add(1, Ordering::SeqCst) == 1 {
                rpc.call("evm_revert", &json!([snapshot]));
                rpc.call("eth_sendTransaction", &json!([{ "from": OWNER, "to": OWNER }]));
                rpc.call("evm_mine", &json!([]));
            }
            None
        });
        let told = chain.ends(1, REGISTER).to_string();
        assert!(told.contains("after a reorg"), "{told}");
        let is_added = |event: &RegistryEvent| matches!(event, RegistryEvent::ValidatorAdded { .. });
        assert_eq!(chain.events().into_iter().filter(is_added).count(), registered);
    }
}

#[test]
fn a_first_client_that_fails_in_part_is_passed_over_and_named() {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(REGISTER);
    let list = format!("cluster list --owner {OWNER}");
    for failing in ["eth_getLogs", "eth_getBlockByNumber"] {
        let ill = proxy::before(chain.rpc, move |method, _| (method == failing).then_some(Value::Null)).0;
        chain.configure(&format!("{ill}', '{}", chain.url), "");
        let listed = chain.plain(&list);
        assert!(listed.code == 0 && listed.stderr.contains(&ill), "{failing}: {}", listed.stderr);
    }
}
