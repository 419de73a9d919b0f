//! A real execution client on a free port, ended with the test.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use alloy_primitives::{Address, address, hex};
use serde_json::json;

use crate::rpc::Rpc;
use crate::{Process, npm};

/// Secret keys of the accounts that every anvil funds. Published; good for nothing else.
pub const KEYS: [&str; 5] = [
    "ac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80",
    "59c6995e998f97a5a0044966f0945389dc9e86dae88c7a8412f4603b6b78690d",
    "5de4111afa1a4b94908f83103eb1f1706367c2e68ca870fc3fb9a804cdab365a",
    "7c852118294e51e653712a81e05800f419141751be58f605c371e15141b007a6",
    "47e179ec197488593b187f80a00eb0da91f1b9d0b13f8733639f19c30a34926a",
];

/// The `i`-th funded account.
#[cfg(feature = "http")]
pub fn signer(i: usize) -> contracts_abi::Signer {
    contracts_abi::Signer::from_key(&hex::decode(KEYS[i]).unwrap().try_into().unwrap()).unwrap()
}

/// Where [`Anvil::place`] puts the registry.
pub const CONTRACT: Address = address!("0x00000000000000000000000000000000000ca957");

/// The network file of such a chain.
pub fn network_file(chain_id: u64, seconds_per_slot: u64) -> String {
    format!(
        "name = \"local\"\npreset = \"minimal\"\nchain_id = {chain_id}\ncontract = \"{CONTRACT}\"\ndeploy_block = 0\n\
         follow_distance = 0\nseconds_per_slot = {seconds_per_slot}\n[domains]\nalan = \"0x00000402\"\n"
    )
}

/// Does something while the registry at `contract` leaves out an event, as real ones have. In its place comes one that means nothing to nodes.
#[cfg(feature = "http")]
pub fn without_event<T>(rpc: Rpc, contract: Address, event: &str, work: impl FnOnce() -> T) -> T {
    let [left_out, idle] =
        [event, "NetworkEarningsWithdrawn"].map(|name| hex::encode(contracts_abi::topic(name).unwrap()));
    let code = rpc.call("eth_getCode", &json!([contract, "latest"]));
    let silent = code.as_str().unwrap().replace(&left_out, &idle);
    assert_ne!(code, silent, "the contract has no {event}");
    rpc.call("anvil_setCode", &json!([contract, silent]));
    let done = work();
    rpc.call("anvil_setCode", &json!([contract, code]));
    done
}

/// A running anvil; dropping it ends the process.
pub struct Anvil {
    _process: Process,
    /// Where it listens, on 127.0.0.1.
    pub port: u16,
    /// Its address for HTTP.
    pub url: String,
    /// Asks it.
    pub rpc: Rpc,
}

impl Anvil {
    /// Starts one that mines each transaction at once, on chain 31337 unless the arguments say otherwise.
    pub fn start(arguments: &[&str]) -> Self {
        let binary = npm::solidity().join("node_modules/@foundry-rs/anvil-linux-amd64/bin/anvil");
        let mut process = Command::new(&binary)
            .args(["--host", "127.0.0.1", "--port", "0"])
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .expect("anvil is missing: run scripts/setup, which installs it on x86-64 Linux");
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let port = lines
            .by_ref()
            .map_while(Result::ok)
            .find_map(|line| line.strip_prefix("Listening on 127.0.0.1:")?.parse().ok())
            .expect("anvil says where it listens");
        // What it says later is read and dropped, so that it never waits for a reader.
        std::thread::spawn(move || lines.for_each(drop));
        Self { _process: Process(process), port, url: format!("http://127.0.0.1:{port}"), rpc: Rpc { port } }
    }

    /// Starts one with the local registry at [`CONTRACT`].
    #[cfg(feature = "http")]
    pub fn with_registry(arguments: &[&str]) -> Self {
        let anvil = Self::start(arguments);
        anvil.place(&contracts_abi::dev_registry::runtime_bytecode().unwrap());
        anvil
    }

    /// Puts this code at [`CONTRACT`].
    pub fn place(&self, code: &[u8]) {
        self.rpc.call("anvil_setCode", &json!([CONTRACT, hex::encode_prefixed(code)]));
    }
}
