//! What `run --check` and `doctor` tell an operator with a validator, whose client has pruned its
//! registration.

use std::sync::atomic::{AtomicU16, Ordering};
use std::thread;

use super::*;
use crate::run::finding;

/// An operator with one validator, which is older than the checkpoint in its file `proven`.
struct Mover {
    world: Pruned,
    node: Node,
    written: Value,
}

impl Mover {
    fn new() -> Self {
        let (mut world, mut node) = (Pruned::start(), Node::new());
        let show = ["operator", "key", "show", "--key", "operator.json", "--password-file", "operator.pass"];
        let text = node.place.json(&show)["public_key"].as_str().unwrap().to_owned();
        world.chain.administer(&call::operator::register(&text, U256::from(FEE), false).calldata);
        let key = OperatorPublicKey::from_base64(&text).unwrap();
        let operators = [&OPERATORS[..3], &[RegisteredOperator { id: OperatorId(6), key, text }]].concat();
        let item = Committee { owner: OWNER, operators: &operators, layout: ShareLayout::Plain }.split(
            &secret(2),
            2,
            &mut rand::rng(),
        );
        Keyshares::new(vec![item.unwrap()], 0).write(&world.chain.place.path("own")).unwrap();
        let pruned = std::mem::replace(&mut world.chain.url, world.whole.clone());
        world.chain.ok(&REGISTER.replace("keys ", "own "));
        world.chain.url = pruned;
        world.age();
        let written = world.serving().write(&node.place.path("proven"));
        node.role = "[operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"".to_owned();
        Self { world, node, written }
    }

    fn section(&self, source: &str) -> String {
        format!("[checkpoint]\nsources = [\"{source}\"]\ndigest = {}\n", self.written["digest"])
    }

    /// The contract logs something, and the client drops that too.
    fn age(&self) {
        self.world.chain.administer(&call::operator::register("a stranger", U256::from(FEE), false).calldata);
        self.world.age();
    }

    /// Both commands must say the words, and accept or refuse alike. Returns the doctor's reports. A doctor
    /// takes some slots, so all run at once.
    fn told(&self, cases: &[(&str, String, [&str; 3])]) -> Vec<Value> {
        static PORTS: AtomicU16 = AtomicU16::new(23_100);
        let (Node { place, beacon, role, .. }, address) = (&self.node, self.node.place.address);
        let run = |command: &[&str], execution: &str, more: &str| {
            let tcp = PORTS.fetch_add(2, Ordering::Relaxed);
            let (file, api) = (format!("{tcp}.toml"), tcp + 1);
            let config = format!(
                "network.file = 'network.toml'\nbeacon.urls = {beacon:?}\nexecution.urls = ['{execution}']\n\
                 p2p = {{ listen = '{address}', tcp_port = {tcp}, udp_port = {tcp}, key_file = '{tcp}.key' }}\n\
                 api = {{ listen = '{address}', port = {api} }}\n{role}\n{more}"
            );
            place.write(&file, &config, 0o644);
            let ended = place.run(&[command, &["--config", &file, "--json"]].concat());
            (ended.code, serde_json::from_str::<Value>(&ended.stdout).unwrap())
        };
        let both = |(execution, more, [what, grade, words]): &(&str, String, [&str; 3])| {
            let (code, check) = run(&["run", "--check"], execution, more);
            let (_, doctor) = run(&["doctor"], execution, more);
            for report in [&check, &doctor] {
                has(&finding(report, what)["detail"], words);
            }
            assert_eq!(finding(&doctor, what)["grade"], *grade, "{doctor:#}");
            assert_eq!(code, i32::from(*grade == "failed"), "{:#}", check["checks"]);
            doctor
        };
        thread::scope(|scope| {
            let running: Vec<_> = cases.iter().map(|case| scope.spawn(move || both(case))).collect();
            running.into_iter().map(|case| case.join().unwrap()).collect()
        })
    }
}

const NO_LOGS: [&str; 3] = ["execution history", "failed", "has logs only from block"];

#[test]
fn a_first_start_is_told_its_shares_and_refused_what_it_would_refuse() {
    let mover = Mover::new();
    let (place, pruned) = (&mover.node.place, mover.world.chain.url.as_str());
    let mut bytes = std::fs::read(place.path("proven")).unwrap();
    bytes.truncate(usize::try_from(mover.written["bytes"].as_u64().unwrap()).unwrap());
    std::fs::write(place.path("bare"), &bytes).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(place.path("altered"), &bytes).unwrap();
    let (without_state, faults) = proxy::before(mover.world.chain.rpc, |method, asked| {
        (method == "eth_call" && asked[1] != "latest").then(|| json!("0x"))
    });
    *faults.pruned_below.lock().unwrap() = *mover.world.faults.pruned_below.lock().unwrap();
    let doctors = mover.told(&[
        (pruned, String::new(), NO_LOGS),
        (pruned, mover.section("proven"), ["shares", "ok", "1 of 1 share would sign, within"]),
        (pruned, mover.section("bare"), ["shares", "failed", "0 of 1 share would sign"]),
        (pruned, mover.section("altered"), ["checkpoint", "failed", ""]),
        (mover.world.whole.as_str(), String::new(), ["shares", "ok", "1 of 1 share would sign"]),
        (without_state.as_str(), mover.section("proven"), ["checkpoint", "failed", "be confirmed"]),
    ]);
    assert!(!finding(&doctors[0], "registration").to_string().contains("--"), "{:#}", doctors[0]);
    has(&finding(&doctors[1], "registration")["detail"], "operator 6, owned by");
    assert!(!place.path("data").exists());
}

#[test]
fn a_node_with_a_registry_asks_no_source_until_its_client_has_dropped_the_next_block() {
    let mut mover = Mover::new();
    let (pruned, section) = (mover.world.chain.url.clone(), mover.section("proven"));
    mover.node.start(&pruned, &section);
    mover.world.registry(&mover.node);
    mover.node.stop();

    let (source, pruned) = (std::net::TcpListener::bind("127.0.0.1:0").unwrap(), pruned.as_str());
    source.set_nonblocking(true).unwrap();
    let hangs = mover.section(&format!("http://{}/", source.local_addr().unwrap()));
    mover.told(&[(pruned, hangs, ["shares", "ok", "1 of 1 share would sign, as soon as"])]);
    assert!(source.accept().is_err(), "the source was asked");

    mover.age();
    mover.told(&[(pruned, String::new(), NO_LOGS), (pruned, section, ["checkpoint", "failed", "too old"])]);
}
