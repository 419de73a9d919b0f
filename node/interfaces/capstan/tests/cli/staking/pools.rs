//! A pool learns all that it needs from the commands, and repeats nothing that its configuration names.

use test_support::beacon_chain::{BeaconChain, Config, ETHER, credentials};
use test_support::execution::proxy;
use test_support::execution::pruning::Pruning;
use test_support::http::background;

use super::stake::key;
use super::*;
use crate::support::nowhere;

fn with_two_clusters() -> Chain {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR, FOUR, OTHER]);
    chain.ok(REGISTER);
    chain
}

impl Chain {
    /// Writes the file that `init` would, with these further settings.
    pub(super) fn configure(&self, client: &str, more: &str) {
        // Commands ask the configured node, which must not be whatever listens at the default port.
        let silent = nowhere().rsplit(':').next().unwrap();
        let api = if more.contains("api.port") { String::new() } else { format!("api.port = {silent}\n") };
        let text = format!("network.file = 'network.toml'\nexecution.urls = ['{client}']\n{api}{more}");
        self.place.write("capstan.toml", &text, 0o600);
    }

    /// Runs a command with that configuration, and no flags but its own.
    pub(super) fn plain(&self, words: &str) -> Ended {
        self.place.run(&format!("{words} --config capstan.toml").split_whitespace().collect::<Vec<_>>())
    }

    #[track_caller]
    pub(super) fn plain_json(&self, words: &str) -> Value {
        self.place.json(&format!("{words} --config capstan.toml").split_whitespace().collect::<Vec<_>>())
    }
}

/// Encodes `withdraw` as any ABI encoder would, without the program's own types.
fn withdrawal(cluster: &Value, amount: u64) -> Value {
    let number = |value: &Value| match value {
        Value::Bool(is_true) => U256::from(*is_true),
        Value::String(digits) => digits.parse().unwrap(),
        Value::Number(_) | Value::Null | Value::Array(_) | Value::Object(_) => {
            U256::from(value.as_u64().unwrap())
        }
    };
    let operators = cluster["operators"].as_array().unwrap();
    let mut words = vec![U256::from(7 * 32), U256::from(amount)];
    words.extend(
        ["validatorCount", "networkFeeIndex", "index", "active", "balance"]
            .map(|name| number(&cluster["state"][name])),
    );
    words.push(U256::from(operators.len()));
    words.extend(operators.iter().map(number));
    let mut data = keccak256("withdraw(uint64[],uint256,(uint32,uint64,uint64,bool,uint256))")[..4].to_vec();
    data.extend(words.iter().flat_map(U256::to_be_bytes::<32>));
    json!({ "from": cluster["owner"], "to": CONTRACT, "data": hex::encode_prefixed(data) })
}

#[test]
fn calls_that_are_built_from_the_list_alone_are_accepted() {
    let chain = with_two_clusters();
    chain.ok(&format!("validator remove --public-key {} --signer-key-file owner", key(0)));
    let listed = chain.ok(&format!("cluster list --owner {OWNER},{OPERATOR}"));
    let [owner, other] = [0, 1].map(|place| &listed["owners"][place]);
    assert_eq!([&owner["nonce"], &other["nonce"], &owner["unchecked_blocks"]], [3, 0, 0]);
    assert_eq!(owner["block"], chain.block());
    for (place, validator) in [(0, 1), (1, 2)] {
        let cluster = &listed["clusters"][place];
        assert_eq!(cluster["public_keys"], json!([key(validator)]));
        assert!(chain.transact(withdrawal(cluster, 10_000_000)), "{cluster}");
        assert!(!chain.transact(withdrawal(cluster, 10_000_000)), "that state is outdated now");
    }
    let committee = Committee { owner: OWNER, operators: &OPERATORS[..4], layout: ShareLayout::Plain };
    let item = committee.split(&secret(9), owner["nonce"].as_u64().unwrap(), &mut rand::rng()).unwrap();
    Keyshares::new(vec![item], 0).write(&chain.place.path("more")).unwrap();
    chain.ok(&REGISTER.replace("keys ", "more "));
}

#[test]
fn the_nonce_counts_a_registration_that_the_client_omits() {
    let mut chain = with_two_clusters();
    chain.omit(chain.block());
    let listed = chain.ok(&format!("cluster list --owner {OWNER}"));
    assert_eq!(listed["owners"][0]["nonce"], 3);
    let trusted = chain.ok(&format!("cluster list --owner {OWNER} --trust-logs"));
    assert_ne!(trusted["owners"][0]["unchecked_blocks"], 0);
}

#[test]
fn an_owner_and_the_configuration_are_enough_for_a_status() {
    let chain = with_two_clusters();
    let beacon = background(BeaconChain::start(Config::new(31337, 12)));
    beacon.activate(key(1), credentials(1, OWNER), 32 * ETHER);
    chain.configure(&chain.url, &format!("beacon.urls = ['{}']", beacon.url()));
    chain.ok(&format!("validator remove --public-key {} --signer-key-file owner", key(0)));
    let found = chain.plain_json(&format!("validator status --owner {OWNER}"));
    let all = found["validators"].as_array().unwrap();
    let of = |n| {
        all.iter().find(|one| one["validator"] == json!(key(n))).map(|one| one["status"].as_str().unwrap())
    };
    assert_eq!([0, 1, 2].map(of), [None, Some("active_ongoing"), Some("unknown")]);
    assert_eq!(chain.plain_json(&format!("validator status --owner {OPERATOR}"))["validators"], json!([]));
    let exit = chain.plain(&format!("validator request exit --owner {OWNER} --calldata"));
    assert!(exit.code == 2 && exit.stderr.contains("--validator"), "no owner's validators exit unnamed");
}

#[test]
fn history_clients_give_what_the_client_has_pruned() {
    let chain = with_two_clusters();
    chain.rpc.call("anvil_mine", &json!([U256::from(110), "0x0"]));
    chain.ok("cluster deposit --operators 1,2,3,5 --amount 1eth --signer-key-file owner");
    let list = format!("cluster list --owner {OWNER}");
    let whole = chain.ok(&list);
    let (pruned, faults) = proxy::before(chain.rpc, |_, _| None);
    *faults.pruned_below.lock().unwrap() = Some((Pruning::Erigon, chain.block() - 100));
    chain.configure(&pruned, "");
    let refused = chain.plain(&list);
    assert!(refused.code == 1 && refused.stderr.contains("execution.history_urls"), "{}", refused.stderr);
    chain.configure(&pruned, &format!("execution.history_urls = ['{}', '{}']", nowhere(), chain.url));
    assert_eq!(chain.plain_json(&list), whole);
    assert_eq!(chain.plain_json(&format!("{list} --trust-logs"))["clusters"], whole["clusters"]);
    chain.plain_json("validator exit --keyshares keys --calldata");
    let again = chain.plain_json("validator register --keyshares keys --calldata");
    assert_eq!(again["already_registered"], 3);
    let ceremony = format!(
        "dkg init --operators 1,2,3,4 --owner {OWNER} --withdrawal {OWNER} --fork-version 0x00000001"
    );
    let used = chain.plain(&format!("{ceremony} --operators-file keys --first-nonce 0"));
    assert!(used.stderr.contains("the owner's next nonce is 3"), "{}", used.stderr);
}

#[test]
fn the_default_configuration_is_named_and_never_serves_another_network() {
    let chain = with_two_clusters();
    chain.configure(&chain.url, "");
    let call = format!("account fee-recipient --recipient {OPERATOR} --signer-key-file owner");
    let said = |flags: &str| {
        // An empty /etc hides this machine's own configuration.
        let script = format!("mount -t tmpfs none /etc && exec \"$0\" {call} {flags}");
        let mut command = std::process::Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c", &script, env!("CARGO_BIN_EXE_capstan")]);
        command.current_dir(chain.place.path("")).env_clear().env("PATH", "/usr/bin:/bin");
        let before = chain.block();
        (Ended::of(command.output().unwrap()).stderr, chain.block() > before)
    };
    let client = format!("--execution-url {}", chain.url);
    for flags in ["", "--network network.toml", &client] {
        let (text, is_sent) = said(flags);
        assert!(is_sent && text.contains("using capstan.toml"), "{flags}: {text}");
    }
    let (text, is_sent) = said("--network hoodi");
    assert!(!is_sent && text.contains("no execution client for network hoodi"), "{text}");
    chain.place.write("capstan.toml", "network.name = 'hoodi'", 0o600);
    let (text, is_sent) = said(&client);
    assert!(!is_sent && text.contains("using capstan.toml") && text.contains("is on chain 31337"), "{text}");
    chain.place.write("capstan.toml", "damaged", 0o600);
    let (text, is_sent) = said(&format!("--network network.toml {client}"));
    assert!(is_sent && !text.contains("capstan.toml"), "{text}");
}

#[test]
fn the_list_fits_a_terminal_and_a_cluster_below_its_collateral_stands_out() {
    let chain = with_two_clusters();
    chain.configure(&chain.url, "");
    let text = chain.plain(&format!("cluster list --owner {OWNER}")).stdout;
    assert!(text.starts_with("2 clusters\n") && text.contains("1,2,3,5  1 validator  "), "{text}");
    assert!(text.lines().all(|line| line.len() <= 120), "{text}");
    chain.set("updateLiquidationThresholdPeriod(uint64)", 1_000_000_000);
    let text = chain.plain(&format!("cluster list --owner {OWNER}")).stdout;
    assert!(text.contains("LIQUIDATABLE") && !text.contains("runway"), "{text}");
}

#[test]
fn a_missing_file_is_a_usage_error() {
    let chain = with_two_clusters();
    chain.place.write("pass", "correct horse battery", 0o600);
    let split = format!("validator split --owner {OWNER} --operators 1,2,3,4 --out new");
    for words in [
        "validator register --keyshares missing --calldata",
        "validator register --keyshares /dev/zero --calldata",
        "validator register --keyshares keys --deposit-data missing --calldata",
        "validator exit --keyshares missing --calldata",
        "validator exit --keyshares keys --signer-key-file missing",
        "validator exit --keyshares keys --signer-keystore missing --signer-password-file pass",
        &format!(
            "validator ready --keyshares keys --deposit-data missing --withdrawal {OWNER} --fork-version 0x00000001"
        ),
        &format!("{split} --keystore missing --password-file pass"),
        &format!("{split} --keystore keys --password-file missing"),
    ] {
        chain.ends(2, words);
    }
}
