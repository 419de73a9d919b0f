//! The bodies of `POST /api/v1/eth2/sign/{key}` (web3signer, `openapi-specs/eth2/signing/schemas.yaml`).

use serde_json::{Value, json};
use types::{BeaconFork, ChainRules};
use vault::{Message, Object};

/// `None` for what that API has no request for: blocks by their header before Bellatrix, and what Gloas adds or changes.
pub(crate) fn body(message: &Message, chain: &ChainRules) -> Option<Value> {
    let forks = &chain.beacon.forks;
    let mut fork = forks.current(chain.network.epoch_of(message.slot()));
    let version = fork.fork.name().to_ascii_uppercase();
    let aggregate =
        |data| ("AGGREGATE_AND_PROOF_V2", "aggregate_and_proof", json!({ "version": version, "data": data }));
    let (kind, field, content) = match message {
        Message::Vote(data) => ("ATTESTATION", "attestation", json!(data)),
        Message::Block(_) if !(BeaconFork::Bellatrix..=BeaconFork::Fulu).contains(&fork.fork) => return None,
        Message::Block(header) => {
            ("BLOCK_V2", "beacon_block", json!({ "version": version, "block_header": header }))
        }
        Message::Sync(slot, block) => {
            let content = json!({ "slot": slot.to_string(), "beacon_block_root": block });
            ("SYNC_COMMITTEE_MESSAGE", "sync_committee_message", content)
        }
        Message::Object(_, object) => match object {
            Object::Randao(epoch) => {
                ("RANDAO_REVEAL", "randao_reveal", json!({ "epoch": epoch.to_string() }))
            }
            Object::SlotSelection(slot) => {
                ("AGGREGATION_SLOT", "aggregation_slot", json!({ "slot": slot.to_string() }))
            }
            Object::SyncSelection(data) => {
                ("SYNC_COMMITTEE_SELECTION_PROOF", "sync_aggregator_selection_data", json!(data))
            }
            Object::Aggregate(data) => aggregate(json!(data)),
            Object::AggregateElectra(data) => aggregate(json!(data)),
            Object::Contribution(data) => {
                ("SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF", "contribution_and_proof", json!(data))
            }
            Object::Registration(data) => ("VALIDATOR_REGISTRATION", "validator_registration", json!(data)),
            Object::Exit(exit) => {
                // EIP-7044.
                fork = forks.row(BeaconFork::Capella)?;
                ("VOLUNTARY_EXIT", "voluntary_exit", json!(exit))
            }
            Object::AggregateGloas(_)
            | Object::Envelope(_)
            | Object::PayloadAttestation(_)
            | Object::Preferences(_)
            | Object::RequestAuth(_) => return None,
        },
    };
    // One version on both sides of the fork: the duty's slot has chosen it already.
    let fork = json!({ "previous_version": fork.version, "current_version": fork.version, "epoch": fork.epoch.to_string() });
    Some(json!({
        "type": kind,
        field: content,
        "fork_info": { "fork": fork, "genesis_validators_root": chain.beacon.genesis.genesis_validators_root },
        // web3signer refuses if it computes another one.
        "signingRoot": message.signing_root(chain),
    }))
}
