//! `proposals.builders`, written by hand and taken over from the Go node.

use operator::DirectBuilder;

use super::*;

fn with(proposals: &str) -> anyhow::Result<Loaded> {
    let dir = tempfile::tempdir().unwrap();
    load(&layers(dir.path(), &format!("{FILE}[proposals]\n{proposals}")))
}

fn with_variable(text: &str) -> anyhow::Result<Loaded> {
    let dir = tempfile::tempdir().unwrap();
    let environment = vec![variable("CAPSTAN__PROPOSALS__BUILDERS", text)];
    load(&Layers { environment, ..layers(dir.path(), FILE) })
}

/// A list with this entry, in each place where one can stand.
fn in_every_place(entry: &str) -> [anyhow::Result<Loaded>; 3] {
    [
        with(&format!("builders = [{entry}]")),
        with(&format!("[[proposals.owners]]\nowner = '{POOL}'\nbuilders = [{entry}]")),
        with_variable(&format!("[{entry}]")),
    ]
}

fn builders(loaded: &Loaded) -> Vec<DirectBuilder> {
    loaded.config.proposals.all_builders().cloned().collect()
}

fn table(url: &str) -> String {
    format!("{{ url = '{url}', max_execution_payment_gwei = 0 }}")
}

/// The table that a refusal says to write.
fn advised(error: &str) -> &str {
    let start = error.find("{ url").expect(error);
    &error[start..=error.find('}').expect(error)]
}

/// The rule of builder-specs.
#[test]
fn without_auth_data_the_host_is_signed() {
    for (url, host) in [
        ("HTTPS://Builder.Example.com:443/bids?x=1", "builder.example.com"),
        ("https://user:pass@192.0.2.5:8443/x", "192.0.2.5"),
        ("https://[2001:db8:0:0:0:0:0:1]:8443/", "[2001:db8::1]"),
        ("https://[::ffff:192.0.2.1]/", "[::ffff:c000:201]"),
    ] {
        let [builder] = builders(&with(&format!("builders = [{}]", table(url))).unwrap()).try_into().unwrap();
        assert_eq!((builder.url.as_str(), &*builder.auth_data), (url, host.as_bytes()));
    }
}

#[test]
fn a_variable_lists_tables_and_their_secrets_are_not_shown() {
    let tables = format!("{}, {}", table("https://u:hidden@a.example/hidden"), table("http://b.example"));
    for text in [format!("[{tables}]"), tables] {
        let loaded = with_variable(&text).unwrap();
        let row = loaded.rows.iter().find(|row| row.key == "proposals.builders").unwrap();
        assert_eq!(row.value, "https://a.example, http://b.example");
        assert_eq!(row.source.name, "CAPSTAN__PROPOSALS__BUILDERS");
        assert!(!format!("{:?}", loaded.config.proposals).contains("hidden"));
    }
    let error = with_variable("[{ url = https://hidden@a.example }]").unwrap_err().to_string();
    assert!(error.contains("in quotes") && !error.contains("hidden"), "{error}");
}

#[test]
fn an_entry_that_does_not_say_how_far_it_is_trusted_is_refused_with_a_line_that_works() {
    let relay = format!("https://0x{}@relay.example", "ab".repeat(48));
    for url in ["https://relay.example", "https://relay.example:8443/", &relay] {
        let forms = [format!("'{url}'"), format!("{{ url = '{url}' }}")].map(|entry| in_every_place(&entry));
        for refused in forms.into_iter().flatten().chain([with_variable(url)]) {
            let error = refused.unwrap_err().to_string();
            for loaded in in_every_place(advised(&error)) {
                let [builder] = builders(&loaded.unwrap()).try_into().unwrap();
                assert_eq!((builder.url.as_str(), builder.max_execution_payment), (url, u64::MAX));
            }
        }
    }
    let error = with_variable("https://a.example,https://b.example").unwrap_err().to_string();
    assert!(error.contains("\"https://a.example\"") && error.contains("\"https://b.example\""), "{error}");
}

#[test]
fn the_line_to_write_has_no_secret_and_does_not_work_without_it() {
    for entry in [
        "'https://hidden@a.example'",
        "'https://u:hidden@a.example'",
        "'https://a.example/hidden'",
        "'https://a.example?key=hidden'",
        "'https://a.example#hidden'",
        "{ url = 'http://localhost/hidden', auth_data = '0x68696464656e' }",
    ] {
        for refused in in_every_place(entry) {
            let error = refused.unwrap_err().to_string();
            assert!(!error.contains("hidden") && !error.contains("68696464656e"), "{error}");
            assert!(with(&format!("builders = [{}]", advised(&error))).is_err(), "{error}");
        }
    }
}

#[test]
fn a_sidecar_is_refused_unless_its_entry_names_a_relay() {
    for url in [
        "http://127.0.0.1:18551",
        "http://LocalHost:1",
        "http://mev-boost:1",
        "http://mev-boost.:1",
        "http://host.docker.internal:1",
        "http://mev-boost.eth.svc.cluster.local",
        "http://192.168.1.5:1",
        "http://100.64.0.5:1",
        "http://0.0.0.0:1",
        "http://[::1]:1",
        "http://[fd00::1]:1",
        "http://[::ffff:10.0.0.5]:1",
        "http://machine.example:18550",
    ] {
        for refused in in_every_place(&table(url)) {
            let error = refused.unwrap_err().to_string();
            let line = advised(&error);
            assert!(line.contains("auth_data") && line.contains("max_execution_payment_gwei = 0"), "{error}");
        }
        let named = table(url).replace(" }", ", auth_data = '0x72656c6179' }");
        assert!(in_every_place(&named).iter().all(Result::is_ok), "{url}");
    }
}

#[test]
fn an_address_that_beacon_nodes_cannot_use_is_refused() {
    for (url, told) in [
        ("https:a.example/hidden", "must start with http"),
        ("https:/a.example/hidden", "must start with http"),
        ("https:///a.example/hidden", "must start with http"),
        ("https://a.example\\hidden", "backslash"),
        ("https://a.example/hidden\u{200b}", "invisible"),
        ("https://hidden.bücher.example", "not ASCII"),
        ("https://${HIDDEN}", "unexpanded"),
        ("https://a.example/$hidden", "unexpanded"),
        ("http://a.example:443/hidden", "begin it with https://"),
        ("https://a.example:0/hidden", "port 0"),
    ] {
        for refused in in_every_place(&table(url).replace(" }", ", auth_data = '0x01' }")) {
            let error = refused.unwrap_err().to_string();
            assert!(error.contains(told) && !error.to_lowercase().contains("hidden"), "{url}: {error}");
        }
    }
}

#[test]
fn a_builder_is_listed_twice_however_its_url_is_spelled() {
    for again in ["https://a.example", "https://a.example/", "HTTPS://A.example:443"] {
        for refused in in_every_place(&format!("{}, {}", table("https://a.example"), table(again))) {
            assert!(refused.unwrap_err().to_string().contains("[1] cannot be used: duplicate builder"));
        }
    }
}

/// Or else `capstan stop` could not reach a running node whose file has been edited since its start.
#[test]
fn a_refused_entry_does_not_hide_the_node() {
    let dir = tempfile::tempdir().unwrap();
    let layers = layers(dir.path(), &format!("{FILE}[proposals]\nbuilders = ['http://localhost:18550']"));
    assert!(load(&layers).is_err());
    assert!(load_partial(&layers).is_ok());
}

#[test]
fn a_delay_is_warned_of_by_what_its_own_fork_leaves() {
    let warnings = |proposals: &str| {
        let rules = types::NetworkRules::builtin("mainnet").unwrap();
        crate::setup::delay_warnings(&with(proposals).unwrap().config.proposals, &rules).concat()
    };
    assert_eq!(warnings("delay_ms = 700"), "");
    assert!(warnings("delay_ms = 701").starts_with("proposals.delay_ms leaves no time"));
    assert!(warnings("gloas_delay_ms = 1").starts_with("proposals.gloas_delay_ms leaves no time"));
    assert!(with("gloas_delay_ms = 1001").unwrap_err().to_string().contains("from 0 to 1000"));
}

#[test]
fn a_factor_that_lets_any_gossiped_bid_win_is_warned_of() {
    let always = "builder_boost_factor = '18446744073709551615'";
    let owner = format!("[[proposals.owners]]\nowner = '{POOL}'");
    for (proposals, is_warned) in [
        (always.to_owned(), true),
        (format!("{owner}\n{always}"), true),
        (format!("{always}\nmin_bid_gwei = 1\n{owner}\nmin_bid_gwei = 0"), true),
        (format!("{always}\nmin_bid_gwei = 1"), false),
        (format!("{always}\nbuilder = false"), false),
        (format!("min_bid_gwei = 1\n{owner}\n{always}"), false),
    ] {
        let said = Layers::default().warnings(&with(&proposals).unwrap()).concat();
        assert_eq!(said.contains("any gossiped bid"), is_warned, "{proposals}: {said}");
    }
}

#[test]
fn the_go_nodes_builders_get_no_trust_and_no_relay_that_its_file_does_not_state() {
    for (entry, line) in [
        ("URL: https://u:hidden@a.example", "MaxExecutionPayment: 18446744073709551615"),
        ("{ URL: 'http://mev-boost:18550/hidden', MaxExecutionPayment: 5 }", "AuthData: "),
    ] {
        let mut go = go_node::GoSettings::parse(&format!("Builders:\n  Entries:\n    - {entry}\n")).unwrap();
        let error = go_node::settings(&mut go).unwrap_err().to_string();
        assert!(error.contains(line) && !error.contains("hidden"), "{error}");
    }
}

#[test]
fn a_builder_that_could_not_be_asked_is_refused_without_its_values() {
    let nine: Vec<_> = (0..9).map(|number| format!("https://{number}.example")).collect();
    let long = format!("[{{ url = 'https://a.example', auth_data = '{}' }}]", "ab".repeat(4_097));
    for (list, told) in [
        ("['hidden.example']", "must start with http"),
        ("['https://hidden.bücher.example']", "not ASCII"),
        ("[{ auth_data = '0x01' }]", "url is required"),
        ("[{ url = 'https://a.example', auth_data = 'hidden' }]", "in hex"),
        ("[{ url = 'https://a.example', auth_data = '0x' }]", "in hex"),
        (&long, "in hex"),
        ("[{ url = 'https://a.example', public_keys = ['0x01'] }]", "96 hex digits"),
        ("[{ url = 'https://a.example', min_bid_gwei = -1 }]", "whole numbers"),
        ("[{ url = 'https://a.example', min_bid = 1 }]", "unknown key"),
        (&format!("{nine:?}"), "at most 8"),
        ("['https://a.example']\nbuilder = false", "requires proposals.builder = true"),
    ] {
        let error = with(&format!("builders = {list}")).unwrap_err().to_string();
        assert!(error.contains(told) && !error.contains("hidden"), "{error}");
    }
}

#[test]
fn the_go_nodes_builders_are_taken_over_with_their_terms() {
    let [first, second] = ["0a", "0b"].map(|byte| format!("0x{}", byte.repeat(48)));
    let yaml = format!(
        "Builders:\n  MinBid: 7\n  BuilderBoostFactor: 0\n  Entries:\n    - URL: https://a.example\n      \
         MaxExecutionPayment: 0\n    - URL: https://b.example\n      \
         AuthData: 0x0012\n      BuilderPubKeys: [{first}, {second}]\n      MaxExecutionPayment: 3\n      MinBid: 0\n      \
         BuilderBoostFactor: 18446744073709551615\n      Novel: 1\n"
    );
    let mut go = go_node::GoSettings::parse(&yaml).unwrap();
    let written = toml::to_string(&go_node::settings(&mut go).unwrap()).unwrap();
    assert_eq!(go.names().collect::<Vec<_>>(), ["Builders.Entries.2.Novel"]);
    assert!(go.warnings.concat().contains("also counts before Gloas"), "{:?}", go.warnings);
    let loaded = with(written.strip_prefix("[proposals]").unwrap()).unwrap();
    assert_eq!((loaded.config.proposals.min_bid_gwei, loaded.config.proposals.builder_boost_factor), (7, 0));
    let [plain, full] = builders(&loaded).try_into().unwrap();
    assert_eq!((&*plain.auth_data, plain.min_bid, plain.boost_factor), (&b"a.example"[..], None, None));
    assert_eq!((full.url.as_str(), &*full.auth_data), ("https://b.example", &[0, 0x12][..]));
    assert_eq!(full.public_keys, [10, 11].map(|byte| types::PublicKeyBytes([byte; 48])));
    assert_eq!((full.max_execution_payment, full.min_bid, full.boost_factor), (3, Some(0), Some(u64::MAX)));
}

const POOL: &str = "0x00000000000000000000000000000000000000a1";

#[test]
fn an_owners_rules_are_the_same_from_a_file_and_from_a_variable() {
    let rules = format!("builder_boost_factor = 90, builders = [{}]", table("https://user:hidden@a.example"));
    let tables =
        with(&format!("[[proposals.owners]]\nowner = '{POOL}'\n{}", rules.replacen(", ", "\n", 1))).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let environment =
        vec![variable("CAPSTAN__PROPOSALS__OWNERS", &format!("[{{ owner = '{POOL}', {rules} }}]"))];
    let inline = load(&Layers { environment, ..layers(dir.path(), FILE) }).unwrap();
    assert_eq!(tables.config.proposals.owners, inline.config.proposals.owners);
    let row = inline.rows.iter().find(|row| row.key == "proposals.owners").unwrap();
    assert_eq!(row.value, format!("{POOL} builder_boost_factor=90 builders=[https://a.example]"));
    assert_eq!(row.source.name, "CAPSTAN__PROPOSALS__OWNERS");
}

#[test]
fn a_faulty_entry_of_an_owner_is_named() {
    for (entry, words) in [
        ("builder = false".to_owned(), "owner is required"),
        ("owner = '0xa1'".to_owned(), "owner: "),
        (format!("owner = '{POOL}', relays = []"), "unknown key relays"),
        (format!("owner = '{POOL}', builder = 'maybe'"), "true or false"),
        (format!("owner = '{POOL}', gas_limit = 0"), "above 0"),
        (format!("owner = '{POOL}', gloas_gas_limit = 0"), "above 0"),
        (
            format!("owner = '{POOL}', builder = false, builders = ['https://a.example']"),
            "needs builder = true",
        ),
        (format!("owner = '{POOL}' }}, {{ owner = '{POOL}'"), "duplicate owner"),
    ] {
        let error = with(&format!("owners = [{{ {entry} }}]")).unwrap_err().to_string();
        assert!(error.contains("proposals.owners") && error.contains(words), "{error}");
    }
}
