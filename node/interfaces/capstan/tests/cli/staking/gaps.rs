//! What a client does not show may be there all the same. Consolidations are in `requests`, and removals
//! before a checkpoint in `moving`.

use std::sync::atomic::Ordering::SeqCst;

use test_support::beacon_chain::{BeaconChain, Config, ETHER, credentials};
use test_support::beacon_node::{PATH_SYNCING, report};
use test_support::execution::proxy;
use test_support::http::background;

use super::ready::expect;
use super::stake::key;
use super::*;

const BY_OWNER: &str = "--signer-key-file owner";

impl Chain {
    /// From now on the commands have a client whose index lacks the logs of this block.
    pub(super) fn omit(&mut self, block: u64) {
        let (url, faults) = proxy::before(self.rpc, |_, _| None);
        faults.omitted.store(block.try_into().unwrap(), SeqCst);
        self.url = url;
    }

    /// Writes the shares of the n-th validator, for nonce n, to the file `keys-n`, and returns the command
    /// that registers them.
    fn registering(&self, n: u64) -> String {
        let item = Committee { owner: OWNER, operators: &OPERATORS[..4], layout: ShareLayout::Plain }.split(
            &secret(n),
            n,
            &mut rand::rng(),
        );
        Keyshares::new(vec![item.unwrap()], 0).write(&self.place.path(&format!("keys-{n}"))).unwrap();
        format!("validator register --keyshares keys-{n} --days 365 {BY_OWNER}")
    }
}

fn beacon_with(ether: &[u64]) -> BeaconChain {
    let beacon = background(BeaconChain::start(Config::new(31337, 12)));
    for (n, ether) in (0..).zip(ether) {
        beacon.activate(key(n), credentials(2, OWNER), ether * ETHER);
    }
    beacon
}

#[test]
fn a_validator_whose_log_is_missing_still_counts_with_its_stake() {
    let (mut chain, beacon) = (Chain::start(&[]), beacon_with(&[2_048, 32]));
    chain.ok(&chain.registering(0));
    let first = chain.block();
    chain.ok(&chain.registering(1));
    let node = format!("--beacon-url {}", beacon.url());
    let list = format!("cluster list --owner {OWNER} {node}");
    let check = format!("cluster check --owner {OWNER} --operators 1,2,3,4 {node}");
    // Without its log a validator is no evidence that its operators run, so only the figures must agree.
    let costs = |chain: &Chain| {
        let checked = chain.ok(&check);
        ["validators", "cost_per_year", "collateral", "deposit_for_days"].map(|field| checked[field].clone())
    };
    let sound = (chain.ok(&list), costs(&chain));
    assert_eq!(sound.0["clusters"][0]["runway_days"], 11);

    chain.omit(first);
    assert_eq!((chain.ok(&list), costs(&chain)), sound);
    assert_eq!(chain.ok(&format!("{list} --trust-logs"))["clusters"], sound.0["clusters"]);
    let call = |words: &str| chain.ok(&format!("cluster {words} --operators 1,2,3,4 {node} {BY_OWNER}"));
    assert!(call("withdraw --keep-days 30")["action"].is_null());
    assert!(call("deposit --days 90")["action"].is_string());
}

#[test]
fn a_gap_with_a_removal_and_a_registration_is_found_although_the_count_fits() {
    let (mut chain, beacon) = (Chain::start(&[]), beacon_with(&[32, 2_048]));
    chain.ok(&chain.registering(0));
    chain.ok(&format!("validator remove --keyshares keys-0 {BY_OWNER}"));
    chain.ok(&chain.registering(1));
    let (rpc, gap) = (chain.rpc, chain.block() - 1..=chain.block());
    chain.ok(&format!("cluster deposit --operators 1,2,3,4 --amount 1gwei {BY_OWNER}"));
    let without_gap = move |method: &str, params: &mut Value| {
        (method == "eth_getLogs" && params[0]["fromBlock"].is_string()).then(|| {
            let mut logs = rpc.call(method, params);
            logs.as_array_mut().unwrap().retain(|log| !gap.contains(&rpc::number(&log["blockNumber"])));
            logs
        })
    };
    chain.url = proxy::before(rpc, without_gap).0;
    let listed = chain.ok(&format!("cluster list --owner {OWNER} --beacon-url {}", beacon.url()));
    assert_eq!(listed["clusters"][0]["runway_days"], 5);
}

#[test]
fn an_exit_is_refused_for_a_registration_that_nodes_ignore_but_not_for_a_missing_log() {
    let mut chain = Chain::start(&[]);
    chain.ok(&chain.registering(0));
    let first = chain.block();
    chain.ok(&chain.registering(1));
    let item = Committee { owner: OPERATOR, operators: &OPERATORS[..4], layout: ShareLayout::Plain }.split(
        &secret(1),
        0,
        &mut rand::rng(),
    );
    Keyshares::new(vec![item.unwrap()], 0).write(&chain.place.path("second")).unwrap();
    let second = "--keyshares second --signer-key-file operator";
    chain.ok(&format!("validator register {second} --days 9 --ignore-other-owner"));
    chain.refused(&format!("validator exit {second}"), "had registered it first");
    chain.refused("validator exit --keyshares second --calldata", "had registered it first");
    chain.ok(&format!("validator exit {second} --allow-ignored"));

    // With this client the second nonce looks wrong, and the next shares get one that is used.
    chain.omit(first);
    chain.ok(&format!("validator exit --keyshares keys-1 {BY_OWNER}"));
    let item = Committee { owner: OWNER, operators: &OPERATORS[..4], layout: ShareLayout::Plain }.split(
        &secret(2),
        1,
        &mut rand::rng(),
    );
    Keyshares::new(vec![item.unwrap()], 0).write(&chain.place.path("late")).unwrap();
    chain.ok(&format!("validator register --keyshares late --days 365 --trust-logs {BY_OWNER}"));
    chain.url = chain.anvil.url.clone();
    chain.refused(&format!("validator exit --keyshares late {BY_OWNER}"), "nodes ignore the registration");
}

#[test]
fn a_client_that_is_syncing_tells_nothing_of_what_is_registered() {
    let mut chain = Chain::start(&["--timestamp", "1700000000"]);
    chain.ok(&chain.registering(0));
    let progress = json!({ "currentBlock": "0x10", "highestBlock": "0x1000" });
    chain.url =
        proxy::before(chain.rpc, move |method, _| (method == "eth_syncing").then(|| progress.clone())).0;
    chain.refused("validator remove --keyshares keys-0 --safe-batch safe", "wait, or use another client");
}

#[test]
fn a_beacon_node_that_stands_still_shows_no_absence() {
    let (chain, config) = (Chain::start(&[]), Config::new(31337, 1));
    chain.place.write("network.toml", &network_file(31337, 1), 0o600);
    let beacon = background(BeaconChain::start(config));
    beacon.node.on(PATH_SYNCING, report(config.slot() - 20, 0, &[]));
    chain.ok(&chain.registering(0));
    let (node, why) = (format!("--beacon-url {}", beacon.url()), "behind the execution client");
    let lines = [
        chain.registering(1),
        format!("validator remove --keyshares keys-0 {BY_OWNER}"),
        format!("cluster withdraw --operators 1,2,3,4 --keep-days 30 {BY_OWNER}"),
    ];
    // Each waits four slots for the node. In slots so short, a busy machine may miss its sync report.
    let refuses = |line: &String| {
        let told = std::iter::repeat_with(|| chain.ends(1, &format!("{line} {node}")).to_string());
        assert!(told.take(4).any(|told| told.contains(why)), "{line}");
    };
    std::thread::scope(|scope| {
        for line in &lines {
            scope.spawn(move || refuses(line));
        }
        let waived = "--waive operator_heard,operator_synced,operator_share";
        expect(
            &chain,
            3,
            &format!("validator ready --keyshares keys-0 {waived} {node}"),
            "the beacon node cannot be used",
        );
    });
}
