//! Generated clients read a node that follows a contract.

use test_support::beacon_node::FakeNode;
use test_support::http::background;

use super::checkpoints::Node;
use super::*;
use crate::generated_clients::{TOKEN, answer_stakes, read_every_route};

#[test]
fn generated_clients_read_a_node_with_validators() {
    let chain = Chain::start(&["--chain-id", "5"]);
    chain.place.write("network.toml", &network_file(5, 3), 0o600);
    chain.keyshares("keys", &[FOUR]);
    chain.ok(REGISTER);
    chain.rpc.call("anvil_mine", &json!([U256::from(110), "0x0"]));

    let beacon = background(FakeNode::start());
    answer_stakes(&beacon);
    let mut node = Node { beacon: vec![beacon.url], ..Node::new() };
    node.start(&chain.url, "[checkpoint]\nserve = true\n");
    node.until("/v1/checkpoints", |offers| offers["checkpoints"][0].is_object());
    node.until("/v1/validators", |page| page["validators"][0].is_object());
    node.until("/v1/clusters", |all| all["clusters"][0]["balance"].is_string());

    let config = std::fs::read_to_string(node.place.path("capstan.toml")).unwrap();
    node.place.write("capstan.toml", &config.replace("[api]", "[api]\ntoken_file = \"api.token\""), 0o644);
    node.place.write("api.token", TOKEN, 0o600);
    node.place.json(&["reload", "--config", "capstan.toml"]);
    read_every_route(&node.place, &["get_validators.validators", "get_operators.operators"]);
}
