//! `proposals.builders`, written by hand and taken over from the Go node.

use operator::DirectBuilder;

use super::*;

fn with(proposals: &str) -> anyhow::Result<Loaded> {
    let dir = tempfile::tempdir().unwrap();
    load(&layers(dir.path(), &format!("{FILE}[proposals]\n{proposals}")))
}

fn builders(loaded: Loaded) -> Vec<DirectBuilder> {
    loaded.config.proposals.builders.into_iter().map(|entry| entry.0).collect()
}

/// The examples of builder-specs.
#[test]
fn without_auth_data_the_host_is_signed() {
    for (url, host) in [
        ("HTTPS://Builder.Example.com:443/bids?x=1", "builder.example.com"),
        ("https://user:pass@10.0.0.5:18550/x", "10.0.0.5"),
        ("https://[0:0:0:0:0:0:0:1]:8443/", "[::1]"),
        ("https://[::ffff:192.0.2.1]/", "[::ffff:c000:201]"),
    ] {
        let [builder] = builders(with(&format!("builders = ['{url}']")).unwrap()).try_into().unwrap();
        assert_eq!((builder.url.as_str(), &*builder.auth_data), (url, host.as_bytes()));
    }
}

#[test]
fn a_variable_lists_addresses_and_their_secrets_are_not_shown() {
    let dir = tempfile::tempdir().unwrap();
    let mut layers = layers(dir.path(), FILE);
    layers.environment =
        vec![variable("CAPSTAN__PROPOSALS__BUILDERS", "https://u:hidden@a.example/hidden, http://b.example")];
    let loaded = load(&layers).unwrap();
    let shown = &loaded.rows.iter().find(|row| row.key == "proposals.builders").unwrap().value;
    assert_eq!(shown, "https://a.example, http://b.example");
    assert!(!format!("{:?}", loaded.config.proposals).contains("hidden"));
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
        ("['https://a.example', { url = 'https://a.example' }]", "[1] cannot be used: duplicate builder"),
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
        "Builders:\n  MinBid: 7\n  BuilderBoostFactor: 0\n  Entries:\n    - URL: https://a.example\n    - URL: https://b.example\n      \
         AuthData: 0x0012\n      BuilderPubKeys: [{first}, {second}]\n      MaxExecutionPayment: 3\n      MinBid: 0\n      \
         BuilderBoostFactor: 18446744073709551615\n      Novel: 1\n"
    );
    let mut go = go_node::GoSettings::parse(&yaml).unwrap();
    let written = toml::to_string(&go_node::settings(&mut go).unwrap()).unwrap();
    assert_eq!(go.names().collect::<Vec<_>>(), ["Builders.Entries.2.Novel"]);
    let loaded = with(written.strip_prefix("[proposals]").unwrap()).unwrap();
    assert_eq!((loaded.config.proposals.min_bid_gwei, loaded.config.proposals.builder_boost_factor), (7, 0));
    let [plain, full] = builders(loaded).try_into().unwrap();
    assert_eq!((&*plain.auth_data, plain.min_bid, plain.boost_factor), (&b"a.example"[..], None, None));
    assert_eq!((full.url.as_str(), &*full.auth_data), ("https://b.example", &[0, 0x12][..]));
    assert_eq!(full.public_keys, [10, 11].map(|byte| types::PublicKeyBytes([byte; 48])));
    assert_eq!((full.max_execution_payment, full.min_bid, full.boost_factor), (3, Some(0), Some(u64::MAX)));
}

const POOL: &str = "0x00000000000000000000000000000000000000a1";

#[test]
fn an_owners_rules_are_the_same_from_a_file_and_from_a_variable() {
    let rules = "builder_boost_factor = 90, builders = ['https://user:hidden@a.example']";
    let tables =
        with(&format!("[[proposals.owners]]\nowner = '{POOL}'\n{}", rules.replace(", ", "\n"))).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let environment =
        vec![variable("CAPSTAN__PROPOSALS__OWNERS", &format!("[{{ owner = '{POOL}', {rules} }}]"))];
    let inline = load(&Layers { environment, ..layers(dir.path(), FILE) }).unwrap();
    assert_eq!(tables.config.proposals.owners, inline.config.proposals.owners);
    let row = inline.rows.iter().find(|row| row.key == "proposals.owners").unwrap();
    assert_eq!(row.value, format!("{POOL} builder_boost_factor=90 builders=[https://a.example]"));
    assert_eq!(row.source, "CAPSTAN__PROPOSALS__OWNERS");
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
