//! A program tells an outage from a refusal by the error's code.

use test_support::beacon_chain::{BeaconChain, Config};
use test_support::http::background;

use super::requests::Layers;
use super::*;
use crate::errors::assert_error;
use crate::node;
use crate::support::nowhere;

const DEPOSIT: &str = "cluster deposit --operators 1,2,3,4";

/// One registered validator, which is active. Nothing is waived from here on.
fn registered() -> Layers {
    let mut layers = Layers::start(&[(1, 32)]);
    layers.chain.keyshares("keys", &[FOUR]);
    layers.chain.ok(REGISTER);
    layers.chain.waives = false;
    layers
}

#[test]
fn each_failure_of_the_execution_client_has_its_code() {
    let mut chain = Chain::start(&[]);
    for (url, code, is_retryable) in [
        (nowhere().to_owned(), "execution_client_unavailable", true),
        (nowhere().replace("http:", "ws:"), "execution_client_unavailable", true),
        (node::start_refusing(503), "execution_client_unavailable", true),
        (node::start_refusing(401), "execution_client_unusable", false),
        (node::start_execution(1), "wrong_network", false),
        ("ftp://127.0.0.1".to_owned(), "invalid_argument", false),
    ] {
        chain.url = url;
        assert_error(&chain.run("operator show --id 1"), code, is_retryable);
    }
}

#[test]
fn the_message_names_a_dead_client_of_the_default_configuration() {
    let place = Place::new();
    place.write("network.toml", &network_file(31337, 12), 0o600);
    let config = format!("[network]\nfile = \"network.toml\"\n[execution]\nurls = [\"{}\"]\n", nowhere());
    place.write("capstan.toml", &config, 0o600);
    // An empty /etc hides this machine's own configuration.
    let script = "mount -t tmpfs none /etc && exec \"$0\" operator show --id 1 --json";
    let mut command = std::process::Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", script, env!("CARGO_BIN_EXE_capstan")]);
    let ended = Ended::of(
        command.current_dir(place.path("")).env_clear().env("PATH", "/usr/bin:/bin").output().unwrap(),
    );
    let error = assert_error(&ended, "execution_client_unavailable", true);
    assert!(error["message"].as_str().unwrap().contains("request to the execution client"));
    assert!(ended.stderr.contains("using capstan.toml"), "{}", ended.stderr);
}

#[test]
fn a_check_tells_a_dead_beacon_node_from_a_missing_one_and_from_its_own_refusal() {
    let Layers { chain, beacon } = registered();
    let other = background(BeaconChain::start(Config::new(1, 12)));
    let remove = |beacon: &str| chain.run(&format!("validator remove --keyshares keys --calldata {beacon}"));
    let with = |url: &str| remove(&format!("--beacon-url {url}"));
    assert_error(&remove(""), "beacon_node_required", false);
    assert_error(&with(nowhere()), "beacon_node_unavailable", true);
    assert_error(&with(other.url()), "wrong_network", false);
    assert_error(&with("ftp://127.0.0.1"), "invalid_argument", false);
    assert_error(&with(beacon.url()), "validator_live", false);
}

#[test]
fn refusals_have_their_codes() {
    let Layers { chain, beacon } = registered();
    let withdraw = format!("cluster withdraw --operators 1,2,3,4 --beacon-url {}", beacon.url());
    for (words, code) in [
        (format!("{DEPOSIT} --amount 1000000eth --signer-key-file owner"), "insufficient_funds"),
        (format!("{withdraw} --amount 2eth --signer-key-file owner"), "insufficient_funds"),
        (format!("{withdraw} --amount 0.9999eth --signer-key-file owner"), "short_runway"),
        ("validator exit --keyshares keys --signer-key-file operator".to_owned(), "wrong_account"),
        ("operator remove --id 1 --signer-key-file operator".to_owned(), "operator_in_use"),
        ("operator withdraw --id 5 --signer-key-file operator".to_owned(), "nothing_to_withdraw"),
        ("operator fee execute --id 1 --signer-key-file operator".to_owned(), "contract_refuses"),
        ("operator show --id 99".to_owned(), "unusable_operator"),
    ] {
        let error = assert_error(&chain.run(&words), code, false);
        assert_eq!(error.get("transaction_hash"), None);
    }
    let signer = format!("{DEPOSIT} --amount 1eth --signer-url {}", nowhere());
    assert_error(&chain.run(&signer), "signer_unavailable", true);
}

#[test]
fn a_payment_that_may_still_be_mined_is_never_to_be_repeated() {
    let Layers { chain, .. } = registered();
    chain.rpc.call("evm_setAutomine", &json!([false]));
    let pay = format!("{DEPOSIT} --amount 1eth --signer-key-file owner --wait-seconds 1");
    let error = assert_error(&chain.run(&pay), "transaction_unconfirmed", false);
    assert!(chain.rpc.call("eth_getTransactionByHash", &json!([error["transaction_hash"]])).is_object());
    assert_error(&chain.run(&pay), "earlier_transaction_pending", false);
}
