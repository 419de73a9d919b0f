//! The registry against a real execution client and the real contract code of local networks: two operators
//! with real keys, registrations by contract call, a reorganisation, a restart.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test stops at the first surprise"
)]

#[expect(dead_code, reason = "the rest is for the tests of the contract")]
#[path = "../../../../contracts-abi/tests/local_registry/support.rs"]
mod support;

#[path = "real_contract/audit.rs"]
mod audit;
#[path = "real_contract/checkpoints.rs"]
mod checkpoints;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::U256;
use contracts_abi::call::{operator, validator};
use contracts_abi::{Call, Cluster, ClusterRef, Generation, RegistryEvent};
use crypto::bls::SecretKey;
use crypto::rsa::{OperatorPrivateKey, encrypt_share};
use crypto::{owner_nonce, shamir};
use registry::{
    ArmFailed, Armer, Arming, ExitRequest, HistoryVersion, Registry, RegistryConfig, SharePlace, ShareToArm,
    Timing,
};
use serde_json::json;
use store::{FileId, Generation as Commit};
use test_support::rpc;
use tokio::task::JoinHandle;
use types::rules::NetworkRules;
use types::{Address, OperatorId, PublicKeyBytes, Root};

use support::{Registry as Chain, account};

const FOUR: [u64; 4] = [1, 2, 3, 4];

/// Arms everything and remembers nothing.
struct Willing;

impl Armer for Willing {
    fn arm(&self, shares: Vec<ShareToArm>, _arming: Arming) -> Result<(), ArmFailed> {
        assert!(shares.iter().all(|share| matches!(&share.secret, registry::ShareKey::Plain(key) if key.public_key().to_bytes() == share.place.share)));
        Ok(())
    }

    fn rebind(&self, _firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn disarm(&self, _places: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn claim(&self, _given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        Ok(Vec::new())
    }

    fn remove_exits(&self, _validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn keep_exits(&self, _requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        Ok(())
    }

    fn history_version(&self) -> HistoryVersion {
        HistoryVersion { id: FileId([0; 16]), generation: Commit(0) }
    }
}

/// Makes a call with the one account; it must succeed. Returns the events.
fn send(chain: &Chain, call: Call) -> Vec<RegistryEvent> {
    chain.send(&account(0), call).events()
}

fn head(chain: &Chain) -> (u64, Root) {
    let header = chain.rpc.call("eth_getBlockByNumber", &json!(["latest", false]));
    (rpc::number(&header["number"]), serde_json::from_value(header["hash"].clone()).unwrap())
}

/// Four operators of one owner, and the cluster's tuple as the latest event left it.
struct Cluster4 {
    keys: Vec<Arc<OperatorPrivateKey>>,
    owner: Address,
    nonce: u64,
    tuple: Cluster,
}

impl Cluster4 {
    fn reference(&self) -> ClusterRef {
        ClusterRef { operator_ids: FOUR.to_vec(), cluster: self.tuple }
    }

    fn follow(&mut self, events: &[RegistryEvent]) {
        self.tuple =
            events.iter().rev().find_map(|event| event.cluster().map(|(_, _, tuple)| tuple)).unwrap();
    }

    /// A validator signed for `nonce`, its shares sealed with the operators' real keys.
    fn assignment(&self, number: u8, nonce: u64) -> validator::Assignment {
        let key = SecretKey::from_be_bytes(&[number; 32]).unwrap();
        let shares = shamir::split(&key, &FOUR.map(types::OperatorId), 3, &mut rand::rng()).unwrap();
        let shares: Vec<SecretKey> = shares.into_iter().map(|share| share.secret).collect();
        let mut data = owner_nonce::sign(&key, &self.owner, nonce).0.to_vec();
        shares.iter().for_each(|share| data.extend(share.public_key().to_bytes().0));
        for (key, share) in self.keys.iter().zip(&shares) {
            data.extend(encrypt_share(key.public_key(), share).unwrap());
        }
        validator::Assignment { public_key: key.public_key().to_bytes().0.to_vec(), shares: data }
    }

    fn register(&mut self, chain: &Chain, numbers: &[u8]) {
        let list =
            (self.nonce..).zip(numbers).map(|(nonce, number)| self.assignment(*number, nonce)).collect();
        let events =
            send(chain, validator::bulk_register(Generation::V2, list, self.reference(), U256::ZERO));
        self.nonce += numbers.len() as u64;
        self.follow(&events);
    }
}

struct Node {
    registry: Registry,
    task: JoinHandle<Result<(), registry::RegistryError>>,
}

impl Node {
    fn start(dir: &Path, chain: &Chain, scheme: &str, key: &Arc<OperatorPrivateKey>) -> Self {
        let mut rules =
            NetworkRules::from_toml(include_str!("../../../rules/types/samples/local.toml")).unwrap();
        rules.contract = chain.address;
        let mut timing = Timing::of(&rules);
        timing.backoff_least = Duration::from_millis(50);
        let config = RegistryConfig {
            folder: dir.to_owned(),
            rules: Arc::new(rules),
            urls: vec![format!("{scheme}://127.0.0.1:{}", chain.anvil.port).parse().unwrap()],
            operator_key_text: key.public_key().to_base64(),
            timing,
        };
        let decryptor = Arc::<OperatorPrivateKey>::clone(key);
        let (registry, follower) = Registry::open(config, decryptor, Arc::new(Willing)).unwrap();
        Self { registry, task: tokio::spawn(follower.run()) }
    }

    /// Waits for the chain's head and returns the digest there.
    async fn digest_at_head(&self, chain: &Chain) -> Root {
        let head = head(chain);
        let mut statuses = self.registry.statuses();
        let reached = statuses.wait_for(|status| {
            let block = status.block.map(|block| (block.number, block.hash));
            block == Some(head) && status.digest.is_some()
        });
        let status = tokio::time::timeout(Duration::from_secs(120), reached).await;
        let status = status.unwrap_or_else(|_| panic!("{:?} at {head:?}", self.registry.status())).unwrap();
        status.digest.unwrap()
    }

    fn active(&self) -> Vec<u8> {
        let set = self.registry.set();
        let number = |key| {
            (1..=250).find(|number| {
                SecretKey::from_be_bytes(&[*number; 32]).unwrap().public_key().to_bytes() == key
            })
        };
        set.own_active()
            .map(|(row, _)| number(row.key).unwrap())
            .collect::<std::collections::BTreeSet<_>>()
            .into_iter()
            .collect()
    }

    async fn kill(self) {
        self.task.abort();
        let _cancelled = self.task.await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_operators_follow_one_contract() {
    let chain = Chain::deploy();
    let keys: Vec<_> = (0..4).map(|_| Arc::new(OperatorPrivateKey::generate().unwrap())).collect();
    for key in &keys {
        send(&chain, operator::register(&key.public_key().to_base64(), U256::ZERO, false));
    }
    let mut cluster = Cluster4 { keys, owner: account(0).address(), nonce: 0, tuple: Cluster::NEW };
    cluster.register(&chain, &[50, 51]);

    // History: one by WebSocket, one by polling.
    let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let first = Node::start(dirs[0].path(), &chain, "ws", &cluster.keys[0]);
    let second = Node::start(dirs[1].path(), &chain, "http", &cluster.keys[3]);
    assert_eq!(first.digest_at_head(&chain).await, second.digest_at_head(&chain).await);
    assert_eq!((first.active(), second.active()), (vec![50, 51], vec![50, 51]));
    assert_eq!(first.registry.set().own_operator, Some(OperatorId(1)));
    assert_eq!(second.registry.set().own_operator, Some(OperatorId(4)));

    // Live: a registration for a used nonce is refused by the nodes, the next one takes the nonce after it.
    let stale = cluster.assignment(52, 0);
    let events = send(&chain, validator::register(Generation::V2, stale, cluster.reference(), U256::ZERO));
    cluster.follow(&events);
    cluster.nonce += 1;
    cluster.register(&chain, &[53]);
    let removed = cluster.assignment(50, 0).public_key;
    let events = send(&chain, validator::remove(removed, cluster.reference()));
    cluster.follow(&events);
    let live = first.digest_at_head(&chain).await;
    assert_eq!(live, second.digest_at_head(&chain).await);
    assert_eq!(first.active(), [51, 53]);
    assert_eq!(first.registry.status().skipped, 1);

    // Liquidated validators have no duties; their rows stay.
    let liquidation = contracts_abi::call::cluster::liquidate(cluster.owner, cluster.reference());
    let events = send(&chain, liquidation);
    cluster.follow(&events);
    first.digest_at_head(&chain).await;
    assert!(first.active().is_empty() && first.registry.set().validators().len() == 2);

    // The chain goes another way: the liquidation is in no block any more.
    chain.rpc.call("anvil_reorg", &json!([1, []]));
    chain.rpc.call("evm_mine", &json!([]));
    let digests = [first.digest_at_head(&chain).await, second.digest_at_head(&chain).await];
    assert_eq!(digests[0], digests[1]);
    assert_eq!(first.active(), [51, 53]);

    // A restart, and a node that begins now, see the same.
    first.kill().await;
    let first = Node::start(dirs[0].path(), &chain, "http", &cluster.keys[0]);
    let fresh = tempfile::tempdir().unwrap();
    let third = Node::start(fresh.path(), &chain, "ws", &cluster.keys[1]);
    assert_eq!([first.digest_at_head(&chain).await, third.digest_at_head(&chain).await], digests);
    assert_eq!(first.active(), [51, 53]);
}
