//! Asks the sources, and downloads from one after the other until one brings what it has named.
//!
//! **Bounds**: an answer has [`ASK_TIMEOUT`]. A download has the size that was named, at most [`MAX_BYTES`], and keeps up one of [`PACES`].

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::time::Duration;

use checkpoint::{Head, MAX_BYTES};
use common::{SafeUrl, Secrets, http};
use futures::future::join_all;
use reqwest::Response;
use tokio::io::AsyncWriteExt;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use types::NetworkRules;
use types::text::printable;
use url::Url;

use super::choice::{FetchError, Found, Told, choose};
use super::{Offers, Source, Sources};
use crate::{MAX_REFUSAL, Refusal};

/// For a source to say what it has, and for each piece of a download. A node goes over its checkpoints before its first answer.
const ASK_TIMEOUT: Duration = Duration::from_secs(20);
/// Bytes a second that a download must keep up, in one round over the sources after the other: a slow source is left for a quick one first.
const PACES: [u64; 3] = [2 << 20, 512 << 10, 128 << 10];
/// Between two attempts.
const PAUSE: Duration = Duration::from_secs(2);
/// Of a list or a refusal.
const MAX_ANSWER: usize = 16 * 1024;

/// Why an attempt failed.
enum Failure {
    /// Another may work.
    Passing(String),
    /// The source is asked no more.
    Lasting(String),
    /// It is our own disk.
    Store(io::Error),
}

impl Failure {
    fn words(self) -> String {
        match self {
            Self::Passing(why) | Self::Lasting(why) => why,
            Self::Store(error) => error.to_string(),
        }
    }
}

fn lasting(why: impl std::fmt::Display) -> Failure {
    Failure::Lasting(format!("{why}"))
}

impl Sources {
    /// The newest checkpoint of this network after block `newer_than` that is vouched for. Nothing is downloaded.
    ///
    /// # Errors
    /// [`FetchError`]
    pub async fn find(&self, rules: &NetworkRules, newer_than: Option<u64>) -> Result<Found, FetchError> {
        let ask = async |source| {
            let told = Source::told(source).await.and_then(|told| {
                told.heads
                    .iter()
                    .try_for_each(|head| head.check_network(rules))
                    .map_err(|error| error.to_string())?;
                Ok(told)
            });
            (source, told)
        };
        let answers: Vec<_> = self.all.iter().map(ask).collect();
        let mut found = choose(&join_all(answers).await, self.trust, newer_than)?;
        found.warnings.extend(self.unprotected());
        Ok(found)
    }

    /// The same, stored at `to` and verified against its digest.
    ///
    /// # Errors
    /// [`FetchError`]; what is at `to` is then of no use.
    pub async fn fetch(
        &self,
        rules: &NetworkRules,
        newer_than: Option<u64>,
        to: &Path,
    ) -> Result<Found, FetchError> {
        let mut found = self.find(rules, newer_than).await?;
        let (mut left, mut failures) = (found.sources.clone(), Vec::new());
        for pace in PACES {
            for (source, head) in std::mem::take(&mut left) {
                let why = match source.store(head, pace, to).await {
                    Ok(()) => {
                        found
                            .warnings
                            .extend(failures.iter().map(|why| format!("checkpoint source failed: {why}")));
                        return Ok(Found { head, ..found });
                    }
                    Err(Failure::Store(error)) => return Err(FetchError::Store(error)),
                    Err(Failure::Lasting(why)) => why,
                    Err(Failure::Passing(why)) => {
                        left.push((source.clone(), head));
                        why
                    }
                };
                let failure = format!("{source}: {why}");
                if !failures.contains(&failure) {
                    failures.push(failure);
                }
            }
            if !left.is_empty() {
                sleep(PAUSE).await;
            }
        }
        Err(FetchError::Download { said: failures.join("; ") })
    }
}

impl Source {
    /// The checkpoints that it has, newest first. A file here is verified; of the others it is their word.
    ///
    /// # Errors
    /// Why it has none, in words.
    pub async fn heads(&self) -> Result<Vec<Head>, String> {
        let told = self.told().await?;
        let Self::File(path) = self else { return Ok(told.heads) };
        Ok(vec![verify(path).await.map_err(Failure::words)?])
    }

    async fn told(&self) -> Result<Told, String> {
        let twice = async {
            match self.ask().await {
                Err(Failure::Passing(_)) => sleep(PAUSE).await,
                answer => return answer,
            }
            self.ask().await
        };
        let mut told =
            timeout(ASK_TIMEOUT, twice).await.unwrap_or_else(|_| Err(silent())).map_err(Failure::words)?;
        told.heads.sort_by_key(|head| std::cmp::Reverse(head.block));
        told.heads.dedup_by_key(|head| head.block);
        if told.heads.iter().any(|head| head.length > MAX_BYTES) {
            return Err("checkpoint exceeds the maximum size".to_owned());
        }
        if told.heads.is_empty() { Err("no checkpoint available yet".to_owned()) } else { Ok(told) }
    }

    async fn ask(&self) -> Result<Told, Failure> {
        let head = match self {
            Self::File(path) => {
                let path = path.clone();
                blocking(move || Head::read(open(&path)?).map_err(lasting)).await?
            }
            Self::Download(url) => {
                let (mut answer, mut first) = (get(url.expose().clone()).await?, Vec::new());
                while first.len() < Head::LEN
                    && let Some(piece) = answer.chunk().await.map_err(|error| broken(&error))?
                {
                    first.extend_from_slice(&piece);
                }
                Head::read(first.as_slice()).map_err(lasting)?
            }
            Self::Node(url) => {
                let body =
                    http::body(get(route(url, "checkpoints")).await?, MAX_ANSWER).await.map_err(lasting)?;
                let strange = || lasting("not a Capstan API response");
                let offers: Offers = serde_json::from_slice(&body).map_err(|_| strange())?;
                let heads = offers.checkpoints.iter().map(super::Offer::head).collect::<Option<_>>();
                return Ok(Told { node: Some(offers.node), heads: heads.ok_or_else(strange)? });
            }
        };
        Ok(Told { node: None, heads: vec![head] })
    }

    async fn store(&self, head: Head, pace: u64, to: &Path) -> Result<(), Failure> {
        match self {
            Self::File(path) => {
                let (from, to) = (path.clone(), to.to_owned());
                let copy = move || {
                    let mut from = open(&from)?.take(head.length.saturating_add(1));
                    File::create(to).and_then(|mut to| io::copy(&mut from, &mut to)).map_err(Failure::Store)
                };
                blocking(copy).await?;
            }
            Self::Download(url) => download(url.expose().clone(), head.length, pace, to).await?,
            Self::Node(url) => {
                let mut url = route(url, "checkpoint");
                url.query_pairs_mut().append_pair("block", &head.block.to_string());
                download(url, head.length, pace, to).await?;
            }
        }
        if verify(to).await? == head {
            Ok(())
        } else {
            Err(lasting("the downloaded checkpoint differs from the advertised one"))
        }
    }
}

/// A route of a node's API. The address keeps its query, which may hold a key.
fn route(node: &SafeUrl, name: &str) -> Url {
    let mut url = node.expose().clone();
    url.set_path(&format!("{}/v1/{name}", node.expose().path().trim_end_matches('/')));
    url
}

/// A pipe is not opened: that could wait for ever.
fn open(path: &Path) -> Result<File, Failure> {
    if !path.metadata().map_err(lasting)?.is_file() {
        return Err(lasting("not a regular file"));
    }
    File::open(path).map_err(lasting)
}

async fn verify(path: &Path) -> Result<Head, Failure> {
    let path = path.to_owned();
    blocking(move || checkpoint::verify(BufReader::new(open(&path)?)).map_err(lasting)).await
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    spawn_blocking(work).await.map_err(lasting)?
}

fn silent() -> Failure {
    Failure::Passing(format!("no answer within {} s", ASK_TIMEOUT.as_secs()))
}

fn broken(error: &reqwest::Error) -> Failure {
    Failure::Passing(http::cause(error))
}

async fn get(url: Url) -> Result<Response, Failure> {
    let mut client = http::client().map_err(|error| lasting(error.0))?;
    if let Some((_, proxy)) = http::proxy_for(&url) {
        client = client.proxy(proxy);
    }
    let client = client.build().map_err(|error| broken(&error))?;
    let answer = client.get(url.clone()).send().await.map_err(|error| broken(&error))?;
    let code = answer.status();
    if code.is_success() {
        return Ok(answer);
    }
    if code.is_redirection() {
        return Err(lasting(format!("HTTP {code} redirect: use the target URL instead")));
    }
    // Only a node's refusal is repeated: a web server's page may quote the address with its key.
    let body = http::body(answer, MAX_ANSWER).await.unwrap_or_default();
    let why = serde_json::from_slice::<Refusal>(&body)
        .map(|why| format!(": {}", Secrets::of_url(&url).hide(&printable(&why.error, "", MAX_REFUSAL))));
    let why = format!("HTTP {code}{}", why.unwrap_or_default());
    Err(if matches!(code.as_u16(), 429 | 500..) { Failure::Passing(why) } else { Failure::Lasting(why) })
}

async fn download(url: Url, length: u64, pace: u64, to: &Path) -> Result<(), Failure> {
    let mut answer = timeout(ASK_TIMEOUT, get(url)).await.map_err(|_| silent())??;
    let mut file = tokio::fs::File::create(to).await.map_err(Failure::Store)?;
    let (began, mut got) = (Instant::now(), 0_u64);
    loop {
        let piece = timeout_at(due(began, got, pace), answer.chunk()).await;
        let piece = piece.map_err(|_| Failure::Passing("download too slow".to_owned()))?;
        let Some(piece) = piece.map_err(|error| broken(&error))? else { break };
        got = got.saturating_add(u64::try_from(piece.len()).unwrap_or(u64::MAX));
        if got > length {
            return Err(lasting("download exceeds the advertised size"));
        }
        file.write_all(&piece).await.map_err(Failure::Store)?;
    }
    file.flush().await.map_err(Failure::Store)
}

/// When the next piece must have come. A quick beginning buys no long silence.
fn due(began: Instant, got: u64, pace: u64) -> Instant {
    (began + Duration::from_secs(got / pace)).min(Instant::now()) + ASK_TIMEOUT
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_download_ends_when_it_trickles_or_stalls() {
        let began = Instant::now();
        sleep(Duration::from_secs(100)).await;
        assert!(due(began, 79 << 10, 1 << 10) < Instant::now(), "it is behind its pace");
        assert!(due(began, 81 << 10, 1 << 10) > Instant::now());
        assert_eq!(due(began, MAX_BYTES, 1 << 10), Instant::now() + ASK_TIMEOUT);
    }
}
