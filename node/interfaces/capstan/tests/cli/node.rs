//! Beacon nodes and execution clients for a `capstan` that runs beside the test. Each function gives an
//! address.

use axum::Router;
use axum::http::StatusCode;
use serde_json::Value;
use test_support::beacon_node::{
    Answer, FakeNode, GENESIS, PATH_REGISTER, PATH_SPEC, PATH_SYNCING, SPEC, report, spec_with_heze,
};
use test_support::execution::chain::Chain;
use test_support::execution::client::{Backend, Running, Script};
use test_support::execution::pruning::Pruning;
use test_support::http::{background, secured, serve};

fn beacon(path: &str, answer: Answer) -> String {
    let node = background(FakeNode::start());
    node.on(path, answer);
    node.url
}

/// A synced beacon node.
pub fn start() -> String {
    beacon(PATH_SPEC, Answer::ok(SPEC))
}

/// A synced beacon node with this configuration.
pub fn start_with_spec(spec: &Value) -> String {
    beacon(PATH_SPEC, Answer::Json(200, spec.to_string()))
}

/// A synced beacon node that has the fork Heze from this epoch on.
pub fn start_with_heze(epoch: u64) -> String {
    beacon(PATH_SPEC, spec_with_heze(epoch))
}

/// The epoch that begins so many seconds from now on the recorded chain.
pub fn epoch_in(seconds: u64) -> u64 {
    let genesis: Value = serde_json::from_str(GENESIS).unwrap();
    let genesis: u64 = genesis["data"]["genesis_time"].as_str().unwrap().parse().unwrap();
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    (now + seconds - genesis) / 24
}

/// A synced beacon node whose mev-boost reaches no relay.
pub fn start_with_dead_relay() -> String {
    let said =
        r#"{"code":500,"message":"registerValidator failed with status 502: no successful relay response"}"#;
    beacon(PATH_REGISTER, Answer::Json(500, said.into()))
}

/// A synced beacon node that has Gloas from this epoch on, and answers registrations so.
pub fn start_before_gloas(epoch: u64, to_registrations: Answer) -> String {
    let node = background(FakeNode::start());
    node.on(PATH_SPEC, test_support::beacon_node::changed(SPEC, "GLOAS_FORK_EPOCH", &epoch.to_string()));
    node.on(PATH_REGISTER, to_registrations);
    node.url
}

/// A beacon node that is catching up.
pub fn start_syncing() -> String {
    beacon(PATH_SYNCING, report(18, 1_000, &["is_syncing"]))
}

/// A synced beacon node behind a proxy whose certificate is signed by the tests' authority.
pub fn start_secured() -> String {
    background(secured(&start()))
}

/// Something that answers every question with this HTTP status.
pub fn start_refusing(status: u16) -> String {
    background(serve(Router::new().fallback(async move || (StatusCode::from_u16(status).unwrap(), "{}"))))
}

fn execution(chain: Chain, script: Script) -> String {
    let backend = Backend::new(chain);
    *backend.script() = script;
    // It serves until the process ends.
    format!("http://{}", Box::leak(Box::new(background(Running::start(&backend)))).address)
}

/// An execution client on this chain, with one block after the deployment and nobody's code anywhere.
pub fn start_execution(chain_id: u64) -> String {
    execution(chain(0, 2), Script { chain_id, code: false, ..Script::plain() })
}

/// An execution client on this chain, with a contract that has no events.
pub fn start_empty_contract(chain_id: u64) -> String {
    execution(chain(0, 2), Script { chain_id, ..Script::plain() })
}

/// An execution client of the sample network with this [`chain`].
pub fn start_chain(branch: u8, head: u64) -> String {
    execution(chain(branch, head), Script { unfinalized: 0, ..Script::plain() })
}

/// One that has the last 100 of 300 blocks, and refuses the receipts of the others as Erigon does.
pub fn start_pruned() -> String {
    let script = Script { receipts: true, keeps: Some(100), pruning: Pruning::Erigon, ..Script::plain() };
    let mut chain = Chain::new();
    // The deployment is a transaction.
    chain.mine_among(&[], 1);
    chain.mine_empty(299);
    execution(chain, script)
}

/// So many blocks after the first, none of which holds a log. Another branch has other blocks.
pub fn chain(branch: u8, head: u64) -> Chain {
    let mut chain = Chain::new();
    (0..branch).for_each(|_| chain.fork(0));
    chain.mine_empty(head);
    chain
}
