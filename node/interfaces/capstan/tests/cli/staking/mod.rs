//! The commands of stakers and operators' owners, against an execution client with the local registry, which
//! charges fees.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

mod brake;
mod bulk;
mod calls;
mod checkpoints;
mod clients;
mod double_vote;
mod errors;
mod fate;
mod from_checkpoint;
mod gaps;
mod generated_clients;
mod model;
mod moving;
mod naming;
mod operators;
mod outdated;
mod pools;
mod ready;
mod released;
mod requests;
mod skipped;
mod stake;
mod unchecked;
mod unusual_keys;

use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::sync::LazyLock;
use std::time::Duration;

use alloy_primitives::{Address, U256, address, hex, keccak256};
use contracts_abi::{RegistryEvent, call, decode};
use crypto::bls::SecretKey;
use crypto::rsa::OperatorPrivateKey;
use keyshares::Keyshares;
use keyshares::split::Committee;
use serde_json::{Value, json};
use staking::ShareLayout;
use staking::chain::history::RegisteredOperator;
use test_support::anvil::{Anvil, CONTRACT, KEYS, network_file};
use test_support::rpc::{self, Rpc};
use types::OperatorId;

use crate::support::{Ended, Place};

/// Owns the operators; its key is in the file `operator`.
const OPERATOR: Address = address!("0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266");
/// Owns the validators; its key is in the file `owner`.
const OWNER: Address = address!("0x70997970C51812dc3A010C7d01b50e0d17dc79C8");
/// Of each operator and of the network, so a validator of four operators costs five times this per block.
const FEE: u64 = 1_000_000_000;
const THRESHOLD_BLOCKS: u64 = 1_000;
const FOUR: [usize; 4] = [1, 2, 3, 4];
const OTHER: [usize; 4] = [1, 2, 3, 5];
const REGISTER: &str = "validator register --keyshares keys --amount 1eth --signer-key-file owner";

static OPERATORS: LazyLock<Vec<RegisteredOperator>> = LazyLock::new(|| {
    let operator = |id| {
        let key = OperatorPrivateKey::generate().unwrap().public_key().clone();
        RegisteredOperator { id: OperatorId(id), text: key.to_base64(), key }
    };
    (1..=5).map(operator).collect()
});

/// A chain with five operators, and a directory for commands.
struct Chain {
    anvil: Anvil,
    url: String,
    rpc: Rpc,
    place: Place,
    /// How often a command is run again that could not use its beacon node.
    reruns: usize,
    /// Whether a command that names no beacon node waives the checks that need one.
    waives: bool,
}

impl Chain {
    fn start(arguments: &[&str]) -> Self {
        let anvil = Anvil::with_registry(arguments);
        let (url, rpc) = (anvil.url.clone(), anvil.rpc);
        let chain = Self { anvil, url, rpc, place: Place::new(), reruns: 0, waives: true };
        chain.set("setAccounting(bool)", 1);
        chain.set("updateNetworkFee(uint256)", FEE);
        chain.set("updateLiquidationThresholdPeriod(uint64)", THRESHOLD_BLOCKS);
        for operator in OPERATORS.iter() {
            chain.administer(&call::operator::register(&operator.text, U256::from(FEE), false).calldata);
        }
        chain.place.write("network.toml", &network_file(31337, 12), 0o600);
        chain.place.write("operator", KEYS[0], 0o600);
        chain.place.write("owner", KEYS[1], 0o600);
        chain
    }

    /// Calls a function of the local registry that takes one number.
    fn set(&self, signature: &str, value: u64) {
        self.administer(&[&keccak256(signature)[..4], &U256::from(value).to_be_bytes::<32>()].concat());
    }

    fn administer(&self, calldata: &[u8]) {
        assert!(
            self.transact(
                json!({ "from": OPERATOR, "to": CONTRACT, "data": hex::encode_prefixed(calldata) })
            )
        );
    }

    /// Sends a transaction unless it would be reverted.
    fn transact(&self, mut transaction: Value) -> bool {
        let Ok(gas) = self.rpc.ask("eth_estimateGas", &json!([transaction])) else { return false };
        transaction["gas"] = json!(U256::from(rpc::number(&gas) + 100_000));
        let hash = self.rpc.call("eth_sendTransaction", &json!([transaction]));
        loop {
            if let Some(status) = self.rpc.call("eth_getTransactionReceipt", &json!([hash])).get("status") {
                return status == "0x1";
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Makes the calls of a Safe batch file, up to the first that fails.
    fn execute(&self, file: &str) -> bool {
        let batch: Value = serde_json::from_slice(&std::fs::read(self.place.path(file)).unwrap()).unwrap();
        batch["transactions"].as_array().unwrap().iter().all(|call| {
            let from = &batch["meta"]["createdFromSafeAddress"];
            self.transact(json!({ "from": from, "to": call["to"], "data": call["data"], "value": units(&call["value"]) }))
        })
    }

    fn command(&self, words: &str) -> std::process::Command {
        let waivers = if self.waives { waivers(words) } else { String::new() };
        let line = format!("{words} {waivers} --network network.toml --execution-url {} --json", self.url);
        self.place.command(&line.split_whitespace().collect::<Vec<_>>())
    }

    fn run(&self, words: &str) -> Ended {
        let run = || Ended::run(&mut self.command(words));
        let has_answers = |ended: &Ended| !ended.stdout.contains("the beacon node cannot be used");
        std::iter::repeat_with(run).take(self.reruns).find(has_answers).unwrap_or_else(run)
    }

    /// The result of a command that must end with this code.
    #[track_caller]
    fn ends(&self, code: i32, words: &str) -> Value {
        let ended = self.run(words);
        assert_eq!(ended.code, code, "{words}: {}{}", ended.stdout, ended.stderr);
        serde_json::from_str(&ended.stdout).unwrap()
    }

    #[track_caller]
    fn ok(&self, words: &str) -> Value {
        self.ends(0, words)
    }

    /// The notes and warnings of a command that succeeds.
    #[track_caller]
    fn notes(&self, words: &str) -> String {
        let ended = self.run(words);
        assert_eq!(ended.code, 0, "{words}: {}{}", ended.stdout, ended.stderr);
        ended.stderr
    }

    /// The wei that the contract holds.
    fn paid(&self) -> u64 {
        self.rpc.number("eth_getBalance", &json!([CONTRACT, "latest"]))
    }

    /// The command fails for this reason, and sends nothing.
    #[track_caller]
    fn refused(&self, words: &str, reason: &str) {
        let before = self.block();
        let told = self.ends(1, words).to_string();
        assert!(told.contains(reason), "{words}: {told}");
        assert_eq!(self.block(), before, "{words}");
    }

    fn block(&self) -> u64 {
        self.rpc.number("eth_blockNumber", &json!([]))
    }

    fn events(&self) -> Vec<RegistryEvent> {
        self.rpc.logs(CONTRACT).iter().filter_map(|log| decode(&log.topics, &log.data).unwrap()).collect()
    }

    /// The owner's first cluster.
    fn cluster(&self) -> Value {
        self.ok(&format!("cluster list --owner {OWNER}"))["clusters"][0].take()
    }

    /// Writes a keyshares file with a validator for each of these committees; nonces begin at 0.
    fn keyshares(&self, name: &str, committees: &[[usize; 4]]) {
        let item = |(nonce, ids): (u64, &[usize; 4])| {
            let operators = ids.map(|id| OPERATORS[id - 1].clone());
            Committee { owner: OWNER, operators: &operators, layout: ShareLayout::Plain }
                .split(&secret(nonce), nonce, &mut rand::rng())
                .unwrap()
        };
        Keyshares::new((0..).zip(committees).map(item).collect(), 0).write(&self.place.path(name)).unwrap();
    }
}

/// The flags with which a command runs where there is no beacon chain.
fn waivers(words: &str) -> String {
    let command: Vec<_> = words.split_whitespace().take(2).collect();
    let flags: &[&str] = match command[..] {
        _ if words.contains("--beacon-url") => &[],
        ["validator", "register"] | ["cluster", "reactivate" | "migrate"] => {
            &["--allow-live", "--allow-short-runway"]
        }
        ["validator" | "operator", "remove"] | ["cluster", "liquidate"] => &["--allow-live"],
        ["cluster", "withdraw" | "update-balance"] => &["--allow-short-runway"],
        ["cluster", "deposit"] if words.contains("--days") && !words.contains("--effective-balance") => {
            &["--effective-balance 32"]
        }
        _ => &[],
    };
    Vec::from_iter(flags.iter().copied().filter(|flag| !words.contains(flag))).join(" ")
}

/// The key of the n-th validator.
fn secret(n: u64) -> SecretKey {
    SecretKey::from_be_bytes(&U256::from(n + 1).to_be_bytes::<32>()).unwrap()
}

fn units(amount: &Value) -> U256 {
    amount.as_str().unwrap().parse().unwrap()
}
