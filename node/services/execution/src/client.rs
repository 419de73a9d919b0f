//! One connection to one execution client.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::{Duration, Instant};

use alloy_primitives::{Bytes, U64};
use common::{Backoff, Secrets, tls, urls};
use futures::future::join_all;
use jsonrpsee::core::client::{BatchResponse, ClientT, Error as RpcError, Subscription, SubscriptionClientT};
use jsonrpsee::core::params::{ArrayParams, BatchRequestBuilder};
use jsonrpsee::core::traits::ToRpcParams;
use jsonrpsee::http_client::{HeaderMap, HeaderValue, HttpClientBuilder};
use jsonrpsee::rpc_params;
use jsonrpsee::ws_client::{PingConfig, WsClientBuilder};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use types::timings::Timings;
use types::{Address, Root};
use url::Url;

use crate::clients::Fallback;
use crate::error::CallError;
use crate::limits::Limits;
use crate::pacer::Pacer;
use crate::pool::Pool;
use crate::query::Query;
use crate::socket::Socket;
use crate::spares::{RawParams, Request};
use crate::wire::{Header, RawLog, Receipt};

/// Maximum response size, in bytes: fits the receipts of a block full of logs.
const MAX_RESPONSE_BYTES: u32 = 128 * 1024 * 1024;
/// Size limit of a multi-block log response over HTTP, where the range can shrink. Fits 4,000 registrations.
const MAX_RANGE_BYTES: u32 = 16 * 1024 * 1024;
/// WebSocket connect timeout, even if calls may take longer.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// WebSocket ping interval. A socket is reopened after three silent intervals, or the call timeout if that is
/// longer.
const PING_EVERY: Duration = Duration::from_secs(10);
/// Interval between progress reports.
const REPORT_EVERY: Duration = Duration::from_secs(10);
/// Maximum number of unread new heads. Beyond it the subscription ends, which causes a reconnect.
const MAX_UNREAD_HEADS: usize = 256;
/// Backoff after "too many requests" (it doubles each time), and the number of retries before giving up: half
/// a minute in all.
const THROTTLE_PAUSES: Backoff = Backoff::new(Duration::from_millis(250), Duration::MAX);
const THROTTLE_ATTEMPTS: u32 = 7;

/// Durations of requests by JSON-RPC method, shared among clients. A batch is one request.
#[derive(Clone, Default)]
pub struct Counter(Arc<Mutex<BTreeMap<&'static str, Timings>>>);

impl Counter {
    /// Timings since process startup.
    pub fn requests(&self) -> BTreeMap<&'static str, Timings> {
        self.0.lock().clone()
    }

    fn record(&self, method: &'static str, began: Instant) {
        self.0.lock().entry(method).or_default().observe(began.elapsed());
    }
}

enum Transport {
    Http(Box<Pool>),
    Ws(Box<Socket>),
}

/// A subscription to new heads. It signals them, without any data.
pub struct Heads(Subscription<Value>);

impl Heads {
    /// Waits for a new head; `None` when the subscription ended.
    pub async fn next(&mut self) -> Option<()> {
        self.0.next().await?.ok().map(|_| ())
    }
}

/// Sleeps before a retry; `false`, at once, if no retry is left.
async fn sleep_before_retry(backoff: &mut Backoff, attempts: u32) -> bool {
    let has_attempts = backoff.failures() < attempts;
    if has_attempts {
        tokio::time::sleep(backoff.failed()).await;
    }
    has_attempts
}

/// A connected client.
pub struct Client {
    transport: Transport,
    /// Size-limited transport for log ranges. `None` for a WebSocket, which would close.
    range_transport: Option<Transport>,
    /// Name in logs.
    pub name: Arc<str>,
    /// Learnt limits.
    pub limits: Arc<Limits>,
    counter: Counter,
    /// URL secrets, to be hidden in error messages.
    secrets: Secrets,
    /// Fallback clients for missing blocks, in the order tried.
    pub(crate) fallbacks: Vec<Fallback>,
    /// If set, spares on this chain [race](crate::spares) this client for overdue requests.
    pub(crate) raced_on_chain: Option<u64>,
    /// Used only to fetch old blocks.
    pub(crate) is_for_history: bool,
    /// The client is known to lack all earlier blocks.
    pub(crate) oldest: AtomicU64,
    /// Throttles the requests of a background read.
    pub(crate) pacer: Option<Arc<Pacer>>,
    /// The URL is known to serve JSON-RPC successfully.
    has_answered: AtomicBool,
    reported: Mutex<Instant>,
}

impl Client {
    /// Connects (lazily, over HTTP).
    pub async fn connect(
        url: &Url,
        name: Arc<str>,
        limits: Arc<Limits>,
        counter: Counter,
        timeout: Duration,
    ) -> Result<Self, CallError> {
        let tls = tls::client(None).map_err(|error| CallError::Lost(error.0))?;
        let secrets = Secrets::of_url(url);
        // The library would send the login percent-encoded, and none that lacks a password.
        let (mut url, mut headers) = (url.clone(), HeaderMap::new());
        let is_plain =
            url.password().is_some_and(|word| !word.contains('%')) && !url.username().contains('%');
        if !is_plain
            && let Some(mut login) =
                urls::take_login(&mut url).and_then(|login| HeaderValue::from_str(&login).ok())
        {
            login.set_sensitive(true);
            headers.insert("authorization", login);
        }
        let (transport, range_transport) = if matches!(url.scheme(), "ws" | "wss") {
            // Unlike a login in the address, a header would follow a redirect to any server. The first
            // request counts as one.
            let builder = WsClientBuilder::default();
            let builder = if headers.is_empty() { builder } else { builder.max_redirections(1) };
            let builder = builder
                .with_custom_cert_store(tls)
                .set_headers(headers)
                .request_timeout(timeout)
                .connection_timeout(timeout.min(CONNECT_TIMEOUT))
                .enable_ws_ping(
                    PingConfig::new().ping_interval(PING_EVERY).inactive_limit(timeout.max(PING_EVERY * 3)),
                )
                .max_response_size(MAX_RESPONSE_BYTES)
                .max_buffer_capacity_per_subscription(MAX_UNREAD_HEADS);
            (Transport::Ws(Box::new(Socket::open(builder, url, secrets.clone()).await?)), None)
        } else {
            let http = |most_bytes| {
                let (tls, headers, url) = (tls.clone(), headers.clone(), url.clone());
                let build = move || {
                    HttpClientBuilder::default()
                        .with_custom_cert_store(tls.clone())
                        .set_headers(headers.clone())
                        .request_timeout(timeout)
                        .max_response_size(most_bytes)
                        .build(url.as_str())
                };
                Pool::new(build).map(|pool| Transport::Http(Box::new(pool)))
            };
            (http(MAX_RESPONSE_BYTES)?, Some(http(MAX_RANGE_BYTES)?))
        };
        Ok(Self {
            transport,
            range_transport,
            name,
            limits,
            counter,
            secrets,
            fallbacks: Vec::new(),
            raced_on_chain: None,
            is_for_history: false,
            oldest: AtomicU64::new(0),
            pacer: None,
            has_answered: AtomicBool::new(false),
            reported: Instant::now().into(),
        })
    }

    /// Returns `true` every ten seconds, when a long read should log its progress.
    pub fn is_report_due(&self) -> bool {
        let mut reported = self.reported.lock();
        let is_due = reported.elapsed() >= REPORT_EVERY;
        if is_due {
            *reported = Instant::now();
        }
        is_due
    }

    /// Whether any call has succeeded since connecting.
    pub fn has_answered(&self) -> bool {
        self.has_answered.load(Relaxed)
    }

    /// Converts an RPC error; only before any success may it blame the URL.
    fn convert_error<R>(&self, answer: Result<R, RpcError>) -> Result<R, CallError> {
        let has_answered = self.has_answered.fetch_or(answer.is_ok(), Relaxed);
        let answer =
            answer.map_err(if has_answered { CallError::from_working_client } else { CallError::from });
        answer.map_err(|error| error.without_secrets(&self.secrets))
    }

    /// Calls any method, and waits out rate limits.
    pub async fn call<R: DeserializeOwned>(
        &self,
        method: &'static str,
        parameters: impl ToRpcParams + Clone + Send,
    ) -> Result<R, CallError> {
        self.call_over(&self.transport, method, parameters, THROTTLE_ATTEMPTS).await
    }

    async fn wait_for_turn(&self, calls: usize) {
        if let Some(pacer) = &self.pacer {
            Box::pin(pacer.admit(calls)).await;
        }
    }

    async fn call_over<R: DeserializeOwned>(
        &self,
        transport: &Transport,
        method: &'static str,
        parameters: impl ToRpcParams + Send,
        attempts: u32,
    ) -> Result<R, CallError> {
        let parameters = parameters.to_rpc_params().map_err(|error| CallError::Unreadable(error.to_string()));
        let parameters = RawParams(parameters?);
        // The wait for a turn is not the client's delay.
        self.wait_for_turn(1).await;
        let overtaken = self.overtaken(method, Request::Call(parameters.clone()));
        tokio::select! {
            biased;
            answer = Box::pin(self.call_with_retries(transport, method, parameters, attempts)) => answer,
            error = overtaken => Err(error),
        }
    }

    async fn call_with_retries<R: DeserializeOwned>(
        &self,
        transport: &Transport,
        method: &'static str,
        parameters: RawParams,
        attempts: u32,
    ) -> Result<R, CallError> {
        let mut backoff = THROTTLE_PAUSES;
        loop {
            let began = Instant::now();
            let answer = match transport {
                Transport::Http(pool) => {
                    let parameters = parameters.clone();
                    pool.send(|client| async move { client.request(method, parameters).await }).await
                }
                Transport::Ws(socket) => socket.client().await?.request(method, parameters.clone()).await,
            };
            self.counter.record(method, began);
            match self.convert_error(answer) {
                Err(CallError::Throttled) if sleep_before_retry(&mut backoff, attempts).await => {}
                answer => return answer,
            }
            self.wait_for_turn(1).await;
        }
    }

    /// Calls one method many times in a batch, and returns the results in order. Providers throttle each
    /// call, so only throttled calls are retried.
    pub(crate) async fn batch<R: DeserializeOwned + Debug + Send + 'static>(
        &self,
        method: &'static str,
        questions: Vec<ArrayParams>,
    ) -> Result<Vec<R>, CallError> {
        if let [question] = questions.as_slice() {
            return Ok(vec![self.call(method, question.clone()).await?]);
        }
        self.wait_for_turn(questions.len()).await;
        let overtaken = self.overtaken(method, Request::Batch(questions.clone()));
        tokio::select! {
            biased;
            answers = Box::pin(self.batch_with_retries(method, questions)) => answers,
            error = overtaken => Err(error),
        }
    }

    async fn batch_with_retries<R: DeserializeOwned + Debug + Send + 'static>(
        &self,
        method: &'static str,
        questions: Vec<ArrayParams>,
    ) -> Result<Vec<R>, CallError> {
        let mut open: Vec<_> = questions.into_iter().enumerate().collect();
        let (mut answers, mut backoff) = (BTreeMap::new(), THROTTLE_PAUSES);
        loop {
            let (began, asked) =
                (Instant::now(), open.iter().map(|(_, question)| question.clone()).collect());
            let given = self.batch_once(method, asked).await;
            self.counter.record(method, began);
            if !matches!(given, Err(CallError::Throttled)) {
                for ((place, question), answer) in std::mem::take(&mut open).into_iter().zip(given?) {
                    if matches!(answer, Err(CallError::Throttled)) {
                        open.push((place, question));
                    } else {
                        answers.insert(place, answer?);
                        backoff.reset();
                    }
                }
            }
            if open.is_empty() {
                return Ok(answers.into_values().collect());
            }
            if !sleep_before_retry(&mut backoff, THROTTLE_ATTEMPTS).await {
                return Err(CallError::Throttled);
            }
            self.wait_for_turn(open.len()).await;
        }
    }

    /// Returns a result per call.
    async fn batch_once<R: DeserializeOwned + Debug + Send + 'static>(
        &self,
        method: &str,
        questions: Vec<ArrayParams>,
    ) -> Result<Vec<Result<R, CallError>>, CallError> {
        let pool = match &self.transport {
            Transport::Http(pool) => pool,
            // The error for a whole batch has no matching id, which would close the WebSocket. Single calls
            // run concurrently on it anyway.
            Transport::Ws(socket) => {
                let client = socket.client().await?;
                let asked: Vec<_> =
                    questions.into_iter().map(|question| client.request(method, question)).collect();
                return Ok(join_all(asked)
                    .await
                    .into_iter()
                    .map(|answer| self.convert_error(answer))
                    .collect());
            }
        };
        let (mut batch, count) = (BatchRequestBuilder::new(), questions.len());
        for question in questions {
            let unreadable = |error: serde_json::Error| CallError::Unreadable(error.to_string());
            batch.insert(method, question).map_err(unreadable)?;
        }
        let answers: BatchResponse<'_, R> =
            self.convert_error(pool.send(|client| async move { client.batch_request(batch).await }).await)?;
        if answers.len() != count {
            return Err(CallError::Unreadable("incomplete batch response".to_owned()));
        }
        let answers = answers.into_iter();
        Ok(answers
            .map(|answer| {
                answer.map_err(|error| CallError::from_error_object(&error).without_secrets(&self.secrets))
            })
            .collect())
    }

    /// The version string, cut to at most 100 characters.
    pub async fn version(&self) -> Result<String, CallError> {
        let version: String = self.call("web3_clientVersion", rpc_params![]).await?;
        Ok(self.secrets.hide(&types::text::printable(&version, "", 100)))
    }

    /// The time of the latest fork that the client schedules, or has passed (EIP-7910).
    pub async fn last_fork_time(&self) -> Result<Option<u64>, CallError> {
        let config: serde_json::Value = self.call("eth_config", rpc_params![]).await?;
        let time = |fork: &str| config[fork]["activationTime"].as_u64();
        Ok(["current", "next", "last"].into_iter().filter_map(time).max())
    }

    /// Gets the chain ID.
    pub async fn chain_id(&self) -> Result<u64, CallError> {
        let id: U64 = self.call("eth_chainId", rpc_params![]).await?;
        Ok(id.to())
    }

    /// Whether there is code at an address.
    pub async fn has_code(&self, address: Address) -> Result<bool, CallError> {
        let code: Bytes = self.call("eth_getCode", rpc_params![address, "latest"]).await?;
        Ok(!code.is_empty())
    }

    /// The newest block.
    pub async fn head(&self) -> Result<Header, CallError> {
        let header: Option<Header> = self.call("eth_getBlockByNumber", rpc_params!["latest", false]).await?;
        header.ok_or_else(|| CallError::Unreadable("no latest block returned".to_owned()))
    }

    /// The latest finalized block; `None` if there is none yet.
    pub async fn finalized(&self) -> Result<Option<Header>, CallError> {
        self.call("eth_getBlockByNumber", rpc_params!["finalized", false]).await
    }

    /// A block by number; `None` when there is none yet.
    pub async fn header(&self, number: u64) -> Result<Option<Header>, CallError> {
        self.call("eth_getBlockByNumber", rpc_params![U64::from(number), false]).await
    }

    /// Fetches the logs that match `query` in the blocks `from` to `to`, both inclusive.
    pub async fn logs(&self, query: &Query, from: u64, to: u64) -> Result<Vec<RawLog>, CallError> {
        self.logs_with_retries(query, from, to, THROTTLE_ATTEMPTS).await
    }

    /// Fetches logs, with `attempts` retries if rate limited.
    pub(crate) async fn logs_with_retries(
        &self,
        query: &Query,
        from: u64,
        to: u64,
        attempts: u32,
    ) -> Result<Vec<RawLog>, CallError> {
        let mut filter = query.filter();
        filter["fromBlock"] = json!(U64::from(from));
        filter["toBlock"] = json!(U64::from(to));
        let transport = self.range_transport.as_ref().filter(|_| from < to).unwrap_or(&self.transport);
        self.call_over(transport, "eth_getLogs", rpc_params![filter], attempts).await
    }

    /// Fetches every log of a block. Without an address or topic filter, no client uses its log index.
    pub(crate) async fn logs_by_block_hash(&self, block: Root) -> Result<Vec<RawLog>, CallError> {
        self.call("eth_getLogs", rpc_params![json!({ "blockHash": block })]).await
    }

    /// The receipts of a block; `None` or an empty list when it has none (any more).
    pub async fn receipts(&self, number: u64) -> Result<Option<Vec<Receipt>>, CallError> {
        self.call("eth_getBlockReceipts", rpc_params![U64::from(number)]).await
    }

    /// Subscribes to new heads; `None` where the client has no subscriptions.
    pub async fn heads(&self) -> Result<Option<Heads>, CallError> {
        let Transport::Ws(socket) = &self.transport else { return Ok(None) };
        let client = socket.client().await?;
        match self.convert_error(
            client.subscribe("eth_subscribe", rpc_params!["newHeads"], "eth_unsubscribe").await,
        ) {
            Ok(heads) => Ok(Some(Heads(heads))),
            Err(error) => {
                if matches!(error, CallError::Lost(_) | CallError::NotServed(_)) {
                    return Err(error);
                }
                // Some clients reject it, others never reply.
                tracing::info!(client = %self.name, %error, "cannot subscribe to new heads: polling instead");
                Ok(None)
            }
        }
    }
}
