//! Settings as the users of the Go node, of Docker and of YAML type them.

use super::*;

/// The configuration with one setting given in each of the three ways; they must agree.
fn with(key: &'static str, text: &str) -> Result<NodeConfig, String> {
    let dir = tempfile::tempdir().unwrap();
    let plain = layers(dir.path(), FILE);
    let name = Key::find(key).unwrap().variable();
    let by_variable = load(&Layers { environment: vec![variable(&name, text)], ..plain.clone() });
    let by_flag = load(&Layers { flags: vec![Flag { key, values: vec![text.to_owned()] }], ..plain });
    let mut table: toml::Table = FILE.parse().unwrap();
    go_node::set(&mut table, key, text);
    let by_file = load(&layers(dir.path(), &table.to_string()));
    let [by_variable, by_flag, by_file] = [by_variable, by_flag, by_file].map(|loaded| {
        let mut config = loaded.map_err(|error| error.to_string())?.config;
        // The directory differs each time.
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
        ("safety.detect_duplicate_instance", "false", &["False", "no", "Off", "0"]),
        ("safety.slashing_brake_release", "manual", &["Manual", "MANUAL"]),
        ("log.format", "json", &["JSON"]),
        ("log.format", "text", &["console"]),
        ("log.level", "error", &["fatal", "PANIC"]),
        ("api.listen", "::1", &["[::1]"]),
    ] {
        for other in others {
            assert_eq!(with(key, other), Ok(with(key, clean).unwrap()), "{key} = {other}");
        }
    }
    for urls in ["http://me:a${b@node", "http://me:a<b>c@node"] {
        with("beacon.urls", urls).unwrap();
    }
}

#[test]
fn what_has_no_certain_meaning_is_refused() {
    for (key, text, told) in [
        ("proposals.delay_ms", "3s", "from 0 to 2000"),
        ("proposals.delay_ms", "0.5", "a number"),
        ("proposals.delay_ms", "1.5ms", "a number"),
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
    let dir = tempfile::tempdir().unwrap();
    let mut layers = layers(dir.path(), FILE);
    layers.environment = vec![variable("CAPSTAN__BEACON__URLS", "\"https://a/key\" # hosted\r")];
    layers.flags = vec![Flag { key: "api.port", values: vec!["'15002'".into()] }];
    let config = load(&layers).unwrap().config;
    assert_eq!((config.beacon.urls, config.api.port), (vec!["https://a/key".to_owned()], 15002));
}

#[test]
fn a_directory_or_a_name_that_is_in_use_stays_as_it_was_typed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut layers, typed) = (layers(dir.path(), FILE), dir.path().join("data "));
    layers.flags = vec![Flag { key: "data_dir", values: vec![typed.display().to_string()] }];
    assert_eq!(load(&layers).unwrap().config.data_dir, dir.path().join("data"));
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
    let dir = tempfile::tempdir().unwrap();
    for text in
        ["eth2:\r\n  BeaconNodeAddr: http://a:1\r\n", "NETWORK=\"hoodi\"\nBEACON_NODE_ADDR=\"http://a:1\"\n"]
    {
        assert!(problems(&layers(dir.path(), text)).contains("capstan import ssv"), "{text}");
    }
    let told = problems(&layers(dir.path(), &format!("{FILE}HostAddress = '10.0.0.1'")));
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
    let layers = Layers { environment, ..layers(dir.path(), FILE) };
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

#[test]
fn values_are_read_as_other_tools_hand_them_out() {
    for (key, clean, other) in [
        ("beacon.urls", "http://a:1 http://u:p@b:2", "a:1;http://u:p@b:2"),
        ("beacon.urls", "http://me:a%2Fb%2Cc@a:5052/?ids=1%2C2", "me:a%2Fb%2Cc@a:5052/?ids=1%2C2"),
        ("proposals.gas_limit", "36000000", "3.6e+07"),
        ("signer.web3signer_url", "http://localhost:9000", "localhost:9000"),
        ("p2p.bootnodes", "enr:a,enr:b,enr:c", "enr:a enr:b\nenr:c\n"),
        ("api.listen", "127.0.0.1", "localhost"),
    ] {
        assert_eq!(with(key, other), Ok(with(key, clean).unwrap()), "{key} = {other}");
    }
}

#[test]
fn a_refusal_names_the_cause() {
    for (key, text, told) in [
        ("data_dir", " # x", "a comment"),
        ("data_dir", "home/$USER/data", "unexpanded variable"),
        ("data_dir", "data-$(POD_NAME)", "unexpanded variable"),
        ("data_dir", "~ann/data", "unexpanded variable"),
        ("data_dir", "%h/data", "unexpanded variable"),
        ("data_dir", "“data”", "a quote"),
        ("data_dir", "data\u{200b}", "invisible"),
        ("metrics.listen", ":9000", "belongs in metrics.port"),
        ("p2p.listen", "localhost:9000", "belongs in p2p.tcp_port"),
        ("beacon.urls", "http://fd00::1:5052", "brackets"),
        ("beacon.urls", "http://a:$PORT", "unexpanded variable"),
        ("beacon.urls", "http://a:505200", "its port"),
        ("beacon.urls", "http://me:a;b@node", "percent-encode"),
        ("beacon.urls", "http://me:a/b@node", "percent-encode"),
        ("beacon.urls", "me:a/b@node:5052", "percent-encode"),
        ("beacon.urls", "https://me:12/secret@b", "%2F"),
        ("execution.urls", "https://me:12#secret@b", "percent-encode"),
        ("beacon.urls", "http://me:4711,secret@b:5052", "percent-encode"),
        ("proposals.delay_ms", "18446744073709551615s 1000ms", "a number"),
        ("beacon.urls", "http://me:12,ab:cd@b:5052", "percent-encode"),
        ("beacon.urls", "https://a/?ids=1,2", "percent-encode"),
        ("beacon.urls", "http://:5052", "host is missing"),
        ("execution.urls", "/data/geth.ipc", "IPC"),
        ("p2p.bootnodes", "/ip4/10.0.0.1/tcp/1", "p2p.trusted_peers"),
        ("p2p.bootnodes", "enode://ab@10.0.0.1:1", "execution clients"),
        ("proposals.builder_boost_factor", "1.8446744073709551e+18", "a number"),
    ] {
        let error = with(key, text).unwrap_err();
        assert!(error.contains(key) && error.contains(told), "{text}: {error}");
    }
}

#[test]
fn an_odd_directory_that_exists_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["# x", "$USER", "~ann"] {
        let path = dir.path().join(name).join("data");
        assert!(path_argument(path.clone()).is_err(), "{name}");
        fs::create_dir(dir.path().join(name)).unwrap();
        assert_eq!(path_argument(path.clone()), Ok(path));
    }
}

#[test]
fn toml_changes_no_text_in_silence() {
    let dir = tempfile::tempdir().unwrap();
    let with = |line: &str| layers(dir.path(), &format!("{FILE}[proposals]\n{line}"));
    for typed in ["0xCAFE", "1.10"] {
        assert!(problems(&with(&format!("graffiti = {typed} # ours"))).contains("in quotes"), "{typed}");
        let quoted = load(&with(&format!("graffiti = '{typed}'"))).unwrap();
        assert_eq!(quoted.config.proposals.graffiti, typed);
    }
    assert!(problems(&with("builders = [{ url = 'https://a', auth_data = 0x1234 }]")).contains("in quotes"));
    for typed in ["18446744073709551615", "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed"] {
        let told = problems(&with(&format!("graffiti = '{typed}'\nowners = [{{ owner = {typed} }}]")));
        assert!(told.contains("line 16") && told.contains("in quotes") && !told.contains(typed), "{told}");
    }
    assert!(problems(&with("data_dir = 'x'")).contains("did you mean data_dir?"));
}

#[test]
fn what_was_hardly_meant_is_warned_of() {
    let dir = tempfile::tempdir().unwrap();
    for (name, text, told) in [
        ("CAPSTAN__BEACON__URLS", "http://a:1,https://me:$KEY@b", "beacon.urls[1] seems to hold"),
        ("CAPSTAN__BEACON__URLS", "b:443/secret", "begin it with https://"),
        ("CAPSTAN__PROPOSALS__GAS_LIMIT", "6000000", "in gas"),
        ("CAPSTAN__PROPOSALS__GLOAS_GAS_LIMIT", "2000000", "in gas"),
        (
            "CAPSTAN__PROPOSALS__BUILDERS",
            "{ url = 'https://b.example/secret', max_execution_payment_gwei = 50000000000000000 }",
            "limits nothing",
        ),
        (
            "CAPSTAN__PROPOSALS__OWNERS",
            "{ owner = '0x0101010101010101010101010101010101010101', builders = [{ url = 'https://b.example', max_execution_payment_gwei = 50000000000000000 }] }",
            "owners[0].builders has a max_execution_payment_gwei",
        ),
        (
            "CAPSTAN__PROPOSALS__BUILDERS",
            "{ url = 'https://b.example', max_execution_payment_gwei = '18446744073709551615' }",
            "",
        ),
        ("CAPSTAN__PROPOSALS__GRAFFITI", "ours # 32 bytes", "a comment"),
        ("capstan__safety__doppelganger", "true", "is ignored"),
        ("CAPSTAN__BEACON__URLS", "https://me:pa$word@b", ""),
        ("CAPSTAN__PROPOSALS__GRAFFITI", "$ETH #1", ""),
        ("CAPSTAN__API__PORT", "# the default", ""),
    ] {
        let layers = Layers { environment: vec![variable(name, text)], ..layers(dir.path(), FILE) };
        let said = layers.warnings(&load(&layers).unwrap()).concat();
        assert!(
            said.contains(told) && said.is_empty() == told.is_empty() && !said.contains("secret"),
            "{text}: {said}"
        );
    }
}

#[test]
fn the_go_nodes_values_mean_what_they_mean_there() {
    let read = |text: &str| {
        let mut go = go_node::GoSettings::parse(text).unwrap();
        (go_node::settings(&mut go).unwrap(), go.warnings.concat())
    };
    for (text, warning) in [
        ("p2p: { MaxPeers: 0100 }", "octal"),
        ("p2p: { MaxPeers: 0x40, HostDNS: NULL }", ""),
        ("p2p: { MaxPeers: 6.4e+01 }", ""),
        ("---\np2p: { MaxPeers: 64 }\n---\nGraffiti: old", "second YAML document"),
    ] {
        let (settings, said) = read(text);
        assert!(
            settings == read("P2P_MAX_PEERS=64").0 && said.contains(warning),
            "{text}: {settings} {said}"
        );
    }
    assert!(read("ETH_1_ADDR=ws://me:a$$b@c").1.contains("Docker Compose"));
    let cut = go_node::GoSettings::parse(r#"GRAFFITI="a \"b\"""#);
    assert!(cut.is_err_and(|error| error.to_string().contains("closing quote")));
    assert!(go_node::instead("ssv.network").contains("letter case"));
}
