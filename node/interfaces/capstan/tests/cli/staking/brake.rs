//! A running operator whose validator is slashed: two owners, two beacon nodes of which one lies, a kill and
//! a release; and the same with default settings.

use beacon::{BeaconNodes, Expectations, Settings};
use crypto::rsa::OperatorPublicKey;
use test_support::beacon_chain::{BeaconChain, Config, ETHER, credentials};
use test_support::beacon_node::PATH_EVENTS;
use test_support::http::background;
use types::beacon::BeaconBlockHeader;
use types::{ChainRules, NetworkRules, Root, Slot, ValidatorIndex};

use super::checkpoints::{Node, has};
use super::stake::key;
use super::*;

/// Its key is in the file `neighbour`.
const NEIGHBOUR: Address = address!("0x3C44CdDdB6a900fa2b585dd299e03d12FA4293BC");

/// The node is operator 6. Validators 0 and 1 are the owner's, and 2 is the neighbour's, in one committee.
pub(super) fn register(chain: &Chain, node: &Node) {
    let show = ["operator", "key", "show", "--key", "operator.json", "--password-file", "operator.pass"];
    let text = node.place.json(&show)["public_key"].as_str().unwrap().to_owned();
    chain.administer(&call::operator::register(&text, U256::from(FEE), false).calldata);
    let own =
        RegisteredOperator { id: OperatorId(6), key: OperatorPublicKey::from_base64(&text).unwrap(), text };
    let operators = [&OPERATORS[..3], &[own]].concat();
    chain.place.write("neighbour", KEYS[2], 0o600);
    for (owner, signer, validators) in [(OWNER, "owner", &[0, 1][..]), (NEIGHBOUR, "neighbour", &[2])] {
        let committee = Committee { owner, operators: &operators, layout: ShareLayout::Plain };
        let split = |(nonce, n): (u64, &u64)| committee.split(&secret(*n), nonce, &mut rand::rng()).unwrap();
        let file = format!("{signer}.json");
        Keyshares::new((0..).zip(validators).map(split).collect(), 0)
            .write(&chain.place.path(&file))
            .unwrap();
        chain.ok(&format!("validator register --keyshares {file} --amount 1eth --signer-key-file {signer}"));
    }
}

/// The event of two blocks in the name of `proposer`, signed by `by`.
fn double_block(beacon: &BeaconChain, proposer: u64, by: u64) -> String {
    let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let settings = Settings::new(vec![beacon.url().to_owned()], Duration::from_secs(1));
    let (_, spec) = background(BeaconNodes::connect(&settings, Expectations::default())).unwrap();
    let rules =
        ChainRules::new(NetworkRules::from_toml(&network_file(31337, 1)).unwrap().into(), spec).unwrap();
    let slot = Slot(beacon.config.slot());
    let [first, second] = [1, 2].map(|body| {
        let [parent_root, state_root, body_root] = [0, 0, body].map(Root::repeat_byte);
        let message = BeaconBlockHeader {
            slot,
            proposer_index: ValidatorIndex(proposer),
            parent_root,
            state_root,
            body_root,
        };
        let root = types::Signable::Block(message).signing_root(message.slot, &rules);
        json!({ "message": message, "signature": crypto::bls::sign(&secret(by), root) })
    });
    format!(
        "event: proposer_slashing\ndata: {}\n\n",
        json!({ "signed_header_1": first, "signed_header_2": second })
    )
}

#[test]
fn a_slashing_stops_one_owner_through_a_kill_until_a_person_releases_it() {
    let (chain, config, mut node) = (Chain::start(&[]), Config::new(31337, 1), Node::new());
    let [honest, liar] = [(); 2].map(|()| background(BeaconChain::start(config)));
    for (beacon, n) in [&honest, &liar].into_iter().flat_map(|beacon| (0..3).map(move |n| (beacon, n))) {
        beacon.activate(key(n), credentials(1, OWNER), 32 * ETHER);
    }
    register(&chain, &node);
    node.place.write("network.toml", &network_file(31337, 1), 0o600);
    node.role = "[operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"".to_owned();
    node.beacon = vec![honest.url().to_owned(), liar.url().to_owned()];
    // Kills the node if it runs, and waits until it knows its validators and listens for slashings.
    let restart = |node: &mut Node, release: &str| {
        node.process = None;
        let streams = |beacon: &BeaconChain| {
            beacon.node.seen(PATH_EVENTS).iter().filter(|seen| seen.query.contains("slashing")).count()
        };
        let before = [&honest, &liar].map(streams);
        node.start(&chain.url, &format!("[safety]\nslashing_brake_release = '{release}'\n"));
        node.until("/v1/status", |status| {
            status["validators"]["by_state"]["ready"] == 3
                && status["safety"]["brake"]["release"] == release
                && streams(&honest) > before[0]
                && streams(&liar) > before[1]
        })
    };
    // The node's list of validators may be a moment old, so the event is repeated.
    let tell = |node: &Node, beacon: &BeaconChain, event: &str, logged: &str| {
        node.until("/v1/status", |_| {
            let is_logged = node.log().contains(logged);
            beacon.node.send_event(event);
            is_logged
        });
        node.until("/v1/status", Value::is_object)
    };
    let stopped = |status: &Value| status["safety"]["brake"]["stopped"].clone();
    let command =
        |node: &Node, words: &[&str]| node.place.run(&[words, &["--config", "capstan.toml"]].concat());
    let (owner, slashing) = (format!("{OWNER:#x}"), double_block(&honest, 0, 0));

    restart(&mut node, "manual");
    let status = tell(&node, &liar, &double_block(&liar, 2, 0), "forged slashing ignored");
    assert_eq!((stopped(&status), &status["validators"]["slashed"]), (json!([]), &json!(0)));

    let status = tell(&node, &honest, &slashing, "slashing brake engaged");
    let engaged = json!([{
        "owner": owner, "slashed": [key(0)], "double_voted": [], "validators": 2, "until_epoch": null,
    }]);
    assert_eq!((stopped(&status), &status["validators"]["slashed"]), (engaged.clone(), &json!(1)));
    has(command(&node, &["status"]).stdout, "slashing brake engaged");
    let validators = node.until("/v1/validators", Value::is_object);
    let is_stopped = |n| {
        let mut all = validators["validators"].as_array().unwrap().iter();
        all.find(|one| one["public_key"] == json!(key(n))).unwrap()["because"].to_string().contains("brake")
    };
    assert_eq!([1, 2].map(is_stopped), [true, false]);
    let metrics = node.get("/metrics").unwrap();
    has(&metrics, &format!("capstan_slashing_brake_engaged{{owner=\"{owner}\"}} 1"));
    has(&metrics, &format!("capstan_validator_slashed{{validator=\"{}\"}} 1", key(0)));
    node.until("/v1/events?after=oldest&type=validator.slashed,brake", |page| page["events"][1].is_object());

    node.process = None;
    let check = command(&node, &["run", "--check"]).stdout;
    has(&check, "1 of 3 shares would sign");
    has(&check, "2 would not: the slashing brake");
    let without_beacon = command(&node, &["run", "--check", "--beacon-url", crate::support::nowhere()]);
    has(without_beacon.stdout, "2 would not: the slashing brake");

    assert_eq!(stopped(&restart(&mut node, "automatic")), engaged, "the setting releases nothing");
    assert_eq!(command(&node, &["release-brake", &NEIGHBOUR.to_string()]).code, 1);
    let released = command(&node, &["release-brake", &owner]);
    assert_eq!(released.code, 0, "{}", released.stderr);
    node.until("/v1/events?after=oldest&type=brake.released", |page| {
        page["events"][0]["data"]["owner"] == owner
    });

    restart(&mut node, "manual");
    assert_eq!(stopped(&tell(&node, &honest, &slashing, "slashing proven")), json!([]));
}

#[test]
fn by_default_a_slashing_pauses_its_owner_and_only_a_live_validator_stays_held_through_a_kill() {
    let chain = Chain::start(&[]);
    let beacon = background(BeaconChain::start(Config::new(31337, 1)));
    let mut node = Node::new();
    for n in 0..3 {
        beacon.activate(key(n), credentials(1, OWNER), 32 * ETHER);
    }
    register(&chain, &node);
    beacon.change(key(1), |one| one.live = 0..u64::MAX);
    node.place.write("network.toml", &network_file(31337, 1), 0o600);
    node.role = "[operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"".to_owned();
    node.beacon = vec![beacon.url().to_owned()];
    node.start(&chain.url, "");
    let slashing = double_block(&beacon, 0, 0);
    let paused = node.until("/v1/status", |status| {
        beacon.node.offer_event(&slashing);
        status["safety"]["brake"]["stopped"][0]["until_epoch"].is_u64()
    });
    assert_eq!(paused["safety"]["brake"]["stopped"][0]["owner"], format!("{OWNER:#x}"));
    let release = node.place.run(&["release-brake", &OWNER.to_string(), "--config", "capstan.toml"]);
    has(release.stderr, "ends by itself");

    node.until("/v1/events?after=oldest&type=brake.released", |page| page["events"][0].is_object());
    node.process = None;
    node.start(&chain.url, "");
    let held = node.until("/v1/status", |status| {
        status["safety"]["doppelganger"] == json!({ "under_observation": 1, "alive": 1 })
    });
    assert_eq!(held["safety"]["brake"]["stopped"], json!([]));
    has(node.place.run(&["status", "--config", "capstan.toml"]).stdout, "1 held in case they sign elsewhere");
    has(node.get("/v1/validators").unwrap(), "its key may be in use elsewhere");

    beacon.change(key(1), |one| one.live = 0..0);
    node.until("/v1/status", |status| status["safety"]["doppelganger"].is_null());
}
