//! A contract with a history, a node that has read all of it, and nodes behind a client that may have dropped
//! it.

use std::collections::BTreeMap;
use std::future::Future;
use std::path::Path;
use std::pin::Pin;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use alloy_primitives::U256;
use checkpoint::{Head, Reader, Row};
use contracts_abi::Generation;
use contracts_abi::call::{cluster, validator};
use crypto::bls::{PublicKey, SecretKey};
use crypto::rsa::ShareError;
use crypto::{owner_nonce, shamir};
use keyshares::ShareBlob;
use rand::SeedableRng;
use registry::{
    ArmFailed, Armer, Arming, CheckpointSource, ExitRequest, Finding, Follower, HistoryVersion, Nobody,
    Problem, Registry, RegistryConfig, ShareDecryptor, ShareFault, SharePlace, ShareToArm, Timing,
    UnprovenShares,
};
use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::execution::events::{key, secret};
use test_support::execution::proxy::{self, Faults};
use test_support::execution::pruning::Pruning;
use tokio::task::JoinHandle;
use types::receipts::ReceiptProof;
use types::rules::{Deployment, Glamsterdam, NetworkRules};
use types::{Address, OperatorId, PublicKeyBytes, Root};

use crate::head;
use crate::support::{Registry as Chain, account, key_text};

pub const LOW: [u64; 4] = [1, 2, 3, 4];
pub const HIGH: [u64; 4] = [4, 5, 6, 7];

/// Waits for something that a node does by itself.
pub async fn until(mut is_done: impl FnMut() -> bool) {
    let waiting = async {
        while !is_done() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), waiting).await.expect("it never happened");
}

fn split(validator: u8, operators: [u64; 4], sharing: u8) -> Vec<shamir::Share> {
    let mut rng =
        rand::rngs::StdRng::seed_from_u64(u64::from_le_bytes([validator, sharing, 0, 0, 0, 0, 0, 0]));
    shamir::split(&secret(validator), &operators.map(OperatorId), 3, &mut rng).unwrap()
}

/// A share in the open, and whose it is.
fn seal(share: &shamir::Share) -> [u8; 256] {
    let mut sealed = [u8::try_from(share.operator.get()).unwrap(); 256];
    sealed[..32].copy_from_slice(&*share.secret.to_be_bytes());
    sealed
}

/// The bytes of a registration, with one of the key's sharings.
pub fn shares(validator: u8, owner: Address, nonce: u64, operators: [u64; 4], sharing: u8) -> Vec<u8> {
    let shares = split(validator, operators, sharing);
    let keys: Vec<_> = shares.iter().map(|share| share.secret.public_key().to_bytes()).collect();
    let sealed: Vec<_> = shares.iter().map(seal).collect();
    ShareBlob::join(&owner_nonce::sign(&secret(validator), &owner, nonce), &keys, &sealed)
}

struct Opener(u8);

impl ShareDecryptor for Opener {
    fn decrypt(&self, ciphertext: &[u8], registered: &PublicKeyBytes) -> Result<SecretKey, ShareError> {
        let secret = SecretKey::from_be_bytes(ciphertext[..32].try_into().unwrap()).ok();
        let is_ours =
            |secret: &SecretKey| ciphertext[32] == self.0 && secret.public_key().to_bytes() == *registered;
        secret.filter(is_ours).ok_or(ShareError::Decrypt)
    }
}

/// Remembers what a signing history would.
#[derive(Default)]
pub struct Vault {
    /// Validators by share.
    pub claimed: Mutex<BTreeMap<PublicKeyBytes, PublicKeyBytes>>,
    /// With the time that the floor is by.
    pub armed: Mutex<BTreeMap<SharePlace, Option<u64>>>,
    pub cancelled: Mutex<Vec<PublicKeyBytes>>,
    pub exits: Mutex<Vec<PublicKeyBytes>>,
    /// How often it still fails to arm a share anew.
    pub refusals: AtomicU32,
}

impl Armer for Vault {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        let mut claimed = self.claimed.lock().unwrap();
        let is_foreign =
            |place: &&SharePlace| *claimed.entry(place.share).or_insert(place.validator) != place.validator;
        Ok(given.iter().filter(is_foreign).copied().collect())
    }

    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed> {
        if arming == Arming::Anew
            && self.refusals.try_update(SeqCst, SeqCst, |left| left.checked_sub(1)).is_ok()
        {
            return Err("the signing history is stopped".into());
        }
        self.armed.lock().unwrap().extend(shares.iter().map(|share| (share.place, share.since)));
        Ok(())
    }

    fn rebind(&self, firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        self.claimed.lock().unwrap().extend(firsts.iter().map(|place| (place.share, place.validator)));
        Ok(())
    }

    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        self.armed.lock().unwrap().retain(|place, _| !places.contains(place));
        Ok(())
    }

    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        self.cancelled.lock().unwrap().extend(validators);
        Ok(())
    }

    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        self.exits.lock().unwrap().extend(requests.iter().map(|request| request.validator));
        Ok(())
    }

    fn history_version(&self) -> HistoryVersion {
        Nobody.history_version()
    }
}

/// A checkpoint, the head that is vouched for, and the time of its block.
#[derive(Clone)]
pub struct File {
    pub bytes: Vec<u8>,
    pub head: Head,
    pub time: u64,
    /// What each of its sources has at the moment.
    pub proofs: Arc<Mutex<Vec<Vec<ReceiptProof>>>>,
    /// The source whose download of proofs never ends.
    pub endless: Option<usize>,
}

impl File {
    /// A false one that its sources vouch for.
    pub fn with(&self, lie: impl FnOnce(&mut Head, &mut Vec<Row>)) -> Self {
        let mut rows = Reader::new(self.bytes.as_slice()).unwrap().map(Result::unwrap).collect();
        let (mut head, mut bytes) = (self.head, Vec::new());
        lie(&mut head, &mut rows);
        Self { head: checkpoint::write(head, &rows, &mut bytes).unwrap(), bytes, ..self.clone() }
    }

    /// The same from sources with these proofs.
    pub fn proven_by(&self, proofs: &[&[ReceiptProof]]) -> Self {
        Self { proofs: Arc::new(Mutex::new(proofs.iter().map(|all| all.to_vec()).collect())), ..self.clone() }
    }
}

struct Source(File, Arc<AtomicU32>);

impl CheckpointSource for Source {
    fn fetch<'a>(
        &'a self,
        _: Option<u64>,
        to: &'a Path,
    ) -> Pin<Box<dyn Future<Output = Result<Root, String>> + Send + 'a>> {
        self.1.fetch_add(1, SeqCst);
        std::fs::write(to, &self.0.bytes).unwrap();
        Box::pin(std::future::ready(Ok(self.0.head.digest)))
    }

    fn names(&self) -> Vec<String> {
        (0..self.0.proofs.lock().unwrap().len()).map(|number| format!("source {number}")).collect()
    }

    fn proofs<'a>(
        &'a self,
        number: usize,
        _: u64,
        _: OperatorId,
        to: &'a Path,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + 'a>> {
        let (sources, mut bytes) = (self.0.proofs.lock().unwrap(), Vec::new());
        sources[number].iter().for_each(|proof| checkpoint::write_proof(proof, &mut bytes).unwrap());
        std::fs::write(to, bytes).unwrap();
        if self.0.endless == Some(number) {
            return Box::pin(std::future::pending());
        }
        Box::pin(std::future::ready(Ok(())))
    }
}

/// The beginning of a header's RLP.
fn raw(header: &Value) -> Value {
    let fields = ["parentHash", "sha3Uncles", "miner", "stateRoot", "transactionsRoot", "receiptsRoot"];
    let digits = fields.map(|name| &header[name].as_str().unwrap()[2..]);
    format!("0xf90200{}", digits.map(|field| format!("{:x}{field}", 0x80 + field.len() / 2)).concat()).into()
}

pub struct World {
    pub chain: Chain,
    /// Of operator 7, with a client that has everything.
    pub full: Node,
    /// Changes the parameters of the other nodes' `eth_call`s.
    pub calls: Arc<OnceLock<fn(&mut Value)>>,
    /// A method for headers that their client has beyond anvil's.
    pub headers_by: Arc<Mutex<&'static str>>,
    url: String,
    /// The Unix time of Glamsterdam.
    fork: Option<u64>,
    pub faults: Arc<Faults>,
}

impl World {
    /// Account 1 has validators 10 and 11 with [`LOW`], and 12 and 13 with [`HIGH`]; 13 has moved there.
    /// Account 2 has 20 with `LOW`, liquidated, and a registration of 21 that nodes ignore.
    pub fn new() -> Self {
        let chain = Chain::with_operators(7);
        let calls = Arc::<OnceLock<fn(&mut Value)>>::default();
        let headers_by = Arc::<Mutex<&str>>::default();
        let (change, known, rpc) = (Arc::clone(&calls), Arc::clone(&headers_by), chain.rpc);
        let (url, faults) = proxy::before(chain.rpc, move |method, params| {
            if method == *known.lock().unwrap() {
                let header = rpc.call("eth_getBlockByNumber", &json!([params[0], false]));
                return Some(if method == "debug_getRawHeader" { raw(&header) } else { header });
            }
            change.get().filter(|_| method == "eth_call")?(params);
            None
        });
        let dir = tempfile::tempdir().unwrap();
        let full = Node::run(&chain, None, &chain.anvil.url, 7, dir, Arc::default(), |follower| follower);
        let world = Self { chain, full, calls, headers_by, url, fork: None, faults };
        for (validator, operators) in [(10, LOW), (11, LOW), (12, HIGH), (13, LOW)] {
            world.register(1, validator, operators);
        }
        world.remove(1, 13, LOW);
        world.register_with(1, 13, HIGH, shares(13, account(1).address(), 4, HIGH, 1));
        world.chain.send(&account(1), validator::set_fee_recipient(Address::repeat_byte(0xfe)));
        world.register(2, 20, LOW);
        let owner = account(2).address();
        world.register_with(2, 21, LOW, shares(21, owner, 9, LOW, 0));
        world.chain.send(&account(2), cluster::liquidate(owner, world.chain.cluster(owner, &LOW)));
        world
    }

    fn nonce(&self, owner: Address) -> u64 {
        self.chain.owner_nonce(owner) as u64
    }

    pub fn register(&self, by: usize, validator: u8, operators: [u64; 4]) {
        let owner = account(by).address();
        self.register_with(
            by,
            validator,
            operators,
            shares(validator, owner, self.nonce(owner), operators, 0),
        );
    }

    /// Begins Glamsterdam with the next block.
    pub fn fork(&mut self) {
        let time = self.time() + 10;
        self.chain.rpc.call("evm_setNextBlockTimestamp", &json!([time]));
        self.fork = Some(time);
        let dir = tempfile::tempdir().unwrap();
        self.full =
            Node::run(&self.chain, self.fork, &self.chain.anvil.url, 7, dir, Arc::default(), |follower| {
                follower
            });
    }

    pub fn register_with_proofs(&self, by: usize, validator: u8, operators: [u64; 4]) {
        let owner = account(by).address();
        let nonce = self.nonce(owner);
        let deployment = Deployment { chain_id: 31337, contract: self.chain.address };
        let subject =
            crypto::share_proof::ProofSubject { deployment, owner, nonce, validator: key(validator) };
        let mut bytes = shares(validator, owner, nonce, operators, 0);
        for share in split(validator, operators, 0) {
            bytes.extend(subject.prove(share.operator, &share.secret, &seal(&share)).0);
        }
        self.register_with(by, validator, operators, bytes);
    }

    pub fn register_copy(&self, by: usize, validator: u8, copied: u8) {
        let owner = account(by).address();
        self.register_with(by, validator, LOW, Self::copy(validator, owner, self.nonce(owner), copied));
    }

    /// The shares that operators 1 and 2 have of another validator, and keys for the other two that make them
    /// combine.
    pub fn copy(validator: u8, owner: Address, nonce: u64, copied: u8) -> Vec<u8> {
        let copied = split(copied, LOW, 0);
        let [first, second] = [0, 1].map(|at| copied[at].secret.public_key());
        // The validator's key stands at 0, which is no operator's place: so all places are moved up by one.
        let points: Vec<(OperatorId, PublicKey)> =
            (1..).map(OperatorId).zip([secret(validator).public_key(), first, second]).collect();
        let keys = LOW.map(|id| {
            let given = points.iter().find(|(at, _)| at.get() == id + 1).map(|(_, key)| key.to_bytes());
            given.unwrap_or_else(|| shamir::interpolate_public_key(&points, id + 1).unwrap().to_bytes())
        });
        let signature = owner_nonce::sign(&secret(validator), &owner, nonce);
        let sealed: Vec<_> = copied.iter().map(seal).collect();
        ShareBlob::join(&signature, &keys, &sealed)
    }

    pub fn register_with(&self, by: usize, validator: u8, operators: [u64; 4], shares: Vec<u8>) {
        let assignment = validator::Assignment { public_key: key(validator).0.to_vec(), shares };
        let to = self.chain.cluster(account(by).address(), &operators);
        self.chain.send(&account(by), validator::register(Generation::V2, assignment, to, U256::ZERO));
    }

    pub fn remove(&self, by: usize, validator: u8, operators: [u64; 4]) {
        let from = self.chain.cluster(account(by).address(), &operators);
        self.chain.send(&account(by), validator::remove(key(validator).0.to_vec(), from));
    }

    pub fn mine(&self, blocks: u64) {
        (0..blocks).for_each(|_| self.chain.mine());
    }

    /// That of the newest block.
    pub fn time(&self) -> u64 {
        test_support::rpc::number(
            &self.chain.rpc.call("eth_getBlockByNumber", &json!(["latest", false]))["timestamp"],
        )
    }

    /// The true one of a block that is mined now, at a time of its own.
    pub async fn checkpoint(&self) -> File {
        self.chain.rpc.call("evm_mine", &json!([self.time() + 10]));
        let time = self.time();
        self.chain.rpc.call("evm_setNextBlockTimestamp", &json!([time + 10]));
        self.full.digest(self).await;
        let bytes = self.full.checkpoint();
        File {
            head: checkpoint::verify(bytes.as_slice()).unwrap(),
            bytes,
            time,
            proofs: Arc::default(),
            endless: None,
        }
    }

    /// Time passes, and the client drops all that is older than a checkpoint.
    pub fn prune_before(&self, file: &File) {
        self.mine(70);
        *self.faults.pruned_below.lock().unwrap() = Some((Pruning::Erigon, file.head.block));
    }

    /// What operator 1 would make of a checkpoint.
    pub async fn rehearse(
        &self,
        file: &File,
        below: &Path,
    ) -> Result<registry::Rehearsed, registry::NotTaken> {
        let (config, source) =
            (config(&self.chain, self.fork, &self.url, 1, below), Source(file.clone(), Arc::default()));
        registry::rehearse(config, &[], Some(Arc::new(Opener(1))), Arc::new(source), UnprovenShares::Hold)
            .await
    }

    pub fn unprune(&self) {
        *self.faults.pruned_below.lock().unwrap() = None;
    }
}

fn config(chain: &Chain, fork: Option<u64>, url: &str, operator: u8, dir: &Path) -> RegistryConfig {
    let mut rules =
        NetworkRules::from_toml(include_str!("../../../../../rules/types/samples/local.toml")).unwrap();
    rules.contract = chain.address;
    rules.glamsterdam = fork.map_or(Glamsterdam::Never, |_| Glamsterdam::At(types::Epoch(0)));
    rules.genesis_time = fork;
    let pause = Duration::from_millis(50);
    let timing = Timing { poll: pause, backoff_least: pause, backoff_most: pause, ..Timing::of(&rules) };
    RegistryConfig {
        folder: dir.to_owned(),
        rules: Arc::new(rules),
        urls: url.split(' ').map(|url| url.parse().unwrap()).collect(),
        operator_key_text: key_text(operator.into()),
        timing,
    }
}

type Given<'a> = Option<(&'a File, UnprovenShares)>;

pub struct Node {
    pub registry: Registry,
    pub vault: Arc<Vault>,
    pub fetched: Arc<AtomicU32>,
    operator: u8,
    task: JoinHandle<Result<(), registry::RegistryError>>,
    dir: TempDir,
}

impl Node {
    fn run(
        chain: &Chain,
        fork: Option<u64>,
        url: &str,
        operator: u8,
        dir: TempDir,
        vault: Arc<Vault>,
        equip: impl FnOnce(Follower) -> Follower,
    ) -> Self {
        let config = config(chain, fork, url, operator, dir.path());
        // Keys are in memory only.
        vault.armed.lock().unwrap().clear();
        let armer = Arc::<Vault>::clone(&vault);
        let (registry, follower) = Registry::open(config, Arc::new(Opener(operator)), armer).unwrap();
        let task = tokio::spawn(equip(follower).run());
        Self { registry, vault, fetched: Arc::default(), operator, task, dir }
    }

    pub fn open_with(
        world: &World,
        operator: u8,
        dir: TempDir,
        vault: Arc<Vault>,
        equip: impl FnOnce(Follower) -> Follower,
    ) -> Self {
        Self::run(&world.chain, world.fork, &world.url, operator, dir, vault, equip)
    }

    pub fn open(world: &World, operator: u8, given: Given<'_>, dir: TempDir, vault: Arc<Vault>) -> Self {
        let fetched = Arc::<AtomicU32>::default();
        let node = Self::open_with(world, operator, dir, vault, |follower| match given {
            Some((file, unproven)) => {
                follower.with_checkpoints(Arc::new(Source(file.clone(), Arc::clone(&fetched))), unproven)
            }
            None => follower,
        });
        Self { fetched, ..node }
    }

    /// Operator 1 from a checkpoint, with a second client in `execution.urls`.
    pub fn with_spare(world: &World, file: &File, spare: &str) -> Self {
        let (urls, source) =
            (format!("{} {spare}", world.url), Arc::new(Source(file.clone(), Arc::default())));
        let equip = |follower: Follower| follower.with_checkpoints(source, UnprovenShares::Hold);
        Self::run(&world.chain, world.fork, &urls, 1, tempfile::tempdir().unwrap(), Arc::default(), equip)
    }

    pub fn start(world: &World, operator: u8, given: Given<'_>) -> Self {
        Self::open(world, operator, given, tempfile::tempdir().unwrap(), Arc::default())
    }

    /// One that has come to the head from a checkpoint.
    pub async fn from(world: &World, operator: u8, file: &File, unproven: UnprovenShares) -> Self {
        let node = Self::start(world, operator, Some((file, unproven)));
        node.digest(world).await;
        let basis = node.registry.completeness().borrow().checkpoint.unwrap();
        assert_eq!((basis.digest, basis.finding), (file.head.digest, Finding::Unread));
        node
    }

    pub async fn kill(self) -> (TempDir, Arc<Vault>) {
        self.task.abort();
        let _cancelled = self.task.await;
        // Work on another thread ends by itself, and holds the database until then.
        until(|| store::RegistryDb::open(self.dir.path()).is_ok()).await;
        (self.dir, self.vault)
    }

    pub async fn restart(self, world: &World, given: Given<'_>) -> Self {
        let (operator, (dir, vault)) = (self.operator, self.kill().await);
        let node = Self::open(world, operator, given, dir, vault);
        node.digest(world).await;
        node
    }

    /// Waits for the chain's head and returns the digest there.
    pub async fn digest(&self, world: &World) -> Root {
        let (head, mut statuses) = (head(&world.chain), self.registry.statuses());
        let reached = statuses.wait_for(|status| {
            let block = status.block.map(|block| (block.number, block.hash));
            block == Some(head) && status.digest.is_some() && status.block_time.is_some()
        });
        let status = tokio::time::timeout(Duration::from_secs(120), reached).await;
        let status = status.unwrap_or_else(|_| panic!("{:?} at {head:?}", self.registry.status())).unwrap();
        status.digest.unwrap()
    }

    /// Waits until a checkpoint is not taken, and tells why.
    pub async fn refusal(&self) -> String {
        let mut reason = None;
        until(|| {
            let status = self.registry.status();
            assert!(status.block_time.is_none(), "it was taken");
            reason =
                if let Some(Problem::Checkpoint { reason }) = status.problem { Some(reason) } else { None };
            reason.is_some()
        })
        .await;
        reason.unwrap()
    }

    pub async fn audited(&self, world: &World, finding: Finding) {
        let found = || self.registry.completeness().borrow().checkpoint.unwrap().finding;
        until(|| found() != Finding::Unread).await;
        assert_eq!(found(), finding);
        // What follows from it is published by the next block at the latest.
        world.mine(1);
        self.digest(world).await;
        world.full.digest(world).await;
    }

    /// That of the last block that it has read.
    pub fn checkpoint(&self) -> Vec<u8> {
        let (archive, mut bytes) = (self.registry.checkpoints(), Vec::new());
        archive.write(archive.newest().unwrap(), &mut bytes).unwrap();
        bytes
    }

    /// The blocks that it offers, once it offers any.
    pub async fn offered(&self) -> Vec<u64> {
        until(|| !self.registry.checkpoints().offered().is_empty()).await;
        self.registry.checkpoints().offered()
    }

    pub fn active(&self) -> Vec<u8> {
        numbers(self.registry.set().own_active().map(|(row, _)| row.key).collect())
    }

    pub fn armed(&self) -> Vec<u8> {
        numbers(self.vault.armed.lock().unwrap().keys().map(|place| place.validator).collect())
    }

    pub fn since(&self, validator: u8) -> Option<u64> {
        let armed = self.vault.armed.lock().unwrap();
        *armed.iter().find(|(place, _)| place.validator == key(validator)).unwrap().1
    }

    pub fn fault(&self, validator: u8) -> Option<ShareFault> {
        self.registry.set().share_fault(&key(validator))
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is collected for this")]
fn numbers(keys: Vec<PublicKeyBytes>) -> Vec<u8> {
    (10..40).filter(|number| keys.contains(&key(*number))).collect()
}
