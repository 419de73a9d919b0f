//! Nodes and signers over real sockets and files.

mod guards;
mod outages;
mod schemas;
mod signing;
mod web3signer;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use common::time::unix_millis;
use crypto::bls::SecretKey;
use crypto::rsa::{OperatorPrivateKey, encrypt_share};
use store::HistoryDb;
use tempfile::{TempDir, tempdir};
use test_support::rules::{chain_rules, mainnet};
use tokio::runtime::{Builder, Runtime};
use tokio_util::sync::CancellationToken;
use types::beacon::{AttestationData, BeaconBlockHeader};
use types::{
    ChainRules, Checkpoint, CommitteeIndex, Epoch, ForkVersion, NetworkRules, PublicKeyBytes, Root, Signable,
    Slot, ValidatorIndex,
};
use vault::{
    AttestationRequest, EncryptedShare, LoadReason, MAX_SERVED_SHARES, Request, SecretShare, ShareSignature,
    SignRefusal, SignerVault, Vault, WatermarkFloor,
};

use crate::{Client, Endpoint, Listener, RemoteSigner, Service, Target, Tls};

const SIGNER: Tls<'_> = Tls {
    authorities: include_str!("../../certificates/ca.pem"),
    certificate: include_str!("../../certificates/signer.pem"),
    key: include_str!("../../certificates/signer.key"),
};
const NODE: Tls<'_> = Tls {
    certificate: include_str!("../../certificates/node.pem"),
    key: include_str!("../../certificates/node.key"),
    ..SIGNER
};
const LONG_AGO: WatermarkFloor = WatermarkFloor::new_final(Epoch(9), Epoch(10), Slot(320));
const GENESIS: u64 = 1_606_824_023;
const TIMEOUT: Duration = Duration::from_secs(60);

static KEY: LazyLock<Arc<OperatorPrivateKey>> =
    LazyLock::new(|| Arc::new(OperatorPrivateKey::generate().unwrap()));

/// The main network with a fork in each of its first `forks` epochs.
fn chain_with(root: u8, genesis_time: u64, forks: u8) -> Arc<ChainRules> {
    let epochs: Vec<u64> = (1..=forks.into()).collect();
    Arc::new(chain_rules(mainnet(), genesis_time, Root::repeat_byte(root), &epochs, &[]))
}

fn chain() -> Arc<ChainRules> {
    chain_with(7, GENESIS, 6)
}

fn this_epoch() -> u64 {
    chain().epoch_at(unix_millis()).unwrap().get()
}

fn share(number: u8) -> SecretShare {
    let mut bytes = [number; 32];
    bytes[0] = 1;
    let secret = SecretKey::from_be_bytes(&bytes).unwrap();
    SecretShare { validator: PublicKeyBytes([number; 48]), share: secret.public_key().to_bytes(), secret }
}

fn encrypted(number: u8) -> EncryptedShare {
    let share = share(number);
    EncryptedShare {
        signer: share.signer(),
        ciphertext: encrypt_share(KEY.public_key(), &share.secret).unwrap().to_vec(),
    }
}

fn data(source: u64, target: u64, head: u8) -> AttestationData {
    let root = Root::repeat_byte(head);
    let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root };
    AttestationData {
        slot: Slot(target * 32),
        index: CommitteeIndex(0),
        beacon_block_root: root,
        source: checkpoint(source),
        target: checkpoint(target),
    }
}

/// A request to share 1.
fn request(slot: Slot, object: Signable) -> Request {
    Request { signer: share(1).signer(), slot, object }
}

fn vote(source: u64, target: u64, head: u8) -> Request {
    let data = data(source, target, head);
    request(data.slot, Signable::Attestation(data))
}

fn block(slot: u64, body: u8) -> Request {
    let root = Root::repeat_byte(body);
    let header = BeaconBlockHeader {
        slot: Slot(slot),
        proposer_index: ValidatorIndex(1),
        parent_root: root,
        state_root: root,
        body_root: root,
    };
    request(header.slot, Signable::Block(header))
}

/// Signs by the call that the operator makes. The node's own clock forbids nothing.
fn sign(vault: &Vault, request: Request) -> Result<ShareSignature, SignRefusal> {
    vault.sign(Slot(u64::MAX), &[request]).remove(0)
}

fn in_memory() -> HistoryDb {
    HistoryDb::open_on(store::faulty_disk::FaultyDisk::new().0).unwrap()
}

/// A vault that has shares 1 to `count` itself.
fn local(history: HistoryDb, count: u8) -> Vault {
    let vault = Vault::open(history, chain()).unwrap();
    vault.load_shares((1..=count).map(share).collect(), LONG_AGO, LoadReason::Anew).unwrap();
    vault
}

/// The directory of a signer that has long known shares 1 to `count`, so that they may sign for past epochs.
fn old_dir(count: u8) -> TempDir {
    let dir = tempdir().unwrap();
    local(HistoryDb::open(dir.path()).unwrap(), count);
    dir
}

fn service(history: HistoryDb, limit: usize) -> Service {
    let key = OperatorPrivateKey::from_pem(&KEY.to_pem()).unwrap();
    Service::new(key, SignerVault::open(history, limit).unwrap(), Arc::clone(&chain().network))
}

fn runtime() -> Runtime {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}

fn target(endpoint: Endpoint) -> Target {
    Target {
        endpoint,
        operator: KEY.public_key().clone(),
        network: Arc::clone(&chain().network),
        timeout: TIMEOUT,
    }
}

/// A signer. Dropping it cuts its connections.
struct Running {
    target: Target,
    _runtime: Runtime,
}

impl Running {
    /// On a socket in `dir`.
    fn start(dir: &Path) -> Self {
        let (runtime, path) = (runtime(), dir.join("socket"));
        let listener = runtime.block_on(Listener::unix(&path)).unwrap();
        runtime.spawn(
            listener
                .serve(service(HistoryDb::open(dir).unwrap(), MAX_SERVED_SHARES), CancellationToken::new()),
        );
        Self { target: target(Endpoint::Unix(path)), _runtime: runtime }
    }

    fn over_tls(service: Service) -> Self {
        let runtime = runtime();
        let listener = runtime
            .block_on(Listener::tls("127.0.0.1:0".parse().unwrap(), SIGNER.server().unwrap()))
            .unwrap();
        let target = target(Endpoint::tls(&listener.address(), NODE.client().unwrap()).unwrap());
        runtime.spawn(listener.serve(service, CancellationToken::new()));
        Self { target, _runtime: runtime }
    }

    fn client(&self) -> Arc<Client> {
        Arc::new(Client::new(self.target.clone(), chain()))
    }
}

/// Starts a node with shares 1 to `count` at this signer.
fn connect(vault: Vault, signer: &Arc<impl RemoteSigner + 'static>, count: u8) -> Vault {
    let vault = vault.with_remote_signer(Some(Arc::clone(signer) as _));
    vault
        .load_encrypted_shares(
            (1..=count).map(|number| (encrypted(number), LONG_AGO)).collect(),
            LoadReason::Resume,
        )
        .unwrap();
    while signer.maintain() {}
    vault
}

/// The same with a new history.
fn node(signer: &Arc<impl RemoteSigner + 'static>, count: u8) -> Vault {
    connect(Vault::open(in_memory(), chain()).unwrap(), signer, count)
}
