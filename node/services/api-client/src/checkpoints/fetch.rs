//! Queries the sources, and tries each until one delivers the checkpoint that it advertised.
//!
//! **Bounds**: a query has [`QUERY_TIMEOUT`]. A download has the advertised size, at most [`MAX_BYTES`], and
//! must sustain one of [`MIN_SPEEDS`].

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use checkpoint::{Head, MAX_BYTES, Wanted};
use common::http;
use futures::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use types::NetworkRules;

use super::choice::{FetchError, Found, Listing, choose};
use super::http::{
    Failure, MAX_RESPONSE_BYTES, QUERY_TIMEOUT, Redirects, get, head_at, permanent, receive, route, timed_out,
};
use super::{Offer, Offers, Source, Sources};

/// Minimum download speed, in bytes per second, for each pass over the sources, so that fast sources are
/// tried before slow ones.
pub(super) const MIN_SPEEDS: [u64; 3] = [2 << 20, 512 << 10, 128 << 10];
/// Delay before a retry.
const PAUSE: Duration = Duration::from_secs(2);
/// A source that asks for a longer retry delay than this is dropped.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

impl Sources {
    /// Finds this network's newest trusted checkpoint after block `newer_than`. Nothing is downloaded.
    ///
    /// # Errors
    /// [`FetchError`]
    pub async fn find(&self, rules: &NetworkRules, newer_than: Option<u64>) -> Result<Found, FetchError> {
        let ask = async |source| {
            let told = Source::listing(source, self.redirects()).await.and_then(|told| {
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
        found.warnings.extend(self.tls_warnings());
        Ok(found)
    }

    /// Downloads that checkpoint to `to`, without proofs, and verifies its digest.
    ///
    /// # Errors
    /// [`FetchError`]; `to` is then unusable.
    pub async fn fetch(
        &self,
        rules: &NetworkRules,
        newer_than: Option<u64>,
        to: &Path,
    ) -> Result<Found, FetchError> {
        let mut found = self.find(rules, newer_than).await?;
        let (mut left, mut failures) = (found.sources.clone(), Vec::new());
        let mut pause = Duration::ZERO;
        for pace in MIN_SPEEDS {
            if !left.is_empty() {
                sleep(std::mem::replace(&mut pause, PAUSE)).await;
            }
            for (source, head) in std::mem::take(&mut left) {
                let why = match source.store(head, pace, self.redirects(), to).await {
                    Ok(()) => {
                        found
                            .warnings
                            .extend(failures.iter().map(|why| format!("checkpoint source failed: {why}")));
                        return Ok(Found { head, ..found });
                    }
                    Err(Failure::Store(error)) => return Err(FetchError::Store(error)),
                    Err(Failure::Postponed(why, asked)) if asked <= LONGEST_PAUSE => {
                        pause = pause.max(asked);
                        left.push((source.clone(), head));
                        why
                    }
                    Err(Failure::Permanent(why) | Failure::Postponed(why, _)) => why,
                    Err(Failure::Transient(why)) => {
                        left.push((source.clone(), head));
                        why
                    }
                };
                let failure = format!("{source}: {why}");
                if !failures.contains(&failure) {
                    failures.push(failure);
                }
            }
        }
        Err(FetchError::Download { said: failures.join("; ") })
    }
}

impl Source {
    /// Lists the source's checkpoints, newest first. Only a local file is verified and has its proofs
    /// counted; others are unchecked.
    ///
    /// # Errors
    /// Why there is none, as text.
    pub async fn offers(&self) -> Result<Vec<Offer>, String> {
        // This listing is never trusted.
        let told = self.listing(Redirects::Followed).await?;
        let Self::File(path) = self else {
            let proofs =
                |head: &Head| told.proofs.iter().find(|(block, _)| *block == head.block).map(|of| of.1);
            return Ok(told
                .heads
                .iter()
                .map(|head| Offer { proofs: proofs(head), ..Offer::from(*head) })
                .collect());
        };
        let path = path.clone();
        let read = blocking(move || Wanted::of_file(open(&path)?).map_err(permanent));
        let (head, lacking) = read.await.map_err(Failure::into_message)?;
        Ok(vec![Offer { proofs: Some(lacking.coverage().into()), ..Offer::from(head) }])
    }

    /// Like [`Self::offers`], without the proof counts.
    ///
    /// # Errors
    /// Why there is none, as text.
    pub async fn heads(&self) -> Result<Vec<Head>, String> {
        Ok(self.offers().await?.iter().filter_map(Offer::head).collect())
    }

    async fn listing(&self, redirects: Redirects) -> Result<Listing, String> {
        let twice = async {
            match self.query_once(redirects).await {
                Err(Failure::Transient(_)) => sleep(PAUSE).await,
                Err(Failure::Postponed(_, asked)) if asked <= QUERY_TIMEOUT / 2 => {
                    sleep(asked.max(PAUSE)).await;
                }
                answer => return answer,
            }
            self.query_once(redirects).await
        };
        let mut told = timeout(QUERY_TIMEOUT, twice)
            .await
            .unwrap_or_else(|_| Err(timed_out()))
            .map_err(Failure::into_message)?;
        told.heads.sort_by_key(|head| std::cmp::Reverse(head.block));
        told.heads.dedup_by_key(|head| head.block);
        if told.heads.iter().any(|head| head.length > MAX_BYTES) {
            return Err("checkpoint exceeds the maximum size".to_owned());
        }
        if told.heads.is_empty() { Err("no checkpoint available yet".to_owned()) } else { Ok(told) }
    }

    async fn query_once(&self, redirects: Redirects) -> Result<Listing, Failure> {
        let head = match self {
            Self::File(path) => {
                let path = path.clone();
                blocking(move || Head::read(open(&path)?).map_err(permanent)).await?
            }
            Self::Download(url) => head_at(url.expose(), redirects).await?.0,
            Self::Node(url) => {
                let answer = get(&route(url, "checkpoints"), redirects, 0).await?;
                let body = http::body(answer, MAX_RESPONSE_BYTES).await.map_err(permanent)?;
                let strange = || permanent("not a Capstan API response");
                let offers: Offers = serde_json::from_slice(&body).map_err(|_| strange())?;
                let heads = offers.checkpoints.iter().map(Offer::head).collect::<Option<_>>();
                let proofs =
                    offers.checkpoints.iter().filter_map(|one| Some((one.block, one.proofs?))).collect();
                return Ok(Listing { node: Some(offers.node), heads: heads.ok_or_else(strange)?, proofs });
            }
        };
        Ok(Listing { node: None, heads: vec![head], proofs: Vec::new() })
    }

    async fn store(&self, head: Head, pace: u64, redirects: Redirects, to: &Path) -> Result<(), Failure> {
        // One byte more shows whether anything follows the rows.
        let most = head.length.saturating_add(1);
        match self {
            Self::File(path) => copy(path, 0..most, to).await?,
            Self::Download(url) => receive(get(url.expose(), redirects, 0).await?, 0..most, pace, to).await?,
            Self::Node(url) => {
                let mut url = route(url, "checkpoint");
                url.query_pairs_mut().append_pair("block", &head.block.to_string());
                receive(get(&url, redirects, 0).await?, 0..most, pace, to).await?;
            }
        }
        let (to, is_download) = (to.to_owned(), !matches!(self, Self::File(_)));
        let verify = move || {
            cut_off_proofs(&to)?;
            if is_download && to.metadata().map_err(Failure::Store)?.len() > head.length {
                return Err(permanent("download exceeds the advertised size"));
            }
            checkpoint::verify(open(&to)?).map_err(permanent)
        };
        if blocking(verify).await? == head {
            Ok(())
        } else {
            Err(permanent("the downloaded checkpoint differs from the advertised one"))
        }
    }
}

/// Opens a regular file only: a pipe could hang.
pub(super) fn open(path: &Path) -> Result<File, Failure> {
    if !path.metadata().map_err(permanent)?.is_file() {
        return Err(permanent("not a regular file"));
    }
    File::open(path).map_err(permanent)
}

/// Copies a byte range of a file, up to the file's end.
pub(super) async fn copy(from: &Path, bytes: Range<u64>, to: &Path) -> Result<(), Failure> {
    let (from, to) = (from.to_owned(), to.to_owned());
    blocking(move || {
        let mut from = open(&from)?;
        from.seek(SeekFrom::Start(bytes.start)).map_err(permanent)?;
        let mut from = from.take(bytes.end.saturating_sub(bytes.start));
        File::create(to).and_then(|mut to| io::copy(&mut from, &mut to)).map(drop).map_err(Failure::Store)
    })
    .await
}

/// Strips the proofs, leaving the bytes that all nodes write and earlier versions can read.
fn cut_off_proofs(path: &Path) -> Result<(), Failure> {
    let (head, has_proofs) = Head::read_with_version(open(path)?).map_err(permanent)?;
    let cut = || -> io::Result<()> {
        let mut file = File::options().write(true).open(path)?;
        file.set_len(head.length.min(file.metadata()?.len()))?;
        file.write_all(&head.to_bytes())
    };
    if has_proofs { cut().map_err(Failure::Store) } else { Ok(()) }
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    spawn_blocking(work).await.map_err(permanent)?
}
