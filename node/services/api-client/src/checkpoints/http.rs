//! HTTP requests to a checkpoint source, with time and size limits.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use checkpoint::Head;
use common::{SafeUrl, Secrets, http};
use reqwest::{Response, header};
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, timeout, timeout_at};
use types::text::printable;
use url::Url;

use crate::{MAX_REFUSAL, Refusal};

/// Timeout for a source's listing, and for each chunk of a download. A node scans its checkpoints before its
/// first response.
pub(super) const QUERY_TIMEOUT: Duration = Duration::from_secs(20);
/// For a listing or error.
pub(super) const MAX_RESPONSE_BYTES: usize = 16 * 1024;
const MAX_REDIRECTS: usize = 5;

/// Whether to follow HTTP redirects. Release hosts redirect to URLs that expire in minutes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Redirects {
    Followed,
    Refused,
}

/// Why an attempt failed.
pub(super) enum Failure {
    /// Worth a retry.
    Transient(String),
    /// Worth a retry after the delay the source asked for.
    Postponed(String, Duration),
    /// The source is not retried.
    Permanent(String),
    /// Local disk error.
    Store(io::Error),
}

impl Failure {
    pub(super) fn into_message(self) -> String {
        match self {
            Self::Transient(why) | Self::Postponed(why, _) | Self::Permanent(why) => why,
            Self::Store(error) => error.to_string(),
        }
    }
}

pub(super) fn permanent(why: impl std::fmt::Display) -> Failure {
    Failure::Permanent(format!("{why}"))
}

pub(super) fn timed_out() -> Failure {
    Failure::Transient(format!("no response within {} s", QUERY_TIMEOUT.as_secs()))
}

fn transport_error(error: &reqwest::Error) -> Failure {
    Failure::Transient(common::tls::with_advice(http::cause(error)))
}

/// The URL of a node's API route. It keeps the query, which may hold a key.
pub(super) fn route(node: &SafeUrl, name: &str) -> Url {
    let mut url = node.expose().clone();
    url.set_path(&format!("{}/v1/{name}", node.expose().path().trim_end_matches('/')));
    url
}

/// Sends a GET and returns a successful response. Requests the bytes from `first` on; a server that supports
/// that returns 206.
pub(super) async fn get(url: &Url, redirects: Redirects, first: u64) -> Result<Response, Failure> {
    let follow = async {
        let mut at = url.clone();
        for _ in 0..=MAX_REDIRECTS {
            let answer = request(&at, first).await?;
            let code = answer.status();
            if code.is_success() {
                return Ok(answer);
            }
            if !code.is_redirection() {
                return Err(refusal(answer, url).await);
            }
            if redirects == Redirects::Refused {
                return Err(permanent(format!(
                    "HTTP {code} redirect: give the checkpoint's digest, use the target URL, or download the file"
                )));
            }
            let location = answer.headers().get(header::LOCATION).and_then(|text| text.to_str().ok());
            at = location.and_then(|location| redirect_target(&at, location)).ok_or_else(|| {
                permanent(format!("HTTP {code} redirect to a URL without TLS: download the file"))
            })?;
        }
        Err(permanent("too many redirects: download the file"))
    };
    timeout(QUERY_TIMEOUT, Box::pin(follow)).await.map_err(|_| timed_out())?
}

/// Resolves a redirect. Another host needs HTTPS: only a certificate shows that it is not an internal
/// service, which a stranger must not make us call.
fn redirect_target(from: &Url, location: &str) -> Option<Url> {
    let to = from.join(location).ok()?;
    let stays = (to.scheme(), to.host()) == (from.scheme(), from.host());
    (stays || to.scheme() == "https").then_some(to)
}

async fn request(url: &Url, first: u64) -> Result<Response, Failure> {
    let mut client = http::client().map_err(|error| permanent(error.0))?;
    if let Some((_, proxy)) = http::proxy_for(url) {
        client = client.proxy(proxy);
    }
    let mut request = client.build().map_err(|error| transport_error(&error))?.get(url.clone());
    if first > 0 {
        request = request.header(header::RANGE, format!("bytes={first}-"));
    }
    request.send().await.map_err(|error| transport_error(&error))
}

async fn refusal(answer: Response, url: &Url) -> Failure {
    let (code, pause) = (answer.status(), http::retry_after(&answer));
    // Quote only a node's error: a web server's page may contain the URL with its key.
    let body = http::body(answer, MAX_RESPONSE_BYTES).await.unwrap_or_default();
    let why = serde_json::from_slice::<Refusal>(&body)
        .map(|why| format!(": {}", Secrets::of_url(url).hide(&printable(&why.error, "", MAX_REFUSAL))));
    let why = format!("HTTP {code}{}", why.unwrap_or_default());
    match (code.as_u16(), pause) {
        (429 | 500.., Some(pause)) => {
            Failure::Postponed(format!("{why}; try again in {} s", pause.as_secs()), pause)
        }
        (429 | 500.., None) => Failure::Transient(why),
        _ => Failure::Permanent(why),
    }
}

/// Reads a remote file's header, and whether proofs follow its rows.
pub(super) async fn head_at(url: &Url, redirects: Redirects) -> Result<(Head, bool), Failure> {
    let (mut answer, mut first) = (get(url, redirects, 0).await?, Vec::new());
    while first.len() < Head::LEN
        && let Some(piece) = answer.chunk().await.map_err(|error| transport_error(&error))?
    {
        first.extend_from_slice(&piece);
    }
    Head::read_with_version(first.as_slice()).map_err(permanent)
}

/// Saves a byte range of the body, up to its end, failing below `pace` bytes per second. After a failure `to`
/// keeps what arrived.
pub(super) async fn receive(
    mut answer: Response,
    bytes: Range<u64>,
    pace: u64,
    to: &Path,
) -> Result<(), Failure> {
    let mut file = tokio::fs::File::create(to).await.map_err(Failure::Store)?;
    let (began, mut got) = (Instant::now(), 0_u64);
    let store = async {
        while got < bytes.end {
            let piece = timeout_at(chunk_deadline(began, got, pace), answer.chunk()).await;
            let piece = piece.map_err(|_| Failure::Transient("download too slow".to_owned()))?;
            let Some(piece) = piece.map_err(|error| transport_error(&error))? else { break };
            let place =
                |at: u64| usize::try_from(at.saturating_sub(got)).unwrap_or(usize::MAX).min(piece.len());
            let wanted = piece.get(place(bytes.start)..place(bytes.end)).unwrap_or_default();
            file.write_all(wanted).await.map_err(Failure::Store)?;
            got = got.saturating_add(u64::try_from(piece.len()).unwrap_or(u64::MAX));
        }
        Ok::<_, Failure>(())
    };
    let stored = store.await;
    file.flush().await.map_err(Failure::Store).and(stored)
}

/// Deadline for the next chunk. A fast start does not allow a long stall.
fn chunk_deadline(began: Instant, got: u64, pace: u64) -> Instant {
    (began + Duration::from_secs(got / pace)).min(Instant::now()) + QUERY_TIMEOUT
}

#[cfg(test)]
mod tests {
    use checkpoint::MAX_BYTES;
    use tokio::time::sleep;

    use super::*;

    #[test]
    fn a_redirect_leaves_its_host_only_with_tls_and_without_the_password() {
        let leads =
            |from: &str, location| redirect_target(&from.parse().unwrap(), location).map(String::from);
        let (secure, plain) = ("https://me:secret@a.example/file", "http://a.example/file");
        assert_eq!(leads(secure, "https://b.example/x?y").unwrap(), "https://b.example/x?y");
        assert_eq!(leads(plain, "/other").unwrap(), "http://a.example/other");
        for (from, location) in [(secure, plain), (plain, "http://b.example/"), (plain, "ftp://a.example/")] {
            assert_eq!(leads(from, location), None, "{location}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_download_ends_when_it_trickles_or_stalls() {
        let began = Instant::now();
        sleep(Duration::from_secs(100)).await;
        assert!(chunk_deadline(began, 79 << 10, 1 << 10) < Instant::now(), "it is behind its pace");
        assert!(chunk_deadline(began, 81 << 10, 1 << 10) > Instant::now());
        assert_eq!(chunk_deadline(began, MAX_BYTES, 1 << 10), Instant::now() + QUERY_TIMEOUT);
    }
}
