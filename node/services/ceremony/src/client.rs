//! The initiator's HTTPS client.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use common::http::{self, BodyError};
use common::{parse_errors, text};
use crypto::rsa::OperatorPublicKey;
use dkg::committee::{Committee, Member};
use dkg::initiator::{Answer, Answers, error_text, read_pong};
use dkg::message::limits;
use dkg::refusal::Refusal;
use futures::future::join_all;
use reqwest::{Client, StatusCode};
use serde::Deserialize;
use tokio::time::{sleep, timeout};
use types::OperatorId;
use url::Url;

use crate::usage;

/// Timeout of a request with an immediate response.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for a ceremony's result: `ssv-dkg` 3.1 needs at least twenty seconds, and gives up after sixty.
pub(crate) const RESULT_TIMEOUT: Duration = Duration::from_secs(65);
/// Upload rate assumed for timeouts: a request for a hundred validators has megabytes, and goes to all
/// operators over one link.
const BYTES_PER_SECOND: usize = 20_000;
/// How long to retry a busy operator; its rate limits are per minute.
const RETRY_FOR: Duration = Duration::from_secs(75);
pub(crate) const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Timeout for querying an operator's version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);
/// Max bytes of an operators file.
const MAX_FILE: u64 = 16 * 1024 * 1024;

/// The operators with their addresses, and the client that reaches them.
pub struct Operators {
    client: Client,
    /// Client for remote hosts, and the variable that sets its proxy.
    proxied: Option<(&'static str, Client)>,
    known: BTreeMap<OperatorId, (Member, Url)>,
}

/// An operator as `operators_info.json` of `ssv-dkg` 3.1 has it.
#[derive(Debug, Clone, Deserialize)]
pub struct Entry {
    /// Its id.
    pub id: OperatorId,
    /// Its key as it is registered.
    pub public_key: String,
    /// Its URL, `https://host:port`. Often missing in lists of all operators.
    pub ip: Option<String>,
}

impl Entry {
    /// Parses the key and the URL.
    ///
    /// # Errors
    /// One of them is invalid.
    pub fn check(&self) -> Result<(Member, Url), String> {
        // Normalise the key: messages use one encoding, files and the registry several.
        let key = self.public_key.parse::<OperatorPublicKey>();
        let text = key.map_or_else(|_| self.public_key.clone(), |key| key.to_base64());
        let member = Member::new(self.id, text.as_bytes()).map_err(|error| error.to_string())?;
        let ip = self.ip.as_deref().filter(|ip| !ip.trim().is_empty());
        Ok((member, address(ip.ok_or("\"ip\" is missing: ask the operator for its https://host:port")?)?))
    }
}

/// Which certificates are trusted.
#[derive(Debug, Clone, Copy, Default)]
pub struct Trust<'p> {
    /// CA or operator certificates to trust, besides the public CAs and this machine's.
    pub ca_file: Option<&'p Path>,
    /// Accept any certificate.
    pub insecure: bool,
}

/// Reads a file of operators.
///
/// # Errors
/// It is unreadable or malformed.
pub fn read(path: &Path) -> anyhow::Result<Vec<Entry>> {
    let text = text::read(path, MAX_FILE).with_context(|| format!("cannot read {}", path.display()))?;
    serde_json::from_str(&text).map_err(|error| {
        let form = "a list of {\"id\": 1, \"public_key\": \"LS0t..\", \"ip\": \"https://host:3030\"}";
        let why = parse_errors::json(&error);
        usage(format!("{} is not a valid operators file ({form}): {why}", path.display()))
    })
}

/// Parses an operator's base URL.
///
/// # Errors
/// Not a valid HTTPS URL.
pub fn address(text: &str) -> Result<Url, String> {
    let url: Url = text.trim().parse().map_err(|error| format!("{text} is not a valid URL: {error}"))?;
    if url.scheme() != "https" || url.host().is_none() {
        return Err(format!("{text} is not a valid operator URL: expected https://host:port"));
    }
    Ok(url)
}

impl Operators {
    /// Builds the HTTPS client for these operators.
    ///
    /// # Errors
    /// An entry or the CA file is invalid.
    pub fn new(entries: &[Entry], trust: Trust<'_>) -> anyhow::Result<Self> {
        let mut known = BTreeMap::new();
        for entry in entries {
            let (member, url) =
                entry.check().map_err(|why| usage(format!("operator {}: {why}", entry.id)))?;
            // Merged lists of two committees repeat the operators that are in both.
            let before = known.insert(entry.id, (member.clone(), url.clone()));
            if before.is_some_and(|(other, at)| other.text != member.text || at != url) {
                return Err(usage(format!("duplicate operator {} with a different key or URL", entry.id)));
            }
        }
        if let Some(path) = trust.ca_file {
            std::fs::File::open(path)
                .map_err(text::unopened)
                .with_context(|| format!("cannot read {}", path.display()))?;
        }
        let tls = (!trust.insecure).then_some(common::tls::client(trust.ca_file)?);
        let client = || http::client_with(tls.clone()).connect_timeout(TIMEOUT);
        let unmade = |error| usage(format!("cannot create the HTTPS client: {}", http::cause(&error)));
        let proxy = known.values().find_map(|(_, url)| http::proxy_for(url));
        let proxied = proxy
            .map(|(name, proxy)| Ok((name, client().proxy(proxy).build()?)))
            .transpose()
            .map_err(unmade)?;
        Ok(Self { client: client().build().map_err(unmade)?, proxied, known })
    }

    /// The committee of these operators.
    ///
    /// # Errors
    /// An id is unknown, or the set is invalid.
    pub fn committee(&self, ids: &[OperatorId]) -> anyhow::Result<Committee> {
        let member = |id: &OperatorId| {
            let known = self.known.get(id).map(|(member, _)| member.clone());
            known.ok_or_else(|| usage(format!("no URL given for operator {id}")))
        };
        let members = ids.iter().map(member).collect::<Result<_, _>>()?;
        Committee::new(members).map_err(|error| usage(error.to_string()))
    }

    /// All operators with their addresses.
    pub fn all(&self) -> impl Iterator<Item = (&Member, &Url)> {
        self.known.values().map(|(member, url)| (member, url))
    }

    /// Posts a body to operators in parallel, and waits for every response. Responses over `limit` bytes are
    /// not read.
    pub async fn post(
        &self,
        to: impl IntoIterator<Item = OperatorId>,
        path: &str,
        body: &[u8],
        limit: usize,
    ) -> Answers {
        let upload = Duration::from_secs(u64::try_from(body.len() / BYTES_PER_SECOND).unwrap_or_default());
        self.post_timed(to, path, body, limit, TIMEOUT + upload).await.0
    }

    /// As [`Self::post`] with a timeout; also returns latencies.
    pub(crate) async fn post_timed(
        &self,
        to: impl IntoIterator<Item = OperatorId>,
        path: &str,
        body: &[u8],
        limit: usize,
        time_limit: Duration,
    ) -> (Answers, BTreeMap<OperatorId, Duration>) {
        // Requests share one copy.
        let (body, began) = (axum::body::Bytes::copy_from_slice(body), Instant::now());
        let ask = |id| {
            let body = body.clone();
            async move {
                let answer = self.send_with_retry(id, path, Some(body), limit, time_limit).await;
                ((id, answer), (id, began.elapsed()))
            }
        };
        join_all(to.into_iter().map(ask)).await.into_iter().unzip()
    }

    /// Fetches the versions of operators that reply in time.
    pub(crate) async fn versions(&self) -> BTreeMap<OperatorId, String> {
        let ask = async |(member, _): (&Member, &Url)| {
            let answer = timeout(VERSION_TIMEOUT, self.ping(member.id, limits::ANSWER)).await.ok()?;
            Some((member.id, read_pong(answer, member).ok()?.1))
        };
        join_all(self.all().map(ask)).await.into_iter().flatten().collect()
    }

    /// Sends an operator a health check.
    pub async fn ping(&self, id: OperatorId, limit: usize) -> Answer {
        self.send_with_retry(id, "health_check", None, limit, TIMEOUT).await
    }

    async fn send_with_retry(
        &self,
        id: OperatorId,
        path: &str,
        body: Option<axum::body::Bytes>,
        limit: usize,
        time_limit: Duration,
    ) -> Answer {
        let Some((_, url)) = self.known.get(&id) else {
            return Answer::Silent("no URL given".to_owned());
        };
        let proxied = self.proxied.as_ref().filter(|_| !http::is_local(url));
        let client = proxied.map_or(&self.client, |(_, client)| client);
        let hint =
            proxied.map(|(name, _)| format!(" ({name} sets a proxy; add the host to NO_PROXY to bypass it)"));
        let url = format!("{}/{path}", url.as_str().trim_end_matches('/'));
        let began = Instant::now();
        loop {
            let request = match &body {
                Some(body) => client.post(&url).body(body.clone()),
                None => client.get(&url),
            };
            match send_request(request, limit, time_limit).await {
                Ok((status, body)) if status.is_success() => return Answer::Body(body),
                Ok((status, body)) if is_busy(status, &body) && began.elapsed() < RETRY_FOR => {
                    sleep(RETRY_PAUSE).await;
                }
                Ok((status, body)) => return classify_failure(status, body),
                Err(why) => return Answer::Silent(why + hint.as_deref().unwrap_or_default()),
            }
        }
    }
}

/// Whether an operator is busy. At their ceremony limit, both programs send 400.
fn is_busy(status: StatusCode, body: &[u8]) -> bool {
    let text = error_text(body);
    status == StatusCode::TOO_MANY_REQUESTS
        || text.contains("max number of instances")
        || text == Refusal::Full.to_string()
}

/// Classifies an HTTP error. Operators refuse with 400; other codes mostly come from a reverse proxy's error
/// page.
fn classify_failure(status: StatusCode, body: Vec<u8>) -> Answer {
    let text = error_text(&body);
    let has_words = !text.trim().is_empty() && !text.trim_start().starts_with('<');
    if status == StatusCode::BAD_REQUEST && has_words {
        return Answer::Refused(body);
    }
    let why = if has_words { format!("HTTP {status}: {text}") } else { format!("HTTP {status}") };
    let may_pass = [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status);
    if may_pass || status.is_server_error() { Answer::Silent(why) } else { Answer::Refused(why.into_bytes()) }
}

async fn send_request(
    request: reqwest::RequestBuilder,
    limit: usize,
    time_limit: Duration,
) -> Result<(StatusCode, Vec<u8>), String> {
    let response =
        request.timeout(time_limit).send().await.map_err(|error| describe_error(&error, time_limit))?;
    let status = response.status();
    match http::body(response, limit).await {
        Ok(body) => Ok((status, body)),
        Err(_) if !status.is_success() => Ok((status, Vec::new())),
        Err(BodyError::TooLarge(_)) => Err(format!("response exceeds the limit of {limit} bytes")),
        Err(BodyError::Broken(error)) => Err(describe_error(&error, time_limit)),
    }
}

/// The root cause plus a hint; outer errors repeat the URL.
fn describe_error(error: &reqwest::Error, time_limit: Duration) -> String {
    if error.is_timeout() {
        let waited = if error.is_connect() { TIMEOUT } else { time_limit };
        return format!("no response within {} s", waited.as_secs());
    }
    let reason = http::cause(error);
    let hint = if reason.contains("not valid for name") || reason.contains("NotValidForName") {
        " (use a URL that the certificate covers, or --insecure: operators still sign their messages)"
    } else if reason.contains("certificate") || reason.contains("UnknownIssuer") {
        " (add the CA's or the operator's certificate with --ca-file, or accept any certificate with --insecure)"
    } else if reason.contains("InvalidContentType") {
        " (this port does not use TLS: ask the operator for its DKG URL)"
    } else {
        ""
    };
    format!("{reason}{hint}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_is_not_quoted_as_the_operator() {
        let failed = |code, body: &str| classify_failure(StatusCode::from_u16(code).unwrap(), body.into());
        assert_eq!(failed(502, "<html>..."), Answer::Silent("HTTP 502 Bad Gateway".to_owned()));
        assert_eq!(failed(301, ""), Answer::Refused("HTTP 301 Moved Permanently".into()));
        assert_eq!(failed(403, "not you"), Answer::Refused("HTTP 403 Forbidden: not you".into()));
        assert_eq!(failed(400, "no"), Answer::Refused("no".into()));
    }

    #[test]
    fn an_operator_without_a_free_place_is_busy() {
        let is_busy = |text: &str| is_busy(StatusCode::BAD_REQUEST, &dkg::refusal::body(text));
        assert!(is_busy(
            "operator 1, failed to initialize instance, err: max number of instances ongoing, please wait"
        ));
        assert!(is_busy(&Refusal::Full.to_string()) && !is_busy(&Refusal::Signature.to_string()));
    }
}
