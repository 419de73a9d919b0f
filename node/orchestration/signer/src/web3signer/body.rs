//! The bodies of `POST /api/v1/eth2/sign/{key}`, by the remote-signing API 1.4
//! (`decisions/0131-web3signer.md`).

use serde_json::{Value, json};
use types::{BeaconFork, ChainRules, Signable, VersionedAggregate};
use vault::Request;

/// Explains that web3signer cannot sign payload envelopes.
pub(super) const NO_ENVELOPE: &str = "web3signer cannot sign payload envelopes, since it requires the whole payload. This operator still signs blocks, \
    but envelopes must reach their quorum without it. To sign envelopes too, use `capstan signer`";

/// Builds a signing request, or says why it cannot.
pub(crate) fn body(request: &Request, chain: &ChainRules) -> Result<Value, &'static str> {
    let forks = &chain.beacon.forks;
    let slot = request.object.slot(request.slot);
    let mut fork = forks.current(chain.network.epoch_of(slot));
    let version = fork.fork.name().to_ascii_uppercase();
    let versioned = |data| json!({ "version": version, "data": data });
    let aggregate = |data| ("AGGREGATE_AND_PROOF_V2", "aggregate_and_proof", versioned(data));
    let (kind, field, content) = match &request.object {
        Signable::Attestation(data) => ("ATTESTATION", "attestation", json!(data)),
        Signable::Block(_) if fork.fork < BeaconFork::Bellatrix => {
            return Err("web3signer cannot sign block headers before Bellatrix");
        }
        Signable::Block(header) => {
            ("BLOCK_V2", "beacon_block", json!({ "version": version, "block_header": header }))
        }
        Signable::SyncMessage(block) => {
            let content = json!({ "slot": slot.to_string(), "beacon_block_root": block });
            ("SYNC_COMMITTEE_MESSAGE", "sync_committee_message", content)
        }
        Signable::Randao(epoch) => ("RANDAO_REVEAL", "randao_reveal", json!({ "epoch": epoch.to_string() })),
        Signable::SlotSelection(slot) => {
            ("AGGREGATION_SLOT", "aggregation_slot", json!({ "slot": slot.to_string() }))
        }
        Signable::SyncSelection(data) => {
            ("SYNC_COMMITTEE_SELECTION_PROOF", "sync_aggregator_selection_data", json!(data))
        }
        Signable::Aggregate(VersionedAggregate::Phase0(data)) => aggregate(json!(data)),
        Signable::Aggregate(VersionedAggregate::Electra(data)) => aggregate(json!(data)),
        Signable::Aggregate(VersionedAggregate::Gloas(data)) => aggregate(json!(data)),
        Signable::Contribution(data) => {
            ("SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF", "contribution_and_proof", json!(data))
        }
        Signable::Registration(data) => ("VALIDATOR_REGISTRATION", "validator_registration", json!(data)),
        Signable::Exit(exit) => {
            // EIP-7044.
            fork = forks.row(BeaconFork::Capella).unwrap_or(fork);
            ("VOLUNTARY_EXIT", "voluntary_exit", json!(exit))
        }
        Signable::PayloadAttestation(data) => {
            ("PAYLOAD_ATTESTATION_MESSAGE", "payload_attestation_message", versioned(json!(data)))
        }
        Signable::Preferences(data) => {
            ("PROPOSER_PREFERENCES", "proposer_preferences", versioned(json!(data)))
        }
        Signable::RequestAuth(data) => {
            ("BUILDER_REQUEST_AUTH", "builder_request_auth", versioned(json!(data)))
        }
        Signable::Envelope(_) => return Err(NO_ENVELOPE),
    };
    // web3signer refuses if its own root differs.
    let mut body = json!({ "type": kind, field: content, "signingRoot": request.signing_root(chain) });
    // Builders' domains do not depend on the fork.
    if !matches!(request.object, Signable::Registration(_) | Signable::RequestAuth(_)) {
        // Same version before and after the fork: the slot already chose it.
        let fork = json!({ "previous_version": fork.version, "current_version": fork.version, "epoch": fork.epoch.to_string() });
        body["fork_info"] =
            json!({ "fork": fork, "genesis_validators_root": chain.beacon.genesis.genesis_validators_root });
    }
    Ok(body)
}
