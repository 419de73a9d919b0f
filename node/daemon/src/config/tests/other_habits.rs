//! Settings as the users of the Go node, of Docker and of YAML type them.

use super::*;

/// The configuration with one setting given in each of the three ways; they must agree.
fn with(key: &'static str, text: &str) -> Result<NodeConfig, String> {
    let folder = tempfile::tempdir().unwrap();
    let plain = layers(folder.path(), FILE);
    let name = Key::find(key).unwrap().variable();
    let by_variable = load(&Layers { environment: vec![variable(&name, text)], ..plain.clone() });
    let by_flag = load(&Layers { flags: vec![Flag { key, values: vec![text.to_owned()] }], ..plain });
    let mut table: toml::Table = FILE.parse().unwrap();
    go_node::set(&mut table, key, text);
    let by_file = load(&layers(folder.path(), &table.to_string()));
    let [by_variable, by_flag, by_file] = [by_variable, by_flag, by_file].map(|loaded| {
        let mut config = loaded.map_err(|error| error.to_string())?.config;
        // The folder is another one each time.
        (config.data_dir, config.p2p.key_file, config.operator.key_file, config.dkg.results_dir) =
            Default::default();
        Ok::<_, String>(config)
    });
    assert_eq!(
        [by_flag.as_ref().ok(), by_file.as_ref().ok()],
        [by_variable.as_ref().ok(); 2],
        "{key} = {text}"
    );
    by_variable
}

#[test]
fn other_spellings_give_the_same_configuration() {
    for (key, clean, others) in [
        (
            "beacon.urls",
            "http://a:5052,https://b/key",
            &["http://a:5052;https://b/key", "a:5052; https://b/key;"][..],
        ),
        (
            "execution.urls",
            "wss://a/key,ws://b:8546",
            &["wss://a/key;ws://b:8546", "wss://a/key ws://b:8546"],
        ),
        ("p2p.bootnodes", "enr:a,enr:b", &["enr:a;enr:b"]),
        ("proposals.delay_ms", "1500", &["1500ms", "1.5s", "1s500ms", "1_500", " 1500 "]),
        ("safety.registry_max_age_s", "390", &["390s", "6m30s", "6.5m"]),
        ("events.keep_days", "7", &["7d", "168h"]),
        ("safety.doppelganger", "true", &["True", "TRUE", "yes", "on", "1"]),
        ("safety.second_copy", "false", &["False", "no", "Off", "0"]),
        ("log.format", "json", &["JSON"]),
        ("log.format", "text", &["console"]),
        ("log.level", "error", &["fatal", "PANIC"]),
        ("api.listen", "::1", &["[::1]"]),
    ] {
        for other in others {
            assert_eq!(with(key, other), Ok(with(key, clean).unwrap()), "{key} = {other}");
        }
    }
    assert_eq!(with("beacon.urls", "http://me:a;b@node").unwrap().beacon.urls, ["http://me:a;b@node"]);
    for urls in ["http://me:a${b@node", "http://node:5052,https://spare/${KEY}"] {
        with("beacon.urls", urls).unwrap();
    }
}

#[test]
fn what_has_no_certain_meaning_is_refused() {
    for (key, text, told) in [
        ("proposals.delay_ms", "3s", "from 0 to 2000"),
        ("proposals.delay_ms", "0.5", "a number"),
        ("safety.registry_max_age_s", "1500ms", "a number"),
        ("api.port", "16s", "a number"),
        ("safety.doppelganger", "maybe", "true or false"),
        ("beacon.urls", "https://node/${API_KEY}", "unexpanded variable"),
        ("data_dir", "$HOME/data", "unexpanded variable"),
        ("data_dir", "data # the volume", "a comment"),
    ] {
        let error = with(key, text).unwrap_err();
        assert!(error.contains(key) && error.contains(told), "{error}");
    }
}

/// The Go node takes keys in its settings. Paths are printed, and keys must not be.
#[test]
fn a_key_in_the_place_of_its_file_is_refused_and_not_repeated() {
    for (key, secret) in [
        ("operator.key_file", "LS0tLS1CRUdJTiBSU0EgUFJJVkFURSBLRVktLS0tLQpNSUlF"),
        ("operator.key_file", "-----BEGIN RSA PRIVATE KEY-----MIIE"),
        ("p2p.key_file", &"4f".repeat(32)),
    ] {
        let by_command = crate::keys::operator_key::parse(Path::new(secret)).err().unwrap();
        for told in [with(key, secret).unwrap_err(), format!("{by_command:#}")] {
            assert!(
                told.contains("is a key, but a file path is expected") && !told.contains(secret),
                "{told}"
            );
        }
    }
}

#[test]
fn comments_and_quotes_that_docker_hands_on_are_no_part_of_a_value() {
    let folder = tempfile::tempdir().unwrap();
    let mut layers = layers(folder.path(), FILE);
    layers.environment = vec![variable("CAPSTAN__BEACON__URLS", "\"https://a/key\" # hosted\r")];
    layers.flags = vec![Flag { key: "api.port", values: vec!["'15002'".into()] }];
    let config = load(&layers).unwrap().config;
    assert_eq!((config.beacon.urls, config.api.port), (vec!["https://a/key".to_owned()], 15002));
}

#[test]
fn a_folder_or_a_name_that_is_in_use_stays_as_it_was_typed() {
    let folder = tempfile::tempdir().unwrap();
    let (mut layers, typed) = (layers(folder.path(), FILE), folder.path().join("data "));
    layers.flags = vec![Flag { key: "data_dir", values: vec![typed.display().to_string()] }];
    assert_eq!(load(&layers).unwrap().config.data_dir, folder.path().join("data"));
    fs::create_dir(&typed).unwrap();
    layers.environment = vec![
        variable("CAPSTAN__STANDBY__NAME", "rack #2"),
        variable("CAPSTAN__STANDBY__ETCD_URLS", "http://a:2379"),
    ];
    let config = load(&layers).unwrap().config;
    assert_eq!((config.data_dir, config.standby.name.as_deref()), (typed, Some("rack #2")));
}

#[test]
fn the_go_nodes_files_and_names_lead_to_ours() {
    let folder = tempfile::tempdir().unwrap();
    for text in
        ["eth2:\r\n  BeaconNodeAddr: http://a:1\r\n", "NETWORK=\"hoodi\"\nBEACON_NODE_ADDR=\"http://a:1\"\n"]
    {
        assert!(problems(&layers(folder.path(), text)).contains("capstan import ssv"), "{text}");
    }
    let told = problems(&layers(folder.path(), &format!("{FILE}HostAddress = '10.0.0.1'")));
    assert!(told.contains("did you mean p2p.external_address?"), "{told}");

    let environment = [
        ("BEACON_NODE_ADDR", "http://me:secret@a:1"),
        ("ENABLE_DOPPELGANGER_PROTECTION", "true"),
        ("CAPSTAN_P2P_UDP_PORT", "1"),
        ("CAPSTAN_API_PORT", "tcp://10.0.0.1:16000"),
    ];
    let environment = environment.map(|(name, value)| variable(name, value)).to_vec();
    let told = problems(&Layers { environment: environment.clone(), ..Layers::default() });
    assert!(told.contains("BEACON_NODE_ADDR is ignored") && !told.contains("secret"), "{told}");
    let layers = Layers { environment, ..layers(folder.path(), FILE) };
    let warnings = layers.warnings(&load(&layers).unwrap());
    let named: Vec<_> = warnings.iter().map(|line| line.rsplit(' ').next().unwrap()).collect();
    assert_eq!(named, ["CAPSTAN__SAFETY__DOPPELGANGER", "CAPSTAN__P2P__UDP_PORT"]);
}

#[test]
fn a_go_setting_without_a_certain_value_is_named_by_its_line() {
    let parse = |text: &str| go_node::GoSettings::parse(text).map_err(|error| error.to_string());
    for (text, told) in [
        ("NETWORK=hoodi\r\nBEACON_NODE_ADDR=https://a/${KEY}", "line 2 has a variable"),
        ("# own\nETH_1_ADDR=\"ws://$HOST:8546\"", "line 2 has a variable"),
        ("NETWORK=hoodi\nHOST_ADDRESS\n", "line 2 has HOST_ADDRESS without a value"),
        ("NETWORK=hoodi\n\nBEACON_NODE_ADDR: a:1", "line 3 is not NAME=value"),
    ] {
        assert!(parse(text).is_err_and(|error| error.contains(told)), "{text}");
    }
    for text in [
        "GRAFFITI='$ETH'\nTZ\nDB_PATH=$HOME/db",
        "GRAFFITI=$ETH\nETH_1_ADDR=ws://me:pa$word@a",
        "Graffiti: $ETH\nGraffiti: $ETH",
    ] {
        assert_eq!(parse(text).unwrap().take(("Graffiti", "GRAFFITI")).unwrap().as_str(), "$ETH");
    }
}

#[test]
fn of_a_go_setting_that_is_given_twice_the_last_counts_with_a_warning() {
    for text in ["Graffiti: one\nGraffiti: two", "GRAFFITI=one\nGRAFFITI=two"] {
        let mut go = go_node::GoSettings::parse(text).unwrap();
        assert_eq!(go.take(("Graffiti", "GRAFFITI")).unwrap().as_str(), "two");
        assert!(go.warnings.concat().starts_with("line 2 sets"), "{:?}", go.warnings);
    }
}
