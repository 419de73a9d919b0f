//! A beacon node of that chain: one address for each operator, so that it is known who submits what, and when.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::http::{StatusCode, header};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::Stream;
use serde_json::{Value, json};
use tokio::sync::watch;
use types::{Encode, Root, Slot, TreeHash};
use url::Url;

use super::beacon_chain::{
    BeaconChain, COMMITTEES, FIRST_INDEX, MEMBERS, SECONDS_PER_SLOT, SLOTS_PER_EPOCH, checkpoint, everybody,
};

/// When in its slot a block becomes the head: about as late as on the main network.
const HEAD: Duration = Duration::from_millis(1_500);

/// When heads were announced, and what the operators submitted.
#[derive(Default)]
pub struct Records {
    /// When the head of a slot was announced.
    announced: BTreeMap<Slot, Instant>,
    /// How long after that an operator's first votes of a slot came.
    pub delays: BTreeMap<(usize, Slot), Duration>,
    /// By operator: to whom the newest registration of each validator with builders gives the fees.
    pub registrations: BTreeMap<usize, HashMap<String, String>>,
    /// By operator: who left.
    pub exits: BTreeMap<usize, BTreeSet<String>>,
}

pub struct World {
    pub chain: BeaconChain,
    pub records: Mutex<Records>,
    head: watch::Sender<Option<(Slot, Root)>>,
}

/// The world as one operator sees it.
#[derive(Clone)]
struct View {
    world: Arc<World>,
    operator: usize,
}

impl World {
    pub fn new(chain: BeaconChain) -> Arc<Self> {
        Arc::new(Self { chain, records: Mutex::default(), head: watch::Sender::new(None) })
    }

    pub fn records(&self) -> std::sync::MutexGuard<'_, Records> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a block in every slot, for ever.
    pub async fn produce_blocks(self: Arc<Self>) -> Result<()> {
        loop {
            let (slot, into) = self.now()?;
            let block = HEAD.saturating_sub(into);
            if into < HEAD && self.chain.head().0 < slot {
                tokio::time::sleep(block).await;
                let root = self.chain.propose(slot)?;
                self.records().announced.insert(slot, Instant::now());
                self.head.send_replace(Some((slot, root)));
            }
            let (_, into) = self.now()?;
            tokio::time::sleep(Duration::from_secs(SECONDS_PER_SLOT).saturating_sub(into)).await;
        }
    }

    /// The slot, and how long ago it began.
    pub fn now(&self) -> Result<(Slot, Duration)> {
        let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?;
        let since = since.saturating_sub(Duration::from_secs(self.chain.genesis));
        let slot = since.as_secs() / SECONDS_PER_SLOT;
        Ok((Slot(slot), since.saturating_sub(Duration::from_secs(slot.saturating_mul(SECONDS_PER_SLOT)))))
    }

    /// Waits until a slot begins.
    pub async fn until(&self, slot: Slot) -> Result<()> {
        loop {
            let (now, into) = self.now()?;
            if now >= slot {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_secs(SECONDS_PER_SLOT).saturating_sub(into)).await;
        }
    }

    /// Answers one operator until the runtime ends.
    pub async fn serve(self: &Arc<Self>, operator: usize) -> Result<Url> {
        let view = View { world: Arc::clone(self), operator };
        Ok(test_support::http::serve(router().with_state(view)).await.parse()?)
    }
}

fn router() -> Router<View> {
    let fixed =
        |value: fn(&View) -> Value| get(move |State(view): State<View>| async move { Json(value(&view)) });
    // Where a body is not read, the connection ends with the answer.
    let taken = || post(|_: Bytes| async { StatusCode::OK });
    Router::new()
        .route("/eth/v1/node/version", fixed(|_| json!({"data": {"version": "Scripted/1"}})))
        .route("/eth/v1/node/syncing", fixed(syncing))
        .route("/eth/v1/beacon/genesis", fixed(genesis))
        .route("/eth/v1/config/spec", fixed(|_| json!({"data": spec()})))
        .route("/eth/v1/beacon/states/head/finality_checkpoints", fixed(finality))
        .route("/eth/v1/beacon/states/head/validators", post(validators))
        .route("/eth/v1/beacon/states/head/committees", get(committees))
        .route("/eth/v1/beacon/headers/{block}", get(block_header))
        .route("/eth/v1/beacon/blinded_blocks/{block}", get(blinded_block))
        .route("/eth/v1/events", get(events))
        .route("/eth/v1/validator/duties/attester/{epoch}", post(attesters))
        .route("/eth/v1/validator/duties/sync/{epoch}", post(nobody))
        .route("/eth/v1/validator/duties/proposer/{epoch}", get(nobody))
        .route("/eth/v2/validator/duties/proposer/{epoch}", get(nobody))
        .route("/eth/v1/validator/attestation_data", get(attestation_data))
        .route("/eth/v2/validator/aggregate_attestation", get(aggregate))
        .route("/eth/v2/beacon/pool/attestations", post(votes))
        .route("/eth/v2/validator/aggregate_and_proofs", taken())
        .route("/eth/v1/validator/beacon_committee_subscriptions", taken())
        .route("/eth/v1/validator/sync_committee_subscriptions", taken())
        .route("/eth/v1/validator/prepare_beacon_proposer", taken())
        .route("/eth/v1/validator/register_validator", post(registrations))
        .route("/eth/v1/beacon/pool/voluntary_exits", post(exits))
        .layer(DefaultBodyLimit::disable())
}

fn syncing(view: &View) -> Value {
    let (slot, _) = view.world.chain.head();
    json!({"data": {"head_slot": slot.to_string(), "sync_distance": "0", "is_syncing": false, "is_optimistic": false, "el_offline": false}})
}

fn genesis(view: &View) -> Value {
    json!({"data": {
        "genesis_time": view.world.chain.genesis.to_string(),
        "genesis_validators_root": Root::repeat_byte(0x42),
        "genesis_fork_version": "0x00000000"
    }})
}

fn spec() -> BTreeMap<String, String> {
    let mut spec: BTreeMap<String, String> = [
        ("CONFIG_NAME", "scripted".to_owned()),
        ("PRESET_BASE", "mainnet".to_owned()),
        ("SECONDS_PER_SLOT", SECONDS_PER_SLOT.to_string()),
        ("SLOTS_PER_EPOCH", SLOTS_PER_EPOCH.to_string()),
        ("DEPOSIT_CHAIN_ID", "31337".to_owned()),
    ]
    .map(|(key, value)| (key.to_owned(), value))
    .into();
    for (version, fork) in (1..).zip(["ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU"]) {
        spec.insert(format!("{fork}_FORK_EPOCH"), "0".to_owned());
        spec.insert(format!("{fork}_FORK_VERSION"), format!("0x{version:02x}000000"));
    }
    spec
}

fn finality(view: &View) -> Value {
    let epoch = view.world.chain.head().0.0 / SLOTS_PER_EPOCH;
    let before = |epochs| checkpoint(epoch.saturating_sub(epochs));
    json!({"data": {"previous_justified": before(2), "current_justified": before(1), "finalized": before(2)}})
}

async fn validators(State(view): State<View>, Json(asked): Json<Value>) -> Json<Value> {
    let known = (FIRST_INDEX..).zip(&view.world.chain.validators);
    let known: BTreeMap<String, u64> = known.map(|(index, key)| (key.to_string(), index)).collect();
    let wanted = asked["ids"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let found = wanted.filter_map(|key| Some((key, known.get(key)?)));
    let data: Vec<Value> = found
        .map(|(key, index)| {
            json!({"index": index.to_string(), "balance": "32000000000", "status": "active_ongoing", "validator": {
                "pubkey": key, "withdrawal_credentials": Root::ZERO, "effective_balance": "32000000000", "slashed": false,
                "activation_eligibility_epoch": "0", "activation_epoch": "0",
                "exit_epoch": u64::MAX.to_string(), "withdrawable_epoch": u64::MAX.to_string()
            }})
        })
        .collect();
    Json(json!({"data": data, "execution_optimistic": false, "finalized": false}))
}

fn number(query: &BTreeMap<String, String>, name: &str) -> u64 {
    query.get(name).and_then(|text| text.parse().ok()).unwrap_or_default()
}

async fn committees(State(view): State<View>, Query(query): Query<BTreeMap<String, String>>) -> Json<Value> {
    let slot = Slot(number(&query, "slot"));
    let seats: BTreeMap<(u64, u64), u64> =
        view.world.chain.seats(slot).map(|(number, seat)| ((seat.committee, seat.place), number)).collect();
    let member = |committee: u64, place: u64| {
        let others = committee.saturating_mul(MEMBERS).saturating_add(place);
        seats
            .get(&(committee, place))
            .map_or(others, |number| FIRST_INDEX.saturating_add(*number))
            .to_string()
    };
    let data: Vec<Value> = (0..COMMITTEES)
        .map(|committee| {
            let members: Vec<String> = (0..MEMBERS).map(|place| member(committee, place)).collect();
            json!({"index": committee.to_string(), "slot": slot.to_string(), "validators": members})
        })
        .collect();
    Json(json!({"data": data}))
}

async fn block_header(State(view): State<View>, Path(block): Path<Root>) -> Response {
    let Some((slot, _)) = view.world.chain.block(block) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    Json(json!({"data": {"header": {"message": {"slot": slot.to_string()}}}})).into_response()
}

/// An answer in SSZ.
fn in_ssz(bytes: Vec<u8>) -> Response {
    ([(header::CONTENT_TYPE.as_str(), "application/octet-stream"), ("eth-consensus-version", "fulu")], bytes)
        .into_response()
}

async fn blinded_block(State(view): State<View>, Path(block): Path<Root>) -> Response {
    let found = view.world.chain.block(block);
    found.map_or_else(|| StatusCode::NOT_FOUND.into_response(), |(_, ssz)| in_ssz(ssz))
}

async fn events(State(view): State<View>) -> Sse<impl Stream<Item = Result<Event, Infallible>>> {
    let heads = view.world.head.subscribe();
    Sse::new(futures::stream::unfold(heads, |mut heads| async move {
        heads.changed().await.ok()?;
        let (slot, root) = (*heads.borrow_and_update())?;
        let epoch = slot.0 / SLOTS_PER_EPOCH;
        let data = json!({
            "slot": slot.to_string(), "block": root, "state": Root::ZERO, "epoch_transition": slot.0 % SLOTS_PER_EPOCH == 0,
            "previous_duty_dependent_root": checkpoint(epoch.saturating_sub(1)).root,
            "current_duty_dependent_root": checkpoint(epoch).root, "execution_optimistic": false
        });
        Some((Ok(Event::default().event("head").data(data.to_string())), heads))
    }))
}

async fn attesters(
    State(view): State<View>,
    Path(epoch): Path<u64>,
    Json(asked): Json<Vec<String>>,
) -> Json<Value> {
    let numbers = asked.iter().filter_map(|index| index.parse::<u64>().ok()?.checked_sub(FIRST_INDEX));
    let duty = |number: u64| {
        let key = view.world.chain.validators.get(usize::try_from(number).ok()?)?;
        let seat = BeaconChain::seat(number, epoch);
        Some(json!({
            "pubkey": key, "validator_index": FIRST_INDEX.saturating_add(number).to_string(), "slot": seat.slot.to_string(),
            "committee_index": seat.committee.to_string(), "committee_length": MEMBERS.to_string(),
            "committees_at_slot": COMMITTEES.to_string(), "validator_committee_index": seat.place.to_string()
        }))
    };
    let data: Vec<Value> = numbers.filter_map(duty).collect();
    let dependent = checkpoint(epoch.saturating_sub(1)).root;
    Json(json!({"dependent_root": dependent, "execution_optimistic": false, "data": data}))
}

/// Of a million validators the cluster's hardly ever propose or sit in the sync committee.
async fn nobody(Path(epoch): Path<u64>) -> Json<Value> {
    let dependent = checkpoint(epoch.saturating_sub(1)).root;
    Json(json!({"dependent_root": dependent, "execution_optimistic": false, "data": []}))
}

async fn attestation_data(
    State(view): State<View>,
    Query(query): Query<BTreeMap<String, String>>,
) -> Json<Value> {
    Json(json!({"data": view.world.chain.data(Slot(number(&query, "slot")))}))
}

async fn aggregate(State(view): State<View>, Query(query): Query<BTreeMap<String, String>>) -> Response {
    let data = view.world.chain.data(Slot(number(&query, "slot")));
    let committee = number(&query, "committee_index");
    let is_known =
        query.get("attestation_data_root").is_some_and(|root| *root == data.tree_hash_root().to_string());
    match everybody(data, committee..committee.saturating_add(1)) {
        Ok(aggregate) if is_known => in_ssz(aggregate.as_ssz_bytes()),
        Ok(_) | Err(_) => StatusCode::NOT_FOUND.into_response(),
    }
}

async fn votes(State(view): State<View>, Json(votes): Json<Vec<Value>>) -> StatusCode {
    let now = Instant::now();
    let text = |value: &Value| value.as_str().and_then(|text| text.parse::<u64>().ok()).unwrap_or_default();
    for vote in &votes {
        let slot = Slot(text(&vote["data"]["slot"]));
        view.world.chain.vote(slot, text(&vote["attester_index"]));
        let mut records = view.world.records();
        if let Some(announced) = records.announced.get(&slot).copied() {
            records.delays.entry((view.operator, slot)).or_insert(now.saturating_duration_since(announced));
        }
    }
    StatusCode::OK
}

async fn registrations(State(view): State<View>, Json(registrations): Json<Vec<Value>>) -> StatusCode {
    let text = |one: &Value, name| one["message"][name].as_str().map(str::to_lowercase);
    let given =
        registrations.iter().filter_map(|one| Some((text(one, "pubkey")?, text(one, "fee_recipient")?)));
    view.world.records().registrations.entry(view.operator).or_default().extend(given);
    StatusCode::OK
}

async fn exits(State(view): State<View>, Json(exit): Json<Value>) -> StatusCode {
    let who = exit["message"]["validator_index"].as_str().map(str::to_owned);
    view.world.records().exits.entry(view.operator).or_default().extend(who);
    StatusCode::OK
}
