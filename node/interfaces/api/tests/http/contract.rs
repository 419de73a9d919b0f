//! Validators, clusters and operators of a node in slot 64, on a contract with 5,000 validators.

use api::{Cluster, OnChain, Operator, RegisteredValidator, Stake, Stakes};
use serde_json::{Value, json};
use types::Address;

use super::*;

/// Operator 4 is silent, operator 3 signs badly, and nothing was submitted since slot 56.
struct Busy;

impl NodeView for Busy {
    async fn status(&self) -> Status {
        Status { slot: 64, slots_per_epoch: 8, ..Status::default() }
    }

    fn validators(&self) -> Vec<Validator> {
        let owner = Some(format!("0x{}", "ab".repeat(20)));
        vec![Validator {
            public_key: "0x01".into(),
            owner,
            operators: vec![1, 2, 3, 4],
            ..Validator::default()
        }]
    }

    fn registered(&self) -> Box<dyn Iterator<Item = RegisteredValidator> + Send> {
        Box::new((0..5_000).map(|index| RegisteredValidator {
            public_key: PublicKeyBytes([u8::from(index == 7); 48]),
            owner: Address::repeat_byte(if index < 10 { 0xab } else { 2 }),
            operators: if index < 20 { vec![1, 2, 3, 4] } else { vec![4, 11, 21, 22] },
            liquidated: false,
            graffiti: "\"<b>".into(),
            on_chain: (index > 0).then_some(OnChain {
                index,
                status: "active_ongoing",
                activation_epoch: 3,
                exit_epoch: u64::MAX,
            }),
        }))
    }

    fn clusters(&self) -> Vec<Cluster> {
        vec![Cluster {
            owner: format!("0x{}", "ab".repeat(20)),
            operators: vec![1, 2, 3, 4],
            committee_id: CommitteeId([2; 32]).to_string(),
            runway_days: Some(12),
            effective_balance: Some(32),
            expected_effective_balance: Some(2_048),
            stake_problem: Some("it is syncing".into()),
            ..Cluster::default()
        }]
    }

    fn committees(&self) -> std::sync::Arc<health::committee::Committees> {
        use health::committee::{Committee, Committees, Evidence};
        let operators = [1, 2, 3, 4].map(OperatorId).to_vec();
        let heard = [1, 2, 3].map(|id| (OperatorId(id), Slot(64))).into();
        let evidence = Evidence { heard, decided: Some(Slot(55)), ..Evidence::default() };
        let health = evidence.judge(&operators, None, Some(Slot(61)), Slot(64));
        let (id, owners) = (CommitteeId([2; 32]), vec![Address::repeat_byte(0xab)]);
        let committee = Committee { id, operators, owners, validators: 1, is_acknowledged: false, health };
        Committees::new([committee], false).into()
    }

    fn owners(&self) -> Vec<api::Owner> {
        let owner = |byte: u8| Address::repeat_byte(byte).to_string().to_lowercase();
        (0..=255)
            .map(|byte| api::Owner { owner: owner(byte), message_ms: byte.into(), ..Default::default() })
            .collect()
    }

    async fn stakes(&self, keys: &[PublicKeyBytes]) -> Result<Vec<Stake>, String> {
        Ok(keys.iter().map(|key| Stake::none(*key)).collect())
    }

    fn operators(&self) -> Vec<Operator> {
        (1..=5).map(|id| Operator { id, ..Operator::default() }).collect()
    }

    fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        if slot == Slot(150) {
            return Err(ViewError("a damaged row".into()));
        }
        let mut record = record(slot);
        record.operators = [1, 2, 3, 4].map(OperatorId).to_vec();
        record.heard.post_signatures = [1, 2, 3].map(|id| (OperatorId(id), 5)).into();
        record.bad_partial_signatures = vec![OperatorId(3)];
        record.micros.post_quorum = (slot < Slot(56)).then_some(5);
        record.outcome = if slot < Slot(56) { Outcome::Submitted } else { Outcome::Failed };
        Ok(vec![record])
    }

    async fn peers(&self) -> Peers {
        let node_version = Some("v\"} 1\n\0x".into());
        Peers { peers: vec![Peer { state: api::PeerState::Connected, node_version, ..Peer::default() }] }
    }
}

async fn ask(base: &str, path: &str) -> Value {
    let (code, body) = get(format!("{base}/v1/{path}")).await;
    assert_eq!(code, 200, "{body}");
    serde_json::from_str(&body).unwrap()
}

#[tokio::test]
async fn validators_answer_the_go_nodes_filters_in_its_form() {
    let base = serve(Busy).await;
    for (query, all, own) in [
        ("", 5_000, 1),
        (&*format!("owners=0x{}", "AB".repeat(20)), 10, 1),
        ("operators=9,11", 4_980, 0),
        ("clusters=1,2,3,4+5,6,7,8", 20, 1),
        ("clusters=1,2,3", 0, 0),
        ("subclusters=1,2", 20, 1),
        ("indices=0,7,4999&operators=4", 2, 0),
    ] {
        let answer = ask(&base, &format!("validators?{query}")).await;
        assert_eq!(
            (answer["data"].as_array().unwrap().len(), &answer["total"]),
            (all, &json!(own)),
            "{query}"
        );
    }
    let expected = json!([{
        "public_key": "01".repeat(48), "index": "7", "status": "active_ongoing", "activation_epoch": "3",
        "exit_epoch": "18446744073709551615", "owner": "ab".repeat(20), "committee": [1, 2, 3, 4], "quorum": 0,
        "partial_quorum": 0, "graffiti": "\"<b>", "liquidated": false,
    }]);
    assert_eq!(ask(&base, &format!("validators?pubkeys={}", "01".repeat(48))).await["data"], expected);
    assert!(ask(&base, "validators?limit=5").await.get("data").is_none());
    let (code, body) = get(format!("{base}/v1/validators?owners=0x12")).await;
    assert!(code == 400 && body.contains("40 hex digits"), "{body}");
}

/// Commit-Boost asks like this, and would apply one operator's rules to every validator that it is given.
#[tokio::test]
async fn filters_in_the_body_of_a_get_count_like_those_in_the_query() {
    let base = serve(Busy).await;
    let with_body = async |path: &str, body: String| {
        let answer = reqwest::Client::new().get(format!("{base}/v1/{path}")).body(body).send().await.unwrap();
        (answer.status().as_u16(), serde_json::from_str::<Value>(&answer.text().await.unwrap()).unwrap())
    };
    let (owner, key) = (format!("0x{}", "ab".repeat(20)), "01".repeat(48));
    for (path, body, query) in [
        ("validators", json!({ "operators": [99] }), "validators?operators=99".to_owned()),
        ("validators", json!({ "operators": ["0x1"] }), "validators?operators=1".to_owned()),
        ("validators", json!({ "owners": [owner], "indices": null }), format!("validators?owners={owner}")),
        (
            "validators",
            json!({ "PubKeys": vec![&key; 1_000], "owners": [] }),
            format!("validators?pubkeys={key}"),
        ),
        (
            "validators",
            json!({ "clusters": [[1, 2, 3, 4], [5, 6]] }),
            "validators?clusters=1,2,3,4".to_owned(),
        ),
        ("validators?operators=4", json!({ "indices": [7, 30] }), "validators?indices=7,30".to_owned()),
        ("node/identity", json!({}), "node/identity".to_owned()),
    ] {
        assert_eq!(with_body(path, body.to_string()).await, (200, ask(&base, &query).await), "{query}");
    }
    for body in
        ["operators=1", "[1]", r#"{"operator": [1]}"#, r#"{"operators": [-1]}"#, r#"{"clusters": [[]]}"#]
    {
        assert_eq!(with_body("validators", body.to_owned()).await.0, 400, "{body}");
    }
    assert_eq!(with_body("validators?operators=1", r#"{"operators": [2]}"#.to_owned()).await.0, 400);
    for path in ["status", "node/identity", "node/peers"] {
        assert_eq!(with_body(path, "anything".to_owned()).await.0, 200, "{path} has no filter to lose");
    }
}

#[tokio::test]
async fn a_long_answer_streams_and_one_that_fails_midway_is_not_whole() {
    let base = serve(Busy).await;
    let answer = reqwest::get(format!("{base}/v1/validators")).await.unwrap();
    assert_eq!(answer.headers()["transfer-encoding"], "chunked");
    let read =
        async { reqwest::get(format!("{base}/v1/duties?from_slot=100&to_slot=160")).await?.text().await };
    assert!(read.await.is_err());
}

#[tokio::test]
async fn decided_duties_name_those_who_signed_well() {
    let base = serve(Busy).await;
    let one = json!({ "role": "ATTESTER", "slot": 55, "public_key": "01".repeat(48), "message": { "Signers": [1, 2] } });
    let path = format!("exporter/decideds?from=55&to={}&roles=", u64::MAX);
    assert_eq!(ask(&base, &format!("{path}ATTESTER,PROPOSER")).await, json!({ "data": [one] }));
    assert_eq!(ask(&base, &format!("{path}PROPOSER")).await, json!({ "data": [] }));
    let body = json!({ "from": 55, "to": 60, "roles": ["ATTESTER"], "pubkeys": ["01".repeat(48)] });
    let posted = reqwest::Client::new().post(format!("{base}/v1/exporter/decideds")).json(&body).send();
    assert_eq!(posted.await.unwrap().json::<Value>().await.unwrap(), json!({ "data": [one] }));
}

#[tokio::test]
async fn clusters_and_operators_come_with_their_part_in_the_duties() {
    let base = serve(Busy).await;
    assert_eq!(ask(&base, "clusters?operators=2").await["clusters"][0]["committee"]["taking_part"], 3);
    let cluster = &ask(&base, "clusters").await["clusters"][0];
    assert_eq!(
        (&cluster["condition"], &cluster["problems"][0]),
        (&json!("needs_attention"), &json!("12 days of runway"))
    );
    assert_eq!(ask(&base, "clusters?operators=5").await["clusters"], json!([]));
    let answer: api::Operators = serde_json::from_value(ask(&base, "operators?ids=2,4,5").await).unwrap();
    let parts: Vec<_> =
        answer.operators.iter().map(|one| (one.id, one.duties, one.took_part, one.last_heard_slot)).collect();
    assert_eq!(parts, [(2, 64, 64, Some(64)), (4, 64, 0, None), (5, 0, 0, None)]);
}

#[tokio::test]
async fn the_costliest_owners_are_listed_and_any_can_be_asked_for() {
    let base = serve(Busy).await;
    let costs = async |path: String| {
        let answer: api::Clusters = serde_json::from_value(ask(&base, &path).await).unwrap();
        answer.owners.iter().map(|one| one.message_ms).collect::<Vec<_>>()
    };
    assert_eq!(costs("clusters".into()).await, (156..=255).rev().collect::<Vec<_>>());
    assert_eq!(costs(format!("clusters?owners=0x{}", "07".repeat(20))).await, [7]);
}

#[tokio::test]
async fn metrics_tell_of_an_epoch_without_submissions_and_keep_a_peers_text_in_its_label() {
    let (_, text) = get(format!("{}/metrics", serve(Busy).await)).await;
    for line in [
        "ssv_runner_submissions{ssv_beacon_role=\"ATTESTER\"} 0",
        r#"ssv_p2p_peers_per_version{ssv_node_version="v\"} 1x"} 1"#,
        &format!("capstan_cluster_runway_days{{owner=\"0x{}\",operators=\"1,2,3,4\"}} 12", "ab".repeat(20)),
        &format!(
            "capstan_cluster_unreported_ether{{owner=\"0x{}\",operators=\"1,2,3,4\"}} 2016",
            "ab".repeat(20)
        ),
        "capstan_clusters_unread 1",
    ] {
        assert!(text.lines().any(|other| other == line), "{line} is missing in {text}");
    }
}

#[tokio::test]
async fn stakes_are_told_of_up_to_64_keys_in_their_order_and_never_guessed() {
    let base = serve(Busy).await;
    let keys = |count: u8| (0..count).rev().map(|byte| PublicKeyBytes([byte; 48])).collect::<Vec<_>>();
    let path = |count| {
        format!(
            "stakes?pubkeys={}",
            keys(count).iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
        )
    };
    let answer: Stakes = serde_json::from_value(ask(&base, &path(64)).await).unwrap();
    assert_eq!(answer.stakes.iter().map(|stake| stake.public_key).collect::<Vec<_>>(), keys(64));
    for (path, words) in [(path(65), "at most 64"), (path(0), "96 hex digits"), ("stakes".into(), "pubkeys")]
    {
        let (code, body) = get(format!("{base}/v1/{path}")).await;
        assert!(code == 400 && body.contains(words), "{body}");
    }
    let (code, body) = get(format!("{}/v1/{}", start().await, path(1))).await;
    assert!(code == 503 && body.contains("no beacon node"), "{body}");
}
