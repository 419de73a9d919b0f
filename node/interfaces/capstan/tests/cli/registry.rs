//! `capstan registry`: digest, comparison with another client, snapshot.

use registry::Snapshot;
use types::NetworkRules;

use crate::node::{chain, start_chain};
use crate::support::{Place, nowhere};

const HEAD: u64 = 300;
const NETWORK: &str = include_str!("../../../../rules/types/samples/local.toml");

/// A place with the snapshot of a chain on which nobody has registered yet.
fn place(url: &str) -> Place {
    let place = Place::new();
    place.write("network.toml", NETWORK, 0o644);
    let rules = NetworkRules::from_toml(NETWORK).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let urls = [url.parse().unwrap()];
    let read = Snapshot::of_clients(&urls, &rules, HEAD, |_| {});
    let mut file = std::fs::File::create(place.path("one.registry")).unwrap();
    runtime.block_on(read).unwrap().write(&mut file).unwrap();
    place
}

#[test]
fn a_snapshot_is_compared_with_another_client() {
    let url = start_chain(1, HEAD);
    let place = place(&url);
    let verify = ["registry", "verify", "--snapshot", "one.registry", "--network", "network.toml"];
    let same = place.json(&[&verify[..], &["--execution-url", &url]].concat());
    assert_eq!((&same["same"], &same["block"]), (&true.into(), &HEAD.into()));

    // A client on another branch has equal rows and another block.
    let other = start_chain(2, HEAD);
    let differs = place.run(&[&verify[..], &["--execution-url", &other, "--json"]].concat());
    assert_eq!(differs.code, 3, "{}", differs.stderr);
    let told: serde_json::Value = serde_json::from_str(&differs.stdout).unwrap();
    assert_eq!((&told["same"], &told["digest_of_chain"]), (&false.into(), &same["digest"]));
    assert_eq!(told["other_block_hash"], chain(2, HEAD).hash(HEAD).to_string());
}

#[test]
fn what_cannot_be_done_says_why() {
    let url = start_chain(1, HEAD);
    let place = place(&url);
    let failing = |args: &[&str], code: i32, words: &str| {
        let ended = place.run(&[&["registry"], args].concat());
        assert_eq!(ended.code, code, "{args:?}: {}", ended.stderr);
        assert!(ended.stderr.contains(words), "{words} in {}", ended.stderr);
    };
    failing(&["digest", "--data-dir", "data"], 2, "data");
    failing(&["digest", "--api-url", &url], 1, &url);
    failing(&["digest", "--block", "7"], 2, "no node specified");
    failing(&["snapshot", "--data-dir", "data", "--out", "x"], 2, "data");
    assert!(!place.path("data").exists(), "looking creates nothing");
    let verify = ["verify", "--snapshot", "one.registry", "--execution-url"];
    failing(&[&verify[..], &[&url, "--network", "mainnet"]].concat(), 2, "expected network mainnet");
    failing(&[&verify[..], &["nonsense", "--network", "network.toml"]].concat(), 2, "not a valid URL");
    let low = start_chain(1, 7);
    failing(&[&verify[..], &[&low, "--network", "network.toml"]].concat(), 1, "head is block 7");
    failing(
        &["verify", "--snapshot", "network.toml", "--execution-url", &url],
        2,
        "invalid or damaged registry snapshot",
    );
}

#[test]
fn a_new_node_begins_from_a_snapshot_of_its_own_network() {
    let url = start_chain(1, HEAD);
    let place = place(&url);
    place.operator_key();
    let config = format!(
        "data_dir = \"data\"\n[network]\nfile = \"network.toml\"\n[execution]\nurls = [\"{url}\"]\n[beacon]\nurls = [\"{}\"]\n\
         [operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"\n",
        nowhere()
    );
    place.write("capstan.toml", &config, 0o644);
    let restore = ["registry", "restore", "one.registry", "--config", "capstan.toml"];
    let other = format!("0x{}", "07".repeat(32));
    let refused = place.run(&[&restore[..], &["--digest", &other]].concat());
    assert!(refused.code == 2 && refused.stderr.contains("has digest"), "{}", refused.stderr);
    place.write("network.toml", &NETWORK.replace("chain_id = 31337", "chain_id = 31338"), 0o644);
    let refused = place.run(&restore);
    assert!(refused.code == 3 && refused.stderr.contains("chain 31337"), "{}", refused.stderr);
    place.write("network.toml", NETWORK, 0o644);

    // A link to itself fails the lookup for root too.
    std::os::unix::fs::symlink("registry", place.path("data/registry")).unwrap();
    let failed = place.run(&restore);
    assert!(failed.code == 1 && failed.stderr.contains("data: check the directory"), "{}", failed.stderr);
    assert!(
        failed.stderr.contains("symbolic links"),
        "the lookup failed, not a later step: {}",
        failed.stderr
    );
    std::fs::remove_file(place.path("data/registry")).unwrap();

    let restored = place.json(&restore);
    let digest = place.json(&["registry", "digest", "--data-dir", "data"]);
    assert_eq!((&restored["digest"], &restored["block"]), (&digest["digest"], &HEAD.into()));
    let again = place.run(&restore);
    assert!(again.code == 3 && again.stderr.contains("already exists"), "{}", again.stderr);
}
