use std::fs;
use std::path::Path;

use super::*;

mod builders;
mod installers;
mod mistakes;
mod other_habits;
mod p2p;
mod renamed;

const FILE: &str = r#"
data_dir = "data"
[network]
name = "mainnet"
[execution]
urls = ["http://127.0.0.1:8545"]
[beacon]
urls = ["http://user:secret@127.0.0.1:5052/token", "https://other.example"]
[operator]
key_file = "operator.json"
password_file = "/etc/capstan/operator.pass"
[p2p]
tcp_port = 14001
"#;

fn layers(dir: &Path, text: &str) -> Layers {
    let file = dir.join("config.toml");
    fs::write(&file, text).unwrap();
    Layers { file: Some(file), ..Layers::default() }
}

fn variable(name: &str, value: &str) -> (String, String) {
    (name.into(), value.into())
}

fn problems(layers: &Layers) -> String {
    let error = load(layers).unwrap_err();
    assert!(error.is::<common::Unusable>() || error.is::<crate::errors::Problems>());
    error.to_string()
}

#[test]
fn flags_win_over_variables_over_the_file_over_defaults() {
    let dir = tempfile::tempdir().unwrap();
    let mut layers = layers(dir.path(), FILE);
    layers.environment = vec![
        variable("CAPSTAN__P2P__UDP_PORT", "15001"),
        variable("CAPSTAN__API__PORT", "15002"),
        variable("CAPSTAN__BEACON__URLS", "http://a:1, http://b:2"),
        variable("PATH", "/bin"),
    ];
    layers.flags = vec![Flag { key: "api.port", values: vec!["15003".into()] }];
    let Loaded { config, rows } = load(&layers).unwrap();
    assert_eq!((config.p2p.tcp_port, config.p2p.udp_port, config.api.port), (14001, 15001, 15003));
    assert_eq!(config.beacon.urls, ["http://a:1", "http://b:2"]);
    assert_eq!((config.p2p.max_peers, config.beacon.agreement), (60, 1));
    let source = |key: &str| rows.iter().find(|row| row.key == key).unwrap().source.to_string();
    assert!(source("p2p.tcp_port").ends_with("config.toml"), "{}", source("p2p.tcp_port"));
    assert_eq!(source("p2p.udp_port"), "CAPSTAN__P2P__UDP_PORT");
    assert_eq!(source("api.port"), "--api-port");
    assert_eq!(source("p2p.max_peers"), "default");
}

#[test]
fn wishes_of_own_blocks_have_bounds() {
    let dir = tempfile::tempdir().unwrap();
    let proposals = |text: &str| {
        load(&layers(dir.path(), &format!("{FILE}[proposals]\n{text}"))).map(|loaded| loaded.config.proposals)
    };
    let section = proposals("").unwrap();
    assert_eq!((section.graffiti.as_str(), section.gas_limit, section.builder), ("capstan", None, true));
    assert_eq!((section.builder_boost_factor, section.delay_ms), (100, 0));
    let all = proposals(
        "graffiti = \"\"\ngas_limit = 45000000\nbuilder = false\nbuilder_boost_factor = \"18446744073709551615\"",
    );
    let section = all.unwrap();
    assert_eq!((section.graffiti.as_str(), section.gas_limit), ("", Some(45_000_000)));
    assert_eq!((section.builder, section.builder_boost_factor), (false, u64::MAX));
    let long = format!("graffiti = \"{}\"", "x".repeat(33));
    for (text, told) in [(long.as_str(), "the limit is 32"), ("delay_ms = 2001", "from 0 to 2000")] {
        let error = proposals(text).unwrap_err().to_string();
        assert!(error.contains(told), "{error}");
    }
}

#[test]
fn the_protections_are_switched_by_true_and_false() {
    let dir = tempfile::tempdir().unwrap();
    let safety = |text: &str, variables: Vec<(String, String)>| {
        let mut layers = layers(dir.path(), &format!("{FILE}[safety]\n{text}"));
        layers.environment = variables;
        load(&layers).map(|loaded| loaded.config.safety)
    };
    let section = |doppelganger, detect_duplicate_instance| SafetySection {
        doppelganger,
        detect_duplicate_instance,
        slashing_brake_release: BrakeRelease::Automatic,
        registry_max_age_s: None,
        fast_arithmetic: false,
    };
    assert_eq!(safety("", vec![]).unwrap(), section(false, true));
    assert_eq!(safety("doppelganger = true", vec![]).unwrap(), section(true, true));
    let off = vec![variable("CAPSTAN__SAFETY__DETECT_DUPLICATE_INSTANCE", "false")];
    assert_eq!(safety("detect_duplicate_instance = true", off).unwrap(), section(false, false));
    assert!(safety("fast_arithmetic = true", vec![]).unwrap().fast_arithmetic);
    let age = |text| safety(text, vec![]).map(|safety| safety.registry_max_age_s);
    assert_eq!(age("registry_max_age_s = 300").unwrap(), Some(300));
    assert!(age("registry_max_age_s = 0").unwrap_err().to_string().contains("safety.registry_max_age_s"));
    let told = safety("doppelganger = 2", vec![]).unwrap_err().to_string();
    assert!(told.contains("safety.doppelganger") && told.contains("expected true or false"), "{told}");
}

#[test]
fn a_network_given_higher_up_replaces_the_other_kind() {
    let dir = tempfile::tempdir().unwrap();
    let mut layers = layers(dir.path(), FILE);
    layers.flags = vec![Flag { key: "network.file", values: vec!["local.toml".into()] }];
    let network = load(&layers).unwrap().config.network;
    assert_eq!(network, NetworkSection { name: None, file: Some("local.toml".into()) });
}

#[test]
fn relative_paths_start_at_the_file_or_at_the_working_directory() {
    let dir = tempfile::tempdir().unwrap();
    let mut layers = layers(dir.path(), FILE);
    layers.flags = vec![Flag { key: "data_dir", values: vec!["here".into()] }];
    let config = load(&layers).unwrap().config;
    assert_eq!(config.operator.key_file.clone().unwrap(), dir.path().join("operator.json"));
    assert_eq!(config.operator.password_file, Some("/etc/capstan/operator.pass".into()));
    assert_eq!(config.p2p.key_file, dir.path().join("network.key"));
    assert_eq!(config.data_dir, Path::new("here"));
}

#[test]
fn shown_addresses_hold_no_secrets() {
    let dir = tempfile::tempdir().unwrap();
    let rows = load(&layers(dir.path(), FILE)).unwrap().rows;
    let beacon = rows.iter().find(|row| row.key == "beacon.urls").unwrap();
    assert_eq!(beacon.value, "http://127.0.0.1:5052/..., https://other.example");
    assert!(rows.iter().all(|row| !row.value.contains("secret")));
}

#[test]
fn every_problem_is_told_with_its_place() {
    let dir = tempfile::tempdir().unwrap();
    let text = FILE.replace("tcp_port = 14001", "tcp_prt = 14001\nmax_peers = \"many\"");
    let mut layers = layers(dir.path(), &text);
    layers.environment = vec![variable("CAPSTAN__API__PORT", "99999"), variable("CAPSTAN__API__HOST", "x")];
    let text = problems(&layers);
    for expected in [
        "p2p.tcp_prt (",
        "did you mean p2p.tcp_port?",
        "p2p.max_peers (",
        "it must be a number from 4 to 500",
        "api.port (CAPSTAN__API__PORT) is \"99999\"; it must be a number from 1 to 65535",
        "api.host (CAPSTAN__API__HOST) is not a known setting",
    ] {
        assert!(text.contains(expected), "{expected} in {text}");
    }
}

#[test]
fn what_is_needed_is_named_with_every_way_to_set_it() {
    let text = problems(&Layers::default());
    assert!(
        text.contains("beacon.urls is required: set it in the config file, or with CAPSTAN__BEACON__URLS")
    );
    assert!(text.contains("operator.key_file is required"));
    let dir = tempfile::tempdir().unwrap();
    let empty = FILE.replace("[\"http://127.0.0.1:8545\"]", "[]");
    assert!(problems(&layers(dir.path(), &empty)).contains("execution.urls is required"));
}

#[test]
fn relations_between_values_are_checked() {
    let dir = tempfile::tempdir().unwrap();
    let check = |from: &str, to: &str| {
        assert!(FILE.contains(from));
        problems(&layers(dir.path(), &FILE.replace(from, to)))
    };
    assert!(check("name = \"mainnet\"", "").contains("network.name or network.file is required"));
    assert!(check("name = \"mainnet\"", "name = \"mainnet\"\nfile = \"x.toml\"").contains("keep one"));
    assert!(check("tcp_port = 14001", "tcp_port = 16000").contains("are both 16000"));
    assert!(check("tcp_port = 14001", "external_address = \"0.0.0.0\"").contains("not a reachable address"));
    let of_three = check("[operator]", "agreement = 3\n[operator]");
    assert!(of_three.contains("beacon.agreement (") && of_three.contains("is 3, but beacon.urls has only 2"));
    let twice = check("\"https://other.example\"]", "\"http://localhost:5052/token/\"]\nagreement = 2");
    assert!(twice.contains("is 2, but beacon.urls has only 1"), "one node agrees with itself: {twice}");
    assert!(check("[operator]", "agreement = 0\n[operator]").contains("it must be a number from 1 to 16"));
    assert!(check("[p2p]", "[log]\nlevel = \"beacon=loud\"\n[p2p]").contains("log.level"));
    assert!(check("[p2p]", "[log]\nformat = \"xml\"\n[p2p]").contains("expected text or json"));
    assert!(check("\"http://127.0.0.1:8545\"", "\"ftp://x\"").contains("execution.urls"));
    assert!(check("tcp_port = 14001", "listen = \"eth0\"").contains("it must be an IP address"));
}

#[test]
fn key_ceremonies_are_off_and_need_a_certificate_and_a_port() {
    let dir = tempfile::tempdir().unwrap();
    let section = |text: &str| load(&layers(dir.path(), &format!("{FILE}[dkg]\n{text}")));
    assert!(!section("").unwrap().config.dkg.enabled);
    let told = section("enabled = true\nport = 14001").unwrap_err().to_string();
    assert!(told.contains("dkg.tls_cert_file and dkg.tls_key_file"), "{told}");
    assert!(told.contains("dkg.port") && told.contains("as p2p.tcp_port"), "{told}");
    let files = "enabled = true\ntls_cert_file = \"tls.crt\"\ntls_key_file = \"tls.key\"";
    assert_eq!(section(files).unwrap().config.dkg.tls_key_file, Some(dir.path().join("tls.key")));
}

#[test]
fn a_broken_or_misplaced_url_is_not_quoted() {
    let dir = tempfile::tempdir().unwrap();
    for (sound, broken, named) in [
        ("/token\",", "/token\"", "at line 8"),
        ("/token", "/\ntoken", "at line "),
        ("\"http://user:secret@127.0.0.1:5052/token\"", "127.0.0.1:5052/token", "at line 8"),
        ("14001", "\"http://127.0.0.1/token\"", "p2p.tcp_port"),
        ("14001", "\"127.0.0.1:5052/v3/token\"", "p2p.tcp_port"),
        ("14001", "14001\n\"http://localhost/token\" = 1", "is not a known setting"),
        ("14001", "14001\n[log]\nlevel = \"http://127.0.0.1/token\"", "log.level"),
        ("14001", "14001\n[observer]\nowners = [\"http://127.0.0.1/token\"]", "observer.owners"),
        ("mainnet", "http://127.0.0.1/token", "network.name"),
        ("name = \"mainnet", "file = \"http://127.0.0.1/token", "network.file"),
    ] {
        let error = problems(&layers(dir.path(), &FILE.replace(sound, broken)));
        assert!(error.contains(named), "{error}");
        assert!(
            !error.contains("secret") && !error.contains("/token") && !error.contains("token\""),
            "{error}"
        );
    }
}

#[test]
fn a_file_that_is_no_toml_or_is_not_there_is_named() {
    let dir = tempfile::tempdir().unwrap();
    assert!(problems(&layers(dir.path(), "data_dir = ")).contains("config.toml"));
    let missing = Layers { file: Some(dir.path().join("none.toml")), ..Layers::default() };
    assert!(problems(&missing).contains("configuration file not found"));
}

#[test]
fn the_table_of_keys_and_the_structs_are_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let mut layers = layers(dir.path(), FILE);
    layers.environment = vec![
        variable("CAPSTAN__P2P__EXTERNAL_ADDRESS", "10.0.0.1"),
        variable("CAPSTAN__P2P__LISTEN_IPV6", "::"),
        variable("CAPSTAN__P2P__EXTERNAL_ADDRESS_IPV6", "::1"),
        variable("CAPSTAN__P2P__EXTERNAL_TCP_PORT", "1"),
        variable("CAPSTAN__P2P__EXTERNAL_UDP_PORT", "1"),
        variable("CAPSTAN__EXECUTION__AUDIT_REQUESTS_PER_S", "0"),
        variable("CAPSTAN__CHECKPOINT__SOURCES", "file"),
        variable("CAPSTAN__CHECKPOINT__DIGEST", &types::Root::ZERO.to_string()),
        variable("CAPSTAN__PROPOSALS__GAS_LIMIT", "36000000"),
        variable("CAPSTAN__PROPOSALS__GLOAS_GAS_LIMIT", "200000000"),
        variable("CAPSTAN__PROPOSALS__GLOAS_DELAY_MS", "0"),
        variable("CAPSTAN__SAFETY__REGISTRY_MAX_AGE_S", "300"),
        variable("CAPSTAN__DKG__TLS_CERT_FILE", "tls.crt"),
        variable("CAPSTAN__DKG__TLS_KEY_FILE", "tls.key"),
        variable("CAPSTAN__DKG__PROTOCOL_VERSION", "v4.0.0"),
        variable("CAPSTAN__METRICS__PORT", "15000"),
        variable("CAPSTAN__API__TOKEN_FILE", "token"),
        variable("CAPSTAN__API__REQUIRE_TOKEN", "true"),
        variable("CAPSTAN__API__TLS_CERT_FILE", "api.crt"),
        variable("CAPSTAN__API__TLS_KEY_FILE", "api.key"),
        variable("CAPSTAN__CA_FILE", "ca.pem"),
        variable("CAPSTAN__API__OPERATOR_NAMES_FILE", "names.txt"),
        variable("CAPSTAN__TRACES__HEADERS_FILE", "headers.txt"),
        variable("CAPSTAN__EVENTS__SUBSCRIBERS_FILE", "subscribers.toml"),
        variable("CAPSTAN__STANDBY__NAME", "one"),
        variable("CAPSTAN__STANDBY__ETCD_URLS", "https://127.0.0.1:2379"),
        variable("CAPSTAN__STANDBY__LEASE_S", "6"),
        variable("CAPSTAN__STANDBY__CA_FILE", "ca.pem"),
        variable("CAPSTAN__STANDBY__CERT_FILE", "own.pem"),
        variable("CAPSTAN__STANDBY__KEY_FILE", "own.key"),
    ];
    let mut loaded = load(&layers).unwrap();
    // The kinds of signer exclude each other.
    let without_key = FILE.replace("key_file", "public_key").replace("password_file", "# password_file");
    for (rest, signer) in [
        (FILE, "web3signer_url = 'http://localhost:9000'"),
        (without_key.as_str(), "socket = 'signer.sock'"),
        (without_key.as_str(), "address = 'localhost:1'\nca_file = 'a'\ncert_file = 'b'\nkey_file = 'c'"),
    ] {
        let layers = self::layers(dir.path(), &format!("{rest}[signer]\n{signer}\n"));
        loaded.rows.extend(load(&layers).unwrap().rows);
    }
    // Only network.file is not set, as it excludes network.name. A key that no struct has would have been
    // refused.
    let missing: Vec<_> =
        KEYS.iter().filter(|key| loaded.rows.iter().all(|row| row.key != key.path)).collect();
    assert_eq!(missing.iter().map(|key| key.path).collect::<Vec<_>>(), ["network.file"]);
}

#[test]
fn a_file_counts_the_same_however_it_was_saved() {
    let dir = tempfile::tempdir().unwrap();
    let text = format!("{FILE}[proposals]\ngraffiti = \"Köln Nr. 7\"\n");
    let path = dir.path().join("config.toml");
    let load_bytes = |bytes: &[u8]| {
        fs::write(&path, bytes).unwrap();
        load(&Layers { file: Some(path.clone()), ..Layers::default() }).map(|loaded| loaded.config)
    };
    let plain = load_bytes(text.as_bytes()).unwrap();
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let marked = [b"\xef\xbb\xbf", text.as_bytes()].concat();
    let windows = text.replace('\n', "\r\n");
    for bytes in [marked, [b"\xff\xfe", utf16.as_slice()].concat(), windows.into_bytes()] {
        assert_eq!(load_bytes(&bytes).unwrap(), plain);
    }
    let ansi: Vec<u8> = text.chars().map(|c| u8::try_from(c).unwrap()).collect();
    let told = load_bytes(&ansi).unwrap_err().to_string();
    assert!(told.contains("save the file as UTF-8"), "{told}");
    let inside = Layers { file: Some(dir.path().to_owned()), ..Layers::default() };
    assert!(problems(&inside).contains("give the path of the configuration file"));
}

#[test]
fn variables_are_read_as_env_files_and_compose_files_write_them() {
    let dir = tempfile::tempdir().unwrap();
    let mut layers = layers(dir.path(), FILE);
    let empty = KEYS.iter().filter(|key| !key.free_text).map(|key| variable(&key.variable(), ""));
    layers.environment = empty.collect();
    let plain = load(&Layers { environment: Vec::new(), ..layers.clone() }).unwrap().config;
    assert_eq!(load(&layers).unwrap().config, plain, "an empty variable is as good as none");
    let expected = ["http://127.0.0.1:5052", "https://b.example"];
    for list in [
        "http://127.0.0.1:5052,https://b.example",
        "\"http://127.0.0.1:5052\", 'https://b.example'",
        "[\"http://127.0.0.1:5052\", \"https://b.example\"]",
        "127.0.0.1:5052,https://b.example",
    ] {
        layers.environment = vec![variable("CAPSTAN__BEACON__URLS", list)];
        assert_eq!(load(&layers).unwrap().config.beacon.urls, expected, "{list}");
    }
    layers.environment =
        vec![variable("CAPSTAN__API__PORT", "\"15002\""), variable("CAPSTAN__PROPOSALS__GRAFFITI", "\"hi\"")];
    let config = load(&layers).unwrap().config;
    assert_eq!(
        (config.api.port, config.proposals.graffiti.as_str()),
        (15002, "\"hi\""),
        "graffiti are free text"
    );
}

#[test]
fn a_tilde_is_the_home_directory() {
    let dir = tempfile::tempdir().unwrap();
    let text = FILE.replace("\"operator.json\"", "\"~/operator.json\"");
    let config = load(&layers(dir.path(), &text)).unwrap().config;
    assert_eq!(config.operator.key_file.unwrap(), std::env::home_dir().unwrap().join("operator.json"));
}

#[test]
fn a_level_that_does_not_exist_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let level = |level: &str| {
        let mut layers = layers(dir.path(), FILE);
        layers.flags = vec![Flag { key: "log.level", values: vec![level.into()] }];
        load(&layers).map(|loaded| loaded.config.log.level)
    };
    for wrong in ["warning", "inof", "verbose", "verbose,beacon=debug", "info.", "info;beacon=debug"] {
        let told = level(wrong).unwrap_err().to_string();
        assert!(told.contains("log.level (--log-level)") && told.contains("is not a log level"), "{told}");
    }
    for right in [
        "DEBUG",
        "Info",
        "info,beacon=debug",
        "info,hyper",
        "beacon",
        "beacon=debug",
        "libp2p_gossipsub",
        "info,[duty{slot=5}]=debug",
    ] {
        assert_eq!(level(right).unwrap(), right);
    }
}

#[test]
fn parts_that_a_log_filter_can_name_are_those_of_the_node() {
    let crates = test_support::workspace::crates(&test_support::workspace::SHIPPED);
    let mut parts: Vec<_> = crates.iter().map(|path| path.file_name().unwrap().to_str().unwrap()).collect();
    parts.sort();
    assert_eq!(parts, relations::PARTS);
}

#[test]
fn an_observer_needs_no_operator_key_and_takes_none() {
    let with = |more: &[(&str, &str)]| {
        let usual = [
            ("NETWORK__NAME", "mainnet"),
            ("EXECUTION__URLS", "127.0.0.1:1"),
            ("BEACON__URLS", "127.0.0.1:1"),
        ];
        let environment =
            usual.iter().chain(more).map(|(name, value)| (format!("CAPSTAN__{name}"), (*value).to_owned()));
        load(&Layers { environment: environment.collect(), ..Layers::default() })
            .map_err(|error| error.to_string())
    };
    let (owner, id) = (types::Address::repeat_byte(0xab), types::OperatorId);
    let loaded =
        with(&[("OBSERVER__OPERATORS", "7, 9"), ("OBSERVER__CLUSTERS", &format!("{owner}:4-1-2-3"))]);
    let clusters = vec![(owner, [1, 2, 3, 4].map(id).into())];
    let expected = operator::ValidatorSelection::Observed {
        owners: [].into(),
        operators: [id(7), id(9)].into(),
        clusters,
    };
    assert_eq!(loaded.unwrap().config.observer.selection(), expected);
    assert!(with(&[("OBSERVER__OWNERS", "")]).unwrap_err().contains("operator.key_file is required"));
    assert!(
        with(&[("OBSERVER__CLUSTERS", &format!("{owner}:1,2,3,4"))]).unwrap_err().contains("0xOWNER:1-2-3-4")
    );
    let both = with(&[("OBSERVER__OPERATORS", "7"), ("OPERATOR__KEY_FILE", "key")]);
    assert!(both.unwrap_err().contains("an observer has no operator"));
}

#[test]
fn owners_are_served_last_however_their_addresses_are_written() {
    let (dir, owner) = (tempfile::tempdir().unwrap(), types::Address::repeat_byte(0xab));
    let served_last = |text: String| {
        let environment = [("CAPSTAN__OPERATOR__SERVE_LAST".to_owned(), text)].into();
        let loaded = load(&Layers { environment, ..layers(dir.path(), FILE) });
        loaded.map(|loaded| loaded.config.operator.served_last()).map_err(|error| error.to_string())
    };
    let lower = owner.to_string().to_lowercase();
    assert_eq!(served_last(format!("{owner}, {lower}")), Ok([owner].into()));
    assert!(served_last(lower[..40].to_owned()).unwrap_err().contains("operator.serve_last"));
}

#[test]
fn committees_are_acknowledged_by_their_operators_in_any_order() {
    let dir = tempfile::tempdir().unwrap();
    let acknowledged = |text: &str| {
        let environment = [("CAPSTAN__COMMITTEES__ACKNOWLEDGED".to_owned(), text.to_owned())].into();
        let loaded = load(&Layers { environment, ..layers(dir.path(), FILE) });
        loaded.map(|loaded| loaded.config.committees.acknowledged()).map_err(|error| error.to_string())
    };
    let id = types::CommitteeId::of(&[1, 5, 6, 17].map(types::OperatorId));
    assert_eq!(acknowledged("1-5-6-17, 17-6-1-5"), Ok([id].into()));
    for wrong in ["1-5-6", "1-5-6-6", "1-5-6-x", "1"] {
        assert!(acknowledged(wrong).unwrap_err().contains("such as 1-2-3-4"), "{wrong}");
    }
}

#[test]
fn an_observer_has_its_network_key_in_its_data_directory_unless_it_has_one_already() {
    let (operator, _) = FILE.split_once("[operator]").unwrap();
    let observer = format!("{operator}[observer]\noperators = ['7']\n");
    let apart = observer.replace("\"data\"", "'own'");
    for (text, there, expected) in [
        (FILE, &[][..], "network.key"),
        (&observer, &[], "data/network.key"),
        (&observer, &["network.key"], "network.key"),
        (&apart, &["network.key"], "own/network.key"),
        (&apart, &["network.key", "own/journal"], "network.key"),
        (&apart, &["network.key", "own/journal", "own/network.key"], "own/network.key"),
        (&apart, &["network.key", "own/journal", "data-1/history.redb"], "own/network.key"),
        (&format!("{apart}[p2p]\nkey_file = 'network.key'"), &[], "network.key"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        for file in there.iter().map(|name| dir.path().join(name)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "").unwrap();
        }
        let Loaded { config, rows } = load(&layers(dir.path(), text)).unwrap();
        assert_eq!(config.p2p.key_file, dir.path().join(expected), "{there:?}");
        let shown = rows.iter().find(|row| row.key == "p2p.key_file").unwrap();
        assert_eq!(Path::new(&shown.value), config.p2p.key_file);
    }
}

#[test]
fn sources_of_checkpoints_must_be_enough_and_show_no_secret() {
    let dir = tempfile::tempdir().unwrap();
    let with = |lines: &str| layers(dir.path(), &format!("{FILE}[checkpoint]\n{lines}"));
    let digest = format!("digest = \"0x{}\"", "07".repeat(32));
    for (lines, words) in [
        ("sources = [\"https://a.example/secret\"]", "2 distinct sources must agree, found 1"),
        ("sources = [\"https://a.example/secret\", \"http://A.example/\"]", "must agree, found 1"),
        ("sources = [\"one\", \"two\"]\nagreement = 3", "3 distinct sources must agree"),
        ("sources = [\"one\"]\nagreement = 1", "a number from 2"),
        ("sources = [\"me:secret@a.example\"]", "[0] cannot be used"),
        ("sources = [\"one\"]\ndigest = \"0x07\"", "is not a digest"),
        ("digest = \"https://a.example/secret\"", "must not be a URL"),
        (&digest, "requires checkpoint.sources"),
    ] {
        let said = problems(&with(lines));
        assert!(said.contains(words) && !said.contains("secret"), "{lines}: {said}");
    }
    assert!(
        load(&with(&format!("sources = [\"one\"]\n{digest}"))).unwrap().config.checkpoint.sources().is_some()
    );
    let Loaded { config, rows } = load(&with("sources = [\"one\", \"https://a.example/secret\"]")).unwrap();
    let shown = &rows.iter().find(|row| row.key == "checkpoint.sources").unwrap().value;
    assert_eq!(*shown, format!("{}, https://a.example/...", dir.path().join("one").display()));
    assert!(config.checkpoint.sources().is_some() && config.checkpoint.pace().is_none());
}
