//! The HTTP calls of web3signer: its signing API, and the standard key manager API.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use bytes::Bytes;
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

use crate::error::SignerError;

const KEYSTORES: &str = "eth/v1/keystores";
const JSON: &str = "application/json";
/// A list of some ten thousand keys fits.
const MAX_ANSWER: usize = 16 << 20;
/// For the key manager, which derives keys from passwords and exports histories.
const SLOW_CALL: Duration = Duration::from_secs(30);

/// Where a web3signer is.
#[derive(Clone)]
pub struct Web3Api {
    http: reqwest::Client,
    url: String,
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
    /// Nothing is sent yet.
    ///
    /// # Errors
    /// The HTTP client cannot be made.
    pub fn new(url: &Url, tls: Option<&ClientConfig>, timeout: Duration) -> Result<Self, SignerError> {
        let tls = tls.cloned().map_or_else(|| common::tls::client(None), Ok);
        let tls = tls.map_err(|error| SignerError::Unreachable(error.0))?;
        let http = http::client_with(Some(tls)).timeout(timeout).http1_only();
        Ok(Self { http: http.build()?, url: url.as_str().trim_end_matches('/').to_owned() })
    }

    /// Its address.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Asks once and changes nothing. Returns the number of its keys and the time of a round trip.
    ///
    /// # Errors
    /// It is not there, or its key manager API is off.
    pub async fn probe(&self) -> Result<(usize, Duration), SignerError> {
        // The first answer includes the handshake.
        self.upcheck().await?;
        Ok((self.keys().await?.len(), self.upcheck().await?))
    }

    pub(super) async fn upcheck(&self) -> Result<Duration, SignerError> {
        let begun = Instant::now();
        match send(self.request(Method::GET, "upcheck")).await?.0 {
            StatusCode::OK => Ok(begun.elapsed()),
            status => Err(SignerError::Unfit(format!(
                "/upcheck answers {status}: check signer.web3signer_url and web3signer's --http-host-allowlist"
            ))),
        }
    }

    pub(super) async fn keys(&self) -> Result<BTreeSet<PublicKeyBytes>, SignerError> {
        #[derive(Deserialize)]
        struct Key {
            validating_pubkey: PublicKeyBytes,
        }
        let keys: Vec<Key> = manage(self.request(Method::GET, KEYSTORES)).await?;
        Ok(keys.into_iter().map(|key| key.validating_pubkey).collect())
    }

    /// `password` must need no escaping in JSON.
    pub(super) async fn import(
        &self,
        keystore: &str,
        password: &str,
        history: &Interchange,
    ) -> Result<(), SignerError> {
        let (keystore, history) = (json!(keystore), json!(json!(history).to_string()));
        let public = format!(r#"{{"keystores":[{keystore}],"slashing_protection":{history},"passwords":[""#);
        let body = Bytes::from_owner(Zeroizing::new([&public, password, "\"]}"].concat().into_bytes()));
        let request = self.request(Method::POST, KEYSTORES).header(CONTENT_TYPE, JSON).body(body);
        expect(manage(request).await?, &["imported", "duplicate"])
    }

    pub(super) async fn delete(&self, key: PublicKeyBytes) -> Result<(), SignerError> {
        let request = self.request(Method::DELETE, KEYSTORES).json(&json!({ "pubkeys": [key] }));
        expect(manage(request).await?, &["deleted", "not_active", "not_found"])
    }

    /// `None` if it does not have the key.
    pub(super) async fn sign(
        &self,
        key: PublicKeyBytes,
        body: &Value,
    ) -> Result<Option<SignatureBytes>, SignerError> {
        #[derive(Deserialize)]
        struct Signed {
            signature: SignatureBytes,
        }
        let request =
            self.request(Method::POST, &format!("api/v1/eth2/sign/{key}")).header(ACCEPT, JSON).json(body);
        match send(request).await? {
            (StatusCode::OK, answer) => Ok(Some(parse::<Signed>(&answer)?.signature)),
            (StatusCode::NOT_FOUND, _) => Ok(None),
            (StatusCode::PRECONDITION_FAILED, _) => {
                Err(SignerError::Refused("its slashing protection forbids it".to_owned()))
            }
            (status, _) => Err(refused(status)),
        }
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.http.request(method, format!("{}/{path}", self.url))
    }
}

async fn send(request: RequestBuilder) -> Result<(StatusCode, Vec<u8>), SignerError> {
    let response = request.send().await?;
    let status = response.status();
    match http::body(response, MAX_ANSWER).await {
        Ok(body) => Ok((status, body)),
        Err(BodyError::TooLarge(_)) => Err(SignerError::Malformed),
        Err(BodyError::Broken(error)) => Err(error.into()),
    }
}

async fn manage<T: DeserializeOwned>(request: RequestBuilder) -> Result<Vec<T>, SignerError> {
    match send(request.timeout(SLOW_CALL)).await? {
        (StatusCode::OK, answer) => Ok(parse::<Data<T>>(&answer)?.data),
        (StatusCode::NOT_FOUND, _) => Err(SignerError::Mismatch(
            "web3signer takes no keys: start it with `eth2 --key-manager-api-enabled=true`".to_owned(),
        )),
        (status, _) => Err(refused(status)),
    }
}

fn expect(mut outcomes: Vec<Outcome>, good: &[&str]) -> Result<(), SignerError> {
    let Outcome { status, message } = outcomes.pop().ok_or(SignerError::Malformed)?;
    if good.contains(&status.to_ascii_lowercase().as_str()) {
        return Ok(());
    }
    Err(SignerError::Refused(crate::wire::Text::new(message.unwrap_or(status)).read()))
}

fn refused(status: StatusCode) -> SignerError {
    SignerError::Refused(format!("{status}; see web3signer's log, and check its --network and its database"))
}

fn parse<T: DeserializeOwned>(answer: &[u8]) -> Result<T, SignerError> {
    serde_json::from_slice(answer).map_err(|_| SignerError::Malformed)
}

impl From<reqwest::Error> for SignerError {
    fn from(error: reqwest::Error) -> Self {
        Self::Unreachable(http::cause(&error))
    }
}
