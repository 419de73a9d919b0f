//! The HTTP calls of web3signer: its signing API, and the standard key manager API.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use common::SafeUrl;
use common::http::{self, BodyError};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{Method, RequestBuilder, StatusCode};
use rustls::ClientConfig;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use types::{PublicKeyBytes, SignatureBytes};
use url::Url;
use vault::interchange::Interchange;
use zeroize::Zeroizing;

use crate::error::{Result, SignerError};

const KEYSTORES: &str = "eth/v1/keystores";
const JSON: &str = "application/json";
/// Fits a list of some 10,000 keys.
const MAX_RESPONSE_BYTES: usize = 16 << 20;
/// Timeout of key manager calls, which derive keys or export signing histories.
const KEY_MANAGER_TIMEOUT: Duration = Duration::from_secs(30);
/// web3signer closes a connection after 30 s without a request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Pause before each retry.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// A web3signer client.
#[derive(Clone)]
pub struct Web3Api {
    pool: Arc<http::Pool>,
    url: SafeUrl,
    /// Scheme, host and port only: a proxy's path may be a secret.
    name: String,
    timeout: Duration,
}

/// The response to a signing request.
pub(super) enum Reply {
    Signed(SignatureBytes),
    NoKey,
    Refused(StatusCode),
}

#[derive(Deserialize)]
struct Data<T> {
    data: Vec<T>,
}

#[derive(Deserialize)]
struct Outcome {
    status: String,
    message: Option<String>,
}

impl Web3Api {
    /// Does not connect.
    ///
    /// # Errors
    /// The HTTP client cannot be made.
    pub fn new(url: &Url, tls: Option<&ClientConfig>, timeout: Duration) -> Result<Self> {
        let tls = tls.cloned().map_or_else(|| common::tls::client(None), Ok);
        let tls = tls.map_err(|error| SignerError::Unreachable(error.0))?;
        let build =
            move || http::client_with(Some(tls.clone())).pool_idle_timeout(IDLE_TIMEOUT).http1_only().build();
        let url = SafeUrl::from(url.clone());
        Ok(Self { pool: Arc::new(http::Pool::new(build)?), name: url.to_string(), url, timeout })
    }

    /// The URL for display.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.name
    }

    /// Checks web3signer and changes nothing. Returns its key count and the round-trip time.
    ///
    /// # Errors
    /// It is unreachable, or its key manager API is off.
    pub async fn probe(&self) -> Result<(usize, Duration)> {
        // The first check includes the handshake.
        self.upcheck().await?;
        Ok((self.keys().await?.len(), self.upcheck().await?))
    }

    pub(crate) async fn upcheck(&self) -> Result<Duration> {
        let begun = Instant::now();
        match self.send_with_retry(|| self.request(Method::GET, "upcheck")).await?.0 {
            status if status.is_success() => Ok(begun.elapsed()),
            status => Err(SignerError::Unfit(format!(
                "/upcheck returns {status}: check signer.web3signer_url and web3signer's --http-host-allowlist"
            ))),
        }
    }

    pub(super) async fn keys(&self) -> Result<BTreeSet<PublicKeyBytes>> {
        let keys: Vec<Value> = call_key_manager(&self.pool, self.request(Method::GET, KEYSTORES)).await?;
        // Entries that are not BLS keys are not ours.
        let key = |entry: &Value| PublicKeyBytes::deserialize(entry.get("validating_pubkey")?).ok();
        Ok(keys.iter().filter_map(key).collect())
    }

    /// `password` must need no escaping in JSON.
    pub(super) async fn import(&self, keystore: &str, password: &str, history: &Interchange) -> Result<()> {
        let (keystore, history) = (json!(keystore), json!(json!(history).to_string()));
        let public = format!(r#"{{"keystores":[{keystore}],"slashing_protection":{history},"passwords":[""#);
        let body = Bytes::from_owner(Zeroizing::new([&public, password, "\"]}"].concat().into_bytes()));
        let request = self.request(Method::POST, KEYSTORES).header(CONTENT_TYPE, JSON).body(body);
        require_status(call_key_manager(&self.pool, request).await?, &["imported", "duplicate"])
    }

    pub(super) async fn delete(&self, key: PublicKeyBytes) -> Result<()> {
        let request = self.request(Method::DELETE, KEYSTORES).json(&json!({ "pubkeys": [key] }));
        require_status(call_key_manager(&self.pool, request).await?, &["deleted", "not_active", "not_found"])
    }

    pub(super) async fn sign(&self, key: PublicKeyBytes, body: &Value) -> Result<Reply> {
        #[derive(Deserialize)]
        struct Signed {
            signature: SignatureBytes,
        }
        let path = format!("api/v1/eth2/sign/{key}");
        match self
            .send_with_retry(|| self.request(Method::POST, &path).header(ACCEPT, JSON).json(body))
            .await?
        {
            (status, answer) if status.is_success() => {
                // The API's other form is the bare signature.
                let bare = |_| parse(&[b"\"".as_slice(), answer.trim_ascii(), b"\""].concat());
                parse::<Signed>(&answer).map(|signed| signed.signature).or_else(bare).map(Reply::Signed)
            }
            (StatusCode::NOT_FOUND, _) => Ok(Reply::NoKey),
            (status, _) => Ok(Reply::Refused(status)),
        }
    }

    /// Retries a request after transient failures, within the timeout. Slashing protection permits the same
    /// root twice.
    async fn send_with_retry(&self, request: impl Fn() -> RequestBuilder) -> Result<(StatusCode, Vec<u8>)> {
        let (begun, mut is_first) = (Instant::now(), true);
        loop {
            let outcome =
                send(&self.pool, request().timeout(self.timeout.saturating_sub(begun.elapsed()))).await;
            let may_pass = match &outcome {
                // A 500 is a database conflict, or a root that web3signer never computes: one retry tells
                // which.
                Ok((status, _)) => *status == StatusCode::INTERNAL_SERVER_ERROR && is_first,
                Err(error) => matches!(error, SignerError::Unreachable(_) | SignerError::Busy),
            };
            if !may_pass || begun.elapsed() + RETRY_PAUSE * 2 >= self.timeout {
                return outcome;
            }
            is_first = false;
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.pool.client().request(method, self.url.expose_with(path))
    }
}

async fn send(pool: &http::Pool, request: RequestBuilder) -> Result<(StatusCode, Vec<u8>)> {
    let response = pool.send(request).await?;
    let status = response.status();
    match status.as_u16() {
        429 => return Err(SignerError::Busy),
        408 | 502..=504 => return Err(SignerError::Unreachable(format!("its URL returns {status}"))),
        _ => {}
    }
    match http::body(response, MAX_RESPONSE_BYTES).await {
        Ok(body) => Ok((status, body)),
        Err(BodyError::TooLarge(_)) => Err(SignerError::Malformed),
        Err(BodyError::Broken(error)) => Err(error.into()),
    }
}

async fn call_key_manager<T: DeserializeOwned>(pool: &http::Pool, request: RequestBuilder) -> Result<Vec<T>> {
    match send(pool, request.timeout(KEY_MANAGER_TIMEOUT)).await? {
        (status, answer) if status.is_success() => Ok(parse::<Data<T>>(&answer)?.data),
        (StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED | StatusCode::NOT_IMPLEMENTED, _) => {
            Err(SignerError::Mismatch(
                "web3signer does not accept key imports: start it with `eth2 --key-manager-api-enabled=true`"
                    .to_owned(),
            ))
        }
        (status, _) => Err(refused(status)),
    }
}

fn require_status(mut outcomes: Vec<Outcome>, good: &[&str]) -> Result<()> {
    let Outcome { status, message } = outcomes.pop().ok_or(SignerError::Malformed)?;
    if good.contains(&status.to_ascii_lowercase().as_str()) {
        return Ok(());
    }
    Err(SignerError::Refused(crate::wire::Text::new(message.unwrap_or(status)).read()))
}

pub(super) fn refused(status: StatusCode) -> SignerError {
    let advice = match status.as_u16() {
        300..400 => "redirects are not followed: check signer.web3signer_url",
        400 => {
            "web3signer rejected the request as invalid: see its log, and check its version and its --network"
        }
        401 | 403 => "check web3signer's --http-host-allowlist, and the rules of any proxy in front of it",
        412 => "refused by its slashing protection",
        _ => "see web3signer's log, and check its --network and its database",
    };
    SignerError::Refused(format!("{status}; {advice}"))
}

fn parse<T: DeserializeOwned>(answer: &[u8]) -> Result<T> {
    serde_json::from_slice(answer).map_err(|_| SignerError::Malformed)
}

impl From<reqwest::Error> for SignerError {
    fn from(error: reqwest::Error) -> Self {
        let cause = http::cause(&error);
        // `reqwest` reports TLS errors as text only.
        if cause.contains("certificate") || cause.contains("fatal alert") {
            return Self::Unfit(format!(
                "{cause}: check that web3signer's certificate is issued by signer.ca_file and covers its address, and that its \
                 --tls-known-clients-file lists the node's certificate under a name without spaces"
            ));
        }
        Self::Unreachable(cause)
    }
}
