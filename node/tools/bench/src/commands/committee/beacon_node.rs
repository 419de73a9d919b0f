//! A beacon node of that chain: one address for each operator, so that it is known who submits what, and
//! when.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use test_support::beacon_node::{self as mock, Answer, FakeNode, Seen};
use types::{Encode, PublicKeyBytes, Root, Slot, TreeHash};
use url::Url;

use super::beacon_chain::{
    BeaconChain, COMMITTEES, FIRST_INDEX, GLOAS_EPOCH, MEMBERS, SLOTS_PER_EPOCH, checkpoint, everybody,
};
use super::blocks;

/// The part of its slot after which a block becomes the head: 1.5 s of 12 s, about as late as on the main
/// network.
const HEAD: u32 = 8;

/// When heads were announced, and what the operators submitted.
#[derive(Default)]
pub struct Records {
    /// When the head of a slot was announced.
    pub announced: BTreeMap<Slot, Instant>,
    /// By operator and slot: how long after that the vote of each validator came.
    pub votes: BTreeMap<(usize, Slot), HashMap<u64, Duration>>,
    /// By operator: what it has asked so far.
    pub traffic: BTreeMap<usize, Traffic>,
    /// By operator: to whom the newest registration of each validator with builders gives the fees.
    pub registrations: BTreeMap<usize, HashMap<String, String>>,
    /// By operator: who left.
    pub exits: BTreeMap<usize, BTreeSet<String>>,
}

/// Requests to the beacon node.
#[derive(Clone, Copy, Default)]
pub struct Traffic {
    pub requests: usize,
    /// Aggregates that were submitted.
    pub aggregates: usize,
    /// Validators that were looked up by their keys.
    pub lookups: usize,
    /// Of the bodies, both ways.
    pub bytes: usize,
}

pub struct World {
    pub chain: BeaconChain,
    pub records: Mutex<Records>,
    nodes: Mutex<Vec<FakeNode>>,
    /// What it says of every validator's liveness.
    is_live: bool,
}

/// A request of one operator.
struct Asked<'a> {
    world: &'a World,
    operator: usize,
    seen: &'a Seen,
}

impl Asked<'_> {
    fn body(&self) -> Value {
        serde_json::from_slice(&self.seen.body).unwrap_or_default()
    }

    /// Counts the request with its answer.
    fn answered(&self, answer: Answer) -> Answer {
        let size = match &answer {
            Answer::Json(_, text) => text.len(),
            Answer::Ssz(bytes) | Answer::SszWith(bytes, _) => bytes.len(),
            Answer::Never | Answer::By(_) => 0,
        };
        let mut records = self.world.records();
        let traffic = records.traffic.entry(self.operator).or_default();
        traffic.requests += 1;
        traffic.bytes += self.seen.body.len() + size;
        answer
    }

    /// The last part of the path.
    fn last<T: std::str::FromStr + Default>(&self) -> T {
        self.seen.path.rsplit('/').next().and_then(|text| text.parse().ok()).unwrap_or_default()
    }

    fn query<T: std::str::FromStr + Default>(&self, name: &str) -> T {
        let mut pairs = self.seen.query.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| *key == name).and_then(|(_, text)| text.parse().ok()).unwrap_or_default()
    }
}

impl World {
    pub fn new(chain: BeaconChain) -> Arc<Self> {
        Arc::new(Self { chain, records: Mutex::default(), nodes: Mutex::default(), is_live: false })
    }

    /// Where all validators attest, although no node runs.
    pub fn at_work(chain: BeaconChain) -> Arc<Self> {
        Arc::new(Self { chain, records: Mutex::default(), nodes: Mutex::default(), is_live: true })
    }

    pub fn records(&self) -> MutexGuard<'_, Records> {
        self.records.lock()
    }

    /// Adds a block in every slot, for ever.
    pub async fn produce_blocks(self: Arc<Self>) -> Result<()> {
        loop {
            let (slot, into) = self.now()?;
            let head = Duration::from_secs(self.chain.slot_seconds) / HEAD;
            let block = head.saturating_sub(into);
            if into < head && self.chain.head().0 < slot {
                tokio::time::sleep(block).await;
                let root = self.chain.propose(slot)?;
                self.records().announced.insert(slot, Instant::now());
                for node in self.nodes.lock().iter() {
                    node.tell("head", &head_event(slot, root));
                }
            }
            let (_, into) = self.now()?;
            tokio::time::sleep(Duration::from_secs(self.chain.slot_seconds).saturating_sub(into)).await;
        }
    }

    /// The slot, and how long ago it began.
    pub fn now(&self) -> Result<(Slot, Duration)> {
        let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?;
        let since = since.saturating_sub(Duration::from_secs(self.chain.genesis));
        let slot = since.as_secs() / self.chain.slot_seconds;
        Ok((
            Slot(slot),
            since.saturating_sub(Duration::from_secs(slot.saturating_mul(self.chain.slot_seconds))),
        ))
    }

    /// Waits until a slot begins.
    pub async fn until(&self, slot: Slot) -> Result<()> {
        loop {
            let (now, into) = self.now()?;
            if now >= slot {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_secs(self.chain.slot_seconds).saturating_sub(into)).await;
        }
    }

    /// Answers one operator until the runtime ends.
    pub async fn serve(self: &Arc<Self>, operator: usize) -> Result<Url> {
        let node = FakeNode::start().await;
        node.forget();
        for (path, answer) in ROUTES {
            let world = Arc::clone(self);
            let answer = move |seen: &Seen| {
                let asked = Asked { world: &world, operator, seen };
                asked.answered(answer(&asked))
            };
            node.on(path, Answer::By(Arc::new(answer)));
        }
        self.nodes.lock().push(node.clone());
        Ok(node.url.parse()?)
    }
}

type Route = (&'static str, fn(&Asked<'_>) -> Answer);

const ROUTES: [Route; 28] = [
    (mock::PATH_VERSION, |_| data(&json!({"version": "Scripted/1"}))),
    (mock::PATH_SYNCING, |asked| mock::report(asked.world.chain.head().0.0, 0, &[])),
    (mock::PATH_GENESIS, genesis),
    (mock::PATH_SPEC, |asked| data(&json!(spec(&asked.world.chain)))),
    (mock::PATH_FINALITY, finality),
    (mock::PATH_VALIDATORS, validators),
    ("/eth/v1/beacon/states/head/committees", committees),
    ("/eth/v1/beacon/states/head/pending_deposits", |_| data(&json!([]))),
    ("/eth/v1/beacon/states/head/pending_consolidations", |_| data(&json!([]))),
    ("/eth/v1/beacon/states/head/pending_partial_withdrawals", |_| data(&json!([]))),
    ("/eth/v1/beacon/headers/", block_header),
    ("/eth/v1/beacon/blinded_blocks/", block),
    ("/eth/v2/beacon/blocks/", block),
    (mock::PATH_PTC_DUTIES, nobody),
    ("/eth/v1/validator/duties/attester/", attesters),
    ("/eth/v1/validator/duties/sync/", nobody),
    ("/eth/v1/validator/duties/proposer/", proposers),
    ("/eth/v2/validator/duties/proposer/", proposers),
    ("/eth/v1/validator/liveness/", liveness),
    (mock::PATH_DATA, |asked| data(&json!(asked.world.chain.data(Slot(asked.query("slot")))))),
    ("/eth/v2/validator/aggregate_attestation", aggregate),
    (mock::PATH_ATTESTATIONS, votes),
    ("/eth/v2/validator/aggregate_and_proofs", aggregates),
    ("/eth/v1/validator/beacon_committee_subscriptions", |_| TAKEN),
    ("/eth/v1/validator/sync_committee_subscriptions", |_| TAKEN),
    ("/eth/v1/validator/prepare_beacon_proposer", |_| TAKEN),
    ("/eth/v1/validator/register_validator", registrations),
    ("/eth/v1/beacon/pool/voluntary_exits", exits),
];
const TAKEN: Answer = Answer::Json(200, String::new());
const NOT_FOUND: Answer = Answer::Json(404, String::new());

fn data(data: &Value) -> Answer {
    Answer::Json(200, format!("{{\"data\":{data}}}"))
}

fn genesis(asked: &Asked<'_>) -> Answer {
    data(&json!({
        "genesis_time": asked.world.chain.genesis.to_string(),
        "genesis_validators_root": Root::repeat_byte(0x42),
        "genesis_fork_version": "0x00000000"
    }))
}

/// The chain's configuration.
pub fn spec(chain: &BeaconChain) -> BTreeMap<String, String> {
    let mut spec: BTreeMap<_, _> = FIXED.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    spec.insert("SECONDS_PER_SLOT".to_owned(), chain.slot_seconds.to_string());
    spec.insert("SLOTS_PER_EPOCH".to_owned(), SLOTS_PER_EPOCH.to_string());
    let earlier = ["ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU"].map(|fork| (fork, 0));
    let forks = earlier.into_iter().chain(chain.has_gloas.then_some(("GLOAS", GLOAS_EPOCH)));
    for (version, (fork, epoch)) in (1..).zip(forks) {
        spec.insert(format!("{fork}_FORK_EPOCH"), epoch.to_string());
        spec.insert(format!("{fork}_FORK_VERSION"), format!("0x{version:02x}000000"));
    }
    spec
}

/// Anchor 1.5 takes no configuration that lacks one of these.
const FIXED: [(&str, &str); 23] = [
    ("CONFIG_NAME", "scripted"),
    ("PRESET_BASE", "mainnet"),
    ("DEPOSIT_CHAIN_ID", "31337"),
    ("DEPOSIT_NETWORK_ID", "31337"),
    ("DEPOSIT_CONTRACT_ADDRESS", "0x4242424242424242424242424242424242424242"),
    ("GENESIS_FORK_VERSION", "0x00000000"),
    ("GENESIS_DELAY", "0"),
    ("MIN_GENESIS_ACTIVE_VALIDATOR_COUNT", "16384"),
    ("MIN_GENESIS_TIME", "0"),
    ("SECONDS_PER_ETH1_BLOCK", "14"),
    ("ETH1_FOLLOW_DISTANCE", "2048"),
    ("MIN_VALIDATOR_WITHDRAWABILITY_DELAY", "256"),
    ("SHARD_COMMITTEE_PERIOD", "256"),
    ("INACTIVITY_SCORE_BIAS", "4"),
    ("INACTIVITY_SCORE_RECOVERY_RATE", "16"),
    ("EJECTION_BALANCE", "16000000000"),
    ("MIN_PER_EPOCH_CHURN_LIMIT", "4"),
    ("CHURN_LIMIT_QUOTIENT", "65536"),
    ("PROPOSER_SCORE_BOOST", "40"),
    ("ATTESTATION_DUE_BPS_GLOAS", "2500"),
    ("AGGREGATE_DUE_BPS_GLOAS", "5000"),
    ("PAYLOAD_DUE_BPS", "5000"),
    ("PAYLOAD_ATTESTATION_DUE_BPS", "7500"),
];

fn finality(asked: &Asked<'_>) -> Answer {
    let epoch = asked.world.chain.head().0.0 / SLOTS_PER_EPOCH;
    let before = |epochs| checkpoint(epoch.saturating_sub(epochs));
    data(&json!({"previous_justified": before(2), "current_justified": before(1), "finalized": before(2)}))
}

fn validators(asked: &Asked<'_>) -> Answer {
    let (body, credentials, never) = (asked.body(), Root::ZERO.to_string(), u64::MAX);
    // As text: a node on many subnets asks for a hundred thousand.
    let told = |key: &str| {
        let index = asked.world.chain.indices.get(&key.parse::<PublicKeyBytes>().ok()?)?;
        Some(format!(
            concat!(
                r#"{{"index":"{}","balance":"32000000000","status":"active_ongoing","validator":{{"pubkey":"{}","#,
                r#""withdrawal_credentials":"{}","effective_balance":"32000000000","slashed":false,"#,
                r#""activation_eligibility_epoch":"0","activation_epoch":"0","exit_epoch":"{}","withdrawable_epoch":"{}"}}}}"#
            ),
            index, key, credentials, never, never
        ))
    };
    let data: Vec<String> = items(&body["ids"]).filter_map(Value::as_str).filter_map(told).collect();
    asked.world.records().traffic.entry(asked.operator).or_default().lookups += data.len();
    Answer::Json(
        200,
        format!(r#"{{"data":[{}],"execution_optimistic":false,"finalized":false}}"#, data.join(",")),
    )
}

fn committees(asked: &Asked<'_>) -> Answer {
    let slot = Slot(asked.query("slot"));
    let seats: BTreeMap<(u64, u64), u64> =
        asked.world.chain.seats(slot).map(|(number, seat)| ((seat.committee, seat.place), number)).collect();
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
    self::data(&data.into())
}

fn block_header(asked: &Asked<'_>) -> Answer {
    let found = asked.world.chain.block(asked.last());
    found.map_or(NOT_FOUND, |(slot, _)| data(&json!({"header": {"message": {"slot": slot.to_string()}}})))
}

fn in_ssz(asked: &Asked<'_>, bytes: Vec<u8>) -> Answer {
    const VERSION: &str = "eth-consensus-version";
    let headers = if asked.world.chain.has_gloas { &[(VERSION, "gloas")] } else { &[(VERSION, "fulu")] };
    Answer::SszWith(bytes, headers)
}

fn block(asked: &Asked<'_>) -> Answer {
    asked.world.chain.block(asked.last()).map_or(NOT_FOUND, |(_, ssz)| in_ssz(asked, ssz))
}

fn head_event(slot: Slot, root: Root) -> Value {
    let epoch = slot.0 / SLOTS_PER_EPOCH;
    json!({
        "slot": slot.to_string(), "block": root, "state": Root::ZERO, "epoch_transition": slot.0.is_multiple_of(SLOTS_PER_EPOCH),
        "previous_duty_dependent_root": checkpoint(epoch.saturating_sub(1)).root,
        "current_duty_dependent_root": checkpoint(epoch).root, "execution_optimistic": false
    })
}

fn attesters(asked: &Asked<'_>) -> Answer {
    let duty = |index: &Value| {
        let number = index.as_str()?.parse::<u64>().ok()?.checked_sub(FIRST_INDEX)?;
        let key = asked.world.chain.validators.get(usize::try_from(number).ok()?)?;
        let seat = Some(BeaconChain::seat(number, asked.last()));
        let seat = seat.filter(|seat| seat.slot >= asked.world.chain.first_duties)?;
        Some(json!({
            "pubkey": key, "validator_index": index, "slot": seat.slot.to_string(),
            "committee_index": seat.committee.to_string(), "committee_length": MEMBERS.to_string(),
            "committees_at_slot": COMMITTEES.to_string(), "validator_committee_index": seat.place.to_string()
        }))
    };
    duties(asked, &items(&asked.body()).filter_map(duty).collect())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn duties(asked: &Asked<'_>, data: &Value) -> Answer {
    let dependent = checkpoint(asked.last::<u64>().saturating_sub(1)).root;
    Answer::Json(
        200,
        json!({"dependent_root": dependent, "execution_optimistic": false, "data": data}).to_string(),
    )
}

/// Of a million validators the cluster's hardly ever propose.
fn proposers(asked: &Asked<'_>) -> Answer {
    let first = asked.last::<u64>().saturating_mul(SLOTS_PER_EPOCH);
    let duty = |slot: u64| {
        let index = blocks::proposer_of(Slot(slot));
        json!({"pubkey": PublicKeyBytes([0xaa; 48]), "validator_index": index.0.to_string(), "slot": slot.to_string()})
    };
    duties(asked, &(first..first.saturating_add(SLOTS_PER_EPOCH)).map(duty).collect())
}

/// Nor do they sit in the sync committee, or attest to payloads.
fn nobody(asked: &Asked<'_>) -> Answer {
    duties(asked, &json!([]))
}

/// Without this answer a new validator would be held.
fn liveness(asked: &Asked<'_>) -> Answer {
    data(&items(&asked.body()).map(|index| json!({"index": index, "is_live": asked.world.is_live})).collect())
}

fn aggregate(asked: &Asked<'_>) -> Answer {
    let data = asked.world.chain.data(Slot(asked.query("slot")));
    let committee: u64 = asked.query("committee_index");
    let is_known = asked.query::<Root>("attestation_data_root") == data.tree_hash_root();
    match everybody(data, committee..committee.saturating_add(1)) {
        // Gloas has changed only the root of an attestation, and neither of its encodings.
        Ok(aggregate) if is_known && asked.seen.prefers_ssz() => in_ssz(asked, aggregate.as_ssz_bytes()),
        Ok(aggregate) if is_known => {
            let version = if asked.world.chain.has_gloas { "gloas" } else { "fulu" };
            Answer::Json(200, json!({"version": version, "data": aggregate}).to_string())
        }
        Ok(_) | Err(_) => NOT_FOUND,
    }
}

fn aggregates(asked: &Asked<'_>) -> Answer {
    let count = items(&asked.body()).count();
    asked.world.records().traffic.entry(asked.operator).or_default().aggregates += count;
    TAKEN
}

fn votes(asked: &Asked<'_>) -> Answer {
    let (votes, now) = (asked.body(), Instant::now());
    let text = |value: &Value| value.as_str().and_then(|text| text.parse::<u64>().ok()).unwrap_or_default();
    for vote in items(&votes) {
        let (slot, index) = (Slot(text(&vote["data"]["slot"])), text(&vote["attester_index"]));
        asked.world.chain.vote(slot, index);
        let mut records = asked.world.records();
        if let Some(announced) = records.announced.get(&slot).copied() {
            let delays = records.votes.entry((asked.operator, slot)).or_default();
            delays.entry(index).or_insert(now.saturating_duration_since(announced));
        }
    }
    TAKEN
}

fn registrations(asked: &Asked<'_>) -> Answer {
    let (all, text) =
        (asked.body(), |one: &Value, name| one["message"][name].as_str().map(str::to_lowercase));
    let given = items(&all).filter_map(|one| Some((text(one, "pubkey")?, text(one, "fee_recipient")?)));
    asked.world.records().registrations.entry(asked.operator).or_default().extend(given);
    TAKEN
}

fn exits(asked: &Asked<'_>) -> Answer {
    let who = asked.body()["message"]["validator_index"].as_str().map(str::to_owned);
    asked.world.records().exits.entry(asked.operator).or_default().extend(who);
    TAKEN
}
