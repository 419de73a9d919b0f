//! The client of a node's HTTP API, and the response types that it shares with the server.
//!
//! The node may be untrusted or newer: responses are bounded, and a state is a [`types::Open`]. The answers
//! of an older node need not be readable.

mod audit;
pub mod checkpoints;
mod error_code;
mod lists;
pub mod schema;
mod stakes;
mod status;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

pub use audit::Audit;
use common::http::{self, BodyError};
use common::{SafeUrl, Secrets, Unusable, tls};
pub use error_code::ErrorCode;
pub use lists::*;
use reqwest::header::{AUTHORIZATION, HeaderValue};
use reqwest::redirect::Policy;
use reqwest::{ClientBuilder, StatusCode};
pub use reqwest::{Method, RequestBuilder};
use serde::Deserialize;
use serde::de::DeserializeOwned;
pub use stakes::*;
pub use status::*;
use types::text::printable;
use url::Url;

/// Timeout for one request to the node.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Most characters quoted from an error body.
const MAX_REFUSAL: usize = 1_000;
const MAX_REDIRECTS: usize = 10;

/// Why a request to a node failed. `node` is its address without secrets.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum Error {
    #[error("no response from the node at {node}: {why}")]
    Unreachable { node: String, why: String, is_tls: bool },
    /// `named` is the code in the body, which a proxy's answer lacks.
    #[error("{node} returned {code}: {why}")]
    Refused { node: String, code: reqwest::StatusCode, why: String, named: Option<ErrorCode> },
    #[error("response from {node} is too large: is this a Capstan node?")]
    TooLarge { node: String },
    #[error("unexpected response from {node}: is this a Capstan node of the same version?")]
    Unreadable { node: String, source: serde_json::Error },
}

impl Error {
    /// Whether a retry of the request may succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Unreachable { .. })
            || matches!(self, Self::Refused { code, .. } if matches!(code.as_u16(), 429 | 502..=504))
    }

    /// Whether the server is reachable, but the token or TLS is the problem.
    pub fn is_about_access(&self) -> bool {
        matches!(self.code(), ErrorCode::Unauthorized | ErrorCode::TlsFailed)
    }

    /// The code for programs: the node's own, if it has given one.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Refused { named: Some(code), .. } => *code,
            Self::Refused { code: StatusCode::UNAUTHORIZED, .. } => ErrorCode::Unauthorized,
            Self::Refused { code: StatusCode::TOO_MANY_REQUESTS, .. } => ErrorCode::Busy,
            Self::Refused { .. } if self.is_transient() => ErrorCode::NodeUnreachable,
            Self::Unreachable { is_tls: true, .. } => ErrorCode::TlsFailed,
            Self::Unreachable { .. } => ErrorCode::NodeUnreachable,
            Self::Refused { .. } | Self::TooLarge { .. } | Self::Unreadable { .. } => {
                ErrorCode::UnexpectedAnswer
            }
        }
    }
}

/// Whether TLS has refused the other side. It says so by invalid data, inside further I/O errors.
fn is_tls_failure(error: &(dyn std::error::Error + 'static)) -> bool {
    match error.downcast_ref::<io::Error>() {
        Some(error) if error.kind() == io::ErrorKind::InvalidData => true,
        Some(error) => error.get_ref().is_some_and(|inner| is_tls_failure(inner)),
        None => error.source().is_some_and(is_tls_failure),
    }
}

/// Parses the URL of a node's HTTP API.
///
/// # Errors
/// It is not an HTTP URL.
pub fn parse_url(text: &str) -> Result<Url, &'static str> {
    Url::parse(&common::urls::only(text)?)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https"))
        .ok_or("expected http://HOST:PORT")
}

/// Adds a node's token to a URL as basic auth, for tools that take only a URL.
#[must_use]
pub fn with_login(mut url: Url, token: &str) -> Url {
    // Fails only for a URL without a host. The setter escapes everything but `%`.
    let _no_host = url.set_username("capstan").and(url.set_password(Some(&token.replace('%', "%25"))));
    url
}

/// A node API client.
#[derive(Debug, Clone)]
pub struct Client {
    /// Its address.
    pub url: SafeUrl,
    http: reqwest::Client,
    max_answer: usize,
    bearer: Option<HeaderValue>,
    /// Advice to show on a 401 response.
    advice: Option<String>,
}

#[derive(Deserialize)]
struct Refusal {
    error: String,
    code: Option<String>,
}

impl Client {
    /// Creates a client for responses of up to `max_answer` bytes. Sends nothing.
    ///
    /// # Errors
    /// No HTTP client can be made.
    pub fn new(url: Url, max_answer: usize) -> Result<Self, Error> {
        Self::with(url, max_answer, http::client())
    }

    /// Like `new`, but follows redirects, for one's own node behind a proxy.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn of_own_node(url: Url, max_answer: usize) -> Result<Self, Error> {
        Self::with(url, max_answer, http::client().map(|http| http.redirect(Policy::default())))
    }

    /// Like `new`, with the node's token. Follows only same-origin redirects.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn with_token(url: Url, max_answer: usize, token: &str) -> Result<Self, Error> {
        let origin = url.origin();
        let redirects = Policy::custom(move |next| {
            let stays = next.url().origin() == origin && next.previous().len() <= MAX_REDIRECTS;
            if stays { next.follow() } else { next.stop() }
        });
        let client = Self::with(url, max_answer, http::client().map(|http| http.redirect(redirects)))?;
        Ok(Self { bearer: bearer(token), ..client })
    }

    /// A client of a node on this machine, which over TLS must show the `certificate` in that file.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn of_local_node(
        url: Url,
        max_answer: usize,
        token: Option<&str>,
        certificate: Option<PathBuf>,
    ) -> Result<Self, Error> {
        let http = tls::pinned(certificate).map(|tls| http::client_with(Some(tls)));
        Ok(Self { bearer: token.and_then(bearer), ..Self::with(url, max_answer, http)? })
    }

    /// Sets the error text to show when the node returns 401.
    #[must_use]
    pub fn if_unauthorized(self, advice: String) -> Self {
        Self { advice: Some(advice), ..self }
    }

    fn with(url: Url, max_answer: usize, http: Result<ClientBuilder, Unusable>) -> Result<Self, Error> {
        let url = SafeUrl::from(url);
        let http = http.map_err(|error| error.0);
        let http = http.and_then(|http| http.timeout(TIMEOUT).build().map_err(|error| http::cause(&error)));
        let http = http.map_err(|why| Error::Unreachable { node: url.to_string(), why, is_tls: true })?;
        Ok(Self { url, http, max_answer, bearer: None, advice: None })
    }

    /// Gets any route, such as `/v1/status`.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        self.send(Method::GET, path, |request| request).await
    }

    /// Sends a request with any method; `complete` can add to the request.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        complete: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> Result<T, Error> {
        let node = || self.url.to_string();
        let unreachable = |error: reqwest::Error| Error::Unreachable {
            node: node(),
            why: tls::with_advice(http::cause(&error)),
            is_tls: error.is_connect() && is_tls_failure(&error),
        };
        let mut request = self.http.request(method, self.url.expose_with(path));
        if let Some(bearer) = &self.bearer {
            request = request.header(AUTHORIZATION, bearer.clone());
        }
        let answer = complete(request).send().await.map_err(unreachable)?;
        let code = answer.status();
        let body = http::body(answer, self.max_answer).await.map_err(|error| match error {
            BodyError::TooLarge(_) => Error::TooLarge { node: node() },
            BodyError::Broken(error) => unreachable(error),
        })?;
        if !code.is_success() {
            let refusal = serde_json::from_slice::<Refusal>(&body).ok();
            let named = refusal.as_ref().and_then(|refusal| ErrorCode::named(refusal.code.as_deref()?));
            let why =
                refusal.map_or_else(|| String::from_utf8_lossy(&body).into_owned(), |refusal| refusal.error);
            let mut secrets = Secrets::of_url(self.url.expose());
            self.bearer.iter().flat_map(HeaderValue::to_str).for_each(|value| secrets.add_header(value));
            let advice = self.advice.clone().filter(|_| code == StatusCode::UNAUTHORIZED);
            let mut why = advice.unwrap_or_else(|| secrets.hide(&printable(&why, "", MAX_REFUSAL)));
            // Commit-Boost's URLs end in `/v1`. It is not stripped, since it may be a proxy's prefix.
            if code == StatusCode::NOT_FOUND
                && self.url.expose().path().trim_end_matches('/').ends_with("/v1")
            {
                why.push_str("; try the URL without its final /v1");
            }
            return Err(Error::Refused { node: node(), code, why, named });
        }
        serde_json::from_slice(&body).map_err(|source| Error::Unreadable { node: node(), source })
    }
}

/// `None` if not valid in an HTTP header.
fn bearer(token: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::try_from(format!("Bearer {token}")).ok()?;
    value.set_sensitive(true);
    Some(value)
}
