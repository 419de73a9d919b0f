//! `capstan import`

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

/// eth-docker's `.env`, as far as it concerns an SSV node.
const ETH_DOCKER: &str = "CORE_FILES=teku.yml:ssv.yml\r\nNETWORK=hoodi\r\nEL_RPC_PORT=8545\r
CL_NODE=http://consensus:5052\nEL_RPC_NODE=http://${NETWORK}-execution:${EL_RPC_PORT}
SSV_P2P_PORT=13005\nSSV_P2P_PORT_UDP=12005\nDOPPELGANGER=true\nEPBS_BUILDERS=true\n# EPBS_MIN_BID=1
EPBS_BUILDER_URLS=\"\nhttps://a.example,\nhttps://b.example\n\"\nEPBS_MIN_BID=0.05 # ETH\nEPBS_BUILD_FACTOR=always
DVT_EXTRAS=--proposer-delay-ms 300\n";

/// Copies the operator key and its password into `dir`, under these names.
fn copy_key(place: &Place, dir: &str, key: &str, password: &str) {
    std::fs::create_dir_all(place.path(dir)).unwrap();
    for (from, to) in [("operator.json", key), ("operator.pass", password)] {
        std::fs::copy(place.path(from), place.path(dir).join(to)).unwrap();
    }
}

#[test]
fn ssv_stacks_second_file_is_imported_and_its_compose_file_is_named() {
    let place = Place::new();
    place.operator_key();
    copy_key(&place, "ssv-node-data", "private_key", "password");
    let variables =
        "NETWORK=hoodi\nBEACON_NODE_ADDR=http://a:1\nETH_1_ADDR=ws://b:1\nPRIVATE_KEY_FILE=/data/private_key
PASSWORD_FILE=/data/password\nPROPOSER_DELAY_EPBS=0\nPROPOSER_DELAY=200ms\nSHARE_CONFIG=/data/builders.yaml";
    place.write("ssv.env", variables, 0o600);
    let import = ["import", "ssv", "ssv.env", "--out", "new/capstan.toml"];
    let refused = place.run(&import);
    assert!(refused.code == 2 && refused.stderr.contains("SHARE_CONFIG"), "{}", refused.stderr);

    let second =
        "ProposerDelay: 500ms\nBuilders: {Entries: [{URL: 'https://a.example', MaxExecutionPayment: 5}]}";
    place.write("ssv-node-data/builders.yaml", second, 0o600);
    place.write("docker-compose.yaml", "    environment:\n      - EXPERIMENTAL_GAS_LIMIT=60000000", 0o600);
    let done = place.json(&import);
    let left_out: Vec<_> = done["not_taken_over"].as_object().unwrap().keys().collect();
    assert_eq!(left_out, ["EXPERIMENTAL_GAS_LIMIT in docker-compose.yaml"]);
    let proposals = written(&place, "new/capstan.toml").proposals;
    assert_eq!((proposals.delay_ms, proposals.builders[0].builder.max_execution_payment), (200, 5));
}

#[test]
fn eth_dockers_variables_are_imported_with_either_client() {
    let place = Place::new();
    place.operator_key();
    copy_key(&place, "ssv-config", "encrypted_private_key.json", "password.pass");
    place.write(".env", ETH_DOCKER, 0o600);
    let yaml = "ssv: {Network: hoodi}\neth2: {BeaconNodeAddr: 'http://consensus:5052'}\nProposerDelay: 300ms
eth1: {ETH1Addr: 'http://hoodi-execution:8545'}\np2p: {UdpPort: 12005}
KeyStore: {PrivateKeyFile: /config/encrypted_private_key.json, PasswordFile: /config/password.pass}";
    place.write("ssv-config/config.yaml", yaml, 0o600);
    for (number, (client, file)) in
        [("ssv", ".env"), ("ssv", "ssv-config/config.yaml"), ("anchor", ".env")].into_iter().enumerate()
    {
        let out = format!("{number}/capstan.toml");
        let done = place.run(&["import", client, file, "--out", &out]);
        assert!(done.code == 0 && done.stderr.contains("counts nothing"), "{}", done.stderr);
        let config = written(&place, &out);
        assert_eq!(config.execution.urls, ["http://hoodi-execution:8545"]);
        assert_eq!((config.p2p.udp_port, config.safety.doppelganger), (12005, true));
        let proposals = config.proposals;
        assert_eq!((proposals.builder_boost_factor, proposals.min_bid_gwei), (u64::MAX, 50_000_000));
        assert_eq!((proposals.builders.len(), proposals.delay_ms), (2, 300));
    }
}

#[test]
fn anchors_flags_and_builders_are_imported_or_named() {
    let place = Place::new();
    place.operator_key();
    copy_key(&place, "anchor", "encrypted_private_key.json", "password.txt");
    let line = "/bin/anchor node --network hoodi --data-dir anchor --password-file anchor/password.txt --port 9100 \
                --beacon-nodes http://a:1,http://b:1 --listen-addresses 0.0.0.0 --listen-addresses :: --metrics \
                --builder-boost-factor=90 --gas-limit 0 --proposer-delay-epbs-ms 100 --strict-mfp --some-new-flag 7";
    place.write("cmdline", &line.replace(' ', "\0"), 0o600);
    place.write(
        "unit",
        &format!("[Service]\nExecStart={}\nRestart=always", line.replace(" --", " \\\n --")),
        0o600,
    );
    let done = place.json(&["import", "anchor", "cmdline", "--out", "first/capstan.toml"]);
    let left_out: Vec<_> = done["not_taken_over"].as_object().unwrap().keys().collect();
    assert_eq!(left_out, ["--some-new-flag", "--strict-mfp", "builder_definitions.yml"]);

    let builders = "builders:\n  - enabled: true\n    url: https://a.example\n    max_execution_payment: 5\n";
    place.write("anchor/builder_definitions.yml", builders, 0o600);
    place.json(&["import", "anchor", "unit", "--out", "new/capstan.toml"]);
    let config = written(&place, "new/capstan.toml");
    assert_eq!(config.beacon.urls, ["http://a:1", "http://b:1"]);
    assert_eq!((config.p2p.tcp_port, config.p2p.udp_port, config.metrics.port), (9100, 9100, Some(5164)));
    assert!(config.p2p.upnp && config.p2p.listen_ipv6.is_some());
    let proposals = config.proposals;
    assert_eq!(
        (proposals.builder_boost_factor, proposals.gas_limit, proposals.gloas_delay_ms),
        (90, None, 100)
    );
    assert_eq!(proposals.builders[0].builder.max_execution_payment, 5);

    let refused = place.run(&["import", "anchor", "operator.json", "--out", "other/capstan.toml"]);
    assert!(refused.code == 2 && refused.stderr.contains("none of Anchor's flags"), "{}", refused.stderr);
}
