//! `capstan duty` and `capstan duties`, from a running node and from the journal of a stopped one.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use api::{NodeView, Server, Status, Validator, ViewError};
use axum::http::Uri;
use axum::response::Redirect;
use duty::FailureReason;
use journal::{DutyLog, DutyRecord, Outcome, Selection};
use serde_json::Value;
use test_support::http::{background, serve};
use tokio::runtime::Runtime;
use types::{
    BeaconRole, CommitteeId, CommitteeIndex, Epoch, OperatorId, PublicKeyBytes, Slot, ValidatorDuty,
    ValidatorIndex,
};

use crate::support::{Place, nowhere};

/// An attestation of this validator; those of odd validators failed, since operators 3 and 4 are down.
pub fn record(slot: Slot, validator: u64) -> DutyRecord {
    let duty = ValidatorDuty::without_committee(
        BeaconRole::Attester,
        PublicKeyBytes([u8::try_from(validator).unwrap(); 48]),
        ValidatorIndex(validator),
        slot,
    );
    let duty = ValidatorDuty { committee_index: CommitteeIndex(1), ..duty };
    let mut record = DutyRecord::open(Epoch(slot.get() / 8), CommitteeId([2; 32]), &duty).unwrap();
    record.operators = [1, 2, 3, 4].map(OperatorId).to_vec();
    record.own_operator = Some(OperatorId(1));
    record.micros.start = Some(800_000);
    record.heard.prepares = [(OperatorId(1), 900_000), (OperatorId(2), 910_000)].into();
    record.heard.proposals = [(OperatorId(2), 890_000)].into();
    if validator % 2 == 1 {
        let reason = FailureReason::NotDecided;
        record.outcome = Outcome::Failed;
        record.reason = Some(reason.name().to_owned());
        record.room = Some(reason.phase().name().to_owned());
    } else {
        record.outcome = Outcome::Submitted;
        record.micros.submitted = Some(1_200_000);
    }
    record
}

/// A node in slot 70 with two duties in every tenth slot.
struct Node;

impl NodeView for Node {
    async fn status(&self) -> Status {
        Status { slot: 70, ..Status::default() }
    }

    fn validators(&self) -> Vec<Validator> {
        let validator = |number: u64, state: &str| Validator {
            public_key: format!("0x0{number}"),
            index: Some(number),
            state: state.into(),
            because: format!("cause {number}"),
            ..Validator::default()
        };
        vec![validator(6, "ready"), validator(7, "share_unusable")]
    }

    fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        Ok(if slot.get().is_multiple_of(10) { vec![record(slot, 6), record(slot, 7)] } else { Vec::new() })
    }
}

/// A running node, until the runtime is dropped.
fn start(address: &str) -> (Runtime, SocketAddr) {
    start_with(Node, address)
}

fn start_with(node: impl NodeView, address: &str) -> (Runtime, SocketAddr) {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let server = runtime.block_on(Server::bind(address.parse().unwrap())).unwrap();
    let address = server.address();
    runtime.spawn(server.serve(Arc::new(node), std::future::pending()));
    (runtime, address)
}

/// The journal of a stopped node, with two duties in slots 40 and 50.
fn journal(dir: &Path) {
    let log = DutyLog::open(dir).unwrap();
    for slot in [40, 50].map(Slot) {
        log.write(&[record(slot, 6), record(slot, 7)]).unwrap();
    }
}

fn config(place: &Place, port: u16) {
    let nowhere = nowhere();
    let config = format!(
        "data_dir = \"data\"\n[network]\nname = \"mainnet\"\n[execution]\nurls = [\"{nowhere}\"]\n\
         [beacon]\nurls = [\"{nowhere}\"]\n[operator]\nkey_file = \"k\"\n[api]\nport = {port}\n"
    );
    place.write("capstan.toml", &config, 0o644);
}

#[test]
fn a_node_behind_a_redirect_is_asked() {
    let (place, (_node, address)) = (Place::new(), start("127.0.0.1:0"));
    let onward = async move |uri: Uri| Redirect::permanent(&format!("http://{address}{uri}"));
    let url = background(serve(axum::Router::new().fallback(onward)));
    assert_eq!(place.json(&["duty", "40", "--api-url", &url])["duties"].as_array().unwrap().len(), 2);
}

#[test]
fn a_running_node_is_asked() {
    let (place, (_node, address)) = (Place::new(), start("127.0.0.1:0"));
    let url = format!("http://{address}");
    let told = place.run(&["duty", "40", "--api-url", &url]);
    assert_eq!(told.code, 0, "{}", told.stderr);
    for words in [
        "2 duties, 1 submitted and 1 failed",
        "attestation of validator 7 (operators 1, 2, 3 and 4; this node is operator 1): FAILED, not_decided",
        "operators 3 and 4 were not heard at all",
        "0.900 s  sent its prepare",
        FailureReason::NotDecided.advice(),
    ] {
        assert!(told.stdout.contains(words), "{words} in {}", told.stdout);
    }
    let one = place.json(&["duty", "40", "--validator", "7", "--api-url", &url]);
    assert_eq!(one["duties"].as_array().unwrap().len(), 1);
    assert_eq!(one["duties"][0]["account"]["missing"][1]["operator"], 4);

    let recent = place.json(&["duties", "--api-url", &url]);
    assert_eq!(
        (&recent["from_slot"], &recent["to_slot"], &recent["scheduled"]),
        (&7.into(), &70.into(), &14.into())
    );
    let failed = place.json(&[
        "duties",
        "--failed",
        "--from-slot",
        "0",
        "--to-slot",
        "99",
        "--limit",
        "3",
        "--api-url",
        &url,
    ]);
    assert_eq!((&failed["failed"], &failed["left_out"]), (&10.into(), &7.into()));
    assert_eq!(failed["duties"].as_array().unwrap().len(), 3);
    assert_eq!(failed["reasons"][0]["name"], "not_decided");
}

/// A node with 2,500 validators. Each slot has a duty of the first 100, which it gives only as a selection.
struct LargeNode;

impl NodeView for LargeNode {
    async fn status(&self) -> Status {
        Status { slot: 70, ..Status::default() }
    }

    fn validators(&self) -> Vec<Validator> {
        let validator = |number: u64| Validator {
            public_key: format!("0x{number:096x}"),
            index: Some(1_000_000 + number),
            state: "not_yet_active".into(),
            because: "a long cause ".repeat(12),
            owner: Some(types::Address::ZERO.to_string()),
            operators: (1_001..=1_013).collect(),
            ..Validator::default()
        };
        (0..2_500).map(validator).collect()
    }

    fn registered(&self) -> Box<dyn Iterator<Item = api::RegisteredValidator> + Send> {
        Box::new(std::iter::once(api::RegisteredValidator {
            public_key: PublicKeyBytes([0xee; 48]),
            owner: types::Address::ZERO,
            operators: vec![5, 6, 7, 8],
            liquidated: false,
            graffiti: String::new(),
            on_chain: None,
        }))
    }

    fn duties(&self, _: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        Ok(Vec::new())
    }

    fn selected_duties(&self, slot: Slot, selection: &Selection) -> Result<Vec<DutyRecord>, ViewError> {
        // Later slots stand for a journal that must not be read whole.
        if slot > Slot(1_000) && selection.indices.is_empty() && selection.keys.is_empty() {
            return Err(ViewError("every validator's records were asked for".into()));
        }
        Ok((0..100).map(|validator| record(slot, validator)).filter(|one| selection.admits(one)).collect())
    }
}

#[test]
fn a_range_comes_in_pages_and_its_filters_reach_the_journal() {
    let place = Place::new();
    let (_node, address) = start_with(LargeNode, "127.0.0.1:0");
    let ask = |words: String| {
        place.json(&format!("duties --api-url http://{address} {words}").split(' ').collect::<Vec<_>>())
    };
    let all = ask("--from-slot 1 --to-slot 70".to_owned());
    assert_eq!([&all["submitted"], &all["failed"], &all["left_out"]], [3_500, 3_500, 6_960]);
    let key = PublicKeyBytes([7; 48]);
    let two = ask(format!("--from-slot 2001 --to-slot 2070 --validator 6 --validator {key} --role attester"));
    assert_eq!([&two["submitted"], &two["failed"]], [70, 70]);
}

#[test]
fn a_report_has_all_validators_of_the_node_and_no_others() {
    let place = Place::new();
    let (_node, address) = start_with(LargeNode, "127.0.0.1:0");
    place.json(&[
        "report",
        "--api-url",
        &format!("http://{address}"),
        "--to-slot",
        "1",
        "--out",
        "report.tar",
    ]);
    let mut tar = std::process::Command::new("tar");
    let listed = tar.arg("-xOf").arg(place.path("report.tar")).arg("capstan-report/validators.json").output();
    let listed = String::from_utf8(listed.unwrap().stdout).unwrap();
    let found: api::Validators = serde_json::from_str(&listed).unwrap();
    assert!(found.validators.iter().map(|one| one.index).eq((1_000_000..1_002_500).map(Some)));
    assert_eq!((found.total, found.next), (2_500, None));
    assert!(!listed.contains("eeeeeeee"));
}

#[test]
fn the_list_of_validators_fits_a_terminal() {
    let (_node, address) = start_with(LargeNode, "127.0.0.1:0");
    let told = Place::new().run(&["validators", "--api-url", &format!("http://{address}")]).stdout;
    assert!(told.lines().all(|line| line.len() <= 120), "{told}");
    assert!(told.contains(&format!("0x{:096x}   1000099", 99)) && told.contains("1013"), "{told}");
}

#[test]
fn the_validators_of_a_running_node_are_listed_with_their_states() {
    let (place, (_node, address)) = (Place::new(), start("127.0.0.1:0"));
    let url = format!("http://{address}");
    let told = place.run(&["validators", "--limit", "1", "--api-url", &url]);
    assert_eq!(told.code, 0, "{}", told.stderr);
    for words in ["2 validators", "0x06", "ready", "more: --after 0x06"] {
        assert!(told.stdout.contains(words), "{words} in {}", told.stdout);
    }
    let one = place.json(&["validators", "--state", "share_unusable", "--api-url", &url]);
    assert_eq!((&one["total"], &one["validators"][0]["because"]), (&1.into(), &"cause 7".into()));
    let wrong = place.run(&["validators", "--limit", "0", "--api-url", &url]);
    assert!(wrong.code == 1 && wrong.stderr.contains("1 to 1000"), "{}", wrong.stderr);
    journal(&place.path("data"));
    let stopped = place.run(&["validators", "--data-dir", "data"]);
    assert!(
        stopped.code == 2 && stopped.stderr.contains("only available from a running node"),
        "{}",
        stopped.stderr
    );
}

#[test]
fn the_journal_of_a_stopped_node_is_read() {
    let place = Place::new();
    journal(&place.path("data"));
    let told = place.json(&["duty", "50", "--data-dir", "data"]);
    assert_eq!(told["source"], "the journal in data");
    assert_eq!(told["duties"][1]["reason"], "not_decided");
    let sum = place.json(&["duties", "--data-dir", "data"]);
    assert_eq!((&sum["to_slot"], &sum["submitted"], &sum["failed"]), (&50.into(), &2.into(), &2.into()));
}

#[test]
fn with_a_configuration_the_node_is_asked_and_the_journal_read_when_it_does_not_run() {
    let place = Place::new();
    journal(&place.path("data"));
    let (node, address) = start("127.0.0.1:0");
    config(&place, address.port());
    let running = place.json(&["duty", "60", "--config", "capstan.toml"]);
    assert!(running["source"].as_str().unwrap().starts_with("the node at http://127.0.0.1:"));
    drop(node);
    let stopped = place.run(&["duty", "50", "--config", "capstan.toml", "--json"]);
    assert_eq!(stopped.code, 0, "{}", stopped.stderr);
    assert!(
        stopped.stderr.contains("no response from the node at")
            && stopped.stderr.contains("reading the journal"),
        "{}",
        stopped.stderr
    );
    assert!(
        serde_json::from_str::<Value>(&stopped.stdout).unwrap()["source"]
            .as_str()
            .unwrap()
            .starts_with("the journal in")
    );
}

#[test]
fn a_stopped_node_has_no_status_and_its_journal_is_left_alone() {
    let place = Place::new();
    let (node, address) = start("127.0.0.1:0");
    config(&place, address.port());
    drop(node);
    let codes = || {
        ["status", "validators"].map(|command| {
            let ended = place.run(&[command, "--config", "capstan.toml"]);
            assert!(!ended.stderr.contains("journal"), "{}", ended.stderr);
            assert!(ended.code != 1 || !ended.stderr.contains("--config"), "{}", ended.stderr);
            ended.code
        })
    };
    assert_eq!(codes(), [1, 1], "before the first start");
    journal(&place.path("data"));
    assert_eq!(codes(), [1, 1]);
    let _unresponsive = DutyLog::open(&place.path("data")).unwrap();
    assert_eq!(codes(), [3, 3]);
}

#[test]
fn what_cannot_be_told_says_why() {
    let place = Place::new();
    journal(&place.path("data"));
    let failing = |args: &[&str], code: i32, words: &[&str]| {
        let ended = place.run(args);
        assert_eq!(ended.code, code, "{args:?}: {}", ended.stderr);
        for words in words {
            assert!(ended.stderr.contains(words), "{words} in {}", ended.stderr);
        }
    };
    failing(&["duty", "45", "--data-dir", "data"], 1, &["no duties for slot 45"]);
    failing(&["duty", "51", "--data-dir", "data"], 1, &["the latest slot is 50"]);
    failing(&["duty", "50", "--validator", "9", "--data-dir", "data"], 1, &["none for that validator"]);
    failing(&["duty", "50", "--data-dir", "absent"], 2, &["no duty journal in absent"]);
    assert!(!place.path("absent").exists(), "looking creates nothing");
    failing(&["duty", "50", "--validator", "x", "--data-dir", "data"], 2, &["expected a validator index"]);
    failing(&["duties", "--role", "x", "--data-dir", "data"], 2, &["sync_committee_contribution"]);
    failing(&["duties", "--from-slot", "51", "--data-dir", "data"], 2, &["after the last slot, 50"]);
    failing(
        &["duties", "--from-slot", "0", "--to-slot", "9000", "--data-dir", "data"],
        2,
        &["split the range"],
    );
    failing(
        &["duty", "50", "--api-url", nowhere()],
        1,
        &["--data-dir", &format!("no response from the node at {}", nowhere())],
    );
    failing(&["duty", "50", "--api-url", "nonsense"], 2, &["is not a valid URL"]);
    let _running = DutyLog::open(&place.path("data")).unwrap();
    failing(&["duty", "50", "--data-dir", "data"], 3, &["a node is running on data"]);
}
