//! HTTP for one beacon node.
//!
//! Each node has a persistent pool: keep-alive, no Nagle delay, connections opened ahead of need by
//! [`Http::warm`], so that publishing an attestation never waits for a handshake. No environment proxy and no
//! redirects: only the configured URL is contacted. Limits: concurrent requests ([`MAX_IN_FLIGHT`]; a further
//! one waits until its deadline, then fails as busy), response size, and error message size.

pub(crate) mod address;
pub(crate) mod call;
pub(crate) mod clock_offset;
pub(crate) mod error;
pub(crate) mod event;
pub(crate) mod json;
pub(crate) mod quoted;
pub(crate) mod slashing;
pub(crate) mod sse;

use crate::http::address::Address;
use crate::http::clock_offset::{ClockOffset, Exchange, OffsetEstimate};
use crate::http::error::{CallError, ItemFailure, SettingsError};
use bytes::Bytes;
use common::Secrets;
use common::http::{BodyError, Pool};
use common::time::unix_micros;
use parking_lot::Mutex;
use reqwest::header::{ACCEPT, CONTENT_TYPE, DATE, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode};
use serde::Deserialize;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};
use types::BeaconFork;
use types::text::printable;
use url::Url;

/// Maximum concurrent requests per node. An operator with 500 committees posts that many batches within
/// milliseconds.
pub const MAX_IN_FLIGHT: usize = 256;
/// Maximum response size, in bytes. 512 validators take 0.3 MB, duties of 3,000 indices 1 MB, and a block
/// with 21 blobs 3 MB plus a few of payload in SSZ, twice that in JSON.
pub const MAX_BODY: usize = 16 * 1024 * 1024;
/// The longest error message that is kept, in bytes.
pub const MAX_MESSAGE: usize = 300;
/// Characters of an error message that are searched for secrets before it is cut.
const MAX_SEARCHED: usize = 4 * MAX_MESSAGE;
/// The most failed items of a batch that are kept.
const MAX_FAILURES: usize = 4_096;
/// The longest error body that is read, in bytes.
const MAX_ERROR_BODY: usize = 1024 * 1024;

const JSON: HeaderValue = HeaderValue::from_static("application/json");
const SSZ: HeaderValue = HeaderValue::from_static("application/octet-stream");
const SSZ_PREFERRED: HeaderValue =
    HeaderValue::from_static("application/octet-stream;q=1,application/json;q=0.9");
const EVENT_STREAM: HeaderValue = HeaderValue::from_static("text/event-stream");
const CONSENSUS_VERSION: HeaderName = HeaderName::from_static("eth-consensus-version");
const PAYLOAD_BLINDED: HeaderName = HeaderName::from_static("eth-execution-payload-blinded");
const PAYLOAD_INCLUDED: HeaderName = HeaderName::from_static("eth-execution-payload-included");
const BLOBS_INCLUDED: HeaderName = HeaderName::from_static("eth-blob-data-included");
const PAYLOAD_VALUE: HeaderName = HeaderName::from_static("eth-execution-payload-value");
const CONSENSUS_VALUE: HeaderName = HeaderName::from_static("eth-consensus-block-value");
const PAYLOAD_SOURCE: HeaderName = HeaderName::from_static("eth-execution-payload-source");
const BUILDER_URL: HeaderName = HeaderName::from_static("eth-builder-url");

/// A response's encoding, from its content type.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Encoding {
    /// `application/json`; also the default.
    #[default]
    Json,
    /// `application/octet-stream`.
    Ssz,
}

/// A full, successful response.
#[derive(Debug, Clone, Default)]
pub struct Reply {
    /// How the body is encoded.
    pub encoding: Encoding,
    /// The body, within the request's size limit.
    pub body: Bytes,
    /// The fork of the object in the body (`Eth-Consensus-Version`), if sent and known.
    pub version: Option<BeaconFork>,
    /// Whether a produced block is blinded (`Eth-Execution-Payload-Blinded`), if sent.
    pub blinded: Option<bool>,
    /// Whether a produced Gloas block comes with its payload (`Eth-Execution-Payload-Included`), if sent.
    pub payload_included: Option<bool>,
    /// The builder whose bid a produced block carries (`Eth-Builder-Url`), to be sent back when the block is
    /// published.
    pub builder_url: Option<HeaderValue>,
    /// What the payload of a produced block pays the proposer (`Eth-Execution-Payload-Value`), if sent.
    pub payload_wei: Option<u128>,
    /// The consensus reward for a produced block (`Eth-Consensus-Block-Value`), if sent.
    pub consensus_wei: Option<u128>,
    /// Whether a produced block's payload is from the local execution client (Lodestar's
    /// `Eth-Execution-Payload-Source`).
    pub is_local_payload: bool,
    /// The status was 202, as for a block that was broadcast but not imported.
    pub merely_accepted: bool,
}

/// A request.
#[derive(Debug, Clone)]
pub struct Request {
    path: String,
    body: Option<(Encoding, Bytes)>,
    prefer_ssz: bool,
    consensus_version: Option<&'static str>,
    blobs_included: bool,
    builder_url: Option<HeaderValue>,
    max_body: usize,
    /// No duty waits for the request, so a failure is not scored.
    pub(crate) is_optional: bool,
}

impl Request {
    const fn new(path: String, body: Option<(Encoding, Bytes)>) -> Self {
        Self {
            path,
            body,
            prefer_ssz: false,
            consensus_version: None,
            blobs_included: false,
            builder_url: None,
            max_body: MAX_BODY,
            is_optional: false,
        }
    }

    /// A GET of `path` (with its query) that expects JSON.
    pub const fn get(path: String) -> Self {
        Self::new(path, None)
    }

    /// A POST of a JSON body.
    pub const fn post(path: String, body: Bytes) -> Self {
        Self::new(path, Some((Encoding::Json, body)))
    }

    /// A POST of an SSZ body.
    pub const fn post_ssz(path: String, body: Bytes) -> Self {
        Self::new(path, Some((Encoding::Ssz, body)))
    }

    /// Copies the request as a POST of this JSON.
    pub(crate) fn with_body(&self, body: Bytes) -> Self {
        Self { body: Some((Encoding::Json, body)), ..self.clone() }
    }

    /// The HTTP method.
    pub const fn method(&self) -> &'static str {
        if self.body.is_some() { "POST" } else { "GET" }
    }

    /// Prefers a response in SSZ to JSON.
    pub const fn prefer_ssz(mut self) -> Self {
        self.prefer_ssz = true;
        self
    }

    /// Copies the request; if `is_optional`, a failure does not count against the node.
    pub(crate) fn optional_if(&self, is_optional: bool) -> Self {
        Self { is_optional, ..self.clone() }
    }

    /// Sets the response size limit, in place of [`MAX_BODY`].
    pub const fn up_to(mut self, bytes: usize) -> Self {
        self.max_body = bytes;
        self
    }

    /// Sets the fork of the body (`Eth-Consensus-Version`).
    pub const fn version(mut self, fork: &'static str) -> Self {
        self.consensus_version = Some(fork);
        self
    }

    /// Declares that the body includes the blobs (`Eth-Blob-Data-Included`).
    pub const fn blobs_included(mut self) -> Self {
        self.blobs_included = true;
        self
    }

    /// Names the block's builder (`Eth-Builder-Url`), as the producing beacon node reported it.
    pub fn builder_url(mut self, url: Option<HeaderValue>) -> Self {
        self.builder_url = url;
        self
    }
}

/// One beacon node's connections.
#[derive(Debug, Clone)]
pub struct Http {
    pool: Arc<Pool>,
    address: Address,
    secrets: Arc<Secrets>,
    in_flight: Arc<Semaphore>,
    estimate: Arc<Mutex<OffsetEstimate>>,
    /// Origin of the monotonic clock.
    created_at: std::time::Instant,
}

impl Http {
    /// Creates a pool for `base`, without connecting yet.
    ///
    /// # Errors
    /// The client cannot be built.
    pub fn new(base: &Url, connect: Duration, idle: Duration) -> Result<Self, SettingsError> {
        Ok(Self {
            pool: Arc::new(Pool::new(move || client(connect, idle))?),
            address: Address::of(base),
            secrets: Arc::new(Secrets::of_url(base)),
            in_flight: Arc::new(Semaphore::new(MAX_IN_FLIGHT)),
            estimate: Arc::default(),
            created_at: std::time::Instant::now(),
        })
    }

    /// Gives up the pooled connections, so that the node's name is looked up again; `false` if it did not.
    pub fn redial(&self) -> bool {
        self.pool.redial()
    }

    /// Sends a request and reads the full response by `deadline`.
    ///
    /// # Errors
    /// See [`CallError`]; includes any non-2xx status.
    pub async fn send(&self, request: &Request, deadline: Instant) -> Result<Reply, CallError> {
        let turn = timeout_at(deadline, self.in_flight.acquire()).await;
        let Ok(Ok(_permit)) = turn else { return Err(CallError::Busy) };
        timeout_at(deadline, self.exchange(request)).await.map_err(|_| CallError::Timeout)?
    }

    /// Opens an event stream; the header must arrive before `deadline`, the body has no end.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn open_stream(&self, path: &str, deadline: Instant) -> Result<Response, CallError> {
        let request = self.pool.client().get(self.address.at(path)).header(ACCEPT, EVENT_STREAM);
        let response = timeout_at(deadline, request.send()).await.map_err(|_| CallError::Timeout)?;
        let response = response.map_err(|error| transport_error(&error))?;
        if response.status().is_success() {
            Ok(response)
        } else {
            Err(status_error(response, &self.secrets).await)
        }
    }

    /// Sends a small request `count` times at once, to leave that many connections open in the pool. Failures
    /// are left for the health probe to notice.
    pub async fn warm(&self, request: &Request, count: usize, deadline: Instant) {
        let calls = (0..count).map(|_| self.send(request, deadline));
        futures::future::join_all(calls).await;
    }

    async fn exchange(&self, request: &Request) -> Result<Reply, CallError> {
        let sent_unix_micros = unix_micros();
        let response = self.build(request).send().await.map_err(|error| transport_error(&error))?;
        self.note_date(sent_unix_micros, response.headers());
        if !response.status().is_success() {
            return Err(status_error(response, &self.secrets_of(request)).await);
        }
        let headers = response.headers();
        let reply = Reply {
            encoding: encoding(headers),
            version: text(headers, &CONSENSUS_VERSION).and_then(BeaconFork::from_name),
            blinded: text(headers, &PAYLOAD_BLINDED).and_then(|text| text.parse().ok()),
            payload_included: text(headers, &PAYLOAD_INCLUDED).and_then(|text| text.parse().ok()),
            builder_url: headers.get(&BUILDER_URL).cloned(),
            payload_wei: text(headers, &PAYLOAD_VALUE).and_then(|text| text.parse().ok()),
            consensus_wei: text(headers, &CONSENSUS_VALUE).and_then(|text| text.parse().ok()),
            is_local_payload: text(headers, &PAYLOAD_SOURCE) == Some("engine"),
            merely_accepted: response.status() == StatusCode::ACCEPTED,
            body: Bytes::new(),
        };
        Ok(Reply { body: read_body(response, request.max_body).await?, ..reply })
    }

    /// Removes the URL's secrets from `text`.
    pub(crate) fn hide(&self, text: &str) -> String {
        self.secrets.hide(text)
    }

    /// The secrets to hide in an error, including builder URLs from the request.
    fn secrets_of(&self, request: &Request) -> Secrets {
        let mut secrets = Secrets::clone(&self.secrets);
        let body = request.body.iter().filter(|(encoding, _)| *encoding == Encoding::Json);
        let texts =
            body.map(|(_, body)| &body[..]).chain(request.builder_url.iter().map(HeaderValue::as_bytes));
        texts.flat_map(str::from_utf8).for_each(|text| secrets.add_urls_in(text));
        secrets
    }

    /// How far our clock is ahead of the beacon node's, by `Date` headers.
    pub fn clock_offset(&self) -> Option<ClockOffset> {
        let estimate = self.estimate.lock();
        estimate.offset_at(unix_micros(), self.steady_micros())
    }

    /// The best time to sample the `Date` header next, within a second from now, in Unix microseconds.
    pub fn next_sample_time(&self) -> u64 {
        self.estimate.lock().next_sample_time(unix_micros())
    }

    fn note_date(&self, sent_unix_micros: u64, headers: &HeaderMap) {
        let (received_unix_micros, steady_micros) = (unix_micros(), self.steady_micros());
        let date = text(headers, &DATE).and_then(|text| httpdate::parse_http_date(text).ok());
        let Some(date) = date.and_then(|date| date.duration_since(UNIX_EPOCH).ok()) else { return };
        self.estimate.lock().note(Exchange {
            sent_unix_micros,
            received_unix_micros,
            steady_micros,
            date_unix_seconds: date.as_secs(),
        });
    }

    fn steady_micros(&self) -> u64 {
        u64::try_from(self.created_at.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn build(&self, request: &Request) -> RequestBuilder {
        let method = if request.body.is_some() { Method::POST } else { Method::GET };
        let mut builder = self
            .pool
            .client()
            .request(method, self.address.at(&request.path))
            .header(ACCEPT, if request.prefer_ssz { SSZ_PREFERRED } else { JSON });
        if let Some((encoding, body)) = &request.body {
            let kind = match encoding {
                Encoding::Json => JSON,
                Encoding::Ssz => SSZ,
            };
            builder = builder.header(CONTENT_TYPE, kind).body(body.clone());
        }
        if let Some(fork) = request.consensus_version {
            builder = builder.header(CONSENSUS_VERSION, fork);
        }
        if request.blobs_included {
            builder = builder.header(BLOBS_INCLUDED, "true");
        }
        if let Some(url) = &request.builder_url {
            builder = builder.header(BUILDER_URL, url.clone());
        }
        builder
    }
}

fn client(connect: Duration, idle: Duration) -> Result<Client, SettingsError> {
    common::http::client()
        .map_err(|error| SettingsError::Client(error.0))?
        .connect_timeout(connect)
        .pool_idle_timeout(idle)
        .tcp_nodelay(true)
        .tcp_keepalive(Duration::from_secs(15))
        .build()
        .map_err(|error| SettingsError::Client(root_cause(&error)))
}

fn encoding(headers: &HeaderMap) -> Encoding {
    let octets = headers.get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(SSZ.as_bytes()));
    if octets { Encoding::Ssz } else { Encoding::Json }
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// Reads a body of at most `limit` bytes.
async fn read_body(response: Response, limit: usize) -> Result<Bytes, CallError> {
    common::http::body(response, limit).await.map(Bytes::from).map_err(|error| match error {
        BodyError::TooLarge(limit) => CallError::TooLarge { limit },
        BodyError::Broken(error) => transport_error(&error),
    })
}

/// Converts a non-2xx response into an error.
async fn status_error(response: Response, secrets: &Secrets) -> CallError {
    let status = response.status().as_u16();
    // The status suffices, so ignore a broken or oversized error body.
    let body = read_body(response, MAX_ERROR_BODY).await.unwrap_or_default();
    let (message, failures) = parse_error_body(&body, secrets);
    CallError::Status { status, message, failures }
}

/// The error body of the Beacon API: `{code, message, failures: [{index, message}]}`.
#[derive(Deserialize)]
struct ErrorBody {
    #[serde(default)]
    message: String,
    #[serde(default)]
    failures: Vec<ErrorItem>,
}

#[derive(Deserialize)]
struct ErrorItem {
    index: Index,
    #[serde(default)]
    message: String,
}

/// Nodes send the index as a number or, like other integers of the API, as a string.
#[derive(Deserialize)]
#[serde(untagged)]
enum Index {
    Number(usize),
    Text(String),
}

fn parse_error_body(body: &[u8], secrets: &Secrets) -> (String, Vec<ItemFailure>) {
    let shorten = |text: &str| shorten(&secrets.hide(&printable(text.trim(), " ", MAX_SEARCHED)));
    let Ok(parsed) = serde_json::from_slice::<ErrorBody>(body) else {
        let text = String::from_utf8_lossy(body);
        // Keep only an HTML error page's title.
        let title = text.split_once("<title>").and_then(|(_, rest)| rest.split_once("</title>"));
        return (shorten(title.map_or(&text, |(title, _)| title)), Vec::new());
    };
    let failures = parsed.failures.into_iter().take(MAX_FAILURES).filter_map(|item| {
        let index = match item.index {
            Index::Number(index) => index,
            Index::Text(text) => text.parse().ok()?,
        };
        Some(ItemFailure { index, message: shorten(&item.message) })
    });
    (shorten(&parsed.message), failures.collect())
}

/// Cuts `text` to one log line of [`MAX_MESSAGE`] bytes.
fn shorten(text: &str) -> String {
    let line = printable(text, " ", usize::MAX);
    let line = line.trim();
    let mut end = line.len().min(MAX_MESSAGE);
    while !line.is_char_boundary(end) {
        end = end.saturating_sub(1);
    }
    line.get(..end).unwrap_or_default().to_owned()
}

/// Classifies an HTTP client error. The URL is left out, as it may hold a token.
pub(crate) fn transport_error(error: &reqwest::Error) -> CallError {
    if error.is_timeout() && !error.is_connect() {
        CallError::Timeout
    } else if error.is_connect() {
        CallError::Connect(common::tls::with_advice(root_cause(error)))
    } else if error.is_decode() {
        CallError::Malformed(root_cause(error))
    } else {
        CallError::Broken(root_cause(error))
    }
}

fn root_cause(error: &reqwest::Error) -> String {
    shorten(&common::http::cause(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indexed_failures_are_read_with_numbers_and_strings() {
        let body = br#"{"code":400,"message":"Error processing attestations",
            "failures":[{"index":0,"message":"BAD_SIGNATURE"},{"index":"7","message":"OLD"},{"index":"x","message":"?"}]}"#;
        let (message, failures) = parse_error_body(body, &Secrets::default());
        assert_eq!(message, "Error processing attestations");
        assert_eq!(
            failures,
            [
                ItemFailure { index: 0, message: "BAD_SIGNATURE".into() },
                ItemFailure { index: 7, message: "OLD".into() }
            ]
        );
    }

    #[test]
    fn a_refusal_repeats_no_key_of_the_node_or_of_a_builder() {
        let url = "http://node.example/Node-Key".parse().unwrap();
        let http = Http::new(&url, Duration::from_secs(1), Duration::from_secs(1)).unwrap();
        let request =
            Request::post("/".into(), r#"[{"url":"https://builder.example/?key=Builder-Key"}]"#.into());
        let body = br#"{"message":"no route /Node-Key","failures":[{"index":0,"message":"Builder-Key is refused"}]}"#;
        let (message, failures) = parse_error_body(body, &http.secrets_of(&request));
        assert_eq!([message.as_str(), failures[0].message.as_str()], ["no route ***", "*** is refused"]);
    }

    #[test]
    fn a_body_that_is_not_json_is_kept_as_one_short_line() {
        let (message, failures) =
            parse_error_body("<html>\n bad gateway \u{1b}[31m é".repeat(100).as_bytes(), &Secrets::default());
        assert!(message.len() <= MAX_MESSAGE && message.starts_with("<html>  bad gateway"), "{message}");
        assert!(!message.chars().any(char::is_control));
        assert!(failures.is_empty());
        assert_eq!(
            parse_error_body(b"<html><head><title>502 Bad Gateway</title></head><body>", &Secrets::default())
                .0,
            "502 Bad Gateway"
        );
    }
}
