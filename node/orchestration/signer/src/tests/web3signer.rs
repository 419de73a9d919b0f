//! Against a test server written from web3signer's source. Like that, it computes each signing root from the
//! JSON, and then looks for the key.

use std::collections::VecDeque;
use std::sync::Mutex;

use axum::extract::{self, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use crypto::keystore::{Password, ValidatorKeystore};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use types::beacon::gloas::{attestation, payload_attestation, preferences};
use types::signing::{compute_domain, signing_root};
use types::{BeaconDomainType as Domain, Mainnet, TreeHash, beacon};
use vault::RemoteSigning;

use super::signing::{SLOT, chain_with_gloas, messages_through_gloas, ones, request_exit};
use super::*;
use crate::web3signer::lanes;
use crate::{Web3Api, Web3Signer};

#[derive(Default)]
struct Held {
    keys: BTreeMap<PublicKeyBytes, SecretKey>,
    histories: Vec<Value>,
    /// The next answers to requests for signatures.
    failures: VecDeque<u16>,
    /// The answer to the types that Gloas has brought, as of an older release.
    to_gloas: Option<u16>,
    /// The answer to everything.
    to_all: Option<u16>,
    /// Requests that get no answer while this is set: all but votes.
    stalled: Option<usize>,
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
    let of_gloas = |field: &str| {
        assert_eq!(body[field]["version"], "GLOAS");
        &body[field]["data"]
    };
    let for_builders =
        |kind, object| signing_root(object, compute_domain(kind, ForkVersion::default(), Root::ZERO));
    let (kind, object) = match body["type"].as_str().unwrap() {
        "ATTESTATION" => (Domain::Attester, root::<AttestationData>(&body["attestation"])),
        "BLOCK_V2" if ["FULU", "GLOAS"].contains(&block["version"].as_str().unwrap()) => {
            (Domain::Proposer, root::<BeaconBlockHeader>(&block["block_header"]))
        }
        "RANDAO_REVEAL" => (Domain::Randao, number(&body["randao_reveal"]["epoch"])),
        "AGGREGATION_SLOT" => (Domain::SelectionProof, number(&body["aggregation_slot"]["slot"])),
        "AGGREGATE_AND_PROOF_V2" if aggregate["version"] == "DENEB" => {
            (Domain::AggregateAndProof, root::<beacon::AggregateAndProof>(&aggregate["data"]))
        }
        "AGGREGATE_AND_PROOF_V2" if aggregate["version"] == "GLOAS" => (
            Domain::AggregateAndProof,
            root::<attestation::AggregateAndProofGloas<Mainnet>>(&aggregate["data"]),
        ),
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
        "PAYLOAD_ATTESTATION_MESSAGE" => (
            Domain::PtcAttester,
            root::<payload_attestation::PayloadAttestationData>(of_gloas("payload_attestation_message")),
        ),
        "PROPOSER_PREFERENCES" => (
            Domain::ProposerPreferences,
            root::<preferences::ProposerPreferences>(of_gloas("proposer_preferences")),
        ),
        "VALIDATOR_REGISTRATION" => {
            let object = root::<beacon::ValidatorRegistration>(&body["validator_registration"]);
            return for_builders(Domain::ApplicationBuilder, object);
        }
        "BUILDER_REQUEST_AUTH" => {
            let object = root::<preferences::BuilderRequestAuth>(of_gloas("builder_request_auth"));
            return for_builders(Domain::BuilderRequestAuth, object);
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
        let mut keys: Vec<_> =
            held.lock().unwrap().keys.keys().map(|key| json!({ "validating_pubkey": key })).collect();
        keys.push(json!({ "validating_pubkey": "0x02" }));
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
    Router::new()
        .route("/eth/v1/keystores", get(list).post(import).delete(delete))
        .route("/api/v1/eth2/sign/{key}", post(answer))
}

fn failure(status: Option<u16>) -> Result<(), StatusCode> {
    status.map_or(Ok(()), |status| Err(StatusCode::from_u16(status).unwrap()))
}

async fn answer(
    State(held): State<Shared>,
    key: extract::Path<PublicKeyBytes>,
    Json(body): Json<Value>,
) -> Result<String, StatusCode> {
    let kind = body["type"].as_str().unwrap();
    if kind != "ATTESTATION" && held.lock().unwrap().stalled.as_mut().map(|count| *count += 1).is_some() {
        std::future::pending::<()>().await;
    }
    let (mut held, root) = (held.lock().unwrap(), root_to_sign(&body));
    let is_of_gloas =
        ["PAYLOAD_ATTESTATION_MESSAGE", "PROPOSER_PREFERENCES", "BUILDER_REQUEST_AUTH"].contains(&kind);
    failure(held.failures.pop_front().or(held.to_gloas.filter(|_| is_of_gloas)))?;
    failure((body["signingRoot"] != json!(root)).then_some(500))?;
    let signature = json!(crypto::bls::sign(held.keys.get(&key).ok_or(StatusCode::NOT_FOUND)?, root));
    // The API knows both forms.
    Ok(match kind {
        "RANDAO_REVEAL" => signature.as_str().unwrap().to_owned(),
        _ => json!({ "signature": signature }).to_string(),
    })
}

fn start(runtime: &Runtime, routes: Router<Shared>, chain: Arc<ChainRules>) -> (Arc<Web3Signer>, Shared) {
    let held = Shared::default();
    let upcheck = async |State(held): State<Shared>| failure(held.lock().unwrap().to_all);
    let routes = routes.route("/upcheck", get(upcheck)).with_state(Arc::clone(&held));
    (client(runtime, &runtime.block_on(test_support::http::serve(routes)), chain), held)
}

fn client(runtime: &Runtime, url: &str, chain: Arc<ChainRules>) -> Arc<Web3Signer> {
    let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let api = Web3Api::new(&url.parse().unwrap(), None, TIMEOUT).unwrap();
    Arc::new(Web3Signer::new(api, Arc::clone(&KEY), chain, runtime.handle().clone()))
}

#[test]
fn everything_but_an_envelope_gets_the_signature_of_a_local_share() {
    let runtime = runtime();
    let (signer, held) = start(&runtime, routes(), chain_with_gloas());
    let vault = || Vault::open(in_memory(), chain_with_gloas()).unwrap();
    let (remote, local) = (connect(vault(), &signer, 1), vault());
    local.load_shares(vec![share(1)], LONG_AGO, LoadReason::Anew).unwrap();
    request_exit(&remote);
    request_exit(&local);
    for message in messages_through_gloas() {
        assert_eq!(sign(&remote, message.clone()), Ok(sign(&local, message.clone()).unwrap()), "{message:?}");
    }
    let answers = signer.sign(&[request(SLOT, Signable::Envelope(ones())), block(673, 1)])();
    assert!(matches!(answers[..], [Err(SignRefusal::SignerRefused), Ok(_)]));
    let status = signer.status();
    assert_eq!((status.warning, status.refused), (None, 0), "no alert may fire for an envelope");
    assert!(
        matches!(sign(&remote, vote(20, 21, 2)), Err(SignRefusal::Slashable(_))),
        "this server would sign it"
    );
    held.lock().unwrap().failures.push_back(412);
    assert_eq!(sign(&remote, vote(21, 22, 1)), Err(SignRefusal::SignerRefused));
    assert!(signer.status().problem.is_none());
}

#[test]
fn one_that_lacks_gloas_is_named_before_the_fork_and_signs_the_rest() {
    let runtime = runtime();
    for (status, cause) in [(400, "upgrade it to 26.9.0"), (500, "--network")] {
        let (signer, held) = start(&runtime, routes(), chain_with_gloas());
        held.lock().unwrap().to_gloas = Some(status);
        node(&signer, 1);
        let warning = signer.status().warning.unwrap();
        assert!(warning.contains("from epoch 21 on") && warning.contains(cause), "{warning}");
        let payload = request(SLOT, Signable::PayloadAttestation(ones()));
        let answers = signer.sign(&[payload, vote(20, 21, 1)])();
        assert!(matches!(answers[..], [Err(SignRefusal::SignerRefused), Ok(_)]));
        // It is upgraded.
        for to_all in [Some(403), None] {
            let mut held = held.lock().unwrap();
            (held.to_all, held.to_gloas) = (to_all, None);
            drop(held);
            signer.maintain();
            assert_eq!(signer.status().problem.is_some(), to_all.is_some());
        }
        assert_eq!(signer.status().warning, None);
    }
}

#[test]
fn only_a_failure_that_may_pass_is_repeated_and_none_costs_another_request() {
    let runtime = runtime();
    let (signer, held) = start(&runtime, routes(), chain());
    node(&signer, 1);
    for (failures, is_signed) in [
        (vec![502, 503, 504, 429, 408], true),
        (vec![500], true),
        (vec![500, 500], false),
        (vec![400], false),
        (vec![412], false),
        // Without a signature.
        (vec![204], false),
    ] {
        held.lock().unwrap().failures = failures.clone().into();
        let votes = [vote(19, 20, 1)];
        assert_eq!(signer.sign(&votes)()[0].is_ok(), is_signed, "{failures:?}");
        assert!(held.lock().unwrap().failures.is_empty() && signer.sign(&votes)()[0].is_ok(), "{failures:?}");
    }
}

#[test]
fn the_votes_of_3000_validators_pass_while_all_other_requests_hang() {
    let runtime = runtime();
    let (signer, held) = start(&runtime, routes(), chain());
    node(&signer, 1);
    held.lock().unwrap().stalled = Some(0);
    let stalled = || held.lock().unwrap().stalled.unwrap();
    std::thread::scope(|scope| {
        for (object, count) in [(Signable::Registration(ones()), 750), (Signable::SlotSelection(SLOT), 24)] {
            for _ in 0..4 {
                let (signer, all) = (&signer, vec![request(SLOT, object.clone()); count]);
                scope.spawn(move || signer.sign(&all)());
            }
        }
        while stalled() < lanes::IN_SLOT + lanes::AHEAD {
            std::thread::sleep(Duration::from_millis(1));
        }
        let votes = signer.sign(&vec![vote(19, 20, 1); 3_000_usize.div_ceil(32)])();
        let others = stalled();
        signer.close();
        assert!(votes.iter().all(Result::is_ok));
        assert!(others < 20, "{others} requests leave none of web3signer's workers to the votes");
    });
}

#[test]
fn requests_do_not_pile_up_before_one_that_is_up_and_signs_nothing() {
    let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let (runtime, held, mut network) = (runtime(), Shared::default(), mainnet());
    held.lock().unwrap().stalled = Some(0);
    network.seconds_per_slot = 1;
    let chain = Arc::new(chain_rules(network, GENESIS, Root::ZERO, &[1, 2, 3, 4, 5, 6], &[]));
    let url = runtime.block_on(test_support::http::serve(routes().with_state(Arc::clone(&held))));
    // A slot has room for ten turns of these requests.
    let api = Web3Api::new(&url.parse().unwrap(), None, Duration::from_millis(100)).unwrap();
    let signer = Web3Signer::new(api, Arc::clone(&KEY), chain, runtime.handle().clone());
    let proofs = vec![request(SLOT, Signable::SlotSelection(SLOT)); 40 * lanes::IN_SLOT];
    assert!(signer.sign(&proofs)().iter().all(|answer| *answer == Err(SignRefusal::SignerDown)));
    let asked = held.lock().unwrap().stalled.unwrap();
    assert!(asked <= 11 * lanes::IN_SLOT, "{asked} requests: most were sent when their slot was over");
}

#[test]
fn a_share_is_imported_once_with_its_watermarks_again_when_lost_and_deleted_at_the_end() {
    let runtime = runtime();
    let (signer, held) = start(&runtime, routes(), chain());
    node(&signer, 1);
    let vault = node(&signer, 1);
    sign(&vault, vote(19, 20, 1)).unwrap();
    held.lock().unwrap().keys.clear();
    assert_eq!(sign(&vault, vote(20, 21, 1)), Err(SignRefusal::SignerRefused));
    while signer.maintain() {}
    sign(&vault, vote(20, 21, 1)).unwrap();
    vault.unload_shares(&[share(1).signer()]).unwrap();
    while signer.maintain() {}
    let held = held.lock().unwrap();
    let targets: Vec<_> =
        held.histories.iter().map(|one| &one["data"][0]["signed_attestations"][0]["target_epoch"]).collect();
    assert_eq!(targets, ["10", "20"]);
    assert!(held.keys.is_empty());
}

#[test]
fn shares_of_a_retired_contract_are_deleted_unless_they_are_registered_again() {
    let runtime = runtime();
    let (signer, held) = start(&runtime, routes(), chain());
    // An earlier process imported these. The third is somebody else's.
    held.lock().unwrap().keys.extend([1, 2, 3].map(|number| (share(number).share, share(number).secret)));
    let vault = node(&signer, 1);
    signer.discard(&[1, 2, 4].map(|number| share(number).signer()));
    while signer.maintain() {}
    let is_held = |number| held.lock().unwrap().keys.contains_key(&share(number).share);
    assert_eq!([1, 2, 3].map(is_held), [true, false, true]);
    sign(&vault, vote(19, 20, 1)).unwrap();
}

#[test]
fn a_missing_key_manager_and_a_strange_certificate_are_named() {
    let runtime = runtime();
    let problem = |signer: Arc<Web3Signer>| {
        signer.maintain();
        signer.status().problem.unwrap().to_string()
    };
    for status in [404, 405, 501] {
        let routes = Router::new().fallback(async move || failure(Some(status)));
        assert!(
            problem(start(&runtime, routes, chain()).0).contains("--key-manager-api-enabled"),
            "{status}"
        );
    }
    let url = runtime.block_on(test_support::http::serve(Router::new()));
    let url = runtime.block_on(test_support::http::secured(&url));
    assert!(problem(client(&runtime, &url, chain())).contains("signer.ca_file"));
}

#[test]
fn a_key_manager_that_fails_stops_no_signature() {
    let runtime = runtime();
    let routes = Router::new()
        .route("/eth/v1/keystores", get(async || failure(Some(503))))
        .route("/api/v1/eth2/sign/{key}", post(answer));
    let (signer, held) = start(&runtime, routes, chain());
    held.lock().unwrap().keys.insert(share(1).share, share(1).secret);
    sign(&node(&signer, 1), vote(19, 20, 1)).unwrap();
}

#[test]
fn one_that_does_not_list_its_keys_is_not_up_until_it_signs() {
    let runtime = runtime();
    for status in [403, 500] {
        let routes = Router::new()
            .route("/eth/v1/keystores", get(async move || failure(Some(status))))
            .route("/api/v1/eth2/sign/{key}", post(answer));
        let (signer, held) = start(&runtime, routes, chain());
        signer.maintain();
        let problem = signer.status().problem.unwrap().to_string();
        assert!(
            problem.contains("does not list its keys") && problem.contains(&status.to_string()),
            "{problem}"
        );
        held.lock().unwrap().keys.insert(share(1).share, share(1).secret);
        assert!(signer.sign(&[vote(19, 20, 1)])()[0].is_ok());
        assert!(signer.status().problem.is_none());
    }
}

#[test]
fn the_vault_times_the_signer_apart_from_its_own_disk() {
    use vault::SigningIo;
    /// Each wait, and whether another was under way when it began.
    #[derive(Default)]
    struct Noted(Mutex<Vec<(SigningIo, bool)>>, Arc<()>);
    impl vault::SigningIoTimer for Noted {
        fn start(&self, awaited: SigningIo) -> Box<dyn Send> {
            self.0.lock().unwrap().push((awaited, Arc::strong_count(&self.1) > 1));
            Box::new(Arc::clone(&self.1))
        }
    }
    let (runtime, noted) = (runtime(), Arc::new(Noted::default()));
    let vault = node(&start(&runtime, routes(), chain()).0, 1);
    vault.set_io_timer(Arc::clone(&noted) as _);
    sign(&vault, vote(19, 20, 1)).unwrap();
    assert_eq!(*noted.0.lock().unwrap(), [(SigningIo::History, false), (SigningIo::Remote, false)]);
}

#[tokio::test]
async fn a_failing_web3signer_is_left_when_its_name_points_elsewhere() {
    use test_support::http::{Name, answering};
    let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let name = Name::of(&answering(403).await).await;
    let api = Web3Api::new(&name.url.parse().unwrap(), None, Duration::from_secs(60)).unwrap();
    api.upcheck().await.unwrap_err();
    name.point_at(&answering(200).await);
    api.upcheck().await.unwrap();
}
