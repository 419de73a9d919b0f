//! The shipped files for eth-docker and ssv-stack, filled in as Compose does.

use super::*;

const ETH_DOCKER: &str = include_str!("../../../../../../deploy/eth-docker/capstan.yml");
const SSV_STACK: &str = include_str!("../../../../../../deploy/ssv-stack/docker-compose.override.yaml");
/// What both installers always have.
const USUAL: [(&str, &str); 5] = [
    ("NETWORK", "hoodi"),
    ("CL_NODE", "http://cl:5052"),
    ("EL_RPC_NODE", "http://el:8545"),
    ("BEACON_NODE_ADDR", "http://cl:5052"),
    ("ETH_1_ADDR", "ws://el:8546"),
];
/// The settings of the file that `./ethd` makes for the Go node.
const SAMPLE: &str = "ssv: { Network: hoodi, ValidatorOptions: { BuilderProposals: true } }
p2p: { DiscoveryType: discv5, TcpPort: 13001 }
db: { Path: /tmp/ssv/db, Type: badger-db }
eth2: { BeaconNodeAddr: 'http://consensus:5052' }
eth1: { ETH1Addr: 'ws://execution:8546' }
SSVAPIPort: 16000
SSVAPIAddress: 0.0.0.0
Graffiti: ssv.network
global: { LogFormat: json, LogLevelFormat: lowercase }
";
const GO_BUILDERS: &str = "Builders:
  MinBid: 7
  Entries:
    - { URL: 'https://own.example', MaxExecutionPayment: 5 }
    - URL: https://unstated.example
";

/// Replaces `${NAME}`, `${NAME:-DEFAULT}` and `${NAME:?TEXT}`, innermost first.
fn interpolate(text: &str, variables: &[(&str, &str)]) -> String {
    let Some((before, rest)) = text.rsplit_once("${") else { return text.to_owned() };
    let (inner, after) = rest.split_once('}').unwrap();
    let name = inner.split(':').next().unwrap();
    let given = variables.iter().chain(&USUAL).find(|(known, _)| *known == name).map(|(_, value)| *value);
    let value = given.or(inner.split_once(":-").map(|(_, default)| default)).unwrap_or_default();
    interpolate(&format!("{before}{value}{after}"), variables)
}

/// The container's environment. Its directories /config, /anchor and /data are all `dir`.
fn container(compose: &str, dir: &Path, variables: &[(&str, &str)]) -> Layers {
    let mut environment = Vec::new();
    for line in compose.lines().map(str::trim).filter(|line| line.starts_with("CAPSTAN__")) {
        let (name, text) = line.split_once(": ").unwrap();
        let text = interpolate(text.trim_matches('"'), variables);
        let file = ["/config/", "/anchor/", "/data/"].iter().find_map(|mount| text.strip_prefix(mount));
        environment
            .push(variable(name, &file.map_or(text.clone(), |file| dir.join(file).display().to_string())));
    }
    if compose == SSV_STACK {
        environment.extend(variables.iter().chain(&USUAL).map(|(name, text)| variable(name, text)));
    }
    Layers { environment, ..Layers::default() }
}

fn started(layers: &Layers) -> (NodeConfig, String) {
    let loaded = load(layers).unwrap();
    let warnings = layers.warnings(&loaded).join("\n");
    (loaded.config, warnings)
}

fn builders(config: &NodeConfig) -> Vec<(&str, u64)> {
    let all = config.proposals.builders.iter();
    all.map(|entry| (entry.builder.url.as_str(), entry.builder.max_execution_payment)).collect()
}

#[test]
fn eth_dockers_variables_mean_what_they_do_there() {
    let dir = tempfile::tempdir().unwrap();
    let with = |variables: &[(&str, &str)]| container(ETH_DOCKER, dir.path(), variables);
    for (text, factor) in [
        ("", 100),
        ("local", 0),
        ("090", 90),
        ("100", 100),
        ("maxprofit", 100),
        ("always", u64::MAX),
        ("99999999999999999999", u64::MAX),
    ] {
        assert_eq!(started(&with(&[("EPBS_BUILD_FACTOR", text)])).0.proposals.builder_boost_factor, factor);
    }
    let urls = ("EPBS_BUILDER_URLS", "\nhttps://a.example,\r\nhttps://b.example,\nhttps://a.example\n");
    let (config, warnings) = started(&with(&[urls, ("EPBS_MIN_BID", "0.07"), ("IPV6", "true")]));
    assert_eq!(builders(&config), [("https://a.example", 0), ("https://b.example", 0)]);
    assert_eq!((config.proposals.min_bid_gwei, config.p2p.listen_ipv6.is_some()), (70_000_000, true));
    assert!(warnings.contains("counts nothing"), "{warnings}");

    for (network, factor, count) in [("hoodi", 0, 0), ("mainnet", 100, 2)] {
        let off = [urls, ("EPBS_BUILDERS", "false"), ("MEV_BOOST", "true"), ("NETWORK", network)];
        let (config, _) = started(&with(&off));
        assert_eq!((config.proposals.builder_boost_factor, builders(&config).len()), (factor, count));
    }
    for name in ["EPBS_BUILD_FACTOR", "EPBS_MIN_BID"] {
        let layers = with(&[(name, "0,5")]);
        assert!(problems(&layers).contains(name));
        load_for_data(&layers).unwrap();
    }
}

#[test]
fn in_eth_docker_the_go_nodes_file_counts_where_it_differs_from_the_sample() {
    let dir = tempfile::tempdir().unwrap();
    let with = |variables: &[(&str, &str)]| container(ETH_DOCKER, dir.path(), variables);
    let without_file = started(&with(&[]));
    fs::write(dir.path().join("config.yaml"), SAMPLE).unwrap();
    assert_eq!(started(&with(&[])), without_file);
    assert_eq!(without_file.1, "");

    let own = SAMPLE.replace("consensus:5052", "consensus:5052;http://spare:5052");
    let more = "ProposerDelay: 300ms\nProposerDelayEPBS: 0\nLegacyProposerRoundTimeout: true\nNewThing: 7\n";
    fs::write(dir.path().join("config.yaml"), format!("\u{feff}{own}{more}{GO_BUILDERS}")).unwrap();
    let mut layers = with(&[("EPBS_BUILDER_URLS", "https://a.example"), ("EPBS_BUILD_FACTOR", "90")]);
    let (config, warnings) = started(&layers);
    assert_eq!(config.beacon.urls, ["http://consensus:5052", "http://spare:5052"]);
    assert_eq!(builders(&config), [("https://own.example", 5), ("https://unstated.example", 0)]);
    let proposals = &config.proposals;
    assert_eq!((proposals.delay_ms, proposals.min_bid_gwei, proposals.builder_boost_factor), (300, 7, 90));
    for named in ["LegacyProposerRoundTimeout", "NewThing", "Entries.2", "proposals.builders of CAPSTAN__"] {
        assert!(warnings.contains(named), "{named}: {warnings}");
    }
    assert_eq!(started(&with(&[("CORE_FILES", "teku.yml:anchor.yml")])), without_file);

    layers.environment.retain(|(name, _)| name != "CAPSTAN__BEACON__URLS");
    layers.environment.push(variable("CAPSTAN__BEACON__URLS", "http://custom:5052"));
    assert_eq!(started(&layers).0.beacon.urls, ["http://custom:5052"]);
}

#[test]
fn in_eth_docker_anchors_flags_and_builders_count() {
    let dir = tempfile::tempdir().unwrap();
    let file = "min_bid: 9\nbuilder_boost_factor: 100\nbuilders:
  - { enabled: false, url: 'https://off.example', max_execution_payment: 1 }
  - { enabled: true, url: 'https://on.example', max_execution_payment: 18446744073709551615 }
validator_configs:\n  '0x01': { min_bid: 10 }\n";
    fs::write(dir.path().join("builder_definitions.yml"), file).unwrap();
    let flags = "--proposer-delay-ms 300 --gas-limit-epbs=60000000 --prefer-builder-proposals --strict-mfp";
    let layers = container(ETH_DOCKER, dir.path(), &[("DVT_EXTRAS", flags)]);
    let (config, warnings) = started(&layers);
    assert_eq!(builders(&config), [("https://on.example", u64::MAX)]);
    let proposals = config.proposals;
    assert_eq!((proposals.delay_ms, proposals.gloas_gas_limit), (300, Some(60_000_000)));
    assert_eq!((proposals.min_bid_gwei, proposals.builder_boost_factor), (9, u64::MAX));
    assert!(warnings.contains("--strict-mfp of DVT_EXTRAS") && warnings.contains("validator_configs"));
}

#[test]
fn ssv_stacks_variables_and_second_file_mean_what_they_do_in_the_go_node() {
    let dir = tempfile::tempdir().unwrap();
    let with = |variables: &[(&str, &str)]| container(SSV_STACK, dir.path(), variables);
    let unset =
        [("EXPERIMENTAL_GAS_LIMIT_EPBS", "0"), ("PROPOSER_DELAY_EPBS", "0"), ("SSV_API_PORT", "16000")];
    assert_eq!(started(&with(&unset)), (started(&with(&[])).0, String::new()));

    let variables = [
        ("SHARE_CONFIG", "/data/builders.yaml"),
        ("PROPOSER_DELAY", ".3s"),
        ("EXPERIMENTAL_GAS_LIMIT", "60000000"),
        ("HOST_DNS", "home.example"),
        ("GRAFFITI", "ours #1"),
        ("LEGACY_PROPOSER_ROUND_TIMEOUT", "true"),
    ];
    assert!(problems(&with(&variables)).contains("builders.yaml cannot be carried over"));
    let file = format!("ProposerDelay: 100ms\nEnableDoppelgangerProtection: true\n{GO_BUILDERS}");
    fs::write(dir.path().join("builders.yaml"), file).unwrap();
    let (config, warnings) = started(&with(&variables));
    assert_eq!(builders(&config).len(), 2);
    assert!(config.safety.doppelganger && warnings.contains("LEGACY_PROPOSER_ROUND_TIMEOUT"), "{warnings}");
    assert_eq!(config.p2p.external_address.unwrap().name(), Some("home.example"));
    let proposals = config.proposals;
    assert_eq!((proposals.delay_ms, proposals.gas_limit), (300, Some(60_000_000)));
    assert_eq!(proposals.graffiti, "ours #1");
}

#[test]
fn every_compose_file_comes_back_after_a_reboot_and_waits_after_exit_code_3() {
    for file in [ETH_DOCKER, SSV_STACK, include_str!("../../../../../../deploy/compose/compose.yaml")] {
        let policies: Vec<_> =
            file.lines().filter_map(|line| line.trim().strip_prefix("restart: ")).collect();
        assert_eq!(policies, ["unless-stopped"]);
        let is_lost_at_a_restart = file.contains("tmpfs: [/tmp]") && file.contains("--halt-file, /tmp/");
        assert!(file.contains("--wait-while-halted") && !is_lost_at_a_restart);
    }
}
