//! The exit codes and fields of the commands that need a chain.

use crypto::keystore::{Kdf, Password, ValidatorKeystore};

use super::checkpoints::Node;
use super::requests::Layers;
use super::stake::key;
use super::*;
use crate::calls;

#[test]
fn staking_commands_keep_their_exit_codes_and_fields() {
    let Layers { chain, beacon } = Layers::start(&[(1, 32), (2, 64), (1, 32), (1, 32)]);
    chain.keyshares("keys", &[FOUR, FOUR]);
    chain.place.operator_key();
    let password = Password::new("correct horse battery").unwrap();
    let keystore = ValidatorKeystore::encrypt(&secret(9), &password, Kdf::Pbkdf2, "", &mut rand::rng());
    chain.place.write("keystore", &keystore.unwrap().to_json().unwrap(), 0o600);
    let on_chain = format!("--network network.toml --execution-url {} --json", chain.url);
    let (owner, keys) = (OWNER.to_string(), [0, 1, 2, 3].map(|n| key(n).to_string()));
    let mut variables =
        vec![("$CHAIN", on_chain.as_str()), ("$OWNER", owner.as_str()), ("$BEACON", beacon.url())];
    variables.extend(["$KEY0", "$KEY1", "$KEY2", "$KEY3"].into_iter().zip(keys.iter().map(String::as_str)));
    calls::check("staking", &chain.place, &variables);
}

#[test]
fn commands_on_a_running_node_keep_their_exit_codes_and_fields() {
    let (chain, mut node) = (Chain::start(&["--chain-id", "5"]), Node::new());
    chain.place.write("network.toml", &network_file(5, 3), 0o600);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(REGISTER);
    chain.rpc.call("anvil_mine", &json!([U256::from(110), "0x0"]));
    node.start(&chain.url, "[checkpoint]\nserve = true\n");
    node.until("/v1/checkpoints", |offers| offers["checkpoints"][0].is_object());
    node.until("/v1/validators", |page| page["validators"][0].is_object());
    node.until("/v1/status", |status| status["registry"]["digest"].is_string());
    calls::check("running", &node.place, &[("$EXECUTION", &chain.url)]);
}
