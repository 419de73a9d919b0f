//! The initiator's HTTPS client.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use common::http::{self, BodyError};
use common::{parse_errors, text};
use crypto::rsa::OperatorPublicKey;
use dkg::committee::{Committee, Member};
use dkg::envelope::is_compatible;
use dkg::initiator::{Answer, Answers, read_pong};
use dkg::message::limits;
use futures::future::join_all;
use reqwest::{Client, StatusCode};
use serde::Deserialize;
use tokio::time::{sleep, timeout};
use types::OperatorId;
use url::Url;

use crate::usage;

/// An operator of the reference answers after up to twenty seconds.
const TIMEOUT: Duration = Duration::from_secs(30);
/// An operator that has too much to do is asked again for so long: its limits are by the minute.
const RETRY_FOR: Duration = Duration::from_secs(75);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// How long an operator has to tell its version. One that does not is asked in ours.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest file of operators that is read.
const MAX_FILE: u64 = 16 * 1024 * 1024;

/// The operators with their addresses, and the client that reaches them.
pub struct Operators {
    client: Client,
    /// For operators on other machines, with the variable that sets the proxy.
    proxied: Option<(&'static str, Client)>,
    known: BTreeMap<OperatorId, (Member, Url)>,
}

/// An operator as `operators_info.json` of `ssv-dkg` has it.
#[derive(Debug, Clone, Deserialize)]
pub struct Entry {
    /// Its id.
    pub id: OperatorId,
    /// Its key as it is registered.
    pub public_key: String,
    /// Its address, `https://host:port`.
    pub ip: String,
}

/// Which certificates are trusted.
#[derive(Debug, Clone, Copy, Default)]
pub struct Trust<'p> {
    /// Certificates of authorities or operators, besides the public authorities and those of this machine.
    pub ca_file: Option<&'p Path>,
    /// Accept any certificate.
    pub insecure: bool,
}

/// Reads a file of operators.
///
/// # Errors
/// It cannot be read, or is another file.
pub fn read(path: &Path) -> anyhow::Result<Vec<Entry>> {
    let text = text::read(path, MAX_FILE).with_context(|| format!("cannot read {}", path.display()))?;
    serde_json::from_str(&text).map_err(|error| {
        let form = "a list of {\"id\": 1, \"public_key\": \"LS0t..\", \"ip\": \"https://host:3030\"}";
        let why = parse_errors::json_list(&text, &error);
        usage(format!("{} is not a file of operators, {form}: {why}", path.display()))
    })
}

/// An operator's address, without a path.
///
/// # Errors
/// It is none, or not for HTTPS.
pub fn address(text: &str) -> Result<Url, String> {
    let url: Url = text.trim().parse().map_err(|error| format!("{text} is not an address: {error}"))?;
    if url.scheme() != "https" || url.host().is_none() {
        return Err(format!("{text} is not an operator's address: https://host:port"));
    }
    Ok(url)
}

impl Operators {
    /// Takes operators with their keys and addresses.
    ///
    /// # Errors
    /// An entry cannot be used, or the file of authorities cannot.
    pub fn new(entries: &[Entry], trust: Trust<'_>) -> anyhow::Result<Self> {
        let mut known = BTreeMap::new();
        for entry in entries {
            // Messages have one layout of a key's text; files and the registry have several.
            let key = entry.public_key.parse::<OperatorPublicKey>();
            let text = key.map_or_else(|_| entry.public_key.clone(), |key| key.to_base64());
            let member = Member::new(entry.id, text.as_bytes());
            let member = member.map_err(|error| usage(error.to_string()))?;
            let url = address(&entry.ip).map_err(|why| usage(format!("operator {}: {why}", entry.id)))?;
            if known.insert(entry.id, (member, url)).is_some() {
                return Err(usage(format!("operator {} is there twice", entry.id)));
            }
        }
        if let Some(path) = trust.ca_file {
            // A file that is missing may still come, so it is no error of usage.
            std::fs::File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
        }
        let tls = Some(common::tls::client(trust.ca_file)?).filter(|_| !trust.insecure);
        let client = || http::client_with(tls.clone()).timeout(TIMEOUT);
        let unmade = |error| usage(format!("no HTTPS client can be made: {}", http::cause(&error)));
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
    /// One is not known, or they are no committee.
    pub fn committee(&self, ids: &[OperatorId]) -> anyhow::Result<Committee> {
        let member = |id: &OperatorId| {
            let known = self.known.get(id).map(|(member, _)| member.clone());
            known.ok_or_else(|| usage(format!("the address of operator {id} is not given")))
        };
        let members = ids.iter().map(member).collect::<Result<_, _>>()?;
        Committee::new(members).map_err(|error| usage(error.to_string()))
    }

    /// All operators with their addresses.
    pub fn all(&self) -> impl Iterator<Item = (&Member, &Url)> {
        self.known.values().map(|(member, url)| (member, url))
    }

    /// Sends a body to operators, all at once, and waits for every answer. Answers of more than `limit` bytes are not read.
    pub async fn post(
        &self,
        to: impl IntoIterator<Item = OperatorId>,
        path: &str,
        body: &[u8],
        limit: usize,
    ) -> Answers {
        self.post_timed(to, path, body, limit).await.0
    }

    /// As [`Self::post`], and how long each took.
    pub async fn post_timed(
        &self,
        to: impl IntoIterator<Item = OperatorId>,
        path: &str,
        body: &[u8],
        limit: usize,
    ) -> (Answers, BTreeMap<OperatorId, Duration>) {
        // One copy for all of them.
        let (body, began) = (axum::body::Bytes::copy_from_slice(body), Instant::now());
        let ask = |id| {
            let body = body.clone();
            async move {
                let answer = self.ask(id, path, Some(body), limit).await;
                ((id, answer), (id, began.elapsed()))
            }
        };
        join_all(to.into_iter().map(ask)).await.into_iter().unzip()
    }

    /// The operators that announce another version than ours but a compatible one, with that version.
    pub async fn other_versions(&self, ours: &[u8]) -> BTreeMap<OperatorId, String> {
        let ask = async |(member, _): (&Member, &Url)| {
            let answer = timeout(VERSION_TIMEOUT, self.ping(member.id, limits::ANSWER)).await.ok()?;
            let (_, theirs) = read_pong(answer, member).ok()?;
            (theirs.as_bytes() != ours && is_compatible(theirs.as_bytes(), ours))
                .then_some((member.id, theirs))
        };
        join_all(self.all().map(ask)).await.into_iter().flatten().collect()
    }

    /// Asks an operator whether it is there.
    pub async fn ping(&self, id: OperatorId, limit: usize) -> Answer {
        self.ask(id, "health_check", None, limit).await
    }

    async fn ask(&self, id: OperatorId, path: &str, body: Option<axum::body::Bytes>, limit: usize) -> Answer {
        let Some((_, url)) = self.known.get(&id) else {
            return Answer::Silent("its address is not given".to_owned());
        };
        let proxied = self.proxied.as_ref().filter(|_| !http::is_local(url));
        let client = proxied.map_or(&self.client, |(_, client)| client);
        let hint = proxied
            .map(|(name, _)| format!(" ({name} sets a proxy; list the host in NO_PROXY to go without)"));
        let url = format!("{}/{path}", url.as_str().trim_end_matches('/'));
        let began = Instant::now();
        loop {
            let request = match &body {
                Some(body) => client.post(&url).body(body.clone()),
                None => client.get(&url),
            };
            match exchange(request, limit).await {
                Ok((StatusCode::TOO_MANY_REQUESTS, _)) if began.elapsed() < RETRY_FOR => {
                    sleep(RETRY_PAUSE).await;
                }
                Ok((status, body)) if status.is_success() => return Answer::Body(body),
                Ok((_, body)) => return Answer::Refused(body),
                Err(why) => return Answer::Silent(why + hint.as_deref().unwrap_or_default()),
            }
        }
    }
}

async fn exchange(request: reqwest::RequestBuilder, limit: usize) -> Result<(StatusCode, Vec<u8>), String> {
    let response = request.send().await.map_err(|error| explain(&error))?;
    let status = response.status();
    match http::body(response, limit).await {
        Ok(body) => Ok((status, body)),
        Err(BodyError::TooLarge(_)) => {
            Err(format!("it sends more than the {limit} bytes that an answer can have"))
        }
        Err(BodyError::Broken(error)) => Err(explain(&error)),
    }
}

/// The innermost reason; the outer ones repeat the address.
fn explain(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return format!("no answer within {} s", TIMEOUT.as_secs());
    }
    let reason = http::cause(error);
    let hint = if reason.contains("not valid for name") || reason.contains("NotValidForName") {
        " (use an address that the certificate names, or --insecure: operators sign their messages all the same)"
    } else if reason.contains("certificate") || reason.contains("UnknownIssuer") {
        " (--ca-file takes those of more authorities, or the operator's own; --insecure takes any)"
    } else {
        ""
    };
    format!("{reason}{hint}")
}
