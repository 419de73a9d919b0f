//! The interface over a real socket.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod bad_day;
mod contract;
mod description;
mod ports;
mod reference;

use std::sync::Arc;

use api::{
    Balance, Clock, Doppelganger, Duties, Fork, Identity, NodeView, Peer, Peers, Problems, Reason, Reasons,
    RegistrationDifference, RegistryAge, Safety, Server, SlotSummary, Slots, Status, Validator, Validators,
    ViewError,
};
use journal::{DutyRecord, Figures, Micros, Outcome};
use types::{
    BeaconRole, CommitteeId, CommitteeIndex, Epoch, OperatorId, PublicKeyBytes, Round, RunnerRole, Slot,
    ValidatorDuty, ValidatorIndex,
};

/// An attestation of validator 7.
fn record(slot: Slot) -> DutyRecord {
    let duty = ValidatorDuty::without_committee(
        BeaconRole::Attester,
        PublicKeyBytes([1; 48]),
        ValidatorIndex(7),
        slot,
    );
    let duty = ValidatorDuty { committee_index: CommitteeIndex(1), ..duty };
    DutyRecord::open(Epoch(slot.get() / 8), CommitteeId([2; 32]), &duty).unwrap()
}

/// A clock that is behind, one validator under observation, one operator that registers with another gas
/// limit.
fn safety() -> Safety {
    Safety {
        clock: Clock { ahead_millis: Some(-212), error_millis: 9, is_off: true },
        registry: RegistryAge { seconds: Some(400), limit_seconds: 384, is_too_old: true },
        doppelganger: Some(Doppelganger { under_observation: 1, alive: 0 }),
        registrations_differ: vec![RegistrationDifference {
            operator: 3,
            differs: "gas_limit".to_owned(),
            theirs: "gas limit 30000000".to_owned(),
            validator: "0x07".to_owned(),
            slot: 9,
            count: 2,
        }],
        blocks_with_other_fee_recipient: 5,
        wrong_blocks: vec![api::WrongBlocks { leader: 4, flaw: "unpaid".to_owned(), count: 2 }],
        brake: api::SlashingBrake {
            release: api::BrakeRelease::Manual.into(),
            stopped: vec![api::StoppedOwner {
                owner: "0x0a".to_owned(),
                slashed: vec!["0x07".to_owned()],
                double_voted: vec!["0x09".to_owned()],
                validators: 3,
                until_epoch: None,
            }],
            unconfirmed: vec!["0x08".to_owned()],
        },
    }
}

fn fork() -> Fork {
    Fork {
        fork: "heze".to_owned(),
        epoch: 500_000,
        begins_at: 1_798_824_023,
        date: "Fri, 01 Jan 2027 17:20:23 GMT".to_owned(),
        problem: "unknown".into(),
        detail: "upgrade".to_owned(),
        is_urgent: true,
    }
}

struct Node;

impl NodeView for Node {
    async fn status(&self) -> Status {
        Status {
            network: "local".to_owned(),
            duties: Balance { scheduled: 3, submitted: 2, failed: 0, running: 1, not_selected: 5 },
            refused: [("WrongDomain".to_owned(), 4)].into(),
            dropped: [("operator_mailbox_full".to_owned(), 1)].into(),
            safety: safety(),
            signer: Some(api::Signer {
                is_up: true,
                round_trip_micros: Some(1_500),
                shares_missing: 2,
                refused: 4,
                ..api::Signer::default()
            }),
            standby: Some(api::Standby {
                fenced: 3,
                machines: vec![api::StandbyMachine::default()],
                ..Default::default()
            }),
            forks: vec![fork()],
            ..Status::default()
        }
    }

    fn owners(&self) -> Vec<api::Owner> {
        vec![api::Owner::default()]
    }

    /// Five validators, the third of which has a share that cannot be used.
    fn validators(&self) -> Vec<Validator> {
        let validator = |number: u64| Validator {
            public_key: format!("0x0{number}ab"),
            index: Some(number + 100),
            state: if number == 3 { "share_unusable" } else { "ready" }.into(),
            ..Validator::default()
        };
        (1..=5).rev().map(validator).collect()
    }

    fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        if slot == Slot(13) {
            return Err(ViewError("a damaged row".into()));
        }
        let mut record = record(slot);
        record.outcome = Outcome::Submitted;
        record.micros.start = Some(5);
        record.heard.prepares.insert(OperatorId(3), 7);
        Ok(vec![record])
    }

    fn reasons(&self) -> Reasons {
        let told = Reason { phase: "consensus".into(), meaning: "No.".into(), advice: "Wait.".into() };
        Reasons { reasons: [("not_decided".to_owned(), told)].into() }
    }

    fn figures(&self) -> Figures {
        let (mut figures, mut record) = (Figures::default(), record(Slot(9)));
        record.operators = [1, 2, 3, 4].map(OperatorId).to_vec();
        record.round = Some(Round(2));
        record.micros = Micros {
            start: Some(1_000_000),
            proposal: Some(1_010_000),
            decided: Some(1_050_000),
            submitted: Some(1_100_000),
            ..Micros::default()
        };
        record.heard.prepares = [1, 2, 3].map(|operator| (OperatorId(operator), 1_020_000)).into();
        figures.measure(RunnerRole::Committee, &record);
        record.outcome = Outcome::Failed;
        record.reason = Some("not_decided".to_owned());
        figures.end(&record);
        figures.warn(record.role, "wrong_head");
        figures.include(record.role);
        figures
    }

    fn newest_rewards(&self) -> Option<(Epoch, api::Sums)> {
        Some((Epoch(1), api::Sums::of_one(Some(api::Amounts::default()))))
    }

    fn identity(&self) -> Identity {
        Identity {
            peer_id: "16Uiu2HAm".to_owned(),
            addresses: vec!["/ip4/127.0.0.1/tcp/13001".to_owned()],
            subnets: "00".repeat(16),
            version: "0.1.0".to_owned(),
        }
    }

    fn problems(&self) -> Problems {
        Problems { execution: Some("it is syncing".to_owned()), ..Problems::default() }
    }

    async fn peers(&self) -> Peers {
        let peer = Peer {
            id: "16Uiu2HAm4Ms862Gnqafssgvik4JJ1LuqWMcKNipq4nm2UaoLRbeP".into(),
            direction: Some("inbound".into()),
            state: api::PeerState::Disconnected("bad_score".into()),
            score: Some(-16_000.0),
            rejected: 20,
            last_rejection: Some("SignatureVerification".into()),
            subnets: vec![36, 114],
            ..Peer::default()
        };
        let connected = |number: u8| Peer {
            id: format!("peer-{number}"),
            address: Some(format!("/ip4/127.0.0.{number}/tcp/1")),
            node_version: Some("v2.3.7".into()),
            direction: Some(if number == 1 { "inbound" } else { "outbound" }.into()),
            state: api::PeerState::Connected,
            subnets: vec![0, 9, 127],
            mesh: if number == 3 { Vec::new() } else { vec![9] },
            ..Peer::default()
        };
        Peers { peers: [peer].into_iter().chain((1..=3).map(connected)).collect() }
    }
}

async fn start() -> String {
    serve(Node).await
}

async fn serve(node: impl NodeView) -> String {
    // The client is built without a default; the process chooses, as the binary does.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let server = Server::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
    let base = format!("http://{}", server.address());
    tokio::spawn(server.serve(Arc::new(node), std::future::pending()));
    base
}

async fn get(url: String) -> (u16, String) {
    let answer = reqwest::get(url).await.unwrap();
    (answer.status().as_u16(), answer.text().await.unwrap())
}

#[tokio::test]
async fn the_status_and_its_sums() {
    let base = start().await;
    let (code, body) = get(format!("{base}/v1/status")).await;
    assert_eq!(code, 200);
    let status: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!(status["network"], "local");
    assert_eq!(status["duties"]["running"], 1);
    let (code, text) = get(format!("{base}/metrics")).await;
    assert_eq!(code, 200);
    assert!(text.contains("capstan_duties{outcome=\"submitted\"} 2"), "{text}");
    assert!(text.contains("capstan_duties{outcome=\"not_selected\"} 5"), "{text}");
    assert!(text.contains("capstan_gossip_refused{reason=\"WrongDomain\"} 4"), "{text}");
    assert_eq!(status["duties"]["not_selected"], 5);
}

#[tokio::test]
async fn what_the_guards_found_is_in_the_status_and_the_metrics() {
    let base = start().await;
    let (_, text) = get(format!("{base}/metrics")).await;
    for line in [
        "capstan_clock_ahead_milliseconds -212",
        "capstan_clock_off 1",
        "capstan_signer_up 1",
        "capstan_signer_round_trip_seconds 0.0015",
        "capstan_signer_shares{state=\"missing\"} 2",
        "capstan_signer_requests_total{outcome=\"refused\"} 4",
        "capstan_standby_lease_held 0",
        "capstan_standby_spare_machines 1",
        "capstan_standby_fenced_total 3",
        "capstan_registry_age_seconds 400",
        "capstan_registry_too_old 1",
        "capstan_slashing_brake_engaged{owner=\"0x0a\"} 1",
        "capstan_slashings_unconfirmed 1",
        "capstan_blocks_with_other_fee_recipient 5",
        "capstan_validators_under_observation 1",
        "capstan_registrations_differ{operator=\"3\",differs=\"gas_limit\"} 2",
    ] {
        assert!(text.lines().any(|other| other == line), "{line} is missing in {text}");
    }
    let (_, text) = get(format!("{base}/v1/status")).await;
    let status: Status = serde_json::from_str(&text).unwrap();
    assert_eq!(status.safety, safety());
}

#[tokio::test]
async fn a_fork_that_the_node_cannot_follow_is_in_the_status_and_the_metrics() {
    let base = start().await;
    let (_, text) = get(format!("{base}/metrics")).await;
    let line = "capstan_fork_problem_begins_seconds{fork=\"heze\",problem=\"unknown\"} 1798824023";
    assert!(text.lines().any(|other| other == line), "{text}");
    let (_, text) = get(format!("{base}/v1/status")).await;
    let status: Status = serde_json::from_str(&text).unwrap();
    assert_eq!(status.forks, [fork()]);
}

/// ssv 2.3's names and labels where it has them (`ssv` observability).
#[tokio::test]
async fn the_figures_of_the_ledger_are_metrics() {
    let (_, text) = get(format!("{}/metrics", start().await)).await;
    for line in [
        "# TYPE capstan_duties_ended counter",
        "capstan_duties_ended_total{role=\"attester\",outcome=\"failed\",reason=\"not_decided\"} 1",
        "capstan_duties_included_total{role=\"attester\"} 1",
        "capstan_duty_warnings_total{role=\"attester\",warning=\"wrong_head\"} 1",
        "# TYPE capstan_duty_station_seconds histogram",
        "capstan_duty_station_seconds_bucket{le=\"1.0\",station=\"start\",ssv_runner_role=\"COMMITTEE\"} 1",
        "capstan_duty_station_seconds_bucket{le=\"0.75\",station=\"start\",ssv_runner_role=\"COMMITTEE\"} 0",
        "ssv_runner_consensus_duration_seconds_sum{ssv_runner_role=\"COMMITTEE\",ssv_validator_duty_round=\"2\"} 0.05",
        "ssv_runner_duty_duration_seconds_bucket{le=\"0.1\",ssv_runner_role=\"COMMITTEE\",ssv_validator_duty_round=\"2\"} 1",
        "ssv_runner_duty_duration_seconds_bucket{le=\"+Inf\",ssv_runner_role=\"COMMITTEE\",ssv_validator_duty_round=\"2\"} 1",
        "ssv_validator_stage_duration_seconds_sum{ssv_validator_stage=\"prepare\",ssv_runner_role=\"COMMITTEE\",ssv_validator_duty_round=\"2\"} 0.01",
    ] {
        assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
    }
    assert!(text.ends_with("# EOF\n"));
}

#[tokio::test]
async fn duties_of_a_span_of_slots() {
    let base = start().await;
    let (code, body) = get(format!("{base}/v1/duties?from_slot=40&to_slot=41")).await;
    assert_eq!(code, 200);
    let duties: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!(duties["duties"].as_array().unwrap().len(), 2);
    assert_eq!(duties["duties"][1]["slot"], 41);
    assert_eq!(duties["duties"][0]["role"], "attester");
    assert_eq!(duties["duties"][0]["micros"]["start"], 5);
    assert!(duties["duties"][0]["micros"]["submitted"].is_null());
    assert_eq!(duties["duties"][0]["heard"]["prepares"]["3"], 7);
    assert!(duties["duties"][0]["included"].is_null());
    assert_eq!(duties["balance"]["scheduled"], 3);
}

#[tokio::test]
async fn duties_are_filtered_and_come_in_pages() {
    let base = start().await;
    let ask = async |query: &str| -> Duties {
        let (code, body) = get(format!("{base}/v1/duties?from_slot=40&to_slot=44{query}")).await;
        assert_eq!(code, 200, "{body}");
        serde_json::from_str(&body).unwrap()
    };
    let slots = |answer: &Duties| -> Vec<u64> { answer.duties.iter().map(|one| one.slot.get()).collect() };
    let first = ask("&limit=2").await;
    assert_eq!((slots(&first), first.next.as_deref()), (vec![40, 41], Some("41-7-attester")));
    let second = ask("&limit=3&after=41-7-attester").await;
    assert_eq!((slots(&second), second.next), (vec![42, 43, 44], None));
    let key = "01".repeat(48);
    for (query, count) in [
        ("&validator=7", 5),
        (&*format!("&validator=0x{key}"), 5),
        ("&validator=8", 0),
        ("&role=attester&outcome=submitted", 5),
        ("&role=proposer", 0),
        ("&outcome=failed", 0),
        (&*format!("&committee={}", "02".repeat(32)), 5),
    ] {
        assert_eq!(ask(query).await.duties.len(), count, "{query}");
    }
    for (query, words) in [
        ("&role=cook", "attester"),
        ("&outcome=well", "submitted"),
        ("&after=x", "next"),
        ("&limit=0", "1 to"),
        ("&limit=many", "optional: validator"),
    ] {
        let (code, body) = get(format!("{base}/v1/duties?from_slot=40&to_slot=44{query}")).await;
        assert!(code == 400 && body.contains(words), "{query}: {body}");
    }
}

#[tokio::test]
async fn slots_are_told_in_numbers() {
    let base = start().await;
    let (code, body) = get(format!("{base}/v1/slots?from_slot=40&to_slot=41")).await;
    assert_eq!(code, 200, "{body}");
    let answer: Slots = serde_json::from_str(&body).unwrap();
    let summary = |slot| SlotSummary { slot, epoch: Some(5), submitted: 1, ..SlotSummary::default() };
    assert_eq!(answer.slots, [summary(40), summary(41)]);
    assert_eq!(get(format!("{base}/v1/slots?from_slot=40")).await.0, 400);
    assert_eq!(get(format!("{base}/v1/slots?from_slot=40&to_slot=41&x=1")).await.0, 400);
    let (_, body) = get(format!("{base}/v1/reasons")).await;
    let answer: Reasons = serde_json::from_str(&body).unwrap();
    assert_eq!(answer.reasons["not_decided"].phase, "consensus");
}

#[tokio::test]
async fn validators_come_in_pages_and_by_state_key_or_number() {
    let base = start().await;
    let ask = async |query: &str| -> Validators {
        let (code, body) = get(format!("{base}/v1/validators{query}")).await;
        assert_eq!(code, 200, "{body}");
        serde_json::from_str(&body).unwrap()
    };
    let keys = |answer: &Validators| -> Vec<u64> {
        answer.validators.iter().map(|one| one.index.unwrap() - 100).collect()
    };
    let first = ask("?limit=2").await;
    assert_eq!((keys(&first), first.total, first.next.as_deref()), (vec![1, 2], 5, Some("0x02ab")));
    let second = ask("?limit=3&after=0x02AB").await;
    assert_eq!((keys(&second), second.total, second.next), (vec![3, 4, 5], 5, None));
    for query in ["?state=share_unusable", "?validator=103", "?validator=03AB", "?validator=0x03ab"] {
        let found = ask(query).await;
        assert_eq!((keys(&found), found.total), (vec![3], 1), "{query}");
    }
    assert_eq!(ask("").await.validators.len(), 5);
    for (query, words) in [
        ("?limit=0", "1 to 1000"),
        ("?limit=1001", "next"),
        ("?state=well", "share_unusable"),
        ("?sate=ready", "parameters: state"),
    ] {
        let (code, body) = get(format!("{base}/v1/validators{query}")).await;
        assert!(code == 400 && body.contains(words), "{query}: {body}");
    }
    let (_, text) = get(format!("{base}/metrics")).await;
    for line in [
        "capstan_validators{state=\"ready\"} 4",
        "capstan_validators{state=\"removed\"} 0",
        "capstan_validator_not_ready{validator=\"0x03ab\",state=\"share_unusable\"} 1",
    ] {
        assert!(text.lines().any(|other| other == line), "{line} is missing in {text}");
    }
}

#[tokio::test]
async fn a_peer_that_misbehaved_and_the_reason() {
    let (code, body) = get(format!("{}/v1/peers", start().await)).await;
    assert_eq!(code, 200);
    let answer: serde_json::Value = serde_json::from_str(&body).unwrap();
    let peer = &answer["peers"][0];
    assert_eq!(peer["state"], "disconnected: bad_score");
    assert_eq!((&peer["score"], &peer["rejected"]), (&(-16_000.0).into(), &20.into()));
    assert_eq!(peer["last_rejection"], "SignatureVerification");
    assert_eq!(peer["subnets"], serde_json::json!([36, 114]));
    assert_eq!(peer["mesh"], serde_json::json!([]));
}

/// Shapes of `ssv api/handlers/node`.
#[tokio::test]
async fn the_tools_of_the_go_node_find_their_routes() {
    let base = start().await;
    let ask = async |path: &str| -> serde_json::Value {
        let (code, body) = get(format!("{base}/v1/node/{path}")).await;
        assert_eq!(code, 200, "{body}");
        serde_json::from_str(&body).unwrap()
    };
    let identity = ask("identity").await;
    assert_eq!(identity["subnets"].as_str().unwrap().len(), 32);
    let peers = ask("peers").await;
    assert_eq!(peers.as_array().unwrap().len(), 3, "the one that is gone does not count");
    assert_eq!(peers[0]["connections"][0]["direction"], "Inbound");
    assert_eq!(peers[0]["subnets"], "01020000000000000000000000000080");
    let topics = ask("topics").await;
    assert_eq!(topics["all_peers"].as_array().unwrap().len(), 3);
    assert_eq!(
        topics["peers_by_topic"],
        serde_json::json!([{ "topic": "9", "peers": ["peer-1", "peer-2"] }])
    );
    let health = ask("health").await;
    assert_eq!(
        (&health["p2p"], &health["beacon_node"]),
        (&"bad: not enough connected peers".into(), &"good".into())
    );
    assert_eq!(
        (&health["execution_node"], &health["advanced"]["inbound_conns"]),
        (&"bad: it is syncing".into(), &1.into())
    );
    let (_, text) = get(format!("{base}/metrics")).await;
    for line in [
        "ssv_p2p_peers_connected 3",
        "ssv_p2p_connections_active{ssv_p2p_connection_direction=\"outbound\"} 2",
        "ssv_p2p_peers_per_version{ssv_node_version=\"v2.3.7\"} 3",
        "ssv_p2p_peers_per_topic{ssv_p2p_topic_name=\"9\"} 2",
        "ssv_cl_sync_status{ssv_cl_sync_status=\"unknown\"} 1",
        "ssv_el_sync_status{ssv_el_status=\"failure\"} 1",
        "ssv_doppelganger_validators_state{ssv_doppelganger_validators_unsafe=\"true\"} 1",
    ] {
        assert!(text.lines().any(|other| other == line), "{line} is missing in {text}");
    }
}

#[tokio::test]
async fn the_page_comes_with_its_files_and_loads_nothing_else() {
    let base = start().await;
    let (code, page) = get(format!("{base}/")).await;
    assert_eq!(code, 200);
    let named = page.split(['"', '\'']).filter(|name| name.ends_with(".mjs") || name.ends_with(".css"));
    let mut files = 0;
    for name in named {
        let answer = reqwest::get(format!("{base}/{name}")).await.unwrap();
        let header = |key: &str| answer.headers()[key].to_str().unwrap().to_owned();
        assert!(header("content-type").starts_with("text/") && answer.status().is_success(), "{name}");
        assert!(header("content-security-policy").contains("default-src 'none'"));
        files += 1;
    }
    assert!(files >= 5, "{files}");
}

#[tokio::test]
async fn a_service_manager_reads_the_code_alone() {
    let base = start().await;
    assert_eq!(get(format!("{base}/livez")).await.0, 200);
    let (code, body) = get(format!("{base}/readyz")).await;
    assert!(code == 503 && body.contains("not_ready_because"), "{body}");
}

#[tokio::test]
async fn a_bad_question_is_told_what_is_wrong() {
    let base = start().await;
    for (query, words) in [
        ("", "are required"),
        ("?from_slot=1", "are required"),
        ("?from_slot=9&to_slot=8", "must not be after"),
        ("?from_slot=0&to_slot=64", "at most 64"),
        ("?from_slot=0&to_slot=18446744073709551615", "at most 64"),
        ("?from_slot=x&to_slot=1", "(slot numbers, each given once)"),
        ("?from_slot=-1&to_slot=1", "(slot numbers, each given once)"),
        ("?from_slot=1&from_slot=2&to_slot=3", "(slot numbers, each given once)"),
    ] {
        let (code, body) = get(format!("{base}/v1/duties{query}")).await;
        assert_eq!(code, 400);
        let error: serde_json::Value = serde_json::from_str(&body).unwrap();
        assert!(error["error"].as_str().unwrap().contains(words), "{body}");
    }
    assert_eq!(get(format!("{base}/v1/duties?from_slot=0&to_slot=63")).await.0, 500);
    assert_eq!(get(format!("{base}/v1/duties?from_slot=14&to_slot=77")).await.0, 200);
    assert_eq!(get(format!("{base}/v2/status")).await.0, 404);
    let posted = reqwest::Client::new().post(format!("{base}/v1/status")).send().await.unwrap();
    assert_eq!(posted.status().as_u16(), 405);
    assert!(posted.text().await.unwrap().contains("method not allowed"));
}

#[tokio::test]
async fn a_stopped_server_gives_its_port_back_and_a_taken_port_is_named() {
    let server = Server::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
    let address = server.address();
    let taken = Server::bind(address).await.unwrap_err();
    assert!(taken.to_string().contains("api.port"), "{taken}");

    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let serving = tokio::spawn(server.serve(Arc::new(Node), async move { drop(stopped.await) }));
    stop.send(()).unwrap();
    serving.await.unwrap().unwrap();
    assert!(tokio::net::TcpStream::connect(address).await.is_err());
}

/// After a change of the API: `UPDATE_OPENAPI=1 cargo test -p api`.
#[tokio::test]
async fn the_openapi_document_on_file_is_the_one_of_the_code_and_unknown_parameters_are_refused() {
    let base = start().await;
    let (_, text) = get(format!("{base}/openapi.json")).await;
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../deploy/openapi.json");
    if std::env::var_os("UPDATE_OPENAPI").is_some() {
        std::fs::write(file, &text).unwrap();
    }
    assert!(text == std::fs::read_to_string(file).unwrap(), "stale; run UPDATE_OPENAPI=1 cargo test -p api");
    let document: serde_json::Value = serde_json::from_str(&text).unwrap();
    let paths = document["paths"].as_object().unwrap();
    assert!(paths.len() > 15);
    for (path, _) in
        paths.iter().filter(|(path, methods)| path.starts_with("/v1/") && methods["get"].is_object())
    {
        let (code, body) = get(format!("{base}{path}?colour=red")).await;
        assert!(code == 400 && body.contains("colour"), "{path}: {body}");
    }
}

#[tokio::test]
async fn an_action_that_is_switched_off_answers_401_without_a_token_and_403_with_one() {
    let base = start().await;
    let request = || reqwest::Client::new().post(format!("{base}/v1/events/test"));
    for (request, code) in [(request(), 401), (request().bearer_auth("any"), 403)] {
        let answer = request.send().await.unwrap();
        assert_eq!(answer.status(), code);
        assert!(answer.text().await.unwrap().contains("api.token_file"));
    }
}

#[tokio::test]
async fn the_address_of_the_metrics_has_nothing_else() {
    let api = start().await;
    let server = Server::bind_for_metrics("127.0.0.1:0".parse().unwrap()).await.unwrap();
    let base = format!("http://{}", server.address());
    tokio::spawn(server.serve(Arc::new(Node), std::future::pending()));
    assert_eq!(get(format!("{base}/metrics")).await, get(format!("{api}/metrics")).await);
    for (path, code) in [("/livez", 200), ("/readyz", 503), ("/v1/status", 404), ("/", 404)] {
        assert_eq!(get(format!("{base}{path}")).await.0, code, "{path}");
    }
}

#[tokio::test]
async fn a_scraper_may_add_parameters() {
    let base = start().await;
    let plain = get(format!("{base}/metrics")).await;
    assert_eq!(get(format!("{base}/metrics?_=1&x")).await, (200, plain.1));
}
