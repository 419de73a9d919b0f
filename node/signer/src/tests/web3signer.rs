//! Against a test server written from web3signer's OpenAPI description. It computes each signing root from the JSON, as web3signer does.

use std::sync::Mutex;

use axum::extract::{self, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use crypto::keystore::{Password, ValidatorKeystore};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use types::signing::{compute_domain, signing_root};
use types::{BeaconDomainType as Domain, Mainnet, TreeHash, beacon};

use super::signing::{messages_before_gloas, messages_of_gloas, request_exit};
use super::*;
use crate::{SignerError, Web3Api, Web3Signer};

#[derive(Default)]
struct Held {
    keys: BTreeMap<PublicKeyBytes, SecretKey>,
    histories: Vec<Value>,
    failure: Option<StatusCode>,
}

type Shared = Arc<Mutex<Held>>;

fn parse<T: DeserializeOwned>(value: &Value) -> T {
    serde_json::from_str(&value.to_string()).unwrap()
}

fn root<T: DeserializeOwned + TreeHash>(value: &Value) -> Root {
    parse::<T>(value).tree_hash_root()
}

fn root_to_sign(body: &Value) -> Root {
    let number = |value: &Value| value.as_str().unwrap().parse::<u64>().unwrap().tree_hash_root();
    let (aggregate, block) = (&body["aggregate_and_proof"], &body["beacon_block"]);
    let (kind, object) = match body["type"].as_str().unwrap() {
        "ATTESTATION" => (Domain::Attester, root::<AttestationData>(&body["attestation"])),
        "BLOCK_V2" if block["version"] == "FULU" => {
            (Domain::Proposer, root::<BeaconBlockHeader>(&block["block_header"]))
        }
        "RANDAO_REVEAL" => (Domain::Randao, number(&body["randao_reveal"]["epoch"])),
        "AGGREGATION_SLOT" => (Domain::SelectionProof, number(&body["aggregation_slot"]["slot"])),
        "AGGREGATE_AND_PROOF_V2" if aggregate["version"] == "DENEB" => {
            (Domain::AggregateAndProof, root::<beacon::AggregateAndProof>(&aggregate["data"]))
        }
        "AGGREGATE_AND_PROOF_V2" => {
            (Domain::AggregateAndProof, root::<beacon::AggregateAndProofElectra<Mainnet>>(&aggregate["data"]))
        }
        "SYNC_COMMITTEE_MESSAGE" => {
            (Domain::SyncCommittee, parse(&body["sync_committee_message"]["beacon_block_root"]))
        }
        "SYNC_COMMITTEE_SELECTION_PROOF" => (
            Domain::SyncCommitteeSelectionProof,
            root::<beacon::SyncAggregatorSelectionData>(&body["sync_aggregator_selection_data"]),
        ),
        "SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF" => (
            Domain::ContributionAndProof,
            root::<beacon::ContributionAndProof<Mainnet>>(&body["contribution_and_proof"]),
        ),
        "VOLUNTARY_EXIT" => (Domain::VoluntaryExit, root::<beacon::VoluntaryExit>(&body["voluntary_exit"])),
        "VALIDATOR_REGISTRATION" => {
            let domain = compute_domain(Domain::ApplicationBuilder, ForkVersion::default(), Root::ZERO);
            return signing_root(
                root::<beacon::ValidatorRegistration>(&body["validator_registration"]),
                domain,
            );
        }
        other => panic!("{other} is not in the API"),
    };
    let info = &body["fork_info"];
    signing_root(
        object,
        compute_domain(
            kind,
            parse(&info["fork"]["current_version"]),
            parse(&info["genesis_validators_root"]),
        ),
    )
}

fn routes() -> Router<Shared> {
    let list = async |State(held): State<Shared>| {
        let keys: Vec<_> =
            held.lock().unwrap().keys.keys().map(|key| json!({ "validating_pubkey": key })).collect();
        Json(json!({ "data": keys }))
    };
    let import = async |State(held): State<Shared>, Json(body): Json<Value>| {
        let keystore = ValidatorKeystore::from_json(body["keystores"][0].as_str().unwrap()).unwrap();
        let key = keystore.decrypt(&Password::new(body["passwords"][0].as_str().unwrap()).unwrap()).unwrap();
        let mut held = held.lock().unwrap();
        held.keys.insert(key.public_key().to_bytes(), key);
        held.histories.push(serde_json::from_str(body["slashing_protection"].as_str().unwrap()).unwrap());
        Json(json!({ "data": [{ "status": "imported" }] }))
    };
    let delete = async |State(held): State<Shared>, Json(body): Json<Value>| {
        held.lock().unwrap().keys.remove(&parse::<PublicKeyBytes>(&body["pubkeys"][0]));
        Json(json!({ "data": [{ "status": "deleted" }] }))
    };
    let sign =
        async |State(held): State<Shared>, key: extract::Path<PublicKeyBytes>, Json(body): Json<Value>| {
            let (held, root) = (held.lock().unwrap(), root_to_sign(&body));
            assert_eq!(body["signingRoot"], json!(root));
            let key = held.keys.get(&key).ok_or(StatusCode::NOT_FOUND)?;
            held.failure.map_or(Ok(Json(json!({ "signature": crypto::bls::sign(key, root) }))), Err)
        };
    Router::new()
        .route("/eth/v1/keystores", get(list).post(import).delete(delete))
        .route("/api/v1/eth2/sign/{key}", post(sign))
}

fn start(
    runtime: &Runtime,
    routes: Router<Shared>,
    chain: Arc<ChainRules>,
) -> Result<(Arc<Web3Signer>, Shared), SignerError> {
    let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let held = Shared::default();
    let routes = routes.route("/upcheck", get(async || "OK")).with_state(Arc::clone(&held));
    let url = runtime.block_on(test_support::http::serve(routes)).parse().unwrap();
    let signer = Web3Signer::new(
        Web3Api::new(&url, None, PATIENCE)?,
        Arc::clone(&KEY),
        chain,
        runtime.handle().clone(),
    )?;
    Ok((Arc::new(signer), held))
}

#[test]
fn everything_before_gloas_gets_the_signature_of_a_local_share() {
    let runtime = runtime();
    let (signer, held) = start(&runtime, routes(), chain()).unwrap();
    let (remote, local) = (node(&signer, 1), local(in_memory(), 1));
    request_exit(&remote);
    request_exit(&local);
    for message in messages_before_gloas() {
        assert_eq!(sign(&remote, message.clone()), Ok(sign(&local, message.clone()).unwrap()), "{message:?}");
    }
    for message in messages_of_gloas() {
        assert_eq!(sign(&remote, message), Err(Refused::SignerRefused));
    }
    assert!(
        matches!(sign(&remote, vote(19, 20, 2)), Err(Refused::Slashable(_))),
        "this server would sign it"
    );
    held.lock().unwrap().failure = Some(StatusCode::PRECONDITION_FAILED);
    assert_eq!(sign(&remote, vote(20, 21, 1)), Err(Refused::SignerRefused));
    assert!(signer.status().problem.is_none());
}

#[test]
fn a_share_is_imported_once_with_its_marks_again_when_lost_and_deleted_at_the_end() {
    let runtime = runtime();
    let (signer, held) = start(&runtime, routes(), chain()).unwrap();
    node(&signer, 1);
    let vault = node(&signer, 1);
    sign(&vault, vote(19, 20, 1)).unwrap();
    held.lock().unwrap().keys.clear();
    assert_eq!(sign(&vault, vote(20, 21, 1)), Err(Refused::SignerRefused));
    while signer.maintain() {}
    sign(&vault, vote(20, 21, 1)).unwrap();
    vault.disarm(&[share(1).signer()]).unwrap();
    while signer.maintain() {}
    let held = held.lock().unwrap();
    let targets: Vec<_> =
        held.histories.iter().map(|one| &one["data"][0]["signed_attestations"][0]["target_epoch"]).collect();
    assert_eq!(targets, ["10", "20"]);
    assert!(held.keys.is_empty());
}

#[test]
fn gloas_and_a_missing_key_manager_are_refused_with_a_remedy() {
    let runtime = runtime();
    assert!(
        matches!(start(&runtime, routes(), chain_with(7, 0, 7)), Err(SignerError::Mismatch(why)) if why.contains("capstan signer"))
    );
    let (signer, _) = start(&runtime, Router::new(), chain_with(7, unix_millis() / 1_000, 7)).unwrap();
    signer.maintain();
    assert!(signer.status().warning.unwrap().contains("from epoch 7 on"));
    assert!(signer.status().problem.unwrap().to_string().contains("--key-manager-api-enabled"));
}
