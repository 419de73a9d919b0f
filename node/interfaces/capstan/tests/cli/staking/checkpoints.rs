//! Nodes and staking commands behind an execution client that has dropped its history.

mod before_a_start;
mod proofs;

use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Instant;

use checkpoint::{Reader, Row, Standing};
use crypto::keystore::{Kdf, Password, ValidatorKeystore};
use crypto::rsa::{OperatorPrivateKey, OperatorPublicKey};
use test_support::Process;
use test_support::execution::proxy::{self, Faults};
use test_support::execution::pruning::Pruning;

use super::*;
use crate::node;
use crate::run::place_with;
use crate::support::nowhere;

/// For anything that a node does.
const MAX_WAIT: Duration = Duration::from_secs(90);
/// More than lie between two checkpoints and after the newest, on the minimal preset.
const KEPT: u64 = 100;
const SERVE: &str = "[checkpoint]\nserve = true\n";

/// A chain with two registered validators, and the way to it through a client that prunes.
struct Pruned {
    chain: Chain,
    whole: String,
    faults: Arc<Faults>,
}

impl Pruned {
    fn start() -> Self {
        // The chain of the recorded beacon node.
        let mut chain = Chain::start(&["--chain-id", "5"]);
        chain.place.write("network.toml", &network_file(5, 3), 0o600);
        chain.keyshares("keys", &[FOUR, OTHER]);
        chain.ok(REGISTER);
        let (url, faults) = proxy::before(chain.rpc, |_, _| None);
        let this = Self { whole: std::mem::replace(&mut chain.url, url), chain, faults };
        this.age();
        this
    }

    /// So many blocks come that the client drops all that it has now.
    fn age(&self) {
        self.chain.rpc.call("anvil_mine", &json!([U256::from(KEPT + 10), "0x0"]));
        *self.faults.pruned_below.lock().unwrap() = Some((Pruning::Erigon, self.chain.block() - KEPT));
    }

    /// A node on the client that has everything, once it offers the newest checkpoint.
    fn serving(&self) -> Node {
        let mut node = Node::new();
        node.start(&self.whole, SERVE);
        self.wait_for_offer(&node);
        node
    }

    fn wait_for_offer(&self, node: &Node) -> Value {
        let is_new = |offers: &Value| {
            let newest = &offers["checkpoints"][0];
            newest["block"].as_u64() >= Some(self.chain.block() - KEPT) && newest["proofs"].is_object()
        };
        node.until("/v1/checkpoints", is_new)["checkpoints"][0].take()
    }

    /// The node's registry, once it is at the head.
    fn registry(&self, node: &Node) -> Value {
        let is_there = |status: &Value| {
            status["registry"]["block"] == self.chain.block() && status["registry"]["digest"].is_string()
        };
        node.until("/v1/status", is_there)["registry"].take()
    }

    /// A keyshares file of one more validator.
    fn keyshares(&self, name: &str, key: u64, nonce: u64) {
        let committee = Committee { owner: OWNER, operators: &OPERATORS[..4], layout: ShareLayout::Plain };
        let item = committee.split(&secret(key), nonce, &mut rand::rng()).unwrap();
        Keyshares::new(vec![item], 0).write(&self.chain.place.path(name)).unwrap();
    }
}

pub(super) struct Node {
    pub process: Option<Process>,
    pub place: Place,
    /// The section of its configuration that says whom it works for.
    pub role: String,
    pub beacon: Vec<String>,
    /// Further lines of the section `p2p`.
    pub p2p: String,
}

impl Node {
    pub fn new() -> Self {
        let place = place_with(nowhere(), nowhere());
        place.write("network.toml", &network_file(5, 3), 0o600);
        Self {
            process: None,
            place,
            beacon: vec![node::start()],
            p2p: String::new(),
            role: format!("[observer]\nowners = [\"{OWNER}\"]"),
        }
    }

    pub fn start(&mut self, execution: &str, more: &str) {
        self.stop();
        let (address, beacon, role, p2p) = (self.place.address, &self.beacon, &self.role, &self.p2p);
        let config = format!(
            "[network]\nfile = \"network.toml\"\n[beacon]\nurls = {beacon:?}\n{role}\n[p2p]\nlisten = \"{address}\"\n\
             tcp_port = 23001\nudp_port = 22001\n{p2p}[api]\nlisten = \"{address}\"\nport = 26000\n[execution]\nurls = [\"{execution}\"]\n{more}"
        );
        self.place.write("capstan.toml", &config, 0o644);
        let log = File::create(self.place.path("log")).unwrap();
        let mut run = self.place.command(&["run", "--config", "capstan.toml"]);
        self.process = Some(Process(run.stderr(log).spawn().unwrap()));
    }

    fn stop(&mut self) {
        let Some(mut process) = self.process.take() else { return };
        std::process::Command::new("kill").arg(process.0.id().to_string()).status().unwrap();
        assert_eq!(process.0.wait().unwrap().code(), Some(0), "{}", self.log());
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.place.path("log")).unwrap()
    }

    fn url(&self) -> String {
        format!("http://{}:26000", self.place.address)
    }

    pub fn get(&self, path: &str) -> Option<String> {
        let (mut connection, mut answer) =
            (TcpStream::connect((self.place.address, 26000)).ok()?, String::new());
        connection.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).ok()?;
        connection.read_to_string(&mut answer).ok()?;
        Some(answer.split_once("\r\n\r\n")?.1.to_owned())
    }

    /// The first answer that fits.
    #[track_caller]
    pub fn until(&self, path: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let began = Instant::now();
        loop {
            let answer = self.get(path).and_then(|text| text.parse().ok()).unwrap_or_default();
            if fits(&answer) {
                return answer;
            }
            assert!(began.elapsed() < MAX_WAIT, "{path}: {answer}\n{}", self.log());
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Writes its checkpoint to this file, and tells of it.
    fn write(&self, file: &std::path::Path) -> Value {
        self.place.json(&["checkpoint", "write", "--config", "capstan.toml", "--out", file.to_str().unwrap()])
    }
}

#[track_caller]
pub(super) fn has(text: impl std::fmt::Display, words: &str) {
    let text = format!("{text}");
    assert!(text.contains(words), "no `{words}` in: {text}");
}

#[test]
fn a_node_begins_from_a_file_with_its_digest_and_audits_it_when_it_gets_the_history() {
    let world = Pruned::start();
    let (mut old, mut new) = (world.serving(), Node::new());
    let (written, whole) = (old.write(&new.place.path("file")), world.registry(&old));
    assert_eq!(written, world.wait_for_offer(&old));
    assert_eq!(new.place.json(&["checkpoint", "show", "file"])["checkpoints"], json!([written]));
    old.stop();
    assert_eq!(old.write(&new.place.path("of a stopped node")), written);

    let from_file = |digest: &Value| {
        format!("[checkpoint]\nsources = [\"file\"]\ndigest = {digest}\ntrust_shares = true\n")
    };
    new.start(&world.chain.url, &from_file(&whole["digest"]));
    let refused = new
        .until("/v1/status", |status| status["not_ready_because"].to_string().contains("check the digest"));
    assert_eq!(refused["registry"]["block"], Value::Null);

    new.start(&world.chain.url, &from_file(&written["digest"]));
    let registry = world.registry(&new);
    assert_eq!(registry["digest"], whole["digest"]);
    let (block, digest) = (&written["block"], &written["digest"]);
    let basis = json!({
        "block": block, "digest": digest, "finding": "unread", "audited_percent": 0, "trusts_shares": true,
        "proven_shares": 0, "waiting_shares": 0, "unproven_fee_recipients": 0, "proofs_missing": null,
    });
    assert_eq!(
        (&registry["completeness"]["checkpoint"], &registry["completeness"]["is_proven"]),
        (&basis, &false.into())
    );
    has(new.get("/metrics").unwrap(), &format!("\ncapstan_registry_checkpoint_block {block}\n"));
    has(
        new.place.run(&["status", "--api-url", &new.url()]).stdout,
        &format!("based on the checkpoint of block {block}"),
    );
    has(new.get("/v1/checkpoint").unwrap(), "set checkpoint.serve");
    // The client has no event of these clusters.
    new.until("/v1/clusters", |answer| {
        [0, 1].iter().all(|one| answer["clusters"][one]["runway_days"].is_number())
    });
    new.until("/v1/clusters", |answer| answer["clusters"][0]["is_upper_bound"] == true);

    let basis = |status: &Value, field| status["registry"]["completeness"]["checkpoint"][field].clone();
    new.start(&world.chain.url, "");
    new.until("/v1/status", |status| basis(status, "trusts_shares") == false);
    new.start(&world.chain.url, &format!("history_urls = [\"{}\"]\n", world.whole));
    new.until("/v1/status", |status| basis(status, "finding") == "same");
    assert_eq!(world.registry(&new)["digest"], whole["digest"]);
    has(new.get("/metrics").unwrap(), "\ncapstan_registry_checkpoint_block 0\n");
}

#[test]
fn a_node_begins_from_nodes_that_agree_and_catches_up_from_them_after_a_long_pause() {
    let mut world = Pruned::start();
    let (one, two, mut new) = (world.serving(), world.serving(), Node::new());
    let dead = format!("{}/secret/", nowhere().replace("//", "//user:secret@"));
    let sources = format!("[checkpoint]\nsources = {:?}\n", [dead, one.url(), two.url()]);
    new.start(&world.chain.url, &sources);
    let first = world.registry(&new);
    assert_eq!(first["digest"], world.registry(&one)["digest"]);
    let status = new.get("/v1/status").unwrap();
    has(&status, &format!("checkpoint source failed: {}", nowhere()));
    new.stop();
    assert!(!status.contains("secret") && !new.log().contains("secret"), "{}", new.log());

    let pruned = std::mem::replace(&mut world.chain.url, world.whole.clone());
    world.keyshares("more", 2, 2);
    world.chain.ok(&REGISTER.replace("keys ", "more "));
    world.age();
    let offered = world.wait_for_offer(&one);
    assert_eq!(offered, world.wait_for_offer(&two));
    new.start(&pruned, &sources);
    let second = world.registry(&new);
    assert_eq!(second["digest"], world.registry(&one)["digest"]);
    assert_eq!(second["completeness"]["checkpoint"]["block"], offered["block"]);
}

#[test]
fn the_status_names_a_cluster_that_the_contract_does_not_confirm() {
    let (mut world, mut new) = (Pruned::start(), Node::new());
    let pruned = std::mem::replace(&mut world.chain.url, world.whole.clone());
    let deposit =
        || world.chain.ok("cluster deposit --operators 1,2,3,5 --amount 1eth --signer-key-file owner");
    test_support::anvil::without_event(world.chain.rpc, CONTRACT, "ClusterDeposited", deposit);
    world.age();
    let digest = world.serving().write(&new.place.path("file"))["digest"].take();

    new.start(&pruned, &format!("[checkpoint]\nsources = [\"file\"]\ndigest = {digest}\n"));
    let cluster = format!("the cluster of {OWNER} with operators [1, 2, 3, 5]");
    new.until("/v1/status", |status| status["notes"].to_string().contains(&cluster));
    has(new.log(), &cluster);
}

#[test]
fn an_operator_is_not_ready_until_a_source_proves_its_shares() {
    let (mut world, mut node) = (Pruned::start(), Node::new());
    let shown = node.place.json(&[
        "operator",
        "key",
        "show",
        "--key",
        "operator.json",
        "--password-file",
        "operator.pass",
    ]);
    let text = shown["public_key"].as_str().unwrap().to_owned();
    world.chain.administer(&call::operator::register(&text, U256::from(FEE), false).calldata);
    let own =
        RegisteredOperator { id: OperatorId(6), key: OperatorPublicKey::from_base64(&text).unwrap(), text };
    let committee = Committee {
        owner: OWNER,
        operators: &[&OPERATORS[..3], &[own]].concat(),
        layout: ShareLayout::Plain,
    };
    let item = committee.split(&secret(2), 2, &mut rand::rng()).unwrap();
    Keyshares::new(vec![item], 0).write(&world.chain.place.path("own")).unwrap();
    let pruned = std::mem::replace(&mut world.chain.url, world.whole.clone());
    world.chain.ok(&REGISTER.replace("keys ", "own "));
    world.age();
    let serving = world.serving();
    let written = serving.write(&node.place.path("file"));
    let (digest, rows) = (&written["digest"], written["bytes"].as_u64().unwrap());
    // Its proofs come after its rows.
    File::options().write(true).open(node.place.path("file")).unwrap().set_len(rows).unwrap();

    node.role = "[operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"".to_owned();
    node.start(&pruned, &format!("[checkpoint]\nsources = [\"file\"]\ndigest = {digest}\n"));
    node.until("/v1/status", |status| {
        status["not_ready_because"]
            .to_string()
            .contains("all shares are waiting for the audit of the registry checkpoint")
    });
    let counts = |status: &Value| {
        ["proven_shares", "waiting_shares"]
            .map(|name| status["registry"]["completeness"]["checkpoint"][name].as_u64())
    };
    let waiting = node.until("/v1/status", |status| counts(status) == [Some(0), Some(1)]);
    has(&waiting["notes"], "1 share waiting for a proof, 0 proven: ");
    has(node.log(), "checkpoint proofs are missing");

    node.start(
        &pruned,
        &format!("[checkpoint]\nsources = [\"file\", \"{}\"]\ndigest = {digest}\n", serving.url()),
    );
    // The registry counts the share a moment before the operator has taken it up.
    node.until("/v1/status", |status| {
        counts(status) == [Some(1), Some(0)] && !status["causes"].to_string().contains("proof")
    });
    has(node.place.run(&["status", "--api-url", &node.url()]).stdout, "shares: 1 proven, 0 waiting");
}

#[test]
fn a_node_that_demands_a_token_serves_checkpoints_with_it() {
    let world = Pruned::start();
    let (mut node, chain) = (world.serving(), &world.chain);
    node.stop();
    chain.place.write("token", "a/token%41+of@the:node\n", 0o600);
    let mut run = node.place.command(&["run", "--config", "capstan.toml"]);
    run.env("CAPSTAN__API__TOKEN_FILE", chain.place.path("token")).env("CAPSTAN__API__REQUIRE_TOKEN", "true");
    node.process = Some(Process(run.stderr(std::process::Stdio::null()).spawn().unwrap()));
    let list = format!("cluster list --owner {OWNER} --node-url {}", node.url());
    let words =
        format!("{list} --node-token-file token --network network.toml --execution-url {}", chain.url);
    let began = std::time::Instant::now();
    loop {
        let ended = chain.place.run(&words.split(' ').collect::<Vec<_>>());
        if ended.code == 0 {
            break;
        }
        assert!(began.elapsed() < MAX_WAIT, "{}", ended.stderr);
        std::thread::sleep(Duration::from_millis(300));
    }
    chain.refused(&list, "401");
}

#[test]
fn the_staking_commands_begin_from_a_node_or_a_checkpoint() {
    let world = Pruned::start();
    let (node, chain) = (world.serving(), &world.chain);
    let (list, remove) = (
        format!("cluster list --owner {OWNER}"),
        "validator remove --keyshares keys --signer-key-file owner",
    );
    let register =
        |file: &str, source: &str| format!("{} {source}", REGISTER.replace("keys ", &format!("{file} ")));
    world.keyshares("next", 2, 2);
    for command in [&list, remove, &register("next", "")] {
        chain.refused(command, "--node-url (your own node) or --checkpoint");
    }
    let digest = node.write(&chain.place.path("file"))["digest"].take();
    let (own, file) = (
        format!("--node-url {}", node.url()),
        format!("--checkpoint file --checkpoint-digest {}", digest.as_str().unwrap()),
    );
    has(chain.ends(2, &format!("{list} --checkpoint file")), "distinct sources must agree");
    assert_eq!(chain.ok(&format!("{list} {own}"))["clusters"].as_array().unwrap().len(), 2);

    // The nonce and the tuple come from the checkpoint first, and then from the events since.
    world.keyshares("used", 2, 1);
    chain.refused(&register("used", &own), "nonce");
    assert_eq!(chain.ok(&register("keys", &file))["already_registered"], 2);
    chain.ok(&register("next", &own));
    world.keyshares("last", 3, 3);
    chain.ok(&register("last", &format!("--checkpoint file --checkpoint {}", node.url())));
    assert_eq!(chain.ok(&format!("{remove} {file}"))["not_registered"], 0);
    node.until("/v1/status", |status| {
        status["validators"]["known"] == 2 && status["registry"]["block"] == chain.block()
    });

    world.age();
    chain.refused(&format!("{list} {file}"), "checkpoint is too old");
    world.wait_for_offer(&node);
    assert_eq!(chain.ok(&format!("{remove} {own}"))["not_registered"], 2);
    world.keyshares("again", 0, 4);
    chain.ok(&register("again", &own));
}

#[test]
fn no_share_goes_to_a_checkpoint_s_key_that_the_contract_does_not_confirm() {
    let world = Pruned::start();
    let chain = &world.chain;
    world.serving().write(&chain.place.path("true"));
    let reader = Reader::new(File::open(chain.place.path("true")).unwrap()).unwrap();
    let head = reader.head();
    let rows = reader.collect::<Result<Vec<_>, _>>().unwrap();
    let password = Password::new("correct horse battery").unwrap();
    let keystore = ValidatorKeystore::encrypt(&secret(9), &password, Kdf::Pbkdf2, "", &mut rand::rng());
    chain.place.write("keystore", &keystore.unwrap().to_json().unwrap(), 0o600);
    chain.place.write("password", "correct horse battery", 0o600);
    let source = |rows: &[Row]| {
        let mut file = File::create(chain.place.path("given")).unwrap();
        let digest = checkpoint::write(head, rows, &mut file).unwrap().digest;
        format!("--checkpoint given --checkpoint-digest {digest}")
    };
    let committee = format!("--owner {OWNER} --operators 1,2,3,4");
    let split =
        format!("validator split {committee} --keystore keystore --password-file password --out made");
    let init = format!(
        "dkg init {committee} --withdrawal {OWNER} --fork-version 0x00000001 --operator-url 1=https://127.0.0.1:1"
    );
    let register = REGISTER.replace("keys ", "next ");

    // A key that nobody has registered, and the key of operator 5.
    let stranger = OperatorPrivateKey::generate().unwrap().public_key().clone();
    for key in [stranger, OPERATORS[4].key.clone()] {
        let mut operators = OPERATORS[..4].to_vec();
        operators[2] = RegisteredOperator { id: OperatorId(3), text: key.to_base64(), key };
        let mut rows = rows.clone();
        let Row::Operator(row) = &mut rows[2] else { panic!("operators come first") };
        row.public_text = operators[2].text.clone().into_bytes();
        let item = Committee { owner: OWNER, operators: &operators, layout: ShareLayout::Plain }.split(
            &secret(2),
            2,
            &mut rand::rng(),
        );
        Keyshares::new(vec![item.unwrap()], 0).write(&chain.place.path("next")).unwrap();
        for command in [&split, &init, &register] {
            chain.refused(&format!("{command} {}", source(&rows)), "the checkpoint's key for operator 3");
        }
        std::fs::remove_file(chain.place.path("next")).unwrap();
    }
    assert!(!chain.place.path("made").exists());
    chain.ok(&format!("{split} {}", source(&rows)));
}

#[test]
fn the_staking_commands_refuse_a_checkpoint_that_the_chain_contradicts() {
    let world = Pruned::start();
    let chain = &world.chain;
    world.serving().write(&chain.place.path("true"));
    let reader = Reader::new(File::open(chain.place.path("true")).unwrap()).unwrap();
    let (head, rows) = (reader.head(), reader.collect::<Result<Vec<_>, _>>().unwrap());
    world.keyshares("next", 2, 2);
    let refused = |head, change: &dyn Fn(&mut Row), reason| {
        let mut rows = rows.clone();
        rows.iter_mut().for_each(change);
        let digest = checkpoint::write(head, &rows, &mut File::create(chain.place.path("false")).unwrap())
            .unwrap()
            .digest;
        chain.refused(
            &format!(
                "{} --checkpoint false --checkpoint-digest {digest}",
                REGISTER.replace("keys ", "next ")
            ),
            reason,
        );
    };
    refused(checkpoint::Head { chain_id: 1, ..head }, &|_| {}, "belongs to another network");
    refused(
        checkpoint::Head { block_hash: keccak256("other"), ..head },
        &|_| {},
        "not in the execution client's chain",
    );
    refused(
        head,
        &|row| {
            if let Row::Cluster(row) = row {
                row.tuple.balance += U256::ONE;
            }
        },
        "IncorrectClusterState",
    );
    refused(
        head,
        &|row| {
            if let Row::Owner(row) = row {
                row.next_nonce = 1;
            }
        },
        "is already used",
    );
    let give_away = |row: &mut Row| {
        if let Row::Registration(row) = row {
            row.owner = OPERATOR;
        }
    };
    refused(head, &give_away, "a different validator count");
    let rename = |row: &mut Row| {
        if let Row::Registration(row) = row
            && row.nonce == 0
        {
            (row.key, row.standing) = (secret(2).public_key().to_bytes(), Standing::Ignored);
        }
    };
    refused(head, &rename, "the registration status of validator");
}

#[test]
fn commands_start_from_the_configured_checkpoint_if_no_client_has_the_history() {
    let world = Pruned::start();
    let node = world.serving();
    let digest = &world.wait_for_offer(&node)["digest"];
    let checkpoint = format!("[checkpoint]\nsources = ['{}']\ndigest = {digest}", node.url());
    for (client, uses_checkpoint) in [(&world.chain.url, true), (&world.whole, false)] {
        world.chain.configure(client, &checkpoint);
        let listed = world.chain.plain(&format!("cluster list --owner {OWNER}"));
        assert!(listed.stdout.starts_with("2 clusters"), "{}", listed.stderr);
        assert_eq!(listed.stderr.contains("starting from the registry checkpoint"), uses_checkpoint);
    }
}
