//! Receipt proofs on their way from a client with the history, through a file, to a node that serves them.

use api_client::checkpoints::{Source, Sources};
use checkpoint::ProofReader;
use serde_json::{Value, json};
use test_support::http::background;

use super::{Node, Pruned, SERVE, has};

fn counts(proven: u64) -> Value {
    json!({ "registrations": 2, "proven_registrations": proven, "fee_recipients": 0, "proven_fee_recipients": 0 })
}

#[test]
fn proofs_are_read_for_a_file_and_passed_on_by_an_observer_that_began_from_it() {
    let (world, mut old, mut new) = (Pruned::start(), Node::new(), Node::new());
    old.start(&world.whole, "");
    world.registry(&old);
    old.stop();
    assert!(!old.place.path("data/proofs").exists(), "a node that does not serve collects none");

    // Its client has been pruned since.
    old.start(&world.chain.url, "");
    world.registry(&old);
    let bare = old.place.run(&["checkpoint", "write", "--config", "capstan.toml", "--out", "bare"]);
    assert_eq!(bare.code, 0, "{}", bare.stderr);
    has(&bare.stdout, "0 of 2 registrations");
    has(&bare.stderr, "execution.history_urls");
    assert!(std::fs::read(old.place.path("bare")).unwrap().starts_with(b"capstan-ckpt\x01"));

    old.start(&world.chain.url, &format!("history_urls = [\"{}\"]\n", world.whole));
    world.registry(&old);
    let written = old.write(&new.place.path("file"));
    let shown = old.place.json(&["checkpoint", "show", "bare"])["checkpoints"][0].take();
    assert_eq!((&shown["proofs"], &written["proofs"]), (&counts(0), &counts(2)));
    assert_eq!(shown["digest"], written["digest"]);

    let config =
        format!("[checkpoint]\nsources = [\"file\"]\ndigest = {}\nserve = true\n", written["digest"]);
    new.start(&world.chain.url, &config);
    assert_eq!(world.wait_for_offer(&new), written);
    let (block, source) = (written["block"].as_u64().unwrap(), new.url().parse::<Source>().unwrap());
    let (sources, to) = (Sources::own_node(new.url().parse().unwrap()), new.place.path("stream"));
    let fetch = |operator| {
        let (sources, source, to) = (sources.clone(), source.clone(), to.clone());
        background(async move { sources.proofs(&source, block, operator, &to).await })
    };
    has(fetch(99).unwrap_err(), "no proofs for this operator");
    fetch(1).unwrap();
    let proofs: Vec<_> = ProofReader::new(std::fs::File::open(&to).unwrap()).collect();
    assert!(!proofs.is_empty());
    for proof in proofs {
        let header =
            world.chain.rpc.call("eth_getBlockByNumber", &json!([format!("{:#x}", proof.block), false]));
        proof.verify(header["receiptsRoot"].as_str().unwrap().parse().unwrap()).unwrap();
    }
}

#[test]
fn a_serving_node_collects_on_the_terms_of_the_audit() {
    let (world, mut node) = (Pruned::start(), Node::new());
    let hosted = format!("{}?key=1", world.whole);
    for (url, pace) in [(&hosted, ""), (&world.whole, "audit_requests_per_s = 0\n")] {
        node.start(url, &format!("{pace}{SERVE}"));
        let is_told = || node.log().contains("receipt proofs are not collected");
        node.until("/v1/checkpoints", |offers| is_told() || offers["checkpoints"][0]["proofs"].is_object());
        assert!(!node.place.path("data/proofs").exists(), "{url} {pace}");
    }
    node.start(&hosted, &format!("audit_requests_per_s = 100\n{SERVE}"));
    assert_eq!(world.wait_for_offer(&node)["proofs"], counts(2));
}
