//! Where real beacon clients differ, laid over the script of a [`FakeNode`].
//!
//! `habits/beacon.json` has the habits of each client, with the version and the file in which each was read; the proxy of the local
//! network reads it too. A client has those that are listed, and those of the client that it is `like`. `status` and `message` are its answer.
//! An entry that is `like` another is an older release, from before Gloas.
//!
//! | Habit | The client |
//! |---|---|
//! | `lacks_head_v2` | refuses a stream with that topic; with status 200 the stream is open and silent |
//! | `greets` | begins a stream with `text` |
//! | `reorg_without_epoch` | leaves `epoch` out of `chain_reorg` |
//! | `syncing_at_head` | says `is_syncing` while it fetches old blocks and serves duties |
//! | `while_syncing` | refuses `paths` while it is behind |
//! | `json_only` | answers `paths` in JSON, whatever is preferred |
//! | `past_data` | refuses attestation data that is more than `epochs` old |
//! | `keeps_first_data` | repeats its first attestation data of a slot, whatever head comes |
//! | `no_aggregate`, `no_contribution` | has collected nothing; with status 200 it gives one that nobody has signed |
//! | `bad_attestation`, `bad_sync_message`, `bad_aggregate`, `bad_contribution`, `bad_payload_attestation`, `bad_preferences` | meets a bad item in a batch. `items`: it takes the others and the bad ones are `named` or `unnamed`, or it `stops` there |
//! | `quotes_index` | writes the index of a refused item as a string |
//! | `many_aggregates` | refuses a batch of more than `most` |
//! | `left_validator` | refuses all sync subscriptions if one is of a validator that has left |
//! | `no_relay_registration`, `no_relay_block` | has no relay for registrations, or for a blinded block |
//! | `liveness_off` | needs a flag to tell of liveness |
//! | `hears_few_attesters` | calls a validator live only if it attested on one of the node's own few subnets, which here is never |
//! | `known_block` | answers a block that it has imported already |
//! | `answers_while_importing` | takes a block at once, though it is still importing the copy from gossip |
//! | `early_payload` | answers a payload whose block it has not imported. If it `keeps` the payload, then without the blobs |
//! | `known_payload` | answers a payload that it has already. It takes the blobs, unless it `drops_blobs` |
//! | `ptc_before_fork` | refuses the PTC duties of Gloas's first epoch until that begins |
//! | `other_slots_payload_data` | refuses payload attestation data of any slot but its clock's |
//! | `unsettled_payload_data` | refuses payload attestation data before they are due, unless payload and blobs are there |

use std::collections::BTreeMap;
use std::sync::LazyLock;

use axum::http::{HeaderValue, header};
use serde_json::{Value, json};
use types::beacon::AttestationData;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::{Decode, Root, SignatureBytes};

use super::{
    Answer, DATA_SSZ, FakeNode, PATH_AGGREGATE, PATH_AGGREGATES, PATH_ATTESTATIONS,
    PATH_COMMITTEE_SUBSCRIPTIONS, PATH_CONTRIBUTION, PATH_CONTRIBUTIONS, PATH_DATA,
    PATH_PAYLOAD_ATTESTATIONS, PATH_PAYLOAD_DATA, PATH_PAYLOADS, PATH_PREFERENCES, PATH_PREPARE,
    PATH_PTC_DUTIES, PATH_PUBLISH, PATH_PUBLISH_BLINDED, PATH_REGISTER, PATH_SYNC_MESSAGES,
    PATH_SYNC_SUBSCRIPTIONS, PATH_SYNCING, PATH_VERSION, Proposal, Seen, VERSION, changed,
};
use crate::beacon_chain::{PATH_LIVENESS, SLOTS_PER_EPOCH};

static CLIENTS: LazyLock<BTreeMap<String, Value>> =
    LazyLock::new(|| serde_json::from_str(include_str!("../../habits/beacon.json")).unwrap());

/// An item of a batch that has this signature is bad.
pub const BAD_SIGNATURE: SignatureBytes = SignatureBytes([0xbd; 96]);

/// The habit for a bad item, by the path of its batch.
const BATCHES: [(&str, &str); 6] = [
    (PATH_ATTESTATIONS, "bad_attestation"),
    (PATH_SYNC_MESSAGES, "bad_sync_message"),
    (PATH_AGGREGATES, "bad_aggregate"),
    (PATH_CONTRIBUTIONS, "bad_contribution"),
    (PATH_PAYLOAD_ATTESTATIONS, "bad_payload_attestation"),
    (PATH_PREFERENCES, "bad_preferences"),
];

/// The names that [`FakeNode::start_as`] takes, in alphabetical order.
pub fn clients() -> Vec<&'static str> {
    CLIENTS.keys().map(String::as_str).collect()
}

/// What a client's habits depend on. By default it is in step and runs without flags.
#[derive(Debug, Default)]
pub struct Conditions {
    /// The slot of its clock.
    pub slot: u64,
    /// It is far behind. Its sync report is the test's to give.
    pub is_syncing: bool,
    pub has_relay: bool,
    pub tracks_liveness: bool,
    /// Indices of validators that have left.
    pub left: Vec<u64>,
    /// The epoch in which Gloas begins.
    pub gloas_epoch: u64,
    /// Its clock has reached the time at which the slot's payload attestations are due.
    pub are_payload_attestations_due: bool,
    pub proposal: Proposal,
}

/// The client that a node acts as. By default none: it has no habits, and the script alone answers.
#[derive(Default)]
pub(super) struct Acting {
    habits: BTreeMap<&'static str, &'static Value>,
    conditions: Conditions,
    /// The slot that was asked for last, and the first answer for it.
    first_data: Option<(u64, Answer)>,
    taken: BTreeMap<String, Vec<Value>>,
}

impl FakeNode {
    /// A node with the habits of one of [`clients`]. It takes what is submitted, and has collected nothing.
    pub async fn start_as(client: &str) -> Self {
        let node = Self::start().await;
        let entry = &CLIENTS[client];
        let like = entry["like"].as_str().map(|other| &CLIENTS[other]);
        let habits = like.into_iter().chain([entry]).flat_map(|entry| entry["habits"].as_object().unwrap());
        node.script().acting.habits = habits.map(|(name, habit)| (name.as_str(), habit)).collect();
        node.on(PATH_VERSION, changed(VERSION, "version", entry["version"].as_str().unwrap()));
        let data = json!({ "data": AttestationData::from_ssz_bytes(DATA_SSZ).unwrap() });
        node.on(PATH_DATA, Answer::either(Answer::Ssz(DATA_SSZ.to_vec()), &data.to_string()));
        for path in [
            PATH_AGGREGATES,
            PATH_CONTRIBUTIONS,
            PATH_COMMITTEE_SUBSCRIPTIONS,
            PATH_SYNC_SUBSCRIPTIONS,
            PATH_PREPARE,
            PATH_REGISTER,
            PATH_PUBLISH,
            PATH_PUBLISH_BLINDED,
            PATH_PAYLOADS,
            PATH_PAYLOAD_ATTESTATIONS,
            PATH_PREFERENCES,
        ] {
            node.on(path, Answer::ok(""));
        }
        node
    }

    /// Whether its client has this habit.
    pub fn has_habit(&self, name: &str) -> bool {
        self.script().acting.habit(name).is_some()
    }

    /// Changes what its habits depend on.
    pub fn set(&self, change: impl FnOnce(&mut Conditions)) {
        change(&mut self.script().acting.conditions);
    }

    /// What its client has of the block and the payload that were sent to it.
    pub fn proposal(&self) -> Proposal {
        self.script().acting.conditions.proposal
    }

    /// The items that its client has taken of the batches and sync subscriptions sent to this path, each once.
    pub fn taken(&self, path: &str) -> Vec<Value> {
        self.script().acting.taken.get(path).cloned().unwrap_or_default()
    }

    /// Tells of a head in each form that a stream has asked for. Its dependent roots are its own root.
    pub fn tell_head(&self, slot: u64, block: Root) {
        let head = |previous: &str, current: &str| {
            json!({
                "slot": slot.to_string(), "block": block, "state": block, "epoch_transition": false,
                previous: block, current: block, "execution_optimistic": false,
            })
        };
        self.tell("head", &head("previous_duty_dependent_root", "current_duty_dependent_root"));
        let data = head("current_epoch_dependent_root", "next_epoch_dependent_root");
        self.tell("head_v2", &json!({ "version": "fulu", "data": data }));
    }

    /// Tells that the head has moved to another branch, one slot deep.
    pub fn tell_reorg(&self, slot: u64, old: Root, new: Root) {
        let mut reorg = json!({
            "slot": slot.to_string(), "depth": "1", "old_head_block": old, "new_head_block": new,
            "old_head_state": old, "new_head_state": new, "execution_optimistic": false,
        });
        if !self.has_habit("reorg_without_epoch") {
            reorg["epoch"] = (slot / SLOTS_PER_EPOCH).to_string().into();
        }
        self.tell("chain_reorg", &reorg);
    }

    /// Sends an event on the streams that have asked for its topic.
    pub fn tell(&self, topic: &str, data: &Value) {
        let text = format!("event: {topic}\ndata: {data}\n\n");
        for stream in &self.script().streams {
            if stream.topics.iter().any(|asked| asked == topic) {
                stream.send(&text);
            }
        }
    }
}

impl Acting {
    fn habit(&self, name: &str) -> Option<&'static Value> {
        self.habits.get(name).copied()
    }

    /// The habit, if it concerns this path.
    fn habit_at(&self, name: &str, path: &str) -> Option<&'static Value> {
        self.habit(name).filter(|habit| habit["paths"].as_array().unwrap().contains(&path.into()))
    }

    /// The topics that a stream will tell of and what it begins with, or its refusal.
    pub(super) fn open(&self, seen: &Seen) -> Result<(Vec<String>, &'static str), Answer> {
        let lists = seen.query.split('&').filter_map(|pair| pair.strip_prefix("topics="));
        let topics: Vec<String> = lists.flat_map(|list| list.split(',')).map(str::to_owned).collect();
        match self.habit("lacks_head_v2").filter(|_| topics.iter().any(|topic| topic == "head_v2")) {
            Some(habit) if habit["status"] == 200 => Ok((Vec::new(), "")),
            Some(habit) => Err(refusal(habit)),
            None => Ok((topics, self.habit("greets").map_or("", |habit| habit["text"].as_str().unwrap()))),
        }
    }

    /// The client's own answer, where it does not leave that to the script.
    pub(super) fn before(&mut self, seen: &mut Seen) -> Option<Answer> {
        if self.habits.is_empty() {
            return None;
        }
        if self.habit_at("json_only", &seen.path).is_some() {
            seen.headers.insert(header::ACCEPT, HeaderValue::from_static("application/json"));
        }
        let Conditions { is_syncing, has_relay, tracks_liveness, .. } = self.conditions;
        if let Some(habit) = self.habit_at("while_syncing", &seen.path).filter(|_| is_syncing) {
            return Some(refusal(habit));
        }
        if let Some(answer) = self.conditions.proposal.answer(&seen.path, &self.habits) {
            return Some(answer);
        }
        match seen.path.as_str() {
            PATH_DATA => self.data(parameter(seen, "slot").parse().unwrap()),
            PATH_PAYLOAD_DATA if parameter(seen, "slot").parse() != Ok(self.conditions.slot) => {
                self.habit("other_slots_payload_data").map(refusal)
            }
            path if self.is_ptc_before_fork(path) => self.habit("ptc_before_fork").map(refusal),
            PATH_SYNC_SUBSCRIPTIONS => self.sync_subscriptions(seen),
            PATH_REGISTER if !has_relay => self.habit("no_relay_registration").map(refusal),
            PATH_PUBLISH_BLINDED if !has_relay => self.habit("no_relay_block").map(refusal),
            path if path.starts_with(PATH_LIVENESS) && !tracks_liveness => {
                self.habit("liveness_off").map(refusal)
            }
            path => {
                let (_, name) = BATCHES.iter().find(|(batch, _)| *batch == path)?;
                self.batch(seen, self.habit(name)?)
            }
        }
    }

    /// The script's answer in the client's words.
    pub(super) fn after(&mut self, seen: &Seen, answer: Answer) -> Answer {
        match (seen.path.as_str(), &answer) {
            (PATH_SYNCING, Answer::Json(200, body)) if self.habit("syncing_at_head").is_some() => {
                let mut report: Value = serde_json::from_str(body).unwrap();
                report["data"]["is_syncing"] = true.into();
                Answer::ok(&report.to_string())
            }
            (PATH_DATA, Answer::Json(200, _) | Answer::Ssz(_))
                if self.habit("keeps_first_data").is_some() =>
            {
                self.first_data = Some((parameter(seen, "slot").parse().unwrap(), answer.clone()));
                answer
            }
            (PATH_PAYLOAD_DATA, _)
                if !self.conditions.are_payload_attestations_due && may_change(&answer) =>
            {
                self.habit("unsettled_payload_data").map_or(answer, refusal)
            }
            (path, Answer::Json(200, body))
                if path.starts_with(PATH_LIVENESS) && self.habit("hears_few_attesters").is_some() =>
            {
                Answer::ok(&body.replace(r#""is_live":true"#, r#""is_live":false"#))
            }
            (PATH_AGGREGATE, Answer::Json(404, _)) => self.habit("no_aggregate").map_or(answer, refusal),
            (PATH_CONTRIBUTION, Answer::Json(404, _)) => match self.habit("no_contribution") {
                Some(habit) if habit["status"] == 200 => contribution_of_nobody(seen),
                habit => habit.map_or(answer, refusal),
            },
            _ => answer,
        }
    }

    fn is_ptc_before_fork(&self, path: &str) -> bool {
        let Conditions { slot, gloas_epoch, .. } = self.conditions;
        path == format!("{PATH_PTC_DUTIES}{gloas_epoch}") && slot / SLOTS_PER_EPOCH < gloas_epoch
    }

    fn data(&self, slot: u64) -> Option<Answer> {
        let age = self.conditions.slot.saturating_sub(slot);
        let is_past = |habit: &&Value| age > habit["epochs"].as_u64().unwrap() * SLOTS_PER_EPOCH;
        let first = self.first_data.as_ref().filter(|(asked, _)| *asked == slot);
        self.habit("past_data").filter(is_past).map(refusal).or_else(|| Some(first?.1.clone()))
    }

    fn sync_subscriptions(&mut self, seen: &Seen) -> Option<Answer> {
        let items = items(seen);
        let has_left = |item: &Value| {
            self.conditions.left.contains(&item["validator_index"].as_str().unwrap().parse().unwrap())
        };
        let refused = self.habit("left_validator").filter(|_| items.iter().any(has_left));
        if refused.is_none() {
            self.take(seen, items);
        }
        refused.map(refusal)
    }

    fn batch(&mut self, seen: &Seen, habit: &Value) -> Option<Answer> {
        let mut items = items(seen);
        let is_too_long = |limit: &&Value| {
            seen.path == PATH_AGGREGATES && limit["most"].as_u64() < u64::try_from(items.len()).ok()
        };
        if let Some(limit) = self.habit("many_aggregates").filter(is_too_long) {
            return Some(refusal(limit));
        }
        let is_bad = |item: &Value| item["signature"] == json!(BAD_SIGNATURE);
        let bad: Vec<usize> = (0..items.len()).filter(|index| is_bad(&items[*index])).collect();
        if let Some(first) = bad.first().filter(|_| habit["items"] == "stops") {
            items.truncate(*first);
        }
        items.retain(|item| !is_bad(item));
        self.take(seen, items);
        if bad.is_empty() {
            return None;
        }
        if habit["items"] != "named" {
            return Some(refusal(habit));
        }
        let is_quoted = self.habit("quotes_index").is_some();
        let failure = |index: usize| {
            let index = if is_quoted { json!(index.to_string()) } else { json!(index) };
            json!({ "index": index, "message": "invalid signature" })
        };
        let failures: Value = bad.into_iter().map(failure).collect();
        let body = json!({ "code": 400, "message": habit["message"], "failures": failures });
        Some(Answer::Json(400, body.to_string()))
    }

    fn take(&mut self, seen: &Seen, items: Vec<Value>) {
        let taken = self.taken.entry(seen.path.clone()).or_default();
        for item in items {
            if !taken.contains(&item) {
                taken.push(item);
            }
        }
    }
}

/// Its body is empty if the habit has no message.
pub(super) fn refusal(habit: &Value) -> Answer {
    let status = u16::try_from(habit["status"].as_u64().unwrap()).unwrap();
    let body = habit.get("message").map(|message| json!({ "code": status, "message": message }).to_string());
    Answer::Json(status, body.unwrap_or_default())
}

/// Whether these are payload attestation data that lack the payload or its blobs.
fn may_change(answer: &Answer) -> bool {
    let data = match answer {
        Answer::Ssz(bytes) | Answer::SszWith(bytes, _) => {
            PayloadAttestationData::from_ssz_bytes(bytes).unwrap()
        }
        Answer::Json(200, body) => {
            serde_json::from_value(serde_json::from_str::<Value>(body).unwrap()["data"].take()).unwrap()
        }
        Answer::Json(..) | Answer::Never | Answer::By(_) => return false,
    };
    !(data.payload_present && data.blob_data_available)
}

fn items(seen: &Seen) -> Vec<Value> {
    serde_json::from_slice(&seen.body).unwrap()
}

fn parameter<'a>(seen: &'a Seen, name: &str) -> &'a str {
    seen.query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')).unwrap()
}

/// No bits of the minimal preset's eight, and the point at infinity.
fn contribution_of_nobody(seen: &Seen) -> Answer {
    let mut data = json!({ "aggregation_bits": "0x00", "signature": format!("0xc0{}", "00".repeat(95)) });
    for name in ["slot", "subcommittee_index", "beacon_block_root"] {
        data[name] = parameter(seen, name).into();
    }
    Answer::ok(&json!({ "data": data }).to_string())
}
