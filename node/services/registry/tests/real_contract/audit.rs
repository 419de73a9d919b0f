//! The registry audit by the contract's views, on a chain whose bloom filters are as full as the main
//! network's.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use alloy_primitives::{Bloom, U64, U256, keccak256};
use contracts_abi::call::{cluster, validator};
use contracts_abi::{Generation, RegistryEvent};
use registry::{Audit, Completeness, Nobody, Registry, RegistryConfig, Timing};
use serde_json::{Value, json};
use test_support::execution::events::{FOUR, key, registration};
use test_support::execution::serve;
use test_support::rpc::{Rpc, RpcError, number};
use types::rules::NetworkRules;
use types::{Address, Root};

use crate::head;
use crate::support::{Registry as Chain, account};

/// The blocks of events that an index may lack.
struct History {
    chain: Chain,
    recipient: u64,
    removal: u64,
    deposit: u64,
    /// Blocks with only the logs of strangers. Those after them are empty.
    busy: Range<u64>,
}

impl History {
    fn new(busy: u64) -> Self {
        let (chain, from) = (Chain::with_operators(4), account(1));
        let cluster = || chain.cluster(from.address(), &FOUR);
        for (nonce, number) in [(0, 10), (1, 11)] {
            let RegistryEvent::ValidatorAdded { public_key, shares, .. } =
                registration(from.address(), nonce, &FOUR, number)
            else {
                panic!("not a registration");
            };
            chain.send(
                &from,
                validator::register(
                    Generation::V2,
                    validator::Assignment { public_key, shares },
                    cluster(),
                    U256::ZERO,
                ),
            );
        }
        let recipient = chain.send(&from, validator::set_fee_recipient(Address::repeat_byte(0xfe))).block;
        let removal = chain.send(&from, validator::remove(key(11).0.to_vec(), cluster())).block;
        let deposit = || {
            chain
                .send(&from, cluster::deposit(Generation::V2, from.address(), cluster(), U256::from(7)))
                .block
        };
        let (_, deposit) = (deposit(), deposit());
        (0..busy + 70).for_each(|_| chain.mine());
        Self { chain, recipient, removal, deposit, busy: deposit + 1..deposit + 1 + busy }
    }

    fn rules(&self) -> NetworkRules {
        let mut rules =
            NetworkRules::from_toml(include_str!("../../../../rules/types/samples/local.toml")).unwrap();
        (rules.contract, rules.follow_distance) = (self.chain.address, 0);
        rules
    }
}

/// Their logs in one block, and the filter of those.
type Strangers = Arc<(Vec<Value>, Bloom)>;

/// A client before the chain that adds the logs of strangers to old blocks, and counts.
struct Crowded {
    behind: Rpc,
    busy: Range<u64>,
    omitted: Option<u64>,
    has_views: bool,
    strangers: Mutex<BTreeMap<u64, Strangers>>,
    requests: AtomicU64,
    bytes: AtomicU64,
    receipts: AtomicU64,
}

impl Crowded {
    fn serve(history: &History, omitted: Option<u64>, has_views: bool) -> (String, Arc<Self>) {
        let (strangers, requests, bytes, receipts) = Default::default();
        let (behind, busy) = (history.chain.rpc, history.busy.clone());
        let client =
            Arc::new(Self { behind, busy, omitted, has_views, strangers, requests, bytes, receipts });
        let served = Arc::clone(&client);
        let url = serve(move |method, parameters| {
            served.requests.fetch_add(1, SeqCst);
            let answer = served.answer(method, parameters)?;
            served.bytes.fetch_add(answer.to_string().len() as u64, SeqCst);
            Ok(answer)
        });
        (url, client)
    }

    /// Three quarters of a busy block's filter are set; of one with events, just so much that its topics
    /// count.
    fn strangers(&self, block: u64) -> Strangers {
        let count = match (block < self.busy.start, self.busy.contains(&block)) {
            (true, _) => 40,
            (_, true) => 190,
            (false, false) => 0,
        };
        let make = || {
            let mut filter = Bloom::ZERO;
            let log = |index: u64| {
                let name = keccak256([block, index].map(u64::to_be_bytes).concat());
                let topics: Vec<Root> = (0..4).map(|place| name ^ Root::repeat_byte(place)).collect();
                filter.accrue_raw_log(Address::from_word(name), &topics);
                json!({ "address": Address::from_word(name), "topics": topics, "data": "0x", "blockNumber": U64::from(block) })
            };
            let logs = (0..count).map(log).collect();
            Arc::new((logs, filter))
        };
        Arc::clone(self.strangers.lock().unwrap().entry(block).or_insert_with(make))
    }

    fn answer(&self, method: &str, parameters: &Value) -> Result<Value, RpcError> {
        if method == "eth_getHeaderByNumber" || (method == "eth_call" && !self.has_views) {
            return Err(RpcError::new(-32601, "Method not found"));
        }
        let parameters = if parameters.is_null() { &json!([]) } else { parameters };
        let mut answer = self.behind.ask(method, parameters)?;
        let first = parameters[0].get("fromBlock").unwrap_or(&parameters[0]);
        match (method, first.as_str().and_then(|text| u64::from_str_radix(text.strip_prefix("0x")?, 16).ok()))
        {
            ("eth_getBlockByNumber", Some(block)) if !answer.is_null() => {
                let own: Bloom = serde_json::from_value(answer["logsBloom"].clone()).unwrap();
                answer["logsBloom"] = json!(own | self.strangers(block).1);
            }
            ("eth_getBlockReceipts", Some(block)) => {
                self.receipts.fetch_add(1, SeqCst);
                let hash =
                    self.behind.call("eth_getBlockByNumber", &json!([U64::from(block), false]))["hash"]
                        .clone();
                let receipts = answer.as_array_mut().unwrap();
                let before: usize =
                    receipts.iter().map(|receipt| receipt["logs"].as_array().unwrap().len()).sum();
                let mut logs = self.strangers(block).0.clone();
                for (log, index) in logs.iter_mut().zip(before..) {
                    (log["blockHash"], log["logIndex"]) = (hash.clone(), json!(U64::from(index)));
                    log["transactionIndex"] = json!(U64::from(receipts.len()));
                }
                receipts.push(json!({ "blockHash": hash, "logs": logs }));
            }
            // The index has the strangers too: it is tried with one.
            ("eth_getLogs", Some(block))
                if self
                    .strangers(block)
                    .0
                    .first()
                    .is_some_and(|log| log["address"] == parameters[0]["address"]) =>
            {
                let receipts = self.answer("eth_getBlockReceipts", &json!([U64::from(block)]))?;
                answer = json!([receipts.as_array().unwrap().last().unwrap()["logs"][0]]);
            }
            ("eth_getLogs", _) => {
                answer
                    .as_array_mut()
                    .unwrap()
                    .retain(|log| Some(number(&log["blockNumber"])) != self.omitted);
            }
            _ => {}
        }
        Ok(answer)
    }

    /// Requests, bytes and blocks whose receipts were read, since this was asked last.
    fn take_counts(&self) -> [u64; 3] {
        [&self.requests, &self.bytes, &self.receipts].map(|count| count.swap(0, SeqCst))
    }
}

/// What a first start ends with.
struct Proven {
    digest: Root,
    checkpoint: Vec<u8>,
    known: Completeness,
    /// See [`Crowded::take_counts`]: of the proof alone.
    counts: [u64; 3],
}

async fn prove(history: &History, omitted: Option<u64>, has_views: bool) -> Proven {
    let ((url, client), dir, rules) =
        (Crowded::serve(history, omitted, has_views), tempfile::tempdir().unwrap(), history.rules());
    let config = RegistryConfig {
        folder: dir.path().to_owned(),
        urls: vec![url.parse().unwrap()],
        operator_key_text: "nobody".to_owned(),
        timing: Timing { poll: Duration::from_millis(200), proven_first: 66, ..Timing::of(&rules) },
        rules: Arc::new(rules),
    };
    let (registry, follower) = Registry::open(config, Arc::new(Nobody), Arc::new(Nobody)).unwrap();
    let (pace, last) = (tokio::sync::watch::Sender::new(Some(0)), head(&history.chain).0);
    let task = tokio::spawn(follower.with_audit_pace(pace.subscribe(), Arc::new(|| false)).run());
    let (mut known, mut statuses) = (registry.completeness(), registry.statuses());
    let proving = async {
        drop(known.wait_for(|known| known.audit.is_some()).await);
        client.take_counts();
        pace.send_replace(Some(1_000_000));
        drop(known.wait_for(|known| known.proven == Some(last) && known.audit.is_none()).await);
        statuses.wait_for(|status| status.digest.is_some()).await.unwrap().digest.unwrap()
    };
    let digest = tokio::time::timeout(Duration::from_secs(120), proving).await.expect("it was never proven");
    let (counts, mut checkpoint) = (client.take_counts(), Vec::new());
    registry.checkpoints().write(last, &mut checkpoint).unwrap();
    task.abort();
    let known = *known.borrow();
    Proven { digest, checkpoint, known, counts }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_views_spare_receipts_and_prove_the_same_registry() {
    let history = History::new(60);
    let (whole, narrow) = (prove(&history, None, false).await, prove(&history, None, true).await);
    let url = Crowded::serve(&history, None, true).0.parse().unwrap();
    let forecast = Audit::forecast(&[url], &[], None, &history.rules()).await.unwrap().left.unwrap();
    println!(
        "requests, bytes, receipts: {:?} without the views, {:?} with them; {forecast:?}",
        whole.counts, narrow.counts
    );
    assert_eq!((narrow.digest, &narrow.checkpoint), (whole.digest, &whole.checkpoint));
    assert!(narrow.counts[2] < whole.counts[2] && narrow.counts[1] < whole.counts[1]);
    assert!((whole.counts[1] / 2..whole.counts[1] * 2).contains(&forecast.bytes), "{forecast:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_index_lacks_is_found_by_the_views_or_in_the_receipts() {
    let history = History::new(0);
    let whole = prove(&history, None, false).await;
    // No view knows fee recipients, and no receipts are read for the other two unless the views object.
    for (omitted, repaired) in [(history.recipient, 1), (history.removal, 1), (history.deposit, 0)] {
        let found = prove(&history, Some(omitted), true).await;
        assert_eq!((found.digest, &found.checkpoint), (whole.digest, &whole.checkpoint), "block {omitted}");
        assert_eq!((found.known.holes, found.known.repaired), (1, repaired), "block {omitted}");
    }
}
