//! Operators behind their servers on this machine, and the commands that ask them.

mod bad;
mod fork;
mod mixed;

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Once};
use std::time::Duration;

use ::dkg::envelope::Signer;
use ::dkg::message::{ErrorText, limits};
use ::dkg::network::Network;
use ::dkg::operator::Operator;
use ::dkg::proof::SignedProof;
use ::dkg::protocol::Protocol;
use ::dkg::terms::Deposit;
use alloy_primitives::{Address, Bytes, U256, address};
use ceremony::files::ValidatorFiles;
use ceremony::handler::Handler;
use ceremony::server::{Server, tls};
use ceremony::version;
use clap::Parser;
use contracts_abi::operator_key;
use crypto::rsa::OperatorPrivateKey;
use keyshares::Keyshares;
use rustls::ServerConfig;
use serde_json::json;
use staking::chain::accounts::Accounts;
use tempfile::TempDir;
use test_support::certificate;
use test_support::rpc::RpcError;
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};
use types::{Decode, NetworkRules, OperatorId};

use self::bad::Conduct;
use crate::cli::{Cli, Command};
use crate::commands::dkg;
use crate::output::Output;

/// The account of the key `46..46`, and one with code.
const OWNER: Address = address!("0x9d8A62f656a8d1615C1294fd71e9CFb3E4855A4F");
const SAFE: Address = address!("0x5afe5afe5afe5afe5afe5afe5afe5afe5afe5afe");

/// The version of Hoodi, on which most of these ceremonies are held.
const VERSION: &str = Protocol::V4.version();

static KEYS: LazyLock<Vec<String>> =
    LazyLock::new(|| (0..7).map(|_| OperatorPrivateKey::generate().unwrap().to_pem().to_string()).collect());

/// An operator that asks this execution client, before it is served.
pub(super) fn handler(
    id: u64,
    key: impl Into<Arc<OperatorPrivateKey>>,
    execution: &str,
    results: PathBuf,
) -> Arc<Handler> {
    handler_of(VERSION, id, key, execution, results)
}

/// The same, of this version.
fn handler_of(
    own: &str,
    id: u64,
    key: impl Into<Arc<OperatorPrivateKey>>,
    execution: &str,
    results: PathBuf,
) -> Arc<Handler> {
    let operator = Operator::new(OperatorId(id), Signer::new(key, version(own).unwrap()), Network::default());
    Arc::new(Handler::new(operator, Accounts::new(vec![execution.to_owned()], None), results, 2))
}

/// Serves an operator with this certificate until `stop`; returns its address.
async fn serve(handler: Arc<Handler>, name: &str, stop: &CancellationToken) -> String {
    let tls = tls_of(name);
    let server = Server::bind((Ipv4Addr::LOCALHOST, 0).into(), tls).await.unwrap();
    let address = format!("https://{}", server.address());
    tokio::spawn(server.serve(handler, stop.clone().cancelled_owned()));
    address
}

/// A server's side of TLS with this certificate.
fn tls_of(name: &str) -> Arc<ServerConfig> {
    static PROVIDER: Once = Once::new();
    PROVIDER.call_once(|| drop(rustls::crypto::aws_lc_rs::default_provider().install_default()));
    tls(&certificate(&format!("{name}.pem")), &certificate(&format!("{name}.key"))).unwrap()
}

/// An operator with a key of its own for everybody's tests: its address.
pub(crate) async fn operator(
    id: u64,
    pem: &str,
    execution: &str,
    results: PathBuf,
    stop: &CancellationToken,
) -> String {
    let key = OperatorPrivateKey::from_pem(pem).unwrap();
    serve(handler(id, key, execution, results), "server", stop).await
}

/// Who signed the certificates of these operators.
pub(crate) fn authority() -> PathBuf {
    certificate("authority.pem")
}

/// An execution client of Hoodi, on which operators 1 to 7 have [`KEYS`], and `SAFE` is a contract that takes
/// the signature `0x5afe` alone.
fn execution_client() -> String {
    let hoodi = NetworkRules::builtin("hoodi").unwrap();
    let slot = |pem: &String| {
        let text = OperatorPrivateKey::from_pem(pem).unwrap().public_key().to_base64();
        json!([hoodi.contract, operator_key::id_slot(text.as_bytes()), "latest"])
    };
    let slots: Vec<_> = KEYS.iter().map(slot).collect();
    test_support::execution::serve(move |method, params| {
        let is_good = |data: &str| data.starts_with("0x1626ba7e") && data.contains("25afe000000");
        Ok(match method {
            "eth_chainId" => json!(U256::from(hoodi.chain_id)),
            "eth_getStorageAt" => {
                let place = slots.iter().position(|slot| (0..3).all(|at| slot[at] == params[at]));
                json!(U256::from(place.map_or(0, |place| place + 1)))
            }
            "eth_blockNumber" => json!("0x10"),
            "eth_getCode" => json!(if params[0] == json!(SAFE) { "0x60" } else { "0x" }),
            "eth_call" if params[0]["data"].as_str().is_some_and(is_good) => {
                json!(format!("{:0<66}", "0x1626ba7e"))
            }
            "eth_call" => json!(format!("{:0<66}", "0x")),
            _ => return Err(RpcError::new(-32601, "Method not found")),
        })
    })
}

/// Operators 1 to 7, and a directory of their users' files.
struct World {
    dir: TempDir,
    addresses: BTreeMap<u64, String>,
    _stop: DropGuard,
}

impl World {
    async fn new() -> Self {
        Self::with("server", None).await
    }

    /// Operators with this certificate, one of which may not do its part.
    async fn with(name: &str, bad: Option<(u64, Conduct)>) -> Self {
        Self::of(name, |id| bad.filter(|(it, _)| *it == id).map(|(_, conduct)| conduct)).await
    }

    /// Operators with this certificate, each with its conduct if it has a special one.
    async fn of(name: &str, conduct: impl Fn(u64) -> Option<Conduct>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(dir.path().join(name), text).unwrap();
        fs::copy(authority(), dir.path().join("ca.pem")).unwrap();
        write("owner.key", &"46".repeat(32));
        fs::set_permissions(dir.path().join("owner.key"), fs::Permissions::from_mode(0o600)).unwrap();
        let url = execution_client();
        let stop = CancellationToken::new();
        let (mut addresses, mut listed) = (BTreeMap::new(), Vec::new());
        for (id, pem) in (1..).zip(KEYS.iter()) {
            let key = Arc::new(OperatorPrivateKey::from_pem(pem).unwrap());
            let text = key.public_key().to_base64();
            let own = if let Some(Conduct::SsvDkg(own)) = conduct(id) { own } else { VERSION };
            let handler =
                handler_of(own, id, Arc::clone(&key), &url, dir.path().join(format!("operator-{id}")));
            let address = match conduct(id) {
                Some(conduct) => {
                    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
                    let address = format!("https://{}", listener.local_addr().unwrap());
                    tokio::spawn(bad::serve(listener, handler, key, conduct));
                    address
                }
                None => serve(handler, name, &stop).await,
            };
            listed.push(json!({ "id": id, "public_key": text, "ip": address }));
            addresses.insert(id, address);
        }
        write("operators.json", &serde_json::to_string(&listed).unwrap());
        Self { dir, addresses, _stop: stop.drop_guard() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Runs `capstan dkg ...` with the common arguments and the waiver; returns its directory.
    async fn run(&self, words: &str, owner: Address, out: &str) -> anyhow::Result<Option<PathBuf>> {
        let waiver = if words.starts_with("resign") { "" } else { "--trust-operators-file" };
        self.run_without_waiver(&format!("{words} {waiver}"), owner, out).await
    }

    async fn run_without_waiver(
        &self,
        words: &str,
        owner: Address,
        out: &str,
    ) -> anyhow::Result<Option<PathBuf>> {
        let (dir, out) = (self.dir.path().display(), self.path(out));
        let common = format!(
            "--network hoodi --owner {owner} --withdrawal {OWNER} --operators-file {dir}/operators.json --ca-file {dir}/ca.pem --out {}",
            out.display()
        );
        self.command(&format!("{words} {common}")).await?;
        let mut dirs = fs::read_dir(&out).into_iter().flatten().map(|entry| entry.unwrap().path());
        let dir = dirs.next();
        assert!(dirs.next().is_none(), "one folder, and nothing hidden");
        Ok(dir)
    }

    async fn command(&self, words: &str) -> anyhow::Result<()> {
        let cli = Cli::try_parse_from(["capstan", "dkg"].into_iter().chain(words.split_whitespace()))?;
        let Command::Dkg(command) = cli.command else { panic!("another command") };
        dkg::run(command, Output::new(true)).await
    }

    /// The files that an operator kept.
    fn kept(&self, operator: u64) -> usize {
        fs::read_dir(self.path(&format!("operator-{operator}"))).map_or(0, Iterator::count)
    }
}

fn read<T: serde::de::DeserializeOwned>(path: &Path) -> T {
    serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap()
}

/// Reads one validator's directory.
fn made(dir: &Path) -> ValidatorFiles {
    let mut deposits: Vec<Deposit> = read(&dir.join("deposit_data.json"));
    let mut shares = Keyshares::read(&dir.join("keyshares.json")).unwrap().shares;
    let proofs: Vec<SignedProof> = read(&dir.join("proofs.json"));
    let made = ValidatorFiles { deposit: deposits.remove(0), shares: shares.remove(0), proofs };
    assert!(deposits.is_empty() && shares.is_empty());
    made.verify().unwrap();
    made
}

fn dirs(of: &Path) -> Vec<PathBuf> {
    let mut dirs: Vec<_> = fs::read_dir(of).unwrap().map(|entry| entry.unwrap().path()).collect();
    dirs.retain(|path| path.is_dir());
    dirs.sort();
    dirs
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_are_made_signed_anew_and_given_to_others() {
    let world = World::new().await;
    let words = "init --operators 4,3,2,1 --validators 3 --first-nonce 5";
    let dir = world.run(words, OWNER, "first").await.unwrap().unwrap();
    let all = dirs(&dir);
    let first: Vec<_> = all.iter().map(|dir| made(dir)).collect();
    let nonces: Vec<_> = first.iter().map(|one| one.shares.data.owner_nonce).collect();
    assert_eq!((nonces.as_slice(), world.kept(1), world.kept(5)), (&[5, 6, 7][..], 3, 0));
    let together = Keyshares::read(&dir.join("keyshares.json")).unwrap().shares;
    assert!(together.iter().zip(&first).all(|(item, one)| *item == one.shares));

    let (proofs, key) = (dir.join("proofs.json"), world.path("owner.key"));
    let owned = format!("--proofs {} --signer-key-file {}", proofs.display(), key.display());
    let words = format!("resign --operators 1,2,3,4 --first-nonce 20 {owned}");
    let dir = world.run(&words, OWNER, "again").await.unwrap().unwrap();
    for (before, after) in first.iter().zip(dirs(&dir)) {
        let after = made(&after);
        assert_eq!(before.shares.data.public_key, after.shares.data.public_key);
        assert_eq!(before.shares.data.owner_nonce + 15, after.shares.data.owner_nonce);
    }

    let words = format!("reshare --operators 1,2,3,4 --new-operators 1,2,3,4,5,6,7 --first-nonce 30 {owned}");
    let dir = world.run(&words, OWNER, "others").await.unwrap().unwrap();
    for (before, after) in first.iter().zip(dirs(&dir)) {
        let after = made(&after);
        assert_eq!(before.shares.data.public_key, after.shares.data.public_key);
        assert_eq!(after.shares.payload.operator_ids.len(), 7);
    }
    assert_eq!((world.kept(1), world.kept(7)), (9, 3));

    // Somebody else's signature: every operator says so, and nothing is written.
    let foreign = format!("--proofs {} --signature 0x{}", proofs.display(), "11".repeat(65));
    let words = format!("resign --operators 1,2,3,4 --first-nonce 40 {foreign}");
    let error = world.run(&words, OWNER, "none").await.unwrap_err().to_string();
    assert!(
        error.contains("operator 1 refused the request: \"the owner 0x9d8A62")
            && error.contains("operator 4"),
        "{error}"
    );
    assert!(!world.path("none").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_share_is_dealt_to_an_unverified_key() {
    let world = World::new().await;
    let init = "init --operators 1,2,3,4 --first-nonce 0";
    let dir = world.run(init, OWNER, "first").await.unwrap().unwrap();
    let reshare = format!(
        "reshare --operators 1,2,3,4 --new-operators 2,3,4,5 --first-nonce 1 --proofs {} --signer-key-file {}",
        dirs(&dir)[0].join("proofs.json").display(),
        world.path("owner.key").display()
    );
    for words in [init, &reshare] {
        let error = world.run_without_waiver(words, OWNER, "none").await.unwrap_err();
        assert!(error.to_string().contains("unverified operator keys: give --execution-url"), "{error}");
        assert_eq!(crate::exit::Exit::of(&error), crate::exit::Exit::Usage);
    }

    // The initiator trusts a file in which a stranger is operator 5. The operators do not.
    let stop = CancellationToken::new();
    let _guard = stop.clone().drop_guard();
    let stranger = OperatorPrivateKey::generate().unwrap();
    let address = operator(5, &stranger.to_pem(), &execution_client(), world.path("stranger"), &stop).await;
    let mut listed: Vec<serde_json::Value> = read(&world.path("operators.json"));
    listed[4] = json!({ "id": 5, "public_key": stranger.public_key().to_base64(), "ip": address });
    fs::write(world.path("operators.json"), json!(listed).to_string()).unwrap();
    let error = world.run(&reshare, OWNER, "none").await.unwrap_err().to_string();
    assert!(error.contains("operator 2 refused the request: \"unverified operator key"), "{error}");
    assert!(error.contains("key for operator 5") && !world.path("none").exists(), "{error}");
    assert_eq!(world.kept(2), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_owner_that_is_a_contract_signs_in_its_own_way() {
    let world = World::new().await;
    let dir = world.run("init --operators 1,2,3,4 --first-nonce 0", SAFE, "first").await.unwrap().unwrap();
    let proofs = dirs(&dir).remove(0).join("proofs.json");
    let resign = |signature: &str| {
        format!("resign --operators 1,2,3,4 --first-nonce 1 --proofs {} {signature}", proofs.display())
    };
    // Without a signature the text is shown and nobody is asked.
    assert_eq!(world.run(&resign(""), SAFE, "shown").await.unwrap(), None);
    assert!(world.run(&resign("--signature 0x5aff"), SAFE, "wrong").await.is_err());
    let dir = world.run(&resign("--signature 0x5afe"), SAFE, "again").await.unwrap().unwrap();
    assert_eq!(made(&dirs(&dir)[0]).shares.data.owner_address, SAFE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificates_are_checked_unless_told_otherwise_and_who_is_silent_is_named() {
    let world = World::new().await;
    let file = world.path("operators.json");
    let ping = |words: &str| format!("ping --operators-file {} {words}", file.display());
    let authority = world.path("ca.pem");
    world.command(&ping(&format!("--ca-file {}", authority.display()))).await.unwrap();
    world.command(&ping("--insecure --operators 3,4")).await.unwrap();
    assert!(world.command(&ping("--operators 3")).await.is_err(), "an unknown authority");
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let nobody = format!("https://{}", closed.local_addr().unwrap());
    let listed = fs::read_to_string(&file).unwrap().replace(&world.addresses[&3], &nobody);
    fs::write(&file, listed).unwrap();
    let error = world.run("init --operators 1,2,3,4 --first-nonce 0", OWNER, "none").await.unwrap_err();
    let text = error.to_string();
    assert!(text.starts_with("operator 3 did not respond") && !text.contains("operator 2"), "{text}");
    let plain = execution_client().replace("http:", "https:");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(&nobody, &plain)).unwrap();
    let error = world.run("init --operators 1,2,3,4 --first-nonce 0", OWNER, "none").await.unwrap_err();
    assert!(error.to_string().contains("this port does not use TLS"), "{error}");
    assert!(!world.path("none").exists());
}

/// As most operators have it: signed by themselves.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operators_own_certificate_is_believed_when_it_is_given() {
    let world = World::with("own", None).await;
    let file = world.path("operators.json");
    let ping = |authorities: &str| {
        format!("ping --operators-file {} --ca-file {}", file.display(), certificate(authorities).display())
    };
    world.command(&ping("own.pem")).await.unwrap();
    assert!(world.command(&ping("authority.pem")).await.is_err(), "another one");
    let missing = world.command(&ping("missing.pem")).await.unwrap_err();
    assert_eq!(crate::exit::Exit::of(&missing), crate::exit::Exit::Usage);
    let listed = fs::read_to_string(&file).unwrap().replace("127.0.0.1", "localhost");
    fs::write(&file, listed).unwrap();
    assert!(world.command(&ping("own.pem")).await.is_err(), "under another name");
    fs::copy(certificate("own.pem"), world.path("ca.pem")).unwrap();
    let error = world.run("init --operators 1,2,3,4 --first-nonce 0", OWNER, "none").await.unwrap_err();
    assert!(error.to_string().contains("a URL that the certificate covers, or --insecure"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_renewed_certificate_is_served_once_its_key_is_there_too() {
    let world = World::new().await;
    let put = |name: &str, end: &str| {
        fs::copy(certificate(&format!("{name}.{end}")), world.path(&format!("tls.{end}"))).unwrap();
    };
    put("server", "pem");
    put("server", "key");
    let tls = tls(&world.path("tls.pem"), &world.path("tls.key")).unwrap();
    let server = Server::bind((Ipv4Addr::LOCALHOST, 0).into(), tls).await.unwrap();
    let file = world.path("operators.json");
    let listed = fs::read_to_string(&file).unwrap();
    fs::write(&file, listed.replace(&world.addresses[&1], &format!("https://{}", server.address()))).unwrap();
    let key = OperatorPrivateKey::from_pem(&KEYS[0]).unwrap();
    tokio::spawn(
        server.serve(handler(1, key, &execution_client(), world.path("kept")), std::future::pending()),
    );
    let is_believed = async |authorities: &str| {
        let (file, authorities) = (file.display(), certificate(authorities));
        let words = format!("ping --operators-file {file} --operators 1 --ca-file {}", authorities.display());
        world.command(&words).await.is_ok()
    };
    assert!(is_believed("authority.pem").await && !is_believed("own.pem").await);
    put("own", "pem");
    // The server looks once a second.
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(is_believed("authority.pem").await, "half a renewal changes nothing");
    put("own", "key");
    let renewed = async {
        while !is_believed("own.pem").await {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    timeout(Duration::from_secs(120), renewed).await.unwrap();
    assert!(!is_believed("authority.pem").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_spoilt_file_is_refused_with_its_cause() {
    let world = World::new().await;
    let (operators, proofs) = (world.path("operators.json"), world.path("proofs.json"));
    let resign = format!("resign --operators 1,2,3,4 --first-nonce 0 --proofs {}", proofs.display());
    for (text, cause) in [
        ("```json\n[]\n```", "not valid JSON"),
        ("// ours\n[]", "at line 1 column 1"),
        ("[{", "is truncated"),
        ("[{}]", "missing field"),
    ] {
        for (file, words) in [(&operators, "init --operators 1,2,3,4 --first-nonce 0"), (&proofs, &resign)] {
            fs::write(file, text).unwrap();
            let error = world.run(words, OWNER, "none").await.unwrap_err();
            assert!(error.to_string().contains(cause), "{text}: {error}");
            assert_eq!(crate::exit::Exit::of(&error), crate::exit::Exit::Usage);
        }
    }
}

/// The node has duties to do meanwhile: another program on the port must not end it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_port_that_is_taken_is_waited_for() {
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let (address, pause) = (taken.local_addr().unwrap(), Duration::from_millis(10));
    let mut waits = std::pin::pin!(Server::bind_when_free(address, tls_of("server"), pause));
    assert!(timeout(Duration::from_millis(100), waits.as_mut()).await.is_err());
    drop(taken);
    assert_eq!(waits.await.address(), address);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_have_limits() {
    let world = World::new().await;
    let client = reqwest::Client::builder().danger_accept_invalid_certs(true).build().unwrap();
    let url = |path: &str| format!("{}{path}", world.addresses[&1]);
    let post = async |path: &str, body: Vec<u8>| {
        let answer = client.post(url(path)).body(body).send().await.unwrap();
        (answer.status().as_u16(), answer.bytes().await.unwrap())
    };
    let text =
        |body: &Bytes| String::from_utf8(ErrorText::from_ssz_bytes(body).unwrap().error.to_vec()).unwrap();
    let (code, body) = post("/init", vec![0; limits::INIT + 1]).await;
    assert_eq!((code, text(&Bytes::from(body)).as_str()), (413, "request body too large"));
    for (path, limit) in [
        ("/dkg", limits::ROUND),
        ("/results", limits::RESULTS),
        ("/resign", limits::RESIGN),
        ("/reshare", limits::RESHARE),
    ] {
        assert_eq!(post(path, vec![0; limit + 1]).await.0, 413, "{path}");
        assert_eq!(post(path, vec![0; limit]).await.0, 400, "{path}");
    }
    let (code, body) = post("/dkg", vec![0; 100]).await;
    assert!(code == 400 && text(&Bytes::from(body)).contains("malformed request"));
    assert_eq!(post("/health_check", vec![]).await.0, 405);
    assert_eq!(post("/other", vec![]).await.0, 404);
    let mut codes = BTreeMap::new();
    for _ in 0..205 {
        *codes.entry(post("/init", vec![]).await.0).or_insert(0) += 1;
    }
    assert_eq!(codes, BTreeMap::from([(400, 199), (429, 6)]));
    let (_, body) = post("/init", vec![]).await;
    assert_eq!(body, "{\"error\": \"too many requests to /init\"}");
}
