//! The client of a node's HTTP API, and the answers that it shares with the server.
//!
//! The node may be a stranger's and of another version: answers are bounded, and a field that was added later needs a default.

mod audit;
pub mod checkpoints;
mod lists;
mod stakes;
mod status;

use std::time::Duration;

pub use audit::Audit;
use common::SafeUrl;
use common::http::{self, BodyError};
pub use lists::*;
use reqwest::redirect::Policy;
pub use reqwest::{Method, RequestBuilder};
use serde::Deserialize;
use serde::de::DeserializeOwned;
pub use stakes::*;
pub use status::*;
use types::text::printable;
use url::Url;

/// How long a node may take to answer one question.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Characters of a refusal that are repeated.
const MAX_REFUSAL: usize = 1_000;

/// Why a node gave no answer that can be used. `node` is its address without secrets.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum Error {
    #[error("no response from the node at {node}: {why}")]
    Unreachable { node: String, why: String },
    #[error("{node} returned {code}: {why}")]
    Refused { node: String, code: reqwest::StatusCode, why: String },
    #[error("response from {node} is too large: is this a Capstan node?")]
    TooLarge { node: String },
    #[error("unexpected response from {node}: is this a Capstan node of the same version?")]
    Unreadable { node: String, source: serde_json::Error },
}

impl Error {
    /// Whether the same question may be answered later.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Unreachable { .. })
            || matches!(self, Self::Refused { code, .. } if matches!(code.as_u16(), 429 | 502..=504))
    }
}

/// Reads the address of a node's HTTP API.
///
/// # Errors
/// It is no HTTP address.
pub fn parse_url(text: &str) -> Result<Url, &'static str> {
    Url::parse(&common::urls::only(text)?)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https"))
        .ok_or("expected http://HOST:PORT")
}

/// The way to one node.
#[derive(Debug, Clone)]
pub struct Client {
    /// Its address.
    pub url: SafeUrl,
    http: reqwest::Client,
    max_answer: usize,
}

#[derive(Deserialize)]
struct Refusal {
    error: String,
}

impl Client {
    /// A client that reads answers of up to `max_answer` bytes. Nothing is sent yet.
    ///
    /// # Errors
    /// No HTTP client can be made.
    pub fn new(url: Url, max_answer: usize) -> Result<Self, Error> {
        Self::with(url, max_answer, Policy::none())
    }

    /// The same for a node of one's own, which may stand behind a proxy that redirects.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn of_own_node(url: Url, max_answer: usize) -> Result<Self, Error> {
        Self::with(url, max_answer, Policy::default())
    }

    fn with(url: Url, max_answer: usize, redirects: Policy) -> Result<Self, Error> {
        let url = SafeUrl::from(url);
        let http = http::client().map_err(|error| error.0);
        let http = http.and_then(|http| {
            http.redirect(redirects).timeout(TIMEOUT).build().map_err(|error| http::cause(&error))
        });
        Ok(Self {
            http: http.map_err(|why| Error::Unreachable { node: url.to_string(), why })?,
            url,
            max_answer,
        })
    }

    /// Gets any route, such as `/v1/status`.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        self.send(Method::GET, path, |request| request).await
    }

    /// The same with any method, and with what `complete` adds to the request.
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
        let unreachable = |error| Error::Unreachable { node: node(), why: http::cause(&error) };
        let answer = complete(self.http.request(method, self.url.expose_with(path)))
            .send()
            .await
            .map_err(unreachable)?;
        let code = answer.status();
        let body = http::body(answer, self.max_answer).await.map_err(|error| match error {
            BodyError::TooLarge(_) => Error::TooLarge { node: node() },
            BodyError::Broken(error) => unreachable(error),
        })?;
        if !code.is_success() {
            let why = serde_json::from_slice::<Refusal>(&body)
                .map_or_else(|_| String::from_utf8_lossy(&body).into_owned(), |refusal| refusal.error);
            let why = common::Secrets::of_url(self.url.expose()).hide(&printable(&why, "", MAX_REFUSAL));
            return Err(Error::Refused { node: node(), code, why });
        }
        serde_json::from_slice(&body).map_err(|source| Error::Unreadable { node: node(), source })
    }
}
