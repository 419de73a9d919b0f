//! Transactions that are replaced, dropped or reorganised away are called so, and a stuck one can be
//! replaced. No payment is made twice.

use std::process::Child;

use test_support::execution::proxy;

use super::*;

const DEPOSIT: &str = "cluster deposit --operators 1,2,3,4 --amount 2eth --signer-key-file owner";
const ETH: u64 = 10u64.pow(18);

/// A cluster that holds 1 ETH, on a chain whose blocks the test makes.
fn stalled() -> Chain {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(REGISTER);
    chain.rpc.call("evm_setAutomine", &json!([false]));
    chain
}

fn mine(chain: &Chain) {
    chain.rpc.call("evm_mine", &json!([]));
}

/// The owner's transaction in the pool.
fn pending(chain: &Chain) -> Value {
    let pool = chain.rpc.call("txpool_content", &json!([]));
    let by_nonce = pool["pending"].as_object().unwrap().values().next().unwrap();
    by_nonce.as_object().unwrap().values().next().unwrap().clone()
}

/// Sends a transaction with the pending one's nonce, as a wallet does. Returns its hash.
fn outbid(chain: &Chain, change: impl FnOnce(&mut Value)) -> String {
    let old = pending(chain);
    let mut new = json!({
        "from": OWNER, "to": old["to"], "data": old["input"], "value": old["value"], "nonce": old["nonce"], "gas": old["gas"],
        "maxFeePerGas": U256::from(30 * FEE), "maxPriorityFeePerGas": U256::from(5 * FEE),
    });
    change(&mut new);
    chain.rpc.call("eth_sendTransaction", &json!([new])).as_str().unwrap().to_owned()
}

/// A command that has sent its transaction, and waits.
struct Waiting {
    child: Child,
    notes: std::io::Lines<BufReader<std::process::ChildStderr>>,
}

impl Waiting {
    fn start(chain: &Chain, words: &str) -> Self {
        let mut child = chain.command(words).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let notes = BufReader::new(child.stderr.take().unwrap()).lines();
        let mut waiting = Self { child, notes };
        waiting.until("sent, waiting for");
        waiting
    }

    #[track_caller]
    fn until(&mut self, words: &str) {
        assert!(self.notes.any(|line| line.unwrap().contains(words)), "it never said: {words}");
    }

    #[track_caller]
    fn ends(self, code: i32, words: &str) {
        let ended = Ended::of(self.child.wait_with_output().unwrap());
        assert!(ended.code == code && ended.stdout.contains(words), "{}: {}", ended.code, ended.stdout);
    }
}

#[test]
fn a_replacement_is_named_with_what_it_did() {
    type Change = fn(&mut Value);
    let chain = stalled();
    let cases: [(Change, i32, &str, u64); 4] = [
        (|_| {}, 3, "which made the same call", 3),
        (
            |new| new["value"] = json!(U256::from(ETH)),
            3,
            "a different call that may have had the same effect",
            4,
        ),
        (
            |new| (new["to"], new["data"]) = (json!(OWNER), json!("0x")),
            1,
            "so the contract call was not executed",
            4,
        ),
        (|new| new["data"] = json!("0x12345678"), 1, "so the contract call was not executed", 4),
    ];
    for (change, code, words, paid) in cases {
        let run = Waiting::start(&chain, DEPOSIT);
        let by = outbid(&chain, change);
        chain.rpc.call("anvil_mine", &json!([3]));
        run.ends(code, &format!("was replaced by {by}, {words}"));
        assert_eq!(chain.paid(), paid * ETH);
    }
}

/// The proxy acts before the first question for the receipt.
#[test]
fn a_transaction_that_has_left_the_pool_is_not_said_to_wait() {
    for (is_replaced, code, words) in
        [(false, 3, "was dropped"), (true, 3, "was replaced by a transaction that may have the same effect")]
    {
        let mut chain = stalled();
        let hook = drop_it_and(chain.rpc, move |rpc| {
            if is_replaced {
                rpc.call("eth_sendTransaction", &json!([{ "from": OWNER, "to": OWNER, "nonce": "0x1" }]));
            }
        });
        chain.url = proxy::before(chain.rpc, hook).0;
        let told = chain.ends(code, &format!("{DEPOSIT} --wait-seconds 0")).to_string();
        assert!(told.contains(words), "{told}");
    }
}

#[test]
fn a_dropped_payment_is_repeated_only_while_its_nonce_is_unused() {
    let chain = stalled();
    let run = Waiting::start(&chain, &format!("{DEPOSIT} --if-nonce 1"));
    mine(&chain);
    run.ends(0, "transaction_hash");
    assert!(chain.ends(3, &format!("{DEPOSIT} --if-nonce 1")).to_string().contains("is 2, not 1"));
    mine(&chain);
    assert_eq!(chain.paid(), 3 * ETH);
}

#[test]
fn a_cancellation_counts_only_with_its_confirmations() {
    let mut chain = stalled();
    let hook = drop_it_and(chain.rpc, move |rpc| {
        rpc.call("eth_sendTransaction", &json!([{ "from": OWNER, "to": OWNER, "nonce": "0x1" }]));
        rpc.call("evm_mine", &json!([]));
    });
    chain.url = proxy::before(chain.rpc, hook).0;
    chain.place.write("network.toml", &network_file(31337, 3), 0o600);
    let told = chain.ends(3, &format!("{DEPOSIT} --wait-seconds 0 --confirmations 1")).to_string();
    assert!(told.contains("check the account's transaction with nonce 1"), "{told}");
}

#[test]
fn a_late_receipt_is_no_replacement() {
    let mut chain = stalled();
    let rpc = chain.rpc;
    let hook = move |method: &str, _: &mut Value| {
        let is_by_hash = matches!(method, "eth_getTransactionReceipt" | "eth_getTransactionByHash");
        is_by_hash.then(|| rpc.call("evm_mine", &json!([]))).map(|_| Value::Null)
    };
    chain.url = proxy::before(chain.rpc, hook).0;
    let told = chain.ends(1, &format!("{DEPOSIT} --wait-seconds 0")).to_string();
    assert!(told.contains("check before you run the command again"), "{told}");
}

#[test]
fn a_reorganisation_is_told_while_confirmations_are_awaited() {
    let mut chain = stalled();
    let (asked, receipts) = std::sync::mpsc::sync_channel(1_000);
    let hook = move |method: &str, _: &mut Value| {
        if method == "eth_getTransactionReceipt" {
            asked.try_send(()).ok();
        }
        None
    };
    chain.url = proxy::before(chain.rpc, hook).0;
    let mut run = Waiting::start(&chain, &format!("{DEPOSIT} --confirmations 2"));
    let raw = chain.rpc.call("eth_getRawTransactionByHash", &json!([pending(&chain)["hash"]]));
    let snapshot = chain.rpc.call("evm_snapshot", &json!([]));
    mine(&chain);
    // The first question from here on has been answered when the second comes.
    receipts.try_iter().for_each(drop);
    assert_eq!(receipts.iter().take(2).count(), 2);
    chain.rpc.call("evm_revert", &json!([snapshot]));
    run.until("a reorg removed transaction");
    mine(&chain);
    chain.rpc.call("eth_sendRawTransaction", &json!([raw]));
    let block = chain.block() + 1;
    chain.rpc.call("anvil_mine", &json!([3]));
    run.ends(0, &format!("\"block\": {block}"));
    assert_eq!(chain.paid(), 3 * ETH);
}

#[test]
fn a_stuck_payment_is_replaced_and_made_once() {
    for shows_pool in [true, false] {
        let mut chain = stalled();
        let hook = move |method: &str, _: &mut Value| {
            (!shows_pool && method.starts_with("txpool")).then_some(Value::Null)
        };
        chain.url = proxy::before(chain.rpc, hook).0;
        chain.refused(&format!("{DEPOSIT} --wait-seconds 0"), "--replace-pending outbids it");
        let stuck = outbid(&chain, |_| {});
        chain.refused(&format!("{DEPOSIT} --wait-seconds 0"), "cancel it with --replace-pending");
        let replace = format!("{DEPOSIT} --replace-pending");
        chain.refused(&format!("{replace} --max-gas-price 20gwei"), "cannot outbid");

        let run = Waiting::start(&chain, &replace);
        assert_ne!(pending(&chain)["hash"], stuck);
        mine(&chain);
        run.ends(0, "transaction_hash");
        // As if the stuck one had been mined just before the command began.
        assert!(chain.ends(3, &replace).to_string().contains("no pending transaction to replace"));
        mine(&chain);
        assert_eq!(chain.paid(), 3 * ETH);
    }
}

#[test]
fn nothing_is_replaced_where_more_could_be_paid() {
    let mut chain = stalled();
    let (rpc, replace) = (chain.rpc, format!("{DEPOSIT} --replace-pending"));
    chain.refused(&format!("{DEPOSIT} --wait-seconds 0"), "was not mined within");
    let hook = move |method: &str, _: &mut Value| {
        if method == "eth_sendRawTransaction" {
            rpc.call("evm_mine", &json!([]));
        }
        None
    };
    chain.url = proxy::before(chain.rpc, hook).0;
    assert!(chain.ends(3, &replace).to_string().contains("was just mined"));
    assert_eq!(chain.paid(), 3 * ETH);

    for nonce in ["0x2", "0x3"] {
        rpc.call("eth_sendTransaction", &json!([{ "from": OWNER, "to": OWNER, "nonce": nonce }]));
    }
    assert!(chain.ends(3, &replace).to_string().contains("has 2 pending transactions"));
}

/// A hook that empties the pool when the first receipt is asked for, and then does this.
fn drop_it_and(
    rpc: Rpc,
    then: impl Fn(Rpc) + Send + Sync,
) -> impl Fn(&str, &mut Value) -> Option<Value> + Send + Sync {
    let once = std::sync::Once::new();
    move |method, _| {
        if method == "eth_getTransactionReceipt" {
            once.call_once(|| {
                rpc.call("anvil_dropAllTransactions", &json!([]));
                then(rpc);
            });
        }
        None
    }
}
