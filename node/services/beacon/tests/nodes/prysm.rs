//! Exchanges with a real Prysm, replayed (`../answers/prysm`): the same question is asked, and its answer
//! understood.

use crate::recorded::{Exchange, Recording};
use crate::support::*;
use beacon::{Attestations, BeaconError, BeaconNodes, EventKind, SyncSubscription};
use std::collections::BTreeMap;
use types::beacon::{
    AnyProposedBlock, SignedAggregate, SignedValidatorRegistration, SignedVoluntaryExit, SingleAttestation,
};
use types::preset::ByPreset;
use types::{BeaconFork, CommitteeIndex, Epoch, PresetName, PublicKeyBytes, Root, Slot, ValidatorIndex};

const PRYSM: Recording = Recording { client: "prysm", head_slot: 64 };

#[tokio::test]
async fn its_chain_and_its_condition_are_read() {
    let node = PRYSM.start().await;
    let nodes = probed(&[&node], 1).await;
    let spec = nodes.chain().await.unwrap();
    assert_eq!((spec.preset, spec.seconds_per_slot), (PresetName::Mainnet, 12));
    assert!(nodes.status().is_ready() && nodes.fork_notices().is_empty());
    assert_eq!(nodes.finality().await.unwrap().finalized.epoch, Epoch(2));
    for (name, is_syncing) in [("syncing-optimistic", false), ("syncing-behind", true)] {
        PRYSM.exchange(name).serve(&node);
        next_report(&node).await;
        let status = nodes.status();
        assert_eq!((status.nodes[0].syncing, status.nodes[0].optimistic), (Some(is_syncing), Some(true)));
        assert!(!status.is_ready(), "{name}");
    }
}

#[tokio::test]
async fn its_events_come_once_each() {
    let node = PRYSM.start().await;
    let nodes = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap().0;
    let mut events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    PRYSM.exchange("events").assert_asked(&node);
    for name in ["events", "events-chain-reorg", "events-finalized-checkpoint"] {
        node.send_event(&PRYSM.exchange(name).text());
    }
    let mut told = Vec::new();
    while told.len() < 7 {
        told.push(match events.recv().await.unwrap().kind {
            EventKind::Head(head) => format!("head {}", head.slot),
            EventKind::Reorg(reorg) => format!("reorg {}", reorg.slot),
            EventKind::Finalized(finalized) => format!("final {}", finalized.epoch),
        });
    }
    assert_eq!(told, ["head 94", "head 95", "head 96", "head 97", "head 106", "reorg 115", "final 2"]);
}

#[tokio::test]
async fn its_validators_and_their_duties_are_read() {
    let statuses = async |nodes: &BeaconNodes, it: Exchange| {
        let keys = it.request::<BTreeMap<String, Vec<PublicKeyBytes>>>().remove("ids").unwrap();
        nodes.validators(&keys).await.unwrap().iter().map(|one| one.status.name()).collect::<Vec<_>>()
    };
    let expected = ["exited_unslashed", "active_exiting", "active_ongoing"];
    assert_eq!(PRYSM.replay("validators-exited-and-exiting", statuses).await, expected);
    assert!(PRYSM.replay("validators-unknown-key", statuses).await.is_empty());

    let indices = |it: Exchange| -> Vec<_> {
        it.request::<Vec<String>>().iter().map(|index| ValidatorIndex(index.parse().unwrap())).collect()
    };
    let votes = PRYSM
        .replay("attester-duties", async |nodes, it| nodes.attester_duties(Epoch(2), &indices(it)).await);
    assert_eq!(votes.await.unwrap().duties[0].slot, Slot(71));
    let seats =
        PRYSM.replay("sync-duties", async |nodes, it| nodes.sync_duties(Epoch(0), &indices(it)).await);
    assert_eq!(seats.await.unwrap().duties[0].seats, [110, 182, 267, 398, 445]);
    let blocks = PRYSM.replay("proposer-duties", async |nodes, _| nodes.proposer_duties(Epoch(1)).await);
    assert_eq!(blocks.await.unwrap().duties.len(), 32);
    let too_far =
        PRYSM.replay("proposer-duties-too-far", async |nodes, _| nodes.proposer_duties(Epoch(7)).await);
    assert!(too_far.await.unwrap_err().to_string().contains("greater than next epoch"));

    let seen = PRYSM.replay("liveness", async |nodes, it| nodes.liveness(Epoch(4), &indices(it)).await).await;
    let live: Vec<_> =
        seen.unwrap().iter().filter(|(_, is_live)| *is_live).map(|(index, _)| index.0).collect();
    assert_eq!(live, [10, 14, 19, 21, 27, 31]);
}

#[tokio::test]
async fn its_attestation_data_are_read_and_only_the_refusal_of_a_past_slot_is_final() {
    let data = async |nodes: &BeaconNodes, it: Exchange| {
        nodes.attestation_data(Slot(it.number("slot")), CommitteeIndex(0), None).await
    };
    assert_eq!(PRYSM.replay("attestation-data", data).await.unwrap().data.target.epoch, Epoch(2));
    assert!(PRYSM.replay("attestation-data-past-slot", data).await.unwrap_err().is_final());
    for name in ["attestation-data-optimistic", "attestation-data-syncing"] {
        let error = PRYSM.replay(name, data).await.unwrap_err();
        assert!(error.is_syncing() && !error.is_final(), "{error}");
    }
}

#[tokio::test]
async fn its_aggregates_are_read_and_so_is_that_it_has_none() {
    let aggregate = async |nodes: &BeaconNodes, it: Exchange| {
        let (slot, root) = (Slot(it.number("slot")), it.parameter("attestation_data_root"));
        nodes.aggregate(slot, BeaconFork::Fulu, root, CommitteeIndex(0)).await
    };
    PRYSM.replay("aggregate", aggregate).await.unwrap();
    assert!(PRYSM.replay("aggregate-none", aggregate).await.unwrap_err().is_not_found());
    let contribution = async |nodes: &BeaconNodes, it: Exchange| {
        let subcommittee = it.number("subcommittee_index");
        nodes.contribution(Slot(it.number("slot")), subcommittee, it.parameter("beacon_block_root")).await
    };
    PRYSM.replay("contribution", contribution).await.unwrap();
    for name in ["contribution-none", "contribution-of-nobody"] {
        assert!(PRYSM.replay(name, contribution).await.unwrap_err().is_not_found(), "{name}");
    }
}

#[tokio::test]
async fn its_block_goes_back_to_it_as_it_took_it() {
    let produce = async |nodes: &BeaconNodes, it: Exchange| {
        let slot = Slot(it.path_and_query().0.rsplit('/').next().unwrap().parse().unwrap());
        let graffiti = it.parameter::<Root>("graffiti").0;
        nodes
            .produce_block(&beacon::BlockRequest {
                graffiti,
                ..beacon::BlockRequest::new(slot, it.parameter("randao_reveal"))
            })
            .await
    };
    assert!(
        PRYSM
            .replay("produce-block-optimistic", produce)
            .await
            .unwrap_err()
            .to_string()
            .contains("optimistic")
    );
    let beacon::ProducedBlock { proposal: full, offers, .. } =
        PRYSM.replay("produce-block", produce).await.unwrap();
    assert_eq!((offers[0].payload_wei, offers[0].consensus_wei), (Some(0), Some(184_783_000_000_000)));
    // A signed blinded block: the offset of its message, the signature, the message.
    let signed = PRYSM.file("publish-blinded-block-no-relay.request.ssz");
    let signature = types::SignatureBytes(signed[4..100].try_into().unwrap());
    let blinded = AnyProposedBlock::of_ssz(PresetName::Mainnet, BeaconFork::Fulu, true, &signed[100..]);
    let (full, blinded) = (full.sign(signature), blinded.unwrap().sign(signature));
    PRYSM.replay("publish-block", async |nodes, _| publish(nodes, &full).await).await.unwrap();
    PRYSM
        .replay("publish-blinded-block-no-relay", async |nodes, _| {
            publish(nodes, &blinded).await.unwrap_err();
            assert!(nodes.status().is_ready());
        })
        .await;
    let kept =
        PRYSM.replay("blinded-block", async |nodes, _| nodes.block_votes(full.block_root()).await).await;
    assert_eq!(kept.unwrap().slot, Slot(64));
}

#[tokio::test]
async fn the_contents_of_its_blocks_are_read() {
    let block = async |nodes: &BeaconNodes, _: Exchange| nodes.block_votes(Slot(75)).await.unwrap();
    let votes = PRYSM.replay("blinded-block-with-exit", block).await;
    assert_eq!((votes.proposer, &votes.exits[..]), (ValidatorIndex(32), &[ValidatorIndex(1)][..]));
    assert_eq!(PRYSM.replay("blinded-block-json", block).await, votes);
    let empty = PRYSM.replay("blinded-block-empty-slot", async |nodes, _| nodes.block_votes(Slot(120)).await);
    assert!(empty.await.unwrap_err().is_not_found());
    let members = PRYSM.replay("committees", async |nodes, _| nodes.committees(Slot(173)).await);
    assert_eq!(members.await.unwrap(), [[ValidatorIndex(20), ValidatorIndex(37)]]);
}

#[tokio::test]
async fn its_answers_to_submissions_are_read() {
    let votes = async |nodes: &BeaconNodes, it: Exchange| {
        let batch: Vec<SingleAttestation> = it.request();
        nodes.submit_attestations(BeaconFork::Fulu, Attestations::Single(&batch)).await
    };
    let refused = PRYSM.replay("submit-attestations-one-refused", votes).await.unwrap().refused;
    assert_eq!(refused.iter().map(|item| item.index).collect::<Vec<_>>(), [1]);
    assert!(!PRYSM.replay("submit-attestations-syncing", votes).await.unwrap_err().is_refused());

    let aggregates = async |nodes: &BeaconNodes, it: Exchange| {
        let signed = it.request::<Vec<_>>().into_iter().map(ByPreset::Mainnet);
        let batch = signed.map(Box::new).map(SignedAggregate::Electra);
        let outcome = nodes.submit_aggregates(BeaconFork::Fulu, &batch.collect::<Vec<_>>()).await;
        outcome.map_or_else(|error| error.is_refused(), |submission| !submission.refused.is_empty())
    };
    assert!(!PRYSM.replay("submit-aggregates", aggregates).await);
    assert!(PRYSM.replay("submit-aggregates-too-old", aggregates).await);
    let contributions = PRYSM.replay("submit-contributions", async |nodes, it| {
        let batch: Vec<_> = it.request::<Vec<_>>().into_iter().map(ByPreset::Mainnet).collect();
        nodes.submit_contributions(&batch).await
    });
    assert!(contributions.await.unwrap().refused.is_empty());

    let exit = async |nodes: &BeaconNodes, it: Exchange| {
        nodes.submit_exit(&it.request::<SignedVoluntaryExit>()).await
    };
    PRYSM.replay("submit-exit", exit).await.unwrap();
    assert!(PRYSM.replay("submit-exit-again", exit).await.unwrap_err().is_refused());
}

#[tokio::test]
async fn its_answers_to_registrations_and_subscriptions_are_read() {
    let registrations: Vec<SignedValidatorRegistration> = PRYSM.exchange("register-validators").request();
    let register = async |nodes: &BeaconNodes, _: Exchange| nodes.register_validators(&registrations).await;
    assert!(PRYSM.replay("register-validators", register).await.unwrap().is_empty());
    assert!(PRYSM.replay("register-validators-no-relay", register).await.unwrap_err().is_without_relay());

    let left =
        SyncSubscription { validator_index: ValidatorIndex(0), seats: vec![110], until_epoch: Epoch(8) };
    let subscribe = async |nodes: &BeaconNodes, _: Exchange| nodes.subscribe_sync_committees(&[left]).await;
    let error: BeaconError =
        PRYSM.replay("sync-subscriptions-exited-validator", subscribe).await.unwrap_err();
    assert!(error.is_refused(), "{error}");
}
