//! A scripted execution client on a real socket, HTTP and WebSocket, that leaves out, cuts, refuses and lies as it is told to.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use alloy_primitives::{U64, keccak256};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::serve::ListenerExt;
use axum::{Json, Router, routing};
use jsonrpsee::server::{BatchRequestConfig, Server, ServerConfig, ServerHandle, stop_channel};
use jsonrpsee::types::ErrorObjectOwned;
use jsonrpsee::{RpcModule, SubscriptionMessage};
use rand::seq::SliceRandom as _;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json, value::to_raw_value};
use tokio::sync::broadcast;
use types::Address;
use url::Url;

use super::chain::Chain;
use super::habits::{Habits, Refused};
use super::illness::{Illness, Symptom};
use super::pruning::{self, Pruning};
use super::{JSON, answer};
use crate::rpc::{RpcError, number};

const TOO_MANY_RESULTS: Refused = (-32005, "query returned more than 10000 results", 200);

/// What a client is like. Chances are in a thousand answers.
#[derive(Clone, Copy, Debug, Default)]
pub struct Script {
    /// Whose errors it has, and whose manner of pruning.
    pub habits: Option<Habits>,
    /// Every request and handshake gets this HTTP status alone.
    pub status: Option<u16>,
    /// It fails some kinds of request, and answers the others.
    pub illness: Option<Illness>,
    /// A provider before it answers this method with this HTTP status.
    pub forbids: Option<(&'static str, u16)>,
    /// A provider before it answers so many calls of a batch, and throttles the rest.
    pub budget: Option<usize>,
    /// The chain that it says it serves.
    pub chain_id: u64,
    /// There is code at every address.
    pub code: bool,
    /// Blocks it says it is behind.
    pub behind: u64,
    /// It says that it is syncing even if it is not behind.
    pub is_syncing: bool,
    /// What is shown of the chain ends this many blocks early.
    pub hidden: u64,
    /// Blocks between the newest and the finalized one. With habits and more than there are, none is finalized.
    pub unfinalized: u64,
    /// It tells of new heads over WebSocket.
    pub subscribes: bool,
    /// It gives headers without transactions.
    pub bare_headers: bool,
    /// It gives receipts.
    pub receipts: bool,
    /// Calls in one batch.
    pub most_calls: usize,
    /// Blocks in one question of logs.
    pub most_blocks: u64,
    /// Logs in one answer for several blocks.
    pub most_logs: Option<u64>,
    /// How more blocks are refused.
    pub refusal: Refusal,
    /// A range that ends beyond the head is answered, not refused.
    pub overlooks_end: bool,
    /// In which logs come.
    pub order: Order,
    /// This block is missing from the index of logs.
    pub omitted: Option<u64>,
    /// One block with events in so many is missing from it, always; 0 for none.
    pub holes: u64,
    /// Questions about an address in one block are answered from the index too.
    pub index_alone: bool,
    /// Logs asked for by range say that this block has another hash.
    pub renamed: Option<u64>,
    /// Logs and receipts of blocks below are gone.
    pub pruned_below: u64,
    /// So are those of all but so many of the newest blocks.
    pub keeps: Option<u64>,
    /// How it answers for those.
    pub pruning: Pruning,
    /// The last receipt of this block is missing.
    pub cut_receipts: Option<u64>,
    /// It has headers and no logs: its index is broken, its history is pruned, or its provider limits these calls.
    pub refuses_logs: bool,
    /// The logs of the blocks above this one cannot be had.
    pub unreadable_above: Option<u64>,
    /// The answer about those does not come; otherwise it is a refusal.
    pub is_silent: bool,
    /// Chance that logs of a block are left out of a range.
    pub omits: u32,
    /// Chance that logs come twice.
    pub repeats: u32,
    /// Chance that the answer ends in the middle.
    pub cuts: u32,
    /// Chance that the connection breaks in the middle of the answer.
    pub breaks: u32,
    /// Chance that the answer comes late.
    pub delays: u32,
    /// Chance that another block is called the newest.
    pub lies: u32,
    /// Chance of "too many requests".
    pub throttles: u32,
}

impl Script {
    /// A client of the sample network that does what it must, and no more.
    pub fn plain() -> Self {
        let (most_calls, most_blocks, rest) = (usize::MAX, u64::MAX, Self::default());
        Self {
            chain_id: 31337,
            code: true,
            unfinalized: 64,
            subscribes: true,
            most_calls,
            most_blocks,
            ..rest
        }
    }

    /// One of the real clients, with its default settings.
    pub fn of(habits: Habits) -> Self {
        Self {
            habits: Some(habits),
            bare_headers: habits.has("eth_getHeaderByNumber"),
            receipts: habits.has("eth_getBlockReceipts"),
            most_calls: habits.most("calls").try_into().unwrap_or(usize::MAX),
            most_blocks: habits.most("blocks"),
            most_logs: Some(habits.most("results")),
            index_alone: habits.get("/index_alone").is_some(),
            order: Order::FirstToLast,
            ..Self::plain()
        }
    }

    fn habit(&self, pointer: &str) -> Option<&'static Value> {
        self.habits?.get(pointer)
    }

    /// The client's own error, if it has habits and this one.
    fn error(&self, pointer: &str, plain: Refused) -> Refused {
        self.habits.and_then(|habits| habits.error(pointer)).unwrap_or(plain)
    }
}

/// How a range that is too wide is refused.
#[derive(Clone, Copy, Debug, Default)]
pub enum Refusal {
    /// HTTP 400 with an error in its body.
    BadRequest,
    /// HTTP 413.
    TooLarge,
    /// A JSON-RPC error.
    #[default]
    TooManyResults,
    /// In the words of a rate limit.
    RateLimit,
    /// As if there had been no more logs.
    CutSilently,
}

/// The order of logs is the reader's business.
#[derive(Clone, Copy, Debug, Default)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Order {
    FirstToLast,
    #[default]
    LastToFirst,
    Shuffled,
}

/// A chain that several clients serve.
pub type Shared = Arc<Mutex<Chain>>;

/// A client without its socket.
pub struct Backend {
    chain: Shared,
    script: Mutex<Script>,
    random: Mutex<ChaCha8Rng>,
    bell: broadcast::Sender<()>,
    /// How often logs were asked for.
    pub log_calls: AtomicU64,
    /// The highest block that it was asked about by number; `u64::MAX` after a question for the newest or the finalized one.
    pub highest_asked: AtomicU64,
}

impl Backend {
    /// A plain one with a chain of its own.
    pub fn new(chain: Chain) -> Arc<Self> {
        Self::with(Arc::new(Mutex::new(chain)), Script::plain(), 0)
    }

    /// One of the real clients with a chain of its own.
    pub fn of(habits: Habits, chain: Chain) -> Arc<Self> {
        Self::with(Arc::new(Mutex::new(chain)), Script::of(habits), 0)
    }

    /// One whose chances follow from this seed.
    pub fn with(chain: Shared, script: Script, seed: u64) -> Arc<Self> {
        let (random, bell) = (ChaCha8Rng::seed_from_u64(seed).into(), broadcast::Sender::new(16));
        let (log_calls, highest_asked) = Default::default();
        Arc::new(Self { chain, script: script.into(), random, bell, log_calls, highest_asked })
    }

    /// What it is like from now on.
    pub fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock().unwrap()
    }

    /// What it serves.
    pub fn chain(&self) -> MutexGuard<'_, Chain> {
        self.chain.lock().unwrap()
    }

    /// Changes the chain and tells of a new head.
    pub fn change<R>(&self, work: impl FnOnce(&mut Chain) -> R) -> R {
        let answer = work(&mut self.chain());
        let _nobody = self.bell.send(());
        answer
    }

    /// Blocks of the present chain whose events are missing from the index.
    pub fn holes(&self) -> u64 {
        self.turn(|turn| (0..=turn.chain.head()).filter(|number| turn.is_hole(*number)).count() as u64)
    }

    fn turn<R>(&self, work: impl FnOnce(&mut Turn<'_>) -> R) -> R {
        let script = *self.script();
        work(&mut Turn { script, chain: &self.chain(), random: &mut self.random.lock().unwrap() })
    }

    /// Waits as long as its illness delays a request that begins with this call.
    async fn delay(&self, method: &str, parameters: &Value) {
        let illness = self.script().illness;
        if let Some(Symptom::Delay(delay)) =
            illness.and_then(|illness| illness.symptom_of(method, parameters))
        {
            tokio::time::sleep(delay).await;
        }
    }

    /// Counts a call, and waits while its answer does not come.
    async fn arrives(&self, method: &str, parameters: &Value) {
        let last =
            parameters[0].get("toBlock").map(number).or_else(|| pruning::first_block(method, parameters));
        let is_named = ["latest", "finalized"].iter().any(|name| parameters[0] == *name);
        self.highest_asked.fetch_max(if is_named { u64::MAX } else { last.unwrap_or(0) }, Ordering::SeqCst);
        if method == "eth_getLogs" {
            self.log_calls.fetch_add(1, Ordering::SeqCst);
            while self.turn(|turn| turn.script.is_silent && turn.withholds(&parameters[0])) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
    }
}

/// Script and chain as they are for one answer.
struct Turn<'a> {
    script: Script,
    chain: &'a Chain,
    random: &'a mut ChaCha8Rng,
}

impl Turn<'_> {
    fn happens(&mut self, chance: u32) -> bool {
        self.random.random_ratio(chance, 1000)
    }

    fn head(&self) -> u64 {
        self.chain.head() - self.script.hidden
    }

    /// The oldest block that it has.
    fn oldest(&self) -> u64 {
        let kept = self.script.keeps.map_or(0, |keeps| (self.head() + 1).saturating_sub(keeps));
        kept.max(self.script.pruned_below)
    }

    fn is_hole(&self, number: u64) -> bool {
        let is_chosen = || u64::from(keccak256(self.chain.hash(number))[0]).is_multiple_of(self.script.holes);
        self.script.omitted == Some(number)
            || (self.script.holes > 0 && !self.chain.events(number).is_empty() && is_chosen())
    }

    /// The block that a filter names by its hash.
    fn named(&self, filter: &Value) -> Option<u64> {
        self.chain.number_of(filter["blockHash"].as_str()?.parse().unwrap())
    }

    fn withholds(&self, filter: &Value) -> bool {
        let last = self.named(filter).or_else(|| filter.get("toBlock").map(number));
        self.script.unreadable_above.is_some_and(|above| last > Some(above))
    }

    fn call(&mut self, method: &str, parameters: &Value) -> Result<Value, Refused> {
        let (script, first) = (self.script, &parameters[0]);
        let symptom = script.illness.and_then(|illness| illness.symptom_of(method, parameters));
        if let Some(answer) = symptom.and_then(Symptom::answer) {
            return answer;
        }
        let is_served = match method {
            "eth_getHeaderByNumber" => script.bare_headers,
            "eth_getBlockReceipts" => script.receipts,
            _ => true,
        };
        let block = pruning::first_block(method, parameters).or_else(|| self.named(first));
        if let Some((_, status)) = script.forbids.filter(|(forbidden, _)| *forbidden == method) {
            return Err((-32000, "not in your plan", status));
        }
        if is_served
            && block.is_some_and(|block| block < self.oldest())
            && let Some(answer) = self.dropped(method)
        {
            return answer;
        }
        if *first == "finalized"
            && script.unfinalized > self.head()
            && let Some(answer) = script.habits.and_then(|habits| habits.answer("/no_finality"))
        {
            return answer;
        }
        Ok(match method {
            "eth_chainId" => json!(U64::from(script.chain_id)),
            "eth_syncing" => self.syncing(),
            "web3_clientVersion" if script.habits.is_some() => json!(script.habit("/version")),
            "eth_getCode" => json!(if script.code { "0x01" } else { "0x" }),
            "eth_getBlockByNumber" => {
                let mut answer = self.block(first);
                if block.is_some_and(|block| block < self.oldest()) {
                    script.pruning.strip(&mut answer);
                }
                answer
            }
            "eth_getHeaderByNumber" if is_served => {
                let mut header = self.block(first);
                header.as_object_mut().and_then(|fields| fields.remove("transactions"));
                header
            }
            "eth_getBlockReceipts" if is_served => {
                let mut receipts = self.chain.receipts(number(first));
                receipts.as_array_mut().filter(|_| script.cut_receipts == block).and_then(Vec::pop);
                receipts
            }
            "eth_getLogs" => self.logs(first)?.into(),
            _ => return Err(script.error("/unknown_method", (-32601, "Method not found", 200))),
        })
    }

    /// The answer for a block that is pruned, unless it is the usual one without logs.
    fn dropped(&self, method: &str) -> Option<Result<Value, Refused>> {
        match self.script.habits {
            Some(habits) => habits.answer(&format!("/pruned/{method}")),
            None => Some(self.script.pruning.answer(method)?.map_err(|(code, words)| (code, words, 200))),
        }
    }

    fn syncing(&self) -> Value {
        let script = self.script;
        if script.behind == 0 && !script.is_syncing {
            return json!(false);
        }
        let is_told = script.habit("/syncing/tells_distance") != Some(&json!(false));
        let mut progress = script.habit("/syncing/result").cloned().unwrap_or_default();
        progress["currentBlock"] = json!(U64::from(self.head()));
        progress["highestBlock"] = json!(U64::from(self.head() + if is_told { script.behind } else { 0 }));
        progress
    }

    fn block(&mut self, name: &Value) -> Value {
        let newest = match name.as_str().unwrap() {
            "latest" => self.head(),
            "finalized" => self.head().saturating_sub(self.script.unfinalized),
            _ if number(name) > self.head() => return Value::Null,
            _ => return self.chain.header(number(name)),
        };
        let lie = if self.happens(self.script.lies) { self.random.random_range(1..6) } else { 0 };
        if self.random.random() {
            return self.chain.header(newest.saturating_sub(lie));
        }
        // Some blocks further than there are.
        let mut header = self.chain.header(newest);
        header["number"] = json!(U64::from(newest + lie));
        header
    }

    fn logs(&mut self, filter: &Value) -> Result<Vec<Value>, Refused> {
        if self.script.refuses_logs || self.withholds(filter) {
            return Err((-32000, "logs are not available", 200));
        }
        let mut logs = if filter["blockHash"].is_string() {
            let number = self
                .named(filter)
                .ok_or(self.script.error("/unknown_hash", (-32000, "unknown block", 200)))?;
            if self.script.index_alone && filter["address"].is_string() && self.is_hole(number) {
                Vec::new()
            } else {
                self.of_block(filter, number)
            }
        } else {
            self.of_range(filter)?
        };
        match self.script.order {
            Order::FirstToLast => {}
            Order::LastToFirst => logs.reverse(),
            Order::Shuffled => logs.shuffle(self.random),
        }
        Ok(logs)
    }

    /// The logs of the filter's address, if it has one, that have one of its topics at each place.
    fn of_block(&self, filter: &Value, number: u64) -> Vec<Value> {
        let wanted: Option<Address> = filter["address"].as_str().map(|address| address.parse().unwrap());
        let is_kept = number >= self.oldest();
        let mut logs =
            self.chain.logs(number, |address| is_kept && wanted.is_none_or(|wanted| wanted == *address));
        for (place, topics) in filter["topics"].as_array().into_iter().flatten().enumerate() {
            logs.retain(|log| topics.as_array().is_none_or(|topics| topics.contains(&log["topics"][place])));
        }
        logs
    }

    fn of_range(&mut self, filter: &Value) -> Result<Vec<Value>, Refused> {
        let (from, to) = (number(&filter["fromBlock"]), number(&filter["toBlock"]));
        if to > self.head() && !self.script.overlooks_end {
            return Err(self.script.error("/beyond_head", (-32602, "the range ends beyond the head", 200)));
        }
        let to = match (to.min(self.head()), self.script.refusal) {
            (to, _) if to.saturating_sub(from) < self.script.most_blocks => to,
            (_, Refusal::BadRequest) => return Err((-32602, "the range is too wide", 400)),
            (_, Refusal::TooLarge) => return Err((-32614, "limited to a smaller range", 413)),
            (_, Refusal::TooManyResults) => return Err(self.script.error("/blocks/error", TOO_MANY_RESULTS)),
            (_, Refusal::RateLimit) => return Err((-32005, "rate limit: too many blocks per second", 200)),
            (_, Refusal::CutSilently) => from + self.script.most_blocks - 1,
        };
        let mut logs = Vec::new();
        for number in from..=to {
            let mut own = if self.is_hole(number) { Vec::new() } else { self.of_block(filter, number) };
            if !own.is_empty() && self.happens(self.script.omits) {
                // All of them, or all but the first.
                own.truncate(self.random.random_range(0..2).min(own.len() - 1));
            }
            if self.script.renamed == Some(number) {
                own.iter_mut().for_each(|log| log["blockHash"] = json!(types::Root::repeat_byte(0xab)));
            }
            logs.extend(own);
        }
        if from < to && self.script.most_logs.is_some_and(|most| logs.len() as u64 > most) {
            return Err(self.script.error("/results/error", TOO_MANY_RESULTS));
        }
        Ok(if self.happens(self.script.repeats) { [logs.clone(), logs].concat() } else { logs })
    }

    /// The answer over HTTP, and by how many milliseconds it is late.
    fn respond(&mut self, mut asked: Value) -> (Response, u64) {
        if self.happens(self.script.throttles) {
            return (StatusCode::TOO_MANY_REQUESTS.into_response(), 0);
        }
        let (is_batch, mut status) = (asked.is_array(), StatusCode::OK);
        let first = json!([asked[0]]);
        asked.as_array_mut().into_iter().for_each(|calls| calls.shuffle(self.random));
        let mut text = if asked.as_array().is_some_and(|calls| calls.len() > self.script.most_calls) {
            let (code, words, whole) = self.script.error("/calls/error", (-32600, "batch too large", 200));
            status = StatusCode::from_u16(whole).unwrap();
            let is_listed = self.script.habit("/calls/form") == Some(&json!("first"));
            answer::<Value>(if is_listed { &first } else { &Value::Null }, |_, _| {
                Err(RpcError::new(code, words))
            })
        } else {
            let mut budget = 0..self.script.budget.unwrap_or(usize::MAX);
            answer(&asked, |method, parameters| {
                budget.next().ok_or_else(|| RpcError::new(429, "capacity exceeded"))?;
                self.call(method, parameters).map_err(|(code, words, alone)| {
                    status = StatusCode::from_u16(if is_batch { 200 } else { alone }).unwrap();
                    RpcError::new(code, words)
                })
            })
        };
        let delay = if self.happens(self.script.delays) { self.random.random_range(1..60) } else { 0 };
        let (is_cut, is_broken) = (self.happens(self.script.cuts), self.happens(self.script.breaks));
        text.truncate(if is_cut || is_broken { text.len() / 2 } else { text.len() });
        if is_broken {
            let parts = [Ok(text), Err(std::io::Error::other("the connection broke"))];
            return (Body::from_stream(futures::stream::iter(parts)).into_response(), delay);
        }
        ((status, JSON, text).into_response(), delay)
    }
}

async fn admit(State(backend): State<Arc<Backend>>, request: Request, next: Next) -> Response {
    let status = backend.script().status;
    match status {
        Some(status) => StatusCode::from_u16(status).unwrap().into_response(),
        None => next.run(request).await,
    }
}

async fn over_http(State(backend): State<Arc<Backend>>, Json(asked): Json<Value>) -> Response {
    let first = asked.get(0).unwrap_or(&asked);
    backend.delay(first["method"].as_str().unwrap_or_default(), &first["params"]).await;
    for call in asked.as_array().map_or(std::slice::from_ref(&asked), Vec::as_slice) {
        backend.arrives(call["method"].as_str().unwrap(), &call["params"]).await;
    }
    let (response, delay) = backend.turn(|turn| turn.respond(asked));
    if delay > 0 {
        tokio::time::sleep(Duration::from_millis(delay)).await;
    }
    response
}

fn over_websocket(backend: &Arc<Backend>) -> RpcModule<Backend> {
    let mut module = RpcModule::from_arc(Arc::clone(backend));
    let methods = "eth_chainId eth_syncing eth_getCode eth_getBlockByNumber eth_getHeaderByNumber eth_getBlockReceipts eth_getLogs \
        web3_clientVersion";
    for method in methods.split(' ') {
        let registered = module.register_async_method(method, move |parameters, backend, _| async move {
            let parameters: Value = parameters.parse().unwrap_or_default();
            backend.delay(method, &parameters).await;
            backend.arrives(method, &parameters).await;
            let answer = backend.turn(|turn| {
                match (turn.happens(turn.script.throttles), turn.happens(turn.script.breaks)) {
                    (true, _) => Err((-32005, "too many requests", 200)),
                    (_, true) => Err((-32603, "internal error", 200)),
                    _ => turn.call(method, &parameters),
                }
            });
            answer.map_err(|(code, words, _)| ErrorObjectOwned::owned(code, words, None::<()>))
        });
        registered.unwrap();
    }
    if backend.script().subscribes {
        let (on, told, off) = ("eth_subscribe", "eth_subscription", "eth_unsubscribe");
        let registered = module.register_subscription(on, told, off, |_, pending, backend, _| async move {
            let (mut bell, header) = (backend.bell.subscribe(), backend.chain().header(0));
            let sink = pending.accept().await?;
            while bell.recv().await.is_ok() {
                sink.send(SubscriptionMessage::from(to_raw_value(&header)?)).await?;
            }
            Ok(())
        });
        registered.unwrap();
    }
    module
}

/// A running server; it ends with the value.
pub struct Running {
    handle: ServerHandle,
    /// Where it listens.
    pub address: SocketAddr,
}

impl Running {
    /// Serves on a free port.
    pub async fn start(backend: &Arc<Backend>) -> Self {
        Self::start_at(backend, "127.0.0.1:0".parse().unwrap()).await
    }

    /// Serves at this address.
    pub async fn start_at(backend: &Arc<Backend>, address: SocketAddr) -> Self {
        let (stop, handle) = stop_channel();
        let calls = BatchRequestConfig::Limit(u32::try_from(backend.script().most_calls).unwrap_or(u32::MAX));
        let config = ServerConfig::builder().ws_only().set_batch_request_config(calls).build();
        let sockets = Server::builder()
            .set_config(config)
            .to_service_builder()
            .build(over_websocket(backend), stop.clone());
        let sockets = routing::get_service(sockets).handle_error(async |_| StatusCode::BAD_REQUEST);
        let routes = Router::new().route("/", sockets.post(over_http)).with_state(Arc::clone(backend));
        let routes = routes.layer(middleware::from_fn_with_state(Arc::clone(backend), admit));
        let listener = tokio::net::TcpListener::bind(address).await.unwrap();
        let address = listener.local_addr().unwrap();
        let listener = listener.tap_io(|connection| drop(connection.set_nodelay(true)));
        tokio::spawn(axum::serve(listener, routes).with_graceful_shutdown(stop.shutdown()).into_future());
        Self { handle, address }
    }

    /// Drops its connections; returns the address, which is free again.
    pub async fn stop(self) -> SocketAddr {
        self.handle.stop().unwrap();
        self.handle.stopped().await;
        self.address
    }

    /// Its URL for HTTP.
    pub fn http(&self) -> Url {
        format!("http://{}", self.address).parse().unwrap()
    }

    /// Its URL for WebSocket.
    pub fn ws(&self) -> Url {
        format!("ws://{}", self.address).parse().unwrap()
    }
}
