//! `capstan import ssv`

use daemon::config::{Layers, NodeConfig, load};

use crate::backup::plain_key;
use crate::support::{Place, mode};

const YAML: &str = "\u{feff}global:\r
  LogLevel: FATAL
db: {Path: ./data/db}
ssv:
  Network: Hoodi
  ValidatorOptions:
eth2:
  BeaconNodeAddr: http://127.0.0.1:1;127.0.0.1:2 # two
eth1:
  ETH1Addr: ws://127.0.0.1:3/ws
p2p:
  HostDNS: home.example
  TrustedPeers: [/dns4/a.example/tcp/13001/p2p/16Uiu2HAm4Ms862Gnqafssgvik4JJ1LuqWMcKNipq4nm2UaoLRbeP]
  Subnets: [a, b]
  TcpPort: 13002
OperatorPrivateKey:
KeyStore:
  PrivateKeyFile: /in-a-container/operator.json
  PasswordFile: ./operator.pass
NetworkPrivateKey: 0101010101010101010101010101010101010101010101010101010101010101
Graffiti: 007
ProposerDelay: 0.3s
EnableDoppelgangerProtection: true
SSVAPIPort: 0
";

fn written(place: &Place, file: &str) -> NodeConfig {
    load(&Layers { file: Some(place.path(file)), ..Layers::default() }).unwrap().config
}

#[test]
fn the_go_nodes_files_become_a_configuration_or_nothing_is_written() {
    let place = Place::new();
    place.operator_key();
    let import = ["import", "ssv", "config.yaml", "--out", "new/capstan.toml"];
    for (right, wrong, said) in [
        ("0.3s", "9s", "proposals.delay_ms"),
        ("SSVAPIPort: 0", "ProposerDelayEPBS: 2s", "proposals.gloas_delay_ms"),
        ("SSVAPIPort: 0", "Builders: {Entries: [{URL: 'https://a.example'}]}", "MaxExecutionPayment: "),
        ("FATAL", "info.", "log.level (config.yaml)"),
        ("Network: Hoodi", "CustomNetwork: {Name: x}", "--network"),
        ("./operator.pass", "lost", "--password-file"),
        ("[a, b]", "[a", "invalid YAML"),
        ("/tcp/13001", "", "p2p.trusted_peers (config.yaml) [0]"),
    ] {
        place.write("config.yaml", &YAML.replace(right, wrong), 0o600);
        let refused = place.run(&import);
        assert!(refused.code == 2 && refused.stderr.contains(said), "{}", refused.stderr);
        assert!(!place.path("new/operator.json").exists() && !refused.stderr.contains("imported-"));
    }
    place.write("config.yaml", YAML, 0o600);
    let done = place.json(&import);
    assert_eq!(
        done["not_taken_over"].as_object().unwrap().keys().collect::<Vec<_>>(),
        ["db.Path", "p2p.Subnets"]
    );
    assert_eq!(done["metrics_port"], false);
    assert!(place.run(&import).stdout.contains("set metrics.port"));
    let config = written(&place, "new/capstan.toml");
    assert_eq!(config.beacon.urls, ["http://127.0.0.1:1", "http://127.0.0.1:2"]);
    assert_eq!(
        [config.network.name.unwrap(), config.log.level, config.proposals.graffiti],
        ["hoodi", "error", "007"]
    );
    assert_eq!(
        (config.p2p.tcp_port, config.api.port, config.proposals.delay_ms, config.safety.doppelganger),
        (13002, 16000, 300, true)
    );
    assert_eq!(config.p2p.external_address.unwrap().name(), Some("home.example"));
    assert!(config.p2p.trusted_peers[0].to_string().starts_with("/dns4/a.example/tcp/13001/p2p/16Uiu2"));
    assert_eq!(config.proposals.gloas_delay_ms, 0, "the Go node's delay ends at Gloas");
    assert_eq!([mode(&config.p2p.key_file), mode(&config.operator.password_file.unwrap())], [0o600; 2]);

    let variables = "BEACON_NODE_ADDR=http://127.0.0.1:1 # own\nexport ETH_1_ADDR=ws://127.0.0.1:3\nGRAFFITI=\"a #1\"\n\
                     PRIVATE_KEY_FILE=operator.json\nPASSWORD_FILE=operator.pass\n";
    place.write("config.yaml", variables, 0o600);
    assert!(place.run(&import).stderr.contains("not be overwritten"));
    place.json(&import[..3]);
    assert_eq!(written(&place, "capstan.toml").proposals.graffiti, "a #1");
}

#[test]
fn each_gas_limit_is_imported_for_its_own_side_of_gloas() {
    let place = Place::new();
    place.operator_key();
    let variables = "BEACON_NODE_ADDR=http://127.0.0.1:1\nETH_1_ADDR=ws://127.0.0.1:3\n\
                     PRIVATE_KEY_FILE=operator.json\nPASSWORD_FILE=operator.pass\n";
    for (name, imported) in [
        ("EXPERIMENTAL_GAS_LIMIT", [Some(150_000_000), None]),
        ("EXPERIMENTAL_GAS_LIMIT_EPBS", [None, Some(150_000_000)]),
    ] {
        place.write("go", &format!("{variables}{name}=150000000\n"), 0o600);
        place.json(&["import", "ssv", "go", "--out", name]);
        let proposals = written(&place, name).proposals;
        assert_eq!([proposals.gas_limit, proposals.gloas_gas_limit], imported);
    }
}

#[test]
fn stray_spaces_and_old_line_ends_change_nothing_and_a_default_network_is_named() {
    let place = Place::new();
    place.operator_key();
    let variables = "BEACON_NODE_ADDR = 'http://127.0.0.1:1'\rETH_1_ADDR=ws://127.0.0.1:3\r\
                     PRIVATE_KEY_FILE=operator.json\rPASSWORD_FILE=operator.pass\r";
    for (text, network) in
        [(YAML.replace(" Network: ", "\u{a0}Network:\u{a0}").as_str(), "hoodi"), (variables, "mainnet")]
    {
        place.write("go", text, 0o600);
        let said = place.run(&["import", "ssv", "go", "--out", network]).stderr;
        assert_eq!(said.contains("assuming mainnet"), network == "mainnet", "{said}");
        assert_eq!(written(&place, network).network.name.unwrap(), network);
    }
}

/// The paths in their files are those inside a container.
#[test]
fn the_keys_are_found_where_the_installers_keep_them() {
    let yaml = "eth2: {BeaconNodeAddr: 'http://a:5052,http://b:5052'}\neth1: {ETH1Addr: 'ws://a:8546'}\n\
                KeyStore: {PrivateKeyFile: /in-a-container/key, PasswordFile: /in-a-container/password}";
    for (config, keys) in [("ssv-config", "ssv-config"), (".", "ssv-node-data"), ("data", "secrets")] {
        let place = Place::new();
        place.operator_key();
        [config, keys].iter().for_each(|dir| std::fs::create_dir_all(place.path(dir)).unwrap());
        for (made, kept) in [("operator.json", "key"), ("operator.pass", "password")] {
            std::fs::rename(place.path(made), place.path(keys).join(kept)).unwrap();
        }
        let file = format!("{config}/config.yaml");
        place.write(&file, yaml, 0o600);
        place.json(&["import", "ssv", &file]);
        assert_eq!(written(&place, "capstan.toml").beacon.urls, ["http://a:5052", "http://b:5052"]);
    }
}

#[test]
fn a_plain_key_is_encrypted_and_the_import_can_be_repeated() {
    let place = Place::new();
    let (key, public_key) = plain_key(&place, "plain.pem");
    let clients = "BEACON_NODE_ADDR=http://127.0.0.1:1\nETH_1_ADDR=ws://127.0.0.1:3\n";
    for (dir, line) in
        [("inline", format!("OPERATOR_KEY={key}")), ("file", "PRIVATE_KEY_FILE=plain.pem".into())]
    {
        place.write("ssv.env", &format!("{clients}{line}\n"), 0o600);
        let config = format!("{dir}/capstan.toml");
        let import = ["import", "ssv", "ssv.env", "--out", &config];
        assert!(place.run(&import).stderr.contains("still holds it in the clear"));
        assert_eq!(place.json(&import)["written"], serde_json::json!([]));
        let operator = written(&place, &config).operator;
        let files = [operator.key_file.unwrap(), operator.password_file.unwrap()];
        assert!(daemon::keys::operator_key::is_encrypted(&files[0]).unwrap());
        assert_eq!(files.each_ref().map(|file| mode(file)), [0o600; 2]);
        let [key_file, password_file] = files.each_ref().map(|file| file.to_str().unwrap());
        let show = ["operator", "key", "show", "--key", key_file, "--password-file", password_file];
        assert_eq!(place.json(&show)["public_key"], public_key);
    }
}
