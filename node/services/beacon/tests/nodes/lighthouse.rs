//! Exchanges with a real Lighthouse under Gloas, replayed (`../answers/lighthouse`).

use crate::recorded::{Exchange, Recording};
use crate::support::*;
use beacon::{BeaconNodes, BlockRequest, EventKind, PublicationTimes};
use std::time::Duration;
use types::beacon::gloas::proposal::SignedEnvelopeContents;
use types::beacon::{ProposedBlock, SignedProposal};
use types::preset::ByPreset;
use types::{BeaconFork, CommitteeIndex, Decode, Epoch, PresetName, Root, Slot, TreeHash, ValidatorIndex};

const LIGHTHOUSE: Recording = Recording { client: "lighthouse", head_slot: 68 };

fn indices(exchange: Exchange) -> Vec<ValidatorIndex> {
    exchange.request::<Vec<String>>().iter().map(|index| ValidatorIndex(index.parse().unwrap())).collect()
}

async fn connect(node: &FakeNode) -> BeaconNodes {
    BeaconNodes::connect(&settings(&[node]), ANYTHING).await.unwrap().0
}

#[tokio::test]
async fn its_chain_and_its_liveness_are_read() {
    let nodes = connect(&LIGHTHOUSE.start().await).await;
    let spec = nodes.chain().await.unwrap();
    assert_eq!((spec.preset, spec.seconds_per_slot), (PresetName::Mainnet, 12));
    assert_eq!([1, 2].map(|epoch| spec.fork_at(Epoch(epoch))), [BeaconFork::Fulu, BeaconFork::Gloas]);
    assert!(nodes.status().is_ready() && nodes.fork_notices().is_empty());

    let told = LIGHTHOUSE.replay("liveness", async |nodes, it| nodes.liveness(Epoch(1), &indices(it)).await);
    let is_live: Vec<_> = told.await.unwrap().iter().map(|(_, is_live)| *is_live).collect();
    assert_eq!(is_live, [true, true, true, true, false]);
}

/// It tells of each head three times: in both forms, and again when the payload has come.
#[tokio::test]
async fn its_heads_come_once_each() {
    let node = LIGHTHOUSE.start().await;
    let nodes = connect(&node).await;
    let mut events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    node.send_event(&LIGHTHOUSE.exchange("events").text());
    node.send_event(&head_event(67, &Root::repeat_byte(1).to_string()));
    for slot in [65, 66, 67] {
        let kind = events.recv().await.unwrap().kind;
        assert!(matches!(kind, EventKind::Head(head) if head.slot == Slot(slot)), "{slot}: {kind:?}");
    }
}

#[tokio::test]
async fn its_first_ptc_duties_are_read_once_the_fork_has_come() {
    let duties = async |nodes: &BeaconNodes, it: Exchange| nodes.ptc_duties(Epoch(2), &indices(it)).await;
    let error = LIGHTHOUSE.replay("ptc-duties-before-fork", duties).await.unwrap_err();
    assert!(error.to_string().contains("not available until the fork"), "{error}");
    let seats = LIGHTHOUSE.replay("ptc-duties", duties).await.unwrap().duties;
    assert_eq!(seats.iter().map(|seat| seat.slot.0).collect::<Vec<_>>(), [83, 76, 85, 89]);
}

#[tokio::test]
async fn its_payload_attestation_data_are_read_as_the_slot_goes_on() {
    let flags = async |nodes: &BeaconNodes, it: Exchange| {
        let data = nodes.payload_attestation_data(Slot(it.number("slot"))).await;
        data.map(|data| data.map(|data| (data.payload_present, data.blob_data_available)))
    };
    assert_eq!(LIGHTHOUSE.replay("payload-data-no-block", flags).await.unwrap(), None);
    assert_eq!(LIGHTHOUSE.replay("payload-data-early", flags).await.unwrap(), Some((false, false)));
    assert_eq!(LIGHTHOUSE.replay("payload-data", flags).await.unwrap(), Some((true, true)));
    assert!(LIGHTHOUSE.replay("payload-data-past-slot", flags).await.unwrap_err().is_final());
}

#[tokio::test]
async fn its_data_and_aggregates_are_read_and_so_is_that_it_has_none() {
    let data = async |nodes: &BeaconNodes, _| nodes.attestation_data(Slot(68), CommitteeIndex(0), None).await;
    let data = LIGHTHOUSE.replay("attestation-data", data).await.unwrap().data;
    assert_eq!(
        data.tree_hash_root(),
        LIGHTHOUSE.exchange("aggregate").parameter::<Root>("attestation_data_root")
    );
    let aggregate = async |nodes: &BeaconNodes, it: Exchange| {
        let root = it.parameter("attestation_data_root");
        nodes.aggregate(Slot(68), BeaconFork::Gloas, root, CommitteeIndex(0)).await
    };
    LIGHTHOUSE.replay("aggregate", aggregate).await.unwrap();
    assert!(LIGHTHOUSE.replay("aggregate-none", aggregate).await.unwrap_err().is_not_found());
    let contribution = async |nodes: &BeaconNodes, it: Exchange| {
        nodes.contribution(Slot(68), 1, it.parameter("beacon_block_root")).await
    };
    LIGHTHOUSE.replay("contribution", contribution).await.unwrap();
    assert!(LIGHTHOUSE.replay("contribution-unknown-block", contribution).await.unwrap_err().is_not_found());
}

#[tokio::test]
async fn its_block_comes_with_the_envelope_that_every_operator_computes() {
    let produce = async |nodes: &BeaconNodes, it: Exchange| {
        let wanted = BlockRequest::new(Slot(72), it.parameter("randao_reveal"));
        nodes.produce_block(&BlockRequest { graffiti: [0; 32], ..wanted }).await
    };
    let built = LIGHTHOUSE.replay("produce-block", produce).await.unwrap();
    let ByPreset::Mainnet(ProposedBlock::Gloas(data)) = &built.proposal else { panic!("{built:?}") };
    assert_eq!(data.envelope().unwrap().tree_hash_root(), built.payload.unwrap().envelope.tree_hash_root());
}

#[tokio::test]
async fn a_known_block_is_sent_once_and_a_payload_until_it_is_taken() {
    let node = LIGHTHOUSE.start().await;
    let known_block = LIGHTHOUSE.exchange("publish-block-known");
    let known_payload = LIGHTHOUSE.exchange("publish-payload-known");
    known_block.serve(&node);
    LIGHTHOUSE.exchange("header").serve(&node);
    node.then(PATH_PAYLOADS, [LIGHTHOUSE.exchange("publish-payload-early").answer(), known_payload.answer()]);
    let block = Decode::from_ssz_bytes(&LIGHTHOUSE.file("block.answer.ssz")).unwrap();
    let block = ByPreset::Mainnet(SignedProposal::Gloas(Box::new(block)));
    let payload =
        SignedEnvelopeContents::from_ssz_bytes(&LIGHTHOUSE.file("publish-payload-known.request.ssz"));

    let nodes = connect(&node).await;
    let minute = Duration::from_secs(60);
    let times = PublicationTimes { due: minute, end: minute, retry: Duration::from_millis(10), ..ONCE };
    let (outcome, outlet) = nodes.publish_block(&block, times);
    outcome.wait().await.unwrap();
    outlet.publish(payload.unwrap()).await.unwrap();
    known_block.assert_asked(&node);
    known_payload.assert_asked(&node);
    assert_eq!([PATH_PUBLISH, PATH_PAYLOADS].map(|path| node.seen(path).len()), [1, 2]);

    LIGHTHOUSE.exchange("block").serve(&node);
    let votes = nodes.block_votes(block.block_root()).await.unwrap();
    assert_eq!((votes.slot, votes.proposer), (Slot(71), ValidatorIndex(67)));
    assert!(votes.bid.unwrap().is_self_built);
}

#[tokio::test]
async fn its_refusals_name_the_item() {
    let votes = async |nodes: &BeaconNodes, it: Exchange| {
        nodes.submit_payload_attestations(&it.request::<Vec<_>>()).await
    };
    let refused = LIGHTHOUSE.replay("payload-attestation-refused", votes).await.unwrap().refused;
    assert!(refused[0].message.starts_with("NotInPTC"), "{refused:?}");
    let preferences = async |nodes: &BeaconNodes, it: Exchange| {
        nodes.submit_proposer_preferences(&it.request::<Vec<_>>()).await
    };
    let refused = LIGHTHOUSE.replay("preferences-refused", preferences).await.unwrap().refused;
    assert!(refused[0].message.starts_with("ProposalSlotAlreadyPassed"), "{refused:?}");
}
