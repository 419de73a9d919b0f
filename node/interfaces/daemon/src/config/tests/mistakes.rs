//! What a node does not start with, and a restore still reads.

use super::*;

const OWNER: &str = "owner = '0x0101010101010101010101010101010101010101'";

#[test]
fn a_placeholder_or_a_wrong_unit_is_refused_in_every_setting_without_its_value() {
    let dir = tempfile::tempdir().unwrap();
    let builder = |keys: &str| format!("{{ {keys}, max_execution_payment_gwei = 0 }}");
    let with_auth_data =
        builder(&format!("url = 'https://a.example', auth_data = '0x{}'", hex::encode("PUT-BACK-3")));
    for (key, text, told) in [
        ("beacon.urls", "http://a:1,https://b/PUT-BACK-1?hunter2", "[1] has PUT-BACK"),
        ("execution.urls", "http://PUT-BACK-1@a:1/hunter2", "PUT-BACK"),
        ("execution.history_urls", "https://put-back-1.invalid/", "PUT-BACK"),
        ("checkpoint.sources", "https://a/PUT-BACK-1/", "PUT-BACK"),
        ("traces.urls", "https://a/?PUT-BACK-1", "PUT-BACK"),
        ("standby.etcd_urls", "https://PUT-BACK-1@a:2379", "PUT-BACK"),
        ("signer.web3signer_url", "https://a/PUT-BACK-1", "PUT-BACK"),
        ("proposals.builders", &builder("url = 'https://PUT-BACK-2@a.example'"), "[0] has PUT-BACK"),
        ("proposals.builders", &with_auth_data, "[0] has PUT-BACK"),
        ("proposals.owners", &format!("{{ {OWNER}, builders = [{with_auth_data}] }}"), "[0] has PUT-BACK"),
        ("beacon.urls", "https://b/...", "a report or an example"),
        ("beacon.urls", "https://me:***@b/hunter2", "a report or an example"),
        ("operator.public_key", "LS0tLS1CRUdJTi...", "a report or an example"),
        ("beacon.urls", "http://a:1,https://b/hunter2/$KEY", "[1] has a placeholder"),
        ("beacon.urls", "http://a:1,https://me:${PASSWORD}@b", "[1] has a placeholder"),
        ("execution.urls", "https://b/<API-KEY>", "placeholder"),
        ("standby.name", "${HOSTNAME}", "placeholder"),
        ("beacon.urls", "https://b/hunter2\u{200b}", "invisible"),
        ("proposals.gas_limit", "60", "in gas"),
        ("proposals.gloas_gas_limit", "200", "in gas"),
        ("proposals.owners", &format!("{{ {OWNER}, gloas_gas_limit = 200 }}"), "in gas"),
        ("proposals.min_bid_gwei", "50000000000000000", "not in wei"),
        ("p2p.external_address", "auto", "leave it unset"),
    ] {
        let environment = vec![variable(&Key::find(key).unwrap().variable(), text)];
        let layers = Layers { environment, ..layers(dir.path(), FILE) };
        let said = problems(&layers);
        let is_named = said.lines().any(|line| line.contains(key) && line.contains(told));
        assert!(is_named && !said.contains("hunter2"), "{key} = {text}: {said}");
        load_partial(&layers).unwrap();
    }
}

#[test]
fn a_receivers_own_template_is_no_placeholder() {
    let is_refused = |url| crate::config::mistakes::placeholder(url).is_some();
    assert!(!is_refused("https://ntfy.sh/ours?tpl=yes&message={{.type}}"));
    assert!(is_refused("https://ntfy.sh/{{.topic}}") && is_refused("https://ntfy.sh/ours?auth={{token}}"));
}

#[test]
fn a_restore_reads_a_file_with_placeholders() {
    let dir = tempfile::tempdir().unwrap();
    load_for_data(&layers(dir.path(), &FILE.replace("token", "PUT-BACK-1"))).unwrap();
}
