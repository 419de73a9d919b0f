//! A beacon node that says what the test tells it to: a real HTTP server, with answers recorded from Lodestar 1.44.0 as defaults:
//! minimal preset, Fulu from genesis. A path that ends with `/` stands for all paths below it. [`FakeNode::start_as`] gives it the habits of a real client.

#![allow(missing_docs, reason = "answers, routes and the parts of a request have their own names")]

mod habits;
mod proposal;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, UNIX_EPOCH};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::serve::ListenerExt;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};

use self::habits::Acting;
pub use self::habits::{BAD_SIGNATURE, Conditions, clients};
pub use self::proposal::{BlockState, PayloadState, Proposal};

pub const GENESIS: &str = include_str!("../answers/genesis.json");
pub const SPEC: &str = include_str!("../answers/spec.json");
pub const SYNCING: &str = include_str!("../answers/syncing.json");
pub const VERSION: &str = include_str!("../answers/version.json");
pub const FINALITY: &str = include_str!("../answers/finality_checkpoints.json");
pub const VALIDATORS: &str = include_str!("../answers/validators.json");
pub const DATA_SSZ: &[u8] = include_bytes!("../answers/attestation_data.ssz");

pub const PATH_GENESIS: &str = "/eth/v1/beacon/genesis";
pub const PATH_SPEC: &str = "/eth/v1/config/spec";
pub const PATH_SYNCING: &str = "/eth/v1/node/syncing";
pub const PATH_VERSION: &str = "/eth/v1/node/version";
pub const PATH_FINALITY: &str = "/eth/v1/beacon/states/head/finality_checkpoints";
pub const PATH_VALIDATORS: &str = "/eth/v1/beacon/states/head/validators";
pub const PATH_DATA: &str = "/eth/v1/validator/attestation_data";
pub const PATH_ATTESTATIONS: &str = "/eth/v2/beacon/pool/attestations";
pub const PATH_SYNC_MESSAGES: &str = "/eth/v1/beacon/pool/sync_committees";
pub const PATH_EVENTS: &str = "/eth/v1/events";
pub const PATH_AGGREGATE: &str = "/eth/v2/validator/aggregate_attestation";
pub const PATH_AGGREGATES: &str = "/eth/v2/validator/aggregate_and_proofs";
pub const PATH_CONTRIBUTION: &str = "/eth/v1/validator/sync_committee_contribution";
pub const PATH_CONTRIBUTIONS: &str = "/eth/v1/validator/contribution_and_proofs";
pub const PATH_COMMITTEE_SUBSCRIPTIONS: &str = "/eth/v1/validator/beacon_committee_subscriptions";
pub const PATH_SYNC_SUBSCRIPTIONS: &str = "/eth/v1/validator/sync_committee_subscriptions";
pub const PATH_PREPARE: &str = "/eth/v1/validator/prepare_beacon_proposer";
pub const PATH_REGISTER: &str = "/eth/v1/validator/register_validator";
pub const PATH_PUBLISH: &str = "/eth/v2/beacon/blocks";
pub const PATH_PUBLISH_BLINDED: &str = "/eth/v2/beacon/blinded_blocks";
pub const PATH_PAYLOADS: &str = "/eth/v1/beacon/execution_payload_envelopes";
pub const PATH_PTC_DUTIES: &str = "/eth/v1/validator/duties/ptc/";
pub const PATH_PAYLOAD_DATA: &str = "/eth/v1/validator/payload_attestation_data";
pub const PATH_PAYLOAD_ATTESTATIONS: &str = "/eth/v1/beacon/pool/payload_attestations";
pub const PATH_PREFERENCES: &str = "/eth/v1/validator/proposer_preferences";

/// What to answer.
#[derive(Clone)]
pub enum Answer {
    Json(u16, String),
    Ssz(Vec<u8>),
    /// SSZ, with these headers.
    SszWith(Vec<u8>, &'static [(&'static str, &'static str)]),
    /// The request is read and never answered.
    Never,
    /// Whatever this makes of the request.
    By(Arc<dyn Fn(&Seen) -> Answer + Send + Sync>),
}

impl Answer {
    /// This JSON, with status 200.
    pub fn ok(body: &str) -> Self {
        Self::Json(200, body.to_owned())
    }

    /// `ssz` where the request puts that first, else this JSON.
    pub fn either(ssz: Self, json: &str) -> Self {
        let json = Self::ok(json);
        Self::By(Arc::new(move |seen| if seen.prefers_ssz() { ssz.clone() } else { json.clone() }))
    }
}

/// A request as it came in.
#[derive(Clone, Debug)]
pub struct Seen {
    pub method: Method,
    pub path: String,
    pub query: String,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl Seen {
    /// Whether SSZ is the first of what it accepts.
    pub fn prefers_ssz(&self) -> bool {
        let accept = self.headers.get(header::ACCEPT);
        accept.is_some_and(|accept| accept.as_bytes().starts_with(b"application/octet-stream"))
    }
}

/// An open event stream.
#[derive(Clone)]
struct Stream {
    sender: mpsc::UnboundedSender<Result<Bytes, std::io::Error>>,
    topics: Vec<String>,
}

impl Stream {
    fn send(&self, text: &str) {
        // Its reader may have gone.
        drop(self.sender.send(Ok(text.to_owned().into())));
    }
}

#[derive(Default)]
struct Script {
    /// Answers by path; the last one of a queue stays.
    answers: BTreeMap<String, VecDeque<Answer>>,
    streams: Vec<Stream>,
    acting: Acting,
    /// A topic that is answered with 400.
    refused_topic: Option<&'static str>,
    /// Seconds by which the `Date` of answers is ahead.
    date_ahead: i64,
    is_down: bool,
    forgets: bool,
    seen: Vec<Seen>,
}

#[derive(Default)]
struct Shared {
    script: Mutex<Script>,
    count: watch::Sender<usize>,
    accepted: watch::Sender<usize>,
}

#[derive(Clone)]
pub struct FakeNode {
    pub url: String,
    shared: Arc<Shared>,
}

impl FakeNode {
    pub async fn start() -> Self {
        Self::serve(TcpListener::bind("127.0.0.1:0").await.unwrap())
    }

    pub fn serve(listener: TcpListener) -> Self {
        let node = Self { url: format!("http://{}", listener.local_addr().unwrap()), shared: Arc::default() };
        for (path, body) in [
            (PATH_GENESIS, GENESIS),
            (PATH_SPEC, SPEC),
            (PATH_SYNCING, SYNCING),
            (PATH_VERSION, VERSION),
            (PATH_FINALITY, FINALITY),
            (PATH_VALIDATORS, VALIDATORS),
            (PATH_ATTESTATIONS, ""),
            (PATH_SYNC_MESSAGES, ""),
        ] {
            node.on(path, Answer::ok(body));
        }
        node.on(PATH_DATA, Answer::Ssz(DATA_SSZ.to_vec()));
        node.on("/", Answer::Json(404, r#"{"code":404,"message":"Route not found"}"#.to_owned()));
        let (routes, shared) =
            (Router::new().fallback(dated).with_state(node.clone()), Arc::clone(&node.shared));
        let listener = listener.tap_io(move |_| shared.accepted.send_modify(|count| *count += 1));
        tokio::spawn(axum::serve(listener, routes).into_future());
        node
    }

    fn script(&self) -> MutexGuard<'_, Script> {
        self.shared.script.lock().unwrap()
    }

    /// From now on, answer this path so.
    pub fn on(&self, path: &str, answer: Answer) {
        self.then(path, [answer]);
    }

    /// Names a head that all such nodes share, so that a client takes them to be on one chain.
    pub fn share_head(&self) {
        let header = serde_json::json!({ "message": { "slot": "1" } });
        let data = serde_json::json!({ "root": format!("0x{}", "5a".repeat(32)), "header": header });
        let answer = Answer::ok(&serde_json::json!({ "data": data }).to_string());
        for name in ["head", "1"] {
            self.on(&format!("/eth/v1/beacon/headers/{name}"), answer.clone());
        }
    }

    /// Answer this path with each of these in turn; the last one stays.
    pub fn then(&self, path: &str, answers: impl IntoIterator<Item = Answer>) {
        self.script().answers.insert(path.into(), answers.into_iter().collect());
    }

    pub fn seen(&self, path: &str) -> Vec<Seen> {
        self.script().seen.iter().filter(|seen| stands_for(path, &seen.path)).cloned().collect()
    }

    /// Waits until this path was asked `times` times since the start.
    pub async fn wait_for(&self, path: &str, times: usize) -> Vec<Seen> {
        let mut count = self.shared.count.subscribe();
        loop {
            let seen = self.seen(path);
            if seen.len() >= times {
                return seen;
            }
            count.changed().await.unwrap();
        }
    }

    /// How many connections were accepted so far.
    pub fn connections(&self) -> usize {
        *self.shared.accepted.borrow()
    }

    /// Waits until this many connections were accepted since the start.
    pub async fn wait_for_connections(&self, times: usize) {
        self.shared.accepted.subscribe().wait_for(|count| *count >= times).await.unwrap();
    }

    /// Sends bytes on every open event stream.
    pub fn send_event(&self, bytes: &str) {
        assert!(self.offer_event(bytes) > 0, "nobody listens for events");
    }

    /// The same where there may be none; returns how many there are.
    pub fn offer_event(&self, bytes: &str) -> usize {
        let script = self.script();
        script.streams.iter().for_each(|stream| stream.send(bytes));
        script.streams.len()
    }

    /// Waits until the client has closed every event stream.
    pub async fn until_streams_close(&self) {
        let streams = self.script().streams.clone();
        for stream in streams {
            stream.sender.closed().await;
        }
    }

    /// Refuses every event stream in which this topic is asked for.
    pub fn refuse_topic(&self, topic: &'static str) {
        self.script().refused_topic = Some(topic);
    }

    /// From now on, date answers so many seconds ahead.
    pub fn date_ahead(&self, seconds: i64) {
        self.script().date_ahead = seconds;
    }

    /// While it is down, it answers everything with 503 and sees nothing.
    pub fn set_down(&self, is_down: bool) {
        self.script().is_down = is_down;
    }

    /// From now on it keeps no requests, so that a long run does not fill the memory.
    pub fn forget(&self) {
        self.script().forgets = true;
    }

    /// Ends every open event stream.
    pub fn end_events(&self) {
        self.script().streams.clear();
    }
}

fn stands_for(pattern: &str, path: &str) -> bool {
    pattern == path || (pattern.ends_with('/') && path.starts_with(pattern))
}

async fn dated(State(node): State<FakeNode>, request: Request) -> Response {
    let response = answer(&node, request).await;
    let seconds = UNIX_EPOCH.elapsed().unwrap().as_secs().saturating_add_signed(node.script().date_ahead);
    ([(header::DATE, httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(seconds)))], response)
        .into_response()
}

async fn answer(node: &FakeNode, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
    let (path, query) = (parts.uri.path().to_owned(), parts.uri.query().unwrap_or_default().to_owned());
    let mut seen = Seen { method: parts.method, path, query, headers: parts.headers, body };
    let next = node.script().answer(&mut seen);
    let next = if let Ok(Answer::By(make)) = next { Ok(make(&seen)) } else { next };
    let next = next.map(|answer| node.script().acting.after(&seen, answer));
    node.shared.count.send_modify(|count| *count += 1);
    match next {
        Err(stream) => ([(header::CONTENT_TYPE, "text/event-stream")], stream).into_response(),
        Ok(Answer::Json(status, body)) => {
            let status = StatusCode::from_u16(status).unwrap();
            (status, [(header::CONTENT_TYPE, "application/json")], body).into_response()
        }
        Ok(Answer::Ssz(bytes)) => bytes.into_response(),
        Ok(Answer::SszWith(bytes, headers)) => {
            let mut response = bytes.into_response();
            for (name, value) in headers {
                response.headers_mut().insert(*name, HeaderValue::from_static(value));
            }
            response
        }
        Ok(Answer::Never) => std::future::pending().await,
        Ok(Answer::By(_)) => panic!("a made answer is final"),
    }
}

impl Script {
    /// The next answer to this request, or else a new event stream.
    #[allow(clippy::disallowed_methods, reason = "a test's own script, as long as the test says")]
    fn answer(&mut self, seen: &mut Seen) -> Result<Answer, Body> {
        if self.is_down {
            return Ok(Answer::Json(503, "{}".to_owned()));
        }
        self.seen.extend((!self.forgets).then(|| seen.clone()));
        if let Some(answer) = self.acting.before(seen) {
            return Ok(answer);
        }
        if seen.path != PATH_EVENTS {
            // Of the patterns that fit, the longest is the last.
            let (_, queue) =
                self.answers.iter_mut().rfind(|(pattern, _)| stands_for(pattern, &seen.path)).unwrap();
            return Ok(if queue.len() > 1 { queue.pop_front().unwrap() } else { queue[0].clone() });
        }
        if self.refused_topic.is_some_and(|topic| seen.query.contains(topic)) {
            return Ok(Answer::Json(400, r#"{"code":400,"message":"unknown topic"}"#.to_owned()));
        }
        let (topics, greeting) = match self.acting.open(seen) {
            Ok(opened) => opened,
            Err(refusal) => return Ok(refusal),
        };
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let stream = Stream { sender, topics };
        if !greeting.is_empty() {
            stream.send(greeting);
        }
        self.streams.push(stream);
        Err(Body::from_stream(futures::stream::poll_fn(move |context| receiver.poll_recv(context))))
    }
}

/// A recorded JSON answer with one field of its `data` changed.
pub fn changed(recorded: &str, key: &str, value: &str) -> Answer {
    let mut body: serde_json::Value = serde_json::from_str(recorded).unwrap();
    body["data"][key] = value.into();
    Answer::Json(200, body.to_string())
}

/// A sync report in which these flags are set.
pub fn report(head: u64, distance: u64, flags: &[&str]) -> Answer {
    let mut data = serde_json::json!({
        "head_slot": head.to_string(), "sync_distance": distance.to_string(), "is_syncing": false, "is_optimistic": false, "el_offline": false,
    });
    for flag in flags {
        data[*flag] = true.into();
    }
    Answer::Json(200, serde_json::json!({ "data": data }).to_string())
}

/// The recorded configuration, with the fork Heze from this epoch on.
pub fn spec_with_heze(epoch: u64) -> Answer {
    changed(SPEC, "HEZE_FORK_EPOCH", &epoch.to_string())
}
