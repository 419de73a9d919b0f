//! Batches, subscriptions, registrations and blocks.

use super::{SLOT, assert_not_blamed, connected};
use crate::support::*;
use beacon::{Attestations, BeaconError, BeaconNodes, CommitteeSubscription, Submission, SyncSubscription};
use serde::de::DeserializeOwned;
use serde_json::Value;
use types::beacon::{
    AggregateAndProofElectra, AnyAggregateAndProof, AnyContributionAndProof, AnyProposedBlock,
    AttestationData, ContributionAndProof, SingleAttestation, SyncCommitteeMessage, ValidatorRegistration,
};
use types::{
    Address, BeaconFork, CommitteeIndex, Decode, Epoch, PresetName, PublicKeyBytes, Root, SignatureBytes,
    Slot, ValidatorIndex,
};

const BATCHES: [&str; 4] = [PATH_ATTESTATIONS, PATH_SYNC_MESSAGES, PATH_AGGREGATES, PATH_CONTRIBUTIONS];
const GOOD: SignatureBytes = SignatureBytes([9; 96]);

fn data_of<T: DeserializeOwned>(recorded: &str) -> T {
    serde_json::from_value(serde_json::from_str::<Value>(recorded).unwrap()["data"].take()).unwrap()
}

/// Submits a batch of this path's kind: an item for each signature, by validators 0, 1 and so on.
async fn submit(
    nodes: &BeaconNodes,
    path: &str,
    signatures: &[SignatureBytes],
) -> Result<Submission, BeaconError> {
    let signed = (0..).map(ValidatorIndex).zip(signatures.iter().copied());
    let (fork, selection_proof) = (BeaconFork::Fulu, GOOD);
    match path {
        PATH_ATTESTATIONS => {
            let (committee_index, data) =
                (CommitteeIndex(1), AttestationData::from_ssz_bytes(DATA_SSZ).unwrap());
            let one = |(attester_index, signature)| SingleAttestation {
                committee_index,
                attester_index,
                data,
                signature,
            };
            nodes.submit_attestations(fork, Attestations::Single(&signed.map(one).collect::<Vec<_>>())).await
        }
        PATH_SYNC_MESSAGES => {
            let (slot, beacon_block_root) = (Slot(SLOT), Root::repeat_byte(1));
            let one = |(validator_index, signature)| SyncCommitteeMessage {
                slot,
                beacon_block_root,
                validator_index,
                signature,
            };
            nodes.submit_sync_messages(&signed.map(one).collect::<Vec<_>>()).await
        }
        PATH_AGGREGATES => {
            let one = |(aggregator_index, signature)| {
                let aggregate = data_of(AGGREGATE_JSON);
                let message = AggregateAndProofElectra { aggregator_index, aggregate, selection_proof };
                AnyAggregateAndProof::Minimal(message).sign(signature)
            };
            nodes.submit_aggregates(fork, &signed.map(one).collect::<Vec<_>>()).await
        }
        _ => {
            let one = |(aggregator_index, signature)| {
                let contribution = data_of(CONTRIBUTION_JSON);
                let message = ContributionAndProof { aggregator_index, contribution, selection_proof };
                AnyContributionAndProof::Minimal(message).sign(signature)
            };
            nodes.submit_contributions(&signed.map(one).collect::<Vec<_>>()).await
        }
    }
}

fn refused(submission: &Submission) -> Vec<usize> {
    submission.refused.iter().map(|item| item.index).collect()
}

pub async fn a_bad_item_fails_no_other(client: &str) {
    let (node, nodes) = connected(client).await;
    // Two of them, in different requests where the batch is split.
    let mut signatures = [GOOD; 20];
    (signatures[1], signatures[18]) = (BAD_SIGNATURE, BAD_SIGNATURE);
    for path in BATCHES {
        assert_eq!(refused(&submit(&nodes, path, &signatures).await.unwrap()), [1, 18], "{path}");
        assert_eq!(node.taken(path).len(), 18, "{path}");
    }
    assert_not_blamed(&nodes);
}

pub async fn a_long_batch_arrives_whole(client: &str) {
    let (node, nodes) = connected(client).await;
    for path in BATCHES {
        assert!(submit(&nodes, path, &[GOOD; 40]).await.unwrap().refused.is_empty(), "{path}");
        assert_eq!(node.taken(path).len(), 40, "{path}");
    }
}

/// What it has not taken may be submitted again.
pub async fn a_syncing_node_refuses_nothing_for_good(client: &str) {
    for path in BATCHES {
        let (node, nodes) = connected(client).await;
        node.set(|conditions| conditions.is_syncing = true);
        match submit(&nodes, path, &[GOOD; 2]).await {
            Ok(submission) => {
                assert_eq!((refused(&submission), node.taken(path).len()), (vec![], 2), "{path}");
            }
            Err(error) => assert!(error.is_syncing() && !error.is_refused(), "{path}: {error}"),
        }
        assert_eq!(node.seen(path).len(), 1, "{path}: no item is to blame, so none is sent alone");
    }
}

pub async fn a_validator_that_has_left_spoils_no_subscription(client: &str) {
    let (node, nodes) = connected(client).await;
    let mut uninformed = nodes.uninformed();
    // It is there for the first time.
    uninformed.wait_for(|count| *count == 1).await.unwrap();
    node.set(|conditions| conditions.left = vec![1]);
    let seat = |index| SyncSubscription {
        validator_index: ValidatorIndex(index),
        seats: vec![index],
        until_epoch: Epoch(8),
    };
    nodes.subscribe_sync_committees(&[0, 1, 2].map(seat)).await.unwrap();
    let taken = node.taken(PATH_SYNC_SUBSCRIPTIONS);
    for index in ["0", "2"] {
        assert!(taken.iter().any(|item| item["validator_index"] == index), "{taken:?}");
    }
    let vote = CommitteeSubscription {
        validator_index: ValidatorIndex(0),
        committee_index: CommitteeIndex(0),
        committees_at_slot: 1,
        slot: Slot(SLOT + 1),
        is_aggregator: true,
    };
    nodes.subscribe_committees(&[vote]).await.unwrap();
    assert_eq!(*uninformed.borrow(), 1, "nothing needs to be told again");
    assert_not_blamed(&nodes);
}

pub async fn a_node_without_a_relay_says_so_and_is_no_worse_for_it(client: &str) {
    let message = ValidatorRegistration {
        fee_recipient: Address::repeat_byte(5),
        gas_limit: 30_000_000,
        timestamp: 12_345,
        pubkey: PublicKeyBytes([6; 48]),
    };
    for has_relay in [false, true] {
        let (node, nodes) = connected(client).await;
        node.set(|conditions| conditions.has_relay = has_relay);
        let says_so = !has_relay && node.has_habit("no_relay_registration");
        let answer = nodes.register_validators(&[message.sign(GOOD), message.sign(GOOD)]).await;
        let expected = if says_so { Err(true) } else { Ok(Vec::new()) };
        assert_eq!(answer.map_err(|error| error.is_without_relay()), expected);
        // A client that takes registrations without a relay tells nothing by taking them.
        let state = match (node.has_habit("no_relay_registration"), has_relay) {
            (true, true) => beacon::RelayState::Working,
            (true, false) => beacon::RelayState::None,
            (false, _) => beacon::RelayState::Unknown,
        };
        assert_eq!(nodes.status().nodes[0].relay, state);
        assert_eq!(node.seen(PATH_REGISTER).len(), 1);
        assert_not_blamed(&nodes);
    }
}

pub async fn a_block_is_built_and_published(client: &str) {
    let (node, nodes) = connected(client).await;
    let headers = &[("eth-consensus-version", "fulu"), ("eth-execution-payload-blinded", "false")];
    let ssz = Answer::SszWith(BLOCK_SSZ.to_vec(), headers);
    node.on("/eth/v3/validator/blocks/21", Answer::either(ssz, BLOCK_JSON));
    let built =
        nodes.produce_block(&beacon::BlockRequest::new(Slot(SLOT), SignatureBytes([3; 96]))).await.unwrap();
    let signed = built.proposal.sign(GOOD);
    publish(&nodes, &signed).await.unwrap();
    assert_eq!(node.seen(PATH_PUBLISH)[0].body, signed.as_ssz_bytes());

    // Every operator but the one that built a block publishes it blinded, and has no payload for it.
    let blinded = AnyProposedBlock::of_ssz(PresetName::Minimal, BeaconFork::Electra, true, BLINDED_SSZ);
    publish(&nodes, &blinded.unwrap().sign(GOOD)).await.unwrap_err();
    assert_not_blamed(&nodes);
}
