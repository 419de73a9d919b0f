//! `[signer]` and `capstan signer`.

use super::{Node, ended};
use crate::node;
use crate::run::{check, finding, place};
use crate::support::{Place, nowhere};

const KEY_FILE: &str = "key_file = \"operator.json\"\npassword_file = \"operator.pass\"\n";
const SOCKET: &str = "[signer]\nsocket = \"signer.sock\"\n";

fn public_key(place: &Place) -> String {
    format!(
        "public_key = {}\n",
        place.json(&["operator", "key", "show", "--key", "operator.json"])["public_key"]
    )
}

fn signer<'a>(place: &'a Place, more: &str) -> Node<'a> {
    let line =
        format!("signer --network network.toml --password-file operator.pass --socket signer.sock {more}");
    Node::with(place, &line.split(' ').collect::<Vec<_>>())
}

#[test]
fn what_cannot_work_with_a_signer_is_refused_with_its_remedy() {
    let place = place(nowhere());
    let (alone, public) = (std::fs::read_to_string(place.path("capstan.toml")).unwrap(), public_key(&place));
    let file = |name: &str| {
        format!("\"{}/../../orchestration/signer/certificates/{name}\"", env!("CARGO_MANIFEST_DIR"))
    };
    let address = format!("{public}[signer]\naddress = \"{}\"\n", nowhere());
    let tls = format!(
        "{address}ca_file = {}\ncert_file = {}\nkey_file = {}\n",
        file("ca.pem"),
        file("node.pem"),
        file("node.key")
    );
    let web3signer = |url: String| format!("{KEY_FILE}[signer]\nweb3signer_url = \"{url}\"\n");
    for (lines, said) in [
        (format!("{KEY_FILE}{public}{SOCKET}"), "can decrypt every share"),
        (SOCKET.to_owned(), "requires operator.public_key"),
        (public.clone(), "requires signer.address or signer.socket"),
        (format!("public_key = \"0x12\"\n{SOCKET}"), "copy the public key"),
        (format!("{public}{SOCKET}[dkg]\nenabled = true\n"), "capstan dkg operator"),
        (format!("{public}{SOCKET}[observer]\noperators = [\"1\"]\n"), "an observer has no operator"),
        (format!("{address}socket = \"signer.sock\"\n"), "keep one"),
        (address, "requires signer.ca_file"),
        (tls.replace("ca.pem", "node.key"), "signer.ca_file"),
        (tls.replace("node.key", "signer.key"), "certificate for the given key"),
        (tls, "must be HOST:PORT"),
        (web3signer(nowhere().replace("//", "//user:secret@")), "without user"),
        (web3signer(nowhere().replace("http:", "https:")), "requires signer.cert_file"),
    ] {
        place.write("capstan.toml", &alone.replace(KEY_FILE, &lines), 0o644);
        let (code, error) = ended(&place);
        assert!(code == 2 && error.contains(said) && !error.contains("secret"), "{said}: {error}");
    }
}

#[test]
fn a_signer_waits_for_a_command_that_has_its_database_open() {
    let place = place(nowhere());
    crate::history::signed(&place.path("signer"), 7, &[20]);
    let held = store::HistoryDb::open(&place.path("signer")).unwrap();
    let mut signer = signer(&place, "--key operator.json --data-dir signer");
    signer.until("waiting for another process to close the database");
    drop(held);
    signer.until("ready to sign");
}

#[test]
fn a_node_waits_for_its_signer_and_refuses_that_of_another_operator() {
    let place = place(&node::start());
    let alone = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &alone.replace(KEY_FILE, &(public_key(&place) + SOCKET)), 0o644);
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    while node.status()["signer"].is_null() {}
    assert!(node.why_not_ready().contains("signer.sock is down"));
    assert!(node.get("/metrics").contains("capstan_signer_up 0"));

    let (code, log) = signer(&place, "--key operator.json --data-dir data").end();
    assert!(code == 2 && log.contains("is a node's data directory"), "{log}");
    let own = signer(&place, "--key operator.json --data-dir own");
    node.until("the signer is up");
    assert!(!node.why_not_ready().contains("signer"));
    assert!(place.run(&["status", "--config", "capstan.toml"]).stdout.contains("signer.sock, up"));
    assert_eq!(finding(&check(&place, &[]).1, "signer")["ok"], true);
    let saved = place.run(&["backup", "--config", "capstan.toml", "--out", "backup.tar"]);
    assert!(
        saved.code == 0 && saved.stderr.contains("operator key is on the remote signer"),
        "{}",
        saved.stderr
    );
    own.stop();
    node.stop();

    place.json(&["operator", "key", "new", "--out", "other.json", "--password-file", "operator.pass"]);
    let mut other = signer(&place, "--key other.json --data-dir other");
    other.until("ready to sign");
    let (code, error) = ended(&place);
    assert!(code == 3 && error.contains("another operator key"), "{error}");
}

#[test]
fn a_signer_does_not_begin_a_lost_history_anew() {
    let place = place(nowhere());
    let mut first = signer(&place, "--key operator.json --data-dir own");
    first.until("ready to sign");
    first.stop();
    std::fs::remove_file(place.path("own/history.redb")).unwrap();
    let (code, log) = signer(&place, "--key operator.json --data-dir own").end();
    assert!(
        code == 3
            && log.contains("slashing protection database is missing")
            && log.contains("empty data directory"),
        "{log}"
    );
}

const PLAIN: &str = "signing with plain blst";
const FAST: &str = "signing with fast arithmetic";

#[test]
fn a_signer_takes_the_fast_arithmetic_only_on_request() {
    let place = place(nowhere());
    for (flags, is_fast) in [("", false), (" --fast-arithmetic", true)] {
        let (_, log) = signer(&place, &format!("--key absent.json --data-dir own{flags}")).end();
        assert_eq!((log.contains(FAST), log.contains(PLAIN)), (is_fast, !is_fast), "{flags}: {log}");
    }
}

#[test]
fn a_node_takes_the_fast_arithmetic_only_on_request() {
    let place = place(&node::start());
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    for (setting, said) in [("", PLAIN), ("fast_arithmetic = true", FAST)] {
        place.write("capstan.toml", &format!("{config}\n[safety]\n{setting}\n"), 0o644);
        let mut node = Node::start(&place);
        let line = node.until("signing with ");
        assert!(line.contains(said), "{setting}: {line}");
        node.stop();
    }
}
