//! Requests to a source, and their answers within bounds of time and size.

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

/// For a source to say what it has, and for each piece of a download. A node goes over its checkpoints before its first answer.
pub(super) const ASK_TIMEOUT: Duration = Duration::from_secs(20);
/// Of a list or a refusal.
pub(super) const MAX_ANSWER: usize = 16 * 1024;
const MAX_REDIRECTS: usize = 5;

/// What becomes of an answer that names another address. Hosts of releases name one that expires in minutes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Redirects {
    Followed,
    Refused,
}

/// Why an attempt failed.
pub(super) enum Failure {
    /// Another may work.
    Passing(String),
    /// The same, after the pause that the source asks for.
    Postponed(String, Duration),
    /// The source is asked no more.
    Lasting(String),
    /// It is our own disk.
    Store(io::Error),
}

impl Failure {
    pub(super) fn words(self) -> String {
        match self {
            Self::Passing(why) | Self::Postponed(why, _) | Self::Lasting(why) => why,
            Self::Store(error) => error.to_string(),
        }
    }
}

pub(super) fn lasting(why: impl std::fmt::Display) -> Failure {
    Failure::Lasting(format!("{why}"))
}

pub(super) fn silent() -> Failure {
    Failure::Passing(format!("no answer within {} s", ASK_TIMEOUT.as_secs()))
}

fn broken(error: &reqwest::Error) -> Failure {
    Failure::Passing(common::tls::with_advice(http::cause(error)))
}

/// A route of a node's API. The address keeps its query, which may hold a key.
pub(super) fn route(node: &SafeUrl, name: &str) -> Url {
    let mut url = node.expose().clone();
    url.set_path(&format!("{}/v1/{name}", node.expose().path().trim_end_matches('/')));
    url
}

/// The beginning of a successful answer. The bytes from `first` on are asked for; a server that gives them says so with status 206.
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
                return Err(lasting(format!(
                    "HTTP {code} redirect: give the checkpoint's digest, use the target URL, or download the file"
                )));
            }
            let location = answer.headers().get(header::LOCATION).and_then(|text| text.to_str().ok());
            at = location.and_then(|location| target(&at, location)).ok_or_else(|| {
                lasting(format!("HTTP {code} redirect to an address without TLS: download the file"))
            })?;
        }
        Err(lasting("too many redirects: download the file"))
    };
    timeout(ASK_TIMEOUT, Box::pin(follow)).await.map_err(|_| silent())?
}

/// Where a redirect leads. Only a certificate shows that another host is no service of the operator's own network, which a stranger must not
/// make the node call.
fn target(from: &Url, location: &str) -> Option<Url> {
    let to = from.join(location).ok()?;
    let stays = (to.scheme(), to.host()) == (from.scheme(), from.host());
    (stays || to.scheme() == "https").then_some(to)
}

async fn request(url: &Url, first: u64) -> Result<Response, Failure> {
    let mut client = http::client().map_err(|error| lasting(error.0))?;
    if let Some((_, proxy)) = http::proxy_for(url) {
        client = client.proxy(proxy);
    }
    let mut request = client.build().map_err(|error| broken(&error))?.get(url.clone());
    if first > 0 {
        request = request.header(header::RANGE, format!("bytes={first}-"));
    }
    request.send().await.map_err(|error| broken(&error))
}

async fn refusal(answer: Response, url: &Url) -> Failure {
    let (code, pause) = (answer.status(), http::retry_after(&answer));
    // Only a node's refusal is repeated: a web server's page may quote the address with its key.
    let body = http::body(answer, MAX_ANSWER).await.unwrap_or_default();
    let why = serde_json::from_slice::<Refusal>(&body)
        .map(|why| format!(": {}", Secrets::of_url(url).hide(&printable(&why.error, "", MAX_REFUSAL))));
    let why = format!("HTTP {code}{}", why.unwrap_or_default());
    match (code.as_u16(), pause) {
        (429 | 500.., Some(pause)) => {
            Failure::Postponed(format!("{why}; try again in {} s", pause.as_secs()), pause)
        }
        (429 | 500.., None) => Failure::Passing(why),
        _ => Failure::Lasting(why),
    }
}

/// The head of a file on a web server, and whether proofs follow its rows.
pub(super) async fn head_at(url: &Url, redirects: Redirects) -> Result<(Head, bool), Failure> {
    let (mut answer, mut first) = (get(url, redirects, 0).await?, Vec::new());
    while first.len() < Head::LEN
        && let Some(piece) = answer.chunk().await.map_err(|error| broken(&error))?
    {
        first.extend_from_slice(&piece);
    }
    Head::read_with_version(first.as_slice()).map_err(lasting)
}

/// Stores these bytes of an answer's body, as far as it has them, while it keeps up `pace` bytes a second. After a failure `to` has what came.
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
            let piece = timeout_at(due(began, got, pace), answer.chunk()).await;
            let piece = piece.map_err(|_| Failure::Passing("download too slow".to_owned()))?;
            let Some(piece) = piece.map_err(|error| broken(&error))? else { break };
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

/// When the next piece must have come. A quick beginning buys no long silence.
fn due(began: Instant, got: u64, pace: u64) -> Instant {
    (began + Duration::from_secs(got / pace)).min(Instant::now()) + ASK_TIMEOUT
}

#[cfg(test)]
mod tests {
    use checkpoint::MAX_BYTES;
    use tokio::time::sleep;

    use super::*;

    #[test]
    fn a_redirect_leaves_its_host_only_with_tls_and_without_the_password() {
        let leads = |from: &str, location| target(&from.parse().unwrap(), location).map(String::from);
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
        assert!(due(began, 79 << 10, 1 << 10) < Instant::now(), "it is behind its pace");
        assert!(due(began, 81 << 10, 1 << 10) > Instant::now());
        assert_eq!(due(began, MAX_BYTES, 1 << 10), Instant::now() + ASK_TIMEOUT);
    }
}
