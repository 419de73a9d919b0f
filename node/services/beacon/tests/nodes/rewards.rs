//! Rewards, each question of one node.

use crate::support::*;
use beacon::{BeaconNodes, BlockHeader, Builder, CallError, RewardSource};
use serde_json::{Value, json};
use types::{Address, Epoch, Root, Slot, ValidatorIndex};

const ATTESTATIONS: &str = "/eth/v1/beacon/rewards/attestations/5";
const SEVEN: ValidatorIndex = ValidatorIndex(7);

async fn source(node: &FakeNode) -> (BeaconNodes, RewardSource) {
    let (nodes, _) = BeaconNodes::connect(&settings(&[node]), ANYTHING).await.unwrap();
    let source = nodes.reward_sources().unwrap().remove(0);
    (nodes, source)
}

fn answer(data: &Value) -> Answer {
    Answer::ok(&json!({ "execution_optimistic": false, "data": data }).to_string())
}

/// Validator 7 has 32 ETH and a wrong head; `reward` is that of each part for so many ETH.
fn attestations(reward: impl Fn(u64) -> u64) -> Answer {
    let row = |ether: u64| {
        let gwei = reward(ether).to_string();
        json!({ "effective_balance": (ether * 1_000_000_000).to_string(), "source": gwei, "target": gwei, "head": gwei, "inactivity": "0" })
    };
    let gwei = reward(32).to_string();
    let earned =
        json!({ "validator_index": "7", "source": gwei, "target": gwei, "head": "0", "inactivity": "-3" });
    answer(&json!({ "ideal_rewards": (0..=2048).map(row).collect::<Vec<_>>(), "total_rewards": [earned] }))
}

#[tokio::test]
async fn rewards_are_rounded_down_as_on_the_chain_however_the_node_rounds() {
    let node = FakeNode::start().await;
    let (_nodes, source) = source(&node).await;
    for rate in [74_013_u64, 74_020, 74_031, 74_500, 137_999, 75_000] {
        for half in [0, 500] {
            node.on(ATTESTATIONS, attestations(|ether| (ether * rate + half) / 1_000));
            let rewards = source.attestation_rewards(Epoch(5), &[SEVEN]).await.unwrap();
            let on_chain = i64::try_from(32 * rate / 1_000).unwrap();
            assert_eq!(rewards.earned[&SEVEN].total(), 2 * on_chain - 3, "{rate} {half}");
            assert_eq!(rewards.ideal[&32_000_000_000].total(), 3 * on_chain, "{rate} {half}");
        }
    }
}

#[tokio::test]
async fn what_cannot_be_trusted_is_an_error_and_costs_the_node_nothing() {
    let node = FakeNode::start().await;
    let (nodes, source) = source(&node).await;
    let earned = |head: &str| {
        let row =
            json!({ "validator_index": "7", "source": "1", "target": "1", "head": head, "inactivity": "0" });
        json!({ "ideal_rewards": [], "total_rewards": [row] })
    };
    let optimistic = json!({ "execution_optimistic": true, "data": earned("1") }).to_string();
    let before = nodes.status().nodes[0].score;
    for wrong in [
        answer(&earned("-9223372036854775808")),
        answer(&earned("1.5")),
        Answer::ok(&optimistic),
        Answer::Json(500, "{}".into()),
    ] {
        node.on(ATTESTATIONS, wrong);
        source.attestation_rewards(Epoch(5), &[SEVEN]).await.unwrap_err();
    }
    assert_eq!(nodes.status().nodes[0].score, before);
    source.attestation_rewards(Epoch(5), &[]).await.unwrap();
    assert_eq!(node.seen(ATTESTATIONS).len(), 4, "nobody is not everybody");

    let block = BlockHeader {
        root: Root::repeat_byte(1),
        slot: Slot(9),
        parent: Root::ZERO,
        proposer: SEVEN,
        state: Root::ZERO,
    };
    let path = format!("/eth/v1/beacon/rewards/blocks/{}", block.root);
    node.on(&path, answer(&json!({ "proposer_index": "7", "total": "41" })));
    assert_eq!(source.block_reward(&block).await, Ok(41));
    node.on(&path, answer(&json!({ "proposer_index": "8", "total": "41" })));
    assert!(matches!(source.block_reward(&block).await, Err(CallError::Malformed(_))));
    node.on(&format!("/eth/v1/beacon/rewards/sync_committee/{}", block.root), answer(&json!([])));
    source.sync_rewards(block.root, &[]).await.unwrap_err();
}

#[tokio::test]
async fn members_are_named_and_the_rows_of_their_seats_are_added_up() {
    let node = FakeNode::start().await;
    let (_nodes, source) = source(&node).await;
    let path = format!("/eth/v1/beacon/rewards/sync_committee/{}", Root::ZERO);
    let seat = |gwei: &str| json!({ "validator_index": "7", "reward": gwei });
    node.on(&path, answer(&json!([seat("25"), seat("-25"), seat("25"), seat("25")])));
    assert_eq!(source.sync_rewards(Root::ZERO, &[SEVEN]).await, Ok([(SEVEN, 50)].into()));
    assert_eq!(node.seen(&path)[0].body, r#"["7"]"#);
}

#[tokio::test]
async fn a_node_that_is_optimistic_or_syncing_is_no_source() {
    for flag in ["is_optimistic", "is_syncing"] {
        let (good, bad) = (FakeNode::start().await, FakeNode::start().await);
        let mut report: Value = serde_json::from_str(SYNCING).unwrap();
        report["data"][flag] = true.into();
        bad.on(PATH_SYNCING, Answer::ok(&report.to_string()));
        let (nodes, _) = BeaconNodes::connect(&settings(&[&bad, &good]), ANYTHING).await.unwrap();
        let sources = nodes.reward_sources().unwrap();
        let sources: Vec<_> = sources.iter().map(|one| (one.name().to_string(), one.is_spare())).collect();
        assert_eq!(sources, [(good.url.clone(), false)], "{flag}");
    }
}

#[tokio::test]
async fn a_recorded_block_tells_its_recipient_and_from_gloas_on_its_builder() {
    let node = FakeNode::start().await;
    let (_nodes, source) = source(&node).await;
    for (recorded, recipient, builder) in [
        (include_str!("../answers/signed_blinded_block.json"), 0x05, Builder::Untold),
        (include_str!("../answers/signed_block_gloas.json"), 0xab, Builder::Own),
    ] {
        node.on("/eth/v1/beacon/blinded_blocks/", Answer::ok(recorded));
        let json: Value = serde_json::from_str(recorded).unwrap();
        let field = |name: &str| json["data"]["message"][name].as_str().unwrap();
        let (slot, parent) = (Slot(field("slot").parse().unwrap()), field("parent_root").parse().unwrap());
        let block = BlockHeader { root: Root::ZERO, slot, parent, proposer: SEVEN, state: Root::ZERO };
        let payment = source.payment(&block).await.unwrap();
        assert_eq!(
            (payment.fee_recipient, payment.builder),
            (Some(Address::repeat_byte(recipient)), builder)
        );
        source.payment(&BlockHeader { slot: slot.next(), ..block }).await.unwrap_err();
    }
}
