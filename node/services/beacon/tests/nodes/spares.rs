//! A beacon node that lags, has stalled, pays another address or has a false head does not override a
//! healthy one.

use crate::support::*;
use beacon::{BeaconNodes, BlockRequest, Settings};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use types::beacon::AttestationData;
use types::{Address, CommitteeIndex, Decode, Encode, Epoch, PublicKeyBytes, Root, SignatureBytes, Slot};

const BLOCKS: &str = "/eth/v3/validator/blocks/21";
const PROPOSERS: &str = "/eth/v1/validator/duties/proposer/2";
/// Each branch's roots repeat its number, which is also the index of its proposer.
const MAIN: u8 = 1;
const FORK: u8 = 9;

fn proposers(branch: u8, root: u8) -> Answer {
    let duty = json!({ "pubkey": PublicKeyBytes([1; 48]), "validator_index": branch, "slot": "21" });
    Answer::ok(&json!({ "dependent_root": Root::repeat_byte(root), "data": [duty] }).to_string())
}

/// Attestation data for slot 18, whose target is epoch 2.
fn attestation(branch: u8, source: u64) -> Answer {
    let mut data = AttestationData::from_ssz_bytes(DATA_SSZ).unwrap();
    (data.beacon_block_root, data.source.epoch) = (Root::repeat_byte(branch), Epoch(source));
    Answer::Ssz(data.as_ssz_bytes())
}

/// The fork's blocks pay more.
fn block(branch: u8) -> Answer {
    let mut block: Value = serde_json::from_str(BLOCK_JSON).unwrap();
    block["data"]["block"]["parent_root"] = json!(Root::repeat_byte(branch));
    block["execution_payload_value"] = json!(branch.to_string());
    Answer::ok(&block.to_string())
}

/// Starts a node for each branch and head slot.
async fn start(heads: &[(u8, u64)], agreement: usize) -> (Vec<FakeNode>, BeaconNodes) {
    start_with(heads, |settings| settings.agreement = agreement).await
}

async fn start_with(heads: &[(u8, u64)], adjust: impl Fn(&mut Settings)) -> (Vec<FakeNode>, BeaconNodes) {
    let mut all = Vec::new();
    for (branch, head) in heads.iter().copied() {
        let node = FakeNode::start().await;
        node.on(BLOCKS, block(branch));
        node.on(PROPOSERS, proposers(branch, branch));
        node.on(PATH_SYNCING, report(head, 0, &[]));
        node.share_head();
        all.push(node);
    }
    let mut settings = settings(&Vec::from_iter(&all));
    adjust(&mut settings);
    (all, BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0)
}

/// The branch on which the block of slot 21 is built.
async fn block_branch(nodes: &BeaconNodes) -> u8 {
    let request = BlockRequest::new(Slot(21), SignatureBytes([3; 96]));
    let block = nodes.produce_block(&BlockRequest { wait: Duration::from_secs(50), ..request }).await;
    block.unwrap().offers[0].facts.parent[0]
}

async fn duties_branch(nodes: &BeaconNodes) -> u8 {
    nodes.proposer_duties(Epoch(2)).await.unwrap().duties[0].validator_index.0.try_into().unwrap()
}

#[tokio::test]
async fn a_head_in_or_after_the_proposal_slot_does_not_exclude_the_other_nodes() {
    for (head, false_head) in [(20, 21), (19, 21), (20, u64::MAX)] {
        let (_all, nodes) = start(&[(MAIN, head), (FORK, false_head)], 1).await;
        assert_eq!(block_branch(&nodes).await, MAIN, "{head} and {false_head}");
    }
}

#[tokio::test]
async fn of_equally_new_parents_the_one_that_enough_nodes_share_wins() {
    let (_all, nodes) = start(&[(FORK, 19), (MAIN, 19), (MAIN, 19)], 2).await;
    assert_eq!(block_branch(&nodes).await, MAIN);
}

#[tokio::test]
async fn lagging_nodes_do_not_outvote_the_newest_head() {
    let (_all, nodes) = start(&[(FORK, 19), (FORK, 19), (MAIN, 20)], 2).await;
    assert_eq!(block_branch(&nodes).await, MAIN);
}

#[tokio::test]
async fn without_a_majority_the_duties_with_the_most_votes_win() {
    let (all, nodes) = start(&[(FORK, 20), (MAIN, 20), (MAIN, 20), (MAIN, 20)], 2).await;
    all[3].on(PROPOSERS, refusal(500, "down"));
    assert_eq!(duties_branch(&nodes).await, MAIN);
}

#[tokio::test]
async fn wrong_duties_with_the_right_dependent_root_are_outvoted() {
    let (all, nodes) = start(&[(FORK, 20), (MAIN, 20), (MAIN, 20)], 2).await;
    all[0].on(PROPOSERS, proposers(FORK, MAIN));
    assert_eq!(duties_branch(&nodes).await, MAIN);
}

#[tokio::test]
async fn a_wrong_dependent_root_for_preferences_is_outvoted() {
    let (all, nodes) = start(&[(MAIN, 20); 3], 2).await;
    for (node, root) in all.iter().zip([FORK, MAIN, MAIN]) {
        node.on(&PROPOSERS.replace("v1", "v2"), proposers(MAIN, root));
    }
    assert_eq!(nodes.proposers_to_prefer(Epoch(2)).await.unwrap().dependent_root[0], MAIN);
}

#[tokio::test]
async fn duties_are_those_that_enough_nodes_share() {
    let (all, nodes) = start(&[(FORK, 20), (MAIN, 18), (MAIN, 18)], 2).await;
    assert_eq!(duties_branch(&nodes).await, MAIN);
    all[2].on(PROPOSERS, proposers(MAIN, 2));
    assert_eq!(duties_branch(&nodes).await, MAIN, "clients name different roots for the same proposers");
    all[0].on(PROPOSERS, Answer::Never);
    assert_eq!(duties_branch(&nodes).await, MAIN);
}

#[tokio::test]
async fn duties_without_agreement_come_from_the_first_node() {
    let (all, nodes) = start(&[(MAIN, 18), (FORK, 20), (MAIN, 18)], 2).await;
    all[2].on(PROPOSERS, refusal(500, "down"));
    assert_eq!(duties_branch(&nodes).await, MAIN);
}

/// The answer after 300 ms.
fn slowly(answer: Answer) -> Answer {
    Answer::By(Arc::new(move |_| {
        tokio::task::block_in_place(|| std::thread::sleep(Duration::from_millis(300)));
        answer.clone()
    }))
}

/// The branches of the attestation, the block and the duties.
async fn branches(nodes: &BeaconNodes) -> [u8; 3] {
    let answer = nodes.attestation_data(Slot(18), CommitteeIndex(0), None).await.unwrap();
    [answer.data.beacon_block_root[0], block_branch(nodes).await, duties_branch(nodes).await]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn a_quick_spare_that_has_stalled_does_not_beat_a_slow_node() {
    let (all, nodes) = start_with(&[(MAIN, 20), (FORK, 3)], |settings| {
        let budgets = &mut settings.budgets;
        (budgets.block.hedge_delay, budgets.duties.hedge_delay, budgets.choice) = Default::default();
    })
    .await;
    all[0].on(BLOCKS, slowly(block(MAIN)));
    all[0].on(PROPOSERS, slowly(proposers(MAIN, MAIN)));
    all[0].on(PATH_DATA, slowly(attestation(MAIN, 1)));
    all[1].on(PATH_DATA, attestation(FORK, 1));
    let first_block = nodes.produce_block(&BlockRequest::new(Slot(21), SignatureBytes([3; 96]))).await;
    assert_eq!(first_block.unwrap().offers[0].facts.parent[0], MAIN);
    assert_eq!(branches(&nodes).await, [MAIN; 3]);
    let notes = nodes.status().notes();
    assert!(notes[0].text.contains(&format!("{}: behind", all[1].url)), "{notes:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn a_block_that_pays_another_is_taken_only_if_no_other_node_brings_one_in_time() {
    let owner = Address::repeat_byte(7);
    let paying_owner =
        Answer::ok(&BLOCK_JSON.replace(&Address::repeat_byte(5).to_string(), &owner.to_string()));
    for (first, last_resort, builder) in [(slowly(paying_owner), 50_000, 0), (Answer::Never, 100, 1)] {
        let (all, nodes) =
            start_with(&[(MAIN, 20); 2], |settings| settings.budgets.choice = Duration::ZERO).await;
        all[0].on(BLOCKS, first);
        let request = BlockRequest {
            fee_recipient: Some(owner),
            last_resort: Duration::from_millis(last_resort),
            ..BlockRequest::new(Slot(21), SignatureBytes([3; 96]))
        };
        assert_eq!(nodes.produce_block(&request).await.unwrap().node.as_str(), all[builder].url);
    }
}

#[tokio::test]
async fn a_node_that_catches_up_is_asked_again_while_the_other_is_silent() {
    let (all, nodes) = start_with(&[(MAIN, 17), (FORK, 18)], |settings| {
        settings.budgets.data.hedge_delay = Duration::from_millis(10);
    })
    .await;
    all[0].then(PATH_DATA, [attestation(FORK, 1), attestation(MAIN, 1)]);
    all[1].on(PATH_DATA, Answer::Never);
    let catch_up = async {
        all[0].wait_for(PATH_DATA, 1).await;
        next_report(&all[0]).await;
        all[0].on(PATH_SYNCING, report(18, 0, &[]));
    };
    let both = async { tokio::join!(nodes.attestation_data(Slot(18), CommitteeIndex(0), None), catch_up) };
    let (answer, ()) = tokio::time::timeout(Duration::from_secs(30), both).await.unwrap();
    assert_eq!(answer.unwrap().data.beacon_block_root[0], MAIN);
}

#[tokio::test]
async fn the_duties_of_a_stalled_spare_are_not_taken_when_the_other_node_fails() {
    let (all, nodes) = start(&[(MAIN, 20), (FORK, 3)], 1).await;
    all[0].on(PROPOSERS, refusal(500, "busy"));
    let error = nodes.proposer_duties(Epoch(2)).await.unwrap_err().to_string();
    assert!(error.contains("is behind"), "{error}");
}

#[tokio::test]
async fn a_source_in_the_target_epoch_does_not_displace_valid_attestation_data() {
    let (all, nodes) = start(&[(MAIN, 17), (FORK, 17)], 1).await;
    all[0].on(PATH_DATA, attestation(MAIN, 1));
    all[1].on(PATH_DATA, attestation(FORK, 2));
    let answer = nodes.attestation_data(Slot(18), CommitteeIndex(0), None).await.unwrap();
    assert_eq!(answer.data.source.epoch, Epoch(1));
}

#[tokio::test]
async fn a_failed_question_about_an_epoch_to_come_is_not_held_against_the_node() {
    let (all, nodes) = start(&[(MAIN, 20)], 1).await;
    all[0].on("/eth/v1/validator/duties/proposer/", refusal(500, "not yet"));
    nodes.proposer_duties(Epoch(nodes.status().slot.unwrap().0 / 8 + 2)).await.unwrap_err();
    assert_eq!(nodes.status().nodes[0].failed_permille, 0);
}
