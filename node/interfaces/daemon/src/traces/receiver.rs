//! OTLP over HTTP, in protobuf: the receivers of `[traces]`, and what their answers mean.

use std::time::{Duration, Instant};

use common::{SafeUrl, Secrets, http};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use parking_lot::Mutex;
use prost::Message;
use reqwest::StatusCode;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use url::Url;

use super::parse_headers;
use crate::config::TracesSection;
use crate::errors::usage;

const PATH: &str = "/v1/traces";
/// The default of OpenTelemetry's exporters.
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_RESPONSE_BYTES: usize = 64 * 1024;
/// The port of OTLP over gRPC, which many setups name first.
const GRPC_PORT: u16 = 4317;

/// Why a trace export failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    /// May be retried.
    #[error("{0}")]
    Unavailable(String),
    /// OTLP forbids a retry.
    #[error("{0}")]
    Refused(String),
    /// Only some spans were rejected.
    #[error("{why}")]
    Partly { spans: usize, why: String },
}

struct Receiver {
    url: SafeUrl,
    /// When its `Retry-After` pause ends.
    paused_until: Mutex<Option<Instant>>,
}

/// Trace receivers, tried until one accepts.
pub struct Receivers {
    /// The last receiver to accept traces is first, so that a hanging one is not waited for each time.
    all: Vec<Receiver>,
    pool: http::Pool,
    /// Secrets of the URLs and headers, which a response may echo.
    secrets: Secrets,
}

impl Receivers {
    /// `None` if traces are off.
    ///
    /// # Errors
    /// The file of headers cannot be read, or has a line that is no header.
    pub fn read(section: &TracesSection) -> anyhow::Result<Option<Self>> {
        if section.urls.is_empty() {
            return Ok(None);
        }
        let mut headers = match &section.headers_file {
            Some(path) => parse_headers(&crate::events::secret(path)?).map_err(|line| {
                usage(format!(
                    "invalid header in line {line} of {}: write `Name: value`, one per line",
                    path.display()
                ))
            })?,
            None => HeaderMap::new(),
        };
        if let Some(name) = super::headers::unfilled(&headers) {
            return Err(usage(format!(
                "traces.headers_file has a placeholder or an unexpanded variable in {name}: write its value"
            )));
        }
        let mut secrets = Secrets::default();
        section.urls.iter().for_each(|url| secrets.add_url(url));
        headers.values().flat_map(HeaderValue::to_str).for_each(|value| secrets.add_header(value));
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
        let build = move || -> anyhow::Result<_> {
            Ok(http::client()?.default_headers(headers.clone()).timeout(TIMEOUT).build()?)
        };
        let pool = http::Pool::new(build)?;
        let receiver = |url| Receiver { url: with_path(url), paused_until: Mutex::default() };
        let all = section.urls.iter().map(|url| url.parse().map(receiver)).collect::<Result<_, _>>()?;
        Ok(Some(Self { all, pool, secrets }))
    }

    /// Sends each receiver an export without spans, as a test.
    ///
    /// # Errors
    /// A receiver rejects it.
    pub async fn probe(&self) -> anyhow::Result<()> {
        futures::future::try_join_all(self.all.iter().map(|one| self.post(one, Vec::new()))).await?;
        Ok(())
    }

    pub(super) async fn send(&mut self, request: &ExportTraceServiceRequest) -> Result<(), Failure> {
        let (body, mut may_retry, mut reasons) = (request.encode_to_vec(), false, Vec::new());
        for (place, receiver) in self.all.iter().enumerate() {
            match self.post(receiver, body.clone()).await {
                Err(Failure::Unavailable(why)) => {
                    may_retry = true;
                    reasons.push(why);
                }
                Err(Failure::Refused(why)) => reasons.push(why),
                taken @ (Ok(()) | Err(Failure::Partly { .. })) => {
                    self.all.rotate_left(place);
                    return taken;
                }
            }
        }
        let why = reasons.join("; ");
        Err(if may_retry { Failure::Unavailable(why) } else { Failure::Refused(why) })
    }

    async fn post(&self, Receiver { url, paused_until }: &Receiver, body: Vec<u8>) -> Result<(), Failure> {
        if *paused_until.lock() > Some(Instant::now()) {
            return Err(Failure::Unavailable(format!("{url} has asked for a pause")));
        }
        let hint = if url.expose().port() == Some(GRPC_PORT) {
            " (4317 is gRPC; OTLP over HTTP is usually at 4318)"
        } else {
            ""
        };
        let sent = self.pool.send(self.pool.client().post(url.expose().clone()).body(body)).await;
        let response =
            sent.map_err(|error| Failure::Unavailable(format!("{url}: {}{hint}", http::cause(&error))))?;
        let status = response.status();
        if !status.is_success() {
            let may_retry = matches!(
                status,
                StatusCode::TOO_MANY_REQUESTS
                    | StatusCode::BAD_GATEWAY
                    | StatusCode::SERVICE_UNAVAILABLE
                    | StatusCode::GATEWAY_TIMEOUT
            );
            *paused_until.lock() = http::retry_after(&response).map(|pause| Instant::now() + pause);
            let why = format!("{url} returned {status}{hint}");
            return Err(if may_retry { Failure::Unavailable(why) } else { Failure::Refused(why) });
        }
        // A web server that answers 200 to everything is no receiver.
        if response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"))
        {
            return Err(Failure::Refused(format!("{url} returned a web page")));
        }
        let answer = http::body(response, MAX_RESPONSE_BYTES).await.unwrap_or_default();
        let partial =
            ExportTraceServiceResponse::decode(&answer[..]).ok().and_then(|answer| answer.partial_success);
        match partial.filter(|partial| partial.rejected_spans > 0) {
            Some(partial) => {
                let why = self.secrets.hide(&partial.error_message.chars().take(200).collect::<String>());
                let spans = usize::try_from(partial.rejected_spans).unwrap_or(usize::MAX);
                Err(Failure::Partly { spans, why: format!("{url} rejected {spans} spans: {why:?}") })
            }
            None => Ok(()),
        }
    }
}

/// Sets the traces path, whether the URL has it, lacks it, or has another signal's.
fn with_path(mut url: Url) -> SafeUrl {
    let base = url.path().trim_end_matches('/');
    let bare = [PATH, "/v1/metrics", "/v1/logs"].iter().find_map(|path| base.strip_suffix(path));
    let path = format!("{}{PATH}", bare.unwrap_or(base));
    url.set_path(&path);
    url.into()
}
