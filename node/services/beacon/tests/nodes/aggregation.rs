//! Aggregates and contributions: what is believed, and how they go out.

use crate::support::*;
use beacon::{Aggregate, BeaconError, BeaconNodes};
use types::beacon::{AggregateAndProofElectra, AnyAggregateAndProof, AnyAttestation, Attestation};
use types::beacon::{AnyContribution, AnyContributionAndProof, ContributionAndProof, SignedAggregate};
use types::preset::ByPreset;
use types::{BeaconFork, CommitteeIndex, Root, SignatureBytes, Slot, TreeHash, ValidatorIndex};

const FULU: &[(&str, &str)] = &[("eth-consensus-version", "fulu")];
/// Of the recorded aggregate, computed by Lodestar.
const DATA_ROOT: &str = "0xe5aa6cc39ab9f981d1a073628f41a154c181219c2bc57eda4cf048b3c7623a87";

async fn connect(nodes: &[&FakeNode]) -> BeaconNodes {
    BeaconNodes::connect(&settings(nodes), ANYTHING).await.unwrap().0
}

async fn aggregate(nodes: &BeaconNodes) -> Result<Aggregate, BeaconError> {
    nodes.aggregate(Slot(20), BeaconFork::Fulu, DATA_ROOT.parse().unwrap(), CommitteeIndex(2)).await
}

async fn contribution(nodes: &BeaconNodes) -> Result<AnyContribution, BeaconError> {
    nodes.contribution(Slot(20), 2, Root::repeat_byte(1)).await
}

fn signed_aggregate() -> SignedAggregate {
    let body: serde_json::Value = serde_json::from_str(AGGREGATE_JSON).unwrap();
    let message = AggregateAndProofElectra {
        aggregator_index: ValidatorIndex(5),
        aggregate: serde_json::from_value(body["data"].clone()).unwrap(),
        selection_proof: SignatureBytes([21; 96]),
    };
    AnyAggregateAndProof::Minimal(message).sign(SignatureBytes([22; 96]))
}

#[tokio::test]
async fn an_aggregate_comes_in_ssz_or_json() {
    let node = FakeNode::start().await;
    let answers = [Answer::SszWith(AGGREGATE_SSZ.to_vec(), FULU), Answer::Json(200, AGGREGATE_JSON.into())];
    node.then(PATH_AGGREGATE, answers);
    let nodes = connect(&[&node]).await;
    let ssz = aggregate(&nodes).await.unwrap();
    assert_eq!(ssz, aggregate(&nodes).await.unwrap());
    let Aggregate::Electra(AnyAttestation::Minimal(attestation)) = ssz else { panic!("{ssz:?}") };
    assert_eq!(attestation.aggregation_bits.num_set_bits(), 4);
    let query = format!("attestation_data_root={DATA_ROOT}&slot=20&committee_index=2");
    assert_eq!(node.seen(PATH_AGGREGATE)[0].query, query);
}

#[tokio::test]
async fn an_aggregate_before_electra_has_the_old_layout() {
    let node = FakeNode::start().await;
    let body: serde_json::Value = serde_json::from_str(AGGREGATE_JSON).unwrap();
    let mut data = body["data"].clone();
    data.as_object_mut().unwrap().remove("committee_bits");
    data["data"]["index"] = "2".into();
    let old: Attestation = serde_json::from_value(data.clone()).unwrap();
    let body = serde_json::json!({ "version": "deneb", "data": data });
    node.on(PATH_AGGREGATE, Answer::Json(200, body.to_string()));
    let nodes = connect(&[&node]).await;
    let root = old.data.tree_hash_root();
    let got = nodes.aggregate(Slot(20), BeaconFork::Deneb, root, CommitteeIndex(2)).await.unwrap();
    assert_eq!(got, Aggregate::Phase0(old));
}

#[tokio::test]
async fn answers_to_another_question_are_not_believed() {
    let node = FakeNode::start().await;
    let nodes = connect(&[&node]).await;
    node.on(PATH_AGGREGATE, Answer::Json(200, AGGREGATE_JSON.into()));
    node.on(PATH_CONTRIBUTION, Answer::Json(200, CONTRIBUTION_JSON.into()));
    let root: Root = DATA_ROOT.parse().unwrap();
    let (fulu, two) = (BeaconFork::Fulu, CommitteeIndex(2));
    let other_data = nodes.aggregate(Slot(20), fulu, Root::repeat_byte(7), two).await.unwrap_err();
    assert!(other_data.to_string().contains("different attestation data"), "{other_data}");
    let other_committee = nodes.aggregate(Slot(20), fulu, root, CommitteeIndex(1)).await.unwrap_err();
    assert!(other_committee.to_string().contains("committees other than"), "{other_committee}");
    let none = nodes.aggregate(Slot(20), fulu, root, CommitteeIndex(u64::MAX)).await.unwrap_err();
    assert!(none.to_string().contains("committees other than"), "{none}");
    node.on(PATH_AGGREGATE, Answer::SszWith(AGGREGATE_SSZ.to_vec(), FULU));
    let old = nodes.aggregate(Slot(20), BeaconFork::Deneb, root, two).await.unwrap_err();
    assert!(old.to_string().contains("fulu aggregate in a deneb slot"), "{old}");
    for (slot, subcommittee, head) in [(21, 2, 1), (20, 1, 1), (20, 2, 2)] {
        let other = nodes.contribution(Slot(slot), subcommittee, Root::repeat_byte(head)).await.unwrap_err();
        assert!(other.to_string().contains("contribution for a different"), "{other}");
    }
}

#[tokio::test]
async fn a_contribution_comes_in_ssz_or_json() {
    let node = FakeNode::start().await;
    let answers = [Answer::Ssz(CONTRIBUTION_SSZ.to_vec()), Answer::Json(200, CONTRIBUTION_JSON.into())];
    node.then(PATH_CONTRIBUTION, answers);
    let nodes = connect(&[&node]).await;
    let ssz = contribution(&nodes).await.unwrap();
    assert_eq!(ssz, contribution(&nodes).await.unwrap());
    assert_eq!(ssz.as_ssz_bytes(), CONTRIBUTION_SSZ);
    let root = format!("0x{}", "01".repeat(32));
    let query = format!("slot=20&subcommittee_index=2&beacon_block_root={root}");
    assert_eq!(node.seen(PATH_CONTRIBUTION)[0].query, query);
}

/// A recorded answer with other signers.
fn signed_by(recorded: &str, bits: &str) -> Answer {
    let mut body: serde_json::Value = serde_json::from_str(recorded).unwrap();
    body["data"]["aggregation_bits"] = bits.into();
    Answer::ok(&body.to_string())
}

#[tokio::test]
async fn the_fullest_aggregate_and_contribution_of_all_nodes_are_taken() {
    let (a, b) = (FakeNode::start().await, FakeNode::start().await);
    let nodes = connect(&[&a, &b]).await;
    for (poor, full) in [(&a, &b), (&b, &a)] {
        poor.on(PATH_AGGREGATE, signed_by(AGGREGATE_JSON, "0x81"));
        full.on(PATH_AGGREGATE, signed_by(AGGREGATE_JSON, "0xbf"));
        poor.on(PATH_CONTRIBUTION, signed_by(CONTRIBUTION_JSON, "0x01"));
        full.on(PATH_CONTRIBUTION, signed_by(CONTRIBUTION_JSON, "0x7f"));
        let Aggregate::Electra(AnyAttestation::Minimal(votes)) = aggregate(&nodes).await.unwrap() else {
            panic!()
        };
        let ByPreset::Minimal(messages) = contribution(&nodes).await.unwrap() else { panic!() };
        assert_eq!((votes.aggregation_bits.num_set_bits(), messages.aggregation_bits.num_set_bits()), (6, 7));
    }
}

#[tokio::test]
async fn a_node_without_votes_hands_over_and_nothing_anywhere_is_nobodys_fault() {
    let (empty, good) = (FakeNode::start().await, FakeNode::start().await);
    let nothing = Answer::Json(404, r#"{"code":404,"message":"no attestations"}"#.into());
    empty.on(PATH_AGGREGATE, nothing.clone());
    empty.on(PATH_CONTRIBUTION, nothing.clone());
    good.on(PATH_AGGREGATE, Answer::Json(200, AGGREGATE_JSON.into()));
    good.on(PATH_CONTRIBUTION, nothing);
    let nodes = connect(&[&empty, &good]).await;
    aggregate(&nodes).await.unwrap();
    let error = contribution(&nodes).await.unwrap_err();
    assert!(error.is_not_found(), "{error}");
    assert!(nodes.status().nodes.iter().all(|node| node.not_ready_because.is_none()));
    good.on(PATH_CONTRIBUTION, Answer::Json(500, "{}".into()));
    assert!(!contribution(&nodes).await.unwrap_err().is_not_found(), "one of them is at fault");
}

#[tokio::test]
async fn aggregates_go_out_to_every_node_and_refusals_come_item_by_item() {
    let (a, b) = (FakeNode::start().await, FakeNode::start().await);
    let refusal = r#"{"code":400,"message":"some","failures":[{"index":1,"message":"KNOWN"}]}"#;
    for node in [&a, &b] {
        node.on(PATH_AGGREGATES, Answer::Json(400, refusal.into()));
    }
    let nodes = connect(&[&a, &b]).await;
    let batch = [signed_aggregate(), signed_aggregate()];
    let submission = nodes.submit_aggregates(BeaconFork::Fulu, &batch).await.unwrap();
    assert_eq!(submission.refused.iter().map(|item| item.index).collect::<Vec<_>>(), [1]);
    for node in [&a, &b] {
        let seen = &node.wait_for(PATH_AGGREGATES, 1).await[0];
        assert_eq!(seen.headers["eth-consensus-version"], "fulu");
        let body: serde_json::Value = serde_json::from_slice(&seen.body).unwrap();
        assert_eq!(body, serde_json::to_value(&batch).unwrap());
        assert_eq!(body[0]["message"]["aggregator_index"], "5");
    }
    let wrong = nodes.submit_aggregates(BeaconFork::Deneb, &batch).await;
    assert!(matches!(wrong, Err(BeaconError::Unsendable { .. })));
    let empty = nodes.submit_aggregates(BeaconFork::Fulu, &[]).await;
    assert!(matches!(empty, Err(BeaconError::Unsendable { .. })));
    assert_eq!(a.seen(PATH_AGGREGATES).len(), 1);
}

#[tokio::test]
async fn contributions_go_out_to_every_node() {
    let (a, b) = (FakeNode::start().await, FakeNode::start().await);
    for node in [&a, &b] {
        node.on(PATH_CONTRIBUTION, Answer::Ssz(CONTRIBUTION_SSZ.to_vec()));
        node.on(PATH_CONTRIBUTIONS, Answer::Json(200, String::new()));
    }
    let nodes = connect(&[&a, &b]).await;
    let ByPreset::Minimal(contribution) = contribution(&nodes).await.unwrap() else { panic!("minimal") };
    let message = ContributionAndProof {
        aggregator_index: ValidatorIndex(5),
        contribution,
        selection_proof: SignatureBytes([19; 96]),
    };
    let signed = AnyContributionAndProof::Minimal(message).sign(SignatureBytes([20; 96]));
    let submission = nodes.submit_contributions(std::slice::from_ref(&signed)).await.unwrap();
    assert!(submission.refused.is_empty());
    for node in [&a, &b] {
        let seen = &node.wait_for(PATH_CONTRIBUTIONS, 1).await[0];
        let body: serde_json::Value = serde_json::from_slice(&seen.body).unwrap();
        assert_eq!(body, serde_json::json!([signed]));
    }
    assert!(matches!(nodes.submit_contributions(&[]).await, Err(BeaconError::Unsendable { .. })));
}

/// Prysm and Grandine answer 200 with no bits set where the API demands 404.
#[tokio::test]
async fn what_nobody_has_signed_is_not_there_and_the_next_node_is_asked() {
    let (empty, good) = (FakeNode::start().await, FakeNode::start().await);
    let without = |text: &str, bits: &str| {
        let mut body: serde_json::Value = serde_json::from_str(text).unwrap();
        body["data"]["aggregation_bits"] = bits.into();
        Answer::Json(200, body.to_string())
    };
    let full: serde_json::Value = serde_json::from_str(CONTRIBUTION_JSON).unwrap();
    let bits = full["data"]["aggregation_bits"].as_str().unwrap();
    empty.on(PATH_CONTRIBUTION, without(CONTRIBUTION_JSON, &format!("0x{}", "0".repeat(bits.len() - 2))));
    good.on(PATH_CONTRIBUTION, Answer::Json(200, CONTRIBUTION_JSON.into()));
    // A list of four votes, none of them set.
    empty.on(PATH_AGGREGATE, without(AGGREGATE_JSON, "0x10"));
    good.on(PATH_AGGREGATE, Answer::Json(200, AGGREGATE_JSON.into()));
    let nodes = connect(&[&empty, &good]).await;
    let AnyContribution::Minimal(found) = contribution(&nodes).await.unwrap() else { panic!("the preset") };
    assert_ne!(found.aggregation_bits.num_set_bits(), 0);
    let Aggregate::Electra(AnyAttestation::Minimal(found)) = aggregate(&nodes).await.unwrap() else {
        panic!("the preset")
    };
    assert_ne!(found.aggregation_bits.num_set_bits(), 0);
    assert!(nodes.status().nodes.iter().all(|node| node.not_ready_because.is_none()), "nobody is at fault");
    let alone = connect(&[&empty]).await;
    assert!(contribution(&alone).await.unwrap_err().is_not_found());
    assert!(aggregate(&alone).await.unwrap_err().is_not_found());
}

#[tokio::test]
async fn no_request_has_more_than_sixteen_aggregates_and_refusals_keep_their_places() {
    let node = FakeNode::start().await;
    let answer =
        |seen: &Seen| match serde_json::from_slice::<Vec<serde_json::Value>>(&seen.body).unwrap().len() {
            16 => Answer::ok(""),
            _ => Answer::Json(400, r#"{"message":"some","failures":[{"index":1,"message":"KNOWN"}]}"#.into()),
        };
    node.on(PATH_AGGREGATES, Answer::By(std::sync::Arc::new(answer)));
    let batch = vec![signed_aggregate(); 35];
    let submission = connect(&[&node]).await.submit_aggregates(BeaconFork::Fulu, &batch).await.unwrap();
    assert_eq!(submission.refused.iter().map(|item| item.index).collect::<Vec<_>>(), [33]);
    assert_eq!(node.seen(PATH_AGGREGATES).len(), 3);
}
