//! The two chains, the operators, and the owner's validators.

use std::collections::BTreeSet;

use alloy_primitives::{Address, U256, address, hex};
use contracts_abi::{Call, Cluster, ClusterRef, RegistryEvent, call};
use keyshares::Keyshares;
use serde_json::{Value, json};
use test_support::anvil::{CONTRACT, network_file};
use test_support::beacon_chain::{BeaconChain, Config, ETHER, FAR_FUTURE, credentials};
use test_support::seeded::Rng;
use types::{NetworkRules, PublicKeyBytes};

use super::nodes::{Nodes, OPERATORS};
use crate::staking::{Chain, FEE, secret};

/// Owns nothing of the owner's, and also plays the oracle.
pub const STRANGER: Address = address!("0x3C44CdDdB6a900fa2b585dd299e03d12FA4293BC");
/// The longest slots that a network may have, so that days pass in few blocks.
const SECONDS_PER_SLOT: u64 = 3600;
pub const BLOCKS_PER_DAY: u64 = 86_400 / SECONDS_PER_SLOT;

/// Validators that are split, registered and deposited together.
pub struct Lot {
    /// Of their keys; see [`secret`].
    pub numbers: Vec<u64>,
    pub operators: [u64; 4],
    /// The latest split.
    pub shares: Option<Keyshares>,
    /// Of their withdrawal credentials.
    pub kind: u8,
    /// The ether that each is to have, and that the owner has deposited.
    pub stake: u64,
    pub deposited: u64,
    pub in_two_steps: bool,
    /// Nothing more is done or asked about them.
    pub is_given_up: bool,
}

impl Lot {
    pub fn keys(&self) -> Vec<PublicKeyBytes> {
        self.numbers.iter().map(|number| secret(*number).public_key().to_bytes()).collect()
    }
}

pub struct World {
    pub nodes: Nodes,
    pub chain: Chain,
    pub beacon: BeaconChain,
    pub rules: NetworkRules,
    pub lots: Vec<Lot>,
}

impl World {
    pub async fn start() -> Self {
        let (chain, network) = (Chain::start(&[]), network_file(31337, SECONDS_PER_SLOT));
        chain.place.write("network.toml", &network, 0o600);
        chain.set("updateLiquidationThresholdPeriod(uint64)", 2 * BLOCKS_PER_DAY);
        for (_, operator) in OPERATORS.iter() {
            // Each has its own fee, and none is a multiple of 32 of the contract's units.
            let fee = U256::from(FEE + operator.id.get() * 100_000);
            chain.administer(&call::operator::register(&operator.text, fee, false).calldata);
        }
        let beacon = BeaconChain::start(Config::new(31337, SECONDS_PER_SLOT)).await;
        // `register` believes that validators are silent only if the beacon node sees others at work.
        for number in 0..=u8::MAX {
            let key = PublicKeyBytes([number; 48]);
            beacon.activate(key, credentials(1, STRANGER), 32 * ETHER);
            beacon.change(key, |one| one.live = 0..FAR_FUTURE);
        }
        let rules = NetworkRules::from_toml(&network).unwrap();
        let nodes = Nodes::start(&chain, &beacon, &rules).await;
        Self { nodes, chain, beacon, rules, lots: Vec::new() }
    }

    /// Sends a call unless the contract would refuse it.
    pub fn send(&self, from: Address, what: &str, call: &Call) {
        println!("{what}: {}", if self.chain.transact(request(from, call)) { "done" } else { "refused" });
    }

    pub fn wait(&self, rng: &mut Rng) {
        let blocks = rng.next() % (4 * BLOCKS_PER_DAY) + 1;
        println!("{blocks} blocks pass");
        self.chain.rpc.call("anvil_mine", &json!([blocks]));
    }

    pub fn process_queues(&self) {
        println!("the queues are worked off");
        self.beacon.process_queues();
    }

    /// A cluster as its latest event left it, and the keys that the contract counts in it.
    pub fn cluster(&self, of: Address, operators: &[u64]) -> (ClusterRef, BTreeSet<PublicKeyBytes>) {
        let (mut cluster, mut keys) = (Cluster::NEW, BTreeSet::new());
        let key = |bytes: &[u8]| PublicKeyBytes(bytes.try_into().unwrap());
        for event in self.chain.events() {
            let Some((.., tuple)) =
                event.cluster().filter(|(owner, ids, _)| (*owner, *ids) == (of, operators))
            else {
                continue;
            };
            cluster = tuple;
            if let RegistryEvent::ValidatorAdded { public_key, .. } = &event {
                keys.insert(key(public_key));
            } else if let RegistryEvent::ValidatorRemoved { public_key, .. } = &event {
                keys.remove(&key(public_key));
            }
        }
        (ClusterRef { operator_ids: operators.to_vec(), cluster }, keys)
    }
}

/// A call in the words of JSON-RPC.
pub fn request(from: Address, call: &Call) -> Value {
    json!({ "from": from, "to": CONTRACT, "data": hex::encode_prefixed(&call.calldata), "value": call.value })
}
