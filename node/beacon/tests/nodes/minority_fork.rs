//! Beacon nodes on a minority fork, or with a false head, do not override the healthy ones.

use crate::support::*;
use beacon::{BeaconNodes, BlockRequest, NodeId, Settings};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use types::beacon::AttestationData;
use types::{CommitteeIndex, Decode, Encode, Epoch, PublicKeyBytes, Root, SignatureBytes, Slot};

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

/// Starts a node for each branch and head slot. The fork's blocks pay more.
async fn start(heads: &[(u8, u64)], agreement: usize) -> (Vec<FakeNode>, BeaconNodes) {
    start_with(heads, |settings| settings.agreement = agreement).await
}

async fn start_with(heads: &[(u8, u64)], adjust: impl Fn(&mut Settings)) -> (Vec<FakeNode>, BeaconNodes) {
    let mut all = Vec::new();
    for (branch, head) in heads.iter().copied() {
        let node = FakeNode::start().await;
        let mut block: Value = serde_json::from_str(BLOCK_JSON).unwrap();
        block["data"]["block"]["parent_root"] = json!(Root::repeat_byte(branch));
        block["execution_payload_value"] = json!(branch.to_string());
        node.on(BLOCKS, Answer::ok(&block.to_string()));
        node.on(PROPOSERS, proposers(branch, branch));
        node.on(PATH_SYNCING, report(head, 0, &[]));
        all.push(node);
    }
    let mut settings = settings(&Vec::from_iter(&all));
    adjust(&mut settings);
    (all, BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0)
}

async fn justify(epoch: u64, node: &FakeNode, nodes: &BeaconNodes) {
    let mut finality: Value = serde_json::from_str(FINALITY).unwrap();
    finality["data"]["current_justified"]["epoch"] = json!(epoch.to_string());
    node.on(PATH_FINALITY, Answer::ok(&finality.to_string()));
    let _disputed = nodes.justified().await;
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
async fn the_block_is_built_on_the_branch_that_justifies() {
    for fork_head in [19, 20] {
        let (all, nodes) = start(&[(FORK, fork_head), (MAIN, 19)], 1).await;
        justify(1, &all[1], &nodes).await;
        assert_eq!(block_branch(&nodes).await, MAIN, "{fork_head}");
    }
}

#[tokio::test]
async fn lagging_nodes_do_not_outvote_the_newest_head() {
    let (_all, nodes) = start(&[(FORK, 19), (FORK, 19), (MAIN, 20)], 2).await;
    assert_eq!(block_branch(&nodes).await, MAIN);
}

#[tokio::test]
async fn a_justified_epoch_counts_only_if_it_is_possible_and_enough_current_nodes_report_it() {
    for (epoch, head, agreement) in [(u64::MAX, 19, 1), (1, 19, 2), (1, 15, 1)] {
        let (all, nodes) = start(&[(MAIN, 20), (FORK, head)], agreement).await;
        justify(epoch, &all[1], &nodes).await;
        assert_eq!([duties_branch(&nodes).await, block_branch(&nodes).await], [MAIN; 2], "{epoch} at {head}");
    }
}

#[tokio::test]
async fn a_node_that_reports_the_previous_epoch_first_displaces_no_other() {
    let (all, nodes) = start(&[(MAIN, 20), (FORK, 19)], 1).await;
    let epoch_now = || nodes.status().slot.unwrap().0 / 8;
    loop {
        let epoch = epoch_now();
        justify(epoch - 2, &all[0], &nodes).await;
        justify(epoch - 1, &all[1], &nodes).await;
        let branches = [duties_branch(&nodes).await, block_branch(&nodes).await];
        if epoch == epoch_now() {
            return assert_eq!(branches, [MAIN; 2]);
        }
    }
}

#[tokio::test]
async fn one_justified_epoch_does_not_displace_a_majority() {
    let (all, nodes) = start(&[(MAIN, 20), (MAIN, 20), (FORK, 18)], 1).await;
    justify(1, &all[2], &nodes).await;
    assert_eq!([duties_branch(&nodes).await, block_branch(&nodes).await], [MAIN; 2]);
}

#[tokio::test]
async fn spares_on_a_fork_do_not_outvote_a_first_node_that_justifies() {
    let (all, nodes) = start(&[(MAIN, 20), (FORK, 20), (FORK, 20)], 1).await;
    justify(1, &all[0], &nodes).await;
    assert_eq!([duties_branch(&nodes).await, block_branch(&nodes).await], [MAIN; 2]);
}

#[tokio::test]
async fn a_failed_finality_request_does_not_bring_the_fork_back() {
    for failing in [0..1, 1..2, 1..3] {
        let (all, nodes) = start(&[(MAIN, 20), (FORK, 20), (FORK, 20)], 1).await;
        justify(1, &all[0], &nodes).await;
        for node in &all[failing.clone()] {
            node.on(PATH_FINALITY, refusal(500, "busy"));
        }
        let _unknown = nodes.justified().await;
        assert_eq!([duties_branch(&nodes).await, block_branch(&nodes).await], [MAIN; 2], "{failing:?}");
    }
}

#[tokio::test]
async fn a_healthy_node_does_not_trail_by_a_report_that_it_has_long_failed_to_renew() {
    let (all, nodes) = start_with(&[(MAIN, 20), (FORK, 19)], |settings| {
        settings.budgets.keep_up = Duration::ZERO;
    })
    .await;
    justify(0, &all[0], &nodes).await;
    all[0].on(PATH_FINALITY, refusal(500, "busy"));
    justify(1, &all[1], &nodes).await;
    assert_eq!([duties_branch(&nodes).await, block_branch(&nodes).await], [MAIN; 2]);
}

#[tokio::test]
async fn the_justified_epoch_of_the_first_node_needs_the_configured_agreement() {
    let (all, nodes) = start(&[(FORK, 20), (MAIN, 20), (MAIN, 20)], 2).await;
    justify(1, &all[0], &nodes).await;
    assert_eq!([duties_branch(&nodes).await, block_branch(&nodes).await], [MAIN; 2]);
}

#[tokio::test]
async fn a_trailing_node_is_asked_for_duties_only_after_both_healthy_ones() {
    let (all, nodes) = start(&[(FORK, 20), (MAIN, 20), (MAIN, 20)], 1).await;
    for node in &all[1..] {
        justify(1, node, &nodes).await;
    }
    all[1].on(PROPOSERS, refusal(500, "down"));
    assert_eq!(duties_branch(&nodes).await, MAIN);
    assert!(all[0].seen(PROPOSERS).is_empty());
    all[2].on(PROPOSERS, refusal(500, "down"));
    assert_eq!(duties_branch(&nodes).await, FORK);
}

#[tokio::test]
async fn without_a_majority_the_duties_with_the_most_votes_win() {
    let (all, nodes) = start(&[(FORK, 20), (MAIN, 20), (MAIN, 20), (MAIN, 20)], 2).await;
    all[3].on(PROPOSERS, refusal(500, "down"));
    assert_eq!(duties_branch(&nodes).await, MAIN);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_fastest_spare_does_not_choose_the_dependent_root() {
    let (all, nodes) = start(&[(MAIN, 20); 3], 1).await;
    let slow = Answer::By(Arc::new(|_| {
        tokio::task::block_in_place(|| std::thread::sleep(Duration::from_millis(300)));
        proposers(MAIN, MAIN)
    }));
    for (node, answer) in all.iter().zip([slow.clone(), slow, proposers(MAIN, FORK)]) {
        node.on(PROPOSERS, answer);
    }
    assert_eq!(nodes.proposer_duties(Epoch(2)).await.unwrap().dependent_root[0], MAIN);
}

#[tokio::test]
async fn a_majority_outvotes_the_duties_of_the_first_node_by_default() {
    let (_all, nodes) = start(&[(FORK, 17), (MAIN, 20), (MAIN, 20)], 1).await;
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
async fn duties_come_from_the_first_node_unless_it_is_far_behind() {
    for heads in [[(MAIN, 16), (FORK, 20)], [(FORK, 15), (MAIN, 20)]] {
        let (_all, nodes) = start(&heads, 1).await;
        assert_eq!(duties_branch(&nodes).await, MAIN, "{heads:?}");
    }
}

#[tokio::test]
async fn duties_come_from_the_branch_that_justifies() {
    let (all, nodes) = start(&[(FORK, 20), (MAIN, 18)], 1).await;
    justify(1, &all[1], &nodes).await;
    assert_eq!(duties_branch(&nodes).await, MAIN);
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

#[tokio::test]
async fn the_first_head_event_does_not_decide_the_attestation_if_its_source_is_old() {
    assert_eq!(source_after_a_fork_head(&[(MAIN, 17), (FORK, 17)]).await, Epoch(1));
    assert_eq!(source_after_a_fork_head(&[(MAIN, 17), (FORK, 17), (FORK, 17)]).await, Epoch(1));
}

/// The attestation's source when the first node has justified epoch 1 and the second announces the head.
async fn source_after_a_fork_head(heads: &[(u8, u64)]) -> Epoch {
    let (all, nodes) = start(heads, 1).await;
    for (node, &(branch, _)) in all.iter().zip(heads) {
        node.on(PATH_DATA, attestation(branch, u64::from(branch == MAIN)));
    }
    justify(1, &all[0], &nodes).await;
    let mut events = nodes.subscribe();
    for (node, branch, slot) in [(&all[0], MAIN, 17), (&all[1], FORK, 18)] {
        node.wait_for(PATH_EVENTS, 1).await;
        node.send_event(&head_event(slot, &Root::repeat_byte(branch).to_string()));
        events.recv().await.unwrap();
    }
    let answer = nodes.attestation_data(Slot(18), CommitteeIndex(0), Some(NodeId(1))).await.unwrap();
    answer.data.source.epoch
}

#[tokio::test]
async fn the_attestation_does_not_wait_for_the_newer_head_of_a_trailing_node() {
    let (all, nodes) = start_with(&[(MAIN, 17), (FORK, 18)], |settings| {
        settings.budgets.choice = Duration::ZERO;
        settings.budgets.data.total = Duration::from_secs(3600);
    })
    .await;
    all[0].on(PATH_DATA, attestation(MAIN, 1));
    all[1].on(PATH_DATA, Answer::Never);
    justify(1, &all[0], &nodes).await;
    let mut events = nodes.subscribe();
    all[0].wait_for(PATH_EVENTS, 1).await;
    all[0].send_event(&head_event(17, &Root::repeat_byte(MAIN).to_string()));
    events.recv().await.unwrap();
    let request = nodes.attestation_data(Slot(18), CommitteeIndex(0), None);
    let answer = tokio::time::timeout(Duration::from_secs(30), request).await.expect("waits for the fork");
    assert_eq!(answer.unwrap().data.beacon_block_root[0], MAIN);
}

#[tokio::test]
async fn a_source_in_the_target_epoch_does_not_displace_valid_attestation_data() {
    let (all, nodes) = start(&[(MAIN, 17), (FORK, 17)], 1).await;
    all[0].on(PATH_DATA, attestation(MAIN, 1));
    all[1].on(PATH_DATA, attestation(FORK, 2));
    let answer = nodes.attestation_data(Slot(18), CommitteeIndex(0), None).await.unwrap();
    assert_eq!(answer.data.source.epoch, Epoch(1));
}
